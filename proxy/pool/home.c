#include "home.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "lease.h"
#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

static void part(struct lease *l, struct server *s)
{
    BUG_ON(l->home != s || s->home_of != l || s->pool->n_homes == 0);
    l->home = NULL;
    s->home_of = NULL;
    s->pool->n_homes--;
}

void home_make(struct server *s, struct lease *l)
{
    l->home = s;
    s->home_of = l;
    s->pool->n_homes++;
}

void home_leave(struct lease *l)
{
    if (l->home)
        part(l, l->home);
}

void home_server_gone(struct server *s)
{
    if (!s->home_of)
        return;
    log_debug("session.home.lost", "server %u is no longer dedicated to a session", s->pid);
    part(s->home_of, s);
}

/* May the pool open another server now? */
static bool has_room(const struct pool *p)
{
    return limit_servers(p->limit) < p->group->conf.pool_size && worker_now() >= p->retry_at;
}

static struct server *nobodys(const struct pool *p)
{
    LIST_FOR_EACH (n, &p->idle) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (!s->home_of)
            return s;
    }
    return NULL;
}

bool home_all_taken(const struct pool *p)
{
    return atomic_load_explicit(&p->limit->homes, memory_order_relaxed) >= p->group->conf.pool_size;
}

/* It is being cleaned, or a cancel request for it ends: it comes in a moment. */
static bool returns(const struct server *s)
{
    return s && (s->state == SERVER_CLEANING || s->state == SERVER_CANCELING);
}

static bool awaits_return(const struct pool *p, const struct lease *l)
{
    return l->home && l->home->pool == p && returns(l->home);
}

/* Returns another session's home. One that does not suit would be closed, so it comes last. */
static struct server *choose_borrowed(const struct pool *p, const struct lease *l)
{
    struct server *unfit = NULL;
    LIST_FOR_EACH (n, &p->idle) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (!server_usable(s))
            continue;
        if (l->ops->suits(l, s) != LEASE_UNFIT)
            return s;
        unfit = s;
    }
    return unfit;
}

struct server *home_choose(struct pool *p, const struct lease *l)
{
    if (l->home && l->home->pool == p && l->home->state == SERVER_IDLE)
        return l->home;
    if (awaits_return(p, l))
        return NULL;
    struct server *s = nobodys(p);
    if (s || l->homing == HOMING || has_room(p))
        return s;
    return choose_borrowed(p, l);
}

struct server *home_spare(const struct pool *p, bool for_home)
{
    if (list_empty(&p->idle))
        return NULL;
    struct server *last = LIST_ENTRY(list_last(&p->idle), struct server, node);
    if (!last->home_of)
        return last;
    struct server *s = nobodys(p);
    return s || for_home ? s : last;
}

bool home_wanted_only(const struct pool *p)
{
    if (list_empty(&p->waiters)) /* a welcome is wanted */
        return false;
    LIST_FOR_EACH (n, &p->waiters) {
        const struct lease *l = lease_at(n);
        if (l->homing != HOMING && !awaits_return(p, l))
            return false;
    }
    return true;
}

/* A login that took another session's home would keep a virtual process id for good. */
static bool gets_own_soon(const struct pool *p, const struct lease *l, const struct server *s)
{
    if (l->homing == HOMING && s->home_of)
        return !list_empty(&p->login) || (p->asked > 0 && has_room(p));
    return awaits_return(p, l);
}

bool home_is_awaited(const struct server *s)
{
    return s->home_of && s->home_of->wait.queue == &s->pool->waiters;
}

struct lease *home_first_waiter(const struct pool *p, const struct server *s)
{
    if (home_is_awaited(s))
        return s->home_of;
    if (UNLIKELY(s->home_of && !server_usable(s)))
        return NULL;
    LIST_FOR_EACH (n, &p->waiters)
        if (!gets_own_soon(p, lease_at(n), s))
            return lease_at(n);
    return NULL;
}

bool home_keeps(const struct server *s)
{
    return s->home_of ? server_current(s) : server_usable(s);
}
