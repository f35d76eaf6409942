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
     .doc =
         "Connection string, without host and port, for the control connections to every node: "
         "user, dbname, passfile, "
         "sslmode and so on. The role needs pg_monitor; failover needs more (see the manual), "
         "or a superuser. From require on, its sslmode is the least that any link to a node gets."},
    {ROW(struct cluster_conf, password_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File whose first line is the password of the role in monitor. It takes precedence "
            "over all other passwords of that role. A reload reads it again, and ends no "
            "connection. If a node refuses the new password, tanist tries the previous one. Only "
            "its owner may have access to the file, unless group_readable_secrets is on."},
    {ROW(struct cluster_conf, check_interval), .type = CONF_DURATION, .def = "500ms", .unit = "ms",
     .min = 10 * USEC_PER_MS, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "Pause between two probes of a healthy node. Errors on connections make a probe come "
            "at once."},
    {ROW(struct cluster_conf, check_timeout), .type = CONF_DURATION, .def = "1s", .unit = "ms",
     .min = 10 * USEC_PER_MS, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long a probe may take, connecting included. A node that is silent for "
            "check_misses probes is down. The round trips to a node that is 10 ms away or more are "
            "added."},
    {ROW(struct cluster_conf, check_misses), .type = CONF_INT, .def = "3", .min = 1, .max = 100,
     .flags = CONF_RELOAD,
     .doc = "Probes in a row without an answer that make a node down. A refused connection needs "
            "only one more probe."},
    {ROW(struct cluster_conf, replication_user), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "User in primary_conninfo of a replica that is pointed at a new primary. Empty: keep "
            "what the replica has."},
    {ROW(struct cluster_conf, patroni_ca_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Certificates (PEM) of the authorities that may have signed the certificates of "
            "Patroni's REST API. Empty: the system's."},
    {ROW(struct cluster_conf, equal_collation_versions), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc =
         "Versions of libc or ICU that you have checked to sort text alike, in groups with "
         "commas between them, such as 2.36 2.41, 153.120 153.128. A node whose version is in one "
         "group with the primary's counts as equal. Empty: a replica with another version serves "
         "no reads of the databases that use the library."},
};

static const struct conf_setting node_rows[] = {
    {ROW(struct node_conf, cluster), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Cluster of the node. May be left out when there is only one."},
    {ROW(struct node_conf, host), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REQUIRED,
     .doc = "Host name, address, or the directory of a Unix socket (it begins with a slash). Roles "
            "are never configured: "
            "they are discovered."},
    {ROW(struct node_conf, port), .type = CONF_INT, .def = "5432", .min = 1, .max = 65535,
     .flags = CONF_RELOAD, .doc = "Port of the node."},
    {ROW(struct node_conf, discover), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "on: each address of host is a node, named SECTION@ADDRESS, with the settings of this "
            "section. tanist never promotes or changes such a node."},
    {ROW(struct node_conf, weight), .type = CONF_INT, .def = "1", .min = 0, .max = 1000,
     .flags = CONF_RELOAD,
     .doc = "Share of the reads relative to other replicas. 0: reads only when no other replica "
            "can serve them."},
    {ROW(struct node_conf, zone), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Location of the node; any word. See zones and allow_zones of [routing], and "
            "quorum_zone and standby_zones of [failover]."},
    {ROW(struct node_conf, group), .type = CONF_STRING, .def = "default", .flags = CONF_RELOAD,
     .doc = "Groups of the node, comma-separated. A replica outside of the group default serves "
            "only the reads that a [rule] sends to one of its groups. Groups do not affect "
            "failover."},
    {ROW(struct node_conf, tags), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Tags for health checks with Patroni's tag_ arguments, such as dc=east, tier=1."},
    {ROW(struct node_conf, max_in_flight), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Maximum number of concurrent statements and transactions on the node. Reads go to "
            "other replicas then, and wait if all are full. 0: no limit."},
    {ROW(struct node_conf, promotable), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Whether the node may become primary."},
    {ROW(struct node_conf, priority), .type = CONF_INT, .def = "0", .min = -1000, .max = 1000,
     .flags = CONF_RELOAD,
     .doc = "The candidate with the highest priority is promoted. It first fetches the WAL that "
            "a more advanced replica has."},
    {ROW(struct node_conf, patroni), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "URL of the REST API of the node's Patroni, without a path: http://10.0.0.1:8008. "
            "Set it for every node. tanist then follows, and sends no writes to a node that is "
            "not Patroni's leader."},
};

static const struct conf_setting failover_rows[] = {
    {ROW(struct failover_conf, mode), .type = CONF_ENUM, .def = "automatic", .values = mode_values,
     .flags = CONF_RELOAD,
     .doc = "automatic: promote a replica when the primary is down. manual: only by command. "
            "follow: never change anything, "
            "another manager does it."},
    {ROW(struct failover_conf, synchronous), .type = CONF_ENUM, .def = "auto",
     .values = sync_values, .flags = CONF_RELOAD,
     .doc = "quorum: tanist manages synchronous_standby_names of the primary, a commit waits for "
            "`quorum` replicas, and a failover loses no acknowledged commit. auto: quorum wherever "
            "tanist promotes by itself; elsewhere a failover needs --accept-data-loss. off: "
            "asynchronous replication, and a failover may lose up to failover_max_lag."},
    {ROW(struct failover_conf, quorum), .type = CONF_INT, .def = "1", .min = 1, .max = 15,
     .flags = CONF_RELOAD,
     .doc = "In quorum mode: how many replicas must have a commit before it is "
            "acknowledged. A failover needs all but (quorum - 1) of the synchronous replicas to "
            "answer; with fewer than `quorum` replicas commits wait."},
    {ROW(struct failover_conf, quorum_zone), .type = CONF_ENUM, .def = "any", .values = zone_values,
     .flags = CONF_RELOAD,
     .doc = "In quorum mode. other: only replicas outside of the primary's zone "
            "confirm commits. Every node needs a zone."},
    {ROW(struct failover_conf, quorum_yield), .type = CONF_DURATION, .def = "auto", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,
     .doc = "In quorum mode: commits stop waiting for missing replicas after this "
            "time. No automatic failover happens until replicas have caught up. auto: 5s if no "
            "replica is spare, as with two nodes; otherwise off."},
    {ROW(struct failover_conf, weak_commits), .type = CONF_ENUM, .def = "mark",
     .values = weak_values, .flags = CONF_RELOAD,
     .doc = "In quorum mode: how to treat clients with synchronous_commit below on. "
            "mark: their commits are counted, and a failover does not count as safe until the "
            "quorum has them. refuse: lowering it, and writes of sessions that begin with less, "
            "get an error. allow: nothing; the promise of quorum mode is not for them."},
    {ROW(struct failover_conf, failover_max_lag), .type = CONF_BYTES, .def = "1MB", .min = 0,
     .max = INT64_MAX, .flags = CONF_RELOAD,
     .doc = "A replica that lacks more than this of the last known position of the primary is not "
            "promoted automatically."},
    {ROW(struct failover_conf, standby_zones), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Zones that are sites of their own, comma-separated. All other nodes form one site. "
            "Nodes outside of the primary's site are promoted only by command and confirm no "
            "commits, and only one node of each such site streams from the primary."},
    {ROW(struct failover_conf, client_hold), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long clients that need the primary wait while there is none, before they get an "
            "error."},
    {ROW(struct failover_conf, commit_resolution), .type = CONF_ENUM, .def = "on",
     .values = resolution_values, .flags = CONF_RELOAD,
     .doc = "Whether tanist reads the transaction id of each write before it commits. If the "
            "server is lost during the commit, the client then receives the outcome instead of "
            "08007. transactions: only in transaction blocks, which costs next to nothing; on: for "
            "writes outside of a transaction, too."},
    {ROW(struct failover_conf, lost_transaction), .type = CONF_ENUM, .def = "disconnect",
     .values = lost_values, .flags = CONF_RELOAD,
     .doc = "What a session gets if its write or its transaction is lost with the server, or if "
            "the outcome of its commit is unknown. disconnect: the session is closed, as after a "
            "crash of PostgreSQL. Idle sessions, reads and READ ONLY transactions stay. error: "
            "40001 or 08007, and the session goes on; for programs that retry after these errors."},
    {ROW(struct failover_conf, transaction_replay), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "Whether a transaction whose server is lost before its COMMIT runs again on the next "
            "primary. Its client continues without an error if every result is the same, and gets "
            "40001 if not. Statements with effects that no rollback undoes (sequences, functions "
            "that reach out of the database) have them twice."},
    {ROW(struct failover_conf, transaction_replay_bytes), .type = CONF_BYTES, .def = "1MB",
     .min = 1024, .max = 64 * 1024 * 1024, .flags = CONF_RELOAD,
     .doc = "With transaction_replay: requests of a transaction are kept up to this size; a longer "
            "one is not run again."},
    {ROW(struct failover_conf, transaction_replay_time), .type = CONF_DURATION, .def = "30s",
     .unit = "s", .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "With transaction_replay: a transaction that is older than this is not run again."},
    {ROW(struct failover_conf, drain_timeout), .type = CONF_DURATION, .def = "5s", .unit = "ms",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc =
         "In a switchover, how long transactions in flight may take to end before they are ended."},
    {ROW(struct failover_conf, promote_timeout), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .min = USEC_PER_SEC, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long a promotion may take before it is ordered again. Another candidate is tried "
            "only if the node has refused the order, has restarted, or is down."},
    {ROW(struct failover_conf, catchup_timeout), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .min = USEC_PER_SEC, .max = 24 * 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long the chosen replica may take to replay what it has received. A switchover "
            "also waits this long for a replica that keeps up, before it holds any write."},
    {ROW(struct failover_conf, heartbeat), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Whether every probe of the primary also writes a tiny WAL record (no table needed; "
            "with wal_level = logical an empty rollback, which subscribers do not see). It keeps "
            "the replicas of an idle primary informed, shows a primary that answers but "
            "cannot write, and makes lag measurable. Never in follow mode."},
    {ROW(struct failover_conf, manage_slots), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Whether every node that may become primary keeps replication slots for all nodes and "
            "other programs. off (default without a configuration file) drops them."},
    {ROW(struct failover_conf, slot_keep_size), .type = CONF_BYTES, .def = "2GB", .min = 0,
     .max = INT64_MAX, .flags = CONF_RELOAD,
     .doc = "How much WAL a slot of tanist keeps for a node that is away. 0: no limit."},
    {ROW(struct failover_conf, disposable_tables), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Unlogged tables that a switchover or a roll may empty, with commas: "
            "[[DATABASE.]SCHEMA.]TABLE, without quotes. * stands for any characters of a name."},
    {ROW(struct failover_conf, stall_timeout), .type = CONF_DURATION, .def = "15s", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "A primary that has WAL to flush and flushes none for this long has failed, although "
            "it answers: its storage hangs. Without the heartbeat this shows only while clients "
            "commit. 0: never."},
    {ROW(struct failover_conf, ignore_manager), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "tanist acts as in mode follow when a node shows that another program manages the "
            "cluster (Patroni, CloudNativePG, pg_auto_failover, repmgr, Stolon, a cloud provider). "
            "on: tanist ignores these signs; two managers may then promote two nodes."},
    {ROW(struct failover_conf, receiver_timeout), .type = CONF_DURATION, .def = "2s", .unit = "ms",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "In mode automatic, wal_receiver_timeout of the replicas is lowered to this (ALTER "
            "SYSTEM). After half of it without a message a replica asks the primary for one, so it "
            "can confirm that the primary is alive when tanist cannot reach it. The value is taken "
            "back on the primary. 0: leave it as it is."},
    {ROW(struct failover_conf, profile), .type = CONF_ENUM, .def = "fast", .values = profile_values,
     .flags = CONF_RELOAD,
     .doc = "fast: a refused connection needs one more probe, silence check_misses of them. "
            "conservative: twice as many unanswered probes, and a replica's confirmation that the "
            "primary is alive is valid three times as long. In quorum mode a false alarm costs a "
            "pause, never data."},
    {ROW(struct failover_conf, min_interval), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .min = 0, .max = 24 * 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "An automatic failover does not start sooner than this after the last one ended, which "
            "prevents a series of failovers. Commands are not bound by it. 0: no pause."},
    {ROW(struct failover_conf, hook_timeout), .type = CONF_DURATION, .def = "10s", .unit = "s",
     .min = USEC_PER_SEC, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long fence_command, pre_promote_command and notify_command may take; then they "
            "are killed and count as failed."},
    {ROW(struct failover_conf, fence_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that fences the old primary of a failover (power, network, the "
            "container's supervisor). It runs while the replicas are detached. In asynchronous "
            "mode its failure ends the failover; in quorum mode nothing depends on it."},
    {ROW(struct failover_conf, pre_promote_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that runs before a node is promoted; if it fails, the attempt ends and "
            "nothing is promoted."},
    {ROW(struct failover_conf, notify_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that runs at the end of each failover and switchover (TANIST_RESULT: "
            "promoted, kept or gave-up). Nothing waits for it."},
    {ROW(struct failover_conf, node_command), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_HOOK,
     .doc = "Shell command that starts, stops, rewinds and copies a node, as TANIST_ACTION says. "
            "With it, stopped nodes are started and old primaries become replicas, unless they are "
            "drained. contrib/hooks/node is ready to use. Empty: an operator does that."},
    {ROW(struct failover_conf, rebuild), .type = CONF_ENUM, .def = "manual",
     .values = rebuild_values, .flags = CONF_RELOAD,
     .doc = "When a node that cannot catch up gets a new copy by node_command. manual: on `tanist "
            "rebuild`. automatic: at once."},
    {ROW(struct failover_conf, rejoin_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc =
         "Shell command that makes a returned old primary a replica of the new one. It finds "
         "TANIST_REWIND=yes when the node has WAL that the new primary does not have, no when it "
         "only needs standby.signal, unknown when that could not be found out. "
         "TANIST_MONITOR_TLS has the sslmode, sslrootcert, sslcrl and sslcrldir of monitor. "
         "contrib/hooks/rejoin is ready to use. Empty: node_command brings the node back. "
         "Without either, it stays fenced."},
    {ROW(struct failover_conf, demote), .type = CONF_ENUM, .def = "off", .values = demote_values,
     .flags = CONF_RELOAD,
     .doc =
         "How a switchover demotes the old primary. off: node_command stops it and starts "
         "it as a replica. With demote_command or without node_command it is fenced, and a hook or "
         "an operator makes it a replica. sql: before the new one is promoted it is stopped "
         "cleanly and started again as a replica, without a rewind, by pg_ctl, which it runs "
         "itself (COPY TO PROGRAM). That needs a superuser, and a server that no supervisor "
         "(systemd, a container) owns."},
    {ROW(struct failover_conf, demote_command), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_HOOK,
     .doc =
         "Shell command that is run after a switchover, to make the old primary a replica: stop "
         "it, "
         "run pg_rewind against the new primary, start it with standby.signal. It finds "
         "TANIST_CLUSTER, TANIST_NODE, TANIST_HOST, TANIST_PORT, TANIST_NEW_NODE, TANIST_NEW_HOST "
         "and TANIST_NEW_PORT in its environment. Empty: node_command, rejoin_command or "
         "demote = sql makes it a replica. Without any of them it stays fenced."},
};

static const struct conf_setting lag_rows[] = {
    {ROW(struct lag_conf, max_lag), .type = CONF_DURATION, .def = "1s", .unit = "ms", .min = 0,
     .max = 365LL * 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER,
     .doc = "A replica that is behind the primary by more time than this gets no reads. off: no "
            "limit."},
    {ROW(struct lag_conf, max_lag_bytes), .type = CONF_BYTES, .def = "16MB", .min = 0,
     .max = INT64_MAX, .flags = CONF_RELOAD,
     .doc =
         "A replica that is behind the primary by more WAL than this gets no reads. 0: no limit."},
    {ROW(struct lag_conf, lag_resume), .type = CONF_PERCENT, .def = "70%", .min = 1, .max = 100,
     .flags = CONF_RELOAD,
     .doc = "A replica that was over a limit gets reads again below this share of the limit."},
    {ROW(struct lag_conf, slow_start), .type = CONF_DURATION, .def = "10s", .unit = "s", .min = 0,
     .max = 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER,
     .doc =
         "A replica that comes back (from an outage, a drain, an ejection or a lag) begins with a "
         "tenth of its share of the reads, which grows to the whole in this time. off: it has all "
         "of it at once."},
    {ROW(struct lag_conf, eject_after), .type = CONF_DURATION, .def = "400ms", .unit = "ms",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER,
     .doc =
         "A replica that has not answered a probe within this time, while another node has, gets "
         "no reads (at most half of the replicas at once). So does one to which five connections "
         "failed within a second. off: replicas are left out only when they are down."},
    {ROW(struct lag_conf, eject_time), .type = CONF_DURATION, .def = "1s", .unit = "ms", .min = 0,
     .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "Time for which an ejected replica must answer promptly before it gets reads again. It "
            "doubles with each ejection that follows soon, up to 30 s."},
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
