tanist.conf(5)

# NAME

tanist.conf - configuration of tanist(1)

# DESCRIPTION

Sections in brackets, then _name = value_ lines; *#* begins a comment. Some section kinds have a name: _[node pg1]_. Values
follow PostgreSQL's rules: _500ms_, _1min_, _16MB_, _on_, _off_, quotes where a value has spaces or *#*. _include = FILE_ and
_include_dir = DIR_ read more files; _${VAR}_ and _${VAR:-default}_ take values from the environment.

A value comes from *--set*, else from the environment, else from the file, else from the default. Only sections without a name have
environment variables: TANIST\_ROUTING\_MAX\_LAG is *max_lag* of _[routing]_. *tanist check* prints all errors with file, line and column.

# SETTINGS

## [tanist]

The daemon\.

*workers* (number, 1 \.\. 64, or auto; default auto; change needs a restart)
	Threads that carry client traffic\. auto: one for every two usable cores\. Pool limits apply to all threads together\.

*max_client_conn* (number, 1 \.\. 1000000; default 10000; change needs a restart)
	Maximum number of client connections\. Further ones are refused with 53300\.

*max_prepared_memory* (size, 1MB \.\. 1TB; default 512MB)
	Memory of each worker for the texts of named prepared statements\. One session may take an eighth\. Beyond that, preparing fails with 53200\.

*state_dir* (text; change needs a restart)
	Directory of the journal, the events and the control socket\. Empty: /var/lib/tanist if that is writable, else $XDG\_STATE\_HOME/tanist or \~/\.local/state/tanist\.

*log_level* (debug \| info \| notice \| warning \| error \| fatal; default info)
	Lowest level that is logged\.

*log_format* (logfmt \| json \| text; default logfmt)
	logfmt and json are for programs, text is for people\.

*log_connections* (on or off; default off)
	Log each client login and logout\.

*log_routes* (on or off; default off)
	Log where each request goes and why\. SQL text is not logged\.

*core_dumps* (on or off; default off)
	Allow core dumps\. They contain passwords and keys\.

*auto_reload* (on or off; default off)
	Reload within two seconds after a change of the configuration file, or of a file that it includes or names\. A file with an error changes nothing\.

*group_readable_secrets* (on or off; default off)
	Accept secret files that their group may read, as Kubernetes mounts them: token\_file, password\_file, and passfile and sslkey in monitor\. off: only their owner may have access\.

*unix_socket_dir* (text)
	Directory in which each listener also gets a Unix socket\. Empty: none\.

*client_login_timeout* (duration, at most 1h, or off; default 60s)
	Time that a client has to log in\. 0: no limit\.

*tcp_keepalives_idle* (duration, at most 32767s, or off; default 0)
	Idle time before a client gets a TCP keepalive probe\. For this and the next three settings, PostgreSQL's value applies if it is shorter\. 0: PostgreSQL's value, else the operating system's\.

*tcp_keepalives_interval* (duration, at most 32767s, or off; default 0)
	Time between unanswered keepalive probes\.

*tcp_keepalives_count* (number, 0 \.\. 127; default 0)
	Unanswered keepalive probes after which a client is disconnected\.

*tcp_user_timeout* (duration, at most 24d, or off; default 0)
	A client that acknowledges no data for this long is disconnected, even if it has only stopped reading a large result\.

*max_host_pause* (duration, 16s \.\. 10min; default 16s)
	The longest pause of tanist's host, or of its network to a node, that sessions survive\. Raise it (up to 10min) if snapshots pause the virtual machine for longer\. A lost host keeps its locks for up to 9/8 of this time plus 14 s\.

*stop_timeout* (duration, 0 \.\. 1h; default 10s)
	How long open transactions may go on when tanist stops, except on SIGINT\. After a restart, clients that cannot move to the new process have this time, and their open transactions 60 times as long\.

*stop_delay* (duration, 0 \.\. 1h, or auto; default auto)
	How long a stopping tanist fails health checks but still serves clients, before stop\_timeout begins\. auto: 7s (at most stop\_timeout) if a check came within the last minute and another tanist serves the cluster, otherwise 0\.

*max_db_connections* (number, 0 \.\. 100000; default 0)
	Maximum number of server connections for each node and database\. 0: no limit\.

*max_user_connections* (number, 0 \.\. 100000; default 0)
	Maximum number of server connections for each node and user\. 0: no limit\.

*max_db_client_connections* (number, 0 \.\. 1000000; default 0)
	Maximum number of clients of each database\. Further ones are refused with 53300\. 0: no limit\.

*max_user_client_connections* (number, 0 \.\. 1000000; default 0)
	Maximum number of clients of each user\. 0: no limit\.

*node_headroom* (number, 0 \.\. 100000; default 5)
	Connections of each node's max\_connections that the pools leave free, besides those reserved for superusers\. tanist's control connections use some of them\.

## [listen NAME]

A port for clients; several may be given\. The first one is also the port of the control socket\. Without any, one listens on 127\.0\.0\.1:6432\.

*address* (text; default 127\.0\.0\.1)
	IPv4 or IPv6 address to listen on\. \* means all\.

*port* (number, 1 \.\. 65535; default 6432)
	TCP port\.

*route* (auto \| primary \| replica; default auto)
	auto: reads may go to replicas\. primary: everything goes to the primary\. replica: everything goes to replicas, where writes fail\.

*tls* (off \| allow \| prefer \| require \| verify-ca \| verify-full; default prefer)
	TLS towards clients\. off: never\. allow, prefer: if the client asks\. require: always\. verify-ca, verify-full: clients also need a certificate signed by tls\_ca\_file\.

*tls_cert_file* (text)
	Certificate chain in PEM\. Changed files are read again\. Empty: a self-signed certificate, which allow and prefer offer only if the primary offers TLS\.

*tls_key_file* (text)
	Private key of tls\_cert\_file\.

*tls_ca_file* (text)
	CA certificates in PEM that verify client certificates\.

*tls_crl_file* (text)
	Revocation lists in PEM\. Each CA of a client's chain then needs a current list\.

*tls_crl_dir* (text)
	Directory of such lists, prepared with openssl rehash\.

*tls_min_version* (TLSv1\.2 \| TLSv1\.3; default TLSv1\.2)
	Oldest TLS version that is accepted\.

*channel_binding* (offer \| disable; default offer)
	offer: TLS clients may use SCRAM-SHA-256-PLUS\. Choose disable behind a proxy that encrypts again with another certificate\.

*proxy_protocol_from* (text)
	Addresses and networks (10\.0\.0\.0/8) of proxies whose connections must begin with a PROXY protocol header, version 1 or 2\.

## [cluster NAME]

A primary and its replicas\.

*monitor* (text; default dbname=postgres)
	Connection string, without host and port, for the control connections to every node\. The role needs pg\_monitor, and more for failover (see servers\.md)\. An sslmode of require or higher is also the minimum for all other connections to nodes\.

*password_file* (text)
	File whose first line is the password of the role in monitor\. It overrides all other passwords of that role\. If a node refuses the new password after a reload, tanist tries the previous one\.

*check_interval* (duration, 10ms \.\. 1h; default 500ms)
	Time between two probes of a healthy node\.

*check_timeout* (duration, 10ms \.\. 1h; default 1s)
	How long a probe may take, including the connection\. The round trips to a distant node (10 ms or more) are added\.

*check_misses* (number, 1 \.\. 100; default 3)
	A node is down after this many unanswered probes in a row\. A refused connection needs only one more probe\.

*replication_user* (text)
	User in primary\_conninfo of a replica that is pointed at a new primary\. Empty: keep what the replica has\.

*patroni_ca_file* (text)
	CA certificates in PEM for Patroni's REST API\. Empty: the system's\.

*equal_collation_versions* (text)
	Comma-separated groups of libc or ICU versions that you have checked to sort text alike, such as 2\.36 2\.41, 153\.120 153\.128\. Otherwise a replica with another version than the primary serves no reads of the databases that use the library\.

## [node NAME]

One PostgreSQL server\.

*cluster* (text)
	The node's cluster, if there are several\.

*host* (text; required)
	Host name, address, or directory of a Unix socket\.

*port* (number, 1 \.\. 65535; default 5432)
	Port of the node\.

*discover* (on or off; default off)
	on: each address of host is a node, named SECTION@ADDRESS, with the settings of this section\. tanist never promotes or changes such a node\.

*weight* (number, 0 \.\. 1000; default 1)
	Share of the reads, relative to other replicas\. 0: only reads that no other replica can serve\.

*zone* (text)
	Location of the node, as any word\. \[routing\] and \[failover\] refer to zones\.

*group* (text; default default)
	Comma-separated groups of the node\. A replica outside of the group default serves only the reads that a \[rule\] sends there\. Groups do not affect failover\.

*tags* (text)
	Tags for health checks with Patroni's tag\_ arguments, such as dc=east, tier=1\.

*max_in_flight* (number, 0 \.\. 100000; default 0)
	Maximum number of concurrent statements and transactions\. Further reads use other replicas, or wait if all are full\. 0: no limit\.

*promotable* (on or off; default on)
	Whether the node may become primary\.

*priority* (number, -1000 \.\. 1000; default 0)
	The candidate with the highest priority is promoted\. It first fetches the WAL that a more advanced replica has\.

*patroni* (text)
	URL of the node's Patroni, such as http://10\.0\.0\.1:8008\. Set it for every node\. tanist then follows Patroni, and sends writes only to its leader\.

## [database NAME]

Which databases clients may ask for, by the name they use; \* is any other\. Without any such section every database of the only cluster is offered\.

*cluster* (text)
	The database's cluster, if there are several\.

*dbname* (text)
	Name of the database on the nodes\. Empty: the name that the client asks for\.

*user* (text)
	Role of all server connections\. Clients still authenticate as themselves\. Empty: each client's own role\.

*password* (text)
	Password of that role\. Empty: the one in auth\_file\.

*consistency* (auto \| eventual \| session \| bounded \| global \| primary \| acknowledged; default auto)
	routing\.consistency for these sessions\. auto: that of \[routing\]\.

*transaction_reads* (auto \| primary \| replica; default auto)
	routing\.transaction\_reads for these sessions\. auto: that of \[routing\]\.

*max_lag* (duration, at most 1d, or auto, or off; default auto)
	routing\.max\_lag for these sessions\. auto: that of \[routing\]\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B, or auto; default auto)
	routing\.max\_lag\_bytes for these sessions\. auto: that of \[routing\]\.

*allow_zones* (text)
	routing\.allow\_zones for these sessions\. It can only narrow the list\. Empty: no further limit\.

*freshness_wait* (duration, at most 1min, or auto, or off; default auto)
	routing\.freshness\_wait for these sessions\. auto: that of \[routing\]\.

*max_db_connections* (number, 0 \.\. 100000, or auto; default auto)
	tanist\.max\_db\_connections for this database\. auto: that of \[tanist\]\.

*max_db_client_connections* (number, 0 \.\. 1000000, or auto; default auto)
	tanist\.max\_db\_client\_connections for this database\. auto: that of \[tanist\]\.

## [pool NAME]

Server connections for DATABASE\.USER, DATABASE\.\*, \*\.USER or \* (all others)\. Only the most specific section applies, in this order; nothing is inherited from the others\.

*pool_mode* (session \| transaction \| statement; default transaction)
	How long a client keeps a server connection: for its session, for a transaction, or for one statement\. The last refuses BEGIN\.

*backend_pid* (virtual \| server; default virtual)
	The process id that a client gets at login\. virtual: a number that no backend has\. server: that of a backend on the primary, which the session uses whenever it is free, so that pg\_blocking\_pids and pg\_terminate\_backend work as usual\. That costs a connection for each session\. Sessions beyond pool\_size get a virtual id\.

*server_reset_query_always* (on or off; default off)
	on: run RESET ALL whenever a server connection passes to another session, and share no reads\. off: skip resets that are provably needless\. Both are safe\.

*share_reads* (on or off; default on)
	Short reads outside of transactions, from sessions with equal settings, may use one server connection at the same time\.

*pool_size* (number, 1 \.\. 100000; default 20)
	Maximum number of server connections for each node, database and user\. See reserve\_pool\_size for exceptions\.

*min_pool_size* (number, 0 \.\. 100000; default 0)
	Server connections that stay open to each usable node while a client is connected\.

*reserve_pool_size* (number, 0 \.\. 100000, or auto; default auto)
	How far a pool may exceed pool\_size\. auto: by its connections that wait for a lock or whose client is idle\. A number bounds that growth, and may be used in full once a client has waited for reserve\_pool\_timeout\. 0: pool\_size is a hard limit\.

*reserve_pool_timeout* (duration, at most 1d, or off; default 5s)
	How long clients wait before the pool uses a numeric reserve\_pool\_size in full, or stops counting idle transactions that have written\. 0: never\.

*query_wait_timeout* (duration, at most 1d, or off; default 30s)
	A client that has waited this long for a server connection gets an error\. 0: no limit\.

*query_wait_notify* (duration, at most 1d, or off; default 5s)
	A client that has waited this long gets a NOTICE\. 0: never\.

*query_timeout* (duration, at most 365d, or off; default 0)
	A request that takes longer is cancelled (57014)\. If the node does not react, the client is disconnected\. 0: no limit\.

*transaction_timeout* (duration, at most 365d, or off; default 0)
	A client whose transaction takes longer is disconnected (25P04)\. 0: no limit\.

*idle_transaction_timeout* (duration, at most 365d, or off; default 0)
	A client that is idle in a transaction for this long is disconnected (25P03)\. 0: no limit\.

*client_idle_timeout* (duration, at most 365d, or off; default 0)
	A client that is idle outside of a transaction for this long is disconnected (57P05)\. 0: no limit\.

*server_lifetime* (duration, at most 365d, or off; default 1h)
	A server connection of about this age is closed once it is unused\. 0: no limit\.

*server_idle_timeout* (duration, at most 365d, or off; default 10min)
	A server connection that is unused for this long is closed, unless min\_pool\_size keeps it\. 0: never\.

*server_connect_timeout* (duration, 1ms \.\. 1h; default 15s)
	Time limit for connecting and logging in to a node\.

*server_login_retry* (duration, 1ms \.\. 1h; default 500ms)
	Pause after a failed login to a node\. Meanwhile reads use other nodes\.

*max_prepared_statements* (number, 0 \.\. 100000; default 200)
	Prepared statements that each server connection keeps\. Clients may have more, which tanist prepares again when needed\.

*log_slower_than* (duration, at most 365d, or off; default 0)
	Log statements that take longer (statement\.slow)\. 0: none\.

*log_values* (on or off; default off)
	Include values and parameters in the log of slow statements\.

*consistency* (auto \| eventual \| session \| bounded \| global \| primary \| acknowledged; default auto)
	routing\.consistency for these sessions\. auto: that of \[database\]\.

*transaction_reads* (auto \| primary \| replica; default auto)
	routing\.transaction\_reads for these sessions\. auto: that of \[database\]\.

*max_lag* (duration, at most 1d, or auto, or off; default auto)
	routing\.max\_lag for these sessions\. auto: that of \[database\]\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B, or auto; default auto)
	routing\.max\_lag\_bytes for these sessions\. auto: that of \[database\]\.

*allow_zones* (text)
	routing\.allow\_zones for these sessions\. It can only narrow the list\. Empty: no further limit\.

*freshness_wait* (duration, at most 1min, or auto, or off; default auto)
	routing\.freshness\_wait for these sessions\. auto: that of \[database\]\.

*lost_transaction* (auto \| error \| disconnect; default auto)
	failover\.lost\_transaction for these sessions\. auto: that of \[failover\]\.

## [user NAME]

Limits of one user, over all its databases\.

*max_user_connections* (number, 0 \.\. 100000, or auto; default auto)
	tanist\.max\_user\_connections for this user\. auto: that of \[tanist\]\.

*max_user_client_connections* (number, 0 \.\. 1000000, or auto; default auto)
	tanist\.max\_user\_client\_connections for this user\. auto: that of \[tanist\]\.

## [server_tls]

TLS towards the nodes\.

*mode* (off \| allow \| prefer \| require \| verify-ca \| verify-full; default prefer)
	off: no TLS\. allow, prefer: TLS if the node has it\. require: always\. verify-ca: the node's certificate must be signed by ca\_file\. verify-full: it must also have the node's host name\.

*ca_file* (text)
	CA certificates in PEM\. Empty: the system's, which only verify-full allows\.

*crl_file* (text)
	Revocation lists in PEM, for verify-ca and verify-full\.

*crl_dir* (text)
	Directory of such lists, prepared with openssl rehash\.

*cert_file* (text)
	Client certificate in PEM that tanist presents to the nodes\.

*key_file* (text)
	Its private key\. Empty: it is in cert\_file\.

*min_version* (TLSv1\.2 \| TLSv1\.3; default TLSv1\.2)
	Oldest TLS version that is accepted\.

*channel_binding* (disable \| prefer \| require; default prefer)
	SCRAM-SHA-256-PLUS towards the nodes\. disable: never\. prefer: if the node accepts it\. require: refuse nodes that do not\.

## [routing]

Where statements go, and which replicas may serve reads\.

*read_write_split* (on or off; default on)
	Send statements that only read to replicas\. off: everything goes to the primary\.

*consistency* (eventual \| session \| bounded \| global \| primary \| acknowledged; default acknowledged)
	What a read must see\. eventual: whatever a replica within the lag limits has\. session: all that this session has written or seen\. acknowledged: as session, and every commit that was visible on the primary when the read arrived\. bounded: as session, and every commit older than max\_lag\. global: every earlier commit, whatever consistency\_scope says\. primary: reads use the primary\.

*consistency_scope* (cluster \| local; default cluster)
	Whose commits a read at level acknowledged must see\. cluster: everybody's, which costs a round trip to the primary\. local: reads may miss commits that bypass this tanist, and a reload of the last half second\. If DDL that bypasses this tanist changes a function, what the function sets can leak to another session until the WAL stream reports the change\.

*wal_stream* (on or off; default on)
	Read the primary's WAL, as a replica does, to learn which tables each commit changes\. Lagging replicas can then serve the other tables\. off: reads are as fresh, but more of them use the primary, and server connections are reset more often\.

*transaction_reads* (primary \| replica; default primary)
	Where the cheap reads of a READ COMMITTED transaction run before its first write\. With replica, the transaction begins on the primary only when it must, so its now() can be later than its first reads (see applications\.md)\. Expensive reads and READ ONLY transactions use replicas in any case\.

*table_lock_wait* (duration, at most 1h, or off; default 2s)
	To make DDL wait for readers on replicas, tanist first takes their table locks on the primary\. If that takes longer than this, the DDL is sent anyway\. lock\_timeout limits its wait for these locks\. off: DDL does not wait for readers on replicas\.

*freshness_wait* (duration, at most 1min, or off; default 20ms)
	How long a read waits for a replica that has what it must not miss, before it goes to the primary\. It waits only if a replica is likely to get there in time\. A busy primary can prolong the wait to 250 ms, unless this is below 20 ms\. off: it goes to the primary at once\.

*catch_up_wait* (duration, at most 1min, or off; default 500ms)
	A busy session can get stuck on the primary, because no replica has all that it has seen there\. After five times this long, one of its reads waits up to this long for a replica\. off: the session stays on the primary\.

*monotonic_wait* (duration, at most 1min, or off; default 5s)
	A replica can show a commit before the primary does\. After a read on a replica, the session's next statement on the primary therefore waits until the primary shows as much\. It fails with 40001 after this time or client\_hold, whichever is longer (back-in-time in SHOW ROUTES)\. off: a session can go back in time\.

*balance* (least\_busy \| round\_robin \| random \| latency; default least\_busy)
	How a replica of the nearest zone is chosen\. least\_busy: by weight, unless another one is clearly less busy\. round\_robin: by weight\. random: by chance and weight\. latency: the faster of two\.

*balance_by* (statement \| session; default statement)
	statement: each read or read-only transaction is balanced\. session: a session's reads stay on one node while that node may serve them\.

*primary_weight* (number, 0 \.\. 1000; default 0)
	The primary's weight for reads that replicas could serve\. 0: it gets none of them\.

*zones* (text)
	Comma-separated zones, nearest first\. Reads go to the nearest zone that can serve them, and unlisted zones come last\.

*zone_spill* (number, 0 \.\. 100000; default 0)
	Reads also go to the next zone when every nearer replica has this many statements running or waiting, per unit of weight and per worker\. 0: only if no nearer replica can serve them\.

*allow_zones* (text)
	Comma-separated zones whose nodes may be used, for data residency\. What they cannot serve is refused, including writes\. \[database\] and \[pool\] can only narrow the list\. Empty: all\.

*when_no_replica* (primary \| wait \| error; default primary)
	What a read does when no replica may serve it: use the primary, wait (at most query\_wait\_timeout), or fail with an error\.

*write_functions* (text; may be repeated)
	Comma-separated functions that write although they are declared stable or immutable\. Their calls go to the primary\.

*read_functions* (text; may be repeated)
	Comma-separated functions that only read although they are declared volatile\. Their calls may go to a replica\. Listing one that takes a lock or uses its server's state gives wrong answers\.

*stateless_functions* (text; may be repeated)
	Comma-separated functions, languages and extensions that shall pin no session, because they keep nothing in a backend\. List pg\_backend\_pid if no program identifies its session by it\. A wrong entry lets one session see the state of another\.

*settings_may_differ* (text; may be repeated)
	Comma-separated PostgreSQL settings in which a replica may differ from the primary and still serve reads, even if that changes answers\. A name may begin or end with \*\. Settings for plans, resources and logs need no entry\.

*max_lag* (duration, at most 365d, or off; default 1s)
	A replica that lags by more time gets no reads\. off: no limit\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B; default 16MB)
	A replica that lags by more WAL gets no reads\. 0: no limit\.

*lag_resume* (percentage, 1% \.\. 100%; default 70%)
	A replica that was over a limit gets reads again below this share of the limit\.

*slow_start* (duration, at most 1d, or off; default 10s)
	Time in which a returning replica grows from a tenth of its share of the reads to the whole\. off: at once\.

*eject_after* (duration, at most 1h, or off; default 400ms)
	A replica gets no reads if it has not answered a probe within this time while another node has, or if five connections failed within a second\. At most half of the replicas are ejected\. off: never\.

*eject_time* (duration, 0 \.\. 1h; default 1s)
	How long an ejected replica must answer promptly before it gets reads again\. Repeated ejections double it, up to 30 s\.

## [rule NAME]

A routing rule\. The first rule whose conditions all match a statement applies to it, and no other\. Conditions are comma-separated lists; an empty one matches everything, and a name that ends with \* is a prefix\.

*database* (text; may be repeated)
	Condition: the name that the client uses for its database\.

*user* (text; may be repeated)
	Condition: the user that the client logged in as\.

*application_name* (text; may be repeated)
	Condition: the session's application\_name\.

*client_address* (text; may be repeated)
	Condition: the client's address or network (10\.0\.0\.0/8), or unix for Unix sockets\.

*listener* (text; may be repeated)
	Condition: the name of the client's \[listen\] section\.

*statement* (text; may be repeated)
	Condition: the id in SHOW STATEMENTS\.

*groups* (text)
	Groups of nodes for the reads, in order of preference\. The last one may be primary\. Empty: the group default\.

*route* (auto \| primary \| replica; default auto)
	As route of \[listen\], unless the listener or the session sets one\. With replica, transactions and volatile functions also run on the replicas of these groups\.

*when_no_replica* (auto \| primary \| wait \| error; default auto)
	routing\.when\_no\_replica for these reads\. auto: that of \[routing\]\.

*consistency* (auto \| eventual \| session \| bounded \| global \| primary \| acknowledged; default auto)
	routing\.consistency for these reads, unless the session sets tanist\.consistency\. auto: that of the pool\.

*max_lag* (duration, at most 1d, or auto, or off; default auto)
	routing\.max\_lag for these reads only\. auto: that of the pool\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B, or auto; default auto)
	routing\.max\_lag\_bytes for these reads only\. auto: that of the pool\.

*query_timeout* (duration, at most 1d, or auto, or off; default auto)
	pool\.query\_timeout for these statements\. auto: that of the pool\.

*max_in_flight* (number, 0 \.\. 100000; default 0)
	Maximum number of the rule's statements that run at once through this tanist\. Further ones wait\. 0: no limit\.

*max_in_flight_wait* (duration, 0 \.\. 1h; default 10s)
	How long a statement waits for max\_in\_flight before it fails with 53400\.

*refuse* (text)
	The statements fail with this message and SQLSTATE 42501\. Empty: they run\.

## [failover]

What happens when the primary is down\.

*mode* (automatic \| manual \| follow; default automatic)
	automatic: promote a replica when the primary is down\. manual: only by command\. follow: never change anything, another manager does it\.

*synchronous* (off \| quorum \| auto; default auto)
	quorum: commits wait for replicas, so a failover loses no acknowledged commit\. tanist manages synchronous\_standby\_names\. auto: quorum wherever tanist promotes by itself\. Elsewhere a failover needs --accept-data-loss\. off: replication is asynchronous, and a failover may lose up to failover\_max\_lag\.

*quorum* (number, 1 \.\. 15; default 1)
	How many replicas must have a commit before it is acknowledged\. With fewer replicas, commits wait\. In a failover, all but (quorum - 1) of the synchronous replicas must answer\.

*quorum_zone* (any \| other; default any)
	any: all replicas confirm commits\. other: only those outside of the primary's zone\. Every node then needs a zone\.

*quorum_yield* (duration, at most 1h, or auto, or off; default auto)
	Commits stop waiting for missing replicas after this time\. No automatic failover happens until replicas have caught up\. auto: 5s if no replica is spare, as with two nodes, otherwise off\.

*weak_commits* (mark \| refuse \| allow; default mark)
	How quorum mode treats synchronous\_commit below on\. mark: a failover counts as unsafe until the quorum has these commits\. refuse: lowering the setting fails, as do writes of sessions that begin with a lower value\. allow: a failover may lose these commits\.

*failover_max_lag* (size, 0 \.\. 9223372036854775807B; default 1MB)
	A replica that lacks more of the primary's known WAL is not promoted automatically\.

*standby_zones* (text)
	Comma-separated zones that are sites of their own\. All other nodes form one site\. Nodes outside of the primary's site confirm no commits, and are promoted only by command\.

*client_hold* (duration, 0 \.\. 1h; default 30s)
	How long clients that need the primary wait while there is none, before they get an error\.

*commit_resolution* (off \| transactions \| on; default on)
	on: if a server is lost during a commit, tanist looks up the outcome, so that the client need not get 08007\. transactions: only for transaction blocks, which costs next to nothing\. off: never\.

*lost_transaction* (error \| disconnect; default disconnect)
	What happens to a session whose write or transaction is lost with the server, or whose commit has an unknown outcome\. disconnect: it is closed, as after a crash of PostgreSQL\. error: it gets 40001 or 08007 and goes on, for programs that retry\. Idle sessions, reads and READ ONLY transactions stay in any case\.

*transaction_replay* (on or off; default off)
	Run a transaction again on the next primary if its server is lost before COMMIT\. The client goes on if all results are the same, and gets 40001 otherwise\. Effects that no rollback undoes (sequences, calls out of the database) happen twice\.

*transaction_replay_bytes* (size, 1kB \.\. 64MB; default 1MB)
	A transaction with larger requests in total is not run again\.

*transaction_replay_time* (duration, 0 \.\. 1h; default 30s)
	An older transaction is not run again\.

*drain_timeout* (duration, 0 \.\. 1h; default 5s)
	How long a switchover waits for open transactions before it ends them\.

*promote_timeout* (duration, 1s \.\. 1h; default 30s)
	How long a promotion may take before it is ordered again\. Another candidate is tried only if the node has refused, has restarted or is down\.

*catchup_timeout* (duration, 1s \.\. 1d; default 30s)
	How long the chosen replica may take to replay its WAL\. A switchover also waits this long for a replica to catch up, before it holds writes\.

*heartbeat* (on or off; default on)
	Each probe of the primary writes a tiny WAL record, except in follow mode\. That makes lag measurable on an idle cluster, and reveals a primary that cannot write\.

*manage_slots* (on or off; default on)
	Every promotable node keeps replication slots for all nodes and other programs\. off, the default without a configuration file, drops these slots\.

*slot_keep_size* (size, 0 \.\. 9223372036854775807B; default 2GB)
	How much WAL a slot of tanist keeps for a node that is away\. 0: no limit\.

*disposable_tables* (text; may be repeated)
	Comma-separated unlogged tables that a switchover or roll may empty: \[\[DATABASE\.\]SCHEMA\.\]TABLE, without quotes\. \* is a wildcard\.

*stall_timeout* (duration, 0 \.\. 1h; default 15s)
	A primary that cannot flush its WAL for this long has failed, although it answers\. 0: never\.

*ignore_manager* (on or off; default off)
	off: tanist behaves as in follow mode when it finds signs of another manager, such as Patroni or a cloud provider\. on: it ignores the signs, and two managers may promote two nodes\.

*receiver_timeout* (duration, 0 \.\. 1h; default 2s)
	In automatic mode, tanist lowers wal\_receiver\_timeout of the replicas to this, so that they can confirm that the primary is alive when tanist cannot reach it\. 0: leave it alone\.

*profile* (fast \| conservative; default fast)
	fast: check\_misses decides when the primary is down\. conservative: twice as many probes must fail, and a replica's confirmation that the primary is alive counts three times as long\.

*min_interval* (duration, 0 \.\. 1d; default 5s)
	Minimum time from the end of one failover to the next automatic one\.

*hook_timeout* (duration, 1s \.\. 1h; default 10s)
	Time after which fence\_command, pre\_promote\_command and notify\_command are killed, and count as failed\.

*fence_command* (text)
	Shell command that fences the old primary in a failover, for example by cutting its power\. With asynchronous replication, its failure ends the failover\. Quorum mode does not depend on it\.

*pre_promote_command* (text)
	Shell command that runs before a promotion\. If it fails, nothing is promoted\.

*notify_command* (text)
	Shell command that runs at the end of each failover and switchover (TANIST\_RESULT: promoted, kept or gave-up)\. Nothing waits for it\.

*node_command* (text)
	Shell command that starts, stops, rewinds or copies a node, as TANIST\_ACTION says\. tanist uses it to start stopped nodes and to make old primaries replicas, unless they are drained\. The package has /usr/share/tanist/hooks/node\. Empty: an operator does that\.

*rebuild* (manual \| automatic; default manual)
	When node\_command makes a new copy of a node that cannot catch up\. manual: on tanist rebuild\. automatic: at once\.

*rejoin_command* (text)
	Shell command that makes a returned old primary a replica, such as /usr/share/tanist/hooks/rejoin\. TANIST\_REWIND (yes, no or unknown) says whether the node has WAL that the new primary lacks\. TANIST\_MONITOR\_TLS has the TLS options of monitor\. Empty: node\_command does this\. Without either, the node stays fenced\.

*demote* (off \| sql; default off)
	How a switchover demotes the old primary\. off: by demote\_command or node\_command\. sql: the server runs pg\_ctl itself (COPY TO PROGRAM), and restarts as a replica\. That needs a superuser, and a server that neither systemd nor a container supervises\.

*demote_command* (text)
	Shell command that makes the old primary a replica after a switchover\. It gets TANIST\_CLUSTER, TANIST\_NODE, TANIST\_HOST, TANIST\_PORT, TANIST\_NEW\_NODE, TANIST\_NEW\_HOST and TANIST\_NEW\_PORT\. Empty: node\_command, rejoin\_command or demote = sql does this\. Without any, the node stays fenced\.

## [coordination]

Several tanists in front of one cluster, which agree by etcd\.

*etcd* (text)
	Comma-separated URLs of etcd 3\.4 or later, such as http://10\.0\.0\.1:2379, through which several tanists elect a leader\. Empty: they elect it through the primary\. A change from or to an empty list needs a restart\.

*name* (text; change needs a restart)
	Name of this tanist among the others\. Empty: the host name, with the port if it is not 6432\.

*address* (text; change needs a restart)
	HOST:PORT at which clients and the other tanists reach this one\. Empty: the host name and the port of the first listener\.

*virtual_address* (text)
	An IPv4 address that keepalived moves between the members\. A member that loses it closes the sessions that came through it\.

*prefix* (text; default /tanist; change needs a restart)
	The keys in etcd are below PREFIX/CLUSTER/\. All members need the same prefix\.

*user* (text; change needs a restart)
	User of etcd, if etcd requires authentication\. It must read and write all keys below the prefix\.

*password_file* (text; change needs a restart)
	File whose first line is that user's password\. A reload reads a new password from the same file\.

*ca_file* (text)
	CA certificates in PEM for etcd\. Empty: the system's\. A reload reads this file, cert\_file and key\_file again\.

*cert_file* (text)
	Client certificate in PEM, if etcd asks for one\. If etcd requires authentication, set user too, and use a certificate without a common name\.

*key_file* (text)
	Its private key\. Empty: it is in cert\_file\.

*decide* (on or off; default on; change needs a restart)
	Whether this tanist may become the leader, which runs the failovers\.

*zone* (text)
	Zone of this tanist, if it is one of standby\_zones of \[failover\]\. A member at the primary's site is preferred as the leader\.

*patience* (duration, 2s \.\. 10min; default 5s; change needs a restart)
	TTL of a member's write lease: at least 2s, and the same on all members\. Writes stop if neither etcd, failsafe mode nor, in quorum mode, the replicas renew the lease\. A failover waits this long for a member that does not answer\.

*failsafe* (on or off; default on; change needs a restart)
	Whether writes go on without etcd while all tanists confirm the primary to each other\. It takes effect if it is on in all of them, and not in follow mode\.

## [site NAME]

A zone of standby\_zones that has an etcd of its own\.

*etcd* (text)
	URLs of an etcd cluster at this site, separated by commas\. The members use it while the primary is at this site, so that the site can work without the others\. It has the user and the certificates of \[coordination\]\.

## [auth]

Authentication of clients\.

*auth_file* (text)
	File with lines of "user" "secret", as in pgbouncer\. A secret is a password, or its SCRAM or md5 hash\. These users are not looked up by auth\_query\. A reload reads it again\.

*method* (scram-sha-256 \| md5 \| password \| trust \| trust-listed \| server; default scram-sha-256)
	How clients authenticate\. scram-sha-256 falls back to md5 for a role whose stored password is md5\. trust lets anybody log in as any role, and trust-listed as any user in auth\_file\. server asks for the password in clear and tries it on a node, for managed services, LDAP, PAM and RADIUS\. password does the same where the default auth\_query is denied\.

*cleartext_passwords* (tls-only \| allow; default tls-only)
	Where a password that a node checks may travel in clear\. tls-only: over TLS, Unix sockets, and to nodes on the loopback\. allow: everywhere\.

*auth_hba* (off \| server \| remote; default remote)
	Which clients the primary's pg\_hba\.conf and pg\_ident\.conf apply to\. remote: those not on the loopback or a Unix socket, in addition to method, unless auth\_hba\_file is set\. server: all, and their line sets the method\. off: none\.

*auth_hba_file* (text)
	File in the format of pg\_hba\.conf, instead of auth\_hba = server\. A line that tanist cannot honour refuses its logins\. A reload reads it again\.

*auth_ident_file* (text)
	File in the format of pg\_ident\.conf, for the option map in auth\_hba\_file\.

*auth_query* (text; default SELECT rolname, rolpassword FROM pg\_authid WHERE rolname = $1 AND rolcanlogin)
	Query over the monitor connection for the name and stored password of the role $1\.

*auth_cache_ttl* (duration, at most 1d, or off; default 30s)
	How long a result of auth\_query is used while the primary does not answer, or longer while no node does\. Also the longest time for which a password that a node has accepted is cached\.

*auth_failure_delay* (duration, at most 1h, or off; default 5s)
	Slows down password guessing\. After 10 failures of one user from an address, only 5 wrong passwords are checked in each such period\. For all users of an address, the numbers are 40 and 20\. Further logins wait this long, and get 53300\. A user that has logged in from that address within a day gets 100 more checks\. off: no delay\.

## [admin]

Access to the console (database tanist)\.

*admin_users* (text; may be repeated)
	Comma-separated roles that may run all commands\. The daemon's own user always may, over the control socket\.

*stats_users* (text; may be repeated)
	Comma-separated roles that may run SHOW commands\. \* means all\.

## [http]

Status, health checks, metrics and commands by HTTP\.

*address* (text; default 127\.0\.0\.1)
	IPv4 or IPv6 address to listen on\. \* means all\.

*port* (number, 0 \.\. 65535; default 0)
	TCP port, for example 8432\. 0: no HTTP\.

*token_file* (text)
	Private file whose first line is the bearer token, of 16 characters or more\. A reload reads it again\. Empty: tanist makes http\.token in state\_dir\.

*reading* (open \| token \| metrics; default metrics)
	What a client without a token may read\. metrics: health checks and /metrics\. token: only the status of health checks\. open: everything, including statements and the addresses of clients\.

*tls* (on or off; default off)
	Speak HTTPS only, also to health checks\.

*tls_cert_file* (text)
	Certificate chain for HTTPS, in PEM\. Changed files are read again\.

*tls_key_file* (text)
	Its private key, in PEM\.

*host_names* (text; may be repeated)
	Comma-separated names by which clients may call this server, besides localhost and IP addresses\. Health checks and requests with a token may use any name\.

*node* (text)
	The node on tanist's own machine, for which /primary, /replica and the other checks of Patroni answer\. Empty: they answer for the cluster\.

