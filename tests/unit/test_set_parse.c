#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "proxy/core/sql/set_parse.h"
#include "replication/base/attrs.h"

#define SHOWN(s) (s).p ? (int)(s).n : 1, (s).p ? (s).p : "?"

static void test_commands(void **state)
{
    static const char *const rows[][2] = {
        {"Work_Mem TO '1MB'; x", "work_mem=1MB"},
        {"LOCAL a . \"B\" = 7", "local a.b=7"},
        {"tanist.\"Route\" TO x", "tanist.route=x"},
        {"local.x = y", "local.x=y"},
        {"SESSION a = 1, 2", "a=?"},
        {"a = 'default'", "a=default"},
        {"a = local", "a=local"},
        {"a. = 1", "=1"},
        {"U&\"a\" = 1", "=1"},
        {"ROLE TO x", "role=x"},
        {"SCHEMA 's'", "search_path=s"},
        {"NAMES", "reset client_encoding=?"},
        {"LOCAL TIME ZONE LOCAL", "local reset timezone=LOCAL"},
        {"SESSION SESSION AUTHORIZATION DEFAULT", "reset session_authorization=DEFAULT"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char text[256];
        struct lexer lx;
        struct set_command c;
        lex_init(&lx, slice_of(rows[i][0]), false);
        set_parse_command(&lx, SET_VERB_SET, &c);
        snprintf(text, sizeof(text), "%s%s%s=%.*s", c.local ? "local " : "",
                 c.resets ? "reset " : "", c.name, SHOWN(c.value.text));
        assert_string_equal(text, rows[i][1]);
    }
}

static void test_calls(void **state)
{
    static const char *const rows[][2] = {
        {"'a.b'::text, $$x$$, TRUE)", "local a.b=x"},
        {"'a' || b, f(1, ARRAY[2, 3]), true)", "local ?=?"},
        {"'a', NULL::text, false)", "reset a=?"},
        {"'a', $1, true AND x)", "a=?"},
        {"'a', '', \"true\")", "a="},
        {"'a', '', true, 1)", "a="},
        {"'a', true)", "a=true"},
        {"'a'", "?=?"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char text[256];
        struct lexer lx;
        struct set_call c;
        lex_init(&lx, slice_of(rows[i][0]), false);
        (void)set_parse_call(&lx, (struct set_source){0}, &c);
        snprintf(text, sizeof(text), "%s%s%.*s=%.*s", c.local ? "local " : "",
                 c.value.is_null ? "reset " : "", SHOWN(c.name.text), SHOWN(c.value.text));
        assert_string_equal(text, rows[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_commands),
                                       cmocka_unit_test(test_calls)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
