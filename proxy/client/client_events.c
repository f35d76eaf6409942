/* The top of this folder: a client is made, and the events of its socket, its task, its pool and its session are handed to the
 * parts below. Of these events, only the socket and the task run the request loop. */
#include "client_events.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "proxy/core/cancel_key.h"
#include "proxy/core/poolpolicy.h"
#include "proxy/core/session/setup_retry.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/login_settings.h"
#include "proxy/session/marks.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/session/backend_proof.h"
#include "proxy/client/own/admit.h"
#include "proxy/client/recovery/await_setup.h"
#include "proxy/client/response/batch_end.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/recovery/commit_in_doubt.h"
#include "proxy/client/recovery/crashed_read.h"
#include "proxy/client/recovery/owed_answers.h"
#include "proxy/client/recovery/retry.h"
#include "proxy/client/own/hangup.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/login/login.h"
#include "proxy/client/own/notifications.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/login/replication_relay.h"
#include "proxy/client/request/requests.h"
#include "proxy/client/response/server_answers.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/recovery/server_lost.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/state/shared_queue.h"
#include "proxy/client/recovery/termination.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/route/rule_limits.h"
#include "proxy/client/route/transaction_node.h"

enum { SLOTS_MIN = 4096 };

/* -- its socket and its task ------------------------------------------------------------------------------------------- */

/* TLS is up, and the start-up packet follows. */
static void on_stream_ready(struct stream *st)
{
    struct client *c = CONTAINER_OF(st, struct client, st);
    client_move(c, CLIENT_STARTUP);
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
    listen_resume(&c->session);
    if (c->state == CLIENT_READY)
        client_wake(c);
}

static void on_hangup(struct stream *st)
{
    hangup_notice(CONTAINER_OF(st, struct client, st), "client closed the connection");
}

static void on_error(struct stream *st, const struct err *e)
{
    client_close(CONTAINER_OF(st, struct client, st), e->text);
}

static const struct stream_ops stream_ops = {.on_ready = on_stream_ready,
                                             .on_readable = on_readable,
                                             .on_drained = on_drained,
                                             .on_hangup = on_hangup,
                                             .on_error = on_error,
                                             .reads_to_end = true};

static void on_woken(struct loop_task *t)
{
    struct client *c = CONTAINER_OF(t, struct client, links.task);
    if (c->state >= CLIENT_READY) {
        client_process(c);
    } else if (c->session.lease.wait.reason == WAIT_FIRST_PROBE) {
        wait_end(&c->session.lease.wait);
        client_startup_resume(c);
    } else if (c->state == CLIENT_RULES) {
        client_rules_apply(c);
        /* Input that came during the wait causes no further read event. */
        if (c->state == CLIENT_AUTH && c->in.n > 0)
            client_startup_resume(c);
    } else {
        client_login_on_woken(c);
    }
}

/* -- its pool and its session ------------------------------------------------------------------------------------------ */

/* A grant only wakes, so a connection that is given back at once does not recurse through the pool's queue. */
static void granted(struct lease *l, struct server *s)
{
    struct client *c = client_of(l);
    BUG_ON(c->session.server != s);
    /* A request may have to give the connection back, so its clock runs until it is sent. */
    if (c->state != CLIENT_READY)
        wait_reset(&l->wait);
    if (UNLIKELY(c->phase == PHASE_DOUBT))
        client_doubt_on_server(c);
    else if (c->state == CLIENT_READY)
        phase_resume(c, PHASE_LINKED);
    else
        client_wake(c);
}

static void refused(struct lease *l, const struct err *e)
{
    struct client *c = client_of(l);
    if (c->state < CLIENT_READY) {
        client_login_refused(c, e);
        return;
    }
    if (c->phase == PHASE_DOUBT) {
        client_doubt_retry(c);
        return;
    }
    if (c->shared)
        shared_abandon(c);
    /* The topology has changed, so the batch is routed again. */
    if (!e) {
        client_wake(c);
        return;
    }
    const bool must_reconnect = e->code == ERR_AUTH && strcmp(e->sqlstate, "57P01") == 0;
    if (!c->batch->retry && !must_reconnect) {
        /* A replica that takes no logins now: another node. One that has an older password yet: the primary. */
        c->batch->retry = pool_error_is_final(e);
        client_wake(c);
        return;
    }
    const int code = (int)errresp_code_of(e->sqlstate, ERRRESP_CANNOT_CONNECT);
    const bool lacks_key = code == ERRRESP_INVALID_PASSWORD ||
                           (role_key_is_wiped(c->group) && strncmp(e->sqlstate, "28", 2) == 0);
    /* Only a new login brings the key. Programs retry 57P01, and give up on a wrong password. */
    if (must_reconnect || (lacks_key && !c->group->key_given))
        client_fatal(
            c, ERRRESP_ADMIN_SHUTDOWN,
            "terminating connection because the role's password has expired or was set anew",
            "Connect again.");
    else if (lacks_key)
        client_fatal(c, code, e->text, "Correct the role's password in tanist's configuration.");
    else
        client_error(c, code, e->text, NULL);
}

/* A connection suits if it has the session's currval() or its settings, or needs no reset for it. */
static int suits(const struct lease *l, const struct server *s)
{
    const struct client *c = client_of(l);
    /* A login that is offered another session's dedicated backend runs nothing there. */
    if (UNLIKELY(l->homing == HOMING) && s->home_of)
        return LEASE_BEST;
    const enum marks_fit fit = marks_fit(&c->session, s, txn_may_try(c));
    if (fit == MARKS_UNFIT || session_would_notice(&c->session, s) ||
        (UNLIKELY(c->session.setup_failures == SETUP_ATTEMPTS_MAX - 1) && s->links > 0))
        return LEASE_UNFIT;
    const bool clean = s->used_by == c->session.serial ||
                       (!s->unsure && !c->group->conf.server_reset_query_always &&
                        backend_proof_is_likely(&c->session, s));
    const int most = c->session.wrote ? 5 : 3;
    const int score =
        1 + 2 * session_owns(&c->session, s) + (s->params == c->session.params) + clean;
    if (UNLIKELY(fit == MARKS_SECOND_CHOICE) && !session_owns(&c->session, s))
        return score;
    return score >= most ? LEASE_BEST : LEASE_GLAD + score;
}

static struct params_ref *login_settings_of(const struct lease *l)
{
    return login_settings_needed(&client_of(l)->session);
}

static void writable(struct lease *l, struct server *s)
{
    (void)s;
    client_wake(client_of(l));
}

/* Returns true if the client has got the beginning of a message from this server connection, and not its end. */
static bool is_within_message(const struct client *c, const struct server *s)
{
    return s->forward_left > 0 && s->rest == REST_PASSES && c->batch->delivered &&
           c->batch->error < BATCH_MUTED && !client_replay_runs(c);
}

static void lost(struct lease *l, struct server *s, const struct err *e, bool aborted)
{
    struct client *c = client_of(l);
    if (s->parked) {
        client_on_parked_lost(c, e);
        return;
    }
    const bool cut_off = is_within_message(c, s);
    char why[ERR_TEXT_MAX];
    str_copy(why, sizeof(why), e->text);
    failed_runs_on_lost(c, s, e);
    owed_answers_note(c, s);
    if (c->shared)
        shared_abandon(c);
    session_give_up(&c->session, why);
    phase_rewind(c);
    /* The client would take an error for the rest of that message. */
    if (cut_off)
        client_close(c, why);
    else if (l->homing == HOMING) /* The login gets no dedicated backend. */
        client_wake(c);
    else if (!termination_awaits(c, aborted) && !crashed_read_awaits(c))
        client_on_server_lost(c, aborted, why);
}

static usec_t spares(const struct lease *l, usec_t now)
{
    const struct client *c = client_of(l);
    return client_lends(c, now) ? now - c->activity.ready_at : -1;
}

static void ended(struct lease *l, struct server *s, const char *why)
{
    (void)s;
    client_close(client_of(l), why);
}

static void matched(struct session *ss, const struct err *refusal)
{
    struct client *c = client_with(ss);
    if (await_setup_on_settings(c, refusal))
        phase_resume(c, PHASE_LINKED);
}

/* Returns what the client does with its linked or parked server connection. */
static struct poolpolicy_use use_of(const struct lease *l, const struct server *s)
{
    const struct client *c = client_of(l);
    const struct poolpolicy_use lending = {.kind = USE_LENDING, .since = c->tx.since};
    if (s->parked && txn_read_only(&c->txn))
        return lending;
    /* A transaction that may write gets no more than the reserve. */
    if (s->parked)
        return (struct poolpolicy_use){.kind = USE_IDLE, .since = c->tx.since};
    if (c->state != CLIENT_READY)
        return (struct poolpolicy_use){0};
    /* No query can confirm these pins, and a guess must not starve the other sessions. */
    if (c->session.pinned & (LOOK_SETTING | TOUCH_SEED | TOUCH_LOAD | TOUCH_FUNCTION))
        return (struct poolpolicy_use){.kind = USE_IDLE};
    if (txn_is_at(&c->txn, TXN_STARTING))
        return l->needs_no_place ? lending : (struct poolpolicy_use){0};
    if (c->session.lease.wait.reason == WAIT_OWN_REPLICA)
        return (struct poolpolicy_use){.kind = USE_RUNNING, .since = c->session.lease.wait.since};
    if (c->batch->started)
        return (struct poolpolicy_use){.kind = USE_RUNNING, .since = c->batch->started};
    if (c->phase != PHASE_IDLE)
        return (struct poolpolicy_use){0};
    if (txn_read_only(&c->txn) && txn_lending(c) == LENDS_FRESH)
        return lending;
    return (struct poolpolicy_use){.kind = c->tx.has_written ? USE_IDLE_WRITER : USE_IDLE,
                                   .since = c->activity.ready_at};
}

/* Takes in that the client's running request waits for a lock, or for a replay that its own
 * transaction blocks. It may release the connection. A lock on a replica is released only by replay, which may stand
 * still for long, so a read that waits for one runs again on the primary. */
static void on_blocked(struct lease *l)
{
    struct client *c = client_of(l);
    const struct batch *b = c->batch;
    BUG_ON(!c->session.server);
    if (c->session.lease.wait.reason == WAIT_OWN_REPLICA) {
        txn_set_request(c, REQUEST_BLOCKS_REPLAY);
        client_wake(c);
        return;
    }
    if (!c->on_replica || client_route_mode(c) == ROUTE_REPLICA || c->phase != PHASE_SENT)
        return;
    if (b->read && !b->retry && b->sent == BATCH_WHOLE && b->error == BATCH_FINE && !b->delivered &&
        !b->cancel_sent && client_request(c)->retained.n > 0)
        client_retry(c);
}

static const struct lease_ops lease_ops = {.suits = suits,
                                           .login_settings = login_settings_of,
                                           .linked = reply_on_linked,
                                           .granted = granted,
                                           .refused = refused,
                                           .admitted = client_rules_on_admitted,
                                           .readable = reply_on_bytes,
                                           .writable = writable,
                                           .lost = lost,
                                           .spares = spares,
                                           .give_back = client_lend,
                                           .use = use_of,
                                           .blocked = on_blocked,
                                           .reads_since = txn_reads_since,
                                           .yield = txn_yield_primary,
                                           .standins_part = replica_locks_part,
                                           .dedicated_ended = termination_of_backend,
                                           .ended = ended};

static const struct session_ops session_ops = {.matched = matched,
                                               .set_up = await_setup_on_done,
                                               .looked = client_on_state_read,
                                               .review_settings = setting_undo_review,
                                               .has_room = client_has_room,
                                               .notified = client_on_notified,
                                               .missed = client_on_missed,
                                               .deliver = client_on_deliver};

/* -- making one -------------------------------------------------------------------------------------------------------- */

static void bury(struct loop_free *f)
{
    struct client *c = CONTAINER_OF(f, struct client, links.deferred_free);
    client_login_free(c);
    free(c->id.names);
    slab_put(&c->w->clients.slab, c);
}

static bool slots_grow(struct worker *w)
{
    const uint32_t n = w->clients.n_slots ? w->clients.n_slots * 2 : SLOTS_MIN;
    if (n > WORKER_CLIENTS_MAX || !waits_reserve(&w->waits, n))
        return false;
    struct client **slots = realloc(w->clients.slots, n * sizeof(struct client *));
    if (!slots)
        return false;
    memset(slots + w->clients.n_slots, 0, (n - w->clients.n_slots) * sizeof(struct client *));
    w->clients.slots = slots;
    w->clients.n_slots = n;
    return true;
}

/* In turn, and half of them stay free: clients identify connections by the process id that they receive (cancel_pid), so that
 * of a connection that has ended is not given to the next ones. */
static bool slot_take(struct worker *w, struct client *c)
{
    const size_t used = w->clients.all.count;
    if (used >= w->clients.n_slots / 2 && !slots_grow(w) && used >= w->clients.n_slots)
        return false;
    while (w->clients.slots[w->clients.next_slot % w->clients.n_slots])
        w->clients.next_slot++;
    c->links.slot = w->clients.next_slot++ % w->clients.n_slots;
    w->clients.slots[c->links.slot] = c;
    return true;
}

static void unmake(struct client *c)
{
    struct worker *w = c->w;
    if (w->clients.slots && w->clients.slots[c->links.slot] == c)
        w->clients.slots[c->links.slot] = NULL;
    client_request_end(c);
    free(c->id.names);
    slab_put(&w->clients.slab, c);
}

struct client *client_new(struct worker *w, int fd, const struct client_entry *entry)
{
    struct err e;
    char peer[64];
    struct client *c = slab_get(&w->clients.slab);
    if (!c) {
        close(fd);
        return NULL;
    }
    c->w = w;
    c->links.task.run = on_woken;
    c->links.deferred_free.free = bury;
    c->entry = *entry;
    c->id.rights = entry->local_admin ? RIGHTS_ADMIN : RIGHTS_NONE;
    client_move(c, entry->forwarded ? CLIENT_FORWARDED : CLIENT_STARTUP);
    c->session.lease.ops = &lease_ops;
    c->id.key_len = STARTUP_KEY_MIN;
    session_init(&c->session, w, &session_ops);
    c->id.connected_at = worker_now();
    c->deadline = w->conf->tanist.client_login_timeout
                      ? c->id.connected_at + w->conf->tanist.client_login_timeout
                      : 0;
    stream_name(fd, false, peer, sizeof(peer));
    client_request_init(c);
    if (!client_set_names(c, peer, "", "", "") || !client_request_take(c) || !slot_take(w, c) ||
        crypto_random(c->id.key, sizeof(c->id.key)) < 0) {
        close(fd);
        unmake(c);
        return NULL;
    }
    c->id.key_pid = cancel_pid(w->proxy->member, w->id, c->links.slot ^ w->clients.pid_mask);
    if (stream_open(&c->st, &stream_ops, &w->loop, fd, &e) < 0) {
        unmake(c);
        return NULL;
    }
    list_push_back(&w->clients.all, &c->links.all);
    wait_init(&c->session.lease.wait, &w->waits);
    if (c->deadline)
        wait_check_at(&c->session.lease.wait, c->deadline);
    admit_connection(c, entry->exempt);
    return c;
}
