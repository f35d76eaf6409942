#include "catalogs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/service/query.h"
#include "proxy/core/sql/catalog_watch.h"
#include "proxy/graph/graph.h"
#include "catalogs_private.h"
#include "failed_checks.h"
#include "proxy/context/worker.h"

/* ASKED_MAX: one that takes long shall not hold up all others. */
enum { DATABASES_MAX = 10000, ASKED_MAX = 2 };

struct catalogs *catalogs_new(struct proxy *p, catalogs_cb on_catalog)
{
    struct catalogs *c = calloc(1, sizeof(*c));
    if (c)
        *c = (struct catalogs){.proxy = p, .on_catalog = on_catalog};
    return c;
}

void catalogs_free(struct catalogs *c)
{
    struct entry *e, *tmp;
    if (!c)
        return;
    HASH_ITER(hh, c->all, e, tmp)
    {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see through uthash */
        HASH_DEL(c->all, e);
        catalog_unref(e->current);
        graph_free(e->graph);
        free(e);
    }
    free(c);
}

/* -- worker's side ------------------------------------------------------------------------------------------------------ */

static void on_delivery(struct loop_msg *m, struct loop *on)
{
    struct note *n = CONTAINER_OF(m, struct note, msg);
    struct worker *w = on->data;
    w->proxy->catalogs->on_catalog(w, n->cluster, n->dbname, n->ref);
    catalog_unref(n->ref);
    free(n);
}

/* -- manager's side: entries ------------------------------------------------------------------------------------------- */

/* ref NULL: there is none, and groups that nobody uses end. */
static void tell_workers(struct proxy *p, int cluster, const char *dbname, struct catalog_ref *ref)
{
    for (int i = 0; i < p->n_workers; i++) {
        struct note *n = calloc(1, sizeof(*n));
        if (!n)
            return;
        n->cluster = cluster;
        str_copy(n->dbname, sizeof(n->dbname), dbname);
        n->ref = catalog_take(ref);
        n->msg.run = on_delivery;
        if (!loop_post(&p->workers[i]->loop, &n->msg)) {
            catalog_unref(n->ref);
            free(n);
        }
    }
}

static void deliver(const struct entry *e)
{
    tell_workers(e->owner->proxy, e->cluster, e->dbname, e->current);
}

struct entry *catalogs_find(const struct catalogs *c, int cluster, const char *dbname)
{
    char key[KEY_MAX];
    struct entry *e = NULL;
    snprintf(key, sizeof(key), "%d/%s", cluster, dbname);
    HASH_FIND_STR(c->all, key, e);
    return e;
}

static struct entry *entry_get(struct catalogs *c, int cluster, const char *dbname)
{
    struct entry *e = catalogs_find(c, cluster, dbname);
    if (e || HASH_COUNT(c->all) >= DATABASES_MAX)
        return e;
    e = calloc(1, sizeof(*e));
    if (!e)
        return NULL;
    e->owner = c;
    e->cluster = cluster;
    str_copy(e->dbname, sizeof(e->dbname), dbname);
    snprintf(e->key, sizeof(e->key), "%d/%s", cluster, dbname);
    HASH_ADD_STR(c->all, key, e);
    return e;
}

enum check_verdict catalogs_record(const struct entry *e, enum background_kind kind,
                                   const struct err *why)
{
    static const struct err none;
    const struct background_check check = {
        .kind = kind, .cluster = e->cluster, .database = e->dbname};
    return failed_checks_record(e->owner->proxy, check, why ? why : &none);
}

/* There is no such database, or not any more, or nobody has used it for long. Sessions without a catalog ask for one again
 * (catalogs_miss). */
static void forget(struct entry *e)
{
    catalogs_record(e, BACKGROUND_CATALOG, NULL);
    catalogs_record(e, BACKGROUND_CODE, NULL);
    code_checks_uncount(e);
    HASH_DEL(e->owner->all, e);
    catalog_unref(e->current);
    e->current = NULL;
    deliver(e); /* another database of that name has other functions */
    free(e);
}

/* -- manager's side: questions ------------------------------------------------------------------------------------------ */

/* e may be gone afterwards. why NULL: it is known now. */
static void finish(struct entry *e, const struct err *why)
{
    e->busy = false;
    e->owner->n_asked--;
    e->watch.checked_at = worker_now();
    e->watch.failures = why ? e->watch.failures + 1 : 0;
    if (e->gone) {
        forget(e);
        return;
    }
    if (why && why->code != ERR_CANCELED)
        log_warning("catalog.failed", "catalog of database %s: %s", e->dbname, why->text);
    /* Code may have changed unnoticed. Only a new catalog takes the mark away. */
    if (catalogs_record(e, BACKGROUND_CATALOG, why) == CHECK_BROKEN && e->current) {
        atomic_store_explicit(&e->current->outdated, true, memory_order_relaxed);
        e->watch.changed = true;
    }
    if (why)
        return;
    if (e->watch.awaited)
        deliver(e);
    e->watch.awaited = e->watch.missed = e->watch.moved = e->watch.code_differs = false;
}

static void finish_and_go_on(struct entry *e, const struct err *why)
{
    struct catalogs *c = e->owner;
    finish(e, why);
    if (!c->proxy->stopping)
        catalogs_ask_next(c);
}

void catalogs_loaded(struct entry *e, struct catalog_ref *ref, const struct err *why)
{
    struct entry *other, *tmp;
    e->watch.took = worker_now() - e->asked_at;
    if (!ref) {
        e->watch.changed = e->current != NULL;
        finish_and_go_on(e, why);
        return;
    }
    HASH_ITER(hh, e->owner->all, other, tmp)
    if (other->current && catalog_share(ref, other->current))
        break;
    atomic_init(&ref->outdated, (e->changed & DEFINES_CODE) != 0);
    ref->as_of = e->loading_as_of;
    const bool same_code = e->current && e->code[0] && strcmp(e->code, e->loading_code) == 0;
    ref->code_at = same_code ? e->current->code_at : e->asked_at;
    atomic_init(&ref->verified_since, e->version_asked_at);
    atomic_init(&ref->verified_until,
                e->loading_code[0] ? e->version_asked_at + CATALOG_WATCH_BOUND : 0);
    catalog_unref(e->current);
    e->current = ref;
    str_copy(e->code, sizeof(e->code), e->loading_code);
    str_copy(e->version, sizeof(e->version), e->loading_version);
    e->watch.loaded_at = worker_now();
    e->watch.vain = 0;
    e->watch.awaited = true;
    log_info("catalog.loaded",
             "catalog of database %s: %u function names, %u names for the primary", e->dbname,
             ref->cat.n_functions, ref->cat.n_relations);
    finish_and_go_on(e, NULL);
}

static void on_version(void *arg, const struct query_result *r, const struct err *err)
{
    struct entry *e = arg;
    struct catalog_watch *w = &e->watch;
    if (strcmp(err->sqlstate, "3D000") == 0)
        e->gone = true;
    if (err->code || query_n_rows(r) == 0) {
        finish_and_go_on(e, err);
        return;
    }
    const char *version = query_text(r, 0, 0), *at = query_text(r, 0, 1),
               *moved = query_text(r, 0, 2), *code = query_text(r, 0, 3);
    const bool same_code = code_checks_verify(e, code, e->version_asked_at);
    str_copy(e->moved, sizeof(e->moved), moved ? moved : "");
    /* Sessions tell the server's counters up to seconds late, so behind a command it is loaded whatever the version says. */
    if (e->current && version && strcmp(version, e->version) == 0 && same_code && !w->changed) {
        w->vain += w->missed;
        finish_and_go_on(e, NULL);
    } else if (!catalog_watch_may_load(w, worker_now())) {
        w->changed = true; /* catalogs_tick comes back to it */
        finish_and_go_on(e, NULL);
    } else {
        lsn_t lsn = 0;
        /* A snapshot on the primary keeps VACUUM from cleaning meanwhile. But logins wait for the
         * first catalog, and reads for one with new code. */
        const bool urgent = !e->current || (e->changed & DEFINES_CODE);
        const bool replica = at && !urgent && w->failures == 0 && lsn_parse(at, &lsn);
        /* A replica that has the position of this answer may lack DDL that came since the request. */
        w->changed = (replica || !at) && e->changed_at >= e->version_asked_at;
        e->changed = w->changed ? e->changed : 0;
        e->asked_at = worker_now();
        e->loading_as_of = replica || !at ? e->version_asked_at : e->asked_at;
        str_copy(e->loading_version, sizeof(e->loading_version), version ? version : "");
        str_copy(e->loading_code, sizeof(e->loading_code), code ? code : "");
        catalog_load(e, replica ? lsn_of_insert(lsn) : 0);
    }
}

/* Who has no catalog comes first, then who has waited for longest. */
static struct entry *next_due(const struct catalogs *c)
{
    const usec_t now = worker_now();
    struct entry *e, *tmp, *best = NULL;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the same */
    HASH_ITER(hh, c->all, e, tmp)
    if (!e->busy && catalog_watch_due(&e->watch, now) &&
        (!best || (!e->current && best->current) ||
         (!e->current == !best->current && e->watch.checked_at < best->watch.checked_at)))
        best = e;
    return best;
}

void catalogs_ask_next(struct catalogs *c)
{
    struct entry *e;
    while (c->n_asked < ASKED_MAX && (e = next_due(c)) != NULL) {
        struct err err = {0};
        e->busy = true;
        e->version_asked_at = worker_now();
        c->n_asked++;
        const struct query_spec spec = {.cluster = e->cluster,
                                        .dbname = e->dbname,
                                        .sql = catalog_sql_version,
                                        .timeout = CATALOGS_TIMEOUT};
        if (manager_query(c->proxy->manager, &spec, on_version, e, &err) < 0)
            finish(e, &err);
    }
}

/* -- manager's side: what moves ----------------------------------------------------------------------------------------- */

static usec_t used_at(struct entry *e)
{
    const usec_t by_workers =
        e->current ? atomic_load_explicit(&e->current->used_at, memory_order_relaxed) : 0;
    if (by_workers > e->watch.used_at)
        e->watch.used_at = by_workers;
    return e->watch.used_at;
}

struct look {
    struct catalogs *of;
    int cluster;
    usec_t at;
};

/* One question tells of all databases in which nothing can have changed. */
static void on_moved(void *arg, const struct query_result *r, const struct err *err)
{
    struct look *l = arg;
    struct entry *e, *tmp;
    l->of->looking[l->cluster] = false;
    failed_checks_record(
        l->of->proxy,
        (struct background_check){.kind = BACKGROUND_DATABASES, .cluster = l->cluster}, err);
    HASH_ITER(hh, l->of->all, e, tmp)
    e->watch.moved |= e->cluster == l->cluster && err->code != 0;
    for (int i = 0; !err->code && i < query_n_rows(r); i++) {
        const char *moved = query_text(r, i, 1);
        char dbname[RAW_NAME_MAX + 1];
        e = raw_name_decode(query_text(r, i, 0), dbname) ? catalogs_find(l->of, l->cluster, dbname)
                                                         : NULL;
        if (!e || e->busy)
            continue;
        if (!moved || strcmp(moved, e->moved) != 0)
            e->watch.moved = true;
        else if (!e->watch.moved && e->watch.failures == 0)
            e->watch.checked_at = l->at;
    }
    if (err->code != ERR_CANCELED)
        catalogs_ask_next(l->of);
    free(l);
}

static void look(struct catalogs *c, int cluster, usec_t now)
{
    struct err err = {0};
    struct look *l = calloc(1, sizeof(*l));
    if (!l)
        return;
    *l = (struct look){.of = c, .cluster = cluster, .at = now};
    const struct query_spec spec = {
        .cluster = cluster, .sql = catalog_sql_moved, .timeout = CATALOGS_REPLICA_TIMEOUT};
    c->looked_at[cluster] = now;
    c->looking[cluster] = manager_query(c->proxy->manager, &spec, on_moved, l, &err) == 0;
    if (!c->looking[cluster])
        free(l);
}

void catalogs_tick(struct catalogs *c)
{
    const usec_t now = worker_now();
    struct entry *e, *tmp;
    code_checks_tick(c, now);
    HASH_ITER(hh, c->all, e, tmp)
    {
        const bool used = now - used_at(e) < CATALOG_WATCH_FRESH;
        if (used && !c->looking[e->cluster] &&
            now - c->looked_at[e->cluster] >= CATALOG_WATCH_FRESH)
            look(c, e->cluster, now);
        if (!e->busy && catalog_watch_is_over(&e->watch, now))
            forget(e);
    }
    catalogs_ask_next(c);
}

/* -- what others want --------------------------------------------------------------------------------------------------- */

static void on_want(struct loop_msg *m, struct loop *on)
{
    (void)on;
    struct note *n = CONTAINER_OF(m, struct note, msg);
    struct catalogs *c = n->proxy->catalogs;
    struct entry *e = n->proxy->stopping ? NULL : entry_get(c, n->cluster, n->dbname);
    if (!e) {
        free(n);
        return;
    }
    struct catalog_watch *w = &e->watch;
    w->used_at = worker_now();
    e->changed |= n->changed;
    e->changed_at = n->changed ? w->used_at : e->changed_at;
    w->changed |= n->changed != 0;
    w->missed |= n->missed;
    if (e->current && (n->changed & DEFINES_CODE))
        atomic_store_explicit(&e->current->outdated, true, memory_order_relaxed);
    const bool has_none = !n->changed && !n->missed;
    if (has_none && e->current && catalog_watch_is_fresh(w, w->used_at)) {
        n->ref = catalog_take(e->current);
        n->msg.run = on_delivery;
        if (loop_post(&n->from->loop, &n->msg))
            return;
        catalog_unref(n->ref);
    }
    w->awaited |= has_none;
    free(n);
    catalogs_ask_next(c);
}

static void on_news(struct loop_msg *m, struct loop *on)
{
    (void)on;
    struct note *n = CONTAINER_OF(m, struct note, msg);
    struct proxy *p = n->proxy;
    struct entry *e = catalogs_find(p->catalogs, n->cluster, n->dbname);
    /* A check of code would come back to the database that a command is waiting for. */
    if (n->news == NEWS_WANTED && e && e->current)
        atomic_store_explicit(&e->current->demand, 0, memory_order_relaxed);
    if (p->stopping)
        ;
    else if (n->news == NEWS_WANTED)
        manager_query_leave(p->manager, n->cluster, n->dbname);
    else if (n->news == NEWS_UNUSED && !e)
        tell_workers(p, n->cluster, n->dbname, NULL);
    else if (n->news == NEWS_GONE && e && e->busy)
        e->gone = true;
    else if (n->news == NEWS_GONE && e)
        forget(e);
    free(n);
}

void catalogs_tell(struct worker *w, const struct note *what, const char *dbname,
                   void (*run)(struct loop_msg *m, struct loop *on))
{
    struct note *n = malloc(sizeof(*n));
    if (!n)
        return;
    *n = *what;
    n->from = w;
    n->proxy = w->proxy;
    str_copy(n->dbname, sizeof(n->dbname), dbname);
    n->msg.run = run;
    if (!loop_post(&w->proxy->loop, &n->msg))
        free(n);
}

void catalogs_want(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, &(struct note){.cluster = cluster}, dbname, on_want);
}

void catalogs_leave(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, &(struct note){.cluster = cluster, .news = NEWS_WANTED}, dbname, on_news);
}

void catalogs_forget(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, &(struct note){.cluster = cluster, .news = NEWS_GONE}, dbname, on_news);
}

void catalogs_unused(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, &(struct note){.cluster = cluster, .news = NEWS_UNUSED}, dbname, on_news);
}

void catalogs_miss(struct worker *w, int cluster, const char *dbname)
{
    catalogs_tell(w, &(struct note){.cluster = cluster, .missed = true}, dbname, on_want);
}

void catalogs_changed(struct worker *w, int cluster, const char *dbname, unsigned defines)
{
    catalogs_tell(w, &(struct note){.cluster = cluster, .changed = defines}, dbname, on_want);
}

const struct catalog *catalogs_peek(struct catalogs *c, int cluster, const char *dbname)
{
    struct entry *e = entry_get(c, cluster, dbname);
    if (!e)
        return NULL;
    e->watch.used_at = worker_now();
    e->watch.awaited |= !e->current;
    catalogs_ask_next(c);
    return e->current ? &e->current->cat : NULL;
}
