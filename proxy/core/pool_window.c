#include "pool_window.h"

#include <assert.h>

#include "replication/base/bug.h"

static_assert(WINDOW_GAIN_PERCENT > 100, "a window that is full of fast holds must grow");
static_assert(WINDOW_PROBE_ROUNDS < WINDOW_PERIOD_ROUNDS, "a probe ends within its period");

static usec_t mean_hold(const struct pool_window_holds *h)
{
    return h->n > 0 ? h->sum / h->n : WINDOW_LONG_US;
}

/* Little's law: connections in use = rate of requests * hold time. */
static int size_for(const struct pool_window *w, const struct pool_window_holds *h)
{
    const usec_t needed = w->state == WINDOW_LIMITING
                              ? (h->n - h->n_long) * w->best + h->n_long * WINDOW_LONG_US
                              : h->sum;
    return WINDOW_MIN + (int)(needed * WINDOW_GAIN_PERCENT / 100 / WINDOW_ROUND_US);
}

static void begin_period(struct pool_window *w, int64_t round_no)
{
    const int64_t period_no = round_no / WINDOW_PERIOD_ROUNDS;
    /* A limited pool is not busy by that measure, because of the limit. */
    const usec_t busy = w->state == WINDOW_LIMITING ? 1 : WINDOW_PROBE_BUSY;
    w->usual = mean_hold(&w->period);
    const bool loaded = round_no - w->round_no < WINDOW_PERIOD_ROUNDS &&
                        w->period.sum >= busy * WINDOW_PERIOD_ROUNDS * WINDOW_ROUND_US;
    if (!loaded)
        w->misses = 0;
    const bool due =
        period_no % (1 << w->misses) == 0 && round_no % WINDOW_PERIOD_ROUNDS < WINDOW_PROBE_ROUNDS;
    w->state = loaded && due ? WINDOW_PROBING : WINDOW_OPEN;
    w->period = (struct pool_window_holds){0};
}

static void end_probe(struct pool_window *w)
{
    w->best = mean_hold(&w->round);
    if (w->usual * 100 >= w->best * WINDOW_QUEUE_PERCENT) {
        w->state = WINDOW_LIMITING;
        w->misses = 0;
    } else {
        w->state = WINDOW_OPEN;
        w->misses += w->misses < WINDOW_MISSES_MAX;
    }
}

void pool_window_advance(struct pool_window *w, usec_t now)
{
    const int64_t round_no = now / WINDOW_ROUND_US;
    if (round_no == w->round_no && w->size > 0)
        return;
    BUG_ON(round_no < w->round_no);
    if (round_no / WINDOW_PERIOD_ROUNDS != w->round_no / WINDOW_PERIOD_ROUNDS) {
        begin_period(w, round_no);
        if (w->state == WINDOW_PROBING)
            w->size = w->size > WINDOW_PROBE_DIVISOR ? w->size / WINDOW_PROBE_DIVISOR : 1;
    } else if (w->state == WINDOW_PROBING &&
               round_no % WINDOW_PERIOD_ROUNDS >= WINDOW_PROBE_ROUNDS) {
        end_probe(w);
    } else if (w->state == WINDOW_LIMITING && w->round.n > 0 &&
               mean_hold(&w->round) > WINDOW_OUTDATED_FACTOR * w->size * w->best) {
        w->state = WINDOW_OPEN;
    }
    if (w->state != WINDOW_PROBING)
        w->size = round_no == w->round_no + 1 ? size_for(w, &w->round) : WINDOW_MIN;
    w->round_no = round_no;
    w->round = (struct pool_window_holds){0};
}

static void add_hold(struct pool_window_holds *h, usec_t held)
{
    h->n++;
    h->n_long += held >= WINDOW_LONG_US;
    h->sum += held < WINDOW_LONG_US ? held : WINDOW_LONG_US;
}

void pool_window_record(struct pool_window *w, usec_t held)
{
    BUG_ON(held < 0);
    add_hold(&w->round, held);
    add_hold(&w->period, held);
}

bool pool_window_admits(const struct pool_window *w, struct pool_window_use use)
{
    BUG_ON(w->size < 1);
    return w->state == WINDOW_OPEN || use.recent < w->size;
}

int pool_window_logins(const struct pool_window *w, struct pool_window_use use)
{
    BUG_ON(w->size < 1);
    /* Each long hold allows another login, so a pool of held connections doubles in the time of one login. */
    return use.recent < w->size ? w->size - use.recent + use.held_long : 0;
}
