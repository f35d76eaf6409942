/* The command SITE TAKEOVER, which needs no leader (core/decide/site_takeover.h). Manager's loop only. */
#ifndef TANIST_CLUSTER_TAKEOVER_H
#define TANIST_CLUSTER_TAKEOVER_H

#include "cluster_state.h"

/* Starts the takeover by the site cmd->node. `done` comes when that site has the primary. */
void cluster_takeover(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                      void *arg);
/* Returns 0 if the site of `node` could take over now, or else that refusal. With assumes_loss, the active site counts as lost. */
int cluster_takeover_check(const struct cluster *c, int node, bool assumes_loss, struct err *e);
/* Ends the command if it has succeeded or failed. Call it after each decision. */
void cluster_takeover_tick(struct cluster *c);
/* Ends the command with e, if one waits. A takeover that is recorded goes on. */
void cluster_takeover_end(struct cluster *c, const struct err *e);

#endif
