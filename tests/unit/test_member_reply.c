/* A table reaches another member whole, or not at all. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "proxy/client/request/member_reply.h"

static const struct crypto_key key = {{1}}, other_key = {{2}};

static struct table *sample(void)
{
    static const char *const columns[] = {"statement", "calls"};
    struct table *t = table_new(columns, 2);
    table_cell(t, "SELECT \xff FROM account");
    table_cell_i64(t, 12);
    table_cell(t, "");
    table_cell(t, NULL);
    table_truncate(t);
    return t;
}

static void it_arrives_with_its_kinds(void **state)
{
    (void)state;
    size_t n;
    struct table *sent = sample();
    uint8_t *reply = member_reply_write(&key, sent, &n);
    assert_int_equal(be32(reply), n - 4);
    assert_null(memmem(reply, n, "account", strlen("account")));
    struct table *t = member_reply_read(&key, reply + 4, n - 4);
    assert_int_equal(table_n_rows(t), 2);
    assert_true(table_truncated(t));
    for (int cell = 0; cell < 4; cell++)
        assert_int_equal(table_kind(t, cell / 2, cell % 2), table_kind(sent, cell / 2, cell % 2));
    assert_string_equal(table_value(t, 0, "statement"), table_get(sent, 0, 0));
    table_free(t);
    table_free(sent);
    free(reply);
}

static void a_changed_or_cut_reply_is_refused(void **state)
{
    (void)state;
    size_t n;
    uint8_t copy[256];
    struct table *sent = sample();
    uint8_t *reply = member_reply_write(&key, sent, &n);
    n -= 4;
    assert_null(member_reply_read(&other_key, memcpy(copy, reply + 4, n), n));
    for (size_t at = 0; at < n; at++) {
        assert_null(member_reply_read(&key, memcpy(copy, reply + 4, n), at));
        memcpy(copy, reply + 4, n);
        copy[at] ^= 1;
        assert_null(member_reply_read(&key, copy, n));
    }
    table_free(sent);
    free(reply);
}

static void only_whole_rows_are_unpacked(void **state)
{
    (void)state;
    uint8_t bytes[256];
    struct table *sent = sample();
    struct writer w = writer_of(bytes, sizeof(bytes));
    int whole = 0;
    table_pack(sent, &w);
    assert_int_equal(w.n, table_packed_size(sent));
    for (size_t n = 0; n <= w.n; n++) {
        struct table *t = table_unpack(bytes, n);
        if (t)
            assert_int_equal(table_n_rows(t), whole++);
        table_free(t);
    }
    assert_int_equal(whole, 3);
    table_free(sent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_arrives_with_its_kinds),
                                       cmocka_unit_test(a_changed_or_cut_reply_is_refused),
                                       cmocka_unit_test(only_whole_rows_are_unpacked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
