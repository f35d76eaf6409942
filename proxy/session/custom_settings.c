/* What a server may have of other sessions' settings beyond what its label tells.
 *
 * PostgreSQL lists a custom setting (my.var) nowhere, so one that code has set under a name of its own making is found by no
 * look; and code that was made past tanist runs unnoticed until the catalog is read again. So whoever takes a server over from
 * others lets it forget everything (RESET ALL), in the same packet as what follows. With server_reset_query_always = off that
 * is left out unless such code is known to have run there, or the session's own batch may ask for a setting.
 *
 * Custom settings that a server has heard of: nothing makes PostgreSQL forget such a name: where it was set once it is
 * '' from then on, while a fresh server says NULL, or 42704. So a server remembers the names that its label does not tell any
 * more, and a session that asks (TOUCH_CUSTOM) without having them itself gets a server that has not heard of them. */
#include <stdlib.h>
#include <string.h>

#include "proxy/core/session/batch.h"
#include "proxy/core/session/settings.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/decode.h"
#include "session.h"

static const uint64_t SEVERAL = UINT64_MAX; /* used_by: others than one session */

void session_composes(struct server *s)
{
    s->unsure = true;
    if (s->knew == KNEW_ALL)
        s->knew = s->pool->group->custom.len;
}

bool session_takes_over(struct session *ss)
{
    struct server *s = ss->server;
    if (s->used_by == ss->serial)
        return false;
    const bool others = s->used_by != 0,
               begins = ss->deferred || (ss->batch->bits & CLASS_TX_BEGIN);
    if (others &&
        (s->unsure || (ss->asks & TOUCH_SETTINGS) || ss->group->conf.server_reset_query_always ||
         (begins && ss->group->custom.len > 0)))
        return true;
    s->used_by = others ? SEVERAL : ss->serial;
    return false;
}

void session_forgets(struct server *s, const struct session *ss)
{
    s->used_by = ss ? ss->serial : 0;
    s->unsure = false;
}

/* No program tells '' from NULL in tanist.*, so these names are no reason to replace a connection. */
static bool is_noticeable(const char *name)
{
    return strchr(name, '.') && !settings_has_prefix(slice_of(name));
}

static void stray(struct server *s, const char *name)
{
    if (!is_noticeable(name))
        return;
    if (!s->strays)
        s->strays = calloc(1, sizeof(*s->strays));
    if (s->strays)
        look_name_add(s->strays, slice_of(name));
}

void session_leaves_settings(struct server *s, const struct params *then)
{
    uint32_t at = 0;
    const char *n, *v;
    while (params_next(params_said(s->params), &at, &n, &v))
        if (!params_get(then, n))
            stray(s, n);
}

void session_leaves_all(struct server *s, const struct session *ss)
{
    static const struct params none;
    uint16_t at = 0;
    const char *n;
    session_leaves_settings(s, &none);
    while (ss->names && look_name_next(ss->names, &at, &n))
        stray(s, n);
}

void session_learn_named(struct pool_group *g, const struct classification *k)
{
    for (unsigned i = 0; i < k->n_settings; i++)
        if (look_name_is_custom(k->settings[i]) && !settings_has_prefix(k->settings[i]))
            look_name_add(&g->custom, k->settings[i]);
}

void session_learn_values(struct pool_group *g, const uint8_t *rest, size_t len)
{
    struct msg_bind_rest r;
    struct slice value;
    if (decode_bind_rest(rest, len, &r) < 0)
        return;
    while (decode_value_next(&r.params, &value))
        if (value.n <= LEX_NAME_MAX && look_name_is_custom(value))
            look_name_add(&g->custom, value);
}

static NOINLINE bool knows_other_names(const struct session *ss, const struct server *s)
{
    const struct params *own = &ss->params->p;
    uint16_t at = 0;
    uint32_t kv = 0;
    const char *n, *v;
    if (s->knew < ss->group->custom.len && s->used_by != ss->serial)
        return true; /* a name that was learned later may have been set there */
    while (s->strays && look_name_next(s->strays, &at, &n))
        if (!params_get(own, n))
            return true;
    while (params_next(params_said(s->params), &kv, &n, &v))
        if (is_noticeable(n) && !params_get(own, n))
            return true;
    return false;
}

bool session_would_notice(const struct session *ss, const struct server *s)
{
    return UNLIKELY(ss->asks & TOUCH_CUSTOM) && knows_other_names(ss, s);
}
