# Without a recorded failover, tanist rewinds no node that may have the only copy of acknowledged commits.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use JSON::PP qw(decode_json);
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->promote('pg3');
$c->sql('pg1', 'CREATE TABLE ledger AS SELECT generate_series(1, 40000) i', 'app');
my $end = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
$c->poll_sql('pg2', "SELECT pg_last_wal_replay_lsn() >= '$end'");
$c->stop('pg1');

my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', rebuild => 'automatic', node_command => $r->command } });
sub cluster { return decode_json(($t->cli('status', '--format', 'json'))[1])->{clusters}[0] }

$t->start(topology => 0);
eventually_ok(sub { cluster()->{verdict} eq 'conflict' }, 'without a journal, a replica shows that the only primary is a copy');
like(cluster()->{advice}, qr/pg3 left timeline 1 .* pg2 has timeline 1 .*pg_promote\(\) on pg2.*tanist adopt pg3/, 'status says how to choose');
$t->stop;

$c->stop('pg2');
$t->start(topology => 0);
eventually_ok(sub { (cluster()->{writer} // '') eq 'pg3' }, 'while the others are down, nothing speaks against the copy');
for my $restart (0, 1) {
    eventually_ok(sub { ($r->row($t, $_)->{repair} // '') eq 'protected' }, "$_ is protected" . ($restart ? ' after a restart' : '')) for qw(pg1 pg2);
    next if $restart;
    $t->stop;
    $t->start(topology => 0);
}
like(($t->cli('status'))[1], qr/may have commits that the primary lacks: to discard them, run tanist rebuild/, 'status says so');
unlike($r->calls, qr/rewind|clone/, 'no node was rewound or replaced');
is($c->sql('pg2', 'SELECT count(*) FROM ledger', 'app'), 40000, 'the replica runs, and has all rows');

is(($t->cli('rebuild', $_, '--yes'))[0], 0, "the operator discards the data of $_") for qw(pg1 pg2);
$r->whole($t, 'all nodes serve');
$t->stop;
done_testing();
