#include "cancel.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "replication/base/log.h"
#include "lease.h"
#include "pool.h"
#include "server.h"
#include "proxy/metadata/commit_waits.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/oneshot.h"
#include "proxy/net/tls.h"
#include "proxy/wire/startup.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"

enum { CANCEL_TIMEOUT_MS = 10000 };
/* A lookup that has no answer after this time has lost its note. */
static const usec_t LOOKUP_TIMEOUT = 3 * USEC_PER_SEC;
/* The pause between lookups grows with the wait, up to this. */
static const usec_t PAUSE_MAX = USEC_PER_SEC;

enum cancel_state { CANCEL_ASKING = 1, CANCEL_DEFERRED, CANCEL_SENT };

/* The postmaster closes the connection once the signal is sent. */
struct cancel {
    struct oneshot oneshot;
    struct list_node node; /* in the worker's list */
    struct worker *w;
    struct server *s; /* its cancels count holds it back; NULL once it was closed */
    enum cancel_state state;
    enum cancel_target target;
    usec_t began;
    /* The end of the lookup's time, or of the pause. */
    usec_t due;
    struct commit_wait lookup;
    struct sockaddr_storage addr;
    socklen_t addr_len;
    char host[TOPO_HOST_MAX];
};

static void cancel_free(struct cancel *k)
{
    tls_ctx_unref(k->oneshot.tls);
    free(k);
}

static void on_closed(struct oneshot *c)
{
    cancel_free(CONTAINER_OF(c, struct cancel, oneshot));
}

/* The server goes on, which may change the worker's list in any way. */
static void release_server(struct cancel *k)
{
    struct server *s = k->s;
    list_remove(&k->w->pools.cancels, &k->node);
    if (!s || --s->cancels > 0)
        return;
    if (s->state == SERVER_CANCELING)
        pool_release(s->pool, s);
    else if (s->state == SERVER_CLEANING)
        server_clean_step(s);
    else if (s->lease)
        s->lease->ops->writable(s->lease, s); /* its next batch was held back */
}

static void on_end(struct oneshot *c, const struct err *why)
{
    struct cancel *k = CONTAINER_OF(c, struct cancel, oneshot);
    if (why && (why->code == ERR_TLS || why->code == ERR_AUTH))
        log_warning("cancel.failed", "cannot reach node %s: %s", k->lookup.node, why->text);
    /* The node may still carry the request out, and would hit the statement of another client. */
    if (k->s && (why || c->timed_out))
        k->s->close_after = true;
    release_server(k);
}

static void drop_unsent(struct cancel *k)
{
    release_server(k);
    cancel_free(k);
}

static bool send_request(struct cancel *k)
{
    struct err e;
    const struct sockaddr *addr = (const struct sockaddr *)&k->addr;
    k->state = CANCEL_SENT;
    if (oneshot_start(&k->oneshot, &k->w->loop, addr, k->addr_len, &e) == 0)
        return true;
    log_warning("cancel.failed", "cannot reach node %s: %s", k->lookup.node, e.text);
    return false;
}

static bool has_finished(const struct cancel *k)
{
    return k->s && pipeline_empty(&k->s->pl);
}

static void take_answer(struct cancel *k, enum commit_wait_answer answer, usec_t now)
{
    if (answer == COMMIT_WAIT_YES && k->s && !has_finished(k)) {
        k->s->commit_seen_at = now;
        k->state = CANCEL_DEFERRED;
        k->due = now + (now - k->began < PAUSE_MAX ? now - k->began : PAUSE_MAX);
        return;
    }
    const bool allowed = answer == COMMIT_WAIT_NO || (answer == COMMIT_WAIT_UNKNOWN &&
                                                      k->target == CANCEL_MAY_COMMIT_FOR_CLIENT);
    if (!allowed || has_finished(k) || !send_request(k))
        drop_unsent(k);
}

static void on_lookup(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct commit_wait *lookup = copy;
    LIST_FOR_EACH (n, &w->pools.cancels) {
        struct cancel *k = LIST_ENTRY(n, struct cancel, node);
        if (k->state == CANCEL_ASKING && k->lookup.id == lookup->id) {
            take_answer(k, lookup->answer, worker_now());
            return;
        }
    }
}

static void start_lookup(struct cancel *k, usec_t now)
{
    k->state = CANCEL_ASKING;
    k->due = now + LOOKUP_TIMEOUT;
    k->lookup.id = ++k->w->pools.cancel_lookups;
    note_send(&k->w->proxy->loop, commit_waits_on_request, &k->lookup, sizeof(k->lookup));
}

static struct cancel *find_due(const struct worker *w, usec_t now)
{
    LIST_FOR_EACH (n, &w->pools.cancels) {
        struct cancel *k = LIST_ENTRY(n, struct cancel, node);
        if (k->state != CANCEL_SENT && (now > k->due || has_finished(k)))
            return k;
    }
    return NULL;
}

/* Each turn ends a request, sends it, or makes it due later. */
void cancel_tick(struct worker *w, usec_t now)
{
    for (struct cancel *k; (k = find_due(w, now)) != NULL;) {
        if (k->state == CANCEL_DEFERRED && !has_finished(k))
            start_lookup(k, now);
        else
            take_answer(k, COMMIT_WAIT_UNKNOWN, now);
    }
}

void cancel_forget(struct server *s)
{
    if (s->cancels == 0)
        return;
    LIST_FOR_EACH (n, &s->w->pools.cancels) {
        struct cancel *k = LIST_ENTRY(n, struct cancel, node);
        if (k->s == s)
            k->s = NULL;
    }
    s->cancels = 0;
}

void cancel_end_all(struct worker *w)
{
    while (!list_empty(&w->pools.cancels)) {
        struct cancel *k = LIST_ENTRY(list_first(&w->pools.cancels), struct cancel, node);
        k->s = NULL;
        if (k->state == CANCEL_SENT)
            oneshot_end(&k->oneshot);
        else
            drop_unsent(k);
    }
}

static bool may_await_replicas(const struct server *s)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    const int node = s->pool->node;
    return t && t->synchronous && node < t->n_nodes && t->nodes[node].role != ROLE_REPLICA;
}

/* Returns a request for the server that is not sent yet, or NULL. A server has at most one. */
static struct cancel *find_unsent(const struct server *s)
{
    LIST_FOR_EACH (n, &s->w->pools.cancels) {
        struct cancel *k = LIST_ENTRY(n, struct cancel, node);
        if (k->s == s && k->state != CANCEL_SENT)
            return k;
    }
    return NULL;
}

/* The request holds the backend's key, so it is encrypted if the connection is, or has to be by now. */
static void choose_tls(struct cancel *k, const struct server *s)
{
    const int cluster = s->pool->group->cluster;
    const struct topo_node *node = worker_node(s->w, cluster, s->pool->node);
    (void)str_copy(k->host, sizeof(k->host), node ? node->host : "");
    k->oneshot.tls_optional = node_tls_mode(s->w->node_tls, cluster, k->host) < TLS_REQUIRE;
    if (!s->st.tls && k->oneshot.tls_optional)
        return;
    k->oneshot.tls = node_tls_context(s->w->node_tls, cluster);
    k->oneshot.tls_host = k->host;
    tls_ctx_ref(k->oneshot.tls);
}

void cancel_server(struct server *s, enum cancel_target target)
{
    const usec_t now = worker_now();
    struct cancel *k = s->cancels > 0 ? find_unsent(s) : NULL;
    s->cancel_sent_at = now;
    if (k) {
        k->target = target == CANCEL_MAY_COMMIT_FOR_CLIENT ? target : k->target;
        return;
    }
    if (s->key_len == 0 || !(k = malloc(sizeof(*k))))
        return;
    *k = (struct cancel){
        .oneshot = {.timeout_ms = CANCEL_TIMEOUT_MS, .on_end = on_end, .on_closed = on_closed},
        .w = s->w,
        .s = s,
        .target = target,
        .began = now,
        .lookup = {.from = &s->w->loop,
                   .on_answer = on_lookup,
                   .cluster = s->pool->group->cluster,
                   .pid = s->pid}};
    (void)str_copy(k->lookup.node, sizeof(k->lookup.node), s->pool->name);
    choose_tls(k, s);
    k->addr_len = server_address(s->pool, &k->addr);
    k->oneshot.message = writer_of(k->oneshot.bytes, sizeof(k->oneshot.bytes));
    startup_write_cancel(&k->oneshot.message, s->pid, s->key, s->key_len);
    if (k->addr_len > 0 && target != CANCEL_NO_COMMIT && may_await_replicas(s)) {
        start_lookup(k, now);
    } else if (k->addr_len == 0 || !send_request(k)) {
        cancel_free(k);
        return;
    }
    s->cancels++;
    list_push_back(&s->w->pools.cancels, &k->node);
}
