#include "pool_window.h"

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
    const usec_t needed =
        w->state == WINDOW_LIMITING ? (h->n - h->n_long) * w->best + h->sum_long : h->sum;
    return WINDOW_MIN + (int)(needed * WINDOW_GAIN_PERCENT / 100 / WINDOW_ROUND_US);
}

static bool probe_due(const struct pool_window *w, int64_t round_no)
{
    const bool outdated =
        w->state == WINDOW_LIMITING && w->usual > WINDOW_OUTDATED_FACTOR * w->size * w->best;
    return round_no % WINDOW_PERIOD_ROUNDS < WINDOW_PROBE_ROUNDS &&
           (outdated || round_no / WINDOW_PERIOD_ROUNDS % (1 << w->backoff) == 0);
}

static void begin_period(struct pool_window *w, int64_t round_no)
{
    /* A limited pool is not busy by that measure, because of the limit. */
    const usec_t busy = w->state == WINDOW_LIMITING ? 1 : WINDOW_PROBE_BUSY;
    const bool rested = round_no - w->round_no >= WINDOW_PERIOD_ROUNDS || w->period.n == 0;
    const bool loaded = !rested && w->period.sum >= busy * WINDOW_PERIOD_ROUNDS * WINDOW_ROUND_US;
    w->usual = mean_hold(&w->period);
    w->period = (struct pool_window_holds){0};
    if (rested)
        w->backoff = 0;
    if (!loaded || w->state == WINDOW_PROBING) {
        w->state = WINDOW_OPEN;
    } else if (probe_due(w, round_no)) {
        w->before_probe = w->state;
        w->state = WINDOW_PROBING;
    }
}

static void end_probe(struct pool_window *w)
{
    const usec_t probed = mean_hold(&w->round);
    const bool queued = w->usual * 100 >= probed * WINDOW_QUEUE_PERCENT;
    if (w->before_probe != WINDOW_LIMITING || probed < w->best ||
        probed > WINDOW_NOISE_FACTOR * w->best)
        w->best = probed;
    w->state = queued ? WINDOW_LIMITING : WINDOW_OPEN;
    if (w->state != w->before_probe)
        w->backoff = WINDOW_BACKOFF_CHANGED;
    else if (w->backoff < (queued ? WINDOW_BACKOFF_LIMITING : WINDOW_BACKOFF_OPEN))
        w->backoff++;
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
    }
    if (w->state != WINDOW_PROBING)
        w->size = round_no == w->round_no + 1 ? size_for(w, &w->round) : WINDOW_MIN;
    w->round_no = round_no;
    w->round = (struct pool_window_holds){0};
}

static void add_hold(struct pool_window_holds *h, usec_t held, usec_t long_us)
{
    const bool is_long = held >= long_us;
    h->n++;
    h->n_long += is_long;
    h->sum += is_long ? long_us : held;
    h->sum_long += is_long ? long_us : 0;
}

void pool_window_record(struct pool_window *w, usec_t held, usec_t long_us)
{
    BUG_ON(held < 0 || long_us <= 0);
    add_hold(&w->round, held, long_us);
    add_hold(&w->period, held, long_us);
}

bool pool_window_admits(const struct pool_window *w, struct pool_window_use use)
{
    BUG_ON(w->size < 1);
    /* Beside long holds, the next request may be another one. Such requests gain nothing from taking turns. */
    return w->state == WINDOW_OPEN || use.recent < w->size + use.held_long;
}

int pool_window_logins(const struct pool_window *w, struct pool_window_use use)
{
    BUG_ON(w->size < 1);
    /* Each long hold allows another login, so a pool of held connections doubles in the time of one login. */
    return use.recent < w->size ? w->size - use.recent + use.held_long : 0;
}
