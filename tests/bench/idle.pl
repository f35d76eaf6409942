#!/usr/bin/perl
# What idle tanists cost the servers: statements and the primary's CPU time. Each tanist has one client that sends nothing.
#
#   make bench-idle MEMBERS=3 SYNC=quorum MODE=follow ROUNDS=3 SECONDS=20 OLD=path/of/an/older/tanist
#
# With MODE=follow, the tanists have no etcd and change nothing. Each row is the median of the rounds. The notes of
# each run list the primary's processes and the statements.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Bench qw(cpu median server_pids);
use BenchTarget;
use List::Util qw(sum0);
use TanistCluster;
use Test::More;

my $rounds  = $ENV{BENCH_ROUNDS}  || 3;
my $seconds = $ENV{BENCH_SECONDS} || 20;
my @builds  = ([ 'this build', undef ], $ENV{BENCH_OLD} ? [ 'old', $ENV{BENCH_OLD} ] : ());
# A cluster counts as quiet five seconds after its last change.
my $SETTLING   = 7;
my %AS_BY_INIT = (auth => { auth_hba => 'server' });

my $c = TanistCluster->new(replicas => 2, conf => "shared_preload_libraries = pg_stat_statements\npg_stat_statements.track_utility = off\nlog_statement = none\nautovacuum = off");
$c->sql('pg1', 'CREATE EXTENSION pg_stat_statements');
$c->wait_catchup;
BenchTarget::prepare($c);

# Returns the CPU seconds of the primary's processes so far, by pid.
sub primary_cpu
{
    return { map { $_ => cpu($_) } server_pids($c->node('pg1')) };
}

# Returns the calls, the milliseconds and the text of each statement that tanist has sent to a node.
sub statements
{
    my ($node) = @_;
    my $rows = $c->sql($node, q(SELECT calls, total_exec_time, left(regexp_replace(query, '\s+', ' ', 'g'), 110) FROM pg_stat_statements
        WHERE userid = 'tanist'::regrole ORDER BY 2 DESC));
    return map { [ split /\|/, $_, 3 ] } split /\n/, $rows;
}

sub measure
{
    my ($program) = @_;
    my $target  = BenchTarget->tanist($c, BenchTarget::direct_ports($c), program => $program, mode => $ENV{BENCH_MODE}, settings => \%AS_BY_INIT);
    my @clients = map { $_->wire } $target->proxies;
    sleep $SETTLING;
    $c->sql($_, 'SELECT pg_stat_statements_reset()') for $c->names;
    my $before = primary_cpu();
    sleep $seconds;
    my $after = primary_cpu();
    my %sent  = map { $_ => [ statements($_) ] } $c->names;
    my %names = map { split /\|/, $_, 2 } split /\n/, $c->sql('pg1', q(SELECT pid, concat_ws(' ', backend_type, split_part(application_name, ' ', 1)) FROM pg_stat_activity));
    my %ms;
    $ms{ $names{$_} // 'others' } += 1000 * ($after->{$_} - ($before->{$_} // 0)) / $seconds for keys %$after;
    note sprintf '%5.2f ms/s  %s', $ms{$_}, $_ for sort { $ms{$b} <=> $ms{$a} } keys %ms;
    for my $node (qw(pg1 pg2)) {
        note sprintf '%s %5.2f/s %5.2f ms/s  %s', $node, $_->[0] / $seconds, $_->[1] / $seconds, $_->[2] for @{ $sent{$node} };
    }
    $_->terminate for @clients;
    $target->stop;
    my %rate = map { $_ => sum0(map { $_->[0] } @{ $sent{$_} }) / $seconds } keys %sent;
    return [ sum0(values %rate), $rate{pg1}, sum0(values %ms) ];
}

my %runs;
for my $round (1 .. $rounds) {
    push @{ $runs{ $_->[0] } }, measure($_->[1]) for $round % 2 ? @builds : reverse @builds;
}
diag BenchTarget::description(), $ENV{BENCH_MODE} ? ", mode = $ENV{BENCH_MODE}" : '';
diag "| build | statements a second | of these, on the primary | the primary's CPU, ms a second |";
for my $name (map { $_->[0] } @builds) {
    diag sprintf '| %s | %.0f | %.0f | %.1f |', $name, map { my $i = $_; median(map { $_->[$i] } @{ $runs{$name} }) } 0 .. 2;
}
pass('all builds were measured');
done_testing();
