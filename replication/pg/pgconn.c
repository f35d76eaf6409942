#include "pgconn.h"

#include <libpq-fe.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/base/recall.h"
#include "replication/base/round_trip.h"
#include "replication/base/str.h"
#include "pgconn_private.h"

/* A uv_poll_t is bound to one descriptor for life and lives until its close callback, but libpq may change its socket
 * while it connects (next address, TLS refused). So the handle is a box of its own. */
struct pgconn_poll {
    uv_poll_t handle;
    struct pgconn *conn; /* NULL once dropped */
    int armed; /* events given to uv_poll_start, which costs two epoll_ctl each time; 0: stopped */
};

enum { GRACE_MS = 20, REPEATED_MAX = 16, REPEATED_NAME_MAX = 24, REPEATED_BYTES_MAX = 16384 };

enum pgconn_state {
    PGCONN_STATE_NEW = 1,
    PGCONN_STATE_CONNECTING,
    PGCONN_STATE_IDLE,
    PGCONN_STATE_QUERY,
    PGCONN_STATE_COPY,
    PGCONN_STATE_DEAD,
    PGCONN_STATE_CLOSING,
};

/* A query that the server keeps prepared, as tanist_N. SQL must quote that name, because a
 * tanist of 0.6.0 takes the unquoted one for a further peer. */
struct repeated {
    const char *sql; /* borrowed: compared by address */
    bool failed;
};

struct pgconn {
    uv_loop_t *loop;
    enum pgconn_state state;
    PGconn *pq;
    struct pgconn_poll *poll;
    int poll_fd;
    int handles; /* open uv handles, those of dropped polls included */
    uv_timer_t timer;
    bool unix_socket, walsender;
    struct monitor_login login; /* kept while libpq connects */
    struct pgconn_peer peer;
    int64_t expected_server;
    bool failed_early; /* connect or query failed inside the call; told from the timer */
    bool graced;       /* the deadline passed once already: see on_timer */
    usec_t due_at;     /* when the timer should fire */
    usec_t query_timeout;
    PGresult *result;
    struct repeated repeated[REPEATED_MAX];
    int n_repeated;
    struct repeated *repeating; /* the one in flight */
    /* Its values, while it is being prepared. n_params is 0 at other times. */
    struct {
        const char *const *params;
        int n_params;
    } unsent;
    /* The unanswered runs of a pipelined query, and the time that each answer may take. */
    struct {
        int n;
        usec_t timeout;
    } pipeline;
    struct err last_notice; /* the FATAL that came before the end */

    pgconn_lost_cb on_lost;
    pgconn_notify_cb on_notify;
    void *lost_arg;
    pgconn_connect_cb on_connect;
    pgconn_query_cb on_query;
    struct pgconn_copy copy;
    void *connect_arg, *op_arg;
};

static void pgconn_step(struct pgconn *c);
static void pgconn_fail_now(struct pgconn *c, const struct err *e, enum pgconn_fail fail);

static bool is_data_exception(const char *sqlstate)
{
    return sqlstate && strncmp(sqlstate, "22", 2) == 0;
}

/* libpq prints notices to stderr by default. Only a FATAL that arrives between queries is of interest: it is the
 * reason of the end of file that follows. An ERROR of class 22 then says that a notification could not be converted. */
static void on_notice(void *arg, const PGresult *res)
{
    struct pgconn *c = arg;
    const char *severity = PQresultErrorField(res, PG_DIAG_SEVERITY_NONLOCALIZED);
    const char *sqlstate = PQresultErrorField(res, PG_DIAG_SQLSTATE);
    if (!severity || (strcmp(severity, "FATAL") != 0 && strcmp(severity, "PANIC") != 0 &&
                      (strcmp(severity, "ERROR") != 0 || !is_data_exception(sqlstate))))
        return;
    const char *text = PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY);
    err_set(&c->last_notice, ERR_EOF, "%s", text ? text : "the server ended the connection");
    str_copy(c->last_notice.sqlstate, sizeof(c->last_notice.sqlstate), sqlstate ? sqlstate : "");
}

/* ---- handles ---- */

static void maybe_free(struct pgconn *c)
{
    if (c->state == PGCONN_STATE_CLOSING && c->handles == 0)
        free(c);
}

static void on_poll_closed(uv_handle_t *h)
{
    struct pgconn_poll *p = h->data;
    struct pgconn *c = p->conn;
    free(p);
    c->handles--;
    maybe_free(c);
}

static void on_timer_closed(uv_handle_t *h)
{
    struct pgconn *c = h->data;
    c->handles--;
    maybe_free(c);
}

static void poll_drop(struct pgconn *c)
{
    if (!c->poll)
        return;
    uv_poll_stop(&c->poll->handle);
    uv_close((uv_handle_t *)&c->poll->handle, on_poll_closed);
    c->poll = NULL;
    c->poll_fd = -1;
}

static void pq_drop(struct pgconn *c)
{
    poll_drop(c); /* the descriptor must leave epoll before PQfinish closes it */
    if (c->result)
        PQclear(c->result);
    c->result = NULL;
    /* A command without an answer, such as a promotion, is given up: it must not come to a node that is reached again later. */
    if (c->pq && PQtransactionStatus(c->pq) == PQTRANS_ACTIVE)
        (void)recall_unconfirmed(PQsocket(c->pq));
    if (c->pq)
        PQfinish(c->pq);
    c->pq = NULL;
}

static void on_poll(uv_poll_t *h, int status, int events)
{
    struct pgconn_poll *p = h->data;
    (void)events;
    if (status < 0)   /* an error is also readable: libpq finds out and words it */
        p->armed = 0; /* uv has stopped it */
    if (p->conn->poll == p)
        pgconn_step(p->conn);
}

static int poll_want(struct pgconn *c, int events)
{
    const int fd = PQsocket(c->pq);
    if (fd < 0)
        return -1;
    if (c->poll && c->poll_fd != fd)
        poll_drop(c);
    if (!c->poll) {
        struct pgconn_poll *p = calloc(1, sizeof(*p));
        if (!p)
            return -1;
        if (uv_poll_init(c->loop, &p->handle, fd) != 0) {
            free(p);
            return -1;
        }
        p->handle.data = p;
        p->conn = c;
        c->poll = p;
        c->poll_fd = fd;
        c->handles++;
    }
    if (c->poll->armed == events)
        return 0;
    c->poll->armed = events;
    return uv_poll_start(&c->poll->handle, events, on_poll);
}

/* A timeout limits the server's time, so the round trips to another site are added. A login with TLS
 * and SCRAM takes seven of them, and a query that is prepared first takes two. */
static usec_t travel_time(const struct pgconn *c)
{
    const int trips = c->state == PGCONN_STATE_CONNECTING ? 8 : 3;
    return trips * round_trip_if_far(PQsocket(c->pq));
}

static void on_timer(uv_timer_t *t)
{
    struct pgconn *c = t->data;
    struct err e = {0};
    if (c->failed_early) {
        c->failed_early = false;
        const enum pgconn_fail fail = c->state == PGCONN_STATE_CONNECTING
                                          ? pgconn_why(c->pq, c->unix_socket, &e)
                                          : PGCONN_CLOSED;
        if (c->state == PGCONN_STATE_QUERY) {
            err_set(&e, ERR_EOF, "%s", c->pq ? PQerrorMessage(c->pq) : "the connection is gone");
            pgconn_one_line(&e);
        }
        pgconn_fail_now(c, &e, fail);
        return;
    }
    if (!c->graced) {
        /* libuv runs timers before it looks at descriptors: after a stall of our own (a starved or stopped machine) the
         * answer may be waiting already. Silence counts only after one more look, which is as late as we were. */
        const usec_t late = clock_now(clock_real()) - c->due_at;
        const usec_t more = (late > 0 ? 2 * late : 0) + travel_time(c);
        c->graced = true;
        uv_timer_start(&c->timer, on_timer, (uint64_t)(GRACE_MS + more / USEC_PER_MS), 0);
        return;
    }
    const char *what = c->state == PGCONN_STATE_CONNECTING ? "no connection" : "no answer";
    err_set(&e, ERR_TIMEOUT, "%s within the deadline", what);
    pgconn_fail_now(c, &e, PGCONN_TIMEOUT);
}

static void timer_set(struct pgconn *c, usec_t timeout)
{
    const usec_t ms = (timeout + USEC_PER_MS - 1) / USEC_PER_MS;
    uv_update_time(c->loop);
    c->graced = false;
    c->due_at = clock_now(clock_real()) + timeout;
    uv_timer_start(&c->timer, on_timer, (uint64_t)(ms > 0 ? ms : 0), 0);
}

static void fail_later(struct pgconn *c)
{
    c->failed_early = true;
    uv_timer_start(&c->timer, on_timer, 0, 0);
}

/* ---- outcomes: each leaves the state it was in before it calls back, because the callback may close ---- */

static void pgconn_fail_now(struct pgconn *c, const struct err *e, enum pgconn_fail fail)
{
    const enum pgconn_state was = c->state;
    c->state = PGCONN_STATE_DEAD;
    uv_timer_stop(&c->timer);
    pq_drop(c);
    monitor_login_fini(&c->login);
    if (was == PGCONN_STATE_CONNECTING)
        c->on_connect(c->connect_arg, e, fail);
    else if (was == PGCONN_STATE_QUERY || was == PGCONN_STATE_COPY)
        c->on_query(c->op_arg, NULL, e, fail);
    else if (was == PGCONN_STATE_IDLE)
        c->on_lost(c->lost_arg, e);
}

static void fail_closed(struct pgconn *c)
{
    struct err e = c->last_notice;
    const char *sqlstate = c->result ? PQresultErrorField(c->result, PG_DIAG_SQLSTATE) : NULL;
    if (!e.code && sqlstate) {
        err_set(&e, ERR_EOF, "%s", PQresultErrorField(c->result, PG_DIAG_MESSAGE_PRIMARY));
        str_copy(e.sqlstate, sizeof(e.sqlstate), sqlstate);
    }
    if (!e.code) {
        err_set(&e, ERR_EOF, "%s", PQerrorMessage(c->pq));
        pgconn_one_line(&e);
    }
    if (!e.text[0])
        err_set(&e, ERR_EOF, "the server closed the connection");
    pgconn_fail_now(c, &e, PGCONN_CLOSED);
}

/* ---- connecting ---- */

static void on_identified(void *arg, const struct pgresult *r, const struct err *e,
                          enum pgconn_fail fail)
{
    struct pgconn *c = arg;
    struct err why = *e;
    fail = pgconn_identity_read(r, fail, c->expected_server, &c->peer, &why);
    if (fail == PGCONN_OK) {
        c->on_connect(c->connect_arg, &why, fail);
        return;
    }
    c->state = PGCONN_STATE_CONNECTING;
    pgconn_fail_now(c, &why, fail);
}

/* Takes ownership of pq, a connection that libpq has begun. With NULL, the login fails. */
static void begin_login(struct pgconn *c, PGconn *pq)
{
    pq_drop(c);
    c->pq = pq;
    if (!c->pq || PQstatus(c->pq) == CONNECTION_BAD) {
        fail_later(c);
        return;
    }
    PQsetNoticeReceiver(c->pq, on_notice, c);
    PQsetErrorVerbosity(c->pq, PQERRORS_VERBOSE); /* the SQLSTATE of a refusal: login_error.h */
    if (poll_want(c, UV_WRITABLE) != 0)
        fail_later(c);
}

static void login_failed(struct pgconn *c)
{
    struct err e = {0};
    const enum pgconn_fail fail = pgconn_why(c->pq, c->unix_socket, &e);
    const bool wrong_password = fail == PGCONN_AUTH && PQconnectionUsedPassword(c->pq);
    const char *previous = wrong_password ? pgconn_next_password(c->pq, &c->login) : NULL;
    if (previous)
        begin_login(c, pgconn_start_again(c->pq, previous));
    else
        pgconn_fail_now(c, &e, fail);
}

static void step_connect(struct pgconn *c)
{
    /* libpq may close its socket and open another with the same number: never leave the old one in epoll. */
    if (c->poll) {
        uv_poll_stop(&c->poll->handle);
        c->poll->armed = 0;
    }
    const PostgresPollingStatusType s = PQconnectPoll(c->pq);
    if (s == PGRES_POLLING_READING || s == PGRES_POLLING_WRITING) {
        if (poll_want(c, s == PGRES_POLLING_READING ? UV_READABLE : UV_WRITABLE) == 0)
            return;
    }
    struct err e = {0};
    if (s != PGRES_POLLING_OK || PQsetnonblocking(c->pq, 1) != 0 ||
        poll_want(c, UV_READABLE) != 0) {
        login_failed(c);
        return;
    }
    monitor_login_accepted(&c->login);
    monitor_login_fini(&c->login);
    PQsetErrorVerbosity(c->pq, PQERRORS_DEFAULT);
    c->state = PGCONN_STATE_IDLE;
    uv_timer_stop(&c->timer);
    const usec_t left = c->due_at - clock_now(clock_real());
    char sql[PGCONN_IDENTITY_SQL_MAX];
    const struct pgconn_query q = {.sql = sql, .timeout = left > 0 ? left : 0};
    c->peer.version = PQserverVersion(c->pq);
    c->peer.has_tls = PQsslInUse(c->pq);
    pgconn_identity_sql(c->peer.version, sql);
    str_copy(c->peer.role, sizeof(c->peer.role), PQuser(c->pq));
    if (c->walsender)
        c->on_connect(c->connect_arg, &e, PGCONN_OK);
    else
        pgconn_query(c, &q, on_identified, c);
}

void pgconn_connect(struct pgconn *c, const struct pgconn_target *t, usec_t timeout,
                    pgconn_connect_cb cb, void *arg)
{
    BUG_ON(c->state != PGCONN_STATE_NEW);
    c->unix_socket = t->host[0] == '/';
    c->walsender = t->walsender_options != NULL;
    c->on_connect = cb;
    c->connect_arg = arg;
    c->expected_server = t->server;
    str_copy(c->peer.addr, sizeof(c->peer.addr), t->addr ? t->addr : "");
    c->state = PGCONN_STATE_CONNECTING;
    monitor_login_init(&c->login, t->conninfo, t->host, t->port);
    timer_set(c, timeout);
    begin_login(c, pgconn_start(t, &c->login));
}

/* ---- queries ---- */

static void query_done(struct pgconn *c)
{
    struct err e = {0};
    struct pgresult r = {.res = c->result};
    c->result = NULL;
    const pgconn_query_cb cb = c->on_query;
    void *arg = c->op_arg;
    enum pgconn_fail fail = PGCONN_OK;
    const ExecStatusType s = r.res ? PQresultStatus(r.res) : PGRES_FATAL_ERROR;
    if (s != PGRES_TUPLES_OK && s != PGRES_COMMAND_OK) {
        const char *text = r.res ? PQresultErrorField(r.res, PG_DIAG_MESSAGE_PRIMARY) : NULL;
        const char *sqlstate = r.res ? PQresultErrorField(r.res, PG_DIAG_SQLSTATE) : NULL;
        err_set(&e, ERR_SERVER, "%s", text ? text : "the server gave no result");
        str_copy(e.sqlstate, sizeof(e.sqlstate), sqlstate ? sqlstate : "");
        fail = PGCONN_SERVER;
        if (c->repeating)
            c->repeating->failed = true;
    }
    if (c->pipeline.n == 0) {
        c->state = PGCONN_STATE_IDLE;
        uv_timer_stop(&c->timer);
    } else if (!c->failed_early) {
        timer_set(c, c->pipeline.timeout);
    }
    cb(arg, fail == PGCONN_OK ? &r : NULL, &e, fail); /* may close c or send the next query */
    PQclear(r.res);
}

void pgconn_set_arg(struct pgconn *c, void *arg)
{
    c->lost_arg = arg;
}

/* Returns true if there were any. */
static bool take_notifications(struct pgconn *c)
{
    bool any = false;
    for (PGnotify *n; c->pq && (n = PQnotifies(c->pq)) != NULL; any = true) {
        c->on_notify(c->lost_arg, n->relname, n->extra, n->be_pid);
        PQfreemem(n);
    }
    return any;
}

/* Waits for the answer to what a PQsend function has taken, if it has. */
static void await_answer(struct pgconn *c, int sent)
{
    const int flush = sent ? PQflush(c->pq) : -1;
    if (flush < 0 || poll_want(c, UV_READABLE | (flush > 0 ? UV_WRITABLE : 0)) != 0)
        fail_later(c);
}

static const char *repeating_name(const struct pgconn *c, char name[REPEATED_NAME_MAX])
{
    BUG_ON(!c->repeating);
    snprintf(name, REPEATED_NAME_MAX, "tanist_%d", (int)(c->repeating - c->repeated));
    return name;
}

static void execute_prepared(struct pgconn *c, const char *const *params, int n_params)
{
    char name[REPEATED_NAME_MAX];
    await_answer(
        c, PQsendQueryPrepared(c->pq, repeating_name(c, name), n_params, params, NULL, NULL, 0));
}

/* A statement that was only prepared is executed now. */
static void results_done(struct pgconn *c)
{
    const int n_params = c->unsent.n_params;
    c->unsent.n_params = 0;
    if (n_params == 0 || PQresultStatus(c->result) != PGRES_COMMAND_OK) {
        query_done(c);
        return;
    }
    PQclear(c->result);
    c->result = NULL;
    execute_prepared(c, c->unsent.params, n_params);
}

static void step_copy(struct pgconn *c)
{
    struct err e = {0};
    if (pgconn_copy_read(c->pq, &c->copy, &e) && poll_want(c, UV_READABLE) == 0)
        return;
    if (e.code) {
        pgconn_fail_now(c, &e, PGCONN_OTHER);
        return;
    }
    if (!c->result && PQstatus(c->pq) == CONNECTION_OK && !PQisBusy(c->pq))
        c->result = PQgetResult(c->pq);
    fail_closed(c);
}

void pgconn_copy_send(struct pgconn *c, const void *data, size_t n)
{
    if (c->state == PGCONN_STATE_COPY && PQflush(c->pq) == 0 &&
        PQputCopyData(c->pq, data, (int)n) == 1)
        (void)PQflush(c->pq);
}

static void send_pipelined(struct pgconn *c)
{
    char name[REPEATED_NAME_MAX];
    c->pipeline.n++;
    await_answer(c,
                 PQenterPipelineMode(c->pq) &&
                     PQsendQueryPrepared(c->pq, repeating_name(c, name), 0, NULL, NULL, NULL, 0) &&
                     PQpipelineSync(c->pq));
}

bool pgconn_repeat(struct pgconn *c)
{
    BUG_ON(c->state != PGCONN_STATE_QUERY);
    if (c->pipeline.n == 0 || c->failed_early)
        return false;
    send_pipelined(c);
    return true;
}

/* One statement gives one result; should there be more, an error wins, else the last. */
static void keep_result(struct pgconn *c, PGresult *res)
{
    if (c->result && PQresultStatus(c->result) == PGRES_FATAL_ERROR) {
        PQclear(res);
        return;
    }
    PQclear(c->result);
    c->result = res;
}

/* Each run gives its result, one NULL, and the result of its Sync. Returns false if libpq fails. */
static bool take_pipelined(struct pgconn *c)
{
    int nulls = 0;
    while (c->state == PGCONN_STATE_QUERY && c->pipeline.n > 0 && !PQisBusy(c->pq)) {
        PGresult *res = PQgetResult(c->pq);
        if (!res) {
            if (++nulls > 1)
                return false;
        } else if (PQresultStatus(res) != PGRES_PIPELINE_SYNC) {
            keep_result(c, res);
        } else {
            PQclear(res);
            nulls = 0;
            if (--c->pipeline.n == 0 && !PQexitPipelineMode(c->pq))
                return false;
            query_done(c);
        }
        if (c->pq && PQstatus(c->pq) == CONNECTION_BAD)
            return false;
    }
    return true;
}

static void step_query(struct pgconn *c)
{
    const int flush = PQflush(c->pq);
    if (!PQconsumeInput(c->pq) || flush < 0) {
        fail_closed(c);
        return;
    }
    if (c->pipeline.n > 0) {
        if (poll_want(c, UV_READABLE | (flush > 0 ? UV_WRITABLE : 0)) != 0 || !take_pipelined(c))
            fail_closed(c);
        return;
    }
    while (!PQisBusy(c->pq)) {
        PGresult *res = PQgetResult(c->pq);
        if (!res) {
            take_notifications(c);
            if (PQstatus(c->pq) == CONNECTION_BAD)
                fail_closed(c);
            else
                results_done(c);
            return;
        }
        if (c->copy.on_data && PQresultStatus(res) == PGRES_COPY_BOTH) {
            PQclear(res);
            uv_timer_stop(&c->timer);
            c->state = PGCONN_STATE_COPY;
            step_copy(c);
            return;
        }
        keep_result(c, res);
    }
    /* Gigabytes of them may precede the answer. */
    if (take_notifications(c))
        timer_set(c, c->query_timeout);
    if (poll_want(c, UV_READABLE | (flush > 0 ? UV_WRITABLE : 0)) != 0)
        fail_closed(c);
}

/* Returns the entry of a repeated query, or NULL if the query is to be sent as it is. One that has
 * failed is sent so from then on, because it may or may not have been prepared. */
static struct repeated *find_repeated(struct pgconn *c, const char *sql)
{
    int i = 0;
    while (i < c->n_repeated && c->repeated[i].sql != sql)
        i++;
    if (i == REPEATED_MAX || (i < c->n_repeated && c->repeated[i].failed))
        return NULL;
    if (i == c->n_repeated)
        c->repeated[c->n_repeated++].sql = sql;
    return &c->repeated[i];
}

/* Without parameters, the first execution goes with the PREPARE in one round trip. */
static void send_repeated(struct pgconn *c, const struct pgconn_query *q, bool first)
{
    char name[REPEATED_NAME_MAX], text[REPEATED_BYTES_MAX];
    struct strbuf b;
    repeating_name(c, name);
    if (q->n_params == 0 && (first || !q->pipelined)) {
        strbuf_init(&b, text, sizeof(text));
        strbuf_adds(&b, q->comment ? q->comment : "");
        if (first)
            strbuf_addf(&b, "PREPARE \"%s\" AS %s;", name, q->sql);
        strbuf_addf(&b, "EXECUTE \"%s\"", name);
        BUG_ON(b.truncated);
        await_answer(c, PQsendQuery(c->pq, text));
    } else if (first) {
        c->unsent.params = q->params;
        c->unsent.n_params = q->n_params;
        await_answer(c, PQsendPrepare(c->pq, name, q->sql, q->n_params, NULL));
    } else if (q->n_params == 0) {
        c->pipeline.timeout = q->timeout;
        send_pipelined(c);
    } else {
        execute_prepared(c, q->params, q->n_params);
    }
}

static void send_commented(struct pgconn *c, const struct pgconn_query *q)
{
    char text[REPEATED_BYTES_MAX];
    const int n = snprintf(text, sizeof(text), "%s%s", q->comment, q->sql);
    BUG_ON(q->n_params > 0 || n >= (int)sizeof(text));
    await_answer(c, PQsendQuery(c->pq, text));
}

void pgconn_query(struct pgconn *c, const struct pgconn_query *q, pgconn_query_cb cb, void *arg)
{
    BUG_ON(c->state != PGCONN_STATE_IDLE);
    const int n_prepared = c->n_repeated;
    c->repeating = q->repeated ? find_repeated(c, q->sql) : NULL;
    c->state = PGCONN_STATE_QUERY;
    c->on_query = cb;
    c->copy = q->copy;
    c->op_arg = arg;
    c->query_timeout = q->timeout;
    timer_set(c, q->timeout);
    if (c->repeating)
        send_repeated(c, q, c->n_repeated > n_prepared);
    else if (q->comment)
        send_commented(c, q);
    else if (q->n_params == 0)
        await_answer(c, PQsendQuery(c->pq, q->sql));
    else
        await_answer(c,
                     PQsendQueryParams(c->pq, q->sql, q->n_params, NULL, q->params, NULL, NULL, 0));
}

static void step_idle(struct pgconn *c)
{
    if (!PQconsumeInput(c->pq)) {
        fail_closed(c);
        return;
    }
    (void)PQisBusy(c->pq); /* parses notices and parameter changes */
    take_notifications(c);
    if (PQstatus(c->pq) == CONNECTION_BAD || is_data_exception(c->last_notice.sqlstate))
        fail_closed(c);
}

static void pgconn_step(struct pgconn *c)
{
    switch (c->state) {
    case PGCONN_STATE_CONNECTING:
        step_connect(c);
        return;
    case PGCONN_STATE_QUERY:
        step_query(c);
        return;
    case PGCONN_STATE_COPY:
        step_copy(c);
        return;
    case PGCONN_STATE_IDLE:
        step_idle(c);
        return;
    case PGCONN_STATE_NEW:
    case PGCONN_STATE_DEAD:
    case PGCONN_STATE_CLOSING:
        return;
    }
}

/* ---- life ---- */

struct pgconn *pgconn_new(uv_loop_t *loop, pgconn_lost_cb on_lost, pgconn_notify_cb on_notify,
                          void *arg)
{
    struct pgconn *c = calloc(1, sizeof(*c));
    if (!c)
        return NULL;
    c->loop = loop;
    c->state = PGCONN_STATE_NEW;
    c->poll_fd = -1;
    c->on_lost = on_lost;
    c->on_notify = on_notify;
    c->lost_arg = arg;
    BUG_ON(uv_timer_init(loop, &c->timer) != 0);
    c->timer.data = c;
    c->handles = 1;
    return c;
}

void pgconn_close(struct pgconn *c)
{
    BUG_ON(c->state == PGCONN_STATE_CLOSING);
    c->state = PGCONN_STATE_CLOSING;
    pq_drop(c);
    monitor_login_fini(&c->login);
    uv_timer_stop(&c->timer);
    uv_close((uv_handle_t *)&c->timer, on_timer_closed);
}

bool pgconn_usable(const struct pgconn *c)
{
    return c &&
           (c->state == PGCONN_STATE_IDLE || (c->state == PGCONN_STATE_QUERY && c->pipeline.n > 0));
}

const struct pgconn_peer *pgconn_peer(const struct pgconn *c)
{
    BUG_ON(!c);
    return &c->peer;
}
