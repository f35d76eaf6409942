/* The answers that a lost server owed its client. tanist can give those of a COMMIT or ROLLBACK
 * itself, once it knows the outcome. Worker's thread. */
#ifndef TANIST_CLIENT_OWED_ANSWERS_H
#define TANIST_CLIENT_OWED_ANSWERS_H

#include "proxy/core/commit/loss.h"

struct client;
struct doubt_owed;
struct server;

/* Records in the kept request what s has not answered, if it has got a part of the client's batch. */
void owed_answers_note(struct client *c, const struct server *s);

/* Returns how much of that the client would see. */
enum loss_owes owed_answers_of(const struct doubt_owed *o);

/* Sends the answers up to ReadyForQuery, as those of a command without rows. They must not be
 * OWES_MORE. tag is that of its CommandComplete, or NULL if the client has that already. */
void owed_answers_send(struct client *c, const struct doubt_owed *o, const char *tag);

#endif
