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

bool peers_are_awaited(const struct proxy *p, int cluster, const struct topology *t)
{
    return !atomic_load(&p->metadata->peers[cluster].joined) && peers_primary(t);
}
