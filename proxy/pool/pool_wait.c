/* Who gets a server: checkout and release, the queue, logins, and what a failed login means for those that wait. */
#include <limits.h>
#include <string.h>

#include "replication/base/bug.h"
#include "holds.h"
#include "home.h"
#include "lease.h"
#include "pool_private.h"
#include "pooled_sample.h"
#include "server.h"
#include "proxy/context/worker.h"
#include "places.h"

enum { BEST_OF = 64 };

static const char *const UNFIT = "has marks of other sessions that a waiting client must not get";

static int suits(const struct lease *l, const struct server *s)
{
    return l->ops->suits(l, s);
}

/* The primary refuses the key. Clients share the servers that there are, on whatever worker. */
static bool must_share(const struct pool *p)
{
    return UNLIKELY(p->group->role.key == ROLE_KEY_REFUSED) && !pool_needs_welcome(p) &&
           limit_servers(p->limit) > 0;
}

static enum second_choice_verdict decide_for(const struct lease *l, const struct server *s)
{
    const enum second_choice_verdict verdict = second_choice_decide(l, s);
    return UNLIKELY(verdict == CHOICE_REPLACE) && must_share(s->pool) ? CHOICE_PASS : verdict;
}

/* -- the window --------------------------------------------------------------------------------------------------- */

static const usec_t ENDING_MAX = 250 * USEC_PER_MS;

/* Returns the first idle connection that is not reserved, or else the one with the oldest reservation. */
static struct server *next_to_offer(const struct pool *p)
{
    struct server *oldest = NULL;
    LIST_FOR_EACH (n, &p->idle) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (LIKELY(!reservation_excludes(s, NULL)))
            return s;
        if (!oldest || s->last_used < oldest->last_used)
            oldest = s;
    }
    BUG_ON(!oldest);
    return oldest;
}

/* Holds have become long, or the window has grown: idle servers are offered again, and logins may begin. */
static void on_recheck(uv_timer_t *t)
{
    struct pool *p = t->data;
    size_t left = p->withheld >= WITHHELD_RESERVED ? p->idle.count : 0;
    p->withheld = WITHHELD_NOTHING;
    for (; left > 0; left--) {
        if (list_empty(&p->waiters) || list_empty(&p->idle) || p->withheld >= WITHHELD_RESERVED)
            break;
        struct server *s = next_to_offer(p);
        /* The cut message is most likely the error with which its backend ends. */
        if (s->in.n > 0) {
            server_close(s, "sent a message while idle");
            continue;
        }
        list_remove(&p->idle, &s->node);
        s->state = SERVER_CANCELING;
        list_push_front(&p->busy, &s->node);
        pool_release(p, s);
    }
    pool_kick(p);
}

/* The timer is left to run out, so a queue starts it once in WINDOW_RECHECK_MS and not for each request. */
static void withhold(struct pool *p, enum pool_withheld what)
{
    if (p->withheld == WITHHELD_NOTHING)
        uv_timer_start(&p->recheck, on_recheck, WINDOW_RECHECK_MS, 0);
    if (what > p->withheld)
        p->withheld = what;
}

void pool_offer_idle_soon(struct pool *p)
{
    withhold(p, WITHHELD_RESERVED);
}

/* Returns how many connections only await the COMMIT of a transaction that has lent its reads, or
 * their defaults. */
static size_t count_ending(const struct pool *p)
{
    const usec_t since = worker_now() - ENDING_MAX;
    size_t count = 0;
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        count += s->state == SERVER_CLEANING && s->clean == CLEAN_ENDS && s->pl.n == 1 &&
                 (s->own_defaults.incoming ? s->own_defaults.asked_at > since
                                           : s->tx == 'T' && !s->discard && s->last_used > since);
    }
    return count;
}

/* A waiter that an idle or soon released server will serve needs no login. The welcome always needs one. */
static bool window_allows_login(struct pool *p)
{
    if (pool_needs_welcome(p) && list_empty(&p->login))
        return true;
    if ((p->withheld != WITHHELD_IDLE || list_empty(&p->idle)) &&
        p->login.count < holds_logins(p) && p->login.count + count_ending(p) < pool_demand(p))
        return true;
    withhold(p, WITHHELD_LOGIN);
    return false;
}

/* -- logins ------------------------------------------------------------------------------------------------------- */

static bool wants(const struct pool *p, usec_t now)
{
    if (p->group->w->life.stopping || p->group->paused)
        return false;
    if (p->group->replication) /* a server that logs in has its client */
        return pool_demand(p) > 0;
    return p->login.count < pool_demand(p) && now >= p->retry_at && !must_share(p);
}

/* No idle connection suits the first waiter, and the pool is full: one of them makes way. */
static bool make_way(struct pool *p)
{
    struct list_node *n = list_first(&p->waiters), *last = list_last(&p->idle);
    if (!n || !last || !list_empty(&p->login) || places_clogged(p))
        return false;
    const struct lease *l = lease_at(n);
    struct server *s = LIST_ENTRY(last, struct server, node);
    if (s->home_of || decide_for(l, s) != CHOICE_REPLACE)
        return false;
    server_close(s, UNFIT);
    return true;
}

/* A login that must be proven may take one more than pool_size for a moment: the servers that there are may all be busy. */
static int capacity(const struct pool *p, usec_t waited)
{
    const struct poolpolicy_size size = pool_sizes(p);
    const bool proves = p->group->role.prove_after && pool_needs_welcome(p);
    return poolpolicy_capacity(&size, waited) + (proves ? 1 : 0);
}

/* It is made for whoever has waited for longest, and for nobody after that. */
static void belongs_to_first(struct server *s)
{
    struct list_node *first = list_first(&s->pool->waiters);
    BUG_ON(!first);
    struct lease *l = lease_at(first);
    wait_end(&l->wait);
    s->lease = l;
    l->ops->linked(l, s);
}

static struct params_ref *login_settings_for(const struct lease *l)
{
    return l->ops->login_settings ? l->ops->login_settings(l) : NULL;
}

static bool has_login_with(const struct pool *p, const struct params_ref *settings)
{
    LIST_FOR_EACH (n, &p->login)
        if (LIST_ENTRY(n, struct server, node)->login_settings == settings)
            return true;
    return false;
}

/* The next login is for the first waiter that none of the running ones will serve. */
static struct params_ref *next_login_settings(const struct pool *p)
{
    size_t ahead = p->login.count;
    if (pool_needs_welcome(p) && !has_login_with(p, NULL))
        return NULL;
    LIST_FOR_EACH (n, &p->waiters) {
        struct params_ref *settings = login_settings_for(lease_at(n));
        if (ahead == 0 || !has_login_with(p, settings))
            return settings;
        ahead--;
    }
    return NULL;
}

/* Returns how many waiters have a place, but no connection that is under way. */
static int count_unserved(const struct pool *p)
{
    return places_for_waiters(p) + pool_needs_welcome(p) - (int)(p->login.count + p->idle.count);
}

/* Without a descriptor, a pool makes do with the connections that it has. A replica's pool that has
 * none lets another node serve its reads. */
static bool can_await_descriptor(const struct pool *p)
{
    const struct topology *t = worker_topo(p->group->w, p->group->cluster);
    return limit_servers(p->limit) > 0 || (t && t->writer == p->node);
}

void pool_grow(struct pool *p)
{
    const usec_t now = worker_now();
    const usec_t since = pool_demand_since(p, now);
    struct limit *full = NULL;
    bool opened = false;
    while (wants(p, now)) {
        struct err e;
        const bool beside = places_want_side_login(p);
        if (!beside && !pool_needs_welcome(p) && places_for_waiters(p) == 0) {
            full = p->limit;
            break;
        }
        /* A pool that is at a limit goes on asking for its share. */
        if (!beside && (!p->full || p->withheld == WITHHELD_IDLE || opened) &&
            !window_allows_login(p))
            break;
        full = limit_take(p->limit, beside ? INT_MAX : capacity(p, now - since), since);
        if (full)
            break;
        struct params_ref *settings = next_login_settings(p);
        struct server *s = server_open(p, &e);
        if (!s) {
            limit_give(p->limit);
            if (e.code != ERR_LIMIT || !can_await_descriptor(p)) {
                pool_login_failed(p, &e);
                return;
            }
            if (limit_servers(p->limit) == 0)
                pool_free_descriptor(p);
            full = p->limit;
            break;
        }
        s->login_settings = params_take(settings);
        opened = true;
        limit_update_need(p->limit, (int)p->group->conf.pool_size, 0);
        if (p->group->replication)
            belongs_to_first(s);
    }
    p->full = full;
    if (!full || full == p->limit) {
        limit_unclaim(&p->claim);
    } else {
        const bool fresh = p->claim.at != full;
        limit_claim(&p->claim, full, since);
        if (fresh)
            pool_make_room(p);
        if (long_readers_ask(p, count_unserved(p), now))
            withhold(p, WITHHELD_LOGIN);
    }
    if ((full || (must_share(p) && !list_empty(&p->waiters))) && list_empty(&p->login) &&
        !(full == p->limit && make_way(p)))
        pool_ask_others(p);
}

void pool_kick(struct pool *p)
{
    if (pool_demand(p) > 0 || p->claim.at)
        pool_grow(p);
    pool_wake_claimants(p);
    pool_announce(p);
}

/* -- checkout ------------------------------------------------------------------------------------------------------ */

bool pool_keeps(const struct server *s, usec_t now)
{
    const struct poolpolicy_server life = {
        .now = now,
        .connected_at = s->connected_at,
        .lifetime = poolpolicy_lifetime(s->pool->group->conf.server_lifetime, s->jitter)};
    if (!pool_recalls(s) && home_keeps(s) && (s->home_of || !poolpolicy_life_over(&life)))
        return true;
    if (!pool_recalls(s) && server_current(s) && list_empty(&s->pool->waiters) &&
        roles_pending(s->pool->group)) /* whoever takes it looks again */
        return true;
    if (!pool_recalls(s) && home_keeps(s) && pool_shutdown_waits(s->pool))
        return true;
    return role_spares(s);
}

bool pool_recalls(const struct server *s)
{
    return s->pool->group->paused || pool_close_needed(s);
}

static int rank(const struct lease *l, const struct server *s)
{
    return UNLIKELY(reservation_excludes(s, l)) ? LEASE_UNFIT - 1 : suits(l, s);
}

/* The idle server that suits best; of equals the one used last, whose backend is warm. Looking at BEST_OF costs far less than
 * the reset of another session's server, whose owner then takes the next one's. */
static struct server *best_idle(const struct pool *p, const struct lease *l)
{
    if (list_empty(&p->idle))
        return NULL;
    struct server *best = LIST_ENTRY(list_first(&p->idle), struct server, node);
    int score = -1, left = BEST_OF;
    if (rank(l, best) >= LEASE_BEST)
        return best;
    best = l->last;
    if (best && best->pool == p && best->state == SERVER_IDLE && suits(l, best) >= LEASE_BEST)
        return best;
    best = NULL;
    for (struct list_node *n = list_first(&p->idle); n && left-- > 0; n = list_next(&p->idle, n)) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        const int now = rank(l, s);
        /* An unfit one is closed, so rather take one whose session has gone. */
        if (now > score || (now == LEASE_UNFIT && score == now && !s->last_of)) {
            best = s;
            score = now;
        }
        if (score >= LEASE_BEST)
            break;
    }
    return best;
}

size_t pool_wanted(const struct pool *p)
{
    const size_t n = pool_demand(p);
    return n > 0 ? n
                 : atomic_load_explicit(&p->limit->wanted, memory_order_relaxed) != 0 ||
                       limits_claimed(p->limit);
}

bool pool_wants_back(const struct server *s)
{
    return pool_recalls(s) || pool_wanted(s->pool) > 0;
}

bool pool_take_back(struct pool *p)
{
    const usec_t now = worker_now();
    struct lease *most = NULL;
    usec_t longest = -1;
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        const bool in_use = s->state == SERVER_LINKED && !s->parked;
        const usec_t idle = in_use ? s->lease->ops->spares(s->lease, now) : -1;
        if (idle > longest) {
            longest = idle;
            most = s->lease;
        }
    }
    if (most)
        most->ops->give_back(most);
    return most != NULL;
}

static bool has_reserved(const struct pool *p, const struct lease *l)
{
    return UNLIKELY(l->reservation.held) && l->last && l->last->pool == p &&
           l->last->state == SERVER_IDLE;
}

static struct server *choose(struct pool *p, const struct lease *l)
{
    if (has_reserved(p, l))
        return l->last;
    return p->n_homes ? home_choose(p, l) : best_idle(p, l);
}

bool pool_checkout(struct pool *p, struct lease *l)
{
    struct server *s;
    /* Nobody overtakes the clients that the window holds back. */
    if (!list_empty(&p->idle) && !has_reserved(p, l) &&
        ((p->withheld == WITHHELD_IDLE && !list_empty(&p->waiters)) || !holds_admit(p)) &&
        !(l->may_pass && places_clogged(p))) {
        withhold(p, WITHHELD_IDLE);
        pool_wait(p, l);
        return false;
    }
    if (UNLIKELY(p->group->uses_sequences) && !choose(p, l) &&
        limit_servers(p->limit) >= p->group->conf.pool_size)
        (void)pool_take_back(p);
    while ((s = choose(p, l)) != NULL) {
        const bool usable =
            (l->home == s ? server_current(s) : server_usable(s)) && !pool_close_needed(s);
        if ((usable || role_spares(s)) && s->in.n == 0) {
            const enum second_choice_verdict verdict = decide_for(l, s);
            if (UNLIKELY(verdict == CHOICE_REPLACE))
                server_close(s, UNFIT);
            else if (UNLIKELY(verdict == CHOICE_PASS))
                withhold(p, WITHHELD_RESERVED);
            if (UNLIKELY(verdict != CHOICE_TAKE))
                break;
            if (UNLIKELY(!places_take(s, l))) {
                withhold(p, WITHHELD_IDLE);
                break;
            }
            server_link(s, l);
            pool_announce(p);
            return true;
        }
        server_close(s, "its node changed");
    }
    if (!s && !p->n_homes && !list_empty(&p->idle))
        withhold(p, WITHHELD_RESERVED);
    pool_wait(p, l);
    return false;
}

void pool_wait(struct pool *p, struct lease *l)
{
    l->at = p;
    wait_begin(&l->wait, WAIT_CONNECTION, &p->waiters);
    pool_grow(p);
}

/* Returns the waiter that gets the idle connection. Without one, the connection is closed, or is
 * offered again behind the other idle ones. */
static struct lease *choose_waiter(struct lease *first, struct server *s)
{
    struct pool *p = s->pool;
    const enum second_choice_verdict verdict = decide_for(first, s);
    if (LIKELY(verdict == CHOICE_TAKE))
        return first;
    if (verdict == CHOICE_REPLACE) {
        server_close(s, UNFIT);
        return NULL;
    }
    struct lease *next = second_choice_next(first, s);
    if (!next) {
        list_remove(&p->idle, &s->node);
        list_push_back(&p->idle, &s->node);
        withhold(p, WITHHELD_RESERVED);
    }
    return next;
}

void pool_release(struct pool *p, struct server *s)
{
    BUG_ON(s->state != SERVER_CANCELING || s->lease);
    if (UNLIKELY(equal_defaults_on_release(s) || pooled_sample_on_release(s)))
        return;
    if (!pool_keeps(s, s->last_used) ||
        UNLIKELY(pool_too_many(p) && !s->home_of && !role_spares(s))) {
        server_close(s, "it is not to be used again");
        return;
    }
    if (UNLIKELY(limits_claimed(p->limit)) && pool_yields(p, s) && !role_spares(s)) {
        server_close(s, "another pool needs its connection slot");
        return;
    }
    if (UNLIKELY(atomic_load_explicit(&p->limit->wanted, memory_order_relaxed) != 0) &&
        !reservation_delays(s, NULL) && pool_offer_away(p, s))
        return;
    list_remove(&p->busy, &s->node);
    s->state = SERVER_IDLE;
    list_push_front(&p->idle, &s->node);
    if (list_empty(&p->waiters)) {
        pool_announce(p);
        return;
    }
    const bool clogged = places_clogged(p);
    struct lease *l = UNLIKELY(clogged) ? places_first_to_pass(p) : NULL;
    if (clogged ? !l : !holds_admit(p)) {
        withhold(p, WITHHELD_IDLE);
        return;
    }
    l = l ? l : home_first_waiter(p, s);
    if (UNLIKELY(reservation_delays(s, l))) {
        withhold(p, WITHHELD_RESERVED);
        return;
    }
    l = l ? choose_waiter(l, s) : NULL;
    if (!l)
        return;
    if (UNLIKELY(!places_take(s, l))) {
        withhold(p, WITHHELD_IDLE);
        return;
    }
    wait_end(&l->wait);
    server_link(s, l);
    pool_queue_advanced(p);
    l->ops->granted(l, s);
}

/* -- failures ------------------------------------------------------------------------------------------------------ */

static void refuse(struct wait *w, const void *error)
{
    struct lease *l = lease_at(&w->node);
    l->ops->refused(l, error);
}

void pool_refuse_all(struct list *queue, const struct err *e)
{
    wait_end_all(queue, refuse, e);
}

/* A login to a replica that accepts no new connections may hang for server_connect_timeout, and the
 * read would wait as long. */
static bool takes_no_logins(const struct pool *p)
{
    const struct topo_node *n = worker_node(p->group->w, p->group->cluster, p->node);
    return n && n->no_logins;
}

uint64_t pool_avoid_now(struct pool_group *g)
{
    const usec_t now = worker_now();
    for (int i = 0; i < TOPO_NODES_MAX; i++) {
        const struct pool *p = g->avoid >> i & 1 ? g->pools[i] : NULL;
        if (!p || (now >= p->retry_at && !takes_no_logins(p)) || !list_empty(&p->idle) ||
            !list_empty(&p->busy))
            g->avoid &= ~(UINT64_C(1) << i);
    }
    return g->avoid;
}

void pool_back_off(struct pool *p)
{
    p->retry_at = worker_now() + p->group->conf.server_login_retry;
    if (p->node < TOPO_NODES_MAX)
        p->group->avoid |= UINT64_C(1) << p->node;
}

/* The node is full, although we thought otherwise: so many as there are now must do until it has told its limit. */
static void learn_budget(const struct pool *p)
{
    struct limit *node = p->limit->shared[LIMIT_NODE];
    const int n = limit_servers(node);
    if (limit_max(node) == 0)
        limit_set_max(node, n > 1 ? n : 1);
}

/* There is no place for the user or the database, and no server to share. Once every node has said so, who logs in hears it. */
static void welcome_crowded(struct pool_group *g, const struct err *e)
{
    const struct pool *next = pool_of_any(g);
    if (next && !(pool_avoid(g) >> next->node & 1))
        pool_want_welcome(g);
    else
        pool_refuse_all(&g->welcome_waiters, e);
}

bool pool_node_is_full(const struct pool *p)
{
    return strcmp(p->last_error.sqlstate, "53300") == 0;
}

void pool_login_failed(struct pool *p, const struct err *e)
{
    const bool full = strcmp(e->sqlstate, "53300") == 0, final = pool_error_is_final(e);
    const struct identity *who = &p->group->role.now;
    const bool none = p->group->role.known && (who->role_limit == 0 || who->database_limit == 0);
    /* Once may mean that a server we closed has not ended yet. */
    const bool still_full = full && pool_node_is_full(p);
    p->last_error = *e;
    pool_back_off(p);
    p->full = NULL;
    limit_unclaim(&p->claim);
    if (full)
        learn_budget(p);
    const struct topology *t = worker_topo(p->group->w, p->group->cluster);
    const bool writer = t && t->writer == p->node;
    /* Pools then take turns as at a limit of tanist's, which also keeps them from trying too often. */
    if (full && writer && limit_note_refusal(p->limit->shared[p->refused_limit], p->retry_at) &&
        !list_empty(&p->waiters))
        p->retry_at = 0;
    const bool told = !p->group->welcome && (writer || p->group->welcome_at == p);
    if (told && (final || (full && none)))
        pool_refuse_all(&p->group->welcome_waiters, e);
    else if (told && still_full && limit_servers(p->limit) == 0)
        welcome_crowded(p->group, e);
    /* A full node, or a key that is outdated: those that wait get one of the servers that there are. */
    const bool serves = (full && (!list_empty(&p->busy) || !list_empty(&p->idle))) ||
                        must_share(p) || (pool_shutdown_waits(p) && limit_servers(p->limit) > 0);
    if ((final && !serves) || !(writer || serves))
        pool_refuse_all(&p->waiters, e);
    else if ((full || serves) && pool_demand(p) > 0)
        pool_ask_others(p);
}

void pool_reroute(struct pool *p)
{
    pool_refuse_all(&p->waiters, NULL);
}
