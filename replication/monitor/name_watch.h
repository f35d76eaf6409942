/* The lookups of one section with discover = on, and the addresses that they have brought. Manager's loop only.
 *
 * Heap object owned by a cluster, which makes nodes of the addresses (cluster_discover.h). */
#ifndef TANIST_NAME_WATCH_H
#define TANIST_NAME_WATCH_H

#include <uv.h>

#include "replication/conf/repl_conf.h"
#include "replication/core/decide/discovery.h"
#include "replication/pg/resolver.h"

struct name_watch_events {
    /* A lookup has ended. */
    void (*on_lookup)(void *arg);
    void (*on_closed)(void *arg);
    void *arg;
};

struct name_watch {
    struct node_conf conf;
    struct discovery discovery;
    const struct clock *clock;
    struct name_watch_events events;
    struct resolver resolver;
    usec_t lookup_started_at;
    /* Until when the first lookup is waited for; 0: it has ended. */
    usec_t awaited_until;
    bool failure_logged;
};

/* Returns owned. The first lookup begins with the first tick. */
struct name_watch *name_watch_new(uv_loop_t *loop, const struct clock *clock,
                                  const struct node_conf *conf,
                                  const struct name_watch_events *events);
/* Takes new settings of the same section. The addresses of a former host name leave like any that an answer lacks. */
void name_watch_configure(struct name_watch *w, const struct node_conf *conf);
/* Starts a lookup if one is due. Returns true while the first one is waited for. */
bool name_watch_tick(struct name_watch *w);
/* Fills in the settings of the found node with this name. Returns false if it is not of this section. */
bool name_watch_node_conf(const struct name_watch *w, const char *node, struct node_conf *out);
/* Takes the name of a drained node that the cluster does not have. If it is of this section, it will be made, and be drained. */
void name_watch_drained(struct name_watch *w, const char *node);
/* Frees w in a later loop iteration, and calls events.on_closed then. */
void name_watch_close(struct name_watch *w);

#endif
