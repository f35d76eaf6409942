/* The write lease of a member in quorum mode. Pure.
 *
 * No commit depends on it, because a replaced primary acknowledges none. But that primary still
 * answers reads, which lack the commits of its successor. So a member uses the primary only shortly
 * after one of these has shown that it was not replaced: an answer of etcd, the confirmation of
 * failsafe mode, or so many replicas that still follow it that the others could not be promoted.
 *
 * No promotion waits for this lease. It lasts as long as a leader takes to declare a silent primary
 * down, and the failover only begins then. */
#ifndef TANIST_CORE_QUORUM_LEASE_H
#define TANIST_CORE_QUORUM_LEASE_H

#include "coord.h"

struct quorum_lease_facts {
    const struct coord *coord;
    const struct view *view;
    const struct decide_memory *memory;
    const struct health_policy *health;
    /* The workers use no other primary than that of the state in etcd's last answer. */
    bool follows_state;
    usec_t now;
};

/* It begins zeroed. */
struct quorum_lease {
    /* etcd named the workers' primary after this moment. */
    usec_t named_at;
    usec_t until;
};

/* Updates the lease and returns its end: USEC_NEVER if no other member can replace the primary. A
 * lease that is withdrawn ends at f->now, so that its end tells for how long clients have waited. */
usec_t quorum_lease_renew(struct quorum_lease *l, const struct quorum_lease_facts *f);

#endif
