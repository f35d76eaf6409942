/* The failures that seeds have found, each reduced to the steps that cause it. */
#include "replication/base/attrs.h"
#include "replication/cluster/cluster_observe.h"
#include "replication/cluster/cluster_quorum.h"
#include "replication/core/decide/history.h"
#include "sim.h"

/* ---- what the steps look at and do ---- */

static struct sim_daemon *first_leader(struct sim *s)
{
    return &s->daemons[s->script.leader];
}

static struct sim_daemon *member(struct sim *s)
{
    return &s->daemons[s->script.member];
}

static const struct view_node *seen_by(const struct sim_daemon *d, int node)
{
    return &d->cluster->view.nodes[node];
}

static bool has_waited(const struct sim *s, usec_t time)
{
    return s->now - s->script.since >= time;
}

/* `end` is a node or SIM_STORE_END. */
static void set_cut(struct sim *s, const struct sim_daemon *d, int end, bool cut)
{
    s->cut[sim_manager_end(d->index)][end] = s->cut[end][sim_manager_end(d->index)] = cut;
}

static void power_off(struct sim *s, int node)
{
    sim_pg_crash(s, node);
    s->nodes[node].dead_host = true;
}

static bool is_primary(const struct sim *s, int node)
{
    return s->nodes[node].up && !s->nodes[node].starting && !s->nodes[node].recovery;
}

static bool primary_is_announced(const struct sim *s, int node)
{
    return s->check.newest_writer == node;
}

/* No daemon learns of the WAL that follows the snapshot. */
static void snapshot_primary_unwatched(struct sim *s)
{
    sim_history_take_snapshot(s, 0);
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], 0, true);
}

static bool switch_over_to_1(struct sim *s)
{
    s->operator.switchover = s->nodes[1].recovery;
    return !s->operator.switchover;
}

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

static bool node_1_is_announced(struct sim *s)
{
    return primary_is_announced(s, 1);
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

/* ---- A snapshot serves and restarts while nobody leads, and a replica of the other history takes over. ---- */

static bool lose_etcd(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        set_cut(s, &s->daemons[i], SIM_STORE_END, true);
    return true;
}

static bool snapshot_primary_without_leader(struct sim *s)
{
    if (sim_daemon_leads(first_leader(s)))
        return false;
    snapshot_primary_unwatched(s);
    return true;
}

static bool start_only_the_snapshot(struct sim *s)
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

static bool promote_node_1_by_hand(struct sim *s)
{
    s->by_hand = BIT(1);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 1, .to = -1});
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
    sim_pg_rebuild(s, 2, 0);
    return true;
}

/* ---- The new primary comes back from a snapshot as a replica, and streams from the old one again. ---- */

static bool lose_primary(struct sim *s)
{
    power_off(s, 0);
    return true;
}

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

/* ---- A found node is promoted before any primary is recorded. ---- */

static bool promote_found_node_unwatched(struct sim *s)
{
    lose_etcd(s);
    s->by_hand = BIT(s->found);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = s->found, .to = -1});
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

/* ---- All nodes come back from snapshots, and the operator's maintenance makes tanist accept that. ---- */

static bool snapshot_primary(struct sim *s)
{
    sim_history_take_snapshot(s, 0);
    return true;
}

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

const struct sim_scenario sim_scenarios[] = {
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
    {.name = "two-timelines-of-one-number",
     .nodes = 3,
     .daemons = 2,
     .steps = {lose_primary_and_cut_member, lose_node_1_when_promoted, start_node_1_as_a_replica,
               connect_member_when_it_sees_node_1, member_refuses_node_1}},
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
    {.name = "found-node-is-promoted-first",
     .nodes = 3,
     .daemons = 2,
     .from_start = true,
     .configure = sim_found_make_last,
     .steps = {promote_found_node_unwatched}},
    {.name = "detached-replica-is-set-back",
     .nodes = 3,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_node_2_in_quorum, lose_primary, set_back_when_candidate_is_chosen,
               node_1_is_announced}},
    {.name = "twin-is-promoted-again",
     .nodes = 3,
     .daemons = 1,
     .configure = do_without_node_command,
     .steps = {promote_node_1_by_hand, lose_node_1_when_promoted, lose_primary_a_second_later,
               replace_node_2_by_its_twin, start_node_2_when_twin_is_chosen, node_2_is_protected}},
    {.name = "snapshot-under-maintenance",
     .nodes = 2,
     .daemons = 1,
     .quorum = 1,
     .steps = {snapshot_primary, set_back_both_nodes, end_maintenance_and_await_commits}},
};

const int sim_n_scenarios = (int)ARRAY_LEN(sim_scenarios);
