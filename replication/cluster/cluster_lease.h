/* The shell of core/coordination/quorum_lease.h: this tanist's lease on the primary, and a leader's
 * wait for the leases of the others. Manager's loop only. */
#ifndef TANIST_CLUSTER_LEASE_H
#define TANIST_CLUSTER_LEASE_H

#include "replication/core/coordination/quorum_lease.h"

struct cluster;

/* Part of struct cluster. */
struct cluster_lease {
    struct quorum_lease core;
    /* The workers have the lease of a follower. */
    bool is_published;
    /* Other tanists may use the primary (manager_note_peers). */
    bool has_peers;
};

/* Returns true if this tanist uses the primary only within that lease. */
bool cluster_lease_applies(const struct cluster *c);

/* Renews the lease and returns its end. etcd has named the workers' primary after `named_at`, unless
 * that is 0. The nodes are probed early if the lease would end before their next probe. */
usec_t cluster_lease_renew(struct cluster *c, usec_t named_at);

/* Publishes the lease of a follower without etcd, and lifts it when this tanist leads. */
void cluster_lease_tick(struct cluster *c);

/* Takes the value of has_peers. */
void cluster_lease_note_peers(struct cluster *c, bool has_peers);

/* Returns for how long a promotion must wait for the leases of other tanists; 0: none has one. */
usec_t cluster_lease_wait(const struct cluster *c);

#endif
