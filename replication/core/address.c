#include "address.h"

/* A load balancer in front of replicas reaches the node's server only now and then. One in front of a primary has no choice. */
enum { ATTEMPTS_PRIMARY = 2, ATTEMPTS_REPLICA = 16 };

int address_attempts(const struct address_node *n)
{
    return n->replica ? ATTEMPTS_REPLICA : ATTEMPTS_PRIMARY;
}

int address_rank(const struct address_node *n, const struct address_found *f)
{
    if (f->same_server)
        return 3;
    return f->replica == n->replica ? 2 : 1;
}

/* A name may list a primary and its replicas. Taking a replica for the primary would hide its failure, and later its return. */
bool address_accepts(const struct address_node *n, const struct address_found *f)
{
    return n->replica || !f->replica || !n->listed || f->same_address || f->same_server;
}

bool address_moves(const struct address_node *n, const struct address_found *f)
{
    if (!address_accepts(n, f))
        return false;
    if (f->same_address)
        return !f->same_server;
    if (!n->answers)
        return true;
    if (n->listed)
        return false;
    const bool equivalent = f->same_server || (n->replica && f->replica);
    return !equivalent || n->unlisted_for >= ADDRESS_GRACE;
}
