/* What the checks do not hold against tanist (doc/guarantees.md). An excuse covers one commit, replica, order or probe, and is counted.
 * None of them lets a repair remove the last copy of a commit without a report (check_history.c). */
#ifndef TANIST_SIM_EXCUSES_H
#define TANIST_SIM_EXCUSES_H

#include "daemon.h"
#include "etcd.h"

enum sim_excuse {
    EXCUSE_NONE = 0,
    /* For a commit that a primary lacks. */
    EXCUSE_UNSEEN_SNAPSHOT,
    EXCUSE_FALSE_CONFIRMATION,
    EXCUSE_SAME_TIMELINE,
    EXCUSE_COMMAND,
    EXCUSE_UNREVOKED,
    EXCUSE_REATTACHED,
    EXCUSE_LATE_ANSWER,
    /* For a commit during a hold. */
    EXCUSE_SILENT_IN_HOLD,
    /* For the answer to a commit in doubt. */
    EXCUSE_DOUBT,
    /* For a replica that is read although it has another history. */
    EXCUSE_UNCOMPARED_READ,
    EXCUSE_UNMARKED_READ,
    EXCUSE_UNIDENTIFIED_READ,
    EXCUSE_SPLICE,
    /* For one order. */
    EXCUSE_UNCOMPARED_TARGET,
    EXCUSE_CHANGED_TARGET,
    EXCUSE_ORDERED_FAILOVER,
    EXCUSE_UNDONE_DETACHMENT,
    EXCUSE_PAUSED_CANDIDATE,
    EXCUSE_REPLAYING_CANDIDATE,
    /* For one order or commit. */
    EXCUSE_UNSEEN_MEMBER,
    EXCUSE_STOPPED_CLOCK,
    /* For one probe. */
    EXCUSE_HIDDEN_SUCCESSOR,
    EXCUSE_STALLED_SNAPSHOT,
    EXCUSE_NR
};

struct sim_excuses {
    long counts[EXCUSE_NR];
    /* The replicas that are in these counts. */
    uint64_t replicas[EXCUSE_NR];
    int n_commits, n_set_backs;
    /* The only change behind tanist's back is a primary's snapshot, and each process saw that primary with more WAL. */
    bool snapshot_is_evident;
    /* By daemon and branch: how far its process has seen the published primary's quorum replay. */
    lsn_t replayed[SIM_DAEMONS_MAX][SIM_BRANCHES_MAX];
    /* Since when the leader could have withheld each node's slot; 0: it cannot. */
    usec_t withholdable_since[SIM_NODES_MAX];
    /* The nodes for which that has lasted long enough, and the branch of their primary. */
    uint64_t guarded;
    uint32_t guarded_branch;
    /* The last timeline that a probe has brought from a replica that was on a later one, and had no receiver; 0: none. */
    uint32_t shown_too_old[SIM_NODES_MAX];
    /* The replicas on which IDENTIFY_SYSTEM has once left a doubt. */
    uint64_t unidentified;
    /* By daemon and member: when the member's key was deleted by hand before the daemon had read it; 0: it was not. */
    usec_t deleted_unseen_at[SIM_DAEMONS_MAX][SIM_DAEMONS_MAX];
    /* By daemon: the time on its own clock at which that clock last stood still; 0: it never did. */
    usec_t clock_stood_at[SIM_DAEMONS_MAX];
    /* By node: the last incarnation that a daemon has told to promote. */
    uint64_t ordered[SIM_NODES_MAX];
    /* By branch: a promotion by hand has begun it. */
    bool begun_by_hand[SIM_BRANCHES_MAX];
};

struct sim_node;

/* Returns what the excuse counts, for people. */
const char *sim_excuse_text(enum sim_excuse e);
/* Notes what the daemons see. Call it at every step of the models. */
void sim_excuses_tick(struct sim *s);
/* A node's disk is replaced by a snapshot. `before` is the node itself, in s->nodes. */
void sim_excuses_set_back(struct sim *s, const struct sim_node *before,
                          const struct sim_node *after);
/* A stopped node begins to start. */
void sim_excuses_started(struct sim *s, int node);
/* A server has acknowledged a commit in quorum mode, to anybody. */
void sim_excuses_served(struct sim *s, int node, uint32_t branch, lsn_t lsn);
/* The primary's quorum has changed, so its present replicas stand for the earlier commits too. */
void sim_excuses_quorum_changed(const struct sim *s, int node);

/* Returns true if the probes of a replica may have placed it on `timeline`, although it is on a later one. */
bool sim_excuses_mistaken(const struct sim *s, int replica, uint32_t timeline);
/* Returns true if a snapshot has taken a copy of the commit, or a replica of another history has confirmed it. */
bool sim_excuses_lacks_copy(const struct sim *s, uint32_t branch, lsn_t lsn);
/* Returns true if the node has other WAL under the timeline number of `branch`. */
bool sim_excuses_same_timeline(const struct sim *s, int node, uint32_t branch);
/* Excuses the served commits of a branch that the node lacks. Returns the position of one that has no excuse, or 0. */
lsn_t sim_excuse_lacking(struct sim *s, int node, uint32_t branch);
/* The operator gives up the served commits that the node lacks; with -1 all of them. */
void sim_excuse_by_command(struct sim *s, int node);
/* Returns true, and counts the commit at `lsn`, if `node` is a replaced primary, and a command or a snapshot has left it a quorum. */
bool sim_excuse_old_primary(struct sim *s, int node, uint32_t branch, lsn_t lsn);
/* Returns true if d may read from a replica that has WAL which `primary` lacks. */
bool sim_excuse_read(struct sim *s, const struct sim_daemon *d, int replica, int primary);
/* Somebody deletes the key of a member. */
void sim_excuses_key_deleted(struct sim *s, const struct sim_daemon *member);
/* Returns true, and counts the order or commit, if the member's write lease comes from a key that the leader could never read. */
bool sim_excuse_unseen_member(struct sim *s, const struct sim_daemon *leader,
                              const struct sim_daemon *member);
/* Returns true, and counts the order, if the member's lease was confirmed before its clock stood still. */
bool sim_excuse_stopped_clock(struct sim *s, const struct sim_daemon *member);

#endif
