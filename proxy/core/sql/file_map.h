/* The relations of a database as the WAL names them, by file and by OID, and the snapshot in which
 * they were read. Pure; immutable once it is built (graph/graph.h), so any thread may use it.
 *
 * A table takes at most 36 bytes and its name. Indexes and temporary relations are left out. */
#ifndef TANIST_CORE_FILE_MAP_H
#define TANIST_CORE_FILE_MAP_H

#include <stddef.h>

#include "replication/core/topology.h"
#include "proxy/core/slotset.h"

enum file_kind {
    FILE_TABLE = 0,
    /* TOAST rows change only with a row of their table. */
    FILE_TOAST,
    /* Only a read that asks for this catalog depends on it: statistics and large objects. */
    FILE_DATA_CATALOG,
    /* A plain table has rows in this catalog, so a temporary one has too. */
    FILE_TABLE_CATALOG,
    /* This catalog holds code that statements run. */
    FILE_CODE_CATALOG,
    /* This is pg_database, which says which database a name means. */
    FILE_DATABASE_CATALOG,
    FILE_OTHER_CATALOG,
};

struct mapped_file {
    /* The key is file_map_key(). */
    uint64_t key;
    /* A table has its slot, and the offset of its name in `names`. */
    uint32_t name;
    uint16_t slot;
    /* enum file_kind */
    uint8_t kind;
};

struct map_snapshot {
    /* The snapshot sees every commit up to `all_upto`, and none above `none_above`. */
    lsn_t all_upto, none_above;
    /* In between it sees the transactions before xmax that were not running. xmax is 0 on a
     * replica, whose snapshot does not list them. */
    uint32_t xmax;
    size_t n_running;
    uint32_t *running;
};

struct file_map {
    uint32_t database;
    struct map_snapshot snapshot;
    /* Both arrays are sorted. */
    size_t n_files, n_relations;
    struct mapped_file *files;
    uint32_t *relations;
    /* Each name ends with a NUL, and the one at offset 0 is empty. */
    char *names;
    /* Each slot has the offset of a list of its tables: "a, b". */
    uint32_t slot_names[SLOTS_NR];
};

static inline uint64_t file_map_key(uint32_t tablespace, uint32_t filenode)
{
    return (uint64_t)tablespace << 32 | filenode;
}

/* Returns the kind of the built-in relation with this OID. */
enum file_kind file_map_catalog_kind(uint32_t oid);
/* Ends the building. */
void file_map_seal(struct file_map *m);

/* Returns a borrowed file, or NULL. m may be NULL. */
const struct mapped_file *file_map_find(const struct file_map *m, uint64_t key);
/* Returns whether the OID of any relation lies between these two, both included. */
bool file_map_has_relation(const struct file_map *m, uint32_t lowest, uint32_t highest);
/* Returns whether the map certainly shows the commit that ends at `end`. xid is 0 if unknown. */
bool file_map_sees(const struct file_map *m, uint32_t xid, lsn_t end);

#endif
