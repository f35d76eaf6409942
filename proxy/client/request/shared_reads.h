/* Short reads of several clients go to a server in one send, each with its own Sync. Worker's thread.
 *
 * While a pool is busy, the reads that qualify (core/route/sharing.h) are collected until the end of the loop's turn. The first of
 * them, the head, then gets a connection as any client does, and the others' requests are sent behind its own. At each ReadyForQuery
 * the connection passes to the next client, which is from then on an ordinary client whose request was sent. So errors, large
 * answers, cancels and time limits are handled as ever, and only for the client whose answer is due.
 *
 * If the head is slow, is cancelled or loses the connection, the followers are released (shared_queue.h) and run elsewhere. They are
 * reads that set nothing, so it does no harm that the first connection may run them too. */
#ifndef TANIST_CLIENT_SHARED_READS_H
#define TANIST_CLIENT_SHARED_READS_H

#include <stddef.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"

struct client;
struct pool;

/* Returns true if the inspected batch is one read that needs nothing of a connection to that node but equal settings, and that takes
 * its own snapshot. */
bool shared_reads_can_follow(const struct client *c, int node);

/* Call it in place of pool_checkout, for a routed batch that is the first `end` bytes of the view. True: the client is queued, and
 * will be granted a connection or woken. False: nothing has happened. */
bool shared_reads_join(struct client *c, struct pool *p, size_t end) MUST_CHECK;

/* Call it for a client with client.shared when its request loop stops, before the gather is flushed. Adds the followers' requests
 * behind one that is about to be sent. */
void shared_reads_send(struct client *head);

/* Call it for a client with client.shared at the end of its batch, in place of client_release_server. Links the connection to the next
 * follower, or gives it back. */
void shared_reads_pass_on(struct client *head, usec_t now);

/* Adds a batch that has ended, and that was lent or has left the session idle, to the history of its kind. */
void shared_reads_note(struct client *c, usec_t now);

#endif
