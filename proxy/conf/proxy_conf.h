/* Settings of the data plane and the whole configuration object. Immutable once loaded, refcounted, handed to workers
 * by mailbox. Durations in microseconds, sizes in bytes. Rows are in proxy_conf.c. */
#ifndef TANIST_PROXY_CONF_H
#define TANIST_PROXY_CONF_H

#include <stdatomic.h>
#include <stdint.h>

#include "replication/base/conf.h"
#include "replication/conf/repl_conf.h"
#include "proxy/core/sql/catalog.h"
#include "proxy/core/route/freshness.h"
#include "proxy/core/route/rules.h"

enum {
    CONF_LISTENS_MAX = 16,
    CONF_DATABASES_MAX = 16384,
    CONF_POOLS_MAX = 16384,
    CONF_USERS_MAX = 16384,
    CONF_PATH_MAX = 512,
    CONF_NAME_MAX = 64,
    CONF_ZONES_MAX = 256,
    CONF_NETWORKS_MAX = 512,
    CONF_PASSWORD_MAX = 256
};

enum tls_mode { TLS_OFF = 1, TLS_ALLOW, TLS_PREFER, TLS_REQUIRE, TLS_VERIFY_CA, TLS_VERIFY_FULL };
enum tls_version { TLS_V1_2 = 1, TLS_V1_3 };
enum channel_binding { BINDING_DISABLE = 1, BINDING_PREFER, BINDING_REQUIRE };
enum listen_binding { LISTEN_BINDING_OFFER = 1, LISTEN_BINDING_DISABLE };
enum route_mode { ROUTE_AUTO = 1, ROUTE_PRIMARY, ROUTE_REPLICA };
enum pool_mode { POOL_SESSION = 1, POOL_TRANSACTION, POOL_STATEMENT };
enum backend_pid { PID_VIRTUAL = 1, PID_SERVER };
enum transaction_reads { TRANSACTION_READS_PRIMARY = 1, TRANSACTION_READS_REPLICA };
enum consistency_scope { CONSISTENCY_SCOPE_CLUSTER = 1, CONSISTENCY_SCOPE_LOCAL };
enum balance_by { BALANCE_BY_STATEMENT = 1, BALANCE_BY_SESSION };
enum auth_method {
    METHOD_SCRAM = 1,
    METHOD_MD5,
    METHOD_PASSWORD,
    METHOD_TRUST,
    METHOD_TRUST_LISTED,
    METHOD_SERVER /* a login to a node judges the password */
};
enum cleartext_passwords { CLEARTEXT_TLS_ONLY = 1, CLEARTEXT_ALLOW };

enum auth_hba { AUTH_HBA_OFF = 1, AUTH_HBA_SERVER, AUTH_HBA_REMOTE };

struct tanist_conf { /* [tanist] */
    int64_t workers; /* -1: auto, one for two cores */
    int64_t max_client_conn;
    char state_dir[CONF_PATH_MAX];
    int log_level;  /* enum log_level */
    int log_format; /* enum log_format */
    char unix_socket_dir
        [CONF_PATH_MAX]; /* for clients besides the control socket in state_dir; empty: none */
    usec_t client_login_timeout;
    /* These apply to the sockets of clients. 0: tanist sets no limit of its own. */
    usec_t max_host_pause;
    usec_t tcp_keepalives_idle, tcp_keepalives_interval, tcp_user_timeout;
    int64_t tcp_keepalives_count;
    usec_t stop_timeout;
    /* Negative: auto. */
    usec_t stop_delay;
    bool log_connections;
    int64_t max_db_connections, max_user_connections;               /* for each node; 0: no limit */
    int64_t max_db_client_connections, max_user_client_connections; /* 0: no limit */
    int64_t node_headroom; /* connections of each node that are left to others */
    uint64_t max_prepared_memory;
    bool log_routes;
    bool core_dumps;
    bool auto_reload, group_readable_secrets;
};

struct listen_conf { /* [listen NAME] */
    char name[CONF_NAME_MAX];
    char address[TOPO_HOST_MAX];
    int64_t port;
    int route; /* enum route_mode */
    int tls; /* enum tls_mode, towards clients: off, allow/prefer (offered), require (and verify-* of client certs) */
    char tls_cert_file[CONF_PATH_MAX], tls_key_file[CONF_PATH_MAX], tls_ca_file[CONF_PATH_MAX];
    char tls_crl_file[CONF_PATH_MAX], tls_crl_dir[CONF_PATH_MAX];
    int tls_min_version; /* enum tls_version */
    int channel_binding; /* enum listen_binding */
    /* Derived from [auth]: rules decide the logins, and may ask for a client certificate. */
    bool has_login_rules;
    char proxy_protocol_from[CONF_NETWORKS_MAX]; /* networks; empty: nobody speaks it */
};

/* How reads are routed, for a database or a user; what is auto is taken from the next wider section. */
struct read_conf {
    int consistency;                  /* 1: auto, else enum consistency + 1 */
    int transaction_reads;            /* 1: auto, else enum transaction_reads + 1 */
    usec_t max_lag, freshness_wait;   /* -1: auto */
    uint64_t max_lag_bytes;           /* UINT64_MAX: auto */
    char allow_zones[CONF_ZONES_MAX]; /* besides those of wider sections; empty: no limit */
};

struct database_conf { /* [database NAME]; NAME * is any */
    char name[CONF_NAME_MAX];
    char cluster[CONF_NAME_MAX];
    char dbname[CONF_NAME_MAX]; /* on the server; empty: same name */
    char user[CONF_NAME_MAX];   /* whom servers are logged in as; empty: the client's user */
    char password[CONF_PASSWORD_MAX];
    struct read_conf read;
    int64_t max_db_connections, max_db_client_connections; /* -1: that of [tanist] */
};

struct user_conf { /* [user NAME] */
    char name[CONF_NAME_MAX];
    int64_t max_user_connections, max_user_client_connections; /* -1: that of [tanist] */
};

struct
    pool_conf { /* [pool DB.USER], [pool DB.*], [pool *.USER], [pool *]: the most specific wins */
    char name[2 * CONF_NAME_MAX];
    int pool_mode;   /* enum pool_mode */
    int backend_pid; /* enum backend_pid */
    /* 1: auto, else enum lost_transaction + 1 */
    int lost_transaction;
    bool server_reset_query_always;
    bool share_reads;
    int64_t pool_size, min_pool_size, reserve_pool_size;
    usec_t reserve_pool_timeout; /* 0: the reserve is not used */
    /* 0: none */
    usec_t query_wait_timeout, query_wait_notify;
    usec_t query_timeout, transaction_timeout, idle_transaction_timeout, client_idle_timeout;
    usec_t server_lifetime, server_idle_timeout, server_connect_timeout;
    usec_t server_login_retry;
    int64_t max_prepared_statements; /* on each server */
    usec_t log_slower_than;          /* 0: nothing */
    bool log_values;
    struct read_conf read;
};

struct server_tls_conf { /* [server_tls]: towards nodes */
    int mode;            /* enum tls_mode; default prefer */
    char ca_file[CONF_PATH_MAX], cert_file[CONF_PATH_MAX], key_file[CONF_PATH_MAX];
    char crl_file[CONF_PATH_MAX], crl_dir[CONF_PATH_MAX];
    int min_version;     /* enum tls_version */
    int channel_binding; /* enum channel_binding */
};

struct routing_conf { /* [routing], with the lag rows of repl_conf */
    bool read_write_split;
    int consistency;       /* enum consistency */
    int consistency_scope; /* enum consistency_scope */
    bool wal_stream;
    int transaction_reads; /* enum transaction_reads */
    usec_t freshness_wait, catch_up_wait, monotonic_wait, table_lock_wait;
    int balance;    /* enum balance_policy of core/route/balance.h */
    int balance_by; /* enum balance_by */
    int64_t primary_weight;
    char zones[CONF_ZONES_MAX]; /* nearest first; empty: all are equally near */
    int64_t zone_spill;
    char allow_zones[CONF_ZONES_MAX];                 /* empty: all */
    int when_no_replica;                              /* enum no_replica */
    char write_functions[1024], read_functions[1024]; /* comma-separated names */
    char stateless_functions[1024];                   /* likewise */
    char settings_may_differ[1024];                   /* likewise */
};

#define CONF_AUTH_QUERY \
    "SELECT rolname, rolpassword FROM pg_authid WHERE rolname = $1 AND rolcanlogin"

struct auth_conf { /* [auth] */
    int method;    /* enum auth_method */
    char auth_file[CONF_PATH_MAX];
    int auth_hba; /* enum auth_hba */
    char auth_hba_file[CONF_PATH_MAX], auth_ident_file[CONF_PATH_MAX];
    char auth_query[1024];
    usec_t auth_cache_ttl;
    int cleartext_passwords;   /* enum cleartext_passwords */
    usec_t auth_failure_delay; /* 0: off */
};

struct admin_conf { /* [admin] */
    char admin_users[1024], stats_users[1024];
};

enum http_reading { HTTP_READING_OPEN = 1, HTTP_READING_TOKEN, HTTP_READING_METRICS };

struct http_conf { /* [http] */
    char address[TOPO_HOST_MAX];
    int64_t port; /* 0: no HTTP */
    char token_file[CONF_PATH_MAX];
    int reading; /* enum http_reading */
    char host_names[1024];
    bool tls;
    char tls_cert_file[CONF_PATH_MAX], tls_key_file[CONF_PATH_MAX];
    char node[CONF_NAME_MAX];
};

struct auth_file;
struct hba;
struct map;

struct config {
    struct repl_conf repl; /* first: repl_conf.h's getters take it as root */
    _Atomic uint32_t refs;
    struct tanist_conf tanist;
    int n_listens, n_databases, n_pools, n_users;
    struct listen_conf listens[CONF_LISTENS_MAX];
    /* Each has room for its maximum: memory that was not written to costs nothing. */
    struct database_conf *databases;
    struct pool_conf *pools;
    struct user_conf *users;
    struct map *listen_names, *database_names, *pool_names, *user_names; /* to the index */
    struct rule_set rules;
    struct map *rule_names;
    /* The names of the groups, and the groups of each of repl.nodes as bits. */
    int n_groups;
    char groups[RULE_GROUPS_MAX][CONF_NAME_MAX];
    uint32_t node_groups[TOPO_NODES_MAX];
    struct server_tls_conf server_tls;
    struct routing_conf routing;
    struct auth_conf auth;
    struct auth_file *secrets; /* of auth.auth_file; NULL: none */
    struct hba *hba;           /* of auth.auth_hba_file and auth_ident_file; NULL: none */
    /* The primary's pg_hba.conf applies to some client that the listeners can have. */
    bool reads_server_rules;
    struct admin_conf admin;
    struct http_conf http;
    struct catalog functions; /* read_functions and write_functions, sealed */
    void *functions_mem;      /* NULL: both are empty */
};

/* Those of this plane. */
extern const struct conf_section proxy_conf_sections[];
extern const int proxy_conf_n_sections;

/* All sections, those of replication included: for conf_load, SHOW CONFIG, the sample and the man page. */
const struct conf_section *config_sections(int *n);
/* One setting of a kind of section; NULL: there is none. section may be NULL. */
const struct conf_setting *config_setting(struct slice kind, const char *name,
                                          const struct conf_section **section);

/* Loads and checks everything. conninfo may be NULL (then a file is needed); with it the file may be NULL: zero
 * configuration. On error returns ERR_INVALID and diags says all of it; *out is NULL. Returned with one reference. */
int config_load(const struct conf_source *src, const char *conninfo, struct config **out,
                struct conf_diags *diags) MUST_CHECK;
/* For `check`: as config_load, but a file without any cluster gets only a warning, because nodes may come from serve's
 * command line. The result may have no cluster, so it is not fit to run. */
int config_load_check(const struct conf_source *src, struct config **out, struct conf_diags *diags)
    MUST_CHECK;
/* For the command line: where the daemon is. No cluster is needed, and *out is set (unless memory is out) even if there
 * are errors: the daemon may run with what was in the file before. src->file may be NULL. */
int config_load_local(const struct conf_source *src, struct config **out, struct conf_diags *diags)
    MUST_CHECK;
void config_ref(struct config *c);
void config_unref(struct config *c);

/* The rule for a client's database; NULL when none matches. Borrowed. */
const struct database_conf *config_database(const struct config *c, const char *database);
/* The same for a login. What a physical replication client calls its database means nothing, so any will do to find its cluster. */
const struct database_conf *config_login_database(const struct config *c, const char *database,
                                                  bool physical_replication);
/* That of its cluster. */
int config_database_cluster(const struct config *c, const struct database_conf *d);
/* Functions that the settings declare, for classify_opts.override; NULL when there are none. Borrowed. */
const struct catalog *config_functions(const struct config *c);
/* Takes the next item from a list of functions; returns false at its end. `name` is as the catalogs
 * store it, in lower case and without its schema, or empty if the item is no name. */
bool config_next_function(const char **list, char name[CONF_NAME_MAX], struct slice *item);
/* Gives a new catalog graph the items of stateless_functions. */
struct graph;
void config_add_stateless(const struct config *c, struct graph *g);
/* The most specific pool rule; never NULL (defaults exist). Borrowed. */
const struct pool_conf *config_pool(const struct config *c, const char *database, const char *user);
/* The rules for the reads of a database and user, by pool, database and [routing]. */
struct read_rules {
    enum consistency level;
    enum transaction_reads transaction_reads;
    usec_t freshness_wait;
    bool own_lag; /* the limits differ from the cluster's */
    usec_t max_lag;
    uint64_t max_lag_bytes;
    int lag_resume;
    const char *allow_zones[3]; /* borrowed; a node is in a zone of each that is not empty */
};
struct read_rules config_read_rules(const struct config *c, const char *database, const char *user);
bool config_allows_zone(const struct read_rules *r, const char *zone);
/* Server connections that a database or a user may have on each node; 0: no limit. */
int config_max_db_connections(const struct config *c, const char *database);
int config_max_user_connections(const struct config *c, const char *user);
int config_max_db_clients(const struct config *c, const char *database);
int config_max_user_clients(const struct config *c, const char *user);
/* Is user in a comma-separated list ("*" is everybody)? */
bool config_list_has(const char *list, const char *name);

/* Where the CLI finds the daemon: state_dir/.s.PGSQL.<port of the first listener>. */
void config_control_dir(const struct config *c, char *out, size_t cap);

#endif
