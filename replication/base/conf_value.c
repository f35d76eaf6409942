/* Values of settings: text to typed field and back, by PostgreSQL's rules (its guc.c is the model of behaviour). */
#include "conf.h"

#include <inttypes.h>
#include <string.h>

#include "bug.h"
#include "conf_private.h"
#include "quantity.h"
#include "str.h"

static const struct {
    const char *name;
    bool value;
} bool_words[] = {
    {"on", true},  {"off", false}, {"true", true}, {"false", false},
    {"yes", true}, {"no", false},  {"1", true},    {"0", false},
};

static const struct quantity_unit *units_of(enum conf_type type)
{
    return type == CONF_DURATION ? quantity_times : quantity_sizes;
}

/* "invalid value "x": why", without the value when it is secret. */
PRINTF_LIKE(4, 5)
static int bad_value(const struct conf_setting *s, const char *text, struct err *e, const char *fmt,
                     ...)
{
    char why[ERR_TEXT_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(why, sizeof(why), fmt, ap);
    va_end(ap);
    if (s->flags & (CONF_SECRET | CONF_HOOK))
        return err_set(e, ERR_INVALID, "%s: invalid value: %s", s->name, why);
    return err_set(e, ERR_INVALID, "%s: invalid value \"%.64s\"%s: %s", s->name, text,
                   strlen(text) > 64 ? "..." : "", why);
}

static int store_in_range(const struct conf_setting *s, int64_t *field, int64_t v, const char *text,
                          struct err *e)
{
    if ((s->min == 0 && s->max == 0) || (v >= s->min && v <= s->max)) {
        *field = v;
        return 0;
    }
    char low[32], high[32];
    conf_field_text(s, &s->min, low, sizeof(low));
    conf_field_text(s, &s->max, high, sizeof(high));
    return bad_value(s, text, e, "outside the valid range (%s .. %s)", low, high);
}

static int parse_int(const struct conf_setting *s, int64_t *field, const char *text, struct err *e)
{
    struct quantity n;
    int64_t v;
    const struct slice t = slice_trim(slice_of(text));
    const bool is_auto = (s->flags & CONF_AUTO) && slice_ieq(t, "auto");
    if (is_auto) {
        *field = -1;
        return 0;
    }
    if (!quantity_read(slice_of(text), &n) || n.unit.n || n.millionths || memchr(t.p, '.', t.n) ||
        !quantity_scale(&n, 1, &v))
        return bad_value(s, text, e, "expected a whole number%s",
                         s->flags & CONF_AUTO ? " or auto" : "");
    return store_in_range(s, field, v, text, e);
}

static int parse_percent(const struct conf_setting *s, int64_t *field, const char *text,
                         struct err *e)
{
    struct quantity n;
    int64_t v;
    if (!quantity_read(slice_of(text), &n) || n.millionths ||
        (n.unit.n && !slice_eq(n.unit, "%")) || !quantity_scale(&n, 1, &v))
        return bad_value(s, text, e, "expected a percentage such as 70%%");
    return store_in_range(s, field, v, text, e);
}

static int bad_unit(const struct conf_setting *s, const char *text, struct err *e)
{
    if (s->type == CONF_DURATION)
        return bad_value(s, text, e,
                         "expected a number with one of the units us, ms, s, min, h, d%s",
                         s->flags & CONF_NEVER ? ", or off" : "");
    return bad_value(s, text, e, "expected a number with one of the units B, kB, MB, GB, TB%s",
                     s->flags & CONF_AUTO ? ", or auto" : "");
}

/* Durations and sizes: 0, or INT64 in base units. */
static int parse_with_unit(const struct conf_setting *s, int64_t *out, const char *text,
                           struct err *e)
{
    struct quantity n;
    const struct slice t = slice_trim(slice_of(text));
    if ((s->flags & CONF_AUTO) && slice_ieq(t, "auto")) {
        *out = -1;
        return 0;
    }
    if ((s->flags & CONF_NEVER) && slice_ieq(t, "off")) {
        *out = 0;
        return 0;
    }
    if (!quantity_read(slice_of(text), &n))
        return bad_unit(s, text, e);
    const char *bare = s->unit ? s->unit : s->type == CONF_BYTES ? "B" : NULL;
    const struct slice name = n.unit.n || !bare ? n.unit : slice_of(bare);
    /* Zero needs no unit. */
    const int64_t factor =
        !name.n && !n.whole && !n.millionths ? 1 : quantity_factor(units_of(s->type), name);
    if (!factor)
        return bad_unit(s, text, e);
    int64_t v;
    if (!quantity_scale(&n, factor, &v))
        return bad_value(s, text, e, "the number is too large");
    if (v == 0 && (s->flags & CONF_NEVER)) {
        *out = 0;
        return 0;
    }
    if (v < 0 && s->min >= 0)
        return bad_value(s, text, e, "cannot be negative");
    return store_in_range(s, out, v, text, e);
}

static int parse_bool(const struct conf_setting *s, bool *field, const char *text, struct err *e)
{
    const struct slice t = slice_trim(slice_of(text));
    for (size_t i = 0; i < ARRAY_LEN(bool_words); i++) {
        if (slice_ieq(t, bool_words[i].name)) {
            *field = bool_words[i].value;
            return 0;
        }
    }
    return bad_value(s, text, e, "expected on or off (or true, false, yes, no, 1, 0)");
}

static const char *enum_name_at(const void *arg, int i)
{
    const struct conf_setting *s = arg;
    return s->values[i];
}

static int parse_enum(const struct conf_setting *s, int *field, const char *text, struct err *e)
{
    const struct slice t = slice_trim(slice_of(text));
    char all[ERR_TEXT_MAX];
    struct strbuf b;
    int n = 0;
    strbuf_init(&b, all, sizeof(all));
    for (; s->values[n]; n++) {
        if (slice_ieq(t, s->values[n])) {
            *field = n + 1;
            return 0;
        }
        strbuf_addf(&b, "%s%s", n ? ", " : "", s->values[n]);
    }
    const char *near = conf_nearest(text, enum_name_at, s, n);
    if (near)
        return bad_value(s, text, e, "did you mean \"%s\"? (one of %s)", near, all);
    return bad_value(s, text, e, "expected one of %s", all);
}

static int parse_string(const struct conf_setting *s, char *field, const char *text, struct err *e)
{
    if (strlen(text) >= s->size)
        return bad_value(s, text, e, "longer than %zu bytes", s->size - 1);
    if (*text == '\0' && (s->flags & CONF_REQUIRED))
        return bad_value(s, text, e, "must not be empty");
    (void)str_copy(field, s->size, text);
    return 0;
}

int conf_field_parse(const struct conf_setting *s, void *field, const char *text, struct err *e)
{
    switch (s->type) {
    case CONF_BOOL:
        return parse_bool(s, field, text, e);
    case CONF_INT:
        return parse_int(s, field, text, e);
    case CONF_PERCENT:
        return parse_percent(s, field, text, e);
    case CONF_DURATION:
    case CONF_BYTES:
        return parse_with_unit(s, field, text, e);
    case CONF_STRING:
        return parse_string(s, field, text, e);
    case CONF_ENUM:
        return parse_enum(s, field, text, e);
    case CONF_TYPE_NR:
        break;
    }
    BUG("unknown type of setting");
}

static size_t field_size(const struct conf_setting *s)
{
    switch (s->type) {
    case CONF_BOOL:
        return sizeof(bool);
    case CONF_INT:
    case CONF_PERCENT:
    case CONF_DURATION:
    case CONF_BYTES:
        return sizeof(int64_t);
    case CONF_ENUM:
        return sizeof(int);
    case CONF_STRING:
        return s->size;
    case CONF_TYPE_NR:
        break;
    }
    BUG("unknown type of setting");
}

int conf_set_value(const struct conf_setting *s, void *instance, const char *text, struct err *e)
{
    BUG_ON(s->size != 0 && s->size != field_size(s));
    return conf_field_parse(s, conf_field(s, instance), text, e);
}

void conf_field_default(const struct conf_setting *s, void *field)
{
    BUG_ON(s->size != 0 && s->size != field_size(s));
    memset(field, 0, field_size(s));
    /* An empty default of a required string is no value; everything else must parse. */
    if (s->def && *s->def)
        BUG_ON(conf_field_parse(s, field, s->def, NULL) != 0);
}

bool conf_field_equal(const struct conf_setting *s, const void *a, const void *b)
{
    if (s->type == CONF_STRING)
        return strcmp(a, b) == 0;
    return memcmp(a, b, field_size(s)) == 0;
}

static void unit_text(const struct conf_setting *s, int64_t v, struct strbuf *b)
{
    const struct quantity_unit *units = units_of(s->type);
    if (v == -1 && (s->flags & CONF_AUTO)) {
        strbuf_adds(b, "auto");
        return;
    }
    if (v == 0) {
        strbuf_adds(b, s->flags & CONF_NEVER ? "off" : "0");
        return;
    }
    for (int i = 0; units[i].name; i++) {
        if (v % units[i].factor == 0) {
            strbuf_addf(b, "%" PRId64 "%s", v / units[i].factor, units[i].name);
            return;
        }
    }
}

void conf_field_text(const struct conf_setting *s, const void *field, char *out, size_t cap)
{
    struct strbuf b;
    strbuf_init(&b, out, cap);
    switch (s->type) {
    case CONF_BOOL:
        strbuf_adds(&b, *(const bool *)field ? "on" : "off");
        break;
    case CONF_INT:
        if ((s->flags & CONF_AUTO) && *(const int64_t *)field == -1)
            strbuf_adds(&b, "auto");
        else
            strbuf_addf(&b, "%" PRId64, *(const int64_t *)field);
        break;
    case CONF_PERCENT:
        strbuf_addf(&b, "%" PRId64 "%%", *(const int64_t *)field);
        break;
    case CONF_DURATION:
    case CONF_BYTES:
        unit_text(s, *(const int64_t *)field, &b);
        break;
    case CONF_STRING:
        strbuf_adds(&b, field);
        break;
    case CONF_ENUM:
        if (*(const int *)field > 0)
            strbuf_adds(&b, s->values[*(const int *)field - 1]);
        break;
    case CONF_TYPE_NR:
        BUG("unknown type of setting");
    }
}

void conf_value_text(const struct conf_setting *s, const void *instance, char *out, size_t cap)
{
    conf_field_text(s, conf_field_const(s, instance), out, cap);
    if ((s->flags & CONF_SECRET) && out[0])
        (void)str_copy(out, cap, "********");
}

bool conf_value_is_default(const struct conf_setting *s, const void *instance)
{
    union {
        char text[CONF_VALUE_MAX];
        int64_t align;
    } def;
    BUG_ON(field_size(s) > sizeof(def));
    conf_field_default(s, &def);
    return conf_field_equal(s, &def, conf_field_const(s, instance));
}

const char *conf_nearest(const char *word, const char *(*name_at)(const void *arg, int i),
                         const void *arg, int n)
{
    const char *best = NULL;
    /* A third of the letters may be wrong, but never a whole short word. */
    const unsigned max = (unsigned)(strlen(word) < 3       ? 1
                                    : strlen(word) / 3 < 4 ? strlen(word) / 3
                                                           : 4);
    unsigned best_distance = max + 1;
    for (int i = 0; i < n; i++) {
        const unsigned d = str_distance(word, name_at(arg, i), max);
        if (d < best_distance) {
            best_distance = d;
            best = name_at(arg, i);
        }
    }
    return best;
}
