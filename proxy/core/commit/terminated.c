#include "terminated.h"

#include "replication/base/bug.h"
#include "replication/core/topology.h"

/* A shutdown has ended the manager's connection by then, and the probe that the error triggered has seen a fence. */
static const usec_t SHUTDOWN_SHOWS_WITHIN = 200 * USEC_PER_MS;
static const usec_t WAIT_MAX = 5 * USEC_PER_SEC;

static bool node_serves(const struct terminated *e, const struct topology *t)
{
    if (!t || e->node >= t->n_nodes)
        return false;
    const struct topo_node *n = &t->nodes[e->node];
    return n->well && n->server == e->server && n->role_since == e->role_since &&
           (n->role == ROLE_REPLICA || e->node == t->writer);
}

enum terminated_verdict terminated_judge(const struct terminated *e, const struct topology *t,
                                         usec_t now)
{
    BUG_ON(e->node < 0);
    if (!node_serves(e, t))
        return TERMINATED_GOES_ON;
    /* An idle connection waits too: others that were terminated with it have left the pool by then. */
    if (t->nodes[e->node].replay_at > e->at + SHUTDOWN_SHOWS_WITHIN)
        return e->in_use ? TERMINATED_ENDS : TERMINATED_GOES_ON;
    return now - e->at > WAIT_MAX ? TERMINATED_GOES_ON : TERMINATED_WAIT;
}
