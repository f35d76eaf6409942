#include "login_defaults.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "answer_settings.h"
#include "settings.h"

/* The name of an entry is one of these letters, and then that of its setting. A record passes to the
 * next process of a restart, so the letters must stay. */
enum entry {
    /* The value that ALTER ROLE or ALTER DATABASE has set. */
    ENTRY_ALTERED = 'a',
    /* The built-in value of an altered setting. */
    ENTRY_BUILT_IN = 'b',
    /* The value that RESET leads to. */
    ENTRY_VALUE = 'v',
    /* This stands in for ENTRY_VALUE where the start-up packet hides it. */
    ENTRY_HIDDEN = 'h',
    /* The role cannot set the value, or it is too long. */
    ENTRY_UNSETTABLE = 'u',
    /* These two belong to no setting. Any setting without ENTRY_VALUE has its built-in value; and
     * login_reading.omitted. */
    ENTRY_COMPLETE = 'c',
    ENTRY_OMITTED = 'o'
};

enum {
    NAME_ROOM = 256,
    /* The queries cut longer pairs. */
    PAIR_ROOM = 4200,
    /* This much stays free for the entries that login_defaults_end adds. */
    SPARE_BYTES = 64,
    SPARE_ENTRIES = 2
};

static const char *get(const struct params *record, enum entry entry, const char *name)
{
    char key[NAME_ROOM + 1];
    snprintf(key, sizeof(key), "%c%s", entry, name);
    return params_get(record, key);
}

static bool put(struct params *record, enum entry entry, const char *name, const char *value)
{
    char key[NAME_ROOM + 1];
    struct err e;
    snprintf(key, sizeof(key), "%c%s", entry, name);
    return params_set(record, key, value, &e) == 0;
}

/* Steps through the altered settings, which sort first. */
static bool next_altered(const struct params *record, uint32_t *at, const char **name,
                         const char **value)
{
    if (!params_next(record, at, name, value) || **name != ENTRY_ALTERED)
        return false;
    ++*name;
    return true;
}

/* -- reading ----------------------------------------------------------------------------------- */

static bool decode_hex(struct slice hex, char text[PAIR_ROOM])
{
    if (!hex.p || hex.n / 2 >= PAIR_ROOM)
        return false;
    for (size_t i = 0; i < hex.n / 2; i++) {
        const unsigned high = (uint8_t)hex.p[2 * i], low = (uint8_t)hex.p[2 * i + 1];
        text[i] =
            (char)((high % 16 + (high >= 'a' ? 9 : 0)) << 4 | (low % 16 + (low >= 'a' ? 9 : 0)));
    }
    text[hex.n / 2] = '\0';
    return true;
}

bool login_defaults_omit(const char *name)
{
    return settings_has_prefix(slice_of(name)) || slice_starts(slice_of(name), "tcp_") ||
           strcmp(name, "client_connection_check_interval") == 0;
}

/* Returns true if the record has room for three entries of this setting. */
static bool has_room(const struct params *record, const char *name, size_t value_bytes)
{
    const size_t bytes = 3 * (strlen(name) + 3) + value_bytes;
    return strlen(name) < NAME_ROOM && record->n + 3 + SPARE_ENTRIES <= PARAMS_MAX &&
           record->len + bytes + SPARE_BYTES <= PARAMS_BYTES_MAX;
}

void login_defaults_take(struct login_reading *r, const struct slice row[LOGIN_COLUMNS],
                         const struct params *hidden)
{
    char name[PAIR_ROOM], built_in[PAIR_ROOM];
    struct params *record = &r->record;
    const bool is_altered = slice_eq(row[LOGIN_KIND], "a");
    r->has_last_row |= slice_eq(row[LOGIN_KIND], "z");
    char *value = decode_hex(row[LOGIN_PAIR], name) ? strchr(name, '=') : NULL;
    if (!value)
        return;
    *value++ = '\0';
    if (login_defaults_omit(name))
        return;
    if (!has_room(record, name, strlen(value) + row[LOGIN_BUILT_IN].n / 2)) {
        r->lacks_values = true;
        r->omitted = is_altered ? (r->omitted * 3 + slice_hash(row[LOGIN_PAIR])) | 1 : r->omitted;
        return;
    }
    if (!is_altered && params_get(hidden, name))
        (void)put(record, ENTRY_HIDDEN, name, "");
    else
        (void)put(record, is_altered ? ENTRY_ALTERED : ENTRY_VALUE, name, value);
    if (!slice_eq(row[LOGIN_SETTABLE], "t"))
        (void)put(record, ENTRY_UNSETTABLE, name, "");
    if (get(record, ENTRY_ALTERED, name) && decode_hex(row[LOGIN_BUILT_IN], built_in))
        (void)put(record, ENTRY_BUILT_IN, name, built_in);
}

void login_defaults_end(struct login_reading *r)
{
    char omitted[24];
    snprintf(omitted, sizeof(omitted), "%llx", (unsigned long long)r->omitted);
    if (r->has_last_row && !r->lacks_values)
        (void)put(&r->record, ENTRY_COMPLETE, "", "");
    if (r->omitted)
        (void)put(&r->record, ENTRY_OMITTED, "", omitted);
}

/* -- asking ------------------------------------------------------------------------------------ */

uint64_t login_defaults_key(const struct params *record)
{
    const char *name, *value, *omitted = get(record, ENTRY_OMITTED, "");
    uint32_t end = 0;
    for (uint32_t at = 0; next_altered(record, &at, &name, &value);)
        end = at;
    return (slice_hash((struct slice){record->kv, end}) + slice_hash(slice_of(omitted))) << 1 | 1;
}

bool login_defaults_altered(const struct params *record, const char *name)
{
    return get(record, ENTRY_ALTERED, name) != NULL;
}

const char *login_defaults_value(const struct params *record, const char *name)
{
    return get(record, ENTRY_VALUE, name);
}

/* -- keeping ----------------------------------------------------------------------------------- */

static bool same_text(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

/* Returns the default of the session, or NULL if that is unknown or no value at all. */
static const char *own_default(const struct params *own, const struct params *other,
                               const char *name)
{
    const char *altered = get(own, ENTRY_ALTERED, name), *value = get(own, ENTRY_VALUE, name);
    /* A DateStyle may leave out the order. Other values are more exact as they were written. */
    if (altered && !(value && strcmp(name, "datestyle") == 0))
        return altered;
    if (strcmp(name, "role") == 0)
        return "none";
    if (value || !get(own, ENTRY_COMPLETE, "") || get(own, ENTRY_HIDDEN, name))
        return value;
    return get(other, ENTRY_BUILT_IN, name);
}

/* pg_settings lacks the role, custom settings, and those that only a superuser may see. If it could
 * not be read, only a setting that matters is worth a refusal. */
static bool is_settable(const struct params *record, const char *name, bool matters)
{
    if (get(record, ENTRY_UNSETTABLE, name))
        return false;
    return !get(record, ENTRY_ALTERED, name) || get(record, ENTRY_VALUE, name) ||
           get(record, ENTRY_HIDDEN, name) || strchr(name, '.') || strcmp(name, "role") == 0 ||
           (matters && !get(record, ENTRY_COMPLETE, ""));
}

/* Returns false if the session cannot do with the other record's default of this setting. */
static bool keep_one(const struct params *own, const struct params *other, const char *name,
                     const char *may_differ, struct params *base)
{
    struct err e;
    if (params_get(base, name) ||
        same_text(get(own, ENTRY_ALTERED, name), get(other, ENTRY_ALTERED, name)))
        return true;
    const bool matters = answer_settings_matter(slice_of(name), may_differ);
    const char *value = own_default(own, other, name);
    if (value && is_settable(own, name, matters) && is_settable(other, name, matters) &&
        params_set(base, name, value, &e) == 0)
        return true;
    /* ENTRY_VALUE is no proof for all records with this key: an ALTER may commit between a login and
     * its query. */
    return !matters || (value && same_text(value, get(other, ENTRY_ALTERED, name)));
}

const char *login_defaults_keep(const struct params *own, const struct params *other,
                                const char *may_differ, struct params *base)
{
    const struct params *const records[] = {own, other};
    const char *name, *value, *lost = NULL;
    BUG_ON(base == own || base == other);
    if (!same_text(get(own, ENTRY_OMITTED, ""), get(other, ENTRY_OMITTED, "")))
        return "one of too many settings";
    for (size_t i = 0; i < ARRAY_LEN(records); i++)
        for (uint32_t at = 0; next_altered(records[i], &at, &name, &value);)
            if (*name && !keep_one(own, other, name, may_differ, base))
                lost = name;
    return lost;
}
