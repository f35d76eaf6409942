/* A login's requests to the login cache (metadata/login_cache.h). Worker's thread. */
#ifndef TANIST_CLIENT_LOOKUPS_H
#define TANIST_CLIENT_LOOKUPS_H

#include "proxy/metadata/login_cache.h"

struct client;
struct worker;

/* Returns a request about a name in the cluster of a client that is logging in. */
struct login_request lookups_request(const struct client *c, enum login_kind kind,
                                     const char *name);
/* Sends a request, whose `done` is set. Without memory it closes the client and returns false. */
bool lookups_send(struct client *c, const struct login_request *r);

/* Returns a value for a client in CLIENT_RULES, borrowed until its login ends. Otherwise either e has
 * the failure, or e->code is 0 and the client waits or is closed. */
const struct login_value *lookups_get(struct client *c, enum login_kind kind, const char *name,
                                      struct err *e);
/* Frees what lookups_get() has kept for a login. */
void lookups_end(struct client *c);

/* Makes a client in CLIENT_RULES wait for an answer, or for the rules of its cluster. */
void lookups_wait(struct client *c);
/* Wakes those clients. This is metadata_ops.on_rules. */
void lookups_wake(struct worker *w, int cluster);

#endif
