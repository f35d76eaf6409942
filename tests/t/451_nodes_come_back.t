# With node_command, stopped nodes and old primaries come back without help, on servers that have written and keep no WAL.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use NodeRepair;
use Tanist;
use JSON::PP qw(decode_json);
use Load;
use TestEnv qw(eventually_ok);
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes'], conf => 'wal_keep_size = 0');
Load->prepare($c);
my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c,
    settings => { failover => { mode => 'automatic', synchronous => 'quorum', min_interval => 0, node_command => $r->command } });
$t->start;

sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub safe { return eventually_ok(sub { cluster()->{failover_safe} eq 't' && cluster()->{quorum} =~ /,/ }, 'both replicas are in the quorum') }
sub repair_is { my ($node, $state, $name) = @_; return eventually_ok(sub { ($r->row($t, $node)->{repair} // '') eq $state }, $name) }

my ($rc, $out, $err) = $t->cli('check', '--live');
is($rc, 0, 'check --live') or diag($err);
is($r->calls, 'check pg1, check pg2, check pg3', 'tries node_command on each node');

# ---- A primary that has crashed ----

$r->write_wal('pg1');
safe();
my $load = Load->new(tanist => $t, writers => 2, readers => 0, txns => 1);
ok($load->wait_acks(5), 'the load runs');
my $mark = $t->log_offset;
$r->hold('rewind');
$c->kill9('pg1');
my $primary = ($t->wait_for_event('failover.done', $mark) // BAIL_OUT('no failover'))->{node};
repair_is('pg1', 'rewinding', 'the old primary is rewound although it is stopped');
like(($t->cli('status'))[1], qr/^pg1 .*\n(?:  .*\n)*  is being made a replica/m, 'status says so');
$r->write_wal($primary);
$r->release('rewind');
ok($t->wait_for_event('repair.done', $mark, node => 'pg1'), 'it comes back');
$r->whole($t, 'as a streaming replica');
my $s = $load->stop;
$c->wait_catchup;
is(Load::describe($load->missing($s, $c->node('pg1'))), '', 'with every acknowledged write');
ok(!$t->find_event('node.up', $mark, node => 'pg1', msg => 'pg1 answers as primary on timeline ' . $c->first_timeline), 'and has never run as a primary');

# ---- A primary that was replaced, and that somebody starts ----

safe();
$mark = $t->log_offset;
my $old = $primary;
is(($t->cli('drain', $old))[0], 0, 'a drain');
$c->kill9($old);
$primary = ($t->wait_for_event('failover.done', $mark) // BAIL_OUT('no failover'))->{node};
repair_is($old, 'left-alone', 'keeps tanist off the old primary');
$c->start($old);
ok($t->wait_for_event('fence.soft', $mark, node => $old), 'but for the fence');
is(($t->cli('undrain', $old))[0], 0, 'after undrain');
$r->whole($t, 'it becomes a replica');
ok(-d (($t->find_event('rejoin.wal_kept', $mark, node => $old) // {})->{directory} // ''), 'the log says where its own WAL is');

# ---- A stopped replica ----

safe();
is(($t->cli('maintenance', 'on'))[0], 0, 'in maintenance');
$r->calls;
$c->stop($old);
repair_is($old, 'left-alone', 'a stopped replica is left alone');
is($r->calls, '', 'node_command does not run');
is(($t->cli('maintenance', 'off'))[0], 0, 'afterwards');
$r->whole($t, 'it is started');
is($r->calls, "start $old", 'and no more than that');

# ---- All nodes and tanist have ended ----

safe();
$t->stop;
$c->stop($_, 'immediate') for $primary, grep { $_ ne $primary } $c->names;
$mark = $t->log_offset;
$r->hold('start');
$t->start(topology => 0);
# A login to the console needs a node; the command line does not.
sub status { return decode_json(($t->cli('status', '--format', 'json'))[1]) }
eventually_ok(sub { grep { $_->{node} eq $primary && ($_->{repair} // '') eq 'starting' } @{ status()->{nodes} } },
    'the primary is started, as nothing can replace it');
like(status()->{clusters}[0]{advice}, qr/node_command starts it/, 'the advice says so');
$c->start($_) for grep { $_ ne $primary } $c->names;
eventually_ok(sub { status()->{clusters}[0]{verdict} eq 'down-starting' }, 'a failover that becomes possible waits for that');
like(($t->cli('failover', '--yes'))[2], qr/is being started/, 'also one by command');
$r->release('start');
$r->whole($t, 'the cluster is whole');
is(cluster()->{writer}, $primary, 'with the same primary');
ok(!$t->find_event('failover.detected', $mark), 'and no failover');

$t->stop;
done_testing();
