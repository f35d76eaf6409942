/* The data of the transaction machine (transaction/machine.h). Only that folder uses the members;
 * others call the functions below. Worker's thread. */
#ifndef TANIST_STATE_TXN_H
#define TANIST_STATE_TXN_H

#include <stdint.h>

#include "replication/base/list.h"
#include "proxy/core/route/txnode.h"
#include "proxy/core/slotset.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/sql/table_names.h"

enum { BEGIN_TEXT_MAX = 252, BEGIN_ANSWER_MAX = 64 };

/* Independent facts about a transaction. */
enum txn_fact {
    /* Its backend has run a request of the client. */
    TXN_USED = 1,
    /* That may have written, or set more than the local statements would set again. */
    TXN_UNREPEATABLE = 2,
    /* The backend may hold a named portal or the like, which no read needs. */
    TXN_HOLDS = 4,
    /* Its unnamed portal is not finished. */
    TXN_OPEN_PORTAL = 8,
    /* The last query was lent. */
    TXN_LENT_LAST = 16,
    /* The backend does not apply idle_in_transaction_session_timeout until its next request. */
    TXN_TIMER_STOPPED = 32,
    /* The backend was lost while it was parked. The next request learns of that. */
    TXN_BACKEND_LOST = 64
};

/* What has become of the current request so far. */
enum txn_request {
    REQUEST_NEW = 0,
    /* It has passed the gate on the primary, and looks for a replica. */
    REQUEST_GATED,
    /* It has had its turn on a replica. */
    REQUEST_TRIED,
    /* It waits for a replay that its own transaction blocks. */
    REQUEST_BLOCKS_REPLAY
};

/* Why a transaction is in TXN_STARTING. */
enum txn_start : uint8_t {
    START_AT_BEGIN = 0,
    /* Its first read has found the backend unfit that it had tried (session/marks.h). */
    START_AFTER_TRY,
    /* DDL needs its locks. The client does not wait for that. */
    START_FOR_LOCKS
};

struct txn {
    /* enum txn_place, enum txn_progress, enum txn_request, and bits of enum txn_fact */
    uint8_t place, progress, request, facts;
    bool read_only;
    /* enum classify_isolation, as asked for and as it is. An unknown default counts as REPEATABLE
     * READ. */
    uint8_t asked, isolation;
    /* The length of kept->sql; 0: the BEGIN is not kept. */
    uint8_t len;
    /* The kind (core/route/txkinds.h); 0 before the first statement. */
    uint32_t kind;
    /* Both may be NULL. */
    struct local_statements *local;
    struct txn_kept *kept;
};

/* The tables of lent reads (table_locks.h). */
struct txn_tables {
    /* The transaction is linked into worker.transactions.holders while `counted` or awaits_list is
     * true. */
    struct list_node node;
    bool counted;
    struct client *client;
    uint32_t database;
    /* This changes when the lists are emptied, so that older marks of savepoints stand for their begin. */
    uint32_t generation;
    /* Offsets into `names`: the end of the tables that were read, sent to be locked, and locked. */
    uint16_t read, sent, locked;
    struct table_names names;
    /* What replicas have reported besides (owned, or NULL), and how many of those were sent and locked. */
    struct locked_relations *listed;
    uint16_t listed_sent, listed_locked;
    /* The replica has not listed the locks of the running read yet. Until it does, the read is counted for all tables
     * in may_reach. */
    bool awaits_list;
    struct slotset may_reach;
    /* The replica's report on the locks of the present read. It is kept for every kind of
     * transaction. */
    struct lock_report report;
};

/* See read_history.h. The first n_settled tables are of answered batches. */
struct txn_seen {
    /* It is owned, and may be NULL. */
    struct seen_table *tables;
    uint16_t n, n_settled, capacity;
    /* The first of those batches was classified by this table map. */
    uint64_t map_id;
};

struct txn_kept {
    struct txn_tables tables;
    struct txn_seen seen;
    /* Both are owned, and may be NULL (gated_reads.h, lent_portals.h). */
    struct gated_read *gated;
    struct lent_portal *portals;
    /* The backend on the primary last got a request then, or 0 before the first. */
    usec_t backend_used_at;
    /* The primary showed every commit up to here before the BEGIN. */
    lsn_t shown;
    enum txn_start start;
    /* The client gets this answer when the primary has the BEGIN. */
    uint8_t answer_n, answer[BEGIN_ANSWER_MAX];
    /* The BEGIN, and the statements behind it that have changed the modes. */
    char sql[BEGIN_TEXT_MAX];
};

static inline bool txn_read_only(const struct txn *t)
{
    return t->read_only;
}
static inline bool txn_serializable(const struct txn *t)
{
    return t->isolation == ISOLATION_SERIALIZABLE;
}
/* Returns true if the first snapshot lasts to the end. */
static inline bool txn_lasts(const struct txn *t)
{
    return t->isolation >= ISOLATION_REPEATABLE_READ;
}
/* Returns true if the BEGIN was seen, so that the modes above are right. */
static inline bool txn_knows_modes(const struct txn *t)
{
    return t->kept != NULL;
}
/* Returns true if the BEGIN can also be sent again. */
static inline bool txn_is_kept(const struct txn *t)
{
    return t->len > 0;
}
/* Returns true if the transaction has one of these facts. */
static inline bool txn_has(const struct txn *t, unsigned facts)
{
    return (t->facts & facts) != 0;
}
/* Returns true if another backend can be given the transaction's settings. */
static inline bool txn_is_repeatable(const struct txn *t)
{
    return t->len > 0 && !(t->facts & TXN_UNREPEATABLE);
}
static inline bool txn_is_at(const struct txn *t, enum txn_place place)
{
    return t->place == place;
}
/* Returns true if the client waits for the end of TXN_STARTING. */
static inline bool txn_owes_answer(const struct txn *t)
{
    return t->kept->start != START_FOR_LOCKS;
}
/* Returns true if the transaction is looking for a backend in place of one that it has tried. */
static inline bool txn_starts_after_try(const struct txn *t)
{
    return t->place == TXN_STARTING && t->kept->start == START_AFTER_TRY;
}
static inline bool txn_lost_time(const struct txn *t)
{
    return t->progress == TXN_TIME_LOST;
}
/* Returns true if each read may get another node. */
static inline bool txn_routes_each_read(const struct txn *t)
{
    return txn_is_repeatable(t) && !txn_lasts(t);
}

#endif
