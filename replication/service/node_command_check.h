/* Runs the action status of node_command now and then, on every member. Broken ssh access would otherwise show only when a server
 * must be started. Manager's loop only. */
#ifndef TANIST_NODE_COMMAND_CHECK_H
#define TANIST_NODE_COMMAND_CHECK_H

struct cluster;

/* Call about once a second. The result is in command_check of each node. */
void node_command_check_tick(struct cluster *c);

#endif
