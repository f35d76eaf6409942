#include "cluster.h"

#include <stdlib.h>

#include "cluster_action.h"
#include "cluster_adopt.h"
#include "cluster_clean_stop.h"
#include "cluster_command.h"
#include "cluster_configure.h"
#include "cluster_coord.h"
#include "cluster_discover.h"
#include "cluster_forwarded_command.h"
#include "cluster_etcd.h"
#include "cluster_failover.h"
#include "cluster_forget.h"
#include "cluster_follow.h"
#include "cluster_history.h"
#include "cluster_hold.h"
#include "cluster_node_command.h"
#include "cluster_node_repair.h"
#include "cluster_observe.h"
#include "cluster_outlier.h"
#include "cluster_prepare.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "cluster_readers.h"
#include "cluster_readiness.h"
#include "cluster_rebuild.h"
#include "cluster_restore.h"
#include "cluster_resume.h"
#include "cluster_roll.h"
#include "cluster_slots.h"
#include "cluster_site_start.h"
#include "cluster_synchronous.h"
#include "cluster_takeover.h"
#include "cluster_upkeep.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/promotion_order.h"
#include "replication/core/decide/site_takeover.h"
#include "cluster_link.h"

static const usec_t IN_DOUBT_MAX = 10 * USEC_PER_SEC;

static void tick_start(struct cluster *c);

/* ---- decide ---- */

static void log_verdict(struct cluster *c, const struct decision *d)
{
    if (d->verdict == c->ticks.logged)
        return;
    const bool bad = d->verdict != DECIDE_STEADY && d->verdict != DECIDE_DISCOVERED &&
                     d->verdict != DECIDE_NONE && d->verdict != DECIDE_NO_AUTHORITY;
    const char *writer = d->writer >= 0 ? c->view.nodes[d->writer].name : NULL;
    const char *veto = d->vetoed_by >= 0 ? c->view.nodes[d->vetoed_by].name : NULL;
    char why[512];
    struct strbuf b;
    strbuf_init(&b, why, sizeof(why));
    if (d->verdict == DECIDE_DOWN_NO_CANDIDATE)
        candidate_reasons(&c->view, &d->candidates, cluster_last_primary(c), &b);
    c->ticks.logged = d->verdict;
    log_event(bad ? LOG_WARNING : LOG_INFO, "decide.verdict",
              LOG_KV({"cluster", c->conf.name}, {"verdict", decide_verdict_name(d->verdict)},
                     {"writer", writer}, {"vetoed_by", veto}),
              4, "%s%s%s", decide_verdict_text(d->verdict), b.n ? ": " : "", why);
}

/* Anti-flap. An aborted run is followed by a pause too, and by a longer one if a command or the disk may refuse the next. */
static bool too_soon(const struct cluster *c)
{
    static const usec_t AFTER_ABORT = USEC_PER_SEC, AFTER_VETO = 5 * USEC_PER_SEC;
    const bool refused =
        c->policy.failover.has_veto || c->policy.failover.has_fence || c->journal.broken;
    const bool flaps = c->past.promoted && !site_takeover_is_pending(&c->memory);
    const usec_t pause = flaps ? c->failover_conf.min_interval : refused ? AFTER_VETO : AFTER_ABORT;
    return c->past.ended_at && clock_now(c->clock) - c->past.ended_at < pause;
}

/* False: nothing may be done, because the intent is not on disk. */
static bool abandon(struct cluster *c, const struct decision *d)
{
    struct err e = {0};
    if (!c->policy.quorum.k)
        return true;
    const struct decide_memory was = c->memory;
    if (!decide_abandon(&c->memory, &c->view, d))
        return true;
    log_event(LOG_WARNING, "failover.abandoned",
              LOG_KV({"cluster", c->conf.name}, {"node", was.target}), 2,
              "the promotion of %s was not seen and %s is back: %s stays the primary", was.target,
              was.writer, was.writer);
    if (cluster_journal(c, &c->memory, &e) == 0 || c->coord)
        return cluster_recorded(c, &c->memory);
    c->memory = was;
    return false;
}

/* Is it over? */
static void look_at_work(struct cluster *c)
{
    static const struct health fine = {.verdict = HEALTH_OK};
    struct err e = {0};
    const int w = view_find(&c->view, c->memory.writer);
    const bool anew = w >= 0 && c->view.nodes[w].seen &&
                      !view_of_cluster(&c->view.nodes[w], c->memory.system_identifier);
    if (planned_check(&c->planned, w < 0 ? &fine : &c->view.nodes[w].health, anew,
                      clock_now(c->clock)))
        (void)cluster_journal(c, &c->memory, &e);
}

/* Returns false if repairs must wait, because the decision to keep a primary is not recorded yet. */
static bool decide_steady(struct cluster *c)
{
    struct decision *d = &c->decision;
    struct decide_policy policy = cluster_policy(c);
    look_at_work(c);
    policy.planned = c->planned.state != PLANNED_NONE || cluster_roll_restarts_primary(c);
    if ((c->maintenance || c->policy.lacks_proof) && policy.mode == FAILOVER_AUTOMATIC)
        policy.mode = FAILOVER_MANUAL;
    policy.unconfirmed = cluster_unconfirmed(c);
    cluster_history_judge(c, &policy);
    policy.too_soon = too_soon(c);
    policy.starting = cluster_node_repair_may_run(c, FAILOVER_UNPLANNED, NULL) != 0;
    policy.roll_holds = cluster_roll_holds(c);
    policy.unfencing = c->interrupted && !c->maintenance;
    c->view.drained =
        publish_all_drained(c->publish, c->index, c->topo.epoch) && cluster_others_drained(c);
    c->view.heard_at = cluster_answered_at(c);
    decide(&c->view, &c->memory, &policy, cluster_authority(c), &c->topo, clock_now(c->clock), d);
    cluster_clean_stop_watch(c);
    if (d->start && cluster_clean_stop_defers(c, d->candidates.preferred)) {
        policy.starting = true;
        decide(&c->view, &c->memory, &policy, cluster_authority(c), &c->topo, clock_now(c->clock),
               d);
    }
    log_verdict(c, d);
    if (d->start) {
        cluster_failover_start(c);
        return true;
    }
    /* What others decide, and what is not known yet, is published as it is. */
    if (d->verdict == DECIDE_NO_AUTHORITY || (c->coord && d->verdict == DECIDE_NONE)) {
        cluster_publish(c, d->writer, d->holding, 0);
        if (d->verdict == DECIDE_NO_AUTHORITY)
            cluster_slots_keep(c);
        return true;
    }
    if (!abandon(c, d))
        return false;
    cluster_history_announce(c, &policy, d->writer);
    cluster_assign(c, d->paused ? TOPO_NO_WRITER : d->writer, d->paused || d->holding, 0);
    if (!cluster_recorded(c, &c->memory))
        return d->kept < 0;
    cluster_history_detach(c);
    cluster_quorum(c);
    if (!c->maintenance)
        cluster_repair(c);
    cluster_slots_keep(c);
    cluster_upkeep(c);
    return true;
}

static void set_beats(struct cluster *c)
{
    const bool on = c->failover_conf.heartbeat && c->policy.decide.mode != FAILOVER_FOLLOW &&
                    cluster_authority(c) == AUTHORITY_HELD;
    for (int i = 0; i < c->n_nodes; i++)
        node_beat(c->nodes[i], on && i == c->topo.writer);
}

/* After a standstill, an answer from etcd or a node can bring a decision before the next tick does. */
static void watch_tilt(struct cluster *c)
{
    const bool was = c->view.tilt;
    const usec_t now = clock_now(c->clock);
    view_tilt(&c->view, tilt_tick(&c->ticks.tilt, CLUSTER_TICK_MS * USEC_PER_MS, now), now);
    if (c->view.tilt != was)
        log_event(LOG_WARNING, c->view.tilt ? "tilt.on" : "tilt.off",
                  LOG_KV({"cluster", c->conf.name}), 1,
                  c->view.tilt ? "time jumped: observing only for a while" : "deciding again");
}

static void watch_promotions(struct cluster *c)
{
    const struct failover *f = &c->failover;
    const bool is_own = failover_state_of(f) == FAILOVER_PROMOTING && f->phase != PHASE_BEGIN;
    const struct promotion_order_facts facts = {.target = view_find(&c->view, c->memory.target),
                                                .is_own = is_own,
                                                .sends =
                                                    is_own || (failover_running(f) && f->attempted),
                                                .leads = cluster_authority(c) == AUTHORITY_HELD};
    promotion_order_watch(&c->view, facts);
}

/* Learns who may decide, and by which rules. A jump of the clock comes first, because it voids what
 * etcd and the nodes have said. */
static void update_authority(struct cluster *c)
{
    watch_tilt(c);
    cluster_link_tick(c);
    cluster_coord_tick(c);
    cluster_synchronous_update(c);
}

/* Judges the nodes. The view's refresh comes last, because it derives who may serve reads from these verdicts. */
static void update_view(struct cluster *c)
{
    cluster_discover(c);
    cluster_outliers(c);
    cluster_election_tick(c);
    cluster_judge_patroni(c);
    cluster_history_watch(c);
    watch_promotions(c);
    cluster_collations_update(c, c->topo.writer);
    view_refresh(&c->view, cluster_hold_measured_primary(c), &c->policy.lag, clock_now(c->clock));
}

/* Publishes the primary that a running failover, another member or this leader's decision names. A
 * leader repairs nodes only once its decision is recorded. */
static void settle_primary(struct cluster *c)
{
    if (failover_running(&c->failover)) {
        cluster_node_repair_tick(c, true);
        cluster_failover_tick(c);
        if (failover_running(&c->failover))
            cluster_publish(c, c->topo.writer, c->topo.holding, 0);
    } else if (cluster_election_follows(&c->election)) {
        cluster_journal_retry(c);
        cluster_election_follow(c);
        cluster_node_repair_tick(c, true);
    } else {
        cluster_journal_retry(c);
        cluster_adopt_tick(c);
        const bool recorded = decide_steady(c);
        cluster_node_repair_tick(c, recorded);
    }
}

/* Takes the next step of all work that lasts for several decisions. */
static void advance_operations(struct cluster *c)
{
    cluster_prepare_tick(c);
    cluster_readers_tick(c);
    cluster_restore_tick(c);
    cluster_roll_tick(c);
    cluster_site_start_tick(c);
    cluster_takeover_tick(c);
    cluster_resume_tick(c);
}

/* Tells the other members and the nodes. Commands get their answers last, so that an operator who
 * then asks for the status sees the result. */
static void report_outcome(struct cluster *c)
{
    cluster_election_announce(c);
    cluster_lease_tick(c);
    set_beats(c);
    (void)cluster_readiness(c, false);
    cluster_changes_tick(c);
    cluster_rebuild_answer(c, NULL);
    cluster_answer_waits(c, NULL);
}

/* Each stage reads what the earlier ones have written. Operations follow the primary's choice, so
 * that a failover which is due starts before a planned switchover can. */
static void cluster_decide(struct cluster *c)
{
    c->ticks.dirty = false;
    if (c->close.pending || c->member_status.parting)
        return;
    update_authority(c);
    update_view(c);
    settle_primary(c);
    advance_operations(c);
    report_outcome(c);
}

static void on_soon(uv_timer_t *t)
{
    cluster_decide(t->data);
}

/* After a run the followers connect to the new writer within moments: do not wait for the next interval to see it. */
static void probe_unreadable(struct cluster *c)
{
    for (int i = 0; i < c->topo.n_nodes && i < c->n_nodes; i++) {
        const enum topo_unreadable why = c->topo.nodes[i].unreadable;
        if (why == READ_TIMELINE || why == READ_NOT_STREAMING)
            node_probe(c->nodes[i], c->policy.health.check_timeout);
    }
}

/* While the writer's fate is open, or hangs on them, the replicas' voices must be fresh. Not for ever: a writer that stays
 * down is asked at the usual pace. */
static bool in_doubt(const struct cluster *c)
{
    const int w = view_find(&c->view, c->memory.writer);
    if (w < 0 || failover_running(&c->failover))
        return false;
    const struct health *h = &c->view.nodes[w].health;
    return h->verdict != HEALTH_OK && (clock_now(c->clock) - h->since < IN_DOUBT_MAX ||
                                       c->decision.verdict == DECIDE_DOWN_VETOED);
}

static void on_tick(uv_timer_t *t)
{
    struct cluster *c = t->data;
    const usec_t now = clock_now(c->clock);
    if (c->member_status.parting) {
        cluster_parted(c);
        tick_start(c);
        return;
    }
    if (c->ticks.last_at &&
        now - c->ticks.last_at > (CLUSTER_TICK_MS + CLUSTER_STALL_MS) * USEC_PER_MS)
        c->ticks.stalled_at = now;
    c->ticks.last_at = now;
    watch_tilt(c);
    if (in_doubt(c))
        cluster_probe_all(c);
    if (clock_now(c->clock) < c->past.settle_until)
        probe_unreadable(c);
    /* The primary may be stopped at any moment of a hold. */
    if (cluster_hold_measured_primary(c) != c->topo.writer)
        cluster_want_sample(c, SAMPLE_OF_USE);
    cluster_sample_lagging(c);
    cluster_follow_tick(c);
    cluster_plan_due(c);
    cluster_decide(c);
    tick_start(c);
}

/* A run is followed closely. */
static void tick_start(struct cluster *c)
{
    const uint64_t ms = failover_running(&c->failover) ? CLUSTER_RUN_TICK_MS : CLUSTER_TICK_MS;
    if (!c->close.pending)
        uv_timer_start(&c->ticks.timer, on_tick, ms, 0);
}

void cluster_acked(struct cluster *c)
{
    cluster_answer_waits(c, NULL);
    if (failover_running(&c->failover) && c->driver.drain_epoch)
        cluster_failover_tick(c);
    else if (!c->view.drained)
        cluster_mark_dirty(c); /* a successor waits for the barrier */
}

/* ---- life ---- */

static void timers_init(struct cluster *c)
{
    uv_timer_t *timers[] = {&c->ticks.timer, &c->ticks.soon, &c->samples.timer};
    for (size_t i = 0; i < ARRAY_LEN(timers); i++) {
        BUG_ON(uv_timer_init(&c->loop->uv, timers[i]) != 0);
        timers[i]->data = c;
    }
    c->ticks.on_soon = on_soon;
}

struct cluster *cluster_new(const struct cluster_env *env, const struct repl_conf *conf, int index,
                            struct err *e)
{
    struct cluster *c = calloc(1, sizeof(*c));
    struct journal_record *r = calloc(1, sizeof(*r));
    BUG_ON(!c || !r);
    c->index = index;
    c->journal.lock = -1;
    c->loop = env->loop;
    c->clock = env->clock;
    c->publish = env->publish;
    c->actions = env->actions;
    c->sample_requests = env->wishes;
    c->etcds = env->etcds;
    c->conf = conf->clusters[index];
    str_copy(c->journal.dir, sizeof(c->journal.dir), conf->state_dir);
    cluster_set_policies(c, conf);
    if (cluster_read_journal(c, r, e) != 0) {
        free(r);
        free(c);
        return NULL;
    }
    view_init(&c->view, c->conf.name);
    timers_init(c);
    list_init(&c->switch_commands);
    cluster_add_nodes(c, conf);
    if (r->cluster[0]) {
        cluster_take_record(c, r);
        cluster_plan_take(c, r);
        cluster_history_load(c);
        c->repairs.inherited_at = clock_now(c->clock);
    }
    free(r);
    c->topo.epoch = c->memory.epoch;
    c->topo.version = c->journal.version_reserved;
    c->topo.writer = TOPO_NO_WRITER;
    c->decision.kept = -1;
    str_copy(c->topo.cluster, sizeof(c->topo.cluster), c->conf.name);
    failover_init(&c->failover, &c->memory);
    cluster_coord_configure(c, conf);
    cluster_election_load(c);
    cluster_changes_load(c);
    cluster_synchronous_update(c);
    return c;
}

/* A first snapshot goes out at once, so that the data plane knows the nodes and holds its clients. */
void cluster_start(struct cluster *c)
{
    c->ticks.began = clock_now(c->clock);
    cluster_publish(c, TOPO_NO_WRITER, true, 0);
    cluster_discover(c);
    cluster_probe_all(c);
    tick_start(c);
}

void cluster_closed_one(void *arg)
{
    struct cluster *c = arg;
    BUG_ON(c->close.pending <= 0);
    if (--c->close.pending > 0)
        return;
    c->close.pending = -1; /* closed */
    c->close.done(c->close.arg);
}

static void on_handle_closed(uv_handle_t *h)
{
    cluster_closed_one(h->data);
}

static void close_all(struct cluster *c)
{
    cluster_drop_names(c);
    leader_session_close(&c->election.session);
    c->close.pending = 3 + c->n_nodes + c->close.dropping;
    c->close.pending += cluster_node_command_close(c, cluster_closed_one);
    uv_close((uv_handle_t *)&c->ticks.timer, on_handle_closed);
    uv_close((uv_handle_t *)&c->ticks.soon, on_handle_closed);
    uv_close((uv_handle_t *)&c->samples.timer, on_handle_closed);
    for (int i = 0; i < c->n_nodes; i++)
        node_close(c->nodes[i], cluster_closed_one, c);
    c->n_nodes = 0;
    struct err e;
    err_set(&e, ERR_CANCELED, "the daemon stops");
    cluster_answer_waits(c, &e);
    cluster_rebuild_answer(c, &e);
    cluster_roll_end(c, e.text);
    cluster_prepare_end(c, e.text);
    cluster_forwarded_commands_end(c, &e);
    cluster_forget_end(c, &e);
    cluster_site_start_end(c, &e);
    cluster_takeover_end(c, &e);
    cluster_resume_tick(c);
    if (c->command.active) {
        c->command.active = false;
        c->command.done(c->command.arg, &e, "");
    }
}

void cluster_close(struct cluster *c, void (*done)(void *arg), void *arg)
{
    BUG_ON(c->close.pending || c->member_status.parting);
    c->close.done = done;
    c->close.arg = arg;
    cluster_history_save(c);
    c->member_status.parting = true;
    cluster_parted(c);
}

void cluster_parted(struct cluster *c)
{
    if (!c->close.pending && cluster_coord_part(c))
        close_all(c);
}

void cluster_free(struct cluster *c)
{
    if (!c)
        return;
    BUG_ON(c->close.pending != -1);
    free(c->checks.collations.survey.databases);
    free(c->member_status.agree.wanted);
    free(c->member_status.agree.asynchronous);
    free(c->coord);
    free(c->location);
    free(c->forwarded_commands);
    memset(c->conf.monitor, 0, sizeof(c->conf.monitor)); /* may hold a password */
    explicit_bzero(c->conf.password, sizeof(c->conf.password));
    free(c);
}
