# A member stands still for longer than its write lease and client_hold together. A request that arrives afterwards waits for the
# next write lease, as after a shorter stop.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Tanist;
use TanistCluster;
use TestEnv ();
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# Only asynchronous mode needs the write lease for a commit.
Tanist->always(failover => { synchronous => 'off' });

my ($PATIENCE, $HOLD) = (4, 10);
my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { failover => { client_hold => "${HOLD}s" },
    coordination => { etcd => $etcd->urls, name => 't1', patience => "${PATIENCE}s", failsafe => 'off' } });
$t->start;
my $wire = $t->wire;
$wire->value($_) for 'BEGIN', 'INSERT INTO t VALUES (1)';

TestEnv::suspend($t->pid);
# The length of this stop is the subject of the test.
sleep $PATIENCE + $HOLD + 1;
$etcd->freeze('m1');
$wire->send_message('Q', Wire::cstr('COMMIT'));
kill 'CONT', $t->pid;
ok($wire->silent_for(0.5), 'the COMMIT waits while there is no write lease');
$etcd->thaw('m1');
is($wire->result->{tags}[0], 'COMMIT', 'and runs when etcd has renewed it');
is($c->sql('pg1', 'TABLE t', 'app'), 1, 'the row is there');

$t->stop;
done_testing();
