#include "backend_marks.h"

#include "replication/base/bug.h"
#include "backend_caches.h"

enum { HOLD_PER_QUERY_TIME = 100 };

/* This is FNV-1a. */
uint32_t marks_name_key(struct slice name)
{
    uint32_t key = 2166136261U;
    for (size_t i = 0; i < name.n; i++)
        key = (key ^ (uint8_t)str_lower(name.p[i])) * 16777619U;
    return key;
}

uint32_t marks_computed_key(uint64_t serial)
{
    return (uint32_t)(marks_mix(serial, 0) >> 32);
}

void marks_add_name(struct backend_marks *b, uint64_t serial, uint32_t key)
{
    if (key_set_add(&b->names, key))
        b->named_by = cache_add_user(b->named_by, serial);
}

bool marks_have_temp_types(const struct session_marks *s)
{
    return s->may_hide_types ||
           (s->names && (s->names->overflowed || key_set_has(s->names, MARK_TEMP_TYPES)));
}

void marks_add_path(struct backend_marks *b, const struct session_marks *s)
{
    b->path = b->compiled_by == 0 || b->path == s->path ? s->path : MARK_PATH_UNKNOWN;
    b->compiled_by = cache_add_user(b->compiled_by, s->serial);
    b->has_temp_types |= marks_have_temp_types(s);
}

static bool has_same_path(const struct backend_marks *b, const struct session_marks *s)
{
    if (b->compiled_by == s->serial)
        return true;
    return !b->has_temp_types && !marks_have_temp_types(s) &&
           (b->types.unambiguous || (b->path != MARK_PATH_UNKNOWN && b->path == s->path));
}

bool marks_have_other_types(const struct backend_marks *b, const struct session_marks *s)
{
    return b->compiled_by != 0 && !has_same_path(b, s);
}

bool marks_are_foreign(const struct backend_marks *b, const struct session_marks *s)
{
    return (b->named_by != s->serial && !key_set_contains(s->names, &b->names)) ||
           (s->may_compile && marks_have_other_types(b, s));
}

/* The keys that are no names show what the session has once done, not what it will do again. */
static bool lacks_names(const struct backend_marks *b, const struct session_marks *s)
{
    for (unsigned i = 0; s->names && i < s->names->n; i++) {
        const uint32_t key = s->names->keys[i];
        if (!key_set_has(&b->names, key) && key != MARK_TEMP_TYPES &&
            key != marks_computed_key(s->serial))
            return true;
    }
    return s->names && s->names->overflowed;
}

bool marks_would_grow(const struct backend_marks *b, const struct session_marks *s)
{
    return (b->named_by != s->serial && lacks_names(b, s)) || (s->compiles && !has_same_path(b, s));
}

enum types_verdict marks_judge_types(const struct backend_marks *b, struct types_question q)
{
    const struct seen_types *t = &b->types;
    if (q.list == 0)
        return TYPES_CURRENT;
    if (t->list != q.list)
        return b->may_have_compiled ? TYPES_STALE : TYPES_ASK;
    const usec_t age = q.now - t->asked_at;
    const bool holds = age < MARKS_TYPES_HOLD || age < HOLD_PER_QUERY_TIME * t->took;
    return holds && t->asked_at > q.since ? TYPES_CURRENT : TYPES_ASK;
}

bool marks_see_types(struct backend_marks *b, const struct seen_types *seen)
{
    BUG_ON(seen->list == 0);
    const bool same = seen->list == b->types.list && seen->definitions != 0 &&
                      seen->definitions == b->types.definitions;
    if (b->may_have_compiled && !same)
        return false;
    b->types = *seen;
    return true;
}
