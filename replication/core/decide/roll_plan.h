/* The order in which `tanist roll` restarts the nodes. Pure.
 *
 * A replica needs each of the five limits (OBSERVE_LIMITS) at least as high as the primary has written it into the WAL. With a lower
 * one it pauses its replay, and it does not start. So a higher value goes to the replicas first. A lower one goes to the primary
 * first, and no switchover can bring it there, because no replica can start with it. Source: CheckRequiredParameterValues in xlog.c. */
#ifndef TANIST_CORE_ROLL_PLAN_H
#define TANIST_CORE_ROLL_PLAN_H

#include "quorum.h"
#include "replication/base/err.h"

struct strbuf;

/* One row with one text: the limits that the server will have after a restart. */
extern const char ROLL_LIMITS_SQL[];

struct roll_limits {
    bool known;
    /* The query has not reached the node, or its answer was lost. */
    bool unanswered;
    uint32_t next[OBSERVE_LIMITS];
};

/* Takes the answer to ROLL_LIMITS_SQL. out->known is false if it is not understood. */
void roll_plan_parse_limits(const char *text, struct roll_limits *out);

struct roll_facts {
    const struct view *view;
    /* It serves. */
    int primary;
    const struct quorum_policy *quorum;
    /* One for each node of the view. */
    const struct roll_limits *limits;
    /* Why the primary must not be switched over; NULL: it may be. */
    const char *no_switchover;
};

enum roll_order {
    /* The replicas, then a switchover, which restarts the old primary. */
    ROLL_SWITCHOVER = 1,
    /* The primary is restarted in place while writes are held, after or before the replicas. */
    ROLL_PRIMARY_LAST,
    ROLL_PRIMARY_FIRST,
};

/* Sets of nodes have bit i for node i of the view. */
struct roll_plan {
    enum roll_order order;
    int primary;
    int n;
    int nodes[TOPO_NODES_MAX];
    /* ROLL_SWITCHOVER: the node to promote. */
    int target;
    /* Drained nodes that do not answer, and delayed replicas that cannot start with their lower limits yet. */
    uint64_t absent, too_late;
    /* These nodes of standby sites are left out, because they do not keep up. */
    uint64_t remote;
    /* Replicas that pause their replay between the primary's restart and their own. */
    uint64_t pausing;
    /* Quorum mode: the replicas can form a quorum; and these are needed for it, so that it has to yield. */
    bool counted;
    uint64_t needed;
    /* So many replicas must be members of the quorum before the first restart. */
    int min_members;
};

/* Returns 0, or ERR_REFUSED with what to do first. */
int roll_plan_make(const struct roll_facts *f, struct roll_plan *out, struct err *e) MUST_CHECK;
/* Appends the plan for people. f is what it was made of. */
void roll_plan_text(const struct roll_facts *f, const struct roll_plan *p, struct strbuf *b);
/* Returns true if one of the limits may change with the next start of the server. */
bool roll_plan_limit_is_pending(const struct observation *o);
/* Returns true if the replica has paused its replay for a limit that is too low, which its restart ends. */
bool roll_plan_outgrown(const struct view_node *n);

#endif
