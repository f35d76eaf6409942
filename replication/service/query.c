#include "query.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/list.h"
#include "replication/base/str.h"
#include "replication/cluster/cluster_observe.h"
#include "manager_private.h"
#include "replication/pg/pgcontrol.h"

enum { LINES_MAX = 512, DBNAME_MAX = 64, RETRY_MS = 50, REST_MS = 1000 };

/* A query may itself be what ends its server connection, or crashes the server. */
enum { REPEATS_MAX = 2 };

static const usec_t IDLE_MAX = 60 * USEC_PER_SEC;
static const usec_t REPLICA_WAIT = USEC_PER_SEC;
static const usec_t CROWDED = 5 * USEC_PER_SEC;
static const usec_t GREETING_MAX = 5 * USEC_PER_SEC;

struct query_result {
    const struct pgresult *res;
};

/* A request with copies of everything, in one block of memory. */
struct request {
    struct list_node link;
    query_cb cb;
    void *arg;
    usec_t timeout, deadline;
    lsn_t replica_at;
    usec_t replica_until;
    const char *sql;
    const char *params[QUERY_PARAMS_MAX];
    int n_params;
    /* As in struct query_spec. sql is then no copy, because its address names the statement. */
    bool prepared;
    bool role_path, any_text;
    /* The conversion of text has failed, so the request runs without it. */
    bool unconverted;
    int repeats;
    char data[];
};

/* The connection for one (cluster, database, kind of node), and who waits for it. */
struct line {
    struct list_node link;
    struct query_service *service;
    int cluster;
    bool has_dbname, on_replica, tests_login;
    char dbname[DBNAME_MAX];
    /* query_spec.node, or empty. */
    char only[TOPO_NAME_MAX];
    struct pgcontrol_kind kind;
    struct pgcontrol control;
    usec_t connected_at;
    /* The session has the search_path of its role now. */
    bool role_path;
    /* The session converts no text now. */
    bool unconverted;
    usec_t crowded_until; /* the writer had no connection left for us */
    struct list waiting;
    struct request *current;
    usec_t used_at;
    struct err last_error;
};

struct query_service {
    struct manager *m;
    struct list lines;
    int pending;
    uv_timer_t timer; /* retries, deadlines, idle connections */
    bool rests;       /* nothing but idle connections: it looks once in a second */
    int closing;
    void (*done)(void *arg);
    void *done_arg;
};

static void line_step(struct line *l);

int query_n_rows(const struct query_result *r)
{
    return pgresult_rows(r->res);
}

int query_n_cols(const struct query_result *r)
{
    return pgresult_cols(r->res);
}

const char *query_text(const struct query_result *r, int row, int col)
{
    return pgresult_text(r->res, row, col);
}

/* ---- requests ---- */

static void request_end(struct line *l, struct request *q, const struct pgresult *res,
                        const struct err *e)
{
    const struct query_result r = {.res = res};
    const query_cb cb = q->cb;
    void *arg = q->arg;
    l->service->pending--;
    free(q);
    cb(arg, res ? &r : NULL, e);
}

static const char *copy_in(char **at, const char *text)
{
    const size_t n = strlen(text) + 1;
    char *to = *at;
    memcpy(to, text, n);
    *at += n;
    return to;
}

static struct request *request_new(const struct query_spec *spec, query_cb cb, void *arg,
                                   usec_t now)
{
    size_t size = strlen(spec->sql) + 1;
    for (int i = 0; i < spec->n_params; i++)
        size += spec->params[i] ? strlen(spec->params[i]) + 1 : 0;
    struct request *q = calloc(1, sizeof(*q) + size);
    if (!q)
        return NULL;
    char *at = q->data;
    q->cb = cb;
    q->arg = arg;
    q->timeout = spec->timeout;
    q->deadline = now + spec->timeout;
    q->replica_at = spec->replica_at;
    q->replica_until = now + REPLICA_WAIT;
    q->n_params = spec->n_params;
    q->prepared = spec->repeated;
    q->role_path = spec->role_path;
    q->any_text = spec->any_text;
    q->sql = q->prepared ? spec->sql : copy_in(&at, spec->sql);
    for (int i = 0; i < spec->n_params; i++)
        q->params[i] = spec->params[i] ? copy_in(&at, spec->params[i]) : NULL;
    return q;
}

static struct request *request_pop(struct list *waiting)
{
    struct list_node *n = list_pop_front(waiting);
    BUG_ON(!n);
    return LIST_ENTRY(n, struct request, link);
}

/* ---- lines ---- */

static void service_closed_one(void *arg)
{
    struct query_service *s = arg;
    if (--s->closing > 0)
        return;
    void (*done)(void *) = s->done;
    void *done_arg = s->done_arg;
    free(s);
    done(done_arg);
}

static int readable_node(const struct topology *t)
{
    for (int i = 0; i < t->n_nodes; i++) {
        if (t->nodes[i].unreadable == READ_OK && t->nodes[i].role == ROLE_REPLICA)
            return i;
    }
    for (int i = 0; i < t->n_nodes; i++) {
        const enum topo_unreadable why = t->nodes[i].unreadable;
        if (t->nodes[i].role == ROLE_REPLICA && why != READ_DOWN && why != READ_FOREIGN &&
            why != READ_UNCHECKED)
            return i;
    }
    return t->writer;
}

static bool has_replayed(const struct topo_node *n, lsn_t at)
{
    return n->role == ROLE_REPLICA && n->unreadable == READ_OK && n->replay_lsn >= at;
}

/* A replica for the first request that waits; -1: soon; else the writer. */
static int replica_node(const struct line *l, const struct topology *t)
{
    struct manager *m = l->service->m;
    const struct request *q = LIST_ENTRY(list_first(&l->waiting), struct request, link);
    int here = l->control.state != PGCONTROL_CLOSED ? topology_find(t, l->control.node) : -1,
        any = -1, has = -1;
    for (int i = 0; i < t->n_nodes; i++) {
        any = has_replayed(&t->nodes[i], 0) ? i : any;
        has = has_replayed(&t->nodes[i], q->replica_at) ? i : has;
    }
    if (here >= 0 && !has_replayed(&t->nodes[here], q->replica_at))
        here = -1;
    /* A server that restarted may replay less at first: what is known of it must be newer than the connection. */
    if (here >= 0 && t->nodes[here].replay_at > l->connected_at)
        return here;
    /* The writer is final: a return to a replica would need a new connection, and a sample after it. */
    if (any < 0 || clock_now(m->clock) >= q->replica_until)
        return t->writer;
    if (here < 0 && has >= 0)
        return has;
    cluster_want_sample(m->clusters[l->cluster], SAMPLE_AWAITED);
    return -1;
}

/* Which node serves this line now; -1 none, or none yet. */
static int line_node(const struct line *l)
{
    const struct topology *t = &l->service->m->clusters[l->cluster]->topo;
    const bool crowded = clock_now(l->service->m->clock) < l->crowded_until;
    if (l->only[0]) {
        const int node = topology_find(t, l->only);
        return node >= 0 && (l->tests_login || t->nodes[node].unreadable != READ_DOWN) ? node : -1;
    }
    /* A writer that only we lost (a replica vetoes) still serves: who knows it from a replica goes on. */
    if (t->writer < 0 ||
        (!l->on_replica && (crowded || t->nodes[t->writer].unreadable == READ_DOWN)))
        return readable_node(t);
    return l->on_replica ? replica_node(l, t) : t->writer;
}

/* What is given up ends on the server, too: it looks whether we are still there (since version 14), and at the time. Large queries
 * on the catalogs have recursions that are estimated as huge, each ten times the one before, and PostgreSQL 19
 * makes hash tables of that size, up to gigabytes. The factor came with version 15. */
static const char greeting[] =
    "SELECT pg_catalog.set_config(v.name, v.value, false) FROM (VALUES"
    " ('client_connection_check_interval', '500ms'), ('statement_timeout', '30s'),"
    " ('recursive_worktable_factor', '0.001')) v(name, value)"
    " WHERE pg_catalog.current_setting(v.name, true) IS NOT NULL";

/* Whatever it said: without the settings it works, too. */
static void on_greeted(void *arg, const struct pgresult *r, const struct err *e,
                       enum pgconn_fail fail)
{
    struct line *l = arg;
    (void)r;
    (void)fail;
    l->last_error = *e;
    if (l->control.state == PGCONTROL_CLOSED)
        pgcontrol_fail(&l->control);
    line_step(l);
}

static void on_connected(void *arg)
{
    struct line *l = arg;
    static const char no_positions[] = "SET tanist.no_positions = on;";
    const struct topology *t = &l->service->m->clusters[l->cluster]->topo;
    char sql[sizeof(no_positions) + sizeof(greeting)];
    snprintf(sql, sizeof(sql), "%s%s", t->no_positions ? no_positions : "", greeting);
    const struct pgconn_query q = {.sql = sql, .timeout = GREETING_MAX};
    l->connected_at = clock_now(l->service->m->clock);
    l->role_path = l->unconverted = false;
    pgcontrol_query(&l->control, &q, on_greeted);
}

static void on_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct line *l = arg;
    l->last_error = *e;
    cluster_connect_failed(l->service->m->clusters[l->cluster], l->control.node, e);
    if (strcmp(e->sqlstate, "53300") == 0)
        l->crowded_until = clock_now(l->service->m->clock) + CROWDED;
    /* A database or a login that the server refuses will not come by waiting; who wants a replica has another choice. */
    const bool final = fail == PGCONN_AUTH || strcmp(e->sqlstate, "3D000") == 0 ||
                       strcmp(e->sqlstate, "42501") == 0 || l->on_replica || l->only[0];
    /* The next request has its own attempt, without a pause. */
    if (final)
        pgcontrol_close(&l->control);
    /* A callback may add a request, which clears last_error and begins that attempt. */
    for (size_t n = l->waiting.count; final && n > 0 && !list_empty(&l->waiting); n--)
        request_end(l, request_pop(&l->waiting), NULL, e);
}

static const struct pgcontrol_kind line_kind = {.connect_timeout = 5 * USEC_PER_SEC,
                                                .pause_min = 5 * USEC_PER_MS,
                                                .pause_max = RETRY_MS * USEC_PER_MS / 2,
                                                .on_connected = on_connected,
                                                .on_failed = on_failed};

/* A connection to a database of clients may have been ended so that the database can be dropped. */
static bool line_may_repeat(const struct line *l)
{
    return l->current && l->current->repeats < REPEATS_MAX && !l->has_dbname && !l->on_replica;
}

/* The running request is the first to wait again. The timer sends it, until its deadline. */
static void line_repeat(struct line *l)
{
    BUG_ON(!line_may_repeat(l));
    pgcontrol_close(&l->control);
    l->current->repeats++;
    list_push_front(&l->waiting, &l->current->link);
    l->current = NULL;
}

/* A node that is frozen or cut off closes no connection, and every request would wait behind the running one. */
static void line_leave_down_node(struct line *l)
{
    if (!line_may_repeat(l))
        return;
    const struct topology *t = &l->service->m->clusters[l->cluster]->topo;
    const int here = topology_find(t, l->control.node), next = line_node(l);
    if (here >= 0 && t->nodes[here].unreadable == READ_DOWN && next >= 0 && next != here)
        line_repeat(l);
}

/* The bytes are no text in their encoding, or Unicode has no such character. */
static bool is_conversion_error(const struct err *e)
{
    return strcmp(e->sqlstate, "22021") == 0 || strcmp(e->sqlstate, "22P05") == 0;
}

static void on_answer(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct line *l = arg;
    struct request *q = l->current;
    struct err err = *e;
    if (fail == PGCONN_CLOSED && line_may_repeat(l)) {
        l->last_error = *e;
        line_repeat(l);
        return;
    }
    l->current = NULL;
    l->used_at = clock_now(l->service->m->clock);
    if (!r && q->any_text && !q->unconverted && is_conversion_error(e)) {
        q->unconverted = true;
        list_push_front(&l->waiting, &q->link);
        line_step(l);
        return;
    }
    if (r && pgresult_rows(r) > QUERY_ROWS_MAX) {
        err_set(&err, ERR_LIMIT, "more than %d rows", QUERY_ROWS_MAX);
        r = NULL;
    }
    request_end(l, q, r, &err);
    if (l->service->closing)
        return;
    /* DROP DATABASE and a rename wait until other sessions have left. */
    if (l->has_dbname && list_empty(&l->waiting) && !pgcontrol_pending(&l->control))
        pgcontrol_close(&l->control);
    line_step(l);
}

/* A timeout closes the connection, and the backend of PostgreSQL 13 runs on. Behind a query that hangs, requests are sent just before
 * their deadlines; if each had only the rest of its time, their backends would fill max_connections. */
static usec_t time_to_run(const struct request *q, usec_t now)
{
    const usec_t left = q->deadline - now, least = q->timeout / 2;
    return left > least ? left : least;
}

static void on_settings_changed(void *arg, const struct pgresult *r, const struct err *e,
                                enum pgconn_fail fail)
{
    struct line *l = arg;
    if (!r)
        pgcontrol_close(&l->control);
    on_greeted(l, r, e, fail);
}

/* Returns true if the session has the settings for the next request. Otherwise it changes one. */
static bool line_ensure_settings(struct line *l)
{
    BUG_ON(list_empty(&l->waiting));
    const struct request *next = LIST_ENTRY(list_first(&l->waiting), struct request, link);
    struct pgconn_query q = {.timeout = GREETING_MAX};
    if (l->role_path != next->role_path) {
        l->role_path = next->role_path;
        q.sql = l->role_path ? "RESET search_path" : "SET search_path = pg_catalog";
    } else if (l->unconverted != next->unconverted) {
        l->unconverted = next->unconverted;
        q.sql = l->unconverted ? "SET client_encoding = SQL_ASCII" : "SET client_encoding = UTF8";
    } else {
        return true;
    }
    pgcontrol_query(&l->control, &q, on_settings_changed);
    return false;
}

static void line_step(struct line *l)
{
    const struct cluster *c = l->service->m->clusters[l->cluster];
    if (pgcontrol_pending(&l->control))
        return;
    const bool has_work = !list_empty(&l->waiting);
    const int node = has_work ? line_node(l) : view_find(&c->view, l->control.node);
    if (node < 0 && l->on_replica && l->control.state == PGCONTROL_IDLE)
        return; /* it, or another one, will have the position soon */
    if (node < 0) {
        pgcontrol_close(&l->control);
        err_set(&l->last_error, ERR_STATE, "cluster %s has no node that can answer", c->conf.name);
        return; /* the timer tries again */
    }
    struct pgconn_target to = node_target(c->nodes[node]);
    to.dbname = l->has_dbname ? l->dbname : NULL;
    if (!has_work)
        pgcontrol_check(&l->control, &to);
    if (!has_work || !pgcontrol_ensure(&l->control, &to) || !line_ensure_settings(l))
        return;
    const usec_t now = clock_now(l->service->m->clock);
    l->current = request_pop(&l->waiting);
    const struct pgconn_query q = {.sql = l->current->sql,
                                   .params = l->current->params,
                                   .n_params = l->current->n_params,
                                   .timeout = time_to_run(l->current, now),
                                   .repeated = l->current->prepared,
                                   .pipelined = l->current->prepared};
    pgcontrol_query(&l->control, &q, on_answer);
}

static void line_expire(struct line *l, usec_t now)
{
    LIST_FOR_EACH (n, &l->waiting) {
        struct request *q = LIST_ENTRY(n, struct request, link);
        if (q->deadline > now)
            continue;
        struct err e = l->last_error;
        list_remove(&l->waiting, &q->link);
        if (!e.code)
            err_set(&e, ERR_TIMEOUT, "no answer within the deadline");
        request_end(l, q, NULL, &e);
    }
}

static void line_free(struct line *l)
{
    pgcontrol_close(&l->control);
    list_remove(&l->service->lines, &l->link);
    free(l);
}

static void on_timer(uv_timer_t *t);

static void look_in(struct query_service *s, bool rests)
{
    s->rests = rests;
    uv_timer_start(&s->timer, on_timer, rests ? REST_MS : RETRY_MS, 0);
}

static void on_timer(uv_timer_t *t)
{
    struct query_service *s = t->data;
    const usec_t now = clock_now(s->m->clock);
    bool rests = true;
    LIST_FOR_EACH (n, &s->lines) {
        struct line *l = LIST_ENTRY(n, struct line, link);
        line_leave_down_node(l);
        line_expire(l, now);
        line_step(l);
        if (!l->current && list_empty(&l->waiting) && !pgcontrol_pending(&l->control) &&
            now - l->used_at > (l->has_dbname ? 0 : IDLE_MAX))
            line_free(l);
        else
            rests &= !l->has_dbname; /* its connection would keep the database from being dropped */
    }
    look_in(s, rests && s->pending == 0);
}

static usec_t login_timeout(const struct query_spec *spec)
{
    return spec->login_timeout ? spec->login_timeout : line_kind.connect_timeout;
}

static struct line *line_find(struct query_service *s, const struct query_spec *spec)
{
    LIST_FOR_EACH (n, &s->lines) {
        struct line *l = LIST_ENTRY(n, struct line, link);
        const bool same_db =
            spec->dbname ? l->has_dbname && strcmp(l->dbname, spec->dbname) == 0 : !l->has_dbname;
        if (l->cluster == spec->cluster && l->on_replica == (spec->replica_at != 0) && same_db &&
            l->tests_login == spec->tests_login && l->kind.connect_timeout == login_timeout(spec) &&
            strcmp(l->only, spec->node ? spec->node : "") == 0)
            return l;
    }
    return NULL;
}

static struct line *line_new(struct query_service *s, const struct query_spec *spec, struct err *e)
{
    if (s->lines.count >= LINES_MAX) {
        err_set(e, ERR_LIMIT, "more than %d databases are queried", LINES_MAX);
        return NULL;
    }
    struct line *l = calloc(1, sizeof(*l));
    if (!l) {
        err_set(e, ERR_NOMEM, "out of memory");
        return NULL;
    }
    l->service = s;
    l->kind = line_kind;
    l->kind.connect_timeout = login_timeout(spec);
    l->control = (struct pgcontrol){
        .kind = &l->kind, .loop = &s->m->loop->uv, .clock = s->m->clock, .arg = l};
    l->cluster = spec->cluster;
    l->on_replica = spec->replica_at != 0;
    l->has_dbname = spec->dbname != NULL;
    l->tests_login = spec->tests_login;
    l->used_at = clock_now(s->m->clock);
    str_copy(l->dbname, sizeof(l->dbname), spec->dbname ? spec->dbname : "");
    str_copy(l->only, sizeof(l->only), spec->node ? spec->node : "");
    list_init(&l->waiting);
    list_push_back(&s->lines, &l->link);
    return l;
}

int manager_query(struct manager *m, const struct query_spec *spec, query_cb cb, void *arg,
                  struct err *e)
{
    struct query_service *s = m->query;
    loop_assert_owner(m->loop);
    if (m->closing || !s)
        return err_set(e, ERR_CANCELED, "the daemon stops");
    if (spec->cluster < 0 || spec->cluster >= m->n_clusters)
        return err_set(e, ERR_NOTFOUND, "there is no such cluster");
    if (spec->n_params < 0 || spec->n_params > QUERY_PARAMS_MAX)
        return err_set(e, ERR_LIMIT, "more than %d parameters", QUERY_PARAMS_MAX);
    if (spec->dbname && strlen(spec->dbname) >= DBNAME_MAX)
        return err_set(e, ERR_INVALID, "the name of the database is too long");
    if (s->pending >= QUERY_PENDING_MAX)
        return err_set(e, ERR_LIMIT, "more than %d queries wait", QUERY_PENDING_MAX);
    struct line *l = line_find(s, spec);
    if (!l)
        l = line_new(s, spec, e);
    if (!l)
        return e->code;
    struct request *q = request_new(spec, cb, arg, clock_now(m->clock));
    if (!q)
        return err_set(e, ERR_NOMEM, "out of memory");
    s->pending++;
    err_clear(&l->last_error);
    list_push_back(&l->waiting, &q->link);
    /* Now, but never from within this call: pgconn calls back in a later turn, and failures come by the timer. */
    line_step(l);
    if (s->rests || !uv_is_active((uv_handle_t *)&s->timer))
        look_in(s, false);
    return 0;
}

/* ---- life ---- */

struct query_service *query_service_new(struct manager *m)
{
    struct query_service *s = calloc(1, sizeof(*s));
    if (!s)
        return NULL;
    s->m = m;
    list_init(&s->lines);
    BUG_ON(uv_timer_init(&m->loop->uv, &s->timer) != 0);
    s->timer.data = s;
    return s;
}

static void on_timer_closed(uv_handle_t *h)
{
    service_closed_one(h->data);
}

static void line_cancel(struct line *l, const char *why)
{
    struct err e;
    err_set(&e, ERR_CANCELED, "%s", why);
    pgcontrol_close(&l->control);
    if (l->current) {
        struct request *q = l->current;
        l->current = NULL;
        request_end(l, q, NULL, &e);
    }
    while (!list_empty(&l->waiting)) {
        struct request *q = request_pop(&l->waiting);
        request_end(l, q, NULL, &e);
    }
}

void manager_query_leave(struct manager *m, int cluster, const char *dbname)
{
    loop_assert_owner(m->loop);
    if (m->closing || !m->query)
        return;
    LIST_FOR_EACH (n, &m->query->lines) {
        struct line *l = LIST_ENTRY(n, struct line, link);
        if (l->cluster == cluster && l->has_dbname && strcmp(l->dbname, dbname) == 0)
            line_cancel(l, "another session needs exclusive use of the database");
    }
}

void query_service_close(struct query_service *s, void (*done)(void *arg), void *arg)
{
    s->done = done;
    s->done_arg = arg;
    s->closing = 1;
    LIST_FOR_EACH (n, &s->lines) {
        struct line *l = LIST_ENTRY(n, struct line, link);
        line_cancel(l, "the daemon stops");
        line_free(l);
    }
    uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}
