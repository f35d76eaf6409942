/* Sessions whose role, or its name, is not what it was when they began (roles.h). Worker's thread. */
#ifndef TANIST_CLIENT_ROLE_CHANGED_H
#define TANIST_CLIENT_ROLE_CHANGED_H

#include <stdint.h>

struct client;
struct worker;

/* Binds the session to the first OID that is known of its role. At the login, none may be (0). */
void client_role_learn(struct client *c, uint32_t oid);
/* The session's role may not log in any more, or has lost its name: ends it if it is in no transaction. */
bool client_roles_end(struct client *c);
/* Ends a session whose role is not its pool's any more, also within a transaction, and returns true
 * then. The caller is about to give it a server connection, which would be another role's. */
bool client_role_replaced(struct client *c);
/* Calls client_roles_end() for all sessions of a cluster. */
void client_roles_moved(struct worker *w, int cluster);

#endif
