#include "unconfirmed.h"

#include "replication/base/bug.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/route/changed_code.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/route/equal_settings.h"
#include "proxy/client/route/lone_parse.h"
#include "proxy/client/route/transaction_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/gated_reads.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lendable.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "retry.h"
#include "proxy/client/transaction/loan_choice.h"

/* A refuted read gets this time to end. That spares its connection a cancel request and a reset. */
static const usec_t FINISH_WAIT = 50 * USEC_PER_MS;

/* The worker's buffer must have room for what comes next. */
enum { WHOLE_MAX = WORKER_BUF - 1024 };

static bool can_be_held(const struct client *c, struct scanned scanned)
{
    const struct batch *b = c->batch;
    /* A Close may be answered without the server, and so could not be held. */
    if (scanned.end == 0 || scanned.end > RETAINED_MAX || scanned.flush || scanned.closes)
        return false;
    /* A rule's cap may stop a batch between its statements, and a client has only one wait. */
    if (b->n_statements > 1 && client_rules_matched(c))
        return false;
    return !b->retry && !c->tx.replay && !c->requests.continues_pipeline &&
           c->group->conf.pool_mode != POOL_SESSION;
}

bool unconfirmed_allows(const struct client *c, struct scanned scanned)
{
    const struct batch *b = c->batch;
    const struct session *ss = &c->session;
    return b->read && !(b->bits & ~(unsigned)CLASS_READ) &&
           (ss->loan || (ss->tx == TX_IDLE && !ss->touches)) && can_be_held(c, scanned);
}

bool unconfirmed_allows_locals(const struct client *c, struct scanned scanned)
{
    const struct batch *b = c->batch;
    const struct session *ss = &c->session;
    return b->n_custom_sets > 0 && b->n_custom_sets == b->n_statements &&
           txn_is_at(&c->txn, TXN_DEFERRED) && ss->tx == TX_OPEN && !ss->touches &&
           txn_may_move(c) && can_be_held(c, scanned);
}

void unconfirmed_await(struct client *c)
{
    BUG_ON(!c->session.server || c->batch->confirmation != BATCH_UNCONFIRMED);
    if (c->session.lease.wait.reason != WAIT_NONE)
        return;
    client_wait(c, WAIT_UNCONFIRMED, QUEUE_UNCONFIRMED);
    wait_check_soon(&c->session.lease.wait);
}

static void confirm(struct client *c)
{
    c->batch->confirmation = BATCH_CONFIRMED;
    wait_end_if(&c->session.lease.wait, WAIT_UNCONFIRMED);
}

static enum confirmation judge_without_gate(struct client *c, usec_t now)
{
    return changed_code_confirm(c, equal_settings_confirm(c, lone_parse_confirm(c, now), now));
}

static enum confirmation judge(struct client *c, usec_t now)
{
    if (c->batch->answer == ANSWER_UNFIT)
        return CONFIRM_NO;
    if (c->session.loan != LOAN_GATED)
        return judge_without_gate(c, now);
    const enum gate_verdict verdict = gated_reads_judge(c);
    return verdict == GATE_SAME      ? CONFIRM_YES
           : verdict == GATE_PENDING ? CONFIRM_PENDING
                                     : CONFIRM_NO;
}

enum whole_answer unconfirmed_take_whole(struct client *c, const uint8_t *p, size_t n)
{
    struct batch *b = c->batch;
    struct slice message, locks = {0};
    BUG_ON(!b->held_whole || !c->session.server);
    const bool gated = c->session.loan == LOAN_GATED, needs_locks = gated && b->lists_locks;
    b->answer = (uint8_t)lendable_answer(p, n, &message);
    if (b->answer == ANSWER_COMPLETE && needs_locks)
        b->answer = (uint8_t)lendable_next_row(p, n, &locks);
    if (b->answer == ANSWER_COMPLETE && gated)
        gated_reads_on_answer(c, locks);
    /* The rest of the batch may wait for an answer behind these. */
    if (b->answer == ANSWER_INCOMPLETE && n > (b->sent == BATCH_WHOLE ? WHOLE_MAX : 0U))
        b->answer = ANSWER_UNFIT;
    if (b->answer == ANSWER_COMPLETE && ((b->confirmation == BATCH_CONFIRMED && !needs_locks) ||
                                         judge(c, worker_now()) == CONFIRM_YES)) {
        confirm(c);
        b->held_whole = false;
        return WHOLE_PASSES;
    }
    if (b->answer != ANSWER_INCOMPLETE)
        b->confirmation = BATCH_UNCONFIRMED;
    if (b->confirmation == BATCH_UNCONFIRMED) {
        unconfirmed_await(c);
        wait_check_soon(&c->session.lease.wait);
    }
    return b->answer == ANSWER_INCOMPLETE ? WHOLE_NEEDS_MORE : WHOLE_IS_HELD;
}

bool unconfirmed_holds(struct client *c, const uint8_t *p, size_t n)
{
    const enum confirmation verdict =
        lone_parse_passes(c, p, n) ? CONFIRM_YES : judge_without_gate(c, worker_now());
    if (verdict == CONFIRM_YES) {
        confirm(c);
        return false;
    }
    unconfirmed_await(c);
    if (verdict == CONFIRM_NO)
        wait_check_soon(&c->session.lease.wait);
    server_hold(c->session.server, p, n);
    return true;
}

usec_t unconfirmed_deadline(const struct client *c)
{
    if (c->batch->confirmation == BATCH_REFUTED)
        return c->session.lease.wait.since + FINISH_WAIT;
    return c->session.loan == LOAN_GATED ? gated_reads_deadline(c) : c->reads.confirm_by;
}

/* The pool cancels what still runs, and discards the answers. Returns false if the client is closed. */
static bool leave_server(struct client *c)
{
    client_release_server(c);
    session_forget(&c->session);
    return c->state != CLIENT_CLOSED;
}

static void run_elsewhere(struct client *c)
{
    if (!leave_server(c))
        return;
    if (batch_opened(c->batch)) {
        client_run_again(c, false);
        return;
    }
    client_route_refuted(c);
    client_batch_reset(c, false);
    client_wake(c);
}

/* The answer is read to its end like one that a replica has refused, and client_retry follows. */
static void refute(struct client *c)
{
    if (c->session.loan == LOAN_GATED || c->batch->answer == ANSWER_UNFIT) {
        loan_choice_missed(c, c->batch->answer == ANSWER_UNFIT ? REFUSAL_LARGE
                                                               : gated_reads_refusal(c));
        txn_set_request(c, REQUEST_TRIED);
    } else {
        c->w->stats.refuted++;
    }
    c->batch->held_whole = false;
    c->batch->confirmation = BATCH_REFUTED;
    if (c->batch->sent != BATCH_WHOLE) {
        run_elsewhere(c);
        return;
    }
    c->batch->error = BATCH_MOVES;
    wait_end(&c->session.lease.wait);
    client_wait(c, WAIT_UNCONFIRMED, QUEUE_OTHER);
    server_release_held(c->session.server);
}

static void fail_cancelled(struct client *c, const char *message)
{
    if (!leave_server(c))
        return;
    if (batch_opened(c->batch))
        session_undo_batch(&c->session);
    else
        client_batch_reset(c, false);
    client_error(c, ERRRESP_QUERY_CANCELED, message, NULL);
}

/* The rows in front of the replica's error may be wrong. */
static void pass_cancel(struct client *c)
{
    const struct inbuf *held = &c->session.server->held;
    struct slice message;
    char text[ERR_TEXT_MAX];
    const bool is_own = c->batch->canceled_at || c->batch->timed_out ||
                        lendable_answer(held->p, held->n, &message) != ANSWER_CANCELED ||
                        !slice_copy(text, sizeof(text), message);
    fail_cancelled(c, is_own ? batch_cancel_text(c->batch) : text);
}

void unconfirmed_check(struct client *c)
{
    const usec_t now = worker_now();
    BUG_ON(!c->session.server || c->batch->delivered);
    if (c->batch->confirmation == BATCH_REFUTED) {
        if (now >= unconfirmed_deadline(c))
            run_elsewhere(c);
        return;
    }
    if (c->batch->answer == ANSWER_CANCELED) {
        pass_cancel(c);
        return;
    }
    const enum confirmation verdict = judge(c, now);
    if (verdict == CONFIRM_PENDING)
        fresh_reads_prolong(c, now);
    if (verdict == CONFIRM_YES && c->reads.ahead_at) {
        /* The last proof comes with the answer, however long the read takes. */
        wait_end(&c->session.lease.wait);
    } else if (verdict == CONFIRM_YES) {
        confirm(c);
        server_release_held(c->session.server);
    } else if (c->batch->cancel_sent) {
        /* A shared read can be cancelled before its wait begins. */
        (void)unconfirmed_cancel(c);
    } else if (verdict == CONFIRM_NO || now >= unconfirmed_deadline(c)) {
        refute(c);
    }
}

bool unconfirmed_cancel(struct client *c)
{
    BUG_ON(!c->session.server);
    c->batch->cancel_sent = true;
    fail_cancelled(c, batch_cancel_text(c->batch));
    return true;
}
