#include "visible_commits.h"

#include <sys/param.h>

#include "replication/base/bug.h"

void visible_commits_take(struct visible_commits *v, struct slice snapshot, lsn_t flushed)
{
    v->flushed = flushed;
    v->state = gate_snapshot_parse(snapshot, &v->snapshot) ? SNAPSHOT_CURRENT : SNAPSHOT_UNUSABLE;
}

bool visible_commits_may_rise(const struct visible_commits *v, lsn_t seen, lsn_t known)
{
    return v->state == SNAPSHOT_CURRENT && MIN(seen, v->flushed) > known;
}

void visible_commits_raise(struct visible_commits *v, lsn_t seen, lsn_t first_unseen)
{
    BUG_ON(v->state != SNAPSHOT_CURRENT);
    if (first_unseen == 0) {
        v->state = SNAPSHOT_UNUSABLE;
        return;
    }
    const lsn_t limit = MIN(v->flushed, first_unseen - 1);
    if (seen >= limit)
        v->state = SNAPSHOT_PASSED;
    v->upto = MAX(v->upto, MIN(seen, limit));
}
