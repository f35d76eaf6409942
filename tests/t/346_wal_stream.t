# The WAL stream shows in the status, is no replica, and begins anew after a fault.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;
use Current ();
use Http;
use WalStream qw(cluster_row cut_streams follows_ok reaches_state_ok streams);

my $c = TanistCluster->new(replicas => 1);
my $http = Http->new(port => PostgreSQL::Test::Cluster::get_free_port());
my $t = Tanist->new(cluster => $c, settings => { http => { port => $http->{port} } });
$t->start;

sub set_routing
{
    my %values = @_;
    my ($rc, undef, $err) = $t->set(routing => %values)->reload;
    return $rc == 0 || die "reload: $err\n";
}

sub stop_sender
{
    return poll_until(sub { my ($pid) = streams($c, 'pg1', 'pid, reply_time IS NOT NULL') =~ /\A(\d+)\|t\z/; $pid && kill('STOP', $pid) && $pid });
}

# No level of synchronous_commit can be confirmed without a position.
my $NOTHING = 'num_nonnulls(write_lsn, flush_lsn, replay_lsn, write_lag, flush_lag, replay_lag, backend_xmin) = 0';

subtest 'at default settings' => sub {
    follows_ok($t, 'pg1', 'the stream follows the primary');
    is(poll_until(sub { streams($c, 'pg1', "CASE WHEN reply_time IS NOT NULL THEN $NOTHING END") }), 't', 'and shows neither a position nor a lag');
    my $row = reaches_state_ok($t, 'streaming', 'the console says so');
    is_deeply([ @$row{qw(promise peers wal_stream_because wal_stream_advice)} ], [ 'every-commit', 0, undef, undef ], 'and has no advice');
    my $promise = qr/reads see every commit$/m;
    eventually_ok(sub { ($t->cli('status'))[1] =~ $promise }, 'the status has the promise');
    like(($t->cli('check', '--live'))[2], $promise, 'so has check --live');
    eventually_ok(sub { $http->get('/metrics')->{content} =~ /^tanist_cluster_wal_stream_up\{cluster="prod"\} 1$/m }, 'the metric is 1');
    is($c->sql('pg1', 'SELECT count(*) FROM pg_replication_slots WHERE active'), 1, 'only the replica uses a slot');
};

subtest 'settings' => sub {
    set_routing(wal_stream => 'off');
    is_deeply([ @{ cluster_row($t) }{qw(wal_stream promise)} ], [ 'off', 'every-commit' ], 'wal_stream = off');
    eventually_ok(sub { !streams($c, 'pg1', 'count(*)') }, 'ends the walsender');
    set_routing(wal_stream => undef, read_write_split => 'off');
    reaches_state_ok($t, 'streaming', 'until it is on again, even if no read uses a replica');
    set_routing(read_write_split => undef);
    set_routing(consistency_scope => 'local');
    is(cluster_row($t)->{promise}, 'this-tanist', 'consistency_scope = local');
    set_routing(consistency => 'global');
    is(cluster_row($t)->{promise}, 'every-commit', 'does not weaken level global');
};

subtest 'an idle primary' => sub {
    $t->set(failover => heartbeat => 'off')->reload;
    my $reply = sub { return streams($c, 'pg1', 'pid, reply_time') =~ /\A(\d+)\|(.+)\z/ };
    my %replies;
    eventually_ok(sub { my ($pid, $at) = $reply->(); $pid && ($replies{$pid}{$at} = 1) && keys %{ $replies{$pid} } > 5 }, 'keeps its stream');
    $t->set(failover => heartbeat => undef)->reload;
};

subtest 'faults' => sub {
    my $mark = $t->log_offset;
    poll_until(sub { cut_streams($c, 'pg1') });
    ok($t->wait_for_event('wal_stream.started', $mark), 'a terminated walsender is replaced');

    $mark = $t->log_offset;
    my $pid = stop_sender();
    ok($t->wait_for_event('wal_stream.started', $mark), 'so is a silent one');
    kill 'CONT', $pid;

    $mark = $t->log_offset;
    $pid  = stop_sender();
    $c->sql('pg1', q(SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal() FROM generate_series(1, 6)));
    kill 'CONT', $pid;
    ok($t->wait_for_event('wal_stream.started', $mark), 'and one that is 80 MB behind');
    follows_ok($t, 'pg1', 'the new stream follows');
};

subtest q(synchronous_standby_names = '*') => sub {
    $c->sql('pg1', q(ALTER SYSTEM SET synchronous_standby_names = 'ANY 2 (*)'; SELECT pg_reload_conf()));
    my $w       = Wire->connect(host => $c->node('pg1')->host, port => $c->node('pg1')->port, user => 'postgres', database => 'postgres');
    my $waiting = "FROM pg_stat_activity WHERE pid = $w->{backend_pid} AND wait_event = 'SyncRep'";
    # Commits wait only when the checkpointer has read the setting.
    my $commit = sub { $w->send_message('Q', Wire::cstr(q(SELECT pg_logical_emit_message(true, 'test', '')))) };
    $commit->();
    poll_until(sub { $w->result && $commit->() unless $w->silent_for(0); $c->sql('pg1', "SELECT count(*) $waiting") });
    my $lsn = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
    $c->poll_sql('pg1', "SELECT flush_lsn >= '$lsn' FROM $TestEnv::senders");
    eventually_ok(sub { Current::reaches(cluster_row($t)->{wal_stream_lsn}, $lsn) }, 'the stream has a commit');
    my $now = $c->sql('pg1', 'SELECT now()');
    eventually_ok(sub { streams($c, 'pg1', "reply_time > '$now', $NOTHING, sync_state") eq 't|t|async' }, 'has replied since, and is no standby');
    is($c->sql('pg1', "SELECT count(*) $waiting"), 1, 'the commit still waits for a second standby');
};

subtest 'without a replica' => sub {
    $t->drop_section('node pg2')->reload;
    reaches_state_ok($t, 'streaming', 'the stream goes on, because it saves resets');
};

done_testing();
