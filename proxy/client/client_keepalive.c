#include "client_keepalive.h"

#include "proxy/context/worker.h"
#include "proxy/net/tcp_keepalive.h"
#include "proxy/pool/pool.h"
#include "proxy/session/keepalive_sets.h"
#include "proxy/client/state/client.h"

/* A fraction must not become 0, which would turn the setting off. */
static int32_t round_up(usec_t time, usec_t unit)
{
    return (int32_t)((time + unit - 1) / unit);
}

static struct keepalive configured(const struct tanist_conf *conf)
{
    struct keepalive k = {0};
    keepalive_give(&k, KEEPALIVE_IDLE, round_up(conf->tcp_keepalives_idle, USEC_PER_SEC));
    keepalive_give(&k, KEEPALIVE_INTERVAL, round_up(conf->tcp_keepalives_interval, USEC_PER_SEC));
    keepalive_give(&k, KEEPALIVE_COUNT, (int32_t)conf->tcp_keepalives_count);
    keepalive_give(&k, KEEPALIVE_USER_TIMEOUT, round_up(conf->tcp_user_timeout, USEC_PER_MS));
    return k;
}

/* Returns the primary's keepalive settings or, without a primary, those of any probed node. */
static struct keepalive of_cluster(const struct topology *t)
{
    if (t && t->writer >= 0)
        return t->nodes[t->writer].keepalive;
    for (int i = 0; t && i < t->n_nodes; i++)
        if (t->nodes[i].keepalive.given)
            return t->nodes[i].keepalive;
    return (struct keepalive){0};
}

static struct keepalive for_proxy(const struct tanist_conf *conf)
{
    struct keepalive k = {0};
    keepalive_give(&k, KEEPALIVE_IDLE, KEEPALIVE_IDLE_S);
    keepalive_give(&k, KEEPALIVE_INTERVAL, keepalive_interval(conf->max_host_pause));
    keepalive_give(&k, KEEPALIVE_COUNT, KEEPALIVE_PROBES);
    return k;
}

/* During a partition two members have the virtual address, and the one that keeps it may have lost its
 * clients meanwhile. Their hosts reset the next probe. The count is the kernel's highest, so that a
 * silent client stays for ten minutes. */
static void probe_for_reset(struct keepalive *want)
{
    enum { PROBES_MAX = 127 };
    if (want->values[KEEPALIVE_IDLE] || want->values[KEEPALIVE_INTERVAL] ||
        want->values[KEEPALIVE_COUNT])
        return;
    keepalive_give(want, KEEPALIVE_IDLE, KEEPALIVE_IDLE_S);
    keepalive_give(want, KEEPALIVE_INTERVAL, KEEPALIVE_IDLE_S);
    keepalive_give(want, KEEPALIVE_COUNT, PROBES_MAX);
}

/* The kernel sends no probes while an answer is unacknowledged, and retransmits for a quarter of an
 * hour. A client that merely does not read is acknowledged by its proxy. */
static bool has_lost_proxy(const struct client *c, usec_t now)
{
    const usec_t limit =
        (KEEPALIVE_IDLE_S +
         (usec_t)KEEPALIVE_PROBES * keepalive_interval(c->w->conf->tanist.max_host_pause)) *
        USEC_PER_SEC;
    return (c->session.server || c->session.parked) && now - c->activity.request_at >= limit &&
           tcp_keepalive_unacknowledged(c->st.fd, limit);
}

void client_keepalive_tick(struct client *c, usec_t now)
{
    const struct keepalive operators = configured(&c->w->conf->tanist);
    struct keepalive want = {0};
    BUG_ON(c->state == CLIENT_CLOSED);
    if (c->group) {
        want = of_cluster(worker_topo(c->w, c->group->cluster));
        keepalive_override(&want, &c->group->defaults.keepalive);
        keepalive_sets_override(&c->session, &want);
    }
    keepalive_shorten(&want, &operators);
    if (c->entry.forwarded) {
        const struct keepalive probes = for_proxy(&c->w->conf->tanist);
        keepalive_shorten(&want, &probes);
        if (has_lost_proxy(c, now)) {
            client_close(c, "its proxy does not answer");
            return;
        }
    } else if (c->links.address == CLIENT_ADDRESS_VIRTUAL) {
        probe_for_reset(&want);
    }
    if (LIKELY(keepalive_equal(&want, &c->links.keepalive)))
        return;
    tcp_keepalive_apply(c->st.fd, &c->links.keepalive, &want);
    c->links.keepalive = want;
}
