/* The rules for moves and takeovers, and their planted bugs. */
#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/site_takeover.h"
#include "sim.h"

/* ---- which history counts ---- */

bool sim_sites_is_outdated(const struct sim *s, const struct sim_daemon *d)
{
    return s->store.location.takeover_id &&
           d->cluster->location->core.newest.location.takeover_id != s->store.location.takeover_id;
}

bool sim_sites_is_small(const struct sim *s, int node)
{
    const int at_site = s->n_nodes - __builtin_popcountll(view_remote(&s->names, node));
    return s->sites.n && s->quorum.yield_after && at_site <= s->quorum.k;
}

/* The plan's promise takes the place of all earlier ones. */
void sim_sites_recorded(struct sim *s, uint64_t id)
{
    struct sim_sites *y = &s->sites;
    int k = y->n_plans - 1;
    while (k >= 0 && y->plans[k].id != id)
        k--;
    BUG_ON(k < 0);
    sim_trace(s, "the takeover for node %d is recorded", y->plans[k].node);
    y->pending = &y->plans[k];
    y->node = y->pending->node;
    /* A node that has rejoined takes over without those of its site that have not, unless its member has missed the last takeover. */
    if ((y->abandoned & BIT(y->node)) || y->pending->former_id != y->recorded_id)
        y->abandoned = 0;
    y->recorded_id = id;
    y->abandoned |= view_remote(&s->names, y->node);
    y->informed = s->store.on ? 0 : BIT(0);
    y->reclaimed = 0;
    for (int i = 0; i < s->n_nodes && !y->takeovers && y->split == SPLIT_LOST; i++)
        y->were_off |= s->names.nodes[i].site == y->cut ? BIT(i) & y->abandoned : 0;
    y->takeovers++;
    /* A site that keeps its own primary keeps the promise of its quorum. */
    if (y->takeovers > 1 || (y->abandoned & BIT(MAX(s->check.newest_writer, 0))) ||
        site_takeover_is_pending(sim_record(s)))
        sim_excuse_by_command(s, -1);
    s->check.acked_lsn = s->check.reign.reign = s->check.reign.term = 0;
    s->n_told = 0;
}

void sim_sites_watch(struct sim *s)
{
    struct sim_sites *y = &s->sites;
    int primary = s->check.newest_writer;
    if (y->n && sim_daemon_leads(sim_leader(s)))
        y->led_at = s->now;
    /* A primary that has restarted is recorded, but not announced before its quorum streams. */
    if (primary >= 0 && (y->pending || (y->abandoned & BIT(primary))))
        primary = view_find(&s->names, sim_record(s)->writer);
    if (!y->abandoned || primary < 0 || (y->abandoned & BIT(primary)))
        return;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (n->streaming && n->branch == s->nodes[primary].branch)
            y->abandoned &= ~BIT(i);
    }
}

/* ---- takeovers ---- */

void sim_sites_check_plan(struct sim *s, const struct sim_daemon *d, int site)
{
    const int primary = d->cluster->topo.writer;
    if (primary >= 0 && s->names.nodes[primary].site != site &&
        primary == view_find(&s->names, sim_record(s)->writer) &&
        d->cluster->view.nodes[primary].health.verdict == HEALTH_OK &&
        d->cluster->view.nodes[primary].obs.role == ROLE_PRIMARY)
        sim_check_fail(s, "no site takes over beside a primary that answers", "node %d", primary);
}

/* A failover of the lost site has given up that WAL, and the primary has followed its new timeline. */
static bool was_given_up_before(const struct sim *s, int primary, uint32_t branch)
{
    const struct sim_node *n = &s->nodes[primary];
    for (int k = 0; k + 1 < n->n_forks; k++)
        for (int i = 0; i < s->n_nodes && n->forks[k].branch == branch; i++)
            if ((s->sites.abandoned & BIT(i)) &&
                sim_pg_has(&s->nodes[i], n->forks[k + 1].branch, 0))
                return true;
    return false;
}

void sim_sites_check_announced(struct sim *s, int primary)
{
    const struct sim_takeover *t = s->sites.pending;
    if (s->sites.abandoned & BIT(primary))
        sim_check_fail(s, "a node that was given up is not announced", "node %d", primary);
    /* A site that keeps its own primary replaces it, if need be, by an ordinary failover. */
    if (t && view_is_remote(&s->names, s->check.newest_writer, primary) &&
        !sim_pg_has(&s->nodes[primary], t->branch, t->kept) &&
        !was_given_up_before(s, primary, t->branch))
        sim_check_fail(s, "a takeover keeps what its plan said", "node %d lacks branch %u lsn %llu",
                       primary, t->branch, (unsigned long long)t->kept);
    s->sites.pending = NULL;
}

void sim_sites_check_publish(struct sim *s, const struct sim_daemon *d, const struct topology *t)
{
    sim_sites_watch(s);
    if (t->writer >= 0 && (s->sites.were_off & BIT(t->writer)) && s->sites.takeovers == 1 &&
        sim_sites_is_outdated(s, d) &&
        d->cluster->member_status.site == s->names.nodes[t->writer].site)
        sim_check_fail(s, "a site that was down during a takeover does not serve",
                       "t%d uses node %d", d->index, t->writer);
    for (int i = 0; i < t->n_nodes && (s->sites.informed & BIT(d->index)); i++)
        if ((s->sites.abandoned & BIT(i)) &&
            (i == t->writer ||
             (t->nodes[i].unreadable == READ_OK && !(s->sites.reclaimed & BIT(i)))))
            sim_check_fail(s, "a member that has read a takeover serves nothing of the old history",
                           "t%d uses node %d", d->index, i);
}

void sim_sites_check_order(struct sim *s, const struct sim_daemon *d,
                           const struct failover_effect *fx)
{
    const int i = fx->kind == FX_CREATE_SLOT ? fx->to : fx->node;
    const struct sim_node *n = &s->nodes[i];
    const bool abandoned = (s->sites.abandoned & BIT(i)) != 0;
    if (fx->kind == FX_PROMOTE && sim_sites_is_outdated(s, d)) {
        const uint64_t site = ~view_remote(&s->names, i) & view_remote(&s->names, s->sites.node);
        s->sites.reclaimed |= site & ~s->sites.abandoned;
        s->sites.abandoned |= site;
    }
    /* A replica may go on as a relay while it has no WAL of the takeover. */
    const bool keeps_streaming = (fx->kind == FX_REPOINT || fx->kind == FX_CREATE_SLOT) &&
                                 (cluster_repointable(d->cluster) & BIT(i)) && n->recovery &&
                                 n->timeline == d->cluster->view.nodes[i].noted_timeline;
    /* A leader fences and starts the nodes that its own takeover has given up, also without their etcd. */
    if (d->cluster->view.nodes[i].history != HISTORY_ABANDONED && sim_sites_is_outdated(s, d) &&
        !sim_sites_is_outdated(s, sim_leader(s)) && sim_daemon_leads(sim_leader(s)) &&
        !s->clock_stood && !keeps_streaming && !view_is_remote(&s->names, s->sites.node, i))
        sim_check_fail(s, "no old leader changes a node of the site that has taken over",
                       "t%d: %s of node %d", d->index, failover_effect_name(fx->kind), i);
    /* A receiver overwrites its last segment with the other WAL of the same timeline number. */
    if (fx->kind == FX_REPOINT && abandoned && !(s->sites.abandoned & BIT(fx->to)) &&
        n->timeline == s->nodes[fx->to].timeline && n->branch != s->nodes[fx->to].branch &&
        n->timeline == d->cluster->view.nodes[i].timeline && !sim_sites_is_outdated(s, d))
        sim_check_fail(s, "a node that was given up is not pointed at a twin of its timeline",
                       "node %d", i);
}

/* ---- moves, and the end ---- */

void sim_sites_check_run(struct sim *s, const struct failover *f)
{
    const struct quorum_config *planned = quorum_newest(&f->memory.plan);
    const int target = view_find(&s->names, f->memory.target);
    if (planned && (quorum_members(planned, &s->names) & view_remote(&s->names, target)))
        sim_check_fail(s, "the quorum of a new primary is at its site", "node %d", target);
    if (f->candidate < 0 || !view_is_remote(&s->names, f->old_writer, f->candidate))
        return;
    if (f->attempted & ~(f->named < 0 ? 0 : BIT(f->named)))
        sim_check_fail(s, "only a command promotes a remote node", "node %d", f->candidate);
    s->sites.moves += !failover_running(f) && !f->accept_loss && f->result == FAILOVER_PROMOTED;
}

bool sim_sites_in_place(const struct sim *s, int node, int primary)
{
    int relay = -1, relays = 0;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!view_is_remote(&s->names, node, i) && n->up && n->streaming && !n->misled &&
            n->upstream == primary) {
            relay = i;
            relays++;
        }
    }
    return relays == 1 && s->nodes[node].streaming &&
           (node == relay || s->nodes[node].upstream == relay);
}

const char *sim_sites_unsettled(const struct sim *s, int primary)
{
    const char *etcd = sim_sites_etcd_name(s, s->names.nodes[primary].site);
    if (s->store.on && strcmp(s->store.location.etcd, etcd ? etcd : "") != 0)
        return "etcd has not followed the primary";
    for (int i = 0; i < s->n_nodes; i++)
        if (s->daemons[s->decider].cluster->view.nodes[i].history == HISTORY_ABANDONED)
            return "a node that was given up has not rejoined";
    return NULL;
}

/* ---- planted bugs ---- */

WRAP(locator_move);
void __wrap_locator_move(struct locator *l, int to, usec_t now)
{
    const bool was_idle = !l->proposing;
    __real_locator_move(l, to, now);
    if (sim_world->bug != SIM_BUG_MOVE_UNANNOUNCED || !was_idle || !l->proposing)
        return;
    l->arbiter = to;
    for (int k = 0; k < LOCATION_KEYS; k++)
        l->proposal.revisions[k] = l->proposal.values[k][0] ? l->etcds[to].revision : 0;
}

WRAP(locator_next);
bool __wrap_locator_next(struct locator *l, int i, bool leads, usec_t now, struct kv_txn *t)
{
    const bool due = __real_locator_next(l, i, leads, now, t);
    if (due && sim_world->bug == SIM_BUG_MOVE_UNANNOUNCED && l->newest.location.moves && i == 0)
        t->n_compares = t->n_changes = 0;
    return due;
}

WRAP(locator_answers);
bool __wrap_locator_answers(const struct locator *l, int i, usec_t now)
{
    return __real_locator_answers(l, i, now) ||
           (sim_world->bug == SIM_BUG_IGNORE_SILENT_SITE && sim_world->sites.takeovers &&
            sim_daemon_leads(sim_current()) && sim_sites_is_outdated(sim_world, sim_current()));
}

WRAP(site_takeover_plan);
int __wrap_site_takeover_plan(const struct site_takeover *t, struct view *v,
                              struct decide_memory *m, struct err *e)
{
    const int primary = __real_site_takeover_plan(t, v, m, e);
    for (int k = 0; k < m->n_marks && sim_world->bug == SIM_BUG_TAKEOVER_KEEPS_LESS; k++)
        m->marks[k].lsn = 0;
    return primary;
}

WRAP(history_judge);
enum history_finding __wrap_history_judge(struct decide_memory *m, const struct view *v,
                                          const struct decide_policy *p)
{
    for (int k = 0; k < m->n_marks && sim_world->bug == SIM_BUG_REWINDS_LOST_SITE; k++)
        if (m->marks[k].history == HISTORY_ABANDONED && !site_takeover_is_pending(m))
            m->marks[k].history = HISTORY_PROMOTED;
    return __real_history_judge(m, v, p);
}
