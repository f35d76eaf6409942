/* A commit in doubt: its server was lost before it answered, or did not wait for its replicas. The client waits, for
 * client_hold at most, and hears what is proved: success, 40001 (certainly not applied), or 08007. Worker's thread.
 *
 * The writer of the moment is asked what became of the transaction id (core/commit/doubt.h says what its answer proves), over a
 * server of the client's own pool. A failover that is under way is waited for. Source: postgres/src/backend/replication/
 * syncrep.c for commits that were not waited for. */
#ifndef TANIST_CLIENT_COMMIT_IN_DOUBT_H
#define TANIST_CLIENT_COMMIT_IN_DOUBT_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "proxy/core/commit/doubt.h"
#include "proxy/core/session/pipeline.h"

struct client;

/* The primary is asked again after this time if the transaction was in progress, or no answer came. */
#define DOUBT_PAUSE (50 * USEC_PER_MS)

/* The server is lost within a commit. wrote: its transaction had before. False: nobody can find out; nothing was done. */
bool client_doubt_begin(struct client *c, bool wrote);
/* ReadyForQuery of a commit that was not waited for; it has been kept back. */
void client_doubt_unsynced(struct client *c);

/* Goes on with what is waited for. */
void client_doubt_step(struct client *c);
/* A server is linked to ask; none can be had now; the one that was asked is lost. */
void client_doubt_on_server(struct client *c);
void client_doubt_retry(struct client *c);
/* Returns true while a client in WAIT_COMMIT has no reason to take the next step. */
bool client_doubt_pauses(struct client *c, usec_t now);
/* Gives up on the commit of a client in PHASE_DOUBT. A bound session ends with this error. */
void client_doubt_expire(struct client *c, int error);

#endif
