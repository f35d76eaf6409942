#include "gate_history.h"

#include <assert.h>
#include <sys/param.h>

#include "replication/base/bug.h"

static_assert((1 << GATE_MISSES_MAX) - 1 <= UINT8_MAX, "gate_history.skips holds it");
static_assert(GATE_CALLS_KEPT == 16, "gate_history.large has a bit for each");

enum { SAVED_MAX = 100 * USEC_PER_SEC, NOISE_TIMES = 3 };

/* An old best time fades. */
static usec_t best_time(usec_t best, usec_t took)
{
    enum { FADES_BY = 256 };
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
    if (h->skips > 0)
        h->skips--;
}

/* A replica may be further away than the primary, so its times only lower the best one. */
void gate_history_lent(struct gate_history *h, usec_t took, usec_t worked)
{
    add_call(h, worked, false);
    h->best = MIN(h->best, took);
    h->misses = 0;
    h->missed = REFUSAL_NONE;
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

enum loan_refusal gate_history_judge(const struct gate_history *h, const struct gate_baseline *b,
                                     int trips)
{
    BUG_ON(trips < 1);
    const usec_t worth = (usec_t)trips * GATE_WORTH_US;
    if (h->large && 2 * __builtin_popcount(h->large) >= h->calls)
        return REFUSAL_LARGE;
    if (h->calls < GATE_CALLS_MIN)
        return REFUSAL_NEW;
    return h->best - b->round_trip >= worth || saves_on_average(h, worth + NOISE_TIMES * b->noise)
               ? REFUSAL_NONE
               : REFUSAL_CHEAP;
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
