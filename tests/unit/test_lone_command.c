/* Which batches of the extended protocol are one command that tanist may answer itself. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/sql/lone_command.h"

#define PARSE              "P\0\0\0\15\0BEGIN\0\0\0"
#define PARSE_TYPED        "P\0\0\0\21\0BEGIN\0\0\1\0\0\0\31"
#define BIND               "B\0\0\0\14\0\0\0\0\0\0\0\0"
#define BIND_NAMED         "B\0\0\0\15\0s\0\0\0\0\0\0\0"
#define BIND_PORTAL        "B\0\0\0\15p\0\0\0\0\0\0\0\0"
#define BIND_VALUE         "B\0\0\0\21\0\0\0\0\0\1\0\0\0\1x\0\0"
#define DESCRIBE           "D\0\0\0\6P\0"
#define DESCRIBE_STATEMENT "D\0\0\0\6S\0"
#define EXECUTE            "E\0\0\0\11\0\0\0\0\0"
#define SYNC               "S\0\0\0\4"
#define FLUSH              "H\0\0\0\4"

#define READ(batch, out)   lone_command_read((const uint8_t *)(batch), sizeof(batch) - 1, (out))
#define LEADS(batch, out)  lone_command_leads((const uint8_t *)(batch), sizeof(batch) - 1, (out))

static void test_accepted(void **state)
{
    (void)state;
    struct lone_command c;
    assert_true(READ(PARSE BIND DESCRIBE EXECUTE SYNC, &c));
    assert_true(c.describes);
    assert_int_equal(c.name.n, 0);
    assert_true(READ(BIND_NAMED EXECUTE SYNC, &c));
    assert_false(c.describes);
    assert_true(slice_eq(c.name, "s"));
}

static void test_refused(void **state)
{
    (void)state;
    struct lone_command c;
    assert_false(READ(BIND EXECUTE SYNC, &c));
    assert_false(READ(PARSE BIND_NAMED EXECUTE SYNC, &c));
    assert_false(READ(PARSE BIND_PORTAL EXECUTE SYNC, &c));
    assert_false(READ(PARSE BIND_VALUE EXECUTE SYNC, &c));
    assert_false(READ(PARSE BIND DESCRIBE_STATEMENT EXECUTE SYNC, &c));
    assert_false(READ(PARSE BIND SYNC, &c));
    assert_false(READ(PARSE BIND EXECUTE FLUSH, &c));
    assert_false(READ(PARSE BIND EXECUTE EXECUTE SYNC, &c));
    assert_false(READ(PARSE BIND EXECUTE SYNC SYNC, &c));

    static const uint8_t whole[] = PARSE BIND EXECUTE SYNC;
    for (size_t n = 0; n < sizeof(whole) - 1; n++)
        assert_false(lone_command_read(whole, n, &c));
}

static void test_leads(void **state)
{
    (void)state;
    static const uint8_t command[] = PARSE BIND DESCRIBE EXECUTE;
    struct lone_command c;
    assert_int_equal(LEADS(PARSE BIND DESCRIBE EXECUTE BIND_VALUE EXECUTE SYNC, &c),
                     sizeof(command) - 1);
    assert_true(slice_eq(c.parse.sql, "BEGIN"));
    assert_int_equal(LEADS(BIND_NAMED EXECUTE, &c), sizeof(BIND_NAMED EXECUTE) - 1);
    assert_true(slice_eq(c.name, "s"));
    assert_int_equal(LEADS(PARSE BIND_VALUE EXECUTE SYNC, &c), 0);
    assert_int_equal(LEADS(PARSE_TYPED BIND EXECUTE SYNC, &c), 0);
    assert_int_equal(LEADS(PARSE BIND_PORTAL EXECUTE SYNC, &c), 0);
    assert_int_equal(LEADS(SYNC PARSE BIND EXECUTE, &c), 0);
    for (size_t n = 0; n < sizeof(command) - 1; n++)
        assert_int_equal(lone_command_leads(command, n, &c), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_accepted),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_leads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
