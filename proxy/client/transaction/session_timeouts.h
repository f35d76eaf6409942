/* The session's time limits, where a server cannot apply them: the transaction has no backend, that
 * began later than the client believes or does not see the lent reads, or a statement waits within
 * tanist. Worker's thread. */
#ifndef TANIST_CLIENT_SESSION_TIMEOUTS_H
#define TANIST_CLIENT_SESSION_TIMEOUTS_H

#include "proxy/core/poolpolicy.h"
#include "proxy/core/session/txlimits.h"

struct client;

/* Returns the limits that the session had when its transaction began. */
struct txlimits session_timeouts_of(const struct client *c);

/* Returns the statement_timeout of the next statement, or 0 if the timeout is off, unknown, or not running now. */
usec_t session_timeouts_statement(const struct client *c);

/* Adjusts the start of statement_timeout before the batch runs on another server. The time of its gate on the primary
 * counts, because a single server would have waited for the same locks. A discarded run on a replica does not count. */
void session_timeouts_go_on(struct client *c);
/* Returns POOLPOLICY_OVER_IDLE_TRANSACTION, POOLPOLICY_OVER_TRANSACTION or POOLPOLICY_OVER_NONE. */
enum poolpolicy_over session_timeouts_judge(const struct client *c, usec_t now);

#endif
