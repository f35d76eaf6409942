#include "wait.h"

#include <stdlib.h>

#include "replication/base/bug.h"

static struct wait *wait_at(struct list_node *n)
{
    BUG_ON(!n);
    return LIST_ENTRY(n, struct wait, node);
}

/* -- checks ------------------------------------------------------------------------------------ */

static void on_timer(uv_timer_t *timer);

static void arm_timer(struct waits *all, usec_t at)
{
    if (LIKELY(all->timer_at <= at))
        return;
    const usec_t left = at - clock_now(clock_real());
    all->timer_at = at;
    uv_update_time(&all->loop->uv);
    uv_timer_start(&all->timer, on_timer,
                   left > 0 ? (uint64_t)((left + USEC_PER_MS - 1) / USEC_PER_MS) : 0, 0);
}

static void on_timer(uv_timer_t *timer)
{
    struct waits *all = CONTAINER_OF(timer, struct waits, timer);
    const usec_t now = clock_now(clock_real());
    struct deadline_entry first;
    while ((first = deadline_heap_first(&all->heap)).at <= now) {
        deadline_heap_remove(&all->heap, first.position);
        loop_schedule(all->loop, &CONTAINER_OF(first.position, struct wait, heap_position)->check);
    }
    all->timer_at = USEC_NEVER;
    arm_timer(all, first.at);
}

void wait_check_at(struct wait *w, usec_t at)
{
    if (at == USEC_NEVER)
        return;
    deadline_heap_lower(&w->all->heap, &w->heap_position, at);
    arm_timer(w->all, at);
}

void wait_check_soon(struct wait *w)
{
    loop_schedule(w->all->loop, &w->check);
}

void wait_check_queue(struct list *queue, size_t most)
{
    for (struct list_node *n = list_first(queue); n && most > 0; n = list_next(queue, n), most--) {
        struct wait *w = wait_at(n);
        loop_unschedule(w->all->loop, &w->check);
        loop_schedule(w->all->loop, &w->check);
    }
}

/* -- queues ------------------------------------------------------------------------------------ */

static void move_behind(struct wait *w, struct list *queue, struct list_node *ahead)
{
    list_remove(w->queue, &w->node);
    list_insert_between(queue, &w->node, ahead);
    w->queue = queue;
}

/* query_wait_timeout begins anew after a wait that has a long limit of its own. */
static void start_clocks(struct wait *w)
{
    const bool held = w->reason == WAIT_NODE || w->reason == WAIT_REPLICA;
    w->since = w->joined_at = clock_now(clock_real());
    if (held) {
        w->hold = w->reason;
        w->held_at = w->held_at ? w->held_at : w->since;
    }
    if (held || w->reason == WAIT_RULE_CAP || w->reason == WAIT_LOGIN_RULES || !wait_is_unlinked(w))
        w->queued_at = 0;
    else if (!w->queued_at)
        w->queued_at = w->since;
}

void wait_begin(struct wait *w, enum wait_reason reason, struct list *queue)
{
    BUG_ON(reason == WAIT_NONE || wait_is_unlinked(w));
    if (w->reason == reason && w->queue == queue)
        return;
    wait_end(w);
    list_push_back(queue, &w->node);
    w->queue = queue;
    w->reason = (uint8_t)reason;
    start_clocks(w);
    w->all->ops->begun(w);
}

void wait_go_first(struct wait *w)
{
    BUG_ON(!w->queue);
    move_behind(w, w->queue, &w->queue->head);
}

void wait_end(struct wait *w)
{
    if (!w->queue)
        return;
    list_remove(w->queue, &w->node);
    w->queue = NULL;
    w->all->ops->ended(w);
    w->reason = WAIT_NONE;
}

void wait_end_if(struct wait *w, enum wait_reason reason)
{
    if (UNLIKELY(w->reason == reason))
        wait_end(w);
}

void wait_end_all(struct list *queue, void (*then)(struct wait *w, const void *arg),
                  const void *arg)
{
    struct list ending;
    list_init(&ending);
    while (!list_empty(queue))
        move_behind(wait_at(list_last(queue)), &ending, &ending.head);
    while (!list_empty(&ending)) {
        struct wait *w = wait_at(list_first(&ending));
        wait_end(w);
        then(w, arg);
    }
}

void wait_retry(struct wait *w, void (*attempt)(struct wait *w))
{
    struct list *queue = w->queue;
    struct list_node *ahead = w->node.prev;
    const usec_t since = w->since;
    BUG_ON(!queue);
    wait_end(w);
    attempt(w);
    if (w->queue != queue)
        return;
    w->since = since;
    /* The attempt may have closed the client ahead, whose memory lasts to the end of the turn. */
    if (ahead == &queue->head || wait_at(ahead)->queue == queue)
        move_behind(w, queue, ahead);
}

/* -- lifetimes --------------------------------------------------------------------------------- */

void wait_init(struct wait *w, struct waits *all)
{
    w->all = all;
    w->check.run = all->ops->check;
}

void wait_fini(struct wait *w)
{
    wait_end(w);
    deadline_heap_remove(&w->all->heap, &w->heap_position);
    loop_unschedule(w->all->loop, &w->check);
}

void waits_start(struct waits *all, struct loop *loop, const struct wait_ops *ops)
{
    all->loop = loop;
    all->ops = ops;
    all->timer_at = USEC_NEVER;
    uv_timer_init(&loop->uv, &all->timer);
    for (int cluster = 0; cluster < REPL_CLUSTERS_MAX; cluster++)
        for (int queue = 0; queue < QUEUE_NR; queue++)
            list_init(&all->queues[cluster][queue]);
}

bool waits_reserve(struct waits *all, uint32_t clients)
{
    BUG_ON(clients < all->heap.n);
    struct deadline_entry *entries =
        realloc(all->heap.entries, ((size_t)clients + 1) * sizeof(*entries));
    if (!entries)
        return false;
    all->heap.entries = entries;
    all->heap.room = clients;
    return true;
}

void waits_stop(struct waits *all)
{
    BUG_ON(all->heap.n > 0);
    free(all->heap.entries);
    uv_close((uv_handle_t *)&all->timer, NULL);
}
