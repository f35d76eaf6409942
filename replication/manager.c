#include "manager.h"

#include <stdlib.h>

#include "replication/action/actions_pg.h"
#include "replication/base/bug.h"
#include "replication/cluster/cluster.h"
#include "replication/cluster/cluster_command.h"
#include "replication/cluster/cluster_repeat.h"
#include "replication/cluster/cluster_configure.h"
#include "replication/cluster/cluster_coord.h"
#include "replication/cluster/cluster_lease.h"
#include "replication/cluster/cluster_observe.h"
#include "replication/cluster/cluster_retire.h"
#include "replication/conf/repl_conf_discover.h"
#include "replication/service/manager_private.h"
#include "replication/service/dry_run_check.h"
#include "replication/service/preflight.h"
#include "replication/conf/repl_conf_sites.h"

static struct cluster_env env_of(struct manager *m)
{
    return (struct cluster_env){.loop = m->loop,
                                .clock = m->clock,
                                .publish = m->publish,
                                .actions = m->actions,
                                .wishes = &m->wishes,
                                .etcds = &m->etcds};
}

/* ---- from other threads ---- */

static bool wished(const struct manager *m, enum sample_need need, int cluster)
{
    return atomic_load_explicit(&m->wishes.samples[need], memory_order_acquire) >> cluster & 1;
}

static void wake_run(struct loop_msg *msg, struct loop *on)
{
    struct manager_wake *w = (struct manager_wake *)(void *)msg;
    struct manager *m = w->owner;
    (void)on;
    atomic_store_explicit(&w->posted, false, memory_order_release);
    if (m->freed) {
        free(m);
        return;
    }
    if (m->closing || !m->started) { /* nobody would clear them */
        for (int k = SAMPLE_OF_USE; k < SAMPLE_NR; k++)
            atomic_store_explicit(&m->wishes.samples[k], 0, memory_order_release);
        atomic_store_explicit(&m->wishes.shows, 0, memory_order_release);
        return;
    }
    for (int i = 0; i < m->n_clusters; i++) {
        const uint64_t hints = atomic_exchange_explicit(&m->hints[i], 0, memory_order_acq_rel);
        if (hints)
            cluster_hint(m->clusters[i], hints);
        enum sample_need need = SAMPLE_NR - 1;
        while (need > SAMPLE_NONE && !wished(m, need, i))
            need--;
        if (need > SAMPLE_NONE)
            cluster_want_sample(m->clusters[i], need);
    }
}

static void wake_manager(struct manager *m)
{
    if (atomic_exchange_explicit(&m->wake.posted, true, memory_order_acq_rel))
        return;
    loop_post(m->loop, &m->wake.msg);
}

void manager_hint(struct manager *m, int cluster, int node)
{
    if (cluster < 0 || cluster >= REPL_CLUSTERS_MAX || node < 0 || node >= TOPO_NODES_MAX)
        return;
    const uint64_t bit = UINT64_C(1) << node;
    if (!(atomic_fetch_or_explicit(&m->hints[cluster], bit, memory_order_acq_rel) & bit))
        wake_manager(m);
}

void manager_want_sample(struct manager *m, int cluster, enum sample_need need)
{
    if (cluster < 0 || cluster >= REPL_CLUSTERS_MAX)
        return;
    const uint64_t bit = UINT64_C(1) << cluster;
    if (need == SAMPLE_VISIBLE) {
        atomic_fetch_or_explicit(&m->wishes.shows, bit, memory_order_acq_rel);
        need = SAMPLE_AWAITED;
    }
    _Atomic uint64_t *wishes = &m->wishes.samples[need];
    if (atomic_load_explicit(wishes, memory_order_relaxed) & bit)
        return; /* the next round answers it */
    if (!(atomic_fetch_or_explicit(wishes, bit, memory_order_acq_rel) & bit))
        wake_manager(m);
}

static void on_ack(void *arg)
{
    struct manager *m = arg;
    for (int i = 0; i < m->n_clusters && !m->closing; i++)
        cluster_acked(m->clusters[i]);
}

/* ---- life ---- */

static void clusters_drop(struct manager *m)
{
    /* Clusters that were made but never started hold handles on a loop that does not run yet: this happens only when
     * the start fails, and the process ends then. */
    m->n_clusters = 0;
}

int manager_new(struct loop *loop, struct publish *publish, const struct repl_conf *conf,
                struct manager **out, struct err *e)
{
    struct manager *m = calloc(1, sizeof(*m));
    if (!m)
        return err_set(e, ERR_NOMEM, "out of memory");
    m->loop = loop;
    m->clock = clock_real();
    m->publish = publish;
    m->conf = *conf;
    repl_conf_use_secrets(conf);
    m->wake.msg.run = wake_run;
    m->wake.owner = m;
    list_init(&m->dry_runs);
    m->events = events_new();
    m->actions = actions_pg_new(&loop->uv, m->clock);
    m->query = query_service_new(m);
    m->channels = channels_new(m);
    BUG_ON(!m->events || !m->actions || !m->query || !m->channels);
    if (etcd_set_configure(&m->etcds, &loop->uv, conf, e) != 0)
        return e->code;
    const struct cluster_env env = env_of(m);
    for (int i = 0; i < conf->n_clusters; i++) {
        m->clusters[i] = cluster_new(&env, conf, i, e);
        if (!m->clusters[i]) {
            clusters_drop(m);
            return e->code;
        }
        dry_run_check_attach(m, m->clusters[i]);
        preflight_attach(m, m->clusters[i]);
        m->n_clusters++;
    }
    publish_on_ack(publish, on_ack, m);
    *out = m;
    return 0;
}

void manager_start(struct manager *m)
{
    m->started = true;
    for (int i = 0; i < m->n_clusters; i++)
        cluster_start(m->clusters[i]);
}

static void closed_all(void *arg)
{
    struct manager *m = arg;
    m->closed = true;
    m->on_closed(m->closed_arg);
}

static void closed_one(void *arg)
{
    struct manager *m = arg;
    if (--m->closing > 0)
        return;
    m->closing = 1; /* stays so: nothing is accepted any more */
    etcd_set_close(&m->etcds, closed_all, m);
}

void manager_leave(struct manager *m)
{
    for (int i = 0; i < m->n_clusters && !m->closing; i++)
        cluster_coord_resign(m->clusters[i]);
}

void manager_close(struct manager *m, void (*done)(void *arg), void *arg)
{
    loop_assert_owner(m->loop);
    BUG_ON(m->closing);
    publish_on_ack(m->publish, NULL, NULL);
    m->on_closed = done;
    m->closed_arg = arg;
    m->closing = 3 + m->n_clusters;
    m->closing += dry_run_check_close(m, closed_one);
    for (int i = 0; i < m->n_clusters; i++)
        cluster_close(m->clusters[i], closed_one, m);
    query_service_close(m->query, closed_one, m);
    channels_close(m->channels, closed_one, m);
    m->actions->close(m->actions, closed_one, m);
}

void manager_free(struct manager *m)
{
    if (!m)
        return;
    BUG_ON(m->started && !m->closed);
    for (int i = 0; i < m->n_clusters; i++)
        cluster_free(m->clusters[i]);
    events_free(m->events);
    memset(&m->conf, 0, sizeof(m->conf)); /* monitor may hold a password */
    m->freed = true;
    if (!atomic_load_explicit(&m->wake.posted, memory_order_acquire))
        free(m);
}

/* ---- reload ---- */

/* Another name for the same server, or another address for the same name, is no loss. */
static bool keeps(const struct repl_conf *conf, const char *cluster, const struct node_conf *node)
{
    for (int i = 0; i < conf->n_nodes; i++) {
        const struct node_conf *n = &conf->nodes[i];
        const char *host = node->found_at[0] ? node->found_at : node->host;
        if (strcmp(n->cluster, cluster) == 0 &&
            (i == repl_conf_section_of(conf, node->name) ||
             (!n->discover && strcmp(n->host, host) == 0 && n->port == node->port)))
            return true;
    }
    return false;
}

/* Without the primary in the file writes would stop while it runs. */
static int check_writer(const struct cluster *c, const struct repl_conf *conf, struct err *e)
{
    const int w = view_find(&c->view, c->memory.writer);
    if (w < 0 || keeps(conf, c->conf.name, &c->nodes[w]->conf))
        return 0;
    return err_set(
        e, ERR_REFUSED,
        "node %s is the primary and is missing in the new configuration; to take it out, "
        "make another node the primary first (tanist switchover, or tanist failover if "
        "it is down)",
        c->memory.writer);
}

static int check_site(const struct cluster *c, const struct repl_conf *conf, struct err *e)
{
    const char *site = c->location ? c->location->core.newest.location.etcd : "";
    if (!site[0] || repl_conf_site_section(conf, site))
        return 0;
    return err_set(e, ERR_REFUSED,
                   "the members use the etcd of [site %s], which is missing in the new "
                   "configuration; to take it out, run tanist site move first",
                   site);
}

/* Publish slots belong to clusters by index, so the clusters that run keep their place; new ones go behind them. */
static int check_reload(const struct manager *m, const struct repl_conf *conf, struct err *e)
{
    if (m->closing)
        return err_set(e, ERR_CANCELED, "the daemon stops");
    for (int i = 0; i < m->n_clusters; i++) {
        if (i >= conf->n_clusters || strcmp(conf->clusters[i].name, m->clusters[i]->conf.name) != 0)
            return err_set(e, ERR_REFUSED, "cluster %s was removed or moved: that needs a restart",
                           m->clusters[i]->conf.name);
        if (failover_running(&m->clusters[i]->failover))
            return err_set(e, ERR_STATE, "a failover of cluster %s is under way: reload later",
                           m->clusters[i]->conf.name);
        if (check_writer(m->clusters[i], conf, e) != 0 || check_site(m->clusters[i], conf, e) != 0)
            return e->code;
    }
    return 0;
}

bool manager_fails_over(const struct manager *m)
{
    for (int i = 0; i < m->n_clusters; i++)
        if (failover_running(&m->clusters[i]->failover))
            return true;
    return false;
}

static int add_clusters(struct manager *m, const struct repl_conf *conf, struct err *e)
{
    const struct cluster_env env = env_of(m);
    for (int i = m->n_clusters; i < conf->n_clusters; i++) {
        m->clusters[i] = cluster_new(&env, conf, i, e);
        if (!m->clusters[i])
            return e->code;
        dry_run_check_attach(m, m->clusters[i]);
        preflight_attach(m, m->clusters[i]);
        m->n_clusters++;
        cluster_start(m->clusters[i]);
    }
    return 0;
}

int manager_reload(struct manager *m, const struct repl_conf *conf, struct err *e)
{
    loop_assert_owner(m->loop);
    if (check_reload(m, conf, e) != 0)
        return e->code;
    /* The passwords are installed first, because a new cluster logs in at once. */
    repl_conf_use_secrets(conf);
    if (add_clusters(m, conf, e) != 0 ||
        etcd_set_configure(&m->etcds, &m->loop->uv, conf, e) != 0) {
        repl_conf_use_secrets(&m->conf);
        return e->code;
    }
    for (int i = 0; i < m->n_clusters; i++)
        cluster_reload(m->clusters[i], conf);
    m->conf = *conf;
    return 0;
}

/* ---- another process ---- */

int manager_retire(struct manager *m, struct err *e)
{
    loop_assert_owner(m->loop);
    for (int i = 0; i < m->n_clusters; i++) {
        struct err lost = {0};
        if (cluster_retire(m->clusters[i], e) == 0)
            continue;
        while (--i >= 0)
            BUG_ON(cluster_unretire(m->clusters[i], &lost) != 0 && lost.code != ERR_STATE);
        return e->code;
    }
    return 0;
}

int manager_unretire(struct manager *m, struct err *e)
{
    loop_assert_owner(m->loop);
    for (int i = 0; i < m->n_clusters; i++)
        if (cluster_unretire(m->clusters[i], e) != 0)
            return e->code;
    return 0;
}

/* ---- commands ---- */

void manager_note_peers(struct manager *m, int cluster, bool has_peers)
{
    loop_assert_owner(m->loop);
    if (!m->closing && cluster < m->n_clusters)
        cluster_lease_note_peers(m->clusters[cluster], has_peers);
}

void manager_paused(struct manager *m, int cluster, bool paused)
{
    loop_assert_owner(m->loop);
    if (!m->closing && cluster < m->n_clusters)
        cluster_paused(m->clusters[cluster], paused);
}

bool manager_resume_left(struct manager *m)
{
    bool any = false;
    loop_assert_owner(m->loop);
    for (int i = 0; i < m->n_clusters && !m->closing; i++)
        any |= cluster_resume_left(m->clusters[i]);
    return any;
}

void manager_command(struct manager *m, const struct manager_cmd *cmd, manager_done_cb done,
                     void *arg)
{
    struct err e = {0};
    loop_assert_owner(m->loop);
    if (m->closing)
        err_set(&e, ERR_CANCELED, "the daemon stops");
    else if (cmd->cluster < 0 && m->n_clusters != 1)
        err_set(&e, ERR_INVALID, "there are %d clusters: name one", m->n_clusters);
    else if (cmd->cluster >= m->n_clusters)
        err_set(&e, ERR_NOTFOUND, "there is no such cluster");
    if (e.code) {
        done(arg, &e, "");
        return;
    }
    cluster_repeat_command(m->clusters[cmd->cluster < 0 ? 0 : cmd->cluster], cmd, done, arg);
}
