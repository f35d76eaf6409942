/* A batch begins: it is looked at, gets a node and a server, and there what it needs. */
#include "batch_begin.h"

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/setup.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "await_setup.h"
#include "choose_node.h"
#include "client.h"
#include "deferred_begin.h"
#include "inspect.h"
#include "kept_request.h"
#include "own_answers.h"
#include "route_wait.h"
#include "rules.h"
#include "server_lease.h"
#include "transaction_node.h"
#include "weak_commits.h"

void client_aim(struct client *c)
{
    if (gather_empty(&c->w->gather))
        gather_begin(&c->w->gather, &c->session.server->st);
    BUG_ON(c->w->gather.to != &c->session.server->st);
}

/* A transaction may name a lower isolation, but the query that applies a session's settings has the role's. */
static bool role_is_serializable(const struct client *c)
{
    const usec_t until = c->group->role.serializable_until;
    return UNLIKELY(until > 0) && worker_now() < until &&
           (!c->session.deferred || c->session.params->p.n > 0);
}

bool client_batch_reads(const struct client *c)
{
    const unsigned bits = c->batch->bits;
    if (UNLIKELY(c->session.params->serializable) || role_is_serializable(c))
        return false;
    if (c->session.deferred)
        return client_begin_reads(c);
    if (bits == CLASS_READ || bits == 0)
        return true;
    /* Hints say that it reads; if not, a replica refuses and it runs again on the primary. But what may bind the session shall
     * not bind it to a replica. */
    if (!(c->batch->facts & BATCH_DOUBTFUL) && c->batch->reason != REASON_NONE &&
        c->session.touches == 0 && (bits & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN)) == 0)
        return true;
    return (bits & CLASS_TX_BEGIN) && (bits & ~(unsigned)(CLASS_TX_BEGIN | CLASS_READ)) == 0 &&
           client_begin_reads(c);
}

static void hold(struct client *c, const struct route_out *r)
{
    c->wait.reason = (uint8_t)r->reason;
    c->group->stats.held++;
    client_wait_in(c, &c->w->held[c->group->cluster]);
}

/* PostgreSQL treats statements differently once a pipeline has executed one: it refuses VACUUM, and since version 18 a Query does
 * not commit before the Sync. An empty SELECT stands in for the reads that a replica has run. */
static bool reopen_pipeline(struct client *c)
{
    return LIKELY(!c->continues_pipeline) || setup_send(&c->session, "SELECT");
}

static bool link_ready(struct client *c, size_t end, bool flush)
{
    struct server *s = c->session.server;
    const usec_t now = worker_now();
    if ((UNLIKELY(c->batch->ruled) && !client_rules_admit_linked(c)) || !client_route_linked(c))
        return false;
    if (UNLIKELY(!c->on_replica && worker_bars(c->w, c->group->cluster, now))) {
        client_let_go(c); /* the permit ran out while it waited for the server */
        client_wake(c);
        return false;
    }
    if (LIKELY(c->session.subs.count == 0))
        s->noted_by = c->session.serial;
    else if (!session_claims(&c->session))
        return false;
    client_aim(c);
    c->session.asks |= end == 0 ? TOUCH_SETTINGS : 0U; /* not all of it is here */
    switch (session_send(&c->session, client_next(c))) {
    case SESSION_WAIT:
        c->batch->started = now;
        return false;
    case SESSION_FAILED:
        s->close_after = true;
        client_let_go(c);
        client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "cannot set the session's parameters", NULL);
        return false;
    case SESSION_SENT:
    default:
        break;
    }
    if (!client_begin_send(c) || !reopen_pipeline(c)) {
        s->close_after = true;
        client_let_go(c);
        client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "cannot begin the transaction", NULL);
        return false;
    }
    if (end > 0 && (!flush || s->setups > 0) && client_retain(c, end)) {
        c->batch->retained_for_setup = flush;
        if (c->session.unnamed_done && !c->batch->unnamed_before)
            c->batch->unnamed_before = pstmt_ref(c->session.unnamed_done);
    }
    c->session.batch_no++;
    c->request_at = c->batch->started = now;
    c->session.lease.asked_at = 0;
    struct node_stats *n = &c->w->stats.nodes[c->group->cluster][s->pool->node];
    if (c->batch->read)
        n->reads++;
    else
        n->writes++;
    return true;
}

void client_on_matched(struct session *ss, const struct err *refused)
{
    struct client *c = client_with(ss);
    if (!await_setup_on_settings(c, refused))
        return;
    batch_move(c->batch, BATCH_LINKED);
    client_wake(c);
}

bool client_batch_begin(struct client *c, size_t *answered)
{
    size_t end;
    bool flush;
    client_batch_reset(c, c->batch->retry);
    spread_give(c->w, &c->session.lease);
    if (client_scan(c, &end, &flush) != SCAN_ROUTE)
        return false;
    if (c->group->conf.pool_mode == POOL_STATEMENT &&
        (c->batch->bits & (CLASS_TX_BEGIN | CLASS_TX_SAVEPOINT))) {
        client_error(c, ERRRESP_FEATURE_NOT_SUPPORTED,
                     "transaction blocks are not allowed in statement pooling mode",
                     "pool_mode = transaction of this database and user would allow them.");
        return false;
    }
    if (client_begin_answers(c, end)) {
        *answered = end;
        return false;
    }
    if (UNLIKELY(c->w->weak) && client_weak_refuses(c))
        return false;
    if (UNLIKELY(c->batch->ruled) && !client_rules_admit(c))
        return false;
    c->batch->read = client_batch_reads(c);
    const struct route_out r = client_route(c);
    if (r.kind == ROUTE_WAIT) {
        client_route_wait(c, r.reason);
        return false;
    }
    client_route_note(c, &r);
    if (r.kind == ROUTE_REFUSE) {
        if (r.reason == RR_ZONE)
            client_error(c, ERRRESP_CANNOT_CONNECT_NOW,
                         "no node within allow_zones may serve this statement",
                         "The settings forbid all others, the primary included. SHOW NODES lists "
                         "zones and states.");
        else
            client_error(c, ERRRESP_CANNOT_CONNECT_NOW,
                         "no replica may serve this read now (when_no_replica = error)",
                         "SHOW LAG shows why each replica is not eligible.");
        return false;
    }
    if (r.kind == ROUTE_HOLD) {
        hold(c, &r);
        return false;
    }
    if (r.kind == ROUTE_QUEUE || !spread_take(c->w, c->group->cluster, r.node, &c->session.lease)) {
        c->wait.reason = RR_FULL;
        spread_wait(c->w, c->group->cluster, &c->session.lease,
                    r.kind == ROUTE_QUEUE ? r.wanted : UINT64_MAX);
        return false;
    }
    struct pool *p = pool_of(c->group, r.node);
    if (!p) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for a pool", NULL);
        return false;
    }
    c->wait.reason = (uint8_t)r.reason;
    if (!pool_checkout(p, &c->session.lease))
        return false;
    return link_ready(c, end, flush);
}

bool client_batch_resume(struct client *c)
{
    size_t end;
    bool flush;
    const bool read = c->batch->read;
    client_batch_reset(c, c->batch->retry);
    if (client_scan(c, &end, &flush) != SCAN_ROUTE)
        return false;
    c->batch->read = read;
    return link_ready(c, end, flush);
}
