# The primary lives, whatever it looks like from here: nothing is promoted.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use Relay;
use TestEnv qw(eventually_ok poll_until true_within);
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 2, conf => "max_connections = 60\nsuperuser_reserved_connections = 3");
Load->prepare($c);
# tanist reaches the primary and one replica through relays; they reach each other directly.
my ($relay, $far) = map { Relay->new(port => $c->node($_)->port) } qw(pg1 pg2);
my $t = Tanist->new(cluster => $c);
$t->set('node pg1', port => $relay->port);
$t->set('node pg2', port => $far->port);
$t->set(failover => client_hold => '5min');    # however slow this machine is
$t->set('cluster prod', check_timeout => 1000 * $TestEnv::slow . 'ms');
$t->start;

sub cluster_row { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub node_row { my ($name) = @_; my ($row) = grep { $_->{node} eq $name } $t->console('SHOW NODES'); return $row // {} }
sub probes { return node_row($_[0])->{probes} // 0 }

# As long as it takes to ask a node so many times more.
sub asked
{
    my ($name, $times) = @_;
    my $from = probes($name);
    return poll_until(sub { probes($name) >= $from + $times });
}

my $seq = 1000;
sub kept
{
    my ($mark, $what) = @_;
    is($t->wire->query("INSERT INTO load.rows VALUES ('main', " . $seq++ . ')')->{error}, undef, "$what: a write is done");
    is(scalar $t->events('failover.detected', $mark), 0, "$what: the primary was not given up");
    is(scalar $t->events('failover.promote.sent', $mark), 0, "$what: nothing was promoted");
    is(cluster_row()->{writer}, 'pg1', "$what: the writer is as before");
}

sub steady
{
    my ($what) = @_;
    eventually_ok(sub { node_row('pg1')->{state} eq 'ok' && 2 == grep { node_row($_)->{readable} eq 't' } qw(pg2 pg3) },
        "$what: all is well again") or diag(explain([ $t->console('SHOW NODES') ]));
}

sub direct { my ($name, $user) = @_; return Wire->connect(port => $c->node($name)->port, user => $user, password => "$user-secret",
        database => 'postgres', fail_ok => 1) }

steady('begin');

# ---- Replicas ask for themselves ----

for my $name (qw(pg2 pg3)) {
    ok($c->poll_sql($name, q(SELECT current_setting('wal_receiver_timeout') = '2s')), "$name asks a silent primary for a sign of life");
}
isnt($c->sql('pg1', q(SELECT current_setting('wal_receiver_timeout'))), '2s', 'the primary is left alone');

# ---- Only tanist loses the primary, and nobody else writes: alert and hold ----

my ($waiting, $reader) = ($t->wire, $t->wire);
my $mark = $t->log_offset;
$relay->set(mode => 'drop');
ok($t->wait_for_event('decide.verdict', $mark, verdict => 'down-vetoed'), 'cut off: the veto is an event');
$waiting->send_message('Q', Wire::cstr("INSERT INTO load.rows VALUES ('main', 1)"));
ok(asked('pg1', 10), 'cut off: for long');
is(scalar $t->events('failover.detected', $mark), 0, 'cut off: the primary is not given up');
is($reader->value(q(SELECT count(*) FROM load.rows WHERE client = 'none')), '0', 'cut off: reads go on');
$relay->set(mode => $_) for qw(reset pass);
# If it was on its way when the cut-off connection ended, nobody knows what became of it.
my $answer = $waiting->result;
like($answer->{error}{C} // 'done', qr/^(?:done|08007|40001)$/, 'cut off: healed, the write that waited is done or in doubt')
    or diag(explain($answer));
kept($mark, 'cut off');
my %rows_after = (done => qr/^1$/, 40001 => qr/^0$/, '08007' => qr/^[01]$/);
like($c->sql('pg1', q(SELECT count(*) FROM load.rows WHERE client = 'main' AND seq = 1), 'app'), $rows_after{ $answer->{error}{C} // 'done' },
    'cut off: the table agrees with what the client was told');
steady('cut off');

# ---- Too many clients, tanist's own connection among the lost ----

# Every login asks for the role.
$t->set(auth => auth_cache_ttl => 'off');
is(($t->reload)[0], 0, '53300: roles are not remembered');
$mark = $t->log_offset;
my $load = Load->new(tanist => $t, writers => 2, readers => 2);
ok($load->wait_acks(5), '53300: clients are at work');
my $root = direct('pg1', 'tanist');
is($root->{error}, undef, '53300: a superuser is in') or BAIL_OUT('no login');
my @crowd;
my $crowded = sub {
    for my $user (qw(app tanist)) {
        my $w = 1;
        while ($w && @crowd < 100) {
            $w = direct('pg1', $user);
            $w = undef if $w->{error};
            push @crowd, $w if $w;
        }
    }
};
$crowded->();
# What it leaves is taken at once, so that it finds no place when it asks again.
eventually_ok(sub {
        $root->query(q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'tanist' AND usename = 'tanist'));
        $crowded->();
        return $t->find_event('probe.failed', $mark, sqlstate => '53300');
    }, '53300: there is no place for tanist');
ok(asked('pg1', 8), '53300: for long');
ok($load->wait_acks(5), '53300: clients that are in go on');
is($t->wire->value('SELECT 1'), '1', '53300: whoever only reads may still come');
is(scalar $t->events('failover.detected', $mark), 0, '53300: the primary is not given up');
$_->close for @crowd, $root;
@crowd = ();
steady('53300');
kept($mark, '53300');
my $s = $load->stop;
is_deeply($s->{hung}, [], '53300: no client hangs');
$t->set(auth => auth_cache_ttl => undef);
is(($t->reload)[0], 0, '53300: roles are remembered again');

# ---- Somebody ends all sessions, again and again ----

$mark = $t->log_offset;
my $storm = $c->background_sql('pg1',
    q(DO $$BEGIN LOOP PERFORM pg_stat_clear_snapshot(), pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND pid <> pg_backend_pid(); PERFORM pg_sleep(0.01); END LOOP; END$$));
# Between two probes or within one. Only the first failure of a kind is logged, and it may have come without a word from the server.
ok($t->wait_for_event(qr/^probe\.(?:closed|failed)$/, $mark, node => 'pg1'), 'sessions end: tanist is met, too');
ok(asked('pg1', 30), 'sessions end: for long');
is(scalar $t->events('failover.detected', $mark), 0, 'sessions end: the primary is not given up');
kill 'TERM', $storm;
waitpid $storm, 0;
$c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'DO %LOOP%' AND pid <> pg_backend_pid()));
steady('sessions end');
kept($mark, 'sessions end');

# ---- A checkpoint that does not end; then nobody can write for ten seconds, either ----

$mark = $t->log_offset;
$load = Load->new(tanist => $t, writers => 2, readers => 2);
my @pids = split /\n/, $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE backend_type IN ('checkpointer', 'background writer', 'walwriter')));
is(scalar @pids, 3, 'checkpoint: its processes are known');
kill 'STOP', @pids;
my $checkpoint = direct('pg1', 'tanist');
$checkpoint->send_message('Q', Wire::cstr('CHECKPOINT'));
ok(asked('pg1', 20), 'checkpoint: it hangs for long');
ok($load->wait_acks(5), 'checkpoint: clients go on');
$s = $load->stop;
is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', 'checkpoint: no client saw an error');

# A session that is stopped while it writes WAL keeps everybody else from it.
$load = Load->new(tanist => $t, writers => 2, readers => 2);
ok($load->wait_acks(5), 'full stop: clients are at work');
my $greedy = direct('pg1', 'tanist');
my $holder = $greedy->value('SELECT pg_backend_pid()');
$greedy->send_message('Q', Wire::cstr(q(DO $$BEGIN LOOP PERFORM pg_logical_emit_message(true, 'test', repeat('x', 30000)); COMMIT; END LOOP; END$$)));
my $stuck = q(SELECT count(*) = 2 FROM pg_stat_activity WHERE usename = 'app' AND wait_event = 'WALWrite' AND query_start < clock_timestamp() - interval '0.1 s');
# Without time to run in between, the session would stay where it is until stall_timeout.
my $stop_elsewhere = sub { kill 'CONT', $holder; Time::HiRes::sleep(0.02); kill 'STOP', $holder };
# Whoever asks may have to wait like the others: somebody else goes on trying meanwhile.
my $nudge = fork() // die "fork: $!\n";
if ($nudge == 0) {
    $SIG{$_} = 'DEFAULT' for qw(TERM INT ALRM);
    while (kill 0, getppid) { sleep 5; $stop_elsewhere->() }
    POSIX::_exit(0);
}
eventually_ok(sub {
        $stop_elsewhere->();
        return true_within(sub { $c->sql('pg1', $stuck) eq 't' }, 0.2);
    }, 'full stop: every write waits');
kill 'TERM', $nudge;
waitpid $nudge, 0;
my $until = time + 10;
ok($load->wait_acks(5, 'reader'), 'full stop: reads go on');
eventually_ok(sub { time > $until }, 'full stop: for ten seconds');
kill 'CONT', @pids, $holder;
$c->sql('pg1', "SELECT pg_terminate_backend($holder)");
ok($load->wait_acks(5), 'full stop: then they go on');
is($checkpoint->result->{error}, undef, 'full stop: the checkpoint ends');
steady('full stop');
kept($mark, 'full stop');
$s = $load->stop;
is(Load::describe(map { @$_ } @$s{qw(closed died)}), '', 'full stop: no client was thrown out');
is(Load::describe(grep { $_->{kind} eq 'reader' || $_->{state} !~ /^(?:40001|08007)$/ } @{ $s->{errors} }), '', 'full stop: a write that was under way may be in doubt, nothing else');

# ---- One replica answers nobody, or only its network to tanist is cut ----

for (
    [ 'silent replica', sub { $c->freeze('pg2') }, sub { $c->thaw('pg2') } ],
    [ 'replica cut off', sub { $far->set(mode => 'drop') }, sub { $far->set(mode => $_) for qw(reset pass) } ])
{
    my ($what, $begin, $end) = @$_;
    $mark = $t->log_offset;
    $load = Load->new(tanist => $t, writers => 2, readers => 2);
    ok($load->wait_acks(5), "$what: clients are at work");
    $begin->();
    ok($t->wait_for_event('node.down', $mark, node => 'pg2'), "$what: it is down");
    ok($load->wait_acks(20), "$what: clients go on");
    ok(asked('pg1', 5), "$what: for long");
    $end->();
    steady($what);
    kept($mark, $what);
    $s = $load->stop;
    is(Load::describe(map { @$_ } @$s{qw(closed died)}), '', "$what: no client was thrown out");
}

# ---- The primary gets little of the machine ----

$mark = $t->log_offset;
$load = Load->new(tanist => $t, writers => 2);
ok($load->wait_acks(5), 'slow: clients are at work');
my $slow = fork() // die "fork: $!\n";
if ($slow == 0) {
    $SIG{$_} = 'DEFAULT' for qw(TERM INT);
    for (1 .. 16) {
        $c->freeze('pg1');
        select undef, undef, undef, 0.4;
        $c->thaw('pg1');
        select undef, undef, undef, 0.1;
    }
    POSIX::_exit(0);
}
waitpid $slow, 0;
is(scalar $t->events('failover.detected', $mark), 0, 'slow: the primary is not given up');
kept($mark, 'slow');
$s = $load->stop;
is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', 'slow: no client saw an error');

$t->stop;
done_testing();
