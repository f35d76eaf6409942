/* Are two streams of messages the same? What may differ, and why:
 *
 * - object ids of 16384 and above in RowDescription (of tables and types) and ParameterDescription: the two clusters
 *   count them independently. They must correspond one to one for the whole round.
 * - the process id in NotificationResponse: through tanist it is that of the server that carried the NOTIFY.
 * - the position of NotificationResponse among other messages: they come when they come. Their order among themselves counts.
 * - BackendKeyData and the authentication messages of a login; in a login, of the ParameterStatus messages only
 *   the last of each parameter counts, and their order does not; in the error of a refused login, file, line and routine (tanist tries the parameters with SET).
 * - file, line and routine of 25P02 and 0A000: a server that has not got the session's statement cannot be given it in a failed
 *   transaction, or it would be another one; tanist says so in its place.
 * - file, line and routine of a cancel: tanist answers it itself for a request that waits or shares a connection.
 *   So it does with the statement_timeout of a request that has waited for a replica, as the server has not counted that time.
 * - file, line and routine of 57P01: tanist itself ends the session that pg_terminate_backend() names. A ParseComplete,
 *   BindComplete or RowDescription that the backend has not sent by then is missing, as if the signal had come earlier.
 * - in a failed transaction, the rest up to ReadyForQuery behind a 25P02 of a hidden Parse: a statement that the server has not
 *   got cannot be given to it there (tests/diff/README).
 * - in a failed transaction, the warning of an escape in a string that then turns out to be wrong (tests/diff/README).
 * - what a server still says behind a FATAL error (SAVEPOINT by EXECUTE confuses PostgreSQL 15 that much).
 * - an EXECUTE with a wrong number of values, of a statement that cannot be analysed any more, or a Bind in a failed transaction, may
 *   be told either. So may the parameters, by a Describe of such a statement, in front of the error.
 * - NoData of an EXECUTE before the error that its statement cannot be analysed any more: the server could not be given it.
 * - a READ ONLY transaction whose lasting snapshot (or cursor) is a replica's, at a statement that needs the primary, is refused
 *   with 40001. The client ends its session on both sides then.
 *
 * Everything else, every field of every message (file, line and routine of other errors too), must be equal. */
#ifndef TANIST_DIFF_COMPARE_H
#define TANIST_DIFF_COMPARE_H

#include <stdint.h>

#include "buf.h"

enum { OIDS_MAX = 4096 };

struct oids {
    int n;
    uint32_t direct[OIDS_MAX], proxied[OIDS_MAX];
    size_t at[2]; /* where the last two streams began to differ */
};

/* NULL when equal; else what kind of difference (static text, good as a signature together with its place). */
const char *compare_messages(struct oids *o, const struct buf *direct, const struct buf *proxied,
                             char *what, size_t cap);
/* compare_messages: the last of the cases above. And a name for one that is known (tests/diff/README): what SQL executes after the
 * columns of its table changed returns the new ones if it was prepared again on another server, where PostgreSQL says 0A000. */
extern const char compare_stranded[], compare_lent[], compare_new_columns[];
/* The 25P02 of a hidden Parse has skipped the statement that ends the transaction, so the sessions differ from here on. */
extern const char compare_undescribed[];
const char *compare_notes(const struct buf *direct, const struct buf *proxied);
const char *compare_hello(const struct buf *direct, const struct buf *proxied, char *what,
                          size_t cap);
/* Of two logins that were refused: severity, SQLSTATE, message, detail and hint. */
const char *compare_refusal(const struct buf *direct, const struct buf *proxied);

#endif
