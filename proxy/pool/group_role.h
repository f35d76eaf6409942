/* What a group knows of its role (metadata/roles.h), and the key with which it logs in.
 *
 * A role is known by its OID. Each client and each server connection reads it at its login, and a
 * group serves only those that have the group's. Server connections that are older than a change of
 * the defaults are not used again; the next login after any other change is proven by a login to a node. While the query
 * is broken (failed_checks.h), every role counts as changed. */
#ifndef TANIST_POOL_GROUP_ROLE_H
#define TANIST_POOL_GROUP_ROLE_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/core/topology.h"
#include "proxy/core/identity.h"

struct creds;
struct err;
struct config;
struct pool_group;
struct role_update;
struct server;
struct table;
struct worker;

/* Can the group log in to the nodes? Unless it surely can, no startup response is cached: the next client brings the proof. */
enum role_key {
    ROLE_KEY_GOOD = 0,
    ROLE_KEY_DOUBTED, /* something that decides logins has changed since the last one */
    ROLE_KEY_REFUSED /* by the primary: until a client logs in with a new password, the servers that there are must last */
};

/* A pool's test of a key that may expire unseen (role_servers.h). */
struct key_test {
    usec_t at;
    /* An old server connection waits for the next test. */
    bool due;
};

/* What a worker knows of a group's role. */
struct group_role {
    bool known, asked;   /* asked: a client waits for the answer */
    bool leaves;         /* sessions are to end with their transaction */
    struct identity now; /* if known */
    /* A client has found another role at this time, so logins wait for a later answer. */
    usec_t expected_at;
    uint32_t expected;
    /* The login_value.defaults that a login has last waited for, or 0. */
    uint64_t expected_defaults;
    /* Older server connections have other defaults, and are not used if there can be new ones. */
    usec_t since;
    usec_t altered_at; /* the last change of the role or its defaults was learned then; 0: none */
    /* `since` and `altered_at` when the key was last proven. Sessions may have begun with those
     * defaults, so an older connection is not even kept for want of a key. */
    usec_t proven_since, proven_altered_at;
    usec_t prove_after; /* only a younger one can give the startup response; 0: any */
    usec_t proven;      /* when the connection that reported it was opened */
    /* A replica has refused its default isolation, SERIALIZABLE: reads use the primary until then. */
    usec_t serializable_until;
    /* The refusal of the key was last sent to the status then. */
    usec_t reported_at;
    enum role_key key;
    uint32_t key_no; /* counts the keys: a login may fail with one that was replaced meanwhile */
    bool key_new;    /* other groups of the user do not have it yet */
    bool
        due; /* a server's time is over, but it stays until a login has proven that there can be another */
};

/* These two are members of struct metadata_ops. */
void roles_adopt(struct worker *w, const struct role_update *update);
void roles_list_pools(struct worker *w, struct table *t);

/* Worker's thread, like all that follows. May the group's clients log in, as it is known who they are? Else the manager is
 * asked, and those that wait for the startup response go on when it has answered. */
bool roles_known(struct pool_group *g);
/* Takes the OID that a client has read for the group's user, or 0 for no role. If the group knows
 * otherwise, roles_known() is false until the manager has asked again. */
void roles_expect(struct pool_group *g, uint32_t oid);
/* Takes the login_value.defaults that a client has read. Unless the last one has read the same,
 * roles_known() is false until the manager has asked again. */
void roles_expect_defaults(struct pool_group *g, uint64_t defaults);
/* A client has given the password of auth_file. If a change on the primary would not be seen, a login to a node must have proven
 * that password within the last second. */
void roles_expect_password(struct pool_group *g);
/* Returns true if a connection that has just logged in has the group's role. While the manager
 * gets no answers, one to the primary gives the group its role instead. */
bool roles_admit(struct server *s);
/* Discards all that servers have reported at their logins, because the cluster was made anew. */
void roles_forget_logins(struct pool_group *g);
/* Some command may have changed a role, and proxy->defaults was counted up for it. */
void roles_changed(struct worker *w, int cluster);
/* Does an answer cover all such commands? One relaxed load. */
bool roles_settled(const struct pool_group *g);
/* Is that answer under way? Nothing is closed for the command before it is here. */
bool roles_pending(const struct pool_group *g);

/* role_key.c: a client has logged in with this key. */
void role_key_set(struct pool_group *g, const struct creds *creds);
/* Is the group's key a client's password in clear, or was it before it was wiped? */
bool role_key_is_password(const struct pool_group *g);
bool role_key_is_wiped(const struct pool_group *g);
/* Every second: wipes such a password if the group has no clients. The next client brings it again. */
void role_key_rest(struct pool_group *g);
/* The settings may have a password for the group's user; then clients' keys are not used. */
void role_key_configure(struct pool_group *g, const struct config *c);
/* A server has logged in: does that give the startup response? Or it could not (e: why; another error if it was about an older key). */
bool role_key_worked(const struct server *s);
void role_key_failed(const struct server *s, struct err *e);
/* Ends the pause after failed logins, whose key or role has been replaced. */
void role_key_retry(struct pool_group *g);
/* The next login is to prove that there can be others. */
void role_key_doubt(struct pool_group *g);
/* role_servers.c: a server is about to be closed although it works.
 * True: it must stay, as perhaps no other one can take its place. */
bool role_spares(const struct server *s);

#endif
