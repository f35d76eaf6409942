/* The nodes of a catalog graph with the effects that their rows show, and the edges between them. */
#include <stdlib.h>
#include <string.h>

#include "proxy/core/sql/catalog_names.h"
#include "graph_private.h"

/* The first SQL value functions are CURRENT_DATE and its like, up to LOCALTIMESTAMP(n). */
enum { TIME_VALUE_FUNCTIONS = 9 };

bool graph_is_trusted(const struct row *r)
{
    return (r->traits & TRAIT_PACKAGED) && (r->traits & TRAIT_IMMUTABLE);
}

/* A replica has an empty file for an unlogged table. */
static bool measures_unlogged(const struct graph *g, const struct row *r)
{
    return (g->traits & TRAIT_UNLOGGED) && strstr(r->name, "_size");
}

/* Sizes of files and large objects have no slot. */
static bool reads_without_slot(const struct row *r)
{
    return strstr(r->name, "largeobject") ||
           ((r->traits & TRAIT_VOLATILE) &&
            (strstr(r->name, "_size") || strncmp(r->name, "lo_get", 6) == 0 ||
             strcmp(r->name, "loread") == 0));
}

/* The scanner knows these functions by their names, so the name needs no edge for their effects. */
static void declare_builtin(struct graph *g, const struct row *r, struct node *n, struct node *name)
{
    if ((r->traits & TRAIT_VOLATILE) &&
        (!catalog_names_harmless(name->name) || measures_unlogged(g, r))) {
        name->effects |= EFFECT_PRIMARY | (catalog_names_nodal(name->name) ? EFFECT_NODAL : 0U);
        /* Large objects and statistics are rows of catalogs. */
        if (strncmp(r->name, "lo", 2) == 0 || strstr(r->name, "_stats"))
            slotset_add(&n->writes, SLOT_ANY_WRITE);
    }
    if (reads_without_slot(r))
        slotset_add(&n->reads, SLOT_ANY_WRITE);
    n->effects |= name->effects;
    n->varies = !(r->traits & (TRAIT_IMMUTABLE | TRAIT_AGGREGATE));
    name->varies |= n->varies;
    if (n->effects & EFFECT_OPAQUE) {
        slotset_add(&n->reads, SLOT_ANY_WRITE);
        /* The function gets its query or table as a value, and may run only reads. */
        graph_use(g, n, r->traits & TRAIT_IMMUTABLE ? NULL : g->any_read);
        graph_use(g, name, n);
        if (r->traits & TRAIT_VOLATILE)
            slotset_add(&n->writes, SLOT_ANY_TABLE);
    }
    slotset_merge(&name->reads, &n->reads);
    slotset_merge(&name->writes, &n->writes);
}

static void declare_function(struct graph *g, struct row *r, struct node *n)
{
    struct node *name = graph_name(g, NAME_CALLED, slice_of(r->name));
    if (g->out_of_memory)
        return;
    r->next_overload = name->row;
    name->row = r;
    n->effects |= catalog_names_call(name->name) & ~(unsigned)EFFECT_PINS;
    if (r->traits & TRAIT_BUILTIN) {
        declare_builtin(g, r, n, name);
        return;
    }
    if (!(r->traits & TRAIT_PACKAGED))
        n->facts |= FOOTPRINT_USER_CODE;
    if (r->traits & TRAIT_VOLATILE)
        n->effects |= EFFECT_PRIMARY | (catalog_names_nodal(name->name) ? EFFECT_NODAL : 0U);
    if (r->traits & TRAIT_COLUMN)
        (void)graph_name(g, NAME_COLUMN, name->name);
}

/* The rows of a partition or child count as those of its root. */
static void declare_relation(struct graph *g, struct row *r, struct node *read)
{
    const struct slice name = slice_of(r->name);
    struct node *write = graph_node(g, 'w', r->oid), *used = graph_name(g, NAME_USED, name);
    if (!used->row || !(r->traits & TRAIT_TEMPORARY))
        used->row = r;
    graph_use(g, used, read);
    graph_use(g, write, read);
    graph_use(g, graph_name(g, NAME_WRITTEN, name), write);
    write->ignored = EFFECTS_OF_ROUTING;
    if (r->traits & (TRAIT_FOREIGN | TRAIT_TEMPORARY | TRAIT_UNLOGGED))
        read->effects |= EFFECT_PRIMARY;
    /* A sequence is logged ahead of its use. */
    if (r->traits & TRAIT_SEQUENCE)
        read->effects |= EFFECT_PRIMARY | EFFECT_NODAL;
    if (r->traits & TRAIT_BUILTIN) {
        read->effects |= EFFECT_CATALOGS | catalog_names_use(name);
        slotset_add(&read->reads, SLOT_ANY_WRITE);
        /* A rule of pg_settings calls set_config(). */
        if (slice_eq(name, "pg_settings"))
            write->effects |= EFFECT_SESSION | EFFECT_SYNC_COMMIT;
        else
            slotset_add(&write->writes, SLOT_ANY_TABLE);
    } else if (!(r->traits & (TRAIT_TEMPORARY | TRAIT_SEQUENCE))) {
        const unsigned slot = graph_slot_of(r);
        slotset_add(&read->reads, slot);
        slotset_add(&write->writes, slot);
        if (r->traits & TRAIT_NOT_HEAP)
            slotset_add(&read->reads, SLOT_ANY_WRITE);
        if (r->traits & TRAIT_PACKAGED)
            slotset_add(&write->writes, SLOT_ANY_TABLE);
        if ((r->traits & TRAIT_PACKAGED) && r->filenode)
            read->written_unseen = used->written_unseen = true;
    }
}

/* "$libdir/postgis-3" stands for "postgis". */
static void declare_module(struct graph *g, const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    (void)graph_name(g, NAME_MODULE, (struct slice){name, strcspn(name, "-.")});
}

/* EXPLAIN shows statistics, and TOAST tables are not among the rows. Neither has a slot. */
static void declare_database(struct graph *g, const struct row *r)
{
    g->server_version = r->least;
    slotset_add(&graph_name(g, NAME_USED, slice_of("explain"))->reads, SLOT_ANY_WRITE);
    slotset_add(&graph_name(g, NAME_USED, slice_of("pg_toast"))->reads, SLOT_ANY_WRITE);
}

void graph_declare(struct graph *g, struct row *r)
{
    struct node *n = graph_node(g, r->letter, r->oid);
    if (r->kind == ROW_DATABASE)
        declare_database(g, r);
    if (r->kind == ROW_STATELESS)
        (void)graph_name(g, NAME_STATELESS, slice_of(r->name));
    if (!r->name[0] || r->kind == ROW_CLAUSE || r->kind == ROW_STATELESS)
        return;
    n->row = r;
    if (r->kind == ROW_FUNCTION)
        declare_function(g, r, n);
    else if (r->kind == ROW_RELATION)
        declare_relation(g, r, n);
    else if (r->kind == ROW_MODULE)
        declare_module(g, r->name);
    else
        graph_use(g,
                  graph_name(g, r->kind == ROW_TYPE ? NAME_USED : NAME_OPERATOR, slice_of(r->name)),
                  n);
}

/* Returns whether the edge from a row to a function is left out. */
static bool is_left_out(const struct row *from, const struct row *f)
{
    /* The call counts by its argument, in graph_code.c. */
    if (from->kind == ROW_TREE)
        return (f->traits & TRAIT_BUILTIN) && strcmp(f->name, "current_setting") == 0;
    /* Extensions make types and operators of such functions, and these read no user's table. */
    const unsigned compiled = TRAIT_PACKAGED | TRAIT_C;
    return (from->letter == 't' || from->letter == 'o') &&
           (graph_is_trusted(f) || (f->traits & (compiled | TRAIT_VOLATILE)) == compiled);
}

static void link_one(struct graph *g, const struct row *r, char letter, uint32_t oid)
{
    struct node *n = graph_node(g, r->letter, r->oid);
    n->varies |= letter == 'v';
    if (letter == 'v')
        n->effects |= oid < TIME_VALUE_FUNCTIONS ? EFFECT_TIME : 0U;
    if (letter == 'v' || oid == 0 || (letter == 't' && oid < FIRST_USER_OID))
        return;
    struct node *used = graph_node(g, letter, oid);
    if (letter == 'f' && used->row && is_left_out(r, used->row))
        return;
    graph_use(g, n, used);
    if (letter == 'r' && (r->traits & (TRAIT_VIEW | TRAIT_WRITES)))
        graph_use(g, r->traits & TRAIT_VIEW ? graph_node(g, 'w', r->oid) : n,
                  graph_node(g, 'w', oid));
}

/* An extension adds an overload for its own type to a function of an earlier extension. */
static bool extends_another(const struct graph *g, const struct row *r)
{
    if (!r->extension || !(r->traits & TRAIT_TYPED) || r->least == 0 ||
        r->first_type < FIRST_USER_OID)
        return false;
    for (const struct row *o = graph_find(g, NAME_CALLED, slice_of(r->name))->row; o;
         o = o->next_overload)
        if (o->extension && o->extension < r->extension)
            return true;
    return false;
}

static void link_names(struct graph *g, const struct row *r)
{
    struct node *n = graph_node(g, 'f', r->oid);
    graph_use(g, graph_name(g, NAME_CALLED, slice_of(r->name)), n);
    if (r->traits & TRAIT_COLUMN)
        graph_use(g, graph_name(g, NAME_COLUMN, slice_of(r->name)), n);
}

void graph_link(struct graph *g, struct row *r)
{
    for (const char *p = r->uses; *(p += strspn(p, " ")); p += strcspn(p, " "))
        link_one(g, r, p[0], (uint32_t)strtoul(p + 1, NULL, 10));
    /* A view without tables can be replaced too. */
    if (r->traits & TRAIT_VIEW)
        graph_node(g, r->letter, r->oid)->facts |= FOOTPRINT_BY_VIEW;
    if (r->letter == 'p' || r->letter == 'i') {
        struct node *part = graph_node(g, r->letter, r->oid);
        /* The expression of an index is in no plan of a write. */
        part->ignored = r->letter == 'i' ? EFFECT_FOLDS : 0U;
        graph_use(g, graph_node(g, r->letter == 'p' ? 'r' : 'w', r->oid), part);
    }
    if (r->kind != ROW_FUNCTION || (r->traits & TRAIT_BUILTIN) || !r->name[0])
        return;
    r->covered = extends_another(g, r);
    if (!r->covered)
        link_names(g, r);
}

/* ST_SRID(topogeometry) must not take each ST_SRID() to the primary. Its caller has a value of that
 * type, and if the type is for the primary anyway, it can carry the effects. */
void graph_link_overload(struct graph *g, struct row *r)
{
    if (!r->covered)
        return;
    struct node *type = graph_node(g, 't', r->first_type);
    r->covered = (type->effects & EFFECT_PRIMARY) != 0;
    if (r->covered)
        graph_use(g, type, graph_node(g, 'f', r->oid));
    else
        link_names(g, r);
}

/* Casts depend on settings too, but sessions that differ in those share no plans anyway. */
void graph_check_immutable(struct graph *g, struct row *r)
{
    if (!(r->traits & TRAIT_IMMUTABLE) || (r->traits & (TRAIT_BUILTIN | TRAIT_PACKAGED)))
        return;
    struct node *n = graph_node(g, 'f', r->oid);
    if (n->varies || n->effects || !slotset_empty(&n->reads)) {
        n->effects |= EFFECT_FOLDS;
        graph_enqueue(g, n);
    }
}
