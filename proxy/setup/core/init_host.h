/* One host of a cluster, as `tanist init` and the commands for hosts know it. Pure.
 *
 * The program hooks/setup and init's queries report in lines of the form "tanist: KEY=VALUE". A fact
 * that was not reported is zero. */
#ifndef TANIST_CORE_INIT_HOST_H
#define TANIST_CORE_INIT_HOST_H

#include "replication/base/str.h"

enum { INIT_NAME_MAX = 64, INIT_VALUE_MAX = 256, INIT_PATH_MAX = 512 };

/* One machine, as hooks/setup describes it. */
struct init_machine {
    /* init runs on this machine. */
    bool here;
    /* ssh gets no answer from it. */
    bool away;
    /* How ssh gets in, so that later actions need not try. */
    char login[INIT_NAME_MAX];
    /* Its name means the loopback there, as Debian's installer leaves it. */
    bool loopback;
    /* Its addresses, separated by spaces. */
    char addresses[INIT_PATH_MAX];
    /* The major versions of the installed servers, separated by spaces. */
    char installed[INIT_NAME_MAX];
    /* The data directory on the node's port: none, unused (as initdb left it) or used. It counts as
     * outdated if it is a former replica of this cluster that joins again. */
    char data[INIT_NAME_MAX];
    char data_directory[INIT_PATH_MAX];
    /* Debian's name of that cluster. */
    char cluster[INIT_NAME_MAX];
    char restart_command[INIT_PATH_MAX];
    uint64_t free_kb;
    /* tanist is installed, and init can start it as a service. */
    bool tanist, service;
    /* The names in the server's certificate, unless that is the package's. */
    char certificate[INIT_VALUE_MAX];
    /* The key of that certificate has no passphrase. */
    bool certificate_usable;
    /* The paths of that certificate and its key. */
    char certificate_file[INIT_PATH_MAX], key_file[INIT_PATH_MAX];
    /* The certificate that its server has, or would have after a copy: none (or only Debian's), issued
     * (by init), signed (by an authority of the operator), or outdated and foreign for such ones that do
     * not verify. */
    char tls[INIT_NAME_MAX];
    /* Its server is a replica that does not verify the primary by nodes-ca; it does so by another file. */
    bool streams_unverified, has_own_roots;
    /* The owner of its server cannot enter the folder of tanist.conf. */
    bool hides_folder;
    /* It has all that this machine has of nodes-ca; this machine has a key of that authority. */
    bool knows_nodes_authority, nodes_key;
    /* authorized_keys has tanist's key with other limits than it should have. */
    bool key_outdated;
    /* init has made or copied this machine's server.crt. */
    bool own_certificate;
    /* The server would stream with the role tanist. */
    bool streams_as_tanist;
    /* The server is a replica that undo has stopped. */
    bool former_replica;
    /* Its authority for etcd was made by init, and it has the key. */
    bool own_authority, authority_key;
    /* It has all that this machine has of etcd's authorities, and of the hosts' ssh keys. */
    bool knows_authority, knows_hosts;
    /* init's etcd has data there. */
    bool etcd_data;
    /* The virtual address for which init has set up keepalived there. */
    char virtual_address[INIT_NAME_MAX];
    /* keepalived does not run as the plan wants it to; the host is not in that address's network. */
    bool keepalived_outdated, off_link;
    /* server.crt exists, and lacks the virtual address. */
    bool certificate_lacks_address;
    /* `etcd` is none, unused, ours or foreign. etcd_version is the version of the installed
     * program. */
    char etcd[INIT_NAME_MAX], etcd_version[INIT_NAME_MAX];
    /* tanist.conf: none, packaged, member or other. */
    char conf[INIT_NAME_MAX];
    /* The actions of hooks/setup that have nothing left to do, separated by spaces. */
    char done[INIT_VALUE_MAX];
    /* A major upgrade (upgrade_plan.h): the host's stage, whether it began as the primary, and where that has stopped. */
    char stage[INIT_NAME_MAX];
    bool leads;
    char checkpoint[INIT_NAME_MAX];
    /* Measured by the rehearsal: the seconds for the schema, the number of large objects, and the time that those would
     * take. */
    uint64_t rehearsal_s, large_objects, large_objects_ms;
    /* The number of relation files, the size of pg_xact and pg_multixact, the number of tables, and the size that a rough ANALYZE
     * reads. */
    uint64_t files, status_kb, tables, sampled_kb;
    /* Its server has a recovery_min_apply_delay. */
    bool delayed;
    /* For libc and for ICU: a text with the host's version and the primary's. It is empty if they
     * are equal. */
    char other_libc[INIT_VALUE_MAX], other_icu[INIT_VALUE_MAX];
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
    /* That role exists, and may not read the rules of pg_hba.conf. */
    bool lacks_grants;
    bool md5_passwords;
    /* The database for the monitor's connections. */
    char database[INIT_NAME_MAX];
    /* The addresses of the replicas that stream from it, separated by spaces. */
    char replicas[INIT_PATH_MAX];
    uint64_t size_kb;
    /* init's own connection uses TLS. */
    bool encrypted;
    bool ssl;
    char listen_addresses[INIT_PATH_MAX];
    /* The columns of collation_versions_sql(). They are read only if init has no shell access to
     * the hosts. */
    char libc[INIT_NAME_MAX], icu[INIT_NAME_MAX], icu_tailored[INIT_NAME_MAX];
    uint64_t wal_senders, slots;
    bool minimal_wal, rewindable, hot_standby, feedback, slots_limited, other_slots, synchronous;
};

/* The facts that have many lines. */
enum init_text {
    /* tanist.conf as it is, and as it must be. */
    INIT_TEXT_CONF = 0,
    INIT_TEXT_NEW_CONF,
    /* The rules of pg_hba.conf, and those that it lacks, as init_rule.h reads them. */
    INIT_TEXT_RULES,
    INIT_TEXT_NEW_RULES,
    /* The lines that init has written into pg_hba.conf, and that the command removes. */
    INIT_TEXT_OLD_LINES,
    /* What a copy of this server needs on its host, for hooks/setup. */
    INIT_TEXT_NEEDS,
    /* The files that tanist.conf names, which a member and a server need, as hooks/setup.d/named.sh
     * reads them. Only this machine has these two. */
    INIT_TEXT_MEMBER_FILES,
    INIT_TEXT_SERVER_FILES,
    /* The paths of those that the host lacks, and that init can bring. */
    INIT_TEXT_NEW_FILES,
    /* Reasons for a refusal, one in a line. */
    INIT_TEXT_PROBLEMS,
    INIT_TEXT_NR
};

enum init_fate {
    INIT_FATE_STAYS = 0,
    /* The command sets it up, as far as that is not done yet. */
    INIT_FATE_JOINS,
    INIT_FATE_LEAVES
};

struct init_host {
    /* The name in the plan: that of its node, else that of its tanist, else its address. */
    char node[INIT_NAME_MAX];
    /* What the operator's ssh calls it, and what tanist.conf does. */
    char name[INIT_VALUE_MAX], host[INIT_VALUE_MAX];
    /* The port of its server; 0: it has none. */
    unsigned port;
    /* Its numeric address, and the one from which this machine reaches it. */
    char address[INIT_NAME_MAX], source[INIT_NAME_MAX];
    /* The zone of its node, its site (init_sites.h), and the site of the etcd that it belongs to. */
    char zone[INIT_NAME_MAX], site[INIT_NAME_MAX], etcd_site[INIT_NAME_MAX];
    enum init_fate fate;
    /* tanist.conf or the daemon of this machine knows it; that file has the URL of its etcd. */
    bool listed, etcd_listed;
    /* It has or gets a tanist that is a member, and a member of init's etcd. */
    bool runs_tanist, runs_etcd;
    /* The name of its tanist, if the daemon lists that. */
    char member[INIT_NAME_MAX];
    /* The daemon sees its server or its tanist at work; its node has commits that the primary lacks. */
    bool answers, protected;
    /* Its entry in etcd's list of members; 0: none. */
    uint64_t etcd_id;
    bool etcd_learner;
    /* The role tanist can log in from this machine. */
    bool admits;
    /* Why init could not look at it; empty: it could. */
    char failure[INIT_PATH_MAX];
    struct init_machine machine;
    struct init_server server;
    /* The shell owns them. Each may be NULL. */
    char *texts[INIT_TEXT_NR];
};

/* Sets name, host and port from HOST, HOST:PORT or [IPV6]:PORT. Returns false for any other text. */
bool init_host_parse(struct init_host *h, const char *text) MUST_CHECK;

/* Stores the fact in one line of output. Ignores other lines, and unknown keys. */
void init_host_take(struct init_host *h, const char *line);

/* Returns that text of the host (borrowed), or "". */
const char *init_host_text(const struct init_host *h, enum init_text kind);

#endif
