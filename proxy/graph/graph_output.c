/* The catalog and the table map that a catalog graph yields. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/err.h"
#include "proxy/core/sql/mentions.h"
#include "graph_private.h"

enum {
    /* A longer key is cut, and is still too long for the catalog. */
    KEY_BYTES = 2 * LEX_NAME_MAX,
    /* Calls of a variadic function are distinguished up to this many more arguments. */
    MORE_ARGUMENTS = 4,
    /* This is FUNC_MAX_ARGS of PostgreSQL. */
    ARGUMENTS_MAX = 100
};

/* These words of the grammar look like functions. Before that version a function may have the name. */
static const struct {
    uint32_t since;
    const char *name;
} grammar[] = {{160000, "json_array"},     {160000, "json_arrayagg"}, {160000, "json_object"},
               {160000, "json_objectagg"}, {170000, "json"},          {170000, "json_scalar"},
               {170000, "json_serialize"}, {170000, "json_exists"},   {170000, "json_query"},
               {170000, "json_value"},     {170000, "json_table"}};

static void add_entry(struct graph *g, const char *kind, const char *name, uint64_t bits)
{
    struct graph_entry *e = graph_alloc(g, sizeof(*e));
    if (!e)
        return;
    *e = (struct graph_entry){g->entries, kind, graph_copy(g, slice_of(name)), NULL, bits};
    g->entries = e;
    g->n_entries++;
    g->entry_bytes += strlen(name) + 1;
}

/* The nodes of casts and event triggers have no name, and neither has their entry. */
static void output_cause(struct graph *g, const struct node *n)
{
    const char *cause = n->pins[n->pins[REACH_ALL] ? REACH_ALL : REACH_CALLERS];
    const bool hidden = n->letter == 'e' || (n->letter == 't' && n->id == 0);
    if (!cause || (!n->name.n && !hidden))
        return;
    add_entry(g, "", n->name.p, 0);
    if (!g->out_of_memory)
        g->entries->cause = cause;
}

/* Returns false if the catalog's list is full. */
static bool list_name(struct graph *g, const struct node *n)
{
    if (g->listed_bytes + n->name.n + 1 > CATALOG_SETTINGS_BYTES)
        return false;
    g->listed_bytes += n->name.n + 1;
    add_entry(g, "s", n->name.p, 0);
    return true;
}

void graph_list_setting(struct graph *g, struct node *n)
{
    if (n->letter == NAME_SET && !list_name(g, n))
        n->effects |= EFFECT_UNNAMED_SETTING;
}

void graph_list_asked(struct graph *g, struct node *n)
{
    if (n->letter != NAME_ASKED)
        return;
    n->effects |= EFFECT_PRIMARY;
    if (!graph_find(g, NAME_SET, n->name))
        (void)list_name(g, n);
    /* A module gives its settings their values when it is loaded. */
    const struct slice prefix = {n->name.p, strcspn(n->name.p, ".")};
    const size_t room = sizeof(g->settings) - g->settings_n;
    if (!graph_find(g, NAME_MODULE, prefix) && n->name.n + 2 <= room)
        g->settings_n += (size_t)snprintf(g->settings + g->settings_n, room, "%s%s",
                                          g->settings_n ? "," : "", n->name.p);
}

/* The classifier has exact rules for set_config() and its like, which the bits must not blur. */
static uint64_t bits_of_overload(struct graph *g, const struct row *r)
{
    unsigned effects = graph_node(g, 'f', r->oid)->effects;
    if ((r->traits & TRAIT_BUILTIN) && !(effects & EFFECT_OPAQUE))
        effects &= EFFECT_PRIMARY;
    return r->covered ? 0
                      : CATALOG_CALLED(effects) | (effects & EFFECT_PRIMARY ? 0 : CATALOG_BIT_SAFE);
}

/* An aggregate may be called with fewer arguments (WITHIN GROUP) and more commas (ORDER BY). */
static void output_overload(struct graph *g, const struct row *r, uint32_t most_of_name)
{
    const bool more = r->traits & (TRAIT_AGGREGATE | TRAIT_VARIADIC);
    const uint32_t most = more ? most_of_name + MORE_ARGUMENTS : r->most;
    const uint64_t bits = bits_of_overload(g, r);
    for (uint32_t n = r->traits & TRAIT_AGGREGATE ? 0 : r->least;
         bits && n <= most && n <= ARGUMENTS_MAX; n++) {
        char key[KEY_BYTES];
        snprintf(key, sizeof(key), "%s(%u)", r->name, n);
        add_entry(g, "k", key, bits);
        snprintf(key, sizeof(key), "%s.%s(%u)", r->parent, r->name, n);
        add_entry(g, "k", key, bits);
    }
}

static void output_function(struct graph *g, const struct node *name)
{
    uint64_t bits = 0;
    uint32_t most = 0;
    for (const struct row *r = name->row; r; r = r->next_overload) {
        bits |= bits_of_overload(g, r);
        most = r->most > most ? r->most : most;
    }
    add_entry(g, "f", name->name.p, bits);
    if ((bits & CATALOG_BIT_SAFE) && (bits & CATALOG_BIT_UNSAFE))
        for (const struct row *r = name->row; r; r = r->next_overload)
            output_overload(g, r, most);
}

static bool has_tables(const struct node *n)
{
    return n && (!slotset_empty(&n->reads) || !slotset_empty(&n->writes));
}

static void map_name(struct graph *g, const struct node *n, const struct node *written)
{
    const uint64_t key = mentions_key(n->name);
    struct slotset slots[TABLE_EFFECT_NR] = {
        [EFFECT_OF_USE_READS] = n->reads, [EFFECT_OF_USE_WRITES] = n->writes};
    if (n->written_unseen)
        slotset_add(&slots[EFFECT_OF_USE_READS], SLOT_ANY_WRITE);
    if (written)
        slots[EFFECT_OF_TARGET] = written->writes;
    const uint64_t mapped = n->letter == NAME_CALLED ? mentions_call_key(key) : key;
    table_map_add_marks(g->map, mapped, n->facts, written ? written->facts : 0U);
    if (n->facts & FOOTPRINT_USER_CODE)
        table_map_add_user_code(g->map, mapped, false);
    else if (written && (written->facts & FOOTPRINT_USER_CODE))
        table_map_add_user_code(g->map, mapped, true);
    if (!has_tables(n) && !has_tables(written))
        return;
    table_map_add(g->map, mapped, slots);
    table_map_add_facts(g->map, mapped, n->facts);
}

static void map_hidden(struct graph *g, const struct node *n)
{
    g->map->hidden_marks |= n->facts & FOOTPRINTS_OF_MARKS;
    slotset_merge(&g->map->hidden_reads, &n->reads);
    slotset_merge(&g->map->hidden_writes, &n->writes);
    if ((n->facts & FOOTPRINT_USER_CODE) && n->letter == NAME_OPERATOR)
        table_map_add_user_operator(g->map, n->name);
    else if (n->facts & FOOTPRINT_USER_CODE)
        g->map->hidden_user_code = true;
}

static bool is_partition(const struct node *n)
{
    return n->letter == NAME_USED && n->row && n->row->parent[0];
}

static void output_name(struct graph *g, const struct node *n)
{
    const struct node *written = graph_find(g, NAME_WRITTEN, n->name);
    /* The classifier has its own rule for UPDATE pg_settings. */
    const unsigned if_written = written && !slice_eq(n->name, "pg_settings")
                                    ? written->effects & ~(unsigned)EFFECTS_OF_ROUTING
                                    : 0U;
    if (n->effects || if_written)
        add_entry(g, n->effects & EFFECT_PRIMARY ? "r" : "k", n->name.p,
                  CATALOG_NAMED(n->effects) | CATALOG_WRITTEN(if_written));
    if (if_written & EFFECT_SESSION)
        add_entry(g, "d", "", CATALOG_FACT_TRIGGERS);
    if (!is_partition(n))
        map_name(g, n, written);
}

/* The classifier takes a call of current_setting() with a portable name for a read. */
static bool current_setting_is_overloaded(const struct graph *g)
{
    const struct node *name = graph_find(g, NAME_CALLED, slice_of("current_setting"));
    for (const struct row *r = name ? name->row : NULL; r; r = r->next_overload)
        if (!(r->traits & TRAIT_BUILTIN))
            return true;
    return false;
}

void graph_output(struct graph *g, struct node *n)
{
    char key[KEY_BYTES];
    g->effects |= n->effects;
    output_cause(g, n);
    switch (n->letter) {
    case NAME_STATELESS:
        add_entry(g, "v", n->name.p, 0);
        break;
    case NAME_CALLED:
        output_function(g, n);
        map_name(g, n, NULL);
        break;
    case NAME_USED:
    case NAME_COLUMN:
        output_name(g, n);
        break;
    case NAME_OPERATOR:
        if (n->effects)
            add_entry(g, "o", n->name.p, CATALOG_CALLED(n->effects));
        map_hidden(g, n);
        break;
    case NAME_MODULE:
        snprintf(key, sizeof(key), "%s.", n->name.p);
        add_entry(g, "k", key, CATALOG_BIT_MODULE);
        break;
    case NAME_SETTER:
        add_entry(g, "k", n->name.p, CATALOG_BIT_SETTER);
        break;
    case NAME_ASKED:
        if (!n->effects && !current_setting_is_overloaded(g))
            add_entry(g, "k", n->name.p, CATALOG_BIT_PORTABLE);
        break;
    case 't':
        snprintf(key, sizeof(key), "#%u", (unsigned)n->id);
        if (n->id == 0)
            map_hidden(g, n);
        else if (n->effects || has_tables(n))
            add_entry(g, "k", key,
                      CATALOG_NAMED(n->effects) | (has_tables(n) ? CATALOG_BIT_TABLES : 0));
        break;
    default:
        break;
    }
}

/* Statements seldom name a partition, so partitions come last and are the first to find no room. */
void graph_output_partition(struct graph *g, struct node *n)
{
    if (is_partition(n))
        map_name(g, n, graph_find(g, NAME_WRITTEN, n->name));
}

size_t graph_catalog_size(const struct graph *g)
{
    return catalog_size(g->n_entries + ARRAY_LEN(grammar),
                        g->entry_bytes + ARRAY_LEN(grammar) * LEX_NAME_MAX);
}

static int compare_entries(const void *a, const void *b)
{
    const struct graph_entry *x = a, *y = b;
    const int order = strcmp(x->name, y->name);
    return order ? order : strcmp(x->cause ? x->cause : "", y->cause ? y->cause : "");
}

static void write_facts(struct graph *g, struct catalog *c)
{
    const unsigned hidden = graph_node(g, 't', 0)->effects;
    c->hidden_effects |= hidden & ~(unsigned)EFFECT_PRIMARY;
    c->ddl_effects = graph_node(g, 'e', 1)->effects & ~(unsigned)EFFECTS_OF_ROUTING;
    c->facts |= (hidden & EFFECT_PRIMARY ? CATALOG_FACT_UNSAFE : 0U) |
                (c->ddl_effects & EFFECT_SESSION ? CATALOG_FACT_TRIGGERS : 0U) |
                (g->traits & (TRAIT_FOREIGN | TRAIT_UNLOGGED) ? CATALOG_FACT_PARTLY : 0U) |
                (g->traits & TRAIT_SEQUENCE ? CATALOG_FACT_SEQUENCES : 0U) |
                (g->traits & TRAIT_CACHED ? CATALOG_FACT_CACHED_SEQUENCES : 0U) |
                (g->effects & EFFECT_FOLDS ? CATALOG_FACT_FOLDS : 0U) |
                (g->effects & EFFECT_UNNAMED_SETTING ? CATALOG_FACT_HIDDEN : 0U) |
                (g->traits & TRAIT_NO_GATE ? CATALOG_FACT_NO_GATE : 0U) |
                (g->traits & TRAIT_HIDDEN_LOCKS ? CATALOG_FACT_HIDDEN_LOCKS : 0U) |
                (g->has_unseen_lockers ? CATALOG_FACT_UNSEEN_LOCKERS : 0U) |
                (g->traits & TRAIT_RULES ? CATALOG_FACT_RULES : 0U);
}

int graph_write_catalog(struct graph *g, struct catalog *c, void *mem)
{
    BUG_ON(g->queue != NULL);
    struct graph_entry *sorted = graph_alloc(g, (g->n_entries + 1) * sizeof(*sorted));
    if (!sorted)
        return ERR_NOMEM;
    size_t n = 0;
    for (const struct graph_entry *e = g->entries; e; e = e->next)
        sorted[n++] = *e;
    qsort(sorted, n, sizeof(*sorted), compare_entries);
    int rc = catalog_init(c, mem, graph_catalog_size(g));
    for (size_t i = 0; rc == 0 && i < n; i++) {
        const struct slice name = slice_of(sorted[i].name);
        rc = sorted[i].cause ? catalog_add_cause(c, name, slice_of(sorted[i].cause))
                             : catalog_add_row(c, sorted[i].kind, name, sorted[i].bits);
        /* A name can become too long in UTF-8. */
        c->odd_names |= rc == ERR_INVALID ? sorted[i].bits : 0;
        rc = rc == ERR_INVALID ? 0 : rc;
    }
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(grammar); i++)
        if (g->server_version >= grammar[i].since)
            rc = catalog_add_function(c, slice_of(grammar[i].name), false);
    if (rc < 0)
        return rc;
    write_facts(g, c);
    catalog_seal(c);
    return 0;
}
