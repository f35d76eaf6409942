/* The leader's pass over all nodes, which sets and ends the marks of history.h. */
#include "history.h"

#include <string.h>
#include <sys/param.h>

#include "alias.h"
#include "decide_private.h"
#include "history_private.h"
#include "replication/base/str.h"
#include "replication/core/observe/manager_signs.h"
#include "replication/core/observe/replica_timeline.h"

/* What the rules look at. */
struct trial {
    struct decide_memory *m;
    const struct view *v;
    const struct decide_policy *p;
    int announced;
    /* The announced node was last seen as the primary of its timeline, and is not refused. */
    bool rightful;
    /* Nothing speaks against the announced node: it is rightful, or this process has never seen it. */
    bool unchallenged;
    bool all_asked;
};

/* Returns true if a primary of `timeline` was replaced before the restart for which `due` is the mark. */
static bool was_replaced_before(const struct trial *t, uint32_t timeline,
                                const struct history_mark *due)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    lsn_t fork = 0;
    return timeline < due->timeline ||
           (t->rightful && timeline < a->timeline &&
            timeline_fork_point(&a->obs.lineage, timeline, &fork) && fork < due->lsn);
}

/* Returns true if replica i has begun a new stream since the primary last answered, and has got less than the primary had then. Its
 * sender may have been a snapshot, whose WAL now stands in the place of acknowledged commits. */
static bool follows_unseen_start(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    return a->health.verdict == HEALTH_DOWN && a->ran_unseen_at >= n->resumed_at &&
           n->resumed_at > MAX(a->health.last_ok, a->primary_since) &&
           view_position(t->v, i) < a->obs.flush_lsn;
}

/* Returns true if node i is known to have none of the WAL that a primary lost when it started again at due->lsn. */
static bool is_compared(const struct trial *t, int i, const struct history_mark *due)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    /* A probe counts only if it was sent after the primary's start and after its promotion. The
     * start alone is not enough, because a promoted replica keeps its old postmaster. */
    if (!n->seen || n->obs.sent_at < MAX(a->incarnation_since, a->primary_since))
        return n->disk_timeline && n->disk_read_at >= a->incarnation_since &&
               was_replaced_before(t, n->disk_timeline, due);
    if (n->obs.system_identifier != t->m->system_identifier || alias_of(t->v, i, t->announced))
        return true;
    if (n->obs.role == ROLE_PRIMARY)
        return was_replaced_before(t, n->timeline, due);
    if (n->obs.role != ROLE_REPLICA || n->obs.unread_wal)
        return false;
    if (history_is_waived(t->v, i, t->rightful ? t->announced : -1, due))
        return true;
    /* WAL that it has received and does not replay may be that of an earlier snapshot. */
    if (n->obs.replay_lsn <= due->lsn && n->obs.receive_lsn <= n->obs.replay_lsn)
        return true;
    const int source = view_upstream(t->v, i);
    if (!t->rightful || follows_unseen_start(t, i) ||
        (source >= 0 && history_mark_of(t->m, t->v->nodes[source].name)))
        return false;
    return n->timeline == a->timeline && (history_has_extended_since(n, a->incarnation_since) ||
                                          history_replays_from(t->v, i, t->announced, UINT64_MAX));
}

/* Returns true if node i, which was promoted outside of tanist, may have forked after the restart for which `due` is the mark.
 * An unknown fork point counts as later. The restart may lie on an earlier timeline than the announced one. */
static bool may_fork_after(const struct trial *t, int i, const struct history_mark *promoted,
                           const struct history_mark *due)
{
    const struct view_node *n = &t->v->nodes[i];
    if (promoted->lsn)
        return promoted->lsn > due->lsn;
    return n->obs.role == ROLE_PRIMARY && n->timeline > due->timeline &&
           (!history_is_known(t->v, i, due->timeline) ||
            history_shared(t->v, i, due->timeline) > due->lsn);
}

/* The mark of a promotion outlasts a new copy, which may have received WAL that the primary has lost since. */
static bool may_have_copied(const struct trial *t, int i, const struct history_mark *due)
{
    const struct view_node *n = &t->v->nodes[i];
    return n->obs.role == ROLE_REPLICA && n->timeline == due->timeline &&
           (n->obs.unread_wal || view_position(t->v, i) > due->lsn) && !is_compared(t, i, due);
}

/* Marks each node that may have other WAL of `timeline` after `start` than the announced primary has. A node that was last seen on an
 * earlier timeline may have been rewound or repointed since. */
static bool mark_uncompared(const struct trial *t, uint32_t timeline, lsn_t start)
{
    bool marked = false;
    for (int i = 0; i < t->v->n_nodes && t->p->mode != FAILOVER_FOLLOW; i++) {
        const struct view_node *n = &t->v->nodes[i];
        const struct history_mark *old = history_mark_of(t->m, n->name);
        if (i == t->announced || n->found)
            continue;
        const struct history_mark due = {
            .history = HISTORY_UNCOMPARED, .lsn = start, .timeline = timeline};
        const bool promoted = old && old->history == HISTORY_PROMOTED;
        if (promoted && may_fork_after(t, i, old, &due))
            history_set_mark(t->m, n->name, HISTORY_DIVERGED, old->lsn);
        /* The mark keeps its timeline, because the node may yet show that it is a replica there. */
        else if (promoted && may_have_copied(t, i, &due))
            t->m->marks[old - t->m->marks].history = HISTORY_DIVERGED;
        else if ((old ? old->history != HISTORY_UNCOMPARED : is_compared(t, i, &due)) ||
                 !history_keep_earlier_mark(t->m, n->name, timeline, start))
            continue;
        marked = true;
    }
    return marked;
}

/* After a restart of the primary, marks the nodes whose WAL cannot be compared with its WAL yet.
 * The primary may have started from a disk snapshot, and only unreachable nodes may have the WAL
 * that would show it. Each restart is handled once (judged_start), even if writes resume much
 * later, so that a replica which was compared meanwhile is not marked again. */
static bool judge_restart(const struct trial *t)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    if (!t->rightful || !t->m->writer_start || t->m->writer_start == a->obs.postmaster_start ||
        t->m->judged_start == a->obs.postmaster_start)
        return false;
    t->m->judged_start = a->obs.postmaster_start;
    lsn_t start = acknowledged_before_start(&a->obs);
    /* The primary tells only its last start. The snapshot may have come back at an earlier one, which no leader has judged.
     * A daemon that is alone has journaled each start that it served. */
    const bool missed =
        a->previous_start ? a->previous_start != t->m->writer_start : t->p->coordinated;
    const lsn_t admitted = decide_admitted_lsn(t->m);
    if (!start || (missed && admitted < start))
        start = admitted;
    return mark_uncompared(t, t->m->timeline, start);
}

/* Marks replica i, whose WAL after `from` may be of another history, unless it is compared. */
static bool doubt_replica(const struct trial *t, int i, lsn_t from)
{
    const struct view_node *n = &t->v->nodes[i];
    const struct history_mark due = {
        .history = HISTORY_UNCOMPARED, .lsn = from, .timeline = t->m->timeline};
    if (n->timeline != t->m->timeline || n->obs.role != ROLE_REPLICA || n->found ||
        t->p->mode == FAILOVER_FOLLOW || history_mark_of(t->m, n->name) || is_compared(t, i, &due))
        return false;
    history_put_mark(t->m, n->name, due);
    return true;
}

/* A replica's proof ends with its postmaster, and where two histories have used its position, nothing else is one. */
static bool judge_position(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    if (reused_lsns_contain(&t->v->reused, t->m->timeline, n->obs.replay_lsn))
        return doubt_replica(t, i, t->v->reused.from);
    return follows_unseen_start(t, i) && doubt_replica(t, i, n->resumed_from);
}

/* A replica was promoted before it was compared. Now it is the other nodes that may have what the primary lacks. */
static bool pass_mark_on(const struct trial *t)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    const struct history_mark *own = history_mark_of(t->m, a->name);
    if (!own || own->history != HISTORY_UNCOMPARED || !history_answers_as_primary(a, t->m))
        return false;
    const struct history_mark due = *own;
    const lsn_t fork = history_shared(t->v, t->announced, t->m->timeline - 1);
    history_set_mark(t->m, a->name, HISTORY_SHARED, 0);
    if (!fork || fork > due.lsn)
        (void)mark_uncompared(t, due.timeline, due.lsn);
    return true;
}

/* A site that was given up may have gone on unseen, and none of its commits is expendable. */
static bool is_verified(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    if (view_is_remote(t->v, t->announced, i))
        return n->obs.role == ROLE_REPLICA &&
               n->obs.sent_at > t->v->nodes[t->announced].primary_since &&
               n->timeline == t->m->timeline && history_is_expendable(t->v, i, t->announced, 0);
    const int target = view_find(t->v, t->m->target);
    return !view_is_remote(t->v, target, i) &&
           history_is_expendable(t->v, i, t->announced, t->p->failover_max_lag);
}

/* Node i has replayed WAL from the primary, or from a replica of it. A timeline number proves nothing, because another history may
 * have the same one. Neither does a replay position that grows, because the WAL may come from the node's own disk. */
static bool has_rejoined(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const int source = view_upstream(t->v, i);
    /* An earlier postmaster of the primary may have had another history. */
    const usec_t since = MAX(n->upstream_since, t->v->nodes[t->announced].incarnation_since);
    const bool extended = history_has_extended_since(n, since);
    return t->rightful && (source < 0 || !history_is_judged(t->m, t->v->nodes[source].name)) &&
           history_replays_from(t->v, i, t->announced, extended ? 0 : UINT64_MAX);
}

/* The node is a replica on the timeline that it was marked for leaving. So it was never promoted, or has got a new copy. Until a
 * replica has replayed its own WAL, it may show too old a timeline. Once another node's promotion has ended that timeline, only proof
 * counts, because a twin of that node would show the ended timeline too. */
static bool is_on_marked_timeline(const struct trial *t, int i, const struct history_mark *mark)
{
    const struct view_node *n = &t->v->nodes[i];
    return mark->timeline && n->timeline == mark->timeline && n->health.verdict == HEALTH_OK &&
           n->obs.role == ROLE_REPLICA && !n->obs.unread_wal &&
           (mark->timeline == t->m->timeline ||
            replica_timeline_precedes(t->v, i, mark->timeline + 1));
}

/* Such a node still needs its comparison if a restart has protected it. The mark does not say where that restart was. */
static bool judge_returned(const struct trial *t, int i)
{
    const char *name = t->v->nodes[i].name;
    const struct history_mark *mark = history_mark_of(t->m, name);
    if (!mark || mark->history != HISTORY_DIVERGED || !is_on_marked_timeline(t, i, mark))
        return false;
    history_mark_uncompared(t->m, name, mark->timeline, 0);
    return true;
}

static bool has_ended(const struct trial *t, const struct history_mark *mark)
{
    const int i = view_find(t->v, mark->node);
    if (i < 0)
        return !t->v->looking && t->m->n_marks > TOPO_NODES_MAX - t->v->n_nodes;
    const struct view_node *n = &t->v->nodes[i];
    const enum mark_end end = mark_row(mark->history)->end;
    if (end == MARK_END_REJOIN)
        return view_upstream(t->v, i) >= 0 && has_rejoined(t, i);
    if (i == t->announced)
        return end != MARK_END_COPY && history_answers_as_primary(n, t->m) &&
               n->timeline == t->m->timeline;
    if (end == MARK_END_COMPARISON)
        return is_compared(t, i, mark);
    if (end == MARK_END_VERIFICATION)
        return t->rightful && is_verified(t, i);
    /* Neither a lost target nor its substitute was promoted, so the node is a candidate again. */
    if (end == MARK_END_REWIND && !mark->lsn && mark->timeline == t->m->timeline &&
        is_on_marked_timeline(t, i, mark))
        return true;
    /* A snapshot that was admitted may lack the recorded position, and cannot get there while its quorum waits for this node. */
    return has_rejoined(t, i) && (n->obs.replay_lsn >= t->m->writer_lsn ||
                                  history_replays_from(t->v, i, t->announced, UINT64_MAX));
}

/* Patroni compares the nodes itself, and holds a lease for the one that it has chosen. */
static bool is_patronis(const struct trial *t, const struct view_node *n)
{
    return t->p->mode == FAILOVER_FOLLOW &&
           (n->patroni_leader || strcmp(n->obs.manager, "Patroni") == 0);
}

/* Node i is a primary on a newer timeline, and not the announced one. */
static bool is_copy(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    if (decide_is_target(t->m, n))
        return false;
    const bool beside = t->rightful && n->primary_since && a->obs.sent_at > n->primary_since;
    if (t->p->mode == FAILOVER_FOLLOW)
        return beside && manager_is_service(a->obs.manager);
    return beside || n->drained ||
           (t->all_asked && !t->p->deliberate && !history_suffices(t->v, t->m, t->p, i));
}

/* The announced primary is on, or descends from, another timeline with the number of node i's. A failover may then have compared
 * positions of two histories, and node i may have far more than was reported as lost. */
static bool began_elsewhere(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    return t->rightful && t->p->mode != FAILOVER_FOLLOW && n->obs.lineage.timeline == n->timeline &&
           a->obs.lineage.timeline == a->timeline &&
           timeline_is_ancestor(&a->obs.lineage, n->timeline) &&
           !history_begins_like(&a->obs.lineage, &n->obs.lineage);
}

/* The present postmaster of node i, a primary, has run as a replica. So it has begun its timeline itself. */
static bool was_promoted(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    return n->obs.promoted_lsn || n->primary_since > n->incarnation_since;
}

/* Node i is a primary whose timeline has the number of the announced one's, and other WAL: it has begun that timeline itself, the
 * timelines begin differently, or both servers have run at once. When the node runs as a replica, nothing shows that any more. */
static bool is_twin(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    if (!t->unchallenged || t->p->mode == FAILOVER_FOLLOW || n->timeline != t->m->timeline)
        return false;
    if ((t->m->writer_start && history_may_be_twin(t->v, t->m, i) && was_promoted(t, i)) ||
        began_elsewhere(t, i))
        return true;
    return t->rightful && n->obs.postmaster_start != t->m->writer_start &&
           a->obs.postmaster_start == t->m->writer_start && a->obs.sent_at > n->incarnation_since &&
           n->obs.sent_at > a->incarnation_since;
}

/* The node has left the announced timeline at `fork` (0: not known). If it was to be compared with a restarted primary, and may have
 * WAL from after that start, it stays protected. So does a far node, whose site may have a leader of its own. */
static void mark_promoted(const struct trial *t, int i, lsn_t fork)
{
    const char *name = t->v->nodes[i].name;
    const struct history_mark *due = history_mark_of(t->m, name);
    const bool has_more =
        (due && (!fork || fork > due->lsn)) || view_is_remote(t->v, t->announced, i);
    const struct history_mark mark = {.history = has_more ? HISTORY_DIVERGED : HISTORY_PROMOTED,
                                      .lsn = fork,
                                      .timeline = has_more || !fork ? 0 : t->m->timeline};
    history_put_mark(t->m, name, mark);
}

/* A former primary has at least the WAL up to the fork, unless it came back from a snapshot. */
static bool is_former_set_back(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    lsn_t fork = 0;
    return t->rightful && t->p->mode != FAILOVER_FOLLOW && n->obs.sent_at > a->primary_since &&
           timeline_fork_point(&a->obs.lineage, n->timeline, &fork) && n->obs.flush_lsn < fork;
}

/* The primary may be refused before a replica has answered, and the journal's position may be old. A replica that stands still beyond
 * all WAL of that primary has the acknowledged history. */
static bool learn_from_replica(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    if (a->history != HISTORY_DIVERGED || !view_of_cluster(n, t->m->system_identifier) ||
        n->obs.role != ROLE_REPLICA || n->timeline != t->m->timeline ||
        history_is_judged(t->m, n->name))
        return false;
    if (history_has_extended_since(n, a->incarnation_since))
        return false;
    /* A replica that streams from the primary may be ahead of it only because it was asked later. */
    const bool sender_has_less = n->obs.latest_end_lsn && n->obs.latest_end_lsn < n->obs.replay_lsn;
    if (view_upstream(t->v, i) == t->announced && a->obs.position_at < n->obs.received_at &&
        !sender_has_less)
        return false;
    if (n->obs.replay_lsn <= MAX(a->obs.flush_lsn, t->m->writer_lsn) ||
        view_position(t->v, i) > history_acknowledged(t->v, t->m))
        return false;
    t->m->writer_lsn = view_position(t->v, i);
    return true;
}

/* Returns the node whose WAL replica i has replayed, or -1. A replica on a newer timeline may have been repointed since. */
static int origin_of(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const bool has_left = t->rightful && !t->m->target[0] && !n->found && !n->obs.streaming &&
                          view_of_cluster(n, t->m->system_identifier) &&
                          n->obs.role == ROLE_REPLICA && n->timeline > t->m->timeline;
    int origin = view_upstream(t->v, i);
    /* Several primaries may have that number. The one whose mark protects most counts. */
    for (int k = 0; has_left && k < t->v->n_nodes; k++) {
        const struct view_node *p = &t->v->nodes[k];
        const struct history_mark *mark = history_mark_of(t->m, p->name);
        if (p->obs.role == ROLE_PRIMARY && p->timeline == n->timeline && mark &&
            (mark->history == HISTORY_DIVERGED ||
             (mark->history == HISTORY_PROMOTED && origin < 0)))
            origin = k;
    }
    return origin;
}

/* A replica that has replayed WAL of a refused primary has that primary's history. */
static bool judge_replica(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    if (!history_is_judged(t->m, n->name) && history_has_followed_snapshot(t->v, t->m, i)) {
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
        return true;
    }
    const int source = origin_of(t, i);
    const struct history_mark *of =
        source < 0 ? NULL : history_mark_of(t->m, t->v->nodes[source].name);
    if (!of || t->v->nodes[source].obs.role != ROLE_PRIMARY || history_is_judged(t->m, n->name))
        return false;
    if (of->history == HISTORY_PROMOTED && n->timeline > t->m->timeline)
        history_set_mark(t->m, n->name, HISTORY_PROMOTED, 0);
    else if (of->history == HISTORY_DIVERGED &&
             (n->timeline > t->m->timeline ||
              (source == t->announced && n->obs.replay_lsn != t->m->writer_lsn &&
               history_replays_from(t->v, i, source, t->m->writer_lsn))))
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
    return history_is_judged(t->m, n->name);
}

/* A replica that was away when the primary was admitted has replayed more than the primary has, although that was asked later. */
static bool is_ahead(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i], *a = &t->v->nodes[t->announced];
    return t->rightful && t->p->mode != FAILOVER_FOLLOW && !n->found &&
           t->v->acknowledged.state == ACKNOWLEDGED_CONFIRMED &&
           view_of_cluster(n, t->m->system_identifier) && n->obs.role == ROLE_REPLICA &&
           n->timeline == a->timeline && n->obs.replay_lsn > a->obs.flush_lsn &&
           view_position_against(t->v, i, t->announced) > a->obs.flush_lsn &&
           n->obs.position_at == n->obs.sent_at && a->obs.position_at > n->obs.received_at;
}

/* A new leader may have last seen the node before the takeover. Only the primary's WAL ends a recorded mark, so none is recorded while
 * the primary is down and may need a successor. */
static bool judge_source(const struct trial *t, int i)
{
    const struct history_mark *of = history_abandoned_source(t->v, t->m, i);
    if (!of || !t->rightful || t->v->nodes[t->announced].health.verdict != HEALTH_OK)
        return false;
    history_put_mark(t->m, t->v->nodes[i].name, *of);
    return true;
}

/* A takeover may be planned before the record of an interrupted move arrives, whose order then promotes a node of the new site. That
 * node becomes the takeover's target if it has the WAL that the plan has promised. */
static bool find_late_target(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const struct history_mark *lost = history_mark_of(t->m, t->m->writer);
    if (!lost || lost->history != HISTORY_ABANDONED || t->m->target[0] || n->found || n->drained ||
        !history_answers_as_primary(n, t->m) || view_is_refused(n) ||
        n->timeline <= t->m->timeline || history_shared(t->v, i, lost->timeline) < lost->lsn)
        return false;
    (void)str_copy(t->m->target, sizeof(t->m->target), n->name);
    t->m->plan.n = 0;
    return true;
}

/* A replica of a refused twin has that twin's WAL. */
static bool judge_follower(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    if (!t->unchallenged || !t->m->n_marks || history_is_judged(t->m, n->name))
        return false;
    const int twin = history_twin_on(t->v, i, t->announced, t->m->timeline);
    if (twin < 0 || !history_is_judged(t->m, t->v->nodes[twin].name))
        return false;
    history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
    return true;
}

/* The mark of a lost target protects nothing. A far node needs that protection once its promotion shows. */
static bool judge_lost_target(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const struct history_mark *mark = history_mark_of(t->m, n->name);
    if (!mark || mark->history != HISTORY_PROMOTED || mark->lsn || !mark->timeline ||
        !view_is_remote(t->v, t->announced, i))
        return false;
    const bool shows = history_answers_as_primary(n, t->m) && n->timeline > mark->timeline;
    if (!shows && n->disk_timeline <= mark->timeline)
        return false;
    mark_promoted(t, i, shows ? history_shared(t->v, i, mark->timeline) : 0);
    return true;
}

/* Node i was promoted unseen, to the number of the announced timeline. Only node_command has found that. */
static bool has_twin_on_disk(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    return t->rightful && n->disk_timeline == t->m->timeline && n->timeline < t->m->timeline &&
           n->disk_read_at >= t->v->nodes[t->announced].primary_since &&
           !history_mark_of(t->m, n->name);
}

static bool judge_other(const struct trial *t, int i)
{
    const struct view_node *n = &t->v->nodes[i];
    const bool has_lost_wal = n->slot == NODE_SLOT_DIVERGED && history_mark_of(t->m, n->name);
    if ((has_lost_wal || is_ahead(t, i)) && !history_is_judged(t->m, n->name)) {
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.replay_lsn);
        return true;
    }
    if (has_twin_on_disk(t, i)) {
        mark_promoted(t, i, 0);
        return true;
    }
    if (!history_answers_as_primary(n, t->m) || history_is_judged(t->m, n->name))
        return false;
    if (n->timeline > t->m->timeline && is_copy(t, i))
        mark_promoted(t, i, history_shared(t->v, i, t->m->timeline));
    else if (is_twin(t, i))
        mark_promoted(t, i, 0);
    else if (n->timeline < t->m->timeline && (is_former_set_back(t, i) || began_elsewhere(t, i)))
        history_set_mark(t->m, n->name, HISTORY_DIVERGED, n->obs.flush_lsn);
    return history_is_judged(t->m, n->name);
}

static bool judge_announced(const struct trial *t)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    const struct acknowledged *known = &t->v->acknowledged;
    const bool set_back = a->timeline == t->m->timeline && known->timeline == a->timeline &&
                          known->state == ACKNOWLEDGED_SET_BACK;
    /* A member may become the leader only after the snapshot that it has seen is down. */
    const bool was_seen = set_back && a->obs.role == ROLE_PRIMARY && t->p->mode != FAILOVER_FOLLOW;
    if (!(history_answers_as_primary(a, t->m) || was_seen) || is_patronis(t, a) ||
        history_mark_of(t->m, a->name))
        return false;
    const lsn_t acknowledged = history_acknowledged(t->v, t->m);
    if (set_back)
        history_set_mark(t->m, a->name, HISTORY_DIVERGED, known->kept);
    /* While the node starts, its last answer may be from before its promotion. */
    else if (a->timeline < t->m->timeline && t->p->mode != FAILOVER_FOLLOW &&
             a->health.verdict == HEALTH_OK)
        history_set_mark(t->m, a->name, HISTORY_DIVERGED, a->obs.flush_lsn);
    else if (a->timeline > t->m->timeline && !t->p->deliberate &&
             !history_suffices(t->v, t->m, t->p, t->announced))
        history_set_mark(t->m, a->name, HISTORY_PROMOTED, 0);
    else
        return false;
    /* A replica may have followed the snapshot unseen, and win the failover against one that has the lost commits. */
    if (set_back)
        (void)mark_uncompared(t, t->m->timeline, known->kept);
    /* A failover measures its candidates against this. */
    t->m->writer_lsn = acknowledged;
    return true;
}

/* A replica that has more of the same timeline could never follow, so no loss is small enough then. */
static bool may_stay_set_back(const struct trial *t, lsn_t kept)
{
    const struct view_node *a = &t->v->nodes[t->announced];
    if (!history_answers_as_primary(a, t->m) || a->timeline != t->m->timeline || !t->all_asked)
        return false;
    for (int i = 0; i < t->v->n_nodes; i++) {
        const struct view_node *n = &t->v->nodes[i];
        if (i == t->announced || view_is_refused(n) || alias_of(t->v, i, t->announced))
            continue;
        if (!n->seen
                ? !n->found
                : view_of_cluster(n, t->m->system_identifier) && view_position(t->v, i) > kept &&
                      !history_replays_from(t->v, i, t->announced, UINT64_MAX))
            return false;
    }
    return t->p->deliberate ||
           history_is_within(kept, t->m->writer_lsn, history_loss_allowed(t->p));
}

enum history_finding history_judge(struct decide_memory *m, const struct view *v,
                                   const struct decide_policy *p)
{
    const struct scene s = decide_scene(v, m, p);
    if (s.announced < 0 || v->tilt)
        return HISTORY_UNCHANGED;
    const struct view_node *a = &v->nodes[s.announced];
    struct trial t = {.m = m, .v = v, .p = p, .announced = s.announced, .all_asked = s.all_asked};
    bool changed = pass_mark_on(&t);
    changed |= judge_announced(&t);
    const struct history_mark *own = history_mark_of(m, a->name);
    if (own && own->history == HISTORY_DIVERGED && may_stay_set_back(&t, own->lsn)) {
        (void)mark_uncompared(&t, m->timeline, own->lsn);
        history_set_mark(m, a->name, HISTORY_SHARED, 0);
        decide_set_lsn(m, a->obs.flush_lsn);
        return HISTORY_SET_BACK_ACCEPTED;
    }
    t.rightful = !own && view_of_cluster(a, m->system_identifier) && a->obs.role == ROLE_PRIMARY &&
                 a->timeline == m->timeline;
    t.unchallenged = t.rightful || (!own && !a->seen);
    for (int k = m->n_marks - 1; k >= 0; k--) {
        if (has_ended(&t, &m->marks[k])) {
            history_set_mark(m, m->marks[k].node, HISTORY_SHARED, 0);
            changed = true;
        }
    }
    for (int i = 0; i < v->n_nodes; i++)
        changed |= judge_lost_target(&t, i);
    for (int i = 0; i < v->n_nodes; i++)
        changed |= i != s.announced &&
                   (find_late_target(&t, i) || judge_source(&t, i) || judge_returned(&t, i) ||
                    judge_other(&t, i) || learn_from_replica(&t, i) || judge_replica(&t, i) ||
                    judge_position(&t, i));
    /* A failover may begin before the next pass, so a twin that was marked just now counts too. */
    for (int i = 0; i < v->n_nodes; i++)
        changed |= i != s.announced && judge_follower(&t, i);
    changed |= judge_restart(&t);
    return changed ? HISTORY_MARKED : HISTORY_UNCHANGED;
}
