#include "equal_settings.h"

#include "replication/base/bug.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/position_query.h"
#include "proxy/pool/server.h"

/* Returns the moment before which the batch must notice every reload, or 0. A gate asks both of its
 * backends itself. */
static usec_t reloads_cutoff(const struct client *c)
{
    if (!c->batch->read || c->session.loan == LOAN_GATED)
        return 0;
    return client_route_level(c) == CONSISTENCY_GLOBAL ? c->reads.began
                                                       : c->reads.demand.cutoffs.shown_at;
}

bool equal_settings_need_position(const struct client *c)
{
    return reloads_cutoff(c) != 0;
}

/* A transaction block may go on to reset what its session has set. */
static struct defaults_user user_of(const struct client *c)
{
    const struct session *ss = &c->session;
    return (struct defaults_user){
        .request = {.own = params_said(client_in_block(c) ? ss->login_settings : ss->params),
                    .lent = ss->loan != LOAN_NONE},
        .backend = ss->parked ? ss->parked : ss->lease.home,
        .is_strict = equal_settings_need_position(c)};
}

static bool is_compared(const struct client *c)
{
    return c->on_replica && client_route_mode(c) == ROUTE_AUTO;
}

/* Returns true if the node has been asked since the cutoff, and otherwise requests that. */
static bool ensure_asked(const struct client *c, int node, usec_t cutoff)
{
    const int cluster = c->group->cluster;
    const struct topology *t = worker_topo(c->w, cluster);
    BUG_ON(!t);
    /* The connection to a node that was removed, or is no replica any more, is about to be closed. */
    if (!cutoff || node >= t->n_nodes || t->nodes[node].role != ROLE_REPLICA)
        return true;
    const struct position *newest = positions_newest(&position_query_known(c->w, cluster)[node]);
    if (newest && newest->asked_at > cutoff)
        return true;
    position_query_after(c->w, cluster, node, cutoff);
    return false;
}

uint64_t equal_settings_differing(const struct client *c, const struct topology *t)
{
    if (t->n_nodes < 2 || c->session.server || client_route_mode(c) != ROUTE_AUTO)
        return 0;
    const struct defaults_user user = user_of(c);
    return equal_defaults_unfit_nodes(c->group, &user);
}

void equal_settings_await(const struct client *c, const struct topology *t)
{
    for (int i = 0; client_route_mode(c) == ROUTE_AUTO && i < t->n_nodes; i++)
        if (t->nodes[i].unreadable == READ_OK && !(c->group->forbidden & route_bit(i)))
            (void)ensure_asked(c, i, reloads_cutoff(c));
}

enum defaults_verdict equal_settings_judge(const struct client *c, const struct server *s)
{
    if (!is_compared(c))
        return c->on_replica && equal_defaults_in_other_database(s) ? DEFAULTS_OUTDATED
                                                                    : DEFAULTS_EQUAL;
    const struct defaults_user user = user_of(c);
    const enum defaults_verdict verdict = equal_defaults_judge(s, &user);
    if (verdict != DEFAULTS_EQUAL || c->reads.proof == PROOF_DEFERRED)
        return verdict;
    return ensure_asked(c, s->pool->node, reloads_cutoff(c)) ? DEFAULTS_EQUAL : DEFAULTS_OUTDATED;
}

enum defaults_verdict equal_settings_judge_further(const struct client *c, usec_t arrived)
{
    const struct server *s = c->session.server;
    const enum consistency level = client_route_level(c);
    BUG_ON(!s);
    if (!is_compared(c))
        return DEFAULTS_EQUAL;
    const bool asks = level == CONSISTENCY_GLOBAL ||
                      (level == CONSISTENCY_ACKNOWLEDGED &&
                       c->w->conf->routing.consistency_scope == CONSISTENCY_SCOPE_CLUSTER);
    if (asks && !ensure_asked(c, s->pool->node, arrived))
        return DEFAULTS_OUTDATED;
    return equal_defaults_may_have_diverged(s) ? DEFAULTS_DIFFER : DEFAULTS_EQUAL;
}

void equal_settings_refuse(const struct client *c)
{
    const struct defaults_user user = user_of(c);
    /* A session that is confined to replicas waits, until a new connection finds the right database. */
    if (is_compared(c))
        equal_defaults_refuse(c->session.server, &user);
    else
        c->session.server->close_after = true;
}

/* A busy replica is slow to answer. That must not move its reads to the primary. */
static void prolong(struct client *c, usec_t now)
{
    struct reads *r = &c->reads;
    const usec_t usual = c->group->rules.freshness_wait;
    if (now >= r->confirm_by && !route_wait_is_strict(usual) &&
        now < r->began + c->w->conf->repl.failover.client_hold)
        r->confirm_by = now + route_wait_for_position(usual);
}

enum confirmation equal_settings_confirm(struct client *c, enum confirmation fresh, usec_t now)
{
    const struct server *s = c->session.server;
    BUG_ON(!s);
    if (fresh == CONFIRM_NO || !is_compared(c) || c->reads.is_lone_parse ||
        c->reads.has_equal_settings)
        return fresh;
    const bool asked = c->reads.ahead_at || ensure_asked(c, s->pool->node, reloads_cutoff(c));
    if (fresh == CONFIRM_PENDING)
        return CONFIRM_PENDING;
    if (!asked) {
        prolong(c, now);
        return CONFIRM_PENDING;
    }
    const struct defaults_user user = user_of(c);
    if (equal_defaults_judge(s, &user) != DEFAULTS_EQUAL)
        return CONFIRM_NO;
    /* A reload during a long read must not refute it. */
    c->reads.has_equal_settings = c->reads.ahead_at != 0;
    return CONFIRM_YES;
}
