#!/usr/bin/perl
# What a quorum commit costs: single UPDATEs through one tanist on three nodes, with synchronous = off and at the default in turns.
#
#   make bench-quorum ROUNDS=3 SECONDS=2
#
# The servers have fsync on, and share the disk of tmp_check. The round trip lies between tanist and the nodes, and between the primary
# and its replicas.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
BEGIN { $ENV{BENCH_SYNC} = 'quorum' }
use TanistCluster;
use Tanist;
use Bench qw(pgbench script median ratio_text);
use BenchTarget;
use TestEnv qw(poll_until);
use Test::More;

alarm 0;
my $rounds  = $ENV{BENCH_ROUNDS}  || 3;
my $seconds = $ENV{BENCH_SECONDS} || 2;

my $c = TanistCluster->new(replicas => 2, conf => "fsync = on\nshared_buffers = 256MB\nautovacuum = off");
$c->sql('pg1', 'CREATE TABLE t AS SELECT generate_series(1, 100000) k, 0 n; ALTER TABLE t ADD PRIMARY KEY (k), OWNER TO app', 'app');
$c->wait_catchup;

sub set_mode
{
    my ($t, $mode) = @_;
    $t->set(failover => synchronous => $mode)->reload;
    my $standbys = $mode eq 'off' ? 0 : 2;
    $c->poll_sql('pg1', "SELECT count(*) = $standbys FROM pg_stat_replication WHERE sync_state = 'quorum'");
    return poll_until(sub { $mode eq 'off' || ($t->console('SHOW CLUSTERS'))[0]{failover_safe} eq 't' });
}

sub measure
{
    my ($microseconds, $ports) = @_;
    my $t = Tanist->new(cluster => $c, settings => { tanist => { log_level => 'info' }, 'pool *' => { pool_size => 32 } });
    $t->set("node $_", port => $ports->{$_}) for $c->names;
    $t->start(topology => 0);
    my @update = script($t, 'update', "\\set k random(1, 100000)\nUPDATE t SET n = n + 1 WHERE k = :k;\n");
    my %rates;
    for my $mode ((qw(auto off)) x $rounds) {
        set_mode($t, $mode);
        push @{ $rates{$_}{$mode} }, pgbench($t, '-n', '-c', $_, '-T', $seconds, @update) =~ /^tps = (\S+)/m for 1, 32;
    }
    for my $clients (1, 32) {
        my ($off, $quorum) = @{ $rates{$clients} }{qw(off auto)};
        note sprintf '| %g ms | %d | %s | %s | %s |', $microseconds / 1000, $clients,
            (map { sprintf '%.0f/s, %.2f ms', $_, 1000 * $clients / $_ } median(@$off), median(@$quorum)), ratio_text($quorum, $off, sub { $_[0] });
    }
    return $t->stop;
}

note '| round trip | clients | synchronous = off | quorum mode | ratio of the rates |';
for my $microseconds (0, 500, 2000) {
    my $network = BenchTarget::start_network($c, $microseconds);
    measure($microseconds, $network->{ports});
    $network->{stop}->();
}
done_testing;
