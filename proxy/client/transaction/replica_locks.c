#include "replica_locks.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/exclusive_locks.h"
#include "proxy/core/sql/lock_commands.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/context/read_locks.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/track_writes.h"
#include "table_locks.h"

struct lock_request {
    /* Each batch with DDL goes through these states in order. */
    enum { LOCKS_NOTED = 1, LOCKS_WANTED, LOCKS_ASKED, LOCKS_RUNNING, LOCKS_SETTLED } state;
    /* The batch may lock tables that its text does not name. */
    bool by_code;
    /* The batch runs code that is known to lock tables which its text does not name. A plain ALTER
     * or DROP sets only by_code. */
    bool code_locks;
    usec_t asked_at;
    uint32_t database;
    /* The tables that the transaction has announced (context/read_locks.h). */
    struct slotset tables;
    char reindexed[STANDINS_NAMES_MAX];
};

/* Returns true if the statement names tables, and the catalog lacks them all. They are temporary,
 * new or missing, so no replica has them. */
static bool names_private_tables(const struct client *c, const struct exclusive_locks *locks)
{
    const struct catalog_ref *catalog = c->group->catalog;
    if (!catalog || !catalog->tables || locks->any_known ||
        (atomic_load_explicit(&catalog->outdated, memory_order_relaxed) &&
         !((c->session.pinned | c->session.touches) & TOUCH_TEMP)))
        return false;
    SLOTSET_FOR_EACH (slot, &locks->tables)
        if (slot >= SLOT_FIRST_TABLE)
            return true;
    return false;
}

static void announce_tables(struct client *c, struct slice sql, enum lex_syntax syntax)
{
    struct lock_request *r = c->tx.lock_request;
    struct exclusive_locks locks = {.map = c->group->catalog ? c->group->catalog->tables : NULL};
    exclusive_locks_add(&locks, sql, syntax);
    if (slotset_empty(&locks.tables) || names_private_tables(c, &locks))
        return;
    slotset_add(&locks.tables, SLOT_ANY_WRITE);
    const struct slotset added = slotset_without(locks.tables, &r->tables);
    slotset_merge(&r->tables, &added);
    read_locks_announce(&c->w->proxy->read_locks, r->database, &added, 1);
}

/* Returns true if the text reaches DDL in a function or trigger. A CREATE defines names itself. */
static bool code_may_lock(struct slice sql, const struct classification *k, enum lex_syntax syntax)
{
    if (k->footprint.facts & FOOTPRINT_EXCLUDES_READERS)
        return true;
    if (LIKELY(!(k->defines & DEFINES_NAMES)))
        return false;
    struct lexer lx;
    lex_init(&lx, sql, syntax);
    const struct lex_token first = lex_next(&lx);
    return k->n_statements > 1 || first.kind != LEX_IDENT || !lex_is(&first, "create");
}

void replica_locks_note(struct client *c, struct slice sql, const struct classification *k,
                        enum lex_syntax syntax)
{
    const bool by_code = code_may_lock(sql, k, syntax);
    if (LIKELY(!by_code && k->n_statements == 1 &&
               (k->reason == REASON_DML || k->reason == REASON_TRANSACTION ||
                k->reason == REASON_LOCKING || k->reason == REASON_VOLATILE_FUNCTION)))
        return;
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    char reindexed[STANDINS_NAMES_MAX];
    struct strbuf names;
    strbuf_init(&names, reindexed, sizeof(reindexed));
    strbuf_adds(&names, c->tx.lock_request ? c->tx.lock_request->reindexed : "");
    if (!t || t->n_nodes < 2 || c->w->conf->routing.table_lock_wait == 0 ||
        !(lock_commands_find(sql, syntax, &names) || by_code))
        return;
    if (!c->tx.lock_request) {
        c->tx.lock_request = calloc(1, sizeof(*c->tx.lock_request));
        if (!c->tx.lock_request)
            return;
        c->tx.lock_request->database = read_locks_database(c->group->cluster, c->group->dbname);
    }
    c->tx.lock_request->state = LOCKS_NOTED;
    c->tx.lock_request->by_code |= by_code;
    c->tx.lock_request->code_locks |= (k->footprint.facts & FOOTPRINT_EXCLUDES_READERS) != 0;
    (void)str_copy(c->tx.lock_request->reindexed, sizeof(reindexed),
                   names.truncated ? LOCK_COMMANDS_ALL : reindexed);
    announce_tables(c, sql, syntax);
}

static void let_run(struct client *c)
{
    c->tx.lock_request->state = LOCKS_RUNNING;
    wait_end_if(&c->session.lease.wait, WAIT_STANDINS);
    client_wake(c);
}

static void on_standins(struct worker *w, const struct standins_asker *asker)
{
    struct client *c = client_find(w, asker->slot, asker->serial);
    const struct lock_request *r = c ? c->tx.lock_request : NULL;
    if (r && r->state == LOCKS_ASKED && r->asked_at == asker->asked_at)
        let_run(c);
}

static void ask_standins(struct client *c)
{
    struct lock_request *r = c->tx.lock_request;
    wait_end_if(&c->session.lease.wait, WAIT_STANDINS);
    r->asked_at = worker_now();
    const struct standins_asker asker = {c->links.slot, c->session.serial, r->asked_at,
                                         on_standins};
    r->state = standins_ask(c->group, &asker) ? LOCKS_ASKED : LOCKS_RUNNING;
}

/* Returns the tables that the batch may lock against their readers. */
static struct slotset wanted_tables(const struct lock_request *r)
{
    struct slotset tables = r->tables;
    if (r->code_locks)
        slotset_add(&tables, SLOT_ANY_TABLE);
    return tables;
}

bool replica_locks_admit(struct client *c)
{
    struct lock_request *r = c->tx.lock_request;
    BUG_ON(!r || !c->session.server);
    if (r->state == LOCKS_NOTED && !c->on_replica) {
        wait_end_if(&c->session.lease.wait, WAIT_STANDINS);
        r->state = LOCKS_WANTED;
    }
    if (r->state == LOCKS_WANTED) {
        const struct slotset tables = wanted_tables(r);
        if ((!r->by_code && slotset_empty(&tables)) || !table_locks_want(c, &tables))
            ask_standins(c);
    }
    const bool waits = r->state == LOCKS_WANTED || r->state == LOCKS_ASKED;
    if (waits)
        client_wait(c, WAIT_STANDINS, QUEUE_OTHER);
    return !waits;
}

void replica_locks_check(struct client *c)
{
    BUG_ON(!c->tx.lock_request);
    if (c->tx.lock_request->state == LOCKS_WANTED)
        client_wake(c);
}

bool replica_locks_cancel(struct client *c)
{
    BUG_ON(!c->tx.lock_request);
    if (batch_opened(c->batch))
        return false;
    /* await_setup reports the error, and fails the transaction. */
    c->batch->cancel_sent = true;
    let_run(c);
    return true;
}

void replica_locks_expire(struct client *c, int error)
{
    (void)error;
    BUG_ON(!c->tx.lock_request);
    if (c->tx.lock_request->state == LOCKS_WANTED) {
        const struct slotset tables = wanted_tables(c->tx.lock_request);
        read_locks_give_up(&c->w->proxy->read_locks, c->tx.lock_request->database, &tables);
        ask_standins(c);
        client_wake(c);
        return;
    }
    LOG_AT(
        LOG_WARNING, "locks.failed", LOG_KV({"database", c->group->dbname}),
        "DDL may not wait for readers on replicas: a node did not answer within table_lock_wait");
    let_run(c);
}

void replica_locks_settle(struct client *c, bool transaction_ends)
{
    struct lock_request *r = c->tx.lock_request;
    BUG_ON(!r);
    wait_end_if(&c->session.lease.wait, WAIT_STANDINS);
    r->state = LOCKS_SETTLED;
    r->by_code = r->code_locks = false;
    r->reindexed[0] = '\0';
    if (!transaction_ends)
        return;
    read_locks_announce(&c->w->proxy->read_locks, r->database, &r->tables, -1);
    free(r);
    c->tx.lock_request = NULL;
}

/* -- readers ----------------------------------------------------------------------------------- */

bool replica_locks_divert(const struct client *c)
{
    struct read_locks *locks = &c->w->proxy->read_locks;
    if (LIKELY(read_locks_quiet(locks, c->activity.ready_at)) ||
        client_route_mode(c) == ROUTE_REPLICA)
        return false;
    struct slotset tables = track_writes_reads(c);
    slotset_add(&tables, SLOT_ANY_TABLE);
    /* The later statements of a transaction may read any table. */
    if (client_in_block(c))
        slotset_add(&tables, SLOT_ANY_WRITE);
    return read_locks_excluded(locks, read_locks_database(c->group->cluster, c->group->dbname),
                               &tables, worker_now());
}

struct standins_part replica_locks_part(const struct lease *l)
{
    const struct client *c = client_of(l);
    const struct lock_request *r = c->tx.lock_request;
    if (!c->on_replica)
        return (struct standins_part){.reindexed =
                                          r && r->state != LOCKS_SETTLED ? r->reindexed : NULL};
    if (c->session.loan == LOAN_GATED)
        return (struct standins_part){0};
    return (struct standins_part){
        .reads_since = c->tx.since && !c->session.loan ? c->tx.since : c->batch->started};
}
