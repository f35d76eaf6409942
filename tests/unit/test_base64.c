/* Round trips, and every kind of malformed text. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/base64.h"
#include "replication/base/err.h"

static void test_vectors(void **state)
{
    (void)state;
    static const struct {
        const char *plain, *text;
    } rows[] = {{"", ""},
                {"f", "Zg=="},
                {"fo", "Zm8="},
                {"foo", "Zm9v"}, /* RFC 4648 */
                {"foob", "Zm9vYg=="},
                {"fooba", "Zm9vYmE="},
                {"foobar", "Zm9vYmFy"},
                {"\xfb\xff\xfe", "+//+"},
                {"n,,", "biws"},
                {"y,,", "eSws"}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char text[32];
        uint8_t plain[32];
        size_t n = 99;
        const size_t len = strlen(rows[i].plain);
        assert_int_equal(base64_encode(rows[i].plain, len, text), strlen(rows[i].text));
        assert_string_equal(text, rows[i].text);
        assert_int_equal(base64_decode(slice_of(text), plain, len, &n), 0);
        assert_int_equal(n, len);
        assert_memory_equal(plain, rows[i].plain, len);
        if (len > 0)
            assert_int_equal(base64_decode(slice_of(text), plain, len - 1, &n), ERR_LIMIT);
    }
}

static void test_round_trip(void **state)
{
    (void)state;
    uint8_t in[256], out[256];
    char text[BASE64_ROOM(sizeof(in))];
    for (size_t i = 0; i < sizeof(in); i++)
        in[i] = (uint8_t)(i * 167 + 13);
    for (size_t n = 0; n <= sizeof(in); n++) {
        const size_t len = base64_encode(in, n, text);
        assert_int_equal(len + 1, BASE64_ROOM(n));
        size_t got;
        assert_int_equal(base64_decode((struct slice){text, len}, out, n, &got), 0);
        assert_int_equal(got, n);
        assert_memory_equal(in, out, n);
    }
}

static void test_strict(void **state)
{
    (void)state;
    static const char *const rows[] = {
        "Z",        "Zg",   "Zg=",  "Zg===",    "=",       "==",       "====", "Z===",
        "Zg==Zg==", "Z=g=", " Zg=", "Zg= ",     "Zg\n=",   "Zm9v\n",   "Zm9-", "Zm9_",
        "Zh==",     "Zm9=", "Zg=a", "Zm8=Zm8=", "Zm\377v", "Zm9v====",
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        uint8_t out[32];
        size_t n;
        if (base64_decode(slice_of(rows[i]), out, sizeof(out), &n) != ERR_INVALID)
            fail_msg("accepted \"%s\"", rows[i]);
    }
    /* Every byte that is no digit is refused in every place. */
    for (unsigned c = 0; c < 256; c++) {
        const bool digit = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
                           (c >= '0' && c <= '9') || c == '+' || c == '/';
        for (size_t at = 0; at < 4; at++) {
            char text[] = "AAAA";
            uint8_t out[3];
            size_t n;
            text[at] = (char)c;
            const int rc = base64_decode((struct slice){text, 4}, out, sizeof(out), &n);
            /* "AAA=" is one padded text; 'A' before it has no stray bits. */
            const bool good = digit || (c == '=' && at == 3);
            assert_int_equal(rc, good ? 0 : ERR_INVALID);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_vectors),
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test(test_strict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
