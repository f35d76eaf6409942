/* The log of a transaction's local statements. Each statement's text stands in for its messages. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/session/local_log.h"
#include "proxy/core/sql/sqllex.h"

#define A(value)    "SET LOCAL a.a=" #value ";"
#define B(value)    "SELECT set_config('b.b','" #value "',true);"
#define ROLE(value) "SET LOCAL ROLE " #value ";"
#define COMPUTED    "SELECT set_config('c.'||'c',current_user,true);"

/* A hidden entry has a ? in front, and an undone one a ~. */
static const struct {
    const char *history, *log;
} rows[] = {
    {"SAVEPOINT s;RELEASE SAVEPOINT S;SAVEPOINT s;RELEASE \"s\"", ""},
    {"SAVEPOINT s;SAVEPOINT t;SAVEPOINT s;RELEASE s", "SAVEPOINT s;SAVEPOINT t;"},
    {"SAVEPOINT s;SAVEPOINT \"S\";ROLLBACK WORK TO s", "SAVEPOINT s;"},
    {A(1) B(1) A(2) B(2) A(3), B(2) A(3)},
    {A(1) "SAVEPOINT s;" A(2), "?" A(1) "SAVEPOINT s;" A(2)},
    {A(1) "SAVEPOINT s;" A(2) "RELEASE s", A(2)},
    {ROLE(x) "SAVEPOINT s;" ROLE(y) "ROLLBACK TO s", ROLE(x) "SAVEPOINT s;"},
    {A(1) "SAVEPOINT s;" A(2) "ROLLBACK TO s;" A(3) "ROLLBACK TO s;RELEASE s", A(1) "~" A(3)},
    {"SAVEPOINT s;" A(1) "ROLLBACK TO s;RELEASE s;" A(2), A(2)},
    {ROLE(x) A(1) ROLE(y), A(1) ROLE(y)},
    {COMPUTED COMPUTED, COMPUTED},
    /* Each of these needs its whole history. */
    {ROLE(x) "SET LOCAL log_statement=ddl;" ROLE(y), NULL},
    {ROLE(x) COMPUTED ROLE(y), NULL},
    {"SET LOCAL DateStyle=SQL;SET LOCAL DateStyle=DMY;", NULL},
    {A(1) "SET LOCAL a.a FROM CURRENT;", NULL},
    {"SELECT set_config('a.a','1',true),set_config('b.b','1',true);" B(2), NULL},
};

static bool run(struct local_log *log, const char *history)
{
    struct lexer lx;
    struct slice text;
    lex_init(&lx, slice_of(history), false);
    for (enum txlocal kind; (kind = txlocal_next(&lx, NULL, &text)) != TXLOCAL_END;) {
        const struct local_entry e = {.step = local_step_of(kind, text, false, NULL),
                                      .size = (uint32_t)text.n};
        const size_t from = log->n + 3;
        memcpy(log->p + from, &e, sizeof(e));
        memcpy(log->p + from + sizeof(e), text.p, text.n);
        if (!local_log_apply(log, from))
            return false;
    }
    return true;
}

static void test_rows(void **state)
{
    static const char *const marks[] = {"", [LOCAL_HIDDEN] = "?", [LOCAL_UNDONE] = "~"};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        uint8_t storage[1024];
        char shown[512];
        struct local_log log = {storage, 0};
        struct strbuf b;
        struct local_entry e;
        struct slice text;
        assert_true(run(&log, rows[i].history));
        strbuf_init(&b, shown, sizeof(shown));
        for (size_t at = 0; local_log_next(&log, &at, &e, &text);)
            strbuf_addf(&b, "%s%.*s;", marks[e.fate], (int)text.n, text.p);
        assert_string_equal(shown, rows[i].log ? rows[i].log : rows[i].history);
    }
}

static void test_unknown_savepoint(void **state)
{
    uint8_t storage[1024];
    (void)state;
    assert_false(run(&(struct local_log){storage, 0}, "SAVEPOINT s;RELEASE t"));
    assert_true(local_step_of(TXLOCAL_SAVEPOINT, slice_of("RELEASE U&\"s\""), false, NULL).names ==
                0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rows),
                                       cmocka_unit_test(test_unknown_savepoint)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
