#include "catalogs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/log.h"
#include "replication/manager.h"
#include "replication/service/collation_check.h"
#include "catalogs_private.h"
#include "last_commits.h"
#include "read_functions.h"
#include "proxy/context/worker.h"

enum { DATABASES_MAX = 10000 };

/* A timer counts whole milliseconds, and must not fire before a pause is over. */
static const usec_t TIMER_SLACK = 2 * USEC_PER_MS;

/* -- Delivery ---------------------------------------------------------------------------------- */

static void on_delivery(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct catalog_note *n = copy;
    w->proxy->metadata->ops->on_catalog(w, n->cluster, n->dbname, n->ref);
    catalog_unref(n->ref);
}

static bool deliver_to(struct worker *w, int cluster, const char *dbname, struct catalog_ref *ref)
{
    struct catalog_note n = {.cluster = cluster, .ref = catalog_take(ref)};
    str_copy(n.dbname, sizeof(n.dbname), dbname);
    const bool sent = note_send(&w->loop, on_delivery, &n, sizeof(n));
    if (!sent)
        catalog_unref(ref);
    return sent;
}

static void deliver(const struct proxy *p, int cluster, const char *dbname, struct catalog_ref *ref)
{
    for (int i = 0; i < p->n_workers && !p->stopping; i++)
        deliver_to(p->workers[i], cluster, dbname, ref);
}

/* -- Entries ----------------------------------------------------------------------------------- */

struct catalog_entry *catalogs_find(const struct proxy *p, int cluster, const char *dbname)
{
    char key[KEY_MAX];
    struct catalog_entry *e = NULL;
    snprintf(key, sizeof(key), "%d/%s", cluster, dbname);
    HASH_FIND_STR(p->metadata->catalogs.all, key, e);
    return e;
}

static void entry_free(struct catalogs *c, struct catalog_entry *e)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see through uthash */
    HASH_DEL(c->all, e);
    c->n_databases[e->cluster]--;
    watch_free(e->load);
    if (e->current)
        last_commits_forget(e->proxy, e->cluster, e->current);
    catalog_unref(e->current);
    free(e);
}

void catalogs_fini(struct catalogs *c)
{
    while (c->all)
        entry_free(c, c->all);
}

static struct catalog_entry *entry_get(struct proxy *p, int cluster, const char *dbname)
{
    struct catalogs *c = &p->metadata->catalogs;
    struct catalog_entry *e = catalogs_find(p, cluster, dbname);
    if (e || HASH_COUNT(c->all) >= DATABASES_MAX)
        return e;
    e = calloc(1, sizeof(*e));
    if (!e)
        return NULL;
    e->proxy = p;
    e->cluster = cluster;
    str_copy(e->dbname, sizeof(e->dbname), dbname);
    snprintf(e->key, sizeof(e->key), "%d/%s", cluster, dbname);
    HASH_ADD_STR(c->all, key, e);
    c->n_databases[cluster]++;
    const struct watch about = {.cluster = cluster, .dbname = e->dbname, .data = e};
    e->load = watch_new(metadata_watches(p, WATCH_CATALOG), about);
    if (e->load)
        return e;
    entry_free(c, e);
    return NULL;
}

/* The database is gone, or nobody has used it for long. The workers drop its catalog too, because
 * another database of that name has other functions. */
static void forget(struct catalog_entry *e)
{
    watch_clear_failure(e->load);
    deliver(e->proxy, e->cluster, e->dbname, NULL);
    entry_free(&e->proxy->metadata->catalogs, e);
}

/* -- WATCH_CATALOG ----------------------------------------------------------------------------- */

/* Reads use the primary while a catalog is outdated, so its load does not wait for the next period. */
static void schedule_load(const struct catalog_entry *e)
{
    struct watch_set *s = e->load->set;
    const usec_t delay = catalog_watch_load_at(&e->watch) - worker_now() + TIMER_SLACK;
    if ((e->watch.changed || e->watch.behind_stream) && delay > TIMER_SLACK &&
        delay < (usec_t)uv_timer_get_due_in(&s->timer) * USEC_PER_MS)
        watch_set_restart(s, delay);
}

static void follow_stream(struct catalog_entry *e)
{
    const enum map_state state = last_commits_map_state(e->current);
    e->watch.behind_stream = state != MAP_CURRENT;
    if (e->current && state == MAP_LACKS_CODE)
        atomic_store_explicit(&e->current->outdated, true, memory_order_relaxed);
    schedule_load(e);
}

void catalogs_follow_stream(struct proxy *p)
{
    for (struct catalog_entry *e = p->metadata->catalogs.all; e; e = e->hh.next)
        follow_stream(e);
    watch_set_poll(metadata_watches(p, WATCH_CATALOG));
}

void catalogs_configure(struct proxy *p)
{
    const uint64_t stateless = slice_hash(slice_of(p->conf->routing.stateless_functions));
    for (struct catalog_entry *e = p->metadata->catalogs.all; e; e = e->hh.next)
        e->watch.changed |= (e->current || e->graph) && e->stateless != stateless;
    catalogs_follow_stream(p);
}

void catalogs_done(struct watch *k, const struct err *why, enum check_verdict verdict)
{
    struct catalog_entry *e = k->data;
    e->watch.checked_at = worker_now();
    e->watch.failures = why->code ? e->watch.failures + 1 : 0;
    if (e->gone) {
        forget(e);
        return;
    }
    if (why->code && why->code != ERR_CANCELED)
        log_warning("catalog.failed", "catalog of database %s: %s", e->dbname, why->text);
    /* Code may have changed unnoticed. Only a new catalog takes the mark away. */
    if (verdict == CHECK_BROKEN && e->current) {
        atomic_store_explicit(&e->current->outdated, true, memory_order_relaxed);
        e->watch.changed = true;
    }
    if (why->code)
        return;
    if (e->watch.awaited)
        deliver(e->proxy, e->cluster, e->dbname, e->current);
    e->watch.awaited = e->watch.missed = e->watch.moved = false;
}

void catalogs_loaded(struct catalog_entry *e, struct catalog_ref *ref, const struct err *why)
{
    struct catalog_entry *other, *tmp;
    usec_t *shared = &e->proxy->metadata->catalogs.stream_load_at[e->cluster];
    e->watch.took = worker_now() - e->asked_at;
    if (e->watch.behind_stream || e->watch.doubted)
        *shared = catalog_watch_charge(*shared, e->watch.took, worker_now());
    if (!ref) {
        e->watch.changed = e->current != NULL;
        watch_end(e->load, e->gone ? &(struct err){0} : why);
        return;
    }
    HASH_ITER(hh, e->proxy->metadata->catalogs.all, other, tmp)
    if (other->current && catalog_share(ref, other->current))
        break;
    atomic_init(&ref->outdated, (e->changed & DEFINES_CODE) != 0);
    ref->as_of = e->loading_as_of;
    const bool same_code = e->current && e->code[0] && strcmp(e->code, e->loading_code) == 0;
    ref->code_at = same_code ? e->current->code_at : e->asked_at;
    ref->functions_version = e->functions_version;
    ref->functions_horizon = e->functions_horizon;
    if (e->current)
        ref->pins_gained_at =
            catalog_gains_pins(ref, e->current) ? worker_now() : e->current->pins_gained_at;
    const lsn_t lacks = last_commits_adopt(e->proxy, e->cluster, ref, e->load->sent_at).lacks;
    e->watch.too_early = lacks && lacks <= e->source.inserted ? e->watch.too_early + 1 : 0;
    if (e->watch.too_early)
        manager_want_sample(e->proxy->manager, e->cluster, SAMPLE_VISIBLE);
    read_functions_check_catalog(e, ref);
    catalog_unref(e->current);
    e->current = ref;
    str_copy(e->code, sizeof(e->code), e->loading_code);
    str_copy(e->version, sizeof(e->version), e->loading_version);
    catalog_watch_loaded(&e->watch, worker_now());
    e->watch.vain = 0;
    e->watch.awaited = true;
    e->watch.doubted = false;
    follow_stream(e);
    log_info("catalog.loaded",
             "catalog of database %s: %u function names, %u names for the primary", e->dbname,
             ref->cat.n_functions, ref->cat.n_relations);
    watch_end(e->load, &(struct err){0});
}

static void note_functions(struct catalog_entry *e, const struct query_result *r)
{
    uint64_t horizon = 0;
    e->functions_version = slice_hash(slice_of(query_text(r, 0, 5)));
    e->functions_horizon =
        slice_to_u64(slice_of(query_text(r, 0, 6)), &horizon) ? (uint32_t)horizon : 0;
}

enum watch_step catalogs_parse_version(struct watch *k, const struct query_result *r,
                                       struct err *err)
{
    struct catalog_entry *e = k->data;
    struct catalog_watch *w = &e->watch;
    e->gone |= strcmp(err->sqlstate, "3D000") == 0;
    if (e->gone)
        err_clear(err);
    else if (r && query_n_rows(r) == 0)
        err_set(err, ERR_PROTO, "the query for its version gave no row");
    if (e->gone || err->code)
        return WATCH_ENDS;
    const char *version = query_text(r, 0, 0), *at = query_text(r, 0, 1),
               *moved = query_text(r, 0, 2), *code = query_text(r, 0, 3);
    const bool same_code = !code || strcmp(code, e->code) == 0;
    str_copy(e->moved, sizeof(e->moved), moved ? moved : "");
    /* Sessions tell the server's counters up to seconds late, so behind a command it is loaded whatever the version says. */
    if (e->current && version && strcmp(version, e->version) == 0 && same_code && !w->changed &&
        !w->behind_stream && !w->doubted) {
        w->vain += w->missed;
    } else if (!catalog_watch_may_load(w, worker_now())) {
        w->changed = true; /* a later period comes back to it */
    } else {
        lsn_t lsn = 0;
        collation_check_hint(e->proxy->manager, e->cluster, e->dbname,
                             slice_eq(slice_of(query_text(r, 0, 4)), "t"));
        /* A snapshot on the primary keeps VACUUM from cleaning meanwhile. But logins wait for the
         * first catalog, and reads for one with new code. */
        const bool urgent = !e->current || (e->changed & DEFINES_CODE) ||
                            last_commits_map_state(e->current) == MAP_LACKS_CODE;
        e->source.inserted = at && lsn_parse(at, &lsn) ? lsn_of_insert(lsn) : 0;
        const bool replica = e->source.inserted && !urgent && catalog_watch_prefers_replica(w);
        /* A replica that has the position of this answer may lack DDL that came since the request. */
        w->changed = (replica || !at) && e->changed_at >= e->load->sent_at;
        e->changed = w->changed ? e->changed : 0;
        e->asked_at = worker_now();
        e->loading_as_of = replica || !at ? e->load->sent_at : e->asked_at;
        str_copy(e->loading_version, sizeof(e->loading_version), version ? version : "");
        str_copy(e->loading_code, sizeof(e->loading_code), code ? code : "");
        note_functions(e, r);
        return catalog_load(e, replica ? e->source.inserted : 0);
    }
    return WATCH_ENDS;
}

bool catalogs_wanted(const struct watch *k, usec_t now)
{
    struct catalog_watch w = ((const struct catalog_entry *)k->data)->watch;
    w.stream_load_at = k->proxy->metadata->catalogs.stream_load_at[k->cluster];
    return catalog_watch_due(&w, now);
}

/* A database without a catalog comes first, then the one that has waited longest. */
bool catalogs_precedes(const struct watch *a, const struct watch *b)
{
    const struct catalog_entry *x = a->data, *y = b->data;
    return !x->current != !y->current ? !x->current : x->watch.checked_at < y->watch.checked_at;
}

static usec_t used_at(const struct catalog_entry *e)
{
    const usec_t by_workers =
        e->current ? atomic_load_explicit(&e->current->used_at, memory_order_relaxed) : 0;
    return by_workers > e->watch.used_at ? by_workers : e->watch.used_at;
}

void catalogs_tick(struct proxy *p, usec_t now)
{
    struct catalog_entry *e, *tmp;
    HASH_ITER(hh, p->metadata->catalogs.all, e, tmp)
    {
        e->watch.used_at = used_at(e);
        follow_stream(e);
        /* While temporary tables come and go, a new catalog would be in doubt at once. */
        const lsn_t doubt = last_commits_doubt(e->current);
        e->watch.doubted = doubt != 0 && doubt == e->doubt;
        e->doubt = doubt;
        if (e->load->state == WATCH_IDLE && catalog_watch_is_over(&e->watch, now))
            forget(e);
    }
}

/* -- WATCH_DATABASES: one query finds all databases in which nothing can have changed ----------- */

bool catalogs_in_use(const struct watch *k, usec_t now)
{
    for (const struct catalog_entry *e = k->proxy->metadata->catalogs.all; e; e = e->hh.next)
        if (e->cluster == k->cluster && now - used_at(e) < CATALOG_WATCH_FRESH)
            return true;
    return false;
}

enum watch_step catalogs_parse_databases(struct watch *k, const struct query_result *r,
                                         struct err *err)
{
    for (struct catalog_entry *e = k->proxy->metadata->catalogs.all; e && err->code; e = e->hh.next)
        e->watch.moved |= e->cluster == k->cluster;
    for (int i = 0; r && i < query_n_rows(r); i++) {
        const char *moved = query_text(r, i, 1);
        char dbname[RAW_NAME_MAX + 1];
        const bool named = raw_name_decode(query_text(r, i, 0), dbname);
        struct catalog_entry *e = named ? catalogs_find(k->proxy, k->cluster, dbname) : NULL;
        if (!e || e->load->state != WATCH_IDLE)
            continue;
        if (!moved || strcmp(moved, e->moved) != 0)
            e->watch.moved = true;
        else if (!e->watch.moved && e->watch.failures == 0)
            e->watch.checked_at = k->sent_at;
    }
    watch_set_poll(metadata_watches(k->proxy, WATCH_CATALOG));
    return WATCH_ENDS;
}

/* -- Requests ---------------------------------------------------------------------------------- */

static void on_want(void *owner, const void *copy)
{
    struct proxy *p = owner;
    const struct catalog_note *n = copy;
    struct catalog_entry *e = p->stopping ? NULL : entry_get(p, n->cluster, n->dbname);
    if (!e)
        return;
    struct catalog_watch *w = &e->watch;
    w->used_at = worker_now();
    e->changed |= n->changed;
    e->changed_at = n->changed ? w->used_at : e->changed_at;
    w->changed |= n->changed != 0;
    w->missed |= n->missed;
    if (e->current && (n->changed & DEFINES_CODE))
        atomic_store_explicit(&e->current->outdated, true, memory_order_relaxed);
    const bool has_none = !n->changed && !n->missed;
    if (has_none && e->current && catalog_watch_is_fresh(w, w->used_at) &&
        deliver_to(n->from, e->cluster, e->dbname, e->current))
        return;
    w->awaited |= has_none;
    schedule_load(e);
    watch_set_poll(e->load->set);
}

static void on_leave(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct catalog_note *n = copy;
    manager_query_leave(p->manager, n->cluster, n->dbname);
}

static void on_gone(void *owner, const void *copy)
{
    const struct catalog_note *n = copy;
    struct catalog_entry *e = catalogs_find(owner, n->cluster, n->dbname);
    if (e && e->load->state != WATCH_IDLE)
        e->gone = true;
    else if (e)
        forget(e);
}

static void on_unused(void *owner, const void *copy)
{
    const struct catalog_note *n = copy;
    if (!catalogs_find(owner, n->cluster, n->dbname))
        deliver(owner, n->cluster, n->dbname, NULL);
}

void catalogs_tell(struct worker *w, struct catalog_note note, const char *dbname, note_fn *fn)
{
    note.from = w;
    str_copy(note.dbname, sizeof(note.dbname), dbname);
    note_send(&w->proxy->loop, fn, &note, sizeof(note));
}

void catalogs_want(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, (struct catalog_note){.cluster = cluster}, dbname, on_want);
}

void catalogs_leave(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, (struct catalog_note){.cluster = cluster}, dbname, on_leave);
}

void catalogs_forget(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, (struct catalog_note){.cluster = cluster}, dbname, on_gone);
}

void catalogs_unused(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, (struct catalog_note){.cluster = cluster}, dbname, on_unused);
}

void catalogs_miss(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, (struct catalog_note){.cluster = cluster, .missed = true}, dbname, on_want);
}

void catalogs_changed(struct worker *w, int cluster, const char *dbname, unsigned defines)
{
    catalogs_tell(w, (struct catalog_note){.cluster = cluster, .changed = defines}, dbname,
                  on_want);
}

const struct catalog_ref *catalogs_peek(struct proxy *p, int cluster, const char *dbname)
{
    struct catalog_entry *e = entry_get(p, cluster, dbname);
    if (!e)
        return NULL;
    e->watch.used_at = worker_now();
    e->watch.awaited |= !e->current;
    watch_set_poll(e->load->set);
    return e->current;
}
