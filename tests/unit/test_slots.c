/* Slots: names, lists, plans, what subscribers wait for, and advice. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/core/conninfo.h"
#include "replication/core/decide/slots_advice.h"
#include "replication/core/decide/slots_logical.h"
#include "replication/core/decide/slots_plan.h"
#include "replication/core/decide/slots_withheld.h"
#include "coreview.h"

static struct view v;
static struct observe_slots lists[TOPO_NODES_MAX];
static struct slots_look look;
static struct slots_plan plan;

static void slot_names(void **state)
{
    (void)state;
    char a[TOPO_NAME_MAX], b[TOPO_NAME_MAX], long_name[TOPO_NAME_MAX];
    slots_name("pg_2", a);
    assert_string_equal(a, "tanist_pg_2");
    slots_name("pg-2", a);
    slots_name("pg.2", b);
    assert_string_not_equal(a, b);
    assert_memory_equal(a, "tanist_pg_2_", 12);
    slots_name("PG_2", b);
    assert_string_not_equal(b, "tanist_pg_2");
    memset(long_name, 'a', sizeof(long_name) - 1);
    long_name[sizeof(long_name) - 1] = '\0';
    slots_name(long_name, a);
    long_name[sizeof(long_name) - 2] = 'b';
    slots_name(long_name, b);
    assert_string_not_equal(a, b);
    assert_true(strlen(a) < TOPO_NAME_MAX);
    for (const char *s = a; *s; s++)
        assert_true((*s >= 'a' && *s <= 'z') || (*s >= '0' && *s <= '9') || *s == '_');
    long_name[56] = '\0'; /* 7 + 56 = 63: fits as it is */
    slots_name(long_name, a);
    assert_int_equal(strlen(a), 63);
    assert_memory_equal(a + 7, long_name, 56);
}

/* Positions are counted in segments of 100 bytes. Every node is at END, and has its last checkpoint at REDO. */
enum { SEGMENT = 100, REDO = 9000, END = 10000 };
static const usec_t START = USEC_PER_SEC;

static struct observe_slot *slot(int node, const char *name)
{
    const struct observe_slot *s = observe_slots_find(&lists[node], name);
    assert_non_null(s);
    return &lists[node].slots[s - lists[node].slots];
}

static struct observe_slot *add(int node, const char *name, lsn_t lsn)
{
    struct observe_slot *s = &lists[node].slots[lists[node].n++];
    *s = (struct observe_slot){.physical = true, .restart_lsn = lsn, .unused_since = START};
    (void)str_copy(s->name, sizeof(s->name), name);
    return s;
}

static void drop(int node, const char *name)
{
    struct observe_slot *s = slot(node, name);
    *s = lists[node].slots[--lists[node].n];
}

static void streams_by(int node, const char *name)
{
    (void)str_copy(v.nodes[node].obs.primary_slot, TOPO_NAME_MAX, name);
    (void)str_copy(v.nodes[node].obs.receiver_slot, TOPO_NAME_MAX, name);
}

static void pass(usec_t time)
{
    look.now += time;
    for (int i = 0; i < v.n_nodes; i++)
        lists[i].asked_at = look.now;
}

/* The replicas stream from pg1 by our slots, and there are no others. */
static void make(int n)
{
    coreview_make(&v, n, START);
    coreview_primary(&v, 0, 1, END);
    look = (struct slots_look){.policy = {.manage = true, .keep_bytes = 5000}, .now = START};
    slots_look_init(&look, &v);
    for (int i = 0; i < n; i++) {
        look.of[i] = &lists[i];
        lists[i].n = 0;
        lists[i].more = false;
        lists[i].server = (struct observe_slot_server){.role = i ? ROLE_REPLICA : ROLE_PRIMARY,
                                                       .checkpoint_lsn = REDO + 50,
                                                       .redo_lsn = REDO,
                                                       .segment_size = SEGMENT,
                                                       .max_slots = 10,
                                                       .may_manage = true};
    }
    for (int i = 1; i < n; i++) {
        coreview_replica(&v, i, 0, END, END);
        streams_by(i, look.names[i]);
        add(0, look.names[i], END)->active = true;
    }
    pass(1);
}

/* The plan in short: "+" create, "~" renew, ">" advance, "-" drop, "=" rename. A marker is "marker". */
static const char *planned(int node)
{
    static char text[4096];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    (void)slots_plan(&look, node, &plan);
    for (int i = 0; i < plan.n; i++) {
        const struct slots_step *s = &plan.steps[i];
        strbuf_addf(&b, "%s%c%s", i ? " " : "", " +~>-="[s->action],
                    strstr(s->name, SLOTS_MARKER_PREFIX) ? "marker" : s->name);
        if (s->lsn)
            strbuf_addf(&b, "@%d", (int)s->lsn);
    }
    return text;
}

/* Applies plans until there is none. */
static void settle(int node)
{
    for (int round = 0; slots_plan(&look, node, &plan); round++) {
        assert_true(round < 5);
        for (int i = 0; i < plan.n; i++) {
            const struct slots_step *s = &plan.steps[i];
            if (s->action != SLOTS_CREATE)
                drop(node, s->name);
            if (s->action != SLOTS_DROP)
                (void)add(node, s->name, s->lsn == 1 ? REDO : s->lsn);
            assert_true(lists[node].n <= lists[node].server.max_slots);
        }
        if (plan.set_standby_slots)
            memcpy(lists[node].server.standby_slots, plan.standby_slots,
                   sizeof(plan.standby_slots));
    }
}

static void settle_all(void)
{
    for (int i = 0; i < v.n_nodes; i++)
        settle(i);
}

static void write_until(lsn_t end, lsn_t redo)
{
    for (int i = 0; i < v.n_nodes; i++) {
        struct observation *o = &v.nodes[i].obs;
        if (v.nodes[i].health.verdict != HEALTH_OK)
            continue;
        *(o->role == ROLE_PRIMARY ? &o->flush_lsn : &o->replay_lsn) = end;
        lists[i].server.redo_lsn = lists[i].server.checkpoint_lsn = redo;
    }
}

/* A switchover without a rewind. */
static void switch_to(int primary)
{
    const uint32_t timeline = v.nodes[0].timeline + 1;
    coreview_primary(&v, primary, timeline, END);
    look.primary = primary;
    for (int i = 0; i < v.n_nodes; i++) {
        if (i != primary)
            coreview_replica(&v, i, primary, END, END);
        v.nodes[i].timeline = timeline;
        streams_by(i, i == primary ? "" : look.names[i]);
        lists[i].server.role = v.nodes[i].obs.role;
        for (int k = 0; k < lists[i].n; k++) {
            lists[i].slots[k].active = false;
            lists[i].slots[k].unused_since = look.now;
        }
    }
    pass(1);
}

static void lists_are_read(void **state)
{
    (void)state;
    static struct observe_slots answer, known;
    const char *row[OBSERVE_SLOTS_COLUMNS] = {NULL, NULL,   NULL,   NULL,       NULL, NULL, NULL,
                                              "t",  "0/20", "0/10", "16777216", "10", "t",  "db"};
    observe_slots_clear(&answer, 5);
    assert_int_equal(observe_slots_add(&answer, row, OBSERVE_SLOTS_COLUMNS, NULL), 0);
    assert_true(answer.n == 0 && answer.server.role == ROLE_REPLICA);
    assert_true(answer.server.redo_lsn == 0x10 && !answer.server.may_set_standby_slots);
    row[0] = "a";
    row[1] = row[2] = "t";
    row[6] = "zz";
    assert_int_equal(observe_slots_add(&answer, row, OBSERVE_SLOTS_COLUMNS, NULL), ERR_PROTO);
    row[6] = "0/30";
    assert_int_equal(observe_slots_add(&answer, row, OBSERVE_SLOTS_COLUMNS, NULL), 0);
    observe_slots_take(&known, &answer);
    answer.slots[0].active = false;
    for (answer.asked_at = 6; answer.asked_at < 8; answer.asked_at++)
        observe_slots_take(&known, &answer);
    assert_true(known.slots[0].used_at == 5 && known.slots[0].unused_since == 6);
    answer.server.role = ROLE_PRIMARY;
    observe_slots_take(&known, &answer);
    assert_true(known.slots[0].used_at == 0 && known.slots[0].unused_since == 8);
    for (int i = 0; i < OBSERVE_SLOTS_MAX; i++)
        assert_int_equal(observe_slots_add(&answer, row, OBSERVE_SLOTS_COLUMNS, NULL), 0);
    assert_true(answer.more && answer.n == OBSERVE_SLOTS_MAX);
}

static void every_candidate_has_every_slot(void **state)
{
    (void)state;
    make(3);
    assert_string_equal(planned(0), "+tanist_pg1@9000");
    assert_string_equal(planned(1), "+tanist_pg2@9000 +tanist_pg3@9000 +tanist_pg1@9000");
    settle_all();
    write_until(END + 500, REDO + SEGMENT - 1);
    assert_string_equal(planned(1), "");
    write_until(END + 500, END);
    assert_string_equal(planned(1), ">tanist_pg2@10000 >tanist_pg3@10000 >tanist_pg1@10000");
    v.nodes[2].promotable = false;
    assert_string_equal(planned(2), "-tanist_pg3 -tanist_pg1 -tanist_pg2");
    make(1);
    assert_string_equal(planned(0), "");
}

static void nothing_is_planned_in_doubt(void **state)
{
    (void)state;
    make(3);
    v.nodes[2].health.verdict = HEALTH_UNKNOWN;
    assert_string_equal(planned(1), "");
    make(3);
    lists[0].server.role = ROLE_REPLICA;
    assert_string_equal(planned(1), "");
    make(3);
    v.nodes[0].timeline = 2;
    assert_string_equal(planned(1), "");
    make(3);
    lists[1].server.may_manage = false;
    assert_string_equal(planned(1), "");
    assert_int_equal(slots_shortage(&look, 1), SLOTS_NO_RIGHT);
    make(3);
    v.nodes[2].found = true;
    assert_string_equal(planned(2), "");
    assert_string_equal(planned(1), "+tanist_pg2@9000 +tanist_pg1@9000");
}

static void wal_for_a_rewind_is_kept(void **state)
{
    (void)state;
    make(3);
    settle_all();
    write_until(END + 500, END);
    v.nodes[2].obs.replay_lsn = END;
    lists[2].server.redo_lsn = REDO;
    assert_true(slots_rewind_lsn(&look) == REDO);
    assert_string_equal(planned(0), "");
    v.nodes[2].obs.replay_lsn = END + 1;
    assert_string_equal(planned(0), ">tanist_pg1@10000");

    make(3);
    settle_all();
    switch_to(1);
    coreview_primary(&v, 0, 1, END);
    write_until(END + 500, END + 400);
    slot(1, "tanist_pg3")->active = true;
    assert_string_equal(planned(0), "");
    assert_string_equal(planned(1), "");
    assert_string_equal(planned(2), ">tanist_pg2@10400");
}

static void a_node_that_is_gone_keeps_a_bounded_amount(void **state)
{
    (void)state;
    make(3);
    struct observe_slot *s = slot(0, "tanist_pg3");
    s->has_xmin = true;
    settle_all();
    coreview_down(&v, 2, START);
    s->active = false;
    write_until(END + 4000, END + 3000);
    assert_string_equal(planned(0), ">tanist_pg1@10000");
    assert_int_equal(slots_advise(&look, 0, s, SLOTS_BY_THIS_LEADER).reason, SLOTS_NODE_AWAY);
    pass(SLOTS_XMIN_FOR);
    assert_string_equal(planned(0), "~tanist_pg3@10000 >tanist_pg1@10000");
    assert_string_equal(plan.source, "tanist_pg1");
    look.policy.advance_only = true;
    assert_string_equal(planned(0), ">tanist_pg1@10000");
    look.policy.advance_only = false;
    settle_all();
    write_until(END + 7000, END + 3000);
    assert_string_equal(planned(0), ">tanist_pg3@12000");
    assert_string_equal(planned(1), ">tanist_pg3@12000");
    write_until(END + 20000, END + 3000);
    assert_string_equal(planned(0), ">tanist_pg3@13000");
    look.policy.keep_bytes = 0;
    assert_string_equal(planned(0), "");
    s = slot(0, "tanist_pg3");
    s->invalid = true;
    s->restart_lsn = 0;
    assert_string_equal(planned(0), "~tanist_pg3@1");
}

static void copies_follow_their_originals(void **state)
{
    (void)state;
    make(2);
    settle_all();
    struct observe_slot *backup = add(0, "backup", 0);
    (void)add(1, "mine", 500);
    assert_int_equal(slots_lacking(&look, 1), 1);
    assert_string_equal(planned(0), "+marker");
    assert_string_equal(planned(1), "+marker +backup");
    settle(1);
    backup->restart_lsn = REDO;
    assert_int_equal(slots_ready(&look, backup, 1), SLOTS_NOT_COPIED);
    assert_string_equal(planned(1), "~backup@9000");
    settle(1);
    assert_int_equal(slots_lacking(&look, 1), 0);
    backup->restart_lsn = 100;
    assert_int_equal(slots_ready(&look, backup, 1), SLOTS_COPY_AHEAD);
    write_until(END + 50000, REDO);
    assert_string_equal(planned(0), "+marker");
    backup->restart_lsn = REDO + 700;
    assert_string_equal(planned(1), ">backup@9700");

    /* A slot of the same name that the operator made is not a copy. */
    (void)add(0, "mine", END);
    assert_string_equal(planned(1), ">backup@9700");
    drop(0, "backup");
    lists[0].more = true;
    assert_string_equal(planned(1), "");
    lists[0].more = false;
    slot(1, "backup")->used_at = look.now;
    assert_string_equal(planned(1), "");
    pass(SLOTS_IDLE_FOR);
    assert_string_equal(planned(1), "-backup");
    drop(1, "backup");
    assert_string_equal(planned(1), "-marker");
}

static void a_former_primary_is_cleaned(void **state)
{
    (void)state;
    make(3);
    (void)add(0, "backup", END);
    slot(0, "tanist_pg3")->has_xmin = true;
    add(0, "feed", END)->physical = false;
    add(0, "plain", END)->physical = false;
    slot(0, "feed")->failover = true;
    settle_all();
    switch_to(1);
    drop(1, "backup");
    assert_string_equal(planned(0), "~tanist_pg3@9000 -backup");
    *add(1, "feed", END) = *slot(0, "feed");
    assert_string_equal(planned(0), "~tanist_pg3@9000 -backup -feed");
}

static void a_copy_with_a_client_is_kept(void **state)
{
    (void)state;
    static struct observe_slots answer;
    make(2);
    (void)add(0, "backup", END);
    settle_all();
    answer = lists[1];

    /* An advance makes a slot active too. */
    slot(1, "backup")->active = true;
    assert_string_equal(planned(1), "");
    slot(1, "backup")->streamed = true;
    observe_slots_take(&lists[1], &answer);
    drop(0, "backup");
    pass(SLOTS_IDLE_FOR);
    assert_string_equal(planned(1), "-marker");
    settle(1);

    /* A restart of tanist forgets the client. */
    slot(1, "backup")->streamed = false;
    assert_string_equal(planned(1), "");
}

static void a_member_without_a_leader_only_advances(void **state)
{
    (void)state;
    make(3);
    settle_all();
    (void)add(0, "backup", END);
    (void)add(1, "tanist_pg9", END);
    look.policy.leaderless = look.policy.advance_only = true;
    pass(SLOTS_IDLE_FOR);
    write_until(END + 500, END);
    assert_string_equal(planned(0), ">tanist_pg1@10000");
    assert_string_equal(planned(1), ">tanist_pg2@10000 >tanist_pg3@10000 >tanist_pg1@10000");

    /* pg3 may have been promoted, so only the limit moves slots. */
    coreview_down(&v, 2, look.now);
    assert_string_equal(planned(0), "");
    assert_string_equal(planned(1), "");
    write_until(END + 7000, END + 6000);
    assert_string_equal(planned(0), ">tanist_pg1@12000");
    coreview_primary(&v, 2, 2, END);
    assert_string_equal(planned(0), "");
    assert_string_equal(planned(1), "");
}

static void without_a_leader_slots_are_advanced_or_reported(void **state)
{
    (void)state;
    make(3);
    settle_all();
    const struct observe_slot *idle = slot(2, "tanist_pg1");
    struct slots_member m = {.may_lead = true, .primary = 0, .leader_seen_at = look.now};
    pass(SLOTS_LEADERLESS_AFTER - 1);
    assert_int_equal(slots_keeper(&look, &m), SLOTS_BY_OTHER_LEADER);
    assert_int_equal(slots_advise(&look, 2, idle, SLOTS_BY_OTHER_LEADER).reason, SLOTS_FINE);
    pass(1);
    assert_int_equal(slots_keeper(&look, &m), SLOTS_BY_THIS_MEMBER);
    assert_int_equal(slots_advise(&look, 2, idle, SLOTS_BY_THIS_MEMBER).reason, SLOTS_FINE);
    m.may_lead = false;
    assert_int_equal(slots_keeper(&look, &m), SLOTS_BY_NO_MEMBER);
    assert_int_equal(slots_advise(&look, 2, idle, SLOTS_BY_NO_MEMBER).reason, SLOTS_NO_LEADER);
    m.may_lead = true;
    m.primary = TOPO_NO_WRITER;
    assert_int_equal(slots_keeper(&look, &m), SLOTS_BY_NO_MEMBER);
    m.primary = 0;
    coreview_primary(&v, 1, 2, END);
    assert_int_equal(slots_keeper(&look, &m), SLOTS_BY_NO_MEMBER);
    m.leads = true;
    assert_int_equal(slots_keeper(&look, &m), SLOTS_BY_THIS_LEADER);
    m.follow_mode = true;
    assert_int_equal(slots_keeper(&look, &m), SLOTS_IN_FOLLOW_MODE);
}

static void slots_that_nobody_advances_are_reported(void **state)
{
    (void)state;
    make(3);
    (void)add(0, "backup", END);
    (void)add(2, "mine", END);
    settle_all();
    assert_int_equal(slots_advise(&look, 2, slot(2, "tanist_pg1"), SLOTS_BY_THIS_LEADER).reason,
                     SLOTS_FINE);
    assert_int_equal(slots_advise(&look, 2, slot(2, "tanist_pg1"), SLOTS_IN_FOLLOW_MODE).reason,
                     SLOTS_NOT_ADVANCED);
    assert_int_equal(slots_advise(&look, 2, slot(2, "backup"), SLOTS_IN_FOLLOW_MODE).reason,
                     SLOTS_NOT_ADVANCED);
    assert_int_equal(slots_advise(&look, 0, slot(0, "tanist_pg2"), SLOTS_IN_FOLLOW_MODE).reason,
                     SLOTS_FINE);
    v.nodes[2].found = true;
    assert_string_equal(planned(2), "");
    for (int i = 0; i < lists[2].n; i++)
        assert_int_equal(slots_advise(&look, 2, &lists[2].slots[i], SLOTS_BY_THIS_LEADER).reason,
                         strcmp(lists[2].slots[i].name, "mine") == 0 ? SLOTS_FINE
                                                                     : SLOTS_NOT_CONFIGURED);
}

static void dropped_slots_are_not_waited_for(void **state)
{
    (void)state;
    make(3);
    settle_all();
    for (int i = 1; i < 3; i++) {
        lists[i].server.may_set_standby_slots = true;
        (void)str_copy(lists[i].server.standby_slots, 64, "\"mine\",tanist_pg1, yours");
    }
    v.nodes[2].promotable = false;
    settle(2);
    assert_string_equal(lists[2].server.standby_slots, "\"mine\", yours");
    look.policy.manage = false;
    settle(1);
    assert_string_equal(lists[1].server.standby_slots, "\"mine\", yours");
}

static void slots_of_the_operator(void **state)
{
    (void)state;
    make(3);
    drop(0, "tanist_pg3");
    add(0, "third", END)->active = true;
    streams_by(2, "third");
    assert_string_equal(planned(0), "+marker +tanist_pg1@9000");
    assert_string_equal(planned(1), "+tanist_pg2@9000 +tanist_pg3@9000 +tanist_pg1@9000");
    settle_all();
    coreview_unfollow(&v, 2);
    slot(0, "third")->active = false;
    pass(SLOTS_XMIN_FOR);
    assert_string_equal(planned(0), "");
    assert_string_equal(slots_choose(&look, 2, 0), "third");
    assert_string_equal(slots_choose(&look, 2, 1), "tanist_pg3");
    streams_by(1, "third");
    assert_string_equal(slots_choose(&look, 2, 0), "tanist_pg3");
    streams_by(1, "tanist_pg2");

    /* After a restart of tanist, the mark still tells whose slot it is. */
    streams_by(2, "");
    assert_false(slots_is_original(&look, slot(0, "third")));
    switch_to(1);
    assert_string_equal(planned(0), "+tanist_pg3@9000 -third");
    switch_to(0);
    assert_null(strstr(planned(0), "third"));
    pass(SLOTS_IDLE_FOR);
    assert_non_null(strstr(planned(0), "-third"));
}

static void spare_slots_stay_free(void **state)
{
    (void)state;
    make(3);
    (void)add(0, "backup", END);
    lists[0].server.max_slots = lists[1].server.max_slots = 5;
    assert_string_equal(planned(0), "");
    assert_string_equal(planned(1), "+marker +backup@10000 +tanist_pg2@9000");
    settle(1);
    assert_int_equal(slots_shortage(&look, 1), SLOTS_NO_ROOM);
    lists[2].server.max_slots = 1;
    assert_string_equal(planned(2), "");
    assert_int_equal(slots_ready(&look, slot(0, "backup"), 2), SLOTS_NO_ROOM);
}

static void turned_off(void **state)
{
    (void)state;
    make(3);
    (void)add(0, "backup", END);
    (void)add(0, "tanist_pg9", END);
    settle_all();
    look.policy.manage = false;
    pass(SLOTS_IDLE_FOR);
    settle_all();
    assert_int_equal(lists[0].n, 3);
    assert_int_equal(lists[1].n, 0);
    assert_int_equal(slots_advise(&look, 0, slot(0, "backup"), SLOTS_BY_THIS_LEADER).reason,
                     SLOTS_FINE);
}

static void many_slots_and_nodes(void **state)
{
    (void)state;
    char name[TOPO_NAME_MAX];
    make(TOPO_NODES_MAX);
    lists[0].server.max_slots = lists[1].server.max_slots = OBSERVE_SLOTS_MAX;
    for (int i = 0; i < 50; i++) {
        snprintf(name, sizeof(name), "backup%d", i);
        (void)add(0, name, END);
    }
    settle(0);
    settle(1);
    assert_int_equal(slots_lacking(&look, 1), 0);
    assert_int_equal(lists[1].n, TOPO_NODES_MAX + 50 + 9);
}

static void subscribers_wait_for_candidates(void **state)
{
    (void)state;
    make(3);
    for (int i = 0; i < 3; i++)
        lists[i].server.may_set_standby_slots = true;
    struct observe_slot *feed = add(0, "feed", END);
    feed->physical = false;
    assert_int_equal(slots_ready(&look, feed, 1), SLOTS_NO_FAILOVER);
    feed->failover = true;
    assert_int_equal(slots_ready(&look, feed, 1), SLOTS_SYNC_OFF);
    settle_all();
    const char *names = lists[0].server.standby_slots;
    assert_string_equal(names, "");

    lists[1].server.syncs = lists[1].server.feedback = true;
    assert_true(slots_sync_is_late(&look, 1) && !slots_sync_is_late(&look, 2));
    struct observe_slot *copy = add(1, "feed", END);
    *copy = *feed;
    copy->synced = copy->temporary = true;
    assert_int_equal(slots_ready(&look, feed, 1), SLOTS_NOT_SYNCED);
    copy->temporary = false;
    assert_int_equal(slots_ready(&look, feed, 1), SLOTS_FINE);
    (void)add(0, "remote", END);
    (void)str_copy(lists[0].server.standby_slots, 64, "gone,\"remote\"");
    settle_all();
    assert_string_equal(names, "gone, \"remote\", tanist_pg2, tanist_pg3");
    assert_string_equal(lists[1].server.standby_slots, "tanist_pg3");

    slot(0, "tanist_pg3")->active = false;
    slot(0, "tanist_pg3")->used_at = look.now;
    settle(0);
    assert_string_equal(names, "gone, \"remote\", tanist_pg2, tanist_pg3");
    pass(SLOTS_AWAY_FOR);
    settle(0);
    assert_string_equal(names, "gone, \"remote\", tanist_pg2");
    coreview_down(&v, 1, look.now);
    coreview_down(&v, 2, look.now);
    settle(0);
    assert_string_equal(names, "gone, \"remote\", tanist_pg2, tanist_pg3");
    assert_int_equal(slots_advise(&look, 0, slot(0, "feed"), SLOTS_BY_THIS_LEADER).reason,
                     SLOTS_STANDBY_ABSENT);
    lists[0].server.standby_slots[0] = '\0';
    settle(0);
    assert_int_equal(slots_advise(&look, 0, slot(0, "feed"), SLOTS_BY_THIS_LEADER).reason,
                     SLOTS_NO_STANDBY);
}

/* pg2 streams by the operator's slot "second". pg3 is down, and has the operator's slot "third". */
static void only_our_names_are_changed(void **state)
{
    (void)state;
    static const struct {
        bool manage;
        const char *was, *becomes;
    } t[] = {
        {true, "third", "third, SECOND"},
        {true, "THIRD", "SECOND"},
        {true, "second,third,gone", "second,third,gone"},
        {true, "Third, \"second\"", "Third, \"second\""},
        {true, "BACKUP, GONE, tanist_pg9", "BACKUP, SECOND"},
        {true, "ANY 1 (third, backup)", "ANY 1 (third, backup)"},
        {false, "third,gone", "third,gone"},
        {false, "THIRD", "THIRD"},
        {false, "third, tanist_pg9", "third"},
    };
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        make(3);
        lists[0].n = 0;
        add(0, "second", END)->active = true;
        (void)add(0, "third", END);
        (void)add(0, "backup", END);
        streams_by(1, "second");
        streams_by(2, "third");
        coreview_down(&v, 2, look.now);
        look.policy.manage = t[i].manage;
        lists[0].server.may_set_standby_slots = true;
        (void)str_copy(lists[0].server.standby_slots, 64, t[i].was);
        settle(0);
        assert_string_equal(lists[0].server.standby_slots, t[i].becomes);
    }
}

static void nothing_of_the_operator_is_dropped_when_turned_off(void **state)
{
    (void)state;
    make(3);
    add(0, "third", END)->active = true;
    streams_by(2, "third");
    struct observe_slot *feed = add(0, "feed", END);
    feed->physical = false;
    feed->failover = true;
    settle_all();
    *add(1, "feed", END) = *slot(0, "feed");
    switch_to(1);
    assert_non_null(strstr(planned(0), "-third -feed"));
    look.policy.manage = false;
    settle(0);
    assert_int_equal(lists[0].n, 2);
    assert_true(slot(0, "third") && slot(0, "feed"));
}

static void a_reserved_slot_is_not_copied(void **state)
{
    (void)state;
    make(3);
    settle_all();
    add(0, "pg_conflict_detection", 0)->has_xmin = true;
    assert_string_equal(planned(0), "");
    assert_string_equal(planned(1), "");
    assert_int_equal(slots_lacking(&look, 1), 0);
}

static void only_a_missing_marker_stops_other_steps(void **state)
{
    (void)state;
    make(3);
    (void)add(0, "backup", END);
    (void)add(1, SLOTS_MARKER_PREFIX "00000000", 0);
    assert_string_equal(planned(1), "+marker -marker +backup@10000 +tanist_pg2@9000 "
                                    "+tanist_pg3@9000 +tanist_pg1@9000");
    for (int i = 1; i < plan.n; i++) {
        assert_int_equal(slots_step_is_safe(&plan, i, BIT(0)), i > 2);
        assert_true(slots_step_is_safe(&plan, i, ~BIT(0)));
    }
}

static void replicas_get_slot_and_dbname(void **state)
{
    (void)state;
    char out[256];
    make(3);
    assert_true(slots_unattached(&look) == 0);
    streams_by(1, "tanist_pg3");
    assert_true(slots_unattached(&look) == 0x2);
    streams_by(1, "");
    lists[2].server.lacks_dbname = true;
    assert_true(slots_unattached(&look) == 0x6);
    v.nodes[1].obs.delayed = true;
    coreview_replica(&v, 2, 1, END, END);
    assert_true(slots_unattached(&look) == 0);

    const struct conninfo_place to = {.host = "h", .port = 1, .dbname = "new"};
    assert_int_equal(conninfo_repoint("user=u", &to, out, sizeof(out), NULL), 0);
    assert_non_null(strstr(out, "dbname='new'"));
    assert_int_equal(conninfo_repoint("postgres://u@x/old", &to, out, sizeof(out), NULL), 0);
    assert_null(strstr(out, "new"));
}

/* pg1 has crashed at END - 50, and pg2 has been away since. */
static void miss_restart(void)
{
    make(3);
    v.nodes[0].obs.start_checkpoint = v.nodes[0].obs.recovered_lsn = END - 50;
    v.nodes[0].incarnation_since = look.now;
    coreview_down(&v, 1, START);
    v.nodes[1].history = HISTORY_UNCOMPARED;
    v.nodes[1].obs.streaming = slot(0, "tanist_pg2")->active = false;
    slot(0, "tanist_pg2")->restart_lsn = REDO;
}

static bool renames(void)
{
    return planned(0)[0] == '=';
}

static void slot_is_withheld_only_if_that_is_harmless(void **state)
{
    (void)state;
    miss_restart();
    assert_string_equal(planned(0), "=tanist_pg2@9950");
    miss_restart();
    slot(0, "tanist_pg2")->restart_lsn = END;
    assert_false(renames());
    miss_restart();
    v.nodes[0].obs.start_checkpoint = 0;
    assert_false(renames());
    miss_restart();
    (void)str_copy(v.nodes[0].obs.synchronous_standby_names, TOPO_NAME_MAX, "ANY 1 (a, b)");
    assert_false(renames());
    v.peers_of = 0;
    v.peers = (struct observe_peers){.n = 1, .peers = {{"b", "", PEER_STREAMING, END, END}}};
    assert_true(renames());
    (void)str_copy(lists[0].server.standby_slots, TOPO_NAME_MAX, "tanist_pg2");
    assert_false(renames());
    /* An aborted failover has created the slot again, just after it was renamed. */
    miss_restart();
    lists[0].slots[lists[0].n] = *slot(0, "tanist_pg2");
    slots_withheld_name(&look, 1, END - 50, lists[0].slots[lists[0].n++].name);
    assert_false(renames());
}

static void withheld_slot_returns_after_the_comparison(void **state)
{
    (void)state;
    miss_restart();
    slots_withheld_name(&look, 1, END - 50, slot(0, "tanist_pg2")->name);
    pass(2 * SLOTS_IDLE_FOR);
    assert_string_equal(planned(0), "+tanist_pg1@9000");
    /* After a long absence, the first 57P03 already has this reason. */
    v.nodes[1].health.reason = HEALTH_STARTING_LONG;
    v.nodes[1].health.starting_at = look.now;
    assert_false(renames());
    pass(31 * USEC_PER_SEC);
    assert_true(renames());
    coreview_ok(&v, 1, look.now);
    assert_int_equal(slots_withheld_state(&look, 1), NODE_SLOT_WITHHELD);
    pass(1);
    /* Only a sample has shown that WAL, which may have come since the probe. */
    v.nodes[1].probed_lsn = END - 50;
    assert_int_equal(slots_withheld_state(&look, 1), NODE_SLOT_WITHHELD);
    v.nodes[1].probed_lsn = v.nodes[1].obs.replay_lsn;
    assert_int_equal(slots_withheld_state(&look, 1), NODE_SLOT_DIVERGED);
    /* A receiver shows this for a moment, before the primary refuses its missing slot. */
    v.nodes[1].obs.streaming = true;
    assert_int_equal(slots_withheld_state(&look, 1), NODE_SLOT_WITHHELD);
    v.nodes[1].history = HISTORY_DIVERGED;
    assert_false(renames());
    v.nodes[1].history = HISTORY_UNCOMPARED;
    v.nodes[1].obs.streaming = v.nodes[1].obs.timeline_received = false;
    /* Its control file may name an earlier timeline than it is on. */
    v.nodes[1].timeline--;
    assert_int_equal(slots_withheld_state(&look, 1), NODE_SLOT_WITHHELD);
    v.nodes[1].identified_lsn = v.nodes[1].probed_lsn = END;
    assert_int_equal(slots_withheld_state(&look, 1), NODE_SLOT_FREE);
    v.nodes[1].timeline++;
    v.nodes[1].streamed_at = look.now;
    assert_true(renames());
    v.nodes[1].streamed_at = 0;
    v.nodes[1].obs.restores = true;
    assert_true(renames());
    v.nodes[1].obs.restores = false;
    /* It has got its slot only while that was being renamed. */
    look.repointed = BIT(1);
    assert_int_equal(slots_withheld_state(&look, 1), NODE_SLOT_FREE);
    look.repointed = 0;
    v.nodes[1].obs.replay_lsn = END - 50;
    v.nodes[1].obs.unread_wal = true;
    assert_false(renames());
    v.nodes[1].obs.unread_wal = false;
    look.policy.leaderless = look.policy.advance_only = true;
    assert_true(renames());
    assert_string_equal(plan.steps[0].new_name, "tanist_pg2");
    lists[0].server.max_slots = lists[0].n;
    assert_non_null(strstr(planned(0), "_1_9950 +tanist_pg2@1"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slot_names),
        cmocka_unit_test(slot_is_withheld_only_if_that_is_harmless),
        cmocka_unit_test(withheld_slot_returns_after_the_comparison),
        cmocka_unit_test(lists_are_read),
        cmocka_unit_test(every_candidate_has_every_slot),
        cmocka_unit_test(nothing_is_planned_in_doubt),
        cmocka_unit_test(wal_for_a_rewind_is_kept),
        cmocka_unit_test(a_node_that_is_gone_keeps_a_bounded_amount),
        cmocka_unit_test(copies_follow_their_originals),
        cmocka_unit_test(a_former_primary_is_cleaned),
        cmocka_unit_test(a_copy_with_a_client_is_kept),
        cmocka_unit_test(a_member_without_a_leader_only_advances),
        cmocka_unit_test(without_a_leader_slots_are_advanced_or_reported),
        cmocka_unit_test(slots_that_nobody_advances_are_reported),
        cmocka_unit_test(dropped_slots_are_not_waited_for),
        cmocka_unit_test(slots_of_the_operator),
        cmocka_unit_test(spare_slots_stay_free),
        cmocka_unit_test(turned_off),
        cmocka_unit_test(many_slots_and_nodes),
        cmocka_unit_test(subscribers_wait_for_candidates),
        cmocka_unit_test(only_our_names_are_changed),
        cmocka_unit_test(nothing_of_the_operator_is_dropped_when_turned_off),
        cmocka_unit_test(a_reserved_slot_is_not_copied),
        cmocka_unit_test(only_a_missing_marker_stops_other_steps),
        cmocka_unit_test(replicas_get_slot_and_dbname),
    };
    return cmocka_run_group_tests_name("slots", tests, NULL, NULL);
}
