/* When a node moves to another address or server, and two nodes that lead to one server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/address.h"
#include "replication/core/decide/alias.h"

static void a_node_moves_only_for_a_reason(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        struct address_node node;
        struct address_found found;
        bool moves;
    } rows[] = {
        {"nothing changed",
         {.answers = true, .listed = true},
         {.same_address = true, .same_server = true},
         false},
        {"another primary behind the address",
         {.answers = true, .listed = true},
         {.same_address = true},
         true},
        {"a replica behind the primary's address",
         {.answers = true, .listed = true},
         {.same_address = true, .replica = true},
         true},
        {"a working address that is still listed", {.answers = true, .listed = true}, {0}, false},
        {"the name leads to another primary", {.answers = true}, {0}, true},
        {"the primary's name leads to a replica", {.answers = true}, {.replica = true}, true},
        {"the replica's name leads to a primary", {.answers = true, .replica = true}, {0}, true},
        {"rotating addresses of one server",
         {.answers = true, .unlisted_for = ADDRESS_GRACE - 1},
         {.same_server = true},
         false},
        {"a new address of the same server",
         {.answers = true, .unlisted_for = ADDRESS_GRACE},
         {.same_server = true},
         true},
        {"rotating replicas",
         {.answers = true, .replica = true, .unlisted_for = ADDRESS_GRACE - 1},
         {.replica = true},
         false},
        {"the name stays with another replica",
         {.answers = true, .replica = true, .unlisted_for = ADDRESS_GRACE},
         {.replica = true},
         true},
        {"a failed address, and another of the server",
         {.listed = true},
         {.same_server = true},
         true},
        {"a failed replica, and another one",
         {.replica = true, .listed = true},
         {.replica = true},
         true},
        {"a failed primary, and a listed replica", {.listed = true}, {.replica = true}, false},
        {"a failed primary whose name leads to a replica", {0}, {.replica = true}, true},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (address_moves(&rows[i].node, &rows[i].found) != rows[i].moves)
            fail_msg("%s", rows[i].name);
}

static void the_same_server_ranks_highest(void **state)
{
    (void)state;
    const struct address_node primary = {0};
    const struct address_found same = {.same_server = true}, other = {0},
                               replica = {.replica = true};
    assert_true(address_rank(&primary, &same) > address_rank(&primary, &other));
    assert_true(address_rank(&primary, &other) > address_rank(&primary, &replica));
    assert_true(address_rank(&primary, &replica) > 0);
}

static void add_primary(struct view *v, const char *name, int64_t server)
{
    struct view_node *n = &v->nodes[view_add_node(v, name)];
    n->seen = true;
    n->server = n->obs.postmaster_start = server;
    n->timeline = 2;
    n->health.verdict = HEALTH_OK;
}

static void two_names_of_a_server_are_one_primary(void **state)
{
    (void)state;
    static struct view v;
    view_init(&v, "c");
    add_primary(&v, "a", 10);
    add_primary(&v, "b", 20);
    add_primary(&v, "c", 10);
    add_primary(&v, "unknown1", 0);
    add_primary(&v, "unknown2", 0);
    assert_int_equal(alias_unique(&v, 0x1f, -1), 0x1b);
    assert_int_equal(alias_unique(&v, 0x1f, 2), 0x1e);
    assert_int_equal(alias_unique(&v, 0x04, 0), 0x04);

    assert_int_equal(alias_successor(&v, 0x07, 0, 10, 2), -1);
    assert_int_equal(alias_successor(&v, 0x03, 1, 10, 2), 0);
    assert_int_equal(alias_successor(&v, 0x03, 1, 10, 3), -1);
    assert_int_equal(alias_successor(&v, 0x02, 1, 10, 2), -1);
    assert_int_equal(alias_successor(&v, 0x1f, 1, 0, 2), -1);
    v.nodes[0].health.verdict = HEALTH_SUSPECT;
    assert_int_equal(alias_successor(&v, 0x03, 1, 10, 2), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_moves_only_for_a_reason),
        cmocka_unit_test(the_same_server_ranks_highest),
        cmocka_unit_test(two_names_of_a_server_are_one_primary),
    };
    return cmocka_run_group_tests_name("address", tests, NULL, NULL);
}
