#include "gated_reads.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lendable.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/position_query.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/client/state/client.h"

/* A larger answer could not be held, and its time is mostly that of sending it. */
enum { ANSWER_MAX = WORKER_BUF * 3 / 4 };

/* The first row is missing if the transaction has written, or turns out to be SERIALIZABLE. */
static const char GATE_SQL[] =
    "SELECT "
    "pg_catalog.pg_current_snapshot(),pg_catalog.pg_current_wal_insert_lsn()," SERVER_LOAD_TIME_SQL
    " WHERE pg_catalog.pg_current_xact_id_if_assigned() IS NULL AND"
    " pg_catalog.current_setting('transaction_isolation') OPERATOR(pg_catalog.<>) 'serializable'";

/* The last query takes the read's snapshot. A replica that restores from an archive can be ahead of
 * both of its positions, and returns no row. */
static const char BEGIN_SQL[] =
    "BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ;SELECT pg_catalog.pg_last_wal_replay_lsn();"
    "COMMIT AND CHAIN;"
    "SELECT "
    "greatest(pg_catalog.pg_last_wal_replay_lsn(),pg_catalog.pg_last_wal_receive_lsn())"
    "," SERVER_LOAD_TIME_SQL " FROM pg_catalog.pg_stat_get_wal_receiver() WHERE pid IS NOT NULL";

struct gated_read {
    struct gate_facts facts;
    struct table_reads tables;
    uint64_t epoch;
    /* The replica has answered BEGIN_SQL then, or 0. */
    usec_t begun_at;
    struct gate_snapshot snapshot;
};

static struct worker_gates *gates_of(const struct client *c)
{
    return &c->w->transactions.gates[c->group->cluster];
}

static const struct topology *topology_of(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    BUG_ON(!t);
    return t;
}

static struct gate_history *history_of(const struct client *c)
{
    return c->batch->n_statements > 0 ? statements_gate(&c->w->costs, c->batch->cost) : NULL;
}

/* -- which reads ------------------------------------------------------------------------------- */

bool gated_reads_pays(const struct client *c)
{
    const struct batch *b = c->batch;
    const struct catalog_ref *catalog = c->group->catalog;
    const struct gate_history *h = b->others & CLASS_READ ? history_of(c) : NULL;
    if (LIKELY(!h || !gate_is_expensive(h, gates_of(c)->round_trip)) || h->skips > 0)
        return false;
    const unsigned begins = txn_is_at(&c->txn, TXN_OPENING);
    const unsigned unlocked = FOOTPRINT_BY_CODE | FOOTPRINT_CHILDREN | FOOTPRINT_CATALOGS;
    if (b->n_statements != 1 + begins || (b->facts & BATCH_PRIMARY) || !catalog ||
        (catalog->cat.facts & CATALOG_FACT_NO_GATE) || (b->footprint.facts & unlocked))
        return false;
    const struct table_reads tables = track_writes_own_tables(c);
    return !tables.incomplete && !slotset_has(&tables.slots, SLOT_ANY_WRITE) &&
           !slotset_empty(&tables.slots) && track_writes_commits(c, &tables).seen != 0;
}

bool gated_reads_is_brief(const struct client *c)
{
    const struct gate_history *h = history_of(c);
    return h && gate_is_brief(h, gates_of(c)->round_trip);
}

void gated_reads_learn(struct client *c)
{
    const struct batch *b = c->batch;
    const bool lent = c->session.loan != LOAN_NONE;
    if (b->error != BATCH_FINE || (lent ? !b->was_held : c->on_replica))
        return;
    const usec_t took = c->activity.ready_at - b->started;
    const bool is_query =
        b->others == CLASS_READ && b->n_statements == 1 && b->selects == b->completed;
    struct gate_history *h = is_query ? history_of(c) : NULL;
    if (!lent)
        gates_of(c)->round_trip = gate_best_time(gates_of(c)->round_trip, took);
    if (h && lent)
        gate_history_lent(h, took, true);
    else if (h)
        gate_history_ran(h, b->answer_bytes > ANSWER_MAX ? 1 : took);
}

void gated_reads_missed(struct client *c)
{
    struct gate_history *h = history_of(c);
    if (h)
        gate_history_lent(h, 0, false);
}

void gated_reads_forget(struct client *c)
{
    BUG_ON(!c->txn.kept);
    if (UNLIKELY(c->txn.kept->gated != NULL))
        free(c->txn.kept->gated);
    c->txn.kept->gated = NULL;
}

/* -- the primary ------------------------------------------------------------------------------- */

static lsn_t next_lsn(struct reader *row)
{
    struct slice value;
    char text[24];
    lsn_t lsn = 0;
    const bool valid = decode_value_next(row, &value) && value.p &&
                       slice_copy(text, sizeof(text), value) && lsn_parse(text, &lsn);
    return valid ? lsn : 0;
}

/* Returns 0 if the backend has reloaded its configuration, which no probe may have shown yet. */
static lsn_t next_lsn_unless_reloaded(struct server *s, struct reader *row)
{
    const lsn_t lsn = next_lsn(row);
    struct slice load_time;
    return decode_value_next(row, &load_time) && server_defaults_confirm(s, load_time) ? lsn : 0;
}

static void on_gate_row(struct server *s, const uint8_t *body, size_t n)
{
    struct gated_read *g = client_of(s->lease)->txn.kept->gated;
    struct reader row = reader_of(body, n);
    struct slice snapshot;
    if (read_u16(&row) == 3 && decode_value_next(&row, &snapshot) &&
        gate_snapshot_parse(snapshot, &g->snapshot))
        g->facts.inserted = next_lsn_unless_reloaded(s, &row);
}

/* Parse, and Describe of a prepared statement, take the locks that the read would take. */
static bool send_locks(struct client *c)
{
    struct session *ss = &c->session;
    struct lendable l;
    char name[PSTMT_NAME_MAX];
    BUG_ON(!lendable_read(c->input.view, c->input.view_n, &l));
    if (l.statement.n > 0 && session_statement_ready(ss, ss->server, l.statement, name)) {
        struct writer w = gather_writer(&c->w->gather, PSTMT_NAME_MAX + 16);
        encode_describe(&w, 'S', name);
        gather_wrote(&c->w->gather, &w);
        return answer_expect(ss->server, PL_DESCRIBE_HIDDEN, NULL, NULL);
    }
    if (!l.query.p)
        return session_prepare_aside(ss, c->batch->stmt);
    struct pstmt *p = pstmt_get(&c->w->pstmts, l.query, NULL, 0, params_backslash(ss->reported));
    const bool sent = p && session_prepare_aside(ss, p);
    pstmt_unref(p);
    return sent;
}

bool gated_reads_send_gate(struct client *c)
{
    static const struct internal gate = {.form = INTERNAL_PORTAL, .answer.row = on_gate_row};
    struct txn_kept *k = c->txn.kept;
    BUG_ON(!k || !c->session.server || c->on_replica);
    if (!k->gated)
        k->gated = malloc(sizeof(*k->gated));
    if (!k->gated)
        return false;
    k->gated->facts = (struct gate_facts){0};
    k->gated->tables = track_writes_own_tables(c);
    k->gated->epoch = topology_of(c)->epoch;
    k->gated->begun_at = 0;
    return send_locks(c) && session_prepare_run(&c->session, SID_GATE, GATE_SQL, &gate);
}

static lsn_t first_inserted(const struct client *c, const struct gated_read *g)
{
    struct worker_gates *last = gates_of(c);
    const struct topology *t = topology_of(c);
    const int64_t incarnation = t->nodes[t->writer].incarnation;
    if (last->incarnation != incarnation)
        last->snapshot.xmax = last->streamed.xmax = 0;
    last->incarnation = incarnation;
    if (!gate_snapshot_equal(&last->snapshot, &g->snapshot)) {
        last->snapshot = g->snapshot;
        last->inserted = g->facts.inserted;
    }
    return last->inserted < g->facts.inserted ? last->inserted : g->facts.inserted;
}

bool gated_reads_open(struct client *c)
{
    struct gated_read *g = c->txn.kept->gated;
    const struct server *s = c->session.server;
    BUG_ON(!g || !s);
    if (g->facts.inserted && server_current(s) && s->pool->node == topology_of(c)->writer) {
        g->facts.inserted = gate_end_of_wal(g->facts.inserted);
        g->facts.bound = first_inserted(c, g);
        if (gated_reads_judge(c) != GATE_DIFFERS)
            return true;
    }
    gated_reads_missed(c);
    return false;
}

/* -- the replica ------------------------------------------------------------------------------- */

static void on_position(struct server *s, const uint8_t *body, size_t n)
{
    struct gate_facts *f = &client_of(s->lease)->txn.kept->gated->facts;
    struct reader row = reader_of(body, n);
    if (read_u16(&row) == 1)
        f->before = next_lsn(&row);
    else
        f->after = next_lsn_unless_reloaded(s, &row);
}

static void on_begun(struct server *s, const struct pl_entry *e)
{
    if (e->fate == PL_DONE)
        client_of(s->lease)->txn.kept->gated->begun_at = worker_now();
    setup_on_ended(s, e);
}

/* The Flush lets the verdict come long before the end of a slow read. */
bool gated_reads_send_begin(struct client *c)
{
    static const struct internal begin = {
        .form = INTERNAL_PIPELINED,
        .answer = {.row = on_position, .ended = on_begun, .error = ANSWER_ERROR_FAILS_SETUP}};
    BUG_ON(c->session.loan != LOAN_GATED);
    if (!internal_send(c->session.server, &begin, BEGIN_SQL))
        return false;
    internal_add_flush(&c->w->gather);
    return true;
}

/* A snapshot mostly adds a few commits to one whose commits the stream has brought. */
static void lower_bound(const struct client *c, struct gated_read *g)
{
    struct gate_snapshot *streamed = &gates_of(c)->streamed;
    if (g->facts.commits.seen < g->facts.bound && streamed->xmax != 0) {
        const lsn_t end =
            last_commits_last_added(c->w->proxy, c->group->cluster, streamed, &g->snapshot);
        g->facts.bound = end < g->facts.bound ? end : g->facts.bound;
    }
    if (g->facts.commits.seen >= g->facts.bound && g->facts.commits.seen != 0)
        *streamed = g->snapshot;
}

enum gate_verdict gated_reads_judge(struct client *c)
{
    struct gated_read *g = c->txn.kept->gated;
    const int cluster = c->group->cluster;
    BUG_ON(!g || !g->facts.inserted);
    if (topology_of(c)->epoch != g->epoch || (g->begun_at && !g->facts.after))
        return GATE_DIFFERS;
    g->facts.commits = track_writes_commits(c, &g->tables);
    g->facts.first_unseen = last_commits_first_unseen(c->w->proxy, cluster, &g->snapshot);
    lower_bound(c, g);
    const enum gate_verdict verdict = gate_judge(&g->facts);
    if (verdict == GATE_PENDING && g->begun_at &&
        !last_commits_await(c->w, cluster, g->facts.commits.seen + 1))
        position_query_wake(c->w, cluster);
    return verdict;
}

usec_t gated_reads_deadline(const struct client *c)
{
    const struct gated_read *g = c->txn.kept->gated;
    const struct gate_history *h = history_of(c);
    const usec_t usual = c->group->rules.freshness_wait;
    BUG_ON(!g);
    return g->begun_at ? g->begun_at + (h ? gate_patience(h, usual) : usual) : USEC_NEVER;
}
