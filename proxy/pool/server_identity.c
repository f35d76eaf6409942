/* The last step of a login: does the connection lead to the server that the manager observes? An address can lead to another server
 * at any time (a virtual address, a TCP proxy, a Kubernetes service); an established connection cannot. */
#include "server_identity.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "proxy/core/session/login_defaults.h"
#include "proxy/core/session/settings.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/context/worker.h"
#include "pool.h"
#include "reports.h"
#include "server.h"

/* The rows of the answer differ in their number of columns, and that of the role's OID has three. */
#define ROLE_SQL \
    "SELECT pg_catalog.to_regrole(pg_catalog.quote_ident(session_user))::pg_catalog.oid, 0, 0"

/* RESET role may lead to another role than the session user. */
#define MAY_SET_CONFIG(role) "pg_catalog.has_function_privilege(" role ",2078,'execute')"
#define SET_CONFIG_ROW       "?set_config"
#define SET_CONFIG_SQL                                                                    \
    "SELECT '" SET_CONFIG_ROW "'," MAY_SET_CONFIG("session_user") " AND " MAY_SET_CONFIG( \
        "current_user") " WHERE NOT " MAY_SET_CONFIG("'public'::pg_catalog.name") ";"

/* These are the functions and the table of session/leftovers.c. */
#define LEFTOVERS_ROW "?leftovers"
#define LEFTOVERS_SQL                                                                            \
    "SELECT '" LEFTOVERS_ROW "','' FROM (VALUES (2510),(2511),(2854),(2892),(3035)) v(f) WHERE " \
    "NOT (pg_catalog.has_function_privilege('public',f::pg_catalog.oid,'execute') AND "          \
    "pg_catalog.has_table_privilege('public',2608::pg_catalog.oid,'select'));"

/* The role's default isolation level may be one that a replica refuses. The defaults of tanist.* are read in the same round trip;
 * the statements behind these may be denied without harm. */
#define ISOLATION_SQL "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;"
#define IDENTITY_SQL  TXLIMITS_SQL ";" SETTINGS_SQL ";" ROLE_SQL "; SELECT " TOPO_SERVER_SQL ";"

/* A physical replication connection runs no SQL. */
static bool is_physical(const struct server *s)
{
    return s->pool->group->replication == RELAY_PHYSICAL;
}

void server_identity_ask(struct server *s)
{
    char text[SERVER_DEFAULTS_SQL_MAX];
    struct strbuf sql;
    uint8_t out[sizeof(text) + 16];
    struct writer w = writer_of(out, sizeof(out));
    BUG_ON(s->state != SERVER_LOGIN || s->identity != IDENTITY_NOT_ASKED);
    strbuf_init(&sql, text, sizeof(text));
    strbuf_addf(&sql, ISOLATION_SQL "%s;" IDENTITY_SQL SET_CONFIG_SQL LEFTOVERS_SQL,
                server_defaults_sql);
    login_record_ask_altered(s, &sql);
    server_defaults_begin(s, equal_defaults_version(s->pool), &sql);
    login_record_ask_values(s, &sql);
    strbuf_addf(&sql, SETTINGS_DEFAULTS_SQL ";%s", server_keepalive_sql);
    s->keepalive.of_role = (struct keepalive){0};
    encode_query(&w, is_physical(s) ? "IDENTIFY_SYSTEM" : text);
    BUG_ON(w.bad || sql.truncated);
    s->identity = IDENTITY_UNCONFIRMED;
    stream_send(&s->st, out, w.n);
}

static bool next_value_is(struct reader *values, uint64_t expected)
{
    char text[24];
    struct slice value;
    snprintf(text, sizeof(text), "%llu", (unsigned long long)expected);
    return decode_value_next(values, &value) && slice_eq(value, text);
}

/* IDENTIFY_SYSTEM returns the system identifier and the timeline. A replica's timeline may have changed since its last probe. */
static bool is_same_history(const struct server *s, struct reader *values)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    if (!t || s->pool->node >= t->n_nodes)
        return false;
    const struct topo_node *n = &t->nodes[s->pool->node];
    return (!t->system_identifier || next_value_is(values, t->system_identifier)) &&
           (s->pool->node != t->writer || next_value_is(values, n->timeline));
}

static void take_role(struct server *s, struct reader *values)
{
    struct slice value;
    /* A role that was renamed in this very moment has no OID, and must match no group. */
    if (!decode_value_next(values, &value) || !identity_parse_oid(value, &s->role))
        s->role = UINT32_MAX;
}

static void take_default(struct server *s, struct reader row)
{
    struct reader again = row;
    struct slice name, value;
    reports_add_default(s, &again);
    if (!decode_value_next(&row, &name) || !decode_value_next(&row, &value))
        return;
    if (slice_eq(name, SET_CONFIG_ROW))
        s->set_config = slice_eq(value, "t") ? SET_CONFIG_GRANTED : SET_CONFIG_DENIED;
    s->hides_leftovers |= slice_eq(name, LEFTOVERS_ROW);
    role_defaults_take(s, name, value);
    keepalive_take(&s->keepalive.of_role, name, value);
}

void server_identity_row(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_row row;
    BUG_ON(s->identity == IDENTITY_NOT_ASKED);
    if (decode_data_row(body, n, &row) < 0)
        return;
    if (!is_physical(s) && row.n_columns == 2)
        take_default(s, row.values);
    else if (!is_physical(s) && row.n_columns == 3)
        take_role(s, &row.values);
    else if (!is_physical(s) && row.n_columns == SERVER_DEFAULTS_COLUMNS)
        server_defaults_row(s, row.values);
    else if (!is_physical(s) && row.n_columns == LOGIN_COLUMNS)
        login_record_row(s, row.values);
    else if (is_physical(s) ? is_same_history(s, &row.values)
                            : next_value_is(&row.values, (uint64_t)s->server))
        s->identity = IDENTITY_CONFIRMED;
    else
        s->identity = IDENTITY_OTHER;
}

bool server_identity_denied(struct server *s, const struct err *e)
{
    if (s->identity == IDENTITY_NOT_ASKED || strcmp(e->sqlstate, "42501") != 0)
        return false;
    if (s->identity != IDENTITY_UNCONFIRMED)
        return true;
    LOG_AT(LOG_WARNING, "server.unverified",
           LOG_KV({"node", s->pool->name}, {"database", s->pool->group->dbname},
                  {"user", s->pool->group->user}),
           "cannot verify which server the connection leads to: %s; grant EXECUTE on that function",
           e->text);
    s->identity = IDENTITY_CONFIRMED;
    return true;
}

bool server_replaced(const struct server *s)
{
    const struct topo_node *n = worker_node(s->w, s->pool->group->cluster, s->pool->node);
    return n && n->server != s->server;
}
