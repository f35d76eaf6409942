# Replicas that have streamed from a snapshot of their primary, while no tanist ran, can start again after the failover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use Snapshot;
use Test::More;

my $c = TanistCluster->new(replicas => 2);
my $snapshot = Snapshot->new($c, 'pg1');
$c->wait_streaming;
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'quorum' }, 'node pg2' => { priority => 1 } });
$t->start;
$t->wait_ready(writer => 'pg1');

# These rows keep the damage away from the end of the WAL, which a promotion reads again.
$t->safe_psql('app', 'CREATE TABLE ledger AS SELECT generate_series(1, 5000)');
$c->wait_catchup;
$t->stop;

$c->stop('pg1', 'immediate');
$c->poll_sql($_, 'SELECT pg_last_wal_replay_lsn() >= pg_last_wal_receive_lsn()') for qw(pg2 pg3);
$snapshot->restore;
$c->sql('pg1', 'CREATE TABLE other (i int)');
$c->wait_streaming(2);
my $end = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
$c->poll_sql('pg1', "SELECT count(*) FROM $TestEnv::senders WHERE sent_lsn >= '$end'", 2);

my $mark = $t->log_offset;
$t->start(topology => 0);
is($t->wait_for_event('failover.done', $mark)->{node}, 'pg2', 'a replica takes over');
ok($c->poll_sql('pg3', 'SELECT timeline_id FROM pg_control_checkpoint()', 2), 'the other one makes a restartpoint on the new timeline');
$c->stop('pg3', 'immediate');
$c->start('pg3');
is($c->sql('pg3', 'SELECT count(*) FROM ledger', 'app'), 5000, 'and starts after a crash, with every row');
$t->stop;
done_testing();
