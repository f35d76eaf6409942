#include "cluster_upkeep.h"

#include "cluster_node_command.h"
#include "cluster_slots.h"
#include "cluster_sql.h"
#include "replication/base/log.h"
#include "replication/pg/passfile.h"

static const usec_t CLEAR_TIMEOUT = 10 * USEC_PER_SEC;
static const usec_t RESTART_TIMEOUT = 300 * USEC_PER_SEC;
static const usec_t RESTARTPOINT_TIMEOUT = 30 * USEC_PER_SEC;
static const usec_t PASSWORD_TIMEOUT = 30 * USEC_PER_SEC;
static const usec_t TLS_TIMEOUT = 30 * USEC_PER_SEC;

/* ---- recovery targets ---- */

static void end_target_step(struct cluster *c, int node, const struct err *e)
{
    struct recovery_target_work *w = &c->nodes[node]->recovery_target;
    const char *name = cluster_node_name(c, node);
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", name}};
    if (e->code && w->step == RECOVERY_TARGET_RESTART)
        log_event(LOG_WARNING, "recovery_target.failed", kv, 2,
                  "%s cannot follow the primary with its recovery_target_timeline: restart it (%s)",
                  name, e->text);
    else if (e->code)
        log_event(LOG_WARNING, "recovery_target.failed", kv, 2,
                  "%s has a recovery target: remove the recovery_target settings there (%s)", name,
                  e->text);
    else if (w->step == RECOVERY_TARGET_CLEAR)
        log_event(LOG_NOTICE, "recovery_target.cleared", kv, 2,
                  "the recovery target was taken out of the settings of %s, for its next start",
                  name);
    recovery_target_ended(w, !e->code, clock_now(c->clock));
}

static void on_cleared(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    const int node = view_find(&c->view, q->name);
    if (node >= 0)
        end_target_step(c, node, e);
}

static void on_restarted(struct cluster *c, int node, const struct node_report *r,
                         const struct err *e)
{
    (void)r;
    if (node >= 0)
        end_target_step(c, node, e);
}

static void restart_replica(struct cluster *c, int node)
{
    struct err e = {0};
    const char *name = cluster_node_name(c, node);
    const struct cluster_node_request r = {.action = NODE_ACTION_RESTART,
                                           .node = node,
                                           .primary = -1,
                                           .timeout = RESTART_TIMEOUT,
                                           .done = on_restarted};
    if (cluster_node_command(c, &r, &e) != 0)
        end_target_step(c, node, &e);
    else
        log_event(LOG_NOTICE, "recovery_target.restart",
                  LOG_KV({"cluster", c->conf.name}, {"node", name}), 2,
                  "restarting %s, whose recovery_target_timeline keeps it on the old timeline",
                  name);
}

static bool is_left_alone(const struct cluster *c, int node)
{
    return c->maintenance || c->planned.state != PLANNED_NONE || c->roll ||
           c->preparing.command.active || cluster_node_command_running(c, node) != NODE_ACTION_NONE;
}

static void keep_recovery_target(struct cluster *c, const struct slots_look *l, int node)
{
    if (is_left_alone(c, node))
        return;
    switch (recovery_target_next(&c->nodes[node]->recovery_target, l, node)) {
    case RECOVERY_TARGET_CLEAR:
        cluster_sql(c, &(struct cluster_sql){.kind = FX_CLEAR_TARGET,
                                             .node = node,
                                             .timeout = CLEAR_TIMEOUT,
                                             .done = on_cleared});
        break;
    case RECOVERY_TARGET_RESTART:
        restart_replica(c, node);
        break;
    case RECOVERY_TARGET_NOTHING:
        break;
    }
}

/* ---- copies of the password ---- */

static void end_password(struct cluster *c, int node, enum node_result result, const char *error)
{
    struct password_copy *p = &c->nodes[node]->password_copy;
    const char *name = cluster_node_name(c, node);
    const bool done = result == NODE_RESULT_DONE;
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", name}};
    if (done)
        log_event(LOG_INFO, "password.checked", kv, 2, "%s has no old copy of tanist's password",
                  name);
    else
        log_event(p->failures ? LOG_DEBUG : LOG_WARNING, "password.failed", kv, 2,
                  "%s may stream with an old password: %s", name, error);
    password_copy_ended(p, result, clock_now(c->clock));
}

static void on_password(struct cluster *c, int node, const struct node_report *r,
                        const struct err *e)
{
    if (node >= 0)
        end_password(c, node, r->result, e->text);
}

static void keep_password(struct cluster *c, const struct slots_look *l, int node)
{
    struct err e = {0};
    const struct cluster_node_request r = {.action = NODE_ACTION_PASSWORD,
                                           .node = node,
                                           .primary = l->primary,
                                           .timeout = PASSWORD_TIMEOUT,
                                           .done = on_password};
    if (!c->failover_conf.node_command[0] || !password_copy_concerns(l, node) ||
        cluster_node_command_running(c, node) != NODE_ACTION_NONE ||
        !password_copy_next(&c->nodes[node]->password_copy, l, node,
                            passfile_login_stamp(c->conf.monitor, c->conf.password_file)))
        return;
    if (cluster_node_command(c, &r, &e) != 0)
        end_password(c, node, NODE_RESULT_FAILED, e.text);
}

/* ---- streams that verify too little ---- */

/* error is NULL if the step has worked. */
static void end_stream_step(struct cluster *c, int node, const char *tried, const char *error)
{
    struct weak_stream *w = &c->nodes[node]->weak_stream;
    const char *name = cluster_node_name(c, node);
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", name}};
    if (error)
        log_event(w->failures ? LOG_DEBUG : LOG_WARNING, "stream.weak", kv, 2,
                  "%s streams with less protection than the sslmode of monitor gives: %s", name,
                  error);
    else if (w->running == WEAK_STREAM_WRITE)
        log_event(LOG_NOTICE, "stream.raised", kv, 2, "%s now streams with %s", name, w->tried);
    weak_stream_ended(w, !error, tried, clock_now(c->clock));
}

static void on_tls_tried(struct cluster *c, int node, const struct node_report *r,
                         const struct err *e)
{
    const bool suffices =
        !sslmode_is_weaker(sslmode_protection(r->tls), sslmode_protection(c->conf.monitor));
    if (node >= 0)
        end_stream_step(c, node, r->tls,
                        r->result != NODE_RESULT_DONE ? e->text
                        : suffices                    ? NULL
                                   : "node_command has reported no stricter login");
}

static void on_tls_written(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    const int node = view_find(&c->view, q->name);
    if (node >= 0)
        end_stream_step(c, node, "", e->code ? e->text : NULL);
}

static void keep_stream(struct cluster *c, const struct slots_look *l, int node,
                        struct protection floor)
{
    struct err e = {0};
    struct weak_stream *w = &c->nodes[node]->weak_stream;
    const struct cluster_node_request trial = {.action = NODE_ACTION_TLS,
                                               .node = node,
                                               .primary = l->primary,
                                               .timeout = TLS_TIMEOUT,
                                               .done = on_tls_tried};
    /* The write would cancel a repointing that is under way. */
    if (node == l->primary || is_left_alone(c, node) || (c->repairs.busy & BIT(node)))
        return;
    switch (weak_stream_next(w, l, node, floor)) {
    case WEAK_STREAM_TRY:
        if (cluster_node_command(c, &trial, &e) != 0)
            end_stream_step(c, node, "", e.text);
        break;
    case WEAK_STREAM_WRITE:
        cluster_sql(c, &(struct cluster_sql){.kind = FX_RAISE_TLS,
                                             .node = node,
                                             .timeout = TLS_TIMEOUT,
                                             .tls = w->tried,
                                             .done = on_tls_written});
        break;
    case WEAK_STREAM_NOTHING:
        break;
    }
}

/* ---- restartpoints ---- */

/* The next probe shows whether it was made. The server goes on with it after a timeout. */
static void on_restartpoint(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    (void)c;
    (void)q;
    (void)e;
}

static void keep_restartpoint(struct cluster *c, const struct slots_look *l, int node)
{
    if (!restartpoint_due(&c->nodes[node]->restartpoint, l, node))
        return;
    log_event(LOG_INFO, "history.restartpoint",
              LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, node)}), 2,
              "%s makes a restartpoint, because the old primary may have overwritten its WAL",
              cluster_node_name(c, node));
    cluster_sql(c, &(struct cluster_sql){.kind = FX_STATEMENT,
                                         .node = node,
                                         .statement = "CHECKPOINT; SELECT 1",
                                         .timeout = RESTARTPOINT_TIMEOUT,
                                         .done = on_restartpoint});
}

void cluster_upkeep(struct cluster *c)
{
    struct slots_look l;
    if (c->policy.decide.mode == FAILOVER_FOLLOW || cluster_authority(c) != AUTHORITY_HELD ||
        c->view.tilt)
        return;
    cluster_slots_look(c, &l);
    if (l.primary < 0 || l.primary != c->decision.kept ||
        c->view.nodes[l.primary].health.verdict != HEALTH_OK)
        return;
    const struct protection floor = sslmode_protection(c->conf.monitor);
    for (int i = 0; i < c->view.n_nodes; i++) {
        keep_recovery_target(c, &l, i);
        keep_password(c, &l, i);
        keep_stream(c, &l, i, floor);
        keep_restartpoint(c, &l, i);
    }
}
