#include "failover_run.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/history_change.h"
#include "replication/core/decide/proof.h"
#include "replication/core/observe/replica_timeline.h"

void failover_end_slots(const struct failover_ctx *c, uint64_t nodes, int to)
{
    struct failover *f = c->f;
    if (f->slots_on != to)
        f->slots_asked = f->slots_made = 0;
    f->slots_on = to;
    for (int i = 0; i < c->in->view->n_nodes; i++) {
        if (!(nodes & ~(f->slots_asked | f->slots_made) & BIT(i)) || i == to)
            continue;
        failover_run_emit(c, FX_CREATE_SLOT, i)->to = to;
        f->slots_asked |= BIT(i);
    }
}

void failover_end_point(const struct failover_ctx *c, uint64_t nodes, int to)
{
    failover_end_slots(c, nodes, to);
    c->f->pending |= nodes & ~BIT(to);
}

uint64_t failover_end_followers(const struct failover_ctx *c, lsn_t candidate_lsn)
{
    uint64_t nodes = 0;
    for (int i = 0; i < c->in->view->n_nodes; i++) {
        /* Who has more than the new writer started from has forked off: pointing it there would not help. */
        const bool forked = view_position(c->in->view, i) > candidate_lsn &&
                            !failover_run_node(c, i)->obs.streaming;
        if (i != c->f->candidate && failover_run_ready(c, i) && !forked)
            nodes |= BIT(i);
    }
    return nodes & ~view_remote(c->in->view, c->f->candidate);
}

/* Slots that are made let their follower go. */
bool failover_end_pointed(const struct failover_ctx *c, int to)
{
    struct failover *f = c->f;
    for (int i = 0; i < c->in->view->n_nodes; i++) {
        if (!(f->pending & f->slots_made & ~f->repoint_sent & BIT(i)))
            continue;
        struct failover_effect *e = failover_run_emit(c, FX_REPOINT, i);
        e->to = to;
        f->repoint_sent |= BIT(i);
    }
    for (int i = 0; i < c->in->view->n_nodes; i++)
        if (failover_run_node(c, i)->health.verdict == HEALTH_DOWN)
            f->pending &= ~BIT(i);
    return f->pending == 0 || failover_run_late(c);
}

static bool finish(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    struct failover_effect *e = failover_run_emit(
        c, FX_NOTIFY, f->result == FAILOVER_PROMOTED ? f->candidate : f->old_writer);
    e->result = f->result;
    failover_run_move(c, FAILOVER_STEADY, 0, failover_result_name(f->result));
    f->kind = FAILOVER_KIND_NONE;
    return false;
}

/* The old primary of a switchover still runs, and has WAL that the new one lacks. A replica that starts later would fetch
 * that WAL before it can be repointed. */
static void shut_out_absent(const struct failover_ctx *c)
{
    const struct failover *f = c->f;
    if (f->kind != FAILOVER_SWITCHOVER || f->stepped_down)
        return;
    const uint64_t absent = failover_run_absent(c) & ~BIT(f->candidate);
    for (int i = 0; i < c->in->view->n_nodes; i++)
        if (absent & BIT(i))
            failover_run_emit(c, FX_SHUT_OUT, f->old_writer)->to = i;
}

bool failover_end_repointing(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (f->phase == PHASE_BEGIN) {
        failover_end_point(c, failover_end_followers(c, f->candidate_lsn), f->candidate);
        shut_out_absent(c);
        f->result = FAILOVER_PROMOTED;
        f->phase = PHASE_REPOINT_REPLICAS;
    }
    if (f->phase == PHASE_REPOINT_REPLICAS) {
        const bool announced = f->drained_epoch >= f->announce_epoch || f->drain_failed;
        if (!failover_end_pointed(c, f->candidate) || (!announced && !failover_run_late(c)))
            return false;
        failover_run_journal(c, 0);
        f->deadline = c->in->now + c->in->policy->hold_timeout;
        f->phase = PHASE_REPOINT_JOURNAL;
    }
    if (f->journaling && !failover_run_late(c))
        return false;
    return finish(c);
}

static bool may_be_promoted(const struct failover_ctx *c)
{
    return failover_run_ahead(c) >= 0 || failover_run_rank(c) >= 0;
}

bool failover_end_waiting(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (failover_run_adopt(c, "an earlier promotion succeeded"))
        return true;
    if (f->cancel || failover_run_late(c)) {
        failover_run_abort(c, f->cancel ? "canceled" : "no candidate in time");
        return true;
    }
    if (failover_run_old_back(c, f->since)) {
        failover_run_abort(c, "the old primary answers again");
        return true;
    }
    if (failover_run_strict(c)) {
        const struct view *v = c->in->view;
        const uint64_t members =
            replica_timeline_comparable(v, view_ready(v, f->old_writer), f->old_timeline);
        if (!quorum_revoked(&f->memory.quorum, v, members) || !may_be_promoted(c) ||
            c->in->now - f->since < FAILOVER_RUN_ASK_WAITING) {
            failover_run_ask_again(c, -1);
            return false;
        }
        failover_run_move(c, FAILOVER_REVOKING,
                          c->in->policy->revoke_timeout << f->revoke_doublings,
                          "enough members answer");
        return true;
    }
    if (!may_be_promoted(c)) {
        failover_run_ask_again(c, -1);
        return false;
    }
    failover_run_move(c, FAILOVER_CHOOSING, c->in->policy->revoke_timeout, "a candidate appeared");
    return true;
}

static void unfence(const struct failover_ctx *c)
{
    struct failover_effect *e = failover_run_emit(c, FX_UNFENCE, c->f->old_writer);
    usec_t soon = c->in->now + c->in->policy->revoke_timeout;
    if (soon < e->deadline)
        e->deadline = soon; /* Clients wait: a lost answer must not cost the whole state's time. */
    c->f->fence_pending = true;
    c->f->fence_failed = false;
    c->f->asked_at = c->in->now;
}

static void begin_abort(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    const bool keep = failover_run_old_fits(c) && failover_run_promoted(c) < 0;
    f->result = keep ? FAILOVER_KEPT : FAILOVER_GAVE_UP;
    if (keep) {
        f->announce_epoch = failover_run_next_epoch(c);
        f->memory.epoch = f->announce_epoch;
        history_drop_target(&f->memory, c->in->view);
    }
    failover_run_journal(c, keep              ? FAILOVER_ABORTING
                            : f->attempted    ? FAILOVER_PROMOTING
                            : f->stepped_down ? FAILOVER_CATCHUP
                                              : 0);
    f->phase = keep ? PHASE_ABORT_JOURNAL : PHASE_ABORT_LAST_JOURNAL;
}

/* Back to the old writer if it is there; else the run ends without a writer and decide() goes on from the view. A node
 * that was told to promote and may still do so stays in memory as the target. */
bool failover_end_aborting(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    if (f->phase == PHASE_BEGIN) {
        if (!failover_stop_undo(c))
            return false;
        begin_abort(c);
    }
    /* The old writer may fail, or come back from a snapshot, at any time before its announcement. */
    if (f->phase == PHASE_ABORT_JOURNAL || f->phase == PHASE_ABORT_UNFENCE) {
        const bool fits = failover_run_old_fits(c);
        const bool waits = f->journaling || (fits && proof_is_pending(c->in->view, f->old_writer));
        if (waits && !failover_run_late(c))
            return false;
        if (waits || !fits || f->journal_failed) {
            f->result = FAILOVER_GAVE_UP;
            return finish(c);
        }
    }
    if (f->phase == PHASE_ABORT_JOURNAL) {
        if (f->fenced)
            unfence(c);
        f->phase = PHASE_ABORT_UNFENCE;
    }
    if (f->phase == PHASE_ABORT_UNFENCE) {
        if (f->fence_failed && !failover_run_late(c) &&
            c->in->now - f->asked_at >= FAILOVER_RUN_ASK_WAITING)
            unfence(c);
        if (f->fence_pending && !failover_run_late(c))
            return false;
        if (f->fenced && !f->fence_pending)
            f->memory.fenced[0] = '\0';
        failover_promote_announce(c, f->old_writer);
        failover_end_point(c, f->stopped, f->old_writer);
        f->deadline = c->in->now + c->in->policy->repoint_timeout;
        f->phase = PHASE_ABORT_REPOINT;
    }
    if (f->phase == PHASE_ABORT_REPOINT) {
        if (!failover_end_pointed(c, f->old_writer))
            return false;
        failover_run_journal(c, 0);
        f->deadline = c->in->now + c->in->policy->hold_timeout;
        f->phase = PHASE_ABORT_LAST_JOURNAL;
    }
    if (f->journaling && !failover_run_late(c))
        return false;
    return finish(c);
}
