#include "kept_defaults.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/login_defaults.h"
#include "proxy/pool/pool.h"
#include "login_settings.h"
#include "session.h"

void kept_defaults_begin(struct session *ss)
{
    BUG_ON(!ss->group);
    const struct login_record *plain = &ss->group->defaults.plain_login;
    /* After a change, a replica may have given the startup response. */
    if (ss->defaults.record || plain->connected_at < ss->group->role.prove_after)
        return;
    ss->defaults.record = params_take(plain->defaults);
    ss->defaults.suited_key = plain->key;
}

/* A value that the session has set stays. Returns false, with nothing changed, if there is no room. */
static bool extend_base(struct session *ss, const struct params *base)
{
    struct params all;
    struct err e;
    const char *name, *value;
    params_copy(&all, &ss->params->p);
    for (uint32_t at = 0; params_next(base, &at, &name, &value);)
        if (!params_get(&all, name) && params_set(&all, name, value, &e) < 0)
            return false;
    struct params_ref *extended = pool_params(ss->group, base);
    const bool done = extended && session_set_params(ss, &all);
    if (done)
        params_become(&ss->base, extended);
    params_unref(extended);
    ss->floor.async_commit |= ss->params->unflushed;
    return done;
}

enum kept_defaults kept_defaults_meet(struct session *ss, const struct login_record *other,
                                      const char **lost)
{
    struct session_defaults *d = &ss->defaults;
    struct params base;
    BUG_ON(ss->parked);
    if (!other->defaults)
        return KEPT_ALREADY;
    if (!d->record)
        d->record = params_take(other->defaults);
    if (login_defaults_key(&d->record->p) == other->key) {
        d->suited_key = other->key;
        return KEPT_ALREADY;
    }
    params_copy(&base, &ss->base->p);
    *lost = login_defaults_keep(&d->record->p, &other->defaults->p,
                                ss->w->conf->routing.settings_may_differ, &base);
    const bool grows = base.n > ss->base->p.n, changes = grows || !d->outdated;
    d->outdated = true;
    if ((grows && !extend_base(ss, &base)) || (changes && !login_settings_init(ss)))
        *lost = "one of too many settings";
    if (*lost)
        return KEPT_NOT;
    d->suited_key = other->key;
    return changes ? KEPT_NOW : KEPT_ALREADY;
}
