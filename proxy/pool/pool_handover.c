/* Servers, and places for servers, that go to where clients have waited longest: an idle server moves to another worker
 * that starves for the same pool; below a shared limit a pool closes a server so that another pool can log in.
 *
 * A worker whose clients wait sets its bit in limit.wanted and then reads limit.idle. A worker with
 * an idle connection sets its bit in limit.idle and then reads limit.wanted. These accesses are
 * sequentially consistent, so one of the two sees the other. It clears one bit of limit.idle and
 * sends that worker a reminder. No other worker is woken.
 *
 * Pool limits are shared atomic counts; idle server connections and cancel requests move between
 * workers as messages. A connection that comes free goes to the worker whose client has waited
 * longest. The clients of its own worker come first, until another has waited twice as long (at
 * least 5 ms and at most 1 s longer). */
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "lease.h"
#include "home.h"
#include "places.h"
#include "pool_private.h"
#include "server.h"
#include "proxy/context/worker.h"

static_assert((int)PROXY_WORKERS_MAX <= (int)LIMIT_WORKERS_MAX, "each worker has a bit");

/* A question, and its answer: a server that moves, or none; or only the news that a token is free. */
struct offer {
    struct loop_msg msg;
    struct worker *from; /* who asked */
    char key[POOL_KEY_MAX];
    char node[TOPO_NAME_MAX];
    struct server *server;
    bool answer_due;            /* it was asked for */
    bool for_home;              /* only one that is nobody's home (home.h) */
    struct params_ref *welcome; /* of its group; with an answer, too, that brings no server */
    usec_t proven;              /* of that welcome: struct group_role */
    struct role_defaults defaults;
    struct primary_defaults on_primary;
};

static struct pool_group *find_group(struct worker *w, const char *key)
{
    struct pool_group *g = NULL;
    HASH_FIND_STR(w->pools.groups, key, g);
    return g;
}

static struct pool *find_pool(struct worker *w, const char *key, const char *node)
{
    const struct pool_group *g = find_group(w, key);
    for (int i = 0; g && i < POOL_SLOTS; i++)
        if (g->pools[i] && strcmp(g->pools[i]->name, node) == 0)
            return g->pools[i];
    return NULL;
}

/* -- the same pool on another worker -------------------------------------------------------------------------------- */

static void on_server(struct offer *o, struct pool *p)
{
    struct err e;
    if (server_attach(o->server, p, &e) < 0) {
        server_close(o->server, "could not be handed over");
        return;
    }
    list_remove(&p->idle, &o->server->node);
    o->server->state = SERVER_CANCELING;
    list_push_front(&p->busy, &o->server->node);
    /* Clients that waited for the welcome go on at once, and must not find the server idle. */
    pool_welcome_offered(p->group, o->welcome, o->proven);
    if (o->server->state == SERVER_CANCELING)
        pool_release(p, o->server);
    /* The giver has cleared this worker's bit, and more clients may wait. */
    if (!list_empty(&p->waiters) && list_empty(&p->idle))
        pool_grow(p);
}

static void on_answer(struct loop_msg *m, struct loop *on)
{
    struct offer *o = CONTAINER_OF(m, struct offer, msg);
    struct worker *w = on->data;
    struct pool *p = find_pool(w, o->key, o->node);
    if (!p) { /* shutting down: the groups are gone */
        if (o->server)
            server_destroy(o->server);
        params_unref(o->welcome);
        equal_defaults_forget(&o->on_primary);
        role_defaults_forget(&o->defaults);
        free(o);
        return;
    }
    if (o->answer_due)
        p->asked--;
    role_defaults_adopt(&p->group->defaults, &o->defaults);
    equal_defaults_adopt(&p->group->on_primary, &o->on_primary);
    if (o->server)
        on_server(o, p);
    else if (!o->answer_due)
        pool_kick(p); /* a token came free elsewhere */
    else if (o->welcome)
        pool_welcome_offered(p->group, o->welcome, o->proven);
    params_unref(o->welcome);
    equal_defaults_forget(&o->on_primary);
    role_defaults_forget(&o->defaults);
    free(o);
}

static void take_welcome(struct offer *o, const struct pool_group *g)
{
    o->welcome = params_take(g->welcome);
    o->proven = g->role.proven;
    role_defaults_adopt(&o->defaults, &g->defaults);
    equal_defaults_adopt(&o->on_primary, &g->on_primary);
}

static void give(struct offer *o, struct pool *p, struct server *s)
{
    struct worker *to = o->from;
    o->msg.run = on_answer;
    o->server = s;
    if (s) {
        take_welcome(o, p->group);
        server_detach(s);
    }
    loop_post(&to->loop, &o->msg);
}

/* Returns an idle connection that can move to another worker, or NULL. */
static struct server *find_spare(const struct pool *p, bool for_home)
{
    struct server *s = list_empty(&p->waiters) ? home_spare(p, for_home) : NULL;
    if (!s || reservation_delays(s, NULL) || places_clogged(p))
        return NULL;
    return pool_keeps(s, worker_now()) && s->in.n == 0 && stream_kept(&s->st) == 0 ? s : NULL;
}

static void on_question(struct loop_msg *m, struct loop *on)
{
    struct offer *o = CONTAINER_OF(m, struct offer, msg);
    struct worker *w = on->data;
    struct pool *p = find_pool(w, o->key, o->node);
    if (w->life.stopping) {
        free(o);
        return;
    }
    struct server *s = p ? find_spare(p, o->for_home) : NULL;
    const struct pool_group *g = find_group(w, o->key);
    if (!s && g)
        take_welcome(o, g);
    give(o, p, s);
}

static struct offer *offer_new(const char *key, const char *node, struct worker *from)
{
    struct offer *o = calloc(1, sizeof(*o));
    if (!o)
        return NULL;
    o->from = from;
    str_copy(o->node, sizeof(o->node), node);
    str_copy(o->key, sizeof(o->key), key);
    return o;
}

static uint64_t own_bit(const struct pool *p)
{
    return UINT64_C(1) << p->group->w->id;
}

/* Sets or clears the bit of this worker. All workers read the word, so it is seldom written. */
static void set_own_bit(const struct pool *p, _Atomic uint64_t *workers, bool on)
{
    const bool was_on = (atomic_load(workers) & own_bit(p)) != 0;
    if (on && !was_on)
        atomic_fetch_or(workers, own_bit(p));
    else if (!on && was_on)
        atomic_fetch_and(workers, ~own_bit(p));
}

/* Clears the bit of a worker. Returns false if another thread was first. */
static bool take_bit(_Atomic uint64_t *workers, int id)
{
    return (atomic_fetch_and(workers, ~(UINT64_C(1) << id)) >> id & 1) != 0;
}

static usec_t wanted_since(const struct pool *p, int id)
{
    return atomic_load_explicit(&p->limit->wanted_since[id], memory_order_relaxed);
}

static void set_wanted_since(const struct pool *p)
{
    atomic_store_explicit(&p->limit->wanted_since[p->group->w->id],
                          pool_demand_since(p, worker_now()), memory_order_relaxed);
}

/* Returns the other worker whose first client has waited longest, or -1. */
static int longest_waiting(const struct pool *p)
{
    int best = -1;
    for (uint64_t rest = atomic_load(&p->limit->wanted) & ~own_bit(p); rest; rest &= rest - 1) {
        const int id = __builtin_ctzll(rest);
        if (best < 0 || wanted_since(p, id) < wanted_since(p, best))
            best = id;
    }
    return best;
}

usec_t pool_waits_since(const struct pool *p, usec_t now)
{
    const int other = longest_waiting(p);
    const usec_t mine = p->full ? pool_demand_since(p, now) : now;
    const usec_t theirs = other >= 0 ? wanted_since(p, other) : now;
    return mine < theirs ? mine : theirs;
}

/* Returns an offer for the worker whose turn it is, which the caller must give; else NULL. */
static struct offer *offer_for_next(const struct pool *p)
{
    const struct proxy *x = p->group->w->proxy;
    const usec_t now = worker_now();
    for (int tries = 0, to; tries < x->n_workers && (to = longest_waiting(p)) >= 0; tries++) {
        const struct poolpolicy_waits waits = {.mine = now - pool_demand_since(p, now),
                                               .theirs = now - wanted_since(p, to)};
        if (!list_empty(&p->waiters) && !poolpolicy_hands_over(waits))
            break;
        struct offer *o = offer_new(p->group->key, p->name, x->workers[to]);
        if (!o || take_bit(&p->limit->wanted, to))
            return o;
        free(o);
    }
    return NULL;
}

static void on_reminder(struct loop_msg *m, struct loop *on);

/* Reminds one of these workers that has an idle connection. Without memory, the janitor repeats it. */
static void remind_one(const struct pool *p, uint64_t among)
{
    struct worker *w = p->group->w;
    uint64_t rest = w->life.stopping ? 0 : atomic_load(&p->limit->idle) & among;
    while (rest && !take_bit(&p->limit->idle, __builtin_ctzll(rest)))
        rest &= rest - 1;
    struct offer *o = rest ? offer_new(p->group->key, p->name, w) : NULL;
    if (!o)
        return;
    o->msg.run = on_reminder;
    loop_post(&w->proxy->workers[__builtin_ctzll(rest)]->loop, &o->msg);
}

static void on_reminder(struct loop_msg *m, struct loop *on)
{
    struct offer *o = CONTAINER_OF(m, struct offer, msg);
    struct worker *w = on->data;
    struct pool *p = w->life.stopping ? NULL : find_pool(w, o->key, o->node);
    struct server *s;
    free(o);
    if (!p)
        return;
    while ((s = find_spare(p, false)) != NULL && (o = offer_for_next(p)) != NULL)
        give(o, p, s);
    /* A worker that has nothing to give leaves its bit cleared, so the reminders come to an end. */
    if (s)
        pool_announce(p);
    else if (atomic_load(&p->limit->wanted) != 0)
        remind_one(p, ~own_bit(p));
}

void pool_announce(struct pool *p)
{
    if (UNLIKELY(atomic_load(&p->limit->wanted) & own_bit(p)) && pool_demand(p) == 0)
        set_own_bit(p, &p->limit->wanted, false);
    if (p->group->w->proxy->n_workers == 1)
        return;
    const bool has_spare = !list_empty(&p->idle) && list_empty(&p->waiters);
    set_own_bit(p, &p->limit->idle, has_spare);
    if (has_spare && UNLIKELY(atomic_load(&p->limit->wanted) & ~own_bit(p)))
        remind_one(p, own_bit(p));
}

void pool_queue_advanced(struct pool *p)
{
    if (list_empty(&p->waiters)) {
        limit_unclaim(&p->claim);
        pool_announce(p);
    } else if (atomic_load(&p->limit->wanted) & own_bit(p)) {
        set_wanted_since(p);
    }
}

/* No bit tells which worker has a welcome, or a connection that is nobody's home. */
static void ask_all(struct pool *p, bool for_home)
{
    struct worker *w = p->group->w;
    if (p->asked > 0)
        return;
    for (int i = 0; i < w->proxy->n_workers; i++) {
        struct worker *other = w->proxy->workers[i];
        struct offer *o = other == w ? NULL : offer_new(p->group->key, p->name, w);
        if (!o)
            continue;
        o->answer_due = true;
        o->for_home = for_home;
        o->msg.run = on_question;
        loop_post(&other->loop, &o->msg);
        p->asked++;
    }
}

void pool_ask_others(struct pool *p)
{
    const bool for_home = home_wanted_only(p); /* then nobody gives up a home: it is only asked */
    if (!for_home) {
        set_wanted_since(p);
        set_own_bit(p, &p->limit->wanted, true);
    }
    if (for_home || !p->group->welcome)
        ask_all(p, for_home);
    else
        remind_one(p, ~own_bit(p));
}

bool pool_offer_away(struct pool *p, struct server *s)
{
    /* It has just logged in for a certain client of this worker. */
    if ((s->login_settings && s->links == 0 && !list_empty(&p->waiters)) || places_clogged(p))
        return false;
    struct offer *o = offer_for_next(p);
    if (!o)
        return false;
    list_remove(&p->busy, &s->node);
    s->state = SERVER_IDLE;
    list_push_front(&p->idle, &s->node);
    give(o, p, s);
    /* The clients of this worker may have counted on that connection. */
    if (!list_empty(&p->waiters))
        pool_grow(p);
    return true;
}

/* -- other pools below a shared limit ------------------------------------------------------------------------------- */

bool pool_shares(const struct pool *p, const struct limit *at)
{
    for (int i = 0; i < LIMIT_SHARED_NR; i++)
        if (p->limit->shared[i] == at)
            return true;
    return false;
}

/* Closes the idle server that was unused for longest, of all pools below the limit that can spare one for this pool. */
static bool evict_here(struct worker *w, const struct limit *at, const struct limit *of)
{
    const usec_t now = worker_now();
    struct server *best = NULL;
    LIST_FOR_EACH (n, &w->pools.all) {
        const struct pool *p = LIST_ENTRY(n, struct pool, all);
        if (p->limit == of || pool_demand(p) > 0 || (at && !pool_shares(p, at)))
            continue;
        struct list_node *last = list_last(&p->idle);
        struct server *s = last ? LIST_ENTRY(last, struct server, node) : NULL;
        if (!s || role_spares(s))
            continue;
        const struct poolpolicy_claim c = {.mine = limit_servers(p->limit),
                                           .theirs = limit_servers(of),
                                           .held_for = now - s->connected_at,
                                           .idle_for = now - s->last_used};
        if (poolpolicy_yields(&c) && (!best || s->last_used < best->last_used))
            best = s;
    }
    if (best)
        server_close(best, "idle, and its place is needed by another pool");
    return best != NULL;
}

/* Goes round the workers until one has closed a server, and back. */
struct eviction {
    struct loop_msg msg;
    struct worker *from;
    struct limit *at;
    struct limit *of; /* a reference to the pool that needs room */
    char key[POOL_KEY_MAX];
    char node[TOPO_NAME_MAX];
};

static void on_eviction(struct loop_msg *m, struct loop *on)
{
    struct eviction *v = CONTAINER_OF(m, struct eviction, msg);
    struct worker *w = on->data;
    struct proxy *x = w->proxy;
    if (w == v->from) {
        struct pool *p = find_pool(w, v->key, v->node);
        if (p)
            p->evicting = false;
        limit_unref(v->of);
        free(v);
        return;
    }
    const bool done = w->life.stopping || evict_here(w, v->at, v->of);
    struct worker *next = done ? v->from : x->workers[(w->id + 1) % x->n_workers];
    loop_post(&next->loop, &v->msg);
}

/* at: the limit that is full, or NULL for the descriptors of the process. */
static void evict(struct pool *p, struct limit *at)
{
    struct worker *w = p->group->w;
    struct proxy *x = w->proxy;
    if (p->evicting)
        return;
    p->evicting = true; /* closing one kicks pools */
    const bool done = evict_here(w, at, p->limit);
    p->evicting = false;
    if (done || x->n_workers == 1)
        return;
    struct eviction *v = calloc(1, sizeof(*v));
    if (!v)
        return;
    *v = (struct eviction){.from = w, .at = at, .of = limit_ref(p->limit)};
    v->msg.run = on_eviction;
    str_copy(v->key, sizeof(v->key), p->group->key);
    str_copy(v->node, sizeof(v->node), p->name);
    p->evicting = true;
    loop_post(&x->workers[(w->id + 1) % x->n_workers]->loop, &v->msg);
}

void pool_make_room(struct pool *p)
{
    if (p->claim.at)
        evict(p, p->claim.at);
}

void pool_free_descriptor(struct pool *p)
{
    evict(p, NULL);
}

static bool has_room(const struct limit *at)
{
    const int max = limit_max(at);
    return max == 0 || limit_servers(at) < max;
}

static void copy_claimant(const struct limit_claim *c, void *arg)
{
    const struct pool *p =
        c->owner; /* its names do not change; it is not freed while it has a claim */
    struct offer *o = arg;
    o->from = p->group->w;
    str_copy(o->node, sizeof(o->node), p->name);
    str_copy(o->key, sizeof(o->key), p->group->key);
}

void pool_wake_claimants(struct pool *p)
{
    for (int i = 0; limits_claimed(p->limit) && i < LIMIT_SHARED_NR; i++) {
        if (!has_room(p->limit->shared[i]))
            continue;
        struct offer *o = offer_new("", "", p->group->w);
        if (o && limit_oldest(p->limit->shared[i], p->limit, copy_claimant, o))
            give(o, p, NULL);
        else
            free(o);
    }
    /* Another worker's clients of the same pool may wait for the token, too. */
    const int to = longest_waiting(p);
    if (pool_demand(p) > 0 || to < 0)
        return;
    struct offer *o = offer_new(p->group->key, p->name, p->group->w->proxy->workers[to]);
    if (o)
        give(o, p, NULL);
}

struct rival {
    usec_t since;
    int servers;
};

static void copy_rival(const struct limit_claim *c, void *arg)
{
    struct rival *r = arg;
    r->since = c->since;
    r->servers = limit_servers(c->pool);
}

bool pool_yields(struct pool *p, const struct server *s)
{
    const usec_t now = worker_now();
    for (int i = 0; i < LIMIT_SHARED_NR; i++) {
        struct limit *at = p->limit->shared[i];
        struct rival r = {0};
        if (has_room(at) || !limit_oldest(at, p->limit, copy_rival, &r))
            continue;
        const struct poolpolicy_claim c = {.mine = limit_servers(p->limit),
                                           .theirs = r.servers,
                                           .waiting = pool_demand(p) > 0,
                                           .my_since = pool_demand_since(p, now),
                                           .their_since = r.since,
                                           .held_for = now - s->connected_at};
        if (poolpolicy_yields(&c))
            return true;
    }
    return false;
}
