/* Every state of a cluster, and what status, /readyz, logins and metrics say of it. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/core/decide/readiness.h"

/* A row names only what differs from a healthy cluster, so later initializers override. */
#pragma GCC diagnostic ignored "-Woverride-init"

#define SEC USEC_PER_SEC
#define ALONE                                                                                   \
    .mode = FAILOVER_AUTOMATIC, .verdict = DECIDE_STEADY, .client_hold = 30 * SEC,              \
    .has_leader = true, .has_write_lease = true, .primary = PRIMARY_ANSWERS, .published = true, \
    .n_nodes = 3, .n_candidates = 2
#define LEADER         ALONE, .etcd = ETCD_CONNECTED
#define FOLLOWER       LEADER, .verdict = DECIDE_NO_AUTHORITY
#define ETCD_AWAY      FOLLOWER, .etcd = ETCD_LOST, .has_leader = false
#define NO_SHORT_LEASE .has_short_lease = true, .has_write_lease = false
#define DEAD           .primary = PRIMARY_DOWN, .published = false

static const struct {
    const char *state;
    struct readiness_facts facts;
    const char *write, *failover;
    /* Which of can_write, ready, accepts_logins and healthy are true. */
    const char *flags;
} states[] = {
    /* clang-format off */
    {"all is well", {ALONE}, "ok", "ok", "write ready logins healthy"},
    {"on the leader", {LEADER}, "ok", "ok", "write ready logins healthy"},
    {"on another member", {FOLLOWER}, "ok", "ok", "write ready logins healthy"},
    {"a single node", {ALONE, .n_nodes = 1, .n_candidates = 0}, "ok", "no-replica", "write ready logins healthy"},
    {"follow mode", {ALONE, .mode = FAILOVER_FOLLOW}, "ok", "follow", "write ready logins healthy"},
    {"no replica may be promoted", {ALONE, .n_candidates = 0}, "ok", "no-candidate", "write ready logins healthy"},
    {"the quorum has yielded", {ALONE, .quorum_unreachable = true, .quorum_yielded = true}, "ok", "unprotected", "write ready logins healthy"},
    {"the quorum cannot be fenced", {ALONE, .quorum_unreachable = true}, "ok", "no-quorum", "write ready logins healthy"},
    {"the rules for logins are not known", {ALONE, .no_rules = true}, "no-rules", "ok", ""},
    {"the query on roles fails", {ALONE, .check_fails = true}, "ok", "ok", "write ready logins"},
    {"the clock jumped", {ALONE, .verdict = DECIDE_TILT}, "ok", "ok", "write ready logins"},
    {"the probe may not log in", {ALONE, .verdict = DECIDE_SUSPECT, .primary = PRIMARY_REJECTS_PROBE}, "unchecked", "ok", "write ready logins"},
    {"a switchover prepares", {ALONE, .changing = true}, "ok", "ok", "write ready logins"},

    {"tanist starts", {ALONE, .verdict = DECIDE_NONE, .primary = PRIMARY_NOT_PROBED, .published = false, .n_candidates = 0}, "starting", "no-candidate", "logins"},
    {"tanist stops", {ALONE, .stopping = true}, "stopping", "ok", ""},
    {"a long hold", {ALONE, DEAD, .on_hold = true, .unwritable_for = 99 * SEC}, "hold", "ok", "ready logins"},
    {"a start during a hold", {FOLLOWER, DEAD, .on_hold = true, .no_rules = true}, "hold-no-rules", "ok", ""},
    {"before etcd has confirmed that hold", {FOLLOWER, DEAD, .on_hold = true, .no_rules = true, .etcd = ETCD_CONNECTING}, "no-rules", "no-etcd", ""},
    {"a pause", {ALONE, .paused = true}, "paused", "ok", "ready logins"},
    {"a long pause, and the primary restarts", {ALONE, DEAD, .paused = true, .verdict = DECIDE_DOWN_PLANNED, .unwritable_for = 99 * SEC}, "paused", "ok", "ready logins"},

    {"one probe was missed", {ALONE, .verdict = DECIDE_SUSPECT, .primary = PRIMARY_SUSPECT}, "suspect", "ok", "ready logins"},
    {"replicas are asked for a veto", {ALONE, .verdict = DECIDE_SUSPECT, .primary = PRIMARY_DOWN}, "suspect", "ok", "ready logins"},
    {"the same in quorum mode", {ALONE, DEAD, .verdict = DECIDE_SUSPECT}, "suspect", "ok", "ready logins"},
    {"a failover runs", {ALONE, DEAD, .changing = true}, "changing", "ok", "ready logins"},
    {"a failover outlasts client_hold", {ALONE, DEAD, .changing = true, .unwritable_for = 30 * SEC}, "changing", "ok", "logins"},
    {"another member sees the failover", {FOLLOWER, DEAD, .changing = true, .others_reach_primary = true}, "changing", "ok", "ready logins"},
    {"a switchover outlasts the write lease", {FOLLOWER, .published = false, .changing = true, .has_write_lease = false}, "changing", "ok", "ready logins"},
    {"the write lease is renewed after it", {FOLLOWER, .just_changed = true, .has_write_lease = false}, "changing", "ok", "ready logins"},
    {"replicas reconnect after it", {ALONE, .just_changed = true, .commits_wait = true}, "changing", "ok", "ready logins"},
    {"a foreign promotion is adopted", {ALONE, DEAD, .verdict = DECIDE_SUCCEEDED}, "changing", "ok", "ready logins"},
    {"the primary restarted in quorum mode", {ALONE, .published = false, .verdict = DECIDE_REFILLING}, "refilling", "ok", "ready logins"},
    {"Patroni fails over", {ALONE, DEAD, .mode = FAILOVER_FOLLOW, .verdict = DECIDE_DOWN_MANUAL}, "awaits-manager", "follow", "ready logins"},
    {"Patroni does not", {ALONE, DEAD, .mode = FAILOVER_FOLLOW, .verdict = DECIDE_DOWN_MANUAL, .unwritable_for = 31 * SEC}, "awaits-manager", "follow", "logins"},

    {"the primary is dead in manual mode", {ALONE, DEAD, .mode = FAILOVER_MANUAL, .verdict = DECIDE_DOWN_MANUAL}, "no-primary", "ok", "logins"},
    {"and no replica can take over", {ALONE, DEAD, .verdict = DECIDE_DOWN_NO_CANDIDATE, .n_candidates = 0}, "no-primary", "no-candidate", "logins"},
    {"two primaries", {ALONE, .verdict = DECIDE_MANY, .primary = PRIMARY_NONE, .published = false}, "no-primary", "no-primary", "logins"},
    {"commits wait for a missing quorum", {ALONE, .commits_wait = true, .quorum_unreachable = true}, "no-quorum", "no-quorum", "logins"},
    {"another member sees that", {FOLLOWER, .commits_wait = true}, "no-quorum", "ok", "logins"},
    {"the primary's disk hangs", {ALONE, .primary = PRIMARY_STALLED}, "stalled", "ok", "logins"},
    {"for longer than stall_timeout", {LEADER, .primary = PRIMARY_STALLED, .published = false, .verdict = DECIDE_DOWN_MANUAL, .others_reach_primary = true}, "stalled", "ok", "logins"},
    {"and it is being replaced", {ALONE, .primary = PRIMARY_STALLED, .published = false, .changing = true}, "changing", "ok", "ready logins"},
    {"the primary has lost its files", {ALONE, .primary = PRIMARY_REFUSES_SESSIONS}, "refuses-sessions", "ok", "logins"},
    {"and counts as down", {ALONE, .primary = PRIMARY_REFUSES_SESSIONS, .published = false, .verdict = DECIDE_DOWN_MANUAL}, "refuses-sessions", "ok", "logins"},
    {"it has lost one database", {ALONE, .refuses_some = true}, "ok", "ok", "write ready logins"},
    {"the journal cannot be written", {ALONE, .lacks_journal = true}, "ok", "no-journal", "write ready logins healthy"},
    {"a second node takes writes", {ALONE, .has_rival = true}, "ok", "ok", "write ready logins"},
    {"Patroni has promoted another node", {ALONE, .mode = FAILOVER_FOLLOW, .published = false, .verdict = DECIDE_SUPERSEDED}, "awaits-manager", "follow", "ready logins"},
    {"the data disk is full", {ALONE, .disk_full = true}, "disk-full", "ok", "logins"},
    {"all nodes belong to another cluster", {ALONE, .published = false, .other_cluster = true}, "other-cluster", "ok", ""},
    {"the primary assigns no transaction ids", {ALONE, .xid_limit = true}, "xid-limit", "ok", "logins"},
    {"the primary is read-only by default", {ALONE, .read_only = true}, "read-only", "ok", "logins"},
    {"a lone tanist cannot reach the primary", {ALONE, .verdict = DECIDE_DOWN_VETOED, .primary = PRIMARY_DOWN}, "primary-down", "ok", "logins"},

    {"a member notices a crash first", {FOLLOWER, .primary = PRIMARY_DOWN}, "primary-down", "ok", "logins"},
    {"a member cannot reach the primary", {FOLLOWER, .primary = PRIMARY_DOWN, .others_reach_primary = true}, "unreachable", "ok", ""},
    {"it never could", {FOLLOWER, DEAD, .others_reach_primary = true}, "unreachable", "ok", ""},
    {"the leader cannot", {LEADER, .verdict = DECIDE_DOWN_VETOED, .primary = PRIMARY_DOWN, .others_reach_primary = true}, "unreachable", "ok", ""},
    {"a member has other node names", {FOLLOWER, .primary = PRIMARY_NOT_CONFIGURED, .published = false}, "unknown-primary", "no-primary", ""},
    {"a member has other settings", {FOLLOWER, .differs = true}, "ok", "ok", "write ready logins"},
    {"only such members are left", {FOLLOWER, .differs = true, .has_leader = false}, "ok", "differs", "write ready logins"},
    {"a member has another cluster name", {FOLLOWER, .differs = true, .writes_refused = true, .has_leader = false, .has_write_lease = false, .published = false}, "differs", "differs", ""},
    {"no member leads", {FOLLOWER, .has_leader = false}, "ok", "no-leader", "write ready logins"},
    {"etcd is away in quorum mode", {ETCD_AWAY}, "ok", "no-etcd", "write ready logins"},
    {"etcd is away and the write lease ran out", {ETCD_AWAY, .has_write_lease = false}, "no-permit", "no-etcd", ""},
    {"the same during a pause", {ETCD_AWAY, .has_write_lease = false, .paused = true}, "no-permit", "no-etcd", ""},
    {"etcd went away in a failover", {ETCD_AWAY, DEAD, .changing = true}, "isolated", "no-etcd", ""},
    {"etcd is away and the primary is dead", {ETCD_AWAY, .primary = PRIMARY_DOWN}, "isolated", "no-etcd", ""},
    {"a member is cut off", {ETCD_AWAY, .has_write_lease = false, .cut_off = true}, "cut-off", "no-etcd", ""},
    {"its site was down", {FOLLOWER, DEAD, .has_leader = false, .awaits_sites = true}, "awaits-sites", "no-leader", ""},
    {"etcd and the replicas pause in quorum mode", {FOLLOWER, NO_SHORT_LEASE}, "unconfirmed", "ok", "ready logins"},
    {"because the primary's host has died", {FOLLOWER, NO_SHORT_LEASE, .primary = PRIMARY_SUSPECT}, "suspect", "ok", "ready logins"},
    {"they stay away", {ETCD_AWAY, NO_SHORT_LEASE}, "no-permit", "no-etcd", ""},
    {"while all members confirm the primary", {ETCD_AWAY, NO_SHORT_LEASE, .members_confirm = true}, "unconfirmed", "no-etcd", "ready logins"},
    {"and so does the primary", {ETCD_AWAY, NO_SHORT_LEASE, .primary = PRIMARY_DOWN}, "isolated", "no-etcd", ""},
    {"a member starts", {ETCD_AWAY, .etcd = ETCD_CONNECTING, .published = false, .has_write_lease = false}, "starting", "no-etcd", "logins"},
    {"it was started while etcd was away", {ETCD_AWAY, .etcd = ETCD_NEVER_REACHED, .published = false}, "no-etcd", "no-etcd", ""},
    /* clang-format on */
};

static void every_state(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(states); i++) {
        char got[128], want[128];
        const struct readiness r = readiness_assess(&states[i].facts);
        snprintf(got, sizeof(got), "%s, %s:%s%s%s%s", write_reason_name(r.write),
                 failover_reason_name(r.failover), r.can_write ? " write" : "",
                 r.ready ? " ready" : "", r.accepts_logins ? " logins" : "",
                 r.healthy ? " healthy" : "");
        snprintf(want, sizeof(want), "%s, %s:%s%s", states[i].write, states[i].failover,
                 states[i].flags[0] ? " " : "", states[i].flags);
        if (strcmp(got, want) != 0)
            fail_msg("%s: \"%s\", not \"%s\"", states[i].state, got, want);
        assert_int_equal(r.can_fail_over, strcmp(states[i].failover, "ok") == 0);
    }
}

static void every_reason_has_a_state(void **state)
{
    (void)state;
    bool writes[WRITE_NR] = {0}, failovers[FAILOVER_REASON_NR] = {0};
    for (size_t i = 0; i < ARRAY_LEN(states); i++) {
        const struct readiness r = readiness_assess(&states[i].facts);
        writes[r.write] = failovers[r.failover] = true;
    }
    for (enum write_reason r = 0; r < WRITE_NR; r++)
        if (!writes[r] || !write_reason_text(r))
            fail_msg("write reason %d has no state or no text", r);
    for (enum failover_reason r = 0; r < FAILOVER_REASON_NR; r++)
        if (!failovers[r] || !failover_reason_text(r))
            fail_msg("failover reason %d has no state or no text", r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_state),
                                       cmocka_unit_test(every_reason_has_a_state)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
