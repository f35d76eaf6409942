/* Catalogs of databases for the classifier: loaded by the manager through WATCH_CATALOG, handed to workers as immutable
 * refcounted objects, refreshed when the database's catalog changed. A database that nobody uses costs nothing: it is not asked
 * (core/sql/catalog_watch.h), and forgotten in the end.
 *
 * Plain queries fetch objects, edges and bodies in one snapshot. The graph is then built in
 * slices of 10 ms on the manager's loop.
 *
 * A catalog of up to 10,000 rows is loaded from the primary, and a larger one preferably from a
 * replica. Each database has a budget for its loads: about ten seconds at once, and then a fifth of
 * one backend's time. The loads that only the stream causes also share a budget for each cluster:
 * ten seconds at once, and then a quarter of one backend's time. */
#ifndef TANIST_METADATA_CATALOGS_H
#define TANIST_METADATA_CATALOGS_H

#include "replication/conf/repl_conf.h"
#include "catalog_ref.h"

struct proxy;
struct worker;

struct catalogs {
    struct catalog_entry *all;
    /* For each cluster, the number of its databases in `all`. */
    int n_databases[REPL_CLUSTERS_MAX];
    /* Each cluster has the last result of catalog_watch_charge(). */
    usec_t stream_load_at[REPL_CLUSTERS_MAX];
};

/* Frees all catalogs, after the manager has ended. */
void catalogs_fini(struct catalogs *c);

/* Manager's thread: the newest catalog of a database, NULL if not loaded (then loading starts). Borrowed. */
const struct catalog_ref *catalogs_peek(struct proxy *p, int cluster, const char *dbname);
/* Manager's thread. Has the catalogs loaded again that the WAL stream has outdated. */
void catalogs_follow_stream(struct proxy *p);
/* Manager's thread. Has the catalogs loaded again that were made for other stateless_functions. */
void catalogs_configure(struct proxy *p);

/* Worker's thread: asks for the catalog of the group's database. It is delivered to all workers: group->catalog of every
 * group with that database is replaced. */
void catalogs_want(struct worker *w, int cluster, const char *dbname);
/* Worker's thread. A command wants the database for itself: we are to leave it; and it is gone, or another one has its name. */
void catalogs_leave(struct worker *w, int cluster, const char *dbname);
void catalogs_forget(struct worker *w, int cluster, const char *dbname);
/* This worker has not used it for long. If no other one has, all forget it. */
void catalogs_unused(struct worker *w, int cluster, const char *dbname);
/* A statement calls a function that the catalog lacks: it may have been created directly. */
void catalogs_miss(struct worker *w, int cluster, const char *dbname);
/* The same after a command that may have changed it. defines: enum classify_defines. */
void catalogs_changed(struct worker *w, int cluster, const char *dbname, unsigned defines);

#endif
