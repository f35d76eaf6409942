/* In front of a batch that names statements in SQL: what its server lacks of the session's names, and has of others'. */

#include "proxy/core/session/signature.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "expect.h"
#include "prepare.h"
#include "proxy/session/state/session_state.h"
#include "sql_names.h"
#include "names.h"

uint64_t session_made_id(const struct named *n)
{
    return signature_mix(n->stmt->id, n->settings, n->sid);
}

uint64_t session_made_sid(const struct session *ss, const struct named *n)
{
    if (pstmt_literals(n->stmt) & LITERALS_TIME)
        return session_fresh_sid(ss->w);
    return atomic_load_explicit(&ss->w->proxy->ddl, memory_order_relaxed);
}

static uint64_t id_with(const struct named *n, uint64_t analysis)
{
    return signature_mix(n->stmt->id, n->settings, analysis) | 2;
}

static uint64_t parsed_id(const struct named *n)
{
    return id_with(n, pstmt_literals(n->stmt) & LITERALS_TIME ? n->sid : n->sig);
}

bool session_means(const struct session *ss, const struct sqlname *e)
{
    const struct named *made = named_find(&ss->made, slice_of(e->name));
    const struct named *parsed = made ? NULL : named_find(&ss->named, slice_of(e->name));
    return made ? session_made_id(made) == e->id : parsed && parsed_id(parsed) == e->id;
}

bool session_gave(const struct session *ss, const struct sqlname *e)
{
    const struct named *n = named_find(&ss->named, slice_of(e->name));
    return session_means(ss, e) || (n && id_with(n, 0) == e->id);
}

static bool drop_foreign(struct session *ss)
{
    struct sqlname_set *have = &ss->server->sqlnames;
    for (unsigned i = have->n; i > 0; i--) {
        const struct sqlname e = have->e[i - 1];
        if (session_means(ss, &e))
            continue;
        if (named_find(&ss->made, slice_of(e.name)))
            ss->matched = false;
        if (!session_prepare_drop_copy(ss, e.name))
            return false;
    }
    return true;
}

/* Returns true if the server must not be given n. A request that uses the name gets the reason. */
static bool withhold_misread(struct session *ss, struct named *n)
{
    uint8_t msg[ERRRESP_SIZE_MAX];
    if (LIKELY(!session_would_misread(ss, n)))
        return false;
    struct writer w = writer_of(msg, sizeof(msg));
    errresp_write(&w, &session_misread_error);
    session_keep_refusal(ss, n, msg, w.n);
    return true;
}

static bool make(struct session *ss, struct named *n)
{
    if (!sqlname_add(&ss->server->sqlnames, n->name, session_made_id(n)))
        return false;
    named_ref(n);
    return internal_send_with(ss->server, &expect_given,
                              (struct slice){n->stmt->sql, n->stmt->sql_len}, n);
}

static bool make_all(struct session *ss)
{
    struct named *n, *tmp;
    HASH_ITER(hh, ss->made.all, n, tmp)
    if (!sqlname_find(&ss->server->sqlnames, n->name) && !withhold_misread(ss, n) && !make(ss, n))
        return false;
    return true;
}

static bool give(struct session *ss, struct named *n, bool within)
{
    static const struct internal sync = {.form = INTERNAL_SYNC};
    const enum pl_kind kind = within ? PL_PARSE_HIDDEN : PL_PARSE_QUIET;
    if (sqlname_find(&ss->server->sqlnames, n->name) || withhold_misread(ss, n))
        return true;
    return sqlname_add(&ss->server->sqlnames, n->name, parsed_id(n)) &&
           session_expect_named(ss, kind, n, &expect_given.answer) &&
           session_prepare_send(ss, n->stmt, n->name) &&
           (within || internal_send(ss->server, &sync, ""));
}

/* Within a batch, a statement that the server has refused before would fail the client's. */
static bool give_all(struct session *ss, bool within)
{
    struct named *n, *tmp;
    HASH_ITER(hh, ss->named.all, n, tmp)
    if (!(within && n->refusal_n > 0) && !give(ss, n, within))
        return false;
    return true;
}

/* within: behind other messages of a batch, where only such as they are may go. */
static bool put(struct session *ss, bool within)
{
    if (!drop_foreign(ss))
        return false;
    if (!ss->matched && !within) {
        if (ss->group->conf.pool_mode != POOL_SESSION && !make_all(ss))
            return false;
        ss->matched = true;
    }
    if (ss->sql->naming == NAMES_VIEWED && !within && !session_prepare_close_all(ss))
        return false;
    if (ss->sql->naming >= NAMES_ALL)
        return give_all(ss, within);
    struct named *n = ss->sql->name[0] ? named_find(&ss->named, slice_of(ss->sql->name)) : NULL;
    return !n || give(ss, n, within);
}

/* May something fail that is given to the server now? */
static bool gives(const struct session *ss)
{
    if ((!ss->matched && ss->made.all) || ss->sql->naming >= NAMES_ALL)
        return true;
    return ss->sql->name[0] && named_find(&ss->named, slice_of(ss->sql->name));
}

/* What fails must not end the transaction that the client is in. */
static bool put_guarded(struct session *ss)
{
    struct server *s = ss->server;
    if (s->tx != TX_OPEN || !gives(ss))
        return put(ss, false);
    return internal_send(s, &internal_setup, "SAVEPOINT tanist_names") && put(ss, false) &&
           internal_send(s, &internal_setup, "ROLLBACK TO tanist_names; RELEASE tanist_names");
}

/* Behind a failure its server has what it had before the transaction. A Close works there too. */
bool session_send_names(struct session *ss)
{
    if (session_failed(ss))
        return ss->sql->naming != NAMES_VIEWED || session_prepare_close_all(ss);
    return put_guarded(ss);
}

bool session_names_within(struct session *ss)
{
    return ss->sql->naming == NAMES_NONE || put(ss, true);
}
