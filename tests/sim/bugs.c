/* Planted bugs: each must be found (sim --tap). */
#include "manager.h"

static void mislead_positions(struct sim *s, struct sim_daemon *d, bool on)
{
    struct view *v = &d->m.view;
    enum failover_state st = failover_state_of(&d->m.run);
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
        d->m.run.old_writer >= 0)
        v->nodes[d->m.run.old_writer].obs.flush_lsn = 1;
    if (s->bug == SIM_BUG_EARLY_PROMOTE && d->m.run.stop == STOP_CLEAN)
        d->m.run.stop_lsn = 1;
}

/* Bugs of quorum mode. */
static void mislead_quorum(struct sim *s, struct sim_daemon *d, bool on)
{
    struct failover *f = &d->m.run;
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

static void mislead_preference(struct sim *s, struct sim_daemon *d, bool on)
{
    struct failover *f = &d->m.run;
    if (s->bug == SIM_BUG_NO_FETCH && on)
        f->source = -1;
    for (int i = 0; s->bug == SIM_BUG_NO_PRIORITY && i < s->n_nodes; i++)
        d->m.view.nodes[i].priority = on ? 0 : s->names.nodes[i].priority;
}

bool sim_bugs_yield(struct sim *s, struct sim_daemon *d, struct quorum_step *step)
{
    struct quorum_record *r = &step->record;
    if (s->bug == SIM_BUG_EARLY_PROTECTED && quorum_yielded(r) && r->n > 1) {
        r->c[0] = r->c[r->n - 1];
        r->n = 1;
    }
    /* The order goes first, and the record follows at one of the next looks. */
    if (s->bug != SIM_BUG_EARLY_YIELD || step->reason != QUORUM_YIELDED || sim_chance(s, 30))
        return false;
    const struct quorum_record was = sim_memory(s, d)->quorum;
    const struct failover_effect fx = {.kind = FX_SET_SYNC,
                                       .node = d->m.kept,
                                       .to = -1,
                                       .deadline = sim_manager_now(s, d) + SIM_SEC};
    sim_memory(s, d)->quorum = *r;
    sim_action_send(s, d, &fx, false);
    sim_memory(s, d)->quorum = was;
    return true;
}

/* A probe's answer that is not taken as it is. */
void sim_bugs_seen(const struct sim *s, const struct sim_daemon *d, int i, struct observation *o)
{
    const enum failover_state st = failover_state_of(&d->m.run);
    const struct view_node *n = &d->m.view.nodes[i];
    const bool early = st == FAILOVER_STEADY && s->now / SIM_SEC % 2 == 0;
    if (s->bug == SIM_BUG_IGNORE_LIMITS)
        o->limits[0] = 0;
    if (s->bug == SIM_BUG_IGNORE_STALL)
        o->flush_due = false;
    if (s->bug != SIM_BUG_STALE_POSITIONS || !n->seen || early || st > FAILOVER_CHOOSING)
        return;
    o->receive_lsn = n->obs.receive_lsn;
    o->replay_lsn = n->obs.replay_lsn;
}

/* Around a step of a run: what it shall see wrongly, and back. */
void sim_bugs_mislead(struct sim *s, struct sim_daemon *d, bool on)
{
    mislead_positions(s, d, on);
    mislead_quorum(s, d, on);
    mislead_preference(s, d, on);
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
    };
    return (unsigned)b < SIM_BUG_NR ? names[b] : "invalid";
}
