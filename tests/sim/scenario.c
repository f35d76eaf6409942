#include "scenario.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "sim.h"

/* By then there is a leader, the replicas have their slots, and a quorum is in force. */
#define SETTLED (4 * SIM_SEC)

const struct sim_scenario *sim_scenario_at(int k)
{
    static const struct sim_scenario *const lists[] = {
        sim_failover_scenarios, sim_promotion_scenarios, sim_site_scenarios,
        sim_snapshot_scenarios, sim_command_scenarios,   sim_power_scenarios};
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (const struct sim_scenario *c = lists[i]; c->name; c++)
            if (k-- == 0)
                return c;
    return NULL;
}

void sim_scenario_init(struct sim *s)
{
    const struct sim_scenario *c = s->script.scenario;
    s->n_nodes = c->nodes;
    s->n_daemons = c->daemons;
    s->store.on = c->daemons > 1;
    s->quorum.k = c->quorum;
    s->mode = FAILOVER_AUTOMATIC;
    s->step_down = STEP_DOWN_STOP;
    s->delay_max = 300;
    s->write_every = 100 * SIM_MS;
    s->found = -1;
    sim_pg_init(s);
    for (int i = 0; i < s->n_nodes; i++)
        s->names.nodes[i].priority = s->n_nodes - i;
    prng_init(&s->layout.prng, s->seed);
    sim_slots_init(s);
    sim_shares_init(s);
    /* That excludes all random faults, and keeps the operator who cleans up after them. */
    s->history = (struct sim_history){.on = true, .only = true, .step_at = SIM_FAULTS_END};
    prng_init(&s->history.prng, s->seed);
    sim_node_repair_init(s);
    s->repair.alone = false;
    sim_hold_init(s);
    s->hold.on = false;
    if (c->configure)
        c->configure(s);
    if (s->store.on)
        sim_etcd_init(s);
    memset(&s->store.files, 0, sizeof(s->store.files));
    s->store.outage = OUTAGE_NONE;
    for (int i = 0; i < s->n_daemons; i++)
        s->store.failsafe[i].on = c->failsafe;
}

void sim_scenario_tick(struct sim *s)
{
    struct sim_script *p = &s->script;
    if (!p->scenario || (s->now < SETTLED && !p->scenario->from_start))
        return;
    if (!p->since) {
        p->since = s->now;
        p->leader = sim_leader(s)->index;
        p->member = (p->leader + 1) % s->n_daemons;
    }
    while (!s->healed && p->scenario->steps[p->step] && p->scenario->steps[p->step](s)) {
        sim_trace(s, "step %d is taken", p->step++);
        p->since = s->now;
    }
    if (s->healed && p->scenario->steps[p->step])
        sim_check_fail(s, "a scenario takes all its steps", "step %d waits", p->step);
}
