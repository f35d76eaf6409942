/* What a server may have of other sessions' settings beyond its tracked state.
 *
 * PostgreSQL lists a custom setting (my.var) nowhere, so one that code has set under a name of its own making is found by no
 * session-state query; and code that was made past tanist runs unnoticed until the catalog is read again. So a session that takes a server over from
 * others lets it forget everything (RESET ALL), in the same packet as what follows. That is left out if the earlier statements are proven to have run only
 * code that the catalog describes (backend_proof.h), no code that sets has run there, and the session's own batch asks for no
 * setting or the session overwrites them all (overwrite.h). A new catalog marks every used server as unsure (pool/group_catalog.c), which covers what ran before the change was noticed. */
#include "custom_settings.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/sql/catalog_watch.h"
#include "proxy/core/sql/set_parse.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/context/worker.h"
#include "backend_proof.h"
#include "login_settings.h"
#include "marks.h"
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
    marks_add_unlisted(session_at(s), s);
}

/* A replica that replays late runs code that the catalog, which describes the primary, no longer has. */
bool session_may_run_older_code(const struct server *s)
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

/* Must a server that others have used be reset before the session's batch, even with a proof? */
static bool needs_reset(const struct session *ss, const struct server *s)
{
    struct pool_group *g = ss->group;
    if (g->conf.server_reset_query_always || (ss->asks & TOUCH_SETTINGS) ||
        (session_begins_block(ss) && (g->custom.len > 0 || g->custom.unnamed)))
        return true;
    return s->unsure;
}

bool session_takes_over(struct session *ss)
{
    struct server *s = ss->server;
    const bool others = s->used_by != 0 && s->used_by != ss->serial;
    if (others && (needs_reset(ss, s) || !backend_proof_suffices(ss)))
        return true;
    s->used_by = others ? SEVERAL : ss->serial;
    s->unsure |= session_may_run_older_code(s);
    return false;
}

bool session_skips_reset(struct session *ss)
{
    struct server *s = ss->server;
    BUG_ON(!s || s->used_by == 0);
    if (ss->group->conf.server_reset_query_always || s->unsure || session_may_run_older_code(s) ||
        !backend_proof_suffices(ss))
        return false;
    /* A session that keeps coming back is better off with one reset, after which it needs nothing.
     * The row "set-reads" of tests/bench/throughput.pl needs this. */
    if (s->overwritten_by == ss->serial)
        return false;
    s->overwritten_by = ss->serial;
    s->used_by = SEVERAL;
    return true;
}

void session_forgets(struct server *s, struct session *ss)
{
    BUG_ON(ss->server != s);
    backend_proof_note_reset(ss);
    s->used_by = ss->serial;
    s->unsure = session_may_run_older_code(s);
}

/* The session user is reported by the server whenever it changes. The role is not, and RESET ALL leaves both alone. */
bool session_keeps_user(const struct server *s)
{
    return !s->unsure && reports_user(s) == s->login_user &&
           !params_get(params_said(s->params), "session_authorization");
}

const char *session_reset_sql(const struct server *s)
{
    return session_keeps_user(s) ? "RESET role;RESET ALL;"
                                 : "RESET role;RESET session_authorization;RESET ALL;";
}

bool session_can_share(const struct session *ss, const struct server *s)
{
    BUG_ON(s->pool->group != ss->group);
    return ss->batch->bits == CLASS_READ && !(ss->touches | ss->releases | ss->asks) &&
           !needs_reset(ss, s) && !session_may_run_older_code(s) && discards_allow_sharing(ss, s) &&
           login_settings_suit(ss, s) && marks_allow_sharing(ss);
}

void session_shares(struct server *s)
{
    s->used_by = SEVERAL;
    s->plans.made_by = CACHE_SEVERAL;
}

void session_leaves_locals(struct server *s, const struct session *ss)
{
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

bool session_would_notice(const struct session *ss, const struct server *s)
{
    /* No other connection has the number. */
    if (UNLIKELY(ss->asks & TOUCH_SEQUENCE) && !ss->touches && session_owns(ss, s))
        return discards_cannot_help(ss, s);
    return (UNLIKELY(s->temp_buffers != 0) && !temp_buffers_suit(ss, s)) ||
           discards_cannot_help(ss, s) || !login_settings_suit(ss, s);
}
