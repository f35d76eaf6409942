#include "pool_shutdown.h"

#include "replication/core/observe/shutdown.h"
#include "replication/service/shutdown_check.h"
#include "proxy/context/worker.h"
#include "cancel.h"
#include "pool_private.h"
#include "server.h"

/* Reports the backends that the pool could close soon. A connection that a client has held for long
 * is left out: the client may keep it for hours, and the node would stay up for it. */
static void report_backends(const struct list *servers, usec_t now)
{
    LIST_FOR_EACH (n, servers) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        if (s->state != SERVER_LINKED || now - s->linked_at <= SHUTDOWN_HELD_MAX)
            shutdown_check_report(s->w->proxy->manager, s->pool->group->cluster, s->pid);
    }
}

static bool is_held_too_long(const struct server *s, usec_t now)
{
    return s->state == SERVER_LINKED && now - s->linked_at > SHUTDOWN_GRACE;
}

/* Closing one connection may change the list in any way. No new one can be opened. */
static void break_held(struct pool *p, usec_t now)
{
    struct server *s;
    struct err e;
    err_set(&e, ERR_STATE, "node %s is shutting down", p->name);
    while ((s = pool_find(&p->busy, is_held_too_long, now)) != NULL) {
        if (!pipeline_empty(&s->pl))
            cancel_server(s, CANCEL_MAY_COMMIT);
        server_broken(s, &e, false);
    }
}

bool pool_shutdown_tick(struct pool *p, usec_t now)
{
    const enum topo_shutdown state = pool_node_shutdown(p);
    if (state == SHUTDOWN_WAITING) {
        report_backends(&p->idle, now);
        report_backends(&p->busy, now);
    } else if (state == SHUTDOWN_DRAINING) {
        LIST_FOR_EACH (n, &p->busy)
            LIST_ENTRY(n, struct server, node)->close_after = true;
        const struct topology *t = worker_topo(p->group->w, p->group->cluster);
        if (t && t->writer == p->node)
            break_held(p, now);
    }
    return state == SHUTDOWN_DRAINING;
}
