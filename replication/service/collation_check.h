/* The queries about collations that a probe cannot run. They begin only when a node's versions are
 * not the primary's, so a cluster of equal hosts needs none of them. Manager's loop only.
 *
 * - The survey logs in to one database after the other (core/decide/collation_survey.h).
 * - A node is asked for its versions again if its probe could not see one that is needed. */
#ifndef TANIST_SERVICE_COLLATION_CHECK_H
#define TANIST_SERVICE_COLLATION_CHECK_H

struct cluster;
struct manager;

/* Sends the queries that are due. */
void collation_check_tick(struct manager *m, struct cluster *c);

/* Reports that the catalog of a database is new or has changed. `has_libc`: the database has a libc
 * collation with a version. */
void collation_check_hint(struct manager *m, int cluster, const char *dbname, bool has_libc);

#endif
