#include "table_locks.h"

#include "replication/base/bug.h"
#include "proxy/core/sql/exclusive_locks.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/context/read_locks.h"
#include "proxy/pool/server.h"
#include "proxy/context/proxy.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/track_writes.h"
#include "machine.h"

/* After the statement's end, replicas have replayed its lock by then. */
static const usec_t WANTED_FOR = USEC_PER_SEC;

static uint32_t database_of(const struct client *c)
{
    return read_locks_database(c->group->cluster, c->group->dbname);
}

/* -- readers ---------------------------------------------------------------------------------------------------------- */

static bool holds_tables(const struct client *c)
{
    return c->txn.kept && !slotset_empty(&c->txn.kept->tables);
}

static bool is_tracked(const struct client *c)
{
    return c->txn.kept && !c->txn.read_only && c->w->conf->routing.table_lock_wait > 0 &&
           client_route_mode(c) != ROUTE_REPLICA;
}

void table_locks_note(struct client *c, struct slice sql, bool backslash)
{
    if (txn_may_use_replica(c) && c->w->conf->routing.table_lock_wait > 0)
        table_names_add(&c->txn.kept->names, sql, backslash);
}

/* Every reader holds SLOT_ANY_TABLE, which a CASCADE wants. Every change wants SLOT_ANY_WRITE, which stands for unknown reads. */
static struct slotset slots_of_reads(const struct client *c)
{
    struct slotset slots = track_writes_reads(c);
    if (c->txn.kept->names.len == 0)
        return (struct slotset){0};
    slotset_add(&slots, SLOT_ANY_TABLE);
    return slots;
}

void table_locks_take(struct client *c)
{
    struct txn_kept *t = c->txn.kept;
    /* A READ ONLY transaction is not counted, but it locks its tables too if it moves. */
    if (t)
        t->names_held = t->names.len;
    if (!t || !is_tracked(c))
        return;
    if (!holds_tables(c))
        t->database = database_of(c);
    const struct slotset added = slotset_without(slots_of_reads(c), &t->tables);
    if (!slotset_merge(&t->tables, &added))
        return;
    read_locks_take(&c->w->proxy->read_locks, t->database, &added);
}

void table_locks_uncount(struct client *c)
{
    if (LIKELY(!holds_tables(c)))
        return;
    struct txn_kept *t = c->txn.kept;
    read_locks_release(&c->w->proxy->read_locks, t->database, &t->tables);
    t->tables = (struct slotset){0};
}

/* The Flush makes the server answer before the client's statement, which may wait for the very session that waits for this one.
 * A second attempt does without the locks: the role may lack PL/pgSQL. */
bool table_locks_send(struct client *c)
{
    const struct txn_kept *t = c->txn.kept;
    char sql[TABLE_NAMES_SQL_MAX];
    struct strbuf s;
    if (c->on_replica || c->txn.progress == TXN_UNREAD || t->names_held == 0 ||
        c->session.setup_failures > 0)
        return true;
    strbuf_init(&s, sql, sizeof(sql));
    table_names_lock_sql(&t->names, t->names_held, &s);
    BUG_ON(s.truncated);
    if (!internal_send(c->session.server, &setup_pipelined, sql))
        return false;
    struct writer w = gather_writer(&c->w->gather, FRAME_HEADER);
    encode_empty(&w, MSG_F_FLUSH);
    gather_wrote(&c->w->gather, &w);
    return true;
}

void table_locks_on_setup(struct client *c)
{
    /* The session's settings may be awaited before the BEGIN is sent. */
    const bool before_begin = session_awaits(&c->session) && c->batch->setup == BATCH_SETUP_OPEN;
    if (!c->on_replica && !before_begin)
        table_locks_uncount(c);
}

void table_locks_release(struct client *c)
{
    struct txn_kept *t = c->txn.kept;
    if (!t)
        return;
    table_locks_uncount(c);
    t->names.len = t->names_held = 0;
    t->names.overflowed = false;
}

bool table_locks_wanted(const struct client *c)
{
    if (!is_tracked(c))
        return false;
    struct slotset slots = slots_of_reads(c);
    slotset_merge(&slots, &c->txn.kept->tables);
    return c->txn.kept->names.overflowed ||
           read_locks_wanted(&c->w->proxy->read_locks, database_of(c), &slots, worker_now());
}

bool table_locks_waited_for(const struct client *c)
{
    const struct txn_kept *t = c->txn.kept;
    return holds_tables(c) &&
           read_locks_wanted(&c->w->proxy->read_locks, t->database, &t->tables, worker_now());
}

/* -- changes ---------------------------------------------------------------------------------------------------------- */

static bool want(const struct client *c)
{
    return read_locks_want(&c->w->proxy->read_locks, database_of(c), &c->batch->locks,
                           worker_now() + WANTED_FOR);
}

void table_locks_renew(const struct client *c)
{
    BUG_ON(!(c->batch->facts & BATCH_LOCKS));
    (void)want(c);
}

/* The reason is that of the first statement, and a LOCK writes nothing. */
static bool may_lock_tables(const struct batch *b)
{
    return (b->n_statements > 1 && !b->stmt) || b->reason == REASON_UTILITY ||
           slotset_has(&b->footprint.writes, SLOT_ANY_TABLE) ||
           (b->parsed && b->parsed->cls.reason == REASON_UTILITY);
}

/* Of the batch's Query, or of the last statement that it has bound or parsed. */
static struct exclusive_locks locks_of(const struct client *c)
{
    const struct pstmt *st = c->batch->stmt ? c->batch->stmt : c->batch->parsed;
    struct exclusive_locks locks = {.map = c->group->catalog ? c->group->catalog->tables : NULL};
    struct frame f = {0};
    struct slice sql;
    if (st)
        exclusive_locks_add(&locks, (struct slice){st->sql, st->sql_len}, st->backslash);
    else if (frame_next(c->input.view, c->input.view_n, FRAME_FRONTEND, &f) == FRAME_OK &&
             f.type == MSG_F_QUERY && f.total <= c->input.view_n && f.total <= CLIENT_INSPECT_MAX &&
             decode_string(c->input.view + FRAME_HEADER, f.body_len, &sql) == 0)
        exclusive_locks_add(&locks, sql, params_backslash(c->session.reported));
    return locks;
}

/* The sleep takes a snapshot, which must not come before a SET TRANSACTION, nor before the LOCK of a transaction that keeps it. */
static bool may_sleep(const struct client *c, const struct exclusive_locks *locks)
{
    if (c->session.tx == TX_FAILED || (c->batch->facts & FACT_SET_TRANSACTION))
        return false;
    return !locks->by_lock || c->session.tx == TX_IDLE || (c->txn.kept && !txn_lasts(&c->txn));
}

bool table_locks_await(struct client *c)
{
    struct batch *b = c->batch;
    const usec_t wait_max = c->w->conf->routing.table_lock_wait;
    if (LIKELY(!may_lock_tables(b)) || wait_max == 0 || c->on_replica)
        return true;
    const struct exclusive_locks locks = locks_of(c);
    if (slotset_empty(&locks.tables))
        return true;
    b->facts |= BATCH_LOCKS;
    b->locks = locks.tables;
    slotset_add(&b->locks, SLOT_ANY_WRITE);
    if (!want(c) || !may_sleep(c, &locks))
        return true;
    if (worker_now() - b->started >= wait_max) {
        read_locks_give_up(&c->w->proxy->read_locks, database_of(c), &b->locks);
        return true;
    }
    return internal_send(c->session.server, &internal_setup,
                         "SELECT pg_catalog.pg_sleep(0.005) /* tanist: table_lock_wait */");
}
