/* What is published of a decision, and what is remembered of it. */
#include "decide.h"

#include <stddef.h>
#include <string.h>

#include "proof.h"
#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/str.h"
#include "alias.h"
#include "sync_standbys.h"

/* Two nodes that were promoted apart from each other give their timelines the same number. */
static bool has_rival(const struct view *v, int writer)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (i != writer && v->nodes[i].obs.role == ROLE_PRIMARY &&
            v->nodes[i].obs.system_identifier == v->nodes[writer].obs.system_identifier &&
            v->nodes[i].timeline == v->nodes[writer].timeline)
            return true;
    return false;
}

/* Only a receiver that streams tells whose timeline of that number a replica is on. */
static bool may_follow_another(const struct view *v, int i, int writer)
{
    if (writer < 0)
        return false;
    if (!v->nodes[i].obs.streaming)
        return has_rival(v, writer);
    const int up = view_upstream(v, i);
    return up >= 0 && up != writer &&
           (v->nodes[up].obs.role == ROLE_PRIMARY || v->nodes[up].timeline < v->nodes[i].timeline);
}

/* Node i is a primary, and not the writer. */
static enum topo_unreadable why_no_writer(const struct view *v, int i, const struct topology *t)
{
    if (t->writer >= 0 && alias_of(v, i, t->writer))
        return READ_NOT_REPLICA;
    return t->timeline && v->nodes[i].timeline > t->timeline ? READ_PROMOTED : READ_FENCED;
}

/* Any other position may be one of another branch. The lag alone does not tell: in the first snapshot of a writer, it is still
 * measured against the one before. */
static bool is_level(const struct view *v, int i, int writer)
{
    const struct view_node *n = &v->nodes[i];
    const lsn_t end = view_position(v, writer);
    return n->lag.known && n->lag.bytes == 0 && n->obs.replay_lsn == end &&
           view_position(v, i) == end;
}

static enum topo_unreadable why_unreadable(const struct view *v, int i, const struct topology *t)
{
    const struct view_node *n = &v->nodes[i];
    if (n->health.verdict == HEALTH_DOWN)
        return n->health.reason == HEALTH_STARTING_LONG ? READ_STARTING : READ_DOWN;
    if (n->health.reason == HEALTH_STARTING)
        return READ_STARTING;
    if (!n->seen || n->health.verdict == HEALTH_UNKNOWN)
        return READ_UNKNOWN;
    if (t->system_identifier && n->obs.system_identifier != t->system_identifier)
        return READ_FOREIGN;
    if (n->found && !t->system_identifier)
        return READ_UNCHECKED;
    if (i == t->writer)
        return READ_OK;
    if (n->obs.role == ROLE_PRIMARY)
        return why_no_writer(v, i, t);
    if (n->obs.role != ROLE_REPLICA)
        return READ_NOT_REPLICA;
    if (n->shutdown != SHUTDOWN_NONE)
        return READ_STARTING;
    if (t->no_positions)
        return READ_NO_POSITIONS;
    if ((t->timeline && n->timeline != t->timeline) || !proof_may_read(v, i) ||
        may_follow_another(v, i, t->writer))
        return READ_TIMELINE;
    if (n->drained)
        return READ_DRAINED;
    if (n->leaving)
        return READ_LEAVING;
    if (outlier_ejected(&n->outlier))
        return READ_EJECTED;
    /* While the primary is down no replica can stream, so only the lag decides. The exception is a
     * replica that has not yet replayed the WAL on its own disk, which may lead to a later
     * timeline. */
    bool writer_ok = t->writer >= 0 && v->nodes[t->writer].health.verdict == HEALTH_OK;
    if (writer_ok ? !n->obs.streaming && !is_level(v, i, t->writer) : n->obs.unread_wal)
        return READ_NOT_STREAMING;
    return n->lag_class;
}

/* A writer that becomes a replica begins anew, too. */
static usec_t readable_since(const struct topo_node *before, const struct topo_node *n,
                             const struct decide_publish *what)
{
    static const usec_t FIRST_LOOK = 5 * USEC_PER_SEC;
    if (n->unreadable != READ_OK)
        return 0;
    if (before && before->unreadable == READ_OK && before->role == n->role)
        return before->readable_since;
    const bool is_new = !before || before->unreadable == READ_UNKNOWN;
    return is_new && what->now - what->began < FIRST_LOOK ? TOPO_ALWAYS : what->now;
}

static bool is_deposed(const struct view *v, int i, const struct topology *t)
{
    const struct view_node *n = &v->nodes[i];
    return i != t->writer && n->seen && n->obs.role == ROLE_PRIMARY &&
           (patroni_ends_transactions(n->patroni) || (v->follows && decide_superseder(v, i) >= 0));
}

/* A primary that is down may only stand still, so it keeps its transactions until another node is to take its place. */
static bool is_given_up(const struct view *v, int i, const struct topology *t,
                        const struct decide_publish *what)
{
    const struct view_node *n = &v->nodes[i];
    if (i == t->writer || n->health.verdict != HEALTH_DOWN || n->obs.role != ROLE_PRIMARY)
        return false;
    for (int k = 0; k < v->n_nodes; k++)
        if (v->nodes[k].health.verdict != HEALTH_DOWN && v->nodes[k].obs.role == ROLE_PRIMARY)
            return true;
    return what->replacing || what->announced || t->writer >= 0;
}

/* A primary that answers again after a silence needs a moment to be named the writer, as through etcd. To show it as fenced
 * meanwhile would end the sessions that it has kept. */
static bool is_returning(const struct topo_node *before, const struct view_node *n,
                         const struct topology *t, const struct decide_publish *what)
{
    static const usec_t NAMED_WITHIN = 2 * USEC_PER_SEC;
    return t->writer == TOPO_NO_WRITER && !what->replacing && before->unreadable == READ_DOWN &&
           !before->stopped && !before->deposed && what->now - n->health.since < NAMED_WITHIN;
}

/* Returns true if n is a former primary whose successor is not published in t yet. Once the
 * successor is published, the transactions on n are ended anyway. */
static bool is_replaced(const struct topo_node *n, const struct decide_memory *m,
                        const struct topology *t)
{
    return t->writer == TOPO_NO_WRITER && n->role == ROLE_PRIMARY && n->timeline < m->timeline;
}

static enum topo_tls tls_of(const struct view *v, int primary)
{
    enum topo_tls tls = TOPO_TLS_UNKNOWN;
    for (int i = 0; i < v->n_nodes && tls != TOPO_TLS_OFFERED; i++)
        if (v->nodes[i].seen && (primary < 0 || i == primary))
            tls = v->nodes[i].obs.offers_tls ? TOPO_TLS_OFFERED : TOPO_TLS_NONE;
    return tls;
}

static void fill_node(const struct view *v, int i, const struct topology *prev, uint64_t next_epoch,
                      struct topology *out)
{
    const struct view_node *n = &v->nodes[i];
    struct topo_node *t = &out->nodes[i];
    memset(t, 0, sizeof(*t));
    (void)str_copy(t->name, sizeof(t->name), n->name);
    (void)str_copy(t->zone, sizeof(t->zone), n->zone);
    (void)str_copy(t->host, sizeof(t->host), n->host);
    (void)str_copy(t->addr, sizeof(t->addr), n->addr);
    t->port = n->port;
    t->server = n->server;
    t->weight = n->weight;
    t->drained = n->drained;
    t->role = n->seen ? n->obs.role : ROLE_UNKNOWN;
    int was = topology_find(prev, n->name);
    t->role_since =
        was >= 0 && prev->nodes[was].role == t->role ? prev->nodes[was].role_since : next_epoch;
    t->unreadable = why_unreadable(v, i, out);
    t->deposed = is_deposed(v, i, out);
    t->well = n->seen && n->health.verdict == HEALTH_OK &&
              !(n->obs.role == ROLE_PRIMARY && n->obs.read_only);
    const enum health_reason reason = n->health.reason;
    t->stopped = reason == HEALTH_REFUSED_ONCE || reason == HEALTH_REFUSED ||
                 reason == HEALTH_STARTING || reason == HEALTH_STARTING_LONG;
    /* A replica that refuses the probe's new connection may be shutting down and waiting for the
     * pooled connections, so the pools are told to close them. */
    t->shutdown =
        t->role == ROLE_REPLICA && t->unreadable == READ_STARTING ? SHUTDOWN_DRAINING : n->shutdown;
    t->no_logins = t->role == ROLE_REPLICA && n->no_logins;
    t->other_collations = n->other_collations;
    t->sorts_otherwise = n->sorts_otherwise;
    t->lag_known = n->lag.known;
    t->lag = n->lag.time;
    t->lag_bytes = n->lag.bytes;
    t->timeline = n->timeline;
    t->replay_at = n->seen ? n->obs.position_at : 0;
    /* WAL from an archive is replayed without being received. */
    t->mid_record = t->role == ROLE_REPLICA && (n->obs.receive_lsn != n->obs.replay_lsn ||
                                                (!n->obs.streaming && n->lag.bytes > 0));
    t->visible_at = n->visible_at;
    const int primary = out->writer >= 0 ? out->writer : v->history_of;
    if (primary >= 0 && primary != i)
        t->skew = clock_offset_skew(&n->clock, &v->nodes[primary].clock);
    t->fresh_at = n->fresh_at;
    t->complete_at = n->complete_at;
    t->settings_version = n->obs.settings_version;
    t->defaults_hash = n->obs.defaults_hash;
    t->databases_hash = n->obs.databases_hash;
    t->senders_version = n->obs.senders_version;
    t->keepalive = n->obs.keepalive;
    t->incarnation = n->seen ? n->obs.postmaster_start : 0;
    t->connections_max = n->obs.max_connections > 0 ? (uint32_t)n->obs.max_connections : 0;
    /* The session that finds peers is not a part of node_headroom. A superuser has a reserved place for it. */
    if (t->role == ROLE_PRIMARY && n->obs.no_superuser && t->connections_max > 1)
        t->connections_max--;
    if (n->seen)
        t->replay_lsn = n->obs.role == ROLE_PRIMARY ? n->obs.flush_lsn : n->obs.replay_lsn;
}

/* The newest forks that fit. Without a writer the last known lineage holds. */
static void fill_lineage(const struct view *v, const struct topology *prev, struct topology *out)
{
    const struct timeline_history *h = out->writer >= 0 ? &v->nodes[out->writer].obs.lineage : NULL;
    if (!h && prev->timeline == out->timeline) {
        out->lineage_known = prev->lineage_known;
        out->n_forks = prev->n_forks;
        memcpy(out->forks, prev->forks, sizeof(out->forks));
        return;
    }
    if (!h || h->timeline == 0 || h->timeline != out->timeline)
        return;
    const int skip = h->n > TOPO_FORKS_MAX ? h->n - TOPO_FORKS_MAX : 0;
    out->lineage_known = true;
    out->n_forks = (uint8_t)(h->n - skip);
    for (int i = 0; i < out->n_forks; i++)
        out->forks[i] = (struct topo_fork){h->forks[skip + i].timeline, h->forks[skip + i].end};
}

static void fill_confirmed(const struct view *v, const struct decide_memory *m,
                           struct topology *out)
{
    struct sync_standbys s;
    if (!m->quorum.n || v->peers_of != out->writer)
        return;
    sync_standbys_of(v->nodes[out->writer].obs.synchronous_standby_names, &v->peers, false, &s);
    out->sample.has_quorum = s.needed > 0;
    out->sample.confirmed_lsn = s.confirmed;
}

/* FNV-1a; never 0 of a text that is there. */
static uint64_t commit_hash(const char *text)
{
    const uint64_t h = fnv64(slice_of(text));
    if (!*text)
        return 0;
    return h ? h : 1;
}

bool decide_topology(const struct view *v, const struct decide_memory *m,
                     const struct topology *prev, const struct decide_publish *what,
                     struct topology *out)
{
    BUG_ON(out == prev);
    BUG_ON(what->writer >= (int)v->n_nodes);
    uint64_t next = (prev->epoch > m->epoch ? prev->epoch : m->epoch) + 1;
    if (what->epoch_min > prev->epoch)
        next = what->epoch_min;                       /* The run has journaled this one already. */
    memset(out, 0, offsetof(struct topology, nodes)); /* fill_node does the rest */
    (void)str_copy(out->cluster, sizeof(out->cluster), v->cluster);
    /* Whoever chose the writer looked at the view some moments ago: only a primary may be announced. */
    const struct view_node *w = what->writer < 0 ? NULL : &v->nodes[what->writer];
    const bool is_primary = w && w->seen && w->obs.role == ROLE_PRIMARY;
    out->writer = (int16_t)(is_primary ? what->writer : TOPO_NO_WRITER);
    out->holding = !is_primary && (w || what->holding);
    out->n_nodes = v->n_nodes;
    out->version = prev->version + 1;
    out->system_identifier = m->system_identifier ? m->system_identifier : prev->system_identifier;
    out->timeline = m->timeline > prev->timeline ? m->timeline : prev->timeline;
    if (is_primary) {
        out->timeline = w->timeline;
        out->system_identifier = w->obs.system_identifier;
        if (v->history_of == what->writer)
            out->sample = v->sample;
        fill_confirmed(v, m, out);
        memcpy(out->commit_defaults, w->obs.commit_defaults, sizeof(out->commit_defaults));
        out->commit_hash = commit_hash(out->commit_defaults);
        out->synchronous = w->obs.synchronous_standby_names[0] != '\0';
    } else {
        memcpy(out->commit_defaults, prev->commit_defaults, sizeof(out->commit_defaults));
        out->commit_hash = prev->commit_hash;
        out->synchronous = prev->synchronous;
        /* Transactions go on on the old primary during a switchover or a hold. */
        if (v->visible.timeline == out->timeline) {
            out->sample.visible_lsn = v->visible.lsn;
            out->sample.visible_at = v->visible.at;
        }
    }
    fill_lineage(v, prev, out);
    out->tls = tls_of(v, is_primary ? what->writer : -1);
    for (int i = 0; i < v->n_nodes; i++)
        out->no_positions |=
            view_of_cluster(&v->nodes[i], out->system_identifier) && v->nodes[i].obs.no_positions;
    for (int i = 0; i < v->n_nodes; i++) {
        const int was = topology_find(prev, v->nodes[i].name);
        fill_node(v, i, prev, next, out);
        out->nodes[i].deposed |= what->announced && is_replaced(&out->nodes[i], m, out);
        out->nodes[i].deposed |= is_given_up(v, i, out, what);
        if (out->nodes[i].unreadable == READ_FENCED && was >= 0 &&
            is_returning(&prev->nodes[was], &v->nodes[i], out, what))
            out->nodes[i].unreadable = READ_DOWN;
        out->nodes[i].readable_since =
            readable_since(was >= 0 ? &prev->nodes[was] : NULL, &out->nodes[i], what);
    }
    out->epoch = prev->epoch;
    bool moved =
        prev->version == 0 || prev->epoch < what->epoch_min || !topology_same_rules(prev, out);
    if (moved)
        out->epoch = next;
    return moved;
}

void decide_remember(struct decide_memory *m, const struct topology *t)
{
    if (t->epoch > m->epoch)
        m->epoch = t->epoch;
    if (t->writer < 0)
        return;
    const struct topo_node *w = &t->nodes[t->writer];
    m->system_identifier = t->system_identifier;
    decide_remember_primary(m, w->name, t->timeline, w->replay_lsn);
}

void decide_set_lsn(struct decide_memory *m, lsn_t lsn)
{
    m->writer_lsn = lsn;
    m->admitted_lsn = 0;
}

void decide_raise_lsn(struct decide_memory *m, lsn_t lsn)
{
    if (lsn <= m->writer_lsn)
        return;
    m->admitted_lsn = decide_admitted_lsn(m);
    m->writer_lsn = lsn;
}

lsn_t decide_admitted_lsn(const struct decide_memory *m)
{
    return m->admitted_lsn ? m->admitted_lsn : m->writer_lsn;
}

void decide_remember_primary(struct decide_memory *m, const char *node, uint32_t timeline,
                             lsn_t lsn)
{
    if (strcmp(m->writer, node) != 0) {
        /* Promoted by us: its names are in force. By somebody else: nothing is known of its commits. */
        if (!strcmp(m->target, node))
            m->quorum = m->plan;
        else
            m->quorum.n = 0;
        m->plan.n = 0;
        m->writer_start = 0;
        m->demoted[0] = '\0';
    }
    (void)str_copy(m->writer, sizeof(m->writer), node);
    m->timeline = timeline;
    decide_set_lsn(m, lsn);
    m->target[0] = '\0';
    m->step = 0;
    m->kind = 0;
}
