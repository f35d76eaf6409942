#include "txlocal.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "set_parse.h"

enum { OVERRIDE_BYTES = 4096, DEPTH_MAX = 8 };

struct parser {
    struct lexer *lx;
    struct lex_token at;
    const char *end; /* of the token before `at` */
    const struct msg_bind_rest *values;
};

static void advance(struct parser *p)
{
    p->end = p->at.text.p + p->at.text.n;
    p->at = lex_next(p->lx);
}

static bool at_end(const struct parser *p)
{
    return p->at.kind == LEX_END || p->at.kind == LEX_SEMI;
}

static bool accept_word(struct parser *p, const char *word)
{
    const bool found = lex_is(&p->at, word);
    if (found)
        advance(p);
    return found;
}

static bool accept_punct(struct parser *p, char c)
{
    const bool found = lex_is_punct(&p->at, c);
    if (found)
        advance(p);
    return found;
}

/* These are left to the primary: they change the transaction's modes, the way later text is read, or something that outlasts the
 * transaction; or they matter only on a server that keeps the transaction. Key words of SET's special forms are among them. */
static bool is_repeatable_setting(struct slice name)
{
    static const char *const prefixes[] = {"transaction", "idle_in_transaction", "temp_",
                                           "tanist."};
    static const char *const names[] = {"characteristics",
                                        "client_encoding",
                                        "constraints",
                                        "names",
                                        "seed",
                                        "session",
                                        "session_authorization",
                                        "standard_conforming_strings",
                                        "synchronous_commit",
                                        "tanist"};
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        const size_t n = strlen(prefixes[i]);
        if (name.n >= n && slice_ieq((struct slice){name.p, n}, prefixes[i]))
            return false;
    }
    if (slice_ieq_any(name, names, ARRAY_LEN(names)))
        return false;
    return name.n > 0;
}

static bool skip_values(struct parser *p)
{
    while (!lex_ends_statement(&p->at))
        advance(p);
    return at_end(p);
}

/* Goes on behind what set_parse.h has read. */
static void resume(struct parser *p)
{
    p->end = p->lx->p;
    p->at = lex_next(p->lx);
}

/* A reset takes a query of ours. */
static bool parse_set(struct parser *p)
{
    struct set_command c;
    set_parse_command(p->lx, SET_VERB_SET, &c);
    resume(p);
    return c.local && !c.resets && is_repeatable_setting(slice_of(c.name)) && skip_values(p);
}

static bool is_constant(const struct set_value *v)
{
    return v->cast < SET_CAST_OTHER &&
           (v->verbatim || lex_is_string(&v->token) || v->token.kind == LEX_NUMBER);
}

/* Reads a call of set_config() whose scope is local. *arguments stands behind its parenthesis. */
static bool parse_local_call(struct parser *p, struct set_call *c, struct lexer *arguments)
{
    if ((accept_word(p, "pg_catalog") && !accept_punct(p, '.')) || !accept_word(p, "set_config") ||
        !lex_is_punct(&p->at, '('))
        return false;
    *arguments = *p->lx;
    (void)set_parse_call(p->lx, (struct set_source){.values = p->values}, c);
    resume(p);
    return c->local;
}

static bool parse_call(struct parser *p)
{
    struct set_call c;
    struct lexer arguments;
    if (!parse_local_call(p, &c, &arguments) || !is_constant(&c.name) || !c.name.verbatim ||
        !is_repeatable_setting(c.name.text) || !is_constant(&c.value))
        return false;
    if (!accept_word(p, "as"))
        return true;
    const bool named = p->at.kind == LEX_IDENT || p->at.kind == LEX_QIDENT;
    advance(p);
    return named;
}

static bool parse_select(struct parser *p)
{
    do {
        if (!parse_call(p))
            return false;
    } while (accept_punct(p, ','));
    return at_end(p);
}

/* Returns false if a word of the text is the name of a setting that cannot be repeated. */
static bool names_repeatable_settings(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        struct slice word = {text.p + i, 0};
        for (;
             i < text.n && (text.p[i] == '.' || lex_classes[(uint8_t)text.p[i]] & LEX_CLASS_IDENT);
             i++)
            word.n++;
        if (word.n > 0 && !is_repeatable_setting(word))
            return false;
    }
    return true;
}

static bool parse_expression(struct parser *p, int depth);

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static bool parse_list(struct parser *p, char closing, int depth)
{
    do {
        if (!parse_expression(p, depth + 1))
            return false;
    } while (accept_punct(p, ','));
    return accept_punct(p, closing);
}

/* A column of FROM, or a call of a built-in function that depends on its arguments alone. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static bool parse_name(struct parser *p, int depth)
{
    static const char *const functions[] = {"coalesce",
                                            "concat",
                                            "json_array_elements",
                                            "json_each_text",
                                            "jsonb_array_elements",
                                            "jsonb_each_text",
                                            "lower",
                                            "unnest"};
    static const char *const columns[] = {"key", "value"};
    if (accept_word(p, "pg_catalog") && !accept_punct(p, '.'))
        return false;
    const struct lex_token name = p->at;
    advance(p);
    if (lex_is(&name, "array"))
        return accept_punct(p, '[') && parse_list(p, ']', depth);
    if (accept_punct(p, '('))
        return lex_is_any(&name, functions, ARRAY_LEN(functions)) && parse_list(p, ')', depth);
    /* Another name behind a dot may call a function. */
    if (accept_punct(p, '.')) {
        if (!lex_is_any(&p->at, columns, ARRAY_LEN(columns)))
            return false;
        advance(p);
    }
    return !lex_is(&name, "null") && !lex_is(&name, "select") && !lex_is(&name, "table");
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static bool parse_operand(struct parser *p, int depth)
{
    const struct slice value = set_parse_token(&p->at, p->values).text;
    if (accept_punct(p, '('))
        return parse_list(p, ')', depth);
    if (p->at.kind == LEX_IDENT)
        return parse_name(p, depth);
    if (!value.p ||
        (p->at.kind != LEX_PARAM && p->at.kind != LEX_STRING && p->at.kind != LEX_NUMBER))
        return false;
    /* A string may go on in the next line, or have escapes. */
    if (p->at.kind == LEX_STRING &&
        (memchr(value.p, '\n', value.n) || memchr(value.p, '\\', value.n)))
        return false;
    advance(p);
    return names_repeatable_settings(value);
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static bool parse_expression(struct parser *p, int depth)
{
    static const char *const operators[] = {"||", "->", "->>", "#>>"};
    for (;; advance(p)) {
        if (depth > DEPTH_MAX || !parse_operand(p, depth) ||
            set_parse_casts(p->lx, &p->at) == SET_CAST_OTHER)
            return false;
        if (p->at.kind != LEX_OP || !slice_ieq_any(p->at.text, operators, ARRAY_LEN(operators)))
            return true;
    }
}

static bool parse_alias(struct parser *p)
{
    (void)accept_word(p, "as");
    if (p->at.kind == LEX_IDENT && !lex_is(&p->at, "from"))
        advance(p);
    return !accept_punct(p, '(') || parse_list(p, ')', 0);
}

/* SELECT set_config(name, value, true), ... [FROM function(...) alias], with computed arguments. */
static bool parse_computed(struct parser *p)
{
    do {
        struct set_call c;
        struct lexer lx;
        if (!parse_local_call(p, &c, &lx))
            return false;
        struct parser arguments = {.lx = &lx, .at = lex_next(&lx), .values = p->values};
        if (!parse_list(&arguments, ')', -1) || !parse_alias(p))
            return false;
    } while (accept_punct(p, ','));
    if (!accept_word(p, "from"))
        return at_end(p);
    /* A name without arguments would be a table. */
    return p->at.kind == LEX_IDENT && parse_name(p, 0) && p->end[-1] == ')' && parse_alias(p) &&
           at_end(p);
}

static enum txlocal parse_calls(struct parser *p)
{
    const struct lexer lx = *p->lx;
    const struct parser start = *p;
    if (parse_select(p))
        return TXLOCAL_SELECT;
    *p = start;
    *p->lx = lx;
    return parse_computed(p) ? TXLOCAL_COMPUTED : TXLOCAL_OTHER;
}

static bool parse_savepoint(struct parser *p)
{
    if (accept_word(p, "rollback")) {
        (void)(accept_word(p, "work") || accept_word(p, "transaction"));
        return accept_word(p, "to") && skip_values(p);
    }
    return (accept_word(p, "savepoint") || accept_word(p, "release")) && skip_values(p);
}

enum txlocal txlocal_next(struct lexer *lx, const struct msg_bind_rest *values, struct slice *text)
{
    BUG_ON(!lx || !text);
    struct parser p = {.lx = lx, .at = lex_next(lx), .values = values};
    while (p.at.kind == LEX_SEMI)
        advance(&p);
    if (p.at.kind == LEX_END)
        return TXLOCAL_END;
    const char *const from = p.at.text.p;
    enum txlocal kind;
    if (lex_is(&p.at, "set"))
        kind = parse_set(&p) ? TXLOCAL_SET : TXLOCAL_OTHER;
    else if (accept_word(&p, "select"))
        kind = parse_calls(&p);
    else
        kind = parse_savepoint(&p) ? TXLOCAL_SAVEPOINT : TXLOCAL_OTHER;
    if (kind != TXLOCAL_OTHER)
        *text = (struct slice){from, (size_t)(p.end - from)};
    return kind;
}

static bool contains_word(struct slice text, struct slice word)
{
    for (size_t i = 0; i + word.n <= text.n; i++)
        if (slice_ieq((struct slice){text.p + i, word.n}, word.p))
            return true;
    return false;
}

/* Returns the value that a SET or set_config() at t gives to this setting, or nothing. */
static struct set_value value_given(const struct lex_token *t, struct lexer lx,
                                    const struct msg_bind_rest *values, const char *name)
{
    struct set_command command;
    struct set_call call;
    if (lex_is(t, "set")) {
        set_parse_command(&lx, SET_VERB_SET, &command);
        if (slice_ieq(slice_of(command.name), name))
            return command.value;
    } else if (lex_is(t, "set_config") && slice_eq(lex_next(&lx).text, "(") &&
               set_parse_call(&lx, (struct set_source){.values = values}, &call) &&
               slice_ieq(call.name.text, name)) {
        return call.value;
    }
    return (struct set_value){0};
}

bool txlocal_sets_timeout(struct slice text, enum lex_syntax syntax,
                          const struct msg_bind_rest *values, struct slice *value)
{
    const struct slice name = slice_of("statement_timeout");
    struct lexer lx;
    struct slice next = {0};
    bool found = false;
    lex_init(&lx, text, syntax);
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR; t = lex_next(&lx)) {
        if (!next.p)
            next = value_given(&t, lx, values, name.p).text;
        /* Any other mention of the name may set it to anything. */
        if (contains_word(set_parse_token(&t, values).text, name)) {
            found = true;
            *value = next;
            next = (struct slice){0};
        }
    }
    return found;
}

/* The word may stand beside a time of day, or in an array or range. Other words make it prose. */
static bool describes_node(struct slice name)
{
    static const char *const prefixes[] = {"all",
                                           "archive_",
                                           "cluster_name",
                                           "config_file",
                                           "data_directory",
                                           "default_transaction_read_only",
                                           "external_pid_file",
                                           "hba_file",
                                           "hot_standby",
                                           "ident_file",
                                           "in_hot_standby",
                                           "listen_addresses",
                                           "max_connections",
                                           "port",
                                           "primary_",
                                           "recovery_",
                                           "restore_command",
                                           "shared_",
                                           "ssl",
                                           "synchroniz",
                                           "synchronous_standby",
                                           "unix_socket_",
                                           "wal_"};
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        const size_t n = strlen(prefixes[i]);
        if (name.n >= n && slice_ieq((struct slice){name.p, n}, prefixes[i]))
            return !memchr(name.p, '.', name.n);
    }
    return false;
}

bool txlocal_asks_node_setting(struct slice sql, enum lex_syntax syntax)
{
    struct lexer lx;
    lex_init(&lx, sql, syntax);
    for (struct parser p = {.lx = &lx, .at = lex_next(&lx)}; p.at.kind > LEX_ERROR; advance(&p)) {
        if (!accept_word(&p, "show") &&
            !(accept_word(&p, "current_setting") && accept_punct(&p, '(')))
            continue;
        const struct slice text = p.at.text;
        const bool quoted = p.at.kind == LEX_STRING || p.at.kind == LEX_QIDENT;
        if (describes_node(quoted ? (struct slice){text.p + 1, text.n - 2} : text))
            return true;
    }
    return false;
}

static bool is_show(struct slice sql, enum lex_syntax syntax)
{
    struct lexer lx;
    lex_init(&lx, sql, syntax);
    const struct lex_token first = lex_next(&lx);
    return lex_is(&first, "show");
}

bool txlocal_reads_large_object(uint32_t oid)
{
    /* lo_open, lo_close, loread, lo_lseek, lo_tell and the last two for 64 bits: pg_proc.dat. */
    return oid == 952 || oid == 953 || oid == 954 || oid == 956 || oid == 958 || oid == 3170 ||
           oid == 3171;
}

bool txlocal_is_harmless(struct slice sql, const struct classification *k,
                         const struct catalog *cat, const struct classify_opts *opts,
                         bool large_objects)
{
    static const char *const functions[] = {
        "clock_timestamp", "current_setting", "gen_random_uuid", "pg_sleep",
        "pg_sleep_for",    "pg_sleep_until",  "random",          "timeofday",
        "lo_close",        "lo_get",          "lo_lseek",        "lo_lseek64",
        "lo_open",         "lo_tell",         "lo_tell64",       "loread"};
    alignas(8) char memory[OVERRIDE_BYTES];
    struct catalog harmless;
    BUG_ON(!cat || !opts);
    if (k->reason != REASON_VOLATILE_FUNCTION)
        return k->n_statements == 1 && is_show(sql, opts->syntax);
    /* The operator's write_functions may name one of the text's functions. */
    if (opts->override || (k->touches & ~(unsigned)TOUCH_CUSTOM) ||
        catalog_init_plain(&harmless, memory, sizeof(memory)) < 0)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        if ((large_objects || strncmp(functions[i], "lo", 2) != 0) &&
            catalog_add_function(&harmless, slice_of(functions[i]), false) < 0)
            return false;
    }
    catalog_seal(&harmless);
    struct classify_opts relaxed = *opts;
    struct classification again;
    relaxed.override = &harmless;
    classify_sql(sql, cat, &relaxed, &again);
    return again.bits == CLASS_READ;
}
