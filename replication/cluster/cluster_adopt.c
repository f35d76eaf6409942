#include "cluster_adopt.h"

#include <string.h>

#include "cluster_history.h"
#include "cluster_node_command.h"
#include "cluster_publish.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/adopt.h"
#include "replication/core/decide/history.h"

static void report_new_cluster(const struct cluster *c, const struct decide_memory *next,
                               struct strbuf *b)
{
    strbuf_addf(b, "system identifier: %llu, so far %llu\n",
                (unsigned long long)next->system_identifier,
                (unsigned long long)c->memory.system_identifier);
    strbuf_addf(b, "primary: %s\n", next->writer);
    for (int i = 0; i < c->view.n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (strcmp(n->name, next->writer) == 0)
            continue;
        strbuf_addf(
            b, "%s: %s\n", n->name,
            !n->seen ? "has not been seen"
            : view_of_cluster(n, next->system_identifier)
                ? "belongs to it"
                : "does not belong to it and serves nothing until it is a copy of the primary");
    }
    strbuf_addf(b,
                "given up: every commit of the former cluster that %s lacks; tanist cannot compare "
                "the two\n",
                next->writer);
}

/* The operator chooses one of the histories of the same cluster. */
static void report_choice(const struct cluster *c, const struct decide_memory *next, int node,
                          struct strbuf *b)
{
    const lsn_t kept = history_kept_by(&c->view, &c->memory, node);
    const lsn_t acknowledged = history_acknowledged(&c->view, &c->memory);
    char from[24], to[24];
    strbuf_addf(b, "primary: %s, timeline %u\n", next->writer, next->timeline);
    if (!history_is_known(&c->view, node, c->memory.timeline))
        strbuf_addf(b,
                    "given up: any commit of timeline %u that %s lacks; its history file cannot "
                    "be read\n",
                    c->memory.timeline, next->writer);
    else if (kept < acknowledged)
        strbuf_addf(b, "given up: the commits of timeline %u from %s to %s\n", c->memory.timeline,
                    lsn_text(kept, from), lsn_text(acknowledged, to));
    for (int k = 0; k < next->n_marks; k++)
        if (mark_row(next->marks[k].history)->end == MARK_END_COPY)
            strbuf_addf(b, "%s: serves nothing until it is a new copy of the primary\n",
                        next->marks[k].node);
}

/* Members may serve a primary that this one does not publish yet, or any more. */
static bool members_may_serve_another(const struct cluster *c, int node)
{
    const struct coord *k = c->coord;
    if (!k || c->topo.writer >= 0 || node == cluster_last_primary(c))
        return false;
    return k->state.primary[0] || (k->has_pending && k->pending.primary[0]) ||
           !cluster_others_drained(c);
}

/* A primary that waits for its quorum is not published. It serves at any moment, and may be the source of a rewind of `node`. */
static int primary_beside(const struct cluster *c, int node)
{
    const int kept = c->decision.kept;
    const bool runs = kept >= 0 && kept != node && c->view.nodes[kept].health.verdict == HEALTH_OK;
    return c->topo.writer < 0 && runs ? kept : c->topo.writer;
}

static void remember(struct cluster *c, const struct decide_memory *next)
{
    c->memory = *next;
    cluster_history_forget(c);
    cluster_mark_dirty(c);
}

void cluster_adopt_command(struct cluster *c, const struct manager_cmd *cmd, int node,
                           manager_done_cb done, void *arg)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    struct decide_memory next = c->memory;
    strbuf_init(&b, text, sizeof(text));
    const bool same = view_of_cluster(&c->view.nodes[node], c->memory.system_identifier);
    if (failover_running(&c->failover))
        err_set(&e, ERR_STATE, "a failover is under way");
    else if (same && !cmd->dry_run && members_may_serve_another(c, node))
        err_set(&e, ERR_REFUSED,
                "another member may still write to %s: see tanist status, and try again in some "
                "seconds",
                c->memory.writer);
    else if (adopt(&c->view, primary_beside(c, node), node, &next, &e) == 0 && same)
        report_choice(c, &next, node, &b);
    else if (e.code == 0)
        report_new_cluster(c, &next, &b);
    if (e.code == 0 && same && !cmd->dry_run && cluster_node_command_may_overwrite(c, node))
        err_set(&e, ERR_REFUSED, "a rewind may still be on its way to %s: try again in 15 seconds",
                next.writer);
    if (e.code == 0 && !cmd->dry_run && cluster_journal(c, &next, &e) == 0) {
        if (same)
            cluster_history_reuse(c, reused_lsns_of(next.timeline,
                                                    history_kept_by(&c->view, &c->memory, node),
                                                    history_acknowledged(&c->view, &c->memory)));
        log_event(LOG_NOTICE, "cluster.adopted",
                  LOG_KV({"cluster", c->conf.name}, {"node", next.writer}), 2,
                  "by command: %s is the primary%s", next.writer,
                  same ? ", and what it lacks is given up" : " of a re-created cluster");
        remember(c, &next);
    }
    done(arg, &e, text);
}

void cluster_adopt_tick(struct cluster *c)
{
    if (c->policy.decide.mode != FAILOVER_FOLLOW || c->maintenance || c->view.tilt ||
        c->journal.broken || cluster_authority(c) != AUTHORITY_HELD)
        return;
    const int node = adopt_newcomer(&c->view, &c->memory);
    struct err e = {0};
    if (node < 0 || !adopt_others_are_gone(&c->view, clock_now(c->clock)))
        return;
    struct decide_memory next = c->memory;
    if (adopt(&c->view, c->topo.writer, node, &next, &e) != 0 || cluster_journal(c, &next, &e) != 0)
        return;
    LOG_AT(LOG_NOTICE, "cluster.adopted", LOG_KV({"cluster", c->conf.name}, {"node", next.writer}),
           "%s is the primary of a re-created cluster, and no node of the former one runs",
           next.writer);
    remember(c, &next);
}
