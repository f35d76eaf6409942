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

struct pgconn;
struct probe_target;

enum { AWAIT_VERSION_MIN = 190000 };

struct await {
    uv_loop_t *loop;
    const struct clock *clock;
    const struct probe_target *target; /* lent until await_close */
    void (*reached)(void *arg);
    void *arg;
    struct pgconn *conn; /* owned; NULL: none */
    lsn_t wanted;        /* what to ask for next; 0: nothing */
    usec_t not_before;   /* of the next connection */
    bool closed;
};

/* a is the caller's; reached may ask for the next position at once. */
void await_init(struct await *a, uv_loop_t *loop, const struct clock *clock,
                const struct probe_target *target, void (*reached)(void *arg), void *arg);
/* reached follows when the replica has replayed lsn, or an earlier one that it was asked for before; or never. */
void await_lsn(struct await *a, lsn_t lsn);
/* The node moved, or does not answer: its connection is given up. */
void await_disconnect(struct await *a);
/* The same for good: no callback comes any more. */
void await_close(struct await *a);

#endif
