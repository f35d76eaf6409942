#include "lendable.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"

static bool take_bind(struct lendable *l, const uint8_t *body, size_t n)
{
    struct msg_bind m;
    if (l->limits_rows || l->portal.n > 0 || decode_bind(body, n, n, &m) < 0)
        return false;
    l->portal = m.portal;
    l->statement = m.statement;
    l->values = (struct slice){(const char *)body + m.rest_off, m.rest_len};
    return ++l->n_binds == 1 ? m.portal.n <= LENDABLE_PORTAL_MAX : m.portal.n == 0;
}

/* *bound is true between a Bind and its Execute. */
static bool take_message(struct lendable *l, const struct frame *f, const uint8_t *body,
                         bool *bound)
{
    struct msg_target target;
    struct msg_execute execute;
    const bool was_bound = *bound;
    switch (f->type) {
    case MSG_F_PARSE:
        if (f->body_len == 0)
            return false;
        *(body[0] ? &l->parses_named : &l->parses_unnamed) = true;
        return true;
    case MSG_F_BIND:
        *bound = true;
        return !was_bound && take_bind(l, body, f->body_len);
    case MSG_F_DESCRIBE:
        return decode_target(body, f->body_len, &target) == 0 &&
               (target.kind == 'S' || (was_bound && slice_same(l->portal, target.name)));
    case MSG_F_EXECUTE:
        *bound = false;
        if (!was_bound || decode_execute(body, f->body_len, &execute) < 0)
            return false;
        l->limits_rows = execute.max_rows > 0;
        return slice_same(l->portal, execute.portal);
    case MSG_F_CLOSE:
        if (decode_target(body, f->body_len, &target) < 0)
            return false;
        *(target.kind == 'P' ? &l->closes_portal : &l->closes_statement) = true;
        return target.kind == 'S' || l->n_binds == 0;
    default:
        return false;
    }
}

bool lendable_read(const uint8_t *p, size_t n, struct lendable *out)
{
    BUG_ON(!out);
    struct frame f = {0};
    bool bound = false;
    *out = (struct lendable){0};
    for (size_t at = 0;; at += f.total) {
        if (frame_next(p + at, n - at, FRAME_FRONTEND, &f) != FRAME_OK || f.total > n - at)
            return false;
        const uint8_t *body = p + at + FRAME_HEADER;
        if (f.type == MSG_F_QUERY)
            return at == 0 && decode_string(body, f.body_len, &out->query) == 0;
        if (f.type == MSG_F_SYNC)
            return at > 0 && !bound;
        if (!take_message(out, &f, body, &bound))
            return false;
    }
}

enum lent_answer lendable_answer(const uint8_t *p, size_t n, struct slice *message)
{
    BUG_ON(!message);
    struct frame f = {0};
    struct msg_error error;
    bool suspended = false;
    for (size_t at = 0;; at += f.total) {
        const enum frame_result r = frame_next(p + at, n - at, FRAME_BACKEND, &f);
        if (r == FRAME_BAD || (r == FRAME_OK && f.type == MSG_B_DATA_ROW && suspended))
            return ANSWER_UNFIT;
        if (r != FRAME_OK || f.total > n - at)
            return ANSWER_INCOMPLETE;
        if (f.type == MSG_B_READY_FOR_QUERY)
            return ANSWER_COMPLETE;
        /* Only a statement of tanist's own is bound behind the row limit. */
        suspended =
            (suspended || f.type == MSG_B_PORTAL_SUSPENDED) && f.type != MSG_B_BIND_COMPLETE;
        if (f.type != MSG_B_ERROR_RESPONSE)
            continue;
        if (decode_error(p + at + FRAME_HEADER, f.body_len, &error) < 0 ||
            !slice_eq(error.sqlstate, "57014"))
            return ANSWER_UNFIT;
        *message = error.message;
        return ANSWER_CANCELED;
    }
}

enum lent_answer lendable_next_row(const uint8_t *p, size_t n, struct slice *row)
{
    struct frame f = {0};
    *row = (struct slice){0};
    for (size_t at = 0, ends = 0; ends < 2; at += f.total) {
        const enum frame_result r = frame_next(p + at, n - at, FRAME_BACKEND, &f);
        if (r == FRAME_BAD || (r == FRAME_OK && f.type == MSG_B_ERROR_RESPONSE))
            return ANSWER_UNFIT;
        if (r != FRAME_OK || f.total > n - at)
            return ANSWER_INCOMPLETE;
        if (ends == 1 && f.type == MSG_B_DATA_ROW)
            *row = (struct slice){(const char *)p + at + FRAME_HEADER, f.body_len};
        ends += f.type == MSG_B_READY_FOR_QUERY;
    }
    return row->p ? ANSWER_COMPLETE : ANSWER_UNFIT;
}
