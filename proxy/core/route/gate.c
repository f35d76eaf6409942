#include "gate.h"

#include <string.h>

#include "replication/base/bug.h"

/* -- snapshots --------------------------------------------------------------------------------- */

/* Takes an id and the separator behind it, unless the text ends there. */
static bool take_xid(struct slice *text, char separator, uint32_t *out)
{
    const char *end = memchr(text->p, separator, text->n);
    const size_t n = end ? (size_t)(end - text->p) : text->n;
    uint64_t xid;
    if (!slice_to_u64((struct slice){text->p, n}, &xid))
        return false;
    *out = (uint32_t)xid;
    *text = (struct slice){text->p + n + (end != NULL), text->n - n - (end != NULL)};
    return true;
}

bool gate_snapshot_parse(struct slice text, struct gate_snapshot *out)
{
    out->n_running = 0;
    out->last_aborted = false;
    if (!text.p || !take_xid(&text, ':', &out->xmin) || !take_xid(&text, ':', &out->xmax))
        return false;
    while (text.n > 0)
        if (out->n_running == GATE_RUNNING_MAX ||
            !take_xid(&text, ',', &out->running[out->n_running++]))
            return false;
    return true;
}

bool gate_snapshot_equal(const struct gate_snapshot *a, const struct gate_snapshot *b)
{
    BUG_ON(a->n_running > GATE_RUNNING_MAX);
    return a->xmin == b->xmin && a->xmax == b->xmax && a->n_running == b->n_running &&
           memcmp(a->running, b->running, a->n_running * sizeof(a->running[0])) == 0;
}

/* -- commits ----------------------------------------------------------------------------------- */

static bool precedes(uint32_t a, uint32_t b)
{
    return (int32_t)(a - b) < 0;
}

void gate_commits_reset(struct gate_commits *c, lsn_t from, uint32_t next_xid)
{
    /* A new primary gives out ids again that the old one had used. */
    if (c->next != c->horizon)
        memset(c->ring, 0, sizeof(c->ring));
    c->horizon = c->next = next_xid;
    c->forgotten = from;
}

void gate_commits_add(struct gate_commits *c, uint32_t xid, lsn_t end)
{
    if (c->horizon == 0)
        return;
    const bool is_old = xid == 0 || precedes(xid, c->horizon);
    const lsn_t dropped = is_old ? end : c->ring[xid % GATE_COMMITS_MAX].end;
    c->forgotten = dropped > c->forgotten ? dropped : c->forgotten;
    if (is_old)
        return;
    c->ring[xid % GATE_COMMITS_MAX].xid = xid;
    c->ring[xid % GATE_COMMITS_MAX].end = end;
    if (!precedes(xid, c->next))
        c->next = xid + 1;
    if (c->next - c->horizon > GATE_COMMITS_MAX)
        c->horizon = c->next == GATE_COMMITS_MAX ? 1 : c->next - GATE_COMMITS_MAX;
}

bool gate_commits_have(const struct gate_commits *c, uint32_t xid)
{
    return xid != 0 && c->ring[xid % GATE_COMMITS_MAX].xid == xid;
}

static lsn_t lower_to_commit(const struct gate_commits *c, uint32_t xid, lsn_t first)
{
    const bool committed = gate_commits_have(c, xid);
    const lsn_t end = c->ring[xid % GATE_COMMITS_MAX].end;
    return committed && end < first ? end : first;
}

lsn_t gate_first_unseen(const struct gate_commits *c, const struct gate_snapshot *s, lsn_t shown)
{
    BUG_ON(s->n_running > GATE_RUNNING_MAX);
    const uint32_t oldest = shown >= c->forgotten ? s->xmax : s->xmin;
    if (c->horizon == 0 || precedes(oldest, c->horizon) || precedes(s->xmax, s->xmin))
        return 0;
    lsn_t first = UINT64_MAX;
    for (uint32_t i = 0; i < s->n_running; i++)
        first = lower_to_commit(c, s->running[i], first);
    for (uint32_t xid = s->xmax; c->next - xid - 1 < GATE_COMMITS_MAX; xid++)
        first = lower_to_commit(c, xid, first);
    return first;
}

static bool is_running(const struct gate_snapshot *s, uint32_t xid)
{
    for (uint32_t i = 0; i < s->n_running; i++)
        if (s->running[i] == xid)
            return true;
    return !precedes(xid, s->xmax);
}

static lsn_t raise_to_commit(const struct gate_commits *c, const struct gate_snapshot *s,
                             uint32_t xid, lsn_t last)
{
    const bool is_unseen = is_running(s, xid) || (s->last_aborted && xid == s->xmax - 1);
    const lsn_t end = is_unseen ? 0 : lower_to_commit(c, xid, UINT64_MAX);
    return end > last ? end : last;
}

lsn_t gate_last_added(const struct gate_commits *c, const struct gate_snapshot *before,
                      const struct gate_snapshot *s)
{
    BUG_ON(before->n_running > GATE_RUNNING_MAX || s->n_running > GATE_RUNNING_MAX);
    const uint32_t n_new = precedes(before->xmax, s->xmax) ? s->xmax - before->xmax : 0;
    lsn_t last = n_new > GATE_RUNNING_MAX ? UINT64_MAX : 0;
    for (uint32_t i = 0; i < before->n_running && last != UINT64_MAX; i++)
        last = raise_to_commit(c, s, before->running[i], last);
    for (uint32_t i = 0; i < n_new && last != UINT64_MAX; i++)
        last = raise_to_commit(c, s, before->xmax + i, last);
    return last;
}

const struct shown *gate_streamed_sample(const struct positions *primary, lsn_t seen)
{
    BUG_ON(primary->n > POSITIONS_MAX);
    for (uint32_t i = primary->n; i-- > 0;)
        if (primary->all[i].shown.xmax && primary->all[i].shown.upto <= seen)
            return &primary->all[i].shown;
    return NULL;
}

lsn_t gate_bound_by_sample(const struct shown *sample, const struct gate_snapshot *s)
{
    BUG_ON(sample->xmax == 0);
    /* s has 32-bit transaction ids, so its xmax is widened with the help of the sample's. */
    const int64_t ahead = (int32_t)(s->xmax - (uint32_t)sample->xmax);
    const struct shown now = {.xmax = sample->xmax + (uint64_t)ahead,
                              .n_running = s->n_running,
                              .last_aborted = s->last_aborted};
    return shown_next(*sample, now, UINT64_MAX).upto;
}

/* -- the rule ---------------------------------------------------------------------------------- */

lsn_t gate_end_of_wal(lsn_t insert)
{
    enum { PAGE = 8192, PAGE_HEADER = 24 };
    return insert % PAGE == PAGE_HEADER ? insert - PAGE_HEADER : insert;
}

enum gate_verdict gate_judge(const struct gate_facts *f)
{
    const lsn_t last = f->commits.last;
    if (f->commits.seen == 0 || last > f->inserted || last >= f->first_unseen)
        return GATE_DIFFERS;
    if (f->before == 0 || f->after == 0)
        return GATE_PENDING;
    if (last > f->before)
        return GATE_DIFFERS;
    return f->commits.seen >= f->bound && f->commits.seen >= f->after ? GATE_SAME : GATE_PENDING;
}
