#include "role_defaults.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "pool.h"
#include "server.h"

/* A replica may lack the last change, so it counts only if it gives the startup response. */
static bool shows_defaults(const struct pool *p)
{
    const struct pool_group *g = p->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    return (t && t->writer == p->node) ||
           (!g->welcome && (!g->role.prove_after || g->welcome_at == p));
}

void role_defaults_take(const struct server *s, struct slice name, struct slice value)
{
    BUG_ON(s->identity == IDENTITY_NOT_ASKED);
    struct role_defaults *d = &s->pool->group->defaults;
    if (s->connected_at < d->as_of || !shows_defaults(s->pool))
        return;
    txlimits_take(&d->limits, name, value);
    if (slice_eq(name, "default_transaction_isolation")) {
        d->isolation = classify_isolation_value(value);
        d->as_of = s->connected_at;
    }
}

void role_defaults_take_keepalive(const struct server *s)
{
    struct role_defaults *d = &s->pool->group->defaults;
    if (s->connected_at >= d->as_of && shows_defaults(s->pool))
        d->keepalive = s->keepalive.of_role;
}

void role_defaults_adopt(struct pool_group *g, const struct role_defaults *other)
{
    if (other->as_of > g->defaults.as_of)
        g->defaults = *other;
}

enum classify_isolation role_defaults_isolation(const struct pool_group *g)
{
    return g->defaults.as_of >= g->role.since ? g->defaults.isolation : ISOLATION_UNSPECIFIED;
}
