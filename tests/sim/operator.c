/* The operator's commands. What is wanted is asked for as soon as the leader can take it. */
#include "replication/base/str.h"
#include "replication/cluster/cluster_resume.h"
#include "replication/core/decide/advice.h"
#include "replication/core/decide/history.h"
#include "sim.h"

static void on_command_done(void *arg, const struct err *e, const char *text)
{
    (void)arg;
    (void)text;
    if (e->code)
        sim_trace(sim_world, "the command fails: %s", e->text);
}

void sim_operator_give(struct sim *s, struct sim_daemon *d, const struct manager_cmd *cmd)
{
    s->who = d->index;
    sim_trace(s, "command %d for '%s'%s", (int)cmd->kind, cmd->node,
              cmd->accept_data_loss ? ", with any loss" : "");
    cluster_resume_command(d->cluster, cmd, on_command_done, NULL);
}

void sim_operator_command(struct sim *s, struct sim_daemon *d, enum manager_cmd_kind kind, int node)
{
    /* A switchover may then lose the model's logical slot, but still no commit. */
    struct manager_cmd cmd = {.kind = kind, .accept_data_loss = kind == MANAGER_SWITCHOVER};
    if (node >= 0)
        (void)str_copy(cmd.node, sizeof(cmd.node), s->names.nodes[node].name);
    sim_operator_give(s, d, &cmd);
}

struct sim_daemon *sim_operator_leader(struct sim *s)
{
    struct sim_daemon *d = sim_leader(s);
    return !d->stopped && sim_daemon_leads(d) ? d : NULL;
}

/* Some go to another member, which forwards them. */
static void ask_for_switchover(struct sim *s, struct sim_daemon *leader)
{
    const struct cluster *c = leader->cluster;
    if (failover_running(&c->failover) || c->decision.verdict != DECIDE_STEADY ||
        c->topo.writer < 0)
        return;
    struct sim_daemon *d = &s->daemons[sim_below(s, (uint32_t)s->n_daemons)];
    s->operator.switchover = false;
    if (!d->alive || d->stopped || sim_chance(s, 70))
        d = leader;
    sim_operator_command(s, d, MANAGER_SWITCHOVER, -1);
}

/* The leader may not have discovered the node yet. */
void sim_operator_rebuild(struct sim *s, struct sim_daemon *leader, int node)
{
    sim_operator_command(s, leader, MANAGER_REBUILD, node);
    const int i = view_find(&leader->cluster->view, s->names.nodes[node].name);
    if (i >= 0 && node_repair_rebuilding(&leader->cluster->nodes[i]->repair))
        s->history.rebuilds |= BIT(node);
}

/* tanist points no marked replica at a new primary, even if the operator has copied it from the old one. */
static void copy_diverged_by_hand(struct sim *s, const struct cluster *c, int i)
{
    const int primary = c->decision.kept;
    if (c->view.nodes[i].history == HISTORY_DIVERGED && primary >= 0 && s->nodes[i].recovery &&
        s->nodes[i].upstream != primary && !failover_running(&c->failover) &&
        sim_protections_excuse(s, i)) {
        sim_history_allow_time(s);
        sim_pg_rebuild(s, i, primary);
    }
}

/* tanist site rejoin, or the same by hand. */
static void rejoin_abandoned(struct sim *s, struct sim_daemon *leader, int i)
{
    const struct cluster *c = leader->cluster;
    const int primary = c->decision.kept;
    if (c->view.nodes[i].history != HISTORY_ABANDONED || primary < 0)
        return;
    sim_history_allow_time(s);
    if (s->repair.on)
        sim_operator_rebuild(s, leader, i);
    else
        sim_pg_rebuild(s, i, primary);
}

/* Status advises that for a node which tanist protects from automatic repairs. */
static void rebuild_protected(struct sim *s, struct sim_daemon *leader)
{
    const struct cluster *c = leader->cluster;
    if (!s->healed || s->now < SIM_FAULTS_END + 10 * SIM_SEC || s->now % (5 * SIM_SEC) != 0)
        return;
    for (int i = 0; i < c->n_nodes; i++) {
        const enum node_repair_state state = c->nodes[i]->repair.state;
        if (s->now % (10 * SIM_SEC) == 0)
            rejoin_abandoned(s, leader, i);
        if (!s->repair.on)
            copy_diverged_by_hand(s, c, i);
        if (c->view.nodes[i].history == HISTORY_SHARED ||
            (state != NODE_REPAIR_PROTECTED && state != NODE_REPAIR_NEEDS_REBUILD) ||
            !sim_protections_excuse(s, i))
            continue;
        /* The quorum may need the node, so writes have waited for the operator. */
        if (c->view.nodes[i].history == HISTORY_UNCOMPARED)
            sim_history_allow_time(s);
        sim_operator_rebuild(s, leader, i);
    }
}

/* No failover starts while the quorum has yielded, or if all other nodes run as primaries, were promoted by hand or were found by a name. So the operator removes the standby.signal that a late stop has left. */
static void restart_demoted_primary(struct sim *s, const struct cluster *c)
{
    const enum decide_verdict verdict = c->decision.verdict;
    const bool yielded = (verdict == DECIDE_DOWN_QUORUM || verdict == DECIDE_DOWN_MANUAL) &&
                         quorum_yielded(&c->memory.quorum);
    if (!s->healed || !(yielded || verdict == DECIDE_DOWN_NO_CANDIDATE))
        return;
    const int i = view_find(&s->names, c->memory.demoted);
    for (int k = 0; k < s->n_nodes && !yielded; k++)
        if (k != i && k != s->found &&
            !(s->nodes[k].up && !s->nodes[k].recovery &&
              k != view_find(&s->names, c->memory.target)) &&
            !((s->by_hand & BIT(k)) && view_is_refused(&c->view.nodes[k])))
            return;
    if (i < 0 || !s->nodes[i].recovery || s->history.tampered)
        return;
    sim_trace(s, "node %d is restarted as the primary by hand", i);
    sim_pg_crash(s, i);
    s->nodes[i].recovery = false;
    sim_pg_start(s, i);
    sim_history_allow_time(s);
}

/* The operator has copied over a node that was promoted by hand, just as tanist accepted it. Only a command returns to an older timeline. */
static void adopt_source_of_copy(struct sim *s, struct sim_daemon *leader)
{
    const struct cluster *c = leader->cluster;
    const int i = view_find(&s->names, c->memory.writer);
    if (!s->healed || s->now % (5 * SIM_SEC) != 0 || c->decision.verdict != DECIDE_DEMOTED ||
        i < 0 || !(s->by_hand & BIT(i)) || s->history.tampered || !s->nodes[i].streaming ||
        s->nodes[i].timeline >= c->memory.timeline)
        return;
    sim_history_allow_time(s);
    sim_operator_command(s, leader, MANAGER_ADOPT, s->nodes[i].upstream);
}

/* Status advises that if an interrupted failover has promoted a node which lacks too much, and the old primary stays down. */
static void adopt_target(struct sim *s, struct sim_daemon *leader)
{
    const struct cluster *c = leader->cluster;
    if (s->now < SIM_FAULTS_END + 20 * SIM_SEC || s->now % (5 * SIM_SEC) != 0 ||
        failover_running(&c->failover))
        return;
    const struct advice a = advise(&(struct advice_facts){.view = &c->view,
                                                          .memory = &c->memory,
                                                          .decision = &c->decision,
                                                          .mode = c->policy.decide.mode});
    if (a.id != ADVICE_TARGET_BEHIND)
        return;
    sim_history_allow_time(s);
    sim_operator_command(s, leader, MANAGER_ADOPT, a.other);
}

/* Status advises that if the primary itself was promoted by hand, and the role may not read where its timeline began. */
static void adopt_unreadable_history(struct sim *s, struct sim_daemon *leader)
{
    const struct cluster *c = leader->cluster;
    if (!s->healed || s->now % (5 * SIM_SEC) != 0 || c->decision.verdict != DECIDE_CONFLICT ||
        s->rights.history || s->history.tampered)
        return;
    const int i = view_find(&s->names, c->memory.writer);
    const int rival = history_rival(&c->view, &c->memory, &c->decision);
    if (i < 0 || !(s->by_hand & BIT(i)) || rival != view_find(&c->view, c->memory.writer) ||
        history_is_known(&c->view, rival, c->memory.timeline))
        return;
    sim_history_allow_time(s);
    sim_operator_command(s, leader, MANAGER_ADOPT, i);
}

/* A move is interrupted after the demotion or during the promotion, and the old site has no node to promote. */
static void finish_move(struct sim *s, struct sim_daemon *leader)
{
    const struct cluster *c = leader->cluster;
    const int demoted = view_find(&s->names, c->memory.demoted);
    const bool interrupted = (demoted >= 0 && s->nodes[demoted].recovery) || c->memory.target[0];
    if (!s->healed || s->now % SIM_SEC != 0 || !interrupted ||
        c->decision.verdict != DECIDE_DOWN_NO_CANDIDATE)
        return;
    for (int i = 0; i < s->n_nodes && !failover_running(&c->failover); i++)
        if (c->decision.candidates.reason[i] == CANDIDATE_REMOTE &&
            s->now >= SIM_FAULTS_END + 10 * SIM_SEC)
            sim_operator_command(s, leader, MANAGER_FAILOVER, i);
}

void sim_operator_tick(struct sim *s)
{
    struct sim_daemon *d = sim_operator_leader(s);
    if (!d)
        return;
    const struct view *v = &d->cluster->view;
    for (int i = 0; i < v->n_nodes; i++) {
        const bool wanted = (s->operator.drained & BIT(i)) != 0;
        if (wanted != (v->nodes[i].drained && !v->nodes[i].rolling))
            sim_operator_command(s, d, wanted ? MANAGER_DRAIN : MANAGER_UNDRAIN, i);
    }
    const bool maintenance = s->operator.maintenance || s->now<s->aimed.maintenance_until;
    if (maintenance != ((d->cluster->maintenance & MAINTENANCE_ON) != 0))
        sim_operator_command(s, d, maintenance ? MANAGER_MAINTENANCE_ON : MANAGER_MAINTENANCE_OFF,
                             -1);
    if (s->operator.switchover)
        ask_for_switchover(s, d);
    sim_aimed_tick(s, d);
    rebuild_protected(s, d);
    restart_demoted_primary(s, d->cluster);
    adopt_source_of_copy(s, d);
    adopt_target(s, d);
    adopt_unreadable_history(s, d);
    finish_move(s, d);
    sim_roll_tick(s, d);
}
