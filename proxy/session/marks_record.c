/* Which marks a session has made, and which of them it leaves on a backend (marks.h). */
#include "marks.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/login_defaults.h"
#include "proxy/core/sql/set_parse.h"
#include "custom_settings.h"
#include "marks_private.h"
#include "modules.h"

/* -- names and types --------------------------------------------------------------------------- */

/* A backend has a name with a default from its login on, and gets that of a module's setting when it
 * is asked for. */
static bool is_mark(const struct session *ss, const struct login_record *login, const char *name)
{
    const struct catalog_ref *ref = ss->group->catalog;
    return setting_is_custom(name) && !(ref && modules_may_define(ref, name)) &&
           !login_defaults_altered(params_said(login->defaults), name);
}

bool marks_add_key(struct key_set **set, uint32_t key)
{
    if (!*set)
        *set = calloc(1, sizeof(**set));
    return !*set || key_set_add(*set, key);
}

void marks_note_name(struct session *ss, const char *name)
{
    if (is_mark(ss, &ss->group->defaults.login, name))
        (void)marks_add_key(&ss->marks.names, marks_name_key(slice_of(name)));
}

bool marks_has_unlisted_names(const struct session *ss, const struct server *s)
{
    uint16_t at = s->unlisted_from;
    if (LIKELY(s->unlisted_by == 0) || s->unlisted_by == ss->serial)
        return false;
    for (const char *name; look_name_next(&ss->group->custom, &at, &name);)
        if (is_mark(ss, &s->own_defaults.login, name) &&
            !key_set_has(ss->marks.names, marks_name_key(slice_of(name))))
            return true;
    return false;
}

/* DDL, DO, CALL and EXECUTE count as writes to any table, and do not show what they call. */
bool marks_batch_compiles(const struct session *ss)
{
    const struct footprint *f = &ss->batch->footprint;
    return UNLIKELY(marks_types_of(ss) != NULL) &&
           ((f->facts & (FOOTPRINT_DECLARES_TYPES | FOOTPRINT_OPAQUE_CODE)) ||
            slotset_has(&f->writes, SLOT_ANY_TABLE));
}

uint64_t marks_path_key(const struct session *ss)
{
    static const char *const names[] = {"search_path", "role", "session_authorization"};
    const struct path_changes *changes = &ss->marks.batch.path;
    if (changes->unknown)
        return MARK_PATH_UNKNOWN;
    /* A change may be a RESET, which leads to the start-up parameters. */
    uint64_t key = changes->hash ? changes->hash + params_said(ss->base)->hash : 0;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *value = params_get(params_said(ss->params), names[i]);
        key = marks_mix(key, value ? slice_hash(slice_of(value)) : 0);
    }
    return key | 1;
}

bool marks_allow_sharing(const struct session *ss)
{
    return !marks_batch_compiles(ss) && !(ss->batch->footprint.facts & FOOTPRINTS_OF_NAMES);
}

/* -- recording --------------------------------------------------------------------------------- */

void marks_add_unlisted(const struct session *ss, struct server *s)
{
    if (s->unlisted_by == 0)
        s->unlisted_from = ss->group->custom.len;
    s->unlisted_by = cache_add_user(s->unlisted_by, ss->serial);
}

static void leave_name(const struct session *ss, struct server *s, const char *name)
{
    if (is_mark(ss, &s->own_defaults.login, name))
        marks_add_name(&s->marks, ss->serial, marks_name_key(slice_of(name)));
}

/* The bits of an earlier table map stand for names that are no longer known. */
void marks_note_code(struct session *ss, const struct footprint *f, struct server *s)
{
    const struct table_map *map = ss->group->catalog ? ss->group->catalog->tables : NULL;
    const bool is_current = map && map->id == f->map_id;
    ss->marks.computes_names |= !is_current || (f->facts & FOOTPRINT_COMPUTES_NAMES);
    for (unsigned i = 0; is_current && i < TABLE_MAP_CLAUSES; i++) {
        if (!(f->facts & (unsigned)FOOTPRINT_FIRST_CLAUSE << i))
            continue;
        marks_note_name(ss, map->clauses[i]);
        if (s)
            leave_name(ss, s, map->clauses[i]);
    }
}

static void leave_batch(struct session *ss, struct server *s)
{
    const unsigned facts = ss->batch->footprint.facts;
    if (UNLIKELY(facts & FOOTPRINTS_OF_NAMES))
        marks_note_code(ss, &ss->batch->footprint, s);
    if (UNLIKELY(ss->marks.computes_names)) {
        (void)marks_add_key(&ss->marks.names, marks_computed_key(ss->serial));
        marks_add_name(&s->marks, ss->serial, marks_computed_key(ss->serial));
    }
    if (LIKELY(!marks_batch_compiles(ss)))
        return;
    marks_add_path(&s->marks, &(struct session_marks){.serial = ss->serial,
                                                      .names = ss->marks.names,
                                                      .path = marks_path_key(ss)});
    /* The function may have seen DDL that is then rolled back. */
    if (ss->marks.ran_ddl &&
        ((facts & (FOOTPRINT_DECLARES_TYPES | FOOTPRINT_OPAQUE_CODE)) || ss->marks.batch.is_code))
        s->marks.types.list = 0;
}

void marks_batch_ends(struct session *ss)
{
    BUG_ON(!ss->server);
    leave_batch(ss, ss->server);
    ss->marks.path = ss->marks.batch.path;
    if (UNLIKELY(ss->batch->footprint.facts & FOOTPRINT_MOVES_SEQUENCE) || ss->marks.batch.is_code)
        ss->marks.drew_at = worker_now();
}

/* On a backend that fitted, the name can only be the session's own. */
void marks_see_name(struct session *ss, struct slice name)
{
    struct server *s = ss->server;
    char text[SETTING_NAME_MAX + 1];
    BUG_ON(!s);
    if (!slice_copy(text, sizeof(text), name))
        return;
    const struct session_marks m = {.serial = ss->serial, .names = ss->marks.names};
    if (!marks_are_foreign(&s->marks, &m) && !marks_has_unlisted_names(ss, s))
        marks_note_name(ss, text);
    leave_name(ss, s, text);
}

static void leave_all(struct session *ss, struct server *s, bool cut)
{
    const struct params *has = params_said(s->params);
    const char *name, *value;
    if (UNLIKELY(s->marked_params != has->hash))
        for (uint32_t at = 0; params_next(has, &at, &name, &value);)
            leave_name(ss, s, name);
    s->marked_params = has->hash;
    /* A try has run no code, and a lent read's is found by the transaction's own backend. */
    const bool ran_code = cut && !ss->marks.tries && !ss->loan;
    ss->marks.tries &= ss->loan != LOAN_NONE;
    if (LIKELY(!cut && !ss->loan))
        return;
    for (uint16_t at = 0; ss->names && look_name_next(ss->names, &at, &name);)
        leave_name(ss, s, name);
    if (cut && ss->batch->sent != BATCH_UNSENT)
        leave_batch(ss, s);
    if (ran_code && (ss->facts & FACT_ALL_SETTINGS)) {
        marks_add_unlisted(ss, s);
        s->unlisted_from = 0;
    }
}

/* A session takes its dedicated backend without asking whether it fits. */
static COLD bool fits_owner(const struct server *s)
{
    const struct session *owner = session_of(s->home_of);
    const struct session_marks m = {.serial = owner->serial,
                                    .names = owner->marks.names,
                                    .path = marks_path_key(owner),
                                    .may_compile = true};
    return !marks_are_foreign(&s->marks, &m);
}

void marks_leave(struct session *ss, struct server *s, bool cut)
{
    BUG_ON(!s);
    leave_all(ss, s, cut);
    if (UNLIKELY(s->home_of != NULL) && s->home_of != &ss->lease && !fits_owner(s))
        s->close_after = true;
}

void marks_free(struct session *ss)
{
    free(ss->marks.names);
    free(ss->marks.draws);
    ss->marks.names = ss->marks.draws = NULL;
}
