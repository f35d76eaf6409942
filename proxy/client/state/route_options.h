/* What the session, its rule, its listener and its pool allow for its reads. Nothing here has an effect. Worker's thread. */
#ifndef TANIST_CLIENT_ROUTE_OPTIONS_H
#define TANIST_CLIENT_ROUTE_OPTIONS_H

#include "replication/base/clock.h"
#include "proxy/core/route/freshness.h"

struct client;

/* Return what a hint or the session has set, or else its rule, its listener or its pool. */
enum consistency client_route_level(const struct client *c);
usec_t client_route_max_lag(const struct client *c);
int client_route_mode(const struct client *c); /* enum route_mode */

#endif
