/* Scenarios of failovers, switchovers and members. */
#include "replication/cluster/cluster_observe.h"
#include "replication/cluster/cluster_quorum.h"
#include "scenario_steps.h"

/* ---- A sample tells a replica's position, but not its timeline. ---- */

static bool freeze_member_between_probes(struct sim *s)
{
    for (int i = 0; i < SIM_PROBES_MAX; i++)
        if (member(s)->process.probes[i].query)
            return false;
    member(s)->stopped = true;
    set_cut(s, member(s), SIM_STORE_END, true);
    set_cut(s, member(s), 1, true);
    set_cut(s, first_leader(s), 0, true);
    sim_pg_crash(s, 0);
    return true;
}

static bool start_old_primary_when_passed(struct sim *s)
{
    if (s->nodes[2].replay < s->nodes[0].flush + 10000)
        return false;
    sim_pg_start(s, 0);
    return true;
}

static bool wake_member_with_a_sample(struct sim *s)
{
    if (!is_primary(s, 0))
        return false;
    member(s)->stopped = false;
    s->who = s->script.member;
    cluster_want_sample(member(s)->cluster, SAMPLE_AWAITED);
    return true;
}

static bool lose_the_probe_after_the_sample(struct sim *s)
{
    if (seen_by(member(s), 2)->obs.replay_lsn <= s->nodes[0].flush)
        return false;
    set_cut(s, member(s), 2, true);
    return true;
}

static bool member_accepts_the_restart(struct sim *s)
{
    const struct acknowledged *a = &member(s)->cluster->view.acknowledged;
    return seen_by(member(s), 2)->timeline == 1 && a->state == ACKNOWLEDGED_CONFIRMED &&
           a->incarnation == (int64_t)s->nodes[0].incarnation;
}

/* ---- A switchover loses its leader after the promotion, while the old primary starts as a replica. ---- */

static bool hide_candidate_from_member(struct sim *s)
{
    set_cut(s, member(s), 1, true);
    return true;
}

static bool lose_leader_and_start_old_primary(struct sim *s)
{
    first_leader(s)->stopped = true;
    s->nodes[0].up = s->nodes[0].starting = true;
    return true;
}

static bool finish_start_under_new_leader(struct sim *s)
{
    if (member(s)->cluster->decision.verdict != DECIDE_REFILLING)
        return false;
    sim_pg_crash(s, 0);
    sim_pg_start(s, 0);
    set_cut(s, member(s), 1, false);
    return true;
}

/* ---- After a standstill, another timer may fire before the tick. ---- */

static bool freeze_leader(struct sim *s)
{
    first_leader(s)->stopped = true;
    return true;
}

static bool decide_before_the_tick(struct sim *s)
{
    struct cluster *c = first_leader(s)->cluster;
    if (!has_waited(s, 3 * SIM_SEC))
        return false;
    first_leader(s)->stopped = false;
    s->who = s->script.leader;
    c->ticks.on_soon(&c->ticks.soon);
    if (c->decision.verdict != DECIDE_TILT)
        sim_check_fail(s, "nothing is decided by what was seen before a standstill", "verdict %s",
                       decide_verdict_name(c->decision.verdict));
    return true;
}

/* ---- The primary is down before any daemon has seen it, and nothing starts it at boot. ---- */

static bool lose_primary_for_good(struct sim *s)
{
    s->repair.alone = true;
    power_off(s, 0);
    return true;
}

/* ---- A zone is lost whose only node was found by a name. ---- */

static void give_found_node_its_own_zone(struct sim *s)
{
    sim_found_make_last(s);
    for (int i = 0; i < s->n_nodes; i++)
        s->names.nodes[i].zone[0] = (char)('a' + i);
    s->quorum.other_zone = s->layout.zones_only = true;
}

static bool lose_zone_of_found_node(struct sim *s)
{
    sim_layout_lose_zone(s, s->names.nodes[s->found].zone);
    return true;
}

static bool return_zone_when_due(struct sim *s)
{
    if (s->now < s->layout.next_at)
        return false;
    sim_layout_return_zone(s);
    return true;
}

/* ---- Only node 1 could form a quorum without the primary's zone, and the last WAL reaches only the others. ---- */

static void give_node_1_its_own_zone(struct sim *s)
{
    for (int i = 0; i < s->n_nodes; i++) {
        s->names.nodes[i].zone[0] = (char)(i < 2 ? 'a' + i : 'c');
        s->names.nodes[i].priority = 0;
    }
    s->quorum.other_zone = s->layout.zones_only = true;
}

static bool lose_zone_while_node_1_is_preferred(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC) ||
        first_leader(s)->cluster->readiness.candidates.preferred != 1)
        return false;
    s->nodes[2].flush = s->nodes[2].receive = ++s->nodes[0].flush;
    sim_layout_lose_zone(s, "a");
    return true;
}

/* ---- Node 1 has the highest priority and the last WAL, but another libc. ---- */

static void give_node_1_another_libc(struct sim *s)
{
    s->other_libc = BIT(1);
}

static bool lose_primary_while_node_1_is_ahead(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC))
        return false;
    s->nodes[1].flush = s->nodes[1].receive = ++s->nodes[0].flush;
    return lose_primary_for_good(s);
}

static bool equal_replica_is_announced(struct sim *s)
{
    return primary_is_announced(s, 2);
}

static bool fail_over_to_node_1_by_command(struct sim *s)
{
    if (primary_is_announced(s, 1))
        sim_check_fail(s, "only an operator promotes a node with other collations", "node 1");
    if (!has_waited(s, 10 * SIM_SEC))
        return false;
    sim_operator_command(s, first_leader(s), MANAGER_FAILOVER, 1);
    return true;
}

static bool all_members_ask_for_a_reindex(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        if (!collation_versions_known(&s->daemons[i].cluster->collations.record.former))
            return false;
    return primary_is_announced(s, 1);
}

/* ---- A found node is promoted before any primary is recorded. ---- */

static bool promote_found_node_unwatched(struct sim *s)
{
    lose_etcd(s);
    s->by_hand = BIT(s->found);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = s->found, .to = -1});
}

/* ---- The journal cannot be written during a switchover, and the daemon crashes when the primary is a replica. ---- */

static void demote_by_sql(struct sim *s)
{
    s->step_down = STEP_DOWN_SQL;
    s->repair.on = s->history.on = false;
}

static bool switch_over_with_full_disk(struct sim *s)
{
    s->journal_fail_percent = 100;
    s->operator.switchover = true;
    return true;
}

static bool crash_leader_if_primary_is_demoted(struct sim *s)
{
    if (!s->nodes[0].recovery)
        return has_waited(s, 5 * SIM_SEC);
    sim_faults_crash(s, first_leader(s));
    return true;
}

static bool crash_leader_if_primary_is_fenced(struct sim *s)
{
    if (!s->nodes[0].read_only)
        return has_waited(s, 5 * SIM_SEC);
    sim_faults_crash(s, first_leader(s));
    s->operator.switchover = false;
    return true;
}

/* ---- The daemon crashes after a promotion, and the next one cannot write the journal. ---- */

static bool lose_primary_with_a_quorum(struct sim *s)
{
    return cluster_quorum_safe(first_leader(s)->cluster) == QUORUM_OK && lose_primary(s);
}

static bool crash_leader_after_the_promotion(struct sim *s)
{
    if (!is_primary(s, 1))
        return false;
    sim_faults_crash(s, first_leader(s));
    s->journal_fail_percent = 100;
    s->nodes[0].dead_host = false;
    return true;
}

static bool free_disk_before_the_rewind(struct sim *s)
{
    if (s->nodes[0].timeline > 1)
        sim_check_fail(s, "no node is rewound before its successor is recorded", "node 0");
    if (!has_waited(s, 15 * SIM_SEC))
        return false;
    s->journal_fail_percent = 0;
    return true;
}

/* ---- The candidate misses the shutdown checkpoint, and then gets it slowly from the old primary, which is started by hand. ---- */

static bool cut_candidate_before_the_stop(struct sim *s)
{
    s->operator.switchover = first_leader(s)->cluster->failover.stop != STOP_SENT;
    if (s->operator.switchover)
        return false;
    s->cut[0][1] = 1;
    return true;
}

static bool stream_slowly_after_the_stop(struct sim *s)
{
    if (first_leader(s)->cluster->failover.stop != STOP_CLEAN)
        return false;
    s->cut[0][1] = 0;
    s->nodes[1].wal_rate = 1;
    sim_pg_start(s, 0);
    return true;
}

/* ---- etcd is lost when only some members have the new roster. ---- */

static void cut_daemon_2_from_etcd(struct sim *s)
{
    s->cut[sim_manager_end(2)][SIM_STORE_END] = 1;
    s->store_only = true;
}

static bool admit_daemon_2_and_cut_a_member(struct sim *s)
{
    set_cut(s, &s->daemons[2], SIM_STORE_END, false);
    set_cut(s, &s->daemons[1 - sim_leader(s)->index], SIM_STORE_END, true);
    return true;
}

static bool lose_etcd_after_the_new_roster(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC) || sim_leader(s)->cluster->coord->failsafe.record.roster.n != 3)
        return false;
    const struct sim_daemon *d = sim_leader(s);
    if (failsafe_state_of(d->cluster->coord, sim_daemon_now(s, d)) != FAILSAFE_UNREADY)
        sim_check_fail(s, "failsafe mode is unready until every member has the roster", "t%d",
                       d->index);
    s->store.lost = true;
    s->store.lost_at = s->now;
    return true;
}

/* ---- A member starts, and an operator deletes its key, while the leader is cut off from etcd. ---- */

static void cut_daemon_1_from_etcd(struct sim *s)
{
    s->cut[sim_manager_end(1)][SIM_STORE_END] = 1;
    s->step_down = STEP_DOWN_OFF;
}

static bool admit_member_and_cut_leader(struct sim *s)
{
    set_cut(s, first_leader(s), SIM_STORE_END, true);
    set_cut(s, member(s), SIM_STORE_END, false);
    return true;
}

static bool delete_key_of_member(struct sim *s)
{
    if (!has_waited(s, 6 * SIM_SEC) || member(s)->cluster->coord->asked)
        return false;
    set_cut(s, member(s), SIM_STORE_END, true);
    sim_etcd_delete(s, s->script.member);
    set_cut(s, first_leader(s), SIM_STORE_END, false);
    return true;
}

/* ---- The only process that has seen such a key crashes while it waits for the lease. ---- */

static bool crash_leader_when_it_has_drained(struct sim *s)
{
    const struct coord *k = first_leader(s)->cluster->coord;
    s->operator.switchover = !k->state.holding;
    if (!k->state.holding || k->said != k->state.generation)
        return false;
    power_off(s, 0);
    s->nodes[0].dead_host = false;
    sim_daemon_crash(s, first_leader(s));
    sim_daemon_start(s, first_leader(s));
    return true;
}

/* ---- The same, but the leader could use failsafe mode without that member. ---- */

static bool allow_failsafe_for_leader(struct sim *s)
{
    s->store.failsafe[s->script.leader].on = true;
    sim_daemon_reload(s, first_leader(s));
    return true;
}

/* ---- The stop of an aborted switchover arrives when the quorum has yielded, and the node then boots as a replica. ---- */

static void let_quorum_yield(struct sim *s)
{
    s->quorum.yield_after = SIM_SEC;
}

static bool quorum_yields_after_the_abort(struct sim *s)
{
    return quorum_yielded(&sim_record(s)->quorum) && is_primary(s, 0);
}

static bool stop_primary_late(struct sim *s)
{
    s->cut[0][1] = 0;
    (void)sim_stop_primary(s, 0);
    sim_pg_start(s, 0);
    return true;
}

/* ---- The old primary is published once more between the record of a hold and that hold. ---- */

static bool freeze_leader_at_the_hold(struct sim *s)
{
    struct sim_daemon *d = first_leader(s);
    d->stopped = failover_running(&d->cluster->failover);
    d->stopped_at = sim_daemon_now(s, d);
    s->operator.switchover = !d->stopped;
    return d->stopped;
}

/* The leader keeps its lease, but only observes for a while. Each drain is a new epoch and a new record. */
static bool drain_twice_after_the_standstill(struct sim *s)
{
    first_leader(s)->stopped = !has_waited(s, 2050 * SIM_MS);
    const bool over = has_waited(s, 3500 * SIM_MS);
    s->operator.drained = has_waited(s, 3 * SIM_SEC) && !over ? BIT(2) : 0;
    return over;
}

/* ---- The clock jumps again and again while the primary stands still. ---- */

static bool freeze_primary_after_a_heartbeat(struct sim *s)
{
    struct cluster *c = first_leader(s)->cluster;
    const struct stall *stall = &c->view.nodes[0].stall;
    c->failover_conf.heartbeat = true;
    if (!stall->seen_at || s->nodes[1].flush > stall->flushed)
        return false;
    s->nodes[1].flush = s->nodes[1].replay = s->nodes[1].receive = stall->flushed;
    sim_pg_freeze(s, 0, true);
    return true;
}

static bool jump_while_frozen(struct sim *s)
{
    if (s->now % (1900 * SIM_MS) == 0)
        first_leader(s)->clock_offset += 3 * SIM_SEC;
    sim_pg_freeze(s, 0, !has_waited(s, 30 * SIM_SEC));
    return !s->nodes[0].frozen;
}

/* ---- etcd is emptied, and the newest journal names a primary that etcd has never recorded. ---- */

static bool lose_etcd_when_node_1_promotes(struct sim *s)
{
    return s->nodes[1].promoting && lose_etcd(s);
}

static bool empty_etcd_and_start_node_0(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC))
        return false;
    sim_pg_start(s, 0);
    s->store.founder = s->script.leader;
    s->store.restore = RESTORE_DONE;
    sim_restore_event(s);
    return true;
}

static bool find_etcd_when_node_0_is_seen(struct sim *s)
{
    const struct sim_daemon *d = first_leader(s);
    if (!d->alive || seen_by(d, 0)->health.verdict != HEALTH_OK || !has_waited(s, 6 * SIM_SEC))
        return false;
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, false);
    return true;
}

/* The request with the first state is lost. */
static bool lose_etcd_with_the_election(struct sim *s)
{
    return sim_daemon_leads(first_leader(s)) && lose_etcd(s);
}

/* ---- The first target is seen late, when the record has the quorum of the second one. That node is then lost. ---- */

static bool hide_node_1_in_its_promotion(struct sim *s)
{
    set_cut(s, first_leader(s), 1, s->nodes[1].promoting);
    return s->nodes[1].promoting;
}

static bool lose_second_target_and_show_node_1(struct sim *s)
{
    if (!s->nodes[2].promoting)
        return false;
    power_off(s, 2);
    set_cut(s, first_leader(s), 1, false);
    return true;
}

static bool quorum_of_node_1_yields(struct sim *s)
{
    return primary_is_announced(s, 1) && quorum_yielded(&sim_record(s)->quorum);
}

static bool refuse_checkpoints(struct sim *s)
{
    s->nodes[0].refuses_checkpoint = true;
    return first_leader(s)->cluster->quorum.confirming;
}

static bool allow_checkpoints_later(struct sim *s)
{
    s->nodes[0].refuses_checkpoint = !has_waited(s, 2 * SIM_SEC);
    return !s->nodes[0].refuses_checkpoint;
}

static bool quorum_is_confirmed(struct sim *s)
{
    return first_leader(s)->cluster->quorum.watch.sure;
}

static bool start_roll_that_raises_a_limit(struct sim *s)
{
    s->roll_at = s->now;
    s->roll_limit = 6;
    for (int i = 0; i < s->n_nodes; i++)
        s->nodes[i].limit = 5;
    return true;
}

/* The roll has not seen the promotion when it restarts the node. */
static bool promote_node_1_just_before_its_restart(struct sim *s)
{
    const struct roll *roll = first_leader(s)->process.notes.roll;
    if (!roll || roll->state != ROLL_QUIETING || roll_node(roll) != 1)
        return false;
    s->by_hand = BIT(1);
    s->nodes[1].promoting = true;
    sim_pg_event(
        s, &(struct sim_event){.kind = SIM_EV_PROMOTED, .a = 1, .id = s->nodes[1].incarnation});
    return true;
}

/* ---- Node 1 has the fence of an earlier switchover, and restarts before its promotion has lifted that. Its quorum needs a rewind. ---- */

static bool leave_a_fence_on_node_1(struct sim *s)
{
    s->nodes[1].read_only = true;
    return true;
}

static bool restart_both_nodes(struct sim *s)
{
    sim_pg_crash(s, 1);
    sim_pg_start(s, 0);
    sim_pg_start(s, 1);
    return true;
}

static bool node_0_streams_again(struct sim *s)
{
    return s->nodes[0].recovery && s->nodes[0].streaming;
}

/* ---- The daemon stands still while it waits for a sample of a node that is lost. ---- */

static bool lose_node_1_during_a_sample(struct sim *s)
{
    if (first_leader(s)->cluster->nodes[1]->probe.state != PROBE_SAMPLING)
        return false;
    power_off(s, 1);
    return true;
}

static bool stand_still_for_long(struct sim *s)
{
    first_leader(s)->stopped = !has_waited(s, 12 * SIM_SEC);
    return !first_leader(s)->stopped;
}

static bool node_1_is_soon_down(struct sim *s)
{
    if (has_waited(s, 5 * SIM_SEC))
        sim_check_fail(s, "a standstill does not prolong the next probe", "node 1");
    return seen_by(first_leader(s), 1)->health.verdict == HEALTH_DOWN;
}

static bool member_doubts_primary(struct sim *s)
{
    set_cut(s, member(s), 0, true);
    return coord_others_doubt(first_leader(s)->cluster->coord, sim_daemon_now(s, first_leader(s)));
}

/* The step is never taken if each answer starts the next probe for as long as the doubt lasts. */
static bool leader_pauses_between_probes(struct sim *s)
{
    const usec_t now = sim_daemon_now(s, first_leader(s));
    return member_doubts_primary(s) && has_waited(s, 200 * SIM_MS) && !has_waited(s, SIM_SEC) &&
           now - seen_by(first_leader(s), 0)->obs.received_at >= 15 * SIM_MS;
}

const struct sim_scenario sim_failover_scenarios[] = {
    {.name = "sample-of-a-new-timeline",
     .nodes = 3,
     .daemons = 2,
     .steps = {freeze_member_between_probes, start_old_primary_when_passed,
               wake_member_with_a_sample, lose_the_probe_after_the_sample,
               member_accepts_the_restart}},
    {.name = "old-primary-starts-as-a-replica",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .steps = {hide_candidate_from_member, switch_over_to_1, lose_leader_and_start_old_primary,
               finish_start_under_new_leader, node_1_is_announced}},
    {.name = "decision-after-a-standstill",
     .nodes = 3,
     .daemons = 1,
     .steps = {freeze_leader, decide_before_the_tick}},
    {.name = "primary-that-was-never-seen",
     .nodes = 1,
     .daemons = 2,
     .from_start = true,
     .steps = {lose_primary_for_good}},
    {.name = "zone-of-a-found-node",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .configure = give_found_node_its_own_zone,
     .steps = {lose_zone_of_found_node, return_zone_when_due}},
    {.name = "successor-without-a-quorum",
     .nodes = 4,
     .daemons = 1,
     .quorum = 2,
     .configure = give_node_1_its_own_zone,
     .steps = {lose_zone_while_node_1_is_preferred, return_zone_when_due}},
    {.name = "other-collations-with-the-last-wal",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .configure = give_node_1_another_libc,
     .steps = {lose_primary_while_node_1_is_ahead, equal_replica_is_announced}},
    {.name = "other-collations-on-the-only-replica",
     .nodes = 2,
     .daemons = 2,
     .configure = give_node_1_another_libc,
     .steps = {lose_primary_while_node_1_is_ahead, fail_over_to_node_1_by_command,
               all_members_ask_for_a_reindex}},
    {.name = "found-node-is-promoted-first",
     .nodes = 3,
     .daemons = 2,
     .from_start = true,
     .configure = sim_found_make_last,
     .steps = {promote_found_node_unwatched}},
    {.name = "switchover-with-a-full-disk",
     .nodes = 3,
     .daemons = 1,
     .configure = demote_by_sql,
     .steps = {switch_over_with_full_disk, crash_leader_if_primary_is_demoted}},
    {.name = "rewind-with-a-full-disk",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {lose_primary_with_a_quorum, crash_leader_after_the_promotion,
               free_disk_before_the_rewind}},
    {.name = "slow-shutdown-checkpoint",
     .nodes = 3,
     .daemons = 1,
     .steps = {cut_candidate_before_the_stop, stream_slowly_after_the_stop, node_1_is_announced}},
    {.name = "roster-that-a-member-lacks",
     .nodes = 3,
     .daemons = 3,
     .failsafe = true,
     .configure = cut_daemon_2_from_etcd,
     .steps = {admit_daemon_2_and_cut_a_member, lose_etcd_after_the_new_roster}},
    {.name = "key-that-the-leader-never-saw",
     .nodes = 3,
     .daemons = 2,
     .failsafe = true,
     .configure = cut_daemon_1_from_etcd,
     .steps = {admit_member_and_cut_leader, delete_key_of_member, switch_over_to_1}},
    {.name = "key-that-is-deleted-before-a-start",
     .nodes = 3,
     .daemons = 2,
     .steps = {delete_key_of_member, crash_leader_when_it_has_drained, node_1_is_announced}},
    {.name = "deleted-key-of-a-member-without-failsafe",
     .nodes = 3,
     .daemons = 2,
     .steps = {allow_failsafe_for_leader, delete_key_of_member, crash_leader_when_it_has_drained,
               node_1_is_announced}},
    {.name = "late-stop-after-a-yield",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .configure = let_quorum_yield,
     .steps = {cut_candidate_before_the_stop, quorum_yields_after_the_abort, stop_primary_late,
               node_1_is_announced}},
    {.name = "drain-before-a-hold",
     .nodes = 3,
     .daemons = 2,
     .steps = {freeze_leader_at_the_hold, drain_twice_after_the_standstill}},
    {.name = "clock-jumps-beside-a-frozen-primary",
     .nodes = 2,
     .daemons = 1,
     .steps = {freeze_primary_after_a_heartbeat, jump_while_frozen}},
    {.name = "first-state-after-a-restore-is-late",
     .nodes = 3,
     .daemons = 2,
     .steps = {lose_primary, lose_etcd_when_node_1_promotes, empty_etcd_and_start_node_0,
               find_etcd_when_node_0_is_seen, lose_etcd_with_the_election}},
    {.name = "fence-with-a-full-disk",
     .nodes = 2,
     .daemons = 1,
     .steps = {switch_over_with_full_disk, crash_leader_if_primary_is_fenced}},
    {.name = "yield-of-an-earlier-target",
     .nodes = 3,
     .daemons = 1,
     .quorum = 2,
     .configure = let_quorum_yield,
     .steps = {lose_primary, hide_node_1_in_its_promotion, lose_second_target_and_show_node_1,
               quorum_of_node_1_yields}},
    {.name = "checkpoint-that-is-refused",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .from_start = true,
     .steps = {refuse_checkpoints, allow_checkpoints_later, quorum_is_confirmed}},
    {.name = "promotion-by-hand-during-a-roll",
     .nodes = 3,
     .daemons = 1,
     .steps = {start_roll_that_raises_a_limit, promote_node_1_just_before_its_restart}},
    {.name = "fenced-successor-restarts",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {leave_a_fence_on_node_1, lose_primary_with_a_quorum, node_1_is_announced,
               restart_both_nodes, node_0_streams_again}},
    {.name = "standstill-during-a-sample",
     .nodes = 3,
     .daemons = 1,
     .steps = {lose_node_1_during_a_sample, stand_still_for_long, node_1_is_soon_down}},
    {.name = "member-that-doubts-a-healthy-primary",
     .nodes = 3,
     .daemons = 2,
     .steps = {member_doubts_primary, leader_pauses_between_probes}},
    {0},
};
