/* The shell of core/decide/election.h: the leader's session and record, the note in state_dir, and what a follower publishes and
 * says. Manager's loop only.
 *
 * The election is idle with etcd, in follow mode, and with a single node. */
#ifndef TANIST_CLUSTER_ELECTION_H
#define TANIST_CLUSTER_ELECTION_H

#include "replication/action/leader_session.h"
#include "replication/core/decide/election.h"

struct cluster;
struct manager_cmd;
struct strbuf;

/* Part of struct cluster. */
struct cluster_election {
    /* The election is not idle. A process that has retired keeps the last value. */
    bool active;
    struct election core;
    struct leader_session session;
    uint64_t random;
    /* The text of the note in state_dir. */
    char note[LEADER_NAME_MAX];
    /* The statement that writes the record, when it was last begun, and whether it runs. */
    char sql[LEADER_RECORD_SQL_MAX + 768];
    usec_t written_at;
    bool writing;
    /* Why its last run has failed; code 0: it has not. */
    struct err record_error;
    /* The tick at which all nodes were last probed. */
    usec_t probed_at;
};

/* Returns true if another tanist without etcd leads, or may. */
static inline bool cluster_election_follows(const struct cluster_election *s)
{
    return s->active && s->core.role != ELECTION_LEADER;
}

/* Returns true if this tanist follows, and sees the leader's session. */
static inline bool cluster_election_sees_leader(const struct cluster_election *s)
{
    return cluster_election_follows(s) && s->core.wait == ELECTION_WAIT_LEADER;
}

/* Takes up the role of the last process with this state_dir. Without one, this tanist leads until a node shows another leader. */
void cluster_election_load(struct cluster *c);
/* Advances the election. Call it before each decision, and before a failover acts on a probe. */
void cluster_election_tick(struct cluster *c);
/* Shows the other tanists what the leader has decided. Call it after each decision. */
void cluster_election_announce(struct cluster *c);
/* Publishes the primary of a follower, in place of a decision. */
void cluster_election_follow(struct cluster *c);
/* Returns 0 if a follower may run cmd, which may make it the leader; else ERR_REFUSED, and where to run cmd. */
int cluster_election_admit(struct cluster *c, const struct manager_cmd *cmd, struct err *e)
    MUST_CHECK;
/* Appends why a follower changes nothing, and what the operator can do. */
void cluster_election_describe(const struct cluster *c, struct strbuf *b);

#endif
