/* Marks the nodes whose WAL may diverge when the primary changes: by a failover, by a standby
 * site's takeover, or by the command "tanist adopt". A mark (history.h) limits what a node is used
 * for, and protects its data from a rewind. This module does no I/O.
 *
 * Each function changes only the marks in a struct decide_memory, which the caller then stores.
 * history_judge() sets the marks that follow from probes alone. An int that names a node must be a
 * valid index into v->nodes. */
#ifndef TANIST_CORE_HISTORY_CHANGE_H
#define TANIST_CORE_HISTORY_CHANGE_H

#include "decide.h"

/* ---- marks that a failover sets ---- */

/* Call this before the failover's candidate fetches WAL from the replica `source`. If the WAL of
 * `source` is yet to be compared with a restarted primary (HISTORY_UNCOMPARED), the candidate gets
 * that mark too. Returns true if m has changed. */
bool history_inherit_mark(struct decide_memory *m, const char *candidate, const char *source);
/* Call this before `target` is promoted. Its WAL may diverge from the old primary's at any LSN in
 * two cases: it is marked HISTORY_UNCOMPARED and has not replayed all WAL that it has received, or
 * it may have followed a twin of the old primary. It is then marked HISTORY_UNCOMPARED from LSN 0
 * on, and the promotion passes that mark on to the other nodes. */
void history_doubt_target(struct decide_memory *m, const struct view *v, int target);
/* Marks the unmarked nodes outside the site of `candidate` as HISTORY_UNVERIFIED. */
void history_protect_other_sites(struct decide_memory *m, const struct view *v, int candidate);
/* Marks a node that was told to promote and has been unreachable since as HISTORY_PROMOTED, unless
 * it has a mark already. The mark is removed if the node answers as a replica on m->timeline before
 * a new primary is announced. */
void history_mark_lost_target(struct decide_memory *m, const char *node);
/* Removes the target from m, because the old primary stays. A target that does not answer is marked as lost. */
void history_drop_target(struct decide_memory *m, const struct view *v);
/* Node `promoted` has become the primary, and `twins` is a bit mask of other primaries with the
 * same timeline number. Marks those and their replicas, because once such a node runs as a replica,
 * nothing else distinguishes it from a replica of `promoted`. */
void history_mark_twins(struct decide_memory *m, const struct view *v, int promoted,
                        uint64_t twins);
/* Marks a node whose WAL ends at `end` as HISTORY_DIVERGED, unless it has a mark other than HISTORY_UNCOMPARED. */
void history_mark_diverged(struct decide_memory *m, const char *node, lsn_t end);

/* ---- marks that are set when a standby site takes over (site_takeover.h) ---- */

/* Returns the mark of the recorded primary m->writer if it is HISTORY_ABANDONED, else NULL. The
 * result points into m. */
const struct history_mark *history_of_abandoned_primary(const struct decide_memory *m);
/* Marks as HISTORY_ABANDONED the nodes outside the site of `node`, and the former primaries within
 * that site. Also copies the marks into v. */
void history_abandon_others(struct decide_memory *m, struct view *v, int node);
/* Marks the nodes that may be on a later timeline than `best`, the next primary. */
void history_abandon_newer(struct decide_memory *m, const struct view *v, int best);
/* Records in each HISTORY_ABANDONED mark that the site which takes over has m->timeline up to LSN
 * `kept`. */
void history_record_kept(struct decide_memory *m, lsn_t kept);

/* ---- marks that the command "tanist adopt" sets ---- */

/* The operator has chosen `node` as the primary, and `next` is going to replace m. Marks in `next`
 * the nodes that a failover would prefer to it: those with more WAL of its timeline, or with a
 * newer timeline. A node that was never seen is assumed to have all WAL of the former primary. A
 * replica on a different timeline with the same number is marked at any position. */
void history_mark_ahead(struct decide_memory *next, const struct view *v,
                        const struct decide_memory *m, int node);

#endif
