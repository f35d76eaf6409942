#include "long_readers.h"

#include "proxy/context/note.h"
#include "proxy/context/test_switches.h"
#include "proxy/context/worker.h"
#include "lease.h"
#include "pool_private.h"
#include "server.h"

static const usec_t LONG_AFTER = USEC_PER_SEC;
/* A lack of connections counts as a shortage only after this time, within which other pools give up
 * their idle connections. */
static const usec_t SHORTAGE_AFTER = 300 * USEC_PER_MS;
/* The time within which this process's share of a node's connections can grow. Another tanist
 * process counts its connections as used for a second, and both processes must then renew their
 * claims (shares.h). */
static const usec_t SHARE_GROWS_WITHIN = 3 * USEC_PER_SEC;
/* If the share has not grown in time, the pool does not wait for it to grow again for this long. */
static const usec_t SHARE_FULL_FOR = 10 * USEC_PER_SEC;
/* A backend that was asked for reaches its waiter within this time. */
static const usec_t ASK_PAUSE = 20 * USEC_PER_MS;

/* A search visits all workers, and then the one with the oldest reader, once for each backend. */
struct search {
    /* The full limit, and a reference to the pool that waits there. */
    struct limit *at, *waiting;
    int wanted;
    usec_t oldest;
    int oldest_worker;
};

struct candidate {
    struct server *server;
    usec_t since;
};

bool long_readers_include(usec_t began, usec_t now)
{
    return began < now - test_switches_stretch(LONG_AFTER);
}

/* An unused connection of another pool goes before every reader. */
static struct candidate oldest_in(const struct pool *p, const struct search *k, usec_t now)
{
    struct candidate best = {.since = USEC_NEVER};
    if (p->limit != k->waiting && !list_empty(&p->idle)) {
        struct server *s = LIST_ENTRY(list_last(&p->idle), struct server, node);
        if (now - s->last_used > SHORTAGE_AFTER && !s->home_of && !role_spares(s))
            return (struct candidate){s, 0};
    }
    LIST_FOR_EACH (n, &p->busy) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (s->state != SERVER_LINKED || !s->lease->ops->reads_since)
            continue;
        const usec_t since = s->lease->ops->reads_since(s->lease, s);
        if (since < best.since && long_readers_include(since, now) &&
            (p->limit == k->waiting || !role_spares(s)))
            best = (struct candidate){s, since};
    }
    return best;
}

static struct candidate oldest_on(const struct worker *w, const struct search *k)
{
    const usec_t now = worker_now();
    struct candidate best = {.since = USEC_NEVER};
    LIST_FOR_EACH (n, &w->pools.all) {
        const struct pool *p = LIST_ENTRY(n, struct pool, all);
        const struct candidate next = pool_shares(p, k->at) ? oldest_in(p, k, now) : best;
        if (next.since < best.since)
            best = next;
    }
    return best;
}

/* Ends the search if the worker is -1. */
static void send_search(const struct worker *from, int worker, note_fn *fn, const struct search *k)
{
    if (worker < 0 || from->life.stopping ||
        !note_send(&from->proxy->workers[worker]->loop, fn, k, sizeof(*k)))
        limit_unref(k->waiting);
}

static note_fn on_search;

static void begin_round(const struct worker *w, struct search k)
{
    k.oldest = USEC_NEVER;
    k.oldest_worker = -1;
    send_search(w, k.wanted > 0 ? 0 : -1, on_search, &k);
}

static void on_found(void *owner, const void *copy)
{
    struct search k = *(const struct search *)copy;
    struct server *s = oldest_on(owner, &k).server;
    if (s && s->lease) {
        s->close_after |= s->limit != k.waiting;
        s->lease->ops->yield(s->lease);
    } else if (s) {
        server_close(s, "idle, and its place is needed by another pool");
    }
    k.wanted--;
    begin_round(owner, k);
}

static void on_search(void *owner, const void *copy)
{
    const struct worker *w = owner;
    struct search k = *(const struct search *)copy;
    const usec_t since = oldest_on(w, &k).since;
    if (since < k.oldest) {
        k.oldest = since;
        k.oldest_worker = w->id;
    }
    if (w->id + 1 < w->proxy->n_workers)
        send_search(w, w->id + 1, on_search, &k);
    else
        send_search(w, k.oldest_worker, on_found, &k);
}

/* Returns this process's share of the node's connections if that is the limit which the pool has
 * reached, or else 0. */
static int share_in_the_way(const struct pool *p)
{
    const int share = atomic_load_explicit(&p->claim.at->share, memory_order_relaxed);
    return share == limit_max(p->claim.at) ? share : 0;
}

bool long_readers_ask(struct pool *p, int wanted, usec_t now)
{
    struct shortage *h = &p->shortage;
    if (wanted <= 0 || !p->claim.at ||
        atomic_load_explicit(&p->limit->node->stuck[STUCK_LENDING], memory_order_relaxed) == 0)
        return false;
    if (now - pool_demand_since(p, now) < ASK_PAUSE)
        return true;
    const int share = share_in_the_way(p);
    if (now - h->seen_at > LONG_AFTER || share > h->share) {
        h->since = now;
        h->share = share;
    }
    h->seen_at = now;
    const bool may_grow = share > 0 && (!h->asked_at || now - h->asked_at > SHARE_FULL_FOR);
    const usec_t patience = may_grow ? SHARE_GROWS_WITHIN : SHORTAGE_AFTER;
    if (now - h->since < patience || now - h->asked_at < ASK_PAUSE)
        return true;
    h->asked_at = now;
    begin_round(
        p->group->w,
        (struct search){.at = p->claim.at, .waiting = limit_ref(p->limit), .wanted = wanted});
    return true;
}
