/* All atomics here are sequentially consistent. The stream raises slots before `seen`, and a worker
 * reads them after it. The mutex of a cluster orders its stream, the manager, and the workers that
 * judge a gate. */
#include "last_commits.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "metadata.h"

enum { BUCKETS = 512 };

struct database_commits {
    /* Each catalog of the database has a reference. */
    _Atomic uint32_t refs;
    /* The slots are right for reads by the table map with this id, or with 0 for none. */
    _Atomic uint64_t map_id;
    _Atomic(enum map_state) state;
    /* Catalogs with this as_of or an earlier one lack DDL. */
    _Atomic usec_t outdated_upto;
    /* The catalog with this as_of has every streamed commit that may be DDL. With 0 none has. */
    _Atomic usec_t vouched;
    /* See map_verdict. */
    _Atomic lsn_t doubt;
    _Atomic lsn_t last[SLOTS_NR];
    /* Each slot has the file_map_key() of the table that raised it last. */
    _Atomic uint64_t raised_by[SLOTS_NR];
    /* The rest is under the mutex. The catalog is borrowed. */
    const struct catalog_ref *catalog;
    struct list_node in_cluster, in_bucket;
};

/* A bucket stands for the databases whose OID falls into it, also for those without a catalog. */
struct bucket {
    struct list databases;
    lsn_t last;
};

struct cluster_commits {
    /* This counts the streams. `seen` is 0 while it and the three members behind it change. */
    _Atomic uint64_t generation;
    _Atomic uint32_t timeline;
    _Atomic int64_t incarnation;
    /* The commits up to here are not known. */
    _Atomic lsn_t from;
    /* `shared` is SLOT_SHARED of all databases, and `last` the last commit in any of them. */
    _Atomic lsn_t seen, shared, last;
    /* Each worker awaits this position, or with 0 none. */
    _Atomic lsn_t awaited[PROXY_WORKERS_MAX];
    uv_mutex_t mutex;
    /* The rest is under the mutex. */
    usec_t began_at;
    /* The state of a map has risen, and the manager has not been told. */
    bool outdated;
    /* The database with the newest catalog is the first. */
    struct list databases;
    struct bucket buckets[BUCKETS];
    struct recent_ddl ddl;
    struct gate_commits by_xid;
};

struct last_commits {
    void (*on_outdated)(struct proxy *p);
    int n_clusters;
    struct cluster_commits clusters[REPL_CLUSTERS_MAX];
};

static struct cluster_commits *commits_of(const struct proxy *p, int cluster)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    return &p->metadata->last_commits->clusters[cluster];
}

/* Clusters that are never used do not touch the memory of their buckets. */
static struct bucket *bucket_of(struct cluster_commits *k, uint32_t database)
{
    struct bucket *b = &k->buckets[database % BUCKETS];
    if (!b->databases.head.next)
        list_init(&b->databases);
    return b;
}

static lsn_t higher(lsn_t a, lsn_t b)
{
    return a > b ? a : b;
}

/* -- The manager ------------------------------------------------------------------------------- */

struct last_commits *last_commits_new(void (*on_outdated)(struct proxy *p))
{
    struct last_commits *all = calloc(1, sizeof(*all));
    if (!all)
        return NULL;
    all->on_outdated = on_outdated;
    for (; all->n_clusters < REPL_CLUSTERS_MAX; all->n_clusters++) {
        struct cluster_commits *k = &all->clusters[all->n_clusters];
        list_init(&k->databases);
        if (uv_mutex_init(&k->mutex) != 0) {
            last_commits_free(all);
            return NULL;
        }
    }
    return all;
}

void last_commits_free(struct last_commits *all)
{
    for (int i = 0; all && i < all->n_clusters; i++) {
        BUG_ON(!list_empty(&all->clusters[i].databases));
        uv_mutex_destroy(&all->clusters[i].mutex);
    }
    free(all);
}

struct database_commits *last_commits_ref(struct database_commits *d)
{
    d = d ? d : calloc(1, sizeof(*d));
    if (d)
        atomic_fetch_add(&d->refs, 1);
    return d;
}

void last_commits_unref(struct database_commits *d)
{
    if (d && atomic_fetch_sub(&d->refs, 1) == 1) {
        BUG_ON(d->catalog != NULL);
        free(d);
    }
}

static void unlink_database(struct cluster_commits *k, struct database_commits *d)
{
    if (!d->catalog)
        return;
    list_remove(&k->databases, &d->in_cluster);
    list_remove(&bucket_of(k, d->catalog->files->database)->databases, &d->in_bucket);
    d->catalog = NULL;
}

struct map_verdict last_commits_adopt(struct proxy *p, int cluster,
                                      const struct catalog_ref *catalog, usec_t began_at)
{
    struct cluster_commits *k = commits_of(p, cluster);
    struct database_commits *d = catalog->commits;
    struct map_verdict v = {.state = MAP_CURRENT};
    uv_mutex_lock(&k->mutex);
    struct bucket *b = bucket_of(k, catalog->files->database);
    const bool streams = atomic_load(&k->seen) != 0;
    /* A load that is older than the stream may have read another primary. */
    if (streams && began_at <= k->began_at)
        v.state = MAP_UNPROVEN;
    else if (streams)
        v = recent_ddl_check(&k->ddl, catalog->files);
    if (!d->catalog || d->catalog->files->database != catalog->files->database) {
        atomic_store(&d->map_id, 0);
        atomic_store(&d->last[SLOT_ANY_WRITE],
                     higher(b->last, atomic_load(&d->last[SLOT_ANY_WRITE])));
    }
    /* The map may show DDL that neither the stream nor a replica has reached. */
    if (atomic_load(&d->map_id) != catalog->tables->id)
        atomic_store(&d->last[SLOT_ANY_TABLE], atomic_load(&d->last[SLOT_ANY_WRITE]));
    if (v.state >= MAP_LACKS_DDL)
        atomic_store(&d->outdated_upto, catalog->as_of);
    atomic_store(&d->state, v.state);
    atomic_store(&d->doubt, v.doubt);
    atomic_store(&d->vouched, streams && v.state == MAP_CURRENT && !v.doubt ? catalog->as_of : 0);
    atomic_store(&d->map_id, streams && v.state == MAP_CURRENT ? catalog->tables->id : 0);
    unlink_database(k, d);
    d->catalog = catalog;
    list_push_front(&k->databases, &d->in_cluster);
    list_push_front(&b->databases, &d->in_bucket);
    uv_mutex_unlock(&k->mutex);
    return v;
}

void last_commits_forget(struct proxy *p, int cluster, const struct catalog_ref *catalog)
{
    struct cluster_commits *k = commits_of(p, cluster);
    uv_mutex_lock(&k->mutex);
    BUG_ON(catalog->commits->catalog != catalog);
    atomic_store(&catalog->commits->map_id, 0);
    atomic_store(&catalog->commits->vouched, 0);
    unlink_database(k, catalog->commits);
    uv_mutex_unlock(&k->mutex);
}

enum map_state last_commits_map_state(const struct catalog_ref *catalog)
{
    return catalog ? atomic_load(&catalog->commits->state) : MAP_CURRENT;
}

lsn_t last_commits_doubt(const struct catalog_ref *catalog)
{
    return catalog ? atomic_load(&catalog->commits->doubt) : 0;
}

/* -- The stream -------------------------------------------------------------------------------- */

static void on_outdated_note(void *owner, const void *copy)
{
    struct proxy *p = owner;
    (void)copy;
    p->metadata->last_commits->on_outdated(p);
}

static void unlock_and_report(struct proxy *p, struct cluster_commits *k)
{
    if (k->outdated)
        k->outdated = !note_send(&p->loop, on_outdated_note, NULL, 0);
    uv_mutex_unlock(&k->mutex);
}

static void outdate_map(struct cluster_commits *k, struct database_commits *d, enum map_state state)
{
    if (state <= atomic_load(&d->state))
        return;
    atomic_store(&d->map_id, 0);
    atomic_store(&d->vouched, 0);
    atomic_store(&d->state, state);
    k->outdated = true;
}

void last_commits_begin(struct proxy *p, int cluster, uint32_t timeline, int64_t incarnation,
                        lsn_t from, uint32_t next_xid)
{
    BUG_ON(from == 0);
    struct cluster_commits *k = commits_of(p, cluster);
    last_commits_end(p, cluster);
    uv_mutex_lock(&k->mutex);
    atomic_fetch_add(&k->generation, 1);
    atomic_store(&k->timeline, timeline);
    atomic_store(&k->incarnation, incarnation);
    atomic_store(&k->from, from);
    atomic_store(&k->shared, 0);
    atomic_store(&k->last, 0);
    k->began_at = worker_now();
    recent_ddl_reset(&k->ddl, from);
    gate_commits_reset(&k->by_xid, from, next_xid);
    /* The positions of an earlier timeline can lie above those of this one. */
    for (int i = 0; i < BUCKETS; i++)
        k->buckets[i].last = 0;
    LIST_FOR_EACH (n, &k->databases) {
        struct database_commits *d = LIST_ENTRY(n, struct database_commits, in_cluster);
        outdate_map(k, d, MAP_UNPROVEN);
        for (int slot = 0; slot < SLOTS_NR; slot++)
            atomic_store(&d->last[slot], 0);
    }
    atomic_store(&k->seen, from);
    unlock_and_report(p, k);
}

static void apply_ddl(struct cluster_commits *k, struct database_commits *d,
                      const struct ddl_commit *ddl)
{
    const bool seen = file_map_sees(d->catalog->files, ddl->xid, ddl->end);
    /* Workers and open transactions may still use the catalogs before this one. */
    const usec_t upto = d->catalog->as_of - (seen ? 1 : 0);
    if (ddl->state >= MAP_LACKS_DDL && upto > atomic_load(&d->outdated_upto))
        atomic_store(&d->outdated_upto, upto);
    if (seen)
        return;
    outdate_map(k, d, ddl->state);
    if (ddl->lowest != 0) {
        atomic_store(&d->vouched, 0);
        atomic_store(&d->doubt, ddl->end);
    }
}

static void apply_to_cluster(struct cluster_commits *k, const struct wal_commit *c)
{
    struct list_node *first = list_first(&k->databases);
    const struct commit_effect e = commit_effect_shared(
        c, first ? LIST_ENTRY(first, struct database_commits, in_cluster)->catalog->files : NULL);
    atomic_store(&k->last, c->end);
    if (slotset_has(&e.slots, SLOT_SHARED))
        atomic_store(&k->shared, c->end);
    if (e.ddl.state == MAP_CURRENT)
        return;
    recent_ddl_add(&k->ddl, &e.ddl);
    LIST_FOR_EACH (n, &k->databases)
        apply_ddl(k, LIST_ENTRY(n, struct database_commits, in_cluster), &e.ddl);
}

static void remember_tables(struct database_commits *d, const struct wal_commit *c)
{
    for (size_t i = 0; i < c->n_changes; i++) {
        const uint64_t key = file_map_key(c->changes[i].tablespace, c->changes[i].number);
        const struct mapped_file *f = file_map_find(d->catalog->files, key);
        if (f && f->slot >= SLOT_FIRST_TABLE && atomic_load(&d->raised_by[f->slot]) != key)
            atomic_store(&d->raised_by[f->slot], key);
    }
}

static void apply_to_database(struct cluster_commits *k, struct database_commits *d,
                              const struct wal_commit *c)
{
    const struct file_map *files = d->catalog->files;
    const struct commit_effect e = commit_effect_local(c, files);
    recent_ddl_add(&k->ddl, &e.ddl);
    apply_ddl(k, d, &e.ddl);
    if (e.unknown_file && c->end > files->snapshot.none_above)
        outdate_map(k, d, MAP_UNPROVEN);
    remember_tables(d, c);
    /* An outdated map may give wrong slots. No read uses them, and the next map raises them all. */
    SLOTSET_FOR_EACH (slot, &e.slots)
        atomic_store(&d->last[slot], c->end);
}

/* A database that was renamed has two catalogs for a while. */
static void apply_to_bucket(struct cluster_commits *k, uint32_t database,
                            const struct wal_commit *c)
{
    struct bucket *b = bucket_of(k, database);
    bool has_catalog = false;
    b->last = c->end;
    LIST_FOR_EACH (n, &b->databases) {
        struct database_commits *d = LIST_ENTRY(n, struct database_commits, in_bucket);
        if (d->catalog->files->database == database) {
            apply_to_database(k, d, c);
            has_catalog = true;
        }
    }
    if (!has_catalog) {
        const struct commit_effect e = commit_effect_local(c, NULL);
        recent_ddl_add(&k->ddl, &e.ddl);
    }
}

void last_commits_apply(struct proxy *p, int cluster, const struct wal_commit *commit)
{
    struct cluster_commits *k = commits_of(p, cluster);
    const uint32_t database = commit_effect_database(commit);
    const bool has_gap = commit->gap != WAL_GAP_NONE;
    uv_mutex_lock(&k->mutex);
    const bool is_new = commit->end > atomic_load(&k->from);
    /* A commit without listed changes is recorded too: it may have changed a table that is not a
     * heap. */
    if (is_new && (commit->xid || has_gap))
        gate_commits_add(&k->by_xid, commit->xid, commit->end);
    if (is_new && (commit->n_changes > 0 || has_gap)) {
        apply_to_cluster(k, commit);
        if (database != 0)
            apply_to_bucket(k, database, commit);
    }
    unlock_and_report(p, k);
}

static void on_seen_note(void *owner, const void *copy)
{
    struct worker *w = owner;
    w->proxy->metadata->ops->on_seen(w, *(const int *)copy);
}

/* A note that is dropped leaves the worker's reads to their deadlines. */
static void wake_workers(struct proxy *p, int cluster, lsn_t upto)
{
    struct cluster_commits *k = commits_of(p, cluster);
    for (int i = 0; i < PROXY_WORKERS_MAX; i++) {
        const lsn_t awaited = atomic_load(&k->awaited[i]);
        if (awaited == 0 || awaited > upto)
            continue;
        atomic_store(&k->awaited[i], 0);
        note_send(&p->workers[i]->loop, on_seen_note, &cluster, sizeof(cluster));
    }
}

void last_commits_advance(struct proxy *p, int cluster, lsn_t seen)
{
    struct cluster_commits *k = commits_of(p, cluster);
    const lsn_t before = atomic_load(&k->seen);
    BUG_ON(before == 0);
    if (seen <= before)
        return;
    atomic_store(&k->seen, seen);
    wake_workers(p, cluster, seen);
}

lsn_t last_commits_seen(const struct proxy *p, int cluster)
{
    return atomic_load(&commits_of(p, cluster)->seen);
}

struct shared_commits last_commits_shared(const struct proxy *p, int cluster)
{
    struct cluster_commits *k = commits_of(p, cluster);
    uv_mutex_lock(&k->mutex);
    const struct shared_commits s = {.timeline = atomic_load(&k->timeline),
                                     .incarnation = atomic_load(&k->incarnation),
                                     .seen = atomic_load(&k->seen),
                                     .last =
                                         higher(atomic_load(&k->shared), atomic_load(&k->from))};
    uv_mutex_unlock(&k->mutex);
    return s.seen ? s : (struct shared_commits){0};
}

void last_commits_end(struct proxy *p, int cluster)
{
    atomic_store(&commits_of(p, cluster)->seen, 0);
    wake_workers(p, cluster, UINT64_MAX);
}

/* -- Workers ----------------------------------------------------------------------------------- */

struct newest_commit {
    lsn_t end;
    unsigned slot;
    /* The slots stand for all that the read uses. */
    bool complete;
};

static struct newest_commit find_newest(const struct cluster_commits *k,
                                        const struct catalog_ref *catalog,
                                        const struct table_reads *reads)
{
    if (!catalog)
        return (struct newest_commit){atomic_load(&k->last), SLOT_ANY_WRITE, false};
    const struct database_commits *d = catalog->commits;
    const bool same_map = reads->map_id != 0 && reads->map_id == atomic_load(&d->map_id);
    struct slotset slots = reads->slots;
    slotset_add(&slots, same_map ? SLOT_ANY_TABLE : SLOT_ANY_WRITE);
    struct newest_commit newest = {atomic_load(&k->shared), SLOT_SHARED,
                                   !reads->incomplete && !slotset_has(&slots, SLOT_ANY_WRITE)};
    SLOTSET_FOR_EACH (slot, &slots) {
        const lsn_t end = atomic_load(&d->last[slot]);
        if (end > newest.end) {
            newest.end = end;
            newest.slot = slot;
        }
    }
    return newest;
}

struct table_commits last_commits_of(const struct proxy *p, int cluster,
                                     const struct catalog_ref *catalog,
                                     const struct table_reads *reads)
{
    const struct cluster_commits *k = commits_of(p, cluster);
    const uint64_t generation = atomic_load(&k->generation);
    struct table_commits t = {.seen = atomic_load(&k->seen)};
    if (t.seen == 0)
        return t;
    const struct newest_commit newest = find_newest(k, catalog, reads);
    t.timeline = atomic_load(&k->timeline);
    t.incarnation = atomic_load(&k->incarnation);
    t.committed = newest.end;
    t.last = higher(newest.end, newest.complete ? atomic_load(&k->from) : t.seen);
    return generation == atomic_load(&k->generation) ? t : (struct table_commits){0};
}

lsn_t last_commits_first_unseen(const struct proxy *p, int cluster, const struct gate_snapshot *s,
                                lsn_t shown)
{
    struct cluster_commits *k = commits_of(p, cluster);
    uv_mutex_lock(&k->mutex);
    const lsn_t first = gate_first_unseen(&k->by_xid, s, shown);
    uv_mutex_unlock(&k->mutex);
    return first;
}

lsn_t last_commits_last_added(const struct proxy *p, int cluster,
                              const struct gate_snapshot *before, const struct gate_snapshot *s)
{
    struct cluster_commits *k = commits_of(p, cluster);
    uv_mutex_lock(&k->mutex);
    const lsn_t last = gate_last_added(&k->by_xid, before, s);
    uv_mutex_unlock(&k->mutex);
    return last;
}

bool last_commits_have(const struct proxy *p, int cluster, uint32_t xid)
{
    struct cluster_commits *k = commits_of(p, cluster);
    uv_mutex_lock(&k->mutex);
    const bool has = gate_commits_have(&k->by_xid, xid);
    uv_mutex_unlock(&k->mutex);
    return has;
}

bool last_commits_vouch(const struct catalog_ref *catalog)
{
    return catalog && atomic_load(&catalog->commits->vouched) == catalog->as_of;
}

unsigned last_commits_newest_slot(const struct proxy *p, int cluster,
                                  const struct catalog_ref *catalog,
                                  const struct table_reads *reads)
{
    return find_newest(commits_of(p, cluster), catalog, reads).slot;
}

const char *last_commits_table(const struct catalog_ref *catalog, unsigned slot)
{
    BUG_ON(slot >= SLOTS_NR);
    const struct mapped_file *f =
        catalog ? file_map_find(catalog->files, atomic_load(&catalog->commits->raised_by[slot]))
                : NULL;
    return f && f->slot == slot ? catalog->files->names + f->name : NULL;
}

usec_t last_commits_outdated_upto(const struct catalog_ref *catalog)
{
    return catalog ? atomic_load(&catalog->commits->outdated_upto) : 0;
}

bool last_commits_await(struct worker *w, int cluster, lsn_t lsn)
{
    struct cluster_commits *k = commits_of(w->proxy, cluster);
    const lsn_t before = atomic_load(&k->seen), awaited = atomic_load(&k->awaited[w->id]);
    if (before == 0 || before >= lsn)
        return false;
    /* The stream may clear the position at any time, but then it sends a note. */
    if (awaited == 0 || lsn < awaited)
        atomic_store(&k->awaited[w->id], lsn);
    const lsn_t seen = atomic_load(&k->seen);
    return seen != 0 && seen < lsn;
}
