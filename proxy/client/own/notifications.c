#include "notifications.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"

/* A client takes no more from the backlog while so many bytes wait for the end of its transaction. */
enum { NOTES_HIGH = 32 * 1024 };

/* Between two batches and outside of a transaction, as from a server. A batch that waits may have
 * its replica already, so a notification must not get ahead of its answer. */
static bool may_receive(const struct client *c)
{
    return c->state == CLIENT_READY && c->session.tx == TX_IDLE &&
           (c->phase == PHASE_IDLE || (c->phase == PHASE_READ && !c->batch->started)) &&
           !client_woken(c);
}

bool client_has_room(const struct session *ss)
{
    const struct client *c = client_of(&ss->lease);
    return c->answers.notes.n < NOTES_HIGH && stream_kept(&c->st) <= STREAM_HIGH;
}

/* A session that notifies itself knows itself by the number that it got from us. While it is linked all that comes from its
 * server is its own (session_claims); of others we send the server's number. */
static uint32_t pid_for(const struct client *c, uint32_t pid)
{
    const struct server *s = c->session.server;
    if (!s || s->pid != pid || s->noted_by != c->session.serial || c->on_replica)
        return pid;
    return c->id.key_pid;
}

static uint32_t hash_of(const char *encoding)
{
    return (uint32_t)slice_hash(slice_of(encoding)) | 1;
}

bool client_on_notified(struct session *ss, const struct listen_notification *m)
{
    struct client *c = client_with(ss);
    const size_t n = 4 + m->channel.n + 1 + m->payload.n + 1;
    uint8_t *to = inbuf_room(&c->answers.notes, n + FRAME_HEADER);
    if (!to)
        return false;
    if (c->answers.notes.n == 0 || !c->answers.notes_encoding)
        c->answers.notes_encoding = m->encoding ? hash_of(m->encoding) : 0;
    struct writer w = writer_of(to, n + FRAME_HEADER);
    encode_header(&w, 'A', (uint32_t)n);
    write_u32(&w, m->after_claim ? pid_for(c, m->pid) : m->pid);
    write_bytes(&w, m->channel.p, m->channel.n);
    write_u8(&w, 0);
    write_bytes(&w, m->payload.p, m->payload.n);
    write_u8(&w, 0);
    inbuf_wrote(&c->answers.notes, w.n);
    return true;
}

void client_on_missed(struct session *ss, enum listen_loss why)
{
    client_with(ss)->answers.listen_loss = why;
}

void client_on_deliver(struct session *ss)
{
    struct client *c = client_with(ss);
    if (listen_flushes(ss))
        client_send_notes_after_batch(c);
    else
        client_deliver_notes(c);
}

/* PostgreSQL drops the waiting notifications of the channels that a transaction has left. */
static void drop_unlistened(struct client *c)
{
    struct inbuf *b = &c->answers.notes;
    size_t kept = 0;
    BUG_ON(!c->session.server || c->session.server->tx != TX_IDLE);
    for (size_t at = 0, n; at < b->n; at += n) {
        struct msg_notification m;
        n = be32(b->p + at + 1) + 1;
        /* Outside of a transaction block, that of another session may be older than the UNLISTEN. */
        if (b->p[at] == 'A' &&
            decode_notification(b->p + at + FRAME_HEADER, n - FRAME_HEADER, &m) == 0 &&
            !listen_has(&c->session, m.channel) &&
            (m.pid == c->id.key_pid || c->session.tx != TX_IDLE))
            continue;
        memmove(b->p + kept, b->p + at, n);
        kept += n;
    }
    b->n = (uint32_t)kept;
}

void client_send_notes_after_batch(struct client *c)
{
    if (c->answers.notes.n == 0)
        return;
    const char *encoding = params_get(params_said(c->session.server->reports), "client_encoding");
    if (c->answers.notes_encoding && encoding && c->answers.notes_encoding != hash_of(encoding)) {
        c->answers.notes.n = 0;
        listen_miss(&c->session, LISTEN_ENCODING);
    }
    if (!(c->session.pinned & TOUCH_LISTEN))
        drop_unlistened(c);
    client_send_notes(c);
}

void client_deliver_notes(struct client *c)
{
    static const char *const reasons[LISTEN_LOSS_NR] = {
        [LISTEN_GAP] = "terminating connection because notifications may have been missed",
        [LISTEN_OVERFLOW] = "terminating connection because too many notifications wait for it",
        [LISTEN_ENCODING] = "terminating connection because a notification cannot be converted to "
                            "its client_encoding"};
    if (!may_receive(c))
        return;
    if (c->answers.notes.n > 0)
        client_send_notes(c);
    if (c->answers.listen_loss)
        client_fatal(c, ERRRESP_CONNECTION_FAILURE, reasons[c->answers.listen_loss],
                     "Connect again, LISTEN, and read the data that they would have announced.");
}

bool client_receives(struct client *c, struct slice channel, uint32_t *pid)
{
    struct session *ss = &c->session;
    if (listen_comes_from_hub(ss, channel))
        return false;
    const bool own = *pid == c->session.server->pid;
    if (own)
        *pid = c->id.key_pid;
    freshness_notified(&c->session.floor, worker_now());
    /* Otherwise the notifications of other sessions count from the answer to its commit on. */
    return own || listen_is_on_backend(ss) || c->group->conf.pool_mode == POOL_SESSION ||
           c->session.lease.home == c->session.server;
}

void client_write_reports(struct client *c, struct writer *w)
{
    struct params_ref *now = c->session.server->reports;
    reports_tell(w, &now->p, &c->session.reported->p);
    session_reports_sent(&c->session);
}
