/* Tries whether tanist could act on a node now. A failover logs in anew, while probes keep a session
 * that outlives its password, its line in pg_hba.conf and the node's last free connection.
 * Manager's loop only. */
#ifndef TANIST_ACCESS_CHECK_H
#define TANIST_ACCESS_CHECK_H

#include "query.h"

struct cluster;

/* Logs in to each replica that is due, and keeps the result in its struct node_access. */
void access_check_tick(struct manager *m, struct cluster *c);

/* Returns a query that needs a new session on the node. Its one value is true if the monitoring role
 * may change the settings that a failover changes. It borrows the node's name. */
struct query_spec access_check_query(const struct cluster *c, int node);
/* Returns that value. */
bool access_check_has_rights(const struct query_result *r);

#endif
