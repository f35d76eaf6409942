/* What the REST APIs of Patroni say about who may take writes. Pure.
 *
 * Patroni can only forbid writes. An API that is silent proves nothing. An API that refuses connections shows that the process is
 * gone: it no longer renews the leader lease, and another node is promoted when the lease expires, while PostgreSQL still runs. */
#ifndef TANIST_CORE_PATRONI_H
#define TANIST_CORE_PATRONI_H

#include "replication/base/clock.h"

/* The result of the last request to a node's API. */
enum patroni_state {
    PATRONI_UNUSED = 0,
    PATRONI_NOT_ASKED,
    PATRONI_LEADER,
    PATRONI_NOT_LEADER,
    /* A timeout, a TLS error, or an answer that is not Patroni's. */
    PATRONI_SILENT,
    PATRONI_REFUSED,
    /* It manages a cluster with another system identifier. */
    PATRONI_FOREIGN,
    PATRONI_STATE_NR
};

struct patroni_answer {
    enum patroni_state state;
    /* It knows of no leader. */
    bool unlocked;
    /* Maintenance mode: it promotes nothing. */
    bool paused;
};

struct patroni_node {
    enum patroni_state state;
    /* From the last answer, which came at answered_at (0: never). */
    bool unlocked, paused;
    usec_t answered_at;
    /* The first and the last time that it said "leader". 0 after it has said otherwise. */
    usec_t leader_since, leader_at;
    /* Since when it has refused connections; 0: it does not. */
    usec_t refused_since;
};

/* ttl and loop_wait of Patroni's configuration. */
struct patroni_timing {
    usec_t ttl, loop_wait;
};

enum patroni_verdict {
    PATRONI_ALLOWS = 0,
    /* Some API has not been asked yet. The present primary may stay, but no new one is announced. */
    PATRONI_WAIT,
    /* No new transactions. */
    PATRONI_DENIES,
    PATRONI_LEASE_ENDING,
    /* Running transactions are ended, too. */
    PATRONI_LEASE_ENDED,
    PATRONI_NO_LEADER,
    PATRONI_OTHER_LEADER,
    PATRONI_VERDICT_NR
};

/* Records the result of a request that was sent at sent_at. */
void patroni_record(struct patroni_node *n, const struct patroni_answer *a, usec_t sent_at);

/* Returns whether node i of nodes[0..n) may take writes. */
enum patroni_verdict patroni_judge(const struct patroni_node *nodes, int n, int i,
                                   const struct patroni_timing *timing, usec_t now);

/* Returns true if a commit on the node could be lost, so that its running transactions must not be drained. */
bool patroni_ends_transactions(enum patroni_verdict v);

/* A token; NULL for PATRONI_UNUSED. */
const char *patroni_state_name(enum patroni_state s);
/* The rest of a sentence that begins with the name of the node. */
const char *patroni_verdict_text(enum patroni_verdict v);

#endif
