#include "setting_names.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "proxy/wire/decode.h"
#include "sqllex.h"

enum {
    /* Texts within each other: a statement, its body, dynamic SQL, and a body in that. */
    LEVELS_MAX = 4,
    /* Tokens of a call that are read ahead. Calls nest, and the time must stay linear. */
    CALL_AHEAD_MAX = 512,
};

struct level {
    struct lexer lx;
    struct lex_token prev;
    /* The strings of the current statement, or of the whole text, are code. */
    bool has_body, has_dynamic_sql;
    /* The text is written with each quote doubled. */
    bool doubled;
};

struct walk {
    const struct setting_search *search;
    struct level levels[LEVELS_MAX];
    unsigned depth;
    bool defines;
};

static bool is_name_byte(char c)
{
    return c == '.' || ((uint8_t)c < 128 && (lex_classes[(uint8_t)c] & LEX_CLASS_IDENT));
}

static void report_name(const struct walk *w, struct slice name, bool local)
{
    if (w->defines && local)
        return;
    bool readable = name.n <= SETTING_NAME_MAX;
    for (size_t i = 0; readable && i < name.n; i++)
        readable = is_name_byte(name.p[i]);
    const enum setting_scope scope = local ? SETTING_LOCAL : SETTING_SESSION;
    w->search->found(w->search->arg, readable ? name : (struct slice){0},
                     w->defines ? SETTING_DEFINED : scope);
}

/* Returns the text between the quotes of a string, as it is written. */
static struct slice string_content(const struct lex_token *t)
{
    const struct slice s = t->text;
    const bool dollar = t->kind == LEX_DOLLAR;
    const char *open = dollar ? memchr(s.p + 1, '$', s.n - 1) : memchr(s.p, '\'', s.n);
    BUG_ON(!open);
    const size_t head = (size_t)(open - s.p) + 1;
    return (struct slice){open + 1, s.n - head - (dollar ? head : 1)};
}

/* -- set_config() ------------------------------------------------------------------------------ */

static struct slice parameter_value(const struct walk *w, struct slice token)
{
    const struct msg_bind_rest *values = w->depth == 0 ? w->search->values : NULL;
    struct slice value = {0};
    unsigned number = 0;
    for (size_t i = 1; i < token.n && number <= UINT16_MAX; i++)
        number = 10 * number + (unsigned)(token.p[i] - '0');
    if (!values || number > values->n_params || number > CALL_AHEAD_MAX)
        return value;
    struct reader params = values->params;
    while (number-- > 0)
        if (!decode_value_next(&params, &value))
            return (struct slice){0};
    return value;
}

/* Returns the value of the next argument if that is a constant or parameter, else nothing. */
static struct slice constant_argument(const struct walk *w, struct lexer lx)
{
    static const char *const types[] = {"text", "varchar", "bool", "boolean"};
    struct slice value = {0};
    struct lex_token t = lex_next(&lx);
    if (w->levels[w->depth].doubled && slice_eq(t.text, "''")) {
        const char *close = memchr(lx.p, '\'', (size_t)(lx.end - lx.p));
        if (!close || lx.end - close < 2)
            return value;
        value = (struct slice){lx.p, (size_t)(close - lx.p)};
        lx.p = close + 2;
    } else if (lex_is_string(&t)) {
        value = string_content(&t);
    } else if (t.kind == LEX_PARAM) {
        value = parameter_value(w, t.text);
    } else if (t.kind == LEX_IDENT && lex_is(&t, "true")) {
        value = t.text;
    }
    for (t = lex_next(&lx); slice_eq(t.text, "::"); t = lex_next(&lx)) {
        t = lex_next(&lx);
        if (!lex_is_any(&t, types, ARRAY_LEN(types)))
            return (struct slice){0};
    }
    return lex_is_punct(&t, ',') || lex_is_punct(&t, ')') ? value : (struct slice){0};
}

/* Moves behind the next comma of the call. Returns false if none is found. */
static bool skip_argument(struct lexer *lx)
{
    for (int n = 0, depth = 0; n < CALL_AHEAD_MAX && depth >= 0; n++) {
        const struct lex_token t = lex_next(lx);
        if (depth == 0 && lex_is_punct(&t, ','))
            return true;
        depth += lex_is_punct(&t, '(') || lex_is_punct(&t, '[');
        depth -= lex_is_punct(&t, ')') || lex_is_punct(&t, ']');
    }
    return false;
}

static bool is_true(struct slice value)
{
    return slice_ieq(value, "true") || slice_ieq(value, "t") || slice_ieq(value, "on") ||
           slice_ieq(value, "1") || slice_ieq(value, "\1");
}

static void read_set_config(const struct walk *w, struct lexer lx)
{
    const struct lex_token paren = lex_next(&lx);
    if (!lex_is_punct(&paren, '('))
        return;
    const struct slice name = constant_argument(w, lx);
    const bool has_value = skip_argument(&lx);
    report_name(w, name, has_value && skip_argument(&lx) && is_true(constant_argument(w, lx)));
}

/* -- SET --------------------------------------------------------------------------------------- */

static bool dot_follows(struct lexer lx)
{
    const struct lex_token t = lex_next(&lx);
    return lex_is_punct(&t, '.');
}

/* SET has words of its own for some settings. */
static struct slice canonical_name(struct slice word)
{
    static const char *const forms[][2] = {{"time", "timezone"},
                                           {"xml", "xmloption"},
                                           {"session", "session_authorization"},
                                           {"authorization", "session_authorization"}};
    for (size_t i = 0; i < ARRAY_LEN(forms); i++)
        if (slice_ieq(word, forms[i][0]))
            return slice_of(forms[i][1]);
    return word;
}

static void read_set(const struct walk *w, struct lexer lx)
{
    char text[SETTING_NAME_MAX + 1], buf[LEX_NAME_MAX + 1];
    struct strbuf name;
    struct slice part;
    struct lex_token t = lex_next(&lx);
    const bool local = lex_is(&t, "local") && !dot_follows(lx);
    if (local || (lex_is(&t, "session") && !dot_follows(lx)))
        t = lex_next(&lx);
    strbuf_init(&name, text, sizeof(text));
    for (; lex_name(&t, buf, &part); t = lex_next(&lx)) {
        strbuf_add(&name, part.p, part.n);
        const char *const end = lx.p;
        /* Dynamic SQL may continue the name, by concatenation or by format(). */
        if (name.truncated || (w->depth > 0 && (end == lx.end || *end == '%')))
            break;
        t = lex_next(&lx);
        if (!lex_is_punct(&t, '.')) {
            report_name(w, canonical_name((struct slice){text, name.n}), local);
            return;
        }
        strbuf_addc(&name, '.');
    }
    /* A statement without a name is a syntax error. */
    if (w->depth > 0 || (t.kind >= LEX_IDENT && t.kind <= LEX_UIDENT))
        report_name(w, (struct slice){0}, local);
}

/* -- texts ------------------------------------------------------------------------------------- */

static bool opens_block(const struct lex_token *t)
{
    static const char *const words[] = {"begin", "then", "else", "loop"};
    return t->kind == LEX_IDENT && lex_is_any(t, words, ARRAY_LEN(words));
}

static bool has_execute(struct lexer lx)
{
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR; t = lex_next(&lx))
        if (lex_is(&t, "execute") || lex_is(&t, "spi_exec_query") || lex_is(&t, "spi_exec"))
            return true;
    return false;
}

/* Text that cannot be split into tokens is searched for words. */
static void search_words(const struct walk *w, struct slice text)
{
    struct setting_stream st = {0};
    if (setting_stream_feed(&st, text))
        report_name(w, (struct slice){0}, false);
}

static void enter_string(struct walk *w, const struct lex_token *t)
{
    if (w->depth + 1 == LEVELS_MAX) {
        search_words(w, string_content(t));
        return;
    }
    struct level *l = &w->levels[++w->depth];
    *l = (struct level){.doubled = t->kind != LEX_DOLLAR};
    lex_init(&l->lx, string_content(t), w->search->backslash);
    l->has_dynamic_sql = has_execute(l->lx);
}

/* The lexer stands behind CREATE. */
static bool creates_code(struct lexer lx)
{
    static const char *const kinds[] = {"function", "procedure", "rule", "view", "policy", "or"};
    const struct lex_token t = lex_next(&lx);
    return lex_is_any(&t, kinds, ARRAY_LEN(kinds));
}

static void take_token(struct walk *w, const struct lex_token *t)
{
    struct level *l = &w->levels[w->depth];
    const bool first = l->prev.kind == LEX_END || l->prev.kind == LEX_SEMI ||
                       (w->depth > 0 && opens_block(&l->prev)) ||
                       (l->doubled && l->has_dynamic_sql && lex_is_string(&l->prev));
    l->prev = *t;
    if (first)
        l->has_body = lex_is(t, "do");
    if (first && w->depth == 0) {
        w->defines = lex_is(t, "create") && creates_code(l->lx);
        l->has_body |= w->defines;
    }
    if (first && lex_is(t, "set"))
        read_set(w, l->lx);
    else if (lex_is(t, "set_config"))
        read_set_config(w, l->lx);
    else if (lex_is_string(t) && (l->has_body || l->has_dynamic_sql))
        enter_string(w, t);
}

void setting_names_scan(const struct setting_search *search, struct slice sql)
{
    BUG_ON(!search->found);
    struct walk w = {.search = search};
    lex_init(&w.levels[0].lx, sql, search->backslash);
    for (;;) {
        struct lexer *lx = &w.levels[w.depth].lx;
        const struct slice rest = {lx->p, (size_t)(lx->end - lx->p)};
        const struct lex_token t = lex_next(lx);
        if (t.kind > LEX_ERROR) {
            take_token(&w, &t);
            continue;
        }
        if (w.depth == 0)
            return;
        if (t.kind == LEX_ERROR)
            search_words(&w, rest);
        w.depth--;
    }
}

/* -- a text in pieces -------------------------------------------------------------------------- */

enum stream_state {
    STREAM_START = 0, /* a statement may begin */
    STREAM_WITHIN,
    STREAM_LOAD,
    STREAM_SET,
    STREAM_NAME, /* behind SET and one word */
    STREAM_DOT,
    STREAM_CUSTOM, /* behind SET and words with dots */
    STREAM_FOUND
};

static enum stream_state after_word(enum stream_state state, struct slice word)
{
    if (slice_ieq(word, "set_config") || slice_ieq(word, "setseed"))
        return STREAM_FOUND;
    if (state == STREAM_SET && slice_ieq(word, "seed"))
        return STREAM_FOUND;
    if (state == STREAM_SET)
        return slice_ieq(word, "session") ? STREAM_SET : STREAM_NAME;
    if (state == STREAM_DOT)
        return STREAM_CUSTOM;
    if (state == STREAM_CUSTOM && slice_ieq(word, "to"))
        return STREAM_FOUND;
    if (slice_ieq(word, "set"))
        return STREAM_SET;
    return state == STREAM_START && slice_ieq(word, "load") ? STREAM_LOAD : STREAM_WITHIN;
}

static enum stream_state after_byte(enum stream_state state, char c)
{
    if (state == STREAM_FOUND || (state == STREAM_LOAD && c == '\'') ||
        (state == STREAM_CUSTOM && c == '='))
        return STREAM_FOUND;
    /* A comment ends with a slash or a line. */
    if (c == ';' || c == '/' || (c == '\n' && state == STREAM_WITHIN))
        return STREAM_START;
    if (c == '"' || (lex_classes[(uint8_t)c] & LEX_CLASS_SPACE))
        return state;
    return c == '.' && state >= STREAM_SET ? STREAM_DOT : STREAM_WITHIN;
}

bool setting_stream_feed(struct setting_stream *st, struct slice piece)
{
    enum stream_state state = st->state;
    for (size_t i = 0; i < piece.n && state != STREAM_FOUND; i++) {
        const char c = piece.p[i];
        if (c != '$' && (lex_classes[(uint8_t)c] & LEX_CLASS_IDENT)) {
            if (st->word_n < sizeof(st->word))
                st->word[st->word_n++] = c;
            continue;
        }
        if (st->word_n > 0)
            state = after_word(state, (struct slice){st->word, st->word_n});
        st->word_n = 0;
        state = after_byte(state, c);
    }
    st->state = (uint8_t)state;
    return state == STREAM_FOUND;
}
