/* Prepared statements as SQL knows them. PREPARE makes a name in the session, not in a server: the session keeps its text,
 * and a server that is about to run PREPARE, EXECUTE or DEALLOCATE is given the session's names first and loses those of
 * others. What a server has under which name is part of its tracked state, so that sessions that prepare the same share it.
 *
 * Names that the client made by Parse are called otherwise on servers (prepared.h). SQL may use them, too: then the server
 * gets that one under its own name as well. */
#include "sql_names.h"

#include <stdio.h>
#include <string.h>

#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/context/worker.h"
#include "prepare.h"
#include "proxy/session/state/session_state.h"
#include "names.h"

enum {
    NAMES_MAX = 1024, /* that a session may have by PREPARE, or a server under their own names */
    NAMES_BYTES_MAX = 1024 * 1024
};

/* -- noticing ------------------------------------------------------------------------------------------------------- */

static void names_at_least(struct session *ss, enum session_naming n)
{
    if (ss->sql->naming < n)
        ss->sql->naming = n;
}

void session_note_names(struct session *ss, const struct classification *k)
{
    struct slice plain;
    char buf[LEX_NAME_MAX + 1];
    names_at_least(ss, k->touches & TOUCH_NAMES        ? NAMES_VIEWED
                       : k->facts & FACT_MORE_PREPARED ? NAMES_ALL
                                                       : NAMES_ONE);
    if (k->prepared.n == 0)
        return;
    if (!lex_name_written(k->prepared, buf, &plain)) {
        names_at_least(ss, NAMES_ALL);
        return;
    }
    if (ss->sql->name[0] && !slice_eq(plain, ss->sql->name))
        names_at_least(ss, NAMES_ALL);
    snprintf(ss->sql->name, sizeof(ss->sql->name), "%.*s", (int)plain.n, plain.p);
}

void session_defines(struct session *ss)
{
    names_at_least(ss, NAMES_ONE);
    ss->touches |= TOUCH_PREPARED;
}

void session_note_any_name(struct session *ss)
{
    names_at_least(ss, NAMES_ALL);
}

/* -- without a server ------------------------------------------------------------------------------------------------- */

/* The only statement of a Query, as drivers write it. */
static bool deallocates(const struct session *ss, struct slice sql, char buf[LEX_NAME_MAX + 1],
                        struct slice *name)
{
    struct lexer lx;
    if (sql.n == 0 || (sql.p[0] | 32) != 'd')
        return false;
    lex_init(&lx, sql, params_syntax(ss->reported));
    struct lex_token t = lex_next(&lx);
    if (!lex_is(&t, "deallocate"))
        return false;
    t = lex_next(&lx);
    if (lex_is(&t, "all") || lex_is(&t, "prepare") || !lex_name(&t, buf, name))
        return false;
    for (t = lex_next(&lx); t.kind == LEX_SEMI;)
        t = lex_next(&lx);
    return t.kind == LEX_END && name->n <= NAMED_LEN_MAX;
}

bool session_deallocates(struct session *ss, struct slice sql)
{
    struct slice name;
    char buf[LEX_NAME_MAX + 1];
    if (ss->tx == TX_FAILED || ((ss->touches | ss->pinned) & TOUCH_PREPARED) ||
        !deallocates(ss, sql, buf, &name))
        return false;
    struct named *made = named_find(&ss->made, name), *parsed = named_find(&ss->named, name);
    if (!made && !parsed)
        return false;
    named_remove(made ? &ss->made : &ss->named, made ? made : parsed);
    session_set_unnamed(ss, NULL); /* any Query ends it */
    return true;
}

/* -- during a batch ------------------------------------------------------------------------------------------------- */

void session_keep_refusal(struct session *ss, struct named *n, const uint8_t *msg, size_t len)
{
    named_refused(n, msg, len);
    named_ref(n);
    if (ss->sql->refused)
        named_unref(ss->sql->refused);
    ss->sql->refused = n;
}

static struct slice refusal_of(const struct named *n, struct slice message)
{
    const bool named = n->refusal_n > 0 && memmem(message.p, message.n, n->name, strlen(n->name));
    return named ? (struct slice){(const char *)n->refusal, n->refusal_n} : (struct slice){0};
}

struct slice session_why_refused(const struct session *ss, struct slice message)
{
    const struct named *n, *tmp;
    struct slice why = {0};
    HASH_ITER(hh, ss->made.all, n, tmp)
    if ((why = refusal_of(n, message)).n > 0)
        return why;
    /* The batch may have dropped it since. */
    return ss->sql->refused ? refusal_of(ss->sql->refused, message) : why;
}

/* -- after a batch -------------------------------------------------------------------------------------------------- */

void session_on_deallocated(struct session *ss)
{
    struct pstmt *p = ss->sql->drops;
    struct slice name = slice_of(ss->sql->name);
    char written[LEX_NAME_MAX + 1], plain[NAMED_LEN_MAX + 1];
    ss->sql->drops = NULL;
    const bool known =
        p ? lex_name_written(p->cls.prepared, written, &name) : ss->sql->naming < NAMES_ALL;
    snprintf(plain, sizeof(plain), "%.*s", (int)name.n, name.p);
    pstmt_unref(p);
    if (!known) { /* which was it? */
        ss->touches |= TOUCH_PREPARED;
        return;
    }
    struct named *made = named_find(&ss->made, slice_of(plain)),
                 *parsed = named_find(&ss->named, slice_of(plain));
    sqlname_remove(&ss->server->sqlnames, plain);
    if (made)
        named_remove(&ss->made, made);
    if (parsed)
        named_remove(&ss->named, parsed);
}

void session_drop_names(struct session *ss)
{
    struct named *n, *tmp;
    sstmt_clear(&ss->server->prepared);
    sqlname_clear(&ss->server->sqlnames);
    named_clear(&ss->made);
    HASH_ITER(hh, ss->named.all, n, tmp)
    {
        if (n->batch_no == ss->batch_no && n->sig == 0) /* its Parse comes behind */
            ss->server->close_after = true;
        else
            named_remove(&ss->named, n);
    }
}

/* -- looking -------------------------------------------------------------------------------------------------------- */

void session_begin_names(struct session *ss)
{
    named_clear(&ss->sql->seen);
    sqlname_clear(&ss->sql->seen_on_server);
}

static struct named *seen_made(struct session *ss, struct slice name, struct slice text)
{
    struct slice own;
    if (ss->sql->seen.bytes + text.n > NAMES_BYTES_MAX || ss->sql->seen_on_server.n >= NAMES_MAX ||
        !look_prepare_text(text, name, params_syntax(ss->reported), &own))
        return NULL;
    struct pstmt *p = pstmt_get(&ss->w->pstmts, own, NULL, 0, params_syntax(ss->reported));
    struct named *n = p ? named_add(&ss->sql->seen, name, p) : NULL;
    pstmt_unref(p);
    if (!n)
        return NULL;
    const struct named *before = named_find(&ss->made, name);
    const bool same = before && before->stmt == n->stmt;
    n->settings = same ? before->settings : params_analysis_key(&ss->params->p);
    n->encoding = same ? before->encoding : session_encoding(ss);
    n->sid = same ? before->sid : session_made_sid(ss, n);
    return n;
}

void session_see_name(struct session *ss, struct slice name, struct slice text)
{
    char buf[NAMED_LEN_MAX + 1];
    snprintf(buf, sizeof(buf), "%.*s", (int)name.n, name.p);
    const struct sqlname *had = sqlname_find(&ss->server->sqlnames, buf);
    /* Another session's, if no session had to check it here. */
    const bool foreign = had && had->id != SQLNAME_DOUBTFUL && !session_means(ss, had);
    uint64_t id = had ? had->id : SQLNAME_DOUBTFUL;
    bool too_many = false;
    if (text.p && !foreign) {
        const struct named *n = seen_made(ss, name, text);
        too_many = !n;
        id = n ? session_made_id(n) : SQLNAME_DOUBTFUL;
    }
    if (!sqlname_add(&ss->sql->seen_on_server, buf, id) || too_many)
        ss->server->look->found |= TOUCH_PREPARED;
}

/* What was given and is there no more has been dropped by SQL. */
static void forget_dropped(struct session *ss)
{
    const struct sqlname_set *had = &ss->server->sqlnames;
    for (unsigned i = 0; i < had->n; i++) {
        struct named *n =
            session_gave(ss, &had->e[i]) ? named_find(&ss->named, slice_of(had->e[i].name)) : NULL;
        if (n && !sqlname_find(&ss->sql->seen_on_server, had->e[i].name))
            named_remove(&ss->named, n);
    }
}

/* What the server could not be given, or was not given yet, is the session's all the same. */
static void keep_absent(struct session *ss)
{
    struct named *n, *tmp;
    HASH_ITER(hh, ss->made.all, n, tmp)
    {
        const struct sqlname *e = sqlname_find(&ss->server->sqlnames, n->name);
        if ((n->refusal_n == 0 && ss->matched) || (e && e->id != SQLNAME_DOUBTFUL) ||
            named_find(&ss->sql->seen, slice_of(n->name)))
            continue;
        named_ref(n);
        named_remove(&ss->made, n);
        named_restore(&ss->sql->seen, n);
        named_unref(n);
    }
}

void session_adopt_names(struct session *ss, bool ok)
{
    if (ok) {
        forget_dropped(ss);
        keep_absent(ss);
        named_swap(&ss->made, &ss->sql->seen);
        sqlname_swap(&ss->server->sqlnames, &ss->sql->seen_on_server);
    } else {
        sqlname_clear(&ss->server->sqlnames);
        named_clear(&ss->made);
    }
    ss->matched = ss->matched || ss->made.all == NULL;
    session_begin_names(ss);
}
