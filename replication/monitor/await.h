/* A replica of PostgreSQL 19 or later tells the moment at which it has replayed a position (WAIT FOR LSN), where others must be
 * asked again and again. On a connection of its own, which is busy meanwhile. Manager's loop only.
 *
 * What it tells is a hint that a sample is worth its while, and no more: a position without its timeline says nothing. */
#ifndef TANIST_AWAIT_H
#define TANIST_AWAIT_H

#include <stdbool.h>
#include <uv.h>

#include "replication/base/clock.h"
#include "replication/core/topology.h"
#include "replication/pg/pgcontrol.h"

enum { AWAIT_VERSION_MIN = 190000 };

struct await {
    struct pgcontrol control;
    void (*reached)(void *arg);
    void *arg;
    lsn_t wanted; /* what to ask for next */
};

/* a is the caller's, who closes a->control; reached may ask for the next position at once. */
void await_init(struct await *a, uv_loop_t *loop, const struct clock *clock,
                void (*reached)(void *arg), void *arg);
/* reached follows when the replica has replayed lsn, or an earlier one that it was asked for before; or never. */
void await_lsn(struct await *a, const struct pgconn_target *to, lsn_t lsn);

#endif
