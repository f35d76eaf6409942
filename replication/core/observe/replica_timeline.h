/* The timeline of a replica that has no WAL receiver. Pure.
 *
 * SQL then shows only the timeline in the control file, which may lag behind a promotion until the next restartpoint. So the
 * timeline in the view is a lower bound, and a replica that seems to be on an old timeline may have the last commits of the present
 * one.
 *
 * IDENTIFY_SYSTEM names the timeline that was replayed last, and the position up to which the replica is known to have it. The
 * replica has no WAL of a later timeline only if it has replayed the WAL that it found at its start, and if that position equals the
 * probe's. Source: GetStandbyFlushRecPtr in walsender.c. */
#ifndef TANIST_CORE_REPLICA_TIMELINE_H
#define TANIST_CORE_REPLICA_TIMELINE_H

#include "view.h"

/* An answer to IDENTIFY_SYSTEM. */
struct replica_identity {
    uint64_t system_identifier;
    uint32_t timeline;
    lsn_t lsn;
};

/* Returns true if the result o of a probe of node i needs IDENTIFY_SYSTEM before it enters the view. That is so if the present
 * postmaster has shown only the timeline of its control file, or may have moved to a later timeline since it last showed one. */
bool replica_timeline_is_in_doubt(const struct view *v, int i, const struct observation *o);
/* Adds the answer to o, the result of the probe just before it. Returns true if the replica's timeline is now
 * certain. */
bool replica_timeline_identify(struct observation *o, const struct replica_identity *answer);
/* Returns true if node i is known to have no WAL of `timeline`, or of a later one. */
bool replica_timeline_precedes(const struct view *v, int i, uint32_t timeline);
/* Returns `nodes` without the replicas whose position on `timeline` is uncertain and may be the highest: one that still replays its own
 * WAL, and one with a later position whose timeline is in doubt. Such a replica may be the only one with the last commits, so it counts
 * for no quorum. */
uint64_t replica_timeline_comparable(const struct view *v, uint64_t nodes, uint32_t timeline);

#endif
