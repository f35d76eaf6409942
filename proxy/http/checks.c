#include "checks.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

enum check_kind check_kind_of(const char *name)
{
    static const struct {
        const char *name;
        enum check_kind kind;
    } names[] = {
        {"primary", CHECK_PRIMARY},
        {"leader", CHECK_PRIMARY},
        {"master", CHECK_PRIMARY},
        {"read-write", CHECK_PRIMARY},
        {"replica", CHECK_REPLICA},
        {"read-only", CHECK_READ_ONLY},
        {"health", CHECK_HEALTH},
        {"sync", CHECK_SYNC},
        {"synchronous", CHECK_SYNC},
        {"quorum", CHECK_QUORUM},
        {"async", CHECK_ASYNC},
        {"asynchronous", CHECK_ASYNC},
        {"read-only-sync", CHECK_READ_ONLY_SYNC},
        {"read-only-synchronous", CHECK_READ_ONLY_SYNC},
        {"read-only-quorum", CHECK_READ_ONLY_QUORUM},
        {"readiness", CHECK_READINESS},
        {"standby-leader", CHECK_STANDBY_LEADER},
        {"standby_leader", CHECK_STANDBY_LEADER},
    };
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(names[i].name, name) == 0)
            return names[i].kind;
    return CHECK_NONE;
}

bool check_node_runs(const struct topology *t, int node)
{
    const enum topo_unreadable why = t->nodes[node].unreadable;
    return why != READ_DOWN && why != READ_UNKNOWN && why != READ_STARTING;
}

static bool check_replica(const struct topo_node *n, const struct check *c)
{
    const enum topo_unreadable why = n->unreadable;
    if (n->role != ROLE_REPLICA || n->drained || n->sorts_otherwise ||
        (c->streaming && why == READ_NOT_STREAMING))
        return false;
    if (c->limited && (!n->lag_known || n->lag_bytes > c->lag_max))
        return false;
    return why == READ_OK || why == READ_NOT_STREAMING || why == READ_LAG_TIME ||
           why == READ_LAG_BYTES;
}

bool check_has_tag(const char *tags, const char *name, const char *value)
{
    for (const char *p = tags; *p; p += *p == ',') {
        const size_t n = strcspn(p, ","), key = strcspn(p, "=,");
        if (key < n && slice_eq(slice_trim((struct slice){p, key}), name))
            return slice_eq(slice_trim((struct slice){p + key + 1, n - key - 1}), value);
        p += n;
    }
    return false;
}

static bool within_limit(const struct topo_node *n, const struct check *c)
{
    return n->role == ROLE_REPLICA && n->unreadable != READ_NOT_STREAMING && n->lag_known &&
           n->lag_bytes <= c->lag_max;
}

bool check_node(const struct topology *t, int node, const struct check *c)
{
    const uint64_t bit = UINT64_C(1) << node;
    const bool runs = check_node_runs(t, node);
    const bool primary = runs && node == t->writer && !c->barred;
    const bool replica = check_replica(&t->nodes[node], c) && !(c->other_group & bit);
    /* As in Patroni, tags do not count where a check asks for the leader. */
    const bool tagged = !(c->untagged & bit);
    switch (c->kind) {
    case CHECK_PRIMARY:
        return primary;
    case CHECK_REPLICA:
        return tagged && replica;
    case CHECK_READ_ONLY:
        return tagged && (primary || replica);
    case CHECK_HEALTH:
        return tagged && runs;
    case CHECK_SYNC:
        return tagged && replica && (c->sync & bit);
    case CHECK_QUORUM:
        return tagged && replica && (c->quorum & bit);
    case CHECK_ASYNC:
        return tagged && replica && (c->async & bit);
    case CHECK_READ_ONLY_SYNC:
        return tagged && (primary || (replica && (c->sync & bit)));
    case CHECK_READ_ONLY_QUORUM:
        return tagged && (primary || (replica && (c->quorum & bit)));
    case CHECK_READINESS:
        return primary || (runs && !c->barred && (!c->limited || within_limit(&t->nodes[node], c)));
    case CHECK_STANDBY_LEADER:
    case CHECK_NONE:
        break;
    }
    return false;
}

int check_any(const struct topology *t, const struct check *c)
{
    int best = -1;
    for (int i = 0; i < t->n_nodes; i++) {
        if (!check_node(t, i, c))
            continue;
        if (i == t->writer)
            return i;
        if (best < 0 || t->nodes[i].replay_lsn > t->nodes[best].replay_lsn)
            best = i;
    }
    return best;
}
