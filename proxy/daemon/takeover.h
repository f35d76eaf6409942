/* `tanist serve --takeover`: this process takes over from the one that runs (successor.h), which goes on until we are ready, and as if
 * nothing had been if we fail before.
 *
 *     we                                the one that runs
 *     listen in state_dir, TAKEOVER --> connects
 *                       <-- "sockets"   those that it listens on
 *     "decide"          -->             stops deciding, releases the files in state_dir
 *                       <-- "yours"
 *                       <-- "cancels"   where we pass on cancel requests for its clients (successor.c)
 *     "serves"          -->             closes its sockets: we accept now. Its clients stay with it until they end
 *                       <-- "held"      the sockets that systemd keeps open, if there are any
 *                       <-- "listen"    channels of its sessions (session/listen/listen_restart.c)
 *     "end"             -->             the primary is about to change, or we stop: it ends at once
 *
 * If the connection ends behind "serves" without "end", we have died: it ends with a failure.
 *
 * Manager's thread, and before it the main one. */
#ifndef TANIST_PROXY_TAKEOVER_H
#define TANIST_PROXY_TAKEOVER_H

#include <stddef.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"

struct config;
struct inherited;
struct proxy;
struct takeover;

/* Of the messages above. */
enum { TAKEOVER_VERSION = 1 };

/* Where the two meet. */
void takeover_path(const char *control_dir, char *out, size_t cap);

/* Before TAKEOVER is said on the console of the one that runs. */
int takeover_new(const struct config *c, struct takeover **out, struct err *e) MUST_CHECK;
/* And behind it: adds its sockets to `in`. */
int takeover_meet(struct takeover *t, struct inherited *in, struct err *e) MUST_CHECK;
/* From now on nobody else decides, and the journal may be read. May wait for some seconds. */
int takeover_decide(struct takeover *t, struct err *e) MUST_CHECK;
/* The loop is about to run: the other one is notified as soon as we can serve its clients. */
void takeover_start(struct takeover *t, struct proxy *p);
/* We do not serve yet, and the other process serves all. False for NULL. */
bool takeover_waits(const struct takeover *t);
/* Does the other process still serve clients? */
bool takeover_has_old_process(const struct takeover *t);
/* Returns its process id. takeover_has_old_process() must be true. */
int takeover_old_pid(const struct takeover *t);
void takeover_close(struct takeover *t); /* its handles, while the loop runs; NULL is fine */
void takeover_free(struct takeover *t);  /* NULL is fine */

#endif
