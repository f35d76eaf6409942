# A node that is away while the primary restarts may have followed it unseen. The disk of an old primary shows that it has not.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use TanistCluster;
use Tanist;
use Test::More;

# The primary writes while its only replica is away.
Tanist->always(failover => { synchronous => 'off' });

my $c = TanistCluster->new(replicas => 1);
my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $r->command } });
$t->start;

sub cli_ok { my (@args) = @_; my ($rc, $out, $err) = $t->cli(@args); return is($rc, 0, "tanist @args") || diag("$out$err") }

# The old primary gets more WAL than its successor will have, so its position cannot clear it.
cli_ok(qw(maintenance on));
$c->stop('pg2');
$c->sql('pg1', "CREATE TABLE lost$_ (); SELECT pg_switch_wal()") for 1, 2;
$c->stop('pg1', 'immediate');
$t->stop;
$c->start('pg2');
my $mark = $t->log_offset;
$t->start(topology => 0);
$t->wait_for_event('node.up', $mark, node => 'pg2');
$t->wait_for_event('node.down', $mark, node => 'pg1');
cli_ok(qw(failover --to pg2 --accept-data-loss --force --yes));

$t->stop;
$c->stop('pg2');
$c->start('pg2');
$mark = $t->log_offset;
$t->start(topology => 0);
$t->wait_for_event('decide.verdict', $mark, verdict => 'steady');
cli_ok(qw(maintenance off));
is($t->wait_for_event('repair.started', $mark, node => 'pg1')->{action}, 'status', 'the disk of the old primary is read first');
ok($t->wait_for_event('repair.started', $mark, node => 'pg1', action => 'rewind'), 'it is then rewound without a command');
$r->whole($t, 'and serves as a replica');

$t->stop;
done_testing();
