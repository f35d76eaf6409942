#include "promotion_order.h"

#include <limits.h>

void promotion_order_send(struct view_node *n)
{
    n->promotion_orders += n->promotion_orders < INT_MAX;
    n->counted_as_target = true;
}

void promotion_order_unsend(struct view_node *n)
{
    n->promotion_orders -= n->promotion_orders > 0;
}

/* A replica looks for the request whenever it has replayed all that it has received, and then ends its WAL receiver. Source:
 * WaitForWALToBecomeAvailable in xlogrecovery.c. */
static bool streams_on(const struct view_node *n)
{
    return n->obs.streaming && n->obs.replay_lsn >= n->obs.receive_lsn &&
           !n->obs.in_restore_command;
}

void promotion_order_watch(struct view *v, struct promotion_order_facts f)
{
    for (int i = 0; i < v->n_nodes; i++) {
        struct view_node *n = &v->nodes[i];
        const bool is_replica = n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA;
        if (i != f.target || !f.leads)
            n->counted_as_target = false;
        if (i == f.target && f.is_own) {
            n->counted_as_target = true;
        } else if (i == f.target && is_replica && !n->counted_as_target) {
            n->promotion_orders += n->promotion_orders == 0;
            n->counted_as_target = f.leads;
        } else if ((i != f.target || !f.sends) && is_replica && streams_on(n)) {
            n->promotion_orders = 0;
        }
    }
}

uint64_t promotion_order_pending(const struct view *v)
{
    uint64_t nodes = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].promotion_orders > 0 && v->nodes[i].health.verdict != HEALTH_DOWN)
            nodes |= BIT(i);
    return nodes;
}
