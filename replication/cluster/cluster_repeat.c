#include "cluster_repeat.h"

#include <stdlib.h>

#include "cluster_command.h"
#include "cluster_resume.h"
#include "replication/base/bug.h"

enum { REPEATS_MAX = 3 };
/* tanist rebuild sends its next WAIT at once. After a longer pause nobody waits for the copy, and its order has lapsed. */
static const usec_t NEXT_WAIT = 2 * USEC_PER_SEC;

struct given_command {
    struct cluster *c;
    struct manager_cmd cmd;
    /* REBUILD WAIT: the order that it continues. Zeroed if there is none. */
    struct node_rebuild_order order;
    int repeats;
    manager_done_cb done;
    void *arg;
};

static bool is_repeatable(const struct manager_cmd *cmd)
{
    return cmd->kind == MANAGER_DRAIN || cmd->kind == MANAGER_UNDRAIN ||
           cmd->kind == MANAGER_MAINTENANCE_ON || cmd->kind == MANAGER_MAINTENANCE_OFF ||
           cmd->kind == MANAGER_HOLD_ON || cmd->kind == MANAGER_HOLD_OFF ||
           cmd->kind == MANAGER_REBUILD || cmd->kind == MANAGER_REBUILD_WAIT ||
           cmd->kind == MANAGER_REINDEXED ||
           (cmd->dry_run && (cmd->kind == MANAGER_SWITCHOVER || cmd->kind == MANAGER_FAILOVER));
}

static bool is_of_rebuild(const struct given_command *g)
{
    return g->cmd.kind == MANAGER_REBUILD || g->cmd.kind == MANAGER_REBUILD_WAIT;
}

/* ERR_STATE is the answer for a leader that is gone. The next one knows of no copy, and refuses the WAIT. The operator has given the
 * node's data up for that of one primary, so the order ends with that postmaster. */
static bool shall_repeat(const struct given_command *g, const struct err *e)
{
    const struct cluster *c = g->c;
    if (c->close.pending || c->member_status.parting || g->repeats == REPEATS_MAX)
        return false;
    if (is_of_rebuild(g) &&
        (!g->order.primary_start || g->order.primary_start != c->memory.writer_start))
        return false;
    return e->code == ERR_STATE || (e->code == ERR_REFUSED && g->cmd.kind == MANAGER_REBUILD_WAIT &&
                                    g->order.term != c->coord->term);
}

static void on_answer(void *arg, const struct err *e, const char *text)
{
    struct given_command *g = arg;
    struct cluster *c = g->c;
    if (shall_repeat(g, e)) {
        g->repeats++;
        g->cmd.kind = is_of_rebuild(g) ? MANAGER_REBUILD : g->cmd.kind;
        g->cmd.in_place = g->order.in_place;
        /* The answer may come, and free g, within the call. */
        const struct manager_cmd cmd = g->cmd;
        cluster_command(c, &cmd, on_answer, g);
        return;
    }
    const int node = c->close.pending ? -1 : view_find(&c->view, g->cmd.node);
    if (g->cmd.kind == MANAGER_REBUILD)
        g->order.term = c->coord->term;
    /* The last answer to WAIT has no text. */
    g->order.lapses_at = !e->code && text[0] ? clock_now(c->clock) + NEXT_WAIT : 0;
    if (node >= 0 && g->order.primary_start)
        c->nodes[node]->rebuild_order = g->order;
    g->done(g->arg, e, text);
    free(g);
}

void cluster_repeat_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                            void *arg)
{
    if (!c->coord || !is_repeatable(cmd)) {
        cluster_resume_command(c, cmd, done, arg);
        return;
    }
    struct given_command *g = malloc(sizeof(*g));
    BUG_ON(!g);
    *g = (struct given_command){.c = c, .cmd = *cmd, .done = done, .arg = arg};
    const int node = view_find(&c->view, cmd->node);
    if (cmd->kind == MANAGER_REBUILD)
        g->order = (struct node_rebuild_order){.primary_start = c->memory.writer_start,
                                               .in_place = cmd->in_place};
    else if (is_of_rebuild(g) && node >= 0 &&
             clock_now(c->clock) < c->nodes[node]->rebuild_order.lapses_at)
        g->order = c->nodes[node]->rebuild_order;
    cluster_command(c, cmd, on_answer, g);
}
