#include "login_check.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "manager_private.h"
#include "query.h"

static const usec_t TIMEOUT = 5 * USEC_PER_SEC;
/* The pause after a round whose result is settled. Others are repeated at the next tick. */
static const usec_t SETTLED_PAUSE = 2500 * USEC_PER_MS;
/* The pause after a round that found nothing, unless clients are refused meanwhile. */
static const usec_t IN_VAIN_PAUSE = 5 * USEC_PER_SEC;

static void log_in_next(struct cluster *c);

void login_check_hint(struct manager *m, int cluster, int node)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    BUG_ON(node < 0 || node >= TOPO_NODES_MAX);
    atomic_fetch_or_explicit(&m->login_hints[cluster], BIT(node), memory_order_relaxed);
}

static void log_scope(const struct cluster *c, const struct node *n)
{
    const struct node_logins *l = &n->logins;
    const struct log_kv kv[] = {
        {"cluster", c->conf.name}, {"node", n->conf.name}, {"database", l->database}};
    if (l->refusal.scope == REFUSES_NONE)
        log_event(LOG_NOTICE, "node.sessions.accepted", kv, 2,
                  "%s refuses no sessions for a fault of its own any more", n->conf.name);
    else
        log_event(LOG_ERROR, "node.sessions.refused", kv, 3, "%s refuses %s new sessions: %s",
                  n->conf.name, l->refusal.scope == REFUSES_ALL ? "all" : "some", l->error);
}

static void end_round(struct cluster *c)
{
    struct login_check *k = &c->checks.logins;
    const int i = view_find(&c->view, k->node);
    k->manager = NULL;
    if (i < 0)
        return;
    struct node *n = c->nodes[i];
    struct node_logins *l = &n->logins;
    const struct login_refusal was = l->refusal;
    const usec_t now = clock_now(c->clock);
    login_refusal_take(&l->refusal, &k->round, now);
    str_copy(l->database, sizeof(l->database), k->refused_database);
    str_copy(l->error, sizeof(l->error), k->error);
    l->checked_at = now;
    if (l->refusal.scope != was.scope)
        log_scope(c, n);
    /* The next probe gives the verdict. */
    if (l->refusal.down != was.down)
        node_probe(n, c->policy.health.check_timeout);
    cluster_mark_dirty(c);
}

/* libpq puts the address before the server's own words. */
static const char *server_text(const char *text)
{
    const char *severity_end = strstr(text, ":  ");
    return severity_end ? severity_end + strlen(":  ") : text;
}

static void on_login(void *arg, const struct query_result *r, const struct err *e)
{
    struct cluster *c = arg;
    struct login_check *k = &c->checks.logins;
    if (k->manager->closing)
        return;
    const enum login_result result =
        r ? LOGIN_ACCEPTED : login_refusal_classify(e->sqlstate, slice_of(e->text));
    if ((result == LOGIN_DAMAGE || result == LOGIN_FAULT) && !k->error[0]) {
        str_copy(k->refused_database, sizeof(k->refused_database), k->databases[k->next]);
        str_copy(k->error, sizeof(k->error), server_text(e->text));
    }
    k->round.results[result]++;
    k->next++;
    log_in_next(c);
}

/* One login at a time, so that the check takes no connections from clients. */
static void log_in_next(struct cluster *c)
{
    struct login_check *k = &c->checks.logins;
    struct err ignored = {0};
    if (k->next < k->n_databases) {
        const struct query_spec spec = {.cluster = c->index,
                                        .node = k->node,
                                        .dbname = k->databases[k->next],
                                        .tests_login = true,
                                        .sql = "SELECT 1",
                                        .timeout = TIMEOUT};
        if (manager_query(k->manager, &spec, on_login, c, &ignored) == 0)
            return;
        k->round.results[LOGIN_UNDECIDED]++;
    }
    end_round(c);
}

/* A node that has refused tanist since its start has the databases of the others. */
static void list_databases(const struct cluster *c, int node, struct login_check *k)
{
    static const struct observe_config usual = {.n_databases = 2,
                                                .databases = {"postgres", "template1"}};
    const struct observe_config *config = &c->nodes[node]->probe.config;
    for (int i = 0; i < c->n_nodes && config->n_databases == 0; i++)
        config = &c->nodes[i]->probe.config;
    if (config->n_databases == 0)
        config = &usual;
    k->n_databases = config->n_databases;
    memcpy(k->databases, config->databases, sizeof(k->databases));
}

static void start_round(struct manager *m, struct cluster *c, int node)
{
    struct login_check *k = &c->checks.logins;
    struct node *n = c->nodes[node];
    *k = (struct login_check){.manager = m, .round.clients_refused = n->logins.clients_refused};
    n->logins.clients_refused = false;
    str_copy(k->node, sizeof(k->node), n->conf.name);
    list_databases(c, node, k);
    log_in_next(c);
}

static bool is_due(const struct cluster *c, int i, usec_t now)
{
    const struct node *n = c->nodes[i];
    const struct login_refusal *r = &n->logins.refusal;
    const usec_t pause = n->logins.checked_at ? now - n->logins.checked_at : USEC_NEVER;
    if (r->scope == REFUSES_ALL && !r->down)
        return true;
    if (r->scope != REFUSES_NONE || n->logins.clients_refused)
        return pause >= SETTLED_PAUSE;
    const bool suspect = n->probe.config.file_missing || n->probe.config_damaged ||
                         login_refusal_possible(c->view.nodes[i].sqlstate);
    return suspect && pause >= IN_VAIN_PAUSE;
}

void login_check_tick(struct manager *m, struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    const uint64_t hints =
        atomic_exchange_explicit(&m->login_hints[c->index], 0, memory_order_relaxed);
    int oldest = -1;
    for (int i = 0; i < c->n_nodes; i++) {
        struct node_logins *l = &c->nodes[i]->logins;
        l->clients_refused |= (hints & BIT(i)) != 0;
        if (is_due(c, i, now) &&
            (oldest < 0 || l->checked_at < c->nodes[oldest]->logins.checked_at))
            oldest = i;
    }
    if (oldest >= 0 && !c->checks.logins.manager)
        start_round(m, c, oldest);
}
