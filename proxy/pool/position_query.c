#include "position_query.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/core/database_names.h"
#include "replication/manager.h"
#include "replication/pg/pgcontrol.h"
#include "proxy/context/worker.h"
#include "proxy/core/poolpolicy.h"
#include "proxy/core/route/shown_bound.h"
#include "proxy/core/route/visible_commits.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/wire/decode.h"
#include "limits.h"

enum {
    TIMEOUT = 3 * USEC_PER_SEC,
    IDLE_MAX = 10 * USEC_PER_SEC,
    /* A query that takes longer than this gets a sample beside it. */
    SLOW = 50 * USEC_PER_MS
};

/* This many queries may be under way to a node, so that a read waits for one round trip and not for
 * two. Benchmark row: the time of a page over a network, with three tanists (31 % less). A depth
 * that follows the round trip gained nothing. */
enum { DEPTH = 4 };

/* A replica that lacks a commit is asked again after this time, plus a part of its usual delay. */
enum { POLL_PAUSE = USEC_PER_MS, POLLS_PER_DELAY = 16 };

/* Every role may call these functions. Neither query gives a row on a node with the other role.
 * The last column of both tells a reload, and on the primary the rename of a database. */
static const char SQL_PRIMARY[] =
    "SELECT pg_catalog.pg_current_wal_flush_lsn(), "
    "pg_catalog.pg_current_wal_insert_lsn(), " SHOWN_SQL
    ", pg_catalog.concat(pg_catalog.pg_conf_load_time(), " DATABASE_NAMES_SQL ")";
static const char SQL_REPLICA[] =
    "SELECT pg_catalog.pg_last_wal_replay_lsn(), pg_catalog.pg_conf_load_time() "
    "WHERE pg_catalog.pg_is_in_recovery()";

enum { REPLICA_COLUMNS = 2 };

struct node_query {
    struct position_queries *of;
    int node;
    struct pgcontrol control;
    /* The connection counts against this limit. It is NULL unless there is one, or room is being made for one. */
    struct limit *limit;
    /* The connection's answers count once the snapshot has a sample from after this moment. */
    usec_t needs_sample_after;
    /* A hash of the last answer's last column, or 0. */
    uint64_t load_time;
    /* The moments of the connection's unanswered queries, oldest first. */
    usec_t asked_at[DEPTH];
    int n_asked;
    /* A read has last needed the connection at this time. */
    usec_t used_at;
    /* The next query is to be sent at this time, or USEC_NEVER. */
    usec_t due_at;
};

struct position_queries {
    struct worker *w;
    int cluster, n_nodes;
    /* The task sends the queries that are due, after all reads of the loop's turn have arrived. */
    struct loop_task send;
    uv_timer_t timer;
    struct node_query nodes[TOPO_NODES_MAX];
    struct positions known[TOPO_NODES_MAX];
    struct visible_commits visible;
    struct shown_bound shown;
};

static struct position_queries *queries_of(const struct worker *w, int cluster)
{
    BUG_ON(!w->pools.positions[cluster]);
    return w->pools.positions[cluster];
}

static const struct topology *topo_of(const struct node_query *q)
{
    const struct topology *t = worker_topo(q->of->w, q->of->cluster);
    BUG_ON(!t);
    return t;
}

static void want_sample(const struct node_query *q)
{
    manager_want_sample(q->of->w->proxy->manager, q->of->cluster, SAMPLE_AWAITED);
}

/* Without the write lease, another primary may have acknowledged commits that this one lacks. */
static bool counts(const struct node_query *q, usec_t now)
{
    const struct topology *t = topo_of(q);
    return q->node == t->writer ? !worker_bars(q->of->w, q->of->cluster, now)
                                : t->nodes[q->node].role == ROLE_REPLICA;
}

/* -- the connection ---------------------------------------------------------------------------- */

/* The limit's own maximum is set only by pools, and the node may have none. */
static int connections_max(const struct node_query *q, const struct limit *limit)
{
    const int budget = poolpolicy_node_budget(topo_of(q)->nodes[q->node].connections_max,
                                              (int)q->of->w->conf->tanist.node_headroom);
    return limit_within_share(limit, budget);
}

static void uncount(struct node_query *q)
{
    BUG_ON(q->control.state != PGCONTROL_CLOSED);
    if (q->limit)
        limit_give_control(q->limit);
    q->limit = NULL;
}

static void disconnect(struct node_query *q)
{
    pgcontrol_close(&q->control);
    uncount(q);
}

static void on_connected(void *arg)
{
    struct node_query *q = arg;
    q->needs_sample_after = worker_now();
    q->n_asked = 0;
    want_sample(q);
}

static void on_lost(void *arg, const struct err *e)
{
    struct node_query *q = arg;
    log_debug("position.failed", "samples replace the position query on %s: %s", q->control.node,
              e->text);
    uncount(q);
}

static void on_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    (void)fail;
    on_lost(arg, e);
}

static const struct pgcontrol_kind kind = {.connect_timeout = TIMEOUT,
                                           .pause_min = USEC_PER_SEC,
                                           .pause_max = 30 * USEC_PER_SEC,
                                           .on_connected = on_connected,
                                           .on_failed = on_failed,
                                           .on_lost = on_lost};

static struct pgconn_target target_of(const struct node_query *q)
{
    return pgcontrol_target(&topo_of(q)->nodes[q->node],
                            q->of->w->conf->repl.clusters[q->of->cluster].monitor);
}

/* Returns true if a query can be sent now, and otherwise connects if the node has room. */
static bool ensure_connection(struct node_query *q, usec_t now)
{
    const struct worker *w = q->of->w;
    const struct topo_node *n = &topo_of(q)->nodes[q->node];
    struct limit *limit = w->spread[q->of->cluster].limits[q->node];
    if (!q->limit) {
        if (n->unreadable == READ_DOWN || now < q->control.retry_at || !limit ||
            !limit_take_control(limit, connections_max(q, limit)))
            return false;
        q->limit = limit;
    }
    if (q->control.state == PGCONTROL_CLOSED &&
        limit_servers(q->limit) > connections_max(q, q->limit))
        return false;
    const struct pgconn_target to = target_of(q);
    /* Only a later sample proves that the connection reaches the life that the snapshot names. */
    if (pgcontrol_ensure(&q->control, &to))
        return freshness_knows(n, q->needs_sample_after);
    if (q->control.state == PGCONTROL_CLOSED)
        uncount(q);
    return false;
}

/* -- queries ----------------------------------------------------------------------------------- */

static bool read_lsn(const struct pgresult *r, int column, lsn_t *out)
{
    const char *text = pgresult_text(r, 0, column);
    return text && lsn_parse(text, out);
}

static bool read_position(const struct pgresult *r, const struct position *last, struct position *p)
{
    if (!r || pgresult_rows(r) != 1 || !read_lsn(r, 0, &p->lsn))
        return false;
    p->inserted = p->lsn;
    if (pgresult_cols(r) == REPLICA_COLUMNS)
        return true;
    if (!read_lsn(r, 1, &p->inserted))
        return false;
    p->inserted = lsn_of_insert(p->inserted);
    p->shown = shown_next(last ? last->shown : (struct shown){0},
                          shown_parse(pgresult_text(r, 0, 2)), p->inserted);
    return true;
}

/* The snapshot is the first word of SHOWN_SQL. */
static struct slice snapshot_of(const struct pgresult *r)
{
    const char *shown = pgresult_text(r, 0, 2);
    return (struct slice){shown, shown ? strcspn(shown, " ") : 0};
}

/* Returns true if the snapshot has every reload that the answer's backend has seen. Otherwise the
 * position of a sample takes the answer's place, and comes together with the node's new settings. */
static bool knows_reloads(struct node_query *q, const struct pgresult *r)
{
    const uint64_t load_time = slice_hash(slice_of(pgresult_text(r, 0, pgresult_cols(r) - 1)));
    if (load_time != q->load_time) {
        q->load_time = load_time;
        q->needs_sample_after = worker_now();
    }
    const bool known = freshness_knows(&topo_of(q)->nodes[q->node], q->needs_sample_after);
    if (!known)
        want_sample(q);
    return known;
}

static void on_answer(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct node_query *q = arg;
    struct position_queries *all = q->of;
    BUG_ON(q->n_asked <= 0);
    struct position p = {.asked_at = q->asked_at[0], .reached_at = worker_now()};
    memmove(q->asked_at, q->asked_at + 1, (size_t)--q->n_asked * sizeof(q->asked_at[0]));
    (void)fail;
    if (!read_position(r, positions_newest(&all->known[q->node]), &p)) {
        pgcontrol_fail(&q->control);
        on_lost(q, r ? &(struct err){.text = "the node has changed its role"} : e);
        want_sample(q);
    } else if (counts(q, p.reached_at) && knows_reloads(q, r)) {
        positions_add(&all->known[q->node], p);
        if (q->node == topo_of(q)->writer && pgresult_cols(r) > REPLICA_COLUMNS) {
            visible_commits_take(&all->visible, snapshot_of(r), p.lsn);
            shown_bound_take(&all->shown, &p, snapshot_of(r));
        }
    }
    if (q->due_at != USEC_NEVER)
        loop_schedule(&all->w->loop, &all->send);
    position_query_wake(all->w, all->cluster);
}

/* `now` must not lie after the moment at which the query leaves. */
static void record_sent(struct node_query *q, usec_t now)
{
    BUG_ON(q->n_asked >= DEPTH);
    q->asked_at[q->n_asked++] = now;
    q->of->w->stats.position_queries++;
}

static void send_query(struct node_query *q, usec_t now)
{
    q->due_at = USEC_NEVER;
    q->used_at = now;
    if (!counts(q, now))
        return;
    if (!ensure_connection(q, now)) {
        want_sample(q);
        return;
    }
    const struct pgconn_query query = {.sql = q->node == topo_of(q)->writer ? SQL_PRIMARY
                                                                            : SQL_REPLICA,
                                       .timeout = TIMEOUT,
                                       .repeated = true,
                                       .pipelined = true};
    record_sent(q, worker_now());
    pgcontrol_query(&q->control, &query, on_answer);
}

/* A query that is not sent here stays due until the next request or answer. */
static void send_behind(struct node_query *q, usec_t now)
{
    BUG_ON(q->n_asked != q->control.unanswered);
    const struct pgconn_target to = target_of(q);
    if (q->n_asked < DEPTH && counts(q, now) && pgcontrol_repeat(&q->control, &to)) {
        q->due_at = USEC_NEVER;
        q->used_at = now;
        record_sent(q, now);
    }
    if (now - q->asked_at[0] > SLOW)
        want_sample(q);
}

static void on_timer(uv_timer_t *timer)
{
    struct position_queries *all = CONTAINER_OF(timer, struct position_queries, timer);
    loop_schedule(&all->w->loop, &all->send);
}

static void on_send(struct loop_task *task)
{
    struct position_queries *all = CONTAINER_OF(task, struct position_queries, send);
    const usec_t now = worker_now();
    usec_t next = USEC_NEVER;
    for (int i = 0; i < all->n_nodes; i++) {
        struct node_query *q = &all->nodes[i];
        if (q->control.state == PGCONTROL_BUSY) {
            if (q->due_at <= now)
                send_behind(q, now);
        } else if (q->due_at <= now) {
            send_query(q, now);
        } else if (q->due_at < next) {
            next = q->due_at;
        }
    }
    if (next != USEC_NEVER)
        uv_timer_start(&all->timer, on_timer,
                       (uint64_t)((next - now + USEC_PER_MS - 1) / USEC_PER_MS), 0);
}

/* Returns when the newest position was asked for that is known or under way. */
static usec_t last_asked(const struct node_query *q)
{
    const struct position *newest = positions_newest(&q->of->known[q->node]);
    const usec_t known = newest ? newest->asked_at : 0;
    const usec_t sent = q->control.state == PGCONTROL_BUSY ? q->asked_at[q->n_asked - 1] : 0;
    return sent > known ? sent : known;
}

static void request_at(struct node_query *q, usec_t at)
{
    if (at < q->due_at)
        q->due_at = at;
    if (!q->of->w->life.stopping)
        loop_schedule(&q->of->w->loop, &q->of->send);
}

void position_query_after(struct worker *w, int cluster, int node, usec_t moment)
{
    struct position_queries *all = queries_of(w, cluster);
    BUG_ON(node < 0 || node >= all->n_nodes);
    if (last_asked(&all->nodes[node]) <= moment)
        request_at(&all->nodes[node], 0);
}

lsn_t position_query_next_lsn(struct reader *row)
{
    struct slice value;
    char text[24];
    lsn_t lsn = 0;
    const bool valid = decode_value_next(row, &value) && value.p &&
                       slice_copy(text, sizeof(text), value) && lsn_parse(text, &lsn);
    return valid ? lsn : 0;
}

void position_query_take(struct worker *w, int cluster, int node, usec_t asked_at, lsn_t replayed)
{
    struct position_queries *all = queries_of(w, cluster);
    const usec_t now = worker_now();
    BUG_ON(node < 0 || node >= all->n_nodes);
    if (topo_of(&all->nodes[node])->nodes[node].role == ROLE_REPLICA)
        positions_add(&all->known[node], (struct position){.asked_at = asked_at,
                                                           .lsn = replayed,
                                                           .inserted = replayed,
                                                           .reached_at = now});
}

bool position_query_is_awaited(const struct worker *w, int cluster, usec_t moment)
{
    const struct topology *t = worker_topo(w, cluster);
    if (!t || t->writer == TOPO_NO_WRITER)
        return false;
    const struct position_queries *all = queries_of(w, cluster);
    const struct node_query *q = &all->nodes[t->writer];
    const struct topo_node *n = &t->nodes[t->writer];
    /* A new connection needs a sample first, and none comes while the probes cannot log in. */
    return q->control.state != PGCONTROL_CLOSED &&
           (n->well || freshness_knows(n, q->needs_sample_after)) &&
           !positions_after(&all->known[t->writer], moment);
}

void position_query_poll(struct worker *w, int cluster, int node, usec_t delay)
{
    struct position_queries *all = queries_of(w, cluster);
    BUG_ON(node < 0 || node >= all->n_nodes);
    BUG_ON(delay < 0);
    struct node_query *q = &all->nodes[node];
    if (q->control.state != PGCONTROL_BUSY)
        request_at(q, last_asked(q) + POLL_PAUSE + delay / POLLS_PER_DELAY);
}

const struct positions *position_query_known(const struct worker *w, int cluster)
{
    return queries_of(w, cluster)->known;
}

lsn_t position_query_streamed(const struct worker *w, int cluster)
{
    const struct topology *t = worker_topo(w, cluster);
    BUG_ON(!t);
    const struct table_commits k =
        last_commits_of(w->proxy, cluster, NULL, &(struct table_reads){0});
    const bool is_current = t->writer != TOPO_NO_WRITER && k.timeline == t->timeline &&
                            k.incarnation == t->nodes[t->writer].incarnation;
    return is_current ? k.seen : 0;
}

lsn_t position_query_visible(const struct worker *w, int cluster)
{
    struct visible_commits *v = &queries_of(w, cluster)->visible;
    const struct topology *t = worker_topo(w, cluster);
    BUG_ON(!t);
    const lsn_t known = MAX(v->upto, t->sample.visible_lsn),
                seen = position_query_streamed(w, cluster);
    if (!visible_commits_may_rise(v, seen, known))
        return known;
    const lsn_t first_unseen = last_commits_first_unseen(w->proxy, cluster, &v->snapshot, known);
    /* The result is used only if the stream is still the same: that of another primary may have
     * begun since `seen` was read. */
    visible_commits_raise(v, seen, position_query_streamed(w, cluster) >= seen ? first_unseen : 0);
    return MAX(v->upto, known);
}

bool position_query_tells_visible(const struct worker *w, int cluster)
{
    const struct position_queries *all = queries_of(w, cluster);
    const struct topology *t = worker_topo(w, cluster);
    return t && t->writer != TOPO_NO_WRITER &&
           all->nodes[t->writer].control.state >= PGCONTROL_IDLE &&
           all->visible.state != SNAPSHOT_UNUSABLE;
}

/* The stream of another primary may begin during the call that takes the lock. */
static void settle_shown(struct position_queries *all)
{
    struct shown_bound *b = &all->shown;
    const lsn_t seen = position_query_streamed(all->w, all->cluster);
    const lsn_t last =
        last_commits_last_added(all->w->proxy, all->cluster, &b->earlier.ids, &b->later.ids);
    shown_bound_settle(b, position_query_streamed(all->w, all->cluster) >= seen ? seen : 0, last);
}

/* The second attempt is the last one, because the stream has reached its goal or has ended. */
static void lower_shown(struct position_queries *all)
{
    const struct topology *t = worker_topo(all->w, all->cluster);
    if (!t || t->writer == TOPO_NO_WRITER)
        return;
    if (all->shown.awaited)
        settle_shown(all);
    if (all->shown.awaited && !last_commits_await(all->w, all->cluster, all->shown.awaited))
        settle_shown(all);
    shown_bound_apply(&all->shown, &all->known[t->writer]);
}

void position_query_wake(struct worker *w, int cluster)
{
    struct list *queues = w->waits.queues[cluster];
    if (w->pools.positions[cluster])
        lower_shown(w->pools.positions[cluster]);
    wait_check_queue(&queues[QUEUE_UNCONFIRMED], SIZE_MAX);
    wait_check_queue(&queues[QUEUE_OWN_REPLICA], SIZE_MAX);
    wait_check_queue(&queues[QUEUE_SAMPLE], SIZE_MAX);
}

void position_query_await_stream(struct worker *w, int cluster, lsn_t lsn)
{
    if (!last_commits_await(w, cluster, lsn))
        position_query_wake(w, cluster);
}

/* -- snapshots and lifetime -------------------------------------------------------------------- */

static struct position_queries *queries_new(struct worker *w, int cluster)
{
    struct position_queries *all = calloc(1, sizeof(*all));
    BUG_ON(!all);
    all->w = w;
    all->cluster = cluster;
    all->send.run = on_send;
    if (!w->life.stopping)
        uv_timer_init(&w->loop.uv, &all->timer);
    return all;
}

static bool is_same_life(const struct topo_node *a, const struct topo_node *b)
{
    return a->incarnation == b->incarnation && a->server == b->server &&
           a->timeline == b->timeline && a->role_since == b->role_since &&
           strcmp(a->name, b->name) == 0;
}

static bool is_same_primary(const struct topology *a, const struct topology *b)
{
    return a->writer == b->writer && a->timeline == b->timeline && a->writer != TOPO_NO_WRITER &&
           is_same_life(&a->nodes[a->writer], &b->nodes[b->writer]);
}

static void begin_life(struct position_queries *all, int node, const struct topo_node *n)
{
    struct node_query *q = &all->nodes[node];
    disconnect(q);
    *q = (struct node_query){
        .of = all,
        .node = node,
        .control = {.kind = &kind, .loop = &all->w->loop.uv, .clock = clock_real(), .arg = q},
        .due_at = USEC_NEVER};
    all->known[node] = (struct positions){.incarnation = n->incarnation, .timeline = n->timeline};
}

static struct position sample_of(const struct topology *t, int node, usec_t now)
{
    const struct topo_node *n = &t->nodes[node];
    if (node == t->writer)
        return (struct position){t->sample.sent_at, t->sample.flush_lsn,
                                 lsn_of_insert(t->sample.insert_lsn), t->sample.shown, now};
    return (struct position){n->replay_at, n->replay_lsn, n->replay_lsn, {0}, now};
}

void position_query_adopt(struct worker *w, int cluster, const struct topology *old)
{
    const struct topology *t = worker_topo(w, cluster);
    const usec_t now = worker_now();
    BUG_ON(!t);
    if (!old)
        w->pools.positions[cluster] = queries_new(w, cluster);
    struct position_queries *all = queries_of(w, cluster);
    for (int i = t->n_nodes; i < all->n_nodes; i++)
        disconnect(&all->nodes[i]);
    all->n_nodes = t->n_nodes;
    if (old && !is_same_primary(old, t)) {
        all->visible = (struct visible_commits){0};
        all->shown = (struct shown_bound){0};
    }
    for (int i = 0; i < t->n_nodes; i++) {
        const struct position sample = sample_of(t, i, now);
        if (!old || i >= old->n_nodes || !is_same_life(&old->nodes[i], &t->nodes[i]))
            begin_life(all, i, &t->nodes[i]);
        if (sample.asked_at && counts(&all->nodes[i], now))
            positions_add(&all->known[i], sample);
    }
    lower_shown(all);
}

/* Clients come first on a node that has no connection left. */
static void tick_node(struct node_query *q, usec_t now)
{
    const bool busy = q->control.state == PGCONTROL_BUSY;
    if (!q->limit)
        return;
    const bool full = limit_wants_controls(q->limit, connections_max(q, q->limit));
    if (busy && (full || now - q->asked_at[0] > SLOW))
        want_sample(q);
    if (full) {
        pgcontrol_fail(&q->control);
        uncount(q);
    } else if (!busy && now - q->used_at > IDLE_MAX) {
        disconnect(q);
    }
}

void position_query_tick(struct worker *w, usec_t now)
{
    for (int cluster = 0; cluster < REPL_CLUSTERS_MAX; cluster++) {
        struct position_queries *all = w->pools.positions[cluster];
        for (int i = 0; all && i < all->n_nodes; i++)
            tick_node(&all->nodes[i], now);
    }
}

void position_query_stop(struct worker *w)
{
    BUG_ON(!w->life.stopping);
    for (int cluster = 0; cluster < REPL_CLUSTERS_MAX; cluster++) {
        struct position_queries *all = w->pools.positions[cluster];
        if (!all)
            continue;
        for (int i = 0; i < all->n_nodes; i++)
            disconnect(&all->nodes[i]);
        loop_unschedule(&w->loop, &all->send);
        uv_close((uv_handle_t *)&all->timer, NULL);
    }
}

void position_query_fini(struct worker *w)
{
    for (int cluster = 0; cluster < REPL_CLUSTERS_MAX; cluster++)
        free(w->pools.positions[cluster]);
}
