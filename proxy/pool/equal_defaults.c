#include "equal_defaults.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/roles.h"
#include "pool.h"
#include "replica_faults.h"
#include "server.h"

/* Reads wait this long for the primary's answer, and avoid a replica that differs for this long. */
static const usec_t ANSWER_AWAITED = 250 * USEC_PER_MS, DIFFERENCE_HOLDS = 250 * USEC_PER_MS;

/* While the primary has no free connection, its outdated answer stays in use for this time. Then
 * reads wait for a new answer again. */
static const usec_t EXTENSION = 5 * USEC_PER_SEC;

/* The probes show every reload. proxy.defaults shows one by a client of this process sooner. */
static uint64_t version_of(const struct pool_group *g, int node)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    uint64_t version = g->custom_key;
    if (t && node < t->n_nodes)
        version += t->nodes[node].settings_version;
    if (t && node == t->writer)
        version += atomic_load_explicit(&g->w->proxy->defaults, memory_order_relaxed);
    return version << 1 | 1;
}

uint64_t equal_defaults_version(const struct pool *p)
{
    return version_of(p->group, p->node);
}

static bool has_current_defaults(const struct server *s)
{
    return s->own_defaults.version == equal_defaults_version(s->pool);
}

/* -- asking ------------------------------------------------------------------------------------ */

/* A session must find the connection that has its currval() idle. */
static bool is_due(const struct server *s)
{
    return !has_current_defaults(s) && !reservation_excludes(s, NULL) && s->in.n == 0 &&
           server_has_write_lease(s);
}

static void ask_idle(struct pool *p)
{
    LIST_FOR_EACH (n, &p->idle) {
        struct server *s = LIST_ENTRY(n, struct server, node);
        if (is_due(s))
            server_defaults_ask(s, equal_defaults_version(p));
    }
}

/* -- the primary's defaults -------------------------------------------------------------------- */

void equal_defaults_forget(struct primary_defaults *d)
{
    params_become(&d->values, NULL);
    params_become(&d->login_settings, NULL);
    *d = (struct primary_defaults){0};
}

static void replace_defaults(struct primary_defaults *to, struct primary_defaults from)
{
    if (to->values && params_equal(&to->values->p, params_said(from.values)))
        from.since = to->since;
    from.wanted = false;
    from.is_complete = params_get(params_said(from.values), ANSWER_ALL_SETTINGS) != NULL;
    (void)params_take(from.values);
    (void)params_take(from.login_settings);
    equal_defaults_forget(to);
    *to = from;
}

void equal_defaults_adopt(struct primary_defaults *to, const struct primary_defaults *from)
{
    if (from->asked_at > to->asked_at)
        replace_defaults(to, *from);
}

/* A pause closes the pool's connections, so that the database can be renamed meanwhile. */
static bool is_of_present_login(const struct pool_group *g)
{
    return g->on_primary.connected_at >= g->role.since && g->on_primary.learned_at >= g->resumed_at;
}

static bool is_current(const struct pool_group *g, int primary)
{
    return g->on_primary.version == version_of(g, primary) && is_of_present_login(g);
}

static uint64_t content_of(const struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    BUG_ON(!t || t->writer < 0);
    return g->custom_key + t->nodes[t->writer].defaults_hash +
           atomic_load_explicit(&g->w->proxy->defaults, memory_order_relaxed);
}

static uint64_t databases_of(const struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    BUG_ON(!t || t->writer < 0);
    return t->nodes[t->writer].databases_hash;
}

static bool seems_unchanged(const struct pool_group *g)
{
    const struct primary_defaults *d = &g->on_primary;
    return d->values && d->content == content_of(g) && d->databases_hash == databases_of(g) &&
           is_of_present_login(g);
}

static bool is_extended(const struct pool_group *g)
{
    return worker_now() < g->on_primary.extended_until && seems_unchanged(g);
}

/* A start-up packet hides some defaults, so a connection without one is the better source. */
static void learn_from(const struct server *s)
{
    struct pool_group *g = s->pool->group;
    const struct server_defaults *d = &s->own_defaults;
    const bool is_better = !s->login_settings &&
                           (g->on_primary.login_settings || d->asked_at > g->on_primary.asked_at);
    if ((is_better || !is_current(g, s->pool->node)) && d->values && has_current_defaults(s) &&
        server_usable(s))
        replace_defaults(&g->on_primary,
                         (struct primary_defaults){.values = d->values,
                                                   .login_settings = s->login_settings,
                                                   .version = d->version,
                                                   .content = content_of(g),
                                                   .node_hash = d->node_hash,
                                                   .databases_hash = databases_of(g),
                                                   .connected_at = s->connected_at,
                                                   .asked_at = d->asked_at,
                                                   .learned_at = worker_now(),
                                                   .since = worker_now()});
}

bool equal_defaults_on_release(struct server *s)
{
    const struct pool_group *g = s->pool->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (!t || t->n_nodes < 2)
        return false;
    if (UNLIKELY(is_due(s)) && s->links != s->own_defaults.asked_link) {
        server_defaults_ask(s, equal_defaults_version(s->pool));
        return true;
    }
    if (s->pool->node == t->writer)
        learn_from(s);
    return false;
}

static bool sets_all_of(const struct params *own, const struct params *names)
{
    uint32_t at = 0;
    for (const char *name, *value; params_next(names, &at, &name, &value);)
        if (!params_get(own, name))
            return false;
    return true;
}

/* Returns true if the primary's last answer does not hold for the request, and it may give another. */
static bool needs_answer(const struct pool_group *g, const struct defaults_user *user)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    const struct params_ref *hidden = g->on_primary.login_settings;
    if (!roles_primary_is_up(t) || LIKELY((is_current(g, t->writer) || is_extended(g)) &&
                                          (!hidden || sets_all_of(user->request.own, &hidden->p))))
        return false;
    const struct pool *p = g->pools[t->writer];
    /* Only an earlier answer can stand in for a primary that refuses logins, and only while that has
     * the same databases and defaults. */
    const bool refuses = g->on_primary.values && p && p->last_error.code &&
                         g->on_primary.node_hash == t->nodes[t->writer].defaults_hash &&
                         g->on_primary.databases_hash == databases_of(g) &&
                         limit_servers(p->limit) <= (int)p->login.count;
    return !refuses && !(g->forbidden >> t->writer & 1) &&
           !worker_bars(g->w, g->cluster, worker_now());
}

/* Returns true if an answer is under way. */
static bool ask_primary(struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    BUG_ON(!t || t->writer < 0);
    struct pool *p = g->pools[t->writer];
    bool under_way = false;
    g->on_primary.wanted = true;
    if (!p)
        return false;
    ask_idle(p);
    LIST_FOR_EACH (n, &p->idle)
        learn_from(LIST_ENTRY(n, struct server, node));
    LIST_FOR_EACH (n, &p->busy) {
        const struct server *s = LIST_ENTRY(n, struct server, node);
        learn_from(s);
        under_way |=
            s->own_defaults.incoming && worker_now() - s->own_defaults.asked_at < ANSWER_AWAITED;
    }
    return under_way;
}

void equal_defaults_tick(struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (!g->on_primary.values || !roles_primary_is_up(t) || is_current(g, t->writer))
        return;
    if (g->n_clients == 0 || (g->forbidden >> t->writer & 1))
        equal_defaults_forget(&g->on_primary);
    else if (g->stats.replica_reads > 0 && g->role.key != ROLE_KEY_REFUSED)
        (void)ask_primary(g);
}

bool equal_defaults_extend(const struct pool *p, usec_t waited)
{
    struct pool_group *g = p->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (waited < ANSWER_AWAITED || !t || p->node != t->writer || is_current(g, t->writer) ||
        !seems_unchanged(g))
        return false;
    const bool begins = !is_extended(g);
    g->on_primary.extended_until = worker_now() + EXTENSION;
    return begins;
}

/* -- the probes in place of an answer ----------------------------------------------------------- */

static int last_primary(const struct topology *t)
{
    if (t->writer != TOPO_NO_WRITER || t->n_terms == 0)
        return t->writer;
    return topology_find(t, t->terms[t->n_terms - 1].node);
}

static bool needs_probes(const struct pool_group *g, const struct defaults_user *user)
{
    if (LIKELY(g->on_primary.is_complete) || !(g->on_primary.values || user->is_strict))
        return false;
    const struct topology *t = worker_topo(g->w, g->cluster);
    BUG_ON(!t);
    const int primary = last_primary(t);
    return primary < 0 || !(g->forbidden >> primary & 1);
}

usec_t equal_defaults_replayed_at(const struct topology *t, int node)
{
    const struct topo_node *n = &t->nodes[node];
    return MAX(n->fresh_at, t->covers_acknowledged ? n->covers_at : 0);
}

/* Returns a moment since which the settings of the group's role and database have not changed. */
static usec_t unchanged_since(const struct pool_group *g)
{
    return MAX(MAX(g->made_at, g->resumed_at), g->role.since);
}

static bool has_equal_files(const struct topology *t, int node)
{
    const int primary = last_primary(t);
    return primary >= 0 && node < t->n_nodes &&
           t->nodes[node].defaults_hash == t->nodes[primary].defaults_hash;
}

/* Returns true if a new connection to the node would have the primary's defaults. */
static bool probes_admit(const struct pool_group *g, int node)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    BUG_ON(!t);
    return has_equal_files(t, node) && equal_defaults_replayed_at(t, node) > unchanged_since(g);
}

static bool is_too_old(const struct server *s)
{
    return s->own_defaults.replayed_at <= unchanged_since(s->pool->group);
}

static uint64_t unproven_nodes(struct pool_group *g)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    uint64_t nodes = 0;
    BUG_ON(!t);
    const bool reports = worker_now() >= g->on_primary.reported_at + DIFFERENCE_HOLDS;
    for (int i = 0; i < t->n_nodes; i++) {
        if (t->nodes[i].role != ROLE_REPLICA || probes_admit(g, i))
            continue;
        nodes |= UINT64_C(1) << i;
        if (reports && t->nodes[i].unreadable == READ_OK && !has_equal_files(t, i)) {
            replica_faults_unproven(g, t->nodes[i].name);
            g->on_primary.reported_at = worker_now();
        }
    }
    return nodes;
}

/* -- the rule ---------------------------------------------------------------------------------- */

/* Returns NULL if the primary has never answered. */
static const char *difference(const struct pool_group *g, const struct params_ref *values,
                              const struct defaults_user *user)
{
    if (LIKELY(values == g->on_primary.values) || !g->on_primary.values)
        return NULL;
    return answer_settings_difference(&g->on_primary.values->p, params_said(values), user->request);
}

/* A backend is not asked within a transaction. With the role's present defaults, a reload has done
 * the same to it as to every other. */
static bool backend_differs(const struct pool_group *g, const struct defaults_user *user)
{
    const struct server *s = user->backend;
    return s && (difference(g, s->own_defaults.values, user) ||
                 (s->connected_at < g->role.since && !has_current_defaults(s)));
}

enum defaults_verdict equal_defaults_judge(const struct server *s, const struct defaults_user *user)
{
    const struct pool_group *g = s->pool->group;
    if (UNLIKELY(!has_current_defaults(s) || needs_answer(g, user)))
        return DEFAULTS_OUTDATED;
    if (UNLIKELY(needs_probes(g, user)) && (!probes_admit(g, s->pool->node) || is_too_old(s)))
        return DEFAULTS_DIFFER;
    return backend_differs(g, user) || difference(g, s->own_defaults.values, user) ? DEFAULTS_DIFFER
                                                                                   : DEFAULTS_EQUAL;
}

bool equal_defaults_in_other_database(const struct server *s)
{
    const struct pool_group *g = s->pool->group;
    if (LIKELY(s->own_defaults.values == g->on_primary.values) || !is_of_present_login(g))
        return false;
    const char *own = params_get(params_said(s->own_defaults.values), ANSWER_DATABASE);
    const char *primarys = params_get(params_said(g->on_primary.values), ANSWER_DATABASE);
    return own && primarys && strcmp(own, primarys) != 0;
}

bool equal_defaults_may_have_diverged(const struct server *s)
{
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    if (!t || s->pool->node >= t->n_nodes)
        return false;
    const uint64_t hash = t->nodes[s->pool->node].defaults_hash;
    return hash != s->own_defaults.node_hash &&
           (t->writer == TOPO_NO_WRITER || hash != t->nodes[t->writer].defaults_hash);
}

void equal_defaults_refuse(struct server *s, const struct defaults_user *user)
{
    struct pool *p = s->pool;
    struct pool_group *g = p->group;
    const struct topology *t = worker_topo(g->w, g->cluster);
    const char *name = difference(g, s->own_defaults.values, user);
    BUG_ON(!t || p->node >= t->n_nodes || s->state != SERVER_LINKED);
    if (equal_defaults_judge(s, user) == DEFAULTS_OUTDATED) {
        s->own_defaults.asked_link = UINT64_MAX;
        ask_idle(p);
        return;
    }
    s->close_after |= needs_probes(g, user) && probes_admit(g, p->node) && is_too_old(s);
    if (!name || s->close_after)
        return;
    /* The replica may have replayed an ALTER ROLE since this login. */
    if (s->fresh_at < g->on_primary.since && t->nodes[p->node].fresh_at >= g->on_primary.since) {
        s->close_after = true;
        return;
    }
    params_become(&p->other_defaults.values, s->own_defaults.values);
    g->differs_until = p->other_defaults.until = worker_now() + DIFFERENCE_HOLDS;
    replica_faults_setting(p, name);
}

uint64_t equal_defaults_unfit_nodes(struct pool_group *g, const struct defaults_user *user)
{
    uint64_t nodes = 0;
    if (UNLIKELY(needs_answer(g, user))) {
        const bool under_way = ask_primary(g);
        if (needs_answer(g, user))
            return under_way ? 0 : UINT64_MAX;
    }
    if (UNLIKELY(backend_differs(g, user)))
        return UINT64_MAX;
    if (UNLIKELY(needs_probes(g, user)))
        nodes = unproven_nodes(g);
    if (LIKELY(g->differs_until == 0))
        return nodes;
    const usec_t now = worker_now();
    for (int i = 0; i < TOPO_NODES_MAX; i++) {
        const struct pool *p = g->pools[i];
        if (p && now < p->other_defaults.until && difference(g, p->other_defaults.values, user))
            nodes |= UINT64_C(1) << i;
    }
    if (now >= g->differs_until)
        g->differs_until = 0;
    return nodes;
}
