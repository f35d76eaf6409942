#include "home_server.h"

#include "proxy/pool/home.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/login_settings.h"
#include "proxy/context/worker.h"
#include "proxy/core/cancel_key.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/server_lease.h"

bool dedicated_seek(struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (LIKELY(c->group->conf.backend_pid != PID_SERVER) ||
        c->session.lease.homing != HOMING_NOT_YET)
        return true;
    c->session.lease.homing = HOMING_DONE;
    const bool may = t && t->writer >= 0 && !(c->group->forbidden >> t->writer & 1);
    struct pool *p = may ? pool_of(c->group, t->writer) : NULL;
    if (!p || home_all_taken(p) || worker_now() < p->retry_at || !login_settings_init(&c->session))
        return true;
    c->session.lease.homing = HOMING;
    if (!pool_checkout(p, &c->session.lease))
        return false;
    dedicated_found(c);
    return true;
}

void dedicated_found(struct client *c)
{
    struct server *s = c->session.server;
    /* Numbers from KEY_PID_VIRTUAL on are those of sessions. */
    if (!s->home_of && s->pid > 0 && s->pid < KEY_PID_VIRTUAL) {
        home_make(s, &c->session.lease);
        c->id.dedicated_limit = limit_ref(s->limit);
        atomic_fetch_add_explicit(&s->limit->homes, 1, memory_order_relaxed);
        c->id.key_pid = s->pid;
    }
    client_let_go(c);
    c->session.lease.homing = HOMING_DONE;
}
