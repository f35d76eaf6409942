# tanist roll under pgbench: for no change, and for limits that rise, fall or do both; what it refuses; and its interruptions.
# ROLLS=10 repeats the first roll, and the notes tell the longest transaction of each. ROLLS_QUORUM=1 does that in quorum mode.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use NodeRepair;
use TestEnv qw(eventually_ok poll_until);
use IPC::Run ();
use List::Util qw(max);
use PostgreSQL::Test::Utils;
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes'], conf => "wal_keep_size = 0\nwal_retrieve_retry_interval = 5s");
my $nodes = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => $ENV{ROLLS_QUORUM} ? 'quorum' : 'off' } });
$t->start;
run_log([ qw(pgbench -i -q -s 1), $t->conninfo('app') ]) or die "pgbench -i\n";

sub writer { my ($row) = $t->console('SHOW CLUSTERS'); return $row->{writer} // '' }
sub replicas { my $primary = writer(); return grep { $_ ne $primary } $c->names }
sub of_nodes { my ($column) = @_; return join ' ', map { $_->{$column} // '-' } $t->console('SHOW NODES') }
sub starts { return map { $c->sql($_, 'SELECT pg_postmaster_start_time()') } $c->names }
sub change { my ($setting, @on) = @_; $c->sql($_, "ALTER SYSTEM SET $setting; SELECT pg_reload_conf()") for @on; return }
sub configure { my (%settings) = @_; $t->set(failover => %settings); return $t->reload }
sub refused { my ($pattern, $name) = @_; return like(join(' ', $t->cli('roll', '--yes')), qr/^4 .*$pattern/s, $name) }

# pgbench takes SIGALRM as the end of its time. Its log has the latency in microseconds as third field, and as seventh the part of it
# that a transaction was behind its schedule.
sub roll_under_pgbench
{
    my ($how) = @_;
    my $dir = PostgreSQL::Test::Utils::tempdir_short();
    my $rows = sub { $t->safe_psql('app', 'SELECT count(*) FROM pgbench_history') };
    my ($before, @before) = ($rows->(), starts());
    my $pgbench = IPC::Run::start([ qw(pgbench -n -c 4 -T 600 -R 200 -b tpcb-like -b select-only -l), "--log-prefix=$dir/log", $t->conninfo('app') ],
        '>&', \my $said);
    poll_until(sub { $rows->() > $before });
    $nodes->calls;
    my ($rc, $out, $err) = $t->cli('roll', '--yes');
    $pgbench->signal('ALRM');
    ok($pgbench->finish && $said =~ /number of failed transactions: 0 /, "$how: no transaction failed") or diag($said);
    is($rc, 0, "$how: done") or diag("$out$err");
    like($out, qr/^longest pause of a client: \d+ ms$/m, "$how: the pause is reported");
    is(scalar(grep { $_ ne shift @before } starts()), 3, "$how: every server has restarted");
    is(of_nodes('drained'), 'f f f', "$how: no node is drained");
    note $out;
    note sprintf "$how: the longest transaction of pgbench took %d ms", max(map { (split)[2] - (split)[6] } map { split /\n/, slurp_file($_) } glob "$dir/log*") / 1000;
    $nodes->all_follow($t, writer());
    return $nodes->calls;
}

refused(qr/needs node_command/, 'a roll needs node_command');
configure(node_command => $nodes->command);
is(($t->cli('roll'))[0], 4, 'a roll asks first');
is(join("\n", map { $_->{report} } $t->console('ROLL DRY RUN')),
    "1. drain and restart the replica pg2\n2. drain and restart the replica pg3\n3. switch over to pg2, and restart pg1 as a replica", 'the plan');

for my $round (1 .. $ENV{ROLLS} // 0) { roll_under_pgbench("roll $round") }

# ---- Limits ----

my ($primary, $first, $second) = (writer(), replicas());
change('max_connections = 120', $primary);
eventually_ok(sub { ($t->cli('status'))[1] =~ /waits for a restart: max_connections/ }, 'status shows pending_restart');
refused(qr/max_connections would be 120 on the primary $primary but 100 on $first/, 'a limit that rises on the primary only');
change('max_connections = 120', $first, $second);
is(roll_under_pgbench('raised'), "restart $first, restart $second, stop $primary, start $primary", 'raised: the replicas first');
is(of_nodes('pending_restart'), '- - -', 'raised: nothing is pending');

configure(synchronous => 'quorum', quorum_yield => 'off');
$t->wait_ready;
($primary, $first, $second) = (writer(), replicas());
change($_, $c->names) for 'max_connections = 80', 'max_locks_per_transaction = 200';
if ($c->version >= 14) {
    like(($t->cli('roll', '--dry-run'))[1], qr/$first cannot replay or be promoted until its restart/, 'lowered and raised: the plan warns');
} else {
    refused(qr/$first would shut down/, 'lowered and raised: PostgreSQL 13 needs two rolls');
    change('max_locks_per_transaction = 64', $c->names);
}
eventually_ok(sub { ($t->cli('switchover', '--dry-run'))[1] =~ /$primary has a pending max_connections/ }, '... and so does that of a switchover');
is(roll_under_pgbench('lowered and raised'), "restart $primary, restart $first, restart $second", 'lowered and raised: the primary first');
is(join(' ', map { $c->sql($_, 'SHOW max_connections') } $c->names), '80 80 80', 'lowered and raised: the value is in force');

$t->cli('drain', $second);
refused(qr/commits would wait while $first restarts/, 'a quorum without a replica to spare');
configure(synchronous => 'off');

# ---- Interruptions, while the operator has drained the second replica ----

sub drained { return join ' ', map { $_->{node} } grep { $_->{drained} eq 't' } $t->console('SHOW NODES') }

# A restarted replica serves reads before a probe has seen it stream, and until then a roll is refused.
sub wait_back
{
    $t->wait_ready(replicas => [$first]);
    return poll_until(sub { ($t->cli('roll', '--dry-run'))[0] == 0 });
}

sub interrupted
{
    my ($how, $interrupt, $pattern) = @_;
    $nodes->before('restart', $first, 'block');
    my $roll = IPC::Run::start([ $TestEnv::binary, qw(roll --yes -c), $t->conf_file ], '>&', \my $out);
    $nodes->reached;
    is(drained(), "$first $second", "$how: the replica is drained for its restart");
    $interrupt->($roll);
    $nodes->release;
    $roll->finish;
    like($out, $pattern, "$how: the command says so");
    eventually_ok(sub { drained() eq $second }, "$how: only the operator's drain stays");
    is($nodes->calls, "restart $first", "$how: no other node was touched");
    return;
}

$nodes->before('restart', $first, 'echo tanist: error=it does not start; exit 1');
refused(qr/no restart of $first: .*it does not start/, 'a node that does not come back stops the roll');
is($nodes->calls, "restart $first", '... before the next one');

interrupted('cancel', sub { refused(qr/a roll is under way/, 'one roll at a time'); $t->cli('cancel') }, qr/canceled/);
wait_back();
interrupted('Ctrl-C', sub { my $mark = $t->log_offset; $_[0]->signal('INT'); $t->wait_for_event('roll.canceled', $mark) }, qr/canceled/);
wait_back();
$nodes->before('restart', $first, 'block; exit');
interrupted('kill -9', sub { $t->kill9; $t->start }, qr/tanist: /);
wait_back();

is(($t->cli('roll', '--yes'))[0], 0, 'the roll can be run again');
is(drained(), $second, "the operator's drain outlasts a roll");
$nodes->find_servers;

$t->stop;
done_testing();
