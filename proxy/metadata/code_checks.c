/* Checks, once a second, that the code of a busy database is still what its catalog describes. While that is known, server
 * connections change sessions without a reset. Each check keeps a connection, so only the busiest databases get one. */
#include <string.h>

#include "replication/base/bug.h"
#include "catalogs_private.h"
#include "proxy/context/worker.h"

void code_checks_uncount(struct catalog_entry *e)
{
    e->proxy->metadata->catalogs.n_kept[e->cluster] -= e->kept_until != 0;
    BUG_ON(e->proxy->metadata->catalogs.n_kept[e->cluster] < 0);
    e->kept_until = 0;
}

bool code_checks_verify(struct catalog_entry *e, const char *code, usec_t asked_at)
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

enum watch_step code_checks_parse(struct watch *k, const struct query_result *r, struct err *e)
{
    if (!e->code && query_n_rows(r) == 1 &&
        !code_checks_verify(k->data, query_text(r, 0, 0), k->sent_at))
        watch_set_poll(metadata_watches(k->proxy, WATCH_CATALOG));
    return WATCH_ENDS;
}

/* Returns how many more connections the checks may keep. After a reload it can be negative. */
static int room_in(const struct proxy *p, int cluster)
{
    return catalog_watch_kept_max((int)p->conf->tanist.node_headroom) -
           p->metadata->catalogs.n_kept[cluster];
}

static bool is_due(const struct catalog_entry *e, usec_t now)
{
    return catalog_watch_code_due(&e->watch) && watch_is_ready(e->code_check, now);
}

static bool may_check(const struct catalog_entry *e, usec_t now)
{
    return is_due(e, now) && (e->kept_until || room_in(e->proxy, e->cluster) > 0);
}

bool code_checks_wanted(const struct watch *k, usec_t now)
{
    const struct catalog_entry *e = k->data;
    return e->demand > 0 && may_check(e, now);
}

bool code_checks_prepare(struct watch *k, struct query_spec *spec)
{
    struct catalog_entry *e = k->data;
    spec->keep = CATALOG_WATCH_BOUND;
    k->proxy->metadata->catalogs.n_kept[e->cluster] += !e->kept_until;
    e->kept_until = k->sent_at + spec->keep;
    return true;
}

/* Closes the kept connection, unless the catalog is being read on it: a load that fails is not repeated for long. */
static void stop_checks(struct catalog_entry *e)
{
    if (e->current)
        atomic_store_explicit(&e->current->demand, 0, memory_order_relaxed);
    e->demand = 0;
    if (!e->kept_until || e->load->state != WATCH_IDLE)
        return;
    code_checks_uncount(e);
    manager_query_leave(e->proxy->manager, e->cluster, e->dbname);
}

/* In each cluster, the busiest database without checks may take the place of the least busy one with them. */
void code_checks_tick(struct proxy *p, usec_t now)
{
    struct catalog_entry *least[REPL_CLUSTERS_MAX] = {0}, *most[REPL_CLUSTERS_MAX] = {0}, *e, *tmp;
    HASH_ITER(hh, p->metadata->catalogs.all, e, tmp)
    {
        const int i = e->cluster;
        e->demand =
            e->current ? atomic_exchange_explicit(&e->current->demand, 0, memory_order_relaxed) : 0;
        if (now >= e->kept_until)
            code_checks_uncount(e);
        if (e->kept_until && (!least[i] || e->demand < least[i]->demand))
            least[i] = e;
        if (!e->kept_until && is_due(e, now) && e->demand > (most[i] ? most[i]->demand : 0))
            most[i] = e;
    }
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        const int room = room_in(p, i);
        if (least[i] && (room < 0 || (room == 0 && most[i] &&
                                      catalog_watch_displaces(most[i]->demand, least[i]->demand))))
            stop_checks(least[i]);
        if (most[i] && may_check(most[i], now))
            watch_request(most[i]->code_check);
    }
}

void catalogs_pause(struct proxy *p, int cluster, const char *dbname)
{
    struct catalog_entry *e, *tmp;
    HASH_ITER(hh, p->metadata->catalogs.all, e, tmp)
    if (!dbname || (e->cluster == cluster && strcmp(e->dbname, dbname) == 0))
        stop_checks(e);
}

static bool runs_out(const struct catalog_ref *r, usec_t now)
{
    return atomic_load_explicit(&r->verified_until, memory_order_relaxed) - now <
           CATALOG_WATCH_RENEW;
}

static void on_demand(void *owner, const void *copy)
{
    const struct catalog_note *n = copy;
    const struct catalog_entry *e = catalogs_find(owner, n->cluster, n->dbname);
    const usec_t now = worker_now();
    if (e && e->current && runs_out(e->current, now) && may_check(e, now))
        watch_request(e->code_check);
}

void catalogs_want_checks(struct worker *w, int cluster, const char *dbname, struct catalog_ref *r,
                          usec_t now)
{
    /* The count stops early, so that busy workers only read this cache line. Only the first call of a tick may send a message. */
    if (atomic_load_explicit(&r->demand, memory_order_relaxed) < CATALOG_WATCH_DEMAND_MAX &&
        atomic_fetch_add_explicit(&r->demand, 1, memory_order_relaxed) == 0 && runs_out(r, now))
        catalogs_tell(w, (struct catalog_note){.cluster = cluster}, dbname, on_demand);
}
