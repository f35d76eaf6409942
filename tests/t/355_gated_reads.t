# An ordinary transaction lends its expensive reads behind the gate. Rows, locks, errors and now() are the primary's.
# 356_gate_rule.t compares the rows under load.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

local $ENV{TANIST_CHECK_LABELS} = 1;
my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE TABLE big AS SELECT generate_series(1, 100000) AS a;
CREATE TABLE t AS SELECT 1 AS id, 1 AS v;
CREATE TABLE other (a int);
CREATE TABLE parent (a int) PARTITION BY LIST (a);
CREATE TABLE part PARTITION OF parent DEFAULT;
CREATE FUNCTION others() RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN (SELECT count(*) FROM other); END';
CREATE TABLE old_part PARTITION OF parent FOR VALUES IN (0);
CREATE FUNCTION locker() RETURNS xid LANGUAGE sql STABLE AS 'SELECT xmax FROM t';
CREATE SCHEMA private CREATE TABLE secret (a int);
CREATE FUNCTION secrets() RETURNS bigint LANGUAGE sql STABLE SECURITY DEFINER AS 'SELECT count(*) FROM private.secret';
CREATE ROLE tenant;
GRANT tenant TO app;
CREATE TABLE tenants AS VALUES ('a'), ('b');
ALTER TABLE tenants ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON tenants USING (column1 = current_setting('app.tenant', true));
GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC;
SQL
# With one worker, a statement has one history. The test pauses replay and the WAL writer, for however long the machine needs.
my $t = Tanist->new(cluster => $c,
    settings => { tanist => { workers => 1 }, routing => { max_lag => 'off' }, failover => { stall_timeout => 0 } });
$t->start;
$t->wait_current;
my ($primary, $replica) = map { $c->node($_)->port } qw(pg1 pg2);
my $direct = Wire->connect(port => $primary, database => 'app', user => 'tanist', password => 'tanist-secret');
my $w      = $t->wire;

sub run { my ($l, @texts) = @_; $l->value($_) for @texts; return $l }
sub unnamed { my ($sql, $limit) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('', $limit) }
sub batch { my (@messages) = @_; $w->send_raw(join '', @messages, Wire::sync()); return $w->result }
sub sqlstate { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none' }

# The text of an expensive read. Its columns are the node's port and the expression.
sub report { my ($expression) = @_; return "SELECT here(), $expression, (SELECT sum(a) FROM big) FROM t" }
my $REPORT = report('v');

# Begins transactions until the function, which runs a read, gets its answer from the replica. Returns that row.
sub lent
{
    my ($read, @begin) = @_;
    my $row;
    poll_until(sub { $row = $read->(run($w, 'ROLLBACK', @begin))->{rows}[0]; $row->[0] == $replica });
    return $row;
}
sub lent_query { my ($sql, @begin) = @_; return lent(sub { $w->query($sql) }, @begin ? @begin : 'BEGIN') }

# Begins transactions until the replica runs a read that does not end there. A read that is not lent, as beside a new catalog, ends at once.
sub lend_endless_read
{
    my $read = sub { report("(SELECT count(*) FROM big x, big y WHERE x.a <= 1 OR here() = $replica AND x.a <= $_[0])") };
    my $runs = sub { $c->sql('pg2', q(SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query ~ '<= [1]00000')) };
    poll_until(sub { !$runs->() });
    poll_until(sub {
        lent_query($read->(1), 'BEGIN');
        $w->send_message('Q', Wire::cstr($read->(100000)));
        return 1 if poll_until(sub { $runs->() ? 'lent' : !$w->silent_for(0) }) eq 'lent';
        $w->result;
        return 0;
    });
    return;
}

# Returns how many of twenty transactions lend the read.
sub loans
{
    my ($sql, @begin) = @_;
    return scalar grep { run($w, 'ROLLBACK', @begin)->value($sql) == $replica } 1 .. 20;
}

my $wal_writer = $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'));
END { kill 'CONT', $wal_writer if $wal_writer }

# This comes first, because the snapshot of any earlier gate would do instead of the probes'.
subtest 'WAL that nobody flushes' => sub {
    my $unflushed = q(SELECT pg_logical_emit_message(false, 'test', ''));
    # The first read sets hint bits. The WAL writer must hold no lock when it stops.
    run($direct, $REPORT, 'INSERT INTO part VALUES (1)');
    $t->wait_current;
    poll_until(sub {
        kill 'CONT', $wal_writer;
        TestEnv::suspend($wal_writer);
        $direct->value("SELECT count(*) FROM pg_stat_activity WHERE pid = $wal_writer AND wait_event = 'WalWriterMain'");
    }) or die "the WAL writer does not sleep\n";
    my $is_lent = sub { run($direct, $unflushed); run($w, 'ROLLBACK', 'BEGIN')->value($REPORT) == $replica };
    eventually_ok($is_lent, 'does not keep a read on the primary');
    run($direct, 'BEGIN', 'INSERT INTO part VALUES (1)', 'ROLLBACK');
    eventually_ok($is_lent, 'nor does a rollback');
    run($direct, 'BEGIN', 'SET LOCAL synchronous_commit = off', 'UPDATE t SET v = 5', 'COMMIT');
    is($w->query($REPORT)->{rows}[0][1], 5, 'but the read sees a commit in it');
    kill 'CONT', $wal_writer;
    run($direct, 'UPDATE t SET v = 1');
    $wal_writer = undef;
};

subtest 'which reads' => sub {
    is(lent_query($REPORT, $_)->[1], 1, $_) for 'BEGIN', 'BEGIN ISOLATION LEVEL REPEATABLE READ';
    is(lent(sub { $w->extended(report('v + $1'), 2) }, 'BEGIN', 'SELECT 1', 'SAVEPOINT a')->[1], 3, 'with a parameter, behind a read and a savepoint');
    is(lent(sub { batch(unnamed('BEGIN'), unnamed($REPORT)) })->[1], 1, 'in one batch with the BEGIN');
    is(lent(sub { batch(unnamed($REPORT, 1)) }, 'BEGIN')->[1], 1, 'with a row limit');
    is_deeply(batch(Wire::execute(''))->{tags}, ['SELECT 0'], 'whose portal is at its end');
    batch(Wire::parse('report', $REPORT));
    is(lent(sub { batch(Wire::close_message('P', 'old'), Wire::bind('p', 'report'), Wire::execute('p', 9)) }, 'BEGIN')->[1], 1, 'prepared, as pgJDBC sends it');
    my $claims = q(SELECT set_config(el->>0, el->>1, true) FROM json_array_elements('[["app.tenant","b"],["role","tenant"]]') el);
    is(lent_query(report(q(current_user || (SELECT string_agg(column1, ',') FROM tenants))), 'BEGIN', $claims)->[1], 'tenantb', 'behind local settings');
    is(run($w, 'COMMIT')->value('SHOW tanist.node'), 'pg2', 'tanist.node names the replica');

    is(loans($REPORT, @$_), 0, "not behind @$_")
      for ['BEGIN ISOLATION LEVEL SERIALIZABLE'], [ 'BEGIN', 'DELETE FROM other' ], [ 'BEGIN', q(SET work_mem = '7MB') ], [ 'BEGIN', 'SELECT FROM t FOR UPDATE' ];
    is(loans(report($_), 'BEGIN'), 0, "not with $_")
      for 'now()', 'statement_timestamp()', 'xmax', 'locker()', '(SELECT count(*) FROM pg_class)', q(repeat('x', 100000));
};

subtest 'the transaction goes on on the primary' => sub {
    lent_query($REPORT);
    my $read_at = $direct->value('SELECT clock_timestamp()');
    is($w->value("SELECT now() <= '$read_at'"), 't', 'its now() is not later than the read');
    is(sqlstate($direct->query('BEGIN; LOCK big NOWAIT')), '55P03', 'direct DDL meets its locks');
    run($direct, 'ROLLBACK');
    is_deeply([ @{ run($w, 'UPDATE t SET v = 2')->query($REPORT)->{rows}[0] }[ 0, 1 ] ], [ $primary, 2 ], 'it reads what it writes');

    lent_query($REPORT, 'BEGIN', 'SAVEPOINT a');
    run($w, 'ROLLBACK TO a');
    is(sqlstate($direct->query('BEGIN; LOCK big NOWAIT; ROLLBACK')), 'none', 'ROLLBACK TO releases them');
    run($w, 'ROLLBACK');
};

subtest 'locks that the text does not show' => sub {
    my $locks = q(SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_locks JOIN pg_class c ON c.oid = relation WHERE pid = pg_backend_pid() AND c.oid >= 16384);
    my %more = ('others()' => 'other', 'secrets()' => 'secret', '(SELECT count(*) FROM parent WHERE a = 1)' => 'parent part', 'CASE WHEN v < 0 THEN others() END' => '');
    for my $begin ('BEGIN', 'BEGIN ISOLATION LEVEL REPEATABLE READ', 'BEGIN READ ONLY') {
        for my $expression (sort keys %more) {
            lent_query(report($expression), $begin, q(SET LOCAL lock_timeout = '7s'));
            is($w->value($locks), "big $more{$expression} t" =~ s/  / /r, "$begin, $expression");
        }
        is($w->value('SHOW lock_timeout'), '7s', 'lock_timeout stays');
    }

    lent_query(report('others()'));
    run($w, 'ROLLBACK', 'BEGIN');
    $c->pause_replay('pg2');
    run($direct, 'BEGIN', 'LOCK other', 'INSERT INTO other VALUES (7)');
    $w->send_message('Q', Wire::cstr(report('others()')));
    $c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query ~ 'others'));
    run($direct, 'COMMIT');
    is($w->result->{rows}[0][0], $primary, 'a read whose inner table is locked waits on the primary');
    is_deeply($w->query('COMMIT')->{tags}, ['COMMIT'], 'and its transaction commits');
    $c->resume_replay('pg2');
};

subtest 'what does not end the lending' => sub {
    is(lent_query($REPORT, 'BEGIN', 'SHOW work_mem')->[1], 1, 'a SHOW');
    my $wide = sub { report("repeat('x', $_[0])") };
    lent_query($wide->(1));
    is($w->value($wide->(100000)), $primary, 'a large answer comes from the primary');
    is(lent_query($wide->(1))->[1], 'x', 'and later calls are lent again');

    run($direct, 'BEGIN', 'UPDATE t SET v = 9');
    $c->sql('pg1', 'DO $$BEGIN FOR i IN 1..17000 LOOP SET LOCAL synchronous_commit = off; INSERT INTO part VALUES (i); COMMIT; END LOOP; END$$', 'app');
    $c->wait_catchup;
    is(lent_query($REPORT, $_)->[1], 1, "a writer that is 17,000 commits old: $_") for 'BEGIN', 'BEGIN ISOLATION LEVEL REPEATABLE READ';
    run($direct, 'COMMIT');
    $c->wait_catchup;
    is($w->query($REPORT)->{rows}[0][1], 1, 'whose commit an older snapshot does not see');
    run($direct, 'UPDATE t SET v = 1');
};

subtest 'a direct commit that the replica lacks' => sub {
    # Replay must not pause between the LOCK above and its rollback, which only a commit flushes.
    run($direct, 'INSERT INTO other VALUES (0)');
    $c->wait_catchup;
    lent_query($REPORT);
    $c->pause_replay('pg2');
    run($direct, 'INSERT INTO other VALUES (1)');
    is(lent_query($REPORT)->[1], 1, 'does not matter in another table');
    run($direct, 'UPDATE t SET v = 3');
    is_deeply([ @{ $w->query($REPORT)->{rows}[0] }[ 0, 1 ] ], [ $primary, 3 ], 'is seen');
    $c->resume_replay('pg2');
};

subtest 'a direct commit that the snapshot lacks' => sub {
    lent_query($REPORT, 'BEGIN ISOLATION LEVEL REPEATABLE READ');
    run($direct, 'UPDATE t SET v = 4');
    $c->wait_catchup;
    is_deeply([ @{ $w->query($REPORT)->{rows}[0] }[ 0, 1 ] ], [ $primary, 3 ], 'is not seen');
    is(sqlstate($w->query('UPDATE t SET v = 5')), '40001', 'and conflicts with a write');
};

subtest 'errors' => sub {
    my $divide = sub { report("1 / (v - $_[0])") };
    lent_query($divide->(0), 'BEGIN', 'SAVEPOINT a');
    is(sqlstate($w->query($divide->(4))) . $w->{status}, '22012E', 'of the read');
    is(sqlstate(run($w, 'ROLLBACK TO a')->query('SELECT 1')), 'none', 'leave the savepoint');

    lent_query($REPORT, 'BEGIN', q(SET LOCAL lock_timeout = '50ms'), 'SAVEPOINT a');
    run($w, 'ROLLBACK TO a');
    run($direct, 'BEGIN', 'LOCK big');
    my $r = $w->query($REPORT);
    is("$r->{error}{C} $r->{types} $r->{status}", '55P03 EZ E', 'of the gate');
    $r = batch(unnamed('ROLLBACK TO a'), unnamed('SET LOCAL lock_timeout = 0'));
    $w->send_raw(unnamed($REPORT) . Wire::sync());
    poll_until(sub { $direct->value('SELECT count(*) FROM pg_locks WHERE NOT granted') });
    $w->cancel;
    $r = $w->result;
    is("$r->{error}{C} $r->{types} $r->{status}", '57014 EZ E', 'a cancel request at the gate');
    run($direct, 'ROLLBACK');

    lend_endless_read();
    $w->cancel;
    is(sqlstate($w->result) . $w->{status}, '57014E', 'and on the replica');
    is(sqlstate($w->query('SELECT 1')), '25P02', 'fails the transaction');
};

subtest 'a view of xmax, which a lock changes without a commit' => sub {
    run($w, 'ROLLBACK', 'CREATE VIEW lockers AS SELECT xmax AS locker FROM t');
    $t->wait_current;
    is(loans(report('(SELECT locker FROM lockers)'), 'BEGIN'), 0, 'is read on the primary');
    run($w, 'ROLLBACK', 'DROP VIEW lockers');
};

subtest 'the replica dies during the read' => sub {
    lend_endless_read();
    $c->stop('pg2', 'immediate');
    is($w->result->{rows}[0][0], $primary, 'the primary runs it');
    is_deeply($w->query('COMMIT')->{tags}, ['COMMIT'], 'and commits');
};

$_->terminate for $w, $direct;
$t->stop;
done_testing;
