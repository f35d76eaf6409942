#include "cluster_adopt.h"

#include <stdio.h>
#include <string.h>

#include "cluster_publish.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/adopt.h"

/* Positions and transaction ids of the old cluster say nothing about the new one. */
static void forget(struct cluster *c)
{
    c->topo.n_terms = 0;
    memset(&c->fork, 0, sizeof(c->fork));
    c->view.history_of = -1;
    memset(&c->view.lineage, 0, sizeof(c->view.lineage));
    c->slotless = 0;
}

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

void cluster_adopt(struct cluster *c, const struct manager_cmd *cmd, int node, manager_done_cb done,
                   void *arg)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    struct decide_memory next = c->memory;
    strbuf_init(&b, text, sizeof(text));
    if (failover_running(&c->failover))
        err_set(&e, ERR_STATE, "a failover is under way");
    else if (adopt(&c->view, c->topo.writer, node, &next, &e) == 0)
        report(c, &next, &b);
    if (e.code == 0 && !cmd->dry_run && cluster_journal(c, &next, &e) == 0) {
        log_event(LOG_NOTICE, "cluster.adopted",
                  LOG_KV({"cluster", c->conf.name}, {"node", next.writer}), 2,
                  "by command: %s is the primary of a re-created cluster", next.writer);
        c->memory = next;
        forget(c);
        cluster_mark_dirty(c);
    }
    done(arg, &e, text);
}
