/* The defaults with which a group's transactions begin, as a login to the primary has shown them.
 * tanist needs them while a transaction has no backend. Worker's thread. */
#ifndef TANIST_POOL_ROLE_DEFAULTS_H
#define TANIST_POOL_ROLE_DEFAULTS_H

#include "replication/core/keepalive.h"
#include "proxy/core/session/txlimits.h"
#include "proxy/core/sql/classify.h"
#include "login_record.h"

struct pool_group;
struct server;

struct role_defaults {
    /* The connection that showed them was opened then; 0: none has. */
    usec_t as_of;
    struct txlimits limits;
    enum classify_isolation isolation;
    /* The keepalive settings that ALTER ROLE or ALTER DATABASE has set. */
    struct keepalive keepalive;
    /* The record of the latest login to the primary; and of the latest one without settings in its
     * start-up packet, which would hide their defaults. */
    struct login_record login, plain_login;
};

/* Takes a row of TXLIMITS_SQL from a connection that logs in. Other names are ignored. */
void role_defaults_take(const struct server *s, struct slice name, struct slice value);
/* Copies the role's keepalive settings and the record from a connection whose login is over. */
void role_defaults_take_login(const struct server *s);
/* Makes *to a copy of the same group's defaults on another worker, as far as those are newer. The
 * copy has its own references to the records. */
void role_defaults_adopt(struct role_defaults *to, const struct role_defaults *from);
/* Ends the references to the records. */
void role_defaults_forget(struct role_defaults *d);
/* Returns ISOLATION_UNSPECIFIED if no login has shown the level since the defaults last changed. */
enum classify_isolation role_defaults_isolation(const struct pool_group *g);

#endif
