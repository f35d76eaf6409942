#include "stuck.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/loop.h"
#include "replication/base/str.h"
#include "replication/service/query.h"
#include "proxy/metadata/failed_checks.h"
#include "lease.h"
#include "locks_sql.h"
#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

enum { BACKENDS_MAX = 1024, PID_TEXT_MAX = 12 };

static const usec_t SLOW_AFTER = 100 * USEC_PER_MS;
static const usec_t ASK_EVERY = 150 * USEC_PER_MS;
static const usec_t TIMEOUT = USEC_PER_SEC;

/* The check travels from a worker to the manager and back. */
struct lock_check {
    struct loop_msg msg;
    struct worker *w;
    /* A reference. It finds the pool again, which may have ended meanwhile. */
    struct limit *limit;
    int cluster;
    /* The name is empty for the primary. */
    char replica[TOPO_NAME_MAX];
    usec_t began;
    int n;
    struct backend {
        uint32_t pid;
        /* As in struct poolpolicy_lock_wait. */
        uint64_t blockers;
    } backends[];
};

static struct poolpolicy_use use_of(const struct server *s)
{
    const bool known = s->state == SERVER_LINKED && s->lease->ops->use;
    return known ? s->lease->ops->use(s->lease) : (struct poolpolicy_use){0};
}

/* -- asking the node --------------------------------------------------------------------------- */

static void check_free(struct lock_check *k)
{
    limit_unref(k->limit);
    free(k);
}

static void record_blockers(struct pool *p, const struct backend *b, usec_t began)
{
    LIST_FOR_EACH (n, &p->busy) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (s->pid != b->pid)
            continue;
        const struct poolpolicy_use use = use_of(s);
        if (use.kind != USE_RUNNING || use.since >= began)
            return;
        poolpolicy_note_blockers(&s->lock_wait, use, b->blockers, began);
        if (b->blockers)
            s->lease->ops->blocked(s->lease);
        return;
    }
}

static void on_checked(struct loop_msg *m, struct loop *on)
{
    struct lock_check *k = CONTAINER_OF(m, struct lock_check, msg);
    BUG_ON(on->data != k->w);
    LIST_FOR_EACH (n, &k->w->pools) {
        struct pool *p = LIST_ENTRY(n, struct pool, all);
        if (p->limit != k->limit)
            continue;
        p->lock_check_at = worker_now() + ASK_EVERY;
        for (int i = 0; i < k->n; i++)
            record_blockers(p, &k->backends[i], k->began);
    }
    check_free(k);
}

static void on_blockers(void *arg, const struct query_result *r, const struct err *e)
{
    struct lock_check *k = arg;
    if (!k->replica[0])
        failed_checks_record(
            k->w->proxy, (struct background_check){.kind = BACKGROUND_LOCKS, .cluster = k->cluster},
            e);
    if (!r || query_n_rows(r) != k->n) {
        check_free(k);
        return;
    }
    for (int i = 0; i < k->n; i++) {
        const char *blockers = query_text(r, i, 0);
        k->backends[i].blockers = blockers ? slice_hash(slice_of(blockers)) | 1 : 0;
    }
    k->msg.run = on_checked;
    if (!loop_post(&k->w->loop, &k->msg))
        check_free(k);
}

static void on_check(struct loop_msg *m, struct loop *on)
{
    struct lock_check *k = CONTAINER_OF(m, struct lock_check, msg);
    char pids[(BACKENDS_MAX + 1) * PID_TEXT_MAX];
    struct strbuf s;
    struct err e = {0};
    (void)on;
    strbuf_init(&s, pids, sizeof(pids));
    for (int i = 0; i < k->n; i++)
        strbuf_addf(&s, "%c%d", i ? ',' : '{', (int)k->backends[i].pid);
    strbuf_addc(&s, '}');
    const struct query_spec spec = {.cluster = k->cluster,
                                    .node = k->replica[0] ? k->replica : NULL,
                                    .sql = locks_sql_blockers,
                                    .params = {pids},
                                    .n_params = 1,
                                    .timeout = TIMEOUT};
    if (manager_query(k->w->proxy->manager, &spec, on_blockers, k, &e) < 0)
        on_blockers(k, NULL, &e);
}

static bool is_slow(struct poolpolicy_use use, usec_t now)
{
    return use.kind == USE_RUNNING && now - use.since >= SLOW_AFTER;
}

static bool lacks_connections(const struct pool *p)
{
    return limit_servers(p->limit) > p->group->conf.pool_size ||
           (p->full == p->limit && !list_empty(&p->waiters)) ||
           atomic_load_explicit(&p->limit->wanted, memory_order_relaxed) != 0;
}

static void check_locks(struct pool *p, int room, usec_t now)
{
    struct worker *w = p->group->w;
    const struct topology *t = worker_topo(w, p->group->cluster);
    if (!t || p->node >= t->n_nodes || (p->node == t->writer && !lacks_connections(p)))
        return;
    struct lock_check *k = calloc(1, sizeof(*k) + (size_t)room * sizeof(k->backends[0]));
    if (!k)
        return;
    k->msg.run = on_check;
    k->w = w;
    k->limit = limit_ref(p->limit);
    k->cluster = p->group->cluster;
    k->began = now;
    if (p->node != t->writer)
        (void)str_copy(k->replica, sizeof(k->replica), p->name);
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        if (k->n < room && is_slow(use_of(s), now))
            k->backends[k->n++].pid = s->pid;
    }
    p->lock_check_at = now + TIMEOUT;
    if (!loop_post(&w->proxy->loop, &k->msg))
        check_free(k);
}

/* -- counting ---------------------------------------------------------------------------------- */

/* Replaces the pool's part of one count. Returns true if the count has risen from zero. */
static bool set_count(struct pool *p, enum poolpolicy_stuck kind, int count)
{
    const int change = count - p->stuck[kind];
    p->stuck[kind] = count;
    return change != 0 &&
           atomic_fetch_add_explicit(&p->limit->stuck[kind], change, memory_order_relaxed) == 0;
}

void stuck_tick(struct pool *p, usec_t now)
{
    int counts[STUCK_NR] = {0}, slow = 0;
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        const struct poolpolicy_use use = use_of(s);
        counts[poolpolicy_stuck(use, &s->lock_wait, now)]++;
        slow += is_slow(use, now);
    }
    (void)set_count(p, STUCK_READER, counts[STUCK_READER]);
    (void)set_count(p, STUCK_HOLDER, counts[STUCK_HOLDER]);
    if (set_count(p, STUCK_WAITER, counts[STUCK_WAITER]) && lacks_connections(p))
        LOG_AT(LOG_INFO, "pool.stuck",
               LOG_KV({"database", p->group->dbname}, {"user", p->group->user}),
               "server connections to node %s wait for locks: the pool uses its reserve", p->name);
    if (slow > 0 && now >= p->lock_check_at)
        check_locks(p, slow < BACKENDS_MAX ? slow : BACKENDS_MAX, now);
}

void stuck_forget(struct pool *p)
{
    for (int kind = 0; kind < STUCK_NR; kind++)
        (void)set_count(p, (enum poolpolicy_stuck)kind, 0);
}
