#include "node_need.h"

#include <string.h>

#include "fence_list.h"
#include "rejoin.h"
#include "history.h"
#include "replication/base/bug.h"
#include "sites.h"
#include "slots.h"

/* A restart by somebody else is over within this time, or has reached the state "starting". */
static const usec_t DOWN_FOR = USEC_PER_SEC;
/* The timeline and the position of one probe may be of two moments. */
static const usec_t DIVERGED_FOR = 3 * USEC_PER_SEC;
/* A WAL receiver tries again within this time: wal_retrieve_retry_interval and a second. A replica
 * that does not stream is repointed after one such period, and rewound after another. */
static const usec_t RECEIVER_RETRY = 6 * USEC_PER_SEC;
/* Each rewind without effect doubles the time until the next, so many times at most. */
enum { STUCK_DOUBLINGS = 3 };
/* The pauses after any statement, and after a fix that is unlikely to work a moment later. */
static const usec_t SQL_PAUSE = 5 * USEC_PER_SEC, LONG_PAUSE = 60 * USEC_PER_SEC;
/* The next probe of a new primary brings its history. */
static const usec_t HISTORY_WAIT = 2 * USEC_PER_SEC;

/* The default of tanist's setting receiver_timeout. A node may still have this value as its
 * wal_receiver_timeout from before the operator changed the setting. */
static const usec_t USUAL_RECEIVER_TIMEOUT = 2 * USEC_PER_SEC;

/* ---- what both fixes and needs look at ---- */

struct node_need_scene node_need_gather(const struct node_repair_facts *f, int node)
{
    BUG_ON(node < 0 || node >= f->view->n_nodes);
    struct node_need_scene s = {.f = f, .node = node, .n = &f->view->nodes[node], .primary = -1};
    s.announced = f->memory->writer[0] ? view_find(f->view, f->memory->writer) : -1;
    s.kept = f->run == NODE_REPAIR_NO_RUN ? f->decision->kept : -1;
    if (s.kept >= 0 && f->view->nodes[s.kept].health.verdict != HEALTH_OK)
        s.kept = -1;
    if (s.kept >= 0 && s.kept == s.announced && f->view->nodes[s.kept].obs.role == ROLE_PRIMARY &&
        f->view->nodes[s.kept].timeline == f->memory->timeline &&
        proof_marks_are_complete(f->view, s.kept))
        s.primary = s.kept;
    return s;
}

bool node_need_may(const struct node_need_scene *s, enum proof_verb verb, enum proof_data data)
{
    BUG_ON(verb != PROOF_FOLLOW && verb != PROOF_OVERWRITE);
    const struct proof_facts f = {
        .view = s->f->view, .memory = s->f->memory, .stored = s->f->memory};
    const struct proof_request r = {.verb = verb, .node = s->node, .source = -1, .data = data};
    return proof_check(&f, &r) == PROOF_OK;
}

enum proof_data node_need_data(const struct node_repair *r)
{
    return r->copies && r->copied ? PROOF_DATA_NEW_COPY : PROOF_DATA_ANY;
}

static bool has_bit(uint64_t nodes, const struct node_need_scene *s)
{
    return (nodes >> s->node) & 1;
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
        return has_bit(s->f->decision->fenced, s);
    return s->n->timeline > s->f->memory->timeline ||
           rejoin_need(s->f->view, s->node) == REJOIN_REWIND;
}

static bool points_at(const struct node_need_scene *s, int upstream)
{
    const struct observation *o = &s->n->obs;
    const struct view_node *w = &s->f->view->nodes[upstream];
    return o->primary_conninfo_port == w->port && (strcmp(o->primary_conninfo_host, w->host) == 0 ||
                                                   strcmp(o->primary_conninfo_host, w->addr) == 0);
}

static bool is_remote(const struct node_need_scene *s)
{
    return view_is_remote(s->f->view, s->kept, s->node);
}

/* A relay that is behind the replica has nothing to send yet. */
static bool points_at_relay(const struct node_need_scene *s)
{
    const struct view *v = s->f->view;
    const int relay = is_remote(s) ? sites_relay(v, s->kept, s->node) : -1;
    return relay >= 0 && points_at(s, relay) && v->nodes[relay].timeline >= s->n->timeline &&
           view_position(v, relay) >= view_position(v, s->node);
}

/* The replica asks the primary or its relay for WAL, and gets none. */
static bool is_silent(const struct node_need_scene *s)
{
    return s->kept >= 0 && s->n->seen && s->n->obs.role == ROLE_REPLICA && !s->n->obs.streaming &&
           (points_at(s, s->kept) || points_at_relay(s));
}

/* Keeps in *since when a condition has begun to hold, or 0. */
static void note_since(usec_t *since, bool holds, usec_t now)
{
    *since = !holds ? 0 : *since ? *since : now;
}

static void watch_conditions(struct node_repair *r, const struct node_need_scene *s)
{
    const bool answers = s->n->health.verdict == HEALTH_OK;
    note_since(&r->diverged_at, answers && s->primary >= 0 && has_other_history(s), s->f->now);
    note_since(&r->silent_at, is_silent(s) && s->n->timeline <= s->f->memory->timeline, s->f->now);
    note_since(&r->no_relay_at,
               answers && is_remote(s) && sites_relay(s->f->view, s->kept, s->node) < 0, s->f->now);
    if (answers && (s->n->obs.streaming || s->node == s->kept))
        r->rejoin_failed = false;
}

static bool has_diverged(const struct node_repair *r, const struct node_need_scene *s)
{
    const bool replaced = s->n->obs.role == ROLE_PRIMARY && s->n->timeline < s->f->memory->timeline;
    return r->diverged_at && (replaced || s->f->now - r->diverged_at >= DIVERGED_FOR);
}

/* ---- fixes ---- */

/* A restarted primary waits for its quorum, which may need a rewind, and a fence prevents that. */
static bool is_left_fenced(const struct node_need_scene *s)
{
    const bool stays = s->f->published == s->node || s->f->decision->verdict == DECIDE_REFILLING;
    const bool recorded = stays && strcmp(s->n->name, s->f->memory->fenced) == 0;
    if (stays && fence_list_is(s->n->obs.synchronous_standby_names))
        return true;
    return s->n->obs.read_only && (recorded || s->f->interrupted);
}

/* node_command tells two primaries of one timeline apart by the fence. */
static bool lacks_fence(const struct node_need_scene *s)
{
    const uint32_t timeline = s->f->memory->timeline;
    return has_bit(s->f->decision->fenced, s) && s->n->obs.role == ROLE_PRIMARY &&
           !s->n->obs.read_only &&
           (s->n->timeline < timeline || view_mark(s->n)->site_lost ||
            (s->n->timeline == timeline && s->f->has_node_command));
}

bool node_need_far_fence(const struct node_repair *r, const struct node_need_scene *s)
{
    const bool given_up = node_repair_rebuilding(r) && r->data == PROOF_DATA_GIVEN_UP;
    return (given_up || has_bit(s->f->unseen_targets, s)) &&
           sites_has_own_history(s->f->view, s->kept, s->node) &&
           s->n->health.verdict == HEALTH_OK && s->n->obs.role == ROLE_PRIMARY &&
           !s->n->obs.read_only;
}

/* A stopped node is for rejoin_command if that has failed on it, or takes the place of node_command.
 * A diverged replica is repointed first. */
static bool must_rejoin(const struct node_repair *r, const struct node_need_scene *s)
{
    if (s->n->health.reason == HEALTH_REFUSED)
        return s->f->has_rejoin_command && !s->n->drained && !s->f->hands_off &&
               (r->rejoin_failed || r->state == NODE_REPAIR_HOOK);
    return has_diverged(r, s) && s->n->timeline < s->f->memory->timeline &&
           (s->n->obs.role == ROLE_PRIMARY || points_at(s, s->kept));
}

static bool rejoin_is_due(struct node_repair *r, const struct node_need_scene *s)
{
    const struct node_repair_facts *f = s->f;
    if (!node_need_may(s, PROOF_OVERWRITE, PROOF_DATA_ANY) ||
        (f->has_node_command && !f->has_rejoin_command) || has_bit(f->fixing, s) ||
        node_repair_running(r) || node_repair_rebuilding(r) || f->now < r->rejoin_not_before)
        return false;
    const bool waits = f->view->lineage.timeline != f->memory->timeline && !r->rejoin_not_before;
    r->rejoin_not_before = f->now + (waits ? HISTORY_WAIT : LONG_PAUSE);
    return !waits;
}

static bool uses_own_slot(const struct view_node *n)
{
    char slot[TOPO_NAME_MAX];
    slots_name(n->name, slot);
    return strcmp(n->obs.receiver_slot, slot) == 0;
}

/* The replica follows nobody, or a primary that may not serve, or a replica that was the primary
 * when tanist pointed it there. One that follows an unknown server, or that the operator has put
 * into a cascade at the primary's site, is left there. */
static bool is_stray(const struct node_need_scene *s, int upstream)
{
    const struct view *v = s->f->view;
    const struct observation *o = &s->n->obs;
    if (!s->n->seen || o->role != ROLE_REPLICA)
        return false;
    if (!o->streaming && strcmp(o->primary_conninfo_host, s->f->detached_host) == 0)
        return true;
    if (!view_of_cluster(s->n, s->f->memory->system_identifier) ||
        s->n->timeline > s->f->memory->timeline)
        return false;
    if (o->streaming) {
        const int from = view_upstream(v, s->node);
        return from >= 0 && from != upstream && v->nodes[from].seen &&
               (v->nodes[from].obs.role == ROLE_PRIMARY || uses_own_slot(s->n) || is_remote(s) ||
                view_is_remote(v, s->node, from));
    }
    const int to = view_pointed_at(v, s->node);
    return !o->has_primary_conninfo || (to >= 0 && to != upstream);
}

/* The replica would notice a dead primary too late. */
static bool is_slow_witness(const struct node_need_scene *s)
{
    const usec_t wanted = s->f->receiver_timeout, has = s->n->obs.receiver_timeout;
    return wanted > 0 && s->n->seen && s->n->obs.role == ROLE_REPLICA && (has == 0 || has > wanted);
}

static enum node_fix begin_sql(struct node_repair *r, const struct node_need_scene *s,
                               enum node_fix fix)
{
    r->sql_not_before = s->f->now + SQL_PAUSE;
    return fix;
}

/* Returns true if the primary may still have the low wal_receiver_timeout that tanist sets on
 * replicas. On a primary that timeout applies to subscriptions, whose publisher may be silent for
 * longer. */
static bool may_have_witness_timeout(const struct node_need_scene *s)
{
    const usec_t has = s->n->obs.receiver_timeout;
    return s->primary == s->node && has > 0 &&
           (has == s->f->configured_receiver_timeout || has == USUAL_RECEIVER_TIMEOUT);
}

static enum node_fix fix_of_primary(struct node_repair *r, const struct node_need_scene *s)
{
    if (is_left_fenced(s))
        return begin_sql(r, s, NODE_FIX_UNFENCE);
    if (!may_have_witness_timeout(s) || s->f->now < r->reset_not_before)
        return NODE_FIX_NONE;
    /* The primary may become a replica at any moment, and must then get the low
     * wal_receiver_timeout again without delay. */
    r->witness_not_before = 0;
    r->reset_not_before = s->f->now + LONG_PAUSE;
    return NODE_FIX_RESET_WITNESS;
}

int node_need_upstream(const struct node_repair *r, const struct node_repair_facts *f, int node)
{
    /* node_command removes the old data of a new copy only while that streams from the primary. */
    if (r->old_data == OLD_DATA_POSSIBLE || r->state == NODE_REPAIR_CLONING)
        return f->decision->kept;
    const bool overdue = r->no_relay_at && f->now - r->no_relay_at > 2 * RECEIVER_RETRY;
    return sites_upstream(f->view, f->decision->kept, node, overdue);
}

enum node_fix node_need_fix(struct node_repair *r, const struct node_repair_facts *f, int node)
{
    BUG_ON(!f->detached_host);
    const struct node_need_scene s = node_need_gather(f, node);
    if (s.kept < 0 || f->view->tilt)
        return NODE_FIX_NONE;
    watch_conditions(r, &s);
    const bool takes_sql =
        s.n->health.verdict == HEALTH_OK && !has_bit(f->fixing, &s) && f->now >= r->sql_not_before;
    if (node == s.kept)
        return takes_sql ? fix_of_primary(r, &s) : NODE_FIX_NONE;
    if (s.n->found || !node_need_may(&s, PROOF_FOLLOW, PROOF_DATA_ANY))
        return NODE_FIX_NONE;
    if (takes_sql && (lacks_fence(&s) || node_need_far_fence(r, &s)))
        return begin_sql(r, &s, NODE_FIX_FENCE);
    if (must_rejoin(r, &s))
        return rejoin_is_due(r, &s) ? NODE_FIX_REJOIN : NODE_FIX_NONE;
    const int upstream = node_need_upstream(r, f, node);
    /* A site without its etcd keeps getting WAL, and is left as it is otherwise. */
    if (has_bit(f->repointable, &s) && upstream >= 0 && f->now >= r->sql_not_before &&
        is_stray(&s, upstream))
        return begin_sql(r, &s, NODE_FIX_REPOINT);
    /* A repointing restarts the WAL receiver, which the discard of the old data must find streaming. */
    if (!takes_sql || upstream < 0 ||
        (r->copied && r->action == NODE_ACTION_DISCARD && node_repair_running(r) &&
         f->now - r->began_at < SQL_PAUSE))
        return NODE_FIX_NONE;
    /* A silent replica mostly lacks its slot: a copy has the slot name of its original. */
    if (r->silent_at && f->now - r->silent_at > RECEIVER_RETRY) {
        r->silent_at = f->now + LONG_PAUSE;
        return begin_sql(r, &s, NODE_FIX_REPOINT);
    }
    if (is_stray(&s, upstream) || has_bit(f->misconfigured, &s))
        return begin_sql(r, &s, NODE_FIX_REPOINT);
    if (!is_slow_witness(&s) || f->now < r->witness_not_before)
        return NODE_FIX_NONE;
    /* No other fix has to wait for this one. */
    r->witness_not_before = f->now + LONG_PAUSE;
    r->reset_not_before = 0;
    return NODE_FIX_WITNESS;
}

void node_need_pause(struct node_repair *r, const struct view_node *n, usec_t now)
{
    if (n->obs.role == ROLE_REPLICA)
        r->sql_not_before = now + SQL_PAUSE;
}

void node_need_reload(struct node_repair *r)
{
    r->rejoin_not_before = r->witness_not_before = r->reset_not_before = 0;
}

/* ---- needs ---- */

/* A WAL receiver reports "streaming" for a moment before it learns that the WAL it needs is gone.
 * So a replica counts as working only if its position moves, or if it streams on the primary's
 * timeline and has caught up. */
bool node_need_watch(struct node_repair *r, const struct node_need_scene *s)
{
    const struct view *v = s->f->view;
    const struct health *h = &s->n->health;
    const bool answers = h->verdict == HEALTH_OK;
    const bool streams = answers && s->n->obs.streaming && node_need_on_timeline(s);
    const bool starts = h->reason == HEALTH_STARTING || h->reason == HEALTH_STARTING_LONG;
    const lsn_t at = view_position(v, s->node);
    const bool moves = at != r->position || (streams && at >= view_position(v, s->announced));
    r->position = at;
    if (moves || !r->moved_at || s->primary < 0 || !(answers || starts))
        r->moved_at = s->f->now;
    watch_conditions(r, s);
    /* An earlier leader may have made a copy that it did not see streaming. */
    if (r->old_data == OLD_DATA_UNKNOWN && h->verdict != HEALTH_UNKNOWN)
        r->old_data = (answers && s->n->obs.streaming) || s->node == s->announced
                          ? OLD_DATA_NONE
                          : OLD_DATA_POSSIBLE;
    return streams && moves;
}

static bool is_stuck(const struct node_repair *r, const struct node_need_scene *s)
{
    const int doublings = r->rewinds < STUCK_DOUBLINGS ? r->rewinds : STUCK_DOUBLINGS;
    return s->f->now - r->moved_at >= (2 * RECEIVER_RETRY) << doublings;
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
            view_may(n, MARK_TESTIFY))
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
    return promotion_may_have_begun(s) || !view_may(s->n, MARK_SEND) ? NODE_NEED_PRIMARY
                                                                     : NODE_NEED_START_PRIMARY;
}

/* A failover or the primary's quorum needs the replicas. A node that an interrupted failover has
 * promoted is the successor, and node_command refuses to start it as a replica. */
static enum node_need need_without_primary(const struct node_repair *r,
                                           const struct node_need_scene *s)
{
    const struct view_node *a = &s->f->view->nodes[s->announced];
    if (a->health.verdict != HEALTH_DOWN && a->obs.role != ROLE_REPLICA &&
        !view_mark(a)->site_lost && s->f->decision->verdict != DECIDE_REFILLING)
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
 * while the primary is fenced. */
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
    if (has_diverged(r, s))
        return NODE_NEED_REWIND;
    /* Such replicas start no receiver before they have replayed what they have. */
    if (o->delayed || o->replay_paused)
        return NODE_NEED_TIME;
    /* A replica that may not follow is not repointed, so it may ask nobody for WAL. */
    const bool gets_nothing = is_silent(s) || !node_need_may(s, PROOF_FOLLOW, PROOF_DATA_ANY);
    return gets_nothing && is_stuck(r, s) ? NODE_NEED_REWIND : NODE_NEED_TIME;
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

/* A stopped replica is started, because only then can its WAL be compared. A former primary is known by its disk, until it is started
 * as a replica. What was read before the primary's start proves nothing. */
static enum node_need need_of_unverified(const struct node_repair *r,
                                         const struct node_need_scene *s)
{
    const enum mark_end end = view_mark(s->n)->end;
    const bool uncompared = end == MARK_END_COMPARISON && is_down(s);
    const bool disk_is_read =
        r->result != NODE_RESULT_AGAIN &&
        r->began_at >= s->f->view->nodes[s->announced].incarnation_since &&
        (r->action == NODE_ACTION_STATUS || r->action == NODE_ACTION_START_REPLICA);
    if (uncompared && !disk_is_read)
        return NODE_NEED_STATUS;
    const bool stopped = uncompared || (end != MARK_END_VERIFICATION &&
                                        s->n->obs.role == ROLE_REPLICA && is_down(s));
    /* The start is repeated even after a success: the server may have failed again before its WAL
     * was compared with the primary's, and only that comparison ends HISTORY_UNCOMPARED. No rewind
     * may follow a start that has failed, so that gets a few more tries. */
    enum { FAILED_STARTS_MAX = 4 };
    const bool repeats = r->result == NODE_RESULT_DONE ||
                         (r->result == NODE_RESULT_FAILED && r->tries < FAILED_STARTS_MAX);
    const bool may_help = start_may_help(r, s) || (uncompared && repeats);
    return (!s->n->seen || stopped) && may_help ? NODE_NEED_START_REPLICA : NODE_NEED_OPERATOR;
}

enum node_need node_need_of(const struct node_repair *r, const struct node_need_scene *s,
                            bool streams)
{
    BUG_ON(s->announced < 0);
    if (s->node == s->announced)
        return need_of_announced(s);
    /* A mark outlasts a new copy until that is seen to replay. Only then has the node returned. */
    if (node_need_data(r) == PROOF_DATA_NEW_COPY && streams && !view_may(s->n, MARK_TESTIFY))
        return NODE_NEED_TIME;
    const bool protected = !node_need_may(s, PROOF_OVERWRITE, node_need_data(r));
    const enum mark_end end = view_mark(s->n)->end;
    if (protected && end == MARK_END_COPY)
        return NODE_NEED_COPY;
    if (protected && end == MARK_END_REJOIN && s->primary >= 0)
        return need_of_unverified(r, s);
    /* A mark that is not recorded comes from the last probe, and a start may disprove it. */
    if (protected && end == MARK_END_REJOIN && history_is_recorded(s->f->memory, s->n->name))
        return NODE_NEED_TIME;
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
                  n->promotable && !n->drained && !n->obs.delayed && view_may(n, MARK_QUORUM) &&
                  view_upstream(v, i) == s->primary;
    }
    return q && others < q->k && !is_remote(s) && s->n->health.verdict == HEALTH_OK &&
           s->n->obs.streaming && view_may(s->n, MARK_QUORUM);
}
