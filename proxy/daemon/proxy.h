/* Starts and stops the process (context/proxy.h). Manager's thread. */
#ifndef TANIST_PROXY_DAEMON_PROXY_H
#define TANIST_PROXY_DAEMON_PROXY_H

#include "proxy/context/proxy.h"

/* What a process may be given by the one that starts it, or by the one before it. Owned; may be NULL. */
struct proxy_inherited {
    struct inherited *sockets;
    struct takeover *takeover;
    char **successor; /* the command that takes over from this process (RESTART); lent */
};

/* Runs until a signal or the console stops it; the exit code of `serve`. Takes the caller's reference on c, and the inherited sockets.
 * src must list the files from which c was loaded; each reload replaces those lists. */
int proxy_run(struct config *c, const struct conf_source *src, const char *conninfo,
              const struct proxy_inherited *inherited);
/* Lets clients in: behind that nothing can fail. */
void proxy_open(struct proxy *p);
/* Closes every connection now and ends the manager's loop. Idempotent. */
void proxy_shutdown(struct proxy *p);

#endif
