/* What a cluster remembers of its primary's collation versions. Nodes are compared with the record,
 * so that a failover knows the equal ones although the primary is gone. Pure. */
#ifndef TANIST_CORE_COLLATION_RECORD_H
#define TANIST_CORE_COLLATION_RECORD_H

#include "replication/base/clock.h"
#include "replication/core/observe/collation_versions.h"

/* Zeroed: no primary has been seen. */
struct collation_record {
    /* Of two members' records, the one with the higher serial holds. */
    uint64_t serial;
    struct collation_versions primary;
    /* The versions before a change. A known one means that indexes must be rebuilt. */
    struct collation_versions former;
};

enum { COLLATION_RECORD_TEXT_MAX = 24 + 2 * COLLATION_NR * COLLATION_VERSION_MAX };

/* Takes the versions of the present primary. `equal` is as in collation_versions_differ(). */
void collation_record_follow(struct collation_record *r, const struct collation_versions *primary,
                             const char *equal);
/* Forgets what does not matter any more: the former versions of the libraries that no index depends
 * on, and the primary's versions of those that are `gone`. */
void collation_record_trim(struct collation_record *r, unsigned indexed, unsigned gone);
/* Ends the need to reindex. The serial jumps to the wall clock, so that the result also replaces the
 * record of a member that has counted more changes. */
void collation_record_reindexed(struct collation_record *r, usec_t wall);

/* Writes the form for a file and for etcd: one line without its end. */
void collation_record_encode(const struct collation_record *r, char out[COLLATION_RECORD_TEXT_MAX]);
/* Returns what that form says; zeroed if it is malformed. */
struct collation_record collation_record_decode(const char *text);

#endif
