/* The commands REBUILD and REBUILD ... WAIT. The copy is made by cluster_node_repair.h. Manager's loop only. */
#ifndef TANIST_CLUSTER_REBUILD_H
#define TANIST_CLUSTER_REBUILD_H

#include "cluster_state.h"

/* MANAGER_REBUILD begins a rebuild, and is answered at once. MANAGER_REBUILD_WAIT is answered when
 * that has advanced, and within 30 s: with a line about its progress, with an error if it has
 * failed, or with no text if the copy streams and the old data is gone. This member must lead. */
void cluster_rebuild(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                     void *arg);
/* Answers the waiting commands whose rebuild has advanced. If e is not NULL, all of them fail with it. */
void cluster_rebuild_answer(struct cluster *c, const struct err *e);
/* Ends the copies that are being made. Returns false if there is none. */
bool cluster_rebuild_cancel(struct cluster *c);

#endif
