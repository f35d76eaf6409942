#include "cluster_history.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cluster_action.h"
#include "cluster_publish.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/alias.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/minimum_lsn.h"

/* The journal's position of the primary is at most so old, unless less than SAVE_BYTES were written. */
static const usec_t SAVE_INTERVAL = 5 * USEC_PER_SEC;
enum { SAVE_BYTES = 64 * 1024 };
/* The same for the minimum LSN. Heartbeats alone take most of a minute for that. */
enum { SAVE_MINIMUM_BYTES = 8 * 1024 };
static const usec_t DETACH_TIMEOUT = 5 * USEC_PER_SEC;
/* A finding is given up when the leader, or Patroni, has kept the primary for so long. */
static const usec_t OVERRULED_AFTER = 30 * USEC_PER_SEC;

static void start_anew(struct cluster *c, int64_t incarnation)
{
    const struct decide_memory *m = &c->memory;
    acknowledged_reset(&c->view.acknowledged, m->system_identifier, m->timeline, m->writer_lsn,
                       incarnation);
    c->history.saved_lsn = m->writer_lsn;
    (void)str_copy(c->history.primary, sizeof(c->history.primary), m->writer);
}

/* Only a daemon that is alone has journaled the position together with the incarnation that reported it. */
static int64_t journaled_incarnation(const struct cluster *c)
{
    return c->coord ? 0 : c->memory.writer_start;
}

static bool is_overruled(const struct cluster *c, int primary, usec_t now)
{
    const struct acknowledged *a = &c->view.acknowledged;
    const int64_t start = c->view.nodes[primary].obs.postmaster_start;
    /* The leader has admitted this incarnation, so the operator or the mode has given up what it lacks. */
    if (c->coord && a->state == ACKNOWLEDGED_SET_BACK && start != a->incarnation &&
        start == c->memory.writer_start)
        return true;
    const bool kept = c->coord ? c->coord->state.primary[0] != '\0' : c->topo.writer == primary;
    return a->state == ACKNOWLEDGED_SET_BACK && kept && now - a->set_back_at > OVERRULED_AFTER;
}

static void save_position(struct cluster *c)
{
    if (c->view.acknowledged.lsn <= c->history.saved_lsn)
        return;
    c->history.saved_lsn = c->view.acknowledged.lsn;
    c->history.saved_at = clock_now(c->clock);
    cluster_journal_now(c);
}

static void save_minimum(struct cluster *c)
{
    char text[MINIMUM_LSN_TEXT_MAX];
    const struct minimum_lsn *known = &c->view.minimum, *saved = &c->history.saved_minimum;
    if (known->lsn == saved->lsn && known->incarnation == saved->incarnation)
        return;
    c->history.minimum_saved_at = clock_now(c->clock);
    minimum_lsn_encode(known, text);
    if (cluster_write_note(c, "minimum", slice_of(text)))
        c->history.saved_minimum = *known;
}

void cluster_history_load(struct cluster *c)
{
    char text[MINIMUM_LSN_TEXT_MAX];
    cluster_read_note(c, "minimum", text, sizeof(text));
    c->view.minimum = c->history.saved_minimum = minimum_lsn_decode(text);
    char reused[REUSED_LSNS_TEXT_MAX];
    cluster_read_note(c, "reused", reused, sizeof(reused));
    c->view.reused = reused_lsns_decode(reused);
}

static void save_reused(struct cluster *c)
{
    char text[REUSED_LSNS_TEXT_MAX];
    struct reused_lsns all = c->view.reused;
    if (c->history.unrecorded.timeline)
        (void)reused_lsns_add(&all, c->history.unrecorded);
    reused_lsns_encode(&all, text);
    cluster_write_note(c, "reused", slice_of(text));
}

void cluster_history_reuse(struct cluster *c, struct reused_lsns more)
{
    if (more.timeline && more.timeline == c->memory.timeline &&
        reused_lsns_add(&c->view.reused, more))
        save_reused(c);
    if (c->coord && c->memory.timeline && c->view.reused.timeline == c->memory.timeline)
        (void)reused_lsns_add(&c->coord->reused, c->view.reused);
}

void cluster_history_save(struct cluster *c)
{
    save_position(c);
    save_minimum(c);
}

static void watch_minimum(struct cluster *c, usec_t now)
{
    const struct minimum_lsn *known = &c->view.minimum, *saved = &c->history.saved_minimum;
    minimum_lsn_update(&c->view, &c->memory, c->coord ? &c->coord->minimum : NULL);
    if (c->coord && minimum_lsn_of(known, &c->memory))
        c->coord->minimum = *known;
    /* The last position before an outage is the one that counts. No failover waits for its fsync. */
    const bool is_last = c->topo.writer < 0 && now - c->publishing.no_primary_since >= USEC_PER_SEC;
    /* No replica could tell a later process of an exposed commit. */
    const bool is_exposed = c->view.exposed.lacked > saved->lsn;
    const bool failed = c->journal.note_failed;
    const bool due =
        now - c->history.minimum_saved_at >= (is_exposed ? USEC_PER_SEC : SAVE_INTERVAL) &&
        (is_last || is_exposed || failed || known->lsn >= saved->lsn + SAVE_MINIMUM_BYTES);
    const bool is_new = known->incarnation != saved->incarnation && !failed;
    if ((due || is_new) && !failover_running(&c->failover))
        save_minimum(c);
}

/* The operator may end the maintenance before a probe has shown the restored primary, w. */
static void watch_work(struct cluster *c, int w, usec_t now)
{
    if ((c->maintenance & MAINTENANCE_ON) || c->planned.state == PLANNED_PAUSED ||
        c->planned.state == PLANNED_LEFT)
        c->history.work_at = now;
    else if (w >= 0 && c->view.nodes[w].obs.sent_at > c->history.work_at &&
             c->view.nodes[w].obs.role == ROLE_PRIMARY &&
             c->view.nodes[w].timeline == c->memory.timeline &&
             c->view.acknowledged.state == ACKNOWLEDGED_CONFIRMED)
        c->history.work_at = 0;
}

/* In failsafe mode a restarted primary serves although no leader compares the replicas with it, and it may be a snapshot. */
static void watch_unjudged_restart(struct cluster *c, int primary, usec_t now)
{
    const struct observation *o = &c->view.nodes[primary].obs;
    if (c->memory.quorum.n || o->role != ROLE_PRIMARY ||
        o->postmaster_start == c->stored.writer_start ||
        o->postmaster_start == c->history.unjudged_start ||
        failsafe_state_of(c->coord, now) != FAILSAFE_ACTIVE)
        return;
    c->history.unjudged_start = o->postmaster_start;
    cluster_history_reuse(c, reused_lsns_of(o->timeline, o->flush_lsn, o->flush_lsn));
}

/* A member serves a restarted primary before the record has that restart. The next process may never see that primary, so it finds the
 * positions as reused until the record has it. */
static void watch_unrecorded_restart(struct cluster *c, int primary)
{
    const struct observation *o = &c->view.nodes[primary].obs;
    struct cluster_history *h = &c->history;
    const bool recorded = o->postmaster_start == c->stored.writer_start ||
                          o->postmaster_start == c->stored.judged_start;
    if (h->unrecorded.timeline && (recorded || h->unrecorded.timeline != c->memory.timeline)) {
        h->unrecorded = (struct reused_lsns){0};
        save_reused(c);
    }
    if (recorded || c->memory.quorum.n || o->role != ROLE_PRIMARY ||
        o->timeline != c->memory.timeline || o->postmaster_start == h->unrecorded_start)
        return;
    h->unrecorded_start = o->postmaster_start;
    if (reused_lsns_add(&h->unrecorded, reused_lsns_of(o->timeline, o->flush_lsn, o->flush_lsn)))
        save_reused(c);
}

void cluster_history_watch(struct cluster *c)
{
    struct acknowledged *a = &c->view.acknowledged;
    const struct decide_memory *m = &c->memory;
    const usec_t now = clock_now(c->clock);
    const int primary = view_find(&c->view, m->writer);
    history_mark_nodes(&c->view, m);
    if (a->system_identifier != m->system_identifier || a->timeline != m->timeline ||
        strcmp(c->history.primary, m->writer) != 0)
        start_anew(c, journaled_incarnation(c));
    if (primary >= 0 && is_overruled(c, primary, now))
        cluster_history_forget(c);
    watch_minimum(c, now);
    if (c->coord)
        cluster_history_reuse(c, c->coord->reused);
    for (int i = 0; c->coord && i < c->coord->n_members; i++)
        cluster_history_reuse(c, c->coord->members[i].reused);
    if (c->coord && primary >= 0) {
        watch_unjudged_restart(c, primary, now);
        watch_unrecorded_restart(c, primary);
    }
    const lsn_t reported = c->coord ? coord_reported_lsn(c->coord, m) : 0;
    const lsn_t minimum = minimum_lsn_of(&c->view.minimum, m);
    /* The mark of a refused primary carries the finding. */
    if (primary >= 0 && !view_may(&c->view.nodes[primary], MARK_TESTIFY))
        *a = (struct acknowledged){0};
    else if (primary >= 0)
        acknowledged_watch(a, &c->view, primary, MAX(reported, minimum), now);
    if (a->state == ACKNOWLEDGED_CHECKING && a->compared_at == now)
        node_probe(c->nodes[primary], c->policy.health.check_timeout);
    if (a->lsn >= c->history.saved_lsn + SAVE_BYTES && now - c->history.saved_at >= SAVE_INTERVAL &&
        !failover_running(&c->failover))
        save_position(c);
    watch_work(c, primary, now);
}

void cluster_history_forget(struct cluster *c)
{
    const int primary = view_find(&c->view, c->memory.writer);
    c->topo.n_terms = 0;
    memset(&c->fork, 0, sizeof(c->fork));
    c->view.history_of = -1;
    memset(&c->view.lineage, 0, sizeof(c->view.lineage));
    c->repairs.slotless = 0;
    c->view.minimum = (struct minimum_lsn){0};
    exposed_follow(&c->view.exposed, "", 0);
    if (c->coord)
        c->coord->minimum = c->view.minimum;
    start_anew(c, primary < 0 ? 0 : c->view.nodes[primary].obs.postmaster_start);
    /* The leader's position may be newer than this member's last probe. */
    c->view.acknowledged.lsn = 0;
    history_mark_nodes(&c->view, &c->memory);
}

static void log_loss(const struct cluster *c, int primary, lsn_t from, lsn_t to)
{
    char from_text[24], to_text[24], bytes[24];
    if (to <= from) {
        log_event(LOG_NOTICE, "history.loss",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, primary)},
                         {"lsn_from", lsn_text(from, from_text)},
                         {"lsn_to", lsn_text(from, to_text)}, {"bytes", "unknown"}),
                  5,
                  "%s has everything that was seen of the old primary; what that wrote in its "
                  "last moments is not known",
                  cluster_node_name(c, primary));
        return;
    }
    snprintf(bytes, sizeof(bytes), "%llu", (unsigned long long)(to - from));
    log_event(
        LOG_WARNING, "history.loss",
        LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, primary)},
               {"lsn_from", lsn_text(from, from_text)}, {"lsn_to", lsn_text(to, to_text)},
               {"bytes", bytes}),
        5,
        "%s is the primary without %s bytes of WAL that were written before: writes in it are lost",
        cluster_node_name(c, primary), bytes);
}

static void log_unknown_loss(const struct cluster *c, int primary, lsn_t to, const char *why)
{
    char to_text[24];
    log_event(LOG_WARNING, "history.loss",
              LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, primary)},
                     {"lsn_from", "0/0"}, {"lsn_to", lsn_text(to, to_text)}, {"bytes", "unknown"}),
              5, "%s is the primary, and may lack any earlier write: %s",
              cluster_node_name(c, primary), why);
}

static void log_mark(const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    const bool serves = view_may(n, MARK_SERVE);
    log_event(
        serves ? LOG_INFO : LOG_WARNING, "history.marked",
        LOG_KV({"cluster", c->conf.name}, {"node", n->name}, {"history", history_name(n->history)}),
        3, "%s %s", n->name, history_text(n->history));
}

static void show_marks(struct cluster *c)
{
    const uint64_t changed = history_mark_nodes(&c->view, &c->memory);
    for (int i = 0; i < c->view.n_nodes; i++) {
        if (!(changed & BIT(i)))
            continue;
        const enum mark_end end = view_mark(&c->view.nodes[i])->end;
        /* After every restart of the primary, the replicas' WAL must be compared with the
         * primary's. The next probe usually settles that, so the node is probed at once and nothing
         * is logged. */
        if (end == MARK_END_COMPARISON)
            node_probe(c->nodes[i], c->policy.health.check_timeout);
        else if (end != MARK_END_NONE)
            log_mark(c, i);
    }
}

/* Returns true if another node has been proposed to etcd as the primary. Other tanist processes may
 * use that node before etcd's answer arrives here, so it is too late to refuse the node. */
static bool successor_is_proposed(const struct cluster *c)
{
    const struct coord *k = c->coord;
    return k && k->has_pending && k->pending.primary[0] &&
           strcmp(k->pending.primary, c->memory.writer) != 0;
}

void cluster_history_judge(struct cluster *c, const struct decide_policy *policy)
{
    struct err e = {0};
    if (cluster_authority(c) != AUTHORITY_HELD || successor_is_proposed(c))
        return;
    const lsn_t kept = history_set_back_to(&c->view, &c->memory);
    const lsn_t acknowledged = history_acknowledged(&c->view, &c->memory);
    const enum history_finding finding = history_judge(&c->memory, &c->view, policy);
    if (finding == HISTORY_UNCHANGED)
        return;
    if (finding == HISTORY_SET_BACK_ACCEPTED) {
        log_loss(c, view_find(&c->view, c->memory.writer), kept, acknowledged);
        cluster_history_reuse(c, reused_lsns_of(c->memory.timeline, kept, acknowledged));
        cluster_history_forget(c);
        /* In quorum mode the incarnation is admitted when its replicas have caught up. */
        if (!c->memory.quorum.n)
            c->memory.writer_start = c->view.acknowledged.incarnation;
    }
    show_marks(c);
    (void)cluster_journal(c, &c->memory, &e);
}

void cluster_history_detach(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    if (c->policy.decide.mode == FAILOVER_FOLLOW || c->view.tilt)
        return;
    const uint64_t replicas = history_endangered(&c->view, &c->memory) & ~c->repairs.busy;
    for (int i = 0; i < c->view.n_nodes; i++) {
        if (!(replicas & BIT(i)) || now < c->history.detach_at[i])
            continue;
        c->history.detach_at[i] = now + DETACH_TIMEOUT;
        log_event(LOG_WARNING, "history.detached",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, i)}), 2,
                  "%s is detached from %s, whose WAL would overwrite its own",
                  cluster_node_name(c, i), c->memory.writer);
        if (cluster_action(c, FX_STOP_RECEIVER, i, -1, DETACH_TIMEOUT, true) == 0)
            c->repairs.busy |= BIT(i);
    }
}

void cluster_history_announce(struct cluster *c, const struct decide_policy *policy, int primary)
{
    struct decide_memory *m = &c->memory;
    if (primary < 0)
        return;
    const struct view_node *n = &c->view.nodes[primary];
    if (strcmp(n->name, m->writer) == 0 && n->timeline == m->timeline) {
        /* A successor that a hold has kept from the record will lack what the primary takes now. */
        if (c->history.announced_start != n->obs.postmaster_start)
            c->history.announced_start = 0;
        /* The journal pairs the position with this incarnation (add_position in cluster_publish.c).
         * A new leader may have published the incarnation before the shared record had it.
         * After a clock jump it stays unrecorded until history_judge() has seen the restart. */
        if (c->view.acknowledged.state == ACKNOWLEDGED_CONFIRMED && primary == c->topo.writer &&
            !c->view.tilt && m->writer_start != n->obs.postmaster_start) {
            m->writer_start = n->obs.postmaster_start;
            decide_set_lsn(m, c->view.acknowledged.lsn);
        }
        return;
    }
    /* The same announcement is repeated until it is recorded. */
    if (c->history.announced_start == n->obs.postmaster_start &&
        c->history.announced_timeline == n->timeline) {
        /* A new leadership takes the old record again, and then no snapshot changes that would bring the timeline into it. */
        if (primary == c->topo.writer && strcmp(n->name, m->writer) == 0)
            decide_remember(m, &c->topo);
        history_admit(m, n->name);
        show_marks(c);
        return;
    }
    c->history.announced_start = n->obs.postmaster_start;
    c->history.announced_timeline = n->timeline;
    if (m->writer[0] && n->timeline != m->timeline && policy->mode != FAILOVER_FOLLOW) {
        const lsn_t from = history_shared(&c->view, primary, m->timeline);
        const lsn_t to = history_acknowledged(&c->view, m);
        if (history_is_known(&c->view, primary, m->timeline))
            log_loss(c, primary, from, to);
        else
            log_unknown_loss(c, primary, to, "its history file cannot be read");
        /* A switchover loses no commit, and neither does a promotion that the quorum has proven. */
        const bool proven =
            m->kind == FAILOVER_SWITCHOVER || (m->quorum.n && strcmp(n->name, m->target) == 0);
        /* In quorum mode, the WAL that the node lacks may never have been acknowledged. */
        if (!proven && !policy->deliberate)
            cluster_loss_record(c, from, from && from < to && !m->quorum.n ? to : from);
        history_refuse_newer(m, &c->view, primary);
    } else if (m->writer[0] && policy->mode != FAILOVER_FOLLOW) {
        const int former = view_find(&c->view, m->writer);
        if (former >= 0 && n->obs.postmaster_start != m->writer_start &&
            !alias_of(&c->view, former, primary))
            log_unknown_loss(c, primary, history_acknowledged(&c->view, m),
                             "its timeline has the number of the former primary's");
        history_refuse_twins(m, &c->view, primary);
    }
    /* The members of a restored primary's quorum have another history. */
    if (strcmp(n->name, m->writer) == 0 && !history_suffices(&c->view, m, policy, primary))
        m->quorum.n = 0;
    if (strcmp(n->name, m->target) == 0 || (policy->deliberate && m->writer[0]))
        history_admit(m, n->name);
    else
        history_protect(m, &c->view, policy, primary);
    show_marks(c);
}
