/* Which statements a transaction can repeat on another server. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/sql/sqllex.h"
#include "proxy/core/sql/txlocal.h"
#include "proxy/wire/decode.h"

static const struct {
    const char *sql;
    enum txlocal kind;
} texts[] = {
    {" ; -- nothing", TXLOCAL_END},
    {"SET LOCAL statement_timeout = '5s'", TXLOCAL_SET},
    {"set local \"app.tenant\" to 7", TXLOCAL_SET},
    {"SET LOCAL ROLE web", TXLOCAL_SET},
    {"SET LOCAL TIME ZONE 'UTC'", TXLOCAL_SET},
    {"SET work_mem = '1MB'", TXLOCAL_OTHER},
    {"SET LOCAL work_mem TO DEFAULT", TXLOCAL_OTHER},
    {"SET LOCAL TIME ZONE LOCAL", TXLOCAL_OTHER},
    {"SET LOCAL TRANSACTION READ ONLY", TXLOCAL_OTHER},
    {"SET LOCAL \"Transaction_Isolation\" = serializable", TXLOCAL_OTHER},
    {"SET LOCAL U&\"seed\" = 1", TXLOCAL_OTHER},
    {"SET LOCAL synchronous_commit = off", TXLOCAL_OTHER},
    {"SET LOCAL tanist.route = primary", TXLOCAL_OTHER},
    {"SET LOCAL a.b = 'open", TXLOCAL_OTHER},
    {"SET LOCAL", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'it''s', true)", TXLOCAL_SELECT},
    {"select pg_catalog.set_config('role', E'x', TRUE) AS r, set_config('a.b', 1::text, true)",
     TXLOCAL_SELECT},
    {"SELECT set_config('a.b', 'x', false)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'x', \"true\")", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', NULL, true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', random()::text, true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'now'::timestamptz::text, true)", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'x', true) FROM t", TXLOCAL_OTHER},
    {"SELECT set_config('a.b', 'x', true), 1", TXLOCAL_OTHER},
    {"SELECT mine.set_config('a.b', 'x', true)", TXLOCAL_OTHER},
    {"SELECT set_config('SEED', '1', true)", TXLOCAL_OTHER},
    {"SELECT set_config('se'\n'ed', '1', true)", TXLOCAL_OTHER},
    {"SELECT set_config($1, 'x', true)", TXLOCAL_OTHER},
    {"SAVEPOINT a", TXLOCAL_SAVEPOINT},
    {"RELEASE SAVEPOINT \"a\"", TXLOCAL_SAVEPOINT},
    {"ROLLBACK WORK TO a", TXLOCAL_SAVEPOINT},
    {"ROLLBACK", TXLOCAL_OTHER},
    {"ROLLBACK PREPARED 'a'", TXLOCAL_OTHER},
};

static enum txlocal first_of(const char *sql, const struct msg_bind_rest *values)
{
    struct lexer lx;
    struct slice text;
    lex_init(&lx, slice_of(sql), false);
    return txlocal_next(&lx, values, &text);
}

static void test_texts(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        if (first_of(texts[i].sql, NULL) != texts[i].kind)
            fail_msg("%s: %d", texts[i].sql, first_of(texts[i].sql, NULL));
    }
}

static void test_parameters(void **state)
{
    (void)state;
    /* 'role', 'seed' and NULL. */
    static const uint8_t rest[] = "\0\0\0\3"
                                  "\0\0\0\4role"
                                  "\0\0\0\4seed"
                                  "\377\377\377\377"
                                  "\0\0";
    struct msg_bind_rest values;
    assert_int_equal(decode_bind_rest(rest, sizeof(rest) - 1, &values), 0);
    assert_int_equal(first_of("SELECT set_config($1, $2::text, true)", &values), TXLOCAL_SELECT);
    assert_int_equal(first_of("SELECT set_config($2, $1, true)", &values), TXLOCAL_OTHER);
    assert_int_equal(first_of("SELECT set_config($1, $3, true)", &values), TXLOCAL_OTHER);
    assert_int_equal(first_of("SELECT set_config($1, $4, true)", &values), TXLOCAL_OTHER);
    assert_int_equal(first_of("SELECT set_config($0, $1, true)", &values), TXLOCAL_OTHER);
}

static void test_several(void **state)
{
    (void)state;
    struct lexer lx;
    struct slice text;
    lex_init(&lx, slice_of("/* c */ SET LOCAL a.b = ';' ;; SAVEPOINT s -- end"), false);
    assert_int_equal(txlocal_next(&lx, NULL, &text), TXLOCAL_SET);
    assert_true(slice_eq(text, "SET LOCAL a.b = ';'"));
    assert_int_equal(txlocal_next(&lx, NULL, &text), TXLOCAL_SAVEPOINT);
    assert_true(slice_eq(text, "SAVEPOINT s"));
    assert_int_equal(txlocal_next(&lx, NULL, &text), TXLOCAL_END);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_texts),
        cmocka_unit_test(test_parameters),
        cmocka_unit_test(test_several),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
