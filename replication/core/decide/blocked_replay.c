#include "blocked_replay.h"

#include "quorum.h"
#include "replication/base/bug.h"

/* The pause after blocking sessions were terminated. Replay needs this time to go on, or further
 * sessions would be terminated needlessly. */
static const usec_t AFTER_READERS = 150 * USEC_PER_MS;
static const usec_t AFTER_FAILURE = 3 * USEC_PER_SEC;

uint64_t blocked_replay_missing_members(const struct quorum_record *r, const struct view *v,
                                        int primary)
{
    const struct quorum_config *newest = quorum_newest(r);
    uint64_t nodes = newest ? quorum_members(newest, v) : 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].obs.streaming && view_upstream(v, i) == primary)
            nodes &= ~BIT(i);
    return nodes;
}

bool blocked_replay_due(struct blocked_replay *b, const struct view_node *n, bool awaited,
                        usec_t now)
{
    if (b->state == BLOCKED_REPLAY_ASKED)
        return false;
    if (!awaited || !n->seen || n->obs.role != ROLE_REPLICA || n->found ||
        !view_may(n, MARK_QUORUM)) {
        b->state = BLOCKED_REPLAY_NOT_AWAITED;
        return false;
    }
    if (b->state == BLOCKED_REPLAY_NOT_AWAITED)
        *b = (struct blocked_replay){BLOCKED_REPLAY_AWAITED, now + BLOCKED_REPLAY_GRACE};
    if (now < b->not_before || n->health.verdict != HEALTH_OK)
        return false;
    b->state = BLOCKED_REPLAY_ASKED;
    return true;
}

void blocked_replay_ended(struct blocked_replay *b, enum blocked_replay_result result, usec_t now)
{
    if (b->state != BLOCKED_REPLAY_ASKED)
        return;
    b->state = BLOCKED_REPLAY_AWAITED;
    b->not_before = now + (result == BLOCKED_REPLAY_ENDED    ? AFTER_READERS
                           : result == BLOCKED_REPLAY_FAILED ? AFTER_FAILURE
                                                             : BLOCKED_REPLAY_GRACE);
}
