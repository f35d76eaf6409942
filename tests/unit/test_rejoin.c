/* What a returned old primary has of its own, against the history of the new one. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/core/decide/rejoin.h"
#include "coreview.h"

struct row {
    enum topo_role role;
    uint32_t timeline; /* of the node */
    lsn_t at;          /* where it stands; the new primary left timeline 1 at 500 and is on 2 */
    bool history;      /* of the new primary is known */
    enum rejoin need;
    lsn_t from, to; /* own WAL; 0: not known */
};

static const struct row rows[] = {
    /* Stopping a primary writes: it can never just follow. */
    {ROLE_PRIMARY, 1, 400, true, REJOIN_REWIND, 500, 500},
    {ROLE_PRIMARY, 1, 500, true, REJOIN_REWIND, 500, 500},
    {ROLE_PRIMARY, 1, 900, true, REJOIN_REWIND, 500, 900},
    {ROLE_PRIMARY, 1, 900, false, REJOIN_UNKNOWN, 0, 0},
    {ROLE_PRIMARY, 2, 900, true, REJOIN_UNKNOWN, 0, 0},
    {ROLE_PRIMARY, 3, 900, true, REJOIN_REWIND, 0, 0}, /* of no lineage that is known */
    {ROLE_REPLICA, 1, 500, true, REJOIN_FOLLOW, 0, 0},
    {ROLE_REPLICA, 1, 501, true, REJOIN_REWIND, 500, 501},
};

static void own_wal(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row *r = &rows[i];
        struct view v;
        lsn_t from = 0, to = 0;
        coreview_make(&v, 2, 10);
        v.nodes[0].timeline = r->timeline;
        v.nodes[0].obs.role = r->role;
        v.nodes[0].obs.insert_lsn = v.nodes[0].obs.flush_lsn = r->at;
        v.nodes[0].obs.receive_lsn = v.nodes[0].obs.replay_lsn = r->at;
        v.lineage = (struct timeline_history){
            .timeline = r->history ? 2 : 0, .n = 1, .forks = {{.timeline = 1, .end = 500}}};
        assert_int_equal(rejoin_need(&v, 0), r->need);
        const bool own = rejoin_own_wal(&v, 0, &from, &to);
        assert_int_equal(own, r->to != 0);
        if (own) {
            assert_int_equal(from, r->from);
            assert_int_equal(to, r->to);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(own_wal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
