#include "await_setup.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/core/session/setup_retry.h"
#include "proxy/core/route/error_meaning.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/leftovers.h"
#include "proxy/session/setup.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/old_defaults.h"
#include "proxy/client/own/own_answers.h"
#include "retry.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/state/shared_queue.h"
#include "proxy/client/transaction/gated_reads.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/transaction/table_checks.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/transaction/session_timeouts.h"

static void on_answered(struct server *s, const struct err *refused);

static const struct internal awaited_sync = {.form = INTERNAL_SYNC, .answer.then = on_answered};
static const struct internal failing_query = {.at_once = true, .answer.then = on_answered};

/* -- the error that the request gets ---------------------------------------------------------------------------------- */

static struct errresp cancel_error(const struct client *c)
{
    return (struct errresp){.code = ERRRESP_QUERY_CANCELED, .message = batch_cancel_text(c->batch)};
}

/* The result borrows the text of e. */
static struct errresp request_error(const struct client *c, const struct err *e)
{
    if (c->batch->cancel_sent)
        return cancel_error(c);
    return (struct errresp){.code = errresp_code_of(e->sqlstate, ERRRESP_INVALID_PARAMETER_VALUE),
                            .message = e->text,
                            .hint = setup_interrupted(slice_of(e->sqlstate))
                                        ? "The statement was not run. Run it again."
                                        : "A setting of the session is refused by the server "
                                          "now; RESET it."};
}

/* -- a connection that holds nothing of the session ------------------------------------------------------------------- */

static bool can_change_server(const struct client *c)
{
    const struct session *ss = &c->session;
    return ss->server->setups > 0 || ss->deferred ||
           (ss->tx == TX_IDLE && ss->pin == PIN_NONE && c->group->conf.pool_mode != POOL_SESSION);
}

static void close_server(struct client *c)
{
    if (c->shared)
        shared_abandon(c);
    session_give_up(&c->session, "the setup for a session failed");
    session_forget(&c->session);
    phase_rewind(c);
}

static void retry_request(struct client *c, const struct err *e)
{
    LOG_AT(LOG_WARNING, "server.setup.failed",
           LOG_KV({"node", c->session.server->pool->name}, {"user", c->id.user},
                  {"database", c->id.database}, {"sqlstate", e->sqlstate}),
           "server connection closed, the request goes to another one: %s", e->text);
    setup_count_failure(&c->session);
    leftovers_on_error(&c->session, e);
    close_server(c);
    if (c->state == CLIENT_CLOSED)
        return;
    if (!batch_opened(c->batch)) {
        client_batch_reset(c, c->batch->retry);
        client_wake(c);
    } else if (!c->tx.replay || !client_replay_lost(c, true)) {
        client_run_again(c, c->batch->retry);
    }
}

/* The client has no server connection any more. */
static void fail_request(struct client *c, const struct errresp *e)
{
    setup_give_up(&c->session);
    failed_runs_forget(c);
    if (c->state == CLIENT_CLOSED)
        return;
    if (!c->batch->cancel_sent)
        log_warning("client.params.refused", "%s: %s", c->id.peer, e->message);
    if (!batch_opened(c->batch))
        client_batch_reset(c, false);
    client_error(c, (int)e->code, e->message, e->hint);
}

/* -- a connection that the session must keep -------------------------------------------------------------------------- */

/* The client gets one error for each request. end_failed_request follows when the server has answered all setup. */
static void report_error(struct client *c, const struct errresp *e)
{
    if (c->batch->setup == BATCH_SETUP_FAILED)
        return;
    c->batch->setup = BATCH_SETUP_FAILED;
    if (c->tx.replay)
        client_replay_spoilt(c);
    if (!client_replay_runs(c))
        client_say_error(c, (int)e->code, e->message, e->hint);
}

static void end_failed_request(struct client *c)
{
    static const char fails[] = "ROLLBACK TO SAVEPOINT \"tanist: the statement was cancelled\"";
    struct session *ss = &c->session;
    struct server *s = ss->server;
    if (client_replay_runs(c)) {
        s->close_after = true;
        client_release_server(c);
        client_replay_fail(c);
        return;
    }
    /* The client got an error, so its transaction must have failed on the server too. */
    if (s->tx == TX_OPEN) {
        if (!internal_send(s, &failing_query, fails))
            client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the request", NULL);
        return;
    }
    setup_on_failed(ss);
    txn_set_request(c, REQUEST_NEW);
    input_inspect_anew(&c->input);
    client_ready_since(c, worker_now());
    client_batch_reset(c, false);
    client_skip_request(c);
    client_wake(c);
}

/* -- waiting ---------------------------------------------------------------------------------------------------------- */

/* Returns true if the batch goes on to a replica. An error of the gate was the client's answer. */
static bool passes_gate(struct client *c)
{
    struct batch *b = c->batch;
    b->gates = false;
    session_settle_unnamed(&c->session);
    txn_on_gate(c);
    session_timeouts_go_on(c);
    if (b->error != BATCH_FINE)
        b->setup = BATCH_SETUP_FAILED;
    if (b->setup == BATCH_SETUP_FAILED || b->cancel_sent || !gated_reads_open(c))
        return false;
    txn_set_request(c, REQUEST_GATED);
    txn_park(c);
    client_batch_reset(c, false);
    client_wake(c);
    return true;
}

static void on_answered(struct server *s, const struct err *refused)
{
    struct client *c = client_of(s->lease);
    /* await_setup_on_error has seen every error that matters. */
    (void)refused;
    txn_trust_status(c);
    if (c->batch->gates && passes_gate(c))
        return;
    if (c->batch->cancel_sent) {
        const struct errresp e = cancel_error(c);
        if (c->batch->setup != BATCH_SETUP_FAILED && can_change_server(c)) {
            close_server(c);
            fail_request(c, &e);
            return;
        }
        report_error(c, &e);
    }
    if (c->batch->setup == BATCH_SETUP_FAILED)
        end_failed_request(c);
    else
        phase_resume(c, PHASE_READ);
}

static bool must_wait(const struct client *c)
{
    const struct server *s = c->session.server;
    return s->pl.turns > 0 || c->batch->cancel_sent || c->batch->setup == BATCH_SETUP_FAILED ||
           c->batch->gates || (s->setups > 0 && client_request(c)->retained.n == 0);
}

enum await_setup await_setup(struct client *c)
{
    struct session *ss = &c->session;
    BUG_ON(!ss->server || batch_opened(c->batch));
    if (c->batch->setup == BATCH_SETUP_OPEN) {
        if (!session_precede(ss, client_next(c)) || !txn_precede(c) || !table_checks_send_ahead(c))
            return SETUP_NO_MEMORY;
        c->batch->setup = BATCH_SETUP_SENT;
    }
    if (LIKELY(!must_wait(c)))
        return SETUP_PROTECTS;
    if (!internal_send(ss->server, &awaited_sync, ""))
        return SETUP_NO_MEMORY;
    phase_move(c, PHASE_PREPARING);
    return SETUP_AWAITED;
}

bool await_setup_waits(const struct client *c)
{
    return c->phase == PHASE_PREPARING && !pipeline_empty(&c->session.server->pl);
}

/* -- answers ---------------------------------------------------------------------------------------------------------- */

bool await_setup_failed(const struct client *c, const struct err *e)
{
    const struct server *s = c->session.server;
    const enum answer_error error = answer_next(s)->error;
    if (error != ANSWER_ERROR_FAILS_SETUP &&
        !(error == ANSWER_ERROR_MAY_FAIL_SETUP && setup_interrupted(slice_of(e->sqlstate))))
        return false;
    return !batch_opened(c->batch) || pipeline_at(&s->pl, 0)->kind == PL_SETUP;
}

bool await_setup_on_error(struct client *c, const struct err *e)
{
    const struct errresp *own = answer_next(c->session.server)->own_error;
    const struct errresp error = own && !c->batch->cancel_sent ? *own : request_error(c, e);
    if (!can_change_server(c)) {
        BUG_ON(batch_opened(c->batch));
        report_error(c, &error);
        return false;
    }
    /* The node may lack a role or another object that the settings name. */
    const bool declines = c->session.parked && !c->batch->cancel_sent;
    if (c->batch->confirmation == BATCH_REFUTED || declines) {
        if (declines)
            txn_set_request(c, REQUEST_TRIED);
        close_server(c);
        if (c->state != CLIENT_CLOSED)
            client_run_again(c, false);
        return true;
    }
    const bool repeatable = !batch_opened(c->batch) || client_request(c)->retained.n > 0;
    if (repeatable && !c->batch->cancel_sent &&
        setup_may_retry(&c->session, slice_of(e->sqlstate), c->session.server->setups > 0)) {
        retry_request(c, e);
    } else {
        close_server(c);
        fail_request(c, &error);
    }
    return true;
}

void await_setup_on_done(struct session *ss)
{
    struct client *c = client_with(ss);
    if (c->batch->retained_for_setup) {
        c->batch->retained_for_setup = false;
        client_retain_end(c);
    }
}

bool await_setup_on_settings(struct client *c, const struct err *refused)
{
    if (!refused && !c->batch->cancel_sent)
        return true;
    if (refused && !c->batch->cancel_sent &&
        setup_may_retry(&c->session, slice_of(refused->sqlstate), false)) {
        retry_request(c, refused);
        return false;
    }
    /* The replica's host may lack a locale or a library that the settings name. */
    if (refused && !c->batch->cancel_sent && !setup_interrupted(slice_of(refused->sqlstate)) &&
        c->on_replica && client_route_mode(c) == ROUTE_AUTO && !c->batch->retry) {
        if (error_meaning_names_time_zone(slice_of(refused->text)))
            failed_runs_on_fault(c, HOST_FAULT_SUSPECTED, slice_of(refused->text));
        setup_give_up(&c->session);
        client_release_server(c);
        client_batch_reset(c, true);
        client_wake(c);
        return false;
    }
    const struct errresp error = refused ? request_error(c, refused) : cancel_error(c);
    /* Settings may take two queries, and an interruption leaves it unknown which of them counts. */
    c->session.server->close_after |= refused && setup_interrupted(slice_of(refused->sqlstate));
    const bool loses_default = refused && c->session.defaults.outdated && !c->batch->cancel_sent &&
                               !setup_interrupted(slice_of(refused->sqlstate));
    client_release_server(c);
    if (loses_default && c->state != CLIENT_CLOSED)
        old_defaults_close(c, NULL);
    else
        fail_request(c, &error);
    return false;
}
