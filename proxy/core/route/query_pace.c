#include "query_pace.h"

#include <string.h>

#include "replication/base/bug.h"

/* A slower answer raises the round trip by at most this part of it. */
enum { RISE_PART = 256 };

void query_pace_sent(struct query_pace *p, usec_t now)
{
    BUG_ON(p->n >= QUERY_PACE_DEPTH);
    p->asked_at[p->n++] = now;
}

usec_t query_pace_answered(struct query_pace *p, usec_t now)
{
    BUG_ON(p->n <= 0);
    const usec_t asked_at = p->asked_at[0], took = now - asked_at;
    const usec_t most = p->round_trip + p->round_trip / RISE_PART;
    p->round_trip = most > 0 && most < took ? most : took;
    p->n--;
    memmove(p->asked_at, p->asked_at + 1, (size_t)p->n * sizeof(asked_at));
    return asked_at;
}

bool query_pace_overlaps(const struct query_pace *p, usec_t now)
{
    BUG_ON(p->n <= 0);
    /* The gaps grow with the queue, so that a burst of reads does not use up all places at once. */
    const usec_t gap = (p->n - 1) * p->round_trip / QUERY_PACE_DEPTH / 2;
    return p->n < QUERY_PACE_DEPTH && now - p->asked_at[0] < p->round_trip &&
           now - p->asked_at[p->n - 1] >= gap;
}

usec_t query_pace_next_poll(struct replay_forecast forecast, usec_t last_asked)
{
    enum { PAUSE_MIN = 200, PAUSE_MAX = 20 * USEC_PER_MS, DELAY_PER_PAUSE = 16 };
    BUG_ON(forecast.delay < 0);
    const usec_t early = forecast.at - last_asked;
    const usec_t pause =
        PAUSE_MIN + forecast.delay / DELAY_PER_PAUSE + (early > 0 ? early / 2 : -early / 4);
    return last_asked + (pause < PAUSE_MAX ? pause : PAUSE_MAX);
}
