#include "shared_reads.h"

#include "proxy/client/route/changed_code.h"
#include "proxy/client/route/choose_node.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/rules.h"
#include "proxy/context/worker.h"
#include "proxy/core/route/sharing.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/kept_defaults.h"
#include "proxy/session/backend_proof.h"
#include "proxy/session/custom_settings.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "replication/base/bug.h"
#include "send_message.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/state/shared_queue.h"
#include "proxy/client/state/statement_costs.h"
#include "proxy/client/transaction/check_choice.h"
#include "proxy/client/transaction/local_statements.h"
#include "proxy/client/transaction/table_checks.h"

/* A request searches this many queues for one that it can join, newest first. */
enum { SEARCH_MAX = 16 };

/* -- collecting ------------------------------------------------------------------------------------------------------ */

static bool is_lone_read(const struct client *c)
{
    const struct batch *b = c->batch;
    return b->read && b->bits == CLASS_READ && b->n_statements == 1 && b->calls == 1 &&
           !(b->facts & (BATCH_FLUSH | BATCH_FETCHES)) &&
           (c->session.tx == TX_IDLE ||
            (c->session.loan == LOAN_BARE && local_setup_of_read(c) == LOCAL_SETUP_NONE));
}

void shared_reads_note(struct client *c, usec_t now)
{
    const struct batch *b = c->batch;
    struct share_history *h = is_lone_read(c) ? statements_sharing(&c->w->costs, b->cost) : NULL;
    const usec_t due_since = c->shared ? c->shared->head_since : b->started;
    shared_may_rejoin(c);
    if (h)
        share_history_add(h, &(struct share_call){.took = now - b->started,
                                                  .own = now - due_since,
                                                  .shared = c->shared != NULL,
                                                  .answer_bytes = b->answer_bytes,
                                                  .failed = b->error != BATCH_FINE});
}

/* Returns false if the request needs more of a connection than equal settings, or counts against a
 * limit. The call of a user's function may need a query behind it (session/new_code.h). */
static bool needs_nothing(const struct client *c)
{
    const struct session *ss = &c->session;
    return !(ss->touches | ss->releases | ss->asks) && ss->subs.count == 0 && !ss->sql->naming &&
           !ss->lease.home && !ss->lease.place && !client_rules_matched(c) &&
           !c->requests.continues_pipeline && !c->tx.replay && ss->code.reach == CODE_REACH_NONE;
}

bool shared_reads_can_follow(const struct client *c, int node)
{
    return is_lone_read(c) && needs_nothing(c) && check_choice_allows_sharing(c, node);
}

static struct shared_queue *find_queue(const struct client *c, int node, uint32_t best_us)
{
    const struct list *open = &c->w->shared.open;
    int left = SEARCH_MAX;
    for (struct list_node *n = list_first(open); n && left-- > 0; n = list_next(open, n)) {
        struct shared_queue *q = LIST_ENTRY(n, struct shared_queue, node);
        if (q->group == c->group && q->node_index == node && q->params == c->session.params &&
            q->catalog == c->group->catalog && q->room > 0 &&
            q->budget_us + best_us <= SHARE_BUDGET_US)
            return q;
    }
    return NULL;
}

/* The loop's turn is over: the first client becomes the head, and asks for a connection. */
static void on_collected(struct loop_task *task)
{
    struct shared_queue *q = CONTAINER_OF(task, struct shared_queue, task);
    struct client *c = list_empty(&q->followers) ? NULL : shared_first_follower(q);
    struct pool *p = c ? pool_of(c->group, q->node_index) : NULL;
    if (!p) {
        shared_queue_free(q);
        return;
    }
    struct lease *l = &c->session.lease;
    wait_end(&c->session.lease.wait);
    shared_queue_lead(q, c);
    if (pool_checkout(p, l))
        l->ops->granted(l, c->session.server);
}

static struct shared_queue *open_queue(const struct client *c, int node)
{
    struct shared_queue *q = shared_queue_new(c->w, worker_now());
    if (!q)
        return NULL;
    q->group = c->group;
    q->params = c->session.params;
    q->catalog = c->group->catalog;
    q->node_index = node;
    q->task.run = on_collected;
    loop_schedule(&c->w->loop, &q->task);
    return q;
}

bool shared_reads_join(struct client *c, struct pool *p, size_t end)
{
    const struct pool_conf *conf = &c->group->conf;
    struct share_request request;
    BUG_ON(c->session.server || wait_is_unlinked(&c->session.lease.wait));

    /* A client that has the pool to itself has nobody to share with. */
    if (list_empty(&p->busy) || !conf->share_reads || conf->server_reset_query_always ||
        conf->pool_mode == POOL_SESSION)
        return false;
    if (c->activity.runs_alone || c->shared || end != c->input.view_n ||
        !shared_reads_can_follow(c, p->node))
        return false;
    const struct share_history *h = cost_short_calls(c);
    if (!h || !share_request_read(c->input.view, end, &request))
        return false;
    /* Without a proof, each change of session needs a reset. */
    if (!backend_proof_is_expected(p))
        return false;

    const uint32_t best_us = share_history_allows(h) ? h->best_us : 0;
    struct shared_queue *q = find_queue(c, p->node, best_us);
    if (!q && (q = open_queue(c, p->node)) == NULL)
        return false;
    q->budget_us += best_us;
    shared_queue_add(q, c);
    client_input_reserve(c);
    return true;
}

/* -- sending --------------------------------------------------------------------------------------------------------- */

/* Returns true if the head's request is complete, and nothing ahead of it can fail and change what the connection's settings are.
 * The statement of route/position_ahead.h changes none, and its failure releases the followers. */
static bool can_lead(const struct client *head)
{
    const struct server *s = head->session.server;
    return head->phase == PHASE_SENT && head->batch->sent == BATCH_WHOLE &&
           head->input.view_n == 0 && is_lone_read(head) && needs_nothing(head) &&
           s->setups == (head->reads.ahead_at != 0) && s->pl.turns == 1 && s->cancels == 0 &&
           s->pool->node == head->shared->node_index &&
           head->group->catalog == head->shared->catalog && session_can_share(&head->session, s);
}

/* Adds the follower's request to the gather, if the connection can run it as it is. */
static bool add_request(struct client *c, struct server *s)
{
    struct gather *g = &c->w->gather;
    struct share_request request;
    char name[PSTMT_NAME_MAX];
    if (c->session.params != s->params ||
        !kept_defaults_suit(&c->session, &s->own_defaults.login) ||
        !session_can_share(&c->session, s) || !share_request_read(c->in.p, c->in.n, &request) ||
        !client_route_enter(c, s) || !table_checks_plan_shared(c, s))
        return false;
    if (request.statement.n > 0) {
        if (!session_statement_ready(&c->session, s, request.statement, name))
            return false;
        struct writer w = gather_writer(g, PSTMT_NAME_MAX + 16);
        encode_bind_head(&w, "", name, request.rest_len);
        gather_wrote(g, &w);
    }
    table_checks_add_shared(c, s, request.rest_at);
    c->batch->used = c->in.n;
    return true;
}

void shared_reads_send(struct client *head)
{
    struct shared_queue *q = head->shared;
    struct server *s = head->session.server;
    BUG_ON(!q);
    if (q->state != SHARED_LINKING || lease_pool(&head->session.lease))
        return;
    if (!s || !can_lead(head)) {
        shared_abandon(head);
        return;
    }

    client_aim(head);
    for (size_t n = q->followers.count; n > 0; n--) {
        struct client *c = shared_first_follower(q);
        if (!add_request(c, s)) {
            shared_release(c);
            continue;
        }
        /* Its wait for a connection ends here. It goes to the end of the list, which keeps the order. */
        wait_end(&c->session.lease.wait);
        wait_begin(&c->session.lease.wait, WAIT_SHARED_READ, &q->followers);
        phase_move(c, PHASE_SHARED);
        q->owed++;
    }
    if (q->owed == 0) {
        shared_abandon(head);
        return;
    }
    session_shares(s);
    shared_queue_sent(q, s, head->batch->started);
    head->group->stats.shared_sends++;
    head->group->stats.shared_reads += q->owed;
    head->w->stats.nodes[head->group->cluster][s->pool->node].reads += q->owed;
}

/* -- answering ------------------------------------------------------------------------------------------------------- */

/* Takes the linked client through the sending of its request, which the server has already: the bytes are dropped, and the pipeline
 * and the session are left as for any request that was sent. */
static void account_request(struct client *c, usec_t sent_at)
{
    struct frame f = {0};
    const struct inbuf request = client_retain_input(c);
    client_batch_starts(c, sent_at, true);
    wait_reset(&c->session.lease.wait);
    input_inspect_anew(&c->input);
    c->batch->sent = BATCH_OPEN;
    fresh_reads_reached(c, c->shared->replayed);
    const bool tentative = changed_code_follow(c);
    c->batch->confirmation =
        tentative || c->reads.proof == PROOF_DEFERRED ? BATCH_UNCONFIRMED : BATCH_CONFIRMED;
    phase_move(c, PHASE_SENT);
    client_aim(c);
    input_view(&c->input, request.p, request.n);
    while (c->input.view_n > 0) {
        BUG_ON(frame_next(c->input.view, c->input.view_n, FRAME_FRONTEND, &f) != FRAME_OK);
        /* Only memory can be lacking, and the client is closed then. */
        if (client_send_message(c, &f).stop)
            break;
        input_advance(&c->input, f.total);
    }
    gather_drop(&c->w->gather);
    BUG_ON(c->state != CLIENT_CLOSED && c->input.view_n > 0);
    input_view(&c->input, NULL, 0);
    /* The position is on its way while the server runs the read. */
    if (tentative && c->state != CLIENT_CLOSED)
        (void)backend_proof_judge(&c->session);
}

void shared_reads_pass_on(struct client *head, usec_t now)
{
    struct shared_queue *q = head->shared;
    struct server *s = head->session.server;
    BUG_ON(!q || q->state < SHARED_SENT || !s);
    const bool complete = q->owed > 0 && q->followers.count == q->owed;
    struct client *next = complete ? shared_first_follower(q) : NULL;
    if (!next || next->in.n != next->batch->used || s->close_after || s->tx != TX_IDLE ||
        !pipeline_empty(&s->pl)) {
        client_release_server_at(head, now);
        return;
    }
    shared_queue_advance(head, next, now);
    wait_end(&next->session.lease.wait);
    session_pass_on(&head->session, &next->session.lease);
    stream_resume(&s->st);
    account_request(next, q->since);
}
