/* Between the cluster and the pure core: the checks see what is asked and answered here, and some
 * planted bugs change it. */
#include "check_forecast.h"
#include "sim.h"

/* ---- observations, decisions and snapshots ---- */

WRAP(view_observe);
bool __wrap_view_observe(struct view *v, int i, const struct health_policy *p,
                         const struct observation *o)
{
    static struct observation spoiled;
    struct sim *s = sim_world;
    struct sim_daemon *d = sim_current();
    struct health others[SIM_NODES_MAX];
    const bool forgets = s->bug == SIM_BUG_NO_SECOND_CHANCE;
    if (o->outcome == OBSERVE_OK)
        d->process.notes.limit_seen[i] = o->limits[0];
    else
        sim_check_forecast(s, d, i);
    if (s->bug) {
        spoiled = *o;
        sim_bugs_seen(s, d->cluster, i, &spoiled);
    }
    for (int j = 0; forgets && j < v->n_nodes; j++)
        others[j] = v->nodes[j].health;
    const bool changed = __real_view_observe(v, i, p, s->bug ? &spoiled : o);
    sim_cond_check_probe(s, d, i, o->outcome == OBSERVE_OK);
    for (int j = 0; forgets && j < v->n_nodes; j++)
        if (j != i)
            v->nodes[j].health = others[j];
    return changed;
}

WRAP(decide);
void __wrap_decide(const struct view *v, const struct decide_memory *m,
                   const struct decide_policy *p, enum authority a, const struct topology *prev,
                   usec_t now, struct decision *out)
{
    struct sim *s = sim_world;
    struct decide_policy policy = *p;
    if (s->bug == SIM_BUG_IGNORE_PROMOTION && policy.mode == FAILOVER_FOLLOW)
        policy.mode = FAILOVER_MANUAL;
    __real_decide(v, m, &policy, a, prev, now, out);
    if (!v->tilt)
        sim_cond_check_decision(s, sim_current(), out);
}

WRAP(publish_topology);
void __wrap_publish_topology(struct publish *p, int cluster, const struct topology *t)
{
    sim_check_publish(sim_world, sim_current(), t);
    if (!sim_world->check.broken)
        __real_publish_topology(p, cluster, t);
}

/* The step before is recorded when the cluster asks for the next one. */
WRAP(quorum_next);
void __wrap_quorum_next(const struct quorum_record *r, struct quorum_watch *w,
                        const struct quorum_look *l, struct quorum_step *out)
{
    struct sim *s = sim_world;
    struct sim_daemon *d = sim_current();
    struct quorum_policy policy = *l->policy;
    struct quorum_look look = *l;
    if (d->process.notes.quorum_stepped) {
        sim_check_quorum(s);
        sim_faults_quorum(s);
    }
    if (s->bug == SIM_BUG_STALE_WATCH)
        w->secret = r->secret;
    policy.other_zone = policy.other_zone && s->bug != SIM_BUG_SAME_ZONE;
    look.policy = &policy;
    __real_quorum_next(r, w, &look, out);
    if (out->what == QUORUM_JOURNAL)
        sim_bugs_quorum_step(s, d->cluster, out);
    d->process.notes.quorum_stepped = out->what == QUORUM_JOURNAL;
}

/* ---- failovers and switchovers ---- */

WRAP(prepare_start);
void __wrap_prepare_start(struct prepare *p, usec_t now, usec_t timeout)
{
    struct sim_daemon *d = sim_current();
    const struct cluster *c = d->cluster;
    d->process.notes.asked_at = sim_world->now;
    d->process.notes.asked_lsn = c->topo.writer < 0 ? 0 : view_position(&c->view, c->topo.writer);
    __real_prepare_start(p, now, timeout);
}

static void check_effects(struct sim *s, struct sim_daemon *d, const struct failover_effects *fx)
{
    for (int i = 0; i < fx->n; i++)
        sim_check_effect(s, d, &fx->e[i]);
}

WRAP(failover_start);
int __wrap_failover_start(struct failover *f, const struct failover_request *r,
                          const struct failover_input *in, struct failover_effects *fx,
                          struct err *e)
{
    struct sim *s = sim_world;
    struct sim_daemon *d = sim_current();
    const bool planned = r->kind == FAILOVER_SWITCHOVER;
    if (fx)
        sim_check_start(s, d, r->kind);
    const int rc = __real_failover_start(f, r, in, fx, e);
    if (rc != 0 || !fx)
        return rc;
    sim_daemon_check(s, d);
    sim_faults_run(s);
    if (!sim_sites_is_outdated(s, d))
        s->check.pure_switchover = planned;
    s->check.switchovers += planned;
    s->check.failovers += !planned;
    check_effects(s, d, fx);
    return 0;
}

WRAP(failover_step);
void __wrap_failover_step(struct failover *f, const struct failover_event *ev,
                          const struct failover_input *in, struct failover_effects *fx)
{
    struct sim *s = sim_world;
    struct sim_daemon *d = sim_current();
    struct failover_input input = *in;
    const enum failover_state was = failover_state_of(f);
    if (was == FAILOVER_STEADY) {
        __real_failover_step(f, ev, in, fx);
        return;
    }
    if (s->bug == SIM_BUG_OLD_LEADER_LEASE)
        input.authority = AUTHORITY_HELD;
    sim_bugs_mislead(s, d->cluster, true);
    __real_failover_step(f, ev, &input, fx);
    sim_bugs_mislead(s, d->cluster, false);
    if (failover_state_of(f) == FAILOVER_CATCHUP && was != FAILOVER_CATCHUP) {
        sim_cond_check_chosen(s, d);
        sim_layout_check_chosen(s, d);
    }
    sim_sites_check_run(s, f);
    if (f->kind != FAILOVER_SWITCHOVER && failover_running(f))
        s->check.pure_switchover = false;
    check_effects(s, d, fx);
    if (failover_running(f))
        return;
    s->check.kept += f->result == FAILOVER_KEPT;
    s->check.gave_up += f->result == FAILOVER_GAVE_UP;
    s->check.promotions += f->result == FAILOVER_PROMOTED;
}
