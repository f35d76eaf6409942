/* The effects and edges of a catalog graph that only code shows: the bodies and SET clauses of
 * functions, and the settings that stored trees name. */
#include <stdlib.h>
#include <string.h>

#include "proxy/core/sql/code_strings.h"
#include "graph_private.h"

enum { SET_CONFIG_OID = 2078, VARLENA_HEADER_BYTES = 4 };

struct body {
    struct graph *g;
    struct row *row;
    struct node *node;
    bool writes_unknown;
};

/* The code of an extension does not mean a later extension's function, if the name was there. */
static void link_call(const struct body *b, struct node *name)
{
    const uint32_t own = b->row->extension;
    bool earlier = false, later = false;
    for (const struct row *o = name && own ? name->row : NULL; o; o = o->next_overload) {
        earlier |= o->extension && o->extension <= own;
        later |= o->extension > own;
    }
    if (!earlier || !later) {
        graph_use(b->g, b->node, name);
        return;
    }
    for (const struct row *o = name->row; o; o = o->next_overload)
        if (o->extension <= own)
            graph_use(b->g, b->node, graph_node(b->g, 'f', o->oid));
}

static void on_name(void *arg, struct slice name, unsigned roles)
{
    struct body *b = arg;
    struct node *used = graph_find(b->g, NAME_USED, name);
    if (used == b->g->any_read && graph_is_harmless(b->g, b->row))
        return;
    /* These system columns change without a commit. */
    if (slice_eq(name, "xmax") || slice_eq(name, "cmin") || slice_eq(name, "cmax"))
        slotset_add(&b->node->reads, SLOT_ANY_WRITE);
    graph_use(b->g, b->node, used);
    if (roles & MENTION_CALL)
        link_call(b, graph_find(b->g, NAME_CALLED, name));
    else if (roles & MENTION_QUALIFIED)
        graph_use(b->g, b->node, graph_find(b->g, NAME_COLUMN, name));
    if (roles & MENTION_TARGET)
        graph_use(b->g, b->node, graph_find(b->g, NAME_WRITTEN, name));
    if (used || (roles & CODE_IN_STRING))
        return;
    b->writes_unknown |= (roles & MENTION_TARGET) != 0;
    if ((roles & (MENTION_SOURCE | MENTION_WITH_QUERY)) == MENTION_SOURCE)
        slotset_add(&b->node->reads, SLOT_ANY_WRITE);
}

static void on_operator(void *arg, struct slice run)
{
    const struct body *b = arg;
    for (size_t at = 0; at < run.n; at++)
        for (size_t n = 1; n <= run.n - at && n <= LEX_NAME_MAX; n++)
            graph_use(b->g, b->node,
                      graph_find(b->g, NAME_OPERATOR, (struct slice){run.p + at, n}));
}

static void on_setting(void *arg, struct slice written, enum setting_use use)
{
    const struct body *b = arg;
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    if (written.n == 0) {
        b->node->facts |= FOOTPRINT_COMPUTES_NAMES;
        return;
    }
    if (!lex_name(&(struct lex_token){LEX_IDENT, written}, buf, &name))
        return;
    struct node *setting = graph_name(b->g, use == SETTING_ASKED ? NAME_ASKED : NAME_SET, name);
    if (use != SETTING_ASKED)
        graph_mark_setter(b->g, b->row, name, written.p);
    if (use != SETTING_SET_LOCAL)
        graph_use(b->g, b->node, setting);
}

static void on_pin(void *arg, struct slice name)
{
    const struct body *b = arg;
    graph_pin_body(b->g, b->row, name);
}

/* The call ends with its first argument. A constant is ":constvalue 7 [ 28 0 0 0 97 46 98 ]". */
static struct slice constant_of_call(struct slice call, char buf[LEX_NAME_MAX + 1])
{
    const char *argument = memchr(call.p, '{', call.n), *p = memchr(call.p, '[', call.n);
    size_t n = 0;
    if (!argument || !p || strncmp(argument, "{CONST ", 7) != 0)
        return slice_of(NULL);
    for (int i = 0; n <= LEX_NAME_MAX; i++) {
        char *end;
        const long byte = strtol(++p, &end, 10);
        if (end == p || *end != ' ')
            break;
        if (i >= VARLENA_HEADER_BYTES)
            buf[n++] = (char)byte;
        p = end;
    }
    return (struct slice){buf, n};
}

static void scan_tree(const struct body *b, const struct code_sink *sink)
{
    for (const char *p = b->row->body; *p; p += *p == '\n') {
        char buf[LEX_NAME_MAX + 1];
        const struct slice call = {p, strcspn(p, "\n")};
        const enum setting_use use =
            strtol(p, NULL, 10) == SET_CONFIG_OID ? SETTING_SET : SETTING_ASKED;
        b->node->effects |= code_setting(constant_of_call(call, buf), use, sink);
        p += call.n;
    }
}

static bool starts_with_any(const char *name, const char *const *prefixes, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (slice_starts(slice_of(name), prefixes[i]))
            return true;
    return false;
}

bool graph_is_plain(const struct row *r)
{
    static const char *const plain[] = {"uuid_generate_", "gen_random_", "gen_salt",
                                        "pgp_",           "moddatetime", "insert_username",
                                        "autoinc",        "unaccent"};
    return starts_with_any(r->name, plain, ARRAY_LEN(plain));
}

/* The volatility that an extension declares for its C code is believed. */
static struct code_summary summary_of_library(const struct row *r)
{
    /* These are STABLE, and run the query that they are given. */
    static const char *const run_sql[] = {"crosstab", "connectby", "xpath_table"};
    if ((r->traits & TRAIT_IMMUTABLE) || graph_is_plain(r))
        return (struct code_summary){0};
    if (starts_with_any(r->name, run_sql, ARRAY_LEN(run_sql)))
        return (struct code_summary){.effects = EFFECTS_OF_OPAQUE};
    return (struct code_summary){.effects = r->traits & TRAIT_VOLATILE ? EFFECT_SESSION : 0U,
                                 .facts = MENTIONS_OPAQUE};
}

static struct code_summary summary_of(const struct row *r, const struct code_sink *sink)
{
    const struct slice text = slice_of(r->body);
    if (r->traits & (TRAIT_SQL | TRAIT_PLPGSQL))
        return code_scan(text, r->arguments,
                         r->traits & TRAIT_SQL ? MENTIONS_SQL : MENTIONS_PLPGSQL, false, sink);
    if ((r->traits & TRAIT_C) && (r->traits & TRAIT_PACKAGED))
        return summary_of_library(r);
    return (struct code_summary){.effects =
                                     EFFECTS_OF_OPAQUE | code_search_text(text, sink).effects};
}

static void scan_function(struct body *b, const struct code_sink *sink)
{
    const struct row *r = b->row;
    const bool is_volatile = r->traits & TRAIT_VOLATILE;
    /* A body is matched by names, so it inherits from every overload of what it calls. An
     * extension's word that a function is IMMUTABLE is worth more, and only the tables count. */
    if (graph_is_trusted(r)) {
        struct node *function = b->node;
        b->node = graph_node(b->g, 'b', r->oid);
        b->node->ignored = EFFECTS_ALL;
        graph_use(b->g, function, b->node);
    }
    struct node *n = b->node;
    struct code_summary own = summary_of(r, sink);
    /* PostgreSQL refuses DDL in a function that is not volatile. */
    own.effects &= is_volatile ? EFFECTS_ALL : ~(unsigned)EFFECTS_OF_DDL;
    n->varies |= own.names_session;
    n->effects |= own.effects & ~n->ignored;
    /* crosstab() and its like get their query as a value. */
    if ((r->traits & TRAIT_C) && (r->traits & TRAIT_PACKAGED) && (own.effects & EFFECT_OPAQUE))
        graph_use(b->g, n, b->g->any_read);
    const bool opaque = (own.facts & MENTIONS_OPAQUE) || (own.effects & EFFECT_OPAQUE);
    if (opaque)
        slotset_add(&n->reads, SLOT_ANY_WRITE);
    if (is_volatile && (opaque || b->writes_unknown))
        slotset_add(&n->writes, SLOT_ANY_TABLE);
    if ((own.facts & MENTIONS_SHARED) || (own.effects & EFFECTS_OF_DDL))
        slotset_add(&n->writes, SLOT_SHARED);
    /* Dynamic SQL counts only with a sign of DDL. */
    if (is_volatile && ((own.effects & EFFECTS_OF_DDL) ||
                        (opaque && !(own.effects & EFFECT_OPAQUE) && r->body[0])))
        graph_use(b->g, n, graph_node(b->g, 'e', 1));
}

/* A function in the language `internal` is a built-in one under another name. A volatile one may be
 * set_config() or pg_advisory_lock(). */
static bool is_quiet_alias(const struct row *r)
{
    return (r->traits & (TRAIT_INTERNAL | TRAIT_VOLATILE)) == TRAIT_INTERNAL;
}

void graph_scan(struct graph *g, struct row *r)
{
    struct body b = {.g = g, .row = r, .node = graph_node(g, r->letter, r->oid)};
    const struct code_sink sink = {on_name, on_operator, on_setting, on_pin, &b};
    if (r->kind == ROW_TREE)
        scan_tree(&b, &sink);
    else if (r->kind == ROW_CLAUSE)
        b.node->effects |= code_setting(slice_of(r->name), SETTING_SET_LOCAL, &sink) &
                           (EFFECT_SYNC_COMMIT | EFFECT_SEED);
    else if (r->kind == ROW_FUNCTION && !(r->traits & TRAIT_BUILTIN) && !is_quiet_alias(r))
        scan_function(&b, &sink);
}
