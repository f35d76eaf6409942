/* The wait before a switchover. Writes are held until the new primary has replayed everything, so none is held before
 * a candidate has shown that it keeps up. Pure.
 *
 * The wait has rounds. A round takes the primary's flush position as its goal. The candidates that replay it within
 * PREPARE_ROUND are level. A round in which no candidate does so is followed by another. */
#ifndef TANIST_CORE_PREPARE_H
#define TANIST_CORE_PREPARE_H

#include "candidate.h"

#define PREPARE_ROUND (2 * USEC_PER_SEC)

struct prepare {
    usec_t deadline, round_at;
    /* 0 until the primary has answered in this round. */
    lsn_t goal;
    /* Bit i: node i has replayed the goal in time. */
    uint64_t level;
};

enum prepare_verdict {
    PREPARE_WAIT = 1,
    PREPARE_READY,
    PREPARE_LATE,
};

void prepare_start(struct prepare *p, usec_t now, usec_t timeout);

/* Call whenever the view has changed or time has passed. `list` has the candidates of
 * the switchover. With PREPARE_READY, p->level is not empty. */
enum prepare_verdict prepare_step(struct prepare *p, const struct view *v, int primary,
                                  const struct candidate_list *list, usec_t now);

#endif
