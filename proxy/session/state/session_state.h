/* The data of a session, which proxy/session and its folders share. session.h has the functions.
 * Worker's thread. */
#ifndef TANIST_STATE_SESSION_STATE_H
#define TANIST_STATE_SESSION_STATE_H

#include <stdint.h>

#include "replication/base/list.h"
#include "proxy/core/route/freshness.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/session/look.h"
#include "proxy/core/sql/plain_set.h"
#include "proxy/core/sql/setting_names.h"
#include "proxy/pool/lease.h"
#include "proxy/pool/prepared.h"
#include "proxy/pool/server.h"

struct batch_names;
struct keepalive_sets;
struct listen_notification;
struct listen_reader;
struct new_code;
struct pool_group;
struct params_ref;
struct resets;
struct worker;

struct session;
enum listen_loss : uint8_t;

/* The status of a transaction, with the letters of ReadyForQuery. */
enum tx_status { TX_IDLE = 'I', TX_OPEN = 'T', TX_FAILED = 'E' };

enum session_replayed { REPLAYED_NOT = 0, REPLAYED_ALL, REPLAYED_ONE /* in place of all */ };
enum session_undo {
    UNDO_NOT = 0, /* no, or the transaction has ended well */
    UNDO_MAY,     /* one would */
    UNDONE_MAYBE, /* one did, or was that of a savepoint: a COMMIT behind it counts */
    UNDONE
};

/* How a read of a transaction runs on a replica (core/route/txnode.h). */
enum session_loan {
    LOAN_NONE = 0,
    /* The read's own implicit transaction is enough. */
    LOAN_BARE,
    /* The read follows a BEGIN of tanist's. */
    LOAN_BLOCK,
    /* So it does, and its answer must pass the gate. */
    LOAN_GATED
};

enum session_refill { REFILL_NOTHING = 0, REFILL_LOCAL = 1, REFILL_SESSION = 2 };

/* What may happen when SQL executes a statement that the session has prepared, by PREPARE or by Parse: see struct classification. */
struct session_prepared {
    unsigned touches, releases;
    unsigned facts; /* enum classify_fact */
    uint8_t defines;
};

/* The callbacks of a session's owner. Each may close it. */
struct session_ops {
    /* Its server is as the batch needs it, which goes on. refused: the server does not take one of the session's settings. */
    void (*matched)(struct session *ss, const struct err *refused);
    /* All pipelined setup has succeeded. The callee closes nothing. */
    void (*set_up)(struct session *ss);
    /* At the end of a batch all is known of the session that had to be: it may hear ReadyForQuery. */
    void (*looked)(struct session *ss);
    /* These settings of its server become the session's next. The callee may correct them, and closes nothing. */
    void (*review_settings)(struct session *ss, struct params *seen);
    /* These three close nothing. The owner has room for more notifications; it takes one, or returns
     * false without memory; it learns that the session cannot get all of them. */
    bool (*has_room)(const struct session *ss);
    bool (*notified)(struct session *ss, const struct listen_notification *m);
    void (*missed)(struct session *ss, enum listen_loss why);
    /* The owner passes on what `notified` and `missed` have brought, if it can now. */
    void (*deliver)(struct session *ss);
};

/* The state of a session-state query that is sent right after its batch, without waiting for the
 * answer. A batch that only resets built-in settings needs no such query. */
enum early_query { EARLY_UNSENT = 0, EARLY_SENT, EARLY_ANSWERED, EARLY_FAILED, EARLY_NEEDLESS };

/* The plain SETs of a batch outside of a transaction. */
struct batch_sets {
    unsigned n;
    /* The number of those SETs that reset a built-in setting. */
    unsigned n_resets;
    /* The last one has this form. */
    enum plain_set_form form;
    /* The only one has a known value, and so could do without a server next time. */
    bool may_learn;
    /* The query has found that its setting is a placeholder. */
    bool is_placeholder;
    enum early_query query;
    struct look_names names;
};

struct discards {
    /* The batch uses these caches: enum discard. */
    uint8_t uses;
    /* The batch is sent by its own session, and not among shared reads. */
    bool alone;
    /* A Bind of the batch was sent, so its transaction may have portals or writes of the client. */
    bool bound;
    /* The transaction has changed a setting that plans depend on. */
    bool unsettled;
    /* The id of the connection that has the session's latest numbers. */
    uint64_t numbers_at;
    /* The plans of the session are recorded under this number. */
    uint64_t planner;
    /* The result of params_plan_key, and a hash of its arguments. */
    uint64_t key, key_of;
};

/* What a transaction has done to its search_path or role. */
struct path_changes {
    /* A hash of the changes, or 0 if there are none. */
    uint64_t hash;
    bool unknown;
    /* The last statement may have undone them. */
    bool may_have_ended;
};

struct batch_marks {
    /* A statement may ask for a custom setting; may call a function; and is a DO block. */
    bool asks, ran_query, is_code;
    /* These include the changes of earlier batches. */
    struct path_changes path;
};

/* These belong to marks.h. */
struct own_marks {
    /* See session_marks.names. They include those of the `params` with this hash. */
    struct key_set *names;
    uint64_t params_hash;
    /* The transaction sets names that no text shows; and has run DDL. */
    bool computes_names, ran_ddl;
    /* The transaction tries its backend; and the session has had a transaction block before. */
    bool tries, had_block;
    struct path_changes path;
    struct batch_marks batch;
    /* The kinds of writes that it has run, or NULL. It could have cached numbers for all of them
     * since that time. */
    struct key_set *draws;
    usec_t drew_at;
};

struct temp_buffers {
    /* A hash of the size with which the session has used temporary buffers, or 0. */
    uint64_t size;
    /* The session has marked its present connection, and has not yet asked for the size there. */
    bool marked, size_due;
};

/* The code that the session runs, and that the catalog may not describe. */
struct session_code {
    /* These belong to backend_proof.h. The batch has been tentative since this moment, or with 0 is
     * not; and it has failed to be. */
    usec_t tentative_at;
    bool was_refuted;
    /* The rest belongs to new_code.h. */
    enum code_reach reach;
    enum code_check check;
    /* The session-state query asks for all settings, although no statement is known to set any. */
    bool reads_settings;
    /* The transaction's statement may fail, and has. */
    bool may_fail, has_failed;
    /* The session keeps its backend until the next catalog; and `kept` lacks a statement. */
    bool awaits_catalog, lacks_texts;
    /* When the last statement with a reach was inspected, and by which catalog the first one was. */
    usec_t reached_at;
    uint64_t catalog_id;
    /* Owned. It may be NULL. */
    struct new_code *kept;
};

/* These belong to kept_defaults.h. */
struct session_defaults {
    /* The record of the session's login, or NULL. */
    struct params_ref *record;
    /* The key of the last record that the session was made to suit. */
    uint64_t suited_key;
    /* The session has met a record that differs from its own. */
    bool outdated;
};

struct session {
    /* The owner lends these. */
    const struct session_ops *ops;
    struct worker *w;
    struct pool_group *group; /* NULL until its login */
    const struct batch *batch;
    struct batch_names *sql; /* of that batch */
    uint64_t serial;

    /* What it is, and stays between two transactions: carry.c writes it down for another process. */
    struct params_ref *params;   /* its settings, beyond the defaults of role and database */
    struct params_ref *base;     /* the start-up parameters: what RESET leads to */
    struct params_ref *reported; /* the values sent to the client: reports.h */
    struct session_defaults defaults;
    struct freshness floor;
    struct named_map named; /* statements that it has by Parse */
    struct named_map made;  /* by PREPARE */
    struct pstmt *unnamed;  /* when all that was sent is done */
    struct list subs;       /* channels that are heard for it elsewhere (listen.c) */
    /* Its place in the backlog of notifications. NULL if it has no channels. */
    struct listen_reader *reader;
    struct session_prepared prepared;
    bool wrote; /* at all, so that some server may have its currval() */

    /* The rest ties it to a transaction or a server, and means nothing while it rests (session_is_idle). */
    /* The value of `reported` before the transaction changed it, or NULL. */
    struct params_ref *reported_before;
    uint8_t tx;        /* enum tx_status, as sent to the client */
    bool deferred;     /* its BEGIN was answered; a server gets it with the next batch */
    bool tx_wrote;     /* since the transaction began */
    uint8_t unasked;   /* transactions that wrote since it last asked for currval() */
    bool matched;      /* the linked server has the session's names, and nobody else's */
    bool awaiting;     /* a request waits for our Describe of its statement */
    uint8_t cancelled; /* so often a cancel has hit our question */
    /* Server connections on which the setup of its current request has failed (setup.h). */
    uint8_t setup_failures;
    /* The last server that was asked to take its settings has refused them. */
    bool has_refused_settings;
    struct lease lease; /* of a server, or of whatever else it waits for */
    struct server *server;
    /* The connection that has its transaction, while `server` is NULL or runs a lent read. */
    struct server *parked;
    /* enum session_loan: of the request that is being routed or run. */
    uint8_t loan;
    uint64_t batch_no;          /* of the last batch that got a server */
    struct pstmt *unnamed_done; /* as far as answers tell */
    /* The number of the batch whose prepared statement may have been analysed with an outdated
     * catalog (names.h), or 0. */
    uint64_t unproven_batch;
    /* This continues the batch after listen_sync. It is NULL unless the batch waits for that. */
    void (*synced)(struct session *ss);
    /* The batch is answered, and its ReadyForQuery waits for the session-state query. */
    bool reads_state;
    /* The query of advisory_locks.c has returned a row. */
    bool holds_locks;
    unsigned asks; /* what the batch may read: TOUCH_SEQUENCE, TOUCH_CUSTOM, TOUCH_SETTINGS */
    /* With TOUCH_MODULE among them: the prefixes of the settings (modules.c). May be NULL. */
    struct look_names *modules;
    /* This is NULL unless the batch has such SETs. */
    struct batch_sets *sets;
    /* The keepalive values of the session's SETs (keepalive_sets.h). May be NULL. */
    struct keepalive_sets *keepalive_sets;
    struct session_code code;
    struct discards discards;
    struct own_marks marks;
    struct temp_buffers temp_buffers;
    /* See login_settings.h. NULL if it has none. */
    struct params_ref *login_settings;
    /* The session has defined code that sets a custom setting whose name was not kept. */
    bool defined_unnamed;
    /* A Query that is too long to inspect is passing (named_settings.h). */
    bool in_long_query;
    struct setting_stream long_query;

    /* What its transaction may have changed, and what the session-state query has found (state_query.c). */
    struct look_names *names;   /* settings; NULL: none */
    unsigned touches, releases; /* enum classify_touch */
    unsigned facts;  /* FACT_ALL_SETTINGS: others than those of names; FACT_RESETS_ROLE */
    unsigned pinned; /* what binds it: enum classify_touch, LOOK_STATE */
    enum pin pin;    /* the same, as it is shown */
    uint8_t defines; /* enum classify_defines */
    uint8_t refill;  /* enum session_refill: a RESET may have hit a start-up parameter */
    /* This is NULL unless a custom start-up parameter may have changed. */
    struct resets *resets;
    /* A statement may have set tanist.* for the transaction only. */
    bool local_tanist_setting;
    /* A statement may have set local settings that `names` lacks. */
    bool unnamed_locals;
    /* The text of a statement was PREPARE. TOUCH_PREPARED alone may be a guess. */
    bool ran_prepare;

    /* Its channels (channels.c). */
    bool unlistens; /* the transaction may do more with them than add some */
    bool unlisten;  /* the server listens to what is heard elsewhere now */
    /* The session has gone on after a commit that may have had a LISTEN. */
    bool listen_answered;
    uint8_t replayed;     /* enum session_replayed: they are on the server too, until then */
    uint8_t undo;         /* enum session_undo: does a rollback take them away? */
    struct list *sync_in; /* it waits for all that was sent before (listen_sync); NULL: not */
    struct list_node of_sync;
    uint64_t sync_no;
};

static inline struct session *session_of(const struct lease *l)
{
    return CONTAINER_OF((struct lease *)(uintptr_t)l, struct session, lease);
}
/* Whose server it is; NULL: nobody's. */
static inline struct session *session_at(const struct server *s)
{
    return s->lease ? session_of(s->lease) : NULL;
}

/* Returns true if the batch begins a transaction on its connection, so that more may follow there. */
static inline bool session_begins_block(const struct session *ss)
{
    return (ss->deferred && !ss->loan) || (ss->batch->bits & CLASS_TX_BEGIN);
}

/* Returns true if the linked connection is in a failed transaction. One whose BEGIN is deferred fails there later. */
static inline bool session_failed(const struct session *ss)
{
    return ss->tx == TX_FAILED && !ss->deferred;
}

#endif
