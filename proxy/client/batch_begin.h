/* The beginning of a batch: all that a client sends up to a Query, Sync or Flush. Worker's thread. */
#ifndef TANIST_CLIENT_BATCH_BEGIN_H
#define TANIST_CLIENT_BATCH_BEGIN_H

#include <stdbool.h>
#include <stddef.h>

#include "replication/base/attrs.h"

struct client;

/* True when a server is linked and the batch may be forwarded. *answered: bytes of it that needed none. */
bool client_batch_begin(struct client *c, size_t *answered) MUST_CHECK;
/* A server came while the client waited: the batch was scanned before, but its account must be made again. */
bool client_batch_resume(struct client *c) MUST_CHECK;

/* May a replica answer what has been seen of it? */
bool client_batch_reads(const struct client *c);

/* The worker's gather collects for this client's server now. */
void client_aim(struct client *c);

#endif
