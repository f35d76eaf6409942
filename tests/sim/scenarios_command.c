/* Scenarios of commands, and of failovers whose leader is lost or slow. */
#include "replication/cluster/cluster_command.h"
#include "replication/cluster/cluster_quorum.h"
#include "replication/cluster/cluster_repeat.h"
#include "scenario_steps.h"

/* The answer to the scenario's command. */
static usec_t answered_at;
static struct err answer;

static void on_answer(void *arg, const struct err *e, const char *text)
{
    (void)arg;
    (void)text;
    answered_at = sim_world->now;
    answer = *e;
}

static bool give(struct sim *s, struct sim_daemon *d, struct manager_cmd cmd)
{
    answered_at = 0;
    s->who = d->index;
    cluster_repeat_command(d->cluster, &cmd, on_answer, NULL);
    return true;
}

static void set_manual_mode(struct sim *s)
{
    s->mode = FAILOVER_MANUAL;
}

static bool switch_over_on_member(struct sim *s)
{
    if (s->quorum.k && cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    return give(s, member(s), (struct manager_cmd){.kind = MANAGER_SWITCHOVER});
}

static bool switch_over_on_leader(struct sim *s)
{
    return give(s, first_leader(s), (struct manager_cmd){.kind = MANAGER_SWITCHOVER});
}

static bool fail_over_on_member(struct sim *s)
{
    return first_leader(s)->cluster->decision.verdict == DECIDE_DOWN_MANUAL &&
           give(s, member(s),
                (struct manager_cmd){
                    .kind = MANAGER_FAILOVER, .accept_data_loss = true, .force = true});
}

/* As a member does that has not read the last record. */
static bool repeat_on_timeline_1(struct sim *s)
{
    const struct manager_cmd cmd = {.kind = MANAGER_SWITCHOVER, .repeats_on = 1};
    answered_at = 0;
    s->who = s->script.member;
    cluster_command(member(s)->cluster, &cmd, on_answer, NULL);
    return true;
}

static bool lose_leader_if(struct sim *s, bool due)
{
    if (due)
        sim_faults_crash(s, first_leader(s));
    return due;
}

static bool lose_leader_in_the_hold(struct sim *s)
{
    return lose_leader_if(s, failover_state_of(&first_leader(s)->cluster->failover) ==
                                 FAILOVER_REVOKING);
}

static bool lose_leader_after_the_stop(struct sim *s)
{
    return lose_leader_if(s, !s->nodes[0].up);
}

static bool lose_leader_after_the_promotion(struct sim *s)
{
    return lose_leader_if(s, is_primary(s, 1));
}

static bool lose_etcd_in_the_hold(struct sim *s)
{
    return first_leader(s)->cluster->topo.writer < 0 && lose_etcd(s);
}

static bool find_etcd_after_the_lease(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, !has_waited(s, 4 * SIM_SEC));
    return has_waited(s, 4 * SIM_SEC);
}

static bool lose_etcd_after_the_announcement(struct sim *s)
{
    return first_leader(s)->cluster->topo.writer == 1 && lose_etcd(s);
}

static bool failover_counts_as_done(struct sim *s)
{
    return first_leader(s)->cluster->past.runs[false][true].n == 1;
}

static bool slow_down_etcd(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        s->store.slow[i] = 700 * SIM_MS;
    return has_waited(s, 2 * SIM_SEC);
}

static bool is_still_the_first_term(struct sim *s)
{
    return s->store.state.term == 1;
}

static bool cancel_without_a_leader(struct sim *s)
{
    if (failover_running(&first_leader(s)->cluster->failover))
        return false;
    sim_operator_command(s, first_leader(s), MANAGER_CANCEL, -1);
    return true;
}

static bool start_node_0(struct sim *s)
{
    s->nodes[0].dead_host = false;
    sim_pg_start(s, 0);
    return true;
}

static bool ends_with(struct sim *s, bool success, uint32_t timeline)
{
    if (!answered_at || s->now < answered_at + 2 * SIM_SEC)
        return false;
    if ((answer.code == 0) != success || sim_record(s)->timeline != timeline)
        sim_check_fail(s, "a command outlasts its leader, and switches at most once",
                       "timeline %u, answer '%s'", sim_record(s)->timeline, answer.text);
    return true;
}

static bool succeeds_by_one_switch(struct sim *s)
{
    return ends_with(s, true, 2);
}

static bool fails_after_one_switch(struct sim *s)
{
    return ends_with(s, false, 2);
}

static bool fails_without_a_switch(struct sim *s)
{
    return has_waited(s, 8 * SIM_SEC) && ends_with(s, false, 1);
}

/* ---- The operator adopts a promoted replica, while a member still serves the primary. ---- */

static bool cut_off_member_and_hide_primary(struct sim *s)
{
    if (!view_is_refused(seen_by(first_leader(s), 1)))
        return false;
    set_cut(s, member(s), SIM_STORE_END, true);
    set_cut(s, first_leader(s), 0, true);
    for (int w = 0; w < SIM_WORKERS; w++)
        s->cut[sim_worker_end(s->script.leader, w)][0] = 1;
    return true;
}

static bool adopt_node_1_until_it_serves(struct sim *s)
{
    if (s->now % (100 * SIM_MS) == 0)
        sim_operator_command(s, first_leader(s), MANAGER_ADOPT, 1);
    return node_1_is_announced(s);
}

/* ---- The same beside a primary that runs, and waits for its quorum. ---- */

static bool promote_node_1_in_quorum(struct sim *s)
{
    return cluster_quorum_safe(first_leader(s)->cluster) == QUORUM_OK && promote_node_1_by_hand(s);
}

static bool restart_primary_when_node_1_is_refused(struct sim *s)
{
    if (!view_is_refused(seen_by(first_leader(s), 1)))
        return false;
    sim_pg_crash(s, 0);
    return start_node_0(s);
}

static bool adoption_of_node_1_is_refused(struct sim *s)
{
    if (first_leader(s)->cluster->decision.verdict != DECIDE_REFILLING ||
        seen_by(first_leader(s), 0)->health.verdict != HEALTH_OK)
        return false;
    (void)give(s, first_leader(s), (struct manager_cmd){.kind = MANAGER_ADOPT, .node = "n1"});
    if (answer.code != ERR_REFUSED)
        sim_check_fail(s, "no node is adopted beside a primary that is kept", "node 1");
    return true;
}

/* ---- The daemon crashes while its rewind is on the way to the old primary, which the operator then adopts. ---- */

static bool crash_during_slow_rewind(struct sim *s)
{
    struct node_command *rewind = &s->repair.jobs[0][0];
    if (rewind->action != NODE_ACTION_REWIND)
        return false;
    rewind->at = s->now + 9 * SIM_SEC;
    power_off(s, 1);
    sim_faults_crash(s, first_leader(s));
    return start_node_0(s);
}

static bool try_to_adopt_node_0(struct sim *s)
{
    if (s->now % (100 * SIM_MS) == 0 && sim_operator_leader(s))
        sim_operator_command(s, first_leader(s), MANAGER_ADOPT, 0);
    return has_waited(s, 5 * SIM_SEC);
}

static bool start_node_1(struct sim *s)
{
    s->nodes[1].dead_host = false;
    sim_pg_start(s, 1);
    return true;
}

/* ---- The primary's snapshot is adopted. Later a snapshot of the given-up history is the only replica. ---- */

static bool snapshot_node_0(struct sim *s)
{
    sim_history_take_snapshot(s, 0);
    return true;
}

static bool set_primary_back_and_snapshot_replica(struct sim *s)
{
    if (has_waited(s, 2 * SIM_SEC))
        power_off(s, 1);
    if (seen_by(first_leader(s), 1)->health.verdict != HEALTH_DOWN)
        return false;
    sim_history_set_back(s, 0);
    sim_history_take_snapshot(s, 1);
    return true;
}

static bool adopt_refused_primary(struct sim *s)
{
    return view_is_refused(seen_by(first_leader(s), 0)) &&
           give(s, first_leader(s), (struct manager_cmd){.kind = MANAGER_ADOPT, .node = "n0"});
}

static bool copy_node_1(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    s->nodes[1].dead_host = false;
    sim_pg_rebuild(s, 1, 0);
    return true;
}

static bool lose_primary_and_set_replica_back(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC) || seen_by(first_leader(s), 1)->history != HISTORY_SHARED)
        return false;
    /* The reused positions must outlast a reload. */
    sim_daemon_reload(s, member(s));
    struct cluster *next = member(s)->cluster;
    next->policy.decide.failover_max_lag = next->policy.failover.failover_max_lag = 1 << 20;
    power_off(s, 0);
    sim_history_set_back(s, 1);
    set_cut(s, first_leader(s), SIM_STORE_END, true);
    return true;
}

/* ---- Without etcd, a snapshot of the primary serves unnoticed. Then the replica of the former history replaces it. ---- */

static bool lose_etcd_and_snapshot_primary(struct sim *s)
{
    if (!has_waited(s, 3 * SIM_SEC))
        return false;
    sim_history_take_snapshot(s, 0);
    return lose_etcd(s);
}

static void crash_daemons(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        sim_faults_crash(s, &s->daemons[i]);
}

static bool lose_power_and_set_primary_back(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    power_off(s, 1);
    sim_history_set_back(s, 0);
    crash_daemons(s);
    return true;
}

static bool boot_replica_and_etcd_instead(struct sim *s)
{
    if (!has_waited(s, 6 * SIM_SEC))
        return false;
    power_off(s, 0);
    crash_daemons(s);
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, false);
    return start_node_1(s);
}

const struct sim_scenario sim_command_scenarios[] = {
    {.name = "snapshot-serves-in-failsafe-mode",
     .nodes = 2,
     .daemons = 2,
     .failsafe = true,
     .steps = {lose_etcd_and_snapshot_primary, lose_power_and_set_primary_back,
               boot_replica_and_etcd_instead, node_1_is_announced, start_node_0}},
    {.name = "adoption-before-a-late-rewind",
     .nodes = 2,
     .daemons = 1,
     .steps = {lose_primary, crash_during_slow_rewind, try_to_adopt_node_0, start_node_1}},
    {.name = "snapshot-of-a-given-up-history",
     .nodes = 2,
     .daemons = 2,
     .steps = {snapshot_node_0, set_primary_back_and_snapshot_replica, adopt_refused_primary,
               copy_node_1, lose_primary_and_set_replica_back, node_1_is_announced, start_node_0}},
    {.name = "switchover-loses-its-leader-in-the-hold",
     .nodes = 3,
     .daemons = 3,
     .quorum = 1,
     .steps = {switch_over_on_member, lose_leader_in_the_hold, succeeds_by_one_switch}},
    {.name = "switchover-loses-its-leader-after-the-stop",
     .nodes = 3,
     .daemons = 3,
     .quorum = 1,
     .steps = {switch_over_on_member, lose_leader_after_the_stop, succeeds_by_one_switch}},
    {.name = "switchover-loses-its-leader-after-the-promotion",
     .nodes = 3,
     .daemons = 3,
     .quorum = 1,
     .steps = {switch_over_on_member, lose_leader_after_the_promotion, succeeds_by_one_switch}},
    {.name = "switchover-outlasts-the-lease",
     .nodes = 3,
     .daemons = 3,
     .steps = {switch_over_on_leader, lose_etcd_in_the_hold, find_etcd_after_the_lease,
               succeeds_by_one_switch}},
    {.name = "interrupted-switchover-is-cancelled",
     .nodes = 3,
     .daemons = 3,
     .steps = {switch_over_on_leader, lose_etcd_in_the_hold, cancel_without_a_leader,
               find_etcd_after_the_lease, fails_without_a_switch}},
    {.name = "repeat-comes-after-the-switch",
     .nodes = 3,
     .daemons = 3,
     .steps = {switch_over_on_member, succeeds_by_one_switch, repeat_on_timeline_1,
               fails_after_one_switch}},
    {.name = "failover-loses-its-leader-in-the-hold",
     .nodes = 3,
     .daemons = 3,
     .configure = set_manual_mode,
     .steps = {lose_primary, fail_over_on_member, lose_leader_in_the_hold, succeeds_by_one_switch}},
    {.name = "failover-loses-its-leader-after-the-promotion",
     .nodes = 3,
     .daemons = 3,
     .configure = set_manual_mode,
     .steps = {lose_primary, fail_over_on_member, lose_leader_after_the_promotion,
               succeeds_by_one_switch}},
    {.name = "primary-returns-before-the-repeat",
     .nodes = 3,
     .daemons = 3,
     .configure = set_manual_mode,
     .steps = {lose_primary, fail_over_on_member, lose_leader_in_the_hold, start_node_0,
               fails_without_a_switch}},
    {.name = "lease-ends-after-the-announcement",
     .nodes = 3,
     .daemons = 3,
     .steps = {lose_primary, lose_etcd_after_the_announcement, find_etcd_after_the_lease,
               failover_counts_as_done}},
    {.name = "failover-with-a-slow-etcd",
     .nodes = 3,
     .daemons = 2,
     .steps = {slow_down_etcd, lose_primary, failover_counts_as_done, is_still_the_first_term}},
    {.name = "adoption-beside-a-write-lease",
     .nodes = 2,
     .daemons = 2,
     .steps = {promote_node_1_by_hand, cut_off_member_and_hide_primary,
               adopt_node_1_until_it_serves}},
    {.name = "adoption-beside-a-restarted-primary",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {promote_node_1_in_quorum, restart_primary_when_node_1_is_refused,
               adoption_of_node_1_is_refused}},
    {0},
};
