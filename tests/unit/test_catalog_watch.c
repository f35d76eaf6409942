#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/sql/catalog_watch.h"
#include "replication/base/attrs.h"

#define S USEC_PER_SEC
enum { NOW = 10000 };

/* Times are seconds before now. */
static void test_due(void **state)
{
    (void)state;
    static const struct {
        const char *what;
        int used, checked, loaded; /* loaded 0: never */
        int took, failures, vain;
        bool awaited, changed, missed, moved;
        bool due;
    } cases[] = {
        {"new", 0, NOW, 0, 0, 0, 0, true, false, false, false, true},
        {"nothing happened", 0, 100, 100, 0, 0, 0, false, false, false, false, false},
        {"rows changed", 0, 31, 100, 0, 0, 0, false, false, false, true, true},
        {"rows changed just now", 0, 29, 100, 0, 0, 0, false, false, false, true, false},
        {"rows changed, and nobody is there", 30, 40, 100, 0, 0, 0, false, false, false, true,
         false},
        {"a command", 0, 2, 2, 0, 0, 0, false, true, false, false, true},
        {"a name is missed", 0, 1, 100, 0, 0, 0, false, false, true, false, true},
        {"again and again", 0, 3, 100, 0, 0, 2, false, false, true, false, false},
        {"after a while", 0, 4, 100, 0, 0, 2, false, false, true, false, true},
        {"at most eight seconds", 0, 8, 100, 0, 0, 99, false, false, true, false, true},
        {"failed", 0, 0, 0, 0, 1, 0, true, false, false, false, false},
        {"failed a second ago", 0, 1, 0, 0, 1, 0, true, false, false, false, true},
        {"failed five times", 0, 15, 0, 0, 5, 0, true, false, false, false, false},
        {"failed very often", 0, 30, 0, 0, 99, 0, true, false, false, false, true},
        {"failed after half a minute", 0, 119, 0, 30, 1, 0, true, false, false, false, false},
        {"two minutes later", 0, 120, 0, 30, 1, 0, true, false, false, false, true},
        {"there is an old one", 0, 59, 900, 0, 2, 0, false, true, false, false, false},
        {"a client awaits a new one", 0, 2, 900, 0, 2, 0, true, true, false, false, true},
        {"it always fails", 0, 599, 900, 0, 99, 0, false, true, false, false, false},
        {"ten minutes later", 0, 600, 900, 0, 99, 0, false, true, false, false, true},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct catalog_watch w = {
            .used_at = (NOW - cases[i].used) * S,
            .checked_at = (NOW - cases[i].checked) * S,
            .loaded_at = cases[i].loaded ? (NOW - cases[i].loaded) * S : 0,
            .took = cases[i].took * S,
            .failures = (unsigned)cases[i].failures,
            .vain = (unsigned)cases[i].vain,
            .awaited = cases[i].awaited,
            .changed = cases[i].changed,
            .missed = cases[i].missed,
            .moved = cases[i].moved,
        };
        if (catalog_watch_due(&w, NOW * S) != cases[i].due)
            fail_msg("%s", cases[i].what);
    }
}

static void test_life(void **state)
{
    (void)state;
    struct catalog_watch w = {.used_at = 100 * S, .checked_at = 100 * S};
    assert_false(catalog_watch_is_fresh(&w, 100 * S)); /* not loaded */
    w.loaded_at = 100 * S;
    assert_true(catalog_watch_is_fresh(&w, 129 * S));
    assert_false(catalog_watch_is_fresh(&w, 130 * S));
    assert_false(catalog_watch_is_over(&w, 700 * S));
    assert_true(catalog_watch_is_over(&w, 701 * S));
}

/* A commit that may have been DDL has the catalog loaded at a pace that fits its cost. */
static void test_doubt(void **state)
{
    (void)state;
    struct catalog_watch w = {.used_at = 100 * S, .checked_at = 100 * S, .loaded_at = 100 * S};
    w.took = S;
    assert_false(catalog_watch_due(&w, 117 * S));
    w.doubted = true;
    assert_false(catalog_watch_due(&w, 116 * S));
    assert_true(catalog_watch_due(&w, 117 * S));
    w.stream_load_at = 118 * S;
    assert_false(catalog_watch_due(&w, 117 * S));
}

/* Returns the percentage of 1,000 s in which one backend loads n catalogs that are always outdated. */
static int percent_loading(int n, bool through_port)
{
    const usec_t took = 50 * USEC_PER_MS, span = 1000 * S;
    usec_t loaded_at[20] = {0}, shared = 0, busy = 0;
    int next = 0;
    for (usec_t now = NOW * S; now < NOW * S + span; now += took) {
        const struct catalog_watch w = {.used_at = now,
                                        .loaded_at = loaded_at[next],
                                        .took = took,
                                        .changed = through_port,
                                        .behind_stream = true,
                                        .stream_load_at = shared};
        if (!catalog_watch_due(&w, now))
            continue;
        loaded_at[next] = now + took;
        shared = catalog_watch_charge(shared, took, now + took);
        busy += took;
        next = (next + 1) % n;
    }
    return (int)(100 * busy / span);
}

static void test_steady_ddl(void **state)
{
    (void)state;
    assert_int_equal(percent_loading(1, false), percent_loading(1, true));
    assert_in_range(percent_loading(20, false), 25, 26);
    assert_int_equal(percent_loading(20, true), 100);
    assert_int_equal(catalog_watch_charge(0, 30 * S, NOW * S), (NOW + 10) * S);
}

/* Loads a catalog as soon as that is allowed, and returns the pause before the load. */
static usec_t load_again(struct catalog_watch *w)
{
    const usec_t pause = catalog_watch_load_at(w) - w->loaded_at;
    catalog_watch_loaded(w, w->loaded_at + pause + w->took);
    return pause;
}

/* Reads use the primary from an ALTER TABLE until the next load has ended. */
static void test_large_catalog(void **state)
{
    (void)state;
    struct catalog_watch w = {.took = 4 * S};
    for (usec_t migration = NOW * S; migration < 3 * NOW * S; migration += NOW * S) {
        catalog_watch_loaded(&w, migration);
        assert_int_equal(load_again(&w), S);
        assert_int_equal(load_again(&w), S);
        assert_int_equal(load_again(&w), 9 * S);
        for (int i = 0; i < 3; i++)
            assert_int_equal(load_again(&w), 17 * S);
    }
    w = (struct catalog_watch){.took = S / 100};
    catalog_watch_loaded(&w, NOW * S);
    for (int i = 0; i < 10000; i++)
        assert_int_equal(load_again(&w), 8 * w.took);
}

static void test_replayed(void **state)
{
    (void)state;
    assert_false(catalog_watch_replayed(100 * S, 0, 0));
    assert_false(catalog_watch_replayed(100 * S, 101 * S, 100 * S));
    assert_true(catalog_watch_replayed(100 * S, 101 * S, 101 * S));
    assert_true(catalog_watch_replayed(100 * S, 102 * S, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_due),           cmocka_unit_test(test_life),
        cmocka_unit_test(test_doubt),         cmocka_unit_test(test_steady_ddl),
        cmocka_unit_test(test_large_catalog), cmocka_unit_test(test_replayed)};
    return cmocka_run_group_tests_name("catalog_watch", tests, NULL, NULL);
}
