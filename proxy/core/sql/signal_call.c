#include "signal_call.h"

#include "replication/base/bug.h"
#include "proxy/wire/decode.h"
#include "sqllex.h"

static const char *const functions[] = {"pg_cancel_backend", "pg_terminate_backend"};

static bool read_pid(struct slice digits, uint32_t *pid)
{
    uint64_t value;
    if (!slice_to_u64(digits, &value) || value > INT32_MAX)
        return false;
    *pid = (uint32_t)value;
    return true;
}

static bool next_is_punct(struct lexer *lx, char c)
{
    const struct lex_token t = lex_next(lx);
    return lex_is_punct(&t, c);
}

/* Reads up to the closing parenthesis. */
static bool read_argument(struct lexer *lx, struct signal_call *k)
{
    static const char *const types[] = {"int", "int4", "integer"};
    struct lex_token t = lex_next(lx);
    if (t.kind == LEX_STRING)
        t.text = (struct slice){t.text.p + 1, t.text.n - 2};
    k->has_parameter = t.kind == LEX_PARAM && slice_eq(t.text, "$1");
    if (!k->has_parameter && !read_pid(t.text, &k->pid))
        return false;
    t = lex_next(lx);
    if (!slice_eq(t.text, "::"))
        return lex_is_punct(&t, ')');
    t = lex_next(lx);
    return slice_ieq_any(t.text, types, ARRAY_LEN(types)) && next_is_punct(lx, ')');
}

bool signal_call_parse(struct slice sql, struct signal_call *out)
{
    struct lexer lx;
    lex_init(&lx, sql, LEX_STANDARD);
    struct lex_token t = lex_next(&lx);
    if (!lex_is_word(&t, "select"))
        return false;
    t = lex_next(&lx);
    if (lex_is(&t, "pg_catalog") && next_is_punct(&lx, '.'))
        t = lex_next(&lx);
    *out = (struct signal_call){.terminates = lex_is(&t, functions[true])};
    if (!lex_is_any(&t, functions, ARRAY_LEN(functions)) || !next_is_punct(&lx, '(') ||
        !read_argument(&lx, out))
        return false;
    t = lex_next(&lx);
    if (lex_is_word(&t, "as")) {
        t = lex_next(&lx);
        /* In some encodings the server would end a name beyond ASCII elsewhere. */
        if ((t.kind != LEX_IDENT && t.kind != LEX_QIDENT) || t.text.n > LEX_NAME_MAX ||
            !slice_is_ascii(t.text))
            return false;
        out->alias = t.text;
        t = lex_next(&lx);
    }
    while (t.kind == LEX_SEMI)
        t = lex_next(&lx);
    return t.kind == LEX_END;
}

bool signal_call_bind(struct signal_call *k, struct slice rest)
{
    struct msg_bind_rest m;
    struct slice value;
    if (!k->has_parameter)
        return true;
    if (decode_bind_rest((const uint8_t *)rest.p, rest.n, &m) < 0 || m.n_params != 1 ||
        !decode_value_next(&m.params, &value) || value.n == 0)
        return false;
    if (m.n_formats == 0 || m.formats[1] == 0)
        return read_pid(value, &k->pid);
    const uint8_t *bytes = (const uint8_t *)value.p;
    if (value.n != 4 && (value.n != 8 || be32(bytes) != 0))
        return false;
    k->pid = be32(bytes + value.n - 4);
    return k->pid <= INT32_MAX;
}

/* The rules are those of pg_signal_backend in signalfuncs.c. The call behind ELSE never runs, but
 * it names the column, and the server checks the right to execute it. No name may depend on the
 * caller's search_path. */
void signal_call_write(const struct signal_call *k, uint32_t role, struct strbuf *b)
{
    strbuf_addf(b,
                "SELECT CASE WHEN CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_roles WHERE CASE "
                "WHEN rolsuper THEN rolname OPERATOR(pg_catalog.=) current_user "
                "ELSE oid OPERATOR(pg_catalog.=) '%u' AND (pg_catalog.pg_has_role(oid, 'USAGE') OR "
                "pg_catalog.pg_has_role('pg_signal_backend'::pg_catalog.name, 'USAGE')) END) "
                "THEN 'true' ELSE '" SIGNAL_CALL_DENIED "' END::pg_catalog.bool "
                "THEN true ELSE pg_catalog.%s(",
                role, functions[k->terminates]);
    if (k->has_parameter)
        strbuf_adds(b, "$1::pg_catalog.int4) END");
    else
        strbuf_addf(b, "%u) END", k->pid);
    if (k->alias.n > 0)
        strbuf_addf(b, " AS %.*s", (int)k->alias.n, k->alias.p);
    BUG_ON(b->truncated);
}
