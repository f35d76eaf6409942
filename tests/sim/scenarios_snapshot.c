/* Scenarios in which a node comes back from a snapshot or a backup. */
#include <string.h>

#include "replication/cluster/cluster_quorum.h"
#include "scenario_steps.h"

/* ---- A snapshot serves and restarts while nobody leads, and a replica of the other history takes over. ---- */

static bool snapshot_primary_without_leader(struct sim *s)
{
    if (sim_daemon_leads(first_leader(s)))
        return false;
    snapshot_primary_unwatched(s);
    return true;
}

static bool restart_snapshot_and_replica(struct sim *s)
{
    if (!s->history.snapshot_served || s->nodes[0].flush < s->nodes[1].flush + 2000)
        return false;
    sim_pg_crash(s, 0);
    sim_pg_start(s, 0);
    sim_pg_start(s, 1);
    return true;
}

static bool lose_snapshot_when_all_see_its_stream(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++) {
        const struct sim_daemon *d = &s->daemons[i];
        if (!d->alive || !s->nodes[1].misled ||
            seen_by(d, 1)->obs.receive_lsn <= s->nodes[1].flush ||
            seen_by(d, 0)->obs.postmaster_start != (int64_t)s->nodes[0].incarnation)
            return false;
    }
    power_off(s, 0);
    return true;
}

static bool find_etcd_when_primary_is_down(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        if (seen_by(&s->daemons[i], 0)->health.verdict != HEALTH_DOWN)
            return false;
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, false);
    return true;
}

static bool start_snapshot_after_the_failover(struct sim *s)
{
    if (!primary_is_announced(s, 1))
        return false;
    sim_pg_start(s, 0);
    return true;
}

/* ---- The primary comes back from a snapshot as the replica that it was, so the operator promotes a node. ---- */

static bool snapshot_node_1(struct sim *s)
{
    sim_history_take_snapshot(s, 1);
    return true;
}

static bool set_back_when_all_follow(struct sim *s)
{
    if (!primary_is_announced(s, 1) || !sim_check_calm(s))
        return false;
    sim_history_set_back(s, 1);
    /* The operator will promote node 0, and sets no quorum there. */
    sim_pg_set_sync(s, 0, "");
    return true;
}

/* ---- The only replica with the WAL that a snapshot lacks is promoted by hand. ---- */

static bool snapshot_primary_and_stop_node_2(struct sim *s)
{
    snapshot_primary_unwatched(s);
    power_off(s, 2);
    return true;
}

static bool start_both_replicas_when_it_serves(struct sim *s)
{
    if (!s->history.snapshot_served || seen_by(first_leader(s), 1)->history != HISTORY_UNCOMPARED)
        return false;
    s->nodes[1].upstream = -1;
    sim_pg_start(s, 1);
    sim_pg_start(s, 2);
    set_cut(s, first_leader(s), 1, true);
    return true;
}

/* A node of a later timeline than the primary's is not repaired, so the cluster needs a switchover first. */
static bool switch_over_when_node_1_is_refused(struct sim *s)
{
    set_cut(s, first_leader(s), 1, !is_primary(s, 1));
    s->operator.switchover = view_is_refused(seen_by(first_leader(s), 1)) && s->nodes[2].recovery;
    return !s->nodes[2].recovery;
}

/* ---- A member that stood still acknowledges a commit which a restore has given up meanwhile. ---- */

static bool snapshot_primary_under_maintenance(struct sim *s)
{
    s->operator.maintenance = true;
    if (!first_leader(s)->cluster->maintenance)
        return false;
    sim_history_take_snapshot(s, 0);
    return true;
}

static bool freeze_member_while_a_commit_waits(struct sim *s)
{
    for (int i = 0; i < s->n_waiters && has_waited(s, 100 * SIM_MS); i++)
        member(s)->stopped |= s->waiters[i].daemon == s->script.member && s->waiters[i].a >= 0 &&
                              s->waiters[i].kind == SIM_EV_WRITE_BACK;
    return member(s)->stopped;
}

static bool restore_primary(struct sim *s)
{
    if (!has_waited(s, 200 * SIM_MS))
        return false;
    sim_history_restore(s, 0);
    return true;
}

static bool wake_member_after_the_report(struct sim *s)
{
    if (first_leader(s)->cluster->topo.writer != 0 || first_leader(s)->cluster->topo.timeline != 2)
        return false;
    member(s)->stopped = s->operator.maintenance = false;
    /* Its workers read the primary's answer before they get the next snapshot. */
    for (int w = 0; w < SIM_WORKERS; w++)
        member(s)->workers[w].slow = 100 * SIM_MS;
    return true;
}

/* ---- The new primary comes back from a snapshot as a replica, and streams from the old one again. ---- */

static bool set_back_beside_old_primary(struct sim *s)
{
    if (!primary_is_announced(s, 1) || !has_waited(s, 5 * SIM_SEC))
        return false;
    sim_history_set_back(s, 1);
    sim_pg_start(s, 0);
    return true;
}

static bool old_primary_stays_refused(struct sim *s)
{
    if (primary_is_announced(s, 0))
        sim_check_fail(s, "a replaced primary does not return with its old timeline", "node 0");
    return has_waited(s, 10 * SIM_SEC);
}

/* ---- The operator then adopts the old primary, while node 2 is still on the newer timeline. ---- */

static bool adopt_old_primary(struct sim *s)
{
    sim_history_give_up(s, 0);
    sim_check_give_up(s, 0);
    sim_operator_command(s, first_leader(s), MANAGER_ADOPT, 0);
    return true;
}

static bool node_2_is_refused(struct sim *s)
{
    return view_is_refused(seen_by(first_leader(s), 2));
}

/* ---- A snapshot undoes the detachment of a replica, just before another one is promoted. ---- */

static bool snapshot_node_2_in_quorum(struct sim *s)
{
    if (cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    sim_history_take_snapshot(s, 2);
    return true;
}

static bool set_back_when_candidate_is_chosen(struct sim *s)
{
    if (failover_state_of(&first_leader(s)->cluster->failover) != FAILOVER_CATCHUP)
        return false;
    sim_history_set_back(s, 2);
    return true;
}

/* ---- All nodes come back from snapshots, and the operator's maintenance makes tanist accept that. ---- */

static bool set_back_both_nodes(struct sim *s)
{
    if (!has_waited(s, 3 * SIM_SEC))
        return false;
    sim_history_set_back(s, 0);
    sim_pg_rebuild(s, 1, 0);
    s->nodes[1].upstream = -1;
    s->operator.maintenance = true;
    return true;
}

static bool end_maintenance_and_await_commits(struct sim *s)
{
    s->operator.maintenance = !has_waited(s, 8 * SIM_SEC);
    return !s->operator.maintenance && s->history.snapshot_served;
}

/* ---- A snapshot serves and restarts while nobody leads. The replica with the lost commits then seems only to lag. ---- */

static bool find_etcd_while_replica_cannot_stream(struct sim *s)
{
    s->cut[0][1] = 1;
    if (!is_primary(s, 0))
        return false;
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, false);
    return true;
}

static bool node_1_stays_protected(struct sim *s)
{
    return has_waited(s, 10 * SIM_SEC) && view_is_protected(seen_by(sim_leader(s), 1));
}

/* ---- The same, but the next leader has never seen the snapshot, and records the position that another member reports of it.
 * The replica is then promoted by hand. ---- */

static bool lose_snapshot_when_it_has_passed_node_1(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        if (!s->daemons[i].alive || !s->history.snapshot_served ||
            s->daemons[i].cluster->coord->position.lsn < s->nodes[1].flush + 2000)
            return false;
    power_off(s, 0);
    return true;
}

static bool restart_the_only_candidate(struct sim *s)
{
    member(s)->cluster->member_status.may_decide = false;
    sim_faults_crash(s, first_leader(s));
    return true;
}

static bool candidate_runs(struct sim *s)
{
    return first_leader(s)->alive;
}

/* The command makes the leader write its record. */
static bool record_position_of_the_snapshot(struct sim *s)
{
    s->operator.drained = BIT(1);
    return s->store.record.writer_lsn > s->nodes[1].flush;
}

static bool crash_members_and_undrain(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        sim_faults_crash(s, &s->daemons[i]);
    s->operator.drained = 0;
    return true;
}

static bool start_snapshot_for_the_next_leader(struct sim *s)
{
    if (!has_waited(s, SIM_SEC) || !sim_operator_leader(s))
        return false;
    s->cut[0][1] = 1;
    sim_pg_start(s, 0);
    return true;
}

static bool start_node_1_unseen_when_the_snapshot_serves(struct sim *s)
{
    if (sim_leader(s)->cluster->topo.writer != 0)
        return false;
    set_cut(s, sim_leader(s), 1, true);
    sim_pg_start(s, 1);
    return true;
}

static bool promoted_node_1_is_protected(struct sim *s)
{
    set_cut(s, sim_leader(s), 1, !is_primary(s, 1));
    return seen_by(sim_leader(s), 1)->history == HISTORY_DIVERGED;
}

/* ---- All nodes stand still while the primary is refused, and the failover follows when they go on. ---- */

static bool set_back_while_replica_is_drained(struct sim *s)
{
    s->operator.drained = BIT(1);
    if (!has_waited(s, 3 * SIM_SEC))
        return false;
    sim_history_set_back(s, 0);
    return true;
}

static bool freeze_nodes_when_primary_is_refused(struct sim *s)
{
    if (!view_is_refused(seen_by(first_leader(s), 0)))
        return false;
    s->still = 0;
    s->still_inc = s->nodes[0].incarnation;
    s->woken_at = 0;
    for (int i = 0; i < s->n_nodes; i++)
        sim_pg_freeze(s, i, true);
    return true;
}

static bool wake_nodes_and_undrain(struct sim *s)
{
    if (!has_waited(s, 3 * SIM_SEC))
        return false;
    s->operator.drained = 0;
    s->woken_at = s->now;
    for (int i = 0; i < s->n_nodes; i++)
        sim_pg_freeze(s, i, false);
    return true;
}

/* ---- Commits are in doubt on a promoted node. It is announced once more, and then restored with these commits. ---- */

static void cut_replicas_from_node_1(struct sim *s, bool cut)
{
    s->cut[1][0] = s->cut[1][2] = cut;
}

static bool let_commits_wait_under_maintenance(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC) || cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    s->operator.maintenance = true;
    cut_replicas_from_node_1(s, true);
    return true;
}

static bool snapshot_and_freeze_node_1(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    sim_history_take_snapshot(s, 1);
    sim_pg_freeze(s, 1, true);
    return true;
}

static bool wake_node_1_when_writes_are_held(struct sim *s)
{
    if (!has_waited(s, 4 * SIM_SEC) || member(s)->cluster->topo.writer >= 0)
        return false;
    sim_pg_freeze(s, 1, false);
    return true;
}

/* The member sees the new timeline before the leader announces it. */
static bool restore_node_1_when_announced(struct sim *s)
{
    if (!has_waited(s, SIM_SEC) || member(s)->cluster->topo.writer != 1)
        return false;
    sim_history_restore(s, 1);
    cut_replicas_from_node_1(s, false);
    set_cut(s, first_leader(s), 1, true);
    return true;
}

static bool show_restored_node_to_leader(struct sim *s)
{
    set_cut(s, first_leader(s), 1, seen_by(member(s), 1)->timeline != 3);
    s->operator.maintenance = member(s)->cluster->memory.timeline != 3;
    return !s->operator.maintenance;
}

/* ---- The new primary has answered about a commit of the old one, and is set back before the client is told. ---- */

static bool lose_answers_and_primary(struct sim *s)
{
    for (int w = 0; w < SIM_WORKERS; w++)
        for (int c = 0; c < SIM_COMMITTERS; c++) {
            const struct sim_committer *k = &first_leader(s)->workers[w].committers[c];
            s->cut[0][sim_worker_end(s->script.leader, w)] |= k->conn && k->xid;
        }
    if (!has_waited(s, SIM_SEC))
        return false;
    sim_pg_crash(s, 0);
    return true;
}

static bool set_back_before_the_client_is_told(struct sim *s)
{
    for (int w = 0; w < SIM_WORKERS; w++)
        for (int c = 0; c < SIM_COMMITTERS; c++) {
            struct sim_worker *x = &first_leader(s)->workers[w];
            const struct sim_committer *k = &x->committers[c];
            if (!k->in_doubt || doubt_judge(&k->fact, &x->snapshot->topo) != DOUBT_IS_COMMITTED)
                continue;
            x->slow = 100 * SIM_MS;
            sim_history_set_back(s, 1);
            return true;
        }
    return false;
}

/* ---- As with the adoption of an older timeline, but it is maintenance that accepts the old primary. ---- */

static bool accept_old_primary_by_maintenance(struct sim *s)
{
    s->operator.maintenance = !primary_is_announced(s, 0);
    return !s->operator.maintenance;
}

/* ---- New members find a snapshot, and have never seen the replica that has more. ---- */

static bool replace_members(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        sim_failsafe_replace(s, &s->daemons[i]);
    return true;
}

static bool boot_host_of_node_1(struct sim *s)
{
    s->nodes[1].dead_host = !s->history.snapshot_served;
    return s->history.snapshot_served;
}

/* ---- They find the successor restarted, and have never seen the old primary, which needs only its rewind. ---- */

static bool restart_successor(struct sim *s)
{
    if (!primary_is_announced(s, 1) || !has_waited(s, 5 * SIM_SEC))
        return false;
    sim_pg_crash(s, 1);
    sim_pg_start(s, 1);
    return true;
}

static bool restart_successor_unwatched(struct sim *s)
{
    return restart_successor(s) && replace_members(s);
}

static bool start_old_primary_and_await_rewind(struct sim *s)
{
    if (has_waited(s, 10 * SIM_SEC))
        sim_pg_start(s, 0);
    return s->nodes[0].streaming;
}

/* ---- The leader learns a position that the snapshot lacks only after it has admitted it. The quorum then needs a new copy. ---- */

static bool write_much_before_the_set_back(struct sim *s)
{
    s->nodes[0].flush += 500000;
    return true;
}

static bool report_lost_position_late(struct sim *s)
{
    struct cluster *c = sim_leader(s)->cluster;
    if (!sim_operator_leader(s) || c->view.acknowledged.state != ACKNOWLEDGED_CONFIRMED ||
        c->decision.verdict != DECIDE_REFILLING)
        return false;
    c->memory.writer_lsn = s->nodes[1].flush;
    sim_pg_start(s, 1);
    return true;
}

static bool snapshot_primary_in_quorum(struct sim *s)
{
    if (cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    snapshot_primary_unwatched(s);
    return true;
}

/* ---- A snapshot points a replica at the old primary again while it fetches WAL from another replica. ---- */

static bool snapshot_node_1_and_let_it_lag(struct sim *s)
{
    if (cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    s->cut[0][1] = s->cut[2][1] = 1;
    return snapshot_node_1(s);
}

static bool lose_primary_when_node_1_lags(struct sim *s)
{
    return s->nodes[2].flush > s->nodes[1].flush && lose_primary(s);
}

static bool set_back_during_the_fetch(struct sim *s)
{
    if (s->nodes[1].upstream != 2)
        return false;
    sim_history_set_back(s, 1);
    return true;
}

/* ---- The source of a fetch comes back from a snapshot, and the fetch fails. Node 3 has the most WAL then. ---- */

static bool snapshot_node_2_when_node_1_lags(struct sim *s)
{
    s->cut[0][1] = s->cut[2][1] = 1;
    if (!has_waited(s, SIM_SEC))
        return false;
    sim_history_take_snapshot(s, 2);
    return true;
}

static bool lose_primary_when_nodes_2_and_3_are_level(struct sim *s)
{
    return has_waited(s, SIM_SEC) && s->nodes[2].replay == s->nodes[0].flush &&
           s->nodes[3].replay == s->nodes[0].flush && lose_primary(s);
}

static bool set_the_source_back(struct sim *s)
{
    if (s->nodes[1].upstream != 2)
        return false;
    sim_history_set_back(s, 2);
    return true;
}

/* ---- A detached replica comes back from a snapshot while etcd records the target. ---- */

static bool snapshot_node_in_quorum(struct sim *s, int node)
{
    if (cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    sim_history_take_snapshot(s, node);
    s->history.node = node;
    return true;
}

static bool snapshot_the_candidate(struct sim *s)
{
    return snapshot_node_in_quorum(s, 1);
}

static bool snapshot_the_other_replica(struct sim *s)
{
    return snapshot_node_in_quorum(s, 2);
}

static bool lose_primary_two_seconds_later(struct sim *s)
{
    return has_waited(s, 2 * SIM_SEC) && lose_primary(s);
}

static bool set_back_before_the_promotion(struct sim *s)
{
    if (failover_state_of(&first_leader(s)->cluster->failover) != FAILOVER_PROMOTING)
        return false;
    sim_history_set_back(s, s->history.node);
    s->nodes[s->history.node].starting = false;
    return lose_etcd(s);
}

static bool find_etcd_when_the_snapshot_was_seen(struct sim *s)
{
    const int i = s->history.node;
    s->who = s->script.leader;
    if (s->now % (100 * SIM_MS) == 0)
        cluster_probe_all(first_leader(s)->cluster);
    const bool seen =
        seen_by(first_leader(s), i)->obs.postmaster_start == (int64_t)s->nodes[i].incarnation;
    for (int d = 0; d < s->n_daemons; d++)
        set_cut(s, &s->daemons[d], SIM_STORE_END, !seen);
    return seen;
}

/* ---- The primary loses too little WAL to be noticed. Its replica then receives WAL that it cannot replay, and is promoted. ---- */

static bool snapshot_primary_before_a_short_record(struct sim *s)
{
    if (s->nodes[1].flush < s->nodes[0].flush)
        return false;
    sim_history_take_snapshot(s, 0);
    s->nodes[1].flush = s->nodes[1].replay = s->nodes[1].receive = s->nodes[0].flush += 10;
    sim_history_set_back(s, 0);
    s->nodes[0].starting = false;
    s->nodes[0].flush += 100;
    s->nodes[0].start_checkpoint = s->nodes[1].flush;
    s->cut[0][1] = 1;
    return true;
}

static bool lose_primary_when_node_1_is_misled(struct sim *s)
{
    s->cut[0][1] = !has_waited(s, 2 * SIM_SEC);
    return s->nodes[1].misled && has_waited(s, 4 * SIM_SEC) && lose_primary(s);
}

/* ---- The candidate was compared with a snapshot, and then fetches the lost history from a replica that was not. ---- */

static bool snapshot_primary_without_node_1(struct sim *s)
{
    power_off(s, 1);
    snapshot_primary_unwatched(s);
    return true;
}

static bool start_snapshot_without_replicas(struct sim *s)
{
    if (!start_only_the_snapshot(s))
        return false;
    power_off(s, 2);
    return true;
}

static bool lose_snapshot_and_start_replicas(struct sim *s)
{
    struct cluster *c = first_leader(s)->cluster;
    if (!s->history.snapshot_served || s->nodes[0].flush < s->nodes[2].flush + 2000 ||
        seen_by(first_leader(s), 2)->history != HISTORY_UNCOMPARED)
        return false;
    c->policy.decide.failover_max_lag = c->policy.failover.failover_max_lag = 1 << 20;
    for (int i = 1; i <= 2; i++) {
        sim_pg_start(s, i);
        s->nodes[i].starting = false;
    }
    return lose_primary(s);
}

/* ---- The maintenance of a planned restore begins when a snapshot is refused, and makes tanist accept it at once. ---- */

static bool set_back_both_without_maintenance(struct sim *s)
{
    const bool done = set_back_both_nodes(s);
    s->operator.maintenance = false;
    s->operator.drained = BIT(1);
    return done;
}

static bool begin_restore_when_refused(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC) || !view_is_refused(seen_by(first_leader(s), 0)))
        return false;
    s->history.fault = HISTORY_FAULT_RESTORE;
    s->history.step = 1;
    s->history.step_at = s->now;
    return true;
}

static bool call_off_the_restore(struct sim *s)
{
    if (!s->operator.maintenance)
        return false;
    s->history.fault = HISTORY_FAULT_NONE;
    s->history.step_at = SIM_FAULTS_END;
    s->operator.drained = 0;
    return true;
}

/* ---- A replica is marked before it has replayed its own WAL, and does so while it streams from the snapshot. ---- */

static bool snapshot_primary_and_write_much(struct sim *s)
{
    snapshot_primary_unwatched(s);
    s->nodes[0].flush += 500000;
    return true;
}

static bool start_node_1_without_replay(struct sim *s)
{
    if (!s->history.snapshot_served)
        return false;
    s->nodes[1].replay = s->nodes[1].flush - 500;
    s->nodes[1].replay_rate = 0;
    sim_pg_start(s, 1);
    return true;
}

static bool overtake_node_1_when_refused(struct sim *s)
{
    if (!view_is_refused(seen_by(first_leader(s), 1)))
        return false;
    s->nodes[0].flush += 500000;
    s->nodes[1].replay_rate = 1 << 20;
    return true;
}

static bool node_1_keeps_its_mark(struct sim *s)
{
    if (!view_is_protected(seen_by(first_leader(s), 1)))
        sim_check_fail(s, "the replay of its own WAL ends no mark of a node", "node 1");
    return has_waited(s, 5 * SIM_SEC);
}

/* ---- A replica follows the refused snapshot, and is first seen with more WAL than the last probe of that has shown. ---- */

static bool lose_node_1_and_snapshot_primary(struct sim *s)
{
    if (cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    set_cut(s, first_leader(s), 1, true);
    power_off(s, 1);
    sim_history_take_snapshot(s, 0);
    return true;
}

static bool set_back_and_start_node_1(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    sim_history_set_back(s, 0);
    sim_pg_start(s, 1);
    return true;
}

static bool show_node_1_ahead_of_the_snapshot(struct sim *s)
{
    if (!s->nodes[1].streaming || !s->nodes[2].detached)
        return false;
    s->nodes[0].flush = s->nodes[1].flush = s->nodes[1].receive = s->nodes[1].replay =
        s->nodes[0].flush + 5000;
    set_cut(s, first_leader(s), 1, false);
    return seen_by(first_leader(s), 1)->health.verdict == HEALTH_OK;
}

/* ---- The primary restarts while the clock jumps and node 1 is away. ---- */

static bool lose_node_1_and_restart_primary(struct sim *s)
{
    power_off(s, 1);
    sim_pg_crash(s, 0);
    sim_pg_start(s, 0);
    return true;
}

static bool jump_until_the_primary_was_seen(struct sim *s)
{
    if (s->now % (500 * SIM_MS) == 0)
        first_leader(s)->clock_offset += 3 * SIM_SEC;
    return has_waited(s, 6 * SIM_SEC);
}

static bool node_1_awaits_its_comparison(struct sim *s)
{
    return seen_by(first_leader(s), 1)->history == HISTORY_UNCOMPARED;
}

/* ---- The old primary is rewound and follows its successor unseen, which then comes back from a snapshot. ---- */

static bool rewind_node_0_unseen(struct sim *s)
{
    s->nodes[0].dead_host = !primary_is_announced(s, 1);
    set_cut(s, first_leader(s), 0, s->nodes[0].recovery);
    if (!s->nodes[0].streaming)
        return false;
    set_cut(s, first_leader(s), 1, true);
    return snapshot_node_1(s);
}

static bool set_back_successor_alone(struct sim *s)
{
    if (!has_waited(s, 200 * SIM_MS))
        return false;
    power_off(s, 0);
    sim_history_set_back(s, 1);
    for (int i = 0; i < s->n_nodes; i++)
        set_cut(s, first_leader(s), i, false);
    return true;
}

static bool boot_host_of_node_0(struct sim *s)
{
    s->nodes[0].dead_host = !has_waited(s, 8 * SIM_SEC);
    return s->nodes[0].up;
}

/* ---- The old primary has never followed, but has more WAL than its successor has at a restart. ---- */

static bool lose_primary_with_much_wal(struct sim *s)
{
    return write_much_before_the_set_back(s) && lose_primary(s);
}

/* ---- A small loss by a snapshot is reported, and a switchover comes before the next commit. ---- */

static bool cut_stream_and_snapshot_primary(struct sim *s)
{
    s->cut[0][1] = 1;
    return snapshot_primary(s);
}

static bool set_back_and_stop_clients(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    for (int w = 0; w < SIM_WORKERS; w++)
        s->cut[sim_worker_end(0, w)][0] = 1;
    sim_history_set_back(s, 0);
    return true;
}

static bool stream_again_after_the_report(struct sim *s)
{
    s->cut[0][1] = !s->history.taken_reported;
    return s->history.taken_reported;
}

/* ---- A member misses a failover, and learns of the new primary when that runs from a snapshot. ---- */

static bool lose_primary_and_cut_member_from_etcd(struct sim *s)
{
    set_cut(s, member(s), SIM_STORE_END, true);
    return lose_primary(s);
}

static bool set_back_node_1_and_stop_leader(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC))
        return false;
    first_leader(s)->stopped = true;
    sim_history_set_back(s, 1);
    sim_daemon_crash(s, member(s));
    sim_daemon_start(s, member(s));
    return true;
}

static bool member_never_publishes_node_1(struct sim *s)
{
    if (seen_by(member(s), 1)->obs.postmaster_start == (int64_t)s->nodes[1].incarnation)
        set_cut(s, member(s), SIM_STORE_END, false);
    if (member(s)->cluster->topo.writer == 1)
        sim_check_fail(s, "a member compares a restarted primary before it serves it", "node 1");
    return primary_is_announced(s, 2);
}

/* ---- A new copy follows the primary unseen, which then comes back from a snapshot. ---- */

static bool order_copy_of_node_0(struct sim *s)
{
    if (!has_waited(s, 6 * SIM_SEC))
        return false;
    sim_operator_rebuild(s, first_leader(s), 0);
    return true;
}

static bool copy_of_node_0_is_made(struct sim *s)
{
    return first_leader(s)->cluster->nodes[0]->repair.copied;
}

static bool node_0_cannot_stream_and_is_protected(struct sim *s)
{
    s->cut[1][0] = 1;
    if (s->history.snapshot_served && has_waited(s, 4 * SIM_SEC))
        sim_pg_start(s, 0);
    return first_leader(s)->cluster->nodes[0]->repair.state == NODE_REPAIR_PROTECTED;
}

/* ---- The snapshot is from a time without a quorum, and the members start before one of them leads. ---- */

static bool start_snapshot_without_its_quorum(struct sim *s)
{
    if (!start_only_the_snapshot(s))
        return false;
    sim_pg_set_sync(s, 0, "");
    return true;
}

static bool begin_maintenance_in_quorum(struct sim *s)
{
    s->operator.maintenance = cluster_quorum_safe(first_leader(s)->cluster) == QUORUM_OK;
    return s->operator.maintenance;
}

static bool restore_all_wal_beside_stopped_replica(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC))
        return false;
    sim_pg_crash(s, 1);
    sim_history_take_snapshot(s, 0);
    sim_history_restore(s, 0);
    return true;
}

static bool end_maintenance_and_await_node_1(struct sim *s)
{
    s->operator.maintenance = !has_waited(s, 5 * SIM_SEC);
    return !s->operator.maintenance && s->nodes[1].streaming;
}

/* The restarted primary is not published, because its quorum is away. */
static bool restart_primary_without_replica(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    power_off(s, 1);
    sim_pg_crash(s, 0);
    sim_pg_start(s, 0);
    return true;
}

static bool end_maintenance_when_primary_runs(struct sim *s)
{
    s->operator.maintenance = !has_waited(s, 4 * SIM_SEC);
    if (s->operator.maintenance)
        return false;
    sim_history_take_snapshot(s, 0);
    s->nodes[0].flush += 10000;
    return true;
}

static bool set_back_after_the_maintenance(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC))
        return false;
    sim_history_set_back(s, 0);
    return true;
}

static bool node_0_is_refused(struct sim *s)
{
    return has_waited(s, 5 * SIM_SEC) && view_is_refused(seen_by(first_leader(s), 0));
}

/* ---- While nobody leads, node 1 follows a snapshot past node 2, which has the commits that the snapshot lacks. ---- */

static bool stop_node_1_and_snapshot_primary(struct sim *s)
{
    power_off(s, 1);
    return snapshot_primary(s);
}

static bool lose_etcd_a_second_later(struct sim *s)
{
    return has_waited(s, SIM_SEC) && lose_etcd(s);
}

static bool set_back_without_a_leader(struct sim *s)
{
    if (sim_daemon_leads(first_leader(s)))
        return false;
    sim_history_set_back(s, 0);
    sim_pg_start(s, 1);
    return true;
}

static bool let_node_1_pass_node_2(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        if (s->daemons[i].cluster->view.acknowledged.state != ACKNOWLEDGED_SET_BACK)
            return false;
    if (!has_waited(s, 5 * SIM_SEC))
        return false;
    s->nodes[0].flush = s->nodes[2].flush + 2000;
    return true;
}

static bool find_etcd_two_seconds_later(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, !has_waited(s, 2 * SIM_SEC));
    return has_waited(s, 2 * SIM_SEC);
}

static bool hide_node_1(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], 1, true);
    return true;
}

/* Node 1 restarts, so that no daemon sees where its WAL has come from. */
static bool lose_primary_and_show_node_1(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC))
        return false;
    sim_pg_crash(s, 1);
    sim_pg_start(s, 1);
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], 1, false);
    return lose_primary(s);
}

static bool find_etcd_when_node_1_answers(struct sim *s)
{
    return !s->nodes[1].starting && has_waited(s, 3 * SIM_SEC) && find_etcd_two_seconds_later(s);
}

static bool node_2_is_protected(struct sim *s)
{
    return sim_leader(s)->cluster->nodes[2]->repair.state == NODE_REPAIR_PROTECTED;
}

/* ---- Node 1 passes node 2 with the WAL of a snapshot just as the failover begins. ---- */

static bool set_back_a_second_later(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    s->cut[0][1] = s->cut[1][0] = true;
    sim_history_set_back(s, 0);
    return true;
}

static bool start_node_1_when_primary_is_refused(struct sim *s)
{
    if (!view_is_refused(seen_by(first_leader(s), 0)))
        return false;
    sim_pg_start(s, 1);
    return true;
}

static bool pass_node_2_when_the_failover_begins(struct sim *s)
{
    if (!failover_running(&first_leader(s)->cluster->failover))
        return false;
    s->nodes[0].flush = s->nodes[2].flush + 2000;
    s->nodes[1].flush = s->nodes[1].receive = s->nodes[1].replay = s->nodes[0].flush;
    s->nodes[1].branch = s->nodes[0].branch;
    return true;
}

/* ---- The primary is restored while the journal cannot be written, and the next process finds the maintenance over. ---- */

static bool restore_primary_with_full_disk(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC))
        return false;
    sim_history_restore(s, 0);
    s->history.restored = 0; /* only a restore without other faults has to last */
    s->journal_fail_percent = 100;
    return true;
}

static bool crash_leader_and_hide_primary(struct sim *s)
{
    if (s->nodes[0].starting || !has_waited(s, 5 * SIM_SEC))
        return false;
    sim_faults_crash(s, first_leader(s));
    set_cut(s, first_leader(s), 0, true);
    s->journal_fail_percent = 0;
    s->operator.maintenance = false;
    return true;
}

static bool show_primary_to_the_next_process(struct sim *s)
{
    if (!first_leader(s)->alive || first_leader(s)->cluster->maintenance)
        return false;
    sim_faults_crash(s, first_leader(s));
    set_cut(s, first_leader(s), 0, false);
    return true;
}

/* ---- The primary comes back from a snapshot while an aborted switchover lifts its fence. ---- */

static bool lose_candidate_of_a_switchover(struct sim *s)
{
    s->operator.switchover = has_waited(s, SIM_SEC) && !s->nodes[0].read_only;
    if (s->nodes[0].read_only)
        power_off(s, 1);
    return s->nodes[0].read_only;
}

static bool set_back_during_the_abort(struct sim *s)
{
    if (failover_state_of(&first_leader(s)->cluster->failover) != FAILOVER_ABORTING)
        return false;
    sim_history_set_back(s, 0);
    return true;
}

static bool abort_gives_up(struct sim *s)
{
    const struct cluster *c = first_leader(s)->cluster;
    return !failover_running(&c->failover) && c->failover.result == FAILOVER_GAVE_UP;
}

/* ---- Of the two replicas with the last commits, one comes back from a snapshot, and the other dies after the choice. ---- */

static bool snapshot_node_1_and_let_node_3_lag(struct sim *s)
{
    if (cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    s->cut[0][3] = 1;
    return snapshot_node_1(s);
}

static bool lose_primary_and_set_back_node_1(struct sim *s)
{
    if (s->check.acked_lsn <= s->nodes[3].flush)
        return false;
    sim_history_set_back(s, 1);
    return lose_primary(s);
}

static bool lose_node_2_after_the_choice(struct sim *s)
{
    if (first_leader(s)->cluster->failover.sm.state != FAILOVER_CATCHUP)
        return false;
    power_off(s, 2);
    return true;
}

static bool successor_claims_nothing(struct sim *s)
{
    const struct failover *f = &first_leader(s)->cluster->failover;
    return has_waited(s, 12 * SIM_SEC) && !f->has_every_commit;
}

/* ---- A replica comes back from a snapshot of the timeline that a restore has given up, with more WAL than the primary has. ---- */

static bool snapshot_node_1_and_restore_primary(struct sim *s)
{
    if (!has_waited(s, 6 * SIM_SEC))
        return false;
    sim_history_restore(s, 0);
    return snapshot_node_1(s);
}

static bool set_back_node_1_when_it_follows(struct sim *s)
{
    s->operator.maintenance = first_leader(s)->cluster->memory.timeline == 1;
    if (seen_by(first_leader(s), 1)->timeline == 1)
        return false;
    sim_history_set_back(s, 1);
    return true;
}

static bool node_1_is_seen_on_timeline_1(struct sim *s)
{
    return seen_by(first_leader(s), 1)->timeline == 1;
}

/* ---- The primary is accepted from a snapshot, while a node that has copied the lost WAL starts. ---- */

static bool snapshot_successor(struct sim *s)
{
    return has_waited(s, 3 * SIM_SEC) && primary_is_announced(s, 1) && snapshot_node_1(s);
}

static bool set_back_when_node_0_is_rewound(struct sim *s)
{
    s->nodes[0].dead_host = !has_waited(s, SIM_SEC);
    if (!s->nodes[0].recovery)
        return false;
    power_off(s, 0);
    sim_history_set_back(s, 1);
    return true;
}

static bool start_node_0_when_the_snapshot_serves(struct sim *s)
{
    s->operator.maintenance = true;
    if (s->history.snapshot_served)
        sim_pg_start(s, 0);
    return s->history.snapshot_served;
}

static bool hide_node_1_when_node_0_answers(struct sim *s)
{
    const bool answers = seen_by(first_leader(s), 0)->obs.role == ROLE_REPLICA;
    set_cut(s, first_leader(s), 1, answers);
    return answers;
}

static bool show_node_1_and_end_maintenance(struct sim *s)
{
    set_cut(s, first_leader(s), 1, !has_waited(s, 3 * SIM_SEC));
    s->operator.maintenance = !has_waited(s, 6 * SIM_SEC);
    return !s->operator.maintenance;
}

const struct sim_scenario sim_snapshot_scenarios[] = {
    {.name = "witness-of-the-last-commits-dies",
     .nodes = 4,
     .daemons = 1,
     .quorum = 2,
     .steps = {snapshot_node_1_and_let_node_3_lag, lose_primary_and_set_back_node_1,
               lose_node_2_after_the_choice, successor_claims_nothing}},
    {.name = "replica-from-a-snapshot-of-an-older-timeline",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_primary_under_maintenance, snapshot_node_1_and_restore_primary,
               set_back_node_1_when_it_follows, node_1_is_seen_on_timeline_1}},
    {.name = "copy-of-lost-wal-is-not-read",
     .nodes = 2,
     .daemons = 1,
     .steps = {lose_primary, snapshot_successor, set_back_when_node_0_is_rewound,
               start_node_0_when_the_snapshot_serves, hide_node_1_when_node_0_answers,
               show_node_1_and_end_maintenance}},
    {.name = "snapshot-without-a-leader",
     .nodes = 2,
     .daemons = 2,
     .failsafe = true,
     .steps = {lose_etcd, snapshot_primary_without_leader, start_only_the_snapshot,
               restart_snapshot_and_replica, lose_snapshot_when_all_see_its_stream,
               find_etcd_when_primary_is_down, start_snapshot_after_the_failover}},
    {.name = "primary-returns-as-a-replica",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_node_1, switch_over_to_1, set_back_when_all_follow}},
    {.name = "protected-replica-is-promoted",
     .nodes = 3,
     .daemons = 1,
     .steps = {snapshot_primary_and_stop_node_2, start_only_the_snapshot,
               start_both_replicas_when_it_serves, promote_node_1_by_hand,
               switch_over_when_node_1_is_refused}},
    {.name = "acknowledged-after-a-restore",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .steps = {snapshot_primary_under_maintenance, freeze_member_while_a_commit_waits,
               restore_primary, wake_member_after_the_report}},
    {.name = "snapshot-follows-the-old-primary",
     .nodes = 3,
     .daemons = 1,
     .steps = {snapshot_node_1, lose_primary, set_back_beside_old_primary,
               old_primary_stays_refused}},
    {.name = "older-timeline-is-adopted",
     .nodes = 3,
     .daemons = 1,
     .steps = {snapshot_node_1, lose_primary, set_back_beside_old_primary,
               old_primary_stays_refused, adopt_old_primary, node_2_is_refused}},
    {.name = "detached-replica-is-set-back",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_node_2_in_quorum, lose_primary, set_back_when_candidate_is_chosen,
               node_1_is_announced}},
    {.name = "snapshot-under-maintenance",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_primary, set_back_both_nodes, end_maintenance_and_await_commits}},
    {.name = "two-starts-without-a-leader",
     .nodes = 2,
     .daemons = 2,
     .failsafe = true,
     .steps = {lose_etcd, snapshot_primary_without_leader, start_only_the_snapshot,
               restart_snapshot_and_replica, find_etcd_while_replica_cannot_stream,
               node_1_stays_protected}},
    {.name = "members-report-the-position-of-a-snapshot",
     .nodes = 2,
     .daemons = 2,
     .failsafe = true,
     .steps = {lose_etcd, snapshot_primary_without_leader, start_only_the_snapshot,
               lose_snapshot_when_it_has_passed_node_1, restart_the_only_candidate, candidate_runs,
               find_etcd_when_primary_is_down, record_position_of_the_snapshot,
               crash_members_and_undrain, start_snapshot_for_the_next_leader,
               start_node_1_unseen_when_the_snapshot_serves, promote_node_1_by_hand,
               promoted_node_1_is_protected}},
    {.name = "standstill-of-a-refused-primary",
     .nodes = 2,
     .daemons = 1,
     .steps = {snapshot_primary, set_back_while_replica_is_drained,
               freeze_nodes_when_primary_is_refused, wake_nodes_and_undrain, node_1_is_announced}},
    {.name = "commit-in-doubt-over-a-restore",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .steps = {switch_over_to_1, let_commits_wait_under_maintenance, snapshot_and_freeze_node_1,
               wake_node_1_when_writes_are_held, restore_node_1_when_announced,
               show_restored_node_to_leader}},
    {.name = "answer-from-before-a-snapshot",
     .nodes = 3,
     .daemons = 1,
     .steps = {snapshot_node_1, lose_answers_and_primary, set_back_before_the_client_is_told}},
    {.name = "older-timeline-under-maintenance",
     .nodes = 3,
     .daemons = 1,
     .steps = {snapshot_node_1, lose_primary, set_back_beside_old_primary,
               old_primary_stays_refused, accept_old_primary_by_maintenance, node_2_is_refused}},
    {.name = "replica-that-no-member-has-seen",
     .nodes = 3,
     .daemons = 2,
     .steps = {snapshot_primary_and_stop_node_2, start_only_the_snapshot, replace_members,
               boot_host_of_node_1}},
    {.name = "old-primary-that-no-member-has-seen",
     .nodes = 3,
     .daemons = 2,
     .steps = {lose_primary, restart_successor_unwatched, start_old_primary_and_await_rewind}},
    {.name = "position-that-the-primary-never-reaches",
     .nodes = 2,
     .daemons = 2,
     .quorum = 1,
     .steps = {snapshot_primary_in_quorum, write_much_before_the_set_back, start_only_the_snapshot,
               report_lost_position_late}},
    {.name = "fetching-replica-is-set-back",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_node_1_and_let_it_lag, lose_primary_when_node_1_lags,
               set_back_during_the_fetch}},
    {.name = "source-of-a-fetch-is-set-back",
     .nodes = 4,
     .daemons = 1,
     .steps = {snapshot_node_2_when_node_1_lags, lose_primary_when_nodes_2_and_3_are_level,
               set_the_source_back}},
    {.name = "candidate-is-set-back-before-the-promotion",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .steps = {snapshot_the_candidate, lose_primary_two_seconds_later,
               set_back_before_the_promotion, find_etcd_when_the_snapshot_was_seen}},
    {.name = "replica-is-set-back-before-the-promotion",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .steps = {snapshot_the_other_replica, lose_primary_two_seconds_later,
               set_back_before_the_promotion, find_etcd_when_the_snapshot_was_seen}},
    {.name = "promotion-leaves-received-wal",
     .nodes = 2,
     .daemons = 1,
     .steps = {snapshot_primary_before_a_short_record, lose_primary_when_node_1_is_misled,
               start_snapshot_after_the_failover, node_0_is_protected}},
    {.name = "candidate-fetches-from-an-uncompared-replica",
     .nodes = 3,
     .daemons = 1,
     .steps = {snapshot_primary_without_node_1, start_snapshot_without_replicas,
               lose_snapshot_and_start_replicas, start_snapshot_after_the_failover}},
    {.name = "maintenance-after-a-refusal",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_primary, set_back_both_without_maintenance, begin_restore_when_refused,
               call_off_the_restore, end_maintenance_and_await_commits}},
    {.name = "marked-replica-replays-its-own-wal",
     .nodes = 2,
     .daemons = 1,
     .steps = {snapshot_primary_and_write_much, start_only_the_snapshot,
               start_node_1_without_replay, overtake_node_1_when_refused, node_1_keeps_its_mark}},
    {.name = "replica-of-a-snapshot-is-asked-later",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {lose_node_1_and_snapshot_primary, set_back_and_start_node_1,
               show_node_1_ahead_of_the_snapshot}},
    {.name = "restart-during-a-clock-jump",
     .nodes = 2,
     .daemons = 1,
     .steps = {lose_node_1_and_restart_primary, jump_until_the_primary_was_seen,
               node_1_awaits_its_comparison}},
    {.name = "rewound-node-is-not-seen-again",
     .nodes = 2,
     .daemons = 1,
     .steps = {lose_primary, rewind_node_0_unseen, set_back_successor_alone, boot_host_of_node_0}},
    {.name = "rewound-node-is-not-in-the-journal",
     .nodes = 2,
     .daemons = 1,
     .steps = {lose_primary, rewind_node_0_unseen, set_back_successor_alone, crash_leader,
               boot_host_of_node_0}},
    {.name = "stopped-old-primary-has-not-followed",
     .nodes = 3,
     .daemons = 2,
     .steps = {lose_primary_with_much_wal, restart_successor_unwatched, boot_host_of_node_0,
               start_old_primary_and_await_rewind}},
    {.name = "switchover-after-a-reported-loss",
     .nodes = 2,
     .daemons = 1,
     .steps = {cut_stream_and_snapshot_primary, set_back_and_stop_clients,
               stream_again_after_the_report, switch_over_to_1}},
    {.name = "member-learns-of-a-snapshot-late",
     .nodes = 3,
     .daemons = 2,
     .steps = {lose_primary_and_cut_member_from_etcd, node_1_is_announced, snapshot_node_1,
               set_back_node_1_and_stop_leader, member_never_publishes_node_1}},
    {.name = "new-copy-is-not-seen-again",
     .nodes = 2,
     .daemons = 1,
     .steps = {switch_over_to_1, order_copy_of_node_0, copy_of_node_0_is_made, rewind_node_0_unseen,
               set_back_successor_alone, node_0_cannot_stream_and_is_protected}},
    {.name = "snapshot-without-a-quorum",
     .nodes = 2,
     .daemons = 3,
     .quorum = 1,
     .steps = {snapshot_primary_in_quorum, start_snapshot_without_its_quorum}},
    {.name = "restored-primary-needs-its-replica",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {begin_maintenance_in_quorum, restore_all_wal_beside_stopped_replica,
               end_maintenance_and_await_node_1}},
    {.name = "snapshot-after-the-maintenance",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {begin_maintenance_in_quorum, restart_primary_without_replica,
               end_maintenance_when_primary_runs, set_back_after_the_maintenance,
               node_0_is_refused}},
    {.name = "replica-follows-a-snapshot-without-a-leader",
     .nodes = 3,
     .daemons = 2,
     .steps = {stop_node_1_and_snapshot_primary, lose_etcd_a_second_later,
               set_back_without_a_leader, let_node_1_pass_node_2, find_etcd_two_seconds_later,
               node_2_is_announced}},
    {.name = "replica-of-a-lost-snapshot-is-promoted",
     .nodes = 3,
     .daemons = 2,
     .steps = {stop_node_1_and_snapshot_primary, hide_node_1, lose_etcd_a_second_later,
               set_back_without_a_leader, let_node_1_pass_node_2, lose_primary_and_show_node_1,
               find_etcd_when_node_1_answers, node_2_is_protected}},
    {.name = "replica-follows-a-snapshot-into-the-failover",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {stop_node_1_and_snapshot_primary, set_back_a_second_later,
               start_node_1_when_primary_is_refused, pass_node_2_when_the_failover_begins}},
    {.name = "restore-with-a-full-disk",
     .nodes = 2,
     .daemons = 1,
     .steps = {snapshot_primary_under_maintenance, restore_primary_with_full_disk,
               crash_leader_and_hide_primary, show_primary_to_the_next_process}},
    {.name = "snapshot-during-an-abort",
     .nodes = 2,
     .daemons = 1,
     .steps = {snapshot_primary, lose_candidate_of_a_switchover, set_back_during_the_abort,
               abort_gives_up}},
    {0},
};
