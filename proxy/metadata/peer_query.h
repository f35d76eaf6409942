/* The service that announces this process on each primary, looks for its peers there, and publishes
 * the result (peers.h). Manager's thread.
 *
 * It has a control connection of its own, because an announcement ends with its session.
 *
 * The announcement says whether the process listens for notifications there. After a switchover,
 * writers wait until as many peers do so on the new primary as did on the old one.
 *
 * A process of 0.6.0 that sees no peer claims to be alone. Its reads then miss the commits of others
 * until it sees one, or for five seconds. So a new process serves only once no claim is visible. */
#ifndef TANIST_METADATA_PEER_QUERY_H
#define TANIST_METADATA_PEER_QUERY_H

#include "replication/base/attrs.h"

struct peer_addresses;
struct peer_sessions;
struct proxy;

/* Returns the owned service, or NULL without memory. It begins when p->loop runs. */
struct peer_sessions *peer_query_new(struct proxy *p) MUST_CHECK;
/* Writes the addresses at which the peers of all clusters accept cancel requests. */
void peer_query_addresses(const struct peer_sessions *all, struct peer_addresses *out);
/* Ends the sessions. The owner calls free() when the loop has ended. */
void peer_query_close(struct peer_sessions *all);

#endif
