# Tanists without etcd: one leads, the others follow, and a leader that was replaced changes nothing.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(conf => 'wal_retrieve_retry_interval = 200ms');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
# The monitoring role has only the grants of the manual.
my ($grants) = PostgreSQL::Test::Utils::slurp_file("$FindBin::RealBin/../../doc/servers.md") =~ /^CREATE ROLE tanist .*?\n(.*?)^```/ms;
$c->sql('pg1', "ALTER ROLE tanist NOSUPERUSER REPLICATION;\n$grants");
$c->wait_catchup;

sub cluster { return ($_[0]->console('SHOW CLUSTERS'))[0] }
sub leads { return cluster($_[0])->{authority} eq 'held' }
sub protects { my $row = cluster($_[0]); return $row->{failover_safe} eq 't' && $row->{quorum} =~ /,/ }
sub names { return $c->sql($_[0], 'SHOW synchronous_standby_names') }

sub names_leader
{
    my ($follower, $leader) = @_;
    return scalar grep { ($_ // '') =~ /pid ${\ $leader->pid}\) is the leader/ } @{ cluster($follower) }{qw(because advice)};
}

my $rows = 0;

sub insert
{
    my ($t, $name) = @_;
    return is($t->wire->query('INSERT INTO t VALUES (' . ++$rows . ')', 60 * $TestEnv::slow)->{error}, undef, $name);
}

my $first = Tanist->new(cluster => $c);
$first->start;
poll_until(sub { protects($first) });

# ---- a tanist that is alone leads at once, also with an empty state_dir ----
for my $term (1, 2) {
    $first->kill9;
    $c->poll_sql('pg1', q(SELECT count(*) = 0 FROM pg_stat_activity WHERE application_name LIKE 'tanist-leader %'));
    unlink glob $first->dir . '/prod.*';
    $first->start;
    $c->poll_sql('pg2', "SELECT count(*) = 1 FROM pg_db_role_setting WHERE setconfig::text LIKE '%tanist-leader 00000$term%'");
}
ok(!$first->find_event('office.lost', 0), 'a tanist that is alone never follows');
poll_until(sub { protects($first) });
my $names = names('pg1');
my @others = map { Tanist->new(cluster => $c) } 1, 2;
$_->start(topology => 0) for @others;

# ---- the later ones follow ----
eventually_ok(sub { names_leader($_, $first) }, 'the status of a follower names the leader') for @others;
insert($_, 'a follower serves writes') for @others;
is(($others[0]->cli('status'))[0], 0, 'and is healthy');
is(cluster($others[0])->{failover_safe}, 't', 'it knows that a failover is safe');
my ($rc, undef, $why) = $others[0]->cli('switchover', '--yes');
is($rc, 4, 'it refuses a switchover');
like($why, qr/is the leader.*run commands there/, 'and says where to go');

$first->kill9;
$first->start;
ok(leads($first), 'the leader still leads after a crash');
my $old = $first->takeover;
eventually_ok(sub { names_leader($others[0], $first) }, 'and after a restart');
poll_until(sub { defined $first->ended($old) });
ok(!$first->find_event('quorum.cleared', 0), 'the old process has left the quorum alone');
ok(!$_->find_event('office.taken', 0), 'nobody has taken over meanwhile') for @others;

# ---- one takes over from a leader that has stopped ----
is(($first->cli('maintenance', 'on'))[0], 0, 'maintenance begins');
poll_until(sub { 2 == grep { cluster($_)->{mode} eq 'maintenance' } @others });
$first->kill9;
eventually_ok(sub { names_leader($others[0], $others[1]) || names_leader($others[1], $others[0]) }, 'one follower takes over');
my ($second, $third) = leads($others[0]) ? @others : reverse @others;
is(cluster($second)->{mode}, 'maintenance', 'it keeps the maintenance');
$second->cli('maintenance', 'off');
eventually_ok(sub { protects($second) }, 'it can fail over without loss');
is(names('pg1'), $names, 'with the list that was in force');

# ---- the former leader returns, and reaches only the replicas ----
$second->stop;
$third->stop;
$c->kill9('pg1');
$c->gone('pg1');
my $mark = $first->log_offset;
$first->start(topology => 0);
ok($first->wait_for_event('office.lost', $mark), 'the replicas tell it that it was replaced');
poll_until(sub { ($first->console('SHOW NODES'))[0]{state} eq 'down' });
like(cluster($first)->{advice}, qr/only the leader fails over/, 'status says why nothing happens');
ok(!$first->find_event('failover.held', $mark), 'it begins no failover');

# ---- the leader fails over after its start, and the followers accept that ----
$second->start(topology => 0);
insert($first, 'a write through a follower waits for the failover');
my $primary = cluster($second)->{writer};
is(cluster($first)->{writer}, $primary, 'both have the same primary');
$c->start('pg1');
$third->start(topology => 0);
insert($third, 'a follower that has missed the failover does not serve the old primary');
is($c->sql($primary, 'SELECT count(*) FROM t', 'app'), $rows, 'the new primary has every row');
$third->stop;
$c->stop('pg1');

# ---- the leader and the primary are lost together ----
$second->kill9;
$c->kill9($primary);
$c->gone($primary);
poll_until(sub { (cluster($first)->{advice} // '') =~ /If both are lost/ });
is(($first->cli('failover', '--yes', '--accept-data-loss'))[0], 4, 'a follower refuses a failover');
($rc, undef, $why) = $first->cli('failover', '--yes', '--accept-data-loss', '--force');
is($rc, 0, 'unless it is forced') or diag($why);
is($c->sql(cluster($first)->{writer}, 'SELECT count(*) FROM t', 'app'), $rows, 'the last node has every row');
# Its status soon names the commits that wait for a replica instead.
my $returns_at = $second->log_offset;
$second->start(topology => 0);
like($second->wait_for_event('office.lost', $returns_at)->{msg}, qr/pid ${\ $first->pid}\) is the leader/, 'the lost leader returns as a follower');

$_->stop for $first, $second;
done_testing;
