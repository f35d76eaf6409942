#include "unreplayed.h"

#include <string.h>

#include "history.h"
#include "history_change.h"
#include "replication/base/bug.h"

enum { WAL_PAGE = 8192, WAL_PAGE_HEADER_MAX = 40 };

lsn_t unreplayed_protect(struct decide_memory *m, const struct view *v, int promoted,
                         lsn_t received)
{
    BUG_ON(promoted < 0 || promoted >= v->n_nodes);
    const lsn_t fork = history_shared(v, promoted, m->timeline);
    /* A walsender splits a record only between two pages. Source: XLogSendPhysical in walsender.c. */
    if (!fork || fork >= received || received % WAL_PAGE <= WAL_PAGE_HEADER_MAX)
        return 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const bool has_more = strcmp(n->name, m->writer) == 0 ||
                              (n->timeline == m->timeline && n->obs.replay_lsn > fork);
        if (i != promoted && has_more && !n->found)
            history_mark_diverged(m, n->name, view_position(v, i));
    }
    return fork;
}
