#include "cluster_publish.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster_etcd.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/statefile.h"
#include "replication/base/str.h"
#include "replication/core/coordination/assigned.h"
#include "replication/core/decide/roll.h"
#include "replication/monitor/name_watch.h"

enum { VERSIONS_RESERVED = 1000000 };

/* ---- journal ---- */

static void reserve_versions(struct cluster *c)
{
    c->journal.version_reserved = c->topo.version + VERSIONS_RESERVED;
}

/* The shared record changes only with decisions, but this daemon's journal has the newest position. Without etcd, the next start
 * takes it for a position of the incarnation `writer_start`. */
static void add_position(const struct cluster *c, struct decide_memory *m)
{
    const struct acknowledged *a = &c->view.acknowledged;
    if (a->system_identifier != m->system_identifier || a->timeline != m->timeline ||
        a->state != ACKNOWLEDGED_CONFIRMED || a->lsn <= m->writer_lsn)
        return;
    if (a->incarnation == m->writer_start)
        decide_set_lsn(m, a->lsn);
    else if (c->coord)
        decide_raise_lsn(m, a->lsn);
}

static int write_journal(struct cluster *c, const struct decide_memory *m, struct err *e)
{
    if (!c->journal.dir[0] || c->retired)
        return 0;
    struct journal_record *r = calloc(1, sizeof(*r));
    if (!r)
        return err_set(e, ERR_NOMEM, "out of memory");
    cluster_fill_record(c, m, r);
    add_position(c, &r->memory);
    r->location = c->member_status.location;
    if (c->coord)
        r->mark = c->member_status.journaled = c->coord->newest;
    c->journal.followers = view_on_timeline(&c->view, m->timeline);
    const int rc = journal_store(c->journal.dir, r, e);
    free(r);
    /* A full disk must not stop a failover: go on, but say so. A restart now would find older epochs, which the workers of
     * a new process accept. */
    if (rc != 0 && !c->journal.broken)
        log_event(LOG_ERROR, "journal.failed", LOG_KV({"cluster", c->conf.name}), 1,
                  "the journal cannot be written, going on without it: %s", e->text);
    else if (rc == 0 && c->journal.broken)
        log_event(LOG_NOTICE, "journal.works", LOG_KV({"cluster", c->conf.name}), 1,
                  "the journal is written again");
    if (!c->journal.broken)
        c->journal.broken_since = clock_wall();
    c->journal.broken = rc != 0;
    c->journal.error = *e;
    c->journal.tried_at = clock_now(c->clock);
    return rc;
}

static int journal_locally(struct cluster *c, const struct decide_memory *m, struct err *e)
{
    const int rc = write_journal(c, m, e);
    if (rc == 0 && !c->coord)
        c->stored = *m;
    return rc;
}

int cluster_journal(struct cluster *c, const struct decide_memory *m, struct err *e)
{
    const int rc = journal_locally(c, m, e);
    if (cluster_authority(c) == AUTHORITY_HELD)
        (void)cluster_recorded(c, m);
    return rc;
}

void cluster_journal_now(struct cluster *c)
{
    struct err e = {0};
    (void)journal_locally(c, &c->memory, &e);
}

void cluster_journal_retry(struct cluster *c)
{
    if (c->journal.broken && clock_now(c->clock) - c->journal.tried_at >= USEC_PER_SEC)
        cluster_journal_now(c);
}

void cluster_take_drained(struct cluster *c, const struct journal_record *r)
{
    for (int i = 0; i < c->view.n_nodes; i++) {
        struct view_node *n = &c->view.nodes[i];
        char for_roll[TOPO_NAME_MAX];
        roll_drain_name(n->name, for_roll);
        n->drained = n->rolling = false;
        for (int k = 0; k < r->n_drained; k++) {
            n->rolling |= strcmp(r->drained[k], for_roll) == 0;
            n->drained |= n->rolling || strcmp(r->drained[k], n->name) == 0;
        }
    }
    for (int i = 0; i < r->n_drained; i++) {
        for (int k = 0; view_find(&c->view, r->drained[i]) < 0 && k < c->n_names; k++)
            name_watch_drained(c->names[k], r->drained[i]);
    }
}

void cluster_take_record(struct cluster *c, const struct journal_record *r)
{
    char epoch[24];
    c->memory = c->stored = r->memory;
    c->member_status.journaled = r->mark;
    c->member_status.location = r->location;
    c->journal.version_reserved = r->version_reserved;
    c->maintenance = r->maintenance;
    planned_recall(&c->planned, (enum planned_state)r->planned, clock_now(c->clock));
    if (c->planned.state == PLANNED_LEFT)
        log_event(
            LOG_WARNING, "cluster.paused", LOG_KV({"cluster", c->conf.name}), 1,
            "everything was paused when tanist ended: no failover by itself until the primary "
            "answers or RESUME");
    c->interrupted = r->memory.kind != 0;
    cluster_take_drained(c, r);
    for (int i = 0; i < r->n_followers; i++) {
        const int n = view_find(&c->view, r->followers[i].name);
        if (n >= 0)
            view_recall(&c->view, n, r->memory.system_identifier, r->memory.timeline,
                        r->followers[i].lsn);
    }
    snprintf(epoch, sizeof(epoch), "%llu", (unsigned long long)r->memory.epoch);
    log_event(LOG_INFO, "journal.read",
              LOG_KV({"cluster", c->conf.name}, {"epoch", epoch}, {"writer", r->memory.writer}), 3,
              "state of an earlier run was read");
}

/* A journal that is damaged or may not be read ends the start: to forget which node was the writer could let an old primary serve. */
int cluster_read_journal(struct cluster *c, struct journal_record *r, struct err *e)
{
    if (!c->journal.dir[0]) {
        log_event(LOG_WARNING, "journal.off", LOG_KV({"cluster", c->conf.name}), 1,
                  "state_dir is not set: nothing is remembered over a restart, an old primary "
                  "could be taken for the "
                  "present one");
        return 0;
    }
    int rc = statefile_lock(c->journal.dir, c->conf.name, &c->journal.lock, e);
    if (rc != 0)
        return rc;
    rc = journal_load(c->journal.dir, c->conf.name, r, e);
    if (rc == ERR_IO)
        return err_wrap(e, "the journal, which names the primary, cannot be read");
    return rc == ERR_NOTFOUND ? 0 : rc;
}

/* ---- publish ---- */

/* Numbers that a snapshot carries besides its rules. */
static bool same_numbers(const struct topology *a, const struct topology *b)
{
    const struct topo_sample *s = &a->sample, *t = &b->sample;
    if (s->sent_at != t->sent_at || s->flush_lsn != t->flush_lsn ||
        s->insert_lsn != t->insert_lsn || s->visible_at != t->visible_at ||
        s->visible_lsn != t->visible_lsn || s->flush_covers != t->flush_covers ||
        a->lineage_known != b->lineage_known || a->commit_hash != b->commit_hash ||
        a->switchover_since != b->switchover_since || a->held_until != b->held_until ||
        a->tls != b->tls || a->covers_acknowledged != b->covers_acknowledged ||
        a->n_databases != b->n_databases ||
        memcmp(a->databases, b->databases, a->n_databases * sizeof(a->databases[0])) != 0)
        return false;
    for (int i = 0; i < a->n_nodes; i++) {
        const struct topo_node *x = &a->nodes[i], *y = &b->nodes[i];
        if (x->lag_known != y->lag_known || x->lag != y->lag || x->lag_bytes != y->lag_bytes ||
            x->replay_lsn != y->replay_lsn || x->replay_at != y->replay_at ||
            x->incarnation != y->incarnation || x->timeline != y->timeline ||
            x->unreadable != y->unreadable || x->connections_max != y->connections_max ||
            x->well != y->well || x->stopped != y->stopped || x->covers_at != y->covers_at ||
            x->settings_version != y->settings_version || x->shutdown != y->shutdown ||
            x->no_logins != y->no_logins || x->other_collations != y->other_collations ||
            x->sorts_otherwise != y->sorts_otherwise || x->senders_version != y->senders_version ||
            !keepalive_equal(&x->keepalive, &y->keepalive))
            return false;
    }
    return true;
}

static void log_epoch(const struct cluster *c, const struct topology *t)
{
    char epoch[24], timeline[16];
    snprintf(epoch, sizeof(epoch), "%llu", (unsigned long long)t->epoch);
    snprintf(timeline, sizeof(timeline), "%u", t->timeline);
    const char *writer = t->writer >= 0 ? t->nodes[t->writer].name : "none";
    log_event(LOG_INFO, "epoch.published",
              LOG_KV({"cluster", c->conf.name}, {"epoch", epoch}, {"writer", writer},
                     {"timeline", timeline}, {"holding", t->holding ? "yes" : "no"}),
              5, "topology with epoch %s, primary %s", epoch, writer);
}

/* With etcd, the primary that is published is the one that the shared state names. */
static void follow_shared_state(const struct cluster *c, struct decide_publish *what)
{
    if (!c->coord)
        return;
    const struct assigned a = {
        .state = &c->coord->state,
        .view = &c->view,
        .memory = &c->memory,
        .last = &c->topo,
        .drained = publish_all_drained(c->publish, c->index, c->topo.epoch),
        .decides = cluster_authority(c) == AUTHORITY_HELD,
        .wanted = c->member_status.wanted,
        .epoch_min = c->member_status.epoch_min,
    };
    assigned_publish(&a, what);
}

/* After the primary's node has moved to another server, no primary is published until every worker
 * has left the old server. */
static void hold_if_moved(struct cluster *c, struct decide_publish *what)
{
    const struct topo_node *published = c->topo.writer >= 0 ? &c->topo.nodes[c->topo.writer] : NULL;
    const int i = published ? view_find(&c->view, published->name) : -1;
    if (i >= 0 && c->view.nodes[i].server != published->server)
        c->publishing.primary_moved = true;
    else if (c->publishing.primary_moved &&
             publish_all_drained(c->publish, c->index, c->topo.epoch))
        c->publishing.primary_moved = false;
    if (c->publishing.primary_moved && what->writer >= 0) {
        what->writer = TOPO_NO_WRITER;
        what->holding = true;
    }
}

/* A member may go on holding for a moment after the leader's run has ended. */
static usec_t switchover_since(const struct cluster *c, const struct topology *t, usec_t now)
{
    if (!t->holding || c->memory.kind == FAILOVER_UNPLANNED)
        return 0;
    const usec_t before = c->topo.switchover_since;
    return !before && c->memory.kind == FAILOVER_SWITCHOVER ? now : before;
}

/* etcd and the journal name a node, not its data. `decided` is the caller's own choice. */
static void hold_if_unproven(const struct cluster *c, int decided, struct decide_publish *what)
{
    if (what->writer < 0)
        return;
    const int was = topology_find(&c->topo, cluster_node_name(c, what->writer));
    const struct proof_request r = {.verb = PROOF_SERVE,
                                    .node = what->writer,
                                    .published = was >= 0 && was == c->topo.writer,
                                    .decided = what->writer == decided,
                                    .by_failover = what->epoch_min != 0};
    if (cluster_proof(c, &r) != PROOF_OK || cluster_awaited_sites(c)) {
        what->writer = TOPO_NO_WRITER;
        what->holding = true;
    }
}

/* A failover may keep a primary that has restarted, and records the new start time only when it has ended. Without etcd, the next process
 * would take a position of the new postmaster for one of the old, and so the primary for a snapshot. */
static void remember(struct cluster *c, const struct topology *t)
{
    struct decide_memory *m = &c->memory;
    const uint32_t timeline = m->timeline;
    const lsn_t lsn = m->writer_lsn;
    decide_remember(m, t);
    if (!c->coord && t->writer >= 0 && failover_running(&c->failover) && m->timeline == timeline &&
        m->writer_start && m->writer_start != c->view.nodes[t->writer].obs.postmaster_start)
        decide_set_lsn(m, lsn);
}

/* Members learn of the leader's failover from its record. A follower without etcd has no such record. */
static bool may_be_replacing(const struct cluster *c)
{
    return failover_running(&c->failover) || c->memory.kind != 0 ||
           c->maintenance & MAINTENANCE_HOLD || cluster_election_follows(&c->election);
}

void cluster_publish(struct cluster *c, int writer, bool holding, uint64_t epoch_min)
{
    struct err e = {0};
    struct topology *t = &c->publishing.scratch;
    struct decide_publish what = {.writer = writer,
                                  .holding = holding,
                                  .replacing = may_be_replacing(c),
                                  .epoch_min = epoch_min,
                                  .now = clock_now(c->clock),
                                  .began = c->ticks.began};
    follow_shared_state(c, &what);
    hold_if_unproven(c, writer, &what);
    hold_if_moved(c, &what);
    cluster_collations_update(c, what.writer);
    const bool moved = decide_topology(&c->view, &c->memory, &c->topo, &what, t);
    collation_survey_publish(&c->checks.collations.survey, t);
    const struct term_known known = {.fork = &c->fork, .view = &c->view, .now = what.now};
    term_follow(&c->topo, &known, t);
    t->switchover_since = switchover_since(c, t, what.now);
    t->held_until =
        c->maintenance & MAINTENANCE_HOLD ? USEC_NEVER : MIN(c->topo.held_until, what.now);
    received_follow(&c->publishing.received, &c->view, &c->memory, t, what.now);
    if (!moved && same_numbers(t, &c->topo))
        return;
    BUG_ON(topology_check(t, &e) != 0);
    if (t->version >= c->journal.version_reserved) {
        reserve_versions(c);
        if (!moved)
            cluster_journal_now(c);
    }
    if (moved) {
        remember(c, t);
        /* The old primary stays published until the hold, and that does not end the run. */
        if (failover_state_of(&c->failover) == FAILOVER_HOLDING) {
            c->memory.step = c->failover.memory.step;
            c->memory.kind = c->failover.memory.kind;
        }
        /* The primary's postmaster start time is not updated during a failover. The failover's next
         * journal entry would restore the old value, and so invalidate the minimum LSN for a
         * promotion, which is valid for one start time only. */
        if (t->writer >= 0 && !failover_running(&c->failover))
            c->memory.writer_start = c->view.nodes[t->writer].obs.postmaster_start;
        cluster_journal_now(c);
    }
    /* A replica without a receiver may not know its timeline (view_recall). */
    if (view_on_timeline(&c->view, c->memory.timeline) & ~c->journal.followers)
        cluster_journal_now(c);
    const int was = c->topo.writer;
    topology_copy(&c->topo, t);
    if (was >= 0 && t->writer < 0)
        c->publishing.no_primary_since = what.now;
    publish_topology(c->publish, c->index, &c->topo);
    if (moved)
        log_epoch(c, &c->topo);
    if (c->topo.writer >= 0 && c->topo.writer != was)
        cluster_mark_dirty(c); /* lags are measured against the new writer */
}

static void journal_primary(struct cluster *c, const struct view_node *n)
{
    struct err e = {0};
    struct decide_memory m = c->memory;
    decide_remember_primary(&m, n->name, n->timeline, n->obs.flush_lsn);
    m.writer_start = n->obs.postmaster_start;
    (void)journal_locally(c, &m, &e);
}

void cluster_assign(struct cluster *c, int writer, bool holding, uint64_t epoch_min)
{
    struct coord *k = c->coord;
    const struct proof_request r = {.verb = PROOF_SERVE, .node = writer, .decided = true};
    const bool unrecorded = writer >= 0 && cluster_proof(c, &r) == PROOF_UNRECORDED;
    if (unrecorded && !k)
        journal_primary(c, &c->view.nodes[writer]);
    /* The shared state changes its timeline only together with its primary, so a restored one comes by way of none. */
    if (unrecorded && k && strcmp(cluster_node_name(c, writer), k->state.primary) == 0) {
        writer = TOPO_NO_WRITER;
        holding = true;
    }
    const struct view_node *w = writer < 0 ? NULL : &c->view.nodes[writer];
    const char *name = w ? w->name : "";
    /* Whoever chose it looked some moments ago: only a primary is announced. */
    const bool fits = !w || (w->seen && w->obs.role == ROLE_PRIMARY);
    if (k && fits) {
        c->member_status.epoch_min = epoch_min;
        str_copy(c->member_status.wanted, sizeof(c->member_status.wanted), name);
        cluster_propose_primary(c, writer, holding);
    }
    cluster_publish(c, writer, holding, epoch_min);
}
