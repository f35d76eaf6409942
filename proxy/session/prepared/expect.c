#include "expect.h"

#include <stdlib.h>

#include "proxy/pool/server.h"
#include "proxy/net/gather.h"
#include "proxy/session/state/session_state.h"
#include "names.h"

enum { REFUSAL_MAX = GATHER_SCRATCH / 2 };

/* The server has not prepared the statement. Its Close may be under way already, and must not bring
 * it back by being skipped too. */
static void forget_unmade(struct server *s, uint64_t id)
{
    if (sstmt_find(&s->prepared, id)) {
        sstmt_forget(&s->prepared, id);
        return;
    }
    for (uint32_t i = 0; i < s->pl.n; i++) {
        struct pl_entry *e = pipeline_at(&s->pl, i);
        struct sstmt *evicted = e->ref;
        if (e->ops == &expect_evicted && evicted->id == id) {
            free(evicted);
            *e = (struct pl_entry){.kind = e->kind};
            return;
        }
    }
}

static void on_used(struct server *s, const struct pl_entry *e)
{
    (void)s;
    named_unref(e->ref);
}

static void on_parsed(struct server *s, const struct pl_entry *e)
{
    struct named *n = e->ref;
    if (e->fate != PL_DONE && e->ops != &expect_probed)
        forget_unmade(s, n->making);
    if (e->fate != PL_DONE && e->ops != &expect_made) {
        n->failed = true;
        if (session_at(s))
            named_remove(&session_at(s)->named, n);
    }
    named_unref(n);
}

static void on_closed(struct server *s, const struct pl_entry *e)
{
    struct named *n = e->ref;
    if (e->fate != PL_DONE && !n->failed && session_at(s))
        named_restore(e->ops == &expect_closed ? &session_at(s)->named : &session_at(s)->made, n);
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

/* A statement that can no longer be prepared is an error only for a request that uses it. */
static void on_given_failed(struct server *s, void *ref, const uint8_t *msg, size_t len)
{
    struct named *n = ref;
    if (len > 0 && len <= REFUSAL_MAX)
        session_keep_refusal(session_of(s->lease), n, msg, len);
    sqlname_remove(&s->sqlnames, n->name);
}

static void on_given(struct server *s, const struct pl_entry *e)
{
    if (e->fate == PL_SKIPPED)
        doubt_name(s, e->ref, SQLNAME_DOUBTFUL);
    named_unref(e->ref);
}

static void on_dropped(struct server *s, const struct pl_entry *e)
{
    if (e->fate != PL_DONE)
        doubt_name(s, e->ref, SQLNAME_LEFT);
    named_unref(e->ref);
}

static void on_evicted(struct server *s, const struct pl_entry *e)
{
    if (e->fate == PL_DONE)
        free(e->ref);
    else
        sstmt_put_back(&s->prepared, e->ref);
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

static void on_description(struct server *s, void *ref, uint8_t type, const uint8_t *p, size_t n)
{
    if (type == 't') {
        signature_begin(&s->sig);
        named_takes(ref, p, n);
    }
    if (type)
        signature_message(&s->sig, type);
    signature_feed(&s->sig, p, n);
}

static void compare_signature(struct server *s, struct named *n)
{
    struct sstmt *made = sstmt_find(&s->prepared, n->making);
    const uint64_t sig = signature_value(&s->sig);
    /* What an EXECUTE returns depends on a statement that may be there or not; PostgreSQL does not compare it. */
    const bool same = n->sig == sig || (n->stmt->cls.touches & TOUCH_EXECUTE);
    if (n->sig == 0) {
        n->sig = sig;
        adopt(s, n, made, n->own ? n->sid : signature_mix(n->stmt->id, n->settings, sig));
    } else if (same) {
        adopt(s, n, made, n->sid);
    } else {
        n->changed = s->result_changed = true;
        if (made)
            sstmt_age(&s->prepared, made);
    }
}

static void on_described(struct server *s, const struct pl_entry *e)
{
    if (e->fate == PL_DONE)
        compare_signature(s, e->ref);
    if (session_at(s))
        session_at(s)->awaiting = false;
    named_unref(e->ref);
}

static void on_unnamed(struct server *s, const struct pl_entry *e)
{
    struct pstmt *p = e->ref;
    struct session *ss = session_at(s);
    if (e->fate != PL_SKIPPED) {
        /* A Parse that failed has dropped the earlier statement all the same. */
        struct pstmt *now = e->fate == PL_DONE ? p : NULL;
        s->unnamed_done = now ? now->id : 0;
        if (ss && e->ops != &expect_unnamed_ours)
            pstmt_assign(&ss->unnamed_done, now);
    }
    pstmt_unref(p);
}

const struct answer_ops expect_unnamed = {.ended = on_unnamed};
const struct answer_ops expect_unnamed_ours = {.ended = on_unnamed};
const struct answer_ops expect_converted = {.ended = on_unnamed, .passes_notices = true};
const struct answer_ops expect_evicted = {.ended = on_evicted};
const struct answer_ops expect_parsed = {
    .ended = on_parsed, .names_statement = true, .passes_notices = true};
const struct answer_ops expect_probed = {.ended = on_parsed};
const struct answer_ops expect_made = {.ended = on_parsed, .names_statement = true};
const struct answer_ops expect_described = {.ended = on_described, .piece = on_description};
const struct answer_ops expect_used = {.ended = on_used, .names_statement = true};
const struct answer_ops expect_closed = {.ended = on_closed};
const struct answer_ops expect_closed_made = {.ended = on_closed};
const struct answer_ops expect_dropped = {.ended = on_dropped};
const struct internal expect_given = {
    .answer = {.ended = on_given, .failed = on_given_failed, .error = ANSWER_ERROR_MAY_FAIL_SETUP}};
