#include "actions_pg.h"

#include <stdio.h>
#include <stdlib.h>

#include "action_order.h"
#include "actions_pg_private.h"
#include "advisory_lock.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/conninfo.h"
#include "replication/core/control_session.h"
#include "fencing_lock.h"

enum { POLL_MS = 10, LINGER_MS = 1000 };
static const usec_t HOOK_GRACE = 5 * USEC_PER_SEC;

/* ---- the end of a run ---- */

static void actions_maybe_closed(struct actions_pg *a)
{
    if (!a->closing || !list_empty(&a->runs))
        return;
    void (*closed)(void *) = a->closed;
    void *arg = a->closed_arg;
    free(a);
    if (closed)
        closed(arg);
}

static void closed_one(void *arg)
{
    struct actions_run *r = arg;
    if (--r->closing > 0)
        return;
    struct actions_pg *a = r->owner;
    list_remove(&a->runs, &r->link);
    memset(r->sql, 0, sizeof(r->sql)); /* may hold a primary_conninfo with a password */
    memset(r->kept, 0, sizeof(r->kept));
    const action_done_cb done = r->done;
    void *done_arg = r->arg;
    const struct err e = r->err;
    free(r);
    if (done)
        done(done_arg, &e);
    actions_maybe_closed(a);
}

static void on_timer_closed(uv_handle_t *h)
{
    closed_one(h->data);
}

static void run_end(struct actions_run *r)
{
    if (r->stage == RUN_ENDED)
        return;
    r->stage = RUN_ENDED;
    r->closing = 1 + (r->hook != NULL);
    pgcontrol_close(&r->control);
    pgcontrol_close(&r->before);
    if (r->hook)
        hook_close(r->hook, closed_one, r);
    uv_close((uv_handle_t *)&r->timer, on_timer_closed);
}

static void run_fail(struct actions_run *r, const struct err *e)
{
    if (r->stage == RUN_WORKING) {
        r->err = *e;
        r->err.code = e->code ? e->code : ERR_SERVER;
        /* fork.at is set just before the call of pg_promote(), which checks the right first. */
        if (r->what.kind == FX_PROMOTE && (!r->fork.at || strcmp(e->sqlstate, "42501") == 0))
            r->err.code = ERR_REFUSED;
    }
    run_end(r);
}

/* ---- a connection for the next action ---- */

/* A failover acts on each replica several times in a row, and a login with its cold catalog caches costs more than any of
 * these actions. */

static const struct action_place *first_place(const struct action *what)
{
    return what->kind == FX_CREATE_SLOT || what->kind == FX_STEP_DOWN ? &what->to : &what->node;
}

static void on_linger_over(uv_timer_t *t)
{
    run_end(t->data);
}

static void on_discarded(void *arg, const struct pgresult *res, const struct err *e,
                         enum pgconn_fail fail)
{
    struct actions_run *r = arg;
    const action_done_cb done = r->done;
    (void)e;
    (void)fail;
    if (!res) {
        run_end(r);
        return;
    }
    r->stage = RUN_LINGERING;
    r->done = NULL;
    uv_timer_start(&r->timer, on_linger_over, LINGER_MS, 0);
    done(r->arg, &(struct err){0});
}

/* The action's locks and settings end with it, as they would with its session. */
static void run_succeed(struct actions_run *r, usec_t left)
{
    const struct pgconn_query q = {.sql = r->sql, .timeout = left};
    struct strbuf b;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    strbuf_adds(&b, "SELECT pg_catalog.pg_advisory_unlock_all(); RESET ALL;");
    control_session_sql(r->control.peer.version, &b);
    BUG_ON(b.truncated);
    r->stage = RUN_ACHIEVED;
    if (r->before.node[0] || left <= 0)
        run_end(r);
    else
        pgcontrol_query(&r->control, &q, on_discarded);
}

static bool same_place(const struct action_place *a, const struct action_place *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0 && strcmp(a->addr, b->addr) == 0 &&
           strcmp(a->conninfo, b->conninfo) == 0 && a->server == b->server;
}

/* Returns true if r has taken over the session of a finished run. */
static bool take_lingering(struct actions_run *r)
{
    LIST_FOR_EACH (n, &r->owner->runs) {
        struct actions_run *old = LIST_ENTRY(n, struct actions_run, link);
        if (old->stage != RUN_LINGERING || old->control.state != PGCONTROL_IDLE ||
            !same_place(first_place(&old->what), first_place(&r->what)))
            continue;
        pgcontrol_move(&r->control, &old->control);
        run_end(old);
        return true;
    }
    return false;
}

/* ---- steps ---- */

static void run_next(struct actions_run *r, const struct pgresult *prev);
static void connect_to(struct actions_run *r, const struct action_place *at);

static usec_t time_left(const struct actions_run *r)
{
    return r->deadline - clock_now(r->owner->clock);
}

static void on_step(void *arg, const struct pgresult *res, const struct err *e,
                    enum pgconn_fail fail)
{
    struct actions_run *r = arg;
    const bool lives = fail == PGCONN_SERVER && r->control.state == PGCONTROL_IDLE;
    if (!res)
        r->refusal = *e;
    if (!res && r->asked == STEP_LAST && !lives && fail != PGCONN_TIMEOUT)
        run_end(r);
    else if (!res && !(r->asked == STEP_OPTIONAL && lives))
        run_fail(r, e);
    else
        run_next(r, res);
}

static void on_poll_again(uv_timer_t *t)
{
    struct actions_run *r = t->data;
    if (r->control.state == PGCONTROL_CLOSED) {
        struct err e;
        err_set(&e, ERR_EOF, "the connection ended");
        run_fail(r, &e);
        return;
    }
    run_next(r, NULL);
}

enum { FENCING_LOCK_HELD = 3 };

/* STEP_DONE when the node is ours to act on. */
static enum actions_verdict take_leader_lease(struct actions_run *r, const struct pgresult *prev)
{
    switch (r->leader_lease_at++) {
    case 0:
        fencing_lock_sql(r->what.term, r->sql, sizeof(r->sql));
        return STEP_SQL;
    case 1:
        fencing_lock_check_sql(r->what.term, r->sql, sizeof(r->sql));
        return STEP_SQL;
    default:
        break;
    }
    const enum fencing_lock_result v = fencing_lock_judge(prev, r->what.term, &r->err);
    r->leader_lease_at = v == FENCING_LOCK_WAIT ? 1 : FENCING_LOCK_HELD;
    return v == FENCING_LOCK_LOST ? STEP_FAIL : v == FENCING_LOCK_WAIT ? STEP_WAIT : STEP_DONE;
}

/* Returns STEP_DONE when the lock of action_order.h is held. The first statement ends no session, because it may itself arrive late. */
static enum actions_verdict take_order_lock(struct actions_run *r, const struct pgresult *prev)
{
    const int64_t key = action_order_key(&r->what);
    if (r->order_lock == ORDER_LOCK_NONE) {
        r->order_lock = ORDER_LOCK_TRIED;
        advisory_lock_try_sql(key, r->sql, sizeof(r->sql));
    } else if (r->order_lock == ORDER_LOCK_TRIED && pgresult_rows(prev) == 0) {
        r->order_lock = ORDER_LOCK_AWAITED;
        advisory_lock_seize_sql(key, r->sql, sizeof(r->sql));
    } else {
        r->order_lock = ORDER_LOCK_HELD;
    }
    return r->order_lock == ORDER_LOCK_HELD ? STEP_DONE : STEP_SQL;
}

static enum actions_verdict next_step(struct actions_run *r, const struct pgresult *prev)
{
    if (r->what.term && r->leader_lease_at < FENCING_LOCK_HELD) {
        const enum actions_verdict v = take_leader_lease(r, prev);
        if (v != STEP_DONE)
            return v;
        prev = NULL;
    }
    if (r->order_lock != ORDER_LOCK_HELD && action_order_key(&r->what) &&
        take_order_lock(r, prev) != STEP_DONE)
        return STEP_SQL;
    return r->step(r, prev);
}

static void run_next(struct actions_run *r, const struct pgresult *prev)
{
    const enum actions_verdict v = next_step(r, prev);
    const usec_t left = time_left(r);
    if (v == STEP_FAIL) {
        run_fail(r, &r->err);
    } else if (v == STEP_DONE) {
        run_succeed(r, left);
    } else if (left <= 0) {
        struct err e;
        err_set(&e, ERR_TIMEOUT, "not done within the deadline");
        run_fail(r, &e);
    } else if (v == STEP_WAIT) {
        uv_timer_start(&r->timer, on_poll_again, POLL_MS, 0);
    } else if (v == STEP_MOVE) {
        pgcontrol_move(&r->before, &r->control);
        connect_to(r, &r->what.node);
    } else {
        r->asked = v;
        const struct pgconn_query q = {.sql = r->sql, .timeout = left};
        pgcontrol_query(&r->control, &q, on_step);
    }
}

/* ---- the start of a run ---- */

static void on_connected(void *arg)
{
    run_next(arg, NULL);
}

static void on_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    (void)fail;
    run_fail(arg, e);
}

static const struct pgcontrol_kind action_kind = {.on_connected = on_connected,
                                                  .on_failed = on_failed};

static void on_hook_done(void *arg, const struct err *e)
{
    struct actions_run *r = arg;
    r->hook = NULL;
    if (e->code)
        run_fail(r, e);
    else
        run_end(r);
}

static bool is_hook(enum failover_effect_kind kind)
{
    return kind == FX_DEMOTE || kind == FX_FENCE_HOOK || kind == FX_VETO || kind == FX_REJOIN ||
           kind == FX_NOTIFY;
}

/* The same command for the same node, of an earlier run, has not ended: two pg_rewinds on one data directory would spoil it. */
static bool hook_busy(const struct actions_run *r)
{
    LIST_FOR_EACH (n, &r->owner->runs) {
        const struct actions_run *o = LIST_ENTRY(n, struct actions_run, link);
        if (o->hook && o->what.kind == r->what.kind && r->what.kind != FX_NOTIFY &&
            strcmp(o->what.cluster, r->what.cluster) == 0 &&
            strcmp(o->what.node.name, r->what.node.name) == 0)
            return true;
    }
    return false;
}

static void start_hook(struct actions_run *r)
{
    const struct action *w = &r->what;
    char env[10][TOPO_HOST_MAX + 32];
    snprintf(env[0], sizeof(env[0]), "TANIST_CLUSTER=%s", w->cluster);
    snprintf(env[1], sizeof(env[1]), "TANIST_NODE=%s", w->node.name);
    snprintf(env[2], sizeof(env[2]), "TANIST_HOST=%s", w->node.host);
    snprintf(env[3], sizeof(env[3]), "TANIST_PORT=%u", (unsigned)w->node.port);
    snprintf(env[4], sizeof(env[4]), "TANIST_NEW_NODE=%s", w->to.name);
    snprintf(env[5], sizeof(env[5]), "TANIST_NEW_HOST=%s", w->to.host);
    snprintf(env[6], sizeof(env[6]), "TANIST_NEW_PORT=%u", (unsigned)w->to.port);
    snprintf(env[7], sizeof(env[7]), "TANIST_EVENT=%s", failover_effect_name(w->kind));
    snprintf(env[8], sizeof(env[8]), "TANIST_EPOCH=%llu", (unsigned long long)w->epoch);
    snprintf(env[9], sizeof(env[9]), "%s=%s",
             w->kind == FX_REJOIN ? "TANIST_REWIND" : "TANIST_RESULT", w->result);
    struct hook_spec spec = {.command = w->command, .timeout = w->timeout, .grace = HOOK_GRACE};
    for (size_t i = 0; i < ARRAY_LEN(env); i++)
        spec.env[i] = env[i];
    char tls[ACTION_CONNINFO_MAX + 32] = "TANIST_MONITOR_TLS=";
    const size_t at = strlen(tls);
    spec.env[ARRAY_LEN(env)] = tls;
    if (conninfo_with_tls("", w->node.conninfo, tls + at, sizeof(tls) - at, &r->err) != 0) {
        run_end(r);
        return;
    }
    r->hook = hook_start(r->owner->loop, &spec, on_hook_done, r, &r->err);
    if (!r->hook)
        run_end(r);
}

static void connect_to(struct actions_run *r, const struct action_place *at)
{
    r->leader_lease_at = 0;
    const struct pgconn_target target = {.node = at->name,
                                         .conninfo = at->conninfo,
                                         .host = at->host,
                                         .addr = at->addr,
                                         .port = at->port,
                                         .server = at->server};
    pgcontrol_connect(&r->control, &target, time_left(r));
    if (r->control.state == PGCONTROL_CLOSED) {
        err_set(&r->err, ERR_NOMEM, "out of memory");
        run_end(r);
    }
}

static void on_start(uv_timer_t *t)
{
    struct actions_run *r = t->data;
    if (is_hook(r->what.kind) && hook_busy(r)) {
        struct err e;
        err_set(&e, ERR_TIMEOUT, "an earlier command for the node has not ended");
        if (time_left(r) > 0)
            uv_timer_start(t, on_start, POLL_MS, 0);
        else
            run_fail(r, &e);
    } else if (is_hook(r->what.kind)) {
        start_hook(r);
    } else if (take_lingering(r)) {
        run_next(r, NULL);
    } else {
        connect_to(r, first_place(&r->what));
    }
}

static void cancel_earlier(struct actions_pg *a, const struct action *what)
{
    LIST_FOR_EACH (n, &a->runs) {
        struct actions_run *r = LIST_ENTRY(n, struct actions_run, link);
        if (r->stage >= RUN_LINGERING || !action_order_cancels(what, &r->what))
            continue;
        err_set(&r->err, ERR_CANCELED, "replaced by the action %s",
                failover_effect_name(what->kind));
        run_end(r);
    }
}

static int actions_pg_start(struct actions *port, const struct action *what, action_done_cb done,
                            void *arg, struct err *e)
{
    struct actions_pg *a = (struct actions_pg *)(void *)port;
    BUG_ON(!is_hook(what->kind) && !actions_sql_step(what->kind));
    if (a->closing || a->runs.count >= ACTIONS_MAX)
        return err_set(e, ERR_LIMIT, "more than %d actions at once", ACTIONS_MAX);
    struct actions_run *r = calloc(1, sizeof(*r));
    if (!r)
        return err_set(e, ERR_NOMEM, "out of memory");
    cancel_earlier(a, what);
    r->owner = a;
    r->control = r->before =
        (struct pgcontrol){.kind = &action_kind, .loop = a->loop, .clock = a->clock, .arg = r};
    r->what = *what;
    r->done = done;
    r->arg = arg;
    r->deadline = clock_now(a->clock) + what->timeout;
    r->step = actions_sql_step(what->kind);
    BUG_ON(uv_timer_init(a->loop, &r->timer) != 0);
    r->timer.data = r;
    list_push_back(&a->runs, &r->link);
    uv_timer_start(&r->timer, on_start, 0, 0);
    return 0;
}

static void actions_pg_close(struct actions *port, void (*done)(void *arg), void *arg)
{
    struct actions_pg *a = (struct actions_pg *)(void *)port;
    a->closing = true;
    a->closed = done;
    a->closed_arg = arg;
    LIST_FOR_EACH (n, &a->runs) {
        struct actions_run *r = LIST_ENTRY(n, struct actions_run, link);
        if (r->stage != RUN_ENDED)
            err_set(&r->err, ERR_CANCELED, "the daemon stops");
        run_end(r);
    }
    actions_maybe_closed(a);
}

struct actions *actions_pg_new(uv_loop_t *loop, const struct clock *clock)
{
    struct actions_pg *a = calloc(1, sizeof(*a));
    if (!a)
        return NULL;
    a->port = (struct actions){.start = actions_pg_start, .close = actions_pg_close};
    a->loop = loop;
    a->clock = clock;
    list_init(&a->runs);
    return &a->port;
}
