/* What follows from a change of the catalogs that decide logins: for the server connections, and for sessions. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <string.h>
#include <cmocka.h>

#include "proxy/core/identity.h"
#include "proxy/wire/errresp.h"

static void changes(void **state)
{
    (void)state;
    static const struct identity was = {.role = 7, .login = 1, .defaults = 1, .role_limit = -1};
    static const struct {
        struct identity is;
        unsigned want;
    } cases[] = {
        {{.role = 7, .login = 1, .defaults = 1, .role_limit = -1}, 0},
        {{.role = 7, .login = 1, .defaults = 1, .role_limit = 5}, 0}, /* bounds the pool, no more */
        {{.role = 8, .login = 1, .defaults = 1}, IDENTITY_ROLE},
        {{.role = 7, .login = 2, .defaults = 1}, IDENTITY_LOGIN},
        {{.role = 7, .login = 1, .defaults = 2}, IDENTITY_DEFAULTS},
        {{.role = 0, .login = 2, .defaults = 2},
         IDENTITY_ROLE | IDENTITY_LOGIN | IDENTITY_DEFAULTS},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(identity_compare(&was, &cases[i].is), cases[i].want);
}

static void ends(void **state)
{
    (void)state;
    static const struct {
        struct identity is;
        uint32_t role;
        int code;
        const char *text;
    } cases[] = {
        {{.role = 7}, 7, 0, ""},
        {{.role = 7}, 0, 0, ""}, /* it logged in while no node could be asked */
        {{.role = 8},
         7,
         ERRRESP_ADMIN_SHUTDOWN,
         "terminating connection because \"me\" is another role now"},
        {{.state = IDENTITY_GONE}, 7, ERRRESP_INVALID_AUTHORIZATION, "role \"me\" does not exist"},
        {{.role = 7, .state = IDENTITY_NO_LOGIN},
         7,
         ERRRESP_INVALID_AUTHORIZATION,
         "role \"me\" is not permitted to log in"},
        {{.role = 7, .state = IDENTITY_NO_CONNECT},
         7,
         ERRRESP_INSUFFICIENT_PRIVILEGE,
         "permission denied for database \"db\""},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char text[100];
        struct strbuf b;
        strbuf_init(&b, text, sizeof(text));
        const struct identity_names names = {.user = "me", .database = "db"};
        assert_int_equal(identity_ends(&cases[i].is, cases[i].role, names, &b), cases[i].code);
        assert_string_equal(text, cases[i].text);
    }
}

static void answers(void **state)
{
    (void)state;
    static const char *const good[] = {"16385", "0", "-9223372036854775808", "5", "-1", "20"};
    struct identity is;
    assert_int_equal(identity_parse(good, &is), 0);
    assert_int_equal(is.role, 16385);
    assert_int_equal(is.state, IDENTITY_MAY);
    assert_true(is.login == INT64_MIN && is.defaults == 5);
    assert_true(is.role_limit == -1 && is.database_limit == 20);
    static const char *const values[] = {"4294967296", "4", "x", NULL, "2147483648", ""};
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        const char *bad[6];
        memcpy(bad, good, sizeof(good));
        bad[i] = values[i];
        assert_int_equal(identity_parse(bad, &is), ERR_INVALID);
    }
}

static void names(void **state)
{
    (void)state;
    char text[60];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    strbuf_addc(&b, '{');
    identity_write_name(&b, "app");
    identity_write_name(&b, "a\"b\\c,{}");
    identity_write_name(&b, "");
    assert_string_equal(text, "{\"617070\",\"6122625c632c7b7d\",\"\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes),
        cmocka_unit_test(ends),
        cmocka_unit_test(answers),
        cmocka_unit_test(names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
