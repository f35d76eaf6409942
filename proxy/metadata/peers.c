#include "peers.h"

#include "metadata.h"

int peers_count(const struct proxy *p, int cluster)
{
    return atomic_load(&p->metadata->peers[cluster].count);
}

int64_t peers_primary(const struct topology *t)
{
    if (!t || t->writer < 0 || t->nodes[t->writer].unreadable == READ_DOWN)
        return 0;
    return t->nodes[t->writer].incarnation;
}

bool peers_hold_answers(const struct proxy *p, int cluster, const struct topology *t, int node)
{
    const struct peers *peers = &p->metadata->peers[cluster];
    const int64_t incarnation = t && node < t->n_nodes ? t->nodes[node].incarnation : 0;
    if (incarnation == 0 || incarnation == atomic_load(&peers->joined))
        return false;
    /* A worker can have a new primary before the join begins, and lose it before the join ends. */
    return incarnation == peers_primary(t) || incarnation == atomic_load(&peers->joining);
}
