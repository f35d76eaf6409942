/* Read-only rows about the control plane for the console, the CLI and HTTP. Manager thread. The caller owns the tables
 * returned (table_free). Column names and order are part of the interface; new ones go to the end. */
#ifndef TANIST_STATUS_H
#define TANIST_STATUS_H

#include "replication/base/table.h"
#include "replication/core/decide/readiness.h"
#include "replication/core/decide/sync_standbys.h"

struct manager;

/* cluster, node, host, port, role, state, readable, reason, timeline, lag_ms, lag_bytes, replay_lsn, weight, zone,
 * last_probe_ms, probe_ms, probes, probe_failures, server_version, epoch_since */
struct table *status_nodes(struct manager *m);
/* cluster, node, share, ejected_ms, returns_ms, drained, max_in_flight, patroni: the end of SHOW NODES */
struct table *status_spread(struct manager *m);
/* cluster, node, repair, repair_percent, repair_note, repair_error: they follow in SHOW NODES */
struct table *status_repairs(struct manager *m);
/* Returns further columns of SHOW NODES: cluster, node, differs, node_command_error, collation,
 * replaced_files and warning. */
struct table *status_differences(struct manager *m);

/* cluster, node, eligible, reason, lag_ms, lag_bytes, max_lag_ms, max_lag_bytes, resume_ms, resume_bytes, received_lsn,
 * replay_lsn, writer_lsn, streaming, paused, zone, weight, share, ejected_ms, returns_ms, drained */
struct table *status_lag(struct manager *m);

/* cluster, member, address, here, decides, since, since_ms, may_decide, state, writer, permit_ms, if_lost, version, reason, may_write: nothing of clusters
 * that have this tanist alone. */
struct table *status_members(struct manager *m);

/* cluster, node, slot, type, purpose, active, restart_lsn, kept_bytes, holds_xmin, state, advice */
struct table *status_slots(struct manager *m);
/* cluster, site, role, nodes, relay, candidate, loss_ms, loss_bytes */
struct table *status_sites(struct manager *m);
struct cluster;
/* Appends the advice to take over, if the active site seems lost. text must be a string. */
void status_sites_advise(const struct cluster *c, char *text, size_t cap);

/* time, level, event, cluster, node, message, id: the newest last, at most 1000 kept. */
struct table *status_events(struct manager *m);
/* Those with a larger id; the id of the last one. */
struct table *status_events_after(struct manager *m, int64_t id);
int64_t status_last_event(struct manager *m);

/* Returns the rows of SHOW CHANGES, as far as this member knows them. */
struct table *status_changes(struct manager *m);
/* Returns the same changes in the form for another member, which passes them to the next function. */
struct table *status_change_records(struct manager *m);
/* Adds what the records tell to this member's changes. */
void status_learn_changes(struct manager *m, const struct table *records);

/* cluster, state, since_ms, deadline_ms, epoch, writer, candidate, reason, last_moves */
struct table *status_failover(struct manager *m);

/* cluster, kind (failover, switchover), result (done, aborted), runs, held_us: since the start, for metrics. */
struct table *status_runs(struct manager *m);

/* As PostgreSQL numbers them, 150004; 0: not known. */
int status_server_version(const struct manager *m, int cluster, int node);
/* The nodes of one configured cluster by their part in synchronous replication. */
struct sync_nodes status_sync_nodes(const struct manager *m, int cluster);
bool status_maintenance(const struct manager *m, int cluster);

/* cluster, epoch, version, timeline, writer, mode, authority, failover_possible, because, system_identifier, nodes, quorum,
 * failover_safe, safe_because, weak_commits, verdict, advice, can_write, write_reason, write_because, failover_reason,
 * ready, accepts_logins, healthy, quorum_yielded, losable_zones, blocking_zones, and those of status_clusters.h.
 * stopping: the daemon has begun a planned stop. */
struct table *status_clusters(struct manager *m, bool stopping);
/* survives_host_loss, host_loss_reason, host_loss_because: one row for each cluster, in the same order. */
struct table *status_host_loss(struct manager *m);
/* Returns the column reindex, with one row for each cluster in the order of status_clusters(). */
struct table *status_reindex(struct manager *m);
/* Gives later assessments a fact that only the proxy has. Bit i: a background query of cluster i
 * fails although its primary runs. */
void status_note_failed_checks(struct manager *m, uint64_t clusters);
/* Adds a row of SHOW FAILED_CHECKS for each journal that cannot be written. */
void status_add_failed_journals(struct manager *m, struct table *t);
/* The same for one cluster whose logins are refused because its rules are not known. */
void status_note_no_rules(struct manager *m, int cluster, bool no_rules);
/* The assessment behind these columns, of one configured cluster. */
struct readiness status_readiness(struct manager *m, int cluster, bool stopping);

#endif
