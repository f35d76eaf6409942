#include "access_check.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/cluster/cluster_faults.h"
#include "manager_private.h"

static const usec_t TIMEOUT = 10 * USEC_PER_SEC;
static const usec_t INTERVAL = 10 * USEC_PER_SEC;
static const usec_t INTERVAL_AFTER_FAILURE = 2 * USEC_PER_SEC;

EMBED_SQL(access_check_sql, SQL_FILE("access"));
static const char SUPERUSER_SQL[] =
    "SELECT s, CASE WHEN NOT s THEN pg_catalog.format('ALTER ROLE %I SUPERUSER', current_user) END"
    " FROM CAST(pg_catalog.current_setting('is_superuser') AS bool) s";

/* It has the node's name, because a reload may move the nodes. */
struct attempt {
    struct cluster *c;
    char node[TOPO_NAME_MAX];
};

struct query_spec access_check_query(const struct cluster *c, int node)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    const struct view_node *n = &c->view.nodes[node];
    /* A session with a dbname ends with its query, and an empty one is the monitor's. */
    return (struct query_spec){.cluster = c->index,
                               .node = n->name,
                               .dbname = "",
                               .tests_login = true,
                               .sql = n->obs.server_version_num >= 150000 ? access_check_sql
                                                                          : SUPERUSER_SQL,
                               .timeout = TIMEOUT};
}

bool access_check_has_rights(const struct query_result *r)
{
    return query_n_rows(r) == 1 && slice_eq(slice_of(query_text(r, 0, 0)), "t");
}

static void on_attempt(void *arg, const struct query_result *r, const struct err *e)
{
    const struct attempt attempt = *(struct attempt *)arg;
    struct cluster *c = attempt.c;
    free(arg);
    const int i = e->code == ERR_CANCELED ? -1 : view_find(&c->view, attempt.node);
    if (i < 0)
        return;
    struct node_access *a = &c->nodes[i]->access;
    if (r && query_n_rows(r) == 1) {
        const char *grants = query_text(r, 0, 1);
        (void)str_copy(c->synchronous.grants, sizeof(c->synchronous.grants), grants ? grants : "");
    }
    /* An asynchronous failover promotes a replica that it could not detach. */
    const bool works = r && (access_check_has_rights(r) || !c->policy.quorum.k);
    a->running = false;
    a->barred = !works && a->failed;
    a->failed = !works;
    a->ask_at = clock_now(c->clock) + (works ? INTERVAL : INTERVAL_AFTER_FAILURE);
    (void)str_copy(a->error, sizeof(a->error),
                   r ? "the role of monitor lacks rights: see tanist check --live" : e->text);
    cluster_faults_update(c);
}

static void start_attempt(struct manager *m, struct cluster *c, int node)
{
    const struct query_spec spec = access_check_query(c, node);
    struct attempt *attempt = calloc(1, sizeof(*attempt));
    struct err ignored = {0};
    BUG_ON(!attempt);
    c->nodes[node]->access.settings_version = c->view.nodes[node].obs.settings_version;
    attempt->c = c;
    (void)str_copy(attempt->node, sizeof(attempt->node), spec.node);
    c->nodes[node]->access.running = manager_query(m, &spec, on_attempt, attempt, &ignored) == 0;
    if (!c->nodes[node]->access.running)
        free(attempt);
}

void access_check_tick(struct manager *m, struct cluster *c)
{
    if (failover_running(&c->failover))
        return;
    const bool fails_over = c->policy.decide.mode != FAILOVER_FOLLOW;
    const uint64_t replicas = fails_over ? view_ready(&c->view, cluster_last_primary(c)) : 0;
    for (int i = 0; i < c->n_nodes; i++) {
        struct node_access *a = &c->nodes[i]->access;
        const bool reloaded = a->settings_version != c->view.nodes[i].obs.settings_version;
        const usec_t due =
            a->ask_at + (c->nodes[i]->probe.brief && !a->failed ? PROBE_BRIEF_EVERY : 0);
        if (!(replicas & BIT(i)))
            *a = (struct node_access){.running = a->running};
        else if (!a->running && (reloaded || clock_now(c->clock) >= due))
            start_attempt(m, c, i);
    }
}
