#include "arrival.h"

#include <string.h>

#include "proxy/core/takeover/carried.h"
#include "proxy/pool/limits.h"
#include "proxy/pool/last_writes.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/role_key.h"
#include "proxy/session/carry.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "login.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/setting_values.h"
#include "proxy/client/own/role_changed.h"
#include "proxy/client/request/tanist_settings.h"

/* The rest of a login. False: the configuration does not know its database any more. */
static bool join(struct client *c, const struct carried *k)
{
    static const int no_limits[LIMIT_NODE];
    const struct database_conf *db = client_login_database(c);
    struct pool_group *g =
        db ? pool_group_get(c->w, db, c->id.database, c->id.user, RELAY_NONE) : NULL;
    if (!g)
        return false;
    (void)!limits_client_comes(c->w->proxy->limits, c->id.database, c->id.user, no_limits);
    c->group = g;
    (void)session_join(&c->session, g, NULL);
    g->n_clients++;
    role_key_import(g, k->secret);
    return true;
}

static void take_rest(struct client *c, const struct carried *k)
{
    memcpy(c->id.key, k->key, sizeof(c->id.key));
    c->id.key_len = k->key_len;
    c->id.key_pid = k->pid;
    c->id.minor = k->minor;
    c->entry.route_mode = k->route_mode;
    client_role_learn(c, k->role);
    c->id.connected_at = k->connected_at;
    c->session.lease.homing = HOMING_DONE;
    c->deadline = 0;
}

void client_arrives(struct client *c, const uint8_t *session, size_t n)
{
    struct carried k;
    struct reader r = reader_of(session, n);
    BUG_ON(c->state != CLIENT_STARTUP);
    carried_read(&r, &k);
    take_rest(c, &k);
    if (!client_set_names(c, k.peer.p, k.user.p, k.database.p, k.application.p) || !join(c, &k) ||
        !session_take_up(&c->session, &k, &r)) {
        client_fatal(c, ERRRESP_ADMIN_SHUTDOWN,
                     "terminating connection because the new process cannot go on with it",
                     "Connect again.");
        return;
    }
    if (c->session.floor.async_commit)
        client_async_begin(c);
    /* The carried state does not say on how many replicas the session has read. */
    c->session.floor.seen_on_several = true;
    /* The old process has acknowledged its commits, until a moment ago. */
    last_writes_touch_all(c->group->last_writes, worker_now(), c->session.floor.async_commit);
    setting_values_arrive(c, &k);
    client_settings_arrive(c);
    client_move(c, CLIENT_ARRIVING);
    client_login_welcome(c);
}
