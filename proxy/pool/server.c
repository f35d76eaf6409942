#include "server.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <arpa/inet.h>
#include <sys/un.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/recall.h"
#include "replication/manager.h"
#include "proxy/core/route/route.h"
#include "cancel.h"
#include "holds.h"
#include "home.h"
#include "lease.h"
#include "node_auth.h"
#include "pool.h"
#include "reports.h"
#include "group_role.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/scram.h"
#include "proxy/context/descriptors.h"
#include "proxy/context/worker.h"
#include "spread.h"
#include "places.h"

static const char *const state_names[SERVER_NR] = {
    "none",           "new",   "new", "new", "login", "idle", "active", "tested", "active",
    "being_canceled", "closed"};

const char *server_state_name(enum server_state st)
{
    return st > SERVER_NONE && st < SERVER_NR ? state_names[st] : "?";
}

static void on_ready(struct stream *st)
{
    server_login_begin(CONTAINER_OF(st, struct server, st));
}

static void on_readable(struct stream *st)
{
    struct server *s = CONTAINER_OF(st, struct server, st);
    if (s->state < SERVER_IDLE)
        server_login_on_bytes(s);
    else if (s->lease && !s->parked)
        s->lease->ops->readable(s->lease, s);
    else
        server_unlinked_on_bytes(s);
}

static void on_drained(struct stream *st)
{
    struct server *s = CONTAINER_OF(st, struct server, st);
    if (s->lease && s->state > SERVER_IDLE)
        s->lease->ops->writable(s->lease, s);
}

void server_broken(struct server *s, const struct err *e, bool aborted)
{
    const int cluster = s->pool->group->cluster, node = s->pool->node;
    manager_hint(s->w->proxy->manager, cluster, node);
    if (s->state < SERVER_IDLE) {
        server_login_fail(s, e);
        return;
    }
    /* Backends whose postmaster was killed finish their statement before they end: such an answer is no sign of life. */
    const struct topology *t = worker_topo(s->w, cluster);
    if (t && t->writer == node)
        publish_heard(s->w->proxy->publish, s->w->id, cluster, 0);
    s->close_after = true;
    if (s->state == SERVER_LINKED)
        s->lease->ops->lost(s->lease, s, e, aborted);
    else
        server_close(s, e->text);
}

void server_without_write_lease(struct server *s)
{
    struct err e;
    err_set(&e, ERR_STATE, "%s", route_reason_text(RR_NO_WRITE_LEASE));
    server_broken(s, &e, false);
}

/* What it has to say stays in the socket. */
static void wait_for_write_lease(struct server *s)
{
    if (s->state != SERVER_LINKED) {
        server_without_write_lease(s);
        return;
    }
    stream_expect_any(&s->st);
    stream_pause(&s->st);
}

void server_hold(struct server *s, const uint8_t *p, size_t n)
{
    struct err e;
    BUG_ON(s->state != SERVER_LINKED || s->held.n > 0 || n > WORKER_BUF);
    /* A cut message is the beginning of these bytes. */
    inbuf_free(&s->in);
    stream_pause(&s->st);
    if (inbuf_keep(&s->held, p, n))
        return;
    err_set(&e, ERR_NOMEM, "no memory to hold an answer");
    server_broken(s, &e, false);
}

void server_release_held(struct server *s)
{
    BUG_ON(s->state != SERVER_LINKED);
    if (s->held.n == 0)
        return;
    stream_resume(&s->st);
    s->lease->ops->readable(s->lease, s);
}

/* A small buffer stays for the next answer that is held. */
static size_t receive_held(struct server *s)
{
    const size_t n = s->held.n;
    memcpy(s->w->buf, s->held.p, n);
    s->held.n = 0;
    if (s->held.cap > WORKER_SPARE_SIZE)
        inbuf_free(&s->held);
    return n;
}

size_t server_receive(struct server *s)
{
    struct err e;
    uint8_t *buf = s->w->buf;
    const size_t have = s->in.n;
    if (UNLIKELY(s->held.n > 0))
        return receive_held(s);
    if (UNLIKELY(!server_has_write_lease(s))) {
        wait_for_write_lease(s);
        return 0;
    }
    if (have)
        memcpy(buf, s->in.p, have);
    const long got = stream_recv(&s->st, buf + have, WORKER_BUF - have, &e);
    if (got == ERR_AGAIN)
        return 0;
    if (got <= 0) {
        if (got == 0)
            err_set(&e, ERR_EOF, "server closed the connection unexpectedly");
        server_broken(s, &e, false);
        return 0;
    }
    s->pool->group->stats.sent += (uint64_t)got;
    s->received_at = worker_now();
    return have + (size_t)got;
}

static void on_hangup(struct stream *st)
{
    struct err e;
    err_set(&e, ERR_EOF, "server closed the connection");
    server_broken(CONTAINER_OF(st, struct server, st), &e, false);
}

static void on_error(struct stream *st, const struct err *e)
{
    server_broken(CONTAINER_OF(st, struct server, st), e, false);
}

static const struct stream_ops ops = {.on_ready = on_ready,
                                      .on_readable = on_readable,
                                      .on_drained = on_drained,
                                      .on_hangup = on_hangup,
                                      .on_error = on_error,
                                      .last_words = true};

socklen_t server_node_address(const struct topo_node *n, struct sockaddr_storage *out)
{
    memset(out, 0, sizeof(*out));
    if (n->host[0] == '/') {
        struct sockaddr_un *un = (struct sockaddr_un *)(void *)out;
        un->sun_family = AF_UNIX;
        const int len =
            snprintf(un->sun_path, sizeof(un->sun_path), "%s/.s.PGSQL.%u", n->host, n->port);
        if (len < 0 || (size_t)len >= sizeof(un->sun_path))
            return 0;
        return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + (size_t)len + 1);
    }
    struct sockaddr_in *in4 = (struct sockaddr_in *)(void *)out;
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)(void *)out;
    const char *addr = n->addr[0] ? n->addr : n->host;
    if (inet_pton(AF_INET, addr, &in4->sin_addr) == 1) {
        in4->sin_family = AF_INET;
        in4->sin_port = htons(n->port);
        return sizeof(*in4);
    }
    if (inet_pton(AF_INET6, addr, &in6->sin6_addr) == 1) {
        in6->sin6_family = AF_INET6;
        in6->sin6_port = htons(n->port);
        return sizeof(*in6);
    }
    return 0;
}

socklen_t server_address(const struct pool *p, struct sockaddr_storage *out)
{
    const struct topo_node *n = worker_node(p->group->w, p->group->cluster, p->node);
    return n ? server_node_address(n, out) : 0;
}

struct server *server_open(struct pool *p, struct err *e)
{
    struct worker *w = p->group->w;
    const struct topology *t = worker_topo(w, p->group->cluster);
    struct sockaddr_storage addr;
    const socklen_t len = server_address(p, &addr);
    if (len == 0) {
        err_set(e, ERR_NOTFOUND, "address of node %s is not known", p->name);
        return NULL;
    }
    if (!descriptors_left(w, p->node == t->writer ? DESCRIPTORS_OF_PRIMARY
                                                  : DESCRIPTORS_OF_REPLICAS)) {
        err_set(e, ERR_LIMIT, "no connection to node %s can be opened: raise LimitNOFILE of tanist",
                p->name);
        return NULL;
    }
    struct server *s =
        calloc(1, sizeof(*s)); /* not of a slab: it may end its life on another worker */
    if (!s) {
        err_set(e, ERR_NOMEM, "no memory for a server connection");
        return NULL;
    }
    s->pool = p;
    s->limit = p->limit;
    s->w = w;
    s->id = worker_serial(w);
    s->jitter = (uint32_t)prng_next(&w->prng);
    s->role_since = t->nodes[p->node].role_since;
    s->server = t->nodes[p->node].server;
    s->fresh_at = p->node == t->writer ? USEC_NEVER : t->nodes[p->node].fresh_at;
    s->own_defaults.replayed_at = equal_defaults_replayed_at(t, p->node);
    s->defaults = atomic_load_explicit(&w->proxy->defaults, memory_order_relaxed);
    s->connected_at = s->last_used = worker_now();
    s->deadline = s->connected_at + (p->group->conf.server_connect_timeout
                                         ? p->group->conf.server_connect_timeout
                                         : 15 * USEC_PER_SEC);
    pipeline_init(&s->pl, s->pl_inline, PL_INLINE);
    sstmt_init(&s->prepared);
    s->state = SERVER_CONNECTING;
    if (stream_connect(&s->st, &ops, &w->loop, (const struct sockaddr *)&addr, len, e) < 0) {
        free(s);
        return NULL;
    }
    list_push_back(&p->login, &s->node);
    atomic_fetch_add_explicit(&s->limit->node->logins, 1, memory_order_relaxed);
    w->stats.nodes[p->group->cluster][p->node].connects++;
    return s;
}

int server_open_again(struct server *s, struct err *e)
{
    struct sockaddr_storage addr;
    const socklen_t len = server_address(s->pool, &addr);
    stream_close(&s->st);
    inbuf_free(&s->in);
    node_auth_end(&s->scram);
    s->state = SERVER_CONNECTING;
    if (len == 0)
        return err_set(e, ERR_NOTFOUND, "address of node %s is not known", s->pool->name);
    return stream_connect(&s->st, &ops, &s->w->loop, (const struct sockaddr *)&addr, len, e);
}

static struct list *list_of(struct server *s)
{
    if (s->state < SERVER_IDLE)
        return &s->pool->login;
    return s->state == SERVER_IDLE ? &s->pool->idle : &s->pool->busy;
}

static void forget_link(struct server *s)
{
    struct worker *w = s->w;
    uint32_t *n = &w->pools.in_flight[s->pool->group->cluster][s->pool->node];
    BUG_ON(*n == 0 || s->parked);
    (*n)--;
    spread_unlink(s);
    places_set(s, false);
    places_unpin(s);
    s->pool->released = true;
    holds_end(s);
    s->lease = NULL;
}

/* Not before the loop's turn is over: callbacks up the stack may still look at it. */
static void bury(struct loop_free *f)
{
    free(CONTAINER_OF(f, struct server, grave));
}

/* Everything but the object itself. */
static void release_all(struct server *s)
{
    s->state = SERVER_CLOSED;
    /* The session may have passed over idle connections, to wait for this one. */
    if (home_is_awaited(s))
        pool_offer_idle_soon(s->pool);
    home_server_gone(s);
    lease_forget_last(s->last_of);
    cancel_forget(s);
    stream_close(&s->st);
    if (s->pl.ring != s->pl_inline)
        free(s->pl.ring);
    sstmt_clear(&s->prepared);
    sqlname_fini(&s->sqlnames);
    params_unref(s->params);
    params_unref(s->reports);
    params_become(&s->login_settings, NULL);
    server_defaults_free(s);
    s->params = s->reports = NULL;
    free(s->news);
    s->news = NULL;
    inbuf_free(&s->in);
    inbuf_free(&s->held);
    free(s->look);
    s->look = NULL;
    node_auth_end(&s->scram);
    limit_give(s->limit);
}

void server_close(struct server *s, const char *why)
{
    if (s->state == SERVER_CLOSED)
        return;
    struct pool *p = s->pool;
    struct worker *w = s->w;
    log_debug("server.closed", "server of %s to node %s closed: %s", p->group->key, p->name, why);
    BUG_ON(s->state == SERVER_LINKED && s->lease != NULL);
    list_remove(list_of(s), &s->node);
    if (s->state < SERVER_IDLE)
        atomic_fetch_sub_explicit(&s->limit->node->logins, 1, memory_order_relaxed);
    if (s->state == SERVER_LINKED)
        forget_link(s);
    /* A write that has not come to a node that was the primary must not come once another one is. */
    const bool recalled = s->st.state == STREAM_OPEN &&
                          (!server_current(s) || !server_has_write_lease(s)) &&
                          recall_unconfirmed(s->st.fd);
    if (s->state >= SERVER_IDLE && s->state != SERVER_RELAYING && s->st.state == STREAM_OPEN &&
        stream_kept(&s->st) == 0 && !recalled) {
        uint8_t bye[8];
        struct writer wr = writer_of(bye, sizeof(bye));
        encode_empty(&wr, MSG_F_TERMINATE);
        stream_send(&s->st, bye, wr.n);
    }
    release_all(s);
    struct lease *l = s->lease;
    s->lease = NULL;
    if (l)
        l->ops->ended(l, s, why);
    s->grave.free = bury;
    loop_defer_free(&w->loop, &s->grave);
    pool_kick(p);
    w->watch->server_closed(w, p->group->cluster);
}

/* -- linking ------------------------------------------------------------------------------------------------------ */

static void to_list(struct server *s, enum server_state st, struct list *l)
{
    list_remove(list_of(s), &s->node);
    s->state = st;
    list_push_front(l, &s->node);
}

void lease_forget_last(struct lease *l)
{
    if (!l || !l->last)
        return;
    l->last->last_of = NULL;
    l->last = NULL;
}

static void assign(struct server *s, struct lease *l)
{
    if (l->last != s) {
        lease_forget_last(l);
        lease_forget_last(s->last_of);
    }
    s->lease = s->last_of = l;
    l->last = s;
    l->ops->linked(l, s);
    if (s->links++ == 0)
        s->login_user = reports_user(s);
    s->pool->group->stats.assignments++;
}

void server_park(struct server *s, bool parked)
{
    BUG_ON(s->state != SERVER_LINKED || s->parked == parked);
    uint32_t *n = &s->w->pools.in_flight[s->pool->group->cluster][s->pool->node];
    s->parked = parked;
    *n = parked ? *n - 1 : *n + 1;
}

void server_uncount_link(struct server *s)
{
    BUG_ON(s->state != SERVER_LINKED || s->links == 0);
    s->links--;
}

void server_link(struct server *s, struct lease *l)
{
    BUG_ON(s->state != SERVER_IDLE && s->state != SERVER_LOGIN);
    to_list(s, SERVER_LINKED, &s->pool->busy);
    holds_begin(s, HOLD_ALONE);
    s->pool->linked_at = s->linked_at;
    assign(s, l);
    spread_link(s, l);
    s->tx = 'I';
    s->setups = 0;
    s->w->pools.in_flight[s->pool->group->cluster][s->pool->node]++;
}

void server_relink(struct server *s, struct lease *to)
{
    BUG_ON(s->state != SERVER_LINKED);
    BUG_ON(to->wait.reason || to->place);
    /* The window counts each read by itself, lest a full send pass for a long hold. */
    holds_end(s);
    holds_begin(s, HOLD_SHARED);
    assign(s, to);
}

void server_give_up(struct server *s, const char *why)
{
    BUG_ON(s->state != SERVER_LINKED);
    forget_link(s);
    s->state = SERVER_CLEANING;
    server_close(s, why);
}

void server_give_back(struct server *s, const struct server_left *left, usec_t now)
{
    BUG_ON(s->state != SERVER_LINKED);
    const bool unsent = gather_to(&s->w->gather, &s->st), clean = left->dirty || left->discard;
    if (unsent)
        gather_drop(&s->w->gather);
    if (unsent || left->unusable || s->close_after || stream_kept(&s->st) > 0 ||
        (s->in.n > 0 && !clean) || (s->held.n > 0 && pipeline_empty(&s->pl))) {
        server_give_up(s, "it was left in use");
        return;
    }
    forget_link(s);
    s->last_used = now;
    stream_resume(&s->st);
    s->state = SERVER_CANCELING; /* in the busy list; not linked any more */
    if (clean)
        server_clean(s, left);
    else if (s->cancels == 0 && server_check_begin(s))
        s->state = SERVER_CLEANING;
    else if (s->cancels == 0)
        pool_release(s->pool, s);
}

/* -- moving ------------------------------------------------------------------------------------------------------- */

void server_detach(struct server *s)
{
    BUG_ON(s->state != SERVER_IDLE);
    home_server_gone(s);
    lease_forget_last(s->last_of);
    list_remove(&s->pool->idle, &s->node);
    stream_detach(&s->st);
}

int server_attach(struct server *s, struct pool *p, struct err *e)
{
    s->pool = p;
    BUG_ON(s->limit != p->limit);
    s->w = p->group->w;
    list_push_front(&p->idle, &s->node);
    s->unsure |= s->used_by != 0;
    s->unlisted_from = s->unlisted_from > 0 ? p->group->custom.len : 0;
    return stream_attach(&s->st, &p->group->w->loop, e);
}

void server_destroy(struct server *s)
{
    release_all(s);
    free(s);
}
