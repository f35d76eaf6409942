/* What routing has to know of the nodes of a cluster besides their state: how near they are, which of them a database and user may
 * use at all, how fast they have been, and which have as much in flight as they may. Worker's thread.
 *
 * A node's max_in_flight holds for all workers: a client takes a place before it is given a server there, the server keeps the
 * place while it is linked, and who finds no place waits in the worker's list until one is given back. */
#ifndef TANIST_POOL_SPREAD_H
#define TANIST_POOL_SPREAD_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/core/topology.h"
#include "replication/conf/repl_conf.h"
#include "proxy/core/route/rules.h"
#include "proxy/context/worker_parts.h"

struct lease;
struct pool_group;
struct server;
struct worker;

/* Bit i: node i is outside of the default group, so as a replica it serves only the reads that a rule sends there. */
static inline uint64_t spread_reserved(const struct spread *s)
{
    return ~s->group_nodes[RULE_GROUP_DEFAULT];
}

/* The configuration changed, or the nodes of a cluster did (NULL before the first snapshot). */
void spread_configure(struct worker *w);
void spread_adopt(struct worker *w, int cluster, const struct topology *old);
/* Which nodes the group may use was set anew, or its rules were. */
void spread_group(struct pool_group *g);

/* Bit i: node i has no place. */
uint64_t spread_full(const struct worker *w, int cluster);
/* Returns true if there are nodes with a max_in_flight, and none of them has a place. */
bool spread_all_full(const struct worker *w, int cluster);
/* False: there is none (any more). */
bool spread_take(struct worker *w, int cluster, int node, struct lease *l);
void spread_give(struct worker *w, struct lease *l);
/* The server that the client got has its place now; and gives it back. */
void spread_link(struct server *s, struct lease *l);
void spread_unlink(struct server *s);
/* For a place on any of the `wanted` nodes. */
void spread_wait(struct worker *w, int cluster, struct lease *l, uint64_t wanted);

/* A read took so long there. */
void spread_measure(struct worker *w, int cluster, int node, usec_t took);
/* From the janitor. */
void spread_tick(struct worker *w);

#endif
