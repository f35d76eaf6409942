/* Whether other tanist processes, the peers, serve a cluster. The manager's thread finds that out
 * (peer_query.h), and core/peer_join.h has the rules. Any thread may ask, without a lock. */
#ifndef TANIST_METADATA_PEERS_H
#define TANIST_METADATA_PEERS_H

#include <stdatomic.h>
#include <stdint.h>

struct proxy;
struct topology;

/* What the query has found for one cluster. All accesses are sequentially consistent. */
struct peers {
    /* The incarnations of the primary that this process is joining, and has joined; 0: none. */
    _Atomic int64_t joining, joined;
    _Atomic int count;
};

/* Returns how many peers the primary showed last. */
int peers_count(const struct proxy *p, int cluster);
/* Returns true if clients must not get the answers of this node of t yet, because a peer's reads
 * could miss its commits. That lasts for seconds at most, and metadata_ops.on_joined tells of its end. */
bool peers_hold_answers(const struct proxy *p, int cluster, const struct topology *t, int node);
/* Returns the incarnation of the primary that a process with the snapshot t must join, or 0. */
int64_t peers_primary(const struct topology *t);

#endif
