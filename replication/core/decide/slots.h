/* What the replication slots of a cluster are for: their names, and who owns which. Pure.
 *
 * Every node that may become primary has
 *   - a slot for each other node, tanist_NODE;
 *   - one with its own name, which keeps the WAL that pg_rewind needs;
 *   - a copy of each physical slot that another program has on the primary, under the same name;
 *   - markers, which say which slots without our prefix tanist may change on that node. A marker is a slot that reserves no
 *     WAL. Its name has a hash for each marked slot. So it lasts exactly as long as the node's slots: over restarts of
 *     tanist and changes of the leader, but not over a rewind or a new copy. The primary has markers too, for the time
 *     when it is a replica. */
#ifndef TANIST_CORE_SLOTS_H
#define TANIST_CORE_SLOTS_H

#include "replication/core/observe/observe_slots.h"
#include "replication/core/observe/view.h"

#define SLOTS_PREFIX          "tanist_"
#define SLOTS_MARKER_PREFIX   "tanist_copies_"
#define SLOTS_WITHHELD_PREFIX "tanist_withheld_"
enum { SLOTS_MARK_LEN = 8, SLOTS_MARKS_PER_NAME = 6 };

/* "tanist_" and the node's name in PostgreSQL's slot alphabet (a-z 0-9 _); a changed or shortened name gets a hash
 * suffix so that two nodes never share a slot. out at least TOPO_NAME_MAX. */
void slots_name(const char *node_name, char out[TOPO_NAME_MAX]);

struct slots_policy {
    /* manage_slots. Without it, only replicas that tanist pointed at the primary have a slot of ours, and no slot of the
     * operator's is dropped. */
    bool manage;
    /* slot_keep_size; 0: no limit. */
    uint64_t keep_bytes;
    /* In maintenance slots are advanced, so that they fill no disk, and nothing else is changed. */
    bool advance_only;
    /* This member sees no leader, but one may have replaced the primary without its knowledge. Needs advance_only. */
    bool leaderless;
};

/* The input of all decisions about slots. It borrows the view and the lists. */
struct slots_look {
    const struct view *view;
    /* -1: none. */
    int primary;
    struct slots_policy policy;
    usec_t now;
    /* The nodes that are getting a new copy, or have just got one. */
    uint64_t copying;
    /* The replicas that were repointed since the primary's start. They may have streamed without their slot before. */
    uint64_t repointed;
    /* The last list of each node. */
    const struct observe_slots *of[TOPO_NODES_MAX];
    /* slots_name() of each node. */
    char names[TOPO_NODES_MAX][TOPO_NAME_MAX];
};

/* Sets the view and the names. The caller sets the rest. */
void slots_look_init(struct slots_look *l, const struct view *v);
/* Returns true if the node has given a list in its present role. It may be down by now. */
bool slots_known(const struct slots_look *l, int node);
/* Returns true if the configuration lets the node become primary. */
bool slots_promotable(const struct slots_look *l, int node);
/* Returns true if a failover may promote the node in place of `primary`. */
bool slots_may_succeed(const struct slots_look *l, int primary, int node);
/* Returns true if the node is remote and more than slot_keep_size behind. A slot cannot be advanced
 * while it is in use, so that node streams from the primary without one. */
bool slots_is_overdrawn(const struct slots_look *l, int node);
/* Returns true if the node answers and receives WAL of the primary's timeline. There must be a primary. */
bool slots_follows(const struct slots_look *l, int node);
/* Returns true if position a is in an earlier WAL segment than b. PostgreSQL keeps whole segments. */
bool slots_before(const struct observe_slots *list, lsn_t a, lsn_t b);

/* Returns the name (borrowed) of the slot by which `node` shall stream from `upstream`. A replica keeps a slot of the operator's
 * if the upstream has it, because that slot would otherwise be left unused. A remote replica does not,
 * because slot_keep_size bounds only the slots of tanist. */
const char *slots_choose(const struct slots_look *l, int node, int upstream);

/* Writes the name under which the primary, which began at `start`, withholds the node's slot. There must be a primary. */
void slots_withheld_name(const struct slots_look *l, int node, lsn_t start,
                         char out[TOPO_NAME_MAX]);
/* Returns that slot (borrowed) and sets *start, which may be NULL. Returns NULL if there is none, or the node has a slot again. */
const struct observe_slot *slots_find_withheld(const struct slots_look *l, int node, lsn_t *start);

enum slots_purpose {
    SLOTS_OTHER = 0, /* another program's */
    SLOTS_NODE,      /* ours, for another node */
    SLOTS_REWIND,    /* ours, with the name of the node that has it */
    SLOTS_MARKER,
    SLOTS_OBSOLETE, /* ours, for a node that is not configured */
    SLOTS_OPERATOR, /* the operator's, and a replica has it as primary_slot_name */
    SLOTS_REPLACED, /* the operator's, and marked as that of a node that does not name it now */
    SLOTS_COPY,     /* on a replica, marked: it follows the slot of that name on the primary */
    SLOTS_PURPOSE_NR
};

struct slots_use {
    enum slots_purpose purpose;
    /* The node that the slot is for, or -1. */
    int node;
};

/* Returns what slot s of node `on` is for. */
struct slots_use slots_use(const struct slots_look *l, int on, const struct observe_slot *s);
/* Returns true for the slot that PostgreSQL 19 makes and drops itself. Nobody else may create one of that name. */
bool slots_is_reserved(const struct observe_slot *s);
/* Returns true if s, a slot of the primary, is another program's and can be continued somewhere. */
bool slots_is_original(const struct slots_look *l, const struct observe_slot *s);

/* Returns the hash that stands in a marker for a slot: for a copy (node -1), or for the operator's slot of a node. */
uint32_t slots_mark(const struct slots_look *l, const char *slot, int node);
/* Returns true if a marker in the list has that hash. */
bool slots_marked(const struct observe_slots *list, uint32_t mark);

#endif
