#include "stuck.h"

#include <stdlib.h>

#include "../../replication/base/log.h"
#include "../../replication/base/loop.h"
#include "../../replication/base/str.h"
#include "../../replication/query.h"
#include "failed_checks.h"
#include "pool.h"
#include "../worker.h"

enum {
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
    " WHERE backend_type = 'client backend' AND " RAW_NAME_SQL("datname") " = $1 AND " RAW_NAME_SQL(
        "usename") " = $2";

struct question {
    struct loop_msg msg;
    struct proxy *proxy;
    struct limit *pool; /* lives as long as the process */
    int cluster;
    char dbname[CONF_NAME_MAX], user[CONF_NAME_MAX];
};

bool stuck_is(const struct limit *pool)
{
    const int64_t until = atomic_load_explicit(&pool->stuck_until, memory_order_relaxed);
    return UNLIKELY(until > 0) && worker_now() < until;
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
    free(q);
}

static void on_question(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    struct err e = {0};
    char database[RAW_NAME_HEX_ROOM], user[RAW_NAME_HEX_ROOM];
    (void)on;
    raw_name_encode(q->dbname, database);
    raw_name_encode(q->user, user);
    const struct query_spec spec = {.cluster = q->cluster,
                                    .sql = stuck_sql,
                                    .params = {database, user},
                                    .n_params = 2,
                                    .timeout = USEC_PER_SEC};
    if (manager_query(q->proxy->manager, &spec, on_answer, q, &e) < 0)
        on_answer(q, NULL, &e);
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
    q->msg.run = on_question;
    q->proxy = g->w->proxy;
    q->pool = p->limit;
    q->cluster = g->cluster;
    (void)str_copy(q->dbname, sizeof(q->dbname), g->dbname);
    (void)str_copy(q->user, sizeof(q->user), g->user);
    if (!loop_post(&q->proxy->loop, &q->msg))
        free(q);
}
