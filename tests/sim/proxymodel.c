/* Workers that adopt snapshots late, with clients that write through them. The drain rule: after a worker has reported an
 * epoch as drained, no write of an older epoch can be answered by it any more. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/cluster/cluster_observe.h"
#include "sim.h"

#define WRITE_TIMEOUT (2 * SIM_SEC)

/* May clients write, and hear of commits? The worker looks at the clock itself. */
bool sim_proxy_has_write_lease(const struct sim *s, const struct sim_daemon *d)
{
    return sim_daemon_now(s, d) < publish_write_lease_until(d->cluster->publish, 0);
}

bool sim_proxy_reaches(const struct sim *s, const struct sim_event *ev)
{
    const struct topo_snapshot *in_use = s->daemons[ev->daemon].workers[ev->a].snapshot;
    return !s->history.tampered ||
           (in_use && in_use->topo.writer == ev->c &&
            in_use->topo.nodes[ev->c].server == (int64_t)s->nodes[ev->c].incarnation);
}

static void next_write(struct sim *s, struct sim_daemon *d, int w, int c)
{
    sim_push(s, 5 * SIM_MS + (usec_t)sim_below(s, (uint32_t)s->write_every),
             (struct sim_event){.daemon = d->index, .kind = SIM_EV_CLIENT, .a = w, .b = c});
}

void sim_proxy_start(struct sim *s, struct sim_daemon *d)
{
    for (int w = 0; w < SIM_WORKERS; w++) {
        d->workers[w] = (struct sim_worker){.writer = TOPO_NO_WRITER};
        for (int c = 0; c < SIM_CLIENTS; c++)
            next_write(s, d, w, c);
    }
    sim_tx_start(s, d);
}

void sim_proxy_crash(struct sim_daemon *d)
{
    for (int w = 0; w < SIM_WORKERS; w++) {
        topo_snapshot_unref(d->workers[w].snapshot);
        topo_snapshot_unref(d->workers[w].mail);
        d->workers[w] = (struct sim_worker){.writer = TOPO_NO_WRITER};
    }
}

struct topo_snapshot *sim_proxy_mail(struct sim *s, struct sim_daemon *d, int w,
                                     struct topo_snapshot *snapshot)
{
    const struct cluster *c = d->cluster;
    struct sim_worker *k = &d->workers[w];
    struct topo_snapshot *unread = k->mail;
    const bool switches = failover_running(&c->failover) && c->failover.kind == FAILOVER_SWITCHOVER;
    k->mail = snapshot;
    k->mail_reign = c->coord ? c->coord->state.generation : 0;
    k->mail_grace = switches ? c->failover_conf.drain_timeout : 0;
    if (!unread)
        sim_push(s, k->slow + (usec_t)sim_below(s, 3000),
                 (struct sim_event){.daemon = d->index, .kind = SIM_EV_ADOPT, .a = w});
    return unread;
}

static bool in_flight(const struct sim_worker *k)
{
    for (int c = 0; c < SIM_CLIENTS; c++)
        if (k->clients[c].conn && (k->writer < 0 || k->clients[c].node != k->writer))
            return true;
    return false;
}

static void drained(struct sim_daemon *d, struct sim_worker *k)
{
    k->draining = false;
    if (k->drained != k->epoch)
        publish_ack_drained(d->cluster->publish, (int)(k - d->workers), 0, k->epoch);
    k->drained = k->epoch;
}

static void close_all(struct sim_worker *k)
{
    for (int c = 0; c < SIM_CLIENTS; c++)
        if (k->writer < 0 || k->clients[c].node != k->writer)
            k->clients[c].conn = 0;
}

static void adopt(struct sim *s, struct sim_daemon *d, int w)
{
    struct sim_worker *k = &d->workers[w];
    if (!k->mail)
        return;
    const struct topology *t = &k->mail->topo;
    if (t->epoch < k->epoch || t->version <= k->version)
        sim_check_fail(s, "epoch and version never go back", "worker %d: %llu after %llu", w,
                       (unsigned long long)t->epoch, (unsigned long long)k->epoch);
    const bool moved = t->writer != k->writer;
    if (t->epoch != k->epoch)
        publish_ack_adopted(d->cluster->publish, w, 0, t->epoch);
    k->epoch = t->epoch;
    k->version = t->version;
    k->reign = k->mail_reign;
    k->writer = t->writer;
    topo_snapshot_unref(k->snapshot);
    k->snapshot = k->mail;
    k->mail = NULL;
    if (moved && in_flight(k) && k->mail_grace > 0) {
        k->draining = true;
        sim_push(
            s, k->mail_grace,
            (struct sim_event){.daemon = d->index, .kind = SIM_EV_GRACE, .a = w, .id = k->epoch});
        return;
    }
    if (k->draining && in_flight(k) && k->mail_grace > 0)
        return;
    if (s->bug != SIM_BUG_EARLY_DRAIN)
        close_all(k);
    drained(d, k);
}

static void write_next(struct sim *s, struct sim_daemon *d, int w, int c)
{
    struct sim_worker *k = &d->workers[w];
    usec_t delay;
    /* A lost message stands for a broken connection: after some time the client's statement has failed. */
    const usec_t patience = s->store.on ? 5 * WRITE_TIMEOUT : WRITE_TIMEOUT;
    if (k->clients[c].conn && s->now - k->clients[c].sent_at > patience)
        k->clients[c].conn = 0;
    if (k->clients[c].conn == 0 && k->writer >= 0 && d->alive && sim_proxy_has_write_lease(s, d)) {
        uint64_t conn = sim_id(s);
        k->clients[c].conn = conn;
        k->clients[c].sent_at = s->now;
        k->clients[c].node = k->writer;
        k->clients[c].epoch = k->epoch;
        k->clients[c].reign = k->reign;
        if (sim_send(s, sim_worker_end(d->index, w), k->writer, &delay))
            sim_push(s, delay,
                     (struct sim_event){.daemon = d->index,
                                        .kind = SIM_EV_WRITE_AT,
                                        .a = w,
                                        .b = c,
                                        .c = k->writer,
                                        .id = conn});
    } else if (k->clients[c].conn == 0 && d->alive)
        sim_check_refused(s, d);
    next_write(s, d, w, c);
}

/* tanist answers for a node that the operator has changed only once it sends writes there. */
static bool is_unadmitted(struct sim *s, int node)
{
    const struct topology *t = &sim_leader(s)->cluster->topo;
    return s->history.tampered &&
           (t->writer != node || t->nodes[node].server != (int64_t)s->nodes[node].incarnation);
}

static void acknowledge(struct sim *s, const struct sim_event *ev)
{
    const struct quorum_record *r = &sim_record(s)->quorum;
    struct sim_event back = *ev;
    usec_t delay;
    if (ev->a < 0 && is_unadmitted(s, ev->c))
        return;
    /* A primary that the operator has chosen or restored begins without a quorum, as the first one does. */
    const bool chosen = s->history.tampered && (r->n == 0 || r->c[0].k == 0);
    /* The record is that of its successor. sim_check_served() counts the commit. */
    const bool replaced =
        s->check.unrevoked[ev->branch] && ev->c != view_find(&s->names, sim_record(s)->writer);
    /* A site that was given up has recorded its yield in its own etcd. */
    const bool yielded =
        quorum_yielded(r) || (s->quorum.yield_after && (s->sites.abandoned & BIT(ev->c)));
    if (s->quorum.k && !s->nodes[ev->c].sync.k && ev->branch > 1 && !yielded && !chosen &&
        !replaced && !sim_sites_is_small(s, ev->c))
        sim_check_fail(s, "a promoted node acknowledges with a quorum only", "node %d", ev->c);
    /* Past us, on a node that was only just promoted, before its checkpointer knows of the quorum: nobody's promise. */
    const struct sim_node *n = &s->nodes[ev->c];
    const bool unawares = s->now < n->sync_at && !n->was_sync.k;
    if (!unawares || ev->c == s->check.newest_writer)
        sim_check_served(s, ev->c, ev->branch, ev->lsn);
    if (ev->a >= 0 && sim_send(s, ev->c, sim_worker_end(ev->daemon, ev->a), &delay))
        sim_push(s, delay, back);
}

/* The commit waits on its server for the quorum (inc: the server's incarnation; a restart ends the wait without an
 * answer). With too many the oldest are forgotten: nobody listens to them any more. */
void sim_proxy_wait(struct sim *s, const struct sim_event *ev)
{
    const struct sim_node *n = &s->nodes[ev->c];
    if (!n->sync.k && s->now >= n->sync_at) {
        acknowledge(s, ev);
        return;
    }
    if (s->n_waiters == SIM_WAITERS_MAX)
        memmove(&s->waiters[0], &s->waiters[1], sizeof(s->waiters[0]) * (size_t)--s->n_waiters);
    s->waiters[s->n_waiters++] = *ev;
}

static void write_at(struct sim *s, const struct sim_event *ev)
{
    const struct sim_node *n = &s->nodes[ev->c];
    struct sim_event back = *ev;
    usec_t delay;
    if (n->frozen) { /* waits in the socket; the server runs it when it goes on, whoever listens */
        sim_push(s, 20 * SIM_MS, *ev);
        return;
    }
    if (n->dead_host)
        return;
    back.kind = SIM_EV_WRITE_BACK;
    back.lsn = 0;
    back.branch = n->branch;
    if (!sim_proxy_reaches(s, ev) || !sim_pg_write(s, ev->c, false, &back.lsn))
        back.lsn = 0;
    if (back.lsn) {
        back.inc = n->incarnation;
        sim_proxy_wait(s, &back);
        return;
    }
    if (sim_send(s, ev->c, sim_worker_end(ev->daemon, ev->a), &delay))
        sim_push(s, delay, back);
}

void sim_proxy_synced(struct sim *s)
{
    lsn_t confirmed[SIM_NODES_MAX];
    int kept = 0;
    for (int i = 0; i < s->n_nodes; i++)
        confirmed[i] = sim_pg_confirmed_lsn(s, i);
    for (int i = 0; i < s->n_waiters; i++) {
        const struct sim_event ev = s->waiters[i];
        const struct sim_node *n = &s->nodes[ev.c];
        if (!n->up || n->incarnation != ev.inc)
            continue;
        if (n->frozen || ev.lsn > confirmed[ev.c])
            s->waiters[kept++] = ev;
        else
            acknowledge(s, &ev);
    }
    s->n_waiters = kept;
}

/* The soft fence can be bypassed; the quorum cannot. */
static void bypass(struct sim *s, const struct sim_event *ev)
{
    struct sim_event w = {.kind = SIM_EV_WRITE_BACK, .a = -1};
    w.c = (int)sim_below(s, (uint32_t)s->n_nodes);
    w.branch = s->nodes[w.c].branch;
    w.inc = s->nodes[w.c].incarnation;
    if (s->nodes[w.c].sync.k && sim_pg_write(s, w.c, true, &w.lsn))
        sim_proxy_wait(s, &w);
    sim_push(s, 10 * SIM_MS + (usec_t)sim_below(s, (uint32_t)s->bypass_every), *ev);
}

static void write_back(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_worker *k = &d->workers[ev->a];
    if (k->clients[ev->b].conn != ev->id)
        return; /* closed meanwhile: nobody is told anything */
    k->clients[ev->b].conn = 0;
    /* A broken connection takes the sign of life back, and has the node probed. */
    const bool broken =
        !ev->lsn && (!s->nodes[ev->c].up || s->nodes[ev->c].starting || !sim_proxy_reaches(s, ev));
    if (ev->c == k->writer)
        publish_heard(d->cluster->publish, ev->a, 0, broken ? 0 : sim_daemon_now(s, d));
    if (broken)
        cluster_hint(d->cluster, BIT(ev->c));
    if (ev->lsn && (sim_proxy_has_write_lease(s, d) ||
                    s->bug == SIM_BUG_NO_SECOND_LOOK)) /* else nobody says that it is done */
        sim_check_ack(s, d,
                      &(struct sim_ack){.worker = ev->a,
                                        .node = ev->c,
                                        .epoch = k->clients[ev->b].epoch,
                                        .reign = k->clients[ev->b].reign,
                                        .branch = ev->branch,
                                        .lsn = ev->lsn});
    if (k->draining && !in_flight(k))
        drained(d, k);
}

void sim_proxy_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_worker *k = &d->workers[ev->a < 0 ? 0 : ev->a];
    switch ((int)ev->kind) { /* the others are not for this file */
    case SIM_EV_ADOPT:
        adopt(s, d, ev->a);
        break;
    case SIM_EV_GRACE:
        if (k->draining && k->epoch >= ev->id) {
            close_all(k);
            drained(d, k);
        }
        break;
    case SIM_EV_CLIENT:
        write_next(s, d, ev->a, ev->b);
        break;
    case SIM_EV_WRITE_AT:
        write_at(s, ev);
        break;
    case SIM_EV_BYPASS:
        bypass(s, ev);
        break;
    case SIM_EV_WRITE_BACK:
        write_back(s, d, ev);
        break;
    default:
        BUG("not a worker's event");
    }
}
