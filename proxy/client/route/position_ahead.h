/* An unconfirmed read asks its own backend for the replica's position, in the same packet. Worker's thread.
 *
 * The read needs a position of its replica from after its arrival, which proves that the replica has not
 * reloaded its settings (equal_settings.h). A position query would wake a further backend for that.
 *
 * The position also tells how far the replica is for later reads, among them the followers of a shared send.
 * It does not tell that for the read itself, whose transaction has begun earlier, and may have an older
 * snapshot or older catalog caches.
 *
 * The statement is pipelined setup, so its answer comes only with that of the read. If the answer does not
 * begin with the expected row, a position query takes its place. */
#ifndef TANIST_CLIENT_POSITION_AHEAD_H
#define TANIST_CLIENT_POSITION_AHEAD_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"

struct client;

/* Collects the statement ahead of an unconfirmed read, if that needs and allows it. The read must be one that could
 * follow another (request/shared_reads.h), on a newly linked connection whose setup is collected. Returns false if
 * there is no room. */
bool position_ahead_send(struct client *c) MUST_CHECK;

/* Looks for the statement's row at the start of the first n bytes that the server sends for the batch. The
 * bytes are not consumed. c->reads.ahead_at must be set. */
void position_ahead_take(struct client *c, const uint8_t *p, size_t n);

#endif
