/* The rewriting of primary_conninfo: place and user are replaced, everything else stays, passwords above all. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/core/conninfo.h"
#include "replication/core/sslmode.h"

static void a_timeout_of_the_operator_stays(void **state)
{
    (void)state;
    char out[512];
    const struct conninfo_place to = {.host = "b", .port = 7000, .tcp_user_timeout = "9"};
    assert_int_equal(conninfo_repoint("host=a", &to, out, sizeof(out), NULL), 0);
    assert_string_equal(out, "tcp_user_timeout='9' host='b' port='7000'");
    assert_int_equal(conninfo_repoint("tcp_user_timeout=0", &to, out, sizeof(out), NULL), 0);
    assert_string_equal(out, "tcp_user_timeout='0' host='b' port='7000'");
}

static void rewrites(void **state)
{
    (void)state;
    static const struct {
        const char *old, *host, *user, *expect;
    } rows[] = {
        {"host=a port=1 user=repl", "b", "", "user='repl' host='b' port='7000'"},
        {"user=repl passfile='/p f' hostaddr=10.0.0.1 host=a port=1 sslmode=verify-full", "b", NULL,
         "user='repl' passfile='/p f' sslmode='verify-full' host='b' port='7000'"},
        {"user=repl password='it\\'s' host=a application_name=n1", "b", "other",
         "password='it\\'s' application_name='n1' user='other' host='b' port='7000'"},
        {"", "b", "repl", "user='repl' host='b' port='7000'"},
        /* Keywords of newer servers, and of those that are still to come. */
        {"user=r sslnegotiation=postgres host=a sslcertmode=allow of_version_30=x", "b", NULL,
         "user='r' sslnegotiation='postgres' sslcertmode='allow' of_version_30='x' host='b' "
         "port='7000'"},
        {"host=a,c target_session_attrs=read-write", "b", NULL, "host='b' port='7000'"},
        {" \tuser = r\npassword= a\\ b\\\\ options='' dbname='x'sslmode=", "b", NULL,
         "user='r' password='a b\\\\' options='' dbname='x' sslmode='' host='b' port='7000'"},
        {"password='a host=z'", "b", NULL, "password='a host=z' host='b' port='7000'"},
        {"postgresql://repl:pw@a:1,c:2/?sslmode=disable", "/run/pg", "",
         "user='repl' password='pw' sslmode='disable' host='/run/pg' port='7000'"},
        {"postgres://r%40x:p%2F%27:@[::1]:5/db?ssl=true&sslnegotiation=direct&port=9&", "b", NULL,
         "user='r@x' password='p/\\':' dbname='db' sslmode='require' sslnegotiation='direct' "
         "host='b' port='7000'"},
        {"postgresql://r@a", "b", "other", "user='other' host='b' port='7000'"},
        {"postgresql://", "b", NULL, "host='b' port='7000'"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char out[512], again[512];
        struct err e = {0};
        const struct conninfo_place to = {.host = rows[i].host, .port = 7000, .user = rows[i].user};
        assert_int_equal(conninfo_repoint(rows[i].old, &to, out, sizeof(out), &e), 0);
        assert_string_equal(out, rows[i].expect);
        assert_int_equal(conninfo_repoint(out, &to, again, sizeof(again), &e), 0);
        assert_string_equal(again, out);
    }
}

static void refusals(void **state)
{
    (void)state;
    static const char *const bad[] = {"no such secret",         "password='secret",
                                      "password='secret\\",     "=secret",
                                      "postgres://u:secret%@a", "postgres://u:secret%00@a",
                                      "postgres://a?secret",    "postgres://a?x%3D=secret"};
    const struct conninfo_place to = {.host = "b", .port = 1};
    char out[2 * CONNINFO_TEXT_MAX], huge[CONNINFO_TEXT_MAX] = "a=";
    struct err e = {0};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        assert_int_equal(conninfo_repoint(bad[i], &to, out, sizeof(out), &e), ERR_INVALID);
        assert_null(strstr(e.text, "secret"));
    }
    assert_int_equal(conninfo_repoint("user=u application_name=a-very-long-name-of-an-application",
                                      &to, out, 64, &e),
                     ERR_LIMIT);
    /* The server would cut off the host. */
    memset(huge + 2, 'x', sizeof(huge) - 10);
    assert_int_equal(conninfo_repoint(huge, &to, out, sizeof(out), &e), ERR_LIMIT);
}

static void values(void **state)
{
    (void)state;
    char out[CONNINFO_TEXT_MAX];
    assert_true(conninfo_value("passfile=/first user=u passfile = '/a b'", "passfile", out));
    assert_string_equal(out, "/a b");
    assert_true(conninfo_value("postgres://u@h/d?passfile=%2Fa&ssl=true", "passfile", out));
    assert_string_equal(out, "/a");
    assert_false(conninfo_value("user=passfile", "passfile", out));
    assert_false(conninfo_value("passfile='/a", "passfile", out));
}

static void only_the_tls_is_replaced(void **state)
{
    (void)state;
    char out[512];
    assert_int_equal(conninfo_with_tls("host=a sslmode=prefer sslcrl=/old sslcert=/own",
                                       "host=b user=u sslmode=verify-full sslrootcert='/a b'", out,
                                       sizeof(out), NULL),
                     0);
    assert_string_equal(out, "host='a' sslcert='/own' sslmode='verify-full' sslrootcert='/a b'");
    assert_int_equal(conninfo_with_tls("postgres://a/d", "", out, sizeof(out), NULL), ERR_INVALID);
}

static void which_login_is_weaker(void **state)
{
    (void)state;
    static const struct {
        const char *has, *floor;
        bool weaker;
    } t[] = {
        {"", "sslmode=require", true},
        {"sslmode=require", "sslmode=require", false},
        {"sslmode=require", "sslmode=require sslrootcert=/a", true},
        {"sslmode=require sslrootcert=/b", "sslmode=verify-ca", false},
        {"sslmode=prefer sslrootcert=/b", "sslmode=verify-ca", true},
        {"sslmode=verify-ca", "sslrootcert=system", true},
        {"sslmode=verify-full", "sslmode=verify-ca sslcrldir=/d", true},
        {"sslmode=verify-full sslcrl=/l", "sslmode=verify-ca sslcrldir=/d", false},
        {"sslmode=require", "sslmode=require sslcrl=/unused", false},
    };
    for (size_t i = 0; i < ARRAY_LEN(t); i++)
        if (sslmode_is_weaker(sslmode_protection(t[i].has), sslmode_protection(t[i].floor)) !=
            t[i].weaker)
            fail_msg("%s against %s", t[i].has, t[i].floor);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rewrites),
        cmocka_unit_test(a_timeout_of_the_operator_stays),
        cmocka_unit_test(refusals),
        cmocka_unit_test(values),
        cmocka_unit_test(only_the_tls_is_replaced),
        cmocka_unit_test(which_login_is_weaker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
