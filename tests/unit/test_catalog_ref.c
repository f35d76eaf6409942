/* When a new catalog shows code that may have left state on backends unnoticed. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/sql/mentions.h"
#include "proxy/metadata/catalog_ref.h"

enum { MEMORY_WORDS = 32 * 1024 };

static struct catalog_ref make(uint64_t memory[MEMORY_WORDS], const char *name, uint64_t bits)
{
    static struct table_map tables;
    const struct slotset none[TABLE_EFFECT_NR] = {0};
    struct catalog_ref r = {.tables = &tables};
    table_map_add(&tables, mentions_key(slice_of("orders")), none);
    assert_int_equal(catalog_init(&r.cat, memory, MEMORY_WORDS * sizeof(*memory)), 0);
    assert_int_equal(catalog_add(&r.cat, slice_of(name), bits), 0);
    catalog_seal(&r.cat);
    return r;
}

static void test_gains_pins(void **state)
{
    (void)state;
    static uint64_t old_memory[MEMORY_WORDS], new_memory[MEMORY_WORDS];
    static const struct {
        const char *name;
        uint64_t before, now;
        bool gains;
    } rows[] = {
        {"orders", CATALOG_BIT_PRIMARY, CATALOG_WRITTEN(EFFECT_PINS), true},
        {"orders", CATALOG_BIT_PRIMARY, CATALOG_NAMED(EFFECT_SEED), true},
        {"orders", CATALOG_BIT_PRIMARY, CATALOG_WRITTEN(EFFECT_SESSION), false},
        {"orders", CATALOG_BIT_PRIMARY, CATALOG_CALLED(EFFECT_PINS), true},
        {"orders", CATALOG_BIT_PRIMARY, CATALOG_CALLED(EFFECT_LOCKS), false},
        {"a_new_function", CATALOG_BIT_PRIMARY, CATALOG_CALLED(EFFECT_PINS), false},
        {"orders", CATALOG_BIT_PRIMARY, CATALOG_NAMED(EFFECT_LOCKS), true},
        {"orders", CATALOG_WRITTEN(EFFECT_LOCKS), CATALOG_WRITTEN(EFFECT_LOCKS | EFFECT_PINS),
         true},
        {"orders", CATALOG_WRITTEN(EFFECT_PINS), CATALOG_WRITTEN(EFFECT_PINS), false},
        {"a_new_table", CATALOG_BIT_PRIMARY, CATALOG_WRITTEN(EFFECT_PINS), false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct catalog_ref before = make(old_memory, "orders", rows[i].before);
        const struct catalog_ref now = make(new_memory, rows[i].name, rows[i].now);
        if (catalog_gains_pins(&now, &before) != rows[i].gains)
            fail_msg("row %zu", i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_gains_pins)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
