/* The command SITE START. After a reboot, the servers of a standby site wait for a leader, and the takeover that would give them one
 * needs their positions. So any member starts them on command. Manager's loop only. */
#ifndef TANIST_CLUSTER_SITE_START_H
#define TANIST_CLUSTER_SITE_START_H

#include "cluster_state.h"

/* Starts the stopped replicas of the site cmd->node, unless the cluster can have a leader that does so. `done` comes when they have
 * replayed their WAL. A node that does not start is named in the report, and is no error. */
void cluster_site_start(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                        void *arg);
/* Goes on with the command, if one waits. Call it after each decision. */
void cluster_site_start_tick(struct cluster *c);
/* Ends the command with e, if one waits. The starts go on. */
void cluster_site_start_end(struct cluster *c, const struct err *e);

#endif
