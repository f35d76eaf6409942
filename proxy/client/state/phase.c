#include "phase.h"

#include <stdio.h>

#include "replication/base/log.h"
#include "replication/base/sm.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "client.h"
#include "lent_states.h"

enum has { NEVER = 1, ALWAYS, MAYBE };

#define TO(name) SM_TO(PHASE_##name)

static const struct {
    const char *shown;
    /* A linked server connection, and a query of tanist's own whose answer is awaited (session_awaits). */
    enum has server, query;
    uint64_t edges;
} phases[PHASE_NR] = {
    [PHASE_IDLE] = {"idle", MAYBE, NEVER, TO(READ) | TO(QUEUED) | TO(LOST)},
    [PHASE_READ] = {"read", MAYBE, NEVER,
                    TO(IDLE) | TO(QUEUED) | TO(LINKED) | TO(PREPARING) | TO(SENT) | TO(DOUBT) |
                        TO(LOST)},
    [PHASE_QUEUED] = {"waiting", NEVER, NEVER, TO(READ) | TO(SHARED)},
    [PHASE_SHARED] = {"sent", NEVER, NEVER, TO(READ)},
    [PHASE_LINKED] = {"read", ALWAYS, NEVER, TO(READ)},
    [PHASE_PREPARING] = {"preparing", ALWAYS, ALWAYS, TO(READ) | TO(LINKED)},
    [PHASE_SENT] = {"sent", ALWAYS, NEVER, TO(READ) | TO(LEAVING) | TO(SETTLING) | TO(DOUBT)},
    [PHASE_LEAVING] = {"preparing", ALWAYS, ALWAYS, TO(READ)},
    [PHASE_SETTLING] = {"settling", ALWAYS, MAYBE, TO(READ)},
    [PHASE_DOUBT] = {"doubt", MAYBE, MAYBE, TO(READ) | TO(SETTLING)},
    [PHASE_LOST] = {"lost", NEVER, NEVER, TO(READ) | TO(QUEUED)},
};

static COLD void report(struct client *c, const char *what, const char *detail)
{
    if (!c->activity.inconsistent && c->state != CLIENT_CLOSED)
        log_error("client.inconsistent", "client %s is in phase %s, but %s%s", c->id.peer,
                  phases[c->phase].shown, what, detail);
    c->activity.inconsistent = true;
}

void phase_move(struct client *c, enum client_phase to)
{
    if (UNLIKELY(!(phases[c->phase].edges & SM_TO(to))))
        report(c, "moves to phase ", phases[to].shown);
    c->phase = to;
}

void phase_resume(struct client *c, enum client_phase to)
{
    phase_move(c, to);
    client_wake(c);
}

void phase_rewind(struct client *c)
{
    const enum client_phase to = c->tx.end != TX_KEPT     ? PHASE_LOST
                                 : c->phase == PHASE_IDLE ? PHASE_IDLE
                                                          : PHASE_READ;
    if (c->phase != to && !phase_queued(c->phase) && c->phase != PHASE_DOUBT)
        phase_move(c, to);
}

const char *client_phase_name(const struct client *c)
{
    return c->state == CLIENT_READY ? phases[c->phase].shown : "";
}

/* What keeps a server for a client that asks for nothing. */
static bool keeps(const struct client *c)
{
    return (c->session.tx != TX_IDLE && !c->session.deferred) || c->session.pin != PIN_NONE ||
           c->group->conf.pool_mode == POOL_SESSION || c->session.server->pool->group->moved;
}

/* Returns the invariant that does not hold, or NULL. */
static const char *violation(const struct client *c)
{
    const enum client_phase p = c->phase;
    const struct server *s = c->session.server;
    if ((p == PHASE_DOUBT) != (c->doubt != NULL))
        return c->doubt ? "a commit is in doubt" : "no commit is in doubt";
    if (p != PHASE_DOUBT && phase_queued(p) != wait_is_unlinked(&c->session.lease.wait))
        return !phase_queued(p) ? "it stands in a queue" : "it stands in no queue";
    if (phases[p].query == (session_awaits(&c->session) ? NEVER : ALWAYS))
        return session_awaits(&c->session) ? "it awaits an answer" : "it awaits no answer";
    if (p == PHASE_LOST && c->session.tx != TX_FAILED)
        return "its transaction has not failed";
    if (!s)
        return phases[p].server == ALWAYS || session_awaits(&c->session)
                   ? "it has no server connection"
                   : NULL;
    if (s->lease != &c->session.lease || s->state != SERVER_LINKED)
        return "its server connection is not linked to it";
    if (phases[p].server == NEVER || (p == PHASE_IDLE && !keeps(c)))
        return "it holds a server connection";
    return NULL;
}

static NOINLINE void check_lent_read(struct client *c)
{
    struct lent_violation v;
    char detail[128];
    if (LIKELY(!lent_states_violated(c, &v)))
        return;
    snprintf(detail, sizeof(detail), "\"%s\", and %s is %s", v.state, v.field,
             v.is_set ? "true" : "false");
    report(c, "its read is in state ", detail);
}

void client_check(struct client *c)
{
    if (c->state != CLIENT_READY || client_woken(c))
        return;
    const char *what = violation(c);
    if (UNLIKELY(what != NULL))
        report(c, what, "");
    if (c->session.tx != TX_IDLE || c->session.loan || c->session.parked)
        check_lent_read(c);
}
