/* Pgpool-II 4.7, and what older ones had. Names with the number of a backend are without it here. */
#include "foreign.h"

#include "replication/base/attrs.h"

#define AS(name_, section_, setting_)                                 \
    {                                                                 \
        .name = (name_), .section = (section_), .setting = (setting_) \
    }
#define AS_MS(name_, section_, setting_)                                            \
    {                                                                               \
        .name = (name_), .section = (section_), .setting = (setting_), .unit = "ms" \
    }
/* Not here; what a user may do who needs it. */
#define NONE(name_, advice_)                 \
    {                                        \
        .name = (name_), .advice = (advice_) \
    }
/* Not here, and a file that sets it loses nothing. */
#define SPARED(name_, advice_)                                 \
    {                                                          \
        .name = (name_), .advice = (advice_), .harmless = true \
    }

#define BY_ITSELF \
    "tanist promotes a replica and points the others at it by itself: see section [failover]."
#define OBSERVED "tanist finds out the roles of the nodes by itself."
#define ONE_DAEMON                                                                            \
    "There is no watchdog. One daemon decides about failovers; give others mode = follow in " \
    "section [failover]."
#define NO_ADDRESS                                                                             \
    "tanist moves no address. Let clients list several hosts in their connection strings, or " \
    "use keepalived."
#define NO_CACHE "Results are not cached."
#define NO_CATALOG_CACHE \
    "What functions and tables are is read from the catalogs and follows their changes."
#define LOG_TO_STDERR \
    "The log goes to standard error; see log_level and log_format in section [tanist]."
#define BY_OPENSSL  "Set it for all programs in the system's openssl.cnf."
#define NO_PCP      "The commands of `tanist` and its console take the place of PCP."
#define NO_RECOVERY "rejoin_command in section [failover] brings a node back."
#define NO_REPLICATION \
    "tanist does not replicate statements: PostgreSQL's streaming replication does."
#define OWN_LISTENER \
    "Give such programs a listener with route = replica or primary, or a hint in a comment."
#define PROBES "The probes use the monitor setting of section [cluster]."

const struct foreign_name foreign_pgpool[] = {
    NONE("allow_clear_text_frontend_auth",
         "method = password in section [auth] does it for all clients."),
    SPARED("allow_multiple_failover_requests_from_node", ONE_DAEMON),
    SPARED("allow_sql_comments", "Comments do not change where a statement goes."),
    NONE("app_name_redirect_preference_list", OWN_LISTENER),
    SPARED("arping_*", NO_ADDRESS),
    AS("authentication_timeout", "tanist", "client_login_timeout"),
    SPARED("auto_failback*", "A node that answers again serves reads again."),
    SPARED("backend_application_name", OBSERVED),
    NONE("backend_clustering_mode", NO_REPLICATION),
    SPARED("backend_data_directory", "tanist needs no access to the files of the nodes."),
    NONE("black_*", "Use write_functions in section [routing]."),
    SPARED("cache_*", NO_CACHE),
    SPARED("check_temp_table", NO_CATALOG_CACHE),
    SPARED("check_unlogged_table", NO_CATALOG_CACHE),
    SPARED("child_*", "There is no process for each client."),
    SPARED("clear_memqcache_on_escalation", NO_CACHE),
    AS("client_idle_limit", "pool", "client_idle_timeout"),
    SPARED("client_idle_limit_in_recovery", NO_RECOVERY),
    SPARED("client_min_messages", LOG_TO_STDERR),
    AS_MS("connect_timeout", "pool", "server_connect_timeout"),
    SPARED("connection_cache", "Server connections are always kept for the next client."),
    AS("connection_life_time", "pool", "server_idle_timeout"),
    NONE("database_redirect_preference_list",
         "Use consistency or allow_zones in a section [database NAME]."),
    AS("delay_threshold", "routing", "max_lag_bytes"),
    AS_MS("delay_threshold_by_time", "routing", "max_lag"),
    NONE("delegate_ip", NO_ADDRESS),
    SPARED("detach_false_primary", "A node that claims to be a second primary is never used."),
    SPARED("dml_adaptive_object_relationship_list",
           "A session always reads what it has written: see consistency in section [routing]."),
    SPARED("enable_consensus_with_half_votes", ONE_DAEMON),
    NONE("enable_pool_hba", "Set auth_hba_file, or auth_hba = server, in section [auth]."),
    SPARED("enable_shared_relcache", NO_CATALOG_CACHE),
    SPARED("failback_command", BY_ITSELF),
    NONE("failover_command", BY_ITSELF),
    SPARED("failover_if_affected_tuples_mismatch", NO_REPLICATION),
    SPARED(
        "failover_on_backend_*",
        "An error of one connection makes tanist probe the node; it does not mark the node down."),
    SPARED("failover_require_consensus", ONE_DAEMON),
    SPARED("failover_when_quorum_exists", ONE_DAEMON),
    NONE("follow_master_command", BY_ITSELF),
    NONE("follow_primary_command", BY_ITSELF),
    SPARED("health_check_database", PROBES),
    SPARED("health_check_max_retries", "See check_misses in section [cluster]."),
    SPARED("health_check_password", PROBES),
    SPARED("health_check_period",
           "See check_interval in section [cluster]; probes are cheap, and the default is 500ms."),
    SPARED("health_check_retry_delay", "See check_interval in section [cluster]."),
    SPARED("health_check_timeout", "See check_timeout in section [cluster]."),
    SPARED("health_check_user", PROBES),
    SPARED("heartbeat_*", ONE_DAEMON),
    SPARED("hostname", ONE_DAEMON),
    SPARED("if_*", NO_ADDRESS),
    SPARED("ignore_leading_white_space", "White space does not change where a statement goes."),
    SPARED("insert_lock", NO_REPLICATION),
    AS("listen_addresses", "listen", "address"),
    SPARED("listen_backlog_multiplier", "The system's limit applies (sysctl net.core.somaxconn)."),
    AS("load_balance_mode", "routing", "read_write_split"),
    SPARED("lobj_lock_table", NO_REPLICATION),
    SPARED("log_*", LOG_TO_STDERR),
    AS("log_connections", "tanist", "log_connections"),
    AS("log_disconnections", "tanist", "log_connections"),
    AS("log_per_node_statement", "tanist", "log_routes"),
    SPARED("logdir",
           "state_dir in section [tanist] is the folder for what must outlive a restart."),
    SPARED("logging_collector", LOG_TO_STDERR),
    SPARED("master_slave_*", OBSERVED),
    SPARED("max_pool", "Server connections serve any session of their database and user."),
    NONE("memory_cache_enabled", NO_CACHE),
    SPARED("memqcache_*", NO_CACHE),
    AS("num_init_children", "pool", "pool_size"),
    SPARED("pcp_*", NO_PCP),
    SPARED("pgpool_port", ONE_DAEMON),
    SPARED("pid_file_name", "The service manager does this."),
    SPARED("ping_path", ONE_DAEMON),
    NONE("pool_passwd",
         "Passwords are those of PostgreSQL, which auth_query of section [auth] reads."),
    SPARED("prefer_lower_delay_standby",
           "Reads go to replicas that have what the session must see."),
    NONE("primary_routing_query_pattern_list",
         "Mark such statements with the comment /* tanist: primary */, or list their functions in "
         "write_functions of section [routing]."),
    AS("read_only_function_list", "routing", "read_functions"),
    NONE("recovery_*", NO_RECOVERY),
    SPARED("relcache_*", NO_CATALOG_CACHE),
    SPARED("replicate_select", NO_REPLICATION),
    SPARED("replication_mode", NO_REPLICATION),
    SPARED("replication_stop_on_mismatch", NO_REPLICATION),
    SPARED("reserved_connections", "See max_client_conn in section [tanist]."),
    SPARED("reset_query_list",
           "tanist gives each session its own settings and removes those of others."),
    SPARED("search_primary_node_timeout",
           "Clients wait for a new primary: see client_hold in section [failover]."),
    SPARED("serialize_accept", "There is no process for each client."),
    AS("socket_dir", "tanist", "unix_socket_dir"),
    SPARED("sr_check_*", PROBES),
    SPARED("ssl_*", BY_OPENSSL),
    AS("ssl_ca_cert", "server_tls", "ca_file"),
    NONE("ssl_ca_cert_dir", "Put the certificates into one file, ca_file in section [server_tls]."),
    AS("ssl_cert", "listen", "tls_cert_file"),
    NONE("ssl_ciphers", BY_OPENSSL),
    AS("ssl_crl_file", "listen", "tls_crl_file"),
    AS("ssl_key", "listen", "tls_key_file"),
    NONE("ssl_passphrase_command", "Give tanist a key without a passphrase."),
    AS("statement_level_load_balance", "routing", "balance_by"),
    SPARED("syslog_*", LOG_TO_STDERR),
    SPARED("trusted_servers", ONE_DAEMON),
    SPARED("unix_socket_*", "Set owner and mode of the folder of the sockets."),
    NONE("use_watchdog", ONE_DAEMON),
    SPARED("wd_*", ONE_DAEMON),
    NONE("white_*", "Use read_functions in section [routing]."),
    AS("write_function_list", "routing", "write_functions"),
};
const int foreign_n_pgpool = (int)ARRAY_LEN(foreign_pgpool);
