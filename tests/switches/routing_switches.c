/* Switches of tanist-test that the linker's --wrap puts in front of the product's functions:
 *
 *     TANIST_CURRENT_CATALOG      EXPLAIN ROUTE calls a catalog "not loaded" while a newer one is due
 *     TANIST_ENDLESS_REBALANCE    makes the wait for a rebalance last an hour instead of 5 ms
 *     TANIST_BRIEF_CATALOGS       an unused catalog is forgotten after 3 s instead of ten minutes
 *     TANIST_UNTIMED              leaves out statements whose number depends on the machine's speed:
 *                                 samples that nobody waits for, and gates of reads that seem slow */
#include <stdlib.h>

#include "proxy/client/route/choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/core/route/gate_history.h"
#include "proxy/metadata/catalogs_private.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/pool/pool.h"
#include "replication/manager.h"

#define WRAP(name) typeof(name) __real_##name, __wrap_##name

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
WRAP(client_wait);
WRAP(client_route_waits);
WRAP(catalogs_peek);
WRAP(manager_want_sample);
WRAP(gate_history_judge);
WRAP(catalog_watch_is_over);

static bool is_endless(enum wait_reason reason)
{
    return reason == WAIT_REBALANCE && getenv("TANIST_ENDLESS_REBALANCE");
}

void __wrap_client_wait(struct client *c, enum wait_reason reason, enum wait_queue queue)
{
    if (is_endless(reason))
        wait_set_until(&c->session.lease.wait, c->reads.began + 3600 * USEC_PER_SEC);
    __real_client_wait(c, reason, queue);
}

bool __wrap_client_route_waits(struct client *c, usec_t now)
{
    return is_endless(c->session.lease.wait.reason) || __real_client_route_waits(c, now);
}

const struct catalog_ref *__wrap_catalogs_peek(struct proxy *p, int cluster, const char *dbname)
{
    const struct catalog_ref *ref = __real_catalogs_peek(p, cluster, dbname);
    if (!ref || !getenv("TANIST_CURRENT_CATALOG"))
        return ref;
    const struct catalog_entry *e = catalogs_find(p, cluster, dbname);
    const bool due = e->watch.changed || e->load->state != WATCH_IDLE ||
                     last_commits_map_state(ref) != MAP_CURRENT;
    return due ? NULL : ref;
}

void __wrap_manager_want_sample(struct manager *m, int cluster, enum sample_need need)
{
    if (need != SAMPLE_OF_USE || !getenv("TANIST_UNTIMED"))
        __real_manager_want_sample(m, cluster, need);
}

enum loan_refusal __wrap_gate_history_judge(const struct gate_history *h,
                                            const struct gate_baseline *b, int trips)
{
    return getenv("TANIST_UNTIMED") ? REFUSAL_CHEAP : __real_gate_history_judge(h, b, trips);
}

bool __wrap_catalog_watch_is_over(const struct catalog_watch *w, usec_t now)
{
    return getenv("TANIST_BRIEF_CATALOGS") ? now - w->used_at > 3 * USEC_PER_SEC
                                           : __real_catalog_watch_is_over(w, now);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
