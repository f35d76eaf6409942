/* What monitor/node.c and name_watch.c stand on: probes and samples on their way to the nodes and
 * back, addresses, and the fencing lock. No node has Patroni. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/monitor/name_watch.h"
#include "sim.h"

/* A probe is several statements. */
#define PROBE_WORK (3 * SIM_MS)

/* ---- queries ---- */

static struct sim_probe *probe_of(const struct probe *real)
{
    struct sim_probe *probes = sim_current()->process.probes;
    for (int i = 0; i < SIM_PROBES_MAX; i++)
        if (probes[i].real == real)
            return &probes[i];
    BUG("a probe of another daemon, or more than SIM_PROBES_MAX");
}

/* What would happen after the deadline is a timeout. */
static void push_probe(struct sim *s, struct sim_daemon *d, const struct sim_probe *p,
                       enum sim_event_kind kind, usec_t delay)
{
    const usec_t left = p->deadline > s->now ? p->deadline - s->now : 0;
    sim_push(s, delay < left ? delay : left,
             (struct sim_event){.kind = delay < left ? kind : SIM_EV_PROBE_LATE,
                                .daemon = d->index,
                                .a = (int)(p - d->process.probes),
                                .id = p->query});
}

static void send_query(struct sim_probe *p, usec_t timeout)
{
    struct sim *s = sim_world;
    struct sim_daemon *d = sim_current();
    usec_t delay;
    p->query = sim_id(s);
    p->deadline = s->now + timeout;
    p->conn.node = p->real->target->port - SIM_PORT;
    const bool arrives = sim_send(s, sim_manager_end(d->index), p->conn.node, &delay);
    push_probe(s, d, p, SIM_EV_PROBE_AT, arrives ? delay : USEC_NEVER);
}

WRAP(probe_init);
void __wrap_probe_init(struct probe *p, uv_loop_t *loop, const struct clock *clock,
                       struct probe_target *target, const struct probe_events *events)
{
    struct sim_probe *model = probe_of(NULL);
    __real_probe_init(p, loop, clock, target, events);
    *model = (struct sim_probe){.real = p};
}

WRAP(probe_run);
void __wrap_probe_run(struct probe *p, usec_t timeout)
{
    if (p->state != PROBE_IDLE) {
        p->again = p->state == PROBE_SAMPLING;
        p->again_timeout = timeout;
        return;
    }
    p->state = probe_of(p)->conn.connected ? PROBE_OBSERVING : PROBE_CONNECTING;
    p->result.obs.sent_at = clock_now(p->clock);
    send_query(probe_of(p), timeout);
}

WRAP(probe_sample);
bool __wrap_probe_sample(struct probe *p, usec_t timeout, const struct probe_ask *ask)
{
    (void)ask;
    if (p->state != PROBE_IDLE || !probe_of(p)->conn.connected)
        return false;
    p->state = PROBE_SAMPLING;
    p->sample.sent_at = clock_now(p->clock);
    send_query(probe_of(p), timeout);
    return true;
}

WRAP(probe_disconnect);
void __wrap_probe_disconnect(struct probe *p)
{
    probe_of(p)->query = 0;
    probe_of(p)->conn.connected = p->again = false;
    p->state = PROBE_IDLE;
}

WRAP(probe_close);
void __wrap_probe_close(struct probe *p)
{
    *probe_of(p) = (struct sim_probe){0};
}

/* ---- at the node ---- */

static void fail_probe(struct probe *p, enum observe_outcome outcome)
{
    p->result.obs = (struct observation){.outcome = outcome, .sent_at = p->result.obs.sent_at};
    p->result.has_peers = false;
    p->result.slots.asked_at = 0;
}

/* As take_replica() in probe.c does it. The second connection can fail by itself. */
static void identify_replica(struct sim *s, struct probe *p, int node)
{
    struct observation *o = &p->result.obs;
    struct replica_identity answer;
    if (!p->view || o->sent_at < p->identify_at ||
        !replica_timeline_is_in_doubt(p->view, *p->index, o))
        return;
    if (!sim_pg_identify(s, node, &answer) || sim_chance(s, (uint32_t)s->loss_percent) ||
        !replica_timeline_identify(o, &answer)) {
        p->identify_at = o->sent_at + PROBE_IDENTIFY_AGAIN;
        s->excuses.unidentified |= BIT(node);
    }
}

static void answer_probe(struct sim *s, struct probe *p, int node)
{
    struct probe_result *r = &p->result;
    const usec_t sent_at = r->obs.sent_at;
    sim_pg_observe(s, node, &r->obs);
    r->obs.sent_at = sent_at;
    r->has_peers = r->obs.role == ROLE_PRIMARY;
    r->slots.asked_at = 0;
    if (r->obs.outcome != OBSERVE_OK)
        return;
    identify_replica(s, p, node);
    if (s->other_libc)
        collation_answer_take(
            &p->collations, r->obs.postmaster_start,
            (const char *[]){s->other_libc & BIT(node) ? "2.41" : "2.36", NULL, NULL, "t"});
    if (r->obs.timeline < s->nodes[node].timeline && !r->obs.streaming)
        s->excuses.shown_too_old[node] = r->obs.timeline;
    sim_cond_beat(s, node, p->beat, &r->obs);
    sim_pg_peers(s, node, &r->peers);
    for (int k = 0; s->bug == SIM_BUG_COUNT_ALL && k < r->peers.n; k++)
        r->peers.peers[k].flush_lsn = UINT64_MAX;
    /* As in probe.c, a replica is asked for its slots about once a second. */
    if (!r->has_peers && p->slots_at && sent_at - p->slots_at < 900 * SIM_MS)
        return;
    if (p->brief && p->slots_at && sent_at - p->slots_at < PROBE_BRIEF_EVERY)
        return;
    sim_slots_observe(s, node, &r->slots);
    p->slots_at = r->slots.asked_at = sent_at;
}

static void answer_sample(const struct sim_node *n, struct probe_sample *sample)
{
    sample->role = n->recovery ? ROLE_REPLICA : ROLE_PRIMARY;
    sample->flush_or_replay = n->recovery ? n->replay : n->flush;
    sample->insert_or_receive = n->recovery ? n->receive : n->flush;
}

static void query_arrives(struct sim *s, struct sim_daemon *d, struct sim_probe *p)
{
    const struct sim_node *n = &s->nodes[p->conn.node];
    const bool samples = p->real->state == PROBE_SAMPLING;
    usec_t delay;
    if (n->frozen) {
        push_probe(s, d, p, SIM_EV_PROBE_AT, 20 * SIM_MS);
        return;
    }
    if (n->dead_host || sim_chance(s, (uint32_t)s->reply_loss_percent) ||
        !sim_send(s, p->conn.node, sim_manager_end(d->index), &delay)) {
        push_probe(s, d, p, SIM_EV_PROBE_LATE, USEC_NEVER);
        return;
    }
    if (p->conn.connected && p->conn.peer.server != (int64_t)n->incarnation) {
        p->conn.connected = false;
        fail_probe(p->real, OBSERVE_CLOSED);
    } else if (samples) {
        answer_sample(n, &p->real->sample);
    } else {
        answer_probe(s, p->real, p->conn.node);
        p->timeline = sim_pg_last_timeline(n);
    }
    if (s->stale_max)
        delay += (usec_t)sim_below(s, (uint32_t)s->stale_max);
    push_probe(s, d, p, SIM_EV_PROBE_BACK, delay + (samples ? 0 : PROBE_WORK));
}

/* ---- answers ---- */

static void deliver_answer(struct sim_probe *model, bool timed_out)
{
    struct probe *p = model->real;
    struct pgconn *conn = &model->conn;
    const bool sampled = p->state == PROBE_SAMPLING;
    model->query = 0;
    p->state = PROBE_IDLE;
    if (sampled) {
        conn->connected = conn->connected && !timed_out;
        p->sample.received_at = clock_now(p->clock);
        p->events.on_sample(p->events.arg, conn->connected ? &p->sample : NULL, timed_out);
    } else {
        if (timed_out)
            fail_probe(p, OBSERVE_TIMEOUT);
        conn->connected = p->result.obs.outcome == OBSERVE_OK;
        if (conn->connected)
            sim_current()->process.notes.timeline_at_probe[conn->node] = model->timeline;
        conn->peer.server = p->result.obs.postmaster_start;
        p->control.peer = conn->peer;
        p->result.obs.received_at = clock_now(p->clock);
        p->events.on_result(p->events.arg, &p->result);
    }
    if (p->state != PROBE_IDLE || !p->again)
        return;
    p->again = false;
    __wrap_probe_run(p, p->again_timeout);
}

void sim_probe_server_ended(struct sim *s, int node)
{
    usec_t delay;
    for (int i = 0; i < s->n_daemons; i++)
        if (sim_send(s, node, sim_manager_end(i), &delay))
            sim_push(s, delay,
                     (struct sim_event){.kind = SIM_EV_PROBE_LOST, .daemon = i, .a = node});
}

static void lose_connections(const struct sim *s, struct sim_daemon *d, int node)
{
    const struct err e = {.code = ERR_EOF};
    for (int i = 0; i < SIM_PROBES_MAX && !s->nodes[node].dead_host; i++) {
        struct sim_probe *p = &d->process.probes[i];
        if (!p->conn.connected || p->conn.node != node || p->query ||
            p->conn.peer.server == (int64_t)s->nodes[node].incarnation)
            continue;
        p->conn.connected = false;
        p->real->events.on_lost(p->real->events.arg, &e);
    }
}

static void resolve(struct sim_process *p)
{
    static const struct resolver_answer answer = {.n = 1, .addrs = {SIM_FOUND_ADDRESS}};
    if (!p->resolving)
        return;
    p->resolving = false;
    p->resolver->on_answer(p->resolver->arg, &answer);
}

void sim_probe_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_probe *p = &d->process.probes[ev->a];
    if (ev->kind == SIM_EV_RESOLVED)
        resolve(&d->process);
    else if (ev->kind == SIM_EV_PROBE_LOST)
        lose_connections(s, d, ev->a);
    else if (p->query != ev->id)
        return;
    else if (ev->kind == SIM_EV_PROBE_AT)
        query_arrives(s, d, p);
    else
        /* A daemon that stood still finds the answer or the timeout first. */
        deliver_answer(p, ev->kind == SIM_EV_PROBE_LATE ||
                              (s->now > p->deadline && sim_chance(s, 50)));
}

/* ---- addresses: each node has one, which never changes ---- */

WRAP(resolver_init);
void __wrap_resolver_init(struct resolver *r, uv_loop_t *loop, resolver_cb on_answer, void *arg)
{
    (void)loop;
    *r = (struct resolver){.on_answer = on_answer, .arg = arg};
    sim_current()->process.resolver = r;
}

WRAP(resolver_start);
void __wrap_resolver_start(struct resolver *r, const char *host)
{
    struct sim_daemon *d = sim_current();
    (void)host;
    BUG_ON(r != d->process.resolver);
    d->process.resolving = true;
    sim_push(sim_world, SIM_MS, (struct sim_event){.kind = SIM_EV_RESOLVED, .daemon = d->index});
}

WRAP(resolver_close);
void __wrap_resolver_close(struct resolver *r, void (*on_closed)(void *arg))
{
    sim_current()->process.resolving = false;
    sim_loop_close_later(sim_current(), on_closed, r->arg);
}

WRAP(node_address_init);
void __wrap_node_address_init(struct node_address *a, uv_loop_t *loop, const struct clock *clock,
                              struct probe_target *probes, const struct node_address_events *events)
{
    (void)loop;
    *a = (struct node_address){.clock = clock, .probes = probes, .events = *events};
}

WRAP(node_address_configure);
void __wrap_node_address_configure(struct node_address *a, const struct node_conf *conf,
                                   const char *monitor)
{
    struct probe_target *t = a->probes;
    *t = (struct probe_target){.port = (uint16_t)conf->port, .n_addrs = 1};
    (void)str_copy(t->conninfo, sizeof(t->conninfo), monitor);
    (void)str_copy(t->host, sizeof(t->host), conf->host);
    (void)str_copy(t->addrs[0], sizeof(t->addrs[0]),
                   conf->found_at[0] ? conf->found_at : "10.0.0.1");
    a->observed = *t;
}

WRAP(node_address_observed);
bool __wrap_node_address_observed(struct node_address *a, const struct pgconn_peer *peer,
                                  bool replica)
{
    a->observed.server = peer->server;
    a->answers = true;
    a->replica = replica;
    return true;
}

WRAP(node_address_missed);
void __wrap_node_address_missed(struct node_address *a)
{
    a->answers = false;
}

WRAP(node_address_suspect);
void __wrap_node_address_suspect(struct node_address *a)
{
    (void)a;
}

WRAP(node_address_tick);
void __wrap_node_address_tick(struct node_address *a, usec_t timeout, bool periodic)
{
    (void)a;
    (void)timeout;
    (void)periodic;
}

WRAP(node_address_close);
void __wrap_node_address_close(struct node_address *a)
{
    sim_loop_close_later(sim_current(), a->events.on_closed, a->events.arg);
}

/* ---- the fencing lock ---- */

/* From now on the node takes no action of an earlier leader. */
WRAP(fencing_lock_keep);
void __wrap_fencing_lock_keep(struct fencing_lock *o)
{
    struct sim *s = sim_world;
    const int i = o->target->port - SIM_PORT;
    struct sim_node *n = &s->nodes[i];
    usec_t delay;
    if (n->term < o->term && n->up && !n->frozen && sim_send(s, sim_manager_end(s->who), i, &delay))
        n->term = o->term;
}

WRAP(fencing_lock_claim);
void __wrap_fencing_lock_claim(struct fencing_lock *o, uint32_t term)
{
    o->term = term;
    __wrap_fencing_lock_keep(o);
}

/* ---- the leader's session ---- */

/* A daemon without etcd is alone here, so nobody would see its session. */
WRAP(leader_session_keep);
void __wrap_leader_session_keep(struct leader_session *s, const struct pgconn_target *to,
                                const struct view_node *n, const struct leader_info *self)
{
    (void)s;
    (void)to;
    (void)n;
    (void)self;
}
