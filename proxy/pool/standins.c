#include "standins.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/service/query.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/lock_commands.h"
#include "lease.h"
#include "pool.h"
#include "server.h"
#include "standins_primary.h"

EMBED_SQL(locks_sql_readers, SQL_FILE("readers"));

enum { TICK_MS = 5, READERS_MAX = 2048, NUMBER_TEXT_MAX = 21, BLIND_ROUNDS_MAX = 3 };

static const usec_t PAUSE_MAX = 100 * USEC_PER_MS;
/* The connections stay for the next statement of a migration. DROP DATABASE waits 5 s for them. */
static const usec_t LINGER = USEC_PER_SEC;
/* Rounds that nobody has asked for ignore younger readers, most of which end at once. */
static const usec_t SHORT_READ = 50 * USEC_PER_MS;

struct standins {
    struct proxy *proxy;
    struct list guards;
    uv_timer_t timer;
};

/* The request travels from a worker to the manager and back. */
struct request {
    struct loop_msg msg;
    struct list_node link;
    struct worker *w;
    struct standins_asker asker;
    int cluster;
    char dbname[CONF_NAME_MAX];
};

/* What a round collects from the workers. It belongs to the thread that has the message. */
struct visit {
    struct loop_msg msg;
    int worker;
    usec_t begun_before;
    bool has_ddl;
    /* It writes to standins_primary.reindexed. */
    struct strbuf reindexed;
    int n_readers, n_nodes;
    char nodes[TOPO_NODES_MAX][TOPO_NAME_MAX];
    struct replica_reader {
        usec_t since;
        uint32_t pid;
        int node;
    } readers[READERS_MAX];
};

struct guard {
    struct list_node link;
    /* Requests that the current round answers, and those that came too late for it. */
    struct list served, waiting;
    bool in_round;
    /* Replicas that have yet to answer, and that have failed, in this round. */
    int asked, failed;
    /* The number of successive rounds in which a replica has failed. */
    int blind_rounds;
    bool warned;
    /* The last request, the last visit that found DDL, and the next round. */
    usec_t requested_at, needed_at, next_at;
    struct visit visit;
    struct standins_primary primary;
};

/* -- a round ----------------------------------------------------------------------------------- */

static void begin_round(struct guard *g);

static void on_ready(struct loop_msg *m, struct loop *on)
{
    struct request *q = CONTAINER_OF(m, struct request, msg);
    q->asker.ready(on->data, &q->asker);
    free(q);
}

static void on_adjusted(struct standins_primary *p)
{
    struct guard *g = CONTAINER_OF(p, struct guard, primary);
    /* The first rounds follow closely, so that a short read does not use up a short lock_timeout. */
    const usec_t now = worker_now(), pause = (now - g->requested_at) / 4;
    g->next_at = now + (pause < PAUSE_MAX ? pause : PAUSE_MAX);
    g->in_round = false;
    if (p->error.code && !g->warned)
        LOG_AT(LOG_WARNING, "locks.failed", LOG_KV({"database", p->dbname}),
               "DDL may not wait for readers on replicas: %s", p->error.text);
    g->warned = p->error.code != 0;
    for (struct list_node *n; (n = list_pop_front(&g->served)) != NULL;) {
        struct request *q = LIST_ENTRY(n, struct request, link);
        q->msg.run = on_ready;
        loop_post(&q->w->loop, &q->msg);
    }
    if (!list_empty(&g->waiting))
        begin_round(g);
}

/* A replica that does not answer may still have its readers, so the locks stay for a while. */
static void end_replica_query(struct guard *g)
{
    struct standin_plan *plan = &g->primary.plan;
    if (--g->asked > 0 || g->primary.proxy->stopping)
        return;
    g->blind_rounds = g->failed ? g->blind_rounds + 1 : 0;
    for (int i = 0; g->failed && g->blind_rounds <= BLIND_ROUNDS_MAX && i < plan->n; i++)
        plan->relations[i].readers += plan->relations[i].held_by;
    standins_primary_adjust(&g->primary);
}

static uint64_t number_at(const struct query_result *r, int row, int col)
{
    const char *text = query_text(r, row, col);
    uint64_t number = 0;
    if (text)
        (void)str_to_u64(text, &number);
    return number;
}

static void on_readers(void *arg, const struct query_result *r, const struct err *e)
{
    struct guard *g = arg;
    if (!r) {
        g->failed++;
        g->primary.error = *e;
    }
    for (int row = 0; r && row < query_n_rows(r); row++)
        if (!standin_plan_read(&g->primary.plan, (uint32_t)number_at(r, row, 0),
                               number_at(r, row, 1), (usec_t)number_at(r, row, 2)))
            err_set(&g->primary.error, ERR_LIMIT, "they hold more than %d tables and indexes",
                    STANDIN_RELATIONS_MAX);
    end_replica_query(g);
}

static void ask_replica(struct guard *g, int node)
{
    char text[2][(READERS_MAX + 1) * NUMBER_TEXT_MAX], suspects[STANDINS_NAMES_MAX + 4];
    struct strbuf pids, times;
    struct err e = {0};
    strbuf_init(&pids, text[0], sizeof(text[0]));
    strbuf_init(&times, text[1], sizeof(text[1]));
    for (int i = 0; i < g->visit.n_readers; i++) {
        const struct replica_reader *r = &g->visit.readers[i];
        if (r->node != node)
            continue;
        strbuf_addf(&pids, "%c%d", pids.n ? ',' : '{', (int)r->pid);
        strbuf_addf(&times, "%c%lld", times.n ? ',' : '{', (long long)r->since);
    }
    strbuf_addc(&pids, '}');
    strbuf_addc(&times, '}');
    snprintf(suspects, sizeof(suspects), "{0%s}", g->primary.suspects);
    const struct query_spec spec = {.cluster = g->primary.cluster,
                                    .node = g->visit.nodes[node],
                                    .sql = locks_sql_readers,
                                    .params = {text[0], text[1], suspects},
                                    .n_params = 3,
                                    .timeout = STANDINS_TIMEOUT};
    g->asked++;
    if (manager_query(g->primary.proxy->manager, &spec, on_readers, g, &e) < 0)
        on_readers(g, NULL, &e);
}

static void on_visited(struct loop_msg *m, struct loop *on)
{
    struct guard *g = CONTAINER_OF(m, struct guard, visit.msg);
    (void)on;
    if (g->primary.proxy->stopping)
        return;
    if (g->visit.has_ddl)
        g->needed_at = worker_now();
    if (g->visit.reindexed.truncated)
        (void)str_copy(g->primary.reindexed, sizeof(g->primary.reindexed), LOCK_COMMANDS_ALL);
    standin_plan_begin(&g->primary.plan);
    g->asked = 1;
    g->failed = 0;
    for (int node = 0; g->visit.has_ddl && node < g->visit.n_nodes; node++)
        ask_replica(g, node);
    end_replica_query(g);
}

static void visit_server(struct visit *v, const struct server *s)
{
    if (s->state != SERVER_LINKED || s->parked || !s->lease->ops->standins_part)
        return;
    const struct standins_part part = s->lease->ops->standins_part(s->lease);
    if (part.reindexed) {
        v->has_ddl = true;
        strbuf_adds(&v->reindexed, part.reindexed);
    }
    if (!part.reads_since || part.reads_since > v->begun_before || v->n_readers == READERS_MAX)
        return;
    int node = 0;
    while (node < v->n_nodes && strcmp(v->nodes[node], s->pool->name) != 0)
        node++;
    if (node == TOPO_NODES_MAX)
        return;
    if (node == v->n_nodes)
        (void)str_copy(v->nodes[v->n_nodes++], TOPO_NAME_MAX, s->pool->name);
    v->readers[v->n_readers++] = (struct replica_reader){part.reads_since, s->pid, node};
}

static void pass_visit(struct guard *g)
{
    struct proxy *p = g->primary.proxy;
    struct visit *v = &g->visit;
    const bool last = v->worker == p->n_workers;
    if (last)
        v->msg.run = on_visited;
    loop_post(last ? &p->loop : &p->workers[v->worker++]->loop, &v->msg);
}

static void on_visit(struct loop_msg *m, struct loop *on)
{
    struct guard *g = CONTAINER_OF(m, struct guard, visit.msg);
    const struct worker *w = on->data;
    if (w->life.stopping)
        return;
    LIST_FOR_EACH (n, &w->pools.all) {
        const struct pool *p = LIST_ENTRY(n, struct pool, all);
        if (p->group->cluster != g->primary.cluster ||
            strcmp(p->group->dbname, g->primary.dbname) != 0)
            continue;
        LIST_FOR_EACH (at, &p->busy)
            visit_server(&g->visit, LIST_ENTRY(at, struct server, node));
    }
    pass_visit(g);
}

static void begin_round(struct guard *g)
{
    struct visit *v = &g->visit;
    const usec_t before = worker_now() - (list_empty(&g->waiting) ? SHORT_READ : 0);
    for (struct list_node *n; (n = list_pop_front(&g->waiting)) != NULL;)
        list_push_back(&g->served, n);
    g->in_round = true;
    v->msg.run = on_visit;
    v->worker = v->n_readers = v->n_nodes = 0;
    v->begun_before = before > v->begun_before ? before : v->begun_before;
    v->has_ddl = false;
    strbuf_init(&v->reindexed, g->primary.reindexed, sizeof(g->primary.reindexed));
    pass_visit(g);
}

/* -- guards ------------------------------------------------------------------------------------ */

static void guard_free(struct standins *s, struct guard *g)
{
    struct list_node *n;
    while ((n = list_pop_front(list_empty(&g->served) ? &g->waiting : &g->served)) != NULL)
        free(LIST_ENTRY(n, struct request, link));
    standins_primary_close(&g->primary);
    list_remove(&s->guards, &g->link);
    free(g);
}

static void on_tick(uv_timer_t *timer)
{
    struct standins *s = timer->data;
    for (struct list_node *n = list_first(&s->guards), *next; n; n = next) {
        struct guard *g = LIST_ENTRY(n, struct guard, link);
        next = list_next(&s->guards, n);
        if (!g->in_round && !g->visit.has_ddl && worker_now() - g->needed_at > LINGER)
            guard_free(s, g);
        else if (!g->in_round && g->visit.has_ddl && worker_now() >= g->next_at)
            begin_round(g);
    }
    if (list_empty(&s->guards))
        uv_timer_stop(timer);
}

static struct guard *guard_for(struct standins *s, const struct request *q)
{
    LIST_FOR_EACH (n, &s->guards) {
        struct guard *g = LIST_ENTRY(n, struct guard, link);
        if (g->primary.cluster == q->cluster && strcmp(g->primary.dbname, q->dbname) == 0)
            return g;
    }
    struct guard *g = calloc(1, sizeof(*g));
    if (!g)
        return NULL;
    list_init(&g->served);
    list_init(&g->waiting);
    g->primary.proxy = s->proxy;
    g->primary.cluster = q->cluster;
    g->primary.adjusted = on_adjusted;
    (void)str_copy(g->primary.dbname, sizeof(g->primary.dbname), q->dbname);
    if (list_empty(&s->guards))
        uv_timer_start(&s->timer, on_tick, TICK_MS, TICK_MS);
    list_push_back(&s->guards, &g->link);
    return g;
}

static void on_request(struct loop_msg *m, struct loop *on)
{
    struct request *q = CONTAINER_OF(m, struct request, msg);
    const struct proxy *p = CONTAINER_OF(on, struct proxy, loop);
    struct guard *g = p->stopping ? NULL : guard_for(p->standins, q);
    if (!g) {
        free(q);
        return;
    }
    g->requested_at = worker_now();
    list_push_back(&g->waiting, &q->link);
    if (!g->in_round)
        begin_round(g);
}

bool standins_ask(const struct pool_group *g, const struct standins_asker *asker)
{
    BUG_ON(!asker->ready);
    struct request *q = malloc(sizeof(*q));
    if (!q)
        return false;
    *q = (struct request){.msg.run = on_request, .w = g->w, .asker = *asker, .cluster = g->cluster};
    (void)str_copy(q->dbname, sizeof(q->dbname), g->dbname);
    loop_post(&g->w->proxy->loop, &q->msg);
    return true;
}

struct standins *standins_new(struct proxy *p)
{
    struct standins *s = calloc(1, sizeof(*s));
    if (!s)
        return NULL;
    s->proxy = p;
    list_init(&s->guards);
    uv_timer_init(&p->loop.uv, &s->timer);
    s->timer.data = s;
    return s;
}

void standins_close(struct standins *s)
{
    BUG_ON(!s->proxy->stopping);
    LIST_FOR_EACH (n, &s->guards)
        standins_primary_close(&LIST_ENTRY(n, struct guard, link)->primary);
    uv_close((uv_handle_t *)&s->timer, NULL);
}

void standins_free(struct standins *s)
{
    for (struct list_node *n = s ? list_first(&s->guards) : NULL, *next; n; n = next) {
        next = list_next(&s->guards, n);
        guard_free(s, LIST_ENTRY(n, struct guard, link));
    }
    free(s);
}
