/* node_command on the nodes of a cluster, one action at a time for each node. Manager's loop only. */
#ifndef TANIST_CLUSTER_NODE_COMMAND_H
#define TANIST_CLUSTER_NODE_COMMAND_H

#include "cluster_state.h"
#include "replication/action/node_command.h"

/* `node` is the index by now, or -1 if a reload has removed it. r is lent for the call; e is set
 * unless r->result is NODE_RESULT_DONE. The next action on the node may be started from here. */
typedef void (*cluster_node_cb)(struct cluster *c, int node, const struct node_report *r,
                                const struct err *e);

struct cluster_node_request {
    enum node_action action;
    int node;
    int primary;       /* the node to stream from; -1: none */
    uint32_t timeline; /* the newest one that the node may be on; 0: the primary's */
    usec_t timeout;    /* of a rewind and a clone: since their last line of output */
    enum node_copy copy;
    enum proof_data data;
    /* For the stop or restart of a primary: the value of the environment variable
     * TANIST_END_SENDERS for node_command (action/node_command.h). */
    const char *end_senders;
    /* A replica is started before a takeover, when there can be no leader. */
    bool for_takeover;
    /* A status that any member may run, and that keeps no other action waiting. */
    bool only_checks;
    cluster_node_cb done;
};

/* Starts the action and returns 0. `done` then comes once, never from within this call, and not at
 * all if the cluster closes. ERR_AGAIN: another action runs on the node, or proof.h refuses.
 * ERR_REFUSED: node_command is not set, the mode is follow, or another member leads. */
int cluster_node_command(struct cluster *c, const struct cluster_node_request *r, struct err *e)
    MUST_CHECK;
/* Returns 0, or that ERR_REFUSED. */
int cluster_node_command_allowed(const struct cluster *c, struct err *e) MUST_CHECK;
/* Returns the action that runs on the node, or NODE_ACTION_NONE. */
enum node_action cluster_node_command_running(const struct cluster *c, int node);
/* Returns what that action has said so far (borrowed), or NULL. */
const struct node_report *cluster_node_command_report(const struct cluster *c, int node);
/* Ends the action on the node, if there is one. Its callback comes with ERR_CANCELED and `why`. */
void cluster_node_command_cancel(struct cluster *c, int node, const char *why);
/* Does the same on the nodes that a reload has removed. */
void cluster_node_command_cancel_removed(struct cluster *c);
/* Ends all actions without their callbacks. Returns how often `closed` will be called with c. */
int cluster_node_command_close(struct cluster *c, void (*closed)(void *arg));
/* Returns true while a rewind or a copy may be on its way to the node. The program of an earlier process or leader can outlive it. */
bool cluster_node_command_may_overwrite(const struct cluster *c, int node);

#endif
