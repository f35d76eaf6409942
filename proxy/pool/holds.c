#include "holds.h"

#include <stdint.h>

#include "replication/base/bug.h"
#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

/* Holds that have become long leave the window. */
static struct pool_window_use use_at(struct pool *p, usec_t now)
{
    pool_window_advance(&p->window, now);
    for (struct list_node *n; (n = list_first(&p->recent)) != NULL;) {
        const usec_t held = now - LIST_ENTRY(n, struct server, recent)->linked_at;
        if (held < WINDOW_LONG_US)
            break;
        list_remove(&p->recent, n);
        pool_window_record(&p->window, held);
    }
    BUG_ON(p->recent.count > p->busy.count);
    return (struct pool_window_use){.recent = (int)p->recent.count,
                                    .held_long = (int)(p->busy.count - p->recent.count)};
}

void holds_begin(struct server *s)
{
    BUG_ON(list_linked(&s->recent));
    s->linked_at = worker_now();
    list_push_back(&s->pool->recent, &s->recent);
}

void holds_end(struct server *s)
{
    struct pool *p = s->pool;
    if (!list_linked(&s->recent))
        return;
    const usec_t now = worker_now();
    list_remove(&p->recent, &s->recent);
    pool_window_advance(&p->window, now);
    pool_window_record(&p->window, now - s->linked_at);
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
    return list_empty(&p->recent) || !is_shared(p) ||
           pool_window_admits(&p->window, use_at(p, worker_now()));
}

size_t holds_logins(struct pool *p)
{
    return is_shared(p) ? (size_t)pool_window_logins(&p->window, use_at(p, worker_now()))
                        : SIZE_MAX;
}
