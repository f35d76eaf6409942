/* Counters of the last hour, for the dashboard's charts: an operator who opens it after an alarm sees what came before. Manager's thread;
 * owner: http.c.
 *
 * One sample each 10 s while HTTP is on. */
#ifndef TANIST_PROXY_HTTP_HISTORY_H
#define TANIST_PROXY_HTTP_HISTORY_H

#include <stdint.h>
#include <uv.h>

#include "replication/conf/repl_conf.h"

struct proxy;
struct table;

enum { HISTORY_MS = 10 * 1000, HISTORY_MAX = 3600 * 1000 / HISTORY_MS };

struct history {
    struct proxy *proxy;
    uv_timer_t tick; /* closed by the owner */
    bool asking;
    int n; /* samples since the start; the latest HISTORY_MAX are kept */
    struct history_sample {
        double at; /* Unix time */
        struct table *counters;
        /* By row of counters: the highest lag of the cluster's replicas; -1: none is known. */
        int32_t lag_ms[REPL_CLUSTERS_MAX];
    } samples[HISTORY_MAX];
};

void history_init(struct history *h, struct proxy *p);
void history_start(struct history *h);
void history_stop(struct history *h);
/* Returns an owned table with a row for each sample and cluster, the oldest first, or NULL without
 * memory. Its first column counts back from the newest sample, so that members need no common clock. */
struct table *history_rows(const struct history *h);
void history_fini(struct history *h); /* after the loop has ended */

#endif
