/* Settings of the control plane: clusters, nodes, lag thresholds, failover. Values live in one struct that is
 * immutable once loaded; the rows for base/conf.h are in repl_conf.c. Durations in microseconds, sizes in bytes. */
#ifndef TANIST_REPL_CONF_H
#define TANIST_REPL_CONF_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/conf.h"
#include "replication/core/coordination/kv.h"
#include "replication/core/decide/decide.h" /* enum failover_mode */
#include "replication/core/topology.h"
#include "replication/pg/monitor_secrets.h"

enum { REPL_CLUSTERS_MAX = 16, REPL_CONNINFO_MAX = 1024, REPL_DEMOTE_SQL = 2 };

enum repl_synchronous { REPL_SYNCHRONOUS_OFF = 1, REPL_QUORUM, REPL_SYNCHRONOUS_AUTO };

/* What becomes of commits with synchronous_commit below `on` in quorum mode. */
enum repl_weak { REPL_WEAK_MARK = 1, REPL_WEAK_REFUSE, REPL_WEAK_ALLOW };

enum repl_rebuild { REPL_REBUILD_MANUAL = 1, REPL_REBUILD_AUTOMATIC };

/* Where the members of the quorum lie, seen from the primary. */
enum repl_zone { REPL_ZONE_ANY = 1, REPL_ZONE_OTHER };

enum commit_resolution { RESOLVE_OFF = 1, RESOLVE_TRANSACTIONS, RESOLVE_ALL };

enum lost_transaction { LOST_TRANSACTION_ERROR = 1, LOST_TRANSACTION_DISCONNECT };

struct node_conf {
    char name[TOPO_NAME_MAX];
    char cluster[TOPO_NAME_MAX]; /* may be left out with one cluster */
    char host[TOPO_HOST_MAX];    /* name, address, or Unix socket directory */
    int64_t port;
    int64_t weight;        /* 0..1000 */
    int64_t max_in_flight; /* 0: no limit */
    char zone[TOPO_NAME_MAX];
    char tags[256];
    char group[256];
    bool promotable;
    int64_t priority;                 /* preference for promotion; higher first */
    char patroni[TOPO_HOST_MAX + 32]; /* URL of its REST API; empty: none */
    bool discover;
    /* No setting: the address of a node that was found by such a section; else empty. */
    char found_at[TOPO_NAME_MAX];
};

struct cluster_conf {
    char name[TOPO_NAME_MAX];
    char monitor[REPL_CONNINFO_MAX]; /* conninfo without host and port, for probes and actions */
    usec_t check_interval;           /* default 500ms */
    usec_t check_timeout;            /* default 1s */
    int64_t check_misses; /* unanswered probes in a row that make a node down; default 3 */
    char replication_user
        [TOPO_NAME_MAX]; /* for primary_conninfo when re-pointing; empty: keep what the replica has */
    char patroni_ca_file[REPL_CONNINFO_MAX];
    char equal_collation_versions[256];
    char password_file[512];
    /* This is not a setting: repl_conf_check reads it from password_file. */
    char password[MONITOR_PASSWORD_MAX];
};

struct failover_conf {
    int mode;                  /* enum failover_mode */
    int synchronous;           /* enum repl_synchronous; ask repl_conf_quorum() */
    int64_t quorum;            /* replicas that must confirm a commit in quorum mode */
    int quorum_zone;           /* enum repl_zone */
    usec_t quorum_yield;       /* 0: off; -1: auto */
    int weak_commits;          /* enum repl_weak */
    uint64_t failover_max_lag; /* bytes */
    char standby_zones[256];
    usec_t client_hold;
    int commit_resolution; /* enum commit_resolution */
    int lost_transaction;  /* enum lost_transaction */
    bool transaction_replay;
    uint64_t transaction_replay_bytes;
    usec_t transaction_replay_time;
    usec_t drain_timeout;
    usec_t promote_timeout;
    usec_t catchup_timeout; /* replay of received WAL before a promotion */
    bool heartbeat;
    bool manage_slots;
    uint64_t slot_keep_size; /* bytes; 0: no limit */
    char disposable_tables[REPL_CONNINFO_MAX];
    usec_t stall_timeout;
    bool ignore_manager;     /* act though somebody else manages the cluster */
    usec_t receiver_timeout; /* 0: leave wal_receiver_timeout of the replicas alone */
    usec_t min_interval;
    usec_t hook_timeout;
    int profile; /* 1 fast, 2 conservative */
    int demote;  /* 1 off, 2 sql */
    char fence_command[REPL_CONNINFO_MAX];
    char pre_promote_command[REPL_CONNINFO_MAX];
    char notify_command[REPL_CONNINFO_MAX];
    char rejoin_command[REPL_CONNINFO_MAX];
    char demote_command[REPL_CONNINFO_MAX];
    char node_command[REPL_CONNINFO_MAX];
    int rebuild; /* enum repl_rebuild */
};

struct lag_conf {
    usec_t max_lag;         /* 0: no limit */
    uint64_t max_lag_bytes; /* 0: no limit */
    int64_t lag_resume;     /* percent of the limit under which a replica gets reads again */
    usec_t slow_start;      /* 0: none */
    usec_t eject_after;     /* 0: nobody is ejected */
    usec_t eject_time;
};

/* Several tanists (etcd/etcd.h). Without endpoints this one is alone. */
struct coordination_conf {
    char etcd[1024]; /* URLs, separated by commas; empty: alone */
    char name
        [TOPO_NAME_MAX]; /* of this tanist; the caller makes it from the host's if it is empty */
    char address[128];   /* where others and clients reach it: HOST:PORT; made likewise */
    char prefix[64];     /* of all keys; default /tanist */
    char virtual_address[64]; /* IPv4; empty: none */
    char zone[TOPO_NAME_MAX];
    char user[TOPO_NAME_MAX], password_file[512];
    char ca_file[512], cert_file[512], key_file[512];
    bool decide;   /* default on: it may decide */
    bool failsafe; /* default on: members confirm the primary to each other while etcd is away */
    usec_t
        patience; /* default 5 s: how long clients go on to write while the store is away (asynchronous mode) */
};

/* A standby zone with an etcd of its own. */
struct site_conf {
    char name[TOPO_NAME_MAX];
    char etcd[1024];
};

struct repl_conf {
    int n_clusters, n_nodes, n_sites;
    struct cluster_conf clusters[REPL_CLUSTERS_MAX];
    struct node_conf nodes[TOPO_NODES_MAX]; /* of all clusters */
    struct failover_conf failover;
    struct lag_conf lag; /* rows of section [routing] */
    struct coordination_conf coordination;
    struct site_conf sites[KV_ETCDS_MAX - 1];
    /* The caller copies this setting from section [tanist]. */
    bool group_readable_secrets;
    char version[24]; /* of this program, for people; copied by the caller */
    char state_dir
        [512]; /* copied from [tanist] by the caller; journal and events; empty: nothing is kept */
};

/* Rows: [cluster NAME], [node NAME], [failover], and the lag rows of [routing] (exported apart, because the proxy owns
 * the section). Offsets are relative to the struct named. The section getters take a root that begins with
 * struct repl_conf. */
extern const struct conf_section repl_conf_sections[];
extern const int repl_conf_n_sections;

/* Installs the passwords of a checked configuration for all logins of this process
 * (pg/monitor_secrets.h). */
void repl_conf_use_secrets(const struct repl_conf *c);

/* Returns the index of the cluster with that name, or -1. */
int repl_conf_cluster_index(const struct repl_conf *c, const char *name);

/* Semantic checks after loading: references, duplicates, ranges between settings; fills node_conf.cluster when there
 * is one cluster. Adds to diags. */
void repl_conf_check(struct repl_conf *c, struct conf_diags *diags);

/* From a multi-host conninfo or URI ("postgresql://postgres@h1,h2,h3/postgres"): cluster "main" with nodes named
 * after host (and port where hosts repeat), monitor = the rest. ERR_INVALID with libpq's text. */
int repl_conf_from_conninfo(struct repl_conf *c, const char *conninfo, struct err *e) MUST_CHECK;

#endif
