/* A client's side of pool/stuck.h: the operations `use` and `blocked` of its lease.
 *
 * A lock on a replica is released only by replay, which may stand still for long after the primary
 * has released it. So a read that waits for one runs again on the primary. Worker's thread. */
#ifndef TANIST_CLIENT_STALLS_H
#define TANIST_CLIENT_STALLS_H

#include "proxy/core/poolpolicy.h"

struct lease;

/* Returns what the client does with its linked server connection. */
struct poolpolicy_use stalls_use(const struct lease *l);

/* Takes in that the client's running request waits for a lock, or for a replay that its own
 * transaction blocks. It may release the connection. */
void stalls_on_blocked(struct lease *l);

#endif
