#include "worker.h"

#include <stdlib.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "proxy/context/note.h"
#include "proxy/admin/control.h"
#include "proxy/core/admission.h"
#include "proxy/client/own/admit.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/pool/cancel.h"
#include "proxy/client/login/arrival.h"
#include "proxy/client/response/batch_end.h"
#include "proxy/client/state/client.h"
#include "proxy/client/client_events.h"
#include "proxy/client/own/moves_on.h"
#include "proxy/client/own/role_changed.h"
#include "proxy/client/own/weak_commits.h"
#include "proxy/client/request/wait_reasons.h"
#include "proxy/client/timeouts.h"
#include "proxy/client/state/shared_queue.h"
#include "drain.h"
#include "write_lease.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/position_query.h"
#include "proxy/pool/server.h"
#include "proxy/pool/password_queue.h"
#include "proxy/pool/rule_state.h"
#include "proxy/pool/spread.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/tls.h"
#include "proxy/session/listen/listen.h"
#include "proxy/client/own/idle_closing.h"
#include "proxy/wire/errresp.h"

enum { JANITOR_MS = 100 };

/* -- mailbox ---------------------------------------------------------------------------------------------------------- */

/* Who is in a transaction leaves at its end. Closing one client may close any other, so they are found by slot. */
static void end_moved_clients(struct loop_task *task)
{
    struct worker *w = CONTAINER_OF(task, struct worker, life.end_moved);
    for (uint32_t i = 0; i < w->clients.n_slots; i++) {
        struct client *c = w->clients.slots[i];
        if (!c || !c->group || !c->group->moved)
            continue;
        /* A request that is about to run again may finish, so this runs once more behind it. */
        if (client_woken(c))
            loop_schedule(&w->loop, task);
        else
            (void)client_leaves_moved(c);
    }
}

static void end_moved(struct worker *w)
{
    GROUPS_FOR_EACH (g, w)
        if (g->moved)
            pool_group_reconnect(g, worker_now());
    end_moved_clients(&w->life.end_moved);
}

/* A configuration travels with its TLS context, so that no login uses the mode of one and the certificates of another. */
struct config_mail {
    struct config *conf;
    struct node_tls *node_tls;
};

static void config_mail_free(struct config_mail *m)
{
    if (!m)
        return;
    config_unref(m->conf);
    node_tls_unref(m->node_tls);
    free(m);
}

void worker_configure(struct worker *w)
{
    struct config_mail *m = malloc(sizeof(*m));
    BUG_ON(!m);
    *m = (struct config_mail){.conf = w->proxy->conf, .node_tls = w->proxy->node_tls};
    config_ref(m->conf);
    node_tls_ref(m->node_tls);
    config_mail_free(loop_mail(&w->loop, WORKER_SLOT_CONFIG, m));
}

static void adopt_config(struct worker *w, struct config_mail *m)
{
    struct config *c = m->conf;
    config_unref(w->conf);
    w->conf = c;
    node_tls_unref(w->node_tls);
    w->node_tls = m->node_tls;
    free(m);
    w->weak = client_weak_policy(c);
    rule_states_configure(w);
    GROUPS_FOR_EACH (g, w)
        pool_group_configure(g, c);
    spread_configure(w);
    end_moved(w);
    rule_states_wake(w);
    wait_reasons_reload(w);
}

static void on_mail(struct loop *l, int slot, void *item)
{
    struct worker *w = l->data;
    if (slot == WORKER_SLOT_CONFIG)
        adopt_config(w, item);
    else
        drain_adopt(w, slot, item);
}

/* Only a client in a queue of the cluster, or a commit that is not flushed, waits for a snapshot. */
static bool awaits_snapshot(const struct loop *l)
{
    const struct worker *w = l->data;
    for (int i = 0; i < w->n_topos; i++) {
        if (!w->topo[i])
            continue;
        if (w->requests.unflushed[i].at)
            return true;
        for (int queue = 0; queue < QUEUE_NR; queue++)
            if (!list_empty(&w->waits.queues[i][queue]))
                return true;
    }
    return false;
}

/* -- janitor ---------------------------------------------------------------------------------------------------------- */

static void on_janitor(uv_timer_t *t)
{
    struct worker *w = t->data;
    (void)loop_read_mail(&w->loop);
    const usec_t now = worker_now();
    position_query_tick(w, now);
    pool_groups_tick(w, now);
    password_queue_tick(w, now);
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        drain_check(w, i, now);
        write_lease_tick(w, i, now);
    }
    client_timeouts_tick(w, now);
    listen_tick(w);
    admit_tick(w);
    spread_tick(w);
    idle_closing_tick(w, now);
    if (now - w->life.last_budgets > USEC_PER_SEC) {
        w->life.last_budgets = now;
        pool_set_budgets(w);
        pool_groups_expire(w, now);
    }
}

/* -- clients that come -------------------------------------------------------------------------------------------------- */

/* Counted, with a reference of its own to the entry's certificates. */
struct arrival {
    int fd;
    struct client_entry entry;
    uint8_t *session; /* from the process before this one; NULL: it has yet to log in */
    size_t n;
};

/* There is no client after all. */
static void forget_arrival(struct worker *w, const struct arrival *a)
{
    atomic_fetch_sub_explicit(&w->n_clients, 1, memory_order_relaxed);
    proxy_count_client(w->proxy, -1);
    tls_ctx_unref(a->entry.tls);
}

static void drop_session(const struct arrival *a)
{
    if (a->session)
        crypto_wipe(a->session, a->n);
    free(a->session);
}

/* Who cannot be a client is closed there. */
static bool becomes_client(struct worker *w, const struct arrival *a)
{
    struct client *c = client_new(w, a->fd, &a->entry);
    if (c && a->session)
        client_arrives(c, a->session, a->n);
    return c != NULL;
}

static void take_arrival(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct arrival *a = copy;
    if (w->life.stopping)
        close(a->fd);
    if (w->life.stopping || !becomes_client(w, a))
        forget_arrival(w, a);
    drop_session(a);
}

static void give(struct worker *w, const struct arrival *a)
{
    atomic_fetch_add_explicit(&w->n_clients, 1, memory_order_relaxed);
    tls_ctx_ref(a->entry.tls);
    if (loop_is_owner(&w->loop)) {
        take_arrival(w, a);
        return;
    }
    if (note_send(&w->loop, take_arrival, a, sizeof(*a)))
        return;
    close(a->fd);
    forget_arrival(w, a);
    drop_session(a);
}

void worker_give_client(struct worker *w, int fd, const struct client_entry *entry)
{
    give(w, &(struct arrival){.fd = fd, .entry = *entry});
}

void worker_give_session(struct worker *w, int fd, uint8_t *session, size_t n)
{
    proxy_count_client(w->proxy, 1);
    give(w, &(struct arrival){.fd = fd, .entry.exempt = true, .session = session, .n = n});
}

/* -- life --------------------------------------------------------------------------------------------------------------- */

static void on_group(struct pool_group *g)
{
    control_apply(&g->w->control, g);
}

static void on_server_closed(struct worker *w, int cluster)
{
    drain_check(w, cluster, worker_now());
}

static const struct pool_watch watch = {.made = on_group,
                                        .server_closed = on_server_closed,
                                        .key_refused = password_queue_revoke,
                                        .roles_moved = client_roles_moved};

struct worker *worker_new(struct proxy *p, int id, struct err *e)
{
    struct worker *w = calloc(1, sizeof(*w));
    uint64_t seed;
    if (!w) {
        err_set(e, ERR_NOMEM, "no memory for a worker");
        return NULL;
    }
    if (loop_init(&w->loop, "worker", id, e) < 0 || crypto_random(&seed, sizeof(seed)) < 0) {
        free(w);
        return NULL;
    }
    w->loop.data = w;
    w->proxy = p;
    w->id = id;
    w->serial = (uint64_t)id;
    w->conf = p->conf;
    w->watch = &watch;
    w->life.successor_fd = -1;
    w->weak = client_weak_policy(p->conf);
    config_ref(w->conf);
    w->node_tls = p->node_tls;
    node_tls_ref(w->node_tls);
    prng_init(&w->prng, seed);
    w->clients.pid_mask = (uint32_t)seed;
    list_init(&w->clients.all);
    list_init(&w->logins.all);
    list_init(&w->pools.all);
    list_init(&w->idle_closings);
    list_init(&w->pools.cancels);
    listen_worker_init(w);
    w->life.end_moved.run = end_moved_clients;
    rule_states_configure(w);
    /* Logins that were closed for new ones keep their objects until the loop next waits. */
    slab_init(&w->clients.slab, "clients", sizeof(struct client),
              2 * ((size_t)p->conf->tanist.max_client_conn + ADMISSION_LOGINS_EXTRA));
    slab_init(&w->requests.slab, "requests", sizeof(struct kept_request), w->clients.slab.max);
    slab_init(&w->shared.slab, "shared reads", sizeof(struct shared_queue), w->clients.slab.max);
    slab_init(&w->transactions.slab, "transactions", sizeof(struct txn_kept), w->clients.slab.max);
    list_init(&w->transactions.holders);
    pstmt_cache_init(&w->pstmts);
    loop_on_mail(&w->loop, on_mail);
    return w;
}

static void on_start(struct loop *l)
{
    struct worker *w = l->data;
    uv_timer_init(&l->uv, &w->life.janitor);
    w->life.janitor.data = w;
    uv_timer_start(&w->life.janitor, on_janitor, JANITOR_MS, JANITOR_MS);
    waits_start(&w->waits, l, &wait_reasons_ops);
    shared_start(w);
    loop_allow_lazy_mail(l, awaits_snapshot);
}

int worker_start(struct worker *w, struct err *e)
{
    return loop_start(&w->loop, on_start, e);
}

static void on_leave(void *owner, const void *copy)
{
    struct worker *w = owner;
    (void)copy;
    const bool first = !w->life.leaving;
    w->life.leaving = true;
    GROUPS_FOR_EACH (g, w)
        g->moved = true;
    /* This message repeats. Each reconnect would discard the logins that waiting clients need. */
    if (first)
        end_moved(w);
    else
        end_moved_clients(&w->life.end_moved);
}

void worker_leave(struct worker *w)
{
    note_send(&w->loop, on_leave, NULL, 0);
}

struct legacy {
    int successor_fd;
    bool overdue;
};

/* Both processes have pools now: ours keeps no more servers than it has clients. */
static void close_spare(struct pool_group *g)
{
    struct server *s;
    for (int i = 0; i < POOL_SLOTS; i++)
        while (g->pools[i] && g->pools[i]->idle.count > g->n_clients &&
               (s = pool_find(&g->pools[i]->idle, NULL, 0)) != NULL)
            server_close(s, "its clients have gone on to another process");
}

static void on_hand_over(void *owner, const void *copy)
{
    const struct legacy *l = copy;
    struct worker *w = owner;
    if (w->life.successor_fd >= 0)
        close(w->life.successor_fd);
    w->life.successor_fd = l->successor_fd;
    w->life.overdue = l->overdue;
    GROUPS_FOR_EACH (g, w)
        g->moved = true; /* so that each client is looked at when its transaction ends */
    for (uint32_t i = 0; i < w->clients.n_slots; i++)
        if (w->clients.slots[i])
            (void)client_moves_on(w->clients.slots[i]);
    GROUPS_FOR_EACH (g, w)
        close_spare(g);
}

void worker_hand_over(struct worker *w, int successor_fd, bool overdue)
{
    const struct legacy l = {.successor_fd = successor_fd, .overdue = overdue};
    if (!note_send(&w->loop, on_hand_over, &l, sizeof(l)))
        close(successor_fd);
}

static void on_stop(void *owner, const void *copy)
{
    struct worker *w = owner;
    (void)copy;
    w->life.stopping = true;
    while (!list_empty(&w->clients.all)) {
        struct client *c = LIST_ENTRY(list_first(&w->clients.all), struct client, links.all);
        client_fatal(c, ERRRESP_ADMIN_SHUTDOWN,
                     "terminating connection because tanist is shutting down", NULL);
    }
    cancel_end_all(w);
    password_queue_stop(w);
    position_query_stop(w);
    idle_closing_fini(w);
    pool_groups_fini(w);
    uv_close((uv_handle_t *)&w->life.janitor, NULL);
    waits_stop(&w->waits);
    shared_stop(w);
    if (w->life.successor_fd >= 0)
        close(w->life.successor_fd);
    w->life.successor_fd = -1;
    loop_stop(&w->loop);
}

void worker_stop(struct worker *w)
{
    if (!note_send(&w->loop, on_stop, NULL, 0))
        BUG("no memory to stop a worker");
}

void worker_join(struct worker *w)
{
    loop_join(&w->loop);
}

void worker_free(struct worker *w)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        topo_snapshot_unref(loop_take_mail(&w->loop, PUBLISH_SLOT(i)));
    config_mail_free(loop_take_mail(&w->loop, WORKER_SLOT_CONFIG));
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        topo_snapshot_unref(w->topo[i]);
    pstmt_cache_fini(&w->pstmts);
    listen_worker_fini(w);
    rule_states_fini(w);
    while (w->requests.n_spare > 0)
        inbuf_free(&w->requests.spare[--w->requests.n_spare]);
    slab_fini(&w->clients.slab);
    slab_fini(&w->transactions.slab);
    slab_fini(&w->requests.slab);
    slab_fini(&w->shared.slab);
    free(w->clients.slots);
    node_tls_unref(w->node_tls);
    config_unref(w->conf);
    loop_fini(&w->loop);
    position_query_fini(w);
    free(w);
}
