/* Decides when to terminate the sessions that block a replica's WAL replay, which is done only
 * while writes wait for that replica. This module does no I/O.
 *
 * A replica whose replay waits for a reading session does not finish a promotion, neither stops nor
 * starts its WAL receiver, and follows no new timeline. No server setting is changed, so nothing
 * has to be undone afterwards. */
#ifndef TANIST_CORE_BLOCKED_REPLAY_H
#define TANIST_CORE_BLOCKED_REPLAY_H

#include "replication/core/observe/view.h"

struct quorum_record;

/* Sessions are terminated only after writes have waited this long for the replica. A step of an
 * ordinary failover takes less time. */
#define BLOCKED_REPLAY_GRACE (500 * USEC_PER_MS)

/* The state of one node. Zeroed at first. */
struct blocked_replay {
    enum { BLOCKED_REPLAY_NOT_AWAITED = 0, BLOCKED_REPLAY_AWAITED, BLOCKED_REPLAY_ASKED } state;
    usec_t not_before;
};

enum blocked_replay_result {
    BLOCKED_REPLAY_NOBODY = 1,
    BLOCKED_REPLAY_ENDED,
    BLOCKED_REPLAY_FAILED,
};

/* Returns, as a bit mask, the synchronous replicas of the newest configuration in r that do not
 * stream from `primary`. Commits wait for them while too few others stream. */
uint64_t blocked_replay_missing_members(const struct quorum_record *r, const struct view *v,
                                        int primary);
/* Returns true if the sessions that block the replay of node n are to be terminated now. `awaited`
 * says that writes wait for the node. Call it on every tick. */
bool blocked_replay_due(struct blocked_replay *b, const struct view_node *n, bool awaited,
                        usec_t now);
/* Records the result of the attempt to terminate sessions that blocked_replay_due() has asked
 * for. */
void blocked_replay_ended(struct blocked_replay *b, enum blocked_replay_result result, usec_t now);

#endif
