#include "cluster_failover.h"

#include <stdio.h>
#include <unistd.h>

#include "cluster_action.h"
#include "cluster_collations_text.h"
#include "cluster_etcd.h"
#include "cluster_node_repair.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "cluster_stop.h"
#include "replication/action/crash_at.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/site_takeover.h"

static const usec_t SETTLE = 5 * USEC_PER_SEC;
static const usec_t DEMOTE_TIMEOUT = 600 * USEC_PER_SEC;
static const usec_t CHECKPOINT_TIMEOUT = 600 * USEC_PER_SEC;

static void pump(struct cluster *c);

/* ---- events into the machine ---- */

static void queue_event(struct cluster *c, const struct failover_event *ev)
{
    BUG_ON(c->driver.n_events >=
           CLUSTER_EVENTS_MAX); /* each effect in flight gives one, and effects are bounded */
    c->driver.events[(c->driver.first_event + c->driver.n_events++) % CLUSTER_EVENTS_MAX] = *ev;
}

static void report_effect(struct cluster *c, const struct failover_effect *fx, const struct err *e)
{
    struct failover_event ev = {.kind = e->code ? FAILOVER_EV_FAILED : FAILOVER_EV_DONE,
                                .effect = fx->kind,
                                .node = fx->node,
                                .to = fx->to,
                                .canceled = e->code == ERR_CANCELED,
                                .lsn = fx->lsn_to};
    str_copy(ev.detail, sizeof(ev.detail), e->text);
    queue_event(c, &ev);
}

static void on_searched_behind_fence(const struct preflight_request *r,
                                     const struct preflight_result *found)
{
    struct cluster *c = r->c;
    const struct failover_effect fence = {
        .kind = FX_FENCE, .node = c->failover.old_writer, .to = -1};
    if (c->close.pending || c->failover.hold_epoch != r->serial ||
        failover_state_of(&c->failover) != FAILOVER_REVOKING)
        return;
    if (cluster_preflight_judge(c, -1, found, false, &c->preparing.objection) != 0)
        (void)cluster_failover_cancel(c);
    report_effect(c, &fence, &(struct err){0});
    pump(c);
}

void cluster_action_ended(struct cluster *c, const struct failover_effect *fx, const struct err *e)
{
    /* An unlogged table that was empty before the switchover may have got rows until the fence. */
    if (fx->kind == FX_FENCE && !e->code && c->failover.kind == FAILOVER_SWITCHOVER &&
        c->preparing.watched.n > 0) {
        cluster_preflight(c, fx->node,
                          (struct preflight_request){.only = c->preparing.watched,
                                                     .serial = c->failover.hold_epoch,
                                                     .done = on_searched_behind_fence});
        return;
    }
    report_effect(c, fx, e);
    pump(c);
}

/* ---- effects ---- */

/* The pair that every event of a cluster has. */
#define RUN_KV(c)                 \
    {                             \
        "cluster", (c)->conf.name \
    }

static const char *ms_between(usec_t from, usec_t to, char buf[24])
{
    snprintf(buf, 24, "%lld", (long long)(to > from ? (to - from) / USEC_PER_MS : 0));
    return buf;
}

static void do_hold(struct cluster *c, const struct failover_effect *fx)
{
    char ms[24];
    cluster_assign(c, TOPO_NO_WRITER, true, fx->epoch);
    c->run.held_at = c->topo.writer < 0 && c->publishing.no_primary_since
                         ? c->publishing.no_primary_since
                         : clock_now(c->clock);
    log_event(LOG_NOTICE, "failover.held",
              LOG_KV(RUN_KV(c),
                     {"since_detected_ms", ms_between(c->run.detected_at, c->run.held_at, ms)}),
              2, "clients that write are held");
}

static void do_announce(struct cluster *c, const struct failover_effect *fx)
{
    char held[24], detected[24];
    view_refresh(&c->view, fx->node, &c->policy.lag, clock_now(c->clock));
    cluster_assign(c, fx->node, false, fx->epoch);
    c->run.announced_at = clock_now(c->clock);
    c->run.to = fx->node;
    cluster_quorum_weak_gone(c);
    log_event(LOG_NOTICE, "failover.announced",
              LOG_KV(RUN_KV(c), {"node", cluster_node_name(c, fx->node)},
                     {"since_held_ms", ms_between(c->run.held_at, c->run.announced_at, held)},
                     {"since_detected_ms",
                      ms_between(c->run.detected_at, c->run.announced_at, detected)}),
              4, "%s is the primary", cluster_node_name(c, fx->node));
}

/* From the newest moment of which it is known that the candidate has all that was flushed before it, to the last sign of life. */
static usec_t lost_time(const struct cluster *c, int candidate)
{
    const int from = c->run.from;
    const usec_t has = lag_fresh_at(&c->view.history, view_position(&c->view, candidate));
    if (c->policy.quorum.k || from < 0 || c->view.history_of != from || !has)
        return 0;
    const struct view_node *n = &c->view.nodes[from];
    const usec_t heard = cluster_answered_at(c), silent = cluster_silent_until(c);
    const usec_t told = heard > silent ? heard : silent;
    const usec_t seen = n->health.suspect_at ? n->health.suspect_at : n->obs.position_at;
    const usec_t end = told > seen ? told : seen;
    return end > has ? end - has : 0;
}

static void do_report_loss(struct cluster *c, const struct failover_effect *fx)
{
    char from[24], to[24], bytes[24], ms[24];
    c->run.lost_bytes = fx->lost_bytes;
    c->run.lost_from = fx->lsn_from;
    c->run.lost_to = fx->lsn_to;
    c->run.lost_known = true;
    snprintf(bytes, sizeof(bytes), "%llu", (unsigned long long)fx->lost_bytes);
    /* Without a proof by the quorum: the old primary may have gone on after its last known position. */
    const bool unplanned = c->failover.kind == FAILOVER_UNPLANNED;
    const bool counted = unplanned && c->policy.quorum.k && !c->failover.accept_loss;
    const bool proven = counted && c->failover.has_every_commit;
    const bool unknown = unplanned && !proven && (counted || c->run.lost_unseen || !fx->lost_bytes);
    const struct log_kv kv[] = {
        RUN_KV(c),
        {"node", cluster_node_name(c, fx->node)},
        {"lsn_from", lsn_text(fx->lsn_from, from)},
        {"lsn_to", lsn_text(fx->lsn_to, to)},
        {"bytes", unknown ? "unknown" : bytes},
        {"window_ms", c->run.lost_time ? ms_between(0, c->run.lost_time, ms) : NULL}};
    const int n = (int)ARRAY_LEN(kv);
    if (proven)
        log_event(fx->lost_bytes ? LOG_WARNING : LOG_NOTICE, "failover.loss", kv, n,
                  "%s has every commit that the quorum has acknowledged%s",
                  cluster_node_name(c, fx->node),
                  fx->lost_bytes ? "; later WAL of the old primary is discarded" : "");
    else if (counted)
        log_event(LOG_WARNING, "failover.loss", kv, n,
                  "%s has all WAL that is on the quorum now. A replica was not seen to catch up "
                  "since its start: if that was from a disk snapshot, commits after %s may be lost",
                  cluster_node_name(c, fx->node), from);
    else if (unknown && c->run.lost_unseen)
        log_event(LOG_WARNING, "failover.loss", kv, n,
                  "at least %s bytes of WAL are lost: a member that does not answer may have "
                  "acknowledged more commits after %s",
                  bytes, from);
    else if (fx->lost_bytes)
        log_event(LOG_WARNING, "failover.loss", kv, n,
                  "at least %s bytes of WAL (%s to %s) of the old primary are not on %s: writes in "
                  "it are lost",
                  bytes, from, to, cluster_node_name(c, fx->node));
    else if (unplanned)
        log_event(LOG_NOTICE, "failover.loss", kv, n,
                  "%s has everything that was seen of the old primary; what it wrote in its last "
                  "moments is not known",
                  cluster_node_name(c, fx->node));
}

static void add_moves(struct strbuf *b, const struct failover *f)
{
    for (int i = 0; i < f->n_moves; i++) {
        const struct failover_move *m = &f->moves[i];
        strbuf_addf(b, "  +%lld ms  %s -> %s  (%s)\n",
                    (long long)((m->at - f->started_at) / USEC_PER_MS),
                    failover_state_name(m->from), failover_state_name(m->to), m->reason);
    }
}

/* Returns a node that was told to promote and has stopped answering, or -1. */
static int unseen_target(const struct cluster *c)
{
    for (int i = 0; i < c->view.n_nodes; i++)
        if ((c->failover.attempted & BIT(i)) && c->view.nodes[i].health.verdict != HEALTH_OK)
            return i;
    return -1;
}

static void report_text(const struct cluster *c, enum failover_result result, struct strbuf *b)
{
    const struct cluster_run *r = &c->run;
    char from[24], to[24];
    if (result == FAILOVER_PROMOTED)
        strbuf_addf(b,
                    "%s is the primary of cluster %s now (before: %s), epoch %llu, timeline %u\n",
                    cluster_node_name(c, r->to), c->conf.name, cluster_node_name(c, r->from),
                    (unsigned long long)c->topo.epoch, c->topo.timeline);
    else if (unseen_target(c) >= 0)
        strbuf_addf(b, "it is unknown whether %s was promoted; the primary of cluster %s is %s\n",
                    cluster_node_name(c, unseen_target(c)), c->conf.name,
                    cluster_node_name(c, c->topo.writer));
    else
        strbuf_addf(b, "nothing was promoted; the primary of cluster %s is %s\n", c->conf.name,
                    cluster_node_name(c, c->topo.writer));
    if (r->announced_at && r->held_at)
        strbuf_addf(b, "writes were held for %lld ms\n",
                    (long long)((r->announced_at - r->held_at) / USEC_PER_MS));
    if (r->lost_known && r->lost_bytes)
        strbuf_addf(b, "at least %llu bytes of WAL were lost (%s to %s)\n",
                    (unsigned long long)r->lost_bytes, lsn_text(r->lost_from, from),
                    lsn_text(r->lost_to, to));
    if (r->lost_time)
        strbuf_addf(b, "commits of the last %lld ms before the failure may be lost\n",
                    (long long)(r->lost_time / USEC_PER_MS));
    cluster_collations_report(c, b);
    add_moves(b, &c->failover);
}

static void end_command(struct cluster *c, const struct err *e, const char *text)
{
    if (!c->command.active)
        return;
    c->command.active = false;
    c->command.done(c->command.arg, e, text);
}

static bool is_planned(const struct cluster *c)
{
    return c->command.active && c->command.kind == MANAGER_SWITCHOVER;
}

/* What ended the run: the reason of the move into ABORTING. */
static const char *abort_reason(const struct cluster *c)
{
    const struct failover *f = &c->failover;
    if (is_planned(c) && c->preparing.objection.code)
        return c->preparing.objection.text;
    for (int i = f->n_moves - 1; i >= 0; i--) {
        if (f->moves[i].to == FAILOVER_ABORTING)
            return f->moves[i].reason;
    }
    return "no reason was kept";
}

/* Logs and counts the end of a run. */
static void note_result(struct cluster *c, enum failover_result result)
{
    char held[24], total[24];
    const bool planned = is_planned(c), good = result == FAILOVER_PROMOTED;
    const usec_t now = clock_now(c->clock);
    const struct log_kv kv[] = {
        RUN_KV(c),
        {"node", cluster_node_name(c, good ? c->run.to : c->topo.writer)},
        {"from", cluster_node_name(c, c->run.from)},
        {"result", failover_result_name(result)},
        {"held_ms",
         c->run.announced_at ? ms_between(c->run.held_at, c->run.announced_at, held) : NULL},
        {"total_ms", ms_between(c->run.detected_at, now, total)}};
    const int n = (int)ARRAY_LEN(kv);
    if (good)
        log_event(LOG_NOTICE, planned ? "switchover.done" : "failover.done", kv, n,
                  "%s took over from %s", cluster_node_name(c, c->run.to),
                  cluster_node_name(c, c->run.from));
    else
        log_event(LOG_ERROR, planned ? "switchover.aborted" : "failover.aborted", kv, n, "%s: %s",
                  unseen_target(c) < 0 ? "nothing was promoted"
                                       : "the outcome of the promotion is unknown",
                  abort_reason(c));
    cluster_loss_update(c);
    cluster_changes_end(c, good ? NULL : abort_reason(c));
    struct cluster_runs *runs = &c->past.runs[planned][good];
    runs->n++;
    if (c->run.held_at)
        runs->held += (c->run.announced_at ? c->run.announced_at : now) - c->run.held_at;
}

static void do_notify(struct cluster *c, const struct failover_effect *fx)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    const bool planned = is_planned(c), good = fx->result == FAILOVER_PROMOTED;
    const usec_t now = clock_now(c->clock);
    strbuf_init(&b, text, sizeof(text));
    report_text(c, fx->result, &b);
    note_result(c, fx->result);
    c->past.settle_until = now + SETTLE;
    cluster_pause_repairs(c, now); /* what the run did shall show before it is repaired */
    /* Meanwhile nobody else repairs the node: rejoin_command would do the same at the same time. */
    if (good && planned && c->failover_conf.demote_command[0] && c->run.from >= 0 &&
        !c->failover.stepped_down &&
        cluster_action(c, FX_DEMOTE, c->run.from, c->run.to, DEMOTE_TIMEOUT, true) == 0)
        c->repairs.busy |= UINT64_C(1) << c->run.from;
    c->past.ended_at = now;
    c->past.promoted = good;
    if (c->failover_conf.notify_command[0] && c->run.from >= 0)
        (void)cluster_action(c, FX_NOTIFY, good ? c->run.to : c->run.from, good ? c->run.to : -1,
                             c->policy.failover.hook_timeout, true);
    if (!good)
        err_set(&e, ERR_REFUSED, "aborted: %s", abort_reason(c));
    end_command(c, &e, text);
}

/* What was published meanwhile knows nothing of the run. */
static void take_step(struct cluster *c)
{
    const uint64_t epoch = c->memory.epoch;
    c->memory = c->failover.memory;
    if (c->memory.epoch < epoch)
        c->memory.epoch = epoch;
    history_mark_nodes(&c->view, &c->memory);
}

static const struct failover_effect JOURNALED = {.kind = FX_JOURNAL, .node = -1, .to = -1};

static void do_journal(struct cluster *c)
{
    struct err e = {0};
    take_step(c);
    c->member_status.record_awaited = false;
    /* These two are followed by a snapshot, which is journaled; until then a coordination has them in its store. */
    const bool later =
        c->coord && (c->memory.step == FAILOVER_HOLDING || c->memory.step == FAILOVER_ANNOUNCING);
    /* A full disk was logged. With etcd, the journal is not the record. */
    const bool needed = !c->coord && proof_needs_record(&c->memory, &c->policy.decide);
    if (!later && cluster_journal(c, &c->memory, &e) != 0 && !needed)
        err_clear(&e);
    c->member_status.record_awaited = !cluster_recorded(c, &c->memory);
    if (!c->member_status.record_awaited)
        report_effect(c, &JOURNALED, &e);
}

void cluster_run_recorded(struct cluster *c)
{
    const struct err none = {0};
    c->member_status.record_awaited =
        c->member_status.record_awaited && failover_running(&c->failover);
    if (!c->member_status.record_awaited)
        return;
    take_step(c);
    if (!cluster_recorded(c, &c->memory))
        return;
    c->member_status.record_awaited = false;
    report_effect(c, &JOURNALED, &none);
    pump(c);
}

static void do_action(struct cluster *c, const struct failover_effect *fx)
{
    struct err e = {0};
    usec_t timeout = fx->deadline - clock_now(c->clock);
    if (fx->kind == FX_CHECKPOINT)
        timeout = CHECKPOINT_TIMEOUT;
    if (fx->kind == FX_STEP_DOWN)
        c->run.step_down_at = clock_now(c->clock);
    if (fx->kind == FX_PROMOTE) {
        if (c->failover.kind == FAILOVER_UNPLANNED)
            c->run.lost_time = lost_time(c, fx->node);
        c->run.lost_unseen = cluster_silent_until(c) >
                             lag_fresh_at(&c->view.history, view_position(&c->view, fx->node));
        log_event(LOG_NOTICE, "failover.promote.sent",
                  LOG_KV(RUN_KV(c), {"node", cluster_node_name(c, fx->node)}), 2, "promoting %s",
                  cluster_node_name(c, fx->node));
    }
    if (cluster_action(c, fx->kind, fx->node, fx->to, timeout, false) != 0) {
        err_set(&e, ERR_LIMIT, "the action could not be started");
        report_effect(c, fx, &e);
    }
}

static void do_probe(struct cluster *c, int node)
{
    if (node < 0)
        cluster_probe_all(c);
    else
        node_probe(c->nodes[node],
                   health_probe_timeout(&c->view.nodes[node].health, &c->policy.health));
}

static void do_effect(struct cluster *c, const struct failover_effect *fx)
{
    crash_at(failover_effect_name(fx->kind));
    switch (fx->kind) {
    case FX_JOURNAL:
        do_journal(c);
        return;
    case FX_HOLD:
        do_hold(c, fx);
        return;
    case FX_DRAIN:
        publish_elder_ends(c->publish);
        c->driver.drain_epoch = fx->epoch;
        c->driver.drain_deadline = fx->deadline;
        return;
    case FX_PROBE:
        do_probe(c, fx->node);
        return;
    case FX_ANNOUNCE:
        do_announce(c, fx);
        return;
    case FX_REPORT_LOSS:
        do_report_loss(c, fx);
        return;
    case FX_NOTIFY:
        do_notify(c, fx);
        return;
    case FX_STOP:
    case FX_START:
        cluster_stop_effect(c, fx, cluster_action_ended);
        return;
    case FX_FENCE:
    case FX_UNFENCE:
    case FX_UNFENCE_NEW:
    case FX_STOP_RECEIVER:
    case FX_DEMOTE:
    case FX_STEP_DOWN:
    case FX_PROMOTE:
    case FX_CREATE_SLOT:
    case FX_REPOINT:
    case FX_CHECKPOINT:
    case FX_FENCE_HOOK:
    case FX_VETO:
    case FX_END_SENDERS:
    case FX_SHUT_OUT:
        do_action(c, fx);
        return;
    case FX_NONE:
    case FX_SET_SYNC:
    case FX_REJOIN:
    case FX_WITNESS:
    case FX_STATEMENT:
    case FX_CLEAR_TARGET:
    case FX_END_READERS:
    case FX_RESET_WITNESS:
    case FX_RAISE_TLS:
    case FX_SLOTS:
    case FX_NR:
        break;
    }
    BUG("an effect without a meaning");
}

/* ---- driving the machine ---- */

/* Tokens of the moves that people wait for; the machine itself logs every move. */
static void log_progress(struct cluster *c, enum failover_state was,
                         const struct failover_input *in)
{
    const struct failover *f = &c->failover;
    const enum failover_state now = failover_state_of(f);
    if (now == was)
        return;
    crash_at(failover_state_name(now));
    if (now == FAILOVER_CATCHUP && f->candidate >= 0) {
        char missing[24];
        snprintf(missing, sizeof(missing), "%llu",
                 (unsigned long long)f->candidates.missing[f->candidate]);
        log_event(LOG_NOTICE, "failover.chosen",
                  LOG_KV(RUN_KV(c), {"node", cluster_node_name(c, f->candidate)},
                         {"missing_bytes", missing}),
                  3, "%s is chosen among %d candidates", cluster_node_name(c, f->candidate),
                  f->candidates.n);
    } else if (now == FAILOVER_PROMOTING && f->stepped_down) {
        /* Not at the answer to the restart's statement, which the restart may cut off. */
        char took[24];
        log_event(LOG_NOTICE, "switchover.demoted",
                  LOG_KV(RUN_KV(c), {"node", cluster_node_name(c, f->old_writer)},
                         {"action", failover_effect_name(f->stop ? FX_STOP : FX_STEP_DOWN)},
                         {"took_ms", ms_between(c->run.step_down_at, clock_now(c->clock), took)}),
                  4, "%s has %s", cluster_node_name(c, f->old_writer),
                  f->stop ? "shut down cleanly" : "restarted as a replica");
    } else if (now == FAILOVER_PROMOTING && in->lease_wait) {
        char ms[24];
        log_event(LOG_NOTICE, "failover.lease_wait",
                  LOG_KV(RUN_KV(c), {"wait_ms", ms_between(in->now, in->now + in->lease_wait, ms)}),
                  2, "the promotion waits until no other tanist can read from %s",
                  cluster_node_name(c, f->old_writer));
    } else if (now == FAILOVER_ANNOUNCING && !c->run.promoted_at) {
        c->run.promoted_at = clock_now(c->clock);
        log_event(LOG_NOTICE, "failover.promoted",
                  LOG_KV(RUN_KV(c), {"node", cluster_node_name(c, f->candidate)}), 2,
                  "%s is a primary on timeline %u", cluster_node_name(c, f->candidate),
                  c->view.nodes[f->candidate].timeline);
    }
}

static void run_effects(struct cluster *c)
{
    /* Effects may be reported while they are executed; the reports wait in the queue. */
    for (int i = 0; i < c->driver.effects.n; i++) {
        const struct failover_effect fx = c->driver.effects.e[i];
        do_effect(c, &fx);
    }
    c->driver.effects.n = 0;
}

static void pump(struct cluster *c)
{
    if (c->driver.pumping)
        return;
    c->driver.pumping = true;
    while (c->driver.n_events > 0) {
        const struct failover_event ev = c->driver.events[c->driver.first_event];
        c->driver.first_event = (c->driver.first_event + 1) % CLUSTER_EVENTS_MAX;
        c->driver.n_events--;
        const enum failover_state was = failover_state_of(&c->failover);
        struct failover_input in = cluster_input(c);
        in.lease_wait = cluster_lease_wait(c);
        failover_step(&c->failover, &ev, &in, &c->driver.effects);
        log_progress(c, was, &in);
        run_effects(c);
    }
    c->driver.pumping = false;
    if (!failover_running(&c->failover))
        cluster_mark_dirty(c);
}

static void check_barrier(struct cluster *c)
{
    struct failover_event ev = {.effect = FX_DRAIN, .node = -1, .epoch = c->driver.drain_epoch};
    if (!c->driver.drain_epoch)
        return;
    if (publish_all_drained(c->publish, c->index, c->driver.drain_epoch) &&
        cluster_others_drained(c))
        ev.kind = FAILOVER_EV_DONE;
    else if (clock_now(c->clock) >= c->driver.drain_deadline)
        ev.kind = FAILOVER_EV_FAILED;
    else
        return;
    if (ev.kind == FAILOVER_EV_DONE && !c->run.drained_at) {
        char ms[24];
        c->run.drained_at = clock_now(c->clock);
        log_event(
            LOG_INFO, "failover.drained",
            LOG_KV(RUN_KV(c), {"since_held_ms", ms_between(c->run.held_at, c->run.drained_at, ms)}),
            2, "no worker uses the old primary any more");
    }
    c->driver.drain_epoch = 0;
    queue_event(c, &ev);
}

void cluster_failover_tick(struct cluster *c)
{
    const struct failover_event tick = {.kind = FAILOVER_EV_TICK, .node = -1};
    /* Replay is over sooner than the machine's own pace of asking. The end of a promotion is told by its action. */
    if (failover_state_of(&c->failover) == FAILOVER_CATCHUP && c->failover.candidate >= 0)
        do_probe(c, c->failover.candidate);
    check_barrier(c);
    queue_event(c, &tick);
    pump(c);
}

bool cluster_failover_cancel(struct cluster *c)
{
    const enum failover_state s = failover_state_of(&c->failover);
    const struct failover_event ev = {.kind = FAILOVER_EV_CANCEL, .node = -1};
    if (!failover_running(&c->failover) || s == FAILOVER_ANNOUNCING || s == FAILOVER_REPOINTING ||
        s == FAILOVER_ABORTING || (s == FAILOVER_PROMOTING && c->failover.attempted) ||
        c->failover.stepped_down)
        return false;
    queue_event(c, &ev);
    pump(c);
    return true;
}

void cluster_run_drop(struct cluster *c)
{
    struct err e = {0};
    c->member_status.record_awaited = false;
    if (!failover_running(&c->failover))
        return;
    /* Only the repointing is left, which any leader repairs. The hooks need the lease, so they do not run. */
    if (failover_state_of(&c->failover) == FAILOVER_REPOINTING && c->topo.writer == c->run.to)
        note_result(c, FAILOVER_PROMOTED);
    /* ERR_CANCELED would have the command repeated (cluster_resume.h). */
    const int code = c->failover.cancel ? ERR_REFUSED : ERR_CANCELED;
    failover_init(&c->failover, &c->memory);
    c->driver.n_events = 0;
    c->driver.drain_epoch = 0;
    if (cluster_term(c))
        err_set(&e, code, "%s has become the primary of cluster %s meanwhile",
                c->coord->state.primary, c->conf.name);
    else
        err_set(&e, code,
                "this tanist has lost the leader's lease of cluster %s; the next leader may "
                "continue the command: see tanist status",
                c->conf.name);
    log_event(LOG_WARNING, "failover.dropped", LOG_KV(RUN_KV(c)), 1, "%s", e.text);
    end_command(c, &e, "");
}

static int run_start(struct cluster *c, const struct failover_request *r, struct err *e)
{
    const struct failover_input in = cluster_input(c);
    c->failover.memory = c->memory;
    const int from = c->topo.writer >= 0 ? c->topo.writer : view_find(&c->view, c->memory.writer);
    const int rc = failover_start(&c->failover, r, &in, &c->driver.effects, e);
    if (rc != 0)
        return rc;
    c->decision.kept = -1;
    c->run = (struct cluster_run){.from = from, .to = -1, .detected_at = in.now};
    c->driver.drain_epoch = 0;
    c->driver.n_events = 0;
    const bool planned = r->kind == FAILOVER_SWITCHOVER;
    log_event(LOG_NOTICE, planned ? "switchover.started" : "failover.detected",
              LOG_KV(RUN_KV(c), {"node", cluster_node_name(c, from)}), 2,
              planned ? "switching over from %s" : "primary %s declared down, starting failover",
              cluster_node_name(c, from));
    cluster_changes_begin(c, planned ? CHANGE_SWITCHOVER : CHANGE_FAILOVER,
                          cluster_node_name(c, from));
    crash_at(failover_state_name(FAILOVER_HOLDING));
    c->driver.pumping = true;
    run_effects(c);
    c->driver.pumping = false;
    pump(c);
    uv_timer_start(&c->ticks.timer, c->ticks.timer.timer_cb, CLUSTER_RUN_TICK_MS, 0);
    return 0;
}

static int check_command(struct cluster *c, const struct failover_request *r, struct err *e)
{
    if (r->named >= 0 && !r->force && site_takeover_is_pending(&c->memory) &&
        !site_takeover_keeps_promise(&c->view, &c->memory, r->named))
        return err_set(e, ERR_REFUSED,
                       "%s lacks WAL that the site's takeover was to keep: wait for the node that "
                       "has it, or use --accept-data-loss --force",
                       cluster_node_name(c, r->named));
    return cluster_node_repair_may_run(c, r->kind, e);
}

int cluster_run_command(struct cluster *c, const struct failover_request *r,
                        const struct cluster_command *command, struct err *e)
{
    if (check_command(c, r, e) != 0)
        return e->code;
    /* The command is noted first: a run may end within its start. */
    const struct cluster_command was = c->command;
    c->command = *command;
    const int rc = run_start(c, r, e);
    if (rc != 0)
        c->command = was;
    return rc;
}

int cluster_run_check(struct cluster *c, const struct failover_request *r, struct err *e)
{
    const struct failover_input in = cluster_input(c);
    if (check_command(c, r, e) != 0)
        return e->code;
    if (!failover_running(&c->failover))
        c->failover.memory = c->memory;
    return failover_start(&c->failover, r, &in, NULL, e);
}

void cluster_failover_start(struct cluster *c)
{
    struct err e = {0};
    const bool takeover = site_takeover_is_pending(&c->memory);
    const struct failover_request r = {.kind = FAILOVER_UNPLANNED,
                                       .named = takeover ? c->decision.candidates.order[0] : -1,
                                       .accept_loss = takeover,
                                       .force = takeover};
    if (run_start(c, &r, &e) == 0)
        return;
    log_event(LOG_WARNING, "failover.refused", LOG_KV(RUN_KV(c)), 1, "%s", e.text);
    cluster_assign(c, c->decision.writer, c->decision.holding, 0);
}
