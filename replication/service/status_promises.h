/* The columns of SHOW CLUSTERS that say what a failover would do. For status.c only. */
#ifndef TANIST_STATUS_PROMISES_H
#define TANIST_STATUS_PROMISES_H

struct cluster;
struct readiness;
struct table;

/* Each appends its cells. `r` must be the cluster's last assessment. */

/* because. */
void status_because_cell(struct table *t, const struct cluster *c, const struct readiness *r);
/* quorum, failover_safe, safe_because and weak_commits. */
void status_quorum_cells(struct table *t, const struct cluster *c, const struct readiness *r);
/* quorum_yielded, losable_zones and blocking_zones. */
void status_protection_cells(struct table *t, const struct cluster *c, const struct readiness *r);

#endif
