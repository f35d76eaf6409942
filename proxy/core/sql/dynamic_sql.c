#include "dynamic_sql.h"

#include <string.h>

#include "replication/base/bug.h"
#include "code_strings.h"
#include "command_pieces.h"
#include "sqllex.h"

/* DEPTH_MAX bounds the recursion. Each use of a variable reads the body again, and each token that is
 * read is a step. */
enum { DEPTH_MAX = 24, STEPS_PER_BYTE = 64, STEPS_MAX = 1 << 20 };

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* The end of the pieces that have been walked. */
struct position {
    /* enum pieces_state */
    unsigned state;
    /* The argument of format() that is next, from 1. It is 0 if alternatives disagree. */
    size_t argument;
};

/* Expressions of which one gives the next piece. */
struct alternatives {
    struct position before, behind;
    bool has_any;
};

/* A variable whose assignments are being walked. */
struct variable {
    const struct variable *outer;
    struct slice name;
    struct alternatives values;
    /* The types that the body has declared it with so far. */
    bool is_text, is_token;
};

struct walk {
    struct slice body;
    const char *arguments;
    enum lex_syntax syntax;
    bool unknown, joins;
    size_t steps_left;
    unsigned depth;
    struct position at;
    /* While the template of a format() is walked, these are its other arguments. */
    const struct slice *format_arguments;
    const struct variable *variable;
};

static void walk_expression(struct walk *w, struct slice expression);

/* Returns LEX_END once the command is unknown, which ends every loop. */
static struct lex_token take(struct walk *w, struct slice *rest)
{
    struct lexer lx;
    w->unknown |= w->steps_left == 0;
    if (w->unknown)
        return (struct lex_token){LEX_END, {rest->p, 0}};
    w->steps_left--;
    lex_init(&lx, *rest, w->syntax);
    const struct lex_token t = lex_next(&lx);
    w->unknown = t.kind == LEX_ERROR;
    *rest = (struct slice){lx.p, (size_t)(lx.end - lx.p)};
    return t;
}

static bool is_empty(struct walk *w, struct slice rest)
{
    return take(w, &rest).kind == LEX_END;
}

static bool is_any(struct slice text, const char *const *words)
{
    while (*words && !slice_ieq(text, *words))
        words++;
    return *words != NULL;
}

static bool take_if(struct walk *w, struct slice *rest, const char *const *words)
{
    struct slice ahead = *rest;
    const bool found = is_any(take(w, &ahead).text, words);
    *rest = found ? ahead : *rest;
    return found;
}

/* Takes the tokens up to one of `stops` outside of parentheses and CASE, or up to the statement's
 * end. Returns them without that one, which is left in *stop unless stop is NULL. */
static struct slice take_until(struct walk *w, struct slice *rest, const char *const *stops,
                               struct lex_token *stop)
{
    struct slice taken = {rest->p, 0};
    struct lex_token t = take(w, rest);
    for (int depth = 0; !lex_ends_statement(&t) && (depth > 0 || !is_any(t.text, stops));
         t = take(w, rest)) {
        depth += is_any(t.text, WORDS("(", "[", "case")) - is_any(t.text, WORDS(")", "]", "end"));
        taken.n = (size_t)(rest->p - taken.p);
    }
    if (stop)
        *stop = t;
    return taken;
}

static void skip_pg_catalog(struct walk *w, struct slice *rest)
{
    if (take_if(w, rest, WORDS("pg_catalog")))
        w->unknown |= !take_if(w, rest, WORDS("."));
}

static bool begins_statement(const struct lex_token *before)
{
    return is_any(before->text, WORDS(";", "begin", "declare", "then", "else", "loop", ">>"));
}

static enum pieces_type kind_of_type(struct walk *w, struct slice type)
{
    skip_pg_catalog(w, &type);
    const struct slice name = take(w, &type).text;
    return take_if(w, &type, WORDS(".", "%")) ? PIECES_OTHER : pieces_of_type(name);
}

static bool is_token_argument(const struct walk *w, struct slice name)
{
    for (const char *list = w->arguments; list && *list;) {
        const struct slice argument = str_list_next(&list), type = str_list_next(&list);
        if (slice_same(argument, name))
            return pieces_of_type(type) == PIECES_TOKEN;
    }
    return false;
}

/* ---- Pieces ---- */

static void move_to(struct walk *w, unsigned state)
{
    w->at.state = state;
    w->unknown |= (state & PIECES_UNKNOWN) != 0;
}

static void add_token(struct walk *w)
{
    w->joins = true;
    move_to(w, pieces_add_token(w->at.state));
}

/* Ends one alternative at the walk's position, and goes back for the next. */
static void end_alternative(struct walk *w, struct alternatives *a)
{
    const bool agree = !a->has_any || a->behind.argument == w->at.argument;
    a->behind = (struct position){a->behind.state | w->at.state, agree ? w->at.argument : 0};
    a->has_any = true;
    w->at = a->before;
}

static void walk_alternative(struct walk *w, struct alternatives *a, struct slice expression)
{
    walk_expression(w, expression);
    end_alternative(w, a);
}

static void walk_format_argument(struct walk *w, size_t number)
{
    const struct slice *const arguments = w->format_arguments;
    struct slice rest = *arguments, argument = {rest.p, 0};
    for (size_t i = 0; i < number && !w->unknown; i++)
        argument = take_until(w, &rest, WORDS(","), NULL);
    w->format_arguments = NULL;
    walk_expression(w, argument);
    w->format_arguments = arguments;
}

/* p follows the percent sign of a specifier such as %2$s. Returns the specifier's end. */
static const char *walk_specifier(struct walk *w, const char *p, const char *end)
{
    enum { NUMBER_MAX = 100 };
    size_t number = 0;
    for (; p < end && str_is_digit(*p) && number < NUMBER_MAX; p++)
        number = number * 10 + (size_t)(*p - '0');
    if (p < end && *p == '$')
        p++;
    else
        number = w->at.argument;
    const char type = p < end ? *p++ : '\0';
    if (type == '%') {
        move_to(w, pieces_add_text(w->at.state, slice_of("%")));
        return p;
    }
    if (type == 's')
        walk_format_argument(w, number);
    else if (type != 'I' && type != 'L')
        w->unknown = true;
    /* The search of strings takes a word behind the specifier for a longer one. */
    if (type == 'L')
        move_to(w, pieces_add_token(w->at.state));
    else if (type != 's' || (p < end && (lex_classes[(uint8_t)*p] & LEX_CLASS_IDENT)))
        add_token(w);
    w->at.argument = number > 0 ? number + 1 : 0;
    return p;
}

/* p is at a backslash or a quote within a string. Returns the end of that sequence. */
static const char *walk_escape(struct walk *w, const char *p, const char *end)
{
    /* The string goes on in the next line. */
    if (p[0] == '\'' && p[1] != '\'') {
        const char *again = memchr(p + 1, '\'', (size_t)(end - p - 1));
        w->unknown |= !again || slice_trim((struct slice){p + 1, (size_t)(again - p - 1)}).n > 0;
        return again ? again + 1 : end;
    }
    const bool is_blank = p[1] == 'n' || p[1] == 'r' || p[1] == 't';
    w->unknown |= !is_blank && p[1] != '\'' && p[1] != '\\';
    move_to(w, pieces_add_text(w->at.state, slice_of(is_blank ? " " : "'")));
    return p + 2;
}

static void walk_string(struct walk *w, const struct lex_token *t)
{
    const struct slice inner = code_string_inner(t);
    const bool quotes = t->kind != LEX_DOLLAR,
               escapes = t->kind == LEX_ESTRING || (quotes && (w->syntax & LEX_BACKSLASH));
    w->unknown |= t->kind == LEX_USTRING;
    w->joins |= w->at.state != PIECES_START;
    for (const char *p = inner.p, *end = inner.p + inner.n; !w->unknown;) {
        const char *const begin = p;
        while (p < end && !(*p == '%' && w->format_arguments) && !(*p == '\'' && quotes) &&
               !(*p == '\\' && escapes))
            p += lex_syntax_step(w->syntax, p, end);
        move_to(w, pieces_add_text(w->at.state, (struct slice){begin, (size_t)(p - begin)}));
        w->unknown |= end - p == 1;
        if (end - p < 2)
            return;
        p = *p == '%' ? walk_specifier(w, p + 1, end) : walk_escape(w, p, end);
    }
}

/* ---- Variables ---- */

static bool is_named(const struct lex_token *t, struct slice name)
{
    char buf[LEX_NAME_MAX + 1];
    struct slice folded;
    return (t->kind == LEX_IDENT || t->kind == LEX_QIDENT) && lex_name(t, buf, &folded) &&
           slice_same(folded, name);
}

/* rest follows the variable's name in its declaration. */
static void walk_declaration(struct walk *w, struct variable *v, struct slice rest)
{
    struct lex_token stop;
    (void)take_if(w, &rest, WORDS("constant"));
    const enum pieces_type kind =
        kind_of_type(w, take_until(w, &rest, WORDS(":=", "=", "default"), &stop));
    w->unknown |= kind == PIECES_OTHER;
    v->is_text |= kind == PIECES_TEXT;
    v->is_token |= kind == PIECES_TOKEN;
    if (kind == PIECES_TEXT && !lex_ends_statement(&stop))
        walk_alternative(w, &v->values, take_until(w, &rest, WORDS(";"), NULL));
}

/* rest follows the variable's name in a FOR. A loop over a range declares an integer. */
static void walk_loop(struct walk *w, struct variable *v, struct slice rest)
{
    struct lex_token dot;
    w->unknown |= !take_if(w, &rest, WORDS("in"));
    const struct slice source = take_until(w, &rest, WORDS("loop"), NULL);
    if (take_if(w, &(struct slice){source.p, source.n}, WORDS("select"))) {
        walk_alternative(w, &v->values, source);
        return;
    }
    rest = source;
    do
        (void)take_until(w, &rest, WORDS("."), &dot);
    while (!lex_ends_statement(&dot) && !slice_starts(rest, "."));
    w->unknown |= lex_ends_statement(&dot);
    v->is_token = true;
}

/* What the tokens before the present one show. */
struct context {
    struct lex_token before, second_last;
    /* A statement begins, perhaps with the label of a block and a dot. */
    bool at_statement;
    bool in_declarations;
    /* INTO or FOR has begun a list of variables. */
    bool in_targets;
    /* The statement is CALL or GET DIAGNOSTICS, which can assign to each variable that it names. */
    bool assigns_any;
    /* The body from the beginning of the statement, if that is a SELECT. */
    struct slice select;
};

/* rest begins with the token t. */
static void follow(struct context *c, const struct lex_token *t, struct slice rest)
{
    if (t->kind == LEX_SEMI || lex_is_word(t, "loop"))
        *c = (struct context){.in_declarations = c->in_declarations};
    if (is_any(t->text, WORDS("declare", "begin")))
        c->in_declarations = lex_is_word(t, "declare");
    if (c->at_statement && lex_is_word(t, "select"))
        c->select = rest;
    c->assigns_any |= c->at_statement && is_any(t->text, WORDS("call", "get"));
    if (is_any(t->text, WORDS("into", "for", "foreach")))
        c->in_targets = true;
    else if (is_any(t->text, WORDS("from", "in", "using", "select", "execute", "(")))
        c->in_targets = false;
    c->at_statement =
        begins_statement(t) || (lex_is_punct(t, '.') && begins_statement(&c->second_last));
    c->second_last = c->before;
    c->before = *t;
}

/* rest follows a mention of the variable. */
static void walk_mention(struct walk *w, struct variable *v, const struct context *c,
                         struct slice rest)
{
    if (c->at_statement && c->in_declarations)
        walk_declaration(w, v, rest);
    else if (v->is_token && !v->is_text)
        return;
    else if (c->at_statement && take_if(w, &rest, WORDS(":=", "=")))
        walk_alternative(w, &v->values, take_until(w, &rest, WORDS(";"), NULL));
    else if (lex_is_word(&c->before, "for"))
        walk_loop(w, v, rest);
    else if (c->select.n > 0 && is_any(c->before.text, WORDS("into", "strict")))
        walk_alternative(w, &v->values, c->select);
    else
        w->unknown |= c->assigns_any || c->in_targets;
}

/* Each assignment counts, since any may be the last. One that extends the variable goes on from
 * those before it. */
static void walk_variable(struct walk *w, struct slice name)
{
    for (const struct variable *open = w->variable; open; open = open->outer) {
        if (!slice_same(open->name, name))
            continue;
        w->unknown |= w->format_arguments != NULL;
        w->at.state = open->values.has_any ? open->values.behind.state : w->at.state;
        return;
    }
    struct variable v = {.outer = w->variable, .name = name, .values.before = w->at};
    struct context c = {.before = {LEX_SEMI, slice_of(";")}, .at_statement = true};
    w->variable = &v;
    for (struct slice rest = w->body;;) {
        const struct slice from_token = rest;
        const struct lex_token t = take(w, &rest);
        if (t.kind <= LEX_ERROR)
            break;
        if (is_named(&t, name))
            walk_mention(w, &v, &c, rest);
        follow(&c, &t, from_token);
    }
    w->variable = v.outer;
    w->unknown |= !v.is_text && !v.is_token;
    if (v.is_token) {
        add_token(w);
        end_alternative(w, &v.values);
    }
    w->at = v.values.has_any ? v.values.behind : w->at;
}

/* ---- Expressions ---- */

static void walk_name(struct walk *w, const struct lex_token *t)
{
    char buf[LEX_NAME_MAX + 1];
    struct slice name = t->text;
    const bool is_name = (t->kind == LEX_IDENT || t->kind == LEX_QIDENT) && lex_name(t, buf, &name);
    if (t->kind == LEX_NUMBER || pieces_name_is_token(name) || is_token_argument(w, name))
        add_token(w);
    else if (!is_name)
        w->unknown = true;
    else if (!lex_is_word(t, "null"))
        walk_variable(w, name);
}

static void walk_format(struct walk *w, struct slice arguments)
{
    const struct slice template = take_until(w, &arguments, WORDS(","), NULL);
    const size_t outer_argument = w->at.argument;
    /* The outer call would read the specifiers in this one's result. */
    w->unknown |= w->format_arguments != NULL;
    w->format_arguments = &arguments;
    w->at.argument = 1;
    walk_expression(w, template);
    w->at.argument = outer_argument;
    w->format_arguments = NULL;
}

static void walk_call(struct walk *w, struct slice function, struct slice arguments)
{
    struct alternatives values = {.before = w->at};
    if (pieces_call_is_token(function)) {
        add_token(w);
    } else if (slice_ieq(function, "to_char")) {
        (void)take_until(w, &arguments, WORDS(","), NULL);
        w->unknown |= take(w, &arguments).kind != LEX_STRING || !is_empty(w, arguments);
        add_token(w);
    } else if (slice_ieq(function, "format")) {
        walk_format(w, arguments);
    } else if (slice_ieq(function, "concat")) {
        while (!is_empty(w, arguments))
            walk_expression(w, take_until(w, &arguments, WORDS(","), NULL));
    } else if (slice_ieq(function, "coalesce")) {
        while (!is_empty(w, arguments))
            walk_alternative(w, &values, take_until(w, &arguments, WORDS(","), NULL));
        w->at = values.behind;
    } else if (slice_ieq(function, "string_agg") && !w->format_arguments) {
        (void)take_if(w, &arguments, WORDS("distinct"));
        const struct slice item = take_until(w, &arguments, WORDS(","), NULL);
        walk_expression(w, item);
        walk_expression(w, take_until(w, &arguments, WORDS("order"), NULL));
        walk_expression(w, item);
    } else {
        w->unknown = true;
    }
}

/* *rest follows the word CASE, and then its END. */
static void walk_case(struct walk *w, struct slice *rest)
{
    struct alternatives results = {.before = w->at};
    struct lex_token stop = {0};
    do {
        if (!lex_is_word(&stop, "else"))
            (void)take_until(w, rest, WORDS("then"), NULL);
        walk_alternative(w, &results, take_until(w, rest, WORDS("when", "else", "end"), &stop));
    } while (is_any(stop.text, WORDS("when", "else")));
    w->at = results.behind;
}

static void walk_operand(struct walk *w, struct slice rest)
{
    skip_pg_catalog(w, &rest);
    const struct lex_token t = take(w, &rest);
    if (lex_is_string(&t))
        walk_string(w, &t);
    else if (lex_is_word(&t, "case"))
        walk_case(w, &rest);
    else if (lex_is_punct(&t, '('))
        walk_expression(w, take_until(w, &rest, WORDS(")"), NULL));
    else if (take_if(w, &rest, WORDS("(")))
        walk_call(w, t.text, take_until(w, &rest, WORDS(")"), NULL));
    else if (is_empty(w, rest))
        walk_name(w, &t);
    w->unknown |= !is_empty(w, rest);
}

/* A cast to a text keeps what its operand is. */
static void walk_term(struct walk *w, struct slice rest)
{
    const struct slice operand = take_until(w, &rest, WORDS("::"), NULL);
    enum pieces_type kind = PIECES_TEXT;
    while (!is_empty(w, rest)) {
        const enum pieces_type cast = kind_of_type(w, take_until(w, &rest, WORDS("::"), NULL));
        kind = cast == PIECES_TEXT ? kind : cast;
    }
    if (kind == PIECES_TEXT)
        walk_operand(w, operand);
    else if (kind == PIECES_TOKEN)
        add_token(w);
    else
        w->unknown = true;
}

/* A query stands for its first column. Arithmetic on tokens gives a token, as joining them does. */
static void walk_expression(struct walk *w, struct slice expression)
{
    struct lex_token stop;
    w->unknown |= w->depth == DEPTH_MAX;
    if (w->unknown)
        return;
    if (take_if(w, &expression, WORDS("select"))) {
        struct slice rest = expression;
        (void)take_until(w, &rest, WORDS("union"), &stop);
        w->unknown |= !lex_ends_statement(&stop);
        (void)take_if(w, &expression, WORDS("distinct"));
        expression = take_until(w, &expression, WORDS(",", "as", "into", "from"), NULL);
    }
    w->depth++;
    do
        walk_term(w, take_until(w, &expression, WORDS("||", "+", "-", "*", "/"), &stop));
    while (!lex_ends_statement(&stop));
    w->depth--;
}

enum dynamic_sql dynamic_sql_judge(struct slice body, const char *arguments, enum lex_syntax syntax)
{
    struct walk w = {.body = body, .arguments = arguments, .syntax = syntax};
    w.steps_left = body.n < STEPS_MAX / STEPS_PER_BYTE ? (body.n + 1) * STEPS_PER_BYTE : STEPS_MAX;
    struct lex_token before = {LEX_SEMI, slice_of(";")};
    for (struct lex_token t; (t = take(&w, &body)).kind > LEX_ERROR; before = t) {
        struct slice rest = body;
        if (!lex_is_word(&t, "execute") || take_if(&w, &rest, WORDS(":=", "=")) ||
            !(begins_statement(&before) || is_any(before.text, WORDS("query", "in", "for"))))
            continue;
        w.at = (struct position){.state = PIECES_START};
        walk_expression(&w, take_until(&w, &rest, WORDS("into", "using", "loop"), NULL));
    }
    BUG_ON(w.depth != 0 || w.variable);
    return w.unknown ? DYNAMIC_UNKNOWN : w.joins ? DYNAMIC_JOINED : DYNAMIC_CONSTANT;
}
