/* Scenarios: runs whose faults are a fixed list of steps. A step waits for a state of the cluster, so
 * the seed chooses only delays. Every rule of the other runs holds for them too. */
#ifndef TANIST_SIM_SCENARIO_H
#define TANIST_SIM_SCENARIO_H

#include "replication/base/clock.h"

struct sim;

/* Is called after every event of a daemon or a node, until it returns true. */
typedef bool (*sim_step)(struct sim *s);

enum { SIM_STEPS_MAX = 16 };

struct sim_scenario {
    const char *name;
    /* Node 0 is the first primary. Of the replicas, the one with the lowest number is preferred. */
    int nodes, daemons, quorum;
    bool failsafe;
    /* The first step comes at once, and not when the cluster has settled. */
    bool from_start;
    /* Changes the configuration before the daemons start. It may be NULL. */
    void (*configure)(struct sim *s);
    /* NULL ends the list. */
    sim_step steps[SIM_STEPS_MAX];
};

struct sim_script {
    /* NULL: the faults of the run are random. */
    const struct sim_scenario *scenario;
    /* The step that is due, and since when. */
    int step;
    usec_t since;
    /* The daemon that led at the first step, and the next one. */
    int leader, member;
};

/* scenarios_*.c: the failures that seeds have found, each reduced to the steps that cause it. A row without a name ends a list. */
extern const struct sim_scenario sim_command_scenarios[];
extern const struct sim_scenario sim_failover_scenarios[];
extern const struct sim_scenario sim_power_scenarios[];
extern const struct sim_scenario sim_promotion_scenarios[];
extern const struct sim_scenario sim_site_scenarios[];
extern const struct sim_scenario sim_snapshot_scenarios[];

/* scenario.c */
/* Returns scenario k of all lists (borrowed), or NULL after the last one. */
const struct sim_scenario *sim_scenario_at(int k);
/* Gives the run its nodes and daemons, in place of the seed's choice. */
void sim_scenario_init(struct sim *s);
/* Takes the steps that are due. The run fails if a step is left when the faults end. */
void sim_scenario_tick(struct sim *s);

#endif
