/* What the primary's walsenders show of the replicas that have a quorum name. Pure.
 *
 * Only progress is evidence. The walsender of a replica that has lost power stays until wal_sender_timeout, also beside the next one
 * of that replica. A copy of a replica has its primary_conninfo, and so streams under its name: it is a namesake. */
#ifndef TANIST_CORE_QUORUM_SENDERS_H
#define TANIST_CORE_QUORUM_SENDERS_H

#include "replication/core/observe/view.h"

/* The streaming walsenders under one node's name, over the probes of one primary. Zeroed at first. */
struct quorum_senders {
    int n;
    /* The two highest positions that they have flushed. */
    lsn_t highest, second;
    /* The first probe since which WAL has waited for them in vain; 0: none waits. */
    usec_t stalled_since;
    /* They have been seen to advance, or to have all WAL. */
    bool responsive;
    /* How many probes have seen them advance while the node itself received nothing. */
    int advances_alone;
    bool has_namesake;
};

/* Returns the most advanced walsender that streams under this application name (borrowed), or NULL. */
const struct observe_peer *quorum_senders_find(const struct observe_peers *peers, const char *name);

/* Takes in the last probe of `primary`, whose walsenders v must have, for the node with this application name. It may be called any
 * number of times between two probes. */
void quorum_senders_update(struct quorum_senders *s, const struct view *v, int primary, int node,
                           const char *name);

/* Returns true if WAL has waited for the walsenders for `limit`, as of the last probe of the primary. */
bool quorum_senders_are_silent(const struct quorum_senders *s, const struct view_node *primary,
                               usec_t limit);

#endif
