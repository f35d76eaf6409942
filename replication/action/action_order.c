#include "action_order.h"

#include <string.h>

#include "replication/base/bug.h"

/* The first key guards primary_conninfo and synchronous_standby_names, and the second one default_transaction_read_only. */
static const int64_t REPLICATION_KEY = 7308604759847526, FENCE_KEY = 7308604759847529;

int64_t action_order_key(const struct action *a)
{
    if (a->kind == FX_FENCE || a->kind == FX_UNFENCE || a->kind == FX_UNFENCE_NEW)
        return FENCE_KEY;
    const bool sets_names = a->kind == FX_SET_SYNC || (a->kind == FX_PROMOTE && a->counted);
    const bool sets_conninfo =
        a->kind == FX_REPOINT || a->kind == FX_STOP_RECEIVER || a->kind == FX_RAISE_TLS;
    return sets_names || sets_conninfo ? REPLICATION_KEY : 0;
}

bool action_order_cancels(const struct action *later, const struct action *earlier)
{
    BUG_ON(later == earlier);
    if (strcmp(later->cluster, earlier->cluster) != 0 ||
        strcmp(later->node.name, earlier->node.name) != 0)
        return false;
    /* A slot is the first half of a repointing. */
    if (earlier->kind == FX_CREATE_SLOT)
        return later->kind == FX_STOP_RECEIVER;
    return action_order_key(later) && action_order_key(later) == action_order_key(earlier);
}
