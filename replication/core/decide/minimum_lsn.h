/* The minimum LSN: the position that a successor needs besides the proof of the quorum. Pure.
 *
 * It is at least the newest position that the quorum was seen to replay.
 * A quorum proves what a candidate has only if no replica has lost WAL, and one that comes back from a disk snapshot has. No crash
 * takes replayed WAL away, so a successor without this position lacks commits. Received WAL would not do: it can end within a record.
 *
 * It also covers the commits that the primary has shown without waiting for the quorum (exposed.h). A list of commits that no replica
 * has shown yet binds only this process, because the next answer may end it. Once the quorum is proven to lack one, it raises the minimum.
 *
 * The position belongs to one admitted incarnation of the primary, and is void under a record that names another one. So a promotion,
 * tanist adopt and an accepted restore all end it.
 *
 * Each probe of the primary renews it in memory, and etcd gets it twice a second. The file is written every five seconds if the position
 * has advanced by 8 kB or there is no primary, within a second for an exposed commit, and when the daemon stops. */
#ifndef TANIST_CORE_MINIMUM_LSN_H
#define TANIST_CORE_MINIMUM_LSN_H

#include "decide.h"

enum { MINIMUM_LSN_TEXT_MAX = 64 };

/* Returns the position of `known` if it belongs to the primary that m records in quorum mode, else 0. */
lsn_t minimum_lsn_of(const struct minimum_lsn *known, const struct decide_memory *m);
/* Raises v->minimum by the last probe of the primary of m, by the replicas' answers about exposed commits, and by
 * `reported`, which is another member's and may be NULL. */
void minimum_lsn_update(struct view *v, const struct decide_memory *m,
                        const struct minimum_lsn *reported);
/* Returns true if the node has reached the minimum LSN of m's primary, or if no minimum is known.
 * Every check before a promotion uses this function. */
bool minimum_lsn_is_met(const struct view *v, const struct decide_memory *m, int node);
/* Returns, as a bit mask, the nodes that are below the minimum LSN and cannot fetch the missing
 * WAL. The result is 0 if a replica that takes part in a failover has reached the minimum, because
 * the others can fetch from it. */
uint64_t minimum_lsn_unmet(const struct view *v, const struct decide_memory *m);

/* Writes the form for a file and for etcd: one line without its end. */
void minimum_lsn_encode(const struct minimum_lsn *known, char out[MINIMUM_LSN_TEXT_MAX]);
/* Returns what that form says; zeroed if it is malformed. */
struct minimum_lsn minimum_lsn_decode(const char *text);

#endif
