#include "settings.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "proxy/core/sql/set_parse.h"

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
    return is_reset ? SETTINGS_WAS_RESET : SETTINGS_WAS_SET;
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

static bool copy_value(const struct set_value *v, struct settings_command *out)
{
    return (v->verbatim || v->token.kind == LEX_IDENT || v->token.kind == LEX_NUMBER) &&
           slice_copy(out->value, sizeof(out->value), v->verbatim ? v->text : v->token.text);
}

static enum settings_verb verb_of(const struct lex_token *t)
{
    return lex_is(t, "set")     ? SETTINGS_SET
           : lex_is(t, "show")  ? SETTINGS_SHOW
           : lex_is(t, "reset") ? SETTINGS_RESET
                                : SETTINGS_NONE;
}

bool settings_parse(struct slice sql, enum lex_syntax syntax, struct settings_command *out)
{
    static const enum set_verb verbs[] = {[SETTINGS_SET] = SET_VERB_SET,
                                          [SETTINGS_SHOW] = SET_VERB_SHOW,
                                          [SETTINGS_RESET] = SET_VERB_RESET};
    struct set_command c;
    struct lexer lx;
    if (LIKELY(!may_begin(sql)))
        return false;
    memset(out, 0, sizeof(*out));
    lex_init(&lx, sql, syntax);
    struct lex_token t = lex_next(&lx);
    out->verb = verb_of(&t);
    if (out->verb == SETTINGS_NONE)
        return false;
    set_parse_command(&lx, verbs[out->verb], &c);
    /* A name that is quoted as a whole, or has more parts, is left to a server. */
    if (!slice_starts(slice_of(c.name), "tanist.") || strchr(c.name, '.') != strrchr(c.name, '.') ||
        (c.form == SET_FORM_QUOTED && c.borrowed.n > 0))
        return false;
    snprintf(out->column, sizeof(out->column), "%.27s", c.name);
    out->name = settings_find(out->column);
    out->local = c.local;
    out->is_default = c.resets;
    t = lex_next(&lx);
    if (out->verb == SETTINGS_SET) {
        if (!copy_value(&c.value, out))
            return false;
        t = lex_next(&lx);
    }
    if (t.kind == LEX_SEMI)
        t = lex_next(&lx);
    return t.kind == LEX_END;
}
