/* A primary that answers but cannot commit, because its storage hangs. Pure; the view keeps one record for each node.
 *
 * A flush is due when the primary has taken a heartbeat, or when one of its processes is writing WAL. The primary has stalled
 * if its flush position then stands still for too long. Probes show that position, also those whose heartbeat hangs because
 * the WAL buffers are full. If probes hang earlier, replicas that still receive keepalive messages show it. Only time that
 * such evidence covers is counted. */
#ifndef TANIST_CORE_STALL_H
#define TANIST_CORE_STALL_H

#include "observe.h"

/* Zeroed: no flush is due. */
struct stall {
    /* The position that the due flush must pass. */
    lsn_t flushed;
    /* The moment of the newest evidence, and the time without progress up to it. */
    usec_t seen_at, length;
};

struct view;

/* Updates the record of node i after a probe of that node, good or failed, which the view has taken already. Returns true if
 * the node is a primary that has stalled for longer than `timeout`. A timeout of 0 turns the check off. */
bool stall_judge(struct view *v, int i, const struct observation *probe, usec_t timeout);

#endif
