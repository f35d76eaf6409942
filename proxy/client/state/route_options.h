/* What the session, its rule, its listener and its pool allow for its reads. Nothing here has an effect. Worker's thread. */
#ifndef TANIST_CLIENT_ROUTE_OPTIONS_H
#define TANIST_CLIENT_ROUTE_OPTIONS_H

#include <stdbool.h>

#include "replication/base/clock.h"
#include "proxy/core/route/freshness.h"

struct client;

/* Return what the session has set, or else its rule, its listener or its pool. */
enum consistency client_route_level(const struct client *c);
usec_t client_route_max_lag(const struct client *c);
int client_route_mode(const struct client *c); /* enum route_mode */

/* True if a transaction that may write reads on replicas until it does (transaction_reads = replica). */
bool txn_shares_reads(const struct client *c);

/* True while the current transaction is on a replica or may still get there, and can begin again. */
bool txn_may_use_replica(const struct client *c);

/* True if the batch belongs to a transaction that has not begun on a server and may write. routing.when_no_replica
 * does not keep it from the primary. */
bool txn_may_write(const struct client *c);

#endif
