#include "hangup.h"

#include "replication/base/bug.h"
#include "proxy/pool/server.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/server_lease.h"
#include "forward.h"

static const usec_t GRACE = 2 * USEC_PER_SEC;
static const usec_t PROBE_FIRST = 100 * USEC_PER_MS;
static const usec_t PROBE_EVERY = USEC_PER_SEC;
/* A backend ends when it cannot send, so a statement with an endless answer must end here too. */
enum { UNSENT_ANSWER_MAX = 1024 * 1024 };

/* What the client has sent and no server has got. */
struct unsent {
    /* Messages that complete a request. Without one, PostgreSQL would roll back what precedes the end of the input. */
    unsigned requests;
    /* More may be in the socket. */
    bool unread;
};

static struct unsent find_unsent(const struct client *c)
{
    struct unsent u = {0};
    struct frame f = {0};
    for (size_t at = c->input.forward_left; at < c->in.n; at += f.total) {
        if (frame_next(c->in.p + at, c->in.n - at, FRAME_FRONTEND, &f) != FRAME_OK ||
            f.total > c->in.n - at)
            break;
        if (f.type == MSG_F_TERMINATE)
            return u;
        u.requests += f.type == MSG_F_QUERY || f.type == MSG_F_FUNCTION_CALL ||
                      f.type == MSG_F_SYNC || f.type == MSG_F_COPY_DONE;
    }
    u.unread = stream_has_unread(&c->st);
    return u;
}

/* Returns true if the server waits for the rest of a message, or for the data of a COPY. */
static bool is_within_request(const struct client *c)
{
    return client_copies_in(c) || c->input.forward_left > 0;
}

/* Returns true if the running batch may commit, or requests follow that may commit its transaction. */
static bool may_lead_to_commit(const struct client *c)
{
    const struct batch *b = c->batch;
    const struct unsent u = find_unsent(c);
    const bool continues = u.requests > 0 || u.unread;
    if (is_within_request(c))
        return continues;
    if (b->facts & BATCH_COMMITS)
        return true;
    /* DO and CALL can commit without a Sync, but not within a transaction block. */
    const bool may_end = b->sent == BATCH_WHOLE || (b->facts & BATCH_PARTIAL);
    if (c->session.tx == TX_IDLE && !(b->first & CLASS_TX_BEGIN))
        return may_end && client_may_commit(c);
    return may_end && (b->block == BLOCK_LEFT || continues);
}

/* Returns true if the primary runs a write that it would finish for a direct client that has left.
 * It would not if the session has a client_connection_check_interval of its own. */
static bool runs_write(const struct client *c)
{
    const struct server *s = c->session.server;
    if (c->state != CLIENT_READY || !s || c->on_replica || c->doubt || !batch_opened(c->batch) ||
        pipeline_empty(&s->pl))
        return false;
    return c->links.keepalive.values[KEEPALIVE_CHECK] == 0 &&
           c->batch->answer_bytes <= c->hangup.answer_bytes + UNSENT_ANSWER_MAX &&
           may_lead_to_commit(c);
}

/* For a client that is gone. */
static bool has_effects_to_send(const struct client *c)
{
    const struct unsent u = find_unsent(c);
    const struct server *s = c->session.server;
    const bool read_waits =
        wait_is_unlinked(&c->session.lease.wait) && c->batch->read && !batch_opened(c->batch);
    return u.unread || u.requests > (read_waits ? 1U : 0U) || (s && stream_kept(&s->st) > 0);
}

/* For a client that may still read. */
static bool is_owed_answers(const struct client *c, usec_t now)
{
    const struct unsent u = find_unsent(c);
    const struct server *s = c->session.server;
    if (u.unread || u.requests > 0 || stream_kept(&c->st) > 0)
        return true;
    if (c->state != CLIENT_READY)
        return false;
    if (phase_waits(c->phase) || client_woken(c))
        return true;
    if (!s || is_within_request(c))
        return false;
    /* Without a Sync, the server may never answer. */
    return c->batch->sent == BATCH_WHOLE || (!pipeline_empty(&s->pl) && now - c->hangup.at < GRACE);
}

/* The walsender receives the end behind the last message, and closes the connection itself. */
static bool relay_goes_on(struct client *c, bool gone, usec_t now)
{
    struct server *s = c->relay;
    if (!stream_has_unread(&c->st) && stream_kept(&s->st) == 0)
        stream_shutdown(&s->st);
    return now - c->hangup.at < GRACE ||
           (!gone && (stream_kept(&c->st) > 0 || now - s->last_used < GRACE));
}

static bool has_work(struct client *c, usec_t now)
{
    const bool gone = stream_peer_gone(&c->st);
    if (c->state == CLIENT_RELAY)
        return relay_goes_on(c, gone, now);
    const bool logged_in = c->state == CLIENT_READY || c->state == CLIENT_ARRIVING ||
                           c->state == CLIENT_WELCOME || c->state == CLIENT_VERIFYING;
    if (!logged_in || c->id.replication)
        return false;
    if (runs_write(c)) {
        c->hangup.at = gone ? now : c->hangup.at;
        return true;
    }
    return gone ? now - c->hangup.at < GRACE && has_effects_to_send(c) : is_owed_answers(c, now);
}

/* The kernel of a client that has closed its socket answers with a reset. */
static void probe(struct client *c, usec_t now)
{
    const struct server *s = c->session.server;
    const usec_t due =
        c->hangup.probed_at ? c->hangup.probed_at + PROBE_EVERY : c->hangup.at + PROBE_FIRST;
    const bool within_message = s && s->forward_left > 0 && s->rest == REST_PASSES;
    if (now < due || c->state != CLIENT_READY || within_message || stream_kept(&c->st) > 0)
        return;
    uint8_t out[32];
    struct writer w = writer_of(out, sizeof(out));
    encode_parameter_status(&w, "integer_datetimes", "on");
    BUG_ON(w.bad);
    stream_send(&c->st, out, w.n);
    c->hangup.probed_at = now;
}

void hangup_notice(struct client *c, const char *why)
{
    const usec_t now = worker_now();
    BUG_ON(c->input.view != NULL);
    if (c->hangup.at == 0)
        c->hangup = (struct hangup){.at = now, .answer_bytes = c->batch->answer_bytes};
    /* Without a Sync, the server would keep the answer that shows the end of the write. */
    if (runs_write(c) && c->batch->sent == BATCH_OPEN && !is_within_request(c)) {
        forward_flush(c);
        gather_flush(&c->w->gather);
    }
    if (!has_work(c, now))
        client_close(c, why);
}

void hangup_on_terminate(struct client *c)
{
    if (stream_kept(&c->st) == 0)
        client_close(c, "client sent Terminate");
    else if (c->hangup.at == 0)
        c->hangup.at = worker_now();
}

void hangup_tick(struct client *c, usec_t now)
{
    BUG_ON(c->hangup.at == 0);
    if (has_work(c, now))
        probe(c, now);
    if (!has_work(c, now))
        client_close(c, "client closed the connection");
}
