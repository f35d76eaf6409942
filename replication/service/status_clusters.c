#include "status_clusters.h"

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/cluster/cluster_collations_text.h"
#include "replication/cluster/cluster_quorum.h"
#include "replication/cluster/cluster_warnings.h"
#include "replication/core/decide/objection.h"
#include "replication/core/decide/split_brain.h"
#include "cold_start.h"
#include "manager_private.h"
#include "node_command_check.h"
#include "status.h"

static void add_barred_replicas(const struct cluster *c, struct strbuf *b)
{
    const uint64_t barred = cluster_warnings_barred(c);
    for (int i = 0; i < c->n_nodes; i++)
        if (barred & BIT(i))
            strbuf_addf(b, "; a new session on %s: %s", cluster_node_name(c, i),
                        c->nodes[i]->access.error);
}

void status_because_cell(struct table *t, const struct cluster *c, const struct readiness *r)
{
    const struct candidate_list *list = &c->readiness.candidates;
    const char *command = cluster_warnings_by_command(c);
    char why[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, why, sizeof(why));
    if (r->failover == FAILOVER_WOULD_WORK)
        strbuf_addf(&b, "%s can take over (%d candidate%s%s%s)",
                    c->view.nodes[list->preferred].name, list->n, list->n == 1 ? "" : "s",
                    command ? "; by command only: " : "", command ? command : "");
    else if (r->failover == FAILOVER_NO_CANDIDATE)
        candidate_reasons(&c->view, list, cluster_last_primary(c), &b);
    else if (r->failover == FAILOVER_NO_PRIMARY && c->decision.verdict != DECIDE_NO_AUTHORITY)
        strbuf_adds(&b, decide_verdict_text(c->decision.verdict));
    else
        strbuf_adds(&b, failover_reason_text(r->failover));
    if (r->failover == FAILOVER_WOULD_WORK && !c->policy.quorum.k && c->topo.writer >= 0 &&
        !c->view.nodes[list->source].obs.streaming && list->missing[list->source] > 0)
        strbuf_addf(&b, "; %s receives no WAL, so %llu bytes of it would be lost",
                    cluster_node_name(c, list->source),
                    (unsigned long long)list->missing[list->source]);
    add_barred_replicas(c, &b);
    table_cell(t, why);
}

/* Another member repeats the leader's last word. That gets old without a leader, and knows nothing
 * of the weak commits here. */
static enum quorum_reason shown_safety(const struct cluster *c, const struct readiness *r)
{
    const enum quorum_reason why = cluster_quorum_safe(c);
    if (why != QUORUM_OK || cluster_authority(c) == AUTHORITY_HELD)
        return why;
    if (r->failover == FAILOVER_NO_ETCD || r->failover == FAILOVER_NO_LEADER ||
        r->failover == FAILOVER_DIFFERS)
        return QUORUM_UNTOLD;
    return cluster_quorum_weak_lately(c) ? QUORUM_WEAK : why;
}

/* Outside of quorum mode, the primary's own setting tells whether commits wait. */
static void describe_replication(const struct cluster *c, struct strbuf *b)
{
    const int primary = cluster_last_primary(c);
    const bool seen = primary >= 0 && c->view.nodes[primary].seen;
    const char *names = seen ? c->view.nodes[primary].obs.synchronous_standby_names : "";
    const bool follows = c->policy.decide.mode == FAILOVER_FOLLOW;
    if (*names)
        strbuf_addf(b, "the primary has synchronous standbys, but %s",
                    follows ? "it is up to the cluster's manager to promote one of them"
                            : "only in quorum mode does a failover make sure of their "
                              "commits");
    else if (!follows)
        strbuf_adds(b, quorum_reason_text(QUORUM_OFF));
    else
        strbuf_adds(b, seen ? "replication is asynchronous" : "tanist has not seen the primary");
}

void status_quorum_cells(struct table *t, const struct cluster *c, const struct readiness *r)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    const struct quorum_config *newest = quorum_newest(&c->memory.quorum);
    const enum quorum_reason why = shown_safety(c, r);
    strbuf_init(&b, text, sizeof(text));
    if (newest && newest->k) {
        strbuf_addf(&b, "any %d of", newest->k);
        for (int i = 0; i < newest->n; i++)
            strbuf_addf(&b, "%s %s", i ? "," : "", newest->members[i]);
    }
    table_cell(t, text[0] ? text : NULL);
    table_cell_bool(t, why == QUORUM_OK);
    strbuf_reset(&b);
    if (why == QUORUM_OFF)
        describe_replication(c, &b);
    else
        strbuf_adds(&b, quorum_reason_text(why));
    table_cell(t, text);
    table_cell_u64(t, cluster_quorum_weak(c));
}

/* NULL if no node has a zone. */
static void zones_cell(struct table *t, const struct view *v, uint64_t all, uint64_t zones)
{
    char text[TOPO_NODES_MAX * (TOPO_NAME_MAX + 2)];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    for (int i = 0; i < v->n_nodes; i++)
        if ((zones >> i) & 1)
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", v->nodes[i].zone);
    table_cell(t, all ? text : NULL);
}

void status_protection_cells(struct table *t, const struct cluster *c, const struct readiness *r)
{
    struct zones_facts facts = cluster_quorum_facts(c);
    /* Without a failover, the primary's zone may not be lost. */
    facts.safe = r->can_fail_over ? shown_safety(c, r) : QUORUM_UNREACHED;
    const struct zones_loss zones = zones_judge(&facts);
    table_cell_bool(t, quorum_yielded(&c->memory.quorum));
    zones_cell(t, &c->view, zones.all, zones.losable);
    zones_cell(t, &c->view, zones.all, zones.blocking);
}

/* Appends the text as a cell, NULL if it is empty, and empties it. */
static void move_to_cell(struct table *t, struct strbuf *b)
{
    table_cell(t, b->n ? b->p : NULL);
    strbuf_reset(b);
}

static void add_shutdown(const struct node *n, struct strbuf *b)
{
    const struct shutdown_sessions *s = &n->probe.shutdown.sessions;
    strbuf_addf(b, "%s is shutting down, and refuses new sessions", n->conf.name);
    if (s->others > 0 && shutdown_sessions_known(&n->shutdown, s))
        strbuf_addf(b, ". It waits for %d other session%s: %s%s. End %s, or stop it in fast mode",
                    s->others, s->others == 1 ? "" : "s", s->names,
                    s->others > SHUTDOWN_NAMES_MAX ? " and more" : "",
                    s->others == 1 ? "that" : "these");
}

static void add_refused_sessions(const struct cluster *c, struct strbuf *b)
{
    const int primary = cluster_last_primary(c);
    if (primary < 0)
        return;
    const struct node *n = c->nodes[primary];
    const struct node_logins *l = &n->logins;
    if (n->shutdown.state != SHUTDOWN_NONE)
        add_shutdown(n, b);
    else if (n->outage.kind != LOGIN_OUTAGE_NONE)
        strbuf_addf(b, "%s takes no new connections: %s", n->conf.name, n->outage.error);
    else if (l->refusal.scope == REFUSES_ALL)
        strbuf_addf(b, "%s refuses every new session: %s", cluster_node_name(c, primary), l->error);
    else if (l->refusal.scope == REFUSES_SOME)
        strbuf_addf(b, "%s refuses new sessions of database %s: %s", cluster_node_name(c, primary),
                    l->database, l->error);
}

static void last_primary_cells(struct table *t, const struct cluster *c, struct strbuf *b)
{
    struct last_primary last = {.node = cluster_last_primary(c)};
    if (cold_start_last_primary(c, &last))
        last_primary_text(&c->view, &last, b);
    table_cell(t, last.node >= 0 ? cluster_node_name(c, last.node) : NULL);
    move_to_cell(t, b);
}

static void archive_cells(struct table *t, const struct cluster *c, struct strbuf *b)
{
    const struct archive_backlog *backlog = cluster_warnings_archive(c);
    if (backlog && archive_backlog_is_late(backlog))
        archive_backlog_text(backlog, cluster_node_name(c, cluster_last_primary(c)), b);
    move_to_cell(t, b);
    if (backlog) {
        table_cell_u64(t, backlog->segments);
        table_cell_i64(t, backlog->wait / USEC_PER_MS);
    } else {
        table_cell(t, NULL);
        table_cell(t, NULL);
    }
}

void status_warnings_cells(struct table *t, const struct cluster *c)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    const int rival = split_brain_rival(&c->view, c->topo.writer);
    const usec_t wall = clock_wall();
    strbuf_init(&b, text, sizeof(text));
    if (rival >= 0)
        split_brain_text(&c->view, c->topo.writer, rival, &b);
    move_to_cell(t, &b);
    add_refused_sessions(c, &b);
    move_to_cell(t, &b);
    if (lost_commits_recent(&c->readiness.loss.last, wall))
        lost_commits_text(&c->readiness.loss.last, wall, &b);
    move_to_cell(t, &b);
    last_primary_cells(t, c, &b);
    archive_cells(t, c, &b);
}

static void add_far_clock(const struct cluster *c, int node, struct strbuf *b)
{
    const usec_t far = node < c->topo.n_nodes ? topo_skew_far(c->topo.nodes[node].skew) : 0;
    if (far)
        strbuf_addf(b,
                    "%lld ms %s the primary's, so reads that use the time avoid this node. "
                    "Synchronize the clocks of the hosts",
                    (long long)((far < 0 ? -far : far) / USEC_PER_MS),
                    far < 0 ? "behind" : "ahead of");
}

struct table *status_differences(struct manager *m)
{
    static const char *const columns[] = {
        "cluster",   "node",           "differs", "node_command_error",
        "collation", "replaced_files", "warning", "clock"};
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    strbuf_init(&b, text, sizeof(text));
    for (int i = 0; t && i < m->n_clusters; i++) {
        const struct cluster *c = m->clusters[i];
        for (int j = 0; j < c->n_nodes; j++) {
            table_cell(t, c->conf.name);
            table_cell(t, cluster_node_name(c, j));
            (void)cluster_warnings_differences(c, j, &b);
            move_to_cell(t, &b);
            strbuf_adds(&b, c->nodes[j]->command_check.error);
            move_to_cell(t, &b);
            cluster_collations_node_text(c, j, &b);
            move_to_cell(t, &b);
            strbuf_adds(&b, node_command_check_replaced(c, j));
            move_to_cell(t, &b);
            objection_text(&c->view, j, cluster_last_primary(c), &b);
            move_to_cell(t, &b);
            add_far_clock(c, j, &b);
            move_to_cell(t, &b);
        }
    }
    return t;
}
