/* One login to one node, made only to hear what the node says to a password. It ends when the node has closed the connection, so
 * its connection slot is free again by then. Worker's thread. */
#ifndef TANIST_POOL_VERDICT_LOGIN_H
#define TANIST_POOL_VERDICT_LOGIN_H

#include "proxy/core/verdict.h"

struct verdict_login;
struct worker;

struct verdict_login_spec {
    struct worker *w;
    const struct topo_node *node;
    const struct verdict_subject *subject;
    struct password *password;
};

struct verdict_result {
    enum verdict verdict;
    /* For VERDICT_ACCEPTED: SCRAM keys or an md5 hash where those suffice, else the password. */
    struct creds creds;
    /* For all others. */
    struct err err;
};

/* The login is gone when this returns, and the result with it. */
typedef void verdict_login_done(void *arg, struct verdict_result *result);

/* Copies what it needs of spec. `done` follows once, never from inside this call. Returns NULL, with e, if no connection can begin. */
struct verdict_login *verdict_login_start(const struct verdict_login_spec *spec,
                                          verdict_login_done *done, void *arg, struct err *e)
    MUST_CHECK;
/* Ends the login, by `done`, if server_connect_timeout has passed or its node is down. */
void verdict_login_tick(struct verdict_login *l, usec_t now);
/* Ends it without `done`. */
void verdict_login_abort(struct verdict_login *l);

#endif
