/* BEGIN is answered at once and sent with the first statement, which tells where the transaction
 * goes. Until then it has no server, so nothing of it can be lost. Worker's thread. */
#ifndef TANIST_CLIENT_DEFERRED_BEGIN_H
#define TANIST_CLIENT_DEFERRED_BEGIN_H

#include <stdbool.h>
#include <stddef.h>

struct client;

/* Answers the inspected batch, the first `end` bytes of the view, if it is a lone BEGIN, or a lone SET TRANSACTION, COMMIT or
 * ROLLBACK of a transaction that has no server. True: it was answered. */
bool client_begin_answers(struct client *c, size_t end);

#endif
