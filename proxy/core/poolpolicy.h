/* Decisions about pools: how many servers one may have, who gets the next, which time is over, which idle server goes.
 * Pure: counts and moments in, a verdict out. */
#ifndef TANIST_CORE_POOLPOLICY_H
#define TANIST_CORE_POOLPOLICY_H

#include <stdint.h>

#include "replication/base/clock.h"

/* -- sizes -------------------------------------------------------------------------------------------------------- */

/* What a client does with its server connection, and since when. */
struct poolpolicy_use {
    enum {
        USE_UNKNOWN = 0,
        USE_RUNNING,
        USE_IDLE,
        /* It is idle in a transaction that has written. */
        USE_IDLE_WRITER,
        /* Its READ ONLY transaction, which began at `since`, runs nothing there now. */
        USE_LENDING
    } kind;
    usec_t since;
    /* The client has kept this connection while the pool's queue stood still. */
    bool held_up_queue;
    /* The pool has made a client wait for reserve_pool_timeout, or has grown for that reason. */
    bool excuses_sleep;
};

/* The request waits for no backend, but for time, replicas, its client or another server. */
enum { POOLPOLICY_ASLEEP = 2 };

/* What the node has said about the request of a server connection. All zero: nothing. */
struct poolpolicy_lock_wait {
    /* An odd hash of the backends that it waits for, POOLPOLICY_ASLEEP, or 0 if it works. */
    uint64_t blockers;
    usec_t first_seen, last_seen;
};

/* Why a server connection that is in use gives its node no work. */
enum poolpolicy_stuck {
    STUCK_NOT = 0,
    /* Its client is idle. */
    STUCK_IDLE,
    /* It is idle in a transaction that has written, and has not held up the queue. It counts against
     * the size unless others wait for a lock, which it may hold. */
    STUCK_WRITER,
    /* It waits for a lock whose queue does not move. More connections would lengthen a queue that
     * moves, such as that of a hot row. */
    STUCK_WAITER,
    /* The connection's READ ONLY transaction runs its reads on replicas (USE_LENDING), and has
     * lasted long or has kept other clients waiting. Unlike the other kinds, this one needs no
     * reserve connection. */
    STUCK_LENDING,
    /* It sleeps (POOLPOLICY_ASLEEP). It counts against the size, but reads may pass the queue. */
    STUCK_SLEEPER,
    /* The same in a pool with poolpolicy_use.excuses_sleep, where it counts like STUCK_IDLE. */
    STUCK_EXCUSED_SLEEPER,
    STUCK_NR
};

/* Records the blockers that the running request had at the moment `at`. */
void poolpolicy_note_blockers(struct poolpolicy_lock_wait *w, struct poolpolicy_use use,
                              uint64_t blockers, usec_t at);
/* Judges one server connection. */
enum poolpolicy_stuck poolpolicy_stuck(struct poolpolicy_use use,
                                       const struct poolpolicy_lock_wait *w, usec_t now);

/* The reserve has one connection for each that is stuck. */
enum { POOLPOLICY_RESERVE_AUTO = -1 };

struct poolpolicy_size {
    int size, min, reserve;
    usec_t reserve_timeout; /* 0: the reserve is used by a pool that is stuck only */
    /* The number of its server connections of each kind. */
    int stuck[STUCK_NR];
    /* The connections of all pools to its node, and their limit; 0: none. */
    int node_servers, node_max;
    /* Idle clients and sleepers let it grow to this number at most, because other pools need the rest. 0: no limit. */
    int ceiling;
};

/* A pool on all workers: when its first client began to wait, and when a client last released a
 * connection. waits_since is the present time if nobody waits. */
struct poolpolicy_queue {
    usec_t waits_since, released_at;
    /* 0: the queue never counts as standing still. */
    usec_t timeout;
};
/* Returns true if a client has waited for the timeout, and nobody has released a connection in that time. */
bool poolpolicy_stands_still(struct poolpolicy_queue q, usec_t now);

/* Returns true if it has stood still for so long that the reserve will not help either. */
bool poolpolicy_stalls(struct poolpolicy_queue q, usec_t now);

struct poolpolicy_members {
    int size, clients, servers;
};
/* Returns how many connections other pools must leave to this one when they exceed their size. */
int poolpolicy_need(struct poolpolicy_members m);
/* Returns how many connections a pool of this size keeps for reads while others sleep. */
int poolpolicy_read_room(int size);
/* Returns how many of its node's connections a pool leaves for clients that have yet to connect. */
int poolpolicy_spare(int size, int node_max);

/* The connections that are pinned for a function, below one limit and with the one that is asked for. */
struct poolpolicy_pins {
    /* The limit, or 0 for none; and the size of the pool. */
    int max, size;
    bool is_of_node;
    /* The pins of the pool, and those of all pools. */
    int own, all;
    /* The sum of poolpolicy_need over the other pools. */
    int others_need;
};
/* Returns whether these pins leave enough of the limit to other clients. */
bool poolpolicy_pins_fit(struct poolpolicy_pins p);

/* How many servers a pool may have while its longest waiting client has waited for so long. */
int poolpolicy_capacity(const struct poolpolicy_size *s, usec_t waited);
/* Returns how many of them may be in use then, apart from those with STUCK_LENDING. */
int poolpolicy_places(const struct poolpolicy_size *s, usec_t waited);
/* Returns true if reads that find no place may have connections beside the pool's places. */
bool poolpolicy_lets_reads_pass(const struct poolpolicy_size *s);
/* How many it may keep. */
int poolpolicy_most(const struct poolpolicy_size *s);
/* How many are kept open for clients that ask for nothing. */
int poolpolicy_warm(const struct poolpolicy_size *s);
/* What tanist may have of a node's connections; 0: not known, no limit. At least 1 if it is known. */
int poolpolicy_node_budget(uint32_t connections_max, int headroom);

/* -- servers ------------------------------------------------------------------------------------------------------ */

/* The lifetime of one server: up to a tenth less, by its own random number. 0 stays 0: no limit. */
usec_t poolpolicy_lifetime(usec_t lifetime, uint32_t random);

struct poolpolicy_server {
    usec_t now, connected_at, last_used;
    usec_t lifetime;     /* of this server; 0: no limit */
    usec_t idle_timeout; /* 0: no limit */
    int servers, warm;   /* that its pool has, and that are kept */
};
/* Is an idle server to be closed? */
bool poolpolicy_idle_over(const struct poolpolicy_server *s);
/* Is a server that was just released to be closed? */
bool poolpolicy_life_over(const struct poolpolicy_server *s);

/* -- fairness between workers ------------------------------------------------------------------ */

enum { POOLPOLICY_LEAD_MIN_MS = 5, POOLPOLICY_LEAD_MAX_MS = 1000 };

/* How long the first client of a pool has waited on this worker, and on another one. */
struct poolpolicy_waits {
    usec_t mine, theirs;
};
/* Returns true if a released connection goes to the other worker. A move costs more than a short
 * statement, so that client must have waited twice as long; the lead is kept within the bounds above. */
bool poolpolicy_hands_over(struct poolpolicy_waits w);

/* -- fairness between pools that share a limit ---------------------------------------------------------------------- */

/* A pool keeps a server for at least this long before it goes to another pool: a login costs more than most statements. And
 * one that is idle for a moment only is not taken by pools that have as many. */
enum { POOLPOLICY_QUANTUM = 50 /* ms */, POOLPOLICY_LINGER = 1000 /* ms */ };

struct poolpolicy_claim {
    int mine, theirs;   /* servers of the pool that has one, and of the one that waits */
    bool waiting;       /* clients wait here, too */
    usec_t my_since;    /* since when the first of them does */
    usec_t their_since; /* since when the first of the others does */
    usec_t held_for;    /* how long this pool has had the server */
    usec_t idle_for;    /* how long nobody has used it */
};
/* Does a server that nobody uses go to the other pool? */
bool poolpolicy_yields(const struct poolpolicy_claim *c);

/* -- times of a client ---------------------------------------------------------------------------------------------- */

enum poolpolicy_over {
    POOLPOLICY_OVER_NONE = 0,
    POOLPOLICY_OVER_WAIT,             /* the deadline of a wait */
    POOLPOLICY_OVER_NOTIFY,           /* query_wait_notify */
    POOLPOLICY_OVER_TRANSACTION,      /* transaction_timeout */
    POOLPOLICY_OVER_IDLE_TRANSACTION, /* idle_transaction_timeout */
    POOLPOLICY_OVER_QUERY,            /* query_timeout: cancel it */
    POOLPOLICY_OVER_QUERY_AGAIN,      /* the cancel had no effect yet: repeat it */
    POOLPOLICY_OVER_CANCEL,           /* it was cancelled, and still runs */
    POOLPOLICY_OVER_IDLE,             /* client_idle_timeout */
    POOLPOLICY_OVER_NR
};

/* A backend ignores a cancel request that comes before it has read the statement. */
enum { POOLPOLICY_CANCEL_AGAIN = 1000 /* ms */ };

struct poolpolicy_timeouts { /* 0: none */
    usec_t query, transaction, idle_transaction, client_idle;
    usec_t cancel_grace;
};

struct poolpolicy_client {
    bool waiting; /* the limit of its wait applies */
    bool running; /* a request was sent and is not answered */
    bool commits; /* so far has it got: whoever ended it now could not tell how it ended */
    bool in_transaction;
    usec_t query_since;       /* when running */
    usec_t transaction_since; /* 0: it is in none */
    usec_t canceled_at;       /* 0: not by us */
    usec_t cancel_sent_at;    /* of the last cancel request for its server */
    usec_t ready_at;          /* when it was last told to go on */
};

/* Returns when a limit that counts from `since` is reached. A limit of 0 never is. */
static inline usec_t poolpolicy_deadline(usec_t since, usec_t limit)
{
    return limit > 0 ? since + limit : USEC_NEVER;
}

/* Returns whether a wait must end, or else its client must get a notice. */
enum poolpolicy_over poolpolicy_wait_over(usec_t deadline, usec_t notice_at, usec_t now);

/* The first that applies. */
enum poolpolicy_over poolpolicy_client_over(const struct poolpolicy_client *c,
                                            const struct poolpolicy_timeouts *t, usec_t now);

/* Steps that make a server fit for the next client; each is proved by ReadyForQuery. */
enum poolpolicy_clean {
    CLEAN_ENDS = 0, /* what runs there comes to its end */
    CLEAN_ROLLBACK,
    CLEAN_DISCARD,
    CLEAN_CHECK, /* nothing is left to do; tests compare it with what we believe of it */
    CLEAN_FAILED /* it is closed */
};

struct poolpolicy_dirt {
    enum poolpolicy_clean last;
    bool refused, copying;
    bool running; /* a request, or a cancel request for one */
    bool in_transaction;
    bool session; /* it may have what a rollback does not undo */
};

enum poolpolicy_clean poolpolicy_clean_next(const struct poolpolicy_dirt *d);

#endif
