/* Each worker's cache of what lookup_sources.h reads. A login that finds its value here needs no other thread.
 *
 * A role is read for each login, like its verifier; the cache serves only while the primary is down.
 * What this host says is cached for a
 * second. It is read in a detached thread, because a directory service may hang. Owner: the proxy. */
#ifndef TANIST_CLIENT_LOOKUPS_H
#define TANIST_CLIENT_LOOKUPS_H

#include "replication/base/list.h"
#include "lookup_sources.h"

struct client;
struct lookups;

enum lookup_kind { LOOKUP_ROLE = 1, LOOKUP_ROLE_OID, LOOKUP_INTERFACES, LOOKUP_SYSTEM_USER };

struct lookup {
    enum lookup_kind kind;
    /* For a role. */
    int cluster;
    const char *user;
    /* For a system user. */
    uid_t uid;
};

/* Manager's thread. Returns NULL without memory. */
struct lookups *lookups_new(void) MUST_CHECK;
/* Manager's thread, before the workers are stopped: answers of detached threads are dropped from now on. */
void lookups_close(struct lookups *all);
/* Manager's thread, after the workers have ended. all may be NULL. */
void lookups_free(struct lookups *all);

/* Worker's thread. Returns the value, borrowed until the current callback ends or a later call returns NULL. Otherwise either e has
 * the failure, or e->code is 0 and the client waits: it is woken when it should ask again. */
const struct looked_up *lookups_get(struct client *c, const struct lookup *what, struct err *e);

/* Worker's thread. Ends the wait of all clients in a list, and wakes them. */
void lookups_wake(struct list *waiters);

#endif
