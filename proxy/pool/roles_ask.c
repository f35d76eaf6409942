/* Is a worker's knowledge of roles up to date? If not, it asks the manager. */
#include <stdlib.h>

#include "pool.h"
#include "proxy/metadata/roles.h"
#include "proxy/context/worker.h"

static void want(struct worker *w, int cluster, const struct pool_group *g)
{
    struct role_want *q = calloc(1, sizeof(*q));
    if (!q)
        return;
    q->proxy = w->proxy;
    q->cluster = cluster;
    if (g) {
        str_copy(q->database, sizeof(q->database), g->dbname);
        str_copy(q->user, sizeof(q->user), g->user);
    }
    q->msg.run = roles_on_want;
    if (!loop_post(&w->proxy->loop, &q->msg))
        free(q);
}

bool roles_known(struct pool_group *g)
{
    const struct roles_look *l = roles_look_of(g->w, g->cluster);
    const uint64_t defaults = atomic_load_explicit(&g->w->proxy->defaults, memory_order_relaxed);
    if (worker_now() < l->fresh_until && l->asked_at >= g->role.expected_at &&
        (l->blind || (g->role.known && l->defaults >= defaults)))
        return true;
    if (!g->role.asked)
        want(g->w, g->cluster, g->role.known && l->asked_at >= g->role.expected_at ? NULL : g);
    g->role.asked = true;
    return false;
}

usec_t roles_unchanged_since(const struct worker *w, int cluster)
{
    const struct roles_look *l = roles_look_of(w, cluster);
    return worker_now() < l->fresh_until && !l->distrusted_at ? l->moved_at : USEC_NEVER;
}

void roles_changed(struct worker *w, int cluster)
{
    want(w, cluster, NULL);
}

bool roles_settled(const struct pool_group *g)
{
    return g->role.known && roles_look_of(g->w, g->cluster)->defaults >=
                                atomic_load_explicit(&g->w->proxy->defaults, memory_order_relaxed);
}

bool roles_pending(const struct pool_group *g)
{
    return g->role.known && !roles_look_of(g->w, g->cluster)->blind && !roles_settled(g);
}
