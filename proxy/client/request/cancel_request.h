/* Cancel requests of clients: from the key a client was given to the one server that runs its query now. Worker's
 * thread. */
#ifndef TANIST_CLIENT_CANCEL_REQUEST_H
#define TANIST_CLIENT_CANCEL_REQUEST_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "proxy/core/cancel_key.h"

struct client;

/* A CancelRequest arrived: finds the worker and forwards. Nothing is ever answered, but the canceller's connection ends only
 * when the request has reached its worker: true if the caller closes it now, false if that happens later. */
bool cancel_request(struct client *canceller, uint32_t pid, const struct cancel_key *key)
    MUST_CHECK;
/* Cancels what its server runs for it, setup included, but no commit. */
void cancel_batch(struct client *c);

/* Cancels what the client waits for, within tanist or on its server. */
void cancel_client(struct client *c);

#endif
