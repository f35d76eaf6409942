# The primary lives, whatever it looks like from here: nothing is promoted. 471_primary_cut_off.t has the primary that is out of reach.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use Relay;
use TestEnv qw(eventually_ok poll_until);
use Wire;
use Fcntl qw(F_SETLEASE F_UNLCK);
use Test::More;
use Time::HiRes qw(time);

my $c = TanistCluster->new(replicas => 2, conf => "max_connections = 60\nsuperuser_reserved_connections = 3");
Load->prepare($c);
# tanist reaches one replica through a relay; the nodes reach each other directly.
my $far = Relay->new(port => $c->node('pg2')->port);
my $t = Tanist->new(cluster => $c);
$t->set('node pg2', port => $far->port);
$t->set(failover => client_hold => '5min');    # however slow this machine is
$t->start;
$t->wait_ready;
$t->wait_current;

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

sub direct { my ($name, $user, $db) = @_; return Wire->connect(port => $c->node($name)->port, user => $user, password => "$user-secret",
        database => $db // 'postgres', fail_ok => 1) }

sub load { my (%clients) = @_; return Load->new(tanist => $t, pace => 0.02, %clients) }

steady('begin');

# ---- Too many clients, tanist's own connection among the lost ----

# A backend that has seen a reload has another pg_conf_load_time() than its successor. tanist takes that for a reload, after which the
# next login needs the primary. So its first connections are replaced while there is room.
$c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'tanist' AND usename = 'tanist'));
asked('pg1', 8);
steady('53300, with new connections');

# Every login asks for the role.
$t->set(auth => auth_cache_ttl => 'off');
is(($t->reload)[0], 0, '53300: roles are not remembered');
my $mark = $t->log_offset;
my $load = load(writers => 2, readers => 2);
ok($load->wait_acks(5), '53300: clients are at work');
my $root = direct('pg1', 'tanist');
is($root->{error}, undef, '53300: a superuser is in') or BAIL_OUT('no login');
my @crowd;
my $was_on_replica = $t->wire;
poll_until(sub { $was_on_replica->value('SELECT 1 FROM pg_class LIMIT 1'); $was_on_replica->value('SHOW tanist.node') ne 'pg1' });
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
unlike($t->log_text($mark), qr/node pg1 closed: it is not to be used again/, '53300: no connection is given up, since none could replace it');
is($was_on_replica->value('/* tanist: primary */ SELECT 1 FROM pg_class LIMIT 1'), 1, '53300: also one that has last read on a replica');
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
            WHERE backend_type = 'client backend' AND usename <> 'postgres'; PERFORM pg_sleep(0.01); END LOOP; END$$));
# Between two probes or within one. Only the first failure of a kind is logged, and it may have come without a word from the server.
ok($t->wait_for_event(qr/^probe\.(?:closed|failed)$/, $mark, node => 'pg1'), 'sessions end: tanist is met, too');
ok(asked('pg1', 30), 'sessions end: for long');
is(scalar $t->events('failover.detected', $mark), 0, 'sessions end: the primary is not given up');
kill 'TERM', $storm;
waitpid $storm, 0;
$c->poll_sql('pg1', q(SELECT count(pg_terminate_backend(pid)) = 0 FROM pg_stat_activity WHERE query LIKE 'DO %LOOP%'));
steady('sessions end');
kept($mark, 'sessions end');

# ---- A checkpoint that does not end; then nobody can write for ten seconds, either ----

sub sleeps { my ($pid) = @_; return "SELECT wait_event_type IN ('Activity', 'Timeout') FROM pg_stat_activity WHERE pid = $pid" }

$mark = $t->log_offset;
$load = load(writers => 2, readers => 2);
my @pids = split /\n/, $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE backend_type IN ('checkpointer', 'background writer', 'walwriter')));
is(scalar @pids, 3, 'checkpoint: its processes are known');
# Each is stopped while it sleeps: at work it may hold a lock that commits need.
for my $pid (@pids) {
    poll_until(sub {
        kill 'CONT', $pid;
        $c->poll_sql('pg1', sleeps($pid));
        TestEnv::suspend($pid);
        return $c->sql('pg1', sleeps($pid)) eq 't';
    });
}
my $checkpoint = direct('pg1', 'tanist');
$checkpoint->send_message('Q', Wire::cstr('CHECKPOINT'));
ok(asked('pg1', 20), 'checkpoint: it hangs for long');
ok($load->wait_acks(5), 'checkpoint: clients go on');
$s = $load->stop;
is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', 'checkpoint: no client saw an error');

$load = load(writers => 2, readers => 2);
ok($load->wait_acks(5), 'full stop: clients are at work');
local $SIG{IO} = 'IGNORE';
# The writers wait for a lock meanwhile: the switch of the WAL segment would hang on their records.
my $lock = direct('pg1', 'app', 'app');
$lock->value('BEGIN; LOCK load.rows IN SHARE MODE');
my $hang = $c->hang_wal('pg1');
$lock->terminate;
my $stuck = q(SELECT count(*) = 2 FROM pg_stat_activity WHERE usename = 'app' AND backend_xid IS NOT NULL
    AND wait_event_type IS DISTINCT FROM 'Lock' AND query_start < clock_timestamp() - interval '0.5 s');
ok($c->poll_sql('pg1', $stuck), 'full stop: every write waits');
my $until = time + 10;
ok($load->wait_acks(5, 'reader'), 'full stop: reads go on');
poll_until(sub { time > $until });
is($c->sql('pg1', $stuck =~ s/0\.5 s/10 s/r), 't', 'full stop: for ten seconds');
fcntl $hang, F_SETLEASE, F_UNLCK or die "lease: $!\n";
kill 'CONT', @pids;
ok($load->wait_acks(5), 'full stop: then they go on');
is($checkpoint->result->{error}, undef, 'full stop: the checkpoint ends');
steady('full stop');
kept($mark, 'full stop');
$s = $load->stop;
is(Load::describe(map { @$_ } @$s{qw(closed died)}), '', 'full stop: no client was thrown out');
is(Load::describe(grep { $_->{kind} eq 'reader' || $_->{state} !~ /^0800[67]$/ } @{ $s->{errors} }), '', 'full stop: a write that was under way may be in doubt, nothing else');

# ---- One replica answers nobody, or only its network to tanist is cut ----

for (
    [ 'silent replica', sub { $c->freeze('pg2') }, sub { $c->thaw('pg2') } ],
    [ 'replica cut off', sub { $far->set(mode => 'drop') }, sub { $far->set(mode => $_) for qw(reset pass) } ])
{
    my ($what, $begin, $end) = @$_;
    $mark = $t->log_offset;
    $load = load(writers => 2, readers => 2);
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
$load = load(writers => 2);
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
