#include "settings.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "proxy/core/sql/sqllex.h"

static const char *const names[SETTINGS_NR] = {
    [SETTINGS_CONSISTENCY] = "tanist.consistency",
    [SETTINGS_MAX_LAG] = "tanist.max_lag",
    [SETTINGS_ROUTE] = "tanist.route",
    [SETTINGS_FLOOR] = "tanist.floor",
    [SETTINGS_NODE] = "tanist.node",
    [SETTINGS_PIN] = "tanist.pin",
};

const char *settings_full_name(enum settings_name name)
{
    BUG_ON(name <= SETTINGS_UNKNOWN || name >= SETTINGS_NR);
    return names[name];
}

enum settings_name settings_find(const char *full_name)
{
    for (int i = SETTINGS_UNKNOWN + 1; i < SETTINGS_NR; i++)
        if (strcmp(full_name, names[i]) == 0)
            return (enum settings_name)i;
    return SETTINGS_UNKNOWN;
}

static const char *value_or(const char *value, const char *otherwise)
{
    return value && *value ? value : otherwise;
}

enum settings_outcome settings_outcome(const struct settings_change *change)
{
    const char *initial = value_or(change->initial, "");
    const char *before = value_or(change->before, initial);
    const char *after = value_or(change->after, initial);
    /* A custom setting has no source in pg_settings, so only its value shows a RESET. */
    const bool is_reset = strcmp(after, initial) == 0 && (change->resets || !*after);
    if (is_reset && change->resets && change->named)
        return SETTINGS_WAS_RESET;
    if (strcmp(before, after) == 0)
        return SETTINGS_UNCHANGED;
    if (!is_reset)
        return SETTINGS_WAS_SET;
    return change->survives_reset_all && !change->named ? SETTINGS_UNCHANGED : SETTINGS_WAS_RESET;
}

/* Most statements end here: they do not begin with S-E-T, S-H-O-W or R-E-S-E-T. */
static bool may_begin(struct slice sql)
{
    size_t i = 0;
    while (i < sql.n &&
           (sql.p[i] == ' ' || sql.p[i] == '\n' || sql.p[i] == '\t' || sql.p[i] == '\r'))
        i++;
    if (sql.n - i < sizeof("SET tanist.x") - 1 || sql.n > 1024)
        return false;
    const char a = (char)(sql.p[i] | 0x20), c = (char)(sql.p[i + 2] | 0x20);
    return (a == 's' && (c == 't' || c == 'o')) || (a == 'r' && c == 's');
}

/* 'text', a word, or a number with a unit behind it. */
static bool read_value(struct lexer *lx, struct lex_token *t, struct settings_command *out)
{
    struct slice v = t->text;
    if (t->kind == LEX_STRING) {
        if (v.n < 2 || v.p[0] != '\'' || memchr(v.p + 1, '\'', v.n - 2) || memchr(v.p, '\\', v.n))
            return false;
        v = (struct slice){v.p + 1, v.n - 2};
    } else if (t->kind == LEX_IDENT) {
        out->is_default = lex_is(t, "default");
    } else if (t->kind != LEX_NUMBER) {
        return false;
    }
    if (!slice_copy(out->value, sizeof(out->value), v))
        return false;
    *t = lex_next(lx);
    return true;
}

static enum settings_verb verb_of(const struct lex_token *t)
{
    return lex_is(t, "set")     ? SETTINGS_SET
           : lex_is(t, "show")  ? SETTINGS_SHOW
           : lex_is(t, "reset") ? SETTINGS_RESET
                                : SETTINGS_NONE;
}

static void read_name(const struct lex_token *t, struct settings_command *out)
{
    char word[LEX_NAME_MAX + 1];
    struct slice name = {0};
    if (!lex_name(t, word, &name))
        return;
    snprintf(out->column, sizeof(out->column), "tanist.%.*s", (int)(name.n > 20 ? 20 : name.n),
             name.p);
    out->name = settings_find(out->column);
}

bool settings_parse(struct slice sql, bool backslash, struct settings_command *out)
{
    struct lexer lx;
    if (LIKELY(!may_begin(sql)))
        return false;
    memset(out, 0, sizeof(*out));
    lex_init(&lx, sql, backslash);
    struct lex_token t = lex_next(&lx);
    out->verb = verb_of(&t);
    if (out->verb == SETTINGS_NONE)
        return false;
    t = lex_next(&lx);
    if (out->verb == SETTINGS_SET && (lex_is(&t, "session") || lex_is(&t, "local"))) {
        out->local = lex_is(&t, "local");
        t = lex_next(&lx);
    }
    if (!lex_is(&t, "tanist"))
        return false;
    t = lex_next(&lx);
    if (!lex_is_punct(&t, '.'))
        return false;
    t = lex_next(&lx);
    read_name(&t, out);
    t = lex_next(&lx);
    if (out->verb == SETTINGS_SET) {
        const bool to = lex_is(&t, "to") || (t.kind == LEX_OP && slice_eq(t.text, "="));
        t = lex_next(&lx);
        if (!to || !read_value(&lx, &t, out))
            return false;
    }
    out->is_default |= out->verb == SETTINGS_RESET;
    if (t.kind == LEX_SEMI)
        t = lex_next(&lx);
    return t.kind == LEX_END;
}

bool settings_duration(struct slice text, usec_t *out)
{
    static const struct {
        const char *name;
        usec_t factor;
    } units[] = {{"", USEC_PER_MS},          {"us", 1},
                 {"ms", USEC_PER_MS},        {"s", USEC_PER_SEC},
                 {"min", 60 * USEC_PER_SEC}, {"h", 3600 * USEC_PER_SEC}};
    size_t i = 0;
    int64_t n = 0;
    for (; i < text.n && text.p[i] >= '0' && text.p[i] <= '9'; i++) {
        if (i == 9) /* far beyond any lag, and no unit can overflow it */
            return false;
        n = n * 10 + (text.p[i] - '0');
    }
    if (i == 0)
        return false;
    while (i < text.n && text.p[i] == ' ')
        i++;
    const struct slice unit = {text.p + i, text.n - i};
    for (size_t u = 0; u < ARRAY_LEN(units); u++)
        if (slice_ieq(unit, units[u].name)) {
            *out = n * units[u].factor;
            return true;
        }
    return false;
}
