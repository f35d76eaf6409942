#include "role_changed.h"

#include "proxy/pool/pool.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"

static bool end_session(struct client *c, bool needs_server)
{
    struct pool_group *g = c->group;
    char text[200];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    const int code =
        identity_ends(&g->role.now, c->admission.role,
                      (struct identity_names){.user = g->user, .database = g->dbname}, &b);
    if (code == 0)
        return false;
    const bool busy =
        c->session.tx != TX_IDLE || batch_opened(c->batch) || c->phase == PHASE_SHARED || c->doubt;
    if (busy && !(needs_server && c->admission.role != g->role.now.role)) {
        g->role.leaves = true; /* at the end of its transaction */
        return false;
    }
    client_fatal(c, code, text, code == ERRRESP_ADMIN_SHUTDOWN ? "Connect again." : NULL);
    return true;
}

void client_role_learn(struct client *c, uint32_t oid)
{
    if (c->admission.role == 0)
        c->admission.role = oid;
}

bool client_roles_end(struct client *c)
{
    const bool waits = !c->session.server && (c->phase == PHASE_QUEUED || c->phase == PHASE_SHARED);
    return end_session(c, waits || c->doubt);
}

bool client_role_replaced(struct client *c)
{
    const struct group_role *r = &c->group->role;
    return c->admission.role != 0 && (r->known || r->now.role != 0) &&
           c->admission.role != r->now.role && end_session(c, true);
}

/* Closing one client may close any other, so they are found by slot. */
void client_roles_moved(struct worker *w, int cluster)
{
    for (uint32_t i = 0; i < w->clients.n_slots; i++) {
        struct client *c = w->clients.slots[i];
        if (!c || c->state != CLIENT_READY || c->group->cluster != cluster)
            continue;
        client_role_learn(c, c->group->role.now.role);
        (void)client_roles_end(c);
    }
}
