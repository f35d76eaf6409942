# How reads are spread over four replicas: shares, weights, zones, drain, ejection and slow start, places, sessions. What is
# counted is what SHOW NODES says each node was sent.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use IPC::Run ();
use List::Util qw(sum0);
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes qw(time);

my @replicas = qw(pg2 pg3 pg4 pg5);
my $c = TanistCluster->new(replicas => 4);
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
-- Waits for the test, which holds a lock. A function that took the lock itself would run on the primary.
CREATE FUNCTION hold() RETURNS int STABLE LANGUAGE plpgsql AS
  $$BEGIN WHILE EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory') LOOP PERFORM pg_sleep(0.02); END LOOP; RETURN inet_server_port(); END$$;
CREATE TABLE t (a int);
GRANT ALL ON t TO app, other;
SQL
$c->wait_catchup;
my %port = map { $_ => $c->node($_)->port } $c->names;
my %name = reverse %port;

my $t = Tanist->new(
    cluster  => $c,
    settings => {
        # Shares are counted, so no replica may drop out unless the test takes it out.
        'cluster prod' => { check_timeout => '1min' },
        routing => { slow_start => 'off', eject_after => 'off', max_lag => 'off', max_lag_bytes => 0, freshness_wait => '10s', read_functions => 'hold' },
    });
$t->start;
# A replica stops streaming for a moment when it gets its quorum name, and slow_start = 1h would count from its return.
$t->restart;
my $w = $t->wire;
eventually_ok(sub { $name{ $w->value('SELECT here()') } ne 'pg1' }, 'the catalog is loaded: reads go to replicas');

sub nodes { return map { $_->{node} => $_ } $t->console('SHOW NODES') }
sub reads { my %n = nodes(); return map { $_ => $n{$_}{reads} } keys %n }

sub reconfigure
{
    my (%sections) = @_;
    $t->set($_, %{ $sections{$_} }) for keys %sections;
    is(($t->reload)[0], 0, 'a reload: ' . join ', ', map { my $s = $_; map { "$s.$_ = " . ($sections{$s}{$_} // 'default') } keys %{ $sections{$s} } } keys %sections);
    # Workers take the settings over one after the other; a new connection on each of them has them.
    $t->console('SHOW POOLS');
}

my $script = PostgreSQL::Test::Utils::tempdir_short() . '/read.sql';
append_to_file($script, "SELECT here();\n");

sub pgbench_command
{
    my ($clients, $each, @more) = @_;
    return [ 'pgbench', '-n', '-c', $clients, '-j', 2, '-t', $each, @more, '-f', $script, $t->conninfo('app') ];
}

# Reads of sessions that never pause: node => how many it got.
sub run_reads
{
    my ($clients, $each) = @_;
    my %before = reads();
    my ($out, $err);
    IPC::Run::run(pgbench_command($clients, $each), '>', \$out, '2>', \$err, IPC::Run::timeout($TestEnv::timeout * 3))
        or diag($err);
    my %after = reads();
    return map { $_ => $after{$_} - $before{$_} } keys %after;
}

# Until the nodes have had reads that satisfy the condition, counted from now; returns them by node.
sub reads_until
{
    my ($enough, $what) = @_;
    my %before = reads();
    my %more;
    eventually_ok(sub { my %now = reads(); %more = map { $_ => $now{$_} - $before{$_} } keys %now; $enough->(%more) }, $what)
        or diag(explain(\%more));
    return %more;
}

my ($bench, $bench_err);

sub bench_start
{
    my ($clients, @more) = @_;
    $bench_err = '';
    return $bench = IPC::Run::start(pgbench_command($clients, 1_000_000, @more), '<', '/dev/null', '>', '/dev/null', '2>', \$bench_err);
}

# Returns what pgbench has printed on stderr.
sub bench_stop
{
    $bench->signal('TERM');
    $bench->finish;
    poll_until(sub { !grep { $_->{application_name} eq 'pgbench' } $t->console('SHOW CLIENTS') });
    return $bench_err;
}

# Every node has its share, five parts in a hundred more or less; those without one have less than one in a hundred. A session
# that never pauses moves from node to node, so that shares are even when it has moved often enough: up to forty runs are counted.
sub shares_are
{
    my ($what, $clients, $each, %weight) = @_;
    my ($sum, $all, $runs, %got, @bad) = (0, 0, 0);
    $sum += $_ for values %weight;
    do {
        my %more = run_reads($clients, $each);
        $got{$_} += $more{$_} for keys %more;
        $all += $more{$_} for keys %more;
        @bad = grep { my $want = $all * ($weight{$_} // 0) / $sum; abs($got{$_} - $want) > ($want ? 0.05 * $want : 0.01 * $all) } sort keys %got;
    } while (@bad && ++$runs < 40);
    my $text = join ' ', map { "$_=$got{$_}" } sort keys %got;
    is("@bad", '', "$what: $text");
    return %got;
}

# ---- Sessions ----

# This comes first: after a load, a node may be owed so many reads that it gets every session.
# Above level eventual, one would also move when WAL is written that another replica replays first.
reconfigure(routing => { balance_by => 'session', consistency => 'eventual' });
my (%homes, @sessions);
for (1 .. 8) {
    my $s = $t->wire;
    my %on;
    $on{ $name{ $s->value('SELECT here()') } }++ for 1 .. 25;
    is(scalar keys %on, 1, 'balance_by = session: all reads of a session are on one node');
    $homes{ (keys %on)[0] }++;
    push @sessions, [ $s, keys %on ];
}
is(scalar keys %homes, 4, 'and sessions are on all of them');
my ($moved, $home) = @{ $sessions[0] };
$t->console("DRAIN $home");
isnt($name{ $moved->value('SELECT here()') }, $home, 'its node is drained: the session goes on elsewhere');
$t->console("UNDRAIN $home");
$_->[0]->terminate for @sessions;
reconfigure(routing => { balance_by => undef, consistency => undef });

# ---- Shares ----

my %equal = map { $_ => 1 } @replicas;
my %got = shares_are('least_busy: four equal replicas', 8, 2000, %equal);
reconfigure(routing => { balance => 'round_robin' });
%got = shares_are('round_robin', 8, 2000, %equal);
reconfigure(routing => { consistency => 'eventual', balance => undef });
%got = shares_are('eventual', 8, 1000, %equal);

# These three leave debts between the nodes, which a change of the topology clears.
reconfigure(routing => { consistency => undef });
bench_start(1);
reads_until(sub { my %more = @_; 4 == grep { $more{$_} > 1000 } @replicas }, 'a session that never pauses uses all of them');
bench_stop();
# Only at level eventual is the choice free for each read.
reconfigure(routing => { consistency => 'eventual', balance => 'random' });
%got = shares_are('random', 8, 2000, %equal);
reconfigure(routing => { balance => 'latency' });
%got = run_reads(8, 1000);
is($got{pg1}, 0, 'latency: nothing on the primary');
cmp_ok($got{$_}, '>', 0, "reads on $_") for @replicas;

reconfigure(routing => { consistency => undef, balance => undef },
    'node pg3' => { weight => 2 }, 'node pg4' => { weight => 4 }, 'node pg5' => { weight => 0 });
%got = shares_are('weights 1, 2, 4 and 0', 8, 2000, pg2 => 1, pg3 => 2, pg4 => 4);
reconfigure(map { ("node $_" => { weight => 1 }) } @replicas);
# At a higher level, a read on the primary would raise the floor for the next one.
reconfigure(routing => { primary_weight => 1, consistency => 'eventual' });
%got = shares_are('primary_weight: it has a share', 10, 1000, %equal, pg1 => 1);
cmp_ok((map { $_->{count} } grep { $_->{reason} eq 'primary-share' } $t->console('SHOW ROUTES'))[0], '>', $got{pg1} / 2, 'and SHOW ROUTES says why');
reconfigure(routing => { primary_weight => undef, consistency => undef });

# ---- While clients read ----

# Until the nodes together have had n more; returns what each had of them.
sub after_reads
{
    my ($n) = @_;
    return reads_until(sub { my %more = @_; sum0(values %more) >= $n }, "$n more reads");
}

# The first reads after a change still show the old shares, since sessions stay with a replica for a while; so one window is skipped.
# They move by time, not by count: the load has a fixed rate. A node that got too many reads makes up for it later, so counting goes on.
sub becomes
{
    my ($what, $so) = @_;
    after_reads(1000);
    return reads_until(sub { %got = @_; sum0(values %got) >= 3000 && $so->() }, $what);
}

# The session's home was drained above; of the others one is drained, one stands still, and one is compared with.
my ($away, $slow, $other) = grep { $_ ne $home } @replicas;
bench_start(12, '--rate', 2000);
after_reads(500);
$t->console("DRAIN $away");
my $row = { map { $_->{node} => $_ } $t->console('SHOW LAG') }->{$away};
is("$row->{eligible} $row->{drained} $row->{reason}", 'f t was drained by the operator', 'drain: SHOW LAG says so');
%got = after_reads(1000);
is($got{$away}, 0, 'nothing is sent to a drained node');
reconfigure(routing => { slow_start => '1h' });
my $mark = $t->log_offset;
$t->console("UNDRAIN $away");
ok($t->wait_for_event('node.undrained', $mark, node => $away), 'undrained');
becomes('it gets reads again, a small share at first', sub { $got{$away} && $got{$away} * 3 < $got{$other} });
my %n = nodes();
is($n{$away}{share}, '10%', 'which SHOW NODES tells');
is($n{$other}{share}, '100%', 'others have all of theirs');

# A replica that stands still. It is not down: check_timeout is far away.
reconfigure(routing => { eject_after => $TestEnv::slow . 's' });
$mark = $t->log_offset;
$c->freeze($slow);
my $frozen = time;
ok($t->wait_for_event('node.ejected', $mark, node => $slow), 'a replica that does not answer is ejected');
note(sprintf 'after %.0f ms', 1000 * (time - $frozen));
%got = after_reads(1000);
is($got{$slow}, 0, 'and gets no reads');
($row) = grep { $_->{node} eq $slow } $t->console('SHOW LAG');
like($row->{reason}, qr/ejected.*later than the others/, 'SHOW LAG says why');
cmp_ok($row->{returns_ms}, '>', 0, 'and when it may return');
$c->thaw($slow);
ok($t->wait_for_event('node.returned', $mark, node => $slow), 'it answers again, and returns');
is(scalar $t->events('node.down', $mark), 0, 'it was never down');
becomes('with a small share', sub { $got{$slow} * 3 < $got{$other} });
reconfigure(routing => { slow_start => '1s' });
eventually_ok(sub { my %now = nodes(); !grep { $now{$_}{share} ne '100%' } @replicas }, 'then it has all of it');
becomes('and reads like the others', sub { $got{$slow} > $got{$other} / 2 });
is(bench_stop(), '', 'no client met an error');
reconfigure(routing => { slow_start => 'off', eject_after => 'off' });

# ---- Zones ----

reconfigure(routing => { zones => 'east, west' }, (map { ("node $_" => { zone => 'east' }) } qw(pg2 pg3)), map { ("node $_" => { zone => 'west' }) } qw(pg4 pg5));
%got = shares_are('the nearest zone serves', 8, 1000, pg2 => 1, pg3 => 1);
$t->console("DRAIN $_") for qw(pg2 pg3);
%got = shares_are('the next one, if nobody in the nearest can', 8, 1000, pg4 => 1, pg5 => 1);
$t->console("UNDRAIN $_") for qw(pg2 pg3);
reconfigure(routing => { zone_spill => 1 });
bench_start(16);
reads_until(sub { my %more = @_; 4 == grep { $more{$_} > 0 } @replicas }, 'zone_spill: busy neighbours get help');
bench_stop();
%got = run_reads(1, 2000);
is($got{pg4} + $got{pg5}, 0, 'but only if they are busy');

reconfigure('database *' => { allow_zones => 'west' }, 'pool *.other' => { allow_zones => 'east' });
%got = shares_are('allow_zones: farther nodes, if only they may', 8, 1000, pg4 => 1, pg5 => 1);
my $e = $t->wire->query('INSERT INTO t VALUES (1)')->{error};
like("$e->{C} $e->{M}", qr/^57P03 .*allow_zones/, 'what must run on a node outside is refused');
like(join('', map { $_->{text} // $_->{meaning} // join ' ', values %$_ } $t->console("EXPLAIN ROUTE (DATABASE app) SELECT 1")), qr/not in a zone of allow_zones/, 'EXPLAIN ROUTE knows');
reconfigure('node pg1' => { zone => 'west' });
is($t->wire->query('INSERT INTO t VALUES (1)')->{error}, undef, 'the primary is inside: writes work');
$t->console("DRAIN $_") for qw(pg4 pg5);
# This session logs in beforehand, because a login may need a node.
my $reader = $t->wire;
is($name{ $reader->value('SELECT here()') }, 'pg1', 'and it reads when no replica inside may');
reconfigure('node pg1' => { zone => 'east' });
$e = $reader->query('SELECT here()')->{error};
like($e->{M}, qr/allow_zones/, 'no node inside may serve a read: it is refused, not sent elsewhere');
$t->console("UNDRAIN $_") for qw(pg4 pg5);
$t->drop_section('pool *.other');
reconfigure(routing => { zones => undef, zone_spill => undef }, 'database *' => { allow_zones => undef });

# ---- Places ----

reconfigure(map { ("node $_" => { max_in_flight => 1 }) } @replicas);
my %lock = map { $_ => $c->node($_)->background_psql('app', on_error_stop => 0) } @replicas;
$lock{$_}->query_safe('SELECT pg_advisory_lock(1)') for @replicas;
my @held = map { $t->wire } 1 .. 7;
$_->send_message('Q', Wire::cstr('SELECT hold()')) for @held;
sub waiting { return scalar grep { ($_->{waits_for} // '') eq 'max-in-flight' } $t->console('SHOW CLIENTS') }
eventually_ok(sub { waiting() == 3 }, 'max_in_flight: one on each replica, the others wait') or diag(waiting());
eventually_ok(sub { %n = nodes(); "@{[ map { $n{$_}{in_flight} } @replicas ]}" eq '1 1 1 1' }, 'SHOW NODES counts them');
is($n{pg2}{max_in_flight}, 1, 'and tells the limit');
is($name{ $t->wire->value('/* tanist: primary */ SELECT here()') }, 'pg1', 'the primary has no limit');

# Who wants just one of them waits for that one, whatever else is free, and keeps nobody from working.
$lock{pg3}->quit;
eventually_ok(sub { waiting() == 0 }, 'a place that is free serves all that may use it');
my $picky = $t->wire;
$picky->send_message('Q', Wire::cstr('/* tanist: node=pg2 */ SELECT here()'));
eventually_ok(sub { waiting() == 1 }, 'a read for one node waits for a place there');
is($t->wire->value('/* tanist: primary */ SELECT 1', 10 * $TestEnv::slow), 1, "others are served ($_)") for 1 .. 4;
delete($lock{pg3});
$_->quit for values %lock;
is($name{ $picky->result->{rows}[0][0] }, 'pg2', 'and gets it when there is one');
my %answered;
$answered{ $name{ $_->result->{rows}[0][0] } }++ for @held;
is(scalar keys %answered, 4, 'all are answered when there is room, by all four');
is(waiting(), 0, 'nobody waits any more');
reconfigure('pool *' => { query_wait_timeout => 2 * $TestEnv::slow . 's' });
$lock{$_} = $c->node($_)->background_psql('app') for @replicas;
$lock{$_}->query_safe('SELECT pg_advisory_lock(1)') for @replicas;
$_->send_message('Q', Wire::cstr('SELECT hold()')) for @held;
my @told;
poll_until(sub { 3 <= (@told = grep { !$_->silent_for(0) } @held) });
is(join(' ', map { $_->result->{error}{C} } @told), '53300 53300 53300', 'who finds no room in time is told (query_wait_timeout)');
$_->quit for values %lock;
$_->terminate for @held;

# A client that has a place and waits for a connection gives the place back when it gives up.
sub hold_all { my @h = map { $t->wire } 1 .. 8; $_->send_message('Q', Wire::cstr('SELECT hold()')) for @h; return @h }
sub waits { my %n; $n{ $_->{waits_for} }++ for grep { $_->{waits_for} } $t->console('SHOW CLIENTS'); return join ' ', map { "$_=$n{$_}" } sort keys %n }
# Without reserve_pool_size = 0, a pool would grow for backends that sleep.
reconfigure('pool *' => { pool_size => 1, reserve_pool_size => 0 }, map { ("node $_" => { max_in_flight => 2 }) } @replicas);
$c->poll_sql($_, q(SELECT count(*) <= 1 FROM pg_stat_activity WHERE usename = 'app')) for @replicas;
$lock{$_} = $c->node($_)->background_psql('app') for @replicas;
$lock{$_}->query_safe('SELECT pg_advisory_lock(1)') for @replicas;
my @first = hold_all();
my $gave_up = 0;
eventually_ok(sub { $gave_up += grep { $_ && $_->{error} } map { $_->{socket} && !$_->silent_for(0) ? $_->result : undef } @first; $gave_up >= 4 }, 'four wait for a connection in vain');
reconfigure('pool *' => { query_wait_timeout => '1min' });
my @second = map { $t->wire } 1 .. 4;
$_->send_message('Q', Wire::cstr('SELECT hold()')) for @second;
eventually_ok(sub { waits() eq 'pool_size=4' }, 'their places are free for others') or diag(waits());
$_->quit for values %lock;
is(scalar(grep { !$_->result->{error} } @second), 4, 'who are answered in the end');

# One statement in flight does not make a node busy. The queue behind it does.
reconfigure(map { ("node $_" => { max_in_flight => 0 }) } @replicas);
my $pg2_lock = $c->node('pg2')->background_psql('app');
$pg2_lock->query_safe('SELECT pg_advisory_lock(1)');
my @queued = map { $t->wire } 1 .. 12;
$_->send_message('Q', Wire::cstr('/* tanist: node=pg2 */ SELECT hold()')) for @queued;
eventually_ok(sub { waits() eq 'pool_size=11' }, "eleven reads wait in pg2's pool") or diag(waits());
is(scalar(grep { $name{ $t->wire->value('SELECT here()') } ne 'pg2' } 1 .. 40), 40, 'least_busy sends no read to the end of that queue');
$pg2_lock->quit;
$_->result for @queued;

# ---- The primary's share at level session ----

# At level session the primary has to show first what the session has seen: who reads without a pause finds it so less often.
reconfigure(routing => { primary_weight => 1 });
%got = run_reads(10, 1500);
cmp_ok($got{pg1}, '>', 0, 'level session: it has a share');
cmp_ok($got{$_}, '<', 0.4 * 15_000, "level session: $_ has not much more than others") for @replicas;

$t->stop;
done_testing();
