/* When a tanist process may pass on the answers of a primary that it has just reached. Pure.
 *
 * Each process keeps a session on the primary. A peer query runs there, and first announces the
 * process, and then reads the announcements of all others, the peers. A process joins each new
 * primary, and acknowledges no commit meanwhile. There are two reasons for that.
 *
 * A process without a primary reads by the replicas' positions (received.h). Those show a
 * promotion, but not that the primary runs again on its old timeline. So a process that joins such
 * a primary waits until it sees as many peers as before, for at most PEER_WAIT. In quorum mode the
 * replicas have each commit before its client learns of it, unless synchronous_commit is below on.
 * So a process waits there only if it has counted such a commit.
 *
 * A process of 0.6.0 that has seen nobody for PEER_GRACE claims to be alone. Its reads then miss
 * the commits of others until it sees one of them, or for PEER_WAIT. So a join also lasts while a
 * claim is visible, and until the first answer unless the peers have seen this process lately. */
#ifndef TANIST_CORE_PEER_JOIN_H
#define TANIST_CORE_PEER_JOIN_H

#include <stdint.h>

#include "replication/base/clock.h"

enum {
    /* A claim is valid for 5 s, and the clocks of two hosts may differ by 2 % in their rates. */
    PEER_WAIT = 5100 * USEC_PER_MS,
    PEER_GRACE = 5 * USEC_PER_SEC,
    /* A process that joins waits at most so long for its first answer. */
    PEER_TIMEOUT = 3 * USEC_PER_SEC,
    PEER_INTERVAL = 500 * USEC_PER_MS
};

enum peer_join_state {
    PEER_JOIN_OVER = 0,
    PEER_JOIN_RETURNING,  /* As the next, but the peers still count on this process. */
    PEER_JOIN_ANNOUNCING, /* No query has been answered yet. */
    PEER_JOIN_WAITING     /* A peer claims to be alone, or may not know that the primary is back. */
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
struct peer_join {
    enum peer_join_state state;
    usec_t until;
    /* No peer that has seen this process claims to be alone before this moment. */
    usec_t known_until;
    /* The highest number of peers that answers showed in the last PEER_GRACE. The latest count would be too low,
     * because a shutdown ends the peers' sessions one by one. */
    int most_peers;
    usec_t most_peers_at;
    /* The timeline of the last join, and how many peers that join must see. */
    uint32_t timeline;
    int awaited_peers;
    /* When the last query was sent. The caller sets this. */
    usec_t sent_at;
};

/* Begins to join a primary. */
void peer_join_begin(struct peer_join *j, struct peer_primary primary, usec_t now);
/* Returns true while no commit may be acknowledged. */
bool peer_join_holds(const struct peer_join *j);
/* Ends a join whose time is over. */
void peer_join_tick(struct peer_join *j, usec_t now);
/* Records that a session has ended, or could not be opened or used. */
void peer_join_lost(struct peer_join *j);
/* Returns true if an idle session should send the next query. */
bool peer_join_is_due(const struct peer_join *j, usec_t now);
/* Takes the answer to the last query. */
void peer_join_answer(struct peer_join *j, struct peer_answer answer, usec_t now);

#endif
