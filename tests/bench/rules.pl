#!/usr/bin/perl
# CPU of tanist for a statement with one rule and with a thousand, of which the last one applies. The daemons take turns within each
# round, so that other load meets both.
#
#   make bench-rules ROUNDS=5 COUNT=20000
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(pgbench cpu median script);
use Routes qw(wait_catalog);
use Test::More;

my $rounds  = $ENV{BENCH_ROUNDS} || 5;
my $count   = $ENV{BENCH_COUNT}  || 20_000;
my $clients = 8;
my $sql     = 'SELECT a FROM t WHERE a = 1';

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t AS SELECT 1 AS a; GRANT SELECT ON t TO app', 'app');
$c->wait_catchup;

# $condition is called with the number of each rule that must not match, and with 0 for the one that must.
sub daemon
{
    my ($n_rules, $condition) = @_;
    my $t = Tanist->new(cluster => $c,
        settings => { tanist => { workers => 1, log_level => 'info' }, 'cluster prod' => { check_interval => undef }, failover => { mode => 'manual' } });
    $t->start;
    wait_catalog($t, 'app');
    my ($id) = map { $_->{value} } grep { $_->{item} eq 'id' } $t->console("EXPLAIN ROUTE $sql");
    $t->set($_ ? "rule a$_" : 'rule last', $condition->($_, $id), groups => 'default', max_lag => '10s') for 0 .. $n_rules - 1;
    is(($t->reload)[0], 0, "rules: $n_rules");
    return { tanist => $t, script => [ script($t, 'read', $sql) ], us => [] };
}

sub measure
{
    my ($d) = @_;
    my $before = cpu($d->{tanist}->pid);
    pgbench($d->{tanist}, '-n', '-c', $clients, '-t', int($count / $clients), @{ $d->{script} });
    push @{ $d->{us} }, (cpu($d->{tanist}->pid) - $before) * 1e6 / $count;
    return;
}

my %conditions = (
    user      => sub { (user      => $_[0] ? "user$_[0]"             : 'app') },
    statement => sub { (statement => $_[0] ? sprintf('%016x', $_[0]) : $_[1]) });
for my $kind (sort keys %conditions) {
    my @daemons = map { daemon($_, $conditions{$kind}) } 1, 1000;
    measure($_) for (@daemons) x $rounds;
    for my $t (map { $_->{tanist} } @daemons) {
        is(($t->console('SHOW RULES'))[-1]{requests}, $rounds * $clients * int($count / $clients), 'the last rule has matched every statement');
        $t->stop;
    }
    my ($one, $thousand) = map { median(@{ $_->{us} }) } @daemons;
    pass(sprintf 'by %-9s one rule %5.1f us, a thousand %5.1f us, ratio %.2f', $kind, $one, $thousand, $thousand / $one);
}
done_testing();
