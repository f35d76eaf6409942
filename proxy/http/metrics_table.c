#include "metrics_table.h"

#include <stddef.h>

#include "replication/base/attrs.h"

#define MS 1e-3
#define US 1e-6

#define COUNT(name_, source_, labels_, ...)                                                 \
    {                                                                                       \
        .name = name_, .type = METRIC_COUNTER, .source = FROM_##source_, .labels = labels_, \
        __VA_ARGS__                                                                         \
    }
#define GAUGE(name_, source_, labels_, ...)                                               \
    {                                                                                     \
        .name = name_, .type = METRIC_GAUGE, .source = FROM_##source_, .labels = labels_, \
        __VA_ARGS__                                                                       \
    }
#define TIMES(name_, ...)                                                                        \
    {                                                                                            \
        .name = name_, .type = METRIC_HISTOGRAM, .source = FROM_TIMES, .labels = "", __VA_ARGS__ \
    }

const struct metric metrics[] = {
    /* The daemon */
    GAUGE("tanist_build_info", DAEMON, "version", .column = "one",
          .help = "Always 1; the version is a label."),
    GAUGE("tanist_clients", DAEMON, "", .column = "clients", .help = "Client connections."),
    GAUGE("tanist_clients_max", DAEMON, "", .column = "clients_max",
          .help = "Client connections that may be open at a time (max_client_conn)."),
    GAUGE("tanist_paused", DAEMON, "", .column = "paused",
          .help = "1 while PAUSE holds all databases."),
    GAUGE("tanist_databases_paused", DAEMON, "", .column = "databases_paused",
          .help = "Databases that PAUSE or KILL holds by name."),
    GAUGE("tanist_config_last_reload_successful", DAEMON, "", .column = "reload_ok",
          .help = "1 if the last reload took the configuration over."),
    GAUGE("tanist_config_last_reload_success_timestamp_seconds", DAEMON, "",
          .column = "reloaded_at",
          .help = "When the configuration in force was loaded, in Unix time."),
    COUNT("process_cpu_seconds_total", DAEMON, "", .column = "cpu",
          .help = "CPU time of the process, user and system."),
    GAUGE("process_open_fds", DAEMON, "", .column = "fds", .help = "Open file descriptors."),
    GAUGE("process_max_fds", DAEMON, "", .column = "fds_max",
          .help = "File descriptors that may be open at a time."),
    GAUGE("process_resident_memory_bytes", DAEMON, "", .column = "resident",
          .help = "Memory in RAM."),
    GAUGE("process_virtual_memory_bytes", DAEMON, "", .column = "virtual",
          .help = "Address space in use."),
    GAUGE("process_start_time_seconds", DAEMON, "", .column = "started_at",
          .help = "When the process started, in Unix time."),
    GAUGE("tanist_memory_bytes", MEMORY, "name", .column = "memtotal",
          .help = "Memory by what it is used for, as in SHOW MEM."),

    /* Clusters */
    GAUGE("tanist_cluster_primary_known", CLUSTERS, "cluster", .column = "writer", .is = "",
          .help = "1 if there is a primary that gets writes; 0: clients that write wait."),
    GAUGE("tanist_cluster_can_write", CLUSTERS, "cluster", .column = "can_write",
          .help = "1 if a client that comes now can write; 0: tanist status ends with 6."),
    GAUGE("tanist_cluster_ready", CLUSTERS, "cluster", .column = "ready",
          .help = "1 if clients can write or are held for a moment, as /readyz says."),
    GAUGE("tanist_cluster_accepts_logins", CLUSTERS, "cluster", .column = "accepts_logins",
          .help = "0 if new clients get 57P03, so that they try another member."),
    GAUGE("tanist_cluster_state_info", CLUSTERS, "cluster,write_reason,failover_reason",
          .column = "cluster", .is = "",
          .help = "Always 1; the reasons of SHOW CLUSTERS are labels."),
    GAUGE("tanist_cluster_healthy", CLUSTERS, "cluster", .column = "healthy",
          .help = "1 if clients can write, and the primary and this tanist need no attention."),
    GAUGE("tanist_cluster_failover_possible", CLUSTERS, "cluster", .column = "failover_possible",
          .help = "1 if a failover would work now."),
    GAUGE("tanist_cluster_failover_safe", CLUSTERS, "cluster", .column = "failover_safe",
          .help = "1 if a failover now would lose no acknowledged write."),
    GAUGE("tanist_cluster_quorum_yielded", CLUSTERS, "cluster", .column = "quorum_yielded",
          .help = "1 while commits are unprotected because the quorum has yielded."),
    GAUGE("tanist_cluster_maintenance", CLUSTERS, "cluster", .column = "mode", .is = "maintenance",
          .help = "1 during maintenance: nothing is promoted by itself."),
    GAUGE("tanist_cluster_timeline", CLUSTERS, "cluster", .column = "timeline",
          .help = "Timeline of the primary."),
    GAUGE("tanist_cluster_epoch", CLUSTERS, "cluster", .column = "epoch",
          .help = "Number of the present assignment of the primary."),
    COUNT("tanist_failovers_total", RUNS, "cluster,kind,result", .column = "runs",
          .help = "Failovers and switchovers that ended, done or aborted."),
    COUNT("tanist_writes_held_seconds_total", RUNS, "cluster,kind,result", .column = "held_us",
          .scale = US, .help = "Time for which failovers and switchovers held writes."),
    GAUGE("tanist_cluster_decides", MEMBERS, "cluster", .column = "decides",
          .help = "1 if this tanist is the leader of the cluster. Only with [coordination]."),
    GAUGE("tanist_cluster_write_permit", MEMBERS, "cluster", .column = "may_write",
          .help = "1 if this tanist may send writes to the primary. Only with [coordination]."),

    /* Nodes */
    GAUGE("tanist_node_up", NODES, "cluster,node", .column = "state", .is = "ok",
          .help = "1 if the node answers probes."),
    GAUGE("tanist_node_primary", NODES, "cluster,node", .column = "role", .is = "primary",
          .help = "1 if the node reports that it is a primary."),
    GAUGE("tanist_node_readable", NODES, "cluster,node", .column = "readable",
          .help = "1 if reads may go there now."),
    GAUGE("tanist_node_lag_seconds", NODES, "cluster,node", .column = "lag_ms", .scale = MS,
          .help = "How far a replica is behind the primary."),
    GAUGE("tanist_node_lag_bytes", NODES, "cluster,node", .column = "lag_bytes",
          .help = "The same in bytes of WAL."),
    GAUGE("tanist_node_probe_duration_seconds", NODES, "cluster,node", .column = "probe_ms",
          .scale = MS, .help = "How long the last probe took."),
    COUNT("tanist_node_probes_total", NODES, "cluster,node", .column = "probes", .help = "Probes."),
    COUNT("tanist_node_probe_failures_total", NODES, "cluster,node", .column = "probe_failures",
          .help = "Probes that failed."),
    GAUGE("tanist_node_drained", SPREAD, "cluster,node", .column = "drained",
          .help = "1 if DRAIN has taken the node out of the reads."),
    GAUGE("tanist_node_ejected", SPREAD, "cluster,node", .column = "ejected_ms", .is = "",
          .help = "1 if the node gets no reads because it answers worse than the others."),
    COUNT("tanist_node_requests_total", TRAFFIC, "cluster,node", .fixed = "kind=\"read\"",
          .column = "reads",
          .help = "Requests sent to the node: statements, or batches of the extended protocol."),
    COUNT("tanist_node_requests_total", TRAFFIC, "cluster,node", .fixed = "kind=\"write\"",
          .column = "writes"),
    GAUGE("tanist_node_requests_in_flight", TRAFFIC, "cluster,node", .column = "in_flight",
          .help = "Requests that the node has not answered yet."),
    GAUGE("tanist_node_server_connections", TRAFFIC, "cluster,node", .column = "servers",
          .help = "Server connections to the node."),
    COUNT("tanist_node_connects_total", TRAFFIC, "cluster,node", .column = "connects",
          .help = "Server connections that were tried."),
    COUNT("tanist_node_connect_failures_total", TRAFFIC, "cluster,node",
          .column = "connect_failures", .help = "Server connections that could not be made."),

    /* Pools */
    GAUGE("tanist_pool_clients", POOLS, "database,user", .fixed = "state=\"active\"",
          .column = "cl_active", .help = "Clients of a pool; waiting: for a server connection."),
    GAUGE("tanist_pool_clients", POOLS, "database,user", .fixed = "state=\"waiting\"",
          .column = "cl_waiting"),
    GAUGE("tanist_pool_server_connections", POOLS, "database,user", .fixed = "state=\"active\"",
          .column = "sv_active", .help = "Server connections of a pool, at all nodes."),
    GAUGE("tanist_pool_server_connections", POOLS, "database,user", .fixed = "state=\"idle\"",
          .column = "sv_idle"),
    GAUGE("tanist_pool_server_connections", POOLS, "database,user", .fixed = "state=\"login\"",
          .column = "sv_login"),
    GAUGE("tanist_pool_longest_wait_seconds", POOLS, "database,user", .column = "wait_us",
          .scale = US, .help = "How long the client that waits longest has waited."),

    /* Databases */
    COUNT("tanist_statements_total", DATABASES, "database", .column = "total_query_count",
          .help = "Statements."),
    COUNT("tanist_transactions_total", DATABASES, "database", .column = "total_xact_count",
          .help = "Transactions; a statement outside of one counts as one."),
    COUNT("tanist_logins_total", DATABASES, "database", .column = "total_client_login_count",
          .help = "Client logins."),
    COUNT("tanist_received_bytes_total", DATABASES, "database", .column = "total_received",
          .help = "Bytes received from clients."),
    COUNT("tanist_sent_bytes_total", DATABASES, "database", .column = "total_sent",
          .help = "Bytes sent to clients."),
    COUNT("tanist_statement_seconds_total", DATABASES, "database", .column = "total_query_time",
          .scale = US, .help = "Time that statements took."),
    COUNT("tanist_transaction_seconds_total", DATABASES, "database", .column = "total_xact_time",
          .scale = US, .help = "Time that transactions took."),
    COUNT("tanist_wait_seconds_total", DATABASES, "database", .column = "total_wait_time",
          .scale = US, .help = "Time that clients waited for a server connection."),
    COUNT("tanist_retries_total", DATABASES, "database", .column = "total_retries",
          .help = "Statements that ran again on another node, unseen by the client."),
    COUNT("tanist_holds_total", DATABASES, "database", .column = "total_held",
          .help = "Times that a client waited because there was no primary."),
    COUNT("tanist_transactions_lost_total", DATABASES, "database", .column = "total_lost",
          .help = "Transactions that a lost server connection ended (SQLSTATE 40001)."),
    COUNT("tanist_commits_in_doubt_total", DATABASES, "database", .column = "total_in_doubt",
          .help = "Commits whose outcome is unknown (SQLSTATE 08007)."),
    COUNT("tanist_commits_resolved_total", DATABASES, "database", .column = "total_resolved",
          .help = "Commits whose answer was lost, and that were found to be there."),
    COUNT("tanist_timeouts_total", DATABASES, "database", .column = "total_timeouts",
          .help = "Requests cancelled and clients disconnected by a time limit."),
    COUNT("tanist_weak_commits_total", DATABASES, "database", .column = "total_weak_commits",
          .help = "Quorum mode: transactions acknowledged with synchronous_commit below on."),
    COUNT(
        "tanist_shared_reads_total", DATABASES, "database", .column = "total_shared_reads",
        .help =
            "Reads that were sent behind the request of another client, on its server connection."),
    COUNT("tanist_shared_sends_total", DATABASES, "database", .column = "total_shared_sends",
          .help = "Sends that carried such reads."),
    COUNT("tanist_shared_reads_repeated_total", DATABASES, "database",
          .column = "total_shared_repeats",
          .help = "Shared reads that ran again on a connection of their own."),

    /* Routing */
    COUNT("tanist_routes_total", ROUTES, "reason", .column = "count",
          .help = "Requests by the reason that decided where they went, as in SHOW ROUTES."),
    COUNT("tanist_classes_total", CLASSES, "class", .column = "count",
          .help = "Requests by what their text was taken for, as in SHOW ROUTES."),
    COUNT("tanist_rule_requests_total", RULES, "rule", .column = "requests",
          .help = "Requests that the rule applied to."),
    COUNT("tanist_rule_primary_requests_total", RULES, "rule", .column = "primary",
          .help = "Those of them that ran on the primary."),
    COUNT("tanist_rule_refused_total", RULES, "rule", .column = "refused",
          .help = "Statements that the rule refused (SQLSTATE 42501)."),
    COUNT("tanist_rule_waits_total", RULES, "rule", .column = "waited",
          .help = "Requests that waited for max_in_flight of the rule."),
    COUNT("tanist_rule_rejected_total", RULES, "rule", .column = "rejected",
          .help = "Requests that failed at max_in_flight (SQLSTATE 53400)."),
    COUNT("tanist_rule_timeouts_total", RULES, "rule", .column = "timeouts",
          .help = "Requests of the rule that query_timeout cancelled."),
    GAUGE("tanist_rule_requests_in_flight", RULES, "rule", .column = "in_flight",
          .help = "Requests that count against max_in_flight now."),
    GAUGE("tanist_rule_requests_waiting", RULES, "rule", .column = "waiting",
          .help = "Requests that wait for max_in_flight now."),

    /* Times */
    TIMES("tanist_statement_duration_seconds", .column = "statements",
          .help = "Time from sending a statement to a node until its answer is complete."),
    TIMES("tanist_transaction_duration_seconds", .column = "transactions",
          .help = "Time from the first statement of a transaction until its end."),
    TIMES("tanist_wait_duration_seconds", .column = "waits",
          .help = "Time that clients waited for a server connection, of those that had to."),
};
const int n_metrics = (int)ARRAY_LEN(metrics);
