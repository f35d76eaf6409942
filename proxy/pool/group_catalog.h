/* A group's use of the catalog of its database (metadata/catalogs.h). Worker's thread. */
#ifndef TANIST_POOL_GROUP_CATALOG_H
#define TANIST_POOL_GROUP_CATALOG_H

#include "proxy/core/route/code_proof.h"
#include "proxy/metadata/catalogs.h"

struct pool;
struct pool_group;

/* Gives the catalog to every group of the database. With NULL, the groups that nobody uses end. */
void group_catalog_adopt(struct worker *w, int cluster, const char *dbname,
                         struct catalog_ref *ref);
/* Returns true if a WAL stream runs, and has brought nothing that the group's catalog may lack. */
bool group_catalog_is_vouched(const struct pool_group *g);
/* Returns true if the database is known to have code that the group's catalog does not describe. */
bool group_catalog_lacks_code(const struct pool_group *g);
/* Returns the verdict on statements that had ended on the pool's node by the moment. xid is the id of
 * their commit, or 0. */
enum code_verdict group_catalog_judge(const struct pool *p, usec_t moment, uint32_t xid);
/* Reports that a backend has other functions than the catalog. Many sessions may do so in a row. */
void group_catalog_differs(struct pool_group *g, unsigned defines);
/* Reports that the group has no catalog, or that a statement calls a function which it lacks. */
void group_catalog_miss(struct pool_group *g);
/* Reports a command that may have changed the catalog. defines is a set of enum classify_defines. */
void group_catalog_changed(struct pool_group *g, unsigned defines);

#endif
