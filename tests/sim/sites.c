#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/cluster/cluster_command.h"
#include "sim.h"

static const char *const zones[SIM_SITES_MAX] = {"east", "west", "north"};

static const char *zone_of(int site)
{
    BUG_ON(site < 0 || site >= SIM_SITES_MAX);
    return zones[site];
}

static int draw(struct sim *s, int below)
{
    return (int)prng_below(&s->sites.prng, (uint32_t)below);
}

/* ---- the layout ---- */

void sim_sites_configure(struct sim *s)
{
    prng_init(&s->sites.prng, s->seed ^ UINT64_C(0x7369746573));
    s->n_nodes = 4 + draw(s, draw(s, 2) ? 2 : 4);
    /* With three nodes, the standby site has one. */
    if (!s->bug && draw(s, 5) == 0)
        s->n_nodes = 3;
    s->write_every = 300 * SIM_MS * s->n_daemons;
    s->sites.n = s->n_nodes > 4 && draw(s, 3) == 0 ? 3 : 2;
    s->quorum.k = s->quorum.k > 0;
    s->mode = FAILOVER_AUTOMATIC;
}

void sim_sites_place(struct sim *s)
{
    const int at_first = s->n_nodes > 5 ? 3 : 2;
    for (int i = 0; i < s->n_nodes; i++) {
        struct view_node *n = &s->names.nodes[i];
        n->site = i < at_first ? 0 : i + 1 < s->n_nodes ? 1 : s->sites.n - 1;
        (void)str_copy(n->zone, sizeof(n->zone), zones[n->site]);
    }
}

void sim_sites_init(struct sim *s)
{
    struct sim_sites *y = &s->sites;
    sim_sites_place(s);
    for (int i = 0; i < s->n_nodes; i++)
        s->names.nodes[i].priority = draw(s, 3);
    for (int site = 1; site < y->n && s->store.on; site++)
        y->etcds |= draw(s, 4) ? BIT(site) : 0;
    s->found = -1;
    y->etcd_apart = draw(s, y->etcds ? 8 : 2) == 0;
    y->first_daemon = draw(s, y->n);
    y->takes_over = s->bug ? s->bug != SIM_BUG_MOVE_UNANNOUNCED : draw(s, 4) != 0;
    y->cut_at = (4 + draw(s, y->takes_over ? 20 : 60)) * SIM_SEC;
    y->move_at = (3 + draw(s, draw(s, 2) ? 3 : 30)) * SIM_SEC;
    y->takeover_at = (4 + draw(s, 30)) * SIM_SEC;
    /* A site of one node can take over only with a quorum that yields. */
    if (s->quorum.k && !s->bug && draw(s, 2)) {
        s->quorum.yield_after = (500 + draw(s, 4500)) * SIM_MS;
        s->quorum.spare_forbids_yield = false;
    }
}

const char *sim_sites_etcd_name(const struct sim *s, int site)
{
    return site == 0 ? "" : s->sites.etcds & BIT(site) ? zones[site] : NULL;
}

/* Returns the site of an end point of the network, or -1. */
static int site_of(const struct sim *s, int end)
{
    if (end < SIM_NODES_MAX)
        return s->names.nodes[end].site;
    if (end < SIM_STORE_END)
        return ((end - SIM_NODES_MAX) / SIM_DAEMON_ENDS + s->sites.first_daemon) % s->sites.n;
    return end == SIM_STORE_END && s->sites.etcd_apart ? -1 : end - SIM_STORE_END;
}

void sim_sites_set(const struct sim *s, int daemon, struct repl_conf *conf)
{
    (void)str_copy(conf->failover.standby_zones, sizeof(conf->failover.standby_zones),
                   "west, north");
    (void)str_copy(conf->coordination.zone, sizeof(conf->coordination.zone),
                   zone_of(site_of(s, sim_manager_end(daemon))));
    for (int site = 1; site < SIM_SITES_MAX; site++)
        if (s->sites.etcds & BIT(site))
            (void)str_copy(conf->sites[conf->n_sites++].name, TOPO_NAME_MAX, zones[site]);
}

/* ---- cuts and losses ---- */

static void add_cut(struct sim *s, int by)
{
    const struct sim_sites *y = &s->sites;
    for (int a = 0; a < SIM_ENDS; a++)
        for (int b = 0; b < a; b++) {
            const int inside = (site_of(s, a) == y->cut) + (site_of(s, b) == y->cut);
            if (!(y->split & (a >= SIM_STORE_END ? SPLIT_ETCD : SPLIT_SERVERS)) || !inside ||
                (inside == 2 && !(y->split & SPLIT_INSIDE)))
                continue;
            s->cut[a][b] += by;
            s->cut[b][a] += by;
        }
}

void sim_sites_split(struct sim *s, int site, unsigned split)
{
    struct sim_sites *y = &s->sites;
    sim_trace(s, "site %s has split %u", zone_of(site), split);
    for (int i = 0; i < s->n_nodes && y->split == SPLIT_LOST; i++)
        if (site_of(s, i) == y->cut)
            sim_node_repair_boot(s, i);
    add_cut(s, -1);
    y->cut = site;
    y->split = split;
    add_cut(s, 1);
    for (int i = 0; i < s->n_nodes && split == SPLIT_LOST; i++)
        if (site_of(s, i) == site)
            sim_pg_crash(s, i);
    for (int d = 0; d < s->n_daemons && split == SPLIT_LOST; d++)
        if (site_of(s, sim_manager_end(d)) == site)
            sim_faults_crash(s, &s->daemons[d]);
}

/* A link may come back in parts, and a lost site before its link. */
static void change_split(struct sim *s)
{
    static const unsigned splits[] = {SPLIT_LOST,    SPLIT_LOST, SPLIT_LINK,
                                      SPLIT_LINK,    SPLIT_LINK, SPLIT_SERVERS,
                                      SPLIT_SERVERS, SPLIT_ETCD, SPLIT_ETCD | SPLIT_INSIDE};
    struct sim_sites *y = &s->sites;
    const int primary = s->check.newest_writer;
    if (y->split) {
        sim_sites_split(s, y->cut, y->split & (unsigned)draw(s, SPLIT_LINK + 1));
        y->cut_at = s->now + draw(s, y->split ? 6000 : 20000) * SIM_MS;
        return;
    }
    const int site = primary >= 0 && draw(s, 4) ? site_of(s, primary) : draw(s, y->n);
    sim_sites_split(s, site, splits[draw(s, ARRAY_LEN(splits))]);
    y->cut_at = s->now + draw(s, 20000) * SIM_MS;
    y->takeover_at = s->now + draw(s, 5000) * SIM_MS;
    /* The site fails over behind the cut. */
    if (primary >= 0 && draw(s, 2))
        sim_faults_behind(s, primary, 0, 2 * SIM_SEC);
}

/* ---- commands ---- */

static void on_plan(void *arg, const struct err *e, const char *text)
{
    struct sim_takeover *t = arg;
    char node[TOPO_NAME_MAX], lsn[24];
    if (e->code) {
        sim_trace(sim_world, "no takeover: %s", e->text);
        return;
    }
    BUG_ON(sscanf(text, "primary: %8s kept: all commits up to %20[0-9A-F/]", node, lsn) != 2);
    BUG_ON(!lsn_parse(lsn, &t->kept));
    t->node = view_find(&sim_world->names, node);
    const struct sim_node *n = &sim_world->nodes[t->node];
    /* The received part of a long record has no commit. */
    if (n->recovery && t->kept == n->receive && n->receive > n->flush)
        t->kept = n->flush;
    /* A primary that was never announced has no commits of its own. */
    if (!n->recovery && t->node != sim_world->check.newest_writer && n->n_forks &&
        t->kept > n->forks[n->n_forks - 1].end)
        t->kept = n->forks[n->n_forks - 1].end;
    t->branch = n->branch;
    for (int k = n->n_forks - 1; k >= 0 && t->kept <= n->forks[k].end; k--)
        t->branch = n->forks[k].branch;
}

static void on_takeover_done(void *arg, const struct err *e, const char *text)
{
    (void)arg;
    (void)text;
    sim_trace(sim_world, "the takeover is over: %s", e->code ? e->text : "done");
}

bool sim_sites_take_over(struct sim *s, struct sim_daemon *d, int site)
{
    struct sim_sites *y = &s->sites;
    struct sim_takeover t = {.node = -1};
    struct manager_cmd cmd = {.kind = MANAGER_TAKEOVER, .dry_run = true};
    if (!d->alive || d->stopped)
        return false;
    s->who = d->index;
    (void)str_copy(cmd.node, sizeof(cmd.node), zone_of(site));
    cluster_command(d->cluster, &cmd, on_plan, &t);
    if (t.node < 0)
        return false;
    sim_trace(s, "a takeover by node %d at %llu", t.node, (unsigned long long)t.kept);
    sim_sites_check_plan(s, d, site);
    cmd.dry_run = false;
    cluster_command(d->cluster, &cmd, on_takeover_done, NULL);
    if (!d->cluster->takeover.done)
        return false;
    BUG_ON(y->n_plans == SIM_TAKEOVERS_MAX);
    t.id = d->cluster->takeover.id;
    t.former_id = d->cluster->takeover.former_id;
    y->plans[y->n_plans++] = t;
    if (!s->store.on)
        sim_sites_recorded(s, t.id);
    return true;
}

static void on_site_command(void *arg, const struct err *e, const char *text)
{
    (void)arg;
    sim_trace(sim_world, "the command for a site is over: %s", e->code ? e->text : text);
}

void sim_sites_command(struct sim *s, struct sim_daemon *d, enum manager_cmd_kind kind, int site)
{
    struct manager_cmd cmd = {.kind = kind};
    if (!d->alive || d->stopped)
        return;
    s->who = d->index;
    (void)str_copy(cmd.node, sizeof(cmd.node), zone_of(site));
    cluster_command(d->cluster, &cmd, on_site_command, NULL);
}

/* Two operators may act at once, each on any member. */
static void order_takeovers(struct sim *s)
{
    struct sim_sites *y = &s->sites;
    bool accepted = false;
    for (int n = 1 + draw(s, 2); n > 0; n--) {
        struct sim_daemon *d = &s->daemons[draw(s, s->n_daemons)];
        const int site = y->split ? (y->cut + 1 + draw(s, y->n - 1)) % y->n : draw(s, y->n);
        sim_sites_command(s, d, MANAGER_SITE_START, site);
        accepted |= sim_sites_take_over(s, d, site);
    }
    y->takeover_at = s->now + (300 + draw(s, y->split && !accepted ? 1000 : 20000)) * SIM_MS;
    if (accepted && draw(s, 2))
        y->crash_at = s->now + draw(s, s->store.on ? 9000 : 600) * SIM_MS;
}

static void interrupt_takeover(struct sim *s)
{
    s->sites.crash_at = 0;
    if (draw(s, 2))
        sim_faults_crash(s, &s->daemons[draw(s, s->n_daemons)]);
    else
        sim_faults_behind(s, s->sites.node, 0, SIM_MS);
}

static void order_move(struct sim *s, struct sim_daemon *leader)
{
    struct sim_sites *y = &s->sites;
    const struct cluster *c = leader->cluster;
    const int to = draw(s, s->n_nodes);
    if (!view_is_remote(&s->names, c->topo.writer, to) || failover_running(&c->failover))
        return;
    sim_operator_command(s, leader, MANAGER_SWITCHOVER, to);
    const bool begun = c->preparing.command.active || failover_running(&c->failover);
    y->move_at = s->now + (1 + (begun ? draw(s, 20) : 0)) * SIM_SEC;
    /* The next cut interrupts the move. */
    if (begun && !y->split && draw(s, 4) == 0)
        y->cut_at = s->now + draw(s, 1500) * SIM_MS;
}

void sim_sites_tick(struct sim *s)
{
    struct sim_sites *y = &s->sites;
    sim_sites_watch(s);
    if (!y->n || s->healed || s->store_only || s->history.only)
        return;
    if (s->now >= y->cut_at)
        change_split(s);
    if (y->takes_over && s->now >= y->takeover_at)
        order_takeovers(s);
    if (y->crash_at && s->now >= y->crash_at)
        interrupt_takeover(s);
    if (s->now >= y->move_at && sim_operator_leader(s))
        order_move(s, sim_operator_leader(s));
}
