/* Checks, once a second, that the code of a busy database is still what its catalog describes. While that is known, server
 * connections change sessions without a reset. Each check keeps a connection, so only the busiest databases get one. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/service/query.h"
#include "catalogs.h"
#include "catalogs_private.h"
#include "proxy/context/worker.h"

void code_checks_uncount(struct entry *e)
{
    e->owner->n_kept[e->cluster] -= e->kept_until != 0;
    BUG_ON(e->owner->n_kept[e->cluster] < 0);
    e->kept_until = 0;
}

bool code_checks_verify(struct entry *e, const char *code, usec_t asked_at)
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
    struct entry *e = catalogs_find(k->of, k->cluster, k->dbname);
    if (e) {
        catalog_watch_code_checked(&e->watch, k->at, worker_now(), err->code != 0);
        catalogs_record(e, BACKGROUND_CODE, err);
        if (!err->code && query_n_rows(r) == 1 &&
            !code_checks_verify(e, query_text(r, 0, 0), k->at))
            catalogs_ask_next(k->of);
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
    code_checks_uncount(e);
    manager_query_leave(e->owner->proxy->manager, e->cluster, e->dbname);
}

/* In each cluster, the busiest database without checks may take the place of the least busy one with them. */
void code_checks_tick(struct catalogs *c, usec_t now)
{
    struct entry *least[REPL_CLUSTERS_MAX] = {0}, *most[REPL_CLUSTERS_MAX] = {0}, *e, *tmp;
    HASH_ITER(hh, c->all, e, tmp)
    {
        const int i = e->cluster;
        e->demand =
            e->current ? atomic_exchange_explicit(&e->current->demand, 0, memory_order_relaxed) : 0;
        if (now >= e->kept_until)
            code_checks_uncount(e);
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
    HASH_ITER(hh, c->all, e, tmp)
    if (e->demand > 0)
        check_code(e, now);
}

void catalogs_pause(struct catalogs *c, int cluster, const char *dbname)
{
    struct entry *e, *tmp;
    HASH_ITER(hh, c->all, e, tmp)
    if (!dbname || (e->cluster == cluster && strcmp(e->dbname, dbname) == 0))
        stop_checks(e);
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
        n->proxy->stopping ? NULL : catalogs_find(n->proxy->catalogs, n->cluster, n->dbname);
    const usec_t now = worker_now();
    if (e && e->current && runs_out(e->current, now))
        check_code(e, now);
    free(n);
}

void catalogs_want_checks(struct worker *w, int cluster, const char *dbname, struct catalog_ref *r,
                          usec_t now)
{
    /* The count stops early, so that busy workers only read this cache line. Only the first call of a tick may send a message. */
    if (atomic_load_explicit(&r->demand, memory_order_relaxed) < CATALOG_WATCH_DEMAND_MAX &&
        atomic_fetch_add_explicit(&r->demand, 1, memory_order_relaxed) == 0 && runs_out(r, now))
        catalogs_tell(w, &(struct note){.cluster = cluster}, dbname, on_demand);
}
