/* Where each batch of a transaction runs. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/route/txnode.h"
#include "proxy/core/session/batch.h"
#include "replication/base/prng.h"

enum { ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK };

/* Transactions. */
#define ORDINARY      .lending = LENDS_GATED, .repeatable = true
#define REPLICA_READS .lending = LENDS_FRESH, .repeatable = true
#define READ_ONLY     REPLICA_READS, .read_only = true
#define SNAPSHOT      .read_only = true, .lasting = true, .repeatable = true
#define QUERIED       .progress = TXN_QUERIED
#define PRIMARY_UP    .has_primary = true
/* Batches. */
#define ONE(class) .first = (class), .each = (class)
#define READ       ONE(CLASS_READ), .lendable = true
#define REPORT     READ, .expensive = true
#define NOW        REPORT, .facts = FACT_TELLS_TIME

static const struct {
    const char *name;
    struct txnode_in in;
    enum txnode verdict;
} rows[] = {
    {"a cheap read", {TXN_PRIMARY, ORDINARY, READ}, TXNODE_PRIMARY},
    {"an expensive read", {TXN_PRIMARY, ORDINARY, REPORT}, TXNODE_GATE},
    {"an expensive first read", {TXN_DEFERRED, ORDINARY, REPORT}, TXNODE_GATE},
    {"REPEATABLE READ", {TXN_PRIMARY, ORDINARY, REPORT, .lasting = true}, TXNODE_GATE},
    {"after a write", {TXN_PRIMARY, REPORT}, TXNODE_PRIMARY},
    {"beside a local setting", {TXN_PRIMARY, ORDINARY, REPORT, .sets = true}, TXNODE_PRIMARY},
    {"after a local setting", {TXN_PRIMARY, ORDINARY, REPORT, .local = true}, TXNODE_GATE},
    {"a local search_path may matter",
     {TXN_PRIMARY, ORDINARY, REPORT, .local = true, .facts = FACT_BY_PATH},
     TXNODE_PRIMARY},

    {"READ ONLY lends each read", {TXN_PARKED, READ_ONLY, READ}, TXNODE_LEND},
    {"now() is the primary's", {TXN_PARKED, READ_ONLY, QUERIED, NOW}, TXNODE_PRIMARY},
    {"the primary is away", {TXN_PARKED, READ_ONLY, READ, .parked_unusable = true}, TXNODE_RESTART},
    {"now() waits for it", {TXN_PARKED, READ_ONLY, NOW, .parked_unusable = true}, TXNODE_PRIMARY},
    {"a read with a hint",
     {TXN_PARKED, READ_ONLY, ONE(CLASS_UNKNOWN), .lendable = true},
     TXNODE_LEND},
    {"the same without a hint",
     {TXN_PARKED, READ_ONLY, ONE(CLASS_UNKNOWN), .lendable = true, .facts = BATCH_DOUBTFUL},
     TXNODE_PRIMARY},
    {"random()", {TXN_PARKED, READ_ONLY, READ, .facts = BATCH_PREFERS_PRIMARY}, TXNODE_PRIMARY},

    {"a first read", {TXN_DEFERRED, REPLICA_READS, PRIMARY_UP, READ}, TXNODE_LEND},
    {"a first write", {TXN_DEFERRED, REPLICA_READS, ONE(CLASS_WRITE)}, TXNODE_PRIMARY},
    {"a late now() that was accepted", {TXN_DEFERRED, REPLICA_READS, QUERIED, NOW}, TXNODE_PRIMARY},
    {"random() first",
     {TXN_DEFERRED, READ_ONLY, PRIMARY_UP, READ, .facts = BATCH_PREFERS_PRIMARY},
     TXNODE_PRIMARY},
    {"random() later",
     {TXN_DEFERRED, READ_ONLY, PRIMARY_UP, QUERIED, READ, .facts = BATCH_PREFERS_PRIMARY},
     TXNODE_LEND},
    {"COMMIT after lent reads",
     {TXN_DEFERRED, READ_ONLY, PRIMARY_UP, ONE(CLASS_TX_COMMIT)},
     TXNODE_REPLICA},
    {"COMMIT AND CHAIN",
     {TXN_DEFERRED, READ_ONLY, ONE(CLASS_TX_COMMIT), .facts = BATCH_CHAINS},
     TXNODE_PRIMARY},
    {"a cursor", {TXN_DEFERRED, READ_ONLY, PRIMARY_UP, ONE(CLASS_READ)}, TXNODE_PRIMARY},
    {"a cursor without a primary", {TXN_DEFERRED, READ_ONLY, ONE(CLASS_READ)}, TXNODE_REPLICA},
    {"pg_locks without a primary",
     {TXN_DEFERRED, READ_ONLY, ONE(CLASS_UNKNOWN), .facts = FACT_NODAL},
     TXNODE_PRIMARY},
    {"a read without now()", {TXN_DEFERRED, TXN_TIME_LOST, READ_ONLY, READ}, TXNODE_LEND},
    {"a lost now()", {TXN_PRIMARY, TXN_TIME_LOST, READ_ONLY, NOW}, TXNODE_REFUSE},
    {"the same after an error",
     {TXN_PRIMARY, TXN_TIME_LOST, READ_ONLY, NOW, .failed = true},
     TXNODE_PRIMARY},
    {"a linked read", {TXN_PRIMARY, READ_ONLY, READ, .linked = true}, TXNODE_STAY},
    {"a linked lost now()",
     {TXN_PRIMARY, TXN_TIME_LOST, READ_ONLY, NOW, .linked = true},
     TXNODE_REFUSE},
    {"route = replica", {TXN_DEFERRED, .confined = true, ONE(CLASS_WRITE)}, TXNODE_REPLICA},

    {"a snapshot begins", {TXN_DEFERRED, SNAPSHOT, READ}, TXNODE_REPLICA},
    {"it avoids replicas", {TXN_DEFERRED, SNAPSHOT, READ, .avoids_replica = true}, TXNODE_PRIMARY},
    {"it may need the primary",
     {TXN_DEFERRED, SNAPSHOT, READ, .may_need_primary = true},
     TXNODE_PRIMARY},
    {"the same after its BEGIN",
     {TXN_REPLICA, SNAPSHOT, READ, .may_need_primary = true, .takes_snapshot = true},
     TXNODE_RESTART},
    {"the same too late",
     {TXN_REPLICA, SNAPSHOT, QUERIED, READ, .may_need_primary = true, .takes_snapshot = true},
     TXNODE_STAY},
    {"it goes on", {TXN_REPLICA, SNAPSHOT, QUERIED, NOW}, TXNODE_STAY},
    {"a savepoint in it",
     {TXN_REPLICA, SNAPSHOT, QUERIED, PRIMARY_UP, ONE(CLASS_TX_SAVEPOINT)},
     TXNODE_STAY},
    {"LISTEN before it",
     {TXN_REPLICA, SNAPSHOT, ONE(CLASS_SESSION), .touches = TOUCH_LISTEN},
     TXNODE_PRIMARY},
    {"LISTEN in it",
     {TXN_REPLICA, SNAPSHOT, QUERIED, ONE(CLASS_SESSION), .touches = TOUCH_LISTEN},
     TXNODE_REFUSE},
    {"LISTEN after an error",
     {TXN_REPLICA, SNAPSHOT, QUERIED, ONE(CLASS_SESSION), .touches = TOUCH_LISTEN, .failed = true},
     TXNODE_STAY},
    {"COMMIT; INSERT",
     {TXN_REPLICA, SNAPSHOT, QUERIED, .first = CLASS_TX_COMMIT,
      .each = CLASS_TX_COMMIT | CLASS_WRITE},
     TXNODE_PRIMARY},
    {"SELECT; COMMIT; INSERT",
     {TXN_REPLICA, SNAPSHOT, QUERIED, .first = CLASS_READ,
      .each = CLASS_READ | CLASS_TX_COMMIT | CLASS_WRITE},
     TXNODE_REFUSE},
};

static void test_rows(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (txnode_decide(&rows[i].in) != rows[i].verdict)
            fail_msg("%s: %d", rows[i].name, (int)txnode_decide(&rows[i].in));
}

static void test_fits(void **state)
{
    (void)state;
    /* The verdicts for a transaction that cannot leave its replica, by enum txnode_wait. */
    static const enum txnode verdicts[][2] = {[FIT_SERVES] = {TXNODE_STAY, TXNODE_STAY},
                                              [FIT_BEHIND] = {TXNODE_WAIT, TXNODE_REFUSE},
                                              [FIT_LAGS] = {TXNODE_STAY, TXNODE_STAY},
                                              [FIT_UNWANTED] = {TXNODE_STAY, TXNODE_STAY},
                                              [FIT_NOT_PRIMARY] = {TXNODE_REFUSE, TXNODE_REFUSE},
                                              [FIT_PENDING] = {TXNODE_WAIT, TXNODE_REFUSE}};
    struct txnode_in in = {TXN_REPLICA, QUERIED, READ, .read_only = true};
    for (in.fit = FIT_SERVES; in.fit <= FIT_PENDING; in.fit++) {
        for (in.wait = TXNODE_MAY_WAIT; in.wait <= TXNODE_WAITED; in.wait++) {
            const enum txnode stays = verdicts[in.fit][in.wait];
            const bool unfit = in.fit != FIT_SERVES && in.fit != FIT_PENDING;
            in.repeatable = false;
            assert_int_equal(txnode_decide(&in), stays);
            in.repeatable = true;
            assert_int_equal(txnode_decide(&in), unfit ? TXNODE_RESTART : stays);
        }
    }
}

/* Returns each bit of the mask with a chance of one in four. */
static unsigned some_of(struct prng *r, unsigned mask)
{
    const uint64_t bits = prng_next(r);
    return (unsigned)(bits & bits >> 32) & mask;
}

static struct txnode_in random_input(struct prng *r)
{
    struct txnode_in in = {0};
    bool *const flags[] = {&in.read_only,     &in.failed,   &in.lasting,     &in.repeatable,
                           &in.confined,      &in.local,    &in.has_primary, &in.avoids_replica,
                           &in.sets,          &in.lendable, &in.expensive,   &in.may_need_primary,
                           &in.takes_snapshot};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        *flags[i] = prng_below(r, 2);
    in.place = (enum txn_place)(TXN_OPENING + prng_below(r, TXN_PLACE_NR - TXN_OPENING));
    in.progress = (enum txn_progress)prng_below(r, TXN_TIME_LOST + 1);
    in.lending = (enum txn_lending)prng_below(r, LENDS_FRESH + 1);
    in.fit = (enum route_fit)prng_below(r, FIT_PENDING + 1);
    in.wait = (enum txnode_wait)prng_below(r, TXNODE_WAITED + 1);
    in.first = prng_below(r, 2) ? CLASS_READ : 1U << prng_below(r, 8);
    in.each = in.first | (some_of(r, 1) ? 1U << prng_below(r, 8) : 0);
    in.changes = some_of(r, TOUCH_SETTINGS);
    in.touches = in.changes | some_of(r, TOUCH_LOCAL | TOUCH_LISTEN);
    in.facts = some_of(r, FACT_NODAL | FACT_TELLS_TIME | FACT_BY_PATH | BATCH_CHAINS |
                              BATCH_DOUBTFUL | BATCH_PREFERS_PRIMARY);
    return in;
}

static bool is_on_primary(const struct txnode_in *in)
{
    return in->place == TXN_PRIMARY || in->place == TXN_PARKED;
}

static void check_loan(const struct txnode_in *in, enum txnode verdict)
{
    assert_int_equal(in->lending, verdict == TXNODE_GATE ? LENDS_GATED : LENDS_FRESH);
    assert_true(in->lendable && in->place != TXN_REPLICA);
    assert_false(in->each & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN));
    assert_false((in->each & CLASS_UNKNOWN) && (in->facts & BATCH_DOUBTFUL));
    assert_false(in->changes || (in->facts & FACT_TELLS_TIME));
    assert_false(in->local && (in->facts & FACT_BY_PATH));
    /* The backend on the primary must give the error, and must have each local setting. */
    if (is_on_primary(in) || verdict == TXNODE_GATE)
        assert_false(in->failed || in->sets);
    if (verdict == TXNODE_GATE)
        assert_true(in->expensive && in->each == CLASS_READ);
}

static void check_replica(const struct txnode_in *in, enum txnode verdict)
{
    if (verdict == TXNODE_WAIT)
        assert_int_equal(in->wait, TXNODE_MAY_WAIT);
    if (verdict != TXNODE_PRIMARY && verdict != TXNODE_RESTART)
        return;
    /* A transaction that leaves its replica loses no snapshot, no state and no now(). */
    assert_false(in->confined);
    if (in->first & ENDS)
        return;
    assert_true(in->repeatable);
    assert_false(in->lasting && in->progress >= TXN_SNAPSHOT);
    assert_false(in->read_only && in->progress >= TXN_QUERIED && (in->facts & FACT_TELLS_TIME) &&
                 in->first != CLASS_WRITE);
}

static void test_properties(void **state)
{
    (void)state;
    unsigned counts[TXNODE_REFUSE + 1] = {0};
    struct prng r;
    prng_init(&r, 1);
    for (int i = 0; i < 500000; i++) {
        const struct txnode_in in = random_input(&r);
        const enum txnode verdict = txnode_decide(&in);
        counts[verdict]++;
        struct txnode_in fresh = in;
        fresh.fit = FIT_SERVES;
        if (in.takes_snapshot && !txnode_needs_fit(&in))
            assert_int_equal(txnode_decide(&fresh), verdict);
        if (verdict == TXNODE_LEND || verdict == TXNODE_GATE)
            check_loan(&in, verdict);
        else if (in.place == TXN_REPLICA)
            check_replica(&in, verdict);
        else if (verdict == TXNODE_REFUSE)
            assert_true(in.read_only && in.progress == TXN_TIME_LOST &&
                        (in.facts & FACT_TELLS_TIME));
        else if (verdict == TXNODE_REPLICA)
            assert_true(!is_on_primary(&in) &&
                        (in.confined || in.read_only || !(in.each & ~(unsigned)ENDS)));
        else
            assert_int_equal(verdict, TXNODE_PRIMARY);
        if (is_on_primary(&in) && txnode_can_restart(&in))
            assert_true(in.read_only && in.repeatable && in.lending == LENDS_FRESH);
    }
    for (enum txnode verdict = TXNODE_PRIMARY; verdict <= TXNODE_REFUSE; verdict++)
        assert_true(counts[verdict] > 100);
}

static void test_places(void **state)
{
    (void)state;
    static const struct {
        const char *name, *leads_to;
        bool owes_begin;
    } places[TXN_PLACE_NR] = {
        [TXN_NONE] = {"none", "opening deferred primary replica", false},
        [TXN_OPENING] = {"opening", "deferred primary replica", false},
        [TXN_DEFERRED] = {"deferred", "starting primary replica", true},
        [TXN_STARTING] = {"starting", "deferred primary", true},
        [TXN_PRIMARY] = {"primary", "deferred parked", false},
        [TXN_PARKED] = {"parked", "deferred primary", true},
        [TXN_REPLICA] = {"replica", "deferred", false},
    };
    for (enum txn_place from = TXN_NONE; from < TXN_PLACE_NR; from++) {
        assert_string_equal(txn_place_name(from), places[from].name);
        assert_int_equal(txn_place_owes_begin(from), places[from].owes_begin);
        for (enum txn_place to = TXN_NONE; to < TXN_PLACE_NR; to++)
            if (txn_place_leads_to(from, to) !=
                (to == from || to == TXN_NONE || strstr(places[from].leads_to, places[to].name)))
                fail_msg("%s to %s", places[from].name, places[to].name);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows),
        cmocka_unit_test(test_fits),
        cmocka_unit_test(test_properties),
        cmocka_unit_test(test_places),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
