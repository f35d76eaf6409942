/* A transaction's beginning: kept until its first statement, and as long as the transaction has only read on a replica, so
 * that it can begin again elsewhere. Worker's thread. */
#ifndef TANIST_CLIENT_DEFERRED_BEGIN_H
#define TANIST_CLIENT_DEFERRED_BEGIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/slotset.h"
#include "proxy/core/sql/table_names.h"

struct client;
struct local_statements;

enum { BEGIN_TEXT_MAX = 252 };

struct begin {
    bool read_only; /* it is to be so */
    uint8_t asked;  /* enum classify_isolation, as it asks for it */
    uint8_t
        isolation; /* and as it is; what is not known to be READ COMMITTED is taken for REPEATABLE READ */
    bool read; /* something in it may have taken a snapshot */
    bool tied; /* it has left something on its replica, or cannot be kept: no way to begin again */
    bool leaves; /* it needs the primary from now on */
    /* A statement has shown now(), which would be another time after a new BEGIN. */
    bool told_time;
    /* The unnamed portal was bound and not executed yet. */
    bool bound;
    /* text->tables is not empty. */
    bool holds_tables;
    /* It is beginning again on the primary without a request of the client (idle_move.h). */
    bool moves_idle;
    /* Its first statement has run. */
    bool has_run;
    uint16_t len;
    /* core/route/txkinds.h, until the transaction writes or ends; 0: nothing is to be learned from it. */
    uint32_t kind;
    /* local_statements.h; NULL: none. */
    struct local_statements *local;
    struct begin_text *text; /* NULL: nothing is kept */
};

struct begin_text {
    /* table_locks.h: what the transaction has read on replicas, and in which database. */
    struct slotset tables;
    uint32_t database;
    /* The first names_held bytes of names are of reads that were sent to a replica. */
    uint16_t names_held;
    struct table_names names;
    char sql[BEGIN_TEXT_MAX]; /* BEGIN with its options, SET TRANSACTION behind it */
};

/* True if its first snapshot lasts to its end. */
static inline bool begin_lasts(const struct begin *b)
{
    return b->isolation >= ISOLATION_REPEATABLE_READ;
}

/* Answers the inspected batch, the first `end` bytes of the view, if it is a lone BEGIN, or a lone SET TRANSACTION, COMMIT or
 * ROLLBACK of a transaction that has no server. True: it was answered. */
bool client_begin_answers(struct client *c, size_t end);
/* A statement of a batch that begins a transaction by Bind and Execute. */
void client_begin_note(struct client *c, struct slice sql, const struct classification *k);
/* In front of the first statement, in the same packet. False: no room. */
bool client_begin_send(struct client *c) MUST_CHECK;

/* The server of a transaction is to be left or is lost: begin again at the next statement, if that is possible. */
void client_begin_again(struct client *c);
/* The part of the batch that was sent is over; the rest goes to the primary, unless the transaction failed. */
void client_begin_left(struct client *c);
/* The batch is over, and the server said that the transaction is so. */
void client_begin_settle(struct client *c, uint8_t status);

#endif
