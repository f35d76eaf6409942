/* The verifier that stands in for a missing one, so that an unknown user gets the same exchange as a known one. Like PostgreSQL's,
 * it is of the kind that a new role would get, and its salt outlasts a restart. */
#ifndef TANIST_CLIENT_MOCK_VERIFIER_H
#define TANIST_CLIENT_MOCK_VERIFIER_H

#include "proxy/wire/scram.h"

struct client;
struct mock_verifiers;

/* Returns NULL without memory. */
struct mock_verifiers *mock_verifiers_new(void);
/* After the manager was closed. NULL is fine. */
void mock_verifiers_free(struct mock_verifiers *m);

/* Worker's thread, like the next. Writes an md5 hash or a SCRAM verifier for the client's user that no known password fits.
 * False: OpenSSL refused. */
bool mock_verifier_text(const struct client *c, char text[SCRAM_VERIFIER_TEXT_MAX]) MUST_CHECK;
/* The SCRAM verifier, whatever kind mock_verifier_text() would choose. Returns 0 or ERR_STATE. */
int mock_verifier_scram(const struct client *c, struct scram_verifier *out) MUST_CHECK;
/* Returns a real verifier with that salt for a password in auth_file, borrowed until the next call.
 * Returns NULL if no password can match. */
const char *mock_verifier_of_password(const struct client *c, const char *secret);

#endif
