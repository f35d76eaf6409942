/* What a client hears when its server is gone. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/session/batch.h"
#include "proxy/core/commit/crashes.h"
#include "replication/core/topology.h"
#include "proxy/core/commit/loss.h"

/* How a case differs from a Query that was sent to the primary, is kept, and has no answer yet. */
enum {
    IN_TX = 1 << 0,
    DEFERRED = 1 << 1,
    UNSENT = 1 << 2,
    TOO_LONG = 1 << 3,
    ROWS_TOLD = 1 << 4,
    COMPLETE = 1 << 5,
    EXTENDED = 1 << 6,
    FATAL = 1 << 7,
    REPLICA = 1 << 8,
    PARTIAL = 1 << 9,
    UNSYNCED = 1 << 10,
    XID_ASKED = 1 << 11,
    OFTEN = 1 << 12,
    ANSWERED = 1 << 13,
    CASES = 1 << 14,
    /* What the server was not asked about yet, and how the batch went. */
    LOCKS = 1 << 14,
    SETS = 1 << 15,
    FAILED = 1 << 16,
    SECOND = 1 << 17,
    FLUSHED = 1 << 18,
    /* Code ran of which nothing is known. */
    GUESSED = 1 << 19,
    /* The client has got an error in place of the answer. */
    SETUP_FAILED = 1 << 20,
    CRASHES = 1 << 21,
    /* The transaction had failed before the batch. */
    IN_FAILED = 1 << 22,
    /* The client lacks answers to extended messages; or to some that tanist cannot give. */
    OWED = 1 << 23,
    OWED_MORE = 1 << 24
};

enum { READ = CLASS_READ, WRITE = CLASS_WRITE, BEGIN = CLASS_TX_BEGIN, COMMIT = CLASS_TX_COMMIT };
enum { ROLLBACK = CLASS_TX_ROLLBACK };

static enum loss_verdict judge_block(unsigned first, unsigned bits, enum classify_block block,
                                     unsigned how)
{
    const struct batch b = {
        .bits = bits,
        .each = bits,
        .first = first,
        .block = block,
        .facts = (bits & COMMIT ? BATCH_COMMITS : 0U) | (how & PARTIAL ? BATCH_PARTIAL : 0U) |
                 (how & FLUSHED ? BATCH_FLUSH : 0U) | (how & LOCKS ? FACT_LOCKS : 0U),
        .n_statements = how & SECOND ? 2 : 1,
        .error = how & FAILED ? BATCH_FAILED : BATCH_FINE,
        .setup = how & SETUP_FAILED ? BATCH_SETUP_FAILED : BATCH_SETUP_OPEN,
        .sent = how & UNSENT ? BATCH_UNSENT : BATCH_WHOLE,
        .form = how & EXTENDED ? BATCH_EXTENDED : BATCH_SIMPLE,
        .asked = how & SECOND ? 2 : 1,
        .completed = (how & COMPLETE ? 1U : 0U) + (how & SECOND ? 1U : 0U),
        .delivered = how & ROWS_TOLD,
        .commit = how & UNSYNCED ? BATCH_UNSYNCED : BATCH_UNCERTAIN,
        .learned = (how & XID_ASKED) != 0,
    };
    return loss_judge(&(struct loss){
        .batch = &b,
        .owes = how & OWED_MORE ? OWES_MORE
                : how & OWED    ? OWES_COMMAND
                                : OWES_READY,
        .tx = how & IN_FAILED            ? 'E'
              : how & (IN_TX | DEFERRED) ? 'T'
                                         : 'I',
        .runs = how & OFTEN ? LOSS_RUNS_MAX : 0,
        .crashes = how & CRASHES,
        .deferred = how & DEFERRED,
        .retained = !(how & TOO_LONG),
        .on_replica = how & REPLICA,
        .answered = how & ANSWERED,
        .aborted = how & FATAL,
        .changes = (how & LOCKS ? TOUCH_LOCKS : 0U) | (how & SETS ? TOUCH_SETTINGS : 0U) |
                   (how & GUESSED ? TOUCH_ANY : 0U),
    });
}

static enum loss_verdict judge(unsigned bits, unsigned how)
{
    return judge_block(bits, bits, bits & (COMMIT | ROLLBACK) ? BLOCK_ENDED : BLOCK_UNCHANGED, how);
}

/* A lost transaction ends as a failed one does on PostgreSQL. */
static void test_ends(void **state)
{
    static const struct {
        unsigned first, second;
        enum classify_block block;
        unsigned how;
        enum loss_verdict verdict;
    } rows[] = {
        {ROLLBACK, 0, BLOCK_ENDED, IN_TX, LOSS_ROLLED_BACK},
        {ROLLBACK, 0, BLOCK_ENDED, IN_TX | OWED, LOSS_ROLLED_BACK},
        {ROLLBACK, 0, BLOCK_ENDED, IN_TX | OWED_MORE, LOSS_ABORTED},
        {ROLLBACK, 0, BLOCK_ENDED, 0, LOSS_ROLLED_BACK},
        {ROLLBACK, 0, BLOCK_OPEN, IN_TX, LOSS_ROLLED_BACK},
        {COMMIT, 0, BLOCK_ENDED, IN_FAILED, LOSS_ROLLED_BACK},
        {COMMIT, 0, BLOCK_OPEN, IN_TX, LOSS_IN_DOUBT},

        {ROLLBACK, READ, BLOCK_LEFT, IN_TX, LOSS_ABORTED},
        {ROLLBACK, WRITE, BLOCK_LEFT, IN_TX, LOSS_IN_DOUBT},
        {ROLLBACK, WRITE, BLOCK_LEFT, DEFERRED, LOSS_IN_DOUBT},
        {ROLLBACK, BEGIN, BLOCK_OPEN, IN_TX, LOSS_TRANSACTION},
        {WRITE, ROLLBACK, BLOCK_ENDED, IN_TX, LOSS_TRANSACTION},

        /* The client has its error. */
        {WRITE, 0, BLOCK_UNCHANGED, FAILED | ROWS_TOLD, LOSS_DONE},
        {WRITE, 0, BLOCK_UNCHANGED, IN_TX | FAILED | ROWS_TOLD, LOSS_TRANSACTION},
        {READ, 0, BLOCK_UNCHANGED, DEFERRED | UNSENT | FAILED | ROWS_TOLD, LOSS_TRANSACTION},
        {COMMIT, 0, BLOCK_ENDED, IN_TX | FAILED | ROWS_TOLD, LOSS_DONE},
        {WRITE, COMMIT, BLOCK_ENDED, IN_TX | FAILED | ROWS_TOLD, LOSS_DONE},
        {COMMIT, BEGIN, BLOCK_OPEN, IN_TX | FAILED | ROWS_TOLD, LOSS_TRANSACTION},

        /* A Parse follows the read. */
        {READ, 0, BLOCK_UNCHANGED, EXTENDED | COMPLETE | ROWS_TOLD | OWED, LOSS_ABORTED},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        /* The first of two statements is complete. */
        const enum loss_verdict got =
            judge_block(rows[i].first, rows[i].first | rows[i].second, rows[i].block,
                        rows[i].how | (rows[i].second ? SECOND : 0U));
        if (got != rows[i].verdict)
            fail_msg("row %zu: verdict %d instead of %d", i, got, rows[i].verdict);
    }
}

static void test_cases(void **state)
{
    static const struct {
        unsigned bits, how;
        enum loss_verdict verdict;
    } rows[] = {
        {0, UNSENT, LOSS_NOTHING},
        {0, UNSENT | DEFERRED, LOSS_NOTHING},
        {0, UNSENT | DEFERRED | SETUP_FAILED, LOSS_TRANSACTION},
        {0, UNSENT | IN_TX, LOSS_TRANSACTION},

        {READ, 0, LOSS_AGAIN},
        {READ, ROWS_TOLD, LOSS_ABORTED},
        {READ, TOO_LONG, LOSS_ABORTED},
        {READ, OFTEN, LOSS_ABORTED},
        {READ, CRASHES, LOSS_ABORTED},
        {READ, DEFERRED | CRASHES, LOSS_TRANSACTION},
        {READ, COMPLETE | EXTENDED, LOSS_DONE},

        {WRITE, 0, LOSS_IN_DOUBT},
        {WRITE, FATAL, LOSS_AGAIN},
        {WRITE, COMPLETE, LOSS_DONE},
        {WRITE, COMPLETE | EXTENDED, LOSS_IN_DOUBT},
        {WRITE, COMPLETE | EXTENDED | ANSWERED, LOSS_DONE},
        {WRITE, COMPLETE | XID_ASKED, LOSS_IN_DOUBT},
        {CLASS_UNKNOWN, FATAL, LOSS_ABORTED},
        {CLASS_UNKNOWN, FATAL | PARTIAL, LOSS_IN_DOUBT},
        {CLASS_UNKNOWN, REPLICA, LOSS_ABORTED},

        {BEGIN | WRITE, 0, LOSS_TRANSACTION},
        {WRITE, DEFERRED, LOSS_AGAIN},
        {WRITE, DEFERRED | OFTEN, LOSS_TRANSACTION},
        {WRITE, IN_TX | COMPLETE, LOSS_TRANSACTION},
        {WRITE | COMMIT, DEFERRED, LOSS_IN_DOUBT},
        {COMMIT, IN_TX, LOSS_IN_DOUBT},
        {COMMIT, IN_TX | FATAL, LOSS_ABORTED},
        {COMMIT, IN_TX | COMPLETE, LOSS_DONE},
        {COMMIT, IN_TX | COMPLETE | UNSYNCED, LOSS_IN_DOUBT},
        {COMMIT, DEFERRED | REPLICA, LOSS_AGAIN},

        {WRITE, LOCKS | COMPLETE, LOSS_IN_DOUBT},
        {WRITE, LOCKS | COMPLETE | ANSWERED, LOSS_IN_DOUBT},
        {WRITE, LOCKS | FAILED | ANSWERED, LOSS_DONE},
        {WRITE, LOCKS | COMPLETE | ANSWERED | FLUSHED, LOSS_SESSION},
        {WRITE, LOCKS | COMPLETE | ANSWERED | SECOND, LOSS_SESSION},
        {WRITE, LOCKS | FAILED | ANSWERED | SECOND, LOSS_SESSION},
        {COMMIT, LOCKS | IN_TX | COMPLETE, LOSS_SESSION},
        {CLASS_TX_ROLLBACK, LOCKS | IN_TX | COMPLETE | ANSWERED, LOSS_SESSION},
        {COMMIT, GUESSED | IN_TX | COMPLETE | ANSWERED, LOSS_IN_DOUBT},
        {WRITE, LOCKS | IN_TX | ROWS_TOLD, LOSS_TRANSACTION},
        {WRITE, LOCKS | IN_TX | SECOND, LOSS_TRANSACTION},
        {WRITE, LOCKS | IN_TX | ROWS_TOLD | SECOND, LOSS_SESSION},
        {WRITE, LOCKS | ROWS_TOLD | FLUSHED, LOSS_SESSION},
        {READ, SETS | COMPLETE, LOSS_ABORTED},
        {CLASS_SESSION, SETS | COMPLETE | ANSWERED | SECOND, LOSS_ABORTED},
        {COMMIT, SETS | IN_TX | COMPLETE | ANSWERED, LOSS_IN_DOUBT},
        {COMMIT, SETS | IN_TX | COMPLETE | ANSWERED | REPLICA, LOSS_ABORTED},
        {COMMIT | WRITE, SETS | IN_TX | FAILED | ANSWERED | SECOND, LOSS_SESSION},
        {CLASS_TX_ROLLBACK, SETS | IN_TX | COMPLETE | ANSWERED, LOSS_DONE},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const enum loss_verdict got = judge(rows[i].bits, rows[i].how);
        if (got != rows[i].verdict)
            fail_msg("row %zu: %d", i, got);
    }
}

/* What the primary may have committed is neither run twice nor called lost; no answer is told twice. */
static void test_promises(void **state)
{
    static const unsigned kinds[] = {READ, WRITE, CLASS_UNKNOWN, COMMIT, BEGIN | WRITE | COMMIT};
    (void)state;
    for (unsigned how = 0; how < CASES; how++) {
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
            const enum loss_verdict v = judge(kinds[i], how);
            const bool commits =
                (kinds[i] & COMMIT) || (kinds[i] != READ && !(how & (IN_TX | DEFERRED)));
            if (commits && !(how & (UNSENT | REPLICA | FATAL)))
                assert_true(v == LOSS_DONE || v == LOSS_IN_DOUBT);
            if (v == LOSS_AGAIN)
                assert_false(how & (ROWS_TOLD | TOO_LONG | OFTEN | UNSYNCED));
            if (v == LOSS_DONE)
                assert_true(how & (COMPLETE | ANSWERED));
        }
    }
}

static void test_crashes(void **state)
{
    enum { SECOND_US = USEC_PER_SEC, MINUTE_US = 60 * SECOND_US };
    enum { STOPPED = 0, RESTARTED, RUNS, PAUSED, STARTED_AT = 5 };
    enum verdict { AGAIN, UNPROVEN, STOPS };
    static const struct topology found = {
        .n_nodes = 4,
        .nodes = {[STOPPED] = {.stopped = true},
                  [RESTARTED] = {.incarnation = STARTED_AT + 1},
                  [RUNS] = {.incarnation = STARTED_AT},
                  [PAUSED] = {.unreadable = READ_DOWN, .incarnation = STARTED_AT}}};
    static const struct {
        const char *story;
        struct crash first, second;
        enum verdict verdict;
    } rows[] = {
        {"two crashes", {.node = RESTARTED}, {.node = STOPPED, .ran = SECOND_US}, STOPS},
        {"two warnings",
         {.node = RUNS, .sign = CRASH_WARNED},
         {.node = PAUSED, .sign = CRASH_REPORTED},
         STOPS},
        {"two resets", {.node = RUNS}, {.node = PAUSED}, UNPROVEN},
        {"a reset and a pause", {.node = RUNS}, {.node = PAUSED, .sign = CRASH_SILENT}, AGAIN},
        {"a pause, then a crash", {.node = PAUSED, .sign = CRASH_SILENT}, {.node = STOPPED}, AGAIN},
        {"silence, then a restart",
         {.node = RESTARTED, .sign = CRASH_SILENT},
         {.node = STOPPED},
         STOPS},
        {"a crash, then a reset", {.node = STOPPED}, {.node = RUNS}, UNPROVEN},
        {"one node twice", {.node = STOPPED}, {.node = STOPPED}, AGAIN},
        {"a shutdown, then a crash",
         {.node = RESTARTED, .sign = CRASH_NONE},
         {.node = STOPPED},
         AGAIN},
        {"a crash, then a shutdown",
         {.node = RESTARTED},
         {.node = STOPPED, .sign = CRASH_NONE},
         AGAIN},
        {"a minute between them", {.node = RESTARTED}, {.node = STOPPED, .ran = MINUTE_US}, AGAIN},
        {"a minute for each",
         {.node = RESTARTED, .ran = MINUTE_US},
         {.node = STOPPED, .ran = MINUTE_US},
         STOPS},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct crashes all = {0};
        struct crash first = rows[i].first, second = rows[i].second;
        first.incarnation = second.incarnation = STARTED_AT;
        crashes_add(&all, first);
        crashes_observe(&all, &found);
        assert_false(crashes_stop_read(&all) || crashes_are_unproven(&all));
        crashes_add(&all, second);
        crashes_observe(&all, &found);
        if (crashes_stop_read(&all) != (rows[i].verdict == STOPS) ||
            crashes_are_unproven(&all) != (rows[i].verdict == UNPROVEN))
            fail_msg("%s", rows[i].story);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_cases), cmocka_unit_test(test_ends),
                                       cmocka_unit_test(test_crashes),
                                       cmocka_unit_test(test_promises)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
