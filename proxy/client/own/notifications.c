#include "notifications.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/session/listen/listen.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"

enum { NOTES_MAX = 1024 * 1024 };

/* Between two batches and outside of a transaction, as from a server. A batch that waits may have
 * its replica already, so a notification must not get ahead of its answer. */
static bool may_receive(const struct client *c)
{
    return c->state == CLIENT_READY && c->session.tx == TX_IDLE &&
           (c->phase == PHASE_IDLE || (c->phase == PHASE_READ && !c->batch->started)) &&
           !client_woken(c);
}

static uint8_t *note_room(struct client *c, size_t n)
{
    struct inbuf *b = &c->answers.notes;
    return b->n + n <= NOTES_MAX && stream_kept(&c->st) <= NOTES_MAX ? inbuf_room(b, n) : NULL;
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

void client_on_notified(struct session *ss, const char *channel, const char *payload, int pid)
{
    struct client *c = client_with(ss);
    const size_t n = 4 + strlen(channel) + 1 + strlen(payload) + 1;
    if (c->state != CLIENT_READY)
        return;
    uint8_t *to = note_room(c, n + FRAME_HEADER);
    if (!to) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "too many notifications wait for this client",
                     "Read them, and end transactions sooner.");
        return;
    }
    struct writer w = writer_of(to, n + FRAME_HEADER);
    encode_header(&w, 'A', (uint32_t)n);
    write_u32(&w, pid_for(c, (uint32_t)pid));
    write_cstr(&w, channel);
    write_cstr(&w, payload);
    c->answers.notes.n += w.n;
    client_deliver_notes(c);
}

void client_on_missed(struct session *ss, unsigned ms)
{
    struct client *c = client_with(ss);
    char detail[120];
    if (c->w->conf->repl.failover.missed_notifications == MISSED_DISCONNECT) {
        c->answers.missed_notifications = true;
        client_deliver_notes(c);
        return;
    }
    uint8_t *to = c->state == CLIENT_READY ? note_room(c, ERRRESP_SIZE_MAX) : NULL;
    if (!to)
        return;
    struct writer w = writer_of(to, ERRRESP_SIZE_MAX);
    if (ms == 0)
        snprintf(detail, sizeof(detail), "A new process of tanist has taken over.");
    else
        snprintf(detail, sizeof(detail),
                 "The server was lost on which tanist listened; %u ms later it listened on another "
                 "connection.",
                 ms);
    errresp_write(&w, &(struct errresp){.code = ERRRESP_WARNING,
                                        .message = "notifications may have been missed",
                                        .detail = detail,
                                        .hint = "Read the data that they would have announced."});
    c->answers.notes.n += w.n;
    client_deliver_notes(c);
}

void client_drop_unlistened(struct client *c)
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
    if (kept == 0)
        inbuf_free(b);
}

void client_deliver_notes(struct client *c)
{
    if (!may_receive(c))
        return;
    if (c->answers.notes.n > 0)
        client_send_notes(c);
    if (c->answers.missed_notifications)
        client_fatal(c, ERRRESP_CONNECTION_FAILURE,
                     "terminating connection because notifications may have been missed",
                     "Connect again, LISTEN, and read the data that they would have announced.");
}

bool client_receives(struct client *c, struct slice channel, uint32_t *pid)
{
    const struct session *ss = &c->session;
    if (ss->listen_answered ? listen_hears(ss, channel) : listen_has(ss, channel))
        return false; /* it comes from the hub */
    const bool own = *pid == c->session.server->pid, bound = (ss->pinned & TOUCH_LISTEN) != 0;
    if (own)
        *pid = c->id.key_pid;
    freshness_notified(&c->session.floor, worker_now());
    /* Its LISTEN has not been answered yet: what others send counts from then on, its own from the commit. */
    return own || bound || ss->listen_answered || c->group->conf.pool_mode == POOL_SESSION ||
           c->session.lease.home == c->session.server;
}

void client_write_reports(struct client *c, struct writer *w)
{
    struct params_ref *now = c->session.server->reports;
    reports_tell(w, &now->p, &c->session.reported->p);
    session_reports_sent(&c->session);
}
