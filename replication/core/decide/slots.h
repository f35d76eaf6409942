/* Physical slots for followers on the writer: what should be, what is, what to do. Pure.
 *
 * A follower's slot is made before the follower is pointed at a new writer. What is left behind on a former writer, or of a
 * node that is not configured any more, would keep WAL for ever: it is dropped when nobody uses it. Only slots with our
 * prefix are ever dropped. */
#ifndef TANIST_CORE_SLOTS_H
#define TANIST_CORE_SLOTS_H

#include "replication/core/observe/view.h"

#define SLOTS_PREFIX "tanist_"

/* "tanist_" and the node's name in PostgreSQL's slot alphabet (a-z 0-9 _); a changed or shortened name gets a hash
 * suffix so that two nodes never share a slot. out at least TOPO_NAME_MAX. */
void slots_name(const char *node_name, char out[TOPO_NAME_MAX]);

/* The slot by which a node shall stream: slots_name(), unless the node already streams from `primary` (-1: none) by a slot of
 * the operator's. That slot would be left unused, and keep WAL for ever. */
void slots_choose(const struct view *v, int node, int primary, char out[TOPO_NAME_MAX]);

enum slots_action { SLOTS_NONE = 0, SLOTS_CREATE, SLOTS_DROP };

struct slots_step {
    enum slots_action action;
    int for_node; /* -1 for a drop */
    char name[TOPO_NAME_MAX];
};

struct slots_plan {
    int n;
    struct slots_step steps[OBSERVE_SLOTS_MAX + TOPO_NODES_MAX];
};

/* Who shall have a slot on the node. On the writer: every other node of the configuration, but for replicas that stream
 * from it without the slot that is ours; on any other node: nobody, because we point replicas at writers only. */
uint64_t slots_followers(const struct view *v, int node, int writer);

/* followers: bit i for each node that shall have a slot on the writer. Drops inactive slots of ours that nobody needs. */
void slots_plan(const struct view *v, int writer, uint64_t followers,
                const struct observe_slots *actual, struct slots_plan *out);

/* Slots of a writer that are neither ours nor used by a node of the configuration: a change of the writer leaves them behind. */
void slots_of_others(const struct view *v, const struct observe_slots *slots,
                     struct observe_slots *out);
const struct observe_slot *slots_find(const struct observe_slots *slots, const char *name);

/* Slots on a node that are to be dropped, as many as are remembered; zeroed at first. */
enum { SLOTS_IDLE_MAX = 16 };
struct slots_idle {
    int n;
    struct {
        char name[TOPO_NAME_MAX];
        usec_t since;
    } slots[SLOTS_IDLE_MAX];
};
struct slots_look {
    const struct view *view;
    int node, writer;
    const struct observe_slots *slots; /* of the node */
};
/* One that nobody has used for SLOTS_IDLE_FOR, and nobody shall, on the writer or a replica that follows it; or NULL. */
#define SLOTS_IDLE_FOR (10 * USEC_PER_SEC) /* a follower that reconnects is back by then */
const char *slots_idle(struct slots_idle *idle, const struct slots_look *l, usec_t now);

#endif
