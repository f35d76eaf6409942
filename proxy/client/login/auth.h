/* Who clients are: verifiers of roles, fetched from the nodes by auth_query on the manager's thread, and cached
 * (auth_cache_ttl) until a role changes; each worker has copies of the last ones. Whoever does not fit a cached one is judged by
 * a fresh one. */
#ifndef TANIST_PROXY_AUTH_H
#define TANIST_PROXY_AUTH_H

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

/* Worker's thread: client_auth_on_verifier follows, at once if the worker knows it, or if the client is still there. Where pg_authid
 * may not be read, client_auth_without_verifier follows instead for method password and for rules. */
void auth_fetch(struct client *c, int cluster);
/* The same for a client whose password did not fit: the verifier is read after the client connected. Such queries are rate-limited
 * for each user, so the answer may take a moment. */
void auth_fetch_fresh(struct client *c, int cluster);
/* Worker's thread: a node refuses what the cached verifier or verdict of this user gives; ask again next time. */
void auth_forget(struct worker *w, int cluster, const char *user);

#endif
