/* A session without a server that must still answer: its transaction was lost with its server and stays failed until the
 * client ends it, as PostgreSQL's own failed transactions do; or an error was answered and everything up to Sync is skipped.
 * Source: protocol chapter, "Extended Query" (error recovery). */
#ifndef TANIST_CLIENT_FAILED_TRANSACTION_H
#define TANIST_CLIENT_FAILED_TRANSACTION_H

#include "proxy/client/state/step.h"

struct client;
struct frame;

/* Answers or drops f, the message at the head of the view. For PHASE_LOST, and while client.answers.skip is set. */
struct step client_lost_request(struct client *c, const struct frame *f);

/* Ends the lost transaction, and begins the next one if `chains` is set. Returns false if the
 * client was closed for lack of memory. */
bool client_end_lost(struct client *c, bool chains);

#endif
