/* The answers that a lost server owed its client. tanist can synthesize the answers of a COMMIT or
 * ROLLBACK itself, once it knows the outcome. Worker's thread. */
#ifndef TANIST_CLIENT_OWED_ANSWERS_H
#define TANIST_CLIENT_OWED_ANSWERS_H

#include "proxy/core/commit/loss.h"

struct client;
struct doubt_owed;
struct server;

/* Records which messages of the client's present request the server s has not answered. The record
 * goes with the copy of the request that is kept for recovery. Does nothing if s has received no
 * part of the request. */
void owed_answers_note(struct client *c, const struct server *s);

/* Returns which of the recorded answers the client is waiting for. */
enum loss_owes owed_answers_of(const struct doubt_owed *o);

/* Sends the recorded answers up to ReadyForQuery, as for a command without rows. They must not be
 * OWES_MORE. tag is the tag of CommandComplete, or NULL if the client has received that message. */
void owed_answers_send(struct client *c, const struct doubt_owed *o, const char *tag);

#endif
