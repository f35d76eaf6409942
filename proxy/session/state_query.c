/* Looking at what a session has in its server, and what follows from it. */
#include "session.h"

#include "replication/base/log.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/session/resets.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/context/worker.h"
#include "advisory_locks.h"
#include "proxy/session/listen/channels.h"
#include "proxy/session/listen/listen.h"
#include "marks.h"
#include "modules.h"
#include "named_settings.h"
#include "placeholders.h"
#include "session_private.h"
#include "settings_sql.h"
#include "proxy/session/prepared/sql_names.h"
#include "temp_buffers.h"

enum { CHANNELS_ROOM = 4096 }; /* bytes for new ones */
enum { CANCELLED_MAX = 3 };    /* then the session keeps its server */

static void on_row(struct server *s, const uint8_t *body, size_t n);
static void on_state_read(struct server *s, const struct err *refused);
static void on_restored(struct server *s, const struct err *refused);
static void on_synced(struct session *ss);

static const struct internal state_query = {.at_once = true,
                                            .answer = {.row = on_row, .then = on_state_read}};
static const struct internal restore_query = {INTERNAL_STATEMENTS, .at_once = true,
                                              .answer.then = on_restored};
static const struct internal refill_query = {.at_once = true, .answer.then = on_restored};

enum { SESSION_OBJECTS = TOUCH_TEMP | TOUCH_LOCKS | TOUCH_CURSORS | TOUCH_LISTEN | TOUCH_PREPARED };

/* A session user that code has set may be irrevocable (set_session_auth), and would not be so on another connection. */
static bool code_changed_user(const struct session *ss, const struct look_seen *seen)
{
    static const char name[] = "session_authorization";
    const char *before = params_get(&ss->params->p, name), *now = params_get(&seen->settings, name);
    return now && (!before || strcmp(before, now) != 0) && !look_names_have(ss->names, name);
}

static bool must_restore_role(const struct session *ss)
{
    return (ss->facts & FACT_RESETS_ROLE) &&
           !params_get(params_said(ss->server->login_settings), "role");
}

static struct look_ask wanted_state(struct session *ss)
{
    const bool all = ss->code.reads_settings ||
                     ((ss->touches & TOUCH_SETTINGS) &&
                      ((ss->facts & FACT_ALL_SETTINGS) || session_spells_anew(ss) ||
                       session_may_borrow_right(ss) || (ss->pinned & LOOK_PRIVILEGE)));
    return (struct look_ask){
        .objects =
            ((ss->touches | ss->releases | ss->pinned) & SESSION_OBJECTS) | (all ? LOOK_ROLE : 0U),
        .all = all,
        .names = ss->touches & TOUCH_SETTINGS ? ss->names : NULL,
        .custom = &ss->group->custom,
        .base = ss->refill ? named_settings_resettable(ss) : &ss->base->p,
        .reset = ss->refill != REFILL_NOTHING,
        .reset_role = must_restore_role(ss),
        .known = &ss->params->p,
        .has_grants = all && reports_has_setting_flags(ss->server),
    };
}

/* A replica would refuse a query at a default isolation of SERIALIZABLE, and the session would be pinned there. */
static const char OWN_ISOLATION[] = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;";

/* Returns true if a query that is sent now begins a transaction on a replica. */
static bool begins_on_replica(const struct server *s)
{
    return s->tx == TX_IDLE && s->fresh_at != USEC_NEVER;
}

/* Returns true if the values were read in another encoding than the one that is to be restored. */
static bool would_misspell(const struct session *ss)
{
    const char *wanted = params_get(&ss->params->p, "client_encoding");
    const char *used = params_get(params_said(ss->server->reports), "client_encoding");
    return wanted && used && strcmp(wanted, used) != 0 &&
           !params_plain_ascii(params_said(ss->server->params));
}

/* A RESET took away what the client asked for at its start: it is set again, and reported to the client. */
static bool restore(struct session *ss)
{
    struct server *s = ss->server;
    char sql[GATHER_SCRATCH / 3];
    struct strbuf b;
    struct bound_values values;
    strbuf_init(&b, sql, sizeof(sql));
    values.n = 0;
    const struct params *have = params_said(s->params);
    const bool listens = ss->unlisten && !(ss->pinned & TOUCH_LISTEN);
    ss->unlisten = false;
    if (!listens && (s->params == ss->params || params_equal(have, &ss->params->p)))
        return false;
    if (begins_on_replica(s))
        strbuf_adds(&b, SETTINGS_SQL_OWN_ISOLATION);
    if (listens)
        strbuf_adds(&b, "UNLISTEN *;");
    if (would_misspell(ss))
        session_set_pins(ss, ss->pinned | LOOK_STATE);
    if (!settings_sql_add_difference(ss, have, &b, &values) ||
        !internal_send_bound(ss->server, &restore_query, sql, &values)) {
        session_set_pins(ss, ss->pinned | LOOK_STATE);
        return false;
    }
    return true;
}

void session_finish(struct session *ss)
{
    if (listen_any(ss) && listen_sync(ss))
        ss->synced = on_synced;
    else if (!restore(ss))
        session_over(ss);
}

unsigned session_unread_changes(const struct session *ss)
{
    const unsigned ends = ss->pinned | (listen_any(ss) ? TOUCH_LISTEN : 0);
    return ss->touches | (ss->releases & ends);
}

static void refill(struct session *ss, const struct params *base)
{
    char sql[GATHER_SCRATCH / 3];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    if (begins_on_replica(ss->server))
        strbuf_adds(&b, OWN_ISOLATION);
    const size_t empty = b.n;
    const bool fits = settings_sql_add_refill(ss, base, must_restore_role(ss), &b);
    if (fits && b.n == empty) {
        on_restored(ss->server, NULL);
        return;
    }
    if (fits && internal_send(ss->server, &refill_query, sql))
        return;
    session_set_pins(ss, ss->pinned | LOOK_STATE);
    session_over(ss);
}

static bool discarded_all(const struct session *ss)
{
    const struct batch *b = ss->batch;
    return (b->facts & FACT_DISCARDS_ALL) && b->n_statements == 1 && b->completed == 1;
}

/* sql stays empty if there is nothing to ask. */
static bool add_state_sql(const struct session *ss, const struct look_ask *ask, bool isolated,
                          struct strbuf *sql)
{
    if (isolated)
        strbuf_adds(sql, OWN_ISOLATION);
    const size_t empty = sql->n;
    if (look_sql(ask, sql) && ask->names)
        modules_add_unset(ss, ask->names, sql);
    if (sql->n == empty && !sql->truncated)
        strbuf_reset(sql);
    return !sql->truncated;
}

static void query_state(struct session *ss)
{
    struct server *s = ss->server;
    char sql[GATHER_SCRATCH / 3];
    struct strbuf b;
    struct look_ask ask = wanted_state(ss);
    unsigned sticky = (ss->pinned | ss->touches) & SESSION_STICKY;
    if (UNLIKELY(ss->pinned & TOUCH_LISTEN) && !ss->unlistens && ss->lease.home == s) {
        ask.objects &= ~(unsigned)TOUCH_LISTEN; /* A dedicated backend keeps its channels. */
        sticky |= TOUCH_LISTEN;
    }
    if (!ask.all)
        sticky |= ss->pinned & LOOK_PRIVILEGE;
    if (!discarded_all(ss))
        sticky |= (ss->pinned | ss->touches) & LOOK_SETTING;
    if (UNLIKELY((ss->facts & FACT_ALL_SETTINGS) || (ss->touches & LOOK_SETTING)))
        session_composes(s);
    if (ss->unnamed_locals)
        session_composes_locals(s);
    if (UNLIKELY(s->tx != TX_IDLE) && advisory_locks_settle(ss))
        return;
    if (ss->refill && session_refills(ss, s->tx)) {
        refill(ss, ask.base);
        return;
    }
    if (!session_unread_changes(ss) && !ss->code.reads_settings) {
        session_finish(ss);
        return;
    }
    if ((ss->pinned & TOUCH_SEQUENCE) && !(ss->releases & TOUCH_SEQUENCE))
        sticky |= TOUCH_SEQUENCE;
    strbuf_init(&b, sql, sizeof(sql));
    BUG_ON(s->look != NULL);
    ss->reads_state = true;
    temp_buffers_note(ss);
    const size_t room = CHANNELS_ROOM + ss->subs.count * (NAMED_LEN_MAX + 1);
    const bool isolated = batch_sets_anywhere(ss->batch) || begins_on_replica(s);
    s->look = add_state_sql(ss, &ask, isolated, &b) ? malloc(sizeof(*s->look) + room) : NULL;
    if (!s->look || (b.n && !internal_send(s, &state_query, sql))) {
        free(s->look);
        s->look = NULL;
        session_set_pins(ss, sticky | LOOK_STATE);
        session_noticed_nothing(ss);
        session_over(ss);
        return;
    }
    session_begin_names(ss);
    look_begin(s->look, &ask, s->params ? &s->params->p : NULL);
    s->look->channels =
        (struct look_channels){.cap = (uint32_t)room, .text = (char *)(s->look + 1)};
    s->look->found = sticky;
    if (b.n == 0)
        on_state_read(s, NULL);
}

/* A batch that fails is undone, except that the names of its custom settings stay behind. */
static void on_early_row(struct server *s, const uint8_t *body, size_t n)
{
    struct session *ss = session_of(s->lease);
    const bool succeeded = ss->batch->error == BATCH_FINE;
    struct slice name, value;
    if (!look_read_row(s->look, body, n, &name, &value))
        return;
    if (slice_eq(name, PLACEHOLDER_ROW))
        ss->sets->is_placeholder = succeeded;
    else if (succeeded || (value.n == 0 && look_name_is_custom(name)))
        look_row(s->look, name, value, ss->group->user);
}

static void on_early_ended(struct server *s, const struct pl_entry *e)
{
    /* The answer to the client's Parse was recorded after this Query had been sent. */
    server_forget_unnamed(s);
    if (e->fate != PL_SKIPPED)
        session_of(s->lease)->sets->query = e->fate == PL_DONE ? EARLY_ANSWERED : EARLY_FAILED;
}

/* The usual query follows if this one has failed, or a SET was bound but not executed. */
static void on_early_read(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    struct batch_sets *sets = ss->sets;
    const bool valid =
        !refused && sets->query == EARLY_ANSWERED &&
        (ss->batch->error != BATCH_FINE || ss->batch->completed == ss->batch->n_sets);
    sets->query = EARLY_UNSENT;
    if (!valid) {
        free(s->look);
        s->look = NULL;
        query_state(ss);
        return;
    }
    if (sets->is_placeholder)
        placeholders_learn(s, sets->names.text, sets->form);
    s->look->found |= ss->pinned;
    on_state_read(s, NULL);
}

/* Updates the session's settings after successful resets, without a query: the reset names are
 * simply removed. adopt() restores those that are start-up parameters. */
static void adopt_resets(struct session *ss)
{
    struct server *s = ss->server;
    const struct batch *b = ss->batch;
    BUG_ON(s->look != NULL);
    ss->sets->query = EARLY_UNSENT;
    if (b->error == BATCH_FINE && b->completed == b->n_sets)
        s->look = malloc(sizeof(*s->look));
    if (!s->look) {
        query_state(ss);
        return;
    }
    look_begin(s->look, &(struct look_ask){.base = &ss->base->p}, params_said(s->params));
    uint16_t at = 0;
    for (const char *name; look_name_next(&ss->sets->names, &at, &name);)
        params_remove(&s->look->settings, name);
    s->look->found = ss->pinned;
    on_state_read(s, NULL);
}

void session_query_early(struct session *ss)
{
    static const struct internal early = {.answer = {.row = on_early_row, .ended = on_early_ended}};
    struct server *s = ss->server;
    char sql[GATHER_SCRATCH / 3];
    struct strbuf b;
    BUG_ON(!batch_only_sets(ss->batch) || s->look);
    if (!session_only_sets(ss))
        return;
    if (ss->sets->n_resets > 0) {
        ss->sets->query = EARLY_NEEDLESS;
        return;
    }
    const struct look_ask ask = {.names = &ss->sets->names, .base = &ss->base->p};
    strbuf_init(&b, sql, sizeof(sql));
    if (add_state_sql(ss, &ask, batch_sets_anywhere(ss->batch), &b) && ss->sets->may_learn)
        placeholders_add_check(s, ss->sets->names.text, ss->sets->form, &b);
    struct look_seen *seen = b.truncated ? NULL : malloc(sizeof(*seen));
    if (!seen || !internal_send(s, &early, sql)) {
        free(seen);
        return;
    }
    look_begin(seen, &ask, params_said(s->params));
    s->look = seen;
    ss->sets->query = EARLY_SENT;
}

void session_query_state(struct session *ss)
{
    static const struct answer_ops awaited = {
        .row = on_early_row, .ended = on_early_ended, .then = on_early_read};
    if (!ss->sets || ss->sets->query == EARLY_UNSENT) {
        query_state(ss);
        return;
    }
    ss->reads_state = true;
    if (ss->sets->query == EARLY_SENT)
        answer_await(ss->server, &awaited);
    else if (ss->sets->query == EARLY_NEEDLESS)
        adopt_resets(ss);
    else
        on_early_read(ss->server, NULL);
}

static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    struct slice name, value, statement, setting;
    if (!look_read_row(s->look, body, n, &name, &value))
        return;
    struct session *ss = session_of(s->lease);
    if (slice_eq(name, "?none")) { /* nothing is there that Parse made: a function may drop that */
        if (s->prepared.lru.count > 0)
            session_drop_names(ss);
        return;
    }
    if (look_named(name, LOOK_EMPTY, &setting)) {
        marks_see_name(ss, setting);
        return;
    }
    if (look_named(name, LOOK_STATEMENT, &statement)) {
        session_see_name(ss, statement, value);
        return;
    }
    look_row(s->look, name, value, s->pool->group->user);
}

/* The answer becomes the tracked state of the server and the settings of the session. */
static bool adopt(struct session *ss, struct look_seen *seen)
{
    struct pool_group *g = ss->group;
    struct server *s = ss->server;
    struct params_ref *tracked = pool_params(g, &seen->settings);
    ss->ops->review_settings(ss, &seen->settings);
    look_restore_base(seen, &ss->base->p);
    struct params_ref *want = tracked ? pool_params(g, &seen->settings) : NULL;
    if (!want) {
        params_unref(tracked);
        return false;
    }
    params_unref(s->params);
    s->params = tracked;
    params_unref(ss->params);
    ss->params = want;
    ss->floor.async_commit = want->unflushed;
    ss->floor.dirty_async |= ss->floor.async_commit; /* so had what has just ended, perhaps */
    return true;
}

static void on_marker_sent(struct server *s, const struct err *)
{
    struct session *ss = session_of(s->lease);
    if (listen_sync(ss))
        ss->synced = on_synced;
    else
        on_synced(ss);
}

/* All earlier notifications have arrived. The shared connection takes the new channels if it can. */
static void on_synced(struct session *ss)
{
    static const struct internal marker = {.at_once = true, .answer.then = on_marker_sent};
    if (listen_send_marker(ss, &marker))
        return;
    if (listen_end_marker(ss) && listen_ready(ss)) {
        listen_live(ss);
        ss->listen_answered = false;
    } else { /* the session listens to the new ones by itself, then */
        listen_drop_new(ss);
        session_set_pins(ss, ss->pinned | TOUCH_LISTEN);
    }
    if (!restore(ss))
        session_over(ss);
}

/* A cancel that was meant for what the client had run has hit our query. (Or a statement_timeout that is too short for it.) */
static bool was_cancelled(struct session *ss, const struct err *refused)
{
    if (!refused || strcmp(refused->sqlstate, "57014") != 0 || ss->cancelled == CANCELLED_MAX)
        return false;
    ss->cancelled++;
    return true;
}

static void on_state_read(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    struct look_seen *seen = s->look;
    s->look = NULL;
    if (UNLIKELY(was_cancelled(ss, refused))) {
        free(seen);
        session_query_state(ss);
        return;
    }
    unsigned found = seen->found;
    if ((ss->touches | ss->releases | ss->pinned) & TOUCH_PREPARED) {
        const bool ok = !refused && !(found & (LOOK_STATE | TOUCH_PREPARED));
        session_adopt_names(ss, ok);
        found |= ok ? 0U : TOUCH_PREPARED;
    }
    ss->listen_answered = listen_is_on_backend(ss);
    if (!refused && session_take_channels(ss, seen))
        found &= ~(unsigned)TOUCH_LISTEN;
    if (!refused && code_changed_user(ss, seen))
        found |= LOOK_ROLE;
    if (refused || !adopt(ss, seen))
        found |= LOOK_STATE;
    if (refused)
        log_debug("session.unknown", "the state of client %llu cannot be read: %s",
                  (unsigned long long)ss->serial, refused->text);
    if (!ss->made.all && !ss->named.all && !(found & TOUCH_PREPARED))
        ss->prepared = (struct session_prepared){0};
    /* What PREPARE made before a change of the catalog, or over temporary objects that are gone, is made nowhere else. */
    if (ss->made.all && ((ss->defines & ~(unsigned)DEFINES_NUMBERS) ||
                         (ss->pinned & (TOUCH_TEMP | TOUCH_PREPARED))))
        found |= TOUCH_PREPARED;
    free(seen);
    session_set_pins(ss, found);
    session_noticed_nothing(ss);
    if (!temp_buffers_query_size(ss))
        session_finish(ss);
}

static void on_restored(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    if (refused) {
        session_set_pins(ss, ss->pinned | LOOK_STATE);
    } else if (!ss->refill) {
        params_become(&s->params, ss->params);
    }
    ss->refill = REFILL_NOTHING;
    if (ss->resets)
        resets_forget(ss->resets);
    ss->facts &= ~(unsigned)FACT_RESETS_ROLE;
    session_over(ss);
}
