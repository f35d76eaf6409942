#include "commit_effect.h"

#include "replication/base/bug.h"

/* These bits are the findings about a commit. Those below are 1 << enum file_kind. */
enum {
    FOUND_UNKNOWN_FILE = 1 << (FILE_OTHER_CATALOG + 1),
    /* The commit has made, locked or invalidated a relation that is not temporary. */
    FOUND_LASTING_RELATION = FOUND_UNKNOWN_FILE << 1,
    FOUND_MOVED_CATALOG = FOUND_UNKNOWN_FILE << 2,
    FOUND_GAP = FOUND_UNKNOWN_FILE << 3,
    /* These findings concern every table. */
    FOUND_DEFINITIONS = 1 << FILE_TABLE_CATALOG | 1 << FILE_CODE_CATALOG |
                        1 << FILE_DATABASE_CATALOG | 1 << FILE_OTHER_CATALOG | FOUND_UNKNOWN_FILE |
                        FOUND_MOVED_CATALOG | FOUND_GAP
};

uint32_t commit_effect_database(const struct wal_commit *c)
{
    uint32_t database = c->database;
    for (size_t i = 0; database == 0 && i < c->n_changes; i++)
        database = c->changes[i].database;
    return database;
}

static unsigned examine_file(const struct wal_change *change, const struct file_map *m,
                             struct slotset *slots)
{
    const struct mapped_file *f =
        file_map_find(m, file_map_key(change->tablespace, change->number));
    if (!f)
        return change->kind == WAL_CHANGE_PAGES ? 0U : FOUND_UNKNOWN_FILE;
    /* A new database takes a free name. The commit that freed the name has outdated its map. */
    if (f->kind == FILE_DATABASE_CATALOG && change->kind == WAL_CHANGE_SHARED_INSERT)
        return 1U << FILE_OTHER_CATALOG;
    if (f->kind == FILE_TABLE)
        slotset_add(slots, f->slot);
    return 1U << f->kind;
}

static unsigned examine_relation(uint32_t oid, const struct file_map *m, struct ddl_commit *ddl)
{
    if (oid == 0 || !m || file_map_has_relation(m, oid, oid))
        return FOUND_LASTING_RELATION;
    ddl->lowest = ddl->lowest && ddl->lowest < oid ? ddl->lowest : oid;
    ddl->highest = ddl->highest > oid ? ddl->highest : oid;
    return 0;
}

/* Returns the findings of the changes in one database, and adds their tables and relations to e. */
static unsigned examine_changes(const struct wal_commit *c, uint32_t database,
                                const struct file_map *m, struct commit_effect *e)
{
    unsigned found = c->gap != WAL_GAP_NONE ? FOUND_GAP : 0U;
    for (size_t i = 0; i < c->n_changes; i++) {
        const struct wal_change *change = &c->changes[i];
        if (change->database != database)
            continue;
        if (change->kind == WAL_CHANGE_ROWS || change->kind == WAL_CHANGE_PAGES ||
            change->kind == WAL_CHANGE_SHARED_INSERT)
            found |= examine_file(change, m, &e->slots);
        else if (change->kind == WAL_CHANGE_LOCK || change->kind == WAL_CHANGE_INVALIDATION)
            found |= examine_relation(change->number, m, &e->ddl);
        else
            found |=
                change->kind == WAL_CHANGE_NEW_FILE ? FOUND_LASTING_RELATION : FOUND_MOVED_CATALOG;
    }
    return found;
}

struct commit_effect commit_effect_local(const struct wal_commit *c, const struct file_map *m)
{
    const uint32_t database = commit_effect_database(c);
    BUG_ON(database == 0 || (m && m->database != database));
    struct commit_effect e = {.ddl = {.end = c->end, .xid = c->xid, .database = database}};
    const unsigned found = examine_changes(c, database, m, &e);
    e.unknown_file = (found & FOUND_UNKNOWN_FILE) != 0;
    slotset_add(&e.slots, SLOT_ANY_WRITE);
    /* A map that was read after the commit may have other names for its files. */
    if ((found & FOUND_DEFINITIONS) || !m || c->end <= m->snapshot.none_above)
        slotset_add(&e.slots, SLOT_ANY_TABLE);
    const bool temporary =
        e.ddl.lowest != 0 &&
        (found & (FOUND_DEFINITIONS | FOUND_LASTING_RELATION)) == 1U << FILE_TABLE_CATALOG;
    if (temporary)
        return e;
    e.ddl.lowest = e.ddl.highest = 0;
    if (found & (c->invalidates ? FOUND_DEFINITIONS : FOUND_MOVED_CATALOG))
        e.ddl.state = found & 1U << FILE_CODE_CATALOG ? MAP_LACKS_CODE : MAP_LACKS_DDL;
    return e;
}

struct commit_effect commit_effect_shared(const struct wal_commit *c, const struct file_map *m)
{
    struct commit_effect unused = {0}, e = {.ddl = {.end = c->end, .xid = c->xid}};
    const unsigned found = examine_changes(c, 0, m, &unused);
    const unsigned databases = 1U << FILE_DATABASE_CATALOG | FOUND_UNKNOWN_FILE | FOUND_GAP;
    if (found & FOUND_DEFINITIONS)
        slotset_add(&e.slots, SLOT_SHARED);
    /* A name may now mean another database. A gap without a transaction can be any DDL. */
    if ((found & FOUND_MOVED_CATALOG) || ((found & databases) && (c->invalidates || c->xid == 0)))
        e.ddl.state = MAP_UNPROVEN;
    return e;
}
