#include "table_locks.h"

#include <stdlib.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "proxy/context/note.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lendable.h"
#include "proxy/core/sql/seen_tables.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/session/setup.h"
#include "proxy/client/state/client.h"
#include "loan_choice.h"
#include "lent_reads.h"
#include "local_statements.h"
#include "machine.h"
#include "table_checks_sql.h"
#include "proxy/wire/decode.h"

/* DDL repeats its request more often, and then keeps new readers away by replica_locks.h. */
static const usec_t WANTED_FOR = 100 * USEC_PER_MS;

static uint32_t database_of(const struct client *c)
{
    return read_locks_database(c->group->cluster, c->group->dbname);
}

/* -- counting ---------------------------------------------------------------------------------- */

void table_locks_note(struct client *c, struct slice sql, enum lex_syntax syntax)
{
    if (txn_lending(c) == LENDS_FRESH && c->w->conf->routing.table_lock_wait > 0)
        table_names_add(&c->txn.kept->tables.names, sql, syntax);
}

static uint16_t n_listed(const struct txn_tables *t)
{
    return t->listed ? t->listed->n : 0;
}

static bool has_unsent(const struct txn_tables *t)
{
    return t->read > t->sent || n_listed(t) > t->listed_sent;
}

/* Keeps the transaction in the worker's list of holders exactly while DDL may have to wait for
 * it. */
static void update_holders(struct client *c, struct txn_tables *t)
{
    const bool holds = t->counted || t->awaits_list;
    if (holds == list_linked(&t->node))
        return;
    if (!holds) {
        list_remove(&c->w->transactions.holders, &t->node);
        return;
    }
    t->client = c;
    t->database = database_of(c);
    list_push_back(&c->w->transactions.holders, &t->node);
}

static void set_counted(struct client *c, struct txn_tables *t, bool counted)
{
    if (t->counted == counted)
        return;
    t->counted = counted;
    update_holders(c, t);
    if (counted)
        read_locks_take(&c->w->proxy->read_locks, t->database);
    else
        read_locks_release(&c->w->proxy->read_locks, t->database);
}

/* Counts the running read for the tables that it may lock. SLOT_ANY_TABLE is included, so that DDL
 * which does not name all of its tables waits too. */
static void begin_awaiting_list(struct client *c, struct txn_tables *t)
{
    BUG_ON(t->awaits_list);
    t->awaits_list = true;
    update_holders(c, t);
    t->may_reach = c->batch->footprint.reads;
    slotset_add(&t->may_reach, SLOT_ANY_TABLE);
    read_locks_reach(&c->w->proxy->read_locks, t->database, &t->may_reach, 1);
}

static void end_awaiting_list(struct client *c, struct txn_tables *t)
{
    if (LIKELY(!t->awaits_list))
        return;
    t->awaits_list = false;
    update_holders(c, t);
    read_locks_reach(&c->w->proxy->read_locks, t->database, &t->may_reach, -1);
}

void table_locks_uncount(struct client *c)
{
    if (!c->txn.kept)
        return;
    set_counted(c, &c->txn.kept->tables, false);
    end_awaiting_list(c, &c->txn.kept->tables);
}

static void uncount_if_locked(struct client *c, struct txn_tables *t)
{
    if (t->locked == t->read && t->listed_locked == n_listed(t))
        set_counted(c, t, false);
}

bool table_locks_wanted(const struct client *c)
{
    const struct txn_tables *t = &c->txn.kept->tables;
    return list_linked(&t->node) &&
           read_locks_wanted(&c->w->proxy->read_locks, t->database, worker_now());
}

bool table_locks_can_list(const struct client *c)
{
    const usec_t until = c->group->checks_denied_until;
    return c->group->catalog && !(c->group->catalog->cat.facts & CATALOG_FACT_HIDDEN_LOCKS) &&
           (LIKELY(until == 0) || worker_now() >= until);
}

bool table_locks_take(struct client *c)
{
    struct txn_tables *t = &c->txn.kept->tables;
    const bool lists = batch_locks_more(c->batch) && c->w->conf->routing.table_lock_wait > 0;
    if (t->names.overflowed || (lists && !table_locks_can_list(c)))
        return false;
    /* The lists would not tell what was read before the rollback, and what behind it. */
    if (UNLIKELY(local_rolls_back(c)) && (c->batch->others & CLASS_READ))
        return false;
    if (t->names.len == t->locked && !lists)
        return true;
    if (t->names.len > t->locked)
        set_counted(c, t, true);
    if (lists && !t->awaits_list)
        begin_awaiting_list(c, t);
    if (UNLIKELY(table_locks_wanted(c))) {
        end_awaiting_list(c, t);
        uncount_if_locked(c, t);
        return false;
    }
    t->read = t->names.len;
    return true;
}

bool table_locks_add_row(struct client *c, struct locked_relations **list, const uint8_t *body,
                         size_t n)
{
    struct reader row = reader_of(body, n);
    struct slice values[LOCKED_RELATIONS_COLUMNS];
    if (!*list && (*list = malloc(sizeof(**list))) != NULL)
        (*list)->n = 0;
    if (!*list || read_u16(&row) != ARRAY_LEN(values))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(values); i++)
        if (!decode_value_next(&row, &values[i]))
            return false;
    return locked_relations_add(*list, values, &c->txn.kept->tables.report);
}

struct lock_report table_locks_take_report(struct client *c)
{
    struct txn_tables *t = &c->txn.kept->tables;
    const struct lock_report report = t->report;
    t->report = (struct lock_report){0};
    return report;
}

void table_locks_on_list(struct server *s, const uint8_t *body, size_t n)
{
    struct client *c = client_of(s->lease);
    struct txn_tables *t = &c->txn.kept->tables;
    if (!t->awaits_list || c->batch->error != BATCH_FINE)
        return;
    if (!table_locks_add_row(c, &t->listed, body, n))
        t->names.overflowed = true;
    if (n_listed(t) > t->listed_locked)
        set_counted(c, t, true);
}

void table_locks_settle(struct client *c)
{
    end_awaiting_list(c, &c->txn.kept->tables);
}

void table_locks_on_restart(struct client *c)
{
    struct txn_tables *t = &c->txn.kept->tables;
    t->sent = t->locked = t->listed_sent = t->listed_locked = 0;
    t->read = t->names.len;
    if (has_unsent(t) && c->session.tx == TX_OPEN)
        set_counted(c, t, true);
}

void table_locks_release(struct client *c)
{
    struct txn_tables *t = c->txn.kept ? &c->txn.kept->tables : NULL;
    if (!t || (t->names.len == 0 && !t->listed && !list_linked(&t->node)))
        return;
    table_locks_uncount(c);
    t->names.len = t->read = t->sent = t->locked = t->listed_sent = t->listed_locked = 0;
    t->names.overflowed = false;
    t->generation++;
    free(t->listed);
    t->listed = NULL;
}

struct tables_mark table_locks_mark(const struct client *c)
{
    const struct txn_tables *t = &c->txn.kept->tables;
    return (struct tables_mark){
        .generation = t->generation, .names = t->read, .listed = n_listed(t)};
}

void table_locks_roll_back(struct client *c, struct tables_mark mark)
{
    struct txn_tables *t = &c->txn.kept->tables;
    if (mark.generation != t->generation)
        mark = (struct tables_mark){0};
    BUG_ON(mark.names > t->names.len || mark.listed > n_listed(t));
    t->names.len = t->read = mark.names;
    t->sent = MIN(t->sent, mark.names);
    t->locked = MIN(t->locked, mark.names);
    if (t->listed)
        t->listed->n = mark.listed;
    t->listed_sent = MIN(t->listed_sent, mark.listed);
    t->listed_locked = MIN(t->listed_locked, mark.listed);
    uncount_if_locked(c, t);
}

/* -- real locks -------------------------------------------------------------------------------- */

/* Pipelined setup must fit into one writer. So only the first COMPARED_MAX seen tables are compared. */
enum {
    COMPARED_MAX = 1536,
    CHANGED_SQL_MAX = 8192,
    STATEMENT_MAX = TABLE_NAMES_SQL_MAX + CHANGED_SQL_MAX + COMPARED_MAX * SEEN_TABLE_TEXT_MAX
};
static_assert((int)STATEMENT_MAX < (int)GATHER_SCRATCH - 1024, "one writer takes it");

/* Writes the statement that locks all that was read. */
static void write_statement(struct client *c, struct strbuf *sql)
{
    struct txn_tables *t = &c->txn.kept->tables;
    const struct txn_seen *seen = &c->txn.kept->seen;
    const struct late_locks locks = {.names = &t->names,
                                     .len = t->read,
                                     .more = t->listed,
                                     .from = t->listed_sent,
                                     .seen = seen->tables,
                                     .n_seen = MIN(seen->n_settled, COMPARED_MAX),
                                     .changed_sql = table_checks_sql_changed};
    table_names_lock_sql(&locks, sql);
    BUG_ON(sql->truncated);
    t->sent = t->read;
    t->listed_sent = n_listed(t);
}

static void on_locked(struct server *s, const struct pl_entry *e)
{
    if (e->fate != PL_DONE)
        return;
    struct client *c = client_of(s->lease);
    struct txn_tables *t = &c->txn.kept->tables;
    t->locked = t->sent;
    t->listed_locked = t->listed_sent;
    uncount_if_locked(c, t);
}

static void on_set_up(struct server *s, const struct pl_entry *e)
{
    on_locked(s, e);
    setup_on_ended(s, e);
}

/* Returns true if the backend will be free for the locks in a moment, or will not need them. */
static bool is_brief(const struct client *c)
{
    const struct batch *b = c->batch;
    struct lendable l;
    if (b->n_statements != 1 || b->changes || (b->facts & (BATCH_FETCHES | BATCH_PORTALS)) ||
        !lendable_read(c->input.view, c->input.view_n, &l))
        return false;
    if (b->others == CLASS_TX_COMMIT || b->others == CLASS_TX_ROLLBACK)
        return true;
    return b->others == CLASS_READ && loan_choice_is_brief(c) &&
           read_locks_quiet(&c->w->proxy->read_locks, worker_now());
}

/* The Flush makes the server answer before the client's statement, which may wait for the very
 * session that waits for this one. */
static NOINLINE bool send_as_setup(struct client *c)
{
    static const struct internal setup = {
        .form = INTERNAL_PIPELINED,
        .answer = {.ended = on_set_up, .error = ANSWER_ERROR_FAILS_SETUP}};
    char sql[STATEMENT_MAX];
    struct strbuf s;
    strbuf_init(&s, sql, sizeof(sql));
    write_statement(c, &s);
    if (!internal_send(c->session.server, &setup, sql))
        return false;
    internal_add_flush(&c->w->gather);
    return true;
}

/* A second attempt does without the locks: the role may lack PL/pgSQL. */
bool table_locks_send_setup(struct client *c)
{
    struct txn_tables *t = &c->txn.kept->tables;
    if (c->session.loan)
        return true;
    if (c->on_replica || c->session.setup_failures > 0)
        table_locks_release(c);
    t->sent = t->locked = t->listed_sent = t->listed_locked = 0;
    return LIKELY(!has_unsent(t)) || is_brief(c) || send_as_setup(c);
}

static NOINLINE bool send_within(struct client *c, struct server *s, bool at_once)
{
    static const struct internal locks[] = {{.at_once = false}, {.at_once = true}};
    static const struct internal ends[] = {{.answer.ended = on_locked},
                                           {.at_once = true, .answer.ended = on_locked}};
    char sql[STATEMENT_MAX + 128];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    strbuf_adds(&b, TABLE_LOCKS_BEGIN);
    write_statement(c, &b);
    strbuf_adds(&b, TABLE_LOCKS_END);
    c->txn.facts &= (uint8_t)~TXN_TIMER_STOPPED;
    return internal_send(s, &locks[at_once], sql) &&
           internal_send(s, &ends[at_once], TABLE_LOCKS_UNDO);
}

bool table_locks_precede(struct client *c)
{
    const struct txn_tables *t = &c->txn.kept->tables;
    return LIKELY(!has_unsent(t)) || is_brief(c) || send_within(c, c->session.server, false);
}

bool table_locks_send_seen(struct client *c, const struct internal *what)
{
    const struct txn_seen *seen = &c->txn.kept->seen;
    struct locked_relations all = {0};
    char sql[TABLE_NAMES_SQL_MAX + CHANGED_SQL_MAX + SEEN_TABLES_MAX * SEEN_TABLE_TEXT_MAX];
    struct strbuf b;
    static_assert((int)SEEN_TABLES_MAX <= (int)LOCKED_RELATIONS_MAX, "the list takes them");
    for (; all.n < seen->n_settled; all.n++)
        all.oids[all.n] = seen->tables[all.n].oid;
    strbuf_init(&b, sql, sizeof(sql));
    table_names_lock_sql(&(struct late_locks){.more = &all,
                                              .seen = seen->tables,
                                              .n_seen = seen->n_settled,
                                              .changed_sql = table_checks_sql_changed,
                                              .must_be_same = true},
                         &b);
    BUG_ON(b.truncated);
    return internal_send(c->session.server, what, sql);
}

/* -- DDL --------------------------------------------------------------------------------------- */

static void lock_now(struct client *c)
{
    struct session *ss = &c->session;
    const bool is_free = txn_is_at(&c->txn, TXN_PRIMARY) && ss->server && !c->batch->started;
    struct server *s = is_free ? ss->server : ss->parked;
    if (s && !send_within(c, s, true))
        s->close_after = true;
    if (ss->parked)
        lent_reads_stop_timer(c);
    if (txn_is_at(&c->txn, TXN_DEFERRED) && c->phase == PHASE_IDLE && !client_woken(c) &&
        c->answers.skip == SKIP_NOTHING) {
        txn_start(c, START_FOR_LOCKS, slice_of(""));
        client_wake(c);
    }
}

void table_locks_mature(struct client *c, usec_t now)
{
    /* The janitor's next round must still come within the first second. */
    enum { SHORT_MAX = 800 * USEC_PER_MS };
    const struct txn *t = &c->txn;
    const struct server *s = txn_is_at(t, TXN_PRIMARY) ? c->session.server : c->session.parked;
    if (LIKELY(!s || !t->kept || !t->read_only) || c->session.tx != TX_OPEN ||
        now - c->tx.since < SHORT_MAX || !has_unsent(&t->kept->tables) || s->awaited ||
        s->cancels > 0)
        return;
    lock_now(c);
}

/* Nobody knows the locks of such a read before its end. If that is late, and the DDL may concern it, it takes them on the primary. */
static void move_slow_read(struct client *c, const struct txn_tables *t)
{
    const usec_t now = worker_now();
    if (c->session.server && c->batch->lists_locks && c->batch->confirmation == BATCH_CONFIRMED &&
        now - c->batch->started > c->w->conf->routing.table_lock_wait / 2 &&
        read_locks_excluded(&c->w->proxy->read_locks, t->database, &t->may_reach, now))
        c->session.lease.ops->blocked(&c->session.lease);
}

static void on_wanted(void *worker, const void *database)
{
    const struct list *holders = &((struct worker *)worker)->transactions.holders;
    for (struct list_node *n = list_first(holders), *next; n; n = next) {
        const struct txn_tables *t = LIST_ENTRY(n, struct txn_tables, node);
        next = list_next(holders, n);
        if (t->database != *(const uint32_t *)database || t->client->session.tx != TX_OPEN)
            continue;
        if (has_unsent(t))
            lock_now(t->client);
        else if (t->awaits_list)
            move_slow_read(t->client, t);
    }
}

bool table_locks_want(struct client *c, const struct slotset *tables)
{
    struct proxy *p = c->w->proxy;
    const uint32_t database = database_of(c);
    struct server *s = c->session.server;
    BUG_ON(!s);
    /* The client stays counted until it has its own locks, or other DDL would pass it. */
    if (txn_is_at(&c->txn, TXN_PRIMARY) && c->txn.kept && c->session.tx == TX_OPEN &&
        !batch_opened(c->batch) && has_unsent(&c->txn.kept->tables)) {
        if (gather_empty(&c->w->gather))
            gather_begin(&c->w->gather, &s->st);
        s->close_after |= !send_within(c, s, false);
    }
    if (!read_locks_want(&p->read_locks, database, tables, worker_now() + WANTED_FOR))
        return false;
    for (int i = 0; i < p->n_workers; i++)
        (void)note_send(&p->workers[i]->loop, on_wanted, &database, sizeof(database));
    return true;
}
