tanist(1)

# NAME

tanist - replication middleware for PostgreSQL: one port in front of a primary and its replicas

# SYNOPSIS

*tanist* *init* _primary_ [_host_]... [*--clients* _network_] [*--ca* _file_] [*--members*] [*--witness* _host_] [*--cluster* _name_] [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *host* *add* [*--witness*] _host_|*replace* _old_ [_new_]|*remove* _host_... [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *host* *add*|*replace* *--site* _zone_ _host_... [*--witness* _host_] [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *undo*|*config push* [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *keys renew* [*--all*] [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *forget* _member_ [*-c* _file_]

*tanist* *serve* [*-c* _file_] [*--set* _section.name=value_]... [_conninfo_]

*tanist* *check* [*--live*] [*-c* _file_]

*tanist* *status*|*topology*|*events*|*pools* [*--watch*[=_seconds_]] [*--wide*] [*--format* table|json|tsv] [*-c* _file_]

*tanist* *activity* [*--watch*[=_seconds_]] [*--wide*] [*--format* table|json|tsv] [*-c* _file_]

*tanist* *activity* *cancel*|*end* _client_ [*-c* _file_]

*tanist* *show* _table_ [*--all-members*] [*--watch*[=_seconds_]] [*--wide*] [*--format* table|json|tsv] [*-c* _file_]

*tanist* *events* *--follow* [*-c* _file_]

*tanist* *top* [*--watch*=_seconds_] [*-c* _file_]

*tanist* *dashboard* [*-c* _file_]

*tanist* *explain* '_sql_' [*-c* _file_]

*tanist* *explain-login* *--user* _name_ [*--database* _name_] [*--address* _address_] [*--tls*] [*--replication*] [*-c* _file_]

*tanist* *cancel* [*-c* _file_]

*tanist* *switchover*|*failover* [*--to* _node_] [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *roll* [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *postgres* *set* _name_ _value_|*reset* _name_|*copy-hba* [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *postgres* *upgrade* _version_ [_name_=_value_]... [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *drain*|*undrain* _node_ [*-c* _file_]

*tanist* *reindexed* [*-c* _file_]

*tanist* *adopt* _node_ [*--dry-run*] [*--yes*] [*-c* _file_]

*tanist* *rebuild* _node_ [*--in-place*] [*--yes*] [*-c* _file_]

*tanist* *pause*|*resume* [_database_] [*-c* _file_]

*tanist* *hold*|*maintenance* on|off [*-c* _file_]

*tanist* *reload*|*restart*|*stop* [*-c* _file_]

*tanist* *config* *dump*|*sample*|*man*

# DESCRIPTION

*tanist serve* runs the daemon in the foreground. Applications connect to its port as to one PostgreSQL server: writes
reach the primary, reads are balanced over replicas that are within the lag thresholds, and when the primary dies a
replica is promoted while client connections stay open.

With only a _conninfo_ that names several hosts, roles are discovered, the port is 127.0.0.1:6432, client identities come
from the servers, and failover is manual. A file (see *tanist.conf*(5)) says everything else.

# COMMANDS

*init* _primary_ [_host_]...
	Sets up a cluster from a running primary. See *INIT*.

*host add* _host_..., *host add --witness* _host_
	Makes a replica of an empty host. In a cluster of members it also gets a tanist and an etcd member. This command and the
	next five work as *init* does, and have its exit codes.

*host replace* _old_ [_new_]
	Puts an empty host in the place of a dead one. Without _new_, the empty host has the old address.
	With *--site*, name all hosts that a lost site has from now on. They get a new etcd.

*host remove* _host_... [*--accept-data-loss*]
	Takes living or dead hosts out of the cluster, after a switchover if one has the primary. Their data stays.

*undo*
	Ends all tanists, and leaves the primary as an ordinary server. No data directory is removed.

*address check* _address_
	Ends with 0 if this member may have that virtual address. keepalived runs it.

*config haproxy*
	Prints a complete configuration of HAProxy in front of the running members, and says what they need for it.

*config push*
	Lets all members check this member's tanist.conf, gives it to them, and reloads them. The exit code is 3 if one is away.

*keys renew* [*--all*]
	Replaces the authorities, certificates, ssh key, password and tokens that *init* has made, while clients go on. The
	certificate that clients see is renewed only with *--all*. The exit code is 3 if a node still accepts the old password.

*forget* _member_
	Stops waiting for a member that is gone. It is refused while that member may still write.

*serve*
	The daemon. Logs to stderr. With *--takeover* it takes over from the one that runs.
	*RESTART* says which clients stay connected.

*check*
	Reads the configuration and prints every error as file:line:column. With *--live* it also connects to every node and
	says its role, what the monitor's role lacks, and which lines of pg_hba.conf tanist does not apply. Root does that as
	the daemon's user, unless *-c* names another file than the service's.

*status*, *topology*, *events*, *pools*
	Ask the running daemon, through the control socket in _state_dir_. *events --follow* keeps printing new events, one
	in each line, also when the daemon is started again.

*activity*
	Lists the statements and open transactions of all members, those that block others first. *activity cancel* cancels the
	statement of a _client_ of that list, and *activity end* closes its connection.

*show* _table_
	Prints any table of the console; *show help* lists them. *--all-members* adds up the counters of all members.

*top*
	What goes on now, on the whole screen, every 2 seconds. Keys: *n* nodes with what they read and write in a second, *p* pools, *c*
	clients (who waits longest comes first), *e* events, *q* ends it.

*dashboard*
	Prints a link that opens the dashboard in a browser, with a token that can only read.

*explain* '_sql_'
	Says where the statement would go now, and why. It is not run.

*explain-login*
	Says which rule would decide about a login now, and its method. No password or certificate is checked.

*cancel*
	Cancels a scheduled switchover, a roll, a rebuild, or an attempt that has not sent a promotion yet.

*switchover* [*--to* _node_] [*--at* _time_] [*--accept-data-loss*]
	Planned change of the primary: transactions may end within _drain_timeout_, and no commit is lost. It needs
	*--accept-data-loss* if it would lose a logical slot or the rows of an unlogged table.

*failover* [*--to* _node_] [*--accept-data-loss* [*--force*]]
	Promotes a replica because the primary is down. Without proof that the replica has every acknowledged commit, and without
	_synchronous = off_, it needs *--accept-data-loss*. *--force* also overrides a living primary, _failover_max_lag_ and a more
	advanced replica.

*roll*
	Restarts all nodes in turn by _node_command_. Ctrl-C cancels it.

*postgres set* _name_ _value_
	Changes a setting of PostgreSQL on all nodes with ALTER SYSTEM, reloads them, and says whether *roll* is needed.
	Each node checks the value first. A node that is away is left out: run the command again when it is back. The
	role of _monitor_ must be a superuser.

*postgres reset* _name_
	Undoes *postgres set*, so that the value in each node's postgresql.conf applies.

*postgres copy-hba*
	Copies pg_hba.conf, pg_ident.conf and the files that they name from the primary to the other nodes, and reloads
	all. Rules that would lock out a tanist or a replica are refused.

*postgres upgrade* _version_ [_name_=_value_]...
	Upgrades a cluster of *init* to a new major version, while clients stay connected. It rehearses, prints a plan and
	asks. The settings apply to the new version. A second run goes on after an interruption, or upgrades the last replica.

*site move* _site_ [*--accept-data-loss*]
	Makes a standby site the active one, by a switchover.

*site takeover* _site_
	Promotes a standby site, because the active one is lost. It says what may be lost, and needs no leader.

*site release* _site_
	Lets a site that was down serve, although a standby site does not answer. Make sure first that none has taken over.

*site rejoin* _site_ [*--in-place*]
	Makes a site that was lost a standby site. Its nodes with commits of their own get new copies.

*adopt* _node_
	Accepts a cluster that pg_upgrade or initdb re-created, and that has another system identifier. _node_ is its
	primary. Also accepts a primary that was refused because it lacks commits; *--dry-run* names them.

*rebuild* _node_ [*--in-place*]
	Replaces its data by a new copy of the primary. The old data stays until the copy streams. *--in-place* removes it
	first, for a disk on which two copies do not fit.

*drain* _node_, *undrain* _node_
	*drain* moves new reads away from a node, and lets its open transactions end. A drained primary still gets writes.
	A drained replica is neither promoted nor repaired. *undrain* ends that.

*reindexed*
	Confirms that the indexes were rebuilt after the primary's version of libc or ICU has changed. *status* asks for that until then.

*pause* [_database_], *resume* [_database_]
	Lets transactions end, closes all server connections of the database (of all) and lets new requests wait; ends that.
	*pause* returns when no server connection is left. Interrupted, or when its time is over, it leaves nothing paused.

*hold* on|off
	While on, writes wait on all members, and no node is promoted or repaired. The hold outlasts a restart of tanist.

*maintenance* on|off
	While on, nothing is promoted by itself.

*reload*
	Has the daemon read its configuration again: as a whole, or not at all with the reason.

*restart*
	Starts a new process that takes over from the daemon. See *RESTART*.

*stop*
	Ends the daemon.

*import* pgbouncer|pgpool|haproxy _file_ [*-o* _file_]
	Converts the configuration of another program. Comments at its top, and standard error, name each line that has
	no place in it or is uncertain. *-o* writes a new file, and refuses to overwrite one. The exit code is 1 if no correct file
	can be made, or if *check* refuses the result.

*config dump*, *config sample*, *config man*
	Prints the effective settings, a commented sample file, the settings part of *tanist.conf*(5).

# INIT

*init* looks at the hosts, prints a plan and asks. Then it creates the role tanist and its password file, adds lines to
pg_hba.conf, changes the settings that replicas need, makes a certificate and an ssh key, writes tanist.conf and starts the
daemon. Empty hosts become replicas. The last step is *check --live*.

	sudo tanist init 10.0.0.11 10.0.0.12 10.0.0.13 --clients 10.0.0.0/24

A host is a name or an address, with :_port_ if that is not 5432. *init* logs in to the other machines by ssh, as the user who
called sudo or as root. Their servers must be Debian's clusters. Under Patroni or another manager, *init* changes nothing on
the servers but the role, and tanist follows.

If _primary_ is an administrator's connection string, *init* uses only SQL, and the other hosts must be replicas already. Use
that for a managed service, for containers and for other installations than Debian's. The password comes from _PGPASSWORD_,
_~/.pgpass_ or the terminal. An administrator who is no superuser gets the configuration for a managed service.

	sudo tanist init postgresql://admin@db-rw.example.com/postgres db-ro.example.com

*init* installs no packages, and prints the work that it may not do. It replaces tanist.conf only if that is the package's
example, and keeps your edits of one that it has written. After an interruption, or with a further host, run it again: it does what is
missing. The exit code is 4 if it refuses, 1 if a step fails, and 3 if you must start the daemon before it can go on.

*--clients* _network_
	Lets all roles log in from this network with their passwords, unless pg_hba.conf admits a client from there already.
	Without it and *--members*, tanist listens only on the loopback if the server does.

*--address* _address_
	Gives the cluster a virtual IPv4 address, which Debian's keepalived keeps with a member that serves. Implies *--members*.

*--ca* _file_
	Names the authority that has signed the servers' certificates, so that the links to them can be verified. A server that
	has none, or only Debian's, gets one from *init*. *host add* and *host replace* take this option too.

*--members*
	Runs a tanist and an etcd member on each of three to nine hosts. Install both packages there first.

*--witness* _host_
	Implies *--members*, and adds a host that has only a tanist and an etcd member.

*--site* _zone_
	Adds the hosts to that site of a cluster that exists, as *host add* does. Name only the new hosts. A new name adds a
	standby site, which gets an etcd of its own in a cluster of members.

*--cluster* _name_
	Names the new cluster. The default is main.

*--yes*
	Answers both questions: whether to go on, and whether to restart the primary if a setting needs that.

# OPTIONS

*-c* _file_
	The configuration file.

*--set* _section.name=value_
	Overrides one setting; may be repeated.

*--wide*
	On a terminal, columns that do not fit are left out and named below the table. This shows them. In a pipe or a file there are
	always all. Colours, too, are only for terminals; with _NO_COLOR_ set there are none.

*--watch*[=_seconds_]
	Repeats, by default every 2 seconds.

*--format* table|json|tsv
	The output format. Data goes to stdout, messages to stderr.

*--to* _node_
	The node to promote. Without it the best candidate is chosen.

*--dry-run*
	Only prints what would be done.

*--cluster* _name_
	Which cluster, if there are several.

*--database* _name_, *--user* _name_, *--application* _name_, *--address* _address_, *--listener* _name_
	The session that *explain* or *explain-login* assumes. The address _unix_ is the Unix socket. The default database is
	postgres for *explain*, and the user's name for *explain-login*.

*--tls*, *--replication*
	The client of *explain-login* uses TLS, or asks for physical replication.

*--timeout* _seconds_
	How long to wait for the daemon's answer.

*--yes*
	Does not ask. Without a terminal to ask at, *switchover*, *failover*, *postgres*, *adopt* and *rebuild* need it.

# EXIT STATUS

0 done; 1 usage or configuration; 2 no answer from the daemon; 3 the daemon does not run; 4 refused, with the reason (*explain-login*: the login would be);
5 timed out; 6 (*status*) clients cannot write, something is paused, or two nodes take writes. *status* also ends with 0 while a replica is down or no failover is
possible: its output says so.

# FILES

_/etc/tanist/tanist.conf_
	The configuration, if neither *-c* nor the variable _TANIST_CONF_ names another file.

_/var/lib/tanist_
	The journal of failovers and the control socket (_state_dir_).

# SIGNALS

SIGHUP reloads. SIGTERM fails health checks for _stop_delay_, lets transactions end within _stop_timeout_, then stops; SIGINT stops at once.

# RESTART

*tanist restart* starts a new process, such as a new version, that takes over from the one that runs; *tanist serve --takeover* is one. Both accept clients for a
moment, so no client is refused. Clients that are connected go on to the new process, with their sessions, as soon as they are between two
transactions, and notice nothing. Those with TLS, those that are bound to a server and replication connections stay with the old process for
_stop_timeout_. Then each is disconnected between two transactions, and must connect again. If the new process fails before it can serve, the old one goes on. If it dies later, the old one ends
with code 1.

# SEE ALSO

*tanist.conf*(5), *psql*(1), *postgres*(1)
