/* Synchronous replication as the primary itself reports it: which standbys confirm commits, and
 * whether commits wait in vain. Pure.
 *
 * It reads synchronous_standby_names and pg_stat_replication, so it also holds on a member that
 * is not the leader, and where Patroni or an operator has set the names. Source: syncrep.c and
 * syncrep_gram.y of PostgreSQL. */
#ifndef TANIST_CORE_SYNC_STANDBYS_H
#define TANIST_CORE_SYNC_STANDBYS_H

#include "replication/core/observe/view.h"

enum sync_role {
    SYNC_ASYNC = 0,
    /* Named in a FIRST list, behind those that confirm. */
    SYNC_POTENTIAL,
    SYNC_SYNC,
    SYNC_QUORUM
};

struct sync_standbys {
    /* Confirmations that a commit needs; 0: none, or the setting is not understood. */
    int needed;
    /* Streaming standbys that may confirm. */
    int present;
    /* The position that `needed` of them have confirmed; 0 if too few are present. */
    lsn_t confirmed;
    /* By the index of the peer. */
    enum sync_role roles[TOPO_NODES_MAX];
};

/* Applies the setting `names` to a primary's walsenders. With `apply`, a standby confirms what it
 * has replayed (remote_apply), else what it has flushed. */
void sync_standbys_of(const char *names, const struct observe_peers *peers, bool apply,
                      struct sync_standbys *out);

/* Returns true if the setting has `*`, or is an ANY list with this application name. */
bool sync_standbys_admits(const char *names, const char *application_name);

/* Bit i: node i of the view. A node is in none of them if it cannot be told from another. */
struct sync_nodes {
    uint64_t sync, quorum, async;
};

/* Sorts the nodes by their part in the commits of `primary` (a node of the view, or -1). A
 * walsender belongs to the node whose name it has, or whose quorum name under `secret`, or else
 * to the only other node at its address. */
struct sync_nodes sync_nodes_of(const struct view *v, int primary, uint64_t secret);

/* What sync_commits_wait() remembers between probes. Zeroed at first. */
struct sync_progress {
    lsn_t confirmed;
    /* Since when WAL beyond `confirmed` waits; 0: none does. */
    usec_t behind_since;
};

/* Returns true if a commit with the server's default synchronous_commit would wait: too few
 * standbys stream, or they have confirmed nothing for `stall` although WAL waits. One probe without
 * progress is enough if their nodes say that they do not stream. `primary` is a node of the view,
 * or -1, and `secret` is as above. May be called any number of times between probes. */
bool sync_commits_wait(struct sync_progress *p, const struct view *v, int primary, uint64_t secret,
                       usec_t stall);

#endif
