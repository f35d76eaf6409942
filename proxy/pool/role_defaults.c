#include "role_defaults.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/sqllex.h"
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

static bool is_hidden(const struct server *s, struct slice name)
{
    char text[LEX_NAME_MAX + 1];
    return slice_copy(text, sizeof(text), name) && params_get(params_said(s->login_settings), text);
}

void role_defaults_take(const struct server *s, struct slice name, struct slice value)
{
    BUG_ON(s->identity == IDENTITY_NOT_ASKED);
    struct role_defaults *d = &s->pool->group->defaults;
    if (s->connected_at < d->as_of || !shows_defaults(s->pool) || is_hidden(s, name))
        return;
    txlimits_take(&d->limits, name, value);
    if (slice_eq(name, "default_transaction_isolation")) {
        d->isolation = classify_isolation_value(value);
        d->as_of = s->connected_at;
    }
}

void role_defaults_take_login(const struct server *s)
{
    struct pool_group *g = s->pool->group;
    struct role_defaults *d = &g->defaults;
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (s->connected_at >= d->as_of && shows_defaults(s->pool))
        d->keepalive = s->keepalive.of_role;
    if (!t || t->writer != s->pool->node)
        return;
    login_record_adopt(&d->login, &s->own_defaults.login);
    if (!s->login_settings)
        login_record_adopt(&d->plain_login, &s->own_defaults.login);
}

void role_defaults_adopt(struct role_defaults *to, const struct role_defaults *from)
{
    struct login_record login = to->login, plain_login = to->plain_login;
    login_record_adopt(&login, &from->login);
    login_record_adopt(&plain_login, &from->plain_login);
    if (from->as_of > to->as_of)
        *to = *from;
    to->login = login;
    to->plain_login = plain_login;
}

void role_defaults_forget(struct role_defaults *d)
{
    login_record_forget(&d->login);
    login_record_forget(&d->plain_login);
}

enum classify_isolation role_defaults_isolation(const struct pool_group *g)
{
    return g->defaults.as_of >= g->role.since ? g->defaults.isolation : ISOLATION_UNSPECIFIED;
}
