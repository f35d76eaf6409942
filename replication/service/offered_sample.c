#include "offered_sample.h"

#include "replication/cluster/cluster_observe.h"
#include "manager_private.h"

void offered_sample_take(struct manager *m, const struct offered_sample *sample)
{
    if (m->closing || sample->cluster >= m->n_clusters)
        return;
    struct cluster *c = m->clusters[sample->cluster];
    const int i = view_find(&c->view, sample->node);
    if (i >= 0 && c->view.nodes[i].server == sample->server)
        cluster_observe_visible(c, i, &sample->visible);
}
