/* What a node needs to serve again, as the view shows it. Pure; private to node_repair.c, which
 * decides when node_command runs for it. */
#ifndef TANIST_CORE_NODE_NEED_H
#define TANIST_CORE_NODE_NEED_H

#include "node_repair.h"

enum node_need {
    NODE_NEED_NOTHING = 1,
    NODE_NEED_TIME, /* it is not clear yet, or it is not for node_command */
    NODE_NEED_PRIMARY,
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
    int primary;   /* the same if it is well and no run is under way; else -1 */
};

/* Returns the scene of a node. It borrows `f`. */
struct node_need_scene node_need_gather(const struct node_repair_facts *f, int node);
/* Notes in `r` how the node advances. Returns true if it streams. A primary must be announced. */
bool node_need_watch(struct node_repair *r, const struct node_need_scene *s);
/* Returns the need of the node. `streams` is what node_need_watch() has just returned. */
enum node_need node_need_of(const struct node_repair *r, const struct node_need_scene *s,
                            bool streams);

/* Returns true if the node was last seen on the primary's timeline, and not as a primary. */
bool node_need_on_timeline(const struct node_need_scene *s);
/* Returns true if the node's host answers without its server, so node_command will not take long. */
bool node_need_refuses(const struct view_node *n);
/* Returns true if commits would wait without the node. The primary must be well. */
bool node_need_in_quorum(const struct node_need_scene *s);

#endif
