#include "activity_join.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/map.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/base/table_sort.h"
#include "proxy/core/route/statements.h"
#include "proxy/core/sql/sqlnorm.h"

enum { NAME_ROOM = 96 };

#define SHARED_COLUMNS                                                                         \
    "cluster", "database", "user", "application_name", "addr", "port", "node", "pid", "state", \
        "age_ms", "transaction_ms"

static const char *const shared_columns[] = {SHARED_COLUMNS};
static const char *const answer_columns[] = {"client",     "member", SHARED_COLUMNS, "waits_for",
                                             "blocked_by", "blocks", "blocks_ms",    "statement"};

struct join {
    const struct table *clients, *backends;
    /* Both map NODE/PID to a row. */
    struct map *client_rows, *backend_rows;
    struct table *out;
};

static int find_backend(const struct map *rows, const char *node, struct slice pid)
{
    char key[NAME_ROOM];
    snprintf(key, sizeof(key), "%s/%.*s", node, (int)pid.n, pid.p);
    return map_get(rows, key, strlen(key));
}

static bool index_backends(struct map **rows, const struct table *t, const char *node_column,
                           const char *pid_column)
{
    const int node = table_find(t, node_column), pid = table_find(t, pid_column);
    for (int row = 0; row < table_n_rows(t); row++) {
        char key[NAME_ROOM];
        if (!table_get(t, row, node) || !table_get(t, row, pid))
            continue;
        snprintf(key, sizeof(key), "%s/%s", table_get(t, row, node), table_get(t, row, pid));
        if (!map_put(rows, key, strlen(key), row))
            return false;
    }
    return true;
}

static void add_client_name(const struct join *j, int client, struct strbuf *b)
{
    const char *member = table_text(j->clients, client, "member");
    strbuf_addf(b, "%s%s%s", member, *member ? ":" : "", table_text(j->clients, client, "id"));
}

static void blocked_by_cell(const struct join *j, int backend)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    const char *pids = backend < 0 ? "" : table_text(j->backends, backend, "blockers");
    while (*pids) {
        const char *node = table_text(j->backends, backend, "node");
        const struct slice pid = {pids, strcspn(pids, " ")};
        const int client = find_backend(j->client_rows, node, pid);
        strbuf_adds(&b, b.n ? ", " : "");
        if (client >= 0)
            add_client_name(j, client, &b);
        else
            strbuf_addf(&b, "%s/%.*s", node, (int)pid.n, pid.p);
        pids += pid.n + (pids[pid.n] == ' ');
    }
    table_cell(j->out, b.n ? text : NULL);
}

static int64_t backend_number(const struct join *j, int backend, const char *column)
{
    return backend < 0 ? 0 : table_number(j->backends, backend, table_find(j->backends, column));
}

/* What a backslash means depends on the session's settings, and a wrong guess would show a value.
 * So the server's text ends before the first one. */
static void server_text_cell(const struct join *j, int backend)
{
    char text[STATEMENT_TEXT_MAX];
    const char *query = backend < 0 ? "" : table_text(j->backends, backend, "query");
    sqlnorm_shorten((struct slice){query, strcspn(query, "\\")}, LEX_STANDARD, text, sizeof(text));
    table_cell(j->out, *text ? text : NULL);
}

/* Appends all but the first two cells. Each row is -1 if there is none, but not client and backend. */
static void add_cells(const struct join *j, int client, int backend, int parked)
{
    const struct table *from = client >= 0 ? j->clients : j->backends;
    const int row = client >= 0 ? client : backend;
    for (size_t i = 0; i < ARRAY_LEN(shared_columns); i++)
        table_copy(j->out, from, row, table_find(from, shared_columns[i]));
    const char *waits_for = table_value(from, row, "waits_for");
    if (!waits_for && backend >= 0)
        waits_for = table_value(j->backends, backend, "waits_for");
    table_cell(j->out, waits_for);
    blocked_by_cell(j, backend);
    const int64_t here_ms = backend_number(j, backend, "blocks_ms"),
                  parked_ms = backend_number(j, parked, "blocks_ms");
    table_cell_i64(j->out,
                   backend_number(j, backend, "blocks") + backend_number(j, parked, "blocks"));
    table_cell_i64(j->out, here_ms > parked_ms ? here_ms : parked_ms);
    if (table_value(from, row, "statement"))
        table_cell(j->out, table_value(from, row, "statement"));
    else
        server_text_cell(j, backend);
}

static bool is_involved(const struct join *j, int backend)
{
    return backend >= 0 && strcmp(table_text(j->backends, backend, "involved"), "t") == 0;
}

static void add_direct_row(const struct join *j, int backend)
{
    const char *node = table_text(j->backends, backend, "node"),
               *pid = table_text(j->backends, backend, "pid");
    if (!is_involved(j, backend) || find_backend(j->client_rows, node, slice_of(pid)) >= 0)
        return;
    table_cellf(j->out, "%s/%s", node, pid);
    table_cell(j->out, NULL);
    add_cells(j, -1, backend, -1);
}

static int backend_of(const struct join *j, int client, const char *node_column,
                      const char *pid_column)
{
    const char *node = table_value(j->clients, client, node_column);
    return node ? find_backend(j->backend_rows, node,
                               slice_of(table_text(j->clients, client, pid_column)))
                : -1;
}

/* An idle client matters only for a lock of its session. */
static void add_client_row(const struct join *j, int client)
{
    char name[NAME_ROOM];
    struct strbuf b;
    const int backend = backend_of(j, client, "node", "pid");
    if (strcmp(table_text(j->clients, client, "state"), "idle") == 0 && !is_involved(j, backend))
        return;
    strbuf_init(&b, name, sizeof(name));
    add_client_name(j, client, &b);
    table_cell(j->out, name);
    table_cell(j->out, table_value(j->clients, client, "member"));
    add_cells(j, client, backend, backend_of(j, client, "parked_node", "parked_pid"));
}

struct table *activity_join(const struct table *clients, const struct table *backends)
{
    struct join j = {.clients = clients,
                     .backends = backends,
                     .out = table_new(answer_columns, (int)ARRAY_LEN(answer_columns))};
    struct table *answer = NULL;
    if (j.out && index_backends(&j.backend_rows, backends, "node", "pid") &&
        index_backends(&j.client_rows, clients, "node", "pid") &&
        index_backends(&j.client_rows, clients, "parked_node", "parked_pid")) {
        for (int row = 0; row < table_n_rows(backends); row++)
            add_direct_row(&j, row);
        for (int row = 0; row < table_n_rows(clients); row++)
            add_client_row(&j, row);
        answer = table_sorted(j.out, "blocks", "age_ms");
    }
    if (answer && (table_truncated(j.out) || table_truncated(clients) || table_truncated(backends)))
        table_truncate(answer);
    map_free(&j.client_rows);
    map_free(&j.backend_rows);
    table_free(j.out);
    return answer;
}
