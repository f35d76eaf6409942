/* A small asynchronous SQL service of the manager for the rest of the program: role verifiers (auth_query), the
 * catalog of a database. Runs on the manager thread over libpq connections of its own, never on the probe's.
 *
 * At most QUERY_PENDING_MAX requests wait; each has a deadline. A connection is kept for a while for each
 * (cluster, database). Results are text and live only during the callback.
 * A query in the monitor's database is sent again if its connection or its node is lost, so it must be safe to repeat.
 * A query must skip its WAL functions while the setting tanist.no_positions is on. */
#ifndef TANIST_QUERY_H
#define TANIST_QUERY_H

#include <stddef.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"
#include "replication/core/topology.h"

struct manager;
struct query_result; /* borrowed by the callback */

enum { QUERY_PENDING_MAX = 4096, QUERY_PARAMS_MAX = 4, QUERY_ROWS_MAX = 1000000 };

struct query_spec {
    int cluster;
    /* NULL: the monitor's database. Empty: the same, but by a connection that ends with the answer. */
    const char *dbname;
    const char *sql;
    const char *params[QUERY_PARAMS_MAX];
    int n_params;
    /* A replica that has replayed this position, or the primary if none is ready within a second. 0: the primary if there is one,
     * else any readable node. */
    lsn_t replica_at;
    /* The name of the only node that may answer; NULL: as replica_at says. */
    const char *node;
    /* The time for waiting and running, but a query that is sent has at least half of it. */
    usec_t timeout;
    /* The time for one attempt to connect and log in; 0: five seconds. */
    usec_t login_timeout;
    /* sql is a constant that runs often, so each connection prepares it. */
    bool repeated;
    /* sql is the operator's, and runs with the search_path that the monitoring role usually has. */
    bool role_path;
    /* If stored text cannot be converted to UTF-8, the query runs again and returns all text as the
     * bytes that are stored. */
    bool any_text;
    /* With node and dbname: the query shares no connection with others, and is also tried on a node
     * that is down. */
    bool tests_login;
};

/* r is NULL when e->code is not 0. */
typedef void (*query_cb)(void *arg, const struct query_result *r, const struct err *e);

/* Manager thread. Copies the spec. The callback comes later, exactly once, on the manager thread. */
int manager_query(struct manager *m, const struct query_spec *spec, query_cb cb, void *arg,
                  struct err *e) MUST_CHECK;

/* Manager thread. Somebody wants the database for himself: our connections there end, and what was asked there is answered
 * ERR_CANCELED, from within the call. */
void manager_query_leave(struct manager *m, int cluster, const char *dbname);

int query_n_rows(const struct query_result *r);
int query_n_cols(const struct query_result *r);
const char *query_text(const struct query_result *r, int row, int col); /* NULL for SQL NULL */

#endif
