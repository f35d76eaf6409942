/* The steps of `tanist roll`, by a plan of roll_plan.h. Pure; not journaled: an interrupted roll is simply over.
 *
 *   a replica:             SETTLING -> DRAINING -> QUIETING -> ENDING_CONSUMERS -> RESTARTING -> RETURNING -> SETTLING
 *   a switchover:          SETTLING -> SWITCHING -> REJOINING -> SETTLING
 *   the primary in place:  SETTLING -> CHECKPOINTING -> ASKING -> HOLDING -> ENDING_SENDERS -> RESTARTING_PRIMARY -> RESUMING -> SETTLING
 *
 * Every state can lead to OVER. The state tells the shell which node is drained and whether writes are held. */
#ifndef TANIST_CORE_ROLL_H
#define TANIST_CORE_ROLL_H

#include "roll_plan.h"

enum roll_state {
    ROLL_OVER = 0,
    ROLL_SETTLING,
    ROLL_DRAINING,
    ROLL_QUIETING,
    ROLL_ENDING_CONSUMERS,
    ROLL_RESTARTING,
    ROLL_RETURNING,
    ROLL_SWITCHING,
    ROLL_REJOINING,
    ROLL_CHECKPOINTING,
    ROLL_ASKING,
    ROLL_HOLDING,
    ROLL_ENDING_SENDERS,
    ROLL_RESTARTING_PRIMARY,
    ROLL_RESUMING,
    ROLL_STATE_NR
};

/* What the shell starts on roll_node(). It bounds the time, and answers with roll_task_ended(). */
enum roll_task {
    ROLL_TASK_NONE = 0,
    /* Wait until no transaction runs there, at most drain_timeout. */
    ROLL_TASK_QUIET,
    ROLL_TASK_CHECKPOINT,
    /* node_command's status and restart. */
    ROLL_TASK_STATUS,
    ROLL_TASK_RESTART,
    /* End the walsenders that would hold up a shutdown. */
    ROLL_TASK_END_SENDERS,
    /* Switch over to plan.target. */
    ROLL_TASK_SWITCHOVER,
    /* Make the replicas connect to the primary now. This one is not answered. */
    ROLL_TASK_WAKE,
};

struct roll_input {
    const struct view *view;
    /* The announced primary; -1 during a failover or switchover. */
    int primary;
    /* Clients write there; no client of any member has a transaction there any more. */
    bool serves, held;
    /* Every worker knows which nodes are drained, and so does etcd. */
    bool published;
    /* A failover would lose nothing; the nodes that any configuration of the quorum names. */
    bool quorum_safe;
    uint64_t members;
    usec_t now;
};

struct roll {
    enum roll_state state;
    struct roll_plan plan;
    /* The step of the plan, and so the number of nodes that are done. */
    int at;
    int primary;
    usec_t since;
    /* The start of the node's server before its restart. */
    int64_t old_start;
    /* The primary's position when the state began; 0: not seen yet. */
    lsn_t goal;
    bool task_runs;
    /* Why the roll ends early. It ends as soon as no restart or switchover is under way. */
    struct err why;
};

void roll_start(struct roll *r, const struct roll_plan *plan, usec_t now);
/* Goes on as far as what is known allows. Call it after each decision, and when a task has ended. */
enum roll_task roll_step(struct roll *r, const struct roll_input *in);
/* Takes the result of the task that runs. */
void roll_task_ended(struct roll *r, const struct view *v, const struct err *e);
/* Takes the place of roll_task_ended() for a switchover that was refused for what it would lose. The primary restarts in place. */
void roll_keep_primary(struct roll *r, usec_t now);
/* Asks for the end of the roll. The first reason stays. */
void roll_cancel(struct roll *r, const char *why);

/* Returns the node of the present step, or -1. */
int roll_node(const struct roll *r);
/* Returns the node that shall be drained now, or -1. */
int roll_drained_node(const struct roll *r);
/* Returns true while clients shall have no primary. */
bool roll_holds_writes(const struct roll *r);
/* Returns true while the primary is away on purpose, so that no failover may start. */
bool roll_restarts_primary(const struct roll *r);

/* Makes `node` the one that is drained for a roll (-1: none). What an operator has drained stays so. Returns true if v changed. */
bool roll_drain(struct view *v, int node);
/* The name under which the journal lists a node that a roll has drained. The last release knows no such node, and ignores it. */
void roll_drain_name(const char *node, char out[TOPO_NAME_MAX]);

#endif
