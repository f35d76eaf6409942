/* The verifier for a client's login, from auth_file or by auth_query (metadata/verifiers.h). */
#ifndef TANIST_PROXY_AUTH_H
#define TANIST_PROXY_AUTH_H

struct client;

/* Worker's thread: client_auth_on_verifier follows, at once for auth_file, or if the client is still there. Where pg_authid
 * may not be read, client_auth_without_verifier follows instead for method password and for rules. */
void auth_fetch(struct client *c);
/* Worker's thread. Returns true if auth_fetch() will also set login.role. */
bool auth_tells_role(const struct client *c);

#endif
