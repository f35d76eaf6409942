/* Runs one IDENTIFY_SYSTEM over a connection of its own (core/observe/replica_timeline.h). A probe owns it; manager's loop only.
 *
 * The connection has replication=database. So the role needs REPLICATION, but the probe's line in pg_hba.conf suffices. */
#ifndef TANIST_IDENTIFY_H
#define TANIST_IDENTIFY_H

#include "replication/core/observe/replica_timeline.h"
#include "pgcontrol.h"

/* The answer is NULL after a failure, which e describes. The connection is closed by then. */
typedef void (*identify_cb)(void *arg, const struct replica_identity *answer, const struct err *e,
                            enum pgconn_fail fail);

struct identify {
    struct pgcontrol control;
    usec_t deadline;
    identify_cb on_done;
    void *arg;
};

void identify_init(struct identify *q, uv_loop_t *loop, const struct clock *clock,
                   identify_cb on_done, void *arg);
/* Sends IDENTIFY_SYSTEM to the server that `to` names. No earlier request may be under way. The callback comes once,
 * never from within the call. */
void identify_start(struct identify *q, const struct pgconn_target *to, usec_t timeout);
/* Cancels the running request, if any. No callback follows. */
void identify_cancel(struct identify *q);

#endif
