/* The rules that keep acknowledged commits safe, and the last check of an effect against them. Pure.
 *
 * A node is a PostgreSQL server. Its history is all the WAL that it has. One tanist process, the leader, changes the nodes. It is alone,
 * or elected in etcd by several processes, the members. In quorum mode a commit waits for synchronous replicas, and a failover may lose
 * no acknowledged commit. In asynchronous mode it may lose failover_max_lag bytes of WAL.
 *
 * What must never happen, unless the operator orders it:
 *
 *   1. A node becomes or stays the primary although it lacks more acknowledged commits than the mode allows.
 *   2. A replica of another history answers reads, counts for the quorum, or receives the primary's WAL on top of its own.
 *   3. A rewind or a new copy destroys commits that the primary lacks and that no failover has given up.
 *
 * In Raft, equal term and index imply equal logs. PostgreSQL's timeline and LSN imply no such thing. Two promotions can choose the same
 * timeline number, and a server that is started from a disk snapshot writes other WAL at positions that it has used before. So tanist
 * records what it has seen:
 *
 *   - The record (struct decide_memory) is in a local file, the journal, and with members also in etcd. It names the primary, its
 *     timeline, the start time of its postmaster and a position that it has flushed. During a failover it also names the target, which
 *     is the node that is to be promoted.
 *   - A mark in the record says that a node's history differs from the primary's, or may differ. It stays after the evidence is gone.
 *   - The minimum LSN (minimum_lsn.h) covers what the quorum was seen to replay, and commits that did not wait for it.
 *
 * Why that suffices: a history can only fork when a node is promoted, or when a postmaster starts on older data.
 *
 *   - tanist's own promotion takes only the recorded target. That must have the minimum LSN, and all WAL of enough detached replicas to
 *     overlap every quorum (quorum.h). In asynchronous mode it must be within failover_max_lag. The failover gives up the rest.
 *   - Any other promotion shows as a timeline or a primary that the record does not name. The node serves only if its fork point is late
 *     enough (history.h). Otherwise it is marked.
 *   - A start shows as a new start time. The primary serves again once its WAL is compared with what tanist and the replicas know
 *     (acknowledged.h). A replica that cannot be compared then is marked until it is. A restart gives up nothing.
 *
 * So a node of another history has a mark, or only WAL that a failover has given up. The table in observe/mark.c says what a node with
 * each mark may do, and what ends the mark. A mark applies as soon as it is found. One that forbids overwriting applies until its end is
 * recorded, and a refused node is not overwritten before its mark is recorded.
 *
 * An example in asynchronous mode. Primary A and replica B have WAL up to 900 MB, and both stop. A is started from a snapshot that ends
 * at 500 MB. The record has 900 MB, so A is marked as diverged and serves nothing, even when it has written past 900 MB again. B returns
 * and is promoted. A keeps its data until the operator orders a new copy. If the record had only 500 MB, A would serve, and the absent B
 * would be marked as uncompared. B has WAL that A lacks, so its return would not end that mark, and no repair would erase its commits.
 *
 * The argument needs a witness of the lost WAL; doc/guarantees.md lists the cases that have none. These exceptions are deliberate:
 *
 *   - Members serve a restarted primary without etcd, once they have compared it themselves.
 *   - A lone leader in asynchronous mode fails over although its journal cannot be written. It overwrites no node until it can.
 *   - An uncompared replica is read, except at a position that two histories have used (reused_lsns.h). It receives WAL unless tanist
 *     withholds its slot (slots_withheld.h). It can be promoted, and the other nodes are then marked instead, before any is overwritten.
 *   - With failover.mode = follow, another program promotes nodes, and answers for their histories.
 *
 * The code that plans a failover or a repair asks the table, so that it orders nothing in vain. proof_check() asks it again, and checks
 * the stored record, just before an effect leaves cluster_publish(), cluster_action() or cluster_node_command(). */
#ifndef TANIST_CORE_PROOF_H
#define TANIST_CORE_PROOF_H

#include "decide.h"

enum proof_verb { PROOF_SERVE = 1, PROOF_FOLLOW, PROOF_PROMOTE, PROOF_OVERWRITE };

enum proof_reason {
    PROOF_OK = 0,
    PROOF_UNRECORDED,
    PROOF_OTHER_HISTORY,
    PROOF_UNCHECKED,
    PROOF_LACKS_WAL,
    PROOF_PROTECTED,
    PROOF_SOURCE_UNPROVEN,
    PROOF_REASON_NR
};

/* What is known of the data that would be overwritten, besides its mark. */
enum proof_data {
    PROOF_DATA_ANY = 0,
    /* No server starts on it. */
    PROOF_DATA_UNUSABLE,
    /* It is a copy of the primary that tanist has just made. */
    PROOF_DATA_NEW_COPY,
    /* The operator has ordered its rebuild. */
    PROOF_DATA_GIVEN_UP
};

struct proof_facts {
    /* It has the marks of `memory`. */
    const struct view *view;
    /* What this process knows, and what etcd or else the journal has. */
    const struct decide_memory *memory, *stored;
    /* Only PROOF_SERVE and PROOF_PROMOTE need it. */
    const struct decide_policy *policy;
};

struct proof_request {
    enum proof_verb verb;
    int node;
    /* FOLLOW, OVERWRITE: the node whose WAL it gets. With -1, only the node itself is judged. */
    int source;
    enum proof_data data;
    /* SERVE: the node serves already; this process has chosen it; its failover has done so. */
    bool published, decided, by_failover;
    /* PROMOTE: the old primary's last known position; the flags of struct failover_request. */
    lsn_t old_lsn;
    bool accept_loss, force;
};

/* Returns PROOF_OK, or why the effect must not happen now. The nodes of the request must be in the view. */
enum proof_reason proof_check(const struct proof_facts *f, const struct proof_request *r);
/* Returns true if the replica may serve reads as far as divergence of its WAL is concerned. Its
 * health and its lag are checked elsewhere. */
bool proof_may_read(const struct view *v, int replica);
/* Returns true while the postmaster of the announced primary awaits its comparison. Planners wait for that, and do not give it up. */
bool proof_is_pending(const struct view *v, int primary);
/* Returns false while a primary that was promoted before its comparison has not passed its mark on (history_judge()). Until then, a
 * node without a mark may have commits that nothing has given up. */
bool proof_marks_are_complete(const struct view *v, int primary);
/* Returns true if the step of a failover that m names must not be taken unless m is stored. */
bool proof_needs_record(const struct decide_memory *m, const struct decide_policy *p);
/* Returns a sentence (static) without its subject, which is the node. */
const char *proof_reason_text(enum proof_reason r);

#endif
