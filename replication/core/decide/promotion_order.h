/* Tracks the orders to promote that a replica may still carry out. Pure.
 *
 * pg_promote() only leaves a request, which nothing but a restart withdraws. The server may act on it minutes later, and a node that
 * is promoted meanwhile gets the same timeline number. So candidate.h admits no other node while this one answers.
 *
 * The count is view_node.promotion_orders. The view resets it when the node restarts or becomes a primary. */
#ifndef TANIST_CORE_PROMOTION_ORDER_H
#define TANIST_CORE_PROMOTION_ORDER_H

#include "replication/core/observe/view.h"

/* Counts an order that this process is about to send. */
void promotion_order_send(struct view_node *n);
/* Takes back one such order, which has certainly not reached pg_promote(). */
void promotion_order_unsend(struct view_node *n);

struct promotion_order_facts {
    /* The node that the record names as being promoted, or -1. */
    int target;
    /* This process has recorded the target in its present run, and so counts its own orders. */
    bool is_own;
    /* The present run of this process has sent an order, or is about to, so one may be on its way to the target. */
    bool sends;
    /* This process is the leader, so no other one sends orders. */
    bool leads;
};

/* Assumes an order for a target of another process, and forgets the orders of a node that evidently has none. Call it before
 * each decision. */
void promotion_order_watch(struct view *v, struct promotion_order_facts f);

/* Returns the nodes that are not down and may have an order: bit i is node i. */
uint64_t promotion_order_pending(const struct view *v);

#endif
