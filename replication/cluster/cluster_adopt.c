#include "cluster_adopt.h"

#include <string.h>

#include "cluster_history.h"
#include "cluster_publish.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/adopt.h"
#include "replication/core/decide/history.h"

static void report(const struct cluster *c, const struct decide_memory *next, struct strbuf *b)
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
}

/* The operator chooses one of the histories of the same cluster. */
static void report_choice(const struct cluster *c, const struct decide_memory *next, int node,
                          struct strbuf *b)
{
    const struct history_mark *own = history_mark_of(&c->memory, next->writer);
    const lsn_t kept = own && own->history == HISTORY_DIVERGED
                           ? own->lsn
                           : history_shared(&c->view, node, c->memory.timeline);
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
        if (next->marks[k].history == HISTORY_DIVERGED)
            strbuf_addf(b, "%s: serves nothing until it is a new copy of the primary\n",
                        next->marks[k].node);
}

void cluster_adopt(struct cluster *c, const struct manager_cmd *cmd, int node, manager_done_cb done,
                   void *arg)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    struct decide_memory next = c->memory;
    strbuf_init(&b, text, sizeof(text));
    const bool same = view_of_cluster(&c->view.nodes[node], c->memory.system_identifier);
    if (failover_running(&c->failover))
        err_set(&e, ERR_STATE, "a failover is under way");
    else if (adopt(&c->view, c->topo.writer, node, &next, &e) == 0 && same)
        report_choice(c, &next, node, &b);
    else if (e.code == 0)
        report(c, &next, &b);
    if (e.code == 0 && !cmd->dry_run && cluster_journal(c, &next, &e) == 0) {
        log_event(LOG_NOTICE, "cluster.adopted",
                  LOG_KV({"cluster", c->conf.name}, {"node", next.writer}), 2,
                  "by command: %s is the primary%s", next.writer,
                  same ? ", and what it lacks is given up" : " of a re-created cluster");
        c->memory = next;
        cluster_history_forget(c);
        cluster_mark_dirty(c);
    }
    done(arg, &e, text);
}
