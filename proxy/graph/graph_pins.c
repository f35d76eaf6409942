/* The functions that pin a session, because they may keep state that tanist cannot follow. */
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/catalog_names.h"
#include "proxy/core/sql/pid_call.h"
#include "proxy/core/sql/sqllex.h"
#include "graph_private.h"

/* The functions of these extensions keep nothing for later statements, apart from those that
 * catalog_names.c lists. They are those of contrib with volatile C functions, PostGIS and TimescaleDB. */
/* clang-format off */
static const char *const harmless_extensions[] = {
    "adminpack", "amcheck", "autoinc", "dblink", "file_fdw", "insert_username", "lo", "moddatetime", "old_snapshot", "pageinspect",
    "pg_buffercache", "pg_freespacemap", "pg_logicalinspect", "pg_prewarm", "pg_stat_statements", "pg_surgery", "pg_trgm",
    "pg_visibility", "pg_walinspect", "pgcrypto", "pgrowlocks", "pgstattuple", "postgres_fdw", "refint", "sslinfo", "tablefunc", "tcn",
    "unaccent", "uuid-ossp", "xml2",
    "address_standardizer", "postgis", "postgis_raster", "postgis_sfcgal", "postgis_tiger_geocoder", "postgis_topology",
    "timescaledb",
};
/* clang-format on */

static bool is_listed(const struct graph *g, struct slice name)
{
    char buf[LEX_NAME_MAX + 1];
    return name.n > 0 && lex_name(&(struct lex_token){LEX_IDENT, name}, buf, &name) &&
           graph_find(g, NAME_STATELESS, name);
}

/* TimescaleDB's run_job() calls the procedure that a table names. */
static bool is_of_harmless_extension(const struct row *r)
{
    return slice_eq_any(slice_of(r->extension_name), harmless_extensions,
                        ARRAY_LEN(harmless_extensions)) &&
           strcmp(r->name, "run_job") != 0;
}

bool graph_is_harmless(const struct graph *g, const struct row *r)
{
    return is_of_harmless_extension(r) || is_listed(g, slice_of(r->extension_name)) ||
           is_listed(g, slice_of(r->language));
}

static void pin(struct graph *g, struct row *r, enum pin_reach reach, const char *reason)
{
    struct node *n = graph_node(g, 'f', r->oid);
    if (!graph_add_cause(n, reach, r->name))
        return;
    r->pin_reason = reason;
    graph_enqueue(g, n);
}

void graph_pin_row(struct graph *g, struct row *r)
{
    const struct slice name = slice_of(r->name);
    if (r->kind != ROW_FUNCTION || name.n == 0)
        return;
    graph_node(g, 'f', r->oid)->stateless = is_listed(g, name);
    g->has_unseen_lockers |=
        (r->traits & (TRAIT_VOLATILE | TRAIT_BUILTIN | TRAIT_SQL | TRAIT_PLPGSQL)) ==
            TRAIT_VOLATILE &&
        !is_of_harmless_extension(r);
    if (catalog_names_call(name) & EFFECT_PINS)
        pin(g, r, REACH_ALL, "keeps state in its backend");
    else if (slice_eq(name, PID_CALL_NAME))
        pin(g, r, REACH_ALL, "is used by a view, a default or the like");
    else if ((r->traits &
              (TRAIT_BUILTIN | TRAIT_INTERNAL | TRAIT_SQL | TRAIT_PLPGSQL | TRAIT_IMMUTABLE)) ||
             graph_is_harmless(g, r))
        return;
    else if (!(r->traits & TRAIT_C))
        pin(g, r, REACH_ALL, "runs in an interpreter");
    else if ((r->traits & (TRAIT_VOLATILE | TRAIT_HANDLER)) == TRAIT_VOLATILE && !graph_is_plain(r))
        pin(g, r, REACH_CALLERS, "is a volatile C function");
}

void graph_pin_body(struct graph *g, struct row *r, struct slice called)
{
    BUG_ON(r->kind != ROW_FUNCTION);
    if (graph_is_trusted(r) || (called.n > 0 ? is_listed(g, called) : graph_is_harmless(g, r)))
        return;
    pin(g, r, REACH_ALL,
        called.n == 0                     ? "executes a command that it does not spell out"
        : slice_eq(called, PID_CALL_NAME) ? "calls " PID_CALL_NAME "()"
                                          : "calls a function that keeps state in its backend");
}

void graph_pin_node(struct graph *g, struct node *n)
{
    (void)g;
    n->effects |= n->pins[REACH_ALL] || n->pins[REACH_CALLERS] ? EFFECT_PINS : 0U;
}

static bool has_overload_that_pins(const struct row *r)
{
    for (const struct row *o = r->next_overload; o; o = o->next_overload)
        if (o->pin_reason && strcmp(o->parent, r->parent) == 0)
            return true;
    return false;
}

void graph_list_pins(struct graph *g, graph_pin_fn *fn, void *arg)
{
    BUG_ON(g->queue != NULL);
    for (const struct row *r = g->rows; r; r = r->next)
        if (r->pin_reason && !has_overload_that_pins(r) &&
            (!(r->traits & TRAIT_BUILTIN) || graph_node(g, 'f', r->oid)->users))
            fn(arg, r->parent, r->name, r->pin_reason);
}
