#include "plain_set.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "set_parse.h"

struct set_parser {
    struct lexer lx;
    struct lex_token at;
    const struct msg_bind_rest *values;
    struct plain_sets *out;
};

static bool skip_if(struct set_parser *p, bool found)
{
    if (found)
        p->at = lex_next(&p->lx);
    return found;
}

static bool skip_word(struct set_parser *p, const char *word)
{
    return skip_if(p, lex_is_word(&p->at, word));
}

static bool skip_sign(struct set_parser *p, const char *sign)
{
    return skip_if(p, slice_eq(p->at.text, sign));
}

/* The excluded settings change others too, belong to the transaction, have a second name, or have
 * rules of their own in tanist. */
static bool is_plain_name(struct slice name)
{
    static const char *const excluded[] = {"seed",
                                           "session_authorization",
                                           "sort_mem",
                                           "synchronous_commit",
                                           "tanist",
                                           "transaction_deferrable",
                                           "transaction_isolation",
                                           "transaction_read_only",
                                           "vacuum_mem"};
    struct slice first = name;
    for (size_t i = name.n; i-- > 0;) {
        if (name.p[i] == '.')
            first.n = i;
        else if (!str_is_alnum(name.p[i]) && name.p[i] != '_')
            return false;
    }
    return first.n > 0 && name.n <= LEX_NAME_MAX &&
           !slice_ieq_any(first, excluded, ARRAY_LEN(excluded));
}

static bool add_plain_set(struct set_parser *p, const struct plain_set *set)
{
    if (p->out->n == PLAIN_SETS_MAX || !is_plain_name(set->name))
        return false;
    p->out->sets[p->out->n++] = *set;
    return true;
}

static struct slice if_printable(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] < ' ' || text.p[i] > '~')
            return (struct slice){0};
    return text;
}

static struct slice constant_value(const struct set_value *v)
{
    enum { INTEGER_DIGITS_MAX = 9 };
    const struct slice text = v->text, unknown = {0};
    uint64_t number = 0;
    if (v->token.kind == LEX_NUMBER) {
        const bool canonical = text.n <= INTEGER_DIGITS_MAX && (text.n == 1 || text.p[0] != '0');
        return canonical && slice_to_u64(text, &number) ? text : unknown;
    }
    return v->verbatim ? if_printable(text) : unknown;
}

/* p is positioned after the setting's name. `role` is excluded, because no query shows whether it
 * was reset or set to NONE. */
static bool is_plain_reset(const struct set_parser *p, const struct set_command *c,
                           enum set_verb verb)
{
    if (c->local || slice_ieq(c->borrowed, "role") ||
        (c->form == SET_FORM_KEYWORD && !slice_eq(c->borrowed, "timezone")))
        return false;
    return verb == SET_VERB_RESET ? lex_ends_statement(&p->at) : c->value.token.kind == LEX_IDENT;
}

static bool read_set_command(struct set_parser *p, enum set_verb verb)
{
    struct set_command c;
    set_parse_command(&p->lx, verb, &c);
    p->at = lex_next(&p->lx);
    if (c.form > SET_FORM_KEYWORD ||
        !(c.resets ? is_plain_reset(p, &c, verb) : c.assigns && !lex_ends_statement(&p->at)))
        return false;
    while (!lex_ends_statement(&p->at))
        p->at = lex_next(&p->lx);
    const struct plain_set set = {.form = verb == SET_VERB_RESET      ? PLAIN_SET_RESET
                                          : c.form == SET_FORM_QUOTED ? PLAIN_SET_QUOTED
                                                                      : PLAIN_SET_BARE,
                                  .local = c.local,
                                  .resets = c.resets,
                                  .name = c.borrowed,
                                  .value = constant_value(&c.value)};
    return add_plain_set(p, &set);
}

/* An argument of another type than text could select a user's function of the same name. */
static bool take_text_argument(struct set_parser *p, const struct set_value *v)
{
    if (v->cast > SET_CAST_TEXT || v->is_null)
        return false;
    if (v->token.kind == LEX_PARAM)
        return v->parameter == ++p->out->n_params;
    return lex_is_string(&v->token) || (v->token.kind == LEX_NUMBER && v->cast == SET_CAST_TEXT);
}

static bool read_set_call(struct set_parser *p)
{
    struct set_call c;
    if (skip_word(p, "pg_catalog") && !skip_sign(p, "."))
        return false;
    if (!skip_word(p, "set_config") || !lex_is_punct(&p->at, '(') ||
        !skip_if(p, set_parse_call(&p->lx, (struct set_source){.values = p->values}, &c)) ||
        !take_text_argument(p, &c.name) || !take_text_argument(p, &c.value) ||
        c.scope.cast != SET_CAST_NONE || !(c.local || lex_is_word(&c.scope.token, "false")))
        return false;
    struct plain_set set = {.form = PLAIN_SET_CALL,
                            .local = c.local,
                            .name = constant_value(&c.name),
                            .value = constant_value(&c.value)};
    if (skip_word(p, "as")) {
        set.value = (struct slice){0};
        if (!skip_if(p, p->at.kind == LEX_IDENT || p->at.kind == LEX_QIDENT))
            return false;
    }
    return add_plain_set(p, &set);
}

static bool read_set_statement(struct set_parser *p)
{
    if (lex_is_word(&p->at, "set"))
        return read_set_command(p, SET_VERB_SET);
    if (lex_is_word(&p->at, "reset"))
        return read_set_command(p, SET_VERB_RESET);
    if (!skip_word(p, "select"))
        return false;
    do {
        if (!read_set_call(p))
            return false;
    } while (skip_sign(p, ","));
    return lex_ends_statement(&p->at);
}

bool plain_sets_read(struct slice sql, enum lex_syntax syntax, const struct msg_bind_rest *values,
                     struct plain_sets *out)
{
    BUG_ON(!out);
    struct set_parser p = {.values = values, .out = out};
    out->n = out->n_params = 0;
    lex_init(&p.lx, sql, syntax);
    for (p.at = lex_next(&p.lx); p.at.kind != LEX_END;)
        if (!skip_if(&p, p.at.kind == LEX_SEMI) && !read_set_statement(&p))
            return false;
    return out->n > 0;
}

bool plain_set_suits_replica(struct slice name)
{
    /* Every role may set these, and no catalog is needed to check them. */
    static const char *const names[] = {"application_name",
                                        "bytea_output",
                                        "client_encoding",
                                        "client_min_messages",
                                        "datestyle",
                                        "extra_float_digits",
                                        "idle_in_transaction_session_timeout",
                                        "intervalstyle",
                                        "jit",
                                        "lock_timeout",
                                        "plan_cache_mode",
                                        "row_security",
                                        "search_path",
                                        "standard_conforming_strings",
                                        "statement_timeout",
                                        "timezone",
                                        "work_mem"};
    return slice_ieq_any(name, names, ARRAY_LEN(names));
}
