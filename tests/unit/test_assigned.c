/* What a member publishes of the state that all share. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "replication/base/str.h"
#include "replication/core/coordination/assigned.h"

static struct view view;
static struct topology last;
static struct coord_state state;
static struct decide_memory memory;

static void start(const char *primary)
{
    view_init(&view, "prod");
    assert_int_equal(view_add_node(&view, "pg1"), 0);
    assert_int_equal(view_add_node(&view, "pg2"), 1);
    for (int i = 0; i < 2; i++)
        view.nodes[i].timeline = 3;
    last = (struct topology){.version = 1, .writer = TOPO_NO_WRITER};
    state = (struct coord_state){.generation = 7};
    str_copy(state.primary, sizeof(state.primary), primary);
    memory = (struct decide_memory){.timeline = 3};
}

static struct decide_publish publish(bool decides, bool drained)
{
    const struct assigned a = {.state = &state,
                               .view = &view,
                               .memory = &memory,
                               .last = &last,
                               .drained = drained,
                               .decides = decides,
                               .wanted = "pg2",
                               .epoch_min = 40};
    struct decide_publish what = {.now = 5};
    assigned_publish(&a, &what);
    return what;
}

static void test_primary(void **unused)
{
    (void)unused;
    start("pg2");
    struct decide_publish p = publish(true, true);
    assert_int_equal(p.writer, 1);
    assert_false(p.holding);
    assert_int_equal(p.epoch_min, 40);
    start("pg1"); /* not who was asked for */
    p = publish(true, true);
    assert_int_equal(p.writer, 0);
    assert_int_equal(p.epoch_min, 0);
    start("");
    p = publish(false, true);
    assert_int_equal(p.writer, TOPO_NO_WRITER);
    assert_false(p.holding);
}

/* A follower drains only while the state names no primary. */
static void test_announced(void **unused)
{
    (void)unused;
    start("pg2");
    last.writer = 0;
    assert_true(publish(false, true).announced);
    assert_false(publish(true, true).announced);
    start("");
    state.holding = true;
    assert_false(publish(false, true).announced);
}

/* There is no primary between two primaries, until the workers have drained the first. */
static void test_by_none(void **unused)
{
    (void)unused;
    start("pg2");
    last.writer = 0;
    assert_int_equal(publish(false, true).writer, TOPO_NO_WRITER);
    assert_true(publish(false, true).holding);
    last.writer = TOPO_NO_WRITER;
    assert_int_equal(publish(false, false).writer, TOPO_NO_WRITER);
    assert_int_equal(publish(false, true).writer, 1);
}

/* The primary of an old state counts as another one once it is promoted again (simulator, seed 7334). */
static void test_promoted_again(void **unused)
{
    (void)unused;
    start("pg2");
    view.nodes[1].timeline = 4;
    const struct decide_publish p = publish(false, true);
    assert_int_equal(p.writer, TOPO_NO_WRITER);
    assert_true(p.holding);
    /* proof.h judges the new timeline for the leader. */
    assert_int_equal(publish(true, true).writer, 1);
    memory.timeline = 4;
    assert_int_equal(publish(false, true).writer, 1);
}

/* Found nodes change their indices, and their addresses may go to another cluster. */
static void test_found_primary(void **unused)
{
    (void)unused;
    start("pg2");
    view.nodes[1].found = view.nodes[1].seen = true;
    view.nodes[1].obs.system_identifier = memory.system_identifier = 5;
    last.writer = 2;
    str_copy(last.nodes[2].name, sizeof(last.nodes[2].name), "pg2");
    assert_int_equal(publish(false, false).writer, 1);
    view.nodes[1].obs.system_identifier = 6;
    assert_int_equal(publish(false, true).writer, TOPO_NO_WRITER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_primary),       cmocka_unit_test(test_by_none),
        cmocka_unit_test(test_announced),     cmocka_unit_test(test_promoted_again),
        cmocka_unit_test(test_found_primary),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
