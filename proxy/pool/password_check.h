/* A password check is one login to one node, made only to test a password. It ends when the node has closed the connection, so
 * its connection slot is free again by then. Worker's thread. */
#ifndef TANIST_POOL_PASSWORD_CHECK_H
#define TANIST_POOL_PASSWORD_CHECK_H

#include "proxy/core/password_result.h"

struct password_check;
struct worker;

struct password_check_spec {
    struct worker *w;
    const struct topo_node *node;
    const struct login_subject *subject;
    struct password *password;
};

/* The login is gone when this returns, and the outcome with it. */
typedef void password_check_done(void *arg, const struct password_outcome *outcome);

/* Copies what it needs of spec. `done` follows once, never from inside this call. Returns NULL, with e, if no connection can begin. */
struct password_check *password_check_start(const struct password_check_spec *spec,
                                            password_check_done *done, void *arg, struct err *e)
    MUST_CHECK;
/* Ends the login, by `done`, if server_connect_timeout has passed or its node is down. */
void password_check_tick(struct password_check *l, usec_t now);
/* Ends it without `done`. */
void password_check_abort(struct password_check *l);

#endif
