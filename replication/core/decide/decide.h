/* From the whole view to a verdict: who is the writer, is a failover due, and what shall be published. Pure.
 *
 *   decide():          (view, memory, policy, authority) -> verdict, writer, start a failover or not
 *   decide_topology(): (view, memory, previous snapshot, chosen writer) -> next snapshot
 *
 * Memory is what the journal keeps over restarts. Rule of trust: what we (or an older run) announced wins over what a
 * node says of itself; a primary that is not the announced writer serves nothing until it is shown to be its successor. */
#ifndef TANIST_CORE_DECIDE_H
#define TANIST_CORE_DECIDE_H

#include "candidate.h"
#include "quorum.h"
#include "replication/core/observe/view.h"

enum authority { AUTHORITY_UNKNOWN = 0, AUTHORITY_HELD, AUTHORITY_LOST, AUTHORITY_NR };

enum failover_mode { FAILOVER_AUTOMATIC = 1, FAILOVER_MANUAL, FAILOVER_FOLLOW, FAILOVER_MODE_NR };

/* The states of failover/failover.h. Decisions read the journaled one. */
enum failover_state {
    FAILOVER_STEADY = 1,
    FAILOVER_HOLDING,
    FAILOVER_REVOKING, /* soft-fence the old writer and stop the receivers: quorum mode counts them, else best effort */
    FAILOVER_CHOOSING,
    FAILOVER_CATCHUP,
    FAILOVER_PROMOTING,
    FAILOVER_ANNOUNCING,
    FAILOVER_REPOINTING,
    FAILOVER_WAITING,
    FAILOVER_ABORTING,
    FAILOVER_STATE_NR
};

enum failover_kind {
    FAILOVER_KIND_NONE = 0,
    FAILOVER_UNPLANNED,
    FAILOVER_SWITCHOVER,
    FAILOVER_KIND_NR
};

struct decide_policy {
    enum failover_mode mode;
    uint64_t failover_max_lag; /* bytes */
    struct quorum_policy quorum;
    bool planned;    /* work on the writer is under way (planned.h): its silence is no failure */
    bool deliberate; /* the operator works on the nodes, and may restore the writer (history.h) */
    /* The operator has paused writes (tanist hold). No node is promoted then, not even to finish an
     * interrupted switchover. */
    bool on_hold;
    /* The last failover ended so recently that no automatic failover may start. */
    bool too_soon;
    /* The script in the setting node_command is starting the primary, so no automatic failover may
     * start. */
    bool starting;
    /* A rolling restart makes writes wait at present. */
    bool roll_holds;
    /* An interrupted failover or switchover may have left the primary read-only, and tanist is
     * going to make it writable again. */
    bool unfencing;
    /* There are members, which may serve the primary while none of them leads. */
    bool coordinated;
    /* No node answers this member, while another member has no doubt about the published primary. */
    bool is_blind;
    /* The nodes whose site may have taken over, because its etcd is silent. */
    uint64_t unconfirmed;
    /* A replica vetoes when its last message of the writer is at most this old, clients when its last answer is. More
     * than the pause between two messages that the replicas ask for themselves (half of wal_receiver_timeout). */
    usec_t veto_fresh;
};

void decide_policy_default(struct decide_policy *p); /* manual, 1MB, 2s */

/* What history.h has found about a node. */
struct history_mark {
    char node[TOPO_NAME_MAX];
    enum node_history history;
    /* HISTORY_DIVERGED: where the WAL that it had then ends. HISTORY_PROMOTED: where it has left the primary's timeline, or 0. */
    lsn_t lsn;
    /* The meaning depends on `history`, and the value is 0 for the kinds that are not listed:
     * - HISTORY_ABANDONED: the site that took over had this timeline up to `lsn`.
     * - HISTORY_PROMOTED: the node has left this timeline at `lsn`. Without an `lsn`, a failover told it to
     *   promote, and it then became unreachable. The value stays if a restart of the primary makes that mark
     *   HISTORY_DIVERGED.
     * - HISTORY_UNCOMPARED: the primary has restarted on this timeline; 0 if that is not
     *   recorded. */
    uint32_t timeline;
};

/* Survives restarts in the journal. Zeroed: a first start. */
struct decide_memory {
    uint64_t epoch; /* highest ever journaled; every new epoch is above it */
    uint64_t system_identifier;
    uint32_t timeline; /* of the announced writer */
    lsn_t writer_lsn;  /* last known flush position of it, for loss reports */
    /* The value of writer_lsn before decide_raise_lsn() first raised it; 0 if it was not raised. */
    lsn_t admitted_lsn;
    char writer[TOPO_NAME_MAX]; /* announced; stays while there is none. Empty: never one */
    char fenced[TOPO_NAME_MAX]; /* carries, or may carry, our soft fence; empty: none */
    char target[TOPO_NAME_MAX]; /* being promoted; empty: none */
    char demoted
        [TOPO_NAME_MAX]; /* a writer that was told to become a replica, and may do so late; empty: none */
    int step;            /* enum failover_state when journaled; 0 is steady */
    int kind;            /* enum failover_kind of the run under way; 0 none */
    int64_t
        writer_start; /* start of the writer's postmaster when it was last admitted; 0 unknown */
    /* The start time of a later postmaster of the primary, for which `marks` already lists every
     * node whose WAL is yet to be compared with the primary's. It is journaled with them, because a
     * new leader could not repeat the comparison of a replica that has been promoted since. */
    int64_t judged_start;
    struct quorum_record quorum; /* of the announced writer */
    struct quorum_record plan;   /* of `target`, in force there before it is promoted */
    int n_marks;
    struct history_mark marks[TOPO_NODES_MAX];
};

enum decide_verdict {
    DECIDE_STEADY = 1,  /* the announced writer serves */
    DECIDE_SUSPECT,     /* it does not answer, not yet down: keep it */
    DECIDE_DISCOVERED,  /* first writer, nothing remembered */
    DECIDE_SUCCEEDED,   /* somebody else promoted another node and the others follow it: adopt it */
    DECIDE_FAILOVER,    /* the writer is down: start a failover */
    DECIDE_DOWN_VETOED, /* a replica still hears the writer: keep it */
    DECIDE_DOWN_MANUAL, /* down, and mode is manual or follow: hold, wait for an operator, the writer or a successor */
    DECIDE_DOWN_PLANNED, /* down during planned work: no failover by itself */
    DECIDE_DOWN_QUORUM,  /* down, and too few members can be revoked: promoting could lose writes */
    DECIDE_DOWN_TOO_SOON, /* the primary is down, but the last failover is too recent for another */
    DECIDE_DOWN_STARTING, /* the primary is down, but the node_command script is starting it */
    DECIDE_REFILLING,     /* the writer restarted: clients wait until its quorum has its position */
    DECIDE_DOWN_NO_CANDIDATE, /* down, nobody is eligible (see candidates) */
    DECIDE_DEMOTED,           /* the announced writer is a replica now and nobody succeeded it */
    DECIDE_NOT_LEADER,        /* Patroni forbids writes to the primary (patroni.h) */
    DECIDE_NONE,              /* no primary seen yet */
    DECIDE_MANY,              /* several primaries and no rule picks one */
    DECIDE_MIXED, /* as many nodes of one cluster as of another, and nothing says which is meant */
    DECIDE_FENCED, /* only primaries that may not serve (old timeline, same timeline as the announced writer) */
    DECIDE_TILT,         /* time jumped: as before */
    DECIDE_NO_AUTHORITY, /* as before */
    DECIDE_SUPERSEDED, /* follow mode: a newer timeline exists, and its primary cannot be adopted yet */
    DECIDE_CONFLICT, /* the primary lacks acknowledged WAL, and no failover can start (history.h) */
    DECIDE_NR
};

struct decision {
    enum decide_verdict verdict;
    int writer;   /* to publish; TOPO_NO_WRITER */
    bool holding; /* clients wait for a writer (false: fail them at once) */
    /* Writes wait, and the published topology has no primary, even if `writer` names a node. The
     * cause is a hold by the operator, a rolling restart, or a primary that is still read-only
     * after an interrupted failover. */
    bool paused;
    int kept; /* whom replicas shall follow: the writer, or the one that is refilling; -1 nobody */
    bool start;                       /* start failover_start(..., FAILOVER kind) */
    int vetoed_by;                    /* node, or -1 */
    uint64_t fenced;                  /* bit i: a primary that may not serve */
    struct candidate_list candidates; /* filled when the writer is down */
};

/* Decides which node is the primary and whether a failover starts. The caller applies *out as it
 * is. Do not call this while a failover runs, because the failover's state machine decides then.
 * `prev` is the topology that was published last. Its primary is kept after a clock jump
 * (DECIDE_TILT) and while this process may not decide (DECIDE_NO_AUTHORITY). */
void decide(const struct view *v, const struct decide_memory *m, const struct decide_policy *p,
            enum authority a, const struct topology *prev, usec_t now, struct decision *out);

/* The next snapshot: nodes from the view, epoch above prev and memory when rules changed (else prev's), version + 1.
 * Returns true if the epoch moved (journal it before publishing). out may not be prev. */
struct decide_publish {
    int writer; /* TOPO_NO_WRITER */
    bool holding;
    /* Another tanist process has announced a primary on the timeline in decide_memory. Primaries on
     * earlier timelines are then published as deposed, which ends their transactions. */
    bool announced;
    /* A failover or a hold needs the old primary's transactions ended, also if that node is only silent. */
    bool replacing;
    uint64_t epoch_min; /* the epoch is at least this: it moves if it must; 0: no wish */
    usec_t now;
    usec_t began; /* of the daemon: what it finds in good order soon after has not been away */
};
bool decide_topology(const struct view *v, const struct decide_memory *m,
                     const struct topology *prev, const struct decide_publish *what,
                     struct topology *out);

/* Quorum mode: the announced writer is back, while an interrupted run told a node to promote, which has not been seen to.
 * Before replicas follow the writer again that node's title must be gone from the journal. True when m changed: journal
 * it, and do nothing else unless that worked. */
bool decide_abandon(struct decide_memory *m, const struct view *v, const struct decision *d);

/* Returns the system identifier that most configured nodes have; 0 if none was seen, or two have equal numbers. A cluster with only
 * found nodes has the one that all of them agree on. */
uint64_t decide_common_identifier(const struct view *v);

/* Returns the node that vetoes a failover, or -1: a replica that still receives from the writer, or the writer if clients or another
 * member still get its answers. */
int decide_veto(const struct view *v, int writer, const struct decide_policy *p, usec_t now);

/* A node that was last seen on a timeline that descends from the writer's, a primary if there is one; -1 if there is none. A
 * newer timeline whose history is not known counts. Nothing supersedes the writer of a managed service. */
int decide_superseder(const struct view *v, int writer);

/* Memory after `t` (with its epoch) is to be published: journal this first. */
void decide_remember(struct decide_memory *m, const struct topology *t);
/* Makes `node` the primary of m, at this position, and ends the run that m records. */
void decide_remember_primary(struct decide_memory *m, const char *node, uint32_t timeline,
                             lsn_t lsn);
/* Sets writer_lsn to a position that the primary had under a postmaster which tanist has checked
 * for lost WAL and admitted for writes. */
void decide_set_lsn(struct decide_memory *m, lsn_t lsn);
/* Raises writer_lsn to a position that may come from an unchecked postmaster of the primary, even
 * one that was started from a disk snapshot. A failover measures its candidates against that
 * position, but the check for diverged replicas does not use it. */
void decide_raise_lsn(struct decide_memory *m, lsn_t lsn);
/* Returns the primary's last known position under a postmaster that tanist has admitted for writes,
 * without the effect of decide_raise_lsn(). */
lsn_t decide_admitted_lsn(const struct decide_memory *m);

const char *decide_verdict_name(enum decide_verdict v);
const char *decide_verdict_text(enum decide_verdict v);

#endif
