/* Planted bugs: each must be found (sim --tap). */
#include "replication/cluster/cluster_action.h"
#include "replication/cluster/cluster_slots.h"
#include "sim.h"

static void mislead_positions(const struct sim *s, struct cluster *c, bool on)
{
    struct view *v = &c->view;
    enum failover_state st = failover_state_of(&c->failover);
    if (s->bug == SIM_BUG_LEAST_ADVANCED &&
        (st == FAILOVER_CHOOSING || st == FAILOVER_REVOKING || !on))
        for (int i = 0; i < s->n_nodes; i++) {
            struct observation *o = &v->nodes[i].obs;
            if (o->role != ROLE_REPLICA || (!on && o->receive_lsn < INT32_MAX))
                continue;
            lsn_t p = view_position(v, i);
            o->receive_lsn = on ? (UINT64_C(1) << 40) - p : (UINT64_C(1) << 40) - o->receive_lsn;
        }
    if (s->bug == SIM_BUG_SHORT_SWITCHOVER && on && st == FAILOVER_CATCHUP &&
        c->failover.old_writer >= 0)
        v->nodes[c->failover.old_writer].obs.flush_lsn = 1;
    if (s->bug == SIM_BUG_EARLY_PROMOTE && c->failover.stop == STOP_CLEAN)
        c->failover.stop_lsn = 1;
}

/* Bugs of quorum mode. */
static void mislead_quorum(const struct sim *s, struct cluster *c, bool on)
{
    struct failover *f = &c->failover;
    struct quorum_record *r = &f->memory.quorum;
    const enum failover_state st = failover_state_of(f);
    for (int i = 0; s->bug == SIM_BUG_REVOKE_LESS && st != FAILOVER_REPOINTING && i < r->n; i++)
        if (r->c[i].k)
            r->c[i].k += on ? 1 : -1;
    if (s->bug == SIM_BUG_FORGET_OPEN && !on && r->n == 2 && !r->c[0].k) {
        r->c[0] = r->c[1];
        r->n = 1;
    }
}

static void mislead_preference(const struct sim *s, struct cluster *c, bool on)
{
    struct failover *f = &c->failover;
    if (s->bug == SIM_BUG_NO_FETCH && on)
        f->source = -1;
    for (int i = 0; s->bug == SIM_BUG_NO_PRIORITY && i < s->n_nodes; i++)
        c->view.nodes[i].priority = on ? 0 : s->names.nodes[i].priority;
}

void sim_bugs_quorum_step(struct sim *s, struct cluster *c, struct quorum_step *step)
{
    struct quorum_record *r = &step->record;
    const bool forgets =
        s->bug == SIM_BUG_FORGET_OLD || (s->bug == SIM_BUG_EARLY_PROTECTED && quorum_yielded(r));
    if (forgets && r->n > 1) {
        r->c[0] = r->c[r->n - 1];
        r->n = 1;
    }
    /* The action is sent first, and a later check records it. */
    if (s->bug != SIM_BUG_EARLY_YIELD || step->reason != QUORUM_YIELDED || sim_chance(s, 30))
        return;
    const struct quorum_record was = c->memory.quorum;
    c->memory.quorum = *r;
    (void)cluster_action(c, FX_SET_SYNC, c->decision.kept, -1, SIM_SEC, true);
    c->memory.quorum = was;
    step->what = QUORUM_NOTHING;
}

void sim_bugs_policies(const struct sim *s, struct cluster *c)
{
    if (s->bug == SIM_BUG_IGNORE_VETO)
        c->policy.decide.veto_fresh = -1;
    if (s->bug == SIM_BUG_NO_SETTLE)
        c->policy.quorum.settle = c->policy.decide.quorum.settle =
            c->policy.failover.quorum.settle = 0;
    if (s->bug == SIM_BUG_SAME_ZONE_PLAN)
        c->policy.failover.quorum.other_zone = false;
}

bool sim_bugs_journal_lies(const struct sim *s, const struct sim_daemon *d,
                           const struct decide_memory *m)
{
    if (failover_running(&d->cluster->failover))
        return s->bug == SIM_BUG_JOURNAL_LIES;
    return s->bug == SIM_BUG_NO_INTENT && m->quorum.n > 1 && m->epoch == d->disk.written.epoch;
}

void sim_bugs_seen(const struct sim *s, const struct cluster *c, int i, struct observation *o)
{
    const enum failover_state st = failover_state_of(&c->failover);
    const struct view_node *n = &c->view.nodes[i];
    const bool early = st == FAILOVER_STEADY && s->now / SIM_SEC % 2 == 0;
    /* A query may wait in a frozen server, so its answer describes the moment of its arrival. */
    if (s->bug == SIM_BUG_NO_SETTLE)
        o->received_at = o->sent_at;
    if (s->bug == SIM_BUG_IGNORE_LIMITS)
        o->limits[0] = 0;
    if (s->bug == SIM_BUG_IGNORE_STALL)
        o->flush_due = false;
    if (s->bug != SIM_BUG_STALE_POSITIONS || !n->seen || early || st > FAILOVER_CHOOSING)
        return;
    o->receive_lsn = n->obs.receive_lsn;
    o->replay_lsn = n->obs.replay_lsn;
}

void sim_bugs_mislead(const struct sim *s, struct cluster *c, bool on)
{
    mislead_positions(s, c, on);
    mislead_quorum(s, c, on);
    mislead_preference(s, c, on);
}

WRAP(publish_all_drained);
bool __wrap_publish_all_drained(const struct publish *p, int cluster, uint64_t epoch)
{
    return (sim_world->bug == SIM_BUG_NO_BARRIER && sim_current()->cluster->driver.drain_epoch) ||
           __real_publish_all_drained(p, cluster, epoch);
}

WRAP(site_boot_awaited);
uint64_t __wrap_site_boot_awaited(const struct site_boot *b, const struct site_boot_facts *f)
{
    return sim_world->bug == SIM_BUG_BOOTS_UNASKED ? 0 : __real_site_boot_awaited(b, f);
}

WRAP(decide_topology);
bool __wrap_decide_topology(const struct view *v, const struct decide_memory *m,
                            const struct topology *prev, const struct decide_publish *what,
                            struct topology *out)
{
    const bool moved = __real_decide_topology(v, m, prev, what, out);
    if (sim_world->bug == SIM_BUG_EPOCH_KEPT && what->writer >= 0 &&
        failover_running(&sim_current()->cluster->failover))
        out->epoch = prev->epoch;
    return moved;
}

WRAP(prepare_step);
enum prepare_verdict __wrap_prepare_step(struct prepare *p, const struct view *v, int primary,
                                         const struct candidate_list *list, usec_t now)
{
    if (sim_world->bug != SIM_BUG_NO_PREPARE)
        return __real_prepare_step(p, v, primary, list, now);
    p->level = (UINT64_C(1) << v->n_nodes) - 1;
    return PREPARE_READY;
}

/* The daemon derives its quorum policies anew at each decision. */
WRAP(cluster_synchronous_update);
void __wrap_cluster_synchronous_update(struct cluster *c)
{
    __real_cluster_synchronous_update(c);
    sim_bugs_policies(sim_world, c);
}

WRAP(node_repair_starts_primary);
bool __wrap_node_repair_starts_primary(const struct node_repair *r, usec_t now)
{
    return sim_world->bug != SIM_BUG_START_RACES && __real_node_repair_starts_primary(r, now);
}

WRAP(node_repair_next);
struct node_repair_step __wrap_node_repair_next(struct node_repair *r,
                                                const struct node_repair_facts *f, int node)
{
    static struct decide_memory misled;
    struct node_repair_facts facts = *f;
    if (sim_world->bug == SIM_BUG_START_REPLACED && node == view_find(f->view, f->memory->writer)) {
        misled = *f->memory;
        misled.target[0] = '\0';
        facts.memory = &misled;
    }
    return __real_node_repair_next(r, &facts, node);
}

WRAP(replica_timeline_is_in_doubt);
bool __wrap_replica_timeline_is_in_doubt(const struct view *v, int i, const struct observation *o)
{
    return sim_world->bug != SIM_BUG_STALE_TIMELINE && __real_replica_timeline_is_in_doubt(v, i, o);
}

WRAP(replica_timeline_comparable);
uint64_t __wrap_replica_timeline_comparable(const struct view *v, uint64_t nodes, uint32_t timeline)
{
    return sim_world->bug == SIM_BUG_STALE_TIMELINE
               ? nodes
               : __real_replica_timeline_comparable(v, nodes, timeline);
}

/* A member that does not lead calls this, and nothing else, after its decision. */
WRAP(cluster_slots_keep);
void __wrap_cluster_slots_keep(struct cluster *c)
{
    if (sim_world->bug == SIM_BUG_BUSY_FOLLOWER && c->decision.verdict == DECIDE_NO_AUTHORITY) {
        c->decision.kept = c->topo.writer;
        cluster_repair(c);
    }
    __real_cluster_slots_keep(c);
}

/* Any change of the product gives a seed another run, so no bug may depend on a rare one. */
unsigned sim_bug_needs(enum sim_bug b)
{
    enum { LEASES = NEEDS_MEMBERS | NEEDS_ASYNC };
    static const unsigned needs[SIM_BUG_NR] = {
        [SIM_BUG_EARLY_DRAIN] = NEEDS_ASYNC | NEEDS_ALONE | NEEDS_NO_STOP,
        [SIM_BUG_SHORT_SWITCHOVER] = NEEDS_ASYNC | NEEDS_ALONE | NEEDS_NO_STOP,
        [SIM_BUG_NO_SETTLE] = NEEDS_QUORUM | NEEDS_ALONE,
        [SIM_BUG_STALE_POSITIONS] = NEEDS_ALONE,
        [SIM_BUG_COUNT_ALL] = NEEDS_QUORUM | NEEDS_ALONE,
        [SIM_BUG_STALE_WATCH] = NEEDS_QUORUM | NEEDS_ALONE,
        [SIM_BUG_NO_INTENT] = NEEDS_QUORUM | NEEDS_ALONE,
        [SIM_BUG_LATE_FRONTIER] = NEEDS_ASYNC | NEEDS_ALONE,
        [SIM_BUG_HASTY_ANSWER] = NEEDS_ASYNC | NEEDS_ALONE,
        [SIM_BUG_NO_SECOND_CHANCE] = NEEDS_ALONE,
        [SIM_BUG_IGNORE_LIMITS] = NEEDS_ALONE | NEEDS_NO_STOP,
        [SIM_BUG_IGNORE_PROMOTION] = NEEDS_ASYNC | NEEDS_FOLLOW | NEEDS_ALONE,
        [SIM_BUG_CLONE_RUNNING] = NEEDS_QUORUM | NEEDS_ALONE,
        [SIM_BUG_TRUSTS_COPY] = NEEDS_HISTORY | NEEDS_ALONE | NEEDS_ASYNC,
        [SIM_BUG_TRUSTS_SNAPSHOT] = NEEDS_HISTORY | NEEDS_ALONE,
        [SIM_BUG_TRUSTS_RESTART] = NEEDS_HISTORY | NEEDS_ALONE,
        [SIM_BUG_NO_MINIMUM] = NEEDS_HISTORY | NEEDS_ALONE | NEEDS_QUORUM,
        [SIM_BUG_NO_WITHHOLDING] = NEEDS_AIM | NEEDS_HISTORY | NEEDS_ALONE | NEEDS_ASYNC,
        [SIM_BUG_LATE_FENCE] = NEEDS_AIM | NEEDS_ALONE,
        [SIM_BUG_FORGETS_WAIVER] = NEEDS_POWER | NEEDS_MEMBERS,
        [SIM_BUG_STALE_TIMELINE] = NEEDS_POWER | NEEDS_QUORUM,
        [SIM_BUG_EARLY_HOLD] = NEEDS_HOLD,
        [SIM_BUG_REPAIRS_IN_HOLD] = NEEDS_HOLD,
        [SIM_BUG_LATE_WRITE_LEASE] = LEASES,
        [SIM_BUG_BELL_WRITE_LEASE] = LEASES,
        [SIM_BUG_EARLY_LIST] = LEASES,
        [SIM_BUG_GONE_IS_DRAINED] = LEASES,
        [SIM_BUG_TIMEOUT_IS_NO] = NEEDS_MEMBERS,
        [SIM_BUG_NO_SECOND_LOOK] = LEASES,
        [SIM_BUG_BROKEN_PROMISE] = LEASES,
        [SIM_BUG_NEWCOMER_LEADS] = LEASES,
        [SIM_BUG_REVOKED_CONFIRMS] = LEASES,
        [SIM_BUG_STALE_POST] = LEASES,
        [SIM_BUG_MAJORITY_CONFIRMS] = LEASES,
        [SIM_BUG_OWN_LEASE] = LEASES,
        [SIM_BUG_TRUSTS_BACKUP] = NEEDS_MEMBERS,
        [SIM_BUG_MOVE_UNANNOUNCED] = NEEDS_SITES | NEEDS_MEMBERS,
        [SIM_BUG_TAKEOVER_KEEPS_LESS] = NEEDS_SITES,
        [SIM_BUG_IGNORE_SILENT_SITE] = NEEDS_SITES | NEEDS_MEMBERS,
        [SIM_BUG_REWINDS_LOST_SITE] = NEEDS_SITES,
        [SIM_BUG_BOOTS_UNASKED] = NEEDS_SITES | NEEDS_MEMBERS,
    };
    return needs[b];
}

const char *sim_bug_name(enum sim_bug b)
{
    static const char *const names[SIM_BUG_NR] = {
        [SIM_BUG_NONE] = "none",
        [SIM_BUG_NO_BARRIER] = "no-barrier",
        [SIM_BUG_LEAST_ADVANCED] = "least-advanced",
        [SIM_BUG_IGNORE_VETO] = "ignore-veto",
        [SIM_BUG_EPOCH_KEPT] = "epoch-kept",
        [SIM_BUG_EARLY_DRAIN] = "early-drain",
        [SIM_BUG_JOURNAL_LIES] = "journal-lies",
        [SIM_BUG_SHORT_SWITCHOVER] = "short-switchover",
        [SIM_BUG_REVOKE_LESS] = "revoke-less",
        [SIM_BUG_NO_SETTLE] = "no-settle",
        [SIM_BUG_FORGET_OPEN] = "forget-open",
        [SIM_BUG_FORGET_OLD] = "forget-old",
        [SIM_BUG_LATE_NAMES] = "late-names",
        [SIM_BUG_REVOKE_LIES] = "revoke-lies",
        [SIM_BUG_STALE_POSITIONS] = "stale-positions",
        [SIM_BUG_COUNT_ALL] = "count-all",
        [SIM_BUG_STALE_WATCH] = "stale-watch",
        [SIM_BUG_NO_INTENT] = "no-intent",
        [SIM_BUG_LATE_FRONTIER] = "late-frontier",
        [SIM_BUG_NO_TERMS] = "no-terms",
        [SIM_BUG_HASTY_ANSWER] = "hasty-answer",
        [SIM_BUG_LOST_IF_SILENT] = "lost-if-silent",
        [SIM_BUG_NO_SECOND_CHANCE] = "no-second-chance",
        [SIM_BUG_NO_PREPARE] = "no-prepare",
        [SIM_BUG_EARLY_PROMOTE] = "early-promote",
        [SIM_BUG_ROLL_ANY_ORDER] = "roll-any-order",
        [SIM_BUG_START_RACES] = "start-races",
        [SIM_BUG_START_REPLACED] = "start-replaced",
        [SIM_BUG_CLONE_RUNNING] = "clone-running",
        [SIM_BUG_IGNORE_LIMITS] = "ignore-limits",
        [SIM_BUG_COPY_PAST_CLIENT] = "copy-past-client",
        [SIM_BUG_UNMARKED_COPY] = "unmarked-copy",
        [SIM_BUG_NO_REWIND_WAL] = "no-rewind-wal",
        [SIM_BUG_IGNORE_STALL] = "ignore-stall",
        [SIM_BUG_IGNORE_PROMOTION] = "ignore-promotion",
        [SIM_BUG_EARLY_YIELD] = "early-yield",
        [SIM_BUG_EARLY_PROTECTED] = "early-protected",
        [SIM_BUG_SAME_ZONE] = "same-zone",
        [SIM_BUG_SAME_ZONE_PLAN] = "same-zone-plan",
        [SIM_BUG_NO_FETCH] = "no-fetch",
        [SIM_BUG_NO_PRIORITY] = "no-priority",
        [SIM_BUG_TRUSTS_FOUND] = "trusts-found",
        [SIM_BUG_TRUSTS_COPY] = "trusts-copy",
        [SIM_BUG_TRUSTS_SNAPSHOT] = "trusts-snapshot",
        [SIM_BUG_TRUSTS_RESTART] = "trusts-restart",
        [SIM_BUG_NO_MINIMUM] = "no-minimum",
        [SIM_BUG_NO_WITHHOLDING] = "no-withholding",
        [SIM_BUG_LATE_FENCE] = "late-fence",
        [SIM_BUG_FORGETS_WAIVER] = "forgets-waiver",
        [SIM_BUG_STALE_TIMELINE] = "stale-timeline",
        [SIM_BUG_EARLY_HOLD] = "early-hold",
        [SIM_BUG_REPAIRS_IN_HOLD] = "repairs-in-hold",
        [SIM_BUG_LATE_WRITE_LEASE] = "late-write-lease",
        [SIM_BUG_BELL_WRITE_LEASE] = "watch-write-lease",
        [SIM_BUG_OLD_LEADER_LEASE] = "old-leader-lease",
        [SIM_BUG_BLIND_LEADER_LEASE] = "blind-leader-lease",
        [SIM_BUG_EARLY_LIST] = "early-list",
        [SIM_BUG_GONE_IS_DRAINED] = "gone-is-drained",
        [SIM_BUG_TIMEOUT_IS_NO] = "timeout-is-no",
        [SIM_BUG_DEAF_WATCH] = "deaf-watch",
        [SIM_BUG_BUSY_FOLLOWER] = "busy-follower",
        [SIM_BUG_NO_SECOND_LOOK] = "no-second-look",
        [SIM_BUG_OLD_SESSION] = "old-session",
        [SIM_BUG_BROKEN_PROMISE] = "broken-promise",
        [SIM_BUG_NEWCOMER_LEADS] = "newcomer-leads",
        [SIM_BUG_REVOKED_CONFIRMS] = "revoked-confirms",
        [SIM_BUG_STALE_POST] = "stale-post",
        [SIM_BUG_MAJORITY_CONFIRMS] = "majority-confirms",
        [SIM_BUG_NO_FAILSAFE] = "no-failsafe",
        [SIM_BUG_SHARE_UNANNOUNCED] = "share-unannounced",
        [SIM_BUG_SHARE_NO_DEMAND] = "share-no-demand",
        [SIM_BUG_UNEQUAL_LEADER] = "unequal-leader",
        [SIM_BUG_OWN_LEASE] = "own-lease",
        [SIM_BUG_TRUSTS_BACKUP] = "trusts-backup",
        [SIM_BUG_MOVE_UNANNOUNCED] = "move-unannounced",
        [SIM_BUG_TAKEOVER_KEEPS_LESS] = "takeover-keeps-less",
        [SIM_BUG_IGNORE_SILENT_SITE] = "ignore-silent-site",
        [SIM_BUG_REWINDS_LOST_SITE] = "rewinds-lost-site",
        [SIM_BUG_BOOTS_UNASKED] = "boots-unasked",
    };
    return (unsigned)b < SIM_BUG_NR ? names[b] : "invalid";
}
