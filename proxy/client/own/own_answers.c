#include "own_answers.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/pool/spread.h"
#include "proxy/session/listen/listen.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/state/track_writes.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "setting_undo.h"

void client_say(struct client *c, const struct errresp *e)
{
    uint8_t out[ERRRESP_SIZE_MAX];
    struct writer w = writer_of(out, sizeof(out));
    errresp_write(&w, e);
    stream_send(&c->st, out, w.n);
}

void client_say_empty(struct client *c, uint8_t type)
{
    uint8_t out[8];
    struct writer w = writer_of(out, sizeof(out));
    encode_empty(&w, type);
    stream_send(&c->st, out, w.n);
}

void client_say_no_parameters(struct client *c)
{
    uint8_t out[16];
    struct writer w = writer_of(out, sizeof(out));
    encode_parameter_description(&w, NULL, 0);
    stream_send(&c->st, out, w.n);
}

void client_say_done(struct client *c, const char *tag)
{
    uint8_t out[64];
    struct writer w = writer_of(out, sizeof(out));
    encode_command_complete(&w, tag);
    stream_send(&c->st, out, w.n);
}

static void send_error(struct client *c, int code, enum errresp_severity sev, const char *message,
                       const char *hint)
{
    client_say(
        c, &(struct errresp){
               .code = (enum errresp_code)code, .severity = sev, .message = message, .hint = hint});
}

void client_write_key(const struct client *c, struct writer *w)
{
    encode_key_data(w, c->id.key_pid, c->id.key, c->id.key_len);
}

void client_send_notes(struct client *c)
{
    struct inbuf *b = &c->answers.notes;
    freshness_notified(&c->session.floor, worker_now());
    stream_send(&c->st, b->p, b->n);
    inbuf_free(b);
    listen_resume(&c->session);
}

void client_say_ready(struct client *c, enum tx_status status)
{
    if (UNLIKELY(c->answers.notes.n > 0) && status == TX_IDLE)
        client_send_notes(c);
    uint8_t out[8];
    struct writer w = writer_of(out, sizeof(out));
    encode_ready(&w, (uint8_t)status);
    stream_send(&c->st, out, w.n);
}

void client_write_undone(struct client *c, struct writer *w)
{
    const struct session *ss = &c->session;
    if (ss->reported_before)
        reports_tell(w, &ss->reported_before->p, &ss->reported->p);
    session_undo_reports(&c->session);
}

NOINLINE void client_say_undone(struct client *c)
{
    uint8_t out[REPORTS_ROOM];
    struct writer w = writer_of(out, sizeof(out));
    client_write_undone(c, &w);
    if (w.n > 0)
        stream_send(&c->st, out, w.n);
}

void client_send_ready(struct client *c)
{
    if (UNLIKELY(c->session.reported_before != NULL) && txn_is_undone(c, c->session.tx))
        client_say_undone(c);
    if (UNLIKELY(c->own.undo != NULL) && c->session.tx == TX_IDLE)
        setting_undo_abort(c);
    client_say_ready(c, c->session.tx);
}

void client_fatal(struct client *c, int code, const char *message, const char *hint)
{
    const struct server *s = c->session.server;
    /* Not into the middle of a message that is being forwarded. */
    if (c->relay ? relay_between_messages(c->relay)
                 : !s || s->forward_left == 0 || s->rest != REST_PASSES)
        send_error(c, code, ERRRESP_SEV_FATAL, message, hint);
    client_close(c, message);
}

void client_refuse_login(struct client *c, const struct err *e)
{
    char text[ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "cannot log in to the server: %s", e->text);
    client_fatal(c, (int)errresp_code_of(e->sqlstate, ERRRESP_CANNOT_CONNECT),
                 e->code == ERR_SERVER ? e->text : text, NULL);
}

void client_breaks_protocol(struct client *c, const char *what)
{
    client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, what, NULL);
}

/* Finishes the batch. If it has failed before its Sync arrived, the client's messages up to that
 * Sync are dropped. */
static void answer_and_skip(struct client *c, bool failed)
{
    track_writes_finish(c, TX_IDLE);
    if (c->batch->sent == BATCH_WHOLE)
        client_send_ready(c);
    else if (failed) /* The rest up to Sync is still to come, or waits in c->in. */
        c->answers.skip = SKIP_TO_SYNC;
    client_batch_reset(c, false);
}

void client_skip_request(struct client *c)
{
    const uint8_t *next = c->input.view_n > 0 ? c->input.view : c->in.n > 0 ? c->in.p : NULL;
    track_writes_finish(c, c->session.tx);
    if (next && (*next == MSG_F_QUERY || *next == MSG_F_FUNCTION_CALL))
        c->answers.skip = SKIP_QUERY;
    else
        c->answers.skip = SKIP_TO_SYNC;
}

void client_say_error(struct client *c, int code, const char *message, const char *hint)
{
    send_error(c, code, ERRRESP_SEV_ERROR, message, hint);
}

void client_raise(struct client *c, int code, const char *message, const char *hint)
{
    send_error(c, code, ERRRESP_SEV_ERROR, message, hint);
    txn_abort(c);
}

const struct errresp client_lost_transaction = {
    .code = ERRRESP_SERIALIZATION_FAILURE,
    .severity = ERRRESP_SEV_ERROR,
    .message = "the transaction was lost with its server and certainly not committed",
    .hint = "Roll back and run the transaction again."};

static const struct errresp in_doubt = {
    .code = ERRRESP_RESOLUTION_UNKNOWN,
    .severity = ERRRESP_SEV_ERROR,
    .message = "the server was lost while it committed; the outcome is not known",
    .hint = "Check whether the change was applied before retrying."};

void client_say_in_doubt(struct client *c)
{
    c->group->stats.in_doubt++;
    client_say(c, &in_doubt);
}

void client_disconnect_in_doubt(struct client *c)
{
    c->group->stats.in_doubt++;
    client_fatal(c, (int)in_doubt.code, in_doubt.message, in_doubt.hint);
}

void client_disconnect_lost(struct client *c)
{
    client_fatal(c, ERRRESP_CONNECTION_FAILURE, client_lost_transaction.message,
                 "Connect again, and run the transaction again.");
}

void client_answered(struct client *c, bool failed)
{
    client_count_run(c, false);
    failed_runs_forget(c);
    answer_and_skip(c, failed);
    client_wake(c);
}

void client_error(struct client *c, int code, const char *message, const char *hint)
{
    BUG_ON(c->session.server != NULL);
    spread_give(c->w, &c->session.lease);
    wait_reset(&c->session.lease.wait);
    if (UNLIKELY(client_replay_runs(c))) {
        client_replay_fail(c);
        return;
    }
    /* A cancel is meant for the request that waits behind the BEGIN. */
    if (UNLIKELY(txn_is_at(&c->txn, TXN_STARTING))) {
        txn_give_up_start(c);
        if (code != ERRRESP_QUERY_CANCELED || c->in.n == 0)
            return;
    }
    client_ready_since(c, worker_now());
    failed_runs_forget(c);
    session_set_loan(&c->session, LOAN_NONE);
    client_raise(c, code, message, hint);
    if (batch_opened(c->batch))
        answer_and_skip(c, true);
    else
        client_skip_request(c);
    client_wake(c);
}

/* Without a transaction its server knows nothing of the batch yet. A session that is bound cannot go on elsewhere. */
void client_refuse(struct client *c, int code, const char *message, const char *hint)
{
    const struct batch *b = c->batch;
    const bool opened = batch_opened(b);
    /* The client may have got the answer to a BEGIN of this batch. */
    const bool in_tx = c->session.tx != TX_IDLE || (b->block == BLOCK_OPEN && b->completed > 0);
    if (c->session.server && !opened && !in_tx) {
        send_error(c, code, ERRRESP_SEV_ERROR, message, hint);
        client_batch_reset(c, false);
        client_skip_request(c);
        return;
    }
    if (c->session.server && (txn_binds_session(c) || c->group->conf.pool_mode == POOL_SESSION)) {
        client_fatal(c, code, message, hint);
        return;
    }
    if (c->session.server) {
        session_forget(&c->session);
        client_release_server(c);
        if (in_tx)
            client_lose_transaction(c, TX_REFUSED);
    }
    client_error(c, code, message, hint);
}
