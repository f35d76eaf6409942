/* Invariants after every event, and what must be true some time after all faults have ended. */
#include <stdarg.h>
#include <string.h>

#include "sim.h"

#define STATE_TIME_MAX \
    (45 * SIM_SEC) /* longest deadline of a state is 20 s of the manager's time, TILT stops it */

void sim_check_fail(struct sim *s, const char *invariant, const char *fmt, ...)
{
    va_list ap;
    if (s->check.broken)
        return;
    s->check.broken = invariant;
    va_start(ap, fmt);
    (void)vsnprintf(s->check.detail, sizeof(s->check.detail), fmt, ap);
    va_end(ap);
    sim_trace(s, "BROKEN: %s: %s", invariant, s->check.detail);
}

/* Every write that any server acknowledged to anybody, through us or past us. */
static void has_all(struct sim *s, int node, const char *invariant)
{
    for (uint32_t b = 1; b <= s->branches; b++) {
        const lsn_t lacks = sim_excuse_lacking(s, node, b);
        if (lacks)
            sim_check_fail(s, invariant, "node %d lacks branch %u lsn %llu", node, b,
                           (unsigned long long)lacks);
    }
}

static int holders(const struct sim *s, const struct quorum_config *c, uint32_t branch, lsn_t lsn)
{
    const uint64_t members = quorum_members(c, &s->names);
    int n = 0;
    for (int i = 0; i < s->n_nodes; i++)
        n += (members & BIT(i)) && sim_pg_has(&s->nodes[i], branch, lsn);
    return n;
}

/* I1: what was acknowledged is on k members of a configuration that the journal knows, so that revoking by the journal
 * leaves somebody who has it. */
static void check_held(struct sim *s, const struct quorum_record *r, uint32_t branch, lsn_t lsn)
{
    for (int i = 0; i < r->n; i++)
        if (r->c[i].k == 0 || holders(s, &r->c[i], branch, lsn) >= r->c[i].k)
            return;
    if (r->n && !sim_excuses_lacks_copy(s, branch, lsn))
        sim_check_fail(s, "I1: an acknowledged write is on a quorum that the journal knows",
                       "branch %u lsn %llu", branch, (unsigned long long)lsn);
}

void sim_check_quorum(struct sim *s)
{
    const struct decide_memory *m = sim_record(s);
    const int writer = view_find(&s->names, m->writer);
    if (writer < 0)
        return;
    const uint32_t branch = s->nodes[writer].branch;
    if (s->history.tampered)
        sim_excuses_quorum_changed(s, writer);
    if (branch < SIM_BRANCHES_MAX && s->check.served[branch])
        check_held(s, &m->quorum, branch, s->check.served[branch]);
}

void sim_check_give_up(struct sim *s, int node)
{
    sim_excuse_by_command(s, node);
    s->check.acked_lsn = 0;
    s->n_told = 0;
}

void sim_check_promoted(struct sim *s, int node)
{
    if (s->quorum.k && !s->nodes[node].sync.k && !(s->by_hand & BIT(node)) &&
        !sim_sites_is_small(s, node))
        sim_check_fail(s, "I5: a node is promoted with its new quorum in force", "node %d", node);
}

void sim_check_served(struct sim *s, int node, uint32_t branch, lsn_t lsn)
{
    if (!s->quorum.k || branch >= SIM_BRANCHES_MAX || (s->sites.abandoned & BIT(node)))
        return;
    if (sim_excuse_old_primary(s, node, branch, lsn))
        return;
    const struct decide_memory *m = sim_record(s);
    has_all(s, node, "a server that acknowledges has all that was acknowledged before");
    sim_excuses_served(s, node, branch, lsn);
    const char *name = s->names.nodes[node].name;
    const struct quorum_record *r = !strcmp(name, m->writer)   ? &m->quorum
                                    : !strcmp(name, m->target) ? &m->plan
                                                               : NULL;
    if (r) {
        check_held(s, r, branch, lsn);
        sim_layout_check_served(s, r, node, lsn);
    }
}

/* t: with this writer first, in epoch (among several: reign) `at`. */
void sim_check_announced(struct sim *s, struct sim_daemon *d, int writer, uint64_t at)
{
    struct sim_check *c = &s->check;
    const struct sim_node *n = &s->nodes[writer];
    sim_sites_check_announced(s, writer);
    if (c->forced & BIT(writer))
        sim_check_give_up(s, writer);
    c->forced &= ~BIT(writer);
    if (writer != c->newest_writer && c->acked_lsn &&
        !sim_pg_has(n, c->acked_branch, c->acked_lsn) &&
        !sim_excuses_lacks_copy(s, c->acked_branch, c->acked_lsn) &&
        !sim_excuses_same_timeline(s, writer, c->acked_branch)) {
        c->lost_writes++;
        if (s->quorum.k)
            sim_check_fail(s, "quorum mode loses no acknowledged write",
                           "branch %u lsn %llu is not on node %d", c->acked_branch,
                           (unsigned long long)c->acked_lsn, writer);
        if (c->pure_switchover && failover_running(&d->cluster->failover))
            sim_check_fail(s, "a switchover loses no acknowledged write",
                           "branch %u lsn %llu is not on node %d", c->acked_branch,
                           (unsigned long long)c->acked_lsn, writer);
    }
    if (writer != c->newest_writer)
        sim_tx_check(s, writer);
    /* A snapshot has just made it a replica again, which takes no write. */
    if (writer != c->newest_writer && s->history.tampered && n->recovery)
        s->excuses.counts[EXCUSE_CHANGED_TARGET]++;
    else if (writer != c->newest_writer && s->quorum.k)
        has_all(s, writer, "what is announced has every acknowledged write");
    if (writer != c->newest_writer)
        c->acked_lsn = 0;
    s->history.reattached = 0;
    c->newest_writer = writer;
    c->newest_writer_at = at;
}

/* What the manager knows of a node is still so: what happened a moment ago it cannot know. */
static bool seen_as_is(const struct sim *s, const struct sim_daemon *d, int i)
{
    const struct sim_node *n = &s->nodes[i];
    const struct observation *o = &d->cluster->view.nodes[i].obs;
    return n->recovery == (o->role == ROLE_REPLICA) &&
           sim_pg_last_timeline(n) == d->process.notes.timeline_at_probe[i] &&
           o->postmaster_start == (int64_t)n->incarnation;
}

/* Returns the branch in which the node's WAL up to `lsn` ends. A replica knows of a branch before its replay has passed the fork. */
static uint32_t branch_at(const struct sim_node *n, lsn_t lsn)
{
    for (int k = 0; k < n->n_forks; k++)
        if (lsn <= n->forks[k].end)
            return n->forks[k].branch;
    return n->branch;
}

void sim_check_publish(struct sim *s, struct sim_daemon *d, const struct topology *t)
{
    struct sim_seen *c = &d->seen;
    struct err e = {0};
    if (topology_check(t, &e))
        sim_check_fail(s, "snapshots are valid", "%s", e.text);
    if (t->epoch < c->epoch || t->version <= c->version)
        sim_check_fail(s, "epoch and version never go back", "epoch %llu after %llu",
                       (unsigned long long)t->epoch, (unsigned long long)c->epoch);
    if (t->epoch > d->disk.written.epoch)
        sim_check_fail(s, "an epoch is journaled before it is published",
                       "epoch %llu, journal %llu", (unsigned long long)t->epoch,
                       (unsigned long long)d->disk.written.epoch);
    c->epoch = t->epoch;
    c->version = t->version;
    if (t->epoch < SIM_EPOCHS_MAX) {
        int *writer = &c->epoch_writer[t->epoch];
        if (*writer && *writer != t->writer + 2)
            sim_check_fail(s, "one writer assignment in an epoch", "epoch %llu has %d and %d",
                           (unsigned long long)t->epoch, *writer - 2, t->writer);
        *writer = t->writer + 2;
    }
    for (int i = 0; i < t->n_nodes; i++)
        if (i != t->writer && t->nodes[i].role == ROLE_PRIMARY && t->nodes[i].unreadable == READ_OK)
            sim_check_fail(s, "never two primaries that serve", "node %d beside %d", i, t->writer);
    sim_sites_check_publish(s, d, t);
    if (t->writer < 0 || sim_sites_is_outdated(s, d))
        return;
    if (!s->store.on)
        sim_check_announced(s, d, t->writer, t->epoch);
    /* The writer's disk may have been replaced unseen, by a new copy or a snapshot. That copy may be a primary again. */
    const struct sim_node *w = &s->nodes[t->writer];
    if (seen_as_is(s, d, t->writer)) {
        c->boot = d->boot;
        c->branch = w->branch;
        c->lsn = t->nodes[t->writer].replay_lsn;
    }
    if ((w->recovery || w->timeline > t->timeline || s->history.tampered) &&
        !seen_as_is(s, d, t->writer))
        return;
    for (int i = 0; i < t->n_nodes; i++)
        if (i != t->writer && t->nodes[i].unreadable == READ_OK && seen_as_is(s, d, i) &&
            (s->nodes[i].spliced ||
             !sim_pg_has(w, branch_at(&s->nodes[i], s->nodes[i].replay), s->nodes[i].replay)) &&
            !sim_excuse_read(s, d, i, t->writer))
            sim_check_fail(s, "I8: a node that left the lineage serves nothing",
                           "node %d beside %d", i, t->writer);
}

bool sim_check_detached(const struct sim *s, const struct sim_daemon *d, int i)
{
    const struct sim_node *n = &s->nodes[i];
    const struct failover *f = &d->cluster->failover;
    const bool fetches =
        failover_running(f) && f->fetch != FETCH_NOT_TRIED && n->upstream != f->old_writer;
    /* Who was promoted already, and is not known to be, confirms nothing to the old writer either. */
    return fetches || (!n->streaming && (n->upstream < 0 || !n->recovery));
}

/* I2: in truth, not only as far as the manager was told. */
static void check_revoked(struct sim *s, struct sim_daemon *d)
{
    const struct quorum_record *r = &d->cluster->failover.memory.quorum;
    uint64_t revoked = 0, undone_unseen = 0;
    for (int i = 0; i < s->n_nodes; i++)
        if (sim_check_detached(s, d, i))
            revoked |= BIT(i);
        else if (!seen_as_is(s, d, i))
            undone_unseen |= s->history.reattached & BIT(i);
    if (quorum_revoked(r, &d->cluster->view, revoked))
        return;
    /* A site of one node has no quorum, and its move relies on the primary's stop. */
    const int old = d->cluster->failover.old_writer;
    if (old >= 0 && sim_sites_is_small(s, old) && s->nodes[old].recovery)
        return;
    if (quorum_revoked(r, &d->cluster->view, revoked | undone_unseen))
        s->excuses.counts[EXCUSE_UNDONE_DETACHMENT]++;
    else
        sim_check_fail(s, "I2: a quorum is revoked before a node is promoted", "revoked %llx",
                       (unsigned long long)revoked);
}

static void check_bound(struct sim *s, const struct sim_daemon *d, int node)
{
    const struct sim_seen *seen = &d->seen;
    const uint64_t allowed = d->cluster->policy.failover.failover_max_lag;
    const struct sim_node *old = &s->nodes[d->cluster->failover.old_writer];
    if (seen->boot != d->boot || seen->lsn <= allowed || seen->branch != old->branch ||
        sim_pg_has(&s->nodes[node], branch_at(old, seen->lsn - allowed), seen->lsn - allowed) ||
        sim_excuses_same_timeline(s, node, seen->branch))
        return;
    /* Such a replica also reports WAL that it has received on top of its own, and cannot replay. */
    const struct view_node *n = &d->cluster->view.nodes[node];
    if (n->history == HISTORY_UNCOMPARED && s->history.tampered &&
        (s->nodes[node].flush >= seen->lsn || n->obs.receive_lsn >= seen->lsn))
        s->excuses.counts[EXCUSE_UNCOMPARED_TARGET]++;
    else
        sim_check_fail(s, "a failover loses at most failover_max_lag of what was seen",
                       "node %d has %llu of %llu", node, (unsigned long long)s->nodes[node].flush,
                       (unsigned long long)seen->lsn);
}

static void check_most_advanced(struct sim *s, const struct sim_daemon *d, int node)
{
    const struct sim_node *target = &s->nodes[node];
    for (int i = 0; i < s->n_nodes && !target->misled; i++) {
        const struct sim_node *n = &s->nodes[i];
        const struct observation *seen = &d->cluster->view.nodes[i].obs;
        if (d->cluster->failover.candidates.reason[i] != CANDIDATE_OK || n->upstream >= 0 ||
            !n->recovery || n->branch != target->branch || n->flush <= target->flush)
            continue;
        /* A restarted replica does not show the WAL on its disk before it has replayed that. */
        if (seen->unread_wal && seen->replay_paused)
            s->excuses.counts[EXCUSE_PAUSED_CANDIDATE]++;
        else if (d->process.notes.awaited_in_vain[i] > d->cluster->failover.started_at)
            s->excuses.counts[EXCUSE_REPLAYING_CANDIDATE]++;
        else
            sim_check_fail(s, "the most advanced candidate is promoted",
                           "node %d has %llu, node %d has %llu", i, (unsigned long long)n->flush,
                           node, (unsigned long long)target->flush);
    }
}

static void check_promote(struct sim *s, struct sim_daemon *d, int node)
{
    const struct failover *f = &d->cluster->failover;
    for (int w = 0; w < SIM_WORKERS; w++)
        if (d->workers[w].drained < f->hold_epoch || d->workers[w].writer >= 0)
            sim_check_fail(s, "promote only after the barrier", "worker %d drained %llu of %llu", w,
                           (unsigned long long)d->workers[w].drained,
                           (unsigned long long)f->hold_epoch);
    const struct decide_memory *m = sim_record(s);
    if (m->step != FAILOVER_PROMOTING || strcmp(m->target, s->names.nodes[node].name) != 0 ||
        d->disk.written.epoch < f->hold_epoch)
        sim_check_fail(s, "promote only after the journal", "journal has step %d target %s",
                       m->step, m->target);
    sim_check_others(s, d);
    sim_hold_check_change(s, d, node, "promotion");
    sim_stop_check_promote(s, d, node);
    /* The order reaches only the postmaster that was probed. */
    if (s->history.tampered && !seen_as_is(s, d, node)) {
        s->excuses.counts[EXCUSE_CHANGED_TARGET]++;
        return;
    }
    if (f->accept_loss && !s->sites.pending) {
        s->check.forced |= BIT(node);
        s->check.unrevoked[s->nodes[f->old_writer].branch] = true;
    }
    if (!s->quorum.k && !f->accept_loss)
        check_bound(s, d, node);
    if (s->quorum.k && !f->accept_loss) {
        check_revoked(s, d);
        has_all(s, node, "I3: who is promoted has every acknowledged write");
    }
    check_most_advanced(s, d, node);
}

void sim_check_effect(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx)
{
    if (d->cluster->view.tilt)
        sim_check_fail(s, "no effect in TILT", "%s", failover_effect_name(fx->kind));
    /* Paused with its clock it does not know that another one decides; the store and the nodes refuse it. */
    if ((s->clock_stood && sim_leader(s) != d) || sim_sites_is_outdated(s, d))
        return;
    sim_check_step(s, fx);
    if (fx->kind == FX_PROMOTE)
        check_promote(s, d, fx->node);
}

static bool hears(const struct sim *s, const struct sim_daemon *d, int i, int writer)
{
    const struct sim_node *n = &s->nodes[i];
    const struct view_node *v = &d->cluster->view.nodes[i];
    return n->up && !n->frozen && n->recovery && n->upstream == writer && n->streaming &&
           n->timeline == v->timeline && s->now - n->streaming_since > 3 * SIM_SEC &&
           s->now - n->heard_at < 100 * SIM_MS && v->health.verdict == HEALTH_OK && v->seen &&
           v->obs.received_at > d->cluster->view.nodes[writer].health.suspect_at + 50 * SIM_MS &&
           sim_daemon_now(s, d) - v->obs.received_at < 600 * SIM_MS;
}

/* The operator may give up a primary that tanist would keep. */
static bool excuse_by_failover_command(struct sim *s, const struct sim_daemon *d)
{
    const struct cluster_command *command = &d->cluster->command;
    const bool ordered = command->active && command->kind == MANAGER_FAILOVER;
    s->excuses.counts[EXCUSE_ORDERED_FAILOVER] += ordered;
    return ordered;
}

/* Two probes that begin after the first of the others answered take longer than that. */
static void check_standstill(struct sim *s, const struct sim_daemon *d, int writer)
{
    const struct sim_node *n = &s->nodes[writer];
    if (writer == s->still && n->up && n->incarnation == s->still_inc && s->woken_at &&
        !n->disk_hung && s->now - s->woken_at < SIM_SEC && !excuse_by_failover_command(s, d))
        sim_check_fail(s, "a standstill of all nodes is not the death of one",
                       "node %d is given up %lld ms after the first went on", writer,
                       (long long)((s->now - s->woken_at) / SIM_MS));
}

void sim_check_start(struct sim *s, struct sim_daemon *d, enum failover_kind kind)
{
    int writer = s->check.newest_writer;
    if (s->sites.pending || sim_sites_is_outdated(s, d))
        return;
    /* A primary that lacks acknowledged WAL is replaced although it is alive. */
    if (writer >= 0 && s->history.tampered && view_is_refused(&d->cluster->view.nodes[writer]))
        return;
    if (kind == FAILOVER_UNPLANNED && writer >= 0 &&
        !s->store.on) /* another daemon may have been away itself */
        check_standstill(s, d, writer);
    if (s->clock_stood)
        return; /* paused with its clock, it acts on what it saw before; the next probe ends such a run */
    if (kind != FAILOVER_UNPLANNED || writer < 0 || !s->nodes[writer].up ||
        s->nodes[writer].recovery || s->nodes[writer].frozen ||
        d->cluster->view.nodes[writer].health.reason == HEALTH_STALLED)
        return;
    if (d->cluster->view.nodes[writer].timeline != s->nodes[writer].timeline)
        return;
    int i = 0;
    while (i < s->n_nodes && (i == writer || !hears(s, d, i, writer)))
        i++;
    if (i < s->n_nodes && !excuse_by_failover_command(s, d))
        sim_check_fail(s, "no failover while a replica hears the writer", "node %d hears node %d",
                       i, writer);
}

void sim_check_ack(struct sim *s, struct sim_daemon *d, const struct sim_ack *a)
{
    struct sim_check *c = &s->check;
    sim_hold_check_commit(s, d);
    if (a->epoch < SIM_EPOCHS_MAX) {
        int *acks = &d->seen.epoch_acks[a->epoch];
        if (*acks && *acks != a->node + 1)
            sim_check_fail(s, "one node acknowledges in an epoch", "epoch %llu: %d and %d",
                           (unsigned long long)a->epoch, *acks - 1, a->node);
        *acks = a->node + 1;
    }
    /* Quorum mode waits for no member that is cut off. sim_check_served() has counted the commit. */
    if (s->store.on && s->quorum.k && c->unrevoked[a->branch] && a->node != c->newest_writer)
        return;
    if (s->store.on && !s->quorum.k && a->node != c->newest_writer &&
        sim_excuse_unseen_member(s, sim_leader(s), d))
        return;
    sim_history_acknowledged(s, a->branch, a->lsn);
    if (sim_sites_is_outdated(s, d) || (s->sites.abandoned & BIT(a->node)))
        return;
    /* A member that stood still finds its old primary promoted anew, and recorded, just before the announcement. */
    const bool recorded = s->store.on && s->quorum.k &&
                          sim_record(s)->step == FAILOVER_ANNOUNCING &&
                          view_find(&s->names, sim_record(s)->writer) == a->node &&
                          sim_pg_has(&s->nodes[a->node], a->branch, a->lsn);
    const bool late = c->newest_writer != a->node && !recorded &&
                      c->newest_writer_at > (s->store.on ? a->reign : a->epoch);
    /* Among several in quorum mode somebody may hear late of what the successor has. */
    if (late &&
        !(s->store.on && s->quorum.k && sim_pg_has(&s->nodes[c->newest_writer], a->branch, a->lsn)))
        sim_check_fail(s, "nobody acknowledges after a successor was announced",
                       "node %d in epoch %llu, worker %d of t%d", a->node,
                       (unsigned long long)a->epoch, a->worker, d->index);
    if (!late && !sim_history_was_taken(s, a->branch, a->lsn) &&
        (a->branch != c->acked_branch || a->lsn > c->acked_lsn)) {
        c->acked_branch = a->branch;
        c->acked_lsn = a->lsn;
    }
    c->acked_at = d->seen.acked_at = s->now;
    c->acks++;
}

void sim_check_always(struct sim *s, struct sim_daemon *d)
{
    const struct failover *f = &d->cluster->failover;
    if (!d->alive)
        return;
    if (failover_state_of(f) != d->state || f->since != d->since) {
        d->entered = s->now;
        d->state = failover_state_of(f);
        d->since = f->since;
    }
    if (failover_running(f) && s->now - d->entered > STATE_TIME_MAX)
        sim_check_fail(s, "every state of a run has an end", "%s since %lld ms",
                       failover_state_name(d->state), (long long)((s->now - d->entered) / SIM_MS));
}

static bool may_follow(const struct sim_node *n, const struct sim_node *w)
{
    return n->up && n->recovery && sim_pg_has(w, n->branch, n->flush);
}

static int followers_of(const struct sim *s, int w)
{
    int n = 0;
    const uint64_t allowed = w < 0 ? 0 : quorum_allowed(&s->names, &s->quorum, w);
    for (int i = 0; i < s->n_nodes; i++)
        n += (allowed & BIT(i)) && may_follow(&s->nodes[i], &s->nodes[w]);
    return n;
}

/* Quorum mode waits for replicas that are not there: diverged old primaries need somebody to rebuild them. */
bool sim_check_hopeless(struct sim *s)
{
    const int writer = view_find(&s->names, sim_record(s)->writer);
    const bool yields = s->quorum.yield_after && writer >= 0 && !s->nodes[writer].recovery &&
                        (!s->quorum.spare_forbids_yield || s->n_nodes - 1 <= s->quorum.k);
    return s->quorum.k && !yields && followers_of(s, writer) < s->quorum.k;
}

/* Replicas that we never pointed may have become a cascade behind somebody's back: they have all, and we leave them. */
static bool is_cascade(const struct sim *s, int i, int w)
{
    const struct sim_node *n = &s->nodes[i];
    for (int hops = 0; hops < s->n_nodes && n->streaming && !n->use_slot; hops++) {
        n = &s->nodes[n->upstream];
        if (n->upstream == w)
            return n->recovery && n->streaming;
    }
    return false;
}

static bool strays(const struct sim *s, int i, int w)
{
    const struct sim_node *n = &s->nodes[i];
    if (view_is_remote(&s->names, w, i))
        return may_follow(n, &s->nodes[w]) && !sim_sites_in_place(s, i, w);
    if (is_cascade(s, i, w))
        return false;
    return i != w && may_follow(n, &s->nodes[w]) && (!n->streaming || n->upstream != w);
}

bool sim_check_calm(struct sim *s)
{
    const struct cluster *c = sim_leader(s)->cluster;
    const int w = c->topo.writer;
    if (w < 0 || !sim_leader(s)->alive || failover_running(&c->failover) ||
        s->now - s->check.acked_at > 3 * SIM_SEC || !sim_check_all_serve(s, w))
        return false;
    /* A remote leader has just handed over. */
    if (s->sites.n && !sim_daemon_leads(sim_leader(s)))
        return false;
    for (int i = 0; i < s->n_nodes; i++)
        if (strays(s, i, w) || sim_slots_unsettled(s, i, w) || s->nodes[i].starting)
            return false;
    return sim_node_repair_missing(s) < 0 && !sim_sites_unsettled(s, w);
}

void sim_check_end(struct sim *s)
{
    const struct cluster *c = sim_leader(s)->cluster;
    const int w = c->topo.writer;
    sim_protections_check_end(s);
    if (sim_node_repair_missing(s) >= 0)
        sim_check_fail(s, "in the end node_command has brought every node back", "node %d",
                       sim_node_repair_missing(s));
    if (sim_check_hopeless(s))
        return;
    if (w < 0) {
        sim_check_fail(s, "in the end there is a writer", "state %s, verdict %s",
                       failover_state_name(failover_state_of(&c->failover)),
                       decide_verdict_name(c->decision.verdict));
        return;
    }
    sim_tx_check(s, w);
    sim_history_check_end(s, w);
    if (failover_running(&c->failover))
        sim_check_fail(s, "in the end no run goes on", "state %s",
                       failover_state_name(failover_state_of(&c->failover)));
    if (s->now - s->check.acked_at > 3 * SIM_SEC)
        sim_check_fail(s, "in the end writes succeed", "last one %lld ms ago",
                       (long long)((s->now - s->check.acked_at) / SIM_MS));
    sim_check_coord_end(s, w);
    if (sim_sites_unsettled(s, w))
        sim_check_fail(s, "in the end the sites have settled", "%s", sim_sites_unsettled(s, w));
    sim_layout_check_end(s, followers_of(s, w));
    for (int i = 0; i < s->n_nodes; i++)
        if (strays(s, i, w))
            sim_check_fail(s, "in the end all that can follow the writer do",
                           "node %d follows %d, writer is %d", i, s->nodes[i].upstream, w);
    for (int i = 0; i < s->n_nodes; i++)
        if (sim_slots_unsettled(s, i, w))
            sim_check_fail(s, "in the end every node has its slots, and no others", "node %d: %s",
                           i, sim_slots_unsettled(s, i, w));
}
