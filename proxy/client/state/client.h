/* A client: login, session state, its requests, its link to a server. Worker's thread.
 *
 * The life of a batch (a Query, or extended messages up to Sync) is in phase.h. requests.c runs the loop over its messages,
 * batch_begin.c routes it and gets a server connection, server_answers.c forwards the answers, and batch_end.c gives the connection
 * back unless a transaction or a pin keeps it. Until the client has got the first byte of an answer, the batch can run again. */
#ifndef TANIST_CLIENT_CLIENT_H
#define TANIST_CLIENT_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/route/route.h"
#include "proxy/net/inbuf.h"
#include "proxy/net/stream.h"
#include "proxy/pool/lease.h"
#include "proxy/pool/prepared.h"
#include "proxy/session/session.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/own/hangup.h"
#include "phase.h"
#include "step.h"
#include "proxy/client/request/tanist_settings.h"
#include "track_writes.h"
#include "proxy/client/recovery/termination.h"

struct batch;
struct client_rules;
struct doubt;
struct extended;
struct limit;
struct lock_request;
struct login;
struct params_ref;
struct pool;
struct pool_group;
struct replay;
struct server;
struct shared_queue;
struct tls_ctx;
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
    CLIENT_KEY_MAX = 32,
    CLIENT_PARSE_MAX =
        64 * 1024 * 1024, /* a Parse is read as a whole, because it may be needed again */
};

/* What a client in the list worker.fresh waits to learn of the nodes. */
enum client_awaits {
    AWAITS_FRESH = 0, /* that a replica has what its read needs */
    AWAITS_SHOWN,     /* that the primary shows what the session has seen on replicas */
    AWAITS_TURN,      /* any sample: to choose its replica anew */
    AWAITS_FLOOR      /* which position its last write has: SHOW tanist.floor */
};

enum client_rights { RIGHTS_NONE = 0, RIGHTS_STATS, RIGHTS_ADMIN };

/* A transaction that was lost with its server stays failed until the client ends it, which has heard of it or not. */
enum client_tx_end { TX_KEPT = 0, TX_LOST, TX_LOST_TOLD };
/* The last Parse or Bind in it was the end that is awaited. */
enum client_parsed { PARSED_OTHER = 0, PARSED_ROLLBACK, PARSED_COMMIT };

/* An error was answered: what the client has sent behind it means nothing. */
enum client_skip {
    SKIP_NOTHING = 0,
    SKIP_TO_SYNC,
    SKIP_QUERY /* only one, which is still to be read */
};

/* What it waits for; the queue that it stands in is its lease's. */
struct wait {
    usec_t until;            /* in worker.fresh: it gives up then; 0: it does not wait there */
    enum client_awaits kind; /* the same */
    uint8_t reason;          /* enum route_reason, of the wait or of the node that was chosen */
    bool notified;           /* query_wait_notify */
    /* The reason of its last hold, which decides how long it may last. */
    uint8_t hold_reason;
};

/* Where its reads went, for choose_node.c. */
struct reads {
    usec_t began;        /* the batch came to be routed */
    usec_t turned_at;    /* it last looked for a better replica */
    int64_t incarnation; /* of the replica that it is on; 0: not known */
    uint32_t kept;       /* reads on its replica since turned_at */
    uint32_t generation; /* balance_by = session: of spread.generation, for home */
    int16_t home;        /* one more than the node that they stay on; 0: none */
    /* What a replica must have for the batch, and how long the batch waits for one. */
    struct route_need need;
    usec_t wait;
    /* See route_note_behind. */
    usec_t behind_since;
};

/* Tens of thousands of them may be idle: what is needed only during a request belongs in kept_request.h. */
struct client {
    struct worker *w;
    struct pool_group *group;
    struct stream st;
    enum client_state state;

    /* Its requests. */
    enum client_phase phase;
    struct loop_task task; /* in the worker's run queue: client_wake */
    struct inbuf in;       /* not used yet */
    const uint8_t
        *view; /* the rest of in, or of the worker's buffer; NULL outside of the request loop */
    size_t view_n;
    size_t inspected;      /* bytes of view that batch accounts for already */
    struct batch *batch;   /* kept_request.h */
    uint32_t stands_at;    /* bytes of in that had come when client_timeouts_tick looked last */
    uint32_t forward_left; /* bytes of a message that was looked at already: they follow it */
    bool forward_drop;     /* they are for nobody */
    uint8_t skip;          /* enum client_skip */
    uint8_t lost_runs;     /* what it asks was lost so often, one server after the other */

    /* The next message continues a pipeline whose first statements a replica has run. */
    bool continues_pipeline;
    /* The request was released from a queue of shared reads, and joins no other. */
    bool runs_alone;
    /* client_check has reported it. */
    bool inconsistent;
    /* It may have missed notifications, and is disconnected when it is next idle. */
    bool missed_notifications;

    /* Its transaction. */
    /* It has no BEGIN, so the next Sync commits it: PostgreSQL 18 reports a Query within a pipeline that way. */
    bool tx_implicit;
    /* A statement of it may have shown or made a commit. */
    bool tx_saw_data;
    /* It has run more than reads and settings. */
    bool tx_has_written;
    bool on_replica;
    bool tx_session;   /* it may have changed settings */
    uint8_t tx_commit; /* enum classify_commit; only while worker->weak */
    uint8_t tx_end;    /* enum client_tx_end */
    uint8_t parsed;    /* enum client_parsed */
    struct txn txn;
    struct tracked_writes writes;
    /* replica_locks.h; NULL: it has run no DDL. */
    struct lock_request *lock_request;
    struct doubt *doubt;   /* commit_in_doubt.h; NULL: none */
    struct replay *replay; /* transaction_replay.h; NULL: none */
    struct inbuf notes;    /* notifications that wait for its end */
    usec_t tx_since;       /* 0: it is in none */
    usec_t request_at;
    usec_t ready_at; /* when it was last told to go on */

    /* The queue of shared reads whose head it is (shared_queue.h); NULL: none. */
    struct shared_queue *shared;
    /* st.received of its server connection when that was linked. */
    uint64_t received_at_link;

    struct wait wait;
    struct reads reads;
    struct own_settings own;    /* SET tanist.* */
    struct client_rules *rules; /* rules.h; NULL: there are none */
    struct session session;

    /* Who it is, and how it came in. */
    int route_mode;            /* enum route_mode, of the listener */
    enum client_rights rights; /* to the console */
    uint32_t slot;
    uint32_t role;               /* OID, when it logged in; 0: not known */
    uint32_t key_pid;            /* that it was told: cancel_pid, or that of its home */
    uint8_t key[CLIENT_KEY_MAX]; /* cancels its statements; protocol 3.0 knows four bytes of it */
    uint8_t key_len;
    uint8_t minor;            /* of the protocol that was agreed on */
    uint8_t replication;      /* enum relay_kind */
    uint8_t encryption_asked; /* so often */
    bool needs_tls;           /* the listener's port takes no others */
    bool offers_binding;      /* channel_binding of the listener */
    bool async_counted;       /* among proxy->async_sessions */
    bool console_busy;        /* a command of it is being answered */
    char *names;              /* what these point into */
    const char *peer, *user, *database, *application_name;
    usec_t connected_at, deadline;
    struct tls_ctx *tls_ctx; /* of the listener; NULL: no TLS */
    struct login *login;
    struct extended *console_ext; /* its statements at the console; NULL until the first */
    struct server *relay;         /* of a replication client */
    struct limit *home_limit;     /* counts it among those that were told a pid */
    struct termination termination;
    struct hangup hangup;
    struct list_node all;
    struct list_node in_logins; /* linked until it counts as a session */
    struct loop_free grave;
};

static inline struct client *client_with(struct session *ss)
{
    return CONTAINER_OF(ss, struct client, session);
}
static inline struct client *client_of(const struct lease *l)
{
    return CONTAINER_OF((struct lease *)(uintptr_t)l, struct client, session.lease);
}

/* What the start-up packet says, cut to 63 bytes each. False: no memory. */
bool client_set_names(struct client *c, const char *user, const char *database,
                      const char *application_name) MUST_CHECK;
/* close.c: closes everything of it; its server is cleaned or closed. Idempotent. */
void client_close(struct client *c, const char *why);

/* Puts the client into its worker's run queue: it goes on when the current event is over. Callable from anywhere, also for a
 * closed client. Other events may come first, so the caller leaves a state that is complete. */
void client_wake(struct client *c);

static inline bool client_woken(const struct client *c)
{
    return loop_scheduled(&c->task);
}

static inline void client_wait_in(struct client *c, struct list *l)
{
    lease_wait(&c->session.lease, l);
}
static inline void client_wait_end(struct client *c)
{
    lease_leave(&c->session.lease);
}
/* Of a message that goes nowhere, so many bytes have not come yet. */
static inline void client_drop_rest(struct client *c, uint32_t left)
{
    c->forward_left = left;
    c->forward_drop = left > 0;
}

/* What is to be sent next, as far as it is there. */
static inline struct slice client_next(const struct client *c)
{
    return (struct slice){(const char *)c->view, c->view_n};
}

/* Returns the client that has this slot and serial, or NULL if it has gone. For a message that comes back to its worker. */
struct client *client_find(const struct worker *w, uint32_t slot, uint64_t serial);

/* Returns true if a request of the client is stopped because this daemon has no write lease. */
bool client_waits_for_write_lease(const struct client *c);

/* Returns the column `state` of SHOW CLIENTS. */
const char *client_state_name(const struct client *c);

#endif
