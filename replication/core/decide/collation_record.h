/* The stored record of the primary's collation versions. Nodes are compared with this record, so
 * that a failover knows which replicas sort text like the primary even when the primary is down.
 * This module does no I/O. */
#ifndef TANIST_CORE_COLLATION_RECORD_H
#define TANIST_CORE_COLLATION_RECORD_H

#include "replication/base/clock.h"
#include "replication/core/observe/collation_versions.h"

/* A zeroed record means that no primary has been seen yet. */
struct collation_record {
    /* Rises with each change. If two tanist processes have different records, the one with the
     * higher serial wins. */
    uint64_t serial;
    struct collation_versions primary;
    /* The primary's versions before they changed. If a library has a version here, the indexes that
     * depend on it must be rebuilt. */
    struct collation_versions former;
};

enum { COLLATION_RECORD_TEXT_MAX = 24 + 2 * COLLATION_NR * COLLATION_VERSION_MAX };

/* Updates the record with the current primary's versions. `equal` is the setting
 * equal_collation_versions, which lists versions that sort alike. */
void collation_record_follow(struct collation_record *r, const struct collation_versions *primary,
                             const char *equal);
/* Clears the former versions of the libraries that are not in `indexed`, because no index depends
 * on them, and the primary's versions of the libraries in `gone`. Both are bit masks. */
void collation_record_trim(struct collation_record *r, unsigned indexed, unsigned gone);
/* Records that the indexes have been rebuilt. The serial jumps to the wall-clock time, so that this
 * record also wins over that of a tanist process which has counted more changes. */
void collation_record_reindexed(struct collation_record *r, usec_t wall);

/* Writes the form for a file and for etcd: one line without its end. */
void collation_record_encode(const struct collation_record *r, char out[COLLATION_RECORD_TEXT_MAX]);
/* Returns what that form says; zeroed if it is malformed. */
struct collation_record collation_record_decode(const char *text);

#endif
