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

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a serial); GRANT ALL ON t, t_a_seq TO app', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c);
$t->start;
$t->wait_ready(catalog => 'app');

my $extended = sub { return Wire::parse('', $_[0]) . Wire::bind('', '') . Wire::execute('') };

# Name, statements before, the request whose state query is interrupted, and the SQLSTATE with the transaction status behind it.
my @cases = (
    [ 'a lock that was not got', [], 'SELECT pg_try_advisory_lock(1)', '08007 I' ],
    [ 'a lock that was got', [], 'SELECT pg_try_advisory_lock(2)', '08007 I' ],
    [ 'a lock by the extended protocol', [], \($extended->('SELECT pg_try_advisory_lock(3)') . Wire::sync()), '08007 I' ],
    [ 'a statement that failed', [], 'SELECT pg_try_advisory_lock(1/0)', '22012 I' ],
    [ 'a setting', [], 'SET enable_sort = off', '40001 I' ],
    [ 'a setting that is committed', [ 'BEGIN', 'SET enable_sort = off' ], 'COMMIT', '08007 I' ],
    [ 'a setting that is rolled back', [ 'BEGIN', 'SET enable_sort = off' ], 'ROLLBACK', 'success I' ],
    [ 'a lock from earlier in the transaction', [ 'BEGIN', 'SELECT pg_advisory_lock(4)' ], 'COMMIT', '08006 closed' ],
    [ 'a lock from earlier in the query', [], 'SELECT pg_advisory_lock(5); SELECT 1', '08006 closed' ],
    [ 'a lock from an earlier statement', ['SELECT pg_advisory_lock(6)'], 'SELECT pg_try_advisory_lock(1)', '08007 closed' ],
);

my @sessions = map { $t->wire } @cases;
for my $i (0 .. $#cases) {
    $sessions[$i]->value($_) for 'SET work_mem = 5000', @{ $cases[$i][1] };
}

# The state queries read these views, and so wait.
my $blocker = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', database => 'app', password => 'tanist-secret');
$blocker->value('SELECT pg_advisory_lock(1); BEGIN; LOCK pg_locks, pg_settings');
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
    is($sessions[$i]->value(q(SELECT current_setting('work_mem') || ' ' || current_setting('enable_sort') FROM nextval('t_a_seq'))),
        '5000kB on', "$name: the session goes on with the settings that were acknowledged");
}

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
