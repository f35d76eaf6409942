/* The commands of the console that concern the process as a whole. The daemon hands this table to
 * the console, which parses them, checks the rights and answers. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_DAEMON_OPS_H
#define TANIST_PROXY_ADMIN_DAEMON_OPS_H

#include "replication/base/err.h"

struct proxy;
struct strbuf;

/* Runs once, perhaps before the operation returns. e->code is 0 on success. */
typedef void (*daemon_done)(void *arg, const struct err *e);

struct daemon_ops {
    /* RELOAD. Adds the names of changed settings that need a restart to `restart` before done. */
    void (*reload)(struct proxy *p, struct strbuf *restart, daemon_done done, void *arg);
    /* SHUTDOWN. */
    void (*shutdown)(struct proxy *p);
    /* RESTART. Done when the new process serves, or has failed. */
    void (*restart)(struct proxy *p, daemon_done done, void *arg);
    /* TAKEOVER. Returns 0 when the new process has the listening sockets. */
    int (*takeover)(struct proxy *p, struct err *e);
};

#endif
