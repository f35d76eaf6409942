#include "batch_end.h"

#include "proxy/pool/holds.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/pool/spread.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/route/changed_code.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/failed_runs.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/own/definitions.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/own/moves_on.h"
#include "proxy/client/own/notifications.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/role_changed.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/route/rule_limits.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/own/setting_values.h"
#include "proxy/client/request/shared_reads.h"
#include "proxy/client/state/statement_costs.h"
#include "proxy/client/transaction/transaction.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/own/weak_commits.h"
#include "proxy/client/transaction/loan_choice.h"

/* After DISCARD ALL a session-mode client gives its server back. */
static bool discards(const struct client *c, uint8_t status)
{
    return (c->batch->facts & FACT_DISCARDS_ALL) && c->batch->error == BATCH_FINE &&
           status == TX_IDLE;
}

static void settle_batch(struct client *c, uint8_t status)
{
    struct worker *w = c->w;
    struct server *s = c->session.server;
    const usec_t now = worker_now();
    client_route_answered(c, s);
    if (UNLIKELY(w->weak))
        client_weak_settle(c, status);
    struct group_stats *st = &c->group->stats;
    st->query_time += (uint64_t)(now - c->batch->started);
    time_count(&w->stats.statements, now - c->batch->started);
    if (status != TX_IDLE && !c->on_replica)
        loan_choice_explain(c);
    cost_end(c, now);
    if (UNLIKELY(c->batch->ruled))
        client_rules_done(c);
    if (UNLIKELY(c->tx.lock_request != NULL))
        replica_locks_settle(c, status == TX_IDLE);
    if (UNLIKELY(c->own.undo != NULL))
        setting_undo_settle(c, status);
    txn_note_batch(c, status);
    client_ready_since(c, now);
    if (!c->on_replica)
        publish_heard(w->proxy->publish, w->id, c->group->cluster, now);
    if (status == TX_IDLE) {
        txn_count(c, now - c->activity.request_at);
        client_route_settle(c, s, now);
        shared_reads_note(c, now);
        if (c->batch->read && !batch_only_sets(c->batch))
            spread_measure(w, c->group->cluster, s->pool->node, now - c->batch->started);
        if (discards(c, status))
            setting_values_discard(c);
        session_transaction_ends(&c->session, c->on_replica);
        if (UNLIKELY(c->session.defines))
            client_publish_ddl(c);
    } else if (c->session.loan) {
        client_route_settle(c, s, now);
        shared_reads_note(c, now);
        spread_measure(w, c->group->cluster, s->pool->node, now - c->batch->started);
    } else {
        /* An open transaction mostly waits for its client, and a limit on transactions would leave the node idle. */
        holds_end(s);
        if (c->on_replica || txn_lending(c) == LENDS_FRESH)
            client_route_settle(c, s, now);
    }
    txn_settle(c, status);
    txn_set_status(c, status, c->batch->started);
}

bool client_leaves_moved(struct client *c)
{
    const bool leaving = c->w->life.leaving;
    if (c->w->life.successor_fd >= 0 && !leaving)
        return false; /* client_moves_on */
    if (c->session.tx != TX_IDLE || batch_opened(c->batch) || c->phase == PHASE_SHARED ||
        c->doubt || (leaving && c->batch->started))
        return false;
    client_fatal(c, ERRRESP_ADMIN_SHUTDOWN,
                 leaving ? "terminating connection because tanist is shutting down"
                         : "terminating connection because the configuration of its database has "
                           "changed",
                 "Connect again.");
    return true;
}

void client_on_state_read(struct session *ss)
{
    struct client *c = client_with(ss);
    uint8_t out[REPORTS_ROOM];
    if (ss->floor.async_commit) /* a function may have set it */
        client_async_begin(c);
    if (UNLIKELY(ss->defines) && ss->server->tx == TX_IDLE)
        client_publish_ddl(c);
    const uint8_t status = ss->server->tx;
    const bool answers = !client_replay_runs(c);
    /* Our own query has failed the transaction. Without an error, its COMMIT would pass for a success. */
    if (UNLIKELY(status == TX_FAILED) && c->batch->error == BATCH_FINE && answers)
        client_say_error(c, ERRRESP_QUERY_CANCELED, "the transaction was cancelled",
                         "Run it again.");
    if (answers)
        changed_code_report(c);
    struct writer w = writer_of(out, sizeof(out));
    if (UNLIKELY(c->answers.notes.n > 0) && status == TX_IDLE)
        client_send_notes_after_batch(c);
    if (ss->reported != ss->server->reports)
        client_write_reports(c, &w);
    stream_send(&c->st, out, w.n);
    if (answers)
        client_say_ready(c, status);
    client_on_ready(c, status);
}

void client_on_ready(struct client *c, uint8_t status)
{
    struct server *s = c->session.server;
    session_batch_ends(&c->session, status);
    client_count_run(c, false);
    if (UNLIKELY(c->failed.any) && !client_replay_runs(c))
        failed_runs_on_answer(c);
    settle_batch(c, status);
    if (UNLIKELY(c->tx.replay != NULL) && !client_replay_on_ready(c, status))
        return;
    /* A reload may have made it session mode while the client read on a replica. */
    const bool keeps = c->group->conf.pool_mode == POOL_SESSION && !discards(c, status) &&
                       (!c->on_replica || client_route_mode(c) == ROUTE_REPLICA);
    client_batch_reset(c, false);
    if (status != TX_IDLE && c->group->conf.pool_mode == POOL_STATEMENT) {
        client_fatal(c, ERRRESP_FEATURE_NOT_SUPPORTED,
                     "transaction blocks are not allowed in statement pooling mode", NULL);
        return;
    }
    if (UNLIKELY(c->group->moved) && client_leaves_moved(c))
        return;
    if (UNLIKELY(c->group->role.leaves) && client_roles_end(c))
        return;
    if (c->shared)
        shared_reads_pass_on(c, c->activity.ready_at);
    else if (c->session.loan ||
             (status == TX_IDLE && c->session.pin == PIN_NONE && !keeps && pipeline_empty(&s->pl)))
        client_release_server_at(c, c->activity.ready_at);
    else if (UNLIKELY(c->session.pin == PIN_SEQUENCE) && pool_wants_back(s) &&
             client_lends(c, c->activity.ready_at))
        client_lend(&c->session.lease);
    session_set_loan(&c->session, LOAN_NONE);
    if (c->session.parked)
        client_route_unpark(c);
    if (UNLIKELY(c->answers.notes.n > 0 || c->answers.listen_loss))
        client_deliver_notes(c);
    if (c->state == CLIENT_CLOSED || (UNLIKELY(c->group->moved) && client_moves_on(c)))
        return;
    if (c->in.n > 0 || c->st.paused)
        client_wake(c);
    else
        client_request_rest(c);
}
