#include "failover_run.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/alias.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/history_change.h"
#include "replication/core/decide/promotion_order.h"
#include "replication/core/decide/unreplayed.h"

enum {
    STALLS_MAX =
        3 /* probes in a row with the same replay position: only a partial record is left */
};
#define PROMOTE_LOOK  (500 * USEC_PER_MS)
#define JOURNAL_RETRY (100 * USEC_PER_MS)
/* A replica that keeps up stops its WAL receiver within this time. */
#define RECEIVER_STOP (250 * USEC_PER_MS)
/* The other replicas are given up after this time. */
#define RECEIVER_STOP_MAX (5 * USEC_PER_SEC)
/* The relay of a standby site is awaited for so long. After that it may need a rewind. */
#define RELAY_STOP_MAX USEC_PER_SEC

/* The old primary may send to a replica that does not answer us. */
static bool feeds_absent(const struct failover_ctx *c)
{
    const struct view *v = c->in->view;
    int known = 0;
    for (int i = 0; i < v->n_nodes; i++)
        known += failover_run_ready(c, i) && view_upstream(v, i) == c->f->old_writer;
    return (failover_run_absent(c) | failover_run_relays(c)) && v->peers_of == c->f->old_writer &&
           v->peers.n > known;
}

/* The old primary goes on writing WAL behind the fence, and a replica that receives it cannot follow the candidate. A replica
 * ends its WAL receiver only when its replay needs more WAL, which is late if it is delayed, paused or slow. Such a receiver,
 * and that of a replica that does not answer, is ended from the primary's side. Source: WaitForWALToBecomeAvailable in
 * xlogrecovery.c. */
static void isolate_candidate(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (f->alone_at || f->senders == SENDERS_ENDING)
        return;
    if (failover_run_relays(c) && c->in->now - f->since < RELAY_STOP_MAX)
        return;
    const bool due = f->senders != SENDERS_REFUSED && c->in->now - f->senders_at >= RECEIVER_STOP;
    if (f->pending ? due : f->senders == SENDERS_RUN && feeds_absent(c)) {
        struct failover_effect *e = failover_run_emit(c, FX_END_SENDERS, f->old_writer);
        e->to = f->candidate;
        e->deadline = c->in->now + c->in->policy->revoke_timeout;
        f->senders = SENDERS_ENDING;
    } else if (!f->pending) {
        f->alone_at = c->in->now;
        failover_run_ask(c, f->old_writer);
    }
}

/* A stop can fail for a moment only, as it does while the etcd of the node's site answers late. */
static void repeat_failed_stops(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (!f->stop_failed || c->in->now - f->stop_repeated_at < RECEIVER_STOP)
        return;
    for (int i = 0; i < c->in->view->n_nodes; i++)
        if (f->stop_failed & f->pending & BIT(i))
            failover_run_emit(c, FX_STOP_RECEIVER, i);
    f->stop_failed = 0;
    f->stop_repeated_at = c->in->now;
}

/* A clean stop sends its last WAL only to replicas that are connected. */
static bool candidate_streams(const struct failover_ctx *c)
{
    const struct observation *o = &failover_run_node(c, c->f->candidate)->obs;
    return c->f->senders == SENDERS_RUN ||
           (o->streaming && o->sent_at > c->f->alone_at + RECEIVER_STOP);
}

/* Any session may commit without waiting for the flush. The WAL writer flushes such a commit within three of its rounds. Where all
 * sessions do so, or the rounds are long, a checkpoint flushes it instead. */
static bool needs_checkpoint(const struct observation *old)
{
    return !old->commit_flushes || 3 * old->wal_writer_delay > USEC_PER_SEC;
}

/* Where the old writer ended, asked after it was fenced and the other receivers were stopped. */
static void learn_goal(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (f->goal_lsn || !f->alone_at || !failover_run_old_back(c, f->alone_at))
        return;
    const struct observation *o = &failover_run_node(c, f->old_writer)->obs;
    if (!needs_checkpoint(o) && o->flush_lsn < lsn_of_insert(o->insert_lsn) &&
        o->sent_at < f->alone_at + 3 * o->wal_writer_delay)
        return;
    f->goal_lsn = needs_checkpoint(o) ? o->insert_lsn : o->flush_lsn;
    for (int i = 0; i < c->in->view->n_nodes; i++)
        if ((f->stopped & BIT(i)) && failover_run_ours(c, i) &&
            view_position(c->in->view, i) > f->goal_lsn)
            f->goal_lsn = view_position(c->in->view, i);
}

/* Quorum mode: the fence of the old writer is soft, so the members are counted as in a failover, the candidate among
 * them. What a bypassing session wrote meanwhile shows in their positions. */
static bool catchup_revoked(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const uint64_t known = failover_run_known(c);
    if (!f->pending && failover_run_proven(c, known) && (known & BIT(f->candidate))) {
        failover_run_move(c, FAILOVER_PROMOTING, c->in->policy->promote_timeout,
                          "candidate has all of the old primary, a quorum is detached");
        return true;
    }
    failover_run_ask_again(c, -1);
    return false;
}

/* Nothing that was acknowledged is missing on the candidate. */
static bool follow_up(const struct failover_ctx *c)
{
    if (!failover_run_strict(c)) {
        failover_run_move(c, FAILOVER_PROMOTING, c->in->policy->promote_timeout,
                          "candidate has all of the old primary");
        return true;
    }
    failover_run_stop(c, -1);
    c->f->phase = PHASE_SWITCH_DETACH;
    return false;
}

/* A candidate that has followed another promotion passes any position without the old primary's WAL. */
static bool replayed(const struct failover_ctx *c, lsn_t goal)
{
    const struct view_node *n = failover_run_node(c, c->f->candidate);
    if (c->f->old_timeline && n->timeline > c->f->old_timeline)
        return false;
    return goal && n->obs.sent_at >= c->f->since && n->obs.replay_lsn >= goal;
}

/* What the old writer writes when it is stopped reaches the candidate before the promotion, or it could not follow. Once it has
 * started as a replica there is no way back to it: if this fails, decide() starts a failover. That one does not
 * promote it either: replicas that were away would still follow it, and could not tell its new timeline from another's. */
static bool step_down(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct observation *o = &failover_run_node(c, f->old_writer)->obs;
    if (f->phase == PHASE_SWITCH_JOURNAL) {
        if (f->journaling)
            return false;
        if (f->journal_failed) {
            failover_run_abort(c, "the journal cannot be written");
            return true;
        }
        f->deadline = c->in->now + c->in->policy->catchup_timeout;
        f->stepped_down = true;
        if (c->in->policy->step_down == STEP_DOWN_STOP)
            failover_stop_send(c);
        else
            failover_run_emit(c, FX_STEP_DOWN, f->old_writer)->to = f->candidate;
        f->phase = PHASE_SWITCH_STEP_DOWN;
    }
    /* A replay position is the end of a record. */
    if (f->stop == STOP_CLEAN && replayed(c, f->stop_lsn + 1))
        return follow_up(c);
    if (f->stop == STOP_NONE && failover_run_ready(c, f->old_writer) && o->sent_at >= f->since &&
        replayed(c, view_position(c->in->view, f->old_writer)))
        return follow_up(c);
    const char *trouble = failover_stop_trouble(c);
    if (trouble) {
        failover_run_abort(c, trouble);
        return true;
    }
    if (f->step_down_failed && !f->failed_at)
        f->failed_at = c->in->now;
    const bool refused = f->failed_at && failover_run_old_back(c, f->failed_at + PROMOTE_LOOK);
    if (refused || failover_run_late(c)) {
        failover_run_abort(c, refused ? "the old primary could not be stopped"
                                      : "the old primary did not come back as a replica in time");
        return true;
    }
    failover_run_ask_again(c, -1);
    return false;
}

static bool step_catchup_planned(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (f->phase == PHASE_SWITCH_JOURNAL || f->phase == PHASE_SWITCH_STEP_DOWN)
        return step_down(c);
    if (f->cancel || failover_run_late(c) || (f->phase == PHASE_BEGIN && f->stepped_down)) {
        failover_run_abort(c, f->cancel         ? "canceled"
                              : f->stepped_down ? "the candidate is gone"
                                                : "the candidate did not catch up in time");
        return true;
    }
    if (failover_run_node(c, f->old_writer)->health.verdict == HEALTH_DOWN && !f->stepped_down) {
        /* It died on the way: from here on this is a failover, and everybody is asked again. */
        f->kind = FAILOVER_UNPLANNED;
        failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                          "the old primary went down");
        return true;
    }
    if (f->phase == PHASE_BEGIN) {
        f->goal_lsn = 0;
        failover_run_stop(c, f->candidate);
        if (needs_checkpoint(&failover_run_node(c, f->old_writer)->obs))
            failover_run_emit(c, FX_CHECKPOINT, f->old_writer);
        failover_run_ask(c, -1);
        f->phase = PHASE_SWITCH_REPLAY;
    }
    if (f->phase == PHASE_SWITCH_REPLAY && f->pending &&
        c->in->now - f->since > RECEIVER_STOP_MAX) {
        failover_run_abort(c, "a replica could not be cut off from the old primary");
        return true;
    }
    repeat_failed_stops(c);
    if (f->phase == PHASE_SWITCH_DETACH)
        return catchup_revoked(c);
    isolate_candidate(c);
    learn_goal(c);
    const bool level = replayed(c, f->goal_lsn);
    if (level && c->in->policy->step_down && candidate_streams(c)) {
        (void)str_copy(f->memory.demoted, sizeof(f->memory.demoted),
                       failover_run_node(c, f->old_writer)->name);
        failover_run_journal(c, FAILOVER_CATCHUP);
        f->phase = PHASE_SWITCH_JOURNAL;
        return false;
    }
    if (level && !c->in->policy->step_down)
        return follow_up(c);
    failover_run_ask_again(c, -1);
    return false;
}

/* Received WAL may end in a part of a record, so that replay never reaches it: several answers in a row without any
 * progress end the wait. pg_promote replays what is left in any case. */
static bool replayed_all(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct observation *o = &failover_run_node(c, f->candidate)->obs;
    if (o->sent_at < f->since)
        return false;
    if (o->replay_lsn >= o->receive_lsn)
        return true;
    if (o->sent_at != f->seen_at) {
        f->stalls = f->seen_at && o->replay_lsn == f->seen_replay ? f->stalls + 1 : 0;
        f->seen_at = o->sent_at;
        f->seen_replay = o->replay_lsn;
    }
    return f->stalls >= STALLS_MAX;
}

bool failover_promote_catchup(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (failover_run_adopt(c, "an earlier promotion succeeded"))
        return true;
    if (f->source >= 0)
        return failover_fetch_step(c);
    if (!failover_run_ready(c, f->candidate) &&
        failover_run_node(c, f->candidate)->health.verdict != HEALTH_SUSPECT) {
        if (f->stepped_down) {
            failover_run_abort(c, "the candidate is gone");
            return true;
        }
        failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                          "the candidate is gone");
        return true;
    }
    if (f->kind == FAILOVER_SWITCHOVER)
        return step_catchup_planned(c);
    if (f->cancel) {
        failover_run_abort(c, "canceled");
        return true;
    }
    f->goal_lsn = view_position(c->in->view, f->candidate);
    const struct view_node *n = failover_run_node(c, f->candidate);
    if (view_restore_hangs(n) && !(f->hung & BIT(f->candidate))) {
        f->hung |= BIT(f->candidate);
        failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                          "the candidate's restore_command hangs");
        return true;
    }
    /* A promotion would wait for the restore_command too, and then rule out every other node. */
    if ((replayed_all(c) && !n->obs.in_restore_command) || failover_run_late(c)) {
        failover_run_move(c, FAILOVER_PROMOTING, c->in->policy->promote_timeout,
                          failover_run_late(c) ? "replay not finished, promotion will finish it"
                                               : "received WAL is replayed");
        return true;
    }
    failover_run_ask_again(c, f->candidate);
    return false;
}

/* Returns the revoked nodes whose confirmed commits are all on the candidate. A node has all that it ever confirmed if it was seen to
 * catch up with the old primary since its start. */
static uint64_t covered_by_candidate(const struct failover_ctx *c)
{
    const struct failover *f = c->f;
    const struct view *v = c->in->view;
    uint64_t nodes = 0;
    for (int i = 0; i < v->n_nodes && v->history_of == f->old_writer; i++)
        if (lag_fresh_at(&v->history, view_position(v, i)) >= v->nodes[i].incarnation_since &&
            v->nodes[i].obs.sent_at >= f->revoked_at[i] && view_position(v, i) <= f->candidate_lsn)
            nodes |= BIT(i);
    return nodes & f->revoked;
}

/* What was seen of a node holds only for that postmaster. A node with an earlier order may have come back meanwhile. */
static bool choice_holds(const struct failover_ctx *c)
{
    const struct failover *f = c->f;
    BUG_ON(f->n_moves < 2);
    const struct failover_move *chosen = &f->moves[f->n_moves - 2];
    const uint64_t ordered = promotion_order_pending(c->in->view);
    return failover_run_node(c, f->candidate)->incarnation_since <= chosen->at &&
           (!ordered || (ordered & BIT(f->candidate))) &&
           (!failover_run_strict(c) || quorum_revoked(&f->memory.quorum, c->in->view, f->revoked));
}

static void send_promote(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    /* The order that the whole design rests on: journal, barrier, then promote. */
    BUG_ON(!(f->journaled & BIT(FAILOVER_HOLDING)) || !(f->journaled & BIT(FAILOVER_PROMOTING)));
    BUG_ON(f->drained_epoch < f->hold_epoch);
    BUG_ON(c->in->topology->writer != TOPO_NO_WRITER);
    BUG_ON(failover_run_strict(c) && !quorum_revoked(&f->memory.quorum, c->in->view, f->revoked));
    f->candidate_lsn = view_position(c->in->view, f->candidate);
    f->shared_lsn = view_position_within(c->in->view, f->candidate,
                                         f->old_timeline ? f->old_timeline : UINT32_MAX);
    f->has_every_commit = failover_run_strict(c) &&
                          quorum_revoked(&f->memory.quorum, c->in->view, covered_by_candidate(c));
    f->attempted |= BIT(f->candidate);
    /* A candidate that was the primary before may still be read-only. That is undone now, because
     * the later step that does so is skipped if the promotion completes only after this failover
     * has ended. */
    if (failover_run_node(c, f->candidate)->obs.read_only)
        failover_run_emit(c, FX_UNFENCE_NEW, f->candidate);
    failover_run_emit(c, FX_PROMOTE, f->candidate);
}

/* The cohort of the candidate: replicas that are there and can follow it. */
static void make_plan(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct view *v = c->in->view;
    uint64_t ready = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (failover_run_ready(c, i) && view_position(v, i) <= view_position(v, f->candidate))
            ready |= BIT(i);
    quorum_after(v, &c->in->policy->quorum, f->candidate, ready & ~BIT(f->candidate),
                 &f->memory.plan);
    f->memory.plan.secret = c->in->random;
}

/* No bound holds for what a failover to another site loses, so no repair may discard it. The marks are
 * journaled before the promotion, and end by themselves if it does not happen. */
static void protect_old_site(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct view *v = c->in->view;
    if (f->kind == FAILOVER_UNPLANNED && view_is_remote(v, f->old_writer, f->candidate))
        history_protect_other_sites(&f->memory, v, f->candidate);
}

/* An earlier target may have been promoted unseen, to the timeline number that the candidate gets. Once it runs as a replica,
 * nothing but this mark tells it from a replica of the candidate. */
static void mark_lost_targets(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    for (int i = 0; i < c->in->view->n_nodes; i++) {
        const char *name = failover_run_node(c, i)->name;
        if ((f->superseded & BIT(i)) && i != f->candidate && !failover_run_ready(c, i))
            history_mark_lost_target(&f->memory, name);
    }
}

static void set_target(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct view_node *n = failover_run_node(c, f->candidate);
    const int earlier = view_find(c->in->view, f->memory.target);
    if (earlier >= 0)
        f->superseded |= BIT(earlier);
    /* The journal has only one target, so a later run would not know the earlier one. */
    mark_lost_targets(c);
    (void)str_copy(f->memory.target, sizeof(f->memory.target), n->name);
    /* A site that takes over may have followed the old one to a later timeline meanwhile. node_command
     * starts no node beyond the recorded one, except a target on the next. */
    if (view_mark(failover_run_node(c, f->old_writer))->site_lost && n->obs.role == ROLE_REPLICA &&
        n->timeline > f->memory.timeline)
        f->memory.timeline = n->timeline;
    history_doubt_target(&f->memory, c->in->view, f->candidate);
}

/* Returns true if the run has stopped waiting for the promotion, and has moved. */
static bool end_failed_promotion(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct view_node *n = failover_run_node(c, f->candidate);
    /* A failed call may still have signaled the server: look for some time before another one is chosen. */
    if (f->promote_failed && !f->failed_at)
        f->failed_at = c->in->now;
    if (!failover_run_late(c) && !(f->failed_at && c->in->now - f->failed_at > PROMOTE_LOOK)) {
        if (n->incarnation_since <= f->since || n->obs.role != ROLE_REPLICA)
            return false;
        failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                          "the candidate has restarted");
        return true;
    }
    /* While the order may be pending, the only choices are to repeat it and to return to the old primary. */
    const bool repeats = (promotion_order_pending(c->in->view) & BIT(f->candidate)) &&
                         f->kind == FAILOVER_UNPLANNED && !failover_run_old_fits(c);
    if (!repeats)
        f->excluded |= BIT(f->candidate);
    failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                      repeats ? "the promotion has not finished" : "promotion failed");
    return true;
}

/* A primary that has stepped down answers no read. */
static bool awaits_leases(const struct failover_ctx *c)
{
    const struct failover *f = c->f;
    return f->phase == PHASE_BEGIN && !f->stepped_down && !f->cancel &&
           c->in->now - f->since < c->in->lease_wait;
}

bool failover_promote_promoting(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (awaits_leases(c)) {
        f->deadline = c->in->now + c->in->policy->promote_timeout;
        failover_run_ask_again(c, f->candidate);
        return false;
    }
    if (f->phase == PHASE_BEGIN && c->in->policy->has_veto && !f->vetted) {
        failover_run_hook(c, FX_VETO, f->candidate);
        f->vetted = true;
    }
    if (f->hook_failed || f->hook_pending) {
        if (!f->hook_failed && !f->cancel)
            return false; /* the command has its own deadline */
        failover_run_abort(c, f->cancel ? "canceled" : "pre_promote_command refused");
        return true;
    }
    if (f->phase == PHASE_BEGIN) {
        if (c->in->policy->quorum.k > 0)
            make_plan(c);
        set_target(c);
        protect_old_site(c);
        failover_run_journal(c, FAILOVER_PROMOTING);
        f->phase = PHASE_PROMOTE_JOURNAL;
    }
    if (f->phase == PHASE_PROMOTE_JOURNAL) {
        if (f->journal_failed || f->cancel) {
            f->memory.target[0] = '\0';
            failover_run_abort(c, f->cancel ? "canceled" : "the journal cannot be written");
            return true;
        }
        if (f->journaling)
            return false;
        if (failover_run_adopt(c, "an earlier promotion succeeded"))
            return true;
        if (!choice_holds(c)) {
            failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout,
                              "a replica has restarted or returned");
            return true;
        }
        send_promote(c);
        f->slots_on = -1;                /* whatever an earlier try has made or not */
        if (c->in->policy->quorum.k > 0) /* clients wait until somebody follows */
            failover_end_slots(c,
                               failover_end_followers(c, view_position(c->in->view, f->candidate)),
                               f->candidate);
        f->phase = PHASE_PROMOTE_TIMELINE;
        /* Somebody else has just promoted it. The action needs the plan, which the announcement takes away. */
        if (failover_run_node(c, f->candidate)->obs.role == ROLE_PRIMARY)
            return false;
    }
    if (failover_run_adopt(c, "promotion seen") || end_failed_promotion(c))
        return true;
    failover_run_ask_again(c, f->candidate);
    return false;
}

void failover_promote_announce(const struct failover_ctx *c, int node)
{
    struct failover_effect *e = failover_run_emit(c, FX_ANNOUNCE, node);
    e->epoch = c->f->announce_epoch;
    e = failover_run_emit(c, FX_DRAIN, -1);
    e->epoch = c->f->announce_epoch;
}

/* A candidate that had followed another promotion has the old primary's WAL only up to that fork. */
static lsn_t shared_with_old_primary(const struct failover_ctx *c)
{
    const struct failover *f = c->f;
    const struct timeline_history *h = &failover_run_node(c, f->candidate)->obs.lineage;
    if (!h->timeline)
        return f->shared_lsn;
    lsn_t fork = 0;
    const bool left_earlier = h->n > 0 && h->forks[h->n - 1].timeline > f->old_timeline &&
                              timeline_fork_point(h, f->old_timeline, &fork) &&
                              fork < f->candidate_lsn;
    return left_earlier ? fork : f->candidate_lsn;
}

static void report_loss(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    struct failover_effect *e = failover_run_emit(c, FX_REPORT_LOSS, f->candidate);
    e->lsn_from = shared_with_old_primary(c);
    /* With several attempts, the position may be that of another node. */
    const lsn_t fork = f->attempted == BIT(f->candidate)
                           ? unreplayed_protect(&f->memory, c->in->view, f->candidate, e->lsn_from)
                           : 0;
    if (fork) {
        e->lsn_from = fork;
        f->has_every_commit = false;
    }
    e->lsn_to = f->old_lsn > e->lsn_from ? f->old_lsn : e->lsn_from;
    /* The promotion may have dropped a partly received WAL record, and a restarted primary may have
     * written commits at that position. So the lost range begins at the fork point. */
    const lsn_t shared = history_shared(c->in->view, f->candidate, f->memory.timeline);
    if (e->lsn_to > e->lsn_from && shared && shared < e->lsn_from)
        e->lsn_from = shared;
    e->lost_bytes = e->lsn_to - e->lsn_from;
}

/* Node i was promoted to the candidate's new timeline number, perhaps even at the same position. */
static bool is_twin(const struct failover_ctx *c, int i)
{
    const struct view *v = c->in->view;
    return failover_run_ours(c, i) && v->nodes[i].obs.role == ROLE_PRIMARY && !v->nodes[i].found &&
           v->nodes[i].timeline == v->nodes[c->f->candidate].timeline &&
           !alias_of(v, i, c->f->candidate);
}

static void mark_twins(const struct failover_ctx *c)
{
    uint64_t twins = 0;
    for (int i = 0; i < c->in->view->n_nodes; i++)
        if (i != c->f->candidate && is_twin(c, i))
            twins |= BIT(i);
    history_mark_twins(&c->f->memory, c->in->view, c->f->candidate, twins);
}

bool failover_promote_announcing(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const struct view_node *n = failover_run_node(c, f->candidate);
    /* The loss is reported first, because this leader may not live to announce the node. */
    if (f->phase == PHASE_BEGIN) {
        report_loss(c);
        mark_twins(c);
        mark_lost_targets(c);
    }
    /* There is no way back behind a promotion: the journal is tried until it can be written. */
    if (f->phase == PHASE_BEGIN || (f->phase == PHASE_ANNOUNCE_JOURNAL && f->journal_failed &&
                                    c->in->now - f->asked_at >= JOURNAL_RETRY)) {
        f->announce_epoch = failover_run_next_epoch(c);
        f->memory.epoch = f->announce_epoch;
        f->memory.timeline = n->timeline;
        decide_set_lsn(&f->memory, view_position(c->in->view, f->candidate));
        f->memory.system_identifier = n->obs.system_identifier;
        if (!strcmp(f->memory.target, n->name))
            f->memory.quorum = f->memory.plan;
        else if (f->phase == PHASE_BEGIN)
            f->memory.quorum.n = 0;
        f->memory.plan.n = 0;
        f->memory.writer_start = n->obs.postmaster_start;
        (void)str_copy(f->memory.writer, sizeof(f->memory.writer), n->name);
        f->memory.target[0] = f->memory.demoted[0] = '\0';
        if (n->obs.read_only)
            (void)str_copy(f->memory.fenced, sizeof(f->memory.fenced), n->name);
        failover_run_journal(c, FAILOVER_ANNOUNCING);
        f->asked_at = c->in->now;
        f->phase = PHASE_ANNOUNCE_JOURNAL;
    }
    if (f->journaling || f->journal_failed)
        return false;
    f->deadline = c->in->now + c->in->policy->hold_timeout;
    if (n->obs.read_only)
        failover_run_emit(c, FX_UNFENCE_NEW, f->candidate);
    failover_promote_announce(c, f->candidate);
    failover_run_emit(c, FX_CHECKPOINT, f->candidate);
    if (f->stop == STOP_CLEAN)
        failover_run_emit(c, FX_START, f->old_writer)->to = f->candidate;
    /* The workers are not waited for: in quorum mode clients wait until somebody follows. */
    failover_run_move(c, FAILOVER_REPOINTING, c->in->policy->repoint_timeout,
                      "the new primary is announced");
    return true;
}
