# A write that has reached the server runs to its end when its client leaves, and counts like any other meanwhile.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a text); GRANT ALL ON t TO PUBLIC;
CREATE FUNCTION gate() RETURNS int LANGUAGE sql AS 'SELECT 1 FROM pg_advisory_xact_lock_shared(1)';
CREATE TABLE copied (a text, passed int DEFAULT gate()); GRANT ALL ON copied TO PUBLIC;
CREATE PROCEDURE store(a text) LANGUAGE plpgsql AS 'BEGIN INSERT INTO t SELECT a FROM gate(); COMMIT; END';
SQL
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { 'pool app.other' => { pool_size => 1, reserve_pool_size => 0 } });
$t->start;
$t->wait_ready;
$t->wait_current;
my $db = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app');

sub query { return join '', map { Wire::message('Q', Wire::cstr($_)) } @_ }
sub execution { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') }
sub insert { my ($word) = @_; return "INSERT INTO t SELECT '$word' FROM gate()" }
sub at_gate { return $db->value(q(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted)) }
sub stored { my ($word) = @_; return $db->value("SELECT count(*) FROM (TABLE t UNION ALL SELECT a FROM copied) s WHERE a = '$word'") }
sub clients { return grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') }

# The session sends these bytes, and leaves when its write waits at the gate.
sub abandon
{
    my ($w, $bytes, $how) = @_;
    my $before = at_gate();
    $w->send_raw($bytes);
    poll_until(sub { at_gate() > $before });
    $how //= 'close';
    return $w->$how;
}

sub session { my @statements = @_; my $w = $t->wire; $w->query($_) for @statements; return $w }

$db->value('SELECT pg_advisory_lock(1)');
my %writes = (
    (map { my $how = $_; $how => sub { abandon(session(), query(insert($how)), $how) } } qw(close reset terminate)),
    extended  => sub { abandon(session(), execution(insert('extended')) . Wire::sync()) },
    block     => sub { abandon(session(), query('BEGIN; ' . insert('block') . '; COMMIT')) },
    pipelined => sub { abandon(session('BEGIN'), query(insert('pipelined'), 'COMMIT')) },
    unsynced  => sub { abandon(session('BEGIN'), execution(insert('unsynced')) . execution('COMMIT') . Wire::flush()) },
    call      => sub { abandon(session(), query(q(CALL store('call')))) },
    pinned    => sub { abandon(session('SELECT setseed(0)'), query(insert('pinned'))) },
    copy      => sub { abandon(session('COPY copied (a) FROM STDIN'), Wire::message('d', "copy\n") . Wire::message('c', '')) },
    limited   => sub { abandon($t->wire('app', user => 'other'), query(insert('limited'))) },
);
my $next = $t->wire('app', user => 'other');
$writes{$_}->() for sort keys %writes;
$next->send_raw(query(q(INSERT INTO t VALUES ('next'))));

# These leave later, so their end shows that tanist has had its turn with the others.
abandon(session('BEGIN'), query(insert('no COMMIT')));
abandon(session(q(SET client_connection_check_interval = '1s')), query(insert('checked'))) if $c->version >= 14;
my $endless = session();
$endless->send_raw(query('SELECT gate() FROM (SELECT 1 WHERE false) s UNION ALL SELECT generate_series(1, 2000000000)'));
$endless->close;
$db->value('SELECT pg_sleep(3.5)');    # Longer than the limits for a client that is gone, and the backend's check of its connection.
eventually_ok(sub { at_gate() == keys %writes }, 'what cannot commit, or has a check interval of its own, is cancelled');
eventually_ok(sub { clients() == 1 + keys %writes }, 'an endless answer ends, and SHOW CLIENTS lists the others');
is(stored('next'), 0, 'the write keeps its place in the pool');

my $pauser = $t->wire('tanist', user => 'tanist');
$db->value('SELECT pg_advisory_unlock(1)');
is_deeply($next->result->{tags}, ['INSERT 0 1'], 'the next client gets that place afterwards');
$next->terminate;
eventually_ok(sub { clients() == 0 }, 'the clients end with their writes');
is(stored($_), 1, "$_: committed") for sort keys %writes;
is(stored($_), 0, "$_: rolled back") for 'no COMMIT', 'checked';

$db->value('SELECT pg_advisory_lock(1)');
abandon(session(), query(insert('pause')));
$pauser->send_raw(query('PAUSE app'));
ok($pauser->silent_for(0.5), 'PAUSE waits for such a write');
$db->value('SELECT pg_advisory_unlock(1)');
is_deeply($pauser->result->{tags}, ['PAUSE'], 'until it ends');
is(stored('pause'), 1, 'with its commit');
$t->console('RESUME app');

my $w = session();
$w->send_raw(query(q(INSERT INTO t SELECT 'switchover' FROM pg_sleep(2))));
poll_until(sub { $db->value(q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });
$w->close;
is(($t->cli('switchover', '--to', 'pg2', '--yes'))[0], 0, 'a switchover');
is($c->sql('pg2', q(SELECT count(*) FROM t WHERE a = 'switchover'), 'app'), 1, 'waits for it too');

$t->stop;
done_testing();
