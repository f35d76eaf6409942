#include "hung_restore.h"

/* A restart that has failed is repeated after this time. */
static const usec_t RESTART_PAUSE = 10 * USEC_PER_SEC;

enum hung_restore_step hung_restore_next(struct hung_restore *h, const struct view_node *n,
                                         bool detached, usec_t now)
{
    if (!view_restore_hangs(n) || n->found || !view_may(n, MARK_QUORUM))
        return HUNG_RESTORE_NOTHING;
    if (h->reported_for != n->restoring_since) {
        h->reported_for = n->restoring_since;
        return HUNG_RESTORE_REPORT;
    }
    /* With the setting in force, a restart would hang in the same way, and take no connections. */
    if (n->obs.restores) {
        if (!detached || h->emptied_for == n->restoring_since)
            return HUNG_RESTORE_NOTHING;
        h->emptied_for = n->restoring_since;
        return HUNG_RESTORE_EMPTY;
    }
    if (now < h->restart_not_before)
        return HUNG_RESTORE_NOTHING;
    h->restart_not_before = now + RESTART_PAUSE;
    return HUNG_RESTORE_RESTART;
}

bool hung_restore_is_over(const struct hung_restore *h, const struct view_node *n,
                          uint32_t timeline)
{
    return h->emptied && n->obs.streaming && n->obs.timeline_received && n->timeline == timeline;
}
