/* Scenarios in which a node is promoted or copied unseen. */
#include "replication/core/decide/history.h"
#include "replication/cluster/cluster_quorum.h"
#include "scenario_steps.h"

/* ---- Node 1 is promoted unseen, and node 2 then gives its timeline the same number. ---- */

static bool lose_primary_and_cut_member(struct sim *s)
{
    if (s->nodes[1].flush != s->nodes[0].flush)
        return false;
    power_off(s, 0);
    set_cut(s, member(s), SIM_STORE_END, true);
    return true;
}

static bool lose_node_1_when_promoted(struct sim *s)
{
    if (!is_primary(s, 1))
        return false;
    power_off(s, 1);
    set_cut(s, first_leader(s), 1, true);
    return true;
}

static bool start_node_1_as_a_replica(struct sim *s)
{
    if (!primary_is_announced(s, 2))
        return false;
    s->nodes[1].recovery = true;
    s->nodes[1].replay = s->nodes[1].flush;
    sim_pg_start(s, 1);
    return true;
}

static bool connect_member_when_it_sees_node_1(struct sim *s)
{
    const struct view_node *n = seen_by(member(s), 1);
    if (n->health.verdict != HEALTH_OK || n->timeline != 2 || outlier_ejected(&n->outlier))
        return false;
    set_cut(s, member(s), SIM_STORE_END, false);
    return true;
}

static bool member_refuses_node_1(struct sim *s)
{
    return member(s)->cluster->topo.writer == 2 && view_is_refused(seen_by(member(s), 1));
}

/* ---- A replica is promoted by hand before the first quorum is in the journal. ---- */

static bool lose_primary_when_announced(struct sim *s)
{
    if (!primary_is_announced(s, 0))
        return false;
    power_off(s, 0);
    return true;
}

static bool node_1_stays_refused(struct sim *s)
{
    if (primary_is_announced(s, 1))
        sim_check_fail(s, "quorum mode accepts no node that was promoted by hand", "node 1");
    return has_waited(s, 10 * SIM_SEC);
}

/* ---- A marked node is copied by hand, and the primary changes before tanist has seen it replay. ---- */

static void do_without_node_command(struct sim *s)
{
    s->step_down = STEP_DOWN_OFF;
    s->repair.on = s->history.on = false;
}

static bool mark_node_2_while_hidden(struct sim *s)
{
    struct cluster *c = first_leader(s)->cluster;
    set_cut(s, first_leader(s), 2, true);
    if (seen_by(first_leader(s), 2)->health.verdict != HEALTH_DOWN)
        return false;
    history_set_mark(&c->memory, s->names.nodes[2].name, HISTORY_DIVERGED, s->nodes[2].flush);
    s->protections.exempt = true;
    sim_pg_rebuild(s, 2, 0);
    return true;
}

/* ---- Node 1 is promoted by hand unseen, and later succeeds node 2, whose timeline has the same number. ---- */

static bool lose_primary_a_second_later(struct sim *s)
{
    return has_waited(s, SIM_SEC) && lose_primary(s);
}

static bool replace_node_2_by_its_twin(struct sim *s)
{
    if (!primary_is_announced(s, 2))
        return false;
    power_off(s, 2);
    s->nodes[1].flush = s->nodes[2].flush;
    set_cut(s, first_leader(s), 1, false);
    return start_node_1_as_a_replica(s);
}

static bool start_node_2_when_twin_is_chosen(struct sim *s)
{
    if (!s->nodes[1].promoting)
        return false;
    sim_pg_start(s, 2);
    return true;
}

static bool node_2_is_protected(struct sim *s)
{
    return view_is_protected(seen_by(first_leader(s), 2));
}

/* ---- A failover promotes a replica that has followed an unseen copy, and so has left the primary's timeline long before. ---- */

static bool allow_a_large_loss(struct sim *s)
{
    struct cluster *c = first_leader(s)->cluster;
    c->policy.decide.failover_max_lag = c->policy.failover.failover_max_lag = 1 << 20;
    return true;
}

static bool hide_node_1_and_let_node_2_follow(struct sim *s)
{
    set_cut(s, first_leader(s), 1, true);
    s->nodes[2].upstream = 1;
    s->nodes[2].use_slot = false;
    s->history.tampered = true;
    s->history.copies = BIT(1);
    return true;
}

static bool lose_primary_and_copy(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC))
        return false;
    power_off(s, 1);
    return lose_primary(s);
}

static bool start_old_primary_after_node_2(struct sim *s)
{
    if (!primary_is_announced(s, 2))
        return false;
    sim_pg_start(s, 0);
    return true;
}

/* ---- The primary writes more than failover_max_lag after that fork, and so does the copy. ---- */

static bool write_much_on_both_timelines(struct sim *s)
{
    if (s->nodes[2].timeline != 2)
        return false;
    for (int i = 0; i < 2; i++)
        s->nodes[i].flush += 2 * first_leader(s)->cluster->policy.failover.failover_max_lag;
    return true;
}

static bool node_2_is_not_promoted(struct sim *s)
{
    if (s->nodes[2].promoting)
        sim_check_fail(s, "WAL of another timeline does not count for a candidate", "node 2");
    return has_waited(s, 10 * SIM_SEC);
}

/* ---- The operator asks for a switchover instead. ---- */

static bool ask_for_switchover_after_the_fork(struct sim *s)
{
    s->operator.switchover = has_waited(s, 3 * SIM_SEC);
    return s->operator.switchover;
}

/* ---- A node is copied from the primary while a promoted node has a later checkpoint. ---- */

static bool copy_node_2_beside_a_later_checkpoint(struct sim *s)
{
    s->history.tampered = true;
    s->history.copies = BIT(1);
    if (s->slot_model.on[1].redo <= s->nodes[0].flush)
        return false;
    sim_pg_rebuild(s, 2, 0);
    if (s->slot_model.on[2].redo > s->nodes[2].flush)
        sim_check_fail(s, "the checkpoint of a new copy is within its WAL", "node 2");
    return true;
}

/* ---- A replica of a copy is first seen during a failover, whose timeline gets the copy's number. ---- */

static bool let_hidden_node_3_follow(struct sim *s)
{
    set_cut(s, first_leader(s), 3, true);
    s->nodes[3].upstream = 1;
    s->nodes[3].use_slot = false;
    s->history.tampered = true;
    s->history.copies = BIT(1);
    return has_waited(s, SIM_SEC);
}

static bool lose_primary_when_the_copy_is_refused(struct sim *s)
{
    return view_is_refused(seen_by(first_leader(s), 1)) && lose_primary(s);
}

static bool show_node_3_during_the_promotion(struct sim *s)
{
    if (!s->nodes[2].promoting && s->nodes[2].recovery)
        return false;
    const bool seen = seen_by(first_leader(s), 3)->timeline == 2;
    set_cut(s, first_leader(s), 3, false);
    set_cut(s, first_leader(s), 2, !seen);
    return seen;
}

static bool node_3_is_refused(struct sim *s)
{
    if (s->nodes[3].upstream == 2)
        sim_check_fail(s, "a replica of a twin timeline is not pointed at the primary", "node 3");
    return primary_is_announced(s, 2) && view_is_refused(seen_by(first_leader(s), 3)) &&
           !failover_running(&first_leader(s)->cluster->failover);
}

/* ---- Node 2 is promoted by hand during a failover, at the very position where node 1 is. ---- */

static bool promote_node_2_beside_node_1(struct sim *s)
{
    if (!s->nodes[1].promoting)
        return false;
    set_cut(s, first_leader(s), 1, true);
    s->by_hand = BIT(2);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 2, .to = -1});
}

static bool show_node_1_after_node_2(struct sim *s)
{
    const bool seen = seen_by(first_leader(s), 2)->obs.role == ROLE_PRIMARY;
    set_cut(s, first_leader(s), 1, !seen);
    return seen;
}

static bool node_2_is_refused(struct sim *s)
{
    return primary_is_announced(s, 1) && view_is_refused(seen_by(first_leader(s), 2));
}

/* ---- In quorum mode, that twin is then started as a replica. ---- */

static bool lose_primary_when_that_is_safe(struct sim *s)
{
    s->history.tampered = true;
    return cluster_quorum_safe(first_leader(s)->cluster) == QUORUM_OK && lose_primary(s);
}

static bool restart_node_2_as_a_replica(struct sim *s)
{
    sim_pg_crash(s, 2);
    s->nodes[2].recovery = true;
    sim_pg_start(s, 2);
    return true;
}

static bool node_2_confirms_nothing(struct sim *s)
{
    if (s->nodes[2].app == s->nodes[1].sync.secret)
        sim_check_fail(s, "a refused node gets no name in the quorum", "node 2");
    return s->nodes[2].upstream == 1;
}

/* ---- The same twin is first seen after the failover. ---- */

static bool promote_hidden_node_2_beside_node_1(struct sim *s)
{
    if (!s->nodes[1].promoting)
        return false;
    set_cut(s, first_leader(s), 2, true);
    s->by_hand = BIT(2);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 2, .to = -1});
}

static bool show_node_2_after_the_failover(struct sim *s)
{
    if (!primary_is_announced(s, 1) || failover_running(&first_leader(s)->cluster->failover))
        return false;
    set_cut(s, first_leader(s), 2, false);
    return true;
}

/* ---- Node 1 is promoted unseen, and the daemon crashes while it promotes node 2 in its place. ---- */

static bool crash_daemon_when_node_2_promotes(struct sim *s)
{
    if (!s->nodes[2].promoting)
        return false;
    sim_faults_crash(s, first_leader(s));
    return true;
}

static bool node_1_is_refused(struct sim *s)
{
    return primary_is_announced(s, 2) && view_is_refused(seen_by(first_leader(s), 1));
}

/* ---- Both targets are lost before their promotion, and only the first one returns. ---- */

static bool lose_when_it_promotes(struct sim *s, int node)
{
    if (!s->nodes[node].promoting)
        return false;
    power_off(s, node);
    return true;
}

static bool lose_node_1_before_its_promotion(struct sim *s)
{
    return lose_when_it_promotes(s, 1);
}

static bool lose_node_2_and_start_node_1(struct sim *s)
{
    if (!lose_when_it_promotes(s, 2))
        return false;
    sim_faults_crash(s, first_leader(s));
    sim_pg_start(s, 1);
    return true;
}

/* ---- Node 1 is promoted unseen, and the daemon crashes again in the run that would replace it. ---- */

static bool crash_daemon_and_hide_node_1(struct sim *s)
{
    if (!s->nodes[1].promoting)
        return false;
    set_cut(s, first_leader(s), 1, true);
    sim_faults_crash(s, first_leader(s));
    return true;
}

static bool crash_daemon_in_the_next_run(struct sim *s)
{
    struct sim_daemon *d = first_leader(s);
    if (!d->alive || failover_state_of(&d->cluster->failover) != FAILOVER_REVOKING)
        return false;
    sim_faults_crash(s, d);
    set_cut(s, d, 1, false);
    return true;
}

/* ---- A member last saw the primary two switchovers ago, and becomes the leader while that starts. ---- */

static bool hide_node_0_from_member(struct sim *s)
{
    set_cut(s, member(s), 0, true);
    return true;
}

static bool switch_back_to_0(struct sim *s)
{
    s->operator.switchover = s->nodes[0].recovery && has_waited(s, 5 * SIM_SEC);
    return first_leader(s)->cluster->memory.timeline == 3 && primary_is_announced(s, 0);
}

static bool stop_leader_while_node_0_starts(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    first_leader(s)->stopped = true;
    sim_pg_crash(s, 0);
    s->nodes[0].up = s->nodes[0].starting = true;
    set_cut(s, member(s), 0, false);
    return true;
}

static bool member_does_not_refuse_node_0(struct sim *s)
{
    if (view_is_refused(seen_by(member(s), 0)))
        sim_check_fail(s, "a probe from before its promotion counts against no primary", "node 0");
    if (!has_waited(s, 5 * SIM_SEC))
        return false;
    sim_push(s, 0, (struct sim_event){.kind = SIM_EV_UP, .a = 0, .id = s->nodes[0].incarnation});
    return true;
}

/* ---- The new primary comes back as a replica of node 0, which is then promoted by hand to the same timeline number. ---- */

static bool snapshot_node_1_and_lose_primary(struct sim *s)
{
    sim_history_take_snapshot(s, 1);
    return lose_primary(s);
}

static bool set_back_node_1_behind_a_cascade(struct sim *s)
{
    if (!primary_is_announced(s, 1) || !has_waited(s, 6 * SIM_SEC))
        return false;
    s->nodes[3].upstream = 2;
    s->nodes[3].use_slot = false;
    sim_history_set_back(s, 1);
    s->nodes[0].recovery = true;
    s->nodes[0].replay = s->nodes[0].flush;
    sim_pg_start(s, 0);
    return true;
}

static bool promote_node_0_by_hand(struct sim *s)
{
    if (!has_waited(s, 5 * SIM_SEC))
        return false;
    s->by_hand = BIT(0);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 0, .to = -1});
}

/* ---- Node 1 succeeds node 0 and is lost. Node 0 is promoted by hand to the same timeline number, and node 2 follows it. ---- */

static bool lose_primary_and_node_2(struct sim *s)
{
    power_off(s, 2);
    return lose_primary(s);
}

static bool lose_node_1_and_start_the_others(struct sim *s)
{
    if (!primary_is_announced(s, 1) || !has_waited(s, 6 * SIM_SEC))
        return false;
    power_off(s, 1);
    s->history.tampered = true;
    s->nodes[0].recovery = true;
    s->nodes[0].upstream = -1;
    s->nodes[0].replay = s->nodes[0].flush;
    s->nodes[2].use_slot = false;
    sim_pg_start(s, 0);
    sim_pg_start(s, 2);
    return crash_leader(s);
}

static bool replica_of_the_twin_is_refused(struct sim *s)
{
    if (s->nodes[2].promoting)
        sim_check_fail(s, "a replica of a twin timeline is not promoted", "node 2");
    return view_is_refused(seen_by(first_leader(s), 2));
}

/* ---- The replica of a twin returns only after the failover, and the twin is down by then. ---- */

static bool lose_twin_and_show_node_3(struct sim *s)
{
    if (!primary_is_announced(s, 2) || failover_running(&first_leader(s)->cluster->failover))
        return false;
    power_off(s, 1);
    set_cut(s, first_leader(s), 3, s->nodes[3].streaming);
    return !s->nodes[3].streaming;
}

/* ---- The operator promotes node 1, and copies the old primary over it while etcd records it as the successor. ---- */

static bool freeze_node_0_and_promote_node_1(struct sim *s)
{
    sim_pg_freeze(s, 0, true);
    return promote_node_1_by_hand(s);
}

static bool copy_over_node_1_when_proposed(struct sim *s)
{
    if (first_leader(s)->cluster->decision.writer != 1)
        return false;
    sim_pg_freeze(s, 0, false);
    sim_pg_rebuild(s, 1, 0);
    return true;
}

static bool drain_candidate_during_the_stop(struct sim *s)
{
    s->operator.switchover = first_leader(s)->cluster->failover.stop != STOP_SENT;
    if (s->operator.switchover)
        return false;
    s->operator.drained = BIT(1);
    s->cut[0][1] = 1;
    set_cut(s, first_leader(s), 0, true);
    return true;
}

static bool stop_late_and_promote_node_1(struct sim *s)
{
    if (failover_running(&first_leader(s)->cluster->failover))
        return false;
    (void)sim_stop_primary(s, 0);
    sim_pg_start(s, 0);
    set_cut(s, first_leader(s), 0, false);
    return promote_node_1_by_hand(s);
}

/* ---- Node 1 is promoted by hand while node_command starts the primary. ---- */

static void leave_failovers_to_the_operator(struct sim *s)
{
    s->mode = FAILOVER_MANUAL;
}

static bool crash_primary(struct sim *s)
{
    sim_pg_crash(s, 0);
    return true;
}

static bool promote_node_1_during_the_start(struct sim *s)
{
    struct node_command *j = &s->repair.jobs[s->script.leader][0];
    if (j->action != NODE_ACTION_START_PRIMARY)
        return false;
    j->at = s->now + 2 * SIM_SEC;
    return promote_node_1_by_hand(s);
}

/* The leader's record reaches etcd, but no answer comes back. */
static bool lose_answers_when_node_1_is_chosen(struct sim *s)
{
    if (first_leader(s)->cluster->decision.writer != 1)
        return false;
    s->cut[SIM_STORE_END][sim_manager_end(s->script.leader)] = true;
    return true;
}

static bool run_start_when_node_1_is_recorded(struct sim *s)
{
    struct node_command *j = &s->repair.jobs[s->script.leader][0];
    if (view_find(&s->names, sim_record(s)->writer) != 1)
        return false;
    j->at = s->now;
    return true;
}

/* ---- The operator drains a promoted node while its announcement is on the way to etcd. ---- */

static bool drain_node_1_when_it_is_proposed(struct sim *s)
{
    const struct coord *k = first_leader(s)->cluster->coord;
    if (!k->has_pending || view_find(&s->names, k->pending.primary) != 1)
        return false;
    s->operator.drained = BIT(1);
    sim_operator_command(s, first_leader(s), MANAGER_DRAIN, 1);
    return true;
}

static bool node_1_serves_and_was_never_refused(struct sim *s)
{
    if (view_is_refused(seen_by(first_leader(s), 1)))
        sim_check_fail(s, "a node whose announcement is under way is not refused", "node 1");
    return first_leader(s)->cluster->topo.writer == 1;
}

/* ---- Node 1 takes the order to promote, and does not carry it out for longer than promote_timeout. ---- */

static bool stall_promotion(struct sim *s)
{
    s->nodes[1].promoting = false;
    if (s->nodes[2].promoting)
        sim_check_fail(s, "no second promotion is ordered while the first node answers", "node 2");
    return has_waited(s, 10 * SIM_SEC);
}

static bool node_1_is_told_to_promote(struct sim *s)
{
    return s->nodes[1].promoting;
}

/* The next leader knows of the order only by the record, and would prefer node 2. */
static bool crash_leader_and_prefer_node_2(struct sim *s)
{
    s->names.nodes[2].priority = 1;
    for (int i = 0; i < s->n_daemons; i++)
        s->daemons[i].cluster->view.nodes[2].priority = 1;
    sim_faults_crash(s, first_leader(s));
    return true;
}

static bool lose_node_1(struct sim *s)
{
    power_off(s, 1);
    return true;
}

/* ---- Asynchronous mode: the only replica receives no WAL, but is within failover_max_lag. ---- */

static bool cut_node_1_from_the_primary(struct sim *s)
{
    s->cut[0][1] = s->cut[1][0] = true;
    s->nodes[1].streaming = false;
    return true;
}

static bool lose_primary_when_node_1_is_left_behind(struct sim *s)
{
    return !seen_by(first_leader(s), 1)->obs.streaming && lose_primary(s);
}

/* ---- An uncompared replica is promoted, and the next process adopts it beside the snapshot. ---- */

static void cut_leader_from_nodes(struct sim *s, bool cut)
{
    for (int i = 0; i < s->n_nodes; i++)
        set_cut(s, first_leader(s), i, cut);
}

static bool hide_primary_after_its_snapshot(struct sim *s)
{
    snapshot_primary_unwatched(s);
    return true;
}

static bool lose_snapshot_when_it_has_passed_the_replica(struct sim *s)
{
    if (!s->history.snapshot_served || s->nodes[0].flush < s->nodes[1].flush + 2000)
        return false;
    sim_pg_start(s, 1);
    return lose_primary(s);
}

static bool crash_leader_when_node_1_promotes(struct sim *s)
{
    if (!s->nodes[1].promoting)
        return false;
    cut_leader_from_nodes(s, true);
    return crash_leader(s);
}

/* The fence has reached the snapshot, so nothing delays its rewind. */
static bool start_node_0_before_the_next_process(struct sim *s)
{
    s->nodes[0].read_only = true;
    sim_pg_start(s, 0);
    if (!is_primary(s, 0) || !is_primary(s, 1) || !first_leader(s)->alive)
        return false;
    cut_leader_from_nodes(s, false);
    return crash_leader(s);
}

/* ---- The target of an interrupted failover has restarted, and cannot fetch what the other replica has received from a snapshot. ---- */

static bool snapshot_primary_when_it_is_safe(struct sim *s)
{
    return cluster_quorum_safe(first_leader(s)->cluster) == QUORUM_OK && snapshot_primary(s);
}

static bool lose_primary_and_node_2_when_level(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC) || s->nodes[1].flush != s->nodes[2].flush)
        return false;
    power_off(s, 2);
    return lose_primary(s);
}

static bool start_all_with_the_snapshot(struct sim *s)
{
    power_off(s, 1);
    sim_history_set_back(s, 0);
    s->nodes[0].flush = s->nodes[2].flush + 5000;
    sim_pg_start(s, 1);
    sim_pg_start(s, 2);
    return true;
}

static bool lose_snapshot_when_node_2_is_misled(struct sim *s)
{
    if (!s->nodes[2].misled || s->nodes[1].starting)
        return false;
    cut_leader_from_nodes(s, false);
    return lose_primary(s);
}

/* ---- A replica is compared with a restarted primary that waits for its quorum, and the next leader finds it promoted. ---- */

static bool restart_primary_without_node_2(struct sim *s)
{
    if (cluster_quorum_safe(first_leader(s)->cluster) != QUORUM_OK)
        return false;
    power_off(s, 2);
    sim_pg_crash(s, 0);
    sim_pg_start(s, 0);
    set_cut(s, first_leader(s), 1, true);
    return true;
}

static bool show_node_1_when_the_primary_is_back(struct sim *s)
{
    if (seen_by(first_leader(s), 0)->obs.postmaster_start != (int64_t)s->nodes[0].incarnation)
        return false;
    set_cut(s, first_leader(s), 1, false);
    return true;
}

static bool lose_primary_when_node_1_is_compared(struct sim *s)
{
    return has_waited(s, 5 * SIM_SEC) && lose_primary(s);
}

static bool cut_leader_off_when_node_1_promotes(struct sim *s)
{
    if (!s->nodes[1].promoting)
        return false;
    set_cut(s, first_leader(s), SIM_STORE_END, true);
    return true;
}

static bool node_0_stays_unprotected(struct sim *s)
{
    return has_waited(s, SIM_SEC) && !view_is_protected(seen_by(member(s), 0));
}

/* ---- Members serve a snapshot before one of them leads. All crash, and the next leader never sees the snapshot. ---- */

static bool crash_all_when_the_snapshot_has_served(struct sim *s)
{
    if (!s->history.snapshot_served)
        return false;
    for (int i = 0; i < s->n_daemons; i++)
        sim_faults_crash(s, &s->daemons[i]);
    sim_pg_start(s, 1);
    return lose_primary(s);
}

static bool start_node_0_when_it_is_protected(struct sim *s)
{
    if (!view_is_protected(seen_by(sim_leader(s), 0)))
        return false;
    sim_pg_start(s, 0);
    return true;
}

/* ---- A failover gives way to the restarted primary, which has written since its start. The daemon crashes before that run ends. ---- */

static bool hide_node_1_when_it_is_detached(struct sim *s)
{
    if (s->nodes[1].upstream >= 0)
        return false;
    set_cut(s, first_leader(s), 1, true);
    return true;
}

static bool start_primary_when_the_failover_waits(struct sim *s)
{
    if (failover_state_of(&first_leader(s)->cluster->failover) != FAILOVER_WAITING)
        return false;
    sim_pg_start(s, 0);
    return true;
}

static bool write_when_the_primary_is_back(struct sim *s)
{
    if (!is_primary(s, 0))
        return false;
    s->nodes[0].flush += 1000;
    return true;
}

static bool crash_leader_when_it_keeps_node_0(struct sim *s)
{
    const struct cluster *c = first_leader(s)->cluster;
    if (c->topo.writer != 0 || !failover_running(&c->failover))
        return false;
    set_cut(s, first_leader(s), 1, false);
    return crash_leader(s);
}

const struct sim_scenario sim_promotion_scenarios[] = {
    {.name = "restarted-primary-is-kept-before-a-crash",
     .nodes = 2,
     .daemons = 1,
     .steps = {lose_primary, hide_node_1_when_it_is_detached, start_primary_when_the_failover_waits,
               write_when_the_primary_is_back, crash_leader_when_it_keeps_node_0}},
    {.name = "snapshot-serves-before-the-record",
     .nodes = 2,
     .daemons = 2,
     .steps = {hide_primary_after_its_snapshot, start_only_the_snapshot,
               crash_all_when_the_snapshot_has_served, node_1_is_announced,
               start_node_0_when_it_is_protected}},
    {.name = "comparison-outlasts-the-leader",
     .nodes = 3,
     .daemons = 2,
     .quorum = 2,
     .steps = {restart_primary_without_node_2, show_node_1_when_the_primary_is_back,
               lose_primary_when_node_1_is_compared, cut_leader_off_when_node_1_promotes,
               node_1_is_announced, node_0_stays_unprotected}},
    {.name = "uncompared-target-is-adopted",
     .nodes = 2,
     .daemons = 1,
     .steps = {hide_primary_after_its_snapshot, start_only_the_snapshot,
               lose_snapshot_when_it_has_passed_the_replica, crash_leader_when_node_1_promotes,
               start_node_0_before_the_next_process, node_1_is_announced, node_0_is_protected}},
    {.name = "former-target-cannot-fetch",
     .nodes = 3,
     .daemons = 1,
     .quorum = 2,
     .steps = {snapshot_primary_when_it_is_safe, lose_primary_and_node_2_when_level,
               crash_leader_when_node_1_promotes, start_all_with_the_snapshot,
               lose_snapshot_when_node_2_is_misled, node_2_is_announced}},
    {.name = "forecast-for-a-replica-that-is-left-behind",
     .nodes = 2,
     .daemons = 1,
     .steps = {cut_node_1_from_the_primary, lose_primary_when_node_1_is_left_behind,
               node_1_is_announced}},
    {.name = "promotion-outlasts-its-timeout",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {lose_primary_when_that_is_safe, node_1_is_told_to_promote, stall_promotion,
               node_1_is_announced}},
    {.name = "promotion-outlasts-its-leader",
     .nodes = 3,
     .daemons = 2,
     .configure = do_without_node_command,
     .steps = {lose_primary, node_1_is_told_to_promote, crash_leader_and_prefer_node_2,
               stall_promotion, lose_node_1, node_2_is_announced}},
    {.name = "drain-during-an-announcement",
     .nodes = 3,
     .daemons = 2,
     .configure = leave_failovers_to_the_operator,
     .steps = {lose_primary, promote_node_1_by_hand, drain_node_1_when_it_is_proposed,
               node_1_serves_and_was_never_refused}},
    {.name = "promotion-while-the-primary-is-started",
     .nodes = 2,
     .daemons = 2,
     .configure = leave_failovers_to_the_operator,
     .steps = {crash_primary, promote_node_1_during_the_start, lose_answers_when_node_1_is_chosen,
               run_start_when_node_1_is_recorded}},
    {.name = "two-timelines-of-one-number",
     .nodes = 3,
     .daemons = 2,
     .steps = {lose_primary_and_cut_member, lose_node_1_when_promoted, start_node_1_as_a_replica,
               connect_member_when_it_sees_node_1, member_refuses_node_1}},
    {.name = "promoted-before-the-first-quorum",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .from_start = true,
     .steps = {lose_primary_when_announced, promote_node_1_by_hand, node_1_stays_refused}},
    {.name = "copied-before-a-switchover",
     .nodes = 3,
     .daemons = 1,
     .configure = do_without_node_command,
     .steps = {mark_node_2_while_hidden, switch_over_to_1}},
    {.name = "twin-is-promoted-again",
     .nodes = 3,
     .daemons = 1,
     .configure = do_without_node_command,
     .steps = {promote_node_1_by_hand, lose_node_1_when_promoted, lose_primary_a_second_later,
               replace_node_2_by_its_twin, start_node_2_when_twin_is_chosen, node_2_is_protected}},
    {.name = "replica-of-a-copy-is-promoted",
     .nodes = 3,
     .daemons = 1,
     .steps = {allow_a_large_loss, promote_node_1_by_hand, hide_node_1_and_let_node_2_follow,
               lose_primary_and_copy, start_old_primary_after_node_2}},
    {.name = "replica-of-a-copy-lacks-too-much",
     .nodes = 3,
     .daemons = 1,
     .steps = {promote_node_1_by_hand, hide_node_1_and_let_node_2_follow,
               write_much_on_both_timelines, lose_primary_and_copy, node_2_is_not_promoted}},
    {.name = "switchover-to-a-replica-of-a-copy",
     .nodes = 3,
     .daemons = 1,
     .steps = {promote_node_1_by_hand, hide_node_1_and_let_node_2_follow,
               ask_for_switchover_after_the_fork, node_2_is_not_promoted}},
    {.name = "copy-beside-a-later-checkpoint",
     .nodes = 3,
     .daemons = 1,
     .steps = {promote_node_1_by_hand, copy_node_2_beside_a_later_checkpoint}},
    {.name = "replica-of-a-twin-returns",
     .nodes = 4,
     .daemons = 1,
     .steps = {let_hidden_node_3_follow, promote_node_1_by_hand,
               lose_primary_when_the_copy_is_refused, show_node_3_during_the_promotion,
               node_3_is_refused}},
    {.name = "twin-with-the-same-fork",
     .nodes = 3,
     .daemons = 1,
     .steps = {lose_primary, promote_node_2_beside_node_1, show_node_1_after_node_2,
               node_2_is_refused}},
    {.name = "twin-is-started-as-a-replica",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .configure = do_without_node_command,
     .steps = {lose_primary_when_that_is_safe, promote_node_2_beside_node_1,
               show_node_1_after_node_2, node_2_is_refused, restart_node_2_as_a_replica,
               node_2_confirms_nothing}},
    {.name = "twin-with-the-same-fork-is-seen-late",
     .nodes = 3,
     .daemons = 1,
     .steps = {lose_primary, promote_hidden_node_2_beside_node_1, show_node_2_after_the_failover,
               node_2_is_refused}},
    {.name = "first-target-outlasts-a-crash",
     .nodes = 3,
     .daemons = 1,
     .configure = do_without_node_command,
     .steps = {lose_primary, lose_node_1_when_promoted, crash_daemon_when_node_2_promotes,
               node_1_is_refused}},
    {.name = "first-target-returns-as-a-replica",
     .nodes = 3,
     .daemons = 1,
     .configure = do_without_node_command,
     .steps = {lose_primary, lose_node_1_before_its_promotion, lose_node_2_and_start_node_1,
               node_1_is_announced}},
    {.name = "target-outlasts-an-interrupted-run",
     .nodes = 4,
     .daemons = 1,
     .quorum = 2,
     .steps = {lose_primary, crash_daemon_and_hide_node_1, crash_daemon_in_the_next_run,
               node_1_is_announced}},
    {.name = "leader-with-a-probe-of-an-older-timeline",
     .nodes = 2,
     .daemons = 2,
     .steps = {hide_node_0_from_member, switch_over_to_1, switch_back_to_0,
               stop_leader_while_node_0_starts, member_does_not_refuse_node_0}},
    {.name = "twin-is-accepted-beside-a-cascade",
     .nodes = 4,
     .daemons = 1,
     .steps = {snapshot_node_1_and_lose_primary, set_back_node_1_behind_a_cascade,
               promote_node_0_by_hand}},
    {.name = "twin-of-a-primary-that-was-never-seen",
     .nodes = 3,
     .daemons = 1,
     .configure = do_without_node_command,
     .steps = {lose_primary_and_node_2, lose_node_1_and_start_the_others, promote_node_0_by_hand,
               replica_of_the_twin_is_refused}},
    {.name = "replica-of-a-stopped-twin",
     .nodes = 4,
     .daemons = 1,
     .configure = do_without_node_command,
     .steps = {let_hidden_node_3_follow, promote_node_1_by_hand,
               lose_primary_when_the_copy_is_refused, lose_twin_and_show_node_3,
               node_3_is_refused}},
    {.name = "successor-is-overwritten",
     .nodes = 2,
     .daemons = 2,
     .configure = do_without_node_command,
     .steps = {freeze_node_0_and_promote_node_1, copy_over_node_1_when_proposed,
               node_1_is_announced}},
    {.name = "stopped-primary-is-the-only-replica",
     .nodes = 2,
     .daemons = 1,
     .steps = {drain_candidate_during_the_stop, stop_late_and_promote_node_1}},
    {0},
};
