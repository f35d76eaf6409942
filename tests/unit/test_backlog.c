#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "proxy/core/backlog.h"
#include "replication/base/prng.h"

enum { MB = 1024 * 1024 };

static struct backlog backlog;
static size_t allocated;
static bool out_of_memory;
static uint8_t chunk[BACKLOG_ENTRY_MAX];
static char text[2 * BACKLOG_ENTRY_MAX];

static void *allocate(size_t n)
{
    assert_int_equal(n, BACKLOG_BLOCK);
    if (out_of_memory)
        return nullptr;
    allocated += n;
    assert_true(allocated <= backlog.bound);
    return malloc(n);
}

static void release(void *p)
{
    allocated -= BACKLOG_BLOCK;
    free(p);
}

static int set_up(void **)
{
    backlog =
        (struct backlog){.bound = BACKLOG_BYTES_MIN, .allocate = allocate, .release = release};
    out_of_memory = false;
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = (char)('a' + i % 23);
    return 0;
}

static int tear_down(void **)
{
    backlog_clear(&backlog);
    return allocated != 0;
}

/* The payload depends on the number, so that a reader can check it. */
static void append(uint32_t number, size_t n)
{
    backlog_append(&backlog, &(struct backlog_entry){.kind = BACKLOG_NOTIFICATION,
                                                     .number = number,
                                                     .key = slice_of("0/UTF8/8/postgres/changes"),
                                                     .payload = {text + number % 23, n}});
}

struct listener {
    uint64_t at;
    uint32_t next;
};

/* Reads one chunk, which must continue the numbers. Returns false if the listener has missed some. */
static bool read_on(struct listener *l)
{
    struct backlog_entry e;
    const size_t n = backlog_read(&backlog, l->at, backlog.head, chunk);
    struct reader copy = reader_of(chunk, n);
    for (int i = 0; backlog_next(&copy, &e); i++) {
        assert_true(i == 0 || n <= BACKLOG_CHUNK);
        assert_true(e.kind == BACKLOG_NOTIFICATION && e.number == l->next++);
        assert_true(slice_eq(e.key, "0/UTF8/8/postgres/changes"));
        assert_true(e.key_bit == backlog_key_bit(e.key));
        assert_true(memcmp(e.payload.p, text + e.number % 23, e.payload.n) == 0);
    }
    l->at += n;
    return n > 0;
}

static void the_bound_is_a_quarter_of_the_memory_at_most(void **)
{
    assert_int_equal(backlog_bound(INT64_MAX), 128 * MB);
    assert_int_equal(backlog_bound(INT64_C(512) * MB), 128 * MB);
    assert_int_equal(backlog_bound(INT64_C(256) * MB + 12345), 64 * MB);
    assert_int_equal(backlog_bound(0), MB);
}

static void a_million_short_ones_fit_into_a_small_container(void **)
{
    struct listener l = {0};
    backlog.bound = backlog_bound(INT64_C(256) * MB);
    for (uint32_t i = 0; i < 1000000; i++)
        append(i, 30);
    while (l.at < backlog.head)
        assert_true(read_on(&l));
    assert_int_equal(l.next, 1000000);
    backlog_trim(&backlog, l.at);
    assert_int_equal(allocated, BACKLOG_BLOCK);
}

/* The positions run past the end of the table of blocks. */
static void each_reader_gets_all_or_learns_of_the_loss(void **)
{
    struct listener listeners[4] = {};
    int losses[4] = {};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t number = 0; backlog.head < BACKLOG_BYTES_MAX + 8 * MB;) {
        const uint64_t dice = prng_next(&prng);
        append(number++, dice % 50 ? dice / 50 % 9000 : dice / 50 % (BACKLOG_ENTRY_MAX - 100));
        uint64_t oldest = backlog.head;
        for (unsigned i = 0; i < 4; i++) {
            struct listener *l = &listeners[i];
            if (number % (1 + 4 * i * i) == 0 && !read_on(l)) {
                assert_true(backlog.head - l->at > backlog.bound - BACKLOG_BLOCK);
                *l = (struct listener){backlog.head, number};
                losses[i]++;
            }
            oldest = l->at < oldest ? l->at : oldest;
        }
        backlog_trim(&backlog, oldest);
    }
    assert_int_equal(losses[0], 0);
    assert_true(losses[3] > 0);
}

static void an_entry_that_is_not_stored_is_a_loss_for_all(void **)
{
    for (int too_long = 0; too_long < 2; too_long++) {
        append(0, 10);
        struct listener up_to_date = {backlog.head, 1};
        out_of_memory = !too_long;
        append(1, too_long ? BACKLOG_ENTRY_MAX : BACKLOG_BLOCK);
        out_of_memory = false;
        assert_true(up_to_date.at < backlog.head);
        assert_false(read_on(&up_to_date));
        struct listener later = {backlog.head, 2};
        append(2, 0);
        assert_true(read_on(&later));
    }
}

static void a_cursor_keeps_its_oldest_unread_entry(void **)
{
    struct backlog_cursor c = {0};
    assert_false(backlog_has_unread(&c));
    backlog_extend(&c, 100, 200);
    backlog_extend(&c, 300, 400);
    assert_true(c.at == 100 && c.end == 400 && backlog_has_unread(&c));
    c.at = 400;
    backlog_extend(&c, 900, 1000);
    assert_true(c.at == 900 && c.end == 1000);
}

/* Entries: n is a notification, g a gap, a digit a marker; N, G and # (marker 2) are another
 * listener's. Verdicts: . passes, d delivers, ! has missed. */
static void verdicts(void **)
{
    static const struct {
        uint32_t marker, skip;
        const char *entries, *verdicts;
    } rows[] = {{0, 0, "nN1Gng", "d...d!"},     {2, 0, "n1n2n2n", "....d.d"},
                {2, 2, "n2nNn3nn", "......dd"}, {2, 0, "nGg", "..!"},
                {2, 5, "2ng", "..!"},           {2, 0, "n#", ".!"}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct backlog_cursor c = {.marker = rows[i].marker, .skip = rows[i].skip};
        char got[16] = "";
        for (size_t k = 0; rows[i].entries[k]; k++) {
            const char x = rows[i].entries[k];
            struct backlog_entry e = {.kind = BACKLOG_MARKER,
                                      .number = x == '#' ? 2 : (uint32_t)(x - '0')};
            if (strchr("nNgG", x))
                e = (struct backlog_entry){
                    .kind = strchr("nN", x) ? BACKLOG_NOTIFICATION : BACKLOG_GAP, .number = 2};
            got[k] = ".d!"[backlog_judge(&c, &e, !strchr("NG#", x))];
        }
        assert_string_equal(got, rows[i].verdicts);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_bound_is_a_quarter_of_the_memory_at_most),
        cmocka_unit_test_setup_teardown(a_million_short_ones_fit_into_a_small_container, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(each_reader_gets_all_or_learns_of_the_loss, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_entry_that_is_not_stored_is_a_loss_for_all, set_up,
                                        tear_down),
        cmocka_unit_test(a_cursor_keeps_its_oldest_unread_entry),
        cmocka_unit_test(verdicts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
