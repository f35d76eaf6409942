#include "second_choice.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "lease.h"
#include "pool.h"
#include "server.h"

/* A connection is offered to this many waiters behind the first. */
enum { OFFERS_MAX = 256 };

static bool is_mixed(const struct pool *p)
{
    return worker_now() < p->second_choice.mixed_until;
}

static bool can_grow(const struct pool *p)
{
    for (int i = 0; i < LIMIT_SHARED_NR; i++) {
        const struct limit *shared = p->limit->shared[i];
        if (limit_max(shared) > 0 && limit_servers(shared) >= limit_max(shared))
            return false;
    }
    return !p->full && p->last_error.code == 0 &&
           limit_servers(p->limit) < p->group->conf.pool_size;
}

static bool is_overdue(struct pool *p, const struct lease *l)
{
    struct second_choice *c = &p->second_choice;
    const usec_t now = worker_now();
    BUG_ON(!p);
    if (lease_pool(l) != p)
        return false;
    if (c->waits_since != l->wait.since) {
        c->waits_since = l->wait.since;
        c->passed_at = now;
    }
    return now - c->passed_at > SECOND_CHOICE_LEADS || now - l->wait.since > SECOND_CHOICE_WAITS;
}

static bool better_is_busy(const struct pool *p, const struct lease *l, int rank)
{
    const int least = rank == LEASE_UNFIT ? LEASE_UNFIT + 1 : LEASE_GLAD;
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        if (!s->close_after && !s->has_pin && l->ops->suits(l, s) >= least)
            return true;
    }
    return false;
}

enum second_choice_verdict second_choice_decide(const struct lease *l, const struct server *s)
{
    struct pool *p = s->pool;
    BUG_ON(s->state != SERVER_IDLE);
    const int rank = l->home == s ? LEASE_BEST : l->ops->suits(l, s);
    if (LIKELY(rank >= LEASE_GLAD) || (rank != LEASE_UNFIT && !is_mixed(p)))
        return CHOICE_TAKE;
    const bool waits = !is_overdue(p, l) && better_is_busy(p, l, rank);
    if (rank != LEASE_UNFIT)
        return waits ? CHOICE_PASS : CHOICE_TAKE;
    p->second_choice.mixed_until = worker_now() + SECOND_CHOICE_MIXED;
    /* home_choose offers the same connection to each client, whether it suits or not. */
    const bool stays = can_grow(p) && (p->n_homes == 0 || s->home_of || s->login_settings);
    return waits || stays || !list_empty(&p->login) ? CHOICE_PASS : CHOICE_REPLACE;
}

struct lease *second_choice_next(const struct lease *l, const struct server *s)
{
    const struct pool *p = s->pool;
    BUG_ON(lease_pool(l) != p);
    struct lease *fallback = NULL;
    int left = OFFERS_MAX;
    for (struct list_node *n = list_next(&p->waiters, &l->wait.node); n && left-- > 0;
         n = list_next(&p->waiters, n)) {
        struct lease *next = lease_at(n);
        const int rank = next->home == s ? LEASE_BEST : next->ops->suits(next, s);
        if (rank >= LEASE_GLAD)
            return next;
        if (rank != LEASE_UNFIT && !fallback)
            fallback = next;
    }
    return fallback && !better_is_busy(p, fallback, LEASE_GLAD - 1) ? fallback : NULL;
}
