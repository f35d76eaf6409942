# A transaction with route = replica, or READ ONLY at REPEATABLE READ, stays on one replica. Waits for a replica count as a statement's time.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

# Replay cancels nobody, so what hangs behind it hangs for good.
my $c = TanistCluster->new(replicas => 1, conf => "max_standby_streaming_delay = -1\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a int);
CREATE TABLE altered (a int);
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE FUNCTION tenant() RETURNS text LANGUAGE sql STABLE AS $$SELECT current_setting('app.tenant', true)$$;
SELECT lo_from_bytea(5000, 'hello');
GRANT SELECT ON LARGE OBJECT 5000 TO app;
GRANT ALL ON t, altered TO app;
SQL
# The test pauses replay, and decides itself when a wait ends.
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off', freshness_wait => '1min' }, failover => { client_hold => '10min' } });
$t->start;
$t->wait_current;
my $replica  = $c->node('pg2')->port;
my $writer   = $t->wire;
my $COUNT    = 'SELECT count(*) FROM t';
my $CONFINED = 'SET tanist.route = replica';

sub run { my ($w, @texts) = @_; $w->value($_) for @texts; return $w }
sub unnamed { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') }
sub configure { my (@setting) = @_; $t->set(@setting)->reload; $t->console('SHOW POOLS'); return }

sub begin
{
    my ($w, $begin) = @_;
    poll_until(sub { run($w, 'ROLLBACK', $begin // 'BEGIN READ ONLY')->value('SELECT here(), count(*) FROM t') == $replica });
    return $w;
}

# Commits a row that the replica lacks, and returns the number of rows.
sub outdate
{
    $c->pause_replay('pg2');
    return $writer->value("INSERT INTO t VALUES (1) RETURNING ($COUNT) + 1");
}

sub send_and_wait
{
    my ($w, $sql) = @_;
    $w->send_raw(unnamed($sql) . Wire::sync());
    return poll_until(sub { grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') });
}

# Runs a query that ends with a Flush, so that its batch stays open.
sub open_batch { my ($w) = @_; $w->send_raw(unnamed('SELECT 1') . Wire::flush()); $w->read_until('C'); return }

subtest 'a later read waits for the replica' => sub {
    for my $amid (0, 1) {
        my $w   = begin(run($t->wire, $CONFINED));
        my $now = $w->value('SELECT now()');
        open_batch($w) if $amid;
        my $rows = outdate();
        send_and_wait($w, $COUNT);
        $c->resume_replay('pg2');
        is($w->result->{rows}[0][0], $rows, "behind a Flush $amid: it sees the commit");
        is($w->value('SELECT now()'), $now, 'and keeps its now()');
        $w->terminate;
    }
};

subtest 'but not for a replay that it blocks' => sub {
    my $w = begin(run($t->wire, $CONFINED));
    run($w, 'TABLE altered');
    $c->sql('pg1', 'ALTER TABLE altered ADD b int', 'app');
    run($writer, 'INSERT INTO t VALUES (1)');
    is($w->query($COUNT)->{error}{C}, '40001', 'by a lock: the read fails, because it would miss the commit');
    $w->terminate;
    $t->wait_current;

    begin($w = run($t->wire, $CONFINED))->extended($COUNT);
    run($writer, 'DELETE FROM t', 'VACUUM (TRUNCATE false) t', 'INSERT INTO t VALUES (1)');
    is($w->extended($COUNT)->{rows}[0][0], 1, 'by the snapshot of its last portal');
    $w->terminate;
    $t->wait_current;
};

subtest 'the end of a wait' => sub {
    my ($w, $amid, $gone) = map { begin(run($t->wire, $CONFINED)) } 1 .. 3;
    run($w, 'SAVEPOINT a');
    open_batch($amid);
    outdate();
    for my $l ($w, $amid) {
        send_and_wait($l, $COUNT);
        $l->cancel;
        is($l->result->{error}{C} . $l->{status}, '57014E', 'a cancel request fails the transaction');
    }
    send_and_wait($gone, $COUNT);
    $gone->terminate;
    configure('failover', client_hold => '200ms');
    like(run($w, 'ROLLBACK TO a')->query($COUNT)->{error}{M}, qr/not replayed in time/, 'so does client_hold');
    $_->terminate for $w, $amid;
    $c->resume_replay('pg2');
    configure('failover', client_hold => '10min');
};

subtest 'statement_timeout' => sub {
    # PostgreSQL 13 resumes replay up to a second late, and the first reads below would time out.
    $c->wait_catchup;
    $t->wait_current;
    my $SET      = 'SET statement_timeout = 300';
    my %sessions = (
        'a read'                => run($t->wire, $SET),
        'a confined read'       => run($t->wire, $CONFINED, $SET),
        'a lent read'           => begin(run($t->wire, $SET)),
        'a local limit'         => run(begin($t->wire), 'SET LOCAL statement_timeout = 300'),
        'a confined transaction' => begin(run($t->wire, $CONFINED, $SET)));
    my ($unlimited, $slow) = (run(begin(run($t->wire, $SET)), 'SET LOCAL statement_timeout = 0'), run($t->wire, 'SET statement_timeout = 4000'));
    my $rows = outdate();
    send_and_wait($unlimited, $COUNT);
    for my $name (sort keys %sessions) {
        my ($w, $status) = ($sessions{$name}, $sessions{$name}{status} =~ tr/T/E/r);
        my $r = $w->query($COUNT);
        is("$r->{error}{C} $r->{error}{M} $r->{status}", "57014 canceling statement due to statement timeout $status", "ends the wait of $name");
        $w->terminate;
    }
    $c->resume_replay('pg2');
    is($unlimited->result->{rows}[0][0], $rows, 'unless the transaction has turned it off');

    # Neither the wait of a second nor the run reaches the limit alone.
    outdate();
    send_and_wait($slow, 'SELECT /* tanist: replica */ pg_sleep(3.5), count(*) FROM t');
    ok($slow->silent_for(1), 'a read waits');
    $c->resume_replay('pg2');
    is($slow->result->{error}{M}, 'canceling statement due to statement timeout', 'and its run gets only the rest of the time');
    $_->terminate for $unlimited, $slow;
};

# Returns the value of a FunctionCall, or its SQLSTATE.
sub call
{
    my ($w, $oid, @arguments) = @_;
    $w->send_message('F', pack('Nnnn', $oid, 1, 1, scalar @arguments) . join('', map { pack 'NN', 4, $_ } @arguments) . pack('n', 1));
    my ($answer) = $w->read_until('Z');
    return $answer->[0] eq 'V' ? substr $answer->[1], 4 : Wire::fields($answer->[1])->{C};
}

subtest 'large objects' => sub {
    for my $case ([ 'BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ', 'SELECT 1' ], [ 'BEGIN', $CONFINED ]) {
        my $w = begin(run($t->wire, $case->[1]), $case->[0]);
        my $descriptor = unpack 'N', call($w, 952, 5000, 0x40000);
        is(call($w, 954, $descriptor, 5), 'hello', "$case->[0]: lo_open and loread");
        is(call($w, 953, $descriptor), pack('N', 0), 'lo_close');
        is($w->value(q(SELECT convert_from(lo_get(5000), 'UTF8'))), 'hello', 'lo_get');
        is($w->value('SELECT here()'), $replica, 'on the replica');
        is_deeply($w->query('COMMIT')->{tags}, ['COMMIT'], 'COMMIT');
        $w->terminate;
    }
};

subtest 'the first read needs a new connection' => sub {
    my $w = run(begin($t->wire), 'COMMIT', 'BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ', q(SET LOCAL app.tenant = 'one'));
    my $rows = outdate();
    send_and_wait($w, 'SELECT tenant(), here(), count(*) FROM t');
    $c->sql('pg2', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'));
    poll_until(sub { !grep { $_->{port} == $replica } $t->console('SHOW SERVERS') });
    $c->resume_replay('pg2');
    is_deeply($w->result->{rows}, [ [ 'one', $replica, $rows ] ], 'and gets one, although it has a local setting');
    $w->terminate;
};

$writer->terminate;
$t->stop;
done_testing;
