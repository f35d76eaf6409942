/* What `tanist init` or a command for hosts was asked for, and what it has found. Pure. */
#ifndef TANIST_CORE_INIT_FACTS_H
#define TANIST_CORE_INIT_FACTS_H

#include "init_host.h"

enum { INIT_HOSTS_MAX = 30 };

enum init_command {
    INIT_SET_UP = 0,
    INIT_ADD,
    INIT_REPLACE,
    INIT_REMOVE,
    INIT_UNDO,
    INIT_PUSH,
    INIT_UPGRADE,
    INIT_KEYS
};

enum init_file {
    /* There is none, or only the example of the package. */
    INIT_FILE_NONE = 0,
    /* An earlier run wrote it. It may have been edited since, so init changes single lines. */
    INIT_FILE_OURS,
    /* The same, with [coordination]. */
    INIT_FILE_MEMBER,
    INIT_FILE_FOREIGN
};

/* What tanist.conf says of TLS towards the servers. */
enum init_links {
    /* Nothing, so init may let it verify. */
    INIT_LINKS_OPEN = 0,
    /* `monitor` verifies by nodes-ca.crt. */
    INIT_LINKS_VERIFIED,
    /* The operator has chosen, and init keeps to that. */
    INIT_LINKS_OWN,
    INIT_LINKS_OWN_VERIFIED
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
    enum init_command command;
    /* INIT_ADD has no new host, and only sets up what an older init has left out. */
    bool completes;
    /* The primary was named by a connection string, so init logs in to no machine. */
    bool sql_only;
    char sslmode[INIT_NAME_MAX], sslrootcert[INIT_PATH_MAX];
    /* The options --members, --clients, --cluster and --site. */
    bool members;
    char clients[INIT_NAME_MAX], cluster[INIT_NAME_MAX], site[INIT_NAME_MAX];
    /* That of --address, else that of tanist.conf. */
    char virtual_address[INIT_NAME_MAX];
    /* The absolute path of --ca. */
    char ca[INIT_PATH_MAX];
    /* The absolute paths of tanist.conf, of its folder and of the hooks. */
    char path[INIT_PATH_MAX], folder[INIT_PATH_MAX], hooks[INIT_PATH_MAX];
    enum init_file file;
    /* [coordination] names an etcd that init has not set up. */
    bool foreign_etcd;
    unsigned listen_port;
    /* tanist.conf listens only on the loopback; it has a hook other than the shipped node_command. */
    bool listens_locally, own_hooks;
    enum init_links links;
    /* For INIT_LINKS_OWN_VERIFIED, the file of the authorities, or "system". */
    char roots[INIT_PATH_MAX];
    /* tanist.conf verifies a server's authority, but not its name. */
    bool any_name;
    /* The planned `monitor` verifies by nodes-ca.crt. */
    bool verifies;
    /* These two settings of [failover]. The quorum is 0 if commits wait for no replica. */
    char standby_zones[INIT_VALUE_MAX];
    int quorum;
    /* The daemon's name of the site whose etcd the members use; empty: it is not known. */
    char active_etcd[INIT_NAME_MAX];
    enum init_password password;
    enum init_daemon daemon;
    /* This machine as the daemon's host. Only its `machine` and `texts` are set. */
    struct init_host local;
    /* The servers that stay come first, and the first one identifies the cluster. The hosts
     * without a server, and those that leave, follow. */
    int n_servers, n_hosts;
    struct init_host hosts[INIT_HOSTS_MAX];
};

/* Returns true if the command sets hosts up. */
bool init_facts_grows(const struct init_facts *f);

/* Returns true if the command takes tanist's files from that host. */
bool init_facts_departs(const struct init_facts *f, const struct init_host *h);

/* Returns true if the command ends the tanist of this machine. */
bool init_facts_departs_here(const struct init_facts *f);

/* Returns the host that is this machine, or NULL. */
const struct init_host *init_facts_here(const struct init_facts *f);

/* Returns true if another machine has the configuration of a member of this cluster. */
bool init_facts_is_other_member(const struct init_host *h);

/* Returns true if the word is in a list that spaces or commas separate. */
bool init_facts_lists(const char *list, const char *word);

/* Returns true if a numeric address is one of the loopback. */
bool init_facts_is_loopback(const char *address);

/* Returns true if the host has data of the first host's cluster. */
bool init_facts_in_cluster(const struct init_facts *f, const struct init_host *h);

/* Returns the cluster's first server that is neither in recovery nor protected, or NULL. */
const struct init_host *init_facts_primary(const struct init_facts *f);

/* Returns who does the failovers in place of tanist, or NULL. */
const char *init_facts_manager(const struct init_facts *f);

/* Returns true if init may change the servers' files, and restart them. */
bool init_facts_owns_machines(const struct init_facts *f);

#endif
