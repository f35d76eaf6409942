/* The port for actions (action/actions.h): SQL on its way to the nodes, what it does there, and the
 * answers. An action that its daemon has given up does nothing any more, unless it is a delayed fence. */
#include <stdlib.h>
#include <string.h>

#include "replication/action/action_order.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/roll_plan.h"
#include "sim.h"

/* A lost message stands for a connection that breaks, which shows after this time. */
#define BROKEN_AFTER (5 * SIM_SEC)

struct sim_action {
    uint64_t id;
    int place;
    struct action what;
    /* Its nodes, and the one of them that runs the SQL. */
    struct failover_effect fx;
    int target;
    action_done_cb done;
    void *arg;
    usec_t sent_at;
    /* A fence whose session is open, and whose statement is delayed until then; else 0. */
    usec_t delayed_until;
    /* The answer. */
    struct err err;
    struct term_fork fork;
    char answer[ACTION_ANSWER_MAX];
};

static void push_action(struct sim *s, const struct sim_daemon *d, const struct sim_action *a,
                        enum sim_event_kind kind, usec_t delay)
{
    sim_push(s, delay,
             (struct sim_event){.daemon = d->index, .kind = kind, .a = a->place, .id = a->id});
}

static void end_action(struct sim_daemon *d, struct sim_action *a)
{
    d->process.running[a->place] = NULL;
    if (a->delayed_until > sim_world->now &&
        a->what.node.server == (int64_t)sim_world->nodes[a->target].incarnation) {
        sim_world->nodes[a->target].late_fence_at = a->delayed_until;
        sim_world->nodes[a->target].late_fence_term = a->what.term;
    }
    if (a->what.fork && a->fork.frontier && !a->err.code)
        *a->what.fork = a->fork;
    if (a->what.answer && !a->err.code)
        (void)str_copy(a->what.answer, ACTION_ANSWER_MAX, a->answer);
    a->done(a->arg, &a->err);
    free(a);
}

void sim_actions_end(struct sim_daemon *d)
{
    for (int i = 0; i < ACTIONS_MAX; i++) {
        struct sim_action *a = d->process.running[i];
        if (!a)
            continue;
        err_set(&a->err, ERR_CANCELED, "the daemon stops");
        end_action(d, a);
    }
}

/* ---- the start ---- */

/* As actions_pg.c does it. */
static void cancel_earlier(struct sim *s, struct sim_daemon *d, const struct action *what)
{
    for (int i = 0; i < ACTIONS_MAX; i++) {
        struct sim_action *a = d->process.running[i];
        if (!a || !action_order_cancels(what, &a->what))
            continue;
        a->id = sim_id(s);
        err_set(&a->err, ERR_CANCELED, "replaced by a later action");
        push_action(s, d, a, SIM_EV_ACTION_BACK, 0);
    }
}

/* An action that fails at once and is repeated at once would keep the daemon and the node busy. */
static void check_pace(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx)
{
    enum { ACTIONS_A_SECOND = 100 };
    struct sim_burst *b = &d->process.notes.bursts[fx->node];
    if (s->now - b->since >= SIM_SEC)
        *b = (struct sim_burst){.since = s->now};
    if (++b->n > ACTIONS_A_SECOND)
        sim_check_fail(s, "no action is repeated without a pause", "%s on node %d",
                       failover_effect_name(fx->kind), fx->node);
}

static int start_action(struct actions *port, const struct action *what, action_done_cb done,
                        void *arg, struct err *e)
{
    struct sim *s = sim_world;
    struct sim_daemon *d = sim_current();
    usec_t delay;
    int place = 0;
    BUG_ON(port != &d->process.actions);
    while (place < ACTIONS_MAX && d->process.running[place])
        place++;
    if (place == ACTIONS_MAX || !d->alive)
        return err_set(e, ERR_LIMIT, "more than %d actions at once", ACTIONS_MAX);
    const struct failover_effect fx = {.kind = what->kind,
                                       .node = what->node.port - SIM_PORT,
                                       .to = what->to.port ? what->to.port - SIM_PORT : -1};
    sim_check_order(s, d, what, &fx);
    check_pace(s, d, &fx);
    cancel_earlier(s, d, what);
    struct sim_action *a = malloc(sizeof(*a));
    BUG_ON(!a);
    *a = (struct sim_action){.id = sim_id(s),
                             .place = place,
                             .what = *what,
                             .fx = fx,
                             .target = fx.kind == FX_CREATE_SLOT ? fx.to : fx.node,
                             .done = done,
                             .arg = arg,
                             .sent_at = sim_daemon_now(s, d)};
    d->process.running[place] = a;
    if (fx.kind != FX_SLOTS) {
        sim_trace(s, "action %s node %d to %d", failover_effect_name(fx.kind), fx.node, fx.to);
        sim_faults_order(s, a->target);
    }
    push_action(s, d, a, SIM_EV_ACTION_LATE, what->timeout);
    if (!sim_send(s, sim_manager_end(d->index), a->target, &delay))
        push_action(s, d, a, SIM_EV_ACTION_LATE, BROKEN_AFTER);
    else if (failover_running(&d->cluster->failover))
        push_action(s, d, a, SIM_EV_ACTION_AT, delay + sim_trouble_order(s, d));
    else
        push_action(s, d, a, SIM_EV_ACTION_AT, delay);
    return 0;
}

void sim_actions_init(struct sim_daemon *d)
{
    d->process.actions = (struct actions){.start = start_action};
}

/* ---- at the node ---- */

/* A node obeys no term after a higher one. An action without a term takes no lock. */
static bool is_entitled(struct sim *s, const struct sim_action *a)
{
    struct sim_node *n = &s->nodes[a->target];
    const uint64_t term = a->what.term;
    if (!term)
        return true;
    if (term < n->term && s->bug != SIM_BUG_OLD_SESSION)
        return false;
    if (term < n->term)
        sim_check_fail(s, "I1: no node obeys a lower term after a higher",
                       "node %d: %llu after %llu", a->target, (unsigned long long)term,
                       (unsigned long long)n->term);
    n->term = term;
    return true;
}

static bool is_same_server(const struct sim *s, const struct sim_action *a)
{
    const int64_t server = a->fx.kind == FX_CREATE_SLOT ? a->what.to.server : a->what.node.server;
    return !server || server == (int64_t)s->nodes[a->target].incarnation;
}

/* The action waits in the socket, for the disk, for the checkpointer or for the receiver's end. */
static bool has_to_wait(struct sim *s, const struct sim_action *a)
{
    struct sim_node *n = &s->nodes[a->target];
    if (n->frozen || n->disk_hangs || (a->fx.kind == FX_CHECKPOINT && s->now < n->sync_at))
        return true;
    return a->fx.kind == FX_STOP_RECEIVER && is_same_server(s, a) && is_entitled(s, a) &&
           sim_cond_keeps_receiver(n);
}

/* A node that is a primary already needs only the names. */
static bool promote(struct sim *s, struct sim_action *a)
{
    const int i = a->fx.node;
    const struct sim_node *n = &s->nodes[i];
    if (a->what.counted && s->bug != SIM_BUG_LATE_NAMES)
        sim_pg_set_sync(s, i, a->what.names);
    if (!n->recovery)
        return true;
    a->fork = (struct term_fork){.frontier = sim_tx_frontier(s, i, n->replay) +
                                             (s->bug == SIM_BUG_LATE_FRONTIER ? 5 : 0),
                                 .replayed = n->replay,
                                 .at = a->sent_at};
    (void)str_copy(a->fork.node, sizeof(a->fork.node), a->what.node.name);
    s->excuses.ordered[i] = n->incarnation;
    return sim_pg_act(s, &a->fx);
}

/* Returns false if the node answers with an error. */
static bool run_sql(struct sim *s, struct sim_action *a)
{
    struct sim_node *n = &s->nodes[a->target];
    if (!n->up || n->starting || !is_same_server(s, a) || !is_entitled(s, a))
        return false;
    static const struct action fence = {.kind = FX_FENCE};
    if (action_order_key(&fence) && action_order_key(&a->what) == action_order_key(&fence) &&
        s->bug != SIM_BUG_LATE_FENCE)
        n->late_fence_at = 0;
    if (a->fx.kind == FX_CHECKPOINT && n->refuses_checkpoint)
        return false;
    /* The model's replay waits for no reader, so there is nobody to end. */
    if (a->fx.kind == FX_END_READERS)
        return true;
    if (a->fx.kind == FX_PROMOTE)
        return promote(s, a);
    if (!sim_pg_act(s, &a->fx))
        return false;
    if (a->fx.kind == FX_SET_SYNC)
        sim_pg_set_sync(s, a->target, a->what.names);
    if (a->fx.kind == FX_SLOTS)
        sim_slots_apply(s, a->target, &a->what.slots);
    if (a->fx.kind == FX_REPOINT && a->what.application_name[0])
        n->app = sim_pg_secret_of(a->what.application_name);
    if (a->what.statement == ROLL_LIMITS_SQL && s->bug != SIM_BUG_ROLL_ANY_ORDER)
        (void)snprintf(a->answer, sizeof(a->answer), "%u 0 0 0 0", s->roll_limit);
    return true;
}

static void action_arrives(struct sim *s, struct sim_daemon *d, struct sim_action *a)
{
    usec_t delay;
    if (s->nodes[a->target].dead_host) {
        push_action(s, d, a, SIM_EV_ACTION_LATE, BROKEN_AFTER);
        return;
    }
    if (has_to_wait(s, a)) {
        push_action(s, d, a, SIM_EV_ACTION_AT, 20 * SIM_MS);
        return;
    }
    if (a->fx.kind == FX_FENCE && !a->delayed_until && sim_aimed_now(s) && is_same_server(s, a) &&
        is_entitled(s, a) && sim_chance(s, 15)) {
        a->delayed_until = s->now + (usec_t)sim_below(s, 5000) * SIM_MS;
        push_action(s, d, a, SIM_EV_ACTION_AT, a->delayed_until - s->now);
        return;
    }
    if (!run_sql(s, a))
        err_set(&a->err, a->fx.kind == FX_PROMOTE ? ERR_REFUSED : ERR_SERVER, "the node refuses");
    if (!sim_chance(s, (uint32_t)s->reply_loss_percent) &&
        sim_send(s, a->target, sim_manager_end(d->index), &delay))
        push_action(s, d, a, SIM_EV_ACTION_BACK, delay);
    else
        push_action(s, d, a, SIM_EV_ACTION_LATE, BROKEN_AFTER);
}

void sim_actions_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_action *a = d->process.running[ev->a];
    if (!a || a->id != ev->id)
        return;
    if (ev->kind == SIM_EV_ACTION_AT) {
        action_arrives(s, d, a);
        return;
    }
    if (ev->kind == SIM_EV_ACTION_LATE)
        err_set(&a->err, ERR_TIMEOUT, "not done within the deadline");
    end_action(d, a);
}
