/* The end of the last commit that changed each table slot, as the primary's WAL stream tells it.
 * The stream's thread writes it, and workers read it without a lock. */
#ifndef TANIST_METADATA_LAST_COMMITS_H
#define TANIST_METADATA_LAST_COMMITS_H

#include "proxy/core/route/table_commits.h"

struct catalog_ref;
struct proxy;
struct wal_commit;
struct worker;

/* -- The thread of the cluster's stream -------------------------------------------------------- */

/* A stream begins. Every commit that ends above `from` will be applied, and every table counts as
 * changed at `from`. */
void last_commits_begin(struct proxy *p, int cluster, uint32_t timeline, int64_t incarnation,
                        lsn_t from);
/* Records a commit. Commits must come in the order of the WAL. */
void last_commits_apply(struct proxy *p, int cluster, const struct wal_commit *commit);
/* All commits that end at or below `seen` have been applied. Wakes the workers that await it. */
void last_commits_advance(struct proxy *p, int cluster, lsn_t seen);
/* The stream has ended, or has not begun. Wakes all workers that await a position. */
void last_commits_end(struct proxy *p, int cluster);

/* -- Workers ----------------------------------------------------------------------------------- */

/* Returns what the stream says about a read. `catalog` is the present one of its database, or NULL.
 * It may be newer than the table map of the read. */
struct table_commits last_commits_of(const struct proxy *p, int cluster,
                                     const struct catalog_ref *catalog,
                                     const struct table_reads *reads);
/* Asks for one call of metadata_ops.on_seen when the stream reaches `lsn` or ends. Returns false if
 * that has happened already. Only the lowest position that a worker asks for is kept, so on_seen
 * must ask again for the others. A call may come without a cause. */
bool last_commits_await(struct worker *w, int cluster, lsn_t lsn);

#endif
