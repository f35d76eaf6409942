/* A promotion that ends before the received WAL does. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/core/decide/unreplayed.h"
#include "coreview.h"

static struct view v;

static void only_whole_records_protect(void **state)
{
    /* Node 1 is promoted. `other` is the replay position of node 2. */
    static const struct {
        lsn_t fork, received, other;
        int marks;
    } rows[] = {
        {0x3100, 0x3100, 0x3100, 0},
        /* A part of a record, and a fork point that is not known. */
        {0x3100, 0x8000, 0x3100, 0},
        {0, 0x3800, 0x3800, 0},
        /* The old primary has the records, and then the other replica too. */
        {0x3100, 0x3800, 0x3100, 1},
        {0x3100, 0x3800, 0x3800, 2},
    };
    (void)state;
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        struct decide_memory m = {0};
        coreview_make(&v, 3, USEC_PER_SEC);
        decide_remember_primary(&m, v.nodes[0].name, v.nodes[0].timeline, rows[k].received);
        v.nodes[1].timeline++;
        v.nodes[1].obs.promoted_lsn = rows[k].fork;
        v.nodes[2].obs.replay_lsn = rows[k].other;
        assert_int_equal(unreplayed_protect(&m, &v, 1, rows[k].received),
                         rows[k].marks ? rows[k].fork : 0);
        assert_int_equal(m.n_marks, rows[k].marks);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_whole_records_protect)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
