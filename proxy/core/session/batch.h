/* A batch: what a session asks at once, a Query or extended messages up to Sync, as it was seen so far. Its client keeps the account; its
 * server is made to match it. Pure. */
#ifndef TANIST_CORE_BATCH_H
#define TANIST_CORE_BATCH_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "proxy/core/sql/check_points.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/sql/sqllex.h"

struct pstmt;

enum { BATCH_HELD_MAX = 80 };

/* What its texts and messages do, besides enum classify_fact. */
enum batch_fact {
    BATCH_CHAINS = FACT_NEXT,       /* COMMIT or ROLLBACK AND CHAIN is among them */
    BATCH_CHAINED = FACT_NEXT << 1, /* the last end of a transaction was one */
    BATCH_COMMITS = FACT_NEXT << 2, /* may end an explicit transaction successfully */
    BATCH_PARTIAL = FACT_NEXT << 3, /* CALL, DO, VACUUM and the like: may commit in between */
    /* A text has only plain SETs (core/sql/plain_set.h). */
    BATCH_PLAIN_SET = FACT_NEXT << 4,
    BATCH_DOUBTFUL = FACT_NEXT << 5, /* one may write, and no hint says that it reads */
    BATCH_PARSES_LISTEN = FACT_NEXT
                          << 6, /* one that is only parsed changes what the session listens to */
    BATCH_PORTALS = FACT_NEXT << 7, /* opens one that has a name, so it may outlive the batch */
    BATCH_FETCHES =
        FACT_NEXT << 8, /* takes a limited number of rows from one, so it may do so again */
    BATCH_FLUSH = FACT_NEXT << 9, /* was inspected as far as a Flush only */
    /* It leaves something on its replica that keeps the transaction there. */
    BATCH_TIES = FACT_NEXT << 10,
    /* It counts as a read only because it leaves nothing, like SELECT random() or SHOW. */
    BATCH_PREFERS_PRIMARY = FACT_NEXT << 11,
    /* A statement pins the session for a function (client/route/function_pins.h). */
    BATCH_PINS = FACT_NEXT << 12
};

enum batch_form {
    BATCH_EXTENDED = 0,
    BATCH_SIMPLE,   /* a Query */
    BATCH_CONVERTED /* a Query that was sent as extended requests (commit_xid.h) */
};

/* How much of it a server has got. That outlives the connection: core/commit/loss.h judges by it. */
enum batch_sent {
    BATCH_UNSENT = 0,
    BATCH_OPEN, /* a part; or its Sync too, but the server ignored that */
    BATCH_WHOLE /* up to its Sync, or it is a Query: the client waits for ReadyForQuery */
};

/* How far the statements have come that tanist sends ahead of it (client/recovery/await_setup.h). */
enum batch_setup {
    BATCH_SETUP_OPEN = 0, /* more may be added */
    BATCH_SETUP_SENT,
    BATCH_SETUP_FAILED /* the client got the error, and the batch will not be sent */
};

/* An ErrorResponse came. */
enum batch_error {
    BATCH_FINE = 0,
    BATCH_FAILED,
    BATCH_BROKEN, /* answers of the server were dropped, though the client got no error */
    BATCH_MUTED,  /* that was sent; the rest of its answer is not */
    BATCH_MOVES   /* nothing of its answer is sent: it runs again elsewhere */
};

/* What is known of its commit, before the client is answered. */
enum batch_commit {
    BATCH_UNCERTAIN = 0,
    BATCH_EMPTY,   /* it has no transaction id: there is nothing to commit */
    BATCH_UNSYNCED /* it is done, but nobody waited for replicas, which may not have it */
};

/* See client/recovery/unconfirmed.h. */
enum batch_confirmation { BATCH_CONFIRMED = 0, BATCH_UNCONFIRMED, BATCH_REFUTED };

/* See client/transaction/table_checks.h. */
struct batch_checks {
    /* A check was sent; and the tables that the batch has read are not all known. */
    bool sent, lacks_rows;
    /* The tables of earlier reads were checked ahead of the request; its checks follow it as a
     * request of their own; and it was replaced by a Query that fails. */
    bool is_preceded, is_followed, is_refused;
    /* The last portal may have further rows. */
    bool may_resume;
    /* That many Flush messages have unanswered checks ahead of them. */
    uint16_t flushes;
    /* A statement has read since the last check; the one that is bound reads nothing; and one has
     * ended the transaction. */
    bool has_read, is_blind, ended;
    /* The check of the snapshot is bound, and has yet to run. */
    bool has_portal;
    /* The request is a part of a shared send, which has these checks for it. */
    bool is_shared;
    uint8_t shared;
    /* A Query has that many statements of checks at its points. Of those at the point that the
     * server has reached, results_left are unanswered. `completed` counts the client's. */
    uint8_t results[CHECK_POINTS_MAX], results_left;
    uint32_t completed;
    struct check_points points;
};

struct batch {
    /* What it asks. */
    unsigned bits;        /* enum class_bits of all statements; CLASS_READ alone: a read */
    unsigned parsed_bits; /* of statements that were only parsed */
    unsigned each, first; /* as in struct classification: of all statements, and of the first */
    unsigned facts;       /* enum classify_fact, enum batch_fact */
    unsigned n_statements;
    enum classify_block block;
    /* This many of them are plain SETs for the session, outside of a transaction. */
    unsigned n_sets;
    /* Only the primary can check one of their values. */
    bool sets_on_primary;
    /* A statement may give its transaction an id, and certainly takes a snapshot. */
    bool may_assign_xid;
    /* A statement runs unreadable code, which may take a session-level advisory lock. */
    bool may_lock_unseen;
    /* A local statement calls set_config(), and so takes a snapshot. */
    bool local_selects;
    /* A statement is a SHOW. */
    bool shows;
    /* This many statements, of any class, are plain SETs of custom settings and so write nothing. */
    unsigned n_custom_sets;
    /* `each`, and what may change in the session (enum classify_touch), without local statements. */
    unsigned others, changes;
    uint32_t executes;           /* Execute messages that were inspected */
    uint8_t n_local;             /* statements noted by client/transaction/local_statements.h */
    uint32_t n_undo_steps;       /* statements noted by client/own/setting_undo.h */
    enum classify_reason reason; /* why it is not a read */
    struct classify_tx tx;
    struct footprint footprint;
    uint8_t commit_text;         /* enum classify_commit: what its texts do to synchronous_commit */
    uint8_t primary;             /* enum route_reason: why it needs the primary, though it reads */
    uint8_t level;               /* enum consistency: what its hints ask for; 0: nothing */
    int8_t to_node;              /* one more than the node that a hint names; 0: none */
    usec_t max_lag;              /* of a hint; 0: none */
    struct pstmt *stmt, *parsed; /* the last ones bound and parsed, with a reference */

    /* With BATCH_PINS: one more than the offset of the first such message; and how that has fared. */
    size_t pins_at;
    enum { BATCH_PIN_UNASKED = 0, BATCH_PIN_GRANTED, BATCH_PIN_REFUSED } pin;

    /* What was sent. */
    usec_t started;
    bool read;        /* it was routed as one */
    bool ruled;       /* a statement of it was matched with the rules (client/state/rules.h) */
    bool cancel_sent; /* for the client, or by query_timeout */
    enum batch_setup setup;
    enum batch_sent sent;
    enum batch_form form;
    size_t used;        /* bytes that were forwarded */
    usec_t canceled_at; /* by query_timeout; 0: not */
    /* That was for statement_timeout, which has also counted the wait for a replica. */
    bool timed_out;

    /* For running again. */
    bool retry; /* it does; not once more */
    /* It ends with a Flush. It is retained, and later messages wait, only until its setup has succeeded. */
    bool retained_for_setup;
    uint8_t confirmation; /* enum batch_confirmation */
    /* The whole answer of a lent read is held until it is judged, or was so; and enum lent_answer. */
    bool held_whole, was_held;
    uint8_t answer;
    /* The gate of client/transaction/gated_reads.h goes ahead of it. */
    bool gates;
    /* It is lent, and a query for its locks follows it (core/sql/locked_relations.h). */
    bool lists_locks;
    struct batch_checks checks;
    /* enum loan_refusal, for a read of a transaction that has run on the primary; and whether transaction_reads = replica would lend it. */
    uint8_t refusal;
    bool movable;

    /* What was answered. */
    uint32_t asked, completed; /* statements, as far as they can be counted */
    uint64_t answer_bytes;
    bool delivered; /* a byte of it went to the client */
    uint8_t held_n;
    enum batch_error error;
    enum batch_commit commit;
    uint64_t xid;   /* of its commit; 0: not known */
    usec_t learned; /* the query for that was sent; 0: it was not */

    /* statement_costs.h */
    uint64_t cost;  /* the row of the statement that came last; 0: none */
    uint32_t calls; /* of that */
    /* This many statements have ended with the tag SELECT. */
    uint32_t selects;
    uint64_t rows;
    usec_t waited; /* before `started` */
    char *values;  /* its text as it came, with parameters; owned; NULL: nobody wants to know */

    /* Last, and not cleared for the next batch: held_n says how many count. */
    uint8_t held[BATCH_HELD_MAX]; /* a CommandComplete that waits for its commit */
    /* If pins_at is set: the result of pin_cause_find for that message. */
    char pin_cause[LEX_NAME_MAX + 1];
};

/* Something of it was sent. */
static inline bool batch_opened(const struct batch *b)
{
    return b->sent != BATCH_UNSENT;
}
/* It has a statement besides BEGIN. */
static inline bool batch_has_statement(const struct batch *b)
{
    return (b->each & ~(unsigned)CLASS_TX_BEGIN) || b->n_local > 0;
}

/* Returns true if it is one SHOW. */
static inline bool batch_only_shows(const struct batch *b)
{
    return b->n_statements == 1 && b->shows && !b->changes;
}

/* Returns true if it locks relations that its Parse does not. */
static inline bool batch_locks_more(const struct batch *b)
{
    return b->footprint.facts & (FOOTPRINT_BY_CODE | FOOTPRINT_CHILDREN);
}

/* Returns true if all of its statements count in n_sets. */
static inline bool batch_only_sets(const struct batch *b)
{
    return b->n_sets > 0 && b->n_sets == b->n_statements && b->bits == CLASS_SESSION;
}
/* Returns true if it is routed like a read, but sees no data. */
static inline bool batch_sets_anywhere(const struct batch *b)
{
    return b->read && batch_only_sets(b);
}

/* Outside of a transaction, the id of its commit was asked for in front of that. */
static inline bool batch_xid_asked(const struct batch *b, uint8_t tx)
{
    return b->learned > 0 && tx == 'I';
}
/* Returns the message for a batch that is cancelled. */
static inline const char *batch_cancel_text(const struct batch *b)
{
    return b->timed_out     ? "canceling statement due to statement timeout"
           : b->canceled_at ? "canceling statement due to query_timeout"
                            : "canceling statement due to user request";
}
static inline void batch_failed(struct batch *b)
{
    if (b->error == BATCH_FINE)
        b->error = BATCH_FAILED;
}

#endif
