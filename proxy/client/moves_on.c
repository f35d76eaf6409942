#include "moves_on.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "replication/base/log.h"
#include "proxy/core/session/carried.h"
#include "proxy/net/passage.h"
#include "proxy/pool/limits.h"
#include "proxy/pool/last_writes.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/roles.h"
#include "proxy/session/carry.h"
#include "proxy/session/listen.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "async_commits.h"
#include "cancel_request.h"
#include "choose_node.h"
#include "client.h"
#include "login.h"
#include "own_answers.h"
#include "server_lease.h"
#include "setting_values.h"

enum { ROOM = 16 * 1024 }; /* for most sessions */

/* -- it goes ------------------------------------------------------------------------------------------------------------ */

static bool may_go(const struct client *c)
{
    return c->state == CLIENT_READY && !c->view && !c->st.tls && !c->st.dead &&
           stream_kept(&c->st) == 0 && c->in.n == 0 && c->forward_left == 0 &&
           !batch_opened(c->batch) && !c->batch->started && c->skip == SKIP_NOTHING &&
           c->tx_end == TX_KEPT && !c->doubt && !c->replay && !c->replication &&
           !c->termination.event.at && c->notes.n == 0 && c->batch->held_n == 0;
}

static void fill(const struct client *c, struct carried *k)
{
    *k = (struct carried){.user = slice_of(c->user),
                          .database = slice_of(c->database),
                          .application = slice_of(c->application_name),
                          .peer = slice_of(c->peer),
                          .pid = c->key_pid,
                          .key_len = c->key_len,
                          .minor = c->minor,
                          .route_mode = (uint8_t)c->route_mode,
                          .role = c->role,
                          .connected_at = c->connected_at,
                          .level = (uint8_t)c->own.level,
                          .route = (uint8_t)c->own.route,
                          .has_max_lag = c->own.has_max_lag,
                          .max_lag = c->own.max_lag};
    memcpy(k->key, c->key, sizeof(k->key));
    static_assert(sizeof(c->key) == sizeof(k->key), "keys have the same length");
    if (!c->group->key_given)
        k->secret = (struct slice){(const char *)&c->group->creds, sizeof(c->group->creds)};
}

/* A file in memory with the session; -1: it is too large, or there is no memory. */
static int write_down(const struct client *c)
{
    int fd = -1;
    bool small = true;
    for (size_t room = ROOM; small && room <= CARRIED_MAX; room *= 4) {
        struct carried k;
        uint8_t *p = malloc(room);
        struct writer w = writer_of(p, p ? room : 0);
        fill(c, &k);
        session_carry(&c->session, &k, &w);
        small = w.bad && p;
        if (!w.bad)
            fd = memfd_create("session", MFD_CLOEXEC);
        if (fd >= 0 && write(fd, p, w.n) != (ssize_t)w.n) {
            close(fd);
            fd = -1;
        }
        if (p)
            crypto_wipe(p, w.n);
        free(p);
    }
    return fd;
}

bool client_moves_on(struct client *c)
{
    struct err e = {0};
    const struct worker *w = c->w;
    if (w->heir < 0 || w->leaving || !may_go(c))
        return false;
    /* It gives up what currval() says, as if others waited for its server. */
    if (c->session.server && client_lends(c, worker_now()))
        client_lend(&c->session.lease);
    if (!may_go(c) || !session_rests(&c->session))
        return false;
    const int session = write_down(c);
    if (session < 0)
        return false;
    stream_expect_any(&c->st);
    const int fds[] = {c->st.fd, session};
    const int rc = passage_send(w->heir, "session", CARRIED_VERSION, fds, 2, &e);
    close(session);
    if (rc < 0)
        return false; /* it is asked again, or stays */
    client_close(c, "another process goes on with it");
    return true;
}

/* -- it comes ----------------------------------------------------------------------------------------------------------- */

static bool take_names(struct client *c, const struct carried *k)
{
    const char *had = c->peer;
    c->peer = k->peer.p;
    if (client_set_names(c, k->user.p, k->database.p, k->application.p))
        return true;
    c->peer = had;
    return false;
}

static void take_secret(struct pool_group *g, struct slice secret)
{
    struct creds creds;
    static_assert(sizeof(creds) <= CARRIED_SECRET_MAX, "it fits");
    if (secret.n != sizeof(creds))
        return;
    memcpy(&creds, secret.p, sizeof(creds));
    if (creds.kind != CRED_NONE)
        role_key_set(g, &creds);
    crypto_wipe(&creds, sizeof(creds));
}

/* The rest of a login. False: the configuration does not know its database any more. */
static bool join(struct client *c, const struct carried *k)
{
    static const int no_limits[LIMIT_NODE];
    const struct database_conf *db = client_login_database(c);
    struct pool_group *g = db ? pool_group_get(c->w, db, c->database, c->user, RELAY_NONE) : NULL;
    if (!g)
        return false;
    (void)!limits_client_comes(c->w->proxy->limits, c->database, c->user, no_limits);
    c->group = c->session.group = g;
    g->n_clients++;
    take_secret(g, k->secret);
    return true;
}

static void take_rest(struct client *c, const struct carried *k)
{
    memcpy(c->key, k->key, sizeof(c->key));
    c->key_len = k->key_len;
    c->key_pid = k->pid;
    c->minor = k->minor;
    c->route_mode = k->route_mode;
    c->role = k->role;
    c->connected_at = k->connected_at;
    c->own = (struct own_settings){.level = (enum consistency)k->level,
                                   .route = k->route,
                                   .has_max_lag = k->has_max_lag,
                                   .max_lag = k->max_lag};
    c->session.lease.homing = HOMING_DONE;
    c->deadline = 0;
}

bool client_arrives(struct worker *w, int fd, const uint8_t *session, size_t n)
{
    struct carried k;
    struct reader r = reader_of(session, n);
    struct client *c = client_new(w, fd, &(struct client_entry){.route_mode = 0});
    if (!c)
        return false;
    carried_read(&r, &k);
    take_rest(c, &k);
    if (!take_names(c, &k) || !join(c, &k) || !session_take_up(&c->session, &k, &r)) {
        client_fatal(c, ERRRESP_ADMIN_SHUTDOWN,
                     "terminating connection because the new process cannot go on with it",
                     "Connect again.");
        return true;
    }
    if (c->session.floor.async_commit)
        client_async_begin(c);
    /* The old process has acknowledged its commits, until a moment ago. */
    last_writes_touch_all(c->group->last_writes, worker_now(), c->session.floor.async_commit);
    setting_values_arrive(c);
    c->state = CLIENT_ARRIVING;
    client_login_welcome(c);
    return true;
}

void client_arrived(struct client *c)
{
    c->state = CLIENT_READY;
    c->ready_at = worker_now();
    c->session.lease.asked_at = 0;
    if (listen_any(&c->session)) /* what came in between is lost */
        client_session_ops.missed(&c->session, 0);
    if (c->state != CLIENT_CLOSED)
        client_wake(c);
}
