#include "sites.h"

#include <string.h>

#include "rejoin.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

const char *sites_name(const struct view *v, int node)
{
    BUG_ON(node < 0);
    const char *zone = v->nodes[__builtin_ctzll(~view_remote(v, node))].zone;
    return zone[0] ? zone : "main";
}

int sites_find(const struct view *v, const char *name, struct err *e)
{
    char names[ERR_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, names, sizeof(names));
    for (int i = 0; i < v->n_nodes; i++) {
        if (strcmp(sites_name(v, i), name) == 0)
            return i;
        if (i == __builtin_ctzll(~view_remote(v, i)))
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", sites_name(v, i));
    }
    err_set(e, ERR_NOTFOUND, "there is no site %s: the sites are %s", name, names);
    return -1;
}

bool sites_lacks_quorum(const struct view *v, const struct quorum_policy *p, int node)
{
    return view_remote(v, node) && __builtin_popcountll(quorum_allowed(v, p, node)) < p->k;
}

int sites_check_quorum(const struct view *v, const struct quorum_policy *p, int node,
                       bool emergency, struct err *e)
{
    if (!sites_lacks_quorum(v, p, node) || (emergency && p->yield_after))
        return 0;
    return err_set(e, ERR_REFUSED,
                   "the site of %s has too few nodes to confirm its commits: add a node there, "
                   "%slower quorum, or set synchronous = off",
                   v->nodes[node].name, emergency ? "let quorum_yield be auto, " : "");
}

bool sites_has_own_history(const struct view *v, int primary, int node)
{
    BUG_ON(node < 0);
    return view_is_remote(v, primary, node) && view_mark(&v->nodes[node])->other_wal;
}

/* A takeover may use the number of any timeline of the active site. */
void sites_note_timelines(struct view *v, uint64_t unconfirmed)
{
    for (int i = 0; i < v->n_nodes; i++) {
        struct view_node *n = &v->nodes[i];
        const int from = unconfirmed & BIT(i) ? view_upstream(v, i) : -1;
        if (!(unconfirmed & BIT(i)) || (from >= 0 && n->timeline == v->nodes[from].noted_timeline))
            n->noted_timeline = n->timeline;
    }
}

uint64_t sites_without_takeover(const struct view *v, const char *detached_host)
{
    uint64_t replicas = 0, suspected = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!n->seen)
            continue;
        if (n->obs.role != ROLE_REPLICA || n->timeline != n->noted_timeline ||
            strcmp(n->obs.primary_conninfo_host, detached_host) == 0)
            suspected |= ~view_remote(v, i);
        else if (n->health.verdict == HEALTH_OK && n->timeline && view_may(n, MARK_REPOINT))
            replicas |= BIT(i);
    }
    return replicas & ~suspected;
}

static bool is_replica_of(const struct view *v, int primary, int i)
{
    const struct view_node *n = &v->nodes[i], *p = &v->nodes[primary];
    return view_of_cluster(n, p->obs.system_identifier) && n->obs.role == ROLE_REPLICA &&
           !n->found && !n->obs.delayed && view_may(n, MARK_TESTIFY);
}

/* A replica passes on a new timeline only when it has replayed up to it. */
static bool may_relay(const struct view *v, int primary, int i)
{
    const struct view_node *n = &v->nodes[i];
    return is_replica_of(v, primary, i) && n->health.verdict != HEALTH_DOWN &&
           view_may(n, MARK_RELAY) && !n->obs.replay_paused &&
           n->timeline <= v->nodes[primary].timeline && rejoin_need(v, i) != REJOIN_REWIND;
}

/* Positions play no part, so that the choice stays the same while the others are repointed. */
static bool is_better_relay(const struct view *v, int a, int b)
{
    const struct view_node *x = &v->nodes[a], *y = &v->nodes[b];
    if (x->timeline != y->timeline)
        return x->timeline > y->timeline;
    if ((x->lag_class == READ_OK) != (y->lag_class == READ_OK))
        return x->lag_class == READ_OK;
    if (view_followers(v, a) != view_followers(v, b))
        return view_followers(v, a) > view_followers(v, b);
    return x->obs.postmaster_start < y->obs.postmaster_start;
}

int sites_relay(const struct view *v, int primary, int node)
{
    BUG_ON(!view_is_remote(v, primary, node));
    int relay = -1;
    for (int i = 0; i < v->n_nodes; i++)
        if (!view_is_remote(v, node, i) && view_upstream(v, i) == primary &&
            may_relay(v, primary, i) && (relay < 0 || is_better_relay(v, i, relay)))
            relay = i;
    return relay;
}

int sites_copy_source(const struct view *v, int primary, int node)
{
    BUG_ON(primary < 0 || node < 0);
    const int relay = view_is_remote(v, primary, node) ? sites_relay(v, primary, node) : -1;
    return relay >= 0 && relay != node && v->nodes[relay].timeline == v->nodes[primary].timeline
               ? relay
               : -1;
}

/* A node that is connecting to the primary comes first, and then the top of the cascade. */
static int claim_to_relay(const struct view *v, int primary, int i)
{
    const int to = view_pointed_at(v, i);
    if (to == primary)
        return 2;
    return to < 0 || view_is_remote(v, i, to) ? 1 : 0;
}

/* Returns the node that is to become the relay of a site that has none, or -1. */
static int next_relay(const struct view *v, int primary, int node)
{
    int best = -1, best_claim = -1;
    for (int i = 0; i < v->n_nodes; i++) {
        if (view_is_remote(v, node, i) || !may_relay(v, primary, i))
            continue;
        const int claim = claim_to_relay(v, primary, i);
        if (claim > best_claim ||
            (claim == best_claim && view_position(v, i) > view_position(v, best))) {
            best = i;
            best_claim = claim;
        }
    }
    return best;
}

int sites_upstream(const struct view *v, int primary, int node, bool overdue)
{
    BUG_ON(primary < 0 || node < 0);
    /* A replica with other WAL is repaired against the primary. */
    if (!view_is_remote(v, primary, node) || rejoin_need(v, node) == REJOIN_REWIND)
        return primary;
    const int relay = sites_relay(v, primary, node);
    if (relay >= 0)
        return relay == node ? primary : relay;
    const int from = view_upstream(v, node), next = next_relay(v, primary, node);
    /* A former primary may go on writing, and so may a node that was promoted by hand. */
    const bool astray =
        from >= 0 && (view_is_remote(v, node, from) || v->nodes[from].obs.role == ROLE_PRIMARY);
    return overdue || astray || next == node || (next < 0 && from < 0) ? primary : -1;
}

/* Returns how far node i has the primary's WAL, or 0. */
static lsn_t shared_lsn(const struct view *v, int primary, int i)
{
    const lsn_t has = view_position(v, i);
    lsn_t fork = 0;
    if (v->nodes[i].timeline == v->nodes[primary].timeline)
        return has;
    if (!timeline_fork_point(&v->lineage, v->nodes[i].timeline, &fork))
        return 0;
    return has < fork ? has : fork;
}

/* While the link is down no node answers, and then their last positions count. */
static bool is_better_copy(const struct view *v, int primary, int a, int b)
{
    const bool down = v->nodes[a].health.verdict == HEALTH_DOWN;
    if (down != (v->nodes[b].health.verdict == HEALTH_DOWN))
        return !down;
    return shared_lsn(v, primary, a) > shared_lsn(v, primary, b);
}

struct sites_loss sites_loss(const struct view *v, int primary, int node, usec_t now)
{
    BUG_ON(!view_is_remote(v, primary, node));
    struct sites_loss loss = {.node = -1, .bytes = -1, .time = -1};
    for (int i = 0; i < v->n_nodes; i++)
        if (!view_is_remote(v, node, i) && is_replica_of(v, primary, i) && v->nodes[i].promotable &&
            shared_lsn(v, primary, i) > 0 &&
            (loss.node < 0 || is_better_copy(v, primary, i, loss.node)))
            loss.node = i;
    if (loss.node < 0)
        return loss;
    const lsn_t has = shared_lsn(v, primary, loss.node), end = view_position(v, primary);
    /* A primary that does not answer may still take commits. */
    if (v->nodes[primary].health.verdict == HEALTH_OK)
        loss.bytes = end > has ? (int64_t)(end - has) : 0;
    if (loss.bytes == 0)
        loss.time = 0;
    else if (v->nodes[loss.node].received_until)
        loss.time = now - v->nodes[loss.node].received_until;
    return loss;
}
