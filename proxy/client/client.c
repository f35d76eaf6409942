/* Life of a client: made, waiting, linked, ready, lost server, closed. What it asks is in requests.c. */
#include "client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/context/console_ops.h"
#include "proxy/net/tls.h"
#include "proxy/pool/cancel.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/expect.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "async_commits.h"
#include "cancel_request.h"
#include "choose_node.h"
#include "commit_in_doubt.h"
#include "home_server.h"
#include "kept_request.h"
#include "moves_on.h"
#include "own_answers.h"
#include "replication_relay.h"
#include "rules.h"
#include "server_lease.h"
#include "transaction_replay.h"

enum { SLOTS_MIN = 4096 };

const char *client_state_name(const struct client *c)
{
    if (c->state < CLIENT_READY)
        return "login";
    if (c->session.lease.in)
        return "waiting";
    return c->session.server || c->state == CLIENT_CONSOLE || c->state == CLIENT_RELAY ? "active"
                                                                                       : "idle";
}

struct client *client_find(const struct worker *w, uint32_t slot, uint64_t serial)
{
    struct client *c = slot < w->n_slots ? w->slots[slot] : NULL;
    return c && c->session.serial == serial ? c : NULL;
}

bool client_waits_for_write_lease(const struct client *c)
{
    const struct server *s = c->session.server;
    return s && (batch_opened(c->batch) || c->in.n > 0) && !server_permitted(s);
}

static void on_stream_ready(struct stream *st) /* TLS is up; the start-up packet follows */
{
    struct client *c = CONTAINER_OF(st, struct client, st);
    c->state = CLIENT_STARTUP;
}

static void on_readable(struct stream *st)
{
    struct client *c = CONTAINER_OF(st, struct client, st);
    if (c->state < CLIENT_READY)
        client_startup_on_bytes(c);
    else if (c->state == CLIENT_RELAY)
        relay_on_client(c);
    else
        client_on_readable(st);
}

static void on_drained(struct stream *st)
{
    struct client *c = CONTAINER_OF(st, struct client, st);
    if (c->session.server)
        stream_resume(&c->session.server->st);
    else if (c->relay)
        stream_resume(&c->relay->st);
    if (c->state == CLIENT_READY && !c->doubt)
        client_wake(c);
}

/* A grant only wakes, so a server connection that is given back at once does not recurse through the pool's queue. */
static void on_woken(struct loop_task *t)
{
    struct client *c = CONTAINER_OF(t, struct client, task);
    if (c->state >= CLIENT_READY) {
        client_process(c);
    } else if (c->state == CLIENT_VERIFYING) {
        if (c->session.server && !c->session.then)
            client_login_verify(c);
    } else if (c->session.lease.homing == HOMING && !c->session.lease.in) {
        if (c->session.server)
            home_found(c);
        c->session.lease.homing = HOMING_DONE;
        client_login_welcome(c);
    }
}

void client_wake(struct client *c)
{
    if (c->state != CLIENT_CLOSED)
        loop_schedule(&c->w->loop, &c->task);
}

static void on_hangup(struct stream *st)
{
    hangup_notice(CONTAINER_OF(st, struct client, st), "client closed the connection");
}

static void on_error(struct stream *st, const struct err *e)
{
    client_close(CONTAINER_OF(st, struct client, st), e->text);
}

static const struct stream_ops ops = {.on_ready = on_stream_ready,
                                      .on_readable = on_readable,
                                      .on_drained = on_drained,
                                      .on_hangup = on_hangup,
                                      .on_error = on_error,
                                      .reads_to_end = true};

/* -- slots -------------------------------------------------------------------------------------------------------- */

static bool slots_grow(struct worker *w)
{
    const uint32_t n = w->n_slots ? w->n_slots * 2 : SLOTS_MIN;
    struct client **slots =
        n <= WORKER_CLIENTS_MAX ? realloc(w->slots, n * sizeof(struct client *)) : NULL;
    if (!slots)
        return false;
    memset(slots + w->n_slots, 0, (n - w->n_slots) * sizeof(struct client *));
    w->slots = slots;
    w->n_slots = n;
    return true;
}

/* In turn, and half of them stay free: clients tell connections apart by the process id that they are told (cancel_pid), so that
 * of a connection that has ended is not given to the next ones. */
static bool slot_take(struct worker *w, struct client *c)
{
    const size_t used = w->clients.count;
    if (used >= w->n_slots / 2 && !slots_grow(w) && used >= w->n_slots)
        return false;
    while (w->slots[w->next_slot % w->n_slots])
        w->next_slot++;
    c->slot = w->next_slot++ % w->n_slots;
    w->slots[c->slot] = c;
    return true;
}

bool client_set_names(struct client *c, const char *user, const char *database,
                      const char *application_name)
{
    enum { NAME_ROOM = 64 };
    const char *const from[] = {c->peer, user, database, application_name};
    const char **const to[] = {&c->peer, &c->user, &c->database, &c->application_name};
    size_t n = 0;
    for (size_t i = 0; i < ARRAY_LEN(from); i++)
        n += strnlen(from[i], NAME_ROOM - 1) + 1;
    char *names = malloc(n), *at = names;
    if (!names)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(from); i++) {
        const size_t len = strnlen(from[i], NAME_ROOM - 1);
        memcpy(at, from[i], len);
        at[len] = 0;
        *to[i] = at;
        at += len + 1;
    }
    free(c->names);
    c->names = names;
    return true;
}

static void unmake(struct client *c)
{
    struct worker *w = c->w;
    if (w->slots && w->slots[c->slot] == c)
        w->slots[c->slot] = NULL;
    client_request_end(c);
    free(c->names);
    slab_put(&w->client_slab, c);
}

struct client *client_new(struct worker *w, int fd, const struct client_entry *entry)
{
    struct err e;
    char peer[64];
    struct client *c = slab_get(&w->client_slab);
    if (!c) {
        close(fd);
        return NULL;
    }
    c->w = w;
    c->task.run = on_woken;
    c->tls_ctx = entry->tls;
    c->rights = entry->local_admin ? RIGHTS_ADMIN : RIGHTS_NONE;
    c->needs_tls = entry->needs_tls;
    c->crowded = entry->crowded;
    c->route_mode = entry->route_mode;
    c->state = entry->forwarded ? CLIENT_FORWARDED : CLIENT_STARTUP;
    c->session.lease.ops = &client_lease_ops;
    c->key_len = STARTUP_KEY_MIN;
    session_init(&c->session, w, &client_session_ops);
    c->connected_at = worker_now();
    c->deadline = w->conf->tanist.client_login_timeout
                      ? c->connected_at + w->conf->tanist.client_login_timeout
                      : 0;
    stream_name(fd, false, peer, sizeof(peer));
    c->peer = peer;
    client_request_init(c);
    if (!client_set_names(c, "", "", "") || !client_request_take(c) || !slot_take(w, c) ||
        crypto_random(c->key, sizeof(c->key)) < 0) {
        close(fd);
        unmake(c);
        return NULL;
    }
    c->key_pid = cancel_pid(w->proxy->member, w->id, c->slot);
    if (stream_open(&c->st, &ops, &w->loop, fd, &e) < 0) {
        unmake(c);
        return NULL;
    }
    list_push_back(&w->clients, &c->all);
    return c;
}

/* -- waiting ------------------------------------------------------------------------------------------------------ */

void client_cancel_wait(struct client *c)
{
    if (c->doubt)
        return; /* a commit cannot be cancelled */
    client_wait_end(c);
    client_error(c, ERRRESP_QUERY_CANCELED, "canceling statement due to user request", NULL);
}

/* -- end ---------------------------------------------------------------------------------------------------------- */

static void bury(struct loop_free *f)
{
    struct client *c = CONTAINER_OF(f, struct client, grave);
    free(c->names);
    slab_put(&c->w->client_slab, c);
}

void client_close(struct client *c, const char *why)
{
    if (c->state == CLIENT_CLOSED)
        return;
    struct worker *w = c->w;
    if (w->conf->tanist.log_connections)
        LOG_AT(LOG_INFO, "client.closed",
               LOG_KV({"peer", c->peer}, {"user", c->user}, {"database", c->database}), "%s", why);
    client_wait_end(c);
    spread_give(c->w, &c->session.lease);
    if (gather_to(&w->gather, &c->st))
        gather_drop(&w->gather);
    track_writes_finish(c, 'I');
    home_client_gone(c);
    if (c->state == CLIENT_CONSOLE)
        w->proxy->console_ops->close(c);
    if (c->session.server)
        client_let_go(c);
    BUG_ON(c->session.server != NULL);
    relay_end_client(c);
    lease_forget_last(&c->session.lease);
    c->state = CLIENT_CLOSED;
    loop_unschedule(&w->loop, &c->task);
    stream_close(&c->st);
    tls_ctx_unref(c->tls_ctx);
    client_login_free(c);
    client_request_end(c);
    inbuf_free(&c->notes);
    session_free(&c->session);
    inbuf_free(&c->in);
    client_begin_forget(c);
    client_doubt_free(c);
    client_replay_free(c);
    if (c->rules)
        client_rules_free(c);
    client_async_end(c);
    if (c->group) {
        c->group->n_clients--;
        limits_client_goes(w->proxy->limits, c->database, c->user);
    }
    list_remove(&w->clients, &c->all);
    w->slots[c->slot] = NULL;
    atomic_fetch_sub_explicit(&w->n_clients, 1, memory_order_relaxed);
    proxy_count_client(w->proxy, c->crowded, -1);
    c->grave.free = bury;
    loop_defer_free(&w->loop, &c->grave);
}

/* -- link --------------------------------------------------------------------------------------------------------- */

void client_on_server(struct lease *l, struct server *s)
{
    struct client *c = client_of(l);
    BUG_ON(c->session.server != s);
    c->session.lease.asked_at = 0;
    if (UNLIKELY(c->doubt != NULL)) {
        client_doubt_on_server(c);
        return;
    }
    if (c->state == CLIENT_READY)
        batch_move(c->batch, BATCH_LINKED);
    client_wake(c);
}

void client_on_refused(struct lease *l, const struct err *e)
{
    struct client *c = client_of(l);
    if (c->doubt) {
        client_doubt_retry(c);
        return;
    }
    if (c->session.lease.homing == HOMING) { /* it can do without */
        c->session.lease.homing = HOMING_DONE;
        client_login_welcome(c);
        return;
    }
    if (e &&
        c->state == CLIENT_ARRIVING) { /* its first statement will say so, if it is still true */
        client_arrived(c);
        return;
    }
    if (!e) { /* the topology moved */
        if (c->replication)
            relay_begin(c);
        else if (c->state < CLIENT_READY)
            client_login_welcome(c);
        else
            client_wake(c);
        return;
    }
    const bool final = pool_error_is_final(e);
    if (c->state == CLIENT_VERIFYING && !final) { /* another node may take it */
        client_login_welcome(c);
        return;
    }
    if (c->state < CLIENT_READY) {
        char text[ERR_TEXT_MAX + 64];
        snprintf(text, sizeof(text), "cannot log in to the server: %s", e->text);
        client_fatal(c, (int)errresp_code_of(e->sqlstate, ERRRESP_CANNOT_CONNECT),
                     e->code == ERR_SERVER ? e->text : text, NULL);
        return;
    }
    if (!c->batch->retry) {
        /* A replica that takes no logins now: another node. One that has an older password yet: the primary. */
        c->batch->retry = final;
        client_wake(c);
        return;
    }
    const int code = (int)errresp_code_of(e->sqlstate, ERRRESP_CANNOT_CONNECT);
    if (code == ERRRESP_INVALID_PASSWORD) /* only who logs in anew brings the key that is needed */
        client_fatal(c, code, e->text, "The role's password was set anew. Connect again.");
    else
        client_error(c, code, e->text, NULL);
}

void client_on_left(struct session *ss, const struct err *refused)
{
    struct client *c = client_with(ss);
    (void)refused;
    const bool errored = c->batch->error != BATCH_FINE;
    session_settle_unnamed(&c->session);
    c->session.server->unnamed = c->session.server->unnamed_done;
    c->session.tx = c->session.server->tx; /* it may have ended one */
    c->inspected = 0;
    c->continues_pipeline &= c->batch->completed > 0;
    client_begin_left(c);
    client_batch_reset(c, false);
    if (c->session.tx != 'E')
        client_let_go(c);
    if (c->state == CLIENT_CLOSED)
        return;
    c->skip = errored ? SKIP_TO_SYNC : SKIP_NOTHING; /* the client has not sent its Sync yet */
    client_wake(c);
}

void client_retry(struct client *c)
{
    batch_move(c->batch, BATCH_RESTS); /* nothing of it is left on the server */
    client_begin_again(c);
    client_let_go(c);
    log_debug("client.retried", "a statement of %s runs again on the primary", c->peer);
    if (c->state != CLIENT_CLOSED)
        client_run_again(c, true);
}

void client_send_fakes(struct client *c, struct server *s)
{
    struct pl_entry e;
    while (pipeline_take_fake(&s->pl, &e)) {
        if (client_replay_runs(c)) {
            expect_over(s, &e);
            continue;
        }
        if (c->batch->held_n > 0)
            stream_send(&c->st, c->batch->held, c->batch->held_n);
        c->batch->held_n = 0;
        client_say_empty(c, MSG_B_CLOSE_COMPLETE);
        c->batch->delivered = true;
        expect_over(s, &e);
    }
}
