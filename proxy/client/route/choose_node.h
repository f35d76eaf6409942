/* Where a client's batch goes, what it waits for until then, and what its session has seen when it is over: the shell of
 * core/route and core/freshness. Worker's thread. */
#ifndef TANIST_CLIENT_CHOOSE_NODE_H
#define TANIST_CLIENT_CHOOSE_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "proxy/core/route/route.h"
#include "proxy/client/state/step.h"

struct client;
struct server;

/* Decides for the batch that was looked at. ROUTE_WAIT: call client_route_wait. */
struct route_out client_route(struct client *c);
/* Counts the decision, and writes a line for it (log_routes). No SQL text. */
void client_route_note(const struct client *c, const struct route_out *r);
/* Would client_route return ROUTE_WAIT again? For a batch that waits. */
bool client_route_waits(struct client *c, usec_t now);
/* Returns how the linked replica fits the further reads that arrived at asked_at. */
enum route_fit client_route_fit(struct client *c, usec_t asked_at);

/* Notes that the batch is to run on s. False: s is newer than all that is known of its replica, and the client's level needs more. */
bool client_route_enter(struct client *c, const struct server *s) MUST_CHECK;
/* The server that was linked: may the batch be sent there? A connection may be newer than all that is known of its server; then
 * the client has let go of it and waits (STEP_QUEUED), or goes to the primary (STEP_RESTART). */
enum step_stop client_route_linked(struct client *c);

/* The transaction, or the statement outside of one, is over: where it ran bounds what it wrote and saw. */
void client_route_settle(struct client *c, const struct server *s, usec_t now);

#endif
