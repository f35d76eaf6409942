/* The versions of the libraries by which a server sorts text. A node with other versions than the
 * primary may be unable to search the primary's indexes. Pure: the shell runs the SQL given here.
 *
 * The postmaster loads the libraries, so their versions change only when it restarts. */
#ifndef TANIST_CORE_COLLATION_VERSIONS_H
#define TANIST_CORE_COLLATION_VERSIONS_H

#include <stdint.h>

#include "replication/base/str.h"

/* A set of libraries has the bit 1 << library for each. ICU has one version for its root order, and
 * one for the languages that change that order. */
enum collation_library { COLLATION_LIBC = 0, COLLATION_ICU, COLLATION_ICU_TAILORED, COLLATION_NR };

enum {
    COLLATION_ALL = (1 << COLLATION_NR) - 1,
    /* A further bit in the result of collation_use_sql(): C.UTF-8 of libc, which has no version. */
    COLLATION_UNVERSIONED = 1 << COLLATION_NR,
    COLLATION_VERSION_MAX = 24,
    COLLATION_VERSIONS_COLUMNS = COLLATION_NR + 1
};

/* An empty version is not known: the catalog has no collation of that library. "none" is the
 * version of a library that reports none, such as musl. */
struct collation_versions {
    char of[COLLATION_NR][COLLATION_VERSION_MAX];
};

enum collation_gap {
    COLLATION_COMPLETE = 0,
    /* A database uses libc, but PostgreSQL before 15 shows its version only through pg_collation. */
    COLLATION_LIBC_HIDDEN,
    COLLATION_QUERY_FAILED
};

/* The collation versions that one postmaster incarnation of a node has reported. Zeroed: there is
 * no answer yet. */
struct collation_answer {
    int64_t incarnation;
    struct collation_versions versions;
    enum collation_gap gap;
};

/* Returns the query for one row of COLLATION_VERSIONS_COLUMNS. Every role may run it. */
const char *collation_versions_sql(int server_version_num);
/* Returns the query for two sets of libraries: those that the session's database uses, and those on
 * which its indexes depend. */
const char *collation_use_sql(int server_version_num);

/* Adds a row of collation_versions_sql(); `fields` is NULL if the query has failed. Versions that
 * the same incarnation has reported before stay known. */
void collation_answer_take(struct collation_answer *a, int64_t incarnation,
                           const char *const *fields);

/* Returns true if the text has the form of a version. */
bool collation_is_version(struct slice text);
/* Returns the libraries whose version is known. */
unsigned collation_versions_known(const struct collation_versions *v);
/* Returns the libraries whose versions are known on both sides and differ. `equal` is the setting
 * equal_collation_versions: two versions in one of its groups do not differ. */
unsigned collation_versions_differ(const struct collation_versions *a,
                                   const struct collation_versions *b, const char *equal);
/* Returns true if a value of equal_collation_versions is well-formed: commas separate groups of two
 * or more versions. */
bool collation_groups_valid(const char *equal);

/* Appends these libraries with their versions, as in "libc 2.36 and ICU 153.120". */
void collation_versions_text(const struct collation_versions *v, unsigned libraries,
                             struct strbuf *out);

#endif
