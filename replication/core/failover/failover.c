#include "failover.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/sites.h"
#include "failover_run.h"

const struct sm_state failover_states[FAILOVER_STATE_NR] = {
    [FAILOVER_STEADY] = {"steady", SM_TO(FAILOVER_HOLDING), true},
    [FAILOVER_HOLDING] = {"holding", SM_TO(FAILOVER_REVOKING) | SM_TO(FAILOVER_ABORTING), false},
    [FAILOVER_REVOKING] = {"revoking",
                           SM_TO(FAILOVER_CHOOSING) | SM_TO(FAILOVER_WAITING) |
                               SM_TO(FAILOVER_ABORTING),
                           false},
    [FAILOVER_CHOOSING] = {"choosing",
                           SM_TO(FAILOVER_CATCHUP) | SM_TO(FAILOVER_WAITING) |
                               SM_TO(FAILOVER_ANNOUNCING) | SM_TO(FAILOVER_ABORTING),
                           false},
    [FAILOVER_CATCHUP] = {"catchup",
                          SM_TO(FAILOVER_PROMOTING) | SM_TO(FAILOVER_CHOOSING) |
                              SM_TO(FAILOVER_ANNOUNCING) | SM_TO(FAILOVER_ABORTING),
                          false},
    [FAILOVER_PROMOTING] = {"promoting",
                            SM_TO(FAILOVER_ANNOUNCING) | SM_TO(FAILOVER_CHOOSING) |
                                SM_TO(FAILOVER_ABORTING),
                            false},
    [FAILOVER_ANNOUNCING] = {"announcing", SM_TO(FAILOVER_REPOINTING), false},
    [FAILOVER_REPOINTING] = {"repointing", SM_TO(FAILOVER_STEADY), false},
    [FAILOVER_WAITING] = {"waiting",
                          SM_TO(FAILOVER_CHOOSING) | SM_TO(FAILOVER_REVOKING) |
                              SM_TO(FAILOVER_ANNOUNCING) | SM_TO(FAILOVER_ABORTING),
                          false},
    [FAILOVER_ABORTING] = {"aborting", SM_TO(FAILOVER_STEADY), false},
};

void failover_policy_default(struct failover_policy *p)
{
    *p = (struct failover_policy){
        .drain_timeout = 5 * USEC_PER_SEC,
        .hold_timeout = 5 * USEC_PER_SEC,
        .revoke_timeout = USEC_PER_SEC,
        .catchup_timeout = 10 * USEC_PER_SEC,
        .promote_timeout = 30 * USEC_PER_SEC,
        .repoint_timeout = 10 * USEC_PER_SEC,
        .wait_timeout = 60 * USEC_PER_SEC,
        .failover_max_lag = UINT64_C(1) << 20,
        .hook_timeout = 10 * USEC_PER_SEC,
    };
    quorum_policy_default(&p->quorum);
}

void failover_init(struct failover *f, const struct decide_memory *m)
{
    memset(f, 0, sizeof(*f));
    sm_init(&f->sm, "failover", failover_states, FAILOVER_STATE_NR, FAILOVER_STEADY);
    f->memory = *m;
    f->old_writer = f->candidate = f->named = f->source = f->slots_on = -1;
}

enum failover_state failover_state_of(const struct failover *f)
{
    return (enum failover_state)f->sm.state;
}

bool failover_running(const struct failover *f)
{
    return f->sm.state != FAILOVER_STEADY;
}

uint64_t failover_awaited_replicas(const struct failover *f)
{
    const enum failover_state s = failover_state_of(f);
    if (s == FAILOVER_CATCHUP || s == FAILOVER_PROMOTING)
        return BIT(f->candidate) | f->pending;
    /* Until an unplanned failover has chosen its candidate, it may be waiting for any replica of
     * the local site. */
    const bool chooses = s == FAILOVER_REVOKING || s == FAILOVER_CHOOSING || s == FAILOVER_WAITING;
    return chooses && f->kind == FAILOVER_UNPLANNED ? ~f->remote : 0;
}

static const enum failover_state state_of_phase[PHASE_NR] = {
    [PHASE_HOLD_JOURNAL] = FAILOVER_HOLDING,        [PHASE_HOLD_DRAIN] = FAILOVER_HOLDING,
    [PHASE_REVOKE_ANSWERS] = FAILOVER_REVOKING,     [PHASE_CHOOSE_PROBES] = FAILOVER_CHOOSING,
    [PHASE_FETCH_REPOINT] = FAILOVER_CATCHUP,       [PHASE_FETCH_RECEIVE] = FAILOVER_CATCHUP,
    [PHASE_FETCH_DETACH] = FAILOVER_CATCHUP,        [PHASE_SWITCH_REPLAY] = FAILOVER_CATCHUP,
    [PHASE_SWITCH_JOURNAL] = FAILOVER_CATCHUP,      [PHASE_SWITCH_STEP_DOWN] = FAILOVER_CATCHUP,
    [PHASE_SWITCH_DETACH] = FAILOVER_CATCHUP,       [PHASE_PROMOTE_JOURNAL] = FAILOVER_PROMOTING,
    [PHASE_PROMOTE_TIMELINE] = FAILOVER_PROMOTING,  [PHASE_ANNOUNCE_JOURNAL] = FAILOVER_ANNOUNCING,
    [PHASE_REPOINT_REPLICAS] = FAILOVER_REPOINTING, [PHASE_REPOINT_JOURNAL] = FAILOVER_REPOINTING,
    [PHASE_ABORT_JOURNAL] = FAILOVER_ABORTING,      [PHASE_ABORT_UNFENCE] = FAILOVER_ABORTING,
    [PHASE_ABORT_REPOINT] = FAILOVER_ABORTING,      [PHASE_ABORT_LAST_JOURNAL] = FAILOVER_ABORTING,
};

void failover_check(const struct failover *f)
{
    enum failover_state s = failover_state_of(f);
    BUG_ON(s <= 0 || s >= FAILOVER_STATE_NR);
    if (s == FAILOVER_STEADY)
        return;
    BUG_ON(f->phase != PHASE_BEGIN && state_of_phase[f->phase] != s);
    BUG_ON(f->hold_epoch == 0);
    BUG_ON(f->deadline == 0 || f->deadline == USEC_NEVER);
    BUG_ON(f->memory.epoch < f->hold_epoch);
    /* Nothing beyond HOLDING but a way back happens before the barrier of the journaled no-writer epoch. */
    if (s != FAILOVER_HOLDING && s != FAILOVER_ABORTING) {
        BUG_ON(!(f->journaled & BIT(FAILOVER_HOLDING)));
        BUG_ON(f->drained_epoch < f->hold_epoch);
    }
    if (s == FAILOVER_CATCHUP || s == FAILOVER_PROMOTING || s == FAILOVER_ANNOUNCING ||
        s == FAILOVER_REPOINTING)
        BUG_ON(f->candidate < 0 || f->candidate == f->old_writer);
    if (s == FAILOVER_ANNOUNCING || s == FAILOVER_REPOINTING)
        BUG_ON(!(f->attempted & BIT(f->candidate)));
}

/* The operator's command that is awaited in a state. */
static enum failover_effect_kind hook_of(enum failover_state s)
{
    return s == FAILOVER_REVOKING ? FX_FENCE_HOOK : s == FAILOVER_PROMOTING ? FX_VETO : FX_NR;
}

static void absorb_done(struct failover *f, const struct failover_event *ev, usec_t now)
{
    uint64_t node = ev->node >= 0 ? BIT(ev->node) : 0;
    enum failover_state s = failover_state_of(f);
    if (ev->effect == FX_STOP_RECEIVER && node && !(f->revoked & node)) {
        f->revoked |= node;
        f->revoked_at[ev->node] = now;
    }
    if (hook_of(s) == ev->effect)
        f->hook_pending = false;
    if (ev->effect == FX_JOURNAL && f->journaling) {
        f->journaling = false;
        f->journaled |= BIT(f->journal_step);
    } else if (ev->effect == FX_DRAIN && ev->epoch > f->drained_epoch) {
        f->drained_epoch = ev->epoch;
    } else if (ev->effect == FX_FENCE && s == FAILOVER_REVOKING) {
        f->fence_pending = false;
    } else if (ev->effect == FX_UNFENCE && s == FAILOVER_ABORTING) {
        f->fence_pending = false;
    } else if (ev->effect == FX_STOP_RECEIVER &&
               (s == FAILOVER_REVOKING || s == FAILOVER_CATCHUP)) {
        f->pending &= ~node;
    } else if (ev->effect == FX_END_SENDERS && f->senders == SENDERS_ENDING) {
        f->senders = SENDERS_ENDED;
        f->senders_at = now;
    } else if (ev->effect == FX_CREATE_SLOT && ev->to == f->slots_on) {
        f->slots_asked &= ~node;
        f->slots_made |= node;
    } else if (ev->effect == FX_REPOINT &&
               (s == FAILOVER_REPOINTING || s == FAILOVER_ABORTING || s == FAILOVER_CATCHUP)) {
        f->pending &= ~node;
    }
}

static void absorb_failed(struct failover *f, const struct failover_event *ev)
{
    uint64_t node = ev->node >= 0 ? BIT(ev->node) : 0;
    enum failover_state s = failover_state_of(f);
    if (hook_of(s) == ev->effect && f->hook_pending) {
        f->hook_pending = false;
        f->hook_failed = true;
    }
    if (ev->effect == FX_JOURNAL && f->journaling) {
        f->journaling = false;
        f->journal_failed = true;
    } else if (ev->effect == FX_DRAIN && (s == FAILOVER_HOLDING || s == FAILOVER_REPOINTING)) {
        f->drain_failed = true;
    } else if (ev->effect == FX_FENCE && s == FAILOVER_REVOKING) {
        f->fence_pending = false;
        f->fence_failed = true;
    } else if (ev->effect == FX_UNFENCE && s == FAILOVER_ABORTING) {
        f->fence_failed = f->fence_pending;
    } else if (ev->effect == FX_PROMOTE && s == FAILOVER_PROMOTING && ev->node == f->candidate) {
        f->promote_failed = true;
    } else if (ev->effect == FX_STEP_DOWN && s == FAILOVER_CATCHUP) {
        f->step_down_failed = true;
    } else if (ev->effect == FX_END_SENDERS && f->senders == SENDERS_ENDING) {
        f->senders = SENDERS_REFUSED;
    } else if ((ev->effect == FX_STOP_RECEIVER && s == FAILOVER_REVOKING) ||
               ((ev->effect == FX_CREATE_SLOT || ev->effect == FX_REPOINT) &&
                (s == FAILOVER_REPOINTING || s == FAILOVER_ABORTING))) {
        f->pending &= ~node;
    }
    if ((ev->effect == FX_CREATE_SLOT || ev->effect == FX_REPOINT) && s == FAILOVER_CATCHUP &&
        f->source >= 0 && ev->node == f->candidate)
        f->fetch = FETCH_FAILED;
    if (ev->effect == FX_CREATE_SLOT && ev->to == f->slots_on)
        f->slots_asked &= ~node;
    /* In a switchover's CATCHUP a receiver that was not stopped stays pending: the run must not go on. */
    if (ev->effect == FX_STOP_RECEIVER && s == FAILOVER_CATCHUP && !ev->canceled)
        f->stop_failed |= f->pending & node;
}

void failover_step(struct failover *f, const struct failover_event *ev,
                   const struct failover_input *in, struct failover_effects *fx)
{
    fx->n = 0;
    if (!failover_running(f))
        return;
    BUG_ON(ev->node >= TOPO_NODES_MAX);
    failover_stop_absorb(f, ev, in->now);
    if (ev->kind == FAILOVER_EV_DONE)
        absorb_done(f, ev, in->now);
    else if (ev->kind == FAILOVER_EV_FAILED)
        absorb_failed(f, ev);
    else if (ev->kind == FAILOVER_EV_CANCEL)
        f->cancel = !f->stepped_down;
    /* Results are kept, but nothing is done while time is not to be trusted or somebody else may decide. */
    if (in->view->tilt || in->authority != AUTHORITY_HELD)
        return;
    struct failover_ctx c = {.f = f, .in = in, .fx = fx};
    failover_run_advance(&c);
}

static int refuse_switchover(const struct failover_request *r, const struct failover_input *in,
                             int writer, struct err *e)
{
    const struct view_node *w = writer >= 0 ? &in->view->nodes[writer] : NULL;
    if (!w || in->topology->writer != writer)
        return err_set(e, ERR_REFUSED, "there is no primary to switch over from (use failover)");
    if (!w->seen || w->health.verdict != HEALTH_OK)
        return err_set(e, ERR_REFUSED, "the primary %s %s (use failover)", w->name,
                       health_reason_text(w->health.reason));
    if (r->named == writer)
        return err_set(e, ERR_REFUSED, "%s is the primary already", w->name);
    if (w->obs.no_alter_system)
        return err_set(e, ERR_REFUSED,
                       "the primary %s has allow_alter_system = off, so it cannot be fenced",
                       w->name);
    return 0;
}

static int refuse(const struct failover *f, const struct failover_request *r,
                  const struct failover_input *in, int writer, struct err *e)
{
    if (failover_running(f))
        return err_set(e, ERR_REFUSED, "a %s is under way (%s)",
                       f->kind == FAILOVER_SWITCHOVER ? "switchover" : "failover", sm_name(&f->sm));
    if (in->authority != AUTHORITY_HELD)
        return err_set(e, ERR_REFUSED, "this tanist is not the leader of the cluster");
    if (in->view->tilt)
        return err_set(e, ERR_REFUSED, "time jumped; observing only, try again in some seconds");
    if (r->kind == FAILOVER_SWITCHOVER)
        return refuse_switchover(r, in, writer, e);
    if (writer < 0)
        return err_set(e, ERR_REFUSED,
                       "no primary was ever known here, so it is unknown which replica has its "
                       "commits: start the primary. If it is lost for good, run pg_promote() on "
                       "the replica you choose, and it is adopted");
    const struct view_node *w = &in->view->nodes[writer];
    if (w->health.verdict == HEALTH_OK && w->seen && w->obs.role == ROLE_PRIMARY &&
        view_may(w, MARK_SERVE) && !r->force)
        return err_set(e, ERR_REFUSED,
                       "the primary %s answers (use switchover, or --accept-data-loss --force)",
                       w->name);
    return 0;
}

static int refuse_candidates(const struct failover *f, const struct failover_request *r,
                             const struct failover_input *in, struct err *e)
{
    struct failover trial = *f;
    struct failover_ctx c = {.f = &trial, .in = in};
    int best = failover_run_rank(&c);
    if (best >= 0 || failover_run_ahead(&c) >= 0)
        return 0;
    const enum candidate_reason why =
        r->named < 0 ? CANDIDATE_OK : trial.candidates.reason[r->named];
    trial.accept_loss = trial.force = true;
    const char *way = r->kind == FAILOVER_UNPLANNED && failover_run_rank(&c) >= 0
                          ? " (--accept-data-loss --force overrides that)"
                          : "";
    if (r->named >= 0)
        return err_set(e, ERR_REFUSED, "%s %s%s", in->view->nodes[r->named].name,
                       candidate_reason_text(why), way);
    return err_set(e, ERR_REFUSED, "no node may be promoted%s", way);
}

static int refuse_quorum(const struct failover *f, const struct failover_input *in, struct err *e)
{
    if (!failover_run_counts_quorum(f, in) ||
        quorum_revoked(&f->memory.quorum, in->view, view_ready(in->view, f->old_writer)))
        return 0;
    if (quorum_yielded(&f->memory.quorum))
        return err_set(e, ERR_REFUSED,
                       "the quorum has yielded and no replica is known to have caught up: "
                       "acknowledged writes could be lost");
    return err_set(e, ERR_REFUSED,
                   "too few replicas of the primary's quorum answer, or the quorum is being "
                   "changed: acknowledged writes could be lost");
}

/* A remote node takes part if the primary moves to its site, or if it may have commits that no other
 * replica has: as a member of an earlier quorum, or as the candidate of an interrupted switchover. */
static uint64_t nodes_left_out(const struct failover *f, const struct view *v)
{
    uint64_t nodes = failover_run_outsiders(f, v, f->old_writer) & ~f->superseded;
    if (f->named >= 0)
        nodes &= view_remote(v, f->named);
    /* The demotion stays recorded if the primary serves again, but its fence does not. */
    const bool interrupted = strcmp(f->memory.demoted, f->memory.writer) == 0 &&
                             strcmp(f->memory.fenced, f->memory.writer) == 0;
    return interrupted ? 0 : nodes;
}

static void begin(struct failover *f, const struct failover_request *r,
                  const struct failover_input *in, int writer)
{
    struct decide_memory m = f->memory;
    failover_init(f, &m);
    f->kind = r->kind;
    f->started_at = in->now;
    f->old_writer = writer;
    f->named = r->named;
    f->level = r->level;
    f->accept_loss = r->accept_loss;
    f->force = r->force;
    f->old_timeline = m.timeline;
    f->old_lsn = m.writer_lsn;
    /* The target of an earlier run stays recorded until it is replaced, because its promotion may still succeed. */
    const int earlier = view_find(in->view, m.target);
    f->superseded = earlier < 0 ? 0 : BIT(earlier);
    f->remote = nodes_left_out(f, in->view);
}

int failover_start(struct failover *f, const struct failover_request *r,
                   const struct failover_input *in, struct failover_effects *fx, struct err *e)
{
    if (fx)
        fx->n = 0;
    int writer = in->topology->writer;
    if (writer < 0 && f->memory.writer[0])
        writer = view_find(in->view, f->memory.writer);
    int rc = refuse(f, r, in, writer, e);
    if (rc)
        return rc;
    BUG_ON(r->named >= in->view->n_nodes);
    struct failover next = *f;
    begin(&next, r, in, writer);
    if (r->named >= 0 && view_is_remote(in->view, writer, r->named))
        rc = sites_check_quorum(in->view, &in->policy->quorum, r->named, r->accept_loss, e);
    if (rc == 0)
        rc = refuse_quorum(&next, in, e);
    if (rc == 0)
        rc = refuse_candidates(&next, r, in, e);
    if (rc || !fx)
        return rc;
    *f = next;
    struct failover_ctx c = {.f = f, .in = in, .fx = fx};
    f->hold_epoch = failover_run_next_epoch(&c);
    f->memory.epoch = f->hold_epoch;
    usec_t grace = r->kind == FAILOVER_SWITCHOVER ? in->policy->drain_timeout : 0;
    failover_run_move(&c, FAILOVER_HOLDING, in->policy->hold_timeout + grace,
                      r->kind == FAILOVER_SWITCHOVER ? "switchover" : "failover");
    failover_run_advance(&c);
    return 0;
}

const char *failover_state_name(enum failover_state s)
{
    return s >= 1 && s < FAILOVER_STATE_NR ? failover_states[s].name : "invalid";
}

const char *failover_effect_name(enum failover_effect_kind k)
{
    static const char *const names[FX_NR] = {
        [FX_NONE] = "none",
        [FX_JOURNAL] = "journal",
        [FX_HOLD] = "hold",
        [FX_DRAIN] = "drain",
        [FX_PROBE] = "probe",
        [FX_FENCE] = "fence",
        [FX_UNFENCE] = "unfence",
        [FX_STOP_RECEIVER] = "stop-receiver",
        [FX_DEMOTE] = "demote",
        [FX_STEP_DOWN] = "step-down",
        [FX_STOP] = "stop",
        [FX_START] = "start",
        [FX_PROMOTE] = "promote",
        [FX_ANNOUNCE] = "announce",
        [FX_CREATE_SLOT] = "create-slot",
        [FX_REPOINT] = "repoint",
        [FX_CHECKPOINT] = "checkpoint",
        [FX_UNFENCE_NEW] = "unfence-new",
        [FX_SET_SYNC] = "set-sync",
        [FX_FENCE_HOOK] = "fence-hook",
        [FX_VETO] = "veto",
        [FX_REJOIN] = "rejoin",
        [FX_WITNESS] = "witness",
        [FX_SLOTS] = "slots",
        [FX_REPORT_LOSS] = "report-loss",
        [FX_NOTIFY] = "notify",
        [FX_END_SENDERS] = "end-senders",
        [FX_SHUT_OUT] = "shut-out",
        [FX_STATEMENT] = "statement",
        [FX_CLEAR_TARGET] = "clear-target",
        [FX_END_READERS] = "end-readers",
        [FX_RESET_WITNESS] = "reset-witness",
        [FX_RAISE_TLS] = "raise-tls",
    };
    return (unsigned)k < FX_NR ? names[k] : "invalid";
}

const char *failover_result_name(enum failover_result r)
{
    static const char *const names[FAILOVER_RESULT_NR] = {"none", "promoted", "kept", "gave-up"};
    return (unsigned)r < FAILOVER_RESULT_NR ? names[r] : "invalid";
}
