/* Is a worker's knowledge of roles up to date? If not, it asks the manager. */
#include "pool.h"
#include "proxy/metadata/last_commits.h"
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

/* A session keeps its defaults for life, so it must not begin with outdated ones. Clients that keep
 * coming must not put off those that wait. */
void roles_follow_stream(struct pool_group *g)
{
    const lsn_t commit = last_commits_shared(g->w->proxy, g->cluster);
    if (g->replication || commit == 0 || commit == g->role.shared_commit ||
        g->role.expected_at > roles_status_of(g->w, g->cluster)->asked_at)
        return;
    g->role.shared_commit = commit;
    g->role.expected_at = worker_now();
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
