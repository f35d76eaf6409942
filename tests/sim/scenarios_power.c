/* Scenarios of power losses and holds. */
#include "replication/cluster/cluster_quorum.h"
#include "scenario_steps.h"

static bool quorum_is_safe(struct sim *s)
{
    const struct sim_daemon *d = sim_operator_leader(s);
    return d && !failover_running(&d->cluster->failover) &&
           (!s->quorum.k || cluster_quorum_safe(d->cluster) == QUORUM_OK);
}

/* ---- A failover gives up a large transaction. All hosts lose power before the old primary is back. ---- */

static void leave_starts_to_tanist(struct sim *s)
{
    s->repair.alone = true;
}

static bool lose_primary_with_unsent_wal(struct sim *s)
{
    if (!quorum_is_safe(s) || !has_waited(s, SIM_SEC))
        return false;
    sim_power_lose_primary(s, s->check.newest_writer);
    return true;
}

static bool lose_all_power(struct sim *s)
{
    if (!quorum_is_safe(s) || !has_waited(s, SIM_SEC))
        return false;
    for (int i = 0; i < s->n_nodes; i++)
        power_off(s, i);
    for (int i = 0; i < s->n_daemons; i++)
        sim_daemon_crash(s, &s->daemons[i]);
    return true;
}

/* Another member leads after the boot, if there is one. It starts the former primaries as replicas. */
static bool boot_all_hosts(struct sim *s)
{
    for (int i = 0; i < s->n_nodes; i++)
        sim_node_repair_boot(s, i);
    for (int i = 0; i < s->n_daemons; i++)
        sim_push(s, i == s->script.member ? SIM_MS : 6 * SIM_SEC,
                 (struct sim_event){.kind = SIM_EV_RESTART, .daemon = i});
    return true;
}

static bool all_replicas_stream(struct sim *s)
{
    int streaming = 0;
    for (int i = 0; i < s->n_nodes; i++)
        streaming += s->nodes[i].streaming;
    return streaming == s->n_nodes - 1;
}

/* ---- A replica loses power again after its start, before it could be compared with the restarted primary. ---- */

static bool restart_all_nodes_with_slow_replay(struct sim *s)
{
    for (int i = 0; i < s->n_nodes; i++)
        sim_pg_crash(s, i);
    s->nodes[2].replay_rate = 0;
    return true;
}

static bool crash_node_2_during_its_replay(struct sim *s)
{
    const struct view_node *n = seen_by(first_leader(s), 2);
    if (n->health.verdict != HEALTH_OK || !n->obs.unread_wal || n->history != HISTORY_UNCOMPARED ||
        s->repair.jobs[s->script.leader][2].action != NODE_ACTION_NONE)
        return false;
    sim_pg_crash(s, 2);
    s->nodes[2].replay_rate = 1 << 20;
    return true;
}

static bool fail_start_of_node_2(struct sim *s)
{
    struct node_command *start = &s->repair.jobs[s->script.leader][2];
    if (start->action != NODE_ACTION_START_REPLICA)
        return false;
    start->result = NODE_RESULT_FAILED;
    return true;
}

/* ---- After a switchover only node 2 has the last commits. It crashes with the primary, and its replay then takes a while. ---- */

static bool stop_stream_to_node_0(struct sim *s)
{
    if (!quorum_is_safe(s) || !all_replicas_stream(s) || !has_waited(s, 3 * SIM_SEC))
        return false;
    s->nodes[0].wal_rate = 0;
    return true;
}

static bool lose_primary_and_restart_node_2(struct sim *s)
{
    if (!has_waited(s, 300 * SIM_MS))
        return false;
    power_off(s, 1);
    sim_pg_crash(s, 2);
    sim_pg_start(s, 2);
    s->nodes[0].wal_rate = 1 << 20;
    s->nodes[2].replay_rate = 30;
    return true;
}

static bool finish_replay_when_node_2_looks_old(struct sim *s)
{
    if (seen_by(sim_leader(s), 2)->timeline != 1)
        return false;
    s->nodes[2].replay_rate = 1 << 20;
    return true;
}

static bool take_replication_right(struct sim *s)
{
    s->rights.replication = false;
    return true;
}

static bool checkpoint_node_2_after_a_long_wait(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC) || !s->nodes[0].recovery)
        return false;
    sim_shown_checkpoint(s, 2);
    return true;
}

/* It is preferred, and fetches the commits first. */
static bool node_0_is_announced(struct sim *s)
{
    return primary_is_announced(s, 0);
}

/* ---- A failover is aborted because the primary has restarted. That fails again, and its only replica is a snapshot. ---- */

static bool snapshot_node_1_in_quorum(struct sim *s)
{
    if (!quorum_is_safe(s))
        return false;
    sim_history_take_snapshot(s, 1);
    return true;
}

static bool lose_primary_after_3_s(struct sim *s)
{
    return has_waited(s, 3 * SIM_SEC) && lose_primary(s);
}

static bool set_back_node_1_in_the_failover(struct sim *s)
{
    if (failover_state_of(&first_leader(s)->cluster->failover) != FAILOVER_CHOOSING)
        return false;
    sim_history_set_back(s, 1);
    s->nodes[1].wal_rate = 0;
    return true;
}

static bool start_primary_when_node_1_answers(struct sim *s)
{
    if (seen_by(first_leader(s), 1)->obs.postmaster_start != (int64_t)s->nodes[1].incarnation)
        return false;
    sim_pg_start(s, 0);
    return true;
}

static bool lose_primary_after_the_abort(struct sim *s)
{
    return !failover_running(&first_leader(s)->cluster->failover) && lose_primary(s);
}

static bool start_primary_after_8_s(struct sim *s)
{
    if (!has_waited(s, 8 * SIM_SEC))
        return false;
    s->nodes[1].wal_rate = 1 << 20;
    sim_pg_start(s, 0);
    return true;
}

/* ---- holds ---- */

static bool begin_hold(struct sim *s)
{
    if (!quorum_is_safe(s))
        return false;
    s->hold.at = s->now + 20 * SIM_SEC;
    sim_hold_ask(s, sim_leader(s));
    return true;
}

static bool hold_has_begun(struct sim *s)
{
    return s->hold.state == HOLD_CONFIRMED;
}

static bool hold_has_ended(struct sim *s)
{
    return s->hold.state == HOLD_UNWANTED;
}

/* ---- A switchover was aborted after its order to stop. During a later hold the primary runs as a replica. ---- */

static bool abort_switchover_in_the_stop(struct sim *s)
{
    const struct cluster *c = first_leader(s)->cluster;
    s->operator.switchover = !c->past.ended_at && !failover_running(&c->failover);
    struct node_command *stop = &s->repair.jobs[s->script.leader][0];
    if (stop->action != NODE_ACTION_STOP)
        return false;
    stop->result = NODE_RESULT_FAILED;
    return true;
}

static bool restart_node_0_as_a_replica(struct sim *s)
{
    sim_pg_crash(s, 0);
    s->nodes[0].recovery = true;
    s->nodes[0].replay = s->nodes[0].flush;
    sim_pg_start(s, 0);
    return true;
}

/* ---- In quorum mode a member writes without etcd, so it misses the hold. ---- */

static bool cut_member_from_etcd(struct sim *s)
{
    set_cut(s, member(s), SIM_STORE_END, true);
    return true;
}

static bool reconnect_member_after_2_s(struct sim *s)
{
    set_cut(s, member(s), SIM_STORE_END, !has_waited(s, 2 * SIM_SEC));
    return has_waited(s, 2 * SIM_SEC);
}

static bool hold_names_nobody(struct sim *s)
{
    return hold_has_begun(s) && !s->hold.named;
}

static bool hold_names_the_member(struct sim *s)
{
    return hold_has_begun(s) && s->hold.named == BIT(s->script.member);
}

/* ---- After a cold boot, etcd still has the keys of the processes that have crashed. ---- */

static bool start_all_daemons(struct sim *s)
{
    for (int i = 0; i < s->n_nodes; i++)
        sim_node_repair_boot(s, i);
    for (int i = 0; i < s->n_daemons; i++)
        sim_push(s, SIM_MS, (struct sim_event){.kind = SIM_EV_RESTART, .daemon = i});
    return true;
}

static bool begin_hold_at_once(struct sim *s)
{
    struct sim_daemon *leader = sim_operator_leader(s);
    if (!leader)
        return false;
    s->hold.at = s->now + 20 * SIM_SEC;
    sim_hold_ask(s, leader);
    return true;
}

/* ---- Node 1 is promoted by hand during a hold, and is then out of reach. The old primary takes writes again, before node 1 replaces it. ---- */

static bool hide_node_1_once_it_is_accepted(struct sim *s)
{
    if (first_leader(s)->cluster->decision.verdict != DECIDE_SUCCEEDED)
        return false;
    set_cut(s, first_leader(s), 1, true);
    return true;
}

static bool start_primary_and_end_hold(struct sim *s)
{
    if (seen_by(first_leader(s), 1)->health.verdict != HEALTH_DOWN)
        return false;
    s->nodes[0].dead_host = false;
    sim_pg_start(s, 0);
    s->hold.at = s->now;
    return true;
}

/* Only the workers reach the old primary, so no probe shows that it serves. */
static bool hide_node_0_once_it_is_up(struct sim *s)
{
    set_cut(s, first_leader(s), 0, true);
    return is_primary(s, 0);
}

static bool lose_primary_after_some_writes(struct sim *s)
{
    if (!has_waited(s, 300 * SIM_MS))
        return false;
    set_cut(s, first_leader(s), 0, false);
    set_cut(s, first_leader(s), 1, false);
    return lose_primary(s);
}

static bool boot_node_0_after_5_s(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC))
        return false;
    sim_node_repair_boot(s, 0);
    return true;
}

/* ---- A replica streams from the restarted primary without a slot, gets one, and is away before its next probe. ---- */

static bool restart_primary_before_node_2_has_a_slot(struct sim *s)
{
    if (s->check.newest_writer < 0)
        return false;
    sim_pg_crash(s, 0);
    set_cut(s, first_leader(s), 0, true);
    s->operator.maintenance = true;
    s->nodes[2].replay_rate = 0;
    sim_pg_start(s, 0);
    return true;
}

static bool show_primary_when_node_2_is_past_its_start(struct sim *s)
{
    lsn_t lsn;
    if (!s->nodes[2].streaming || s->nodes[2].flush <= s->nodes[0].start_checkpoint) {
        (void)sim_pg_write(s, 0, true, &lsn);
        return false;
    }
    s->nodes[2].replay = s->nodes[2].flush;
    s->cut[0][2] = 1;
    s->operator.maintenance = false;
    set_cut(s, first_leader(s), 0, false);
    return true;
}

static bool hide_node_2_once_it_is_repointed(struct sim *s)
{
    set_cut(s, first_leader(s), 2, s->nodes[2].use_slot);
    return s->nodes[2].use_slot;
}

static bool show_node_2_after_4_s(struct sim *s)
{
    if (!has_waited(s, 4 * SIM_SEC))
        return false;
    set_cut(s, first_leader(s), 2, false);
    s->cut[0][2] = 0;
    s->nodes[2].replay_rate = 1 << 20;
    return true;
}

/* ---- A replica is promoted by hand and crashes, both unseen. Its rewind finds a twin. ---- */

static bool promote_node_2_unseen(struct sim *s)
{
    set_cut(s, first_leader(s), 2, true);
    s->by_hand = BIT(2);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 2, .to = -1});
}

static bool lose_primary_and_node_2(struct sim *s)
{
    if (!is_primary(s, 2))
        return false;
    sim_pg_crash(s, 2);
    set_cut(s, first_leader(s), 2, false);
    return lose_primary(s);
}

static bool start_node_2_after_its_rewind(struct sim *s)
{
    if (s->repair.jobs[s->script.leader][2].action != NODE_ACTION_NONE)
        return false;
    sim_pg_start(s, 2);
    return true;
}

static bool node_2_is_being_rewound(struct sim *s)
{
    return s->repair.jobs[s->script.leader][2].action == NODE_ACTION_REWIND;
}

static bool node_2_is_refused(struct sim *s)
{
    return view_is_refused(seen_by(first_leader(s), 2));
}

const struct sim_scenario sim_power_scenarios[] = {
    {.name = "slot-that-is-newer-than-a-restart",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .from_start = true,
     .steps = {restart_primary_before_node_2_has_a_slot, show_primary_when_node_2_is_past_its_start,
               hide_node_2_once_it_is_repointed, show_node_2_after_4_s, all_replicas_stream}},
    {.name = "twin-that-only-a-rewind-finds",
     .nodes = 3,
     .daemons = 1,
     .steps = {promote_node_2_unseen, lose_primary_and_node_2, node_2_is_being_rewound,
               start_node_2_after_its_rewind, node_2_is_refused}},
    {.name = "rewind-of-a-twin-outlasts-its-leader",
     .nodes = 3,
     .daemons = 1,
     .steps = {promote_node_2_unseen, lose_primary_and_node_2, node_2_is_being_rewound,
               crash_leader, start_node_2_after_its_rewind, node_2_is_refused}},
    {.name = "cold-boot-after-a-failover",
     .nodes = 3,
     .daemons = 3,
     .quorum = 1,
     .configure = leave_starts_to_tanist,
     .steps = {lose_primary_with_unsent_wal, node_1_is_announced, lose_all_power, boot_all_hosts,
               all_replicas_stream}},
    {.name = "cold-boot-without-etcd",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .configure = leave_starts_to_tanist,
     .steps = {lose_primary_with_unsent_wal, node_1_is_announced, lose_all_power, boot_all_hosts,
               all_replicas_stream}},
    {.name = "cold-boot-after-two-failovers",
     .nodes = 4,
     .daemons = 2,
     .configure = leave_starts_to_tanist,
     .steps = {lose_primary_with_unsent_wal, node_1_is_announced, lose_primary_with_unsent_wal,
               node_2_is_announced, lose_all_power, boot_all_hosts, all_replicas_stream}},
    {.name = "second-loss-before-a-comparison",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .configure = leave_starts_to_tanist,
     .steps = {quorum_is_safe, restart_all_nodes_with_slow_replay, crash_node_2_during_its_replay,
               all_replicas_stream}},
    {.name = "failed-start-before-a-comparison",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .configure = leave_starts_to_tanist,
     .steps = {quorum_is_safe, restart_all_nodes_with_slow_replay, crash_node_2_during_its_replay,
               fail_start_of_node_2, all_replicas_stream}},
    {.name = "stale-control-file",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {quorum_is_safe, switch_over_to_1, stop_stream_to_node_0,
               lose_primary_and_restart_node_2, finish_replay_when_node_2_looks_old,
               node_0_is_announced}},
    {.name = "stale-control-file-without-the-right-to-ask",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {take_replication_right, quorum_is_safe, switch_over_to_1, stop_stream_to_node_0,
               lose_primary_and_restart_node_2, finish_replay_when_node_2_looks_old,
               checkpoint_node_2_after_a_long_wait, node_0_is_announced}},
    {.name = "minimum-lsn-outlasts-an-abort",
     .nodes = 2,
     .daemons = 2,
     .quorum = 1,
     .steps = {snapshot_node_1_in_quorum, lose_primary_after_3_s, set_back_node_1_in_the_failover,
               start_primary_when_node_1_answers, lose_primary_after_the_abort,
               start_primary_after_8_s}},
    {.name = "hold-after-an-aborted-switchover",
     .nodes = 3,
     .daemons = 1,
     .steps = {abort_switchover_in_the_stop, begin_hold, hold_has_begun,
               restart_node_0_as_a_replica, hold_has_ended, node_1_is_announced}},
    {.name = "hold-waits-for-a-member-without-etcd",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .steps = {quorum_is_safe, cut_member_from_etcd, begin_hold, reconnect_member_after_2_s,
               hold_names_nobody}},
    {.name = "hold-names-a-silent-member",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .steps = {quorum_is_safe, cut_member_from_etcd, begin_hold, hold_names_the_member}},
    {.name = "hold-during-a-cold-boot",
     .nodes = 3,
     .daemons = 3,
     .quorum = 1,
     .steps = {lose_all_power, start_all_daemons, begin_hold_at_once, hold_names_nobody}},
    {.name = "successor-of-a-hold-is-adopted-late",
     .nodes = 3,
     .daemons = 1,
     .configure = leave_starts_to_tanist,
     .steps = {begin_hold, hold_has_begun, lose_primary, promote_node_1_by_hand,
               hide_node_1_once_it_is_accepted, start_primary_and_end_hold,
               hide_node_0_once_it_is_up, lose_primary_after_some_writes, boot_node_0_after_5_s}},
    {0},
};
