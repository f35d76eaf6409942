/* What a rule may need to know besides the start-up packet, and where it is read: a role on the nodes, and the interfaces and users
 * of this host. */
#ifndef TANIST_CLIENT_LOOKUP_SOURCES_H
#define TANIST_CLIENT_LOOKUP_SOURCES_H

#include <stdbool.h>
#include <sys/types.h>

#include "replication/base/err.h"
#include "proxy/core/hba/hba.h"

struct proxy;

/* One block of memory for free(), with the fields of its source. */
struct looked_up {
    /* A role. */
    bool exists, can_login;
    uint32_t oid;
    /* A replica has answered, whose roles may be older than the primary's. */
    bool from_replica;
    struct hba_roles roles;

    const struct hba_interface *interfaces;
    int n_interfaces;

    const char *system_user;
};

/* Takes the value. It is NULL after an error; then `broken` says that an earlier value must not be used either. */
typedef void (*lookup_role_cb)(void *arg, struct looked_up *value, const struct err *e,
                               bool broken);

struct role_lookup {
    int cluster;
    const char *user;
    /* Without memberships the query is cheaper, and its failure refuses no login. */
    bool memberships;
};

/* Manager's thread. Reads a role and its memberships, for which every role has the right. Calls done exactly once, possibly from within
 * this call. */
void lookup_role(struct proxy *p, const struct role_lookup *what, lookup_role_cb done, void *arg);

/* Any thread but a worker's: both may block. They return owned, or NULL and e. */
struct looked_up *lookup_interfaces(struct err *e) MUST_CHECK;
struct looked_up *lookup_system_user(uid_t uid, struct err *e) MUST_CHECK;

#endif
