/* What the statements of a batch say about the marks that their session makes (marks.h). */
#include "marks.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/declared_types.h"
#include "proxy/core/sql/set_order.h"
#include "proxy/core/sql/set_parse.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "marks_private.h"
#include "named_settings.h"
#include "session_private.h"

/* -- names and search_path --------------------------------------------------------------------- */

static NOINLINE void note_params(struct session *ss)
{
    const char *name, *value;
    for (uint32_t at = 0; params_next(&ss->params->p, &at, &name, &value);)
        marks_note_name(ss, name);
    ss->marks.params_hash = ss->params->p.hash;
}

struct statement_note {
    struct session *ss;
    struct ordered_statement statement;
    struct slice values;
    /* Nothing in the batch can have asked for a setting before this statement makes its own. */
    bool is_ahead;
};

static void on_found(void *arg, struct slice name, enum setting_scope scope)
{
    const struct statement_note *n = arg;
    n->ss->marks.computes_names |= name.n == 0 && scope != SETTING_DEFINED;
}

static void note_path_step(const struct statement_note *n, const struct setting_step *step)
{
    static const char *const names[] = {"search_path", "role", "session_authorization"};
    struct batch_marks *b = &n->ss->marks.batch;
    if (step->name.n > 0 && !slice_ieq_any(step->name, names, ARRAY_LEN(names)))
        return;
    b->path.unknown |= b->ran_query || n->statement.kind != ORDERED_SETS;
    const uint64_t value = step->name.n > 0 && step->value.n > 0
                               ? marks_mix(slice_hash(step->name), slice_hash(step->value))
                               : marks_mix(slice_hash(n->statement.text), slice_hash(n->values));
    b->path.hash = marks_mix(b->path.hash, value) | 1;
}

static void on_step(void *arg, const struct setting_step *step)
{
    const struct statement_note *n = arg;
    char name[SETTING_NAME_MAX + 1];
    if (step->action == SETTING_ROLLS_BACK)
        return;
    note_path_step(n, step);
    if (n->is_ahead && step->certain && slice_copy(name, sizeof(name), step->name))
        marks_note_name(n->ss, name);
}

static void note_setter(struct session *ss, const struct lex_token *callee)
{
    const struct catalog_ref *ref = ss->group->catalog;
    char buf[LEX_NAME_MAX + 1], key[LEX_NAME_MAX + 1];
    struct slice function;
    /* After a migration the function may no longer set what the catalog says. */
    if (!ref || group_catalog_lacks_code(ss->group) || callee->kind == LEX_END ||
        !lex_name(callee, buf, &function))
        return;
    const struct catalog *cat = &ref->cat;
    for (const char *p = cat->settings; p < cat->settings + cat->settings_n; p += strlen(p) + 1) {
        const struct slice pair = set_order_key(function, slice_of(p), key);
        if (pair.n > 0 && (catalog_lookup(cat, pair) & CATALOG_BIT_SETTER))
            marks_note_name(ss, p);
    }
}

static NOINLINE void note_statements(struct session *ss, const struct classification *k,
                                     struct slice sql, struct slice values)
{
    struct batch_marks *b = &ss->marks.batch;
    struct msg_bind_rest rest;
    struct statement_note n = {.ss = ss, .values = values};
    const bool bound =
        values.n > 0 && decode_bind_rest((const uint8_t *)values.p, values.n, &rest) == 0;
    const struct setting_search search = {.syntax = params_syntax(ss->reported),
                                          .values = bound ? &rest : NULL,
                                          .found = on_found,
                                          .stepped = on_step,
                                          .arg = &n};
    struct lexer lx;
    lex_init(&lx, sql, search.syntax);
    while (set_order_next(&lx, &n.statement)) {
        const bool queries = n.statement.kind == ORDERED_OTHER;
        b->path.unknown |= b->path.may_have_ended;
        b->path.may_have_ended = n.statement.kind == ORDERED_ENDS && b->path.hash != 0;
        b->asks |= queries && (k->touches & TOUCH_CUSTOM);
        n.is_ahead = !b->asks;
        setting_names_scan(&search, n.statement.text);
        if (queries && n.is_ahead && (k->touches & TOUCH_ANY) == TOUCH_ANY)
            note_setter(ss, &n.statement.callee);
        b->ran_query |= queries;
    }
}

static bool is_do_block(const struct classification *k)
{
    return k->reason == REASON_UTILITY && slice_ieq(k->token, "do");
}

/* The footprint of DO and EXECUTE does not show what they call. */
static NOINLINE void note_unseen_code(struct session *ss, const struct classification *k,
                                      struct slice sql)
{
    const struct declared_types *types = marks_types_of(ss);
    const bool calls_any =
        is_do_block(k) || (k->reason == REASON_PREPARED && (k->touches & TOUCH_EXECUTE));
    const unsigned unseen = calls_any ? ss->group->catalog->tables->named_marks : 0U;
    ss->marks.computes_names |= (unseen & FOOTPRINTS_OF_NAMES) != 0;
    if (((k->footprint.facts | unseen) & FOOTPRINT_HIDES_TYPE) ||
        (types && (k->touches & TOUCH_TEMP) && declared_types_may_hide(types, sql)))
        (void)marks_add_key(&ss->marks.names, MARK_TEMP_TYPES);
}

/* -- cached numbers ---------------------------------------------------------------------------- */

/* Returns a key that writes share if they draw from the same sequences. */
static uint32_t draw_key(const struct classification *k, struct slice sql, struct slice values)
{
    const struct slotset *tables = &k->footprint.writes;
    const uint64_t written = slice_hash((struct slice){(const char *)tables, sizeof(*tables)});
    if (k->reason == REASON_DML && k->n_statements == 1)
        return (uint32_t)marks_mix(written, marks_name_key(k->token));
    /* A call of nextval() names its sequence by a value. */
    const bool by_value = k->draws_number && slotset_empty(tables);
    return (uint32_t)marks_mix(by_value ? slice_hash(sql) : k->shape + written,
                               by_value ? slice_hash(values) : 0);
}

static NOINLINE void note_write(struct session *ss, const struct classification *k,
                                struct slice sql, struct slice values)
{
    struct own_marks *m = &ss->marks;
    const uint32_t key = draw_key(k, sql, values);
    if (!marks_add_key(&m->draws, key))
        return;
    m->drew_at = worker_now();
    if (m->draws && m->draws->n == KEY_SET_MAX && !key_set_has(m->draws, key))
        m->draws->keys[prng_next(&ss->w->prng) % KEY_SET_MAX] = key;
}

void marks_note(struct session *ss, const struct classification *k, struct slice sql,
                struct slice values)
{
    BUG_ON(!ss->group);
    struct batch_marks *b = &ss->marks.batch;
    const struct catalog_ref *ref = ss->group->catalog;
    if (UNLIKELY(ss->marks.params_hash != ss->params->p.hash))
        note_params(ss);
    if (ss->tx == TX_FAILED && !((ss->batch->first | k->first) & CLASS_TX_EXIT))
        return;
    if (UNLIKELY(named_settings_matter(k)) || (b->path.hash && (k->bits & CLASS_TX_COMMIT))) {
        note_statements(ss, k, sql, values);
    } else if (!k->empty && k->bits != CLASS_TX_BEGIN) {
        b->path.unknown |= b->path.may_have_ended;
        b->ran_query = true;
    }
    ss->marks.ran_ddl |= (k->defines & DEFINES_NAMES) && k->reason == REASON_UTILITY;
    b->asks |= (k->touches & TOUCH_CUSTOM) != 0;
    b->is_code |= is_do_block(k);
    b->path.unknown |= (k->footprint.facts & FOOTPRINT_SETS_PATH) != 0;
    if (UNLIKELY(k->footprint.facts & FOOTPRINTS_OF_NAMES))
        marks_note_code(ss, &k->footprint, NULL);
    if (k->each != CLASS_READ && ref && UNLIKELY(ref->tables->named_marks != 0))
        note_unseen_code(ss, k, sql);
    if ((k->each & (CLASS_WRITE | CLASS_UNKNOWN)) && ref &&
        (ref->cat.facts & CATALOG_FACT_CACHED_SEQUENCES))
        note_write(ss, k, sql, values);
}

void marks_note_parsed(struct session *ss, const struct classification *k, struct slice sql)
{
    const bool computes_names = ss->marks.computes_names;
    marks_note(ss, k, sql, (struct slice){0});
    ss->marks.computes_names = computes_names;
}
