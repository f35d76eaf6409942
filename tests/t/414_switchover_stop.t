# With node_command a switchover stops the old primary cleanly and starts it as a replica: nothing is rewound. A stop that fails,
# hangs or comes late, a veto and a crash of tanist all end with a primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use NodeRepair;
use TestEnv qw(poll_until);
use IPC::Run ();
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes'], conf => "wal_keep_size = 0\nwal_level = logical");
Load->prepare($c);
my $nodes = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $nodes->command, mode => 'manual', min_interval => 0 } });
$t->start;

sub writer { my ($row) = $t->console('SHOW CLUSTERS'); return $row->{writer} // '' }

# Runs a switchover under load, which ends with $primary.
sub switchover
{
    my ($how, $to, $primary, $calls, @options) = @_;
    my $load = Load->new(tanist => $t, writers => 2, readers => 1, txns => 1);
    $load->wait_acks(3);
    $nodes->calls;
    my ($rc, $out, $err) = $t->cli('switchover', '--to', $to, '--yes', @options);
    is($rc, $to eq $primary ? 0 : 4, "$how: exit code") or diag("$out$err");
    note "$out$err";
    ok($load->wait_acks(3), "$how: every client goes on");
    my $s = $load->stop;
    is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', "$how: no client saw an error");
    is(join(', ', $load->missing($s, $c->node($primary))), '', "$how: every acknowledged row is there");
    ok($nodes->all_follow($t, $primary), "$how: all others follow $primary");
    is($nodes->calls, $calls, "$how: the actions");
    return $err;
}

like(($t->cli('switchover', '--dry-run'))[1], qr/stopped cleanly/, 'a dry run says what becomes of the old primary');
switchover('clean', 'pg2', 'pg2', 'stop pg1, start pg1');
is($c->sql('pg1', 'SHOW default_transaction_read_only'), 'off', 'the old primary is not fenced');

# A logical receiver that stands still would hold up the shutdown checkpoint for wal_sender_timeout.
{
    $c->sql('pg2', q(SELECT pg_create_logical_replication_slot('frozen', 'test_decoding')));
    my $receiver = IPC::Run::start([ qw(pg_recvlogical --no-loop --start -S frozen -f /dev/null -d), $c->node('pg2')->connstr('postgres') ]);
    $c->poll_sql('pg2', q(SELECT active FROM pg_replication_slots WHERE slot_name = 'frozen'));
    TestEnv::suspend($receiver->{KIDS}[0]{PID});
    switchover('frozen receiver', 'pg1', 'pg1', 'stop pg2, start pg2', '--accept-data-loss');
    $receiver->kill_kill(grace => 0);
}

$nodes->before('status', 'pg1', 'echo tanist: error=no key; exit 75');
like(switchover('broken command', 'pg2', 'pg1', ''), qr/node_command cannot stop pg1.*no key/, 'broken command: the reason');

$nodes->before('stop', 'pg1', 'exit 1');
like(switchover('failed stop', 'pg2', 'pg1', 'stop pg1, start pg1'), qr/could not be stopped/, 'failed stop: the reason');

$t->set(failover => pre_promote_command => 'false');
$t->reload;
switchover('veto after the stop', 'pg2', 'pg1', 'stop pg1, start pg1');

$t->set(failover => pre_promote_command => undef, catchup_timeout => '4s');
$t->reload;
$nodes->before('stop', 'pg1', 'act; block');
like(switchover('stop without an end', 'pg2', 'pg1', 'stop pg1, start pg1'), qr/did not stop within|could not be stopped/, 'stop without an end: the reason');
$nodes->release;

$t->set(failover => catchup_timeout => undef, synchronous => 'quorum');
$t->reload;
$t->wait_ready;
switchover('quorum mode', 'pg3', 'pg3', 'stop pg1, start pg1');

# tanist dies before the stop, and the stop happens when the next tanist serves. Then tanist dies after the stop.
for my $fault ('block', 'act; block; exit') {
    my $from = writer();
    $nodes->before('stop', $from, $fault);
    my $command = IPC::Run::start([ $TestEnv::binary, qw(switchover --yes -c), $t->conf_file ], '>&', \my $out);
    $nodes->reached;
    $t->kill9;
    $command->finish;
    $t->start(topology => 0);
    poll_until(sub { writer() });
    $nodes->calls;
    $nodes->release;
    my $calls = '';
    poll_until(sub { ($calls .= $nodes->calls) =~ /start $from/ }) if $fault eq 'block';
    my $primary = poll_until(sub { $t->psql('app', 'INSERT INTO load.rows SELECT random(), 1') == 0 && writer() });
    ok($nodes->all_follow($t, $primary), "crash at \"$fault\": the cluster is whole again");
}

$t->stop;
done_testing();
