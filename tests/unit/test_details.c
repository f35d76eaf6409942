/* When a passive probe can leave out a detail. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/core/observe/details.h"

enum { SENDERS = 1 << DETAIL_SENDERS, SLOTS = 1 << DETAIL_SLOTS, HBA = 1 << DETAIL_HBA };

static void each_change_outdates_its_details(void **state)
{
    static const struct observation first = {.sent_at = 1};
    static const struct {
        struct observation later;
        int outdated;
    } rows[] = {
        {{.sent_at = DETAIL_EVERY}, 0},
        {{.sent_at = DETAIL_EVERY + 1}, SENDERS | SLOTS | HBA},
        {{.sent_at = 2, .senders_version = 1}, SENDERS},
        {{.sent_at = 2, .slots_version = 1}, SLOTS},
        {{.sent_at = 2, .settings_version = 1}, SENDERS | SLOTS | HBA},
        {{.sent_at = 2, .postmaster_start = 1}, SENDERS | SLOTS | HBA},
        {{.sent_at = 2, .no_positions = true}, SENDERS | SLOTS | HBA},
    };
    (void)state;
    for (enum detail which = 0; which < DETAIL_NR; which++) {
        struct details d = {0};
        assert_false(details_are_current(&d, which, &first));
        details_record(&d, which, &first);
        for (size_t i = 0; i < ARRAY_LEN(rows); i++)
            assert_int_equal(details_are_current(&d, which, &rows[i].later),
                             !(rows[i].outdated & 1 << which));
        details_forget(&d, which);
        assert_false(details_are_current(&d, which, &first));
    }
}

static void senders_rest_only_at_the_end_of_the_wal(void **state)
{
    static const struct observation primary = {.flush_lsn = 8};
    static const struct {
        lsn_t flush, replay;
        bool more, rest;
    } rows[] = {{8, 8, false, true},  {8, 8, true, false},  {8, 7, false, false},
                {7, 7, false, false}, {9, 9, false, false}, {0, 0, false, false}};
    static struct observe_peers senders = {.n = 2, .peers = {{.flush_lsn = 8, .replay_lsn = 8}}};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        senders.peers[1].flush_lsn = rows[i].flush;
        senders.peers[1].replay_lsn = rows[i].replay;
        senders.more = rows[i].more;
        assert_int_equal(details_senders_rest(&senders, &primary), rows[i].rest);
    }
}

static void slot_positions_expire_sooner(void **state)
{
    static const struct observation first = {.sent_at = 1};
    static const struct {
        int slots;
        usec_t later_by;
        bool recent;
    } rows[] = {{1, DETAIL_SLOT_POSITIONS_EVERY - 1, true},
                {1, DETAIL_SLOT_POSITIONS_EVERY, false},
                {0, DETAIL_SLOT_POSITIONS_EVERY, true}};
    static struct observe_slots slots;
    struct details d = {0};
    (void)state;
    details_record(&d, DETAIL_SLOTS, &first);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct observation later = {.sent_at = first.sent_at + rows[i].later_by};
        slots.n = rows[i].slots;
        assert_int_equal(details_slots_are_recent(&d, &slots, &later), rows[i].recent);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_change_outdates_its_details),
                                       cmocka_unit_test(senders_rest_only_at_the_end_of_the_wal),
                                       cmocka_unit_test(slot_positions_expire_sooner)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
