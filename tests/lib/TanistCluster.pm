# A primary with N streaming replicas, made of PostgreSQL::Test::Cluster nodes.
#
#   my $c = TanistCluster->new(replicas => 2);
#   $c->node('pg1')->safe_psql('postgres', '...');   $c->primary   $c->replicas   $c->nodes
#   $c->kill9('pg1');  $c->freeze('pg1');  $c->thaw('pg1');  $c->promote('pg2');
#   $c->pause_replay('pg2');  $c->resume_replay('pg2');  $c->wait_catchup;
#
# Nodes are pg1 (the first primary), pg2, ... Each listens on 127.0.0.1 (SCRAM) and on a Unix socket (trust, for the
# test itself). Roles: postgres; tanist (superuser, for the daemon); app and other (plain); replicator. A role's
# password is its name and "-secret". fsync is off.
#
# The primary of the cluster `main` is a copy of a template; a cluster of another name has its own initdb, and so its own system
# identifier. Replicas are made as users make them, by `pg_basebackup -R` over TCP.
#
# In the group versions, the servers may be lived in (LivedIn.pm). Only the cluster `main` then has earlier timelines.
package TanistCluster;

use strict;
use warnings;
use TestEnv qw($shared poll_until);
use Carp ();
use Digest::MD5 qw(md5_hex);
use Fcntl qw(F_GETLEASE F_SETLEASE F_WRLCK LOCK_EX);
use File::Path qw(remove_tree);
use IPC::Run ();
use IPC::SysV qw(IPC_RMID);
use LivedIn;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Relay;
use Test::More;
use Time::HiRes ();
use Wire;

my %frozen;    # postmaster pid -> all pids
# The shared memory of killed servers, by the process that killed them: ids of System V segments, and files.
my (%left_segments, %left_files);

# Options: name, clients (further networks that pg_hba.conf admits), replicas (2), slots (1: replicas use a slot each), conf (lines for every node), log_statement (none),
# fresh (the traits of a lived-in server that the test cannot have), seed (of such a server, instead of the usual one).
sub new
{
    my ($class, %o) = @_;
    my $self = bless {
        name  => $o{name} // 'main',
        slots => $o{slots} // 1,
        nodes => {},
        order => [],
    }, $class;
    $ENV{PGUSER} = 'postgres';

    my %fresh = map { $_ => 1 } @{ $o{fresh} // [] }, $self->{name} eq 'main' ? () : 'timelines';
    my $lived = $self->{lived} = LivedIn->new(seed => $o{seed} // LivedIn::seed_of_test(), fresh => [ keys %fresh ]);
    my $p = $self->_new_node(1);
    $self->{name} eq 'main' ? system_or_bail('cp', '-a', _template($lived), $p->data_dir) : _initdb($p->data_dir, $lived);
    $p->append_conf('postgresql.conf', _address($p) . $lived->conf . _conf(%o));
    _write_hba($p, $lived, @{ $o{clients} // [] });
    $p->start;
    # In other databases, the tests use the role tanist as a client.
    $self->sql($p, $_) for $lived->sql('postgres');
    # The tests expect reads on replicas, and no serialization failures.
    $self->sql($p, q(ALTER DATABASE app SET default_transaction_isolation = 'read committed')) if $lived->has('default_transaction_isolation');
    $self->add_replica for 1 .. $o{replicas} // 2;
    $self->wait_streaming;
    return $self;
}

# A stopped primary with the roles and the database app.
sub _initdb
{
    my ($dir, $lived) = @_;
    system_or_bail('initdb', '-D', $dir, qw(-A trust -N -U postgres), $lived->initdb_options);
    my %options = (tanist => 'SUPERUSER', app => '', other => '', replicator => 'REPLICATION');
    my $sql = join '', map { "CREATE ROLE $_ LOGIN $options{$_} PASSWORD '$_-secret'\n" } qw(tanist app other replicator);
    $sql .= "CREATE DATABASE app OWNER app\n";
    my @single = ('postgres', '--single', '-F', '-D', $dir, qw(-c exit_on_error=on -c password_encryption=scram-sha-256 postgres));
    my $out;
    IPC::Run::run(\@single, '<', \$sql, '>&', \$out) or die "postgres --single: $out\n";
    $lived->make_past($dir);
}

# The result of _initdb, made once for each build of the server, past, locale and version of these files. Templates unused for a day are removed.
sub _template
{
    my ($lived) = @_;
    my $server = "$TestEnv::server_bindir/postgres";
    my @kind = ($lived->initdb_options, $lived->has('timelines') // '');
    my $dir = "$shared/template-" . md5_hex($server, (stat $server)[ 7, 9 ], @kind, map { slurp_file($_) } __FILE__, $INC{'LivedIn.pm'});
    open my $lock, '>', "$shared/templates.lock" or die "$shared/templates.lock: $!\n";
    flock $lock, LOCK_EX or die "flock: $!\n";
    if (!-d $dir) {
        remove_tree("$dir.new", grep { -M > 1 } glob "$shared/template-*");
        _initdb("$dir.new", $lived);
        rename "$dir.new", $dir or die "$dir: $!\n";
    }
    utime undef, undef, $dir;
    close $lock;
    return $dir;
}

sub _address
{
    my ($node) = @_;
    return sprintf "port = %d\nunix_socket_directories = '%s'\n", $node->port, $node->host;
}

sub _conf
{
    my %o = @_;
    my $log = $o{log_statement} // 'none';
    return <<"END" . ($o{conf} // '') . "\n";
listen_addresses = '127.0.0.1'
fsync = off
restart_after_crash = off
password_encryption = scram-sha-256
log_line_prefix = '%m [%p] %q%a '
log_replication_commands = on
wal_retrieve_retry_interval = 500ms
wal_log_hints = on
max_wal_size = 128MB
max_connections = 100
shared_buffers = 16MB
max_wal_senders = 10
max_replication_slots = 10
wal_level = replica
wal_keep_size = 256MB
hot_standby = on
hot_standby_feedback = on
log_statement = $log
log_connections = off
wal_receiver_status_interval = 1s
autovacuum = off
END
}

sub _write_hba
{
    my ($node, $lived, @clients) = @_;
    my $file = $node->data_dir . '/pg_hba.conf';
    open my $out, '>', $file or die "$file: $!\n";
    print $out +($lived // LivedIn->new(seed => 0))->hba('127.0.0.1/32');
    print $out "host all all $_ md5\n" for @clients;
    close $out;
}

sub _new_node
{
    my ($self, $i) = @_;
    my $name = "pg$i";
    my $n = PostgreSQL::Test::Cluster->new($self->{name} eq 'main' ? $name : "$self->{name}_$name");
    mkdir $_ for $n->backup_dir, $n->archive_dir;
    $self->{nodes}{$name} = $n;
    push @{ $self->{order} }, $name;
    return $n;
}

# Adds a replica of the present primary and starts it; returns its name.
sub add_replica
{
    my ($self) = @_;
    my $i = @{ $self->{order} } + 1;
    my $p = $self->primary;
    my $n = $self->_new_node($i);
    my @slot = $self->{slots} ? ('-C', '-S', "pg$i") : ();
    system_or_bail('pg_basebackup', '-R', '-D', $n->data_dir, '-d', $self->replication_conninfo("pg$i", $p), @slot, qw(-c fast --no-sync));
    $n->append_conf('postgresql.conf', _address($n));
    $n->start;
    return "pg$i";
}

# Writes the settings of a replica that streams from another node (which may have its slot or not).
sub follow
{
    my ($self, $name, $from) = @_;
    my $n = $self->node($name);
    my $slot = $self->{slots} ? "primary_slot_name = '$name'\n" : '';
    $n->append_conf('postgresql.auto.conf',
        "primary_conninfo = '" . $self->replication_conninfo($name, $from) . "'\n$slot");
    $n->set_standby_mode;
}

sub replication_conninfo
{
    my ($self, $name, $from) = @_;
    return 'host=127.0.0.1 port=' . $self->node($from)->port
        . " user=replicator password=replicator-secret application_name=$name";
}

sub node { my ($self, $name) = @_; return ref $name ? $name : $self->{nodes}{$name} // die "no node $name\n" }
# The major version of the servers.
sub version { my ($self) = @_; return $self->node('pg1')->pg_version->major }
# The timeline on which the cluster began.
sub first_timeline { my ($self) = @_; return $self->{lived}->timeline }
sub names { return @{ $_[0]{order} } }
sub nodes { my ($self) = @_; return map { $self->{nodes}{$_} } @{ $self->{order} } }

sub name_of
{
    my ($self, $n) = @_;
    my ($name) = grep { $self->{nodes}{$_} == $n } @{ $self->{order} };
    return $name;
}

sub running { my ($self, $name) = @_; return defined $self->node($name)->{_pid} }

# The node that is not in recovery now (the first one, if a test made two); replicas are the other running ones.
sub primary
{
    my ($self) = @_;
    my ($p) = grep { $self->running($_) && !$frozen{ $_->{_pid} } && !$self->in_recovery($_) } $self->nodes;
    return $p // die "no node is a primary\n";
}

sub replicas
{
    my ($self) = @_;
    return grep { $self->running($_) && !$frozen{ $_->{_pid} } && $self->in_recovery($_) } $self->nodes;
}

sub in_recovery
{
    my ($self, $name) = @_;
    return (eval { $self->sql($name, 'SELECT pg_is_in_recovery()') } // 't') eq 't';
}

# SQL on a node, as postgres, over the Unix socket. Returns the rows as psql -At prints them; dies on an error.
# Starting psql costs more than most statements, so it runs only scripts and COPY.
sub sql
{
    my ($self, $name, $sql, $db) = @_;
    my $n = $self->node($name);
    $db //= 'postgres';
    return $n->safe_psql($db, $sql) if $sql =~ /[;\\]|\bCOPY\b/i || $ENV{PGCLIENTENCODING};
    my $w = Wire->connect(host => $n->host, port => $n->port, user => 'postgres', database => $db,
        parameters => { application_name => $ENV{PGAPPNAME} // 'psql' });
    my $r = $w->query($sql);
    # The server closes last, so the next statement does not see this backend.
    $w->send_message('X');
    $w->closed_in;
    $w->close;
    Carp::croak("$sql: $r->{error}{S}:  $r->{error}{M}") if $r->{error};
    return join "\n", map { join '|', map { $_ // '' } @$_ } @{ $r->{rows} };
}

# Runs by itself, for a minute at most; returns the process, whose end the caller sees to.
sub background_sql
{
    my ($self, $name, $sql, $db) = @_;
    my $pid = fork() // die "fork: $!\n";
    return $pid if $pid;
    $SIG{$_} = 'DEFAULT' for qw(TERM INT ALRM);
    alarm 60;
    open STDERR, '>', '/dev/null';
    exec 'psql', '-XAtq', '-d', $self->node($name)->connstr($db // 'postgres'), '-c', $sql;
}

# Waits until the query returns `$expected` (t); dies after `$seconds`.
sub poll_sql
{
    my ($self, $name, $sql, $expected, $seconds) = @_;
    # Errors are no end: a server may be starting, or end the connection while it is fenced.
    return poll_until(sub { my $out = eval { $self->sql($name, $sql) }; defined $out && $out eq ($expected // 't') }, $seconds);
}

# True if the node streams directly from that primary, and its replay is neither paused nor delayed.
sub replays
{
    my ($self, $name, $primary) = @_;
    return $self->_answers($primary) && $self->replays_from($name) == $self->node($primary)->port;
}

sub _answers { my ($self, $name) = @_; return $self->running($name) && !$frozen{ $self->node($name)->{_pid} } }

# The port from which the node receives WAL that it replays at once, or 0.
sub replays_from
{
    my ($self, $name) = @_;
    return 0 if !$self->_answers($name);
    return eval {
        $self->sql($name, "SELECT sender_port FROM pg_stat_wal_receiver WHERE status = 'streaming' "
            . "AND NOT pg_is_wal_replay_paused() AND current_setting('recovery_min_apply_delay') = '0'");
    } || 0;
}

# Returns true when the node streams from the other one. Its application_name would not tell, because quorum mode sets that.
sub wait_follows
{
    my ($self, $name, $upstream) = @_;
    return $self->poll_sql($name,
        "SELECT count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming' AND sender_port = " . $self->node($upstream)->port);
}

sub wait_streaming
{
    my ($self, $n) = @_;
    my $p = $self->primary;
    $n //= scalar $self->replicas;
    $self->poll_sql($p, "SELECT count(*) >= $n FROM $TestEnv::senders WHERE state = 'streaming'");
}

# Waits until every running replica has replayed what the primary has written by now.
sub wait_catchup
{
    my ($self) = @_;
    my $lsn = $self->sql($self->primary, 'SELECT pg_current_wal_flush_lsn()');
    for my $r ($self->replicas) {
        $self->poll_sql($r, "SELECT pg_last_wal_replay_lsn() >= '$lsn'");
    }
}

sub pause_replay
{
    my ($self, $name) = @_;
    $self->sql($name, 'SELECT pg_wal_replay_pause()');
    # The request takes effect when the startup process looks at it.
    $self->poll_sql($name, $self->version >= 14
        ? "SELECT pg_get_wal_replay_pause_state() = 'paused'"
        : "SELECT wait_event IN ('RecoveryPause', 'RecoveryWalStream') FROM pg_stat_activity WHERE backend_type = 'startup'");
}

# Makes these replicas replay each commit that many milliseconds late.
sub delay_replay
{
    my ($self, $ms, @names) = @_;
    for my $name (@names) {
        $self->sql($name, $_) for "ALTER SYSTEM SET recovery_min_apply_delay = $ms", 'SELECT pg_reload_conf()';
        $self->poll_sql($name, "SELECT setting = '$ms' FROM pg_settings WHERE name = 'recovery_min_apply_delay'");
    }
}

sub resume_replay { my ($self, $name) = @_; $self->sql($name, 'SELECT pg_wal_replay_resume()') }

# The postmaster and every process below it, found in /proc.
sub pids
{
    my ($self, $name) = @_;
    my $root = $self->node($name)->{_pid} // return;
    my %children;
    for my $stat (glob '/proc/[0-9]*/stat') {
        open my $in, '<', $stat or next;
        my $line = <$in> // next;
        my ($pid, $ppid) = $line =~ /^(\d+) \(.*\) \S (\d+)/s or next;
        push @{ $children{$ppid} }, $pid;
    }
    my @all = ($root);
    for (my $i = 0; $i < @all; $i++) {
        push @all, @{ $children{ $all[$i] } // [] };
    }
    return @all;
}

# Kills the postmaster with SIGKILL. Its backends end by themselves a moment later, as after a real crash. Returns the time of the signal.
sub kill9
{
    my ($self, $name) = @_;
    my $n = $self->node($name);
    $n->{orphans} = [ $self->pids($name) ];
    my $maps = join '', map { eval { slurp_file("/proc/$_/maps") } // '' } @{ $n->{orphans} };
    push @{ $left_segments{$$} }, $maps =~ m{ (\d+) +/SYSV}g;
    push @{ $left_files{$$} }, $maps =~ m{ (/dev/shm/PostgreSQL\.\d+)$}mg;
    # The postmaster may have forked more backends meanwhile. It is stopped first, so that their list is final.
    if (my $pid = $n->{_pid}) {
        kill 'STOP', $pid;
        poll_until(sub { (eval { slurp_file("/proc/$pid/status") } // '') !~ /^State:\s+[RSD]/m });
        push @{ $n->{orphans} }, split ' ', eval { slurp_file("/proc/$pid/task/$pid/children") } // '';
    }
    my $at = Time::HiRes::time();
    $n->kill9;
    return $at;
}

# True while the process does anything: in a container whose first process does not reap, the dead stay as zombies.
sub _lives
{
    my ($pid) = @_;
    open my $in, '<', "/proc/$pid/stat" or return 0;
    my $line = <$in> // return 0;
    return $line !~ /^\d+ \(.*\) [ZX]/s;
}

# True when nothing of a killed node runs any more: until then a backend may still commit.
sub gone
{
    my ($self, $name) = @_;
    my $old = $self->node($name)->{orphans} // [];
    return poll_until(sub { !grep { _lives($_) } @$old });
}

# Starts a node that was stopped or killed, as it is. fail_ok => 1: if it ends before pg_ctl has seen it ready, as it does when
# tanist's rejoin_command stops it at once, that is no failure.
sub start
{
    my ($self, $name, %o) = @_;
    my $n = $self->node($name);
    if ($n->{orphans}) {
        $self->gone($name);
        delete $n->{orphans};
        # PostgreSQL would take a zombie for a running postmaster.
        my $socket = $n->host . '/.s.PGSQL.' . $n->port;
        unlink $n->data_dir . '/postmaster.pid', $socket, "$socket.lock";
    }
    $n->start(%o);
}

sub stop { my ($self, $name, $mode) = @_; $self->node($name)->stop($mode // 'fast') }

# Settings for Tanist->new that lead to every node through a relay, as lose_connections needs.
sub relayed
{
    my ($self) = @_;
    $self->{relays}{$_} //= Relay->new(port => $self->node($_)->port) for $self->names;
    return map { ("node $_" => { port => $self->{relays}{$_}->port }) } $self->names;
}

# Resets the connections whose rows of pg_stat_activity fit the condition, as a network would, and ends their backends. Returns their number.
# pg_terminate_backend() alone is an operator's order, which ends the client's session.
sub lose_connections
{
    my ($self, $condition) = @_;
    my $lost = 0;
    for my $name ($self->names) {
        my @pids = $self->cut_connections($name, $condition) or next;
        $self->sql($name, 'SELECT pg_terminate_backend(p) FROM unnest(ARRAY[' . join(',', @pids) . ']) p');
        $self->poll_sql($name, 'SELECT count(*) = 0 FROM pg_stat_activity WHERE pid IN (' . join(',', @pids) . ')');
        $lost += @pids;
    }
    return $lost;
}

# Only resets those of one node. Returns the process ids of their backends.
sub cut_connections
{
    my ($self, $name, $condition) = @_;
    my $relay = $self->{relays}{$name} // die "cut_connections needs the settings of relayed()\n";
    my %port_of = split /[|\n]/, $self->sql($name, "SELECT pid, client_port FROM pg_stat_activity WHERE client_port > 0 AND ($condition)");
    $relay->set(cut => join ',', values %port_of) if %port_of;
    return keys %port_of;
}

# Stops every process of the node where it is (SIGSTOP): its sockets stay open and nobody answers.
sub freeze
{
    my ($self, $name) = @_;
    my $root = $self->node($name)->{_pid} or die "$name does not run\n";
    my %stopped;
    # The postmaster first, so that it forks no more; then again until no new child shows.
    for (1 .. 10) {
        my @new = grep { !$stopped{$_} } $self->pids($name) or last;
        kill 'STOP', $_ for @new;
        @stopped{@new} = (1) x @new;
        $frozen{$root} = [ keys %stopped ];
    }
}

sub thaw
{
    my ($self, $name) = @_;
    my $root = $self->node($name)->{_pid} or return;
    kill 'CONT', reverse @{ delete $frozen{$root} // [] };
}

# Makes every commit of a primary hang, as a hung disk does, until the returned handle is closed: a lease on the next WAL segment
# blocks the process that opens it. The caller ignores SIGIO meanwhile.
sub hang_wal
{
    my ($self, $name) = @_;
    my $next = $self->sql($name, 'SELECT pg_walfile_name(pg_current_wal_insert_lsn())') =~ s/(.{8})$/sprintf '%08X', hex($1) + 1/er;
    my $path = $self->node($name)->data_dir . "/pg_wal/$next";
    open my $segment, '>>', $path or die "$path: $!\n";
    truncate $segment, 16 * 1024 * 1024 or die "$path: $!\n";
    fcntl $segment, F_SETLEASE, F_WRLCK or die "lease on $path: $!\n";
    # The switch itself hangs if its flush takes a later record along. The lease then shows that a process waits for it.
    my $w = Wire->connect(host => $self->node($name)->host, port => $self->node($name)->port, user => 'postgres');
    $w->send_message('Q', Wire::cstr('SELECT pg_switch_wal()'));
    poll_until(sub { !$w->silent_for(0) || fcntl($segment, F_GETLEASE, 0) != F_WRLCK });
    $w->close;
    return $segment;
}

# Promotes by hand, as an operator without tanist would.
sub promote { my ($self, $name) = @_; $self->node($name)->promote }

# PostgreSQL::Test::Cluster ends its nodes in its own END, which runs after this one.
END {
    my $status = $?;
    kill 'CONT', @$_ for values %frozen;
    # Linux allows 4096 segments by default; after that no server starts.
    shmctl $_, IPC_RMID, 0 for @{ $left_segments{$$} // [] };
    unlink @{ $left_files{$$} // [] };
    $? = $status;
}

1;
