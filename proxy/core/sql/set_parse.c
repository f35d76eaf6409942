#include "set_parse.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "proxy/wire/decode.h"

/* Calls nest, so only these bounds keep the time for a whole text linear. */
enum { CALL_TOKENS_MAX = 512, CALLS_NESTED_MAX = 8, PARAMETER_MAX = 512 };

static struct lex_token peek_token(struct lexer lx)
{
    return lex_next(&lx);
}

static bool take_if(struct lexer *lx, const char *text)
{
    struct lexer ahead = *lx;
    if (!slice_ieq(lex_next(&ahead).text, text))
        return false;
    *lx = ahead;
    return true;
}

/* -- values ------------------------------------------------------------------------------------ */

static struct slice string_content(const struct lex_token *t)
{
    const struct slice s = t->text;
    const bool dollar = t->kind == LEX_DOLLAR;
    const char *open = dollar ? memchr(s.p + 1, '$', s.n - 1) : memchr(s.p, '\'', s.n);
    BUG_ON(!open);
    const size_t head = (size_t)(open - s.p) + 1;
    return (struct slice){open + 1, s.n - head - (dollar ? head : 1)};
}

static void read_parameter(const struct msg_bind_rest *values, struct set_value *v)
{
    const struct slice digits = {v->token.text.p + 1, v->token.text.n - 1};
    struct slice text = {0};
    uint64_t number = 0;
    if (!values || !slice_to_u64(digits, &number) || number == 0 || number > values->n_params ||
        number > PARAMETER_MAX)
        return;
    struct reader params = values->params;
    for (unsigned i = 0; i < number; i++)
        if (!decode_value_next(&params, &text))
            return;
    v->parameter = (unsigned)number;
    v->text = text;
    v->is_null = !text.p;
    v->verbatim = !v->is_null;
}

struct set_value set_parse_token(const struct lex_token *t, const struct msg_bind_rest *values)
{
    BUG_ON(!t);
    struct set_value v = {.token = *t, .is_null = lex_is_word(t, "null")};
    if (t->kind == LEX_PARAM) {
        read_parameter(values, &v);
    } else if (lex_is_string(t)) {
        v.text = string_content(t);
        v.verbatim = t->text.p[0] == '\'' && !memchr(v.text.p, '\'', v.text.n) &&
                     !memchr(v.text.p, '\\', v.text.n);
    } else if (t->kind == LEX_QIDENT) {
        v.text = (struct slice){t->text.p + 1, t->text.n - 2};
    } else if (t->kind == LEX_NUMBER || (t->kind == LEX_IDENT && !v.is_null)) {
        v.text = t->text;
    }
    return v;
}

static enum set_cast cast_to(const struct lex_token *type)
{
    static const char *const neutral[] = {"varchar", "bool", "boolean"};
    static const char *const builtin[] = {"uuid", "int", "integer", "bigint", "json", "jsonb"};
    if (lex_is(type, "text"))
        return SET_CAST_TEXT;
    if (lex_is_any(type, neutral, ARRAY_LEN(neutral)))
        return SET_CAST_NEUTRAL;
    return lex_is_any(type, builtin, ARRAY_LEN(builtin)) ? SET_CAST_BUILTIN : SET_CAST_OTHER;
}

enum set_cast set_parse_casts(struct lexer *lx, struct lex_token *at)
{
    BUG_ON(!lx || !at);
    enum set_cast highest = SET_CAST_NONE;
    for (; slice_eq(at->text, "::"); *at = lex_next(lx)) {
        const struct lex_token type = lex_next(lx);
        enum set_cast cast = cast_to(&type);
        struct lexer ahead = *lx;
        if (take_if(&ahead, "[") && take_if(&ahead, "]")) {
            *lx = ahead;
            cast = cast == SET_CAST_OTHER ? cast : SET_CAST_BUILTIN;
        }
        highest = cast > highest ? cast : highest;
    }
    return highest;
}

/* -- calls ------------------------------------------------------------------------------------- */

static bool ends_argument(const struct lex_token *t)
{
    return lex_is_punct(t, ',') || lex_is_punct(t, ')');
}

/* Returns the token that ends the argument in which t stands, or LEX_END. */
static struct lex_token skip_expression(struct lexer *lx, struct lex_token t)
{
    int depth = 0, calls = 0;
    for (int n = 0; n < CALL_TOKENS_MAX && calls < CALLS_NESTED_MAX && t.kind > LEX_ERROR; n++) {
        if (depth == 0 && ends_argument(&t))
            return t;
        depth += lex_is_punct(&t, '(') || lex_is_punct(&t, '[');
        depth -= lex_is_punct(&t, ')') || lex_is_punct(&t, ']');
        calls += lex_is(&t, "set_config");
        t = lex_next(lx);
    }
    return (struct lex_token){0};
}

/* Returns the token behind the argument. *out stays as it is if that is computed. */
static struct lex_token read_argument(struct lexer *lx, struct set_source source,
                                      struct set_value *out)
{
    struct lex_token t = lex_next(lx);
    if (t.kind <= LEX_ERROR || t.kind >= LEX_OP)
        return skip_expression(lx, t);
    struct set_value v = set_parse_token(&t, source.values);
    if (source.doubled && slice_eq(t.text, "''")) {
        const char *close = memchr(lx->p, '\'', (size_t)(lx->end - lx->p));
        if (!close || lx->end - close < 2)
            return skip_expression(lx, t);
        v.text = (struct slice){lx->p, (size_t)(close - lx->p)};
        v.verbatim = false;
        lx->p = close + 2;
    }
    t = lex_next(lx);
    v.cast = set_parse_casts(lx, &t);
    if (ends_argument(&t))
        *out = v;
    return skip_expression(lx, t);
}

bool set_parse_call(struct lexer *lx, struct set_source source, struct set_call *out)
{
    BUG_ON(!lx || !out);
    struct set_value *const arguments[] = {&out->name, &out->value, &out->scope};
    *out = (struct set_call){0};
    for (size_t i = 0; i < ARRAY_LEN(arguments); i++) {
        const struct lex_token end = read_argument(lx, source, arguments[i]);
        if (!lex_is_punct(&end, i + 1 < ARRAY_LEN(arguments) ? ',' : ')'))
            return false;
    }
    out->local = lex_is_word(&out->scope.token, "true") && out->scope.cast == SET_CAST_NONE;
    return true;
}

/* -- commands ---------------------------------------------------------------------------------- */

/* A key word is a name like any other if one of these follows it. */
static bool continues_name(struct lexer lx)
{
    const struct lex_token t = lex_next(&lx);
    return lex_is_punct(&t, '.') || lex_is_word(&t, "to") || slice_starts(t.text, "=");
}

static bool read_key_words(struct lexer *lx, struct set_command *out)
{
    static const struct {
        const char *first, *second, *name;
        enum set_form form;
    } forms[] = {
        {"time", "zone", "timezone", SET_FORM_KEYWORD},
        {"names", NULL, "client_encoding", SET_FORM_KEYWORD},
        {"schema", NULL, "search_path", SET_FORM_KEYWORD},
        {"role", NULL, "role", SET_FORM_KEYWORD},
        {"session", "authorization", "session_authorization", SET_FORM_CLAUSE},
        {"session", "characteristics", "characteristics", SET_FORM_CLAUSE},
        {"xml", "option", "xmloption", SET_FORM_CLAUSE},
        {"transaction", NULL, "transaction", SET_FORM_TRANSACTION},
        {"constraints", NULL, "constraints", SET_FORM_CONSTRAINTS},
        {"all", NULL, "all", SET_FORM_ALL},
    };
    struct lexer behind = *lx;
    const struct lex_token first = lex_next(&behind);
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        struct lexer ahead = behind;
        if (!lex_is_word(&first, forms[i].first) ||
            (forms[i].second && !take_if(&ahead, forms[i].second)) || continues_name(ahead))
            continue;
        *lx = ahead;
        out->form = forms[i].form;
        out->assigns = true;
        out->borrowed = slice_of(forms[i].name);
        out->written = (struct slice){first.text.p, (size_t)(lx->p - first.text.p)};
        return slice_copy(out->name, sizeof(out->name), out->borrowed);
    }
    return false;
}

static void read_dotted_name(struct lexer *lx, struct set_command *out)
{
    char buf[LEX_NAME_MAX + 1];
    struct strbuf name;
    struct slice part;
    const struct lex_token first = peek_token(*lx);
    bool readable = true;
    strbuf_init(&name, out->name, sizeof(out->name));
    for (struct lex_token t = first;; t = peek_token(*lx)) {
        readable = readable && lex_name(&t, buf, &part);
        if (t.kind < LEX_IDENT || t.kind > LEX_UIDENT)
            break;
        (void)lex_next(lx);
        if (out->form != SET_FORM_QUOTED)
            out->form = t.kind == LEX_IDENT ? SET_FORM_BARE : SET_FORM_QUOTED;
        out->written = (struct slice){first.text.p, (size_t)(lx->p - first.text.p)};
        /* Quotes do not make the name of a setting case-sensitive: guc_name_compare(). */
        for (size_t i = 0; readable && i < part.n; i++)
            strbuf_addc(&name, str_lower(part.p[i]));
        if (!take_if(lx, "."))
            break;
        strbuf_addc(&name, '.');
    }
    if (!readable || name.truncated)
        out->name[0] = '\0';
    else if (out->written.n == first.text.n)
        out->borrowed = set_parse_token(&first, NULL).text;
    else if (out->written.n == name.n)
        out->borrowed = out->written;
}

static void read_name_and_scope(struct lexer *lx, enum set_verb verb, struct set_command *out)
{
    if (read_key_words(lx, out))
        return;
    struct lexer ahead = *lx;
    const bool local = take_if(&ahead, "local");
    if (verb == SET_VERB_SET && (local || take_if(&ahead, "session")) && !continues_name(ahead)) {
        *lx = ahead;
        out->local = local;
        if (read_key_words(lx, out))
            return;
    }
    read_dotted_name(lx, out);
}

void set_parse_command(struct lexer *lx, enum set_verb verb, struct set_command *out)
{
    BUG_ON(!lx || !out);
    *out = (struct set_command){.resets = verb == SET_VERB_RESET, .written = {lx->p, 0}};
    read_name_and_scope(lx, verb, out);
    if (verb != SET_VERB_SET)
        return;
    out->assigns = out->assigns || take_if(lx, "to") || take_if(lx, "=");
    struct lexer ahead = *lx;
    const struct lex_token value = lex_next(&ahead), then = lex_next(&ahead);
    if (out->assigns && !lex_ends_statement(&value) && lex_ends_statement(&then))
        out->value = set_parse_token(&value, NULL);
    out->resets = lex_is_word(&value, "default");
    if (out->form == SET_FORM_KEYWORD)
        out->resets |= (slice_eq(out->borrowed, "timezone") && lex_is_word(&value, "local")) ||
                       (slice_eq(out->borrowed, "client_encoding") && lex_ends_statement(&value));
}
