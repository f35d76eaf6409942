# The settings tanist.* and the errors of tanist obey transactions as PostgreSQL's do, and a lost transaction fails a ping.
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
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (k int UNIQUE DEFERRABLE INITIALLY DEFERRED); GRANT ALL ON t TO PUBLIC;
CREATE FUNCTION resets() RETURNS void LANGUAGE plpgsql AS 'BEGIN RESET ALL; END';
CREATE FUNCTION c_lock(bigint) RETURNS void STRICT LANGUAGE internal AS 'pg_advisory_lock_int8';
CREATE FUNCTION homemade(text) RETURNS text STRICT LANGUAGE c AS '$libdir/fuzzystrmatch', 'soundex';
CREATE TABLE sounds (sound text DEFAULT homemade('a')); GRANT ALL ON sounds TO PUBLIC;
SQL
$c->wait_catchup;
# By default, a session that loses a write is closed, whatever its transaction has run.
my $t = Tanist->new(cluster => $c,
    settings => { $c->relayed, failover => { lost_transaction => 'error' }, 'pool app.other' => { pool_mode => 'session' } });
$t->start;
$t->wait_current;
my $initial = $t->wire->value('SHOW tanist.max_lag');

sub direct { return Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret') }
sub session { my @statements = @_; my $w = $t->wire; $w->value($_) for @statements; return $w }
sub execution { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') }
sub outcome { my ($r) = @_; return join ' ', $r->{error} ? $r->{error}{C} : 'ok', $r->{status} // 'closed' }

# A number sets tanist.max_lag, which PostgreSQL keeps like any custom setting. WRONG is a SET that is refused.
sub play
{
    my ($w, $script, $is_extended, $wrong) = @_;
    my @seen;
    for my $step (split /, /, $script) {
        my @statements = map { $_ eq 'WRONG' ? $wrong : s/^(\d+)$/SET tanist.max_lag = '$1ms'/r } split /; /, $step;
        $w->send_raw($is_extended ? join('', map { execution($_) } @statements) . Wire::sync() : Wire::message('Q', Wire::cstr(join '; ', @statements)));
        my $r     = $w->result;
        my $value = $r->{status} eq 'E' ? '' : $w->value('SHOW tanist.max_lag');
        push @seen, "$step: " . outcome($r) . ' ' . ($value eq $initial ? '' : $value);
    }
    return \@seen;
}

my @scripts = (
    '1, BEGIN, 2, ROLLBACK, BEGIN, 3, COMMIT, BEGIN, RESET tanist.max_lag, SELECT 1, ROLLBACK',
    '1, BEGIN, INSERT INTO t VALUES (1), 2, SELECT 1/0, COMMIT, BEGIN, 3, INSERT INTO t VALUES (1),(1), COMMIT',
    '1, BEGIN, SAVEPOINT a, 2, SAVEPOINT b, 3, SELECT 1/0, ROLLBACK TO b, 4, RELEASE b, ROLLBACK TO a, 5, COMMIT',
    '1, BEGIN READ ONLY, TABLE t, SAVEPOINT a, 2, TABLE t, ROLLBACK TO a, 3, TABLE t, COMMIT, BEGIN READ ONLY, 4, TABLE t, ROLLBACK',
    '1, BEGIN, 2, COMMIT AND CHAIN, 3, ROLLBACK AND CHAIN, 4, ROLLBACK; BEGIN, 5, COMMIT; SELECT 1/0',
    '1, RESET ALL, 2, SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL, 3, RESET ALL; SELECT 1/0',
    '1, BEGIN, RESET ALL, ROLLBACK, BEGIN, RESET ALL, 2, SET work_mem = 5000, COMMIT, BEGIN, 3, SELECT 1/0, ROLLBACK; RESET ALL',
    '1, BEGIN, WRONG, SELECT 1, COMMIT, BEGIN, 2, INSERT INTO t VALUES (2), WRONG, SELECT 1, COMMIT',
    '1, BEGIN, INSERT INTO t VALUES (3), SAVEPOINT a, 2, WRONG, ROLLBACK TO a, DELETE FROM t WHERE k = 3, COMMIT',
    '1, BEGIN, WRONG, ROLLBACK TO a, COMMIT, BEGIN, SAVEPOINT a, 2, WRONG, ROLLBACK TO b, ROLLBACK TO a, COMMIT',
    '1, BEGIN READ ONLY, TABLE t, WRONG, TABLE t, ROLLBACK, BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ, TABLE t, WRONG, TABLE t, COMMIT',
);
my %kinds = (pooled => sub { session() }, pinned => sub { session('CREATE TEMP TABLE mine ()') }, 'session mode' => sub { $t->wire('app', user => 'other') });
for my $is_extended (0, 1) {
    my @expected = map { play(direct(), $_, $is_extended, q(SET work_mem = 'wrong')) } @scripts;
    for my $kind (sort keys %kinds) {
        my @got = map { play($kinds{$kind}->(), $_, $is_extended, q(SET tanist.route = 'wrong')) } @scripts;
        is_deeply(\@got, \@expected, "$kind, " . ($is_extended ? 'extended' : 'simple') . ' protocol: as on a direct connection');
    }
}
is($c->sql('pg1', 'SELECT count(*) FROM t', 'app'), 0, 'no transaction with an error has committed');
my $script = '1, RESET ALL; 1, SELECT resets(), 2, RESET ALL; 3';
is_deeply(play(session(), $script), play(direct(), $script), 'RESET ALL beside a SET, and within a function');

sub lost
{
    my @statements = @_;
    my $w          = session(@statements);
    poll_until(sub { $c->lose_connections(q(usename = 'app' AND state = 'idle in transaction')) });
    return $w;
}

my %pings = (
    'an empty Query'     => Wire::message('Q', Wire::cstr('-- ping')),
    'an empty statement' => execution('') . Wire::sync(),
    'a Sync'             => Wire::sync());
sub ping { my ($w, $name) = @_; $w->send_raw($pings{$name}); return outcome($w->result) }
for my $name (sort keys %pings) {
    my $w = lost('BEGIN', q(SET tanist.max_lag = '1ms'), 'SELECT pg_advisory_xact_lock(1)');
    is_deeply([ map { ping($w, $name) } 1, 2 ], [ ('40001 E') x 2 ], "$name fails in a lost transaction");
    is(outcome($w->query('ROLLBACK')) . ping($w, $name) . $w->value('SHOW tanist.max_lag'), "ok Iok I$initial", 'until ROLLBACK, which undoes its SET');
    is(ping(lost('BEGIN READ ONLY', 'TABLE t'), $name), 'ok T', 'but not if it can go on without its backend');
}
my $w = lost('BEGIN', 'INSERT INTO t VALUES (4)');
poll_until(sub { grep { $_->{phase} eq 'lost' } $t->console('SHOW CLIENTS') });
ping($w, $_) for sort keys %pings;
is(outcome($w->query('COMMIT')), '40001 I', 'a ping does not hide the loss from COMMIT');
$w = session('BEGIN');
$w->query(q(SET tanist.route = 'wrong'));
is(ping($w, 'an empty Query'), 'ok E', 'a transaction that has only failed answers a ping');

$t->wait_current;
is(outcome(lost('BEGIN READ ONLY', 'SELECT c_lock(1)')->query('SELECT 1')), '08006 closed', 'a lock that C code has taken ends the session');
is(outcome(lost('BEGIN', 'INSERT INTO sounds DEFAULT VALUES')->query('SELECT 1')), '08006 closed', 'so does C code that may have taken one');
my $new = q(CREATE FUNCTION new_lock() RETURNS void LANGUAGE sql AS 'SELECT pg_advisory_lock(2)');
is(outcome(lost('BEGIN', $new, 'SELECT new_lock()')->query('SELECT 1')), '08006 closed', 'and code that the catalog does not have yet');

$t->stop(signal => 'INT');
done_testing();
