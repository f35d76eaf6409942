/* Whether other tanist processes, the peers, serve a cluster. The manager's thread finds that out
 * (peer_query.h), and core/peer_lease.h has the rules. Any thread may ask, without a lock. */
#ifndef TANIST_METADATA_PEERS_H
#define TANIST_METADATA_PEERS_H

#include <stdatomic.h>

#include "replication/base/clock.h"

struct proxy;
struct topology;

/* What the query has found for one cluster. All accesses are sequentially consistent. */
struct peers {
    /* alone_since is stored before alone_until, and loaded after it. */
    _Atomic usec_t alone_since, alone_until;
    /* The incarnations of the primary that this process is joining, and has joined; 0: none. */
    _Atomic int64_t joining, joined;
    _Atomic int count;
};

/* Returns a moment by which the peers had made every commit that they acknowledged before
 * `arrived`. It is `arrived` unless this process is alone, which only a primary can have shown. */
usec_t peers_committed_by(const struct proxy *p, int cluster, usec_t arrived);
/* Returns how many peers the primary showed last. */
int peers_count(const struct proxy *p, int cluster);
/* Returns true if clients must not get the answers of this node of t yet, because a peer may take
 * itself to be alone. That lasts for seconds at most, and metadata_ops.on_joined tells of its end. */
bool peers_hold_answers(const struct proxy *p, int cluster, const struct topology *t, int node);
/* Returns the incarnation of the primary that a process with the snapshot t must join, or 0. */
int64_t peers_primary(const struct topology *t);

#endif
