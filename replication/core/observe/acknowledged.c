#include "acknowledged.h"

#include "replication/base/bug.h"
#include "view.h"

/* A checkpoint record is shorter than this, also with a page header in it. */
enum { CHECKPOINT_RECORD_MAX = 256 };
/* Every size that a WAL page can have is a multiple of this. */
enum { WAL_PAGE_MIN = 1024 };

void acknowledged_reset(struct acknowledged *a, uint64_t system_identifier, uint32_t timeline,
                        lsn_t lsn, int64_t incarnation)
{
    *a = (struct acknowledged){.system_identifier = system_identifier,
                               .timeline = timeline,
                               .lsn = lsn,
                               .incarnation = incarnation};
}

/* A replica without a receiver may name an older timeline than it is on, and two promotions may have chosen the same number. */
static bool follows_another(const struct view *v, int i, int primary)
{
    const int source = view_source(v, i);
    return source >= 0 && source != primary && v->nodes[source].obs.role == ROLE_PRIMARY &&
           v->nodes[source].timeline >= v->nodes[i].timeline;
}

lsn_t acknowledged_on_replicas(const struct view *v, int primary, uint64_t system_identifier,
                               uint32_t timeline)
{
    lsn_t highest = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const bool counts = i != primary && view_of_cluster(n, system_identifier) &&
                            n->obs.role == ROLE_REPLICA && n->timeline == timeline &&
                            view_may(n, MARK_TESTIFY) && !follows_another(v, i, primary);
        if (counts && view_position_on_timeline(v, i) > highest)
            highest = view_position_on_timeline(v, i);
    }
    return highest;
}

static bool all_replicas_asked(const struct view *v)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].health.verdict == HEALTH_UNKNOWN && !v->nodes[i].found)
            return false;
    return true;
}

static void set_back(struct acknowledged *a, lsn_t kept, usec_t now)
{
    a->state = ACKNOWLEDGED_SET_BACK;
    a->kept = kept;
    a->set_back_at = now;
    if (a->others > a->lsn)
        a->lsn = a->others;
}

static void confirm(struct acknowledged *a, const struct observation *o)
{
    acknowledged_reset(a, a->system_identifier, a->timeline, o->flush_lsn, o->postmaster_start);
    a->state = ACKNOWLEDGED_CONFIRMED;
}

/* Returns the most WAL that the server can have had when it started. Until its next checkpoint, the one of its start tells that. */
static lsn_t had_at_start(const struct observation *o)
{
    const lsn_t after_checkpoint = o->start_checkpoint + CHECKPOINT_RECORD_MAX;
    return o->start_checkpoint && after_checkpoint < o->flush_lsn ? after_checkpoint : o->flush_lsn;
}

/* Like had_at_start(), for a server whose earlier postmaster had flushed `known`. A crash recovery replays every whole record, and a
 * flush ends within a record only between two pages. Source: WaitXLogInsertionsToFinish and XLogBackgroundFlush in xlog.c. */
static lsn_t kept_of(const struct observation *o, lsn_t known)
{
    const bool ends_record = known % WAL_PAGE_MIN != 0;
    return !o->start_checkpoint && o->recovered_lsn && ends_record ? o->recovered_lsn
                                                                   : had_at_start(o);
}

/* After a crash the checkpoint is new. After a clean stop it is the last record that the replicas received. */
lsn_t acknowledged_before_start(const struct observation *o)
{
    if (!o->start_checkpoint)
        return o->recovered_lsn;
    return o->recovered_lsn ? o->start_checkpoint : had_at_start(o);
}

void acknowledged_watch(struct acknowledged *a, const struct view *v, int primary, lsn_t reported,
                        usec_t now)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const struct view_node *n = &v->nodes[primary];
    const struct observation *o = &n->obs;
    if (a->state == ACKNOWLEDGED_SET_BACK || !view_of_cluster(n, a->system_identifier) ||
        o->role != ROLE_PRIMARY || n->timeline != a->timeline)
        return;
    if (o->no_positions) {
        confirm(a, o);
        return;
    }
    const bool restarted = o->postmaster_start != a->incarnation;
    const lsn_t kept = restarted && a->incarnation ? kept_of(o, a->lsn) : o->flush_lsn;
    if (a->incarnation && kept < a->lsn) {
        set_back(a, kept, now);
        return;
    }
    if (!restarted) {
        confirm(a, o);
        return;
    }
    a->state = ACKNOWLEDGED_CHECKING;
    if (!a->compared_at && all_replicas_asked(v)) {
        const lsn_t replicas =
            acknowledged_on_replicas(v, primary, a->system_identifier, a->timeline);
        a->others = replicas > reported ? replicas : reported;
        a->compared_at = now;
    }
    const lsn_t others = observe_discount_switch(o, a->others);
    /* Only a position that was asked for later can show that the primary is behind them. */
    if (a->compared_at && o->flush_lsn >= others && o->flush_lsn >= a->lsn)
        confirm(a, o);
    else if (a->compared_at && o->position_at > a->compared_at)
        set_back(a, had_at_start(o), now);
}
