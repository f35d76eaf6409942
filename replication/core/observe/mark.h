/* Marks, and what each one permits. Pure.
 *
 * A mark records that a node's WAL differs, or may differ, from the primary's. A node has at most one. core/decide/proof.h explains
 * why marks keep commits safe, and core/decide/history*.c set and end them.
 *
 * mark.c has the table, with one row for each mark. Other code does not ask which mark a node has. It asks what the node may do, by
 * view_may(). tests/tools/lint-marks checks that. */
#ifndef TANIST_CORE_MARK_H
#define TANIST_CORE_MARK_H

enum node_history {
    /* The node has no mark. */
    HISTORY_SHARED = 0,
    /* The node was promoted outside of tanist, and refused. */
    HISTORY_PROMOTED,
    /* The node has other WAL under the same timeline number. pg_rewind cannot see that, so only a new copy helps. */
    HISTORY_DIVERGED,
    /* The node may have acknowledged commits that the primary lacks. Only an operator may discard them. */
    HISTORY_UNVERIFIED,
    /* The primary has restarted, perhaps from a snapshot, and the replica may have WAL that the primary lost by that. */
    HISTORY_UNCOMPARED,
    /* Another site has taken over (site_takeover.h). The node may have gone on with any history. */
    HISTORY_ABANDONED,
    HISTORY_NR
};

/* What a node may do. A verb for which the table has MARK_IF names the function with the further condition. */
enum mark_verb {
    /* Take writes as the primary. */
    MARK_SERVE = 0,
    /* Answer reads as a replica: proof_may_read(). */
    MARK_READ,
    /* Count for the quorum, and take part in a failover as a replica. */
    MARK_QUORUM,
    /* Receive WAL as a replica, on top of the WAL that it has: proof_check(). */
    MARK_FOLLOW,
    /* Be promoted. */
    MARK_PROMOTE,
    /* Be rewound or replaced by a copy without an operator's command: proof_check(). */
    MARK_OVERWRITE,
    /* Be evidence of the cluster's history, by its timeline and its position. */
    MARK_TESTIFY,
    /* Send WAL to another node. */
    MARK_SEND,
    /* Be chosen to pass WAL on to the other replicas of a standby site. */
    MARK_RELAY,
    /* Be accepted as the next primary when it is found to run as one: decide_successor.c. */
    MARK_SUCCEED,
    /* Count as having caught up, so that a switchover to it can begin. */
    MARK_CATCH_UP,
    /* Use its replication slot on a primary that has restarted: slots_withheld.c. */
    MARK_USE_SLOT,
    /* Be repointed while the etcd of its site does not answer. */
    MARK_REPOINT,
    MARK_VERB_NR
};

/* MARK_YES only says that the mark is no obstacle. The node's health, role and settings are checked elsewhere. */
enum mark_rule { MARK_NO = 0, MARK_IF, MARK_YES };

/* What a mark waits for; has_ended() in history_judge.c finds out when that has happened. tanist adopt also ends marks. */
enum mark_end {
    MARK_END_NONE = 0,
    /* The node replays the primary's WAL after a rewind or a copy. The shipped node_command rewinds none from a later timeline. */
    MARK_END_REWIND,
    /* The operator orders a new copy, and that replays the primary's WAL. */
    MARK_END_COPY,
    /* The node answers, and has no more WAL beyond the primary's than a failover may lose. */
    MARK_END_VERIFICATION,
    /* The node answers, and has none of the WAL that the primary may have lost at its restart. */
    MARK_END_COMPARISON,
    /* The node replays the primary's WAL from a known source, as it does after tanist site rejoin. */
    MARK_END_REJOIN
};

struct mark_row {
    enum mark_rule may[MARK_VERB_NR];
    enum mark_end end;
    /* The node's WAL differs under the primary's own timeline number, so equal positions prove nothing. */
    bool other_wal;
    /* The operator has given up and fenced the node's site. Nothing waits for the node, and it may be on any timeline. */
    bool site_lost;
};

/* Returns the row of a mark (static). */
const struct mark_row *mark_row(enum node_history mark);

#endif
