/* Starts and stops a daemon, as manager.c does for a cluster. */
#include "daemon.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/cluster/cluster_configure.h"
#include "sim.h"

struct sim *sim_world;

struct sim_daemon *sim_current(void)
{
    return &sim_world->daemons[sim_world->who];
}

struct sim_daemon *sim_leader(struct sim *s)
{
    return &s->daemons[s->decider];
}

/* Asynchronous mode goes on without a journal that cannot be written. */
const struct decide_memory *sim_record(const struct sim *s)
{
    const struct sim_disk *disk = &s->daemons[0].disk;
    return s->store.on ? &s->store.record : s->quorum.k ? &disk->durable : &disk->written;
}

usec_t sim_daemon_now(const struct sim *s, const struct sim_daemon *d)
{
    return s->now + d->clock_offset + s->now * d->rate / 1000;
}

bool sim_daemon_leads(const struct sim_daemon *d)
{
    /* A planted bug may ask from within cluster_new(). */
    return d->alive && d->cluster && cluster_authority(d->cluster) == AUTHORITY_HELD;
}

void sim_daemon_check(struct sim *s, struct sim_daemon *d)
{
    const uint64_t term = d->cluster->member_status.term;
    if (!d->alive || term == d->process.notes.term)
        return;
    d->process.notes.term = term;
    /* The answer that made it the leader may have been late. */
    if (term && !sim_sites_is_outdated(s, d) &&
        (term >= sim_leader(s)->cluster->coord->term || sim_sites_is_outdated(s, sim_leader(s))))
        s->decider = d->index;
}

static usec_t read_clock(void *arg)
{
    return sim_daemon_now(sim_world, arg);
}

static void on_ack(void *arg)
{
    const struct sim_daemon *d = arg;
    if (d->alive)
        cluster_acked(d->cluster);
}

/* No setting shortens the wait for a candidate, which would take most of a run. */
static void adjust_policies(const struct sim *s, struct cluster *c)
{
    c->policy.failover.wait_timeout = 10 * SIM_SEC;
    sim_bugs_policies(s, c);
}

void sim_daemon_reload(struct sim *s, struct sim_daemon *d)
{
    s->who = d->index;
    cluster_reload(d->cluster, sim_settings_of(s, d));
    adjust_policies(s, d->cluster);
}

/* Epochs are of one process and its workers. The journal makes them grow over a restart, unless the
 * disk has refused it. */
static void forget_unwritten(struct sim_daemon *d)
{
    if (d->disk.refused)
        memset(&d->seen, 0, sizeof(d->seen));
    d->disk.written = d->disk.durable;
    d->disk.refused = false;
}

void sim_daemon_start(struct sim *s, struct sim_daemon *d)
{
    struct sim_process *p = &d->process;
    struct err e = {0};
    BUG_ON(d->alive);
    sim_daemon_free(s, d);
    forget_unwritten(d);
    s->who = d->index;
    d->alive = true;
    d->boot = sim_id(s);
    memset(p, 0, sizeof(*p));
    p->clock = (struct clock){.now = read_clock, .arg = d};
    sim_actions_init(d);
    struct publish *publish = publish_new(&p->loop);
    BUG_ON(!publish);
    for (int w = 0; w < SIM_WORKERS; w++)
        (void)publish_add_worker(publish, &p->worker_loops[w]);
    publish_on_ack(publish, on_ack, d);
    if (s->store.on)
        sim_etcd_connect(s, d);
    const struct cluster_env env = {.loop = &p->loop,
                                    .clock = &p->clock,
                                    .publish = publish,
                                    .actions = &p->actions,
                                    .wishes = &p->sample_requests,
                                    .etcds = &p->etcds};
    d->cluster = cluster_new(&env, sim_settings_of(s, d), 0, &e);
    if (!d->cluster)
        BUG(e.text);
    adjust_policies(s, d->cluster);
    if (s->bug == SIM_BUG_TRUSTS_BACKUP && s->store.restore == RESTORE_DONE)
        d->cluster->coord->newest = (struct coord_mark){0};
    cluster_start(d->cluster);
}

static void on_closed(void *arg)
{
    (void)arg;
}

/* The close only gives the memory back. No port passes on what a dead daemon says. */
static void end_process(struct sim *s, struct sim_daemon *d)
{
    const int who = s->who;
    s->who = d->index;
    d->alive = false;
    d->boot = 0;
    if (d->cluster->coord) {
        cluster_failsafe_close(d->cluster);
        d->cluster->coord->left = true;
    }
    cluster_close(d->cluster, on_closed, NULL);
    sim_actions_end(d);
    sim_loop_end(d);
    sim_proxy_crash(d);
    s->who = who;
}

void sim_daemon_crash(struct sim *s, struct sim_daemon *d)
{
    sim_trace(s, "t%d crashes in %s", d->index,
              failover_state_name(failover_state_of(&d->cluster->failover)));
    end_process(s, d);
    s->excuses.snapshot_is_evident = false;
    memset(s->excuses.replayed[d->index], 0, sizeof(s->excuses.replayed[d->index]));
}

void sim_daemon_free(struct sim *s, struct sim_daemon *d)
{
    if (!d->cluster)
        return;
    if (d->alive)
        end_process(s, d);
    publish_free(d->cluster->publish);
    cluster_free(d->cluster);
    d->cluster = NULL;
}
