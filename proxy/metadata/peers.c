#include "peers.h"

bool peers_alone(const struct proxy *p, int cluster, usec_t now)
{
    (void)now;
    return peers_count(p, cluster) == 0;
}

usec_t peers_committed_by(const struct proxy *p, int cluster, usec_t arrived)
{
    return peers_alone(p, cluster, arrived) ? 0 : arrived;
}

int peers_count(const struct proxy *p, int cluster)
{
    (void)p;
    (void)cluster;
    return 0;
}
