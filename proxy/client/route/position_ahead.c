#include "position_ahead.h"

#include "replication/base/bug.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/shared_queue.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/position_query.h"
#include "proxy/pool/server.h"
#include "proxy/session/own_messages.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "equal_settings.h"

static const char SQL[] = "SELECT pg_catalog.pg_last_wal_replay_lsn()," SERVER_LOAD_TIME_SQL
                          " WHERE pg_catalog.pg_is_in_recovery()";

enum { FRAMING_MAX = 512 };

static const struct internal ahead = {
    .form = INTERNAL_MESSAGES,
    .answer = {.ended = setup_on_ended, .error = ANSWER_ERROR_FAILS_SETUP}};

static bool may_be_denied(const struct pool_group *g, usec_t now)
{
    return !g->catalog || (g->catalog->cat.facts & CATALOG_FACT_NO_GATE) ||
           now < g->position_denied_until;
}

/* A replica refuses every query at this level, and a failure of setup costs the connection. */
static bool may_be_serializable(const struct pool_group *g)
{
    return g->role.serializable_until > 0 || role_defaults_isolation(g) == ISOLATION_SERIALIZABLE;
}

/* The statement begins the read's transaction, which sets the value of now(). */
static bool can_precede(const struct client *c)
{
    const struct server *s = c->session.server;
    return pipeline_empty(&s->pl) && s->tx == TX_IDLE && c->session.setup_failures == 0 &&
           c->reads.demand.time == TIME_UNUSED && !may_be_serializable(c->group);
}

/* An unchanged load time then proves that the snapshot has every reload, as a position must. */
static bool snapshot_knows_load_time(const struct client *c)
{
    const struct server *s = c->session.server;
    const struct topo_node *n = worker_node(c->w, c->group->cluster, s->pool->node);
    return n && c->reads.incarnation == n->incarnation && s->own_defaults.load_time_at != 0 &&
           freshness_knows(n, s->own_defaults.load_time_at);
}

/* Since PostgreSQL 18, a Query behind an Execute does not end their transaction (start_xact_command). */
static bool must_commit(const struct client *c)
{
    enum { LAST_MAJOR_WITHOUT = 17 };
    if (c->input.view_n > 0 && c->input.view[0] != MSG_F_QUERY)
        return false;
    const int major = c->session.server->major;
    return major == 0 || major > LAST_MAJOR_WITHOUT;
}

bool position_ahead_send(struct client *c)
{
    struct server *s = c->session.server;
    uint8_t messages[sizeof(SQL) + FRAMING_MAX];
    BUG_ON(!s || c->reads.proof != PROOF_DEFERRED);
    if (!c->on_replica || !equal_settings_need_position(c))
        return true;
    const usec_t now = worker_now();
    if (may_be_denied(c->group, now) || !can_precede(c) || !snapshot_knows_load_time(c))
        return true;
    struct writer w = writer_of(messages, sizeof(messages));
    const bool commits = must_commit(c);
    if (commits)
        own_messages_add(&c->session, &w, SID_BEGIN, "BEGIN", NULL, 0);
    own_messages_add(&c->session, &w, SID_POSITION, SQL, NULL, 0);
    if (commits)
        own_messages_add(&c->session, &w, SID_COMMIT, "COMMIT", NULL, 0);
    BUG_ON(w.bad);
    const struct slice text = {(const char *)messages, w.n};
    const bool is_named = !commits && sstmt_use(&s->prepared, SID_POSITION);
    if (!(is_named ? internal_send_named(s, &ahead, text)
                   : internal_send_with(s, &ahead, text, NULL)))
        return false;
    c->reads.ahead_at = now;
    return true;
}

/* Returns the type of the first whole message that does not just complete a step, or 0.
 * The setup ends with CloseComplete, so the search never reaches the client's answer. */
static uint8_t find_result(const uint8_t *p, size_t n, struct slice *body)
{
    struct frame f = {0};
    for (; frame_next(p, n, FRAME_BACKEND, &f) == FRAME_OK && f.total <= n;
         p += f.total, n -= f.total) {
        *body = (struct slice){(const char *)p + FRAME_HEADER, f.body_len};
        if (f.type != MSG_B_PARSE_COMPLETE && f.type != MSG_B_BIND_COMPLETE &&
            f.type != MSG_B_COMMAND_COMPLETE)
            return f.type;
    }
    return 0;
}

static bool is_denial(struct slice body)
{
    struct msg_error error;
    return decode_error((const uint8_t *)body.p, body.n, &error) == 0 &&
           slice_eq(error.sqlstate, "42501");
}

void position_ahead_take(struct client *c, const uint8_t *p, size_t n)
{
    struct server *s = c->session.server;
    const usec_t asked_at = c->reads.ahead_at;
    struct slice body = {0};
    struct msg_row row;
    BUG_ON(!s || !asked_at);
    c->reads.ahead_at = 0;
    /* The read may have left the connection that had the statement. */
    const uint8_t type = answer_next(s) == &ahead.answer ? find_result(p, n, &body) : 0;
    if (type == MSG_B_ERROR_RESPONSE && is_denial(body))
        c->group->position_denied_until = worker_now() + WORKER_LEARNED_FOR;
    const bool has_row =
        type == MSG_B_DATA_ROW && decode_data_row((const uint8_t *)body.p, body.n, &row) == 0;
    const lsn_t replayed = has_row ? server_defaults_next_lsn(s, &row.values) : 0;
    c->reads.has_equal_settings &= replayed != 0;
    if (replayed == 0 || !server_current(s) || !snapshot_knows_load_time(c))
        return;
    position_query_take(c->w, c->group->cluster, s->pool->node, asked_at, replayed);
    if (c->shared)
        c->shared->replayed = replayed;
}
