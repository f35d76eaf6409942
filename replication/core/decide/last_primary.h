/* Which node was the primary last, after a start without the journal that has found none. Pure.
 *
 * The answer is for people: nothing is started or promoted by it. */
#ifndef TANIST_CORE_LAST_PRIMARY_H
#define TANIST_CORE_LAST_PRIMARY_H

#include "replication/base/str.h"
#include "replication/core/observe/view.h"

/* What node_command has read in the data directory of a node that does not answer. */
struct last_primary_disk {
    /* ROLE_UNKNOWN: nothing was read. */
    enum topo_role role;
    uint32_t timeline;
};

enum last_primary_evidence {
    LAST_PRIMARY_UNKNOWN = 0,
    /* Its data directory is that of a primary, and no node has a newer timeline. */
    LAST_PRIMARY_BY_DISK,
    /* The replicas on the newest timeline lead to it by their primary_conninfo. */
    LAST_PRIMARY_BY_REPLICAS,
    LAST_PRIMARY_NR
};

struct last_primary {
    enum last_primary_evidence evidence;
    /* -1 without evidence. */
    int node;
    /* A node of which nothing is known, so that it may have been promoted later; or -1. */
    int doubt;
};

/* `disks` has an element for each node of the view, or is NULL. */
struct last_primary last_primary_find(const struct view *v, const struct last_primary_disk *disks);
/* Appends a sentence with the evidence, and with what to do. */
void last_primary_text(const struct view *v, const struct last_primary *l, struct strbuf *out);

#endif
