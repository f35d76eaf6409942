/* What SQL, rejoin_command and node_command are asked to do with a node, and when they are asked nothing. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/str.h"
#include "replication/core/decide/node_need.h"

enum { PRIMARY, REPLICA, NODE };

/* pg0 is the primary of timeline 2, which began at 1000. The two others stream from it. */
static struct view v;
static struct decide_memory m;
static struct decision d;
static struct node_repair_facts f;
static struct node_repair r;

static void serve(int i, enum topo_role role, uint32_t timeline, lsn_t lsn)
{
    struct view_node *n = &v.nodes[i];
    n->seen = true;
    n->timeline = timeline;
    n->health = (struct health){.verdict = HEALTH_OK, .reason = HEALTH_ANSWERS};
    n->obs = (struct observation){.role = role,
                                  .system_identifier = 7,
                                  .flush_lsn = lsn,
                                  .replay_lsn = lsn,
                                  .streaming = role == ROLE_REPLICA,
                                  .sender_host = "pg0",
                                  .sender_port = 5432,
                                  .has_primary_conninfo = true,
                                  .primary_conninfo_host = "pg0",
                                  .primary_conninfo_port = 5432};
}

static void stop(int i, enum health_reason reason)
{
    v.nodes[i].health = (struct health){.verdict = HEALTH_DOWN, .reason = reason, .since = f.now};
}

static void lose_primary(enum decide_verdict verdict)
{
    stop(PRIMARY, HEALTH_REFUSED);
    d = (struct decision){.verdict = verdict, .kept = -1};
}

static int set_up(void **state)
{
    static const char *const names[] = {"pg0", "pg1", "pg2"};
    (void)state;
    view_init(&v, "main");
    for (int i = 0; i < 3; i++) {
        (void)str_copy(v.nodes[view_add_node(&v, names[i])].host, TOPO_HOST_MAX, names[i]);
        serve(i, i == PRIMARY ? ROLE_PRIMARY : ROLE_REPLICA, 2, 2000);
    }
    v.lineage = (struct timeline_history){.timeline = 2, .n = 1, .forks = {{1, 1000}}};
    m = (struct decide_memory){.system_identifier = 7, .timeline = 2, .writer = "pg0"};
    d = (struct decision){.verdict = DECIDE_STEADY, .kept = PRIMARY};
    f = (struct node_repair_facts){
        .view = &v, .memory = &m, .decision = &d, .detached_host = "/nowhere", .now = USEC_PER_SEC};
    r = (struct node_repair){0};
    (void)node_repair_next(&r, &f, NODE);
    return 0;
}

/* Returns the first step within so many seconds. */
static struct node_repair_step step_within(int node, int seconds)
{
    struct node_repair_step step = {0};
    for (int i = 0; i < seconds * 10 && !step.action && !step.cancel; i++) {
        f.now += 100 * USEC_PER_MS;
        v.nodes[node].watched_to = f.now;
        step = node_repair_next(&r, &f, node);
    }
    return step;
}

#define ASKS(node, seconds, what) \
    assert_int_equal(step_within(node, seconds).action, NODE_ACTION_##what)
#define ENDS(result)                            \
    node_repair_ended(&r, NODE_RESULT_##result, \
                      NODE_RESULT_##result == NODE_RESULT_DONE ? "" : "why", f.now)

static void an_unseen_node_is_started_while_the_primary_is_fenced(void **state)
{
    (void)state;
    v.nodes[NODE].seen = false;
    v.nodes[NODE].timeline = 0;
    v.nodes[NODE].obs = (struct observation){0};
    stop(NODE, HEALTH_REFUSED);
    ASKS(NODE, 9, REWIND);
    ENDS(AGAIN);
    v.nodes[PRIMARY].obs.read_only = true;
    ASKS(NODE, 9, START_REPLICA);
}

/* Only a disk that was read since the primary's start ends the mark. */
static void a_restart_of_the_primary_asks_for_the_disk_again(void **state)
{
    (void)state;
    serve(NODE, ROLE_PRIMARY, 1, 9000);
    stop(NODE, HEALTH_REFUSED);
    v.nodes[NODE].history = HISTORY_UNCOMPARED;
    ASKS(NODE, 9, STATUS);
    ENDS(DONE);
    ASKS(NODE, 9, START_REPLICA);
    ENDS(REFUSED);
    (void)node_repair_next(&r, &f, NODE);
    assert_int_equal(r.state, NODE_REPAIR_PROTECTED);
    ASKS(NODE, 9, NONE);
    v.nodes[PRIMARY].incarnation_since = f.now;
    ASKS(NODE, 9, STATUS);
}

/* Nothing shows where its timeline has ended, and it is not repointed before its comparison. */
static void a_detached_replica_that_cannot_be_compared_is_shown(void **state)
{
    (void)state;
    v.lineage = (struct timeline_history){0};
    serve(NODE, ROLE_REPLICA, 1, 9000);
    v.nodes[NODE].obs.streaming = false;
    (void)str_copy(v.nodes[NODE].obs.primary_conninfo_host, TOPO_HOST_MAX, f.detached_host);
    v.nodes[NODE].history = HISTORY_UNCOMPARED;
    v.nodes[NODE].slot = NODE_SLOT_WITHHELD;
    ASKS(NODE, 9, NONE);
    assert_int_equal(r.state, NODE_REPAIR_NONE);
    ASKS(NODE, 9, NONE);
    assert_int_equal(r.state, NODE_REPAIR_PROTECTED);
}

/* Its WAL ends beyond the primary's, whose history is not known. Each try of its receiver shows as a stream for a moment. */
static void a_refused_receiver_does_not_delay_the_rewind(void **state)
{
    struct node_repair_step step = {0};
    (void)state;
    v.lineage = (struct timeline_history){0};
    serve(NODE, ROLE_REPLICA, 1, 9000);
    for (int tries = 0; tries < 3 && !step.action; tries++) {
        v.nodes[NODE].obs.streaming = true;
        (void)node_repair_next(&r, &f, NODE);
        v.nodes[NODE].obs.streaming = false;
        step = step_within(NODE, 5);
    }
    assert_int_equal(step.action, NODE_ACTION_REWIND);
}

static void a_stopped_replica_is_started_and_then_rewound(void **state)
{
    (void)state;
    ASKS(NODE, 100, NONE);
    stop(NODE, HEALTH_SILENT);
    for (int i = 0; i < 20; i++) {
        ASKS(NODE, 9, START_REPLICA);
        ENDS(AGAIN);
        assert_string_equal(r.error, "why");
    }
    ASKS(NODE, 9, START_REPLICA);
    ENDS(FAILED);
    ASKS(NODE, 9, REWIND);
    ENDS(AGAIN);
    ASKS(NODE, 9, START_REPLICA);
    ENDS(REFUSED);
    ASKS(NODE, 31, REWIND);
    ENDS(DONE);
    assert_int_equal(r.state, NODE_REPAIR_CATCHING_UP);
    serve(NODE, ROLE_REPLICA, 2, 2000);
    ASKS(NODE, 100, NONE);
    assert_int_equal(r.state, NODE_REPAIR_NONE);
    assert_string_equal(r.error, "");
}

static void an_old_primary_is_never_started_as_it_is(void **state)
{
    (void)state;
    serve(NODE, ROLE_PRIMARY, 1, 1100);
    d.fenced = 1 << NODE;
    ASKS(NODE, 1, REWIND);
    ENDS(FAILED);
    stop(NODE, HEALTH_REFUSED);
    ASKS(NODE, 2, REWIND);
    ENDS(AGAIN);
    lose_primary(DECIDE_DOWN_NO_CANDIDATE);
    ASKS(NODE, 100, NONE);
    assert_int_equal(r.state, NODE_REPAIR_WAITING);
}

/* decide() does not count a second name of the primary as fenced. */
static void another_name_of_the_primary_is_not_rewound(void **state)
{
    (void)state;
    serve(NODE, ROLE_PRIMARY, 2, 2000);
    ASKS(NODE, 100, NONE);
}

static void a_diverged_replica_is_rewound(void **state)
{
    (void)state;
    serve(NODE, ROLE_REPLICA, 1, 1100);
    ASKS(NODE, 2, NONE);
    ASKS(NODE, 2, REWIND);
}

static void rejoin_command_wins(void **state)
{
    (void)state;
    f.has_rejoin_command = true;
    serve(NODE, ROLE_PRIMARY, 1, 1100);
    stop(NODE, HEALTH_REFUSED);
    ASKS(NODE, 100, NONE);
    assert_int_equal(r.state, NODE_REPAIR_HOOK);
}

static void only_automatic_copies_a_replica_whose_wal_is_gone(void **state)
{
    (void)state;
    serve(NODE, ROLE_REPLICA, 2, 1500);
    for (int i = 0; i < 11; i++) {
        v.nodes[NODE].obs.streaming = i == 5;
        ASKS(NODE, 1, NONE);
    }
    ASKS(NODE, 2, REWIND);
    ENDS(NEEDS_COPY);
    ASKS(NODE, 1000, NONE);
    assert_int_equal(r.state, NODE_REPAIR_NEEDS_REBUILD);
    f.automatic_rebuild = f.hands_off = true;
    ASKS(NODE, 100, NONE);
    f.hands_off = false;
    ASKS(NODE, 1, STOP);
    ENDS(DONE);
    stop(NODE, HEALTH_REFUSED);
    ASKS(NODE, 1, CLONE);
    ENDS(DONE);
    v.nodes[NODE].health.reason = HEALTH_STARTING_LONG;
    ASKS(NODE, 10, NONE);
    serve(NODE, ROLE_REPLICA, 2, 2000);
    ASKS(NODE, 1, DISCARD);
    ENDS(AGAIN);
    assert_null(node_repair_rebuild_error(&r));
    ASKS(NODE, 2, DISCARD);
    assert_null(node_repair_rebuild_error(&r));
    ENDS(AGAIN);
    ASKS(NODE, 3, DISCARD);
    ENDS(AGAIN);
    assert_non_null(node_repair_rebuild_error(&r));
    ASKS(NODE, 5, DISCARD);
    ENDS(DONE);
    ASKS(NODE, 100, NONE);
}

static void a_delayed_or_paused_replica_is_not_stuck(void **state)
{
    (void)state;
    struct observation *o = &v.nodes[NODE].obs;
    o->streaming = false;
    o->delayed = true;
    ASKS(NODE, 100, NONE);
    o->delayed = false;
    o->replay_paused = true;
    ASKS(NODE, 100, NONE);
}

static void hands_off(void **state)
{
    (void)state;
    bool *const reasons[] = {&v.nodes[NODE].drained, &f.hands_off, &v.nodes[NODE].found, &v.tilt};
    stop(NODE, HEALTH_REFUSED);
    for (size_t i = 0; i < ARRAY_LEN(reasons); i++) {
        *reasons[i] = true;
        ASKS(NODE, 100, NONE);
        *reasons[i] = false;
    }
    assert_int_equal(r.state, NODE_REPAIR_LEFT_ALONE);
    f.run = NODE_REPAIR_RUN_WORKS;
    ASKS(NODE, 100, NONE);
    f.run = NODE_REPAIR_NO_RUN;
    m.writer[0] = '\0';
    ASKS(NODE, 100, NONE);
    m.writer[0] = 'p';
    f.busy = 1 << NODE;
    ASKS(NODE, 100, NONE);
    f.busy = 0;
    ASKS(NODE, 1, NONE);
    ASKS(NODE, 2, START_REPLICA);
}

static void the_primary_is_started_only_if_nothing_replaces_it(void **state)
{
    (void)state;
    lose_primary(DECIDE_DOWN_TOO_SOON);
    ASKS(PRIMARY, 100, NONE);
    d.verdict = DECIDE_DOWN_QUORUM;
    f.run = NODE_REPAIR_RUN_WAITS;
    ASKS(PRIMARY, 100, NONE);
    f.run = NODE_REPAIR_NO_RUN;
    m.target[0] = 'x';
    ASKS(PRIMARY, 100, NONE);
    m.target[0] = '\0';
    v.nodes[REPLICA].timeline = 3;
    ASKS(PRIMARY, 100, NONE);
    v.nodes[REPLICA].timeline = 2;
    stop(PRIMARY, HEALTH_SILENT);
    ASKS(PRIMARY, 100, NONE);
    stop(PRIMARY, HEALTH_REFUSED);
    ASKS(PRIMARY, 2, START_PRIMARY);
    assert_true(node_repair_starts_primary(&r, f.now + 29 * USEC_PER_SEC));
    assert_false(node_repair_starts_primary(&r, f.now + 30 * USEC_PER_SEC));
    f.automatic_rebuild = true;
    ENDS(NEEDS_COPY);
    assert_false(node_repair_starts_primary(&r, f.now));
    ASKS(PRIMARY, 2, START_PRIMARY);
    ENDS(DONE);
    assert_true(node_repair_starts_primary(&r, f.now));
}

static void a_node_that_was_promoted_unseen_is_started_as_the_primary(void **state)
{
    (void)state;
    lose_primary(DECIDE_DOWN_QUORUM);
    (void)str_copy(m.target, sizeof(m.target), "pg2");
    stop(NODE, HEALTH_REFUSED);
    ASKS(NODE, 2, START_REPLICA);
    ENDS(REFUSED);
    const struct node_repair_step step = step_within(NODE, 2);
    assert_int_equal(step.action, NODE_ACTION_START_PRIMARY);
    assert_int_equal(step.timeline, 3);
}

static void a_rebuild_is_refused_or_ends_with_its_primary(void **state)
{
    (void)state;
    struct err e = {0};
    assert_int_equal(node_repair_rebuild(&r, &f, PRIMARY, &e), ERR_REFUSED);
    m.quorum = (struct quorum_record){.n = 1, .c = {{.k = 2}}};
    assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), ERR_REFUSED);
    assert_non_null(strstr(e.text, "tanist drain pg2"));
    v.nodes[NODE].drained = true;
    assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), 0);
    ASKS(NODE, 1, STOP);
    ENDS(DONE);
    stop(NODE, HEALTH_REFUSED);
    ASKS(NODE, 1, CLONE);
    assert_null(step_within(NODE, 1000).cancel);
    m.timeline++;
    assert_non_null(step_within(NODE, 1).cancel);
    ENDS(FAILED);
    assert_false(node_repair_rebuilding(&r));
    assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), ERR_REFUSED);
}

static void only_the_copy_that_was_ordered_so_is_in_place(void **state)
{
    (void)state;
    struct err e = {0};
    assert_int_equal(node_repair_rebuild_in_place(&r, &f, PRIMARY, &e), ERR_REFUSED);
    assert_false(r.in_place);
    assert_int_equal(node_repair_rebuild_in_place(&r, &f, NODE, &e), 0);
    assert_true(r.in_place);
    ASKS(NODE, 1, STOP);
    node_repair_ended(&r, NODE_RESULT_REFUSED, "no room", f.now);
    ASKS(NODE, 5, NONE);
    assert_false(node_repair_rebuilding(&r));
    assert_string_equal(r.rebuild_error, "no room");

    assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), 0);
    assert_int_equal(node_repair_rebuild_in_place(&r, &f, NODE, &e), 0);
    assert_false(r.in_place);
    assert_string_equal(r.rebuild_error, "");
}

static void only_replicas_that_confirm_commits_can_stand_in(void **state)
{
    (void)state;
    struct err e = {0};
    struct view_node *other = &v.nodes[REPLICA];
    bool *const reasons[] = {&other->drained, &other->obs.delayed, &f.quorum.other_zone};
    m.quorum = (struct quorum_record){.n = 1, .c = {{.k = 1}}};
    v.nodes[PRIMARY].zone[0] = other->zone[0] = 'a';
    v.nodes[NODE].zone[0] = 'b';
    v.nodes[NODE].drained = v.nodes[NODE].rolling = true;
    for (size_t i = 0; i < ARRAY_LEN(reasons); i++) {
        *reasons[i] = true;
        assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), ERR_REFUSED);
        *reasons[i] = false;
    }
    assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), 0);
}

/* A diverged replica streams, but never replays what it gets. */
static void the_quorum_neither_counts_nor_needs_a_diverged_replica(void **state)
{
    (void)state;
    struct err e = {0};
    m.quorum = (struct quorum_record){.n = 1, .c = {{.k = 1}}};
    v.nodes[REPLICA].history = HISTORY_DIVERGED;
    assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), ERR_REFUSED);
    assert_non_null(strstr(e.text, "the quorum needs pg2"));
    v.nodes[NODE].history = HISTORY_DIVERGED;
    assert_int_equal(node_repair_rebuild(&r, &f, NODE, &e), 0);
}

static void a_new_leader_discards_what_the_last_one_may_have_left(void **state)
{
    (void)state;
    r = (struct node_repair){0};
    v.nodes[NODE].obs.streaming = false;
    ASKS(NODE, 5, NONE);
    v.nodes[NODE].obs.streaming = true;
    ASKS(NODE, 1, DISCARD);
    assert_int_equal(node_repair_shown(&r), NODE_REPAIR_NONE);
}

static void a_rewind_that_keeps_failing_gives_way_to_a_copy(void **state)
{
    (void)state;
    static const struct {
        enum node_result result;
        uint32_t timeline;
        bool automatic, copied;
    } rows[] = {
        {NODE_RESULT_FAILED, 1, true, true},
        /* It reports success, and the replica is still diverged. */
        {NODE_RESULT_DONE, 1, true, true},
        {NODE_RESULT_FAILED, 1, false, false},
        {NODE_RESULT_AGAIN, 1, true, false},
        {NODE_RESULT_REFUSED, 1, true, false},
        /* The replica does not stream for another reason than its history. */
        {NODE_RESULT_DONE, 2, true, false},
        {NODE_RESULT_FAILED, 2, true, false},
    };
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        assert_int_equal(set_up(NULL), 0);
        f.automatic_rebuild = rows[k].automatic;
        serve(NODE, ROLE_REPLICA, rows[k].timeline, 1100);
        v.nodes[NODE].obs.streaming = false;
        for (int i = 0; i < (rows[k].copied ? 3 : 20); i++) {
            ASKS(NODE, 100, REWIND);
            node_repair_ended(&r, rows[k].result, rows[k].result == NODE_RESULT_DONE ? "" : "why",
                              f.now);
        }
        assert_int_equal(step_within(NODE, 100).action,
                         rows[k].copied ? NODE_ACTION_STOP : NODE_ACTION_REWIND);
    }
}

static void a_mark_may_outlast_the_new_copy(void **state)
{
    (void)state;
    v.nodes[NODE].history = HISTORY_DIVERGED;
    serve(NODE, ROLE_REPLICA, 2, 1500);
    r.state = NODE_REPAIR_REBUILD_DUE;
    ASKS(NODE, 1, STOP);
    ENDS(DONE);
    stop(NODE, HEALTH_REFUSED);
    ASKS(NODE, 1, CLONE);
    ENDS(DONE);
    serve(NODE, ROLE_REPLICA, 2, 2000);
    v.nodes[NODE].history = HISTORY_DIVERGED;
    ASKS(NODE, 5, NONE);
    v.nodes[NODE].history = HISTORY_SHARED;
    ASKS(NODE, 1, DISCARD);
    ENDS(DONE);
    ASKS(NODE, 5, NONE);
    assert_int_equal(r.state, NODE_REPAIR_NONE);
}

static void a_protected_node_is_not_copied_after_failed_rewinds(void **state)
{
    (void)state;
    f.automatic_rebuild = true;
    serve(NODE, ROLE_REPLICA, 1, 1100);
    for (int i = 0; i < 3; i++) {
        ASKS(NODE, 100, REWIND);
        ENDS(FAILED);
    }
    v.nodes[NODE].history = HISTORY_UNVERIFIED;
    ASKS(NODE, 1000, NONE);
    assert_int_equal(r.state, NODE_REPAIR_PROTECTED);
}

/* Returns the first fix within so many seconds. */
static enum node_fix fix_within(int node, int seconds)
{
    enum node_fix fix = NODE_FIX_NONE;
    for (int i = 0; i < seconds * 10 && !fix; i++) {
        f.now += 100 * USEC_PER_MS;
        fix = node_need_fix(&r, &f, node);
    }
    return fix;
}

#define FIXES(node, seconds, what) assert_int_equal(fix_within(node, seconds), NODE_FIX_##what)

static void only_a_fence_of_tanist_is_removed(void **state)
{
    (void)state;
    v.nodes[PRIMARY].obs.read_only = true;
    FIXES(PRIMARY, 100, NONE);
    f.interrupted = true;
    FIXES(PRIMARY, 1, UNFENCE);
    FIXES(PRIMARY, 4, NONE);
    f.interrupted = false;
    (void)str_copy(m.fenced, sizeof(m.fenced), "pg0");
    FIXES(PRIMARY, 2, UNFENCE);
    v.nodes[PRIMARY].health.verdict = HEALTH_SUSPECT;
    FIXES(PRIMARY, 100, NONE);
    serve(PRIMARY, ROLE_PRIMARY, 2, 2000);
    FIXES(PRIMARY, 100, NONE);
}

static void stray_replicas_are_repointed(void **state)
{
    (void)state;
    static const struct {
        const char *host, *slot;
        bool streams, from_primary, found, stray;
    } rows[] = {
        {"pg0", "", .streams = true},
        /* Its receiver will find the primary by itself. */
        {"pg0", "", .stray = false},
        {"", "", .stray = true},
        {"", "", .found = true},
        {"/nowhere", "", .stray = true},
        {"pg1", "", .stray = true},
        {"elsewhere", "", .stray = false},
        {"pg1", "", .streams = true, .from_primary = true, .stray = true},
        /* A cascade stays, unless tanist has made it when pg1 was the primary. */
        {"pg1", "", .streams = true},
        {"pg1", "tanist_pg2", .streams = true, .stray = true},
    };
    for (size_t k = 0; k < ARRAY_LEN(rows); k++) {
        struct observation *o = &v.nodes[NODE].obs;
        assert_int_equal(set_up(NULL), 0);
        (void)str_copy(o->primary_conninfo_host, TOPO_HOST_MAX, rows[k].host);
        (void)str_copy(o->sender_host, TOPO_HOST_MAX, rows[k].host);
        (void)str_copy(o->receiver_slot, TOPO_NAME_MAX, rows[k].slot);
        o->has_primary_conninfo = rows[k].host[0] != '\0';
        o->streaming = rows[k].streams;
        v.nodes[NODE].found = rows[k].found;
        if (rows[k].from_primary)
            serve(REPLICA, ROLE_PRIMARY, 1, 900);
        assert_int_equal(fix_within(NODE, 5), rows[k].stray ? NODE_FIX_REPOINT : NODE_FIX_NONE);
        lose_primary(DECIDE_DOWN_MANUAL);
        FIXES(NODE, 100, NONE);
    }
}

static void a_silent_replica_is_repointed_before_it_is_rewound(void **state)
{
    (void)state;
    v.nodes[NODE].obs.streaming = false;
    ASKS(NODE, 5, NONE);
    FIXES(NODE, 2, REPOINT);
    ASKS(NODE, 5, NONE);
    ASKS(NODE, 2, REWIND);
    FIXES(NODE, 55, NONE);
    FIXES(NODE, 10, REPOINT);
}

static void an_old_primary_is_fenced_before_it_rejoins(void **state)
{
    (void)state;
    serve(NODE, ROLE_PRIMARY, 1, 1100);
    d.fenced = f.busy = 1 << NODE;
    f.has_node_command = true;
    FIXES(NODE, 1, FENCE);
    v.nodes[NODE].obs.read_only = true;
    FIXES(NODE, 100, NONE);
    f.has_rejoin_command = true;
    v.nodes[NODE].history = HISTORY_UNVERIFIED;
    FIXES(NODE, 100, NONE);
    v.nodes[NODE].history = HISTORY_SHARED;
    FIXES(NODE, 1, REJOIN);
    stop(NODE, HEALTH_REFUSED);
    FIXES(NODE, 100, NONE);
    r.rejoin_failed = true;
    FIXES(NODE, 1, REJOIN);
    FIXES(NODE, 50, NONE);
    node_need_reload(&r);
    FIXES(NODE, 1, REJOIN);
}

static void a_diverged_replica_rejoins_without_node_command(void **state)
{
    (void)state;
    serve(NODE, ROLE_REPLICA, 1, 1100);
    FIXES(NODE, 2, NONE);
    FIXES(NODE, 2, REJOIN);
}

static void a_slow_witness_delays_no_other_fix(void **state)
{
    (void)state;
    f.receiver_timeout = 2 * USEC_PER_SEC;
    node_need_pause(&r, &v.nodes[NODE], f.now);
    FIXES(NODE, 4, NONE);
    FIXES(NODE, 2, WITNESS);
    f.misconfigured = 1 << NODE;
    FIXES(NODE, 1, REPOINT);
}

static void a_primary_loses_the_timeout_of_a_witness(void **state)
{
    (void)state;
    usec_t *has = &v.nodes[PRIMARY].obs.receiver_timeout;
    f.configured_receiver_timeout = 5 * USEC_PER_SEC;
    FIXES(PRIMARY, 100, NONE);
    *has = 3 * USEC_PER_SEC;
    FIXES(PRIMARY, 100, NONE);
    *has = 5 * USEC_PER_SEC;
    FIXES(PRIMARY, 1, RESET_WITNESS);
    FIXES(PRIMARY, 58, NONE);
    *has = 2 * USEC_PER_SEC;
    FIXES(PRIMARY, 3, RESET_WITNESS);
}

/* Both nodes share `r` here, like one node in its two roles. */
static void a_change_of_role_ends_the_pause_of_both_timeout_fixes(void **state)
{
    (void)state;
    f.receiver_timeout = v.nodes[PRIMARY].obs.receiver_timeout = 2 * USEC_PER_SEC;
    for (int round = 0; round < 2; round++) {
        FIXES(NODE, 1, WITNESS);
        FIXES(PRIMARY, 1, RESET_WITNESS);
    }
}

static void output_is_parsed(void **state)
{
    (void)state;
    static struct node_report report;
    assert_false(node_report_take(&report, "pg_rewind: a=b"));
    assert_false(node_report_take(&report, "tanist: no fact"));
    assert_true(node_report_take(&report, "tanist: later=1"));
    assert_true(node_report_take(&report, "tanist: progress=1/0"));
    assert_int_equal(node_report_percent(&report), -1);
    assert_true(node_report_take(&report, "tanist: progress=30/20"));
    assert_true(node_report_take(&report, "tanist: progress=1/18446744073709551615"));
    assert_int_equal(node_report_percent(&report), 100);
    assert_true(node_report_take(&report, "tanist: error=set a=b"));
    assert_string_equal(report.error, "set a=b");
    assert_true(node_report_take(&report, "tanist: checkpoint=1/A"));
    assert_int_equal(report.checkpoint, 0x10000000A);
    for (int i = 0; i < 2 * NODE_REPORT_WARNINGS_MAX; i++)
        assert_true(node_report_take(&report, "tanist: warning=w"));
    assert_int_equal(report.n_warnings, NODE_REPORT_WARNINGS_MAX);
}

#define TEST(name) cmocka_unit_test_setup(name, set_up)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_refused_receiver_does_not_delay_the_rewind),
        TEST(a_stopped_replica_is_started_and_then_rewound),
        TEST(an_unseen_node_is_started_while_the_primary_is_fenced),
        TEST(an_old_primary_is_never_started_as_it_is),
        TEST(another_name_of_the_primary_is_not_rewound),
        TEST(a_diverged_replica_is_rewound),
        TEST(rejoin_command_wins),
        TEST(only_automatic_copies_a_replica_whose_wal_is_gone),
        TEST(a_delayed_or_paused_replica_is_not_stuck),
        TEST(hands_off),
        TEST(the_primary_is_started_only_if_nothing_replaces_it),
        TEST(a_node_that_was_promoted_unseen_is_started_as_the_primary),
        TEST(a_rebuild_is_refused_or_ends_with_its_primary),
        TEST(only_the_copy_that_was_ordered_so_is_in_place),
        TEST(only_replicas_that_confirm_commits_can_stand_in),
        TEST(the_quorum_neither_counts_nor_needs_a_diverged_replica),
        TEST(a_new_leader_discards_what_the_last_one_may_have_left),
        TEST(a_rewind_that_keeps_failing_gives_way_to_a_copy),
        TEST(a_mark_may_outlast_the_new_copy),
        TEST(a_protected_node_is_not_copied_after_failed_rewinds),
        TEST(only_a_fence_of_tanist_is_removed),
        TEST(a_restart_of_the_primary_asks_for_the_disk_again),
        TEST(a_detached_replica_that_cannot_be_compared_is_shown),
        TEST(stray_replicas_are_repointed),
        TEST(a_silent_replica_is_repointed_before_it_is_rewound),
        TEST(an_old_primary_is_fenced_before_it_rejoins),
        TEST(a_diverged_replica_rejoins_without_node_command),
        TEST(a_slow_witness_delays_no_other_fix),
        TEST(a_primary_loses_the_timeout_of_a_witness),
        TEST(a_change_of_role_ends_the_pause_of_both_timeout_fixes),
        TEST(output_is_parsed),

    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
