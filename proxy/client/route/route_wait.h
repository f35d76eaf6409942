/* Clients that wait for newer WAL positions: one list for each worker and cluster, and one timer for each worker. When a
 * snapshot ends a wait, or its time is over, the client is woken. Worker's thread. */
#ifndef TANIST_CLIENT_ROUTE_WAIT_H
#define TANIST_CLIENT_ROUTE_WAIT_H

#include <stdbool.h>

#include "replication/base/clock.h"
#include "proxy/core/route/route.h"

struct client;
struct worker;

/* Of a worker and cluster. Further reads go to the primary at once. */
enum { ROUTE_WAITERS_MAX = 10000 };

/* Makes a batch wait for which client_route returned ROUTE_WAIT with this reason. */
void client_route_wait(struct client *c, enum route_reason why);
/* Makes a client wait until the answer about its commit in doubt can be judged, at most until `until`. */
void client_route_pause(struct client *c, usec_t until);
/* Makes a client wait until its floor is known, at most until `until`. */
void client_route_settling(struct client *c, usec_t until);

/* Checks the waiting clients of a cluster again. Call it for each new snapshot. */
void client_route_wake(struct worker *w, int cluster);
/* Both run on the worker's loop. */
void client_route_init(struct worker *w);
void client_route_fini(struct worker *w);

#endif
