/* The repair planner: what a node needs to serve again, as the view shows it. Pure.
 *
 * A fix is what tanist does by SQL or by rejoin_command, and cluster_action.c runs it. A need is
 * what takes node_command, and node_repair.c decides when that runs. */
#ifndef TANIST_CORE_NODE_NEED_H
#define TANIST_CORE_NODE_NEED_H

#include "node_repair.h"

enum node_fix {
    NODE_FIX_NONE = 0,
    NODE_FIX_UNFENCE,       /* the primary still has a fence of tanist's */
    NODE_FIX_FENCE,         /* a former primary accepts writes */
    NODE_FIX_REJOIN,        /* rejoin_command runs; without one, the log has the commands */
    NODE_FIX_REPOINT,       /* a replica gets its slot, and is pointed at node_need_upstream() */
    NODE_FIX_WITNESS,       /* a replica's wal_receiver_timeout is lowered */
    NODE_FIX_RESET_WITNESS, /* a new primary's lowered wal_receiver_timeout is reset */
    NODE_FIX_NR
};

/* Decides about one node between failovers, outside of maintenance, and notes the result in `r` as
 * begun. Its primary is decision->kept. */
enum node_fix node_need_fix(struct node_repair *r, const struct node_repair_facts *f, int node);
/* Returns the node from which a replica shall stream, or -1 if that is open. decision->kept must be a node. */
int node_need_upstream(const struct node_repair *r, const struct node_repair_facts *f, int node);
/* Delays the fixes of a replica, so that the effect of a failover's actions can show first. */
void node_need_pause(struct node_repair *r, const struct view_node *n, usec_t now);
/* Ends the long pauses between fixes, because a reload may have mended their cause. */
void node_need_reload(struct node_repair *r);

/* ---- for node_repair.c ---- */

enum node_need {
    NODE_NEED_NOTHING = 1,
    NODE_NEED_TIME, /* it is not clear yet, or it is not for node_command */
    NODE_NEED_PRIMARY,
    NODE_NEED_STATUS, /* its disk may show that it has never followed the primary */
    NODE_NEED_START_REPLICA,
    NODE_NEED_START_PRIMARY,
    NODE_NEED_REWIND,
    NODE_NEED_COPY,    /* HISTORY_DIVERGED */
    NODE_NEED_OPERATOR /* a rewind of a node that is protected */
};

/* What the rules look at, gathered once. */
struct node_need_scene {
    const struct node_repair_facts *f;
    int node;
    const struct view_node *n;
    int announced; /* -1: no primary is known */
    int kept;      /* the node that stays the primary, if it is well and no run is under way */
    int primary;   /* the announced node, if it is kept and on its timeline; else -1 */
};

/* Returns the scene of a node. It borrows `f`. */
struct node_need_scene node_need_gather(const struct node_repair_facts *f, int node);
/* Notes in `r` how the node advances. Returns true if it streams. A primary must be announced. */
bool node_need_watch(struct node_repair *r, const struct node_need_scene *s);
/* Returns the need of the node. `streams` is what node_need_watch() has just returned. */
enum node_need node_need_of(const struct node_repair *r, const struct node_need_scene *s,
                            bool streams);

/* Returns true if proof.h lets the node follow or be overwritten, once the memory is stored. */
bool node_need_may(const struct node_need_scene *s, enum proof_verb verb, enum proof_data data);
/* Returns what a rewind of the node would replace. */
enum proof_data node_need_data(const struct node_repair *r);
/* Returns true if the node was last seen on the primary's timeline, and not as a primary. */
bool node_need_on_timeline(const struct node_need_scene *s);
/* Returns true if the node's host answers without its server, so node_command will not take long. */
bool node_need_refuses(const struct view_node *n);
/* Returns true if the node is a writable primary at a standby site, which an aborted move has promoted or the operator has given up. */
bool node_need_far_fence(const struct node_repair *r, const struct node_need_scene *s);
/* Returns true if commits would wait without the node. The primary must be well. */
bool node_need_in_quorum(const struct node_need_scene *s);

#endif
