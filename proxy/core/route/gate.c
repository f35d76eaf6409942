#include "gate.h"

#include <assert.h>
#include <string.h>

#include "replication/base/bug.h"

static_assert((1 << GATE_MISSES_MAX) - 1 <= UINT8_MAX, "gate_history.skips holds it");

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

void gate_commits_reset(struct gate_commits *c, uint32_t next_xid)
{
    /* A new primary gives out ids again that the old one had used. */
    if (c->next != c->horizon)
        memset(c->ring, 0, sizeof(c->ring));
    c->horizon = c->next = next_xid;
}

void gate_commits_add(struct gate_commits *c, uint32_t xid, lsn_t end)
{
    if (xid == 0 || c->horizon == 0 || precedes(xid, c->horizon))
        return;
    c->ring[xid % GATE_COMMITS_MAX].xid = xid;
    c->ring[xid % GATE_COMMITS_MAX].end = end;
    if (!precedes(xid, c->next))
        c->next = xid + 1;
    if (c->next - c->horizon > GATE_COMMITS_MAX)
        c->horizon = c->next == GATE_COMMITS_MAX ? 1 : c->next - GATE_COMMITS_MAX;
}

static lsn_t lower_to_commit(const struct gate_commits *c, uint32_t xid, lsn_t first)
{
    const bool committed = xid != 0 && c->ring[xid % GATE_COMMITS_MAX].xid == xid;
    const lsn_t end = c->ring[xid % GATE_COMMITS_MAX].end;
    return committed && end < first ? end : first;
}

lsn_t gate_first_unseen(const struct gate_commits *c, const struct gate_snapshot *s)
{
    BUG_ON(s->n_running > GATE_RUNNING_MAX);
    if (c->horizon == 0 || precedes(s->xmin, c->horizon) || precedes(s->xmax, s->xmin))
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
    const lsn_t end = is_running(s, xid) ? 0 : lower_to_commit(c, xid, UINT64_MAX);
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

/* -- histories --------------------------------------------------------------------------------- */

usec_t gate_best_time(usec_t best, usec_t took)
{
    enum { FADES_BY = 256 };
    const usec_t faded = best + best / FADES_BY + 1;
    return best == 0 || took < faded ? took : faded;
}

void gate_history_ran(struct gate_history *h, usec_t took)
{
    h->best = gate_best_time(h->best, took);
    h->last = took;
    if (h->calls < GATE_CALLS_MIN)
        h->calls++;
    if (h->skips > 0)
        h->skips--;
}

/* A replica may be further away than the primary, so its times only lower the estimate. */
void gate_history_lent(struct gate_history *h, usec_t took, bool used)
{
    if (used) {
        h->best = took < h->best ? took : h->best;
        h->misses = 0;
        return;
    }
    /* Loans that were under way together have missed for one cause. */
    if (h->skips > 0)
        return;
    if (h->misses < GATE_MISSES_MAX)
        h->misses++;
    /* The declined call itself is the first to run on the primary. */
    h->skips = (uint8_t)((1U << h->misses) - 1);
}

usec_t gate_patience(const struct gate_history *h, usec_t at_least)
{
    const usec_t instead = h->last < GATE_PATIENCE_MAX ? h->last : GATE_PATIENCE_MAX;
    const usec_t longer = instead > h->best / 2 ? instead : h->best / 2;
    return longer > at_least ? longer : at_least;
}

bool gate_is_expensive(const struct gate_history *h, usec_t round_trip)
{
    return h->calls == GATE_CALLS_MIN && h->best - round_trip >= GATE_WORTH_US;
}

bool gate_is_brief(const struct gate_history *h, usec_t round_trip)
{
    return h->calls > 0 && h->best - round_trip < GATE_BRIEF_US;
}
