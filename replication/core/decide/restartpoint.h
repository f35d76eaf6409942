/* The restartpoint that replicas need after a failover from a primary that had gone back to a snapshot. Pure.
 *
 * A replica that streamed from that primary has overwritten its newest WAL file. Its data is right, because it had replayed that WAL
 * before. But it could not start again until a restartpoint has passed the damage, which ends where the new timeline begins. */
#ifndef TANIST_CORE_RESTARTPOINT_H
#define TANIST_CORE_RESTARTPOINT_H

#include "slots.h"

/* Of one node. Zeroed at first. */
struct restartpoint {
    /* Its WAL before this position may be damaged. The mark of the old primary may end before the node is safe. */
    lsn_t goal;
    /* The primary's timeline when the goal was set. */
    uint32_t timeline;
    usec_t not_before;
};

/* Returns true if the node shall run CHECKPOINT now. l->primary must be the primary that serves. */
bool restartpoint_due(struct restartpoint *r, const struct slots_look *l, int node);

#endif
