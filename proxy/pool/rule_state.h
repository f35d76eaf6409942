/* What a worker keeps for each routing rule: its counters, and the queue for its max_in_flight. Worker's thread.
 *
 * max_in_flight holds for all workers: a request takes a slot from a shared count. A slot that is released while requests wait goes
 * to the next worker that has any, in turn, and there to the oldest. So neither a new request nor a busy worker can starve them.
 *
 * A state is found by the rule's name and lives as long as the worker, so pointers to it and its counters outlast a reload. */
#ifndef TANIST_POOL_RULE_STATE_H
#define TANIST_POOL_RULE_STATE_H

#include <stdint.h>

#include <uthash.h>

#include "replication/base/list.h"
#include "replication/conf/repl_conf.h"
#include "proxy/core/route/route.h"
#include "proxy/core/route/rules.h"

struct lease;
struct limit;
struct worker;

enum rule_counter {
    RULE_REQUESTS = 0,
    RULE_ON_PRIMARY,
    RULE_REFUSED,
    RULE_WAITED,
    RULE_REJECTED,
    RULE_TIMEOUTS,
    RULE_IN_FLIGHT,
    RULE_COUNTER_NR
};

struct rule_state {
    UT_hash_handle hh;
    char name[RULE_NAME_MAX];
    /* Borrowed from the worker's configuration; NULL if a reload has removed the rule. */
    const struct rule *rule;
    /* The position in the configuration that had the rule last. */
    int index;
    /* Which replicas are over the rule's lag thresholds, by cluster. */
    struct route_lag lag[REPL_CLUSTERS_MAX];
    struct limit *limit;
    struct list queue;
    uint64_t counters[RULE_COUNTER_NR];
};

/* Adopts w->conf. Call it before any client runs with that configuration. */
void rule_states_configure(struct worker *w);
/* Ends the waits that the new configuration has no reason for. Call it when the worker has adopted all of it. */
void rule_states_wake(struct worker *w);
void rule_states_fini(struct worker *w);

/* Takes a slot if one is free and nobody waits for it. The lease must hold none. */
bool rule_slot_take(struct rule_state *s, struct lease *l);
/* Returns the rule in whose queue the lease stands, or NULL. */
struct rule_state *rule_awaited(const struct lease *l);
/* Leaves the queue, or gives the slot back. Does nothing if there is neither. */
void rule_slot_release(struct worker *w, struct lease *l);
/* Offers free slots to those who wait, by messages. Call it after joining the queue. The janitor
 * calls it too, in case a message could not be sent. */
void rule_state_offer(struct worker *w, struct rule_state *s);

#endif
