/* The sites of the clusters that have several. */
#include "replication/core/decide/sites.h"
#include "manager_private.h"
#include "status.h"

static void nodes_cell(struct table *t, const struct view *v, int first)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    for (int i = first; i < v->n_nodes; i++)
        if (!view_is_remote(v, first, i))
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", v->nodes[i].name);
    table_cell(t, text);
}

static void known_cell(struct table *t, int64_t value, int64_t unit)
{
    if (value < 0)
        table_cell(t, NULL);
    else
        table_cell_i64(t, value / unit);
}

/* A site has the name of the zone of its first node. */
static void site_row(struct table *t, const struct cluster *c, int first)
{
    const struct view *v = &c->view;
    const int primary = cluster_last_primary(c);
    const bool standby = view_is_remote(v, primary, first);
    const int relay = standby ? sites_relay(v, primary, first) : -1;
    const struct sites_loss loss = standby ? sites_loss(v, primary, first, clock_now(c->clock))
                                           : (struct sites_loss){-1, -1, -1};
    table_cell(t, c->conf.name);
    table_cell(t, v->nodes[first].zone[0] ? v->nodes[first].zone : "(no zone)");
    table_cell(t, standby ? "standby" : primary >= 0 ? "active" : NULL);
    nodes_cell(t, v, first);
    table_cell(t, relay >= 0 ? v->nodes[relay].name : NULL);
    table_cell(t, loss.node >= 0 ? v->nodes[loss.node].name : NULL);
    known_cell(t, loss.time, USEC_PER_MS);
    known_cell(t, loss.bytes, 1);
}

static void site_rows(struct table *t, const struct cluster *c)
{
    uint64_t shown = 0;
    for (int i = 0; i < c->view.n_nodes && view_remote(&c->view, 0); i++) {
        if (!(shown & BIT(i)))
            site_row(t, c, i);
        shown |= ~view_remote(&c->view, i);
    }
}

struct table *status_sites(struct manager *m)
{
    static const char *const columns[] = {"cluster", "site",      "role",    "nodes",
                                          "relay",   "candidate", "loss_ms", "loss_bytes"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        site_rows(t, m->clusters[i]);
    return t;
}
