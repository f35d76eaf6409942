#include "holds.h"

#include <stdint.h>

#include "replication/base/bug.h"
#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

static const usec_t long_us[HOLD_KINDS] = {
    [HOLD_ALONE] = WINDOW_LONG_US, [HOLD_SHARED] = WINDOW_LONG_SHARED_US};

static size_t count_recent(const struct pool *p)
{
    return p->recent[HOLD_ALONE].count + p->recent[HOLD_SHARED].count;
}

static void record(struct server *s, usec_t now)
{
    list_remove(&s->pool->recent[s->hold], &s->recent);
    pool_window_record(&s->pool->window, now - s->linked_at, long_us[s->hold]);
}

/* Holds that have become long leave the window. */
static struct pool_window_use use_at(struct pool *p, usec_t now)
{
    pool_window_advance(&p->window, now);
    for (int kind = 0; kind < HOLD_KINDS; kind++) {
        for (struct list_node *n; (n = list_first(&p->recent[kind])) != NULL;) {
            struct server *s = LIST_ENTRY(n, struct server, recent);
            if (now - s->linked_at < long_us[kind])
                break;
            record(s, now);
        }
    }
    const size_t recent = count_recent(p);
    BUG_ON(recent > p->busy.count);
    return (struct pool_window_use){.recent = (int)recent,
                                    .held_long = (int)(p->busy.count - recent)};
}

void holds_begin(struct server *s, enum hold_kind kind)
{
    BUG_ON(list_linked(&s->recent));
    s->hold = kind;
    s->linked_at = worker_now();
    list_push_back(&s->pool->recent[kind], &s->recent);
}

void holds_share(struct server *s)
{
    if (list_linked(&s->recent))
        list_remove(&s->pool->recent[s->hold], &s->recent);
    holds_begin(s, HOLD_SHARED);
}

void holds_end(struct server *s)
{
    if (!list_linked(&s->recent))
        return;
    const usec_t now = worker_now();
    pool_window_advance(&s->pool->window, now);
    record(s, now);
}

/* Sessions that get a connection of their own gain nothing from taking turns. */
static bool is_shared(const struct pool *p)
{
    const struct pool_conf *c = &p->group->conf;
    return c->pool_mode != POOL_SESSION && c->backend_pid != PID_SERVER && p->n_homes == 0 &&
           !p->group->replication;
}

bool holds_admit(struct pool *p)
{
    return count_recent(p) == 0 || !is_shared(p) ||
           pool_window_admits(&p->window, use_at(p, worker_now()));
}

size_t holds_logins(struct pool *p)
{
    return is_shared(p) ? (size_t)pool_window_logins(&p->window, use_at(p, worker_now()))
                        : SIZE_MAX;
}
