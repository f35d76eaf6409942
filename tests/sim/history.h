/* What operators do to a cluster's history (history.c), and the commits that must outlive it
 * (check_history.c). */
#ifndef TANIST_SIM_HISTORY_H
#define TANIST_SIM_HISTORY_H

#include "daemon.h"
#include "replication/base/prng.h"

struct log_kv;

enum sim_history_fault {
    HISTORY_FAULT_NONE = 0,
    /* A node comes back from a snapshot of its disk. */
    HISTORY_FAULT_SNAPSHOT,
    /* A replica is promoted by hand, and takes writes of its own. */
    HISTORY_FAULT_PROMOTION,
    /* The primary is restored to an earlier point, under `maintenance on`. */
    HISTORY_FAULT_RESTORE,
    /* All nodes and all daemons restart. */
    HISTORY_FAULT_RESTART,
    HISTORY_FAULT_NR
};

struct sim_history {
    /* The run has these faults; and no others. */
    bool on, only;
    struct prng prng;
    /* The fault under way, its node, its next step, and when that is due. */
    enum sim_history_fault fault;
    int node, step;
    usec_t step_at;
    /* The operator has taken flushed WAL from a node, or has promoted one behind tanist's back. */
    bool tampered;
    /* A node was set back to a snapshot. These branches began so. */
    bool set_back;
    bool snapshot_branches[SIM_BRANCHES_MAX];
    /* Bit i: node i is a promoted copy with clients of its own; the operator has ordered its rebuild. */
    uint64_t copies, rebuilds;
    /* The branch of a restore on purpose, if nothing else was tampered with; else 0. */
    uint32_t restored;
    int n_acks;
    /* What the last node that was set back has lost: the WAL of a branch after a position. */
    uint32_t taken_branch;
    lsn_t taken_after;
    /* A report has named all of that as lost. */
    bool taken_reported;
    long faults[HISTORY_FAULT_NR];
    /* Rewinds and rebuilds that took WAL away, and the operator's choices of a history. */
    long removals, choices;
    /* A primary from a snapshot has acknowledged a commit. */
    bool snapshot_served;
    /* Replicas that were detached when their snapshot came back, since a primary was last announced. */
    uint64_t reattached;
};

/* history.c */
/* Decides whether the run has these faults. Call it before sim_node_repair_init(). */
void sim_history_init(struct sim *s);
/* Takes the step of a fault that is due. After the faults, the operator settles what tanist has left
 * to a human. */
void sim_history_tick(struct sim *s);

/* Takes a snapshot of node i. Only the last one is kept. */
void sim_history_take_snapshot(struct sim *s, int i);
/* Starts node i from that snapshot. */
void sim_history_set_back(struct sim *s, int i);
/* The same on purpose, and on a new timeline. Node i is the primary. */
void sim_history_restore(struct sim *s, int i);

/* What the operator does is a fault like any other: the time to recover counts from now. */
void sim_history_allow_time(struct sim *s);
/* Returns true if the last node that was set back had this WAL, and has lost it by that. */
bool sim_history_was_taken(const struct sim *s, uint32_t branch, lsn_t lsn);

/* check_history.c */
/* A client of tanist was told that this commit is done. */
void sim_history_acknowledged(struct sim *s, uint32_t branch, lsn_t lsn);
/* Takes an event of the product's log, which may report a loss. */
void sim_history_logged(struct sim *s, const char *event, const struct log_kv *kv, int n);
/* The operator gives up all that the node lacks. */
void sim_history_give_up(struct sim *s, int node);
/* node_command is about to replace the WAL of node i by the primary's. */
void sim_history_check_removal(struct sim *s, int i);
/* Checks the history of the primary at the end of a run. */
void sim_history_check_end(struct sim *s, int primary);

#endif
