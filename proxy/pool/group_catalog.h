/* A group's use of the catalog of its database (metadata/catalogs.h). Worker's thread. */
#ifndef TANIST_POOL_GROUP_CATALOG_H
#define TANIST_POOL_GROUP_CATALOG_H

#include "proxy/metadata/catalogs.h"

struct pool_group;

/* Gives the catalog to every group of the database. With NULL, the groups that nobody uses end. */
void group_catalog_adopt(struct worker *w, int cluster, const char *dbname,
                         struct catalog_ref *ref);
/* Returns catalog_is_verified() of the group's catalog, and asks for further checks. */
bool group_catalog_verified(struct pool_group *g, usec_t since);
/* Reports that the group has no catalog, or that a statement calls a function which it lacks. */
void group_catalog_miss(struct pool_group *g);
/* Reports a command that may have changed the catalog. defines is a set of enum classify_defines. */
void group_catalog_changed(struct pool_group *g, unsigned defines);

#endif
