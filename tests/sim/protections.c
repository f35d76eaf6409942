#include "protections.h"

#include <string.h>

#include "probemodel.h"
#include "replication/base/bug.h"
#include "replication/core/decide/history.h"
#include "sim.h"

/* This is enough for some probes of both nodes, and for the record of what they have shown. */
#define WATCHED_FOR (3 * SIM_SEC)

const char *sim_protection_text(enum sim_protection p)
{
    static const char *const texts[PROTECTION_NR] = {
        [PROTECTION_UNWATCHED_REPLICA] =
            "protected nodes that followed a restarted primary unwatched, past its successor",
        [PROTECTION_UNWATCHED_SUCCESSOR] =
            "protected nodes that lost to a replica which was unwatched since a restart",
        [PROTECTION_UNRECORDED_FAILOVER] =
            "protected nodes whose timeline was ended by a promotion that the record had lost",
        [PROTECTION_OTHER_PROMOTION] = "protected nodes with WAL of a promotion that was given up",
        [PROTECTION_OTHER_SITE] = "protected nodes that a failover to another site left behind",
        [PROTECTION_NO_RIGHT] =
            "protected nodes whose timeline or fork point the role may not ask for",
    };
    BUG_ON(p <= PROTECTION_NEEDLESS || p >= PROTECTION_NR);
    return texts[p];
}

static const struct decide_memory *durable_record(const struct sim *s)
{
    return s->store.on ? &s->store.record : &s->daemons[0].disk.durable;
}

static bool works(const struct sim_node *n)
{
    return n->up && !n->starting && !n->frozen;
}

/* Returns the node that the record names, if it runs as the primary of the recorded timeline; else -1. */
static int recorded_primary(const struct sim *s)
{
    const struct decide_memory *m = durable_record(s);
    const int i = view_find(&s->names, m->writer);
    return i >= 0 && works(&s->nodes[i]) && !s->nodes[i].recovery &&
                   s->nodes[i].timeline == m->timeline
               ? i
               : -1;
}

/* ---- what tanist could know ---- */

static void keep_oldest(uint32_t *timeline, uint32_t another)
{
    if (another && (!*timeline || another < *timeline))
        *timeline = another;
}

static void note_primary(struct sim *s, int i)
{
    struct sim_protections *p = &s->protections;
    const struct sim_node *n = &s->nodes[i];
    struct sim_watched_node *w = &p->nodes[i];
    const bool restarted = w->incarnation && w->incarnation != n->incarnation &&
                           n->timeline >= durable_record(s)->timeline;
    /* The old primary may restart between a promotion and its record. */
    const bool succeeds = w->branch != n->branch || i == p->target - 1;
    p->site[n->branch] = s->names.nodes[i].site;
    for (int k = 0; k < s->n_nodes; k++) {
        if (k != i && restarted)
            keep_oldest(&p->nodes[k].unwatched, n->timeline);
        if (succeeds) {
            keep_oldest(&p->nodes[k].successor_unwatched, w->unwatched);
            keep_oldest(&p->nodes[k].successor_unwatched, w->successor_unwatched);
        }
    }
}

static bool answers_leader(const struct sim *s, const struct sim_daemon *d, int i)
{
    const int k = view_find(&d->cluster->view, s->names.nodes[i].name);
    const struct view_node *seen = k < 0 ? NULL : &d->cluster->view.nodes[k];
    return seen && works(&s->nodes[i]) &&
           seen->obs.postmaster_start == (int64_t)s->nodes[i].incarnation &&
           sim_daemon_now(s, d) - seen->obs.sent_at < SIM_SEC;
}

static bool can_record(const struct sim *s, const struct sim_daemon *d)
{
    const int end = sim_manager_end(d->index);
    for (int etcd = SIM_STORE_END; etcd < SIM_ENDS; etcd++)
        if (s->cut[end][etcd] || s->cut[etcd][end])
            return false;
    return !s->store.lost && !s->journal_fail_percent && !d->cluster->view.tilt &&
           !failover_running(&d->cluster->failover);
}

/* Only replayed WAL proves a history. A replica that is cut off or paused still shows that it streams. */
static bool replays_from(const struct sim *s, int i, int primary)
{
    const struct sim_node *n = &s->nodes[i];
    return n->streaming && n->upstream == primary && n->branch == s->nodes[primary].branch &&
           !s->cut[i][primary] && !s->cut[primary][i] && !sim_cond_paused(n);
}

static void watch_replica(struct sim *s, int i, int primary)
{
    struct sim_watched_node *w = &s->protections.nodes[i];
    const struct sim_daemon *d = sim_operator_leader(s);
    const struct sim_node *n = &s->nodes[i];
    const bool watched = primary >= 0 && d && can_record(s, d) && answers_leader(s, d, primary) &&
                         answers_leader(s, d, i) && (i == primary || replays_from(s, i, primary));
    if (!watched) {
        w->boot = 0;
    } else if (w->boot != d->boot) {
        w->boot = d->boot;
        w->since = s->now;
        w->goal = s->nodes[primary].flush;
    } else if (i != primary && n->replay < w->goal) {
        w->since = s->now;
    } else if (s->now - w->since >= WATCHED_FOR) {
        w->unwatched = w->successor_unwatched = 0;
        w->proven_to = d->boot;
    }
    /* The proof for a position that two histories may have used is in one process's memory. */
    if (d && d->boot != w->proven_to && n->recovery && n->timeline == s->protections.unjudged)
        keep_oldest(&w->unwatched, n->timeline);
}

/* A stream that has begun since the primary last answered may come from a snapshot of that primary. */
static void watch_stream(struct sim *s, int i)
{
    struct sim_watched_node *w = &s->protections.nodes[i];
    const struct sim_daemon *d = sim_operator_leader(s);
    const struct sim_node *n = &s->nodes[i];
    if (!n->recovery || n->upstream < 0)
        return;
    const int k = d ? view_find(&d->cluster->view, s->names.nodes[n->upstream].name) : -1;
    const struct health *sender = k < 0 ? NULL : &d->cluster->view.nodes[k].health;
    if (sender && sender->verdict == HEALTH_DOWN &&
        sim_daemon_now(s, d) - sender->last_ok > s->now - n->streaming_since)
        keep_oldest(&w->unwatched, n->timeline);
}

/* Failsafe mode lets clients write to a restarted primary that the record does not know yet. */
static bool serves_unjudged(const struct sim *s, int primary)
{
    bool failsafe = false;
    for (int i = 0; i < s->n_daemons && s->store.on && !s->quorum.k; i++)
        failsafe |= s->store.failsafe[i].on && !sim_daemon_leads(&s->daemons[i]) &&
                    s->daemons[i].alive && s->daemons[i].cluster->topo.writer == primary;
    return failsafe && durable_record(s)->writer_start != (int64_t)s->nodes[primary].incarnation;
}

void sim_protections_tick(struct sim *s)
{
    struct sim_protections *p = &s->protections;
    const struct decide_memory *m = durable_record(s);
    const int writer = view_find(&s->names, m->writer);
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        struct sim_watched_node *w = &p->nodes[i];
        if (!n->up || n->starting)
            continue;
        if (!n->recovery)
            note_primary(s, i);
        /* A candidate fetches WAL from another replica. */
        else if (n->streaming && n->upstream >= 0 && s->nodes[n->upstream].recovery)
            keep_oldest(&w->unwatched, p->nodes[n->upstream].unwatched);
        if (n->recovery && w->incarnation != n->incarnation && n->timeline == p->unjudged)
            keep_oldest(&w->unwatched, n->timeline);
        w->incarnation = n->incarnation;
        w->branch = n->branch;
    }
    if (writer >= 0 && writer == p->target - 1 && m->timeline == s->nodes[writer].timeline)
        p->recorded[s->nodes[writer].branch] = true;
    p->target = view_find(&s->names, m->target) + 1;
    const int primary = recorded_primary(s);
    if (primary >= 0 && serves_unjudged(s, primary))
        p->unjudged = s->nodes[primary].timeline;
    /* A member has ended before it saw the record of a restart. */
    for (const struct sim_daemon *d = s->daemons; d < s->daemons + s->n_daemons; d++)
        if (!d->alive && d->cluster && d->cluster->history.unrecorded.timeline)
            p->unjudged = d->cluster->history.unrecorded.timeline;
    for (int i = 0; i < s->n_nodes; i++) {
        watch_stream(s, i);
        watch_replica(s, i, primary);
    }
}

/* ---- the check ---- */

static bool is_ordinary(const struct sim *s)
{
    return !s->history.tampered && !s->by_hand && !s->protections.exempt && !s->sites.n_plans &&
           s->store.restore < RESTORE_AWAY && s->mode != FAILOVER_FOLLOW;
}

static uint32_t branch_after(const struct sim_node *n, int fork)
{
    return fork + 1 < n->n_forks ? n->forks[fork + 1].branch : n->branch;
}

static enum sim_protection reason_of(const struct sim *s, int i, int primary)
{
    const struct sim_protections *p = &s->protections;
    const struct sim_node *n = &s->nodes[i], *a = &s->nodes[primary];
    if (n->recovery && sim_pg_has(a, n->branch, n->flush))
        return PROTECTION_NEEDLESS;
    int k = 0;
    while (k < a->n_forks && a->forks[k].branch != n->branch)
        k++;
    if (k == a->n_forks)
        return PROTECTION_OTHER_PROMOTION;
    /* A site that has lost the primary may have gone on with any of its nodes. */
    for (int later = k; later < a->n_forks; later++)
        if (p->site[a->forks[later].branch] == s->names.nodes[i].site &&
            p->site[branch_after(a, later)] != s->names.nodes[i].site)
            return PROTECTION_OTHER_SITE;
    if (!p->recorded[branch_after(a, k)])
        return PROTECTION_UNRECORDED_FAILOVER;
    const struct sim_watched_node *w = &p->nodes[i];
    if (w->unwatched && w->unwatched <= n->timeline)
        return PROTECTION_UNWATCHED_REPLICA;
    if (w->successor_unwatched && w->successor_unwatched <= n->timeline)
        return PROTECTION_UNWATCHED_SUCCESSOR;
    struct replica_identity answer;
    return !s->rights.history || (n->recovery && !sim_pg_identify(s, i, &answer))
               ? PROTECTION_NO_RIGHT
               : PROTECTION_NEEDLESS;
}

/* Returns the token of the record's mark on the node, if that keeps repairs away from it; else NULL. */
static const char *protection_of(const struct sim *s, int i)
{
    static const char *const tokens[HISTORY_NR] = {[HISTORY_DIVERGED] = "diverged",
                                                   [HISTORY_UNVERIFIED] = "unverified",
                                                   [HISTORY_UNCOMPARED] = "uncompared"};
    const struct decide_memory *m = durable_record(s);
    for (int k = 0; k < m->n_marks; k++)
        if (strcmp(m->marks[k].node, s->names.nodes[i].name) == 0)
            return tokens[m->marks[k].history];
    return NULL;
}

bool sim_protections_excuse(struct sim *s, int node)
{
    struct sim_protections *p = &s->protections;
    const int primary = recorded_primary(s);
    if (!is_ordinary(s) || !protection_of(s, node))
        return true;
    const enum sim_protection reason =
        primary < 0 ? PROTECTION_NEEDLESS : reason_of(s, node, primary);
    if (reason == PROTECTION_NEEDLESS)
        return false;
    if (!(p->counted & BIT(node)))
        sim_trace(s, "node %d is one of the %s", node, sim_protection_text(reason));
    p->counts[reason] += !(p->counted & BIT(node));
    p->counted |= BIT(node);
    return true;
}

void sim_protections_check_end(struct sim *s)
{
    /* Without node_command, tanist learns nothing of a stopped node. */
    for (int i = 0; i < s->n_nodes && recorded_primary(s) >= 0; i++)
        if ((s->nodes[i].up || s->repair.on) && !sim_protections_excuse(s, i))
            sim_check_fail(s, "I11: a protection ends when tanist has the evidence",
                           "node %d is %s on timeline %u", i, protection_of(s, i),
                           s->nodes[i].timeline);
}

/* ---- the planted bug ---- */

WRAP(history_is_waived);
bool __wrap_history_is_waived(const struct view *v, int i, int primary,
                              const struct history_mark *due)
{
    return sim_world->bug != SIM_BUG_FORGETS_WAIVER && __real_history_is_waived(v, i, primary, due);
}
