/* Channels of a session that listens. A shared connection listens for it (listen.h), so its server knows nothing of them. What LISTEN
 * adds there is learned by the session-state query. What else may change or show them needs them on the server first: only the one that an UNLISTEN
 * names, if that is all that the request does, else all of them. */
#include "channels.h"

#include <stdio.h>

#include "proxy/core/session/batch.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "listen.h"
#include "proxy/session/state/session_state.h"

bool session_take_channels(struct session *ss, const struct look_seen *seen)
{
    uint32_t at = 0;
    const char *name;
    const bool asked = (ss->touches | ss->releases | ss->pinned) & TOUCH_LISTEN;
    if (!asked || seen->channels.full)
        return false;
    /* A dedicated backend (home.h) is its own anyhow: there it receives its own notifications before ReadyForQuery, as without tanist. */
    if (ss->lease.home && ss->lease.home == ss->server && !listen_any(ss))
        return false;
    while (look_channel_next(&seen->channels, &at, &name))
        if (!listen_add(ss, name))
            return false;
    const bool kept =
        ss->replayed == REPLAYED_ONE && (seen->channels.len > 0 || ss->batch->error != BATCH_FINE);
    if (ss->replayed && ss->undo < UNDONE_MAYBE && !kept)
        listen_drop_put(ss);
    ss->unlisten = seen->channels.len > 0;
    return true;
}

/* The first COMMIT or ROLLBACK ended it. That of a savepoint did not, but has the same tag: a COMMIT behind it counts. */
void session_on_tag(struct session *ss, const char *tag, size_t n)
{
    if (n == sizeof("COMMIT") && memcmp(tag, "COMMIT", n) == 0) {
        ss->undo = UNDO_NOT;
    } else if (n == sizeof("ROLLBACK") && memcmp(tag, "ROLLBACK", n) == 0) {
        ss->undo = ss->batch->bits & CLASS_TX_SAVEPOINT ? UNDONE_MAYBE : UNDONE;
    }
}

/* -- putting them on the server ------------------------------------------------------------------------------------------ */

/* Begins to read what comes next, if that is a Query and all there. */
static bool read_query(const struct session *ss, struct slice next, struct lexer *lx)
{
    const uint8_t *msg = (const uint8_t *)next.p;
    struct frame f = {0};
    struct slice sql;
    if (frame_next(msg, next.n, FRAME_FRONTEND, &f) != FRAME_OK || f.type != MSG_F_QUERY ||
        f.total > next.n || decode_string(msg + FRAME_HEADER, f.body_len, &sql) < 0)
        return false;
    lex_init(lx, sql, params_syntax(ss->reported));
    return true;
}

/* Is that a Query whose first statement is PREPARE TRANSACTION? */
static bool prepares_first(const struct session *ss, struct slice next)
{
    struct lexer lx;
    if (!read_query(ss, next, &lx))
        return false;
    struct lex_token t = lex_next(&lx);
    if (!lex_is(&t, "prepare"))
        return false;
    t = lex_next(&lx);
    return lex_is(&t, "transaction");
}

static void add_listen(struct strbuf *b, const char *channel)
{
    strbuf_adds(b, "LISTEN ");
    strbuf_add_sql_ident(b, channel);
    strbuf_addc(b, ';');
}

static bool put_all(struct session *ss)
{
    enum { LISTEN_MAX = 2 * NAMED_LEN_MAX + 16 };
    char sql[GATHER_SCRATCH / 8];
    struct strbuf b;
    struct list_node *at = NULL;
    const char *channel;
    strbuf_init(&b, sql, sizeof(sql));
    while ((channel = listen_put_next(ss, &at)) != NULL) {
        add_listen(&b, channel);
        if (sizeof(sql) - b.n > LISTEN_MAX)
            continue;
        if (!internal_send(ss->server, &internal_setup, sql))
            return false;
        strbuf_init(&b, sql, sizeof(sql));
    }
    return b.n == 0 || internal_send(ss->server, &internal_setup, sql);
}

/* The request is one UNLISTEN and nothing else: of a channel, or of all (name is "*"). */
static bool unlistens_only(const struct session *ss, struct slice next, char buf[LEX_NAME_MAX + 1],
                           struct slice *name)
{
    const struct batch *b = ss->batch;
    struct lexer lx;
    if (b->n_statements != 1 || b->bits != CLASS_SESSION || ss->touches ||
        ss->releases != TOUCH_LISTEN)
        return false;
    if (b->stmt)
        lex_init(&lx, (struct slice){b->stmt->sql, b->stmt->sql_len}, params_syntax(ss->reported));
    else if (!read_query(ss, next, &lx))
        return false;
    struct lex_token t = lex_next(&lx);
    if (!lex_is(&t, "unlisten"))
        return false;
    t = lex_next(&lx);
    if (t.kind == LEX_OP && slice_eq(t.text, "*"))
        *name = t.text;
    else if (!lex_name_written(t.text, buf, name))
        return false;
    for (t = lex_next(&lx); t.kind == LEX_SEMI;)
        t = lex_next(&lx);
    return t.kind == LEX_END;
}

/* Of UNLISTEN * one channel is enough: it takes all away or, if it fails, none. */
static bool put_named(struct session *ss, struct slice name)
{
    char sql[2 * LEX_NAME_MAX + 16], channel[LEX_NAME_MAX + 1];
    struct strbuf b;
    const char *first = NULL;
    if (slice_eq(name, "*")) {
        ss->replayed = REPLAYED_ONE;
        struct list_node *at = NULL;
        for (const char *x; (x = listen_put_next(ss, &at)) != NULL;)
            first = x;
    } else if (listen_put(ss, name)) {
        snprintf(channel, sizeof(channel), "%.*s", (int)name.n, name.p);
        first = channel;
    }
    strbuf_init(&b, sql, sizeof(sql));
    if (first)
        add_listen(&b, first);
    return !first || internal_send(ss->server, &internal_setup, sql);
}

/* "ROLLBACK; UNLISTEN *", which resets a session behind a failure: nothing can be put on the server in front of it, and need not. What
 * the server listens to afterwards is new. */
static void replay_after_failure(struct session *ss)
{
    struct list_node *at = NULL;
    if (ss->touches & TOUCH_LISTEN)
        return;
    while (listen_put_next(ss, &at))
        continue;
    ss->replayed = REPLAYED_ONE;
}

/* Does the batch do more with channels than to add some? */
static bool needs_channels(const struct session *ss)
{
    return ((ss->touches | ss->releases) & TOUCH_LISTEN) &&
           (ss->unlistens || (ss->batch->facts & BATCH_FLUSH) ||
            (ss->batch->bits & CLASS_TX_SAVEPOINT));
}

bool session_replay_channels(struct session *ss, struct slice next, bool within)
{
    struct slice name;
    char buf[LEX_NAME_MAX + 1];
    const struct topology *t = worker_topo(ss->w, ss->group->cluster);
    const bool failed = session_failed(ss);
    if (ss->replayed || !listen_any(ss) || !needs_channels(ss) || !t ||
        ss->server->pool->node != t->writer || (failed && ss->batch->n_statements < 2) ||
        (within && !failed && prepares_first(ss, next))) /* not behind a LISTEN */
        return true;
    listen_put_none(ss);
    if (failed) {
        replay_after_failure(ss);
        return true;
    }
    ss->replayed = REPLAYED_ALL;
    ss->undo = within ? UNDO_MAY : UNDO_NOT;
    if (!within && !ss->deferred && unlistens_only(ss, next, buf, &name))
        return put_named(ss, name);
    return put_all(ss);
}

static void on_claimed(struct session *ss)
{
    ss->server->noted_by = ss->serial;
    ss->ops->matched(ss, NULL);
}

bool session_claims(struct session *ss)
{
    struct server *s = ss->server;
    if (LIKELY(ss->subs.count == 0)) {
        s->noted_by = ss->serial;
        return true;
    }
    const struct topology *t = worker_topo(ss->w, ss->group->cluster);
    const bool reads = ss->batch->read && ss->tx == TX_IDLE && !ss->deferred;
    if (reads || s->noted_by == ss->serial || !t || s->pool->node != t->writer || !listen_claim(ss))
        return true;
    ss->synced = on_claimed;
    return false;
}
