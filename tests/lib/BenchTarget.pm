# The proxies of one target of a benchmark: MEMBERS tanists, as many pgbouncers, or none.
#
#   BenchTarget::prepare($c);                       # for a cluster whose quorum no tanist sets
#   my $target = BenchTarget->tanist($c, \%ports, settings => { routing => { wal_stream => 'off' } });
#   my @runs = $target->start_pgbench(clients => 33, options => [qw(-T 3 -S)]);
#   $target->stop;
#
# BENCH_MEMBERS is 3 unless it is set. Several tanists share an etcd of one member. BENCH_SYNC is quorum, the default, or off. %ports says at
# which port the proxies reach each node.
package BenchTarget;

use strict;
use warnings;
use Bench qw(start_pgbouncer);
use EtcdCluster;
use Routes qw(wait_catalog);
use Tanist;
use TestEnv qw($build poll_until);
use IPC::Run ();
use List::Util qw(first min);
use PostgreSQL::Test::Utils qw(slurp_file);

my $members = $ENV{BENCH_MEMBERS} || 3;
my $sync    = $ENV{BENCH_SYNC}    || 'quorum';
$members =~ /^[1-9]$/         or die "MEMBERS: $members is not a number from 1 to 9\n";
$sync    =~ /^(?:quorum|off)$/ or die "SYNC: $sync is neither quorum nor off\n";

sub has_quorum { return $sync eq 'quorum' }

# Returns words for the head of a table.
sub description { return ($members > 1 ? "$members proxies" : 'one proxy') . (has_quorum() ? ' in quorum mode' : ', asynchronous replication') }

sub direct_ports { my ($c) = @_; return { map { $_ => $c->node($_)->port } $c->names } }

sub _await_quorum { my ($c) = @_; return $c->poll_sql('pg1', q(SELECT count(*) = 2 FROM pg_stat_replication WHERE sync_state = 'quorum')) }

# Makes commits wait for the same quorum as with tanist.
sub prepare
{
    my ($c) = @_;
    return unless has_quorum();
    $c->sql('pg1', $_) for q(ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (pg2, pg3)'), 'SELECT pg_reload_conf()';
    return _await_quorum($c);
}

sub _stream_from
{
    my ($c, $port) = @_;
    for my $name ($c->replicas) {
        my $conninfo = $c->sql($name, 'SHOW primary_conninfo') =~ s/\bport=\S+/port=$port/r;
        $c->sql($name, $_) for "ALTER SYSTEM SET primary_conninfo = \$\$$conninfo\$\$", 'SELECT pg_reload_conf()';
        $c->poll_sql($name, "SELECT count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming' AND sender_port = $port");
    }
    return;
}

# Returns { ports, stop }: the ports at which the nodes are a round trip away, and code that ends the relays. In quorum mode, the replicas
# are as far from the primary, because tanist takes only those into the quorum that stream from the address which it knows.
sub start_network
{
    my ($c, $microseconds) = @_;
    my $direct = direct_ports($c);
    return { ports => $direct, stop => sub { } } unless $microseconds;
    my %ports  = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } $c->names;
    my @relays = map { IPC::Run::start([ qw(setsid setpriv --pdeathsig KILL), "$build/bench_network", $microseconds / 2, $ports{$_}, $direct->{$_} ]) } $c->names;
    for my $port (values %ports) {
        poll_until(sub { IPC::Run::run([ qw(pg_isready -q -h 127.0.0.1 -p), $port ]) });
    }
    _stream_from($c, $ports{pg1}) if has_quorum();
    my $stop = sub {
        _stream_from($c, $direct->{pg1}) if has_quorum();
        $_->kill_kill for @relays;
    };
    return { ports => \%ports, stop => $stop };
}

# A Tanist that does not run lends its address and its client functions.
sub direct
{
    my ($class, $c, $ports) = @_;
    return bless { cluster => $c, proxies => [ Tanist->new(name => 'direct', port => $ports->{pg1}) ], pids => [] }, $class;
}

# Options: those of start_pgbouncer().
sub pgbouncer
{
    my ($class, $c, $ports, %o) = @_;
    my @proxies = map { Tanist->new(name => "pgbouncer$_") } 1 .. $members;
    my @runs    = map { start_pgbouncer($c, $_, $ports->{pg1}, %o) } @proxies;
    return bless { cluster => $c, proxies => \@proxies, runs => \@runs, pids => [ map { 0 + slurp_file($_->dir . '/pid') } @proxies ] }, $class;
}

# Options: program, settings (as for Tanist->new), mode (manual; follow needs no etcd). Returns when each tanist sees the others, and sends reads to the replicas.
sub tanist
{
    my ($class, $c, $ports, %o) = @_;
    my $mode    = $o{mode} || 'manual';
    my $etcd    = $members > 1 && $mode ne 'follow' ? EtcdCluster->new(members => 1) : undef;
    my @tanists = map { Tanist->new(cluster => $c, name => "$c->{name}_t$_", program => $o{program}, settings => $o{settings}) } 1 .. $members;
    for my $t (@tanists) {
        # The tests' own settings are not the defaults. A node that is short of CPU must not be replaced.
        $t->set(tanist       => workers => undef,    log_level => 'info');
        $t->set(failover     => mode    => $mode,    synchronous => $mode eq 'follow' ? 'off' : $sync);
        $t->set("node $_",      port    => $ports->{$_}) for $c->names;
        $t->set(coordination => etcd    => $etcd->urls, name => $t->{name}, address => $t->host . ':' . $t->port) if $etcd;
        $t->start(wait => 0);
    }
    $_->wait_topology(0) or die "$_->{name} does not serve; see $_->{log}\n" for @tanists;
    wait_catalog($etcd ? poll_until(sub { first { $_->decides } @tanists }) : $tanists[0], 'app') unless $mode eq 'follow';
    for my $t (@tanists) {
        poll_until(sub { ($t->console('SHOW CLUSTERS'))[0]{peers} == $members - 1 });
        poll_until(sub { $t->find_event($members > 1 ? 'peers.found' : 'peers.alone', 0) }) unless $o{settings}{routing}{consistency};
        poll_until(sub { Routes::new_sessions_read_on_replicas($t, 'app') });
    }
    _await_quorum($c) if has_quorum();
    return bless { cluster => $c, proxies => \@tanists, tanists => \@tanists, etcd => $etcd, pids => [ map { $_->pid } @tanists ] }, $class;
}

# Makes stop() also end a result of start_network(). Returns the target.
sub owning { my ($self, $network) = @_; $self->{network} = $network; return $self }

sub cluster { my ($self) = @_; return $self->{cluster} }
sub proxies { my ($self) = @_; return @{ $self->{proxies} } }
sub tanists { my ($self) = @_; return @{ $self->{tanists} // [] } }
sub pids    { my ($self) = @_; return @{ $self->{pids} } }

# Starts pgbench, and returns a list of { harness, out, clients }. The clients and the rate are divided among the proxies. A single
# proxy also gets two runs, because one process would limit the rate.
#
# Options: clients, rate, options (of pgbench), database, user.
sub start_pgbench
{
    my ($self, %o) = @_;
    my @proxies = $self->proxies;
    my $count   = min($o{clients}, @proxies > 1 ? scalar @proxies : 2);
    my @runs    = map { +{ out => '', clients => int(($o{clients} + $_) / $count), proxy => $proxies[ $_ % @proxies ] } } 0 .. $count - 1;
    for my $run (@runs) {
        my @command = (qw(setpriv --pdeathsig KILL pgbench -n), '-c', $run->{clients}, $o{rate} ? ('-R', $o{rate} * $run->{clients} / $o{clients}) : (), @{ $o{options} },
            $run->{proxy}->conninfo($o{database} // 'app', user => $o{user}, gssencmode => 'disable'));
        $run->{harness} = IPC::Run::start(\@command, '<', \undef, '>&', \$run->{out});
    }
    return @runs;
}

# It makes no assertion, whose line would stand in the middle of a table.
sub stop
{
    my ($self) = @_;
    $_->kill_kill for @{ $self->{runs} // [] };
    for my $t ($self->tanists) {
        ($t->stop(check => 0) // '') eq '0' or die "$t->{name} ended badly; see $t->{log}\n";
    }
    $self->{etcd}->kill9($_) for $self->{etcd} ? $self->{etcd}->names : ();
    $self->{network}{stop}->() if $self->{network};
    return;
}

1;
