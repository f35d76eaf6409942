#include "commit_in_doubt.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/core/commit/doubt.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/transaction.h"
#include "owed_answers.h"

/* -- the end -------------------------------------------------------------------------------------------------------- */

static void log_end(const struct client *c, enum doubt_verdict v)
{
    const char *what = v == DOUBT_IS_COMMITTED ? "committed"
                       : v == DOUBT_IS_LOST    ? "not committed"
                                               : "unknown";
    LOG_AT(v == DOUBT_IS_UNKNOWN ? LOG_WARNING : LOG_INFO, "commit.resolved",
           LOG_KV({"client", c->id.peer}, {"user", c->id.user}, {"database", c->id.database},
                  {"outcome", what}),
           "a commit whose answer was lost: %s", what);
}

static void tell_end(struct client *c, const struct doubt *d, enum doubt_verdict v)
{
    struct group_stats *st = &c->group->stats;
    log_end(c, v);
    if (v == DOUBT_IS_COMMITTED) {
        st->resolved++;
        if (d->held_n)
            stream_send(&c->st, d->held, d->held_n);
        owed_answers_send(c, &d->owed, d->held_n ? NULL : "COMMIT");
    } else if (v == DOUBT_IS_LOST) {
        st->lost++;
        client_say_error(c, ERRRESP_SERIALIZATION_FAILURE,
                         "the transaction was lost with its server and certainly not committed",
                         "Run it again.");
    } else {
        client_say_in_doubt(c);
    }
}

/* Its server is there, and its batch as well: it ends as any other. */
static void end_on_server(struct client *c, const struct doubt *d, enum doubt_verdict v)
{
    tell_end(c, d, v);
    if (v != DOUBT_IS_COMMITTED)
        batch_failed(c->batch);
    c->batch->commit = BATCH_UNCERTAIN;
    if (session_must_query(&c->session, TX_IDLE))
        session_query_state(&c->session);
    else
        session_over(&c->session);
}

static void end_session(struct client *c, enum doubt_verdict v)
{
    log_end(c, v);
    if (v == DOUBT_IS_LOST) {
        c->group->stats.lost++;
        client_disconnect_lost(c);
    } else {
        client_disconnect_in_doubt(c);
    }
}

/* May close the client. */
static void end(struct client *c, enum doubt_verdict v)
{
    if (v != DOUBT_IS_COMMITTED && txn_disconnects(c)) {
        end_session(c, v);
        return;
    }
    const struct doubt d = *c->doubt;
    wait_end(&c->session.lease.wait);
    free(c->doubt);
    c->doubt = NULL;
    phase_move(c, c->session.server ? PHASE_SETTLING : PHASE_READ);
    wait_reset(&c->session.lease.wait);
    if (c->session.server) {
        end_on_server(c, &d, v);
        return;
    }
    tell_end(c, &d, v);
    if (v == DOUBT_IS_COMMITTED && c->own.undo)
        setting_undo_settle(c, TX_IDLE);
    txn_set_status(c, TX_IDLE, 0);
    if (d.whole)
        c->batch->sent = BATCH_WHOLE;
    client_answered(c, v != DOUBT_IS_COMMITTED);
}

/* -- the beginning -------------------------------------------------------------------------------------------------- */

static bool make(struct client *c)
{
    struct doubt *d = calloc(1, sizeof(*d));
    if (!d)
        return false;
    const struct batch *b = c->batch;
    d->fact = (struct doubt_case){
        .xid = b->xid, .learned = b->learned, .flushed = b->commit == BATCH_UNSYNCED, .node = -1};
    if (!b->xid) /* then all that is known is that its connection was there */
        d->fact.learned = b->started;
    d->deadline = worker_now() + c->w->conf->repl.failover.client_hold;
    d->whole = b->sent == BATCH_WHOLE;
    d->held_n = c->batch->held_n;
    memcpy(d->held, c->batch->held, c->batch->held_n);
    c->batch->held_n = 0;
    c->doubt = d;
    wait_check_at(&c->session.lease.wait, d->deadline);
    phase_move(c, PHASE_DOUBT);
    return true;
}

bool client_doubt_begin(struct client *c, bool wrote)
{
    const struct batch *b = c->batch;
    const struct doubt_owed *o = &client_request(c)->owed;
    const bool commit = b->bits == CLASS_TX_COMMIT && c->session.tx == TX_OPEN;
    const bool unsynced = b->commit == BATCH_UNSYNCED,
               nothing = !unsynced && (b->commit == BATCH_EMPTY || (commit && !wrote));
    const bool can_tell =
        owed_answers_of(o) <= (b->bits == CLASS_TX_COMMIT ? OWES_COMMAND : OWES_READY);
    if ((b->facts & BATCH_CHAINS) || !can_tell || (!b->xid && !unsynced && !nothing) || !make(c))
        return false;
    c->doubt->owed = *o;
    client_batch_reset(c, false);
    if (nothing)
        end(c, DOUBT_IS_COMMITTED);
    else
        client_doubt_step(c);
    return true;
}

/* -- asking --------------------------------------------------------------------------------------------------------- */

static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_row row;
    struct slice v = {0};
    if (decode_data_row(body, n, &row) == 0 && decode_value_next(&row.values, &v))
        client_of(s->lease)->doubt->fact.status = doubt_status_of(v);
}

static void on_unsynced(struct server *s)
{
    client_of(s->lease)->doubt->unsynced = true;
}

static void on_answered(struct server *s, const struct err *refused);

static const struct internal status_query = {
    .at_once = true, .answer = {.row = on_row, .unsynced = on_unsynced, .then = on_answered}};

static bool send_question(struct client *c)
{
    struct server *s = c->session.server;
    char sql[512];
    struct strbuf b;
    struct doubt *d = c->doubt;
    strbuf_init(&b, sql, sizeof(sql));
    if (!doubt_sql(d->on_server ? 0 : d->fact.xid, s->set_config == SET_CONFIG_PUBLIC, &b) ||
        !internal_send(s, &status_query, sql))
        return false;
    d->fact.status = DOUBT_NOT_ASKED;
    d->fact.node = s->pool->node;
    d->fact.asked_of = s->role_since;
    d->unsynced = false;
    return true;
}

void client_doubt_unsynced(struct client *c)
{
    log_debug("commit.unsynced", "a commit of %s was not waited for", c->id.peer);
    if (make(c)) {
        c->doubt->on_server = true;
        if (send_question(c))
            return;
        end(c, DOUBT_IS_UNKNOWN);
        return;
    }
    client_fatal(c, ERRRESP_RESOLUTION_UNKNOWN,
                 "the commit is not known to be on the replicas, and there is no memory to wait",
                 NULL);
}

void client_doubt_on_server(struct client *c)
{
    if (!send_question(c)) {
        c->session.server->close_after = true;
        client_release_server(c);
        end(c, DOUBT_IS_UNKNOWN);
    }
}

bool client_doubt_pauses(struct client *c, usec_t now)
{
    BUG_ON(!c->doubt);
    const struct doubt_case *f = &c->doubt->fact;
    return now - c->session.lease.wait.since < DOUBT_PAUSE &&
           (f->status == DOUBT_NOT_ASKED || f->status == DOUBT_IN_PROGRESS ||
            doubt_judge(f, worker_topo(c->w, c->group->cluster)) == DOUBT_WAIT);
}

void client_doubt_retry(struct client *c)
{
    struct doubt *d = c->doubt;
    d->fact.status = DOUBT_NOT_ASKED;
    d->on_server = false;
    if (worker_now() >= d->deadline)
        end(c, DOUBT_IS_UNKNOWN);
    else
        client_wait(c, WAIT_COMMIT, QUEUE_SAMPLE);
}

/* An id that the writer has not assigned yet is an error to pg_xact_status. */
static void take_refusal(struct doubt *d, const struct err *e)
{
    d->fact.status = strcmp(e->sqlstate, "22023") == 0 ? DOUBT_ABORTED : DOUBT_NOT_ASKED;
}

static void on_answered(struct server *s, const struct err *refused)
{
    struct client *c = client_of(s->lease);
    struct doubt *d = c->doubt;
    d->fact.answered_at = worker_now();
    if (refused)
        take_refusal(d, refused);
    if (d->unsynced)
        d->fact.status = DOUBT_NOT_ASKED; /* committed there, but not known to be anywhere else */
    const bool again = d->fact.status == DOUBT_NOT_ASKED;
    if (d->on_server) {
        if (!again)
            end(c, DOUBT_IS_COMMITTED);
        else if (worker_now() >= d->deadline || s->tx != TX_IDLE || !send_question(c))
            end(c, DOUBT_IS_UNKNOWN);
        return;
    }
    client_release_server(c);
    if (c->state == CLIENT_CLOSED)
        return;
    if (again)
        client_doubt_retry(c);
    else
        client_doubt_step(c);
}

/* -- steps ---------------------------------------------------------------------------------------------------------- */

static void ask(struct client *c, const struct topology *t)
{
    struct pool *p = pool_of(c->group, t->writer);
    /* The question ends with a commit, which may wait for replicas. */
    c->session.lease.may_pass = false;
    if (!p)
        end(c, DOUBT_IS_UNKNOWN);
    else if (pool_checkout(p, &c->session.lease))
        client_doubt_on_server(c);
}

void client_doubt_step(struct client *c)
{
    struct doubt *d = c->doubt;
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (wait_is_unlinked(&c->session.lease.wait) || c->session.server)
        return;
    if (worker_now() >= d->deadline) {
        end(c, DOUBT_IS_UNKNOWN);
        return;
    }
    const enum doubt_verdict v = doubt_judge(&d->fact, t);
    const bool barred = worker_bars(c->w, c->group->cluster, worker_now());
    if (v == DOUBT_ASK && !barred)
        ask(c, t);
    else if (barred || (v == DOUBT_WAIT && (!t || t->writer < 0)))
        client_wait(c, WAIT_NODE, QUEUE_HELD);
    else if (v == DOUBT_WAIT)
        client_wait(c, WAIT_COMMIT, QUEUE_SAMPLE);
    else
        end(c, v);
}

void client_doubt_expire(struct client *c, int error)
{
    BUG_ON(!c->doubt);
    struct server *s = c->session.server;
    const bool bound = s && c->doubt->on_server &&
                       (session_is_bound(&c->session) || c->group->conf.pool_mode == POOL_SESSION);
    if (s)
        s->close_after = true; /* it stands in a commit of its own */
    if (bound) {
        c->group->stats.in_doubt++;
        client_fatal(c, error, "the commit is not known to be on the replicas", NULL);
        return;
    }
    if (s)
        client_release_server(c);
    if (c->state != CLIENT_CLOSED)
        end(c, DOUBT_IS_UNKNOWN);
}
