/* The one check: may a node serve, follow another one, be promoted or be overwritten? Pure.
 *
 * The evidence puts a node into one of three classes:
 *
 *   within    Its WAL is a part of the primary's history.
 *   waived    It has WAL beyond that, which a recorded failover or the operator has given up. A restart waives nothing.
 *   unproven  It has a mark (history.h). Or it is the primary, and its postmaster has not been compared yet (acknowledged.h).
 *             A replica at a position that two histories have used (reused_lsns.h) has a mark until it replays the primary's WAL.
 *
 * The rule:
 *
 *   serve      The primary is within. Members serve only the timeline that etcd records. A daemon that is alone first journals a
 *              primary that lacks commits by the operator's will.
 *   follow     A WAL receiver overwrites the replica's last segment. So the source is not refused or unchecked, and the replica has
 *              no other WAL under the source's timeline number. One that missed the primary's restart is compared first
 *              (slots_withheld.h).
 *   promote    The node is not refused, and is the recorded target. It has the minimum LSN (minimum_lsn.h), or in asynchronous mode
 *              lacks at most failover_max_lag.
 *   overwrite  The source is the recorded primary, and the node is within or waived. A mark protects it from the moment of its
 *              finding until its end is recorded.
 *
 * The exceptions:
 *
 *   - Members serve a restarted primary without etcd, once they have compared it themselves.
 *   - An asynchronous failover goes on with a full disk. It waives nothing until it is recorded.
 *   - A replica that is only uncompared is read and promoted, and streams unless its slot is withheld. Its promotion protects the
 *     other nodes. It is not read at a position that two histories have used.
 *   - In follow mode, the other manager answers for the history.
 *
 * cluster_publish(), cluster_action() and cluster_node_command() ask before an effect leaves. The planners ask too, so that they
 * order nothing in vain. action/action_order.h keeps the effects in their order. */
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
    /* PROMOTE: the old primary's last known position; the operator accepts any loss. */
    lsn_t old_lsn;
    bool accept_loss;
};

/* Returns PROOF_OK, or why the effect must not happen now. The nodes of the request must be in the view. */
enum proof_reason proof_check(const struct proof_facts *f, const struct proof_request *r);
/* Returns true if the history of the replica lets it answer reads. Its health and its lag are checked elsewhere. */
bool proof_may_read(const struct view *v, int replica);
/* Returns true while the postmaster of the announced primary awaits its comparison. Planners wait for that, and do not give it up. */
bool proof_is_pending(const struct view *v, int primary);
/* Returns true if the step of a failover that m names must not be taken unless m is stored. */
bool proof_needs_record(const struct decide_memory *m, const struct decide_policy *p);
/* Returns a sentence (static) without its subject, which is the node. */
const char *proof_reason_text(enum proof_reason r);

#endif
