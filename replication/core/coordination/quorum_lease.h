/* The write lease in quorum mode, of a member or of a follower without etcd. Pure.
 *
 * No commit depends on this lease, because a replaced primary acknowledges none. But that primary
 * still answers reads, which lack the commits of its successor. So a tanist uses the primary only
 * shortly after one of these has shown that no promotion has begun:
 *
 *   - etcd names the primary. A leader removes that name first.
 *   - The primary shows its synchronous standbys, and k of them still stream from it. A leader
 *     detaches all but k - 1 before it promotes. A primary without a quorum is replaced only on the
 *     operator's word, and shows a new quorum before that counts.
 *
 * Both end before a promotion. The leader then waits for the length of the lease, unless every tanist
 * that may hold one has said that it has left the old primary. */
#ifndef TANIST_CORE_QUORUM_LEASE_H
#define TANIST_CORE_QUORUM_LEASE_H

#include "coord.h"

struct quorum_lease_facts {
    const struct view *view;
    const struct decide_memory *memory;
    const struct health_policy *health;
    /* etcd named the workers' primary after this moment; 0: not known. */
    usec_t named_at;
    usec_t now;
};

/* It begins zeroed. */
struct quorum_lease {
    /* The latest named_at so far. */
    usec_t named_at;
    usec_t until;
};

/* Returns for how long a confirmation counts. */
usec_t quorum_lease_length(const struct health_policy *health);

/* Updates the lease and returns its end. A lease that is withdrawn ends at f->now, so that its end
 * tells for how long clients have waited. */
usec_t quorum_lease_renew(struct quorum_lease *l, const struct quorum_lease_facts *f);

/* Returns true if another member may hold a lease on the last primary, which wrote `timeline`. The
 * state in etcd must name no primary. */
bool quorum_lease_may_be_held(const struct coord *c, uint32_t timeline, usec_t now);

#endif
