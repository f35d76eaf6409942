/* The messages of the extended protocol on their way to a server: names of prepared statements are rewritten, and what a
 * server does not have yet is prepared in front of it. */
#include "extended_protocol.h"

#include <stdio.h>
#include <string.h>

#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/expect.h"
#include "proxy/session/prepare.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "client.h"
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

/* -- names ---------------------------------------------------------------------------------------------------------- */

/* In place of a request that we refuse: one that fails, so that the server's transaction ends as PostgreSQL would end it. The
 * error that the client sees is ours, and the server's log has the same words as the name that it does not find. */
static bool fail_instead(struct client *c, enum entry_tag tag)
{
    if (!session_expect(&c->session, PL_DESCRIBE, 0, tag))
        return false;
    struct writer w = gather_writer(&c->w->gather, 128);
    encode_describe(&w, 'S',
                    tag == TAG_CHANGED
                        ? PSTMT_NAME_PREFIX "refuses: cached plan must not change result type"
                        : PSTMT_NAME_PREFIX "refuses: max_prepared_memory is used up");
    gather_wrote(&c->w->gather, &w);
    return true;
}

/* A message whose form is wrong: one goes instead that is certainly wrong, because it has no name. */
static size_t refuse_form(struct client *c, const struct frame *f, size_t have)
{
    if (!session_expect(&c->session, PL_DESCRIBE, 0, TAG_NONE))
        return client_no_room(c);
    struct writer w = gather_writer(&c->w->gather, 16);
    encode_header(&w, MSG_F_DESCRIBE, 1);
    write_u8(&w, 'S');
    gather_wrote(&c->w->gather, &w);
    client_drop_rest(c, f->body_len - (uint32_t)have);
    return FRAME_HEADER + have;
}

/* PostgreSQL tells the parameters before it looks whether the result has changed. */
static bool describe_parameters(struct client *c, struct named *n)
{
    char name[PSTMT_NAME_MAX];
    if (!session_expect(&c->session, PL_DESCRIBE_PARAMS, 0, TAG_NONE))
        return false;
    struct writer w = gather_writer(&c->w->gather, 64);
    sstmt_name(sstmt_find(&c->session.server->prepared, n->making), name);
    encode_describe(&w, 'S', name);
    gather_wrote(&c->w->gather, &w);
    return true;
}

static size_t refuse_changed(struct client *c, const struct frame *f, struct named *n, size_t have)
{
    if ((f->type == 'D' && !describe_parameters(c, n)) || !fail_instead(c, TAG_CHANGED))
        return client_no_room(c);
    client_drop_rest(c, f->body_len - (uint32_t)have);
    return FRAME_HEADER + have;
}

static bool no_memory_for(const struct client *c, const struct msg_parse *m)
{
    const int64_t clients = atomic_load_explicit(&c->w->n_clients, memory_order_relaxed);
    return !pstmt_has_room(&c->w->pstmts, &c->session.named, m->sql.n,
                           c->w->conf->tanist.max_prepared_memory, (size_t)clients);
}

/* Names of statements in the text of one must mean there what they mean to the session. */
static bool put_names(struct client *c, const struct pstmt *p)
{
    return LIKELY(!p || !session_names_matter(&p->cls)) || session_names_within(&c->session);
}

/* NULL: the session has no statement of that name. */
static struct named *find_name(const struct client *c, struct slice name)
{
    return name.n ? named_find(&c->session.named, name) : NULL;
}

static const struct pstmt *text_of(const struct client *c, const struct named *n, struct slice name)
{
    return n ? n->stmt : name.n == 0 ? c->session.unnamed : NULL;
}

/* -- Parse ---------------------------------------------------------------------------------------------------------- */

/* A PREPARE of this transaction may have made the name: only the server knows, and says so where PostgreSQL would. */
static bool parse_probing(struct client *c, struct named *n)
{
    if (sqlname_find(&c->session.server->sqlnames, n->name) &&
        !session_prepare_drop_copy(&c->session, n->name))
        return false;
    if (!session_prepare(&c->session, n, PL_PARSE_HIDDEN, TAG_PARSED) ||
        !session_expect_named(&c->session, PL_PARSE, n, TAG_PROBED))
        return false;
    struct writer w = gather_writer(&c->w->gather, NAMED_LEN_MAX + 16);
    encode_parse(&w, n->name, slice_of(""), NULL, 0);
    gather_wrote(&c->w->gather, &w);
    session_prepare_close(&c->session, n->name);
    return session_expect(&c->session, PL_CLOSE_HIDDEN, 0, TAG_NONE);
}

static bool parse_new_name(struct client *c, struct pstmt *p, struct slice as)
{
    struct named *n = named_add(&c->session.named, as, p);
    if (!n)
        return false;
    n->batch_no = c->session.batch_no;
    n->settings = c->session.params ? params_analysis_key(&c->session.params->p) : 0;
    n->own = c->session.pin != PIN_NONE || c->tx_session || (c->batch->bits & CLASS_SESSION);
    const bool probe = UNLIKELY(c->session.touches & TOUCH_PREPARED);
    const bool ok =
        probe ? parse_probing(c, n) : session_prepare(&c->session, n, PL_PARSE, TAG_PARSED);
    n->sid = n->making;
    return ok;
}

static size_t forward_parse(struct client *c, const struct frame *f, const uint8_t *body)
{
    struct msg_parse m;
    char name[PSTMT_NAME_MAX];
    if (decode_parse(body, f->body_len, &m) < 0)
        return refuse_form(c, f, f->body_len);
    struct named *n = m.name.n ? named_find(&c->session.named, m.name) : NULL;
    const struct named *made = UNLIKELY(c->session.made.all != NULL) && m.name.n > 0 && !n
                                   ? named_find(&c->session.made, m.name)
                                   : NULL;
    const struct sqlname *there =
        made ? sqlname_find(&c->session.server->sqlnames, made->name) : NULL;
    if (there && there->id != SQLNAME_DOUBTFUL)
        return client_pass_expecting(c, f, PL_PARSE);
    if (m.name.n > 0 && !n && !made && no_memory_for(c, &m))
        return fail_instead(c, TAG_REFUSED) ? f->total : client_no_room(c);
    struct pstmt *p =
        pstmt_get(&c->w->pstmts, m.sql, m.types, m.n_types, params_backslash(c->session.told));
    if (!p)
        return client_no_room(c);
    c->group->stats.client_parses++;
    size_t used = f->total;
    bool ok;
    if (!put_names(c, p)) {
        ok = false;
    } else if (m.name.n == 0) {
        pstmt_unref(c->session.unnamed);
        c->session.unnamed = pstmt_ref(p);
        c->session.server->unnamed = p->id;
        ok = session_expect_unnamed(&c->session, PL_PARSE, p, TAG_UNNAMED);
        used = ok ? client_pass(c, f) : 0;
    } else if (n || made) {
        /* PostgreSQL refuses a second Parse of a name: let the server say so, with a name that it has, whatever its transaction and its
         * role: the empty text is always good. */
        n = named_loose(m.name);
        if (n)
            n->stmt = pstmt_ref(p); /* a long text goes by reference */
        ok = n && session_prepare_ours(&c->session, SID_TAKEN, "", name) &&
             session_expect(&c->session, PL_PARSE, (uint64_t)(uintptr_t)n, TAG_USED) &&
             session_prepare_send(&c->session, p, name);
    } else {
        ok = parse_new_name(c, p, m.name);
    }
    pstmt_unref(p);
    return ok ? used : client_no_room(c);
}

/* -- Bind, Describe, Close ------------------------------------------------------------------------------------------ */

/* A name that the session does not have, and that could be another session's on the server: instead of it goes one that
 * nobody has. The error is told with the client's name. */
static bool is_foreign(const struct client *c, struct slice name)
{
    const size_t prefix = sizeof(PSTMT_NAME_PREFIX) - 1;
    char buf[NAMED_LEN_MAX + 1];
    if (name.n >= prefix && memcmp(name.p, PSTMT_NAME_PREFIX, prefix) == 0)
        return true;
    if (LIKELY(c->session.server->sqlnames.n == 0) || named_find(&c->session.made, name))
        return false;
    snprintf(buf, sizeof(buf), "%.*s", (int)name.n, name.p);
    return sqlname_find(&c->session.server->sqlnames, buf) != NULL;
}

static bool expect_foreign(struct client *c, enum pl_kind kind, struct slice name,
                           char out[PSTMT_NAME_MAX])
{
    struct named *n = named_loose(name);
    memcpy(out, PSTMT_NAME_UNKNOWN, sizeof(PSTMT_NAME_UNKNOWN));
    return n && session_expect(&c->session, kind, (uint64_t)(uintptr_t)n, TAG_USED);
}

/* Expects the answer to a request for n, or for a name that the session does not have. */
static bool expect_target(struct client *c, enum pl_kind kind, struct named *n, struct slice given,
                          char name[PSTMT_NAME_MAX])
{
    if (n && given.n > NAMED_LEN_MAX) /* errors tell the name as it was given */
        n = named_loose(given);
    else if (n)
        named_ref(n);
    if (n)
        return session_expect(&c->session, kind, (uint64_t)(uintptr_t)n, TAG_USED);
    if (is_foreign(c, given))
        return expect_foreign(c, kind, given, name);
    name[0] = 0; /* it goes as it is */
    return (given.n > 0 || session_prepare_unnamed(&c->session)) &&
           session_expect(&c->session, kind, 0, 0);
}

/* The statement is called otherwise there. Portals may have names of any length. */
static void send_bind_head(struct gather *g, const struct msg_bind *m, const char *name)
{
    const size_t name_n = strlen(name) + 1;
    struct writer w = gather_writer(g, 2 * PSTMT_NAME_MAX + 16);
    if (LIKELY(m->portal.n < PSTMT_NAME_MAX)) {
        encode_bind_head(&w, m->portal.p, name, m->rest_len);
        gather_wrote(g, &w);
        return;
    }
    encode_header(&w, MSG_F_BIND, (uint32_t)(m->portal.n + 1 + name_n) + m->rest_len);
    gather_wrote(g, &w);
    gather_ref(g, m->portal.p, m->portal.n + 1);
    w = gather_writer(g, PSTMT_NAME_MAX);
    write_cstr(&w, name);
    gather_wrote(g, &w);
}

static size_t forward_bind(struct client *c, const struct frame *f, const uint8_t *body,
                           size_t have)
{
    struct msg_bind m;
    char name[PSTMT_NAME_MAX];
    const int rc = decode_bind(body, have, f->body_len, &m);
    if (rc == ERR_AGAIN)
        return 0;
    if (rc < 0)
        return refuse_form(c, f, have);
    struct named *n = find_name(c, m.statement);
    const struct pstmt *p = text_of(c, n, m.statement);
    if (!put_names(c, p))
        return client_no_room(c);
    if (UNLIKELY(p && (p->cls.facts & FACT_LATER)))
        session_learn_values(c->group, body + m.rest_off, have - m.rest_off);
    const enum have h = n ? session_prepare_named(&c->session, n, f->type, name) : HAVE_IT;
    if (h == HAVE_WAIT)
        return 0;
    if (UNLIKELY(p && (p->cls.facts & FACT_DEALLOCATES))) {
        pstmt_unref(c->session.sql->drops);
        c->session.sql->drops = pstmt_ref((struct pstmt *)(uintptr_t)p);
    }
    c->group->stats.binds++;
    if (h == HAVE_CHANGED)
        return refuse_changed(c, f, n, have);
    if (h == HAVE_NO_ROOM || !expect_target(c, PL_BIND, n, m.statement, name))
        return client_no_room(c);
    if (!name[0])
        return client_pass(c, f);
    send_bind_head(&c->w->gather, &m, name);
    const size_t rest = have - m.rest_off;
    gather_ref(&c->w->gather, body + m.rest_off, rest);
    c->forward_left = m.rest_len - (uint32_t)rest;
    return FRAME_HEADER + have;
}

/* Should the batch run again, it finds the name as it was; one that it made itself it makes again. */
static void keep_closed(struct client *c, struct named *n)
{
    struct batch *b = c->batch;
    if (n->batch_no == c->session.batch_no)
        return;
    if (c->session.sql->n_closed == NAMES_CLOSED_MAX) {
        client_retain_end(c);
        return;
    }
    named_ref(n);
    b->closed[b->n_closed++] = n;
    named_ref(n);
    c->session.sql->closed[c->session.sql->n_closed++] = n;
}

/* The server is asked afterwards. It skips what comes behind an error. */
static void forget_closed(struct client *c, const char *name)
{
    if (c->batch->error == BATCH_FINE)
        sqlname_remove(&c->session.server->sqlnames, name);
}

/* The statement stays on the server, for others. */
static size_t close_name(struct client *c, const struct frame *f, struct slice name)
{
    struct named *n = named_find(&c->session.named, name);
    if (!n && (n = named_find(&c->session.made, name)) != NULL) {
        forget_closed(c, n->name);
        const bool ok = session_expect_named(&c->session, PL_CLOSE, n, TAG_CLOSED_MADE);
        named_remove(&c->session.made, n);
        return ok ? client_pass(c, f) : client_no_room(c);
    }
    if (!n && UNLIKELY(c->session.touches & TOUCH_PREPARED)) { /* PREPARE may just have made it */
        char buf[NAMED_LEN_MAX + 1];
        snprintf(buf, sizeof(buf), "%.*s", (int)name.n, name.p);
        forget_closed(c, buf);
        return client_pass_expecting(c, f, PL_CLOSE);
    }
    if (!n)
        return session_expect(&c->session, PL_CLOSE_FAKE, 0, 0) ? f->total : client_no_room(c);
    named_ref(n);
    keep_closed(c, n);
    named_remove(&c->session.named, n);
    return session_expect(&c->session, PL_CLOSE_FAKE, (uint64_t)(uintptr_t)n, TAG_CLOSED)
               ? f->total
               : client_no_room(c);
}

static size_t forward_close(struct client *c, const struct frame *f, const uint8_t *body)
{
    struct msg_target m;
    if (decode_target(body, f->body_len, &m) < 0)
        return refuse_form(c, f, f->body_len);
    if (m.kind == 'P')
        return client_pass_expecting(c, f, PL_CLOSE);
    if (m.name.n > 0)
        return close_name(c, f, m.name);
    pstmt_unref(c->session.unnamed);
    c->session.unnamed = NULL;
    c->session.server->unnamed = 0;
    return session_expect_unnamed(&c->session, PL_CLOSE, NULL, TAG_UNNAMED) ? client_pass(c, f)
                                                                            : client_no_room(c);
}

static size_t forward_describe(struct client *c, const struct frame *f, const uint8_t *body)
{
    struct msg_target m;
    char name[PSTMT_NAME_MAX];
    if (decode_target(body, f->body_len, &m) < 0)
        return refuse_form(c, f, f->body_len);
    if (m.kind == 'P')
        return client_pass_expecting(c, f, PL_DESCRIBE);
    struct named *n = find_name(c, m.name);
    if (!put_names(c, text_of(c, n, m.name)))
        return client_no_room(c);
    const enum have h = n ? session_prepare_named(&c->session, n, f->type, name) : HAVE_IT;
    if (h == HAVE_WAIT)
        return 0;
    if (h == HAVE_CHANGED)
        return refuse_changed(c, f, n, f->body_len);
    if (h == HAVE_NO_ROOM || !expect_target(c, PL_DESCRIBE, n, m.name, name))
        return client_no_room(c);
    if (!name[0])
        return client_pass(c, f);
    struct writer w = gather_writer(&c->w->gather, 64);
    encode_describe(&w, 'S', name);
    gather_wrote(&c->w->gather, &w);
    return f->total;
}

/* DISCARD ALL or DEALLOCATE is under way: what names mean behind it is known when it has been answered. */
static bool names_vanish(struct client *c, uint8_t type)
{
    struct server *s = c->session.server;
    if (LIKELY(!(c->batch->facts & FACT_DROPS_PREPARED) && !c->session.sql->drops) || type == 'E')
        return false;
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

size_t client_extended_forward(struct client *c, const struct frame *f, const uint8_t *body,
                               size_t have)
{
    if (names_vanish(c, f->type))
        return 0;
    switch (f->type) {
    case 'P':
        return forward_parse(c, f, body);
    case 'B':
        return forward_bind(c, f, body, have);
    case 'E':
        c->group->stats.queries++;
        c->batch->asked++;
        return client_pass_expecting(c, f, PL_EXECUTE);
    case 'C':
        return forward_close(c, f, body);
    default:
        return forward_describe(c, f, body);
    }
}
