/* A session's state that lives in servers: settings, and what binds it to one server. Worker's thread.
 *
 * The session knows its settings (params) and what pins it. Statements that may change either are noticed
 * (session_note_statement); at the end of their transaction, before the client hears ReadyForQuery, the server is asked what is so
 * (session_query_state, core/session/look.h) and the answer becomes both the session's state and the server's label. Invariant: the
 * label (server->params) of a server that nobody uses equals its real settings.
 *
 * Only files of this folder assign to the fields of struct session; others read them. `lease` and `floor` are objects of their own
 * modules (pool/lease.h, core/route/freshness.h). */
#ifndef TANIST_SESSION_SESSION_H
#define TANIST_SESSION_SESSION_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/list.h"
#include "proxy/core/route/freshness.h"
#include "proxy/core/session/look.h"
#include "proxy/core/sql/setting_names.h"
#include "proxy/pool/lease.h"
#include "proxy/pool/prepared.h"
#include "proxy/pool/server.h"
#include "proxy/session/prepared/names.h"
#include "discards.h"

struct batch;
struct classification;
struct pool_group;
struct params_ref;
struct worker;

struct session;

/* The status of a transaction, with the letters of ReadyForQuery. */
enum tx_status { TX_IDLE = 'I', TX_OPEN = 'T', TX_FAILED = 'E' };

enum session_replayed { REPLAYED_NOT = 0, REPLAYED_ALL, REPLAYED_ONE /* in place of all */ };
enum session_undo {
    UNDO_NOT = 0, /* no, or the transaction has ended well */
    UNDO_MAY,     /* one would */
    UNDONE_MAYBE, /* one did, or was that of a savepoint: a COMMIT behind it counts */
    UNDONE
};

enum session_refill { REFILL_NOTHING = 0, REFILL_LOCAL = 1, REFILL_SESSION = 2 };

/* What may happen when SQL executes a statement that the session has prepared, by PREPARE or by Parse: see struct classification. */
struct session_prepared {
    unsigned touches, releases;
    unsigned facts; /* enum classify_fact */
    uint8_t defines;
};

/* What a session tells whoever has it. Each may close it. */
struct session_ops {
    /* Its server is as the batch needs it, which goes on. refused: the server does not take one of the session's settings. */
    void (*matched)(struct session *ss, const struct err *refused);
    /* All pipelined setup has succeeded. The callee closes nothing. */
    void (*set_up)(struct session *ss);
    /* At the end of a batch all is known of the session that had to be: it may hear ReadyForQuery. */
    void (*looked)(struct session *ss);
    /* These settings of its server become the session's next. The callee may correct them, and closes nothing. */
    void (*review_settings)(struct session *ss, struct params *seen);
    /* A notification on one of its channels; and the time for which some may have been missed (0: during a takeover). */
    void (*notified)(struct session *ss, const char *channel, const char *payload, int pid);
    void (*missed)(struct session *ss, unsigned ms);
};

struct session {
    /* Lent by whoever has it. */
    const struct session_ops *ops;
    struct worker *w;
    struct pool_group *group; /* NULL until its login */
    const struct batch *batch;
    struct batch_names *sql; /* of that batch */
    uint64_t serial;

    /* What it is, and stays between two transactions: carry.c writes it down for another process. */
    struct params_ref *params; /* its settings, beyond the defaults of role and database */
    struct params_ref *base;   /* the start-up parameters: what RESET leads to */
    struct params_ref *told;   /* what the client was told of some of them: reports.h */
    struct freshness floor;
    struct named_map named; /* statements that it has by Parse */
    struct named_map made;  /* by PREPARE */
    struct pstmt *unnamed;  /* when all that was sent is done */
    struct list subs;       /* channels that are heard for it elsewhere (listen.c) */
    struct session_prepared prepared;
    bool wrote; /* at all, so that some server may have its currval() */

    /* The rest ties it to a transaction or a server, and means nothing while it rests (session_is_idle). */
    uint8_t tx;        /* enum tx_status, as the client was told */
    bool deferred;     /* its BEGIN was answered; a server gets it with the next batch */
    bool tx_wrote;     /* since the transaction began */
    uint8_t unasked;   /* transactions that wrote since it last asked for currval() */
    bool matched;      /* the linked server has the session's names, and nobody else's */
    bool awaiting;     /* a request waits for our Describe of its statement */
    uint8_t cancelled; /* so often a cancel has hit our question */
    /* Server connections on which the setup of its current request has failed (setup.h). */
    uint8_t setup_failures;
    struct lease lease; /* of a server, or of whatever else it waits for */
    struct server *server;
    uint64_t batch_no;          /* of the last batch that got a server */
    struct pstmt *unnamed_done; /* as far as answers tell */
    /* This continues the batch after listen_sync. It is NULL unless the batch waits for that. */
    void (*synced)(struct session *ss);
    /* The batch is answered, and its ReadyForQuery waits for the session-state query. */
    bool reads_state;
    /* The query of advisory_locks.c has returned a row. */
    bool holds_locks;
    unsigned asks; /* what the batch may read: TOUCH_SEQUENCE, TOUCH_CUSTOM, TOUCH_SETTINGS */
    /* With TOUCH_MODULE among them: the prefixes of the settings (modules.c). May be NULL. */
    struct look_names *modules;
    struct discards discards;
    /* The session has defined code that sets a custom setting whose name was not kept. */
    bool defined_unnamed;
    /* A Query that is too long to inspect is passing (named_settings.h). */
    bool in_long_query;
    struct setting_stream long_query;

    /* What its transaction may have changed, and what a look at the server has found (state_query.c). */
    struct look_names *names;   /* settings; NULL: none */
    unsigned touches, releases; /* enum classify_touch */
    unsigned facts;  /* FACT_ALL_SETTINGS: others than those of names; FACT_RESETS_ROLE */
    unsigned pinned; /* what binds it: enum classify_touch, LOOK_STATE */
    enum pin pin;    /* the same, as it is told */
    uint8_t defines; /* enum classify_defines */
    uint8_t refill;  /* enum session_refill: a RESET may have hit a start-up parameter */
    /* A statement may have set tanist.* for the transaction only. */
    bool local_tanist_setting;
    /* The text of a statement was PREPARE. TOUCH_PREPARED alone may be a guess. */
    bool ran_prepare;

    /* Its channels (channels.c). */
    bool unlistens;       /* the transaction may do more with them than add some */
    bool unlisten;        /* the server listens to what is heard elsewhere now */
    bool told_listening;  /* a LISTEN was answered; the server tells until the transaction ends */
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

/* -- the server connection (link.c) ----------------------------------------------------------------------------------- */

/* Makes s the session's server connection. It must have none. */
void session_link(struct session *ss, struct server *s);
/* Returns the linked connection to its pool, which cleans it as `left` says. Answers that are still to come are ignored. */
void session_give_back(struct session *ss, struct server_left left, usec_t now);
/* Hands the connection, on which the session has left nothing, straight to another lease. */
void session_pass_on(struct session *ss, struct lease *to);
/* Closes the linked connection, which is broken or unusable. why goes to the log. */
void session_give_up(struct session *ss, const char *why);
/* Returns true while the session waits for an internal statement, or for listen_sync. */
static inline bool session_awaits(const struct session *ss)
{
    return ss->synced || (ss->server && ss->server->awaited);
}
/* Records that the client was told the settings that the linked connection has reported. */
void session_reports_sent(struct session *ss);

/* -- transactions and batches (transaction.c) -------------------------------------------------------------------------- */

/* Sets the status of the transaction. Nothing else does. */
static inline void session_set_status(struct session *ss, enum tx_status status)
{
    BUG_ON(status != TX_IDLE && status != TX_OPEN && status != TX_FAILED);
    ss->tx = (uint8_t)status;
}
/* Returns true if the linked connection is in a failed transaction. One whose BEGIN is deferred fails there later. */
static inline bool session_failed(const struct session *ss)
{
    return ss->tx == TX_FAILED && !ss->deferred;
}
/* Says that the next batch must take the transaction's BEGIN to its server; and that no BEGIN is owed any more. */
void session_defer_begin(struct session *ss);
void session_end_deferral(struct session *ss);
/* Lends the session the record of its current batch, until the next call. */
void session_use_batch(struct session *ss, const struct batch *b, struct batch_names *names);
/* Forgets what was noted for the current batch alone, which is over or will be inspected again. */
void session_batch_reset(struct session *ss);
/* Counts a batch whose first message is about to go to the linked connection. */
void session_batch_begins(struct session *ss);
/* Takes in the batch's ReadyForQuery. The session's status is still the earlier one afterwards. */
void session_batch_ends(struct session *ss, enum tx_status status);
/* Takes in the answer to a Sync of ours that cut the batch short, the status too. */
void session_batch_cut(struct session *ss);
/* Follows session_batch_ends when no transaction is open any more. */
void session_transaction_ends(struct session *ss, bool on_replica);
/* Returns what the session's DDL has changed since the last call: bits of enum classify_defines. */
unsigned session_take_defines(struct session *ss);

/* -- noticing ---------------------------------------------------------------------------------------------------------- */

/* Notes what a statement of the batch may change. runs: it is not refused for standing in a failed transaction. */
void session_note_statement(struct session *ss, const struct classification *k, bool runs);
/* Notes that the batch may change these too: bits of enum classify_touch. */
void session_note_touches(struct session *ss, unsigned touches);
/* Notes that a part of the batch has not arrived, so that it may read any setting. */
void session_note_partial(struct session *ss);
/* Takes back what was noted since ss->touches had this value: those statements will not run on this connection. */
void session_unnote(struct session *ss, unsigned touches);
/* It has parsed a statement under a name that SQL may execute. */
void session_parsed(struct session *ss, const struct classification *k);
/* Adds to an EXECUTE what it may do. */
void session_executes(const struct session *ss, struct classification *k);
/* Undoes what the transaction and its unanswered requests did to the session: they are lost with their server. */
void session_forget(struct session *ss);

/* -- login and settings ------------------------------------------------------------------------------------------------ */

/* Puts a new session into its group. startup: its start-up parameters; NULL if session_take_up follows. False: no memory. */
bool session_join(struct session *ss, struct pool_group *g, const struct params *startup);
/* Asks the linked connection to take the start-up parameters, by the Query `what`. False: they are too long. */
bool session_verify(struct session *ss, const struct internal *what) MUST_CHECK;
/* Begins the session with what that connection has reported. */
void session_verified(struct session *ss);
/* Replaces the session's settings without a server. False: no memory. */
bool session_set_params(struct session *ss, const struct params *p) MUST_CHECK;

/* The client is in: its settings are its start-up parameters, as the server spells them. False: no memory. */
bool session_begin(struct session *ss) MUST_CHECK;

/* -- pins, and what the server has of the session ---------------------------------------------------------------------- */

/* Would it be lost with its server? (What currval() says is given up.) */
bool session_is_bound(const struct session *ss);

/* Returns what its transaction may have changed and the server has not reported yet: bits of enum
 * classify_touch. */
unsigned session_unread_changes(const struct session *ss);
/* At the end of a batch: must the server be asked before the client is told? */
bool session_must_look(const struct session *ss, uint8_t status);
/* Asks, or ends the batch at once if there is nothing to ask. The client's ReadyForQuery has been kept back. */
void session_query_state(struct session *ss);
/* All is known that must be: the client may be told ReadyForQuery. */
void session_over(struct session *ss);

/* Has this server what the session's currval() would say? */
bool session_owns(const struct session *ss, const struct server *s);
/* Is its currval() all that keeps it on its server, and would it hardly be asked for, having asked for nothing for so long? Then others who
 * wait may have the server: the session finds its way back, and unless somebody else has written there nothing is lost. */
bool session_lends(const struct session *ss, usec_t rested);

/* It is bound by these: enum classify_touch, LOOK_STATE. */
void session_set_pins(struct session *ss, unsigned pinned);

/* custom_settings.c. Settings that nobody knows of. The linked server has run code that may have set more than a look finds. */
void session_composes(struct server *s);
/* The linked server is about to run the client's batch: must it forget first what others have set there? */
bool session_takes_over(struct session *ss) MUST_CHECK;
/* And it does, or has done DISCARD ALL (c is NULL). */
void session_forgets(struct server *s, const struct session *ss);

/* The server's label will be `then`, or nothing as the client has left it: what it has heard of. */
void session_leaves_settings(struct server *s, const struct params *then);
void session_leaves_all(struct server *s, const struct session *ss);
/* Does its batch ask for custom settings, and would it see there that others have had some? */
bool session_would_notice(const struct session *ss, const struct server *s);
/* Lets all sessions of the group be asked for this name after code has run, if it is that of a
 * custom setting and leaves room for the catalog's names. */
void session_learn_name(struct pool_group *g, struct slice name);

/* What must come before the first message of a batch on a server that is linked already. next: what is to be sent, as far as it is
 * there. False: no room. */
bool session_precede(struct session *ss, struct slice next) MUST_CHECK;

void session_init(struct session *ss, struct worker *w, const struct session_ops *ops);
void session_free(struct session *ss);

/* A command of a transaction in which its channels were put on the server is complete: that may have ended it. */
void session_on_tag(struct session *ss, const char *tag, size_t n);
/* A linked session is about to send a batch. If it listens and may write, what came from that server before must have been heard, so that it knows
 * its own. False: it waits, and the batch goes on then. */
bool session_claims(struct session *ss) MUST_CHECK;
enum session_sent { SESSION_SENT = 1, SESSION_WAIT, SESSION_FAILED };
/* Makes the settings of the linked server equal to the session's, collected for the same packet as the statement; WAIT:
 * the server may refuse them, so the batch goes on when it has answered. */
enum session_sent session_send(struct session *ss, struct slice next) MUST_CHECK;

#endif
