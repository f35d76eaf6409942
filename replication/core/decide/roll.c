#include "roll.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* Other members read the state in etcd within this time. */
#define MEMBERS_FOLLOW (200 * USEC_PER_MS)

enum {
    DRAINS = 1 << 0,
    HOLDS = 1 << 1,
    /* The primary is away. */
    AWAY = 1 << 2,
    /* The task is not given up half way. */
    FINISHES = 1 << 3,
    /* The roll goes on if the task fails. */
    OPTIONAL = 1 << 4,
};

/* A state has a task, or waits for at most `seconds`. */
static const struct {
    enum roll_state next;
    enum roll_task task;
    int seconds;
    unsigned traits;
} states[ROLL_STATE_NR] = {
    [ROLL_SETTLING] = {ROLL_OVER, ROLL_TASK_NONE, 60, 0},
    [ROLL_DRAINING] = {ROLL_QUIETING, ROLL_TASK_NONE, 60, DRAINS},
    [ROLL_QUIETING] = {ROLL_ENDING_CONSUMERS, ROLL_TASK_QUIET, 0, DRAINS | OPTIONAL},
    [ROLL_ENDING_CONSUMERS] = {ROLL_RESTARTING, ROLL_TASK_END_SENDERS, 0, DRAINS},
    [ROLL_RESTARTING] = {ROLL_RETURNING, ROLL_TASK_RESTART, 0, DRAINS | FINISHES},
    [ROLL_RETURNING] = {ROLL_SETTLING, ROLL_TASK_NONE, 300, DRAINS},
    [ROLL_SWITCHING] = {ROLL_REJOINING, ROLL_TASK_SWITCHOVER, 0, FINISHES},
    [ROLL_REJOINING] = {ROLL_SETTLING, ROLL_TASK_NONE, 300, 0},
    [ROLL_CHECKPOINTING] = {ROLL_ASKING, ROLL_TASK_CHECKPOINT, 0, OPTIONAL},
    [ROLL_ASKING] = {ROLL_HOLDING, ROLL_TASK_STATUS, 0, 0},
    [ROLL_HOLDING] = {ROLL_ENDING_SENDERS, ROLL_TASK_NONE, 30, HOLDS},
    [ROLL_ENDING_SENDERS] = {ROLL_RESTARTING_PRIMARY, ROLL_TASK_END_SENDERS, 0, HOLDS},
    [ROLL_RESTARTING_PRIMARY] = {ROLL_RESUMING, ROLL_TASK_RESTART, 0, HOLDS | AWAY | FINISHES},
    [ROLL_RESUMING] = {ROLL_SETTLING, ROLL_TASK_NONE, 10, HOLDS | AWAY | FINISHES},
};

static bool is(const struct roll *r, unsigned trait)
{
    return (states[r->state].traits & trait) != 0;
}

static void enter(struct roll *r, enum roll_state to, usec_t now)
{
    BUG_ON(to >= ROLL_STATE_NR);
    r->state = to;
    r->since = now;
    r->goal = 0;
    r->task_runs = states[to].task != ROLL_TASK_NONE;
}

void roll_start(struct roll *r, const struct roll_plan *plan, usec_t now)
{
    BUG_ON(plan->n < 1);
    *r = (struct roll){.plan = *plan, .primary = plan->primary};
    enter(r, ROLL_SETTLING, now);
}

int roll_node(const struct roll *r)
{
    return r->state != ROLL_OVER && r->at < r->plan.n ? r->plan.nodes[r->at] : -1;
}

int roll_drained_node(const struct roll *r)
{
    return is(r, DRAINS) ? roll_node(r) : -1;
}

bool roll_holds_writes(const struct roll *r)
{
    return is(r, HOLDS);
}

bool roll_restarts_primary(const struct roll *r)
{
    return is(r, AWAY);
}

void roll_cancel(struct roll *r, const char *why)
{
    if (!r->why.code)
        err_set(&r->why, ERR_REFUSED, "%s", why);
}

void roll_task_ended(struct roll *r, const struct view *v, const struct err *e)
{
    const int node = roll_node(r);
    BUG_ON(!r->task_runs || node < 0);
    r->task_runs = false;
    if (!e->code || is(r, OPTIONAL))
        return;
    if (!r->why.code)
        err_set(&r->why, ERR_REFUSED, "%s %s: %s",
                r->state == ROLL_SWITCHING ? "no switchover from" : "no restart of",
                v->nodes[node].name, e->text);
    r->state = ROLL_OVER;
}

void roll_keep_primary(struct roll *r, usec_t now)
{
    BUG_ON(r->state != ROLL_SWITCHING);
    r->plan.order = ROLL_PRIMARY_LAST;
    r->plan.target = -1;
    enter(r, ROLL_SETTLING, now);
}

/* ---- what each state waits for: a sentence about *node, or NULL ---- */

static bool answers(const struct roll *r, const struct view_node *n)
{
    return n->health.verdict == HEALTH_OK && n->obs.sent_at >= r->since;
}

/* A delayed replica asks for WAL only when it has replayed what it has. */
static const char *lacks_to_follow(const struct roll *r, const struct view_node *n, bool replayed)
{
    if (!answers(r, n))
        return "does not answer";
    if (n->obs.role != ROLE_REPLICA)
        return "is no replica";
    if (n->obs.delayed || roll_plan_outgrown(n))
        return NULL;
    if (!n->obs.streaming)
        return "does not stream";
    return replayed && (!r->goal || n->obs.replay_lsn < r->goal) ? "has not caught up" : NULL;
}

/* The next replica must have replayed the primary's limits, or it would not start with lower ones. */
static const char *lacks_to_settle(const struct roll *r, const struct roll_input *in, int *node)
{
    *node = r->primary;
    if (!in->serves || !r->goal)
        return "does not serve";
    if (r->plan.counted && !in->quorum_safe)
        return "has no quorum that makes a failover safe";
    /* A replica that cannot replay after the primary's restart could not join any more. */
    if (r->at == 0 && __builtin_popcountll(in->members) < r->plan.min_members)
        return "has no member of its quorum to spare";
    for (int at = 0; at < r->plan.n; at++) {
        *node = r->plan.nodes[at];
        const char *lack =
            *node == r->primary ? NULL : lacks_to_follow(r, &in->view->nodes[*node], at == r->at);
        if (lack)
            return lack;
    }
    return NULL;
}

static const char *lacks_to_drain(const struct roll *r, const struct roll_input *in, int node)
{
    if (!in->published || in->now - r->since < MEMBERS_FOLLOW)
        return "still gets reads";
    if (r->plan.counted && !(r->plan.needed & BIT(node)) &&
        (!in->quorum_safe || (in->members & BIT(node))))
        return "is still needed for the quorum";
    return NULL;
}

static const char *lacks_to_return(const struct roll *r, const struct roll_input *in, int node)
{
    const struct view_node *n = &in->view->nodes[node];
    if (!answers(r, n) || n->obs.postmaster_start == r->old_start)
        return "has not come back";
    if (node == r->primary)
        return n->obs.role == ROLE_PRIMARY ? NULL : "has come back as a replica";
    if (roll_plan_outgrown(n))
        return "has lower limits than the primary, and cannot replay";
    const char *lack = lacks_to_follow(r, n, true);
    return lack || n->obs.delayed || n->lag_class == READ_OK ? lack : "has not caught up";
}

static const char *lacks(const struct roll *r, const struct roll_input *in, int *node)
{
    *node = roll_node(r);
    if (r->state == ROLL_SETTLING)
        return lacks_to_settle(r, in, node);
    BUG_ON(*node < 0);
    if (r->state == ROLL_DRAINING)
        return lacks_to_drain(r, in, *node);
    if (r->state == ROLL_HOLDING)
        return in->held ? NULL : "still has transactions of clients";
    return lacks_to_return(r, in, *node);
}

/* ---- steps ---- */

static enum roll_state first_state(const struct roll *r)
{
    if (r->at == r->plan.n)
        return ROLL_OVER;
    if (roll_node(r) != r->primary)
        return ROLL_DRAINING;
    return r->plan.order == ROLL_SWITCHOVER ? ROLL_SWITCHING : ROLL_CHECKPOINTING;
}

/* Returns true if the state is done. */
static bool waited(struct roll *r, const struct roll_input *in)
{
    const struct view_node *primary = &in->view->nodes[r->primary];
    int node;
    if (!r->goal && answers(r, primary))
        r->goal = primary->obs.flush_lsn;
    const char *lack = lacks(r, in, &node);
    const int seconds = states[r->state].seconds;
    if (lack && in->now - r->since > seconds * USEC_PER_SEC) {
        err_set(&r->why, ERR_REFUSED, "after %d s, %s %s: see tanist status and the server's log",
                seconds, in->view->nodes[node].name, lack);
        r->state = ROLL_OVER;
    }
    return !lack;
}

enum roll_task roll_step(struct roll *r, const struct roll_input *in)
{
    if (r->state == ROLL_SWITCHING && !r->task_runs && in->primary == r->plan.target)
        r->primary = in->primary;
    if (r->state != ROLL_OVER && r->state != ROLL_SWITCHING && in->primary != r->primary)
        roll_cancel(r, "a failover or another switchover has begun");
    /* The drained replica may be the only candidate. */
    if (r->state != ROLL_OVER && r->state != ROLL_SWITCHING && !is(r, AWAY) &&
        in->view->nodes[r->primary].health.verdict == HEALTH_DOWN)
        roll_cancel(r, "the primary is down");
    if (is(r, DRAINS) && in->view->nodes[roll_node(r)].obs.role == ROLE_PRIMARY)
        roll_cancel(r, "the replica was promoted outside of tanist");
    const bool replaced = is(r, AWAY) && in->primary != r->primary;
    if (r->why.code && (!is(r, FINISHES) || replaced))
        r->state = ROLL_OVER;
    if (r->state == ROLL_OVER || r->task_runs || (!states[r->state].task && !waited(r, in)))
        return ROLL_TASK_NONE;
    const enum roll_state was = r->state;
    const enum roll_state to = was == ROLL_SETTLING ? first_state(r) : states[was].next;
    if (was == ROLL_SETTLING && to != ROLL_OVER)
        r->old_start = in->view->nodes[roll_node(r)].obs.postmaster_start;
    r->at += to == ROLL_SETTLING;
    enter(r, to, in->now);
    return was == ROLL_RESUMING ? ROLL_TASK_WAKE : states[to].task;
}

bool roll_drain(struct view *v, int node)
{
    bool changed = false;
    for (int i = 0; i < v->n_nodes; i++) {
        struct view_node *n = &v->nodes[i];
        if (i == node ? n->drained : !n->rolling)
            continue;
        n->drained = n->rolling = i == node;
        changed = true;
    }
    return changed;
}

void roll_drain_name(const char *node, char out[TOPO_NAME_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, TOPO_NAME_MAX);
    strbuf_adds(&b, "roll: ");
    strbuf_adds(&b, node);
}
