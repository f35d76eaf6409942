#include "stats.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/phase.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/net/tls.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"
#include "proxy/client/request/wait_reasons.h"
#include "read_share.h"
#include "rule_counts.h"

#define COLS(name, ...) static const char *const stats_cols_##name[] = {__VA_ARGS__}

COLS(pools, "database", "user", "cl_active", "cl_waiting", "cl_active_cancel_req",
     "cl_waiting_cancel_req", "sv_active", "sv_active_cancel", "sv_being_canceled", "sv_idle",
     "sv_used", "sv_tested", "sv_login", "maxwait", "maxwait_us", "pool_mode", "load_balance_hosts",
     "node");
/* Of struct group_stats. */
#define GROUP_COLS                                                                                 \
    "total_server_assignment_count", "total_xact_count", "total_query_count", "total_received",    \
        "total_sent", "total_xact_time", "total_query_time", "total_wait_time",                    \
        "total_client_parse_count", "total_server_parse_count", "total_bind_count",                \
        "total_client_login_count", "total_retries", "total_held", "total_lost", "total_in_doubt", \
        "total_resolved", "total_timeouts", "total_weak_commits", "total_weak_refused",            \
        "total_shared_reads", "total_shared_sends", "total_shared_repeats", "total_reads",         \
        "total_replica_reads"
COLS(stats, "database", GROUP_COLS);
COLS(users, "database", "user", GROUP_COLS);
/* key is the id again, among the columns that rows are merged by. */
COLS(statements, "database", "user", "statement", "key", "calls", "errors", "rows", "time_us",
     "longest_us", "wait_us", "primary", "id", "primary_reason", "primary_cause", "primary_token",
     "primary_advice", "not_lent");
#define CONNECTION                                                                              \
    "type", "user", "database", "replication", "state", "addr", "port", "local_addr",           \
        "local_port", "connect_time", "request_time", "wait", "wait_us", "close_needed", "ptr", \
        "link", "remote_pid", "tls", "application_name", "prepared_statements", "id"
COLS(clients, CONNECTION, "pin", "node", "waits_for", "phase", "pin_function");
COLS(servers, CONNECTION, "node");
COLS(sockets, CONNECTION, "recv_pos", "pkt_pos", "pkt_remain", "send_pos", "send_remain",
     "pkt_avail", "send_avail");
COLS(nodes, "cluster", "node", "reads", "writes", "in_flight", "servers", "connects",
     "connect_failures");
COLS(routes, "reason", "count", "meaning");
COLS(reads, READ_SHARE_COLUMNS);
COLS(reasons, READ_REASON_COLUMNS);
COLS(rules, "rule", RULE_COUNTS_COLUMNS);
COLS(traffic, "cluster", "reads", "writes", "queries", "query_time", "waiting");
COLS(memory, "name", "size", "used", "free", "memtotal");
COLS(times, "name", "sum", "0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13",
     "14", "15", "16", "17", "18", "19", "more");
static_assert(ARRAY_LEN(stats_cols_times) == 2 + TIME_BUCKETS + 1, "a column for each bucket");

static const char *const mode_names[] = {"?", "session", "transaction", "statement"};

static const char *mode_name(const struct pool_group *g)
{
    const int m = g->conf.pool_mode;
    return m > 0 && m < (int)ARRAY_LEN(mode_names) ? mode_names[m] : "?";
}

static const struct topo_node *node_of(struct worker *w, int cluster, int node)
{
    const struct topology *t = worker_topo(w, cluster);
    return t && node >= 0 && node < t->n_nodes ? &t->nodes[node] : NULL;
}

struct tally {
    unsigned linked, canceling, cleaning;
    usec_t longest;
};

static struct tally tally_pool(const struct pool *p, usec_t now)
{
    struct tally n = {0};
    LIST_FOR_EACH (at, &p->busy) {
        const struct server *s = LIST_ENTRY(at, struct server, node);
        n.linked += s->state == SERVER_LINKED || s->state == SERVER_RELAYING;
        n.canceling += s->state == SERVER_CANCELING;
        n.cleaning += s->state == SERVER_CLEANING;
    }
    struct list_node *first = list_first(&p->waiters);
    if (first)
        n.longest = now - lease_at(first)->wait.since;
    return n;
}

/* Clients of a group that are at none of its nodes. */
struct elsewhere {
    uint64_t idle; /* ask for nothing; active, as pgbouncer counts */
    uint64_t waiting;
    usec_t longest;
};

static void row_pool(struct table *t, const struct pool *p, struct elsewhere e, usec_t now)
{
    const struct pool_group *g = p->group;
    const struct tally n = tally_pool(p, now);
    const usec_t longest = n.longest > e.longest ? n.longest : e.longest;
    table_cell(t, g->database);
    table_cell(t, g->user);
    table_cell_u64(t, n.linked + e.idle);
    table_cell_u64(t, p->waiters.count + e.waiting);
    table_cell_u64(t, 0);
    table_cell_u64(t, 0);
    table_cell_u64(t, n.linked);
    table_cell_u64(t, 0);
    table_cell_u64(t, n.canceling);
    table_cell_u64(t, p->idle.count);
    table_cell_u64(t, 0);
    table_cell_u64(t, n.cleaning);
    table_cell_u64(t, p->login.count);
    table_cell_i64(t, longest / USEC_PER_SEC);
    table_cell_i64(t, longest % USEC_PER_SEC);
    table_cell(t, mode_name(g));
    table_cell(t, NULL);
    table_cell(t, p->name);
}

static void count_waiting(struct elsewhere *e, const struct pool_group *g, const struct list *l,
                          usec_t now)
{
    LIST_FOR_EACH (at, l) {
        const struct client *c = client_of(lease_at(at));
        if (c->group != g)
            continue;
        e->waiting++;
        e->longest = now - c->session.lease.wait.since > e->longest
                         ? now - c->session.lease.wait.since
                         : e->longest;
    }
}

/* For a primary, a fresh replica, a node with room, or to be logged in. */
static struct elsewhere elsewhere(const struct pool_group *g, usec_t now)
{
    const struct worker *w = g->w;
    struct elsewhere e = {0};
    for (int queue = 0; queue < QUEUE_OWN_REPLICA; queue++)
        count_waiting(&e, g, &w->waits.queues[g->cluster][queue], now);
    count_waiting(&e, g, &g->welcome_waiters, now);
    uint64_t busy = e.waiting;
    for (int i = 0; i < POOL_SLOTS; i++)
        if (g->pools[i])
            busy += tally_pool(g->pools[i], now).linked + g->pools[i]->waiters.count;
    e.idle = g->n_clients > busy ? g->n_clients - busy : 0;
    return e;
}

static void stats_rows_pools(struct worker *w, struct table *t)
{
    const usec_t now = worker_now();
    GROUPS_FOR_EACH (g, w) {
        struct elsewhere e = elsewhere(g, now); /* in the first row */
        for (int i = 0; i < POOL_SLOTS; i++) {
            if (!g->pools[i])
                continue;
            row_pool(t, g->pools[i], e, now);
            e = (struct elsewhere){0};
        }
    }
}

static void cells_group(struct table *t, const struct group_stats *s)
{
    const uint64_t v[] = {
        s->assignments,  s->xacts,        s->queries,        s->received,      s->sent,
        s->xact_time,    s->query_time,   s->wait_time,      s->client_parses, s->server_parses,
        s->binds,        s->logins,       s->retries,        s->held,          s->lost,
        s->in_doubt,     s->resolved,     s->timeouts,       s->weak,          s->weak_refused,
        s->shared_reads, s->shared_sends, s->shared_repeats, s->reads,         s->replica_reads};
    for (size_t i = 0; i < ARRAY_LEN(v); i++)
        table_cell_u64(t, v[i]);
}

static void stats_rows_stats(struct worker *w, struct table *t)
{
    GROUPS_FOR_EACH (g, w) {
        table_cell(t, g->database);
        cells_group(t, &g->stats);
    }
}

static void stats_rows_users(struct worker *w, struct table *t)
{
    GROUPS_FOR_EACH (g, w) {
        table_cell(t, g->database);
        table_cell(t, g->user);
        cells_group(t, &g->stats);
    }
}

static void cells_primary(struct table *t, const struct statement *s)
{
    const struct primary_advice a =
        s->on_primary ? primary_advice(&s->why, s->token) : (struct primary_advice){0};
    table_cell(t, a.reason);
    table_cell(t, a.cause);
    table_cell(t, a.token);
    table_cell(t, a.advice);
    table_cell(t, a.not_lent);
}

static void stats_rows_statements(struct worker *w, struct table *t)
{
    for (int i = 0; i < STATEMENTS_MAX; i++) {
        const struct statement *s = &w->costs.rows[0][0] + i;
        if (s->calls == 0)
            continue;
        table_cell(t, s->database);
        table_cell(t, s->user);
        table_cell(t, s->text);
        table_cellf(t, "%016llx", (unsigned long long)s->id);
        const uint64_t v[] = {s->calls,      s->errors,  s->rows,      s->time_us,
                              s->longest_us, s->wait_us, s->on_primary};
        for (size_t k = 0; k < ARRAY_LEN(v); k++)
            table_cell_u64(t, v[k]);
        table_cellf(t, "%016llx", (unsigned long long)s->id);
        cells_primary(t, s);
    }
}

static void cells_time(struct table *t, usec_t at, usec_t now)
{
    if (at == 0) {
        table_cell(t, NULL);
        return;
    }
    table_cell_time(t, clock_wall() - (now - at));
}

void stats_address_cells(struct table *t, const char *peer)
{
    char addr[64];
    str_copy(addr, sizeof(addr), peer);
    char *colon = strrchr(addr, ':');
    if (colon)
        *colon = 0;
    table_cell(t, addr);
    table_cell(t, colon ? colon + 1 : "0");
}

/* Our own end of the connection. */
static void cells_local(struct table *t, const struct stream *st)
{
    char name[64];
    stream_name(st->fd, true, name, sizeof(name));
    stats_address_cells(t, name);
}

static const struct server *server_of(const struct client *c)
{
    return c->session.server ? c->session.server : c->relay;
}

static void cells_client(struct worker *w, struct table *t, const struct client *c, usec_t now)
{
    const usec_t wait =
        client_is_waiting(c) && !c->session.server ? now - c->session.lease.wait.since : 0;
    table_cell(t, "C");
    table_cell(t, c->id.user);
    table_cell(t, c->id.database);
    table_cell(t, relay_kind_name((enum relay_kind)c->id.replication));
    table_cell(t, client_state_name(c));
    stats_address_cells(t, c->id.peer);
    cells_local(t, &c->st);
    cells_time(t, c->id.connected_at, now);
    cells_time(t, c->activity.request_at, now);
    table_cell_i64(t, wait / USEC_PER_SEC);
    table_cell_i64(t, wait % USEC_PER_SEC);
    table_cell_u64(t, 0);
    table_cellf(t, "%d:%u", w->id, c->links.slot);
    const struct server *server = server_of(c);
    if (server)
        table_cellf(t, "%d:%llu", w->id, (unsigned long long)server->id);
    else
        table_cell(t, "");
    table_cell_u64(t, 0);
    table_cell(t, c->st.tls ? tls_version_name(c->st.tls) : "");
    table_cell(t, c->id.application_name);
    table_cell_u64(t, HASH_COUNT(c->session.named.all));
    table_cell_u64(t, c->session.serial);
}

static void row_client(struct worker *w, struct table *t, const struct client *c, usec_t now)
{
    const struct server *server = server_of(c);
    cells_client(w, t, c, now);
    table_cell(t, c->session.pin ? pin_name(c->session.pin) : "");
    table_cell(t, server ? server->pool->name : "");
    table_cell(t, wait_reasons_name(c));
    table_cell(t, client_phase_name(c));
    table_cell(t, server ? server->pinned_for : "");
}

static void stats_rows_clients(struct worker *w, struct table *t)
{
    const usec_t now = worker_now();
    LIST_FOR_EACH (n, &w->clients.all)
        row_client(w, t, LIST_ENTRY(n, struct client, links.all), now);
}

static void cells_server(struct worker *w, struct table *t, const struct server *s, usec_t now)
{
    const struct pool_group *g = s->pool->group;
    const struct topo_node *n = node_of(w, g->cluster, s->pool->node);
    table_cell(t, "S");
    table_cell(t, g->user);
    table_cell(t, g->database);
    table_cell(t, relay_kind_name(g->replication));
    table_cell(t, server_state_name(s->state));
    table_cell(t, n ? (n->addr[0] ? n->addr : n->host) : "");
    table_cell_u64(t, n ? n->port : 0);
    cells_local(t, &s->st);
    cells_time(t, s->connected_at, now);
    cells_time(t, s->last_used, now);
    table_cell_u64(t, 0);
    table_cell_u64(t, 0);
    table_cell_u64(t, pool_close_needed(s));
    table_cellf(t, "%d:%llu", w->id, (unsigned long long)s->id);
    const struct client *c = s->lease ? client_of(s->lease) : NULL;
    if (c)
        table_cellf(t, "%d:%u", w->id, c->links.slot);
    else
        table_cell(t, "");
    table_cell_u64(t, s->pid);
    table_cell(t, s->st.tls ? tls_version_name(s->st.tls) : "");
    table_cell(t, c ? c->id.application_name : "");
    table_cell_u64(t, s->prepared.lru.count);
    table_cell_u64(t, s->id);
}

static void row_server(struct worker *w, struct table *t, const struct server *s, usec_t now)
{
    cells_server(w, t, s, now);
    table_cell(t, s->pool->name);
}

/* Nothing is read that is not handled at once, so only output waits. */
static void cells_buffers(struct table *t, const struct stream *st)
{
    for (int i = 0; i < 6; i++)
        table_cell_u64(t, 0);
    table_cell_u64(t, stream_kept(st));
}

static void row_server_socket(struct worker *w, struct table *t, const struct server *s, usec_t now)
{
    cells_server(w, t, s, now);
    cells_buffers(t, &s->st);
}

typedef void (*server_row_fn)(struct worker *w, struct table *t, const struct server *s,
                              usec_t now);

static void rows_of(struct worker *w, struct table *t, const struct list *l, server_row_fn row)
{
    const usec_t now = worker_now();
    LIST_FOR_EACH (n, l)
        row(w, t, LIST_ENTRY(n, struct server, node), now);
}

static void rows_servers(struct worker *w, struct table *t, server_row_fn row)
{
    GROUPS_FOR_EACH (g, w)
        for (int i = 0; i < POOL_SLOTS; i++) {
            if (!g->pools[i])
                continue;
            rows_of(w, t, &g->pools[i]->busy, row);
            rows_of(w, t, &g->pools[i]->idle, row);
            rows_of(w, t, &g->pools[i]->login, row);
        }
}

static void stats_rows_servers(struct worker *w, struct table *t)
{
    rows_servers(w, t, row_server);
}

static void stats_rows_sockets(struct worker *w, struct table *t)
{
    const usec_t now = worker_now();
    LIST_FOR_EACH (n, &w->clients.all) {
        const struct client *c = LIST_ENTRY(n, struct client, links.all);
        cells_client(w, t, c, now);
        cells_buffers(t, &c->st);
    }
    rows_servers(w, t, row_server_socket);
}

static uint64_t servers_on(struct worker *w, int cluster, int node)
{
    uint64_t n = 0;
    GROUPS_FOR_EACH (g, w)
        if (g->cluster == cluster && g->pools[node])
            n += g->pools[node]->idle.count + g->pools[node]->busy.count +
                 g->pools[node]->login.count;
    return n;
}

static void stats_rows_nodes(struct worker *w, struct table *t)
{
    for (int cl = 0; cl < REPL_CLUSTERS_MAX; cl++) {
        const struct topology *topo = worker_topo(w, cl);
        for (int i = 0; topo && i < topo->n_nodes; i++) {
            const struct node_stats *s = &w->stats.nodes[cl][i];
            table_cell(t, topo->cluster);
            table_cell(t, topo->nodes[i].name);
            table_cell_u64(t, s->reads);
            table_cell_u64(t, s->writes);
            table_cell_u64(t, w->pools.in_flight[cl][i]);
            table_cell_u64(t, servers_on(w, cl, i));
            table_cell_u64(t, s->connects);
            table_cell_u64(t, s->connect_failures);
        }
    }
}

static void stats_rows_traffic(struct worker *w, struct table *t)
{
    struct {
        uint64_t queries, query_time, waiting;
    } groups[REPL_CLUSTERS_MAX] = {0};
    GROUPS_FOR_EACH (g, w) {
        groups[g->cluster].queries += g->stats.queries;
        groups[g->cluster].query_time += g->stats.query_time;
        groups[g->cluster].waiting += g->welcome_waiters.count;
        for (int i = 0; i < POOL_SLOTS; i++)
            groups[g->cluster].waiting += g->pools[i] ? g->pools[i]->waiters.count : 0;
    }
    for (int cl = 0; cl < REPL_CLUSTERS_MAX; cl++) {
        const struct topology *topo = worker_topo(w, cl);
        uint64_t reads = 0, writes = 0;
        for (int i = 0; topo && i < topo->n_nodes; i++) {
            reads += w->stats.nodes[cl][i].reads;
            writes += w->stats.nodes[cl][i].writes;
        }
        if (!topo)
            continue;
        table_cell(t, topo->cluster);
        table_cell_u64(t, reads);
        table_cell_u64(t, writes);
        table_cell_u64(t, groups[cl].queries);
        table_cell_u64(t, groups[cl].query_time);
        for (int queue = 0; queue < QUEUE_OWN_REPLICA; queue++)
            groups[cl].waiting += w->waits.queues[cl][queue].count;
        table_cell_u64(t, groups[cl].waiting);
    }
}

static void stats_rows_routes(struct worker *w, struct table *t)
{
    for (int i = 1; i < RR_NR; i++) {
        table_cell(t, route_reason_token((enum route_reason)i));
        table_cell_u64(t, w->stats.routes[i]);
        table_cell(t, route_reason_text((enum route_reason)i));
    }
    for (int i = 0; i < REASON_NR; i++) {
        char name[64];
        snprintf(name, sizeof(name), "class %s", classify_reason_name((enum classify_reason)i));
        table_cell(t, name);
        table_cell_u64(t, w->stats.classes[i]);
        table_cell(t, classify_reason_text((enum classify_reason)i));
    }
    const struct {
        const char *name, *text;
        uint64_t n;
    } rows[] = {
        {"hint", "comments with a hint", w->stats.hints},
        {"hint odd", "hints of which something was not understood", w->stats.hints_odd},
        {"learned", "statements that a replica refused; they go to the primary for a while",
         w->stats.learned},
        {"local fallback",
         "reads that the replicas' positions admitted, because the primary was out of reach",
         w->stats.local_fallbacks},
        {"position query", "queries for a node's WAL position that were sent for reads",
         w->stats.position_queries},
        {"unconfirmed read", "reads that ran again because their node was not confirmed as fresh",
         w->stats.refuted},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        table_cell(t, rows[i].name);
        table_cell_u64(t, rows[i].n);
        table_cell(t, rows[i].text);
    }
}

static void row_memory(struct table *t, const char *name, size_t size, const size_t v[3])
{
    table_cell(t, name);
    table_cell_u64(t, size);
    for (int i = 0; i < 3; i++)
        table_cell_u64(t, v[i]);
}

static void stats_rows_memory(struct worker *w, struct table *t)
{
    const struct slab *const slabs[] = {&w->clients.slab, &w->requests.slab, &w->transactions.slab};
    const struct pstmt_cache *p = &w->pstmts;
    size_t servers = 0, statements = 0;
    LIST_FOR_EACH (n, &w->pools.all) {
        const struct pool *pool = LIST_ENTRY(n, struct pool, all);
        const struct list *lists[] = {&pool->idle, &pool->busy, &pool->login};
        for (size_t i = 0; i < ARRAY_LEN(lists); i++)
            LIST_FOR_EACH (at, lists[i]) {
                servers++;
                statements += LIST_ENTRY(at, struct server, node)->prepared.lru.count;
            }
    }
    for (size_t i = 0; i < ARRAY_LEN(slabs); i++) {
        const struct slab *s = slabs[i];
        row_memory(t, s->name, s->size,
                   (size_t[]){s->used, s->allocated - s->used, s->allocated * s->size});
    }
    row_memory(t, "servers", sizeof(struct server),
               (size_t[]){servers, 0, servers * sizeof(struct server)});
    row_memory(t, "server_statements", sizeof(struct sstmt),
               (size_t[]){statements, 0, statements * sizeof(struct sstmt)});
    row_memory(t, "statements", sizeof(struct pstmt),
               (size_t[]){HASH_COUNT(p->all) - p->unused.count, p->unused.count, p->bytes});
}

static void stats_rows_times(struct worker *w, struct table *t)
{
    const struct {
        const char *name;
        const struct time_counts *c;
    } rows[] = {{"statements", &w->stats.statements},
                {"transactions", &w->stats.transactions},
                {"waits", &w->stats.waits}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        table_cell(t, rows[i].name);
        table_cell_u64(t, rows[i].c->sum);
        for (int k = 0; k <= TIME_BUCKETS; k++)
            table_cell_u64(t, rows[i].c->n[k]);
    }
}

#define SOURCE(name) stats_cols_##name, (int)ARRAY_LEN(stats_cols_##name), stats_rows_##name

void stats_gather(struct proxy *p, enum stats_table which, void (*done)(void *arg, struct table *t),
                  void *arg)
{
    static const struct {
        const char *const *columns;
        int n_columns;
        void (*rows)(struct worker *w, struct table *t);
    } sources[] = {
        [STATS_POOLS] = {SOURCE(pools)},
        [STATS_DATABASES] = {SOURCE(stats)},
        [STATS_USERS] = {SOURCE(users)},
        [STATS_STATEMENTS] = {SOURCE(statements)},
        [STATS_CLIENTS] = {SOURCE(clients)},
        [STATS_SERVERS] = {SOURCE(servers)},
        [STATS_SOCKETS] = {SOURCE(sockets)},
        [STATS_NODES] = {SOURCE(nodes)},
        [STATS_TRAFFIC] = {SOURCE(traffic)},
        [STATS_ROUTES] = {SOURCE(routes)},
        [STATS_MEMORY] = {SOURCE(memory)},
        [STATS_TIMES] = {SOURCE(times)},
        [STATS_READS] = {stats_cols_reads, (int)ARRAY_LEN(stats_cols_reads), read_share_rows},
        [STATS_REASONS] = {stats_cols_reasons, (int)ARRAY_LEN(stats_cols_reasons),
                           read_reason_rows},
        [STATS_RULES] = {stats_cols_rules, (int)ARRAY_LEN(stats_cols_rules), rule_counts_rows},
    };
    proxy_gather(p, sources[which].columns, sources[which].n_columns, sources[which].rows, done,
                 arg);
}
