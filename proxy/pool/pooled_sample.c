#include "pooled_sample.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/service/offered_sample.h"
#include "proxy/context/note.h"
#include "proxy/context/worker.h"
#include "proxy/wire/decode.h"
#include "pool.h"
#include "server.h"
#include "unlinked_query.h"

enum { SQL_MAX = 2048, SNAPSHOT_MAX = 4096 };

/* No further connection is asked for this long, so a primary that hangs does not get them all. */
static const usec_t ANSWER_AWAITED = USEC_PER_SEC;

/* The columns of offered_sample_sql. */
enum { COL_RECOVERY = 0, COL_FLUSHED, COL_INSERTED, COL_AGE, COL_SNAPSHOT, COL_NR };

/* -- the answer -------------------------------------------------------------------------------- */

static void on_sample(void *owner, const void *copy)
{
    const struct proxy *proxy = owner;
    if (proxy->manager)
        offered_sample_take(proxy->manager, copy);
}

/* Of a snapshot that is too long, only xmin is kept. */
static bool parse_row(struct reader values, struct visible_sample *out)
{
    struct slice v[COL_NR];
    char flushed[24], age[24], snapshot[SNAPSHOT_MAX];
    for (int i = 0; i < COL_NR; i++)
        if (!decode_value_next(&values, &v[i]) || !v[i].p)
            return false;
    const char *colon = memchr(v[COL_SNAPSHOT].p, ':', v[COL_SNAPSHOT].n);
    if (colon && v[COL_SNAPSHOT].n >= sizeof(snapshot))
        v[COL_SNAPSHOT].n = (size_t)(colon - v[COL_SNAPSHOT].p);
    return slice_eq(v[COL_RECOVERY], "f") && slice_copy(flushed, sizeof(flushed), v[COL_FLUSHED]) &&
           slice_copy(age, sizeof(age), v[COL_AGE]) &&
           slice_copy(snapshot, sizeof(snapshot), v[COL_SNAPSHOT]) &&
           lsn_parse(flushed, &out->flush_lsn) && visible_parse(snapshot, age, out);
}

static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_row row;
    struct offered_sample offer = {
        .cluster = s->pool->group->cluster,
        .server = s->server,
        .visible = {.sent_at = s->sampled_at, .received_at = worker_now()}};
    str_copy(offer.node, sizeof(offer.node), s->pool->name);
    if (decode_data_row(body, n, &row) == 0 && parse_row(row.values, &offer.visible))
        note_send(&s->w->proxy->loop, on_sample, &offer, sizeof(offer));
}

/* The connection's role may be denied a function. That must not cost a connection which the pool
 * cannot replace. */
static void on_ended(struct server *s, const struct pl_entry *e)
{
    atomic_store_explicit(&s->w->proxy->sample_due_at[s->pool->group->cluster],
                          worker_now() + POOLED_SAMPLE_GAP, memory_order_relaxed);
    if (e->fate != PL_SKIPPED)
        err_clear(&s->refused);
}

/* -- the question ------------------------------------------------------------------------------ */

static bool is_wanted(const struct proxy *p, int cluster)
{
    return UNLIKELY(atomic_load_explicit(&p->sample_wanted[cluster], memory_order_relaxed)) &&
           worker_now() >= atomic_load_explicit(&p->sample_due_at[cluster], memory_order_relaxed);
}

/* A session must find the connection that has its currval() idle. */
static bool can_ask(const struct server *s)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    return t && s->pool->node == t->writer && server_current(s) && s->in.n == 0 &&
           !reservation_excludes(s, NULL) && server_has_write_lease(s);
}

/* At the role's own isolation level, the query might wait for a safe snapshot. */
static void ask(struct server *s)
{
    static const struct internal query = {.at_once = true,
                                          .answer = {.row = on_row, .ended = on_ended}};
    struct proxy *p = s->w->proxy;
    const int cluster = s->pool->group->cluster;
    char sql[SQL_MAX];
    const int n = snprintf(sql, sizeof(sql), "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;%s",
                           offered_sample_sql);
    BUG_ON(n >= (int)sizeof(sql));
    s->sampled_at = worker_now();
    atomic_store_explicit(&p->sample_wanted[cluster], false, memory_order_relaxed);
    atomic_store_explicit(&p->sample_due_at[cluster], s->sampled_at + ANSWER_AWAITED,
                          memory_order_relaxed);
    unlinked_query_send(s, &query, sql);
}

/* Returns false if the worker has no idle connection to the primary. */
static bool ask_idle(struct worker *w, int cluster)
{
    LIST_FOR_EACH (n, &w->pools.all) {
        const struct pool *p = LIST_ENTRY(n, struct pool, all);
        if (p->group->cluster != cluster)
            continue;
        LIST_FOR_EACH (at, &p->idle) {
            struct server *s = LIST_ENTRY(at, struct server, node);
            if (can_ask(s)) {
                ask(s);
                return true;
            }
        }
    }
    return false;
}

void pooled_sample_request(struct pool *primary)
{
    struct pool_group *g = primary->group;
    atomic_store_explicit(&g->w->proxy->sample_wanted[g->cluster], true, memory_order_relaxed);
    if (is_wanted(g->w->proxy, g->cluster) && !ask_idle(g->w, g->cluster))
        g->on_primary.wanted = true;
}

/* A client has its turn between two samples. */
bool pooled_sample_on_release(struct server *s)
{
    const bool asks = is_wanted(s->w->proxy, s->pool->group->cluster) &&
                      s->linked_at >= s->sampled_at && can_ask(s);
    if (asks)
        ask(s);
    return asks;
}

void pooled_sample_tick(struct worker *w)
{
    for (int cluster = 0; cluster < REPL_CLUSTERS_MAX; cluster++)
        if (is_wanted(w->proxy, cluster))
            (void)ask_idle(w, cluster);
}
