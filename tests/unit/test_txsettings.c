/* What transaction control and RESET ALL do to the settings tanist.*. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/session/txsettings.h"
#include "proxy/core/sql/sqllex.h"

static struct txsettings_savepoint savepoints[TXSETTINGS_SAVEPOINTS_MAX];

static void run(struct txsettings *t, const char *sql)
{
    struct lexer lx;
    struct txsettings_step step;
    lex_init(&lx, slice_of(sql), false);
    while (txsettings_next(&lx, &step))
        txsettings_apply(t, step);
}

/* Returns a transaction that began with the value "0". */
static struct txsettings begun(void)
{
    struct txsettings t = {.savepoints = savepoints};
    txsettings_store(&t.at_begin, 0, "0");
    t.now = t.at_begin;
    return t;
}

static void statements_are_told_apart(void **)
{
    /* The letters stand for enum txsettings_verb. */
    static const char letters[] = "-SLTCRA";
    static const struct {
        const char *sql, *verbs;
    } rows[] = {
        {" ; /* only a comment */ ;", ""},
        {"savepoint a;;RELEASE a; ROLLBACK TO a; rollback work to savepoint a", "SLTT"},
        {"COMMIT; END TRANSACTION; COMMIT AND CHAIN; PREPARE TRANSACTION 'x'", "CCCC"},
        {"ROLLBACK; ABORT; ROLLBACK AND CHAIN", "RRR"},
        {"COMMIT PREPARED 'x'; ROLLBACK PREPARED 'x'; PREPARE transaction AS SELECT 1", "---"},
        {"RESET ALL; RESET \"all\"; ALTER ROLE a RESET ALL; SELECT 'x; RESET ALL'", "A---"},
        {"CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END; END",
         "-C"},
        {"CREATE RULE r AS ON INSERT TO t DO (SELECT 1; SELECT 2); ROLLBACK", "-R"},
        {"SELECT 'unterminated; COMMIT", "-"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct lexer lx;
        struct txsettings_step step;
        char verbs[8] = "";
        lex_init(&lx, slice_of(rows[i].sql), false);
        for (size_t n = 0; n + 1 < sizeof(verbs) && txsettings_next(&lx, &step); n++)
            verbs[n] = letters[step.verb];
        assert_string_equal(verbs, rows[i].verbs);
    }
}

static void changes_are_undone(void **)
{
    /* The values 1, 2 and 3 are set ahead of the three texts. */
    static const struct {
        const char *sql[3], *value;
    } rows[] = {
        {{"", "", "COMMIT"}, "3"},
        {{"", "", "ROLLBACK"}, "0"},
        {{"COMMIT AND CHAIN", "", "ROLLBACK"}, "1"},
        {{"SAVEPOINT a", "SAVEPOINT b", "ROLLBACK TO b"}, "2"},
        {{"SAVEPOINT a", "SAVEPOINT b", "ROLLBACK TO \"a\"; COMMIT"}, "1"},
        {{"SAVEPOINT A", "SAVEPOINT \"A\"", "ROLLBACK TO a"}, "1"},
        {{"SAVEPOINT a", "SAVEPOINT a", "ROLLBACK TO a; ROLLBACK TO a"}, "2"},
        {{"SAVEPOINT a", "SAVEPOINT a", "RELEASE a; ROLLBACK TO a"}, "1"},
        {{"SAVEPOINT a", "", "RELEASE a; COMMIT"}, "3"},
        {{"SAVEPOINT a", "", "ROLLBACK TO older"}, "0"},
        {{"SAVEPOINT a", "RELEASE older", "ROLLBACK TO a"}, "0"},
        {{"", "", "RESET ALL; COMMIT"}, ""},
        {{"", "", "SAVEPOINT a; RESET ALL; ROLLBACK TO a"}, "3"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct txsettings t = begun();
        for (int k = 0; k < 3; k++) {
            txsettings_store(&t.now, 0, (char[]){(char)('1' + k), '\0'});
            run(&t, rows[i].sql[k]);
        }
        if (strcmp(t.now.text[0], rows[i].value) != 0 || t.now.was_reset != !*rows[i].value)
            fail_msg("row %zu: \"%s\"", i, t.now.text[0]);
    }
}

static void a_failed_transaction_commits_nothing(void **)
{
    struct txsettings t = begun();
    txsettings_store(&t.now, 0, "1");
    run(&t, "SAVEPOINT a");
    t.has_failed = true;
    struct txsettings recovered = t;
    run(&t, "COMMIT");
    assert_string_equal(t.now.text[0], "0");
    run(&recovered, "ROLLBACK TO a; COMMIT");
    assert_string_equal(recovered.now.text[0], "1");
}

static void the_newest_savepoints_stay(void **)
{
    struct txsettings t = begun();
    txsettings_store(&t.now, 0, "999999999      min");
    for (int i = 0; i < 3 * TXSETTINGS_SAVEPOINTS_MAX; i++)
        run(&t, i == 5 * TXSETTINGS_SAVEPOINTS_MAX / 2 ? "SAVEPOINT b" : "SAVEPOINT a");
    txsettings_store(&t.now, 0, nullptr);
    run(&t, "ROLLBACK TO b");
    assert_string_equal(t.now.text[0], "999999999min");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(statements_are_told_apart),
                                       cmocka_unit_test(changes_are_undone),
                                       cmocka_unit_test(a_failed_transaction_commits_nothing),
                                       cmocka_unit_test(the_newest_savepoints_stay)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
