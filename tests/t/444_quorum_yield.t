# quorum_yield with two nodes: commits go on without the replica, and nothing is promoted until it has caught up.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => 'wal_retrieve_retry_interval = 200ms');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Readiness::daemon(cluster => $c, settings => { failover => { mode => 'automatic', synchronous => 'quorum', quorum_yield => '2s' } });
$t->start;

sub cluster { return ($t->console('SHOW CLUSTERS'))[0] }
sub protected { my $row = cluster(); return $row->{failover_safe} eq 't' && $row->{quorum_yielded} eq 'f' }
sub names { return $c->sql($_[0], 'SHOW synchronous_standby_names') }

sub insert
{
    my ($name) = @_;
    return is($t->wire->query('INSERT INTO t VALUES (1)', 60 * $TestEnv::slow)->{error}, undef, $name);
}

eventually_ok(\&protected, 'the quorum is in force');

# ---- a replica that hangs keeps its connection ----
my $mark = $t->log_offset;
$c->freeze('pg2');
insert('a commit does not wait for a replica that hangs');
ok($t->wait_for_event('quorum.yielded', $mark), 'an event says so');
is_deeply([ @{ cluster() }{qw(quorum quorum_yielded failover_safe failover_reason can_write)} ], [ undef, 't', 'f', 'unprotected', 't' ], 'and status');
is(Readiness::metric($t, 'tanist_cluster_quorum_yielded'), 1, 'and a metric');
$c->thaw('pg2');
ok($t->wait_for_event('quorum.restored', $mark), 'the replica catches up');
like(names('pg1'), qr/^ANY 1/, 'commits wait for it again');
poll_until(\&protected);

# ---- no record, no yield ----
$mark = $t->log_offset;
my ($journal) = glob $t->dir . '/*.journal';
poll_until(sub { unlink "$journal.new"; mkdir "$journal.new" });
$c->stop('pg2');
$t->wait_for_event('journal.failed', $mark);
eventually_ok(sub { cluster()->{write_reason} eq 'no-quorum' }, 'without a journal commits wait');
like(names('pg1'), qr/^ANY 1/, 'the primary still names the replica');
rmdir "$journal.new" or die "$journal.new: $!\n";
insert('with the journal they go on');

# ---- no failover while unprotected, also after a restart of tanist ----
$t->kill9;
$c->kill9('pg1');
$c->gone('pg1');
$c->start('pg2');
$mark = $t->log_offset;
$t->start(wait => 0);
$t->wait_for_event('node.up', $mark, node => 'pg2');
ok($t->wait_for_event('decide.verdict', $mark, verdict => 'down-quorum'), 'the replica lacks a commit and is not promoted');
like(cluster()->{advice}, qr/may have commits that no replica has/, 'status says why');
my ($rc, undef, $why) = $t->cli('failover', '--yes');
is($rc, 4, 'the command is refused too');
like($why, qr/quorum has yielded/, 'with the reason');
$c->start('pg1');
eventually_ok(\&protected, 'the primary is back, and the replica catches up') or diag(explain(cluster()));

# ---- after a failover the old primary is the missing replica ----
$t->wait_ready(writer => 'pg1');
$mark = $t->log_offset;
$c->kill9('pg1');
$c->gone('pg1');
ok($t->wait_for_event('failover.announced', $mark, node => 'pg2'), 'a protected cluster fails over');
insert('commits do not wait for the old primary');
is($c->sql('pg2', 'SELECT count(*) FROM t', 'app'), 3, 'no acknowledged commit is lost');
is(cluster()->{quorum_yielded}, 't', 'the new primary is unprotected');

$t->stop;
done_testing();
