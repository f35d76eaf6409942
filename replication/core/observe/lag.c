#include "lag.h"

#include <sys/param.h>

#include "replication/base/bug.h"

void lag_history_reset(struct lag_history *h)
{
    h->n = 0;
}

/* Removes each sample whose neighbours are closer in time than 1/divisor of their age. The oldest and the newest one stay. */
static void remove_close_samples(struct lag_history *h, usec_t now, int divisor)
{
    int out = 1;
    for (int i = 1; i < h->n - 1; i++) {
        const usec_t next = h->samples[i + 1].at;
        if ((next - h->samples[out - 1].until) * divisor > MAX(now - next, 0))
            h->samples[out++] = h->samples[i];
    }
    h->samples[out] = h->samples[h->n - 1];
    h->n = out + 1;
}

/* The gaps grow with their age, so a lag of any length has the same relative error. Divisor 0 would leave two samples. */
static void thin_out(struct lag_history *h, usec_t now)
{
    for (int divisor = 64; h->n > LAG_SAMPLES_MAX * 7 / 8; divisor = divisor * 3 / 4)
        remove_close_samples(h, now, divisor);
}

void lag_history_add(struct lag_history *h, usec_t at, lsn_t lsn)
{
    const lsn_t newest = lag_history_newest(h);
    if (lsn == newest && h->n > 0 && at > h->samples[h->n - 1].until)
        h->samples[h->n - 1].until = at;
    if (lsn <= newest)
        return;
    if (h->n == LAG_SAMPLES_MAX)
        thin_out(h, at);
    BUG_ON(h->n >= LAG_SAMPLES_MAX);
    h->samples[h->n++] = (struct lag_sample){.at = at, .until = at, .lsn = lsn};
}

lsn_t lag_history_newest(const struct lag_history *h)
{
    return h->n ? h->samples[h->n - 1].lsn : 0;
}

usec_t lag_fresh_at(const struct lag_history *h, lsn_t replay)
{
    for (int i = h->n - 1; i >= 0; i--)
        if (h->samples[i].lsn <= replay)
            return h->samples[i].until;
    return 0;
}

struct lag lag_measure(const struct lag_history *h, const struct observation *o, usec_t now)
{
    lsn_t newest = lag_history_newest(h);
    if (!newest || !o->replay_lsn)
        return (struct lag){.known = false};
    if (o->replay_lsn >= newest)
        return (struct lag){.known = true};
    int missing = h->n - 1;
    while (missing > 0 && h->samples[missing - 1].lsn > o->replay_lsn)
        missing--;
    return (struct lag){.known = true,
                        .time = MAX(now - h->samples[missing].at, 0),
                        .bytes = newest - o->replay_lsn};
}

/* Over its limit? A node that was over returns below the share only. */
static bool over(uint64_t value, uint64_t limit, int percent, bool before)
{
    if (!limit)
        return false;
    if (!before)
        return value > limit;
    /* Division first: the limit may be as large as its type. */
    uint64_t resume = limit / 100 * (uint64_t)percent + limit % 100 * (uint64_t)percent / 100;
    return value > resume;
}

enum topo_unreadable lag_judge(const struct lag_policy *p, const struct lag *lag,
                               enum topo_unreadable before)
{
    bool was_over = before == READ_LAG_TIME || before == READ_LAG_BYTES;
    if (!lag->known)
        return was_over ? before : READ_OK;
    /* Either limit puts a node into the same waiting state: it returns when both are below their share. */
    if (over((uint64_t)lag->time, (uint64_t)p->max_lag, p->resume_percent, was_over))
        return READ_LAG_TIME;
    if (over(lag->bytes, p->max_lag_bytes, p->resume_percent, was_over))
        return READ_LAG_BYTES;
    return READ_OK;
}
