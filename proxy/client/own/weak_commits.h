/* Commits with synchronous_commit below `on` in quorum mode: counted or refused (failover.weak_commits). Worker's thread.
 * Callers look first whether worker->weak says that it matters. */
#ifndef TANIST_CLIENT_WEAK_COMMITS_H
#define TANIST_CLIENT_WEAK_COMMITS_H

#include <stdint.h>

struct client;
struct config;

/* enum repl_weak, or 0: nothing is to be done. */
int client_weak_policy(const struct config *conf);
/* The batch was looked at, as far as it came: it lowers synchronous_commit, or writes with it being low. True: it was
 * refused, and nothing more of it is to be sent. */
bool client_weak_refuses(struct client *c);
/* The batch is over, and status is the transaction's now; before the batch is forgotten. */
void client_weak_settle(struct client *c, uint8_t status);

#endif
