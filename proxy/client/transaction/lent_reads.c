#include "lent_reads.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lendable.h"
#include "proxy/pool/internal.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "check_choice.h"
#include "lent_portals.h"
#include "loan_choice.h"
#include "local_statements.h"
#include "machine.h"
#include "session_timeouts.h"
#include "table_locks.h"
#include "transaction.h"
#include "gated_reads.h"

/* These system columns change without a commit, or are not in the WAL. */
static bool shows_row_header(const char *sql)
{
    return !sql || strcasestr(sql, "xmax") || strcasestr(sql, "cmin") || strcasestr(sql, "cmax");
}

/* A Close of a portal at the head of a batch is answered ahead of the loan (lent_portals.h). */
bool lent_reads_possible(const struct client *c, size_t from, struct lendable *l)
{
    const struct batch *b = c->batch;
    const uint8_t *const p = c->input.view + from;
    const size_t n = c->input.view_n - from;
    BUG_ON(from > c->input.view_n);
    if (c->txn.request != REQUEST_NEW || c->input.inspected > RETAINED_MAX ||
        !lendable_read(p, n, l) || !lent_portals_allow(c, l->portal) ||
        (l->closes_portal && !(c->session.server && p[0] == MSG_F_CLOSE && p[FRAME_HEADER] == 'P')))
        return false;
    if (txn_lending(c) == LENDS_GATED)
        return !l->closes_statement && !l->parses_named &&
               !shows_row_header(b->stmt ? b->stmt->sql : l->query.p);
    if (!(b->facts & BATCH_FETCHES))
        return true;
    /* The answer must be held, and a statement that has lately been a cursor would run twice. */
    const struct gate_history *h = statements_gate(&c->w->costs, b->cost);
    return !l->closes_statement && !c->tx.replay && !(h && h->skips > 0);
}

/* A Query does not end the implicit transaction of the messages before it in every version. */
static bool needs_block(const struct client *c)
{
    const struct pool_group *g = c->group;
    if (c->txn.kept->tables.awaits_list || c->batch->n_local > 0 || c->session.tx == TX_FAILED ||
        c->session.params->isolation == ISOLATION_REPEATABLE_READ ||
        role_defaults_isolation(g) != ISOLATION_READ_COMMITTED ||
        (g->role.serializable_until && worker_now() < g->role.serializable_until))
        return true;
    const enum local_setup setup = local_setup_of_read(c);
    return setup == LOCAL_SETUP_BLOCK ||
           (setup == LOCAL_SETUP_CALLS && c->input.view[0] == MSG_F_QUERY);
}

bool lent_reads_begin(struct client *c)
{
    BUG_ON(c->session.server || !c->session.deferred);
    if (UNLIKELY(!loan_choice_pays_for_locks(c) || check_choice_needs_primary(c)) &&
        txn_has_primary(c))
        return false;
    if (!table_locks_take(c) && txn_has_primary(c))
        return false;
    session_set_loan(&c->session, needs_block(c) ? LOAN_BLOCK : LOAN_BARE);
    table_locks_mature(c, worker_now());
    return true;
}

bool lent_reads_probe(struct client *c, const uint8_t *body, size_t n)
{
    struct msg_execute m;
    BUG_ON(!c->session.loan);
    if (!(c->batch->facts & BATCH_FETCHES) || decode_execute(body, n, &m) < 0 || m.max_rows == 0)
        return true;
    struct writer w = gather_writer(&c->w->gather, LENDABLE_PORTAL_MAX + 16);
    encode_execute(&w, m.portal.p, 1);
    gather_wrote(&c->w->gather, &w);
    return answer_expect(c->session.server, PL_EXECUTE_HIDDEN, NULL, NULL);
}

bool lent_reads_lists_locks(const struct client *c)
{
    return c->session.loan == LOAN_GATED
               ? gated_reads_lists_locks(c)
               : c->session.loan == LOAN_BLOCK && c->txn.kept->tables.awaits_list;
}

bool lent_reads_follow(struct client *c)
{
    static const struct internal list = {
        .answer = {.row = table_locks_on_list, .ends_batch = true}};
    static const struct internal commit = {.form = INTERNAL_QUERY};
    BUG_ON(!c->session.loan);
    if (UNLIKELY(c->batch->lists_locks) &&
        !internal_send(c->session.server, &list, LOCKED_RELATIONS_SQL))
        return false;
    return c->session.loan == LOAN_BARE || internal_send(c->session.server, &commit, "COMMIT");
}

uint8_t lent_reads_status(const struct client *c, uint8_t status)
{
    BUG_ON(!c->session.loan);
    /* A cancel request that meets the query for the locks has come too late for the read. */
    if (c->session.loan != LOAN_BARE && !(c->batch->lists_locks && c->session.tx == TX_OPEN))
        return status;
    return c->batch->error == BATCH_FINE ? TX_OPEN : TX_FAILED;
}

void lent_reads_settle(struct client *c, uint8_t status)
{
    BUG_ON(!c->session.loan || !c->session.server);
    /* The COMMIT has dropped it. */
    if (c->session.loan != LOAN_BARE)
        server_forget_unnamed(c->session.server);
    if (status == TX_OPEN)
        lent_portals_add(c);
    else if (c->session.parked)
        lent_reads_fail_parked(c);
    else
        table_locks_uncount(c);
}

/* -- the parked connection --------------------------------------------------------------------- */

/* Any message stops the timer, and only a ReadyForQuery starts it. Source: PostgresMain. */
void lent_reads_stop_timer(struct client *c)
{
    static const uint8_t flush[] = {MSG_F_FLUSH, 0, 0, 0, 4};
    BUG_ON(!c->session.parked);
    if (txn_has(&c->txn, TXN_TIMER_STOPPED) || session_timeouts_of(c).idle == 0)
        return;
    c->txn.facts |= TXN_TIMER_STOPPED;
    stream_send(&c->session.parked->st, flush, sizeof(flush));
}

/* An empty Query renews query_start and state_change, and leaves the portals alone. */
void lent_reads_show_activity(struct client *c, usec_t now)
{
    enum { IDLE_MAX = 500 * USEC_PER_MS };
    struct txn_kept *k = c->txn.kept;
    struct server *s = c->session.parked;
    table_locks_mature(c, now);
    if (!s && txn_is_at(&c->txn, TXN_PRIMARY) && txn_has(&c->txn, TXN_LENT_LAST) &&
        c->phase == PHASE_IDLE && c->activity.ready_at > k->backend_used_at)
        s = c->session.server;
    if (LIKELY(!s) || now - c->tx.since < IDLE_MAX || now - k->backend_used_at < IDLE_MAX ||
        !pipeline_empty(&s->pl) || s->cancels > 0 ||
        !internal_send(s, &internal_query, "-- tanist: the transaction reads on a replica"))
        return;
    k->backend_used_at = now;
    c->txn.facts &= (uint8_t)~TXN_TIMER_STOPPED;
    if (c->session.parked)
        lent_reads_stop_timer(c);
}

void lent_reads_fail_parked(struct client *c)
{
    BUG_ON(!c->session.parked);
    c->txn.request = REQUEST_NEW;
    c->txn.facts &= (uint8_t)~TXN_TIMER_STOPPED;
    table_locks_release(c);
    if (c->session.tx == TX_OPEN &&
        !internal_send(c->session.parked, &internal_query, TXN_FAILS_SQL))
        txn_on_parked_lost(c, "no memory");
    txn_set_status(c, TX_FAILED, 0);
}

/* The pool would roll back, which the primary's statistics count as a failure. */
void lent_reads_end_parked(struct client *c)
{
    struct server *s = c->session.parked;
    BUG_ON(!s);
    if (!txn_has(&c->txn, TXN_USED) && !internal_send(s, &internal_query, "COMMIT"))
        s->close_after = true;
    session_give_back_parked(&c->session, worker_now());
}
