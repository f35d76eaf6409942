# The primary is lost while tanist queries a session's state, after the statement and before its ReadyForQuery. The session
# stays connected unless it was promised something that is gone, and no statement succeeds whose effect the session lacks.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

# The sessions go on after a lost transaction.
Tanist->always(failover => { lost_transaction => 'error' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a serial);
CREATE FUNCTION dynamic() RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELECT 1'; END $$;
CREATE FUNCTION claim(key int) RETURNS bool LANGUAGE sql AS 'SELECT pg_try_advisory_lock(key)';
CREATE FUNCTION on_job() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM claim(NEW.key); RETURN NEW; END $$;
CREATE TABLE job (key int);
CREATE TRIGGER j BEFORE INSERT ON job FOR EACH ROW EXECUTE FUNCTION on_job();
GRANT ALL ON t, t_a_seq, job TO app;
SQL
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { 'pool *' => { pool_size => 40 } });
$t->start;
$t->wait_current;

my $extended = sub { return Wire::parse('', $_[0]) . Wire::bind('', '') . Wire::execute('') };

# Name, statements before, the request whose state query is interrupted, and the SQLSTATE with the transaction status behind it.
my @cases = (
    [ 'a lock that was not got', [], 'SELECT pg_try_advisory_lock(1)', '08007 I' ],
    [ 'a lock that was got', [], 'SELECT pg_try_advisory_lock(2)', '08007 I' ],
    [ 'a lock by the extended protocol', [], \($extended->('SELECT pg_try_advisory_lock(3)') . Wire::sync()), '08007 I' ],
    [ 'a statement that failed', [], 'SELECT pg_try_advisory_lock(1/0)', '22012 I' ],
    [ 'a setting', [], 'SET enable_sort = off; RESET jit', '40001 I' ],
    [ 'a setting that is committed', [ 'BEGIN', 'SET enable_sort = off' ], 'COMMIT', '08007 I' ],
    [ 'a setting that is rolled back', [ 'BEGIN', 'SET enable_sort = off' ], 'ROLLBACK', 'success I' ],
    [ 'a lock from earlier in the transaction', [ 'BEGIN', 'SELECT pg_advisory_lock(4)' ], 'COMMIT', '08007 closed' ],
    [ 'a lock from earlier in the query', [], 'SELECT pg_advisory_lock(5); SELECT 1', '08006 closed' ],
    [ 'a lock from an earlier statement', ['SELECT pg_advisory_lock(6)'], 'SELECT pg_try_advisory_lock(1)', '08007 closed' ],
    [ 'a lock that was not got earlier', [ 'BEGIN', 'SELECT pg_try_advisory_lock(1)' ], 'COMMIT', '08007 I' ],
    [ 'a function that takes no lock', [ 'BEGIN', 'SELECT dynamic()' ], 'COMMIT', '08007 I' ],
    [ 'a statement that was prepared', [ 'BEGIN', 'PREPARE p AS SELECT 1', 'SET enable_sort = off' ], 'COMMIT', '08006 closed' ],
    [ 'a lock in a transaction that goes on', ['BEGIN'], 'SELECT pg_try_advisory_lock(7)', '40001 E' ],
    [ 'two of them', ['BEGIN'], 'SELECT pg_try_advisory_lock(8); SELECT pg_try_advisory_lock(9)', '08006 closed' ],
);

# Transactions that are open and idle at that moment: what they have run, and whether the session is closed.
my @open = (
    [ 1, 'SELECT pg_advisory_lock(11)' ],
    [ 1, 'SELECT pg_try_advisory_lock_shared(12)', 'SELECT 1' ],
    [ 1, 'SELECT pg_advisory_lock(13)', 'SELECT 1/0' ],
    [ 1, 'SELECT pg_advisory_lock(14); SELECT 1/0' ],
    [ 1, 'SELECT claim(15)' ],
    [ 1, 'INSERT INTO job VALUES (16)' ],
    [ 1, 'DO $$ BEGIN PERFORM pg_advisory_lock(17); END $$' ],
    [ 0, 'SELECT pg_try_advisory_lock(1)' ],
    [ 0, 'SELECT claim(1)' ],
    [ 0, 'SELECT pg_advisory_lock(18)', 'SELECT pg_advisory_unlock(18)' ],
    [ 0, 'SELECT pg_advisory_xact_lock(19)' ],
    [ 0, 'SELECT pg_advisory_lock(1/0)' ],
    [ 0, 'SELECT dynamic()' ]);

my $blocker = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', database => 'app', password => 'tanist-secret');
$blocker->value('SELECT pg_advisory_lock(1)');
my @idle = map { $t->wire } @open;
for my $i (0 .. $#open) {
    my (undef, @statements) = @{ $open[$i] };
    $idle[$i]->query($_) for 'BEGIN', @statements;
}

my @sessions = map { $t->wire } @cases;
for my $i (0 .. $#cases) {
    $sessions[$i]->value($_) for 'SET work_mem = 5000', @{ $cases[$i][1] };
}

# The state queries read these views, and so wait.
$blocker->value('BEGIN; LOCK pg_locks, pg_settings');
for my $i (0 .. $#cases) {
    my $request = $cases[$i][2];
    $sessions[$i]->send_raw(ref $request ? $$request : Wire::message('Q', Wire::cstr($request)));
}
poll_until(sub { @cases == grep { $_->{phase} eq 'settling' } $t->console('SHOW CLIENTS') });
$c->stop('pg1', 'immediate');

for my $i (0 .. $#cases) {
    my ($name, undef, undef, $expected) = @{ $cases[$i] };
    my $r = $sessions[$i]->result;
    is(($r->{error} ? $r->{error}{C} : 'success') . ' ' . ($r->{status} // 'closed'), $expected, "$name: $expected");
    next if $r->{closed};
    $sessions[$i]->value('ROLLBACK') if $r->{status} eq 'E';
    is($sessions[$i]->value(q(SELECT current_setting('work_mem') || ' ' || current_setting('enable_sort') FROM nextval('t_a_seq'))),
        '5000kB on', "$name: the session goes on with the settings that were acknowledged");
}

for my $i (0 .. $#open) {
    my ($closed, @statements) = @{ $open[$i] };
    my $r = $closed ? $idle[$i]->result : $idle[$i]->query('SELECT 1');
    is($r->{status} // 'closed', $closed ? 'closed' : 'E', 'an open transaction: ' . join ', ', @statements);
}
$_->terminate for @idle[ grep { !$open[$_][0] } 0 .. $#open ];

subtest 'a role that may not read pg_locks' => sub {
    $c->sql('pg2', 'REVOKE SELECT ON pg_locks FROM PUBLIC', 'app');
    my $w = $t->wire;
    is(join(' ', map { $w->query($_)->{status} } 'BEGIN', 'SELECT pg_advisory_lock(1)', 'SELECT 1', 'COMMIT'), 'T T T I', 'keeps its transaction');
    $w->terminate;
    poll_until(sub { !$t->console('SHOW PINS') });
};

subtest 'a session that keeps its server only for currval()' => sub {
    my $w = $t->wire;
    $w->value($_) for 'INSERT INTO t DEFAULT VALUES', 'SELECT lastval()';
    is(join(' ', map { $_->{pin} || () } $t->console('SHOW CLIENTS')), 'sequence', 'it keeps its server');
    $c->stop('pg2', 'fast');
    $c->start('pg2');
    is($w->query('INSERT INTO t DEFAULT VALUES')->{error}, undef, 'it stays connected over a restart of the primary');
};

$t->stop;
done_testing();
