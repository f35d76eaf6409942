#include "table_names.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "sqllex.h"

/* Database, schema and relation, each quoted and followed by a dot or NUL. */
enum { QUALIFIED_MAX = 3 * (LEX_NAME_MAX + 3) };

static bool is_name(const struct lex_token *t)
{
    return t->kind == LEX_IDENT || t->kind == LEX_QIDENT;
}

static bool is_word(const struct lex_token *t, const char *word)
{
    return t->kind == LEX_IDENT && t->text.n == strlen(word) && lex_is(t, word);
}

/* A comma behind such a word does not separate relations. */
static bool ends_from(const struct lex_token *t)
{
    return is_word(t, "select") || is_word(t, "group") || is_word(t, "order") ||
           is_word(t, "window") || is_word(t, "with") || is_word(t, "values");
}

static void append(struct table_names *names, const struct strbuf *name)
{
    for (const char *p = names->text; p < names->text + names->len; p += strlen(p) + 1)
        if (strcmp(p, name->p) == 0)
            return;
    if (name->n + 1 > sizeof(names->text) - names->len) {
        names->overflowed = true;
        return;
    }
    memcpy(names->text + names->len, name->p, name->n + 1);
    names->len = (uint16_t)(names->len + name->n + 1);
}

/* *t is the first part of a name, and becomes the token behind it. */
static void add_name(struct table_names *names, struct lexer *lx, struct lex_token *t)
{
    char buf[QUALIFIED_MAX];
    struct strbuf name;
    strbuf_init(&name, buf, sizeof(buf));
    while (is_name(t)) {
        strbuf_add(&name, t->text.p, t->text.n);
        lex_next_to(lx, t);
        if (!lex_is_punct(t, '.'))
            break;
        strbuf_addc(&name, '.');
        lex_next_to(lx, t);
    }
    if (!name.truncated && !lex_is_punct(t, '('))
        append(names, &name);
}

void table_names_add(struct table_names *names, struct slice sql, bool backslash)
{
    BUG_ON(names->len > sizeof(names->text));
    /* A bit for each open parenthesis, the innermost lowest: a FROM clause is open at that depth. */
    uint64_t in_from = 0;
    bool expects_name = false;
    struct lexer lx;
    lex_init(&lx, sql, backslash);
    struct lex_token t = lex_next(&lx), previous = {0};
    while (t.kind != LEX_END && t.kind != LEX_ERROR) {
        if (lex_is_punct(&t, '(') || lex_is_punct(&t, '[')) {
            in_from <<= 1;
        } else if (lex_is_punct(&t, ')') || lex_is_punct(&t, ']')) {
            in_from >>= 1;
        } else if (lex_is_punct(&t, ',')) {
            expects_name = in_from & 1;
        } else if (t.kind == LEX_SEMI || ends_from(&t)) {
            in_from &= ~UINT64_C(1);
            expects_name = false;
        } else if (is_word(&t, "from") || is_word(&t, "join") || is_word(&t, "table")) {
            expects_name = !is_word(&previous, "distinct");
            in_from |= expects_name;
        } else if (expects_name && !is_word(&t, "only") && !is_word(&t, "lateral")) {
            expects_name = false;
            if (is_name(&t)) {
                add_name(names, &lx, &t);
                continue;
            }
        }
        previous = t;
        lex_next_to(&lx, &t);
    }
}

/* Names go in hexadecimal, so that no quote or encoding can end the literal. LOCK needs the privilege for the whole table and refuses
 * materialized views; a query does neither, but has no NOWAIT. Hundreds of partitions would fill the server's lock table. */
void table_names_lock_sql(const struct table_names *names, size_t len, struct strbuf *out)
{
    BUG_ON(len == 0 || len > names->len || names->text[len - 1] != 0);
    strbuf_adds(out, "DO /* tanist: locks of reads on a replica */ $$DECLARE n text; r regclass;"
                     " w text := pg_catalog.current_setting('lock_timeout');"
                     " BEGIN FOREACH n IN ARRAY '{");
    for (size_t i = 0; i + 1 < len; i++) {
        if (names->text[i])
            strbuf_addf(out, "%02x", (uint8_t)names->text[i]);
        else
            strbuf_addc(out, ',');
    }
    strbuf_adds(out, "}'::text[] LOOP BEGIN"
                     " r := pg_catalog.to_regclass(pg_catalog.convert_from(pg_catalog.decode(n, "
                     "'hex'), pg_catalog.pg_client_encoding()));"
                     " CONTINUE WHEN r IS NULL;"
                     " n := CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhparent = "
                     "r OFFSET 64) THEN 'ONLY ' ELSE '' END || r;"
                     " BEGIN EXECUTE 'LOCK ' || n || ' IN ACCESS SHARE MODE NOWAIT';"
                     " EXCEPTION WHEN insufficient_privilege OR wrong_object_type THEN"
                     " SET LOCAL lock_timeout = 1; EXECUTE 'SELECT FROM ' || n || ' LIMIT 0';"
                     " PERFORM pg_catalog.set_config('lock_timeout', w, true); END;"
                     " EXCEPTION WHEN OTHERS THEN NULL; END; END LOOP; END$$");
}
