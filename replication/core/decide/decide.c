#include "decide.h"

#include <string.h>

#include "replication/base/bug.h"
#include "alias.h"
#include "decide_private.h"
#include "forecast.h"
#include "history.h"
#include "history_change.h"
#include "proof.h"
#include "site_takeover.h"

void decide_policy_default(struct decide_policy *p)
{
    *p = (struct decide_policy){
        .mode = FAILOVER_MANUAL,
        .failover_max_lag = UINT64_C(1) << 20,
        .veto_fresh = 2 * USEC_PER_SEC,
    };
    quorum_policy_default(&p->quorum);
}

static void answer(struct decision *d, enum decide_verdict verdict, int writer, bool holding)
{
    d->verdict = verdict;
    d->writer = writer;
    d->holding = holding;
}

/* Without a journal, only the replicas tell what was acknowledged. One that streams from the primary may be ahead of it only
 * because it was asked later. */
static bool replica_has_more(const struct scene *s, const struct decide_policy *p, int w)
{
    const struct view_node *primary = &s->v->nodes[w];
    const bool followed = view_followers(s->v, w) > 0;
    for (int i = 0; i < s->v->n_nodes && p->mode != FAILOVER_FOLLOW; i++) {
        const struct view_node *n = &s->v->nodes[i];
        if (!view_of_cluster(n, s->system_identifier) || n->obs.role != ROLE_REPLICA || n->found)
            continue;
        const lsn_t has = view_position_against(s->v, i, w);
        const lsn_t shared = history_shared(s->v, w, n->timeline);
        if (has <= shared)
            continue;
        if (n->timeline == primary->timeline
                ? !n->obs.streaming ||
                      (n->obs.latest_end_lsn && n->obs.latest_end_lsn < n->obs.replay_lsn)
                : !followed && has - shared > p->failover_max_lag)
            return true;
    }
    return false;
}

/* Nothing announced ever (or its node is gone from the configuration). */
static void discover(const struct scene *s, const struct decide_policy *p, struct decision *d)
{
    d->fenced = s->claims;
    if (!s->system_identifier) {
        const bool seen = decide_identifying(s->v) != 0;
        answer(d, s->all_asked && seen ? DECIDE_MIXED : DECIDE_NONE, TOPO_NO_WRITER, !s->all_asked);
        return;
    }
    if (!s->claims || !s->all_asked) {
        /* An old primary may be the first to answer: wait until every node was asked once. */
        d->fenced = 0;
        answer(d, DECIDE_NONE, TOPO_NO_WRITER, true);
        return;
    }
    int w = decide_newest_claim(s, s->claims, 0);
    bool several = (s->claims & (s->claims - 1)) != 0;
    if (w == -2 || (several && view_followers(s->v, w) == 0)) {
        answer(d, DECIDE_MANY, TOPO_NO_WRITER, false);
        return;
    }
    const struct view_node *n = &s->v->nodes[w];
    if (n->timeline < s->newest) {
        answer(d, DECIDE_FENCED, TOPO_NO_WRITER, false);
        return;
    }
    if (n->health.verdict != HEALTH_OK) {
        answer(d, DECIDE_NONE, TOPO_NO_WRITER, true);
        return;
    }
    if (!view_may(n, MARK_SERVE) || replica_has_more(s, p, w)) {
        answer(d, DECIDE_CONFLICT, TOPO_NO_WRITER, true);
        return;
    }
    d->fenced &= ~BIT(w);
    answer(d, DECIDE_DISCOVERED, w, false);
}

bool decide_abandon(struct decide_memory *m, const struct view *v, const struct decision *d)
{
    if (d->kept < 0 || !m->quorum.n || !m->target[0] ||
        strcmp(v->nodes[d->kept].name, m->writer) != 0)
        return false;
    /* A writer that is still starting may come up as a replica. */
    if (v->nodes[d->kept].health.verdict != HEALTH_OK)
        return false;
    history_drop_target(m, v);
    m->step = m->kind = 0;
    m->plan.n = 0;
    return true;
}

/* While it was away, or since its restart, commits may have become visible on the writer that no member has (a restart
 * ends the wait of a commit for its quorum). Nobody may see them before the quorum has them. */
static bool refilling(const struct scene *s, const struct decide_policy *p)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    const struct quorum_config *c = quorum_newest(&s->m->quorum);
    if (!p->quorum.k || !c || !c->k)
        return false;
    /* The replicas cannot follow a restored writer before it is announced and they are rewound. */
    if (a->timeline > s->m->timeline && !history_suffices(s->v, s->m, p, s->announced))
        return false;
    if (a->health.verdict != HEALTH_OK)
        return a->health.reason == HEALTH_REFUSED_ONCE || a->health.reason == HEALTH_STARTING;
    return s->m->writer_start && a->obs.postmaster_start != s->m->writer_start &&
           !quorum_covered(&s->m->quorum, s->v, s->announced, a->obs.flush_lsn);
}

static void announced_claims(const struct scene *s, const struct decide_policy *p, int published,
                             struct decision *d)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    d->fenced = s->claims & ~BIT(s->announced);
    if (a->timeline < s->m->timeline) { /* Restored from an old copy: not what we announced. */
        d->fenced |= BIT(s->announced);
        answer(d, DECIDE_FENCED, TOPO_NO_WRITER, false);
        return;
    }
    int other = decide_successor_beside(s, p, a->timeline);
    if (other >= 0) {
        d->fenced = s->claims & ~BIT(other);
        answer(d, DECIDE_SUCCEEDED, other, false);
        return;
    }
    /* On a new timeline it is its own successor, and a replica that has not answered yet may have more. */
    const bool unasked =
        a->timeline > s->m->timeline && !s->all_asked && p->mode != FAILOVER_FOLLOW;
    if (published < 0 && (unasked || proof_is_pending(s->v, s->announced))) {
        answer(d, DECIDE_NONE, TOPO_NO_WRITER, true);
        return;
    }
    if (refilling(s, p)) {
        answer(d, DECIDE_REFILLING, TOPO_NO_WRITER, true);
        return;
    }
    answer(d, a->health.verdict == HEALTH_OK ? DECIDE_STEADY : DECIDE_SUSPECT, s->announced, false);
}

/* A switchover of ours told the writer to stop, or to become a replica. */
static bool stepped_down(const struct decide_memory *m)
{
    return m->demoted[0] && !strcmp(m->demoted, m->writer);
}

/* A replica has got the announced timeline's number from a node that was last seen on an older timeline. That node may have been
 * promoted to the same number since, which its next probe shows. A failover would detach the replica, and so hide its source. */
static bool awaits_source(const struct scene *s)
{
    for (int i = 0; i < s->v->n_nodes; i++) {
        const struct view_node *n = &s->v->nodes[i];
        const int k = view_upstream(s->v, i);
        const struct view_node *source = k < 0 ? NULL : &s->v->nodes[k];
        if (source && n->timeline == s->m->timeline && source->timeline < n->timeline &&
            source->health.verdict == HEALTH_OK && source->obs.sent_at <= n->upstream_since)
            return true;
    }
    return false;
}

/* The announced writer does not serve (down, or a replica, or replaced by another cluster's node). */
static void announced_gone(const struct scene *s, const struct decide_policy *p, usec_t now,
                           struct decision *d)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    bool demoted = decide_answers(a) && view_of_cluster(a, s->system_identifier) &&
                   a->obs.role == ROLE_REPLICA;
    d->fenced = s->claims;
    const int w = decide_successor_after(s, p, demoted);
    if (w == -2) {
        answer(d, DECIDE_MANY, TOPO_NO_WRITER, false);
        return;
    }
    /* A replica that has not answered yet may have more than the successor. */
    if (w >= 0 && !s->all_asked && p->mode != FAILOVER_FOLLOW &&
        !decide_is_target(s->m, &s->v->nodes[w])) {
        answer(d, DECIDE_NONE, TOPO_NO_WRITER, true);
        return;
    }
    if (w >= 0) {
        d->fenced &= ~BIT(w);
        answer(d, DECIDE_SUCCEEDED, w, false);
        return;
    }
    /* What that switchover began nobody else will end. */
    const bool ours = stepped_down(s->m) && (demoted || s->m->step >= FAILOVER_CATCHUP) &&
                      p->mode != FAILOVER_FOLLOW;
    if (demoted && !ours) {
        answer(d, DECIDE_DEMOTED, TOPO_NO_WRITER, true);
        return;
    }
    const enum forecast outcome = forecast_failover(s->v, s->m, p, s->announced, &d->candidates);
    d->vetoed_by = decide_veto(s->v, s->announced, p, now);
    if (d->vetoed_by >= 0) {
        answer(d, DECIDE_DOWN_VETOED, s->announced, false);
        return;
    }
    if (decide_veto_pending(s->v, s->announced, p, now)) {
        answer(d, DECIDE_SUSPECT, s->announced, false);
        return;
    }
    if (p->on_hold || (p->mode != FAILOVER_AUTOMATIC && !ours)) {
        answer(d, DECIDE_DOWN_MANUAL, TOPO_NO_WRITER, true);
        return;
    }
    if (p->planned && !ours) {
        answer(d, DECIDE_DOWN_PLANNED, TOPO_NO_WRITER, true);
        return;
    }
    if (outcome == FORECAST_NO_QUORUM) {
        answer(d, DECIDE_DOWN_QUORUM, TOPO_NO_WRITER, true);
        return;
    }
    if (outcome == FORECAST_NO_CANDIDATE) {
        answer(d, DECIDE_DOWN_NO_CANDIDATE, TOPO_NO_WRITER, true);
        return;
    }
    d->start = !awaits_source(s);
    answer(d, d->start ? DECIDE_FAILOVER : DECIDE_NONE, TOPO_NO_WRITER, true);
}

/* The announced writer answers with another history. Its commits are as far out of reach as if it were down. */
static void announced_refused(const struct scene *s, const struct decide_policy *p, usec_t now,
                              struct decision *d)
{
    announced_gone(s, p, now, d);
    if (d->verdict == DECIDE_FAILOVER || d->verdict == DECIDE_SUCCEEDED)
        return;
    if (s->v->nodes[s->announced].timeline < s->m->timeline)
        answer(d, DECIDE_FENCED, TOPO_NO_WRITER, false);
    else
        answer(d, DECIDE_CONFLICT, TOPO_NO_WRITER, true);
}

/* Another site takes over by command, so neither the mode nor the state of the old one counts. */
static void announced_abandoned(const struct scene *s, struct decision *d)
{
    const int target = view_find(s->v, s->m->target);
    const struct candidate_rules rules = {.system_identifier = s->system_identifier,
                                          .timeline = s->m->timeline,
                                          .writer = s->announced,
                                          .named = -1,
                                          .remote = UINT64_MAX,
                                          .accept_loss = true,
                                          .force = true};
    d->fenced = s->claims;
    if (target >= 0 && (s->claims & BIT(target))) {
        d->fenced &= ~BIT(target);
        answer(d, DECIDE_SUCCEEDED, target, false);
        return;
    }
    const int best = candidate_rank(s->v, &rules, &d->candidates);
    d->start = best >= 0 && site_takeover_keeps_promise(s->v, s->m, best);
    answer(d, d->start ? DECIDE_FAILOVER : DECIDE_DOWN_NO_CANDIDATE, TOPO_NO_WRITER, true);
}

/* The old writer's leases must be gone before another one is published: first a snapshot without a writer, then, when
 * all workers have drained it, the successor. */
static void barrier(const struct view *v, const struct topology *prev, int published,
                    struct decision *d)
{
    if (d->verdict != DECIDE_SUCCEEDED || d->writer == published || prev->version == 0)
        return;
    if (published >= 0 || !v->drained)
        answer(d, DECIDE_SUCCEEDED, TOPO_NO_WRITER, true);
}

static void respect_patroni(const struct view *v, int published, struct decision *d)
{
    const enum patroni_verdict verdict =
        d->writer < 0 ? PATRONI_ALLOWS : v->nodes[d->writer].patroni;
    if (verdict == PATRONI_WAIT && d->writer != published)
        answer(d, DECIDE_NONE, TOPO_NO_WRITER, true);
    else if (verdict > PATRONI_WAIT)
        answer(d, DECIDE_NOT_LEADER, TOPO_NO_WRITER, true);
}

/* A takeover may have promoted the successor. Its adoption would give it a second leader, whose repairs remove the commits that the
 * takeover protects. */
static void respect_takeover(const struct scene *s, const struct decide_policy *p,
                             struct decision *d)
{
    if (d->verdict == DECIDE_SUCCEEDED && d->writer >= 0 && (p->unconfirmed & BIT(d->writer)) &&
        !decide_is_target(s->m, &s->v->nodes[d->writer]))
        answer(d, DECIDE_FENCED, TOPO_NO_WRITER, true);
}

/* An interrupted run told a node to promote, and it has not been asked since. */
static bool target_not_asked(const struct scene *s)
{
    int i = s->m->target[0] ? view_find(s->v, s->m->target) : -1;
    return i >= 0 && s->v->nodes[i].health.verdict == HEALTH_UNKNOWN;
}

/* A writer stays published only while it is the announced one and was seen as a primary. */
static int keep_if_primary(const struct scene *s)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    return a->seen && a->obs.role == ROLE_PRIMARY && view_may(a, MARK_SERVE) ? s->announced
                                                                             : TOPO_NO_WRITER;
}

/* Follow mode. The other manager will rewind a primary that it has replaced, so such a primary takes no write, even if its
 * successor cannot be adopted yet. After a start, every node is asked before the first write. */
static void respect_promotion(const struct scene *s, int published, struct decision *d)
{
    if (d->writer < 0)
        return;
    if (decide_superseder(s->v, d->writer) >= 0)
        answer(d, DECIDE_SUPERSEDED, TOPO_NO_WRITER, true);
    else if (published < 0 && !s->all_asked)
        answer(d, DECIDE_NONE, TOPO_NO_WRITER, true);
}

static void find_verdict(const struct view *v, const struct decide_memory *m,
                         const struct decide_policy *p, enum authority a,
                         const struct topology *prev, usec_t now, struct decision *out)
{
    struct scene s = decide_scene(v, m, p);
    out->vetoed_by = out->kept = -1;
    out->fenced = 0;
    out->start = false;
    out->candidates.n = 0;
    out->candidates.preferred = -1;
    memset(out->candidates.reason, 0, sizeof(out->candidates.reason));
    /* A zeroed snapshot is the one before the first: nothing was published. */
    int published = prev->version ? prev->writer : TOPO_NO_WRITER;
    if (v->tilt || a != AUTHORITY_HELD) {
        const bool holds = !prev->version || site_takeover_is_pending(m);
        answer(out, v->tilt ? DECIDE_TILT : DECIDE_NO_AUTHORITY, holds ? TOPO_NO_WRITER : published,
               holds || prev->holding);
        return;
    }
    if (s.announced < 0) {
        discover(&s, p, out);
        respect_patroni(v, published, out);
        return;
    }
    const struct view_node *w = &v->nodes[s.announced];
    const int renamed = alias_successor(v, s.claims, s.announced, m->writer_start, m->timeline);
    if (target_not_asked(&s))
        answer(out, DECIDE_NONE, TOPO_NO_WRITER, true);
    else if (site_takeover_is_pending(m) && p->mode != FAILOVER_FOLLOW)
        announced_abandoned(&s, out);
    else if (w->found && p->mode != FAILOVER_FOLLOW)
        answer(out, DECIDE_FENCED, TOPO_NO_WRITER, false);
    else if (renamed >= 0)
        answer(out, DECIDE_SUCCEEDED, renamed, false);
    else if ((s.claims & BIT(s.announced)) && !view_may(w, MARK_SERVE))
        announced_refused(&s, p, now, out);
    else if (s.claims & BIT(s.announced))
        announced_claims(&s, p, published, out);
    else if (w->health.verdict == HEALTH_UNKNOWN || (!w->seen && w->health.verdict != HEALTH_DOWN))
        answer(out, DECIDE_NONE, TOPO_NO_WRITER,
               true); /* After a restart: ask it before judging it. */
    else
        announced_gone(&s, p, now, out);
    if ((out->verdict == DECIDE_DOWN_VETOED || out->verdict == DECIDE_SUSPECT) &&
        out->writer != keep_if_primary(&s))
        answer(out, out->verdict, TOPO_NO_WRITER, true);
    /* Held since it was first refused: it stays so until it answers and its quorum has its position. Nor does anybody go to
     * one that was taken for dead and is only given another chance, or that was told to become a replica. */
    if ((p->quorum.k || w->health.forgiven_at || stepped_down(m)) && published < 0 &&
        w->health.verdict != HEALTH_OK &&
        (out->verdict == DECIDE_SUSPECT || out->verdict == DECIDE_DOWN_VETOED))
        answer(out, out->verdict, TOPO_NO_WRITER, true);
    if (p->mode == FAILOVER_FOLLOW)
        respect_promotion(&s, published, out);
    barrier(v, prev, published, out);
    respect_patroni(v, published, out);
    respect_takeover(&s, p, out);
    out->kept = out->verdict == DECIDE_REFILLING ? s.announced : out->writer;
}

/* Returns true if writes must wait although there may be a primary: during a hold, a rolling
 * restart, or until the read-only setting that an interrupted failover left on the primary is
 * removed. A process that is not the leader, or has seen no primary yet, leaves that decision to
 * the leader. */
static bool pauses_writes(const struct view *v, const struct decide_policy *p,
                          const struct topology *prev, const struct decision *d)
{
    if (d->verdict == DECIDE_NO_AUTHORITY || (p->coordinated && d->verdict == DECIDE_NONE))
        return false;
    const bool left_fenced =
        p->unfencing && d->writer >= 0 && prev->writer < 0 && v->nodes[d->writer].obs.read_only;
    return left_fenced || p->roll_holds || p->on_hold;
}

void decide(const struct view *v, const struct decide_memory *m, const struct decide_policy *p,
            enum authority a, const struct topology *prev, usec_t now, struct decision *out)
{
    BUG_ON(prev->version && prev->writer >= (int)v->n_nodes);
    find_verdict(v, m, p, a, prev, now, out);
    if (out->start && (p->too_soon || p->starting)) {
        out->start = false;
        out->verdict = p->too_soon ? DECIDE_DOWN_TOO_SOON : DECIDE_DOWN_STARTING;
    }
    out->paused = pauses_writes(v, p, prev, out);
}
