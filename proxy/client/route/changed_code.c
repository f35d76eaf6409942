#include "changed_code.h"

#include <sys/param.h>

#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/context/worker.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/session/backend_proof.h"
#include "proxy/session/new_code.h"
#include "proxy/wire/errresp.h"

static bool may_leave_replica(const struct client *c)
{
    return c->on_replica && client_route_mode(c) != ROUTE_REPLICA;
}

/* On the primary, a function may write, and must then not run twice. On a replica, a read that needs
 * no position of its own is better off with a reset, because the primary may be far away. */
static bool prefers_position(const struct client *c)
{
    if (c->shared)
        return true;
    if (c->on_replica)
        return c->reads.proof == PROOF_DEFERRED;
    return c->session.code.reach == CODE_REACH_NONE && !*c->w->conf->routing.read_functions;
}

static bool await_position(struct client *c)
{
    c->reads.confirm_by =
        MAX(c->reads.confirm_by, c->session.code.tentative_at + BACKEND_PROOF_WAIT);
    return true;
}

bool changed_code_link(struct client *c, bool can_repeat)
{
    const bool may_wait = can_repeat && !c->batch->held_whole && prefers_position(c);
    return backend_proof_begin(&c->session, may_wait) && await_position(c);
}

bool changed_code_follow(struct client *c)
{
    return backend_proof_begin_sent(&c->session) && await_position(c);
}

enum confirmation changed_code_confirm(struct client *c, enum confirmation so_far)
{
    /* A lone Parse mostly needs no position. */
    if (so_far == CONFIRM_NO || c->reads.is_lone_parse)
        return so_far;
    /* The function may have begun to take a lock. Its next run is on the primary. */
    if (UNLIKELY(c->session.code.reach == CODE_REACH_CALLS) && c->batch->read &&
        may_leave_replica(c) && group_catalog_lacks_code(c->group))
        return CONFIRM_NO;
    const enum code_verdict v = backend_proof_judge(&c->session);
    return v == CODE_PROVEN ? so_far : v == CODE_PENDING ? CONFIRM_PENDING : CONFIRM_NO;
}

bool changed_code_ends(struct client *c)
{
    const struct session_code *code = &c->session.code;
    /* A replica would have to fail every such read. */
    if (!c->on_replica && !c->shared)
        new_code_note_reads(&c->session);
    return (code->reach != CODE_REACH_NONE || UNLIKELY(code->awaits_catalog)) &&
           new_code_plan(&c->session, may_leave_replica(c));
}

void changed_code_query_state(struct client *c)
{
    if (c->session.code.check != CODE_CHECK_NOTHING)
        new_code_ask(&c->session);
    else
        session_query_state(&c->session);
}

void changed_code_report(struct client *c)
{
    if (LIKELY(!c->session.code.has_failed) || c->batch->error != BATCH_FINE)
        return;
    batch_failed(c->batch);
    client_say_error(c, ERRRESP_SERIALIZATION_FAILURE,
                     "the statement ran on a replica, but its functions have just changed and may "
                     "need the primary",
                     "Run it again.");
}

void changed_code_tick(struct client *c)
{
    struct session *ss = &c->session;
    if (LIKELY(!ss->code.awaits_catalog) || c->phase != PHASE_IDLE || ss->tx != TX_IDLE ||
        !ss->server || !pipeline_empty(&ss->server->pl))
        return;
    new_code_settle(ss);
    if (ss->pin == PIN_NONE)
        client_release_server(c);
}
