#include "plain_set.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "proxy/wire/decode.h"
#include "sqllex.h"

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

static struct slice constant_value(const struct lex_token *t)
{
    enum { INTEGER_DIGITS_MAX = 9 };
    const struct slice text = t->text, unknown = {0};
    uint64_t number = 0;
    if (t->kind == LEX_NUMBER) {
        const bool canonical = text.n <= INTEGER_DIGITS_MAX && (text.n == 1 || text.p[0] != '0');
        return canonical && slice_to_u64(text, &number) ? text : unknown;
    }
    if (t->kind != LEX_STRING || text.p[0] != '\'')
        return unknown;
    const struct slice inner = {text.p + 1, text.n - 2};
    const bool escapes = memchr(inner.p, '\'', inner.n) || memchr(inner.p, '\\', inner.n);
    return escapes ? unknown : if_printable(inner);
}

/* -- SET ------------------------------------------------------------------------------------- */

/* Reads the name with TO or =, or the key words that stand for both. */
static bool read_set_name(struct set_parser *p, struct plain_set *set)
{
    const struct lex_token first = p->at;
    set->name = first.text;
    if (skip_if(p, first.kind == LEX_QIDENT)) {
        set->form = PLAIN_SET_QUOTED;
        set->name = (struct slice){first.text.p + 1, first.text.n - 2};
        return skip_word(p, "to") || skip_sign(p, "=");
    }
    do {
        if (p->at.kind != LEX_IDENT)
            return false;
        set->name.n = (size_t)(p->at.text.p + p->at.text.n - first.text.p);
        p->at = lex_next(&p->lx);
    } while (skip_sign(p, "."));
    if (skip_word(p, "to") || skip_sign(p, "="))
        return true;
    if (slice_ieq(set->name, "time") && skip_word(p, "zone"))
        set->name = slice_of("timezone");
    else if (slice_ieq(set->name, "names"))
        set->name = slice_of("client_encoding");
    else if (slice_ieq(set->name, "schema"))
        set->name = slice_of("search_path");
    else
        return slice_ieq(set->name, "role");
    return true;
}

/* DEFAULT, LOCAL as a time zone, and SET NAMES without a value all reset the setting. */
static bool read_set_command(struct set_parser *p)
{
    struct plain_set set = {.form = PLAIN_SET_BARE, .local = skip_word(p, "local")};
    if (!set.local)
        (void)skip_word(p, "session");
    if (!read_set_name(p, &set))
        return false;
    unsigned tokens = 0;
    for (; !lex_ends_statement(&p->at); p->at = lex_next(&p->lx)) {
        if (lex_is(&p->at, "default") || lex_is(&p->at, "local"))
            return false;
        set.value = tokens++ == 0 ? constant_value(&p->at) : (struct slice){0};
    }
    return tokens > 0 && add_plain_set(p, &set);
}

/* -- set_config() ---------------------------------------------------------------------------- */

/* A NULL resets the setting. */
static bool read_next_parameter(struct set_parser *p, struct slice *value)
{
    uint64_t number = 0;
    if (!p->values || !slice_to_u64((struct slice){p->at.text.p + 1, p->at.text.n - 1}, &number) ||
        number != p->out->n_params + 1 || number > p->values->n_params)
        return false;
    struct reader params = p->values->params;
    for (unsigned i = 0; i < number; i++)
        if (!decode_value_next(&params, value) || !value->p)
            return false;
    p->out->n_params++;
    *value = if_printable(*value);
    return true;
}

/* An argument of another type than text could select a user's function of the same name. */
static bool read_text_argument(struct set_parser *p, struct slice *value)
{
    const bool is_number = p->at.kind == LEX_NUMBER;
    *value = constant_value(&p->at);
    if (!skip_if(p, p->at.kind == LEX_PARAM ? read_next_parameter(p, value)
                                            : is_number || lex_is_string(&p->at)))
        return false;
    return (skip_sign(p, "::") ? skip_word(p, "text") : !is_number) && skip_sign(p, ",");
}

static bool read_set_call(struct set_parser *p)
{
    struct plain_set set = {.form = PLAIN_SET_CALL};
    if (skip_word(p, "pg_catalog") && !skip_sign(p, "."))
        return false;
    if (!skip_word(p, "set_config") || !skip_sign(p, "(") || !read_text_argument(p, &set.name) ||
        !read_text_argument(p, &set.value))
        return false;
    set.local = skip_word(p, "true");
    if ((!set.local && !skip_word(p, "false")) || !skip_sign(p, ")"))
        return false;
    if (skip_word(p, "as")) {
        set.value = (struct slice){0};
        if (!skip_if(p, p->at.kind == LEX_IDENT || p->at.kind == LEX_QIDENT))
            return false;
    }
    return add_plain_set(p, &set);
}

static bool read_set_statement(struct set_parser *p)
{
    if (skip_word(p, "set"))
        return read_set_command(p);
    if (!skip_word(p, "select"))
        return false;
    do {
        if (!read_set_call(p))
            return false;
    } while (skip_sign(p, ","));
    return lex_ends_statement(&p->at);
}

bool plain_sets_read(struct slice sql, bool backslash, const struct msg_bind_rest *values,
                     struct plain_sets *out)
{
    BUG_ON(!out);
    struct set_parser p = {.values = values, .out = out};
    out->n = out->n_params = 0;
    lex_init(&p.lx, sql, backslash);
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
