#include "extended_protocol.h"

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/rewrite.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/state/kept_request.h"

/* Asks the server for the answers that it owes. Returns false if there are none. */
static bool await_answers(struct client *c)
{
    struct server *s = c->session.server;
    gather_flush(&c->w->gather);
    client_send_synthesized(c, s);
    if (pipeline_empty(&s->pl))
        return false;
    forward_flush(c);
    return true;
}

struct step extended_forward(struct client *c, const struct frame *f, const uint8_t *body,
                             size_t have)
{
    struct session *ss = &c->session;
    BUG_ON(!ss->server || have > f->body_len);
    if (f->type == MSG_F_EXECUTE) {
        c->group->stats.queries++;
        c->batch->asked++;
        return forward_expecting(c, f, PL_EXECUTE);
    }
    if (UNLIKELY(session_names_may_vanish(ss)) && await_answers(c))
        return step_stops(STEP_AWAITS_SERVER);
    switch (session_rewrite(ss, f, body, have, c->tx.changed_settings)) {
    case REWRITE_AS_IS:
        return forward_message(c, f);
    case REWRITE_RENAMED:
        input_forward_rest(&c->input, f->body_len - (uint32_t)have);
        return step_used(FRAME_HEADER + have);
    case REWRITE_REPLACED:
        if (UNLIKELY(ss->sql->irreversible))
            client_retain_end(c);
        input_drop_rest(&c->input, f->body_len - (uint32_t)have);
        return step_used(FRAME_HEADER + have);
    case REWRITE_INCOMPLETE:
        return step_stops(STEP_NEEDS_INPUT);
    case REWRITE_WAITS:
        return step_stops(STEP_AWAITS_SERVER);
    case REWRITE_NO_ROOM:
    default:
        return forward_no_room(c);
    }
}
