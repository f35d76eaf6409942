/* A client's part in the rule that a backend passes on only with proof or with a reset
 * (session/backend_proof.h), and in the handling of code that the catalog lacks (session/new_code.h).
 * Worker's thread. */
#ifndef TANIST_CLIENT_CHANGED_CODE_H
#define TANIST_CLIENT_CHANGED_CODE_H

#include "replication/base/attrs.h"
#include "fresh_reads.h"

struct client;

/* Takes in a newly linked connection. Returns true if the batch is tentative, and so must be sent
 * unconfirmed. can_repeat: unconfirmed.h allows that. */
bool changed_code_link(struct client *c, bool can_repeat) MUST_CHECK;
/* The same for a read that was sent behind those of other clients. */
bool changed_code_follow(struct client *c) MUST_CHECK;
/* Returns the verdict on an unconfirmed read, whose other checks have given `so_far`. */
enum confirmation changed_code_confirm(struct client *c, enum confirmation so_far);

/* Takes in the end of a transaction. Returns true if the backend must be asked about its code. */
bool changed_code_ends(struct client *c);
/* Asks the backend all that must be known before the client gets ReadyForQuery. */
void changed_code_query_state(struct client *c);
/* Sends the error of a statement that has run new code on a replica, if there is one. */
void changed_code_report(struct client *c);
/* Releases the connection of an idle client that has waited for the next catalog. */
void changed_code_tick(struct client *c);

#endif
