/* Takes the manager's sample of the primary on a pooled connection. Worker's thread.
 *
 * A statement of a session that has read on a replica needs proof that the primary shows as much
 * (replication/core/observe/visible.h). The monitoring role cannot bring that proof if the primary has
 * no connection left for it. Every role may run the sample's query, so any pooled connection of any
 * worker will do. The answer goes to the manager, whose next snapshot wakes the statement. */
#ifndef TANIST_POOL_POOLED_SAMPLE_H
#define TANIST_POOL_POOLED_SAMPLE_H

#include "replication/base/clock.h"

struct pool;
struct server;
struct worker;

/* The samples of a cluster are at least this far apart. */
enum { POOLED_SAMPLE_GAP = 10 * USEC_PER_MS };

/* Requests one sample of the primary, whose pool this is. If no connection of this worker is
 * idle, the next free one of any worker takes it, and the pool opens one if it can. */
void pooled_sample_request(struct pool *primary);
/* Takes in a connection that is being released. Returns true if it takes a sample first. */
bool pooled_sample_on_release(struct server *s);
/* Serves the requests of other workers. The janitor calls it. */
void pooled_sample_tick(struct worker *w);

#endif
