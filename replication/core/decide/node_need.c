#include "node_need.h"

#include <string.h>

#include "rejoin.h"
#include "replication/base/bug.h"

/* A restart by somebody else is over within this time, or has reached the state "starting". */
static const usec_t DOWN_FOR = USEC_PER_SEC;
/* The timeline and the position of one probe may be of two moments. */
static const usec_t DIVERGED_FOR = 3 * USEC_PER_SEC;
/* A missing slot is made by SQL after 6 s, and a WAL receiver tries again after 5 s. */
static const usec_t STUCK_FOR = 12 * USEC_PER_SEC;
/* Each rewind without effect doubles that time, so many times at most. */
enum { STUCK_DOUBLINGS = 3 };

struct node_need_scene node_need_gather(const struct node_repair_facts *f, int node)
{
    BUG_ON(node < 0 || node >= f->view->n_nodes);
    struct node_need_scene s = {.f = f, .node = node, .n = &f->view->nodes[node], .primary = -1};
    s.announced = f->memory->writer[0] ? view_find(f->view, f->memory->writer) : -1;
    if (s.announced < 0 || f->run != NODE_REPAIR_NO_RUN || f->decision->kept != s.announced)
        return s;
    const struct view_node *w = &f->view->nodes[s.announced];
    if (w->health.verdict == HEALTH_OK && w->obs.role == ROLE_PRIMARY &&
        w->timeline == f->memory->timeline)
        s.primary = s.announced;
    return s;
}

static bool is_target(const struct node_need_scene *s)
{
    return strcmp(s->f->memory->target, s->n->name) == 0;
}

bool node_need_on_timeline(const struct node_need_scene *s)
{
    return s->n->timeline == s->f->memory->timeline && s->n->obs.role != ROLE_PRIMARY;
}

bool node_need_refuses(const struct view_node *n)
{
    return n->health.reason == HEALTH_REFUSED || n->health.reason == HEALTH_CLOSED;
}

static bool is_down(const struct node_need_scene *s)
{
    const struct health *h = &s->n->health;
    return h->verdict == HEALTH_DOWN && s->f->now - h->since >= DOWN_FOR;
}

static bool has_other_history(const struct node_need_scene *s)
{
    if (s->n->obs.role == ROLE_PRIMARY)
        return (s->f->decision->fenced >> s->node) & 1;
    return s->n->timeline > s->f->memory->timeline ||
           rejoin_need(s->f->view, s->node) == REJOIN_REWIND;
}

/* A receiver says "streaming" for a moment before it learns that its WAL is gone, so only the
 * position shows that it works. */
bool node_need_watch(struct node_repair *r, const struct node_need_scene *s)
{
    const struct view *v = s->f->view;
    const struct health *h = &s->n->health;
    const bool answers = h->verdict == HEALTH_OK, streams = answers && s->n->obs.streaming;
    const bool starts = h->reason == HEALTH_STARTING || h->reason == HEALTH_STARTING_LONG;
    const lsn_t at = view_position(v, s->node);
    const bool moves = at != r->position || (streams && at >= view_position(v, s->announced));
    r->position = at;
    if (moves || !r->moved_at || s->primary < 0 || !(answers || starts))
        r->moved_at = s->f->now;
    if (!answers || s->primary < 0 || !has_other_history(s))
        r->diverged_at = 0;
    else if (!r->diverged_at)
        r->diverged_at = s->f->now;
    /* An earlier leader may have made a copy that it did not see streaming. */
    if (r->old_data == OLD_DATA_UNKNOWN && h->verdict != HEALTH_UNKNOWN)
        r->old_data = streams || s->node == s->announced ? OLD_DATA_NONE : OLD_DATA_POSSIBLE;
    return streams && moves && node_need_on_timeline(s);
}

static bool is_stuck(const struct node_repair *r, const struct node_need_scene *s)
{
    const int doublings = r->rewinds < STUCK_DOUBLINGS ? r->rewinds : STUCK_DOUBLINGS;
    return s->f->now - r->moved_at >= STUCK_FOR << doublings;
}

static bool no_failover_follows(const struct node_need_scene *s)
{
    const enum decide_verdict v = s->f->decision->verdict;
    return s->f->run == NODE_REPAIR_NO_RUN &&
           (v == DECIDE_DOWN_NO_CANDIDATE || v == DECIDE_DOWN_QUORUM || v == DECIDE_DOWN_MANUAL);
}

static bool promotion_may_have_begun(const struct node_need_scene *s)
{
    const struct decide_memory *m = s->f->memory;
    for (int i = 0; i < s->f->view->n_nodes; i++) {
        const struct view_node *n = &s->f->view->nodes[i];
        if (view_of_cluster(n, m->system_identifier) && n->timeline > m->timeline &&
            !view_is_refused(n))
            return true;
    }
    return m->target[0] != '\0';
}

static enum node_need need_of_announced(const struct node_need_scene *s)
{
    if (s->n->health.verdict == HEALTH_OK)
        return NODE_NEED_NOTHING;
    if (!is_down(s) || !node_need_refuses(s->n) || !no_failover_follows(s))
        return NODE_NEED_TIME;
    /* Replicas would stream from a refused primary, and overwrite the better WAL. */
    return promotion_may_have_begun(s) || view_is_refused(s->n) ? NODE_NEED_PRIMARY
                                                                : NODE_NEED_START_PRIMARY;
}

/* A failover or the primary's quorum needs the replicas. A node that an interrupted failover has
 * promoted is the successor, and node_command refuses to start it as a replica. */
static enum node_need need_without_primary(const struct node_repair *r,
                                           const struct node_need_scene *s)
{
    const struct view_node *a = &s->f->view->nodes[s->announced];
    if (a->health.verdict != HEALTH_DOWN && a->obs.role != ROLE_REPLICA)
        return NODE_NEED_TIME;
    const bool refused = r->result == NODE_RESULT_REFUSED;
    const bool promoted = r->action == NODE_ACTION_START_REPLICA   ? refused
                          : r->action == NODE_ACTION_START_PRIMARY ? !refused
                                                                   : false;
    if (is_target(s) && (promoted || s->n->obs.role == ROLE_PRIMARY))
        return node_need_refuses(s->n) && no_failover_follows(s) ? NODE_NEED_START_PRIMARY
                                                                 : NODE_NEED_TIME;
    return s->n->obs.role == ROLE_PRIMARY ? NODE_NEED_PRIMARY : NODE_NEED_START_REPLICA;
}

/* A start keeps the replica's place in a cascade and its slot, so it is tried first. It also works
 * while the primary is fenced, and the quorum may need the replica before that fence can go. */
static bool start_may_help(const struct node_repair *r, const struct node_need_scene *s)
{
    if (r->result == NODE_RESULT_AGAIN)
        return true;
    if (r->action == NODE_ACTION_START_REPLICA)
        return r->result == NODE_RESULT_DONE && !node_need_refuses(s->n);
    return r->action != NODE_ACTION_REWIND;
}

static enum node_need need_of_running(const struct node_repair *r, const struct node_need_scene *s)
{
    const struct observation *o = &s->n->obs;
    if (s->primary < 0 || !view_of_cluster(s->n, s->f->memory->system_identifier))
        return NODE_NEED_TIME;
    const bool replaced = o->role == ROLE_PRIMARY && s->n->timeline < s->f->memory->timeline;
    if (r->diverged_at && (replaced || s->f->now - r->diverged_at >= DIVERGED_FOR))
        return NODE_NEED_REWIND;
    /* Such replicas start no receiver before they have replayed what they have. */
    if (o->role != ROLE_REPLICA || o->streaming || o->delayed || o->replay_paused)
        return NODE_NEED_TIME;
    const int to = view_at(s->f->view, o->primary_conninfo_host, o->primary_conninfo_port, s->node);
    return to == s->primary && is_stuck(r, s) ? NODE_NEED_REWIND : NODE_NEED_TIME;
}

static enum node_need need_of_other(const struct node_repair *r, const struct node_need_scene *s)
{
    if (s->n->health.verdict == HEALTH_OK)
        return need_of_running(r, s);
    if (!is_down(s))
        return NODE_NEED_TIME;
    /* A standby that waits for WAL before it is consistent cannot be repointed by SQL. */
    if (s->n->health.reason == HEALTH_STARTING_LONG)
        return s->primary >= 0 && is_stuck(r, s) ? NODE_NEED_REWIND : NODE_NEED_TIME;
    if (s->primary < 0)
        return need_without_primary(r, s);
    /* A new leader may never have seen the node, and a fenced primary allows no rewind. */
    const bool unknown = !s->n->seen && s->f->view->nodes[s->primary].obs.read_only;
    return (node_need_on_timeline(s) || unknown) && start_may_help(r, s) ? NODE_NEED_START_REPLICA
                                                                         : NODE_NEED_REWIND;
}

/* A stopped replica is started, because only then can its WAL be compared. */
static enum node_need need_of_unverified(const struct node_repair *r,
                                         const struct node_need_scene *s)
{
    const bool stopped =
        s->n->history == HISTORY_UNCOMPARED && s->n->obs.role == ROLE_REPLICA && is_down(s);
    return (!s->n->seen || stopped) && start_may_help(r, s) ? NODE_NEED_START_REPLICA
                                                            : NODE_NEED_OPERATOR;
}

enum node_need node_need_of(const struct node_repair *r, const struct node_need_scene *s,
                            bool streams)
{
    BUG_ON(s->announced < 0);
    if (s->node == s->announced)
        return need_of_announced(s);
    /* A mark outlasts a new copy until that is seen to replay. */
    const bool protected = view_is_protected(s->n) && !(r->copies && r->copied);
    if (protected && s->n->history == HISTORY_DIVERGED)
        return NODE_NEED_COPY;
    const enum node_need need = streams ? NODE_NEED_NOTHING : need_of_other(r, s);
    return need == NODE_NEED_REWIND && protected ? need_of_unverified(r, s) : need;
}

bool node_need_in_quorum(const struct node_need_scene *s)
{
    const struct view *v = s->f->view;
    const struct quorum_config *q = quorum_newest(&s->f->memory->quorum);
    const uint64_t allowed = quorum_allowed(v, &s->f->quorum, s->primary);
    int others = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        others += i != s->node && ((allowed >> i) & 1) && n->health.verdict == HEALTH_OK &&
                  n->promotable && !n->drained && !n->obs.delayed &&
                  view_upstream(v, i) == s->primary;
    }
    return q && others < q->k && s->n->health.verdict == HEALTH_OK && s->n->obs.streaming;
}
