/* Runs with standby sites (--sites): the layout, cuts of the link, moves, and the rules. */
#ifndef TANIST_SIM_SITES_H
#define TANIST_SIM_SITES_H

#include <stdbool.h>

#include "replication/base/clock.h"
#include "replication/base/prng.h"

struct failover;
struct repl_conf;
struct sim;

struct sim_sites {
    /* The number of sites; 0 in other runs. */
    int n;
    struct prng prng;
    /* The site that is cut off from the others, or 0. */
    int cut;
    usec_t cut_at, move_at;
    int moves;
};

/* Replaces the number of nodes, and the mode, by ones that suit several sites. */
void sim_sites_configure(struct sim *s);
/* Places the nodes. The last ones are at the standby sites. */
void sim_sites_init(struct sim *s);
/* Adds the sites to the settings of a daemon. */
void sim_sites_set(const struct sim *s, int daemon, struct repl_conf *conf);
/* Cuts and mends links, and orders moves. */
void sim_sites_tick(struct sim *s);
/* Checks a run after each of its steps. */
void sim_sites_check_run(struct sim *s, const struct failover *f);
/* Returns true if a remote node is the only relay of its site, or streams from that relay. */
bool sim_sites_in_place(const struct sim *s, int node, int primary);

#endif
