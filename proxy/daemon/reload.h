/* A new configuration while the daemon runs: all of it, or nothing and the reason why. Manager's thread. */
#ifndef TANIST_PROXY_RELOAD_H
#define TANIST_PROXY_RELOAD_H

#include "proxy/admin/daemon_ops.h"

/* Reads the configuration again, and calls done when every worker has it. On an error the old one
 * stays in force; the error is ERR_INVALID with the first diagnostic if the file is at fault.
 * Settings that need a restart keep their value, and their names are added to `restart`. */
void reload_by_command(struct proxy *p, struct strbuf *restart, daemon_done done, void *arg);
/* Reloads in the same way, but waits for no worker and reports only to the log. */
void reload_by_signal(struct proxy *p);
/* Reloads if auto_reload is on, a file has changed since the last attempt to load, and no file has changed since the
 * previous call. The reload is postponed during a failover or a restart. Call once a second. */
void reload_tick(struct proxy *p);

#endif
