#include "cluster_readiness.h"

#include "cluster_site_boot.h"
#include "cluster_state.h"
#include "cluster_warnings.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/core/coordination/member_status.h"
#include "replication/core/decide/adopt.h"
#include "replication/core/decide/forecast.h"
#include "replication/core/decide/quorum_in_force.h"
#include "replication/core/decide/split_brain.h"
#include "replication/etcd/etcd.h"

/* After a promotion, replicas reconnect and members renew their write leases within this time. */
static const usec_t JUST_CHANGED = 3 * USEC_PER_SEC;
/* A disk or a synchronous standby that makes no progress for so long, or for check_timeout, has
 * stalled. That is sooner than stall_timeout, because nothing is promoted for it. */
static const usec_t STALL_MIN = 3 * USEC_PER_SEC;

static usec_t stall_limit(const struct cluster *c)
{
    return c->policy.health.check_timeout > STALL_MIN ? c->policy.health.check_timeout : STALL_MIN;
}

bool cluster_check_confirmed(const struct cluster *c, enum write_check_kind kind)
{
    BUG_ON((unsigned)kind >= WRITE_CHECK_NR);
    const struct write_check *k = &c->checks.writes[kind];
    if (!k->confirmed || k->node != c->topo.writer)
        return false;
    return kind != WRITE_CHECK_READ_ONLY || c->view.nodes[k->node].obs.read_only;
}

static enum readiness_etcd etcd_state(const struct cluster *c, usec_t now)
{
    const struct coord *k = c->coord;
    if (!k)
        return ETCD_UNUSED;
    /* A state without an answer of etcd comes from failsafe mode. */
    if (failsafe_state_of(k, now) == FAILSAFE_ACTIVE || (!k->etcd_id && k->state.generation))
        return ETCD_LOST;
    const bool young = now - c->ticks.began < coord_lease_ttl(k) && !k->trouble;
    if (!k->etcd_id || (!k->state.generation && k->trouble))
        return young ? ETCD_CONNECTING : ETCD_NEVER_REACHED;
    /* The first write lease is on its way. */
    if (young && !coord_write_lease(k) && !coord_writes_refused(k))
        return ETCD_CONNECTING;
    /* A member renews no write lease while it drains, but still sees the leader renew its lease. */
    const bool answers =
        now < k->write_lease_until || now - k->leader_changed_at < coord_lease_ttl(k);
    /* After its own standstill, a member has not asked etcd yet. */
    return !k->trouble && (answers || young || c->view.tilt) ? ETCD_CONNECTED : ETCD_LOST;
}

static bool has_leader(const struct cluster *c, usec_t now)
{
    const struct coord *k = c->coord;
    if (cluster_authority(c) == AUTHORITY_HELD)
        return true;
    if (!k)
        return cluster_election_sees_leader(&c->election);
    return k->leader[0] && k->leader_boot != k->self.boot &&
           now - k->leader_changed_at < k->policy.vacancy;
}

/* A member counts if it reports no doubt although it has had time for a whole probe of its own.
 * Without that wait, the first member to notice a crash would refuse logins during the failover. */
static bool others_reach_primary(const struct cluster *c, int primary, usec_t now)
{
    const struct coord *k = c->coord;
    if (!k || primary < 0 || !k->state.primary[0])
        return false;
    const usec_t probed = c->view.nodes[primary].health.suspect_at + k->policy.renew +
                          c->policy.health.check_interval + c->policy.health.check_timeout;
    for (int i = 0; i < k->n_members; i++) {
        const struct coord_member *m = &k->members[i];
        if (coord_vouches(k, m, now) && m->changed_at > probed)
            return true;
    }
    return false;
}

static enum login_scope refused_scope(const struct cluster *c, int primary)
{
    return primary < 0 ? REFUSES_NONE : c->nodes[primary]->logins.refusal.scope;
}

static enum readiness_primary primary_state(const struct cluster *c, int primary, usec_t now)
{
    if (primary < 0) {
        if (c->coord && c->coord->state.primary[0])
            return PRIMARY_NOT_CONFIGURED;
        if (c->view.looking)
            return PRIMARY_NOT_PROBED;
        for (int i = 0; i < c->view.n_nodes; i++)
            if (c->view.nodes[i].health.verdict == HEALTH_UNKNOWN)
                return PRIMARY_NOT_PROBED;
        return PRIMARY_NONE;
    }
    const struct view_node *n = &c->view.nodes[primary];
    const struct health *h = &n->health;
    if (h->verdict == HEALTH_UNKNOWN)
        return PRIMARY_NOT_PROBED;
    if (h->reason == HEALTH_STALLED)
        return PRIMARY_STALLED;
    if (h->reason == HEALTH_DAMAGED || refused_scope(c, primary) == REFUSES_ALL)
        return PRIMARY_REFUSES_SESSIONS;
    /* The WAL writer may take three rounds to flush a heartbeat. */
    if (h->verdict == HEALTH_OK && n->stall.length > stall_limit(c) + 3 * n->obs.wal_writer_delay)
        return PRIMARY_STALLED;
    if (h->verdict == HEALTH_OK)
        return n->shutdown == SHUTDOWN_DRAINING ||
                       login_outage_stops_clients(&c->nodes[primary]->outage.seen,
                                                  n->shutdown == SHUTDOWN_WAITING, now)
                   ? PRIMARY_REFUSES_SESSIONS
                   : PRIMARY_ANSWERS;
    if (h->reason == HEALTH_AUTH || h->reason == HEALTH_TOO_MANY || h->reason == HEALTH_BROKEN)
        return PRIMARY_REJECTS_PROBE;
    return h->verdict == HEALTH_DOWN ? PRIMARY_DOWN : PRIMARY_SUSPECT;
}

/* Other members see a run in the leader's record, and only while no primary is assigned. */
static bool is_changing(const struct cluster *c)
{
    if (cluster_election_sees_leader(&c->election))
        return c->election.core.leader.activity == LEADER_CHANGES;
    return failover_running(&c->failover) ||
           (cluster_authority(c) != AUTHORITY_HELD && c->memory.kind != 0 && c->topo.writer < 0);
}

/* A follower without etcd has no record of the quorum, so it judges the list in force. */
static bool may_revoke(const struct cluster *c, int primary, enum forecast outcome)
{
    if (!cluster_election_follows(&c->election) || primary < 0)
        return outcome != FORECAST_NO_QUORUM;
    const uint64_t nodes = view_ready(&c->view, primary) & ~cluster_warnings_barred(c);
    struct quorum_record in_force;
    quorum_in_force(c->view.nodes[primary].obs.synchronous_standby_names, &c->view, &in_force);
    const struct quorum_config *list = quorum_newest(&in_force);
    return list &&
           __builtin_popcountll(quorum_members(list, &c->view) & nodes) >= quorum_needed(list);
}

static struct readiness_facts gather_facts(struct cluster *c, usec_t now)
{
    struct cluster_readiness *s = &c->readiness;
    const int primary = cluster_last_primary(c);
    const enum forecast outcome =
        forecast_failover(&c->view, &c->memory, &c->policy.decide, primary, &s->candidates);
    const struct etcd_usage etcd = c->etcd ? etcd_usage(c->etcd) : (struct etcd_usage){0};
    return (struct readiness_facts){
        .check_fails = c->checks.check_fails,
        .quorum_blocked = cluster_synchronous_is_blocked(c),
        .paused = c->planned.state == PLANNED_PAUSED,
        .on_hold = c->maintenance & MAINTENANCE_HOLD,
        .mode = c->policy.decide.mode,
        .verdict = c->decision.verdict,
        .changing = is_changing(c),
        .just_changed = s->changing_at && now - s->changing_at < JUST_CHANGED,
        .unwritable_for = s->unwritable_since ? now - s->unwritable_since : 0,
        .client_hold = c->failover_conf.client_hold,
        .etcd = etcd_state(c, now),
        .quota_low = coord_quota_low(etcd.size, etcd.quota, NULL),
        .excluded = c->coord && failsafe_state_of(c->coord, now) == FAILSAFE_EXCLUDED,
        .has_leader = has_leader(c, now),
        .awaits_sites = cluster_site_boot_waits(c),
        .has_write_lease = now < publish_write_lease_until(c->publish, c->index),
        .has_short_lease = cluster_lease_applies(c),
        .members_confirm = c->coord && failsafe_state_of(c->coord, now) == FAILSAFE_ACTIVE,
        .others_reach_primary = others_reach_primary(c, primary, now),
        .differs = c->coord && coord_difference(c->coord),
        .writes_refused = c->coord && coord_writes_refused(c->coord),
        .other_cluster = adopt_newcomer(&c->view, &c->memory) >= 0,
        .primary = primary_state(c, primary, now),
        .published = c->topo.writer >= 0,
        .disk_full = cluster_check_confirmed(c, WRITE_CHECK_DISK),
        .xid_limit = primary >= 0 && c->nodes[primary]->probe.config.xid_limit,
        .read_only = cluster_check_confirmed(c, WRITE_CHECK_READ_ONLY),
        .commits_wait = sync_commits_wait(&s->sync, &c->view, c->topo.writer,
                                          c->memory.quorum.secret, stall_limit(c)),
        .refuses_some = refused_scope(c, primary) == REFUSES_SOME ||
                        (primary >= 0 && (c->nodes[primary]->outage.kind != LOGIN_OUTAGE_NONE ||
                                          c->view.nodes[primary].shutdown != SHUTDOWN_NONE)),
        .has_rival = split_brain_rival(&c->view, c->topo.writer) >= 0,
        .n_nodes = c->n_nodes,
        .quorum_yielded = quorum_yielded(&c->memory.quorum),
        .n_candidates = s->candidates.n,
        .quorum_unreachable = c->policy.quorum.k && !may_revoke(c, primary, outcome),
        .lacks_journal = c->journal.broken && c->policy.quorum.k && !c->coord,
    };
}

static bool is_cut_off(struct cluster *c, const struct readiness_facts *f, usec_t now)
{
    if (!c->coord)
        return false;
    const struct cut_off_facts facts = {.coord = c->coord,
                                        .view = &c->view,
                                        .memory = &c->memory,
                                        .lacks_etcd = f->etcd == ETCD_LOST,
                                        .has_write_lease = f->has_write_lease,
                                        .suspects_takeover = cluster_suspects_takeover(c),
                                        .now = now};
    const bool was = c->readiness.cut_off.is_cut_off;
    const bool is = cut_off_watch(&c->readiness.cut_off, &facts);
    if (is && !was)
        LOG_AT(LOG_ERROR, "member.cut_off", LOG_KV({"cluster", c->conf.name}),
               "%s, so it closes its sessions and refuses logins: check the network of this host",
               write_reason_text(WRITE_CUT_OFF));
    else if (was && !is)
        LOG_AT(LOG_NOTICE, "member.reconnected", LOG_KV({"cluster", c->conf.name}),
               "this tanist is no longer cut off");
    return is;
}

static const char *refusal(struct readiness_facts f, bool has_write_lease)
{
    f.has_write_lease = has_write_lease;
    const struct readiness r = readiness_assess(&f);
    return r.accepts_logins ? NULL : write_reason_text(r.write);
}

struct readiness cluster_readiness(struct cluster *c, bool stopping)
{
    struct cluster_readiness *s = &c->readiness;
    const usec_t now = clock_now(c->clock);
    cluster_loss_update(c);
    struct readiness_facts f = gather_facts(c, now);
    f.cut_off = is_cut_off(c, &f, now);
    const struct publish_refusals refusals = {.with_write_lease = refusal(f, true),
                                              .without_write_lease = refusal(f, false),
                                              .cut_off = f.cut_off || f.awaits_sites};
    publish_refusals(c->publish, c->index, refusals);
    f.stopping = stopping;
    /* Workers know this themselves, and sooner. */
    f.no_rules = c->checks.no_rules;
    const struct readiness r = readiness_assess(&f);
    if (f.changing || f.on_hold)
        s->changing_at = now;
    if (r.can_write || r.write == WRITE_PAUSED || r.write == WRITE_ON_HOLD ||
        r.write == WRITE_ON_HOLD_NO_RULES)
        s->unwritable_since = 0;
    else if (!s->unwritable_since)
        s->unwritable_since = now;
    return r;
}
