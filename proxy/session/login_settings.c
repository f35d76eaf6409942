#include "login_settings.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/session/resets.h"
#include "proxy/metadata/catalog_ref.h"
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

static bool code_may_reset(const struct pool_group *g)
{
    return g->resets_in_do || !g->catalog || (g->catalog->cat.facts & CATALOG_FACT_RESETS) ||
           atomic_load_explicit(&g->catalog->outdated, memory_order_relaxed);
}

static bool batch_may_hide_reset(const struct session *ss)
{
    const struct batch *b = ss->batch;
    const bool runs_any_command =
        (b->footprint.facts & FOOTPRINT_OPAQUE_CODE) && (ss->defines & DEFINES_CODE);
    const bool runs_code = (ss->touches & TOUCH_ANY) == TOUCH_ANY && b->bits != CLASS_SESSION;
    return runs_any_command || (ss->asks & ASKS_UNSEEN) || (ss->refill && runs_code) ||
           ((ss->facts & FACT_RESETS_ROLE) && b->n_statements > 1 &&
            params_get(&ss->login_settings->p, "role"));
}

struct params_ref *login_settings_needed(const struct session *ss)
{
    const struct pool_group *g = ss->group;
    struct params_ref *own = ss->login_settings;
    /* A dedicated backend is lent to other sessions, and a refused login brings no connection. */
    if (LIKELY(!own) || g->conf.backend_pid == PID_SERVER || g->role.key == ROLE_KEY_REFUSED ||
        worker_now() < own->refused_until || !session_may_change_backend(ss))
        return NULL;
    return g->conf.pool_mode == POOL_SESSION || code_may_reset(g) || batch_may_hide_reset(ss)
               ? own
               : NULL;
}

bool login_settings_suit(const struct session *ss, const struct server *s)
{
    if (LIKELY(!s->login_settings))
        return !login_settings_needed(ss);
    /* A connection may come from another worker, which has its own references. */
    const struct params *has = &s->login_settings->p, *own = params_said(ss->login_settings);
    return params_equal(has, own) && memcmp(has->kv, own->kv, has->len) == 0;
}
