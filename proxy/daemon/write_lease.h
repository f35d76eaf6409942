/* The write lease for the primary (replication/publish/publish.h), as a worker's clients see it. While there is none they wait where they are:
 * for a server, with the next statement of a transaction, or for the answer to the last one. What has waited for client_hold counts
 * as lost, together with its server. Replicas go on. A member that is cut off closes all its sessions of that cluster. Worker's thread. */
#ifndef TANIST_PROXY_WRITE_LEASE_H
#define TANIST_PROXY_WRITE_LEASE_H

#include "replication/base/clock.h"

struct worker;

/* From the janitor: who waits goes on when the write lease is back, and is closed if this member is cut off. */
void write_lease_tick(struct worker *w, int cluster, usec_t now);

#endif
