#include "replication/base/str.h"
#include "sim.h"

static const char *const zones[] = {"east", "west", "north"};

static int draw(struct sim *s, int below)
{
    return (int)prng_below(&s->sites.prng, (uint32_t)below);
}

void sim_sites_configure(struct sim *s)
{
    prng_init(&s->sites.prng, s->seed ^ UINT64_C(0x7369746573));
    s->n_nodes = 4 + draw(s, 4);
    s->sites.n = s->n_nodes > 4 && draw(s, 4) == 0 ? 3 : 2;
    s->quorum.k = s->quorum.k > 0;
    s->mode = FAILOVER_AUTOMATIC;
}

void sim_sites_init(struct sim *s)
{
    const int at_first = s->n_nodes > 5 ? 3 : 2;
    for (int i = 0; i < s->n_nodes; i++) {
        struct view_node *n = &s->names.nodes[i];
        n->site = i < at_first ? 0 : i + 1 < s->n_nodes ? 1 : s->sites.n - 1;
        n->priority = draw(s, 3);
        (void)str_copy(n->zone, sizeof(n->zone), zones[n->site]);
    }
    s->found = -1;
    s->sites.cut_at = (5 + draw(s, 60)) * SIM_SEC;
    s->sites.move_at = (5 + draw(s, 30)) * SIM_SEC;
}

void sim_sites_set(const struct sim *s, int daemon, struct repl_conf *conf)
{
    (void)str_copy(conf->failover.standby_zones, sizeof(conf->failover.standby_zones),
                   "west, north");
    (void)str_copy(conf->coordination.zone, sizeof(conf->coordination.zone),
                   zones[daemon % s->sites.n]);
}

static void cut_pair(struct sim *s, int a, int b, int by)
{
    s->cut[a][b] += by;
    s->cut[b][a] += by;
}

static void cut_link(struct sim *s, int by)
{
    sim_trace(s, "the link to %s is %s", zones[s->sites.cut], by > 0 ? "cut" : "back");
    for (int i = 0; i < s->n_nodes; i++) {
        const bool inside = s->names.nodes[i].site == s->sites.cut;
        for (int j = 0; j < i; j++)
            if (inside != (s->names.nodes[j].site == s->sites.cut))
                cut_pair(s, i, j, by);
        for (int d = 0; d < s->n_daemons; d++)
            if (inside != (d % s->sites.n == s->sites.cut))
                cut_pair(s, i, sim_manager_end(d), by);
    }
}

void sim_sites_tick(struct sim *s)
{
    struct sim_sites *y = &s->sites;
    if (!y->n || s->healed || s->store_only || s->history.only)
        return;
    if (s->now >= y->cut_at && y->cut) {
        cut_link(s, -1);
        y->cut = 0;
        y->cut_at = s->now + (5 + draw(s, 30)) * SIM_SEC;
    } else if (s->now >= y->cut_at) {
        y->cut = 1 + draw(s, y->n - 1);
        cut_link(s, 1);
        y->cut_at = s->now + draw(s, 12000) * SIM_MS;
    }
    struct sim_daemon *leader = sim_operator_leader(s);
    const int to = s->now >= y->move_at && leader ? draw(s, s->n_nodes) : -1;
    if (to >= 0 && view_is_remote(&s->names, leader->cluster->topo.writer, to)) {
        sim_operator_command(s, leader, MANAGER_SWITCHOVER, to);
        y->move_at = s->now + (3 + draw(s, 20)) * SIM_SEC;
    }
}

void sim_sites_check_run(struct sim *s, const struct failover *f)
{
    const struct quorum_config *planned = quorum_newest(&f->memory.plan);
    const int target = view_find(&s->names, f->memory.target);
    if (planned && (quorum_members(planned, &s->names) & view_remote(&s->names, target)))
        sim_check_fail(s, "the quorum of a new primary is at its site", "node %d", target);
    if (f->candidate < 0 || !view_is_remote(&s->names, f->old_writer, f->candidate))
        return;
    if (f->attempted & ~(f->named < 0 ? 0 : BIT(f->named)))
        sim_check_fail(s, "only a command promotes a remote node", "node %d", f->candidate);
    s->sites.moves += !failover_running(f) && f->result == FAILOVER_PROMOTED;
}

bool sim_sites_in_place(const struct sim *s, int node, int primary)
{
    int relay = -1, relays = 0;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!view_is_remote(&s->names, node, i) && n->up && n->streaming && !n->misled &&
            n->upstream == primary) {
            relay = i;
            relays++;
        }
    }
    return relays == 1 && s->nodes[node].streaming &&
           (node == relay || s->nodes[node].upstream == relay);
}
