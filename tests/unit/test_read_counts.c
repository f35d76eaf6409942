/* The reads of the last minute, and the bounded rows of reads on the primary. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/core/route/read_counts.h"

static void reads_are_recent_for_a_minute(void **state)
{
    struct read_count c = {0};
    (void)state;
    assert_int_equal(read_count_recent(&c, 0), 0);
    read_count_add(&c, 1, 4 * USEC_PER_SEC);
    read_count_add(&c, 10, 30 * USEC_PER_SEC);
    assert_int_equal(read_count_recent(&c, 64 * USEC_PER_SEC), 11);
    assert_int_equal(read_count_recent(&c, 65 * USEC_PER_SEC), 10);
    read_count_add(&c, 100, 65 * USEC_PER_SEC);
    assert_int_equal(read_count_recent(&c, 65 * USEC_PER_SEC), 110);
    assert_int_equal(read_count_recent(&c, 130 * USEC_PER_SEC), 0);
    read_count_add(&c, 1000, 86400 * USEC_PER_SEC);
    assert_int_equal(read_count_recent(&c, 86400 * USEC_PER_SEC), 1000);
    assert_int_equal(c.total, 1111);
}

static void add_read(struct read_counts *c, const char *database, const char *table, usec_t now)
{
    const struct primary_reads read = {
        .database = database, .object = table, .why = {.route = RR_RECENT}, .n = 1};
    read_counts_add_primary(c, &read, now);
}

static uint64_t row_total(const struct read_counts *c, const char *database, const char *table)
{
    for (int i = 0; i < READ_ROWS; i++)
        if (strcmp(c->rows[i].database, database) == 0 && strcmp(c->rows[i].object, table) == 0)
            return c->rows[i].reason.count.total;
    return 0;
}

static uint64_t reason_total(const struct read_counts *c)
{
    uint64_t sum = c->without_row[RR_RECENT].count.total;
    for (int i = 0; i < READ_ROWS; i++)
        sum += c->rows[i].reason.count.total;
    return sum;
}

static void too_many_tables_lose_names_but_no_reads(void **state)
{
    enum { TABLES = 20 * READ_ROWS };
    static struct read_counts c;
    (void)state;
    add_read(&c, "a", "busy", 0);
    add_read(&c, "b", "busy", 0);
    for (int i = 0; i < TABLES; i++) {
        char name[16];
        snprintf(name, sizeof(name), "t%d", i);
        add_read(&c, "a", name, 0);
    }
    add_read(&c, "a", "busy", 0);
    add_read(&c, "a", "late", 0);
    assert_int_equal(row_total(&c, "a", "busy"), 2);
    assert_int_equal(row_total(&c, "b", "busy"), 1);
    assert_int_equal(row_total(&c, "a", "late"), 0);

    add_read(&c, "a", "late", 65 * USEC_PER_SEC);
    assert_int_equal(row_total(&c, "a", "late"), 1);
    assert_int_equal(reason_total(&c), TABLES + 5);
    assert_int_equal(c.on_primary.total, TABLES + 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(reads_are_recent_for_a_minute),
                                       cmocka_unit_test(too_many_tables_lose_names_but_no_reads)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
