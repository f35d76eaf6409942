#include "names.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/decode.h"
#include "proxy/context/worker.h"
#include "prepare.h"
#include "proxy/session/state/session_state.h"

struct pstmt *session_statement(const struct session *ss, struct slice name)
{
    if (name.n == 0)
        return ss->unnamed;
    const struct named *n = named_find(&ss->named, name);
    return n ? n->stmt : NULL;
}

bool session_unnamed_is_on_server(const struct session *ss)
{
    return ss->unnamed && ss->server->unnamed == ss->unnamed->id;
}

void session_unnamed_sent(struct session *ss, struct pstmt *p)
{
    pstmt_assign(&ss->unnamed, p);
    ss->server->unnamed = p ? p->id : 0;
}

void session_set_unnamed(struct session *ss, struct pstmt *p)
{
    pstmt_assign(&ss->unnamed, p);
    pstmt_assign(&ss->unnamed_done, p);
}

void session_settle_unnamed(struct session *ss)
{
    ss->awaiting = false;
    pstmt_assign(&ss->unnamed, ss->unnamed_done);
    if (ss->server)
        ss->server->unnamed = ss->server->unnamed_done;
}

/* -- a batch ---------------------------------------------------------------------------------------------------------- */

bool session_foresee(struct session *ss, struct slice name, struct pstmt *p)
{
    struct batch_names *b = ss->sql;
    if (name.n == 0) {
        pstmt_assign(&b->unnamed, p);
        return true;
    }
    if (b->n_foreseen == NAMES_FORESEEN_MAX)
        return false;
    b->foreseen[b->n_foreseen].hash = slice_hash(name);
    b->foreseen[b->n_foreseen++].stmt = pstmt_ref(p);
    return true;
}

struct pstmt *session_foreseen(const struct session *ss, struct slice name)
{
    const struct batch_names *b = ss->sql;
    if (name.n == 0)
        return b->unnamed ? b->unnamed : ss->unnamed;
    const uint64_t hash = b->n_foreseen ? slice_hash(name) : 0;
    /* The last Parse counts, since a Close before it may have freed the name. */
    for (unsigned i = b->n_foreseen; i > 0; i--)
        if (b->foreseen[i - 1].hash == hash)
            return b->foreseen[i - 1].stmt;
    return session_statement(ss, name);
}

void session_mark_batch(struct session *ss)
{
    if (ss->unnamed_done && !ss->sql->unnamed_before)
        ss->sql->unnamed_before = pstmt_ref(ss->unnamed_done);
}

/* A batch that runs again makes its own names again, but must find older ones. */
void session_close_in_batch(struct session *ss, struct named *n)
{
    struct batch_names *b = ss->sql;
    if (n->batch_no != ss->batch_no && b->n_closed == NAMES_CLOSED_MAX) {
        b->irreversible = true;
    } else if (n->batch_no != ss->batch_no) {
        named_ref(n);
        b->closed[b->n_closed++] = n;
    }
    named_remove(&ss->named, n);
}

void session_undo_since(struct session *ss, uint64_t first, struct pstmt *unnamed)
{
    named_forget_since(&ss->named, first);
    session_set_unnamed(ss, unnamed);
    ss->awaiting = false;
}

void session_undo_batch(struct session *ss)
{
    session_undo_since(ss, ss->batch_no, ss->sql->unnamed_before);
    for (unsigned i = 0; i < ss->sql->n_closed; i++)
        named_restore(&ss->named, ss->sql->closed[i]);
}

void session_names_reset(struct session *ss)
{
    struct batch_names *b = ss->sql;
    pstmt_assign(&b->unnamed, NULL);
    pstmt_assign(&b->unnamed_before, NULL);
    b->irreversible = false;
    while (b->n_foreseen > 0)
        pstmt_unref(b->foreseen[--b->n_foreseen].stmt);
    while (b->n_closed > 0)
        named_unref(b->closed[--b->n_closed]);
    if (LIKELY(!b->naming && !b->drops && !b->refused && !b->seen.all && !b->seen_on_server.e))
        return;
    pstmt_unref(b->drops);
    if (b->refused)
        named_unref(b->refused);
    named_clear(&b->seen);
    sqlname_fini(&b->seen_on_server);
    *b = (struct batch_names){0};
}

/* -- unproven types --------------------------------------------------------------------------------------------------- */

void session_doubt_types(struct session *ss)
{
    BUG_ON(ss->unproven_batch || ss->batch_no == 0);
    ss->unproven_batch = ss->batch_no;
}

void session_trust_types(struct session *ss)
{
    ss->unproven_batch = 0;
}

void session_forget_types(struct session *ss)
{
    struct named *n, *tmp;
    BUG_ON(!ss->unproven_batch);
    HASH_ITER(hh, ss->named.all, n, tmp)
    {
        if (n->batch_no != ss->unproven_batch)
            continue;
        free(n->takes);
        n->takes = NULL;
        n->sig = 0;
        n->changed = false;
        /* The statement is not shared any more, because the session's settings may differ from
         * n->settings when it is analysed again. */
        n->own = true;
        n->sid = session_fresh_sid(ss->w);
    }
    ss->unproven_batch = 0;
}

/* -- without a linked connection -------------------------------------------------------------------------------------- */

void session_close_locally(struct session *ss, struct slice name)
{
    struct named *n = name.n > 0 ? named_find(&ss->named, name) : NULL;
    if (n)
        named_remove(&ss->named, n);
}

bool session_parse_locally(struct session *ss, const struct msg_parse *m)
{
    struct pstmt *p =
        pstmt_get(&ss->w->pstmts, m->sql, m->types, m->n_types, params_syntax(ss->reported));
    if (!p)
        return false;
    session_close_locally(ss, m->name);
    struct named *n = m->name.n > 0 ? named_add(&ss->named, m->name, p) : NULL;
    if (n) {
        n->own = true;
        n->sid = session_fresh_sid(ss->w);
    } else if (m->name.n == 0) {
        session_set_unnamed(ss, p);
    }
    pstmt_unref(p);
    return n || m->name.n == 0;
}

bool session_statement_ready(const struct session *ss, struct server *s, struct slice name,
                             char out[PSTMT_NAME_MAX])
{
    BUG_ON(name.n == 0);
    const struct named *n = named_find(&ss->named, name);
    if (!n || n->sig == 0 || session_names_matter(&n->stmt->cls) ||
        (n->stmt->cls.facts & (FACT_LATER | FACT_DEALLOCATES)))
        return false;
    const struct sstmt *e = sstmt_use(&s->prepared, n->sid);
    if (e)
        sstmt_name(e, out);
    return e != NULL;
}
