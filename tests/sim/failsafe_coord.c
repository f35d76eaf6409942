/* Failsafe mode: the daemons' sessions on the primary, behind pg/pgconn.h, and outages of etcd that aim at it. A session that
 * its daemon has left stays on the node, as after the loss of a host. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sim.h"

/* From the loss of etcd, or a change of the roster, until every daemon has its lease. */
#define SETTLE (3 * SIM_SEC)

/* By a generator of its own. Some runs are without the mode, and in some one daemon refuses it. */
void sim_failsafe_init(struct sim *s)
{
    struct prng prng;
    prng_init(&prng, s->seed ^ UINT64_C(0x6661696c73616665));
    /* The mode is a second guard against these bugs, and would hide them in most runs. */
    const bool hides = s->bug == SIM_BUG_GONE_IS_DRAINED || s->bug == SIM_BUG_TIMEOUT_IS_NO ||
                       s->bug == SIM_BUG_NO_SECOND_LOOK;
    const uint32_t drawn = hides ? 0 : prng_below(&prng, 100);
    const bool needs = s->bug == SIM_BUG_REVOKED_CONFIRMS || s->bug == SIM_BUG_STALE_POST;
    const uint32_t kind = needs ? 99 : drawn;
    for (int i = 0; i < s->n_daemons; i++)
        s->store.failsafe[i].on = kind >= 25 && (kind >= 30 || i > 0) && s->mode != FAILOVER_FOLLOW;
    s->store.outage = kind < 45 ? OUTAGE_NONE : (enum sim_outage)(1 + prng_below(&prng, 3));
    s->store.outage_at = (3000 + (usec_t)prng_below(&prng, 9000)) * SIM_MS;
    s->store.spared = (int)prng_below(&prng, (uint32_t)s->n_daemons);
    if (s->bug == SIM_BUG_REVOKED_CONFIRMS || (!s->bug && kind >= 30 && kind < 37))
        s->store.outage = OUTAGE_REVOKED;
    else if (s->bug == SIM_BUG_STALE_POST)
        s->store.outage = OUTAGE_OTHERS;
    else if (!s->bug && kind >= 37 && kind < 45)
        s->store.outage = OUTAGE_REPLACED;
}

void sim_failsafe_replace(struct sim *s, struct sim_daemon *d)
{
    sim_faults_crash(s, d);
    memset(&d->disk, 0, sizeof(d->disk));
    memset(&d->seen, 0, sizeof(d->seen));
    s->sites.informed &= ~BIT(d->index);
}

/* The operator deletes the roster only if there is no primary on which a new daemon could revoke it. */
static bool needs_operator(const struct sim *s)
{
    const int w = view_find(&s->names, s->store.state.primary);
    if (!s->healed || s->store.outage != OUTAGE_REPLACED)
        return false;
    if (w < 0 || !s->nodes[w].up || s->nodes[w].recovery || s->history.tampered)
        return true;
    for (int i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].timeline > s->nodes[w].timeline)
            return true;
    return false;
}

/* A change of the roster lasts until every daemon has had an answer from etcd. */
static bool rosters_differ(const struct sim *s, const struct coord *k)
{
    for (int i = 0; i < s->n_daemons; i++)
        if (s->daemons[i].cluster->coord->failsafe.roster.mark != k->failsafe.roster.mark)
            return true;
    return false;
}

void sim_failsafe_tick(struct sim *s, struct sim_daemon *d)
{
    struct coord *k = d->cluster->coord;
    if (!d->alive || d->stopped)
        return;
    const enum failsafe_state state = failsafe_state_of(k, sim_daemon_now(s, d));
    if (state < FAILSAFE_READY || state == FAILSAFE_EXCLUDED || coord_difference(k) || k->risk ||
        d->cluster->topo.writer < 0 || rosters_differ(s, k))
        s->store.unready_at = s->now;
    if (state == FAILSAFE_EXCLUDED && needs_operator(s))
        k->failsafe.released = k->failsafe.roster.mark;
}

/* ---- the session, of which a daemon has one ---- */

static struct sim_failsafe *session_of(const struct pgconn *c)
{
    struct sim_failsafe *f = &sim_world->store.failsafe[sim_world->who];
    BUG_ON(c != &f->conn);
    return f;
}

static void send_request(struct sim_failsafe *f, usec_t timeout)
{
    struct sim *s = sim_world;
    struct sim_event ev = {.kind = SIM_EV_MESSAGE_LATE, .daemon = s->who, .id = sim_id(s)};
    usec_t delay;
    f->request = ev.id;
    sim_push(s, timeout, ev);
    ev.kind = SIM_EV_MESSAGE_AT;
    if (sim_send(s, sim_manager_end(s->who), f->conn.node, &delay))
        sim_push(s, delay, ev);
}

WRAP(pgconn_new);
struct pgconn *__wrap_pgconn_new(uv_loop_t *loop, pgconn_lost_cb on_lost,
                                 pgconn_notify_cb on_notify, void *arg)
{
    struct sim_failsafe *f = &sim_world->store.failsafe[sim_world->who];
    (void)loop;
    (void)on_lost;
    (void)on_notify;
    (void)arg;
    f->session = sim_id(sim_world);
    f->conn = (struct pgconn){0};
    return &f->conn;
}

WRAP(pgconn_connect);
void __wrap_pgconn_connect(struct pgconn *c, const struct pgconn_target *t, usec_t timeout,
                           pgconn_connect_cb cb, void *arg)
{
    struct sim_failsafe *f = session_of(c);
    c->node = t->port - SIM_PORT;
    c->peer.server = t->server;
    f->on_connected = cb;
    f->arg = arg;
    send_request(f, timeout);
}

WRAP(pgconn_query);
void __wrap_pgconn_query(struct pgconn *c, const struct pgconn_query *q, pgconn_query_cb cb,
                         void *arg)
{
    struct sim_failsafe *f = session_of(c);
    BUG_ON(q->n_params != 2);
    f->mark = strtoull(q->params[0], NULL, 10);
    (void)str_copy(f->message, sizeof(f->message), strstr(q->sql, "lo_create") ? "" : q->params[1]);
    f->on_answer = cb;
    f->arg = arg;
    send_request(f, q->timeout);
}

WRAP(pgconn_usable);
bool __wrap_pgconn_usable(const struct pgconn *c)
{
    return c->connected && !session_of(c)->request;
}

WRAP(pgconn_peer);
const struct pgconn_peer *__wrap_pgconn_peer(const struct pgconn *c)
{
    return &c->peer;
}

WRAP(pgconn_close);
void __wrap_pgconn_close(struct pgconn *c)
{
    session_of(c)->request = 0;
}

WRAP(pgresult_rows);
int __wrap_pgresult_rows(const struct pgresult *r)
{
    return r->n_rows;
}

WRAP(pgresult_text);
const char *__wrap_pgresult_text(const struct pgresult *r, int row, int col)
{
    return r->texts[row][col][0] ? r->texts[row][col] : NULL;
}

/* ---- at the node ---- */

static bool is_revoked(const struct sim_etcd *t, const struct sim_failsafe *f)
{
    for (int i = 0; i < t->n_revoked; i++)
        if (t->revoked[i].node == f->conn.node && t->revoked[i].mark == f->mark)
            return true;
    return false;
}

/* Returns false while other daemons send messages. */
static bool revoke_roster(struct sim *s, int daemon)
{
    struct sim_etcd *t = &s->store;
    const struct sim_failsafe *f = &t->failsafe[daemon];
    if (is_revoked(t, f))
        return true;
    for (int i = 0; i < s->n_daemons; i++) {
        const struct sim_message *p = &t->failsafe[i].shown;
        if (p->pid && p->node == f->conn.node && p->inc == s->nodes[f->conn.node].incarnation &&
            s->now - p->at < coord_lease_ttl(s->daemons[daemon].cluster->coord))
            return false;
    }
    BUG_ON(t->n_revoked == SIM_REVOKED_MAX);
    sim_trace(s, "t%d revokes the roster on node %d", daemon, f->conn.node);
    t->revoked[t->n_revoked].node = f->conn.node;
    t->revoked[t->n_revoked++].mark = f->mark;
    return true;
}

/* The answer has no row if the roster is revoked, and one without a session if no other is there. */
static void exchange_messages(struct sim *s, int daemon)
{
    struct sim_failsafe *f = &s->store.failsafe[daemon];
    const struct sim_node *n = &s->nodes[f->conn.node];
    int rows = 0;
    if (is_revoked(&s->store, f) && s->bug != SIM_BUG_REVOKED_CONFIRMS)
        return;
    f->shown = (struct sim_message){
        .node = f->conn.node, .inc = n->incarnation, .pid = (int)f->session, .at = s->now};
    (void)str_copy(f->shown.text, sizeof(f->shown.text), f->message);
    for (int i = 0; i < s->n_daemons; i++) {
        const struct sim_message *p = &s->store.failsafe[i].shown;
        if (i == daemon || !p->pid || p->node != f->conn.node || p->inc != n->incarnation)
            continue;
        (void)snprintf(f->answer.texts[rows][1], FAILSAFE_MESSAGE_MAX, "%d", p->pid);
        (void)str_copy(f->answer.texts[rows++][2], FAILSAFE_MESSAGE_MAX, p->text);
    }
    f->answer.n_rows = rows ? rows : 1;
    for (int i = 0; i < f->answer.n_rows; i++)
        (void)lsn_text(n->flush, f->answer.texts[i][0]);
}

static void run_query(struct sim *s, int daemon)
{
    struct sim_failsafe *f = &s->store.failsafe[daemon];
    f->answer = (struct pgresult){0};
    if (f->message[0]) {
        exchange_messages(s, daemon);
        return;
    }
    f->answer.n_rows = 1;
    if (revoke_roster(s, daemon))
        (void)snprintf(f->answer.texts[0][0], FAILSAFE_MESSAGE_MAX, "%llu",
                       (unsigned long long)f->mark);
}

static void request_arrives(struct sim *s, const struct sim_event *ev)
{
    const struct pgconn *c = &s->store.failsafe[ev->daemon].conn;
    const struct sim_node *n = &s->nodes[c->node];
    struct sim_event back = *ev;
    usec_t delay;
    if (n->frozen || n->dead_host)
        return;
    back.kind = SIM_EV_MESSAGE_BACK;
    back.a = n->up && !n->starting && !n->recovery && c->peer.server == (int64_t)n->incarnation;
    if (back.a && c->connected)
        run_query(s, ev->daemon);
    if (sim_send(s, c->node, sim_manager_end(ev->daemon), &delay))
        sim_push(s, delay, back);
}

/* ev->a says that the request has succeeded. */
void sim_failsafe_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_failsafe *f = &s->store.failsafe[d->index];
    struct err e = {0};
    if (!d->alive || f->request != ev->id)
        return;
    if (ev->kind == SIM_EV_MESSAGE_AT) {
        request_arrives(s, ev);
        return;
    }
    const bool queried = f->conn.connected;
    const enum pgconn_fail fail = ev->a ? PGCONN_OK : PGCONN_CLOSED;
    f->request = 0;
    f->conn.connected = ev->a;
    if (fail)
        err_set(&e, ERR_EOF, "the connection has failed");
    if (queried)
        f->on_answer(f->arg, fail ? NULL : &f->answer, &e, fail);
    else
        f->on_connected(f->arg, &e, fail);
}

/* I9. With nothing else wrong, all daemons reach the primary. */
void sim_failsafe_check_refused(struct sim *s, const struct sim_daemon *d)
{
    const struct sim_etcd *t = &s->store;
    if (s->store_only && t->lost && s->now - t->lost_at > SETTLE &&
        s->now - t->unready_at > SETTLE && !sim_proxy_has_write_lease(s, d))
        sim_check_fail(s, "I9: in failsafe mode a lost store refuses no write",
                       "t%d has no write lease", d->index);
}
