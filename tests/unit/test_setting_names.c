#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "proxy/core/sql/literals.h"
#include "proxy/core/sql/setting_names.h"
#include "proxy/wire/decode.h"

static void add_name(void *arg, struct slice name, enum setting_scope scope)
{
    strbuf_addf(arg, "%c:%.*s ", " SLD"[scope], (int)name.n, name.n ? name.p : "");
}

static void names_in_texts(void **state)
{
    static const char *const rows[][2] = {
        {"SET \"a.b\" = 1; set local a . \"c\" to 2", "S:a.b L:a.c "},
        {"SET session.x = 1; SET SESSION local.x = 1", "S:session.x S:local.x "},
        {"SET LOCAL TIME ZONE 'UTC'", "L:timezone "},
        {"SET U&\"a.b\" = 1; SET a.\xc3\xa4 = 1", "S: S: "},
        {"SET; SET 1; UPDATE t SET a.b = 1; SELECT 'SET a.b = 1'", ""},
        {"SELECT set_config($1::text, f(1, 2), $2), set_config($3, '', false)", "L:a.p S: "},
        {"SELECT set_config('a.' || x, '', true), set_config(x, '', true AND y)", "L: S: "},
        {"SELECT set_config(E'a.\\x62', '', false), set_config($$a.c$$, '', 'f')", "S: S:a.c "},
        {"DO LANGUAGE plpgsql $$ BEGIN IF x THEN SET a.b = 1; END IF; END $$", "S:a.b "},
        {"DO $$ BEGIN RAISE 'set %', x; UPDATE t SET a = 1; END $$", ""},
        {"DO $$ BEGIN EXECUTE 'UPDATE ' || t || ' SET a = 1'; END $$", "S:a "},
        {"DO $$ BEGIN EXECUTE 'SET a.b' || x; EXECUTE format('SET a.b%s = 1'); END $$", "S: S: "},
        {"DO $$ BEGIN EXECUTE 'SELECT set_config(''a.b'', ''x'', true)'; END $$", "L:a.b "},
        {"DO 'BEGIN EXECUTE ''SET a.b = 1''; END'", "S:a.b "},
        {"CREATE FUNCTION f() RETURNS void AS 'SET a.b = 1'; SET a.c = 1", "D:a.b S:a.c "},
        {"CREATE TABLE t AS SELECT set_config('a.b', '', false)", "S:a.b "},
    };
    static const uint8_t bind[] = {0, 0, 0, 2, 0, 0, 0, 3, 'a', '.', 'p', 0, 0, 0, 1, 1, 0, 0};
    struct msg_bind_rest values;
    (void)state;
    assert_int_equal(decode_bind_rest(bind, sizeof(bind), &values), 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char text[256];
        struct strbuf b;
        const struct setting_search search = {.values = &values, .found = add_name, .arg = &b};
        /* Every beginning of the text must be safe to scan. */
        for (size_t n = 0; n <= strlen(rows[i][0]); n++) {
            strbuf_init(&b, text, sizeof(text));
            setting_names_scan(&search, (struct slice){rows[i][0], n});
        }
        assert_string_equal(text, rows[i][1]);
    }
}

static bool found_bytewise(const char *text)
{
    struct setting_stream st = {0};
    bool found = false;
    for (size_t i = 0; i <= strlen(text); i++)
        found = setting_stream_feed(&st, (struct slice){text + i, 1});
    return found;
}

static void words_in_pieces(void **state)
{
    (void)state;
    assert_true(found_bytewise("SELECT Set_Config(a, b, c)"));
    assert_true(found_bytewise("SELECT 1; LOAD 'x'"));
    assert_true(found_bytewise("SET SESSION \"a.b\" TO 1"));
    assert_true(found_bytewise("SET seed = 0"));
    assert_false(found_bytewise("UPDATE t SET a = b.c, d = 'a heavy load', e = reset_configs"));
    assert_false(found_bytewise("SET LOCAL a.b = 'It is set up. Go on'"));
}

static void literals(void **state)
{
    (void)state;
    assert_int_equal(literals_of(slice_of("SELECT now(), 'known', E'\\n' -- \xc3\xa4"), false),
                     LITERALS_KNOWN);
    assert_true(literals_of(slice_of("SELECT '[Today 10:00,)'"), false) & LITERALS_TIME);
    assert_true(literals_of(slice_of("SELECT $$now$$"), false) & LITERALS_TIME);
    assert_true(literals_of(slice_of("SELECT '\\n'"), false) & LITERALS_BACKSLASH);
    assert_true(literals_of(slice_of("SELECT \xc3\xa4"), false) & LITERALS_ENCODING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(names_in_texts),
                                       cmocka_unit_test(words_in_pieces),
                                       cmocka_unit_test(literals)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
