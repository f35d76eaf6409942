#include "cluster_readers.h"

#include <string.h>

#include "cluster_quorum.h"
#include "cluster_sql.h"
#include "replication/base/log.h"

static const usec_t END_TIMEOUT = 3 * USEC_PER_SEC;

/* Returns the bit of the preferred candidate if a switchover is being prepared and no replica has
 * caught up within PREPARE_ROUND; else 0. The switchover would make writes wait for that
 * replica. */
static uint64_t awaited_candidate(const struct cluster *c, usec_t now)
{
    const struct cluster_preparing *p = &c->preparing;
    const usec_t began = p->wait.deadline - c->policy.failover.catchup_timeout;
    if (!p->command.active || p->stage != PREPARING_REPLICA || p->wait.level ||
        now - began < PREPARE_ROUND)
        return 0;
    const struct failover_request r = {.kind = FAILOVER_SWITCHOVER,
                                       .named = p->named[0] ? view_find(&c->view, p->named) : -1};
    struct candidate_list list;
    (void)cluster_rank(c, &r, &list);
    return list.n > 0 ? BIT(list.preferred) : 0;
}

uint64_t cluster_readers_awaited(struct cluster *c, usec_t now)
{
    if (c->policy.decide.mode == FAILOVER_FOLLOW || cluster_authority(c) != AUTHORITY_HELD ||
        c->view.tilt)
        return 0;
    if (failover_running(&c->failover))
        return failover_awaited_replicas(&c->failover);
    uint64_t nodes = awaited_candidate(c, now);
    if (!c->maintenance && cluster_quorum_safe(c) == QUORUM_SHORT)
        nodes |= blocked_replay_missing_members(&c->memory.quorum, &c->view, c->topo.writer);
    return nodes;
}

static void on_ended(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    const int node = view_find(&c->view, q->name);
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", q->name}};
    if (q->answer[0])
        log_event(LOG_NOTICE, "failover.readers.ended", kv, 2,
                  "writes wait for the replay on %s, so these sessions were ended there: %s",
                  q->name, q->answer);
    if (strcmp(e->sqlstate, "42501") == 0)
        log_event(LOG_WARNING, "failover.readers.refused", kv, 2,
                  "writes wait for the replay on %s: end the session that blocks it (%s)", q->name,
                  e->text);
    if (node >= 0)
        blocked_replay_ended(&c->nodes[node]->blocked_replay,
                             e->code        ? BLOCKED_REPLAY_FAILED
                             : q->answer[0] ? BLOCKED_REPLAY_ENDED
                                            : BLOCKED_REPLAY_NOBODY,
                             clock_now(c->clock));
}

void cluster_readers_tick(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    const uint64_t awaited = cluster_readers_awaited(c, now);
    for (int i = 0; i < c->view.n_nodes; i++)
        if (blocked_replay_due(&c->nodes[i]->blocked_replay, &c->view.nodes[i], awaited & BIT(i),
                               now))
            cluster_sql(c, &(struct cluster_sql){.kind = FX_END_READERS,
                                                 .node = i,
                                                 .timeout = END_TIMEOUT,
                                                 .done = on_ended});
}
