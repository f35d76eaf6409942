/* TXN_STARTING: a transaction begins on the primary without a request of its client. That happens at
 * the BEGIN of one that lends all reads, again if that backend's marks do not fit (session/marks.h),
 * and when DDL needs its locks (table_locks.h). A BEGIN queues like any request, also through a
 * switchover. The transaction goes on without a backend only if the primary cannot be used, or its
 * queue stalls. Worker's thread. */
#ifndef TANIST_CLIENT_PRIMARY_BEGIN_H
#define TANIST_CLIENT_PRIMARY_BEGIN_H

#include "proxy/client/state/step.h"
#include "replication/base/clock.h"

struct client;

/* Takes the next step, in place of one of the request loop. Returns STEP_RESTART when it is done. */
enum step_stop primary_begin_step(struct client *c);

/* Gives up a start that has lost its chance or its purpose. Called by the janitor. */
void primary_begin_tick(struct client *c, usec_t now);

#endif
