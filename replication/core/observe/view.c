#include "view.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

void view_init(struct view *v, const char *cluster)
{
    memset(v, 0, sizeof(*v));
    (void)str_copy(v->cluster, sizeof(v->cluster), cluster);
    v->history_of = -1;
    v->peers_of = -1;
}

int view_add_node(struct view *v, const char *name)
{
    if (v->n_nodes == TOPO_NODES_MAX)
        return -1;
    struct view_node *n = &v->nodes[v->n_nodes];
    memset(n, 0, sizeof(*n));
    (void)str_copy(n->name, sizeof(n->name), name);
    n->weight = 1;
    n->promotable = true;
    n->port = 5432;
    health_init(&n->health);
    return v->n_nodes++;
}

static int index_after_removal(int index, int removed, int last)
{
    return index == removed ? -1 : index == last ? removed : index;
}

void view_remove_node(struct view *v, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const int last = --v->n_nodes;
    if (i != last)
        v->nodes[i] = v->nodes[last];
    v->history_of = index_after_removal(v->history_of, i, last);
    v->peers_of = index_after_removal(v->peers_of, i, last);
}

bool view_of_cluster(const struct view_node *n, uint64_t system_identifier)
{
    return n->seen && (!system_identifier || n->obs.system_identifier == system_identifier);
}

int view_find(const struct view *v, const char *name)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (!strcmp(v->nodes[i].name, name))
            return i;
    return -1;
}

lsn_t view_position(const struct view *v, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    return v->nodes[i].seen ? observe_position(&v->nodes[i].obs) : 0;
}

lsn_t view_position_on_timeline(const struct view *v, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct view_node *n = &v->nodes[i];
    return n->obs.position_at > n->obs.sent_at ? n->probed_lsn : view_position(v, i);
}

lsn_t view_position_against(const struct view *v, int i, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const lsn_t has = view_position(v, i);
    const struct view_node *n = &v->nodes[i], *w = &v->nodes[primary];
    if (n->obs.role != ROLE_REPLICA || n->timeline != w->timeline || has <= n->obs.receive_lsn)
        return has;
    const lsn_t replayed = observe_discount_switch(&w->obs, has);
    return n->obs.receive_lsn > replayed ? n->obs.receive_lsn : replayed;
}

/* A running replica follows no timeline that began before its replay position. Source: rescanLatestTimeLine in xlogrecovery.c. */
lsn_t view_position_within(const struct view *v, int i, uint32_t timeline)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct view_node *n = &v->nodes[i];
    if (n->timeline <= timeline)
        return view_position(v, i);
    for (size_t k = 0; k < ARRAY_LEN(n->replayed); k++)
        if (n->replayed[k].timeline == timeline)
            return n->replayed[k].lsn;
    return 0;
}

/* The control file of a replica without a receiver may name an older timeline than it was known to be on. What was
 * known holds as long as the node did not go back (a rebuilt one does, and one that was a primary has been rebuilt, or it
 * was stopped cleanly and its control file is right). */
static uint32_t timeline_of(const struct view_node *n, const struct observation *o)
{
    if (o->role == ROLE_PRIMARY || n->obs.role == ROLE_PRIMARY || o->timeline_received ||
        !n->timeline)
        return o->timeline;
    if (o->timeline_identified && o->postmaster_start != n->obs.postmaster_start)
        return o->timeline;
    if (o->timeline_identified)
        return MAX(o->timeline, n->shown_timeline);
    bool same_cluster = n->obs.system_identifier == o->system_identifier;
    if (!same_cluster || o->replay_lsn < n->obs.replay_lsn ||
        o->control_timeline < n->obs.control_timeline)
        return o->timeline;
    return n->timeline > o->timeline ? n->timeline : o->timeline;
}

void view_tilt(struct view *v, bool tilt, usec_t now)
{
    v->tilt = tilt;
    for (int i = 0; tilt && i < v->n_nodes; i++)
        if (v->nodes[i].health.suspect_at)
            v->nodes[i].health.suspect_at = now;
}

void view_recall(struct view *v, int i, uint64_t system_identifier, uint32_t timeline, lsn_t lsn)
{
    BUG_ON(i < 0 || i >= v->n_nodes || v->nodes[i].seen);
    v->nodes[i].timeline = timeline;
    v->nodes[i].obs.system_identifier = system_identifier;
    v->nodes[i].obs.replay_lsn = lsn;
}

uint64_t view_on_timeline(const struct view *v, uint32_t timeline)
{
    uint64_t on = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (timeline && v->nodes[i].timeline == timeline && v->nodes[i].obs.role != ROLE_PRIMARY)
            on |= UINT64_C(1) << i;
    return on;
}

static bool differs(const struct observation *a, const struct observation *b)
{
    return a->role != b->role || a->system_identifier != b->system_identifier ||
           a->streaming != b->streaming || a->postmaster_start != b->postmaster_start ||
           a->sender_port != b->sender_port || strcmp(a->sender_host, b->sender_host) != 0;
}

/* More time has passed at the node than here: our machine was paused, and its clocks with it. */
static bool overslept(const struct view_node *n, const struct observation *o)
{
    static const usec_t DRIFT = 100 * USEC_PER_MS;
    return o->outcome == OBSERVE_OK && n->obs.clock &&
           o->clock - n->obs.clock > o->received_at - n->clock_asked + DRIFT;
}

/* A time-out tells nothing of what is there. A server that is starting may have served until a moment ago, or may do so next. */
static void watch(struct view_node *n, const struct observation *o)
{
    if (o->outcome != OBSERVE_OK && o->outcome != OBSERVE_REFUSED && o->outcome != OBSERVE_STARTING)
        return;
    if (n->watched_to == 0 || o->sent_at - n->watched_to > VIEW_GAP || overslept(n, o) ||
        o->outcome == OBSERVE_STARTING)
        n->watched_from = o->sent_at;
    n->watched_to = o->sent_at;
}

/* Returns true if `other` fell silent together with the node of health a, which has come back. `other` may not be suspect yet; it
 * then counts if it has answered no probe that was sent after a became suspect. */
static bool together(const struct health *a, const struct view_node *other,
                     const struct health_policy *p)
{
    const struct health *b = &other->health;
    if (!b->suspect_at)
        return other->obs.sent_at <= a->suspect_at;
    const usec_t round = p->check_interval + p->check_timeout; /* every node is asked within it */
    const usec_t apart = health_trouble(a) - health_trouble(b);
    return apart <= round && -apart <= round;
}

/* Node i answers again; `was` is its health before. If most nodes had fallen together, what stood still was the machine under
 * them or the way there, and they come back in any order: the silence of the others says nothing yet. */
static bool woke(struct view *v, int i, const struct health *was, const struct health_policy *p)
{
    uint64_t fallen = 0;
    int n_fallen = 1, n_steady = 0; /* i, and nobody yet */
    for (int j = 0; j < v->n_nodes; j++) {
        const struct health *h = &v->nodes[j].health;
        if (j == i)
            continue;
        if (together(was, &v->nodes[j], p)) {
            fallen |= UINT64_C(1) << j;
            n_fallen++;
        } else {
            n_steady += h->verdict == HEALTH_OK;
        }
    }
    bool changed = false;
    for (int j = 0; j < v->n_nodes && n_fallen > n_steady; j++)
        if ((fallen >> j) & 1)
            changed |= health_forgive(&v->nodes[j].health, v->nodes[i].health.last_ok);
    return changed;
}

/* A WAL record names the position of the one before it. So a replica replays WAL of another history only if a record of each has the
 * same bounds. slots_withheld.h guards against that chance. */
static void watch_replay(struct view_node *n, const struct observation *o)
{
    const bool extended = n->wal_end_at && o->replay_lsn > n->wal_end;
    if (extended)
        n->extended_after = n->wal_end_at;
    /* More WAL may still come from its own disk or from the archive, which has the old history. */
    if (o->role != ROLE_REPLICA || o->unread_wal || (o->restores && !o->streaming)) {
        n->wal_end_at = 0;
    } else if (extended || !n->wal_end_at || observe_position(o) == n->wal_end) {
        n->wal_end = observe_position(o);
        n->wal_end_at = o->sent_at;
    }
}

/* A replica whose stream had ended has received more, so its source has run again. Call this before o is stored. */
static void watch_source(struct view *v, int i, const struct observation *o)
{
    struct view_node *n = &v->nodes[i];
    if (n->seen && o->receive_lsn > n->probed_lsn)
        n->streamed_at = n->obs.sent_at;
    if (!n->seen || n->obs.role != ROLE_REPLICA || n->obs.streaming ||
        o->receive_lsn <= n->probed_lsn)
        return;
    const int source = view_pointed_at(v, i);
    if (source < 0 || v->nodes[source].health.last_ok >= n->obs.sent_at)
        return;
    v->nodes[source].ran_unseen_at = o->received_at;
    if (n->resumed_at <= v->nodes[source].health.last_ok) {
        n->resumed_at = o->received_at;
        n->resumed_from = n->probed_lsn;
    }
}

static void watch_timeline(struct view_node *n, const struct observation *o)
{
    n->shown_timeline = MAX(n->shown_timeline, o->timeline);
    if (o->timeline_identified)
        n->identified_lsn = observe_position(o);
    if (o->role != ROLE_REPLICA || !o->timeline_received)
        return;
    if (n->replayed[0].timeline != o->timeline)
        n->replayed[1] = n->replayed[0];
    n->replayed[0] = (struct view_replayed){.timeline = o->timeline, .lsn = o->replay_lsn};
}

/* Call this before o is stored. */
static void watch_recovery(struct view_node *n, const struct observation *o)
{
    const bool restarted = n->obs.postmaster_start != o->postmaster_start;
    if (restarted || o->role != ROLE_REPLICA)
        n->promotion_orders = 0;
    if (!o->in_restore_command)
        n->restoring_since = 0;
    else if (!n->restoring_since || restarted || o->replay_lsn != n->obs.replay_lsn)
        n->restoring_since = o->sent_at;
}

static bool take_probe(struct view *v, int i, const struct health_policy *p,
                       const struct observation *o)
{
    struct view_node *n = &v->nodes[i];
    struct health was = n->health;
    bool changed = health_probed(&n->health, p, o);
    if (!was.suspect_at && o->received_at - o->sent_at > p->check_timeout / 2)
        was.suspect_at = o->sent_at; /* almost given up, it stood still like the others */
    if (was.suspect_at && o->outcome == OBSERVE_OK)
        changed |= woke(v, i, &was, p);
    watch(n, o);
    (void)str_copy(n->sqlstate, sizeof(n->sqlstate), o->sqlstate);
    if (o->outcome != OBSERVE_OK)
        return changed;
    uint32_t timeline = timeline_of(n, o);
    if (!n->seen || timeline != n->timeline || differs(&n->obs, o)) {
        n->upstream_since = o->sent_at;
        changed = true;
    }
    if (n->seen && n->obs.postmaster_start != o->postmaster_start && o->role == ROLE_PRIMARY)
        n->restarts++;
    if (n->obs.postmaster_start != o->postmaster_start) {
        n->stall = (struct stall){0};
        n->outgrown = false;
        n->incarnation_since = o->received_at;
        n->previous_start = n->obs.postmaster_start;
        n->wal_end_at = n->extended_after = 0;
        n->shown_timeline = 0;
        n->identified_lsn = 0;
        memset(n->replayed, 0, sizeof(n->replayed));
    }
    clock_offset_measure(&n->clock, (struct clock_reading){o->clock, o->sent_at, o->clock_read_by});
    watch_replay(n, o);
    watch_recovery(n, o);
    watch_timeline(n, o);
    watch_source(v, i, o);
    bool new_primary = !n->seen || n->obs.role != ROLE_PRIMARY || n->timeline != timeline;
    if (o->role != ROLE_PRIMARY)
        n->primary_since = 0;
    else if (new_primary || !n->primary_since)
        n->primary_since = o->received_at > 0 ? o->received_at : 1;
    n->obs = *o;
    n->obs.position_at = n->clock_asked = o->sent_at;
    n->seen = true;
    n->timeline = timeline;
    n->probed_lsn = observe_position(o);
    const int source = o->role == ROLE_REPLICA ? view_source(v, i) : -1;
    if (source >= 0 || o->streaming || o->role != ROLE_REPLICA)
        n->followed_primary = source >= 0 && v->nodes[source].obs.role == ROLE_PRIMARY;
    return changed;
}

bool view_observe(struct view *v, int i, const struct health_policy *p, const struct observation *o)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    struct health *h = &v->nodes[i].health;
    const struct health was = *h;
    const bool changed = take_probe(v, i, p, o), answered = o->outcome == OBSERVE_OK;
    /* Any other outcome tells better what is wrong with the node. */
    if ((!answered && o->outcome != OBSERVE_TIMEOUT) || !stall_judge(v, i, o, p->stall_timeout))
        return changed;
    health_stalled(h, &was, o->received_at);
    return was.reason != HEALTH_STALLED;
}

bool view_shows_exposed(const struct view *v, int i, const struct observation *o)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    return o->role == ROLE_PRIMARY && o->timeline == v->exposed.timeline &&
           strcmp(v->nodes[i].name, v->exposed.primary) == 0 &&
           v->acknowledged.state == ACKNOWLEDGED_CONFIRMED &&
           v->acknowledged.incarnation == o->postmaster_start;
}

bool view_limits_below(const struct view *v, int i, int primary)
{
    BUG_ON(i < 0 || i >= v->n_nodes || primary >= v->n_nodes);
    if (primary < 0 || v->nodes[primary].obs.role != ROLE_PRIMARY)
        return false;
    for (int k = 0; k < OBSERVE_LIMITS; k++)
        if (v->nodes[i].obs.limits[k] < v->nodes[primary].obs.limits[k])
            return true;
    return false;
}

static void take_sample(struct view *v, int writer)
{
    const uint64_t system = v->nodes[writer].obs.system_identifier;
    if (v->history_of != writer || (system && v->history_system && v->history_system != system)) {
        lag_history_reset(&v->history);
        lag_history_reset(&v->inserted);
        memset(&v->sample, 0, sizeof(v->sample));
        visible_reset(&v->visible, v->nodes[writer].timeline);
        v->history_of = writer;
    }
    v->history_system = system;
    const struct view_node *w = &v->nodes[writer];
    if (!w->seen || w->obs.role != ROLE_PRIMARY)
        return;
    if (v->visible.timeline != w->timeline) {
        /* The node has moved to a promoted server, whose WAL may end before the old one's. */
        lag_history_reset(&v->history);
        lag_history_reset(&v->inserted);
        v->sample.shown = (struct shown){0};
        visible_reset(&v->visible, w->timeline);
    }
    if (w->obs.lineage.timeline != 0)
        v->lineage = w->obs.lineage;
    /* What was acknowledged: without the wait for the flush, all that was written. */
    lag_history_add(&v->history, w->obs.position_at,
                    w->obs.commit_flushes ? w->obs.flush_lsn : lsn_of_insert(w->obs.insert_lsn));
    /* A crash cuts off what was not flushed. */
    if (lsn_of_insert(w->obs.insert_lsn) < lag_history_newest(&v->inserted))
        lag_history_reset(&v->inserted);
    lag_history_add(&v->inserted, w->obs.position_at, lsn_of_insert(w->obs.insert_lsn));
    v->sample = (struct topo_sample){
        .sent_at = w->obs.position_at,
        .flush_lsn = w->obs.flush_lsn,
        .insert_lsn = w->obs.insert_lsn,
        .shown = shown_next(v->sample.shown, w->obs.shown, lsn_of_insert(w->obs.insert_lsn)),
        .visible_lsn = v->visible.lsn,
        .visible_at = v->visible.at,
        .flush_covers = w->obs.commit_flushes,
    };
}

void view_refresh(struct view *v, int writer, const struct lag_policy *p, usec_t now)
{
    BUG_ON(writer >= v->n_nodes);
    if (writer >= 0)
        take_sample(v, writer);
    for (int i = 0; i < v->n_nodes; i++) {
        struct view_node *n = &v->nodes[i];
        if (!n->seen || n->obs.role != ROLE_REPLICA) {
            n->lag = (struct lag){.known = i == writer};
            n->lag_class = READ_OK;
            n->fresh_at = n->complete_at = 0;
            continue;
        }
        n->outgrown = view_limits_below(v, i, writer) || (n->outgrown && n->obs.replay_paused);
        n->lag = lag_measure(&v->history, &n->obs, now);
        n->fresh_at = lag_fresh_at(&v->history, n->obs.replay_lsn);
        n->complete_at = lag_fresh_at(&v->inserted, n->obs.replay_lsn);
        n->lag_class = lag_judge(p, &n->lag, n->lag_class);
        if (view_is_remote(v, writer, i) && n->timeline == v->nodes[writer].timeline) {
            const usec_t until = lag_fresh_at(&v->history, view_position(v, i));
            n->received_until = until ? until : n->received_until;
        }
    }
}

int view_at(const struct view *v, const char *host, uint16_t port, int but)
{
    for (int j = 0; j < v->n_nodes && host[0]; j++) {
        const struct view_node *u = &v->nodes[j];
        /* A found node shares its host name with others, and before its first answer it may be another address of any node. */
        const bool is_there = u->found ? v->follows && u->seen && !strcmp(u->addr, host)
                                       : !strcmp(u->host, host) || !strcmp(u->addr, host);
        if (j != but && u->port == port && is_there)
            return j;
    }
    return -1;
}

int view_upstream(const struct view *v, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct view_node *n = &v->nodes[i];
    if (!n->seen || n->obs.role != ROLE_REPLICA || !n->obs.streaming)
        return -1;
    const int up = view_at(v, n->obs.sender_host, n->obs.sender_port, i);
    /* A found node may belong to another cluster whose primary has the same host name there. */
    const bool foreign =
        n->found && up >= 0 && n->obs.system_identifier != v->nodes[up].obs.system_identifier;
    return foreign ? -1 : up;
}

int view_pointed_at(const struct view *v, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const struct observation *o = &v->nodes[i].obs;
    return view_at(v, o->primary_conninfo_host, o->primary_conninfo_port, i);
}

int view_source(const struct view *v, int i)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    return v->nodes[i].obs.streaming ? view_upstream(v, i) : view_pointed_at(v, i);
}

int view_followers(const struct view *v, int i)
{
    int n = 0;
    for (int j = 0; j < v->n_nodes; j++)
        n += j != i && v->nodes[j].health.verdict != HEALTH_DOWN && view_upstream(v, j) == i;
    return n;
}

uint64_t view_found(const struct view *v)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].found)
            bits |= UINT64_C(1) << i;
    return bits;
}

uint64_t view_remote(const struct view *v, int node)
{
    BUG_ON(node >= v->n_nodes);
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (view_is_remote(v, node, i))
            bits |= BIT(i);
    return bits;
}

uint64_t view_ready(const struct view *v, int but)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (i != but && n->seen && n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA &&
            !n->obs.no_alter_system && view_may(n, MARK_QUORUM))
            bits |= UINT64_C(1) << i;
    }
    return bits & ~view_found(v);
}

uint64_t view_absent(const struct view *v, int but)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (i != but && v->nodes[i].health.verdict != HEALTH_OK &&
            v->nodes[i].obs.role != ROLE_PRIMARY)
            bits |= UINT64_C(1) << i;
    return bits & ~view_found(v);
}
