/* The cohort of quorum mode: arithmetic, safe changes in both directions, and when a failover is without loss. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/str.h"
#include "replication/core/decide/quorum_obstacle.h"

#define SEC USEC_PER_SEC

static struct view v;
static struct quorum_policy policy;
static struct quorum_record record;
static struct quorum_watch watch;
static struct quorum_step step;
static usec_t now;
static uint64_t term, random_bits;
static bool maintenance;
static usec_t waited; /* how long the question waited for its answer */

static void set_up(int nodes, int k)
{
    view_init(&v, "test");
    for (int i = 0; i < nodes; i++) {
        const char name[4] = {'n', (char)('1' + i), 0, 0};
        struct view_node *n = &v.nodes[view_add_node(&v, name)];
        str_copy(n->host, sizeof(n->host), "h");
        n->port = (uint16_t)(100 + i);
        n->promotable = n->seen = true;
        n->health.verdict = HEALTH_OK;
        n->obs.role = i ? ROLE_REPLICA : ROLE_PRIMARY;
        n->obs.streaming = i > 0;
        str_copy(n->obs.sender_host, sizeof(n->obs.sender_host), "h");
        n->obs.sender_port = 100;
    }
    v.peers_of = 0;
    quorum_policy_default(&policy);
    policy.k = k;
    memset(&record, 0, sizeof(record));
    memset(&watch, 0, sizeof(watch));
    now = 100 * SEC;
    waited = 0;
    random_bits = 0xabc;
    maintenance = false;
}

/* The replica streams under its name and has flushed so far; lsn 0: it does not stream. */
static void peer(int i, lsn_t lsn)
{
    char name[QUORUM_NAME_MAX];
    int at = 0;
    quorum_name(record.secret, v.nodes[i].name, name);
    while (at < v.peers.n && strcmp(v.peers.peers[at].application_name, name) != 0)
        at++;
    if (at == v.peers.n)
        v.peers.n++;
    struct observe_peer *p = &v.peers.peers[at];
    str_copy(p->application_name, sizeof(p->application_name), name);
    p->state = lsn ? PEER_STREAMING : PEER_NONE;
    p->flush_lsn = lsn;
}

static enum quorum_do ask(usec_t later)
{
    now += later;
    v.nodes[0].obs.sent_at = v.nodes[0].clock_asked = now - waited;
    v.nodes[0].obs.received_at = now;
    const struct quorum_look l = {.view = &v,
                                  .writer = 0,
                                  .policy = &policy,
                                  .random = random_bits++,
                                  .maintenance = maintenance,
                                  .term = term,
                                  .now = now};
    quorum_next(&record, &watch, &l, &step);
    if (step.what == QUORUM_JOURNAL)
        record = step.record;
    return step.what;
}

/* As the shell does: a checkpoint is run at once. */
static enum quorum_do look(usec_t later)
{
    if (ask(later) == QUORUM_CONFIRM) {
        watch.sure = true;
        return QUORUM_NOTHING;
    }
    return step.what;
}

static enum quorum_reason safe(void)
{
    const struct quorum_look l = {.view = &v, .writer = 0, .policy = &policy, .now = now};
    return quorum_safe(&record, &watch, &l);
}

/* As the shell does: the names reach the server. */
static void apply(void)
{
    quorum_text(record.secret, quorum_newest(&record), v.nodes[0].obs.synchronous_standby_names);
}

static void formed(int nodes, int k)
{
    set_up(nodes, k);
    v.nodes[0].obs.flush_lsn = 1000;
    assert_int_equal(look(0), QUORUM_JOURNAL); /* a secret, and the open configuration */
    assert_int_equal(look(0), QUORUM_NOTHING);
    assert_int_equal(step.unnamed, (BIT(nodes) - 1) & ~BIT(0));
    assert_int_equal(safe(), QUORUM_FEW);
    for (int i = 1; i < nodes; i++)
        peer(i, 1000);
    assert_int_equal(look(0), QUORUM_JOURNAL);
    assert_int_equal(record.n, 2);
    assert_int_equal(look(0), QUORUM_APPLY);
    apply();
    assert_int_equal(look(SEC), QUORUM_NOTHING); /* seen in force, not yet for long */
    assert_int_equal(safe(), QUORUM_CHANGING);
    assert_int_equal(look(SEC), QUORUM_JOURNAL);
    assert_int_equal(record.n, 1);
    assert_int_equal(record.c[0].n, nodes - 1);
    assert_int_equal(look(0), QUORUM_NOTHING);
    assert_int_equal(safe(), QUORUM_OK);
}

static void forms(void **state)
{
    (void)state;
    for (int nodes = 2; nodes <= 7; nodes++)
        for (int k = 1; k < nodes; k++)
            formed(nodes, k);
}

static void too_few_form_nothing(void **state)
{
    (void)state;
    set_up(3, 2);
    assert_int_equal(look(0), QUORUM_JOURNAL);
    peer(1, 1000);
    assert_int_equal(look(0), QUORUM_NOTHING);
    assert_int_equal(safe(), QUORUM_FEW);
}

static void counts(void **state)
{
    (void)state;
    static const struct {
        int nodes, k, needed;
    } rows[] = {{2, 1, 1}, {3, 1, 2}, {3, 2, 1}, {4, 2, 2}, {5, 2, 3}, {7, 3, 4}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        formed(rows[i].nodes, rows[i].k);
        assert_int_equal(quorum_needed(&record.c[0]), rows[i].needed);
        uint64_t revoked = 0;
        for (int n = 1; n < rows[i].needed; n++)
            revoked |= BIT(n);
        assert_false(quorum_revoked(&record, &v, revoked | BIT(0)));
        assert_true(quorum_revoked(&record, &v, revoked | BIT(rows[i].needed)));
    }
    record.n = 0;
    assert_false(quorum_revoked(&record, &v, ~UINT64_C(0)));
}

static void shrinks_and_grows(void **state)
{
    (void)state;
    formed(3, 1);
    peer(2, 0);
    assert_int_equal(look(SEC), QUORUM_NOTHING); /* perhaps it is only connecting anew */
    assert_int_equal(look(2 * SEC), QUORUM_JOURNAL);
    /* Until it is settled both quorums count: one node is not enough for the older one. */
    assert_int_equal(record.n, 2);
    assert_int_equal(record.c[1].n, 1);
    assert_false(quorum_revoked(&record, &v, BIT(1)));
    assert_true(quorum_revoked(&record, &v, BIT(1) | BIT(2)));
    assert_int_equal(look(0), QUORUM_APPLY);
    apply();
    assert_int_equal(look(0), QUORUM_NOTHING);
    v.nodes[0].obs.flush_lsn =
        2000; /* acknowledged by whom? the member that stays has not got it yet */
    assert_int_equal(look(SEC), QUORUM_NOTHING);
    peer(1, 2000);
    assert_int_equal(look(0), QUORUM_JOURNAL);
    assert_int_equal(record.n, 1);
    assert_true(quorum_revoked(&record, &v, BIT(1)));
    assert_int_equal(safe(), QUORUM_OK);
    /* The last one goes too: it stays a member, and commits wait. */
    peer(1, 0);
    assert_int_equal(look(SEC), QUORUM_NOTHING);
    assert_int_equal(look(9 * SEC), QUORUM_NOTHING);
    assert_int_equal(safe(), QUORUM_SHORT);
    peer(1, 2000);
    peer(2, 100);
    policy.max_lag = 1000;
    assert_int_equal(look(0), QUORUM_NOTHING); /* too far behind to join */
    peer(2, 1500);
    assert_int_equal(look(0), QUORUM_JOURNAL);
    assert_int_equal(record.c[1].n, 2);
    apply();
    assert_int_equal(look(0), QUORUM_NOTHING);
    assert_int_equal(look(SEC), QUORUM_JOURNAL);
    assert_int_equal(safe(), QUORUM_OK);
}

/* The question waited in a frozen writer while the names were set: they are in force since its answer. */
static void late_answers(void **state)
{
    (void)state;
    formed(3, 1);
    v.nodes[1].drained = true;
    assert_int_equal(look(0), QUORUM_JOURNAL);
    assert_int_equal(look(0), QUORUM_APPLY);
    apply();
    waited = SEC;
    assert_int_equal(look(SEC), QUORUM_NOTHING);
    waited = 0;
    assert_int_equal(look(policy.settle / 2), QUORUM_NOTHING);
    assert_int_equal(look(policy.settle), QUORUM_JOURNAL);
    assert_int_equal(record.n, 1);
}

static void a_new_member_counts_when_it_has_all(void **state)
{
    (void)state;
    formed(3, 1);
    policy.k = 2;
    assert_int_equal(look(0), QUORUM_JOURNAL);
    apply();
    assert_int_equal(look(0), QUORUM_NOTHING);
    v.nodes[0].obs.flush_lsn = 5000;
    peer(1, 5000);
    assert_int_equal(look(SEC), QUORUM_NOTHING);
    /* ANY 2 of two would be satisfied by one revoked node: not before both have what one had confirmed alone. */
    assert_false(quorum_revoked(&record, &v, BIT(2)));
    peer(2, 5000);
    assert_int_equal(look(0), QUORUM_JOURNAL);
    assert_true(quorum_revoked(&record, &v, BIT(2)));
}

/* Members come and go faster than any change settles: there is always a next step, and never a false promise. */
static void one_change_after_the_other(void **state)
{
    (void)state;
    formed(4, 2);
    v.nodes[0].obs.flush_lsn = 9000; /* nobody has it */
    for (int i = 0; i < 12; i++) {
        peer(1 + i % 3, 0);
        (void)look(SEC);
        const enum quorum_do what = look(3 * SEC);
        peer(1 + i % 3, 1000);
        if (what == QUORUM_JOURNAL)
            apply();
        assert_true(record.n <= QUORUM_CONFIGS_MAX);
        assert_int_not_equal(safe(), QUORUM_OK);
    }
    for (int i = 1; i < 4; i++)
        peer(i, 9000);
    for (int i = 0; i < 6; i++)
        if (look(SEC) == QUORUM_APPLY)
            apply();
    assert_int_equal(record.n, 1);
    assert_int_equal(record.c[0].n, 3);
    assert_int_equal(safe(), QUORUM_OK);
}

static void foreign_names(void **state)
{
    (void)state;
    formed(3, 1);
    v.nodes[0].obs.synchronous_standby_names[0] = '\0';
    assert_int_equal(look(0), QUORUM_JOURNAL);
    assert_int_equal(step.reason, QUORUM_FOREIGN);
    assert_false(quorum_revoked(&record, &v, ~UINT64_C(0)));
    assert_int_equal(look(0), QUORUM_APPLY);
    assert_int_equal(look(0), QUORUM_APPLY); /* again and again, but recorded once */
    assert_int_equal(record.n, 2);
    apply();
    assert_int_equal(look(0), QUORUM_NOTHING);
    assert_int_equal(look(SEC), QUORUM_JOURNAL);
    assert_int_equal(safe(), QUORUM_OK);
}

static void after_a_promotion(void **state)
{
    (void)state;
    struct quorum_record plan;
    formed(4, 1);
    quorum_after(&v, &policy, 2, BIT(3), &plan);
    assert_int_equal(plan.n, 2);
    assert_int_equal(plan.c[0].k,
                     0); /* what the old epoch acknowledged may be on the new writer only */
    assert_int_equal(plan.c[1].n, 1);
    assert_string_equal(plan.c[1].members[0], "n4");
    assert_false(quorum_revoked(&plan, &v, BIT(3)));
    policy.k = 2; /* nobody else is there: the others are named, and commits wait */
    quorum_after(&v, &policy, 2, BIT(3), &plan);
    assert_int_equal(plan.c[1].n, 2);
}

static void switched_off(void **state)
{
    (void)state;
    formed(3, 1);
    policy.k = 0;
    assert_int_equal(look(0), QUORUM_CLEAR);
    assert_int_equal(safe(), QUORUM_OFF);
}

static void names(void **state)
{
    (void)state;
    char a[QUORUM_NAME_MAX], b[QUORUM_NAME_MAX], text[QUORUM_TEXT_MAX];
    struct quorum_config c = {.k = 2, .n = QUORUM_MEMBERS_MAX};
    quorum_name(~UINT64_C(0), "a-node", a);
    quorum_name(~UINT64_C(0), "b-node", b);
    assert_string_not_equal(a, b);
    assert_memory_equal(a, "tanist_ffffffffffff_", 20);
    quorum_name(1, "a-node", b);
    assert_string_not_equal(a, b);
    for (int i = 0; i < c.n; i++)
        str_copy(c.members[i], TOPO_NAME_MAX, "n");
    quorum_text(~UINT64_C(0), &c, text); /* the longest fits */
    assert_memory_equal(text, "ANY 2 (", 7);
    assert_true(strlen(text) < sizeof(v.nodes[0].obs.synchronous_standby_names));
}

static void an_operators_list_is_not_ours(void **state)
{
    (void)state;
    char text[QUORUM_TEXT_MAX];
    const struct quorum_config c = {.k = 1, .n = 2, .members = {"a", "b"}};
    quorum_text(1, &c, text);
    assert_true(quorum_text_is_ours(text));
    assert_false(quorum_text_is_ours(""));
    assert_false(quorum_text_is_ours("*"));
    assert_false(quorum_text_is_ours("ANY 1 (pg2, pg3)"));
    assert_false(quorum_text_is_ours("ANY 1 (tanist_pg2)"));
    assert_false(quorum_text_is_ours("ANY 1 (tanist_db_1, tanist_db_2)"));
}

static void a_paused_replica_is_named_when_it_resumes(void **state)
{
    (void)state;
    formed(3, 1);
    peer(1, 0);
    v.nodes[1].obs.replay_paused = true;
    look(0);
    assert_int_equal(step.unnamed, 0);
    v.nodes[1].obs.replay_paused = false;
    look(0);
    assert_int_equal(step.unnamed, BIT(1));
}

/* make chaos: an old primary came back as a replica with WAL beyond the fork. It was given a name again and again, and the
 * writer's walsender took its position for a confirmation. */
static void beyond_the_fork(void **state)
{
    (void)state;
    formed(3, 1);
    peer(1, 0);
    look(0);
    assert_int_equal(step.unnamed, BIT(1));
    v.lineage =
        (struct timeline_history){.timeline = 2, .n = 1, .forks = {{.timeline = 1, .end = 500}}};
    v.nodes[0].timeline = 2;
    v.nodes[1].timeline = 1;
    v.nodes[1].obs.receive_lsn = v.nodes[1].obs.replay_lsn = 400;
    look(0);
    assert_int_equal(step.unnamed, BIT(1));
    v.nodes[1].obs.receive_lsn = v.nodes[1].obs.replay_lsn = 9000;
    look(0);
    assert_int_equal(step.unnamed, 0);
    /* Under a name that it has got already it is away. */
    peer(1, 9000);
    peer(2, 0);
    assert_int_equal(safe(), QUORUM_SHORT);
    v.nodes[1].timeline = 2;
    assert_int_equal(safe(), QUORUM_OK);
}

/* One letter for each node. */
static void place(const char *zones)
{
    for (int i = 0; zones[i]; i++)
        v.nodes[i].zone[0] = zones[i];
    policy.other_zone = true;
}

static uint64_t members(const struct quorum_record *r)
{
    return quorum_members(quorum_newest(r), &v);
}

static void settle_down(void)
{
    for (int i = 0; i < 6; i++)
        if (look(SEC) == QUORUM_APPLY)
            apply();
}

static void members_lie_in_other_zones(void **state)
{
    (void)state;
    formed(4, 1);
    place("aabc");
    assert_int_equal(safe(), QUORUM_ZONE);
    settle_down();
    assert_int_equal(members(&record), BIT(2) | BIT(3));
    assert_int_equal(safe(), QUORUM_OK);
    /* The neighbour does not stand in for them. */
    peer(2, 0);
    peer(3, 0);
    settle_down();
    assert_int_equal(members(&record), BIT(2));
    assert_int_equal(safe(), QUORUM_SHORT);
}

static void a_neighbour_is_replaced_by_a_node_that_is_away(void **state)
{
    (void)state;
    formed(3, 1);
    peer(2, 0);
    settle_down();
    assert_int_equal(members(&record), BIT(1));
    place("aab");
    settle_down();
    assert_int_equal(members(&record), BIT(2));
    assert_int_equal(safe(), QUORUM_SHORT);
}

static void the_plan_keeps_to_the_zones(void **state)
{
    (void)state;
    struct quorum_record plan;
    formed(5, 1);
    place("aabbc");
    quorum_after(&v, &policy, 2, BIT(1) | BIT(3) | BIT(4), &plan);
    assert_int_equal(members(&plan), BIT(1) | BIT(4));
    v.nodes[0].promotable = false;
    quorum_after(&v, &policy, 2, BIT(3), &plan);
    assert_int_equal(members(&plan), BIT(1));
}

/* Looks until the quorum yields, which must take the whole time. */
static void yield_now(void)
{
    policy.yield_after = 3 * SEC;
    for (int i = 0; i < 3; i++)
        assert_int_equal(look(SEC), QUORUM_NOTHING);
    assert_int_equal(look(SEC), QUORUM_JOURNAL);
    assert_int_equal(step.reason, QUORUM_YIELDED);
    assert_int_equal(safe(), QUORUM_YIELDED);
    /* This is all that an older version looks at. */
    assert_int_equal(record.c[0].k, 0);
    assert_false(quorum_revoked(&record, &v, ~UINT64_C(0)));
    assert_int_equal(look(0), QUORUM_APPLY);
}

static void yields_and_is_restored(void **state)
{
    (void)state;
    for (int nodes = 2; nodes <= 5; nodes++) {
        formed(nodes, nodes - 1);
        peer(1, 0);
        yield_now();
        /* The replica is back, but the order may be on its way: it is completed first. */
        peer(1, 1000);
        assert_int_equal(look(SEC), QUORUM_APPLY);
        apply();
        assert_string_equal(v.nodes[0].obs.synchronous_standby_names, "");
        v.nodes[0].obs.flush_lsn = 2000;
        policy.yield_after = 60 * SEC;
        settle_down();
        assert_int_equal(quorum_newest(&record)->k, nodes - 1);
        assert_int_equal(safe(), QUORUM_YIELDED);
        /* The primary stays ahead, as a busy one does. */
        v.nodes[0].obs.flush_lsn = 3000;
        for (int i = 1; i < nodes; i++)
            peer(i, 2000);
        assert_int_equal(look(0), QUORUM_JOURNAL);
        assert_int_equal(safe(), QUORUM_OK);
    }
}

static void a_replica_that_hangs_is_missing(void **state)
{
    (void)state;
    formed(2, 1);
    v.nodes[0].obs.flush_lsn = 2000;
    yield_now();
    apply();
    settle_down();
    assert_int_equal(record.n, 1);
    peer(1, 2000);
    settle_down();
    assert_int_equal(safe(), QUORUM_OK);
}

static void a_slow_or_idle_quorum_does_not_yield(void **state)
{
    (void)state;
    formed(3, 1);
    policy.yield_after = SEC;
    peer(2, 0);
    settle_down();
    v.nodes[0].obs.flush_lsn = 9000;
    for (lsn_t at = 1001; at < 1010; at++) {
        peer(1, at);
        assert_int_equal(look(SEC), QUORUM_NOTHING);
    }
    /* Nobody has looked meanwhile: maintenance. */
    assert_int_equal(look(60 * SEC), QUORUM_NOTHING);
    assert_int_equal(safe(), QUORUM_OK);
}

static void yields_after_a_promotion(void **state)
{
    (void)state;
    set_up(2, 1);
    quorum_after(&v, &policy, 0, 0, &record);
    assert_false(quorum_yielded(&record));
    apply();
    yield_now();
    apply();
    policy.yield_after = 0;
    settle_down();
    assert_int_equal(quorum_newest(&record)->k, 1);
    assert_int_equal(safe(), QUORUM_YIELDED);
}

/* Another leader has yielded and named the same members again. */
static void a_new_term_confirms_anew(void **state)
{
    (void)state;
    formed(2, 1);
    record.c[1] = record.c[0];
    record.c[0].k = 0;
    record.n = 2;
    term++;
    assert_int_equal(ask(SEC), QUORUM_CONFIRM);
}

/* For that many seconds the primary writes, and the replicas of the mask flush all of it. */
static void write_for(int seconds, uint64_t replicas)
{
    for (int s = 0; s < seconds; s++) {
        v.nodes[0].obs.flush_lsn += 100;
        for (int i = 1; i < v.n_nodes; i++)
            if (replicas & BIT(i))
                peer(i, v.nodes[0].obs.flush_lsn);
        enum quorum_do what = look(SEC);
        for (int steps = 0; what == QUORUM_JOURNAL && steps < 4; steps++)
            what = look(0);
        if (what == QUORUM_APPLY)
            apply();
    }
}

static void formed_at_defaults(int nodes)
{
    formed(nodes, 1);
    policy.yield_after = 5 * SEC;
    policy.spare_forbids_yield = true;
}

static void a_spare_replica_forbids_the_yield_until_it_is_drained(void **state)
{
    (void)state;
    formed_at_defaults(3);
    write_for(60, 0);
    assert_false(quorum_yielded(&record));
    v.nodes[2].drained = v.nodes[2].rolling = true;
    write_for(60, 0);
    assert_false(quorum_yielded(&record));
    v.nodes[2].rolling = false;
    write_for(8, 0);
    assert_true(quorum_yielded(&record));
    assert_string_equal(v.nodes[0].obs.synchronous_standby_names, "");
}

static void only_possible_standbys_are_spare(void **state)
{
    (void)state;
    formed_at_defaults(3);
    assert_int_equal(quorum_yield_after(&v, &policy, 0), 0);
    v.nodes[2].obs.delayed = true;
    assert_int_equal(quorum_yield_after(&v, &policy, 0), 5 * SEC);
    v.nodes[2].obs.delayed = v.nodes[2].promotable = false;
    assert_int_equal(quorum_yield_after(&v, &policy, 0), 5 * SEC);
    formed_at_defaults(5);
    v.nodes[3].site = v.nodes[4].site = 1;
    assert_int_equal(quorum_yield_after(&v, &policy, 0), 0);
    assert_int_equal(quorum_yield_after(&v, &policy, 3), 5 * SEC);
}

static void maintenance_lets_the_quorum_only_yield_and_return(void **state)
{
    (void)state;
    formed_at_defaults(3);
    maintenance = true;
    write_for(60, BIT(1));
    assert_int_equal(members(&record), BIT(1) | BIT(2));
    formed_at_defaults(2);
    maintenance = true;
    write_for(8, 0);
    assert_true(quorum_yielded(&record));
    assert_string_equal(v.nodes[0].obs.synchronous_standby_names, "");
    write_for(6, BIT(1));
    assert_int_equal(safe(), QUORUM_OK);
}

static void a_silent_replica_leaves_although_its_walsender_stays(void **state)
{
    (void)state;
    formed(3, 1);
    write_for(2, BIT(1));
    write_for(1, BIT(1) | BIT(2));
    assert_int_equal(record.n, 1);
    assert_int_equal(members(&record), BIT(1) | BIT(2));
    write_for(6, BIT(1));
    assert_true(quorum_revoked(&record, &v, BIT(1)));
    /* The next leader does not take it back either. */
    term++;
    for (int s = 0; s < 6; s++) {
        write_for(1, BIT(1));
        assert_int_equal(members(&record), BIT(1));
    }
    write_for(4, BIT(1) | BIT(2));
    assert_int_equal(members(&record), BIT(1) | BIT(2));
    /* A pause of all of them changes nothing. */
    write_for(9, 0);
    assert_int_equal(record.n, 1);
    assert_int_equal(members(&record), BIT(1) | BIT(2));
}

static void a_namesake_ends_the_proof_and_the_names(void **state)
{
    (void)state;
    formed(3, 1);
    const uint64_t secret = record.secret;
    struct observe_peer *other = &v.peers.peers[v.peers.n++];
    *other = v.peers.peers[0];
    /* The walsender of an earlier connection confirms nothing. */
    write_for(9, BIT(1) | BIT(2));
    assert_int_equal(record.secret, secret);
    other->flush_lsn += 100;
    assert_int_equal(look(SEC), QUORUM_JOURNAL);
    assert_int_equal(step.reason, QUORUM_NAMESAKE);
    assert_int_not_equal(record.secret, secret);
    assert_false(quorum_revoked(&record, &v, ~UINT64_C(0)));
    assert_int_equal(look(0), QUORUM_APPLY);
    assert_int_equal(step.unnamed, BIT(1) | BIT(2));
    write_for(5, BIT(1) | BIT(2));
    assert_int_equal(safe(), QUORUM_OK);
}

static void a_namesake_of_a_stopped_replica_is_found(void **state)
{
    (void)state;
    formed(3, 1);
    const uint64_t secret = record.secret;
    v.nodes[2].health = (struct health){.verdict = HEALTH_DOWN, .reason = HEALTH_SILENT};
    write_for(9, BIT(1) | BIT(2));
    v.nodes[2].health.reason = HEALTH_REFUSED;
    write_for(2, BIT(1) | BIT(2));
    assert_int_equal(record.secret, secret);
    write_for(2, BIT(1) | BIT(2));
    assert_int_not_equal(record.secret, secret);
    write_for(9, BIT(1));
    assert_int_equal(members(&record), BIT(1));
    assert_int_equal(safe(), QUORUM_OK);
}

static void an_operators_list_is_never_weakened(void **state)
{
    (void)state;
    static const struct {
        const char *names;
        int nodes, k;
        bool is_explicit;
        int needed;
    } rows[] = {
        {"", 2, 1, false, 0},
        {"ANY 1 (*)", 3, 1, false, 0},
        {"*", 3, 1, false, 0},
        {"ANY 1 (n2, \"N3\")", 3, 1, false, 0},
        {"ANY 2 (*)", 4, 2, false, 0},
        {"ANY 1 (*)", 2, 1, true, 1},
        {"ANY 2 (*)", 4, 1, true, 2},
        {"ANY 2 (*)", 3, 2, true, 2},
        {"ANY 1 (n2, far)", 3, 1, false, 1},
        {"FIRST 1 (n2, n3)", 3, 1, false, 1},
        {"far, *", 3, 1, false, 1},
        {"FIRST 1 (far)", 3, 1, true, 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        set_up(rows[i].nodes, rows[i].k);
        policy.yield_after = 5 * SEC;
        policy.spare_forbids_yield = true;
        struct observation *o = &v.nodes[0].obs;
        str_copy(o->synchronous_standby_names, sizeof(o->synchronous_standby_names), rows[i].names);
        const struct quorum_obstacle_facts facts = {
            .view = &v, .policy = &policy, .record = &record, .is_explicit = rows[i].is_explicit};
        int needed = -1;
        assert_int_equal(quorum_obstacle_find(&facts, &needed),
                         rows[i].needed ? QUORUM_OWN_LIST : QUORUM_OK);
        assert_int_equal(needed, rows[i].needed);
    }
    /* Without a quorum, the record ends and the list stays. */
    formed(3, 1);
    policy.k = 0;
    str_copy(v.nodes[0].obs.synchronous_standby_names, 16, "ANY 2 (*)");
    assert_int_equal(look(0), QUORUM_JOURNAL);
    assert_int_equal(record.n, 0);
    assert_int_equal(look(0), QUORUM_NOTHING);
}

static void missing_rights_end_no_quorum_that_is_in_force(void **state)
{
    (void)state;
    const struct quorum_obstacle_facts facts = {
        .view = &v, .policy = &policy, .record = &record, .lacks_rights = true};
    int needed;
    set_up(3, 1);
    assert_int_equal(quorum_obstacle_find(&facts, &needed), QUORUM_RIGHTS);
    formed(3, 1);
    assert_int_equal(quorum_obstacle_find(&facts, &needed), QUORUM_OK);
    v.nodes[0].seen = false;
    assert_int_equal(quorum_obstacle_find(&facts, &needed), QUORUM_OK);
}

static void a_demoted_primary_settles_an_open_quorum(void **state)
{
    (void)state;
    struct quorum_record next;
    set_up(3, 1);
    for (int i = 0; i < 3; i++) {
        v.nodes[i].timeline = 1;
        v.nodes[i].obs.replay_lsn = i == 2 ? 999 : 1000;
    }
    assert_false(quorum_of_demoted(&record, &v, 0, 1, 1000, &next));
    v.nodes[0].obs.role = ROLE_REPLICA;
    v.nodes[0].obs.unread_wal = true;
    assert_false(quorum_of_demoted(&record, &v, 0, 1, 1000, &next));
    v.nodes[0].obs.unread_wal = false;
    /* It has come back from a snapshot. */
    assert_false(quorum_of_demoted(&record, &v, 0, 1, 1001, &next));
    assert_true(quorum_of_demoted(&record, &v, 0, 1, 1000, &next));
    record = next;
    assert_true(quorum_revoked(&record, &v, BIT(1)));
    assert_false(quorum_revoked(&record, &v, BIT(2)));
    assert_false(quorum_of_demoted(&record, &v, 0, 1, 1000, &next));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names),
        cmocka_unit_test(forms),
        cmocka_unit_test(too_few_form_nothing),
        cmocka_unit_test(counts),
        cmocka_unit_test(shrinks_and_grows),
        cmocka_unit_test(late_answers),
        cmocka_unit_test(a_new_member_counts_when_it_has_all),
        cmocka_unit_test(one_change_after_the_other),
        cmocka_unit_test(foreign_names),
        cmocka_unit_test(after_a_promotion),
        cmocka_unit_test(switched_off),
        cmocka_unit_test(a_paused_replica_is_named_when_it_resumes),
        cmocka_unit_test(beyond_the_fork),
        cmocka_unit_test(members_lie_in_other_zones),
        cmocka_unit_test(a_neighbour_is_replaced_by_a_node_that_is_away),
        cmocka_unit_test(the_plan_keeps_to_the_zones),
        cmocka_unit_test(yields_and_is_restored),
        cmocka_unit_test(a_replica_that_hangs_is_missing),
        cmocka_unit_test(a_slow_or_idle_quorum_does_not_yield),
        cmocka_unit_test(yields_after_a_promotion),
        cmocka_unit_test(a_demoted_primary_settles_an_open_quorum),
        cmocka_unit_test(a_new_term_confirms_anew),
        cmocka_unit_test(an_operators_list_is_not_ours),
        cmocka_unit_test(a_spare_replica_forbids_the_yield_until_it_is_drained),
        cmocka_unit_test(only_possible_standbys_are_spare),
        cmocka_unit_test(maintenance_lets_the_quorum_only_yield_and_return),
        cmocka_unit_test(a_silent_replica_leaves_although_its_walsender_stays),
        cmocka_unit_test(a_namesake_ends_the_proof_and_the_names),
        cmocka_unit_test(a_namesake_of_a_stopped_replica_is_found),
        cmocka_unit_test(an_operators_list_is_never_weakened),
        cmocka_unit_test(missing_rights_end_no_quorum_that_is_in_force),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
