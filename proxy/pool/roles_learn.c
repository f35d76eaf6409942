/* What a worker makes of an update of the roles. */
#include <string.h>

#include "replication/base/log.h"
#include "pool.h"
#include "proxy/metadata/roles.h"
#include "server.h"
#include "proxy/context/worker.h"

/* Servers of before are not used again, nor is what they reported for some start-up parameters. */
static void renew(struct pool_group *g)
{
    g->role.since = worker_now();
    /* A RESET can bring the former hash back. */
    g->role.expected_defaults = 0;
    LIST_FOR_EACH (n, &g->params)
        params_become(&LIST_ENTRY(n, struct params_ref, node)->told, NULL);
}

/* A reload may have changed what a server adds to a partial DateStyle. */
static void forget_date_orders(struct pool_group *g)
{
    LIST_FOR_EACH (n, &g->params) {
        struct params_ref *r = LIST_ENTRY(n, struct params_ref, node);
        const char *sent = params_get(&r->p, "datestyle");
        const char *told = params_get(params_said(r->told), "datestyle");
        if (sent && told && strcmp(sent, told) != 0)
            params_become(&r->told, NULL);
    }
}

void roles_forget_logins(struct pool_group *g)
{
    renew(g);
    role_key_doubt(g);
}

static bool learn(struct pool_group *g, const struct identity *is, usec_t moved_at)
{
    const bool first = !g->role.known;
    const unsigned change = first ? 0 : identity_compare(&g->role.now, is);
    g->role.now = *is;
    g->role.known = true;
    /* The last change of any role may have been one of this role. Another worker may hand over
     * older connections, and a replica may not have replayed the change yet. */
    if (first)
        g->role.since = g->role.altered_at = moved_at;
    if (change == 0)
        return first;
    if (change & (IDENTITY_ROLE | IDENTITY_DEFAULTS)) {
        renew(g);
        g->role.altered_at = g->role.since;
    }
    if (change & IDENTITY_ROLE)
        role_key_retry(g);
    forget_date_orders(g);
    role_key_doubt(g);
    LOG_AT(LOG_DEBUG, "roles.changed", LOG_KV({"user", g->user}, {"database", g->dbname}), "%s",
           (change & IDENTITY_ROLE)    ? "the name belongs to another role, or to none"
           : (change & IDENTITY_LOGIN) ? "the next login is proven by a node"
                                       : "sessions begin with other settings");
    return true;
}

/* Nothing is known of the group's role, so only the server's answer to a login counts. */
static void distrust(struct pool_group *g, usec_t distrusted_at)
{
    const bool replaces = g->role.since < distrusted_at;
    if (replaces)
        renew(g);
    /* A login that is being proven must get the time to finish. */
    if (replaces || g->role.key == ROLE_KEY_GOOD)
        role_key_doubt(g);
}

void roles_adopt(struct worker *w, const struct role_update *update)
{
    bool changed = false;
    GROUPS_FOR_EACH (g, w) {
        if (g->cluster != update->cluster || g->replication)
            continue;
        if (update->status.distrusted_at) {
            distrust(g, update->status.distrusted_at);
            g->role.asked |= !list_empty(&g->welcome_waiters);
        }
        const struct identity *is = update->n ? roles_find(update, g->dbname, g->user) : NULL;
        if (is)
            changed |= learn(g, is, update->status.moved_at);
    }
    if (changed)
        w->watch->roles_moved(w, update->cluster);
    GROUPS_FOR_EACH (g, w)
        if (g->cluster == update->cluster && g->role.asked) {
            g->role.asked = false;
            pool_want_welcome(g);
        }
}

void roles_expect(struct pool_group *g, uint32_t oid)
{
    const struct identity *now = &g->role.now;
    if (g->replication || (now->role == oid && (oid == 0 || now->state == IDENTITY_MAY)))
        return;
    /* Clients that keep coming must not put off those that wait for the same role. */
    if (oid != g->role.expected ||
        g->role.expected_at <= roles_status_of(g->w, g->cluster)->asked_at)
        g->role.expected_at = worker_now();
    g->role.expected = oid;
    /* The manager may get no answer, and then a login to the primary tells the role. */
    if (g->welcome)
        role_key_doubt(g);
}

bool roles_admit(struct server *s)
{
    struct pool_group *g = s->pool->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    /* The role may lack the right to the function that tells its OID. */
    if (s->role == 0)
        s->role = g->role.now.role;
    if (g->replication || s->role == g->role.now.role)
        return true;
    const bool is_first = !g->role.known && g->role.now.role == 0;
    const bool of_primary = t && t->writer == s->pool->node;
    if (!is_first && !(of_primary && roles_status_of(g->w, g->cluster)->blind))
        return false;
    g->role.now.role = s->role;
    g->role.now.state = IDENTITY_MAY;
    g->w->watch->roles_moved(g->w, g->cluster);
    return true;
}

void roles_list_pools(struct worker *w, struct table *t)
{
    GROUPS_FOR_EACH (g, w) {
        if (g->replication)
            continue;
        table_cell(t, g->dbname);
        table_cell(t, g->user);
        table_cell_i64(t, g->cluster);
    }
}
