#include "lease.h"

#include <stddef.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "server.h"

void lease_wait(struct lease *l, struct list *queue)
{
    BUG_ON(l->in != NULL);
    list_push_back(queue, &l->node);
    l->in = queue;
    l->since = worker_now();
    l->ops->waits(l);
    if (l->asked_at == 0)
        l->asked_at = l->since;
}

void lease_leave(struct lease *l)
{
    if (!l->in)
        return;
    list_remove(l->in, &l->node);
    l->in = NULL;
    l->at = NULL;
    l->ops->waited(l);
}

void lease_forget_last(struct lease *l)
{
    if (!l || !l->last)
        return;
    l->last->last_of = NULL;
    l->last = NULL;
}
