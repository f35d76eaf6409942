#include "cluster_stop.h"

#include "cluster_node_command.h"
#include "cluster_sql.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"

static const usec_t REPLICA_START_TIMEOUT = 120 * USEC_PER_SEC;

static void log_failure(const struct cluster *c, enum failover_effect_kind kind, int node,
                        const struct err *e)
{
    const char *name = cluster_node_name(c, node);
    if (e->code)
        log_event(LOG_WARNING, "failover.action.failed",
                  LOG_KV({"cluster", c->conf.name}, {"node", name},
                         {"action", failover_effect_name(kind)}),
                  3, "%s on %s: %s", failover_effect_name(kind), name, e->text);
}

static void report(struct cluster *c, enum failover_effect_kind kind, lsn_t checkpoint,
                   const struct err *e)
{
    const int node = c->failover.old_writer;
    log_failure(c, kind, node, e);
    const struct failover_effect fx = {.kind = kind, .node = node, .to = -1, .lsn_to = checkpoint};
    c->run.stop_ended(c, &fx, e);
}

static bool awaits(const struct cluster *c, int node, enum failover_stop state)
{
    return failover_running(&c->failover) && c->failover.old_writer == node &&
           c->failover.stop == state;
}

static void on_stopped(struct cluster *c, int node, const struct node_report *r,
                       const struct err *e)
{
    if (awaits(c, node, STOP_SENT))
        report(c, FX_STOP, r->checkpoint, e);
}

static void on_started(struct cluster *c, int node, const struct node_report *r,
                       const struct err *e)
{
    (void)r;
    if (awaits(c, node, STOP_STARTING))
        report(c, FX_START, 0, e);
}

static void run_command(struct cluster *c, enum failover_effect_kind kind, const char *end_senders)
{
    struct err e = {0};
    const struct cluster_node_request r = {
        .action = kind == FX_STOP ? NODE_ACTION_STOP : NODE_ACTION_START_PRIMARY,
        .node = c->failover.old_writer,
        .primary = -1,
        .timeout = c->failover.deadline - clock_now(c->clock),
        .end_senders = end_senders,
        .done = kind == FX_STOP ? on_stopped : on_started,
    };
    if (cluster_node_command(c, &r, &e) != 0)
        report(c, kind, 0, &e);
}

/* The statements ran under the leader's lock, so a member that has lost the lead stops nothing. */
static void on_senders_ended(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    if (q->serial != c->failover.hold_epoch || !awaits(c, q->node, STOP_SENT))
        return;
    if (e->code)
        report(c, FX_STOP, 0, e);
    else
        run_command(c, FX_STOP, q->answer);
}

static void on_replica_started(struct cluster *c, int node, const struct node_report *r,
                               const struct err *e)
{
    (void)r;
    log_failure(c, FX_START, node, e);
}

/* If this fails, the node comes back like any other old primary. */
static void start_replica(struct cluster *c, const struct failover_effect *fx)
{
    struct err e = {0};
    const struct cluster_node_request r = {.action = NODE_ACTION_START_REPLICA,
                                           .node = fx->node,
                                           .primary = fx->to,
                                           .timeout = REPLICA_START_TIMEOUT,
                                           .done = on_replica_started};
    if (cluster_node_command(c, &r, &e) != 0)
        log_failure(c, FX_START, fx->node, &e);
}

void cluster_stop_effect(struct cluster *c, const struct failover_effect *fx, cluster_stop_cb ended)
{
    BUG_ON(fx->kind != FX_STOP && fx->kind != FX_START);
    BUG_ON(fx->node != c->failover.old_writer);
    c->run.stop_ended = ended;
    if (fx->kind == FX_STOP) {
        c->run.step_down_at = clock_now(c->clock);
        cluster_sql(c, &(struct cluster_sql){.kind = FX_STOP,
                                             .node = fx->node,
                                             .timeout = fx->deadline - c->run.step_down_at,
                                             .serial = c->failover.hold_epoch,
                                             .done = on_senders_ended});
    } else if (fx->to >= 0) {
        start_replica(c, fx);
    } else {
        /* A primary that is back only after the run still has its fence. */
        c->interrupted = true;
        run_command(c, FX_START, NULL);
    }
}
