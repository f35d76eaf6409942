/* May a server connection be used, and what is it to answer? Nothing here changes its state or its pool. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "pool.h"
#include "group_role.h"
#include "server.h"
#include "proxy/wire/encode.h"
#include "proxy/context/worker.h"

bool server_current(const struct server *s)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    if (!t || s->pool->node >= t->n_nodes)
        return false;
    const struct topo_node *n = &t->nodes[s->pool->node];
    return n->role_since == s->role_since && n->server == s->server &&
           strcmp(n->name, s->pool->name) == 0 && n->unreadable != READ_DOWN &&
           n->unreadable != READ_FENCED && n->unreadable != READ_PROMOTED &&
           n->unreadable != READ_FOREIGN;
}

bool server_has_write_lease(const struct server *s)
{
    const int cluster = s->pool->group->cluster, node = s->pool->node;
    /* Most have no end: then nobody needs to know the time. */
    if (LIKELY(publish_write_lease_until(s->w->proxy->publish, cluster) == USEC_NEVER) ||
        !worker_bars(s->w, cluster, worker_now()))
        return true;
    const struct topology *t = worker_topo(s->w, cluster);
    return server_current(s) && node != t->writer && t->nodes[node].role == ROLE_REPLICA;
}

/* A login to a replica gets the defaults that were replayed by then. It is repeated when that would give newer ones. */
static bool has_old_defaults(const struct server *s)
{
    const struct pool_group *g = s->pool->group;
    if (LIKELY(s->fresh_at >= g->role.altered_at))
        return false;
    const struct topology *t = worker_topo(s->w, g->cluster);
    BUG_ON(!t);
    return t->nodes[s->pool->node].fresh_at >= g->role.altered_at;
}

bool server_usable(const struct server *s)
{
    const struct pool_group *g = s->pool->group;
    return server_current(s) && s->role == g->role.now.role && s->connected_at >= g->role.since &&
           !has_old_defaults(s) &&
           (LIKELY(s->defaults ==
                   atomic_load_explicit(&s->w->proxy->defaults, memory_order_relaxed)) ||
            roles_settled(g));
}

static NOINLINE bool grow_pipeline(struct server *s)
{
    const uint32_t cap = s->pl.cap * 2;
    struct pl_entry *ring = cap <= PL_MAX ? malloc(cap * sizeof(*ring)) : NULL;
    if (!ring)
        return false;
    struct pl_entry *old = pipeline_move(&s->pl, ring, cap);
    if (old != s->pl_inline)
        free(old);
    return true;
}

bool server_expect(struct server *s, enum pl_kind kind, uint64_t ref, uint32_t tag)
{
    if (UNLIKELY(pipeline_full(&s->pl)) && !grow_pipeline(s))
        return false;
    pipeline_push(&s->pl, kind, ref, tag);
    return true;
}

bool server_hide(struct server *s, const char *sql)
{
    return server_hide_as(s, sql, 0);
}

bool server_hide_as(struct server *s, const char *sql, uint32_t tag)
{
    struct gather *g = &s->w->gather;
    if (!server_expect(s, PL_HIDDEN_QUERY, 0, tag))
        return false;
    if (gather_empty(g))
        gather_begin(g, &s->st);
    BUG_ON(g->to != &s->st);
    struct writer w = gather_writer(g, strlen(sql) + 16);
    encode_query(&w, sql);
    gather_wrote(g, &w);
    server_forget_unnamed(s); /* a Query ends it */
    return !w.bad;
}

bool server_ask(struct server *s, const char *sql, uint32_t tag)
{
    uint8_t out[GATHER_SCRATCH / 2];
    struct writer w = writer_of(out, sizeof(out));
    encode_query(&w, sql);
    if (w.bad || !server_expect(s, PL_HIDDEN_QUERY, 0, tag))
        return false;
    server_forget_unnamed(s);
    stream_send(&s->st, out, w.n);
    return true;
}
