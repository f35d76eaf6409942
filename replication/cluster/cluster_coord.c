#include "cluster_coord.h"

#include <stdlib.h>
#include <sys/param.h>

#include "cluster.h"
#include "cluster_agree.h"
#include "cluster_command.h"
#include "cluster_forwarded_command.h"
#include "cluster_etcd.h"
#include "cluster_failover.h"
#include "cluster_failsafe.h"
#include "cluster_forget.h"
#include "cluster_history.h"
#include "cluster_location.h"
#include "cluster_observe.h"
#include "cluster_node_repair.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "cluster_site_boot.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/coordination/assigned.h"
#include "replication/core/coordination/member_status.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/sites.h"
#include "replication/etcd/etcd_set.h"
#include "cluster_link.h"

static const usec_t PART_MAX = USEC_PER_SEC;
/* A leader ends its term, by a handover or a move to another etcd, only when all probes have seen the
 * result of its work. A remote one leaves the move to its successor, if that comes in time. */
enum { SETTLE_ROUNDS = 2, HANDOVER_ROUNDS = 6 };

/* ---- what etcd shows ---- */

enum record_from {
    /* The record is our own, and our memory is newer. */
    FROM_OUR_PAST,
    /* The record is our own. Our memory is newer, except for the proposed primary, which counts only from now on. */
    FROM_US,
    FROM_LEADER,      /* whom we follow */
    FROM_PREDECESSOR, /* whose work we go on with */
};

static void take_record(struct cluster *c, enum record_from whom)
{
    struct err e = {0};
    struct journal_record *r = calloc(1, sizeof(*r));
    const char *text = c->coord->state.record;
    BUG_ON(!r);
    if (journal_decode(text, strlen(text), r, &e) != 0) {
        log_event(LOG_ERROR, "council.record", LOG_KV({"cluster", c->conf.name}), 1,
                  "the leader's record cannot be read: %s", e.text);
    } else {
        c->stored = r->memory;
    }
    if (!e.code && whom != FROM_OUR_PAST) {
        const uint64_t epoch = c->memory.epoch;
        c->memory = r->memory;
        c->memory.epoch = epoch;
        history_mark_nodes(&c->view, &c->memory);
    }
    if (!e.code && (whom == FROM_LEADER || whom == FROM_PREDECESSOR)) {
        c->maintenance = r->maintenance;
        c->interrupted = whom == FROM_PREDECESSOR && r->memory.kind != 0;
        cluster_take_drained(c, r);
        c->scheduled.at = 0;
        if (whom == FROM_PREDECESSOR)
            cluster_plan_take(c, r);
    }
    free(r);
}

/* The promotion came after we had drained the old primary, so what the leader learned then holds for us too. */
static void take_fork(struct cluster *c)
{
    const struct coord_state *s = &c->coord->state;
    c->fork = (struct term_fork){0};
    if (!s->first_xid || c->member_status.drained_generation + 1 != s->generation)
        return;
    c->fork.frontier = s->first_xid;
    c->fork.replayed = s->replayed;
    c->fork.at = c->member_status.drained_at;
    str_copy(c->fork.node, sizeof(c->fork.node), s->primary);
}

static void take_state(struct cluster *c)
{
    struct coord *k = c->coord;
    if (c->member_status.revision == k->state_revision)
        return;
    const bool decides = cluster_authority(c) == AUTHORITY_HELD;
    const bool anew = c->member_status.generation != k->state.generation;
    c->member_status.revision = k->state_revision;
    if (anew && decides && assigned_overtakes(&k->state, &c->failover.memory))
        cluster_run_drop(c);
    const enum record_from own = anew && k->state.primary[0] ? FROM_US : FROM_OUR_PAST;
    if (k->state.generation)
        take_record(c, decides ? own : FROM_LEADER);
    if (anew && k->state.primary[0] && !decides)
        take_fork(c);
    /* A member that has only just learned who the primary is must check it before it sends writes there. */
    if (!decides && k->state.primary[0] && !c->view.acknowledged.timeline)
        cluster_history_watch(c);
    cluster_publish(c, TOPO_NO_WRITER, true, 0);
    /* Any journal may be needed to fill an empty etcd. Held clients do not wait for that. A new generation must be on disk before a
     * promotion, or a restart in failsafe mode would confirm the old one. */
    if ((k->state.primary[0] || anew) && coord_mark_before(c->member_status.journaled, k->newest))
        cluster_journal_now(c);
    if (anew) {
        c->member_status.generation = k->state.generation;
        c->member_status.epoch = c->topo.epoch;
        cluster_probe_all(c);
    }
    cluster_mark_dirty(c);
}

void cluster_claim_nodes(struct cluster *c)
{
    for (int i = 0; c->coord && i < c->n_nodes; i++)
        node_claim(c->nodes[i], cluster_term(c));
}

static void set_leader(struct cluster *c, uint64_t held)
{
    const struct coord *k = c->coord;
    const bool has = held != 0;
    char term[24];
    c->member_status.term = held;
    if (has && k->state.generation)
        c->repairs.inherited_at = clock_now(c->clock);
    cluster_claim_nodes(c);
    snprintf(term, sizeof(term), "%llu", (unsigned long long)k->term);
    log_event(has ? LOG_NOTICE : LOG_WARNING, has ? "office.taken" : "office.lost",
              LOG_KV({"cluster", c->conf.name}, {"term", term}), 2,
              has ? "this tanist is now the leader"
                  : "another tanist is the leader, or may be soon");
    if (!has)
        cluster_run_drop(c);
    else if (k->state.generation)
        take_record(c, FROM_PREDECESSOR);
    cluster_mark_dirty(c);
}

static void check_leader_lease(struct cluster *c)
{
    const uint64_t held = coord_term_held(c->coord, clock_now(c->clock));
    if (c->member_status.term && c->member_status.term != held)
        set_leader(c, 0);
    if (c->member_status.term != held)
        set_leader(c, held);
}

static void log_trouble(struct cluster *c)
{
    const enum coord_trouble now = c->coord->trouble;
    if (now == c->member_status.trouble)
        return;
    c->member_status.trouble = now;
    if (now)
        log_event(LOG_ERROR, "council.trouble", LOG_KV({"cluster", c->conf.name}), 1, "%s",
                  coord_trouble_text(now));
}

/* One line when requests have failed for a second, one a minute from then on, and one at the end. */
static void log_etcd(struct cluster *c)
{
    static const usec_t FIRST = USEC_PER_SEC, AGAIN = 60 * USEC_PER_SEC;
    struct cluster_member_status *s = &c->member_status;
    const char *trouble = etcd_trouble(c->etcd);
    const usec_t now = clock_now(c->clock);
    if (!trouble[0]) {
        if (s->etcd_logged)
            log_event(LOG_NOTICE, "etcd.works", LOG_KV({"cluster", c->conf.name}), 1, "%s answers",
                      etcd_endpoint(c->etcd));
        s->etcd_logged = false;
        s->etcd_log_at = 0;
    } else if (!s->etcd_log_at) {
        s->etcd_log_at = now + FIRST;
    } else if (now >= s->etcd_log_at) {
        log_event(LOG_WARNING, "etcd.failed", LOG_KV({"cluster", c->conf.name}), 1, "%s", trouble);
        s->etcd_logged = true;
        s->etcd_log_at = now + AGAIN;
    }
}

/* One line an hour while etcd's database is large. */
static void watch_quota(struct cluster *c)
{
    static const usec_t AGAIN = 3600 * USEC_PER_SEC;
    const usec_t now = clock_now(c->clock);
    const struct etcd_usage u = etcd_usage(c->etcd);
    char text[256];
    struct strbuf b;
    if (!c->coord->policy.spares_reads)
        etcd_measure(c->etcd);
    strbuf_init(&b, text, sizeof(text));
    if (now < c->member_status.quota_log_at || !coord_quota_low(u.size, u.quota, &b))
        return;
    log_event(LOG_WARNING, "etcd.quota", LOG_KV({"cluster", c->conf.name}), 1, "%s", text);
    c->member_status.quota_log_at = now + AGAIN;
}

/* ---- requests and answers ---- */

static void on_answer(void *arg, const struct kv_answer *a)
{
    struct cluster *c = arg;
    struct coord *k = c->coord;
    if (c->close.pending)
        return;
    a = cluster_location_screen(c, a);
    coord_learn(k, a, clock_now(c->clock));
    if (c->member_status.parting) {
        cluster_parted(c);
        return;
    }
    log_trouble(c);
    log_etcd(c);
    if (k->etcd_id)
        watch_quota(c);
    check_leader_lease(c);
    if (!k->trouble && k->etcd_id && !k->relocating)
        take_state(c);
    cluster_run_recorded(c);
    cluster_forwarded_commands_see(c, a);
    cluster_forwarded_commands_work(c);
    cluster_coord_tick(c);
}

static void on_watch(void *arg, const struct kv_answer *written)
{
    struct cluster *c = arg;
    if (written && coord_take_renewals(c->coord, written, clock_now(c->clock)))
        return;
    if (!written || kv_find(written, "location"))
        locator_watch_fired(&c->location->core);
    coord_watch_fired(c->coord);
    if (!c->close.pending && !c->member_status.parting)
        cluster_etcd_send(c);
}

/* Clients are the first to notice that the primary is gone, and none of them may be connected to the leader. */
static void check_primary(struct cluster *c)
{
    const int w = cluster_last_primary(c);
    const bool well = w < 0 || c->view.nodes[w].health.verdict == HEALTH_OK;
    coord_doubts(c->coord, !well);
    if (c->topo.writer >= 0 && well && c->member_status.term &&
        coord_others_doubt(c->coord, clock_now(c->clock)))
        cluster_probe_soon(c, w);
}

/* Keeps what a failover loses within failover_max_lag, also if this member and the primary are cut off from the rest. */
static void watch_lag(struct cluster *c)
{
    static const usec_t IN_USE = 200 * USEC_PER_MS;
    const usec_t now = clock_now(c->clock);
    const bool bounded = !coord_counted(c->coord) && c->policy.decide.mode != FAILOVER_FOLLOW;
    const int primary = bounded ? c->topo.writer : TOPO_NO_WRITER;
    coord_watch_lag(c->coord, &c->view, primary, c->failover_conf.failover_max_lag, now);
    /* Probes alone are too rare for that. */
    if (primary >= 0 && now - publish_heard_at(c->publish, c->index) < IN_USE)
        cluster_want_sample(c, SAMPLE_OF_USE);
}

/* A leader that has lost the primary measures the replicas against what other members have seen of it since. */
static void take_reported_lsn(struct cluster *c)
{
    const int w = view_find(&c->view, c->memory.writer);
    if (c->member_status.term && w >= 0 && c->view.nodes[w].health.verdict != HEALTH_OK &&
        !failover_running(&c->failover))
        decide_raise_lsn(&c->memory, coord_reported_lsn(c->coord, &c->memory));
}

static bool may_decide(const struct cluster *c)
{
    return c->member_status.may_decide && !c->retired && !cluster_awaited_sites(c);
}

static bool is_working(const struct cluster *c)
{
    return c->decision.verdict != DECIDE_STEADY || failover_running(&c->failover) ||
           c->preparing.command.active || c->roll || c->repairs.busy ||
           cluster_node_repair_progresses(c);
}

/* Returns for how many rounds of probes this member has had no work as the leader. */
static int64_t idle_rounds(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    if (cluster_authority(c) == AUTHORITY_HELD && is_working(c))
        c->member_status.worked_at = now;
    return (now - c->member_status.worked_at) /
           (c->policy.health.check_interval + c->policy.health.check_timeout);
}

/* Returns true if another member should lead, because the nodes refuse or ignore only this one. A leader that reaches no node cannot fail
 * over. A leader whose connections the primary refuses assumes a crash, and stops every member's writes.
 * Members notice a real failure, and its end, at different moments, so only a lasting difference counts. */
static bool is_shut_out(struct cluster *c)
{
    static const usec_t LASTING = 5 * USEC_PER_SEC;
    struct cluster_member_status *s = &c->member_status;
    const usec_t now = clock_now(c->clock);
    const int primary = cluster_last_primary(c);
    const bool is_refused = primary >= 0 &&
                            c->view.nodes[primary].health.reason == HEALTH_REFUSED &&
                            coord_others_vouch(c->coord, now);
    if (primary < 0 || failover_running(&c->failover) || !(is_refused || cluster_is_blind(c)))
        s->shut_out_at = 0;
    else if (!s->shut_out_at)
        s->shut_out_at = now;
    return s->shut_out_at && now - s->shut_out_at >= LASTING;
}

/* Workers get a new primary only after they have left the old one (assigned.h). */
static usec_t write_lease(struct cluster *c)
{
    const struct coord *k = c->coord;
    const usec_t until = cluster_suspects_takeover(c) ? 0 : coord_write_lease(k);
    /* The leader of a quorum waits only for the short lease, whatever this member's file says. */
    if (until != USEC_NEVER && !(k->agreement.revision && k->agreement.lease.quorum_mode))
        return until;
    const bool follows_state =
        c->member_status.revision == k->state_revision &&
        (c->topo.writer >= 0 || publish_all_adopted(c->publish, c->index, c->topo.epoch));
    const usec_t confirmed_until = cluster_lease_renew(c, follows_state ? k->learned_at : 0);
    return MIN(until, confirmed_until);
}

void cluster_coord_tick(struct cluster *c)
{
    struct coord *k = c->coord;
    if (!k)
        return;
    cluster_site_boot_tick(c);
    sites_note_timelines(&c->view, cluster_unconfirmed(c));
    k->policy.decides = may_decide(c);
    const int64_t idle = idle_rounds(c);
    k->policy.remote = is_shut_out(c) || (cluster_is_remote(c) && idle >= SETTLE_ROUNDS);
    cluster_agree_tick(c);
    check_leader_lease(c);
    check_primary(c);
    watch_lag(c);
    take_reported_lsn(c);
    k->safe = cluster_quorum_safe(c);
    k->timeline = c->memory.timeline;
    coord_primary_answered(k, publish_heard_at(c->publish, c->index));
    const bool drained = c->member_status.generation == k->state.generation &&
                         publish_all_drained(c->publish, c->index, c->member_status.epoch);
    if (drained && k->drained != k->state.generation) {
        c->member_status.drained_generation = k->state.generation;
        c->member_status.drained_at = clock_now(c->clock);
        coord_drained(k, k->state.generation);
    }
    /* A write lease is good for whatever primary the workers still use. In quorum mode no commit depends on one. */
    if (c->member_status.revision == k->state_revision && (drained || coord_counted(k)))
        coord_follow(k);
    const usec_t lease = write_lease(c);
    publish_write_lease(c->publish, c->index, lease);
    k->policy.spares_reads = cluster_link_spares_etcd(c, lease);
    cluster_failsafe_tick(c);
    cluster_forget_tick(c);
    cluster_location_tick(c, idle >= (cluster_is_remote(c) ? HANDOVER_ROUNDS : SETTLE_ROUNDS));
    cluster_etcd_send(c);
}

/* ---- start and stop ---- */

static void name_self(struct coord_self *self, const struct coordination_conf *conf,
                      const char *version)
{
    str_copy(self->name, sizeof(self->name), conf->name);
    str_copy(self->address, sizeof(self->address), conf->address);
    str_copy(self->version, sizeof(self->version), version);
    self->boot = cluster_random();
}

static void set_policy(struct cluster *c, const struct repl_conf *conf)
{
    struct coord_policy *p = &c->coord->policy;
    c->member_status.failsafe.wanted = conf->coordination.failsafe;
    const bool failsafe = cluster_failsafe_enabled(c);
    coord_policy_default(p);
    c->member_status.may_decide = conf->coordination.decide;
    p->decides = may_decide(c);
    p->counted = c->policy.quorum.k > 0;
    p->lease_ttl = conf->coordination.patience;
    p->failsafe = failsafe;
}

void cluster_coord_configure(struct cluster *c, const struct repl_conf *conf)
{
    if (!c->etcds->at[0].client)
        return;
    if (!c->coord) {
        struct coord_self self = {0};
        struct coord_policy none = {0};
        c->coord = calloc(1, sizeof(*c->coord));
        BUG_ON(!c->coord);
        name_self(&self, &conf->coordination, conf->version);
        coord_init(c->coord, &self, &none);
        c->coord->newest = c->member_status.journaled;
        cluster_failsafe_load(c);
        c->member_status.on_answer = on_answer;
        c->forwarded_commands = cluster_forwarded_commands_new();
    }
    cluster_location_configure(c, on_watch);
    set_policy(c, conf);
    cluster_agree_configure(c, conf);
}

void cluster_coord_resign(struct cluster *c)
{
    if (!c->coord)
        return;
    c->member_status.may_decide = c->coord->policy.decides = false;
    cluster_etcd_send(c);
}

bool cluster_coord_part(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    if (!c->coord || c->coord->left)
        return true;
    if (!c->coord->leaving) {
        coord_leave(c->coord);
        cluster_failsafe_close(c);
        c->member_status.part_until = now + PART_MAX;
    }
    if (now >= c->member_status.part_until)
        return true;
    cluster_failsafe_save(c);
    cluster_etcd_send(c);
    return false;
}
