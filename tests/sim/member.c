/* A daemon's member status among several. Follows replication/cluster; without a store all of it answers as a single daemon
 * must. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/coordination/assigned.h"
#include "replication/cluster/journal.h"
#include "manager.h"

static void pump(struct sim *s, struct sim_daemon *d);

struct sim_daemon *sim_decider(struct sim *s)
{
    return &s->daemons[s->decider];
}

const struct decide_memory *sim_record(const struct sim *s)
{
    return s->store.on ? &s->store.record : &s->daemons[0].durable;
}

void sim_member_start(struct sim *s, struct sim_daemon *d)
{
    struct sim_member_shell *a = &d->m.member_status;
    struct coord_self self = {.boot = d->m.boot, .name = "t", .address = "here"};
    struct coord_policy p;
    a->write_lease = s->store.on ? 0 : USEC_NEVER;
    if (!s->store.on)
        return;
    self.name[1] = (char)('0' + d->index);
    coord_policy_default(&p);
    coord_init(&a->k, &self, &p);
    sim_files_load(s, d);
    sim_failsafe_start(s, d);
    if (s->bug != SIM_BUG_TRUSTS_BACKUP || s->store.restore != RESTORE_DONE)
        a->k.newest = d->durable_mark;
}

/* ---- the record ---- */

/* What all members share. Epochs are each daemon's own. */
static void record_text(const struct sim_daemon *d, const struct decide_memory *m, char *out,
                        size_t cap)
{
    static struct journal_record r;
    struct err e = {0};
    r.n_drained = 0;
    (void)str_copy(r.cluster, sizeof(r.cluster), d->m.view.cluster);
    r.memory = *m;
    r.memory.epoch = 0;
    for (int i = 0; i < d->m.view.n_nodes; i++)
        if (d->m.view.nodes[i].drained)
            (void)str_copy(r.drained[r.n_drained++], TOPO_NAME_MAX, d->m.view.nodes[i].name);
    BUG_ON(journal_encode(&r, out, cap, &e) < 0);
}

static bool says(const struct coord_state *s, const char *writer, bool holding)
{
    return strcmp(s->writer, writer) == 0 && s->holding == holding;
}

static bool propose(struct sim *s, struct sim_daemon *d, const char *writer, bool holding,
                    const struct decide_memory *m)
{
    static struct coord_state next;
    (void)str_copy(next.writer, sizeof(next.writer), writer);
    next.holding = holding;
    record_text(d, m, next.record, sizeof(next.record));
    const bool done = coord_record(&d->m.member_status.k, &next, sim_manager_now(s, d));
    pump(s, d);
    return done;
}

bool sim_member_recorded(struct sim *s, struct sim_daemon *d, const struct decide_memory *m)
{
    struct coord *k = &d->m.member_status.k;
    if (!s->store.on)
        return true;
    /* An assignment that is under way brings its own record. */
    if (k->wished && !says(&k->wish, k->state.writer, k->state.holding))
        return false;
    return propose(s, d, k->state.writer, k->state.holding, m);
}

/* ---- who is the writer ---- */

static void propose_writer(struct sim *s, struct sim_daemon *d, int writer, bool holding)
{
    static struct decide_memory m;
    struct sim_manager *x = &d->m;
    const struct coord *k = &x->member_status.k;
    const char *name = writer < 0 ? "" : x->view.nodes[writer].name;
    const struct decide_publish what = {
        .writer = writer, .holding = holding, .now = sim_manager_now(s, d)};
    if (k->wished && says(&k->wish, name, holding))
        return;
    m = failover_running(&x->run) ? x->run.memory : x->memory;
    (void)decide_topology(&x->view, &m, &x->topology, &what, &x->scratch);
    decide_remember(&m, &x->scratch);
    (void)propose(s, d, name, holding, &m);
}

void sim_member_assign(struct sim *s, struct sim_daemon *d, int writer, bool holding,
                       uint64_t epoch_min)
{
    struct sim_member_shell *a = &d->m.member_status;
    const struct view_node *w = &d->m.view.nodes[writer < 0 ? 0 : writer];
    const char *name = writer < 0 ? "" : w->name;
    /* Whoever chose it looked some moments ago: only a primary is announced. */
    if (!s->store.on || (writer >= 0 && (!w->seen || w->obs.role != ROLE_PRIMARY)))
        return;
    a->epoch_min = epoch_min;
    (void)str_copy(a->wanted, sizeof(a->wanted), name);
    if (!a->k.state.reign || !says(&a->k.state, name, holding))
        propose_writer(s, d, writer, holding);
}

void sim_member_assigned(const struct sim *s, const struct sim_daemon *d,
                         struct decide_publish *what)
{
    const struct sim_manager *m = &d->m;
    if (!s->store.on)
        return;
    const struct assigned a = {
        .state = &m->member_status.k.state,
        .view = &m->view,
        .memory = &m->memory,
        .last = &m->topology,
        .drained = sim_manager_workers_drained(d, m->topology.epoch),
        .decides = sim_member_authority(s, d) == AUTHORITY_HELD,
        .wanted = m->member_status.wanted,
        .epoch_min = m->member_status.epoch_min,
    };
    assigned_publish(&a, what);
}

void sim_member_hear(struct sim *s, struct sim_daemon *d)
{
    const usec_t there = s->store.on ? coord_heard_at(&d->m.member_status.k) : 0;
    if (s->store.on)
        d->m.view.heard_at = there > d->m.heard_at ? there : d->m.heard_at;
}

bool sim_member_entitled(struct sim *s, int node, uint64_t term)
{
    struct sim_node *n = &s->nodes[node];
    if (term < n->term && s->bug != SIM_BUG_OLD_SESSION)
        return false;
    if (term < n->term)
        sim_check_fail(s, "I1: no node obeys a lower term after a higher",
                       "node %d: %llu after %llu", node, (unsigned long long)term,
                       (unsigned long long)n->term);
    n->term = term;
    return true;
}

/* Has everybody let go of the writer that was before the one that we assigned? Our own workers, too: a snapshot that came before
 * the state may have an epoch that is high enough. */
bool sim_member_all_drained(const struct sim *s, const struct sim_daemon *d)
{
    const struct sim_member_shell *a = &d->m.member_status;
    const struct coord *k = &a->k;
    if (!s->store.on)
        return true;
    if (k->wished || a->reign != k->state.reign || strcmp(a->wanted, k->state.writer) != 0 ||
        !sim_manager_workers_drained(d, a->epoch))
        return false;
    return s->bug == SIM_BUG_EARLY_LIST
               ? sim_bugs_barrier(s, d)
               : coord_barrier(k, k->state.reign, sim_manager_now(s, d), NULL);
}

enum authority sim_member_authority(const struct sim *s, const struct sim_daemon *d)
{
    return s->store.on ? coord_authority(&d->m.member_status.k, sim_manager_now(s, d))
                       : AUTHORITY_HELD;
}

/* ---- what the store shows ---- */

/* own: written by ourselves. Then we know better, but for the writer. */
static void take_record(const struct sim *s, struct sim_daemon *d, bool own)
{
    static struct journal_record r;
    struct sim_manager *m = &d->m;
    struct err e = {0};
    const char *text = m->member_status.k.state.record;
    const uint64_t epoch = m->memory.epoch;
    BUG_ON(journal_decode(text, strlen(text), &r, &e) != 0);
    m->memory = r.memory;
    m->memory.epoch = epoch;
    if (own)
        return;
    m->taken = false;
    for (int i = 0; i < m->view.n_nodes; i++)
        m->view.nodes[i].drained = false;
    for (int i = 0; i < r.n_drained; i++)
        m->view.nodes[view_find(&m->view, r.drained[i])].drained = !s->healed;
}

static void take_state(struct sim *s, struct sim_daemon *d)
{
    struct sim_member_shell *a = &d->m.member_status;
    struct coord *k = &a->k;
    if (a->revision == k->state_revision)
        return;
    const bool anew = a->reign != k->state.reign;
    a->revision = k->state_revision;
    const bool decides = sim_member_authority(s, d) == AUTHORITY_HELD;
    if (anew && decides && assigned_overtakes(&k->state, &d->m.run.memory))
        sim_run_drop(s, d);
    if (k->state.reign && (!decides || (anew && k->state.writer[0])))
        take_record(s, d, decides);
    (void)sim_manager_publish(s, d, TOPO_NO_WRITER, true, 0, 0);
    if (k->state.writer[0] || anew) {
        d->durable = d->m.memory;
        d->durable_mark = k->newest;
    }
    if (anew && k->state.writer[0])
        sim_bugs_list(d);
    if (anew) {
        a->reign = k->state.reign;
        a->epoch = d->m.topology.epoch;
        for (int i = 0; i < s->n_nodes; i++)
            sim_probe(s, d, i);
    }
}

/* As node_claim does it: from now on they take no orders of an earlier decider. */
static void claim_nodes(struct sim *s, const struct sim_daemon *d)
{
    usec_t delay;
    for (int i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].up && !s->nodes[i].frozen &&
            sim_send(s, sim_manager_end(d->index), i, &delay) &&
            s->nodes[i].term < d->m.member_status.k.term)
            s->nodes[i].term = d->m.member_status.k.term;
}

static void set_leader(struct sim *s, struct sim_daemon *d, uint64_t held)
{
    struct sim_member_shell *a = &d->m.member_status;
    const bool has = held != 0;
    a->term = held;
    if (has) {
        if (a->k.term >=
            s->daemons[s->decider].m.member_status.k.term) /* its answer may have been late */
            s->decider = d->index;
        claim_nodes(s, d);
    }
    sim_trace(s, "t%d %s, term %llu", d->index, has ? "decides" : "decides no more",
              (unsigned long long)a->k.term);
    if (!has && s->bug != SIM_BUG_OLD_LEADER_LEASE)
        sim_run_drop(s, d);
    else if (has && a->k.state.reign)
        take_record(s, d, false);
}

static void check_leader_lease(struct sim *s, struct sim_daemon *d)
{
    const uint64_t held = coord_term_held(&d->m.member_status.k, sim_manager_now(s, d));
    if (d->m.member_status.term && d->m.member_status.term != held)
        set_leader(s, d, 0);
    if (d->m.member_status.term != held)
        set_leader(s, d, held);
}

/* ---- questions and answers ---- */

void sim_member_answer(struct sim *s, struct sim_daemon *d, struct register_answer *r)
{
    struct coord *k = &d->m.member_status.k;
    const enum coord_ask asked = k->asked;
    sim_bugs_answer(s, d, r);
    coord_learn(k, r, sim_manager_now(s, d));
    sim_bugs_learned(s, d, asked, r->outcome == REGISTER_DONE);
    check_leader_lease(s, d);
    if (!k->trouble && k->store)
        take_state(s, d);
    sim_run_recorded(s, d);
    sim_member_tick(s, d);
}

static void pump(struct sim *s, struct sim_daemon *d)
{
    static struct register_txn t;
    const uint64_t random = sim_id(s) * UINT64_C(0x9e3779b97f4a7c15);
    if (!coord_next(&d->m.member_status.k, sim_manager_now(s, d), random, &t))
        return;
    sim_bugs_ask(s, d, &t);
    sim_store_ask(s, d, &t);
}

void sim_member_bell(struct sim *s, struct sim_daemon *d, bool of_state)
{
    sim_bugs_bell(s, d, of_state);
    coord_ring(&d->m.member_status.k);
    pump(s, d);
}

static void watch_lag(struct sim *s, struct sim_daemon *d)
{
    struct sim_manager *m = &d->m;
    const bool bounded = m->topology.version && s->decide.mode != FAILOVER_FOLLOW;
    const int w = view_find(&m->view, m->memory.writer);
    const lsn_t reported = coord_reported_lsn(&m->member_status.k, &m->memory);
    coord_watch_lag(&m->member_status.k, &m->view, bounded ? m->topology.writer : TOPO_NO_WRITER,
                    s->decide.failover_max_lag, sim_manager_now(s, d));
    if (m->member_status.term && w >= 0 && m->view.nodes[w].health.verdict != HEALTH_OK &&
        !failover_running(&m->run) && reported > m->memory.writer_lsn)
        m->memory.writer_lsn = reported;
}

void sim_member_tick(struct sim *s, struct sim_daemon *d)
{
    struct sim_member_shell *a = &d->m.member_status;
    if (!s->store.on)
        return;
    sim_files_tick(s, d);
    check_leader_lease(s, d);
    watch_lag(s, d);
    coord_heard(&a->k, d->m.heard_at);
    const bool drained = a->reign == a->k.state.reign && sim_manager_workers_drained(d, a->epoch);
    if (drained)
        coord_drained(&a->k, a->k.state.reign);
    /* A write lease is good for whatever writer the workers still use. Quorum mode has none, and a silent member is not waited for. */
    if (a->revision == a->k.state_revision && (drained || coord_counted(&a->k)))
        coord_follow(&a->k);
    a->write_lease = coord_write_lease(&a->k);
    sim_failsafe_tick(s, d);
    pump(s, d);
    sim_manager_drained(s, d);
}
