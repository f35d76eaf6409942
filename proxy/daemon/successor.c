#include "successor.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/no_inherit.h"
#include "replication/base/str.h"
#include "replication/manager.h"
#include "proxy/admin/control.h"
#include "proxy/core/takeover/carried.h"
#include "proxy/http/http.h"
#include "proxy/client/client_events.h"
#include "listener.h"
#include "proxy/net/inherited.h"
#include "proxy/net/fdpass.h"
#include "proxy/pool/limits.h"
#include "proxy/pool/shares.h"
#include "proxy/session/listen/listen.h"
#include "proxy.h"
#include "service.h"
#include "takeover.h"
#include "worker.h"

enum {
    AGAIN_MS = 20,
    /* A transaction that never ends must not keep this process, which blocks the next restart. */
    STOP_TIMEOUTS_MAX = 60
};

static const usec_t LOGIN_MAX = 5 * USEC_PER_SEC;

enum successor_state {
    SUCCESSOR_NONE = 0,
    SUCCESSOR_MET,     /* it has our sockets */
    SUCCESSOR_ASKS,    /* to decide, but something is under way on a node */
    SUCCESSOR_DECIDES, /* and we do not */
    SUCCESSOR_FAILED, /* before it served anybody: we decide again as soon as it releases our files */
    SUCCESSOR_SERVES /* and we end when our clients have */
};

/* A socket to it. */
struct way {
    uv_poll_t poll;
    int fd;
};

/* The process itself, if this one has started it. */
struct child {
    uv_process_t process;
    struct successor *of;
};

struct successor {
    struct proxy *proxy;
    struct child *child; /* NULL: none runs */
    enum successor_state state;
    struct way *way; /* NULL: none */
    /* Cancel requests have a socket of their own: anybody can cause them, and "end" must never find
     * its socket full. NULL: it cannot send us any. */
    struct way *cancels;
    daemon_done done; /* of who has asked for it; NULL: nobody waits */
    void *arg;
    uv_timer_t again;
    usec_t served_at;
    uint32_t form; /* of sessions that it reads: CARRIED_VERSION */
};

struct successor *successor_new(struct proxy *p)
{
    struct successor *s = calloc(1, sizeof(*s));
    if (!s)
        return NULL;
    s->proxy = p;
    uv_timer_init(&p->loop.uv, &s->again);
    s->again.data = s;
    return s;
}

bool successor_is_there(const struct successor *s)
{
    return s->state != SUCCESSOR_NONE;
}

bool successor_serves(const struct successor *s)
{
    return s->state == SUCCESSOR_SERVES;
}

static void answer(struct successor *s, const struct err *e)
{
    const daemon_done done = s->done;
    s->done = NULL;
    if (done)
        done(s->arg, e);
}

static void on_way_closed(uv_handle_t *h)
{
    free(CONTAINER_OF((uv_poll_t *)h, struct way, poll));
}

static void watch_way(struct successor *s, struct way *w, uv_poll_cb on_readable)
{
    w->poll.data = s;
    BUG_ON(uv_poll_init(&s->proxy->loop.uv, &w->poll, w->fd) != 0);
    uv_poll_start(&w->poll, UV_READABLE, on_readable);
}

static void close_way(struct way *w)
{
    if (!w)
        return;
    uv_close((uv_handle_t *)&w->poll, on_way_closed);
    close(w->fd);
}

static void part(struct successor *s)
{
    hub_set_successor(s->proxy->hub, -1);
    close_way(s->cancels);
    close_way(s->way);
    s->cancels = s->way = NULL;
}

static void on_child_closed(uv_handle_t *h)
{
    free(CONTAINER_OF((uv_process_t *)h, struct child, process));
}

/* From now on libuv does not wait for the child. */
static void release_child(struct successor *s)
{
    if (s->child)
        uv_close((uv_handle_t *)&s->child->process, on_child_closed);
    s->child = NULL;
}

/* -- it asks ------------------------------------------------------------------------------------------------------------ */

static void decide_again(struct successor *s)
{
    struct err e = {0};
    if (manager_unretire(s->proxy->manager, &e) == 0)
        s->state = SUCCESSOR_NONE;
}

/* The new process has the ports and the journal, and has died. This process ends at once, with a
 * failure: a supervisor starts the next one only then, and the next one could not tell this one of
 * a change of the primary. */
static void end_with_successor(struct successor *s, const char *why)
{
    log_error("takeover.lost", "the process that took over is lost, so this one ends, too: %s",
              why);
    service_hands_over(getpid());
    s->proxy->failed = true;
    proxy_shutdown(s->proxy);
}

static void fail(struct successor *s, const char *why)
{
    part(s);
    if (s->state == SUCCESSOR_SERVES) {
        end_with_successor(s, why);
        return;
    }
    log_warning("takeover.failed",
                "the process that wanted to take over has failed, and this one "
                "goes on: %s",
                why);
    s->state = SUCCESSOR_FAILED;
    shares_set_restarting(s->proxy->shares, false);
    decide_again(s);
    struct err e;
    err_set(&e, ERR_STATE, "the new process has failed, and this one goes on: see the log");
    answer(s, &e);
}

/* This process has no listening socket any more. For each cancel request that it cannot match, the new one sends one end of a
 * socket pair (members_set_old_process), which is treated like an accepted connection. */
static void on_cancel(uv_poll_t *h, int status, int events)
{
    const struct successor *s = h->data;
    struct fdpass_msg m;
    struct err e = {0};
    (void)events;
    const int rc = status < 0 ? ERR_IO : fdpass_recv(s->cancels->fd, &m, &e);
    if (rc == ERR_EOF || rc == ERR_IO)
        uv_poll_stop(h);
    for (int i = 0; rc == 0 && i < m.n_fds; i++) {
        proxy_count_client(s->proxy, 1);
        worker_give_client(s->proxy->workers[0], m.fds[i], &(struct client_entry){0});
    }
}

/* Versions that do not know the message ignore it, and close the descriptor. */
static void offer_cancels(struct successor *s)
{
    struct err e = {0};
    int fds[2], rc;
    struct way *w = calloc(1, sizeof(*w));
    if (w && socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0) {
        w->fd = fds[0];
        watch_way(s, w, on_cancel);
        s->cancels = w;
        rc = fdpass_send(s->way->fd, "cancels", TAKEOVER_VERSION, &fds[1], 1, &e);
        close(fds[1]);
    } else {
        rc = err_errno(&e, errno, "cannot make a socket pair");
        free(w);
    }
    if (rc < 0)
        log_warning("cancel.failed", "cancel requests will not reach the old process: %s", e.text);
}

static void retire(struct successor *s)
{
    struct err e = {0};
    s->state = SUCCESSOR_ASKS;
    const int rc = manager_retire(s->proxy->manager, &e);
    if (rc == ERR_AGAIN)
        return;
    if (rc == 0)
        s->state = SUCCESSOR_DECIDES;
    if (rc < 0 || fdpass_send(s->way->fd, "yours", TAKEOVER_VERSION, NULL, 0, &e) < 0)
        fail(s, e.text);
    else
        offer_cancels(s);
}

/* Versions that do not know the message ignore it. */
static void send_held_sockets(const struct successor *s)
{
    int fds[FDPASS_FDS_MAX], held = 0;
    struct err e = {0};
    const int n = listeners_fds(s->proxy->listeners, fds, FDPASS_FDS_MAX);
    for (int i = 0; i < n; i++)
        if (inherited_is_held(s->proxy->inherited, fds[i]))
            fds[held++] = fds[i];
    if (held > 0 && fdpass_send(s->way->fd, "held", TAKEOVER_VERSION, fds, held, &e) < 0)
        log_warning("takeover.parted", "%s", e.text);
}

static void give_way(struct successor *s, uint32_t form)
{
    const struct proxy *p = s->proxy;
    struct err none = {0};
    s->state = SUCCESSOR_SERVES;
    service_hands_over(fdpass_pid(s->way->fd));
    /* systemd takes messages from the main process only. If that dies as our child, its exit status
     * must stay uncollected: systemd inherits it when we end. */
    release_child(s);
    send_held_sockets(s);
    s->served_at = clock_now(clock_real());
    s->form = form;
    hub_set_successor(p->hub, s->way->fd);
    listeners_close(p->listeners, true);
    http_leave(p->http);
    log_notice("takeover.leaving",
               form == CARRIED_VERSION
                   ? "%d clients go on to the new process where their transactions end"
                   : "%d clients stay with this process until they end: the new one uses another "
                     "session format",
               limits_clients(p->limits));
    answer(s, &none);
}

/* Logins may be under way, who are counted when they are in. */
static bool is_deserted(const struct successor *s, usec_t now)
{
    const struct proxy *p = s->proxy;
    return atomic_load_explicit(&p->n_clients, memory_order_relaxed) == 0 ||
           (limits_clients(p->limits) == 0 && now - s->served_at > LOGIN_MAX);
}

/* To each worker its own way. */
static void hand_over(const struct successor *s, bool overdue)
{
    const struct proxy *p = s->proxy;
    for (int i = 0; i < p->n_workers; i++) {
        const int successor_fd = fcntl(s->way->fd, F_DUPFD_CLOEXEC, 0);
        if (successor_fd >= 0)
            worker_hand_over(p->workers[i], successor_fd, overdue);
    }
}

/* Sessions that cannot move have stop_timeout to end by themselves, as short ones do. After that,
 * each ends when its transaction has. */
static void manage_clients(const struct successor *s)
{
    struct proxy *p = s->proxy;
    const usec_t now = clock_now(clock_real()), timeout = p->conf->tanist.stop_timeout;
    const bool overdue = now - s->served_at >= timeout;
    if (s->way && s->form == CARRIED_VERSION)
        hand_over(s, overdue);
    else if (overdue)
        for (int i = 0; i < p->n_workers; i++)
            worker_leave(p->workers[i]);
    if (is_deserted(s, now) || now - s->served_at >= STOP_TIMEOUTS_MAX * timeout)
        proxy_shutdown(p);
}

static void on_again(uv_timer_t *t)
{
    struct successor *s = t->data;
    if (s->state == SUCCESSOR_ASKS)
        retire(s);
    else if (s->state == SUCCESSOR_FAILED)
        decide_again(s);
    else if (s->state == SUCCESSOR_SERVES)
        manage_clients(s);
    else if (s->state == SUCCESSOR_NONE)
        uv_timer_stop(t);
}

static void on_word(struct successor *s, const struct fdpass_msg *m)
{
    const char *word = m->word;
    if (strcmp(word, "decide") == 0 && s->state == SUCCESSOR_MET)
        retire(s);
    else if (strcmp(word, "serves") == 0 && s->state == SUCCESSOR_DECIDES)
        give_way(s, m->number);
    else if (strcmp(word, "end") == 0)
        proxy_shutdown(s->proxy);
    else
        fail(s, "it sent an unexpected message");
}

static void on_successor(uv_poll_t *h, int status, int events)
{
    struct successor *s = h->data;
    struct fdpass_msg m = {.n_fds = 0};
    struct err e = {0};
    (void)events;
    const int rc = status < 0 ? err_set(&e, ERR_IO, "%s", uv_strerror(status))
                              : fdpass_recv(s->way->fd, &m, &e);
    if (rc == ERR_AGAIN)
        return;
    if (rc < 0) {
        fail(s, e.text);
        return;
    }
    for (int i = 0; i < m.n_fds; i++)
        close(m.fds[i]);
    on_word(s, &m);
}

/* -- it comes ----------------------------------------------------------------------------------------------------------- */

static int check(const struct successor *s, struct err *e)
{
    const struct proxy *p = s->proxy;
    if (p->stopping || p->leaves_until)
        return err_set(e, ERR_STATE, "this process ends already");
    if (getpid() == 1)
        return err_set(e, ERR_STATE,
                       "this process is the first of its container, which ends with it: start "
                       "another container");
    if (s->state != SUCCESSOR_NONE)
        return err_set(e, ERR_STATE, "another process is taking over already");
    if (takeover_has_old_process(p->takeover))
        return err_set(e, ERR_STATE,
                       "the process before this one still serves clients: take over when their "
                       "transactions have ended, or end it at once with kill -INT %d",
                       takeover_old_pid(p->takeover));
    if (control_any(p->control))
        return err_set(e, ERR_STATE,
                       "a database is paused or disabled, of which a new process would not know: "
                       "RESUME or ENABLE it first");
    return 0;
}

static int send_sockets(const struct successor *s, int fd, struct err *e)
{
    int fds[FDPASS_FDS_MAX];
    int n = listeners_fds(s->proxy->listeners, fds, FDPASS_FDS_MAX - 1);
    const int http = http_fd(s->proxy->http);
    if (http >= 0)
        fds[n++] = http;
    return fdpass_send(fd, "sockets", TAKEOVER_VERSION, fds, n, e);
}

int successor_meet(struct proxy *p, struct err *e)
{
    struct successor *s = p->successor;
    char dir[CONF_PATH_MAX], path[CONF_PATH_MAX + 16];
    const int rc = check(s, e);
    if (rc < 0)
        return rc;
    struct way *w = calloc(1, sizeof(*w));
    if (!w)
        return err_set(e, ERR_NOMEM, "no memory");
    config_control_dir(s->proxy->conf, dir, sizeof(dir));
    takeover_path(dir, path, sizeof(path));
    w->fd = fdpass_connect(path, e);
    if (w->fd < 0 || send_sockets(s, w->fd, e) < 0) {
        if (w->fd >= 0)
            close(w->fd);
        free(w);
        return e->code;
    }
    watch_way(s, w, on_successor);
    uv_timer_start(&s->again, on_again, AGAIN_MS, AGAIN_MS);
    s->way = w;
    s->state = SUCCESSOR_MET;
    shares_set_restarting(p->shares, true);
    log_notice("takeover.begins", "another process takes over");
    return 0;
}

/* -- it is started ------------------------------------------------------------------------------------------------------ */

/* Returns false if the path names a descriptor (fexecve), or is too long. */
static bool path_as_started(char *out, size_t cap)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): that is the interface of getauxval */
    const char *path = (const char *)getauxval(AT_EXECFN);
    if (!path || strncmp(path, "/dev/fd/", 8) == 0 || strncmp(path, "/proc/", 6) == 0)
        return false;
    if (path[0] == '/')
        return str_copy(out, cap, path);
    /* Unlike getcwd, this keeps the symbolic links of $PWD. */
    char *dir = get_current_dir_name();
    const bool fits = dir && (size_t)snprintf(out, cap, "%s/%s", dir, path) < cap;
    free(dir);
    return fits;
}

void successor_program(char *out, size_t cap)
{
    BUG_ON(cap == 0);
    if (path_as_started(out, cap))
        return;
    const ssize_t n = readlink("/proc/self/exe", out, cap - 1);
    out[n > 0 ? n : 0] = '\0';
}

/* A new process that connected and then failed has been reported through that connection. */
static void on_exit_status(uv_process_t *h, int64_t status, int signal)
{
    const struct child *c = CONTAINER_OF(h, struct child, process);
    struct successor *s = c->of;
    struct err e;
    err_set(&e, ERR_STATE, "the new process has ended (%s %d), and this one goes on: see the log",
            signal ? "signal" : "exit code", signal ? signal : (int)status);
    release_child(s);
    answer(s, &e);
}

void successor_start(struct proxy *p, daemon_done done, void *arg)
{
    struct successor *s = p->successor;
    struct err e = {0};
    struct child *c = NULL;
    uv_stdio_container_t io[3];
    for (int i = 0; i < 3; i++)
        io[i] = (uv_stdio_container_t){.flags = UV_INHERIT_FD, .data.fd = i};
    char **args = s->proxy->successor_args;
    const uv_process_options_t options = {
        .exit_cb = on_exit_status, .file = args[0], .args = args, .stdio_count = 3, .stdio = io};
    int rc = check(s, &e);
    if (rc == 0 && s->child)
        rc = err_set(&e, ERR_STATE, "another process is taking over already");
    if (rc == 0 && !(c = calloc(1, sizeof(*c))))
        rc = err_set(&e, ERR_NOMEM, "no memory");
    if (rc < 0 || !c) {
        done(arg, &e);
        return;
    }
    s->done = done;
    s->arg = arg;
    s->child = c;
    c->of = s;
    no_inherit();
    rc = uv_spawn(&s->proxy->loop.uv, &c->process, &options);
    if (rc == 0)
        return;
    err_set(&e, ERR_IO, "cannot start %.150s: %s", args[0], uv_strerror(rc));
    release_child(s);
    answer(s, &e);
}

void successor_close(struct successor *s)
{
    struct err e;
    err_set(&e, ERR_CANCELED, "tanist is shutting down");
    answer(s, &e);
    release_child(s);
    part(s);
    uv_close((uv_handle_t *)&s->again, NULL);
}

void successor_free(struct successor *s)
{
    free(s);
}
