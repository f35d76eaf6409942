#include "command_pieces.h"

#include "replication/base/bug.h"
#include "sqllex.h"
#include "sqlwords.h"

static bool is_word_byte(char c)
{
    return lex_classes[(uint8_t)c] & LEX_CLASS_IDENT;
}

static bool begins_with_parenthesis(struct slice s)
{
    size_t at = 0;
    while (at < s.n && (str_is_space(s.p[at]) || s.p[at] == '"'))
        at++;
    return at < s.n && s.p[at] == '(';
}

unsigned pieces_add_token(unsigned state)
{
    if (state & (PIECES_AT_COMMAND | PIECES_IN_COMMAND | PIECES_UNKNOWN))
        return PIECES_UNKNOWN;
    return state | PIECES_IN_WORD | (state & PIECES_AT_EXPRESSION ? PIECES_BEHIND_NAME : 0U);
}

/* rest is what follows the word in its string. */
static unsigned add_word(unsigned state, struct slice written, struct slice rest)
{
    /* The name behind these words is not called, even if a parenthesis follows. */
    static const char *const before_objects[] = {"analyze",    "as",    "copy", "exists",
                                                 "function",   "into",  "only", "procedure",
                                                 "references", "table", "view"};
    char buf[LEX_NAME_MAX + 1];
    struct slice word;
    if (!lex_name(&(struct lex_token){LEX_IDENT, written}, buf, &word))
        return pieces_add_token(state);
    const unsigned flags = word_find(word).flags;
    if ((state & PIECES_IN_WORD) && !(flags & WORD_HARD))
        return pieces_add_token(state);
    /* The code of a DO has its own variables, and may be in any language. */
    if ((state & PIECES_AT_COMMAND) && slice_eq(word, "do"))
        return PIECES_UNKNOWN;
    unsigned next = state & PIECES_BEHIND_JOIN;
    if (slice_eq_any(word, before_objects, ARRAY_LEN(before_objects)) ||
        (slice_eq(word, "on") && !next))
        return next;
    next |= slice_eq(word, "join") || slice_eq(word, "merge") ? PIECES_BEHIND_JOIN : 0U;
    if (flags & (WORD_HARD | WORD_SOFT))
        return next | PIECES_IN_WORD | PIECES_AT_EXPRESSION;
    next |= (state & PIECES_AT_COMMAND) && rest.n == 0 ? PIECES_IN_COMMAND : 0U;
    if (state & PIECES_AT_EXPRESSION)
        next |= PIECES_AT_EXPRESSION | (begins_with_parenthesis(rest) ? 0U : PIECES_BEHIND_NAME);
    return next | PIECES_IN_WORD;
}

static unsigned add_byte(unsigned state, char c)
{
    const unsigned elsewhere = (state & PIECES_BEHIND_JOIN) | PIECES_AT_EXPRESSION;
    if (str_is_space(c))
        return state & PIECES_IN_WORD ? (state & ~(unsigned)PIECES_IN_WORD) | elsewhere : state;
    switch (c) {
    case '"':
        return state;
    case '.':
        return state & (PIECES_BEHIND_JOIN | PIECES_AT_EXPRESSION);
    case ';':
        return PIECES_START;
    case '(':
        return state & PIECES_BEHIND_NAME ? PIECES_UNKNOWN : elsewhere;
    default:
        return elsewhere;
    }
}

unsigned pieces_add_text(unsigned state, struct slice text)
{
    BUG_ON(text.n > 0 && !text.p);
    if (text.n > 0 && (state & PIECES_IN_COMMAND))
        return PIECES_UNKNOWN;
    for (size_t at = 0; at < text.n && !(state & PIECES_UNKNOWN);) {
        struct slice word = {text.p + at, 0};
        for (; at < text.n && is_word_byte(text.p[at]); at++)
            word.n++;
        state = word.n > 0 ? add_word(state, word, (struct slice){text.p + at, text.n - at})
                           : add_byte(state, text.p[at++]);
    }
    return state;
}

enum pieces_type pieces_of_type(struct slice name)
{
    static const char *const texts[] = {"text", "varchar", "character", "name"};
    /* The text of a time has several tokens, but neither a quote nor a parenthesis. */
    static const char *const tokens[] = {
        "int",    "integer",  "smallint",     "bigint",  "int2",      "int4",        "int8",
        "oid",    "numeric",  "decimal",      "real",    "float",     "float4",      "float8",
        "double", "bool",     "boolean",      "date",    "timestamp", "timestamptz", "interval",
        "uuid",   "regclass", "regnamespace", "regrole", "regtype"};
    if (slice_ieq_any(name, texts, ARRAY_LEN(texts)))
        return PIECES_TEXT;
    return slice_ieq_any(name, tokens, ARRAY_LEN(tokens)) ? PIECES_TOKEN : PIECES_OTHER;
}

bool pieces_name_is_token(struct slice name)
{
    /* These hold the name of an existing object, or a word of the server. */
    static const char *const names[] = {
        "tg_table_name", "tg_table_schema", "tg_relname",   "tg_relid",     "tg_name",
        "tg_op",         "current_schema",  "current_user", "session_user", "current_date"};
    return slice_ieq_any(name, names, ARRAY_LEN(names));
}

bool pieces_call_is_token(struct slice name)
{
    static const char *const names[] = {
        "quote_ident", "quote_literal", "quote_nullable",   "to_regclass",
        "format_type", "pg_typeof",     "current_database", "current_schema",
        "count",       "nextval",       "extract",          "date_part",
        "md5",         "now",           "clock_timestamp"};
    return slice_ieq_any(name, names, ARRAY_LEN(names));
}
