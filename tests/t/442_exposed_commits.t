# The primary shows a commit that no replica has: a weak one, or one whose wait was ended. No replica is promoted without it.
# Commits that still wait, and aborts, stop no failover. All of these bypass tanist, so that only its probes can find them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use JSON::PP qw(decode_json);
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (k text)');
$c->wait_catchup;
# Without receiver_timeout = 0, a replica would leave the walsender that this test stops.
my $t = Tanist->new(cluster => $c, settings => { failover => { receiver_timeout => 0 } });
$t->start;
$t->wait_ready;

my (@senders, @sessions);
sub cluster { return ($t->console('SHOW CLUSTERS'))[0] }
sub has { return $c->sql($_[0], "SELECT count(*) FROM t WHERE k = '$_[1]'") }
sub waiter { return $c->sql('pg1', "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'") }
sub note_file { return $t->dir . '/' . cluster()->{cluster} . '.minimum' }

sub stored_minimum { return -e note_file() ? PostgreSQL::Test::Utils::slurp_file(note_file()) : '' }

sub stall
{
    poll_until(sub { cluster()->{failover_safe} eq 't' && cluster()->{can_write} eq 't' });
    $c->sql('pg1', q(INSERT INTO t VALUES ('confirmed')));
    @senders = split /\n/, $c->sql('pg1', "SELECT pid FROM $TestEnv::senders");
    kill 'STOP', @senders;
}

sub start_commit
{
    push @sessions, $c->background_sql('pg1', "INSERT INTO t VALUES ('$_[0]')");
    return poll_until(\&waiter);
}

# Each probe writes a heartbeat. The fourth from now comes after tanist has listed the commits that are visible now.
sub await_probes
{
    my $position = sub { (grep { $_->{node} eq 'pg1' } $t->console('SHOW NODES'))[0]{replay_lsn} };
    for (1 .. 4) {
        my $end = $c->sql('pg1', 'SELECT pg_current_wal_insert_lsn()');
        poll_until(sub { $c->sql('pg1', "SELECT '" . $position->() . "'::pg_lsn > '$end'") eq 't' });
    }
}

sub crash
{
    $c->kill9('pg1');
    kill 'KILL', @senders;
    waitpid $_, 0 for splice @sessions;
}

sub is_refused
{
    my ($what) = @_;
    eventually_ok(sub { (join '', $t->cli('status')) =~ /pg2 lacks commits that clients may have seen/ }, "$what: no replica takes over")
        or diag($t->cli('status'));
}

sub start_primary
{
    my ($what) = @_;
    $c->start('pg1');
    poll_until(sub { cluster()->{can_write} eq 't' });
    is(cluster()->{writer} . ' ' . has('pg1', $what), 'pg1 1', "$what: the old primary serves again, with the commit");
}

subtest 'a weak commit, and a crash of tanist' => sub {
    my $blocker = note_file() . '.new';
    poll_until(sub { unlink $blocker; mkdir $blocker });
    my $mark = $t->log_offset;
    stall();
    $c->sql('pg1', q(BEGIN; SET LOCAL synchronous_commit = off; INSERT INTO t VALUES ('weak'); COMMIT));
    ok($t->wait_for_event('journal.note_failed', $mark), 'a failed write of the minimum LSN is logged');
    await_probes();
    crash();
    is_refused('weak');
    my $stored = stored_minimum();
    rmdir $blocker or die "$blocker: $!";
    eventually_ok(sub { stored_minimum() ne $stored }, 'and is repeated');
    $t->kill9;
    $t->start(topology => 0);
    is_refused('after the restart of tanist');
    start_primary('weak');
};

subtest 'a cancelled wait' => sub {
    stall();
    my $pid = start_commit('cancelled');
    await_probes();
    $c->sql('pg1', "SELECT pg_cancel_backend($pid)");
    await_probes();
    crash();
    is_refused('cancelled');
    start_primary('cancelled');
};

subtest 'a wait that a restart has ended' => sub {
    stall();
    start_commit('restarted');
    my @receivers = map { $c->sql($_, 'SELECT pid FROM pg_stat_wal_receiver') } qw(pg2 pg3);
    kill 'STOP', @receivers;
    is(($t->cli(qw(maintenance on)))[0], 0, 'no failover interrupts the restart');
    my $mark = $t->log_offset;
    crash();
    $c->start('pg1');
    is(has('pg1', 'restarted'), 1, 'the primary shows the commit');
    # A primary that waits for its replicas gets no heartbeat.
    my $probes = sub { (grep { $_->{node} eq 'pg1' } decode_json(($t->cli(qw(status --format json)))[1])->{nodes}->@*)[0]{probes} };
    $t->wait_for_event('node.up', $mark, node => 'pg1');
    my $from = $probes->();
    poll_until(sub { $probes->() >= $from + 6 });
    $c->kill9('pg1');
    kill 'CONT', @receivers;
    $t->cli(qw(maintenance off));
    is_refused('restarted');
    start_primary('restarted');
};

subtest 'a commit that still waits, and an abort' => sub {
    stall();
    $c->sql('pg1', q(BEGIN; INSERT INTO t VALUES ('aborted'); ROLLBACK));
    start_commit('waiting');
    await_probes();
    crash();
    eventually_ok(sub { (cluster()->{writer} // '') =~ /^pg[23]$/ }, 'a replica takes over');
    is(has(cluster()->{writer}, 'waiting'), 0, 'without the commit that nobody has seen');
    is(cluster()->{lost_commits}, undef, 'and no loss is reported');
};

$t->stop;
done_testing();
