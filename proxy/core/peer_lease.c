#include "peer_lease.h"

#include "replication/base/bug.h"

enum {
    /* The clocks of two hosts may differ by 2 % in their rates. */
    JOIN_WAIT = PEER_LEASE + PEER_LEASE / 50,
    /* The time that is left for a login and a query when commits do not wait for them. */
    RETURN_TIME = USEC_PER_SEC,
    INTERVAL_WAITING = 20 * USEC_PER_MS
};
static_assert(PEER_INTERVAL + PEER_TIMEOUT < PEER_LEASE, "a lease outlasts one lost query");

static void restart_grace(struct peer_lease *l)
{
    if (l->presence == PEERS_MISSING)
        l->presence = PEERS_SEEN;
}

bool peer_lease_holds(const struct peer_lease *l)
{
    return l->join == PEER_JOIN_ANNOUNCING || l->join == PEER_JOIN_WAITING;
}

void peer_lease_join(struct peer_lease *l, struct peer_primary primary, usec_t now)
{
    const bool known = !peer_lease_holds(l) && now + RETURN_TIME < l->known_until;
    const bool restarted = primary.timeline == l->timeline;
    l->awaited_peers = restarted && !primary.quorum_commits ? l->most_peers : 0;
    l->timeline = primary.timeline;
    l->join = known && l->awaited_peers == 0 ? PEER_JOIN_RETURNING : PEER_JOIN_ANNOUNCING;
    l->join_until = now + PEER_TIMEOUT;
    restart_grace(l);
}

void peer_lease_tick(struct peer_lease *l, usec_t now)
{
    if (now >= l->join_until)
        l->join = PEER_JOIN_OVER;
}

void peer_lease_lost(struct peer_lease *l)
{
    if (l->join != PEER_JOIN_WAITING)
        l->join = PEER_JOIN_OVER;
    restart_grace(l);
}

bool peer_lease_is_due(const struct peer_lease *l, usec_t now)
{
    static const usec_t intervals[] = {[PEER_JOIN_OVER] = PEER_INTERVAL,
                                       [PEER_JOIN_RETURNING] = 0,
                                       [PEER_JOIN_ANNOUNCING] = 0,
                                       [PEER_JOIN_WAITING] = INTERVAL_WAITING};
    return l->claims != (l->presence == PEERS_NONE) || now - l->sent_at >= intervals[l->join];
}

bool peer_lease_send(struct peer_lease *l, usec_t now)
{
    l->sent_at = now;
    l->claims = l->presence == PEERS_NONE;
    BUG_ON(!l->claims && l->alone_until != 0);
    return l->claims;
}

static void saw_nobody(struct peer_lease *l, usec_t now)
{
    switch (l->presence) {
    case PEERS_NONE:
        BUG_ON(!l->claims);
        /* Between two leases a peer may have come, committed and gone. */
        if (now >= l->alone_until)
            l->alone_since = now;
        l->alone_until = l->sent_at + PEER_LEASE;
        break;
    case PEERS_SEEN:
        l->presence = PEERS_MISSING;
        l->missing_since = now;
        break;
    case PEERS_MISSING:
        if (l->sent_at - l->missing_since >= PEER_GRACE)
            l->presence = PEERS_NONE;
        break;
    }
}

void peer_lease_answer(struct peer_lease *l, struct peer_answer c, usec_t now)
{
    BUG_ON(now < l->sent_at);
    l->known_until = l->sent_at + PEER_GRACE;
    if (c.peers > 0) {
        l->presence = PEERS_SEEN;
        l->alone_until = 0;
    } else {
        saw_nobody(l, now);
    }
    if (c.peers >= l->most_peers ||
        (l->join == PEER_JOIN_OVER && now - l->most_peers_at >= PEER_GRACE)) {
        l->most_peers = c.peers;
        l->most_peers_at = now;
    }
    if (!c.claimed && c.peers >= l->awaited_peers) {
        l->join = PEER_JOIN_OVER;
    } else if (l->join == PEER_JOIN_RETURNING || l->join == PEER_JOIN_ANNOUNCING) {
        l->join = PEER_JOIN_WAITING;
        l->join_until = now + JOIN_WAIT;
    }
}
