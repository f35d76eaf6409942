/* Commands on their way to the leader, over an etcd that may apply a write without saying so, or much later. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/prng.h"
#include "replication/base/str.h"
#include "replication/core/coordination/forwarded_command.h"

enum { MEMBERS = 3, LATE = 16 };

struct row {
    char value[KV_VALUE_MAX];
    int64_t revision;
};

struct world {
    usec_t now;
    int64_t revision;
    struct row rows[FORWARDED_COMMAND_SLOTS];
    struct write {
        int slot;
        int64_t over;
        char value[KV_VALUE_MAX];
    } late[LATE];
    int n_late;
    struct coord c[MEMBERS];
    struct forwarded_commands e[MEMBERS];
    int runs; /* commands that were run */
    struct forwarded_command_job last;
};

static struct world w;

static void begin(void)
{
    memset(&w, 0, sizeof(w));
    w.now = 100 * USEC_PER_SEC;
    w.revision = 1;
    for (int i = 0; i < MEMBERS; i++) {
        w.c[i].self.boot = (uint64_t)i + 1;
        w.c[i].etcd_id = 1;
        forwarded_commands_init(&w.e[i]);
    }
    w.c[0].leader_until = INT64_MAX;
}

static bool apply(const struct write *x)
{
    struct row *r = &w.rows[x->slot];
    if (r->revision != x->over)
        return false;
    str_copy(r->value, sizeof(r->value), x->value);
    r->revision = ++w.revision;
    return true;
}

static struct kv_answer *show(enum kv_outcome outcome)
{
    static struct kv_answer a;
    static const char *const keys[FORWARDED_COMMAND_SLOTS] = {"command/0", "command/1", "command/2",
                                                              "command/3", "command/4", "command/5",
                                                              "command/6", "command/7"};
    a = (struct kv_answer){.outcome = outcome, .etcd_id = 1, .revision = w.revision};
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS && outcome != KV_UNKNOWN; i++)
        if (w.rows[i].revision)
            a.rows[a.n_rows++] = (struct kv_row){keys[i], w.rows[i].value, w.rows[i].revision};
    return &a;
}

enum luck { WELL, LOST, UNSAID, DELAYED };

/* One transaction of member i, if it has one. */
static bool ask_etcd(int i, enum luck luck)
{
    struct kv_txn t;
    struct write x = {0};
    if (!forwarded_commands_next(&w.e[i], &w.c[i], w.now, &t))
        return false;
    x.slot = t.changes[0].key[strlen("command/")] - '0';
    x.over = t.compares[0].revision;
    str_copy(x.value, sizeof(x.value), t.changes[0].value);
    enum kv_outcome outcome = KV_UNKNOWN;
    if (luck == WELL)
        outcome = apply(&x) ? KV_DONE : KV_REFUSED;
    else if (luck == UNSAID)
        (void)apply(&x);
    else if (luck == DELAYED && w.n_late < LATE)
        w.late[w.n_late++] = x;
    forwarded_commands_learn(&w.e[i], &w.c[i], show(outcome), w.now);
    return true;
}

static void work(int i)
{
    struct forwarded_command_job j;
    while (forwarded_commands_job(&w.e[i], &w.c[i], w.now, &j)) {
        w.runs++;
        w.last = j;
        forwarded_commands_done(&w.e[i], &j, &(struct err){.code = ERR_REFUSED, .text = "not\nnow"},
                                "one\ntwo\n");
    }
}

/* Every member reads, writes and runs its commands. */
static void turn(void)
{
    w.now += 100 * USEC_PER_MS;
    for (int i = 0; i < MEMBERS; i++) {
        forwarded_commands_see(&w.e[i], &w.c[i], show(KV_DONE), w.now);
        (void)ask_etcd(i, WELL);
        work(i);
    }
}

static bool all_free(void)
{
    struct forwarded_command d;
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS; i++)
        if (w.rows[i].revision &&
            (!forwarded_command_read(w.rows[i].value, &d) || d.state != FORWARDED_COMMAND_FREE))
            return false;
    return true;
}

static struct forwarded_command result;
static int get_result(int i, int turns)
{
    int at = -1;
    for (int k = 0; k < turns && at < 0; k++) {
        turn();
        at = forwarded_commands_result(&w.e[i], &w.c[i], w.now, &result);
    }
    return at;
}

static void carried(void **state)
{
    (void)state;
    begin();
    const int a = forwarded_commands_ask(&w.e[1], "drain pg2", w.now),
              b = forwarded_commands_ask(&w.e[1], "x", w.now);
    assert_true(a >= 0 && b >= 0 && a != b);
    assert_int_equal(get_result(1, 5), a);
    assert_int_equal(result.code, ERR_REFUSED);
    assert_string_equal(result.error, "not now");
    assert_string_equal(result.report, "one\ntwo\n");
    assert_int_equal(get_result(1, 5), b);
    assert_string_equal(w.last.what, "x");
    turn();
    turn();
    assert_int_equal(w.runs, 2);
    assert_true(all_free());
    for (int i = 0; i < FORWARDED_COMMAND_ASKS_MAX; i++)
        assert_true(forwarded_commands_ask(&w.e[1], "y", w.now) >= 0);
    assert_int_equal(forwarded_commands_ask(&w.e[1], "y", w.now), -1);
}

/* The leader has taken it and is gone: the next one does not run it again. */
static void leader_lost(void **state)
{
    (void)state;
    begin();
    (void)forwarded_commands_ask(&w.e[1], "switchover", w.now);
    assert_true(ask_etcd(1, WELL));
    forwarded_commands_see(&w.e[0], &w.c[0], show(KV_DONE), w.now);
    assert_true(ask_etcd(0, WELL));
    w.c[0].leader_until = 0;
    w.c[2].leader_until = INT64_MAX;
    assert_int_equal(get_result(1, 5), 0);
    assert_int_equal(result.code, ERR_STATE);
    assert_int_equal(w.runs, 0);
}

static void nobody_decides(void **state)
{
    (void)state;
    begin();
    w.c[0].leader_until = 0;
    (void)forwarded_commands_ask(&w.e[1], "failover", w.now);
    assert_int_equal(get_result(1, 90), -1);
    assert_int_equal(get_result(1, 20), 0);
    assert_int_equal(result.code, ERR_REFUSED);
    w.c[0].leader_until = INT64_MAX;
    turn();
    assert_int_equal(w.runs, 0);
    assert_true(all_free());
}

static void etcd_silent(void **state)
{
    (void)state;
    begin();
    (void)forwarded_commands_ask(&w.e[1], "failover", w.now);
    assert_true(ask_etcd(1, LOST));
    assert_int_equal(
        forwarded_commands_result(&w.e[1], &w.c[1], w.now + 14 * USEC_PER_SEC, &result), -1);
    assert_int_equal(
        forwarded_commands_result(&w.e[1], &w.c[1], w.now + 15 * USEC_PER_SEC, &result), 0);
    assert_int_equal(result.code, ERR_TIMEOUT);
}

/* Whatever etcd does with a write, a command runs once, or, if its asker was told that this is not known, perhaps not. */
static void once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct prng p;
        prng_init(&p, seed);
        begin();
        int notified = 0, asked = 0, unknown = 0, undone = 0;
        for (int k = 0; k < 400; k++) {
            w.now += 60 * USEC_PER_MS;
            for (int i = 0; i < MEMBERS; i++) {
                if (prng_below(&p, 3) == 0)
                    forwarded_commands_see(&w.e[i], &w.c[i], show(KV_DONE), w.now);
                (void)ask_etcd(i, k > 300 ? WELL : (enum luck)prng_below(&p, 4));
                work(i);
                while (forwarded_commands_result(&w.e[i], &w.c[i], w.now, &result) >= 0) {
                    notified++;
                    undone += strcmp(result.error, "not now") != 0 && result.code == ERR_REFUSED;
                    unknown += result.code != ERR_REFUSED;
                }
            }
            if (k < 250 && prng_below(&p, 8) == 0)
                asked += forwarded_commands_ask(&w.e[1 + prng_below(&p, 2)], "z", w.now) >= 0;
            if (w.n_late && prng_below(&p, 4) == 0)
                (void)apply(&w.late[--w.n_late]);
        }
        assert_int_equal(notified, asked);
        if (w.runs > asked - undone || w.runs < asked - undone - unknown)
            fail_msg("seed %d: asked %d, runs %d, undone %d, unknown %d", (int)seed, asked, w.runs,
                     undone, unknown);
        assert_true(all_free());
    }
}

static void text(void **state)
{
    (void)state;
    struct forwarded_command d = {.state = FORWARDED_COMMAND_ANSWERED,
                                  .asker = UINT64_MAX,
                                  .number = 3,
                                  .taker = 4,
                                  .code = ERR_TIMEOUT,
                                  .what = "switchover to pg2",
                                  .error = "too late",
                                  .report = "a b\nreport 2\n"},
                             r;
    char buf[KV_VALUE_MAX];
    struct strbuf b;
    strbuf_init(&b, buf, sizeof(buf));
    forwarded_command_write(&d, &b);
    assert_true(forwarded_command_read(buf, &r));
    assert_memory_equal(&d, &r, sizeof(d));
    assert_false(forwarded_command_read("command some\nreport 1\n", &r));
    assert_false(forwarded_command_read("command free\nmore 1\nreport 1\n", &r));
    assert_false(forwarded_command_read("", &r));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(carried),        cmocka_unit_test(leader_lost),
        cmocka_unit_test(nobody_decides), cmocka_unit_test(etcd_silent),
        cmocka_unit_test(once),           cmocka_unit_test(text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
