/* A client: login, session state, its requests, its link to a server. Worker's thread.
 *
 * The life of a batch (a Query, or extended messages up to Sync) is in phase.h. requests.c runs the loop over its messages,
 * batch_begin.c routes it and gets a server connection, server_answers.c forwards the answers, and batch_end.c gives the connection
 * back unless a transaction or a pin keeps it. Until the client has got the first byte of an answer, the batch can run again. */
#ifndef TANIST_CLIENT_CLIENT_H
#define TANIST_CLIENT_CLIENT_H

#include <stdint.h>

#include "replication/base/loop.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/sql/classify.h"
#include "proxy/net/inbuf.h"
#include "proxy/net/stream.h"
#include "proxy/pool/lease.h"
#include "proxy/session/session.h"
#include "phase.h"
#include "step.h"
#include "track_writes.h"
#include "client_parts.h"
#include "txn.h"
#include "input.h"

struct batch;
struct client_rules;
struct doubt;
struct login;
struct pool_group;
struct server;
struct shared_queue;
struct worker;

enum client_state {
    CLIENT_NONE = 0,
    CLIENT_FORWARDED, /* it comes through a proxy, which is to tell its address first */
    CLIENT_STARTUP,   /* nothing or an SSLRequest came */
    CLIENT_TLS,
    CLIENT_RULES,     /* it waits for the rules, or for something that they need */
    CLIENT_AUTH,      /* the verifier is being fetched, or the exchange is under way */
    CLIENT_WELCOME,   /* authenticated; waits for a server that tells the welcome */
    CLIENT_ARRIVING,  /* from another process, with a session; waits for the same (moves_on.h) */
    CLIENT_VERIFYING, /* its start-up parameters are tried on a server, or wait for one */
    CLIENT_READY,
    CLIENT_CONSOLE, /* READY, but talks to the console */
    CLIENT_RELAY,   /* READY, but talks to a server of its own (replication_relay.h) */
    CLIENT_CLOSED,
    CLIENT_NR
};

enum {
    CLIENT_INSPECT_MAX = 1024 * 1024,
    CLIENT_PARSE_MAX =
        64 * 1024 * 1024, /* a Parse is read as a whole, because it may be needed again */
};

/* What is remembered of a client from one batch to the next. */
struct client_activity {
    /* The last request began, and the client was last ready for a query, at these times. */
    usec_t request_at, ready_at;
    /* The request first waited for a replica or ran on one then, or 0. statement_timeout counts from there. */
    usec_t waits_since;
    /* The key of its latest statement in worker.costs, or 0. */
    uint64_t statement;
    /* The request has lost this many server connections in a row. */
    uint8_t lost_runs;
    /* The request was released from a queue of shared reads, and joins no other. */
    bool runs_alone;
    /* The client is counted in proxy.async_sessions. */
    bool async_counted;
    /* The event client.inconsistent was logged for it. */
    bool inconsistent;
};

/* Tens of thousands of them may be idle: what is needed only during a request belongs in kept_request.h. */
struct client {
    /* Owner: proxy/client. */
    struct worker *w;
    struct client_links links;

    /* Owner: proxy/net. The buffer has the input that was not used yet. */
    struct stream st;
    struct inbuf in;

    /* Owner: proxy/client/state. */
    enum client_state state;
    enum client_phase phase;
    struct client_input input;
    struct client_activity activity;
    struct failed_runs failed;
    struct tracked_writes writes;
    struct batch *batch;         /* kept_request.h */
    struct client_rules *rules;  /* rules.h; NULL: there are none */
    struct shared_queue *shared; /* the queue of shared reads whose head it is, or NULL */

    /* Owner: proxy/session. */
    struct session session;

    /* Owner: proxy/client/transaction. */
    struct txn txn;
    struct client_tx tx;

    /* Owner: proxy/client/own. */
    struct client_answers answers;
    struct own_settings own;
    struct client_admission admission;
    struct hangup hangup;

    /* Owner: proxy/client/route. */
    struct reads reads;
    uint8_t route_reason; /* enum route_reason: why its batch got its node, or none */
    bool on_replica;

    /* Owner: proxy/client/request. */
    struct client_requests requests;

    /* Owner: proxy/client/response. This is st.received of the server connection at its link. */
    uint64_t received_at_link;

    /* Owner: proxy/client/recovery. */
    struct doubt *doubt; /* commit_in_doubt.h; NULL: none */
    struct termination termination;

    /* Owner: proxy/client/login. */
    struct pool_group *group;
    struct client_entry entry;
    struct client_id id;
    struct login *login;
    struct server *relay; /* of a replication client */
    usec_t deadline;

    /* Owner: proxy/admin. */
    struct client_console console;
};

static inline struct client *client_with(struct session *ss)
{
    return CONTAINER_OF(ss, struct client, session);
}
static inline struct client *client_of(const struct lease *l)
{
    return CONTAINER_OF((struct lease *)(uintptr_t)l, struct client, session.lease);
}

/* close.c: closes everything of it; its server is cleaned or closed. Idempotent. */
void client_close(struct client *c, const char *why);

/* Moves to another state along an edge of the table in client.c; nothing else changes the state. A
 * closed client stays closed. A move without an edge is logged like a fault of client_check. */
void client_move(struct client *c, enum client_state to);

/* Puts the client into its worker's run queue: it goes on when the current event is over. Callable from anywhere, also for a
 * closed client. Other events may come first, so the caller leaves a state that is complete. */
void client_wake(struct client *c);

static inline bool client_woken(const struct client *c)
{
    return loop_scheduled(&c->links.task);
}

/* Begins a wait in one of the worker's queues, as wait_begin does. The client must have a pool. */
void client_wait(struct client *c, enum wait_reason reason, enum wait_queue queue);

/* Returns true if the console shows the client as waiting, and its time counts as such. */
static inline bool client_is_waiting(const struct client *c)
{
    const struct wait *w = &c->session.lease.wait;
    return wait_is_unlinked(w) ? c->phase != PHASE_SHARED : w->reason == WAIT_OWN_REPLICA;
}

/* What is to be sent next, as far as it is there. */
static inline struct slice client_next(const struct client *c)
{
    return (struct slice){(const char *)c->input.view, c->input.view_n};
}

/* Starts the clock of a batch that is about to be sent, and that of its request if it is new. */
static inline void client_batch_starts(struct client *c, usec_t now, bool new_request)
{
    session_batch_begins(&c->session);
    const usec_t since = wait_request_since(&c->session.lease.wait);
    c->batch->started = now;
    c->batch->waited = since && since < now ? now - since : 0;
    if (new_request && !c->session.parked)
        c->activity.request_at = now;
}
/* Counts a run of the request that lost its server connection. An answer ends the series. */
static inline void client_count_run(struct client *c, bool lost)
{
    c->activity.lost_runs = (uint8_t)(lost ? c->activity.lost_runs + 1 : 0);
}
/* Starts the clock of the idle time limits. */
static inline void client_ready_since(struct client *c, usec_t now)
{
    c->activity.ready_at = now;
    c->activity.waits_since = 0;
}
/* Starts the clock of statement_timeout, or stops it with 0. */
static inline void client_waits_since(struct client *c, usec_t since)
{
    c->activity.waits_since = since;
}

/* Returns true if the batch is part of a transaction block on the connection that it gets. */
static inline bool client_in_block(const struct client *c)
{
    return (c->session.tx != TX_IDLE && !c->session.loan) || (c->batch->each & CLASS_TX_BEGIN);
}

/* Returns the client that has this slot and serial, or NULL if it has gone. For a message that comes back to its worker. */
struct client *client_find(const struct worker *w, uint32_t slot, uint64_t serial);

/* Returns true if a request of the client is stopped because this daemon has no write lease. */
bool client_waits_for_write_lease(const struct client *c);

/* Returns the column `state` of SHOW CLIENTS. */
const char *client_state_name(const struct client *c);

#endif
