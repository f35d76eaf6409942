#include "outage_check.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/cluster/cluster_observe.h"
#include "manager_private.h"
#include "query.h"

/* Reads can avoid a slow replica. Writers have no other node, and their pools wait this long for a
 * login by default. */
static const usec_t REPLICA_TIMEOUT = 5 * USEC_PER_SEC, PRIMARY_TIMEOUT = 15 * USEC_PER_SEC;
static const char POOL_TLS_TEXT[] = "TLS with the settings of [server_tls] fails. Check the node's "
                                    "certificate, and the event server.login.failed";

/* A running test login. The node is stored by name, because a reload may change its index. */
struct test_login {
    struct cluster *c;
    char node[TOPO_NAME_MAX];
    /* The number of the probe's connection when the login began. */
    uint64_t probe_connection;
};

void outage_check_hint(struct manager *m, int cluster, int node, enum outage_hint hint)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    BUG_ON(node < 0 || node >= TOPO_NODES_MAX);
    BUG_ON((unsigned)hint >= OUTAGE_HINT_NR);
    atomic_fetch_or_explicit(&m->outage_hints[cluster][hint], BIT(node), memory_order_relaxed);
}

static void report_outage(struct cluster *c, struct node *n)
{
    struct node_outage *o = &n->outage;
    const enum login_outage_kind kind = login_outage_of(&o->seen);
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", n->conf.name}};
    if (kind == LOGIN_OUTAGE_OF_POOL_TLS)
        str_copy(o->error, sizeof(o->error), POOL_TLS_TEXT);
    if (kind == o->kind)
        return;
    o->kind = kind;
    if (kind == LOGIN_OUTAGE_NONE)
        log_event(LOG_NOTICE, "node.logins.work", kv, 2, "%s takes new connections again",
                  n->conf.name);
    else
        log_event(LOG_ERROR, "node.logins.fail", kv, 2,
                  "%s answers its probes, but takes no new connections: %s", n->conf.name,
                  o->error);
    cluster_observe_logins(c, n->index, kind != LOGIN_OUTAGE_NONE);
}

static void on_test_login(void *arg, const struct query_result *r, const struct err *e)
{
    const struct test_login login = *(struct test_login *)arg;
    struct cluster *c = login.c;
    free(arg);
    const int i = e->code == ERR_CANCELED ? -1 : view_find(&c->view, login.node);
    if (i < 0)
        return;
    struct node *n = c->nodes[i];
    n->outage.running = false;
    /* If the node has lost its existing connections too, the regular probes decide about its
     * health, and the result of the test login is ignored. */
    if (c->view.nodes[i].health.verdict != HEALTH_OK || n->probe.connects != login.probe_connection)
        return;
    /* ERR_STATE says that the address leads to another server, which node_address.h handles. */
    const bool failed = !r && e->code != ERR_STATE && login_outage_counts(e->sqlstate);
    login_outage_take(&n->outage.seen, failed, clock_now(c->clock));
    n->outage.refused_beside = !r && strcmp(e->sqlstate, "57P03") == 0 ? n->probe.connects : 0;
    if (failed)
        str_copy(n->outage.error, sizeof(n->outage.error),
                 e->code == ERR_TIMEOUT
                     ? "a login gets no answer. Check whether its postmaster hangs"
                     : e->text);
    report_outage(c, n);
}

static void start_test_login(struct manager *m, struct cluster *c, struct node *n)
{
    const usec_t timeout = n->index == c->topo.writer ? PRIMARY_TIMEOUT : REPLICA_TIMEOUT;
    /* Setting dbname makes the query use a new connection, which ends with it. An empty name means
     * the monitor's database. */
    const struct query_spec spec = {.cluster = c->index,
                                    .node = n->conf.name,
                                    .dbname = "",
                                    .tests_login = true,
                                    .sql = "SELECT 1",
                                    .timeout = timeout,
                                    .login_timeout = timeout};
    struct test_login *login = calloc(1, sizeof(*login));
    struct err ignored = {0};
    BUG_ON(!login);
    *login = (struct test_login){.c = c, .probe_connection = n->probe.connects};
    str_copy(login->node, sizeof(login->node), n->conf.name);
    n->outage.running = manager_query(m, &spec, on_test_login, login, &ignored) == 0;
    if (!n->outage.running)
        free(login);
}

void outage_check_tick(struct manager *m, struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    uint64_t hints[OUTAGE_HINT_NR];
    for (int k = 0; k < OUTAGE_HINT_NR; k++)
        hints[k] = atomic_exchange_explicit(&m->outage_hints[c->index][k], 0, memory_order_relaxed);
    for (int i = 0; i < c->n_nodes; i++) {
        struct node *n = c->nodes[i];
        struct node_outage *o = &n->outage;
        /* A node that fails its probes needs no test login, because the probe's next connection is
         * a login. */
        if (c->view.nodes[i].health.verdict != HEALTH_OK) {
            *o = (struct node_outage){.seen.checked_at = now, .running = o->running};
            if (c->view.nodes[i].no_logins)
                cluster_observe_logins(c, i, false);
            continue;
        }
        if (!o->seen.checked_at)
            o->seen.checked_at = now;
        o->seen.hinted |= (hints[OUTAGE_HINT_TROUBLE] & BIT(i)) || n->access.failed;
        login_outage_take_pools(&o->seen, hints[OUTAGE_HINT_TLS] & BIT(i),
                                hints[OUTAGE_HINT_CONNECTED] & BIT(i), now);
        if (hints[OUTAGE_HINT_POOLED] & BIT(i))
            o->seen.pooled_at = now;
        report_outage(c, n);
        /* If postmaster.pid cannot be read, only a login shows that a replica is shutting down. */
        const enum observe_postmaster postmaster = n->probe.config.postmaster;
        const bool periodic = i == c->topo.writer || postmaster == POSTMASTER_UNREAD;
        if (!o->running && postmaster != POSTMASTER_STOPS &&
            login_outage_is_due(&o->seen, periodic, now))
            start_test_login(m, c, n);
    }
}
