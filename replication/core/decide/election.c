#include "election.h"

#include <sys/param.h>

#include "decide_private.h"
#include "history.h"
#include "history_private.h"
#include "quorum_in_force.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

/* ---- what the nodes show ---- */

/* A deposed primary may have the record of a takeover that never succeeded. A drained copy that has left the cluster may have a leader
 * of its own. */
static bool may_testify(const struct scene *s, int i)
{
    const struct view_node *n = &s->v->nodes[i];
    const bool led = s->announced >= 0 && decide_answers(&s->v->nodes[s->announced]) &&
                     s->v->nodes[s->announced].obs.leader.claim;
    return view_of_cluster(n, s->system_identifier) && !n->found && n->timeline >= s->m->timeline &&
           !(n->drained && led && i != s->announced);
}

/* Returns the node on the newest timeline that shows a leader's session, or -1. The higher term decides a tie. */
static int find_session(const struct scene *s)
{
    int best = -1;
    for (int i = 0; i < s->v->n_nodes; i++) {
        const struct view_node *n = &s->v->nodes[i], *b = &s->v->nodes[MAX(best, 0)];
        if (!may_testify(s, i) || !decide_answers(n) || !n->obs.leader.claim)
            continue;
        if (best < 0 || n->timeline > b->timeline ||
            (n->timeline == b->timeline && n->obs.leader.claim > b->obs.leader.claim))
            best = i;
    }
    return best;
}

/* A session with our claim is that of our own earlier process, or of a tanist with a copy of our state_dir. */
static bool is_rival_session(const struct election *e, const struct election_look *l, int node)
{
    const struct view_node *n = &l->view->nodes[node];
    const struct leader_info *other = &n->obs.leader;
    if (other->claim == e->self.claim)
        return !leader_info_same_process(other, &e->self) && l->sole_since &&
               n->clock_asked > l->sole_since;
    return n->timeline > l->memory->timeline ||
           leader_info_term(other->claim) >= leader_info_term(e->self.claim);
}

static bool has_rival_record(const struct election *e, const struct scene *s)
{
    for (int i = 0; i < s->v->n_nodes; i++) {
        const uint64_t record = s->v->nodes[i].obs.leader_record;
        if (may_testify(s, i) && record && record != e->self.claim &&
            leader_info_term(record) >= leader_info_term(e->self.claim))
            return true;
    }
    return false;
}

static bool is_replaced(const struct election *e, const struct election_look *l,
                        const struct scene *s)
{
    const int node = find_session(s);
    return has_rival_record(e, s) || (node >= 0 && is_rival_session(e, l, node));
}

/* The first leader writes no record, but its quorum shows that there was one. */
static bool has_predecessor(const struct election *e, const struct scene *s)
{
    for (int i = 0; i < s->v->n_nodes && !leader_info_term(e->self.claim); i++)
        if ((s->claims & BIT(i)) &&
            quorum_text_is_ours(s->v->nodes[i].obs.synchronous_standby_names))
            return true;
    return has_rival_record(e, s);
}

/* A promoted copy that the replicas ignore has not replaced the primary. */
static bool is_superseded(const struct view *v, int primary)
{
    const int other = decide_superseder(v, primary);
    if (other < 0)
        return false;
    const struct view_node *n = &v->nodes[other];
    return n->obs.role != ROLE_PRIMARY || view_followers(v, other) > 0 ||
           !(n->drained || view_followers(v, primary) > 0);
}

/* ---- a takeover ---- */

/* The former leader may have promoted a node just before its end. */
static int primary_to_take(const struct scene *s)
{
    const bool stays =
        s->announced >= 0 && (s->claims & BIT(s->announced)) && !is_superseded(s->v, s->announced);
    const int i = stays ? s->announced : decide_newest_claim(s, s->claims, s->m->timeline);
    const bool fits = i >= 0 && s->all_asked && may_testify(s, i) &&
                      s->v->nodes[i].health.verdict == HEALTH_OK && !is_superseded(s->v, i);
    return fits ? i : -1;
}

/* Returns true if enough of the primary's synchronous standbys stream, and show `record` unless that is 0. For a list that tanist
 * cannot read, any replica counts. By draining a node that does not stream, the operator says that nobody promotes it. */
static bool standbys_confirm(const struct scene *s, int primary, uint64_t record)
{
    const char *names = s->v->nodes[primary].obs.synchronous_standby_names;
    struct quorum_record in_force;
    quorum_in_force(names, s->v, &in_force);
    const struct quorum_config *c = quorum_newest(&in_force);
    const uint64_t standbys = c ? quorum_members(c, s->v) : ~(BIT(primary) | view_found(s->v));
    int confirming = 0, missing = 0;
    for (int i = 0; i < s->v->n_nodes && names[0]; i++) {
        const struct view_node *n = &s->v->nodes[i];
        if (!(standbys & BIT(i)))
            continue;
        if (view_of_cluster(n, s->system_identifier) && n->health.verdict == HEALTH_OK &&
            n->obs.streaming && (!record || n->obs.leader_record == record))
            confirming++;
        else
            missing += !n->drained;
    }
    return missing == 0 || confirming >= (c ? c->k : 1);
}

static void claim_next_term(struct election *e, const struct election_look *l)
{
    uint64_t highest = e->leader.claim;
    for (int i = 0; i < l->view->n_nodes; i++)
        highest = MAX(highest, l->view->nodes[i].obs.leader_record);
    e->self.claim = leader_info_claim(leader_info_term(highest) + 1, l->random);
}

static void lead(struct election *e)
{
    e->role = ELECTION_LEADER;
    e->wait = ELECTION_WAIT_NONE;
    e->vacant_since = 0;
}

static void follow(struct election *e)
{
    e->role = ELECTION_FOLLOWER;
    e->self.claim = 0;
    e->vacant_since = 0;
}

/* A new record is that of a candidate which has no session yet. The next term would depose it just as it wins, so it gets time. */
static void watch_vacancy(struct election *e, const struct election_look *l, int primary)
{
    if (primary < 0) {
        e->vacant_since = 0;
        return;
    }
    const uint64_t record = l->view->nodes[primary].obs.leader_record;
    if (!e->vacant_since || (e->role == ELECTION_FOLLOWER && record != e->record))
        e->vacant_since = l->now;
    e->record = record;
}

static enum election_wait why_wait(const struct election *e, const struct election_look *l,
                                   const struct scene *s, int primary)
{
    if (primary < 0)
        return ELECTION_WAIT_PRIMARY;
    if (s->v->tilt || l->now - e->vacant_since < l->vacancy)
        return ELECTION_WAIT_VACANCY;
    /* The record would depose a leader that returns, so it is not written for a takeover that cannot succeed. */
    if (!standbys_confirm(s, primary, 0))
        return ELECTION_WAIT_STANDBYS;
    const bool recorded = e->self.claim &&
                          s->v->nodes[primary].obs.leader_record == e->self.claim &&
                          standbys_confirm(s, primary, e->self.claim);
    return recorded ? ELECTION_WAIT_NONE : ELECTION_WAIT_RECORD;
}

/* A tanist that has never served a primary may be the only one, with a new state_dir. It gives way to any session, and to nothing else.
 * Its new term deposes a predecessor that returns. */
static void step_newcomer(struct election *e, const struct election_look *l, const struct scene *s)
{
    const int node = find_session(s);
    if (node >= 0 && s->v->nodes[node].obs.leader.claim != e->self.claim)
        follow(e);
    else if (has_predecessor(e, s))
        claim_next_term(e, l);
}

int election_step(struct election *e, const struct election_look *l)
{
    const struct scene s = decide_scene(l->view, l->memory, l->policy);
    if (e->role == ELECTION_LEADER && !l->memory->writer[0])
        step_newcomer(e, l, &s);
    else if (e->role != ELECTION_FOLLOWER && is_replaced(e, l, &s))
        follow(e);
    if (e->role == ELECTION_LEADER)
        return -1;
    const int led = find_session(&s), primary = primary_to_take(&s);
    if (led >= 0) {
        e->leader = s.v->nodes[led].obs.leader;
        e->wait = ELECTION_WAIT_LEADER;
        follow(e);
        return -1;
    }
    watch_vacancy(e, l, primary);
    e->wait = why_wait(e, l, &s, primary);
    if (e->wait == ELECTION_WAIT_NONE) {
        lead(e);
        return primary;
    }
    if (e->wait != ELECTION_WAIT_RECORD)
        return -1;
    if (e->role == ELECTION_FOLLOWER)
        claim_next_term(e, l);
    e->role = ELECTION_CANDIDATE;
    return primary;
}

void election_seize(struct election *e, const struct election_look *l)
{
    claim_next_term(e, l);
    lead(e);
}

bool election_lacks_record(const struct election *e, const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    return leader_info_term(v->nodes[primary].obs.leader_record) < leader_info_term(e->self.claim);
}

/* ---- a follower's primary and memory ---- */

int election_served(const struct election *e, const struct election_look *l,
                    const struct decision *own)
{
    const struct scene s = decide_scene(l->view, l->memory, l->policy);
    const int led = find_session(&s), i = led >= 0 ? led : own->writer;
    if (i < 0 || (e->leader.claim && e->leader.activity != LEADER_SERVES))
        return TOPO_NO_WRITER;
    const struct view_node *n = &s.v->nodes[i];
    const bool was_served = i == s.announced && n->obs.postmaster_start == s.m->writer_start &&
                            n->timeline == s.m->timeline;
    const bool admitted = led >= 0 ? s.all_asked : was_served || own->verdict == DECIDE_DISCOVERED;
    return admitted && n->obs.role == ROLE_PRIMARY && !is_superseded(s.v, i) ? i : TOPO_NO_WRITER;
}

bool election_forget(struct decide_memory *m, const struct view *v, int served)
{
    const bool changed = m->quorum.n || m->step || m->target[0] || m->fenced[0] || m->demoted[0];
    m->quorum.n = m->plan.n = m->step = m->kind = 0;
    m->target[0] = m->fenced[0] = m->demoted[0] = '\0';
    return (served >= 0 && history_overrule(m, v, served)) || changed;
}

void election_inherit(struct decide_memory *m, const struct view *v, const struct decide_policy *p,
                      int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const struct view_node *n = &v->nodes[primary];
    const bool is_announced = strcmp(m->writer, n->name) == 0;
    quorum_in_force(n->obs.synchronous_standby_names, v, is_announced ? &m->quorum : &m->plan);
    /* decide() ends the former leader's promotion as it would end one of an earlier process. */
    if (!is_announced)
        (void)str_copy(m->target, sizeof(m->target), n->name);
    else if (n->timeline > m->timeline)
        decide_remember_primary(m, n->name, n->timeline, n->obs.flush_lsn);
    history_protect(m, v, p, primary);
}
