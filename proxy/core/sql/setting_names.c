#include "setting_names.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "set_parse.h"

/* Texts within each other: a statement, its body, dynamic SQL, and a body in that. */
enum { LEVELS_MAX = 4 };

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
    /* The statement is a SELECT, and so runs its calls. */
    bool selects;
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

static void report_step(const struct walk *w, struct setting_step step)
{
    step.certain &= w->depth == 0;
    if (w->search->stepped && !w->defines)
        w->search->stepped(w->search->arg, &step);
}

static enum setting_action action_of(bool resets, struct slice value)
{
    return resets ? SETTING_RESETS : value.n > 0 ? SETTING_FILLS : SETTING_MAY_EMPTY;
}

/* Returns the text of an argument that is a constant or parameter, else nothing. */
static struct slice constant_argument(const struct set_value *v)
{
    const bool constant =
        lex_is_string(&v->token) || v->parameter || lex_is_word(&v->token, "true");
    return constant && v->cast <= SET_CAST_NEUTRAL ? v->text : (struct slice){0};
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
    const struct set_source source = {.values = w->depth == 0 ? w->search->values : NULL,
                                      .doubled = w->levels[w->depth].doubled};
    struct set_call c;
    (void)set_parse_call(&lx, source, &c);
    const struct slice name = constant_argument(&c.name);
    const bool local = is_true(constant_argument(&c.scope));
    const bool named = name.n > 0 && !memchr(name.p, '\\', name.n);
    report_name(w, name, local);
    report_step(
        w, (struct setting_step){.action = action_of(c.value.is_null, constant_argument(&c.value)),
                                 .name = named ? name : slice_of(NULL),
                                 .value = constant_argument(&c.value),
                                 .local = local,
                                 .certain = named && w->selects});
}

static void read_set(const struct walk *w, struct lexer lx, enum set_verb verb)
{
    struct set_command c;
    set_parse_command(&lx, verb, &c);
    /* Dynamic SQL may continue the name, by concatenation or by format(). */
    const char *const end = c.written.p + c.written.n;
    const bool continued = w->depth > 0 && (end == lx.end || *end == '%');
    const struct slice name = slice_of(continued ? NULL : c.name);
    /* A statement without a name is a syntax error. */
    if (w->depth == 0 && c.form == SET_FORM_NONE)
        return;
    if (verb == SET_VERB_SET)
        report_name(w, name, c.local);
    report_step(w, (struct setting_step){.action = action_of(c.resets, c.value.text),
                                         .name = c.form == SET_FORM_ALL ? slice_of(NULL) : name,
                                         .value = c.value.text,
                                         .local = c.local,
                                         .certain = name.n > 0});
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
    const struct slice content = set_parse_token(t, NULL).text;
    if (w->depth + 1 == LEVELS_MAX) {
        search_words(w, content);
        return;
    }
    struct level *l = &w->levels[++w->depth];
    *l = (struct level){.doubled = t->kind != LEX_DOLLAR};
    lex_init(&l->lx, content, w->search->syntax);
    l->has_dynamic_sql = has_execute(l->lx);
}

/* The lexer stands behind CREATE. */
static bool creates_code(struct lexer lx)
{
    static const char *const kinds[] = {"function", "procedure", "rule", "view", "policy", "or"};
    const struct lex_token t = lex_next(&lx);
    return lex_is_any(&t, kinds, ARRAY_LEN(kinds));
}

static bool may_run_code(const struct lex_token *command)
{
    static const char *const never[] = {"abort",     "begin", "close",   "commit", "deallocate",
                                        "discard",   "end",   "release", "reset",  "rollback",
                                        "savepoint", "set",   "show",    "start",  "unlisten"};
    return command->kind != LEX_SEMI && !lex_is_any(command, never, ARRAY_LEN(never));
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
        w->selects = lex_is(t, "select");
        if (w->search->runs_code && may_run_code(t))
            report_step(w, (struct setting_step){.action = SETTING_MAY_EMPTY});
    }
    if (first && lex_is(t, "set"))
        read_set(w, l->lx, SET_VERB_SET);
    /* DISCARD ALL includes RESET ALL, and its other forms name no setting. */
    else if (first && (lex_is(t, "reset") || lex_is(t, "discard")))
        read_set(w, l->lx, SET_VERB_RESET);
    else if (first && (lex_is(t, "rollback") || lex_is(t, "abort")))
        report_step(w, (struct setting_step){.action = SETTING_ROLLS_BACK});
    else if (lex_is(t, "set_config"))
        read_set_config(w, l->lx);
    else if (lex_is_string(t) && (l->has_body || l->has_dynamic_sql))
        enter_string(w, t);
}

void setting_names_scan(const struct setting_search *search, struct slice sql)
{
    BUG_ON(!search->found);
    struct walk w = {.search = search};
    lex_init(&w.levels[0].lx, sql, search->syntax);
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
