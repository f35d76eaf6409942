/* The lease by which a process is alone: short stories, and a seeded model of several processes. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/peer_lease.h"
#include "replication/base/prng.h"

enum { PROCESSES = 4, SEEDS = 300, STEPS = 20000, STEP = 20 * USEC_PER_MS, START = USEC_PER_SEC };

static const struct peer_answer NOBODY = {0}, CLAIMANT = {.peers = 1, .claimed = true};
static const struct peer_primary FIRST = {.timeline = 1}, PROMOTED = {.timeline = 2};

static void census(struct peer_lease *l, struct peer_answer c, usec_t at)
{
    (void)peer_lease_send(l, at);
    peer_lease_answer(l, c, at + 1);
}

static void test_first_census_makes_alone(void **state)
{
    (void)state;
    struct peer_lease l = {0};
    peer_lease_join(&l, FIRST, START);
    census(&l, NOBODY, START);
    assert_int_equal(l.join, PEER_JOIN_OVER);
    assert_int_equal(l.alone_until, START + PEER_LEASE);

    peer_lease_lost(&l);
    peer_lease_join(&l, FIRST, START + PEER_TIMEOUT);
    assert_false(peer_lease_holds(&l));
    census(&l, NOBODY, START + PEER_TIMEOUT);
    assert_int_equal(l.join, PEER_JOIN_OVER);
    assert_int_equal(l.alone_since, START + 1);

    const usec_t late = l.alone_until;
    census(&l, NOBODY, late);
    assert_int_equal(l.alone_since, late + 1);
}

static void test_every_join_ends(void **state)
{
    (void)state;
    struct peer_lease l = {0};
    peer_lease_join(&l, FIRST, START);
    peer_lease_lost(&l);
    assert_int_equal(l.join, PEER_JOIN_OVER);

    peer_lease_join(&l, FIRST, START);
    peer_lease_tick(&l, START + PEER_TIMEOUT);
    assert_int_equal(l.join, PEER_JOIN_OVER);

    peer_lease_join(&l, FIRST, START);
    census(&l, CLAIMANT, START);
    peer_lease_lost(&l);
    census(&l, CLAIMANT, START + PEER_LEASE);
    peer_lease_tick(&l, START + PEER_LEASE + 1);
    assert_int_equal(l.join, PEER_JOIN_WAITING);
    peer_lease_tick(&l, START + PEER_LEASE + PEER_INTERVAL);
    assert_int_equal(l.join, PEER_JOIN_OVER);
}

/* The process has had two peers, and the primary's shutdown has ended the session of one. */
static struct peer_lease after_shutdown(void)
{
    struct peer_lease l = {0};
    peer_lease_join(&l, FIRST, START);
    census(&l, (struct peer_answer){.peers = 2}, START);
    census(&l, (struct peer_answer){.peers = 1}, START + PEER_INTERVAL);
    peer_lease_lost(&l);
    return l;
}

static void test_restarted_primary_awaits_the_peers(void **state)
{
    (void)state;
    for (usec_t back = START + USEC_PER_SEC; back < 100 * USEC_PER_SEC; back *= 8) {
        struct peer_lease l = after_shutdown();
        peer_lease_join(&l, FIRST, back);
        assert_true(peer_lease_holds(&l));
        census(&l, NOBODY, back);
        peer_lease_lost(&l);
        peer_lease_join(&l, FIRST, back + 10);
        census(&l, (struct peer_answer){.peers = 1}, back + 10);
        assert_true(peer_lease_holds(&l));
        census(&l, (struct peer_answer){.peers = 2}, back + 20);
        assert_false(peer_lease_holds(&l));
    }
}

static void test_missing_peer_is_awaited_once(void **state)
{
    (void)state;
    const usec_t back = START + USEC_PER_SEC, late = back + PEER_LEASE + PEER_INTERVAL;
    struct peer_lease l = after_shutdown();
    peer_lease_join(&l, FIRST, back);
    census(&l, NOBODY, back);
    peer_lease_tick(&l, late);
    assert_false(peer_lease_holds(&l));
    census(&l, NOBODY, late);
    assert_false(peer_lease_holds(&l));
    peer_lease_join(&l, FIRST, late);
    assert_false(peer_lease_holds(&l));
}

static void test_promoted_primary_awaits_no_peer(void **state)
{
    (void)state;
    struct peer_lease l = after_shutdown();
    peer_lease_join(&l, PROMOTED, START + USEC_PER_SEC);
    assert_false(peer_lease_holds(&l));
    census(&l, NOBODY, START + USEC_PER_SEC);
    assert_false(peer_lease_holds(&l));
}

static void test_primary_with_a_quorum_awaits_no_peer(void **state)
{
    (void)state;
    const usec_t back = START + 2 * PEER_GRACE;
    struct peer_lease l = after_shutdown();
    peer_lease_join(&l, (struct peer_primary){.timeline = 1, .quorum_commits = true}, back);
    assert_true(peer_lease_holds(&l));
    census(&l, NOBODY, back);
    assert_false(peer_lease_holds(&l));
}

/* ---- the model ---- */

enum phase { STOPPED = 0, NO_PRIMARY, CONNECTING, IDLE, SENT, ANNOUNCED, READ };
enum shown { SHOWN_NOTHING = 0, SHOWN_SHARED, SHOWN_CLAIM };
enum planted { PLANTED_NOTHING = 0, PLANTED_NO_JOIN, PLANTED_NO_GRACE, PLANTED_LATE_LEASE };

struct process {
    struct peer_lease lease;
    enum phase phase;
    enum shown shown;
    struct peer_answer answer;
    /* The rate of its clock, in thousandths. */
    int rate;
    usec_t next_at, frozen_until;
};

struct model {
    struct prng random;
    enum planted planted;
    usec_t now;
    uint32_t timeline;
    struct process all[PROCESSES];
    /* When a process other than this one last acknowledged a commit. */
    usec_t foreign_commit[PROCESSES];
    /* A session was lost, and not all processes are announced again. */
    bool disturbed;
    /* All notice a promoted primary soon after their last census, so none may have to wait. */
    bool prompt;
    int stale, leases, waits, losses, primaries;
};

static usec_t clock_of(const struct process *p, usec_t at)
{
    return at * p->rate / 1000;
}

static usec_t within(struct model *m, uint32_t ms)
{
    return m->now + prng_below(&m->random, ms) * USEC_PER_MS;
}

static struct peer_answer others(const struct model *m, const struct process *p)
{
    struct peer_answer c = {0};
    for (const struct process *o = m->all; o < m->all + PROCESSES; o++) {
        c.peers += o != p && o->shown != SHOWN_NOTHING;
        c.claimed |= o != p && o->shown == SHOWN_CLAIM;
    }
    return c;
}

static void take_answer(struct model *m, struct process *p, usec_t now)
{
    if (m->planted == PLANTED_LATE_LEASE)
        p->lease.sent_at = now;
    peer_lease_answer(&p->lease, p->answer, now);
    if (m->planted == PLANTED_NO_GRACE && p->lease.presence == PEERS_MISSING)
        p->lease.presence = PEERS_NONE;
    m->waits += p->lease.join == PEER_JOIN_WAITING;
}

/* The server goes on with the query of a frozen process. */
static void advance(struct model *m, struct process *p)
{
    const usec_t now = clock_of(p, m->now);
    const bool runs = m->now >= p->frozen_until;
    if (runs)
        peer_lease_tick(&p->lease, now);
    if (p->phase == STOPPED || m->now < p->next_at)
        return;
    p->next_at = within(m, 200);
    assert_false(m->prompt && !m->planted && peer_lease_holds(&p->lease));
    if (p->phase == SENT) {
        p->shown = p->lease.claims ? SHOWN_CLAIM : SHOWN_SHARED;
        p->phase = ANNOUNCED;
    } else if (p->phase == ANNOUNCED) {
        p->answer = others(m, p);
        p->phase = READ;
    } else if (runs && p->phase == READ) {
        take_answer(m, p, now);
        p->phase = IDLE;
    } else if (runs && p->phase == NO_PRIMARY) {
        peer_lease_join(&p->lease, (struct peer_primary){.timeline = m->timeline}, now);
        p->phase = CONNECTING;
    } else if (runs && (p->phase == CONNECTING || peer_lease_is_due(&p->lease, now))) {
        (void)peer_lease_send(&p->lease, now);
        p->phase = SENT;
    }
}

static bool has_joined(const struct process *p)
{
    return p->phase > NO_PRIMARY && !peer_lease_holds(&p->lease);
}

/* Sessions are lost only in this state. Other losses are the exception of peer_lease.h. */
static bool all_know_each_other(const struct model *m)
{
    for (const struct process *p = m->all; p < m->all + PROCESSES; p++)
        if (p->phase != STOPPED &&
            (p->lease.join != PEER_JOIN_OVER || !p->shown || m->now < p->frozen_until ||
             (others(m, p).peers && p->lease.presence != PEERS_SEEN)))
            return false;
    return true;
}

static void lose_session(struct model *m, struct process *p, enum phase next, uint32_t ms)
{
    if (p->phase == STOPPED)
        return;
    peer_lease_lost(&p->lease);
    p->shown = SHOWN_NOTHING;
    p->phase = next;
    p->next_at = within(m, ms);
    m->disturbed = true;
}

/* A restart, a switchover and a failover all end every session. */
static void change_primary(struct model *m)
{
    m->prompt = prng_below(&m->random, 2);
    for (const struct process *p = m->all; p < m->all + PROCESSES; p++)
        m->prompt &= p->phase == STOPPED ||
                     clock_of(p, m->now + PEER_TIMEOUT + PEER_INTERVAL) < p->lease.known_until;
    m->primaries++;
    m->timeline += m->prompt || prng_below(&m->random, 2);
    for (int i = 0; i < PROCESSES; i++)
        lose_session(m, &m->all[i], NO_PRIMARY, m->prompt ? 2000 : 20000);
}

static void start_some(struct model *m)
{
    for (struct process *p = m->all; p < m->all + PROCESSES; p++)
        if (p->phase == STOPPED && prng_below(&m->random, 3) == 0)
            *p = (struct process){.phase = NO_PRIMARY,
                                  .rate = 991 + (int)prng_below(&m->random, 19)};
}

static void disturb(struct model *m)
{
    struct process *p = &m->all[prng_below(&m->random, PROCESSES)];
    const uint32_t dice = prng_below(&m->random, 1500);
    if (m->disturbed && !all_know_each_other(m))
        return;
    m->disturbed = m->prompt = false;
    if (dice < 2) {
        start_some(m);
    } else if (dice < 8) {
        *p = (struct process){0};
    } else if (dice < 12 && p->lease.join != PEER_JOIN_ANNOUNCING) {
        p->frozen_until = within(m, 20000);
    } else if (dice < 18 && all_know_each_other(m)) {
        lose_session(m, p, CONNECTING, 4000);
        m->losses++;
    } else if (dice == 18 && all_know_each_other(m)) {
        change_primary(m);
    }
}

/* Workers commit and read at every step, also while the thread that keeps the lease is frozen. */
static void commit_and_read(struct model *m)
{
    for (int i = 0; i < PROCESSES; i++) {
        const struct process *p = &m->all[i];
        for (const struct process *o = m->all; o < m->all + PROCESSES; o++)
            if (o != p && (has_joined(o) || (m->planted == PLANTED_NO_JOIN && o->shown)))
                m->foreign_commit[i] = m->now;
        if (clock_of(p, m->now) >= p->lease.alone_until)
            continue;
        m->leases++;
        m->stale += clock_of(p, m->foreign_commit[i]) > p->lease.alone_since;
    }
}

static struct model run(uint64_t seed, enum planted planted)
{
    struct model m = {.planted = planted, .now = START};
    prng_init(&m.random, seed);
    for (int step = 0; step < STEPS && !m.stale; step++) {
        m.now += STEP;
        disturb(&m);
        for (int i = 0; i < PROCESSES; i++)
            advance(&m, &m.all[i]);
        commit_and_read(&m);
    }
    return m;
}

static void test_no_commit_during_a_lease(void **state)
{
    (void)state;
    int complete = 0;
    for (int seed = 1; seed <= SEEDS; seed++) {
        const struct model m = run((uint64_t)seed, PLANTED_NOTHING);
        if (m.stale)
            fail_msg("seed %d: a stale read at %lld", seed, (long long)m.now);
        complete += m.leases && m.waits && m.losses && m.primaries;
    }
    assert_true(complete > SEEDS / 2);
}

static void test_model_finds_planted_faults(void **state)
{
    (void)state;
    for (enum planted planted = PLANTED_NO_JOIN; planted <= PLANTED_LATE_LEASE; planted++) {
        uint64_t seed = 1;
        while (seed <= SEEDS && !run(seed, planted).stale)
            seed++;
        assert_true(seed <= SEEDS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_first_census_makes_alone),
        cmocka_unit_test(test_every_join_ends),
        cmocka_unit_test(test_restarted_primary_awaits_the_peers),
        cmocka_unit_test(test_missing_peer_is_awaited_once),
        cmocka_unit_test(test_promoted_primary_awaits_no_peer),
        cmocka_unit_test(test_primary_with_a_quorum_awaits_no_peer),
        cmocka_unit_test(test_no_commit_during_a_lease),
        cmocka_unit_test(test_model_finds_planted_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
