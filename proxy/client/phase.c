#include "phase.h"

#include "replication/base/log.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "client.h"

enum client_phase {
    PHASE_IDLE = 0,  /* it has asked for nothing, maybe within a transaction */
    PHASE_READ,      /* a part of a request is there */
    PHASE_WAITING,   /* for a server, a primary, a position, ... (client.lease) */
    PHASE_PREPARING, /* its server is being made to match the session */
    PHASE_SENT,      /* the server has the request, or a part of it */
    PHASE_SETTLING, /* all was answered but ReadyForQuery: the server tells first what the session has */
    PHASE_DOUBT, /* the server was lost within a commit, whose end is being found out */
    PHASE_LOST,  /* its transaction was lost with the server, and the client has not ended it yet */
    PHASE_NR
};

static enum client_phase phase_of(const struct client *c)
{
    if (c->doubt)
        return PHASE_DOUBT;
    if (c->session.lease.in)
        return PHASE_WAITING;
    if (c->tx_end != TX_KEPT)
        return PHASE_LOST;
    if (c->session.then)
        return c->session.asking == ASKING_STATE || c->session.asking == ASKING_LOCKS
                   ? PHASE_SETTLING
                   : PHASE_PREPARING;
    if (batch_opened(c->batch))
        return PHASE_SENT;
    return c->in.n > 0 || c->batch->started > 0 ? PHASE_READ : PHASE_IDLE;
}

enum has { HAS_NONE = 1, HAS_ONE, HAS_MAYBE };

static const struct {
    const char *name;
    enum has server;
} phases[PHASE_NR] = {
    [PHASE_IDLE] = {"idle", HAS_MAYBE},      [PHASE_READ] = {"read", HAS_MAYBE},
    [PHASE_WAITING] = {"waiting", HAS_NONE}, [PHASE_PREPARING] = {"preparing", HAS_ONE},
    [PHASE_SENT] = {"sent", HAS_ONE},        [PHASE_SETTLING] = {"settling", HAS_ONE},
    [PHASE_DOUBT] = {"doubt", HAS_MAYBE},    [PHASE_LOST] = {"lost", HAS_NONE},
};

const char *client_phase_name(const struct client *c)
{
    return c->state == CLIENT_READY ? phases[phase_of(c)].name : "";
}

/* What keeps a server for a client that asks for nothing. */
static bool keeps(const struct client *c)
{
    return (c->session.tx != 'I' && !c->session.deferred) || c->session.pin != PIN_NONE ||
           c->group->conf.pool_mode == POOL_SESSION || c->session.server->pool->group->moved;
}

/* The invariant that does not hold, or NULL. */
static const char *violation(const struct client *c, enum client_phase p)
{
    const struct server *s = c->session.server;
    if (p == PHASE_LOST && c->session.tx != 'E')
        return "its transaction has not failed";
    if (!s)
        return phases[p].server == HAS_ONE || c->session.then ? "it has no server connection"
                                                              : NULL;
    if (s->lease != &c->session.lease || s->state != SERVER_LINKED)
        return "its server connection is not linked to it";
    if (phases[p].server == HAS_NONE || (p == PHASE_IDLE && !keeps(c)))
        return "it holds a server connection";
    return NULL;
}

void client_check(struct client *c)
{
    if (c->state != CLIENT_READY || client_woken(c))
        return;
    const enum client_phase p = phase_of(c);
    const char *what = violation(c, p);
    if (LIKELY(!what) || c->inconsistent)
        return;
    c->inconsistent = true;
    log_error("client.inconsistent", "client %s is in phase %s, but %s", c->peer, phases[p].name,
              what);
}
