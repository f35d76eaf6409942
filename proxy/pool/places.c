#include "places.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "lease.h"
#include "pool_private.h"
#include "server.h"

static int count_places(const struct pool *p)
{
    const struct poolpolicy_size size = pool_sizes(p);
    const usec_t now = worker_now();
    return poolpolicy_places(&size, now - pool_demand_since(p, now));
}

static int count_vacant(const struct pool *p)
{
    return count_places(p) - atomic_load_explicit(&p->limit->in_use, memory_order_relaxed);
}

static int count_sleepers(const struct pool *p)
{
    return atomic_load_explicit(&p->limit->stuck[STUCK_SLEEPER], memory_order_relaxed) +
           atomic_load_explicit(&p->limit->stuck[STUCK_EXCUSED_SLEEPER], memory_order_relaxed);
}

bool places_clogged(const struct pool *p)
{
    if (LIKELY(count_sleepers(p) == 0) || p->n_homes > 0)
        return false;
    const struct poolpolicy_size size = pool_sizes(p);
    return poolpolicy_lets_reads_pass(&size) && count_vacant(p) <= 0;
}

static bool passes(const struct lease *l)
{
    return l->may_pass || l->needs_no_place;
}

struct lease *places_first_to_pass(const struct pool *p)
{
    LIST_FOR_EACH (n, &p->waiters)
        if (passes(lease_at(n)))
            return lease_at(n);
    return NULL;
}

bool places_want_side_login(const struct pool *p)
{
    if (!places_clogged(p) || !list_empty(&p->login))
        return false;
    if (pool_needs_welcome(p))
        return true;
    int beside = (int)p->idle.count;
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        beside += !s->has_place && (s->state != SERVER_LINKED || s->lease->may_pass);
    }
    const int share =
        poolpolicy_read_room((int)p->group->conf.pool_size) / p->group->w->proxy->n_workers;
    return (beside == 0 || beside < share) && places_first_to_pass(p);
}

int places_for_waiters(const struct pool *p)
{
    struct list_node *first = list_first(&p->waiters);
    const int vacant = count_vacant(p);
    if (vacant <= 0)
        return first && lease_at(first)->needs_no_place;
    return (size_t)vacant < p->waiters.count ? vacant : (int)p->waiters.count;
}

bool places_take(struct server *s, const struct lease *l)
{
    BUG_ON(s->state != SERVER_IDLE || s->has_place);
    if (UNLIKELY(l->needs_no_place))
        return true;
    const int taken = atomic_fetch_add_explicit(&s->limit->in_use, 1, memory_order_relaxed);
    s->has_place = true;
    if (UNLIKELY(taken >= s->pool->group->conf.pool_size) && taken >= count_places(s->pool))
        places_set(s, false);
    return s->has_place || (l->may_pass && places_clogged(s->pool));
}

void places_set(struct server *s, bool has_place)
{
    if (s->has_place != has_place)
        atomic_fetch_add_explicit(&s->limit->in_use, has_place ? 1 : -1, memory_order_relaxed);
    s->has_place = has_place;
}

bool places_pin(struct server *s, bool forced)
{
    BUG_ON(s->state != SERVER_LINKED);
    if (s->has_pin)
        return true;
    const int size = (int)s->pool->group->conf.pool_size;
    const int reserve = (int)s->pool->group->conf.reserve_pool_size;
    s->has_pin = true;
    if (!limit_add_pin(s->limit, size, reserve == POOLPOLICY_RESERVE_AUTO ? 0 : size + reserve) &&
        !forced)
        places_unpin(s);
    return s->has_pin;
}

void places_unpin(struct server *s)
{
    if (s->has_pin)
        limit_give_pin(s->limit);
    s->has_pin = false;
}
