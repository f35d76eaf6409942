#include "machine.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/session/marks.h"
#include "proxy/pool/server.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "gated_reads.h"
#include "lent_portals.h"
#include "lent_reads.h"
#include "local_statements.h"
#include "machine_private.h"
#include "read_history.h"
#include "table_locks.h"
#include "transaction.h"
#include "transaction_replay.h"
#include "proxy/metadata/roles.h"

static_assert(BEGIN_TEXT_MAX <= UINT8_MAX, "txn.len holds it");

static const char *const isolations[] = {
    [ISOLATION_UNSPECIFIED] = "",
    [ISOLATION_READ_COMMITTED] = ", ISOLATION LEVEL READ COMMITTED",
    [ISOLATION_REPEATABLE_READ] = ", ISOLATION LEVEL REPEATABLE READ",
    [ISOLATION_SERIALIZABLE] = ", ISOLATION LEVEL SERIALIZABLE",
};

void txn_move_to(struct client *c, enum txn_place to)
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

void txn_advance(struct txn *t, enum txn_progress to)
{
    if (t->progress < to)
        t->progress = (uint8_t)to;
}

void txn_forget(struct client *c)
{
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    if (UNLIKELY(c->session.parked != NULL))
        lent_reads_end_parked(c);
    session_set_loan(&c->session, LOAN_NONE);
    if (c->txn.kept) {
        /* A BEGIN that was only inspected will be inspected again. */
        if (c->txn.place != TXN_OPENING || c->batch->completed > 0)
            marks_block_ends(&c->session);
        table_locks_release(c);
        read_history_forget(c);
        lent_portals_forget(c);
        gated_reads_forget(c);
        slab_put(&c->w->transactions.slab, c->txn.kept);
    }
    local_forget(c);
    txn_move_to(c, TXN_NONE);
    c->txn = (struct txn){0};
}

void txn_set_request(struct client *c, enum txn_request request)
{
    c->txn.request = (uint8_t)request;
}

/* -- predicates -------------------------------------------------------------------------------- */

/* Returns ISOLATION_UNSPECIFIED if only a backend can tell. */
static enum classify_isolation default_isolation(const struct client *c)
{
    const enum classify_isolation own = c->session.params->isolation;
    return own != ISOLATION_UNSPECIFIED ? own : role_defaults_isolation(c->group);
}

bool txn_surely_lasts(const struct client *c)
{
    return txn_lasts(&c->txn) && (c->txn.asked != ISOLATION_UNSPECIFIED ||
                                  default_isolation(c) >= ISOLATION_REPEATABLE_READ);
}

bool txn_lasts_by_role(const struct client *c)
{
    return txn_surely_lasts(c) && !txn_serializable(&c->txn) &&
           c->txn.asked == ISOLATION_UNSPECIFIED &&
           c->session.params->isolation != ISOLATION_REPEATABLE_READ;
}

static bool session_may_lend(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    return t && t->n_nodes > 1 && c->w->conf->routing.read_write_split &&
           c->group->conf.pool_mode == POOL_TRANSACTION && c->session.pin == PIN_NONE &&
           client_route_mode(c) == ROUTE_AUTO && client_route_level(c) != CONSISTENCY_PRIMARY;
}

enum txn_lending txn_lending(const struct client *c)
{
    const struct txn *t = &c->txn;
    if (!txn_is_repeatable(t) || t->place == TXN_REPLICA || txn_serializable(t) ||
        !session_may_lend(c))
        return LENDS_NOTHING;
    if (!txn_lasts(t) &&
        (t->read_only || c->group->rules.transaction_reads == TRANSACTION_READS_REPLICA))
        return LENDS_FRESH;
    /* The log of transaction_replay.h would have a declined read twice. */
    return c->tx.replay ? LENDS_NOTHING : LENDS_GATED;
}

bool txn_may_use_replica(const struct client *c)
{
    const struct txn *t = &c->txn;
    if (t->read_only && t->place != TXN_PRIMARY && t->place != TXN_PARKED)
        return txn_is_repeatable(t) && c->group->conf.pool_mode == POOL_TRANSACTION;
    return txn_lending(c) == LENDS_FRESH;
}

bool txn_may_write(const struct client *c)
{
    return (c->session.deferred || (c->batch->each & CLASS_TX_BEGIN)) && !c->txn.read_only &&
           client_route_mode(c) != ROUTE_REPLICA;
}

bool txn_in_switchover(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (!t || t->writer != TOPO_NO_WRITER)
        return false;
    const usec_t since = t->held_until > t->switchover_since ? t->held_until : t->switchover_since;
    return since && worker_now() - since < c->w->conf->repl.failover.client_hold;
}

bool txn_may_queue_for_primary(const struct client *c)
{
    struct pool_group *g = c->group;
    const struct topology *t = worker_topo(c->w, g->cluster);
    if (!roles_primary_is_up(t) || (g->forbidden & route_bit(t->writer)))
        return false;
    return (!(pool_avoid(g) & route_bit(t->writer)) || pool_node_is_full(g->pools[t->writer])) &&
           worker_has_write_lease(c->w, g->cluster, worker_now());
}

bool txn_has_primary(const struct client *c)
{
    const struct server *s = c->session.parked;
    if (s)
        return (server_current(s) || txn_in_switchover(c)) && server_has_write_lease(s);
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    return t && txn_may_queue_for_primary(c) && !(pool_avoid(c->group) & route_bit(t->writer));
}

bool txn_starts_at_once(const struct client *c)
{
    return c->txn.read_only && !txn_surely_lasts(c) && txn_lending(c) != LENDS_NOTHING;
}

struct txnode_in txn_describe(const struct client *c)
{
    const struct txn *t = &c->txn;
    return (struct txnode_in){
        .place = t->place,
        .progress = t->progress,
        .lending = txn_lending(c),
        .read_only = t->read_only,
        .failed = c->session.tx == TX_FAILED,
        .lasting = txn_lasts(t),
        .repeatable = txn_is_repeatable(t) && !txn_has(t, TXN_HOLDS | TXN_OPEN_PORTAL) &&
                      c->session.pin == PIN_NONE && c->group->conf.pool_mode == POOL_TRANSACTION,
        .confined = client_route_mode(c) == ROUTE_REPLICA,
        .local = local_any(c),
    };
}

bool txn_can_restart(const struct client *c)
{
    const struct txnode_in in = txn_describe(c);
    return c->session.tx != TX_IDLE && txnode_can_restart(&in);
}

/* -- the beginning ----------------------------------------------------------------------------- */

void txn_adopt_modes(struct client *c, const struct classify_tx *tx)
{
    struct txn *t = &c->txn;
    txn_note_modes(c, tx);
    if (tx->access != ACCESS_UNSPECIFIED)
        t->read_only = tx->access == ACCESS_READ_ONLY;
    if (tx->isolation != ISOLATION_UNSPECIFIED) {
        t->asked = t->isolation = (uint8_t)tx->isolation;
    }
}

/* What the session has as default counts where the BEGIN says nothing. */
static struct txn by_default(const struct client *c)
{
    const enum classify_isolation level = default_isolation(c);
    return (struct txn){
        .read_only = c->session.params->read_only,
        .isolation = (uint8_t)(level == ISOLATION_UNSPECIFIED ? ISOLATION_REPEATABLE_READ : level)};
}

/* The line's end closes a comment. */
bool txn_keep_text(struct client *c, struct slice sql)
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
    t->len = (uint8_t)(t->len + n);
    to[t->len] = 0;
    return true;
}

bool txn_defer(struct client *c, struct slice sql)
{
    BUG_ON(c->session.tx != TX_IDLE);
    txn_forget(c);
    c->txn = by_default(c);
    c->tx.isolation = c->tx.access = 0;
    if (!txn_keep_text(c, sql)) {
        txn_forget(c);
        return false;
    }
    txn_adopt_modes(c, &c->batch->tx);
    txn_move_to(c, TXN_DEFERRED);
    return true;
}

bool txn_defer_modes(struct client *c, struct slice sql)
{
    BUG_ON(!c->session.deferred);
    if (c->txn.progress >= TXN_SNAPSHOT || c->session.tx == TX_FAILED || local_any(c) ||
        txn_has(&c->txn, TXN_USED) || !txn_keep_text(c, sql))
        return false;
    txn_begin_again(c);
    txn_adopt_modes(c, &c->batch->tx);
    return true;
}

/* An abort resets the transaction modes that BEGIN has set, but not those that AND CHAIN has passed
 * on. */
bool txn_defer_lost(struct client *c)
{
    char sql[BEGIN_TEXT_MAX];
    struct strbuf s;
    BUG_ON(c->txn.place != TXN_NONE || c->session.server);
    c->txn = by_default(c);
    c->txn.facts = TXN_UNREPEATABLE;
    strbuf_init(&s, sql, sizeof(sql));
    strbuf_adds(&s, "BEGIN");
    if (c->tx.is_nested && (c->tx.isolation || c->tx.access)) {
        txn_adopt_modes(
            c, &(struct classify_tx){.isolation = c->tx.isolation, .access = c->tx.access});
        strbuf_addf(&s, " %s%s;COMMIT AND CHAIN",
                    c->tx.access == ACCESS_UNSPECIFIED ? "NOT DEFERRABLE"
                    : c->txn.read_only                 ? "READ ONLY"
                                                       : "READ WRITE",
                    isolations[c->tx.isolation]);
    } else {
        c->tx.isolation = c->tx.access = 0;
    }
    if (!txn_keep_text(c, slice_of(sql)))
        return false;
    c->tx.end = TX_KEPT;
    txn_move_to(c, TXN_DEFERRED);
    phase_rewind(c);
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
        txn_move_to(c, TXN_OPENING);
    }
    txn_adopt_modes(c, &k->tx);
    if ((second && !txn_is_kept(t)) || !txn_keep_text(c, sql))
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

static void on_isolation(struct server *s, const uint8_t *body, size_t n)
{
    struct reader r = reader_of(body, n);
    struct slice value;
    if (read_u16(&r) == 1 && decode_value_next(&r, &value) && slice_eq(value, "read committed"))
        client_of(s->lease)->txn.isolation = ISOLATION_READ_COMMITTED;
}

/* The empty SELECT takes a snapshot, since what must come before one is refused behind it. */
static bool send_own_begin(struct client *c)
{
    const struct txn *t = &c->txn;
    const bool lent = c->session.loan != LOAN_NONE;
    const bool names_default = lent || txn_lasts_by_role(c);
    struct strbuf s;
    char sql[BEGIN_TEXT_MAX + 128];
    strbuf_init(&s, sql, sizeof(sql));
    if (lent || c->on_replica)
        strbuf_addf(&s, "BEGIN READ ONLY%s", isolations[names_default ? t->isolation : t->asked]);
    else
        strbuf_adds(&s, t->kept->sql);
    if (t->progress >= TXN_SNAPSHOT && !lent)
        strbuf_adds(&s, "\n;SELECT");
    c->tx.begin_sent = !s.truncated && internal_send(c->session.server, &setup_pipelined, sql);
    return c->tx.begin_sent;
}

bool txn_send_begin(struct client *c)
{
    static const struct internal failing = {.form = INTERNAL_QUERY};
    static const struct internal show = {.form = INTERNAL_QUERY, .answer.row = on_isolation};
    const struct txn *t = &c->txn;
    struct server *s = c->session.server;
    if (t->kept && !c->on_replica)
        gated_reads_on_begin(c);
    if (!c->session.deferred)
        return true;
    if (!t->kept)
        return false;
    if (c->session.loan && c->session.touches)
        session_leaves_locals(s, &c->session);
    if (c->session.loan == LOAN_GATED)
        return gated_reads_send_begin(c) && local_send(c);
    if (c->session.loan == LOAN_BARE)
        return local_send(c);
    if (!send_own_begin(c) || !local_send(c))
        return false;
    if (t->place == TXN_STARTING && txn_lasts(t))
        return internal_send(s, &show, "SHOW transaction_isolation");
    return table_locks_send_setup(c) &&
           (!must_fail(c) || internal_send(s, &failing, TXN_FAILS_SQL));
}

bool txn_precede(struct client *c)
{
    const struct txn *t = &c->txn;
    if (UNLIKELY(c->batch->gates))
        return gated_reads_send_gate(c);
    if (t->place != TXN_PRIMARY || !t->kept || c->session.tx != TX_OPEN)
        return true;
    /* The backend may have no snapshot yet, and would take new modes. */
    if (UNLIKELY(c->batch->facts & FACT_SET_TRANSACTION) && txn_has(t, TXN_LENT_LAST) &&
        !internal_send(c->session.server, &internal_setup, "SELECT"))
        return false;
    return table_locks_precede(c);
}

/* -- the backend on the primary ---------------------------------------------------------------- */

void txn_start(struct client *c, enum txn_start why, struct slice answer)
{
    struct txn_kept *k = c->txn.kept;
    BUG_ON(c->session.server || !k || answer.n > sizeof(k->answer));
    memcpy(k->answer, answer.p, answer.n);
    k->answer_n = (uint8_t)answer.n;
    k->start = why;
    c->session.lease.needs_no_place = why == START_FOR_LOCKS;
    txn_move_to(c, TXN_STARTING);
}

void txn_end_start(struct client *c)
{
    struct txn_kept *k = c->txn.kept;
    BUG_ON(c->txn.place != TXN_STARTING);
    c->session.lease.needs_no_place = false;
    txn_move_to(c, c->session.server ? TXN_PRIMARY : TXN_DEFERRED);
    if (k->answer_n > 0) {
        client_ready_since(c, worker_now());
        c->tx.since = c->activity.ready_at;
        stream_send(&c->st, k->answer, k->answer_n);
    }
    k->answer_n = 0;
}

void txn_on_gate(struct client *c)
{
    BUG_ON(!c->session.server || c->on_replica);
    c->txn.facts = (uint8_t)((c->txn.facts | TXN_USED) & ~TXN_TIMER_STOPPED);
    c->txn.request = REQUEST_TRIED;
    txn_advance(&c->txn, TXN_SNAPSHOT);
    txn_move_to(c, TXN_PRIMARY);
}

void txn_park(struct client *c)
{
    session_park(&c->session);
    txn_move_to(c, TXN_PARKED);
    lent_reads_stop_timer(c);
}

void txn_unpark(struct client *c)
{
    session_set_loan(&c->session, LOAN_NONE);
    session_unpark(&c->session);
    txn_move_to(c, TXN_PRIMARY);
}

void txn_abort(struct client *c)
{
    struct server *s = c->session.server;
    if (c->session.parked) {
        lent_reads_fail_parked(c);
    } else if (!s && c->session.deferred) {
        client_lose_transaction(c, TX_REFUSED);
    } else if (s && c->session.tx == TX_OPEN) {
        client_replay_free(c);
        table_locks_release(c);
        c->txn.facts &= (uint8_t)~TXN_TIMER_STOPPED;
        /* Between two batches the pipeline has room. */
        const bool sent = internal_send(s, &internal_query, TXN_FAILS_SQL);
        BUG_ON(!sent);
        txn_set_status(c, TX_FAILED, 0);
    }
}

/* -- beginning again --------------------------------------------------------------------------- */

void txn_begin_again(struct client *c)
{
    struct txn *t = &c->txn;
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    if (c->session.parked)
        lent_reads_end_parked(c);
    if (t->read_only && t->progress >= TXN_QUERIED)
        txn_advance(t, TXN_TIME_LOST);
    t->facts &= TXN_UNREPEATABLE | TXN_LENT_LAST;
    c->tx.has_lasting_changes = false;
    if (t->place == TXN_PRIMARY || t->place == TXN_PARKED)
        table_locks_on_restart(c);
    txn_move_to(c, TXN_DEFERRED);
}

void txn_on_server_gone(struct client *c)
{
    wait_end_if(&c->session.lease.wait, WAIT_OWN_REPLICA);
    if (!c->session.deferred && txn_can_restart(c))
        txn_begin_again(c);
    else if (c->session.deferred && !c->session.parked && !c->session.loan && c->txn.kept)
        table_locks_on_restart(c); /* The lost backend may have held the locks. */
}

void txn_on_parked_lost(struct client *c, const char *why)
{
    const bool goes_on = txn_can_restart(c);
    session_give_up_parked(&c->session, why);
    txn_begin_again(c);
    c->txn.facts |= goes_on ? 0U : TXN_BACKEND_LOST;
}

void txn_rewind(struct client *c)
{
    BUG_ON(!txn_is_kept(&c->txn));
    c->txn.progress = TXN_UNREAD;
    c->txn.facts = TXN_UNREPEATABLE;
    local_forget(c);
    read_history_forget(c);
    table_locks_release(c);
    lent_portals_forget(c);
    txn_move_to(c, TXN_DEFERRED);
}
