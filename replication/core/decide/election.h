/* Which of several tanists without etcd is the leader, and what the others, the followers, serve. Pure.
 *
 * Only the leader changes the cluster. It stays the leader, also over a restart or while the primary is away, until a node shows that
 * it was replaced. A tanist with a new state_dir leads unless a node shows a leader's session. A tanist that is alone therefore never
 * waits for anything here, but its quorum does not yield for a replica that it has never reached (quorum.c).
 * observe/leader_info.h has what the nodes show.
 *
 *     FOLLOWER -> CANDIDATE    The primary answers, and has had no leader's session for a while. The candidate writes the leader record.
 *     CANDIDATE -> LEADER      The primary and k of its synchronous standbys, which still stream, show that record.
 *     any -> FOLLOWER          A node shows the record or the session of another leader.
 *
 * A missing session proves nothing, because the former leader may be cut off and still run. The record stops it: a failover detaches
 * n-k+1 standbys and probes them afterwards (quorum.h), and one of those has the record. If they were detached first, no candidate
 * succeeds. In asynchronous mode a takeover waits for no replica, so two primaries can run until the network is back. The newer
 * timeline wins then.
 *
 * A follower begins to serve a postmaster only after the leader has, because only the leader compares histories. */
#ifndef TANIST_CORE_ELECTION_H
#define TANIST_CORE_ELECTION_H

#include "decide.h"

enum election_role { ELECTION_LEADER = 1, ELECTION_FOLLOWER, ELECTION_CANDIDATE };

/* Why a tanist is not the leader. */
enum election_wait {
    ELECTION_WAIT_NONE = 0,
    ELECTION_WAIT_LEADER,   /* a node shows a leader's session */
    ELECTION_WAIT_PRIMARY,  /* no primary answers that could be taken over */
    ELECTION_WAIT_VACANCY,  /* the leader may yet return */
    ELECTION_WAIT_STANDBYS, /* too few synchronous standbys stream */
    ELECTION_WAIT_RECORD    /* the nodes do not show this candidate's record yet */
};

struct election {
    enum election_role role;
    enum election_wait wait;
    /* This process. A follower has no claim. */
    struct leader_info self;
    /* The other leader that was seen last. */
    struct leader_info leader;
    /* Since then the primary has answered without a leader's session; 0: it has not. */
    usec_t vacant_since;
    /* The leader record that the primary showed last. */
    uint64_t record;
};

struct election_look {
    const struct view *view;
    const struct decide_memory *memory;
    const struct decide_policy *policy;
    /* Probes that were sent after this moment show no session of an earlier process with our state_dir. 0: not yet. */
    usec_t sole_since;
    /* A takeover begins when the leader has been gone for so long. */
    usec_t vacancy;
    /* For a new claim. */
    uint64_t random;
    usec_t now;
};

/* Moves e by what the nodes show. Returns the primary that a candidate writes its record on, or that it has just become the leader
 * of; otherwise -1. */
int election_step(struct election *e, const struct election_look *l);
/* Makes e the leader of a new term on the operator's word. */
void election_seize(struct election *e, const struct election_look *l);
/* Returns true if e, a leader or a candidate, has taken over and `primary` lacks the record of that. */
bool election_lacks_record(const struct election *e, const struct view *v, int primary);

/* Returns the primary that a follower or candidate serves, or TOPO_NO_WRITER. `own` is what it would decide if it were the leader. */
int election_served(const struct election *e, const struct election_look *l,
                    const struct decision *own);
/* Removes from m what a leader has planned or done, and the marks of nodes that `served` (may be -1) has overruled. Returns true if m
 * has changed. */
bool election_forget(struct decide_memory *m, const struct view *v, int served);
/* Prepares m for a leader that has just taken `primary` over: the quorum in force stays, and nodes that may have commits of their own
 * are protected. */
void election_inherit(struct decide_memory *m, const struct view *v, const struct decide_policy *p,
                      int primary);

#endif
