/* A node has moved to another address or server (node_address.h). */
#include "cluster.h"

#include "replication/base/str.h"

void cluster_node_moved(void *arg, struct node *node)
{
    struct cluster *c = arg;
    struct view_node *n = &c->view.nodes[node->index];
    str_copy(n->addr, sizeof(n->addr), node_addr(node));
    n->server = node_server(node);
    cluster_mark_dirty(c);
}

void cluster_hold_if_moved(struct cluster *c, struct decide_publish *what)
{
    const struct topo_node *published = c->topo.writer >= 0 ? &c->topo.nodes[c->topo.writer] : NULL;
    const int i = published ? view_find(&c->view, published->name) : -1;
    if (i >= 0 && c->view.nodes[i].server != published->server)
        c->writer_moved = true;
    else if (c->writer_moved && publish_all_drained(c->publish, c->index, c->topo.epoch))
        c->writer_moved = false;
    if (c->writer_moved && what->writer >= 0) {
        what->writer = TOPO_NO_WRITER;
        what->holding = true;
    }
}

void cluster_connect_failed(struct cluster *c, const char *node, const struct err *e)
{
    const int i = view_find(&c->view, node);
    if (e->code == ERR_STATE && i >= 0 && i < c->n_nodes)
        node_suspect(c->nodes[i]);
}
