# A replica that has restarted shows only the WAL that it has replayed again. A failover in quorum mode waits for the rest.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE ledger (i int)', 'app');
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', synchronous => 'quorum' } });
$t->start;
$t->wait_ready;
$t->stop;

# pg2 has received the last commit. pg3 lacks it, but has more than pg2 has replayed.
$c->pause_replay('pg2');
$c->sql('pg1', 'INSERT INTO ledger VALUES (1)', 'app') for 1 .. 2;
$c->poll_sql('pg3', "SELECT pg_last_wal_replay_lsn() >= '" . $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()') . q('));
$c->stop('pg3');
$c->sql('pg1', 'INSERT INTO ledger VALUES (2)', 'app');
$c->kill9('pg1');

# The delay stands for a replay that takes its time after the restart.
$c->stop('pg2');
$c->node('pg2')->append_conf('postgresql.auto.conf', "recovery_min_apply_delay = '1h'");
$c->start($_) for qw(pg2 pg3);
is($c->sql('pg2', 'SELECT pg_last_wal_receive_lsn() IS NULL'), 't', 'pg2 does not tell how much WAL it has');

my $mark = $t->log_offset;
$t->start(topology => 0);
$t->wait_for_event('node.up', $mark, node => $_) for qw(pg2 pg3);
poll_until(sub { $t->find_event('failover.done', $mark) || ($t->cli('status'))[1] =~ /pg2 has not shown its timeline/ });
ok(!$t->find_event('failover.promote.sent', $mark), 'the failover waits');

$c->sql('pg2', $_) for 'ALTER SYSTEM RESET recovery_min_apply_delay', 'SELECT pg_reload_conf()';
my $primary = $t->wait_for_event('failover.done', $mark)->{node};
is($c->sql($primary, 'SELECT count(*) FROM ledger', 'app'), 3, 'until it can keep every acknowledged commit');

$t->stop;
done_testing();
