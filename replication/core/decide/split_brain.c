#include "split_brain.h"

#include "alias.h"
#include "replication/base/bug.h"

/* Each was a primary after the other had become one. An answer from before a switchover proves
 * nothing. */
static bool were_primaries_together(const struct view_node *a, const struct view_node *b)
{
    return a->obs.role == ROLE_PRIMARY && b->obs.role == ROLE_PRIMARY &&
           a->obs.sent_at >= b->primary_since && b->obs.sent_at >= a->primary_since;
}

int split_brain_rival(const struct view *v, int primary)
{
    BUG_ON(primary >= v->n_nodes);
    for (int i = 0; primary >= 0 && i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i], *p = &v->nodes[primary];
        /* If the primary looks read-only too, that may be a setting of the monitoring role. */
        const bool fenced = n->obs.read_only && !p->obs.read_only;
        if (i != primary && n->health.verdict == HEALTH_OK && !fenced &&
            view_of_cluster(n, p->obs.system_identifier) && were_primaries_together(n, p) &&
            !alias_of(v, i, primary))
            return i;
    }
    return -1;
}

void split_brain_text(const struct view *v, int primary, int rival, struct strbuf *out)
{
    BUG_ON(primary < 0 || rival < 0);
    const char *p = v->nodes[primary].name, *r = v->nodes[rival].name;
    strbuf_addf(out,
                "two nodes take writes: tanist sends them to %s, but %s is a primary too. Stop %s, "
                "or remove it from the configuration if it has left the cluster",
                p, r, r);
}
