# Three hosts with PostgreSQL, etcd and tanist, configured as by `tanist init --members`, but without TLS.
#
#   PowerCluster::install_programs($binary);    # once
#   my $c = PowerCluster->new($log_folder, 3);  # returns when the cluster is redundant; with 2 nodes, the third host is a witness
#   $c->power_off(@hosts);  $host->boot;  $c->start_services($host);
#   $c->sql($host, 'SELECT 1');  $c->tanist($host, 'hold on');
#   $c->is_redundant or print $c->because;
package PowerCluster;

use strict;
use warnings;
use File::Path qw(make_path);
use JSON::PP qw(decode_json);
use List::Util qw(first);
use POSIX qw(strftime);
use PowerHost;
use PowerWorld qw($top $user $world address_of append_to read_file run within);
use Time::HiRes qw(time);
use Wire;

our ($PORT, $PASSWORD) = (6432, 'secret');
my ($home, $logs) = ($PowerHost::home, "$world/log");
# A replica that is further behind than this has not caught up.
my $LAG_BYTES = 4 << 20;

# The hosts' user may be unable to read the checkout, and a build may replace the binary during a run.
sub install_programs
{
    my ($binary, $hooks) = @_;
    chomp(my $server = `\Q$top\E/contrib/demo/pg-bindir`);
    die "there is no PostgreSQL server\n" if $?;
    make_path("$world/bin", $logs);
    symlink $server, "$world/server" or die "$world/server: $!\n";
    run('cp', '-r', $binary, "$hooks/node", "$hooks/node.d", (map { "$top/tests/chaos/$_" } qw(PowerShell.pm power-ssh power-services)), "$world/bin");
    run('chmod', '-R', 'a+rX', "$world/bin");
    append_to("$world/node.conf", qq{SSH="power-ssh \$TANIST_HOST"\nBINDIR=$server\nDATADIR=$home/data\nLOG=$logs/\$TANIST_NODE-postgres.log\n});
    return;
}

sub new
{
    my ($class, $folder, $nodes) = @_;
    make_path($folder);
    run('chown', $user, $folder);
    run(qw(mount --bind), $folder, $logs);
    my $self = bless { folder => $folder, hosts => [ map { PowerHost->new($_) } 1 .. 3 ], nodes => $nodes, because => '' }, $class;
    my ($primary, @replicas) = $self->servers;
    $_->boot for $self->hosts;
    $self->_create_primary($primary);
    $self->_create_replica($_, $primary) for @replicas;
    for my $host ($self->hosts) {
        $host->must("mkdir state; cat >tanist.conf <<'END'\n" . $self->_tanist_conf($host) . "END\nsync -f .");
        $self->start_services($host);
    }
    within(120, sub { $self->is_redundant }) or die "the cluster does not come together: $self->{because}. See $folder\n";
    return $self;
}

sub remove
{
    my ($self) = @_;
    $_->remove for $self->hosts;
    return run('umount', $logs);
}

sub hosts { my ($self) = @_; return @{ $self->{hosts} } }
sub servers { my ($self) = @_; return ($self->hosts)[ 0 .. $self->{nodes} - 1 ] }
sub running { my ($self) = @_; return grep { $_->is_on } $self->hosts }
sub folder { my ($self) = @_; return $self->{folder} }
sub because { my ($self) = @_; return $self->{because} }

# Adds a line to stories.log, which lies beside the logs of the programs.
sub record
{
    my ($self, $text) = @_;
    my $now = time;
    return append_to("$self->{folder}/stories.log", sprintf "%s.%03d %s\n", strftime('%T', gmtime $now), 1000 * ($now - int $now), $text);
}

# ---- The setup ----

sub _start_server
{
    my ($host) = @_;
    my $name = $host->name;
    $host->must(qq{echo "cluster_name = '$name'" >>data/postgresql.conf; $world/server/pg_ctl start -s -D $home/data -l $logs/$name-postgres.log});
    return;
}

# Only max_wal_size differs from what init leaves, because the disks are in memory.
sub _create_primary
{
    my ($self, $host) = @_;
    my ($outside, $network) = (address_of($PowerWorld::OUTSIDE), address_of(0));
    $host->must(<<"END");
initdb --no-sync -U postgres -A trust data
cat >>data/postgresql.conf <<EOF
listen_addresses = '*'
unix_socket_directories = ''
wal_log_hints = on
hot_standby_feedback = on
max_slot_wal_keep_size = 10GB
max_wal_size = 512MB
EOF
cat >data/pg_hba.conf <<EOF
host all postgres $outside/32 trust
host all all $network/24 scram-sha-256
host replication all $network/24 scram-sha-256
EOF
END
    _start_server($host);
    $self->must_sql($host, "SET password_encryption = 'scram-sha-256'; CREATE ROLE tanist SUPERUSER LOGIN PASSWORD '$PASSWORD';"
            . "CREATE ROLE app LOGIN PASSWORD '$PASSWORD'");
    $_->must("umask 077; echo '*:*:*:tanist:$PASSWORD' >pgpass") for $self->hosts;
    return;
}

sub _create_replica
{
    my ($self, $host, $primary) = @_;
    my $source = sprintf 'host=%s user=tanist passfile=%s application_name=%s', $primary->address, "$home/pgpass", $host->name;
    $host->must("pg_basebackup --no-sync --checkpoint=fast --write-recovery-conf -D data -d '$source'");
    return _start_server($host);
}

sub _tanist_conf
{
    my ($self, $host) = @_;
    my ($name, $address) = ($host->name, $host->address);
    my $nodes = join '', map { sprintf "[node %s]\nhost = %s\n", $_->name, $_->address } $self->servers;
    my $etcd = join ',', map { 'http://' . $_->address . ':2379' } $self->hosts;
    return <<"END";
[tanist]
state_dir = $home/state
[listen main]
address = *
port = $PORT
[auth]
auth_hba = server
[cluster main]
monitor = 'user=tanist dbname=postgres passfile=$home/pgpass'
$nodes
[failover]
mode = automatic
node_command = '$world/bin/node $world/node.conf'
[coordination]
name = $name
address = $address:$PORT
etcd = $etcd
END
}

# Call this after each boot.
sub start_services
{
    my ($self, $host) = @_;
    my $peers = join ',', map { $_->name . '=http://' . $_->address . ':2380' } $self->hosts;
    $host->must(join ' ', 'power-services', $host->name, $host->address, $peers, $logs);
    return;
}

# ---- Power ----

sub power_off
{
    my ($self, @hosts) = @_;
    PowerHost::lose_power(@hosts);
    delete $self->{sessions}{ $_->name } for @hosts;
    return;
}

# ---- Questions ----

# Returns the rows as lines with blanks between the values, or undef if the host's server fails the statement or does not answer.
sub sql
{
    my ($self, $host, $text, $seconds) = @_;
    local $Wire::timeout = $seconds // 5;
    my $session = \$self->{sessions}{ $host->name };
    my $result = eval {
        # A kept session that has input was ended by its server.
        undef $$session if $$session && $$session->closed_in(0.001);
        $$session //= Wire->connect(host => $host->address, port => 5432, database => 'postgres', user => 'postgres');
        $$session->query($text);
    };
    my $answered = $result && !$result->{closed} && !$result->{error};
    $self->{error} = $result && $result->{error} ? $result->{error}{M} : $@;
    undef $$session unless $answered;
    return $answered ? join("\n", map { join ' ', map { $_ // '' } @$_ } @{ $result->{rows} }) : undef;
}

sub must_sql
{
    my ($self, $host, $text) = @_;
    return $self->sql($host, $text, 60) // die 'on ' . $host->name . ", $text: $self->{error}\n";
}

# Returns the exit status and the output of a command of tanist.
sub tanist { my ($self, $host, $words) = @_; return $host->shell("exec timeout 90 tanist $words -c tanist.conf") }

sub _status
{
    my ($self, $host) = @_;
    my (undef, $json) = $self->tanist($host, 'status --format json');
    return eval { decode_json($json) } // {};
}

# Returns the host whose tanist says itself that it is the leader, or undef.
sub leader
{
    my ($self) = @_;
    return first { my $name = $_->name; grep { $_->{decides} && $_->{member} eq $name } @{ $self->_status($_)->{members} // [] } } $self->running;
}

sub is_safe
{
    my ($self) = @_;
    return $self->_status($self->leader // return 0)->{clusters}[0]{failover_safe};
}

# Returns the leader's last error in the repair of that host's node, or the empty string.
sub repair_error
{
    my ($self, $host) = @_;
    my $node = first { $_->{node} eq $host->name } @{ $self->_status($self->leader // return '')->{nodes} // [] };
    return $node && $node->{repair_error} || '';
}

# Returns the host of the only running server that is not in recovery, or undef.
sub primary
{
    my ($self) = @_;
    my @primaries = grep { $_->is_on && ($self->sql($_, 'SELECT pg_is_in_recovery()') // '') eq 'f' } $self->servers;
    return @primaries == 1 ? $primaries[0] : undef;
}

sub _not_yet { my ($self, $text) = @_; $self->{because} = $text; return 0 }

# Full redundancy: all replicas are in the quorum and have caught up, and every tanist says that a failover is possible and safe.
# The servers are asked first, because that starts no process.
sub is_redundant
{
    my ($self) = @_;
    my $primary = $self->primary or return $self->_not_yet('there is no single primary');
    my $replicas = $self->sql($primary, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'"
            . " AND pg_current_wal_lsn() - replay_lsn < $LAG_BYTES") // 0;
    return $self->_not_yet("the quorum of ${\ $primary->name} has $replicas replicas") if $replicas != $self->{nodes} - 1;
    for my $host ($self->hosts) {
        my ($name, $status) = ($host->name, $self->_status($host));
        my $cluster = $status->{clusters}[0] or return $self->_not_yet("tanist on $name does not answer");
        return $self->_not_yet("tanist on $name has another primary") if ($cluster->{writer} // '') ne $primary->name;
        return $self->_not_yet("$_ is no on $name") for grep { !$cluster->{$_} } qw(failover_possible failover_safe);
        return $self->_not_yet("$_->{node} is not well for tanist on $name") for grep { $_->{state} ne 'ok' || $_->{repair} } @{ $status->{nodes} };
    }
    return 1;
}

# Returns the runs of `tanist status` that power-services has recorded, as { host, begun, ended, status }.
sub statuses
{
    my ($self) = @_;
    return map { my %run; @run{qw(host begun ended status)} = split; \%run } read_file("$logs/statuses") =~ /^(.+)\n/mg;
}

# Returns a sentence for each end of etcd or tanist that no power loss has caused.
sub ended_programs { return split /\n/, read_file("$logs/ended") }

1;
