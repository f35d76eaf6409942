/* tanist answers BEGIN itself. A transaction that lends all of its reads begins on the primary
 * first, so that now() is right whatever comes. Any other takes its BEGIN along with its first
 * statement, and has no server until then. Worker's thread.
 *
 * Taking the BEGIN along saves a round trip. A READ ONLY transaction cannot do that, because a
 * backend's now() cannot be set back to before a lent read. */
#ifndef TANIST_CLIENT_DEFERRED_BEGIN_H
#define TANIST_CLIENT_DEFERRED_BEGIN_H

#include <stddef.h>

struct client;

/* Answers the inspected batch, the first `end` bytes of the view, if it is a lone BEGIN, or a lone
 * SET TRANSACTION, COMMIT or ROLLBACK of a transaction that has run nothing on a backend. It also
 * answers a BEGIN in front of a read that may be lent. Returns the number of bytes answered. */
size_t client_begin_answers(struct client *c, size_t end);

#endif
