/* Power losses soon after a change of the primary. The old primary's host is still off then, or has only just returned. */
#ifndef TANIST_SIM_POWER_H
#define TANIST_SIM_POWER_H

#include "daemon.h"
#include "replication/base/prng.h"

enum sim_power_step {
    /* The run has no such faults. */
    POWER_NEVER = 0,
    POWER_AWAITS_CHANGE,
    POWER_AWAITS_SUCCESSOR,
    POWER_AWAITS_LOSS,
    /* One replica will be the last that receives WAL, and then lose power together with the primary. */
    POWER_AWAITS_LAG,
    POWER_AWAITS_UNEVEN_LOSS
};

struct sim_power {
    struct prng prng;
    enum sim_power_step step;
    /* The faults of faults.c do not strike beside these, so the quorum is mostly complete at a loss. */
    bool only;
    /* When the step is due. A successor is awaited until then. */
    usec_t at;
    int old_primary, last_replica;
    /* All hosts have lost power after a failover, and after a switchover. */
    bool switchover;
    long after_failover, after_switchover;
};

/* Decides whether the run has these faults. Call it before sim_history_init(). */
void sim_power_init(struct sim *s);
/* Takes the step that is due. */
void sim_power_tick(struct sim *s);
/* The primary's host loses power during a large transaction, whose WAL has reached no replica. */
void sim_power_lose_primary(struct sim *s, int primary);

#endif
