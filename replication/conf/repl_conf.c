#include "repl_conf.h"

#include <stdio.h>

#include "replication/base/secret_file.h"
#include "replication/base/str.h"
#include "replication/core/observe/collation_versions.h"
#include "replication/pg/passfile.h"
#include "replication/pg/pgconn.h"
#include "repl_conf_coordination.h"
#include "repl_conf_discover.h"
#include "repl_conf_quorum.h"
#include "repl_conf_sites.h"

#define ROW(type_, member) \
    .name = #member, .offset = offsetof(type_, member), .size = sizeof(((type_ *)0)->member)

static const char *const mode_values[] = {"automatic", "manual", "follow", NULL};
static const char *const profile_values[] = {"fast", "conservative", NULL};
static const char *const demote_values[] = {"off", "sql", NULL};
static const char *const rebuild_values[] = {"manual", "automatic", NULL};
static const char *const zone_values[] = {"any", "other", NULL};
static const char *const sync_values[] = {"off", "quorum", "auto", NULL};
static const char *const lost_values[] = {"error", "disconnect", NULL};
static const char *const resolution_values[] = {"off", "transactions", "on", NULL};

static const char *const weak_values[] = {"mark", "refuse", "allow", NULL};

static const struct conf_setting cluster_rows[] = {
    {ROW(struct cluster_conf, monitor), .type = CONF_STRING, .def = "dbname=postgres",
     .flags = CONF_RELOAD | CONF_SECRET,
     .doc = "Connection string, without host and port, for the control connections to every node. "
            "The role needs pg_monitor, and more for failover (see servers.md). An sslmode of "
            "require or higher is also the minimum for all other connections to nodes."},
    {ROW(struct cluster_conf, password_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File whose first line is the password of the role in monitor. It overrides all other "
            "passwords of that role. If a node refuses the new password after a reload, tanist "
            "tries the previous one."},
    {ROW(struct cluster_conf, check_interval), .type = CONF_DURATION, .def = "500ms", .unit = "ms",
     .min = 10 * USEC_PER_MS, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "Time between two probes of a healthy node."},
    {ROW(struct cluster_conf, check_timeout), .type = CONF_DURATION, .def = "1s", .unit = "ms",
     .min = 10 * USEC_PER_MS, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long a probe may take, including the connection. The round trips to a distant "
            "node (10 ms or more) are added."},
    {ROW(struct cluster_conf, check_misses), .type = CONF_INT, .def = "3", .min = 1, .max = 100,
     .flags = CONF_RELOAD,
     .doc = "A node is down after this many unanswered probes in a row. A refused connection needs "
            "only one more probe."},
    {ROW(struct cluster_conf, replication_user), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "User in primary_conninfo of a replica that is pointed at a new primary. Empty: keep "
            "what the replica has."},
    {ROW(struct cluster_conf, patroni_ca_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "CA certificates in PEM for Patroni's REST API. Empty: the system's."},
    {ROW(struct cluster_conf, equal_collation_versions), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Comma-separated groups of libc or ICU versions that you have checked to sort text "
            "alike, such as 2.36 2.41, 153.120 153.128. Otherwise a replica with another version "
            "than the primary serves no reads of the databases that use the library."},
};

static const struct conf_setting node_rows[] = {
    {ROW(struct node_conf, cluster), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "The node's cluster, if there are several."},
    {ROW(struct node_conf, host), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REQUIRED,
     .doc = "Host name, address, or directory of a Unix socket."},
    {ROW(struct node_conf, port), .type = CONF_INT, .def = "5432", .min = 1, .max = 65535,
     .flags = CONF_RELOAD, .doc = "Port of the node."},
    {ROW(struct node_conf, discover), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "on: each address of host is a node, named SECTION@ADDRESS, with the settings of this "
            "section. tanist never promotes or changes such a node."},
    {ROW(struct node_conf, weight), .type = CONF_INT, .def = "1", .min = 0, .max = 1000,
     .flags = CONF_RELOAD,
     .doc = "Share of the reads, relative to other replicas. 0: only reads that no other replica "
            "can serve."},
    {ROW(struct node_conf, zone), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Location of the node, as any word. [routing] and [failover] refer to zones."},
    {ROW(struct node_conf, group), .type = CONF_STRING, .def = "default", .flags = CONF_RELOAD,
     .doc = "Comma-separated groups of the node. A replica outside of the group default serves "
            "only the reads that a [rule] sends there. Groups do not affect failover."},
    {ROW(struct node_conf, tags), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Tags for health checks with Patroni's tag_ arguments, such as dc=east, tier=1."},
    {ROW(struct node_conf, max_in_flight), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Maximum number of concurrent statements and transactions. Further reads use other "
            "replicas, or wait if all are full. 0: no limit."},
    {ROW(struct node_conf, promotable), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Whether the node may become primary."},
    {ROW(struct node_conf, priority), .type = CONF_INT, .def = "0", .min = -1000, .max = 1000,
     .flags = CONF_RELOAD,
     .doc = "The candidate with the highest priority is promoted. It first fetches the WAL that "
            "a more advanced replica has."},
    {ROW(struct node_conf, patroni), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "URL of the node's Patroni, such as http://10.0.0.1:8008. Set it for every node. "
            "tanist then follows Patroni, and sends writes only to its leader."},
};

static const struct conf_setting failover_rows[] = {
    {ROW(struct failover_conf, mode), .type = CONF_ENUM, .def = "automatic", .values = mode_values,
     .flags = CONF_RELOAD,
     .doc = "automatic: promote a replica when the primary is down. manual: only by command. "
            "follow: never change anything, "
            "another manager does it."},
    {ROW(struct failover_conf, synchronous), .type = CONF_ENUM, .def = "auto",
     .values = sync_values, .flags = CONF_RELOAD,
     .doc = "quorum: commits wait for replicas, so a failover loses no acknowledged commit. tanist "
            "manages synchronous_standby_names. auto: quorum wherever tanist promotes by itself. "
            "Elsewhere a failover needs --accept-data-loss. off: replication is asynchronous, and "
            "a failover may lose up to failover_max_lag."},
    {ROW(struct failover_conf, quorum), .type = CONF_INT, .def = "1", .min = 1, .max = 15,
     .flags = CONF_RELOAD,
     .doc = "How many replicas must have a commit before it is acknowledged. With fewer replicas, "
            "commits wait. In a failover, all but (quorum - 1) of the synchronous replicas must "
            "answer."},
    {ROW(struct failover_conf, quorum_zone), .type = CONF_ENUM, .def = "any", .values = zone_values,
     .flags = CONF_RELOAD,
     .doc = "any: all replicas confirm commits. other: only those outside of the primary's zone. "
            "Every node then needs a zone."},
    {ROW(struct failover_conf, quorum_yield), .type = CONF_DURATION, .def = "auto", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,
     .doc = "Commits stop waiting for missing replicas after this time. No automatic failover "
            "happens until replicas have caught up. auto: 5s if no replica is spare, as with two "
            "nodes, otherwise off."},
    {ROW(struct failover_conf, weak_commits), .type = CONF_ENUM, .def = "mark",
     .values = weak_values, .flags = CONF_RELOAD,
     .doc = "How quorum mode treats synchronous_commit below on. mark: a failover counts as unsafe "
            "until the quorum has these commits. refuse: lowering the setting fails, as do writes "
            "of sessions that begin with a lower value. allow: a failover may lose these commits."},
    {ROW(struct failover_conf, failover_max_lag), .type = CONF_BYTES, .def = "1MB", .min = 0,
     .max = INT64_MAX, .flags = CONF_RELOAD,
     .doc = "A replica that lacks more of the primary's known WAL is not promoted automatically."},
    {ROW(struct failover_conf, standby_zones), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc =
         "Comma-separated zones that are sites of their own. All other nodes form one site. Nodes "
         "outside of the primary's site confirm no commits, and are promoted only by command."},
    {ROW(struct failover_conf, client_hold), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long clients that need the primary wait while there is none, before they get an "
            "error."},
    {ROW(struct failover_conf, commit_resolution), .type = CONF_ENUM, .def = "on",
     .values = resolution_values, .flags = CONF_RELOAD,
     .doc = "on: if a server is lost during a commit, tanist looks up the outcome, so that the "
            "client need not get 08007. transactions: only for transaction blocks, which costs "
            "next to nothing. off: never."},
    {ROW(struct failover_conf, lost_transaction), .type = CONF_ENUM, .def = "disconnect",
     .values = lost_values, .flags = CONF_RELOAD,
     .doc = "What happens to a session whose write or transaction is lost with the server, or "
            "whose commit has an unknown outcome. disconnect: it is closed, as after a crash of "
            "PostgreSQL. error: it gets 40001 or 08007 and goes on, for programs that retry. Idle "
            "sessions, reads and READ ONLY transactions stay in any case."},
    {ROW(struct failover_conf, transaction_replay), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "Run a transaction again on the next primary if its server is lost before COMMIT. The "
            "client goes on if all results are the same, and gets 40001 otherwise. Effects that no "
            "rollback undoes (sequences, calls out of the database) happen twice."},
    {ROW(struct failover_conf, transaction_replay_bytes), .type = CONF_BYTES, .def = "1MB",
     .min = 1024, .max = 64 * 1024 * 1024, .flags = CONF_RELOAD,
     .doc = "A transaction with larger requests in total is not run again."},
    {ROW(struct failover_conf, transaction_replay_time), .type = CONF_DURATION, .def = "30s",
     .unit = "s", .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "An older transaction is not run again."},
    {ROW(struct failover_conf, drain_timeout), .type = CONF_DURATION, .def = "5s", .unit = "ms",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long a switchover waits for open transactions before it ends them."},
    {ROW(struct failover_conf, promote_timeout), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .min = USEC_PER_SEC, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long a promotion may take before it is ordered again. Another candidate is tried "
            "only if the node has refused, has restarted or is down."},
    {ROW(struct failover_conf, catchup_timeout), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .min = USEC_PER_SEC, .max = 24 * 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long the chosen replica may take to replay its WAL. A switchover also waits this "
            "long for a replica to catch up, before it holds writes."},
    {ROW(struct failover_conf, heartbeat), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Each probe of the primary writes a tiny WAL record, except in follow mode. That makes "
            "lag measurable on an idle cluster, and reveals a primary that cannot write."},
    {ROW(struct failover_conf, manage_slots), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Every promotable node keeps replication slots for all nodes and other programs. off, "
            "the default without a configuration file, drops these slots."},
    {ROW(struct failover_conf, slot_keep_size), .type = CONF_BYTES, .def = "2GB", .min = 0,
     .max = INT64_MAX, .flags = CONF_RELOAD,
     .doc = "How much WAL a slot of tanist keeps for a node that is away. 0: no limit."},
    {ROW(struct failover_conf, disposable_tables), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated unlogged tables that a switchover or roll may empty: "
            "[[DATABASE.]SCHEMA.]TABLE, without quotes. * is a wildcard."},
    {ROW(struct failover_conf, stall_timeout), .type = CONF_DURATION, .def = "15s", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "A primary that cannot flush its WAL for this long has failed, although it answers. 0: "
            "never."},
    {ROW(struct failover_conf, ignore_manager), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "off: tanist behaves as in follow mode when it finds signs of another manager, such as "
            "Patroni or a cloud provider. on: it ignores the signs, and two managers may promote "
            "two nodes."},
    {ROW(struct failover_conf, receiver_timeout), .type = CONF_DURATION, .def = "2s", .unit = "ms",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "In automatic mode, tanist lowers wal_receiver_timeout of the replicas to this, so "
            "that they can confirm that the primary is alive when tanist cannot reach it. 0: leave "
            "it alone."},
    {ROW(struct failover_conf, profile), .type = CONF_ENUM, .def = "fast", .values = profile_values,
     .flags = CONF_RELOAD,
     .doc = "fast: check_misses decides when the primary is down. conservative: twice as many "
            "probes must fail, and a replica's confirmation that the primary is alive counts three "
            "times as long."},
    {ROW(struct failover_conf, min_interval), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .min = 0, .max = 24 * 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "Minimum time from the end of one failover to the next automatic one."},
    {ROW(struct failover_conf, hook_timeout), .type = CONF_DURATION, .def = "10s", .unit = "s",
     .min = USEC_PER_SEC, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "Time after which fence_command, pre_promote_command and notify_command are killed, "
            "and count as failed."},
    {ROW(struct failover_conf, fence_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that fences the old primary in a failover, for example by cutting its "
            "power. With asynchronous replication, its failure ends the failover. Quorum mode does "
            "not depend on it."},
    {ROW(struct failover_conf, pre_promote_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that runs before a promotion. If it fails, nothing is promoted."},
    {ROW(struct failover_conf, notify_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that runs at the end of each failover and switchover (TANIST_RESULT: "
            "promoted, kept or gave-up). Nothing waits for it."},
    {ROW(struct failover_conf, node_command), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that starts, stops, rewinds or copies a node, as TANIST_ACTION says. "
            "tanist uses it to start stopped nodes and to make old primaries replicas, unless they "
            "are drained. The package has /usr/share/tanist/hooks/node. Empty: an operator does "
            "that."},
    {ROW(struct failover_conf, rebuild), .type = CONF_ENUM, .def = "manual",
     .values = rebuild_values, .flags = CONF_RELOAD,
     .doc = "When node_command makes a new copy of a node that cannot catch up. manual: on tanist "
            "rebuild. automatic: at once."},
    {ROW(struct failover_conf, rejoin_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that makes a returned old primary a replica, such as "
            "/usr/share/tanist/hooks/rejoin. TANIST_REWIND (yes, no or unknown) says whether the "
            "node has WAL that the new primary lacks. TANIST_MONITOR_TLS has the TLS options of "
            "monitor. Empty: node_command does this. Without either, the node stays fenced."},
    {ROW(struct failover_conf, demote), .type = CONF_ENUM, .def = "off", .values = demote_values,
     .flags = CONF_RELOAD,
     .doc = "How a switchover demotes the old primary. off: by demote_command or node_command. "
            "sql: the server runs pg_ctl itself (COPY TO PROGRAM), and restarts as a replica. That "
            "needs a superuser, and a server that neither systemd nor a container supervises."},
    {ROW(struct failover_conf, demote_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that makes the old primary a replica after a switchover. It gets "
            "TANIST_CLUSTER, TANIST_NODE, TANIST_HOST, TANIST_PORT, TANIST_NEW_NODE, "
            "TANIST_NEW_HOST and TANIST_NEW_PORT. Empty: node_command, rejoin_command or demote = "
            "sql does this. Without any, the node stays fenced."},
};

static const struct conf_setting lag_rows[] = {
    {ROW(struct lag_conf, max_lag), .type = CONF_DURATION, .def = "1s", .unit = "ms", .min = 0,
     .max = 365LL * 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER,
     .doc = "A replica that lags by more time gets no reads. off: no limit."},
    {ROW(struct lag_conf, max_lag_bytes), .type = CONF_BYTES, .def = "16MB", .min = 0,
     .max = INT64_MAX, .flags = CONF_RELOAD,
     .doc = "A replica that lags by more WAL gets no reads. 0: no limit."},
    {ROW(struct lag_conf, lag_resume), .type = CONF_PERCENT, .def = "70%", .min = 1, .max = 100,
     .flags = CONF_RELOAD,
     .doc = "A replica that was over a limit gets reads again below this share of the limit."},
    {ROW(struct lag_conf, slow_start), .type = CONF_DURATION, .def = "10s", .unit = "s", .min = 0,
     .max = 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER,
     .doc = "Time in which a returning replica grows from a tenth of its share of the reads to the "
            "whole. off: at once."},
    {ROW(struct lag_conf, eject_after), .type = CONF_DURATION, .def = "400ms", .unit = "ms",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER,
     .doc = "A replica gets no reads if it has not answered a probe within this time while another "
            "node has, or if five connections failed within a second. At most half of the replicas "
            "are ejected. off: never."},
    {ROW(struct lag_conf, eject_time), .type = CONF_DURATION, .def = "1s", .unit = "ms", .min = 0,
     .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long an ejected replica must answer promptly before it gets reads again. Repeated "
            "ejections double it, up to 30 s."},
};

/* ---- section instances ---- */

int repl_conf_cluster_index(const struct repl_conf *c, const char *name)
{
    for (int i = 0; i < c->n_clusters; i++)
        if (strcmp(c->clusters[i].name, name) == 0)
            return i;
    return -1;
}

static void *cluster_get(void *root, const char *name, bool *is_new, struct err *e)
{
    struct repl_conf *c = root;
    *is_new = false;
    const int known = repl_conf_cluster_index(c, name);
    if (known >= 0)
        return &c->clusters[known];
    if (c->n_clusters >= REPL_CLUSTERS_MAX) {
        err_set(e, ERR_LIMIT, "more than %d clusters", REPL_CLUSTERS_MAX);
        return NULL;
    }
    struct cluster_conf *cc = &c->clusters[c->n_clusters];
    *cc = (struct cluster_conf){0};
    if (!str_copy(cc->name, sizeof(cc->name), name)) {
        err_set(e, ERR_INVALID, "the cluster's name is longer than %d bytes", TOPO_NAME_MAX - 1);
        return NULL;
    }
    c->n_clusters++;
    *is_new = true;
    return cc;
}

static const void *cluster_at(const void *root, int i, const char **name)
{
    const struct repl_conf *c = root;
    if (i >= c->n_clusters)
        return NULL;
    *name = c->clusters[i].name;
    return &c->clusters[i];
}

static void *node_get(void *root, const char *name, bool *is_new, struct err *e)
{
    struct repl_conf *c = root;
    *is_new = false;
    for (int i = 0; i < c->n_nodes; i++) {
        if (strcmp(c->nodes[i].name, name) == 0)
            return &c->nodes[i];
    }
    if (c->n_nodes >= TOPO_NODES_MAX) {
        err_set(e, ERR_LIMIT, "more than %d nodes", TOPO_NODES_MAX);
        return NULL;
    }
    struct node_conf *n = &c->nodes[c->n_nodes];
    *n = (struct node_conf){0};
    if (!str_copy(n->name, sizeof(n->name), name)) {
        err_set(e, ERR_INVALID, "the node's name is longer than %d bytes", TOPO_NAME_MAX - 1);
        return NULL;
    }
    c->n_nodes++;
    *is_new = true;
    return n;
}

static const void *node_at(const void *root, int i, const char **name)
{
    const struct repl_conf *c = root;
    if (i >= c->n_nodes)
        return NULL;
    *name = c->nodes[i].name;
    return &c->nodes[i];
}

const struct conf_section repl_conf_sections[] = {
    {.kind = "cluster",
     .named = true,
     .settings = cluster_rows,
     .n_settings = (int)ARRAY_LEN(cluster_rows),
     .doc = "A primary and its replicas.",
     .example_name = "prod",
     .get = cluster_get,
     .at = cluster_at},
    {.kind = "node",
     .named = true,
     .settings = node_rows,
     .n_settings = (int)ARRAY_LEN(node_rows),
     .doc = "One PostgreSQL server.",
     .example_name = "pg1",
     .get = node_get,
     .at = node_at},
    {.kind = "failover",
     .named = false,
     .settings = failover_rows,
     .n_settings = (int)ARRAY_LEN(failover_rows),
     .doc = "What happens when the primary is down.",
     .offset = offsetof(struct repl_conf, failover)},
    {.kind = "routing",
     .named = false,
     .settings = lag_rows,
     .n_settings = (int)ARRAY_LEN(lag_rows),
     .doc = "Lag limits for reads.",
     .offset = offsetof(struct repl_conf, lag)},
    {.kind = "coordination",
     .named = false,
     .settings = coordination_rows,
     .n_settings = COORDINATION_ROWS,
     .doc = "Several tanists in front of one cluster, which agree by etcd.",
     .offset = offsetof(struct repl_conf, coordination)},
    {.kind = "site",
     .named = true,
     .settings = repl_conf_site_rows,
     .n_settings = (int)ARRAY_LEN(repl_conf_site_rows),
     .doc = "A zone of standby_zones that has an etcd of its own.",
     .example_name = "west",
     .get = repl_conf_site_get,
     .at = repl_conf_site_at},
};
const int repl_conf_n_sections = (int)ARRAY_LEN(repl_conf_sections);

/* ---- semantic checks ---- */

/* Names go into file names, log lines and SQL; so they are plain. */
static bool name_ok(const char *name)
{
    if (!*name || *name == '.')
        return false;
    for (const unsigned char *p = (const unsigned char *)name; *p; p++) {
        if (*p <= ' ' || *p == '/' || *p == '"' || *p == '\'' || *p == '\\' || *p == 0x7f)
            return false;
    }
    return true;
}

static int check_monitor_keyword(void *arg, const char *keyword, const char *value, struct err *e)
{
    char *passfile = arg;
    if (strcmp(keyword, "passfile") == 0)
        (void)str_copy(passfile, REPL_CONNINFO_MAX, value);
    if (strcmp(keyword, "host") == 0 || strcmp(keyword, "hostaddr") == 0 ||
        strcmp(keyword, "port") == 0)
        return err_set(e, ERR_INVALID, "%s does not belong here: it is the node's", keyword);
    return 0;
}

static void check_cluster(const struct repl_conf *c, struct cluster_conf *cc,
                          struct conf_diags *diags)
{
    char section[TOPO_NAME_MAX + 16];
    struct err e = {0};
    snprintf(section, sizeof(section), "cluster %s", cc->name);
    if (!name_ok(cc->name))
        conf_diag_add(diags, false, section, "",
                      "a cluster's name may not have spaces, quotes, slashes or begin with a dot");
    int nodes = 0;
    for (int i = 0; i < c->n_nodes; i++)
        nodes += strcmp(c->nodes[i].cluster, cc->name) == 0;
    if (nodes == 0)
        conf_diag_add(diags, false, section, "",
                      "the cluster has no node: add a section [node NAME] with cluster = %s",
                      cc->name);
    if (!collation_groups_valid(cc->equal_collation_versions))
        conf_diag_add(diags, false, section, "equal_collation_versions",
                      "needs groups of two or more versions, as in 2.36 2.41, 153.120 153.128");
    char passfile[REPL_CONNINFO_MAX] = "", text[ERR_TEXT_MAX];
    if (pgconn_conninfo_each(cc->monitor, check_monitor_keyword, passfile, &e) != 0)
        conf_diag_add(diags, false, section, "monitor", "is wrong: %s", e.text);
    else if (passfile[0] &&
             passfile_problem(passfile, c->group_readable_secrets, text, sizeof(text)))
        conf_diag_add(diags, true, section, "monitor", "has a passfile of no use: %s", text);
    if (cc->password_file[0] && secret_file_line(cc->password_file, c->group_readable_secrets,
                                                 cc->password, sizeof(cc->password), &e) != 0)
        conf_diag_add(diags, false, section, "password_file", "is of no use: %s", e.text);
}

static bool is_base_url(const char *url)
{
    const char *host = strncmp(url, "http://", 7) == 0    ? url + 7
                       : strncmp(url, "https://", 8) == 0 ? url + 8
                                                          : "";
    const size_t n = strcspn(host, "/?#@ ");
    size_t port = n;
    while (port > 0 && host[port - 1] >= '0' && host[port - 1] <= '9')
        port--;
    return port > 1 && port < n && host[port - 1] == ':' && n < TOPO_HOST_MAX &&
           (!host[n] || strcmp(host + n, "/") == 0);
}

static void check_node(struct repl_conf *c, int at, struct conf_diags *diags)
{
    struct node_conf *n = &c->nodes[at];
    char section[TOPO_NAME_MAX + 16];
    snprintf(section, sizeof(section), "node %s", n->name);
    if (!name_ok(n->name))
        conf_diag_add(diags, false, section, "",
                      "a node's name may not have spaces, quotes, slashes or begin with a dot");
    if (!n->cluster[0] && c->n_clusters == 1)
        str_copy(n->cluster, sizeof(n->cluster), c->clusters[0].name);
    else if (!n->cluster[0] && c->n_clusters > 1)
        conf_diag_add(diags, false, section, "cluster", "is needed because there are %d clusters",
                      c->n_clusters);
    else if (n->cluster[0] && repl_conf_cluster_index(c, n->cluster) < 0)
        conf_diag_add(diags, false, section, "cluster",
                      "is unknown: there is no section [cluster %s]", n->cluster);
    if (n->patroni[0] && !is_base_url(n->patroni))
        conf_diag_add(diags, false, section, "patroni",
                      "must be a URL with a port and without a path, like http://10.0.0.1:8008");
    for (int i = 0; i < at; i++) {
        if (n->patroni[0] && strcmp(c->nodes[i].patroni, n->patroni) == 0)
            conf_diag_add(diags, false, section, "patroni",
                          "is that of node %s: each node has its own", c->nodes[i].name);
        if (strcmp(c->nodes[i].host, n->host) == 0 && c->nodes[i].port == n->port)
            conf_diag_add(diags, false, section, "host", "is that of node %s, with the same port",
                          c->nodes[i].name);
    }
}

static void check_coordination(const struct repl_conf *c, struct conf_diags *diags)
{
    const char *setting = "";
    struct err e = {0};
    if (coordination_check(&c->coordination, &setting, &e) != 0)
        conf_diag_add(diags, false, "coordination", setting, "%s", e.text);
}

void repl_conf_check(struct repl_conf *c, struct conf_diags *diags)
{
    if (c->n_clusters == 0)
        conf_diag_add(diags, false, "cluster", "",
                      "there is no cluster: add a section [cluster NAME], or give a connection "
                      "string with all hosts");
    for (int i = 0; i < c->n_nodes; i++)
        check_node(c, i, diags);
    for (int i = 0; i < c->n_clusters; i++)
        check_cluster(c, &c->clusters[i], diags);
    repl_conf_check_discover(c, diags);
    repl_conf_sites_check(c, diags);
    repl_conf_quorum_check(c, diags);
    check_coordination(c, diags);
}

void repl_conf_use_secrets(const struct repl_conf *c)
{
    static_assert((int)REPL_CLUSTERS_MAX <= (int)MONITOR_CLUSTERS_MAX, "each has a password");
    struct monitor_node nodes[TOPO_NODES_MAX];
    int n = 0;
    for (int i = 0; i < c->n_nodes; i++) {
        const struct node_conf *node = &c->nodes[i];
        const int cluster = repl_conf_cluster_index(c, node->cluster);
        if (cluster >= 0)
            nodes[n++] = (struct monitor_node){.cluster = cluster,
                                               .cluster_name = node->cluster,
                                               .host = node->host,
                                               .port = (uint16_t)node->port,
                                               .password = c->clusters[cluster].password};
    }
    monitor_secrets_set(nodes, n, c->group_readable_secrets);
}
