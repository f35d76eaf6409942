/* The manager's shell over the modelled world: its life, what it decides and publishes. Follows the real one. */
#include <string.h>

#include "replication/base/bug.h"
#include "manager.h"

#define TICK          (50 * SIM_MS)
#define PUBLISH_EVERY (500 * SIM_MS)

usec_t sim_manager_now(const struct sim *s, const struct sim_daemon *d)
{
    /* Who is paused with its clock is not asked what time it is. */
    return s->now + d->clock_offset + s->now * d->rate / 1000;
}

void sim_manager_start(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    memset(m, 0, sizeof(*m));
    m->alive = true;
    m->boot = sim_id(s);
    m->view = s->names;
    failover_init(&m->run, &d->durable);
    m->memory = d->durable;
    d->seen.version = 0;
    sim_member_start(s, d);
    sim_push(s, TICK, (struct sim_event){.daemon = d->index, .kind = SIM_EV_TICK, .id = m->boot});
}

void sim_manager_crash(struct sim *s, struct sim_daemon *d)
{
    sim_trace(s, "the daemon crashes in %s", failover_state_name(failover_state_of(&d->m.run)));
    d->m.alive = false;
    d->m.boot = 0;
    memset(d->m.probes, 0, sizeof(d->m.probes));
    memset(d->m.actions, 0, sizeof(d->m.actions));
    sim_proxy_crash(d);
}

bool sim_manager_publish(struct sim *s, struct sim_daemon *d, int writer, bool holding,
                         uint64_t epoch_min, usec_t grace)
{
    struct sim_manager *m = &d->m;
    struct decide_memory *memory = sim_memory(s, d);
    struct decide_publish what = {
        .writer = writer, .holding = holding, .epoch_min = epoch_min, .now = sim_manager_now(s, d)};
    sim_member_assigned(s, d, &what);
    bool moved = decide_topology(&m->view, memory, &m->topology, &what, &m->scratch);
    const struct term_known known = {.fork = &m->fork, .view = &m->view, .now = what.now};
    term_follow(&m->topology, &known, &m->scratch);
    bool due = sim_manager_now(s, d) - m->published_at >= PUBLISH_EVERY;
    if (!moved && !due)
        return false;
    bool of_run = failover_running(&m->run);
    if (moved && !of_run && sim_chance(s, (uint32_t)s->journal_fail_percent))
        return false; /* the journal could not be written: nothing changes */
    if (s->bug == SIM_BUG_EPOCH_KEPT && of_run && writer >= 0)
        m->scratch.epoch = m->topology.epoch;
    topology_copy(&m->topology, &m->scratch);
    m->published_at = sim_manager_now(s, d);
    if (moved || !s->store.on)
        decide_remember(memory, &m->topology);
    writer = m->topology.writer;
    if (writer >= 0 && (moved || !s->store.on))
        memory->writer_start = m->view.nodes[writer].obs.postmaster_start;
    if (moved && !(of_run && s->bug == SIM_BUG_JOURNAL_LIES)) {
        d->durable = *memory;
        d->durable_mark = m->member_status.k.newest;
    }
    if (moved)
        sim_trace(s, "publish epoch %llu writer %d", (unsigned long long)m->topology.epoch, writer);
    sim_check_publish(s, d, &m->topology);
    sim_proxy_mail(s, d, &m->topology, grace);
    return moved;
}

bool sim_manager_workers_drained(const struct sim_daemon *d, uint64_t epoch)
{
    for (int w = 0; w < SIM_WORKERS; w++)
        if (d->workers[w].drained < epoch)
            return false;
    return true;
}

/* False: nothing may be done, because the intent is not on disk, or not in the store. */
static bool abandon(struct sim *s, struct sim_daemon *d, const struct decision *found)
{
    struct decide_memory trial = *sim_memory(s, d);
    if (!s->quorum.k || !decide_abandon(&trial, &d->m.view, found))
        return true;
    if (sim_chance(s, (uint32_t)s->journal_fail_percent))
        return false;
    d->durable = *sim_memory(s, d) = trial;
    sim_trace(s, "a promotion that was not seen is given up");
    return sim_member_recorded(s, d, &trial);
}

/* As cluster_prepare.c: the switchover that the operator wants begins when a replica keeps up. */
static void prepare_switchover(struct sim *s, struct sim_daemon *d, int writer)
{
    struct sim_manager *m = &d->m;
    struct candidate_list list;
    const struct candidate_rules rules = {.timeline = sim_memory(s, d)->timeline,
                                          .writer_lsn = view_position(&m->view, writer),
                                          .writer = writer,
                                          .named = -1,
                                          .will_catch_up = true};
    if (!m->prepare.deadline) {
        prepare_start(&m->prepare, sim_manager_now(s, d), s->failover.catchup_timeout);
        m->asked_at = s->now;
        m->asked_lsn = rules.writer_lsn;
    }
    (void)candidate_rank(&m->view, &rules, &list);
    const enum prepare_verdict v =
        s->bug == SIM_BUG_NO_PREPARE
            ? PREPARE_READY
            : prepare_step(&m->prepare, &m->view, writer, &list, sim_manager_now(s, d));
    for (int i = 0; v == PREPARE_WAIT && i < s->n_nodes; i++)
        sim_probe(s, d, i);
    if (v == PREPARE_READY)
        sim_run_begin(s, d, FAILOVER_SWITCHOVER);
    m->switchover_wanted = v == PREPARE_WAIT;
}

static void decide_now(struct sim *s, struct sim_daemon *d)
{
    static struct decision found;
    struct sim_manager *m = &d->m;
    struct decide_policy p = s->decide;
    if (s->bug == SIM_BUG_IGNORE_VETO)
        p.veto_fresh = -1;
    if (s->bug == SIM_BUG_IGNORE_PROMOTION && p.mode == FAILOVER_FOLLOW)
        p.mode = FAILOVER_MANUAL;
    p.planned = roll_restarts_primary(&m->roll);
    m->view.drained =
        sim_manager_workers_drained(d, m->topology.epoch) && sim_member_all_drained(s, d);
    sim_member_hear(s, d);
    decide(&m->view, sim_memory(s, d), &p, sim_member_authority(s, d), &m->topology,
           sim_manager_now(s, d), &found);
    m->decision = found;
    if (m->view
            .tilt) { /* nothing is decided, but a writer that has become a replica is withdrawn */
        (void)sim_manager_publish(s, d, found.writer, found.holding, 0, 0);
        return;
    }
    sim_cond_check_decision(s, d, &found);
    if (found.verdict != DECIDE_STEADY || !m->switchover_wanted)
        m->prepare = (struct prepare){0};
    if (found.start && !sim_node_repair_holds(s, d)) {
        sim_run_begin(s, d, FAILOVER_UNPLANNED);
        if (failover_running(&m->run))
            return;
    }
    m->verdict = found.verdict;
    /* What others decide, and what is not known yet, is published as it is. */
    if (found.verdict == DECIDE_NO_AUTHORITY || (s->store.on && found.verdict == DECIDE_NONE)) {
        (void)sim_manager_publish(s, d, found.writer, found.holding, 0, 0);
        m->kept = s->bug == SIM_BUG_BUSY_FOLLOWER ? m->topology.writer : -1;
        if (m->kept >= 0)
            sim_manager_repair(s, d);
        return;
    }
    if (!abandon(s, d, &found))
        return;
    if (roll_holds_writes(&m->roll)) {
        found.writer = TOPO_NO_WRITER;
        found.holding = true;
    }
    sim_member_assign(s, d, found.writer, found.holding, 0);
    (void)sim_manager_publish(s, d, found.writer, found.holding, 0, 0);
    m->kept = found.kept;
    if (!sim_member_recorded(s, d, sim_memory(s, d)) || s->decide.mode == FAILOVER_FOLLOW)
        return;
    sim_manager_repair(s, d);
    if (m->switchover_wanted && found.verdict == DECIDE_STEADY && found.writer >= 0)
        prepare_switchover(s, d, found.writer);
}

static int writer_for_lag(const struct sim_daemon *d)
{
    return d->m.topology.version ? d->m.topology.writer : TOPO_NO_WRITER;
}

void sim_manager_work(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    sim_member_tick(s, d);
    view_refresh(&m->view, writer_for_lag(d), &s->lag, sim_manager_now(s, d));
    if (failover_running(&m->run)) {
        sim_node_repair_decide(s, d);
        sim_run_tick(s, d);
    } else {
        decide_now(s, d);
        if (m->alive)
            sim_node_repair_decide(s, d);
    }
    if (s->roll_limit && m->alive)
        sim_roll_tick(s, d);
}

static void tick(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    usec_t now = sim_manager_now(s, d);
    view_tilt(&m->view, tilt_tick(&m->tilt, TICK, now), now);
    for (int i = 0; i < s->n_nodes; i++)
        if (health_next_probe(&m->view.nodes[i].health) <= now)
            sim_probe(s, d, i);
    sim_manager_work(s, d);
    sim_push(s, TICK, (struct sim_event){.daemon = d->index, .kind = SIM_EV_TICK, .id = m->boot});
}

void sim_manager_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct observation o;
    if (!d->m.alive)
        return;
    switch ((int)ev->kind) { /* the others are not for this file */
    case SIM_EV_TICK:
        if (ev->id == d->m.boot)
            tick(s, d);
        break;
    case SIM_EV_PROBE_AT:
        sim_probe_at(s, d, ev);
        break;
    case SIM_EV_PROBE_BACK:
        if (d->m.probes[ev->a].id == ev->id) {
            o = d->m.probes[ev->a].answer;
            sim_probe_done(s, d, ev->a, &o);
        }
        break;
    case SIM_EV_PROBE_LATE:
        if (d->m.probes[ev->a].id == ev->id) {
            memset(&o, 0, sizeof(o));
            o.outcome = OBSERVE_TIMEOUT;
            sim_probe_done(s, d, ev->a, &o);
        }
        break;
    case SIM_EV_ACTION_AT:
        sim_action_at(s, d, ev);
        break;
    case SIM_EV_ACTION_BACK:
        sim_action_done(s, d, ev, d->m.actions[ev->a].ok);
        break;
    case SIM_EV_ACTION_LATE:
        sim_action_done(s, d, ev, false);
        break;
    default:
        BUG("not the manager's event");
    }
}
