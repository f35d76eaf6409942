#include "cluster_rebuild.h"

#include <stdio.h>

#include "cluster_node_command.h"
#include "cluster_node_repair.h"
#include "replication/base/str.h"

static const usec_t WAIT_MAX = 30 * USEC_PER_SEC;
enum { PERCENT_STEP = 5 };

static void begin(struct cluster *c, int node, bool in_place, manager_done_cb done, void *arg)
{
    struct err e = {0};
    char text[3 * TOPO_NAME_MAX + 64] = "";
    const struct node_repair_facts f = cluster_node_repair_facts(c);
    struct node_repair *r = &c->nodes[node]->repair;
    if (cluster_node_command_allowed(c, &e) == 0 && cluster_check_site(c, node, &e) == 0 &&
        (in_place ? node_repair_rebuild_in_place : node_repair_rebuild)(r, &f, node, &e) == 0) {
        snprintf(text, sizeof(text), "%s gets a new copy of %s; its old data %s\n",
                 cluster_node_name(c, node), c->memory.writer,
                 r->in_place ? "is removed first" : "stays until it streams");
        cluster_mark_dirty(c);
    }
    done(arg, &e, text);
}

static int progress_of(const struct cluster *c, int node)
{
    return (int)c->nodes[node]->repair.state * 100 +
           cluster_node_repair_percent(c, node) / PERCENT_STEP;
}

/* Returns true if the rebuild has ended; e is set if it has failed. */
static bool has_ended(const struct cluster *c, int node, struct err *e)
{
    const struct node_repair *r = &c->nodes[node]->repair;
    const char *name = cluster_node_name(c, node);
    if (node_repair_rebuilding(r))
        return false;
    const char *error = node_repair_rebuild_error(r);
    if (error)
        err_set(e, ERR_REFUSED, "%s: %s", name, error);
    else if (!r->copied)
        err_set(e, ERR_REFUSED, "no rebuild of %s is under way: see tanist events", name);
    return e->code || (r->old_data == OLD_DATA_NONE && r->state == NODE_REPAIR_NONE);
}

static void answer(struct cluster *c, struct cluster_rebuild_wait *w, const struct err *forced)
{
    struct err e = {0};
    char text[TOPO_NAME_MAX + 128];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    const int node = view_find(&c->view, w->node);
    if (forced) {
        e = *forced;
    } else if (node < 0) {
        err_set(&e, ERR_NOTFOUND, "node %s was removed", w->node);
    } else if (cluster_authority(c) != AUTHORITY_HELD) {
        err_set(&e, ERR_STATE, "the leader changed, which ends the copy: run tanist rebuild again");
    } else if (!has_ended(c, node, &e)) {
        if (progress_of(c, node) == w->progress && clock_now(c->clock) < w->until)
            return;
        const char *state = node_repair_text(c->nodes[node]->repair.state);
        strbuf_addf(&b, "%s %s", w->node, state ? state : "has its new copy");
        if (cluster_node_repair_percent(c, node) >= 0)
            strbuf_addf(&b, ": %d %%", cluster_node_repair_percent(c, node));
    }
    const manager_done_cb done = w->done;
    w->done = NULL;
    done(w->arg, &e, text);
}

static void wait_for_progress(struct cluster *c, int node, manager_done_cb done, void *arg)
{
    struct err e = {0};
    for (int i = 0; i < CLUSTER_WAITS_MAX; i++) {
        struct cluster_rebuild_wait *w = &c->rebuild_waits[i];
        if (w->done)
            continue;
        *w = (struct cluster_rebuild_wait){.done = done,
                                           .arg = arg,
                                           .progress = progress_of(c, node),
                                           .until = clock_now(c->clock) + WAIT_MAX};
        str_copy(w->node, sizeof(w->node), cluster_node_name(c, node));
        answer(c, w, NULL);
        return;
    }
    err_set(&e, ERR_LIMIT, "%d commands wait for a rebuild already: see tanist status",
            CLUSTER_WAITS_MAX);
    done(arg, &e, "");
}

void cluster_rebuild(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                     void *arg)
{
    struct err e = {0};
    const int node = view_find(&c->view, cmd->node);
    if (node < 0) {
        err_set(&e, ERR_INVALID, "name the node");
        done(arg, &e, "");
    } else if (cmd->kind == MANAGER_REBUILD) {
        begin(c, node, cmd->in_place, done, arg);
    } else {
        wait_for_progress(c, node, done, arg);
    }
}

void cluster_rebuild_answer(struct cluster *c, const struct err *e)
{
    for (int i = 0; i < CLUSTER_WAITS_MAX; i++)
        if (c->rebuild_waits[i].done)
            answer(c, &c->rebuild_waits[i], e);
}

bool cluster_rebuild_cancel(struct cluster *c)
{
    bool any = false;
    for (int i = 0; i < c->n_nodes; i++) {
        const enum node_repair_state state = c->nodes[i]->repair.state;
        if (state != NODE_REPAIR_STOPPING && state != NODE_REPAIR_CLONING)
            continue;
        cluster_node_command_cancel(c, i, "the rebuild was cancelled by command");
        any = true;
    }
    return any;
}
