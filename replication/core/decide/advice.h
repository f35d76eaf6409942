/* What is wrong with a cluster, and what an operator can do about it: one sentence for the facts of the view. Pure.
 *
 * Rule: nobody is told to promote, stop or take back a node unless the facts prove that it is safe. A node that does not
 * answer may be the primary, and so may one that the configuration lacks. */
#ifndef TANIST_CORE_ADVICE_H
#define TANIST_CORE_ADVICE_H

#include "decide.h"
#include "planned.h"

enum advice_id {
    ADVICE_NONE = 0, /* all is well, or tanist does by itself what there is to do */
    ADVICE_WAIT,
    /* A node is not what it should be. */
    ADVICE_SILENT_ALL, /* nobody answers */
    ADVICE_SILENT,
    ADVICE_LOGIN,
    ADVICE_RIGHTS,
    ADVICE_FULL,
    ADVICE_STARTING,
    ADVICE_BROKEN,
    ADVICE_ANEW, /* the primary has another system identifier: initdb, pg_upgrade */
    /* No primary is known. */
    ADVICE_FORGOTTEN,    /* the last one is not in the configuration */
    ADVICE_SENDER,       /* a replica receives from a node that is not in the configuration */
    ADVICE_ALL_REPLICAS, /* and nothing shows where their primary is */
    ADVICE_HEADLESS,     /* they are replicas of each other */
    ADVICE_SEVERAL,
    ADVICE_MIXED,
    ADVICE_OLD,
    /* The primary is known. */
    ADVICE_CUT_OFF,
    ADVICE_PAUSED,
    ADVICE_RESUMED,
    ADVICE_COMMAND, /* down, and only a command starts a failover */
    ADVICE_FOLLOW,  /* down, and another manager changes the cluster */
    ADVICE_QUORUM,
    ADVICE_UNPROTECTED,
    ADVICE_NO_CANDIDATE,
    ADVICE_NODE_COMMAND, /* down, and node_command starts it */
    ADVICE_DEMOTED,
    ADVICE_NOT_LEADER,
    ADVICE_REFILLING,
    ADVICE_CLOCK_JUMP,
    ADVICE_STALLED,
    ADVICE_SUPERSEDED,
    ADVICE_NO_ADDRESS,
    ADVICE_FOUND_PRIMARY,
    ADVICE_DAMAGED,
    ADVICE_TIMELINE_UNKNOWN,
    ADVICE_RESTORED,
    ADVICE_TARGET_BEHIND,
    ADVICE_NR
};

struct advice_facts {
    const struct view *view;
    const struct decide_memory *memory;
    const struct decision *decision;
    enum failover_mode mode;
    enum planned_state planned;
    bool starts_primary; /* node_command is starting the primary, or will try again */
};

struct advice {
    enum advice_id id;
    int node, other; /* that it is about; -1 */
    char address[TOPO_HOST_MAX + 8];
    char name[TOPO_NAME_MAX]; /* of a node that is not in the view */
};

struct advice advise(const struct advice_facts *f);
/* "pg1 does not answer and may be the primary: start it, ..."; empty for ADVICE_NONE. */
void advice_text(const struct view *v, const struct advice *a, char *out, size_t cap);
const char *advice_name(enum advice_id id);

#endif
