#include "node_repair.h"

#include <string.h>

#include "node_need.h"
#include "rejoin.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

/* The effect of another's action shows in the probes within this time. */
static const usec_t SETTLE = 2 * USEC_PER_SEC;
static const usec_t PROBE_WAIT = 5 * USEC_PER_SEC;
static const usec_t START_HOLDS = 30 * USEC_PER_SEC;
static const usec_t REFUSED_PAUSE = 30 * USEC_PER_SEC;
/* Pauses double: those between actions from 1 s to 8 s, those between copies from 5 s to 10 min. */
static const usec_t PAUSE = USEC_PER_SEC, COPY_PAUSE = 5 * USEC_PER_SEC;
enum { DOUBLINGS = 3, COPY_DOUBLINGS = 7, COUNT_MAX = 1 << 30 };
/* After so many futile rewinds the obstacle counts as lasting. */
enum { FUTILE_MAX = 3 };
/* The discard needs a walsender that has caught up, which a probe of the replica does not show. */
enum { DISCARD_TRIES = 3 };

static const char NO_EFFECT[] =
    "PostgreSQL was started, but has stopped again or cannot follow: its log has the cause";
static const char DIVERGED[] = "its WAL differs from the primary's within one timeline, so it "
                               "cannot be rewound; it may have commits that the primary lacks";

static const struct {
    const char *name, *text;
} states[NODE_REPAIR_NR] = {
    [NODE_REPAIR_NONE] = {NULL, NULL},
    [NODE_REPAIR_LEFT_ALONE] = {"left-alone",
                                "is left alone until its drain, the maintenance or the pause ends"},
    [NODE_REPAIR_WAITING] = {"waiting", "stays stopped until another node is the primary"},
    [NODE_REPAIR_HOOK] = {"rejoin-command", "is left to rejoin_command: see tanist events"},
    [NODE_REPAIR_PROTECTED] =
        {"protected",
         "may have commits that the primary lacks: to discard them, run tanist rebuild"},
    [NODE_REPAIR_STARTING] = {"starting", "is being started"},
    [NODE_REPAIR_REWINDING] = {"rewinding", "is being made a replica, with a rewind if necessary"},
    [NODE_REPAIR_CATCHING_UP] = {"catching-up", "was started as a replica and does not stream yet"},
    [NODE_REPAIR_RETRYING] = {"retrying", "could not be brought back yet: tanist tries again"},
    [NODE_REPAIR_NEEDS_REBUILD] = {"needs-rebuild", "needs a new copy: run tanist rebuild"},
    [NODE_REPAIR_REBUILD_DUE] = {"rebuild-due", "is about to get a new copy"},
    [NODE_REPAIR_STOPPING] = {"stopping", "is being stopped for a new copy"},
    [NODE_REPAIR_CLONING] = {"cloning", "is getting a new copy"},
    [NODE_REPAIR_DISCARDING] = {"discarding", "streams, and its old data is being removed"},
};

static const enum node_repair_state state_during[NODE_ACTION_NR] = {
    [NODE_ACTION_STATUS] = NODE_REPAIR_STARTING,
    [NODE_ACTION_START_REPLICA] = NODE_REPAIR_STARTING,
    [NODE_ACTION_START_PRIMARY] = NODE_REPAIR_STARTING,
    [NODE_ACTION_STOP] = NODE_REPAIR_STOPPING,
    [NODE_ACTION_REWIND] = NODE_REPAIR_REWINDING,
    [NODE_ACTION_CLONE] = NODE_REPAIR_CLONING,
    [NODE_ACTION_DISCARD] = NODE_REPAIR_DISCARDING,
};

static const enum node_repair_state state_after[NODE_ACTION_NR] = {
    [NODE_ACTION_STATUS] = NODE_REPAIR_STARTING,
    [NODE_ACTION_START_REPLICA] = NODE_REPAIR_CATCHING_UP,
    [NODE_ACTION_START_PRIMARY] = NODE_REPAIR_STARTING,
    [NODE_ACTION_STOP] = NODE_REPAIR_REBUILD_DUE,
    [NODE_ACTION_REWIND] = NODE_REPAIR_CATCHING_UP,
    [NODE_ACTION_CLONE] = NODE_REPAIR_CATCHING_UP,
    [NODE_ACTION_DISCARD] = NODE_REPAIR_NONE,
};

static const struct node_repair_step NO_STEP = {.primary = -1};

static usec_t doubled(usec_t first, int times, int most)
{
    return first << (times < most ? times : most);
}

static void count(int *n)
{
    *n += *n < COUNT_MAX;
}

/* ---- steps ---- */

static struct node_repair_step begin(struct node_repair *r, const struct node_need_scene *s,
                                     enum node_action action)
{
    const bool starts = state_during[action] == NODE_REPAIR_STARTING;
    const bool successor = action == NODE_ACTION_START_PRIMARY && s->node != s->announced;
    BUG_ON(s->node == s->announced && action != NODE_ACTION_START_PRIMARY);
    BUG_ON(!starts && s->primary < 0);
    r->state = state_during[action];
    r->action = action;
    r->result = 0;
    r->began_at = s->f->now;
    return (struct node_repair_step){.action = action,
                                     .primary = starts ? -1 : s->primary,
                                     .timeline = s->f->memory->timeline + successor};
}

static void fail(struct node_repair *r, enum node_repair_state state, const char *error)
{
    r->state = state;
    (void)str_copy(r->error, sizeof(r->error), error);
}

static void start_over(struct node_repair *r)
{
    r->state = NODE_REPAIR_NONE;
    r->action = NODE_ACTION_NONE;
    r->tries = r->rewinds = r->copies = r->futile = 0;
    r->not_before = r->copy_not_before = 0;
    r->error[0] = '\0';
}

static const char *why_cancel(const struct node_repair *r, const struct node_need_scene *s)
{
    if (r->state == NODE_REPAIR_REBUILD_DUE)
        return "a rebuild was asked for";
    const bool entitled = s->node == s->announced || strcmp(s->f->memory->target, s->n->name) == 0;
    /* With etcd, the memory names a successor only some time after the decision for it. */
    const struct decision *d = s->f->decision;
    const bool replaced = d->verdict == DECIDE_SUCCEEDED && d->writer >= 0 && d->writer != s->node;
    if (r->action == NODE_ACTION_START_PRIMARY && (!entitled || replaced))
        return "another node is the primary";
    if (r->action == NODE_ACTION_START_PRIMARY)
        return s->f->run != NODE_REPAIR_NO_RUN ? "a failover has begun" : NULL;
    if (r->action == NODE_ACTION_START_REPLICA || r->action == NODE_ACTION_DISCARD)
        return NULL;
    if (s->node == s->announced || r->timeline != s->f->memory->timeline)
        return "the primary has changed";
    const bool candidate = s->n->health.verdict == HEALTH_OK && node_need_on_timeline(s);
    return candidate && s->f->run != NODE_REPAIR_NO_RUN ? "the primary is being changed" : NULL;
}

/* The node is stopped before the copy begins. So it cannot be promoted meanwhile, and the copy has
 * every commit that the node has confirmed. */
static struct node_repair_step rebuild(struct node_repair *r, const struct node_need_scene *s)
{
    if (s->primary < 0) {
        if (s->f->view->nodes[s->announced].health.verdict != HEALTH_SUSPECT)
            fail(r, NODE_REPAIR_RETRYING, "there is no primary to copy");
        return NO_STEP;
    }
    /* node_command stops a primary on a later timeline only if it is fenced. */
    if (node_need_far_fence(r, s) && !s->f->hands_off)
        return NO_STEP;
    if (r->action != NODE_ACTION_STOP)
        return begin(r, s, NODE_ACTION_STOP);
    /* The stop of a server of another cluster is refused. The clone has its own rule for its data. */
    if (r->result == NODE_RESULT_DONE || node_need_refuses(s->n))
        return begin(r, s, NODE_ACTION_CLONE);
    r->state = NODE_REPAIR_RETRYING;
    return NO_STEP;
}

static void ask_for_copy(struct node_repair *r, enum proof_data data)
{
    r->data = data;
    r->state = NODE_REPAIR_REBUILD_DUE;
    r->copied = r->in_place = false;
    r->error[0] = r->rebuild_error[0] = '\0';
    if (!node_repair_running(r))
        r->action = NODE_ACTION_NONE;
}

static struct node_repair_step after_return(struct node_repair *r, const struct node_need_scene *s)
{
    if (s->node == s->announced || r->old_data != OLD_DATA_POSSIBLE) {
        start_over(r);
        return NO_STEP;
    }
    if (r->state != NODE_REPAIR_DISCARDING)
        start_over(r);
    const bool may = s->primary >= 0 && (r->copied || !s->f->hands_off);
    return may && s->f->now >= r->not_before ? begin(r, s, NODE_ACTION_DISCARD) : NO_STEP;
}

/* The view may still show the node as it was before an action that has succeeded. */
static bool may_act(const struct node_repair *r, const struct node_need_scene *s)
{
    const bool fresh = s->n->watched_to > r->ended_at || s->f->now - r->ended_at >= PROBE_WAIT;
    return s->f->now >= r->not_before && (r->result != NODE_RESULT_DONE || fresh);
}

static bool is_for_hook(const struct node_need_scene *s)
{
    return s->f->has_rejoin_command && s->n->timeline < s->f->memory->timeline &&
           (s->n->obs.role == ROLE_PRIMARY || rejoin_need(s->f->view, s->node) == REJOIN_REWIND);
}

/* A node or a primary that cannot be reached says "try again", and what a guard refuses no copy may
 * do either. A node on the primary's timeline has another trouble than its history. */
static bool was_futile(const struct node_repair *r, const struct node_need_scene *s)
{
    return r->action == NODE_ACTION_REWIND && !node_need_on_timeline(s) &&
           (r->result == NODE_RESULT_FAILED || (r->result == NODE_RESULT_DONE && r->diverged_at));
}

/* Without rebuild = automatic the tries go on, because the operator may remove the obstacle. */
static struct node_repair_step rewind_or_give_up(struct node_repair *r,
                                                 const struct node_need_scene *s)
{
    r->data = node_need_data(r);
    if (was_futile(r, s))
        count(&r->futile);
    if (r->futile < FUTILE_MAX || !s->f->automatic_rebuild)
        return begin(r, s, NODE_ACTION_REWIND);
    r->state = NODE_REPAIR_NEEDS_REBUILD;
    r->futile = 0;
    return (struct node_repair_step){.primary = -1, .gives_up = true};
}

static struct node_repair_step meet(struct node_repair *r, const struct node_need_scene *s,
                                    enum node_need need)
{
    const bool hands_off = s->f->hands_off || s->n->drained;
    if (r->state == NODE_REPAIR_NEEDS_REBUILD && need != NODE_NEED_STATUS) {
        const enum proof_data data =
            r->action == NODE_ACTION_START_REPLICA ? PROOF_DATA_UNUSABLE : PROOF_DATA_ANY;
        if (s->f->automatic_rebuild && !hands_off && node_need_may(s, PROOF_OVERWRITE, data) &&
            s->primary >= 0 && s->f->now >= r->copy_not_before)
            ask_for_copy(r, data);
    } else if (need == NODE_NEED_COPY) {
        fail(r, NODE_REPAIR_NEEDS_REBUILD, DIVERGED);
    } else if (need == NODE_NEED_TIME) {
        /* The receiver of a protected replica runs for a moment at each attempt. */
        if (r->state == NODE_REPAIR_LEFT_ALONE || r->state == NODE_REPAIR_WAITING ||
            (r->state == NODE_REPAIR_PROTECTED &&
             node_need_may(s, PROOF_OVERWRITE, PROOF_DATA_ANY)))
            r->state = NODE_REPAIR_NONE;
    } else if (need == NODE_NEED_OPERATOR && (may_act(r, s) || r->result == NODE_RESULT_REFUSED)) {
        /* No try follows, so status need not wait for the long pause after a refusal. */
        r->state = NODE_REPAIR_PROTECTED;
    } else if (!may_act(r, s)) {
        return NO_STEP;
    } else if (hands_off) {
        r->state = NODE_REPAIR_LEFT_ALONE;
    } else if (need == NODE_NEED_PRIMARY) {
        r->state = NODE_REPAIR_WAITING;
    } else if (need == NODE_NEED_REWIND && is_for_hook(s)) {
        r->state = NODE_REPAIR_HOOK;
    } else if (need == NODE_NEED_STATUS) {
        return begin(r, s, NODE_ACTION_STATUS);
    } else {
        if (r->tries && r->result == NODE_RESULT_DONE && r->action != NODE_ACTION_STATUS)
            fail(r, r->state, NO_EFFECT);
        if (need == NODE_NEED_REWIND)
            return rewind_or_give_up(r, s);
        return begin(r, s,
                     need == NODE_NEED_START_PRIMARY ? NODE_ACTION_START_PRIMARY
                                                     : NODE_ACTION_START_REPLICA);
    }
    return NO_STEP;
}

struct node_repair_step node_repair_next(struct node_repair *r, const struct node_repair_facts *f,
                                         int node)
{
    const struct node_need_scene s = node_need_gather(f, node);
    if (node_repair_running(r))
        return (struct node_repair_step){.primary = -1, .cancel = why_cancel(r, &s)};
    /* Without a known primary, any stopped node may be the primary. */
    if (s.announced < 0 || s.n->found || f->view->tilt)
        return NO_STEP;
    const bool due = r->state == NODE_REPAIR_REBUILD_DUE && node != s.announced;
    if (r->timeline != f->memory->timeline && !due)
        start_over(r);
    r->timeline = f->memory->timeline;
    /* A copy from before the primary's restart may have WAL that the primary has lost, so it is no longer new. */
    if (f->view->nodes[s.announced].incarnation_since > r->began_at)
        r->copies = 0;
    const bool streams = node_need_watch(r, &s);
    if ((f->busy >> node) & 1) {
        r->not_before = r->not_before > f->now + SETTLE ? r->not_before : f->now + SETTLE;
        return NO_STEP;
    }
    if (f->run == NODE_REPAIR_RUN_WORKS)
        return NO_STEP;
    if (due)
        return rebuild(r, &s);
    const enum node_need need = node_need_of(r, &s, streams);
    /* The view may still show the node as it was before the stop of a rebuild that has failed. */
    if (need == NODE_NEED_NOTHING && (node == s.announced || s.n->watched_to >= r->ended_at))
        return after_return(r, &s);
    return meet(r, &s, need == NODE_NEED_NOTHING ? NODE_NEED_TIME : need);
}

static enum node_repair_state state_after_failure(const struct node_repair *r)
{
    if (r->action == NODE_ACTION_DISCARD)
        return NODE_REPAIR_DISCARDING;
    if (r->action == NODE_ACTION_STOP && r->result == NODE_RESULT_REFUSED)
        return NODE_REPAIR_REBUILD_DUE;
    const bool replica = r->action == NODE_ACTION_START_REPLICA || r->action == NODE_ACTION_REWIND;
    return replica && r->result == NODE_RESULT_NEEDS_COPY ? NODE_REPAIR_NEEDS_REBUILD
                                                          : NODE_REPAIR_RETRYING;
}

void node_repair_ended(struct node_repair *r, enum node_result result, const char *error,
                       usec_t now)
{
    BUG_ON(!node_repair_running(r) || !result);
    const enum node_action action = r->action;
    r->result = result;
    r->ended_at = r->moved_at = now;
    r->diverged_at = 0;
    if (r->state == NODE_REPAIR_REBUILD_DUE) {
        r->action = NODE_ACTION_NONE;
        return;
    }
    const bool lasts = (result == NODE_RESULT_REFUSED && r->tries > DOUBLINGS) ||
                       (result == NODE_RESULT_FAILED && r->futile >= FUTILE_MAX);
    r->not_before = now + (lasts ? REFUSED_PAUSE : doubled(PAUSE, r->tries, DOUBLINGS));
    count(&r->tries);
    if (action == NODE_ACTION_STOP || action == NODE_ACTION_CLONE)
        r->copy_not_before = now + doubled(COPY_PAUSE, r->copies, COPY_DOUBLINGS);
    if (action == NODE_ACTION_CLONE) {
        count(&r->copies);
        /* A clone that fails may have exchanged the data already. */
        r->old_data = OLD_DATA_POSSIBLE;
        r->copied = result == NODE_RESULT_DONE;
    }
    if (action == NODE_ACTION_STOP || action == NODE_ACTION_CLONE)
        (void)str_copy(r->rebuild_error, sizeof(r->rebuild_error), error);
    if (result != NODE_RESULT_DONE) {
        fail(r, state_after_failure(r), error);
        return;
    }
    r->state = state_after[action];
    if (action == NODE_ACTION_STATUS)
        r->not_before = now;
    if (action == NODE_ACTION_REWIND)
        count(&r->rewinds);
    if (strcmp(r->error, NO_EFFECT) != 0)
        r->error[0] = '\0';
    if (action == NODE_ACTION_DISCARD) {
        r->old_data = OLD_DATA_NONE;
        start_over(r);
    }
}

bool node_repair_running(const struct node_repair *r)
{
    return r->action != NODE_ACTION_NONE && !r->result;
}

bool node_repair_starts_primary(const struct node_repair *r, usec_t now)
{
    if (r->action != NODE_ACTION_START_PRIMARY || now - r->began_at >= START_HOLDS)
        return false;
    return !r->result || (r->result == NODE_RESULT_DONE && now - r->ended_at < SETTLE);
}

/* ---- the operator's rebuild ---- */

int node_repair_rebuild(struct node_repair *r, const struct node_repair_facts *f, int node,
                        struct err *e)
{
    const struct node_need_scene s = node_need_gather(f, node);
    const char *name = s.n->name;
    if (node == s.announced)
        return err_set(e, ERR_REFUSED, "%s is the primary: run tanist switchover first", name);
    if (s.n->found)
        return err_set(e, ERR_REFUSED, "%s was found by a name, so tanist does not change it",
                       name);
    if (node_repair_rebuilding(r)) {
        r->data = PROOF_DATA_GIVEN_UP;
        return 0;
    }
    if (s.primary < 0)
        return err_set(e, ERR_REFUSED, "there is no primary to copy now: see tanist status");
    if (node_need_in_quorum(&s) && (!s.n->drained || s.n->rolling))
        return err_set(e, ERR_REFUSED,
                       "the quorum needs %s, which is stopped during the copy: to accept that, run "
                       "tanist drain %s first",
                       name, name);
    ask_for_copy(r, PROOF_DATA_GIVEN_UP);
    return 0;
}

int node_repair_rebuild_in_place(struct node_repair *r, const struct node_repair_facts *f, int node,
                                 struct err *e)
{
    const bool under_way = node_repair_rebuilding(r);
    const int rc = node_repair_rebuild(r, f, node, e);
    if (rc == 0 && !under_way)
        r->in_place = true;
    return rc;
}

bool node_repair_rebuilding(const struct node_repair *r)
{
    return r->state == NODE_REPAIR_REBUILD_DUE || r->state == NODE_REPAIR_STOPPING ||
           r->state == NODE_REPAIR_CLONING;
}

const char *node_repair_rebuild_error(const struct node_repair *r)
{
    const bool is_repeated = r->action == NODE_ACTION_DISCARD && r->tries < DISCARD_TRIES &&
                             (r->result == NODE_RESULT_AGAIN || node_repair_running(r));
    if (r->error[0] && !is_repeated)
        return r->error;
    return r->rebuild_error[0] ? r->rebuild_error : NULL;
}

enum node_repair_state node_repair_shown(const struct node_repair *r)
{
    return r->state == NODE_REPAIR_DISCARDING && !r->copied ? NODE_REPAIR_NONE : r->state;
}

const char *node_repair_name(enum node_repair_state s)
{
    BUG_ON((unsigned)s >= NODE_REPAIR_NR);
    return states[s].name;
}

const char *node_repair_text(enum node_repair_state s)
{
    BUG_ON((unsigned)s >= NODE_REPAIR_NR);
    return states[s].text;
}
