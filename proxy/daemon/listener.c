#include "listener.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/networks.h"
#include "replication/base/str.h"
#include "proxy/client/state/client.h"
#include "proxy/client/client_events.h"
#include "proxy/core/admission.h"
#include "proxy/net/inherited.h"
#include "proxy/net/stream.h"
#include "proxy/net/tls.h"
#include "proxy/context/descriptors.h"
#include "proxy/wire/errresp.h"
#include "worker.h"

enum {
    SOCKETS_MAX = 64,
    BACKLOG = 1024,
    ACCEPT_MAX = 64,
    WANTS_MAX = 2 * CONF_LISTENS_MAX + 1,
    PLACE_MAX = TOPO_HOST_MAX + 16
};

/* Two threads: the manager knows what is open, the first worker accepts. What a commit hands to it belongs to it from then on:
 * the handle, the door, and the end of a socket that is closed. */

/* What connections get from their [listen] section. */
struct door {
    int listen_index; /* -1: only the control socket */
    bool control;     /* open to the daemon's owner even when the house is full */
    bool needs_tls, tls_like_primary, offers_binding;
    int route_mode;
    struct tls_ctx *tls;
    char proxies[CONF_NETWORKS_MAX]; /* proxy_protocol_from */
};

/* A socket that a configuration asks for. */
struct want {
    char place
        [PLACE_MAX]; /* "ADDRESS port PORT", or the path of a Unix socket: what is open already is found by it */
    bool local;
    int64_t port;
    struct door door;
};

struct wants {
    int n;
    struct want w[WANTS_MAX];
};

struct sock {
    int fd;
    bool local;
    int64_t port;
    char place[PLACE_MAX];
    /* The worker's. */
    uv_poll_t poll;
    struct worker *w;
    struct door door;
};

struct open_sock {
    struct sock *sock;
    struct door door;
    /* In the `before` of a change: systemd keeps the socket, its file and its queue. */
    bool held;
};

struct sock_set {
    int n;
    struct open_sock s[SOCKETS_MAX];
};

struct listeners {
    struct proxy *proxy;
    char control_dir[CONF_PATH_MAX]; /* that of the start */
    bool given;                      /* another process has the sockets */
    struct sock_set now, next;       /* next: after a commit */
};

static bool in_set(const struct sock_set *set, const struct sock *s)
{
    for (int i = 0; i < set->n; i++)
        if (set->s[i].sock == s)
            return true;
    return false;
}

/* Connections to databases live long. */
static struct worker *least_loaded(const struct proxy *p)
{
    struct worker *best = p->workers[0];
    int64_t least = INT64_MAX;
    const int n_open = admission_open_workers(
        p->n_workers, atomic_load_explicit(&p->n_clients, memory_order_relaxed));
    for (int i = 0; i < n_open; i++) {
        const int64_t n = atomic_load_explicit(&p->workers[i]->n_clients, memory_order_relaxed);
        if (n < least) {
            least = n;
            best = p->workers[i];
        }
    }
    return best;
}

/* A client that asks for TLS first does not understand this answer. All other refusals wait for the start-up packet. */
static void refuse(int fd)
{
    uint8_t out[ERRRESP_SIZE_MAX];
    struct writer w = writer_of(out, sizeof(out));
    errresp_write(
        &w, &(struct errresp){
                .code = ERRRESP_TOO_MANY_CONNECTIONS,
                .message = "no more connections allowed (open files)",
                .hint = "Raise LimitNOFILE of tanist, or close connections that are not needed."});
    (void)!send(fd, out, w.n, MSG_NOSIGNAL | MSG_DONTWAIT);
    close(fd);
}

/* The daemon's own user, or root, over a Unix socket. */
static bool is_local_admin(const struct sock *s, int fd)
{
    struct ucred cred;
    socklen_t n = sizeof(cred);
    return s->local && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &n) == 0 &&
           (cred.uid == geteuid() || cred.uid == 0);
}

/* False: nobody is waiting. */
static bool accept_one(struct sock *s)
{
    struct proxy *p = s->w->proxy;
    struct sockaddr_storage from;
    socklen_t n = sizeof(from);
    const int fd = accept4(s->fd, (struct sockaddr *)&from, &n, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED)
            log_warning("listener.accept.failed", "cannot accept: %s", strerror(errno));
        return false;
    }
    const bool admin = is_local_admin(s, fd);
    /* The control socket stays open to its owner when the house is full. */
    const bool exempt = admin && s->door.control;
    if (!exempt && fd >= descriptors_end(s->w, DESCRIPTORS_OF_CLIENTS)) {
        refuse(fd);
        return true;
    }
    proxy_count_client(p, 1);
    worker_give_client(least_loaded(p), fd,
                       &(struct client_entry){
                           .tls = s->door.tls,
                           .route_mode = s->door.route_mode,
                           .needs_tls = s->door.needs_tls,
                           .tls_like_primary = s->door.tls_like_primary,
                           .offers_binding = s->door.offers_binding,
                           .local_admin = admin,
                           .forwarded = networks_have(s->door.proxies, (struct sockaddr *)&from),
                           .exempt = exempt});
    return true;
}

static void on_acceptable(uv_poll_t *h, int status, int events)
{
    struct sock *s = CONTAINER_OF(h, struct sock, poll);
    (void)events;
    for (int i = 0; status == 0 && i < ACCEPT_MAX && accept_one(s); i++)
        ;
}

/* -- what a configuration asks for ------------------------------------------------------------------------------------- */

static struct want *want_at(struct wants *w, const char *place)
{
    for (int i = 0; i < w->n; i++)
        if (strcmp(w->w[i].place, place) == 0)
            return &w->w[i];
    return NULL;
}

/* Listeners of one port and several addresses share it. NULL: its path is too long. */
static struct want *want_unix(struct wants *w, const struct config *c, const char *dir, int index,
                              struct err *e)
{
    char path[PLACE_MAX];
    const int64_t port = c->listens[index < 0 ? 0 : index].port;
    const int n = snprintf(path, sizeof(path), "%s/.s.PGSQL.%lld", dir, (long long)port);
    if (n < 0 || (size_t)n >= sizeof(((struct sockaddr_un *)NULL)->sun_path)) {
        err_set(e, ERR_INVALID, "path of the Unix socket in %s is too long", dir);
        return NULL;
    }
    struct want *old = want_at(w, path);
    if (old)
        return old;
    struct want *new = &w->w[w->n++];
    *new = (struct want){.local = true, .port = port, .door = {.listen_index = index}};
    new->door.route_mode = index < 0 ? ROUTE_AUTO : c->listens[index].route;
    str_copy(new->place, sizeof(new->place), path);
    return new;
}

static void wants_free(struct wants *w)
{
    for (int i = 0; i < w->n; i++)
        tls_ctx_unref(w->w[i].door.tls);
    free(w);
}

static int want_all(struct wants *w, const struct config *c, const char *control_dir, struct err *e)
{
    const char *dir = c->tanist.unix_socket_dir;
    for (int i = 0; i < c->n_listens; i++) {
        const struct listen_conf *l = &c->listens[i];
        struct want *new = &w->w[w->n++];
        new->port = l->port;
        new->door.listen_index = i;
        new->door.route_mode = l->route;
        new->door.needs_tls = l->tls >= TLS_REQUIRE;
        new->door.tls_like_primary = !new->door.needs_tls && !*l->tls_cert_file;
        new->door.offers_binding = l->channel_binding == LISTEN_BINDING_OFFER;
        str_copy(new->door.proxies, sizeof(new->door.proxies), l->proxy_protocol_from);
        snprintf(new->place, sizeof(new->place), "%s port %lld", l->address, (long long)l->port);
        if (tls_ctx_listen(l, &new->door.tls, e) < 0)
            return err_wrap(e, "[listen %s]", l->name);
        if (dir[0] && !want_unix(w, c, dir, i, e))
            return e->code;
    }
    /* As psql -h state_dir -p PORT wants it. */
    struct want *control = want_unix(w, c, control_dir, -1, e);
    if (!control)
        return e->code;
    control->door.control = true;
    return 0;
}

/* -- opening ------------------------------------------------------------------------------------------------------------ */

static int next_add(struct listeners *l, struct sock *s, const struct door *d, struct err *e)
{
    if (l->next.n == SOCKETS_MAX)
        return err_set(e, ERR_LIMIT, "too many listening sockets");
    tls_ctx_ref(d->tls);
    l->next.s[l->next.n++] = (struct open_sock){.sock = s, .door = *d};
    return 0;
}

/* Takes fd, which listens. */
static int take(struct listeners *l, int fd, const struct want *w, struct err *e)
{
    struct sock *s = calloc(1, sizeof(*s));
    if (!s || next_add(l, s, &w->door, e) < 0) {
        free(s);
        close(fd);
        return e->code ? e->code : err_set(e, ERR_NOMEM, "no memory to listen on %s", w->place);
    }
    s->fd = fd;
    s->local = w->local;
    s->port = w->port;
    str_copy(s->place, sizeof(s->place), w->place);
    return 0;
}

static int listen_tcp(const struct addrinfo *a, int shared)
{
    const int on = 1, off = 0;
    const int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &shared, sizeof(shared));
    if (a->ai_family == AF_INET6) /* IPv4 has a socket of its own */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
    stream_tune(fd);
    if (bind(fd, a->ai_addr, a->ai_addrlen) < 0 || listen(fd, BACKLOG) < 0) {
        const int saved = errno;
        close(fd);
        errno = saved;
        return -1;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &off, sizeof(off));
    return fd;
}

/* A family that this machine lacks is no error if there is another one. */
static int open_tcp(struct listeners *l, const struct want *w, const struct addrinfo *found,
                    int shared, struct err *e)
{
    int opened = 0, missing = 0;
    for (const struct addrinfo *a = found; a; a = a->ai_next) {
        const int had = inherited_take(l->proxy->inherited, a->ai_addr);
        const int fd = had == INHERITED_NONE ? listen_tcp(a, shared) : had;
        if (had == INHERITED_COVERED) {
            opened++;
            continue;
        }
        if (fd >= 0 && take(l, fd, w, e) < 0)
            return e->code;
        if (fd >= 0)
            opened++;
        else if (errno == EAFNOSUPPORT || errno == EADDRNOTAVAIL)
            missing = errno;
        else
            return err_errno(e, errno, "cannot listen on %s", w->place);
    }
    return opened ? 0 : err_errno(e, missing, "cannot listen on %s", w->place);
}

/* From 127.0.0.1 to * of the same port: both listen for a moment, so that nobody is turned away, and a reload that is refused
 * has closed nothing. Only with sockets that will be closed: else the next start would fail where the reload did not. And only
 * then, because Linux lets any other process of ours that asks for it share such a port, too. True: there are some. */
static int share_port(const struct listeners *l, struct wants *wants, int64_t port, int on)
{
    int leaving = 0;
    for (int i = 0; i < l->now.n; i++) {
        const struct sock *s = l->now.s[i].sock;
        if (s->local || s->port != port || want_at(wants, s->place))
            continue;
        (void)setsockopt(s->fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
        leaving = 1;
    }
    return leaving;
}

static int resolve_tcp(struct listeners *l, struct wants *wants, const struct want *w,
                       const struct listen_conf *c, struct err *e)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC,
                                   .ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    char port[16];
    snprintf(port, sizeof(port), "%lld", (long long)c->port);
    int rc = getaddrinfo(strcmp(c->address, "*") == 0 ? NULL : c->address, port, &hints, &found);
    if (rc != 0)
        return err_set(e, ERR_INVALID, "cannot resolve listen address %s: %s", c->address,
                       gai_strerror(rc));
    rc = open_tcp(l, w, found, share_port(l, wants, c->port, 1), e);
    (void)share_port(l, wants, c->port, 0);
    freeaddrinfo(found);
    return rc;
}

static int open_unix(struct listeners *l, const struct want *w, struct err *e)
{
    struct sockaddr_un un = {.sun_family = AF_UNIX};
    str_copy(un.sun_path, sizeof(un.sun_path), w->place);
    const int had = inherited_take(l->proxy->inherited, (const struct sockaddr *)&un);
    if (had >= 0)
        return take(l, had, w, e);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return err_errno(e, errno, "cannot make a Unix socket");
    if (connect(fd, (const struct sockaddr *)&un, sizeof(un)) == 0 || errno == EAGAIN) {
        close(fd);
        return err_set(e, ERR_STATE, "another process listens on %s", w->place);
    }
    unlink(w->place);
    if (bind(fd, (const struct sockaddr *)&un, sizeof(un)) < 0 || listen(fd, BACKLOG) < 0) {
        const int saved = errno;
        close(fd);
        return err_errno(e, saved, "cannot listen on %s", w->place);
    }
    /* The folder's owner may have put a link in its place. Some file systems have no modes for sockets. */
    [[maybe_unused]] const int rc =
        fchmodat(AT_FDCWD, w->place, w->door.listen_index < 0 ? 0600 : 0777, AT_SYMLINK_NOFOLLOW);
    return take(l, fd, w, e);
}

/* The data path works without; the command line does not, so the one that is there stays until there is another. */
static int keep_control(struct listeners *l, const struct want *w, struct err *e)
{
    log_warning("listener.control.failed", "no control socket: %s", e->text);
    err_clear(e);
    for (int i = 0; i < l->now.n; i++)
        if (l->now.s[i].door.listen_index < 0)
            return next_add(l, l->now.s[i].sock, &w->door, e);
    return 0;
}

static int open_want(struct listeners *l, struct wants *wants, const struct want *w,
                     const struct config *c, struct err *e)
{
    int kept = 0, rc = 0;
    for (int i = 0; rc == 0 && i < l->now.n; i++)
        if (strcmp(l->now.s[i].sock->place, w->place) == 0) {
            rc = next_add(l, l->now.s[i].sock, &w->door, e);
            kept++;
        }
    if (kept)
        return rc;
    if (!w->local)
        return resolve_tcp(l, wants, w, &c->listens[w->door.listen_index], e);
    rc = open_unix(l, w, e);
    return rc < 0 && w->door.listen_index < 0 ? keep_control(l, w, e) : rc;
}

int listeners_prepare(struct listeners *l, const struct config *c, struct err *e)
{
    BUG_ON(l->next.n);
    struct wants *wants = calloc(1, sizeof(*wants));
    if (!wants)
        return err_set(e, ERR_NOMEM, "no memory for listeners");
    int rc = want_all(wants, c, l->control_dir, e);
    for (int i = 0; rc == 0 && i < wants->n; i++)
        rc = open_want(l, wants, &wants->w[i], c, e);
    wants_free(wants);
    if (rc < 0)
        listeners_abort(l);
    return rc;
}

/* -- on the worker's thread ---------------------------------------------------------------------------------------------- */

/* What is open from now on. */
struct change {
    struct loop_msg msg;
    bool stopping, given;
    struct sock_set before, after;
};

static void on_closed(uv_handle_t *h)
{
    free(CONTAINER_OF((uv_poll_t *)h, struct sock, poll));
}

static void close_fd(const struct sock *s, bool given)
{
    close(s->fd);
    if (s->local && !given)
        unlink(s->place);
}

/* Who has come in time is let in. */
static void close_sock(const struct open_sock *o, const struct change *t)
{
    struct sock *s = o->sock;
    const bool stays_open = t->given || o->held;
    for (int i = 0; i < BACKLOG && !t->stopping && !stays_open && accept_one(s); i++)
        ;
    /* uv_close uses the descriptor, whose number another thread may get once it is closed. */
    uv_close((uv_handle_t *)&s->poll, on_closed);
    close_fd(s, stays_open);
    tls_ctx_unref(s->door.tls);
}

static void start_sock(struct sock *s, struct worker *w)
{
    s->w = w;
    const int rc = uv_poll_init(&w->loop.uv, &s->poll, s->fd);
    BUG_ON(rc != 0);
    uv_poll_start(&s->poll, UV_READABLE, on_acceptable);
}

static void on_change(struct loop_msg *m, struct loop *on)
{
    struct change *t = CONTAINER_OF(m, struct change, msg);
    for (int i = 0; i < t->after.n; i++) {
        struct sock *s = t->after.s[i].sock;
        tls_ctx_unref(s->door.tls);
        s->door = t->after.s[i].door;
        if (!in_set(&t->before, s))
            start_sock(s, on->data);
    }
    for (int i = 0; i < t->before.n; i++)
        if (!in_set(&t->after, t->before.s[i].sock))
            close_sock(&t->before.s[i], t);
    free(t);
}

/* -- taking over -------------------------------------------------------------------------------------------------------- */

static bool is_held(const struct listeners *l, const struct sock *s)
{
    return inherited_is_held(l->proxy->inherited, s->fd);
}

void listeners_abort(struct listeners *l)
{
    for (int i = 0; i < l->next.n; i++) {
        struct open_sock *o = &l->next.s[i];
        tls_ctx_unref(o->door.tls);
        if (!in_set(&l->now, o->sock)) {
            close_fd(o->sock, l->given || is_held(l, o->sock));
            free(o->sock);
        }
    }
    l->next.n = 0;
}

void listeners_commit(struct listeners *l)
{
    struct change *t = calloc(1, sizeof(*t));
    BUG_ON(!t);
    *t = (struct change){.stopping = l->proxy->stopping,
                         .given = l->given,
                         .before = l->now,
                         .after = l->next,
                         .msg.run = on_change};
    for (int i = 0; i < t->before.n; i++)
        t->before.s[i].held = is_held(l, t->before.s[i].sock);
    for (int i = 0; i < l->next.n; i++) {
        const struct open_sock *o = &l->next.s[i];
        if (o->door.listen_index >= 0 && !in_set(&l->now, o->sock))
            log_info("listener.ready", "listening on %s", o->sock->place);
        /* `tanist stop` waits for the process that SO_PEERCRED names: the last one to call listen(). */
        if (o->door.listen_index < 0)
            (void)listen(o->sock->fd, BACKLOG);
    }
    l->now = l->next;
    l->next.n = 0;
    loop_post(&l->proxy->workers[0]->loop, &t->msg);
}

/* -- life --------------------------------------------------------------------------------------------------------------- */

int listeners_new(struct proxy *p, struct listeners **out, struct err *e)
{
    struct listeners *l = calloc(1, sizeof(*l));
    if (!l)
        return err_set(e, ERR_NOMEM, "no memory for listeners");
    l->proxy = p;
    config_control_dir(p->conf, l->control_dir, sizeof(l->control_dir));
    *out = l;
    return listeners_prepare(l, p->conf, e);
}

int listeners_fds(const struct listeners *l, int *fds, int max)
{
    int n = 0;
    for (; n < l->now.n && n < max; n++)
        fds[n] = l->now.s[n].sock->fd;
    return n;
}

struct tls_ctx *listeners_tls(const struct listeners *l, int index)
{
    for (int i = 0; i < l->now.n; i++)
        if (l->now.s[i].door.listen_index == index && l->now.s[i].door.tls)
            return l->now.s[i].door.tls;
    return NULL;
}

int listeners_close_held(struct listeners *l)
{
    if (l->next.n > 0) /* a takeover: nothing is accepted yet */
        return 0;
    for (int i = 0; i < l->now.n; i++) {
        const struct open_sock *o = &l->now.s[i];
        if (is_held(l, o->sock) && !o->door.control)
            continue;
        tls_ctx_ref(o->door.tls);
        l->next.s[l->next.n++] = *o;
    }
    const int closed = l->now.n - l->next.n;
    listeners_commit(l);
    return closed;
}

void listeners_close(struct listeners *l, bool given)
{
    l->given = given;
    listeners_abort(l);
    listeners_commit(l); /* to nothing */
}

void listeners_free(struct listeners *l)
{
    free(l);
}
