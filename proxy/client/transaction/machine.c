#include "machine.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/setup.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "local_statements.h"
#include "table_locks.h"
#include "transaction.h"

enum {
    QUERIES = CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN,
    ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK
};

static void move_to(struct client *c, enum txn_place to)
{
    if (UNLIKELY(!txn_place_leads_to(c->txn.place, to)))
        log_error("client.inconsistent", "the transaction of client %s goes from place %s to %s",
                  c->id.peer, txn_place_name(c->txn.place), txn_place_name(to));
    c->txn.place = (uint8_t)to;
    if (txn_place_owes_begin(to))
        session_defer_begin(&c->session);
    else
        session_end_deferral(&c->session);
}

static void advance(struct txn *t, enum txn_progress to)
{
    if (t->progress < to)
        t->progress = (uint8_t)to;
}

void txn_forget(struct client *c)
{
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    table_locks_release(c);
    if (c->txn.kept)
        slab_put(&c->w->transactions.slab, c->txn.kept);
    local_forget(c);
    move_to(c, TXN_NONE);
    c->txn = (struct txn){0};
}

/* -- predicates -------------------------------------------------------------------------------- */

bool txn_surely_lasts(const struct client *c)
{
    return txn_lasts(&c->txn) && (c->txn.asked != ISOLATION_UNSPECIFIED ||
                                  c->session.params->repeatable || c->group->repeatable);
}

bool txn_shares_reads(const struct client *c)
{
    return c->group->rules.transaction_reads == TRANSACTION_READS_REPLICA && txn_is_kept(&c->txn) &&
           !txn_lasts(&c->txn) && client_route_mode(c) != ROUTE_REPLICA;
}

bool txn_may_use_replica(const struct client *c)
{
    const struct txn *t = &c->txn;
    const bool begins = t->place == TXN_OPENING && (c->batch->each & CLASS_TX_BEGIN);
    if (!begins && t->place != TXN_DEFERRED && t->place != TXN_MOVABLE && t->place != TXN_BOUND)
        return false;
    return txn_is_kept(t) && c->group->conf.pool_mode == POOL_TRANSACTION &&
           (t->read_only || txn_shares_reads(c));
}

bool txn_may_write(const struct client *c)
{
    return (c->session.deferred || (c->batch->each & CLASS_TX_BEGIN)) && !c->txn.read_only &&
           client_route_mode(c) != ROUTE_REPLICA;
}

struct txnode_in txn_describe(const struct client *c, enum txnode_event event)
{
    const struct txn *t = &c->txn;
    return (struct txnode_in){
        .event = event,
        .place = t->place,
        .progress = t->progress,
        .read_only = t->read_only,
        .failed = c->session.tx == TX_FAILED,
        .lasting = txn_lasts(t),
        .pinned = !txn_is_kept(t) || c->session.pin != PIN_NONE ||
                  c->group->conf.pool_mode != POOL_TRANSACTION,
        .confined = client_route_mode(c) == ROUTE_REPLICA,
        .may_go_stale = client_route_level(c) > CONSISTENCY_SESSION || c->own.has_max_lag,
        .local = local_any(c),
    };
}

/* -- the beginning ----------------------------------------------------------------------------- */

static void adopt_modes(struct client *c, const struct classify_tx *tx)
{
    struct txn *t = &c->txn;
    if (tx->access != ACCESS_UNSPECIFIED)
        t->read_only = tx->access == ACCESS_READ_ONLY;
    if (tx->isolation != ISOLATION_UNSPECIFIED) {
        t->asked = t->isolation = (uint8_t)tx->isolation;
    }
}

/* What the session has as default counts where the BEGIN says nothing. */
static struct txn by_default(const struct client *c)
{
    const struct params_ref *p = c->session.params;
    const struct catalog_ref *cat = c->group->catalog;
    const bool unsure = !p->committed && (!cat || (cat->cat.facts & CATALOG_FACT_ISOLATION));
    return (struct txn){.read_only = p->read_only,
                        .isolation = p->serializable           ? ISOLATION_SERIALIZABLE
                                     : p->repeatable || unsure ? ISOLATION_REPEATABLE_READ
                                                               : ISOLATION_READ_COMMITTED};
}

/* The line's end closes a comment. */
static bool keep_text(struct client *c, struct slice sql)
{
    struct txn *t = &c->txn;
    if (!t->kept)
        t->kept = slab_get(&c->w->transactions.slab);
    if (!t->kept)
        return false;
    char *to = t->kept->sql;
    const char *end = memchr(sql.p, 0, sql.n);
    const size_t n = end ? (size_t)(end - sql.p) : sql.n;
    if (t->len + n + 3 > sizeof(t->kept->sql))
        return false;
    if (t->len) {
        to[t->len++] = '\n';
        to[t->len++] = ';';
    }
    memcpy(to + t->len, sql.p, n);
    t->len = (uint16_t)(t->len + n);
    to[t->len] = 0;
    return true;
}

bool txn_defer(struct client *c, struct slice sql)
{
    BUG_ON(c->session.tx != TX_IDLE);
    txn_forget(c);
    c->txn = by_default(c);
    if (!keep_text(c, sql)) {
        txn_forget(c);
        return false;
    }
    adopt_modes(c, &c->batch->tx);
    move_to(c, TXN_DEFERRED);
    return true;
}

bool txn_defer_modes(struct client *c, struct slice sql)
{
    BUG_ON(!c->session.deferred);
    if (c->txn.progress >= TXN_SNAPSHOT || c->session.tx == TX_FAILED || local_any(c) ||
        !keep_text(c, sql))
        return false;
    adopt_modes(c, &c->batch->tx);
    return true;
}

void txn_note_begin(struct client *c, struct slice sql, const struct classification *k)
{
    struct txn *t = &c->txn;
    if (c->session.tx != TX_IDLE || c->session.deferred || k->bits != CLASS_TX_BEGIN)
        return;
    /* A second BEGIN in the same transaction only adds its modes. */
    const bool second = (c->batch->each & CLASS_TX) == CLASS_TX_BEGIN && t->place == TXN_OPENING;
    if (!second) {
        txn_forget(c);
        c->batch->n_local = 0;
        *t = by_default(c);
        move_to(c, TXN_OPENING);
    }
    adopt_modes(c, &k->tx);
    if ((second && !txn_is_kept(t)) || !keep_text(c, sql))
        t->len = 0;
}

/* A transaction that has failed must fail on its next server too, which takes an error there. A Query that begins with
 * ROLLBACK cannot tell the difference. */
static bool must_fail(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->session.tx == TX_FAILED &&
           (c->input.view[0] != MSG_F_QUERY || b->first != CLASS_TX_ROLLBACK ||
            (b->facts & BATCH_CHAINS));
}

/* The empty SELECT takes a snapshot, since what must come before one is refused behind it. */
bool txn_send_begin(struct client *c)
{
    static const char *const isolations[] = {
        [ISOLATION_UNSPECIFIED] = "",
        [ISOLATION_READ_COMMITTED] = ", ISOLATION LEVEL READ COMMITTED",
        [ISOLATION_REPEATABLE_READ] = ", ISOLATION LEVEL REPEATABLE READ",
        [ISOLATION_SERIALIZABLE] = ", ISOLATION LEVEL SERIALIZABLE",
    };
    static const struct internal failing = {.form = INTERNAL_QUERY};
    static const char fails[] =
        "ROLLBACK TO SAVEPOINT \"tanist: the transaction failed on a replica\"";
    const struct txn *b = &c->txn;
    struct strbuf s;
    char sql[BEGIN_TEXT_MAX + 128];
    if (c->on_replica && (c->session.deferred || (c->batch->each & CLASS_TX_BEGIN)))
        table_locks_take(c);
    if (!c->session.deferred)
        return true;
    if (!b->kept)
        return false;
    strbuf_init(&s, sql, sizeof(sql));
    if (c->on_replica)
        strbuf_addf(&s, "BEGIN READ ONLY%s", isolations[b->asked]);
    else
        strbuf_adds(&s, b->kept->sql);
    if (b->progress >= TXN_SNAPSHOT)
        strbuf_adds(&s, "\n;SELECT");
    return !s.truncated && internal_send(c->session.server, &setup_pipelined, sql) &&
           local_send(c) && table_locks_send(c) &&
           (!must_fail(c) || internal_send(c->session.server, &failing, fails));
}

/* -- beginning again --------------------------------------------------------------------------- */

void txn_begin_again(struct client *c, enum txnode verdict)
{
    struct txn *t = &c->txn;
    BUG_ON(verdict != TXNODE_REROUTE && verdict != TXNODE_MOVE);
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    if (t->read_only && t->progress >= TXN_QUERIED)
        advance(t, TXN_TIME_LOST);
    move_to(c, verdict == TXNODE_MOVE ? TXN_MOVING : TXN_DEFERRED);
}

void txn_on_server_gone(struct client *c)
{
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    if (c->session.tx == TX_IDLE || c->session.deferred)
        return;
    const struct txnode_in in = txn_describe(c, TXNODE_LOST);
    if (txnode_decide(&in) == TXNODE_REROUTE)
        txn_begin_again(c, TXNODE_REROUTE);
}

void txn_rewind(struct client *c)
{
    BUG_ON(!txn_is_kept(&c->txn));
    c->txn.progress = TXN_UNREAD;
    local_forget(c);
    move_to(c, TXN_MOVING);
}

void txn_begin_idle_move(struct client *c)
{
    BUG_ON(c->session.server != NULL);
    move_to(c, TXN_MOVING_IDLE);
}

void txn_end_idle_move(struct client *c)
{
    BUG_ON(!txn_moves_idle(&c->txn));
    if (c->session.server)
        move_to(c, c->on_replica ? TXN_MOVABLE : TXN_PRIMARY);
    else
        move_to(c, TXN_MOVING);
}

/* -- the end of a batch ------------------------------------------------------------------------ */

/* Returns what the answered batch has done. Analysing a query takes a snapshot too. */
static enum txn_progress progress_of(const struct client *c)
{
    const struct batch *b = c->batch;
    if (c->session.tx == TX_FAILED && b->completed == 0)
        return TXN_UNREAD;
    if (b->n_statements == 0 && (!b->parsed || b->parsed->cls.empty))
        return TXN_UNREAD;
    if ((b->each & QUERIES) && b->n_statements > b->n_local)
        return b->facts & FACT_TELLS_TIME ? TXN_TIME_SHOWN : TXN_QUERIED;
    return (b->each & (QUERIES | CLASS_SESSION)) || (b->parsed_bits & QUERIES) ? TXN_SNAPSHOT
                                                                               : TXN_UNREAD;
}

static enum txn_place place_on_replica(const struct client *c, uint8_t status)
{
    const struct batch *b = c->batch;
    /* Nothing stays of what is said to a failed transaction. */
    const bool ran = status == TX_OPEN || c->session.tx != TX_FAILED;
    if (c->txn.place == TXN_TIED || !txn_is_kept(&c->txn) ||
        (ran && (b->facts & (BATCH_TIES | BATCH_PORTALS | BATCH_FETCHES))))
        return TXN_TIED;
    if (b->n_statements == 0 && b->executes == 0)
        return c->txn.place == TXN_BOUND ? TXN_BOUND : TXN_MOVABLE;
    return b->form == BATCH_EXTENDED && b->executes < b->n_statements ? TXN_BOUND : TXN_MOVABLE;
}

/* Takes in that a chain has begun a new transaction on the replica. An abort resets the modes that
 * a BEGIN has set, but not those that a chain has passed on. So the chain is kept too. */
static void chain(struct client *c)
{
    static const char sql[] = "COMMIT AND CHAIN";
    const size_t n = sizeof(sql) - 1;
    struct txn *t = &c->txn;
    local_forget(c);
    t->progress = TXN_UNREAD;
    /* A committed SET is known only to this server until no transaction is open. */
    if (c->session.touches && (t->place == TXN_TIED || (c->batch->facts & BATCH_TIES)))
        t->len = 0;
    if (txn_is_kept(t) && (t->len < n || strcmp(t->kept->sql + t->len - n, sql) != 0) &&
        !keep_text(c, slice_of(sql)))
        t->len = 0;
}

/* A program whose READ ONLY transactions go on needing the primary is refused only once. */
static void prolong_primary(struct client *c)
{
    struct pool_group *g = c->group;
    usec_t *until = txn_lasts(&c->txn) ? &g->snapshots_leave_until : &g->read_only_leave_until;
    const usec_t now = worker_now();
    if (now < *until)
        *until = now + WORKER_LEARNED_FOR;
}

void txn_settle(struct client *c, uint8_t status)
{
    struct txn *t = &c->txn;
    const struct batch *b = c->batch;
    if (t->kept)
        txn_learn(c, status);
    if (status == TX_IDLE) {
        if (t->place != TXN_NONE)
            txn_forget(c);
        return;
    }
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    const bool renewed =
        (b->each & ENDS) && (status == TX_OPEN || ((b->first & ENDS) && b->completed > 0));
    if (UNLIKELY(renewed)) {
        table_locks_release(c);
        t->progress = TXN_UNREAD;
        c->tx.since = worker_now();
    }
    if (!c->on_replica) {
        if (UNLIKELY(t->read_only) && (b->facts & FACT_NODAL))
            prolong_primary(c);
        move_to(c, TXN_PRIMARY);
        return;
    }
    if (UNLIKELY(renewed) && (b->facts & BATCH_CHAINS)) {
        chain(c);
        move_to(c, txn_is_kept(t) ? TXN_MOVABLE : TXN_TIED);
        /* The other statements may have come before the chain or behind it. */
        if (!(b->first & ENDS))
            return;
    }
    if (UNLIKELY(b->facts & FACT_SET_TRANSACTION) && status == TX_OPEN)
        adopt_modes(c, b->stmt ? &b->stmt->cls.tx : &b->tx);
    table_locks_take(c);
    local_settle(c);
    advance(t, progress_of(c));
    move_to(c, place_on_replica(c, status));
}

void txn_settle_part(struct client *c)
{
    struct txn *t = &c->txn;
    const struct batch *b = c->batch;
    if (c->session.tx == TX_IDLE) {
        txn_forget(c);
        return;
    }
    if (c->session.tx == TX_FAILED) {
        txn_settle(c, TX_FAILED);
        return;
    }
    local_settle(c);
    table_locks_take(c);
    if (b->facts & BATCH_CHAINS)
        chain(c);
    /* The batch's account includes the statement that was not sent. */
    const uint32_t others =
        b->n_local + (t->place == TXN_OPENING ? 1U : 0U) + (b->facts & BATCH_CHAINS ? 1U : 0U);
    advance(t, b->completed > others ? TXN_QUERIED : TXN_SNAPSHOT);
    txn_begin_again(c, TXNODE_MOVE);
}
