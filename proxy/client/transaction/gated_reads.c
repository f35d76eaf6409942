#include "gated_reads.h"

#include <stdlib.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lendable.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/position_query.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/client/state/client.h"
#include "lent_reads.h"
#include "loan_choice.h"
#include "table_locks.h"
#include "replication/manager.h"

/* The first row is missing if the transaction has written, or turns out to be SERIALIZABLE. */
static const char GATE_SQL[] =
    "SELECT pg_catalog.pg_current_snapshot(),pg_catalog.txid_status("
    "pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) OPERATOR(pg_catalog.-) 1),"
    "pg_catalog.pg_current_wal_insert_lsn()," SERVER_LOAD_TIME_SQL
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

/* The steps of a loan. A read whose Parse has taken all its locks stays at the first one. */
enum gated_step {
    /* The rule of gate.h judges its rows. */
    GATED_ROWS = 0,
    /* The replica has the same rows, and has yet to list the read's locks. */
    GATED_LISTING,
    GATED_LOCKING,
    /* The primary has them. The stream must show that no DDL came before. */
    GATED_LOCKED,
    GATED_PROVEN,
    GATED_FAILED
};

struct gated_read {
    enum gated_step step;
    bool lists_locks;
    enum loan_refusal refusal;
    struct gate_facts facts;
    struct table_reads tables;
    uint64_t epoch;
    /* When the replica has answered BEGIN_SQL and the read, or 0; and since when the present step waits. */
    usec_t begun_at, answered_at, waits_since;
    /* It is owned, and may be NULL. */
    struct locked_relations *listed;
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

void gated_reads_on_begin(struct client *c)
{
    BUG_ON(!c->txn.kept);
    c->txn.kept->shown = topology_of(c)->sample.visible_lsn;
}

void gated_reads_forget(struct client *c)
{
    BUG_ON(!c->txn.kept);
    if (LIKELY(!c->txn.kept->gated))
        return;
    free(c->txn.kept->gated->listed);
    free(c->txn.kept->gated);
    c->txn.kept->gated = NULL;
}

/* -- the primary ------------------------------------------------------------------------------- */

static void on_gate_row(struct server *s, const uint8_t *body, size_t n)
{
    struct gated_read *g = client_of(s->lease)->txn.kept->gated;
    struct reader row = reader_of(body, n);
    struct slice snapshot, last_status;
    if (read_u16(&row) != 4 || !decode_value_next(&row, &snapshot) ||
        !decode_value_next(&row, &last_status) || !gate_snapshot_parse(snapshot, &g->snapshot))
        return;
    g->snapshot.last_aborted = last_status.p && slice_eq(last_status, "aborted");
    g->facts.inserted = server_defaults_next_lsn(s, &row);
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
    struct pstmt *p = pstmt_get(&c->w->pstmts, l.query, NULL, 0, params_syntax(ss->reported));
    const bool sent = p && session_prepare_aside(ss, p);
    pstmt_unref(p);
    return sent;
}

bool gated_reads_send_gate(struct client *c)
{
    static const struct internal gate = {.form = INTERNAL_PORTAL, .answer.row = on_gate_row};
    struct txn_kept *k = c->txn.kept;
    BUG_ON(!k || !c->session.server || c->on_replica);
    gated_reads_forget(c);
    k->gated = malloc(sizeof(*k->gated));
    if (!k->gated)
        return false;
    *k->gated = (struct gated_read){.lists_locks = batch_locks_more(c->batch),
                                    .refusal = REFUSAL_UNPROVEN,
                                    .tables = track_writes_own_tables(c),
                                    .epoch = topology_of(c)->epoch};
    if (!txn_lasts(&c->txn))
        gated_reads_on_begin(c);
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
    gate_baseline_add(&gates_of(c)->baseline, worker_now() - c->batch->started, true);
    if (g->facts.inserted && server_current(s) && s->pool->node == topology_of(c)->writer) {
        g->facts.inserted = gate_end_of_wal(g->facts.inserted);
        g->facts.bound = first_inserted(c, g);
        if (gated_reads_judge(c) != GATE_DIFFERS)
            return true;
    }
    loan_choice_missed(c, g->refusal);
    return false;
}

/* -- the replica ------------------------------------------------------------------------------- */

static void on_position(struct server *s, const uint8_t *body, size_t n)
{
    struct gate_facts *f = &client_of(s->lease)->txn.kept->gated->facts;
    struct reader row = reader_of(body, n);
    if (read_u16(&row) == 1)
        f->before = position_query_next_lsn(&row);
    else
        f->after = server_defaults_next_lsn(s, &row);
}

static void on_begun(struct server *s, const struct pl_entry *e)
{
    if (e->fate == PL_DONE) {
        struct gated_read *g = client_of(s->lease)->txn.kept->gated;
        g->begun_at = g->waits_since = worker_now();
    }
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

bool gated_reads_change_replica(struct client *c)
{
    struct gated_read *g = c->txn.kept->gated;
    BUG_ON(!g);
    if (g->answered_at || g->step > GATED_LISTING)
        return false;
    g->step = GATED_ROWS;
    g->facts.before = g->facts.after = 0;
    g->begun_at = g->waits_since = 0;
    return true;
}

bool gated_reads_lists_locks(const struct client *c)
{
    BUG_ON(!c->txn.kept->gated);
    return c->txn.kept->gated->lists_locks;
}

void gated_reads_on_answer(struct client *c, struct slice locks)
{
    struct gated_read *g = c->txn.kept->gated;
    BUG_ON(!g);
    if (g->answered_at)
        return;
    g->answered_at = worker_now();
    if (!g->lists_locks)
        return;
    if (!table_locks_add_row(c, &g->listed, (const uint8_t *)locks.p, locks.n))
        g->step = GATED_FAILED;
    if (gate_locks_cost_more(&c->txn.kept->tables.report)) {
        g->step = GATED_FAILED;
        g->refusal = REFUSAL_LOCKS;
    }
}

usec_t gated_reads_worked(const struct client *c)
{
    const struct gated_read *g = c->txn.kept->gated;
    BUG_ON(!g);
    return g->answered_at - g->begun_at;
}

/* -- the locks that the replica has listed ----------------------------------------------------- */

static void on_locked(struct server *s, const struct pl_entry *e)
{
    if (e->fate != PL_DONE)
        return;
    struct client *c = client_of(s->lease);
    struct gated_read *g = c->txn.kept->gated;
    err_clear(&s->refused);
    if (g->step != GATED_LOCKING || c->session.lease.wait.reason != WAIT_UNCONFIRMED)
        return;
    const bool locked = g->facts.inserted && topology_of(c)->epoch == g->epoch;
    g->step = locked ? GATED_LOCKED : GATED_FAILED;
    g->facts.bound = g->facts.inserted = gate_end_of_wal(g->facts.inserted);
    if (locked && !txn_lasts(&c->txn))
        g->facts.bound = first_inserted(c, g);
    wait_check_soon(&c->session.lease.wait);
}

/* A second gate follows the locks. It gives no row if they have failed. */
static bool send_listed_locks(struct client *c, struct gated_read *g)
{
    static const struct internal locks = {.at_once = true, .answer.row = on_gate_row};
    static const struct internal undo = {.at_once = true, .answer.ended = on_locked};
    char sql[LOCKED_RELATIONS_TEXT_MAX + 1024 + sizeof(GATE_SQL)];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    strbuf_adds(&b, TABLE_LOCKS_BEGIN);
    locked_relations_lock_sql(g->listed, &b);
    strbuf_addf(&b, TABLE_LOCKS_END ";%s", GATE_SQL);
    BUG_ON(b.truncated);
    g->facts.inserted = 0;
    g->waits_since = worker_now();
    c->txn.facts &= (uint8_t)~TXN_TIMER_STOPPED;
    struct server *s = c->session.parked;
    if (!s || !internal_send(s, &locks, sql) || !internal_send(s, &undo, TABLE_LOCKS_UNDO))
        return false;
    lent_reads_stop_timer(c);
    return true;
}

/* -- the verdict ------------------------------------------------------------------------------- */

/* Lowers the bound to the end of the last commit that the read's snapshot sees and `before` does
 * not. The WAL stream must have delivered all commits that `before` sees. */
static void lower_by_snapshot(const struct client *c, struct gated_read *g,
                              const struct gate_snapshot *before)
{
    const lsn_t end = last_commits_last_added(c->w->proxy, c->group->cluster, before, &g->snapshot);
    g->facts.bound = MIN(end, g->facts.bound);
}

/* Lowers the bound with a snapshot that the monitor took on the primary (a sample). A sample has
 * only the number of running transactions, so it equals a full snapshot only if that number is 0. */
static void lower_by_sample(const struct client *c, struct gated_read *g)
{
    const int primary = topology_of(c)->writer;
    const struct positions *known = position_query_known(c->w, c->group->cluster);
    const struct shown *sample =
        primary < 0 ? NULL : gate_streamed_sample(&known[primary], g->facts.commits.seen);
    if (!sample)
        return;
    const lsn_t bound = gate_bound_by_sample(sample, &g->snapshot);
    const uint32_t xmax = (uint32_t)sample->xmax;
    g->facts.bound = MIN(bound, g->facts.bound);
    if (bound == UINT64_MAX && sample->n_running == 0)
        lower_by_snapshot(c, g, &(struct gate_snapshot){.xmin = xmax, .xmax = xmax});
}

/* Lowers the LSN that the WAL stream must reach before the read's answer can be judged. That bound
 * begins as the primary's insert position. On a quiet primary the stream never gets there, because
 * nobody flushes the WAL of hint bits and heartbeats. It suffices that the stream has delivered all
 * commits of an earlier snapshot, and the few that the read's snapshot sees besides. */
static void lower_bound(const struct client *c, struct gated_read *g)
{
    struct gate_snapshot *streamed = &gates_of(c)->streamed;
    if (g->facts.commits.seen < g->facts.bound && streamed->xmax != 0)
        lower_by_snapshot(c, g, streamed);
    if (g->facts.commits.seen < g->facts.bound)
        lower_by_sample(c, g);
    if (g->facts.commits.seen >= g->facts.bound && g->facts.commits.seen != 0)
        *streamed = g->snapshot;
}

static void await_stream(const struct client *c, const struct gated_read *g)
{
    if (!last_commits_await(c->w, c->group->cluster, g->facts.commits.seen + 1))
        position_query_wake(c->w, c->group->cluster);
}

static void want_shown(const struct client *c)
{
    enum { AT_MOST_EVERY = 100 * USEC_PER_MS };
    const usec_t now = worker_now();
    if (now - gates_of(c)->sampled_at < AT_MOST_EVERY)
        return;
    gates_of(c)->sampled_at = now;
    manager_want_sample(c->w->proxy->manager, c->group->cluster, SAMPLE_VISIBLE);
}

static enum gate_verdict judge_rows(struct client *c, struct gated_read *g)
{
    const int cluster = c->group->cluster;
    BUG_ON(!g->facts.inserted);
    if (g->begun_at && !g->facts.after)
        return GATE_DIFFERS;
    g->facts.commits = track_writes_commits(c, &g->tables);
    g->facts.first_unseen =
        last_commits_first_unseen(c->w->proxy, cluster, &g->snapshot, c->txn.kept->shown);
    /* Beside a long writer, only a replica can tell what the primary shows. */
    if (g->facts.first_unseen == 0 || g->snapshot.xmax - g->snapshot.xmin > GATE_COMMITS_MAX / 2)
        want_shown(c);
    lower_bound(c, g);
    const enum gate_verdict verdict = gate_judge(&g->facts);
    if (verdict == GATE_PENDING && g->begun_at)
        await_stream(c, g);
    if (verdict == GATE_DIFFERS && g->facts.first_unseen && g->facts.commits.committed)
        g->refusal = REFUSAL_BUSY_TABLE;
    return verdict;
}

/* Commits to the tables do not matter any more. DDL raises the position of a read without any table too. Only a snapshot that is
 * newer than the locks can lower the bound. */
static enum gate_verdict judge_locks(struct client *c, struct gated_read *g)
{
    const struct table_commits ddl =
        track_writes_commits(c, &(struct table_reads){.map_id = g->tables.map_id});
    if (ddl.seen == 0 || ddl.last > g->facts.commits.last)
        return GATE_DIFFERS;
    g->facts.commits.seen = ddl.seen;
    if (!txn_lasts(&c->txn))
        lower_bound(c, g);
    if (ddl.seen < g->facts.bound) {
        await_stream(c, g);
        return GATE_PENDING;
    }
    g->step = GATED_PROVEN;
    return GATE_SAME;
}

enum gate_verdict gated_reads_judge(struct client *c)
{
    struct gated_read *g = c->txn.kept->gated;
    BUG_ON(!g);
    if (topology_of(c)->epoch != g->epoch)
        return GATE_DIFFERS;
    if (g->step == GATED_ROWS) {
        const enum gate_verdict verdict = judge_rows(c, g);
        if (verdict != GATE_SAME || !g->lists_locks)
            return verdict;
        g->step = GATED_LISTING;
    }
    if (g->step == GATED_LISTING && g->answered_at && g->listed->n > 0)
        g->step = send_listed_locks(c, g) ? GATED_LOCKING : GATED_FAILED;
    if (g->step == GATED_LOCKED)
        return judge_locks(c, g);
    return g->step == GATED_LOCKING  ? GATE_PENDING
           : g->step == GATED_FAILED ? GATE_DIFFERS
                                     : GATE_SAME;
}

enum loan_refusal gated_reads_refusal(const struct client *c)
{
    BUG_ON(!c->txn.kept->gated);
    return c->txn.kept->gated->refusal;
}

usec_t gated_reads_deadline(const struct client *c)
{
    const struct gated_read *g = c->txn.kept->gated;
    const struct gate_history *h = loan_choice_history(c);
    const usec_t usual = c->group->rules.freshness_wait;
    BUG_ON(!g);
    return g->begun_at ? g->waits_since + (h ? gate_patience(h, usual) : usual) : USEC_NEVER;
}
