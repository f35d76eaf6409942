/* The reset of a backend for which only a proof is missing (backend_proof.h). Worker's thread.
 *
 * It goes in the packet of the session's request, and takes two prepared statements: RESET ALL, and
 * one that restores the session's settings and role, and looks for other state (leftovers.h). A Sync
 * commits them, so that no rollback of the request brings the other session's settings back.
 *
 * A Sync also ends the skipping after an error, so a guard keeps the request from running if the reset
 * has failed. The unnamed statement is made empty twice: with a parameter before the reset, and
 * without one behind it. A Bind without values follows the Sync, and fails unless the server got to
 * the second. */
#ifndef TANIST_SESSION_QUICK_RESET_H
#define TANIST_SESSION_QUICK_RESET_H

#include "replication/base/attrs.h"

struct server;
struct session;

enum quick_reset { QUICK_RESET_SENT = 1, QUICK_RESET_UNFIT, QUICK_RESET_NO_MEMORY };

/* Sends it to the newly linked connection as pipelined setup. That must have the session user of
 * its login. With QUICK_RESET_UNFIT nothing was sent, because the connection or the session needs
 * more than those two statements. */
enum quick_reset quick_reset_send(struct session *ss) MUST_CHECK;
/* Returns true if the next answer is that of such a reset, and so has a ReadyForQuery of its own. */
bool quick_reset_is_next(const struct server *s);

#endif
