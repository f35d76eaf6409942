#include "prepare.h"

#include "replication/base/bug.h"

void prepare_start(struct prepare *p, usec_t now, usec_t timeout)
{
    BUG_ON(timeout <= 0);
    *p = (struct prepare){.deadline = now + timeout, .round_at = now};
}

enum prepare_verdict prepare_step(struct prepare *p, const struct view *v, int primary,
                                  const struct candidate_list *list, usec_t now)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const struct observation *obs = &v->nodes[primary].obs;
    if (!p->goal && obs->position_at >= p->round_at)
        p->goal = obs->flush_lsn;
    const bool over = now - p->round_at > PREPARE_ROUND || now >= p->deadline;
    uint64_t candidates = 0;
    for (int k = 0; k < list->n; k++) {
        const int i = list->order[k];
        const struct observation *o = &v->nodes[i].obs;
        candidates |= UINT64_C(1) << i;
        /* Until it is compared, its position may belong to WAL that the primary has lost. */
        if (!view_may(&v->nodes[i], MARK_CATCH_UP))
            continue;
        if (!over && p->goal && o->position_at >= p->round_at && o->replay_lsn >= p->goal)
            p->level |= UINT64_C(1) << i;
    }
    p->level &= candidates;
    /* Each candidate gets the whole round, so that priority decides among those that keep up. */
    if (p->level && (over || p->level == candidates))
        return PREPARE_READY;
    if (now >= p->deadline)
        return PREPARE_LATE;
    if (over)
        *p = (struct prepare){.deadline = p->deadline, .round_at = now};
    return PREPARE_WAIT;
}
