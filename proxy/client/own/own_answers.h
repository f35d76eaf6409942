/* The messages that tanist itself sends to a client. Worker's thread. */
#ifndef TANIST_CLIENT_OWN_ANSWERS_H
#define TANIST_CLIENT_OWN_ANSWERS_H

#include <stdint.h>

#include "proxy/client/state/client.h"

struct errresp;
struct writer;

/* FATAL to the client, then close once it was sent. */
COLD void client_fatal(struct client *c, int code, const char *message, const char *hint);
/* The same for one that breaks the protocol. */
void client_breaks_protocol(struct client *c, const char *what);
/* ERROR, and ReadyForQuery if the client waits for it. Unsent requests of the batch are dropped. */
COLD void client_error(struct client *c, int code, const char *message, const char *hint);
/* The same, and a server may be linked: its transaction is lost. */
void client_refuse(struct client *c, int code, const char *message, const char *hint);

/* Drops a request that got an error before any of it was used: one Query, or extended messages up to Sync. */
void client_skip_request(struct client *c);
/* Drops the rest of a batch that got an error before its Sync was used. */
static inline void client_skip_to_sync(struct client *c)
{
    c->answers.skip = SKIP_TO_SYNC;
}

/* BackendKeyData: what cancels the client's statements. */
void client_write_key(const struct client *c, struct writer *w);
/* Writes a ParameterStatus with the old value of each setting that the rolled-back transaction had
 * changed. w needs REPORTS_ROOM bytes. */
void client_write_undone(struct client *c, struct writer *w);
void client_say_undone(struct client *c);
/* ReadyForQuery with the state that the client believes in. */
void client_send_ready(struct client *c);

/* ReadyForQuery with the status that the transaction is about to get. */
void client_say_ready(struct client *c, enum tx_status status);

/* Sends the waiting notifications at once, and raises the session's minimum LSN. Only outside of a transaction. */
void client_send_notes(struct client *c);

/* Ends a login, because the server's login has failed with e. */
COLD void client_refuse_login(struct client *c, const struct err *e);

/* A message of ours: an error or a notice; one without a body, by its type; CommandComplete. */
COLD void client_say(struct client *c, const struct errresp *e);
void client_say_empty(struct client *c, uint8_t type);
void client_say_done(struct client *c, const char *tag);
void client_say_no_parameters(struct client *c); /* ParameterDescription */
/* Its commit may be done or not. */
void client_say_in_doubt(struct client *c);
/* These end the session in place of client_say_in_doubt and of client_lost_transaction. */
COLD void client_disconnect_in_doubt(struct client *c);
COLD void client_disconnect_lost(struct client *c);
extern const struct errresp client_lost_transaction;
/* Sends an ErrorResponse, and aborts the open transaction as an error of PostgreSQL does. No server
 * may have a part of the batch. */
COLD void client_raise(struct client *c, int code, const char *message, const char *hint);
/* Sends an ErrorResponse and nothing else. The transaction must be over or have failed, or the
 * caller must make it fail. */
void client_say_error(struct client *c, int code, const char *message, const char *hint);
/* Ends a batch that tanist has answered in place of a lost server, and wakes the client. If the
 * batch's Sync is still to come, the messages up to it are skipped if `failed`, and otherwise
 * routed anew. */
void client_answered(struct client *c, bool failed);

#endif
