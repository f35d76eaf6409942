#include "archive_check.h"

#include "manager_private.h"
#include "query.h"

static const usec_t TIMEOUT = 30 * USEC_PER_SEC;

/* Without an answer the last result stands. A server that refuses the query is asked seldom. */
static void on_archive_checked(void *arg, const struct query_result *r, const struct err *e)
{
    struct cluster *c = arg;
    struct archive_check *k = &c->checks.archive;
    const char *fields[ARCHIVE_BACKLOG_COLUMNS] = {0};
    k->running = false;
    if (!r && (!e->sqlstate[0] || strncmp(e->sqlstate, "57P", 3) == 0))
        return;
    if (r && query_n_rows(r) == 1 && query_n_cols(r) == ARCHIVE_BACKLOG_COLUMNS)
        for (int i = 0; i < ARCHIVE_BACKLOG_COLUMNS; i++)
            fields[i] = query_text(r, 0, i);
    k->backlog = archive_backlog_parse(fields);
    k->not_before = clock_now(c->clock) + archive_backlog_interval(&k->backlog);
}

void archive_check_tick(struct manager *m, struct cluster *c)
{
    struct archive_check *k = &c->checks.archive;
    struct err ignored = {0};
    if (k->running || c->topo.writer < 0)
        return;
    const struct node *primary = c->nodes[c->topo.writer];
    if (strcmp(k->node, primary->conf.name) != 0 || !primary->probe.config.archives) {
        *k = (struct archive_check){0};
        str_copy(k->node, sizeof(k->node), primary->conf.name);
    }
    if (!primary->probe.config.archives || clock_now(c->clock) < k->not_before ||
        c->view.nodes[c->topo.writer].health.verdict != HEALTH_OK)
        return;
    /* With the node named, the query has a connection of its own, and logins do not wait for it. */
    const struct query_spec spec = {.cluster = c->index,
                                    .node = k->node,
                                    .sql = ARCHIVE_BACKLOG_SQL,
                                    .repeated = true,
                                    .timeout = TIMEOUT};
    k->running = manager_query(m, &spec, on_archive_checked, c, &ignored) == 0;
}
