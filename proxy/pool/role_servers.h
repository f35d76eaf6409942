/* The server connections that may be irreplaceable, because the pool's key expires or was changed.
 * role_spares() of group_role.h keeps them open. Worker's thread.
 *
 * A password that only a node can judge may expire unseen. So a connection is closed for its age
 * only after another login has just succeeded. A password in clear, such as a cloud's token, also
 * gets a reserve: one connection to the primary for each client, up to pool_size. */
#ifndef TANIST_POOL_ROLE_SERVERS_H
#define TANIST_POOL_ROLE_SERVERS_H

#include "replication/base/clock.h"

struct pool;

/* Returns true if the pool has no more connections than its reserve, so that none is closed as idle. */
bool role_servers_are_reserve(const struct pool *p);

/* Returns the size up to which the pool is to open one more connection now, for its reserve or to
 * test its key; 0 if it needs none. The janitor calls this once a tick. */
int role_servers_wanted(struct pool *p, usec_t now);

/* Records that the key was tested, or cannot be. Old connections are closed for a moment then. */
void role_servers_tested(struct pool *p, usec_t now);

/* While the key is refused, shows that in the status, and refuses a waiting client that none of the
 * remaining connections suits. The janitor calls this once a tick. */
void role_servers_tick(struct pool *p, usec_t now);

#endif
