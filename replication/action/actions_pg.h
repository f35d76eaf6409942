/* The effect port over SQL (and a hook for what SQL cannot do). Each action has a connection of its own, so that a node
 * that hangs delays nobody else; one that ends well leaves it to the next for a moment. Manager's loop only. */
#ifndef TANIST_ACTIONS_PG_H
#define TANIST_ACTIONS_PG_H

#include <uv.h>

#include "actions.h"

/* By this query a fence knows the connections that listen for notifications, and waits for them. */
#define ACTIONS_LISTENER_POLL "SELECT pg_catalog.txid_current_snapshot() AS notified_until"

/* Returns owned (freed by its close), or NULL without memory. */
struct actions *actions_pg_new(uv_loop_t *loop, const struct clock *clock);

struct actions_restart {
    const char *bindir, *datadir;
    /* archive_mode is on, so WAL that is not archived yet must be kept. */
    bool archives;
    /* After this time the shutdown ends the walsenders whose pids are not in `physical`; 0: never. */
    usec_t consumer_wait;
    const char *physical;
};

/* Writes the statement that makes a server restart itself as a replica. Returns 0 or ERR_LIMIT. */
int actions_demote_sql(const struct actions_restart *how, char *out, size_t cap) MUST_CHECK;

#endif
