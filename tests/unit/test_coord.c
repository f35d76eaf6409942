/* Several members and an etcd that either works or is silent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "replication/base/str.h"
#include "replication/core/coordination/coord.h"
#include "replication/core/coordination/coord_forget.h"
#include "replication/core/coordination/coord_text.h"
#include "replication/core/coordination/quorum_lease.h"

#define SEC USEC_PER_SEC
#define MS  USEC_PER_MS

enum { ROWS = 12, MEMBERS = 3 };

struct world {
    usec_t now;
    uint64_t etcd_id;
    int64_t revision;
    struct {
        char key[KV_KEY_MAX], value[KV_VALUE_MAX];
        int64_t revision;
    } rows[ROWS];
    int n_rows;
    /* The members that run 0.6.0. */
    unsigned not_upgraded;
    struct coord c[MEMBERS];
    /* The application_name of each member's session on the primary. */
    char messages[MEMBERS][FAILSAFE_MESSAGE_MAX];
};

static int find(const struct world *w, const char *key)
{
    for (int i = 0; i < w->n_rows; i++)
        if (strcmp(w->rows[i].key, key) == 0)
            return i;
    return -1;
}

static bool holds(const struct world *w, const struct kv_txn *t)
{
    for (int i = 0; i < t->n_compares; i++) {
        const int r = find(w, t->compares[i].key);
        if ((r < 0 ? 0 : w->rows[r].revision) != t->compares[i].revision)
            return false;
    }
    return true;
}

static void apply(struct world *w, const struct kv_txn *t)
{
    w->revision++;
    for (int i = 0; i < t->n_changes; i++) {
        int r = find(w, t->changes[i].key);
        if (!t->changes[i].value) {
            assert_true(r >= 0);
            w->rows[r] = w->rows[--w->n_rows];
            continue;
        }
        if (r < 0)
            r = w->n_rows++;
        assert_true(r < ROWS);
        str_copy(w->rows[r].key, sizeof(w->rows[r].key), t->changes[i].key);
        str_copy(w->rows[r].value, sizeof(w->rows[r].value), t->changes[i].value);
        w->rows[r].revision = w->revision;
    }
}

static struct kv_answer *answer(struct world *w, enum kv_outcome outcome)
{
    static struct kv_answer a;
    a = (struct kv_answer){.outcome = outcome, .etcd_id = w->etcd_id, .revision = w->revision};
    for (int i = 0; i < w->n_rows; i++)
        a.rows[a.n_rows++] = (struct kv_row){w->rows[i].key, w->rows[i].value, w->rows[i].revision};
    return &a;
}

/* Makes what the transaction has written look as if 0.6.0 had written it. */
static void cut_new_note(struct world *w, const struct kv_txn *t)
{
    static const char note[] = "note.defaults_to_quorum 1\n";
    for (int i = 0; i < t->n_changes; i++) {
        const int r = find(w, t->changes[i].key);
        char *at = r < 0 ? NULL : strstr(w->rows[r].value, note);
        if (at)
            memmove(at, at + strlen(note), strlen(at) - strlen(note) + 1);
    }
}

/* Carries out the next request of member i, if it has one. */
static bool ask(struct world *w, int i)
{
    struct kv_txn t;
    if (!coord_next(&w->c[i], w->now, 12345 + 2 * (uint64_t)w->revision, &t))
        return false;
    const bool good = holds(w, &t);
    if (good && t.n_changes)
        apply(w, &t);
    if (w->not_upgraded >> i & 1)
        cut_new_note(w, &t);
    coord_learn(&w->c[i], answer(w, good ? KV_DONE : KV_REFUSED), w->now);
    coord_follow(&w->c[i]);
    if (w->c[i].failsafe.unsaved)
        failsafe_saved(&w->c[i]);
    return true;
}

static void settle(struct world *w, int i)
{
    for (int n = 0; ask(w, i); n++)
        assert_true(n < 20);
}

static void pass(struct world *w, usec_t time, unsigned members)
{
    for (const usec_t end = w->now + time; w->now < end; w->now += 100 * MS)
        for (int i = 0; i < MEMBERS; i++)
            if (members >> i & 1)
                settle(w, i);
}

static struct world *make(bool counted)
{
    static struct world w;
    memset(&w, 0, sizeof(w));
    w.now = 100 * SEC;
    w.etcd_id = 9;
    w.revision = 1;
    struct coord_policy p;
    coord_policy_default(&p);
    p.counted = counted;
    for (int i = 0; i < MEMBERS; i++) {
        struct coord_self self = {.boot = (uint64_t)i + 1};
        snprintf(self.name, sizeof(self.name), "t%d", i + 1);
        snprintf(self.address, sizeof(self.address), "10.0.0.%d:6432", i + 1);
        coord_init(&w.c[i], &self, &p);
    }
    return &w;
}

static struct coord_state pending(const char *primary)
{
    struct coord_state s = {.holding = !*primary};
    str_copy(s.primary, sizeof(s.primary), primary);
    str_copy(s.record, sizeof(s.record), "the record\nof the decider\n");
    return s;
}

static void record(struct world *w, int i, const char *primary)
{
    const struct coord_state s = pending(primary);
    assert_false(coord_record(&w->c[i], &s, w->now));
    settle(w, i);
    assert_true(coord_record(&w->c[i], &s, w->now));
}

static void test_leader_lease(void **state)
{
    (void)state;
    struct world *w = make(false);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_LOST);
    settle(w, 0);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_HELD);
    settle(w, 1);
    assert_int_equal(coord_authority(&w->c[1], w->now), AUTHORITY_LOST);
    record(w, 0, "pg1");
    pass(w, 10 * SEC, 7);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_HELD);
    assert_string_equal(w->c[2].state.primary, "pg1");
    assert_string_equal(w->c[2].state.record, "the record\nof the decider\n");
    assert_int_equal(w->c[2].state.generation, 1);
    assert_int_equal(w->c[2].n_members, 2);

    /* Silent, it loses the leader lease before anybody else has it. */
    usec_t lost = 0, taken = 0;
    while (!taken) {
        pass(w, 100 * MS, 6);
        if (!lost && coord_authority(&w->c[0], w->now) == AUTHORITY_LOST)
            lost = w->now;
        for (int i = 1; i < MEMBERS; i++)
            if (coord_authority(&w->c[i], w->now) == AUTHORITY_HELD)
                taken = w->now;
    }
    assert_true(lost && lost < taken);
    const int next = coord_authority(&w->c[1], w->now) == AUTHORITY_HELD ? 1 : 2;
    assert_int_equal(w->c[next].term, 2);
    settle(w, 0);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_LOST);
    const struct coord_state s = pending("pg2");
    assert_false(coord_record(&w->c[0], &s, w->now));
    settle(w, 0);
    assert_string_equal(w->c[0].state.primary, "pg1");
}

static void test_lapsed(void **state)
{
    (void)state;
    struct world *w = make(false);
    settle(w, 0);
    w->now += 4 * SEC; /* it stood still, and nobody took the leader lease */
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_LOST);
    settle(w, 0);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_HELD);
    assert_int_equal(w->c[0].term, 2);
}

/* A transaction on the old primary keeps the leader from following its own state. */
static void test_leader_drains(void **state)
{
    (void)state;
    struct world *w = make(false);
    struct coord *leader = &w->c[0];
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 7);
    const int64_t followed = leader->followed;
    record(w, 0, "");
    const usec_t write_lease = coord_write_lease(leader);
    for (int i = 0; i < 100; i++) {
        leader->followed = followed;
        (void)ask(w, 0);
        coord_watch_fired(&w->c[1]);
        pass(w, 100 * MS, 6);
        assert_int_equal(coord_term_held(leader, w->now), 1);
    }
    assert_int_equal(coord_write_lease(leader), write_lease);
}

/* A leader's pending write is dropped when it loses the leader lease. */
static void test_old_pending_write(void **state)
{
    (void)state;
    struct world *w = make(false);
    const struct coord_state s = pending("pg1");
    settle(w, 0);
    assert_false(coord_record(&w->c[0], &s, w->now));
    for (int i = 0; i < 5; i++) { /* it is cut off from etcd, and another member leads */
        w->now += SEC;
        settle(w, 1);
    }
    assert_int_equal(coord_authority(&w->c[1], w->now), AUTHORITY_HELD);
    record(w, 1, "pg2");
    settle(w, 0);
    pass(w, 5 * SEC, 1);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_HELD);
    assert_string_equal(w->c[0].state.primary, "pg2");
}

static void test_write_lease_and_barrier(void **state)
{
    (void)state;
    struct world *w = make(false);
    const char *who = NULL;
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 7);
    for (int i = 0; i < MEMBERS; i++)
        assert_true(coord_write_lease(&w->c[i]) > w->now + 3 * SEC);

    /* The state has changed: no write lease without following it. */
    record(w, 0, "");
    const usec_t had = coord_write_lease(&w->c[1]);
    struct kv_txn t;
    w->now += SEC;
    assert_true(coord_next(&w->c[1], w->now, 1, &t));
    assert_false(holds(w, &t));
    coord_learn(&w->c[1], answer(w, KV_REFUSED), w->now);
    assert_int_equal(coord_write_lease(&w->c[1]), had);
    assert_false(coord_next(&w->c[1], w->now, 1, &t));
    coord_follow(&w->c[1]);
    settle(w, 1);
    assert_true(coord_write_lease(&w->c[1]) > had);

    assert_false(coord_barrier(&w->c[0], 2, w->now, &who));
    assert_non_null(who);
    coord_drained(&w->c[1], 2);
    settle(w, 1);
    pass(w, SEC, 1);
    assert_false(coord_barrier(&w->c[0], 2, w->now, &who));
    assert_string_equal(who, "t3");
    /* It is dead: when its last write lease has run out nobody waits for it. */
    const usec_t until = coord_write_lease(&w->c[2]);
    while (!coord_barrier(&w->c[0], 2, w->now, &who))
        pass(w, 100 * MS, 3);
    assert_true(w->now > until);
    assert_true(w->now < until + 2 * SEC);
    assert_false(coord_barrier(&w->c[0], 3, w->now, &who)); /* not recorded yet */
}

/* Its last renewal was not seen before its key was deleted. */
static void vanish(usec_t not_reading)
{
    struct world *w = make(false);
    w->c[1].policy.decides = false;
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 3);
    pass(w, not_reading, 2); /* only the second one renews */
    const usec_t until = coord_write_lease(&w->c[1]);
    char key[KV_KEY_MAX];
    snprintf(key, sizeof(key), "member/t2.2");
    assert_true(find(w, key) >= 0);
    w->rows[find(w, key)] = w->rows[w->n_rows - 1];
    w->n_rows--;
    w->revision++;
    pass(w, 100 * MS, 1);
    record(w, 0, "");
    while (!coord_barrier(&w->c[0], 2, w->now, NULL))
        pass(w, 100 * MS, 1);
    assert_true(w->now > until);
}

static void test_vanished(void **state)
{
    (void)state;
    vanish(900 * MS);
    vanish(7 * SEC);
    vanish(70 * SEC);
}

/* No member has written during the outage, so none can have a lease that the leader does not know. */
static void test_barrier_after_an_election(void **state)
{
    (void)state;
    struct world *w = make(false);
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 3);
    w->c[1].policy.decides = false;
    w->now += 3 * SEC;
    settle(w, 1);
    settle(w, 0);
    record(w, 0, "");
    coord_drained(&w->c[1], 2);
    pass(w, SEC, 3);
    assert_true(coord_barrier(&w->c[0], 2, w->now, NULL));
}

static void test_counted(void **state)
{
    (void)state;
    struct world *w = make(true);
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 7);
    assert_int_equal(coord_write_lease(&w->c[2]), USEC_NEVER);
    record(w, 0, "");
    const usec_t at = w->now;
    coord_drained(&w->c[1], 2);
    while (!coord_barrier(&w->c[0], 2, w->now, NULL))
        pass(w, 100 * MS, 3);
    assert_true(w->now - at < 2 * SEC);
}

/* t2 starts, reads the state, and loses etcd. The leader would not wait for its lease. */
static void test_unknown_member_has_no_lease(void **state)
{
    (void)state;
    struct world *w = make(true);
    settle(w, 0);
    record(w, 0, "pg1");
    assert_true(ask(w, 1));
    assert_string_equal(w->c[1].state.primary, "pg1");
    assert_int_equal(coord_write_lease(&w->c[1]), 0);
    settle(w, 1);
    assert_int_equal(coord_write_lease(&w->c[1]), USEC_NEVER);
}

/* t3 loses etcd but runs on. t2 starts only after the key of t3 was deleted. */
static void test_forgotten_member_is_awaited(void **state)
{
    (void)state;
    struct world *w = make(true);
    w->c[0].timeline = w->c[1].timeline = 3;
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 5);
    pass(w, 70 * SEC, 1);
    assert_int_equal(w->c[0].n_members, 0);
    coord_drained(&w->c[0], 1);
    pass(w, 2 * SEC, 3);
    assert_true(quorum_lease_may_be_held(&w->c[1], 3, w->now));
    assert_false(quorum_lease_may_be_held(&w->c[1], 4, w->now));
}

/* Written or not, nobody knows: it is found out by its mark. */
static void test_unknown(void **state)
{
    (void)state;
    struct world *w = make(false);
    struct kv_txn t;
    settle(w, 0);
    const struct coord_state s = pending("pg1");
    for (int written = 0; written < 2; written++) {
        assert_false(coord_record(&w->c[0], &s, w->now));
        assert_true(coord_next(&w->c[0], w->now, 77, &t));
        if (written)
            apply(w, &t);
        const struct kv_answer none = {.outcome = KV_UNKNOWN};
        coord_learn(&w->c[0], &none, w->now);
        assert_false(coord_record(&w->c[0], &s, w->now));
        assert_false(ask(w, 0)); /* not at once */
        w->now += 100 * MS;
    }
    const uint64_t generation = w->c[0].state.generation;
    settle(w, 0);
    assert_true(coord_record(&w->c[0], &s, w->now));
    assert_int_equal(w->c[0].state.generation, generation + 1);
}

/* The first write succeeds, but its answer is lost. The second was proposed without knowing that, and would skip the barrier. */
static void test_write_on_old_state(void **state)
{
    (void)state;
    struct world *w = make(false);
    struct kv_txn t;
    settle(w, 0);
    const struct coord_state one = pending("pg1"), two = pending("pg2");
    assert_false(coord_record(&w->c[0], &one, w->now));
    assert_true(coord_next(&w->c[0], w->now, 77, &t));
    apply(w, &t);
    const struct kv_answer none = {.outcome = KV_UNKNOWN};
    coord_learn(&w->c[0], &none, w->now);
    assert_false(coord_record(&w->c[0], &two, w->now));
    pass(w, SEC, 1);
    assert_string_equal(w->c[0].state.primary, "pg1");
    record(w, 0, "pg2"); /* it knows what it does */
}

/* A step of the leader costs a follower one read, which is delayed only briefly. */
static void test_watch(void **state)
{
    (void)state;
    struct world *w = make(false);
    struct coord *c = &w->c[1];
    settle(w, 0);
    settle(w, 1);
    assert_int_equal(coord_read_at(c), USEC_NEVER);
    record(w, 0, "pg1");
    coord_watch_fired(c);
    assert_false(ask(w, 1));
    assert_in_range(coord_read_at(c), w->now + 1, w->now + 10 * MS);
    w->now = coord_read_at(c);
    assert_true(ask(w, 1));
    assert_string_equal(c->state.primary, "pg1");
    assert_false(ask(w, 1));
}

static void test_taken_again(void **state)
{
    (void)state;
    struct world *w = make(false);
    settle(w, 0);
    assert_int_equal(coord_term_held(&w->c[0], w->now), 1);
    w->now += 4 * SEC;
    assert_int_equal(coord_term_held(&w->c[0], w->now), 0);
    settle(w, 0);
    assert_int_equal(coord_term_held(&w->c[0], w->now), 2);
}

/* The member may not take its ended lease again, and renews only its own key. */
static void test_renewal_after_the_lease(void **state)
{
    (void)state;
    struct world *w = make(false);
    settle(w, 0);
    w->now += 3 * SEC;
    coord_set_claim(&w->c[0], COORD_CLAIM_PENDING, "");
    settle(w, 0);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_LOST);
}

static void test_leave(void **state)
{
    (void)state;
    struct world *w = make(false);
    settle(w, 0);
    record(w, 0, "pg1");
    /* The leases from before the start of the next leader end. */
    pass(w, 6 * SEC, 7);
    coord_leave(&w->c[0]);
    settle(w, 0);
    assert_true(w->c[0].left);
    assert_int_equal(coord_write_lease(&w->c[0]), 0);
    coord_watch_fired(&w->c[1]);
    w->now += 50 * MS;
    settle(w, 1);
    assert_int_equal(coord_authority(&w->c[1], w->now), AUTHORITY_HELD);
    assert_int_equal(w->c[1].term, 2);
    record(w, 1, "");
    coord_drained(&w->c[2], 2);
    settle(w, 2);
    pass(w, 600 * MS, 2);
    assert_true(coord_barrier(&w->c[1], 2, w->now, NULL));
    pass(w, 70 * SEC, 6);
    assert_int_equal(w->c[1].n_members, 1); /* its key is forgotten */
}

/* Its revisions may be as high as they were: etcd can bump them, and others write there too. */
static void test_restored(void **state)
{
    (void)state;
    struct world *w = make(false);
    settle(w, 0);
    record(w, 0, "pg1");
    const struct coord_mark has = w->c[0].newest;
    w->c[1].newest = (struct coord_mark){has.generation, has.revision + 1};
    w->c[2].newest = (struct coord_mark){has.generation + 2, 1};
    pass(w, 10 * SEC, 6);
    for (int i = 1; i <= 2; i++) {
        assert_int_equal(w->c[i].trouble, COORD_BEHIND);
        assert_string_equal(w->c[i].state.primary, "");
        assert_int_equal(coord_write_lease(&w->c[i]), 0);
        assert_int_equal(coord_authority(&w->c[i], w->now), AUTHORITY_LOST);
    }

    w = make(false);
    w->c[0].newest = w->c[1].newest = (struct coord_mark){7, 5000};
    settle(w, 0);
    record(w, 0, "pg2");
    settle(w, 1);
    assert_int_equal(w->c[1].state.generation, 8);
    assert_true(coord_write_lease(&w->c[1]) > w->now);
}

static void test_trouble(void **state)
{
    (void)state;
    struct world *w = make(false);
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, SEC, 1);
    w->revision -= 2; /* a backup came back */
    w->now += SEC;
    settle(w, 0);
    assert_int_equal(w->c[0].trouble, COORD_OTHER_ETCD);
    assert_int_equal(coord_authority(&w->c[0], w->now), AUTHORITY_LOST);
    assert_int_equal(coord_write_lease(&w->c[0]), 0);
    pass(w, 5 * SEC, 1);
    assert_int_equal(w->c[0].trouble, COORD_OTHER_ETCD);

    settle(w, 1);
    str_copy(w->rows[find(w, "state")].value, 100, "tanist-state 2\nsomething new\n");
    w->rows[find(w, "state")].revision = ++w->revision;
    pass(w, 2 * SEC, 2);
    assert_int_equal(w->c[1].trouble, COORD_UNREADABLE);
    assert_int_equal(coord_write_lease(&w->c[1]), 0);
}

static void test_text(void **state)
{
    (void)state;
    char text[KV_VALUE_MAX];
    struct strbuf b;
    static struct coord_state s, r;
    s = pending("a writer");
    s.generation = UINT64_MAX;
    strbuf_init(&b, text, sizeof(text));
    coord_write_state(&s, &b);
    assert_true(coord_read_state(text, &r));
    assert_memory_equal(&s, &r, sizeof(s));
    text[b.n / 3] = '\0';
    assert_false(coord_read_state(text, &r));
    assert_false(coord_read_state("", &r));

    struct coord_leader_lease o = {.name = "t1", .boot = 5, .term = 2, .safe = QUORUM_SHORT}, p;
    strbuf_reset(&b);
    coord_write_leader_lease(&o, &b);
    assert_true(coord_read_leader_lease(text, &p));
    assert_memory_equal(&o, &p, sizeof(o));
    assert_true(coord_read_leader_lease("decider t1\nboot 5\nterm 2\nnote.new 1\n", &p));
    assert_int_equal(p.safe, QUORUM_UNTOLD);

    struct coord_member m = {.name = "t1", .boot = 5, .drained = 3, .answered_at = 40}, n;
    strbuf_reset(&b);
    coord_write_member(&m, 100, &b);
    assert_true(coord_read_member(text, 1000, &n));
    assert_int_equal(n.answered_at, 940);
    assert_string_equal(n.name, "t1");
    assert_false(coord_read_member("member t1\nboot 1\nnew 1\n", 1000, &n));
    assert_false(coord_read_member("member t1\nboot 1", 1000, &n));
}

/* Gives member i a file with these lease rules and one node, pg1. */
static void configure(struct world *w, int i, struct coord_lease_rules rules)
{
    char text[256];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    coord_settings_add_lease(&b, rules);
    coord_settings_add_node(&b, "pg1", "promotable=on", "10.0.0.1:5432");
    w->c[i].policy.counted = rules.quorum_mode;
    w->c[i].policy.lease_ttl = rules.lease_ttl;
    coord_set_settings(&w->c[i], text);
}

static const struct coord_lease_rules ASYNC = {false, 5 * SEC}, QUORUM = {true, 5 * SEC};

static struct world *make_configured(struct coord_lease_rules rules)
{
    struct world *w = make(false);
    for (int i = 0; i < MEMBERS; i++)
        configure(w, i, rules);
    pass(w, SEC, 7);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 7);
    return w;
}

static bool decides(const struct world *w, int i)
{
    return coord_authority(&w->c[i], w->now) == AUTHORITY_HELD;
}

static void test_differing_member_never_decides(void **state)
{
    (void)state;
    struct world *w = make_configured(QUORUM);
    configure(w, 1, ASYNC);
    configure(w, 2, ASYNC);
    pass(w, 2 * SEC, 7);
    assert_true(decides(w, 0));
    coord_leave(&w->c[0]);
    settle(w, 0);
    pass(w, 120 * SEC, 6);
    assert_false(decides(w, 1));
    assert_false(decides(w, 2));
    assert_string_equal(coord_dissenter(&w->c[1], w->now), "t1");
    assert_string_equal(coord_difference(&w->c[1]),
                        "[failover] synchronous is off, the cluster has quorum");
}

static void test_leader_that_differs_hands_over(void **state)
{
    (void)state;
    struct world *w = make_configured(QUORUM);
    configure(w, 0, ASYNC);
    assert_false(decides(w, 0));
    settle(w, 0);
    coord_watch_fired(&w->c[1]);
    pass(w, 200 * MS, 3);
    assert_true(decides(w, 1));
}

static void test_unanimous_change(void **state)
{
    (void)state;
    struct world *w = make_configured(ASYNC);
    for (int i = MEMBERS - 1; i >= 0; i--) {
        assert_non_null(strstr(w->rows[find(w, "settings")].value, "synchronous off"));
        configure(w, i, QUORUM);
        pass(w, 2 * SEC, 7);
    }
    assert_int_equal(decides(w, 0) + decides(w, 1) + decides(w, 2), 1);
    for (int i = 0; i < MEMBERS; i++) {
        assert_null(coord_difference(&w->c[i]));
        assert_int_equal(coord_write_lease(&w->c[i]), USEC_NEVER);
    }
}

/* The leader waits for a silent member by the recorded values. */
static void test_differing_member_keeps_recorded_lease(void **state)
{
    (void)state;
    struct world *w = make_configured(ASYNC);
    configure(w, 1, (struct coord_lease_rules){true, 60 * SEC});
    settle(w, 1);
    assert_int_equal(coord_write_lease(&w->c[1]), w->now + 5 * SEC);
}

#define ASYNC_TEXT  "failover.synchronous off\nnode.pg1 on\n"
#define QUORUM_TEXT "failover.synchronous quorum\nnode.pg1 on\n"

/* Members of 0.6.0 that have a file without `synchronous`. */
static struct world *make_previous_release(void)
{
    struct world *w = make(false);
    w->not_upgraded = (1U << MEMBERS) - 1;
    for (int i = 0; i < MEMBERS; i++)
        coord_set_settings(&w->c[i], ASYNC_TEXT);
    pass(w, SEC, 7);
    record(w, 0, "pg1");
    pass(w, 2 * SEC, 7);
    return w;
}

/* Five seconds in which the `running` members that have a choice follow it, as cluster_agree.c does. Returns the leaders. */
static int choose_for_a_while(struct world *w, unsigned running,
                              const struct coord_settings_choice choices[MEMBERS])
{
    for (const usec_t end = w->now + 5 * SEC; w->now < end; pass(w, 100 * MS, running))
        for (int i = 0; i < MEMBERS; i++) {
            if (!choices[i].quorum)
                continue;
            w->not_upgraded &= ~(1U << i);
            coord_set_settings(&w->c[i], coord_stays_asynchronous(&w->c[i], choices[i])
                                             ? choices[i].asynchronous
                                             : choices[i].quorum);
        }
    return decides(w, 0) + decides(w, 1) + decides(w, 2);
}

static const char *recorded_settings(const struct world *w)
{
    return w->rows[find(w, "settings")].value;
}

static const struct coord_settings_choice UPGRADED = {QUORUM_TEXT, ASYNC_TEXT};

static void test_quorum_mode_begins_after_the_last_upgrade(void **state)
{
    (void)state;
    struct world *w = make_previous_release();
    struct coord_settings_choice choices[MEMBERS] = {0};
    for (int i = 0; i < MEMBERS; i++) {
        assert_string_equal(recorded_settings(w), ASYNC_TEXT);
        struct coord_self self = w->c[i].self;
        const struct coord_policy policy = w->c[i].policy;
        coord_leave(&w->c[i]);
        settle(w, i);
        self.boot += MEMBERS;
        coord_init(&w->c[i], &self, &policy);
        choices[i] = UPGRADED;
        assert_int_equal(choose_for_a_while(w, 7, choices), 1);
        assert_null(coord_difference(&w->c[i]));
    }
    /* The keys of the old processes are still there. */
    assert_string_equal(recorded_settings(w), QUORUM_TEXT);
}

static void test_dissenters_leave_the_cluster_a_leader(void **state)
{
    (void)state;
    static const struct coord_settings_choice other = {QUORUM_TEXT "node.pg2 on\n",
                                                       ASYNC_TEXT "node.pg2 on\n"};
    /* One member is away. */
    struct world *w = make_previous_release();
    coord_leave(&w->c[0]);
    settle(w, 0);
    struct coord_settings_choice choices[MEMBERS] = {{0}, UPGRADED, UPGRADED};
    assert_int_equal(choose_for_a_while(w, 6, choices), 1);
    assert_string_equal(recorded_settings(w), ASYNC_TEXT);

    /* One has another file. */
    w = make_previous_release();
    coord_set_settings(&w->c[0], other.asynchronous);
    assert_int_equal(choose_for_a_while(w, 7, choices), 1);
    choices[0] = other;
    assert_int_equal(choose_for_a_while(w, 7, choices), 1);
    assert_string_equal(recorded_settings(w), ASYNC_TEXT);

    /* All get a new file while one is not upgraded. */
    w = make_previous_release();
    coord_set_settings(&w->c[0], other.asynchronous);
    assert_int_equal(choose_for_a_while(w, 7, (struct coord_settings_choice[]){{0}, other, other}),
                     1);
    assert_string_equal(recorded_settings(w), other.asynchronous);
}

static void test_start_without_etcd_keeps_the_mode(void **state)
{
    (void)state;
    struct coord *c = &make(false)->c[0];
    c->failsafe.record.settings = coord_settings_digest(ASYNC_TEXT);
    assert_true(coord_stays_asynchronous(c, UPGRADED));
    c->failsafe.record.settings = coord_settings_digest(QUORUM_TEXT);
    assert_false(coord_stays_asynchronous(c, UPGRADED));
}

static void test_claim(void **state)
{
    (void)state;
    struct world *w = make(true);
    coord_set_claim(&w->c[0], COORD_CLAIM_PENDING, "");
    pass(w, 5 * SEC, 1);
    assert_false(decides(w, 0));
    coord_set_claim(&w->c[0], COORD_CLAIM_OURS, "");
    settle(w, 0);
    assert_true(decides(w, 0));
    coord_set_claim(&w->c[0], COORD_CLAIM_OTHER, "other");
    pass(w, 5 * SEC, 1);
    assert_false(decides(w, 0));
    assert_int_equal(coord_write_lease(&w->c[0]), 0);
}

/* Keys as the versions before the shared settings wrote them. */
static void test_keys_without_settings(void **state)
{
    (void)state;
    struct world *w = make(false);
    const struct kv_txn old = {
        .n_changes = 3,
        .changes = {{"state", "tanist-state 1\nreign 4\nterm 2\nmark 9\nwriter pg1\nholding 0\n"
                              "frontier 0\nreplayed 0\nrecord 1\n"},
                    {"decider", "decider old\nboot 7\nterm 2\nnote.held 1\nnote.safe off\n"},
                    {"member/old.7", "member old\nboot 7\naddress a:1\ndrained 4\ndecides 1\n"
                                     "doubts 0\nnote.version 0.1.0\n"}}};
    apply(w, &old);
    configure(w, 0, ASYNC);
    pass(w, SEC, 1);
    assert_null(coord_difference(&w->c[0]));
    assert_true(coord_write_lease(&w->c[0]) > w->now);
    assert_int_equal(find(w, "settings"), -1);
    pass(w, 3 * SEC, 1);
    assert_true(decides(w, 0));
    assert_string_equal(w->rows[find(w, "settings")].value, w->c[0].agreement.own);
}

static void test_compare(void **state)
{
    (void)state;
    static const struct {
        const char *own, *recorded;
        enum coord_difference expected;
        const char *why;
    } cases[] = {
        {"a.x 1\nnode.n v\n", "node.n v\na.x 1\n", COORD_EQUAL, ""},
        {"a.x 1\na.new 1\n", "a.x 1\na.old 1\n", COORD_EQUAL, ""},
        {"a.x 1\nb.y 2\n", "a.x 2\nb.y 3\n", COORD_DIFFERS,
         "[a] x is 1, the cluster has 2; [b] y is 2, the cluster has 3"},
        {"node.n.1 v\n", "node.n.1 w\n", COORD_DIFFERS, "[node n.1] has v, the cluster has w"},
        {"node.n v\n", "node.m v\n", COORD_DIFFERS,
         "[node n] is not in the cluster; [node m] is missing"},
        /* Each member reaches the server on its own host as localhost, here L. */
        {"address.n L\naddress.m M\n", "address.n N\naddress.m L\n", COORD_EQUAL, ""},
        {"address.n M\naddress.m N\n", "address.n N\naddress.m M\n", COORD_SWAPPED,
         "[node n] has the address of another node; [node m] has the address of another node"},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char why[COORD_DIFFERENCE_MAX];
        struct strbuf b;
        strbuf_init(&b, why, sizeof(why));
        const struct coord_settings_pair texts = {cases[i].own, cases[i].recorded};
        assert_int_equal(coord_settings_compare(texts, &b), cases[i].expected);
        assert_string_equal(why, cases[i].why);
    }
    assert_int_equal(coord_settings_digest("a.x 1\na.y 2\naddress.n 1\n"),
                     coord_settings_digest("a.y 2\na.x 1\naddress.n 2\n"));
    assert_int_equal(coord_settings_digest("a.x 1\n"),
                     coord_settings_digest("a.x 1\n" COORD_SETTINGS_YIELD " auto\n"));
    assert_int_not_equal(coord_settings_digest("a.x 1\na.y 2\n"),
                         coord_settings_digest("a.x 2\na.y 1\n"));
}

/* ---- failsafe mode ---- */

static const char SETTINGS[] = "node.pg1 on\nnode.pg2 on\n";

static void enable(struct world *w, int i, const struct failsafe_record *file)
{
    w->c[i].policy.failsafe = true;
    coord_set_settings(&w->c[i], SETTINGS);
    failsafe_recall(&w->c[i], file, true, w->now);
}

/* Member 0 leads, and `members` are in the roster. */
static struct world *make_failsafe(unsigned members)
{
    struct world *w = make(false);
    for (int i = 0; i < MEMBERS; i++)
        enable(w, i, &(struct failsafe_record){.id = 100 + (uint64_t)i});
    settle(w, 0);
    record(w, 0, "pg1");
    pass(w, 10 * SEC, members);
    assert_int_equal(failsafe_state_of(&w->c[0], w->now), FAILSAFE_READY);
    return w;
}

static void send_message(struct world *w, int i)
{
    static struct failsafe_answer a;
    static const struct decide_memory m = {.system_identifier = 7, .timeline = 1};
    if (!failsafe_message(&w->c[i], w->now, w->messages[i]))
        return;
    a = (struct failsafe_answer){.lsn = (lsn_t)w->now};
    for (int k = 0; k < MEMBERS; k++) {
        a.rows[a.n_rows].pid = 1 + k;
        str_copy(a.rows[a.n_rows++].message, FAILSAFE_MESSAGE_MAX, k == i ? "" : w->messages[k]);
    }
    failsafe_learn(&w->c[i], &a, &m, w->now);
}

/* Time in which `on_primary` send messages, and `at_etcd` reach etcd. */
static void outage(struct world *w, usec_t time, unsigned on_primary, unsigned at_etcd)
{
    for (const usec_t end = w->now + time; w->now < end; pass(w, 100 * MS, at_etcd))
        for (int i = 0; i < MEMBERS; i++)
            if (on_primary >> i & 1)
                send_message(w, i);
}

static bool may_write(const struct world *w, int i)
{
    return w->now < coord_write_lease(&w->c[i]);
}

/* ---- members that are gone ---- */

static const char WITHOUT_PG2[] = "node.pg1 on\n";

static void reload_members(struct world *w, unsigned members, const char *settings)
{
    for (int i = 0; i < MEMBERS; i++)
        if (members >> i & 1)
            coord_set_settings(&w->c[i], settings);
}

/* Returns the whole seconds until one of `members` leads, or -1 after two minutes. */
static int seconds_without_leader(struct world *w, unsigned members)
{
    for (int seconds = 0; seconds < 120; seconds++) {
        pass(w, SEC, members);
        for (int i = 0; i < MEMBERS; i++)
            if ((members >> i & 1) && decides(w, i))
                return seconds;
    }
    return -1;
}

static void test_nodes_change_without_gone_member(void **state)
{
    (void)state;
    static const struct {
        const char *settings;
        unsigned all, living;
        bool stopped;
        int at_least, at_most;
    } cases[] = {
        {WITHOUT_PG2, 7, 6, true, 0, 1},
        {WITHOUT_PG2, 7, 6, false, 3, 7},
        {"node.pg1 on\nnode.pg2 on\nnode.pg3 on\n", 7, 6, false, 3, 7},
        /* Another setting changes too, or the rest is no majority. */
        {"node.pg1 off\n", 7, 6, true, 58, 62},
        {WITHOUT_PG2, 3, 2, true, 58, 62},
        {"node.pg1 off\n", 3, 2, true, -1, -1},
        /* The primary is missing. */
        {"node.pg2 on\n", 7, 6, true, -1, -1},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct world *w = make_failsafe(cases[i].all);
        if (cases[i].stopped) {
            coord_leave(&w->c[0]);
            settle(w, 0);
        }
        reload_members(w, cases[i].living, cases[i].settings);
        const int seconds = seconds_without_leader(w, cases[i].living);
        if (seconds < cases[i].at_least || seconds > cases[i].at_most)
            fail_msg("case %zu: %d s", i, seconds);
        if (seconds < 0)
            continue;
        pass(w, 70 * SEC, cases[i].living);
        assert_int_equal(find(w, "member/t1.1"), -1);
        assert_int_equal(w->c[1].failsafe.roster.n, __builtin_popcount(cases[i].living));
        assert_int_equal(failsafe_state_of(&w->c[1], w->now), FAILSAFE_READY);
    }
}

static void test_old_file_never_leads(void **state)
{
    (void)state;
    struct world *w = make_failsafe(7);
    reload_members(w, 6, WITHOUT_PG2);
    assert_true(seconds_without_leader(w, 6) >= 0);
    pass(w, 5 * SEC, 7);
    assert_int_equal(seconds_without_leader(w, 1), -1);
}

/* After an outage of etcd every key is old. */
static void test_outage_is_no_absence(void **state)
{
    (void)state;
    struct world *w = make_failsafe(7);
    reload_members(w, 6, WITHOUT_PG2);
    pass(w, 3 * SEC, 7);
    pass(w, 2 * SEC, 6);
    w->now += 100 * SEC;
    pass(w, 3 * SEC, 6);
    assert_false(decides(w, 1) || decides(w, 2));
}

static enum coord_forget forget_t3(struct world *w)
{
    const enum coord_forget verdict = coord_forget_verdict(&w->c[1], "t3", w->now);
    coord_forget(&w->c[1], "t3");
    settle(w, 1);
    coord_forget(&w->c[1], "");
    return verdict;
}

static void test_forget_by_command(void **state)
{
    (void)state;
    struct world *w = make_failsafe(7);
    assert_int_equal(coord_forget_verdict(&w->c[1], "t2", w->now), COORD_FORGET_SELF);
    assert_int_equal(coord_forget_verdict(&w->c[1], "t9", w->now), COORD_FORGET_DONE);
    assert_int_equal(forget_t3(w), COORD_FORGET_MAY_RUN);
    outage(w, 10 * SEC, 7, 0);
    assert_int_equal(forget_t3(w), COORD_FORGET_NO_ETCD);
    outage(w, 10 * SEC, 7, 3);
    assert_true(may_write(w, 2));
    for (; may_write(w, 2); pass(w, 100 * MS, 3))
        assert_int_equal(forget_t3(w), COORD_FORGET_FAILSAFE);
    pass(w, SEC, 3);
    assert_true(find(w, "member/t3.3") >= 0);

    /* It renews its key just before the deletion. */
    settle(w, 2);
    assert_int_equal(forget_t3(w), COORD_FORGET_DUE);
    assert_int_equal(forget_t3(w), COORD_FORGET_MAY_RUN);

    pass(w, 7 * SEC, 3);
    assert_int_equal(forget_t3(w), COORD_FORGET_DUE);
    assert_int_equal(forget_t3(w), COORD_FORGET_DONE);
    pass(w, 7 * SEC, 3);
    assert_int_equal(w->c[0].n_members, 1);
    assert_int_equal(w->c[0].failsafe.roster.n, 2);
}

/* The file goes through its text. */
static void restart(struct world *w, int i, uint64_t journaled_generation)
{
    struct coord *c = &w->c[i];
    struct coord_self self = c->self;
    const struct coord_policy p = c->policy;
    struct failsafe_record file;
    char text[FAILSAFE_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    coord_write_failsafe(&c->failsafe.record, &b);
    assert_true(coord_read_failsafe(text, &file));
    self.boot += 10;
    coord_init(c, &self, &p);
    c->newest.generation = journaled_generation;
    enable(w, i, &file);
    text[FAILSAFE_ID_BYTES] = '\0';
    assert_true(coord_read_failsafe(text, &file));
    assert_true(file.id == c->failsafe.id && !file.generation);
}

static void test_failsafe_needs_all(void **state)
{
    (void)state;
    struct world *w = make_failsafe(7);
    outage(w, 60 * SEC, 7, 0);
    for (int i = 0; i < MEMBERS; i++) {
        assert_int_equal(failsafe_state_of(&w->c[i], w->now), FAILSAFE_ACTIVE);
        assert_int_equal(coord_authority(&w->c[i], w->now), AUTHORITY_LOST);
    }
    /* Near failover_max_lag only the last half second counts, and the others know the position. */
    w->c[1].risk = LOSS_RISK_HIGH;
    assert_true(may_write(w, 1) && coord_write_lease(&w->c[1]) < w->now + 500 * MS);
    const struct decide_memory m = {.system_identifier = 7, .timeline = 1};
    assert_true(coord_reported_lsn(&w->c[0], &m) >= w->c[1].position_said.lsn);

    /* The last message of the silent member stays on the primary. */
    outage(w, 5 * SEC, 3, 0);
    assert_false(may_write(w, 0));
    assert_int_equal(failsafe_state_of(&w->c[0], w->now), FAILSAFE_WAITING);
    assert_string_equal(failsafe_missing(&w->c[0], w->now), "t3");
}

static void test_failsafe_restart(void **state)
{
    (void)state;
    struct world *w = make_failsafe(7);
    outage(w, 10 * SEC, 7, 0);
    restart(w, 2, 1);
    assert_false(may_write(w, 2));
    outage(w, SEC, 7, 0);
    assert_true(may_write(w, 2));
    assert_string_equal(w->c[2].state.primary, "pg1");

    /* Its journal has seen a failover begin. */
    restart(w, 2, 2);
    outage(w, 5 * SEC, 7, 0);
    assert_false(may_write(w, 0) || may_write(w, 2));

    restart(w, 2, 1);
    coord_set_settings(&w->c[2], "node.pg1 on\n");
    outage(w, 5 * SEC, 7, 0);
    assert_false(may_write(w, 0) || may_write(w, 2));
}

static void test_failsafe_barrier(void **state)
{
    (void)state;
    struct world *w = make_failsafe(7);
    outage(w, 100 * SEC, 7, 1);
    assert_int_equal(w->c[0].n_members, 2);
    record(w, 0, "");
    assert_true(may_write(w, 1));
    const usec_t began = w->now;
    while (!coord_barrier(&w->c[0], 2, w->now, NULL))
        outage(w, 100 * MS, 7, 1);
    assert_false(may_write(w, 1) || may_write(w, 2));
    assert_true(w->now - began < 5500 * MS);
}

static void test_failsafe_newcomer(void **state)
{
    (void)state;
    struct world *w = make_failsafe(3);
    outage(w, 100 * SEC, 3, 4);
    assert_int_equal(failsafe_state_of(&w->c[2], w->now), FAILSAFE_EXCLUDED);
    assert_int_equal(coord_authority(&w->c[2], w->now), AUTHORITY_LOST);
    assert_true(may_write(w, 0));

    /* A member that sees it withdraws, which ends the lease of the one that does not. */
    w->c[1].policy.decides = false;
    while (coord_authority(&w->c[2], w->now) != AUTHORITY_HELD)
        outage(w, 100 * MS, 3, 6);
    record(w, 2, "");
    coord_drained(&w->c[1], 2);
    assert_true(may_write(w, 0));
    while (!coord_barrier(&w->c[2], 2, w->now, NULL))
        outage(w, 100 * MS, 3, 6);
    assert_false(may_write(w, 0));
}

static void test_failsafe_revocation(void **state)
{
    (void)state;
    struct world *w = make_failsafe(3);
    struct coord *c = &w->c[2];
    settle(w, 2);
    assert_false(failsafe_revoke(c, w->now));
    pass(w, 10 * SEC, 4);
    assert_false(decides(w, 2));
    assert_true(failsafe_revoke(c, w->now));

    /* The listed members change the primary before the answer comes. `retired` keeps them from withdrawing. */
    w->c[0].failsafe.retired = true;
    settle(w, 0);
    record(w, 0, "pg2");
    w->c[0].failsafe.retired = false;
    failsafe_revoked(c);
    pass(w, 10 * SEC, 4);
    assert_false(decides(w, 2));

    assert_true(failsafe_revoke(c, w->now));
    failsafe_revoked(c);
    pass(w, SEC, 4);
    assert_true(decides(w, 2));

    /* A lease from just before the revocation is waited for. */
    record(w, 2, "");
    assert_false(coord_barrier(c, c->state.generation, w->now, NULL));
    pass(w, 5 * SEC, 4);
    assert_true(coord_barrier(c, c->state.generation, w->now, NULL));
}

static void test_failsafe_leave(void **state)
{
    (void)state;
    struct world *w = make_failsafe(3);
    restart(w, 1, 1);
    pass(w, SEC, 3);
    coord_leave(&w->c[1]);
    pass(w, 3 * SEC, 3);
    assert_int_equal(w->c[0].failsafe.roster.n, 1);

    /* After the last member has left, anybody may lead, and that member confirms nothing. */
    coord_leave(&w->c[0]);
    settle(w, 0);
    assert_true(w->c[0].left);
    restart(w, 0, 1);
    outage(w, SEC, 1, 4);
    assert_false(may_write(w, 0));
    assert_int_equal(coord_authority(&w->c[2], w->now), AUTHORITY_HELD);
}

static void test_failsafe_old_version(void **state)
{
    (void)state;
    struct world *w = make_failsafe(3);
    char why[COORD_DIFFERENCE_MAX];
    struct strbuf b;
    strbuf_init(&b, why, sizeof(why));
    const struct coord_settings_pair uncut = {SETTINGS, w->rows[find(w, "settings")].value};
    assert_int_equal(coord_settings_compare(uncut, &b), COORD_DIFFERS);
    w->c[2].policy.failsafe = false;
    pass(w, 5 * SEC, 7);
    assert_int_equal(w->c[0].failsafe.roster.n, 0);
    assert_string_equal(w->rows[find(w, "settings")].value, SETTINGS);
    outage(w, 5 * SEC, 7, 0);
    assert_false(may_write(w, 0));
}

static void test_idle_members_write_less(void **state)
{
    (void)state;
    struct world *w = make_failsafe(7);
    int64_t before = w->revision;
    pass(w, 60 * SEC, 7);
    assert_in_range(w->revision - before, 175, 185);
    coord_doubts(&w->c[2], true);
    before = w->revision;
    pass(w, 60 * SEC, 7);
    assert_in_range(w->revision - before, 235, 245);
}

/* Returns true if member 1 needs no read for what member 0 writes in the next two seconds. */
static bool spares_read(struct world *w)
{
    const int64_t before = w->revision;
    pass(w, 2 * SEC, 1);
    struct kv_answer *written = answer(w, KV_DONE);
    written->n_rows = 0;
    for (int i = 0; i < w->n_rows; i++)
        if (w->rows[i].revision > before)
            written->rows[written->n_rows++] = written->rows[i];
    return coord_take_renewals(&w->c[1], written, w->now);
}

static void only_renewals_spare_a_read(void **state)
{
    struct world *w = make(false);
    (void)state;
    pass(w, 2 * SEC, 3);
    assert_false(spares_read(w));
    w->c[1].policy.spares_reads = true;
    const usec_t lease = coord_write_lease(&w->c[1]);
    assert_true(spares_read(w));
    assert_int_equal(w->c[1].leader_changed_at, w->now);
    assert_int_equal(coord_write_lease(&w->c[1]), lease);
    coord_doubts(&w->c[0], true);
    assert_false(spares_read(w));
    coord_doubts(&w->c[0], false);
    (void)coord_record(&w->c[0], &(struct coord_state){.primary = "another"}, w->now);
    assert_false(spares_read(w));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_renewals_spare_a_read),
        cmocka_unit_test(test_leader_lease),
        cmocka_unit_test(test_lapsed),
        cmocka_unit_test(test_leader_drains),
        cmocka_unit_test(test_old_pending_write),
        cmocka_unit_test(test_write_lease_and_barrier),
        cmocka_unit_test(test_vanished),
        cmocka_unit_test(test_barrier_after_an_election),
        cmocka_unit_test(test_counted),
        cmocka_unit_test(test_unknown_member_has_no_lease),
        cmocka_unit_test(test_forgotten_member_is_awaited),
        cmocka_unit_test(test_unknown),
        cmocka_unit_test(test_write_on_old_state),
        cmocka_unit_test(test_watch),
        cmocka_unit_test(test_taken_again),
        cmocka_unit_test(test_renewal_after_the_lease),
        cmocka_unit_test(test_leave),
        cmocka_unit_test(test_restored),
        cmocka_unit_test(test_trouble),
        cmocka_unit_test(test_text),
        cmocka_unit_test(test_differing_member_never_decides),
        cmocka_unit_test(test_leader_that_differs_hands_over),
        cmocka_unit_test(test_unanimous_change),
        cmocka_unit_test(test_differing_member_keeps_recorded_lease),
        cmocka_unit_test(test_quorum_mode_begins_after_the_last_upgrade),
        cmocka_unit_test(test_dissenters_leave_the_cluster_a_leader),
        cmocka_unit_test(test_start_without_etcd_keeps_the_mode),
        cmocka_unit_test(test_claim),
        cmocka_unit_test(test_forget_by_command),
        cmocka_unit_test(test_nodes_change_without_gone_member),
        cmocka_unit_test(test_old_file_never_leads),
        cmocka_unit_test(test_outage_is_no_absence),
        cmocka_unit_test(test_keys_without_settings),
        cmocka_unit_test(test_compare),
        cmocka_unit_test(test_failsafe_needs_all),
        cmocka_unit_test(test_failsafe_restart),
        cmocka_unit_test(test_failsafe_barrier),
        cmocka_unit_test(test_failsafe_newcomer),
        cmocka_unit_test(test_failsafe_revocation),
        cmocka_unit_test(test_failsafe_leave),
        cmocka_unit_test(test_failsafe_old_version),
        cmocka_unit_test(test_idle_members_write_less),
    };
    cmocka_set_message_output(CM_OUTPUT_TAP);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
