#include "server_keepalive.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "proxy/net/tcp_keepalive.h"
#include "pool.h"
#include "server.h"

EMBED_SQL(server_keepalive_sql, SQL_FILE("keepalive"));

static const usec_t REFUSED_TIME = 600 * USEC_PER_SEC;
/* How often a request that is acknowledged, but not answered, is looked at again. */
static const usec_t RECHECK = 2 * USEC_PER_SEC;

static int32_t interval_of(const struct server *s)
{
    return keepalive_interval(s->w->conf->tanist.max_host_pause);
}

/* Returns a time by which the backend has given up. The default of 26 s allows for seven
 * retransmissions: the kernel sends the seventh after 25.4 s. */
static usec_t unacknowledged_max(const struct server *s)
{
    enum { MARGIN_S = 3 };
    return (KEEPALIVE_IDLE_S + KEEPALIVE_PROBES * interval_of(s) + MARGIN_S) * USEC_PER_SEC;
}

void server_keepalive_tune(const struct server *s)
{
    /* tanist sends one more keepalive probe than the backend, so that the backend gives up
     * first. */
    const struct keepalive none = {0}, own = {.values = {[KEEPALIVE_IDLE] = KEEPALIVE_IDLE_S,
                                                         [KEEPALIVE_INTERVAL] = interval_of(s),
                                                         [KEEPALIVE_COUNT] = KEEPALIVE_PROBES + 1}};
    tcp_keepalive_apply(s->st.fd, &none, &own);
}

/* Returns the keepalive settings for the backend, or none while the node's own settings are not
 * known. */
static struct keepalive wanted_settings(const struct server *s)
{
    const struct topo_node *n = worker_node(s->w, s->pool->group->cluster, s->pool->node);
    if (!n || !n->keepalive.given)
        return (struct keepalive){0};
    struct keepalive own = n->keepalive;
    keepalive_override(&own, &s->keepalive.of_role);
    return keepalive_for_backend(&own, s->w->conf->tanist.max_host_pause);
}

size_t server_keepalive_startup(struct server *s, struct server_keepalive_texts *texts,
                                struct startup_pair *pairs)
{
    struct server_keepalive *k = &s->keepalive;
    const uint32_t refused =
        worker_now() < s->pool->keepalive_refused_until ? s->pool->keepalive_refused : 0;
    size_t n = 0;
    if (!k->repeated)
        k->of_role = s->pool->group->defaults.keepalive;
    k->sent = wanted_settings(s);
    k->sent.given &= ~refused;
    for (enum keepalive_setting i = 0; i < KEEPALIVE_NR; i++) {
        if (!keepalive_gives(&k->sent, i))
            continue;
        snprintf(texts->values[i], sizeof(texts->values[i]), "%d", k->sent.values[i]);
        pairs[n++] = (struct startup_pair){keepalive_name(i), texts->values[i]};
    }
    return n;
}

/* A pooler in front of the node may refuse all keepalive settings. PostgreSQL on Windows refuses
 * only client_connection_check_interval. */
bool server_keepalive_refused(struct server *s, const struct err *e)
{
    struct pool *p = s->pool;
    uint32_t refused = 0;
    for (enum keepalive_setting i = 0; i < KEEPALIVE_NR; i++)
        if (keepalive_gives(&s->keepalive.sent, i) && strstr(e->text, keepalive_name(i)))
            refused |= i == KEEPALIVE_CHECK ? 1U << i : ~0U;
    if (e->code != ERR_SERVER || s->state != SERVER_LOGIN || !refused)
        return false;
    if (worker_now() >= p->keepalive_refused_until) {
        p->keepalive_refused = 0;
        LOG_AT(LOG_WARNING, "server.keepalive.refused", LOG_KV({"node", p->name}),
               "%s; logging in without it. Set it on the node, or locks may outlast the loss of "
               "tanist's host",
               e->text);
    }
    p->keepalive_refused |= refused;
    p->keepalive_refused_until = worker_now() + REFUSED_TIME;
    return true;
}

bool server_keepalive_outdated(const struct server *s)
{
    const struct keepalive wanted = wanted_settings(s), *sent = &s->keepalive.sent;
    for (enum keepalive_setting i = 0; i < KEEPALIVE_NR; i++)
        if (keepalive_gives(sent, i) && keepalive_gives(&wanted, i) &&
            sent->values[i] != wanted.values[i])
            return true;
    return false;
}

/* Keepalive cannot detect this case, because the kernel sends no probes while data is
 * unacknowledged. */
bool server_keepalive_vanished(struct server *s, usec_t now)
{
    struct server_keepalive *k = &s->keepalive;
    if (s->state != SERVER_LINKED || pipeline_empty(&s->pl)) {
        k->silent_since = 0;
        return false;
    }
    if (!k->silent_since || k->received != s->st.received) {
        k->silent_since = now;
        k->received = s->st.received;
    }
    if (now - k->silent_since < unacknowledged_max(s))
        return false;
    if (tcp_keepalive_unacknowledged(s->st.fd, unacknowledged_max(s)))
        return true;
    /* The server has acknowledged the request, so the statement is merely slow. Check again in a
     * few seconds. */
    k->silent_since += RECHECK;
    return false;
}
