# All hosts lose power after a failover. The old primary boots first and starts as a replica, and its WAL is still given up.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# The primary writes while its only replica is away.
Tanist->always(failover => { synchronous => 'off' });

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1);
my $r    = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $r->command }, coordination => { etcd => $etcd->urls, name => 't1' } });
$t->start;

# The old primary gets more WAL than its successor will have, so its position cannot clear it.
$r->power_off('pg2');
$c->sql('pg1', "CREATE TABLE lost$_ (); SELECT pg_switch_wal()") for 1 .. 3;
# A loss that tanist has not seen would let it fail over by itself.
my $end = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
poll_until(sub { $c->sql('pg1', "SELECT '$end' <= '" . (grep { $_->{node} eq 'pg1' } $t->console('SHOW NODES'))[0]{replay_lsn} . "'::pg_lsn") eq 't' });
my $mark = $t->log_offset;
$r->power_off('pg1');
$t->wait_for_event('node.down', $mark, node => 'pg1');
$r->power_on('pg2');
$t->wait_for_event('node.up', $mark, node => 'pg2');
my ($rc, $out, $err) = $t->cli(qw(failover --to pg2 --accept-data-loss --force --yes));
is($rc, 0, 'pg2 takes over') || diag("$out$err");

$t->kill9;
$r->power_off('pg2');
$r->power_on('pg1');
$mark = $t->log_offset;
$t->start(topology => 0);
$t->wait_for_event('node.up', $mark, node => 'pg1');
is($c->sql('pg1', 'SELECT pg_is_in_recovery()'), 't', 'the old primary is started as a replica');
$r->power_on('pg2');
ok($t->wait_for_event('repair.started', $mark, node => 'pg1', action => 'rewind'), 'it is rewound without a command when the primary is back');
$r->whole($t, 'and serves as a replica');

$t->stop;
done_testing();
