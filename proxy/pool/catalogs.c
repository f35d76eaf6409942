#include "catalogs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/service/query.h"
#include "proxy/core/sql/catalog_watch.h"
#include "failed_checks.h"
#include "pool.h"
#include "server.h"
#include "proxy/context/worker.h"

/* ASKED_MAX: one that takes long shall not hold up all others. */
enum { DATABASES_MAX = 10000, KEY_MAX = 80, MOVED_MAX = 48, ASKED_MAX = 2 };

static const usec_t MISS_PAUSE = USEC_PER_SEC;
static const usec_t TIMEOUT = 30 * USEC_PER_SEC, REPLICA_TIMEOUT = 10 * USEC_PER_SEC;

/* One database, on the manager's thread. */
struct entry {
    UT_hash_handle hh;
    struct catalogs *owner;
    int cluster;
    char dbname[CONF_NAME_MAX];
    char key[KEY_MAX];
    struct catalog_watch watch;
    char version[32], loading_version[32];
    char moved[MOVED_MAX]; /* what catalog_sql_moved said when it was asked last */
    /* What catalog_sql_code said before `current` was loaded; empty: not known, or it has said something else since. */
    char code[CATALOG_CODE_MAX], loading_code[CATALOG_CODE_MAX];
    bool busy;
    bool on_replica;  /* a replica is asked for the names */
    bool gone;        /* it is forgotten as soon as it is not busy */
    unsigned changed; /* what commands have defined since: enum classify_defines */
    usec_t asked_at;
    /* When the version was last requested, and when a worker last reported DDL. */
    usec_t version_asked_at, changed_at;
    struct catalog_ref *current;
    /* The checks of code keep a connection until then; 0: it is not counted in n_kept. */
    usec_t kept_until;
    unsigned demand; /* in the last tick */
};

struct catalogs {
    struct proxy *proxy;
    struct entry *all;
    int n_asked;                         /* databases that are being asked */
    usec_t looked_at[REPL_CLUSTERS_MAX]; /* for what has moved */
    bool looking[REPL_CLUSTERS_MAX];
    int n_kept[REPL_CLUSTERS_MAX];
};

/* Of a database: a command wants it for itself; there is none of the name, or another one; a worker has not used it for long. */
enum news { NEWS_NONE = 0, NEWS_WANTED, NEWS_GONE, NEWS_UNUSED };

/* From a worker: its catalog is wanted, or news; to a worker: here it is. */
struct note {
    struct loop_msg msg;
    struct proxy *proxy;
    int cluster;
    struct worker *from;
    enum news news;
    unsigned changed;
    bool missed; /* a name, in the catalog that there is */
    char dbname[CONF_NAME_MAX];
    struct catalog_ref *ref;
};

struct catalogs *catalogs_new(struct proxy *p)
{
    struct catalogs *c = calloc(1, sizeof(*c));
    if (c)
        c->proxy = p;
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
        free(e);
    }
    free(c);
}

/* -- worker's side ------------------------------------------------------------------------------------------------------ */

/* Code that the last catalog did not describe may have set anything on them. */
static void doubt(struct list *l)
{
    LIST_FOR_EACH (n, l) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        s->unsure |= s->used_by != 0;
    }
}

static void doubt_servers(struct pool_group *g)
{
    for (int i = 0; i < POOL_SLOTS; i++) {
        if (!g->pools[i])
            continue;
        doubt(&g->pools[i]->idle);
        doubt(&g->pools[i]->busy);
    }
}

static void learn_settings(struct pool_group *g)
{
    const struct catalog *cat = &g->catalog->cat;
    for (const char *p = cat->settings; p < cat->settings + cat->settings_n; p += strlen(p) + 1)
        look_name_add(&g->custom, slice_of(p));
    doubt_servers(g);
}

static void on_delivery(struct loop_msg *m, struct loop *on)
{
    struct note *n = CONTAINER_OF(m, struct note, msg);
    struct worker *w = on->data;
    struct pool_group *g, *tmp;
    HASH_ITER(hh, w->groups, g, tmp)
    if (g->cluster == n->cluster && strcmp(g->dbname, n->dbname) == 0) {
        const bool is_new = g->catalog != n->ref;
        catalog_unref(g->catalog);
        g->catalog = catalog_take(n->ref);
        if (g->catalog) {
            if (is_new)
                learn_settings(g);
            pool_want_welcome(g);
        } else /* its database is gone, or nobody uses it */
            (void)pool_group_forget(g);
    }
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

static struct entry *entry_find(const struct catalogs *c, int cluster, const char *dbname)
{
    char key[KEY_MAX];
    struct entry *e = NULL;
    snprintf(key, sizeof(key), "%d/%s", cluster, dbname);
    HASH_FIND_STR(c->all, key, e);
    return e;
}

static struct entry *entry_get(struct catalogs *c, int cluster, const char *dbname)
{
    struct entry *e = entry_find(c, cluster, dbname);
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

/* why is NULL after a success. */
static enum check_verdict record_check(const struct entry *e, enum background_kind kind,
                                       const struct err *why)
{
    static const struct err none;
    const struct background_check check = {
        .kind = kind, .cluster = e->cluster, .database = e->dbname};
    return failed_checks_record(e->owner->proxy, check, why ? why : &none);
}

static void uncount_kept(struct entry *e)
{
    e->owner->n_kept[e->cluster] -= e->kept_until != 0;
    BUG_ON(e->owner->n_kept[e->cluster] < 0);
    e->kept_until = 0;
}

/* There is no such database, or not any more, or nobody has used it for long. Sessions without a catalog ask for one again
 * (catalogs_miss). */
static void forget(struct entry *e)
{
    record_check(e, BACKGROUND_CATALOG, NULL);
    record_check(e, BACKGROUND_CODE, NULL);
    uncount_kept(e);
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
    if (record_check(e, BACKGROUND_CATALOG, why) == CHECK_BROKEN && e->current) {
        atomic_store_explicit(&e->current->outdated, true, memory_order_relaxed);
        e->watch.changed = true;
    }
    if (why)
        return;
    if (e->watch.awaited)
        deliver(e);
    e->watch.awaited = e->watch.missed = e->watch.moved = e->watch.code_differs = false;
}

static void ask_next(struct catalogs *c);

static void finish_and_go_on(struct entry *e, const struct err *why)
{
    struct catalogs *c = e->owner;
    finish(e, why);
    if (!c->proxy->stopping)
        ask_next(c);
}

static int ask(struct entry *e, const char *sql, lsn_t replica_at, query_cb cb, struct err *err)
{
    const struct query_spec spec = {.cluster = e->cluster,
                                    .dbname = e->dbname,
                                    .sql = sql,
                                    .replica_at = replica_at,
                                    .timeout = replica_at ? REPLICA_TIMEOUT : TIMEOUT};
    return manager_query(e->owner->proxy->manager, &spec, cb, e, err);
}

static void on_names(void *arg, const struct query_result *r, const struct err *err);

static void ask_names(struct entry *e, lsn_t replica_at)
{
    char sql[CATALOG_REF_SQL_MAX];
    struct strbuf b;
    struct err err = {0};
    strbuf_init(&b, sql, sizeof(sql));
    catalog_ref_write_sql(&b);
    BUG_ON(b.truncated);
    e->on_replica = replica_at != 0;
    if (ask(e, sql, replica_at, on_names, &err) < 0)
        finish(e, &err);
}

static void on_names(void *arg, const struct query_result *r, const struct err *err)
{
    struct entry *e = arg, *other, *tmp;
    struct catalog_ref *ref = err->code ? NULL : catalog_ref_new(r);
    struct err why = *err;
    e->watch.took = worker_now() - e->asked_at;
    /* What takes too long there takes too long elsewhere, and may not have ended yet. */
    if (err->code && e->on_replica && err->code != ERR_CANCELED && err->code != ERR_TIMEOUT) {
        ask_names(e, 0);
        return;
    }
    /* Which custom settings the configuration has is a question for the primary. */
    if (ref && e->on_replica && ref->cat.settings_n > 0) {
        catalog_unref(ref);
        ask_names(e, 0);
        return;
    }
    if (!ref) {
        if (!why.code)
            err_set(&why, ERR_NOMEM, "it does not fit into memory");
        e->watch.changed = e->current != NULL;
        finish_and_go_on(e, &why);
        return;
    }
    HASH_ITER(hh, e->owner->all, other, tmp)
    if (other->current && catalog_share(ref, other->current))
        break;
    atomic_init(&ref->outdated, (e->changed & DEFINES_CODE) != 0);
    ref->as_of = e->version_asked_at;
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

/* Takes an answer of catalog_sql_code that was asked for at asked_at. False: the catalog describes other code, and is not verified
 * ever again, since only a new one makes workers reset what that code has left. */
static bool verify_code(struct entry *e, const char *code, usec_t asked_at)
{
    if (!code || !e->current)
        return true;
    const bool same = strcmp(code, e->code) == 0;
    /* Code that came and went during a lapse leaves the same answer, and its settings on the servers. */
    if (asked_at > atomic_load_explicit(&e->current->verified_until, memory_order_relaxed))
        atomic_store_explicit(&e->current->verified_since, asked_at, memory_order_relaxed);
    atomic_store_explicit(&e->current->verified_until, same ? asked_at + CATALOG_WATCH_BOUND : 0,
                          memory_order_release);
    if (!same) {
        e->code[0] = '\0';
        e->watch.code_differs = true;
    }
    return same;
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
    const bool same_code = verify_code(e, code, e->version_asked_at);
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
        /* A replica that has the position of this answer may lack DDL that came since the request. */
        w->changed = e->changed_at >= e->version_asked_at;
        e->changed = w->changed ? e->changed : 0;
        e->asked_at = worker_now();
        str_copy(e->loading_version, sizeof(e->loading_version), version ? version : "");
        str_copy(e->loading_code, sizeof(e->loading_code), code ? code : "");
        /* It takes a while on a big catalog, and a snapshot on the primary would keep VACUUM from cleaning meanwhile. */
        const bool settings = e->current && e->current->cat.settings_n > 0;
        const bool replica = at && w->failures == 0 && !settings && lsn_parse(at, &lsn);
        ask_names(e, replica ? lsn_of_insert(lsn) : 0);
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

static void ask_next(struct catalogs *c)
{
    struct entry *e;
    while (c->n_asked < ASKED_MAX && (e = next_due(c)) != NULL) {
        struct err err = {0};
        e->busy = true;
        e->version_asked_at = worker_now();
        c->n_asked++;
        if (ask(e, catalog_sql_version, 0, on_version, &err) < 0)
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
        e = raw_name_decode(query_text(r, i, 0), dbname) ? entry_find(l->of, l->cluster, dbname)
                                                         : NULL;
        if (!e || e->busy)
            continue;
        if (!moved || strcmp(moved, e->moved) != 0)
            e->watch.moved = true;
        else if (!e->watch.moved && e->watch.failures == 0)
            e->watch.checked_at = l->at;
    }
    if (err->code != ERR_CANCELED)
        ask_next(l->of);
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
        .cluster = cluster, .sql = catalog_sql_moved, .timeout = REPLICA_TIMEOUT};
    c->looked_at[cluster] = now;
    c->looking[cluster] = manager_query(c->proxy->manager, &spec, on_moved, l, &err) == 0;
    if (!c->looking[cluster])
        free(l);
}

/* The entry is named, not pointed to: it may be forgotten before the answer. */
struct code_check {
    struct catalogs *of;
    int cluster;
    char dbname[CONF_NAME_MAX];
    usec_t at;
};

static void on_code(void *arg, const struct query_result *r, const struct err *err)
{
    struct code_check *k = arg;
    struct entry *e = entry_find(k->of, k->cluster, k->dbname);
    if (e) {
        catalog_watch_code_checked(&e->watch, k->at, worker_now(), err->code != 0);
        record_check(e, BACKGROUND_CODE, err);
        if (!err->code && query_n_rows(r) == 1 && !verify_code(e, query_text(r, 0, 0), k->at))
            ask_next(k->of);
    }
    free(k);
}

static int kept_max(const struct catalogs *c)
{
    return catalog_watch_kept_max((int)c->proxy->conf->tanist.node_headroom);
}

/* Begins a check, if one is due and has a connection or room for one. */
static void check_code(struct entry *e, usec_t now)
{
    struct err err = {0};
    int *n_kept = &e->owner->n_kept[e->cluster];
    if (!catalog_watch_code_due(&e->watch, now) ||
        (!e->kept_until && *n_kept >= kept_max(e->owner)))
        return;
    struct code_check *k = malloc(sizeof(*k));
    if (!k)
        return;
    *k = (struct code_check){.of = e->owner, .cluster = e->cluster, .at = now};
    str_copy(k->dbname, sizeof(k->dbname), e->dbname);
    const struct query_spec spec = {.cluster = e->cluster,
                                    .dbname = e->dbname,
                                    .sql = catalog_sql_code,
                                    .timeout = CATALOG_WATCH_BOUND,
                                    .keep = CATALOG_WATCH_BOUND};
    if (manager_query(e->owner->proxy->manager, &spec, on_code, k, &err) < 0) {
        free(k);
        return;
    }
    e->watch.code_next_at = USEC_NEVER;
    *n_kept += !e->kept_until;
    e->kept_until = now + spec.keep;
}

/* Closes the kept connection, unless the catalog is being read on it: a load that fails is not repeated for long. */
static void stop_checks(struct entry *e)
{
    if (e->current)
        atomic_store_explicit(&e->current->demand, 0, memory_order_relaxed);
    e->demand = 0;
    if (!e->kept_until || e->busy)
        return;
    uncount_kept(e);
    manager_query_leave(e->owner->proxy->manager, e->cluster, e->dbname);
}

/* In each cluster, the busiest database without checks may take the place of the least busy one with them. */
static void choose_checked(struct catalogs *c, usec_t now)
{
    struct entry *least[REPL_CLUSTERS_MAX] = {0}, *most[REPL_CLUSTERS_MAX] = {0}, *e, *tmp;
    HASH_ITER(hh, c->all, e, tmp)
    {
        const int i = e->cluster;
        e->demand =
            e->current ? atomic_exchange_explicit(&e->current->demand, 0, memory_order_relaxed) : 0;
        if (now >= e->kept_until)
            uncount_kept(e);
        if (e->kept_until && (!least[i] || e->demand < least[i]->demand))
            least[i] = e;
        if (!e->kept_until && catalog_watch_code_due(&e->watch, now) &&
            e->demand > (most[i] ? most[i]->demand : 0))
            most[i] = e;
    }
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        const int room = kept_max(c) - c->n_kept[i];
        if (least[i] && (room < 0 || (room == 0 && most[i] &&
                                      catalog_watch_displaces(most[i]->demand, least[i]->demand))))
            stop_checks(least[i]);
        if (most[i])
            check_code(most[i], now);
    }
}

void catalogs_pause(struct catalogs *c, int cluster, const char *dbname)
{
    struct entry *e, *tmp;
    HASH_ITER(hh, c->all, e, tmp)
    if (!dbname || (e->cluster == cluster && strcmp(e->dbname, dbname) == 0))
        stop_checks(e);
}

void catalogs_tick(struct catalogs *c)
{
    const usec_t now = worker_now();
    struct entry *e, *tmp;
    choose_checked(c, now);
    HASH_ITER(hh, c->all, e, tmp)
    {
        if (e->demand > 0)
            check_code(e, now);
        const bool used = now - used_at(e) < CATALOG_WATCH_FRESH;
        if (used && !c->looking[e->cluster] &&
            now - c->looked_at[e->cluster] >= CATALOG_WATCH_FRESH)
            look(c, e->cluster, now);
        if (!e->busy && catalog_watch_is_over(&e->watch, now))
            forget(e);
    }
    ask_next(c);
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
    ask_next(c);
}

static void on_news(struct loop_msg *m, struct loop *on)
{
    (void)on;
    struct note *n = CONTAINER_OF(m, struct note, msg);
    struct proxy *p = n->proxy;
    struct entry *e = entry_find(p->catalogs, n->cluster, n->dbname);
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

static bool runs_out(const struct catalog_ref *r, usec_t now)
{
    return atomic_load_explicit(&r->verified_until, memory_order_relaxed) - now <
           CATALOG_WATCH_RENEW;
}

static void on_demand(struct loop_msg *m, struct loop *on)
{
    (void)on;
    struct note *n = CONTAINER_OF(m, struct note, msg);
    struct entry *e =
        n->proxy->stopping ? NULL : entry_find(n->proxy->catalogs, n->cluster, n->dbname);
    const usec_t now = worker_now();
    if (e && e->current && runs_out(e->current, now))
        check_code(e, now);
    free(n);
}

static void tell(struct worker *w, const struct note *what, const char *dbname,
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

bool catalogs_verified(struct pool_group *g, usec_t since)
{
    struct catalog_ref *r = g->catalog;
    const usec_t now = worker_now();
    if (!r)
        return false;
    /* The count stops early, so that busy workers only read this cache line. Only the first call of a tick may send a message. */
    if (atomic_load_explicit(&r->demand, memory_order_relaxed) < CATALOG_WATCH_DEMAND_MAX &&
        atomic_fetch_add_explicit(&r->demand, 1, memory_order_relaxed) == 0 && runs_out(r, now))
        tell(g->w, &(struct note){.cluster = g->cluster}, g->dbname, on_demand);
    return now < atomic_load_explicit(&r->verified_until, memory_order_acquire) &&
           since >= atomic_load_explicit(&r->verified_since, memory_order_relaxed) &&
           !atomic_load_explicit(&r->outdated, memory_order_relaxed);
}

void catalogs_want(struct worker *w, int cluster, const char *dbname)
{
    tell(w, &(struct note){.cluster = cluster}, dbname, on_want);
}

void catalogs_leave(struct worker *w, int cluster, const char *dbname)
{
    tell(w, &(struct note){.cluster = cluster, .news = NEWS_WANTED}, dbname, on_news);
}

void catalogs_forget(struct worker *w, int cluster, const char *dbname)
{
    tell(w, &(struct note){.cluster = cluster, .news = NEWS_GONE}, dbname, on_news);
}

void catalogs_unused(struct worker *w, int cluster, const char *dbname)
{
    tell(w, &(struct note){.cluster = cluster, .news = NEWS_UNUSED}, dbname, on_news);
}

void catalogs_miss(struct worker *w, struct pool_group *g)
{
    const usec_t now = worker_now();
    if (now - g->missed_at < MISS_PAUSE)
        return;
    g->missed_at = now;
    tell(w, &(struct note){.cluster = g->cluster, .missed = g->catalog != NULL}, g->dbname,
         on_want);
}

void catalogs_changed(struct worker *w, struct pool_group *g, unsigned defines)
{
    if (g->catalog && (defines & DEFINES_CODE)) /* for all workers, and at once */
        atomic_store_explicit(&g->catalog->outdated, true, memory_order_relaxed);
    tell(w, &(struct note){.cluster = g->cluster, .changed = defines}, g->dbname, on_want);
}

const struct catalog *catalogs_peek(struct catalogs *c, int cluster, const char *dbname)
{
    struct entry *e = entry_get(c, cluster, dbname);
    if (!e)
        return NULL;
    e->watch.used_at = worker_now();
    e->watch.awaited |= !e->current;
    ask_next(c);
    return e->current ? &e->current->cat : NULL;
}
