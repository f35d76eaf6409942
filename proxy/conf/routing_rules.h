/* The [rule NAME] sections and the groups of nodes: checks after loading, and what a rule changes of the wider settings. */
#ifndef TANIST_CONF_ROUTING_RULES_H
#define TANIST_CONF_ROUTING_RULES_H

#include "proxy/core/route/eligible.h"
#include "proxy_conf.h"

/* Numbers the groups, checks the rules and builds their index. Call it once, after nodes and listeners are complete. */
void routing_rules_build(struct config *c, struct conf_diags *diags);

/* Stores for each group the nodes of `t` that are in it. Without any groups, the default group has every bit. */
void routing_rules_group_nodes(const struct config *c, const struct topology *t,
                               uint64_t out[RULE_GROUPS_MAX]);

/* Returns `wider` with the level and the lag thresholds that the rule sets. r may be NULL. */
struct read_rules routing_rules_apply(const struct rule *r, const struct read_rules *wider);
/* Gives `lag` the thresholds of `reads`, and keeps its record of the nodes that are over them. */
void routing_rules_set_lag(struct route_lag *lag, const struct read_rules *reads);
/* Puts the rule's groups and when_no_replica into `scope`, which then borrows r and group_nodes. */
void routing_rules_steer(const struct rule *r, const uint64_t group_nodes[RULE_GROUPS_MAX],
                         struct route_scope *scope);

/* Writes the conditions or the actions that differ from their defaults: "user = report; listener = main". */
enum rule_part { RULE_CONDITIONS = 1, RULE_ACTIONS };
void routing_rules_describe(const struct rule *r, enum rule_part part, char *out, size_t cap);

/* Returns the name of the listener that accepted a socket, or "" if it is not configured any more. Borrowed from c. */
const char *routing_rules_listener(const struct config *c, int fd);

#endif
