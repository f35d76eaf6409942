#include "peer_join.h"

#include "replication/base/bug.h"

enum {
    /* The time that is left for a login and a query when commits do not wait for them. */
    RETURN_TIME = USEC_PER_SEC,
    INTERVAL_WAITING = 20 * USEC_PER_MS
};

bool peer_join_holds(const struct peer_join *j)
{
    return j->state == PEER_JOIN_ANNOUNCING || j->state == PEER_JOIN_WAITING;
}

void peer_join_begin(struct peer_join *j, struct peer_primary primary, usec_t now)
{
    const bool known = !peer_join_holds(j) && now + RETURN_TIME < j->known_until;
    const bool restarted = primary.timeline == j->timeline;
    j->awaited_peers = restarted && !primary.quorum_commits ? j->most_peers : 0;
    j->timeline = primary.timeline;
    j->state = known && j->awaited_peers == 0 ? PEER_JOIN_RETURNING : PEER_JOIN_ANNOUNCING;
    j->until = now + PEER_TIMEOUT;
}

void peer_join_tick(struct peer_join *j, usec_t now)
{
    if (now >= j->until)
        j->state = PEER_JOIN_OVER;
}

void peer_join_lost(struct peer_join *j)
{
    if (j->state != PEER_JOIN_WAITING)
        j->state = PEER_JOIN_OVER;
}

bool peer_join_is_due(const struct peer_join *j, usec_t now)
{
    static const usec_t intervals[] = {[PEER_JOIN_OVER] = PEER_INTERVAL,
                                       [PEER_JOIN_RETURNING] = 0,
                                       [PEER_JOIN_ANNOUNCING] = 0,
                                       [PEER_JOIN_WAITING] = INTERVAL_WAITING};
    return now - j->sent_at >= intervals[j->state];
}

void peer_join_answer(struct peer_join *j, struct peer_answer answer, usec_t now)
{
    BUG_ON(now < j->sent_at);
    j->known_until = j->sent_at + PEER_GRACE;
    if (answer.peers >= j->most_peers ||
        (j->state == PEER_JOIN_OVER && now - j->most_peers_at >= PEER_GRACE)) {
        j->most_peers = answer.peers;
        j->most_peers_at = now;
    }
    if (!answer.claimed && answer.peers >= j->awaited_peers) {
        j->state = PEER_JOIN_OVER;
    } else if (j->state == PEER_JOIN_RETURNING || j->state == PEER_JOIN_ANNOUNCING) {
        j->state = PEER_JOIN_WAITING;
        j->until = now + PEER_WAIT;
    }
}
