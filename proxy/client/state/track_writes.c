#include "track_writes.h"

#include "proxy/metadata/last_commits.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/last_writes.h"
#include "proxy/pool/pool.h"
#include "proxy/session/named_settings.h"
#include "proxy/context/worker.h"
#include "async_commits.h"
#include "client.h"

/* Returns 0 without a map. */
static usec_t map_as_of(const struct client *c)
{
    return c->group->catalog ? c->group->catalog->as_of : 0;
}

static bool is_outdated(const struct client *c, usec_t as_of)
{
    return as_of <= last_writes_defined_at(c->group->last_writes) ||
           as_of <= last_commits_outdated_upto(c->group->catalog);
}

bool track_writes_saw_ddl(const struct client *c)
{
    return map_as_of(c) <= last_writes_defined_at(c->group->last_writes);
}

static bool may_commit(const struct client *c)
{
    const struct batch *b = c->batch;
    if (b->facts & (BATCH_COMMITS | BATCH_PARTIAL))
        return true;
    /* What follows a ROLLBACK commits by itself. */
    if ((b->each & CLASS_TX_ROLLBACK) && b->each != CLASS_TX_ROLLBACK)
        return true;
    return c->session.tx == TX_IDLE && !(b->first & CLASS_TX_BEGIN);
}

static void add_slots(struct client *c, struct slotset slots)
{
    struct tracked_writes *t = &c->writes;
    if (t->state == TRACKED_NOTHING)
        *t = (struct tracked_writes){.state = TRACKED_WRITING, .map_as_of = map_as_of(c)};
    slotset_add(&slots, SLOT_ANY_WRITE);
    const struct slotset added = slotset_without(slots, &t->slots);
    if (slotset_merge(&t->slots, &added) && t->state == TRACKED_COMMITTING)
        last_writes_announce(c->group->last_writes, &added);
}

/* DDL of another session may have added a trigger since the transaction's statements were looked up. */
static void widen_if_outdated(struct client *c)
{
    struct slotset any = {0};
    slotset_add(&any, SLOT_ANY_TABLE);
    if (is_outdated(c, c->writes.map_as_of))
        add_slots(c, any);
}

void track_writes_send(struct client *c)
{
    const struct batch *b = c->batch;
    struct tracked_writes *t = &c->writes;
    /* What looks like a read may reach new code that writes. */
    if ((b->bits & ~(unsigned)CLASS_READ) || (b->primary && track_writes_saw_ddl(c))) {
        struct slotset slots = b->footprint.writes;
        /* A session that has temporary tables is taken to write one of them. */
        if ((b->footprint.facts & FOOTPRINT_NEW_TARGET) && !(c->session.pinned & TOUCH_TEMP)) {
            slotset_add(&slots, SLOT_ANY_TABLE);
            group_catalog_miss(c->group);
        }
        /* In a transaction block, a new index or new statistics show only with the commit. */
        if ((b->footprint.facts & FOOTPRINT_MAINTENANCE) &&
            (c->session.tx != TX_IDLE || (b->each & CLASS_TX_BEGIN)))
            slotset_add(&slots, SLOT_ANY_TABLE);
        /* A function that writes nothing today may have been replaced. */
        if (!slotset_empty(&slots) ||
            ((b->footprint.facts & FOOTPRINT_SEES_DATA) &&
             !(b->footprint.facts & FOOTPRINT_MAINTENANCE) && is_outdated(c, map_as_of(c))))
            add_slots(c, slots);
        t->ran_opaque_code |= (b->footprint.facts & FOOTPRINT_OPAQUE_CODE) != 0;
    }
    if (t->state != TRACKED_WRITING || !may_commit(c))
        return;
    widen_if_outdated(c);
    t->state = TRACKED_COMMITTING;
    last_writes_announce(c->group->last_writes, &t->slots);
}

void track_writes_finish(struct client *c, uint8_t status)
{
    struct tracked_writes *t = &c->writes;
    const bool maintenance = c->batch->footprint.facts & FOOTPRINT_MAINTENANCE;
    if (LIKELY(t->state == TRACKED_NOTHING && !maintenance))
        return;
    struct last_writes *db = c->group->last_writes;
    /* These were not announced: for an hour every read would have waited for the primary's newest position. */
    if (maintenance)
        last_writes_touch_all(db, worker_now(), c->session.floor.async_commit);
    if (t->state == TRACKED_COMMITTING) {
        const usec_t now = worker_now();
        widen_if_outdated(c);
        if (c->session.defines & (DEFINES_NAMES | DEFINES_CODE)) {
            last_writes_define(db, now);
            named_settings_commit(&c->session, now);
            group_catalog_changed(c->group, c->session.defines & (DEFINES_NAMES | DEFINES_CODE));
        }
        if (t->ran_opaque_code)
            client_async_once(c);
        last_writes_finish(db, &t->slots, now, c->session.floor.async_commit || t->ran_opaque_code);
        t->state = TRACKED_WRITING;
    }
    if (status == TX_IDLE)
        t->state = TRACKED_NOTHING;
}

struct slotset track_writes_reads(const struct client *c)
{
    struct slotset reads = c->batch->footprint.reads;
    if (track_writes_saw_ddl(c))
        slotset_add(&reads, SLOT_ANY_WRITE);
    return reads;
}

struct table_reads track_writes_own_tables(const struct client *c)
{
    struct slotset reads = track_writes_reads(c);
    const struct batch *b = c->batch;
    const uint64_t map_id = c->group->catalog ? c->group->catalog->tables->id : 0;
    /* The catalog may have been replaced since the batch was inspected. */
    if (is_outdated(c, map_as_of(c)) || (b->footprint.map_id && b->footprint.map_id != map_id))
        slotset_add(&reads, SLOT_ANY_WRITE);
    /* A hint, a route or READ ONLY can take to a replica what the classifier does not call a read. */
    const bool incomplete = (b->each & (CLASS_UNKNOWN | CLASS_WRITE)) || (b->facts & FACT_NODAL) ||
                            (b->footprint.facts & FOOTPRINT_ODD_NAME);
    return (struct table_reads){reads, map_id, incomplete};
}

struct table_reads track_writes_tables(const struct client *c)
{
    struct table_reads tables = track_writes_own_tables(c);
    /* The snapshot of the first statement serves all later ones, whose tables are not known yet. */
    if (client_in_block(c) && txn_lasts(&c->txn))
        slotset_add(&tables.slots, SLOT_ANY_WRITE);
    return tables;
}

struct table_commits track_writes_commits(const struct client *c, const struct table_reads *tables)
{
    const struct pool_group *g = c->group;
    const struct topology *t = worker_topo(c->w, g->cluster);
    const struct table_commits k = last_commits_of(c->w->proxy, g->cluster, g->catalog, tables);
    const bool is_current = t && t->writer != TOPO_NO_WRITER && k.timeline == t->timeline &&
                            k.incarnation == t->nodes[t->writer].incarnation;
    return is_current ? k : (struct table_commits){0};
}
