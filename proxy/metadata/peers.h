/* Whether other tanist processes, the peers, serve a cluster. The manager's thread finds that out
 * (peer_query.h). Any thread may ask, without a lock. */
#ifndef TANIST_METADATA_PEERS_H
#define TANIST_METADATA_PEERS_H

#include <stdatomic.h>
#include <stdint.h>

struct proxy;
struct topology;

/* What the query has found for one cluster. All accesses are sequentially consistent. */
struct peers {
    /* No peer relies on being alone any more. This never becomes false again. */
    _Atomic bool joined;
    _Atomic int count;
};

/* Returns how many peers the primary showed last. */
int peers_count(const struct proxy *p, int cluster);
/* Returns true if this new process must serve no request yet, because a peer's reads could miss its
 * commits. That lasts for seconds at most, and a new snapshot follows its end. t may be NULL. */
bool peers_are_awaited(const struct proxy *p, int cluster, const struct topology *t);
/* Returns the incarnation of the primary of t if that answers, or 0. */
int64_t peers_primary(const struct topology *t);

#endif
