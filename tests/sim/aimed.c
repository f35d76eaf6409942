#include "aimed.h"

#include "replication/base/str.h"
#include "replication/cluster/cluster_command.h"
#include "sim.h"

/* roll.c and sites.c give the other commands, and faults.c drains nodes. */
enum command {
    COMMAND_SWITCHOVER = 0,
    COMMAND_PLANNED_SWITCHOVER,
    COMMAND_FAILOVER,
    COMMAND_ACCEPT_LOSS,
    COMMAND_CANCEL,
    COMMAND_REBUILD,
    COMMAND_ADOPT,
    COMMAND_MAINTENANCE,
    COMMAND_PAUSE,
    COMMAND_FORGET,
    COMMAND_NR
};

void sim_aimed_init(struct sim *s)
{
    if (!s->aimed.on)
        return;
    s->aimed.percent = 8u << sim_below(s, 3);
    s->aimed.kinds = sim_below(s, UINT32_MAX);
    s->aimed.commands = sim_below(s, 1u << COMMAND_NR);
    if (s->mode == FAILOVER_AUTOMATIC && sim_chance(s, 10))
        s->mode = FAILOVER_MANUAL;
}

bool sim_aimed_now(const struct sim *s)
{
    return s->aimed.on && !s->healed && s->now >= 3 * SIM_SEC && !s->store_only &&
           s->mode != FAILOVER_FOLLOW;
}

static void give_command(struct sim *s, struct sim_daemon *d, enum command which)
{
    const int node = (int)sim_below(s, (uint32_t)s->n_nodes);
    const usec_t time = (1 + (usec_t)sim_below(s, 4000)) * SIM_MS;
    struct manager_cmd cmd = {.accept_data_loss = which == COMMAND_ACCEPT_LOSS,
                              .force = which == COMMAND_ACCEPT_LOSS,
                              .delay = which == COMMAND_PLANNED_SWITCHOVER ? time : 0};
    if (which == COMMAND_ADOPT || sim_chance(s, 50))
        (void)str_copy(cmd.node, sizeof(cmd.node), s->names.nodes[node].name);
    s->who = d->index;
    if (which == COMMAND_SWITCHOVER || which == COMMAND_PLANNED_SWITCHOVER) {
        cmd.kind = MANAGER_SWITCHOVER;
    } else if (which == COMMAND_FAILOVER || which == COMMAND_ACCEPT_LOSS) {
        cmd.kind = MANAGER_FAILOVER;
    } else if (which == COMMAND_CANCEL) {
        cmd.kind = MANAGER_CANCEL;
    } else if (which == COMMAND_ADOPT && s->history.tampered) {
        cmd.kind = MANAGER_ADOPT;
    } else if (which == COMMAND_FORGET && (node % s->n_daemons || !sim_files_mistaken(s))) {
        /* Without t0, a mistake in another file would be a change by all members. */
        cmd.kind = MANAGER_FORGET;
        (void)snprintf(cmd.node, sizeof(cmd.node), "t%d", node % s->n_daemons);
    } else if (which == COMMAND_REBUILD) {
        sim_operator_rebuild(s, d, node);
    } else if (which == COMMAND_MAINTENANCE) {
        s->aimed.maintenance_until = s->now + time;
    } else if (which == COMMAND_PAUSE) {
        s->aimed.pause_until = s->now + time;
        cluster_paused(d->cluster, true);
    }
    if (cmd.kind)
        sim_operator_give(s, d, &cmd);
}

/* The next leader does not know that the operator has accepted a loss. */
static void repeat_forced_failover(struct sim *s, struct sim_daemon *leader)
{
    const struct cluster *c = leader->cluster;
    const bool stuck = c->decision.verdict == DECIDE_DOWN_QUORUM ||
                       c->decision.verdict == DECIDE_DOWN_NO_CANDIDATE ||
                       c->decision.verdict == DECIDE_DOWN_MANUAL;
    const int target = view_find(&s->names, c->memory.target);
    if (!stuck || target < 0 || !(s->aimed.commands & (1u << COMMAND_ACCEPT_LOSS)) || !s->healed ||
        s->now % (10 * SIM_SEC) != 0)
        return;
    struct manager_cmd cmd = {.kind = MANAGER_FAILOVER, .accept_data_loss = true, .force = true};
    /* A node of another site is promoted only by its name. */
    if (c->decision.candidates.reason[target] == CANDIDATE_REMOTE)
        (void)str_copy(cmd.node, sizeof(cmd.node), s->names.nodes[target].name);
    if (c->decision.verdict == DECIDE_DOWN_NO_CANDIDATE && !s->nodes[target].recovery &&
        s->now % (20 * SIM_SEC) == 0)
        sim_operator_command(s, leader, MANAGER_ADOPT, target);
    else
        sim_operator_give(s, leader, &cmd);
}

void sim_aimed_tick(struct sim *s, struct sim_daemon *leader)
{
    struct cluster *c = leader->cluster;
    const bool runs = failover_running(&c->failover);
    s->who = leader->index;
    if (s->aimed.pause_until && s->now >= s->aimed.pause_until && !cluster_resume_left(c))
        cluster_paused(c, false);
    if (s->mode == FAILOVER_MANUAL && !runs && s->now % (2 * SIM_SEC) == 0 &&
        (c->decision.verdict == DECIDE_DOWN_MANUAL || c->decision.verdict == DECIDE_CONFLICT))
        sim_operator_command(s, leader, MANAGER_FAILOVER, -1);
    repeat_forced_failover(s, leader);
    if (!sim_aimed_now(s) || sim_below(s, c->topo.writer < 0 ? 20 : 50) != 0)
        return;
    const enum command which =
        runs && sim_chance(s, 50) ? COMMAND_CANCEL : (enum command)sim_below(s, COMMAND_NR);
    if (s->aimed.commands & (1u << which))
        give_command(s, leader, which);
}
