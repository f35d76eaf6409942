# A replica that an operator promotes within failover_max_lag is accepted, and status reports what it lacks.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Load;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual' } });
$t->start;

$c->stop('pg2');
$c->sql('pg1', 'CREATE TABLE ledger AS SELECT 1');
my $end = Load::lsn($c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()'));
poll_until(sub { Load::lsn(($t->console('SHOW NODES'))[0]{replay_lsn}) >= $end });
$c->kill9('pg1');
$c->start('pg2');
my $mark = $t->log_offset;
$c->promote('pg2');

my $loss = $t->wait_for_event('history.loss', $mark, node => 'pg2');
cmp_ok(Load::lsn($loss->{lsn_to}), '>=', $end, 'the loss is logged');
eventually_ok(sub { (($t->console('SHOW CLUSTERS'))[0]{lost_commits} // '') =~ /\Q$loss->{lsn_from}/ }, 'and status has it');

$t->stop;
done_testing();
