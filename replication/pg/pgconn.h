/* One libpq connection on a uv loop: everything asynchronous, every deadline ours. Only pgconn*.c know libpq.
 *
 * A pgconn lives for one connection: new -> connect -> queries one at a time -> lost or close. Only
 * pgcontrol.c makes one, and closes it, also after it was lost. Loop thread only. */
#ifndef TANIST_PGCONN_H
#define TANIST_PGCONN_H

#include <stdint.h>
#include <uv.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"

struct pgconn;
struct pgresult; /* borrowed by a query's callback */

/* What kind of failure an error is: the failure detector treats them differently. */
enum pgconn_fail {
    PGCONN_OK = 0,
    PGCONN_REFUSED,     /* nobody listens there: the postmaster is not running */
    PGCONN_UNREACHABLE, /* no route, host down */
    PGCONN_TIMEOUT,     /* no answer within our deadline */
    PGCONN_CLOSED,      /* an established connection ended or was reset */
    PGCONN_AUTH,        /* class 28: the server lives but does not let us in */
    PGCONN_SERVER,      /* the server answered with an error; see the sqlstate */
    PGCONN_OTHER,       /* TLS, a malformed conninfo, no memory */
    PGCONN_NR
};

struct pgconn_target {
    const char *node;
    const char *conninfo; /* without host and port; may be empty */
    const char *host;     /* name kept for TLS, or a socket directory beginning with '/' */
    const char *addr;     /* numeric address; empty only for socket directories */
    uint16_t port;
    const char *dbname; /* NULL: what conninfo says */
    /* The connection fails unless it reaches this server (TOPO_SERVER_SQL). 0: any server. */
    int64_t server;
    const char *application_name; /* NULL: tanist */
    const char *client_encoding;  /* NULL: UTF8 */
    /* Unless this is NULL, the connection is one for physical replication, with these options behind
     * those of conninfo. It takes no SQL, so its owner must verify the server. */
    const char *walsender_options;
    /* The connection accepts replication commands as well as SQL (replication=database). */
    bool replication_commands;
};

/* Where a connection leads. Every connect asks the server. */
struct pgconn_peer {
    /* The numeric address of the target; empty for a socket directory. */
    char addr[64];
    /* See TOPO_SERVER_SQL. 0: not known. */
    int64_t server;
    /* When the connection was made. */
    bool in_recovery;
    bool has_tls;
    /* The server_version_num, and the role that has logged in. */
    int version;
    char role[64];
};

/* A connection that had been made ended while no query was in flight. Close it now or later. */
typedef void (*pgconn_lost_cb)(void *arg, const struct err *e);
/* e->code 0 when connected. */
typedef void (*pgconn_connect_cb)(void *arg, const struct err *e, enum pgconn_fail fail);
/* r is NULL when e->code is not 0. The connection is still good if fail is PGCONN_SERVER and pgconn_usable says so. */
typedef void (*pgconn_query_cb)(void *arg, const struct pgresult *r, const struct err *e,
                                enum pgconn_fail fail);
/* Notifications come between and during queries, and each renews the timeout of the query. The
 * callback must not close the connection. One that the server cannot convert between queries ends it. */
typedef void (*pgconn_notify_cb)(void *arg, const char *channel, const char *payload, int pid);

/* Returns owned, or NULL without memory. */
struct pgconn *pgconn_new(uv_loop_t *loop, pgconn_lost_cb on_lost, pgconn_notify_cb on_notify,
                          void *arg);
/* Replaces the arg of pgconn_new. */
void pgconn_set_arg(struct pgconn *c, void *arg);

/* Copies target. The callback comes once, never from within the call. */
void pgconn_connect(struct pgconn *c, const struct pgconn_target *t, usec_t timeout,
                    pgconn_connect_cb cb, void *arg);

/* The receiver of a command's COPY BOTH stream. The stream has no deadline, and its end fails the
 * query and the connection. The callback must not close it, and returns an error instead. */
struct pgconn_copy {
    int (*on_data)(void *arg, const void *data, size_t n, struct err *e);
    void *arg;
};

struct pgconn_query {
    const char *sql;
    const char *const *params; /* text or NULL for SQL NULL */
    int n_params;
    usec_t timeout; /* the connection is dropped when it passes */
    /* The query is prepared once for each connection. sql must outlive the connection, and params
     * are lent until the callback or the close. */
    bool repeated;
    /* NULL, or text that pg_stat_activity shows in front of this run. The query must have no parameters, and not be pipelined. */
    const char *comment;
    struct pgconn_copy copy;
    /* A repeated query without parameters runs by Bind, which costs the server less than EXECUTE,
     * and allows pgconn_repeat from its second run on. */
    bool pipelined;
};

/* One query at a time, on a usable connection. The callback comes once, never from within the call. */
void pgconn_query(struct pgconn *c, const struct pgconn_query *q, pgconn_query_cb cb, void *arg);

/* Sends the pipelined query that is in flight once more, or returns false. Each run gets its own
 * callback, in order, but a failure of the connection gets one for all. */
bool pgconn_repeat(struct pgconn *c) MUST_CHECK;

/* Sends a message within a COPY BOTH stream. It is dropped before the stream has begun, and while
 * the socket is full. */
void pgconn_copy_send(struct pgconn *c, const void *data, size_t n);

bool pgconn_usable(const struct pgconn *c); /* connected, and nothing in flight but repeats */
/* Returns borrowed, valid until the close. */
const struct pgconn_peer *pgconn_peer(const struct pgconn *c);

/* Drops what is in flight, and frees c later. No callback follows. */
void pgconn_close(struct pgconn *c);

int pgresult_rows(const struct pgresult *r);
int pgresult_cols(const struct pgresult *r);
const char *pgresult_text(const struct pgresult *r, int row, int col); /* NULL for SQL NULL */

/* Calls back for each keyword given in a conninfo string or URI. A non-zero return ends it and is returned. */
typedef int (*pgconn_keyword_cb)(void *arg, const char *keyword, const char *value, struct err *e);
int pgconn_conninfo_each(const char *conninfo, pgconn_keyword_cb cb, void *arg, struct err *e)
    MUST_CHECK;

#endif
