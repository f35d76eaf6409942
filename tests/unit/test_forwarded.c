/* The PROXY protocol's header, in pieces and wrong, and the lists of networks that may send one. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>

#include "proxy/net/forwarded.h"
#include "replication/base/attrs.h"
#include "replication/base/networks.h"

#define V2 "\r\n\r\n\0\r\nQUIT\n"
#define ROW(bytes, kind, peer)                     \
    {                                              \
        (bytes), sizeof(bytes) - 1, (kind), (peer) \
    }

static void headers(void **state)
{
    static const struct {
        const char *p;
        size_t n;
        enum forwarded_kind kind;
        const char *peer;
    } rows[] = {
        ROW("PROXY TCP4 192.0.2.7 10.0.0.1 56324 6432\r\n", FORWARDED_CLIENT, "192.0.2.7:56324"),
        ROW("PROXY TCP6 2001:db8::7 ::1 56324 6432\r\n", FORWARDED_CLIENT, "[2001:db8::7]:56324"),
        ROW("PROXY UNKNOWN\r\n", FORWARDED_ITSELF, ""),
        ROW("PROXY UNKNOWN ffff:f:f:f:f:f:f:f ffff:f:f:f:f:f:f:f 65535 65535\r\n", FORWARDED_ITSELF,
            ""),
        ROW(V2 "\x21\x11\0\x0c\xc0\0\x02\x07\x0a\0\0\x01\xdc\x04\x19\x20", FORWARDED_CLIENT,
            "192.0.2.7:56324"),
        ROW(V2 "\x21\x21\0\x24\x20\x01\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\0\0\0\0\0\0"
               "\0\0\x01\xdc\x04\x19\x20",
            FORWARDED_CLIENT, "[2001:db8::7]:56324"),
        /* With more behind the addresses, and a health check. */
        ROW(V2 "\x21\x11\0\x10\xc0\0\x02\x07\x0a\0\0\x01\xdc\x04\x19\x20\x04\0\x01x",
            FORWARDED_CLIENT, "192.0.2.7:56324"),
        ROW(V2 "\x20\0\0\0", FORWARDED_ITSELF, ""),
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct forwarded f;
        const uint8_t *p = (const uint8_t *)rows[i].p;
        assert_int_equal(forwarded_parse(p, rows[i].n, &f), rows[i].kind);
        assert_string_equal(f.peer, rows[i].peer);
        assert_int_equal(f.total, rows[i].n);
        for (size_t n = 1; n < rows[i].n; n++)
            assert_int_equal(forwarded_parse(p, n, &f), FORWARDED_MORE);
    }
}

static void wrong(void **state)
{
    static const struct {
        const char *p;
        size_t n;
        enum forwarded_kind kind;
        const char *peer;
    } rows[] = {
        ROW("\0\0\0\x08\x04\xd2\x16\x2f", FORWARDED_BAD,
            ""), /* a client without a header: SSLRequest */
        ROW("PROXY TCP4 192.0.2.7 10.0.0.1 56324 6432\n", FORWARDED_BAD, ""),
        ROW("PROXY TCP4 192.0.2.7 10.0.0.1 56324\r\n", FORWARDED_BAD, ""),
        ROW("PROXY TCP4 ::1 10.0.0.1 56324 6432\r\n", FORWARDED_BAD, ""),
        ROW("PROXY TCP4 192.0.2.7 10.0.0.1 99999 6432\r\n", FORWARDED_BAD, ""),
        ROW("PROXY UNIX a b 1 2\r\n", FORWARDED_BAD, ""),
        ROW("PROXY TCP4 192.0.2.7 10.0.0.1 1 2 "
            "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
            FORWARDED_BAD, ""),
        ROW(V2 "\x21\x11\0\x08\xc0\0\x02\x07\x0a\0\0\x01", FORWARDED_BAD, ""),
        ROW(V2 "\x21\x11\xff\xff", FORWARDED_BAD, ""),
        ROW(V2 "\x11\x11\0\0", FORWARDED_BAD, ""),
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct forwarded f;
        if (forwarded_parse((const uint8_t *)rows[i].p, rows[i].n, &f) != rows[i].kind)
            fail_msg("row %zu", i);
    }
}

static void cancel_needs_no_header(void **state)
{
    static const uint8_t cancel[] = "\0\0\0\x10\x04\xd2\x16\x2e"
                                    "pid_key_";
    static const uint8_t login[] = "\0\0\0\x10\0\x03\0\0user\0a\0";
    struct forwarded f;
    (void)state;
    for (size_t n = 1; n <= 16; n++) {
        assert_int_equal(forwarded_parse(cancel, n, &f), n < 8 ? FORWARDED_MORE : FORWARDED_ITSELF);
        assert_int_equal(f.total, 0);
        assert_int_equal(forwarded_parse(login, n, &f), n < 5 ? FORWARDED_MORE : FORWARDED_BAD);
    }
}

static bool in(const char *list, const char *text)
{
    struct sockaddr_in a4 = {.sin_family = AF_INET};
    struct sockaddr_in6 a6 = {.sin6_family = AF_INET6};
    if (inet_pton(AF_INET, text, &a4.sin_addr) == 1)
        return networks_have(list, (const struct sockaddr *)&a4);
    assert_int_equal(inet_pton(AF_INET6, text, &a6.sin6_addr), 1);
    return networks_have(list, (const struct sockaddr *)&a6);
}

static void networks(void **state)
{
    static const char list[] = "10.0.0.0/9, 192.0.2.7  fd00::/8,2001:db8::1";
    static const struct {
        const char *address;
        bool in;
    } rows[] = {{"10.127.255.255", true}, {"10.128.0.0", false},  {"192.0.2.7", true},
                {"192.0.2.6", false},     {"fdff::1", true},      {"fe00::1", false},
                {"2001:db8::1", true},    {"2001:db8::2", false}, {"::ffff:192.0.2.7", true}};
    static const struct {
        const char *list, *bad;
    } texts[] = {{list, NULL},
                 {"", NULL},
                 {"0.0.0.0/0", NULL},
                 {"10.0.0.0/33", "10.0.0.0/33"},
                 {"::1, proxy.example", "proxy.example"},
                 {"10.0.0.0/", "10.0.0.0/"},
                 {"::/-1", "::/-1"}};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(in(list, rows[i].address), rows[i].in);
    assert_false(in("", "127.0.0.1"));
    assert_true(in("0.0.0.0/0", "127.0.0.1"));
    assert_false(in("0.0.0.0/0", "::1"));
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct slice bad;
        assert_int_equal(networks_valid(texts[i].list, &bad), texts[i].bad == NULL);
        if (texts[i].bad)
            assert_true(slice_eq(bad, texts[i].bad));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(headers), cmocka_unit_test(wrong),
                                       cmocka_unit_test(cancel_needs_no_header),
                                       cmocka_unit_test(networks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
