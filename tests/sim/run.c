#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "sim.h"

#define STREAM_EVERY (20 * SIM_MS)

#define CALM         (10 * SIM_SEC) /* of this the end of a run may be told */

/* By a generator of its own: with one daemon a seed gives the run that it always gave. */
static void configure_daemons(struct sim *s, int wanted)
{
    static const int sizes[] = {1, 1, 1, 1, 2, 2, 3, 3, 3, 4, 5};
    struct prng prng;
    prng_init(&prng, s->seed ^ UINT64_C(0x7a6e6973745f6e73));
    const int n = sizes[prng_below(&prng, s->aimed.on ? 7 : ARRAY_LEN(sizes))];
    const unsigned needs = sim_bug_needs(s->bug);
    if (!wanted && (needs & NEEDS_MEMBERS))
        wanted = n > 1 ? n : 2;
    if (!wanted && (needs & NEEDS_ALONE))
        wanted = 1;
    s->n_daemons = wanted ? wanted : n;
    s->store.on = s->n_daemons > 1 || (!wanted && prng_below(&prng, 10) == 0);
}

static void configure(struct sim *s)
{
    static const int sizes[] = {3, 3, 3, 2, 4, 5, 1, 3, 6, 7};
    const unsigned needs = sim_bug_needs(s->bug);
    s->n_nodes = sizes[sim_below(s, s->aimed.on ? 5 : 10)];
    quorum_policy_default(&s->quorum);
    if (s->n_nodes > 1 && (sim_chance(s, 50) || (needs & NEEDS_QUORUM)) && !(needs & NEEDS_ASYNC))
        s->quorum.k = 1 + (int)sim_below(s, (uint32_t)(s->n_nodes > 4 ? 3 : s->n_nodes - 1));
    s->delay_max = 300 + (usec_t)sim_below(s, sim_chance(s, 20) ? 30000 : 3000);
    s->mode = !s->quorum.k && (sim_chance(s, 12) || (needs & NEEDS_FOLLOW)) ? FAILOVER_FOLLOW
                                                                            : FAILOVER_AUTOMATIC;
    if (sim_chance(s, 40) && !(needs & NEEDS_NO_STOP))
        s->step_down = s->seed % 2 ? STEP_DOWN_SQL : STEP_DOWN_STOP;
    s->write_every = (sim_chance(s, 50) && !s->aimed.on ? 40 : 300) * SIM_MS;
    if (s->store.on) /* as many clients, but they come by several ways */
        s->write_every *= s->n_daemons;
    s->bypass_every = (20 + (usec_t)sim_below(s, 480)) * SIM_MS;
    s->heal_at = SIM_FAULTS_END;
    s->end_at = SIM_FAULTS_END + SIM_REST;
    s->check.newest_writer = s->check.reign.writer = s->still = -1;
}

/* What happens inside of a daemon waits while that stands still. */
static bool is_inside(enum sim_event_kind kind)
{
    static const bool inside[SIM_EV_NR] = {
        [SIM_EV_RESTART] = true,      [SIM_EV_TIMER] = true,      [SIM_EV_WAKE] = true,
        [SIM_EV_RESOLVED] = true,     [SIM_EV_PROBE_LOST] = true, [SIM_EV_MESSAGE_LATE] = true,
        [SIM_EV_PROBE_BACK] = true,   [SIM_EV_PROBE_LATE] = true, [SIM_EV_ACTION_BACK] = true,
        [SIM_EV_ACTION_LATE] = true,  [SIM_EV_CLIENT] = true,     [SIM_EV_WRITE_BACK] = true,
        [SIM_EV_TX_NEXT] = true,      [SIM_EV_TX_XID] = true,     [SIM_EV_TX_BACK] = true,
        [SIM_EV_ASK_BACK] = true,     [SIM_EV_ADOPT] = true,      [SIM_EV_GRACE] = true,
        [SIM_EV_ETCD_BACK] = true,    [SIM_EV_ETCD_LATE] = true,  [SIM_EV_ETCD_WATCH] = true,
        [SIM_EV_MESSAGE_BACK] = true,
    };
    return inside[kind];
}

static void step_models(struct sim *s)
{
    sim_found_follow(s);
    sim_found_check_state(s);
    sim_node_repair_tick(s);
    sim_pg_stream(s);
    sim_slots_step(s);
    sim_shares_step(s);
    sim_proxy_synced(s);
    sim_layout_tick(s);
    sim_sites_tick(s);
    sim_excuses_tick(s);
    sim_protections_tick(s);
    sim_history_tick(s);
    sim_power_tick(s);
    sim_hold_tick(s);
    sim_operator_tick(s);
    for (int i = 0; s->store.on && i < s->n_daemons; i++) {
        sim_files_tick(s, &s->daemons[i]);
        sim_failsafe_tick(s, &s->daemons[i]);
    }
}

static void dispatch(struct sim *s, const struct sim_event *ev)
{
    struct sim_daemon *d = &s->daemons[ev->daemon];
    if (d->stopped && is_inside(ev->kind)) {
        sim_push(s, 20 * SIM_MS, *ev);
        return;
    }
    s->who = ev->daemon;
    switch (ev->kind) {
    case SIM_EV_TIMER:
    case SIM_EV_WAKE:
        sim_loop_event(s, d, ev);
        break;
    case SIM_EV_RESOLVED:
    case SIM_EV_PROBE_AT:
    case SIM_EV_PROBE_BACK:
    case SIM_EV_PROBE_LATE:
    case SIM_EV_PROBE_LOST:
        sim_probe_event(s, d, ev);
        break;
    case SIM_EV_ACTION_AT:
    case SIM_EV_ACTION_BACK:
    case SIM_EV_ACTION_LATE:
        sim_actions_event(s, d, ev);
        break;
    case SIM_EV_PROMOTED:
    case SIM_EV_UP:
        sim_pg_event(s, ev);
        break;
    case SIM_EV_STOP:
        sim_stop_event(s, ev);
        break;
    case SIM_EV_STREAM:
        step_models(s);
        sim_push(s, STREAM_EVERY, *ev);
        break;
    case SIM_EV_CLIENT:
    case SIM_EV_WRITE_AT:
    case SIM_EV_BYPASS:
    case SIM_EV_WRITE_BACK:
    case SIM_EV_ADOPT:
    case SIM_EV_GRACE:
        sim_proxy_event(s, d, ev);
        break;
    case SIM_EV_TX_NEXT:
    case SIM_EV_TX_AT:
    case SIM_EV_TX_XID:
    case SIM_EV_TX_COMMIT:
    case SIM_EV_TX_BACK:
    case SIM_EV_ASK_AT:
    case SIM_EV_ASK_BACK:
        sim_tx_event(s, d, ev);
        break;
    case SIM_EV_ETCD_AT:
    case SIM_EV_ETCD_BACK:
    case SIM_EV_ETCD_LATE:
    case SIM_EV_ETCD_WATCH:
        sim_etcd_event(s, ev);
        break;
    case SIM_EV_MESSAGE_AT:
    case SIM_EV_MESSAGE_BACK:
    case SIM_EV_MESSAGE_LATE:
        sim_failsafe_event(s, d, ev);
        break;
    case SIM_EV_RESTORE:
        sim_restore_event(s);
        break;
    case SIM_EV_TROUBLE:
        sim_trouble_event(s, ev);
        break;
    case SIM_EV_FAULT:
    case SIM_EV_UNDO:
    case SIM_EV_HEAL:
    case SIM_EV_RESTART:
        sim_faults_event(s, ev);
        break;
    case SIM_EV_OPERATOR:
        sim_faults_operator(s);
        break;
    case SIM_EV_NONE:
    case SIM_EV_NR:
        BUG("an event without a kind");
    }
}

/* Calm for long enough after the faults: nothing more will happen. */
static bool over(struct sim *s)
{
    if (s->now > s->end_at)
        return true;
    if (!s->healed || !sim_check_calm(s))
        s->calm_since = 0;
    else if (!s->calm_since)
        s->calm_since = s->now;
    return s->calm_since && s->now - s->calm_since > CALM;
}

/* For people: where everybody was when it ended. */
static void dump(struct sim *s)
{
    const struct quorum_record *r = &sim_leader(s)->cluster->failover.memory.quorum;
    for (int i = 0; s->trace && i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        sim_trace(
            s,
            "node %d: %s%s%s timeline %u branch %u flush %llu confirmed %llu follows %d%s%s%s [%s]",
            i, n->up ? "up" : "down", n->frozen ? " frozen" : "",
            n->recovery ? " replica" : " primary", n->timeline, n->branch,
            (unsigned long long)n->flush, (unsigned long long)n->confirmed, n->upstream,
            n->streaming ? " streaming" : "", n->app ? " named" : "",
            n->read_only ? " read-only" : "", n->sync.text);
    }
    for (int i = 0; s->trace && i < r->n; i++)
        sim_trace(s, "record %d: any %d of %d", i, r->c[i].k, r->c[i].n);
}

/* Most events are these. They change no leader and no failover. */
static bool is_of_client(enum sim_event_kind kind)
{
    return kind >= SIM_EV_CLIENT && kind <= SIM_EV_GRACE;
}

static void check_daemons(struct sim *s, struct sim_daemon *active)
{
    sim_daemon_check(s, active);
    for (int i = 0; i < s->n_daemons; i++)
        sim_check_always(s, &s->daemons[i]);
    sim_check_leaders(s);
}

static void start(struct sim *s, int i)
{
    struct sim_daemon *d = &s->daemons[i];
    d->index = i;
    /* A manager's clock does not begin at zero: that would hide "never" taken for a moment. */
    d->clock_offset = 1000 * SIM_SEC;
    d->rate = s->store.on ? (int)sim_below(s, 11) - 5 : 0;
    sim_proxy_start(s, d);
    sim_daemon_start(s, d);
}

static void init_models(struct sim *s)
{
    sim_pg_init(s);
    sim_aimed_init(s);
    if (s->sites.n) {
        sim_sites_init(s);
    } else {
        sim_found_init(s);
        sim_layout_init(s);
    }
    sim_roll_init(s);
    sim_slots_init(s);
    sim_shares_init(s);
    sim_power_init(s);
    sim_history_init(s);
    sim_node_repair_init(s);
    sim_hold_init(s);
    if (s->store.on)
        sim_etcd_init(s);
}

bool sim_run(struct sim *s, const struct sim_options *o)
{
    struct sim_event ev;
    memset(s, 0, sizeof(*s));
    sim_world = s;
    s->seed = o->seed;
    s->bug = o->bug;
    s->trace = o->trace;
    s->hash = UINT64_C(14695981039346656037);
    prng_init(&s->prng, s->seed);
    const bool aimed = s->bug ? (sim_bug_needs(s->bug) & NEEDS_AIM) != 0 : s->seed % 7 < 3;
    s->aimed.on = (aimed || o->aimed) && !o->scenario;
    configure_daemons(s, o->daemons);
    configure(s);
    if (o->sites || (sim_bug_needs(s->bug) & NEEDS_SITES))
        sim_sites_configure(s);
    s->script.scenario = o->scenario;
    if (o->scenario)
        sim_scenario_init(s);
    else
        init_models(s);
    if (o->history_only && !s->history.on)
        return true;
    for (int i = 0; i < s->n_daemons; i++)
        start(s, i);
    sim_faults_init(s);
    if (s->layout.zones_only || s->history.only || s->power.only)
        s->fault_kinds = 0;
    else if (s->store.on)
        sim_trouble_init(s);
    sim_push(s, STREAM_EVERY, (struct sim_event){.kind = SIM_EV_STREAM});
    if (s->quorum.k)
        sim_push(s, SIM_SEC, (struct sim_event){.kind = SIM_EV_BYPASS});
    if (sim_chance(s, 50) && !s->store_only && !s->layout.zones_only && !o->scenario)
        sim_push(s, (5 + (usec_t)sim_below(s, 30)) * SIM_SEC,
                 (struct sim_event){.kind = SIM_EV_OPERATOR});
    while (!s->check.broken && sim_pop(s, &ev)) {
        if (ev.kind == SIM_EV_STREAM && over(s))
            break;
        if (ev.kind == SIM_EV_STREAM)
            sim_check_healed(s);
        dispatch(s, &ev);
        if (is_of_client(ev.kind))
            continue;
        check_daemons(s, &s->daemons[ev.daemon]);
        sim_scenario_tick(s);
    }
    if (!s->check.broken)
        sim_check_end(s);
    if (s->check.broken)
        dump(s);
    for (int i = 0; i < s->n_daemons; i++)
        sim_daemon_free(s, &s->daemons[i]);
    return s->check.broken == NULL;
}
