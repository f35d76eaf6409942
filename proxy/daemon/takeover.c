#include "takeover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/publish/publish.h"
#include "proxy/core/cancel_key.h"
#include "proxy/core/takeover/carried.h"
#include "proxy/metadata/peers.h"
#include "proxy/metadata/server_hba.h"
#include "proxy/client/request/members.h"
#include "proxy/net/inherited.h"
#include "proxy/net/fdpass.h"
#include "proxy/pool/shares.h"
#include "proxy/session/listen/listen.h"
#include "proxy.h"
#include "worker.h"

enum { MEET_MS = 5000, DECIDE_MS = 10000, CHECK_MS = 10, RECEIVE_MAX = 64 /* in one turn */ };

/* Clients come to this process after this time even without a primary. */
static const usec_t PRIMARY_WAIT = 3 * USEC_PER_SEC;
/* Without etcd the other members must confirm the primary, which takes longer. */
static const usec_t FAILSAFE_WAIT = 10 * USEC_PER_SEC;
/* With auth_hba = server, the primary must supply its rules within this time. */
static const usec_t RULES_WAIT = 10 * USEC_PER_SEC;

struct takeover {
    struct proxy *proxy; /* NULL before takeover_start */
    char path[CONF_PATH_MAX + 16];
    int listen_fd; /* where the other one comes to; -1: it has come */
    int fd;        /* to it; -1: it has ended */
    uv_poll_t poll;
    uv_timer_t ready_check;
    bool serves;
    usec_t started_at;
};

void takeover_path(const char *control_dir, char *out, size_t cap)
{
    snprintf(out, cap, "%s/takeover", control_dir);
}

int takeover_new(const struct config *c, struct takeover **out, struct err *e)
{
    char dir[CONF_PATH_MAX];
    struct takeover *t = calloc(1, sizeof(*t));
    if (!t)
        return err_set(e, ERR_NOMEM, "no memory to take over");
    config_control_dir(c, dir, sizeof(dir));
    takeover_path(dir, t->path, sizeof(t->path));
    t->fd = -1;
    t->listen_fd = fdpass_listen(t->path, e);
    if (t->listen_fd < 0) {
        free(t);
        return e->code;
    }
    *out = t;
    return 0;
}

static void stop_listening(struct takeover *t)
{
    if (t->listen_fd < 0)
        return;
    unlink(t->path);
    close(t->listen_fd);
    t->listen_fd = -1;
}

/* The next message must be this one. */
static int expect(struct takeover *t, const char *word, int timeout_ms, struct fdpass_msg *m,
                  struct err *e)
{
    const int rc = fdpass_await(t->fd, timeout_ms, m, e);
    if (rc < 0)
        return rc;
    if (m->number == TAKEOVER_VERSION && strcmp(m->word, word) == 0)
        return 0;
    for (int i = 0; i < m->n_fds; i++)
        close(m->fds[i]);
    return err_set(e, ERR_PROTO,
                   "the process that runs cannot be taken over by this version: restart it");
}

int takeover_meet(struct takeover *t, struct inherited *in, struct err *e)
{
    struct fdpass_msg m;
    t->fd = fdpass_accept(t->listen_fd, MEET_MS, e);
    stop_listening(t);
    if (t->fd < 0)
        return t->fd;
    const int rc = expect(t, "sockets", MEET_MS, &m, e);
    for (int i = 0; rc == 0 && i < m.n_fds; i++)
        inherited_add(in, m.fds[i]);
    return rc;
}

int takeover_decide(struct takeover *t, struct err *e)
{
    struct fdpass_msg m;
    const int rc = fdpass_send(t->fd, "decide", TAKEOVER_VERSION, NULL, 0, e);
    return rc < 0 ? rc : expect(t, "yours", DECIDE_MS, &m, e);
}

/* -- while the loop runs ------------------------------------------------------------------------------------------------ */

static void part(struct takeover *t)
{
    if (t->fd < 0)
        return;
    uv_close((uv_handle_t *)&t->poll, NULL);
    close(t->fd);
    t->fd = -1;
    publish_elder(t->proxy->publish, NULL, NULL);
    shares_set_restarting(t->proxy->shares, false);
    members_set_old_process(t->proxy->members, -1);
    hub_end_offers(t->proxy->hub);
}

static void say(struct takeover *t, const char *word, uint32_t number)
{
    struct err e = {0};
    if (t->fd < 0 || fdpass_send(t->fd, word, number, NULL, 0, &e) == 0)
        return;
    log_warning("takeover.parted", "%s", e.text);
    part(t);
}

static void end_old_process(void *arg)
{
    say(arg, "end", TAKEOVER_VERSION);
}

/* The whole file. NULL: it cannot be read, or is none of ours. */
static uint8_t *read_session(int fd, size_t *n, struct err *e)
{
    struct stat st;
    if (fstat(fd, &st) < 0 || st.st_size <= 0 || st.st_size > CARRIED_MAX) {
        err_set(e, ERR_PROTO, "a session of no size");
        return NULL;
    }
    *n = (size_t)st.st_size;
    uint8_t *p = malloc(*n);
    if (!p || pread(fd, p, *n, 0) != st.st_size) {
        err_set(e, ERR_NOMEM, "no memory for a session");
        free(p);
        return NULL;
    }
    if (carried_check(p, *n, e) == 0)
        return p;
    free(p);
    return NULL;
}

static void on_session(const struct takeover *t, const struct fdpass_msg *m)
{
    struct err e = {0};
    struct carried k;
    size_t n = 0;
    uint8_t *p = read_session(m->fds[1], &n, &e);
    close(m->fds[1]);
    if (!p) {
        log_error("takeover.refused", "a client is lost: %s", e.text);
        close(m->fds[0]);
        return;
    }
    struct reader r = reader_of(p, n);
    carried_read(&r, &k);
    const int to = cancel_worker(k.pid, t->proxy->n_workers);
    worker_give_session(t->proxy->workers[to], m->fds[0], p, n);
}

static int receive_message(struct takeover *t, struct err *e)
{
    struct fdpass_msg m;
    const int rc = fdpass_recv(t->fd, &m, e);
    if (rc < 0)
        return rc;
    if (strcmp(m.word, "session") == 0 && m.n_fds == 2) {
        on_session(t, &m);
        return 0;
    }
    if (strcmp(m.word, "listen") == 0 && m.n_fds == 1) {
        hub_take_offer(t->proxy->hub, m.fds[0], m.number);
        return 0;
    }
    if (strcmp(m.word, "cancels") == 0 && m.n_fds == 1) {
        members_set_old_process(t->proxy->members, m.fds[0]);
        return 0;
    }
    for (int i = 0; i < m.n_fds; i++) {
        if (strcmp(m.word, "held") == 0)
            inherited_hold(t->proxy->inherited, m.fds[i]);
        close(m.fds[i]);
    }
    return 0;
}

static void on_old_process(uv_poll_t *h, int status, int events)
{
    struct takeover *t = h->data;
    struct err e = {0};
    int rc = status < 0 ? ERR_EOF : 0;
    (void)events;
    for (int i = 0; rc == 0 && i < RECEIVE_MAX; i++)
        rc = receive_message(t, &e);
    if (rc == 0 || rc == ERR_AGAIN)
        return;
    if (rc == ERR_EOF)
        log_notice("takeover.done", "the process before this one has ended");
    else
        log_warning("takeover.parted", "%s", e.text);
    part(t);
}

/* Is there a primary for everybody who comes? */
static bool has_primaries(const struct proxy *p)
{
    for (int i = 0; i < p->conf->repl.n_clusters; i++) {
        const struct topology *topo = publish_current(p->publish, i);
        if (!topo || topo->writer < 0)
            return false;
    }
    return true;
}

/* The old process serves until it knows of this one, so that no client waits for that. */
static bool is_joining(const struct proxy *p)
{
    for (int i = 0; i < p->conf->repl.n_clusters; i++)
        if (peers_are_awaited(p, i, publish_current(p->publish, i)))
            return true;
    return false;
}

static void on_ready_check(uv_timer_t *h)
{
    struct takeover *t = h->data;
    struct proxy *p = t->proxy;
    const usec_t waited = clock_now(clock_real()) - t->started_at;
    bool lasting = false;
    const char *no_rules = takeover_has_old_process(t) ? server_hba_missing(p, &lasting) : NULL;
    const bool ready = has_primaries(p) || !takeover_has_old_process(t);
    const bool without_etcd = !ready && members_unheard(p->members);
    const usec_t wait = without_etcd ? FAILSAFE_WAIT : PRIMARY_WAIT;
    if ((!ready && waited < wait) || (no_rules && !lasting && waited < RULES_WAIT))
        return;
    if (takeover_has_old_process(t) && is_joining(p))
        return;
    uv_timer_stop(h);
    if (without_etcd) { /* only the other one knows a primary */
        log_error("daemon.failed", "cannot take over: etcd does not answer this process, which "
                                   "must read the current primary there");
        proxy_shutdown(p);
        return;
    }
    /* The other process may still have the rules that the primary has loaded. */
    if (no_rules) {
        log_error("daemon.failed", "cannot take over without the rules for logins: %s", no_rules);
        proxy_shutdown(p);
        return;
    }
    t->serves = true;
    proxy_open(p);
    log_notice("takeover.serves", "this process serves in place of the one before it");
    say(t, "serves", CARRIED_VERSION);
}

void takeover_start(struct takeover *t, struct proxy *p)
{
    t->proxy = p;
    t->started_at = clock_now(clock_real());
    t->poll.data = t->ready_check.data = t;
    publish_elder(p->publish, end_old_process, t);
    shares_set_restarting(p->shares, true);
    BUG_ON(uv_poll_init(&p->loop.uv, &t->poll, t->fd) != 0);
    uv_poll_start(&t->poll, UV_READABLE, on_old_process);
    uv_timer_init(&p->loop.uv, &t->ready_check);
    uv_timer_start(&t->ready_check, on_ready_check, 0, CHECK_MS);
}

bool takeover_waits(const struct takeover *t)
{
    return t && !t->serves;
}

bool takeover_has_old_process(const struct takeover *t)
{
    return t && t->fd >= 0;
}

int takeover_old_pid(const struct takeover *t)
{
    BUG_ON(!takeover_has_old_process(t));
    return fdpass_pid(t->fd);
}

void takeover_close(struct takeover *t)
{
    if (!t || !t->proxy)
        return;
    if (t->serves)
        end_old_process(t);
    part(t);
    uv_close((uv_handle_t *)&t->ready_check, NULL);
}

void takeover_free(struct takeover *t)
{
    if (!t)
        return;
    stop_listening(t);
    if (t->fd >= 0)
        close(t->fd);
    free(t);
}
