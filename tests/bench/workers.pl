#!/usr/bin/perl
# The CPU that a request costs tanist with one worker and with many, at the default pool_size.
#
#   make bench-workers WORKERS=16 CLIENTS=64 ROUNDS=3 COUNT=50000
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(cpu median pgbench script);
use Test::More;

my $workers = $ENV{BENCH_WORKERS} || 16;
my $clients = $ENV{BENCH_CLIENTS} || 64;
my $rounds  = $ENV{BENCH_ROUNDS}  || 3;
my $count   = $ENV{BENCH_COUNT}   || 50_000;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(0, $clients), 0; GRANT ALL ON t TO app", 'app');
my @tanists = map { Tanist->new(cluster => $c, name => "workers$_", settings => { tanist => { workers => $_, log_level => 'info' } }) } 1, $workers;
my @select = script($tanists[0], 'select', 'SELECT n FROM t WHERE id = :client_id;');
my @loads = (
    [ 'select, 400 a second', $count / 25, @select, '-R', 400 ],
    [ 'select',               $count,      @select ],
    [ 'update',               $count / 5,  script($tanists[0], 'update', 'UPDATE t SET n = n + 1 WHERE id = :client_id;') ],
    [ 'select of 10 ms',      $count / 10, script($tanists[0], 'sleep',  'SELECT pg_sleep(0.01)') ]);

sub cpu_of_run
{
    my ($t, @args) = @_;
    my $before = cpu($t->pid);
    pgbench($t, '-n', '-c', $clients, @args);
    return cpu($t->pid) - $before;
}

# One runs at a time, because tanists that see each other do more for a read.
my %costs;
for my $i ((0, 1) x $rounds) {
    my $t = $tanists[$i];
    $t->start;
    cpu_of_run($t, '-t', 50, @select);
    my $logins = cpu_of_run($t, '-t', 1, @select);
    for my $load (@loads) {
        my ($name, $requests, @args) = @$load;
        my $each = int($requests / $clients) || 1;
        push @{ $costs{$name}[$i] }, 1e6 * (cpu_of_run($t, '-t', $each + 1, @args) - $logins) / ($each * $clients);
    }
    $t->stop;
}
for my $name (map { $_->[0] } @loads) {
    my ($one, $many) = map { median(@$_) } @{ $costs{$name} };
    diag(sprintf '%-22s 1 worker %6.1f us, %d workers %6.1f us, ratio %.2f', $name, $one, $workers, $many, $many / $one);
}
pass('all loads were measured');
done_testing();
