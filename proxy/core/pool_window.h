/* How many server connections a pool uses at once. A few warm backends answer short requests faster than many cold ones.
 *
 * The window is one and a half times the number of connections that the present rate of requests needs at the best hold time. A
 * connection that is held for long stops counting, so slow statements, transactions and lock waits block nobody. A busy pool
 * measures the best hold time by a short probe with a small window; only if that shortens the holds, so that requests queue inside
 * the node, does the window keep clients from idle connections. Otherwise it only paces logins.
 *
 * Benchmark rows, in the first second of a pool: set-read for the pace of logins, and selects of 256 clients for the probe.
 *
 * Pure. One window belongs to each pool of a worker.
 *
 * A pool prefers the connection used last. Writes do not count for the window, because
 * concurrent commits share a flush and a message to each replica. */
#ifndef TANIST_CORE_POOL_WINDOW_H
#define TANIST_CORE_POOL_WINDOW_H

#include <stdint.h>

#include "replication/base/clock.h"

enum {
    WINDOW_MIN = 2,
    WINDOW_GAIN_PERCENT = 150,
    /* A hold counts against the window for this long. */
    WINDOW_LONG_US = 5000,
    /* The same for reads that share a connection. They have always been short, so a delay means a queue in the node. */
    WINDOW_LONG_SHARED_US = 15000,
    /* Clients that the window holds back are looked at this often. */
    WINDOW_RECHECK_MS = 2,
    /* The size is computed again after each round. */
    WINDOW_ROUND_US = 10000,
    /* Probes begin with a period of the clock, so that all pools and workers that share a machine probe together. The first
     * round of a probe drains the node, and the last one measures. */
    WINDOW_PERIOD_ROUNDS = 10,
    WINDOW_PROBE_ROUNDS = 2,
    WINDOW_PROBE_DIVISOR = 8,
    /* A pool probes if it had this many connections busy on average. */
    WINDOW_PROBE_BUSY = 2,
    /* A probe shows a queue if the mean hold before it was this much of the mean hold in it. */
    WINDOW_QUEUE_PERCENT = 125,
    /* A probe is due at once if a period's mean hold is this many times what a full window of the best holds would explain. */
    WINDOW_OUTDATED_FACTOR = 2,
    /* While limiting, a probe raises the best hold time only by more than this factor. Less is taken for noise. */
    WINDOW_NOISE_FACTOR = 3,
    /* The periods from one probe to the next are 2 to the power of the backoff. It is 0 after a rest, and grows with each probe
     * that confirms the state. */
    WINDOW_BACKOFF_CHANGED = 2,
    WINDOW_BACKOFF_LIMITING = 3,
    WINDOW_BACKOFF_OPEN = 6,
};

enum pool_window_state {
    WINDOW_OPEN = 0, /* every client gets an idle connection */
    WINDOW_PROBING,  /* from OPEN or LIMITING, at the start of a period */
    WINDOW_LIMITING, /* from PROBING, until the next probe or a period without load */
};

struct pool_window_holds {
    int64_t n, n_long;
    /* A long hold counts up to the moment when it became long. */
    usec_t sum, sum_long;
};

/* A zeroed window is valid. */
struct pool_window {
    enum pool_window_state state, before_probe;
    int size;
    int backoff;
    int64_t round_no;
    struct pool_window_holds round, period;
    usec_t usual; /* mean hold of the period before the probe */
    usec_t best;  /* mean hold in the best probe, while LIMITING */
};

/* Brings state and size up to now, which never goes back. */
void pool_window_advance(struct pool_window *w, usec_t now);
/* Records a hold, once: when it ends, or when it has lasted long_us and so has become long. */
void pool_window_record(struct pool_window *w, usec_t held, usec_t long_us);

struct pool_window_use {
    int recent;    /* connections that are held, and not yet for long */
    int held_long; /* all other busy ones */
};
/* Returns true if another client may have an idle connection. Always true if none is recent.
 * Each of use.held_long widens the window by one. */
bool pool_window_admits(const struct pool_window *w, struct pool_window_use use);
/* Returns how many logins may be under way for waiting clients. At least 1 if no connection is recent. */
int pool_window_logins(const struct pool_window *w, struct pool_window_use use);

#endif
