#include "moves_on.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proxy/core/takeover/carried.h"
#include "proxy/net/fdpass.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/role_key.h"
#include "proxy/session/carry.h"
#include "proxy/session/listen/listen.h"
#include "proxy/context/worker.h"
#include "proxy/wire/errresp.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/server_lease.h"
#include "own_answers.h"

enum { ROOM = 16 * 1024 }; /* for most sessions */

static bool may_go(const struct client *c)
{
    return c->state == CLIENT_READY && !c->input.view && !c->st.tls && !c->st.dead &&
           stream_kept(&c->st) == 0 && c->in.n == 0 && c->input.forward_left == 0 &&
           !batch_opened(c->batch) && !c->batch->started && c->answers.skip == SKIP_NOTHING &&
           c->tx.end == TX_KEPT && !c->doubt && !c->tx.replay && !c->id.replication &&
           !c->termination.event.at && c->answers.notes.n == 0 && !c->answers.listen_loss &&
           c->batch->held_n == 0;
}

static void fill(const struct client *c, const struct carried_key *key, struct carried *k)
{
    *k = (struct carried){.user = slice_of(c->id.user),
                          .database = slice_of(c->id.database),
                          .application = slice_of(c->id.application_name),
                          .peer = slice_of(c->id.peer),
                          .pid = c->id.key_pid,
                          .key_len = c->id.key_len,
                          .minor = c->id.minor,
                          .route_mode = (uint8_t)c->entry.route_mode,
                          .role = c->admission.role,
                          .connected_at = c->id.connected_at,
                          .level = (uint8_t)c->own.level,
                          .route = (uint8_t)c->own.route,
                          .has_max_lag = c->own.has_max_lag,
                          .max_lag = c->own.max_lag};
    memcpy(k->key, c->id.key, sizeof(k->key));
    static_assert(sizeof(c->id.key) == sizeof(k->key), "keys have the same length");
    if (!c->group->key_given)
        k->secret = (struct slice){(const char *)key, sizeof(*key)};
}

/* A file in memory with the session; -1: it is too large, or there is no memory. */
static int write_down(const struct client *c, const struct carried_place *place)
{
    int fd = -1;
    struct carried_key key;
    /* A session cannot go on without its pool's password, and a long token does not fit. */
    bool small = c->group->key_given || role_key_export(c->group, &key);
    for (size_t room = ROOM; small && room <= CARRIED_MAX; room *= 4) {
        struct carried k;
        uint8_t *p = malloc(room);
        struct writer w = writer_of(p, p ? room : 0);
        fill(c, &key, &k);
        session_carry(&c->session, &k, place, &w);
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
    crypto_wipe(&key, sizeof(key));
    return fd;
}

static bool hand_over(struct client *c)
{
    struct err e = {0};
    const struct worker *w = c->w;
    struct carried_place place;
    if (!listen_place(&c->session, &place) || !may_go(c))
        return false;
    /* It gives up what currval() says, as if others waited for its server. */
    if (c->session.server && client_lends(c, worker_now()))
        client_lend(&c->session.lease);
    if (!may_go(c) || !session_is_idle(&c->session))
        return false;
    const int session = write_down(c, &place);
    if (session < 0)
        return false;
    stream_expect_any(&c->st);
    const int fds[] = {c->st.fd, session};
    const int rc = fdpass_send(w->life.successor_fd, "session", CARRIED_VERSION, fds, 2, &e);
    close(session);
    if (rc < 0)
        return false; /* it is asked again, or stays */
    client_close(c, "another process goes on with it");
    return true;
}

/* Output that is still buffered may be the answer to a COMMIT. Replication has no transactions. */
static bool is_between_transactions(const struct client *c)
{
    return c->state == CLIENT_RELAY ||
           (c->state == CLIENT_READY && c->session.tx == TX_IDLE && !batch_opened(c->batch) &&
            !c->batch->started && c->phase != PHASE_SHARED && !c->doubt && !client_woken(c) &&
            stream_kept(&c->st) == 0);
}

bool client_moves_on(struct client *c)
{
    if (c->w->life.successor_fd < 0 || c->w->life.leaving)
        return false;
    if (hand_over(c))
        return true;
    if (!c->w->life.overdue || !is_between_transactions(c))
        return false;
    client_fatal(c, ERRRESP_ADMIN_SHUTDOWN, "terminating connection because tanist was restarted",
                 "Connect again.");
    return true;
}
