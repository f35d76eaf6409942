# Clients can write, and yet not all is well: two nodes take writes, or a failover has lost commits.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;
my $t = Readiness::daemon(cluster => $c, settings => { failover => { mode => 'manual' } });
$t->start;

subtest 'a drained replica is promoted by hand' => sub {
    is(($t->cli('drain', 'pg3'))[0], 0, 'drain');
    $c->promote('pg3');
    Readiness::says($t, 'ok: status 6, readyz 200, login ok, metric 1', 'status does not end with 0, and clients go on');
    Readiness::prints($t, qr/two nodes take writes: tanist sends them to pg1, but pg3 is a primary too/, 'it names both');
    is(Readiness::metric($t, 'tanist_cluster_healthy'), 0, 'the cluster is not healthy');
    $c->stop('pg3');
    Readiness::says($t, $Readiness::WELL, 'the copy is stopped');
};

subtest 'a failover loses commits' => sub {
    is(($t->drop_section('node pg3')->reload)[0], 0, 'the copy leaves the cluster');
    $c->stop('pg2');
    $t->safe_psql('app', 'INSERT INTO t VALUES (1)');
    my $end = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
    my $seen = sub { (grep { $_->{node} eq 'pg1' } $t->console('SHOW NODES'))[0]{replay_lsn} };
    poll_until(sub { $c->sql('pg1', "SELECT '" . $seen->() . "'::pg_lsn >= '$end'") eq 't' });
    $c->stop('pg1', 'immediate');
    $c->start('pg2');
    is(Readiness::cluster($t)->{lost_commits}, undef, 'nothing is lost yet');
    poll_until(sub { my $row = Readiness::cluster($t); $row->{verdict} eq 'down-manual' && $row->{failover_possible} });
    is(($t->cli('failover', '--yes'))[0], 4, 'a failover without a quorum is refused');
    is(($t->cli('failover', '--accept-data-loss', '--yes'))[0], 0, 'unless the loss is accepted');
    my $loss = qr/a failover lost commits .*: the promoted node lacked at least [1-9]\d* bytes of WAL/;
    like(Readiness::text($t), $loss, 'status says so');
    is(Readiness::metric($t, 'tanist_cluster_commits_lost'), 1, 'the metric');
    $t->restart;
    like(Readiness::text($t), $loss, 'a restart does not forget it');
};

$t->stop;
done_testing();
