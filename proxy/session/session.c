#include "session.h"

#include <stdlib.h>

#include "proxy/core/session/batch.h"
#include "proxy/core/raw_name.h"
#include "proxy/core/session/settings.h"
#include "proxy/core/session/setup_retry.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "advisory_locks.h"
#include "proxy/session/listen/channels.h"
#include "custom_settings.h"
#include "proxy/session/listen/listen.h"
#include "leftovers.h"
#include "login_settings.h"
#include "marks.h"
#include "modules.h"
#include "named_settings.h"
#include "new_code.h"
#include "overwrite.h"
#include "quick_reset.h"
#include "session_private.h"
#include "settings_sql.h"
#include "setup.h"
#include "proxy/session/prepared/sql_names.h"

enum {
    /* These facts of a prepared statement hold for its EXECUTE. */
    FACTS_EXECUTED = FACT_SYNC_COMMIT | FACT_LOCKS | FACT_FOLDS_SESSION | FACT_UNNAMED_SETTING
};

void session_init(struct session *ss, struct worker *w, const struct session_ops *ops)
{
    ss->w = w;
    ss->ops = ops;
    ss->serial = ss->discards.planner = worker_serial(w);
    session_set_status(ss, TX_IDLE);
    list_init(&ss->subs);
}

bool session_begin(struct session *ss)
{
    struct params_ref *base = ss->base, *own;
    struct params p;
    struct err e;
    uint32_t at = 0;
    const char *name, *value;
    params_become(&ss->reported, base->p.n > 0 ? base->told : ss->group->welcome);
    params_copy(&p, &base->p);
    /* What is reported of tanist.* is the role's default, not the parameter's spelling (reports.h).
     * A value beyond ASCII is reported in the client's encoding, and must stay in the server's. */
    while (params_next(&ss->reported->p, &at, &name, &value))
        if (params_get(&p, name) && !settings_has_prefix(slice_of(name)) &&
            slice_is_ascii(slice_of(value)) && params_set(&p, name, value, &e) < 0)
            return false;
    own = pool_params(ss->group, &p);
    if (!own)
        return false;
    if (p.n > 0 && !own->told)
        own->told = params_take(ss->reported);
    params_unref(ss->base);
    params_unref(ss->params);
    ss->base = own;
    ss->params = params_take(own);
    return login_settings_init(ss);
}

bool session_join(struct session *ss, struct pool_group *g, const struct params *startup)
{
    BUG_ON(ss->group != NULL);
    ss->group = g;
    if (!startup)
        return true;
    ss->params = pool_params(g, startup);
    ss->base = params_take(ss->params);
    return ss->params != NULL;
}

bool session_verify(struct session *ss, const struct internal *what)
{
    struct server *s = ss->server;
    char sql[GATHER_SCRATCH / 2];
    struct strbuf b;
    struct bound_values values;
    strbuf_init(&b, sql, sizeof(sql));
    values.n = 0;
    /* The role's default isolation may be one that a replica refuses. */
    strbuf_adds(&b, SETTINGS_SQL_OWN_ISOLATION);
    /* The reset comes first: what a value leaves out, as of DateStyle, must not be another session's. */
    if (!settings_sql_add_difference(ss, params_said(NULL), &b, &values) ||
        !internal_send(s, &internal_query, "RESET role;RESET session_authorization;RESET ALL") ||
        !internal_send_bound(s, what, sql, &values))
        return false;
    params_become(&s->params, ss->params);
    return true;
}

void session_verified(struct session *ss)
{
    struct server *s = ss->server;
    ss->setup_failures = 0;
    params_become(&ss->params->told, s->reports);
    /* The settings are spelled as the server spells them afterwards. */
    if (session_begin(ss))
        params_become(&s->params, ss->params);
    else
        s->close_after = true;
}

bool session_set_params(struct session *ss, const struct params *p)
{
    struct params_ref *changed = pool_params(ss->group, p);
    if (!changed)
        return false;
    params_unref(ss->params);
    ss->params = changed;
    return true;
}

/* -- noticing ------------------------------------------------------------------------------------------------------- */

static bool is_known(const struct session *ss, struct slice name)
{
    char n[128];
    if (!slice_copy(n, sizeof(n), name) || !ss->params)
        return false;
    return params_get(&ss->params->p, n) != NULL;
}

/* SET LOCAL of a custom setting leaves its name behind, empty; that matters once. */
static bool leaves_name(const struct session *ss, const struct classification *k)
{
    for (unsigned i = 0; i < k->n_settings; i++)
        if (memchr(k->settings[i].p, '.', k->settings[i].n) && !is_known(ss, k->settings[i]))
            return true;
    return k->facts & FACT_ALL_SETTINGS;
}

static bool names_tanist_setting(const struct classification *k)
{
    for (unsigned i = 0; i < k->n_settings; i++)
        if (settings_has_prefix(k->settings[i]))
            return true;
    return false;
}

void session_parsed(struct session *ss, const struct classification *k)
{
    struct session_prepared *p = &ss->prepared;
    p->touches |= k->touches & ~(unsigned)TOUCH_EXECUTE;
    p->releases |= k->releases;
    p->facts |= k->facts & (FACT_RESETS | FACT_RESETS_ROLE | FACTS_EXECUTED);
    p->defines |= k->defines;
}

void session_executes(const struct session *ss, struct classification *k)
{
    const struct session_prepared *p = &ss->prepared;
    k->touches |= p->touches | (p->releases & TOUCH_PREPARED);
    k->releases |= p->releases;
    k->facts |= p->facts | (p->touches & (TOUCH_SETTINGS | TOUCH_LOCAL) ? FACT_ALL_SETTINGS : 0U) |
                ((p->touches | p->releases) & TOUCH_PREPARED ? FACT_MORE_PREPARED : 0U);
    k->defines |= p->defines;
}

/* LISTEN, and nothing that could end it or show what there is. */
static bool only_listens(const struct classification *k)
{
    return k->touches == TOUCH_LISTEN && !k->releases && k->bits == CLASS_SESSION;
}

bool session_note_setting(struct session *ss, struct slice name)
{
    if (!ss->names)
        ss->names = calloc(1, sizeof(*ss->names));
    if (ss->names)
        look_name_add(ss->names, name);
    const bool noted = ss->names && !ss->names->full;
    ss->facts |= noted ? 0U : FACT_ALL_SETTINGS;
    return noted;
}

static void note_changes(struct session *ss, const struct classification *k)
{
    unsigned t = k->touches;
    const unsigned all = k->facts & FACT_ALL_SETTINGS;
    ss->releases |= k->releases;
    /* DISCARD SEQUENCES may run on another connection than the session's last write did. */
    if ((k->releases & TOUCH_SEQUENCE) && !(ss->server && session_owns(ss, ss->server)))
        ss->discards.numbers_at = 0;
    ss->unlistens |= ((t | k->releases) & TOUCH_LISTEN) && !only_listens(k);
    if ((t | k->releases) & (TOUCH_PREPARED | TOUCH_EXECUTE | TOUCH_NAMES))
        session_note_names(ss, k);
    if (LIKELY(t == 0))
        return;
    /* An outdated catalog adds TOUCH_SETTINGS even to a SET LOCAL. */
    const bool set_local = (t & TOUCH_LOCAL) && k->bits == CLASS_SESSION && k->n_statements == 1;
    if ((k->facts & FACT_RESETS) && ss->base->p.n > 0)
        ss->refill |= (t & TOUCH_SETTINGS) && !set_local ? REFILL_SESSION : REFILL_LOCAL;
    ss->facts |= k->facts & (FACT_RESETS | FACT_RESETS_ROLE);
    if (t & TOUCH_PREPARED) {
        ss->facts |= t & TOUCH_NAMES ? k->facts & FACT_MORE_PREPARED : 0U;
        ss->prepared.touches |= t & ~(unsigned)(TOUCH_PREPARED | TOUCH_EXECUTE);
        ss->prepared.facts |= k->prepared.n > 0 ? k->facts & FACTS_EXECUTED : 0U;
        ss->prepared.defines |= k->prepared.n > 0 && k->n_statements == 1 ? k->defines : 0;
        ss->ran_prepare |= k->prepared.n > 0 && (k->bits & CLASS_SESSION) && !(t & TOUCH_EXECUTE);
    }
    ss->local_tanist_setting |= (t & TOUCH_LOCAL) && names_tanist_setting(k);
    if ((t & TOUCH_LOCAL) && (leaves_name(ss, k) || all || ss->local_tanist_setting))
        t |= TOUCH_SETTINGS;
    for (unsigned i = 0; i < k->n_settings; i++)
        session_learn_name(ss->group, k->settings[i]);
    ss->asks |= t & (TOUCH_CUSTOM | TOUCH_SETTINGS | TOUCH_LOCAL) ? TOUCH_SETTINGS : 0U;
    if ((t & TOUCH_CUSTOM) && !(t & (TOUCH_SETTINGS | TOUCH_LOCAL)))
        ss->asks |= TOUCH_CUSTOM;
    if (UNLIKELY(t & TOUCH_SEQUENCE)) {
        ss->asks |= TOUCH_SEQUENCE;
        ss->unasked = 0;
    }
    if (t & TOUCH_MODULE)
        modules_note(ss, k->modules);
    t &= ~(unsigned)(TOUCH_EXECUTE | TOUCH_LOCAL | TOUCH_SEQUENCE | TOUCH_NAMES | TOUCH_CUSTOM |
                     TOUCH_MODULE);
    ss->touches |= t;
    if (!(t & TOUCH_SETTINGS))
        return;
    /* Local settings leave only their names behind, which pg_settings does not show. */
    if ((k->touches & TOUCH_SETTINGS) || (k->facts & FACT_RESETS))
        ss->facts |= all;
    else
        ss->unnamed_locals |= all != 0;
    for (unsigned i = 0; i < k->n_settings; i++) {
        const enum look_name kind = look_name_kind(k->settings[i]);
        if (kind != LOOK_NAME_PLAIN) {
            ss->facts |= kind == LOOK_NAME_OTHER ? FACT_ALL_SETTINGS : 0U;
            continue;
        }
        (void)session_note_setting(ss, k->settings[i]);
        if (slice_ieq(k->settings[i], "role"))
            (void)session_note_setting(ss, slice_of("session_authorization"));
    }
}

void session_note_statement(struct session *ss, const struct classification *k, bool runs)
{
    if (UNLIKELY(k->touches | k->releases) && runs)
        note_changes(ss, k);
    if (runs && ss->group) {
        discards_note(ss, k);
        named_settings_note_code(ss, k);
    }
    if (UNLIKELY(ss->made.all != NULL) && k->defines && runs)
        session_defines(ss);
    /* Code that uses prepared statements may be a deferred trigger. */
    if (UNLIKELY(ss->facts & FACT_MORE_PREPARED) && (k->bits & CLASS_TX_COMMIT))
        session_note_any_name(ss);
    /* The session's channels must be on the server before its first savepoint, or a rollback to that takes them away. */
    if (UNLIKELY(ss->subs.count > 0) && (k->bits & CLASS_TX_SAVEPOINT))
        ss->touches |= TOUCH_LISTEN;
    if (k->reason == REASON_UTILITY && ss->group)
        ss->defines |= DEFINES_NUMBERS;
    /* A session that has temporary objects mostly drops one of those. */
    if (!(k->releases & ss->pinned & TOUCH_TEMP))
        ss->defines |= k->defines;
}

void session_note_touches(struct session *ss, unsigned touches)
{
    ss->touches |= touches;
}

void session_note_partial(struct session *ss)
{
    ss->asks |= TOUCH_SETTINGS | ASKS_UNSEEN;
}

void session_unnote(struct session *ss, unsigned touches)
{
    ss->touches = touches;
}

void session_noticed_nothing(struct session *ss)
{
    ss->touches = ss->releases = ss->facts = ss->asks = 0;
    ss->refill = REFILL_NOTHING;
    ss->replayed = REPLAYED_NOT;
    ss->undo = UNDO_NOT;
    ss->unlistens = ss->local_tanist_setting = ss->unnamed_locals = ss->ran_prepare = false;
    if (UNLIKELY(ss->names != NULL)) {
        free(ss->names);
        ss->names = NULL;
    }
    if (UNLIKELY(ss->resets != NULL)) {
        free(ss->resets);
        ss->resets = NULL;
    }
    if (UNLIKELY(ss->modules != NULL)) {
        free(ss->modules);
        ss->modules = NULL;
    }
}

bool session_is_bound(const struct session *ss)
{
    return (ss->pinned & ~(unsigned)TOUCH_SEQUENCE) != 0;
}

void session_forget(struct session *ss)
{
    session_settle_unnamed(ss);
    /* A lent read changes nothing, and what was noticed belongs to its transaction. */
    if (ss->loan)
        return;
    session_noticed_nothing(ss);
    new_code_forget(ss);
    /* Numbers that an earlier connection still has may not be the latest. */
    if (ss->tx_wrote || (ss->discards.uses & DISCARD_SEQUENCES))
        ss->discards.numbers_at = 0;
    ss->tx_wrote = false;
    ss->pinned &= ~(unsigned)TOUCH_SEQUENCE;
    ss->pin = look_pin(ss->pinned);
    ss->reads_state = false;
    ss->unlisten = ss->listen_answered = false;
    listen_sync_end(ss);
}

bool session_must_query(const struct session *ss, uint8_t status)
{
    if (UNLIKELY(ss->sets != NULL) && ss->sets->query != EARLY_UNSENT)
        return true;
    if (UNLIKELY(ss->refill) && session_refills(ss, status))
        return true;
    if (UNLIKELY(ss->batch->facts & FACT_LOCKS) && advisory_locks_changed(ss, status))
        return true;
    return status == TX_IDLE &&
           UNLIKELY(ss->touches || (ss->releases & ss->pinned) || ss->subs.count > 0) &&
           ss->group->conf.pool_mode != POOL_SESSION;
}

void session_free(struct session *ss)
{
    session_noticed_nothing(ss);
    listen_sync_end(ss);
    listen_drop(ss);
    new_code_free(ss);
    free(ss->sets);
    ss->sets = NULL;
    free(ss->keepalive_sets);
    ss->keepalive_sets = NULL;
    marks_free(ss);
    named_clear(&ss->named);
    named_clear(&ss->made);
    session_set_unnamed(ss, NULL);
    params_unref(ss->params);
    params_unref(ss->reported);
    params_become(&ss->reported_before, NULL);
    params_unref(ss->base);
    params_unref(ss->login_settings);
    params_become(&ss->defaults.record, NULL);
    ss->params = ss->reported = ss->base = ss->login_settings = NULL;
}

/* -- sequences -------------------------------------------------------------------------------------------------------- */

bool session_owns(const struct session *ss, const struct server *s)
{
    return s->numbers.written_by == ss->serial && ss->discards.numbers_at == s->id;
}

/* A number cannot be copied to another backend. Once a session asks for that of an earlier
 * transaction, the writers of its pool keep their connections. */
static void claim_sequences(struct session *ss)
{
    struct server *s = ss->server;
    ss->group->uses_sequences = true;
    atomic_store_explicit(&s->pool->limit->sequences, true, memory_order_relaxed);
    if (session_owns(ss, s))
        session_set_pins(ss, ss->pinned | TOUCH_SEQUENCE);
}

bool session_precede(struct session *ss, struct slice next)
{
    if (UNLIKELY(ss->asks & TOUCH_SEQUENCE) && !ss->tx_wrote && ss->pin == PIN_NONE &&
        !session_owns(ss, ss->server) && !session_failed(ss))
        claim_sequences(ss);
    if (!discards_precede(ss, next.p[0] == MSG_F_QUERY || next.p[0] == MSG_F_FUNCTION_CALL))
        return false;
    if (UNLIKELY(ss->asks & TOUCH_MODULE) && !modules_load(ss))
        return false;
    if (UNLIKELY(ss->subs.count > 0) && !session_replay_channels(ss, next, ss->tx != TX_IDLE))
        return false;
    return LIKELY(!ss->sql->naming) || session_send_names(ss);
}

void session_wrote(struct session *ss)
{
    numbers_add(&ss->server->numbers, ss->serial, session_owns(ss, ss->server));
    ss->discards.numbers_at = ss->server->id;
    ss->wrote = true;
    if (UNLIKELY(ss->lease.reservation.drawn))
        reservation_begin(&ss->lease);
    if (LIKELY(!ss->group->uses_sequences) || ss->group->conf.pool_mode == POOL_SESSION)
        return;
    if (ss->unasked < NUMBER_UNASKED_MAX)
        ss->unasked++;
    session_set_pins(ss, ss->pinned | TOUCH_SEQUENCE);
}

bool session_lends(const struct session *ss, usec_t rested)
{
    return ss->pinned == TOUCH_SEQUENCE && ss->tx == TX_IDLE && !session_awaits(ss) &&
           pipeline_empty(&ss->server->pl) &&
           (ss->unasked == 0 || ss->unasked == NUMBER_UNASKED_MAX ||
            rested >= NUMBER_ASKED_WITHIN_MS * USEC_PER_MS);
}

/* -- applying ------------------------------------------------------------------------------------------------------- */

/* What PREPARE has made is there when a transaction begins, and nothing of others: nobody can mend that behind a failure. Nor behind a
 * Flush, where more of the batch comes that nobody has looked at. */
static bool needs_names(const struct session *ss)
{
    return UNLIKELY(ss->sql->naming) ||
           (UNLIKELY(ss->made.all != NULL || ss->server->sqlnames.n > 0) &&
            (session_begins_block(ss) || (ss->batch->facts & BATCH_FLUSH)));
}

/* RESET, DISCARD ALL, SET ROLE: the way out for a session that no server can take over as it is. */
static bool gives_up(const struct session *ss)
{
    uint16_t at = 0;
    const char *n;
    bool role = ss->facts & FACT_ALL_SETTINGS;
    while (ss->names && look_name_next(ss->names, &at, &n))
        role |= strcmp(n, "role") == 0;
    return role && ss->batch->bits == CLASS_SESSION && ss->params != ss->base;
}

static void on_applied(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    ss->has_refused_settings = refused != NULL;
    /* The right to set_config() may have been revoked since the login. */
    s->close_after |= refused && strcmp(refused->sqlstate, "42501") == 0;
    if (!refused) {
        params_become(&s->params, ss->params);
    } else if (gives_up(ss) && !setup_interrupted(slice_of(refused->sqlstate)) &&
               !setup_may_retry(ss, slice_of(refused->sqlstate), false)) {
        params_become(&ss->params, ss->base);
        refused = NULL;
    }
    /* A query is all or nothing, so a server that refuses is what it was; the session cannot be had there, a dropped role say. */
    ss->ops->matched(ss, refused);
}

static void on_applied_afresh(struct server *s, const struct err *refused)
{
    if (!refused)
        session_forgets(s, session_of(s->lease));
    on_applied(s, refused);
}

static const struct internal apply = {INTERNAL_STATEMENTS, .at_once = true,
                                      .answer.then = on_applied};
static const struct internal apply_afresh = {INTERNAL_STATEMENTS, .at_once = true,
                                             .answer.then = on_applied_afresh};

/* Code can change the session user that RESET leads to (set_session_auth). This statement fails then,
 * and with `afresh` also if others have left state. */
static void add_checks(const struct session *ss, bool afresh, struct strbuf *sql)
{
    char user[RAW_NAME_HEX_ROOM];
    raw_name_encode(ss->group->user, user);
    strbuf_addf(sql,
                "SELECT CASE WHEN %s OPERATOR(pg_catalog.<>) '%s' THEN "
                "'\"tanist: RESET did not restore the session user\"'::pg_catalog.text"
                "::pg_catalog.regclass END",
                RAW_NAME_SQL("session_user"), user);
    if (afresh)
        leftovers_add_checks(ss, sql);
    strbuf_addc(sql, ';');
}

/* Adds the statements that give the server the session's settings. afresh: it forgets first whatever others have set there. */
static bool add_settings(struct session *ss, bool afresh, struct strbuf *sql,
                         struct bound_values *values)
{
    static const struct params nothing;
    const struct params *have = params_said(ss->server->params);
    /* RESET leads to the role of the login, which may lack the right to the other settings. */
    const bool has_login_role = params_get(params_said(ss->server->login_settings), "role") != NULL;
    if (afresh || has_login_role) {
        strbuf_adds(sql, session_reset_sql(ss->server));
        strbuf_adds(sql, has_login_role ? "SET ROLE NONE;" : "");
        if (ss->server->unsure || code_runs_are_foreign(&ss->server->runs, ss->serial) ||
            group_catalog_lacks_code(ss->group) || ss->group->conf.server_reset_query_always)
            add_checks(ss, afresh, sql);
        have = &nothing;
    }
    return settings_sql_add_difference(ss, have, sql, values);
}

static NOINLINE enum session_sent send_difference(struct session *ss, struct slice next,
                                                  bool afresh)
{
    struct server *s = ss->server;
    const struct params *have = params_said(s->params), *want = &ss->params->p;
    bool differs = afresh || !params_equal(have, want);
    char sql[GATHER_SCRATCH / 2];
    struct strbuf b;
    struct bound_values values;
    strbuf_init(&b, sql, sizeof(sql));
    values.n = 0;

    if (differs && s->set_config != SET_CONFIG_DENIED && overwrite_suffices(ss) &&
        (!afresh || session_skips_reset(ss))) {
        if (!overwrite_send(ss))
            return SESSION_FAILED;
        differs = afresh = false;
    }
    const enum quick_reset reset =
        afresh && session_keeps_user(s) ? quick_reset_send(ss) : QUICK_RESET_UNFIT;
    if (reset == QUICK_RESET_NO_MEMORY)
        return SESSION_FAILED;
    if (reset == QUICK_RESET_SENT) {
        session_forgets(s, ss);
        differs = afresh = false;
    }
    /* Names beyond ASCII cannot be reset one by one: their encoding may be reset before them. */
    afresh |= differs && !params_plain_ascii(have);
    /* A connection survives a refusal that a Sync follows, so settings that may be refused go that way. */
    const bool awaited = differs && (params_fragile(want) || ss->setup_failures > 0);
    if (differs && !add_settings(ss, afresh, &b, &values))
        return SESSION_FAILED;
    if (awaited)
        return internal_send_bound(s, afresh ? &apply_afresh : &apply, sql, &values)
                   ? SESSION_WAIT
                   : SESSION_FAILED;

    discards_add_setup(ss, discards_at_link(ss), &b);
    if (UNLIKELY(ss->asks & TOUCH_SEQUENCE))
        claim_sequences(ss);
    if (UNLIKELY(ss->asks & TOUCH_MODULE))
        modules_add_load(ss, &b);
    if (b.truncated || (b.n > 0 && !internal_send_bound(s, &setup_committed, sql, &values)))
        return SESSION_FAILED;
    if (afresh)
        session_forgets(s, ss);
    params_become(&s->params, ss->params);
    if (needs_names(ss) && !session_send_names(ss))
        return SESSION_FAILED;
    return session_replay_channels(ss, next, false) ? SESSION_SENT : SESSION_FAILED;
}

enum session_sent session_send(struct session *ss, struct slice next)
{
    const bool afresh = session_takes_over(ss);
    if (LIKELY(ss->server->params == ss->params && !afresh &&
               !(ss->asks & (TOUCH_SEQUENCE | TOUCH_MODULE)) && ss->subs.count == 0 &&
               !needs_names(ss) && !discards_at_link(ss)))
        return SESSION_SENT;
    return send_difference(ss, next, afresh);
}
