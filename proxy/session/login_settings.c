#include "login_settings.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/resets.h"
#include "proxy/pool/pool.h"
#include "session_private.h"

bool login_settings_init(struct session *ss)
{
    struct params selected;
    BUG_ON(!ss->base);
    resets_select_for_login(&ss->base->p, &selected);
    params_unref(ss->login_settings);
    ss->login_settings = selected.n > 0 ? pool_params(ss->group, &selected) : NULL;
    return selected.n == 0 || ss->login_settings;
}

struct params_ref *login_settings_needed(const struct session *ss)
{
    struct params_ref *own = ss->login_settings;
    /* A refused login brings no connection. */
    if (LIKELY(!own) || ss->group->role.key == ROLE_KEY_REFUSED ||
        worker_now() < own->refused_until)
        return NULL;
    return session_may_change_backend(ss) ? own : NULL;
}

bool login_settings_suit(const struct session *ss, const struct server *s)
{
    if (LIKELY(!s->login_settings))
        return !login_settings_needed(ss);
    /* A connection may come from another worker, which has its own references. */
    const struct params *has = &s->login_settings->p, *own = params_said(ss->login_settings);
    return params_equal(has, own) && memcmp(has->kv, own->kv, has->len) == 0;
}
