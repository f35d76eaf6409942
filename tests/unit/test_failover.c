/* The failover machine: scripts of whole runs, every effect failing in turn, edges, and random events. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/log.h"
#include "replication/base/prng.h"
#include "replication/base/str.h"
#include "replication/core/failover/failover.h"
#include "replication/core/failover/failover_run.h"
#include "coreview.h"

#define SEC USEC_PER_SEC
#define MS  USEC_PER_MS

/* A world in which effects succeed at once, unless told otherwise. */
static struct view v;
static struct topology now_topology, scratch;
static struct failover f;
static struct failover_policy fp;
static enum authority authority;
static usec_t now, lease_wait;
static struct failover_effects pending; /* effects that wait for their answer */
static uint64_t fails;                  /* bit kind: answered with FAILED */
static uint64_t mute;                   /* bit kind: never answered */
static bool promote_works;
static enum obedience { STEPS_DOWN, STAYS, VANISHES } told_to_step_down;
static char trace_text[4096];
static struct strbuf trace;
static struct failover_effect last[FX_NR];
static int count[FX_NR];

static struct failover_input input(void)
{
    return (struct failover_input){.view = &v,
                                   .topology = &now_topology,
                                   .policy = &fp,
                                   .authority = authority,
                                   .lease_wait = lease_wait,
                                   .now = now};
}

static void publish(int writer, uint64_t epoch)
{
    struct decide_publish what = {
        .writer = writer, .holding = writer < 0, .epoch_min = epoch, .now = now};
    struct err e = {0};
    (void)decide_topology(&v, &f.memory, &now_topology, &what, &scratch);
    assert_int_equal(topology_check(&scratch, &e), 0);
    assert_true(scratch.epoch >= now_topology.epoch);
    now_topology = scratch;
    decide_remember(&f.memory, &now_topology);
}

static void setup_world(int n)
{
    log_set_level(LOG_FATAL);
    now = 10 * SEC;
    coreview_make(&v, n, now);
    struct decide_memory m = coreview_memory();
    failover_policy_default(&fp);
    failover_init(&f, &m);
    memset(&now_topology, 0, sizeof(now_topology));
    publish(0, 0);
    authority = AUTHORITY_HELD;
    fails = mute = 0;
    lease_wait = 0;
    promote_works = true;
    told_to_step_down = STEPS_DOWN;
    pending.n = 0;
    memset(last, 0, sizeof(last));
    memset(count, 0, sizeof(count));
    strbuf_init(&trace, trace_text, sizeof(trace_text));
}

static void do_effect(const struct failover_effect *e)
{
    strbuf_addf(&trace, "%s%s", trace.n ? " " : "", failover_effect_name(e->kind));
    if (e->node >= 0)
        strbuf_addf(&trace, ":%d", e->node + 1);
    last[e->kind] = *e;
    count[e->kind]++;
    switch (e->kind) {
    case FX_HOLD:
        publish(TOPO_NO_WRITER, e->epoch);
        break;
    case FX_ANNOUNCE:
        publish(e->node, e->epoch);
        break;
    case FX_PROBE:
        for (int i = 0; i < v.n_nodes; i++)
            if ((e->node < 0 || e->node == i) && v.nodes[i].health.verdict == HEALTH_OK)
                coreview_ok(&v, i, now);
        break;
    case FX_STOP_RECEIVER:
        if (!(fails & BIT(e->kind)))
            coreview_unfollow(&v, e->node);
        break;
    case FX_PROMOTE:
        if (promote_works)
            coreview_primary(&v, e->node, v.nodes[e->node].timeline + 1,
                             view_position(&v, e->node) + 10);
        break;
    case FX_STEP_DOWN: /* its last checkpoint reaches the one that it follows */
        if (told_to_step_down == VANISHES)
            coreview_down(&v, e->node, now);
        if (told_to_step_down != STEPS_DOWN)
            break;
        coreview_replica(&v, e->to, -1, 1100, 1100);
        coreview_replica(&v, e->node, e->to, 1100, 1100);
        break;
    case FX_STOP:
        if (told_to_step_down != STAYS)
            coreview_down(&v, e->node, now);
        v.nodes[e->node].health.reason =
            told_to_step_down == STAYS ? HEALTH_ANSWERS : HEALTH_REFUSED;
        if (told_to_step_down == STEPS_DOWN)
            coreview_replica(&v, f.candidate, -1, 1100, 1100);
        break;
    case FX_START:
        if (!(fails & BIT(e->kind)) && e->to < 0)
            coreview_ok(&v, e->node, now);
        break;
    case FX_REPOINT:
        if (!(fails & BIT(e->kind))) {
            const int from = v.nodes[e->to].obs.role == ROLE_REPLICA ? e->to : e->node;
            coreview_replica(&v, e->node, e->to, view_position(&v, from), view_position(&v, from));
        }
        break;
    case FX_NONE:
    case FX_JOURNAL:
    case FX_DRAIN:
    case FX_FENCE:
    case FX_UNFENCE:
    case FX_DEMOTE:
    case FX_CREATE_SLOT:
    case FX_CHECKPOINT:
    case FX_SET_SYNC:
    case FX_FENCE_HOOK:
    case FX_VETO:
    case FX_REJOIN:
    case FX_WITNESS:
    case FX_STATEMENT:
    case FX_CLEAR_TARGET:
    case FX_END_READERS:
    case FX_RESET_WITNESS:
    case FX_RAISE_TLS:
    case FX_SLOTS:
    case FX_UNFENCE_NEW:
    case FX_REPORT_LOSS:
    case FX_NOTIFY:
    case FX_END_SENDERS:
    case FX_SHUT_OUT:
    case FX_NR:
        break;
    }
}

static bool is_answered(enum failover_effect_kind k)
{
    return k == FX_JOURNAL || k == FX_DRAIN || k == FX_FENCE || k == FX_UNFENCE ||
           k == FX_STEP_DOWN || k == FX_STOP_RECEIVER || k == FX_PROMOTE || k == FX_CREATE_SLOT ||
           k == FX_REPOINT || k == FX_END_SENDERS || k == FX_STOP || k == FX_START;
}

static void take(const struct failover_effects *fx)
{
    for (int i = 0; i < fx->n; i++) {
        do_effect(&fx->e[i]);
        if (is_answered(fx->e[i].kind) && !(mute & BIT(fx->e[i].kind)))
            pending.e[pending.n++] = fx->e[i];
    }
}

static void give(const struct failover_event *ev)
{
    static struct failover_effects fx;
    struct failover_input in = input();
    failover_step(&f, ev, &in, &fx);
    take(&fx);
}

static void event(enum failover_event_kind kind, enum failover_effect_kind effect, int node,
                  uint64_t epoch)
{
    give(&(struct failover_event){
        .kind = kind, .effect = effect, .node = node, .to = -1, .epoch = epoch});
}

static int start(enum failover_kind kind, int named, bool accept_loss)
{
    static struct failover_effects fx;
    struct failover_request r = {
        .kind = kind, .named = named, .accept_loss = accept_loss, .force = accept_loss};
    struct failover_input in = input();
    struct err e = {0};
    int rc = failover_start(&f, &r, &in, &fx, &e);
    assert_true(rc == 0 || (fx.n == 0 && e.text[0]));
    take(&fx);
    return rc;
}

static bool answer_one(void)
{
    if (!pending.n)
        return false;
    struct failover_effect e = pending.e[0];
    memmove(&pending.e[0], &pending.e[1], sizeof(e) * (size_t)--pending.n);
    give(&(struct failover_event){.kind =
                                      fails & BIT(e.kind) ? FAILOVER_EV_FAILED : FAILOVER_EV_DONE,
                                  .effect = e.kind,
                                  .node = e.node,
                                  .to = e.to,
                                  .epoch = now_topology.epoch,
                                  .lsn = 1000});
    return true;
}

/* Answers and ticks until the run ends; the bound proves that every state has a way out. */
static void run(void)
{
    for (int i = 0; i < 20000 && failover_running(&f); i++) {
        if (answer_one())
            continue;
        const usec_t again = failover_run_ask_at(&f);
        const usec_t next = again < f.deadline ? again : f.deadline;
        assert_true(next != USEC_NEVER);
        now = next > now ? next : now + MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    assert_false(failover_running(&f));
}

static void kill_writer(void)
{
    coreview_down(&v, 0, now - 1);
    for (int i = 1; i < v.n_nodes; i++)
        coreview_unfollow(&v, i);
}

/* pg2 has received the beginning of a record, up to the end of a page. Its promotion drops that. */
static void loss_begins_at_the_fork(void **state)
{
    enum { FORK = 8000, RECEIVED = 8192 };
    (void)state;
    for (lsn_t known = RECEIVED; known <= RECEIVED + 100; known += 100) {
        setup_world(2);
        v.nodes[0].obs.flush_lsn = known;
        coreview_replica(&v, 1, 0, RECEIVED, RECEIVED);
        v.nodes[1].obs.lineage =
            (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, FORK}}};
        kill_writer();
        assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
        run();
        assert_int_equal(last[FX_REPORT_LOSS].lost_bytes, known > RECEIVED ? known - FORK : 0);
    }
}

static void automatic(void **state)
{
    (void)state;
    setup_world(3);
    v.nodes[0].obs.flush_lsn = 1500;
    coreview_replica(&v, 1, 0, 1200, 1200);
    coreview_replica(&v, 2, 0, 1400, 1400);
    kill_writer();
    uint64_t epoch = now_topology.epoch;
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    run();
    assert_string_equal(
        trace_text,
        "journal hold drain stop-receiver:2 stop-receiver:3 probe journal promote:3 probe:3 "
        "report-loss:3 journal announce:3 drain checkpoint:3 create-slot:2 repoint:2 "
        "journal notify:3");
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(now_topology.writer, 2);
    assert_int_equal(now_topology.timeline, 2);
    assert_true(last[FX_HOLD].epoch == epoch + 1 && last[FX_ANNOUNCE].epoch == epoch + 2);
    assert_true(now_topology.epoch == epoch + 2);
    assert_true(last[FX_REPORT_LOSS].lsn_from == 1400 && last[FX_REPORT_LOSS].lsn_to == 1500);
    assert_true(last[FX_REPORT_LOSS].lost_bytes == 100);
    assert_true(last[FX_HOLD].grace == 0); /* a dead writer costs no drain time */
    assert_int_equal(last[FX_REPOINT].to, 2);
    assert_int_equal(f.memory.step, 0);
    assert_string_equal(f.memory.writer, "pg3");
    assert_true(now - 10 * SEC < SEC);
}

static void one_replica_and_sixty_three(void **state)
{
    (void)state;
    for (int n = 2; n <= TOPO_NODES_MAX; n += 31) {
        setup_world(n);
        kill_writer();
        assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
        run();
        assert_int_equal(f.result, FAILOVER_PROMOTED);
        assert_int_equal(count[FX_REPOINT], n - 2);
        assert_int_equal(view_followers(&v, now_topology.writer), n - 2);
    }
}

/* The operator names one that lacks what another one has: it gets that before it is promoted. */
static void named_is_fast_forwarded(void **state)
{
    (void)state;
    setup_world(3);
    v.nodes[0].obs.flush_lsn = 1500;
    coreview_replica(&v, 1, 0, 1200, 1200);
    coreview_replica(&v, 2, 0, 1400, 1400);
    kill_writer();
    fp.failover_max_lag = 200; /* pg2 alone would lose more */
    assert_int_equal(start(FAILOVER_UNPLANNED, 1, false), 0);
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(now_topology.writer, 1);
    assert_true(last[FX_REPORT_LOSS].lsn_from == 1400);
    assert_int_equal(count[FX_PROMOTE], 1);
    /* Nobody has what may not be lost. */
    setup_world(3);
    v.nodes[0].obs.flush_lsn = 1500;
    kill_writer();
    fp.failover_max_lag = 200;
    assert_int_equal(start(FAILOVER_UNPLANNED, 1, false), ERR_REFUSED);
}

/* Quorum mode with both replicas as members: pg2 has the priority, pg3 has the commits. */
static void start_with_priority(void)
{
    setup_world(3);
    fp.quorum.k = 1;
    f.memory.quorum =
        (struct quorum_record){.n = 1, .c = {{.k = 1, .n = 2, .members = {"pg2", "pg3"}}}};
    coreview_replica(&v, 2, 0, 1400, 1400);
    v.nodes[1].priority = 1;
    kill_writer();
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
}

static void expect_promoted(int node)
{
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(now_topology.writer, node);
    assert_true(last[FX_REPORT_LOSS].lsn_from == 1400);
    assert_int_equal(count[FX_PROMOTE], 1);
}

/* The wait is longer than promote_timeout, and takes nothing of it. */
static void promotion_waits_for_the_leases_of_others(void **state)
{
    (void)state;
    start_with_priority();
    lease_wait = 2 * fp.promote_timeout;
    while (!count[FX_PROMOTE] && now < 20 * SEC + lease_wait)
        if (!answer_one()) {
            now += 10 * MS;
            event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
        }
    assert_true(now >= f.revoked_at[1] + lease_wait && now >= f.revoked_at[2] + lease_wait);
    expect_promoted(1);
}

/* A promotion may be seen only after the run, which then announces nothing. */
static void candidate_loses_an_old_fence_with_its_promotion(void **state)
{
    (void)state;
    setup_world(2);
    v.nodes[1].obs.read_only = true;
    promote_works = false;
    kill_writer();
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    run();
    assert_int_equal(f.result, FAILOVER_GAVE_UP);
    assert_non_null(strstr(trace_text, "unfence-new:2 promote:2"));
}

/* While a failover runs, node_command does not start the old primary. */
static void run_ends_if_a_replica_cannot_be_compared(void **state)
{
    (void)state;
    for (int replays = 0; replays <= 1; replays++) {
        start_with_priority();
        f.old_timeline = v.nodes[1].timeline = 2;
        v.nodes[2].obs.unread_wal = replays;
        v.nodes[2].obs.receive_lsn = 0;
        v.nodes[2].obs.replay_lsn = replays ? 900 : 1400;
        run();
        assert_int_equal(f.result, FAILOVER_GAVE_UP);
        assert_int_equal(count[FX_PROMOTE], 0);
    }
}

static void preferred_node_fetches_or_is_passed_over(void **state)
{
    (void)state;
    start_with_priority();
    expect_promoted(1);

    start_with_priority();
    fails = BIT(FX_REPOINT);
    expect_promoted(2);
    assert_true(now - 10 * SEC < SEC);

    start_with_priority();
    mute = BIT(FX_CREATE_SLOT);
    expect_promoted(2);
    assert_true(f.moves[f.n_moves - 2].at - 10 * SEC < fp.catchup_timeout);

    /* The quorum needs both detached, and the proof of that outlives the preferred node. */
    start_with_priority();
    for (int i = 0; i < 100 && f.source < 0; i++)
        if (!answer_one())
            event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    assert_int_equal(f.source, 2);
    coreview_down(&v, 1, now);
    expect_promoted(2);

    /* A replica that may not be promoted is a source all the same. */
    start_with_priority();
    v.nodes[2].promotable = false;
    expect_promoted(1);
}

/* pg2 was down for a while. It has just received what pg3 has, and has replayed none of that. */
static void fetch_without_replay(void)
{
    start_with_priority();
    const lsn_t replayed = v.nodes[1].obs.replay_lsn;
    for (int i = 0; i < 100 && !count[FX_REPOINT]; i++)
        if (!answer_one())
            event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    assert_true(v.nodes[1].obs.receive_lsn == 1400);
    v.nodes[1].obs.replay_lsn = replayed;
    v.nodes[1].lag = (struct lag){.known = true, .time = 5 * SEC};
}

static void preferred_node_has_time_to_replay_what_it_fetched(void **state)
{
    (void)state;
    fetch_without_replay();
    for (int i = 0; i < 10; i++) {
        (void)answer_one();
        now += 20 * MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    v.nodes[1].obs.replay_lsn = 1400;
    expect_promoted(1);

    fetch_without_replay();
    expect_promoted(2);
    assert_true(f.moves[f.n_moves - 2].at - 10 * SEC < fp.catchup_timeout);
}

static void switchover(void **state)
{
    (void)state;
    setup_world(3);
    v.nodes[0].obs.flush_lsn = 5000; /* far more than failover_max_lag allows */
    fp.failover_max_lag = 0;
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    for (int i = 0; i < 40; i++) {
        (void)answer_one();
        now += 60 * MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    assert_int_equal(failover_state_of(&f),
                     FAILOVER_CATCHUP); /* waits for the old writer's last WAL */
    assert_true(f.goal_lsn == 5000);
    assert_int_equal(count[FX_PROMOTE], 0);
    coreview_replica(&v, 1, 0, 5000, 5000);
    /* The same position on a later timeline is other WAL. */
    v.nodes[1].timeline++;
    v.nodes[1].obs.sent_at = now;
    event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    assert_int_equal(failover_state_of(&f), FAILOVER_CATCHUP);
    v.nodes[1].timeline--;
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(now_topology.writer, 1);
    assert_int_equal(count[FX_FENCE], 1);
    assert_int_equal(count[FX_UNFENCE], 0);
    assert_true(last[FX_DRAIN].deadline > 0 && last[FX_HOLD].grace == fp.drain_timeout);
    assert_true(last[FX_REPORT_LOSS].lost_bytes == 0);
    assert_int_equal(now_topology.nodes[0].unreadable, READ_FENCED);
}

static void switchover_goes_back(void **state)
{
    (void)state;
    /* Each failure on the way leaves the old writer serving. */
    static const struct {
        enum failover_effect_kind fails;
        bool mute;
    } rows[] = {{FX_JOURNAL, false}, {FX_DRAIN, false}, {FX_DRAIN, true},  {FX_FENCE, false},
                {FX_FENCE, true},    {FX_NONE, false},  {FX_PROMOTE, true}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        setup_world(3);
        v.nodes[0].obs.flush_lsn =
            rows[i].fails == FX_NONE ? 5000 : 1000; /* never reached: CATCHUP's deadline */
        promote_works = false;
        if (rows[i].mute)
            mute = BIT(rows[i].fails);
        else if (rows[i].fails != FX_NONE)
            fails = BIT(rows[i].fails);
        assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
        run();
        if (rows[i].fails == FX_JOURNAL) { /* nothing can be published either */
            assert_int_equal(f.result, FAILOVER_GAVE_UP);
            assert_int_equal(count[FX_HOLD] + count[FX_ANNOUNCE], 0);
            assert_int_equal(now_topology.writer, 0);
            continue;
        }
        assert_int_equal(f.result, FAILOVER_KEPT);
        assert_int_equal(now_topology.writer, 0);
        assert_int_equal(count[FX_UNFENCE], count[FX_FENCE]);
        assert_int_equal(view_followers(&v, 0), 2); /* receivers that were stopped follow again */
    }
}

static void start_switchover_until_the_fence(void)
{
    setup_world(3);
    mute = BIT(FX_FENCE);
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    while (answer_one())
        continue;
    assert_int_equal(failover_state_of(&f), FAILOVER_REVOKING);
}

static void pass(usec_t time)
{
    now += time;
    event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
}

static void switchover_waits_for_a_slow_fence(void **state)
{
    (void)state;
    start_switchover_until_the_fence();
    pass(6 * SEC);
    assert_true(last[FX_FENCE].deadline > now);
    event(FAILOVER_EV_DONE, FX_FENCE, 0, 0);
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);

    /* A primary that is down needs its failover. */
    start_switchover_until_the_fence();
    coreview_down(&v, 0, now);
    pass(3 * SEC);
    assert_int_equal(failover_state_of(&f), FAILOVER_ABORTING);
}

static void switchover_waits_for_a_suspect_candidate(void **state)
{
    (void)state;
    static const enum health_verdict verdicts[] = {HEALTH_OK, HEALTH_DOWN, HEALTH_SUSPECT};
    for (size_t i = 0; i < ARRAY_LEN(verdicts); i++) {
        start_switchover_until_the_fence();
        v.nodes[1].health.verdict = HEALTH_SUSPECT;
        event(FAILOVER_EV_DONE, FX_FENCE, 0, 0);
        pass(1200 * MS);
        assert_int_equal(failover_state_of(&f), FAILOVER_CHOOSING);
        v.nodes[1].health.verdict = verdicts[i];
        pass(MS);
        assert_int_equal(failover_state_of(&f) == FAILOVER_ABORTING, verdicts[i] == HEALTH_DOWN);
        run();
        assert_int_equal(f.result, verdicts[i] == HEALTH_OK ? FAILOVER_PROMOTED : FAILOVER_KEPT);
    }
}

/* A node of another site is not changed while that site's etcd answers late. */
static void switchover_repeats_a_failed_stop(void **state)
{
    (void)state;
    static const struct {
        usec_t fails_for;
        enum failover_result result;
    } rows[] = {{MS, FAILOVER_PROMOTED}, {4 * SEC, FAILOVER_PROMOTED}, {6 * SEC, FAILOVER_KEPT}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        setup_world(3);
        fails = BIT(FX_STOP_RECEIVER);
        assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
        for (const usec_t until = now + rows[i].fails_for; now < until;)
            if (!answer_one())
                pass(10 * MS);
        assert_int_equal(count[FX_PROMOTE], 0);
        /* Each failure is a warning in the log. */
        assert_in_range(count[FX_STOP_RECEIVER], 1, 21);
        fails = 0;
        run();
        assert_int_equal(f.result, rows[i].result);
    }

    /* A repetition would cancel the later stop that has replaced this one. */
    setup_world(3);
    mute = BIT(FX_STOP_RECEIVER);
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    while (!count[FX_STOP_RECEIVER])
        if (!answer_one())
            pass(10 * MS);
    give(&(struct failover_event){
        .kind = FAILOVER_EV_FAILED, .effect = FX_STOP_RECEIVER, .node = 2, .canceled = true});
    pass(SEC);
    assert_int_equal(count[FX_STOP_RECEIVER], 1);
}

/* demote = sql: the old writer is a replica before the new one is promoted. */
static void switchover_steps_down(void **state)
{
    (void)state;
    for (int k = 0; k < 2; k++) { /* its answer may be lost in the stop */
        setup_world(3);
        fp.step_down = STEP_DOWN_SQL;
        fails = k ? BIT(FX_STEP_DOWN) : 0;
        assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
        run();
        assert_int_equal(f.result, FAILOVER_PROMOTED);
        assert_int_equal(count[FX_STEP_DOWN], 1);
        assert_int_equal(last[FX_STEP_DOWN].to, 1);
        assert_true(last[FX_REPORT_LOSS].lost_bytes == 0);
        assert_int_equal(view_followers(&v, 1), 2);
        publish(1, 0);
        assert_int_equal(now_topology.nodes[0].unreadable, READ_OK);
    }
    /* It cannot be stopped so: it goes on as the writer. */
    setup_world(3);
    fp.step_down = STEP_DOWN_SQL;
    fails = BIT(FX_STEP_DOWN);
    told_to_step_down = STAYS;
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    run();
    assert_int_equal(f.result, FAILOVER_KEPT);
    assert_int_equal(now_topology.writer, 0);
    assert_int_equal(count[FX_PROMOTE], 0);
    assert_int_equal(count[FX_UNFENCE], 1);
}

/* ... and when nothing comes after it a failover follows, also if failovers are manual: no operator asked for this. */
static void step_down_is_not_the_end(void **state)
{
    (void)state;
    static struct decision d;
    struct decide_policy p;
    decide_policy_default(&p);
    for (int back = 0; back < 2; back++) {
        setup_world(3);
        fp.step_down = STEP_DOWN_SQL;
        told_to_step_down = VANISHES;
        assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
        run();
        assert_int_equal(f.result, FAILOVER_GAVE_UP);
        assert_int_equal(now_topology.writer, TOPO_NO_WRITER);
        if (back) {
            coreview_ok(&v, 0, now);
            coreview_replica(&v, 0, -1, 1100, 1100);
        }
        decide(&v, &f.memory, &p, AUTHORITY_HELD, &now_topology, now + 5 * SEC, &d);
        assert_string_equal(decide_verdict_name(d.verdict), "failover");
        assert_true(d.start);
        assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
        run();
        assert_int_equal(f.result, FAILOVER_PROMOTED);
        assert_int_equal(now_topology.writer, 1);
    }
}

static void run_with_stop(enum obedience how, uint64_t failing, uint64_t unanswered)
{
    setup_world(3);
    fp.step_down = STEP_DOWN_STOP;
    told_to_step_down = how;
    fails = failing;
    mute = unanswered;
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    run();
    assert_int_equal(count[FX_STOP], 1);
}

static void switchover_stops_the_old_primary(void **state)
{
    (void)state;
    run_with_stop(STEPS_DOWN, 0, 0);
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(count[FX_SHUT_OUT], 0);
    assert_int_equal(last[FX_START].to, 1);
    assert_true(strstr(trace_text, "start:1") > strstr(trace_text, "announce:2"));
    assert_non_null(strstr(trace_text, "stop:1 create-slot:1"));
}

static void abort_starts_the_old_primary(void **state)
{
    (void)state;
    static const struct {
        enum obedience how;
        uint64_t fails, mute;
    } cases[] = {
        /* The candidate does not get the checkpoint. */
        {VANISHES, 0, 0},
        /* The stop never ends. */
        {VANISHES, 0, BIT(FX_STOP)},
        {VANISHES, BIT(FX_STOP), 0},
        /* node_command does not work at all. */
        {STAYS, BIT(FX_STOP) | BIT(FX_START), 0},
        {STAYS, BIT(FX_STOP), BIT(FX_START)},
    };
    for (size_t k = 0; k < ARRAY_LEN(cases); k++) {
        run_with_stop(cases[k].how, cases[k].fails, cases[k].mute);
        assert_int_equal(f.result, FAILOVER_KEPT);
        assert_int_equal(now_topology.writer, 0);
        assert_int_equal(count[FX_PROMOTE], 0);
        assert_int_equal(count[FX_START], 1);
        assert_int_equal(count[FX_UNFENCE], 1);
        assert_int_equal(view_followers(&v, 0), 2);
    }
}

/* In mode manual, too: no operator has asked for a cluster without a primary. */
static void failed_start_is_followed_by_a_failover(void **state)
{
    (void)state;
    static struct decision d;
    struct decide_policy p;
    decide_policy_default(&p);
    run_with_stop(VANISHES, BIT(FX_START), 0);
    assert_int_equal(f.result, FAILOVER_GAVE_UP);
    decide(&v, &f.memory, &p, AUTHORITY_HELD, &now_topology, now + 5 * SEC, &d);
    assert_true(d.start);
}

/* An aborted switchover has made it a replica. The journal has only an older position of it. */
static void lag_counts_from_a_demoted_writer(void **state)
{
    (void)state;
    setup_world(3);
    fp.failover_max_lag = 200;
    acknowledged_reset(&v.acknowledged, f.memory.system_identifier, f.memory.timeline, 5000, 0);
    kill_writer();
    coreview_replica(&v, 0, -1, 5000, 5000);
    coreview_ok(&v, 0, now);
    assert_int_not_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    fp.failover_max_lag = 4000;
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_true(last[FX_REPORT_LOSS].lost_bytes == 4000);
}

static void writer_dies_in_switchover(void **state)
{
    (void)state;
    setup_world(3);
    v.nodes[0].obs.flush_lsn = 5000;
    fp.failover_max_lag = 10000;
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    for (int i = 0; i < 20; i++) {
        (void)answer_one();
        now += 60 * MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    assert_int_equal(failover_state_of(&f), FAILOVER_CATCHUP);
    kill_writer();
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(now_topology.writer, 1);
    assert_true(last[FX_REPORT_LOSS].lost_bytes == 4000);
}

/* The old primary restarts while an abort lifts its fence, and may have come from a snapshot. */
static void abort_waits_for_the_comparison(void **state)
{
    (void)state;
    static const struct {
        enum acknowledged_state then;
        bool down, kept;
    } rows[] = {{ACKNOWLEDGED_CONFIRMED, false, true},
                {ACKNOWLEDGED_CONFIRMED, true, false},
                {ACKNOWLEDGED_SET_BACK, false, false},
                {ACKNOWLEDGED_CHECKING, false, false}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        setup_world(3);
        fails = BIT(FX_FENCE);
        assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
        while (!count[FX_UNFENCE])
            assert_true(answer_one());
        v.acknowledged.timeline = v.nodes[0].timeline;
        v.acknowledged.incarnation = v.nodes[0].obs.postmaster_start;
        v.acknowledged.state = ACKNOWLEDGED_CHECKING;
        assert_true(answer_one());
        assert_int_equal(count[FX_ANNOUNCE], 0);

        v.acknowledged.state = rows[i].then;
        if (rows[i].down)
            coreview_down(&v, 0, now);
        run();
        assert_int_equal(f.result, rows[i].kept ? FAILOVER_KEPT : FAILOVER_GAVE_UP);
        assert_int_equal(count[FX_ANNOUNCE], rows[i].kept);
    }
}

static void false_alarm(void **state)
{
    (void)state;
    setup_world(3);
    coreview_down(&v, 0, now - 1);
    mute = BIT(FX_DRAIN);
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    (void)answer_one();
    now += MS;
    coreview_ok(&v, 0, now);
    run();
    assert_int_equal(f.result, FAILOVER_KEPT);
    assert_int_equal(now_topology.writer, 0);
    assert_int_equal(count[FX_STOP_RECEIVER] + count[FX_PROMOTE], 0);
}

static void worker_does_not_drain(void **state)
{
    (void)state;
    setup_world(3);
    kill_writer();
    mute = BIT(FX_DRAIN);
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    run();
    assert_int_equal(f.result, FAILOVER_GAVE_UP);
    assert_int_equal(count[FX_PROMOTE], 0);
    assert_int_equal(now_topology.writer, TOPO_NO_WRITER);
}

static void waits_for_a_candidate(void **state)
{
    (void)state;
    setup_world(2);
    kill_writer();
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    coreview_down(&v, 1, now);
    for (int i = 0; i < 10; i++) {
        (void)answer_one();
        now += MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    now += 2 * SEC;
    event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    assert_int_equal(failover_state_of(&f), FAILOVER_WAITING);
    coreview_ok(&v, 1, now);
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    /* Nobody comes: the run ends in time. */
    setup_world(2);
    kill_writer();
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    coreview_down(&v, 1, now);
    run();
    assert_int_equal(f.result, FAILOVER_GAVE_UP);
}

/* A loaded machine may need more than the first try's time to stop a receiver. */
static void later_tries_have_more_time(void **state)
{
    (void)state;
    static const usec_t expected[] = {SEC, 2 * SEC, 4 * SEC, 4 * SEC};
    start_with_priority();
    mute = BIT(FX_STOP_RECEIVER);
    for (size_t i = 0; i < ARRAY_LEN(expected); i++) {
        for (int n = 0; n < 1000 && count[FX_STOP_RECEIVER] == 0; n++) {
            if (answer_one())
                continue;
            now += 10 * MS;
            event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
        }
        assert_int_equal(last[FX_STOP_RECEIVER].deadline - now, expected[i]);
        count[FX_STOP_RECEIVER] = 0;
    }
    mute = 0;
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
}

/* The members answer, so each wait is followed by another try. */
static void tries_share_one_deadline(void **state)
{
    (void)state;
    start_with_priority();
    mute = BIT(FX_STOP_RECEIVER);
    while (failover_running(&f) && now - f.started_at < 2 * fp.wait_timeout) {
        if (answer_one())
            continue;
        now += 100 * MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    assert_int_equal(f.result, FAILOVER_GAVE_UP);
    assert_true(now - f.started_at >= fp.wait_timeout);
}

static void partial_record(void **state)
{
    (void)state;
    setup_world(2);
    coreview_replica(&v, 1, 0, 1000, 990); /* replay will never reach what was received */
    kill_writer();
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_true(now - 10 * SEC < SEC);
}

static void promotion_fails(void **state)
{
    (void)state;
    setup_world(3);
    kill_writer();
    promote_works = false;
    fails = BIT(FX_PROMOTE);
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    for (int i = 0; i < 1000 && count[FX_PROMOTE] < 2; i++) {
        (void)answer_one();
        now += 20 * MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    assert_int_equal(count[FX_PROMOTE], 2); /* the next one is tried */
    assert_true(f.excluded == BIT(1));
    assert_int_equal(last[FX_PROMOTE].node, 2);
    promote_works = true;
    coreview_primary(&v, 2, 2, 1010);
    run();
    assert_int_equal(now_topology.writer, 2);
}

static void late_promotion_is_adopted(void **state)
{
    (void)state;
    setup_world(2);
    kill_writer();
    promote_works = false;
    fails = BIT(FX_PROMOTE);
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    for (int i = 0; i < 1000 && failover_state_of(&f) != FAILOVER_WAITING; i++) {
        (void)answer_one();
        now += 20 * MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    assert_int_equal(failover_state_of(&f), FAILOVER_WAITING);
    coreview_primary(&v, 1, 2, 1010); /* the answer was lost, the order was not */
    coreview_ok(&v, 1, now);
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(now_topology.writer, 1);
}

static void nothing_in_tilt(void **state)
{
    (void)state;
    setup_world(3);
    kill_writer();
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    int effects = count[FX_JOURNAL];
    v.tilt = true;
    assert_true(answer_one());
    now += SEC;
    event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    assert_int_equal(count[FX_HOLD], 0);
    assert_int_equal(count[FX_JOURNAL], effects);
    v.tilt = false;
    authority = AUTHORITY_LOST;
    event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    assert_int_equal(count[FX_HOLD], 0);
    authority = AUTHORITY_HELD;
    run(); /* the answer was not forgotten */
    assert_int_equal(f.result, FAILOVER_PROMOTED);
}

static void refusals(void **state)
{
    (void)state;
    setup_world(3);
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), ERR_REFUSED); /* the writer answers */
    assert_int_equal(start(FAILOVER_SWITCHOVER, 0, false), ERR_REFUSED); /* it is the writer */
    v.nodes[1].promotable = false;
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), ERR_REFUSED);
    v.tilt = true;
    assert_int_equal(start(FAILOVER_SWITCHOVER, 2, false), ERR_REFUSED);
    v.tilt = false;
    authority = AUTHORITY_LOST;
    assert_int_equal(start(FAILOVER_SWITCHOVER, 2, false), ERR_REFUSED);
    authority = AUTHORITY_HELD;
    kill_writer();
    assert_int_equal(start(FAILOVER_SWITCHOVER, 2, false), ERR_REFUSED);
    coreview_replica(&v, 2, -1, 1, 1);
    v.nodes[0].obs.flush_lsn = UINT64_C(1) << 40;
    assert_int_equal(start(FAILOVER_UNPLANNED, 2, false), ERR_REFUSED); /* too far behind */
    /* A dry run changes nothing. */
    struct failover_request r = {
        .kind = FAILOVER_UNPLANNED, .named = 2, .accept_loss = true, .force = true};
    struct failover_input in = input();
    assert_int_equal(failover_start(&f, &r, &in, NULL, NULL), 0);
    assert_false(failover_running(&f));
    assert_int_equal(start(FAILOVER_UNPLANNED, 2, true), 0); /* the operator accepts the loss */
    assert_int_equal(start(FAILOVER_UNPLANNED, 2, true), ERR_REFUSED); /* one at a time */
    run();
    assert_int_equal(now_topology.writer, 2);
    setup_world(2);
    f.memory.writer[0] = '\0';
    now_topology.writer = TOPO_NO_WRITER;
    assert_int_equal(start(FAILOVER_UNPLANNED, 1, false), ERR_REFUSED); /* no lineage known */
}

static void forced_over_a_living_writer(void **state)
{
    (void)state;
    setup_world(2);
    assert_int_equal(start(FAILOVER_UNPLANNED, 1, true), 0);
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(count[FX_FENCE], 1); /* it answers, so it is asked to stop */
}

static void cancel(void **state)
{
    (void)state;
    for (int at = 0; at < 60; at++) {
        setup_world(3);
        assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
        for (int i = 0; i < at && failover_running(&f); i++) {
            if (!answer_one()) {
                now += 10 * MS;
                event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
            }
        }
        bool promoted = count[FX_PROMOTE] > 0;
        event(FAILOVER_EV_CANCEL, FX_NONE, -1, 0);
        run();
        assert_int_equal(f.result, promoted ? FAILOVER_PROMOTED : FAILOVER_KEPT);
        assert_int_equal(now_topology.writer, promoted ? 1 : 0);
    }
}

/* Behind a promotion there is no way back: the journal is tried until it can be written, and nothing is announced
 * before. */
static void journal_fails_after_promotion(void **state)
{
    (void)state;
    setup_world(3);
    kill_writer();
    assert_int_equal(start(FAILOVER_UNPLANNED, -1, false), 0);
    for (int i = 0; i < 100 && failover_state_of(&f) != FAILOVER_ANNOUNCING; i++) {
        if (count[FX_PROMOTE])
            fails = BIT(FX_JOURNAL);
        if (!answer_one()) {
            now += 10 * MS;
            event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
        }
    }
    for (int i = 0; i < 2000; i++) {
        (void)answer_one();
        now += 10 * MS;
        event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
    }
    assert_int_equal(failover_state_of(&f), FAILOVER_ANNOUNCING);
    assert_int_equal(count[FX_ANNOUNCE], 0);
    assert_true(count[FX_JOURNAL] > 10);
    fails = 0;
    run();
    assert_int_equal(f.result, FAILOVER_PROMOTED);
    assert_int_equal(now_topology.writer, 1);
}

/* Found by the simulator: one lost answer must not leave the kept writer read-only. */
static void unfence_is_tried_again(void **state)
{
    (void)state;
    setup_world(2);
    v.nodes[0].obs.flush_lsn = 5000; /* the candidate never gets there: back */
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    assert_string_equal(f.memory.fenced, "pg1"); /* remembered before it is done */
    for (int i = 0; i < 10000 && count[FX_UNFENCE] < 3; i++) {
        fails = BIT(FX_UNFENCE);
        if (!answer_one()) {
            now += 10 * MS;
            event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
        }
    }
    assert_int_equal(count[FX_UNFENCE], 3);
    assert_int_equal(count[FX_ANNOUNCE], 0);
    fails = 0;
    run();
    assert_int_equal(f.result, FAILOVER_KEPT);
    assert_string_equal(f.memory.fenced, "");
    /* It never works: the writer is announced all the same, and node_need_fix goes on. */
    setup_world(2);
    v.nodes[0].obs.flush_lsn = 5000;
    fails = BIT(FX_UNFENCE);
    assert_int_equal(start(FAILOVER_SWITCHOVER, 1, false), 0);
    run();
    assert_int_equal(f.result, FAILOVER_KEPT);
    assert_int_equal(now_topology.writer, 0);
    assert_string_equal(f.memory.fenced, "pg1");
}

static void edges(void **state)
{
    (void)state;
    /* Every state but STEADY can be left, is reachable, and its name is unique. */
    uint64_t reached = BIT(FAILOVER_STEADY);
    for (int s = 1; s < FAILOVER_STATE_NR; s++) {
        assert_non_null(failover_states[s].name);
        assert_true(failover_states[s].allowed != 0);
        assert_false(failover_states[s].allowed & BIT(s));
        reached |= failover_states[s].allowed;
        for (int t = 1; t < s; t++)
            assert_string_not_equal(failover_states[s].name, failover_states[t].name);
    }
    for (int s = 1; s < FAILOVER_STATE_NR; s++)
        assert_true(reached & BIT(s));
    /* Promotion can be left forward only. */
    assert_true(failover_states[FAILOVER_ANNOUNCING].allowed == BIT(FAILOVER_REPOINTING));
    for (int k = 0; k < FX_NR; k++)
        assert_string_not_equal(failover_effect_name((enum failover_effect_kind)k), "invalid");
}

static void mutate(struct prng *g)
{
    int i = (int)prng_below(g, v.n_nodes);
    switch (prng_below(g, 8)) {
    case 0:
        coreview_down(&v, i, now);
        break;
    case 1:
    case 2:
        coreview_ok(&v, i, now);
        break;
    case 3:
        if (v.nodes[i].obs.role == ROLE_REPLICA)
            coreview_replica(&v, i, -1, view_position(&v, i) + prng_below(g, 3),
                             view_position(&v, i));
        break;
    case 4:
        promote_works = prng_below(g, 2);
        break;
    case 5:
        fails = prng_below(g, 3) ? 0 : BIT(prng_below(g, FX_NR));
        break;
    case 6:
        mute = prng_below(g, 3) ? 0 : BIT(prng_below(g, FX_NR));
        break;
    case 7:
        v.tilt = prng_below(g, 4) == 0;
        break;
    }
}

/* The machine's own checks (BUG) are the oracle, besides: promotions only after hold and drain, and every run ends. */
static void random_events(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 400; seed++) {
        struct prng g;
        prng_init(&g, seed);
        setup_world(2 + (int)prng_below(&g, 4));
        bool planned = prng_below(&g, 2);
        if (!planned)
            kill_writer();
        assert_int_equal(start(planned ? FAILOVER_SWITCHOVER : FAILOVER_UNPLANNED, -1, false), 0);
        for (int i = 0; i < 300 && failover_running(&f); i++) {
            if (prng_below(&g, 3) == 0)
                mutate(&g);
            if (prng_below(&g, 50) == 0)
                event(FAILOVER_EV_CANCEL, FX_NONE, -1, 0);
            if (prng_below(&g, 4) == 0) /* stray and doubled answers */
                event(prng_below(&g, 2) ? FAILOVER_EV_DONE : FAILOVER_EV_FAILED,
                      (enum failover_effect_kind)(1 + prng_below(&g, FX_NR - 1)),
                      (int)prng_below(&g, v.n_nodes), now_topology.epoch);
            if (!answer_one()) {
                now += (usec_t)prng_below(&g, 500) * MS;
                event(FAILOVER_EV_TICK, FX_NONE, -1, 0);
            }
            assert_true(count[FX_PROMOTE] == 0 ||
                        (count[FX_HOLD] && f.drained_epoch >= f.hold_epoch));
        }
        v.tilt = false;
        fails = mute = 0;
        /* Behind a promotion the machine waits for the journal without a limit, so that answer is only late. */
        if (failover_state_of(&f) == FAILOVER_ANNOUNCING && f.journaling)
            event(FAILOVER_EV_DONE, FX_JOURNAL, -1, now_topology.epoch);
        run();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(automatic),
        cmocka_unit_test(loss_begins_at_the_fork),
        cmocka_unit_test(one_replica_and_sixty_three),
        cmocka_unit_test(named_is_fast_forwarded),
        cmocka_unit_test(promotion_waits_for_the_leases_of_others),
        cmocka_unit_test(candidate_loses_an_old_fence_with_its_promotion),
        cmocka_unit_test(run_ends_if_a_replica_cannot_be_compared),
        cmocka_unit_test(preferred_node_fetches_or_is_passed_over),
        cmocka_unit_test(preferred_node_has_time_to_replay_what_it_fetched),
        cmocka_unit_test(switchover),
        cmocka_unit_test(switchover_goes_back),
        cmocka_unit_test(switchover_waits_for_a_slow_fence),
        cmocka_unit_test(switchover_waits_for_a_suspect_candidate),
        cmocka_unit_test(switchover_repeats_a_failed_stop),
        cmocka_unit_test(switchover_steps_down),
        cmocka_unit_test(step_down_is_not_the_end),
        cmocka_unit_test(switchover_stops_the_old_primary),
        cmocka_unit_test(abort_starts_the_old_primary),
        cmocka_unit_test(failed_start_is_followed_by_a_failover),
        cmocka_unit_test(lag_counts_from_a_demoted_writer),
        cmocka_unit_test(writer_dies_in_switchover),
        cmocka_unit_test(abort_waits_for_the_comparison),
        cmocka_unit_test(false_alarm),
        cmocka_unit_test(worker_does_not_drain),
        cmocka_unit_test(waits_for_a_candidate),
        cmocka_unit_test(later_tries_have_more_time),
        cmocka_unit_test(tries_share_one_deadline),
        cmocka_unit_test(partial_record),
        cmocka_unit_test(promotion_fails),
        cmocka_unit_test(late_promotion_is_adopted),
        cmocka_unit_test(nothing_in_tilt),
        cmocka_unit_test(refusals),
        cmocka_unit_test(forced_over_a_living_writer),
        cmocka_unit_test(cancel),
        cmocka_unit_test(journal_fails_after_promotion),
        cmocka_unit_test(unfence_is_tried_again),
        cmocka_unit_test(edges),
        cmocka_unit_test(random_events),
    };
    return cmocka_run_group_tests_name("failover", tests, NULL, NULL);
}
