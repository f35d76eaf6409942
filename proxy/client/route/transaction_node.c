#include "transaction_node.h"

#include <string.h>

#include "replication/base/log.h"
#include "proxy/core/route/txnode.h"
#include "proxy/pool/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "choose_node.h"
#include "proxy/client/state/client.h"
#include "deferred_begin.h"
#include "inspect.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/local_statements.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/table_locks.h"

enum { ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK };

static const usec_t IDLE_MAX = USEC_PER_SEC;

const struct errresp client_begin_stranded = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .severity = ERRRESP_SEV_ERROR,
    .message = "this statement needs the primary, and the transaction's snapshot is a replica's",
    .hint = "Run the transaction again: it will begin on the primary."};

/* True if the commits of other sessions, or the mere passing of time, can make the transaction's replica too old for it. */
static bool may_go_stale(const struct client *c)
{
    return !begin_lasts(&c->begin) &&
           (client_route_level(c) > CONSISTENCY_SESSION || c->own.has_max_lag) &&
           client_route_mode(c) != ROUTE_REPLICA;
}

/* before: what the part of the batch that was sent did. */
static struct txnode_in input(const struct client *c, unsigned before)
{
    const struct batch *b = c->batch;
    const struct begin *g = &c->begin;
    /* Nothing of it stays. */
    const bool over = (b->first & CLASS_TX_ROLLBACK) ||
                      (c->session.tx == TX_FAILED && (b->first & CLASS_TX_COMMIT));
    const bool read = g->read || (before & (CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN));
    /* A write that is only prepared will be executed next. */
    const unsigned prepares = g->read_only ? 0U : b->parsed_bits & CLASS_WRITE;
    return (struct txnode_in){
        .each = (b->each | prepares) & ~(before & CLASS_TX_BEGIN),
        .first = b->first,
        .touches = c->session.touches | (c->session.releases & TOUCH_LISTEN),
        .chain = (b->facts & BATCH_CHAINS) != 0,
        .facts = b->facts,
        .portals = (b->facts & (BATCH_PORTALS | BATCH_FETCHES)) != 0,
        .fetches = (b->facts & BATCH_FETCHES) != 0,
        .failed = c->session.tx == TX_FAILED,
        .snapshot = begin_lasts(g) && read,
        .tied = (g->tied && !over) || g->len == 0 || c->session.pin != PIN_NONE ||
                (before & BEGIN_BEFORE_PORTALS),
        .mobile = !g->read_only || may_go_stale(c),
        .local = b->n_local > 0 || local_any(c),
    };
}

/* -- the first batch ------------------------------------------------------------------------------------------------ */

/* A snapshot that lasts cannot be taken to another node, so its first one must be able to serve whatever comes. What looks at the
 * system catalogs first will read all of the database, and lock it: pg_dump. */
static bool may_strand(const struct client *c)
{
    const struct catalog_ref *cat = c->group->catalog;
    return worker_now() < c->group->snapshots_leave_until || !cat ||
           atomic_load_explicit(&cat->outdated, memory_order_relaxed) ||
           (cat->cat.facts & CATALOG_FACT_PARTLY) ||
           (c->batch->footprint.facts & FOOTPRINT_CATALOGS);
}

/* True if the batch has the first statement of a kind of transaction that always writes. */
static bool will_write(const struct client *c)
{
    return !c->begin.read_only && !c->begin.has_run && batch_has_statement(c->batch) &&
           txkinds_writes(&c->w->txkinds, txkinds_of(c->batch->cost));
}

bool client_begin_reads(const struct client *c)
{
    const struct begin *b = &c->begin;
    const struct batch *batch = c->batch;
    const unsigned begins = batch->each & CLASS_TX_BEGIN;
    const unsigned reads = CLASS_READ | (begins ? CLASS_TX_BEGIN : 0U);
    if (b->leaves || b->isolation == ISOLATION_SERIALIZABLE || (batch->bits & ~reads))
        return false;
    if (begins && batch->tx.access == ACCESS_READ_WRITE)
        return false; /* it goes as it is */
    /* A second BEGIN may change the modes. */
    if (begins && c->session.deferred)
        return false;
    if (begin_lasts(b) && may_strand(c))
        return false;
    if (!b->read_only && (!txn_shares_reads(c) || (begins && !batch_has_statement(batch)) ||
                          will_write(c) || table_locks_wanted(c)))
        return false;
    const struct txnode_in in = input(c, begins);
    return b->tied || txnode_decide(&in) != TXNODE_MOVE;
}

/* -- further batches ------------------------------------------------------------------------------------------------ */

static bool is_promoted(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    return !t || c->session.server->pool->node == t->writer;
}

/* Is the transaction on a node that it may leave? One that began on a replica stays READ ONLY there after a promotion. */
static bool may_leave(const struct client *c)
{
    return c->on_replica && c->session.server && (!c->begin.read_only || !is_promoted(c)) &&
           client_route_mode(c) != ROUTE_REPLICA && c->group->conf.pool_mode == POOL_TRANSACTION;
}

/* True if the batch reads, the transaction can begin again, and its replica may not answer. */
static bool is_stale(struct client *c, const struct txnode_in *in)
{
    const struct batch *b = c->batch;
    if (!((b->each | b->parsed_bits) & CLASS_READ) || in->snapshot || in->tied ||
        (in->failed && !(b->first & CLASS_TX_EXIT)) || (c->begin.told_time && !in->mobile))
        return false;
    /* Level global needs a sample that is newer than the statement. */
    return (begin_lasts(&c->begin) && may_strand(c)) || table_locks_wanted(c) ||
           client_route_level(c) == CONSISTENCY_GLOBAL || !client_route_stays(c);
}

/* The transaction begins again with its next batch. touches: the session's before that batch was inspected. */
static void release_server(struct client *c, unsigned touches)
{
    const unsigned now = c->session.touches;
    session_defer_begin(&c->session);
    session_unnote(&c->session, touches);
    client_let_go(c);
    session_note_touches(&c->session, now);
}

/* For a while such transactions begin on the primary. */
static void note_stranded(struct client *c)
{
    c->group->snapshots_leave_until = worker_now() + WORKER_LEARNED_FOR;
    log_debug("client.stranded", "a transaction of %s on a replica needs the primary", c->peer);
}

static void stay(struct client *c, size_t end, bool movable)
{
    struct batch *b = c->batch;
    table_locks_take(c);
    /* It may run again on the primary. */
    b->read = movable && c->session.tx == TX_OPEN && !(b->each & ~(unsigned)CLASS_READ);
    if (end > 0 && !(b->facts & BATCH_FLUSH))
        (void)client_retain(c, end);
}

enum step_stop client_begin_look(struct client *c)
{
    struct scanned scanned;
    const unsigned touches = c->session.touches;
    if (c->session.tx == TX_IDLE || c->session.deferred || !may_leave(c))
        return STEP_GOES_ON;
    client_batch_reset(c, false);
    const enum step_stop stop = client_scan(c, &scanned);
    if (stop)
        return stop;
    const struct txnode_in in = input(c, 0);
    const enum txnode verdict = txnode_decide(&in);
    if (verdict == TXNODE_MOVE || verdict == TXNODE_REFUSE) {
        c->begin.leaves = true;
        release_server(c, touches);
        if (verdict == TXNODE_REFUSE)
            note_stranded(c);
        if (verdict == TXNODE_REFUSE && c->state != CLIENT_CLOSED)
            client_error(c, ERRRESP_SERIALIZATION_FAILURE, client_begin_stranded.message,
                         client_begin_stranded.hint);
        return STEP_RESTART;
    }
    if (will_write(c) || is_stale(c, &in)) {
        release_server(c, touches);
        return STEP_RESTART;
    }
    c->batch->facts |= verdict == TXNODE_STAY_TIED ? BATCH_TIES : 0U;
    stay(c, scanned.end, !in.snapshot && !in.tied && verdict == TXNODE_STAY);
    return STEP_GOES_ON;
}

/* True if the message that was just inspected begins a statement that the routing of its batch has not seen. */
static bool follows_flush(const struct client *c)
{
    return (c->batch->facts & BATCH_FLUSH) && c->inspected == 0 &&
           (c->view[0] == MSG_F_BIND || c->view[0] == MSG_F_QUERY);
}

bool client_begin_must_leave(struct client *c, unsigned before)
{
    if (!may_leave(c) || c->session.server->pl.skipping)
        return false;
    const unsigned other = c->batch->each & ~(unsigned)(CLASS_READ | CLASS_TX);
    /* What comes behind the end is a transaction of its own. A chained one has the same modes. */
    if ((before & ENDS) && (c->batch->facts & BATCH_CHAINED))
        return other && !c->begin.read_only;
    if (before & ENDS)
        return other || follows_flush(c);
    if (c->session.tx == TX_IDLE && !(before & CLASS_TX_BEGIN))
        return false;
    const struct txnode_in in = input(c, before);
    return txnode_decide(&in) == TXNODE_MOVE ||
           (follows_flush(c) && in.mobile && !(c->batch->each & ENDS) && is_stale(c, &in));
}

bool client_begin_strands(struct client *c)
{
    if (c->session.tx != TX_OPEN || !may_leave(c))
        return false;
    note_stranded(c);
    return true;
}

void txn_release_idle(struct client *c, usec_t now)
{
    if (now - c->ready_at >= IDLE_MAX)
        txn_release_replica(c);
}

void txn_release_replica(struct client *c)
{
    const struct begin *b = &c->begin;
    const struct session *ss = &c->session;
    if (c->state != CLIENT_READY || ss->tx != TX_OPEN || ss->deferred || b->read_only || b->bound ||
        b->tied || !may_leave(c))
        return;
    if (c->phase != PHASE_IDLE || !b->text || ss->pin != PIN_NONE)
        return;
    release_server(c, ss->touches);
    client_request_rest(c);
}
