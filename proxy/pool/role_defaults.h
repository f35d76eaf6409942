/* The defaults with which a group's transactions begin, as a login to the primary has shown them.
 * tanist needs them while a transaction has no backend. Worker's thread. */
#ifndef TANIST_POOL_ROLE_DEFAULTS_H
#define TANIST_POOL_ROLE_DEFAULTS_H

#include "replication/core/keepalive.h"
#include "proxy/core/session/txlimits.h"
#include "proxy/core/sql/classify.h"

struct pool_group;
struct server;

struct role_defaults {
    /* The connection that showed them was opened then; 0: none has. */
    usec_t as_of;
    struct txlimits limits;
    enum classify_isolation isolation;
    /* The keepalive settings that ALTER ROLE or ALTER DATABASE has set. */
    struct keepalive keepalive;
};

/* Takes a row of TXLIMITS_SQL from a connection that logs in. Other names are ignored. */
void role_defaults_take(const struct server *s, struct slice name, struct slice value);
/* Copies the role's keepalive settings from a connection whose login has read all of them. */
void role_defaults_take_keepalive(const struct server *s);
/* Takes the defaults of the same group on another worker, if they are newer. */
void role_defaults_adopt(struct pool_group *g, const struct role_defaults *other);
/* Returns ISOLATION_UNSPECIFIED if no login has shown the level since the defaults last changed. */
enum classify_isolation role_defaults_isolation(const struct pool_group *g);

#endif
