/* How a tanist process knows that it is alone, so that its reads need not ask for the commits of
 * other processes, the peers. Pure.
 *
 * Each process keeps a session on the primary. A peer query runs there, and first announces the
 * process, with or without a claim to be alone, and then reads the announcements of all others.
 *
 * 1. A query that claims and sees nobody gives a lease until PEER_LEASE after it was sent.
 * 2. A query that sees a peer ends the lease, and the following ones do not claim. They claim again
 *    when one session has seen nobody for PEER_GRACE.
 * 3. A process joins each new primary, and acknowledges no commit meanwhile. It has joined when a
 *    query sees no claim, or when more than PEER_LEASE has passed since its first answer.
 *
 * Proof that B acknowledges no commit while A has a lease. The query that gave the lease missed B,
 * so it was sent, and its claim was visible, before B was announced. That claim stays until A has
 * ended the lease. So either B saw the claim end, or B has waited for longer than the lease lasts.
 * A frozen process keeps its announcement, and its lease runs out. Only the rates of the clocks
 * must agree.
 *
 * The proof needs both sessions. If B loses its session, rule 2 leaves every process that has seen
 * B without a lease for PEER_GRACE, which gives B time to reconnect. A short change of the primary
 * counts as such a loss, so B then waits only if it sees a claim. After a long change B waits for
 * one query, since processes that know of each other do not claim.
 *
 * A process without a primary reads by the replicas' positions (received.h). Those show a
 * promotion, but not that the primary runs again on its old timeline. So a process that joins such
 * a primary also waits until it sees as many peers as before, but no longer than it would wait for
 * a claim. In quorum mode the replicas have each commit before its client learns of it, unless
 * synchronous_commit is below on. So a process waits there only if it has counted such a commit.
 *
 * Exception: a process without a session goes on writing, and keeps its lease. So does a process
 * whose join gets no answer. A peer that has not seen such a process yet does not know of it, and
 * after PEER_GRACE no peer does. */
#ifndef TANIST_CORE_PEER_LEASE_H
#define TANIST_CORE_PEER_LEASE_H

#include <stdint.h>

#include "replication/base/clock.h"

enum {
    /* Processes of all versions must agree on this time. */
    PEER_LEASE = 5 * USEC_PER_SEC,
    PEER_GRACE = 5 * USEC_PER_SEC,
    /* A process that joins waits at most so long for its first answer. */
    PEER_TIMEOUT = 3 * USEC_PER_SEC,
    PEER_INTERVAL = 500 * USEC_PER_MS
};

enum peer_join {
    PEER_JOIN_OVER = 0,
    PEER_JOIN_RETURNING,  /* As the next, but the peers still count on this process. */
    PEER_JOIN_ANNOUNCING, /* No query has been answered yet. */
    PEER_JOIN_WAITING     /* A peer may have a lease, or may not know that the primary is back. */
};

enum peer_presence {
    PEERS_NONE = 0,
    PEERS_SEEN,
    PEERS_MISSING /* This session has seen nobody since missing_since. */
};

/* The answer to a query: how many peers there are, and whether one of them claims to be alone. */
struct peer_answer {
    int peers;
    bool claimed;
};

/* The primary that a process joins. */
struct peer_primary {
    uint32_t timeline;
    /* This process's commits wait for a quorum of replicas, as far as it knows. */
    bool quorum_commits;
};

/* The state of one process for one cluster. It begins zeroed. */
struct peer_lease {
    enum peer_join join;
    usec_t join_until;
    /* No peer that has seen this process can get a lease before this moment. */
    usec_t known_until;
    enum peer_presence presence;
    usec_t missing_since;
    /* The highest number of peers that answers showed in the last PEER_GRACE. The latest count would be too low,
     * because a shutdown ends the peers' sessions one by one. */
    int most_peers;
    usec_t most_peers_at;
    /* The timeline of the last join, and how many peers that join must see. */
    uint32_t timeline;
    int awaited_peers;
    /* When the last query was sent, and whether it claimed. */
    usec_t sent_at;
    bool claims;
    /* No peer acknowledges a commit between these moments. Reads must still see the earlier ones. */
    usec_t alone_since, alone_until;
};

/* Begins to join a primary. */
void peer_lease_join(struct peer_lease *l, struct peer_primary primary, usec_t now);
/* Returns true while no commit may be acknowledged. */
bool peer_lease_holds(const struct peer_lease *l);
/* Ends a join whose time is over. */
void peer_lease_tick(struct peer_lease *l, usec_t now);
/* Records that a session has ended, or could not be opened or used. */
void peer_lease_lost(struct peer_lease *l);
/* Returns true if an idle session should send the next query. */
bool peer_lease_is_due(const struct peer_lease *l, usec_t now);
/* Records that a query is about to be sent, and returns whether it claims. */
bool peer_lease_send(struct peer_lease *l, usec_t now);
/* Takes the answer to the last query. Readers must get the new lease before the next is sent. */
void peer_lease_answer(struct peer_lease *l, struct peer_answer c, usec_t now);

#endif
