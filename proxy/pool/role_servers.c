#include "role_servers.h"

#include <string.h>

#include "proxy/metadata/failed_checks.h"
#include "lease.h"
#include "pool_private.h"
#include "proxy/metadata/roles.h"
#include "server.h"
#include "proxy/context/worker.h"

static const usec_t TEST_HOLDS = USEC_PER_SEC, REPORT_EVERY = USEC_PER_SEC;

/* Another worker can hand over a suitable connection within this time. */
static const usec_t HANDOVER_WAIT = USEC_PER_SEC;

/* A pool whose clients wait so long for a busy connection needs more. */
static const usec_t SHORTAGE_AFTER = 100 * USEC_PER_MS;

/* After RECONNECT, a worker without clients keeps connections so long for those of other workers. */
static const usec_t ELSEWHERE_MAX = 60 * USEC_PER_SEC;

/* The count covers all workers, and may be too high. */
static int count_clients(const struct pool_group *g)
{
    return limits_clients_of(g->w->proxy->limits, g->database, g->forced ? NULL : g->user);
}

static bool is_of_primary(const struct pool *p)
{
    const struct topology *t = worker_topo(p->group->w, p->group->cluster);
    return !p->group->replication && roles_primary_is_up(t) && t->writer == p->node;
}

bool role_servers_are_reserve(const struct pool *p)
{
    return role_key_is_password(p->group) && is_of_primary(p) &&
           limit_servers(p->limit) <= count_clients(p->group);
}

/* A test needs a free place, and neither an order of the console nor new defaults wait for it. */
static bool awaits_test(const struct server *s)
{
    struct pool *p = s->pool;
    const struct pool_group *g = p->group;
    if (!g->creds.accepted_at || g->replication || pool_close_needed(s) || !server_usable(s) ||
        pool_too_many(p) || limits_claimed(p->limit))
        return false;
    if (g->n_clients == 0)
        return role_servers_are_reserve(p);
    if (worker_now() - p->key_test.at < TEST_HOLDS)
        return false;
    p->key_test.due = true;
    return true;
}

bool role_spares(const struct server *s)
{
    struct pool_group *g = s->pool->group;
    if (g->paused || s->close_after || s->role != g->role.now.role ||
        s->connected_at < roles_status_of(g->w, g->cluster)->distrusted_at || !server_current(s))
        return false;
    if (LIKELY(g->role.key == ROLE_KEY_GOOD))
        return awaits_test(s);
    if (s->connected_at < g->role.proven_since || s->fresh_at < g->role.proven_altered_at)
        return false;
    if (g->n_clients == 0 && worker_now() - s->last_used > ELSEWHERE_MAX &&
        (pool_close_needed(s) || limits_claimed(s->limit) || count_clients(g) == 0))
        return false;
    g->role.due |= g->role.key == ROLE_KEY_DOUBTED && !role_key_is_wiped(g);
    return true;
}

void role_servers_tested(struct pool *p, usec_t now)
{
    p->key_test = (struct key_test){.at = now};
}

int role_servers_wanted(struct pool *p, usec_t now)
{
    const struct pool_group *g = p->group;
    if (LIKELY(!g->creds.accepted_at) || g->role.key != ROLE_KEY_GOOD || g->n_clients == 0 ||
        !g->welcome || !list_empty(&p->login) || now < p->retry_at)
        return 0;
    const size_t own = p->idle.count + p->busy.count;
    if (p->key_test.due && own > 0)
        return (int)g->conf.pool_size + 1;
    return role_key_is_password(g) && is_of_primary(p) && own < g->n_clients
               ? (int)g->conf.pool_size
               : 0;
}

/* -- While the key is refused ----------------------------------------------------------------- */

static void report_refusal(const struct pool *p)
{
    const struct pool_group *g = p->group;
    static const struct check_kind kind = {
        .name = "server_login",
        .effect = "sessions share these connections, which stay open until a client logs in with a "
                  "valid password",
        .report_holds = 3 * USEC_PER_SEC};
    struct failed_check check = {.kind = &kind, .cluster = g->cluster, .subject = g->id};
    str_copy(check.database, sizeof(check.database), g->database);
    err_set(&check.error, ERR_AUTH,
            "user \"%s\" has %d server connections to %s, and can open no more: %s", g->user,
            limit_servers(p->limit), p->name, p->last_error.text);
    note_send(&g->w->proxy->loop, failed_checks_on_report, &check, sizeof(check));
}

/* The client connects again then, which brings the pool a new key. */
static void refuse_unsuited(struct pool *p, usec_t now)
{
    struct list_node *first = list_first(&p->waiters);
    struct lease *l = first ? lease_at(first) : NULL;
    if (!l || now - l->wait.since < HANDOVER_WAIT || !list_empty(&p->busy) || list_empty(&p->idle))
        return;
    LIST_FOR_EACH (n, &p->idle)
        if (l->ops->suits(l, LIST_ENTRY(n, struct server, node)))
            return;
    const struct err e = p->group->welcome_at->last_error;
    wait_end(&l->wait);
    l->ops->refused(l, &e);
}

/* The same password with a new salt cannot be told from another password. If it is the same, the next login
 * brings the pool its key. So one waiting session is ended for each refused key, and the others stay. */
static void provoke_login(struct pool *p, usec_t now)
{
    const struct pool_group *g = p->group;
    struct list_node *first = list_first(&p->waiters);
    struct lease *l = first ? lease_at(first) : NULL;
    if (!l || now - l->wait.since < SHORTAGE_AFTER || list_empty(&p->busy) || g->key_given ||
        g->creds.kind != CRED_SCRAM || p->replaced_key_no == g->role.key_no ||
        strcmp(p->last_error.sqlstate, "28P01") != 0)
        return;
    const struct err e = {.code = ERR_AUTH, .sqlstate = "57P01"};
    p->replaced_key_no = g->role.key_no;
    wait_end(&l->wait);
    l->ops->refused(l, &e);
}

void role_servers_tick(struct pool *p, usec_t now)
{
    struct pool_group *g = p->group;
    if (LIKELY(g->role.key != ROLE_KEY_REFUSED) || g->n_clients == 0 || !g->welcome_at ||
        !g->welcome_at->last_error.code)
        return;
    if (p == g->welcome_at && now - g->role.reported_at >= REPORT_EVERY) {
        g->role.reported_at = now;
        report_refusal(p);
    }
    refuse_unsuited(p, now);
    if (p == g->welcome_at)
        provoke_login(p, now);
}
