#include "site_boot.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"

static bool primary_has_gone_on(const struct site_boot_facts *f)
{
    const int primary = view_find(f->view, f->memory->writer);
    const struct view_node *n = primary < 0 ? NULL : &f->view->nodes[primary];
    return n && n->health.verdict == HEALTH_OK && n->obs.role == ROLE_PRIMARY &&
           n->obs.postmaster_start == f->memory->writer_start;
}

/* The first key that a member reads may be from before the power loss. */
static bool leader_has_renewed(const struct site_boot *b, const struct coord *k)
{
    return k->leader[0] && k->leader_boot != k->self.boot && k->etcd_id == b->etcd_id &&
           k->leader_boot == b->leader_boot && k->leader_revision > b->leader_revision;
}

void site_boot_watch(struct site_boot *b, const struct site_boot_facts *f)
{
    const struct coord *k = f->coord;
    BUG_ON(!k);
    if (f->lost_active_site) {
        *b = (struct site_boot){0};
        return;
    }
    *b = (struct site_boot){.proven =
                                b->proven || primary_has_gone_on(f) || leader_has_renewed(b, k),
                            .etcd_id = k->etcd_id,
                            .leader_boot = k->leader_boot,
                            .leader_revision = k->leader_revision};
}

uint64_t site_boot_awaited(const struct site_boot *b, const struct site_boot_facts *f)
{
    BUG_ON(!f->coord);
    /* No site can have taken over a cluster that has never had a primary. */
    if (b->proven || (f->coord->etcd_id && !f->memory->writer[0]))
        return 0;
    uint64_t nodes = f->unconfirmed;
    for (int i = 0; i < f->view->n_nodes; i++)
        if (f->view->nodes[i].found || !view_may(&f->view->nodes[i], MARK_TESTIFY))
            nodes &= ~BIT(i);
    return nodes;
}
