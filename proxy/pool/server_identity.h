/* Verifies, once for each server connection, that it leads to the server that the manager observes. Worker's thread. */
#ifndef TANIST_POOL_SERVER_IDENTITY_H
#define TANIST_POOL_SERVER_IDENTITY_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct server;

enum server_identity {
    IDENTITY_NOT_ASKED = 0,
    /* The query was sent, and the server has not identified itself yet. */
    IDENTITY_UNCONFIRMED,
    IDENTITY_CONFIRMED,
    IDENTITY_OTHER,
};

/* Sends the query. Call it at the first ReadyForQuery of the login. */
void server_identity_ask(struct server *s);
/* Takes the DataRow of the answer. */
void server_identity_row(struct server *s, const uint8_t *body, size_t n);
/* Returns true if e says that the role may not run the query. The connection is used unverified then, with a warning. */
bool server_identity_denied(struct server *s, const struct err *e);
/* Returns true if the node of s has moved to another server, or was restarted, since s was opened. */
bool server_replaced(const struct server *s);

#endif
