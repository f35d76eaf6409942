#include "status.h"

#include <inttypes.h>
#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/advice.h"
#include "replication/core/decide/history.h"
#include "replication/cluster/cluster_readiness.h"
#include "manager_private.h"
#include "status_clusters.h"

static void cell_ms(struct table *t, usec_t v)
{
    table_cell_i64(t, v / USEC_PER_MS);
}

static void cell_lsn(struct table *t, lsn_t lsn)
{
    char buf[24];
    table_cell(t, lsn ? lsn_text(lsn, buf) : NULL);
}

/* What it has of its weight (slow start), how long it has been ejected, when it returns if it answers promptly. */
static void spread_cells(struct table *t, const struct cluster *c, int i)
{
    const usec_t now = clock_now(c->clock);
    const struct view_node *v = &c->view.nodes[i];
    const struct topo_node *n = i < c->topo.n_nodes ? &c->topo.nodes[i] : NULL;
    const bool reads = n && n->unreadable == READ_OK;
    table_cellf(t, "%u%%", reads ? topo_share(n, c->policy.slow_start, now) / 10 : 0);
    if (outlier_ejected(&v->outlier)) {
        cell_ms(t, now - v->outlier.ejected_at);
        cell_ms(t, outlier_left(&v->outlier, now));
    } else {
        table_cell(t, NULL);
        table_cell(t, NULL);
    }
    table_cell_bool(t, v->drained);
}

/* ---- nodes ---- */

/* Every primary counts as fenced until one is announced, as after a cold boot. It is described as
 * an old primary only if there is evidence of a later one. */
static const char *unreadable_text(const struct cluster *c, int i, enum topo_unreadable why)
{
    const int last = cluster_last_primary(c);
    const bool superseded = c->topo.writer >= 0 || (last >= 0 && last != i) ||
                            (c->decision.fenced & BIT(i)) || view_is_refused(&c->view.nodes[i]) ||
                            c->view.nodes[i].timeline < c->topo.timeline;
    return why == READ_FENCED && !superseded ? "is a primary that gets no writes yet"
                                             : topo_unreadable_text(why);
}

/* A node that is down is judged by its last observation. */
static bool awaits_major_upgrade(const struct cluster *c, const struct view_node *n)
{
    if (c->topo.writer < 0 || !n->seen || n->found)
        return false;
    const struct observation *primary = &c->view.nodes[c->topo.writer].obs;
    return n->obs.role == ROLE_REPLICA &&
           n->obs.server_version_num / 10000 < primary->server_version_num / 10000;
}

static void node_row(struct table *t, const struct cluster *c, int i)
{
    const struct view_node *v = &c->view.nodes[i];
    const struct topo_node *n = i < c->topo.n_nodes ? &c->topo.nodes[i] : NULL;
    const struct node *live = c->nodes[i];
    const enum topo_unreadable why = n ? n->unreadable : READ_UNKNOWN;
    const bool writer = i == c->topo.writer;
    char version[16];
    snprintf(version, sizeof(version), "%d.%d", v->obs.server_version_num / 10000,
             v->obs.server_version_num % 10000);
    table_cell(t, c->conf.name);
    table_cell(t, v->name);
    table_cell(t, v->host);
    table_cell_i64(t, v->port);
    table_cell(t, topo_role_name(v->seen ? v->obs.role : ROLE_UNKNOWN));
    table_cell(t, health_verdict_name(v->health.verdict));
    table_cell_bool(t, why == READ_OK);
    /* One reason: why it does not serve, else why it is suspected, else nothing. */
    if (awaits_major_upgrade(c, v))
        table_cell(t, "has an older major version and is the way back of an upgrade: keep its "
                      "data, or finish with tanist postgres upgrade");
    else if (why != READ_OK && v->health.verdict == HEALTH_OK && v->obs.role == ROLE_PRIMARY &&
             v->patroni != PATRONI_ALLOWS)
        table_cell(t, patroni_verdict_text(v->patroni));
    else if (why == READ_DRAINED && v->rolling)
        table_cell(t, "is drained for its restart by tanist roll");
    else if (why != READ_OK && v->health.verdict == HEALTH_OK)
        table_cell(t, unreadable_text(c, i, why));
    else if (v->health.verdict != HEALTH_OK)
        table_cell(t, health_reason_text(v->health.reason));
    else
        table_cell(t, writer ? "is the primary" : topo_unreadable_text(READ_OK));
    table_cell_i64(t, v->timeline);
    if (v->lag.known) {
        cell_ms(t, v->lag.time);
        table_cell_u64(t, v->lag.bytes);
    } else {
        table_cell(t, NULL);
        table_cell(t, NULL);
    }
    cell_lsn(t, v->seen ? (v->obs.role == ROLE_PRIMARY ? v->obs.flush_lsn : v->obs.replay_lsn) : 0);
    table_cell_i64(t, v->weight);
    table_cell(t, v->zone);
    if (v->health.last_ok)
        cell_ms(t, clock_now(c->clock) - v->health.last_ok);
    else
        table_cell(t, NULL);
    table_cell_f64(t, (double)live->last_duration / 1000.0, 3);
    table_cell_u64(t, live->probes);
    table_cell_u64(t, live->failures);
    table_cell(t, v->seen ? version : NULL);
    table_cell_u64(t, n ? n->role_since : 0);
}

struct table *status_nodes(struct manager *m)
{
    static const char *const columns[] = {
        "cluster",   "node",       "host",           "port",           "role",
        "state",     "readable",   "reason",         "timeline",       "lag_ms",
        "lag_bytes", "replay_lsn", "weight",         "zone",           "last_probe_ms",
        "probe_ms",  "probes",     "probe_failures", "server_version", "epoch_since"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++) {
        for (int j = 0; j < m->clusters[i]->n_nodes; j++)
            node_row(t, m->clusters[i], j);
    }
    return t;
}

struct table *status_spread(struct manager *m)
{
    static const char *const columns[] = {"cluster",       "node",       "share",
                                          "ejected_ms",    "returns_ms", "drained",
                                          "max_in_flight", "patroni",    "pending_restart"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++) {
        const struct cluster *c = m->clusters[i];
        for (int j = 0; j < c->n_nodes; j++) {
            table_cell(t, c->conf.name);
            table_cell(t, c->view.nodes[j].name);
            spread_cells(t, c, j);
            table_cell_i64(t, c->nodes[j]->conf.max_in_flight);
            table_cell(t, patroni_state_name(c->nodes[j]->patroni.known.state));
            const char *pending = c->view.nodes[j].obs.pending_restart;
            table_cell(t, *pending ? pending : NULL);
        }
    }
    return t;
}

/* ---- lag ---- */

static void lag_row(struct table *t, const struct cluster *c, int i)
{
    const struct view_node *v = &c->view.nodes[i];
    const struct lag_policy *p = &c->policy.lag;
    const enum topo_unreadable why =
        i < c->topo.n_nodes ? c->topo.nodes[i].unreadable : READ_UNKNOWN;
    table_cell(t, c->conf.name);
    table_cell(t, v->name);
    table_cell_bool(t, why == READ_OK);
    if (why == READ_EJECTED)
        table_cellf(t, "%s (%s)", topo_unreadable_text(why),
                    outlier_reason_text(v->outlier.reason));
    else
        table_cell(t, unreadable_text(c, i, why));
    if (v->lag.known) {
        cell_ms(t, v->lag.time);
        table_cell_u64(t, v->lag.bytes);
    } else {
        table_cell(t, NULL);
        table_cell(t, NULL);
    }
    cell_ms(t, p->max_lag);
    table_cell_u64(t, p->max_lag_bytes);
    cell_ms(t, p->max_lag / 100 * p->resume_percent);
    table_cell_u64(t, p->max_lag_bytes / 100 * (uint64_t)p->resume_percent);
    cell_lsn(t, v->seen ? v->obs.receive_lsn : 0);
    cell_lsn(t, v->seen ? v->obs.replay_lsn : 0);
    cell_lsn(t, lag_history_newest(&c->view.history));
    table_cell_bool(t, v->seen && v->obs.streaming);
    table_cell_bool(t, v->seen && v->obs.replay_paused);
    table_cell(t, v->zone);
    table_cell_i64(t, v->weight);
    spread_cells(t, c, i);
}

struct table *status_lag(struct manager *m)
{
    static const char *const columns[] = {
        "cluster",    "node",          "eligible",  "reason",       "lag_ms",       "lag_bytes",
        "max_lag_ms", "max_lag_bytes", "resume_ms", "resume_bytes", "received_lsn", "replay_lsn",
        "writer_lsn", "streaming",     "paused",    "zone",         "weight",       "share",
        "ejected_ms", "returns_ms",    "drained"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++) {
        const struct cluster *c = m->clusters[i];
        for (int j = 0; j < c->n_nodes; j++) {
            if (c->view.nodes[j].seen && c->view.nodes[j].obs.role == ROLE_REPLICA)
                lag_row(t, c, j);
        }
    }
    return t;
}

struct table *status_events(struct manager *m)
{
    return events_after(m->events, 0);
}

struct table *status_events_after(struct manager *m, int64_t id)
{
    return events_after(m->events, id);
}

int64_t status_last_event(struct manager *m)
{
    return events_last(m->events);
}

/* ---- failover ---- */

static void failover_row(struct table *t, const struct cluster *c)
{
    const struct failover *f = &c->failover;
    const usec_t now = clock_now(c->clock);
    const bool running = failover_running(f);
    char moves[1024];
    struct strbuf b;
    strbuf_init(&b, moves, sizeof(moves));
    for (int i = 0; i < f->n_moves; i++)
        strbuf_addf(&b, "%s%s (%s)", i ? ", " : "", failover_state_name(f->moves[i].to),
                    f->moves[i].reason);
    table_cell(t, c->conf.name);
    table_cell(t, failover_state_name(failover_state_of(f)));
    if (running) {
        cell_ms(t, now - f->since);
        cell_ms(t, f->deadline - now);
    } else {
        table_cell(t, NULL);
        table_cell(t, NULL);
    }
    table_cell_u64(t, c->topo.epoch);
    table_cell(t, c->topo.writer >= 0 ? c->topo.nodes[c->topo.writer].name : NULL);
    table_cell(t, running && f->candidate >= 0 ? c->view.nodes[f->candidate].name : NULL);
    table_cell(t, running && f->n_moves ? f->moves[f->n_moves - 1].reason
                                        : decide_verdict_text(c->decision.verdict));
    table_cell(t, moves);
    if (c->scheduled.at)
        cell_ms(t, c->scheduled.at - now);
    else
        table_cell(t, NULL);
    table_cell_bool(t, c->failover_conf.node_command[0] || c->failover_conf.rejoin_command[0]);
}

struct table *status_failover(struct manager *m)
{
    static const char *const columns[] = {"cluster",    "state",         "since_ms",  "deadline_ms",
                                          "epoch",      "writer",        "candidate", "reason",
                                          "last_moves", "planned_in_ms", "repairs"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        failover_row(t, m->clusters[i]);
    return t;
}

/* ---- clusters ---- */

static const char *mode_name(enum failover_mode mode)
{
    switch (mode) {
    case FAILOVER_AUTOMATIC:
        return "automatic";
    case FAILOVER_MANUAL:
        return "manual";
    case FAILOVER_FOLLOW:
        return "follow";
    case FAILOVER_MODE_NR:
        break;
    }
    return "?";
}

static bool starts_primary(const struct cluster *c)
{
    const int w = cluster_last_primary(c);
    const enum node_repair_state s = w < 0 ? NODE_REPAIR_NONE : c->nodes[w]->repair.state;
    return (s == NODE_REPAIR_STARTING || s == NODE_REPAIR_RETRYING) &&
           c->view.nodes[w].health.reason != HEALTH_SILENT;
}

/* What is wrong, and what to do. While a run is under way it is being mended. */
static void advice_cells(struct table *t, const struct cluster *c, const struct readiness *r)
{
    char text[512] = "";
    const struct advice_facts facts = {.view = &c->view,
                                       .memory = &c->memory,
                                       .decision = &c->decision,
                                       .mode = c->policy.decide.mode,
                                       .planned = c->planned.state,
                                       .starts_primary = starts_primary(c)};
    const bool running = failover_running(&c->failover);
    const int rival = c->topo.writer < 0 ? history_rival(&c->view, &c->memory, &c->decision) : -1;
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    if (cluster_election_follows(&c->election) && !cluster_election_sees_leader(&c->election)) {
        cluster_election_describe(c, &b);
    } else if (!running && rival >= 0) {
        history_describe(&c->view, &c->memory, rival, &b);
    } else if (!running) {
        const struct advice a = advise(&facts);
        advice_text(&c->view, &a, text, sizeof(text));
        status_sites_advise(c, text, sizeof(text));
        if (!text[0])
            cluster_synchronous_advise(c, r, &b);
        if (!text[0] && !r->hint && !r->can_fail_over && cluster_election_follows(&c->election))
            cluster_election_describe(c, &b);
    }
    table_cell(t, running ? "failover" : decide_verdict_name(c->decision.verdict));
    table_cell(t, text[0] && !(c->maintenance & MAINTENANCE_HOLD) ? text : r->hint);
}

static void readiness_cells(struct table *t, const struct readiness *r)
{
    table_cell_bool(t, r->can_write);
    table_cell(t, write_reason_name(r->write));
    table_cell(t, write_reason_text(r->write));
    table_cell(t, failover_reason_name(r->failover));
    table_cell_bool(t, r->ready);
    table_cell_bool(t, r->accepts_logins);
    table_cell_bool(t, r->healthy);
}

/* A follower without etcd does not know which replica the leader would choose. */
static void because_cell(struct table *t, const struct cluster *c, const struct readiness *r)
{
    if (!r->can_fail_over || !cluster_election_follows(&c->election)) {
        status_because_cell(t, c, r);
        return;
    }
    char text[ERR_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    cluster_election_describe(c, &b);
    table_cell(t, text);
}

static void cluster_row(struct table *t, struct cluster *c, bool stopping)
{
    const struct readiness r = cluster_readiness(c, stopping);
    table_cell(t, c->conf.name);
    table_cell_u64(t, c->topo.epoch);
    table_cell_u64(t, c->topo.version);
    table_cell_i64(t, c->topo.timeline);
    table_cell(t, c->topo.writer >= 0 ? c->topo.nodes[c->topo.writer].name : NULL);
    table_cell(t, c->maintenance ? "maintenance" : mode_name(c->policy.decide.mode));
    table_cell(t, cluster_authority(c) == AUTHORITY_HELD ? "held" : "not held");
    table_cell_bool(t, r.can_fail_over);
    because_cell(t, c, &r);
    /* An identifier is no quantity, and programs that take it for one round it. */
    table_cellf(t, "%" PRIu64, c->topo.system_identifier);
    table_cell_i64(t, c->n_nodes);
    status_quorum_cells(t, c, &r);
    advice_cells(t, c, &r);
    readiness_cells(t, &r);
    status_protection_cells(t, c, &r);
    status_warnings_cells(t, c);
}

void status_note_failed_checks(struct manager *m, uint64_t clusters)
{
    for (int i = 0; i < m->n_clusters; i++)
        m->clusters[i]->checks.check_fails = (clusters >> i) & 1;
}

void status_add_failed_journals(struct manager *m, struct table *t)
{
    for (int i = 0; i < m->n_clusters; i++) {
        const struct cluster *c = m->clusters[i];
        if (!c->journal.broken)
            continue;
        table_cell(t, c->conf.name);
        table_cell(t, "journal");
        table_cell(t, NULL);
        table_cell_time(t, c->journal.broken_since);
        table_cell(t, c->journal.error.text);
        table_cell(t, c->coord || !c->policy.quorum.k
                          ? "a restart of tanist would read an outdated journal; free space in "
                            "state_dir, or repair it"
                          : "no failover starts, and the quorum does not change; free space in "
                            "state_dir, or repair it");
    }
}

void status_note_no_rules(struct manager *m, int cluster, bool no_rules)
{
    BUG_ON(cluster < 0 || cluster >= m->n_clusters);
    m->clusters[cluster]->checks.no_rules = no_rules;
}

struct readiness status_readiness(struct manager *m, int cluster, bool stopping)
{
    BUG_ON(cluster < 0 || cluster >= m->n_clusters);
    return cluster_readiness(m->clusters[cluster], stopping);
}

struct table *status_clusters(struct manager *m, bool stopping)
{
    static const char *const columns[] = {"cluster",
                                          "epoch",
                                          "version",
                                          "timeline",
                                          "writer",
                                          "mode",
                                          "authority",
                                          "failover_possible",
                                          "because",
                                          "system_identifier",
                                          "nodes",
                                          "quorum",
                                          "failover_safe",
                                          "safe_because",
                                          "weak_commits",
                                          "verdict",
                                          "advice",
                                          "can_write",
                                          "write_reason",
                                          "write_because",
                                          "failover_reason",
                                          "ready",
                                          "accepts_logins",
                                          "healthy",
                                          "quorum_yielded",
                                          "losable_zones",
                                          "blocking_zones",
                                          "two_primaries",
                                          "refused_sessions",
                                          "lost_commits",
                                          "last_primary",
                                          "last_primary_because",
                                          "archive_backlog",
                                          "archive_segments",
                                          "archive_wait_ms"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        cluster_row(t, m->clusters[i], stopping);
    return t;
}

int status_server_version(const struct manager *m, int cluster, int node)
{
    const struct cluster *c = cluster < m->n_clusters ? m->clusters[cluster] : NULL;
    return c && node < c->view.n_nodes ? c->view.nodes[node].obs.server_version_num : 0;
}

struct sync_nodes status_sync_nodes(const struct manager *m, int cluster)
{
    BUG_ON(cluster < 0 || cluster >= m->n_clusters);
    const struct cluster *c = m->clusters[cluster];
    return sync_nodes_of(&c->view, cluster_last_primary(c), c->memory.quorum.secret);
}

bool status_maintenance(const struct manager *m, int cluster)
{
    return cluster < m->n_clusters && m->clusters[cluster]->maintenance;
}

struct table *status_runs(struct manager *m)
{
    static const char *const columns[] = {"cluster", "kind", "result", "runs", "held_us"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters * 4; i++) {
        const bool planned = i & 2, good = i & 1;
        const struct cluster_runs *runs = &m->clusters[i / 4]->past.runs[planned][good];
        table_cell(t, m->clusters[i / 4]->conf.name);
        table_cell(t, planned ? "switchover" : "failover");
        table_cell(t, good ? "done" : "aborted");
        table_cell_u64(t, runs->n);
        table_cell_i64(t, runs->held);
    }
    return t;
}
