/* What `tanist init` was asked for, and what it has found. Pure.
 *
 * The program hooks/setup and init's queries report in lines of the form "tanist: KEY=VALUE". A fact
 * that was not reported is zero. */
#ifndef TANIST_CORE_INIT_FACTS_H
#define TANIST_CORE_INIT_FACTS_H

#include "replication/base/str.h"

enum { INIT_HOSTS_MAX = 16, INIT_NAME_MAX = 64, INIT_VALUE_MAX = 256, INIT_PATH_MAX = 512 };

/* One machine, as hooks/setup describes it. */
struct init_machine {
    /* init runs on this machine. */
    bool here;
    /* The major versions of the installed servers, separated by spaces. */
    char installed[INIT_NAME_MAX];
    /* The data directory on the node's port: none, unused (as initdb left it) or used. */
    char data[INIT_NAME_MAX];
    char data_directory[INIT_PATH_MAX];
    /* Debian's name of that cluster. */
    char cluster[INIT_NAME_MAX];
    char restart_command[INIT_PATH_MAX];
    uint64_t free_kb;
    /* tanist is installed, and init can start it as a service. */
    bool tanist, service;
    /* etcd: none, unused, ours or foreign. */
    char etcd[INIT_NAME_MAX];
    /* tanist.conf: none, packaged, member or other. */
    char conf[INIT_NAME_MAX];
    /* The actions of hooks/setup that have nothing left to do, separated by spaces. */
    char done[INIT_VALUE_MAX];
};

/* One PostgreSQL server. Only the first three facts are known of one that is not queried. */
struct init_server {
    bool running;
    uint64_t major, system_id;
    bool in_recovery;
    /* The name of another program that does the failovers. */
    char manager[INIT_NAME_MAX];
    /* The rights of the role with which init has logged in. */
    bool superuser, creates_roles;
    /* The role tanist exists. Its stored password is known only to a superuser. */
    bool has_role;
    char verifier[INIT_VALUE_MAX];
    bool md5_passwords;
    /* The database for the monitor's connections. */
    char database[INIT_NAME_MAX];
    /* The addresses of the replicas that stream from it, separated by spaces. */
    char replicas[INIT_PATH_MAX];
    uint64_t size_kb;
    /* init's own connection uses TLS. */
    bool encrypted;
    char listen_addresses[INIT_PATH_MAX];
    uint64_t wal_senders, slots;
    bool minimal_wal, rewindable, hot_standby, feedback, slots_limited, other_slots, synchronous;
};

struct init_host {
    char node[INIT_NAME_MAX], host[INIT_VALUE_MAX];
    unsigned port;
    /* Its numeric address, and the one from which this machine reaches it. */
    char address[INIT_NAME_MAX], source[INIT_NAME_MAX];
    /* tanist.conf has this node. */
    bool listed;
    /* The role tanist can log in from this machine. */
    bool admits;
    struct init_machine machine;
    struct init_server server;
};

enum init_file {
    /* There is none, or only the example of the package. */
    INIT_FILE_NONE = 0,
    /* An earlier run wrote it. It may have been edited since, so init only appends to it. */
    INIT_FILE_OURS,
    /* The same, with [coordination]. */
    INIT_FILE_MEMBER,
    INIT_FILE_FOREIGN
};

enum init_password { INIT_PASSWORD_NONE = 0, INIT_PASSWORD_STORED, INIT_PASSWORD_WRONG };

/* The daemon on this machine. Each state includes what the one before it has. */
enum init_daemon {
    /* No daemon serves this cluster. */
    INIT_DAEMON_NONE = 0,
    INIT_DAEMON_RUNS,
    INIT_DAEMON_HAS_NODES,
    INIT_DAEMON_MEMBER
};

struct init_facts {
    /* The primary was named by a connection string, so init logs in to no machine. */
    bool sql_only;
    char sslmode[INIT_NAME_MAX], sslrootcert[INIT_PATH_MAX];
    /* The options --members, --clients and --cluster. */
    bool members;
    char clients[INIT_NAME_MAX], cluster[INIT_NAME_MAX];
    /* The absolute paths of tanist.conf, of its folder and of the hooks. */
    char path[INIT_PATH_MAX], folder[INIT_PATH_MAX], hooks[INIT_PATH_MAX];
    enum init_file file;
    unsigned listen_port;
    enum init_password password;
    enum init_daemon daemon;
    /* This machine as the daemon's host. Only its `machine` is set. */
    struct init_host local;
    /* The first host identifies the cluster. */
    int n_hosts;
    struct init_host hosts[INIT_HOSTS_MAX];
};

/* Sets host and port from HOST, HOST:PORT or [IPV6]:PORT. Returns false for any other text. */
bool init_facts_parse_host(struct init_host *h, const char *text) MUST_CHECK;

/* Stores the fact in one line of output. Ignores other lines, and unknown keys. */
void init_facts_take(struct init_host *h, const char *line);

/* Names each node that has no name yet: pg1, pg2 and so on, leaving out the names in use. */
void init_facts_name_nodes(struct init_facts *f);

/* Returns true if the word is in a list that spaces or commas separate. */
bool init_facts_lists(const char *list, const char *word);

/* Returns true if a numeric address is one of the loopback. */
bool init_facts_is_loopback(const char *address);

/* Returns true if the host has data of the first host's cluster. */
bool init_facts_in_cluster(const struct init_facts *f, const struct init_host *h);

/* Returns the cluster's first server that is not in recovery, or NULL. */
const struct init_host *init_facts_primary(const struct init_facts *f);

/* Returns who does the failovers in place of tanist, or NULL. */
const char *init_facts_manager(const struct init_facts *f);

/* Returns true if init may change the servers' files, and restart them. */
bool init_facts_owns_machines(const struct init_facts *f);

#endif
