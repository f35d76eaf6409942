/* Is a worker's knowledge of roles up to date? If not, it asks the manager. */
#include "pool.h"
#include "proxy/metadata/roles.h"
#include "proxy/context/worker.h"

bool roles_known(struct pool_group *g)
{
    const struct roles_status *l = roles_status_of(g->w, g->cluster);
    const uint64_t defaults = atomic_load_explicit(&g->w->proxy->defaults, memory_order_relaxed);
    if (worker_now() < l->fresh_until && l->asked_at >= g->role.expected_at &&
        (l->blind || (g->role.known && l->defaults >= defaults)))
        return true;
    const bool has_row = g->role.known && l->asked_at >= g->role.expected_at;
    if (!g->role.asked)
        roles_request(g->w, g->cluster, g->dbname, has_row ? "" : g->user);
    g->role.asked = true;
    return false;
}

/* A session keeps its defaults for life, so it must not begin with outdated ones. A login reads none
 * while the watch is overdue, which one run ends, or while the watch fails. */
void roles_expect_defaults(struct pool_group *g, uint64_t defaults)
{
    const bool is_expected =
        defaults ? defaults == g->role.expected_defaults : roles_status_of(g->w, g->cluster)->blind;
    if (g->replication || is_expected)
        return;
    g->role.expected_defaults = defaults;
    g->role.expected_at = worker_now();
}

void roles_expect_password(struct pool_group *g)
{
    if (roles_status_of(g->w, g->cluster)->hides_passwords && g->welcome && !g->forced &&
        !g->replication && worker_now() - g->role.proven > USEC_PER_SEC &&
        roles_primary_is_up(worker_topo(g->w, g->cluster)))
        role_key_doubt(g);
}

void roles_changed(struct worker *w, int cluster)
{
    roles_request(w, cluster, "", "");
}

bool roles_settled(const struct pool_group *g)
{
    return g->role.known && roles_status_of(g->w, g->cluster)->defaults >=
                                atomic_load_explicit(&g->w->proxy->defaults, memory_order_relaxed);
}

bool roles_pending(const struct pool_group *g)
{
    return g->role.known && !roles_status_of(g->w, g->cluster)->blind && !roles_settled(g);
}
