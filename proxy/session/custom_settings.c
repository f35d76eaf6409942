/* What a server may have of other sessions' settings beyond its tracked state.
 *
 * PostgreSQL lists a custom setting (my.var) nowhere, so one that code has set under a name of its own making is found by no
 * session-state query; and code that was made past tanist runs unnoticed until the catalog is read again. So a session that takes a server over from
 * others lets it forget everything (RESET ALL), in the same packet as what follows. That is left out while the catalog is known to
 * describe the node's code (group_catalog_verified), no code that sets has run there, and the session's own batch asks for no
 * setting or the session overwrites them all (overwrite.h). A new catalog marks every used server as unsure (pool/group_catalog.c), which covers what ran before the change was noticed.
 *
 * Custom settings that a server has seen: nothing makes PostgreSQL forget such a name: where it was set once it is
 * '' from then on, while a fresh server says NULL, or 42704. So a server remembers the names that its tracked state does not list any
 * more, and a session that asks (TOUCH_CUSTOM) without having them itself gets a server that has not seen them. */
#include "custom_settings.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/sql/catalog_watch.h"
#include "proxy/core/sql/set_parse.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/context/worker.h"
#include "login_settings.h"
#include "session.h"
#include "temp_buffers.h"

static const uint64_t SEVERAL = UINT64_MAX; /* used_by: others than one session */

void session_composes(struct server *s)
{
    s->unsure = true;
    session_composes_locals(s);
}

void session_composes_locals(struct server *s)
{
    if (s->knew == KNEW_ALL)
        s->knew = s->pool->group->custom.len;
}

/* A replica that replays late runs code that the catalog, which describes the primary, no longer has. */
static bool may_run_older_code(const struct server *s)
{
    const struct pool_group *g = s->pool->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    const int node = s->pool->node;
    if (g->conf.server_reset_query_always || (t && node == t->writer))
        return false;
    return !t || node >= t->n_nodes || !g->catalog ||
           !catalog_watch_replayed(g->catalog->code_at, t->nodes[node].fresh_at,
                                   t->nodes[node].complete_at);
}

/* Must a server that others have used be reset before the session's batch? */
static bool needs_reset(const struct session *ss, const struct server *s)
{
    struct pool_group *g = ss->group;
    if (g->conf.server_reset_query_always || (ss->asks & TOUCH_SETTINGS) ||
        (session_begins_block(ss) && (g->custom.len > 0 || g->custom.unnamed)))
        return true;
    return s->unsure || !group_catalog_verified(g, s->used_by ? s->used_since : USEC_NEVER);
}

static void mark_used(struct server *s, uint64_t by)
{
    if (s->used_by == 0)
        s->used_since = worker_now();
    s->used_by = by;
}

bool session_takes_over(struct session *ss)
{
    struct server *s = ss->server;
    const bool others = s->used_by != 0 && s->used_by != ss->serial;
    if (others && needs_reset(ss, s))
        return true;
    mark_used(s, others ? SEVERAL : ss->serial);
    s->unsure |= may_run_older_code(s);
    return false;
}

bool session_skips_reset(struct session *ss)
{
    struct server *s = ss->server;
    BUG_ON(!s || s->used_by == 0);
    if (ss->group->conf.server_reset_query_always || s->unsure || may_run_older_code(s) ||
        !group_catalog_verified(ss->group, s->used_since))
        return false;
    /* A session that keeps coming back is better off with one reset, after which it needs nothing.
     * The row "set-reads" of tests/bench/throughput.pl needs this. */
    if (s->overwritten_by == ss->serial)
        return false;
    s->overwritten_by = ss->serial;
    mark_used(s, SEVERAL);
    return true;
}

void session_forgets(struct server *s, const struct session *ss)
{
    s->used_by = ss ? ss->serial : 0;
    s->used_since = worker_now();
    s->unsure = may_run_older_code(s);
}

const char *session_reset_sql(const struct server *s)
{
    /* The session user is reported by the server whenever it changes. The role is not, and RESET ALL leaves both alone. */
    const bool same_user = !s->unsure && reports_user(s) == s->login_user &&
                           !params_get(params_said(s->params), "session_authorization");
    return same_user ? "RESET role;RESET ALL;"
                     : "RESET role;RESET session_authorization;RESET ALL;";
}

bool session_can_share(const struct session *ss, const struct server *s)
{
    BUG_ON(s->pool->group != ss->group);
    return ss->batch->bits == CLASS_READ && !(ss->touches | ss->releases | ss->asks) &&
           !needs_reset(ss, s) && !may_run_older_code(s) && discards_allow_sharing(ss, s) &&
           login_settings_suit(ss, s);
}

void session_shares(struct server *s)
{
    mark_used(s, SEVERAL);
    s->plans.made_by = CACHE_SEVERAL;
}

static void stray(struct server *s, const char *name)
{
    if (!setting_is_custom(name))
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

static void leave_names(struct server *s, const struct session *ss)
{
    uint16_t at = 0;
    const char *n;
    while (ss->names && look_name_next(ss->names, &at, &n))
        stray(s, n);
}

void session_leaves_all(struct server *s, const struct session *ss)
{
    static const struct params none;
    session_leaves_settings(s, &none);
    leave_names(s, ss);
}

void session_leaves_locals(struct server *s, const struct session *ss)
{
    leave_names(s, ss);
    if (ss->facts & FACT_ALL_SETTINGS)
        session_composes(s);
    if (ss->unnamed_locals)
        session_composes_locals(s);
}

void session_learn_name(struct pool_group *g, struct slice name)
{
    g->custom.unnamed |= name.n == 0;
    if (g->custom.len < LOOK_NAMES_OPTIONAL && name.n <= SETTING_NAME_MAX &&
        look_name_is_custom(name) && !settings_has_prefix(name))
        look_name_add(&g->custom, name);
}

/* A lent read follows the local settings of its transaction, whose names the session has noted. */
static bool has_name(const struct session *ss, const char *name)
{
    uint16_t at = 0;
    const char *n;
    while (ss->loan && ss->names && look_name_next(ss->names, &at, &n))
        if (strcmp(n, name) == 0)
            return true;
    return params_get(&ss->params->p, name) != NULL;
}

static NOINLINE bool knows_other_names(const struct session *ss, const struct server *s)
{
    uint16_t at = 0;
    uint32_t kv = 0;
    const char *n, *v;
    if (s->knew < ss->group->custom.len && s->used_by != ss->serial)
        return true; /* a name that was learned later may have been set there */
    while (s->strays && look_name_next(s->strays, &at, &n))
        if (!has_name(ss, n))
            return true;
    while (params_next(params_said(s->params), &kv, &n, &v))
        if (setting_is_custom(n) && !has_name(ss, n))
            return true;
    return false;
}

bool session_would_notice(const struct session *ss, const struct server *s)
{
    /* No other connection has the number. */
    if (UNLIKELY(ss->asks & TOUCH_SEQUENCE) && !ss->touches && session_owns(ss, s))
        return (ss->asks & TOUCH_CUSTOM && knows_other_names(ss, s)) || discards_cannot_help(ss, s);
    return (UNLIKELY(ss->asks & TOUCH_CUSTOM) && knows_other_names(ss, s)) ||
           (UNLIKELY(s->temp_buffers != 0) && !temp_buffers_suit(ss, s)) ||
           discards_cannot_help(ss, s) || !login_settings_suit(ss, s);
}
