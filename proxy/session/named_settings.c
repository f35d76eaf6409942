#include "named_settings.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/session/resets.h"
#include "proxy/core/session/settings.h"
#include "proxy/core/sql/set_parse.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/last_writes.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "keepalive_sets.h"
#include "session_private.h"

/* These OIDs are the same in every version: pg_proc.dat, transam.h. */
enum { OID_SETSEED = 1599, OID_SET_CONFIG = 2078, OID_FIRST_NORMAL = 16384 };

/* The session defines code that sets this name. Others can call it before the catalog has it. */
static void note_definition(struct session *ss, struct slice name)
{
    if (name.n > 0 && (!look_name_is_custom(name) || settings_has_prefix(name)))
        return;
    ss->defines |= DEFINES_SETTER;
    ss->defined_unnamed |= name.n == 0 || ss->group->custom.len >= LOOK_NAMES_OPTIONAL;
}

/* Returns the moment of the last commit up to `last` whose names the group lacks, or 0. */
static usec_t unknown_setter_at(const struct pool_group *g, usec_t last)
{
    return last == g->own_setter_at ? g->unknown_setter_at : last;
}

void named_settings_commit(struct session *ss, usec_t now)
{
    struct pool_group *g = ss->group;
    BUG_ON(!g);
    if (!(ss->defines & DEFINES_SETTER))
        return;
    usec_t before;
    const usec_t at = last_writes_define_setter(g->last_writes, now, &before);
    g->unknown_setter_at = ss->defined_unnamed ? at : unknown_setter_at(g, before);
    g->own_setter_at = at;
}

/* Moments are compared, because a catalog that arrives after a commit may still lack its code. */
static bool lacks_new_names(const struct pool_group *g)
{
    const usec_t at = unknown_setter_at(g, last_writes_setter_at(g->last_writes));
    return at != 0 && (!g->catalog || g->catalog->as_of <= at);
}

static void on_setting(void *arg, struct slice name, enum setting_scope scope)
{
    struct session *ss = arg;
    session_learn_name(ss->group, name);
    if (scope == SETTING_DEFINED) {
        note_definition(ss, name);
        return;
    }
    ss->discards.unsettled |= name.n == 0 || params_shapes_plans(name);
    if (name.n > 0 && (!memchr(name.p, '.', name.n) || settings_has_prefix(name)))
        return;
    /* A local setting leaves only an empty value, which is not worth a pin. */
    if (scope == SETTING_LOCAL) {
        if (name.n > 0 && (ss->touches & TOUCH_SETTINGS) &&
            (!ss->names || ss->names->len < LOOK_NAMES_OPTIONAL))
            (void)session_note_setting(ss, name);
        return;
    }
    ss->touches |= TOUCH_SETTINGS;
    if (name.n == 0 || !session_note_setting(ss, name))
        ss->touches |= LOOK_SETTING;
}

static bool has_resets(struct session *ss)
{
    if (!ss->resets)
        ss->resets = calloc(1, sizeof(*ss->resets));
    return ss->resets != NULL;
}

/* The classifier sees no parameters, and a NULL makes set_config() a reset. */
static void note_bound_reset(struct session *ss, const struct setting_step *step)
{
    char name[SETTING_NAME_MAX + 1];
    if (!slice_copy(name, sizeof(name), step->name) || !params_get(&ss->base->p, name))
        return;
    ss->refill |= step->local ? REFILL_LOCAL : REFILL_SESSION;
    ss->touches |= TOUCH_SETTINGS;
    ss->facts |=
        FACT_ALL_SETTINGS | FACT_RESETS | (slice_ieq(step->name, "role") ? FACT_RESETS_ROLE : 0U);
}

static void on_step(void *arg, const struct setting_step *step)
{
    struct session *ss = arg;
    keepalive_sets_note(ss, step);
    if (step->action == SETTING_RESETS && step->certain && step->name.n > 0 && !ss->refill)
        note_bound_reset(ss, step);
    if (step->action == SETTING_ROLLS_BACK) {
        if (ss->resets)
            resets_doubt(ss->resets);
    } else if ((ss->resets || step->action != SETTING_FILLS) &&
               resets_concern(&ss->base->p, step->name) && has_resets(ss)) {
        resets_note(ss->resets, &ss->base->p, step);
    }
}

static void on_possible_step(void *arg, const struct setting_step *step)
{
    struct setting_step possible = *step;
    possible.certain = false;
    on_step(arg, &possible);
}

/* The statement reaches code that may set any setting. */
static bool runs_setting_code(const struct classification *k)
{
    return (k->touches & TOUCH_ANY) == TOUCH_ANY && k->bits != CLASS_SESSION;
}

void named_settings_settle(struct session *ss)
{
    const struct batch *b = ss->batch;
    BUG_ON(!ss->resets);
    if (b->error != BATCH_FINE && !(b->each & CLASS_TX_EXIT) && !(b->facts & BATCH_PARTIAL)) {
        resets_forget(ss->resets);
        if (ss->resets->discarded && (b->facts & FACT_DISCARDS_ALL))
            on_step(ss, &(struct setting_step){.action = SETTING_RESETS, .certain = true});
    } else if (b->error != BATCH_FINE || b->completed < b->n_statements) {
        resets_doubt(ss->resets);
    }
}

void named_settings_on_discarded(struct session *ss)
{
    BUG_ON(!ss->resets);
    ss->resets->discarded = true;
}

const struct params *named_settings_resettable(struct session *ss)
{
    BUG_ON(!ss->server);
    if (!resets_concern(&ss->base->p, slice_of(NULL)))
        return &ss->base->p;
    if (!has_resets(ss))
        return params_said(NULL);
    named_settings_settle(ss);
    if (ss->server->login_settings)
        resets_forget(ss->resets);
    return resets_select(ss->resets, &ss->base->p, &ss->params->p, ss->server->tx == TX_IDLE);
}

static void scan_statement(struct session *ss, const struct named *n)
{
    const struct setting_search search = {
        .syntax = n->stmt->syntax, .found = on_setting, .stepped = on_possible_step, .arg = ss};
    setting_names_scan(&search, (struct slice){n->stmt->sql, n->stmt->sql_len});
}

static void scan_executed(struct session *ss, const struct named_map *map,
                          const struct classification *k)
{
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    const struct named *n, *tmp;
    if (!(k->facts & FACT_MORE_PREPARED) && k->prepared.n > 0 &&
        lex_name_written(k->prepared, buf, &name)) {
        n = named_find(map, name);
        if (n)
            scan_statement(ss, n);
        return;
    }
    HASH_ITER(hh, map->all, n, tmp)
    scan_statement(ss, n);
}

/* Dynamic SQL may run a parameter. values is NULL if they have not all arrived, which pins only
 * the caller of code that may run any command, and so counts as DDL (code_effects.c). Of a read
 * that is not known: read_functions has removed the DDL. */
static void scan_parameters(struct session *ss, const struct classification *k,
                            const struct msg_bind_rest *values)
{
    const struct setting_search search = {.syntax = params_syntax(ss->reported),
                                          .found = on_setting,
                                          .stepped = on_possible_step,
                                          .arg = ss};
    if (!values) {
        ss->touches |= (k->defines & DEFINES_CODE) || k->bits == CLASS_READ ? LOOK_SETTING : 0U;
        return;
    }
    struct reader params = values->params;
    for (struct slice value; decode_value_next(&params, &value);)
        if (value.n > 0)
            setting_names_scan(&search, value);
}

void named_settings_note(struct session *ss, const struct classification *k, struct slice sql,
                         struct slice values)
{
    struct msg_bind_rest rest;
    BUG_ON(!ss->group);
    if (ss->tx == TX_FAILED && !(ss->batch->first & CLASS_TX_EXIT))
        return;
    const bool bound =
        values.n > 0 && decode_bind_rest((const uint8_t *)values.p, values.n, &rest) == 0;
    const struct setting_search search = {.syntax = params_syntax(ss->reported),
                                          .values = bound ? &rest : NULL,
                                          .runs_code = runs_setting_code(k),
                                          .found = on_setting,
                                          .stepped = on_step,
                                          .arg = ss};
    setting_names_scan(&search, sql);
    if (values.p && (k->footprint.facts & FOOTPRINT_OPAQUE_CODE))
        scan_parameters(ss, k, search.values);
    if ((k->touches & TOUCH_EXECUTE) && (ss->prepared.touches & (TOUCH_SETTINGS | TOUCH_LOCAL))) {
        scan_executed(ss, &ss->made, k);
        scan_executed(ss, &ss->named, k);
    }
}

/* The catalog does not describe the code that the session has defined yet. */
static bool runs_own_new_code(const struct session *ss, const struct classification *k)
{
    const struct catalog_ref *ref = ss->group->catalog;
    if (k->reason == REASON_UTILITY && k->n_statements == 1 && !slice_ieq(k->token, "call") &&
        !slice_ieq(k->token, "do"))
        return false;
    return (ss->defines & DEFINES_CODE) || !ref ||
           atomic_load_explicit(&ref->outdated, memory_order_relaxed);
}

void named_settings_note_code(struct session *ss, const struct classification *k)
{
    const bool may_set = ((k->bits & (CLASS_WRITE | CLASS_UNKNOWN)) ||
                          (k->footprint.facts & FOOTPRINT_OPAQUE_CODE)) &&
                         k->reason != REASON_SESSION;
    if ((k->facts & FACT_UNNAMED_SETTING) ||
        (k->reason == REASON_UNKNOWN_FUNCTION && lacks_new_names(ss->group)) ||
        (may_set && ss->group->custom.full && (k->touches & TOUCH_ANY) == TOUCH_ANY) ||
        (may_set && ss->defined_unnamed && runs_own_new_code(ss, k)))
        ss->touches |= LOOK_SETTING;
}

void named_settings_note_unseen(struct session *ss)
{
    const struct catalog_ref *ref = ss->group->catalog;
    if ((ss->touches & TOUCH_FUNCTION) || (ref && (ref->cat.facts & CATALOG_FACT_HIDDEN)))
        ss->touches |= LOOK_SETTING;
    on_step(ss, &(struct setting_step){.action = SETTING_MAY_EMPTY});
    ss->discards.unsettled = true;
    ss->discards.uses |= DISCARD_SEQUENCES | DISCARD_PLANS;
}

void named_settings_note_call(struct session *ss, struct slice body)
{
    struct reader r = reader_of(body.p, body.n);
    struct slice name = {0};
    const uint32_t oid = read_u32(&r);
    if (oid >= OID_FIRST_NORMAL)
        named_settings_note_unseen(ss);
    if (oid == OID_SETSEED)
        ss->touches |= TOUCH_SEED;
    if (oid != OID_SET_CONFIG)
        return;
    for (unsigned formats = read_u16(&r); formats > 0; formats--)
        (void)read_u16(&r);
    if (read_u16(&r) == 0 || !decode_value_next(&r, &name) || name.n == 0)
        return;
    const bool readable = look_name_is_custom(name) || !memchr(name.p, '.', name.n);
    on_setting(ss, readable ? name : (struct slice){0}, SETTING_SESSION);
}

void named_settings_begin_long(struct session *ss)
{
    named_settings_note_unseen(ss);
    ss->in_long_query = true;
    ss->long_query = (struct setting_stream){0};
}

void named_settings_feed(struct session *ss, struct slice piece)
{
    if (!ss->in_long_query)
        return;
    if (setting_stream_feed(&ss->long_query, piece))
        ss->touches |= TOUCH_FUNCTION | LOOK_SETTING;
    /* The text ends with a NUL. */
    ss->in_long_query = piece.n == 0 || piece.p[piece.n - 1] != '\0';
}
