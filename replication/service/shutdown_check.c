#include "shutdown_check.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/cluster/cluster_observe.h"
#include "manager_private.h"

/* A pid has at most ten digits and a comma, and the array has braces. */
enum { BACKENDS_TEXT_MAX = SHUTDOWN_BACKENDS_MAX * 11 + 3 };

void shutdown_check_report(struct manager *m, int cluster, uint32_t pid)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    for (uint32_t k = 0; k < SHUTDOWN_BACKENDS_MAX && pid <= INT32_MAX; k++) {
        uint32_t found = 0;
        if (atomic_compare_exchange_strong_explicit(
                &m->shutdown_backends[cluster][(pid + k) % SHUTDOWN_BACKENDS_MAX], &found, pid,
                memory_order_relaxed, memory_order_relaxed) ||
            found == pid)
            return;
    }
}

/* Replaces the node's list of backends by the pids reported since the last call. */
static void take_reports(struct manager *m, const struct cluster *c, struct node *n)
{
    struct strbuf b;
    if (!n->shutdown_backends)
        n->shutdown_backends = malloc(BACKENDS_TEXT_MAX);
    BUG_ON(!n->shutdown_backends);
    strbuf_init(&b, n->shutdown_backends, BACKENDS_TEXT_MAX);
    strbuf_adds(&b, "{");
    for (int k = 0; k < SHUTDOWN_BACKENDS_MAX; k++) {
        const uint32_t pid =
            atomic_exchange_explicit(&m->shutdown_backends[c->index][k], 0, memory_order_relaxed);
        if (pid)
            strbuf_addf(&b, "%s%u", b.n > 1 ? "," : "", (unsigned)pid);
    }
    strbuf_adds(&b, "}");
    n->probe.shutdown.backends = n->shutdown_backends;
}

/* Returns true if the node is shutting down. A server that starts or recovers has no old sessions,
 * so 57P03 while the probe's session lives means a shutdown. postmaster.pid takes precedence,
 * because the login may have reached another server at the same address. */
static bool node_stops(const struct node *n)
{
    const struct probe *p = &n->probe;
    if (p->control.state < PGCONTROL_IDLE)
        return false;
    if (p->config.postmaster != POSTMASTER_UNREAD)
        return p->config.postmaster == POSTMASTER_STOPS;
    return n->outage.refused_beside == p->connects;
}

static void log_shutdown(const struct cluster *c, const struct node *n)
{
    const struct log_kv kv[] = {{"cluster", c->conf.name}, {"node", n->conf.name}};
    if (n->shutdown.state == SHUTDOWN_WAITING)
        log_event(LOG_WARNING, "node.shutdown.waits", kv, 2,
                  "%s is shutting down: tanist keeps using it while it has other sessions",
                  n->conf.name);
    else if (n->shutdown.state == SHUTDOWN_DRAINING)
        log_event(LOG_NOTICE, "node.shutdown.drains", kv, 2,
                  "%s is shutting down: tanist closes each connection as it becomes idle",
                  n->conf.name);
}

void shutdown_check_tick(struct manager *m, struct cluster *c)
{
    for (int i = 0; i < c->n_nodes; i++) {
        struct node *n = c->nodes[i];
        const struct view_node *v = &c->view.nodes[i];
        struct probe_shutdown *p = &n->probe.shutdown;
        const bool is_primary = v->obs.role == ROLE_PRIMARY && i == cluster_last_primary(c);
        shutdown_step(&n->shutdown, node_stops(n), is_primary, &p->sessions, clock_now(c->clock));
        if (v->shutdown != n->shutdown.state) {
            cluster_observe_shutdown(c, i, n->shutdown.state);
            log_shutdown(c, n);
        }
        if (v->shutdown == SHUTDOWN_NONE) {
            *p = (struct probe_shutdown){0};
            continue;
        }
        if (v->shutdown == SHUTDOWN_WAITING)
            take_reports(m, c, n);
        else
            p->backends = SHUTDOWN_DRAIN_MARK;
        p->task = shutdown_next_task(&n->shutdown, is_primary, &p->sessions);
    }
}
