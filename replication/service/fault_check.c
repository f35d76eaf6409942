#include "fault_check.h"

#include "replication/base/bug.h"
#include "replication/cluster/cluster_faults.h"
#include "manager_private.h"

void fault_check_hint_file(struct manager *m, int cluster, int node)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    BUG_ON(node < 0 || node >= TOPO_NODES_MAX);
    atomic_fetch_or_explicit(&m->file_hints[cluster], BIT(node), memory_order_relaxed);
}

void fault_check_login(struct manager *m, const struct fault_login *outcome)
{
    if (m->closing || outcome->cluster >= m->n_clusters)
        return;
    struct cluster *c = m->clusters[outcome->cluster];
    const int i = view_find(&c->view, outcome->node);
    if (i < 0)
        return;
    struct node_faults *f = &c->nodes[i]->faults;
    if (outcome->refused) {
        f->hba_at = clock_now(c->clock);
        f->hba_login = outcome->login;
    } else if (f->hba_login == outcome->login) {
        f->hba_at = 0;
    }
    cluster_faults_update(c);
}

void fault_check_tick(struct manager *m, struct cluster *c)
{
    const uint64_t hints =
        atomic_exchange_explicit(&m->file_hints[c->index], 0, memory_order_relaxed);
    for (int i = 0; i < c->n_nodes; i++) {
        if (!(hints & BIT(i)))
            continue;
        c->nodes[i]->faults.file_at = clock_now(c->clock);
        c->nodes[i]->faults.file_incarnation = c->view.nodes[i].obs.postmaster_start;
    }
    cluster_faults_update(c);
}
