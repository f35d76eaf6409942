#include "status_warnings.h"

#include "cold_start.h"
#include "replication/cluster/cluster_warnings.h"
#include "replication/core/decide/split_brain.h"
#include "manager_private.h"
#include "status.h"

/* Appends the text as a cell, NULL if it is empty, and empties it. */
static void move_to_cell(struct table *t, struct strbuf *b)
{
    table_cell(t, b->n ? b->p : NULL);
    strbuf_reset(b);
}

static void add_refused_sessions(const struct cluster *c, struct strbuf *b)
{
    const int primary = cluster_last_primary(c);
    const struct node_logins *l = primary < 0 ? NULL : &c->nodes[primary]->logins;
    if (!l || l->refusal.scope == REFUSES_NONE)
        return;
    if (l->refusal.scope == REFUSES_ALL)
        strbuf_addf(b, "%s refuses every new session: %s", cluster_node_name(c, primary), l->error);
    else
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

struct table *status_differences(struct manager *m)
{
    static const char *const columns[] = {"cluster", "node", "differs"};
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
        }
    }
    return t;
}
