/* What a commit of the WAL stream raises, when a map is trusted, and what workers then read. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "proxy/context/worker.h"
#include "proxy/core/sql/mentions.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/metadata/metadata.h"
#include "graph_rows.h"

/* Each relation has its OID as its filenode. */
enum {
    DB = 5,
    SPACE = 1663,
    SHDEPEND = 1214,
    PROC = 1255,
    CLASS = 1259,
    DATABASE = 1262,
    STATISTIC = 2619,
    A = 20000,
    A_TOAST,
    B,
    UNKNOWN
};

#define ROWS(file)                       \
    {                                    \
        WAL_CHANGE_ROWS, SPACE, DB, file \
    }
#define SHARED(file)                    \
    {                                   \
        WAL_CHANGE_ROWS, SPACE, 0, file \
    }
#define INSERT(file)                             \
    {                                            \
        WAL_CHANGE_SHARED_INSERT, SPACE, 0, file \
    }
#define INVALID(oid)                        \
    {                                       \
        WAL_CHANGE_INVALIDATION, 0, DB, oid \
    }

struct changes {
    struct wal_change all[4];
};

static struct metadata metadata;
static struct worker worker;
static struct proxy proxy = {.metadata = &metadata, .workers = {&worker}};
static struct catalog_ref *current;
static int wakeups;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
#define WRAP(name) typeof(name) __wrap_##name
WRAP(note_send);
bool __wrap_note_send(struct loop *to, note_fn *fn, const void *data, size_t size)
{
    (void)fn, (void)data, (void)size;
    wakeups += to == &worker.loop;
    return true;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void add_table(struct graph *g, int oid, const char *name)
{
    char node[16], numbers[48];
    snprintf(node, sizeof(node), "r%d", oid);
    snprintf(numbers, sizeof(numbers), "%d %d %d", oid, SPACE, oid == A ? A_TOAST : 0);
    ADD_ROW(g, "relation", node, name, NULL, oid < A ? "builtin" : NULL, numbers);
}

/* Loads a catalog at a position, with a third table unless that is NULL. The stream began at 10. */
static enum map_state load(unsigned lsn, const char *snapshot, const char *third)
{
    static const int catalogs[] = {SHDEPEND, PROC, CLASS, DATABASE, STATISTIC};
    struct graph *g = graph_new();
    char position[16];
    snprintf(position, sizeof(position), "0/%X", lsn);
    ADD_ROW(g, "database", "D5", NULL, position, [GRAPH_BODY] = snapshot);
    for (size_t i = 0; i < ARRAY_LEN(catalogs); i++)
        add_table(g, catalogs[i], "pg_class");
    add_table(g, A, "a");
    add_table(g, B, "b");
    if (third)
        add_table(g, UNKNOWN, third);
    finish_graph(g);
    struct catalog_ref *next =
        catalog_ref_new(g, &(struct graph_source){.visible = 10, .replayed = lsn}, current);
    graph_free(g);
    const enum map_state state = last_commits_adopt(&proxy, 0, next, worker_now() + 1).state;
    catalog_unref(current);
    current = next;
    return state;
}

static struct wal_commit commit_of(uint32_t at, const struct changes *changes)
{
    struct wal_commit c = {.end = at, .xid = at, .changes = changes->all};
    for (; changes->all[c.n_changes].number; c.n_changes++)
        c.invalidates |= changes->all[c.n_changes].kind == WAL_CHANGE_INVALIDATION;
    return c;
}

/* The commit's position is also its transaction id. */
static void stream(uint32_t at, struct changes changes)
{
    const struct wal_commit c = commit_of(at, &changes);
    last_commits_apply(&proxy, 0, &c);
    last_commits_advance(&proxy, 0, (lsn_t)at + 1);
}
#define STREAM(at, ...) stream(at, (struct changes){{__VA_ARGS__}})

static struct table_reads reads_of(const char *sql)
{
    struct footprint f;
    footprint_of(slice_of(sql), current->tables, false, &f);
    return (struct table_reads){.slots = f.reads, .map_id = f.map_id};
}

static struct table_commits ask(const char *sql)
{
    const struct table_reads reads = reads_of(sql);
    return last_commits_of(&proxy, 0, current, &reads);
}

static int set_up(void **state)
{
    (void)state;
    worker.proxy = &proxy;
    metadata.last_commits = last_commits_new(NULL);
    last_commits_begin(&proxy, 0, 1, 1, 10, 10);
    return load(10, "10:10:", NULL) == MAP_CURRENT ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    last_commits_forget(&proxy, 0, current);
    catalog_unref(current);
    current = NULL;
    last_commits_free(metadata.last_commits);
    return 0;
}

static void commits_raise_what_they_concern(void **state)
{
    static const struct {
        const char *name;
        struct changes changes;
        lsn_t a, b;
        enum map_state state;
    } cases[] = {
        {"a row", {{ROWS(A), ROWS(A_TOAST)}}, 20, 0, MAP_CURRENT},
        {"pages of an index", {{{WAL_CHANGE_PAGES, SPACE, DB, UNKNOWN}}}, 0, 0, MAP_CURRENT},
        {"another database", {{{WAL_CHANGE_ROWS, SPACE, DB + 512, A}}}, 0, 0, MAP_CURRENT},
        {"another tablespace", {{{WAL_CHANGE_ROWS, 1, DB, A}}}, 20, 20, MAP_UNPROVEN},
        {"ANALYZE", {{ROWS(STATISTIC), INVALID(A)}}, 0, 0, MAP_CURRENT},
        {"VACUUM", {{{WAL_CHANGE_LOCK, 0, DB, A}, INVALID(A)}}, 0, 0, MAP_CURRENT},
        {"a temporary table",
         {{ROWS(CLASS), SHARED(SHDEPEND), INVALID(UNKNOWN)}},
         20,
         20,
         MAP_CURRENT},
        {"a new table",
         {{ROWS(CLASS), INVALID(UNKNOWN), {WAL_CHANGE_NEW_FILE, SPACE, DB, UNKNOWN}}},
         20,
         20,
         MAP_LACKS_DDL},
        {"ALTER TABLE", {{ROWS(CLASS), INVALID(A), INVALID(UNKNOWN)}}, 20, 20, MAP_LACKS_DDL},
        {"a function", {{ROWS(CLASS), ROWS(PROC), INVALID(UNKNOWN)}}, 20, 20, MAP_LACKS_CODE},
        {"a database", {{SHARED(DATABASE), INVALID(UNKNOWN)}}, 20, 20, MAP_UNPROVEN},
        {"a new database", {{INSERT(DATABASE), INVALID(UNKNOWN)}}, 20, 20, MAP_CURRENT},
        {"a new database and a renamed one",
         {{INSERT(DATABASE), SHARED(DATABASE), INVALID(UNKNOWN)}},
         20,
         20,
         MAP_UNPROVEN},
        {"an unknown shared file", {{INSERT(UNKNOWN), INVALID(UNKNOWN)}}, 20, 20, MAP_UNPROVEN},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        stream(20, cases[i].changes);
        if (ask("TABLE a").committed != cases[i].a || ask("TABLE b").committed != cases[i].b ||
            last_commits_map_state(current) != cases[i].state)
            fail_msg("%s", cases[i].name);
        tear_down(state);
        set_up(state);
    }
    last_commits_apply(&proxy, 0, &(struct wal_commit){.end = 20, .xid = 20});
    assert_int_equal(ask("TABLE pg_class").committed, 0);
    last_commits_apply(&proxy, 0, &(struct wal_commit){.end = 30, .xid = 30, .gap = WAL_GAP_OLDER});
    assert_int_equal(ask("TABLE b").last, 30);
    assert_int_equal(last_commits_map_state(current), MAP_CURRENT);
}

static void some_reads_need_the_whole_wal(void **state)
{
    (void)state;
    STREAM(20, ROWS(A));
    assert_int_equal(ask("TABLE a").last, 20);
    assert_int_equal(ask("TABLE pg_class").last, 21);
    assert_int_equal(ask("TABLE nowhere").last, 21);
    assert_int_equal(ask("EXPLAIN TABLE b").last, 21);
    const unsigned slot = slot_of_key(mentions_key(slice_of("a")));
    assert_string_equal(last_commits_table(current, slot), "a");
    assert_string_equal(catalog_slot_names(current, slot), "a");
}

static void a_map_must_see_the_ddl(void **state)
{
    (void)state;
    STREAM(20, ROWS(CLASS), INVALID(A));
    assert_int_equal(load(25, "20:20:", NULL), MAP_LACKS_DDL);
    assert_int_equal(load(25, "15:25:15,20", NULL), MAP_LACKS_DDL);
    assert_int_equal(load(19, NULL, NULL), MAP_LACKS_DDL);
    STREAM(30, ROWS(A));
    assert_int_equal(ask("TABLE b").last, 31);
    assert_int_equal(load(35, "15:35:15", NULL), MAP_CURRENT);
    STREAM(40, ROWS(A));
    assert_int_equal(ask("TABLE b").last, 30);

    /* The old map took the third table for a temporary one. */
    STREAM(50, ROWS(CLASS), INVALID(UNKNOWN));
    assert_int_equal(load(45, "45:45:", NULL), MAP_CURRENT);
    assert_int_equal(load(45, "45:45:", "c"), MAP_LACKS_DDL);
    for (uint32_t i = 0; i < RECENT_DDL_MAX; i++)
        STREAM(60 + 2 * i, ROWS(CLASS), INVALID(UNKNOWN + 1));
    assert_int_equal(load(45, "45:45:", "c"), MAP_UNPROVEN);
    assert_int_equal(load(50, NULL, "c"), MAP_CURRENT);
}

static void a_map_may_be_newer_than_the_read_and_the_stream(void **state)
{
    (void)state;
    const struct table_reads old = reads_of("TABLE b");
    STREAM(20, ROWS(A));
    assert_int_equal(load(45, "45:45:", "c"), MAP_CURRENT);
    assert_int_equal(ask("TABLE b").last, 20);
    STREAM(30, ROWS(A));
    assert_int_equal(ask("TABLE b").last, 30);
    STREAM(40, ROWS(CLASS), INVALID(UNKNOWN));
    STREAM(50, ROWS(A));
    assert_int_equal(ask("TABLE b").last, 40);
    assert_int_equal(last_commits_of(&proxy, 0, current, &old).last, 51);
}

static void a_stream_wakes_workers_and_begins_anew(void **state)
{
    (void)state;
    assert_false(last_commits_await(&worker, 0, 10));
    assert_true(last_commits_await(&worker, 0, 30));
    STREAM(20, ROWS(A));
    assert_int_equal(wakeups, 0);
    STREAM(30, ROWS(A));
    STREAM(40, ROWS(A));
    assert_int_equal(wakeups, 1);
    assert_true(last_commits_await(&worker, 0, 50));
    last_commits_end(&proxy, 0);
    assert_int_equal(wakeups, 2);
    assert_int_equal(ask("TABLE a").seen, 0);
    last_commits_begin(&proxy, 0, 2, 1, 25, 25);
    assert_int_equal(ask("TABLE a").last, 25);
    assert_int_equal(last_commits_map_state(current), MAP_UNPROVEN);
    assert_int_equal(load(30, "15:30:15", NULL), MAP_UNPROVEN);
    assert_int_equal(load(30, NULL, NULL), MAP_CURRENT);
}

static lsn_t first_unseen(const char *snapshot)
{
    struct gate_snapshot s;
    assert_true(gate_snapshot_parse(slice_of(snapshot), &s));
    return last_commits_first_unseen(&proxy, 0, &s, 0);
}

static void a_stream_knows_the_commits_from_its_next_xid_on(void **state)
{
    (void)state;
    STREAM(20, ROWS(A));
    STREAM(30, ROWS(B));
    assert_int_equal(first_unseen("9:31:9"), 0);
    assert_int_equal(first_unseen("20:31:20"), 20);
    assert_int_equal(first_unseen("21:21:"), 30);
    assert_int_equal(first_unseen("31:31:"), UINT64_MAX);
    /* The next primary lacks the second commit, and uses its id again. */
    last_commits_end(&proxy, 0);
    last_commits_begin(&proxy, 0, 2, 1, 25, 21);
    STREAM(40, ROWS(A));
    assert_int_equal(first_unseen("20:21:20"), 0);
    assert_int_equal(first_unseen("21:21:"), 40);
}

static void each_commit_counts_for_snapshots(void **state)
{
    (void)state;
    last_commits_apply(&proxy, 0, &(struct wal_commit){.end = 20, .xid = 20});
    assert_int_equal(first_unseen("20:20:"), 20);
}

/* The stream has begun within a record, which may be the commit of transaction 9. */
static void a_first_record_may_be_an_unseen_commit(void **state)
{
    struct gate_snapshot s;
    (void)state;
    assert_true(gate_snapshot_parse(slice_of("9:10:9"), &s));
    assert_int_equal(last_commits_first_unseen(&proxy, 0, &s, 10), UINT64_MAX);
    last_commits_apply(&proxy, 0, &(struct wal_commit){.end = 20, .gap = WAL_GAP_OLDER});
    assert_int_equal(last_commits_first_unseen(&proxy, 0, &s, 10), 0);
    assert_int_equal(last_commits_first_unseen(&proxy, 0, &s, 20), UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(commits_raise_what_they_concern, set_up, tear_down),
        cmocka_unit_test_setup_teardown(some_reads_need_the_whole_wal, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_map_must_see_the_ddl, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_map_may_be_newer_than_the_read_and_the_stream, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_stream_wakes_workers_and_begins_anew, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_stream_knows_the_commits_from_its_next_xid_on, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(each_commit_counts_for_snapshots, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_first_record_may_be_an_unseen_commit, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
