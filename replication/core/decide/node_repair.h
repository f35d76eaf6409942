/* What node_command has to do so that a node serves again: start, rewind or rebuild. Pure.
 *
 *     NONE -> STARTING or REWINDING -> CATCHING_UP -> NONE
 *                 |-> RETRYING -> STARTING, REWINDING or NEEDS_REBUILD
 *                 `-> NEEDS_REBUILD
 *     REBUILD_DUE -> STOPPING -> REBUILD_DUE -> CLONING -> CATCHING_UP -> DISCARDING -> NONE
 *
 * Nothing here is journaled. Every action can be repeated, so a zeroed state goes on from the view.
 *
 * The shipped program asks the primary itself before it changes data, so a late call of a former
 * leader is refused. */
#ifndef TANIST_CORE_NODE_REPAIR_H
#define TANIST_CORE_NODE_REPAIR_H

#include "node_report.h"
#include "proof.h"

enum node_repair_state {
    NODE_REPAIR_NONE = 0,
    NODE_REPAIR_LEFT_ALONE,
    NODE_REPAIR_WAITING,
    NODE_REPAIR_HOOK,
    NODE_REPAIR_PROTECTED,
    NODE_REPAIR_STARTING,
    NODE_REPAIR_REWINDING,
    NODE_REPAIR_CATCHING_UP,
    NODE_REPAIR_RETRYING,
    NODE_REPAIR_NEEDS_REBUILD,
    NODE_REPAIR_REBUILD_DUE,
    NODE_REPAIR_STOPPING,
    NODE_REPAIR_CLONING,
    NODE_REPAIR_DISCARDING,
    NODE_REPAIR_NR
};

/* Of one node. Zeroed at first, and when another member leads. */
struct node_repair {
    enum node_repair_state state;
    enum node_action action; /* under way, or the last one */
    enum node_result result; /* of it; 0 while it runs */
    usec_t began_at, ended_at;
    char error[ERR_TEXT_MAX];

    /* Since the node streamed last, or the primary's timeline became this one. */
    uint32_t timeline;
    int tries, rewinds, copies;
    /* Rewinds that have failed or left the node diverged, although nothing was out of reach. */
    int futile;
    usec_t not_before, copy_not_before;

    /* Its position and when that last advanced; since when its history is not the primary's. */
    lsn_t position;
    usec_t moved_at, diverged_at;
    /* Since when it is pointed at the primary or its relay, and does not stream. */
    usec_t silent_at;
    /* Since when its site, a standby site, has no relay. */
    usec_t no_relay_at;
    /* The earliest times of the next fixes (node_need.h). */
    usec_t sql_not_before, witness_not_before, reset_not_before, rejoin_not_before;
    bool rejoin_failed; /* the last rejoin_command did, and the node has not streamed since */
    enum { OLD_DATA_UNKNOWN = 0, OLD_DATA_NONE, OLD_DATA_POSSIBLE } old_data;
    bool copied;   /* the last rebuild has made its copy */
    bool in_place; /* an operator has ordered that it removes the old data first */
    /* What the rewind or the rebuild that was begun last replaces. */
    enum proof_data data;
    /* Why it has failed. A node that was never stopped has no `error` a moment later. */
    char rebuild_error[ERR_TEXT_MAX];
};

enum node_repair_run {
    NODE_REPAIR_NO_RUN = 0,
    NODE_REPAIR_RUN_WAITS, /* a failover waits for a candidate */
    NODE_REPAIR_RUN_WORKS  /* any other step of a failover or switchover */
};

/* As the leader knows them, outside of follow mode. */
struct node_repair_facts {
    const struct view *view;
    const struct decide_memory *memory;
    const struct decision *decision; /* of this moment; not looked at during a run */
    struct quorum_policy quorum;
    enum node_repair_run run;
    bool hands_off; /* maintenance or a pause */
    bool automatic_rebuild, has_node_command, has_rejoin_command;
    uint64_t busy;   /* bit i: a hook, a command or a statement works on node i */
    uint64_t fixing; /* the same without node_command, which no fence may wait for */
    /* Nodes of `fixing` that may be repointed all the same. */
    uint64_t repointable;
    /* The last run has told these nodes to promote, and has ended without seeing it. */
    uint64_t unseen_targets;

    /* Only node_need_fix() looks at these. */
    int published;    /* the writer of the newest snapshot, or -1 */
    bool interrupted; /* an earlier process ended within a failover */
    /* Replicas that lack their name in the quorum, or their slot. */
    uint64_t misconfigured;
    const char *detached_host; /* in the primary_conninfo of a replica that tanist has detached */
    usec_t receiver_timeout;   /* the longest that a replica may have; 0: any */
    /* The configured value of tanist's setting receiver_timeout, even in a failover mode in which
     * the field above is 0. */
    usec_t configured_receiver_timeout;

    usec_t now;
};

struct node_repair_step {
    enum node_action action; /* to be started now, and its end reported */
    int primary;             /* for it; -1: none */
    uint32_t timeline;       /* the newest one that the node may be on */
    bool gives_up;           /* rewinds do not help, so the node has begun to need a rebuild */
    const char *cancel;      /* why the action under way must be ended, or NULL */
};

/* Decides about one node, at every tick. */
struct node_repair_step node_repair_next(struct node_repair *r, const struct node_repair_facts *f,
                                         int node);
/* Takes the end of the action that node_repair_next() asked for. `error` is "" if it is done. */
void node_repair_ended(struct node_repair *r, enum node_result result, const char *error,
                       usec_t now);
/* Returns true between these two calls. */
bool node_repair_running(const struct node_repair *r);
/* Returns true while the node is being started as the primary. No failover may begin then, or
 * there would be two primaries. It holds for half a minute at most. */
bool node_repair_starts_primary(const struct node_repair *r, usec_t now);

/* An operator wants a new copy of the node. Returns ERR_REFUSED and why, if it cannot be made. */
int node_repair_rebuild(struct node_repair *r, const struct node_repair_facts *f, int node,
                        struct err *e) MUST_CHECK;
/* Does the same for a copy that removes the old data first. A rebuild under way stays as it is. */
int node_repair_rebuild_in_place(struct node_repair *r, const struct node_repair_facts *f, int node,
                                 struct err *e) MUST_CHECK;
/* Returns true from then until the copy is made or has failed. */
bool node_repair_rebuilding(const struct node_repair *r);
/* Returns why the last rebuild has failed (borrowed), or NULL. The first refusals to discard the old data yet are no failure. */
const char *node_repair_rebuild_error(const struct node_repair *r);

/* Returns the state for status and the log. A discard after another leader's copy is not shown,
 * because mostly there was no copy. */
enum node_repair_state node_repair_shown(const struct node_repair *r);
/* Return a token (NULL for NODE_REPAIR_NONE), and a sentence without its subject. */
const char *node_repair_name(enum node_repair_state s);
const char *node_repair_text(enum node_repair_state s);

#endif
