/* A session written down: what is written is read, and whatever else comes is refused. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/takeover/carried.h"
#include "replication/base/prng.h"

enum { ROOM = 4096 };

#define PAIRS(text) ((struct slice){text, sizeof(text) - 1})

static const struct carried_statement statements[] = {
    {.name = {"s1", 2},
     .sql = {"SELECT $1", 9},
     .types = {"\0\0\0\x17", 4},
     .takes = {"\0\1\0\0\0\x17", 6},
     .settings = 5,
     .result = UINT64_MAX,
     .own = true},
    {.name = {"made", 4}, .sql = {"PREPARE made AS SELECT 1", 24}, .backslash = true},
    {.name = {"", 0}, .sql = {"SELECT 2", 8}},
};

static struct carried sample(void)
{
    return (struct carried){.user = {"alice", 5},
                            .database = {"app", 3},
                            .application = {"", 0},
                            .peer = {"192.0.2.7:4711", 14},
                            .pid = 1 << 24 | 3,
                            .key_len = 4,
                            .key = {1, 2, 3, 4},
                            .route_mode = 1,
                            .role = 16384,
                            .connected_at = 12,
                            .level = CONSISTENCY_SESSION,
                            .has_max_lag = true,
                            .max_lag = 1000,
                            .params = PAIRS("application_name\0x\0datestyle\0ISO, DMY\0"),
                            .told = PAIRS("TimeZone\0UTC\0"),
                            .floor = {.lsn = 0x1234567890,
                                      .timeline = 3,
                                      .open = true,
                                      .node = 1,
                                      .incarnation = -7,
                                      .read_at = 99},
                            .min_lsn_node = {"pg2", 3},
                            .touches = 1U << 31,
                            .wrote = true,
                            .secret = {"\0k", 2},
                            .n_named = 1,
                            .n_made = 1,
                            .n_unnamed = 1,
                            .n_channels = 2};
}

static size_t write_all(uint8_t out[ROOM], const struct carried *c)
{
    struct writer w = writer_of(out, ROOM);
    carried_write(&w, c);
    for (size_t i = 0; i < 3; i++)
        carried_write_statement(&w, &statements[i]);
    carried_write_channel(&w, "jobs");
    carried_write_channel(&w, "Other One");
    assert_false(w.bad);
    return w.n;
}

static void same(struct slice a, struct slice b)
{
    assert_int_equal(a.n, b.n);
    assert_memory_equal(a.p, b.p, a.n);
}

static void what_is_written_is_read(void **state)
{
    (void)state;
    uint8_t out[ROOM];
    const struct carried c = sample();
    struct carried k;
    struct err e = {0};
    const size_t n = write_all(out, &c);
    assert_int_equal(carried_check(out, n, &e), 0);
    struct reader r = reader_of(out, n);
    carried_read(&r, &k);
    same(k.user, c.user);
    same(k.peer, c.peer);
    same(k.params, c.params);
    same(k.told, c.told);
    same(k.secret, c.secret);
    assert_string_equal(k.min_lsn_node.p, "pg2");
    assert_int_equal(k.floor.lsn, c.floor.lsn);
    assert_int_equal(k.floor.incarnation, -7);
    assert_true(k.floor.open && k.wrote && k.has_max_lag);
    assert_int_equal(k.touches, 1U << 31);
    assert_memory_equal(k.key, c.key, sizeof(c.key));
    for (size_t i = 0; i < 3; i++) {
        struct carried_statement s;
        carried_read_statement(&r, &s);
        same(s.name, statements[i].name);
        same(s.sql, statements[i].sql);
        same(s.types, statements[i].types);
        same(s.takes, statements[i].takes);
        assert_int_equal(s.result, statements[i].result);
        assert_int_equal(s.own, statements[i].own);
        assert_int_equal(s.backslash, statements[i].backslash);
    }
    assert_string_equal(carried_read_channel(&r).p, "jobs");
    assert_string_equal(carried_read_channel(&r).p, "Other One");
    assert_true(reader_done(&r));
}

static void refused(const struct carried *c, const char *why)
{
    uint8_t out[ROOM];
    struct err e = {0};
    const size_t n = write_all(out, c);
    assert_int_equal(carried_check(out, n, &e), ERR_PROTO);
    assert_non_null(strstr(e.text, why));
}

static void a_place_among_notifications_is_optional(void **)
{
    uint8_t out[ROOM];
    struct err e = {0};
    const struct carried c = sample();
    const size_t n = write_all(out, &c);
    struct writer w = writer_of(out + n, sizeof(out) - n);
    carried_write_place(&w, &(struct carried_place){0});
    struct reader r = reader_of(out + n, w.n);
    assert_int_equal(carried_read_place(&r).marker, 0);
    carried_write_place(&w, &(struct carried_place){.marker = 3, .skip = UINT64_C(1) << 40});
    for (size_t i = 0; i <= w.n; i++)
        assert_int_equal(carried_check(out, n + i, &e), i == 0 || i == w.n ? 0 : ERR_PROTO);
    r = reader_of(out + n, w.n);
    const struct carried_place place = carried_read_place(&r);
    assert_true(place.marker == 3 && place.skip == UINT64_C(1) << 40);
}

static void the_defaults_may_be_missing(void **state)
{
    static const char pairs[] = "asearch_path\0next";
    uint8_t out[ROOM];
    struct err e = {0};
    const struct carried c = sample();
    const size_t n = write_all(out, &c);
    (void)state;
    for (size_t length = 0; length <= sizeof(pairs); length += sizeof(pairs)) {
        struct writer w = writer_of(out + n, sizeof(out) - n);
        carried_write_defaults(&w, (struct slice){pairs, length});
        for (size_t i = 0; i <= w.n; i++)
            assert_int_equal(carried_check(out, n + i, &e), i == 0 || i == w.n ? 0 : ERR_PROTO);
        carried_write_place(&w, &(struct carried_place){.marker = 3});
        assert_int_equal(carried_check(out, n + w.n, &e), 0);
        struct reader r = reader_of(out + n, w.n);
        const struct slice record = carried_read_defaults(&r);
        assert_int_equal(record.n, length);
        assert_memory_equal(record.p, pairs, length);
        assert_int_equal(carried_read_place(&r).marker, 3);
    }
}

static void anything_else_is_refused(void **state)
{
    (void)state;
    uint8_t out[ROOM];
    struct err e = {0};
    struct carried c = sample();
    const size_t n = write_all(out, &c);
    for (size_t i = 0; i < n; i++)
        assert_int_equal(carried_check(out, i, &e), ERR_PROTO);
    out[n] = 0;
    assert_int_equal(carried_check(out, n + 1, &e), ERR_PROTO);
    out[7]++;
    assert_int_equal(carried_check(out, n, &e), ERR_PROTO);
    assert_non_null(strstr(e.text, "in format 2, and this version reads format 1"));
    c.user = (struct slice){"", 0};
    refused(&c, "a name");
    c = sample();
    c.database = PAIRS("a\0b");
    refused(&c, "a name");
    c = sample();
    c.params = PAIRS("a\0b\0c\0");
    refused(&c, "the settings");
    c = sample();
    c.key_len = CARRIED_KEY_MAX + 1;
    refused(&c, "cancel");
    c = sample();
    c.route_mode = 0;
    refused(&c, "the route");
    c = sample();
    c.route = 4;
    refused(&c, "tanist.*");
    c = sample();
    c.n_unnamed = 2;
    refused(&c, "a number");
    c = sample();
    c.n_channels = 3;
    refused(&c, "channel 2");
}

/* Whatever single bytes are changed: it is refused, or it is another session that can be read as well. */
static void damage_does_no_harm(void **state)
{
    (void)state;
    uint8_t out[ROOM];
    struct err e = {0};
    struct prng rng;
    const struct carried c = sample();
    const size_t n = write_all(out, &c);
    prng_init(&rng, 4);
    for (int i = 0; i < 100000; i++) {
        const size_t at = prng_next(&rng) % n;
        const uint8_t was = out[at];
        out[at] = (uint8_t)prng_next(&rng);
        (void)!carried_check(out, n, &e);
        out[at] = was;
    }
    assert_int_equal(carried_check(out, n, &e), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_written_is_read),
        cmocka_unit_test(a_place_among_notifications_is_optional),
        cmocka_unit_test(the_defaults_may_be_missing),
        cmocka_unit_test(anything_else_is_refused),
        cmocka_unit_test(damage_does_no_harm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
