/* Decides which replicas may be promoted, and ranks them. This module does no I/O.
 *
 * The ranking is by timeline history, then WAL position, undelayed replay, merit, weight and name.
 * Merit is collations equal to the primary's, no objections (objection.h), ready logical slots and
 * priority. A replica with more merit is preferred to the first in rank if it can fetch the WAL that
 * it lacks. */
#ifndef TANIST_CORE_CANDIDATE_H
#define TANIST_CORE_CANDIDATE_H

#include "replication/core/observe/view.h"

enum candidate_reason {
    CANDIDATE_OK = 0,
    CANDIDATE_IS_WRITER, /* the present or old writer itself */
    CANDIDATE_EXCLUDED,  /* a promotion of it failed in this run */
    CANDIDATE_UNKNOWN,   /* never observed */
    CANDIDATE_DOWN,      /* down or suspect now */
    CANDIDATE_NOT_REPLICA,
    CANDIDATE_FOREIGN,        /* another system identifier */
    CANDIDATE_TIMELINE,       /* still on an older one than the cluster */
    CANDIDATE_REFILLING,      /* has not received again what it replayed on an older timeline */
    CANDIDATE_LAG,            /* lacks more than failover_max_lag of the last known position */
    CANDIDATE_NOT_PROMOTABLE, /* promotable = off */
    CANDIDATE_DELAYED,        /* recovery_min_apply_delay: it is there to be late */
    CANDIDATE_DRAINED,
    CANDIDATE_VERSION,     /* older than PostgreSQL 13 */
    CANDIDATE_NOT_NAMED,   /* the operator named another node */
    CANDIDATE_NOT_REVOKED, /* quorum mode: it was not cut off the old writer in this run */
    CANDIDATE_LIMITS, /* max_connections or the like is below the primary's: a promotion ends it */
    CANDIDATE_PAUSED, /* the same may be why its replay is paused: the primary was never seen */
    CANDIDATE_NO_ALTER_SYSTEM,
    CANDIDATE_NO_PROMOTE,
    CANDIDATE_NOT_STREAMING, /* the primary runs, and the replica receives nothing of it */
    CANDIDATE_BEHIND,        /* switchover: its replay did not keep up */
    CANDIDATE_FOUND,         /* one address of a name with discover = on */
    CANDIDATE_BARRED,        /* tanist cannot log in anew, or lacks rights (candidate_bar) */
    CANDIDATE_FORKED,        /* on a later timeline, and may lack too much of the primary's */
    CANDIDATE_REMOTE,        /* at a standby site, and not named */
    CANDIDATE_BELOW_MINIMUM, /* minimum_lsn.h */
    /* The replica reports an older timeline, but may be on the newest (replica_timeline.h). */
    CANDIDATE_TIMELINE_UNKNOWN,
    /* The replica's collation versions differ from the primary's, and the operator has not named it. */
    CANDIDATE_COLLATION,
    /* Another node may still carry out an order to promote (promotion_order.h). */
    CANDIDATE_SECOND,
    CANDIDATE_NR
};

/* A node that lacks more WAL than the most advanced candidate by this is not preferred: clients wait while it fetches. */
#define CANDIDATE_FETCH_MAX (UINT64_C(64) << 20)

struct candidate_rules {
    uint64_t system_identifier; /* 0: any */
    uint32_t timeline;          /* of the last writer; 0: the newest among the replicas */
    lsn_t writer_lsn;           /* last known flush position of the writer; 0: unknown, no bound */
    int writer;                 /* node that may not be chosen; -1 none */
    int named;                  /* only this one; -1 any */
    uint64_t excluded;          /* bit i: node i */
    uint64_t only;              /* bit i: node i may be chosen; 0: any */
    uint64_t stopped;           /* bit i: the run has stopped the WAL receiver of node i */
    uint64_t level;             /* switchover, bit i: node i keeps up (prepare.h); 0: not known */
    uint64_t max_lag;           /* failover_max_lag in bytes */
    bool accept_loss;           /* the operator needs no proof that every commit is there */
    bool force;                 /* nor do max_lag and a living primary count */
    bool
        will_catch_up; /* switchover: the writer lives and the candidate will get the rest; max_lag does not apply */
    /* The ranking is for the case that the primary is down, even if it answers now. */
    bool as_if_down;
    /* The operator has named a node, although this ranking is of all. */
    bool has_named;
    /* These remote nodes may be chosen, besides the named one. */
    uint64_t remote;
    /* A node that would have to fetch WAL from another one is not preferred. */
    bool no_fetch;
    /* The result of minimum_lsn_unmet(). It does not apply to a switchover, or with accept_loss. */
    uint64_t below_minimum;
};

struct candidate_list {
    int n;                                        /* eligible */
    int order[TOPO_NODES_MAX];                    /* best first */
    enum candidate_reason reason[TOPO_NODES_MAX]; /* for each node of the view */
    uint64_t missing[TOPO_NODES_MAX];             /* bytes behind writer_lsn */
    /* The node to promote, once it has all WAL of `source`; -1 if n is 0. Its reason may be CANDIDATE_LAG. */
    int preferred;
    /* The most advanced node that is a candidate, or that is barred only from its own promotion. */
    int source;
};

/* Fills *out. Returns out->source, which is -1 if there is no candidate. */
int candidate_rank(const struct view *v, const struct candidate_rules *r,
                   struct candidate_list *out);
/* Takes these nodes out of a ranking. A failover that runs already finds that out by trying. */
void candidate_bar(struct candidate_list *list, uint64_t nodes);
/* Compares what speaks for two nodes apart from their WAL: negative when x is better. */
int candidate_compare_merit(const struct view_node *x, const struct view_node *y);
/* < 0 when a is better than b; never 0 for a != b. Both eligible. */
int candidate_compare(const struct view *v, int a, int b);

const char *candidate_reason_text(enum candidate_reason r);

struct strbuf;

/* Appends the name and the reason of each node but `primary`, separated by semicolons. The list must be a ranking of v. */
void candidate_reasons(const struct view *v, const struct candidate_list *list, int primary,
                       struct strbuf *out);

#endif
