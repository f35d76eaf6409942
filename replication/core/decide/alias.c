#include "alias.h"

#include "replication/base/bug.h"

bool alias_of(const struct view *v, int i, int j)
{
    BUG_ON(i < 0 || i >= v->n_nodes || j < 0 || j >= v->n_nodes);
    const struct view_node *a = &v->nodes[i], *b = &v->nodes[j];
    return i != j && a->server != 0 && a->server == b->server &&
           a->obs.system_identifier == b->obs.system_identifier;
}

uint64_t alias_unique(const struct view *v, uint64_t nodes, int preferred)
{
    for (int i = 0; i < v->n_nodes; i++)
        for (int j = 0; j < v->n_nodes && i != preferred; j++)
            if ((nodes & BIT(j)) && (j < i || j == preferred) && alias_of(v, i, j))
                nodes &= ~BIT(i);
    return nodes;
}

int alias_successor(const struct view *v, uint64_t primaries, int announced, int64_t start,
                    uint32_t timeline)
{
    BUG_ON(announced < 0 || announced >= v->n_nodes);
    if (!v->nodes[announced].seen || v->nodes[announced].obs.postmaster_start == start)
        return -1;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if ((primaries & BIT(i)) && n->server != 0 && n->obs.postmaster_start == start &&
            n->timeline == timeline && n->health.verdict == HEALTH_OK)
            return i;
    }
    return -1;
}
