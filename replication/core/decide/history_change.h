/* The marks that a change of the primary sets: a failover, a site's takeover, or tanist adopt. Pure.
 *
 * Each function changes only the marks of a record, which the caller then journals. history_judge() sets the marks that follow from
 * probes alone. A node is an index into the view, and must be in it. */
#ifndef TANIST_CORE_HISTORY_CHANGE_H
#define TANIST_CORE_HISTORY_CHANGE_H

#include "decide.h"

/* ---- a failover ---- */

/* The candidate is about to fetch WAL from `source`. If that awaits its comparison with a restarted primary, so does the candidate
 * from now on. Returns true if m has changed. */
bool history_inherit_mark(struct decide_memory *m, const char *candidate, const char *source);
/* The target is about to be promoted. If it awaits its comparison and has not replayed all that it has received, the restarted primary
 * may be a snapshot, and the histories may part anywhere. Its mark then says so, and the promotion passes that on to the other nodes. */
void history_doubt_target(struct decide_memory *m, const struct view_node *target);
/* Marks the unmarked nodes outside the site of `candidate` as HISTORY_UNVERIFIED. */
void history_protect_other_sites(struct decide_memory *m, const struct view *v, int candidate);
/* Marks an unmarked node that was told to promote and has not been seen since, as HISTORY_PROMOTED. The mark also ends if the node
 * answers as a replica of m->timeline before a new primary is announced. */
void history_mark_lost_target(struct decide_memory *m, const char *node);
/* Node `promoted` has become the primary, and the nodes of `twins` are other primaries with the same timeline number. Marks them and
 * their replicas: once a twin runs as a replica, nothing else tells it from a replica of `promoted`. */
void history_mark_twins(struct decide_memory *m, const struct view *v, int promoted,
                        uint64_t twins);
/* Marks a node whose WAL ends at `end` as HISTORY_DIVERGED, unless it has a mark other than HISTORY_UNCOMPARED. */
void history_mark_diverged(struct decide_memory *m, const char *node, lsn_t end);

/* ---- a takeover (site_takeover.h) ---- */

/* Returns the mark of the announced primary (borrowed) if a takeover has abandoned that node, else NULL. */
const struct history_mark *history_of_abandoned_primary(const struct decide_memory *m);
/* Abandons the nodes outside the site of `node`, and former primaries within it. Also copies the marks into v. */
void history_abandon_others(struct decide_memory *m, struct view *v, int node);
/* Marks the nodes that may be on a later timeline than `best`, the next primary. */
void history_abandon_newer(struct decide_memory *m, const struct view *v, int best);
/* Notes in the mark of each abandoned node that the takeover keeps the timeline of m up to `kept`. */
void history_record_kept(struct decide_memory *m, lsn_t kept);

/* ---- tanist adopt ---- */

/* The operator has chosen `node`, and `next` replaces the record m. Marks the nodes that have more of that node's timeline, or a newer
 * one, which a failover would prefer. A node that was not seen is taken to have all of the former primary. A replica with another
 * timeline of that number is marked whatever its position is. */
void history_mark_ahead(struct decide_memory *next, const struct view *v,
                        const struct decide_memory *m, int node);

#endif
