/* The daemons' configuration: the product's defaults, and what the seed has chosen. */
#include <stdio.h>
#include <string.h>

#include "proxy/core/version.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sim.h"

/* Faults last for seconds, so the timeouts are shorter than their defaults. The model's WAL receiver
 * has a timeout that no setting changes. */
static const char *const common_settings[] = {
    "cluster.sim.check_misses=2",   "node.n0.host=node",
    "failover.stall_timeout=3s",    "failover.promote_timeout=8s",
    "failover.catchup_timeout=10s", "failover.receiver_timeout=0",
    "failover.rebuild=automatic",   "failover.slot_keep_size=64kB",
};

static const struct repl_conf *common(void)
{
    static struct repl_conf conf;
    static struct conf_diags diags;
    const struct conf_source source = {.sets = common_settings,
                                       .n_sets = (int)ARRAY_LEN(common_settings)};
    if (!conf.n_clusters &&
        conf_load(&conf, repl_conf_sections, repl_conf_n_sections, &source, &diags) != 0)
        BUG(diags.d[0].text);
    return &conf;
}

static void set_nodes(const struct sim *s, struct repl_conf *conf)
{
    conf->n_nodes = s->n_nodes;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct view_node *from = &s->names.nodes[i];
        struct node_conf *n = &conf->nodes[i];
        *n = common()->nodes[0];
        (void)str_copy(n->name, sizeof(n->name), from->found ? SIM_FOUND_SECTION : from->name);
        (void)str_copy(n->cluster, sizeof(n->cluster), conf->clusters[0].name);
        (void)str_copy(n->zone, sizeof(n->zone), from->zone);
        n->port = from->port;
        n->priority = from->priority;
        n->discover = from->found;
    }
}

static void set_failover(const struct sim *s, enum sim_file file, struct failover_conf *f)
{
    f->mode = (int)s->mode;
    /* The default is taken where it means quorum mode. */
    if ((s->quorum.k > 0) == (file == FILE_OTHER_MODE))
        f->synchronous = REPL_SYNCHRONOUS_OFF;
    else if (s->mode != FAILOVER_AUTOMATIC || s->sites.n)
        f->synchronous = REPL_QUORUM;
    if (s->quorum.k)
        f->quorum = s->quorum.k;
    if (s->quorum.other_zone)
        f->quorum_zone = REPL_ZONE_OTHER;
    if (!s->quorum.spare_forbids_yield)
        f->quorum_yield = s->quorum.yield_after;
    if (s->step_down == STEP_DOWN_SQL)
        f->demote = REPL_DEMOTE_SQL;
    /* A whole run writes less than the default. */
    if (s->history.on || s->aimed.on)
        f->failover_max_lag = 16384;
    if (s->repair.on)
        (void)str_copy(f->node_command, sizeof(f->node_command), "model");
    /* Members compare this setting, and it has no effect where no other manager shows. */
    f->ignore_manager = file == FILE_CHANGED;
}

const struct repl_conf *sim_settings(const struct sim *s, enum sim_file file, int daemon)
{
    static struct repl_conf conf;
    conf = *common();
    set_nodes(s, &conf);
    set_failover(s, file, &conf.failover);
    if (s->sites.n)
        sim_sites_set(s, daemon, &conf);
    if (file == FILE_OTHER_TTL)
        conf.coordination.patience *= 4;
    conf.coordination.failsafe = s->store.failsafe[daemon].on;
    (void)snprintf(conf.coordination.name, sizeof(conf.coordination.name), "t%d", daemon);
    (void)str_copy(conf.coordination.address, sizeof(conf.coordination.address), "here");
    (void)str_copy(conf.version, sizeof(conf.version), TANIST_VERSION);
    (void)str_copy(conf.state_dir, sizeof(conf.state_dir), SIM_STATE_DIR);
    return &conf;
}

const struct repl_conf *sim_settings_of(const struct sim *s, const struct sim_daemon *d)
{
    return sim_settings(s, s->store.files.of[d->index], d->index);
}
