# A primary that comes back with older data does not serve, unless an operator has restored it on purpose.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use JSON::PP qw(decode_json);
use Load;
use NodeRepair;
use Snapshot;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes']);
$c->sql('pg1', 'CREATE TABLE ledger (i int); CREATE TABLE other (i int); GRANT ALL ON ledger, other TO app', 'app');
my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c,
    settings => { failover => { mode => 'automatic', synchronous => 'quorum', min_interval => 0, node_command => $r->command } });
$t->start;

sub cluster { return decode_json(($t->cli('status', '--format', 'json'))[1])->{clusters}[0] }
sub safe { return eventually_ok(sub { my ($row) = $t->console('SHOW CLUSTERS'); $row->{failover_safe} eq 't' && $row->{quorum} =~ /,/ }, 'both replicas are in the quorum') }
sub rows { return $t->safe_psql('app', 'WITH w AS (INSERT INTO other VALUES (0)) SELECT count(*) FROM ledger') }
sub cli_ok { my (@args) = @_; my ($rc, $out, $err) = $t->cli(@args); return is($rc, 0, "tanist @args") || diag("$out$err") }
sub repair_is { my ($node, $state, $name) = @_; return eventually_ok(sub { ($r->row($t, $node)->{repair} // '') eq $state }, $name) }

# Takes a snapshot of the primary, after which 5000 more rows are acknowledged. They are far less than failover_max_lag.
sub snapshot_and_write
{
    my ($primary) = @_;
    safe();
    cli_ok(qw(maintenance on));
    my $snapshot = Snapshot->new($c, $primary);
    $r->all_follow($t, $primary);
    cli_ok(qw(maintenance off));
    $t->safe_psql('app', 'INSERT INTO ledger SELECT generate_series(1, 5000)');
    $c->wait_catchup;
    # Only what tanist has seen counts.
    my $end = Load::lsn($c->sql($primary, 'SELECT pg_current_wal_flush_lsn()'));
    poll_until(sub { !grep { Load::lsn($_->{replay_lsn}) < $end } $t->console('SHOW NODES') });
    safe();
    return $snapshot;
}

# ---- The primary has written past its old position before tanist sees it ----

my $snapshot = snapshot_and_write('pg1');
$t->stop;
$c->stop($_) for qw(pg2 pg3);
$snapshot->restore;
$c->sql('pg1', 'SET synchronous_commit = local; CREATE TABLE direct (i int); SELECT pg_switch_wal()');
my $mark = $t->log_offset;
$t->start(topology => 0);
is($t->wait_for_event('history.marked', $mark, node => 'pg1')->{history}, 'diverged', 'the checkpoint of its start shows the snapshot');
ok($t->wait_for_event('decide.verdict', $mark, verdict => 'conflict'), 'writes are held while no replica answers');
$c->stop('pg1');
my $primary = $t->wait_for_event('failover.done', $mark)->{node};
is(rows(), 5000, 'a replica takes over, with every acknowledged row');
repair_is('pg1', 'needs-rebuild', 'pg_rewind could not see the difference, so the old primary needs a new copy');
cli_ok(qw(rebuild pg1 --yes));
$r->whole($t, 'after which all nodes serve');

# ---- A failover away from a primary that runs ----

$snapshot = snapshot_and_write($primary);
cli_ok(qw(maintenance on));
$mark = $t->log_offset;
$snapshot->restore;
eventually_ok(sub { cluster()->{verdict} eq 'conflict' }, 'maintenance does not excuse a snapshot while the replicas have more');
my $second = $c->first_timeline + 1;
like(cluster()->{advice}, qr/$primary has gone back to \S+ of timeline $second; .* has timeline $second up to .*tanist failover.*tanist adopt $primary/,
    'status shows both histories, and the commands that choose');
isnt(($t->cli('status'))[0], 0, 'and does not end with 0');
ok(cluster()->{failover_possible}, 'a failover is possible');
for my $replica (grep { $_ ne $primary } $c->names) {
    ok($t->wait_for_event('failover.action.done', $mark, node => $replica, action => 'stop-receiver'), "$replica is detached");
}
# Streamed to the replicas, this WAL would replace theirs.
$c->sql($primary, 'SET synchronous_commit = local; CREATE TABLE direct AS SELECT generate_series(1, 20000); SELECT pg_switch_wal()');
cli_ok(qw(maintenance off));
my $old = $primary;
$primary = $t->wait_for_event('failover.done', $mark)->{node};
is(rows(), 10000, 'a replica takes over after the maintenance, with every acknowledged row');
cli_ok('rebuild', $old, '--yes');
$r->whole($t, 'all nodes serve again');

# ---- A restore to a point in time ----

$snapshot = snapshot_and_write($primary);
cli_ok(qw(maintenance on));
$mark = $t->log_offset;
$snapshot->restore(promote => 1);
cli_ok(qw(maintenance off));
ok($t->wait_for_event('history.loss', $mark, node => $primary), 'a restore under maintenance is accepted, and its loss is logged');
$r->all_follow($t, $primary);
$r->whole($t, 'the replicas are rewound');
is(rows(), 10000, 'the restored data is served');

# ---- The operator chooses the snapshot ----

$snapshot = snapshot_and_write($primary);
cli_ok(qw(maintenance on));
$snapshot->restore;
eventually_ok(sub { cluster()->{verdict} eq 'conflict' }, 'another conflict');
$t->stop;
$t->start(topology => 0);
eventually_ok(sub { cluster()->{verdict} eq 'conflict' }, 'which outlasts a restart');
cli_ok('adopt', $primary, '--yes');
cli_ok(qw(maintenance off));
for my $replica (grep { $_ ne $primary } $c->names) {
    repair_is($replica, 'needs-rebuild', "$replica has WAL that was given up");
    is($r->row($t, $replica)->{readable}, 'f', 'and serves no reads');
    cli_ok('rebuild', $replica, '--yes');
}
$r->whole($t, 'all nodes serve again');
safe();
is(rows(), 10000, 'the data of the snapshot');

$t->stop;
done_testing();
