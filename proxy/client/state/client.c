/* The functions of a client that need no other part of this folder. */
#include "client.h"

#include <stdlib.h>
#include <string.h>

#include "proxy/pool/server.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"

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
    struct client *c = slot < w->n_slots ? w->slots[slot] : NULL;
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

bool client_set_names(struct client *c, const char *user, const char *database,
                      const char *application_name)
{
    enum { NAME_ROOM = 64 };
    const char *const from[] = {c->peer, user, database, application_name};
    const char **const to[] = {&c->peer, &c->user, &c->database, &c->id.application_name};
    size_t n = 0;
    for (size_t i = 0; i < ARRAY_LEN(from); i++)
        n += strnlen(from[i], NAME_ROOM - 1) + 1;
    char *names = malloc(n), *at = names;
    if (!names)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(from); i++) {
        const size_t len = strnlen(from[i], NAME_ROOM - 1);
        memcpy(at, from[i], len);
        at[len] = 0;
        *to[i] = at;
        at += len + 1;
    }
    free(c->id.names);
    c->id.names = names;
    return true;
}
