/* The functions of a client that need no other part of this folder. */
#include "client.h"

#include "replication/base/log.h"
#include "replication/base/sm.h"
#include "proxy/pool/server.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"

#define TO(name) SM_TO(CLIENT_##name)

/* Every state can also move to CLIENT_CLOSED. */
static const struct {
    const char *name;
    uint64_t edges;
} states[CLIENT_NR] = {
    [CLIENT_NONE] = {"none", TO(FORWARDED) | TO(STARTUP)},
    [CLIENT_FORWARDED] = {"forwarded", TO(STARTUP)},
    /* A cancel request goes straight to CLIENT_AUTH, where it awaits its end. */
    [CLIENT_STARTUP] = {"startup", TO(TLS) | TO(RULES) | TO(AUTH) | TO(ARRIVING)},
    [CLIENT_TLS] = {"tls", TO(STARTUP)},
    [CLIENT_RULES] = {"rules", TO(RULES) | TO(AUTH)},
    [CLIENT_AUTH] = {"auth", TO(RULES) | TO(WELCOME) | TO(CONSOLE)},
    [CLIENT_WELCOME] = {"welcome", TO(WELCOME) | TO(VERIFYING) | TO(READY) | TO(RELAY)},
    [CLIENT_ARRIVING] = {"arriving", TO(READY)},
    [CLIENT_VERIFYING] = {"verifying", TO(VERIFYING) | TO(WELCOME)},
    [CLIENT_READY] = {"ready", 0},
    [CLIENT_CONSOLE] = {"console", 0},
    [CLIENT_RELAY] = {"relay", 0},
    [CLIENT_CLOSED] = {"closed", 0},
};

void client_move(struct client *c, enum client_state to)
{
    if (c->state == CLIENT_CLOSED)
        return;
    if (to != CLIENT_CLOSED && !(states[c->state].edges & SM_TO(to)))
        log_error("client.inconsistent", "client %s is in state %s, but moves to state %s",
                  c->id.peer, states[c->state].name, states[to].name);
    c->state = to;
    if (to == CLIENT_READY)
        c->activity.ready_at = worker_now();
    else if (to == CLIENT_RELAY)
        c->activity.request_at = worker_now();
}

const char *client_state_name(const struct client *c)
{
    if (c->state < CLIENT_READY)
        return "login";
    if (c->phase == PHASE_SHARED)
        return "active";
    if (client_is_waiting(c))
        return "waiting";
    return c->session.server || c->state == CLIENT_CONSOLE || c->state == CLIENT_RELAY ? "active"
                                                                                       : "idle";
}

struct client *client_find(const struct worker *w, uint32_t slot, uint64_t serial)
{
    struct client *c = slot < w->clients.n_slots ? w->clients.slots[slot] : NULL;
    return c && c->session.serial == serial ? c : NULL;
}

bool client_waits_for_write_lease(const struct client *c)
{
    const struct server *s = c->session.server;
    return s && (batch_opened(c->batch) || c->in.n > 0) && !server_has_write_lease(s);
}

void client_wait(struct client *c, enum wait_reason reason, enum wait_queue queue)
{
    BUG_ON(!c->group);
    wait_begin(&c->session.lease.wait, reason, &c->w->waits.queues[c->group->cluster][queue]);
}

void client_wake(struct client *c)
{
    if (c->state != CLIENT_CLOSED)
        loop_schedule(&c->w->loop, &c->links.task);
}
