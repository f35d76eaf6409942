#include "replica_wait.h"

#include "replication/base/bug.h"
#include "replication/manager.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"
#include "proxy/client/state/client.h"
#include "session_timeouts.h"

void replica_wait(struct client *c, usec_t asked_at)
{
    struct txn_kept *k = c->txn.kept;
    BUG_ON(!k || !c->session.server || asked_at == 0);
    manager_want_sample(c->w->proxy->manager, c->group->cluster);
    if (k->waits_since)
        return;
    k->waits_since = asked_at;
    k->waiter = c;
    list_node_init(&k->waiting);
    list_push_back(&c->w->replica_waits, &k->waiting);
}

usec_t replica_wait_since(const struct client *c)
{
    return c->txn.kept ? c->txn.kept->waits_since : 0;
}

void replica_wait_end(struct client *c)
{
    const usec_t since = replica_wait_since(c);
    if (LIKELY(!since))
        return;
    c->group->stats.wait_time += (uint64_t)(worker_now() - since);
    list_remove(&c->w->replica_waits, &c->txn.kept->waiting);
    c->txn.kept->waits_since = 0;
}

enum txnode_waited replica_wait_judge(const struct client *c, usec_t now)
{
    const usec_t since = replica_wait_since(c), waited = since ? now - since : 0;
    const usec_t idle = session_timeouts_of(c).idle;
    /* The replica takes the wait for idle time, and must not end the session for it. */
    if (idle && since && 2 * waited >= c->ready_at + idle - since)
        return TXNODE_WAITED_LONG;
    if (waited < c->w->conf->routing.read_only_wait)
        return TXNODE_PATIENT;
    return waited < c->w->conf->repl.failover.client_hold ? TXNODE_WAITED_SHORT
                                                          : TXNODE_WAITED_LONG;
}

void replica_wait_wake(struct worker *w)
{
    LIST_FOR_EACH (n, &w->replica_waits)
        client_wake(LIST_ENTRY(n, struct txn_kept, waiting)->waiter);
}
