#include "watch.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"

static enum check_verdict record_outcome(const struct watch *k, const struct err *e)
{
    const struct background_check check = {.kind = &k->set->row->check,
                                           .cluster = k->cluster,
                                           .database = k->dbname,
                                           .no_result = k->no_result};
    /* The reports are about the primary. */
    return check.kind->name && !k->node ? failed_checks_record(k->proxy, check, e)
                                        : CHECK_TOLERATED;
}

void watch_clear_failure(const struct watch *k)
{
    (void)record_outcome(k, &(struct err){0});
}

void watch_end(struct watch *k, const struct err *e)
{
    BUG_ON(k->state == WATCH_IDLE || k->parser);
    struct watch_set *s = k->set;
    const bool again = k->state == WATCH_REQUESTED;
    k->state = WATCH_IDLE;
    s->n_running--;
    /* What a run does after its last answer costs the server nothing. */
    k->pace = watch_pace_after(k->pace, &s->row->pause, k->sent_at, k->answered_at, e->code != 0);
    const enum check_verdict verdict = record_outcome(k, e);
    if (s->row->done)
        s->row->done(k, e, verdict);
    if (again)
        watch_request(k);
    if (s->row->running_max)
        watch_set_poll(s);
}

/* Inlined where k is a member of another struct, it makes GCC warn of the free(). */
static NOINLINE void on_watch_result(void *arg, const struct query_result *r,
                                     const struct err *failure)
{
    struct watch *k = arg;
    struct err e = *failure;
    watch_parser *parser = k->parser;
    k->parser = NULL;
    k->answered_at = worker_now();
    if (k->state == WATCH_ABANDONED)
        free(k);
    else if (parser(k, r, &e) == WATCH_ENDS)
        watch_end(k, &e);
}

enum watch_step watch_follow(struct watch *k, struct query_spec spec, watch_parser *parser)
{
    BUG_ON(k->state == WATCH_IDLE || k->parser);
    struct err e = {.code = ERR_NOMEM, .text = "out of memory"};
    spec.cluster = k->cluster;
    spec.dbname = k->dbname;
    spec.node = k->node;
    spec.any_text = true;
    spec.timeout = spec.timeout ? spec.timeout : k->set->row->timeout;
    k->parser = parser;
    if (!spec.sql || manager_query(k->proxy->manager, &spec, on_watch_result, k, &e) < 0)
        on_watch_result(k, NULL, &e);
    return WATCH_CONTINUES;
}

enum watch_step watch_repeat(struct watch *k)
{
    const struct watch_row *row = k->set->row;
    struct query_spec spec = {.sql = row->sql, .repeated = row->repeated};
    k->sent_at = worker_now();
    if (row->prepare && !row->prepare(k, &spec))
        spec.sql = NULL;
    return watch_follow(k, spec, row->parse);
}

void watch_request(struct watch *k)
{
    loop_assert_owner(&k->proxy->loop);
    BUG_ON(k->state == WATCH_ABANDONED);
    if (k->state != WATCH_IDLE) {
        k->state = WATCH_REQUESTED;
        return;
    }
    k->state = WATCH_RUNNING;
    k->set->n_running++;
    watch_repeat(k);
}

bool watch_is_ready(const struct watch *k, usec_t now)
{
    return k->state == WATCH_IDLE && now >= k->pace.next_at;
}

/* A watch that was started since `now` is not due again, so a poll ends even if queries fail at once. */
static struct watch *next_due(const struct watch_set *s, usec_t now)
{
    const struct watch_row *row = s->row;
    struct watch *best = NULL;
    LIST_FOR_EACH (n, &s->all) {
        struct watch *k = LIST_ENTRY(n, struct watch, link);
        if (k->cluster < s->proxy->conf->repl.n_clusters && k->sent_at < now &&
            watch_is_ready(k, now) && (!best || (row->precedes && row->precedes(k, best))) &&
            (!row->wanted || row->wanted(k, now)))
            best = k;
    }
    return best;
}

void watch_set_poll(struct watch_set *s)
{
    const usec_t now = worker_now();
    const int most = s->row->running_max;
    if (s->polling || s->proxy->stopping)
        return;
    s->polling = true;
    for (struct watch *k; (!most || s->n_running < most) && (k = next_due(s, now)) != NULL;)
        watch_request(k);
    s->polling = false;
}

static void on_period(uv_timer_t *t)
{
    struct watch_set *s = CONTAINER_OF(t, struct watch_set, timer);
    if (s->row->tick)
        s->row->tick(s->proxy, worker_now());
    watch_set_poll(s);
}

void watch_set_restart(struct watch_set *s, usec_t delay)
{
    if (s->row->period && !s->proxy->stopping)
        uv_timer_start(&s->timer, on_period, (uint64_t)(delay / USEC_PER_MS),
                       (uint64_t)(s->row->period / USEC_PER_MS));
}

static void add_watch(struct watch_set *s, struct watch *k, struct watch about)
{
    *k = about;
    k->proxy = s->proxy;
    k->set = s;
    list_push_back(&s->all, &k->link);
}

struct watch *watch_new(struct watch_set *s, struct watch about)
{
    BUG_ON(s->row->per_cluster);
    struct watch *k = malloc(sizeof(*k));
    if (k)
        add_watch(s, k, about);
    return k;
}

void watch_free(struct watch *k)
{
    if (!k)
        return;
    BUG_ON(k->state != WATCH_IDLE && !k->parser);
    list_remove(&k->set->all, &k->link);
    k->set->n_running -= k->state != WATCH_IDLE;
    if (k->parser)
        k->state = WATCH_ABANDONED;
    else
        free(k);
}

void watch_set_start(struct watch_set *s, struct proxy *p, const struct watch_row *row)
{
    BUG_ON(!row->sql || !row->timeout || !row->parse);
    s->proxy = p;
    s->row = row;
    list_init(&s->all);
    for (int i = 0; row->per_cluster && i < REPL_CLUSTERS_MAX; i++)
        add_watch(s, &s->of_cluster[i], (struct watch){.cluster = i});
    uv_timer_init(&p->loop.uv, &s->timer);
    watch_set_restart(s, row->period);
}

void watch_set_close(struct watch_set *s)
{
    uv_close((uv_handle_t *)&s->timer, NULL);
}
