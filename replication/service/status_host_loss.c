#include "replication/cluster/cluster_quorum.h"
#include "replication/cluster/cluster_warnings.h"
#include "replication/core/coordination/host_loss.h"
#include "replication/etcd/etcd.h"
#include "manager_private.h"
#include "status.h"

/* Whether each cluster survives the loss of a host. */

static void host_loss_row(struct table *t, struct cluster *c)
{
    struct member_status members[COORD_MEMBERS_MAX + 1];
    const struct readiness r = cluster_readiness(c, false);
    const struct host_loss_facts f = {
        .nodes = cluster_quorum_facts(c),
        .failover = r.failover,
        .automatic = !cluster_warnings_by_command(c),
        .etcd = c->etcd ? etcd_members(c->etcd) : NULL,
        .n_members = c->coord ? member_status_count(c->coord) : 0,
        .members = members,
    };
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    for (int i = 0; i < f.n_members; i++)
        members[i] = member_status_get(c->coord, i, clock_now(c->clock));
    const enum host_loss_reason reason = host_loss_judge(&f, &b);
    if (host_loss_is_known(reason))
        table_cell_bool(t, reason == HOST_LOSS_SURVIVED);
    else
        table_cell(t, NULL);
    table_cell(t, host_loss_name(reason));
    table_cell(t, b.n ? text : NULL);
}

struct table *status_host_loss(struct manager *m)
{
    static const char *const columns[] = {"survives_host_loss", "host_loss_reason",
                                          "host_loss_because"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        host_loss_row(t, m->clusters[i]);
    return t;
}
