/* The members' lists of changes come to agree, whatever each has seen. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/str.h"
#include "replication/core/decide/primary_changes.h"

static const struct primary_change running = {
    .began = 100, .revision = 3, .kind = CHANGE_FAILOVER, .state = CHANGE_RUNNING, .from = "a"};
static const struct primary_change done = {.began = 100,
                                           .revision = 5,
                                           .kind = CHANGE_FAILOVER,
                                           .state = CHANGE_DONE,
                                           .timeline = 2,
                                           .held = 7,
                                           .took = 9,
                                           .loss = {.at = 105, .from = 16, .to = 32},
                                           .from = "a",
                                           .to = "b"};

static void every_order_gives_the_leaders_record(void **state)
{
    (void)state;
    const struct primary_changes alone = {.n = 1, .of = {running}};
    const struct primary_change seen = {.began = 90,
                                        .kind = CHANGE_SEEN,
                                        .state = CHANGE_DONE,
                                        .timeline = 2,
                                        .from = "a",
                                        .to = "b"};
    const struct primary_change records[] = {
        running, done, seen,
        primary_changes_conclude(&alone, 0, &(struct primary_now){"b", 2, 200})};
    for (unsigned order = 0; order < 256; order++) {
        struct primary_changes list = {0};
        for (unsigned i = 0; i < 4; i++)
            (void)primary_changes_put(&list, &records[order >> (2 * i) & 3]);
        for (unsigned i = 0; i < 4; i++)
            (void)primary_changes_put(&list, &records[(order + i) % 4]);
        assert_int_equal(list.n, 1);
        assert_int_equal(list.of[0].revision, done.revision);
        assert_false(primary_changes_put(&list, &done));
    }
}

static void a_lost_leaders_change_ends_by_what_followed(void **state)
{
    (void)state;
    struct primary_changes list = {.n = 1, .of = {running}};
    assert_int_equal(primary_changes_conclude(&list, 0, &(struct primary_now){"a", 1, 200}).state,
                     CHANGE_ABORTED);
    const struct primary_change ended =
        primary_changes_conclude(&list, 0, &(struct primary_now){"c", 2, 200});
    assert_int_equal(ended.state, CHANGE_DONE);
    assert_string_equal(ended.to, "c");

    struct primary_change next = done;
    next.began = primary_changes_next_time(&list, 50);
    assert_true(primary_changes_put(&list, &next));
    assert_int_equal(list.n, 2);
    assert_int_equal(primary_changes_conclude(&list, 0, &(struct primary_now){"b", 2, 200}).state,
                     CHANGE_ABORTED);
}

static void a_full_list_keeps_the_newest(void **state)
{
    (void)state;
    struct primary_changes list = {0};
    struct primary_change c = done;
    for (int i = 0; i < 101; i++) {
        c.began = 1 + i * 37 % 101;
        (void)primary_changes_put(&list, &c);
    }
    assert_int_equal(list.n, PRIMARY_CHANGES_MAX);
    for (int i = 0; i < list.n; i++)
        assert_int_equal(list.of[i].began, 101 - PRIMARY_CHANGES_MAX + 1 + i);
}

static void the_stored_form(void **state)
{
    (void)state;
    char text[PRIMARY_CHANGE_TEXT_MAX], again[PRIMARY_CHANGE_TEXT_MAX];
    struct primary_change c = done, read;
    str_copy(c.reason, sizeof c.reason, "two\nlines\tand a tab");
    primary_change_encode(&c, text);
    assert_string_equal(text, "100\t5\t2\t3\t2\t7\t9\t105\t16\t32\ta\tb\ttwo lines and a tab");
    assert_true(primary_change_decode(slice_of(text), &read));
    primary_change_encode(&read, again);
    assert_string_equal(again, text);
    assert_true(primary_change_decode(
        slice_of("1\t0\t3\t3\t2\t0\t0\t0\t0\t0\ta\tb\t\ta later field"), &read));
    assert_false(primary_change_decode(slice_of("1\t0\t9\t3\t2\t0\t0\t0\t0\t0\ta\tb\t"), &read));
    assert_false(primary_change_decode(slice_of("1\t0\t3"), &read));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_order_gives_the_leaders_record),
        cmocka_unit_test(a_lost_leaders_change_ends_by_what_followed),
        cmocka_unit_test(a_full_list_keeps_the_newest), cmocka_unit_test(the_stored_form)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
