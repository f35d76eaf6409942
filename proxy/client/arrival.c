#include "arrival.h"

#include <string.h>

#include "proxy/core/session/carried.h"
#include "proxy/pool/limits.h"
#include "proxy/pool/last_writes.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/role_key.h"
#include "proxy/session/carry.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "client_events.h"
#include "proxy/client/login/login.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/setting_values.h"
#include "proxy/client/request/tanist_settings.h"

static bool take_names(struct client *c, const struct carried *k)
{
    const char *had = c->peer;
    c->peer = k->peer.p;
    if (client_set_names(c, k->user.p, k->database.p, k->application.p))
        return true;
    c->peer = had;
    return false;
}

/* The rest of a login. False: the configuration does not know its database any more. */
static bool join(struct client *c, const struct carried *k)
{
    static const int no_limits[LIMIT_NODE];
    const struct database_conf *db = client_login_database(c);
    struct pool_group *g = db ? pool_group_get(c->w, db, c->database, c->user, RELAY_NONE) : NULL;
    if (!g)
        return false;
    (void)!limits_client_comes(c->w->proxy->limits, c->database, c->user, no_limits);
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
    c->route_mode = k->route_mode;
    c->role = k->role;
    c->connected_at = k->connected_at;
    c->own = (struct own_settings){.level = (enum consistency)k->level,
                                   .route = k->route,
                                   .has_max_lag = k->has_max_lag,
                                   .max_lag = k->max_lag};
    c->session.lease.homing = HOMING_DONE;
    c->deadline = 0;
}

bool client_arrives(struct worker *w, int fd, const uint8_t *session, size_t n)
{
    struct carried k;
    struct reader r = reader_of(session, n);
    struct client *c = client_new(w, fd, &(struct client_entry){.exempt = true});
    if (!c)
        return false;
    carried_read(&r, &k);
    take_rest(c, &k);
    if (!take_names(c, &k) || !join(c, &k) || !session_take_up(&c->session, &k, &r)) {
        client_fatal(c, ERRRESP_ADMIN_SHUTDOWN,
                     "terminating connection because the new process cannot go on with it",
                     "Connect again.");
        return true;
    }
    if (c->session.floor.async_commit)
        client_async_begin(c);
    /* The old process has acknowledged its commits, until a moment ago. */
    last_writes_touch_all(c->group->last_writes, worker_now(), c->session.floor.async_commit);
    setting_values_arrive(c);
    c->own.has_prepared = client_settings_prepared(c);
    c->state = CLIENT_ARRIVING;
    client_login_welcome(c);
    return true;
}
