/* When the statements of a backend are proven to have run only known code. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/route/code_proof.h"
#include "proxy/core/route/recent_ddl.h"
#include "proxy/core/session/pipeline.h"
#include "proxy/core/sql/code_words.h"

enum { MS = USEC_PER_MS };

static void a_position_must_come_after_the_statement(void **state)
{
    (void)state;
    static struct positions primary;
    struct code_facts f = {.wal = {.primary = &primary, .commits.seen = 1000, .now = 20 * MS}};
    positions_add(&primary, (struct position){.asked_at = 10 * MS, .lsn = 1000, .inserted = 1000});
    assert_int_equal(code_proof_judge(&f, 9 * MS), CODE_PROVEN);
    assert_int_equal(code_proof_judge(&f, 10 * MS), CODE_PENDING);

    positions_add(&primary, (struct position){.asked_at = 15 * MS, .lsn = 2000, .inserted = 2000});
    assert_int_equal(code_proof_judge(&f, 10 * MS), CODE_PENDING);
    f.wal.now = 200 * MS;
    assert_int_equal(code_proof_judge(&f, 10 * MS), CODE_UNWATCHED);
    assert_int_equal(code_proof_judge(&f, 199 * MS), CODE_UNWATCHED);
    /* A stream that lags still proves what it has reached. */
    assert_int_equal(code_proof_judge(&f, 9 * MS), CODE_PROVEN);
    f.has_commit = true;
    assert_int_equal(code_proof_judge(&f, 199 * MS), CODE_PROVEN);

    f.wal.commits.seen = 0;
    assert_int_equal(code_proof_judge(&f, 9 * MS), CODE_UNWATCHED);
    f = (struct code_facts){.wal = {.commits.seen = 1000}};
    assert_int_equal(code_proof_judge(&f, 9 * MS), CODE_UNWATCHED);
}

static void an_unflushed_commit_counts_on_the_primary(void **state)
{
    (void)state;
    static struct positions primary;
    struct code_facts f = {.wal = {.primary = &primary, .commits.seen = 1000, .now = 20 * MS}};
    positions_add(&primary, (struct position){10 * MS, 1000, 1200, {.upto = 1200}, 10 * MS});
    assert_int_equal(code_proof_judge(&f, 9 * MS), CODE_UNFLUSHED);
    f.on_replica = true;
    assert_int_equal(code_proof_judge(&f, 9 * MS), CODE_PROVEN);
}

static void only_commits_leave_settings(void **state)
{
    (void)state;
    const struct code_batch statement = {.session = 1, .runs_code = true, .ended_at = 10};
    const struct code_batch rollback = {.session = 1, .ends_transaction = true, .ended_at = 20};
    const struct code_batch commit = {1, .may_commit = true, .ends_transaction = true, 30, 77};
    struct code_runs r = {0};
    code_runs_add(&r, &statement);
    code_runs_add(&r, &rollback);
    code_runs_add(&r, &commit);
    assert_false(code_runs_are_foreign(&r, 2));

    code_runs_add(&r, &statement);
    code_runs_add(&r, &commit);
    assert_true(code_runs_are_foreign(&r, 2));
    assert_false(code_runs_are_foreign(&r, 1));
    assert_int_equal(r.ended_at, 30);
    assert_int_equal(r.xid, 77);

    /* COMMIT AND CHAIN, and then ROLLBACK. The earlier commit does not prove the later statement. */
    code_runs_add(&r,
                  &(struct code_batch){2, .runs_code = true, .may_commit = true, .ended_at = 40});
    code_runs_add(&r, &rollback);
    assert_true(code_runs_are_foreign(&r, 1) && code_runs_are_foreign(&r, 2));
    assert_int_equal(r.ended_at, 40);
    assert_int_equal(r.xid, 0);
}

static void checks_grow_with_reach_and_doubt(void **state)
{
    (void)state;
    for (enum code_verdict v = CODE_UNWATCHED; v <= CODE_PROVEN; v++)
        assert_int_equal(code_proof_check(CODE_REACH_NONE, v), CODE_CHECK_NOTHING);
    assert_int_equal(code_proof_check(CODE_REACH_CALLS, CODE_PROVEN), CODE_CHECK_NOTHING);
    assert_int_equal(code_proof_check(CODE_REACH_CALLS, CODE_PENDING), CODE_CHECK_FUNCTIONS);
    assert_int_equal(code_proof_check(CODE_REACH_CALLS, CODE_UNFLUSHED), CODE_CHECK_FUNCTIONS);
    assert_int_equal(code_proof_check(CODE_REACH_CALLS, CODE_UNWATCHED), CODE_CHECK_SETTINGS);
    assert_int_equal(code_proof_check(CODE_REACH_WRITES, CODE_UNFLUSHED), CODE_CHECK_NOTHING);
    assert_int_equal(code_proof_check(CODE_REACH_WRITES, CODE_UNWATCHED), CODE_CHECK_FUNCTIONS);
}

/* ALTER TYPE of a composite type looks like this too. */
static void a_temporary_table_is_a_doubt(void **state)
{
    (void)state;
    static struct recent_ddl ring;
    struct file_map m = {.database = 5, .snapshot = {.all_upto = 1000, .none_above = 1000}};
    recent_ddl_reset(&ring, 500);
    recent_ddl_add(&ring, &(struct ddl_commit){2000, 9, 5, .lowest = 20000, .highest = 20000});
    recent_ddl_add(&ring, &(struct ddl_commit){3000, 10, 6, .lowest = 20001, .highest = 20001});
    assert_int_equal(recent_ddl_check(&ring, &m).state, MAP_CURRENT);
    assert_int_equal(recent_ddl_check(&ring, &m).doubt, 2000);
    m.snapshot.all_upto = m.snapshot.none_above = 2000;
    assert_int_equal(recent_ddl_check(&ring, &m).doubt, 0);
}

static void words_tell_what_a_new_body_may_do(void **state)
{
    (void)state;
    static uint64_t memory[32 * 1024];
    static const struct {
        const char *body;
        unsigned effects;
    } rows[] = {
        {"", 0},
        {"BEGIN RETURN set_config('search_path', executed_by, false); END", 0},
        {"BEGIN EXECUTE command; END", EFFECT_PINS},
        {"SELECT public.Remember('x')", EFFECT_PINS},
        {"$$remember$$", EFFECT_PINS},
        {"INSERT INTO \"Audited\" VALUES (1)", EFFECT_PINS},
        {"INSERT INTO audited VALUES (1)", 0},
        {"SELECT setseed(0)", EFFECT_PINS},
        {"SELECT pg_backend_pid()", EFFECT_PINS},
        {"SELECT dblink_connect('x')", EFFECT_PINS},
        {"SELECT pg_try_advisory_xact_lock(1)", EFFECT_LOCKS},
        {"SELECT locks(), remember()", EFFECT_LOCKS | EFFECT_PINS},
        {"a_name_that_is_longer_than_any_which_postgresql_would_keep_in_full_length", 0},
    };
    struct catalog cat;
    assert_int_equal(catalog_init(&cat, memory, sizeof(memory)), 0);
    assert_int_equal(catalog_add(&cat, slice_of("remember"), CATALOG_CALLED(EFFECT_PINS)), 0);
    assert_int_equal(catalog_add(&cat, slice_of("Audited"), CATALOG_WRITTEN(EFFECT_LOAD)), 0);
    assert_int_equal(catalog_add(&cat, slice_of("locks"), CATALOG_CALLED(EFFECT_LOCKS)), 0);
    catalog_seal(&cat);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (code_words_effects(slice_of(rows[i].body), &cat) != rows[i].effects)
            fail_msg("%s", rows[i].body);
}

static void the_sync_of_a_reset_ends_no_request(void **state)
{
    (void)state;
    struct pl_entry ring[4], done;
    struct pipeline p;
    pipeline_init(&p, ring, ARRAY_LEN(ring));
    pipeline_push(&p, PL_SETUP, NULL, NULL);
    pipeline_push(&p, PL_QUERY, NULL, NULL);
    for (const char *type = "12C2C1Z23"; *type; type++) {
        assert_int_equal(p.n, 2);
        assert_int_equal(pipeline_reply(&p, (uint8_t)*type, &done), PL_SWALLOW);
    }
    assert_int_equal(pipeline_reply(&p, 'Z', &done), PL_FORWARD);
    assert_true(pipeline_empty(&p));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_position_must_come_after_the_statement),
        cmocka_unit_test(an_unflushed_commit_counts_on_the_primary),
        cmocka_unit_test(only_commits_leave_settings),
        cmocka_unit_test(checks_grow_with_reach_and_doubt),
        cmocka_unit_test(a_temporary_table_is_a_doubt),
        cmocka_unit_test(words_tell_what_a_new_body_may_do),
        cmocka_unit_test(the_sync_of_a_reset_ends_no_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
