#include "copy_in.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/own/own_answers.h"

struct step copy_in_send(struct client *c, const struct frame *f)
{
    if (f->total <= c->input.view_n)
        return forward_message(c, f);
    BUG_ON(f->type != MSG_F_COPY_DATA);
    input_copy_rest(&c->input, f->body_len);
    return step_used(FRAME_HEADER);
}

static void send_data(struct client *c, uint32_t n)
{
    struct gather *g = &c->w->gather;
    BUG_ON(n > c->input.view_n);
    client_aim(c);
    struct writer w = gather_writer(g, FRAME_HEADER);
    encode_header(&w, MSG_F_COPY_DATA, n);
    gather_wrote(g, &w);
    gather_ref(g, c->input.view, n);
}

void copy_in_send_piece(struct client *c, uint32_t n)
{
    if (c->phase == PHASE_SENT)
        send_data(c, n);
}

/* The server ignores the empty message, but stops its idle timeouts as it would for the data. */
static void reset_idle_time(struct client *c)
{
    client_ready_since(c, worker_now());
    if (!c->session.server)
        return;
    send_data(c, 0);
    gather_flush(&c->w->gather);
}

struct step copy_in_drop(struct client *c, const struct frame *f)
{
    BUG_ON(!msg_is_copy(f->type));
    const bool last_in_view = f->total + FRAME_HEADER > c->input.view_n;
    if (last_in_view)
        reset_idle_time(c);
    input_drop_rest(&c->input, f->body_len);
    return step_used(FRAME_HEADER);
}

/* Nothing of it goes to the server: that may have ended the COPY with an error by now, and would run it. */
static struct step refuse_in_copy(struct client *c, uint8_t type)
{
    char text[80];
    snprintf(text, sizeof(text), "unexpected message type 0x%02X during COPY from stdin", type);
    client_say_error(c, ERRRESP_PROTOCOL_VIOLATION, text, NULL);
    client_fatal(c, ERRRESP_PROTOCOL_VIOLATION,
                 "terminating connection because protocol synchronization was lost", NULL);
    return step_stops(STEP_CLOSED);
}

/* While PostgreSQL copies in it ignores Sync and Flush, and takes any message but data for a client that lost its place: the
 * COPY fails and the session ends. Source: CopyGetData in copyfromparse.c. */
struct step copy_in_step(struct client *c, const struct frame *f)
{
    switch (f->type) {
    case MSG_F_COPY_DATA:
    case MSG_F_COPY_DONE:
    case MSG_F_COPY_FAIL:
        if (stream_kept(&c->session.server->st) > STREAM_HIGH)
            return step_stops(STEP_AWAITS_SERVER);
        if (f->total > c->input.view_n && f->type != MSG_F_COPY_DATA)
            return step_stops(STEP_NEEDS_INPUT);
        client_aim(c);
        c->session.server->copy = f->type == MSG_F_COPY_DATA ? COPY_IN : COPY_ENDED;
        return copy_in_send(c, f);
    case MSG_F_SYNC:
    case MSG_F_FLUSH:
        return f->total <= c->input.view_n ? step_used(f->total) : step_stops(STEP_NEEDS_INPUT);
    default:
        return refuse_in_copy(c, f->type);
    }
}
