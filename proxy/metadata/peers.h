/* Whether other tanist processes, the peers, serve a cluster. The manager's thread finds that out
 * on the primary. Any thread may ask, without a lock. */
#ifndef TANIST_METADATA_PEERS_H
#define TANIST_METADATA_PEERS_H

#include <stdbool.h>

#include "replication/base/clock.h"

struct proxy;

/* Returns true if no peer can acknowledge a commit at `now`. */
bool peers_alone(const struct proxy *p, int cluster, usec_t now);
/* Returns a moment by which the peers had made every commit that they acknowledged before
 * `arrived`. It is `arrived` unless this process is alone, and 0 if it has never had a peer. */
usec_t peers_committed_by(const struct proxy *p, int cluster, usec_t arrived);
/* Returns how many peers the primary showed last. */
int peers_count(const struct proxy *p, int cluster);

#endif
