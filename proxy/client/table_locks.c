#include "table_locks.h"

#include "../core/exclusive_locks.h"
#include "../pool/pool.h"
#include "../pool/read_locks.h"
#include "../pool/server.h"
#include "../proxy.h"
#include "../wire/decode.h"
#include "../wire/frame.h"
#include "../wire/msgtype.h"
#include "../worker.h"
#include "client.h"

/* By then the statement has its lock on the primary, and replicas have replayed that. */
static const usec_t WANTED_FOR = USEC_PER_SEC;

static uint32_t database_of(const struct client *c)
{
    return (uint32_t)slice_hash(slice_of(c->group->dbname)) + (uint32_t)c->group->cluster;
}

static bool is_tracked(const struct client *c)
{
    return c->begin.text && !c->begin.read_only && c->w->conf->routing.table_lock_wait > 0;
}

void table_locks_take(struct client *c)
{
    if (!is_tracked(c))
        return;
    struct begin_text *t = c->begin.text;
    const struct slotset added = slotset_without(c->batch->footprint.reads, &t->tables);
    if (!slotset_merge(&t->tables, &added))
        return;
    if (!c->begin.holds_tables)
        t->database = database_of(c);
    c->begin.holds_tables = true;
    read_locks_take(&c->w->proxy->read_locks, t->database, &added);
}

void table_locks_release(struct client *c)
{
    if (LIKELY(!c->begin.holds_tables))
        return;
    struct begin_text *t = c->begin.text;
    read_locks_release(&c->w->proxy->read_locks, t->database, &t->tables);
    t->tables = (struct slotset){0};
    c->begin.holds_tables = false;
}

bool table_locks_wanted(const struct client *c)
{
    if (!is_tracked(c))
        return false;
    /* On the primary, a transaction that is waited for would be granted its lock again too. */
    const struct slotset added = slotset_without(c->batch->footprint.reads, &c->begin.text->tables);
    return read_locks_wanted(&c->w->proxy->read_locks, database_of(c), &added, worker_now());
}

static bool may_lock_tables(const struct batch *b)
{
    return b->reason == REASON_UTILITY || slotset_has(&b->footprint.writes, SLOT_ANY_TABLE) ||
           (b->parsed && b->parsed->cls.reason == REASON_UTILITY);
}

/* Of the batch's Query, or of the last statement that it has bound or parsed. */
static struct exclusive_locks locks_of(const struct client *c)
{
    const struct pstmt *st = c->batch->stmt ? c->batch->stmt : c->batch->parsed;
    struct exclusive_locks locks = {0};
    struct frame f = {0};
    struct slice sql;
    if (st)
        exclusive_locks_add(&locks, (struct slice){st->sql, st->sql_len}, st->backslash);
    else if (frame_next(c->view, c->view_n, FRAME_FRONTEND, &f) == FRAME_OK &&
             f.type == MSG_F_QUERY && f.total <= c->view_n && f.total <= CLIENT_INSPECT_MAX &&
             decode_string(c->view + FRAME_HEADER, f.body_len, &sql) == 0)
        exclusive_locks_add(&locks, sql, params_backslash(c->session.told));
    return locks;
}

/* The sleep takes a snapshot, which must not come before a SET TRANSACTION, nor before the LOCK of a transaction that keeps it. */
static bool may_sleep(const struct client *c, const struct exclusive_locks *locks)
{
    if (c->session.tx == 'E' || (c->batch->facts & FACT_SET_TRANSACTION))
        return false;
    return !locks->by_lock || c->session.tx == 'I' || (c->begin.text && !begin_lasts(&c->begin));
}

bool table_locks_await(struct client *c)
{
    static const struct slotset none;
    const usec_t wait_max = c->w->conf->routing.table_lock_wait;
    if (LIKELY(!may_lock_tables(c->batch)) || wait_max == 0 || c->on_replica)
        return true;
    const struct exclusive_locks locks = locks_of(c);
    struct read_locks *shared = &c->w->proxy->read_locks;
    const struct slotset *own = c->begin.holds_tables ? &c->begin.text->tables : &none;
    const usec_t now = worker_now();
    if (!read_locks_want(shared, database_of(c), &locks.tables, own, now + WANTED_FOR) ||
        !may_sleep(c, &locks))
        return true;
    if (now - c->batch->started >= wait_max) {
        read_locks_give_up(shared, database_of(c), &locks.tables);
        return true;
    }
    return server_hide(c->session.server,
                       "SELECT pg_catalog.pg_sleep(0.02) /* tanist: table_lock_wait */");
}
