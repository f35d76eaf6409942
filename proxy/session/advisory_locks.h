/* Session-level advisory locks within an open transaction. Runs on the session's worker.
 *
 * A rollback does not release such a lock, so it pins the session from the batch that took it. Otherwise a lost server would cost the
 * client only its transaction, and it would go on believing that it holds the lock. The server is asked, because an attempt may fail.
 * The query of the session's state at the transaction's end has the last word. */
#ifndef TANIST_SESSION_ADVISORY_LOCKS_H
#define TANIST_SESSION_ADVISORY_LOCKS_H

#include <stdint.h>

#include "replication/base/attrs.h"

struct session;

/* Returns true if the batch that ends with this status may have taken or released a lock, and its transaction stays open. */
bool advisory_locks_changed(const struct session *ss, uint8_t status);

/* Pins or unpins the session if that is so. Returns true if session_over follows; else the caller ends the batch. */
bool advisory_locks_settle(struct session *ss) MUST_CHECK;

#endif
