#include "lookups.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/core/raw_name.h"
#include "proxy/pool/group_role.h"

enum { ENTRIES_MAX = 10000, THREADS_MAX = 256, KEY_MAX = RAW_NAME_MAX + 48 };

/* Made-up names must leave room in the monitor's queue. Beyond this many queries, only roles that existed before are looked up. */
enum { ROLE_QUERIES_MAX = 512 };

static const usec_t HOST_TTL = USEC_PER_SEC;

struct entry {
    UT_hash_handle hh;
    /* 0: no answer has come. A failed lookup may leave the value of an earlier one, with its asked_at, defaults and reusable. */
    usec_t asked_at, answered_at;
    struct looked_up *value;
    struct err error;
    /* proxy->defaults when it was asked. */
    uint64_t defaults;
    /* The answer may serve clients that connect later. */
    bool reusable;
    /* A question is under way, and points to the entry. */
    bool asking;
    struct list waiters;
    char key[KEY_MAX];
};

struct lookups {
    struct entry *entries[PROXY_WORKERS_MAX];
    /* A count only, so relaxed: workers add, the manager subtracts. */
    _Atomic int role_queries;
    /* Protects the fields below. The last of the owner and the threads frees the object. */
    pthread_mutex_t lock;
    int threads;
    bool closed, orphaned;
};

/* A worker's question, and on the way back its answer. */
struct question {
    struct loop_msg msg;
    struct lookups *all;
    struct worker *w;
    struct entry *entry;
    struct lookup what;
    char user[RAW_NAME_MAX + 1];
    usec_t asked_at;
    uint64_t defaults;
    bool reusable;
    struct looked_up *value;
    struct err error;
    /* After an error, the last value stays in use until some role changes. */
    bool keeps;
};

static bool is_role(const struct lookup *what)
{
    return what->kind == LOOKUP_ROLE || what->kind == LOOKUP_ROLE_OID;
}

void lookups_wake(struct list *waiters)
{
    while (!list_empty(waiters)) {
        struct client *c = client_of(lease_at(list_first(waiters)));
        wait_end(&c->session.lease.wait);
        client_wake(c);
    }
}

static void on_answer(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    struct entry *e = q->entry;
    (void)on;
    if (q->value || !q->keeps) {
        free(e->value);
        e->value = q->value;
        e->asked_at = q->asked_at;
        e->defaults = q->defaults;
        e->reusable = q->reusable && q->value && !q->value->from_replica;
    }
    e->error = q->error;
    e->answered_at = worker_now();
    e->asking = false;
    free(q);
    lookups_wake(&e->waiters);
}

/* -- on other threads ------------------------------------------------------------------------------------------------- */

static void question_free(struct question *q)
{
    free(q->value);
    free(q);
}

static void send_answer(struct question *q)
{
    q->msg.run = on_answer;
    if (!loop_post(&q->w->loop, &q->msg))
        BUG("a worker's queue is full");
}

static void on_role(void *arg, struct looked_up *value, const struct err *e, bool broken)
{
    struct question *q = arg;
    q->value = value;
    q->error = *e;
    q->keeps = !broken;
    atomic_fetch_sub_explicit(&q->all->role_queries, 1, memory_order_relaxed);
    if (q->w->proxy->stopping)
        question_free(q);
    else
        send_answer(q);
}

static void on_role_question(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    (void)on;
    const struct role_lookup what = {
        .cluster = q->what.cluster, .user = q->user, .memberships = q->what.kind == LOOKUP_ROLE};
    lookup_role(q->w->proxy, &what, on_role, q);
}

/* Unlocks the object, and frees it if nobody uses it any more. */
static void unlock_or_free(struct lookups *all)
{
    const bool last = all->orphaned && all->threads == 0;
    pthread_mutex_unlock(&all->lock);
    if (!last)
        return;
    pthread_mutex_destroy(&all->lock);
    free(all);
}

static void *run_host_question(void *arg)
{
    struct question *q = arg;
    struct lookups *all = q->all;
    q->value = q->what.kind == LOOKUP_INTERFACES ? lookup_interfaces(&q->error)
                                                 : lookup_system_user(q->what.uid, &q->error);
    pthread_mutex_lock(&all->lock);
    if (all->closed)
        question_free(q);
    else
        send_answer(q);
    all->threads--;
    unlock_or_free(all);
    return NULL;
}

/* -- on a worker ------------------------------------------------------------------------------------------------------ */

static bool start_thread(struct question *q)
{
    struct lookups *all = q->all;
    pthread_t thread = 0;
    pthread_mutex_lock(&all->lock);
    const bool started =
        all->threads < THREADS_MAX && pthread_create(&thread, NULL, run_host_question, q) == 0;
    all->threads += started;
    pthread_mutex_unlock(&all->lock);
    if (started)
        pthread_detach(thread);
    return started;
}

static bool post_role_question(struct question *q)
{
    _Atomic int *count = &q->all->role_queries;
    const bool existed = q->entry->value && q->entry->value->exists;
    const int before = atomic_fetch_add_explicit(count, 1, memory_order_relaxed);
    if ((existed || before < ROLE_QUERIES_MAX) && loop_post(&q->w->proxy->loop, &q->msg))
        return true;
    atomic_fetch_sub_explicit(count, 1, memory_order_relaxed);
    return false;
}

static bool send_question(struct worker *w, struct entry *e, const struct lookup *what)
{
    struct question *q = malloc(sizeof(*q));
    if (!q)
        return false;
    const bool role = is_role(what);
    *q = (struct question){
        .msg.run = on_role_question,
        .all = w->proxy->lookups,
        .w = w,
        .entry = e,
        .what = *what,
        .asked_at = worker_now(),
        .defaults = atomic_load_explicit(&w->proxy->defaults, memory_order_relaxed),
        /* A change before the first check of the roles would never be noticed. */
        .reusable = !role || roles_unchanged_since(w, what->cluster) != USEC_NEVER};
    str_copy(q->user, sizeof(q->user), role ? what->user : "");
    e->asking = role ? post_role_question(q) : start_thread(q);
    if (!e->asking)
        free(q);
    return e->asking;
}

static void entry_free(struct entry *e)
{
    BUG_ON(!list_empty(&e->waiters));
    free(e->value);
    free(e);
}

/* A full table gives up its oldest entry. NULL: there is no room. */
static struct entry *entry_get(const struct worker *w, const struct lookup *what)
{
    struct entry **table = &w->proxy->lookups->entries[w->id], *e = NULL;
    char key[KEY_MAX];
    snprintf(key, sizeof(key), "%d/%d/%lu/%s", what->kind, what->cluster, (unsigned long)what->uid,
             what->user ? what->user : "");
    HASH_FIND_STR(*table, key, e);
    if (e)
        return e;
    if (HASH_COUNT(*table) >= ENTRIES_MAX) {
        for (e = *table; e && e->asking; e = e->hh.next)
            ;
        if (!e)
            return NULL;
        HASH_DEL(*table, e);
        entry_free(e);
    }
    e = calloc(1, sizeof(*e));
    if (!e)
        return NULL;
    list_init(&e->waiters);
    str_copy(e->key, sizeof(e->key), key);
    HASH_ADD_STR(*table, key, e);
    return e;
}

/* Returns true if no role is known to have changed since the value was asked for. That also holds while no node answers. */
static bool is_unchanged(const struct entry *e, const struct worker *w, int cluster)
{
    return e->reusable && roles_unchanged_since(w, cluster) < e->asked_at &&
           e->defaults == atomic_load_explicit(&w->proxy->defaults, memory_order_relaxed);
}

static bool serves(const struct entry *e, const struct client *c, const struct lookup *what)
{
    const struct worker *w = c->w;
    if (!e->answered_at)
        return false;
    /* A failure is the answer for all who have waited for it. */
    if ((e->error.code ? e->answered_at : e->asked_at) >= c->connected_at)
        return true;
    if (!e->reusable)
        return false;
    const usec_t age = worker_now() - e->asked_at;
    if (!is_role(what))
        return age < HOST_TTL;
    return !roles_primary_is_up(worker_topo(w, what->cluster)) &&
           age < w->conf->auth.auth_cache_ttl && is_unchanged(e, w, what->cluster);
}

const struct looked_up *lookups_get(struct client *c, const struct lookup *what, struct err *e)
{
    struct entry *entry = entry_get(c->w, what);
    err_clear(e);
    if (entry && serves(entry, c, what)) {
        if (entry->value && (!entry->error.code || is_unchanged(entry, c->w, what->cluster)))
            return entry->value;
        *e = entry->error;
        BUG_ON(e->code == 0);
        return NULL;
    }
    if (entry && (entry->asking || send_question(c->w, entry, what)))
        wait_begin(&c->session.lease.wait, WAIT_LOGIN_RULES, &entry->waiters);
    else
        err_set(e, ERR_LIMIT, "too many lookups are under way");
    return NULL;
}

/* -- life ------------------------------------------------------------------------------------------------------------- */

struct lookups *lookups_new(void)
{
    struct lookups *all = calloc(1, sizeof(*all));
    BUG_ON(all && pthread_mutex_init(&all->lock, NULL) != 0);
    return all;
}

void lookups_close(struct lookups *all)
{
    pthread_mutex_lock(&all->lock);
    all->closed = true;
    pthread_mutex_unlock(&all->lock);
}

void lookups_free(struct lookups *all)
{
    if (!all)
        return;
    for (int i = 0; i < PROXY_WORKERS_MAX; i++) {
        struct entry *e = all->entries[i], *next;
        HASH_CLEAR(hh, all->entries[i]);
        for (; e; e = next) {
            next = e->hh.next;
            entry_free(e);
        }
    }
    pthread_mutex_lock(&all->lock);
    all->orphaned = true;
    unlock_or_free(all);
}
