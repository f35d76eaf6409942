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
	Threads that carry client traffic\. auto is one for two cores, of those that CPU affinity and cgroup quotas allow\. Pool limits hold for all of them together\. New clients go to four of them, or to one for each 16 clients if that is more\.

*max_client_conn* (number, 1 \.\. 1000000; default 10000; change needs a restart)
	Maximum number of client connections; further ones are refused with SQLSTATE 53300\. This also bounds their memory\.

*max_prepared_memory* (size, 1MB \.\. 1TB; default 512MB)
	Memory of each worker thread for the texts of the statements that clients prepare under a name; a text that many sessions have prepared counts once\. One session may take an eighth of it, and when all of it is taken each still gets its even share\. Past that a Parse fails with SQLSTATE 53200\.

*state_dir* (text; change needs a restart)
	Folder of the journal, the events and the control socket of the command line\. Empty: /var/lib/tanist if that is writable, else $XDG\_STATE\_HOME/tanist or \~/\.local/state/tanist\.

*log_level* (debug \| info \| notice \| warning \| error \| fatal; default info)
	Lines below this level are not written\.

*log_format* (logfmt \| json \| text; default logfmt)
	logfmt and json have the same keys and a stable event token on each line; text is for people\.

*log_connections* (on or off; default off)
	Log each client login and logout\.

*log_routes* (on or off; default off)
	Log where each request goes and why\. SQL text is not logged\.

*core_dumps* (on or off; default off)
	Allow core dumps, up to the hard limit of the process\. They contain passwords and keys\.

*auto_reload* (on or off; default off)
	Reload within two seconds after a change of the configuration file, or of a file that it includes or names\. A file with an error changes nothing, and is reported once\. Certificates are renewed without this setting\.

*group_readable_secrets* (on or off; default off)
	Accept secret files that their group may read, as Kubernetes mounts them with fsGroup: token\_file, password\_file, and passfile and sslkey in monitor\. A file that the group may write, or to which others have access, is still refused\.

*unix_socket_dir* (text)
	Folder of Unix sockets for clients: one for each listener, named like PostgreSQL's after its port\. Empty: none\.

*client_login_timeout* (duration, at most 1h, or off; default 60s)
	A client that has not logged in after this time is disconnected\. 0: no limit\.

*tcp_keepalives_idle* (duration, at most 32767s, or off; default 0)
	A client's connection gets a TCP keepalive probe after it was idle for this long\. PostgreSQL's setting of this name applies instead if it is shorter, as for the next three settings\. 0: PostgreSQL's value, else that of the operating system\.

*tcp_keepalives_interval* (duration, at most 32767s, or off; default 0)
	Time between the keepalive probes that a client does not answer\. 0: PostgreSQL's value, else that of the operating system\.

*tcp_keepalives_count* (number, 0 \.\. 127; default 0)
	A client is disconnected after this many unanswered keepalive probes, and its locks are released\. 0: PostgreSQL's value, else that of the operating system\.

*tcp_user_timeout* (duration, at most 24d, or off; default 0)
	A client is disconnected if it does not acknowledge data for this long\. That also ends a client that only stops reading a large answer\. 0: PostgreSQL's value, else no limit of its own\.

*max_host_pause* (duration, 16s \.\. 10min; default 16s)
	Sessions survive a pause of tanist's host, or a cut towards a node, that is shorter than this\. Raise it if a snapshot or a migration pauses the virtual machine for longer\. The price: a lost host's locks stay for up to 9/8 of this time plus 14 s\. A node's own keepalive settings count only where they are shorter\.

*stop_timeout* (duration, 0 \.\. 1h; default 10s)
	How long transactions may take to end when tanist is stopped (tanist stop, SHUTDOWN, SIGTERM)\. Sessions between two transactions end at once (57P01), and new ones are refused (57P03), so that clients go on to the next host\. 0: everything ends at once, as with SIGINT\. After a restart, clients that cannot move to the new process have this time, and their open transactions 60 times as long\.

*stop_delay* (duration, 0 \.\. 1h, or auto; default auto)
	How long a stop fails the health checks of a load balancer (/readyz, HAProxy's pgsql-check) while it still accepts and serves clients\. stop\_timeout begins afterwards\. auto: 7s, or stop\_timeout if that is less, if a check came within the last minute and there is another tanist: a member, or without etcd a peer on the primary\. Otherwise 0\.

*max_db_connections* (number, 0 \.\. 100000; default 0)
	Maximum number of server connections for each node and database, of all its users and all workers together\. Idle connections are closed for the client that has waited longest\. 0: no limit\. \[database NAME\] can override it\.

*max_user_connections* (number, 0 \.\. 100000; default 0)
	Maximum number of server connections for each node and user, over all databases\. 0: no limit\. \[user NAME\] can override it\.

*max_db_client_connections* (number, 0 \.\. 1000000; default 0)
	Maximum number of clients of each database; further ones are refused with SQLSTATE 53300\. 0: no limit but max\_client\_conn\. \[database NAME\] can override it\.

*max_user_client_connections* (number, 0 \.\. 1000000; default 0)
	Maximum number of clients of each user\. 0: no limit\. \[user NAME\] can override it\.

*node_headroom* (number, 0 \.\. 100000; default 5)
	Number of connections on each node that the pools leave free, out of max\_connections without those reserved for superusers\. The control connections of tanist use some of them\.

## [listen NAME]

A port for clients; several may be given\. The first one is also the port of the control socket\. Without any, one listens on 127\.0\.0\.1:6432\.

*address* (text; default 127\.0\.0\.1)
	IPv4 or IPv6 address to listen on; \* is all addresses\.

*port* (number, 1 \.\. 65535; default 6432)
	TCP port\. With a reload it moves; clients that are connected stay\.

*route* (auto \| primary \| replica; default auto)
	auto: reads may go to replicas, all else to the primary\. primary: everything goes to the primary\. replica: everything goes to replicas, and writes are refused there\.

*tls* (off \| allow \| prefer \| require \| verify-ca \| verify-full; default prefer)
	TLS towards clients: off, allow or prefer (if the client asks), require (refuse clients without), verify-ca or verify-full (also ask for a client certificate signed by tls\_ca\_file)\.

*tls_cert_file* (text)
	Certificate chain in PEM\. Changed files are read again\. Empty: a self-signed certificate, which allow and prefer offer only if the primary offers TLS\.

*tls_key_file* (text)
	Private key of tls\_cert\_file in PEM\.

*tls_ca_file* (text)
	CA certificates in PEM that client certificates must be signed by; for verify-ca and verify-full, and for login rules with cert or clientcert\.

*tls_crl_file* (text)
	Revocation lists in PEM for client certificates\. Each CA of a chain then needs a current list\.

*tls_crl_dir* (text)
	Directory of such lists, prepared with openssl rehash\.

*tls_min_version* (TLSv1\.2 \| TLSv1\.3; default TLSv1\.2)
	Oldest TLS version that clients may use\.

*channel_binding* (offer \| disable; default offer)
	SCRAM-SHA-256-PLUS towards TLS clients\. disable: for a proxy in front that encrypts again with another certificate\.

*proxy_protocol_from* (text)
	Addresses of proxies such as HAProxy, as a list of addresses and networks (10\.0\.0\.0/8)\. Their connections must begin with a header of the PROXY protocol (version 1 or 2), which carries the client's own address\. Empty: none\.

## [cluster NAME]

A primary and its replicas\.

*monitor* (text; default dbname=postgres)
	Connection string, without host and port, for the control connections to every node: user, dbname, passfile, sslmode and so on\. The role needs pg\_monitor; failover needs more (see the manual), or a superuser\. From require on, its sslmode is the least that any link to a node gets\.

*password_file* (text)
	File whose first line is the password of the role in monitor\. It takes precedence over all other passwords of that role\. A reload reads it again, and ends no connection\. If a node refuses the new password, tanist tries the previous one\. Only its owner may have access to the file, unless group\_readable\_secrets is on\.

*check_interval* (duration, 10ms \.\. 1h; default 500ms)
	Pause between two probes of a healthy node\. Errors on connections make a probe come at once\.

*check_timeout* (duration, 10ms \.\. 1h; default 1s)
	How long a probe may take, connecting included\. A node that is silent for check\_misses probes is down\. The round trips to a node that is 10 ms away or more are added\.

*check_misses* (number, 1 \.\. 100; default 3)
	Probes in a row without an answer that make a node down\. A refused connection needs only one more probe\.

*replication_user* (text)
	User in primary\_conninfo of a replica that is pointed at a new primary\. Empty: keep what the replica has\.

*patroni_ca_file* (text)
	Certificates (PEM) of the authorities that may have signed the certificates of Patroni's REST API\. Empty: the system's\.

*equal_collation_versions* (text)
	Versions of libc or ICU that you have checked to sort text alike, in groups with commas between them, such as 2\.36 2\.41, 153\.120 153\.128\. A node whose version is in one group with the primary's counts as equal\. Empty: a replica with another version serves no reads of the databases that use the library\.

## [node NAME]

One PostgreSQL server\.

*cluster* (text)
	Cluster of the node\. May be left out when there is only one\.

*host* (text; required)
	Host name, address, or the directory of a Unix socket (it begins with a slash)\. Roles are never configured: they are discovered\.

*port* (number, 1 \.\. 65535; default 5432)
	Port of the node\.

*discover* (on or off; default off)
	on: each address of host is a node, named SECTION@ADDRESS, with the settings of this section\. tanist never promotes or changes such a node\.

*weight* (number, 0 \.\. 1000; default 1)
	Share of the reads relative to other replicas\. 0: reads only when no other replica can serve them\.

*zone* (text)
	Location of the node; any word\. See zones and allow\_zones of \[routing\], and quorum\_zone and standby\_zones of \[failover\]\.

*group* (text; default default)
	Groups of the node, comma-separated\. A replica outside of the group default serves only the reads that a \[rule\] sends to one of its groups\. Groups do not affect failover\.

*tags* (text)
	Tags for health checks with Patroni's tag\_ arguments, such as dc=east, tier=1\.

*max_in_flight* (number, 0 \.\. 100000; default 0)
	Maximum number of concurrent statements and transactions on the node\. Reads go to other replicas then, and wait if all are full\. 0: no limit\.

*promotable* (on or off; default on)
	Whether the node may become primary\.

*priority* (number, -1000 \.\. 1000; default 0)
	The candidate with the highest priority is promoted\. It first fetches the WAL that a more advanced replica has\.

*patroni* (text)
	URL of the REST API of the node's Patroni, without a path: http://10\.0\.0\.1:8008\. Set it for every node\. tanist then follows, and sends no writes to a node that is not Patroni's leader\.

## [database NAME]

Which databases clients may ask for, by the name they use; \* is any other\. Without any such section every database of the only cluster is offered\.

*cluster* (text)
	The cluster that holds the database\. May be left out with one cluster\.

*dbname* (text)
	Name of the database on the nodes\. Empty: the name that the client asked for\.

*user* (text)
	All clients of the database use server connections of this role, after they have authenticated as themselves\. Empty: each client has connections of its own role\.

*password* (text)
	Password of \`user\`\. Empty: the one in auth\_file\.

*consistency* (auto \| eventual \| session \| bounded \| global \| primary \| acknowledged; default auto)
	routing\.consistency for these sessions\. auto: that of \[routing\]\.

*transaction_reads* (auto \| primary \| replica; default auto)
	routing\.transaction\_reads for these sessions\. auto: that of \[routing\]\.

*max_lag* (duration, at most 1d, or auto, or off; default auto)
	routing\.max\_lag for these sessions; may be wider or narrower\. auto: that of \[routing\]\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B, or auto; default auto)
	routing\.max\_lag\_bytes for these sessions\. auto: that of \[routing\]\.

*allow_zones* (text)
	These sessions use nodes in these zones only, comma-separated; what wider sections forbid stays forbidden\. Empty: no further limit\.

*freshness_wait* (duration, at most 1min, or auto, or off; default auto)
	routing\.freshness\_wait for these sessions\. auto: that of \[routing\]\.

*max_db_connections* (number, 0 \.\. 100000, or auto; default auto)
	Maximum number of server connections for each node and this database\. 0: no limit\. auto: max\_db\_connections of \[tanist\]\.

*max_db_client_connections* (number, 0 \.\. 1000000, or auto; default auto)
	Maximum number of clients of this database\. 0: no limit\. auto: max\_db\_client\_connections of \[tanist\]\.

## [pool NAME]

Server connections for DATABASE\.USER, DATABASE\.\*, \*\.USER or \* (all others)\. Only the most specific section applies, in this order; nothing is inherited from the others\.

*pool_mode* (session \| transaction \| statement; default transaction)
	How long a client keeps a server connection: until it disconnects (session), until its transaction ends (transaction), or for one statement (statement), in which case BEGIN is refused\.

*backend_pid* (virtual \| server; default virtual)
	The process id that a client receives at login\. virtual: a number that no server has\. server: that of a server of the primary, where the session then runs whenever it is free, so that pids mean what they mean without tanist (pg\_blocking\_pids, pg\_terminate\_backend, NOTIFY)\. It costs a server for each session up to pool\_size; further sessions get a number that no server has\.

*server_reset_query_always* (on or off; default off)
	on: every server connection begins with RESET ALL when it serves another session than before, and no reads share one\. off: the reset is left out where the WAL stream proves it needless\. Both are safe\.

*share_reads* (on or off; default on)
	Short reads outside of a transaction, from sessions with equal settings, go to a server together on one connection\. off: every request has a connection to itself\.

*pool_size* (number, 1 \.\. 100000; default 20)
	Maximum number of server connections for each node, database and user, whatever the number of workers\. reserve\_pool\_size says which do not count\.

*min_pool_size* (number, 0 \.\. 100000; default 0)
	Number of server connections that are kept open to each usable node while a client is connected\. At most pool\_size counts\.

*reserve_pool_size* (number, 0 \.\. 100000, or auto; default auto)
	Number of connections above pool\_size that a pool may open once a client has waited for reserve\_pool\_timeout, or in place of connections that wait for a lock or whose client is idle\. auto: only in place of those, as far as the other limits and pools allow\. 0: pool\_size is a hard limit\.

*reserve_pool_timeout* (duration, at most 1d, or off; default 5s)
	How long the queue of a pool stands still before idle transactions that have written stop counting against pool\_size, and how long a client waits before a number in reserve\_pool\_size is used in full\. 0: neither happens\.

*query_wait_timeout* (duration, at most 1d, or off; default 30s)
	A client that waited this long for a server connection gets an error\. 0: waits for ever\.

*query_wait_notify* (duration, at most 1d, or off; default 5s)
	A client that waited this long receives one NOTICE\. 0: never\.

*query_timeout* (duration, at most 365d, or off; default 0)
	A request that takes longer is cancelled, and its client gets SQLSTATE 57014\. If the node does not react the client is disconnected\. 0: no limit\.

*transaction_timeout* (duration, at most 365d, or off; default 0)
	The client of a transaction that takes longer is disconnected with SQLSTATE 25P04, and the transaction is rolled back\. 0: no limit\.

*idle_transaction_timeout* (duration, at most 365d, or off; default 0)
	The client of a transaction that was idle for this long is disconnected with SQLSTATE 25P03, and the transaction is rolled back\. 0: no limit\.

*client_idle_timeout* (duration, at most 365d, or off; default 0)
	A client that was idle for this long, outside of transactions, is disconnected with SQLSTATE 57P05\. 0: no limit\.

*server_lifetime* (duration, at most 365d, or off; default 1h)
	A server connection older than this is closed when it is next unused; each a little earlier, up to a tenth, so that not all end at once\. 0: no limit\.

*server_idle_timeout* (duration, at most 365d, or off; default 10min)
	A server connection that was unused for this long is closed, unless min\_pool\_size keeps it\. 0: kept\.

*server_connect_timeout* (duration, 1ms \.\. 1h; default 15s)
	Connecting and logging in to a node must end within this time\.

*server_login_retry* (duration, 1ms \.\. 1h; default 500ms)
	After a failed login to a node, the next is tried after this time\. Meanwhile reads go to other nodes\.

*max_prepared_statements* (number, 0 \.\. 100000; default 200)
	Prepared statements kept on each server connection; the least recently used is dropped first\. Clients may prepare more: theirs are prepared again where they are missing\.

*log_slower_than* (duration, at most 365d, or off; default 0)
	Statements that take longer are logged (statement\.slow): how long they took and waited, which node served them and why\. 0: none\.

*log_values* (on or off; default off)
	Log these statements as they came, with their values and parameters\. off: without\.

*consistency* (auto \| eventual \| session \| bounded \| global \| primary \| acknowledged; default auto)
	routing\.consistency for these sessions\. auto: that of \[database\]\.

*transaction_reads* (auto \| primary \| replica; default auto)
	routing\.transaction\_reads for these sessions\. auto: that of \[database\]\.

*max_lag* (duration, at most 1d, or auto, or off; default auto)
	routing\.max\_lag for these sessions; may be wider or narrower\. auto: that of \[database\]\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B, or auto; default auto)
	routing\.max\_lag\_bytes for these sessions\. auto: that of \[database\]\.

*allow_zones* (text)
	These sessions use nodes in these zones only, comma-separated; what wider sections forbid stays forbidden\. Empty: no further limit\.

*freshness_wait* (duration, at most 1min, or auto, or off; default auto)
	routing\.freshness\_wait for these sessions\. auto: that of \[database\]\.

*lost_transaction* (auto \| error \| disconnect; default auto)
	failover\.lost\_transaction for these sessions\. auto: that of \[failover\]\.

## [user NAME]

Limits of one user, over all its databases\.

*max_user_connections* (number, 0 \.\. 100000, or auto; default auto)
	Maximum number of server connections for each node and this user\. 0: no limit\. auto: max\_user\_connections of \[tanist\]\.

*max_user_client_connections* (number, 0 \.\. 1000000, or auto; default auto)
	Maximum number of clients of this user\. 0: no limit\. auto: max\_user\_client\_connections of \[tanist\]\.

## [server_tls]

TLS towards the nodes\.

*mode* (off \| allow \| prefer \| require \| verify-ca \| verify-full; default prefer)
	TLS towards the nodes: off, allow or prefer (use it if the node has it), require, verify-ca (the node's certificate must be signed by ca\_file), verify-full (and carry the node's host name)\.

*ca_file* (text)
	CA certificates in PEM for verify-ca and verify-full\. Empty: those of the system, which only verify-full allows\.

*crl_file* (text)
	Revocation lists in PEM for the nodes' certificates, with verify-ca and verify-full\.

*crl_dir* (text)
	Directory of such lists, prepared with openssl rehash\.

*cert_file* (text)
	Client certificate in PEM that tanist presents to the nodes\.

*key_file* (text)
	Its private key\. Empty: it is in cert\_file\.

*min_version* (TLSv1\.2 \| TLSv1\.3; default TLSv1\.2)
	Oldest TLS version that the nodes may use\.

*channel_binding* (disable \| prefer \| require; default prefer)
	SCRAM-SHA-256-PLUS towards the nodes\. prefer: logins are bound unless the node does not offer or refuses that\. require: a node without TLS or with any other method is refused\.

## [routing]

Where statements go, and which replicas may serve reads\.

*read_write_split* (on or off; default on)
	Send statements that only read to replicas\. off: everything goes to the primary\.

*consistency* (eventual \| session \| bounded \| global \| primary \| acknowledged; default acknowledged)
	What a read must not miss\. eventual: any replica within the lag limits may serve it\. session: nothing that this session has written or seen\. acknowledged: as session, and no commit that the primary showed at its arrival\. bounded: as session, and no commit that is older than max\_lag\. global: no commit from before the read, whichever way it reached the primary\. primary: reads go to the primary\.

*consistency_scope* (cluster \| local; default cluster)
	Whose commits a read at level acknowledged must see\. cluster: all, also those made directly on the primary\. A read on a replica then takes a round trip to the primary\. local: you accept that reads may miss commits that bypass this tanist, and a reload of the last half second\. That saves the round trip\. What a function sets that was changed in that way can reach another session until the WAL stream reports it\.

*wal_stream* (on or off; default on)
	Read the primary's WAL to learn which tables each commit has changed, so that lagging replicas can serve the other tables\. This tanist then receives as much as a replica\. off: every promise holds, but more reads use the primary, and each change of session costs a reset\.

*transaction_reads* (primary \| replica; default primary)
	Where the cheap reads of a READ COMMITTED transaction run before its first write\. replica: each is routed like one outside of a transaction, which begins on the primary only when it must\. That can change answers: its now() is then later than its first reads (see applications\.md)\. Expensive reads and READ ONLY transactions use replicas in any case\.

*table_lock_wait* (duration, at most 1h, or off; default 2s)
	How long ALTER TABLE and the like are held back until the locks of readers on replicas are taken on the primary\. Then the statement is sent anyway\. Its wait for those locks ends by lock\_timeout\. off: DDL does not wait for readers on replicas\.

*freshness_wait* (duration, at most 1min, or off; default 20ms)
	How long a read waits for a replica that has what it must not miss, before it goes to the primary\. It waits only if a replica is likely to get there in time\. A busy primary can prolong the wait to 250 ms, unless this is below 20 ms\. off: it goes to the primary at once\.

*read_only_wait* (duration, at most 1h, or off; default 2s)
	Has no effect\. A read of a READ ONLY transaction waits for freshness\_wait, like any other\.

*catch_up_wait* (duration, at most 1min, or off; default 500ms)
	A session that has read on the primary needs a replica that has all it has seen\. While others write and replicas lag by more than freshness\_wait, a busy session may find none, above all without the WAL stream\. When it has only read there for five times this long, one read waits up to this long, which takes the session back to the replicas\. off: the session stays on the primary\.

*monotonic_wait* (duration, at most 1min, or off; default 5s)
	A replica shows a commit that the primary does not show yet, for example while it waits for a synchronous standby\. A statement that runs on the primary after its session has read on a replica waits until the primary is proven to show as much, which usually takes some milliseconds at most\. Without that proof it fails with 40001 after this time or client\_hold, whichever is longer, which counts as back-in-time in SHOW ROUTES\. off: nothing waits, and a session can go back in time\.

*balance* (least\_busy \| round\_robin \| random \| latency; default least\_busy)
	How a replica is chosen among those of the nearest zone that may serve a read\. least\_busy: by weight, unless another one has clearly fewer statements running or waiting for its weight\. round\_robin: by weight\. random: by chance and weight\. latency: the faster of two, by what reads have taken lately and what is in flight\.

*balance_by* (statement \| session; default statement)
	statement: each read (or read-only transaction) is balanced\. session: a session's reads stay on one node as long as that may serve them\.

*primary_weight* (number, 0 \.\. 1000; default 0)
	The primary's share of the reads that replicas could serve, like the weight of a node\. 0: it gets only those that no replica may serve\.

*zones* (text)
	Zones of nodes as seen from here, the nearest first, comma-separated; zones that are not listed come last\. Reads go to the nearest zone that has a replica which may serve them\. Empty: all are equally near\.

*zone_spill* (number, 0 \.\. 100000; default 0)
	Number of running or waiting statements per unit of weight, in one worker\. When every replica of the near zones has reached it, reads also go to the next zone\. 0: only if no nearer replica may serve them\.

*allow_zones* (text)
	Zones whose nodes may be used at all, comma-separated, for data residency: what no node in them may serve is refused, writes included\. Empty: all\.

*when_no_replica* (primary \| wait \| error; default primary)
	What a read does when no replica may serve it: use the primary, wait (at most query\_wait\_timeout), or fail with an error\.

*write_functions* (text; may be repeated)
	Comma-separated names of functions that write although they are declared stable or immutable; statements that call them go to the primary\.

*read_functions* (text; may be repeated)
	Comma-separated names of functions that only read although they are declared volatile; statements that call them may go to a replica\. A function that is known to use the state of its session is ignored with a warning\. Listing another one that takes a lock or uses the state of its server gives wrong answers\.

*stateless_functions* (text; may be repeated)
	Comma-separated names of functions, languages and extensions that pin no session, because you know that they keep nothing in a backend for later statements\. List pg\_backend\_pid if no program takes its result for a name of its session\. A wrong entry lets one session see the state of another\.

*settings_may_differ* (text; may be repeated)
	Comma-separated settings of PostgreSQL or its extensions in which a replica may differ from the primary and still serve reads\. A name may begin or end with \*\. Those for plans, resources and logs need no entry\. Listing one that changes answers gives the replica's answers\.

*max_lag* (duration, at most 365d, or off; default 1s)
	A replica that is behind the primary by more time than this gets no reads\. off: no limit\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B; default 16MB)
	A replica that is behind the primary by more WAL than this gets no reads\. 0: no limit\.

*lag_resume* (percentage, 1% \.\. 100%; default 70%)
	A replica that was over a limit gets reads again below this share of the limit\.

*slow_start* (duration, at most 1d, or off; default 10s)
	A replica that comes back (from an outage, a drain, an ejection or a lag) begins with a tenth of its share of the reads, which grows to the whole in this time\. off: it has all of it at once\.

*eject_after* (duration, at most 1h, or off; default 400ms)
	A replica that has not answered a probe within this time, while another node has, gets no reads (at most half of the replicas at once)\. So does one to which five connections failed within a second\. off: replicas are left out only when they are down\.

*eject_time* (duration, 0 \.\. 1h; default 1s)
	Time for which an ejected replica must answer promptly before it gets reads again\. It doubles with each ejection that follows soon, up to 30 s\.

## [rule NAME]

A routing rule\. The first rule whose conditions all match a statement applies to it, and no other\. Conditions are comma-separated lists; an empty one matches everything, and a name that ends with \* is a prefix\.

*database* (text; may be repeated)
	Databases that the rule matches, by the names that clients use\.

*user* (text; may be repeated)
	Users that it matches, by the name that the client logged in with\.

*application_name* (text; may be repeated)
	Values of the session's application\_name that it matches\.

*client_address* (text; may be repeated)
	Addresses and networks (10\.0\.0\.0/8) of the clients that it matches; unix for Unix sockets\.

*listener* (text; may be repeated)
	Names of the \[listen\] sections whose clients it matches\.

*statement* (text; may be repeated)
	Statements that it matches, by the column id of SHOW STATEMENTS\.

*groups* (text)
	Groups of nodes for the reads, in the order of preference\. The last or only one may be primary\. Writes always go to the primary\. Empty: the group default\.

*route* (auto \| primary \| replica; default auto)
	As route of \[listen\], unless the listener or the session sets one\. replica: also transactions and calls of volatile functions run on the replicas of these groups, and writes fail there\.

*when_no_replica* (auto \| primary \| wait \| error; default auto)
	What a read does when no replica of these groups may serve it\. auto: that of \[routing\]\.

*consistency* (auto \| eventual \| session \| bounded \| global \| primary \| acknowledged; default auto)
	Level of the reads, unless the session sets tanist\.consistency\. auto: that of the pool\.

*max_lag* (duration, at most 1d, or auto, or off; default auto)
	routing\.max\_lag for these reads only\. auto: that of the pool\.

*max_lag_bytes* (size, 0 \.\. 9223372036854775807B, or auto; default auto)
	routing\.max\_lag\_bytes for these reads only\. auto: that of the pool\.

*query_timeout* (duration, at most 1d, or auto, or off; default auto)
	A statement that runs longer is cancelled (SQLSTATE 57014)\. auto: that of the pool\.

*max_in_flight* (number, 0 \.\. 100000; default 0)
	Maximum number of the rule's statements that run at once through this tanist\. Further ones wait\. 0: no limit\.

*max_in_flight_wait* (duration, 0 \.\. 1h; default 10s)
	How long a statement waits for max\_in\_flight before it fails with SQLSTATE 53400\. 0: it fails at once\.

*refuse* (text)
	The statements fail with this message and SQLSTATE 42501\. Empty: they run\.

## [failover]

What happens when the primary is down\.

*mode* (automatic \| manual \| follow; default automatic)
	automatic: promote a replica when the primary is down\. manual: only by command\. follow: never change anything, another manager does it\.

*synchronous* (off \| quorum \| auto; default auto)
	quorum: tanist manages synchronous\_standby\_names of the primary, a commit waits for \`quorum\` replicas, and a failover loses no acknowledged commit\. auto: quorum wherever tanist promotes by itself; elsewhere a failover needs --accept-data-loss\. off: asynchronous replication, and a failover may lose up to failover\_max\_lag\.

*quorum* (number, 1 \.\. 15; default 1)
	In quorum mode: how many replicas must have a commit before it is acknowledged\. A failover needs all but (quorum - 1) of the synchronous replicas to answer; with fewer than \`quorum\` replicas commits wait\.

*quorum_zone* (any \| other; default any)
	In quorum mode\. other: only replicas outside of the primary's zone confirm commits\. Every node needs a zone\.

*quorum_yield* (duration, at most 1h, or auto, or off; default auto)
	In quorum mode: commits stop waiting for missing replicas after this time\. No automatic failover happens until replicas have caught up\. auto: 5s if no replica is spare, as with two nodes; otherwise off\.

*weak_commits* (mark \| refuse \| allow; default mark)
	In quorum mode: how to treat clients with synchronous\_commit below on\. mark: their commits are counted, and a failover does not count as safe until the quorum has them\. refuse: lowering it, and writes of sessions that begin with less, get an error\. allow: nothing; the promise of quorum mode is not for them\.

*failover_max_lag* (size, 0 \.\. 9223372036854775807B; default 1MB)
	A replica that lacks more than this of the last known position of the primary is not promoted automatically\.

*standby_zones* (text)
	Zones that are sites of their own, comma-separated\. All other nodes form one site\. Nodes outside of the primary's site are promoted only by command and confirm no commits, and only one node of each such site streams from the primary\.

*client_hold* (duration, 0 \.\. 1h; default 30s)
	How long clients that need the primary wait while there is none, before they get an error\.

*commit_resolution* (off \| transactions \| on; default on)
	Whether tanist reads the transaction id of each write before it commits\. If the server is lost during the commit, the client then receives the outcome instead of 08007\. transactions: only in transaction blocks, which costs next to nothing; on: for writes outside of a transaction, too\.

*lost_transaction* (error \| disconnect; default disconnect)
	What a session gets if its write or its transaction is lost with the server, or if the outcome of its commit is unknown\. disconnect: the session is closed, as after a crash of PostgreSQL\. Idle sessions, reads and READ ONLY transactions stay\. error: 40001 or 08007, and the session goes on; for programs that retry after these errors\.

*transaction_replay* (on or off; default off)
	Whether a transaction whose server is lost before its COMMIT runs again on the next primary\. Its client continues without an error if every result is the same, and gets 40001 if not\. Statements with effects that no rollback undoes (sequences, functions that reach out of the database) have them twice\.

*transaction_replay_bytes* (size, 1kB \.\. 64MB; default 1MB)
	With transaction\_replay: requests of a transaction are kept up to this size; a longer one is not run again\.

*transaction_replay_time* (duration, 0 \.\. 1h; default 30s)
	With transaction\_replay: a transaction that is older than this is not run again\.

*drain_timeout* (duration, 0 \.\. 1h; default 5s)
	In a switchover, how long transactions in flight may take to end before they are ended\.

*promote_timeout* (duration, 1s \.\. 1h; default 30s)
	How long a promotion may take before it is ordered again\. Another candidate is tried only if the node has refused the order, has restarted, or is down\.

*catchup_timeout* (duration, 1s \.\. 1d; default 30s)
	How long the chosen replica may take to replay what it has received\. A switchover also waits this long for a replica that keeps up, before it holds any write\.

*heartbeat* (on or off; default on)
	Whether every probe of the primary also writes a tiny WAL record (no table needed; with wal\_level = logical an empty rollback, which subscribers do not see)\. It keeps the replicas of an idle primary informed, shows a primary that answers but cannot write, and makes lag measurable\. Never in follow mode\.

*manage_slots* (on or off; default on)
	Whether every node that may become primary keeps replication slots for all nodes and other programs\. off (default without a configuration file) drops them\.

*slot_keep_size* (size, 0 \.\. 9223372036854775807B; default 2GB)
	How much WAL a slot of tanist keeps for a node that is away\. 0: no limit\.

*disposable_tables* (text; may be repeated)
	Unlogged tables that a switchover or a roll may empty, with commas: \[\[DATABASE\.\]SCHEMA\.\]TABLE, without quotes\. \* stands for any characters of a name\.

*stall_timeout* (duration, 0 \.\. 1h; default 15s)
	A primary that has WAL to flush and flushes none for this long has failed, although it answers: its storage hangs\. Without the heartbeat this shows only while clients commit\. 0: never\.

*ignore_manager* (on or off; default off)
	tanist acts as in mode follow when a node shows that another program manages the cluster (Patroni, CloudNativePG, pg\_auto\_failover, repmgr, Stolon, a cloud provider)\. on: tanist ignores these signs; two managers may then promote two nodes\.

*receiver_timeout* (duration, 0 \.\. 1h; default 2s)
	In mode automatic, wal\_receiver\_timeout of the replicas is lowered to this (ALTER SYSTEM)\. After half of it without a message a replica asks the primary for one, so it can confirm that the primary is alive when tanist cannot reach it\. The value is taken back on the primary\. 0: leave it as it is\.

*profile* (fast \| conservative; default fast)
	fast: a refused connection needs one more probe, silence check\_misses of them\. conservative: twice as many unanswered probes, and a replica's confirmation that the primary is alive is valid three times as long\. In quorum mode a false alarm costs a pause, never data\.

*min_interval* (duration, 0 \.\. 1d; default 5s)
	An automatic failover does not start sooner than this after the last one ended, which prevents a series of failovers\. Commands are not bound by it\. 0: no pause\.

*hook_timeout* (duration, 1s \.\. 1h; default 10s)
	How long fence\_command, pre\_promote\_command and notify\_command may take; then they are killed and count as failed\.

*fence_command* (text)
	Shell command that fences the old primary of a failover (power, network, the container's supervisor)\. It runs while the replicas are detached\. In asynchronous mode its failure ends the failover; in quorum mode nothing depends on it\.

*pre_promote_command* (text)
	Shell command that runs before a node is promoted; if it fails, the attempt ends and nothing is promoted\.

*notify_command* (text)
	Shell command that runs at the end of each failover and switchover (TANIST\_RESULT: promoted, kept or gave-up)\. Nothing waits for it\.

*node_command* (text)
	Shell command that starts, stops, rewinds and copies a node, as TANIST\_ACTION says\. With it, stopped nodes are started and old primaries become replicas, unless they are drained\. contrib/hooks/node is ready to use\. Empty: an operator does that\.

*rebuild* (manual \| automatic; default manual)
	When a node that cannot catch up gets a new copy by node\_command\. manual: on \`tanist rebuild\`\. automatic: at once\.

*rejoin_command* (text)
	Shell command that makes a returned old primary a replica of the new one\. It finds TANIST\_REWIND=yes when the node has WAL that the new primary does not have, no when it only needs standby\.signal, unknown when that could not be found out\. TANIST\_MONITOR\_TLS has the sslmode, sslrootcert, sslcrl and sslcrldir of monitor\. contrib/hooks/rejoin is ready to use\. Empty: node\_command brings the node back\. Without either, it stays fenced\.

*demote* (off \| sql; default off)
	How a switchover demotes the old primary\. off: node\_command stops it and starts it as a replica\. With demote\_command or without node\_command it is fenced, and a hook or an operator makes it a replica\. sql: before the new one is promoted it is stopped cleanly and started again as a replica, without a rewind, by pg\_ctl, which it runs itself (COPY TO PROGRAM)\. That needs a superuser, and a server that no supervisor (systemd, a container) owns\.

*demote_command* (text)
	Shell command that is run after a switchover, to make the old primary a replica: stop it, run pg\_rewind against the new primary, start it with standby\.signal\. It finds TANIST\_CLUSTER, TANIST\_NODE, TANIST\_HOST, TANIST\_PORT, TANIST\_NEW\_NODE, TANIST\_NEW\_HOST and TANIST\_NEW\_PORT in its environment\. Empty: node\_command, rejoin\_command or demote = sql makes it a replica\. Without any of them it stays fenced\.

## [coordination]

Several tanists in front of one cluster, which agree by etcd\.

*etcd* (text)
	URLs of the members of an etcd cluster, separated by commas: http://10\.0\.0\.1:2379,http://10\.0\.0\.2:2379,http://10\.0\.0\.3:2379\. Several tanists with the same cluster and the same etcd elect a leader, which runs the failovers, and agree on the primary\. Empty: they elect it through the primary\. Needs etcd 3\.4 or later\. A reload applies another list, but a change from or to an empty one needs a restart\.

*name* (text; change needs a restart)
	Name of this tanist among the others\. Empty: the host name, with the port if it is not 6432\.

*address* (text; change needs a restart)
	HOST:PORT at which clients and the other tanists reach this one\. Empty: the host name and the port of the first listener\.

*virtual_address* (text)
	An IPv4 address that keepalived moves between the members\. A member that loses it closes the sessions that came through it\. tanist init --address sets this\.

*prefix* (text; default /tanist; change needs a restart)
	Where the keys are in etcd: PREFIX/CLUSTER/\. The same for all tanists of a cluster\.

*user* (text; change needs a restart)
	User of etcd, if authentication is on there\. It needs to read and write all keys below the prefix\.

*password_file* (text; change needs a restart)
	File whose first line is the password of the user, in UTF-8\. A reload reads it again\.

*ca_file* (text)
	Certificates (PEM) of the authorities that may have signed the certificates of the etcd members\. Empty: the system's\. A reload reads this file, cert\_file and key\_file again\.

*cert_file* (text)
	Client certificate (PEM), if etcd asks for one\. When authentication is on, etcd's HTTP interface needs user and password too, and a certificate without a common name\.

*key_file* (text)
	Private key (PEM) of the client certificate\. Empty: it is in cert\_file\.

*decide* (on or off; default on; change needs a restart)
	Whether this tanist may become the leader, which runs the failovers\. off: it serves clients and follows the others\.

*zone* (text)
	Zone of this tanist, if it is one of standby\_zones of \[failover\]\. A member at the primary's site is preferred as the leader\.

*patience* (duration, 2s \.\. 10min; default 5s; change needs a restart)
	TTL of the write lease\. With asynchronous replication: how long clients can write while neither etcd nor failsafe mode renews it\. A failover waits as long for a tanist that does not answer\. The same for all tanists of a cluster\. In quorum mode the replicas can renew the lease too\.

*failsafe* (on or off; default on; change needs a restart)
	Whether writes go on without etcd while all tanists confirm the primary to each other\. It takes effect if it is on in all of them, and not in follow mode\.

*await_sites* (on or off; default on)
	Whether a site whose tanists and primary were all down serves only when the etcd of each standby site shows no takeover, or after tanist site release\. off: it serves at once, and its commits are lost if there was a takeover\.

## [site NAME]

A zone of standby\_zones that has an etcd of its own\.

*etcd* (text)
	URLs of an etcd cluster at this site, separated by commas\. The members use it while the primary is at this site, so that the site can work without the others\. It has the user and the certificates of \[coordination\]\.

## [auth]

Authentication of clients\.

*auth_file* (text)
	File with lines of "user" "secret", as pgbouncer has it\. The secret is what pg\_authid\.rolpassword has (SCRAM or md5), or the password itself\. Users in it are not looked up by auth\_query\. A reload reads it again\.

*method* (scram-sha-256 \| md5 \| password \| trust \| trust-listed \| server; default scram-sha-256)
	Authentication method for clients\. scram-sha-256 falls back to md5 for a role whose stored password is md5\. trust checks nothing: any client that reaches the port can log in as any role\. trust-listed is the same for the users in auth\_file, and refuses all others\. server asks for the password in clear, and a real login to a node decides: for managed services, LDAP, PAM and RADIUS\. password does the same where the default auth\_query is denied\.

*cleartext_passwords* (tls-only \| allow; default tls-only)
	Where a password that a node judges may travel in clear\. tls-only: over TLS, Unix sockets, and to nodes on the loopback\. allow: on every connection\.

*auth_hba* (off \| server \| remote; default remote)
	Whom the primary's pg\_hba\.conf and pg\_ident\.conf concern\. remote: a client that is not on the loopback or a Unix socket must satisfy both its line and method, unless auth\_hba\_file is set\. server: all clients, and the line sets the method\. off: nobody\.

*auth_hba_file* (text)
	File in the format of pg\_hba\.conf, instead of auth\_hba = server\. A line that tanist cannot honour refuses its logins\. A reload reads it again\.

*auth_ident_file* (text)
	File in the format of pg\_ident\.conf, for the option map in auth\_hba\_file\.

*auth_query* (text; default SELECT rolname, rolpassword FROM pg\_authid WHERE rolname = $1 AND rolcanlogin)
	Query over the monitor connection for a role's name and stored password; $1 is the role\. Passwords live in PostgreSQL only\.

*auth_cache_ttl* (duration, at most 1d, or off; default 30s)
	How long the last result of auth\_query stands in for a primary that does not answer; longer only while no node can be queried\. Also how long a password that a node has accepted is believed, at most\.

*auth_failure_delay* (duration, at most 1h, or off; default 5s)
	How long a login waits after repeated failures from its address\. Then it is refused (53300), unless its user has logged in from there within a day: then 100 more passwords are checked at once, and only their refusals wait\. Otherwise 5 wrong passwords of one user are checked in this time, and 20 of all users at the address\. The first 10 and 40 are not delayed\. off: no delay, and every failure is logged\.

## [admin]

Access to the console (database tanist)\.

*admin_users* (text; may be repeated)
	Comma-separated roles that may connect to database tanist and change things\. The user that runs the daemon may always, over the control socket\.

*stats_users* (text; may be repeated)
	Comma-separated roles that may connect to database tanist and run SHOW commands\. \* is every role\.

## [http]

Status, health checks, metrics and commands by HTTP\.

*address* (text; default 127\.0\.0\.1)
	IPv4 or IPv6 address to listen on; \* is all addresses\.

*port* (number, 0 \.\. 65535; default 0)
	TCP port, for example 8432\. 0: no HTTP\.

*token_file* (text)
	File whose first line is the token, 16 characters or more, that requests send as Authorization: Bearer TOKEN\. Only its owner may have access to it (mode 0600), unless group\_readable\_secrets is on\. A reload reads it again\. Empty: tanist makes the file http\.token in state\_dir\.

*reading* (open \| token \| metrics; default metrics)
	What a client without a token may read\. metrics: health checks and /metrics\. token: only the status of health checks\. open: everything, including statements and the addresses of clients\.

*tls* (on or off; default off)
	Speak HTTPS with TLS 1\.2 or later, and no plain HTTP\. Health checks must then use HTTPS too\.

*tls_cert_file* (text)
	Certificate chain for HTTPS, in PEM\. Changed files are read again\.

*tls_key_file* (text)
	Its private key, in PEM\.

*host_names* (text; may be repeated)
	Comma-separated names by which browsers and other clients may call this server, besides localhost and IP addresses\. Requests for other names are refused, because a web site could have made its own name point here\. Health checks and requests with the token may use any name\.

*node* (text)
	Name of the node that runs on the same machine as tanist, if load balancers check it here as they would check Patroni: /primary, /replica and the like then answer for this node\. Empty: they answer for what clients get through tanist\.

