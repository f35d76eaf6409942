#include "sharing.h"

#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "replication/base/bug.h"

static_assert(SHARE_CREDIT_MAX <= INT16_MAX && SHARE_SLOW_US <= UINT16_MAX, "a history holds them");
static_assert(SHARE_SHORT_US <= SHARE_BUDGET_US, "one short read fits into a send");

static int16_t at_least(int credit, int least)
{
    return (int16_t)(credit > least ? credit : least);
}

void share_history_add(struct share_history *h, const struct share_call *call)
{
    BUG_ON(call->own < 0 || call->own > call->took);
    BUG_ON(h->credit > SHARE_CREDIT_MAX || h->credit < -SHARE_CREDIT_MAX);
    const int16_t debt = h->credit < 0 ? h->credit : 0;
    if (call->own >= SHARE_VERY_SLOW_US) {
        h->credit = at_least(debt - SHARE_RUNS, -SHARE_CREDIT_MAX);
    } else if (call->failed || call->answer_bytes > SHARE_ANSWER_MAX) {
        h->credit = debt;
    } else if (call->own >= SHARE_SLOW_US && call->shared) {
        h->credit = at_least(h->credit - SHARE_RUNS, debt);
    } else if (call->took < SHARE_SLOW_US) {
        if (h->credit <= 0 || call->took < h->best_us)
            h->best_us = (uint16_t)call->took;
        if (h->credit < SHARE_CREDIT_MAX)
            h->credit++;
    }
}

/* The messages of a request, and the body of the one that was taken last. */
struct cursor {
    const uint8_t *at, *end;
    const uint8_t *body;
    uint32_t body_len;
};

/* Takes the next message if it has this type and is complete. */
static bool take(struct cursor *c, uint8_t type)
{
    struct frame f = {0};
    const size_t left = (size_t)(c->end - c->at);
    if (frame_next(c->at, left, FRAME_FRONTEND, &f) != FRAME_OK || f.type != type || f.total > left)
        return false;
    c->body = c->at + FRAME_HEADER;
    c->body_len = f.body_len;
    c->at += f.total;
    return true;
}

bool share_request_read(const uint8_t *p, size_t n, struct share_request *out)
{
    struct cursor c = {.at = p, .end = p + n};
    struct msg_parse parse;
    struct msg_bind bind;
    struct msg_target target;
    struct msg_execute execute;
    *out = (struct share_request){0};
    if (n > SHARE_REQUEST_MAX)
        return false;
    if (take(&c, MSG_F_QUERY))
        return c.at == c.end;

    const bool parses = take(&c, MSG_F_PARSE);
    if (parses && (decode_parse(c.body, c.body_len, &parse) < 0 || parse.name.n > 0))
        return false;
    if (!take(&c, MSG_F_BIND) || decode_bind(c.body, c.body_len, c.body_len, &bind) < 0 ||
        bind.portal.n > 0 || parses != (bind.statement.n == 0))
        return false;
    if (!parses)
        *out = (struct share_request){.statement = bind.statement,
                                      .rest_at = FRAME_HEADER + bind.rest_off,
                                      .rest_len = bind.rest_len};
    if (take(&c, MSG_F_DESCRIBE) &&
        (decode_target(c.body, c.body_len, &target) < 0 || target.kind != 'P' || target.name.n > 0))
        return false;
    if (!take(&c, MSG_F_EXECUTE) || decode_execute(c.body, c.body_len, &execute) < 0 ||
        execute.portal.n > 0)
        return false;
    return take(&c, MSG_F_SYNC) && c.at == c.end;
}
