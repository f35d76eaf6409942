/* Questions and orders on their way to the nodes and back. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "manager.h"

struct sim_action *sim_action_new(struct sim *s, struct sim_daemon *d,
                                  const struct failover_effect *fx, bool of_run)
{
    for (int i = 0; i < SIM_ACTIONS_MAX; i++)
        if (!d->m.actions[i].id) {
            d->m.actions[i] = (struct sim_action){.id = sim_id(s),
                                                  .fx = *fx,
                                                  .of_run = of_run,
                                                  .term = d->m.member_status.k.term,
                                                  .run = d->m.run.hold_epoch,
                                                  .sent_at = sim_manager_now(s, d)};
            d->m.n_actions += i == d->m.n_actions;
            return &d->m.actions[i];
        }
    BUG("more actions than SIM_ACTIONS_MAX");
}

void sim_action_push(struct sim *s, struct sim_daemon *d, const struct sim_action *a,
                     enum sim_event_kind kind, usec_t delay)
{
    int slot = (int)(a - d->m.actions);
    sim_push(s, delay > 0 ? delay : 0,
             (struct sim_event){.daemon = d->index, .kind = kind, .a = slot, .id = a->id});
}

static int target_of(const struct failover_effect *fx)
{
    return fx->kind == FX_CREATE_SLOT ? fx->to : fx->node;
}

/* As actions_pg.c does it. */
static void call_off_older(struct sim_daemon *d, int node)
{
    for (int i = 0; i < SIM_ACTIONS_MAX; i++) {
        struct sim_action *a = &d->m.actions[i];
        if (a->fx.node == node && (a->fx.kind == FX_REPOINT || a->fx.kind == FX_CREATE_SLOT))
            a->id = 0;
    }
}

void sim_action_send(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx,
                     bool of_run)
{
    usec_t delay;
    sim_check_order(s, d, fx);
    sim_found_check_order(s, fx);
    if (fx->kind == FX_STOP_RECEIVER)
        call_off_older(d, fx->node);
    struct sim_action *a = sim_action_new(s, d, fx, of_run);
    const struct decide_memory *m = of_run ? &d->m.run.memory : sim_memory(s, d);
    const struct quorum_record *r = fx->kind == FX_PROMOTE ? &m->plan : &m->quorum;
    if (s->quorum.k) {
        a->secret = r->secret;
        if (fx->kind == FX_SET_SYNC || fx->kind == FX_PROMOTE)
            a->names = *quorum_newest(r);
    }
    sim_action_push(s, d, a, SIM_EV_ACTION_LATE, fx->deadline - sim_manager_now(s, d));
    if (sim_send(s, sim_manager_end(d->index), target_of(fx), &delay))
        sim_action_push(s, d, a, SIM_EV_ACTION_AT, delay + (of_run ? sim_trouble_order(s, d) : 0));
}

void sim_action_at(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_action *a = &d->m.actions[ev->a];
    if (a->id != ev->id)
        return;
    const struct sim_node *n = &s->nodes[target_of(&a->fx)];
    usec_t delay;
    if (n->dead_host)
        return;
    /* The order waits in the socket, for the disk, or for the end of the receiver. */
    if (n->frozen || n->disk_hangs ||
        (a->fx.kind == FX_STOP_RECEIVER && sim_member_entitled(s, a->fx.node, a->term) &&
         sim_cond_keeps_receiver(&s->nodes[a->fx.node]))) {
        sim_push(s, 20 * SIM_MS, *ev);
        return;
    }
    if (a->fx.kind == FX_CHECKPOINT && s->now < n->sync_at) { /* the checkpointer is busy */
        sim_push(s, n->sync_at - s->now, *ev);
        return;
    }
    a->fork.frontier = 0;
    if (a->fx.kind == FX_PROMOTE && n->recovery)
        a->fork = (struct term_fork){.frontier = sim_tx_frontier(s, a->fx.node, n->replay),
                                     .replayed = n->replay};
    a->ok = sim_member_entitled(s, target_of(&a->fx), a->term) &&
            (a->fx.kind == FX_STOP || a->fx.kind == FX_START ? sim_stop_act(s, a)
                                                             : sim_pg_act(s, &a->fx));
    const bool names = a->fx.kind == FX_SET_SYNC ||
                       (a->fx.kind == FX_PROMOTE && s->quorum.k && s->bug != SIM_BUG_LATE_NAMES);
    if (a->ok && names)
        sim_pg_set_sync(s, a->fx.node, a->secret, &a->names);
    if (a->ok && a->fx.kind == FX_SLOTS)
        sim_slots_apply(s, a->fx.node, &d->m.slot_work[a->fx.node].plan);
    if (a->ok && a->fx.kind == FX_REPOINT)
        s->nodes[a->fx.node].app = a->secret;
    if (!sim_chance(s, (uint32_t)s->reply_loss_percent) &&
        sim_send(s, target_of(&a->fx), sim_manager_end(d->index), &delay))
        sim_action_push(s, d, a, SIM_EV_ACTION_BACK, delay);
}

/* The manager forgets an action at its deadline; the order may still be on its way (see action_at: it is not, in this
 * model, once forgotten; a frozen node keeps it until then). */
void sim_action_done(struct sim *s, struct sim_daemon *d, const struct sim_event *ev, bool ok)
{
    struct sim_action a = d->m.actions[ev->a];
    if (a.id != ev->id)
        return;
    d->m.actions[ev->a].id = 0;
    if (ok && a.fork.frontier) { /* as cluster_action.c takes it */
        d->m.fork = a.fork;
        d->m.fork.at = a.sent_at;
        (void)str_copy(d->m.fork.node, sizeof(d->m.fork.node), d->m.view.nodes[a.fx.node].name);
        if (s->bug == SIM_BUG_LATE_FRONTIER)
            d->m.fork.frontier += 5;
    }
    if (a.of_run && a.run != d->m.run.hold_epoch)
        return;
    if (a.of_run) {
        sim_run_step(s, d,
                     &(struct failover_event){.kind = ok ? FAILOVER_EV_DONE : FAILOVER_EV_FAILED,
                                              .effect = a.fx.kind,
                                              .node = a.fx.node,
                                              .to = a.fx.to,
                                              .epoch = a.fx.epoch,
                                              .lsn = a.fx.lsn_to});
    } else if (a.fx.kind == FX_CHECKPOINT) {
        d->m.confirm_at = 0;
        if (ok && d->m.watch.in_force_since && a.sent_at >= d->m.watch.in_force_since) {
            d->m.watch.sure = true;
            d->m.watch.in_force_since = sim_manager_now(s, d);
        }
    } else if (ok && a.fx.kind == FX_UNFENCE && !failover_running(&d->m.run)) {
        sim_memory(s, d)->fenced[0] = '\0';
    } else if (ok && a.fx.kind == FX_CREATE_SLOT && sim_member_authority(s, d) == AUTHORITY_HELD) {
        a.fx.kind = FX_REPOINT;
        a.fx.deadline = sim_manager_now(s, d) + SIM_SEC;
        sim_action_send(s, d, &a.fx, false);
    }
}

void sim_probe(struct sim *s, struct sim_daemon *d, int i)
{
    struct sim_probe *p = &d->m.probes[i];
    usec_t delay;
    if (p->id)
        return;
    p->id = sim_id(s);
    p->sent_at = sim_manager_now(s, d);
    sim_push(
        s, health_probe_timeout(&d->m.view.nodes[i].health, &s->health),
        (struct sim_event){.daemon = d->index, .kind = SIM_EV_PROBE_LATE, .a = i, .id = p->id});
    if (sim_send(s, sim_manager_end(d->index), i, &delay))
        sim_push(
            s, delay,
            (struct sim_event){.daemon = d->index, .kind = SIM_EV_PROBE_AT, .a = i, .id = p->id});
}

void sim_probe_done(struct sim *s, struct sim_daemon *d, int i, struct observation *o)
{
    struct sim_probe *p = &d->m.probes[i];
    o->sent_at = p->sent_at;
    /* A question may wait in a server that stands still; its answer tells of the moment it comes. */
    o->received_at = s->bug == SIM_BUG_NO_SETTLE ? p->sent_at : sim_manager_now(s, d);
    p->id = 0;
    enum health_verdict was = d->m.view.nodes[i].health.verdict;
    const char *writer = sim_memory(s, d)->writer;
    if (o->outcome == OBSERVE_OK && o->role == ROLE_PRIMARY &&
        (i == d->m.topology.writer ||
         (d->m.topology.writer < 0 && !strcmp(writer, d->m.view.nodes[i].name)))) {
        d->m.view.peers_of = i;
        d->m.view.peers = p->peers;
        for (int k = 0; s->bug == SIM_BUG_COUNT_ALL && k < p->peers.n; k++)
            d->m.view.peers.peers[k].flush_lsn = UINT64_MAX;
    }
    p->slots.asked_at = p->sent_at;
    if (o->outcome == OBSERVE_OK)
        observe_slots_take(&d->m.slots[i], &p->slots);
    struct health others[SIM_NODES_MAX];
    for (int j = 0; j < s->n_nodes; j++)
        others[j] = d->m.view.nodes[j].health;
    if (o->outcome == OBSERVE_OK)
        d->m.limit_seen[i] = o->limits[0];
    sim_bugs_seen(s, d, i, o);
    bool changed = view_observe(&d->m.view, i, &s->health, o);
    sim_cond_check_probe(s, d, i, o->outcome == OBSERVE_OK);
    for (int j = 0; s->bug == SIM_BUG_NO_SECOND_CHANCE && j < s->n_nodes; j++)
        if (j != i)
            d->m.view.nodes[j].health = others[j];
    if (d->m.view.nodes[i].health.verdict != was)
        sim_trace(s, "node %d is %s (%s)", i,
                  health_verdict_name(d->m.view.nodes[i].health.verdict),
                  observe_outcome_name(o->outcome));
    if (health_next_probe(&d->m.view.nodes[i].health) <= sim_manager_now(s, d))
        sim_probe(s, d, i);
    if (changed || failover_running(&d->m.run))
        sim_manager_work(s, d);
}

void sim_probe_at(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    const struct sim_node *n = &s->nodes[ev->a];
    usec_t delay;
    if (d->m.probes[ev->a].id != ev->id || n->dead_host)
        return;
    if (n->frozen) { /* the question waits in the socket */
        sim_push(s, 20 * SIM_MS, *ev);
        return;
    }
    if (sim_chance(s, (uint32_t)s->reply_loss_percent))
        return;
    sim_pg_observe(s, ev->a, &d->m.probes[ev->a].answer);
    sim_cond_beat(s, d, ev->a, &d->m.probes[ev->a].answer);
    sim_pg_peers(s, ev->a, &d->m.probes[ev->a].peers);
    sim_slots_observe(s, ev->a, &d->m.probes[ev->a].slots);
    if (sim_send(s, ev->a, sim_manager_end(d->index), &delay))
        sim_push(s, delay + (s->stale_max ? (usec_t)sim_below(s, (uint32_t)s->stale_max) : 0),
                 (struct sim_event){
                     .daemon = d->index, .kind = SIM_EV_PROBE_BACK, .a = ev->a, .id = ev->id});
}
