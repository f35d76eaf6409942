/* The end of the last commit that changed each table slot, as the primary's WAL stream tells it.
 * The stream's thread writes it, and workers read it without a lock.
 *
 * A database has slots while it has a catalog. They count only for a read whose table map equals the
 * newest one, and only while that has all DDL that the stream has brought. Any other read depends on
 * the whole WAL.
 *
 * A new map may be ahead of the stream, so commits from before its snapshot raise every slot. */
#ifndef TANIST_METADATA_LAST_COMMITS_H
#define TANIST_METADATA_LAST_COMMITS_H

#include "proxy/core/role_scan.h"
#include "proxy/core/route/gate.h"
#include "proxy/core/route/recent_ddl.h"
#include "proxy/core/route/table_commits.h"

struct catalog_ref;
struct database_commits;
struct last_commits;
struct proxy;
struct worker;

/* -- The manager ------------------------------------------------------------------------------- */

/* Returns an owned store, or NULL. on_outdated runs on the manager's thread after
 * last_commits_map_state() of any database has risen. */
struct last_commits *last_commits_new(void (*on_outdated)(struct proxy *p)) MUST_CHECK;
/* All streams must have ended, and all catalogs be forgotten. NULL is fine. */
void last_commits_free(struct last_commits *all);
/* Returns a reference to the slots d, or with NULL to new ones. Returns NULL without memory. */
struct database_commits *last_commits_ref(struct database_commits *d) MUST_CHECK;
/* Gives a reference back, on any thread. NULL is fine. */
void last_commits_unref(struct database_commits *d);
/* Makes the stream use a new catalog, whose load began at `began_at`. The catalog is lent until the
 * next one of its database is adopted, or until it is forgotten. */
struct map_verdict last_commits_adopt(struct proxy *p, int cluster,
                                      const struct catalog_ref *catalog, usec_t began_at);
/* Stops recording the commits of a database. The catalog must be the one adopted last. */
void last_commits_forget(struct proxy *p, int cluster, const struct catalog_ref *catalog);
/* Returns the state of the catalog that was adopted last, or MAP_CURRENT for NULL. */
enum map_state last_commits_map_state(const struct catalog_ref *catalog);
/* Returns map_verdict.doubt of the catalog that was adopted last, as it is now, or 0 for NULL. */
lsn_t last_commits_doubt(const struct catalog_ref *catalog);
/* Returns the position up to which the stream has been applied, or 0 without a stream. */
lsn_t last_commits_seen(const struct proxy *p, int cluster);
/* Returns what the stream says about the shared catalogs, such as those of roles. */
struct shared_commits last_commits_shared(const struct proxy *p, int cluster);

/* -- The thread of the cluster's stream -------------------------------------------------------- */

/* A stream begins. Every commit that ends above `from` will be applied. Earlier commits are not
 * known, so `from` raises table_commits.last of every table, but not table_commits.committed.
 * No id from next_xid on has committed yet. */
void last_commits_begin(struct proxy *p, int cluster, uint32_t timeline, int64_t incarnation,
                        lsn_t from, uint32_t next_xid);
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
/* Returns gate_first_unseen() for the commits of the stream. It takes a lock. */
lsn_t last_commits_first_unseen(const struct proxy *p, int cluster, const struct gate_snapshot *s,
                                lsn_t shown);
/* Returns gate_last_added() in the same way. */
lsn_t last_commits_last_added(const struct proxy *p, int cluster,
                              const struct gate_snapshot *before, const struct gate_snapshot *s);
/* Returns true if the stream has brought the commit of this transaction. It takes a lock. */
bool last_commits_have(const struct proxy *p, int cluster, uint32_t xid);
/* Returns true if the catalog has every streamed commit that may be DDL. That holds for all which an
 * earlier call has shown to be streamed. catalog may be NULL. */
bool last_commits_vouch(const struct catalog_ref *catalog);
/* Returns the slot that gives table_commits.committed. It means nothing without a stream. */
unsigned last_commits_newest_slot(const struct proxy *p, int cluster,
                                  const struct catalog_ref *catalog,
                                  const struct table_reads *reads);
/* Returns the name of the table that raised a slot last, borrowed from the catalog, or NULL. */
const char *last_commits_table(const struct catalog_ref *catalog, unsigned slot);
/* Returns the as_of up to which catalogs of this database lack DDL that was streamed, or 0. */
usec_t last_commits_outdated_upto(const struct catalog_ref *catalog);
/* Asks for one call of metadata_ops.on_seen when the stream reaches `lsn` or ends. Returns false if
 * that has happened already. Only the lowest position that a worker asks for is kept, so on_seen
 * must ask again for the others. A call may come without a cause. */
bool last_commits_await(struct worker *w, int cluster, lsn_t lsn);

#endif
