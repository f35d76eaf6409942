/* What the coordination*.c files share. Pure. */
#ifndef TANIST_CORE_COORD_PRIVATE_H
#define TANIST_CORE_COORD_PRIVATE_H

#include "coord.h"

/* Both clocks may differ by a little in speed, and the last answer may be on its way. */
enum { MARGIN = 250 * USEC_PER_MS };
/* While the lag nears failover_max_lag: the time between two renewals, how long a renewal counts at LOSS_RISK_HIGH, and how long the
 * first one may take. */
enum {
    RISK_RENEW = 150 * USEC_PER_MS,
    RISK_WRITE_LEASE = 500 * USEC_PER_MS,
    RISK_GRACE = 250 * USEC_PER_MS
};
enum { FORGET_AFTER = 12 /* lease TTLs, after which a silent member's key is deleted */ };
/* While nothing changes: the longest time between two renewals, and without any request. */
enum { IDLE_RENEW = 2 * USEC_PER_SEC, IDLE_READ = 600 * USEC_PER_MS };

/* Fewer renewals leave less time for an election in etcd, so they need a roster, and three fifths of the lease TTL remain. */
static inline usec_t coord_idle_renew(const struct coord *c)
{
    const bool idles = c->failsafe.record.roster.n && 2 * c->policy.lease_ttl >= 5 * IDLE_RENEW;
    return idles ? IDLE_RENEW : c->policy.renew;
}

static inline bool coord_member_present(const struct coord_member *m)
{
    return !m->vanished && !m->outlived && m->drained != COORD_GONE;
}

static inline bool is_leader(const struct coord *c, usec_t now)
{
    return c->leader_until && now < c->leader_until;
}

/* Returns true if the process has left, or if a later one runs with its state_dir, which the process has not handed over. */
bool coord_member_has_ended(const struct coord *c, const struct coord_member *m);
/* Returns true if a member of another name may be running. */
bool coord_has_others(const struct coord *c);
/* Returns true if a node of the cluster was seen on a later timeline than that of the announced primary. */
bool coord_sees_later_timeline(const struct view *v, const struct decide_memory *m);
/* Returns true if more than half of the roster, with this member, send messages on the primary. */
bool failsafe_hears_most(const struct coord *c, usec_t now);

/* Returns true if the member has left, or its write lease from etcd has expired. */
bool coord_member_absent(const struct coord *c, const struct coord_member *m);
/* Returns a process of the member of coord_forget() whose key may be deleted now (borrowed), or NULL. */
const struct coord_member *coord_forget_next(const struct coord *c, usec_t now);

/* Updates the derived fields of c->agreement. */
void coord_compare(struct coord *c);
/* Returns true if the configuration lets this member take the leader lease. */
bool coord_may_lead(const struct coord *c, usec_t now);

/* Returns true if this member may confirm the roster and the primary of its record. */
bool roster_armed(const struct coord *c);
/* Returns true while a lease may rest on a confirmation of this member. */
bool roster_promised(const struct coord *c, usec_t now);
/* Returns the name of a member that may hold such a lease and has not drained the primaries before `generation`, or NULL. */
const char *roster_undrained(const struct coord *c, uint64_t generation);
bool roster_may_lead(const struct coord *c);
/* Returns true if every member that has not left takes part in failsafe mode. */
bool roster_wanted(const struct coord *c);
/* Returns the mark of the present roster if our withdrawal from it is on disk, else 0. */
uint64_t roster_withdrawal(const struct coord *c);
/* Takes the roster of each answer, after the members. `r` is read only if the revision is another one. */
void roster_learn(struct coord *c, const struct roster *r, int64_t revision, usec_t now);
/* Updates the record, and returns true if that is a withdrawal. Requires the answer to a write: a read may be stale. */
bool roster_adopt(struct coord *c, usec_t now);
/* Returns true and fills in all of `out` but the mark, if the leader has to replace the roster and may. */
bool roster_next(const struct coord *c, usec_t now, struct roster *out);
/* Returns true if a renewal would change the record or announce a withdrawal. */
bool roster_needs_renewal(const struct coord *c, usec_t now);

/* Changes whenever the member key would say something else about the configuration. */
static inline uint64_t coord_announcement(const struct coord *c)
{
    return c->agreement.digest ^ slice_hash(slice_of(c->agreement.why));
}

#endif
