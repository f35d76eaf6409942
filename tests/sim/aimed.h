/* Aimed runs: small clusters whose faults strike just after an order or a record, while an operator gives commands at random. They
 * find more faults in a second than the others. */
#ifndef TANIST_SIM_AIMED_H
#define TANIST_SIM_AIMED_H

#include "daemon.h"

struct sim_aimed {
    bool on;
    /* The share of orders and records that a fault follows, the kinds of these faults, and their number so far. */
    uint32_t percent, kinds;
    int faults;
    /* The kinds of commands, and the end of a maintenance or a pause that one has begun (0: none has). */
    uint32_t commands;
    usec_t maintenance_until, pause_until;
};

/* Draws the kinds of faults and commands. */
void sim_aimed_init(struct sim *s);
/* Returns true while the run draws them. */
bool sim_aimed_now(const struct sim *s);
/* Gives the leader a command, now and then. */
void sim_aimed_tick(struct sim *s, struct sim_daemon *leader);

#endif
