#include "limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include <uthash.h>

#include "replication/base/bug.h"

enum { KEY_MAX = 512 };

struct entry {
    struct limit limit;
    UT_hash_handle hh;
    size_t name_at; /* of the database or node, in the key */
    /* Only sweep() uses this. */
    bool unused;
    char kind;
    char key[];
};

struct limits {
    uv_mutex_t mutex;
    struct entry *all;       /* under mutex */
    _Atomic uint32_t claims; /* relaxed; how many there are */
};

struct limits *limits_new(void)
{
    struct limits *l = calloc(1, sizeof(*l));
    if (l && uv_mutex_init(&l->mutex) != 0) {
        free(l);
        l = NULL;
    }
    return l;
}

void limits_free(struct limits *l)
{
    if (!l)
        return;
    struct entry *e, *tmp;
    HASH_ITER(hh, l->all, e, tmp)
    {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see through uthash */
        HASH_DEL(l->all, e);
        free(e);
    }
    uv_mutex_destroy(&l->mutex);
    free(l);
}

/* Under the mutex. kind: p pool, u user, d database, n node, r rule; U and D: their clients. The separator cannot occur in names. */
static struct limit *get(struct limits *l, char kind, const char *scope, const char *name)
{
    char key[KEY_MAX];
    const int at = snprintf(key, sizeof(key), "%c\x1f%s\x1f", kind, scope);
    const int n = snprintf(key, sizeof(key), "%c\x1f%s\x1f%s", kind, scope, name);
    struct entry *e;
    BUG_ON(at < 0 || n < 0 || (size_t)n >= sizeof(key));
    HASH_FIND_STR(l->all, key, e);
    if (e)
        return &e->limit;
    e = calloc(1, sizeof(*e) + (size_t)n + 1);
    if (!e)
        return NULL;
    memcpy(e->key, key, (size_t)n + 1);
    e->kind = kind;
    e->name_at = (size_t)at;
    e->limit.of = l;
    list_init(&e->limit.claims);
    HASH_ADD_STR(l->all, key, e);
    return &e->limit;
}

/* Frees the entries of nodes without references. Under the mutex. The count is read once for each node, because it may fall
 * meanwhile: the table is in the order of insertion, where a node precedes its other entries. */
static void sweep(struct limits *l)
{
    struct entry *e, *tmp;
    HASH_ITER(hh, l->all, e, tmp)
    if (e->kind == 'n')
        e->unused = atomic_load_explicit(&e->limit.refs, memory_order_acquire) == 0;
    else
        e->unused = e->limit.node && CONTAINER_OF(e->limit.node, struct entry, limit)->unused;
    HASH_ITER(hh, l->all, e, tmp)
    if (e->unused) {
        BUG_ON(!list_empty(&e->limit.claims));
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see through uthash */
        HASH_DEL(l->all, e);
        free(e);
    }
}

/* Under the mutex. The node is set only once, because others read it without the mutex. */
static struct limit *of_node(struct limit *l, struct limit *node)
{
    if (l && !l->node)
        l->node = node;
    return l;
}

struct limit *limit_ref(struct limit *l)
{
    BUG_ON(atomic_fetch_add_explicit(&l->node->refs, 1, memory_order_relaxed) <= 0);
    return l;
}

void limit_unref(struct limit *l)
{
    if (l)
        BUG_ON(atomic_fetch_sub_explicit(&l->node->refs, 1, memory_order_release) <= 0);
}

struct limit *limits_get(struct limits *l, const struct limit_key *k)
{
    struct limit *node = limits_node(l, k->node);
    if (!node)
        return NULL;
    uv_mutex_lock(&l->mutex);
    struct limit *pool = of_node(get(l, 'p', k->node, k->group), node);
    struct limit *const shared[LIMIT_SHARED_NR] = {
        [LIMIT_USER] = of_node(get(l, 'u', k->node, k->user), node),
        [LIMIT_DB] = of_node(get(l, 'd', k->node, k->database), node),
        [LIMIT_NODE] = node};
    for (int i = 0; pool && i < LIMIT_SHARED_NR; i++) {
        if (!shared[i]) {
            pool = NULL;
            break;
        }
        if (!pool->shared[i]) /* once: others read it without the mutex */
            pool->shared[i] = shared[i];
    }
    uv_mutex_unlock(&l->mutex);
    if (!pool)
        limit_unref(node);
    return pool;
}

struct limit *limits_node(struct limits *l, const char *node)
{
    uv_mutex_lock(&l->mutex);
    struct limit *n = get(l, 'n', "", node);
    if (n)
        atomic_fetch_add_explicit(&n->refs, 1, memory_order_relaxed);
    if (n && !n->node) {
        n->node = n;
        sweep(l);
    }
    uv_mutex_unlock(&l->mutex);
    return n;
}

struct limit *limits_rule(struct limits *l, const char *rule)
{
    uv_mutex_lock(&l->mutex);
    struct limit *r = get(l, 'r', "", rule);
    uv_mutex_unlock(&l->mutex);
    return r;
}

/* Under the mutex; NULL without memory: then nobody is counted. */
static void clients_of(struct limits *l, const char *database, const char *user,
                       struct limit *out[LIMIT_NODE])
{
    out[LIMIT_USER] = get(l, 'U', "", user);
    out[LIMIT_DB] = get(l, 'D', "", database);
}

static void count_clients(struct limit *const of[LIMIT_NODE], int by)
{
    for (int i = 0; i < LIMIT_NODE; i++)
        if (of[i])
            atomic_fetch_add_explicit(&of[i]->servers, by, memory_order_relaxed);
}

int limits_client_comes(struct limits *l, const char *database, const char *user,
                        const int max[LIMIT_NODE])
{
    struct limit *of[LIMIT_NODE];
    int full = LIMIT_NODE;
    uv_mutex_lock(&l->mutex);
    clients_of(l, database, user, of);
    for (int i = 0; i < LIMIT_NODE && full == LIMIT_NODE; i++)
        if (max[i] > 0 && of[i] && limit_servers(of[i]) >= max[i])
            full = i;
    if (full == LIMIT_NODE)
        count_clients(of, 1);
    uv_mutex_unlock(&l->mutex);
    return full;
}

void limits_client_goes(struct limits *l, const char *database, const char *user)
{
    struct limit *of[LIMIT_NODE];
    uv_mutex_lock(&l->mutex);
    clients_of(l, database, user, of);
    count_clients(of, -1);
    uv_mutex_unlock(&l->mutex);
}

int limits_clients_of(struct limits *l, const char *database, const char *user)
{
    struct limit *of[LIMIT_NODE];
    uv_mutex_lock(&l->mutex);
    clients_of(l, database, user ? user : "", of);
    const int of_database = of[LIMIT_DB] ? limit_servers(of[LIMIT_DB]) : 0;
    const int of_user = user && of[LIMIT_USER] ? limit_servers(of[LIMIT_USER]) : of_database;
    uv_mutex_unlock(&l->mutex);
    return of_user < of_database ? of_user : of_database;
}

int limits_clients(struct limits *l)
{
    struct entry *e, *tmp;
    int n = 0;
    uv_mutex_lock(&l->mutex);
    HASH_ITER(hh, l->all, e, tmp)
    n += e->kind == 'D' ? limit_servers(&e->limit) : 0;
    uv_mutex_unlock(&l->mutex);
    return n;
}

int limits_servers(struct limits *l, const char *database)
{
    struct entry *e, *tmp;
    int n = 0;
    uv_mutex_lock(&l->mutex);
    HASH_ITER(hh, l->all, e, tmp)
    if (e->kind == 'd' && (!database || strcmp(e->key + e->name_at, database) == 0))
        n += limit_servers(&e->limit);
    uv_mutex_unlock(&l->mutex);
    return n;
}

/* -- tokens ------------------------------------------------------------------------------------------------------- */

/* One of l, leaving `keep` for others. max 0: no limit. */
static bool take_one(struct limit *l, int max, int keep)
{
    int n = limit_servers(l);
    while (max == 0 || n + keep < max)
        if (atomic_compare_exchange_weak_explicit(&l->servers, &n, n + 1, memory_order_relaxed,
                                                  memory_order_relaxed))
            return true;
    return false;
}

static void give_one(struct limit *l)
{
    BUG_ON(atomic_fetch_sub_explicit(&l->servers, 1, memory_order_relaxed) <= 0);
}

static struct limit *take_all(struct limit *l, int capacity, const int keep[LIMIT_SHARED_NR])
{
    if (!take_one(l, capacity, 0))
        return l;
    for (int i = 0; i < LIMIT_SHARED_NR; i++) {
        if (take_one(l->shared[i], limit_max(l->shared[i]), keep[i]))
            continue;
        struct limit *full = l->shared[i];
        while (i-- > 0)
            give_one(l->shared[i]);
        give_one(l);
        return full;
    }
    limit_ref(l);
    return NULL;
}

/* Older claims of others: they come first. Under the mutex. */
static int older(const struct limit *at, const struct limit *pool, usec_t since)
{
    int n = 0;
    LIST_FOR_EACH (i, &at->claims) {
        const struct limit_claim *c = LIST_ENTRY(i, struct limit_claim, node);
        n += c->pool != pool && c->since < since;
    }
    return n;
}

struct limit *limit_take(struct limit *l, int capacity, usec_t since)
{
    int keep[LIMIT_SHARED_NR] = {0};
    BUG_ON(capacity < 1);
    if (LIKELY(!limits_claimed(l)))
        return take_all(l, capacity, keep);
    uv_mutex_lock(&l->of->mutex);
    for (int i = 0; i < LIMIT_SHARED_NR; i++)
        keep[i] = older(l->shared[i], l, since);
    struct limit *full = take_all(l, capacity, keep);
    uv_mutex_unlock(&l->of->mutex);
    return full;
}

void limit_give(struct limit *l)
{
    for (int i = 0; i < LIMIT_SHARED_NR; i++)
        give_one(l->shared[i]);
    give_one(l);
    limit_unref(l);
}

bool limit_note_refusal(struct limit *l, usec_t until)
{
    const int servers = limit_servers(l);
    atomic_store_explicit(&l->refused_until, until, memory_order_relaxed);
    atomic_store_explicit(&l->refused_above, servers, memory_order_relaxed);
    return servers > 0;
}

void limit_expire_refusal(struct limit *l, usec_t now)
{
    if (atomic_load_explicit(&l->refused_above, memory_order_relaxed) > 0 &&
        now >= atomic_load_explicit(&l->refused_until, memory_order_relaxed))
        atomic_store_explicit(&l->refused_above, 0, memory_order_relaxed);
}

static int recorded_need(const struct limit *l)
{
    return atomic_load_explicit(&l->need, memory_order_relaxed);
}

static int present_need(const struct limit *l, int size)
{
    const int clients = atomic_load_explicit(&l->clients, memory_order_relaxed);
    return poolpolicy_need(
        (struct poolpolicy_members){.size = size, .clients = clients, .servers = limit_servers(l)});
}

void limit_update_need(struct limit *l, int size, int more_clients)
{
    BUG_ON(!l->shared[LIMIT_NODE]);
    if (more_clients == 0 && present_need(l, size) == recorded_need(l))
        return;
    uv_mutex_lock(&l->of->mutex);
    atomic_fetch_add_explicit(&l->clients, more_clients, memory_order_relaxed);
    const int change = present_need(l, size) - recorded_need(l);
    atomic_fetch_add_explicit(&l->need, change, memory_order_relaxed);
    for (int i = 0; i < LIMIT_SHARED_NR; i++)
        atomic_fetch_add_explicit(&l->shared[i]->need, change, memory_order_relaxed);
    uv_mutex_unlock(&l->of->mutex);
}

int limit_left_to_others(const struct limit *l, int size, int which)
{
    BUG_ON(which < 0 || which >= LIMIT_SHARED_NR);
    const struct limit *at = l->shared[which];
    const int spare = which == LIMIT_NODE ? poolpolicy_spare(size, limit_max(at)) : 0;
    /* Another worker may be between the two updates. */
    const int others = recorded_need(at) - recorded_need(l);
    return others > 0 ? spare + others : spare;
}

int limit_ceiling(const struct limit *l, int size, int kept)
{
    int ceiling = 0;
    BUG_ON(size < 1);
    for (int i = 0; i < LIMIT_SHARED_NR; i++) {
        const int max = limit_max(l->shared[i]), left = limit_left_to_others(l, size, i) + kept;
        /* With nothing to leave, the shared limit itself stops the pool, and its clients see that name. */
        if (max > 0 && left > 0 && (ceiling == 0 || max - left < ceiling))
            ceiling = max - left > size ? max - left : size;
    }
    /* The pool's other clients share what its pins leave with those of other pools. */
    const int least = size + atomic_load_explicit(&l->pins, memory_order_relaxed);
    return ceiling > 0 && ceiling < least ? least : ceiling;
}

bool limit_add_pin(struct limit *l, int size, int max)
{
    const int own = atomic_fetch_add_explicit(&l->pins, 1, memory_order_relaxed) + 1;
    bool fits = poolpolicy_pins_fit(
        (struct poolpolicy_pins){.max = max, .size = size, .own = own, .all = own});
    for (int i = 0; i < LIMIT_SHARED_NR; i++) {
        struct limit *at = l->shared[i];
        fits &= poolpolicy_pins_fit((struct poolpolicy_pins){
            .max = limit_max(at),
            .size = size,
            .is_of_node = i == LIMIT_NODE,
            .own = own,
            .all = atomic_fetch_add_explicit(&at->pins, 1, memory_order_relaxed) + 1,
            .others_need = recorded_need(at) - recorded_need(l)});
    }
    return fits;
}

void limit_give_pin(struct limit *l)
{
    BUG_ON(atomic_fetch_sub_explicit(&l->pins, 1, memory_order_relaxed) <= 0);
    for (int i = 0; i < LIMIT_SHARED_NR; i++)
        atomic_fetch_sub_explicit(&l->shared[i]->pins, 1, memory_order_relaxed);
}

bool limit_wants_controls(const struct limit *node, int max)
{
    return atomic_load_explicit(&node->demand, memory_order_relaxed) >
           max - atomic_load_explicit(&node->controls, memory_order_relaxed);
}

bool limit_take_control(struct limit *node, int max)
{
    BUG_ON(node->node != node);
    const int others = atomic_fetch_add_explicit(&node->controls, 1, memory_order_relaxed);
    if (others < max / 4 && !limit_wants_controls(node, max - 1)) {
        atomic_fetch_add_explicit(&node->servers, 1, memory_order_relaxed);
        limit_ref(node);
        return true;
    }
    atomic_fetch_sub_explicit(&node->controls, 1, memory_order_relaxed);
    return false;
}

void limit_give_control(struct limit *node)
{
    BUG_ON(atomic_fetch_sub_explicit(&node->controls, 1, memory_order_relaxed) <= 0);
    give_one(node);
    limit_unref(node);
}

/* -- claims ------------------------------------------------------------------------------------------------------- */

bool limits_claimed(const struct limit *l)
{
    return atomic_load_explicit(&l->of->claims, memory_order_relaxed) > 0;
}

void limit_claim(struct limit_claim *c, struct limit *at, usec_t since)
{
    struct limits *l = at->of;
    if (c->at == at && c->since == since)
        return;
    uv_mutex_lock(&l->mutex);
    if (c->at)
        list_remove(&c->at->claims, &c->node);
    else
        atomic_fetch_add_explicit(&l->claims, 1, memory_order_relaxed);
    c->at = at;
    c->since = since;
    list_push_back(&at->claims, &c->node);
    uv_mutex_unlock(&l->mutex);
}

void limit_unclaim(struct limit_claim *c)
{
    if (!c->at)
        return;
    struct limits *l = c->at->of;
    uv_mutex_lock(&l->mutex);
    list_remove(&c->at->claims, &c->node);
    c->at = NULL;
    atomic_fetch_sub_explicit(&l->claims, 1, memory_order_relaxed);
    uv_mutex_unlock(&l->mutex);
}

bool limit_oldest(struct limit *at, const struct limit *but,
                  void (*fn)(const struct limit_claim *c, void *arg), void *arg)
{
    const struct limit_claim *best = NULL;
    uv_mutex_lock(&at->of->mutex);
    LIST_FOR_EACH (n, &at->claims) {
        const struct limit_claim *c = LIST_ENTRY(n, struct limit_claim, node);
        if (c->pool != but && (!best || c->since < best->since))
            best = c;
    }
    if (best)
        fn(best, arg);
    uv_mutex_unlock(&at->of->mutex);
    return best != NULL;
}
