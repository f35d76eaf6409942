/* The steps that several files of scenarios share, and what steps look at and do. */
#ifndef TANIST_SIM_SCENARIO_STEPS_H
#define TANIST_SIM_SCENARIO_STEPS_H

#include "sim.h"

static inline struct sim_daemon *first_leader(struct sim *s)
{
    return &s->daemons[s->script.leader];
}

static inline struct sim_daemon *member(struct sim *s)
{
    return &s->daemons[s->script.member];
}

static inline const struct view_node *seen_by(const struct sim_daemon *d, int node)
{
    return &d->cluster->view.nodes[node];
}

static inline bool has_waited(const struct sim *s, usec_t time)
{
    return s->now - s->script.since >= time;
}

/* `end` is a node or SIM_STORE_END. */
static inline void set_cut(struct sim *s, const struct sim_daemon *d, int end, bool cut)
{
    s->cut[sim_manager_end(d->index)][end] = s->cut[end][sim_manager_end(d->index)] = cut;
}

static inline void power_off(struct sim *s, int node)
{
    sim_pg_crash(s, node);
    s->nodes[node].dead_host = true;
}

static inline bool is_primary(const struct sim *s, int node)
{
    return s->nodes[node].up && !s->nodes[node].starting && !s->nodes[node].recovery;
}

static inline bool primary_is_announced(const struct sim *s, int node)
{
    return s->check.newest_writer == node;
}

/* No daemon learns of the WAL that follows the snapshot. */
static inline void snapshot_primary_unwatched(struct sim *s)
{
    sim_history_take_snapshot(s, 0);
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], 0, true);
}

static inline bool switch_over_to_1(struct sim *s)
{
    s->operator.switchover = s->nodes[1].recovery;
    return !s->operator.switchover;
}

static inline bool node_1_is_announced(struct sim *s)
{
    return primary_is_announced(s, 1);
}

static inline bool node_2_is_announced(struct sim *s)
{
    return primary_is_announced(s, 2);
}

static inline bool lose_etcd(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, true);
    return true;
}

static inline bool promote_node_1_by_hand(struct sim *s)
{
    s->by_hand = BIT(1);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 1, .to = -1});
}

static inline bool lose_primary(struct sim *s)
{
    power_off(s, 0);
    return true;
}

static inline bool snapshot_primary(struct sim *s)
{
    sim_history_take_snapshot(s, 0);
    return true;
}

static inline bool start_only_the_snapshot(struct sim *s)
{
    if (!has_waited(s, 200 * SIM_MS))
        return false;
    power_off(s, 1);
    sim_history_set_back(s, 0);
    for (int i = 0; i < s->n_daemons; i++) {
        sim_faults_crash(s, &s->daemons[i]);
        set_cut(s, &s->daemons[i], 0, false);
    }
    return true;
}

static inline bool crash_leader(struct sim *s)
{
    sim_faults_crash(s, first_leader(s));
    return true;
}

static inline bool node_0_is_protected(struct sim *s)
{
    return view_is_protected(seen_by(first_leader(s), 0));
}

#endif
