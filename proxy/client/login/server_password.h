/* The client's side of a login whose password a node checks (pool/password_check.h). Worker's thread. */
#ifndef TANIST_CLIENT_SERVER_PASSWORD_H
#define TANIST_CLIENT_SERVER_PASSWORD_H

#include "replication/base/str.h"

struct client;

/* Asks the client for its password in clear, or refuses it if its connection is not fit for that. */
void server_password_begin(struct client *c);
/* The answer has come, and failure_delay_admits() has admitted it. The login goes on, or is refused, when the result is there. */
void server_password_check(struct client *c, struct slice password);

#endif
