#include "stuck.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/base/log.h"
#include "replication/base/loop.h"
#include "replication/base/str.h"
#include "replication/service/query.h"
#include "failed_checks.h"
#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

enum {
    /* Of a larger pool, only as many connections as fit are looked at. */
    PIDS_ROOM = 16 * 1024,
    PID_TEXT_MAX = 12,
    ASK_EVERY = 1000 * USEC_PER_MS,
    HOLDS_FOR = 2 * ASK_EVERY + 500 * USEC_PER_MS /* until the next answer, and for logins */
};

/* Nothing has moved for half a second; who runs something waits for a lock, and somebody does. A session that holds the lock
 * is idle, or idle in its transaction. */
static const char stuck_sql[] =
    "SELECT pg_catalog.bool_and(state_change < pg_catalog.clock_timestamp() - interval '0.5 s'"
    " AND (state <> 'active' OR wait_event_type = 'Lock'))"
    " AND pg_catalog.bool_or(state = 'active' AND wait_event_type = 'Lock')"
    " FROM pg_catalog.pg_stat_activity"
    " WHERE pid = ANY ($1::pg_catalog.int4[])";

struct question {
    struct loop_msg msg;
    struct proxy *proxy;
    struct limit *pool; /* a reference */
    int cluster;
    char dbname[CONF_NAME_MAX], user[CONF_NAME_MAX];
    /* The question visits every worker, which adds its connections of the pool to this array literal. */
    int worker;
    size_t pids_len;
    char pids[PIDS_ROOM];
};

bool stuck_is(const struct limit *pool)
{
    const int64_t until = atomic_load_explicit(&pool->stuck_until, memory_order_relaxed);
    return UNLIKELY(until > 0) && worker_now() < until;
}

static void question_free(struct question *q)
{
    limit_unref(q->pool);
    free(q);
}

static void on_answer(void *arg, const struct query_result *r, const struct err *e)
{
    struct question *q = arg;
    const char *stuck = e->code == 0 && query_n_rows(r) == 1 ? query_text(r, 0, 0) : NULL;
    const usec_t now = worker_now();
    failed_checks_record(
        q->proxy, (struct background_check){.kind = BACKGROUND_LOCKS, .cluster = q->cluster}, e);
    if (stuck && stuck[0] == 't') {
        if (!stuck_is(q->pool))
            LOG_AT(LOG_INFO, "pool.stuck", LOG_KV({"database", q->dbname}, {"user", q->user}),
                   "all server connections wait for locks: the pool uses its reserve");
        atomic_store_explicit(&q->pool->stuck_until, now + HOLDS_FOR, memory_order_relaxed);
    }
    question_free(q);
}

static void on_question(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    struct err e = {0};
    (void)on;
    (void)str_copy(q->pids + q->pids_len, sizeof(q->pids) - q->pids_len, "}");
    const struct query_spec spec = {.cluster = q->cluster,
                                    .sql = stuck_sql,
                                    .params = {q->pids},
                                    .n_params = 1,
                                    .timeout = USEC_PER_SEC};
    if (manager_query(q->proxy->manager, &spec, on_answer, q, &e) < 0)
        on_answer(q, NULL, &e);
}

static void add_pids(struct question *q, const struct list *servers)
{
    LIST_FOR_EACH (n, servers) {
        const size_t room = sizeof(q->pids) - q->pids_len;
        if (room < PID_TEXT_MAX + sizeof("}"))
            return;
        q->pids_len +=
            (size_t)snprintf(q->pids + q->pids_len, room, "%s%d", q->pids_len > 1 ? "," : "",
                             (int)LIST_ENTRY(n, struct server, node)->pid);
    }
}

static void on_worker(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    const struct worker *w = on->data;
    LIST_FOR_EACH (n, &w->pools) {
        const struct pool *p = LIST_ENTRY(n, struct pool, all);
        if (p->limit != q->pool)
            continue;
        add_pids(q, &p->busy);
        add_pids(q, &p->idle);
    }
    const bool last = ++q->worker == q->proxy->n_workers;
    if (last)
        q->msg.run = on_question;
    if (!loop_post(last ? &q->proxy->loop : &q->proxy->workers[q->worker]->loop, &q->msg))
        question_free(q);
}

/* One worker asks for all. */
static bool is_due(struct limit *pool, usec_t now)
{
    int64_t last = atomic_load_explicit(&pool->stuck_asked, memory_order_relaxed);
    return now - last >= ASK_EVERY &&
           atomic_compare_exchange_strong_explicit(&pool->stuck_asked, &last, now,
                                                   memory_order_relaxed, memory_order_relaxed);
}

void stuck_ask(const struct pool *p, usec_t now)
{
    const struct pool_group *g = p->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (!t || t->writer != p->node ||
        !is_due(p->limit, now)) /* a replica has few locks to wait for */
        return;
    struct question *q = calloc(1, sizeof(*q));
    if (!q)
        return;
    q->msg.run = on_worker;
    q->pids[q->pids_len++] = '{';
    q->proxy = g->w->proxy;
    q->pool = limit_ref(p->limit);
    q->cluster = g->cluster;
    (void)str_copy(q->dbname, sizeof(q->dbname), g->dbname);
    (void)str_copy(q->user, sizeof(q->user), g->user);
    if (!loop_post(&q->proxy->workers[0]->loop, &q->msg))
        question_free(q);
}
