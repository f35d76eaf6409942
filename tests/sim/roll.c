/* `tanist roll` with a changed limit: when the operator wants it, the restarts, and their rules. */
#include "replication/cluster/cluster_command.h"
#include "sim.h"

/* By the seed and not by chance, so that other runs stay as they were. */
void sim_roll_init(struct sim *s)
{
    if (s->seed % 4 != 0 || s->mode == FAILOVER_FOLLOW || (sim_bug_needs(s->bug) & NEEDS_NO_STOP))
        return;
    s->roll_at = (usec_t)(3 + s->seed / 12 % 20) * SIM_SEC;
    s->roll_limit = 4 + (uint32_t)(s->seed / 4 % 3);
    s->step_down = STEP_DOWN_STOP;
    for (int i = 0; i < s->n_nodes; i++)
        s->nodes[i].limit = 5;
}

WRAP(roll_start);
void __wrap_roll_start(struct roll *r, const struct roll_plan *plan, usec_t now)
{
    sim_trace(sim_world, "a roll begins: order %d, limit %u", plan->order, sim_world->roll_limit);
    sim_current()->process.notes.roll = r;
    sim_world->roll_at = 0;
    __real_roll_start(r, plan, now);
}

static void on_roll_done(void *arg, const struct err *e, const char *text)
{
    struct sim_daemon *d = arg;
    (void)text;
    sim_trace(sim_world, "the roll is over: %s", e->code ? e->text : "done");
    d->process.notes.roll = NULL;
}

/* A roll that is refused is asked for again. */
void sim_roll_tick(struct sim *s, struct sim_daemon *leader)
{
    struct cluster *c = leader->cluster;
    if (s->healed && c->roll && s->roll_limit) {
        s->roll_limit = 0;
        sim_operator_command(s, leader, MANAGER_CANCEL, -1);
    }
    if (!s->roll_at || s->now < s->roll_at || c->roll || s->healed || s->store_only ||
        s->layout.zones_only)
        return;
    s->roll_at = s->now + 500 * SIM_MS;
    s->who = leader->index;
    cluster_command(c, &(struct manager_cmd){.kind = MANAGER_ROLL}, on_roll_done, leader);
}

/* A fault may do the same to a roll, so the rules hold only while the manager's view is true. */
void sim_roll_check_restart(struct sim *s, const struct sim_daemon *d, int i)
{
    const struct roll *roll = d->process.notes.roll;
    const struct sim_node *n = &s->nodes[i], *primary = &s->nodes[roll->primary];
    const struct quorum_config *c = quorum_newest(&sim_record(s)->quorum);
    const bool promoted_unseen =
        (s->by_hand & BIT(i)) && !n->recovery && d->cluster->view.nodes[i].obs.role == ROLE_REPLICA;
    if (!n->up || n->frozen || s->cut[sim_manager_end(d->index)][i] || s->healed ||
        promoted_unseen || sim_sites_is_outdated(s, d))
        return;
    if (n->recovery && n->streaming && !primary->recovery && s->roll_limit < primary->limit)
        sim_check_fail(s, "a roll restarts no replica with a lower limit than the primary's",
                       "node %d", i);
    for (int j = 0; j < s->n_nodes; j++)
        if (!n->recovery && j != i && j != s->found && s->nodes[j].limit < s->roll_limit &&
            !((roll->plan.absent | roll->plan.remote) & BIT(j)))
            sim_check_fail(s, "a roll raises a limit on the replicas first", "node %d", j);
    if (n->recovery && c && c->k && (quorum_members(c, &s->names) & BIT(i)) &&
        sim_record(s)->quorum.n == 1 && c->n == c->k && !s->quorum.yield_after)
        sim_check_fail(s, "a roll restarts no replica that commits wait for", "node %d", i);
}

void sim_roll_take_limit(struct sim *s, const struct sim_daemon *d, int i)
{
    if (d->process.notes.roll && !s->healed)
        s->nodes[i].limit = s->roll_limit;
}
