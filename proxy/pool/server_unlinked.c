/* What comes from a server that nobody has: the rest of what it was asked, and the answers to our own clean-up. None of it is for
 * anybody; the ends of requests are counted, errors and settings are looked at. */

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "lease.h"
#include "pool.h"
#include "reports.h"
#include "server.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"

enum { WHOLE_MAX = WORKER_BUF / 2 };

static void out_of_step(struct server *s, uint8_t type)
{
    struct err e;
    err_set(&e, ERR_PROTO, "server sent message '%c' out of order", type);
    log_error("server.protocol", "node %s: %s", s->pool->name, e.text);
    server_broken(s, &e, false);
}

static void on_error(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_error m;
    struct err e;
    if (decode_error(body, n, &m) < 0) {
        out_of_step(s, 'E');
        return;
    }
    decode_error_to(&m, &e);
    if (s->home_of && slice_eq(m.sqlstate, "57P01"))
        s->home_of->ops->dedicated_ended(s);
    if (slice_eq(m.severity, "FATAL") || slice_eq(m.severity, "PANIC")) {
        server_broken(s, &e, false);
        return;
    }
    if (!pipeline_empty(&s->pl) && pipeline_head(&s->pl)->kind == PL_SETUP) {
        server_close(s, "the setup for a session failed");
        return;
    }
    /* Nobody awaits the answers of a parked connection, and its next question must not get this error. */
    if (pipeline_error(&s->pl) == PL_SWALLOW && !s->parked)
        s->refused = e;
    answer_skip(s);
}

static void on_message(struct server *s, const struct frame *f, const uint8_t *body, size_t n)
{
    struct pl_entry done;
    switch (f->type) {
    case 'N':
    case 'A':
        return;
    case 'S':
        reports_hear(s, body, f->body_len);
        return;
    case 'E':
        on_error(s, body, f->body_len);
        return;
    case 'Z':
        if (answer_take_ready(s, body, n, &done) == PL_BROKEN)
            out_of_step(s, 'Z');
        return;
    default:
        if (f->type == 'G' || f->type == 'W')
            s->copy = COPY_IN;
        if (answer_take(s, f, body, n) == PL_BROKEN)
            out_of_step(s, f->type);
    }
}

static bool needs_whole(const struct server *s, uint8_t type)
{
    return type == 'E' || type == 'S' || type == 'Z' || answer_is_row(s, type);
}

/* False: it is closed, or the end of a message is still to come. */
static bool scan(struct server *s, const uint8_t *p, size_t n, size_t *at, bool *stepped)
{
    struct frame f = {0};
    struct pl_entry synthesized;
    if (s->forward_left > 0) {
        const size_t skip = s->forward_left < n - *at ? s->forward_left : n - *at;
        s->forward_left -= (uint32_t)skip;
        *at += skip;
        return *at < n;
    }
    while (pipeline_take_fake(&s->pl, &synthesized)) {
    }
    const enum frame_result r = frame_next(p + *at, n - *at, FRAME_BACKEND, &f);
    if (r == FRAME_MORE)
        return false;
    const bool whole = needs_whole(s, f.type);
    if (r == FRAME_BAD || (whole && f.total > WHOLE_MAX)) {
        out_of_step(s, p[*at]);
        return false;
    }
    const size_t have = f.total < n - *at ? f.total : n - *at;
    if (whole && have < f.total)
        return false;
    on_message(s, &f, p + *at + FRAME_HEADER, have - FRAME_HEADER);
    s->forward_left = f.total - (uint32_t)have;
    s->rest = REST_DROPPED;
    *at += have;
    *stepped |= f.type == 'Z' || s->copy != COPY_NOT;
    return s->state != SERVER_CLOSED && *at < n;
}

void server_unlinked_consume(struct server *s, const uint8_t *p, size_t n)
{
    size_t at = 0;
    bool stepped = false;
    BUG_ON((s->lease && !s->parked) || s->state == SERVER_CLOSED);
    if (n == 0)
        return;
    while (scan(s, p, n, &at, &stepped)) {
    }
    if (s->state == SERVER_CLOSED)
        return;
    if (!inbuf_keep(&s->in, p + at, n - at))
        out_of_step(s, '?');
    else if (s->state == SERVER_CLEANING && stepped)
        server_clean_step(s);
}

void server_unlinked_on_bytes(struct server *s)
{
    const size_t n = server_receive(s);
    if (n > 0)
        server_unlinked_consume(s, s->w->buf, n);
}
