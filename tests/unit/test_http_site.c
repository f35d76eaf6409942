#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/http/site.h"
#include "replication/base/attrs.h"

static const char names[] = "db.example, Tanist.Example,";

static void hosts(void **state)
{
    (void)state;
    static const struct {
        const char *host;
        enum site_verdict verdict;
    } rows[] = {
        {NULL, SITE_OK}, /* HTTP/1.0: no browser */
        {"127.0.0.1", SITE_OK},
        {"127.0.0.1:8432", SITE_OK},
        {"10.0.0.12:80", SITE_OK},
        {"[::1]", SITE_OK},
        {"[fe80::1]:8432", SITE_OK},
        {"localhost", SITE_OK},
        {"LOCALHOST:1", SITE_OK},
        {"db.example:8432", SITE_OK},
        {"tanist.example", SITE_OK},
        {"", SITE_BAD_HOST},
        {":8432", SITE_BAD_HOST},
        {"evil.example", SITE_BAD_HOST},
        {"localhost.evil.example", SITE_BAD_HOST},
        {"127.0.0.1.evil.example", SITE_BAD_HOST},
        {"1.2.3", SITE_BAD_HOST},
        {"[evil.example]", SITE_BAD_HOST},
        {"[::1", SITE_BAD_HOST},
        {"b.example", SITE_BAD_HOST},
        {"db.example, tanist.example", SITE_BAD_HOST},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(site_check(&(struct site_headers){.host = rows[i].host}, names),
                         rows[i].verdict);
}

static void owners(void **state)
{
    (void)state;
    static const struct {
        struct site_headers headers;
        enum site_verdict verdict;
    } rows[] = {
        {{.host = "localhost:1", .origin = "http://localhost:1"}, SITE_OK},
        {{.host = "db.example", .origin = "https://DB.example"}, SITE_OK},
        {{.host = "localhost:1", .origin = "http://localhost:2"}, SITE_BAD_OWNER},
        {{.host = "localhost:1", .origin = "http://localhost"}, SITE_BAD_OWNER},
        {{.host = "localhost:1", .origin = "null"}, SITE_BAD_OWNER},
        {{.host = "localhost:1", .origin = ""}, SITE_BAD_OWNER},
        {{.origin = "http://localhost"}, SITE_BAD_OWNER},
        {{.host = "localhost", .fetch_site = "same-origin"}, SITE_OK},
        {{.host = "localhost", .fetch_site = "none"}, SITE_OK},
        {{.host = "localhost", .fetch_site = "same-site"}, SITE_BAD_OWNER},
        {{.host = "localhost", .fetch_site = "cross-site", .reads = true}, SITE_BAD_OWNER},
        /* A link to the dashboard. */
        {{.host = "localhost", .fetch_site = "cross-site", .fetch_mode = "navigate", .reads = true},
         SITE_OK},
        {{.host = "localhost", .fetch_site = "cross-site", .fetch_mode = "navigate"},
         SITE_BAD_OWNER},
        {{.host = "localhost", .fetch_site = "cross-site", .fetch_mode = "cors", .reads = true},
         SITE_BAD_OWNER},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(site_check(&rows[i].headers, names), rows[i].verdict);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts),
        cmocka_unit_test(owners),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
