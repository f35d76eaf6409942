#include "excuses.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/core/decide/sync_standbys.h"
#include "sim.h"

enum { SET_BACKS_MAX = 64 };
/* A server writes a checkpoint as it starts, so the loss of less WAL than that cannot be seen. */
enum { SET_BACK_MIN = 512 };
/* A leader has renamed a slot within this time. */
#define WITHHELD_WITHIN (2 * SIM_SEC)

/* These lie beside the run's state, because they are too large to be wiped for each. */
static struct served_commit {
    lsn_t lsn;
    uint32_t branch;
    bool falsely_confirmed, excused;
} commits[SIM_COMMITS_MAX];
static struct set_back {
    struct sim_node before, after;
    const struct sim_node *now;
} set_backs[SET_BACKS_MAX];

const char *sim_excuse_text(enum sim_excuse e)
{
    static const char *const texts[EXCUSE_NR] = {
        [EXCUSE_UNSEEN_SNAPSHOT] =
            "commits that a snapshot took, and that not every running tanist had seen replayed",
        [EXCUSE_FALSE_CONFIRMATION] = "commits that a replica of another history confirmed",
        [EXCUSE_SAME_TIMELINE] = "commits whose timeline number another history has too",
        [EXCUSE_COMMAND] = "commits that a command gave up",
        [EXCUSE_UNREVOKED] =
            "commits of a primary that a command replaced without detaching its quorum",
        [EXCUSE_REATTACHED] =
            "direct commits of an old primary, to which a snapshot attached a replica again",
        [EXCUSE_LATE_ANSWER] = "commits that a command gave up while their answer was under way",
        [EXCUSE_SILENT_IN_HOLD] = "acts during a hold, by a member that hold on named as "
                                  "silent, or whose key was deleted",
        [EXCUSE_DOUBT] = "answers to commits in doubt, across a snapshot",
        [EXCUSE_UNCOMPARED_READ] = "replicas of another history, read while uncompared",
        [EXCUSE_UNMARKED_READ] =
            "replicas of another history with the primary's timeline number, read without a mark",
        [EXCUSE_SPLICE] = "replicas that joined two histories, where no slot could be withheld",
        [EXCUSE_UNCOMPARED_TARGET] = "orders to promote an uncompared replica of another history",
        [EXCUSE_CHANGED_TARGET] =
            "orders to promote or announce a node that had changed since its last probe",
        [EXCUSE_ORDERED_FAILOVER] =
            "failovers by command from a primary that tanist would have kept",
        [EXCUSE_UNDONE_DETACHMENT] =
            "orders to promote after a snapshot had undone a detachment unseen",
        [EXCUSE_PAUSED_CANDIDATE] =
            "orders to promote that passed over a paused replica with unreplayed WAL",
        [EXCUSE_REPLAYING_CANDIDATE] =
            "orders to promote that had waited in vain for the replay of a restarted replica",
        [EXCUSE_UNSEEN_MEMBER] = "promotions and commits beside a member whose key was deleted "
                                 "before the leader read it",
        [EXCUSE_STOPPED_CLOCK] = "promotions beside a member whose clock stood still in its lease",
        [EXCUSE_HIDDEN_SUCCESSOR] = "probes that took a replaced primary for a snapshot, because a "
                                    "replica did not show its later timeline",
        [EXCUSE_UNIDENTIFIED_READ] =
            "replicas of a later timeline, read after IDENTIFY_SYSTEM had failed to show that",
        [EXCUSE_STALLED_SNAPSHOT] =
            "probes that took a primary for stalled, before its snapshot had answered",
    };
    BUG_ON(e <= EXCUSE_NONE || e >= EXCUSE_NR);
    return texts[e];
}

/* ---- what tanist can know ---- */

/* Returns the primary that d has published and has seen as it is, or -1. */
static int watched_primary(const struct sim *s, const struct sim_daemon *d)
{
    const int i = d->alive && !d->stopped ? d->cluster->topo.writer : -1;
    if (i < 0 || s->nodes[i].recovery)
        return -1;
    const int64_t start = (int64_t)s->nodes[i].incarnation;
    return d->cluster->view.nodes[i].obs.postmaster_start == start &&
                   d->cluster->memory.writer_start == start
               ? i
               : -1;
}

static void watch_replay(struct sim *s, const struct sim_daemon *d)
{
    const int i = watched_primary(s, d);
    const struct view *v = &d->cluster->view;
    struct sync_standbys standbys;
    if (i < 0 || v->peers_of != i || s->nodes[i].branch >= SIM_BRANCHES_MAX)
        return;
    lsn_t *seen = &s->excuses.replayed[d->index][s->nodes[i].branch];
    if (*seen >= v->nodes[i].probed_lsn)
        return;
    sync_standbys_of(v->nodes[i].obs.synchronous_standby_names, &v->peers, true, &standbys);
    *seen = MAX(*seen, standbys.confirmed);
}

static bool can_rename_slots(struct sim *s, int primary)
{
    const struct sim_daemon *d = sim_operator_leader(s);
    if (!d || watched_primary(s, d) != primary)
        return false;
    const struct cluster *c = d->cluster;
    const struct node_slot_work *work = &c->nodes[primary]->slot_work;
    return c->decision.verdict == DECIDE_STEADY && !c->maintenance &&
           !failover_running(&c->failover) && !work->busy && !s->loss_percent && !s->stale_max &&
           s->nodes[primary].start_checkpoint && !s->slot_model.on[primary].standby_slots[0];
}

static void watch_absent_replicas(struct sim *s)
{
    struct sim_excuses *x = &s->excuses;
    const int primary = s->check.newest_writer;
    if (primary < 0 || s->nodes[primary].branch != x->guarded_branch ||
        s->nodes[primary].recovery || !sim_pg_confirmed_lsn(s, primary)) {
        x->guarded = 0;
        x->guarded_branch = primary < 0 ? 0 : s->nodes[primary].branch;
        memset(x->withholdable_since, 0, sizeof(x->withholdable_since));
        return;
    }
    const bool can = can_rename_slots(s, primary);
    for (int i = 0; i < s->n_nodes; i++) {
        const struct sim_node *n = &s->nodes[i];
        const bool depends =
            n->use_slot && n->upstream == primary && !(s->history.rebuilds & BIT(i));
        if (!depends)
            x->guarded &= ~BIT(i);
        if ((x->guarded & BIT(i)) && (n->misled || n->spliced))
            sim_check_fail(s,
                           "I8: a replica that has missed a restart gets no WAL of another history",
                           "node %d", i);
        /* The slot's name has only the last start, so a replica that left the history before it cannot be told. */
        const bool left_earlier = n->flush <= s->nodes[primary].life_lsn &&
                                  !sim_pg_has(&s->nodes[primary], n->branch, n->flush);
        if (!can || !depends || left_earlier || n->up || n->spliced ||
            n->down_at > s->nodes[primary].down_at ||
            sim_leader(s)->cluster->view.nodes[i].history != HISTORY_UNCOMPARED)
            x->withholdable_since[i] = 0;
        else if (!x->withholdable_since[i])
            x->withholdable_since[i] = s->now;
        else if (s->now - x->withholdable_since[i] > WITHHELD_WITHIN)
            x->guarded |= BIT(i);
    }
}

void sim_excuses_tick(struct sim *s)
{
    for (int d = 0; d < s->n_daemons && s->history.on && s->quorum.k && !s->healed; d++)
        watch_replay(s, &s->daemons[d]);
    if (s->excuses.n_set_backs)
        watch_absent_replicas(s);
}

static bool all_saw_more(const struct sim *s, int primary, lsn_t kept)
{
    for (const struct sim_daemon *d = s->daemons; d < s->daemons + s->n_daemons; d++)
        if (!d->alive || view_find(&s->names, d->cluster->memory.writer) != primary ||
            d->cluster->view.nodes[primary].obs.flush_lsn < kept + SET_BACK_MIN)
            return false;
    return true;
}

void sim_excuses_set_back(struct sim *s, const struct sim_node *before,
                          const struct sim_node *after)
{
    BUG_ON(s->excuses.n_set_backs == SET_BACKS_MAX);
    set_backs[s->excuses.n_set_backs++] = (struct set_back){*before, *after, before};
    if (!s->history.tampered)
        s->excuses.snapshot_is_evident = all_saw_more(s, (int)(before - s->nodes), after->flush);
}

/* A server tells only of its last start. If no probe has reached the snapshot, and it has written past what a daemon knows, its next
 * start looks like an ordinary one. */
void sim_excuses_started(struct sim *s, int node)
{
    struct sim_excuses *x = &s->excuses;
    if (!x->snapshot_is_evident || set_backs[0].now != &s->nodes[node])
        return;
    bool has_passed = false;
    for (const struct sim_daemon *d = s->daemons; d < s->daemons + s->n_daemons; d++) {
        const struct observation *o = &d->cluster->view.nodes[node].obs;
        if (o->postmaster_start > (int64_t)set_backs[0].before.incarnation)
            return;
        has_passed |= o->flush_lsn < s->nodes[node].flush + SET_BACK_MIN;
    }
    x->snapshot_is_evident = !has_passed;
}

/* ---- commits ---- */

static bool is_falsely_confirmed(const struct sim *s, int node, lsn_t lsn)
{
    for (const struct sim_node *n = s->nodes; n < s->nodes + s->n_nodes; n++)
        if (n->misled && n->upstream == node && n->app && n->receive >= lsn)
            return true;
    return false;
}

void sim_excuses_quorum_changed(const struct sim *s, int node)
{
    for (struct served_commit *c = commits; c < commits + s->excuses.n_commits; c++)
        c->falsely_confirmed |=
            c->branch == s->nodes[node].branch && is_falsely_confirmed(s, node, c->lsn);
}

void sim_excuses_served(struct sim *s, int node, uint32_t branch, lsn_t lsn)
{
    struct served_commit c = {.lsn = lsn, .branch = branch};
    BUG_ON(s->excuses.n_commits == SIM_COMMITS_MAX || branch >= SIM_BRANCHES_MAX);
    c.falsely_confirmed = is_falsely_confirmed(s, node, lsn);
    commits[s->excuses.n_commits++] = c;
    s->check.served[branch] = MAX(s->check.served[branch], lsn);
}

/* Returns the last snapshot that has taken a copy of the commit, or NULL. */
static const struct set_back *taken_by(const struct sim *s, uint32_t branch, lsn_t lsn)
{
    for (int k = s->excuses.n_set_backs - 1; k >= 0; k--)
        if (sim_pg_has(&set_backs[k].before, branch, lsn) &&
            (lsn > set_backs[k].after.flush || !sim_pg_has(&set_backs[k].after, branch, lsn)))
            return &set_backs[k];
    return NULL;
}

bool sim_excuses_lacks_copy(const struct sim *s, uint32_t branch, lsn_t lsn)
{
    for (int k = s->excuses.n_commits - 1; k >= 0; k--)
        if (commits[k].branch == branch && commits[k].lsn == lsn && commits[k].falsely_confirmed)
            return true;
    return taken_by(s, branch, lsn) != NULL;
}

bool sim_excuses_same_timeline(const struct sim *s, int node, uint32_t branch)
{
    const struct sim_node *n = &s->nodes[node];
    BUG_ON(branch >= SIM_BRANCHES_MAX);
    bool same = n->timeline == s->timeline_of[branch] && n->branch != branch;
    for (int k = 0; k < n->n_forks; k++)
        same |= n->forks[k].timeline == s->timeline_of[branch] && n->forks[k].branch != branch;
    return same && s->history.tampered && !s->excuses.snapshot_is_evident;
}

static bool is_known_to_all(const struct sim *s, const struct served_commit *c,
                            const struct set_back *by)
{
    const lsn_t needed = by->after.recovery ? c->lsn : MAX(c->lsn, by->after.flush + SET_BACK_MIN);
    bool known = false;
    for (int d = 0; d < s->n_daemons; d++) {
        if (s->daemons[d].alive && s->excuses.replayed[d][c->branch] < needed)
            return false;
        known |= s->daemons[d].alive;
    }
    return known;
}

static enum sim_excuse excuse_for(const struct sim *s, int node, const struct served_commit *c)
{
    const struct set_back *by = taken_by(s, c->branch, c->lsn);
    if (by && !is_known_to_all(s, c, by))
        return EXCUSE_UNSEEN_SNAPSHOT;
    if (c->falsely_confirmed)
        return EXCUSE_FALSE_CONFIRMATION;
    /* Positions show that a node of the same history lacks the commit, and so does the start of a primary from a snapshot. */
    const bool is_that_snapshot =
        by && !s->nodes[node].recovery && s->nodes[node].timeline == s->timeline_of[c->branch];
    return !is_that_snapshot && sim_excuses_same_timeline(s, node, c->branch) ? EXCUSE_SAME_TIMELINE
                                                                              : EXCUSE_NONE;
}

static lsn_t excuse_branch(struct sim *s, int node, uint32_t branch, bool by_command)
{
    lsn_t newest = 0;
    for (struct served_commit *c = commits; c < commits + s->excuses.n_commits; c++) {
        if (c->branch != branch || c->excused)
            continue;
        if (node >= 0 && sim_pg_has(&s->nodes[node], branch, c->lsn)) {
            newest = MAX(newest, c->lsn);
            continue;
        }
        const enum sim_excuse e = by_command ? EXCUSE_COMMAND : excuse_for(s, node, c);
        if (e == EXCUSE_NONE)
            return c->lsn;
        c->excused = true;
        s->excuses.counts[e]++;
    }
    s->check.served[branch] = newest;
    return 0;
}

lsn_t sim_excuse_lacking(struct sim *s, int node, uint32_t branch)
{
    BUG_ON(node < 0 || branch >= SIM_BRANCHES_MAX);
    const lsn_t served = s->check.served[branch];
    return !served || sim_pg_has(&s->nodes[node], branch, served)
               ? 0
               : excuse_branch(s, node, branch, false);
}

void sim_excuse_by_command(struct sim *s, int node)
{
    for (uint32_t b = 1; b <= s->branches && b < SIM_BRANCHES_MAX; b++)
        (void)excuse_branch(s, node, b, true);
}

/* The snapshot may be one of the successor itself, whose timeline is then gone. */
static bool is_confirmed_by_reattached(const struct sim *s, int node, int successor, lsn_t lsn)
{
    const uint32_t timeline = s->nodes[node].timeline;
    for (const struct set_back *b = set_backs; b < set_backs + s->excuses.n_set_backs; b++)
        if (b->before.upstream != node && b->after.upstream == node && b->now->upstream == node &&
            b->now->receive >= lsn &&
            timeline < (b->now == &s->nodes[successor] ? b->before : s->nodes[successor]).timeline)
            return true;
    return false;
}

bool sim_excuse_old_primary(struct sim *s, int node, uint32_t branch, lsn_t lsn)
{
    const int primary = s->check.newest_writer;
    BUG_ON(branch >= SIM_BRANCHES_MAX);
    if (node == primary)
        return false;
    if ((s->check.forced & BIT(node)) || s->check.unrevoked[branch])
        s->excuses.counts[EXCUSE_UNREVOKED]++;
    else if (primary >= 0 && is_confirmed_by_reattached(s, node, primary, lsn))
        s->excuses.counts[EXCUSE_REATTACHED]++;
    else
        return false;
    return true;
}

/* ---- replicas ---- */

bool sim_excuses_mistaken(const struct sim *s, int replica, uint32_t timeline)
{
    /* A view keeps the timeline that it has seen earlier, if the control file names a still older one. */
    const uint32_t shown = s->excuses.shown_too_old[replica];
    return shown && shown <= timeline && timeline < s->nodes[replica].timeline;
}

bool sim_excuse_read(struct sim *s, const struct sim_daemon *d, int replica, int primary)
{
    const struct sim_node *n = &s->nodes[replica];
    struct sim_excuses *x = &s->excuses;
    const bool hidden = (x->unidentified & BIT(replica)) &&
                        sim_excuses_mistaken(s, replica, d->cluster->view.nodes[replica].timeline);
    /* A found node gets no mark. It has followed a node that was promoted by hand, and is pointed at that node's twin now. */
    const bool unmarked = replica == s->found && x->begun_by_hand[n->branch] &&
                          n->timeline == s->nodes[primary].timeline;
    if (!n->spliced && !hidden && !unmarked && !sim_excuses_same_timeline(s, primary, n->branch))
        return false;
    const enum sim_excuse e = n->spliced ? EXCUSE_SPLICE
                              : hidden   ? EXCUSE_UNIDENTIFIED_READ
                              : d->cluster->view.nodes[replica].history == HISTORY_UNCOMPARED
                                  ? EXCUSE_UNCOMPARED_READ
                                  : EXCUSE_UNMARKED_READ;
    x->counts[e] += !(x->replicas[e] & BIT(replica));
    x->replicas[e] |= BIT(replica);
    return true;
}

/* ---- members ---- */

static bool has_read_key(const struct sim_daemon *d, const struct sim_daemon *member)
{
    const struct coord *k = d->cluster->coord;
    for (int i = 0; i < k->n_members; i++)
        if (k->members[i].boot == member->cluster->coord->self.boot)
            return true;
    return false;
}

void sim_excuses_key_deleted(struct sim *s, const struct sim_daemon *member)
{
    for (const struct sim_daemon *d = s->daemons; d < s->daemons + s->n_daemons; d++)
        if (d != member && d->alive && member->alive && !has_read_key(d, member))
            s->excuses.deleted_unseen_at[d->index][member->index] = s->now;
}

bool sim_excuse_unseen_member(struct sim *s, const struct sim_daemon *leader,
                              const struct sim_daemon *member)
{
    const usec_t at = s->excuses.deleted_unseen_at[leader->index][member->index];
    /* In quorum mode the nodes renew a lease without an end. */
    const bool lasts = s->quorum.k || s->now - at < member->cluster->coord->policy.lease_ttl;
    const bool unseen = at && lasts && !has_read_key(leader, member);
    s->excuses.counts[EXCUSE_UNSEEN_MEMBER] += unseen;
    return unseen;
}

bool sim_excuse_stopped_clock(struct sim *s, const struct sim_daemon *member)
{
    const struct cluster *c = member->cluster;
    const usec_t at = s->excuses.clock_stood_at[member->index];
    const bool stood = at && publish_write_lease_until(c->publish, c->index) <=
                                 at + quorum_lease_length(&c->policy.health);
    s->excuses.counts[EXCUSE_STOPPED_CLOCK] += stood;
    return stood;
}
