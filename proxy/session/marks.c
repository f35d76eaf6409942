#include "marks.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/declared_types.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/last_writes.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "marks_private.h"
#include "session_private.h"

/* -- the session's side ------------------------------------------------------------------------ */

static struct session_marks describe(const struct session *ss)
{
    struct session_marks m = {.serial = ss->serial, .names = ss->marks.names};
    if (LIKELY(!marks_types_of(ss)))
        return m;
    m.compiles = marks_batch_compiles(ss);
    const bool open_ended = session_may_change_backend(ss);
    const bool may_change_path =
        open_ended && (ss->group->changes_paths_late || ss->group->conf.pool_mode == POOL_SESSION);
    m.may_compile = m.compiles || open_ended;
    m.path = m.may_compile && !may_change_path ? marks_path_key(ss) : MARK_PATH_UNKNOWN;
    m.may_hide_types = open_ended && ss->group->hides_types_late;
    return m;
}

static bool wants_number_of(const struct session *ss, const struct server *s)
{
    return (ss->asks & TOUCH_SEQUENCE) && !ss->touches && session_owns(ss, s);
}

/* A migration that the catalog lacks may have made a function, a view or a policy ask for a name. */
static bool may_ask_unseen(const struct session *ss)
{
    const unsigned facts = ss->batch->footprint.facts;
    return (facts & FOOTPRINT_USER_CODE) ||
           ((facts & FOOTPRINT_SEES_DATA) && !group_catalog_is_vouched(ss->group));
}

/* The session-state query notices names too, if it asks for all settings. */
static bool may_notice(const struct session *ss, const struct server *s)
{
    return ss->marks.batch.asks || (ss->asks & TOUCH_CUSTOM) ||
           ((session_may_change_backend(ss) || may_ask_unseen(ss)) && !wants_number_of(ss, s)) ||
           (ss->loan && (ss->batch->facts & FACT_ALL_SETTINGS));
}

/* -- choosing a backend ------------------------------------------------------------------------ */

static bool is_foreign(const struct session *ss, const struct server *s,
                       const struct session_marks *m)
{
    return (marks_are_foreign(&s->marks, m) || marks_has_unlisted_names(ss, s)) &&
           (m->compiles || may_notice(ss, s));
}

/* A session's first transaction is likely to make the same settings as those before it. If it took a
 * backend without marks, the sessions that make none would have to log in again. */
enum marks_fit marks_fit(const struct session *ss, const struct server *s, bool may_try)
{
    const struct session_marks m = describe(ss);
    if (UNLIKELY(is_foreign(ss, s, &m)))
        return may_try ? MARKS_FIT : MARKS_UNFIT;
    const bool keeps_unmarked = may_try && s->marks.names.n == 0 && ss->group->custom.len > 0;
    return keeps_unmarked || marks_would_grow(&s->marks, &m) ? MARKS_SECOND_CHOICE : MARKS_FIT;
}

bool marks_end_try(struct session *ss)
{
    BUG_ON(!ss->server || !ss->marks.tries);
    const struct session_marks m = describe(ss);
    ss->marks.tries = is_foreign(ss, ss->server, &m);
    return !ss->marks.tries;
}

void marks_block_ends(struct session *ss)
{
    ss->marks.had_block = true;
}

/* -- declared types ---------------------------------------------------------------------------- */

bool marks_refuse_types(struct session *ss)
{
    struct server *s = ss->server;
    BUG_ON(!s);
    const struct session_marks m = {
        .serial = ss->serial, .names = ss->marks.names, .path = marks_path_key(ss)};
    if (ss->loan || !marks_have_other_types(&s->marks, &m))
        return false;
    ss->group->changes_paths_late = true;
    ss->group->hides_types_late |= marks_have_temp_types(&m);
    s->close_after = true;
    return true;
}

static void on_types_row(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_row row;
    struct slice definitions, unambiguous;
    if (decode_data_row(body, n, &row) < 0 || !decode_value_next(&row.values, &definitions) ||
        !decode_value_next(&row.values, &unambiguous))
        return;
    s->asked_types.definitions = slice_hash(definitions) | 1;
    s->asked_types.unambiguous = slice_eq(unambiguous, "t");
}

/* A refused query has no row, so it proves nothing, and the request goes on or moves. */
static void on_types_read(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    s->asked_types.took = refused ? 0 : worker_now() - s->asked_types.asked_at;
    s->close_after |= !marks_see_types(&s->marks, &s->asked_types);
    ss->ops->matched(ss, NULL);
}

static NOINLINE bool ask_types(struct session *ss, const struct declared_types *types)
{
    static const struct internal query = {.at_once = true,
                                          .answer = {.row = on_types_row, .then = on_types_read}};
    char sql[DECLARED_SQL_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    ss->server->asked_types = (struct seen_types){.list = types->id, .asked_at = worker_now()};
    ss->server->types_link = ss->server->links;
    return declared_types_sql(types, &b) && internal_send(ss->server, &query, sql);
}

/* Returns a time that no known DDL is later than. The stream does not tell when its DDL came. */
static usec_t last_ddl_at(const struct pool_group *g)
{
    const usec_t own = last_writes_defined_at(g->last_writes), as_of = g->catalog->as_of;
    if (as_of <= last_commits_outdated_upto(g->catalog))
        return USEC_NEVER;
    return own > as_of ? own : as_of;
}

static enum types_verdict check_types(struct session *ss, const struct declared_types *types,
                                      usec_t login_at)
{
    struct server *s = ss->server;
    if (s->types_link == s->links)
        return s->close_after ? TYPES_STALE : TYPES_CURRENT;
    /* No other backend has the session's process id, or its currval(). */
    if (ss->lease.home == s || wants_number_of(ss, s))
        return TYPES_CURRENT;
    const usec_t defined_at = last_ddl_at(ss->group);
    const struct types_question q = {.list = types->id,
                                     .since = defined_at > login_at ? defined_at : login_at,
                                     .now = worker_now()};
    const enum types_verdict verdict = marks_judge_types(&s->marks, q);
    return verdict == TYPES_ASK && !ask_types(ss, types) ? TYPES_STALE : verdict;
}

enum types_verdict marks_link(struct session *ss, usec_t login_at, bool may_try)
{
    struct server *s = ss->server;
    BUG_ON(!s);
    const struct declared_types *types = marks_types_of(ss);
    const bool open_ended = session_may_change_backend(ss);
    const bool may_compile = open_ended || marks_batch_compiles(ss);
    const enum types_verdict verdict =
        types && may_compile ? check_types(ss, types, login_at) : TYPES_CURRENT;
    s->close_after |= verdict == TYPES_STALE;
    if (verdict != TYPES_CURRENT)
        return verdict;
    s->marks.may_have_compiled |= may_compile;
    if (ss->loan)
        return verdict;
    const bool is_marked = s->marks.named_by || s->marks.compiled_by || s->unlisted_by;
    ss->marks.tries = may_try && is_marked && ss->lease.home != s;
    return verdict;
}
