/* BEGIN is answered at once and sent with the first statement, which tells where the transaction goes. Until then it has
 * no server, so nothing of it can be lost. On a replica it can end and begin again on the primary, unseen, as long as what it
 * did there is kept here: which modes it has. core/txnode.h decides when it must.
 *
 * A BEGIN by the extended protocol gets a server at once. Programs may prepare the next statement in a call that blocks all of
 * their connections (pgbench -M prepared): it must not wait for a server that only they can free. */
#include "deferred_begin.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "../../replication/base/log.h"
#include "../core/sqllex.h"
#include "../core/txnode.h"
#include "../pool/catalogs.h"
#include "../pool/pool.h"
#include "../pool/server.h"
#include "../session/expect.h"
#include "../session/setup.h"
#include "../wire/decode.h"
#include "../wire/encode.h"
#include "../wire/errresp.h"
#include "../wire/msgtype.h"
#include "../worker.h"
#include "choose_node.h"
#include "client.h"
#include "inspect.h"
#include "kept_request.h"
#include "notifications.h"
#include "own_answers.h"
#include "server_lease.h"
#include "transaction_replay.h"

const struct errresp client_begin_stranded = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .severity = ERRRESP_SEV_ERROR,
    .message = "this statement needs the primary, and the transaction's snapshot is a replica's",
    .hint = "Run the transaction again: it will begin on the primary."};

static void answer(struct client *c, const char *tag, uint8_t tx)
{
    uint8_t out[64];
    struct writer w = writer_of(out, sizeof(out));
    encode_command_complete(&w, tag);
    if (UNLIKELY(c->notes.n > 0) && tx == 'I') {
        stream_send(&c->st, out, w.n);
        client_send_notes(c);
        w = writer_of(out, sizeof(out));
    }
    encode_ready(&w, tx);
    c->session.tx = tx;
    c->ready_at = worker_now();
    if (tx == 'I')
        c->tx_since = 0;
    else if (c->tx_since == 0)
        c->tx_since = c->ready_at;
    c->group->stats.queries++;
    session_set_unnamed(&c->session, NULL); /* as by any Query */
    stream_send(&c->st, out, w.n);
    client_batch_reset(c, false);
}

/* Its first snapshot does. */
static bool lasts(const struct begin *b)
{
    return b->isolation >= ISOLATION_REPEATABLE_READ;
}

static void adopt_modes(struct client *c, const struct classify_tx *tx)
{
    struct begin *b = &c->begin;
    if (tx->access != ACCESS_UNSPECIFIED)
        b->read_only = tx->access == ACCESS_READ_ONLY;
    if (tx->isolation != ISOLATION_UNSPECIFIED) {
        b->asked = b->isolation = (uint8_t)tx->isolation;
    }
}

/* What the session has as default counts where the BEGIN says nothing. */
static struct begin by_default(const struct client *c)
{
    const struct params_ref *p = c->session.params;
    const struct catalog_ref *cat = c->group->catalog;
    const bool unsure = !p->committed && (!cat || (cat->cat.facts & CATALOG_FACT_ISOLATION));
    return (struct begin){.read_only = p->read_only,
                          .isolation = p->serializable           ? ISOLATION_SERIALIZABLE
                                       : p->repeatable || unsure ? ISOLATION_REPEATABLE_READ
                                                                 : ISOLATION_READ_COMMITTED};
}

void client_begin_forget(struct client *c)
{
    if (c->begin.text)
        slab_put(&c->w->begin_slab, c->begin.text);
    c->begin = (struct begin){0};
    c->session.deferred = false;
}

/* The line's end closes a comment. */
static bool keep_text(struct client *c, struct slice sql)
{
    struct begin *b = &c->begin;
    if (!b->text)
        b->text = slab_get(&c->w->begin_slab);
    if (!b->text)
        return false;
    char *to = b->text->sql;
    const char *end = memchr(sql.p, 0, sql.n);
    const size_t n = end ? (size_t)(end - sql.p) : sql.n;
    if (b->len + n + 3 > sizeof(b->text->sql))
        return false;
    if (b->len) {
        to[b->len++] = '\n';
        to[b->len++] = ';';
    }
    memcpy(to + b->len, sql.p, n);
    b->len = (uint16_t)(b->len + n);
    to[b->len] = 0;
    return true;
}

static bool defer(struct client *c, struct slice sql)
{
    struct begin *b = &c->begin;
    struct lexer lx;
    client_begin_forget(c);
    *b = by_default(c);
    if (!keep_text(c, sql)) {
        client_begin_forget(c);
        return false;
    }
    adopt_modes(c, &c->batch->tx);
    c->session.deferred = true;
    client_replay_begin(c);
    lex_init(&lx, sql, false);
    const struct lex_token t = lex_next(&lx);
    answer(c, lex_is(&t, "start") ? "START TRANSACTION" : "BEGIN", 'T');
    return true;
}

static bool defer_modes(struct client *c, struct slice sql)
{
    struct begin *b = &c->begin;
    if (b->read || c->session.tx == 'E' || !keep_text(c, sql))
        return false;
    adopt_modes(c, &c->batch->tx);
    answer(c, "SET", 'T');
    return true;
}

bool client_begin_answers(struct client *c, struct slice sql)
{
    const struct batch *b = c->batch;
    if (b->n_statements != 1 || c->group->conf.pool_mode != POOL_TRANSACTION)
        return false;
    if (!c->session.deferred)
        return c->session.tx == 'I' && b->bits == CLASS_TX_BEGIN && defer(c, sql);
    if (b->bits == CLASS_SESSION && (b->facts & FACT_SET_TRANSACTION))
        return defer_modes(c, sql);
    /* Who listens hears at its end what others have sent meanwhile, so a server ends it. */
    if ((b->bits != CLASS_TX_COMMIT && b->bits != CLASS_TX_ROLLBACK) || b->tx.chain ||
        c->session.subs.count > 0)
        return false;
    const bool commits = b->bits == CLASS_TX_COMMIT && c->session.tx == 'T';
    client_begin_forget(c);
    answer(c, commits ? "COMMIT" : "ROLLBACK", 'I');
    return true;
}

/* -- where it goes -------------------------------------------------------------------------------------------------- */

void client_begin_note(struct client *c, struct slice sql, const struct classification *k)
{
    struct begin *b = &c->begin;
    if (c->session.tx != 'I' || c->session.deferred || k->bits != CLASS_TX_BEGIN)
        return;
    client_begin_forget(c);
    *b = by_default(c);
    adopt_modes(c, &k->tx);
    if (!keep_text(c, sql))
        b->tied = true;
}

/* before: what the part of the batch that was sent did. */
static struct txnode_in input(const struct client *c, unsigned before)
{
    const struct batch *b = c->batch;
    const struct begin *g = &c->begin;
    /* Nothing of it stays. */
    const bool over =
        (b->first & CLASS_TX_ROLLBACK) || (c->session.tx == 'E' && (b->first & CLASS_TX_COMMIT));
    const bool read = g->read || (before & (CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN));
    return (struct txnode_in){
        .each = b->each & ~(before & CLASS_TX_BEGIN),
        .first = b->first,
        .touches = c->session.touches | (c->session.releases & TOUCH_LISTEN),
        .chain = (b->facts & BATCH_CHAINS) != 0,
        .facts = b->facts,
        .portals = (b->facts & (BATCH_PORTALS | BATCH_FETCHES)) != 0,
        .fetches = (b->facts & BATCH_FETCHES) != 0,
        .failed = c->session.tx == 'E',
        .snapshot = lasts(g) && read,
        .tied = (g->tied && !over) || g->len == 0 || c->session.pin != PIN_NONE ||
                (before & BEGIN_BEFORE_PORTALS),
        .writes = !g->read_only,
    };
}

/* Is the transaction on a node that it may leave for the primary? */
static bool may_leave(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    return c->on_replica && t && c->session.server && c->session.server->pool->node != t->writer &&
           client_route_mode(c) != ROUTE_REPLICA && c->group->conf.pool_mode == POOL_TRANSACTION;
}

/* transaction_reads = replica: what a transaction reads before it writes. */
static bool shares_reads(const struct client *c)
{
    const struct read_rules *r = &c->group->rules;
    return r->transaction_reads == TRANSACTION_READS_REPLICA && !lasts(&c->begin) &&
           !c->begin.tied && client_route_level(c) <= CONSISTENCY_SESSION &&
           client_route_mode(c) != ROUTE_REPLICA;
}

/* A snapshot that lasts cannot be taken to another node, so its first one must be able to serve whatever comes. What looks at the
 * system catalogs first will read all of the database, and lock it: pg_dump. */
static bool may_strand(const struct client *c)
{
    const struct catalog_ref *cat = c->group->catalog;
    return worker_now() < c->group->snapshots_leave_until || !cat ||
           atomic_load_explicit(&cat->outdated, memory_order_relaxed) ||
           (cat->cat.facts & CATALOG_FACT_PARTLY) || memmem(c->view, c->inspected, "pg_", 3);
}

bool client_begin_reads(const struct client *c)
{
    const struct begin *b = &c->begin;
    const unsigned begins = c->batch->each & CLASS_TX_BEGIN;
    const unsigned reads = CLASS_READ | (begins ? CLASS_TX_BEGIN : 0U);
    if (b->leaves || b->isolation == ISOLATION_SERIALIZABLE || (c->batch->bits & ~reads))
        return false;
    if (begins && c->batch->tx.access == ACCESS_READ_WRITE)
        return false; /* it goes as it is */
    if (lasts(b) && may_strand(c))
        return false;
    if (!b->read_only && (!shares_reads(c) || !(c->batch->each & CLASS_READ)))
        return false;
    const struct txnode_in in = input(c, begins);
    return b->tied || txnode_decide(&in) != TXNODE_MOVE;
}

void client_begin_again(struct client *c)
{
    const struct begin *b = &c->begin;
    if (c->session.tx == 'I' || c->session.deferred || b->tied || b->len == 0 || !c->on_replica ||
        c->session.pin != PIN_NONE || c->group->conf.pool_mode != POOL_TRANSACTION ||
        (lasts(b) && b->read))
        return;
    c->session.deferred = true;
}

static void leave(struct client *c, unsigned touches)
{
    const unsigned now = c->session.touches;
    c->session.deferred = c->begin.leaves = true;
    c->session.touches = touches; /* the batch was only looked at */
    client_let_go(c);
    c->session.touches = now;
}

/* For a while such transactions begin on the primary. */
static void learn(struct client *c)
{
    c->group->snapshots_leave_until = worker_now() + WORKER_LEARNED_FOR;
    log_debug("client.stranded", "a transaction of %s on a replica needs the primary", c->peer);
}

static void refuse(struct client *c, unsigned touches)
{
    learn(c);
    leave(c, touches);
    if (c->state != CLIENT_CLOSED)
        client_error(c, ERRRESP_SERIALIZATION_FAILURE, client_begin_stranded.message,
                     client_begin_stranded.hint);
}

static void stay(struct client *c, size_t end, bool movable)
{
    struct batch *b = c->batch;
    /* It may run again on the primary. */
    b->read = movable && c->session.tx == 'T' && !(b->each & ~(unsigned)CLASS_READ);
    if (end > 0 && !(b->facts & BATCH_FLUSH))
        (void)client_retain(c, end);
}

enum begin_look client_begin_look(struct client *c)
{
    size_t end;
    bool flush;
    const unsigned touches = c->session.touches;
    if (c->session.tx == 'I' || c->session.deferred || !may_leave(c))
        return BEGIN_GOES_ON;
    client_batch_reset(c, false);
    if (client_scan(c, &end, &flush) != SCAN_ROUTE)
        return BEGIN_WAITS;
    const struct txnode_in in = input(c, 0);
    switch (txnode_decide(&in)) {
    case TXNODE_MOVE:
        leave(c, touches);
        return BEGIN_LEAVES;
    case TXNODE_REFUSE:
        refuse(c, touches);
        return BEGIN_LEAVES;
    case TXNODE_STAY_TIED:
        c->batch->facts |= BATCH_TIES;
        break;
    case TXNODE_STAY:
        break;
    }
    stay(c, end, !in.snapshot && !in.tied && !(c->batch->facts & BATCH_TIES));
    return BEGIN_GOES_ON;
}

bool client_begin_must_leave(const struct client *c, unsigned before)
{
    if (!may_leave(c) || c->session.server->pl.skipping)
        return false;
    const unsigned ends = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK;
    const unsigned other =
        c->batch->each & ~(CLASS_READ | CLASS_TX_SAVEPOINT | CLASS_TX_BEGIN | ends);
    if (before & ends) /* what comes behind it is a transaction of its own */
        return other && !(c->batch->facts & BATCH_CHAINED);
    if (c->session.tx == 'I' && !(before & CLASS_TX_BEGIN))
        return false;
    const struct txnode_in in = input(c, before);
    return txnode_decide(&in) == TXNODE_MOVE;
}

/* -- on a server ---------------------------------------------------------------------------------------------------- */

/* A transaction that has failed must fail on its next server too, which takes an error there. A Query that begins with
 * ROLLBACK cannot tell the difference. */
static bool must_fail(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->session.tx == 'E' && (c->view[0] != MSG_F_QUERY || b->first != CLASS_TX_ROLLBACK ||
                                    (b->facts & BATCH_CHAINS));
}

/* The empty SELECT takes a snapshot, since what must come before one is refused behind it. */
bool client_begin_send(struct client *c)
{
    static const char *const isolations[] = {
        [ISOLATION_UNSPECIFIED] = "",
        [ISOLATION_READ_COMMITTED] = ", ISOLATION LEVEL READ COMMITTED",
        [ISOLATION_REPEATABLE_READ] = ", ISOLATION LEVEL REPEATABLE READ",
        [ISOLATION_SERIALIZABLE] = ", ISOLATION LEVEL SERIALIZABLE",
    };
    static const char fails[] =
        "ROLLBACK TO SAVEPOINT \"tanist: the transaction failed on a replica\"";
    const struct begin *b = &c->begin;
    struct strbuf s;
    char sql[BEGIN_TEXT_MAX + 128];
    if (!c->session.deferred)
        return true;
    strbuf_init(&s, sql, sizeof(sql));
    if (c->on_replica)
        strbuf_addf(&s, "BEGIN READ ONLY%s", isolations[b->asked]);
    else
        strbuf_adds(&s, b->text->sql);
    if (b->read)
        strbuf_adds(&s, "\n;SELECT");
    return !s.truncated && setup_send(&c->session, sql) &&
           (!must_fail(c) || server_hide_as(c->session.server, fails, TAG_FAILS));
}

void client_begin_settle(struct client *c, uint8_t status)
{
    struct begin *b = &c->begin;
    const struct batch *batch = c->batch;
    c->session.deferred = false;
    if (status == 'I') {
        if (b->text || b->tied)
            client_begin_forget(c);
        return;
    }
    if (!c->on_replica)
        return;
    if ((batch->facts & BATCH_CHAINS) && status == 'T') {
        if (c->session.tx == 'E') { /* the abort has forgotten the modes */
            client_begin_forget(c);
            *b = by_default(c);
            b->tied = !keep_text(c, slice_of("BEGIN"));
        } else {
            b->read = b->tied = false;
        }
        return;
    }
    b->read |= ((batch->each | batch->parsed_bits) &
                (CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN | CLASS_SESSION)) != 0;
    if (status == 'T' ||
        c->session.tx != 'E') /* nothing stays of what is said to a failed transaction */
        b->tied |= (batch->facts & (BATCH_TIES | BATCH_PORTALS | BATCH_FETCHES));
}

void client_begin_left(struct client *c)
{
    struct begin *b = &c->begin;
    if (c->session.tx == 'E') {
        client_begin_settle(c, 'E');
    } else if (c->session.tx == 'I') {
        client_begin_forget(c);
    } else {
        c->session.deferred = b->leaves = b->read = true;
    }
}

bool client_begin_strands(struct client *c)
{
    if (c->session.tx != 'T' || !may_leave(c))
        return false;
    learn(c);
    return true;
}
