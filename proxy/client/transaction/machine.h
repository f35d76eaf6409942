/* The transaction machine: the shell of core/route/txnode.h. It keeps a transaction's place, and
 * what is needed to begin it again elsewhere. Only this folder uses the members of these structs.
 * session.deferred mirrors the place for the folders below. Worker's thread. */
#ifndef TANIST_CLIENT_MACHINE_H
#define TANIST_CLIENT_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/list.h"
#include "proxy/core/route/txnode.h"
#include "proxy/core/slotset.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/sql/table_names.h"

struct client;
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

/* -- what other folders may ask ---------------------------------------------------------------- */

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

/* As txn_lasts, but the default that a login has shown counts where the catalog leaves it open. */
bool txn_surely_lasts(const struct client *c);
/* Returns true if the transaction reads on replicas until it writes (transaction_reads). */
bool txn_shares_reads(const struct client *c);
/* Returns true if the transaction is on a replica or may still begin on one. */
bool txn_may_use_replica(const struct client *c);
/* Returns true if the batch begins a transaction that may write. */
bool txn_may_write(const struct client *c);
/* Returns the input of txnode_decide, without the batch. */
struct txnode_in txn_describe(const struct client *c, enum txnode_event event);

/* -- events ------------------------------------------------------------------------------------ */

/* Takes in a lone BEGIN, or a SET TRANSACTION of a deferred one. False: a server must answer it. */
bool txn_defer(struct client *c, struct slice sql) MUST_CHECK;
bool txn_defer_modes(struct client *c, struct slice sql) MUST_CHECK;
/* Takes in a BEGIN that the batch binds. */
void txn_note_begin(struct client *c, struct slice sql, const struct classification *k);
/* Collects what a newly linked server needs in front of the batch. False: no room. */
bool txn_send_begin(struct client *c) MUST_CHECK;
/* Takes in that a server has answered the batch with this status. */
void txn_settle(struct client *c, uint8_t status);
/* Takes in that a replica has answered a part of the batch. The rest goes to the primary. */
void txn_settle_part(struct client *c);
/* Makes the transaction begin again. verdict is TXNODE_REROUTE or TXNODE_MOVE. */
void txn_begin_again(struct client *c, enum txnode verdict);
/* Makes the transaction begin again if it can, because its server is lost or has refused. */
void txn_on_server_gone(struct client *c);
/* Makes the transaction begin again on the primary, with nothing but its BEGIN. */
void txn_rewind(struct client *c);
/* Begins the move of an idle transaction that has no server; and ends it, linked or given up. */
void txn_begin_idle_move(struct client *c);
void txn_end_idle_move(struct client *c);
/* Drops all that is known of the transaction. */
void txn_forget(struct client *c);

#endif
