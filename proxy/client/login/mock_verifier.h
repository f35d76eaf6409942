/* The verifier that stands in for a missing one, so that an unknown user gets the same exchange as a known one. Like PostgreSQL's,
 * it is of the kind that a new role would get, and its salt outlasts a restart. */
#ifndef TANIST_CLIENT_MOCK_VERIFIER_H
#define TANIST_CLIENT_MOCK_VERIFIER_H

#include <stdbool.h>

#include "proxy/wire/scram.h"

struct client;
struct mock_verifiers;
struct proxy;

/* Returns NULL without memory. */
struct mock_verifiers *mock_verifiers_new(void);
/* After the manager was closed. NULL is fine. */
void mock_verifiers_free(struct mock_verifiers *m);

/* Manager's thread, before each auth_query: reads the cluster's password_encryption and scram_iterations now and then. Queries are
 * answered in order, so the values are there when auth_query is answered. */
void mock_verifier_refresh(struct proxy *p, int cluster);

/* Worker's thread, like the next. Writes an md5 hash or a SCRAM verifier for the client's user that no known password fits.
 * False: OpenSSL refused. */
bool mock_verifier_text(const struct client *c, char text[SCRAM_VERIFIER_TEXT_MAX]) MUST_CHECK;
/* The SCRAM verifier, whatever kind mock_verifier_text() would choose. Returns 0 or ERR_STATE. */
int mock_verifier_scram(const struct client *c, struct scram_verifier *out) MUST_CHECK;

#endif
