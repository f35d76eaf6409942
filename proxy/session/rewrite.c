#include "rewrite.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/session/name_plan.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/session/prepared/prepare.h"
#include "session.h"
#include "proxy/session/prepared/sql_names.h"

/* The statement that a message is about. */
struct target {
    struct slice name;
    struct name_facts facts;
    struct named *named; /* with NAME_PARSED and NAME_MADE */
    struct sstmt *there; /* with NAME_PARSED and HELD_STATEMENT */
};

static enum rewrite unless_full(bool room, enum rewrite verdict)
{
    return room ? verdict : REWRITE_NO_ROOM;
}

/* -- the facts -------------------------------------------------------------------------------------------------------- */

static void cut_name(char out[NAMED_LEN_MAX + 1], struct slice name)
{
    snprintf(out, NAMED_LEN_MAX + 1, "%.*s", (int)name.n, name.p);
}

static void find_parsed(struct session *ss, struct target *t)
{
    struct sstmt_set *set = &ss->server->prepared;
    const struct named *n = t->named;
    t->facts.meaning = NAME_PARSED;
    t->facts.described = n->sig != 0;
    t->facts.describing = ss->awaiting;
    t->there = sstmt_find(set, n->sid);
    if (t->there)
        t->facts.held = HELD_STATEMENT;
    else if (n->changed && sstmt_find(set, n->making))
        t->facts.held = HELD_CHANGED;
}

static void find_other(struct session *ss, struct target *t)
{
    const size_t prefix = sizeof(PSTMT_NAME_MARK) - 1;
    char name[NAMED_LEN_MAX + 1];
    t->named = named_find(&ss->made, t->name);
    t->facts.meaning = t->named ? NAME_MADE : NAME_UNKNOWN;
    t->facts.reserved = t->name.n >= prefix && memcmp(t->name.p, PSTMT_NAME_MARK, prefix) == 0;
    t->facts.maybe_made = (ss->touches & TOUCH_PREPARED) != 0;
    if (LIKELY(ss->server->sqlnames.n == 0))
        return;
    cut_name(name, t->name);
    const struct sqlname *e = sqlname_find(&ss->server->sqlnames, name);
    if (e && (!t->named || e->id != SQLNAME_DOUBTFUL))
        t->facts.held = HELD_STATEMENT;
}

static ALWAYS_INLINE struct target find_target(struct session *ss, enum name_request request,
                                               struct slice name)
{
    struct target t = {.name = name, .facts = {.request = request, .meaning = NAME_UNNAMED}};
    if (name.n == 0)
        t.facts.held = session_unnamed_is_on_server(ss) ? HELD_STATEMENT : HELD_NOTHING;
    else if ((t.named = named_find(&ss->named, name)) != NULL)
        find_parsed(ss, &t);
    else
        find_other(ss, &t);
    return t;
}

/* -- messages of our own ---------------------------------------------------------------------------------------------- */

static void send_describe(struct session *ss, const char *name)
{
    struct writer w = gather_writer(&ss->w->gather, 128);
    encode_describe(&w, 'S', name);
    gather_wrote(&ss->w->gather, &w);
}

static const struct errresp no_memory_error = {
    .code = ERRRESP_OUT_OF_MEMORY,
    .severity = ERRRESP_SEV_ERROR,
    .message = "no memory for another prepared statement",
    .hint = "Close statements that are not needed, or raise max_prepared_memory. One session may "
            "take an eighth of it."};

struct refusal {
    const char *name;
    struct answer_ops answer;
};
static const struct refusal result_changed = {PSTMT_NAME_PREFIX
                                              "refuses: cached plan must not change result type",
                                              {.own_error = &errresp_changed}};
static const struct refusal no_memory = {
    PSTMT_NAME_PREFIX "refuses: max_prepared_memory is used up", {.own_error = &no_memory_error}};
static const struct refusal misread = {PSTMT_NAME_PREFIX
                                       "refuses: the text would be read differently",
                                       {.own_error = &session_misread_error}};

/* A request that fails goes in place of a refused one, so that the server's transaction ends as PostgreSQL would end it. The
 * client gets our error, and the server's log has the same words as the name that it does not find. */
static enum rewrite fail_instead(struct session *ss, const struct refusal *why)
{
    if (!answer_expect(ss->server, PL_DESCRIBE, NULL, &why->answer))
        return REWRITE_NO_ROOM;
    send_describe(ss, why->name);
    return REWRITE_REPLACED;
}

/* A Describe without a name goes in place of a malformed message, since it is certainly malformed too. */
static enum rewrite refuse_malformed(struct session *ss)
{
    if (!answer_expect(ss->server, PL_DESCRIBE, NULL, NULL))
        return REWRITE_NO_ROOM;
    struct writer w = gather_writer(&ss->w->gather, 16);
    encode_header(&w, MSG_F_DESCRIBE, 1);
    write_u8(&w, 'S');
    gather_wrote(&ss->w->gather, &w);
    return REWRITE_REPLACED;
}

/* Names of statements in the text of p must mean on the server what they mean to the session. */
static bool give_names_in(struct session *ss, const struct pstmt *p)
{
    /* A COMMIT runs deferred triggers, unless its transaction has failed. */
    const bool triggers = UNLIKELY(ss->facts & FACT_MORE_PREPARED) && p &&
                          (p->cls.bits & CLASS_TX_COMMIT) && !session_failed(ss);
    return LIKELY(!p || !(triggers || session_names_matter(&p->cls))) || session_names_within(ss);
}

/* The entry holds the client's name, for the text of an error, and keeps p alive while the gather refers to it. */
static bool expect_as_given(struct session *ss, enum pl_kind kind, struct slice name,
                            struct pstmt *p)
{
    struct named *n = named_loose(name);
    if (n && p)
        n->stmt = pstmt_ref(p);
    return n && answer_expect(ss->server, kind, n, &expect_used);
}

static enum rewrite set_unnamed(struct session *ss, enum pl_kind kind, struct pstmt *p)
{
    session_unnamed_sent(ss, p);
    return unless_full(session_expect_unnamed(ss, kind, p, &expect_unnamed), REWRITE_AS_IS);
}

/* -- Parse ------------------------------------------------------------------------------------------------------------ */

/* An empty statement is parsed under the client's name and closed again. The server refuses that where PostgreSQL would. */
static bool parse_probing(struct session *ss, struct named *n)
{
    if (sqlname_find(&ss->server->sqlnames, n->name) && !session_prepare_drop_copy(ss, n->name))
        return false;
    if (!session_prepare(ss, n, PL_PARSE_HIDDEN, &expect_parsed) ||
        !session_expect_named(ss, PL_PARSE, n, &expect_probed))
        return false;
    struct writer w = gather_writer(&ss->w->gather, NAMED_LEN_MAX + 16);
    encode_parse(&w, n->name, slice_of(""), NULL, 0);
    gather_wrote(&ss->w->gather, &w);
    session_prepare_close(ss, n->name);
    return answer_expect(ss->server, PL_CLOSE_HIDDEN, NULL, NULL);
}

/* The name that is taken is that of an empty statement, which a server prepares in any transaction and for any role. */
static bool parse_duplicate(struct session *ss, struct slice name, struct pstmt *p)
{
    char taken[PSTMT_NAME_MAX];
    return session_prepare_ours(ss, SID_TAKEN, "", taken) &&
           expect_as_given(ss, PL_PARSE, name, p) && session_prepare_send(ss, p, taken);
}

static enum rewrite parse_as_planned(struct session *ss, enum name_plan plan, struct slice name,
                                     struct pstmt *p, bool unsettled)
{
    if (!give_names_in(ss, p))
        return REWRITE_NO_ROOM;
    if (plan == PLAN_SET_UNNAMED)
        return set_unnamed(ss, PL_PARSE, p);
    if (plan == PLAN_DUPLICATE)
        return unless_full(parse_duplicate(ss, name, p), REWRITE_REPLACED);

    BUG_ON(plan != PLAN_ADD && plan != PLAN_PROBE);
    struct named *n = named_add(&ss->named, name, p);
    if (!n)
        return REWRITE_NO_ROOM;
    n->batch_no = ss->batch_no;
    n->settings = ss->params ? params_analysis_key(&ss->params->p) : 0;
    n->encoding = ss->batch->bits & CLASS_SESSION ? 0 : session_encoding(ss);
    n->own = ss->pin != PIN_NONE || unsettled || (ss->batch->bits & CLASS_SESSION) ||
             (pstmt_literals(p) & LITERALS_TIME) || (p->cls.facts & FACT_FOLDS_SESSION);
    if (!(plan == PLAN_PROBE ? parse_probing(ss, n)
                             : session_prepare(ss, n, PL_PARSE, &expect_parsed)))
        return REWRITE_NO_ROOM;
    n->sid = n->making;
    return REWRITE_REPLACED;
}

static bool exceeds_limit(const struct session *ss, size_t sql_len)
{
    const struct worker *w = ss->w;
    const int64_t clients = atomic_load_explicit(&w->n_clients, memory_order_relaxed);
    return !pstmt_has_room(&w->pstmts, &ss->named, sql_len, w->conf->tanist.max_prepared_memory,
                           (size_t)clients);
}

static enum rewrite rewrite_parse(struct session *ss, const struct msg_parse *m, bool unsettled)
{
    struct target t = find_target(ss, NAME_PARSE, m->name);
    t.facts.over_limit = t.facts.meaning == NAME_UNKNOWN && exceeds_limit(ss, m->sql.n);
    const enum name_plan plan = name_plan_of(&t.facts);
    if (plan == PLAN_PASS)
        return unless_full(answer_expect(ss->server, PL_PARSE, NULL, NULL), REWRITE_AS_IS);
    if (plan == PLAN_REFUSE_MEMORY)
        return fail_instead(ss, &no_memory);

    struct pstmt *p =
        pstmt_get(&ss->w->pstmts, m->sql, m->types, m->n_types, params_syntax(ss->reported));
    if (!p)
        return REWRITE_NO_ROOM;
    ss->group->stats.client_parses++;
    if (p->cls.bits & (CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN))
        discards_add_plans(ss);
    const enum rewrite verdict = parse_as_planned(ss, plan, m->name, p, unsettled);
    pstmt_unref(p);
    return verdict;
}

/* -- Bind and Describe ------------------------------------------------------------------------------------------------ */

/* Returns NULL for a statement of PREPARE, whose text is that command. */
static struct pstmt *text_of(const struct session *ss, const struct target *t)
{
    if (t->facts.meaning == NAME_PARSED)
        return t->named->stmt;
    return t->facts.meaning == NAME_UNNAMED ? session_statement(ss, t->name) : NULL;
}

/* If the session has no unnamed statement, the server's is closed, so that the server reports the error. */
static bool restore_unnamed(struct session *ss, struct pstmt *p)
{
    session_unnamed_sent(ss, p);
    if (p)
        return session_expect_unnamed(ss, PL_PARSE_HIDDEN, p, &expect_unnamed_ours) &&
               session_prepare_send(ss, p, "");
    session_prepare_close(ss, "");
    return session_expect_unnamed(ss, PL_CLOSE_HIDDEN, NULL, &expect_unnamed_ours);
}

static bool prepare_again(struct session *ss, struct named *n)
{
    BUG_ON(!n);
    n->changed = false;
    return session_prepare(ss, n, PL_PARSE_HIDDEN, &expect_made);
}

static enum rewrite verify_result(struct session *ss, struct named *n)
{
    if (!prepare_again(ss, n))
        return REWRITE_NO_ROOM;
    internal_add_flush(&ss->w->gather);
    ss->awaiting = true;
    return REWRITE_WAITS;
}

/* PostgreSQL describes the parameters before it checks whether the result has changed. */
static enum rewrite refuse_changed(struct session *ss, const struct target *t)
{
    char name[PSTMT_NAME_MAX];
    BUG_ON(!t->named);
    if (t->facts.request == NAME_DESCRIBE) {
        if (!answer_expect(ss->server, PL_DESCRIBE_PARAMS, NULL, NULL))
            return REWRITE_NO_ROOM;
        sstmt_name(sstmt_find(&ss->server->prepared, t->named->making), name);
        send_describe(ss, name);
    }
    return fail_instead(ss, &result_changed);
}

/* With REWRITE_RENAMED the caller is to send the message under `name`. */
static enum rewrite use_statement(struct session *ss, struct target *t, char name[PSTMT_NAME_MAX])
{
    const enum pl_kind kind = t->facts.request == NAME_BIND ? PL_BIND : PL_DESCRIBE;
    const enum name_plan plan = name_plan_of(&t->facts);
    struct named *n = t->named;
    if (!give_names_in(ss, text_of(ss, t)))
        return REWRITE_NO_ROOM;
    if (plan == PLAN_WAIT)
        return REWRITE_WAITS;
    if ((plan == PLAN_VERIFY || plan == PLAN_PREPARE) && session_would_misread(ss, n))
        return fail_instead(ss, &misread);
    if (plan == PLAN_VERIFY)
        return verify_result(ss, n);
    if (plan == PLAN_REFUSE_CHANGED)
        return refuse_changed(ss, t);
    if (plan == PLAN_RESTORE_UNNAMED && !restore_unnamed(ss, text_of(ss, t)))
        return REWRITE_NO_ROOM;
    if (plan == PLAN_RESTORE_UNNAMED || plan == PLAN_PASS)
        return unless_full(answer_expect(ss->server, kind, NULL, NULL), REWRITE_AS_IS);
    if (plan == PLAN_HIDE) {
        memcpy(name, PSTMT_NAME_UNKNOWN, sizeof(PSTMT_NAME_UNKNOWN));
        return unless_full(expect_as_given(ss, kind, t->name, NULL), REWRITE_RENAMED);
    }

    BUG_ON(plan != PLAN_RENAME && plan != PLAN_PREPARE);
    if (plan == PLAN_PREPARE) {
        if (!prepare_again(ss, n))
            return REWRITE_NO_ROOM;
        n->sid = n->making;
        t->there = sstmt_find(&ss->server->prepared, n->sid);
    }
    sstmt_touch(&ss->server->prepared, t->there);
    sstmt_name(t->there, name);
    return unless_full(t->name.n > NAMED_LEN_MAX ? expect_as_given(ss, kind, t->name, NULL)
                                                 : session_expect_named(ss, kind, n, &expect_used),
                       REWRITE_RENAMED);
}

/* A statement that reads pg_prepared_statements must find the session's statements under their own
 * names, itself too, and none of ours. */
static enum rewrite bind_view_of_names(struct session *ss, struct target *t,
                                       char name[PSTMT_NAME_MAX])
{
    if (!session_prepare_close_all(ss))
        return REWRITE_NO_ROOM;
    if (t->facts.meaning == NAME_UNNAMED)
        return use_statement(ss, t, name);
    session_note_any_name(ss);
    return unless_full(session_names_within(ss) && answer_expect(ss->server, PL_BIND, NULL, NULL),
                       REWRITE_AS_IS);
}

/* Portals may have names of any length. */
static void send_bind_head(struct gather *g, const struct msg_bind *m, const char *name)
{
    struct writer w = gather_writer(g, 2 * PSTMT_NAME_MAX + 16);
    if (LIKELY(m->portal.n < PSTMT_NAME_MAX)) {
        encode_bind_head(&w, m->portal.p, name, m->rest_len);
        gather_wrote(g, &w);
        return;
    }
    encode_header(&w, MSG_F_BIND, (uint32_t)(m->portal.n + 1 + strlen(name) + 1) + m->rest_len);
    gather_wrote(g, &w);
    gather_ref(g, m->portal.p, m->portal.n + 1);
    w = gather_writer(g, PSTMT_NAME_MAX);
    write_cstr(&w, name);
    gather_wrote(g, &w);
}

/* rest: the n bytes that have arrived behind the names. */
static enum rewrite rewrite_bind(struct session *ss, const struct msg_bind *m, const uint8_t *rest,
                                 size_t n)
{
    char name[PSTMT_NAME_MAX];
    struct target t = find_target(ss, NAME_BIND, m->statement);
    struct pstmt *p = text_of(ss, &t);
    const uint32_t owed = ss->server->pl.n;
    if (!discards_before_bind(ss, p ? &p->cls : NULL))
        return REWRITE_NO_ROOM;
    /* A statement of ours may have evicted the client's. */
    if (UNLIKELY(ss->server->pl.n != owed))
        t = find_target(ss, NAME_BIND, m->statement);
    const enum rewrite verdict = UNLIKELY(p && (p->cls.touches & TOUCH_NAMES))
                                     ? bind_view_of_names(ss, &t, name)
                                     : use_statement(ss, &t, name);
    if (verdict == REWRITE_WAITS || verdict == REWRITE_NO_ROOM)
        return verdict;
    if (UNLIKELY(p && (p->cls.facts & FACT_DEALLOCATES))) {
        pstmt_unref(ss->sql->drops);
        ss->sql->drops = pstmt_ref(p);
    }
    ss->group->stats.binds++;
    if (verdict == REWRITE_RENAMED) {
        send_bind_head(&ss->w->gather, m, name);
        gather_ref(&ss->w->gather, rest, n);
    }
    return verdict;
}

static enum rewrite rewrite_describe(struct session *ss, struct slice given)
{
    char name[PSTMT_NAME_MAX];
    struct target t = find_target(ss, NAME_DESCRIBE, given);
    discards_add_plans(ss);
    const enum rewrite verdict = use_statement(ss, &t, name);
    if (verdict == REWRITE_RENAMED)
        send_describe(ss, name);
    return verdict;
}

/* -- Close ------------------------------------------------------------------------------------------------------------ */

static enum rewrite close_made(struct session *ss, const struct target *t)
{
    char name[NAMED_LEN_MAX + 1];
    cut_name(name, t->name);
    /* The server skips what comes behind an error. It is asked for its names afterwards. */
    if (ss->batch->error == BATCH_FINE)
        sqlname_remove(&ss->server->sqlnames, name);
    if (!t->named)
        return unless_full(answer_expect(ss->server, PL_CLOSE, NULL, NULL), REWRITE_AS_IS);
    if (!session_expect_named(ss, PL_CLOSE, t->named, &expect_closed_made))
        return REWRITE_NO_ROOM;
    named_remove(&ss->made, t->named);
    return REWRITE_AS_IS;
}

static enum rewrite rewrite_close(struct session *ss, struct slice name)
{
    const struct target t = find_target(ss, NAME_CLOSE, name);
    const enum name_plan plan = name_plan_of(&t.facts);
    if (plan == PLAN_SET_UNNAMED)
        return set_unnamed(ss, PL_CLOSE, NULL);
    if (plan == PLAN_CLOSE_MADE)
        return close_made(ss, &t);

    BUG_ON(plan != PLAN_CLOSE_LOCALLY);
    if (!t.named)
        return unless_full(answer_expect(ss->server, PL_CLOSE_FAKE, NULL, NULL), REWRITE_REPLACED);
    if (!session_expect_named(ss, PL_CLOSE_FAKE, t.named, &expect_closed))
        return REWRITE_NO_ROOM;
    session_close_in_batch(ss, t.named);
    return REWRITE_REPLACED;
}

enum rewrite session_rewrite(struct session *ss, const struct frame *f, const uint8_t *body,
                             size_t have, bool unsettled)
{
    BUG_ON(!ss->server);
    if (f->type == MSG_F_BIND) {
        struct msg_bind m;
        const int rc = decode_bind(body, have, f->body_len, &m);
        if (rc < 0)
            return rc == ERR_AGAIN ? REWRITE_INCOMPLETE : refuse_malformed(ss);
        return rewrite_bind(ss, &m, body + m.rest_off, have - m.rest_off);
    }

    BUG_ON(have != f->body_len);
    if (f->type == MSG_F_PARSE) {
        struct msg_parse m;
        return decode_parse(body, have, &m) < 0 ? refuse_malformed(ss)
                                                : rewrite_parse(ss, &m, unsettled);
    }

    struct msg_target m;
    const bool closes = f->type == MSG_F_CLOSE;
    BUG_ON(!closes && f->type != MSG_F_DESCRIBE);
    if (decode_target(body, have, &m) < 0)
        return refuse_malformed(ss);
    if (m.kind == 'P')
        return unless_full(answer_expect(ss->server, closes ? PL_CLOSE : PL_DESCRIBE, NULL, NULL),
                           REWRITE_AS_IS);
    return closes ? rewrite_close(ss, m.name) : rewrite_describe(ss, m.name);
}

bool session_names_may_vanish(const struct session *ss)
{
    return (ss->batch->facts & FACT_DROPS_PREPARED) || ss->sql->drops;
}
