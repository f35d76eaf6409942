/* The shell of core/coordination/site_boot.h, and the command SITE RELEASE, which needs no leader. Manager's loop only. */
#ifndef TANIST_CLUSTER_SITE_BOOT_H
#define TANIST_CLUSTER_SITE_BOOT_H

#include "cluster_state.h"

/* Looks for a proof, and logs the begin and the end of a wait. It requires a coordination. */
void cluster_site_boot_tick(struct cluster *c);
/* Returns true if this member's site waits for the standby sites, and for longer than any start does. */
bool cluster_site_boot_waits(const struct cluster *c);
/* Ends the wait of the site cmd->node. Calls done before it returns. */
void cluster_site_boot_release(struct cluster *c, const struct manager_cmd *cmd,
                               manager_done_cb done, void *arg);

#endif
