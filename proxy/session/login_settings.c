#include "login_settings.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/login_defaults.h"
#include "proxy/core/session/resets.h"
#include "proxy/pool/pool.h"
#include "session_private.h"

/* A longer value might not fit a start-up packet, and no driver sends one. */
enum { DATESTYLE_MAX = 256 };

static bool select_settings(struct session *ss, const struct params *selected)
{
    params_unref(ss->login_settings);
    ss->login_settings = selected->n > 0 ? pool_params(ss->group, selected) : NULL;
    return selected->n == 0 || ss->login_settings;
}

bool login_settings_init(struct session *ss)
{
    struct params selected;
    BUG_ON(!ss->base);
    resets_select_for_login(
        &ss->base->p, params_said(ss->defaults.outdated ? NULL : ss->defaults.record), &selected);
    return select_settings(ss, &selected);
}

/* A login completes a partial DateStyle with the server's own value, and ignores that of the role and
 * the database. No backend that has the latter can tell the former. */
bool login_settings_init_check(struct session *ss)
{
    static const char name[] = "datestyle";
    const char *value = params_get(&ss->params->p, name);
    const struct params_ref *record = ss->group->defaults.login.defaults;
    struct params selected;
    struct err e;
    params_init(&selected);
    if (ss->reported)
        return true;
    if (value && (!record || login_defaults_altered(&record->p, name)) &&
        strlen(value) <= DATESTYLE_MAX && params_set(&selected, name, value, &e) < 0)
        return false;
    return select_settings(ss, &selected);
}

struct params_ref *login_settings_needed(const struct session *ss)
{
    struct params_ref *own = ss->login_settings;
    /* A refused login brings no connection. */
    if (LIKELY(!own) || ss->group->role.key == ROLE_KEY_REFUSED ||
        worker_now() < own->refused_until)
        return NULL;
    return !ss->reported || session_may_change_backend(ss) ? own : NULL;
}

bool login_settings_suit(const struct session *ss, const struct server *s)
{
    if (LIKELY(!s->login_settings))
        return !login_settings_needed(ss);
    /* A connection may come from another worker, which has its own references. */
    const struct params *has = &s->login_settings->p, *own = params_said(ss->login_settings);
    return params_equal(has, own) && memcmp(has->kv, own->kv, has->len) == 0;
}
