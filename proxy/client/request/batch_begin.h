/* The beginning of a batch: all that a client sends up to a Query, Sync or Flush. Worker's thread. */
#ifndef TANIST_CLIENT_BATCH_BEGIN_H
#define TANIST_CLIENT_BATCH_BEGIN_H

#include "replication/base/attrs.h"
#include "proxy/client/route/inspect.h"
#include "replication/base/clock.h"

struct client;

/* Inspects the batch at the head of the view from its beginning, for a client without a server connection. Returns as client_scan. */
enum step_stop client_batch_scan(struct client *c, struct scanned *out) MUST_CHECK;

/* Routes that batch and asks the node's pool for a connection. With STEP_GOES_ON one is linked, and the batch may be forwarded.
 * STEP_RESTART: the batch got an error, or must be routed again. */
enum step_stop client_batch_link(struct client *c, struct scanned scanned) MUST_CHECK;

/* The same for PHASE_LINKED. The batch keeps its node, but is inspected again: the catalog or the rules may have changed. */
enum step_stop client_batch_resume(struct client *c) MUST_CHECK;

/* Begins a batch on the connection that the client has kept, unless it must wait for the write lease. */
enum step_stop client_batch_goes_on(struct client *c) MUST_CHECK;

/* Takes a batch that should no longer wait to its transaction's backend. Called by the janitor. */
void client_batch_tick(struct client *c, usec_t now);

/* Returns true if a replica may answer what has been seen of a batch outside of a transaction. */
bool client_batch_reads(const struct client *c);

#endif
