#include "decide.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "alias.h"
#include "replication/core/failover/failover.h"
#include "slots.h"

#define BIT(i) (UINT64_C(1) << (i))

void decide_policy_default(struct decide_policy *p)
{
    *p = (struct decide_policy){
        .mode = FAILOVER_MANUAL,
        .failover_max_lag = UINT64_C(1) << 20,
        .veto_fresh = 2 * USEC_PER_SEC,
    };
    quorum_policy_default(&p->quorum);
}

/* What the rules below look at, gathered once. */
struct scene {
    const struct view *v;
    const struct decide_memory *m;
    uint64_t system_identifier; /* 0: unknown or disputed */
    uint32_t newest;            /* newest timeline of our nodes */
    int announced;              /* index, or -1 */
    uint64_t claims;            /* answering primaries of our cluster */
    bool all_asked;             /* every node has a verdict */
};

static bool answers(const struct view_node *n)
{
    return n->health.verdict == HEALTH_OK || n->health.verdict == HEALTH_SUSPECT;
}

/* Configured nodes come first. */
static bool has_only_found(const struct view *v)
{
    return v->n_nodes > 0 && v->nodes[0].found;
}

/* The nodes whose system identifier may be the cluster's. */
static uint64_t identifying(const struct view *v)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].seen && (!v->nodes[i].found || has_only_found(v)))
            bits |= BIT(i);
    return bits;
}

uint64_t decide_common_identifier(const struct view *v)
{
    const uint64_t voters = identifying(v);
    uint64_t best = 0;
    int best_votes = 0;
    bool tie = false;
    for (int i = 0; i < v->n_nodes; i++) {
        if (!(voters & BIT(i)))
            continue;
        uint64_t id = v->nodes[i].obs.system_identifier;
        int votes = 0;
        for (int j = 0; j < v->n_nodes; j++)
            votes += (voters & BIT(j)) && v->nodes[j].obs.system_identifier == id;
        /* A name can have any number of addresses of another cluster, so a majority of found nodes proves nothing. */
        if (has_only_found(v) && best && id != best)
            return 0;
        if (votes == best_votes && id != best)
            tie = true;
        if (votes > best_votes) {
            best = id;
            best_votes = votes;
            tie = false;
        }
    }
    return tie ? 0 : best;
}

static struct scene gather(const struct view *v, const struct decide_memory *m,
                           const struct decide_policy *p)
{
    /* A found primary cannot be fenced or given a quorum, so only another manager can make it the writer. */
    const bool found_may_write = p->mode == FAILOVER_FOLLOW;
    struct scene s = {.v = v, .m = m, .all_asked = !(v->looking && found_may_write)};
    s.system_identifier = m->system_identifier ? m->system_identifier : decide_common_identifier(v);
    s.announced = m->writer[0] ? view_find(v, m->writer) : -1;
    s.newest = m->timeline;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const bool may_write = !n->found || found_may_write;
        if (n->health.verdict == HEALTH_UNKNOWN && may_write)
            s.all_asked = false;
        if (!view_of_cluster(n, s.system_identifier))
            continue;
        if (n->timeline > s.newest)
            s.newest = n->timeline;
        if (answers(n) && n->obs.role == ROLE_PRIMARY && may_write)
            s.claims |= BIT(i);
    }
    s.claims = alias_unique(v, s.claims, s.announced);
    return s;
}

/* We told it to promote, and did not hear what became of that. */
static bool is_target(const struct scene *s, int i)
{
    return s->m->step >= FAILOVER_PROMOTING && !strcmp(s->m->target, s->v->nodes[i].name);
}

/* The one claim on the highest timeline above `above`, -1 if there is none, -2 if two share that timeline and neither was
 * promoted by us. */
static int newest_claim(const struct scene *s, uint64_t claims, uint32_t above)
{
    int best = -1;
    bool tie = false;
    for (int i = 0; i < s->v->n_nodes; i++) {
        const uint32_t at = s->v->nodes[i].timeline,
                       most = best < 0 ? above : s->v->nodes[best].timeline;
        if (!(claims & BIT(i)) || at <= above)
            continue;
        if (at > most || (at == most && is_target(s, i))) {
            best = i;
            tie = false;
        } else if (at == most && !is_target(s, best)) {
            tie = true;
        }
    }
    return tie ? -2 : best;
}

/* Node i is a replica whose receiver hears the writer, not another replica (a cascade). A writer that was never seen (a
 * restart while it is out of reach) has no timeline to compare: then its replica must name it. */
static bool follows(const struct view *v, int writer, int i)
{
    const struct view_node *n = &v->nodes[i];
    const uint32_t timeline = v->nodes[writer].timeline;
    const int from = view_upstream(v, i);
    if (n->found && from != writer)
        return false;
    return i != writer && n->seen && n->health.verdict == HEALTH_OK && n->obs.streaming &&
           (timeline ? n->timeline == timeline && (from < 0 || from == writer) : from == writer);
}

int decide_veto(const struct view *v, int writer, const struct decide_policy *p, usec_t now)
{
    /* Keepalive messages and reads need no disk. */
    if (writer < 0 || !v->nodes[writer].health.suspect_at ||
        v->nodes[writer].health.reason == HEALTH_STALLED)
        return -1;
    /* The last words before it refused to be asked do not count. */
    if (v->heard_at > v->nodes[writer].health.suspect_at &&
        v->heard_at > v->nodes[writer].health.refused_at && now - v->heard_at <= p->veto_fresh)
        return writer;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!follows(v, writer, i) || n->obs.role != ROLE_REPLICA || !n->obs.message_age_known)
            continue;
        /* Heard after the trouble began, and not long ago: a stopped primary leaves receivers that still say
         * "streaming", and its last words do not count. */
        usec_t heard = n->obs.received_at - n->obs.message_age;
        if (heard > v->nodes[writer].health.suspect_at && now - heard <= p->veto_fresh)
            return i;
    }
    return -1;
}

/* A replica whose receiver was at work may still speak for the writer: wait until it was asked after the trouble began,
 * and, while its receiver goes on, for a message of the writer as long as a veto would be fresh. A receiver that ended
 * (the postmaster is gone) closes the question at once; a replica that does not answer is no witness. */
static bool votes_open(const struct view *v, int writer, const struct decide_policy *p, usec_t now)
{
    const usec_t since = health_trouble(&v->nodes[writer].health);
    if (!since || now - since >= p->veto_fresh || v->nodes[writer].health.reason == HEALTH_STALLED)
        return false;
    for (int i = 0; i < v->n_nodes; i++)
        if (follows(v, writer, i))
            return true;
    return false;
}

static void answer(struct decision *d, enum decide_verdict verdict, int writer, bool holding)
{
    d->verdict = verdict;
    d->writer = writer;
    d->holding = holding;
}

/* Nothing announced ever (or its node is gone from the configuration). */
static void discover(const struct scene *s, struct decision *d)
{
    d->fenced = s->claims;
    if (!s->system_identifier) {
        const bool seen = identifying(s->v) != 0;
        answer(d, s->all_asked && seen ? DECIDE_MIXED : DECIDE_NONE, TOPO_NO_WRITER, !s->all_asked);
        return;
    }
    if (!s->claims || !s->all_asked) {
        /* An old primary may be the first to answer: wait until every node was asked once. */
        d->fenced = 0;
        answer(d, DECIDE_NONE, TOPO_NO_WRITER, true);
        return;
    }
    int w = newest_claim(s, s->claims, 0);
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
    d->fenced &= ~BIT(w);
    answer(d, DECIDE_DISCOVERED, w, false);
}

/* Quorum mode: a node that we told to promote has all that was acknowledged. Nothing is known of any other. */
static bool titled(const struct scene *s, const struct decide_policy *p, int i)
{
    return !p->quorum.k || !s->m->quorum.n || is_target(s, i);
}

bool decide_abandon(struct decide_memory *m, const struct view *v, const struct decision *d)
{
    if (d->kept < 0 || !m->quorum.n || !m->target[0] ||
        strcmp(v->nodes[d->kept].name, m->writer) != 0)
        return false;
    m->target[0] = '\0';
    m->step = m->kind = 0;
    m->plan.n = 0;
    return true;
}

/* Another node that was promoted by us (an interrupted run) or by somebody else and must be adopted although the
 * announced writer may still claim; -1 if none. */
static int successor_beside(const struct scene *s, const struct decide_policy *p, uint32_t than)
{
    uint64_t claims = s->claims & ~BIT(s->announced);
    for (int i = 0; i < s->v->n_nodes; i++)
        if ((claims & BIT(i)) && !titled(s, p, i))
            claims &= ~BIT(i);
    int w = newest_claim(s, claims, than);
    if (w < 0 || s->v->nodes[w].health.verdict != HEALTH_OK)
        return -1;
    if (is_target(s, w) || s->v->nodes[w].patroni_leader)
        return w;
    if (view_followers(s->v, s->announced) > 0 && p->mode != FAILOVER_FOLLOW)
        return -1;
    /* Follow mode: a promoted node that replicas ignore may be a copy that was taken out of the cluster. */
    const bool alone = p->mode == FAILOVER_FOLLOW && view_followers(s->v, s->announced) == 0 &&
                       decide_superseder(s->v, s->announced) == w;
    return view_followers(s->v, w) > 0 || alone ? w : -1;
}

/* While it was away, or since its restart, commits may have become visible on the writer that no member has (a restart
 * ends the wait of a commit for its quorum). Nobody may see them before the quorum has them. */
static bool refilling(const struct scene *s, const struct decide_policy *p)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    const struct quorum_config *c = quorum_newest(&s->m->quorum);
    if (!p->quorum.k || !c || !c->k)
        return false;
    if (a->health.verdict != HEALTH_OK)
        return a->health.reason == HEALTH_REFUSED_ONCE || a->health.reason == HEALTH_STARTING;
    return s->m->writer_start && a->obs.postmaster_start != s->m->writer_start &&
           !quorum_covered(&s->m->quorum, s->v, s->announced, a->obs.flush_lsn);
}

static void announced_claims(const struct scene *s, const struct decide_policy *p,
                             struct decision *d)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    d->fenced = s->claims & ~BIT(s->announced);
    if (a->timeline < s->m->timeline) { /* Restored from an old copy: not what we announced. */
        d->fenced |= BIT(s->announced);
        answer(d, DECIDE_FENCED, TOPO_NO_WRITER, false);
        return;
    }
    int other = successor_beside(s, p, a->timeline);
    if (other >= 0) {
        d->fenced = s->claims & ~BIT(other);
        answer(d, DECIDE_SUCCEEDED, other, false);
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

static void rank_for_failover(const struct scene *s, const struct decide_policy *p,
                              struct decision *d)
{
    struct candidate_rules rules = {
        .system_identifier = s->system_identifier,
        .timeline = s->m->timeline,
        .writer_lsn = s->m->writer_lsn,
        .writer = s->announced,
        .named = -1,
        /* The quorum proves what the candidate has: no bound is needed. */
        .max_lag = p->quorum.k ? UINT64_MAX : p->failover_max_lag,
    };
    lsn_t seen = view_position(s->v, s->announced);
    if (view_of_cluster(&s->v->nodes[s->announced], s->system_identifier) &&
        seen > rules.writer_lsn)
        rules.writer_lsn = seen;
    (void)candidate_rank(s->v, &rules, &d->candidates);
}

/* A newer timeline is no title by itself: a node that was promoted while the announced writer went on serving, or that
 * lacks more than failover may lose, has forked off and would take the writes since then away. In follow mode the
 * other tool decides. */
static bool forked_off(const struct scene *s, const struct decide_policy *p, int i)
{
    const struct view_node *n = &s->v->nodes[i], *a = &s->v->nodes[s->announced];
    if (p->mode == FAILOVER_FOLLOW)
        return false;
    /* The old primary of an interrupted switchover answers beside the target, but is fenced. */
    if (!is_target(s, i) && n->primary_since && a->health.last_ok > n->primary_since &&
        a->obs.role == ROLE_PRIMARY)
        return true;
    return n->obs.flush_lsn < s->m->writer_lsn &&
           s->m->writer_lsn - n->obs.flush_lsn > p->failover_max_lag;
}

/* The primary that the announced writer itself streams from, by somebody's will and with its history, while nobody follows
 * another one; -1 none. Its timeline may be the announced one or an older one: somebody promoted two nodes and took one of
 * them back. */
static int followed_by(const struct scene *s, const struct decide_policy *p)
{
    const int w = view_upstream(s->v, s->announced);
    for (int i = 0; i < s->v->n_nodes; i++)
        if (i != w && (s->claims & BIT(i)) && view_followers(s->v, i) > 0)
            return -1;
    if (w < 0 || !(s->claims & BIT(w)) || !titled(s, p, w) ||
        s->v->nodes[s->announced].timeline != s->v->nodes[w].timeline)
        return -1;
    return s->v->nodes[w].health.verdict == HEALTH_OK ? w : -1;
}

/* A found primary that is started again may get another address, and is then another node on the same timeline. A copy would lack
 * WAL, or would have been seen beside it. Returns that node, or -1. */
static int restarted_elsewhere(const struct scene *s)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    if (!a->found || !s->m->timeline || !(a->leaving || answers(a)))
        return -1;
    const int w = newest_claim(s, s->claims, s->m->timeline - 1);
    if (w < 0)
        return -1;
    const struct view_node *n = &s->v->nodes[w];
    const struct topo_sample last =
        s->v->history_of == s->announced ? s->v->sample : (struct topo_sample){0};
    const bool has_all = n->obs.flush_lsn >= s->m->writer_lsn && n->obs.flush_lsn >= last.flush_lsn;
    return n->health.verdict == HEALTH_OK && has_all && n->primary_since > last.sent_at ? w : -1;
}

/* The announced writer does not serve (down, or a replica, or replaced by another cluster's node). */
static void announced_gone(const struct scene *s, const struct decide_policy *p, usec_t now,
                           struct decision *d)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    bool demoted =
        answers(a) && view_of_cluster(a, s->system_identifier) && a->obs.role == ROLE_REPLICA;
    d->fenced = s->claims;
    uint64_t claims = s->claims & ~BIT(s->announced);
    for (int i = 0; i < s->v->n_nodes; i++)
        if ((claims & BIT(i)) && (!titled(s, p, i) || forked_off(s, p, i)))
            claims &= ~BIT(i);
    int w = newest_claim(s, claims, s->m->timeline);
    if (w == -1)
        w = restarted_elsewhere(s);
    if (w == -2) {
        answer(d, DECIDE_MANY, TOPO_NO_WRITER, false);
        return;
    }
    if (w >= 0 && s->v->nodes[w].health.verdict == HEALTH_OK) {
        d->fenced &= ~BIT(w);
        answer(d, DECIDE_SUCCEEDED, w, false);
        return;
    }
    if (demoted && (w = followed_by(s, p)) >= 0) {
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
    rank_for_failover(s, p, d);
    d->vetoed_by = decide_veto(s->v, s->announced, p, now);
    if (d->vetoed_by >= 0) {
        answer(d, DECIDE_DOWN_VETOED, s->announced, false);
        return;
    }
    if (votes_open(s->v, s->announced, p, now)) {
        answer(d, DECIDE_SUSPECT, s->announced, false);
        return;
    }
    if (p->mode != FAILOVER_AUTOMATIC && !ours) {
        answer(d, DECIDE_DOWN_MANUAL, TOPO_NO_WRITER, true);
        return;
    }
    if (p->planned && !ours) {
        answer(d, DECIDE_DOWN_PLANNED, TOPO_NO_WRITER, true);
        return;
    }
    if (p->quorum.k && !quorum_revoked(&s->m->quorum, s->v, view_ready(s->v, s->announced))) {
        answer(d, DECIDE_DOWN_QUORUM, TOPO_NO_WRITER, true);
        return;
    }
    if (d->candidates.n == 0) {
        answer(d, DECIDE_DOWN_NO_CANDIDATE, TOPO_NO_WRITER, true);
        return;
    }
    answer(d, DECIDE_FAILOVER, TOPO_NO_WRITER, true);
    d->start = true;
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

/* An interrupted run told a node to promote, and it has not been asked since. */
static bool target_not_asked(const struct scene *s)
{
    int i =
        s->m->step >= FAILOVER_PROMOTING && s->m->target[0] ? view_find(s->v, s->m->target) : -1;
    return i >= 0 && s->v->nodes[i].health.verdict == HEALTH_UNKNOWN;
}

/* A writer stays published only while it is the announced one and was seen as a primary. */
static int keep_if_primary(const struct scene *s)
{
    const struct view_node *a = &s->v->nodes[s->announced];
    return a->seen && a->obs.role == ROLE_PRIMARY ? s->announced : TOPO_NO_WRITER;
}

int decide_superseder(const struct view *v, int writer)
{
    BUG_ON(writer < 0 || writer >= v->n_nodes);
    const struct view_node *w = &v->nodes[writer];
    int found = -1;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const struct timeline_history *h = &n->obs.lineage;
        if (!view_of_cluster(n, w->obs.system_identifier) || n->timeline <= w->timeline ||
            (h->timeline && !timeline_is_ancestor(h, w->timeline)))
            continue;
        if (found < 0 || n->obs.role == ROLE_PRIMARY)
            found = i;
    }
    return found;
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

void decide(const struct view *v, const struct decide_memory *m, const struct decide_policy *p,
            enum authority a, const struct topology *prev, usec_t now, struct decision *out)
{
    BUG_ON(prev->version && prev->writer >= (int)v->n_nodes);
    struct scene s = gather(v, m, p);
    out->vetoed_by = out->kept = -1;
    out->fenced = 0;
    out->start = false;
    out->candidates.n = 0;
    out->candidates.preferred = -1;
    memset(out->candidates.reason, 0, sizeof(out->candidates.reason));
    /* A zeroed snapshot is the one before the first: nothing was published. */
    int published = prev->version ? prev->writer : TOPO_NO_WRITER;
    if (v->tilt || a != AUTHORITY_HELD) {
        answer(out, v->tilt ? DECIDE_TILT : DECIDE_NO_AUTHORITY, published,
               prev->version ? prev->holding : true);
        return;
    }
    if (s.announced < 0) {
        discover(&s, out);
        respect_patroni(v, published, out);
        return;
    }
    const struct view_node *w = &v->nodes[s.announced];
    const int renamed = alias_successor(v, s.claims, s.announced, m->writer_start, m->timeline);
    if (target_not_asked(&s))
        answer(out, DECIDE_NONE, TOPO_NO_WRITER, true);
    else if (w->found && p->mode != FAILOVER_FOLLOW)
        answer(out, DECIDE_FENCED, TOPO_NO_WRITER, false);
    else if (renamed >= 0)
        answer(out, DECIDE_SUCCEEDED, renamed, false);
    else if (s.claims & BIT(s.announced))
        announced_claims(&s, p, out);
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
    out->kept = out->verdict == DECIDE_REFILLING ? s.announced : out->writer;
}

static const struct {
    const char *name, *text;
} verdicts[DECIDE_NR] = {
    [DECIDE_STEADY] = {"steady", "the primary serves"},
    [DECIDE_SUSPECT] = {"suspect",
                        "the primary does not answer as it should; not yet declared down"},
    [DECIDE_DISCOVERED] = {"discovered", "found the primary"},
    [DECIDE_SUCCEEDED] = {"succeeded", "another node was promoted and takes over as the primary"},
    [DECIDE_FAILOVER] = {"failover", "the primary is down and a replica can take over"},
    [DECIDE_DOWN_VETOED] = {"down-vetoed", "the primary does not answer probes, but a replica "
                                           "still streams from it, or it answers clients"},
    [DECIDE_DOWN_MANUAL] = {"down-manual",
                            "the primary is down; waiting for the operator (failover.mode)"},
    [DECIDE_DOWN_PLANNED] = {"down-planned",
                             "the primary is away for planned work (PAUSE): no failover by itself"},
    [DECIDE_DOWN_NO_CANDIDATE] = {"down-no-candidate",
                                  "the primary is down and no replica may be promoted"},
    [DECIDE_DEMOTED] = {"demoted", "the primary became a replica and no other node was promoted"},
    [DECIDE_NOT_LEADER] = {"not-leader", "Patroni does not confirm the primary as its leader"},
    [DECIDE_DOWN_QUORUM] = {"down-quorum",
                            "the primary is down and too few replicas of its quorum can be "
                            "detached: a promotion could lose acknowledged writes"},
    [DECIDE_DOWN_TOO_SOON] =
        {"down-too-soon",
         "the primary is down so soon after the last failover that min_interval is waited for"},
    [DECIDE_DOWN_STARTING] = {"down-starting",
                              "the primary is being started: a failover waits for the result"},
    [DECIDE_REFILLING] =
        {"refilling",
         "the primary was restarted; clients wait until its synchronous replicas have caught up"},
    [DECIDE_NONE] = {"none", "no primary has been found yet"},
    [DECIDE_MANY] = {"many", "there are several primaries and no rule shows which one is right"},
    [DECIDE_MIXED] = {"mixed", "the nodes belong to different clusters"},
    [DECIDE_FENCED] = {"fenced",
                       "the only primary is not on the newest known timeline and may not serve"},
    [DECIDE_SUPERSEDED] = {"superseded",
                           "another node was promoted: the old primary takes no writes any more"},
    [DECIDE_TILT] = {"tilt", "time jumped: observing only"},
    [DECIDE_NO_AUTHORITY] = {"no-authority", "this tanist is not the leader of the cluster"},
};

const char *decide_verdict_name(enum decide_verdict v)
{
    return v >= 1 && v < DECIDE_NR ? verdicts[v].name : "invalid";
}

const char *decide_verdict_text(enum decide_verdict v)
{
    return v >= 1 && v < DECIDE_NR ? verdicts[v].text : "is in an invalid state";
}
