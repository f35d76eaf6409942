#include "extended_protocol.h"

#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/rewrite.h"
#include "proxy/session/prepare.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "client.h"
#include "forward.h"
#include "kept_request.h"
#include "own_answers.h"

/* The message as it is; what has not arrived follows as it comes. */
size_t client_pass(struct client *c, const struct frame *f)
{
    const size_t n = f->total < c->view_n ? f->total : c->view_n;
    gather_ref(&c->w->gather, c->view, n);
    c->forward_left = f->total - (uint32_t)n;
    return n;
}

size_t client_no_room(struct client *c)
{
    client_breaks_protocol(c, "too many messages without a Sync");
    return 0;
}

size_t client_pass_expecting(struct client *c, const struct frame *f, enum pl_kind kind)
{
    return session_expect(&c->session, kind, 0, 0) ? client_pass(c, f) : client_no_room(c);
}

/* Asks the server for the answers that it owes. Returns false if there are none. */
static bool await_answers(struct client *c)
{
    struct server *s = c->session.server;
    gather_flush(&c->w->gather);
    client_send_fakes(c, s);
    if (pipeline_empty(&s->pl))
        return false;
    gather_begin(&c->w->gather, &s->st);
    struct writer w = gather_writer(&c->w->gather, 8);
    encode_empty(&w, MSG_F_FLUSH);
    gather_wrote(&c->w->gather, &w);
    return true;
}

struct step extended_forward(struct client *c, const struct frame *f, const uint8_t *body,
                             size_t have)
{
    struct session *ss = &c->session;
    if (f->type == MSG_F_EXECUTE) {
        c->group->stats.queries++;
        c->batch->asked++;
        return forward_expecting(c, f, PL_EXECUTE);
    }
    if (UNLIKELY(session_names_may_vanish(ss)) && await_answers(c))
        return step_stops(STEP_AWAITS_SERVER);
    switch (session_rewrite(ss, f, body, have, c->tx_session)) {
    case REWRITE_AS_IS:
        return forward_message(c, f);
    case REWRITE_RENAMED:
        c->forward_left = f->body_len - (uint32_t)have;
        return step_used(FRAME_HEADER + have);
    case REWRITE_REPLACED:
        if (UNLIKELY(ss->sql->irreversible))
            client_retain_end(c);
        client_drop_rest(c, f->body_len - (uint32_t)have);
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

size_t client_extended_forward(struct client *c, const struct frame *f, const uint8_t *body,
                               size_t have)
{
    const struct step step = extended_forward(c, f, body, have);
    while (step.used > 0 && c->batch->n_closed < c->session.sql->n_closed) {
        struct named *n = c->session.sql->closed[c->batch->n_closed];
        named_ref(n);
        c->batch->closed[c->batch->n_closed++] = n;
    }
    return step.used;
}
