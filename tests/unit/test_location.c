/* Moves and takeovers between the etcds of three sites. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/core/coordination/coord_text.h"
#include "replication/core/coordination/location.h"

enum { MAIN, NORTH, WEST, SITES, KEYS = 8, ALL = 7 };

static struct store {
    uint64_t id;
    int64_t revision;
    struct {
        char key[KV_KEY_MAX], value[512];
        int64_t revision;
    } keys[KEYS];
} stores[SITES];
static struct locator members[SITES];
static usec_t now;

static int slot_of(const struct store *s, const char *key)
{
    int i = 0;
    while (s->keys[i].key[0] && strcmp(s->keys[i].key, key) != 0)
        assert_true(++i < KEYS);
    return i;
}

static int64_t revision_of(int site, const char *key)
{
    return stores[site].keys[slot_of(&stores[site], key)].revision;
}

static void put(struct store *s, const char *key, const char *value)
{
    for (int i = 0; i < KEYS; i++)
        if (slice_starts(slice_of(s->keys[i].key), key))
            s->keys[i].revision = 0;
    if (!value)
        return;
    const int i = slot_of(s, key);
    assert_true(str_copy(s->keys[i].key, KV_KEY_MAX, key));
    assert_true(str_copy(s->keys[i].value, sizeof(s->keys[i].value), value));
    s->keys[i].revision = ++s->revision;
}

static void exchange(struct locator *l, int site, const struct kv_txn *t)
{
    struct store *s = &stores[site];
    struct kv_answer a = {.outcome = KV_DONE, .etcd_id = s->id};
    for (int i = 0; i < t->n_compares; i++)
        if (revision_of(site, t->compares[i].key) != t->compares[i].revision)
            a.outcome = KV_REFUSED;
    for (int i = 0; i < t->n_changes && a.outcome == KV_DONE; i++)
        put(s, t->changes[i].key, t->changes[i].value);
    for (int i = 0; i < KEYS; i++)
        if (s->keys[i].revision && (!t->only || strcmp(t->only, s->keys[i].key) == 0))
            a.rows[a.n_rows++] =
                (struct kv_row){s->keys[i].key, s->keys[i].value, s->keys[i].revision};
    a.revision = s->revision;
    if (!l->etcds[site].asked || locator_ended(l, site, &a))
        (void)locator_learn(l, site, &a, now);
}

/* The member works for a moment with the etcds that it reaches. */
static void run(int member, uint64_t reached)
{
    for (int round = 0; round < 3; round++) {
        now += 250 * USEC_PER_MS;
        for (int site = 0; site < SITES; site++) {
            struct kv_txn t;
            if (!(reached & BIT(site)))
                continue;
            if (!locator_next(&members[member], site, member == MAIN, now, &t))
                t = (struct kv_txn){0};
            exchange(&members[member], site, &t);
        }
    }
}

static void take_over(int site, uint64_t id)
{
    static struct coord_state s;
    s.generation = members[site].newest.mark.generation;
    locator_take_over(&members[site], site, id, &s, now);
}

static int make_sites(void **state)
{
    static const char *const names[SITES] = {"", "north", "west"};
    (void)state;
    memset(members, 0, sizeof(members));
    for (int site = 0; site < SITES; site++) {
        stores[site] = (struct store){.id = (uint64_t)site + 1};
        for (int m = 0; m < SITES; m++)
            members[m].etcds[site].configured =
                str_copy(members[m].etcds[site].name, TOPO_NAME_MAX, names[site]);
    }
    put(&stores[MAIN], "state", "tanist-state 1\nreign 5\nrecord 1\n");
    put(&stores[MAIN], "decider", "term 2\n");
    put(&stores[MAIN], "command/0", "switchover");
    run(MAIN, ALL);
    return 0;
}

static void a_move_needs_unchanged_keys(void **state)
{
    (void)state;
    locator_move(&members[MAIN], WEST, now);
    put(&stores[MAIN], "decider", "term 3\n");
    run(MAIN, ALL);
    assert_int_equal(locator_active(&members[MAIN]), MAIN);
}

/* Only the locator's own requests go to the west, and no watch fires. Returns how many of them were for all keys. */
static int poll_west(int seconds)
{
    int whole = 0;
    for (int tick = 0; tick < 10 * seconds; tick++) {
        struct kv_txn t = {0};
        now += 100 * USEC_PER_MS;
        exchange(&members[MAIN], MAIN, &t);
        if (locator_next(&members[MAIN], WEST, true, now, &t)) {
            whole += !t.only;
            exchange(&members[MAIN], WEST, &t);
        }
    }
    return whole;
}

static void one_key_shows_a_takeover(void **state)
{
    (void)state;
    assert_in_range(poll_west(60), 1, 3);
    assert_true(locator_is_current(&members[MAIN], WEST, now));
    run(WEST, BIT(WEST));
    take_over(WEST, 7);
    run(WEST, BIT(WEST));
    (void)poll_west(1);
    assert_int_equal(locator_active(&members[MAIN]), WEST);
}

static void a_changed_key_is_followed_by_a_whole_read_at_once(void **state)
{
    struct kv_txn t;
    (void)state;
    (void)poll_west(5);
    run(WEST, BIT(WEST));
    take_over(WEST, 7);
    run(WEST, BIT(WEST));
    assert_true(locator_next(&members[MAIN], WEST, true, now, &t));
    assert_non_null(t.only);
    exchange(&members[MAIN], WEST, &t);
    assert_true(locator_next(&members[MAIN], WEST, true, now, &t));
    exchange(&members[MAIN], WEST, &t);
    assert_int_equal(locator_active(&members[MAIN]), WEST);
}

static void any_member_finishes_a_move(void **state)
{
    (void)state;
    put(&stores[MAIN], "decider", "term 3\n");
    run(MAIN, ALL);
    const int64_t before = stores[MAIN].revision;
    locator_move(&members[MAIN], WEST, now);
    run(MAIN, BIT(MAIN));
    assert_true(revision_of(MAIN, "state") > before && revision_of(MAIN, "decider") > before);
    assert_int_equal(revision_of(MAIN, "command/0"), 0);
    run(NORTH, ALL);
    run(WEST, BIT(WEST));
    assert_int_equal(locator_active(&members[WEST]), WEST);
    assert_string_equal(members[WEST].newest.values[LOCATION_LEADER], "term 3\n");
}

static void one_of_two_takeovers_fails(void **state)
{
    (void)state;
    run(NORTH, ALL & ~BIT(MAIN));
    run(WEST, ALL & ~BIT(MAIN));
    take_over(WEST, 1);
    take_over(NORTH, 2);
    run(WEST, ALL & ~BIT(MAIN));
    run(NORTH, ALL & ~BIT(MAIN));
    assert_int_equal(locator_active(&members[NORTH]), WEST);
    assert_int_equal(members[NORTH].proposing, PROPOSAL_NONE);
}

static void a_takeover_outranks_the_lost_site(void **state)
{
    (void)state;
    run(WEST, BIT(WEST));
    take_over(WEST, 1);
    run(WEST, BIT(WEST));
    run(MAIN, ALL & ~BIT(WEST));
    locator_move(&members[MAIN], NORTH, now);
    run(MAIN, ALL & ~BIT(WEST));
    assert_int_equal(locator_active(&members[MAIN]), NORTH);
    assert_false(locator_answers(&members[MAIN], WEST, now));
    run(WEST, ALL);
    run(MAIN, BIT(NORTH));
    assert_int_equal(locator_active(&members[MAIN]), WEST);
}

static void an_emptied_active_etcd_gets_no_copy(void **state)
{
    (void)state;
    locator_move(&members[MAIN], WEST, now);
    run(MAIN, ALL);
    stores[WEST] = (struct store){.id = 9};
    run(MAIN, ALL);
    assert_true(revision_of(WEST, "location") > 0);
    assert_int_equal(revision_of(WEST, "state"), 0);
}

static void a_second_name_of_the_active_etcd_is_not_written(void **state)
{
    (void)state;
    stores[WEST] = stores[MAIN];
    members[MAIN].etcds[WEST] = members[WEST].etcds[WEST];
    run(MAIN, ALL);
    assert_int_equal(stores[WEST].revision, stores[MAIN].revision);
    assert_false(locator_answers(&members[MAIN], WEST, now));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(one_key_shows_a_takeover, make_sites),
        cmocka_unit_test_setup(a_changed_key_is_followed_by_a_whole_read_at_once, make_sites),
        cmocka_unit_test_setup(a_move_needs_unchanged_keys, make_sites),
        cmocka_unit_test_setup(any_member_finishes_a_move, make_sites),
        cmocka_unit_test_setup(one_of_two_takeovers_fails, make_sites),
        cmocka_unit_test_setup(a_takeover_outranks_the_lost_site, make_sites),
        cmocka_unit_test_setup(an_emptied_active_etcd_gets_no_copy, make_sites),
        cmocka_unit_test_setup(a_second_name_of_the_active_etcd_is_not_written, make_sites),
    };
    return cmocka_run_group_tests_name("location", tests, NULL, NULL);
}
