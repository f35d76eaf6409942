/* WAL that a replica has received, and has not replayed even in its promotion. Pure.
 *
 * A replica with other WAL under the primary's timeline number receives and confirms all that it is sent. So its position promises
 * commits that it lacks, and only the fork point shows that. The failover has not given those commits up. */
#ifndef TANIST_CORE_UNREPLAYED_H
#define TANIST_CORE_UNREPLAYED_H

#include "decide.h"

/* Node `promoted` had received the timeline of m up to `received`. If it has left whole records unreplayed, this marks the nodes that
 * have them, and returns the fork point. Otherwise it returns 0. */
lsn_t unreplayed_protect(struct decide_memory *m, const struct view *v, int promoted,
                         lsn_t received);

#endif
