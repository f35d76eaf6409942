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
         .doc =                                                                                   \
             "routing.max_lag for these sessions; may be wider or narrower. auto: that of " wider \
             "."},                                                                                \
        {READ_ROW(type_, max_lag_bytes),                                                          \
         .type = CONF_BYTES,                                                                      \
         .def = "auto",                                                                           \
         .min = 0,                                                                                \
         .max = INT64_MAX,                                                                        \
         .flags = CONF_RELOAD | CONF_AUTO,                                                        \
         .doc = "routing.max_lag_bytes for these sessions. auto: that of " wider "."},            \
        {READ_ROW(type_, allow_zones), .type = CONF_STRING, .flags = CONF_RELOAD,                 \
         .doc = "These sessions use nodes in these zones only, comma-separated; what wider "      \
                "sections forbid stays forbidden. Empty: no further limit."},                     \
    {                                                                                             \
        READ_ROW(type_, freshness_wait),                                                          \
            .type = CONF_DURATION, .def = "auto", .unit = "ms", .min = 0,                         \
            .max = 60 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,              \
            .doc = "routing.freshness_wait for these sessions. auto: that of " wider "."          \
    }

static const struct conf_setting tanist_rows[] = {
    {ROW(struct tanist_conf, workers), .type = CONF_INT, .def = "auto", .min = 1,
     .max = PUBLISH_WORKERS_MAX, .flags = CONF_AUTO,
     .doc = "Threads that carry client traffic. auto is one for two cores, of those that CPU "
            "affinity and cgroup quotas allow. Pool limits hold for all of them together. New "
            "clients go to four of them, or to one for each 16 clients if that is more."},
    {ROW(struct tanist_conf, max_client_conn), .type = CONF_INT, .def = "10000", .min = 1,
     .max = 1000000,
     .doc = "Maximum number of client connections; further ones are refused with SQLSTATE 53300. "
            "This also bounds their memory."},
    {ROW(struct tanist_conf, max_prepared_memory), .type = CONF_BYTES, .def = "512MB",
     .min = 1024 * 1024, .max = INT64_C(1) << 40, .flags = CONF_RELOAD,
     .doc = "Memory of each worker thread for the texts of the statements that clients prepare "
            "under a name; a text that many sessions have prepared counts once. One session may "
            "take an eighth of it, and when all of it is taken each still gets its even share. "
            "Past that a Parse fails with SQLSTATE 53200."},
    {ROW(struct tanist_conf, state_dir), .type = CONF_STRING,
     .doc = "Folder of the journal, the events and the control socket of the command line. Empty: "
            "/var/lib/tanist if that "
            "is writable, else $XDG_STATE_HOME/tanist or ~/.local/state/tanist."},
    {ROW(struct tanist_conf, log_level), .type = CONF_ENUM, .def = "info", .values = log_levels,
     .flags = CONF_RELOAD, .doc = "Lines below this level are not written."},
    {ROW(struct tanist_conf, log_format), .type = CONF_ENUM, .def = "logfmt", .values = log_formats,
     .flags = CONF_RELOAD,
     .doc = "logfmt and json have the same keys and a stable event token on each line; text is for "
            "people."},
    {ROW(struct tanist_conf, log_connections), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD, .doc = "Log each client login and logout."},
    {ROW(struct tanist_conf, log_routes), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Log where each request goes and why. SQL text is not logged."},
    {ROW(struct tanist_conf, core_dumps), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Allow core dumps, up to the hard limit of the process. They contain passwords and "
            "keys."},
    {ROW(struct tanist_conf, auto_reload), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Reload within two seconds after a change of the configuration file, or of a file that "
            "it includes or names. A file with an error changes nothing, and is reported once. "
            "Certificates are renewed without this setting."},
    {ROW(struct tanist_conf, group_readable_secrets), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "Accept secret files that their group may read, as Kubernetes mounts them with "
            "fsGroup: token_file, password_file, and passfile and sslkey in monitor. A file that "
            "the group may write, or to which others have access, is still refused."},
    {ROW(struct tanist_conf, unix_socket_dir), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Folder of Unix sockets for clients: one for each listener, named like PostgreSQL's "
            "after its port. Empty: none."},
    {ROW(struct tanist_conf, client_login_timeout), .type = CONF_DURATION, .def = "60s",
     .unit = "s", .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "A client that has not logged in after this time is disconnected. 0: no limit."},
    {ROW(struct tanist_conf, tcp_keepalives_idle), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 32767 * USEC_PER_SEC,
     .doc = "A client's connection gets a TCP keepalive probe after it was idle for this long. "
            "PostgreSQL's setting of this name applies instead if it is shorter, as for the next "
            "three settings. 0: PostgreSQL's value, else that of the operating system."},
    {ROW(struct tanist_conf, tcp_keepalives_interval), .type = CONF_DURATION, .def = "0",
     .unit = "s", .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 32767 * USEC_PER_SEC,
     .doc = "Time between the keepalive probes that a client does not answer. 0: PostgreSQL's "
            "value, else that of the operating system."},
    {ROW(struct tanist_conf, tcp_keepalives_count), .type = CONF_INT, .def = "0",
     .flags = CONF_RELOAD, .min = 0, .max = 127,
     .doc = "A client is disconnected after this many unanswered keepalive probes, and its locks "
            "are released. 0: PostgreSQL's value, else that of the operating system."},
    {ROW(struct tanist_conf, tcp_user_timeout), .type = CONF_DURATION, .def = "0", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 24LL * 86400 * USEC_PER_SEC,
     .doc = "A client is disconnected if it does not acknowledge data for this long. That also "
            "ends a client that only stops reading a large answer. 0: PostgreSQL's value, else "
            "no limit of its own."},
    {ROW(struct tanist_conf, max_host_pause), .type = CONF_DURATION, .def = "16s", .unit = "s",
     .flags = CONF_RELOAD, .min = 16 * USEC_PER_SEC, .max = 600 * USEC_PER_SEC,
     .doc = "Sessions survive a pause of tanist's host, or a cut towards a node, that is shorter "
            "than this. Raise it if a snapshot or a migration pauses the virtual machine for "
            "longer. The price: a lost host's locks stay for up to 9/8 of this time plus 14 s. "
            "A node's own keepalive settings count only where they are shorter."},
    {ROW(struct tanist_conf, stop_timeout), .type = CONF_DURATION, .def = "10s", .unit = "s",
     .flags = CONF_RELOAD, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "How long transactions may take to end when tanist is stopped (tanist stop, SHUTDOWN, "
            "SIGTERM). Sessions between two transactions end at once (57P01), and new ones are "
            "refused (57P03), so that clients go on to the next host. 0: everything ends at once, "
            "as with SIGINT. After a restart, clients that cannot move to the new process have "
            "this time, and their open transactions 60 times as long."},
    {ROW(struct tanist_conf, stop_delay), .type = CONF_DURATION, .def = "auto", .unit = "s",
     .flags = CONF_RELOAD | CONF_AUTO, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "How long a stop fails the health checks of a load balancer (/readyz, HAProxy's "
            "pgsql-check) while it still accepts and serves clients. stop_timeout begins "
            "afterwards. auto: 7s, or stop_timeout if that is less, if a check came within the "
            "last minute and there is another tanist: a member, or without etcd a peer on the "
            "primary. Otherwise 0."},
    {ROW(struct tanist_conf, max_db_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 100000, .flags = CONF_RELOAD,
     .doc = "Maximum number of server connections for each node and database, of all its users and "
            "all workers together. Idle connections are closed for the client that has waited "
            "longest. 0: no limit. [database NAME] can override it."},
    {ROW(struct tanist_conf, max_user_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 100000, .flags = CONF_RELOAD,
     .doc = "Maximum number of server connections for each node and user, over all databases. 0: "
            "no limit. [user NAME] can override it."},
    {ROW(struct tanist_conf, max_db_client_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 1000000, .flags = CONF_RELOAD,
     .doc = "Maximum number of clients of each database; further ones are refused with SQLSTATE "
            "53300. 0: no limit but max_client_conn. [database NAME] can override it."},
    {ROW(struct tanist_conf, max_user_client_connections), .type = CONF_INT, .def = "0", .min = 0,
     .max = 1000000, .flags = CONF_RELOAD,
     .doc = "Maximum number of clients of each user. 0: no limit. [user NAME] can override it."},
    {ROW(struct tanist_conf, node_headroom), .type = CONF_INT, .def = "5", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Number of connections on each node that the pools leave free, out of max_connections "
            "without those reserved for superusers. The control connections of tanist use some of "
            "them."},
};

static const struct conf_setting listen_rows[] = {
    {ROW(struct listen_conf, address), .type = CONF_STRING, .def = "127.0.0.1",
     .flags = CONF_RELOAD, .doc = "IPv4 or IPv6 address to listen on; * is all addresses."},
    {ROW(struct listen_conf, port), .type = CONF_INT, .def = "6432", .min = 1, .max = 65535,
     .flags = CONF_RELOAD,
     .doc = "TCP port. With a reload it moves; clients that are connected stay."},
    {ROW(struct listen_conf, route), .type = CONF_ENUM, .def = "auto", .values = route_modes,
     .flags = CONF_RELOAD,
     .doc = "auto: reads may go to replicas, all else to the primary. primary: everything goes to "
            "the primary. replica: "
            "everything goes to replicas, and writes are refused there."},
    {ROW(struct listen_conf, tls), .type = CONF_ENUM, .def = "prefer", .values = tls_modes,
     .flags = CONF_RELOAD,
     .doc = "TLS towards clients: off, allow or prefer (if the client asks), require (refuse "
            "clients without), verify-ca or "
            "verify-full (also ask for a client certificate signed by tls_ca_file)."},
    {ROW(struct listen_conf, tls_cert_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Certificate chain in PEM. Changed files are read again. Empty: a self-signed "
            "certificate, which allow and prefer offer only if the primary offers TLS."},
    {ROW(struct listen_conf, tls_key_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Private key of tls_cert_file in PEM."},
    {ROW(struct listen_conf, tls_ca_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "CA certificates in PEM that client certificates must be signed by; for verify-ca and "
            "verify-full, and for login rules with cert or clientcert."},
    {ROW(struct listen_conf, tls_crl_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Revocation lists in PEM for client certificates. Each CA of a chain then needs a "
            "current list."},
    {ROW(struct listen_conf, tls_crl_dir), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Directory of such lists, prepared with openssl rehash."},
    {ROW(struct listen_conf, tls_min_version), .type = CONF_ENUM, .def = "TLSv1.2",
     .values = tls_versions, .flags = CONF_RELOAD,
     .doc = "Oldest TLS version that clients may use."},
    {ROW(struct listen_conf, channel_binding), .type = CONF_ENUM, .def = "offer",
     .values = listen_bindings, .flags = CONF_RELOAD,
     .doc = "SCRAM-SHA-256-PLUS towards TLS clients. disable: for a proxy in front that encrypts "
            "again with another certificate."},
    {ROW(struct listen_conf, proxy_protocol_from), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Addresses of proxies such as HAProxy, as a list of addresses and networks "
            "(10.0.0.0/8). Their connections must begin with a header of the PROXY protocol "
            "(version 1 or 2), which carries the client's own address. Empty: none."},
};

static const struct conf_setting database_rows[] = {
    {ROW(struct database_conf, cluster), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "The cluster that holds the database. May be left out with one cluster."},
    {ROW(struct database_conf, dbname), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Name of the database on the nodes. Empty: the name that the client asked for."},
    {ROW(struct database_conf, user), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "All clients of the database use server connections of this role, after they have "
            "authenticated as themselves. Empty: each client has connections of its own role."},
    {ROW(struct database_conf, password), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_SECRET,
     .doc = "Password of `user`. Empty: the one in auth_file."},
    READ_ROWS(struct database_conf, "[routing]"),
    {ROW(struct database_conf, max_db_connections), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 100000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "Maximum number of server connections for each node and this database. 0: no limit. "
            "auto: max_db_connections of [tanist]."},
    {ROW(struct database_conf, max_db_client_connections), .type = CONF_INT, .def = "auto",
     .min = 0, .max = 1000000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "Maximum number of clients of this database. 0: no limit. auto: "
            "max_db_client_connections of [tanist]."},
};

static const struct conf_setting user_rows[] = {
    {ROW(struct user_conf, max_user_connections), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 100000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "Maximum number of server connections for each node and this user. 0: no limit. auto: "
            "max_user_connections of [tanist]."},
    {ROW(struct user_conf, max_user_client_connections), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 1000000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "Maximum number of clients of this user. 0: no limit. auto: "
            "max_user_client_connections of [tanist]."},
};

static const struct conf_setting pool_rows[] = {
    {ROW(struct pool_conf, pool_mode), .type = CONF_ENUM, .def = "transaction",
     .values = pool_modes, .flags = CONF_RELOAD,
     .doc = "How long a client keeps a server connection: until it disconnects (session), until "
            "its transaction ends (transaction), or for one statement (statement), in which case "
            "BEGIN is refused."},
    {ROW(struct pool_conf, backend_pid), .type = CONF_ENUM, .def = "virtual",
     .values = backend_pids, .flags = CONF_RELOAD,
     .doc = "The process id that a client receives at login. virtual: a number that no server has. "
            "server: that of a server of the primary, where the session then runs whenever it is "
            "free, so that pids mean what they mean without tanist (pg_blocking_pids, "
            "pg_terminate_backend, NOTIFY). It costs a server for each session up to pool_size; "
            "further sessions get a number that no server has."},
    {ROW(struct pool_conf, server_reset_query_always), .type = CONF_BOOL, .def = "off",
     .flags = CONF_RELOAD,
     .doc = "on: every server connection begins with RESET ALL when it serves another session than "
            "before, and no reads share one. off: the reset is left out where the WAL stream "
            "proves it needless. Both are safe."},
    {ROW(struct pool_conf, share_reads), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Short reads outside of a transaction, from sessions with equal settings, go to a "
            "server together on one connection. off: every request has a connection to itself."},
    {ROW(struct pool_conf, pool_size), .type = CONF_INT, .def = "20", .min = 1, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Maximum number of server connections for each node, database and user, whatever the "
            "number of workers. reserve_pool_size says which do not count."},
    {ROW(struct pool_conf, min_pool_size), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Number of server connections that are kept open to each usable node while a client is "
            "connected. At most pool_size counts."},
    {ROW(struct pool_conf, reserve_pool_size), .type = CONF_INT, .def = "auto", .min = 0,
     .max = 100000, .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "Number of connections above pool_size that a pool may open once a client has waited "
            "for reserve_pool_timeout, or in place of connections that wait for a lock or whose "
            "client is idle. auto: only in place of those, as far as the other limits and pools "
            "allow. 0: pool_size is a hard limit."},
    {ROW(struct pool_conf, reserve_pool_timeout), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc = "How long the queue of a pool stands still before idle transactions that have written "
            "stop counting against pool_size, and how long a client waits before a number in "
            "reserve_pool_size is used in full. 0: neither happens."},
    {ROW(struct pool_conf, query_wait_timeout), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc = "A client that waited this long for a server connection gets an error. 0: waits for "
            "ever."},
    {ROW(struct pool_conf, query_wait_notify), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc = "A client that waited this long receives one NOTICE. 0: never."},
    {ROW(struct pool_conf, query_timeout), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A request that takes longer is cancelled, and its client gets SQLSTATE 57014. If the "
            "node does not react the client is disconnected. 0: no limit."},
    {ROW(struct pool_conf, transaction_timeout), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "The client of a transaction that takes longer is disconnected with SQLSTATE 25P04, "
            "and the transaction is rolled back. 0: no limit."},
    {ROW(struct pool_conf, idle_transaction_timeout), .type = CONF_DURATION, .def = "0",
     .unit = "s", .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "The client of a transaction that was idle for this long is disconnected with SQLSTATE "
            "25P03, and the transaction is rolled back. 0: no limit."},
    {ROW(struct pool_conf, client_idle_timeout), .type = CONF_DURATION, .def = "0", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A client that was idle for this long, outside of transactions, is disconnected with "
            "SQLSTATE 57P05. 0: no limit."},
    {ROW(struct pool_conf, server_lifetime), .type = CONF_DURATION, .def = "1h", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A server connection older than this is closed when it is next unused; each a little "
            "earlier, up to a tenth, so that not all end at once. 0: no limit."},
    {ROW(struct pool_conf, server_idle_timeout), .type = CONF_DURATION, .def = "10min", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc = "A server connection that was unused for this long is closed, unless min_pool_size "
            "keeps it. 0: kept."},
    {ROW(struct pool_conf, server_connect_timeout), .type = CONF_DURATION, .def = "15s",
     .unit = "s", .flags = CONF_RELOAD, .min = USEC_PER_MS, .max = 3600 * USEC_PER_SEC,
     .doc = "Connecting and logging in to a node must end within this time."},
    {ROW(struct pool_conf, server_login_retry), .type = CONF_DURATION, .def = "500ms", .unit = "ms",
     .flags = CONF_RELOAD, .min = USEC_PER_MS, .max = 3600 * USEC_PER_SEC,
     .doc = "After a failed login to a node, the next is tried after this time. Meanwhile reads go "
            "to other nodes."},
    {ROW(struct pool_conf, max_prepared_statements), .type = CONF_INT, .def = "200", .min = 0,
     .max = 100000, .flags = CONF_RELOAD,
     .doc = "Prepared statements kept on each server connection; the least recently used is "
            "dropped first. Clients may "
            "prepare more: theirs are prepared again where they are missing."},
    {ROW(struct pool_conf, log_slower_than), .type = CONF_DURATION, .def = "0", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 365LL * 86400 * USEC_PER_SEC,
     .doc =
         "Statements that take longer are logged (statement.slow): how long they took and waited, "
         "which node served them and why. 0: none."},
    {ROW(struct pool_conf, log_values), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Log these statements as they came, with their values and parameters. off: without."},
    READ_ROWS(struct pool_conf, "[database]"),
    {ROW(struct pool_conf, lost_transaction), .type = CONF_ENUM, .def = "auto",
     .values = own_lost_transactions, .flags = CONF_RELOAD,
     .doc = "failover.lost_transaction for these sessions. auto: that of [failover]."},
};

static const struct conf_setting server_tls_rows[] = {
    {ROW(struct server_tls_conf, mode), .type = CONF_ENUM, .def = "prefer", .values = tls_modes,
     .flags = CONF_RELOAD,
     .doc =
         "TLS towards the nodes: off, allow or prefer (use it if the node has it), require, "
         "verify-ca (the node's "
         "certificate must be signed by ca_file), verify-full (and carry the node's host name)."},
    {ROW(struct server_tls_conf, ca_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "CA certificates in PEM for verify-ca and verify-full. Empty: those of the system, "
            "which only verify-full allows."},
    {ROW(struct server_tls_conf, crl_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Revocation lists in PEM for the nodes' certificates, with verify-ca and verify-full."},
    {ROW(struct server_tls_conf, crl_dir), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Directory of such lists, prepared with openssl rehash."},
    {ROW(struct server_tls_conf, cert_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Client certificate in PEM that tanist presents to the nodes."},
    {ROW(struct server_tls_conf, key_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Its private key. Empty: it is in cert_file."},
    {ROW(struct server_tls_conf, min_version), .type = CONF_ENUM, .def = "TLSv1.2",
     .values = tls_versions, .flags = CONF_RELOAD,
     .doc = "Oldest TLS version that the nodes may use."},
    {ROW(struct server_tls_conf, channel_binding), .type = CONF_ENUM, .def = "prefer",
     .values = channel_bindings, .flags = CONF_RELOAD,
     .doc = "SCRAM-SHA-256-PLUS towards the nodes. prefer: logins are bound unless the node does "
            "not offer or refuses that. require: a node without TLS or with any other method is "
            "refused."},
};

static const struct conf_setting routing_rows[] = {
    {ROW(struct routing_conf, read_write_split), .type = CONF_BOOL, .def = "on",
     .flags = CONF_RELOAD,
     .doc = "Send statements that only read to replicas. off: everything goes to the primary."},
    {ROW(struct routing_conf, consistency), .type = CONF_ENUM, .def = "acknowledged",
     .values = consistencies, .flags = CONF_RELOAD,
     .doc = "What a read must not miss. eventual: any replica within the lag limits may serve it. "
            "session: nothing that this session has written or seen. acknowledged: as session, and "
            "no commit that the primary showed at its arrival. bounded: as session, and no "
            "commit that is older than max_lag. global: no commit from before the read, whichever "
            "way it reached the primary. primary: reads go to the primary."},
    {ROW(struct routing_conf, consistency_scope), .type = CONF_ENUM, .def = "cluster",
     .values = consistency_scopes, .flags = CONF_RELOAD,
     .doc = "Whose commits a read at level acknowledged must see. cluster: all, also those made "
            "directly on the primary. A read on a replica then takes a round trip to the primary. "
            "local: you accept that reads may miss commits that bypass this tanist, and a reload "
            "of the last half second. That saves the round trip. What a function sets that was "
            "changed in that way can reach another session until the WAL stream reports it."},
    {ROW(struct routing_conf, wal_stream), .type = CONF_BOOL, .def = "on", .flags = CONF_RELOAD,
     .doc = "Read the primary's WAL to learn which tables each commit has changed, so that lagging "
            "replicas can serve the other tables. This tanist then receives as much as a replica. "
            "off: every promise holds, but more reads use the primary, and each change of session "
            "costs a reset."},
    {ROW(struct routing_conf, transaction_reads), .type = CONF_ENUM, .def = "primary",
     .values = transaction_reads, .flags = CONF_RELOAD,
     .doc = "Where the cheap reads of a READ COMMITTED transaction run before its first write. "
            "replica: each is routed like one outside of a transaction, which begins on the "
            "primary only when it must. That can change answers: its now() is then later than "
            "its first reads (see applications.md). Expensive reads and READ ONLY transactions "
            "use replicas in any case."},
    {ROW(struct routing_conf, table_lock_wait), .type = CONF_DURATION, .def = "2s", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "How long ALTER TABLE and the like are held back until the locks of readers on "
            "replicas are taken on the primary. Then the statement is sent anyway. Its wait for "
            "those locks ends by lock_timeout. off: DDL does not wait for readers on replicas."},
    {ROW(struct routing_conf, freshness_wait), .type = CONF_DURATION, .def = "20ms", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 60 * USEC_PER_SEC,
     .doc = "How long a read waits for a replica that has what it must not miss, before it goes to "
            "the primary. It waits only if a replica is likely to get there in time. A busy "
            "primary can prolong the wait to 250 ms, unless this is below 20 ms. off: it goes to "
            "the primary at once."},
    {ROW(struct routing_conf, read_only_wait), .type = CONF_DURATION, .def = "2s", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "Has no effect. A read of a READ ONLY transaction waits for freshness_wait, like any "
            "other."},
    {ROW(struct routing_conf, catch_up_wait), .type = CONF_DURATION, .def = "500ms", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 60 * USEC_PER_SEC,
     .doc =
         "A session that has read on the primary needs a replica that has all it has seen. While "
         "others write and replicas lag by more than freshness_wait, a busy session may find "
         "none, above all without the WAL stream. When it "
         "has only read there for five times this long, one read waits up to this long, which "
         "takes the session back to the replicas. off: the session stays on the primary."},
    {ROW(struct routing_conf, monotonic_wait), .type = CONF_DURATION, .def = "5s", .unit = "ms",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 60 * USEC_PER_SEC,
     .doc = "A replica shows a commit that the primary does not show yet, for example while it "
            "waits for a synchronous standby. A statement that runs on the primary after its "
            "session has read on a replica waits until the primary is proven to show as much, "
            "which usually takes some milliseconds at most. Without that proof it fails with 40001 "
            "after this time or client_hold, whichever is longer, which counts as "
            "back-in-time in SHOW ROUTES. off: nothing waits, and a session can go back in time."},
    {ROW(struct routing_conf, balance), .type = CONF_ENUM, .def = "least_busy", .values = balances,
     .flags = CONF_RELOAD,
     .doc = "How a replica is chosen among those of the nearest zone that may serve a read. "
            "least_busy: "
            "by weight, unless another one has clearly fewer statements running or waiting for its "
            "weight. "
            "round_robin: by weight. random: by chance and weight. latency: the faster of two, by "
            "what "
            "reads have taken lately and what is in flight."},
    {ROW(struct routing_conf, balance_by), .type = CONF_ENUM, .def = "statement",
     .values = balance_bys, .flags = CONF_RELOAD,
     .doc =
         "statement: each read (or read-only transaction) is balanced. session: a session's reads "
         "stay on one node as long as that may serve them."},
    {ROW(struct routing_conf, primary_weight), .type = CONF_INT, .def = "0", .min = 0, .max = 1000,
     .flags = CONF_RELOAD,
     .doc =
         "The primary's share of the reads that replicas could serve, like the weight of a node. "
         "0: it gets only those that no replica may serve."},
    {ROW(struct routing_conf, zones), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc =
         "Zones of nodes as seen from here, the nearest first, comma-separated; zones that are not "
         "listed come last. Reads go to the nearest zone that has a replica which may serve them. "
         "Empty: all are equally near."},
    {ROW(struct routing_conf, zone_spill), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Number of running or waiting statements per unit of weight, in one worker. When every "
            "replica of "
            "the near zones has reached it, reads also go to the next zone. 0: only if no nearer "
            "replica may serve them."},
    {ROW(struct routing_conf, allow_zones), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Zones whose nodes may be used at all, comma-separated, for data residency: what no "
            "node in "
            "them may serve is refused, writes included. Empty: all."},
    {ROW(struct routing_conf, when_no_replica), .type = CONF_ENUM, .def = "primary",
     .values = no_replicas, .flags = CONF_RELOAD,
     .doc = "What a read does when no replica may serve it: use the primary, wait (at most "
            "query_wait_timeout), or fail "
            "with an error."},
    {ROW(struct routing_conf, write_functions), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated names of functions that write although they are declared stable or "
            "immutable; statements that "
            "call them go to the primary."},
    {ROW(struct routing_conf, read_functions), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated names of functions that only read although they are declared "
            "volatile; statements that call "
            "them may go to a replica. A function that is known to use the state of its session is "
            "ignored with a warning. Listing another one that takes a lock or uses the state of "
            "its server gives wrong answers."},
    {ROW(struct routing_conf, stateless_functions), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated names of functions, languages and extensions that pin no session, "
            "because you know that they keep nothing in a backend for later statements. List "
            "pg_backend_pid if no program takes its result for a name of its session. A wrong "
            "entry lets one session see the state of another."},
    {ROW(struct routing_conf, settings_may_differ), .type = CONF_STRING,
     .flags = CONF_RELOAD | CONF_REPEAT,
     .doc =
         "Comma-separated settings of PostgreSQL or its extensions in which a replica may differ "
         "from the primary and still serve reads. A name may begin or end with *. Those for "
         "plans, resources and logs need no entry. Listing one that changes answers gives the "
         "replica's answers."},
};

/* routing_rules_describe takes the rows before `groups` for conditions, and the others for actions. */
static const struct conf_setting rule_rows[] = {
    {ROW(struct rule, database), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Databases that the rule matches, by the names that clients use."},
    {ROW(struct rule, user), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Users that it matches, by the name that the client logged in with."},
    {ROW(struct rule, application_name), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Values of the session's application_name that it matches."},
    {ROW(struct rule, client_address), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Addresses and networks (10.0.0.0/8) of the clients that it matches; unix for Unix "
            "sockets."},
    {ROW(struct rule, listener), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Names of the [listen] sections whose clients it matches."},
    {ROW(struct rule, statement), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Statements that it matches, by the column id of SHOW STATEMENTS."},
    {ROW(struct rule, groups), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Groups of nodes for the reads, in the order of preference. The last or only one may "
            "be primary. Writes always go to the primary. Empty: the group default."},
    {ROW(struct rule, route), .type = CONF_ENUM, .def = "auto", .values = route_modes,
     .flags = CONF_RELOAD,
     .doc = "As route of [listen], unless the listener or the session sets one. replica: also "
            "transactions and calls of volatile functions run on the replicas of these groups, "
            "and writes fail there."},
    {ROW(struct rule, when_no_replica), .type = CONF_ENUM, .def = "auto", .values = own_no_replicas,
     .flags = CONF_RELOAD,
     .doc = "What a read does when no replica of these groups may serve it. auto: that of "
            "[routing]."},
    {ROW(struct rule, consistency), .type = CONF_ENUM, .def = "auto", .values = own_consistencies,
     .flags = CONF_RELOAD,
     .doc = "Level of the reads, unless the session sets tanist.consistency. auto: that of the "
            "pool."},
    {ROW(struct rule, max_lag), .type = CONF_DURATION, .def = "auto", .unit = "ms", .min = 0,
     .max = 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,
     .doc = "routing.max_lag for these reads only. auto: that of the pool."},
    {ROW(struct rule, max_lag_bytes), .type = CONF_BYTES, .def = "auto", .min = 0, .max = INT64_MAX,
     .flags = CONF_RELOAD | CONF_AUTO,
     .doc = "routing.max_lag_bytes for these reads only. auto: that of the pool."},
    {ROW(struct rule, query_timeout), .type = CONF_DURATION, .def = "auto", .unit = "s", .min = 0,
     .max = 86400 * USEC_PER_SEC, .flags = CONF_RELOAD | CONF_NEVER | CONF_AUTO,
     .doc = "A statement that runs longer is cancelled (SQLSTATE 57014). auto: that of the pool."},
    {ROW(struct rule, max_in_flight), .type = CONF_INT, .def = "0", .min = 0, .max = 100000,
     .flags = CONF_RELOAD,
     .doc = "Maximum number of the rule's statements that run at once through this tanist. "
            "Further ones wait. 0: no limit."},
    {ROW(struct rule, max_in_flight_wait), .type = CONF_DURATION, .def = "10s", .unit = "s",
     .min = 0, .max = 3600 * USEC_PER_SEC, .flags = CONF_RELOAD,
     .doc = "How long a statement waits for max_in_flight before it fails with SQLSTATE 53400. 0: "
            "it fails at once."},
    {ROW(struct rule, refuse), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "The statements fail with this message and SQLSTATE 42501. Empty: they run."},
};

static const struct conf_setting auth_rows[] = {
    {ROW(struct auth_conf, auth_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File with lines of \"user\" \"secret\", as pgbouncer has it. The secret is what "
            "pg_authid.rolpassword has (SCRAM or md5), or the password itself. Users in it are not "
            "looked up by auth_query. A reload reads it again."},
    {ROW(struct auth_conf, method), .type = CONF_ENUM, .def = "scram-sha-256",
     .values = auth_methods, .flags = CONF_RELOAD,
     .doc = "Authentication method for clients. scram-sha-256 falls back to md5 for a role whose "
            "stored password is md5. trust checks nothing: any client that reaches the port can "
            "log in as any role. trust-listed is the same for the users in auth_file, and refuses "
            "all others. server asks for the password in clear, and a real login to a node "
            "decides: for managed services, LDAP, PAM and RADIUS. password does the same where "
            "the default auth_query is denied."},
    {ROW(struct auth_conf, cleartext_passwords), .type = CONF_ENUM, .def = "tls-only",
     .values = cleartext_policies, .flags = CONF_RELOAD,
     .doc = "Where a password that a node judges may travel in clear. tls-only: over TLS, Unix "
            "sockets, and to nodes on the loopback. allow: on every connection."},
    {ROW(struct auth_conf, auth_hba), .type = CONF_ENUM, .def = "remote", .values = hba_sources,
     .flags = CONF_RELOAD,
     .doc =
         "Whom the primary's pg_hba.conf and pg_ident.conf concern. remote: a client that is "
         "not on the loopback or a Unix socket must satisfy both its line and method, unless "
         "auth_hba_file is set. server: all clients, and the line sets the method. off: nobody."},
    {ROW(struct auth_conf, auth_hba_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File in the format of pg_hba.conf, instead of auth_hba = server. A line that tanist "
            "cannot honour refuses its logins. A reload reads it again."},
    {ROW(struct auth_conf, auth_ident_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File in the format of pg_ident.conf, for the option map in auth_hba_file."},
    {ROW(struct auth_conf, auth_query), .type = CONF_STRING, .def = CONF_AUTH_QUERY,
     .flags = CONF_RELOAD,
     .doc = "Query over the monitor connection for a role's name and stored password; $1 is the "
            "role. Passwords live in "
            "PostgreSQL only."},
    {ROW(struct auth_conf, auth_cache_ttl), .type = CONF_DURATION, .def = "30s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 86400 * USEC_PER_SEC,
     .doc = "How long the last result of auth_query stands in for a primary that does not answer; "
            "longer only while no node can be queried. Also how long a password that a node has "
            "accepted is believed, at most."},
    {ROW(struct auth_conf, auth_failure_delay), .type = CONF_DURATION, .def = "5s", .unit = "s",
     .flags = CONF_RELOAD | CONF_NEVER, .min = 0, .max = 3600 * USEC_PER_SEC,
     .doc = "How long a login waits after repeated failures from its address. Then it is refused "
            "(53300), unless its user has logged in from there within a day: then 100 more "
            "passwords are checked at once, and only their refusals wait. Otherwise 5 wrong "
            "passwords of one user are checked in this time, and 20 of all users at the address. "
            "The first 10 and 40 are not delayed. off: no delay, and every failure is logged."},
};

static const struct conf_setting admin_rows[] = {
    {ROW(struct admin_conf, admin_users), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated roles that may connect to database tanist and change things. The user "
            "that runs the daemon may "
            "always, over the control socket."},
    {ROW(struct admin_conf, stats_users), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated roles that may connect to database tanist and run SHOW commands. * is "
            "every role."},
};

static const struct conf_setting http_rows[] = {
    {ROW(struct http_conf, address), .type = CONF_STRING, .def = "127.0.0.1", .flags = CONF_RELOAD,
     .doc = "IPv4 or IPv6 address to listen on; * is all addresses."},
    {ROW(struct http_conf, port), .type = CONF_INT, .def = "0", .min = 0, .max = 65535,
     .flags = CONF_RELOAD, .doc = "TCP port, for example 8432. 0: no HTTP."},
    {ROW(struct http_conf, token_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "File whose first line is the token, 16 characters or more, that requests send as "
            "Authorization: Bearer TOKEN. Only its owner may have access to it (mode 0600), unless "
            "group_readable_secrets is on. A reload reads it again. Empty: tanist makes the file "
            "http.token in state_dir."},
    {ROW(struct http_conf, reading), .type = CONF_ENUM, .def = "metrics", .values = http_readings,
     .flags = CONF_RELOAD,
     .doc = "What a client without a token may read. metrics: health checks and /metrics. token: "
            "only the status of health checks. open: everything, including statements and the "
            "addresses of clients."},
    {ROW(struct http_conf, tls), .type = CONF_BOOL, .def = "off", .flags = CONF_RELOAD,
     .doc = "Speak HTTPS with TLS 1.2 or later, and no plain HTTP. Health checks must then use "
            "HTTPS too."},
    {ROW(struct http_conf, tls_cert_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Certificate chain for HTTPS, in PEM. Changed files are read again."},
    {ROW(struct http_conf, tls_key_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Its private key, in PEM."},
    {ROW(struct http_conf, host_names), .type = CONF_STRING, .flags = CONF_RELOAD | CONF_REPEAT,
     .doc = "Comma-separated names by which browsers and other clients may call this server, "
            "besides localhost and IP addresses. Requests for other names are refused, because a "
            "web site could have made its own name point here. Health checks and requests with the "
            "token may use any name."},
    {ROW(struct http_conf, node), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc =
         "Name of the node that runs on the same machine as tanist, if load balancers check it "
         "here as they would check Patroni: /primary, /replica and the like then answer for this "
         "node. Empty: they answer for what clients get through tanist."},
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
