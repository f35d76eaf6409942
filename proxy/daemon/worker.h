/* Starts, stops and feeds the thread of a worker (context/worker.h). Owner: the proxy. Manager's
 * thread, unless a function says otherwise. */
#ifndef TANIST_PROXY_DAEMON_WORKER_H
#define TANIST_PROXY_DAEMON_WORKER_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"
#include "proxy/context/worker.h"

struct client_entry;

/* Returns an owned worker with p's configuration and no thread yet, or NULL. */
struct worker *worker_new(struct proxy *p, int id, struct err *e) MUST_CHECK;
/* Starts its thread. */
int worker_start(struct worker *w, struct err *e) MUST_CHECK;

/* Sends it the proxy's present configuration, which it adopts before any later message. */
void worker_configure(struct worker *w);

/* Ends idle sessions now, and the others with their transactions. The caller repeats it, because a
 * login may be under way. Any thread. */
void worker_leave(struct worker *w);
/* Like worker_leave, but sessions move to the process at the other end of `successor_fd`. A session that
 * cannot move stays; if `overdue`, only for its transaction. Takes the descriptor. Any thread. */
void worker_hand_over(struct worker *w, int successor_fd, bool overdue);

/* Closes every client and server connection, then ends the loop. Any thread. */
void worker_stop(struct worker *w);
/* Waits for the thread to end, after worker_stop. */
void worker_join(struct worker *w);
/* Frees it, after all workers were joined and the messages left in its queue have run. */
void worker_free(struct worker *w);

/* Takes an accepted socket, and closes it if it cannot become a client. Any thread. */
void worker_give_client(struct worker *w, int fd, const struct client_entry *entry);
/* Takes the socket of a client of the previous process, and its serialized session (from malloc).
 * Any thread. */
void worker_give_session(struct worker *w, int fd, uint8_t *session, size_t n);

#endif
