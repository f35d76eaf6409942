/* The process that takes over from this one (takeover.h has their protocol). Manager's thread. */
#ifndef TANIST_PROXY_SUCCESSOR_H
#define TANIST_PROXY_SUCCESSOR_H

#include <stddef.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"
#include "proxy/admin/daemon_ops.h"

struct proxy;
struct successor;

struct successor *successor_new(struct proxy *p) MUST_CHECK;
/* TAKEOVER on the console: it waits for us in state_dir, and gets our sockets. */
int successor_meet(struct proxy *p, struct err *e) MUST_CHECK;
/* Writes the path by which this process was started: absolute, with its symbolic links unresolved,
 * so that RESTART runs the file that they lead to by then. Call it at the start. Any thread. */
void successor_program(char *out, size_t cap);
/* RESTART: starts it, and reports when it serves, or why not. Once, perhaps before the call returns. */
void successor_start(struct proxy *p, daemon_done done, void *arg);
/* It is there, or has even taken over: nothing that it would not know of may change here. */
bool successor_is_there(const struct successor *s);
bool successor_serves(const struct successor *s);
void successor_close(struct successor *s); /* its handles, while the loop runs */
void successor_free(struct successor *s);  /* NULL is fine */

#endif
