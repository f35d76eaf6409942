/* Timeline history: parsing, ancestors, fork points. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/core/observe/timeline.h"

static const char HISTORY[] = "1\t0/A000198\tno recovery target specified\n"
                              "\n"
                              "# a comment\n"
                              "3\t0/9000000000\tbad\n";

static int parse(uint32_t tli, const char *text, struct timeline_history *h)
{
    struct err e = {0};
    int rc = timeline_parse(tli, text, strlen(text), h, &e);
    assert_true(rc == 0 || e.text[0]);
    return rc;
}

static void parses(void **state)
{
    (void)state;
    struct timeline_history h;
    assert_int_equal(parse(4, "1\t0/A000198\tno recovery target\n\n# x\n3\t1/0\treason\n", &h), 0);
    assert_int_equal(h.n, 2);
    assert_int_equal(h.timeline, 4);
    assert_true(timeline_is_ancestor(&h, 1));
    assert_false(timeline_is_ancestor(&h, 2));
    assert_true(timeline_is_ancestor(&h, 3));
    assert_true(timeline_is_ancestor(&h, 4));
    assert_false(timeline_is_ancestor(&h, 5));
    assert_false(timeline_is_ancestor(&h, 0));
    lsn_t at;
    assert_true(timeline_fork_point(&h, 1, &at));
    assert_true(at == 0xA000198);
    assert_false(timeline_fork_point(&h, 4, &at));
    assert_int_equal(parse(1, "", &h), 0);
    assert_int_equal(h.n, 0);
    assert_int_equal(parse(2, "1 0/1", &h), 0); /* no reason, no newline, blanks */
    assert_int_equal(h.n, 1);
}

static void can_follow(void **state)
{
    (void)state;
    struct timeline_history h;
    assert_int_equal(parse(3, "1\t0/100\tx\n2\t0/200\ty\n", &h), 0);
    assert_true(timeline_can_follow(&h, 1, 0x100));
    assert_false(timeline_can_follow(&h, 1, 0x101)); /* one byte past the fork */
    assert_true(timeline_can_follow(&h, 2, 0x200));
    assert_false(timeline_can_follow(&h, 2, 0x201));
    assert_true(timeline_can_follow(&h, 3, 0x900));
    assert_false(timeline_can_follow(&h, 4, 0x1));
    assert_false(timeline_can_follow(&h, 0, 0x1));
}

/* Timeline 4 was restored to a position of timeline 1, with timeline 3 as its target. */
static void positions_go_down(void **state)
{
    (void)state;
    struct timeline_history h;
    lsn_t at;
    assert_int_equal(parse(5, "1\t0/500\tx\n2\t0/600\tx\n3\t0/100\tx\n4\t0/900\tx\n", &h), 0);
    for (uint32_t timeline = 1; timeline <= 4; timeline++) {
        assert_true(timeline_fork_point(&h, timeline, &at));
        assert_int_equal(at, timeline < 4 ? 0x100 : 0x900);
    }
    assert_true(timeline_can_follow(&h, 1, 0x100));
    assert_false(timeline_can_follow(&h, 1, 0x101));
    assert_false(timeline_can_follow(&h, 2, 0x500));
}

static void refuses_a_cut_file(void **state)
{
    (void)state;
    static char text[TIMELINE_FILE_MAX + 1] = "1\t0/1";
    struct timeline_history h;
    memset(text + 5, '\n', TIMELINE_FILE_MAX - 5);
    assert_int_equal(parse(2, text, &h), ERR_LIMIT);
    text[TIMELINE_FILE_MAX - 1] = '\0';
    assert_int_equal(parse(2, text, &h), 0);
}

static void refuses(void **state)
{
    (void)state;
    struct timeline_history h = {.timeline = 99};
    static const char *const bad[] = {
        "1\n",
        "x\t0/1\tr\n",
        "1\t0\tr\n",
        "0\t0/1\tr\n",
        "2\t0/1\n1\t0/2\n",
        "1\t0/2\n1\t0/3\n",
        "",
        "# no ancestor\n",
        "5\t0/1\n",
        "6\t0/1\n",
        "4294967296\t0/1\n",
        "00000000000000000000000000000000001\t0/1\n",
    };
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(parse(5, bad[i], &h), ERR_PROTO);
    assert_int_equal(parse(3, HISTORY, &h), ERR_PROTO);
    assert_int_equal(h.timeline, 99); /* untouched */
}

static void keeps_the_newest(void **state)
{
    (void)state;
    char text[16384];
    size_t n = 0;
    for (int i = 1; i <= 100; i++)
        n += (size_t)snprintf(text + n, sizeof(text) - n, "%d\t0/%X\tr\n", i, i * 16);
    struct timeline_history h;
    assert_int_equal(parse(101, text, &h), 0);
    assert_int_equal(h.n, TIMELINE_FORKS_MAX);
    assert_false(timeline_is_ancestor(&h, 36)); /* forgotten: the careful answer */
    assert_true(timeline_is_ancestor(&h, 37));
    assert_true(timeline_is_ancestor(&h, 100));
}

/* Parses "TIMELINE PARENT=END...", a side of a row of histories.txt. */
static void parse_side(char *side, struct timeline_history *h)
{
    char *parents;
    const uint32_t timeline = (uint32_t)strtoul(side, &parents, 10);
    for (char *p = parents; *p; p++)
        if (*p == ' ' || *p == '=')
            *p = *p == ' ' ? '\n' : '\t';
    assert_int_equal(parse(timeline, parents, h), 0);
}

static lsn_t end_of(const struct timeline_history *h, uint32_t timeline)
{
    lsn_t end;
    return timeline_fork_point(h, timeline, &end) ? end : UINT64_MAX;
}

static void check_history_row(const char *row)
{
    char sides[2][128], shared[16], position[32], remark[16] = "";
    struct timeline_history node, primary;
    lsn_t fork = UINT64_MAX;
    assert_true(sscanf(row, "%127[^|]|%127[^|]|%15s %31s %15s", sides[0], sides[1], shared,
                       position, remark) >= 4);
    parse_side(sides[0], &node);
    parse_side(sides[1], &primary);
    assert_true(strcmp(position, "none") == 0 || lsn_parse(position, &fork));
    const uint32_t timeline = (uint32_t)strtoul(shared, NULL, 10);
    const lsn_t ours = end_of(&node, timeline), theirs = end_of(&primary, timeline);
    if (!timeline_is_ancestor(&node, timeline) || !timeline_is_ancestor(&primary, timeline) ||
        (ours < theirs ? ours : theirs) != fork)
        fail_msg("another fork: %s", row);
    /* The number of a timeline does not tell twins apart. */
    if (strcmp(remark, "twin") == 0)
        return;
    if (timeline_can_follow(&primary, node.timeline, fork) != (timeline == node.timeline) ||
        (fork != UINT64_MAX && timeline_can_follow(&primary, node.timeline, fork + 1)))
        fail_msg("another answer to whether the node can follow: %s", row);
}

/* tests/t/681_shell_decisions.t gives the same rows to find_fork of hooks/node. */
static void agrees_with_the_shell(void **state)
{
    (void)state;
    char row[512];
    int rows = 0;
    FILE *table = fopen("tests/unit/data/histories.txt", "r");
    assert_non_null(table);
    while (fgets(row, sizeof(row), table)) {
        if (row[0] == '#' || row[0] == '\n')
            continue;
        check_history_row(row);
        rows++;
    }
    fclose(table);
    assert_true(rows > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parses),
        cmocka_unit_test(can_follow),
        cmocka_unit_test(positions_go_down),
        cmocka_unit_test(refuses_a_cut_file),
        cmocka_unit_test(refuses),
        cmocka_unit_test(keeps_the_newest),
        cmocka_unit_test(agrees_with_the_shell),
    };
    return cmocka_run_group_tests_name("timeline", tests, NULL, NULL);
}
