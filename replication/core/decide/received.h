/* What replicas must have replayed to serve fresh reads while the primary cannot say. Pure.
 *
 * A failover keeps no more than the replicas have received. So if enough of them are asked after a
 * moment, the furthest of their positions bounds the commits before that moment.
 *
 * In quorum mode, enough are as many as a failover must detach: one of them has each acknowledged
 * commit. Otherwise all replicas must answer, and the primary too unless it has been given up.
 * Since they answer as replicas on the primary's timeline, no successor has commits of its own.
 *
 * Without a quorum, a primary that is away may have acknowledged more than the bound, and may return
 * with it. The bound is then proof only during a hold, if it includes the position that the primary
 * has shown since that began. */
#ifndef TANIST_CORE_RECEIVED_H
#define TANIST_CORE_RECEIVED_H

#include "decide.h"

/* It begins zeroed. */
struct received {
    uint64_t system_identifier;
    uint32_t timeline;
    /* The present hold, of an operator or a switchover, was first seen then; else 0. */
    usec_t held_since;
    /* The bounds are proof of every acknowledged commit. */
    bool covers_acknowledged;
    /* The bounds of that timeline, each with its moment. */
    struct lag_history bounds;
};

/* Takes the newest positions of v, and sets covers_acknowledged and the nodes' covers_at in t, which
 * was made from v. */
void received_follow(struct received *r, const struct view *v, const struct decide_memory *m,
                     struct topology *t, usec_t now);

#endif
