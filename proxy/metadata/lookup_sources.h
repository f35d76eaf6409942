/* Where the login cache reads each kind of value: on the nodes, on this host, or by a password
 * check. This host is read in detached threads, because a directory service may hang. */
#ifndef TANIST_METADATA_LOOKUP_SOURCES_H
#define TANIST_METADATA_LOOKUP_SOURCES_H

#include "login_cache.h"

extern const struct login_source login_sources[LOOKUP_NR];

/* A password check for a worker to run. Both pointers stay valid until login_cache_post(). */
struct password_job {
    struct login_entry *entry;
    const struct login_request *request;
};

/* Returns what the detached threads share, or NULL without memory. */
struct host_threads *host_threads_new(void) MUST_CHECK;
/* Manager's thread. Drops the answers of the threads from now on. The last one frees the object. */
void host_threads_abandon(struct host_threads *all);

/* Returns the query for the memberships of the role $1. The names in $1 and in this column of its rows are those of raw_name.h. */
const char *lookup_memberships_sql(void);
enum { LOOKUP_COL_MEMBER_OF = 2 };

/* Any thread but a worker's, because it may block. Returns a reference, or NULL and e. */
struct login_value *lookup_interfaces(struct err *e) MUST_CHECK;

#endif
