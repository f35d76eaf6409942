#include "route.h"

#include <limits.h>

static const struct {
    const char *token, *text;
} reasons[RR_NR] = {
#define X(name, token, text) [name] = {token, text},
    ROUTE_REASONS(X)
#undef X
};

const char *route_reason_token(enum route_reason r)
{
    return r > RR_NONE && r < RR_NR ? reasons[r].token : "none";
}

const char *route_reason_text(enum route_reason r)
{
    return r > RR_NONE && r < RR_NR ? reasons[r].text : "";
}

static bool over(uint64_t value, uint64_t limit, int percent, bool before)
{
    if (limit == 0)
        return false;
    return value > (before ? limit / 100 * (uint64_t)percent : limit);
}

/* The manager judges by the cluster's limits; a database or user with its own is judged here, with its own memory. */
bool route_within_lag(struct route_lag *l, const struct topo_node *n, int i)
{
    const uint64_t bit = route_bit(i);
    const bool lagging = n->unreadable == READ_LAG_TIME || n->unreadable == READ_LAG_BYTES;
    if (!l || !l->own)
        return n->unreadable == READ_OK;
    if (n->unreadable != READ_OK && !lagging)
        return false;
    if (!n->lag_known)
        return !lagging && !(l->over & bit);
    const bool before = (l->over & bit) != 0;
    const bool now = over((uint64_t)n->lag, (uint64_t)l->max_lag, l->resume_percent, before) ||
                     over(n->lag_bytes, l->max_lag_bytes, l->resume_percent, before);
    l->over = now ? l->over | bit : l->over & ~bit;
    return !now;
}

void route_note_behind(const struct route_out *out, usec_t *behind_since, usec_t now)
{
    if (out->kind != ROUTE_TO_NODE)
        return;
    if (out->reason != RR_DIRTY && out->reason != RR_FLOOR)
        *behind_since = 0;
    else if (*behind_since == 0)
        *behind_since = now;
}

bool route_writes_often(uint8_t recent_writes)
{
    return __builtin_popcount(recent_writes) >= CHAR_BIT / 2;
}

usec_t route_primary_delay(const struct topology *t, const uint32_t *in_flight,
                           const usec_t *latency)
{
    usec_t most = 0;
    if (t->writer == TOPO_NO_WRITER || in_flight[t->writer] < 2)
        return 0;
    for (int i = 0; i < t->n_nodes; i++)
        if (t->nodes[i].unreadable == READ_OK && latency[i] > 0 &&
            in_flight[i] < in_flight[t->writer] && latency[t->writer] - latency[i] > most)
            most = latency[t->writer] - latency[i];
    return most;
}

bool route_wait_is_strict(usec_t usual)
{
    return usual < ROUTE_WAIT_DEFAULT;
}

usec_t route_wait_for_position(usec_t usual)
{
    /* A primary that is slow to tell its position would be no faster with the read. With a shorter
     * wait, an overloaded primary would attract all reads. */
    enum { LEAST = 250 * USEC_PER_MS };
    return route_wait_is_strict(usual) || usual > LEAST ? usual : LEAST;
}

usec_t route_wait_beside(usec_t usual, usec_t primary_delay)
{
    /* A read on a busy primary also delays the statements behind it, so its own delay counts several times.
     * Benchmark row: pages on nodes of equal CPU, with replicas that are behind (23 % more). */
    enum { DELAY_FACTOR = 6, MOST = 100 * USEC_PER_MS };
    const usec_t worth = DELAY_FACTOR * primary_delay < MOST ? DELAY_FACTOR * primary_delay : MOST;
    return !route_wait_is_strict(usual) && worth > usual ? worth : usual;
}

usec_t route_wait_for(struct route_waits waits, usec_t *behind_since, usec_t now)
{
    /* Waits that fail cost the session at most a fifth of its time. */
    enum { PAUSE_FACTOR = 5 };
    if (waits.usual == 0 || waits.catch_up <= waits.usual || *behind_since == 0 ||
        now - *behind_since < PAUSE_FACTOR * waits.catch_up)
        return waits.usual;
    *behind_since = now;
    return waits.catch_up;
}
