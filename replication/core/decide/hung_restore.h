/* Keeps an archive that is out of reach from holding up writes. Pure.
 *
 * A replica calls its restore_command as soon as its stream ends. While the call runs, the replica neither finishes a promotion nor
 * follows a new primary. A new setting does not end the call, and a signal to the command ends the server. Source:
 * RestoreArchivedFile in xlogarchive.c. So the setting is emptied, and then the replica is restarted. It gets the setting back once it
 * streams again, because a change of timeline calls the command too. */
#ifndef TANIST_CORE_HUNG_RESTORE_H
#define TANIST_CORE_HUNG_RESTORE_H

#include "replication/core/observe/view.h"

/* The state of one node. Zeroed at first. */
struct hung_restore {
    /* This process may have emptied the node's restore_command, and has not reset it. */
    bool emptied;
    /* view_node.restoring_since of the last call that was reported, and for which the setting was to be emptied. */
    usec_t reported_for, emptied_for;
    usec_t restart_not_before;
};

enum hung_restore_step {
    HUNG_RESTORE_NOTHING = 0,
    HUNG_RESTORE_REPORT,
    HUNG_RESTORE_EMPTY,
    HUNG_RESTORE_RESTART
};

/* Returns what is due on replica n, for which writes wait. `detached`: a failover has detached it, and gives it no WAL now. */
enum hung_restore_step hung_restore_next(struct hung_restore *h, const struct view_node *n,
                                         bool detached, usec_t now);
/* Returns true if replica n is to get its restore_command back, because it streams the primary's timeline. */
bool hung_restore_is_over(const struct hung_restore *h, const struct view_node *n,
                          uint32_t timeline);

#endif
