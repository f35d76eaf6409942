/* The daemons' shares of the connections of one node (shares.c). */
#ifndef TANIST_SIM_SHARES_H
#define TANIST_SIM_SHARES_H

#include "replication/base/prng.h"
#include "proxy/core/node_share.h"
#include "etcd.h"

struct sim_sharer {
    /* Of the process; 0: there is none. */
    uint64_t boot;
    /* CONFIRMS is the claim query that follows a regular one at once, for a higher limit. */
    enum { SHARER_WAITS = 0, SHARER_READS, SHARER_CONFIRMS } phase;
    struct node_share share;
    struct node_claim claim;
    /* When the last regular claim query began, and when the node got the claim (0: it has none). */
    usec_t asked_at, claimed_at;
    int open, wanted;
};

struct sim_shares {
    struct prng prng;
    int connections_max, direct;
    uint64_t incarnation;
    /* When the clients change next; when they, the daemons or the links did last; when a claim was last missing. */
    usec_t change_at, changed_at, apart_at;
    struct sim_sharer of[SIM_DAEMONS_MAX];
};

void sim_shares_init(struct sim *s);
/* Lets every daemon take a step, and checks the rules. */
void sim_shares_step(struct sim *s);

#endif
