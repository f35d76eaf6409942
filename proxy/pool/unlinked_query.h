/* tanist's own queries on a server connection that no client has. Worker's thread. */
#ifndef TANIST_POOL_UNLINKED_QUERY_H
#define TANIST_POOL_UNLINKED_QUERY_H

#include "internal.h"

/* Sends a Query with at_once on an unlinked connection that is idle or being released. The connection
 * is released to its pool afterwards, or closed. It is never closed within this call. */
void unlinked_query_send(struct server *s, const struct internal *query, const char *sql);

#endif
