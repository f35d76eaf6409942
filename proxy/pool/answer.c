#include "answer.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "reports.h"
#include "server.h"

static NOINLINE bool grow_pipeline(struct server *s)
{
    const uint32_t cap = s->pl.cap * 2;
    struct pl_entry *ring = cap <= PL_MAX ? malloc(cap * sizeof(*ring)) : NULL;
    if (!ring)
        return false;
    struct pl_entry *old = pipeline_move(&s->pl, ring, cap);
    if (old != s->pl_inline)
        free(old);
    return true;
}

bool answer_expect(struct server *s, enum pl_kind kind, void *ref, const struct answer_ops *ops)
{
    if (UNLIKELY(pipeline_full(&s->pl)) && !grow_pipeline(s)) {
        answer_end(s, &(struct pl_entry){.ref = ref, .ops = ops, .fate = PL_SKIPPED});
        return false;
    }
    pipeline_push(&s->pl, kind, ref, ops);
    return true;
}

const struct answer_ops *answer_next(const struct server *s)
{
    static const struct answer_ops none;
    const struct pl_entry *head = pipeline_head(&s->pl);
    return head && head->ops ? head->ops : &none;
}

bool answer_is_row(const struct server *s, uint8_t type)
{
    return (type == 'D' || type == 'V') && answer_next(s)->row;
}

static void finish_ending(struct server *s)
{
    if (s->ending.kind != PL_NONE)
        answer_end(s, &s->ending);
    s->ending.kind = PL_NONE;
}

static void deliver_piece(struct server *s, uint8_t type, const uint8_t *p, size_t n)
{
    const struct pl_entry *e = s->ending.kind != PL_NONE ? &s->ending : pipeline_at(&s->pl, 0);
    e->ops->piece(s, e->ref, type, p, n);
    if (s->forward_left == 0)
        finish_ending(s);
}

enum pl_verdict answer_take(struct server *s, const struct frame *f, const uint8_t *body, size_t n)
{
    BUG_ON(s->forward_left > 0 || n > f->body_len);
    const struct answer_ops *ops = answer_next(s);
    const enum pl_verdict v = pipeline_reply(&s->pl, f->type, &s->ending);
    if (v == PL_BROKEN)
        return v;
    s->forward_left = f->body_len - (uint32_t)n;
    s->rest = v == PL_FORWARD ? REST_PASSES : ops->piece ? REST_DELIVERED : REST_DROPPED;
    if (s->rest == REST_DELIVERED)
        deliver_piece(s, f->type, body, n);
    else if (answer_is_row(s, f->type))
        ops->row(s, body, s->forward_left == 0 ? n : 0);
    else
        finish_ending(s);
    return v;
}

void answer_take_rest(struct server *s, const uint8_t *p, size_t n)
{
    BUG_ON(n > s->forward_left);
    s->forward_left -= (uint32_t)n;
    if (s->rest == REST_DELIVERED)
        deliver_piece(s, 0, p, n);
}

enum pl_verdict answer_take_ready(struct server *s, const uint8_t *body, size_t n,
                                  struct pl_entry *done)
{
    uint8_t status;
    answer_skip(s);
    const enum pl_verdict v =
        decode_ready(body, n, &status) < 0 ? PL_BROKEN : pipeline_reply(&s->pl, 'Z', done);
    if (v == PL_BROKEN)
        return v;
    answer_end(s, done);
    s->tx = status;
    s->copy = COPY_NOT;
    if (UNLIKELY(s->news != NULL))
        reports_settle(s);
    return v;
}

void answer_skip(struct server *s)
{
    struct pl_entry e;
    while (pipeline_take_skipped(&s->pl, &e))
        answer_end(s, &e);
}

void answer_await(struct server *s, const struct answer_ops *ops)
{
    BUG_ON(s->awaited || !ops->then || s->pl.n != 1);
    struct pl_entry *e = pipeline_at(&s->pl, 0);
    BUG_ON(e->kind != PL_HIDDEN_QUERY);
    e->ops = ops;
    s->awaited = true;
}

void answer_continue(struct server *s, const struct answer_ops *ops)
{
    BUG_ON(!s->awaited || !s->lease);
    const struct err e = s->refused;
    err_clear(&s->refused);
    s->awaited = false;
    ops->then(s, e.code ? &e : NULL);
}

bool answer_abandon(struct server *s)
{
    bool any = s->ending.kind != PL_NONE;
    s->ending.fate = PL_SKIPPED;
    finish_ending(s);
    s->awaited = false;
    for (uint32_t i = 0; i < s->pl.n; i++) {
        struct pl_entry *e = pipeline_at(&s->pl, i);
        any |= e->ref != NULL;
        e->fate = PL_SKIPPED;
        answer_end(s, e);
        *e = (struct pl_entry){.kind = e->kind};
    }
    return any;
}

void answer_drop(struct server *s)
{
    struct pl_entry e;
    (void)answer_abandon(s);
    while (pipeline_take_any(&s->pl, &e))
        continue;
}
