/* The columns of SHOW CLUSTERS that say what a failover would do, or warn of a danger to data. For status.c only. */
#ifndef TANIST_STATUS_CLUSTERS_H
#define TANIST_STATUS_CLUSTERS_H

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

/* Appends the cells two_primaries, refused_sessions, lost_commits, last_primary,
 * last_primary_because, archive_backlog, archive_segments and archive_wait_ms. */
void status_warnings_cells(struct table *t, const struct cluster *c);

#endif
