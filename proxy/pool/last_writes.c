#include "last_writes.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <uthash.h>
#include <uv.h>

#include "replication/base/bug.h"
#include "replication/conf/repl_conf.h"
#include "proxy/core/sql/table_map.h"

enum { KEY_MAX = 80 };

struct slot {
    /* Only rises. */
    _Atomic usec_t written_at;
    /* Commits under way. Its release publishes written_at. */
    _Atomic int32_t committing;
};

struct last_writes {
    struct slot slots[SLOTS_NR];
    /* The moments of the last DDL, and of the last commit that may not have waited for the disk. */
    _Atomic usec_t defined_at, unflushed_at;
    /* The moment of the last DDL whose code sets a custom setting. */
    _Atomic usec_t setter_at;
    struct last_writes_registry *registry;
    int cluster;
    /* Under the registry's mutex. */
    unsigned refs;
    UT_hash_handle hh;
    char key[KEY_MAX];
};

static_assert(sizeof(struct last_writes) + sizeof(struct table_map) <= 64000,
              "the memory for a database is bounded");

struct last_writes_registry {
    /* SLOT_SHARED of each cluster. */
    struct slot shared[REPL_CLUSTERS_MAX];
    uv_mutex_t mutex;
    /* Under the mutex. */
    struct last_writes *databases;
    /* The last write of any database that was dropped from the registry. New ones begin there. */
    usec_t forgotten_at, forgotten_unflushed_at;
};

static usec_t later(usec_t a, usec_t b)
{
    return a > b ? a : b;
}

static usec_t earlier(usec_t a, usec_t b)
{
    return a < b ? a : b;
}

static void raise_moment(_Atomic usec_t *moment, usec_t to)
{
    usec_t was = atomic_load(moment);
    while (was < to && !atomic_compare_exchange_weak(moment, &was, to))
        continue;
}

struct last_writes_registry *last_writes_registry_new(usec_t now)
{
    struct last_writes_registry *r = calloc(1, sizeof(*r));
    if (!r || uv_mutex_init(&r->mutex) != 0) {
        free(r);
        return NULL;
    }
    r->forgotten_at = now;
    return r;
}

void last_writes_registry_free(struct last_writes_registry *r)
{
    if (!r)
        return;
    BUG_ON(r->databases != NULL);
    uv_mutex_destroy(&r->mutex);
    free(r);
}

struct last_writes *last_writes_get(struct last_writes_registry *r, int cluster, const char *dbname)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    char key[KEY_MAX];
    struct last_writes *w = NULL;
    snprintf(key, sizeof(key), "%d/%s", cluster, dbname);
    uv_mutex_lock(&r->mutex);
    HASH_FIND_STR(r->databases, key, w);
    if (!w && (w = calloc(1, sizeof(*w))) != NULL) {
        atomic_init(&w->slots[SLOT_ANY_TABLE].written_at, r->forgotten_at);
        atomic_init(&w->unflushed_at, r->forgotten_unflushed_at);
        w->registry = r;
        w->cluster = cluster;
        str_copy(w->key, sizeof(w->key), key);
        HASH_ADD_STR(r->databases, key, w);
    }
    if (w)
        w->refs++;
    uv_mutex_unlock(&r->mutex);
    return w;
}

void last_writes_put(struct last_writes *w)
{
    struct last_writes_registry *r = w->registry;
    uv_mutex_lock(&r->mutex);
    BUG_ON(w->refs == 0);
    if (--w->refs == 0) {
        r->forgotten_at = later(r->forgotten_at, atomic_load(&w->slots[SLOT_ANY_WRITE].written_at));
        r->forgotten_unflushed_at = later(r->forgotten_unflushed_at, atomic_load(&w->unflushed_at));
        HASH_DEL(r->databases, w);
        free(w);
    }
    uv_mutex_unlock(&r->mutex);
}

#define SLOT(w, i) ((i) == SLOT_SHARED ? &(w)->registry->shared[(w)->cluster] : &(w)->slots[i])

void last_writes_announce(struct last_writes *w, const struct slotset *slots)
{
    SLOTSET_FOR_EACH (i, slots)
        atomic_fetch_add(&SLOT(w, i)->committing, 1);
}

void last_writes_finish(struct last_writes *w, const struct slotset *slots, usec_t now,
                        bool unflushed)
{
    if (unflushed)
        raise_moment(&w->unflushed_at, now);
    SLOTSET_FOR_EACH (i, slots) {
        raise_moment(&SLOT(w, i)->written_at, now);
        const int32_t before = atomic_fetch_sub(&SLOT(w, i)->committing, 1);
        BUG_ON(before <= 0);
    }
}

void last_writes_touch_all(struct last_writes *w, usec_t now, bool unflushed)
{
    if (unflushed)
        raise_moment(&w->unflushed_at, now);
    raise_moment(&w->slots[SLOT_ANY_WRITE].written_at, now);
    raise_moment(&w->slots[SLOT_ANY_TABLE].written_at, now);
}

void last_writes_define(struct last_writes *w, usec_t now)
{
    raise_moment(&w->defined_at, now);
}

usec_t last_writes_defined_at(const struct last_writes *w)
{
    return atomic_load(&w->defined_at);
}

usec_t last_writes_define_setter(struct last_writes *w, usec_t now, usec_t *before)
{
    *before = atomic_load(&w->setter_at);
    while (!atomic_compare_exchange_weak(&w->setter_at, before, later(now, *before + 1)))
        continue;
    return later(now, *before + 1);
}

usec_t last_writes_setter_at(const struct last_writes *w)
{
    return atomic_load(&w->setter_at);
}

unsigned last_writes_newest_slot(const struct last_writes *w, const struct slotset *reads)
{
    struct slotset all = *reads;
    unsigned newest = SLOT_ANY_TABLE;
    slotset_add(&all, SLOT_ANY_TABLE);
    slotset_add(&all, SLOT_SHARED);
    SLOTSET_FOR_EACH (i, &all) {
        if (atomic_load(&SLOT(w, i)->committing))
            return i;
        if (atomic_load(&SLOT(w, i)->written_at) > atomic_load(&SLOT(w, newest)->written_at))
            newest = i;
    }
    return newest;
}

struct route_need last_writes_need(const struct last_writes *w, const struct slotset *reads,
                                   usec_t began)
{
    struct slotset all = *reads;
    usec_t last = 0;
    slotset_add(&all, SLOT_ANY_TABLE);
    slotset_add(&all, SLOT_SHARED);
    SLOTSET_FOR_EACH (i, &all) {
        const struct slot *s = SLOT(w, i);
        last = later(last, atomic_load(&s->committing) ? began : atomic_load(&s->written_at));
    }
    /* A later write has replaced the moment of the last one before the read. */
    last = earlier(last, began);
    return (struct route_need){.flushed_at = last,
                               .inserted_at = earlier(last, atomic_load(&w->unflushed_at))};
}
