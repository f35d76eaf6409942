# A read whose backend is killed crashes at most two servers, and the reads beside it are answered. A pause is no crash.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use List::Util qw(sum0);
use PostgreSQL::Test::Utils;
use TestEnv qw(poll_until true_within);
use Test::More;

my $c       = TanistCluster->new(replicas => 2, conf => 'restart_after_crash = on');
my $release = $c->node('pg1')->basedir . '/release';
$c->sql('pg1', <<"SQL", 'app');
CREATE TABLE t AS SELECT 7 AS a;
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE FUNCTION hungry() RETURNS int LANGUAGE plpgsql STABLE PARALLEL SAFE AS 'BEGIN PERFORM pg_sleep(600); RETURN 0; END';
CREATE FUNCTION patient() RETURNS int LANGUAGE plpgsql STABLE SECURITY DEFINER AS
    \$\$BEGIN WHILE (pg_stat_file('$release', true)).size IS NULL LOOP PERFORM pg_sleep(0.1); END LOOP; RETURN 7; END\$\$;
CREATE FUNCTION hungry(armed text) RETURNS int LANGUAGE plpgsql STABLE SECURITY DEFINER AS
    \$\$BEGIN IF inet_server_port() <> @{[ $c->node('pg1')->port ]} OR (pg_stat_file(armed, true)).size = 0 THEN PERFORM pg_sleep(600); END IF; RETURN 0; END\$\$;
-- The call of a user's function is never shared.
ALTER EXTENSION plpgsql ADD FUNCTION hungry();
ALTER EXTENSION plpgsql ADD FUNCTION hungry(text);
CREATE TABLE big AS SELECT generate_series(1, 100000) AS a;
GRANT ALL ON t, big TO app;
SQL
$c->wait_catchup;

# Only the clients of one worker share a connection. The scenes play on the replicas, however late a busy machine makes them.
# The functions sleep, so they must be declared as reads.
my $t = Tanist->new(
    cluster  => $c,
    env      => { TANIST_SHARE_AT_ONCE => 1 },
    settings => { tanist => { workers => 1 }, failover => { mode => 'manual' }, routing => { max_lag => 'off', freshness_wait => '1min', eject_after => 'off', read_functions => 'hungry, patient, pg_sleep, pg_stat_file' } });
$t->start;

my ($HUNGRY, $PATIENT) = ('SELECT hungry()', 'SELECT patient()');
my ($ID) = map { $_->{value} } grep { $_->{item} eq 'id' } $t->console("EXPLAIN ROUTE $HUNGRY");

sub session { my (@sql) = @_; my $w = $t->wire; $w->value($_) for @sql; return $w }
sub start { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)); return $w }
sub unnamed { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') }
sub outcome { my ($w) = @_; my $r = $w->result; return $r->{error} ? $r->{error}{C} : "$r->{types} $r->{rows}[0][0]" }

# Returns the process ids of the node that run the function. A node that is down has none.
sub running
{
    my ($node, $function, $condition) = @_;
    my $w = eval { Wire->connect(port => $c->node($node)->port, user => 'tanist', password => 'tanist-secret', database => 'app') } or return;
    my $r = eval { $w->query("SELECT pid FROM pg_stat_activity WHERE query ~ '$function\\(' AND " . ($condition // q(wait_event = 'PgSleep'))) };
    $w->close;
    return map { @$_ } @{ $r ? $r->{rows} : [] };
}

sub kill_backend { my (undef, $pid) = @_; kill 'KILL', $pid; return }

sub kill_all
{
    my ($node) = @_;
    my @pids = $c->pids($node);
    kill 'STOP', @pids;
    $c->kill9($node);
    kill 'KILL', @pids[ 1 .. $#pids ];
    return;
}

# Plays the kernel until the client has an answer. Returns the nodes on which it has killed.
sub kernel
{
    my ($w, $kill) = @_;
    my (@crashed, %killed);
    poll_until(
        sub {
            for my $node ($c->names) {
                my ($pid) = grep { !$killed{$_} } running($node, 'hungry') or next;
                $killed{$_} = 1 for $pid, running($node, 'hungry');
                $kill->($node, $pid);
                push @crashed, $node;
            }
            return !$w->silent_for(0);
        });
    return "@crashed";
}

# A pool avoids a node for a while after a failed login.
sub wait_reads_on
{
    my ($node) = @_;
    return poll_until(sub { my $w = $t->wire; my $port = $w->value('SELECT here()'); $w->terminate; $port == $c->node($node)->port });
}

# The code begins a scene while only pg2 serves reads. Returns its result.
sub scene
{
    my ($begin) = @_;
    unlink $release;
    poll_until(sub { eval { $c->sql($_, 'SELECT 1') } }) for $c->names;
    # The last scene may have crashed the primary, and wait_current awaits no replica that does not stream.
    $c->wait_follows($_, 'pg1') for qw(pg2 pg3);
    $t->console('UNDRAIN pg3');
    $t->wait_current;
    $t->console($_) for 'DRAIN pg3', 'SHOW POOLS';    # The worker answers the latter after it has taken the snapshot.
    wait_reads_on('pg2');
    my $w = $begin->();
    poll_until(sub { running('pg2', 'hungry') });
    $t->console('UNDRAIN pg3');
    wait_reads_on('pg3');
    return $w;
}

sub beside
{
    my (@clients) = @_;
    start($_, $PATIENT) for @clients;
    return poll_until(sub { (() = running('pg2', 'patient')) == @clients });
}

sub stopped_ok
{
    my ($w, $status, $kill) = @_;
    my $mark = $t->log_offset;
    is(kernel($w, $kill // \&kill_backend), 'pg2 pg3', 'the read crashes two servers');
    my $r = $w->result;
    is("$r->{types} $r->{error}{C} $r->{status}", "EZ XX000 $status", 'its client gets an error that invites no retry');
    like($r->{error}{M}, qr/crashed/, 'and names the crash');
    ok((grep { $_->{id} =~ /$ID/ } $t->events('statement.crashed', $mark)), 'the log has its id');
    append_to_file($release, '');
    $w->value('ROLLBACK') if $status eq 'E';
    return is($w->value('TABLE t'), 7, 'the session goes on');
}

subtest 'two servers pause in turn' => sub {
    my $w = scene(sub { start(session(), $HUNGRY) });
    for my $node (qw(pg2 pg3)) {
        poll_until(sub { running($node, 'hungry') });
        $c->freeze($node);
    }
    poll_until(sub { running('pg1', 'hungry') || !$w->silent_for(0) });
    $c->thaw($_) for qw(pg2 pg3);
    $w->cancel;
    is(outcome($w), '57014', 'the read runs a third time');
    $c->sql($_, q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}) for qw(pg2 pg3);
};

subtest 'a server is lost as a whole' => sub {
    my $quiet = session('SET client_min_messages = error');
    my $w     = scene(sub { beside($quiet); start(session(), $HUNGRY) });
    my @ended = running('pg2', '(hungry|patient)');
    $c->freeze('pg2');
    poll_until(sub { running('pg3', 'hungry') || running('pg1', 'hungry') });
    ok(true_within(sub { !grep { $_->{waits_for} eq 'retry' } $t->console('SHOW CLIENTS') }, 5),
        'a session without warnings does not wait for the second run of a report');
    append_to_file($release, '');
    is(outcome($quiet), 'TDCZ 7', 'it is answered');
    $c->thaw('pg2');
    $c->sql('pg2', "SELECT pg_terminate_backend($_)") for @ended;
    $w->cancel;
    is(outcome($w), '57014', 'while the report still runs');
};

subtest 'a backend is killed' => sub {
    my @innocent = (session(), session('BEGIN READ ONLY'), session('SET client_min_messages = error'));
    my $blocked  = session();
    my $w        = scene(
        sub {
            beside(@innocent);
            start($blocked, 'SELECT repeat(a::text, 1000) FROM t, generate_series(1, 500000)');
            poll_until(sub { running('pg2', 'repeat', q(wait_event = 'ClientWrite')) });
            start(session(), $HUNGRY);
        });
    stopped_ok($w, 'I');
    is(outcome($innocent[0]), 'TDCZ 7', 'a read beside it is answered, without the warning');
    is(outcome($innocent[1]), 'TDCZ 7', 'so is a lent read');
    is(outcome($innocent[2]), 'TDCZ 7', 'and one with client_min_messages = error');
    like(outcome($blocked), qr/^(?:40001|closed)$/, 'a read that was blocked in sending is lost, but not blamed');
    $_->close for @innocent, $blocked;
};

subtest 'a parallel worker is killed' => sub {
    my $setting = $c->version >= 16 ? 'debug_parallel_query' : 'force_parallel_mode';
    my $w       = scene(sub { start(session("SET $setting = on"), $HUNGRY) });
    is(scalar(() = running('pg2', 'hungry', q(backend_type = 'parallel worker'))), 1, 'the read runs in a worker');
    stopped_ok($w, 'I');
};

subtest 'a lent read' => sub {
    stopped_ok(scene(sub { start(session('BEGIN READ ONLY', 'TABLE t'), $HUNGRY) }), 'E');
};

subtest 'a pipeline' => sub {
    my $w = session();
    scene(sub { $w->send_raw(join '', map({ unnamed($_) } 'TABLE t', $HUNGRY, 'SELECT 1'), Wire::sync()) });
    stopped_ok($w, 'I');
};

subtest 'a shared read' => sub {
    my @w      = map { session('TABLE t') } 0 .. 3;
    my $shared = sub { sum0 map { $_->{total_shared_reads} } $t->console('SHOW STATS') };
    scene(
        sub {
            # Reads share while the pool is busy, and only while the WAL stream vouches for the database's code.
            my $busy = session('BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY', 'TABLE t');
            poll_until(
                sub {
                    my $before = $shared->();
                    TestEnv::suspend($t->pid);
                    start($w[$_], $_ == 1 ? $HUNGRY : 'TABLE t') for 0 .. 3;
                    kill 'CONT', $t->pid;
                    is(outcome($w[$_]), 'TDCZ 7', "read $_ of the same send is answered") for 0, 2, 3;
                    return 1 if $shared->() == $before + 3;
                    poll_until(sub { $w[1]->cancel; !$w[1]->silent_for(0.2) });
                    $w[1]->result;
                    return 0;
                });
            $busy->terminate;
        });
    stopped_ok($w[1], 'I');
};

unlike(slurp_file($c->node('pg1')->logfile), qr/terminated by signal/, 'the primary has not crashed so far');

subtest 'the read of an ordinary transaction goes on to the primary' => sub {
    $t->set('failover', lost_transaction => 'disconnect')->reload;
    my $armed = "$release.armed";
    my $w     = session();
    scene(
        sub {
            # The read is lent once it is known to be expensive. Until then the primary answers it.
            poll_until(
                sub {
                    $w->value($_) for 'ROLLBACK', 'BEGIN';
                    start($w, "SELECT hungry('$armed'), sum(a) FROM big");
                    poll_until(sub { !$w->silent_for(0.05) || running('pg2', 'hungry') });
                    return $w->silent_for(0) || !$w->result;
                });
        });
    append_to_file($armed, '');
    is(kernel($w, \&kill_backend), 'pg2 pg1', 'it crashes two servers');
    my $r = $w->result;
    is("$r->{error}{S} $r->{error}{C} $r->{status}", 'ERROR XX000 E', 'its client is not disconnected, which would invite a retry');
};

subtest 'all processes die' => sub {
    my $innocent = session();
    my $w        = scene(sub { beside($innocent); start(session(), $HUNGRY) });
    # Nobody is warned, so the innocent read runs again at once.
    my $kill = sub {
        my ($node) = @_;
        is(outcome($innocent), 'TDCZ 7', 'a read that has lost one server is answered') if $node eq 'pg3';
        kill_all($node);
        append_to_file($release, '');
    };
    stopped_ok($w, 'I', $kill);
};

$t->stop(signal => 'INT');
done_testing;
