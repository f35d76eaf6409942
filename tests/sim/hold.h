/* tanist hold on and off, at random moments of the faults. I12: between the success of the first and the call of the second, no client
 * hears of a commit, and no node is promoted, started or repaired. */
#ifndef TANIST_SIM_HOLD_H
#define TANIST_SIM_HOLD_H

#include "daemon.h"
#include "etcd.h"
#include "replication/base/prng.h"

enum sim_hold_state { HOLD_UNWANTED = 0, HOLD_ASKED, HOLD_CONFIRMED };

struct sim_hold {
    /* The run draws holds. */
    bool on;
    struct prng prng;
    enum sim_hold_state state;
    /* When the operator gives the next command, and stops the primary (0: not in this hold). */
    usec_t at, work_at;
    /* By daemon: the commands without an answer, and the process that has them. */
    int unanswered[SIM_DAEMONS_MAX];
    uint64_t boot[SIM_DAEMONS_MAX];
    /* The daemons that the answer has named as silent, or whose keys were deleted in quorum mode. */
    uint64_t named;
    long asked, confirmed;
};

/* Decides whether the run has holds. */
void sim_hold_init(struct sim *s);
/* Gives the command that is due. */
void sim_hold_tick(struct sim *s);
/* Asks this daemon for a hold, which lasts until hold.at. */
void sim_hold_ask(struct sim *s, struct sim_daemon *d);
/* Rules: a client of d hears of a commit; d orders a promotion or calls node_command. */
void sim_hold_check_commit(struct sim *s, const struct sim_daemon *d);
void sim_hold_check_change(struct sim *s, const struct sim_daemon *d, int node, const char *what);

#endif
