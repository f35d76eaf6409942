# Rules that stop, cap or cancel statements, added by a reload while sessions are connected and statements are prepared.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int); CREATE TABLE gate (a int); GRANT ALL ON t, gate TO app, other', 'app');
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 3 }, failover => { mode => 'manual' } });
$t->start;

sub counts { return ($t->console('SHOW RULES'))[0] }

# SHOW RULES returns when every worker has the new rule.
sub rule
{
    my (%settings) = @_;
    $t->drop_section('rule bad')->set('rule bad', %settings);
    my ($rc, undef, $err) = $t->reload;
    die "reload: $err\n" if $rc;
    return counts();
}

sub id_of { my ($sql) = @_; return map { $_->{value} } grep { $_->{item} eq 'id' } $t->console("EXPLAIN ROUTE $sql") }
sub start { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)); return $w }
sub outcome { my ($r) = @_; return ($r->{error} ? $r->{error}{C} : 'ok') . ' ' . ($r->{status} // 'closed') }
sub rows_in { my ($table) = @_; return $c->sql('pg1', "SELECT count(*) FROM $table", 'app') }
sub at_cap { my $row = counts(); return "$row->{in_flight} $row->{waiting}" }

my ($BAD, $BAD_PREPARED) = ('INSERT INTO gate VALUES (1)', 'INSERT INTO gate VALUES ($1)');
my %bad      = (statement => join ', ', map { id_of($_) } $BAD, $BAD_PREPARED);
my $run_bad  = Wire::bind('', 'bad', 1) . Wire::execute('');
my $run_good = Wire::parse('', 'INSERT INTO t VALUES (1)') . Wire::bind('', '') . Wire::execute('');

my $w = $t->wire;
$w->send_raw(Wire::parse('bad', $BAD_PREPARED) . Wire::sync());
$w->result;
sub sent { my ($messages) = @_; $w->send_raw($messages . Wire::sync()); return $w->result }

# While the gate is locked, the bad statement runs without an end.
my $locker = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => 'other', password => 'other-secret');
sub lock_gate { return $locker->value('BEGIN; TRUNCATE gate, t; COMMIT; BEGIN; LOCK gate') }
sub open_gate { return $locker->value('COMMIT') }
sub blocked { return $c->sql('pg1', q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'}) }

subtest 'refuse' => sub {
    rule(%bad, refuse => q{'ask the DBA, 100%s'});
    my $r = $w->query('INSERT INTO gate VALUES (42);');
    is(outcome($r), '42501 I', 'a query with other values');
    is($r->{error}{M}, 'statement refused by rule "bad": ask the DBA, 100%s', 'the message');
    is(outcome(sent($run_bad)), '42501 I', 'a statement that was prepared before');
    is(outcome(sent($run_good . $run_bad)), '42501 I', 'in a pipeline');
    is(outcome(sent($run_good)), 'ok I', 'others run');

    for my $refused (sub { $w->query($BAD) }, sub { sent($run_bad) }) {
        $w->value($_) for 'BEGIN', 'INSERT INTO t VALUES (2)', 'SAVEPOINT s';
        $r = $refused->();
        is(outcome($r), '42501 E', 'a transaction fails as with any error');
        like($r->{error}{M}, qr/ask the DBA/, 'with the message');
        is(outcome($w->query('ROLLBACK TO s')), 'ok T', 'its savepoint holds');
        $w->value('COMMIT');
    }
    $w->value($_) for 'BEGIN', 'INSERT INTO t VALUES (2)';
    is(sent($run_good . $run_bad . $run_good)->{types}, '12CEZ', 'the error has its place in a pipeline');
    is($w->query('COMMIT')->{tags}[0], 'ROLLBACK', 'and nothing is committed');
    $w->value('BEGIN');
    is(outcome($w->query($BAD)), '42501 E', 'the first statement of a transaction');
    $w->value('ROLLBACK');

    my $pinned = $t->wire;
    $pinned->value('CREATE TEMP TABLE mine ()');
    is(outcome($pinned->query($BAD)), '42501 I', 'a session that is bound to its server');
    is(outcome($pinned->query('TABLE mine')), 'ok I', 'keeps it');
    is(rows_in('gate') . ' ' . rows_in('t'), '0 3', 'no refused statement has run');
    is(counts()->{refused}, 8, 'each refusal is counted');

    $w->value($_) for 'BEGIN', 'INSERT INTO t VALUES (3)';
    rule(user => 'app', refuse => 'closed');
    is(outcome($w->query('COMMIT')), 'ok I', 'a refused session may end its transaction');
    is(outcome($w->query('SELECT 1')), '42501 I', 'and no more');
    is(outcome($pinned->query('SELECT 1 -- ' . 'x' x 1_200_000)), '42501 I', 'not even a text too long to inspect');
    $t->drop_section('rule bad')->reload;
    counts();
    is(outcome(sent($run_bad)), 'ok I', 'without the rule the statement runs again');
};

subtest 'query_timeout' => sub {
    lock_gate();
    # PostgreSQL ignores a cancel that arrives before the backend has read the statement.
    rule(%bad, query_timeout => '600ms');
    is(outcome(sent($run_bad)), '57014 I', 'cancels the statement');
    is(outcome($w->query('SELECT pg_sleep(1)')), 'ok I', 'and no other');
    is(counts()->{timeouts}, 1, 'is counted');
    open_gate();
};

subtest 'max_in_flight' => sub {
    lock_gate();
    rule(%bad, max_in_flight => 2, max_in_flight_wait => '10min');
    my @running = map { start($t->wire, $BAD) } 1, 2;
    poll_until(sub { blocked() == 2 });
    my @waiting = map { start($t->wire, $BAD) } 1 .. 5;
    $w->value($_) for 'BEGIN', 'INSERT INTO t VALUES (1)';
    $w->send_raw($run_bad . Wire::sync());
    eventually_ok(sub { at_cap() eq '2 6' }, 'two run and six wait, on three workers');
    is(blocked(), 2, 'the server has two');
    is(outcome($t->wire->query('TABLE t')), 'ok I', 'other statements run');

    my ($cancelled, $gone) = splice @waiting, 0, 2;
    $cancelled->cancel;
    is(outcome($cancelled->result), '57014 I', 'a wait can be cancelled');
    $w->cancel;
    is(outcome($w->result), '57014 E', 'also in a transaction');
    $w->value($_) for 'ROLLBACK', 'BEGIN', 'INSERT INTO t VALUES (1)';
    start($w, $BAD);
    poll_until(sub { at_cap() eq '2 5' });
    $gone->reset;
    eventually_ok(sub { at_cap() eq '2 4' }, 'a client that is gone leaves the queue');
    rule(%bad, max_in_flight => 3, max_in_flight_wait => '10min');
    eventually_ok(sub { at_cap() eq '3 3' && blocked() == 3 }, 'a higher cap admits one more');
    open_gate();
    is(join(',', map { outcome($_->result) } @running, @waiting, $w), 'ok I,' x 5 . 'ok T', 'all run in the end');
    is(at_cap(), '0 0', 'an open transaction holds no slot');
    $w->value('COMMIT');
};

subtest 'the wait is bounded' => sub {
    lock_gate();
    rule(%bad, max_in_flight => 1, max_in_flight_wait => '200ms');
    my $running = start($t->wire, $BAD);
    poll_until(sub { blocked() == 1 });
    is(outcome(sent($run_bad)), '53400 I', 'outside of a transaction');
    $w->value($_) for 'BEGIN', 'INSERT INTO t VALUES (1)';
    is(outcome($w->query($BAD)), '53400 E', 'and within one');
    $w->value('ROLLBACK');
    is(outcome(sent(Wire::parse('', 'BEGIN') . Wire::bind('', '') . Wire::execute('') . $run_bad)), '53400 E', 'and one that begins with it');
    $w->value('ROLLBACK');
    rule(%bad, max_in_flight => 1, max_in_flight_wait => 0);
    is(outcome($w->query($BAD)), '53400 I', 'no wait at all');
    is(counts()->{rejected}, 4, 'is counted');

    rule(%bad, max_in_flight => 1, max_in_flight_wait => '10min');
    my $lost = $t->wire;
    my $pid  = $lost->value('BEGIN; INSERT INTO t VALUES (1) RETURNING pg_backend_pid()');
    $w->value($_) for 'BEGIN', 'INSERT INTO t VALUES (1)';
    my @waiting = map { start($_, $BAD) } $t->wire, $w, $lost;
    poll_until(sub { at_cap() eq '1 3' });
    $c->sql('pg1', "SELECT pg_terminate_backend($pid)");
    ok(pop(@waiting)->result->{error}, 'a transaction that loses its server gets an error');
    eventually_ok(sub { at_cap() eq '1 2' }, 'and leaves the queue');
    rule(%bad, refuse => 'no');
    is(join(',', map { outcome($_->result) } @waiting), '42501 I,42501 E', 'a refusal ends the waits');
    $w->value('ROLLBACK');
    open_gate();
    is(outcome($running->result), 'ok I', 'what runs already goes on');
    is(at_cap(), '0 0', 'and gives its slot back');
};

subtest 'a full pool' => sub {
    $t->set('pool *.other', pool_mode => 'transaction', pool_size => 1, reserve_pool_size => 0);
    rule(%bad, max_in_flight => 1, max_in_flight_wait => '10min');
    my ($holder, $queued) = map { $t->wire('app', user => 'other') } 1, 2;
    $holder->value($_) for 'BEGIN', 'INSERT INTO t VALUES (1)';
    start($queued, $BAD);
    poll_until(sub { grep { $_->{user} eq 'other' && $_->{cl_waiting} } $t->console('SHOW POOLS') });
    is(outcome($holder->query($BAD)), 'ok T', 'a client that waits for the pool does not block the transaction that occupies it');
    $holder->value('COMMIT');
    is(outcome($queued->result), 'ok I', 'and runs afterwards');
};

subtest 'under load' => sub {
    my $alone = 'SELECT pg_try_advisory_xact_lock(7), pg_sleep(0.002)';
    rule(statement => id_of($alone), max_in_flight => 1, max_in_flight_wait => '10min');
    my @clients = map { $t->wire } 1 .. 9;
    $_->send_raw(Wire::message('Q', Wire::cstr($alone)) x 20) for @clients;
    my @results = map { my $client = $_; map { $client->result->{rows}[0][0] // 'error' } 1 .. 20 } @clients;
    is(join('', @results), 't' x 180, 'no two statements overlap');
    is(at_cap(), '0 0', 'no slot is lost');
};

ok(!$t->find_event('client.inconsistent'), 'no client was in a state that cannot be');
done_testing();
