/* What history_judge.c, history_change.c and proof.c use of history.c. Pure. */
#ifndef TANIST_CORE_HISTORY_PRIVATE_H
#define TANIST_CORE_HISTORY_PRIVATE_H

#include "history.h"

/* Returns how many bytes of acknowledged WAL a primary may lack. */
uint64_t history_loss_allowed(const struct decide_policy *p);
/* Returns true if `descendant` may stem from the timeline of h, and not from another one with that number. */
bool history_begins_like(const struct timeline_history *descendant,
                         const struct timeline_history *h);
/* Returns true if `has` is at most `allowed` bytes behind `of`. */
bool history_is_within(lsn_t has, lsn_t of, uint64_t allowed);
/* Like history_set_mark(), with all fields of the mark. */
void history_put_mark(struct decide_memory *m, const char *node, struct history_mark mark);
/* Like history_mark_uncompared(), but a node that is uncompared already keeps the earlier timeline and the earlier LSN. Returns true if
 * m has changed. */
bool history_keep_earlier_mark(struct decide_memory *m, const char *node, uint32_t timeline,
                               lsn_t start);
/* Like history_twin_behind(), for a `primary` that need not have been seen on its `timeline`. */
int history_twin_on(const struct view *v, int i, int primary, uint32_t timeline);
/* Returns true if node i was last seen as a primary with the number of the announced timeline, and as another server than the announced
 * one. It is a twin, unless it has got that server's disk. */
bool history_may_be_twin(const struct view *v, const struct decide_memory *m, int i);
/* Returns true if the node has a mark that is a finding. */
bool history_is_judged(const struct decide_memory *m, const char *node);
/* Returns the mark of the abandoned node that replica i is pointed at, also by way of other replicas, or NULL. */
const struct history_mark *history_abandoned_source(const struct view *v,
                                                    const struct decide_memory *m, int i);
/* Returns true if the replica has replayed WAL that it did not have at `time`. */
bool history_has_extended_since(const struct view_node *n, usec_t time);
/* Returns true if replica i was seen to replay WAL that the announced primary wrote after it came back from a snapshot. A failover may
 * be the first to see that, when it has detached the replica. */
bool history_has_followed_snapshot(const struct view *v, const struct decide_memory *m, int i);
/* Returns true if the node answers as a primary of this cluster. */
bool history_answers_as_primary(const struct view_node *n, const struct decide_memory *m);
/* Returns true if replica i streams the timeline of `primary`, and has replayed past `end` or all that the primary has. */
bool history_replays_from(const struct view *v, int i, int primary, lsn_t end);
/* Returns true if node i is known to have no more than `allowed` bytes of WAL that the primary lacks. */
bool history_is_expendable(const struct view *v, int i, int primary, uint64_t allowed);
/* Removes the marks of `primary`, which another tanist has admitted, and of the replicas that replay its WAL. Returns true if there
 * were any. */
bool history_overrule(struct decide_memory *m, const struct view *v, int primary);

#endif
