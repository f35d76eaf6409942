# SHOW STATEMENTS says for each statement that ran on the primary why, and what would change that.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a int);
GRANT ALL ON t TO app;
CREATE FUNCTION price(text) RETURNS int VOLATILE LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION enter() RETURNS text LANGUAGE sql AS $$ SELECT set_config('role', 'app', true) $$;
CREATE FUNCTION store() RETURNS void LANGUAGE sql AS 'INSERT INTO t VALUES (0)';
CREATE FUNCTION dynamic() RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELECT 1'; END $$;
CREATE SEQUENCE s;
GRANT ALL ON s TO app;
CREATE FUNCTION draw() RETURNS int8 LANGUAGE sql AS $$ SELECT nextval('s') $$;
CREATE FUNCTION claim() RETURNS bool LANGUAGE sql AS 'SELECT pg_try_advisory_lock(3)';
SQL
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist           => { workers     => 2 },
        # No lag may add a reason of its own.
        routing          => { consistency => 'eventual', max_lag => '0', max_lag_bytes => '0' },
        'pool app.other' => { pool_mode   => 'session' } });
$t->start;

sub row { my ($text) = @_; return (grep { $_->{statement} eq $text } $t->console('SHOW STATEMENTS'))[0] // {} }
sub on_replica { my ($w, $sql) = @_; $w->query($sql); return $w->value('SHOW tanist.node') eq 'pg2' }

sub is_explained
{
    my ($text, $why, $advice) = @_;
    my $r = row($text);
    is(join(' ', grep { defined } @$r{qw(primary_reason primary_cause primary_token)}), $why, "$text: $why");
    return like($r->{primary_advice}, $advice, "$text: the advice");
}

# Runs the statements in a new session.
sub session { my @sql = @_; my $w = $t->wire; $w->query($_) for @sql; return $w }

# Clients alternate between the workers.
my @sessions = map { $t->wire } 1 .. 2;
eventually_ok(sub { on_replica($_, 'SELECT count(*) FROM t') }, 'reads are on the replica') for @sessions;

$_->query('SELECT a AS plain FROM t') for @sessions;
is_deeply([ @{ row('SELECT a AS plain FROM t') }{qw(primary primary_reason primary_advice)} ], [ 0, undef, undef ], 'a read on a replica has no reason');

session(q{SELECT price('secret')}, 'SELECT a FROM t FOR UPDATE', q{SELECT 'secret});
is_explained('SELECT price(?)',            'write volatile-function price', qr/read_functions.*wrong answers.*every caller/);
is_explained('SELECT a FROM t FOR UPDATE', 'write locking',                 qr/FOR UPDATE/);
is_deeply([ grep { defined && /secret/ } map { values %$_ } $t->console('SHOW STATEMENTS') ], [], 'no column shows a value');

session('SELECT pg_try_advisory_xact_lock(2)', 'SELECT pg_try_advisory_lock(2)', 'SELECT claim()', 'SELECT lastval()');
is_explained("SELECT $_(?)", "write volatile-function $_", qr/^Nothing/) for qw(pg_try_advisory_lock pg_try_advisory_xact_lock);
is_explained("SELECT $_()",  "write volatile-function $_", qr/^Nothing/) for qw(claim lastval);

session(map { "SELECT $_" } 'enter()', 'store()', 'dynamic()', 'draw()', q(set_config('role', user, true) FROM t), 'lo_creat(1)');
is_explained("SELECT $_()", "write volatile-function $_", qr/^Nothing/) for qw(enter store dynamic draw);
is_explained('SELECT set_config(?, user, true) FROM t', 'write volatile-function set_config', qr/^Nothing/);
is_explained('SELECT lo_creat(?)',                      'write volatile-function lo_creat',   qr/^Nothing/);

session('BEGIN', 'SELECT a AS first FROM t FOR SHARE', 'INSERT INTO t VALUES (1)', 'SELECT a AS later FROM t', 'COMMIT');
is_explained('INSERT INTO t VALUES (?)', 'write dml',              qr/^Nothing/);
is_explained('SELECT a AS later FROM t', 'goes-on in-transaction', qr/follows a write/);

session('SELECT pg_advisory_lock(1)', 'SELECT a AS pinned FROM t');
is_explained('SELECT a AS pinned FROM t', 'goes-on pinned advisory-lock', qr/SHOW PINS/);

session('BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY', 'SELECT a AS strict FROM t', 'COMMIT');
is_explained('SELECT a AS strict FROM t', 'write serializable', qr/REPEATABLE READ/);

$t->wire('app', user => 'other')->query('SELECT 1 AS whole');
is_explained('SELECT ? AS whole', 'forced-primary session-mode', qr/pool_mode/);

for my $i (0, 1) {
    my $sql = "SELECT a AS merged$i FROM t";
    $sessions[$i]->extended($_) for 'SET tanist.route = primary', $sql, 'RESET tanist.route';
    eventually_ok(sub { on_replica($_, $sql) }, 'later calls are on the replica') for @sessions;
    like(row($sql)->{primary_reason}, qr/^(?:forced-primary|new-connection)$/, "calls on replicas do not erase the reason of worker $i");
}

my $reader = session(q{SET tanist.consistency = 'acknowledged'});
eventually_ok(sub { on_replica($reader, 'SELECT count(*) FROM t') }, 'level acknowledged reads on the replica');
$c->pause_replay('pg2');
session('INSERT INTO t VALUES (2)');
$reader->query('SELECT a AS fresh FROM t');
is_explained('SELECT a AS fresh FROM t', 'recent-write', qr/freshness_wait/);
$c->resume_replay('pg2');

$t->stop;
done_testing();
