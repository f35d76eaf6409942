/* Scenarios with a standby site. Nodes 0 and 1 and daemon 0 are in the east, and the next ones in the west. */
#include "replication/cluster/cluster_site_boot.h"
#include "replication/core/decide/history.h"
#include "scenario_steps.h"

enum { EAST, WEST, NORTH };

static void make_two_sites(struct sim *s)
{
    s->sites.n = 2;
    s->sites.etcds = s->store.on ? BIT(WEST) : 0;
    s->sites.first_daemon = s->store.on ? EAST : WEST;
    sim_sites_place(s);
}

static struct sim_daemon *west_member(struct sim *s)
{
    return &s->daemons[s->store.on ? WEST : 0];
}

static bool cut_link(struct sim *s)
{
    sim_sites_split(s, EAST, SPLIT_LINK);
    return true;
}

static bool mend_link(struct sim *s)
{
    sim_sites_split(s, EAST, SPLIT_NONE);
    return true;
}

static bool west_takes_over(struct sim *s)
{
    return s->now % (100 * SIM_MS) == 0 && west_member(s)->alive &&
           sim_sites_take_over(s, west_member(s), WEST);
}

/* ---- Both sites begin a timeline 2, and the west then fails over and repairs without the east. ---- */

static bool crash_node_2_when_followed(struct sim *s)
{
    if (!has_waited(s, 3 * SIM_SEC) || !is_primary(s, 1))
        return false;
    sim_pg_crash(s, 2);
    return true;
}

static bool node_2_follows_node_3(struct sim *s)
{
    return primary_is_announced(s, 3) && s->nodes[2].streaming;
}

static bool east_serves_node_3(struct sim *s)
{
    return s->daemons[EAST].cluster->topo.writer == 3 && s->nodes[1].read_only;
}

/* ---- The clock jumps while the lost primary is still published. ---- */

static bool cut_link_and_jump(struct sim *s)
{
    const bool down = seen_by(west_member(s), 0)->health.verdict == HEALTH_DOWN;
    if (!s->sites.split)
        (void)cut_link(s);
    if (s->now % (500 * SIM_MS) == 0)
        west_member(s)->clock_offset += 3 * SIM_SEC;
    return down;
}

/* ---- The nodes of the west stop during its takeover, and the old primary answers again. ---- */

static bool crash_west_nodes(struct sim *s)
{
    sim_pg_crash(s, 2);
    sim_pg_crash(s, 3);
    return true;
}

static bool takeover_has_ended(struct sim *s)
{
    return s->sites.takeovers && !s->sites.pending;
}

/* ---- The east has lost its nodes, and sees the new primary but not the etcd of the west. ---- */

static bool lose_east_nodes(struct sim *s)
{
    power_off(s, 1);
    return lose_primary(s);
}

static bool mend_link_for_servers(struct sim *s)
{
    sim_sites_split(s, EAST, SPLIT_ETCD);
    return true;
}

static bool east_accepts_no_primary(struct sim *s)
{
    if (s->daemons[EAST].cluster->topo.writer == 2)
        sim_check_fail(s, "an old leader does not adopt the primary of a takeover", "node 2");
    return has_waited(s, 10 * SIM_SEC);
}

/* ---- The member in the east reads the takeover, and restarts when the link is cut again. ---- */

static bool restart_east_when_informed(struct sim *s)
{
    if (!(s->sites.informed & BIT(EAST)))
        return false;
    sim_faults_crash(s, &s->daemons[EAST]);
    set_cut(s, &s->daemons[EAST], SIM_STORE_END + WEST, true);
    return true;
}

static bool show_west_etcd_to_east(struct sim *s)
{
    set_cut(s, &s->daemons[EAST], SIM_STORE_END + WEST, false);
    return true;
}

/* ---- One of two members in the west has a mistake in its file, and the other one stands still for a moment. ---- */

static bool make_mistake_in_file_1(struct sim *s)
{
    s->store.files.edit = FILE_OTHER_TTL;
    s->store.files.edit_at[1] = s->now;
    return true;
}

static bool stop_daemon_3_for_the_election(struct sim *s)
{
    s->daemons[3].stopped = has_waited(s, 2 * SIM_SEC) && !has_waited(s, 4 * SIM_SEC);
    return has_waited(s, 4 * SIM_SEC);
}

/* ---- The primary has served again since a switchover that had told it to stop. ---- */

static bool note_a_demotion(struct sim *s)
{
    struct decide_memory *m = &west_member(s)->cluster->memory;
    return str_copy(m->demoted, sizeof(m->demoted), m->writer);
}

static bool failover_leaves_west_out(struct sim *s)
{
    return west_member(s)->cluster->failover.remote == (BIT(2) | BIT(3));
}

/* ---- Node 3 is away during the takeover, and then follows the timeline 2 of the east. ---- */

static bool lose_node_3_behind_node_1(struct sim *s)
{
    power_off(s, 3);
    s->nodes[3].upstream = 1;
    s->nodes[3].use_slot = false;
    return true;
}

static bool start_node_3(struct sim *s)
{
    sim_pg_start(s, 3);
    return true;
}

static bool node_3_is_given_up(struct sim *s)
{
    const struct view_node *n = seen_by(west_member(s), 3);
    if (n->timeline == 2 && n->history != HISTORY_ABANDONED)
        sim_check_fail(s, "a replica of a lost site's node is given up with it", "node 3");
    return n->timeline == 2;
}

/* ---- The east reads of a takeover, and reaches the replicas of the west but not its etcd. ---- */

static bool hide_west_etcd_when_informed(struct sim *s)
{
    if (!(s->sites.informed & BIT(EAST)))
        return false;
    sim_sites_split(s, WEST, SPLIT_ETCD | SPLIT_INSIDE);
    return true;
}

static bool east_cannot_take_over(struct sim *s)
{
    if (!has_waited(s, 4 * SIM_SEC))
        return false;
    if (sim_sites_take_over(s, &s->daemons[EAST], EAST))
        sim_check_fail(s, "the second takeover is refused", "by the east");
    return true;
}

/* ---- Both sites lose their nodes during a takeover. ---- */

static bool lose_all_nodes(struct sim *s)
{
    for (int i = 0; i < s->n_nodes; i++)
        power_off(s, i);
    return true;
}

/* ---- Nobody fetches the answer to a forwarded move. ---- */

static bool move_by_west_member(struct sim *s)
{
    if (!sim_daemon_leads(&s->daemons[EAST]))
        return false;
    sim_operator_command(s, west_member(s), MANAGER_SWITCHOVER, 2);
    return true;
}

static bool crash_west_member_in_promotion(struct sim *s)
{
    if (s->nodes[2].promoting)
        sim_faults_crash(s, west_member(s));
    return s->nodes[2].promoting;
}

static bool etcd_has_moved(struct sim *s)
{
    return s->sites.etcd_moves == 1;
}

/* ---- Node 3 lacks WAL, and the promotion of node 2 is not journaled, or node 2 is drained. ---- */

static bool leave_node_3_behind(struct sim *s)
{
    s->nodes[3].wal_rate = 0;
    return has_waited(s, SIM_SEC);
}

static bool crash_with_a_full_disk(struct sim *s)
{
    const bool due = is_primary(s, 2) || has_waited(s, SIM_SEC);
    s->journal_fail_percent = due ? 0 : 100;
    if (due)
        sim_faults_crash(s, west_member(s));
    return due;
}

static bool drain_node_2_for_a_while(struct sim *s)
{
    if (!s->operator.drained)
        sim_operator_command(s, west_member(s), MANAGER_DRAIN, 2);
    s->operator.drained = has_waited(s, 2 * SIM_SEC) ? 0 : BIT(2);
    return !s->operator.drained;
}

static bool ask_for_node_3_while_node_2_is_drained(struct sim *s)
{
    struct cluster_policy *p = &west_member(s)->cluster->policy;
    p->decide.failover_max_lag = p->failover.failover_max_lag = 1 << 20;
    if (s->operator.drained && s->now %(100 * SIM_MS) == 0)
        sim_operator_command(s, west_member(s), MANAGER_FAILOVER, 3);
    return drain_node_2_for_a_while(s);
}

/* ---- A replica of the active site follows a far one, as a copy by hand does after a move. ---- */

static bool point_node_1_at_the_west(struct sim *s)
{
    s->nodes[1].upstream = 3;
    s->nodes[1].use_slot = false;
    return true;
}

/* ---- A move has promoted node 2 unrecorded, and that node is lost during the takeover. ---- */

static bool restart_when_node_2_is_promoted(struct sim *s)
{
    s->by_hand = BIT(2);
    if (s->nodes[2].recovery && !s->nodes[2].promoting)
        (void)sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 2, .to = -1});
    s->nodes[3].upstream = -1;
    if (is_primary(s, 2))
        sim_faults_crash(s, west_member(s));
    return is_primary(s, 2);
}

static bool lose_node_2(struct sim *s)
{
    power_off(s, 2);
    return true;
}

/* ---- The east fails over behind the cut, and takes the cluster back from a west without nodes. ---- */

static bool lose_west_nodes(struct sim *s)
{
    power_off(s, 3);
    return lose_node_2(s);
}

static bool start_node_0_after_node_1(struct sim *s)
{
    if (s->daemons[EAST].cluster->topo.writer == 1)
        sim_pg_start(s, 0);
    return is_primary(s, 0) && s->nodes[0].read_only;
}

static bool east_takes_over(struct sim *s)
{
    return has_waited(s, 2 * SIM_SEC) && sim_sites_take_over(s, &s->daemons[EAST], EAST);
}

/* A switchover of which the west knows nothing leaves node 0 so. */
static bool restart_node_0_as_a_replica(struct sim *s)
{
    struct sim_node *n = &s->nodes[0];
    sim_pg_crash(s, 0);
    n->recovery = true;
    n->replay = n->flush;
    sim_pg_start(s, 0);
    return true;
}

/* ---- The west follows the east onto timeline 2 during its takeover, and its target crashes. ---- */

static bool follow_node_1(struct sim *s)
{
    if (!is_primary(s, 1))
        return false;
    s->nodes[2].upstream = 1;
    s->nodes[2].use_slot = false;
    return mend_link(s);
}

static bool crash_node_2_when_promoted(struct sim *s)
{
    return is_primary(s, 2) && crash_west_nodes(s);
}

/* ---- The new primary is lost, and the next leader has last seen its replica before the takeover. ---- */

static bool hide_west_nodes_from_daemon_3(struct sim *s)
{
    s->daemons[3].stopped = true;
    set_cut(s, &s->daemons[3], 2, true);
    set_cut(s, &s->daemons[3], 3, true);
    return true;
}

static bool point_node_3_at_the_primary(struct sim *s)
{
    s->nodes[3].upstream = 0;
    s->nodes[3].use_slot = false;
    return seen_by(&s->daemons[3], 3)->obs.primary_conninfo_port == SIM_PORT;
}

static bool replace_leader_and_lose_nodes(struct sim *s)
{
    if (!has_waited(s, 2 * SIM_SEC))
        return false;
    west_member(s)->stopped = true;
    s->daemons[3].stopped = false;
    set_cut(s, &s->daemons[3], 3, false);
    sim_pg_crash(s, 3);
    return lose_node_2(s);
}

static bool node_3_is_announced(struct sim *s)
{
    return primary_is_announced(s, 3);
}

/* ---- The east has got to timeline 3, and sees the primary of the west but not its etcd. ---- */

static bool switch_over_twice_in_the_east(struct sim *s)
{
    const struct cluster *c = s->daemons[EAST].cluster;
    if (c->memory.timeline < 3 && s->now % SIM_SEC == 0 && !failover_running(&c->failover))
        sim_operator_command(s, &s->daemons[EAST], MANAGER_SWITCHOVER, -1);
    return c->memory.timeline == 3 && s->nodes[1].timeline == 3;
}

static bool east_suspects_takeover(struct sim *s)
{
    return cluster_suspects_takeover(s->daemons[EAST].cluster);
}

/* ---- The daemon restarts during the promotion, which ends only when the next run has begun. ---- */

static bool crash_and_put_off_the_promotion(struct sim *s)
{
    if (!s->nodes[2].promoting)
        return false;
    s->nodes[2].promoting = false;
    sim_faults_crash(s, west_member(s));
    return true;
}

static bool end_promotion_in_the_next_run(struct sim *s)
{
    if (!west_member(s)->alive || !failover_running(&west_member(s)->cluster->failover))
        return false;
    s->nodes[2].promoting = true;
    sim_pg_event(
        s, &(struct sim_event){.kind = SIM_EV_PROMOTED, .a = 2, .id = s->nodes[2].incarnation});
    return true;
}

/* ---- The west, which lacks the newest timeline, takes over in vain. The east then keeps its primary. ---- */

static bool leave_node_1_behind(struct sim *s)
{
    if (!sim_daemon_leads(&s->daemons[EAST]) || !has_waited(s, 3 * SIM_SEC))
        return false;
    s->nodes[1].wal_rate = 0;
    return s->nodes[2].flush > s->nodes[1].flush && s->nodes[3].flush > s->nodes[1].flush;
}

static bool lose_primary_and_cut_servers(struct sim *s)
{
    if (!has_waited(s, SIM_SEC))
        return false;
    sim_sites_split(s, EAST, SPLIT_SERVERS);
    return lose_primary(s);
}

static bool west_knows_node_1(struct sim *s)
{
    return west_member(s)->cluster->memory.timeline == 2 && has_waited(s, 3 * SIM_SEC);
}

static bool second_takeover_has_ended(struct sim *s)
{
    return s->sites.takeovers == 2 && !s->sites.pending;
}

/* ---- A member with a mistake in its file is the only one that arrives in the next etcd. ---- */

static bool stop_east_member_when_etcd_moves(struct sim *s)
{
    s->daemons[EAST].stopped = etcd_has_moved(s);
    return etcd_has_moved(s);
}

/* ---- Node 1 gets to a timeline 2 of the east while the west creates its slot. ---- */

static bool cut_link_with_node_1_behind(struct sim *s)
{
    s->nodes[1].wal_rate = 0;
    return has_waited(s, SIM_SEC) && cut_link(s);
}

static bool promote_node_1_before_its_slot_is_made(struct sim *s)
{
    if (!(west_member(s)->cluster->repairs.busy & BIT(1)))
        return false;
    sim_pg_freeze(s, 2, true);
    (void)promote_node_1_by_hand(s);
    sim_pg_event(
        s, &(struct sim_event){.kind = SIM_EV_PROMOTED, .a = 1, .id = s->nodes[1].incarnation});
    s->nodes[1].recovery = true;
    return true;
}

static bool make_slot_when_node_1_is_seen(struct sim *s)
{
    const bool seen = seen_by(west_member(s), 1)->timeline == 2;
    sim_pg_freeze(s, 2, !seen);
    return seen;
}

/* ---- Node 3 is away with the timeline 2 of the east, and node 2 takes over from timeline 1. ---- */

static bool lose_node_3_on_timeline_2(struct sim *s)
{
    if (s->nodes[3].timeline != 2 || !has_waited(s, SIM_SEC))
        return false;
    power_off(s, 3);
    s->nodes[3].upstream = 2;
    s->nodes[3].use_slot = false;
    sim_pg_start(s, 2);
    sim_faults_crash(s, west_member(s));
    return lose_east_nodes(s) && cut_link(s);
}

static bool switch_over_in_the_east(struct sim *s)
{
    if (s->now % SIM_SEC == 0 && s->nodes[1].recovery && s->nodes[3].streaming)
        sim_operator_command(s, sim_leader(s), MANAGER_SWITCHOVER, 1);
    return primary_is_announced(s, 1);
}

/* ---- The east keeps its primary by a takeover, while the west has a timeline of the same number. ---- */

static bool promote_node_2_with_node_3(struct sim *s)
{
    s->by_hand = BIT(2);
    s->nodes[3].upstream = 2;
    s->nodes[3].use_slot = false;
    (void)sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 2, .to = -1});
    s->history.tampered = true;
    set_cut(s, west_member(s), 2, true);
    set_cut(s, west_member(s), 3, true);
    return true;
}

static bool give_up_the_west(struct sim *s)
{
    struct decide_memory *m = &west_member(s)->cluster->memory;
    if (!has_waited(s, 2 * SIM_SEC))
        return false;
    for (int i = 2; i < s->n_nodes; i++) {
        history_set_mark(m, s->names.nodes[i].name, HISTORY_ABANDONED, 0);
        m->marks[m->n_marks - 1].timeline = m->timeline;
        s->sites.abandoned |= BIT(i);
        set_cut(s, west_member(s), i, false);
    }
    return true;
}

/* ---- Node 3 is marked as promoted when it misses a takeover. ---- */

static bool mark_node_3_as_promoted(struct sim *s)
{
    for (int i = 0; i < s->n_daemons; i++)
        history_set_mark(&s->daemons[i].cluster->memory, s->names.nodes[3].name, HISTORY_PROMOTED,
                         0);
    return has_waited(s, 4 * SIM_SEC);
}

/* ---- The only node of the west follows the east onto timeline 2 unseen, and crashes. ---- */

static bool hide_node_2_and_follow_node_1(struct sim *s)
{
    set_cut(s, west_member(s), 2, true);
    set_cut(s, &s->daemons[EAST], 2, true);
    s->cut[1][2] = s->cut[2][1] = 0;
    s->nodes[2].upstream = 1;
    s->nodes[2].use_slot = false;
    return s->nodes[2].timeline == 2;
}

static bool crash_node_2_and_show_it(struct sim *s)
{
    sim_pg_crash(s, 2);
    set_cut(s, west_member(s), 2, false);
    return true;
}

/* ---- A far node is promoted, as the leader of a lost site may do after that node has rejoined. ---- */

static bool promote_far_node_2(struct sim *s)
{
    s->by_hand = BIT(2);
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 2, .to = -1});
}

static bool promote_far_node_2_during_the_failover(struct sim *s)
{
    if (!s->nodes[1].promoting)
        return false;
    set_cut(s, west_member(s), 1, true);
    return promote_far_node_2(s);
}

static bool far_node_2_is_protected(struct sim *s)
{
    const struct view_node *n = seen_by(west_member(s), 2);
    if (n->obs.role == ROLE_PRIMARY)
        set_cut(s, west_member(s), 1, false);
    return view_is_refused(n) && view_is_protected(n);
}

static bool promote_far_node_2_when_it_relays(struct sim *s)
{
    return s->nodes[3].streaming && s->nodes[3].upstream == 2 && promote_far_node_2(s);
}

static bool repoint_node_3_on_the_new_timeline(struct sim *s)
{
    return s->nodes[3].branch == s->nodes[2].branch && is_primary(s, 2) &&
           sim_pg_act(s, &(struct failover_effect){.kind = FX_REPOINT, .node = 3, .to = 0});
}

static bool far_node_3_is_refused(struct sim *s)
{
    return view_is_refused(seen_by(west_member(s), 3));
}

/* ---- A start that was ordered during the takeover reaches node 2 after its promotion. ---- */

static bool hold_start_of_node_2(struct sim *s)
{
    struct node_command *j = &s->repair.jobs[west_member(s)->index][2];
    if (j->action != NODE_ACTION_START_REPLICA)
        return false;
    j->at = s->now + 10 * SIM_SEC;
    sim_pg_start(s, 2);
    return true;
}

static bool crash_node_2_and_let_the_start_run(struct sim *s)
{
    if (!primary_is_announced(s, 2))
        return false;
    sim_pg_crash(s, 2);
    s->repair.jobs[west_member(s)->index][2].at = s->now;
    return true;
}

/* ---- A single daemon takes over after a switchover. The west may have commits that the switchover's primary lacked. ---- */

static bool node_2_knows_no_earlier_generation(struct sim *s)
{
    if (!primary_is_announced(s, 2))
        return false;
    if (west_member(s)->cluster->topo.n_terms > 1)
        sim_check_fail(s, "no commit is judged by the lost site's primaries", "%d generations",
                       (int)west_member(s)->cluster->topo.n_terms);
    return true;
}

static bool cut_link_when_followed(struct sim *s)
{
    return has_waited(s, 3 * SIM_SEC) && cut_link(s);
}

static bool stop_node_2(struct sim *s)
{
    power_off(s, 2);
    return true;
}

static bool node_1_is_down(struct sim *s)
{
    return seen_by(west_member(s), 1)->health.verdict == HEALTH_DOWN;
}

static bool node_2_is_primary_again(struct sim *s)
{
    return has_waited(s, SIM_SEC) && is_primary(s, 2);
}

/* ---- The next process finds the takeover's node promoted, and cannot write its journal. ---- */

static bool crash_daemon_and_fill_its_disk(struct sim *s)
{
    if (!s->nodes[2].promoting)
        return false;
    sim_faults_crash(s, west_member(s));
    s->journal_fail_percent = 100;
    return true;
}

static bool lose_node_2_and_crash_daemon(struct sim *s)
{
    if (!has_waited(s, 6 * SIM_SEC))
        return false;
    sim_faults_crash(s, west_member(s));
    s->journal_fail_percent = 0;
    power_off(s, 2);
    return true;
}

static void make_sites_without_node_command(struct sim *s)
{
    make_two_sites(s);
    s->step_down = STEP_DOWN_OFF;
    s->repair.on = s->history.on = false;
}

/* ---- After a move, every try to start a node of the old site fails. ---- */

static bool move_west_without_node_1(struct sim *s)
{
    sim_pg_crash(s, 1);
    s->nodes[1].timeline = 9;
    sim_operator_command(s, sim_leader(s), MANAGER_SWITCHOVER, 2);
    return true;
}

static bool etcd_follows_beside_failing_repairs(struct sim *s)
{
    if (s->now % (2 * SIM_SEC) == 0 && sim_operator_leader(s))
        sim_operator_rebuild(s, sim_leader(s), 1);
    if (!s->sites.etcd_moves)
        return false;
    s->nodes[1].timeline = 1;
    return true;
}

/* ---- The order of an interrupted move promotes the takeover's node, and the other one has less WAL. ---- */

static bool cut_link_when_node_3_lags(struct sim *s)
{
    s->nodes[3].wal_rate = 0;
    s->nodes[2].upstream = 0;
    if (!s->sites.split && s->nodes[2].flush > s->nodes[3].flush + 1000)
        (void)cut_link(s);
    return has_waited(s, 4 * SIM_SEC);
}

static bool promote_node_2_by_a_late_order(struct sim *s)
{
    s->nodes[3].upstream = -1;
    s->nodes[3].streaming = false;
    s->nodes[3].wal_rate = s->nodes[2].wal_rate;
    return sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = 2, .to = -1});
}

/* ---- The west has the primary but not yet the keys, and takes over with a record from before its failover. ---- */

static bool crash_node_2_after_the_move(struct sim *s)
{
    if (west_member(s)->cluster->topo.writer != 2 || s->nodes[3].timeline != 2 ||
        s->nodes[3].replay <= s->nodes[3].forks[0].end ||
        failover_running(&s->daemons[EAST].cluster->failover))
        return false;
    sim_pg_crash(s, 2);
    return true;
}

static bool cut_etcd_in_the_failover(struct sim *s)
{
    if (!failover_running(&s->daemons[EAST].cluster->failover))
        return false;
    sim_sites_split(s, EAST, SPLIT_ETCD);
    return true;
}

static bool start_node_2_later(struct sim *s)
{
    if (has_waited(s, 2 * SIM_SEC))
        sim_pg_start(s, 2);
    return has_waited(s, 2 * SIM_SEC);
}

/* ---- The west takes over with a record from before a switchover that has fenced its primary. ---- */

static bool fence_node_2_after_the_move(struct sim *s)
{
    s->nodes[2].read_only = west_member(s)->cluster->topo.writer == 2 && has_waited(s, 2 * SIM_SEC);
    return s->nodes[2].read_only;
}

static bool node_2_is_unfenced(struct sim *s)
{
    return !s->nodes[2].read_only;
}

/* ---- The east takes the cluster back while the primary of its own failover is away, and no member knows of that one. ---- */

static bool lose_node_1_and_restart_east(struct sim *s)
{
    power_off(s, 1);
    sim_faults_crash(s, &s->daemons[EAST]);
    return true;
}

static bool node_1_returns_protected(struct sim *s)
{
    const struct view_node *n = seen_by(&s->daemons[EAST], 1);
    if (!s->nodes[1].up)
        sim_pg_start(s, 1);
    return n->timeline == 2 && view_is_refused(n) && view_is_protected(n);
}

/* ---- The east loses its power, and boots before its link is back. ---- */

static bool lose_east(struct sim *s)
{
    if (!s->sites.split)
        sim_sites_split(s, EAST, SPLIT_LOST);
    return has_waited(s, 3 * SIM_SEC);
}

static bool east_waits(struct sim *s)
{
    const struct sim_daemon *d = &s->daemons[EAST];
    if (d->alive && (sim_daemon_leads(d) || d->cluster->topo.writer >= 0))
        sim_check_fail(s, "a site that was down waits for its standby site", "t%d", d->index);
    return has_waited(s, 10 * SIM_SEC) && cluster_site_boot_waits(d->cluster);
}

static bool release_east(struct sim *s)
{
    sim_sites_command(s, &s->daemons[EAST], MANAGER_SITE_RELEASE, EAST);
    return true;
}

static bool east_serves(struct sim *s)
{
    const struct sim_daemon *d = &s->daemons[EAST];
    if (d->alive && has_waited(s, SIM_SEC) && cluster_site_boot_waits(d->cluster))
        sim_check_fail(s, "a site waits only after a cold boot", "t%d", d->index);
    return d->alive && d->cluster->topo.writer >= 0 && is_primary(s, d->cluster->topo.writer);
}

/* ---- Behind a cut link, all tanists of the east restart, or one of its two hosts. ---- */

static bool restart_east_member(struct sim *s)
{
    sim_faults_crash(s, &s->daemons[EAST]);
    return true;
}

/* ---- The only host of the west has rebooted. It takes over. ---- */

static void make_sites_that_yield(struct sim *s)
{
    make_two_sites(s);
    s->quorum.yield_after = 2 * SIM_SEC;
}

static bool reboot_west_host(struct sim *s)
{
    sim_pg_crash(s, 2);
    sim_faults_crash(s, west_member(s));
    return true;
}

static bool west_starts_and_takes_over(struct sim *s)
{
    if (s->now % SIM_SEC == 0)
        sim_sites_command(s, west_member(s), MANAGER_SITE_START, WEST);
    return west_takes_over(s);
}

/* ---- The west loses its relay, and with that host its etcd. ---- */

static bool lose_west_etcd(struct sim *s)
{
    if (!sim_sites_in_place(s, 2, 0) || !sim_sites_in_place(s, 3, 0))
        return false;
    set_cut(s, &s->daemons[EAST], SIM_STORE_END + WEST, true);
    set_cut(s, &s->daemons[WEST], SIM_STORE_END + WEST, true);
    return true;
}

static bool lose_relay_later(struct sim *s)
{
    if (!has_waited(s, 3 * SIM_SEC))
        return false;
    power_off(s, s->nodes[2].upstream == 0 ? 2 : 3);
    return true;
}

static bool survivor_is_the_relay(struct sim *s)
{
    const int primary = s->check.newest_writer;
    return is_primary(s, primary) && sim_sites_in_place(s, s->nodes[2].up ? 2 : 3, primary);
}

/* ---- The link fails when a move has promoted its node, and is back after the abort. ---- */

static void make_sites_with_daemon_in_the_east(struct sim *s)
{
    make_two_sites(s);
    s->sites.first_daemon = EAST;
}

static bool move_to_node_2(struct sim *s)
{
    if (!sim_sites_in_place(s, 2, 0) || !sim_sites_in_place(s, 3, 0) || !has_waited(s, 3 * SIM_SEC))
        return false;
    sim_operator_command(s, &s->daemons[EAST], MANAGER_SWITCHOVER, 2);
    return true;
}

static bool cut_link_at_the_promotion(struct sim *s)
{
    return !s->nodes[2].recovery && cut_link(s);
}

static bool mend_link_after_the_abort(struct sim *s)
{
    return s->daemons[EAST].cluster->topo.writer == 0 && mend_link(s);
}

static bool node_2_is_fenced(struct sim *s)
{
    return s->nodes[2].read_only;
}

static bool node_2_is_refused_after_the_abort(struct sim *s)
{
    if (s->daemons[EAST].cluster->topo.writer != 0)
        return false;
    if (!view_is_refused(seen_by(&s->daemons[EAST], 2)))
        sim_check_fail(s, "a target that may have been promoted unseen has a mark", "node 2");
    return true;
}

const struct sim_scenario sim_site_scenarios[] = {
    {.name = "takeover-behind-a-cut-link",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, lose_primary, west_takes_over, node_2_is_announced,
               crash_node_2_when_followed, node_2_follows_node_3, mend_link, east_serves_node_3}},
    {.name = "takeover-after-a-clock-jump",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {cut_link_and_jump, west_takes_over, node_2_is_announced}},
    {.name = "old-primary-returns-during-a-takeover",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, west_takes_over, crash_west_nodes, mend_link, takeover_has_ended}},
    {.name = "old-leader-sees-only-the-servers",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, lose_east_nodes, west_takes_over, node_2_is_announced,
               mend_link_for_servers, east_accepts_no_primary}},
    {.name = "restart-after-reading-a-takeover",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, west_takes_over, node_2_is_announced, show_west_etcd_to_east,
               restart_east_when_informed}},
    {.name = "takeover-with-a-mistake-in-one-file",
     .nodes = 4,
     .daemons = 4,
     .configure = make_two_sites,
     .steps = {make_mistake_in_file_1, cut_link, west_takes_over, stop_daemon_3_for_the_election,
               node_2_is_announced}},
    {.name = "failover-after-an-aborted-switchover",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {note_a_demotion, lose_primary, failover_leaves_west_out, node_1_is_announced}},
    {.name = "replica-misses-a-takeover",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {lose_node_3_behind_node_1, cut_link, lose_primary, west_takes_over,
               node_2_is_announced, mend_link, start_node_3, node_3_is_given_up}},
    {.name = "takeover-beside-an-unfinished-one",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, west_takes_over, mend_link, hide_west_etcd_when_informed,
               east_cannot_take_over}},
    {.name = "takeover-by-a-site-without-nodes",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, west_takes_over, lose_all_nodes, mend_link, east_cannot_take_over}},
    {.name = "move-by-a-member-that-crashes",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {move_by_west_member, crash_west_member_in_promotion, node_2_is_announced,
               etcd_has_moved}},
    {.name = "takeover-with-a-full-disk",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {leave_node_3_behind, cut_link, west_takes_over, crash_with_a_full_disk,
               node_2_is_announced}},
    {.name = "takeover-by-a-drained-node",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {leave_node_3_behind, cut_link, west_takes_over, drain_node_2_for_a_while,
               node_2_is_announced}},
    {.name = "failover-by-command-during-a-takeover",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {leave_node_3_behind, cut_link, west_takes_over,
               ask_for_node_3_while_node_2_is_drained, node_2_is_announced}},
    {.name = "cascade-across-the-link",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {point_node_1_at_the_west}},
    {.name = "takeover-after-an-interrupted-move",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {leave_node_3_behind, cut_link, restart_when_node_2_is_promoted, west_takes_over,
               lose_node_2}},
    {.name = "takeover-back-after-a-failover",
     .nodes = 4,
     .daemons = 2,
     .configure = make_sites_without_node_command,
     .steps = {cut_link, lose_primary, west_takes_over, lose_west_nodes, start_node_0_after_node_1,
               mend_link, east_takes_over, node_1_is_announced}},
    {.name = "takeover-back-beside-a-demoted-primary",
     .nodes = 4,
     .daemons = 2,
     .configure = make_sites_without_node_command,
     .steps = {cut_link, west_takes_over, lose_west_nodes, restart_node_0_as_a_replica, mend_link,
               east_takes_over, node_1_is_announced}},
    {.name = "takeover-that-gains-a-timeline",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, lose_primary, node_1_is_announced, west_takes_over, follow_node_1,
               crash_node_2_when_promoted, takeover_has_ended}},
    {.name = "leader-with-probes-from-before-a-takeover",
     .nodes = 4,
     .daemons = 4,
     .configure = make_two_sites,
     .steps = {point_node_3_at_the_primary, hide_west_nodes_from_daemon_3, cut_link,
               west_takes_over, node_2_is_announced, replace_leader_and_lose_nodes,
               node_3_is_announced}},
    {.name = "lost-site-on-a-later-timeline",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, switch_over_twice_in_the_east, west_takes_over, node_2_is_announced,
               mend_link_for_servers, east_suspects_takeover}},
    {.name = "promotion-that-outlasts-its-takeover",
     .nodes = 3,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {cut_link, west_takes_over, crash_and_put_off_the_promotion,
               end_promotion_in_the_next_run, node_2_is_announced}},
    {.name = "takeover-back-from-an-older-timeline",
     .nodes = 4,
     .daemons = 2,
     .quorum = 1,
     .configure = make_two_sites,
     .steps = {leave_node_1_behind, lose_primary_and_cut_servers, west_knows_node_1, cut_link,
               west_takes_over, lose_west_nodes, mend_link, east_takes_over,
               second_takeover_has_ended}},
    {.name = "move-with-a-mistake-in-one-file",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {make_mistake_in_file_1, move_by_west_member, stop_east_member_when_etcd_moves}},
    {.name = "twin-timeline-during-a-repointing",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {cut_link_with_node_1_behind, west_takes_over, node_2_is_announced, mend_link,
               promote_node_1_before_its_slot_is_made, make_slot_when_node_1_is_seen}},
    {.name = "takeover-from-an-older-timeline",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {lose_node_2, switch_over_in_the_east, lose_node_3_on_timeline_2, west_takes_over,
               node_2_is_announced, start_node_3, node_3_is_given_up}},
    {.name = "takeover-beside-a-twin-site",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {promote_node_2_with_node_3, switch_over_to_1, node_1_is_announced,
               give_up_the_west}},
    {.name = "marked-replica-misses-a-takeover",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {lose_node_3_behind_node_1, mark_node_3_as_promoted, cut_link, lose_primary,
               west_takes_over, node_2_is_announced, mend_link, start_node_3, node_3_is_given_up}},
    {.name = "takeover-by-a-node-that-gains-a-timeline-unseen",
     .nodes = 3,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link, lose_primary, node_1_is_announced, west_takes_over,
               hide_node_2_and_follow_node_1, crash_node_2_and_show_it, node_2_is_announced}},
    {.name = "far-node-is-promoted",
     .nodes = 3,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {promote_far_node_2, far_node_2_is_protected}},
    {.name = "far-node-is-promoted-during-a-failover",
     .nodes = 3,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {lose_primary, promote_far_node_2_during_the_failover, far_node_2_is_protected}},
    {.name = "replica-of-a-promoted-far-node",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {promote_far_node_2_when_it_relays, far_node_3_is_refused}},
    {.name = "former-replica-of-a-promoted-far-node",
     .nodes = 4,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {promote_far_node_2_when_it_relays, repoint_node_3_on_the_new_timeline,
               far_node_3_is_refused}},
    {.name = "start-that-outlasts-its-takeover",
     .nodes = 3,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {cut_link, west_takes_over, crash_node_2_and_show_it, hold_start_of_node_2,
               crash_node_2_and_let_the_start_run}},
    {.name = "start-with-the-number-of-the-lost-timeline",
     .nodes = 3,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {stop_node_2, switch_over_to_1, node_1_is_announced, cut_link, node_1_is_down,
               hold_start_of_node_2, west_takes_over, crash_node_2_and_let_the_start_run,
               node_2_is_primary_again}},
    {.name = "takeover-ends-with-a-full-disk",
     .nodes = 4,
     .daemons = 1,
     .quorum = 1,
     .configure = make_two_sites,
     .steps = {cut_link, west_takes_over, crash_daemon_and_fill_its_disk,
               lose_node_2_and_crash_daemon}},
    {.name = "takeover-by-a-single-daemon-forgets-generations",
     .nodes = 3,
     .daemons = 1,
     .configure = make_two_sites,
     .steps = {switch_over_to_1, cut_link_when_followed, west_takes_over,
               node_2_knows_no_earlier_generation}},
    {.name = "move-beside-a-failing-repair",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {move_west_without_node_1, node_2_is_announced, etcd_follows_beside_failing_repairs}},
    {.name = "takeover-meets-a-late-promotion",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {cut_link_when_node_3_lags, west_takes_over, promote_node_2_by_a_late_order,
               node_2_is_announced}},
    {.name = "takeover-by-the-active-site-after-its-failover",
     .nodes = 4,
     .daemons = 2,
     .configure = make_sites_without_node_command,
     .steps = {move_by_west_member, crash_node_2_after_the_move, cut_etcd_in_the_failover,
               node_3_is_announced, cut_link, start_node_2_later, west_takes_over,
               takeover_has_ended, node_3_is_announced}},
    {.name = "takeover-by-the-active-site-with-a-fence",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {move_by_west_member, fence_node_2_after_the_move, cut_link, west_takes_over,
               takeover_has_ended, node_2_is_unfenced}},
    {.name = "takeover-back-without-the-newer-primary",
     .nodes = 4,
     .daemons = 2,
     .configure = make_sites_without_node_command,
     .steps = {cut_link, lose_primary, west_takes_over, lose_west_nodes, start_node_0_after_node_1,
               lose_node_1_and_restart_east, mend_link, east_takes_over, second_takeover_has_ended,
               node_1_returns_protected}},
    {.name = "lost-site-boots-before-its-link",
     .nodes = 4,
     .daemons = 2,
     .quorum = 1,
     .configure = make_two_sites,
     .steps = {lose_east, west_takes_over, takeover_has_ended, cut_link, east_waits, mend_link}},
    {.name = "site-that-was-down-is-released",
     .nodes = 4,
     .daemons = 2,
     .quorum = 1,
     .configure = make_two_sites,
     .steps = {lose_east, cut_link, east_waits, release_east, east_serves}},
    {.name = "member-restarts-behind-a-cut-link",
     .nodes = 4,
     .daemons = 2,
     .quorum = 1,
     .configure = make_two_sites,
     .steps = {cut_link, restart_east_member, east_serves}},
    {.name = "host-reboots-behind-a-cut-link",
     .nodes = 4,
     .daemons = 3,
     .configure = make_two_sites,
     .steps = {cut_link, restart_east_member, lose_primary, east_serves}},
    {.name = "takeover-by-one-rebooted-host",
     .nodes = 3,
     .daemons = 2,
     .quorum = 1,
     .configure = make_sites_that_yield,
     .steps = {lose_east, reboot_west_host, west_starts_and_takes_over, takeover_has_ended}},
    {.name = "relay-is-lost-with-its-etcd",
     .nodes = 4,
     .daemons = 2,
     .configure = make_two_sites,
     .steps = {lose_west_etcd, lose_relay_later, survivor_is_the_relay, lose_primary,
               survivor_is_the_relay}},
    {.name = "link-fails-in-the-promotion-of-a-move",
     .nodes = 4,
     .daemons = 1,
     .quorum = 1,
     .configure = make_sites_with_daemon_in_the_east,
     .steps = {move_to_node_2, cut_link_at_the_promotion, node_2_is_refused_after_the_abort,
               mend_link_after_the_abort, node_2_is_fenced}},
    {0},
};
