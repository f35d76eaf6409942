#include "candidate.h"

#include <string.h>

#include "objection.h"
#include "promotion_order.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/observe/replica_timeline.h"

enum { PG_VERSION_MIN = 130000 };

static uint64_t missing_bytes(const struct view *v, int i, lsn_t writer_lsn)
{
    lsn_t at = view_position(v, i);
    return writer_lsn > at ? writer_lsn - at : 0;
}

/* Returns how much of the primary's WAL node i may lack. What it has of a later timeline does not make up for that. */
static uint64_t loss_with(const struct view *v, const struct candidate_rules *r, int i)
{
    const lsn_t has = view_position_within(v, i, r->timeline ? r->timeline : UINT32_MAX);
    return r->writer_lsn > has ? r->writer_lsn - has : 0;
}

/* A replica that has followed another promotion can get nothing more from the primary. */
static bool has_forked(const struct view *v, const struct candidate_rules *r, int i)
{
    if (!r->timeline || v->nodes[i].timeline <= r->timeline)
        return false;
    return r->will_catch_up || (!r->force && loss_with(v, r, i) > r->max_lag);
}

/* A receiver that goes over to a new timeline begins with the start of a segment, in a new file. A promotion reads the last
 * replayed record again, there, and PANICs if that file does not reach so far. Source: FinishWalRecovery in xlogrecovery.c,
 * RequestXLogStreaming in walreceiverfuncs.c. What came from an archive was not received either, but its file is whole.
 * The replay of a WAL switch jumps to the end of the segment, over padding that a failed primary may never send. */
static bool refilling(const struct observation *o)
{
    const bool switched = o->segment_size != 0 && o->replay_lsn % o->segment_size == 0;
    return o->receive_lsn != 0 && o->receive_lsn < o->replay_lsn && !o->restores && !switched;
}

/* A replica whose limits are below the primary's pauses its replay at the record that tells it so, and shuts down when it is
 * promoted. SQL cannot tell that pause from pg_wal_replay_pause(), which a promotion just ends. Source:
 * RecoveryRequiresIntParameter in xlogrecovery.c. */
static enum candidate_reason judge_promotion(const struct view *v, const struct candidate_rules *r,
                                             int i)
{
    const struct view_node *n = &v->nodes[i];
    if (n->outgrown || view_limits_below(v, i, r->writer))
        return CANDIDATE_LIMITS;
    if (n->obs.no_promote)
        return CANDIDATE_NO_PROMOTE;
    if (r->accept_loss)
        return CANDIDATE_OK;
    if (n->obs.replay_paused && r->writer >= 0 && !v->nodes[r->writer].seen)
        return CANDIDATE_PAUSED;
    return n->obs.no_alter_system ? CANDIDATE_NO_ALTER_SYSTEM : CANDIDATE_OK;
}

/* Such a replica is within max_lag only for the moment, and a switchover would wait for it in vain. */
static bool is_left_behind(const struct view *v, const struct candidate_rules *r, int i)
{
    if (r->writer < 0 || r->force || r->as_if_down || (r->stopped & (UINT64_C(1) << i)))
        return false;
    const struct view_node *w = &v->nodes[r->writer];
    return w->health.verdict == HEALTH_OK && w->obs.role == ROLE_PRIMARY &&
           view_may(w, MARK_SERVE) && !v->nodes[i].obs.streaming &&
           missing_bytes(v, i, r->writer_lsn) > 0;
}

/* Returns the reason, if any, for which a node is not promoted although a candidate may fetch its WAL. */
static enum candidate_reason judge_source(const struct view *v, const struct candidate_rules *r,
                                          int i)
{
    const uint64_t ordered = promotion_order_pending(v);
    if (ordered && !(ordered & BIT(i)))
        return CANDIDATE_SECOND;
    const bool by_operator = r->named >= 0 || r->has_named || r->force;
    return v->nodes[i].needs_reindex && !by_operator ? CANDIDATE_COLLATION : CANDIDATE_OK;
}

/* The first reason that applies, from what cannot be helped to what the operator decided. */
static enum candidate_reason judge(const struct view *v, const struct candidate_rules *r,
                                   uint32_t newest, int i)
{
    const struct view_node *n = &v->nodes[i];
    if (i == r->writer)
        return CANDIDATE_IS_WRITER;
    if (n->found)
        return CANDIDATE_FOUND;
    if (r->excluded & (UINT64_C(1) << i))
        return CANDIDATE_EXCLUDED;
    if (n->health.verdict == HEALTH_DOWN || n->health.verdict == HEALTH_SUSPECT)
        return CANDIDATE_DOWN;
    if (!n->seen || n->health.verdict != HEALTH_OK)
        return CANDIDATE_UNKNOWN;
    if (n->obs.role != ROLE_REPLICA)
        return CANDIDATE_NOT_REPLICA;
    if (r->system_identifier && n->obs.system_identifier != r->system_identifier)
        return CANDIDATE_FOREIGN;
    if (n->timeline < newest && view_may(n, MARK_PROMOTE) &&
        !replica_timeline_precedes(v, i, newest))
        return CANDIDATE_TIMELINE_UNKNOWN;
    /* One that is still on an older timeline, and could follow, would give its next one a number that is taken. */
    if ((newest && n->timeline != newest) || !view_may(n, MARK_PROMOTE))
        return CANDIDATE_TIMELINE;
    if (has_forked(v, r, i))
        return CANDIDATE_FORKED;
    if (refilling(&n->obs))
        return CANDIDATE_REFILLING;
    if (n->obs.server_version_num < PG_VERSION_MIN)
        return CANDIDATE_VERSION;
    if (!n->promotable)
        return CANDIDATE_NOT_PROMOTABLE;
    if (n->obs.delayed)
        return CANDIDATE_DELAYED;
    if (n->drained)
        return CANDIDATE_DRAINED;
    if (view_is_remote(v, r->writer, i) && i != r->named && !(r->remote & BIT(i)))
        return CANDIDATE_REMOTE;
    const enum candidate_reason unable = judge_promotion(v, r, i);
    if (unable != CANDIDATE_OK)
        return unable;
    if (r->only && !(r->only & (UINT64_C(1) << i)))
        return CANDIDATE_NOT_REVOKED;
    if (!r->will_catch_up && !r->accept_loss && (r->below_minimum & BIT(i)))
        return CANDIDATE_BELOW_MINIMUM;
    if (!r->will_catch_up && !r->force && missing_bytes(v, i, r->writer_lsn) > r->max_lag)
        return CANDIDATE_LAG;
    if (r->named >= 0 && r->named != i)
        return CANDIDATE_NOT_NAMED;
    if (r->will_catch_up && r->named != i && n->sorts_otherwise)
        return CANDIDATE_COLLATION;
    if (is_left_behind(v, r, i))
        return CANDIDATE_NOT_STREAMING;
    if (r->level && !(r->level & (UINT64_C(1) << i)))
        return CANDIDATE_BEHIND;
    return judge_source(v, r, i);
}

/* Descending by an unsigned key: negative when a comes first. */
static int by_key(uint64_t a, uint64_t b)
{
    return a > b ? -1 : a < b ? 1 : 0;
}

/* Replay that is this far behind would keep clients waiting in a promotion. */
static bool replays_late(const struct view_node *n)
{
    return n->lag.known && n->lag.time > USEC_PER_SEC && n->obs.replay_lsn < n->obs.receive_lsn;
}

/* Compares how well two nodes would work as the primary: negative when x is better. */
static int compare_fitness(const struct view_node *x, const struct view_node *y)
{
    if (x->sorts_otherwise != y->sorts_otherwise)
        return x->sorts_otherwise ? 1 : -1;
    return by_key(objection_weight(y), objection_weight(x));
}

int candidate_compare_merit(const struct view_node *x, const struct view_node *y)
{
    const int fitness = compare_fitness(x, y);
    if (fitness)
        return fitness;
    if (x->slots_lacking != y->slots_lacking)
        return x->slots_lacking < y->slots_lacking ? -1 : 1;
    return x->priority > y->priority ? -1 : x->priority < y->priority ? 1 : 0;
}

int candidate_compare(const struct view *v, int a, int b)
{
    const struct view_node *x = &v->nodes[a], *y = &v->nodes[b];
    int c = by_key(x->timeline, y->timeline);
    if (!c)
        c = by_key(view_position(v, a), view_position(v, b));
    if (!c)
        c = replays_late(x) - replays_late(y);
    if (!c)
        c = candidate_compare_merit(x, y);
    if (!c)
        c = by_key(x->weight, y->weight);
    if (!c)
        c = strcmp(x->name, y->name);
    if (!c)
        c = a - b;
    return c;
}

/* A replica that is further than the last writer followed somebody who was promoted behind our back: another promotion of
 * an older one would make a second timeline with that number. A primary that nobody follows is no such sign. */
static uint32_t newest_timeline(const struct view *v, const struct candidate_rules *r)
{
    uint32_t newest = r->timeline;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (view_of_cluster(n, r->system_identifier) && n->timeline > newest &&
            view_may(n, MARK_TESTIFY) && (!r->timeline || n->obs.role == ROLE_REPLICA))
            newest = n->timeline;
    }
    return newest;
}

/* Node i could soon have all that `source` has. A replica changes its source only when replay needs more WAL. */
static bool can_draw_level(const struct view *v, const struct candidate_rules *r,
                           const struct candidate_list *list, int source, int i)
{
    const struct view_node *n = &v->nodes[i], *first = &v->nodes[source];
    const bool eligible =
        list->reason[i] == CANDIDATE_OK ||
        (list->reason[i] == CANDIDATE_LAG && r->named < 0 && judge_source(v, r, i) == CANDIDATE_OK);
    /* A primary that works is worth a longer wait. */
    const bool worth_waiting =
        list->reason[source] != CANDIDATE_OK || compare_fitness(n, first) < 0;
    if (!eligible || n->timeline != first->timeline || (replays_late(n) && !worth_waiting))
        return false;
    const uint64_t lacks = missing_bytes(v, i, view_position(v, source));
    return lacks == 0 || (!r->no_fetch && !n->obs.replay_paused &&
                          (lacks <= CANDIDATE_FETCH_MAX || worth_waiting));
}

/* Returns the best node that has, or can fetch, all WAL of `source`; -1 if there is none. */
static int preferred_of(const struct view *v, const struct candidate_rules *r,
                        const struct candidate_list *list, int source)
{
    int best = source >= 0 && list->reason[source] == CANDIDATE_OK ? source : -1;
    for (int i = 0; source >= 0 && i < v->n_nodes; i++) {
        if (!can_draw_level(v, r, list, source, i))
            continue;
        const int merit = best < 0 ? -1 : candidate_compare_merit(&v->nodes[i], &v->nodes[best]);
        if (merit < 0 || (merit == 0 && candidate_compare(v, i, best) < 0))
            best = i;
    }
    return best;
}

/* Returns the most advanced node that only judge_source() excludes, if it has more WAL than every candidate; else -1. */
static int source_ahead(const struct view *v, const struct candidate_list *list)
{
    int source = -1;
    lsn_t most = list->n ? view_position(v, list->order[0]) : 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const enum candidate_reason why = list->reason[i];
        if ((why == CANDIDATE_SECOND || why == CANDIDATE_COLLATION) && view_position(v, i) > most) {
            source = i;
            most = view_position(v, i);
        }
    }
    return source;
}

/* A replica that was behind a snapshot may have followed the primary into its other WAL. It then receives what it is sent, and never
 * replays it. So none fetches WAL, and replay decides between equal positions. */
static void prefer_replayed(const struct view *v, struct candidate_list *list)
{
    for (int k = 1; k < list->n; k++) {
        const int i = list->order[k], best = list->order[0];
        if (view_position(v, i) != view_position(v, best) ||
            v->nodes[i].obs.replay_lsn <= v->nodes[best].obs.replay_lsn)
            continue;
        list->order[0] = i;
        list->order[k] = best;
    }
    list->preferred = list->n ? list->order[0] : -1;
}

int candidate_rank(const struct view *v, const struct candidate_rules *r,
                   struct candidate_list *out)
{
    const uint32_t newest = newest_timeline(v, r);
    out->n = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        out->reason[i] = judge(v, r, newest, i);
        out->missing[i] = loss_with(v, r, i);
        if (out->reason[i] != CANDIDATE_OK)
            continue;
        int at = out->n++;
        for (; at > 0 && candidate_compare(v, i, out->order[at - 1]) < 0; at--)
            out->order[at] = out->order[at - 1];
        out->order[at] = i;
    }
    BUG_ON(out->n > v->n_nodes);
    if (r->writer >= 0 && view_mark(&v->nodes[r->writer])->other_wal) {
        prefer_replayed(v, out);
        out->source = out->preferred;
        return out->source;
    }
    int source = r->will_catch_up ? -1 : source_ahead(v, out);
    out->preferred = preferred_of(v, r, out, source);
    if (out->preferred < 0) {
        source = out->n ? out->order[0] : -1;
        out->preferred = preferred_of(v, r, out, source);
    } else if (out->n == 0) {
        out->order[out->n++] = out->preferred;
    }
    out->source = source;
    return source;
}

void candidate_bar(struct candidate_list *list, uint64_t nodes)
{
    int n = 0;
    for (int k = 0; k < list->n; k++) {
        const int i = list->order[k];
        if (nodes & (UINT64_C(1) << i))
            list->reason[i] = CANDIDATE_BARRED;
        else
            list->order[n++] = i;
    }
    list->n = n;
    if (n == 0 || (nodes & (UINT64_C(1) << list->preferred)))
        list->preferred = n ? list->order[0] : -1;
}

static const char *const reasons[CANDIDATE_NR] = {
    [CANDIDATE_OK] = "may be promoted",
    [CANDIDATE_IS_WRITER] = "is the present or old primary",
    [CANDIDATE_EXCLUDED] = "its promotion failed in this attempt",
    [CANDIDATE_UNKNOWN] = "has never been observed",
    [CANDIDATE_DOWN] = "does not answer now",
    [CANDIDATE_NOT_REPLICA] = "is not a replica",
    [CANDIDATE_FOREIGN] = "belongs to another cluster (system identifier differs)",
    [CANDIDATE_TIMELINE] = "is not on the newest timeline: its promotion would reuse a timeline ID",
    [CANDIDATE_REFILLING] = "changed its timeline just now and has not received "
                            "again what it had replayed: promoted, it would crash",
    [CANDIDATE_LAG] = "lacks more than failover_max_lag of the primary's last known position",
    [CANDIDATE_NOT_PROMOTABLE] = "has promotable = off",
    [CANDIDATE_FOUND] = "was found by a name (discover = on)",
    [CANDIDATE_DELAYED] = "replays late on purpose (recovery_min_apply_delay)",
    [CANDIDATE_DRAINED] = "was drained by the operator",
    [CANDIDATE_VERSION] = "runs a PostgreSQL older than 13",
    [CANDIDATE_NOT_REVOKED] = "was not detached from the old primary in this attempt",
    [CANDIDATE_NOT_NAMED] = "is not the node that the operator named",
    [CANDIDATE_LIMITS] = "has a lower max_connections, max_worker_processes, max_wal_senders, "
                         "max_prepared_transactions or max_locks_per_transaction than the "
                         "primary: raise it there and restart",
    [CANDIDATE_PAUSED] = "has paused its replay, and a promotion may shut it down: see its log",
    [CANDIDATE_NO_ALTER_SYSTEM] =
        "has allow_alter_system = off, so it cannot be cut off from the old primary",
    [CANDIDATE_NO_PROMOTE] = "does not let the monitoring role call pg_promote()",
    [CANDIDATE_NOT_STREAMING] = "receives no WAL from the primary: see its log",
    [CANDIDATE_BEHIND] = "is behind in replay",
    [CANDIDATE_REMOTE] = "is at a standby site: only a command that names it promotes it",
    [CANDIDATE_BELOW_MINIMUM] = "lacks commits that clients may have seen",
    [CANDIDATE_BARRED] = "refuses what a failover needs",
    [CANDIDATE_TIMELINE_UNKNOWN] =
        "has not shown its timeline: it still replays its own WAL, or refuses IDENTIFY_SYSTEM",
    [CANDIDATE_COLLATION] =
        "may have other collations than the primary: only a command with --to promotes it",
    [CANDIDATE_SECOND] = "must wait, because another node was told to promote and may still do "
                         "so: stop or restart that node to withdraw the order",
    [CANDIDATE_FORKED] = "has followed another promoted node, and may lack commits of the primary",
};

const char *candidate_reason_text(enum candidate_reason r)
{
    return (unsigned)r < CANDIDATE_NR ? reasons[r] : "is in an invalid state";
}

void candidate_reasons(const struct view *v, const struct candidate_list *list, int primary,
                       struct strbuf *out)
{
    BUG_ON(primary >= v->n_nodes);
    const size_t start = out->n;
    for (int i = 0; i < v->n_nodes; i++)
        if (i != primary)
            strbuf_addf(out, "%s%s %s", out->n > start ? "; " : "", v->nodes[i].name,
                        candidate_reason_text(list->reason[i]));
}
