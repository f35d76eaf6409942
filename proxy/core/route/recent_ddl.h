/* The latest DDL in a cluster's WAL stream, against which a new map is checked. Pure.
 *
 * A map that is loaded after a commit was streamed may still lack it: the primary shows a commit
 * only when its standbys have answered. So the map's snapshot decides, and no clock. */
#ifndef TANIST_CORE_RECENT_DDL_H
#define TANIST_CORE_RECENT_DDL_H

#include "commit_effect.h"

enum { RECENT_DDL_MAX = 4096, RECENT_DDL_BUCKETS = 256 };

struct recent_ddl {
    /* DDL up to these positions may be missing from the ring: that of all databases, and that of
     * the databases whose OID falls into a bucket. */
    lsn_t unknown_upto, dropped_upto[RECENT_DDL_BUCKETS];
    uint64_t n_added;
    struct ddl_commit ring[RECENT_DDL_MAX];
};

struct map_verdict {
    enum map_state state;
    /* This is the lowest position that the map is not known to have, or 0 if it is current. */
    lsn_t lacks;
    /* The last commit that the map lacks, and that was taken for one of temporary tables, ends here.
     * It may also have changed a composite type or a domain. */
    lsn_t doubt;
};

/* Forgets all commits. Nothing is known of the DDL up to `from`. */
void recent_ddl_reset(struct recent_ddl *r, lsn_t from);
/* Keeps a commit, unless it can outdate no map. Commits must come in the order of the WAL. */
void recent_ddl_add(struct recent_ddl *r, const struct ddl_commit *c);
/* Returns whether a map of the stream's timeline has all DDL that was streamed so far. */
struct map_verdict recent_ddl_check(const struct recent_ddl *r, const struct file_map *m);

#endif
