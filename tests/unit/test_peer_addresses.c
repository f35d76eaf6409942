/* Where peers take cancel requests: what an answer of the primary means, and how long a peer stays. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/peer_addresses.h"
#include "replication/base/str.h"

static const char *text_of(const struct peer_addresses *list)
{
    static char text[4096];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    for (int i = 0; i < list->n; i++)
        strbuf_addf(&b, "%s%s:%u", i ? " " : "", list->of[i].host, list->of[i].port);
    return text;
}

static void test_answers(void **state)
{
    (void)state;
    static const struct {
        const char *announced, *primary, *want;
    } rows[] = {
        {"", "10.0.0.1", ""},
        {"6432 10.0.0.7", "10.0.0.1", "10.0.0.7:6432"},
        {"6432 fd00::7,6433 10.0.0.7", "10.0.0.1", "fd00::7:6432 10.0.0.7:6433"},
        {"6432 10.0.0.7,6432 10.0.0.7", "10.0.0.1", "10.0.0.7:6432"},
        /* Older versions announce no port. */
        {"shared 10.0.0.7, 10.0.0.8,1 10.0.0.9", "10.0.0.1", "10.0.0.9:1"},
        {"0 10.0.0.7,65536 10.0.0.7,-1 10.0.0.7,6432,,", "10.0.0.1", ""},
        /* The peer runs on the primary's host. */
        {"1 127.0.0.1,2 ::1,3 ", "10.0.0.1", "10.0.0.1:1 10.0.0.1:2 10.0.0.1:3"},
        {"1 127.0.0.7,2 ::1,3 ", "127.0.0.1", "127.0.0.7:1 ::1:2 127.0.0.1:3"},
        {"1 10.0.0.7,3 ", "", "10.0.0.7:1 127.0.0.1:3"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct peer_addresses list = {0};
        peer_addresses_take(&list, rows[i].announced, rows[i].primary, 1);
        assert_string_equal(text_of(&list), rows[i].want);
    }
}

/* The time counts from the first answer that lacks it, however long there was no primary. */
static void test_a_missing_peer_stays_for_a_while(void **state)
{
    (void)state;
    const usec_t later = 100 * USEC_PER_SEC;
    struct peer_addresses list = {0};
    peer_addresses_take(&list, "1 10.0.0.7,2 10.0.0.8", "", 1);
    peer_addresses_take(&list, "", "", later);
    peer_addresses_take(&list, "2 10.0.0.8", "", later + PEER_GRACE - 1);
    assert_string_equal(text_of(&list), "10.0.0.8:2 10.0.0.7:1");
    peer_addresses_take(&list, "", "", later + PEER_GRACE);
    assert_string_equal(text_of(&list), "10.0.0.8:2");
}

static void test_missing_peers_give_way(void **state)
{
    (void)state;
    char many[4096];
    struct strbuf b;
    struct peer_addresses list = {0};
    strbuf_init(&b, many, sizeof(many));
    for (int i = 1; i <= 2 * PEER_ADDRESSES_MAX; i++)
        strbuf_addf(&b, "%d 10.0.0.7,", i);
    peer_addresses_take(&list, many, "", 1);
    assert_int_equal(list.n, PEER_ADDRESSES_MAX);
    peer_addresses_take(&list, "1 10.0.0.8", "", 2);
    assert_int_equal(list.n, PEER_ADDRESSES_MAX);
    assert_string_equal(list.of[0].host, "10.0.0.8");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_answers),
                                       cmocka_unit_test(test_a_missing_peer_stays_for_a_while),
                                       cmocka_unit_test(test_missing_peers_give_way)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
