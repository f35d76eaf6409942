#include "timeouts.h"

#include <sys/param.h>

#include "replication/base/log.h"
#include "proxy/core/poolpolicy.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/recovery/await_setup.h"
#include "proxy/client/request/cancel_request.h"
#include "proxy/client/state/client.h"
#include "proxy/client/transaction/session_timeouts.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/transaction/commit_xid.h"
#include "proxy/client/login/login.h"
#include "proxy/client/own/hangup.h"
#include "proxy/client/request/batch_begin.h"
#include "proxy/client/request/primary_begin.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/route/changed_code.h"
#include "proxy/client/route/rule_limits.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/recovery/termination.h"
#include "proxy/client/transaction/lent_reads.h"
#include "client_keepalive.h"
#include "virtual_address.h"

enum { SWEEP_MAX = 4096, CANCEL_GRACE_S = 5 };

static enum poolpolicy_over judge(const struct client *c, usec_t now)
{
    const struct pool_conf *f = &c->group->conf;
    const struct poolpolicy_timeouts t = {.query =
                                              c->rules ? client_rules_timeout(c) : f->query_timeout,
                                          .transaction = f->transaction_timeout,
                                          .idle_transaction = f->idle_transaction_timeout,
                                          .client_idle = f->client_idle_timeout,
                                          .cancel_grace = CANCEL_GRACE_S * USEC_PER_SEC};
    const bool running = c->session.server && (batch_opened(c->batch) || await_setup_waits(c));
    /* The grace of a cancel request does not run while a commit defers that request. */
    const usec_t deferred_at =
        running && c->batch->canceled_at ? c->session.server->commit_seen_at : 0;
    const struct poolpolicy_client v = {
        .waiting = c->session.lease.wait.reason != WAIT_NONE,
        .running = running,
        .commits = client_xid_commits(c),
        .in_transaction = c->session.tx != TX_IDLE,
        .query_since = c->batch->started,
        .transaction_since = c->tx.since ? c->tx.since
                             : running   ? c->batch->started
                                         : 0,
        .canceled_at = MAX(c->batch->canceled_at, deferred_at),
        .cancel_sent_at = running ? c->session.server->cancel_sent_at : 0,
        .ready_at = c->activity.ready_at,
    };
    return poolpolicy_client_over(&v, &t, now);
}

static void on_query_over(struct client *c, usec_t now)
{
    c->batch->canceled_at = now;
    c->group->stats.timeouts++;
    if (c->session.server->cancels == 0)
        cancel_batch(c);
}

/* What ends a session, and the setting that says so. */
static const struct {
    int code;
    const char *what, *setting;
} ends[POOLPOLICY_OVER_NR] = {
    [POOLPOLICY_OVER_TRANSACTION] = {ERRRESP_TRANSACTION_TIMEOUT,
                                     "terminating connection due to transaction timeout",
                                     "transaction_timeout"},
    [POOLPOLICY_OVER_IDLE_TRANSACTION] = {ERRRESP_IDLE_IN_TRANSACTION_TIMEOUT,
                                          "terminating connection due to idle-in-transaction "
                                          "timeout",
                                          "idle_transaction_timeout"},
    [POOLPOLICY_OVER_CANCEL] = {ERRRESP_QUERY_CANCELED,
                                "terminating connection: the query did not end after query_timeout",
                                "query_timeout"},
    [POOLPOLICY_OVER_IDLE] = {ERRRESP_IDLE_SESSION_TIMEOUT,
                              "terminating connection due to client_idle_timeout",
                              "client_idle_timeout"},
};

static void end_session(struct client *c, enum poolpolicy_over over, bool by_session)
{
    const bool idle = by_session && over == POOLPOLICY_OVER_IDLE_TRANSACTION;
    LOG_AT(LOG_INFO, "client.timeout",
           LOG_KV({"peer", c->id.peer}, {"user", c->id.user}, {"database", c->id.database},
                  {"setting", idle ? "idle_in_transaction_session_timeout" : ends[over].setting}),
           "%s", ends[over].what);
    c->group->stats.timeouts++;
    client_fatal(c, ends[over].code, ends[over].what, NULL);
}

/* A batch is inspected as a whole, so it waits for its Sync; but if nothing more comes, what there is of it goes: an error in it is
 * sent before the Sync, as PostgreSQL does. */
static void send_unfinished(struct client *c)
{
    const size_t n = c->phase == PHASE_READ && !c->session.server ? c->in.n : 0;
    const bool stands = n > 0 && n == c->links.stands_at;
    c->links.stands_at = (uint32_t)n;
    if (UNLIKELY(stands))
        client_wake(c);
}

static void enforce_limits(struct client *c, usec_t now)
{
    const enum poolpolicy_over own = session_timeouts_judge(c, now);
    const enum poolpolicy_over over = own != POOLPOLICY_OVER_NONE ? own : judge(c, now);
    switch (over) {
    case POOLPOLICY_OVER_QUERY:
        on_query_over(c, now);
        return;
    case POOLPOLICY_OVER_QUERY_AGAIN:
        if (c->session.server->cancels == 0)
            cancel_batch(c);
        return;
    case POOLPOLICY_OVER_CANCEL:
        c->session.server->close_after = true; /* it did not hear of the cancel, or does not care */
        end_session(c, over, over == own);
        return;
    case POOLPOLICY_OVER_TRANSACTION:
    case POOLPOLICY_OVER_IDLE_TRANSACTION:
    case POOLPOLICY_OVER_IDLE:
        end_session(c, over, over == own);
        return;
    case POOLPOLICY_OVER_NONE:
    case POOLPOLICY_OVER_WAIT:
    case POOLPOLICY_OVER_NOTIFY:
    case POOLPOLICY_OVER_NR:
        if (c->session
                .server) /* a commit that takes long: its transaction id is there, and may be needed */
            stream_expect_any(&c->session.server->st);
        lent_reads_show_activity(c, now);
        client_batch_tick(c, now);
        if (UNLIKELY(txn_is_at(&c->txn, TXN_STARTING)))
            primary_begin_tick(c, now);
        else
            send_unfinished(c);
        return;
    }
}

static void look(struct client *c, usec_t now)
{
    if (LIKELY(c->state != CLIENT_CLOSED))
        virtual_address_tick(c, now);
    if (LIKELY(c->state != CLIENT_CLOSED))
        client_keepalive_tick(c, now);
    /* A woken client is between two states. The next tick sees where it has got to. */
    if (UNLIKELY(client_woken(c)))
        return;
    if (UNLIKELY(c->hangup.at))
        hangup_tick(c, now);
    if (c->state == CLIENT_CLOSED || UNLIKELY(c->doubt != NULL) ||
        UNLIKELY(c->session.lease.wait.reason == WAIT_CRASH))
        return;
    /* A session whose dedicated backend was terminated may be busy elsewhere, and then does not wait. */
    if (UNLIKELY(c->termination.event.at)) {
        if (c->session.lease.wait.reason != WAIT_TERMINATION)
            termination_check(c);
        return;
    }
    if (UNLIKELY(c->state == CLIENT_AUTH) && failure_delay_holds(c)) {
        client_startup_resume(c);
        return;
    }
    if (c->state != CLIENT_READY)
        return;
    if (UNLIKELY(c->rules != NULL))
        client_rules_settle(c);
    /* A batch with DDL may have ended without a server. */
    if (UNLIKELY(c->tx.lock_request != NULL) && (c->phase == PHASE_IDLE || c->phase == PHASE_LOST))
        replica_locks_settle(c, c->session.tx == TX_IDLE || !c->session.server);
    changed_code_tick(c);
    enforce_limits(c, now);
}

/* By slot, not by the list: closing one client may close any other. Their number is a power of two. */
void client_timeouts_tick(struct worker *w, usec_t now)
{
    const uint32_t n = w->clients.n_slots < SWEEP_MAX ? w->clients.n_slots : SWEEP_MAX;
    const uint32_t from = w->clients.sweep + n <= w->clients.n_slots ? w->clients.sweep : 0;
    size_t left = w->clients.all.count;
    w->clients.sweep = from + n;
    for (uint32_t i = from; i < from + n && left > 0; i++) {
        if (UNLIKELY(w->clients.slots[i] != NULL)) {
            look(w->clients.slots[i], now);
            left--;
        }
    }
}
