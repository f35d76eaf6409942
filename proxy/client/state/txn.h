/* The data of the transaction machine (transaction/machine.h). Only that folder uses the members;
 * others call the functions below. Worker's thread. */
#ifndef TANIST_STATE_TXN_H
#define TANIST_STATE_TXN_H

#include <stdbool.h>
#include <stdint.h>

#include "proxy/core/route/txnode.h"
#include "proxy/core/slotset.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/sql/table_names.h"

struct local_statements;

enum { BEGIN_TEXT_MAX = 252 };

struct txn {
    /* enum txn_place and enum txn_progress */
    uint8_t place, progress;
    bool read_only;
    /* enum classify_isolation, as asked for and as it is. An unknown default counts as REPEATABLE
     * READ. */
    uint8_t asked, isolation;
    /* The length of kept->sql; 0: the BEGIN is not kept. */
    uint16_t len;
    /* The kind (core/route/txkinds.h); 0 before the first statement. */
    uint32_t kind;
    /* Both may be NULL. */
    struct local_statements *local;
    struct txn_kept *kept;
};

struct txn_kept {
    /* table_locks.h: what the transaction has read on replicas, and in which database. */
    struct slotset tables;
    uint32_t database;
    /* The first names_held bytes of names are of reads that were sent to a replica. */
    uint16_t names_held;
    struct table_names names;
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
static inline bool txn_moves_idle(const struct txn *t)
{
    return t->place == TXN_MOVING_IDLE;
}
static inline bool txn_lost_time(const struct txn *t)
{
    return t->progress == TXN_TIME_LOST;
}
/* Returns true if each read may get another node. */
static inline bool txn_routes_each_read(const struct txn *t)
{
    return t->len > 0 && !txn_lasts(t) && t->place != TXN_TIED && t->progress != TXN_TIME_SHOWN;
}

#endif
