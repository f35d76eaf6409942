#include "shares.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/pg/pgcontrol.h"
#include "replication/publish/publish.h"
#include "proxy/context/proxy.h"
#include "proxy/core/node_share.h"
#include "proxy/core/poolpolicy.h"
#include "limits.h"
#include "replication/conf/repl_conf_sites.h"

enum { TICK_MS = 50 };

static const usec_t INTERVAL = 500 * USEC_PER_MS;
static const usec_t INTERVAL_URGENT = 100 * USEC_PER_MS;
/* For a node at another site that no client needs. A claim counts for five seconds. */
static const usec_t INTERVAL_FAR = 3 * USEC_PER_SEC;
/* The time for a login or an answer, and that for which a limit outlasts failures. */
enum { TIMEOUT = 3 * USEC_PER_SEC };

EMBED_SQL(shares_sql_claims, SQL_FILE("claims"));
enum { COL_OWN = 0, COL_RESERVED, COL_OPEN, COL_WANTED, COL_BACKENDS };

struct shared_node {
    struct list_node link;
    struct shares *of;
    int cluster;
    char name[TOPO_NAME_MAX];
    struct limit *limit;
    struct pgcontrol control;
    struct node_share share;
    struct node_claim announced;
    /* When the last regular claim query began. */
    usec_t asked_at;
    /* When the first of the present failures happened; 0: the last claim query succeeded. */
    usec_t failing_since;
    /* The claim query under way follows a regular one, to confirm a higher limit. */
    bool confirms;
    bool warned;
};

struct shares {
    struct proxy *proxy;
    struct list nodes;
    uv_timer_t timer;
};

/* Returns borrowed, or NULL if the node is gone. */
static const struct topo_node *topo_node_of(const struct shared_node *n)
{
    const struct topology *t = publish_current(n->of->proxy->publish, n->cluster);
    const int i = t ? topology_find(t, n->name) : -1;
    return i >= 0 ? &t->nodes[i] : NULL;
}

/* Without a claim query the process takes an equal part, or the whole node if it never had one. The
 * others then count its connections like those of direct clients, and make room. */
static void claim_query_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct shared_node *n = arg;
    const usec_t now = clock_now(clock_real());
    const struct topo_node *node = topo_node_of(n);
    (void)fail;
    if (n->control.state == PGCONTROL_CLOSED)
        pgcontrol_fail(&n->control);
    if (!n->failing_since)
        n->failing_since = now;
    const bool lasts = now - n->failing_since >= TIMEOUT;
    if (n->share.equal == 0) {
        limit_set_share(n->limit, 0);
    } else if (lasts) {
        n->share.limit = n->share.next = n->share.equal;
        limit_set_share(n->limit, n->share.limit);
    }
    if (!lasts || n->warned || !node || !node->well)
        return;
    n->warned = true;
    LOG_AT(LOG_WARNING, "pool.share.failed", LOG_KV({"node", n->name}),
           "cannot share the connections of %s with other tanists: %s", n->name, e->text);
}

static bool read_count(const struct pgresult *r, int row, int col, int *out)
{
    const char *text = pgresult_text(r, row, col);
    uint64_t value;
    if (!text || !str_to_u64(text, &value) || value > NODE_SHARE_COUNT_MAX)
        return false;
    *out = (int)value;
    return true;
}

/* Returns false if the result lacks this process's claim. */
static bool read_claims(const struct pgresult *r, struct node_claims *c)
{
    c->own = -1;
    for (int row = 0; row < pgresult_rows(r) && c->n_claims < NODE_SHARE_MEMBERS_MAX; row++) {
        struct node_claim *claim = &c->claims[c->n_claims];
        const char *own = pgresult_text(r, row, COL_OWN);
        if (!read_count(r, row, COL_RESERVED, &claim->reserved) ||
            !read_count(r, row, COL_OPEN, &claim->open) ||
            !read_count(r, row, COL_WANTED, &claim->wanted) ||
            !read_count(r, row, COL_BACKENDS, &c->backends))
            continue;
        if (own && own[0] == 't')
            c->own = c->n_claims;
        c->n_claims++;
    }
    return c->own >= 0;
}

static struct node_claim present_claim(const struct shared_node *n)
{
    const struct node_use use = {
        .open = limit_servers(n->limit),
        .logins = atomic_load_explicit(&n->limit->logins, memory_order_relaxed),
        .wanted = atomic_load_explicit(&n->limit->demand, memory_order_relaxed)};
    return node_share_claim(&n->share, use);
}

static void announce(struct shared_node *n, bool confirms);

static void on_claims(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct shared_node *n = arg;
    const struct topo_node *node = topo_node_of(n);
    struct node_claims c = {.headroom = (int)n->of->proxy->conf->tanist.node_headroom};
    struct err why = *e;
    if (!node || node->connections_max == 0)
        return;
    if (!r || !read_claims(r, &c)) {
        if (r)
            err_set(&why, ERR_STATE,
                    "pg_stat_activity shows no queries: set track_activities = on");
        claim_query_failed(n, &why, fail);
        return;
    }
    c.connections_max = (int)node->connections_max;
    n->failing_since = 0;
    n->warned = false;
    node_share_decide(&n->share, &c);
    limit_set_share(n->limit, n->share.limit);
    if (n->share.next > n->share.limit && !n->confirms)
        announce(n, true);
}

static void announce(struct shared_node *n, bool confirms)
{
    char claim[64];
    n->confirms = confirms;
    if (!confirms)
        n->asked_at = clock_now(clock_real());
    n->announced = present_claim(n);
    snprintf(claim, sizeof(claim), "/* tanist share %d %d %d */ ", n->announced.reserved,
             n->announced.open, n->announced.wanted);
    const struct pgconn_query q = {
        .sql = shares_sql_claims, .comment = claim, .repeated = true, .timeout = TIMEOUT};
    pgcontrol_query(&n->control, &q, on_claims);
}

/* A claim ends with its session, so a new session announces it at once. */
static void on_connected(void *arg)
{
    announce(arg, false);
}

static const struct pgcontrol_kind claim_query_kind = {.connect_timeout = TIMEOUT,
                                                       .pause_min = 500 * USEC_PER_MS,
                                                       .pause_max = 500 * USEC_PER_MS,
                                                       .on_connected = on_connected,
                                                       .on_failed = claim_query_failed};

static usec_t interval_of(const struct shared_node *n, const struct topo_node *node)
{
    const struct repl_conf *conf = &n->of->proxy->conf->repl;
    const struct node_claim claim = present_claim(n);
    if (n->failing_since)
        return INTERVAL;
    if (node_share_is_urgent(&n->share, &n->announced, &claim))
        return INTERVAL_URGENT;
    const bool far = repl_conf_site(&conf->failover, node->zone) !=
                     repl_conf_site(&conf->failover, conf->coordination.zone);
    return far && claim.wanted == 0 && claim.reserved == n->announced.reserved ? INTERVAL_FAR
                                                                               : INTERVAL;
}

static void step_node(struct shared_node *n, const struct topo_node *node, usec_t now)
{
    const struct pgconn_target to =
        pgcontrol_target(node, n->of->proxy->conf->repl.clusters[n->cluster].monitor);
    const bool up = node->connections_max > 0 && node->unreadable != READ_DOWN;
    if ((!up && n->control.state == PGCONTROL_CLOSED) || !pgcontrol_ensure(&n->control, &to))
        return;
    if (now - n->asked_at >= interval_of(n, node))
        announce(n, false);
}

static void remove_node(struct shares *s, struct shared_node *n)
{
    pgcontrol_close(&n->control);
    limit_set_share(n->limit, 0);
    limit_unref(n->limit);
    list_remove(&s->nodes, &n->link);
    free(n);
}

static void add_node(struct shares *s, int cluster, const char *name)
{
    LIST_FOR_EACH (at, &s->nodes)
        if (strcmp(LIST_ENTRY(at, struct shared_node, link)->name, name) == 0)
            return;
    struct limit *limit = limits_node(s->proxy->limits, name);
    struct shared_node *n = limit ? calloc(1, sizeof(*n)) : NULL;
    if (!n) {
        limit_unref(limit);
        return;
    }
    *n = (struct shared_node){.of = s,
                              .cluster = cluster,
                              .limit = limit,
                              .share = node_share_begin(limit_servers(limit))};
    n->control = (struct pgcontrol){
        .kind = &claim_query_kind, .loop = &s->proxy->loop.uv, .clock = clock_real(), .arg = n};
    (void)str_copy(n->name, sizeof(n->name), name);
    limit_set_share(limit, n->share.limit);
    list_push_back(&s->nodes, &n->link);
}

static void on_tick(uv_timer_t *timer)
{
    struct shares *s = timer->data;
    const usec_t now = clock_now(clock_real());
    for (int cluster = 0; cluster < s->proxy->conf->repl.n_clusters; cluster++) {
        const struct topology *t = publish_current(s->proxy->publish, cluster);
        for (int i = 0; t && i < t->n_nodes; i++)
            add_node(s, cluster, t->nodes[i].name);
    }
    for (struct list_node *at = list_first(&s->nodes), *next; at; at = next) {
        struct shared_node *n = LIST_ENTRY(at, struct shared_node, link);
        const struct topo_node *node = topo_node_of(n);
        next = list_next(&s->nodes, at);
        if (node)
            step_node(n, node, now);
        else
            remove_node(s, n);
    }
}

static void stop_sharing(struct shares *s)
{
    uv_timer_stop(&s->timer);
    for (struct list_node *at = list_first(&s->nodes), *next; at; at = next) {
        next = list_next(&s->nodes, at);
        remove_node(s, LIST_ENTRY(at, struct shared_node, link));
    }
}

struct shares *shares_new(struct proxy *p)
{
    struct shares *s = calloc(1, sizeof(*s));
    if (!s)
        return NULL;
    s->proxy = p;
    list_init(&s->nodes);
    uv_timer_init(&p->loop.uv, &s->timer);
    s->timer.data = s;
    shares_set_restarting(s, false);
    return s;
}

void shares_set_restarting(struct shares *s, bool restarting)
{
    BUG_ON(uv_is_closing((uv_handle_t *)&s->timer));
    if (restarting || s->proxy->conf->repl.coordination.etcd[0])
        uv_timer_start(&s->timer, on_tick, 0, TICK_MS);
    else
        stop_sharing(s);
}

static void add_limit_cell(struct table *t, const struct proxy *p, const struct topo_node *node)
{
    struct limit *l = limits_node(p->limits, node->name);
    const int budget =
        poolpolicy_node_budget(node->connections_max, (int)p->conf->tanist.node_headroom);
    if (l && budget > 0)
        table_cell_i64(t, limit_within_share(l, budget));
    else
        table_cell(t, NULL);
    limit_unref(l);
}

struct table *shares_table(const struct shares *s)
{
    static const char *const columns[] = {"cluster", "node", "server_limit"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int cluster = 0; t && cluster < s->proxy->conf->repl.n_clusters; cluster++) {
        const struct topology *topo = publish_current(s->proxy->publish, cluster);
        for (int i = 0; topo && i < topo->n_nodes; i++) {
            table_cell(t, topo->cluster);
            table_cell(t, topo->nodes[i].name);
            add_limit_cell(t, s->proxy, &topo->nodes[i]);
        }
    }
    return t;
}

void shares_close(struct shares *s)
{
    stop_sharing(s);
    uv_close((uv_handle_t *)&s->timer, NULL);
}

void shares_free(struct shares *s)
{
    free(s);
}
