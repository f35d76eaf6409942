# DDL meets READ ONLY transactions and running reads on replicas as it would on one server.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# A session that passes a command is to stay pooled.
Tanist->always(routing => { stateless_functions => 'runs' });

# Replay cancels nobody, so what hangs behind it hangs for good.
my $conf = "max_standby_streaming_delay = -1\n";
# Replay never checks for a deadlock if it begins to wait just before the alarm of this timer (doc/servers.md).
$conf .= "log_startup_progress_interval = 0\n" if TestEnv::major_of($TestEnv::server_bindir) >= 15;
my $c = TanistCluster->new(replicas => 1, conf => $conf);
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
GRANT CREATE ON SCHEMA public TO app;
GRANT CREATE ON DATABASE app TO app;
CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor;
GRANT SELECT ON pg_authid TO watcher;
SET ROLE app;
CREATE TYPE mood AS ENUM ('fine');
CREATE TABLE t (a int, m mood);
INSERT INTO t VALUES (1);
CREATE INDEX t_a ON t (a);
CREATE TABLE other (a int PRIMARY KEY);
CREATE TABLE third (a int);
CREATE VIEW v AS SELECT a FROM t;
CREATE MATERIALIZED VIEW mat AS SELECT 1 AS a;
CREATE TABLE parent (a int) PARTITION BY LIST (a);
CREATE TABLE part PARTITION OF parent FOR VALUES IN (1);
CREATE SCHEMA private CREATE TABLE t (a int) CREATE TABLE "odd'" (a int);
CREATE FUNCTION empties() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN TRUNCATE t; RETURN NULL; END';
CREATE TRIGGER empties AFTER INSERT ON third EXECUTE FUNCTION empties();
CREATE PROCEDURE drops() LANGUAGE sql AS 'DROP INDEX t_a';
CREATE FUNCTION runs(text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE $1; END';
CREATE FUNCTION odd() RETURNS bigint LANGUAGE plpgsql STABLE AS $$BEGIN RETURN (SELECT count(*) FROM private."odd'"); END$$;
SQL
$c->sql('pg1', 'GRANT SELECT ON pg_authid, pg_shadow TO watcher');
$c->wait_catchup;

# The monitoring role has no right on any table, and so cannot manage the nodes either.
my $t = Tanist->new(
    cluster  => $c,
    settings => { 'cluster prod' => { monitor => q('user=watcher password=watcher-secret dbname=postgres') }, failover => { mode => 'follow' } });
$t->start;
my ($primary, $replica) = map { $c->node($_)->port } qw(pg1 pg2);
my ($direct, $standby) = map { Wire->connect(port => $_, database => 'app', user => 'tanist', password => 'tanist-secret') } $primary, $replica;
my $ddl = $t->wire;

sub send_query { my ($w, $sql) = @_; return $w->send_message('Q', Wire::cstr($sql)) }
sub sqlstate { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none' }

# A background query of tanist may wait for the same lock, and is not counted.
sub await_waiters
{
    my ($node, $count) = @_;
    my $sql = q(SELECT count(*) FROM pg_locks LEFT JOIN pg_stat_activity USING (pid) WHERE NOT granted AND usename IS DISTINCT FROM 'watcher');
    return poll_until(sub { $node->value($sql) == $count });
}

# Flushes the primary's WAL, with the locks and rollbacks in it.
sub flush_wal { return $direct->value(q(SELECT pg_logical_emit_message(true, 'test', ''))) }

# A session whose open transaction has read these relations on the replica.
sub report_on
{
    my ($relations, $isolation) = @_;
    my $w = $t->wire;
    flush_wal();
    poll_until(
        sub {
            $w->query($_) for 'ROLLBACK', 'BEGIN READ ONLY ISOLATION LEVEL ' . ($isolation // 'REPEATABLE READ');
            $w->value("SELECT here(), count(*) FROM $relations") == $replica;
        });
    return $w;
}

sub finish { my @sessions = @_; $_->value('ROLLBACK') for @sessions; return }

subtest 'which statements wait' => sub {
    my $report = report_on('v, mat, parent, odd()');
    $ddl->value(q(SET lock_timeout = '50ms'));
    is(sqlstate($ddl->query($_)), '55P03', $_)
      for 'ALTER TABLE t ADD b int', 'TRUNCATE t', 'DROP INDEX t_a', 'VACUUM (FULL) t', 'CLUSTER t USING t_a', 'REINDEX INDEX t_a',
      'REINDEX TABLE t', 'CREATE POLICY p ON t USING (true)', 'CREATE RULE r AS ON DELETE TO t DO NOTHING', 'DROP TYPE mood CASCADE',
      'CREATE OR REPLACE VIEW v AS SELECT a FROM t', 'REFRESH MATERIALIZED VIEW mat', 'CREATE TABLE part2 PARTITION OF parent DEFAULT',
      'DROP TABLE part', 'DROP SCHEMA private CASCADE', q(DO $$BEGIN EXECUTE 'TRUNCATE ' || 't'; END$$), 'SELECT 1; LOCK t NOWAIT',
      'INSERT INTO third VALUES (1)', 'CALL drops()', q(SELECT runs('LOCK t'));
    $ddl->send_raw(join('', map { Wire::parse('', $_) . Wire::bind('', '') . Wire::execute('') } 'DELETE FROM other', 'TRUNCATE t') . Wire::sync());
    is(sqlstate($ddl->result), '55P03', 'within a pipeline');
    $ddl->value('RESET lock_timeout');
    is(sqlstate($ddl->query($_)), 'none', "not: $_")
      for 'TRUNCATE other', 'TRUNCATE private.t', 'ALTER TABLE t ALTER a SET STATISTICS 10', 'SELECT 1; LOCK t IN EXCLUSIVE MODE',
      'REINDEX TABLE other';
    is($report->value('SELECT a FROM t'), 1, 'the report goes on');
    is(sqlstate($ddl->query('CREATE INDEX ON t (m)')), 'none', 'not: CREATE INDEX');
    eventually_ok(sub { !$direct->value(q(SELECT count(*) FROM pg_stat_activity WHERE usename = 'watcher' AND query ~ '^ROLLBACK|of readers')) },
        'no connection is left behind');
    finish($report);
    is(sqlstate($ddl->query('SELECT 1; LOCK t NOWAIT')), 'none', 'a report that has ended holds nothing');
};

subtest 'how the wait ends' => sub {
    my $report = report_on('t', 'READ COMMITTED');
    is(sqlstate($ddl->query(q(SET LOCAL statement_timeout = '200ms'; TRUNCATE t))), '57014', 'statement_timeout');
    send_query($ddl, 'TRUNCATE t');
    await_waiters($direct, 1);
    $ddl->cancel;
    is(sqlstate($ddl->result), '57014', 'a cancel request');

    my $late = $t->wire;
    send_query($ddl, 'ALTER TABLE t ADD b int');
    await_waiters($direct, 1);
    send_query($late, 'TABLE t');
    await_waiters($direct, 2);
    is(scalar @{ $report->query('TABLE t')->{rows}[0] }, 2, 'the report reads the table as it was');
    finish($report);
    is(sqlstate($ddl->result), 'none', 'the end of the report');
    is(scalar @{ $late->result->{rows}[0] }, 3, 'a later read has queued behind the DDL');
};

subtest 'a report that goes on on the primary' => sub {
    my $report = report_on('t', 'READ COMMITTED');
    send_query($ddl, 'SELECT 1; LOCK t');
    await_waiters($direct, 1);
    is($report->value('SELECT here(), pg_advisory_xact_lock(1) FROM t'), $primary, 'it does not wait for its own stand-in lock');
    finish($report);
    is(sqlstate($ddl->result), 'none', 'nor does the DDL');
};

subtest 'reads beside an open transaction with DDL' => sub {
    my ($w, $reader) = ($t->wire, report_on('t'));
    finish($reader);
    $w->value($_) for 'CREATE TEMP TABLE scratch ()', 'BEGIN', 'TRUNCATE scratch', 'DROP TABLE scratch CASCADE';
    my $report = report_on('other');
    is($report->value('SELECT here()'), $replica, 'temporary tables keep no report from the replica');
    finish($report);

    $c->pause_replay('pg2');
    $w->value('LOCK t');
    is(sqlstate($reader->query(q(BEGIN READ ONLY; SET LOCAL lock_timeout = '10ms'; TABLE t))), '55P03', 'a lock holds before it is replayed');
    finish($reader);
    send_query($reader, 'TABLE t');
    await_waiters($direct, 1);
    $c->resume_replay('pg2');
    $w->terminate;
    is(sqlstate($reader->result), 'none', 'also for a single read');
};

subtest 'a running read' => sub {
    my $reader = report_on('t');
    finish($reader);
    send_query($reader, 'SELECT /* tanist: replica */ pg_sleep(600) FROM t');
    poll_until(sub { $standby->value(q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });
    send_query($ddl, 'ALTER TABLE t DROP b');
    await_waiters($direct, 1);
    $reader->close;
    is(sqlstate($ddl->result), 'none', 'the DDL waits until its client has gone');
};

subtest 'two migrations and two reports' => sub {
    my ($wide, $narrow, $other_ddl) = (report_on('t, other, third'), report_on('t'), $t->wire);
    send_query($ddl, 'SELECT 1; LOCK t');
    send_query($other_ddl, 'TRUNCATE other');
    await_waiters($direct, 2);
    finish($wide);
    is(sqlstate($other_ddl->result), 'none', 'one goes on when the readers of its table have ended');
    is($direct->value('SELECT relation::regclass FROM pg_locks WHERE NOT granted'), 't', 'the other still waits');
    finish($narrow);
    is(sqlstate($ddl->result), 'none', 'for its own');
};

subtest 'a deadlock across the nodes' => sub {
    my $report = report_on('t');
    $ddl->value('BEGIN; LOCK other');
    flush_wal();
    $c->wait_catchup;
    send_query($report, 'TABLE other');
    await_waiters($standby, 1);
    is(sqlstate($ddl->query('LOCK t; COMMIT')), 'none', 'the migration wins');
    flush_wal();
    like(sqlstate($report->result), qr/^40(?:P01|001)$/, 'the report is to be run again');
    finish($report);
};

subtest 'replay stalls behind DDL that bypasses tanist' => sub {
    # The replica is to stay eligible, however slow this test is.
    $t->set('routing', max_lag => 'off', consistency => 'eventual')->reload;
    $t->console('SHOW POOLS');    # each worker answers this after it has taken the settings
    my ($report, @readers) = (report_on('t'), map { $t->wire } 1 .. 30);
    $readers[0]->value(q(SET lock_timeout = '10ms'));
    $readers[1]->value('BEGIN READ ONLY');
    $direct->value('SELECT 1; LOCK t');
    flush_wal();
    await_waiters($standby, 1);
    send_query($_, 'SELECT here() FROM t') for @readers;
    is_deeply([ map { $_->result->{rows}[0][0] } @readers ], [ ($primary) x @readers ], 'reads of the table run on the primary');
    is($readers[2]->value('SELECT here(), count(*) FROM other'), $replica, 'those of another table stay');
    finish($report, $readers[1]);
    $t->set('routing', max_lag => undef, consistency => undef)->reload;
};
ok(!grep({ ($_->{event} // '') eq 'locks.failed' } $t->events(undef, 0)), 'nothing has failed so far');

subtest 'a replica that does not answer' => sub {
    my $report = report_on('third');
    $ddl->value('BEGIN; DELETE FROM other');
    $c->freeze('pg2');
    send_query($ddl, 'TRUNCATE t');
    poll_until(sub { grep { $_->{phase} eq 'read' } $t->console('SHOW CLIENTS') });
    $ddl->cancel;
    is(sqlstate($ddl->result) . $ddl->{status}, '57014E', 'DDL that is held back can be cancelled');
    finish($ddl);
    is(sqlstate($ddl->query('TRUNCATE other')), 'none', 'and is not held for ever');
    $c->thaw('pg2');
    $report->close;
};

my $report = report_on('t');
send_query($ddl, 'TRUNCATE t');
await_waiters($direct, 1);
$ddl->close;
$report->close;
eventually_ok(sub { !$direct->value(q(SELECT count(*) FROM pg_locks WHERE relation = 't'::regclass)) }, 'clients that have gone leave no lock');
$t->stop;
done_testing;
