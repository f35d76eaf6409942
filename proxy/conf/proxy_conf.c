#include "proxy_conf.h"

#include "replication/base/map.h"
#include "replication/base/str.h"
#include "replication/publish/publish.h"

/* The settings tables of the data plane. What a user reads about a setting anywhere (sample file, man page, SHOW CONFIG)
 * is the doc string here, so they are written for users. */

/* Name, place and size of a row whose setting is called like its member. */
#define ROW(type_, member) \
    .name = #member, .offset = offsetof(type_, member), .size = sizeof(((type_ *)NULL)->member)

static const char *const log_levels[] = {"debug", "info",  "notice", "warning",
                                         "error", "fatal", NULL};
static const char *const log_formats[] = {"logfmt", "json", "text", NULL};
static const char *const tls_modes[] = {"off",       "allow",       "prefer", "require",
                                        "verify-ca", "verify-full", NULL};
static const char *const tls_versions[] = {"TLSv1.2", "TLSv1.3", NULL};
static const char *const channel_bindings[] = {"disable", "prefer", "require", NULL};
static const char *const listen_bindings[] = {"offer", "disable", NULL};
static const char *const route_modes[] = {"auto", "primary", "replica", NULL};
static const char *const pool_modes[] = {"session", "transaction", "statement", NULL};
static const char *const backend_pids[] = {"virtual", "server", NULL};
static const char *const own_lost_transactions[] = {"auto", "error", "disconnect", NULL};
static const char *const consistencies[] = {"eventual", "session",      "bounded", "global",
                                            "primary",  "acknowledged", NULL};
static const char *const own_consistencies[] = {"auto",   "eventual", "session",      "bounded",
                                                "global", "primary",  "acknowledged", NULL};
static const char *const consistency_scopes[] = {"cluster", "local", NULL};
static const char *const balances[] = {"least_busy", "round_robin", "random", "latency", NULL};
static const char *const balance_bys[] = {"statement", "session", NULL};
static const char *const transaction_reads[] = {"primary", "replica", NULL};
static const char *const own_transaction_reads[] = {"auto", "primary", "replica", NULL};
static const char *const no_replicas[] = {"primary", "wait", "error", NULL};
static const char *const own_no_replicas[] = {"auto", "primary", "wait", "error", NULL};
static const char *const http_readings[] = {"open", "token", "metrics", NULL};
static const char *const hba_sources[] = {"off", "server", "remote", NULL};
static const char *const auth_methods[] = {"scram-sha-256", "md5",    "password", "trust",
                                           "trust-listed",  "server", NULL};
static const char *const cleartext_policies[] = {"tls-only", "allow", NULL};

/* Rows of struct read_conf in a wider struct. */
#define READ_ROW(type_, member)                              \
    .name = #member, .offset = offsetof(type_, read.member), \
    .size = sizeof(((type_ *)NULL)->read.member)
#define READ_ROWS(type_, wider)                                                                   \
    {READ_ROW(type_, consistency),                                                                \
     .type = CONF_ENUM,                                                                           \
     .def = "auto",                                                                               \
     .values = own_consistencies,                                                                 \
     .flags = CONF_RELOAD,                                                                        \
     .doc = "routing.consistency for these sessions. auto: that of " wider "."},                  \
        {READ_ROW(type_, transaction_reads),                                                      \
         .type = CONF_ENUM,                                                                       \
         .def = "auto",                                                                           \
         .values = own_transaction_reads,                                                         \
         .flags = CONF_RELOAD,                                                                    \
         .doc = "routing.transaction_reads for these sessions. auto: that of " wider "."},        \
        {READ_ROW(type_, max_lag),                                                                \
         .type = CONF_DURATION,                                                                   \
         .def = "auto",                                                                           \
         .unit = "ms",                                                                            \
         .min = 0,                                                                                \
         .max = 86400 * USEC_PER_SEC,                                                             \
         .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,                                           \
         .doc = "routing.max_lag for these sessions. auto: that of " wider "."},                  \
        {READ_ROW(type_, max_lag_bytes),                                                          \
         .type = CONF_BYTES,                                                                      \
         .def = "auto",                                                                           \
         .min = 0,                                                                                \
         .max = INT64_MAX,                                                                        \
         .flags = CONF_RELOAD | CONF_AUTO,                                                        \
         .doc = "routing.max_lag_bytes for these sessions. auto: that of " wider "."},            \
        {READ_ROW(type_, allow_zones), .type = CONF_STRING, .flags = CONF_RELOAD,                 \
         .doc = "routing.allow_zones for these sessions. It can only narrow the list. Empty: no " \
                "further limit."},                                                                \
    {                                                                                             \
        READ_ROW(type_, freshness_wait),                                                          \
            .type = CONF_DURATION, .def = "auto", .unit = "ms", .min = 0,                         \
            .max = 60 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,              \
            .doc = "routing.freshness_wait for these sessions. auto: that of " wider "."          \
    }

static const struct conf_setting tanist_rows[] = {
    {ROW(struct tanist_conf, workers), .type = CONF_INT, .def = "auto", .min = 1,
     .max = PUBLISH_WORKERS_MAX, .flags = CONF_AUTO,
     .doc = "Threads that carry client traffic. auto: one for every two usable cores. Pool limits "
            "apply to all threads together."},
    {ROW(struct tanist_conf, max_client_conn), .type = CONF_INT, .def = "10000", .min = 1,
     .max = 1000000,
     .doc = "Maximum number of client connections. Further ones are refused with 53300."},
    {ROW(struct tanist_conf, max_prepared_memory), .type = CONF_BYTES, .def = "512MB",
     .min = 1024 * 1024, .max = INT64_C(1) << 40, .flags = CONF_RELOAD,
     .doc = "Memory of each worker for the texts of named prepared statements. One session may "
            "take an eighth. Beyond that, preparing fails with 53200."},
    {ROW(struct tanist_conf, state_dir), .type = CONF_STRING,
     .doc = "Directory of the journal, the events and the control socket. Empty: /var/lib/tanist "
            "if that is writable, else $XDG_STATE_HOME/tanist or ~/.local/state/tanist."},
    {ROW(struct tanist_conf, log_level), .type = CONF_ENUM, .def = "info", .values = log_levels,
     .flags = CONF_RELOAD, .doc = "Lowest level that is logged."},
    {ROW(struct tanist_conf, log_format), .type = CONF_ENUM, .def = "logfmt", .values = log_formats,
     .flags = CONF_RELOAD, .doc = "logfmt and json are for programs, text is for people."},
    {ROW(struct tanist_conf, log_connections), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD, .doc = "Log each client login and logout."},
    {ROW(struct tanist_conf, log_routes), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Log where each request goes and why. SQL text is not logged."},
    {ROW(struct tanist_conf, core_dumps), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Allow core dumps. They contain passwords and keys."},
    {ROW(struct tanist_conf, auto_reload), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Reload within two seconds after a change of the configuration file, or of a file that "
            "it includes or names. A file with an error changes nothing."},
    {ROW(struct tanist_conf, group_readable_secrets), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "Accept secret files that their group may read, as Kubernetes mounts them: token_file, "
            "password_file, and passfile and sslkey in monitor. off: only their owner may have "
            "access."},
    {ROW(struct tanist_conf, unix_socket_dir), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Directory in which each listener also gets a Unix socket. Empty: none."},
    {ROW(struct tanist_conf, client_login_timeout), .type = CONF_DURATION, .def = "60s",
     .unit = "s", .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "Time that a client has to log in. 0: no limit."},
    {ROW(struct tanist_conf, tcp_keepalives_idle), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 32767 * USEC_PER_SEC,
     .doc = "Idle time before a client gets a TCP keepalive probe. For this and the next three "
            "settings, PostgreSQL's value applies if it is shorter. 0: PostgreSQL's value, else "
            "the operating system's."},
    {ROW(struct tanist_conf, tcp_keepalives_interval), .type = CONF_DURATION, .def = "0",
     .unit = "s", .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 32767 * USEC_PER_SEC,
     .doc = "Time between unanswered keepalive probes."},
    {ROW(struct tanist_conf, tcp_keepalives_count), .type = CONF_INT, .def = "0",
     .flags = CONF_RELOAD, .min = 0, .max = 127,
     .doc = "Unanswered keepalive probes after which a client is disconnected."},
    {ROW(struct tanist_conf, tcp_user_timeout), .type = CONF_DURATION, .def = "0", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 24LL * 86400 * USEC_PER_SEC,
     .doc = "A client that acknowledges no data for this long is disconnected, even if it has only "
            "stopped reading a large result."},
    {ROW(struct tanist_conf, max_host_pause), .type = CONF_DURATION, .def = "16s", .unit = "s",
     .flags = CONF_RELOAD, .min = 16 * USEC_PER_SEC, .max = 600 * USEC_PER_SEC,
     .doc = "The longest pause of tanist's host, or of its network to a node, that sessions "
            "survive. Raise it (up to 10min) if snapshots pause the virtual machine for longer. A "
            "lost host keeps its locks for up to 9/8 of this time plus 14 s."},
    {ROW(struct tanist_conf, stop_timeout), .type = CONF_DURATION, .def = "10s", .unit = "s",
     .flags = CONF_RELOAD, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "How long open transactions may go on when tanist stops, except on SIGINT. After a "
            "restart, clients that cannot move to the new process have this time, and their open "
            "transactions 60 times as long."},
    {ROW(struct tanist_conf, stop_delay), .type = CONF_DURATION, .def = "auto", .unit = "s",
     .flags = CONF_RELOAD | CONF_AUTO, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "How long a stopping tanist fails health checks but still serves clients, before "
            "stop_timeout begins. auto: 7s (at most stop_timeout) if a check came within the last "
            "minute and another tanist serves the cluster, otherwise 0."},
    {ROW(struct tanist_conf, max_db_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 100000, .flags = CONF_RELOAD,
     .doc = "Maximum number of server connections for each node and database. 0: no limit."},
    {ROW(struct tanist_conf, max_user_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 100000, .flags = CONF_RELOAD,
     .doc = "Maximum number of server connections for each node and user. 0: no limit."},
    {ROW(struct tanist_conf, max_db_client_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 1000000, .flags = CONF_RELOAD,
     .doc = "Maximum number of clients of each database. Further ones are refused with 53300. 0: "
            "no limit."},
    {ROW(struct tanist_conf, max_user_client_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 1000000, .flags = CONF_RELOAD,
     .doc = "Maximum number of clients of each user. 0: no limit."},
    {ROW(struct tanist_conf, node_headroom), .type = CONF_INT, .def = "5", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Connections of each node's max_connections that the pools leave free, besides those "
            "reserved for superusers. tanist's control connections use some of them."},
};

static const struct conf_setting listen_rows[] = {
    {ROW(struct listen_conf, address), .type = CONF_STRING, .def = "127.0.0.1",
     .flags = CONF_RELOAD, .doc = "IPv4 or IPv6 address to listen on. * means all."},
    {ROW(struct listen_conf, port), .type = CONF_INT, .def = "6432", .min = 1, .max = 65535,
     .flags = CONF_RELOAD, .doc = "TCP port."},
    {ROW(struct listen_conf, route), .type = CONF_ENUM, .def = "auto", .values = route_modes,
     .flags = CONF_RELOAD,
     .doc = "auto: reads may go to replicas. primary: everything goes to the primary. replica: "
            "everything goes to replicas, where writes fail."},
    {ROW(struct listen_conf, tls), .type = CONF_ENUM, .def = "prefer", .values = tls_modes,
     .flags = CONF_RELOAD,
     .doc = "TLS towards clients. off: never. allow, prefer: if the client asks. require: always. "
            "verify-ca, verify-full: clients also need a certificate signed by tls_ca_file."},
    {ROW(struct listen_conf, tls_cert_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Certificate chain in PEM. Changed files are read again. Empty: a self-signed "
            "certificate, which allow and prefer offer only if the primary offers TLS."},
    {ROW(struct listen_conf, tls_key_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Private key of tls_cert_file."},
    {ROW(struct listen_conf, tls_ca_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "CA certificates in PEM that verify client certificates."},
    {ROW(struct listen_conf, tls_crl_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Revocation lists in PEM. Each CA of a client's chain then needs a current list."},
    {ROW(struct listen_conf, tls_crl_dir), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Directory of such lists, prepared with openssl rehash."},
    {ROW(struct listen_conf, tls_min_version), .type = CONF_ENUM, .def = "TLSv1.2",
     .values = tls_versions, .flags = CONF_RELOAD, .doc = "Oldest TLS version that is accepted."},
    {ROW(struct listen_conf, channel_binding), .type = CONF_ENUM, .def = "offer",
     .values = listen_bindings, .flags = CONF_RELOAD,
     .doc = "offer: TLS clients may use SCRAM-SHA-256-PLUS. Choose disable behind a proxy that "
            "encrypts again with another certificate."},
    {ROW(struct listen_conf, proxy_protocol_from), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Addresses and networks (10.0.0.0/8) of proxies whose connections must begin with a "
            "PROXY protocol header, version 1 or 2."},
};

static const struct conf_setting database_rows[] = {
    {ROW(struct database_conf, cluster), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "The database's cluster, if there are several."},
    {ROW(struct database_conf, dbname), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Name of the database on the nodes. Empty: the name that the client asks for."},
    {ROW(struct database_conf, user), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Role of all server connections. Clients still authenticate as themselves. Empty: each "
            "client's own role."},
    {ROW(struct database_conf, password), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_SECRET,
     .doc = "Password of that role. Empty: the one in auth_file."},
    READ_ROWS(struct database_conf, "[routing]"),
    {ROW(struct database_conf, max_db_connections), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 100000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "tanist.max_db_connections for this database. auto: that of [tanist]."},
    {ROW(struct database_conf, max_db_client_connections), .type = CONF_INT, .def = "auto",
     .min = 0, .max = 1000000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "tanist.max_db_client_connections for this database. auto: that of [tanist]."},
};

static const struct conf_setting user_rows[] = {
    {ROW(struct user_conf, max_user_connections), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 100000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "tanist.max_user_connections for this user. auto: that of [tanist]."},
    {ROW(struct user_conf, max_user_client_connections), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 1000000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "tanist.max_user_client_connections for this user. auto: that of [tanist]."},
};

static const struct conf_setting pool_rows[] = {
    {ROW(struct pool_conf, pool_mode), .type = CONF_ENUM, .def = "transaction",
     .values = pool_modes, .flags = CONF_RELOAD,
     .doc = "How long a client keeps a server connection: for its session, for a transaction, or "
            "for one statement. The last refuses BEGIN."},
    {ROW(struct pool_conf, backend_pid), .type = CONF_ENUM, .def = "virtual",
     .values = backend_pids, .flags = CONF_RELOAD,
     .doc = "The process id that a client gets at login. virtual: a number that no backend has. "
            "server: that of a backend on the primary, which the session uses whenever it is free, "
            "so that pg_blocking_pids and pg_terminate_backend work as usual. That costs a "
            "connection for each session. Sessions beyond pool_size get a virtual id."},
    {ROW(struct pool_conf, server_reset_query_always), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "on: run RESET ALL whenever a server connection passes to another session, and share "
            "no reads. off: skip resets that are provably needless. Both are safe."},
    {ROW(struct pool_conf, share_reads), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Short reads outside of transactions, from sessions with equal settings, may use one "
            "server connection at the same time."},
    {ROW(struct pool_conf, pool_size), .type = CONF_INT, .def = "20", .min = 1, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Maximum number of server connections for each node, database and user. See "
            "reserve_pool_size for exceptions."},
    {ROW(struct pool_conf, min_pool_size), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Server connections that stay open to each usable node while a client is connected."},
    {ROW(struct pool_conf, reserve_pool_size), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 100000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "How far a pool may exceed pool_size. auto: by its connections that wait for a lock or "
            "whose client is idle. A number bounds that growth, and may be used in full once a "
            "client has waited for reserve_pool_timeout. 0: pool_size is a hard limit."},
    {ROW(struct pool_conf, reserve_pool_timeout), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc = "How long clients wait before the pool uses a numeric reserve_pool_size in full, or "
            "stops counting idle transactions that have written. 0: never."},
    {ROW(struct pool_conf, query_wait_timeout), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc =
         "A client that has waited this long for a server connection gets an error. 0: no limit."},
    {ROW(struct pool_conf, query_wait_notify), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc = "A client that has waited this long gets a NOTICE. 0: never."},
    {ROW(struct pool_conf, query_timeout), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A request that takes longer is cancelled (57014). If the node does not react, the "
            "client is disconnected. 0: no limit."},
    {ROW(struct pool_conf, transaction_timeout), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A client whose transaction takes longer is disconnected (25P04). 0: no limit."},
    {ROW(struct pool_conf, idle_transaction_timeout), .type = CONF_DURATION, .def = "0",
     .unit = "s", .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A client that is idle in a transaction for this long is disconnected (25P03). 0: no "
            "limit."},
    {ROW(struct pool_conf, client_idle_timeout), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A client that is idle outside of a transaction for this long is disconnected (57P05). "
            "0: no limit."},
    {ROW(struct pool_conf, server_lifetime), .type = CONF_DURATION, .def = "1h", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A server connection of about this age is closed once it is unused. 0: no limit."},
    {ROW(struct pool_conf, server_idle_timeout), .type = CONF_DURATION, .def = "10min", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A server connection that is unused for this long is closed, unless min_pool_size "
            "keeps it. 0: never."},
    {ROW(struct pool_conf, server_connect_timeout), .type = CONF_DURATION, .def = "15s",
     .unit = "s", .flags = CONF_RELOAD, .min = USEC_PER_MS, .max = 3600 * USEC_PER_SEC,
     .doc = "Time limit for connecting and logging in to a node."},
    {ROW(struct pool_conf, server_login_retry), .type = CONF_DURATION, .def = "500ms", .unit = "ms",
     .flags = CONF_RELOAD, .min = USEC_PER_MS, .max = 3600 * USEC_PER_SEC,
     .doc = "Pause after a failed login to a node. Meanwhile reads use other nodes."},
    {ROW(struct pool_conf, max_prepared_statements), .type = CONF_INT, .def = "200", .min = 0,
     .max = 100000, .flags = CONF_RELOAD,
     .doc = "Prepared statements that each server connection keeps. Clients may have more, which "
            "tanist prepares again when needed."},
    {ROW(struct pool_conf, log_slower_than), .type = CONF_DURATION, .def = "0", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "Log statements that take longer (statement.slow). 0: none."},
    {ROW(struct pool_conf, log_values), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Include values and parameters in the log of slow statements."},
    READ_ROWS(struct pool_conf, "[database]"),
    {ROW(struct pool_conf, lost_transaction), .type = CONF_ENUM, .def = "auto",
     .values = own_lost_transactions, .flags = CONF_RELOAD,
     .doc = "failover.lost_transaction for these sessions. auto: that of [failover]."},
};

static const struct conf_setting server_tls_rows[] = {
    {ROW(struct server_tls_conf, mode), .type = CONF_ENUM, .def = "prefer", .values = tls_modes,
     .flags = CONF_RELOAD,
     .doc = "off: no TLS. allow, prefer: TLS if the node has it. require: always. verify-ca: the "
            "node's certificate must be signed by ca_file. verify-full: it must also have the "
            "node's host name."},
    {ROW(struct server_tls_conf, ca_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "CA certificates in PEM. Empty: the system's, which only verify-full allows."},
    {ROW(struct server_tls_conf, crl_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Revocation lists in PEM, for verify-ca and verify-full."},
    {ROW(struct server_tls_conf, crl_dir), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Directory of such lists, prepared with openssl rehash."},
    {ROW(struct server_tls_conf, cert_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Client certificate in PEM that tanist presents to the nodes."},
    {ROW(struct server_tls_conf, key_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Its private key. Empty: it is in cert_file."},
    {ROW(struct server_tls_conf, min_version), .type = CONF_ENUM, .def = "TLSv1.2",
     .values = tls_versions, .flags = CONF_RELOAD, .doc = "Oldest TLS version that is accepted."},
    {ROW(struct server_tls_conf, channel_binding), .type = CONF_ENUM, .def = "prefer",
     .values = channel_bindings, .flags = CONF_RELOAD,
     .doc = "SCRAM-SHA-256-PLUS towards the nodes. disable: never. prefer: if the node accepts it. "
            "require: refuse nodes that do not."},
};

static const struct conf_setting routing_rows[] = {
    {ROW(struct routing_conf, read_write_split), .type = CONF_BOOL, .def = "on",
     .flags = CONF_RELOAD,
     .doc = "Send statements that only read to replicas. off: everything goes to the primary."},
    {ROW(struct routing_conf, consistency), .type = CONF_ENUM, .def = "acknowledged",
     .values = consistencies, .flags = CONF_RELOAD,
     .doc = "What a read must see. eventual: whatever a replica within the lag limits has. "
            "session: all that this session has written or seen. acknowledged: as session, and "
            "every commit that was visible on the primary when the read arrived. bounded: as "
            "session, and every commit older than max_lag. global: every earlier commit, whatever "
            "consistency_scope says. primary: reads use the primary."},
    {ROW(struct routing_conf, consistency_scope), .type = CONF_ENUM, .def = "cluster",
     .values = consistency_scopes, .flags = CONF_RELOAD,
     .doc = "Whose commits a read at level acknowledged must see. cluster: everybody's, which "
            "costs a round trip to the primary. local: reads may miss commits that bypass this "
            "tanist, and a reload of the last half second. If DDL that bypasses this tanist "
            "changes a function, what the function sets can leak to another session until the WAL "
            "stream reports the change."},
    {ROW(struct routing_conf, wal_stream), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Read the primary's WAL, as a replica does, to learn which tables each commit changes. "
            "Lagging replicas can then serve the other tables. off: reads are as fresh, but more "
            "of them use the primary, and server connections are reset more often."},
    {ROW(struct routing_conf, transaction_reads), .type = CONF_ENUM, .def = "primary",
     .values = transaction_reads, .flags = CONF_RELOAD,
     .doc = "Where the cheap reads of a READ COMMITTED transaction run before its first write. "
            "With replica, the transaction begins on the primary only when it must, so its now() "
            "can be later than its first reads (see applications.md). Expensive reads and READ "
            "ONLY transactions use replicas in any case."},
    {ROW(struct routing_conf, table_lock_wait), .type = CONF_DURATION, .def = "2s", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "To make DDL wait for readers on replicas, tanist first takes their table locks on the "
            "primary. If that takes longer than this, the DDL is sent anyway. lock_timeout limits "
            "its wait for these locks. off: DDL does not wait for readers on replicas."},
    {ROW(struct routing_conf, freshness_wait), .type = CONF_DURATION, .def = "20ms", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 60 * USEC_PER_SEC,
     .doc = "How long a read waits for a replica that has what it must not miss, before it goes to "
            "the primary. It waits only if a replica is likely to get there in time. A busy "
            "primary can prolong the wait to 250 ms, unless this is below 20 ms. off: it goes to "
            "the primary at once."},
    {ROW(struct routing_conf, catch_up_wait), .type = CONF_DURATION, .def = "500ms", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 60 * USEC_PER_SEC,
     .doc = "A busy session can get stuck on the primary, because no replica has all that it has "
            "seen there. After five times this long, one of its reads waits up to this long for a "
            "replica. off: the session stays on the primary."},
    {ROW(struct routing_conf, monotonic_wait), .type = CONF_DURATION, .def = "5s", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 60 * USEC_PER_SEC,
     .doc = "A replica can show a commit before the primary does. After a read on a replica, the "
            "session's next statement on the primary therefore waits until the primary shows as "
            "much. It fails with 40001 after this time or client_hold, whichever is longer "
            "(back-in-time in SHOW ROUTES). off: a session can go back in time."},
    {ROW(struct routing_conf, balance), .type = CONF_ENUM, .def = "least_busy", .values = balances,
     .flags = CONF_RELOAD,
     .doc = "How a replica of the nearest zone is chosen. least_busy: by weight, unless another "
            "one is clearly less busy. round_robin: by weight. random: by chance and weight. "
            "latency: the faster of two."},
    {ROW(struct routing_conf, balance_by), .type = CONF_ENUM, .def = "statement",
     .values = balance_bys, .flags = CONF_RELOAD,
     .doc = "statement: each read or read-only transaction is balanced. session: a session's reads "
            "stay on one node while that node may serve them."},
    {ROW(struct routing_conf, primary_weight), .type = CONF_INT, .def = "0", .min = 0, .max = 1000,
     .flags = CONF_RELOAD,
     .doc = "The primary's weight for reads that replicas could serve. 0: it gets none of them."},
    {ROW(struct routing_conf, zones), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Comma-separated zones, nearest first. Reads go to the nearest zone that can serve "
            "them, and unlisted zones come last."},
    {ROW(struct routing_conf, zone_spill), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Reads also go to the next zone when every nearer replica has this many statements "
            "running or waiting, per unit of weight and per worker. 0: only if no nearer replica "
            "can serve them."},
    {ROW(struct routing_conf, allow_zones), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Comma-separated zones whose nodes may be used, for data residency. What they cannot "
            "serve is refused, including writes. [database] and [pool] can only narrow the list. "
            "Empty: all."},
    {ROW(struct routing_conf, when_no_replica), .type = CONF_ENUM, .def = "primary",
     .values = no_replicas, .flags = CONF_RELOAD,
     .doc = "What a read does when no replica may serve it: use the primary, wait (at most "
            "query_wait_timeout), or fail "
            "with an error."},
    {ROW(struct routing_conf, write_functions), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated functions that write although they are declared stable or immutable. "
            "Their calls go to the primary."},
    {ROW(struct routing_conf, read_functions), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated functions that only read although they are declared volatile. Their "
            "calls may go to a replica. Listing one that takes a lock or uses its server's state "
            "gives wrong answers."},
    {ROW(struct routing_conf, stateless_functions), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated functions, languages and extensions that shall pin no session, "
            "because they keep nothing in a backend. List pg_backend_pid if no program identifies "
            "its session by it. A wrong entry lets one session see the state of another."},
    {ROW(struct routing_conf, settings_may_differ), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated PostgreSQL settings in which a replica may differ from the primary "
            "and still serve reads, even if that changes answers. A name may begin or end with *. "
            "Settings for plans, resources and logs need no entry."},
};

/* routing_rules_describe takes the rows before `groups` for conditions, and the others for actions. */
static const struct conf_setting rule_rows[] = {
    {ROW(struct rule, database), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Condition: the name that the client uses for its database."},
    {ROW(struct rule, user), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Condition: the user that the client logged in as."},
    {ROW(struct rule, application_name), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Condition: the session's application_name."},
    {ROW(struct rule, client_address), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Condition: the client's address or network (10.0.0.0/8), or unix for Unix sockets."},
    {ROW(struct rule, listener), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Condition: the name of the client's [listen] section."},
    {ROW(struct rule, statement), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Condition: the id in SHOW STATEMENTS."},
    {ROW(struct rule, groups), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Groups of nodes for the reads, in order of preference. The last one may be primary. "
            "Empty: the group default."},
    {ROW(struct rule, route), .type = CONF_ENUM, .def = "auto", .values = route_modes,
     .flags = CONF_RELOAD,
     .doc = "As route of [listen], unless the listener or the session sets one. With replica, "
            "transactions and volatile functions also run on the replicas of these groups."},
    {ROW(struct rule, when_no_replica), .type = CONF_ENUM, .def = "auto", .values = own_no_replicas,
     .flags = CONF_RELOAD,
     .doc = "routing.when_no_replica for these reads. auto: that of [routing]."},
    {ROW(struct rule, consistency), .type = CONF_ENUM, .def = "auto", .values = own_consistencies,
     .flags = CONF_RELOAD,
     .doc = "routing.consistency for these reads, unless the session sets tanist.consistency. "
            "auto: that of the pool."},
    {ROW(struct rule, max_lag), .type = CONF_DURATION, .def = "auto", .unit = "ms", .min = 0,
     .max = 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,
     .doc = "routing.max_lag for these reads only. auto: that of the pool."},
    {ROW(struct rule, max_lag_bytes), .type = CONF_BYTES, .def = "auto", .min = 0, .max = INT64_MAX,
     .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "routing.max_lag_bytes for these reads only. auto: that of the pool."},
    {ROW(struct rule, query_timeout), .type = CONF_DURATION, .def = "auto", .unit = "s", .min = 0,
     .max = 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,
     .doc = "pool.query_timeout for these statements. auto: that of the pool."},
    {ROW(struct rule, max_in_flight), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Maximum number of the rule's statements that run at once through this tanist. "
            "Further ones wait. 0: no limit."},
    {ROW(struct rule, max_in_flight_wait), .type = CONF_DURATION, .def = "10s", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long a statement waits for max_in_flight before it fails with 53400."},
    {ROW(struct rule, refuse), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "The statements fail with this message and SQLSTATE 42501. Empty: they run."},
};

static const struct conf_setting auth_rows[] = {
    {ROW(struct auth_conf, auth_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File with lines of \"user\" \"secret\", as in pgbouncer. A secret is a password, or "
            "its SCRAM or md5 hash. These users are not looked up by auth_query. A reload reads it "
            "again."},
    {ROW(struct auth_conf, method), .type = CONF_ENUM, .def = "scram-sha-256",
     .values = auth_methods, .flags = CONF_RELOAD,
     .doc = "How clients authenticate. scram-sha-256 falls back to md5 for a role whose stored "
            "password is md5. trust lets anybody log in as any role, and trust-listed as any user "
            "in auth_file. server asks for the password in clear and tries it on a node, for "
            "managed services, LDAP, PAM and RADIUS. password does the same where the default "
            "auth_query is denied."},
    {ROW(struct auth_conf, cleartext_passwords), .type = CONF_ENUM, .def = "tls-only",
     .values = cleartext_policies, .flags = CONF_RELOAD,
     .doc = "Where a password that a node checks may travel in clear. tls-only: over TLS, Unix "
            "sockets, and to nodes on the loopback. allow: everywhere."},
    {ROW(struct auth_conf, auth_hba), .type = CONF_ENUM, .def = "remote", .values = hba_sources,
     .flags = CONF_RELOAD,
     .doc = "Which clients the primary's pg_hba.conf and pg_ident.conf apply to. remote: those not "
            "on the loopback or a Unix socket, in addition to method, unless auth_hba_file is set. "
            "server: all, and their line sets the method. off: none."},
    {ROW(struct auth_conf, auth_hba_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File in the format of pg_hba.conf, instead of auth_hba = server. A line that tanist "
            "cannot honour refuses its logins. A reload reads it again."},
    {ROW(struct auth_conf, auth_ident_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File in the format of pg_ident.conf, for the option map in auth_hba_file."},
    {ROW(struct auth_conf, auth_query), .type = CONF_STRING, .def = CONF_AUTH_QUERY,
     .flags = CONF_RELOAD,
     .doc = "Query over the monitor connection for the name and stored password of the role $1."},
    {ROW(struct auth_conf, auth_cache_ttl), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc = "How long a result of auth_query is used while the primary does not answer, or longer "
            "while no node does. Also the longest time for which a password that a node has "
            "accepted is cached."},
    {ROW(struct auth_conf, auth_failure_delay), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "Slows down password guessing. After 10 failures of one user from an address, only 5 "
            "wrong passwords are checked in each such period. For all users of an address, the "
            "numbers are 40 and 20. Further logins wait this long, and get 53300. A user that has "
            "logged in from that address within a day gets 100 more checks. off: no delay."},
};

static const struct conf_setting admin_rows[] = {
    {ROW(struct admin_conf, admin_users), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated roles that may run all commands. The daemon's own user always may, "
            "over the control socket."},
    {ROW(struct admin_conf, stats_users), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated roles that may run SHOW commands. * means all."},
};

static const struct conf_setting http_rows[] = {
    {ROW(struct http_conf, address), .type = CONF_STRING, .def = "127.0.0.1", .flags = CONF_RELOAD,
     .doc = "IPv4 or IPv6 address to listen on. * means all."},
    {ROW(struct http_conf, port), .type = CONF_INT, .def = "0", .min = 0, .max = 65535,
     .flags = CONF_RELOAD, .doc = "TCP port, for example 8432. 0: no HTTP."},
    {ROW(struct http_conf, token_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Private file whose first line is the bearer token, of 16 characters or more. A reload "
            "reads it again. Empty: tanist makes http.token in state_dir."},
    {ROW(struct http_conf, reading), .type = CONF_ENUM, .def = "metrics", .values = http_readings,
     .flags = CONF_RELOAD,
     .doc = "What a client without a token may read. metrics: health checks and /metrics. token: "
            "only the status of health checks. open: everything, including statements and the "
            "addresses of clients."},
    {ROW(struct http_conf, tls), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Speak HTTPS only, also to health checks."},
    {ROW(struct http_conf, tls_cert_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Certificate chain for HTTPS, in PEM. Changed files are read again."},
    {ROW(struct http_conf, tls_key_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Its private key, in PEM."},
    {ROW(struct http_conf, host_names), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated names by which clients may call this server, besides localhost and IP "
            "addresses. Health checks and requests with a token may use any name."},
    {ROW(struct http_conf, node), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "The node on tanist's own machine, for which /primary, /replica and the other checks "
            "of Patroni answer. Empty: they answer for the cluster."},
};

/* ---- Where the values go ------------------------------------------------------------------------------------------ */

struct named_spec {
    void *array; /* its elements begin with their name */
    struct map **names;
    int *n, max;
    size_t size, name_cap;
    const char *kind;
};

static void *config_named_get(const struct named_spec *s, const char *name, bool *is_new,
                              struct err *e)
{
    *is_new = false;
    const size_t len = strlen(name);
    const int at = map_get(*s->names, name, len);
    if (at >= 0)
        return (char *)s->array + (size_t)at * s->size;
    if (*s->n >= s->max) {
        err_set(e, ERR_LIMIT, "more than %d [%s] sections", s->max, s->kind);
        return NULL;
    }
    if (len >= s->name_cap) {
        err_set(e, ERR_INVALID, "the name of [%s %s] is longer than %zu bytes", s->kind, name,
                s->name_cap - 1);
        return NULL;
    }
    if (!map_put(s->names, name, len, *s->n)) {
        err_set(e, ERR_NOMEM, "out of memory");
        return NULL;
    }
    char *element = (char *)s->array + (size_t)(*s->n)++ * s->size;
    memset(element, 0, s->size);
    (void)str_copy(element, s->name_cap, name);
    *is_new = true;
    return element;
}

/* config_named_get() writes the name at the start of an element. */
#define NAMED_SECTION(kind_, type_, array_, n_, max_)                                   \
    static_assert(offsetof(type_, name) == 0, "name first");                            \
    static void *kind_##_get(void *root, const char *name, bool *is_new, struct err *e) \
    {                                                                                   \
        struct config *c = root;                                                        \
        struct named_spec s = {c->array_,     &c->kind_##_names,        &c->n_, (max_), \
                               sizeof(type_), sizeof c->array_[0].name, #kind_};        \
        return config_named_get(&s, name, is_new, e);                                   \
    }                                                                                   \
    static const void *kind_##_at(const void *root, int i, const char **name)           \
    {                                                                                   \
        const struct config *c = root;                                                  \
        if (i >= c->n_)                                                                 \
            return NULL;                                                                \
        *name = c->array_[i].name;                                                      \
        return &c->array_[i];                                                           \
    }

NAMED_SECTION(listen, struct listen_conf, listens, n_listens, CONF_LISTENS_MAX)
NAMED_SECTION(database, struct database_conf, databases, n_databases, CONF_DATABASES_MAX)
NAMED_SECTION(pool, struct pool_conf, pools, n_pools, CONF_POOLS_MAX)
NAMED_SECTION(user, struct user_conf, users, n_users, CONF_USERS_MAX)
NAMED_SECTION(rule, struct rule, rules.rules, rules.n, RULES_MAX)

/* ---- The list of sections ----------------------------------------------------------------------------------------- */

#define SECTION(kind_, ...)                                                                   \
    {                                                                                         \
        .kind = #kind_, .settings = kind_##_rows, .n_settings = (int)ARRAY_LEN(kind_##_rows), \
        __VA_ARGS__                                                                           \
    }
#define UNNAMED(kind_, doc_) SECTION(kind_, .doc = (doc_), .offset = offsetof(struct config, kind_))
#define NAMED(kind_, example_, doc_)                                                             \
    SECTION(kind_, .doc = (doc_), .named = true, .example_name = (example_), .get = kind_##_get, \
            .at = kind_##_at)

const struct conf_section proxy_conf_sections[] = {
    UNNAMED(tanist, "The daemon."),
    NAMED(listen, "main",
          "A port for clients; several may be given. The first one is also the port of the "
          "control socket. Without any, "
          "one listens on 127.0.0.1:6432."),
    NAMED(database, "*",
          "Which databases clients may ask for, by the name they use; * is any other. Without "
          "any such section every "
          "database of the only cluster is offered."),
    NAMED(pool, "*",
          "Server connections for DATABASE.USER, DATABASE.*, *.USER or * (all others). Only the "
          "most specific section applies, in this order; nothing is inherited from the others."),
    NAMED(user, "app", "Limits of one user, over all its databases."),
    UNNAMED(server_tls, "TLS towards the nodes."),
    UNNAMED(routing, "Where statements go, and which replicas may serve reads."),
    NAMED(rule, "reports",
          "A routing rule. The first rule whose conditions all match a statement applies to it, "
          "and no other. Conditions are comma-separated lists; an empty one matches everything, "
          "and a name that ends with * is a prefix."),
    UNNAMED(auth, "Authentication of clients."),
    UNNAMED(admin, "Access to the console (database tanist)."),
    UNNAMED(http, "Status, health checks, metrics and commands by HTTP."),
};
const int proxy_conf_n_sections = (int)ARRAY_LEN(proxy_conf_sections);
