#include "gate_history.h"

#include <sys/param.h>

#include "replication/base/bug.h"

static_assert((1 << GATE_MISSES_MAX) - 1 <= UINT8_MAX, "gate_history.skips holds it");
static_assert(GATE_CALLS_KEPT == 16, "gate_history.large has a bit for each");

enum { SAVED_MAX = 100 * USEC_PER_SEC, NOISE_TIMES = 3, FADES_BY = 256 };

/* An old best time fades. */
static usec_t best_time(usec_t best, usec_t took)
{
    const usec_t faded = best + best / FADES_BY + 1;
    return best == 0 || took < faded ? took : faded;
}

/* A gate may also have waited for a lock, so one batch counts only so much. */
void gate_baseline_add(struct gate_baseline *b, usec_t took, bool idle)
{
    enum { AVERAGE_OF = 32, NOISE_MAX = 100 * USEC_PER_MS };
    b->round_trip = best_time(b->round_trip, took);
    if (idle)
        b->noise += (MIN(took - b->round_trip, NOISE_MAX) - b->noise) / AVERAGE_OF;
}

static void add_call(struct gate_history *h, usec_t saved, bool large)
{
    uint32_t *slot = &h->saved[h->next++ % GATE_CALLS_KEPT];
    h->sum -= *slot;
    *slot = large || saved < 0 ? 0 : (uint32_t)MIN(saved, SAVED_MAX);
    h->sum += *slot;
    h->large = (uint16_t)(h->large << 1 | large);
    if (h->calls < GATE_CALLS_KEPT)
        h->calls++;
}

void gate_history_ran(struct gate_history *h, const struct gate_baseline *b, usec_t took,
                      bool large)
{
    add_call(h, took - b->round_trip, large);
    h->best = best_time(h->best, took);
    h->last = took;
    h->lock_cost -= (h->lock_cost + FADES_BY - 1) / FADES_BY;
    if (h->skips > 0)
        h->skips--;
    if (large && took >= GATE_SLOW_US && h->skips < GATE_CALLS_KEPT) {
        h->skips = GATE_CALLS_KEPT;
        h->missed = REFUSAL_LARGE;
    }
}

/* A replica may be further away than the primary, so its times only lower the best one. */
void gate_history_lent(struct gate_history *h, usec_t took, usec_t worked)
{
    add_call(h, worked, false);
    h->best = MIN(h->best, took);
    h->misses = 0;
    h->missed = REFUSAL_NONE;
}

static usec_t cost_on_primary(const struct lock_report *r)
{
    return MAX((usec_t)r->relations - GATE_RELATIONS_FREE, 0) * GATE_WORTH_US;
}

bool gate_locks_cost_more(const struct lock_report *r)
{
    return cost_on_primary(r) > r->worked;
}

/* h->best is estimated from the report, because a read of a READ ONLY transaction may never have
 * run on the primary. */
void gate_history_listed(struct gate_history *h, const struct gate_baseline *b,
                         const struct lock_report *r)
{
    const usec_t on_replica = MAX((usec_t)r->all_locks - GATE_LOCKS_FREE, 0);
    const usec_t took = r->worked + b->round_trip;
    h->lock_cost = (uint32_t)MIN(cost_on_primary(r) + on_replica, SAVED_MAX);
    h->best = h->best ? MIN(h->best, took) : took;
}

void gate_history_missed(struct gate_history *h, enum loan_refusal why)
{
    BUG_ON(why == REFUSAL_NONE || why >= REFUSAL_NR);
    h->missed = (uint8_t)why;
    /* Loans that were under way together have missed for one cause. */
    if (h->skips > 0)
        return;
    if (h->misses < GATE_MISSES_MAX)
        h->misses++;
    /* The declined call itself is the first to run on the primary. */
    h->skips = (uint8_t)((1U << h->misses) - 1);
}

/* The slowest call is left out, because anything may have delayed it. */
static bool saves_on_average(const struct gate_history *h, usec_t least)
{
    const usec_t needed = least * (h->calls - 1);
    uint32_t slowest = 0;
    if (h->sum < needed)
        return false;
    for (int i = 0; i < GATE_CALLS_KEPT; i++)
        slowest = MAX(slowest, h->saved[i]);
    return h->sum - slowest >= needed;
}

static bool saves(const struct gate_history *h, const struct gate_baseline *b, usec_t least)
{
    return h->best - b->round_trip >= least ||
           (h->calls >= GATE_CALLS_MIN && saves_on_average(h, least + NOISE_TIMES * b->noise));
}

bool gate_pays_for_locks(const struct gate_history *h, const struct gate_baseline *b)
{
    return h->lock_cost == 0 || saves(h, b, h->lock_cost);
}

enum loan_refusal gate_history_judge(const struct gate_history *h, const struct gate_baseline *b,
                                     int trips)
{
    BUG_ON(trips < 1);
    const usec_t worth = (usec_t)trips * GATE_WORTH_US;
    if (h->large && 2 * __builtin_popcount(h->large) >= h->calls)
        return REFUSAL_LARGE;
    if (h->calls < GATE_CALLS_MIN)
        return REFUSAL_NEW;
    if (saves(h, b, worth + h->lock_cost))
        return REFUSAL_NONE;
    return h->lock_cost > 0 ? REFUSAL_LOCKS : REFUSAL_CHEAP;
}

usec_t gate_patience(const struct gate_history *h, usec_t at_least)
{
    const usec_t instead = MIN(h->last, GATE_PATIENCE_MAX);
    return MAX(MAX(instead, h->best / 2), at_least);
}

bool gate_is_brief(const struct gate_history *h, const struct gate_baseline *b)
{
    return h->calls > 0 && h->best - b->round_trip < GATE_BRIEF_US;
}
