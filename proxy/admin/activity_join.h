/* Makes SHOW ACTIVITY of the members' clients and the nodes' backends, which the node's name and the
 * process id connect. Not pure (malloc); any thread.
 *
 * The two were listed some milliseconds apart. A short statement may therefore show the wait of its
 * connection's next client, but a client that waits or blocks for longer is in both lists. */
#ifndef TANIST_PROXY_ADMIN_ACTIVITY_JOIN_H
#define TANIST_PROXY_ADMIN_ACTIVITY_JOIN_H

#include "replication/base/attrs.h"
#include "activity_clients.h"

/* `clients` has this first column, which is NULL without etcd. */
#define ACTIVITY_JOIN_CLIENTS "member", ACTIVITY_CLIENTS_COLUMNS

/* `backends` has the node, and then the columns of queries/activity.sql. */
#define ACTIVITY_JOIN_BACKENDS                                                            \
    "cluster", "node", "pid", "involved", "waits_for", "blockers", "blocks", "blocks_ms", \
        "database", "user", "application_name", "addr", "port", "state", "age_ms",        \
        "transaction_ms", "query"

/* Returns the answer (owned), or NULL without memory. Who blocks most comes first, then the oldest.
 * A backend that no client has is listed if it waits for a lock, or another one waits for it. */
struct table *activity_join(const struct table *clients, const struct table *backends) MUST_CHECK;

#endif
