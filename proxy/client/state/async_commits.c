#include "async_commits.h"

#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"
#include "client.h"

static void count(struct worker *w, int cluster, int more)
{
    atomic_fetch_add_explicit(&w->proxy->async_sessions[cluster], more, memory_order_relaxed);
}

void client_async_begin(struct client *c)
{
    c->session.floor.dirty_async = c->session.floor.async_commit = true;
    if (c->activity.async_counted || !c->group)
        return;
    c->activity.async_counted = true;
    count(c->w, c->group->cluster, 1);
}

/* All commits that a worker waits for count as one. */
static void count_until_flushed(struct client *c)
{
    struct unflushed *u = &c->w->requests.unflushed[c->group->cluster];
    if (!u->at)
        count(c->w, c->group->cluster, 1);
    *u = (struct unflushed){.at = worker_now()};
}

void client_async_once(struct client *c)
{
    c->session.floor.dirty_async = true;
    count_until_flushed(c);
}

void client_async_end(struct client *c)
{
    if (!c->activity.async_counted)
        return;
    count_until_flushed(c);
    count(c->w, c->group->cluster, -1);
    c->activity.async_counted = false;
}

void client_async_check(struct worker *w, int cluster)
{
    const struct topology *t = worker_topo(w, cluster);
    struct unflushed *u = &w->requests.unflushed[cluster];
    if (!u->at || !t || !freshness_flushed(u, &t->sample))
        return;
    u->at = 0;
    count(w, cluster, -1);
}

bool client_async_anywhere(const struct client *c)
{
    return atomic_load_explicit(&c->w->proxy->async_sessions[c->group->cluster],
                                memory_order_relaxed) > 0;
}
