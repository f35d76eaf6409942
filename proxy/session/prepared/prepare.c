/* What a server has prepared, and what is prepared there in front of a request that needs it. */
#include "prepare.h"

#include <stdlib.h>
#include <string.h>

#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/encode.h"
#include "proxy/context/worker.h"
#include "expect.h"
#include "proxy/session/state/session_state.h"

enum { COPIED_MAX = 32 * 1024 }; /* bytes of a Parse */

bool session_expect_named(struct session *ss, enum pl_kind kind, struct named *n,
                          const struct answer_ops *ops)
{
    named_ref(n);
    return answer_expect(ss->server, kind, n, ops);
}

bool session_expect_unnamed(struct session *ss, enum pl_kind kind, struct pstmt *p,
                            const struct answer_ops *ops)
{
    return answer_expect(ss->server, kind, p ? pstmt_ref(p) : NULL, ops);
}

static bool send_parse(struct session *ss, const struct pstmt *p, const char *name,
                       const uint8_t *types, uint16_t n_types)
{
    const size_t need = p->sql_len + 64u + 4u * n_types;
    struct gather *g = &ss->w->gather;
    if (need > COPIED_MAX) { /* long: its text goes by reference */
        struct writer w = gather_writer(g, 128);
        encode_header(&w, 'P', (uint32_t)(strlen(name) + 1 + p->sql_len + 1 + 2 + 4u * n_types));
        write_cstr(&w, name);
        gather_wrote(g, &w);
        gather_ref(g, p->sql, p->sql_len + 1);
        w = gather_writer(g, 2);
        write_u16(&w, n_types);
        gather_wrote(g, &w);
        gather_ref(g, types, 4u * n_types);
        return true;
    }
    struct writer w = gather_writer(g, need);
    encode_parse(&w, name, (struct slice){p->sql, p->sql_len}, n_types ? types : NULL, n_types);
    if (w.bad)
        return false;
    gather_wrote(g, &w);
    return true;
}

bool session_prepare_send(struct session *ss, const struct pstmt *p, const char *name)
{
    return send_parse(ss, p, name, pstmt_types(p), p->n_types);
}

bool session_prepare_aside(struct session *ss, struct pstmt *p)
{
    ss->server->unnamed = p->id;
    return session_expect_unnamed(ss, PL_PARSE_HIDDEN, p, &expect_unnamed_ours) &&
           session_prepare_send(ss, p, "");
}

/* PostgreSQL settles the types of parameters once, at the first Parse, whatever becomes of the columns they are compared with. */
static bool send_parse_again(struct session *ss, const struct named *n, const char *name)
{
    return n->takes ? send_parse(ss, n->stmt, name, n->takes + 2, be16(n->takes))
                    : session_prepare_send(ss, n->stmt, name);
}

static bool evict(struct session *ss, size_t max)
{
    char name[PSTMT_NAME_MAX];
    struct sstmt *old;
    while ((old = sstmt_evict(&ss->server->prepared, max)) != NULL) {
        if (!answer_expect(ss->server, PL_CLOSE_HIDDEN, old, &expect_evicted))
            return false;
        sstmt_name(old, name);
        session_prepare_close(ss, name);
    }
    return true;
}

bool session_prepare_close_all(struct session *ss)
{
    return evict(ss, 0);
}

/* A server never has more than max_prepared_statements (but for one that is in use): the oldest is closed in front of the new. */
static bool make_room(struct session *ss)
{
    const int64_t max = ss->group->conf.max_prepared_statements;
    return evict(ss, max > 0 ? (size_t)max : 1);
}

uint64_t session_fresh_sid(struct worker *w)
{
    return UINT64_C(1) << 63 | (uint64_t)w->id << 48 |
           (++w->statements & ((UINT64_C(1) << 48) - 1));
}

bool session_prepare(struct session *ss, struct named *n, enum pl_kind kind,
                     const struct answer_ops *ops)
{
    char name[PSTMT_NAME_MAX];
    n->making = session_fresh_sid(ss->w);
    const struct sstmt *e = make_room(ss) ? sstmt_add(&ss->server->prepared, n->making) : NULL;
    if (!e || !session_expect_named(ss, kind, n, ops))
        return false;
    ss->group->stats.server_parses++;
    sstmt_name(e, name);
    if (!send_parse_again(ss, n, name) ||
        !session_expect_named(ss, PL_DESCRIBE_HIDDEN, n, &expect_described))
        return false;
    struct writer w = gather_writer(&ss->w->gather, 64);
    encode_describe(&w, 'S', name);
    gather_wrote(&ss->w->gather, &w);
    return true;
}

void session_prepare_close(struct session *ss, const char *name)
{
    struct writer w = gather_writer(&ss->w->gather, NAMED_LEN_MAX + 16);
    encode_close(&w, 'S', name);
    gather_wrote(&ss->w->gather, &w);
}

bool session_prepare_drop_copy(struct session *ss, const char *name)
{
    struct named *n = named_loose(slice_of(name));
    if (!n)
        return false;
    sqlname_remove(&ss->server->sqlnames, n->name);
    session_prepare_close(ss, n->name);
    return answer_expect(ss->server, PL_CLOSE_HIDDEN, n, &expect_dropped);
}

bool session_prepare_ours(struct session *ss, uint64_t sid, const char *sql,
                          char name[PSTMT_NAME_MAX])
{
    const struct sstmt *e = sstmt_use(&ss->server->prepared, sid);
    if (LIKELY(e != NULL)) {
        sstmt_name(e, name);
        return true;
    }
    struct named *n = named_loose(slice_of(""));
    e = n && make_room(ss) ? sstmt_add(&ss->server->prepared, sid) : NULL;
    if (!e) {
        free(n);
        return false;
    }
    n->making = sid;
    struct writer w = gather_writer(&ss->w->gather, strlen(sql) + 128);
    sstmt_name(e, name);
    encode_parse(&w, name, slice_of(sql), NULL, 0);
    gather_wrote(&ss->w->gather, &w);
    return answer_expect(ss->server, PL_PARSE_HIDDEN, n, &expect_made);
}

bool session_prepare_run(struct session *ss, uint64_t sid, const char *sql,
                         const struct internal *what)
{
    char name[PSTMT_NAME_MAX];
    BUG_ON(what->form < INTERNAL_BIND);
    return session_prepare_ours(ss, sid, sql, name) && internal_send(ss->server, what, name);
}

uint64_t session_encoding(const struct session *ss)
{
    const char *name = params_get(params_said(ss->reported), "client_encoding");
    return name ? slice_hash(slice_of(name)) : 0;
}

bool session_would_misread(const struct session *ss, const struct named *n)
{
    const unsigned literals = pstmt_literals(n->stmt);
    return ((literals & LITERALS_BACKSLASH) &&
            ((n->stmt->syntax ^ params_syntax(ss->reported)) & LEX_BACKSLASH)) ||
           ((literals & LITERALS_ENCODING) && n->encoding && n->encoding != session_encoding(ss));
}

/* Drivers prepare a statement again when they get this code and routine. */
const struct errresp session_misread_error = {
    .code = ERRRESP_FEATURE_NOT_SUPPORTED,
    .severity = ERRRESP_SEV_ERROR,
    .message = "client_encoding or standard_conforming_strings has changed since the statement "
               "was prepared",
    .hint = "Prepare the statement again.",
    .routine = "RevalidateCachedQuery"};
