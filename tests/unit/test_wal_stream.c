/* The messages of the WAL stream, and the plan for connecting to it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/wal/wal_message.h"
#include "replication/core/wal/wal_reader.h"
#include "proxy/core/wal_stream_plan.h"

#define SEC        USEC_PER_SEC
#define ZERO       "\0\0\0\0\0\0\0\0"
#define HERE       "\0\0\0\1\0\0\0\2"
#define BYTES(all) all, sizeof(all) - 1

static const lsn_t here = UINT64_C(0x100000002);
static const struct wal_senders one_place = {.spare = 1, .may_replicate = true};

static void messages(void **state)
{
    static const struct {
        const char *bytes;
        size_t n, wal;
        int rc;
        bool wants_reply;
    } rows[] = {
        {BYTES("w" HERE HERE ZERO "abc"), .wal = 3},
        {BYTES("w" HERE "\0\0\0\1\4\0\0\2" ZERO "a"), .wal = 1},
        {BYTES("w" HERE "\0\0\0\1\4\0\0\3" ZERO "a"), .rc = ERR_LIMIT},
        {BYTES("w" ZERO HERE ZERO "a"), .rc = ERR_PROTO},
        {BYTES("w" HERE HERE), .rc = ERR_PROTO},
        {BYTES("k" HERE ZERO "\1"), .wants_reply = true},
        {BYTES("k" ZERO ZERO "\0"), .wants_reply = false},
        {BYTES("k" HERE ZERO), .rc = ERR_PROTO},
        {BYTES("k" HERE ZERO "\1a"), .rc = ERR_PROTO},
        {BYTES("x" HERE ZERO), .rc = ERR_PROTO},
        {BYTES(""), .rc = ERR_PROTO},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct wal_message m;
        assert_int_equal(wal_message_read(reader_of(rows[i].bytes, rows[i].n), here, &m, NULL),
                         rows[i].rc);
        if (rows[i].rc != 0)
            continue;
        assert_int_equal(reader_left(&m.wal), rows[i].wal);
        assert_int_equal(m.wants_reply, rows[i].wants_reply);
    }
}

static void feedback_has_no_position_and_no_xmin(void **state)
{
    uint8_t out[WAL_FEEDBACK_BYTES];
    (void)state;
    wal_message_feedback(946684800 * SEC, out);
    assert_memory_equal(out, "h" ZERO ZERO ZERO, sizeof(out));
}

static void repeated_requests_show_a_shutdown(void **state)
{
    struct wal_message m;
    (void)state;
    assert_int_equal(wal_message_read(reader_of(BYTES("k" HERE HERE "\1")), here, &m, NULL), 0);
    assert_int_equal(m.sent_at, here);
    assert_true(wal_message_shows_shutdown(&m, m.sent_at));
    assert_true(wal_message_shows_shutdown(&m, m.sent_at - SEC / 10));
    assert_false(wal_message_shows_shutdown(&m, 0));
    assert_false(wal_message_shows_shutdown(&m, m.sent_at - WAL_SENDER_TIMEOUT / 2));
    /* The primary's clock was set back. */
    assert_false(wal_message_shows_shutdown(&m, m.sent_at + SEC));
    m.wants_reply = false;
    assert_false(wal_message_shows_shutdown(&m, m.sent_at));
}

static void need(void **state)
{
    static struct topology t = {.n_nodes = 2, .nodes = {{.role = ROLE_PRIMARY, .incarnation = 1}}};
    (void)state;
    assert_int_equal(wal_stream_need(NULL), WAL_STREAM_NO_PRIMARY);
    assert_int_equal(wal_stream_need(&t), WAL_STREAM_STARTING);
    t.nodes[0].unreadable = READ_DOWN;
    assert_int_equal(wal_stream_need(&t), WAL_STREAM_NO_PRIMARY);
    t.writer = TOPO_NO_WRITER;
    assert_int_equal(wal_stream_need(&t), WAL_STREAM_NO_PRIMARY);
}

static void unknown_version_is_not_tried(void **state)
{
    struct wal_stream_plan p = {.state = WAL_STREAM_STARTING};
    struct wal_senders s = one_place;
    (void)state;
    assert_true(wal_reader_supports(130000) && wal_reader_supports(180099));
    s.unsupported = !wal_reader_supports(200000);
    assert_false(wal_stream_checked(&p, &s, SEC));
    assert_string_equal(wal_stream_state_name(p.state), "unsupported");
    assert_true(p.check_at == USEC_NEVER);
}

static void places(void **state)
{
    struct wal_stream_plan p = {.state = WAL_STREAM_STARTING};
    struct wal_senders s = {0};
    (void)state;
    assert_false(wal_stream_checked(&p, &s, SEC));
    assert_string_equal(wal_stream_state_name(p.state), "no-privilege");
    s.may_replicate = true;
    assert_false(wal_stream_checked(&p, &s, 2 * SEC));
    assert_int_equal(p.state, WAL_STREAM_NO_PLACE);
    assert_true(wal_stream_checked(&p, &one_place, 3 * SEC));
    wal_stream_reported(&p, WAL_STREAM_STREAMING, 3 * SEC, 0);
    assert_false(wal_stream_checked(&p, &s, 4 * SEC));
    assert_true(p.active);
    s.spare = -1;
    assert_false(wal_stream_checked(&p, &s, 5 * SEC));
    assert_false(p.active);
    assert_int_equal(p.state, WAL_STREAM_NO_PLACE);
}

static void a_stream_is_checked_after_a_change(void **state)
{
    static struct topology t = {.n_nodes = 2};
    struct wal_stream_plan p = {.state = WAL_STREAM_STARTING};
    (void)state;
    assert_true(wal_stream_checked(&p, &one_place, SEC));
    wal_stream_reported(&p, WAL_STREAM_STREAMING, SEC, 0);
    for (int change = 0; change < 3; change++) {
        t.nodes[0].senders_version += change == 1;
        t.n_nodes = change == 2 ? 3 : 2;
        wal_stream_observed(&p, &t);
        assert_true(wal_stream_check_is_due(&p, SEC));
        wal_stream_check_begins(&p);
        assert_true(wal_stream_check_is_due(&p, SEC));
        assert_false(wal_stream_checked(&p, &one_place, SEC));
        wal_stream_observed(&p, &t);
        assert_false(wal_stream_check_is_due(&p, 10 * SEC));
        assert_true(wal_stream_check_is_due(&p, 11 * SEC));
    }

    /* The result of a check may be older than a change that was seen meanwhile. */
    wal_stream_check_begins(&p);
    t.nodes[0].senders_version++;
    wal_stream_observed(&p, &t);
    assert_false(wal_stream_checked(&p, &one_place, 11 * SEC));
    assert_true(wal_stream_check_is_due(&p, 11 * SEC));

    wal_stream_check_begins(&p);
    assert_false(wal_stream_checked(&p, &(struct wal_senders){.spare = -1, .may_replicate = true},
                                    12 * SEC));
    assert_true(wal_stream_check_is_due(&p, 13 * SEC));
}

static int attempts_in_half_an_hour(struct wal_stream_plan *p, enum wal_stream_state outcome)
{
    int n = 0;
    *p = (struct wal_stream_plan){.state = WAL_STREAM_STARTING};
    for (usec_t now = SEC; now < 1800 * SEC; now = p->check_at) {
        if (!wal_stream_checked(p, &one_place, now))
            continue;
        n++;
        wal_stream_reported(p, outcome, now, 0);
    }
    return n;
}

static void pauses(void **state)
{
    struct wal_stream_plan p;
    struct wal_senders reloaded = one_place;
    (void)state;
    reloaded.configuration++;
    assert_int_equal(attempts_in_half_an_hour(&p, WAL_STREAM_REFUSED), 1);
    assert_true(wal_stream_checked(&p, &reloaded, 1800 * SEC));
    wal_stream_reported(&p, WAL_STREAM_FAILED, 1800 * SEC, 7);
    assert_true(wal_stream_checked(&p, &reloaded, 1801 * SEC));

    /* Only a stream that has lasted ends a series of failures. */
    assert_in_range(attempts_in_half_an_hour(&p, WAL_STREAM_FAILED), 30, 45);
    assert_true(wal_stream_checked(&p, &one_place, 3000 * SEC));
    wal_stream_reported(&p, WAL_STREAM_STREAMING, 3000 * SEC, 0);
    wal_stream_reported(&p, WAL_STREAM_FAILED, 3000 * SEC, 0);
    assert_false(wal_stream_checked(&p, &one_place, 3004 * SEC));
    assert_true(wal_stream_checked(&p, &one_place, 3005 * SEC));
    wal_stream_reported(&p, WAL_STREAM_STREAMING, 4000 * SEC, 0);
    wal_stream_reported(&p, WAL_STREAM_FAILED, 4001 * SEC, 0);
    assert_int_equal(p.state, WAL_STREAM_STARTING);
    assert_true(wal_stream_checked(&p, &one_place, 4001 * SEC + SEC / 10));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(messages),
                                       cmocka_unit_test(feedback_has_no_position_and_no_xmin),
                                       cmocka_unit_test(repeated_requests_show_a_shutdown),
                                       cmocka_unit_test(need),
                                       cmocka_unit_test(places),
                                       cmocka_unit_test(a_stream_is_checked_after_a_change),
                                       cmocka_unit_test(pauses),
                                       cmocka_unit_test(unknown_version_is_not_tried)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
