#include "proof.h"

#include <string.h>

#include "history_private.h"
#include "minimum_lsn.h"
#include "replication/base/bug.h"
#include "site_takeover.h"

static bool is_primary_of(const struct decide_memory *m, const struct view_node *n)
{
    return strcmp(m->writer, n->name) == 0 && m->timeline == n->timeline;
}

/* Compares the present postmaster of the announced primary with what was acknowledged. */
static enum proof_reason check_incarnation(const struct view *v, int primary)
{
    const struct acknowledged *known = &v->acknowledged;
    if (known->state == ACKNOWLEDGED_SET_BACK)
        return PROOF_LACKS_WAL;
    const bool checked = known->state != ACKNOWLEDGED_CHECKING &&
                         known->incarnation == v->nodes[primary].obs.postmaster_start;
    return checked ? PROOF_OK : PROOF_UNCHECKED;
}

bool proof_is_pending(const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    return v->acknowledged.timeline == v->nodes[primary].timeline &&
           check_incarnation(v, primary) == PROOF_UNCHECKED;
}

/* Returns true if the replica may be within v->reused, the range of LSNs that the primary has
 * written twice with different WAL. An unreachable replica may have replayed into that range since
 * it was last seen. */
static bool may_be_at_reused_position(const struct view *v, const struct view_node *n)
{
    const bool unseen = n->health.verdict != HEALTH_OK && n->timeline == v->reused.timeline &&
                        n->obs.replay_lsn <= v->reused.to;
    return unseen || reused_lsns_contain(&v->reused, n->timeline, n->obs.replay_lsn);
}

bool proof_may_read(const struct view *v, int replica)
{
    BUG_ON(replica < 0 || replica >= v->n_nodes);
    const struct view_node *n = &v->nodes[replica];
    return view_may(n, MARK_READ) ||
           (!view_must_not(n, MARK_READ) && !may_be_at_reused_position(v, n));
}

/* Maintenance and a takeover admit a primary that lacks commits. Without a record of that, the next process would replace the node,
 * whatever clients have committed there. */
static bool awaits_record(const struct proof_facts *f, int node)
{
    const struct view_node *n = &f->view->nodes[node];
    const struct decide_memory *m = f->memory;
    if (f->policy->coordinated)
        return m->timeline && (n->timeline != m->timeline || n->timeline != f->stored->timeline);
    if (!m->writer[0] || is_primary_of(f->stored, n))
        return false;
    return site_takeover_is_pending(m) || (f->policy->deliberate && n->timeline != m->timeline &&
                                           !history_suffices(f->view, m, f->policy, node));
}

static enum proof_reason check_serve(const struct proof_facts *f, const struct proof_request *r)
{
    const struct view_node *n = &f->view->nodes[r->node];
    const struct decide_memory *m = f->memory;
    if (f->view->follows)
        return PROOF_OK;
    if (awaits_record(f, r->node))
        return PROOF_UNRECORDED;
    if (!view_may(n, MARK_SERVE))
        return PROOF_OTHER_HISTORY;
    /* The decision for a successor has compared its history. */
    if (r->decided && !is_primary_of(m, n))
        return PROOF_OK;
    const bool admitted = r->decided || r->published || n->obs.postmaster_start == m->writer_start;
    /* A snapshot brings its old settings, and only a leader can put the quorum in force again. */
    if (!admitted && m->quorum.n && m->quorum.c[0].k && !n->obs.synchronous_standby_names[0])
        return PROOF_UNCHECKED;
    /* The record has only just arrived, so nothing is compared yet. */
    if (f->view->acknowledged.timeline != n->timeline)
        return admitted || !m->timeline ? PROOF_OK : PROOF_UNCHECKED;
    const enum proof_reason reason = check_incarnation(f->view, r->node);
    return reason == PROOF_UNCHECKED && (r->published || r->by_failover) ? PROOF_OK : reason;
}

static bool is_unproven_source(const struct proof_facts *f, int source)
{
    if (source < 0)
        return false;
    const struct view_node *n = &f->view->nodes[source];
    const bool restarted = is_primary_of(f->memory, n) && n->obs.role == ROLE_PRIMARY &&
                           f->memory->writer_start &&
                           n->obs.postmaster_start != f->memory->writer_start;
    return !view_may(n, MARK_SEND) || (restarted && check_incarnation(f->view, source) != PROOF_OK);
}

/* A site that was given up may have used the number of any timeline that the primary went on with. */
static bool has_gone_on_at_lost_site(const struct decide_memory *m, const struct view_node *n)
{
    const struct history_mark *mark = history_mark_of(m, n->name);
    return mark && mark_row(mark->history)->site_lost &&
           (n->timeline > mark->timeline || n->timeline >= m->timeline);
}

static bool must_be_compared_first(const struct view_node *n)
{
    return view_mark(n)->end == MARK_END_COMPARISON && n->slot != NODE_SLOT_FREE;
}

static enum proof_reason check_follow(const struct proof_facts *f, const struct proof_request *r)
{
    const struct view_node *n = &f->view->nodes[r->node];
    if (n->obs.role == ROLE_REPLICA &&
        (view_must_not(n, MARK_FOLLOW) || has_gone_on_at_lost_site(f->memory, n)))
        return PROOF_OTHER_HISTORY;
    if (n->obs.role == ROLE_REPLICA && must_be_compared_first(n))
        return PROOF_UNCHECKED;
    return is_unproven_source(f, r->source) ? PROOF_SOURCE_UNPROVEN : PROOF_OK;
}

/* The next process would take the fence or the demotion of a switchover for the operator's work, and leave the cluster without writes.
 * Nor would it know a quorum, or the node that a takeover has promoted. */
bool proof_needs_record(const struct decide_memory *m, const struct decide_policy *p)
{
    BUG_ON(!p);
    return p->coordinated || p->quorum.k || m->step == FAILOVER_CATCHUP ||
           (m->step == FAILOVER_HOLDING && m->kind == FAILOVER_SWITCHOVER) ||
           (m->step == FAILOVER_PROMOTING && site_takeover_is_pending(m));
}

static enum proof_reason check_promote(const struct proof_facts *f, const struct proof_request *r)
{
    const struct view_node *n = &f->view->nodes[r->node];
    const lsn_t has = view_position(f->view, r->node);
    if (strcmp(f->stored->target, n->name) != 0 && proof_needs_record(f->memory, f->policy))
        return PROOF_UNRECORDED;
    if (!view_may(n, MARK_PROMOTE))
        return PROOF_OTHER_HISTORY;
    const bool suffices = f->policy->quorum.k
                              ? r->accept_loss || minimum_lsn_is_met(f->view, f->stored, r->node)
                              : history_is_within(has, r->old_lsn, f->policy->failover_max_lag);
    return suffices || r->force ? PROOF_OK : PROOF_LACKS_WAL;
}

/* Data on which no server starts cannot be compared. It stays only if it was seen to have WAL of its own. */
static bool protects(enum node_history mark, const struct view_node *n, enum proof_data data)
{
    const struct mark_row *row = mark_row(mark);
    if (row->may[MARK_OVERWRITE] == MARK_YES || data == PROOF_DATA_NEW_COPY)
        return false;
    const bool unread =
        row->may[MARK_OVERWRITE] == MARK_IF && (row->end == MARK_END_COMPARISON || !n->seen);
    return !(unread && data == PROOF_DATA_UNUSABLE);
}

bool proof_marks_are_complete(const struct view *v, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    return view_mark(&v->nodes[primary])->end != MARK_END_COMPARISON;
}

static enum proof_reason check_overwrite(const struct proof_facts *f, const struct proof_request *r)
{
    const struct view_node *n = &f->view->nodes[r->node];
    if (is_unproven_source(f, r->source))
        return PROOF_SOURCE_UNPROVEN;
    if (r->data == PROOF_DATA_GIVEN_UP)
        return PROOF_OK;
    if (r->source >= 0 && !proof_marks_are_complete(f->view, r->source))
        return PROOF_SOURCE_UNPROVEN;
    if (protects(n->history, n, r->data))
        return PROOF_PROTECTED;
    const struct history_mark *stored = history_mark_of(f->stored, n->name);
    /* The repair makes a promoted node a replica, which only its mark then tells from a replica of the primary. */
    const bool mark_may_be_lost =
        !stored && view_may(n, MARK_OVERWRITE) && !view_may(n, MARK_TESTIFY);
    if (mark_may_be_lost || (stored && protects(stored->history, n, r->data)) ||
        (r->source >= 0 && !is_primary_of(f->stored, &f->view->nodes[r->source])))
        return PROOF_UNRECORDED;
    return PROOF_OK;
}

enum proof_reason proof_check(const struct proof_facts *f, const struct proof_request *r)
{
    BUG_ON(r->node < 0 || r->node >= f->view->n_nodes);
    BUG_ON(r->source >= f->view->n_nodes);
    switch (r->verb) {
    case PROOF_SERVE:
        return check_serve(f, r);
    case PROOF_FOLLOW:
        return check_follow(f, r);
    case PROOF_PROMOTE:
        return check_promote(f, r);
    case PROOF_OVERWRITE:
        return check_overwrite(f, r);
    }
    BUG("a request without a verb");
}

const char *proof_reason_text(enum proof_reason r)
{
    static const char *const texts[PROOF_REASON_NR] = {
        [PROOF_OK] = "has the primary's history",
        [PROOF_UNRECORDED] = "is not changed until the journal or etcd has recorded the reason",
        [PROOF_OTHER_HISTORY] = "has WAL of another history",
        [PROOF_UNCHECKED] = "has not been compared since the primary's restart",
        [PROOF_LACKS_WAL] = "lacks WAL that was acknowledged",
        [PROOF_PROTECTED] = "may have commits that the primary lacks",
        [PROOF_SOURCE_UNPROVEN] = "gets no WAL from a node that may have another history",
    };
    BUG_ON((unsigned)r >= PROOF_REASON_NR);
    return texts[r];
}
