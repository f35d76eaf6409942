/* While PostgreSQL copies in it ignores Sync and Flush, and takes any message but data for a client that lost its place: the
 * COPY fails and the session ends. Source: CopyGetData in copyfromparse.c. */
#include "copy_in.h"

#include <stdio.h>

#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/own/own_answers.h"

/* Nothing of it goes to the server: that may have ended the COPY with an error by now, and would run it. */
static struct step refuse(struct client *c, uint8_t type)
{
    char text[80];
    snprintf(text, sizeof(text), "unexpected message type 0x%02X during COPY from stdin", type);
    client_say_error(c, ERRRESP_PROTOCOL_VIOLATION, text, NULL);
    client_fatal(c, ERRRESP_PROTOCOL_VIOLATION,
                 "terminating connection because protocol synchronization was lost", NULL);
    return step_stops(STEP_CLOSED);
}

struct step client_copy_forward(struct client *c, const struct frame *f)
{
    switch (f->type) {
    case MSG_F_COPY_DATA:
    case MSG_F_COPY_DONE:
    case MSG_F_COPY_FAIL:
        if (stream_kept(&c->session.server->st) > STREAM_HIGH)
            return step_stops(STEP_AWAITS_SERVER);
        client_aim(c);
        c->session.server->copy = f->type == MSG_F_COPY_DATA ? COPY_IN : COPY_ENDED;
        return forward_message(c, f);
    case MSG_F_SYNC:
    case MSG_F_FLUSH:
        return f->total <= c->input.view_n ? step_used(f->total) : step_stops(STEP_NEEDS_INPUT);
    default:
        return refuse(c, f->type);
    }
}
