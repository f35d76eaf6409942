/* Planned work on a primary. While an operator has paused everything of a cluster, its primary may be restarted, and that is
 * no failure: no failover starts by itself. After the pause the primary has a fair time to come back. Pure.
 *
 *   NONE -> PAUSED -> OVER -> NONE         planned_pause, planned_resume; then the primary answers, or the time is over
 *           LEFT   -> OVER, NONE           a restart of tanist ends the pause, not the work */
#ifndef TANIST_CORE_PLANNED_H
#define TANIST_CORE_PLANNED_H

#include "replication/core/observe/health.h"

enum planned_state {
    PLANNED_NONE = 0,
    PLANNED_PAUSED, /* everything is paused by command */
    PLANNED_LEFT, /* it was when an earlier process ended, and the primary has not been seen since */
    PLANNED_OVER, /* resumed; the primary may still be on its way */
    PLANNED_NR
};

struct planned {
    enum planned_state state;
    usec_t since;
};

/* After the end of a pause: for a primary that does not answer, and for one that says that it is starting. */
#define PLANNED_ABSENT_MAX   (10 * USEC_PER_SEC)
#define PLANNED_STARTING_MAX (30 * USEC_PER_SEC)

/* Each returns true if the state changed. */
bool planned_pause(struct planned *p, usec_t now);
/* Also after maintenance, which is no pause. */
bool planned_resume(struct planned *p, usec_t now);
/* anew: the node answers with another system identifier (pg_upgrade, initdb): the work goes on until an operator says which
 * cluster is meant. */
bool planned_check(struct planned *p, const struct health *primary, bool anew, usec_t now);
/* What an earlier process had journaled. */
void planned_recall(struct planned *p, enum planned_state was, usec_t now);

#endif
