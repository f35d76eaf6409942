/* The survey: a list of the collation libraries that each database uses. It is taken only while
 * versions differ between nodes or indexes must be rebuilt (service/collation_check.h). A database
 * that has not been queried counts as using every library. This module does no I/O, and the caller
 * owns the array. */
#ifndef TANIST_CORE_COLLATION_SURVEY_H
#define TANIST_CORE_COLLATION_SURVEY_H

#include "replication/core/observe/collation_versions.h"
#include "replication/core/topology.h"

struct collation_database {
    char name[TOPO_NAME_MAX];
    /* Bit masks of collation libraries: those that the database uses, and those on which its
     * indexes depend. */
    uint8_t used, indexed;
    /* This database is yet to be queried for its libraries. */
    bool due;
    /* `used` and `indexed` may be out of date: the database has not been queried since its catalog
     * last changed. */
    bool stale;
};

/* A zeroed survey means that the databases have not been listed yet. */
struct collation_survey {
    /* Sorted by name. */
    struct collation_database *databases;
    int n;
    bool listed;
};

/* Initializes the entry of database `name` for a new survey, with the result of the previous survey
 * `before` if that has one. */
void collation_survey_carry(const struct collation_survey *before, const char *name,
                            struct collation_database *out);
/* Sorts the databases by name, as collation_survey_find() requires. */
void collation_survey_sort(struct collation_survey *s);
/* Returns the entry of a database, or NULL. */
struct collation_database *collation_survey_find(const struct collation_survey *s,
                                                 const char *name);

enum collation_set { COLLATIONS_USED = 1, COLLATIONS_INDEXED };

/* Returns the libraries that any database uses, or on which any index depends, as `set` selects. */
unsigned collation_survey_union(const struct collation_survey *s, enum collation_set set);
/* Appends the names of the databases that have one of `libraries` in the mask that `set` selects,
 * as in "databases crm, shop". */
void collation_survey_names(const struct collation_survey *s, enum collation_set set,
                            unsigned libraries, struct strbuf *out);
/* Lists in t the databases that a replica with other collation versions than the primary's may
 * still serve, because they do not use all the libraries that differ. */
void collation_survey_publish(const struct collation_survey *s, struct topology *t);

#endif
