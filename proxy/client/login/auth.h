/* The verifiers of roles. The manager's thread runs auth_query after each login has begun, because
 * a SCRAM exchange with an outdated salt cannot be repeated. An earlier result is used only while
 * the primary does not answer. */
#ifndef TANIST_PROXY_AUTH_H
#define TANIST_PROXY_AUTH_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/err.h"

struct auth_store;
struct client;
struct proxy;
struct worker;

struct auth_store *auth_new(struct proxy *p);
void auth_free(struct auth_store *a);
/* Manager's thread, after a reload: a query that the new method does not need is no longer shown as failing. */
void auth_reloaded(struct auth_store *a);

/* Worker's thread: client_auth_on_verifier follows, at once for auth_file, or if the client is still there. Where pg_authid
 * may not be read, client_auth_without_verifier follows instead for method password and for rules. */
void auth_fetch(struct client *c, int cluster);
/* Worker's thread. Returns true if auth_fetch() will also set login.role. */
bool auth_tells_role(const struct client *c);

#endif
