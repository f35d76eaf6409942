#include "cluster_faults.h"

#include "cluster_state.h"
#include "replication/core/decide/objection.h"

/* An application may be idle for hours before the primary fails. */
static const usec_t REPORT_HOLDS = 24 * 3600 * USEC_PER_SEC;

static bool holds(const struct cluster *c, usec_t reported_at)
{
    return reported_at && clock_now(c->clock) - reported_at < REPORT_HOLDS;
}

/* Returns the faults that the clients of this process have met on node i. */
static unsigned met_by_clients(const struct cluster *c, int i)
{
    const struct node_faults *f = &c->nodes[i]->faults;
    const bool restarted = f->file_incarnation != c->view.nodes[i].obs.postmaster_start;
    return (holds(c, f->file_at) && !restarted ? NODE_FAULT_FILES : 0U) |
           (holds(c, f->hba_at) ? NODE_FAULT_HBA : 0U);
}

/* Returns the faults that tanist's own logins have found on node i. */
static unsigned found_by_checks(const struct cluster *c, int i)
{
    const struct node *n = c->nodes[i];
    const bool refuses = c->view.nodes[i].no_logins || n->logins.refusal.scope != REFUSES_NONE;
    return (refuses ? NODE_FAULT_SESSIONS : 0U) | (n->access.barred ? NODE_FAULT_BARRED : 0U);
}

/* A member that knows of a fault may fail together with the primary, so nothing is forgotten while the primary is in doubt. */
static void exchange_with_members(struct cluster *c)
{
    struct coord *k = c->coord;
    const bool steady =
        c->topo.writer >= 0 && c->view.nodes[c->topo.writer].health.verdict == HEALTH_OK;
    struct strbuf own;
    strbuf_init(&own, k->faults, sizeof(k->faults));
    for (int i = 0; i < c->n_nodes; i++) {
        struct node_faults *f = &c->nodes[i]->faults;
        objection_encode(c->view.nodes[i].name, met_by_clients(c, i), &own);
        if (steady)
            f->of_members = 0;
        for (int j = 0; j < k->n_members; j++)
            f->of_members |= objection_decode(k->members[j].faults, c->view.nodes[i].name);
    }
}

void cluster_faults_update(struct cluster *c)
{
    if (c->coord)
        exchange_with_members(c);
    for (int i = 0; i < c->n_nodes; i++) {
        const unsigned faults =
            met_by_clients(c, i) | c->nodes[i]->faults.of_members | found_by_checks(c, i);
        /* Status omits an objection that holds for the primary too, but these faults need a remedy on each node. */
        c->view.nodes[i].faults = c->view.nodes[i].obs.role == ROLE_REPLICA ? (uint8_t)faults : 0;
    }
}
