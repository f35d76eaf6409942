#include "proxy.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/log_queue.h"
#include "replication/manager.h"
#include "replication/publish/publish.h"
#include "replication/service/status.h"
#include "proxy/admin/console.h"
#include "proxy/admin/console_client.h"
#include "proxy/client/login/lookups.h"
#include "proxy/client/login/failure_delay.h"
#include "proxy/client/login/mock_verifier.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/admin/control.h"
#include "proxy/http/http.h"
#include "proxy/net/inherited.h"
#include "proxy/net/certificates.h"
#include "proxy/net/node_tls.h"
#include "proxy/session/listen/listen.h"
#include "proxy/pool/last_writes.h"
#include "proxy/metadata/metadata.h"
#include "proxy/pool/group_role.h"
#include "proxy/pool/limits.h"
#include "proxy/pool/password_queue.h"
#include "proxy/pool/position_query.h"
#include "proxy/pool/shares.h"
#include "proxy/pool/standins.h"
#include "listener.h"
#include "proxy/client/request/members.h"
#include "node_certificates.h"
#include "reload.h"
#include "resources.h"
#include "service.h"
#include "stop.h"
#include "successor.h"
#include "takeover.h"
#include "proxy/context/test_switches.h"
#include "proxy/context/worker.h"
#include "tls_renewal.h"
#include "worker.h"
#include "write_lease.h"

enum { TICK_MS = 1000 };

static void on_members_closed(void *arg)
{
    struct proxy *p = arg;
    http_close(p->http);
    for (int i = 0; i < (int)ARRAY_LEN(p->signals); i++) {
        const int signum = p->signals[i].signum;
        uv_close((uv_handle_t *)&p->signals[i], NULL);
        /* libuv has restored the default, by which a repeated signal would end the process with another status. */
        signal(signum, SIG_IGN);
    }
    uv_close((uv_handle_t *)&p->tick, NULL);
    loop_stop(&p->loop);
}

static void on_manager_closed(void *arg)
{
    struct proxy *p = arg;
    members_close(p->members, on_members_closed, p);
}

void proxy_shutdown(struct proxy *p)
{
    if (p->stopping)
        return;
    p->stopping = true;
    log_notice("daemon.stopping", "shutting down");
    const bool elder_serves = takeover_waits(p->takeover);
    if (!successor_serves(p->successor) && !elder_serves)
        service_stopping();
    stop_close(&p->stop);
    listeners_close(p->listeners, successor_is_there(p->successor) || elder_serves);
    successor_close(p->successor);
    takeover_close(p->takeover);
    shares_close(p->shares);
    node_certificates_close(p);
    standins_close(p->standins);
    control_stop(p->control);
    metadata_close(p);
    for (int i = 0; i < p->n_workers; i++)
        worker_stop(p->workers[i]);
    for (int i = 0; i < p->n_workers; i++)
        worker_join(p->workers[i]);
    manager_close(p->manager, on_manager_closed, p);
}

/* Begins a planned stop (stop.h). Idempotent. */
static void proxy_leave(struct proxy *p)
{
    if (p->stopping || p->leaves_until)
        return;
    service_stopping();
    manager_leave(p->manager);
    stop_begin(p);
}

static void on_signal(uv_signal_t *h, int signum)
{
    struct proxy *p = h->data;
    if (signum == SIGTERM)
        proxy_leave(p);
    else if (signum != SIGHUP)
        proxy_shutdown(p);
    else
        reload_by_signal(p);
}

static void on_tick(uv_timer_t *t)
{
    struct proxy *p = t->data;
    manager_check_writes(p->manager);
    resources_measure(p);
    log_queue_report();
    tls_renewal_tick(p);
    reload_tick(p);
    test_switches_tick(p);
}

static struct table *members_rows(void *arg)
{
    return status_members(((struct proxy *)arg)->manager);
}

static void watch_signals(struct proxy *p)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP};
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        uv_signal_init(&p->loop.uv, &p->signals[i]);
        p->signals[i].data = p;
        uv_signal_start(&p->signals[i], on_signal, numbers[i]);
    }
    uv_timer_init(&p->loop.uv, &p->tick);
    p->tick.data = p;
    uv_timer_start(&p->tick, on_tick, TICK_MS, TICK_MS);
}

/* auto is one for two cores: the nodes or the clients share them, and workers that are seldom busy wake up for each
 * message instead of for many (measured on 2 cores: two workers cost a fifth more CPU a statement than one). */
static int count_workers(const struct config *c)
{
    const int64_t n = c->tanist.workers < 0 ? resources_cpus() / 2 : c->tanist.workers;
    return n < 1 ? 1 : n > PROXY_WORKERS_MAX ? PROXY_WORKERS_MAX : (int)n;
}

static int start_workers(struct proxy *p, struct err *e)
{
    const int n = count_workers(p->conf);
    test_switches_start(p);
    for (int i = 0; i < n; i++) {
        struct worker *w = worker_new(p, i, e);
        if (!w)
            return e->code;
        p->workers[p->n_workers++] = w;
        BUG_ON(publish_add_worker(p->publish, &w->loop) != i);
    }
    for (int i = 0; i < n; i++) {
        const int rc = worker_start(p->workers[i], e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static const struct daemon_ops daemon_ops = {.reload = reload_by_command,
                                             .shutdown = proxy_leave,
                                             .restart = successor_start,
                                             .takeover = successor_meet};

static const struct metadata_ops metadata_ops = {.on_catalog = group_catalog_adopt,
                                                 .on_roles = roles_adopt,
                                                 .on_rules = lookups_wake,
                                                 .on_seen = position_query_wake,
                                                 .list_pools = roles_list_pools,
                                                 .check_password = password_queue_add};

static int proxy_init(struct proxy *p, struct err *e)
{
    int rc = loop_init(&p->loop, "manager", -1, e);
    if (rc < 0)
        return rc;
    p->loop.data = p;
    stop_init(&p->stop, &p->loop);
    p->publish = publish_new(&p->loop);
    p->limits = limits_new();
    p->last_writes = last_writes_registry_new(worker_now());
    p->control = control_new(p);
    p->successor = successor_new(p);
    p->metadata = metadata_new(p, &metadata_ops);
    p->failure_delay = failure_delay_new();
    p->mock_verifiers = mock_verifiers_new();
    p->console = console_new(p, &daemon_ops);
    p->console_ops = &console_client_ops;
    p->members = members_new(&p->loop, members_rows, p);
    if (!p->publish || !p->limits || !p->last_writes || !p->control || !p->successor ||
        !p->metadata || !p->console || !p->members || !p->failure_delay || !p->mock_verifiers ||
        crypto_random(&p->mock_key, sizeof(p->mock_key)) < 0)
        return err_set(e, ERR_NOMEM, "no memory to start");
    if (p->takeover && (rc = takeover_decide(p->takeover, e)) < 0)
        return rc;
    rc = manager_new(&p->loop, p->publish, &p->conf->repl, &p->manager, e);
    if (rc < 0)
        return rc;
    p->member = members_own(p->members);
    members_announce(p->members, p->manager);
    p->hub = hub_new(p, resources_memory_limit(p));
    p->shares = shares_new(p);
    p->standins = standins_new(p);
    p->certificates = calloc(1, sizeof(*p->certificates));
    if (!p->hub || !p->shares || !p->standins || !p->certificates)
        return err_set(e, ERR_NOMEM, "no memory to start");
    rc = node_tls_new(p->conf, &p->node_tls, e);
    if (rc == 0)
        rc = start_workers(p, e);
    if (rc < 0)
        return rc;
    rc = http_new(p, &p->http, e);
    return rc < 0 ? rc : listeners_new(p, &p->listeners, e);
}

void proxy_open(struct proxy *p)
{
    listeners_commit(p->listeners);
    http_commit(p->http);
    http_move(p->http);
}

/* Messages that came after the loop had ended. */
static void drain_loop(struct loop *l)
{
    for (struct loop_msg *m = loop_take_msgs(l), *next; m; m = next) {
        next = m->next;
        m->run(m, l);
    }
}

static void proxy_fini(struct proxy *p)
{
    /* An answer may be on its way from a worker to the console and back. */
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < p->n_workers; i++)
            drain_loop(&p->workers[i]->loop);
        drain_loop(&p->loop);
    }
    for (int i = 0; i < p->n_workers; i++)
        worker_free(p->workers[i]);
    if (p->manager)
        manager_free(p->manager);
    publish_free(p->publish);
    listeners_free(p->listeners);
    node_tls_unref(p->node_tls);
    free(p->certificates);
    console_free(p->console);
    control_free(p->control);
    members_free(p->members);
    successor_free(p->successor);
    takeover_free(p->takeover);
    free(p->inherited);
    hub_free(p->hub);
    failure_delay_free(p->failure_delay);
    mock_verifiers_free(p->mock_verifiers);
    shares_free(p->shares);
    standins_free(p->standins);
    limits_free(p->limits);
    last_writes_registry_free(p->last_writes);
    loop_fini(&p->loop);
    metadata_free(p->metadata);
    http_free(p->http);
    config_unref(p->conf);
    free(p);
}

static void drop_inherited(struct proxy *p)
{
    const int left = inherited_close(p->inherited);
    if (left > 0)
        log_warning("listener.unused",
                    "%d sockets that this process was given are not in the configuration: closed",
                    left);
}

int proxy_run(struct config *c, const struct conf_source *src, const char *conninfo,
              const struct proxy_inherited *inherited)
{
    struct err e = {0};
    struct proxy *p = calloc(1, sizeof(*p));
    if (!p)
        return 1;
    log_queue_start(STDERR_FILENO);
    p->conf = c;
    p->src = src;
    p->conninfo = conninfo;
    p->inherited = inherited->sockets;
    p->takeover = inherited->takeover;
    p->successor_args = inherited->successor;
    p->started_at = clock_now(clock_real());
    p->reloaded_at = clock_wall();
    log_set_level((enum log_level)c->tanist.log_level);
    log_set_format((enum log_format)c->tanist.log_format);
    resources_init(p);
    if (proxy_init(p, &e) < 0) {
        /* Half a daemon has nothing to hand back in order: the process ends here. */
        log_error("daemon.failed", "cannot start: %s", e.text);
        return 1;
    }
    drop_inherited(p);
    watch_signals(p);
    manager_start(p->manager);
    resources_measure(p);
    if (p->takeover)
        takeover_start(p->takeover, p);
    else
        proxy_open(p);
    log_notice("daemon.ready", "tanist is ready: %d workers, at most %lld clients", p->n_workers,
               (long long)c->tanist.max_client_conn);
    service_ready();
    loop_run_here(&p->loop);
    const bool failed = p->failed || takeover_waits(p->takeover);
    proxy_fini(p);
    return failed;
}
