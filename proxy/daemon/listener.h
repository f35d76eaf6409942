/* Listening sockets and who gets an accepted one. The manager opens them; the first worker accepts for all and hands each
 * descriptor to the worker with the fewest clients. So a crowd of logins does not keep the manager from its probes, and a single
 * worker has its clients at once.
 *
 * The first worker chooses among four workers, or one for each 16 clients if that is more: a
 * worker with few clients wakes up for every message and shares no reads. */
#ifndef TANIST_PROXY_LISTENER_H
#define TANIST_PROXY_LISTENER_H

#include "replication/base/err.h"
#include "proxy/conf/proxy_conf.h"

struct config;
struct listeners;
struct proxy;
struct tls_ctx;

/* Opens everything of p->conf, and the control socket in state_dir. ERR_IO says which address and why. Nobody is let in before
 * listeners_commit. */
int listeners_new(struct proxy *p, struct listeners **out, struct err *e) MUST_CHECK;

/* A reload, in two steps because others may refuse it: opens what a new configuration asks for besides what is open, and reads its
 * certificates. Nobody is let in there before the commit, which also closes what is not asked for any more; clients stay. */
int listeners_prepare(struct listeners *l, const struct config *c, struct err *e) MUST_CHECK;
void listeners_commit(struct listeners *l);
void listeners_abort(struct listeners *l);

/* Lists at most `max` open sockets for another process, and returns their number. */
int listeners_fds(const struct listeners *l, int *fds, int max);

/* Returns the TLS context that [listen] number index has in service, borrowed until the next commit; NULL if it has none. */
struct tls_ctx *listeners_tls(const struct listeners *l, int index);

/* Closes the sockets that systemd keeps open, except the control socket: their clients wait in the
 * queue for the next process. Returns how many. */
int listeners_close_held(struct listeners *l);

/* Accepts nothing more, as soon as the worker knows. given: another process has the same sockets. */
void listeners_close(struct listeners *l, bool given);
void listeners_free(struct listeners *l);

#endif
