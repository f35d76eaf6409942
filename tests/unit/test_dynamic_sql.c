/* Which bodies of PL/pgSQL spell out the commands that they execute. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

#include "proxy/core/sql/dynamic_sql.h"
#include "replication/base/attrs.h"

static enum dynamic_sql judge(struct slice body)
{
    return dynamic_sql_judge(body, "$1,text,x,text,$2,regclass,t,regclass,$3,int4,n,int4", false);
}

static bool is_spelled_out(struct slice body)
{
    return judge(body) != DYNAMIC_UNKNOWN;
}

/* clang-format off */
static const char *const spelled_out[] = {
    "EXECUTE 'CHECKPOINT'",
    "EXECUTE 'SELECT a FROM b WHERE c = $1' INTO STRICT x USING x",
    "EXECUTE format('INSERT INTO %I.%I (a) VALUES (%L)', x, r.name, f(x, 1))",
    "EXECUTE pg_catalog.format('SELECT %2$I FROM %1$s WHERE a LIKE ''%%'' LIMIT %3$s', t, x, n + 1)",
    "EXECUTE format('INSERT INTO %I ' || '(a) ' || 'VALUES ' || '(%s)', x, $3)",
    "EXECUTE format('INSERT INTO '\n '%I (a) SELECT 1', x)",
    "EXECUTE 'UPDATE ' || quote_ident(x) || ' SET a = ' || quote_literal(x) || ', b = ' || quote_nullable(x)",
    "EXECUTE 'TRUNCATE ' || $2; EXECUTE 'LOCK ' || r.oid::regclass::text",
    "EXECUTE 'INSERT INTO ' || TG_TABLE_SCHEMA || '.\"' || TG_TABLE_NAME || '_log\" (a) SELECT ($1).a' USING NEW",
    "EXECUTE 'CREATE TABLE IF NOT EXISTS log_' || to_char(NEW.at, 'YYYY_MM') || ' (LIKE log)'",
    "EXECUTE format('CREATE INDEX ON %I (%I)', x, x)",
    "EXECUTE format('CREATE TRIGGER a AFTER DELETE ON %s EXECUTE FUNCTION %I()', t, x)",
    "EXECUTE E'SELECT a\\nFROM b\\nORDER BY a' || CASE WHEN x = 'd' THEN ' DESC' ELSE '' END",
    "EXECUTE concat('SELECT 1 ', coalesce('LIMIT ' || n, ''))",
    "EXECUTE (SELECT format('DROP TABLE %I', relname) FROM pg_class LIMIT 1)",
    "FOR i IN 1..n LOOP EXECUTE format('CREATE TABLE many%s ()', i); END LOOP",
    "FOR r IN EXECUTE 'TABLE ' || t LOOP END LOOP; RETURN QUERY EXECUTE $q$SELECT '\\x'$q$",
    "DECLARE id CONSTANT bigint := f(); BEGIN SELECT g() INTO id; EXECUTE 'SELECT ' || id; END",
    "DECLARE q text := 'SELECT a FROM b'; BEGIN IF x > '' THEN q := q || ' WHERE c = $1 '; END IF;"
    " q = q || 'AND (true)'; RAISE NOTICE '%', q; OPEN c FOR EXECUTE q USING x; END",
    "DECLARE q text; BEGIN q := 'INSERT INTO '; q := q || quote_ident(x); EXECUTE q || ' (a) SELECT 1'; END",
    "DECLARE p text := 'log_' || n; BEGIN EXECUTE format('CREATE TABLE %s (a int)', p); END",
    "DECLARE q text := 'SELECT %I FROM %s'; BEGIN EXECUTE format(q, x, t); END",
    "DECLARE c text; BEGIN SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) INTO c FROM a;"
    " EXECUTE format('INSERT INTO %s (%s) SELECT %2$s FROM b', t, c); END",
    "DECLARE q text; BEGIN FOR q IN SELECT format('DROP TABLE %I', a) FROM b LOOP EXECUTE q; END LOOP; END",
    "GRANT EXECUTE ON FUNCTION f TO r; execute := 1",
};

static const char *const unknown[] = {
    "EXECUTE x",
    "EXECUTE 'SELECT 1'; EXECUTE $1",
    "IF a THEN EXECUTE x; END IF; EXECUTE 'SELECT 1'",
    "FOR r IN EXECUTE x LOOP END LOOP",
    "OPEN c FOR EXECUTE x",
    "RETURN QUERY EXECUTE (SELECT command FROM jobs)",
    "EXECUTE 'SELECT ' || x",
    "EXECUTE 'SELECT count(*) FROM ' || x",
    "EXECUTE 'SELECT ''' || NEW.a || ''''",
    "EXECUTE 'SELECT ' || TG_ARGV[0]",
    "EXECUTE 'SELECT ' || x::regprocedure",
    "EXECUTE 'SELECT ' || to_char(now(), x)",
    "EXECUTE 'SELECT ' || other.quote_ident(x)",
    "EXECUTE 'SELECT ' || CASE WHEN a THEN '1' ELSE x END",
    "EXECUTE 'SELECT ' || coalesce(x, '1')",
    "EXECUTE replace('SELECT ?', '?', x)",
    "EXECUTE 'SELECT set' || 'seed(0)'",
    "EXECUTE 'SELECT set'\n'seed(0)'",
    "EXECUTE 'SELECT setseed ' || '(0)'",
    "EXECUTE E'SELECT set\\x73eed(0)'",
    "EXECUTE U&'SELECT 1'",
    "EXECUTE 'LO' || 'AD ''m'''",
    "EXECUTE 'LOAD' || ' ''m'''",
    "EXECUTE format('SELECT 1; %I %L', x, x)",
    "EXECUTE format('DO %L', x)",
    "EXECUTE format('SELECT %I()', x)",
    "EXECUTE format('SELECT * FROM %I.f_%s ()', x, n)",
    "EXECUTE format('SELECT * FROM a JOIN b ON %I(c)', x)",
    "EXECUTE 'CALL ' || quote_ident(x) || '()'",
    "EXECUTE format('SELECT %ssetseed(0)', ' ')",
    "EXECUTE format('SELECT %I, %s', n, x)",
    "EXECUTE format('SELECT %2$I, %s', n, n, x)",
    "EXECUTE format('SELECT %I, %s', VARIADIC a)",
    "EXECUTE format('SELECT %*s', n, x)",
    "EXECUTE format(x, n)",
    "EXECUTE format(format('SELECT %%s'), x)",
    "EXECUTE format(CASE WHEN a THEN 'SELECT %I, ' ELSE 'SELECT ' END || '%s', x, n)",
    "x := x || ' '; EXECUTE 'SELECT ' || x",
    "DECLARE f text := 'setseed'; BEGIN EXECUTE 'SELECT ' || f || '(0)'; END",
    "DECLARE q text := 'SELECT 1'; BEGIN LOOP EXECUTE q; q := q || x; END LOOP; END",
    "<<b>> DECLARE q text := 'SELECT 1'; BEGIN b.q = x; EXECUTE q; END",
    "DECLARE q text := 'SELECT 1'; p text; BEGIN p := x; q := p; EXECUTE q; END",
    "DECLARE q text := 'SELECT 1'; BEGIN SELECT command INTO q FROM jobs; EXECUTE q; END",
    "DECLARE q text := 'SELECT 1'; BEGIN SELECT 'TABLE a', b FROM c INTO r, q; EXECUTE q; END",
    "DECLARE q text; BEGIN SELECT 'TABLE a' UNION SELECT x INTO q; EXECUTE q; END",
    "DECLARE q text := 'SELECT 1'; BEGIN DELETE FROM a RETURNING b INTO q; EXECUTE q; END",
    "DECLARE q text := 'SELECT 1'; BEGIN FETCH c INTO q; EXECUTE q; END",
    "DECLARE q text := 'SELECT 1'; BEGIN CALL fill(q); EXECUTE q; END",
    "DECLARE q text := 'SELECT 1'; BEGIN GET DIAGNOSTICS q = PG_CONTEXT; EXECUTE q; END",
    "DECLARE q text; BEGIN FOREACH q IN ARRAY a LOOP EXECUTE 'SELECT ' || q; END LOOP; END",
    "DECLARE q text; BEGIN FOR q IN EXECUTE 'TABLE a' LOOP EXECUTE 'SELECT ' || q; END LOOP; END",
    "DECLARE q text := 'SELECT 1'; p ALIAS FOR q; BEGIN p := x; EXECUTE q; END",
    "DECLARE q ALIAS FOR $1; BEGIN EXECUTE 'SELECT ' || q; END",
    "DECLARE q date.note%TYPE := x; BEGIN EXECUTE 'SELECT ' || q; END",
    "DECLARE q text; BEGIN DECLARE q int; BEGIN END; q := x; EXECUTE 'SELECT ' || q; END",
};
/* clang-format on */

static void everyday_forms_are_spelled_out(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(spelled_out); i++)
        if (!is_spelled_out(slice_of(spelled_out[i])))
            fail_msg("[%s] is unknown", spelled_out[i]);
}

/* A known command beside an unknown one hides nothing. */
static void each_execute_counts(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(unknown); i++) {
        char text[512];
        struct strbuf body;
        strbuf_init(&body, text, sizeof(text));
        strbuf_addf(&body, "EXECUTE 'SELECT 1'; %s; EXECUTE 'SELECT 2'", unknown[i]);
        if (is_spelled_out(slice_of(unknown[i])) || is_spelled_out(slice_of(text)))
            fail_msg("[%s] is taken for known", unknown[i]);
    }
}

static void only_a_constant_shows_its_relations(void **state)
{
    (void)state;
    static const struct {
        const char *body;
        enum dynamic_sql kind;
    } rows[] = {
        {"EXECUTE 'TABLE a'; EXECUTE 'SELECT $1' USING x", DYNAMIC_CONSTANT},
        {"EXECUTE format('DELETE FROM a WHERE b = %L', x)", DYNAMIC_CONSTANT},
        {"EXECUTE CASE WHEN a THEN 'TABLE a' ELSE 'TABLE b' END", DYNAMIC_CONSTANT},
        {"EXECUTE 'TABLE a'; EXECUTE format('TABLE %I', x)", DYNAMIC_JOINED},
        {"EXECUTE format('TABLE log_%s', n)", DYNAMIC_JOINED},
        {"EXECUTE 'TABLE ' || t", DYNAMIC_JOINED},
        {"EXECUTE 'TABLE le' || 'tters'", DYNAMIC_JOINED},
        {"EXECUTE format('DELETE FROM %s', 'a')", DYNAMIC_JOINED},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (judge(slice_of(rows[i].body)) != rows[i].kind)
            fail_msg("[%s]", rows[i].body);
}

/* Each copy has exactly its length, so that a sanitizer sees a read behind it. */
static void a_cut_string_is_unknown(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(spelled_out); i++) {
        for (size_t n = 1; n <= strlen(spelled_out[i]); n++) {
            char *copy = malloc(n);
            assert_non_null(copy);
            const struct slice body = {memcpy(copy, spelled_out[i], n), n};
            const char *quote = memchr(copy, '\'', n);
            const bool in_string = quote && quote == memrchr(copy, '\'', n);
            assert_false(is_spelled_out(body) && in_string);
            free(copy);
        }
    }
}

static void depth_and_steps_are_bounded(void **state)
{
    (void)state;
    static char text[8192];
    struct strbuf body;
    strbuf_init(&body, text, sizeof(text));
    strbuf_adds(&body, "EXECUTE ");
    for (int i = 0; i < 4000; i++)
        strbuf_adds(&body, i == 2000 ? "'SELECT 1')" : i < 2000 ? "(" : ")");
    assert_false(is_spelled_out(slice_of(text)));

    /* The last variable stands for 3^20 pieces. */
    strbuf_init(&body, text, sizeof(text));
    strbuf_adds(&body, "DECLARE v0 text := ' '; ");
    for (int i = 0; i < 20; i++)
        strbuf_addf(&body, "v%d text := v%d || v%d || v%d; ", i + 1, i, i, i);
    strbuf_adds(&body, "BEGIN EXECUTE 'SELECT 1' || v20; END");
    assert_false(is_spelled_out(slice_of(text)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(everyday_forms_are_spelled_out),
        cmocka_unit_test(each_execute_counts),
        cmocka_unit_test(only_a_constant_shows_its_relations),
        cmocka_unit_test(a_cut_string_is_unknown),
        cmocka_unit_test(depth_and_steps_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
