#include "replication/cluster/cluster_slots.h"
#include "replication/core/decide/slots_advice.h"
#include "manager_private.h"
#include "status.h"

/* The replication slots of all nodes that answer. */

static void advice_cells(struct table *t, const struct cluster *c, struct slots_advice a)
{
    char text[256];
    slots_advice_text(&c->view, a, text, sizeof(text));
    table_cell(t, slots_state_name(a.reason));
    table_cell(t, text[0] ? text : NULL);
}

static void slot_row(struct table *t, const struct cluster *c, const struct slots_look *l, int node,
                     const struct observe_slot *s)
{
    const lsn_t end = view_position(&c->view, node);
    char lsn[24];
    table_cell(t, c->conf.name);
    table_cell(t, cluster_node_name(c, node));
    table_cell(t, s->name);
    table_cell(t, s->physical ? "physical" : "logical");
    table_cell(t, slots_purpose_name(slots_use(l, node, s).purpose));
    table_cell_bool(t, s->active);
    table_cell(t, s->restart_lsn ? lsn_text(s->restart_lsn, lsn) : NULL);
    table_cell_u64(t, s->restart_lsn && end > s->restart_lsn ? end - s->restart_lsn : 0);
    table_cell_bool(t, s->has_xmin && !s->invalid);
    advice_cells(t, c, slots_advise(l, node, s, cluster_slots_keeper(c, l)));
}

/* One row stands for all slots that could not be created on a node. */
static void shortage_row(struct table *t, const struct cluster *c, struct slots_advice a)
{
    const char *const cells[] = {c->conf.name, cluster_node_name(c, a.node), SLOTS_PREFIX "*",
                                 "physical", "node"};
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        table_cell(t, cells[i]);
    table_cell_bool(t, false);
    table_cell(t, NULL);
    table_cell_u64(t, 0);
    table_cell_bool(t, false);
    advice_cells(t, c, a);
}

static void cluster_rows(struct table *t, const struct cluster *c)
{
    struct slots_look l;
    cluster_slots_look(c, &l);
    for (int node = 0; node < c->view.n_nodes; node++) {
        if (c->view.nodes[node].health.verdict != HEALTH_OK || !slots_known(&l, node))
            continue;
        for (int i = 0; i < l.of[node]->n; i++)
            slot_row(t, c, &l, node, &l.of[node]->slots[i]);
        const struct slots_advice shortage = {slots_shortage(&l, node), node};
        if (shortage.reason != SLOTS_FINE)
            shortage_row(t, c, shortage);
    }
}

struct table *status_slots(struct manager *m)
{
    static const char *const columns[] = {"cluster",    "node",   "slot",        "type",
                                          "purpose",    "active", "restart_lsn", "kept_bytes",
                                          "holds_xmin", "state",  "advice"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        cluster_rows(t, m->clusters[i]);
    return t;
}
