/* Which zones may be lost, with and without quorum_zone. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "coreview.h"
#include "replication/base/attrs.h"
#include "replication/core/decide/zones.h"

/* The zone of each node, the primary first ('-': none), and the expected zones. */
static const struct layout {
    const char *zones;
    int k;
    bool other, yields, unsafe;
    const char *losable, *blocking;
} layouts[] = {
    {"aab", 0, .losable = "b", .blocking = ""},
    {"aab", 1, .losable = "b", .blocking = ""},
    {"aab", 2, .losable = "ab", .blocking = "ab"},
    {"aab", 1, .other = true, .losable = "ab", .blocking = "ab"},
    {"aab", 1, .other = true, .yields = true, .losable = "ab", .blocking = ""},
    {"abc", 1, .losable = "abc", .blocking = ""},
    {"abc", 1, .unsafe = true, .losable = "bc", .blocking = ""},
    {"aabbcc", 2, .other = true, .losable = "abc", .blocking = ""},
    {"aabb", 1, .other = true, .losable = "ab", .blocking = "ab"},
    {"aaa", 1, .losable = "", .blocking = ""},
    {"a-b", 1, .losable = "b", .blocking = "b"},
    {"---", 1, .losable = "", .blocking = ""},
};

static void expect_zones(const struct layout *l, uint64_t bits, const char *expected)
{
    char text[TOPO_NODES_MAX + 1] = "";
    for (int i = 0, n = 0; l->zones[i]; i++)
        if ((bits >> i) & 1)
            text[n++] = l->zones[i];
    if (strcmp(text, expected) != 0)
        fail_msg("%s, quorum %d: \"%s\", not \"%s\"", l->zones, l->k, text, expected);
}

static void zones_of_layouts(void **state)
{
    static struct view v;
    static struct quorum_record record;
    static struct candidate_list list;
    (void)state;
    for (const struct layout *l = layouts; l < layouts + ARRAY_LEN(layouts); l++) {
        const struct quorum_policy policy = {
            .k = l->k, .other_zone = l->other, .yield_after = l->yields};
        coreview_make(&v, (int)strlen(l->zones), 10);
        for (int i = 0; l->zones[i]; i++)
            if (l->zones[i] != '-')
                v.nodes[i].zone[0] = l->zones[i];
        quorum_after(&v, &policy, 0, view_ready(&v, 0), &record);
        record.c[0] = record.c[1];
        record.n = l->k > 0;
        (void)candidate_rank(&v, &(struct candidate_rules){.writer = 0, .named = -1}, &list);
        const struct zones_facts f = {.view = &v,
                                      .primary = 0,
                                      .policy = &policy,
                                      .record = &record,
                                      .safe = !l->k       ? QUORUM_OFF
                                              : l->unsafe ? QUORUM_WEAK
                                                          : QUORUM_OK,
                                      .candidates = &list};
        expect_zones(l, zones_judge(&f).losable, l->losable);
        expect_zones(l, zones_judge(&f).blocking, l->blocking);
        coreview_down(&v, 0, 10);
        expect_zones(l, zones_judge(&f).losable, "");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(zones_of_layouts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
