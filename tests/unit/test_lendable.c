/* Which batches can be lent to a replica, and which of their answers can be used. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "proxy/core/session/lendable.h"
#include "proxy/wire/encode.h"
#include "replication/base/prng.h"

#define QUERY       "Q\0\0\0\14TABLE a\0"
#define PARSE       "P\0\0\0\17\0TABLE a\0\0\0"
#define PARSE_S     "P\0\0\0\20s\0TABLE a\0\0\0"
#define BIND        "B\0\0\0\14\0\0\0\0\0\0\0\0"
#define BIND_P_S    "B\0\0\0\16p\0s\0\0\0\0\0\0\0"
#define DESCRIBE    "D\0\0\0\6P\0"
#define DESCRIBE_P  "D\0\0\0\7Pp\0"
#define DESCRIBE_S  "D\0\0\0\7Ss\0"
#define EXECUTE     "E\0\0\0\11\0\0\0\0\0"
#define EXECUTE_1   "E\0\0\0\11\0\0\0\0\1"
#define EXECUTE_P_1 "E\0\0\0\12p\0\0\0\0\1"
#define CLOSE_P     "C\0\0\0\7Pp\0"
#define CLOSE_S     "C\0\0\0\7Ss\0"
#define FLUSH       "H\0\0\0\4"
#define SYNC        "S\0\0\0\4"

#define ROW         "D\0\0\0\13\0\1\0\0\0\1x"
#define SUSPENDED   "s\0\0\0\4"
#define COMPLETE    "C\0\0\0\15SELECT 1\0"
#define NOTICE      "N\0\0\0\14C57014\0\0"
#define CONFLICT    "E\0\0\0\31SERROR\0C40001\0Mstop\0\0"
#define CANCELED    "E\0\0\0\31SERROR\0C57014\0Mstop\0\0"
#define READY       "Z\0\0\0\5T"

#define BYTES(text) (const uint8_t *)(text), sizeof(text) - 1

static void test_accepted(void **state)
{
    (void)state;
    struct lendable l;
    assert_true(lendable_read(BYTES(QUERY FLUSH), &l));
    assert_true(slice_eq(l.query, "TABLE a"));

    assert_true(lendable_read(BYTES(PARSE BIND DESCRIBE EXECUTE BIND EXECUTE SYNC FLUSH), &l));
    assert_null(l.query.p);
    assert_int_equal(l.n_binds, 2);
    assert_true(l.parses_unnamed);
    assert_false(l.parses_named || l.closes_portal || l.closes_statement || l.limits_rows);

    assert_true(
        lendable_read(BYTES(CLOSE_P PARSE_S DESCRIBE_S BIND_P_S DESCRIBE_P EXECUTE_P_1 SYNC), &l));
    assert_true(slice_eq(l.portal, "p") && slice_eq(l.statement, "s"));
    assert_int_equal(l.values.n, ENCODE_BIND_REST_EMPTY);
    assert_true(l.closes_portal && l.parses_named && l.limits_rows);
    assert_false(l.closes_statement || l.parses_unnamed);

    assert_true(lendable_read(BYTES(BIND EXECUTE BIND EXECUTE_1 CLOSE_S SYNC), &l));
    assert_true(l.closes_statement && l.limits_rows);
}

static void test_refused(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        const uint8_t *p;
        size_t n;
    } rows[] = {
        {"no statement", BYTES(SYNC)},
        {"a Flush", BYTES(BIND EXECUTE FLUSH SYNC)},
        {"a Query behind extended messages", BYTES(PARSE QUERY)},
        {"an earlier portal is executed", BYTES(EXECUTE SYNC)},
        {"an earlier portal is described", BYTES(DESCRIBE BIND EXECUTE SYNC)},
        {"another portal is executed", BYTES(BIND EXECUTE_P_1 SYNC)},
        {"another portal is described", BYTES(BIND DESCRIBE_P EXECUTE SYNC)},
        {"a portal is not executed", BYTES(BIND SYNC)},
        {"a portal is replaced", BYTES(BIND BIND EXECUTE SYNC)},
        {"a portal is executed twice", BYTES(BIND EXECUTE_1 EXECUTE SYNC)},
        {"a portal is closed behind a Bind", BYTES(BIND EXECUTE CLOSE_P SYNC)},
        {"a row limit before the last Execute", BYTES(BIND EXECUTE_1 BIND EXECUTE SYNC)},
        {"the second portal has a name", BYTES(BIND EXECUTE BIND_P_S EXECUTE_P_1 SYNC)},
        {"the first portal has a name", BYTES(BIND_P_S "E\0\0\0\12p\0\0\0\0\0" BIND EXECUTE SYNC)},
        {"a Query without a terminator", BYTES("Q\0\0\0\5x")},
        {"an empty Parse", BYTES("P\0\0\0\4" SYNC)},
        {"a short Bind", BYTES("B\0\0\0\5\0" EXECUTE SYNC)},
        {"a short Execute", BYTES(BIND "E\0\0\0\5\0" SYNC)},
        {"a Describe of no kind", BYTES("D\0\0\0\6X\0" SYNC)},
        {"a Close of no kind", BYTES("C\0\0\0\6X\0" SYNC)},
        {"a length below 4", BYTES(PARSE "S\0\0\0\3")},
        {"a negative length", BYTES("P\377\377\377\377" SYNC)},
    };
    struct lendable l;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (lendable_read(rows[i].p, rows[i].n, &l))
            fail_msg("%s", rows[i].name);
}

static void test_portal_length(void **state)
{
    (void)state;
    for (size_t n = LENDABLE_PORTAL_MAX; n <= LENDABLE_PORTAL_MAX + 1; n++) {
        char name[LENDABLE_PORTAL_MAX + 2] = "";
        uint8_t batch[256];
        struct writer w = writer_of(batch, sizeof(batch));
        struct lendable l;
        memset(name, 'p', n);
        encode_bind_head(&w, name, "", ENCODE_BIND_REST_EMPTY);
        encode_bind_rest_empty(&w);
        encode_execute(&w, name, 0);
        encode_empty(&w, 'S');
        assert_int_equal(lendable_read(batch, w.n, &l), n == LENDABLE_PORTAL_MAX);
    }
}

static void test_answers(void **state)
{
    (void)state;
    static const struct {
        const uint8_t *p;
        size_t n;
        enum lent_answer answer;
    } rows[] = {
        {BYTES(ROW NOTICE ROW COMPLETE READY CONFLICT), ANSWER_COMPLETE},
        {BYTES(ROW SUSPENDED COMPLETE READY), ANSWER_COMPLETE},
        /* The row behind a BindComplete is that of a check. */
        {BYTES(ROW SUSPENDED COMPLETE "2\0\0\0\4" ROW COMPLETE READY), ANSWER_COMPLETE},
        {BYTES(ROW SUSPENDED ROW SUSPENDED READY), ANSWER_UNFIT},
        /* The header of the row behind the limit is enough. */
        {BYTES(ROW SUSPENDED "D\0\1\0\0"), ANSWER_UNFIT},
        {BYTES(ROW CONFLICT READY), ANSWER_UNFIT},
        {BYTES(ROW "E\0\0\0\6C5"), ANSWER_UNFIT},
        {BYTES(ROW "C\0\0\0\3"), ANSWER_UNFIT},
        {BYTES(ROW CANCELED), ANSWER_CANCELED},
    };
    struct slice message = {0};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (lendable_answer(rows[i].p, rows[i].n, &message) != rows[i].answer)
            fail_msg("row %zu", i);
    assert_true(slice_eq(message, "stop"));
}

static const uint8_t whole_batch[] = CLOSE_P PARSE_S BIND_P_S DESCRIBE_P EXECUTE_P_1 SYNC;
static const uint8_t whole_answer[] = ROW SUSPENDED COMPLETE READY;

static void test_truncated(void **state)
{
    (void)state;
    struct lendable l;
    struct slice message;
    for (size_t n = 0; n < sizeof(whole_batch) - 1; n++)
        assert_false(lendable_read(whole_batch, n, &l));
    for (size_t n = 0; n < sizeof(QUERY) - 1; n++)
        assert_false(lendable_read((const uint8_t *)QUERY, n, &l));
    for (size_t n = 0; n < sizeof(whole_answer) - 1; n++)
        assert_int_equal(lendable_answer(whole_answer, n, &message), ANSWER_INCOMPLETE);
}

/* Returns an owned copy with one random byte. It has no spare room, so a sanitizer sees a read behind it. */
static uint8_t *damaged_copy(struct prng *r, const uint8_t *p, size_t n)
{
    uint8_t *copy = malloc(n);
    if (!copy)
        abort();
    memcpy(copy, p, n);
    copy[prng_below(r, (uint32_t)n)] = (uint8_t)prng_next(r);
    return copy;
}

static void test_damaged(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 1);
    for (int i = 0; i < 20000; i++) {
        struct lendable l;
        struct slice message;
        uint8_t *batch = damaged_copy(&r, BYTES(whole_batch));
        uint8_t *answer = damaged_copy(&r, BYTES(ROW CANCELED));
        if (lendable_read(batch, sizeof(whole_batch) - 1, &l) && l.n_binds > 0)
            assert_true(l.values.p + l.values.n < (const char *)batch + sizeof(whole_batch));
        if (lendable_answer(answer, sizeof(ROW CANCELED) - 1, &message) == ANSWER_CANCELED)
            assert_true(message.n < sizeof(CANCELED));
        free(answer);
        free(batch);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_accepted),      cmocka_unit_test(test_refused),
        cmocka_unit_test(test_portal_length), cmocka_unit_test(test_answers),
        cmocka_unit_test(test_truncated),     cmocka_unit_test(test_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
