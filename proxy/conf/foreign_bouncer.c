/* pgbouncer 1.26, and what older ones had. */
#include "foreign.h"

#include "replication/base/attrs.h"

#define AS(name_, section_, setting_)                                 \
    {                                                                 \
        .name = (name_), .section = (section_), .setting = (setting_) \
    }
#define AS_WORD(name_, section_, setting_, theirs_, ours_)                                  \
    {                                                                                       \
        .name = (name_), .section = (section_), .setting = (setting_), .theirs = (theirs_), \
        .ours = (ours_)                                                                     \
    }
/* Not here: what tanist does in terms of the setting, and what a user may do who needs another value. */
#define NONE(name_, fixed_, advice_)                            \
    {                                                           \
        .name = (name_), .fixed = (fixed_), .advice = (advice_) \
    }
/* Not here, and a file that sets it loses nothing. */
#define SPARED(name_, fixed_, advice_)                                            \
    {                                                                             \
        .name = (name_), .fixed = (fixed_), .advice = (advice_), .harmless = true \
    }

#define LOG_TO_STDERR \
    "The log goes to standard error; systemd or the shell puts it where it belongs."
#define BY_THE_UNIT   "The service manager does this."
#define BY_OPENSSL    "Set it for all programs in the system's openssl.cnf."
#define BY_THE_SYSTEM "The defaults of the operating system apply (sysctl net.ipv4)."
#define CHECKED       "tanist watches the nodes itself and does not test server connections."

const struct foreign_name foreign_bouncer[] = {
    AS("admin_users", "admin", "admin_users"),
    NONE("application_name_add_host", "0", "SHOW CLIENTS has the address of each client."),
    NONE("auth_dbname", "", "auth_query runs in the database of the cluster's monitor setting."),
    AS("auth_file", "auth", "auth_file"),
    AS("auth_hba_file", "auth", "auth_hba_file"),
    AS("auth_ident_file", "auth", "auth_ident_file"),
    NONE("auth_ldap_options", "",
         "Put them into pg_hba.conf of the servers, and set method = server in section [auth]."),
    AS("auth_query", "auth", "auth_query"),
    AS_WORD("auth_type", "auth", "method", "plain", "password"),
    NONE("auth_user", "", "auth_query runs as the user of the cluster's monitor setting."),
    SPARED("autodb_idle_timeout", "600", "Unused databases are removed automatically."),
    SPARED("cancel_wait_timeout", "0", "Cancel requests do not wait for a server connection."),
    AS("client_idle_timeout", "pool", "client_idle_timeout"),
    AS("client_login_timeout", "tanist", "client_login_timeout"),
    NONE("client_tls13_ciphers", "", BY_OPENSSL),
    AS("client_tls_ca_file", "listen", "tls_ca_file"),
    AS("client_tls_cert_file", "listen", "tls_cert_file"),
    NONE("client_tls_ciphers", "default", BY_OPENSSL),
    NONE("client_tls_dheparams", "auto", BY_OPENSSL),
    NONE("client_tls_ecdhcurve", "auto", BY_OPENSSL),
    AS("client_tls_key_file", "listen", "tls_key_file"),
    NONE("client_tls_protocols", "secure", "See tls_min_version in section [listen NAME]."),
    AS_WORD("client_tls_sslmode", "listen", "tls", "disable", "off"),
    SPARED("conffile", "", "The file is named on the command line: tanist serve -c FILE."),
    AS("default_pool_size", "pool", "pool_size"),
    NONE("disable_pqexec", "0", "Queries with several statements are always allowed."),
    SPARED("dns_max_ttl", "0", "Names are looked up again when a node is connected to."),
    SPARED("dns_nxdomain_ttl", "0", "Names are looked up again when a node is connected to."),
    SPARED("dns_zone_check_period", "0", "Names are looked up again when a node is connected to."),
    AS("idle_transaction_timeout", "pool", "idle_transaction_timeout"),
    SPARED("ignore_startup_parameters", "",
           "Start-up parameters are not refused: each session keeps its own."),
    SPARED("job_name", "tanist", LOG_TO_STDERR),
    AS("listen_addr", "listen", "address"),
    SPARED("listen_backlog", "0", "The system's limit applies (sysctl net.core.somaxconn)."),
    AS("listen_port", "listen", "port"),
    AS("log_connections", "tanist", "log_connections"),
    AS("log_disconnections", "tanist", "log_connections"),
    SPARED("log_pooler_errors", "1", "Errors that clients get from tanist are always logged."),
    SPARED("log_stats", "0", "SHOW STATS has the figures."),
    SPARED("logfile", "", LOG_TO_STDERR),
    NONE("login_notify_message", "", "There is no message at login."),
    AS("max_client_conn", "tanist", "max_client_conn"),
    AS("max_db_client_connections", "tanist", "max_db_client_connections"),
    AS("max_db_connections", "tanist", "max_db_connections"),
    SPARED("max_packet_size", "2147483647", "Messages have PostgreSQL's own limit."),
    AS("max_prepared_statements", "pool", "max_prepared_statements"),
    AS("max_user_client_connections", "tanist", "max_user_client_connections"),
    AS("max_user_connections", "tanist", "max_user_connections"),
    AS("min_pool_size", "pool", "min_pool_size"),
    NONE("peer_id", "0", "Cancel requests must reach the daemon that has the session."),
    SPARED("pidfile", "", BY_THE_UNIT),
    SPARED("pkt_buf", "0", "Buffers need no setting."),
    SPARED("pool_idle_timeout", "600", "Unused pools are removed automatically."),
    AS("pool_mode", "pool", "pool_mode"),
    AS("query_timeout", "pool", "query_timeout"),
    AS("query_wait_notify", "pool", "query_wait_notify"),
    AS("query_wait_timeout", "pool", "query_wait_timeout"),
    AS("reserve_pool_size", "pool", "reserve_pool_size"),
    AS("reserve_pool_timeout", "pool", "reserve_pool_timeout"),
    SPARED("resolv_conf", "", "The system's resolver is used."),
    SPARED("sbuf_loopcnt", "0", "Clients are served fairly without a setting."),
    SPARED("scram_iterations", "4096", "PostgreSQL makes the secrets."),
    SPARED("server_check_delay", "0", CHECKED),
    SPARED("server_check_query", "", CHECKED),
    AS("server_connect_timeout", "pool", "server_connect_timeout"),
    NONE("server_fast_close", "0",
         "RECONNECT closes server connections at the end of a transaction."),
    AS("server_idle_timeout", "pool", "server_idle_timeout"),
    AS("server_lifetime", "pool", "server_lifetime"),
    AS("server_login_retry", "pool", "server_login_retry"),
    SPARED("server_reset_query", "",
           "tanist gives each session its own settings and removes those of others."),
    AS("server_reset_query_always", "pool", "server_reset_query_always"),
    SPARED("server_round_robin", "0",
           "The server connection that was used last is used next; balance in section [routing] "
           "chooses among nodes."),
    NONE("server_tls13_ciphers", "", BY_OPENSSL),
    AS("server_tls_ca_file", "server_tls", "ca_file"),
    AS("server_tls_cert_file", "server_tls", "cert_file"),
    NONE("server_tls_ciphers", "default", BY_OPENSSL),
    AS("server_tls_key_file", "server_tls", "key_file"),
    NONE("server_tls_protocols", "secure", "See min_version in section [server_tls]."),
    AS_WORD("server_tls_sslmode", "server_tls", "mode", "disable", "off"),
    NONE("so_reuseport", "0", "One process uses several cores: see workers in section [tanist]."),
    SPARED("stats_period", "60", "Averages are over a minute or more."),
    AS("stats_users", "admin", "stats_users"),
    SPARED("suspend_timeout", "0", "There is no SUSPEND."),
    SPARED("syslog", "0", LOG_TO_STDERR),
    SPARED("syslog_facility", "", LOG_TO_STDERR),
    SPARED("syslog_ident", "", LOG_TO_STDERR),
    SPARED("tcp_defer_accept", "0", BY_THE_SYSTEM),
    SPARED("tcp_keepalive", "1", "Keepalive is always on."),
    AS("tcp_keepcnt", "tanist", "tcp_keepalives_count"),
    AS("tcp_keepidle", "tanist", "tcp_keepalives_idle"),
    AS("tcp_keepintvl", "tanist", "tcp_keepalives_interval"),
    SPARED("tcp_socket_buffer", "0", BY_THE_SYSTEM),
    {.name = "tcp_user_timeout", .section = "tanist", .setting = "tcp_user_timeout", .unit = "ms"},
    SPARED("track_extra_parameters", "", "All settings of a session are kept."),
    AS("transaction_timeout", "pool", "transaction_timeout"),
    AS("unix_socket_dir", "tanist", "unix_socket_dir"),
    NONE("unix_socket_group", "", "Give the folder of the sockets to the group."),
    NONE("unix_socket_mode", "511", "Set the mode of the folder of the sockets."),
    SPARED("user", "", BY_THE_UNIT),
    SPARED("verbose", "0", "Use log_level in section [tanist]."),
};
const int foreign_n_bouncer = (int)ARRAY_LEN(foreign_bouncer);
