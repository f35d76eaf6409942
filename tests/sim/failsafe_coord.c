/* Failsafe mode: the daemons' sessions on the primary, their files, and outages of the store that aim at it. Follows
 * replication/cluster/cluster_failsafe.c. A session that its daemon has left stays on the node, as after the loss of a host. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "manager.h"

#define TIMEOUT (2 * SIM_SEC)
/* From the loss of the store, or a change of the roster, until every daemon has its lease. */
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
    const uint32_t kind = s->bug == SIM_BUG_REVOKED_CONFIRMS ? 99 : drawn;
    for (int i = 0; i < s->n_daemons; i++)
        s->store.failsafe[i].on =
            kind >= 25 && (kind >= 30 || i > 0) && s->decide.mode != FAILOVER_FOLLOW;
    s->store.outage = kind < 45 ? OUTAGE_NONE : (enum sim_outage)(1 + prng_below(&prng, 3));
    s->store.outage_at = (3000 + (usec_t)prng_below(&prng, 9000)) * SIM_MS;
    s->store.spared = (int)prng_below(&prng, (uint32_t)s->n_daemons);
    if (s->bug == SIM_BUG_REVOKED_CONFIRMS || (!s->bug && kind >= 30 && kind < 37))
        s->store.outage = OUTAGE_REVOKED;
    else if (!s->bug && kind >= 37 && kind < 45)
        s->store.outage = OUTAGE_REPLACED;
}

void sim_failsafe_replace(struct sim *s, struct sim_daemon *d)
{
    sim_faults_crash(s, d);
    s->store.failsafe[d->index].file = (struct failsafe_record){0};
    d->durable = (struct decide_memory){0};
    d->durable_mark = (struct coord_mark){0};
    memset(&d->seen, 0, sizeof(d->seen));
}

/* The operator deletes the roster only if there is no primary on which a new daemon could revoke it. */
static bool needs_operator(const struct sim *s)
{
    const int w = view_find(&s->names, s->store.state.writer);
    if (!s->healed || s->store.outage != OUTAGE_REPLACED)
        return false;
    if (w < 0 || !s->nodes[w].up || s->nodes[w].recovery)
        return true;
    for (int i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].timeline > s->nodes[w].timeline)
            return true;
    return false;
}

void sim_failsafe_save(struct sim *s, struct sim_daemon *d)
{
    struct coord *k = &d->m.member_status.k;
    if (!k->failsafe.unsaved)
        return;
    s->store.failsafe[d->index].file = k->failsafe.record;
    failsafe_saved(k);
}

void sim_failsafe_start(struct sim *s, struct sim_daemon *d)
{
    struct sim_failsafe *f = &s->store.failsafe[d->index];
    struct coord *k = &d->m.member_status.k;
    f->session = 0;
    k->policy.failsafe = f->on;
    if (!f->file.id)
        f->file.id = d->m.boot;
    failsafe_recall(k, &f->file, true, sim_manager_now(s, d));
}

void sim_failsafe_tick(struct sim *s, struct sim_daemon *d)
{
    struct sim_failsafe *f = &s->store.failsafe[d->index];
    struct coord *k = &d->m.member_status.k;
    const usec_t now = sim_manager_now(s, d);
    const int node = failsafe_node(k, &d->m.view, &d->m.memory, now);
    const enum failsafe_state state = failsafe_state_of(k, now);
    usec_t delay;
    sim_failsafe_save(s, d);
    if (state < FAILSAFE_READY || state == FAILSAFE_EXCLUDED || coord_difference(k) || k->risk ||
        d->m.topology.writer < 0)
        s->store.unready_at = s->now;
    if (state == FAILSAFE_EXCLUDED && needs_operator(s))
        k->failsafe.released = k->failsafe.roster.mark;
    if (node != f->node || (f->request && now - k->failsafe.message_at > TIMEOUT))
        f->session = 0;
    if (!f->session) {
        f->request = 0;
        f->node = node;
        f->session = node < 0 ? 0 : sim_id(s);
    }
    if (node < 0 || f->request)
        return;
    if (failsafe_message(k, now, f->message)) {
        f->mark = k->failsafe.record.roster.mark;
        sim_bugs_promised(s, d);
    } else if (failsafe_revoke(k, now)) {
        f->mark = k->failsafe.revoking.mark;
        f->message[0] = '\0';
    } else {
        return;
    }
    f->request = sim_id(s);
    if (sim_send(s, sim_manager_end(d->index), node, &delay))
        sim_push(s, delay,
                 (struct sim_event){.kind = SIM_EV_POST_AT, .daemon = d->index, .id = f->request});
}

static bool is_revoked(const struct sim_store *t, const struct sim_failsafe *f)
{
    for (int i = 0; i < t->n_revoked; i++)
        if (t->revoked[i].node == f->node && t->revoked[i].mark == f->mark)
            return true;
    return false;
}

/* Returns false while other daemons send messages. */
static bool revoke_roster(struct sim *s, int daemon)
{
    struct sim_store *t = &s->store;
    const struct sim_failsafe *f = &t->failsafe[daemon];
    if (is_revoked(t, f))
        return true;
    for (int i = 0; i < s->n_daemons; i++) {
        const struct sim_message *p = &t->failsafe[i].shown;
        if (p->pid && p->node == f->node && p->inc == s->nodes[f->node].incarnation &&
            s->now - p->at < coord_patience(&s->daemons[daemon].m.member_status.k))
            return false;
    }
    BUG_ON(t->n_revoked == SIM_REVOKED_MAX);
    sim_trace(s, "t%d revokes the roster on node %d", daemon, f->node);
    t->revoked[t->n_revoked].node = f->node;
    t->revoked[t->n_revoked++].mark = f->mark;
    return true;
}

/* Returns false if the roster is revoked. */
static bool exchange_messages(struct sim *s, int daemon)
{
    struct sim_failsafe *f = &s->store.failsafe[daemon];
    const struct sim_node *n = &s->nodes[f->node];
    if (is_revoked(&s->store, f) && s->bug != SIM_BUG_REVOKED_CONFIRMS)
        return false;
    f->shown = (struct sim_message){
        .node = f->node, .inc = n->incarnation, .pid = (int)f->session, .at = s->now};
    (void)str_copy(f->shown.text, sizeof(f->shown.text), f->message);
    f->answer.lsn = n->flush;
    f->answer.n_rows = 0;
    for (int i = 0; i < s->n_daemons; i++) {
        const struct sim_message *p = &s->store.failsafe[i].shown;
        if (i == daemon || !p->pid || p->node != f->node || p->inc != n->incarnation)
            continue;
        f->answer.rows[f->answer.n_rows].pid = p->pid;
        (void)str_copy(f->answer.rows[f->answer.n_rows++].message, FAILSAFE_MESSAGE_MAX, p->text);
    }
    return true;
}

static void request_arrives(struct sim *s, const struct sim_event *ev)
{
    const struct sim_failsafe *f = &s->store.failsafe[ev->daemon];
    const struct sim_node *n = &s->nodes[f->node];
    struct sim_event back = *ev;
    usec_t delay;
    if (!n->up || n->frozen || n->dead_host || n->recovery)
        return;
    back.a = f->message[0] ? exchange_messages(s, ev->daemon) : revoke_roster(s, ev->daemon);
    back.kind = SIM_EV_POST_BACK;
    if (sim_send(s, f->node, sim_manager_end(ev->daemon), &delay))
        sim_push(s, delay, back);
}

void sim_failsafe_event(struct sim *s, const struct sim_event *ev)
{
    struct sim_daemon *d = &s->daemons[ev->daemon];
    struct sim_failsafe *f = &s->store.failsafe[ev->daemon];
    if (!f->session || f->request != ev->id)
        return;
    if (ev->kind == SIM_EV_POST_AT) {
        request_arrives(s, ev);
    } else if (d->m.alive) {
        f->request = 0;
        if (ev->a && f->message[0]) {
            failsafe_learn(&d->m.member_status.k, &f->answer, &d->m.memory, sim_manager_now(s, d));
            sim_bugs_confirmed(s, d);
        } else if (ev->a) {
            failsafe_revoked(&d->m.member_status.k);
        }
        sim_member_tick(s, d);
    }
}

/* I9. With nothing else wrong, all daemons reach the primary. */
void sim_failsafe_check_refused(struct sim *s, const struct sim_daemon *d)
{
    const struct sim_store *t = &s->store;
    if (s->store_only && t->lost && s->now - t->lost_at > SETTLE &&
        s->now - t->unready_at > SETTLE && !sim_proxy_has_write_lease(s, d))
        sim_check_fail(s, "I9: in failsafe mode a lost store refuses no write",
                       "t%d has no write lease", d->index);
}
