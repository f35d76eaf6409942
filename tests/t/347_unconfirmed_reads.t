# A read is sent beside the position query, and its answer is held until that confirms it (proxy/client/recovery/unconfirmed.h).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use List::Util qw(any sum0);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t WITH (autovacuum_enabled = off) AS SELECT 0 AS a;
CREATE FUNCTION tell(a int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RAISE NOTICE '%', a; RETURN a; END$$;
GRANT ALL ON t TO app;
SQL
$c->wait_catchup;

# The way to the primary is stalled in each scene. No limit may end a scene, and only the clients of one worker share reads.
my $t = Tanist->new(
    cluster  => $c,
    env      => { TANIST_SHARE_AT_ONCE => 1 },
    settings => {
        $c->relayed,
        tanist         => { workers       => 1 },
        'cluster prod' => { check_timeout => '1h' },
        failover       => { mode          => 'manual' },
        routing        => { consistency   => 'global', freshness_wait => '1min', max_lag => 'off', eject_after => 'off' },
    });
$t->start;
my $console = $t->wire('tanist', user => 'tanist');
my $value   = 0;

sub query { my ($sql) = @_; return Wire::message('Q', Wire::cstr($sql)) }
sub run { my ($name) = @_; return Wire::bind('', $name) . Wire::execute('') }
sub outcome { my ($w) = @_; my $r = $w->result; return $r->{error} ? $r->{error}{C} : join ' ', $r->{types}, map { @$_ } @{ $r->{rows} } }
sub column { my ($show, $name) = @_; return map { $_->{$name} } rows($show) }
sub refutations { return sum0 map { $_->{count} } grep { $_->{reason} eq 'unconfirmed read' } rows('ROUTES') }
sub backends { return $c->sql('pg2', q(SELECT pid FROM pg_stat_activity WHERE usename = 'app' ORDER BY 1)) }

sub rows
{
    my ($show) = @_;
    my $r = $console->query("SHOW $show");
    my @rows;
    for my $values (@{ $r->{rows} }) {
        push @rows, { map { $r->{names}[$_] => $values->[$_] } 0 .. $#$values };
    }
    return @rows;
}

sub shown
{
    my ($w) = @_;
    my ($row) = grep { $_->{port} == $w->{socket}->sockport } rows('CLIENTS');
    return join ' ', grep { $_ } @$row{qw(phase waits_for)};
}

sub release
{
    $c->resume_replay('pg2');
    return $c->{relays}{pg1}->set(mode => 'pass');
}

# Sends each client's request after a commit that neither tanist nor the replica knows of. tanist finds them all in one turn of its loop.
sub send_after_commit
{
    my ($request, @clients) = @_;
    $c->wait_catchup;
    $_->value('TABLE t') for @clients;
    $c->{relays}{pg1}->set(mode => 'stall');
    $c->pause_replay('pg2');
    $c->sql('pg1', 'UPDATE t SET a = ' . ++$value, 'app');
    my $bytes = ref $request ? $request->() : $request;
    TestEnv::suspend($t->pid);
    $_->send_raw($bytes) for @clients;
    kill 'CONT', $t->pid;
    for my $w (@clients) {
        poll_until(sub { shown($w) !~ /^(?:idle|read)$/ || !$w->silent_for(0) });
    }
    return;
}

# Returns when the replica has run a request on old data. A read asks first while the catalog or a connection is new, and that is no
# such scene.
sub hold
{
    my ($request, @clients) = @_;
    poll_until(
        sub {
            send_after_commit($request, @clients);
            return 1 if any { shown($_) eq 'sent confirmation' || !$_->silent_for(0) } @clients;
            release();
            drain($_) for @clients;
            return 0;
        });
    return $c->poll_sql('pg2', q(SELECT count(*) = 0 FROM pg_stat_activity WHERE usename = 'app' AND wait_event IS NULL));
}

sub drain
{
    my ($w) = @_;
    $w->send_raw(query(q(SELECT 'drained')));
    return poll_until(sub { outcome($w) =~ /drained$/ });
}

my $w = $t->wire;

sub refuted { my ($request) = @_; hold($request, $w); release(); return outcome($w) }

subtest 'the client gets only the answer of the second run' => sub {
    is(refuted(query('TABLE t')), "TDCZ $value", 'Query');
    my $backends = backends();
    is(refuted(Wire::parse('', 'TABLE t') . run('') . Wire::sync()), "12DCZ $value", 'the unnamed statement');
    is(refuted(sub { Wire::parse("s$value", 'TABLE t') . run("s$value") . Wire::sync() }), "12DCZ $value", 'a new named statement');
    my $run = run("s$value");
    is(refuted($run . Wire::sync()), "2DCZ $value", 'a prepared statement');
    is(refuted($run x 2 . Wire::sync() . query('SELECT 7')), "2DC2DCZ $value $value", 'a pipeline');
    is(outcome($w), 'TDCZ 7', 'and the batch behind it');
    is(refuted(query('SELECT tell(a) FROM t')), "TNDCZ $value", 'a notice comes once');
    is(refuted(sub { query("SELECT 1 / (a - $value + 1) FROM t") }), 'TDCZ 1', 'an error that old data has caused does not come');
    my %still = map { $_ => 1 } split /\n/, backends();
    is_deeply([ grep { !$still{$_} } split /\n/, $backends ], [], 'no server connection was lost');
};

subtest 'a batch that could not run again asks first' => sub {
    my $read = Wire::parse('', 'TABLE t') . run('');
    for my $case ([ Flush => $read . Wire::flush(), '12DCZ' ], [ Close => Wire::close_message('S', 'none') . $read, '312DCZ' ],
        [ 'a long text' => Wire::parse('', 'TABLE t' . ' ' x 66_000) . run(''), '12DCZ' ]) {
        my ($name, $request, $types) = @$case;
        send_after_commit($request . Wire::sync(), $w);
        isnt(shown($w), 'sent confirmation', "$name: it is not sent unconfirmed");
        release();
        is(outcome($w), "$types $value", "$name: it is fresh");
    }
};

subtest 'a large answer stays in the socket' => sub {
    my ($before, $received, @wrong);
    my $endless = sub { query("SELECT a, generate_series(1, CASE a WHEN $value THEN 1 ELSE 1000000000 END), repeat('x', ($value - a) * 9000) FROM t") };
    # A stall that is long enough to end the WAL stream may refute the read before the count is taken.
    poll_until(
        sub {
            my $refutations = refutations();
            hold(sub { $before = sum0 column('STATS', 'total_sent'); $endless->() }, $w);
            $received = sum0(column('STATS', 'total_sent')) - $before;
            my $held = refutations() == $refutations;
            release();
            push @wrong, grep { $_ ne "TDCZ $value 1 " } outcome($w);
            return $held;
        });
    cmp_ok($received, '<', 100_000, 'tanist has read one buffer');
    is_deeply(\@wrong, [], 'the second run does not wait for the end of the first');
};

subtest 'a read that the commit does not concern' => sub {
    my @lengths;
    # The scene needs the WAL stream, which a long stall ends.
    my $runs_once = sub {
        hold(query(q(SELECT repeat('x', 300000))), $w);
        my $reads = sum0 column('NODES', 'reads');
        release();
        push @lengths, length $w->result->{rows}[0][0];
        return sum0(column('NODES', 'reads')) == $reads;
    };
    eventually_ok($runs_once, 'is confirmed, and needs no second round trip');
    is_deeply([ grep { $_ != 300_000 } @lengths ], [], 'its answer is whole');
};

subtest 'shared reads' => sub {
    my @clients = map { $t->wire } 1 .. 6;
    my @wrong;
    poll_until(
        sub {
            my $before = sum0 column('STATS', 'total_shared_reads');
            hold(query('TABLE t'), @clients);
            my $shared = sum0(column('STATS', 'total_shared_reads')) > $before;
            release();
            push @wrong, grep { $_ ne "TDCZ $value" } map { outcome($_) } @clients;
            return $shared;
        });
    is_deeply(\@wrong, [], 'each of them is fresh');
};

subtest 'while an answer is held' => sub {
    hold(sub { Wire::parse("s$value", 'TABLE t') . run("s$value") . Wire::sync() }, $w);
    $w->cancel;
    is(outcome($w), '57014', 'a cancel request ends the read');
    release();
    $w->send_raw(run("s$value") . Wire::sync());
    is(outcome($w), '26000', 'and undoes its Parse');

    my $leaving = $t->wire;
    hold(query('TABLE t'), $leaving);
    $leaving->reset;
    eventually_ok(sub { !any { $_->{node} eq 'pg2' && $_->{state} ne 'idle' } rows('SERVERS') }, 'a disconnect frees the server connection');
    release();

    hold(query('TABLE t'), $w);
    $c->{relays}{pg2}->set(cut => $c->sql('pg2', q(SELECT string_agg(client_port::text, ',') FROM pg_stat_activity WHERE usename = 'app')));
    poll_until(sub { sum0(column('STATS', 'total_retries')) || shown($w) ne 'sent confirmation' });
    release();
    is(outcome($w), "TDCZ $value", 'the read survives the loss of its server');

    hold(query('TABLE t'), $w);
    my $pausing = $t->wire('tanist', user => 'tanist');
    $pausing->send_raw(query('PAUSE'));
    poll_until(sub { sum0 column('DATABASES', 'paused') });
    release();
    is(outcome($pausing), 'CZ', 'PAUSE completes');
    $console->value('RESUME');
    is(outcome($w), "TDCZ $value", 'and the read is answered');

    hold(query('TABLE t'), $w);
    # The new process reaches the primary directly, while the old one still waits.
    my $old = $t->set('node pg1', port => $c->node('pg1')->port)->takeover(topology => 0);
    release();
    is(outcome($w), "TDCZ $value", 'the old process answers it during a takeover');
    is($t->ended($old), 0, 'and then ends');
    is($w->value('TABLE t'), $value, 'the session goes on');
};

$t->stop;
done_testing;
