/* A new configuration while the daemon runs: all of it, or nothing and the reason why. Manager's thread. */
#ifndef TANIST_PROXY_RELOAD_H
#define TANIST_PROXY_RELOAD_H

#include "replication/base/err.h"

struct proxy;
struct strbuf;
struct table;

/* Reads the configuration again: 0, or ERR_INVALID with the first diagnostic, or why somebody refuses it; then the old one stays in
 * force. Settings that need a restart keep their value; their names are added to `restart` (NULL: only the log tells). */
int reload(struct proxy *p, struct strbuf *restart, struct err *e) MUST_CHECK;

/* Calls done when every worker has the configuration of the last reload. done takes an empty report, or NULL without memory. */
void reload_await(struct proxy *p, void (*done)(void *arg, struct table *t), void *arg);

#endif
