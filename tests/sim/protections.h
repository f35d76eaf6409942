/* I11: after ordinary faults, no node stays protected if tanist has the evidence that it may be rewound.
 *
 * A run is ordinary while nobody has set a node or etcd back, promoted or adopted a node by hand, or ordered a takeover. There, every
 * protection is needless. But tanist cannot know that the run is such a one, so the evidence must exclude a snapshot too. It exists
 * if the node's WAL is a part of the primary's, or if all of this holds:
 *
 *   - The node's timeline is in the primary's past, and no failover has left the node's site since.
 *   - The record named the target of the failover that ended the timeline, until it named that node as the primary.
 *   - After each restart of a primary on that timeline or an earlier one, a leader has watched the node replay the primary's WAL. It
 *     has also watched each node that became the recorded primary later.
 *     If the restarted primary has served without a leader, each later restart of a replica on its timeline counts too. So does a
 *     stream that a replica has begun since the last answer of a primary that is now down.
 *   - The node shows its timeline: it is no replica, or the monitoring role may run IDENTIFY_SYSTEM. The role may read history files.
 *
 * The model decides that from its own nodes, from the record, and from the answers that probes have brought to the leader. */
#ifndef TANIST_SIM_PROTECTIONS_H
#define TANIST_SIM_PROTECTIONS_H

#include "daemon.h"
#include "etcd.h"

/* Why a node may stay protected. */
enum sim_protection {
    /* It may not. */
    PROTECTION_NEEDLESS = 0,
    PROTECTION_UNWATCHED_REPLICA,
    PROTECTION_UNWATCHED_SUCCESSOR,
    PROTECTION_UNRECORDED_FAILOVER,
    PROTECTION_OTHER_PROMOTION,
    PROTECTION_OTHER_SITE,
    PROTECTION_NO_RIGHT,
    PROTECTION_NR
};

struct sim_protections {
    struct sim_watched_node {
        /* The postmaster and the branch with which it last ran. */
        uint64_t incarnation;
        uint32_t branch;
        /* The oldest timeline with a restart after which no leader has watched this node; likewise a node that was promoted. 0: none. */
        uint32_t unwatched, successor_unwatched;
        /* Since when this process has watched it replay, and the primary's position then. 0: none does. */
        uint64_t boot;
        usec_t since;
        lsn_t goal;
        /* The last process that has watched it for long enough. */
        uint64_t proven_to;
    } nodes[SIM_NODES_MAX];
    /* The last timeline whose restarted primary has served without a leader; 0: none. */
    uint32_t unjudged;
    /* The target in the record of the last step, + 1. */
    int target;
    /* By branch: a recorded failover has begun it; its primary was at this site. */
    bool recorded[SIM_BRANCHES_MAX];
    int site[SIM_BRANCHES_MAX];
    /* A node was adopted, or a scenario has planted a mark. */
    bool exempt;
    /* The nodes that are in `counts`. */
    uint64_t counted;
    long counts[PROTECTION_NR];
};

/* Returns what the reason counts, for people. */
const char *sim_protection_text(enum sim_protection p);
/* Notes restarts, promotions and what the leader watches. Call it at every step of the models. */
void sim_protections_tick(struct sim *s);
/* Returns true if the operator may be asked to rebuild the node, and counts the reason. */
bool sim_protections_excuse(struct sim *s, int node);
/* Checks the nodes that are still protected at the end of a run. */
void sim_protections_check_end(struct sim *s);

#endif
