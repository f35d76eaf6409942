#include "wait_reasons.h"

#include <stdio.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/manager.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/recovery/commit_in_doubt.h"
#include "proxy/client/recovery/crashed_read.h"
#include "proxy/client/recovery/server_lost.h"
#include "proxy/client/recovery/termination.h"
#include "proxy/client/recovery/unconfirmed.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/route/rule_limits.h"
#include "proxy/client/route/transaction_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/rules_private.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/transaction/session_timeouts.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/spread.h"
#include "proxy/wire/errresp.h"
#include "cancel_request.h"
#include "requests.h"

/* A row of the table. Every member is optional. */
struct reason {
    /* The deadline comes from the setting that the function is named after. */
    usec_t (*deadline)(const struct client *c);
    /* At the deadline `expire` must end the wait. It gets the row's SQLSTATE. */
    void (*expire)(struct client *c, int error);
    int error;
    /* The column waits_for shows this reason, or else that of the last routing. */
    enum route_reason name;
    /* A check lets the client go on, if `blocked` does not return true. */
    bool (*blocked)(struct client *c, usec_t now);
    void (*go_on)(struct client *c);
    /* The wait is also checked at this interval. */
    usec_t period;
    /* The function returns true if it has taken a cancel request. */
    bool (*cancel)(struct client *c);
    /* The manager is asked for such samples of the WAL positions while the wait lasts. */
    enum sample_need sample;
    /* query_wait_notify applies. */
    bool notifies;
    /* The statement waits for the replicas, so its statement_timeout begins to count. */
    bool timed;
};

/* -- deadlines --------------------------------------------------------------------------------- */

static usec_t client_login_timeout(const struct client *c)
{
    return c->state < CLIENT_READY && c->deadline ? c->deadline : USEC_NEVER;
}

/* A time limit begins anew at the end of an operator's HOLD. */
static usec_t hold_end(const struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    return t ? t->held_until : 0;
}

static usec_t query_wait_timeout(const struct client *c)
{
    const usec_t since = c->session.lease.wait.queued_at, end = hold_end(c);
    return poolpolicy_deadline(end == USEC_NEVER ? since : MAX(since, end),
                               c->group->conf.query_wait_timeout);
}

static usec_t query_wait_timeout_held(const struct client *c)
{
    return poolpolicy_deadline(c->session.lease.wait.held_at, c->group->conf.query_wait_timeout);
}

/* The servers may be stopped during a PAUSE, and need a moment after it. */
static usec_t client_hold(const struct client *c)
{
    if (c->doubt)
        return c->doubt->deadline;
    const usec_t planned = MAX(hold_end(c), c->group->resumed_at);
    if (planned == USEC_NEVER)
        return USEC_NEVER;
    const usec_t end =
        MAX(c->session.lease.wait.held_at, planned) + c->w->conf->repl.failover.client_hold;
    return c->group->paused ? MAX(end, query_wait_timeout_held(c)) : end;
}

static usec_t client_hold_answered(const struct client *c)
{
    return c->session.lease.wait.since + c->w->conf->repl.failover.client_hold;
}

/* Routing has chosen among freshness_wait, catch_up_wait, monotonic_wait and client_hold. */
static usec_t sample_wait(const struct client *c)
{
    return c->session.lease.wait.until;
}

static usec_t max_in_flight_wait(const struct client *c)
{
    const struct rule *rule = rule_of(rule_awaited(&c->session.lease));
    return c->rules->waits_since + (rule ? rule->max_in_flight_wait : 0);
}

/* A server counts the statements of a longer batch one by one. */
static usec_t statement_timeout(const struct client *c)
{
    const struct batch *b = c->batch;
    if (batch_opened(b) && c->session.lease.wait.reason != WAIT_OWN_REPLICA &&
        (b->sent != BATCH_WHOLE || b->n_statements != 1))
        return USEC_NEVER;
    return poolpolicy_deadline(c->activity.waits_since, session_timeouts_statement(c));
}

static usec_t second_run_wait(const struct client *c)
{
    return c->session.lease.wait.since + SECOND_RUN_WAIT;
}

static usec_t table_lock_wait(const struct client *c)
{
    return c->session.lease.wait.since + c->w->conf->routing.table_lock_wait;
}

/* -- going on ---------------------------------------------------------------------------------- */

static void resume(struct client *c)
{
    wait_end(&c->session.lease.wait);
    client_wake(c);
}

static void begin_second_run(struct client *c)
{
    failed_runs_begin_turn(c);
    resume(c);
}

static void run_request(struct wait *w)
{
    client_process(client_of(lease_at(&w->node)));
}

static void route_again(struct client *c)
{
    wait_retry(&c->session.lease.wait, run_request);
}

static bool nodes_are_full(struct client *c, usec_t now)
{
    (void)now;
    return spread_all_full(c->w, c->group->cluster);
}

static bool lacks_position(struct client *c, usec_t now)
{
    freshness_update(&c->session.floor, worker_topo(c->w, c->group->cluster), now);
    return !freshness_settled(&c->session.floor);
}

/* -- errors ------------------------------------------------------------------------------------ */

static void fail(struct client *c, int error, const char *message, const char *hint)
{
    wait_end(&c->session.lease.wait);
    if (c->state < CLIENT_READY)
        client_fatal(c, error, message, hint);
    else
        client_error(c, error, message, hint);
}

static void fail_login(struct client *c, int error)
{
    fail(c, error, "login took longer than client_login_timeout", NULL);
}

static void fail_connection(struct client *c, int error)
{
    const struct pool *p = lease_pool(&c->session.lease);
    char text[200 + ERR_TEXT_MAX], hint[160];
    BUG_ON(!p);
    /* A login can do without a dedicated backend. */
    if (c->session.lease.homing == HOMING) {
        resume(c);
        return;
    }
    const bool refused =
        p->full ? p->full != p->limit && pool_node_is_full(p) : p->last_error.code != 0;
    if (p->group->paused)
        snprintf(text, sizeof(text), "database \"%s\" is paused (query_wait_timeout)",
                 c->id.database);
    else if (refused)
        snprintf(text, sizeof(text), "no login to node %s succeeded (query_wait_timeout): %s",
                 p->name, p->last_error.text);
    else
        snprintf(text, sizeof(text),
                 "no server connection to node %s became free in time (query_wait_timeout)",
                 p->name);
    snprintf(hint, sizeof(hint), "It waited for: %s. %s", pool_waits_for(p),
             p->full ? "Raise that limit, or end transactions sooner."
                     : "Check the load of the node.");
    fail(c, error, text, p->group->paused || refused ? NULL : hint);
}

static void fail_node_cap(struct client *c, int error)
{
    fail(c, error, "no node has room for the statement (query_wait_timeout)",
         "It waited for: max_in_flight. Raise that limit, or end transactions sooner.");
}

static void fail_held(struct client *c, int error)
{
    static const char hint[] =
        "The statement was not sent anywhere: run it again. Check SHOW FAILOVER on the console.";
    const char *message =
        c->batch->read ? "no node may serve this read now" : "there is no primary now";
    /* A program that retries only after a lost connection would drop this write as well. */
    if (c->state == CLIENT_READY && txn_loss_disconnects(c))
        client_fatal(c, error, message, hint);
    else
        fail(c, error, message, hint);
}

static bool cancel_unsent(struct client *c)
{
    if (c->doubt || c->termination.event.at)
        return false;
    fail(c, ERRRESP_QUERY_CANCELED, batch_cancel_text(c->batch), NULL);
    return true;
}

static void time_out(struct client *c, int error)
{
    (void)error;
    client_waits_since(c, 0);
    c->batch->timed_out = true;
    cancel_client(c);
}

/* -- the table --------------------------------------------------------------------------------- */

/* A wait without `expire` goes on at its deadline. A new row needs a case in tests/t/249_waits.t. */
/* clang-format off */
static const struct reason reasons[WAIT_NR] = {
    /* tls_offer() decides within two seconds. */
    [WAIT_FIRST_PROBE] = {.go_on = client_wake, .period = 10 * USEC_PER_MS},
    [WAIT_LOGIN_RULES] = {
        .deadline = client_login_timeout, .expire = fail_login, .error = ERRRESP_CANNOT_CONNECT_NOW},
    [WAIT_STARTUP] = {
        .deadline = client_login_timeout, .expire = fail_login, .error = ERRRESP_CANNOT_CONNECT_NOW},
    [WAIT_CONNECTION] = {
        .deadline = query_wait_timeout, .expire = fail_connection, .error = ERRRESP_TOO_MANY_CONNECTIONS,
        .cancel = cancel_unsent, .notifies = true},
    /* The time limit is that of the whole queue (client/state/shared_queue.c). */
    [WAIT_SHARED_READ] = {.cancel = cancel_unsent},
    [WAIT_NODE_CAP] = {
        .deadline = query_wait_timeout, .expire = fail_node_cap, .error = ERRRESP_TOO_MANY_CONNECTIONS,
        .blocked = nodes_are_full, .go_on = route_again,
        .cancel = cancel_unsent, .notifies = true, .name = RR_FULL},
    [WAIT_RULE_CAP] = {
        .deadline = max_in_flight_wait, .expire = client_rules_fail, .error = ERRRESP_CONFIGURATION_LIMIT,
        .cancel = client_rules_cancel, .name = RR_FULL},
    [WAIT_NODE] = {
        .deadline = client_hold, .expire = fail_held, .error = ERRRESP_CANNOT_CONNECT_NOW,
        .go_on = route_again, .cancel = cancel_unsent, .notifies = true},
    [WAIT_REPLICA] = {
        .deadline = query_wait_timeout_held, .expire = fail_held, .error = ERRRESP_CANNOT_CONNECT_NOW,
        .go_on = route_again, .cancel = cancel_unsent, .notifies = true, .timed = true},
    [WAIT_FRESH] = {
        .deadline = sample_wait, .blocked = client_route_waits,
        .go_on = resume, .cancel = cancel_unsent, .notifies = true, .timed = true},
    [WAIT_REBALANCE] = {
        .deadline = sample_wait, .sample = SAMPLE_REBALANCE, .blocked = client_route_waits,
        .go_on = resume, .cancel = cancel_unsent, .notifies = true, .timed = true},
    [WAIT_VISIBLE] = {
        .deadline = sample_wait, .blocked = client_route_waits,
        .go_on = resume, .cancel = cancel_unsent, .notifies = true, .timed = true},
    [WAIT_POSITION] = {
        .deadline = sample_wait, .sample = SAMPLE_AWAITED, .blocked = lacks_position,
        .go_on = resume, .cancel = cancel_unsent, .notifies = true, .name = RR_DIRTY},
    [WAIT_COMMIT] = {
        .deadline = client_hold, .expire = client_doubt_expire, .error = ERRRESP_RESOLUTION_UNKNOWN,
        .sample = SAMPLE_AWAITED, .blocked = client_doubt_pauses, .go_on = resume,
        .period = DOUBT_PAUSE},
    /* terminated_judge decides within five seconds. */
    [WAIT_TERMINATION] = {.go_on = termination_check, .period = 100 * USEC_PER_MS},
    [WAIT_CATALOG] = {
        .deadline = client_hold_answered, .blocked = server_lost_awaits_catalog,
        .go_on = server_lost_end_read, .period = 100 * USEC_PER_MS},
    /* CRASHES_AWAITED limits this wait. */
    [WAIT_CRASH] = {.go_on = crashed_read_check, .period = 10 * USEC_PER_MS, .name = RR_RETRY},
    [WAIT_SECOND_RUN] = {
        .deadline = second_run_wait, .blocked = failed_runs_awaits_turn, .go_on = begin_second_run,
        .period = 10 * USEC_PER_MS, .cancel = cancel_unsent, .name = RR_RETRY, .timed = true},
    /* The request loop decides whether the transaction stays, moves or fails. */
    [WAIT_OWN_REPLICA] = {
        .go_on = client_wake, .period = 100 * USEC_PER_MS,
        .cancel = txn_cancel_wait, .name = RR_RECENT, .timed = true},
    [WAIT_RULE_CAP_LINKED] = {
        .deadline = max_in_flight_wait, .expire = client_rules_fail, .error = ERRRESP_CONFIGURATION_LIMIT,
        .cancel = client_rules_cancel},
    [WAIT_STANDINS] = {
        .deadline = table_lock_wait, .expire = replica_locks_expire, .cancel = replica_locks_cancel,
        .go_on = replica_locks_check, .period = 5 * USEC_PER_MS},
    [WAIT_UNCONFIRMED] = {
        .deadline = unconfirmed_deadline, .go_on = unconfirmed_check, .cancel = unconfirmed_cancel},
};
static const struct reason statement_limit = {.deadline = statement_timeout, .expire = time_out};
/* clang-format on */

static const struct reason *reason_of(const struct client *c)
{
    return &reasons[c->session.lease.wait.reason];
}

static usec_t deadline_of(const struct reason *r, const struct client *c)
{
    return r->deadline ? r->deadline(c) : USEC_NEVER;
}

/* Returns the row whose deadline applies. The limits of a commit in doubt and of a login run during
 * and between all their waits. That of a hold runs on while the read waits for a sample. */
static const struct reason *limit_of(const struct client *c)
{
    const struct wait *w = &c->session.lease.wait;
    const struct reason *own = reason_of(c), *outer = NULL;
    if (UNLIKELY(c->doubt != NULL))
        return &reasons[WAIT_COMMIT];
    if (UNLIKELY(c->state < CLIENT_READY))
        outer = &reasons[WAIT_STARTUP];
    else if (UNLIKELY(w->held_at) && w->reason == WAIT_FRESH)
        outer = &reasons[w->hold];
    const struct reason *first =
        outer && deadline_of(outer, c) <= deadline_of(own, c) ? outer : own;
    if (UNLIKELY(c->activity.waits_since) && statement_timeout(c) < deadline_of(first, c))
        return &statement_limit;
    return first;
}

/* -- what clients and operators see ------------------------------------------------------------ */

static enum route_reason name_of(const struct client *c)
{
    const enum route_reason name = reason_of(c)->name;
    if (name == RR_DIRTY && !c->reads.has_written)
        return RR_POSITION;
    return name ? name : (enum route_reason)c->route_reason;
}

const char *wait_reasons_name(const struct client *c)
{
    const struct pool *p = lease_pool(&c->session.lease);
    if (p)
        return pool_waits_for(p);
    if (client_is_waiting(c))
        return route_reason_token(name_of(c));
    if (c->session.lease.wait.reason == WAIT_UNCONFIRMED)
        return "confirmation";
    if (c->session.lease.wait.reason == WAIT_STANDINS)
        return route_reason_token(RR_LOCKED);
    return client_waits_for_write_lease(c) ? route_reason_token(RR_NO_WRITE_LEASE) : "";
}

/* A transaction that starts on the primary has no request that a notice could belong to. */
static usec_t notice_at(const struct client *c)
{
    const struct wait *w = &c->session.lease.wait;
    const struct reason *r = reason_of(c);
    if (!r->notifies || w->notified || c->phase != PHASE_QUEUED || txn_is_at(&c->txn, TXN_STARTING))
        return USEC_NEVER;
    const usec_t since = r->deadline == query_wait_timeout ? w->queued_at : wait_request_since(w);
    return poolpolicy_deadline(since, c->group->conf.query_wait_notify);
}

static void notify(struct client *c)
{
    const struct pool *p = lease_pool(&c->session.lease);
    char text[200];
    wait_set_notified(&c->session.lease.wait);
    if (!p)
        snprintf(text, sizeof(text), "this request is held: %s", route_reason_text(name_of(c)));
    else if (c->group->paused)
        snprintf(text, sizeof(text), "database \"%s\" is paused, this request waits",
                 c->id.database);
    else
        snprintf(text, sizeof(text),
                 "no server connection to node %s is free, this request waits (%s)", p->name,
                 pool_waits_for(p));
    client_say(c, &(struct errresp){.code = ERRRESP_SUCCESS, .message = text});
}

static void count_wait(struct client *c, const struct wait *w)
{
    const usec_t now = worker_now(), waited = now - w->since;
    if (c->group)
        c->group->stats.wait_time += (uint64_t)(now - w->joined_at);
    if (!wait_is_unlinked(w))
        return;
    time_count(&c->w->stats.waits, waited);
    /* A request that was held for a primary waits again for its connection there. */
    if (c->group)
        publish_waited(c->w->proxy->publish, c->w->id, c->group->cluster,
                       c->batch->started ? now - c->batch->started : waited);
}

/* -- events ------------------------------------------------------------------------------------ */

/* Arranges for everything that is to cause the next check. */
static void plan_check(struct client *c, usec_t now)
{
    struct wait *w = &c->session.lease.wait;
    const struct reason *r = reason_of(c);
    const usec_t deadline = deadline_of(limit_of(c), c), notice = notice_at(c);
    wait_check_at(w, notice < deadline ? notice : deadline);
    if (r->period)
        wait_check_at(w, now + r->period - (now - w->since) % r->period);
    if (r->sample)
        manager_want_sample(c->w->proxy->manager, c->group->cluster, r->sample);
}

static void on_begun(struct wait *w)
{
    struct client *c = client_of(lease_at(&w->node));
    if (wait_is_unlinked(w)) {
        if (c->state == CLIENT_READY && c->phase != PHASE_DOUBT)
            phase_move(c, PHASE_QUEUED);
        stream_pause(&c->st);
    }
    const bool for_replica = w->reason == WAIT_NODE && c->route_reason == RR_NO_REPLICA;
    if ((reason_of(c)->timed || for_replica) && !c->activity.waits_since)
        client_waits_since(c, w->since);
    plan_check(c, w->since);
}

static void on_ended(struct wait *w)
{
    struct client *c = client_of(lease_at(&w->node));
    if (client_is_waiting(c))
        count_wait(c, w);
    if (phase_queued(c->phase)) {
        phase_move(c, PHASE_READ);
        phase_rewind(c);
    }
    if (wait_is_unlinked(w))
        stream_resume(&c->st);
}

static void on_check(struct loop_task *check)
{
    struct client *c = CONTAINER_OF(check, struct client, session.lease.wait.check);
    /* A woken client is between two states, so its check goes behind it. */
    if (client_woken(c)) {
        loop_schedule(&c->w->loop, check);
        return;
    }
    const struct reason *r = reason_of(c), *limit = limit_of(c);
    const usec_t now = worker_now();
    const enum poolpolicy_over over =
        poolpolicy_wait_over(deadline_of(limit, c), notice_at(c), now);
    if (over == POOLPOLICY_OVER_NOTIFY)
        notify(c);
    if (c->state == CLIENT_CLOSED)
        return;
    if (over == POOLPOLICY_OVER_WAIT && limit->expire)
        limit->expire(c, limit->error);
    else if (r->go_on && (over == POOLPOLICY_OVER_WAIT || !r->blocked || !r->blocked(c, now)))
        r->go_on(c);
    if (c->state != CLIENT_CLOSED)
        plan_check(c, now);
}

const struct wait_ops wait_reasons_ops = {.begun = on_begun, .ended = on_ended, .check = on_check};

void wait_reasons_reload(struct worker *w)
{
    const usec_t now = worker_now();
    LIST_FOR_EACH (n, &w->clients.all)
        plan_check(LIST_ENTRY(n, struct client, links.all), now);
}

bool wait_reasons_cancel(struct client *c)
{
    BUG_ON(c->state != CLIENT_READY);
    return reason_of(c)->cancel && reason_of(c)->cancel(c);
}
