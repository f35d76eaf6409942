/* Quorum mode: which replicas must confirm a commit, and how many of them must be revoked before another node may be
 * promoted. Pure; the record is part of what the journal keeps.
 *
 * A configuration is "ANY k (S)". A commit that was acknowledged under it is on k of the n members of S, so any n-k+1
 * members contain one that has it: revoking so many of them stops the old primary from acknowledging and leaves nothing
 * behind. While a change is under way every configuration that may still be in force is in the record, and a promotion
 * must satisfy each of them. So a change is safe in either direction at any moment; the older ones are dropped when k
 * members of the newest have all that was ever acknowledged under them (a new member counts only after it caught up).
 *
 * A configuration with k = 0 is "open": commits were acknowledged without a quorum. Nothing can be revoked to make up for
 * that, so no automatic promotion happens until it has been dropped.
 *
 * A quorum that has yielded (quorum_yield) is an open configuration that keeps the names of its members. A version that does not
 * know of yielding reads it as open, and so promotes nothing either.
 *
 * A changed quorum counts after 500 ms, by when walsenders have read it. */
#ifndef TANIST_CORE_QUORUM_H
#define TANIST_CORE_QUORUM_H

#include "quorum_senders.h"

enum {
    QUORUM_MEMBERS_MAX = 16,
    QUORUM_CONFIGS_MAX = 4,
    QUORUM_TEXT_MAX = 640,
    QUORUM_NAME_MAX = 40
};

struct quorum_config {
    int k; /* 0: open */
    int n;
    char members[QUORUM_MEMBERS_MAX][TOPO_NAME_MAX]; /* names of nodes */
};

/* Of one writer. n = 0: nothing is known, which means open. The newest configuration is the last. */
struct quorum_record {
    uint64_t secret; /* in the application names: only replicas that we pointed know it */
    int n;
    struct quorum_config c[QUORUM_CONFIGS_MAX];
};

struct quorum_policy {
    int k;             /* wanted; 0: quorum mode is off */
    usec_t away_after; /* a member that confirms nothing for so long leaves the cohort */
    usec_t settle;     /* names must be seen in force for so long before older ones are dropped */
    uint64_t max_lag;  /* bytes: a replica joins when it is at most so far behind */
    /* Members lie outside of the primary's zone. */
    bool other_zone;
    /* The quorum yields when it has confirmed nothing for so long; 0: never. */
    usec_t yield_after;
    /* It does not yield while a replica is spare. Ask quorum_yield_after(). */
    bool spare_forbids_yield;
};

void quorum_policy_default(struct quorum_policy *p); /* off, 2s, 500ms, 16MB */

/* What is remembered between looks; by index of the view, so a reload clears it. Not journaled. */
struct quorum_watch {
    uint64_t secret;       /* of the record that the next two are about */
    usec_t in_force_since; /* 0: the newest names are not in force */
    bool sure;             /* a checkpoint that began since then has ended (QUORUM_CONFIRM) */
    usec_t away_since[TOPO_NODES_MAX];
    struct quorum_senders senders[TOPO_NODES_MAX];
    /* The leader term of all this: another leader may have changed the names in between. */
    uint64_t term;
    /* The position that covers all commits of older configurations, and the in_force_since that it belongs to. */
    lsn_t goal;
    usec_t goal_since;
    /* The quorum has not got beyond `confirmed` since waiting_since (0: no WAL waits); the last look at that. */
    lsn_t confirmed;
    usec_t waiting_since, waiting_seen;
    /* The primary's position when the quorum was seen to have yielded; 0: it has not. */
    lsn_t yielded_lsn;
};

/* The application name of a node's receiver. */
void quorum_name(uint64_t secret, const char *node, char out[QUORUM_NAME_MAX]);
/* synchronous_standby_names for a configuration; empty text for an open one. */
void quorum_text(uint64_t secret, const struct quorum_config *c, char out[QUORUM_TEXT_MAX]);
/* Returns true if `names` begins as a text of quorum_text() does, under any secret. */
bool quorum_text_is_ours(const char *names);

/* Members of c among the nodes of the view. */
uint64_t quorum_members(const struct quorum_config *c, const struct view *v);
/* How many members must be revoked: n - k + 1. */
int quorum_needed(const struct quorum_config *c);
/* The nodes in `revoked` are enough for every configuration of the record. */
bool quorum_revoked(const struct quorum_record *r, const struct view *v, uint64_t revoked);
/* k members of the newest configuration have flushed `lsn`, by what the writer says of them. */
bool quorum_covered(const struct quorum_record *r, const struct view *v, int writer, lsn_t lsn);
/* Call this when the primary has become a replica, so that its WAL is final. `known` is the highest position that it was seen to have.
 * Returns true if that changes the record: *out then names the replicas that have replayed all this WAL, and any one of them suffices
 * for a promotion. */
bool quorum_of_demoted(const struct quorum_record *r, const struct view *v, int primary,
                       uint32_t timeline, lsn_t known, struct quorum_record *out);
const struct quorum_config *quorum_newest(const struct quorum_record *r); /* NULL: none */
/* Returns true from the record of a yield until a quorum has all that was acknowledged meanwhile. */
bool quorum_yielded(const struct quorum_record *r);
/* Returns the nodes that the policy allows as members of the quorum of `primary`, a node of the view. */
uint64_t quorum_allowed(const struct view *v, const struct quorum_policy *p, int primary);
/* Returns those of them that can be synchronous standbys, whether they run or not: promotable, undrained and not delayed. */
uint64_t quorum_eligible(const struct view *v, const struct quorum_policy *p, int primary);
/* Returns the time after which the quorum of `primary` yields; 0: never. */
usec_t quorum_yield_after(const struct view *v, const struct quorum_policy *p, int primary);

/* The record of `node` once it is promoted: commits of the old epoch may be nowhere else yet, so it begins with an open
 * configuration. ready: replicas that can follow it. */
void quorum_after(const struct view *v, const struct quorum_policy *p, int node, uint64_t ready,
                  struct quorum_record *out);

/* While the writer is healthy: the next step of the cohort. */
enum quorum_do {
    QUORUM_NOTHING = 0,
    QUORUM_JOURNAL, /* replace the record by step.record, durably, then look again */
    QUORUM_APPLY,   /* set quorum_text of the record's newest configuration on the writer */
    /* Run a CHECKPOINT on the writer; when it ended well set watch.sure. Whether backends wait at all is decided by the
     * checkpointer, and it may be busy for long before it takes a changed setting; a checkpoint begins after that. */
    QUORUM_CONFIRM,
    QUORUM_CLEAR, /* quorum mode was switched off: set no names, then forget the record */
};
enum quorum_reason {
    QUORUM_OK = 0,
    QUORUM_OFF,
    QUORUM_NO_WRITER,
    QUORUM_FEW,      /* fewer than k replicas stream: no quorum was ever formed */
    QUORUM_CHANGING, /* a change is under way, or its members have not caught up */
    QUORUM_FOREIGN,  /* somebody else changed synchronous_standby_names */
    QUORUM_SHORT,    /* a quorum is in force, but fewer than k members stream: commits wait */
    QUORUM_WEAK, /* commits with less than synchronous_commit = on may not be on the quorum yet (the shell's) */
    QUORUM_UNREACHED, /* too few members answer us: they could not be revoked */
    QUORUM_UNTOLD,    /* another tanist decides, and has not said it (the shell's) */
    /* quorum_yielded() */
    QUORUM_YIELDED,
    /* A member is in the primary's zone, against the policy. */
    QUORUM_ZONE,
    /* A server that is no node has confirmed commits under a member's name. */
    QUORUM_NAMESAKE,
    /* The obstacles of quorum_obstacle.h. */
    QUORUM_OWN_LIST,
    QUORUM_RIGHTS,
    QUORUM_REASON_NR
};
struct quorum_step {
    enum quorum_do what;
    enum quorum_reason reason; /* of JOURNAL: what changed; else the state */
    uint64_t unnamed;          /* replicas of the writer that do not have their name yet */
    struct quorum_record record;
};
struct quorum_look {
    const struct view *view;
    int writer; /* TOPO_NO_WRITER: none */
    const struct quorum_policy *policy;
    uint64_t random; /* for a new secret */
    /* The operator works on the nodes: the quorum only yields, and is restored after that. */
    bool maintenance;
    /* The leader term; 0 without etcd. */
    uint64_t term;
    usec_t now;
};
void quorum_next(const struct quorum_record *r, struct quorum_watch *w, const struct quorum_look *l,
                 struct quorum_step *out);

/* Would a failover now be without loss and possible? QUORUM_OK, or why not. */
enum quorum_reason quorum_safe(const struct quorum_record *r, const struct quorum_watch *w,
                               const struct quorum_look *l);
const char *quorum_reason_name(enum quorum_reason r);
const char *quorum_reason_text(enum quorum_reason r);
enum quorum_reason quorum_reason_of(const char *name); /* UNTOLD: of another version */

#endif
