/* Writes come before readers: while writes wait for a replica, the sessions that block its replay are ended. Pure.
 *
 * A replica whose replay waits for a reader is not promoted, neither stops nor starts its WAL receiver, and follows no new timeline.
 * No setting is changed, so nothing is left to take back. */
#ifndef TANIST_CORE_BLOCKED_REPLAY_H
#define TANIST_CORE_BLOCKED_REPLAY_H

#include "replication/core/observe/view.h"

struct quorum_record;

/* A replica is asked only when it has been awaited for so long, which is more than an ordinary failover needs for a step. */
#define BLOCKED_REPLAY_GRACE (500 * USEC_PER_MS)

/* Of one node. Zeroed at first. */
struct blocked_replay {
    enum { BLOCKED_REPLAY_NOT_AWAITED = 0, BLOCKED_REPLAY_AWAITED, BLOCKED_REPLAY_ASKED } state;
    usec_t not_before;
};

enum blocked_replay_result {
    BLOCKED_REPLAY_NOBODY = 1,
    BLOCKED_REPLAY_ENDED,
    BLOCKED_REPLAY_FAILED,
};

/* Returns the members of the newest quorum that do not stream from `primary`. Commits wait for them while the quorum is short. */
uint64_t blocked_replay_missing_members(const struct quorum_record *r, const struct view *v,
                                        int primary);
/* Call at every decision. `awaited` says that writes wait for the node. Returns true if its blocking readers shall be ended now. */
bool blocked_replay_due(struct blocked_replay *b, const struct view_node *n, bool awaited,
                        usec_t now);
/* Takes the result of that. */
void blocked_replay_ended(struct blocked_replay *b, enum blocked_replay_result result, usec_t now);

#endif
