/* The shell of routing (core/route/route.h). It gathers the inputs of the three steps from a client,
 * and records the decision and what the session has seen. Worker's thread. */
#ifndef TANIST_CLIENT_CHOOSE_NODE_H
#define TANIST_CLIENT_CHOOSE_NODE_H

#include "replication/base/clock.h"
#include "proxy/core/route/route.h"
#include "proxy/client/state/step.h"

struct client;
struct server;
struct worker;

/* Routes the inspected batch of a client that has no server connection. After ROUTE_WAIT and
 * ROUTE_HOLD the client waits. With asks_first, the result is never an unconfirmed read. */
struct route_out client_route(struct client *c, bool asks_first);

/* Records that an unconfirmed read is about to be routed again. */
void client_route_refuted(struct client *c);

/* Takes the place of client_route for a client that has kept its server connection. */
void client_route_stays(struct client *c);
/* Links the transaction's parked connection again. None must be linked. */
void client_route_unpark(struct client *c);
/* Counts the decision and, with log_routes, logs it without any SQL text. */
void client_route_note(const struct client *c, const struct route_out *r);
/* Returns true if a batch that got ROUTE_WAIT should go on waiting. */
bool client_route_waits(struct client *c, usec_t now);
/* Returns how the replica fits further reads that arrived at asked_at. One must be linked. */
enum route_fit client_route_fit(struct client *c, usec_t asked_at);

/* Records that the batch is to run on s. Returns false if the client's level forbids that, because
 * s is newer than the last sample of its replica, which may have restarted in between. */
bool client_route_enter(struct client *c, const struct server *s) MUST_CHECK;
/* Calls client_route_enter for the server connection, which must be linked. If that fails, the client
 * releases it and waits for a sample (STEP_QUEUED) or goes to the primary (STEP_RESTART). */
enum step_stop client_route_linked(struct client *c);

/* Records what the session may have written or seen on s. Call it before other nodes may follow. */
void client_route_settle(struct client *c, const struct server *s, usec_t now);
/* Records a batch that the linked connection s has answered. It precedes client_route_settle. */
void client_route_answered(struct client *c, const struct server *s);

/* Forgets how the worker's reads were balanced in the cluster's last epoch, and the replicas' delays. */
void client_route_new_epoch(struct worker *w, int cluster);
/* Holds a client without a connection until the next snapshot, as routing does for this reason. */
void client_route_hold(struct client *c, enum route_reason reason);

#endif
