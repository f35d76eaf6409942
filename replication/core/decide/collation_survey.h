/* Which collation libraries each database uses. The survey runs only while versions differ or
 * indexes must be rebuilt (service/collation_check.h). What it has not read counts as using every
 * library. Pure; the shell owns the array. */
#ifndef TANIST_CORE_COLLATION_SURVEY_H
#define TANIST_CORE_COLLATION_SURVEY_H

#include "replication/core/observe/collation_versions.h"
#include "replication/core/topology.h"

struct collation_database {
    char name[TOPO_NAME_MAX];
    /* The two sets of collation_use_sql(). */
    uint8_t used, indexed;
    /* The query for this database is to be sent. */
    bool due;
    /* No answer has come since its catalog last changed. */
    bool stale;
};

/* Zeroed: the databases have not been listed. */
struct collation_survey {
    /* Sorted by name. */
    struct collation_database *databases;
    int n;
    bool listed;
};

/* Fills in the entry of a database for a new round, with what `before` knows of it. */
void collation_survey_carry(const struct collation_survey *before, const char *name,
                            struct collation_database *out);
/* Sorts a new list. */
void collation_survey_sort(struct collation_survey *s);
/* Returns the entry of a database, or NULL. */
struct collation_database *collation_survey_find(const struct collation_survey *s,
                                                 const char *name);

enum collation_set { COLLATIONS_USED = 1, COLLATIONS_INDEXED };

/* Returns the union of one set over all databases. */
unsigned collation_survey_union(const struct collation_survey *s, enum collation_set set);
/* Appends the databases whose set has one of these libraries, as in "databases crm, shop". */
void collation_survey_names(const struct collation_survey *s, enum collation_set set,
                            unsigned libraries, struct strbuf *out);
/* Lists in t the databases that some of its nodes with other collations may still serve. */
void collation_survey_publish(const struct collation_survey *s, struct topology *t);

#endif
