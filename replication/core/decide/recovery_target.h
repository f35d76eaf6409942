/* Recovery targets that a restore, or a copy of a restored node, has left in a node's settings. Pure.
 *
 * A primary ignores them. But as a replica, it and each copy of it would stop replaying or promote itself. A replica whose
 * recovery_target_timeline is not "latest" cannot follow a new primary. PostgreSQL reads all of them only at its start.
 *
 * A replica's target may also be an operator's way back to deleted rows. So it stays until the replica has caught up with the
 * primary without meeting it. A drained node keeps its settings. */
#ifndef TANIST_CORE_RECOVERY_TARGET_H
#define TANIST_CORE_RECOVERY_TARGET_H

#include "slots.h"

enum recovery_target_step {
    RECOVERY_TARGET_NOTHING = 0,
    /* Take the settings out of the node's files. */
    RECOVERY_TARGET_CLEAR,
    /* The replica has to be restarted to reach the primary's timeline. */
    RECOVERY_TARGET_RESTART
};

/* Of one node. Zeroed at first. */
struct recovery_target_work {
    /* The rest is about the postmaster that started then. */
    int64_t postmaster_start;
    /* When that postmaster was first seen, and the primary's position then. */
    usec_t seen_at;
    lsn_t goal;
    /* The step under way. */
    enum recovery_target_step step;
    bool cleared;
    usec_t not_before;
};

/* Returns the step to begin now on the node. l->primary must be the primary that serves. */
enum recovery_target_step recovery_target_next(struct recovery_target_work *w,
                                               const struct slots_look *l, int node);
/* Takes the end of that step. */
void recovery_target_ended(struct recovery_target_work *w, bool done, usec_t now);

#endif
