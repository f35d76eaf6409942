/* Runs the action status of node_command now and then, on every member. Broken ssh access would otherwise show only when a server
 * must be started. Manager's loop only. */
#ifndef TANIST_NODE_COMMAND_CHECK_H
#define TANIST_NODE_COMMAND_CHECK_H

struct cluster;

/* Call about once a second. The result is in command_check of each node. */
void node_command_check_tick(struct cluster *c);
/* Returns the program and libraries that were replaced since the node's server has loaded them
 * (borrowed). It is "" if the last check has found none, or if the server has restarted since. */
const char *node_command_check_replaced(const struct cluster *c, int node);

#endif
