/* The shell of core/decide/prepare.h: a switchover by command waits here for its preflight and a replica, while
 * decisions and repairs go on as usual. Manager's loop only. */
#ifndef TANIST_CLUSTER_PREPARE_H
#define TANIST_CLUSTER_PREPARE_H

#include "cluster_state.h"

/* Starts the wait. If that returns 0, the command is answered later: by the run, or with the
 * reason why none began. */
int cluster_prepare_start(struct cluster *c, const struct failover_request *r,
                          const struct cluster_command *command, struct err *e);
/* Starts the run if a replica is ready, or gives up. Call it after each decision. */
void cluster_prepare_tick(struct cluster *c);
/* Ends the wait, if there is one, and answers its command with `why`. */
void cluster_prepare_end(struct cluster *c, const char *why);
/* Appends to the report of a dry run what the switchover from `primary` to `next` would wait for,
 * and which nodes it would miss. */
void cluster_prepare_plan(const struct cluster *c, int primary, int next, struct strbuf *b);

#endif
