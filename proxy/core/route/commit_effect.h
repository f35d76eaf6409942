/* What a commit in the WAL stream means for reads: the slots that it raises, and whether it outdates
 * the maps of a database. Pure.
 *
 * DDL is recognised by changed rows of catalogs, because VACUUM and ANALYZE invalidate relations
 * too. A temporary table changes catalogs as well. It raises every slot, but keeps the maps.
 *
 * The effect depends on what the commit has changed:
 *
 * - Rows of tables raise their slots. A partition raises the slot of its root.
 * - Statistics, large objects, or nothing but TOAST raise no table's slot.
 * - Other rows of catalogs, or an unknown file, raise every slot and outdate the maps.
 * - Roles, a new database, or a gap raise every slot of every database.
 * - So do an updated or deleted row of pg_database, and a gap that may be DDL. These also outdate
 *   all maps, as the start of a stream does. */
#ifndef TANIST_CORE_COMMIT_EFFECT_H
#define TANIST_CORE_COMMIT_EFFECT_H

#include "replication/core/wal/wal_commit.h"
#include "proxy/core/sql/file_map.h"

/* The catalog and the maps of a database must be loaded again in each state but the first. Until
 * then, the state only rises. */
enum map_state {
    MAP_CURRENT = 0,
    /* Nothing shows that they have all DDL of the database. */
    MAP_UNPROVEN,
    MAP_LACKS_DDL,
    /* The DDL that they lack has changed code. */
    MAP_LACKS_CODE,
};

/* A commit that may have been DDL. */
struct ddl_commit {
    lsn_t end;
    uint32_t xid;
    /* 0 stands for all databases. */
    uint32_t database;
    /* A map that does not see the commit gets this state. */
    enum map_state state;
    /* The relations that were taken for temporary ones have OIDs in this range, or both are 0.
     * A newer map may know one of them. */
    uint32_t lowest, highest;
};

struct commit_effect {
    struct slotset slots;
    struct ddl_commit ddl;
    /* Rows have changed in a file that the map lacks. */
    bool unknown_file;
};

/* Returns the database of a commit, or 0 if the commit names none. */
uint32_t commit_effect_database(const struct wal_commit *c);
/* Returns the effect of a commit on its own database, whose map m is. m may be NULL. The slots are
 * right only if the map is current. */
struct commit_effect commit_effect_local(const struct wal_commit *c, const struct file_map *m);
/* Returns its effect on all databases, with no other slot than SLOT_SHARED. m is the map of any
 * database, or NULL. */
struct commit_effect commit_effect_shared(const struct wal_commit *c, const struct file_map *m);

#endif
