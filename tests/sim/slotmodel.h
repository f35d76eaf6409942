/* Replication slots in the simulator: positions, checkpoints, a program that streams by its own slot, and the rules for them.
 * Which nodes have a slot on a node is in sim_node.slots. */
#ifndef TANIST_SIM_SLOTMODEL_H
#define TANIST_SIM_SLOTMODEL_H

#include "replication/core/decide/slots_plan.h"
#include "event.h"

enum { SIM_SLOT_NODES = 7, SIM_NAMED_SLOTS = 16 };

struct sim;

struct sim_slot {
    /* Empty: free. Not set for the slots of nodes. */
    char name[TOPO_NAME_MAX];
    lsn_t lsn;
    bool xmin, logical;
    /* The node of a withheld slot. */
    int withheld_from;
};

struct sim_node_slots {
    /* The last checkpoint or restartpoint, and the one before. */
    lsn_t redo, previous_redo;
    struct sim_slot of_node[SIM_SLOT_NODES], named[SIM_NAMED_SLOTS];
    char standby_slots[OBSERVE_STANDBY_SLOTS_MAX];
};

struct sim_slots {
    struct sim_node_slots on[SIM_SLOT_NODES];
    usec_t checkpoint_at;
    /* The highest checkpoint of any primary, and the highest position that the program has confirmed. */
    lsn_t checkpoint_max, client_max;
};

void sim_slots_init(struct sim *s);
/* Lets time pass: checkpoints, and the clients of slots. */
void sim_slots_step(struct sim *s);
/* Node i was rewound to `source`, or copied from it. */
void sim_slots_wipe(struct sim *s, int i, int source);
void sim_slots_observe(const struct sim *s, int i, struct observe_slots *out);
/* A plan arrives at node i. */
void sim_slots_apply(struct sim *s, int i, const struct slots_plan *plan);
/* Returns what is still wrong with the slots of node i while w is the primary; or NULL. */
const char *sim_slots_unsettled(const struct sim *s, int i, int w);

#endif
