#include "expect.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/pool/server.h"
#include "proxy/wire/frame.h"
#include "proxy/session/session.h"
#include "unnamed.h"

/* The server has not prepared the statement. Its Close may be under way already, and must not bring
 * it back by being skipped too. */
static void forget_unmade(struct server *s, uint64_t id)
{
    if (sstmt_find(&s->prepared, id)) {
        sstmt_forget(&s->prepared, id);
        return;
    }
    for (uint32_t i = 0; i < s->pl.n; i++) {
        struct pl_entry *e = &s->pl.ring[(s->pl.head + i) & (s->pl.cap - 1)];
        struct sstmt *evicted = (struct sstmt *)(uintptr_t)e->ref;
        if (e->tag == TAG_EVICTED && evicted->id == id) {
            free(evicted);
            e->ref = 0;
            e->tag = TAG_NONE;
            return;
        }
    }
}

static void on_name(struct server *s, const struct pl_entry *e)
{
    struct named *n = (struct named *)(uintptr_t)e->ref;
    const bool done = e->fate == PL_DONE;
    if ((e->tag == TAG_PARSED || e->tag == TAG_MADE) && !done)
        forget_unmade(s, n->making);
    if ((e->tag == TAG_PARSED || e->tag == TAG_PROBED) && !done) {
        n->failed = true;
        if (session_at(s))
            named_remove(&session_at(s)->named, n);
    }
    if (e->tag == TAG_CLOSED && !done && !n->failed && session_at(s))
        named_restore(&session_at(s)->named, n);
    if (e->tag == TAG_DESCRIBED && session_at(s))
        session_at(s)->awaiting = false;
    named_unref(n);
}

/* The server has skipped what was to put that name there, or to drop it. */
static void doubt_name(struct server *s, const struct named *n, uint64_t id)
{
    const struct sqlname *e = sqlname_find(&s->sqlnames, n->name);
    if (session_at(s))
        session_at(s)->matched = false;
    if (e && e->id <= SQLNAME_LEFT) /* the first that was skipped counts */
        return;
    if (!sqlname_add(&s->sqlnames, n->name, id))
        s->close_after = true;
}

static void on_given(struct server *s, const struct pl_entry *e)
{
    struct named *n = (struct named *)(uintptr_t)e->ref;
    if (e->fate == PL_SKIPPED)
        doubt_name(s, n, SQLNAME_DOUBTFUL);
    else if (e->fate == PL_FAILED || s->refused.code)
        sqlname_remove(&s->sqlnames, n->name);
    err_clear(&s->refused);
    named_unref(n);
}

void expect_over(struct server *s, const struct pl_entry *e)
{
    switch ((enum entry_tag)e->tag) {
    case TAG_QUERY:
    case TAG_UNNAMED:
    case TAG_UNNAMED_OURS:
        unnamed_on_answer(s, e);
        return;
    case TAG_PARSED:
    case TAG_PROBED:
    case TAG_MADE:
    case TAG_DESCRIBED:
    case TAG_USED:
    case TAG_CLOSED:
        on_name(s, e);
        return;
    case TAG_CLOSED_MADE:
        if (e->fate != PL_DONE && session_at(s))
            named_restore(&session_at(s)->made, (struct named *)(uintptr_t)e->ref);
        named_unref((struct named *)(uintptr_t)e->ref);
        return;
    case TAG_GIVEN:
        on_given(s, e);
        return;
    case TAG_DROPPED:
        if (e->fate != PL_DONE)
            doubt_name(s, (struct named *)(uintptr_t)e->ref, SQLNAME_LEFT);
        named_unref((struct named *)(uintptr_t)e->ref);
        return;
    case TAG_EVICTED:
        if (e->fate == PL_DONE)
            free((struct sstmt *)(uintptr_t)e->ref);
        else
            sstmt_put_back(&s->prepared, (struct sstmt *)(uintptr_t)e->ref);
        return;
    case TAG_SEQUENCES:
        s->numbers.mixed |= e->fate != PL_DONE;
        return;
    case TAG_PLANS:
        if (e->fate != PL_DONE)
            s->plans.folded_by = CACHE_SEVERAL;
        return;
    case TAG_NONE:
    case TAG_MISREAD:
    case TAG_FAILS:
    case TAG_CHANGED:
    case TAG_REFUSED:
    case TAG_XID:
    default:
        return;
    }
}

void expect_drop(struct server *s)
{
    struct pl_entry e = s->describing;
    s->describing.kind = PL_NONE;
    if (e.kind != PL_NONE) {
        e.fate = PL_SKIPPED;
        expect_over(s, &e);
    }
    while (pipeline_take_any(&s->pl, &e))
        expect_over(s, &e);
}

bool expect_forget(struct server *s)
{
    bool any = s->describing.kind != PL_NONE;
    if (any) {
        s->describing.fate = PL_SKIPPED;
        expect_over(s, &s->describing);
        s->describing.kind = PL_NONE;
    }
    for (uint32_t i = 0; i < s->pl.n; i++) {
        struct pl_entry *e = &s->pl.ring[(s->pl.head + i) & (s->pl.cap - 1)];
        any |= e->ref != 0;
        e->fate = PL_SKIPPED;
        expect_over(s, e);
        e->ref = 0;
        e->tag = TAG_NONE;
    }
    return any;
}

/* What the server has now is what n means; or the same as something that it has had for longer, and then that one is used
 * from now on. */
static void adopt(struct server *s, struct named *n, struct sstmt *made, uint64_t sid)
{
    struct sstmt *older = sid == n->making ? NULL : sstmt_find(&s->prepared, sid);
    n->sid = sid;
    if (older && made)
        sstmt_age(&s->prepared, made);
    else if (made && sid != n->making)
        sstmt_rename(&s->prepared, made, sid);
}

void expect_describes(struct server *s, const struct frame *f, const uint8_t *msg, size_t have)
{
    if (f->type == 't') {
        const struct pl_entry *head = pipeline_head(&s->pl);
        signature_begin(&s->sig);
        /* A node that is out of order may send this for any other request of ours. */
        if (have == f->total && head->kind == PL_DESCRIBE_HIDDEN)
            named_takes((struct named *)(uintptr_t)head->ref, msg + FRAME_HEADER, f->body_len);
    }
    signature_message(&s->sig, f->type);
}

bool expect_described(struct server *s)
{
    struct pl_entry e = s->describing;
    struct named *n = (struct named *)(uintptr_t)e.ref;
    struct sstmt *made = sstmt_find(&s->prepared, n->making);
    const uint64_t sig = signature_value(&s->sig);
    /* What an EXECUTE returns is told by a statement that may be there or not; PostgreSQL does not compare it. */
    const bool same = n->sig == sig || (n->stmt->cls.touches & TOUCH_EXECUTE);
    const bool changed = n->sig != 0 && !same;
    s->describing.kind = PL_NONE;
    if (n->sig == 0) {
        n->sig = sig;
        adopt(s, n, made, n->own ? n->sid : signature_mix(n->stmt->id, n->settings, sig));
    } else if (same) {
        adopt(s, n, made, n->sid);
    } else {
        n->changed = true;
        if (made)
            sstmt_age(&s->prepared, made);
    }
    expect_over(s, &e);
    return changed;
}
