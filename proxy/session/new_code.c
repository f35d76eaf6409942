#include "new_code.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/code_words.h"
#include "proxy/core/sql/pin_cause.h"
#include "proxy/graph/catalog_sql.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/wire/decode.h"
#include "custom_settings.h"
#include "new_code_private.h"
#include "session_private.h"

extern const char new_code_sql[];

enum {
    /* More changes than this are not looked at, and may do anything. */
    CHANGES_MAX = 256,
    /* A session waits at most this long for the next catalog. Its backend then ends. */
    PIN_WAIT_MAX = 10 * USEC_PER_SEC,
    SQL_MAX = 4096,
    TOUCHES_THAT_LAST = TOUCH_FUNCTION | TOUCH_SEED | TOUCH_LOAD
};

/* Neither the session's default isolation nor its timeout may fail the queries. */
static const char PREAMBLE[] =
    "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;SET LOCAL statement_timeout=0;";

/* -- A newer catalog ---------------------------------------------------------------------------- */

/* Lets the session-state query ask for all that a function can leave. On a replica that would pin. */
static void note_any_change(struct session *ss)
{
    /* Names that were not matched before the statement could be taken for the session's. */
    const bool has_names = ss->made.all || ss->server->sqlnames.n > 0;
    const unsigned all = TOUCH_ANY & ~(has_names ? (unsigned)TOUCH_PREPARED : 0U);
    ss->touches |= ss->code.may_fail ? (unsigned)TOUCH_SETTINGS : all;
    ss->facts |= FACT_ALL_SETTINGS;
}

/* Returns what the kept statements may change according to this catalog: enum classify_touch. It gives
 * the backend the name of a function that pins. */
static unsigned classify_texts(const struct session *ss, const struct catalog *cat)
{
    const struct new_code *kept = ss->code.kept;
    const struct classify_opts opts = {.syntax = params_syntax(ss->reported),
                                       .path = slice_of(ss->params->path)};
    unsigned touches = 0;
    for (size_t at = 0; kept && at < kept->n_bytes; at += strlen(kept->texts + at) + 1) {
        const struct slice sql = slice_of(kept->texts + at);
        struct classification k;
        classify_sql(sql, cat, &opts, &k);
        if ((k.touches & TOUCH_FUNCTION) && !ss->server->pinned_for[0])
            pin_cause_find(sql, opts.syntax, cat, ss->server->pinned_for);
        touches |= (k.touches & ~(unsigned)TOUCH_LOCKS) | (k.facts & FACT_LOCKS ? TOUCH_LOCKS : 0U);
    }
    return touches;
}

void new_code_settle(struct session *ss)
{
    const struct new_code *kept = ss->code.kept;
    const struct catalog_ref *ref = ss->group->catalog;
    BUG_ON(!ss->code.awaits_catalog || !kept || !ss->server);
    const bool is_described =
        ref && (ref->functions_version == kept->version || ref->as_of > kept->changed_at);
    if (!is_described && worker_now() - kept->pinned_at < PIN_WAIT_MAX) {
        group_catalog_differs(ss->group, DEFINES_CODE);
        return;
    }
    const unsigned pins = ref ? classify_texts(ss, &ref->cat) & TOUCHES_THAT_LAST : 0;
    ss->server->close_after |= !is_described || ss->code.lacks_texts;
    ss->code.awaits_catalog = ss->code.lacks_texts = false;
    session_set_pins(ss, (ss->pinned & ~(unsigned)LOOK_NEW_CODE) | pins);
    new_code_free(ss);
}

/* The proof and the queries are about the present catalog, and the transaction may have begun under
 * an earlier one. */
static void catch_up(struct session *ss)
{
    const struct catalog_ref *ref = ss->group->catalog;
    struct session_code *code = &ss->code;
    if (code->reach != CODE_REACH_NONE && ref && UNLIKELY(ref->cat.id != code->catalog_id)) {
        const unsigned touches = classify_texts(ss, &ref->cat);
        if (touches || code->lacks_texts)
            note_any_change(ss);
        if (!code->may_fail)
            ss->touches |= touches & TOUCHES_THAT_LAST;
        else if (touches & (TOUCHES_THAT_LAST | TOUCH_LOCKS))
            code->has_failed = ss->server->close_after = true;
    }
    if (UNLIKELY(code->awaits_catalog))
        new_code_settle(ss);
}

/* -- The queries ------------------------------------------------------------------------------- */

bool new_code_plan(struct session *ss, bool may_fail)
{
    struct server *s = ss->server;
    struct session_code *code = &ss->code;
    BUG_ON(!s);
    if (!ss->group->catalog || !pipeline_empty(&s->pl) || ss->group->conf.pool_mode == POOL_SESSION)
        return false;
    const uint32_t xid = (uint32_t)ss->batch->xid;
    code->check =
        code_proof_check(code->reach, group_catalog_judge(s->pool, code->reached_at, xid));
    code->may_fail = may_fail;
    if (code->check == CODE_CHECK_NOTHING)
        catch_up(ss);
    return code->check != CODE_CHECK_NOTHING;
}

static void go_on(struct session *ss)
{
    catch_up(ss);
    ss->code.reads_settings = ss->code.check == CODE_CHECK_SETTINGS;
    ss->code.check = CODE_CHECK_NOTHING;
    if (ss->code.reads_settings || session_must_query(ss, TX_IDLE))
        session_query_state(ss);
    else
        session_over(ss);
}

/* Nothing is known of the code, so the backend serves no other session. */
static void give_up(struct session *ss, const struct err *refused)
{
    ss->server->close_after |= !refused || strcmp(refused->sqlstate, "42501") != 0;
    ss->code.check = CODE_CHECK_SETTINGS;
    go_on(ss);
}

static void on_change(struct server *s, const uint8_t *body, size_t n)
{
    struct session *ss = session_of(s->lease);
    struct new_code *kept = ss->code.kept;
    const struct catalog_ref *ref = ss->group->catalog;
    struct msg_row row;
    struct slice kind, text;
    if (!ref || ++kept->n_changes >= CHANGES_MAX || decode_data_row(body, n, &row) != 0 ||
        !decode_value_next(&row.values, &kind) || !decode_value_next(&row.values, &text)) {
        kept->effects |= EFFECT_PINS;
        kept->has_function = kept->has_use = true;
    } else if (slice_eq(kind, "setting")) {
        session_learn_name(ss->group, text);
        (void)session_note_setting(ss, text);
    } else {
        kept->effects |=
            slice_eq(kind, "opaque") ? EFFECT_PINS : code_words_effects(text, &ref->cat);
        *(slice_eq(kind, "use") ? &kept->has_use : &kept->has_function) = true;
    }
}

static void on_changes(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    struct new_code *kept = ss->code.kept;
    if (refused) {
        give_up(ss, refused);
        return;
    }
    /* A replica that is behind the catalog shows no change. */
    if (kept->has_function || kept->has_use || !session_may_run_older_code(s))
        group_catalog_differs(ss->group, kept->has_function ? DEFINES_CODE : DEFINES_NAMES);
    if (ss->code.reach == CODE_REACH_WRITES && !kept->has_use) {
        go_on(ss);
        return;
    }
    note_any_change(ss);
    if (ss->code.may_fail && kept->effects) {
        ss->code.has_failed = s->close_after = true;
    } else if (kept->effects & EFFECT_PINS) {
        kept->changed_at = worker_now();
        kept->pinned_at = ss->code.awaits_catalog ? kept->pinned_at : kept->changed_at;
        ss->code.awaits_catalog = true;
        session_set_pins(ss, ss->pinned);
    }
    go_on(ss);
}

static bool ask_changes(struct session *ss, const struct catalog_ref *ref)
{
    static const struct internal changes = {.at_once = true,
                                            .answer = {.row = on_change, .then = on_changes}};
    struct new_code *kept = ss->code.kept;
    char sql[SQL_MAX];
    struct strbuf b;
    kept->n_changes = kept->effects = 0;
    kept->has_function = kept->has_use = false;
    strbuf_init(&b, sql, sizeof(sql));
    strbuf_addf(&b, "%sWITH horizon(age) AS (SELECT pg_catalog.age('%u'::pg_catalog.xid)),\n",
                PREAMBLE, (unsigned)ref->functions_horizon);
    strbuf_adds(&b, new_code_sql);
    strbuf_addf(&b, "LIMIT %d", CHANGES_MAX);
    BUG_ON(b.truncated);
    return internal_send(ss->server, &changes, sql);
}

static void on_version(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_row row;
    struct slice text;
    if (decode_data_row(body, n, &row) == 0 && decode_value_next(&row.values, &text))
        session_of(s->lease)->code.kept->version = slice_hash(text);
}

static void on_versioned(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    const struct catalog_ref *ref = ss->group->catalog;
    const bool is_same = ref && ref->functions_version == ss->code.kept->version;
    if (refused || !ref || (!is_same && !ask_changes(ss, ref)))
        give_up(ss, refused);
    else if (is_same)
        go_on(ss);
}

void new_code_ask(struct session *ss)
{
    static const struct internal version = {.at_once = true,
                                            .answer = {.row = on_version, .then = on_versioned}};
    const struct catalog_ref *ref = ss->group->catalog;
    char sql[SQL_MAX];
    struct strbuf b;
    BUG_ON(ss->code.check == CODE_CHECK_NOTHING || !ref);
    ss->reads_state = true;
    /* The role may not read the catalogs of code. */
    if (ref->functions_horizon == 0) {
        if (ss->code.reach == CODE_REACH_CALLS)
            ss->code.check = CODE_CHECK_SETTINGS;
        go_on(ss);
        return;
    }
    strbuf_init(&b, sql, sizeof(sql));
    strbuf_adds(&b, PREAMBLE);
    strbuf_adds(&b, catalog_sql_functions);
    BUG_ON(b.truncated);
    if (!new_code_make_room(ss, 0) || !internal_send(ss->server, &version, sql))
        give_up(ss, NULL);
}
