/* A primary that was shut down cleanly may be restarting, as during an upgrade of its package. It keeps what a failover would lose
 * (core/decide/unreplicated.h), so in that case the failover waits for a moment. Manager's loop only. */
#ifndef TANIST_CLUSTER_CLEAN_STOP_H
#define TANIST_CLUSTER_CLEAN_STOP_H

#include "replication/core/decide/unreplicated.h"

struct cluster;

/* The present stop of the primary. Part of struct cluster; zeroed while there is none. */
struct cluster_clean_stop {
    /* When the server ended the probe's session. */
    usec_t began_at;
    /* When a failover was first due; 0: not yet. */
    usec_t due_at;
    /* The search of a replica's catalogs for unlogged tables. */
    enum { CLEAN_STOP_UNSEARCHED = 0, CLEAN_STOP_SEARCHING, CLEAN_STOP_SEARCHED } search;
    struct unreplicated_tables tables;
    bool logged;
};

/* Notices such a stop, and starts the search. Call it before each decision. */
void cluster_clean_stop_watch(struct cluster *c);
/* Returns true if the failover to `next`, which is due now, shall wait. */
bool cluster_clean_stop_defers(struct cluster *c, int next);

#endif
