/* The password checks that the login cache needs. One worker runs them for the whole process, a few
 * on each cluster at once. They belong to no pool, so a wrong password cannot change one. Every
 * function is for the thread of the worker that it is given. */
#ifndef TANIST_POOL_PASSWORD_QUEUE_H
#define TANIST_POOL_PASSWORD_QUEUE_H

#include "replication/base/clock.h"
#include "proxy/context/note.h"

struct worker;

/* This is metadata_ops.check_password. */
note_fn password_queue_add;
/* Ends the acceptances of a user, because a node has refused the key that one of them gave. */
void password_queue_revoke(struct worker *w, int cluster, const char *user);
/* Applies the time limits. The janitor calls it. */
void password_queue_tick(struct worker *w, usec_t now);
/* Ends all checks of a worker that stops. */
void password_queue_stop(struct worker *w);

#endif
