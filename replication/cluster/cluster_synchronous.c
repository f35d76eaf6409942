#include "cluster_synchronous.h"

#include <sys/param.h>

#include "cluster_quorum.h"
#include "cluster_state.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/quorum_obstacle.h"
#include "replication/core/decide/site_takeover.h"
#include "replication/core/decide/sites.h"

/* With synchronous = auto, a cluster has no quorum where tanist would promote nothing by itself. */
static int wanted_quorum(const struct cluster *c, int primary)
{
    struct quorum_policy policy = c->policy.quorum;
    policy.k = c->synchronous.configured;
    if (c->failover_conf.synchronous != REPL_SYNCHRONOUS_AUTO)
        return policy.k;
    const bool small_site = primary >= 0 && !site_takeover_is_pending(&c->memory) &&
                            sites_lacks_quorum(&c->view, &policy, primary);
    const bool follows = c->policy.decide.mode == FAILOVER_FOLLOW;
    return small_site || follows || c->member_status.agree.stays_asynchronous ? 0 : policy.k;
}

static void add_remedy(const struct cluster *c, struct strbuf *b)
{
    const struct cluster_synchronous *s = &c->synchronous;
    if (s->obstacle == QUORUM_OWN_LIST)
        strbuf_addf(
            b,
            "tanist leaves your synchronous_standby_names alone, and so starts no failover: "
            "to hand the list over, write synchronous = quorum, quorum = %d and "
            "quorum_yield = off into [failover]. To keep it, write mode = manual",
            MAX(s->needed, s->configured));
    else
        strbuf_addf(
            b, "the role of monitor lacks rights for quorum mode, so no failover is safe: run %s",
            s->grants);
}

static void log_obstacle(const struct cluster *c)
{
    char text[2 * ERR_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    add_remedy(c, &b);
    log_event(
        LOG_ERROR, "quorum.blocked",
        LOG_KV({"cluster", c->conf.name}, {"because", quorum_reason_name(c->synchronous.obstacle)}),
        2, "%s", text);
}

void cluster_synchronous_update(struct cluster *c)
{
    struct cluster_synchronous *s = &c->synchronous;
    struct quorum_policy *quorum = &c->policy.quorum;
    /* A retired process is in follow mode, but the quorum goes on under its successor. */
    if (failover_running(&c->failover) || c->retired)
        return;
    const int primary = cluster_last_primary(c);
    quorum->k = wanted_quorum(c, primary);
    const struct quorum_obstacle_facts facts = {.view = &c->view,
                                                .primary = primary,
                                                .policy = quorum,
                                                .record = &c->memory.quorum,
                                                .is_explicit =
                                                    c->failover_conf.synchronous == REPL_QUORUM,
                                                .lacks_rights = s->grants[0] != '\0'};
    const enum quorum_reason was = s->obstacle;
    s->obstacle = quorum_obstacle_find(&facts, &s->needed);
    if (s->obstacle != QUORUM_OK)
        quorum->k = 0;
    if (s->obstacle != QUORUM_OK && s->obstacle != was)
        log_obstacle(c);
    c->policy.decide.quorum = c->policy.failover.quorum = *quorum;
    c->policy.lacks_proof = !quorum->k && c->failover_conf.synchronous != REPL_SYNCHRONOUS_OFF &&
                            !c->member_status.agree.stays_asynchronous;
    if (!c->coord)
        return;
    c->coord->policy.counted = quorum->k > 0;
    /* Without a quorum, a failover waits for a silent member until its write lease has run out. */
    if (!quorum->k)
        c->policy.failover.hold_timeout = c->coord->policy.lease_ttl + 2 * USEC_PER_SEC;
}

bool cluster_synchronous_is_blocked(const struct cluster *c)
{
    return c->synchronous.obstacle != QUORUM_OK || (c->policy.quorum.k && c->synchronous.grants[0]);
}

/* Returns a replica that could join the quorum if tanist knew the server that it streams from; else -1. */
static int find_stray_replica(const struct cluster *c, int primary)
{
    const uint64_t eligible = quorum_eligible(&c->view, &c->policy.quorum, primary);
    for (int i = 0; i < c->view.n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if ((eligible & BIT(i)) && n->health.verdict == HEALTH_OK && n->obs.streaming &&
            view_upstream(&c->view, i) < 0)
            return i;
    }
    return -1;
}

static void advise_stray_replica(const struct cluster *c, int primary, struct strbuf *b)
{
    const int stray = find_stray_replica(c, primary);
    if (stray < 0)
        return;
    const struct view_node *n = &c->view.nodes[stray], *p = &c->view.nodes[primary];
    strbuf_addf(b,
                "%s streams from %s port %u, which is no node's address, so it cannot join the "
                "quorum: give [node %s] and the replicas' primary_conninfo the same host and port",
                n->name, n->obs.sender_host, (unsigned)n->obs.sender_port, p->name);
}

void cluster_synchronous_advise(const struct cluster *c, const struct readiness *r,
                                struct strbuf *b)
{
    const struct quorum_policy *quorum = &c->policy.quorum;
    const int primary = cluster_last_primary(c);
    const struct quorum_config *recorded = quorum_newest(&c->memory.quorum);
    const bool drain_releases =
        r->write == WRITE_NO_QUORUM && primary >= 0 && quorum->k && quorum->yield_after &&
        (!quorum_yield_after(&c->view, quorum, primary) || !recorded || !recorded->n);
    if (drain_releases)
        strbuf_adds(
            b, "start the synchronous replicas, or repair their replication. Draining the dead "
               "ones (tanist drain NODE) releases the commits, which then have no protection");
    else if (r->write == WRITE_OK && cluster_synchronous_is_blocked(c))
        add_remedy(c, b);
    else if (primary >= 0 && quorum->k && cluster_quorum_safe(c) == QUORUM_FEW)
        advise_stray_replica(c, primary, b);
    else if (r->write == WRITE_OK && c->member_status.agree.stays_asynchronous)
        strbuf_adds(b, "a failover can lose commits until all members run this version with the "
                       "same settings: upgrade or start the others, and quorum mode begins");
}
