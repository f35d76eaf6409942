/* What code that the catalog lacked may have left on a backend besides settings. Worker's thread.
 *
 * The reset for want of a proof (backend_proof.h) releases advisory locks. It fails if it finds a
 * temporary object, a cursor or a channel, and the connection is then closed. Each of these checks
 * reads only the backend's own state. State that no query shows ends with the backends, once the
 * catalog has the code (catalog_gains_pins). */
#ifndef TANIST_SESSION_LEFTOVERS_H
#define TANIST_SESSION_LEFTOVERS_H

#include "replication/base/str.h"

struct err;
struct session;

/* Adds the checks to the list of a SELECT, which must have a column already. The connection must be
 * newly linked. */
void leftovers_add_checks(const struct session *ss, struct strbuf *sql);
/* Takes in an error of the session's setup. After a failed check the catalog is loaded again. */
void leftovers_on_error(const struct session *ss, const struct err *e);

#endif
