# The WAL stream tells which tables a commit has changed. All writes bypass tanist and the replica's replay is paused, so a read that
# wrongly goes there is stale every time.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Routes qw(role_of);
use TestEnv qw(eventually_ok poll_until);
use WalStream qw(cut_streams);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\nlog_statement = all\nallow_in_place_tablespaces = on");
$c->sql('pg1', $_) for q(CREATE TABLESPACE far LOCATION ''), 'GRANT ALL ON TABLESPACE far TO app';
$c->sql('pg1', <<'SQL', 'app');
CREATE ACCESS METHOD other TYPE TABLE HANDLER heap_tableam_handler;
CREATE EXTENSION tcn;
CREATE SCHEMA inside AUTHORIZATION app; ALTER EXTENSION tcn ADD SCHEMA inside;
CREATE TABLE belonging (i int); ALTER EXTENSION tcn ADD TABLE belonging;
SET ROLE app;
CREATE TABLE inside.packed (i int); CREATE TABLE packed_child () INHERITS (inside.packed);
CREATE TABLE inside.ledger (i int); CREATE VIEW ledger_view AS TABLE inside.ledger;
CREATE TABLE series (i int); CREATE TABLE inside.chunk () INHERITS (series);
CREATE TABLE quiet (i int PRIMARY KEY); INSERT INTO quiet VALUES (1);
CREATE TABLE busy (i int);
CREATE TABLE stage (i int);
CREATE TABLE child (i int REFERENCES quiet);
CREATE TABLE toasted (t text); ALTER TABLE toasted ALTER t SET STORAGE EXTERNAL;
CREATE TABLE moved (i int) TABLESPACE far;
CREATE TABLE exotic (i int) USING other;
CREATE TABLE whole (i int) PARTITION BY LIST (i); CREATE TABLE part PARTITION OF whole DEFAULT;
CREATE TABLE mother (i int); CREATE TABLE father (i int); CREATE TABLE heir () INHERITS (mother, father);
CREATE MATERIALIZED VIEW kept AS TABLE busy;
CREATE VIEW shown AS TABLE quiet;
CREATE FUNCTION counted() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM quiet';
SQL
$c->wait_catchup;

# At level global a read sees a direct commit however late the stream is. The paused replica must stay eligible.
my $t = Tanist->new(cluster => $c,
    settings => { failover => { mode => 'manual' }, routing => { consistency => 'global', max_lag => 'off', max_lag_bytes => 0 } });
$t->start;
my $db = 'app';
my $reader = $t->wire;

sub direct { my ($sql) = @_; return $c->sql('pg1', $sql, $db) }
sub quiet_is_on_replica { return role_of($reader, 'TABLE quiet') eq 'replica' }

# Pauses the replica at a point where it lacks a commit, and serves a table that this commit has not changed.
sub settle
{
    return poll_until(
        sub {
            $c->resume_replay('pg2');
            $c->wait_catchup;
            $c->pause_replay('pg2');
            direct('INSERT INTO busy VALUES (1)');
            return quiet_is_on_replica() || quiet_is_on_replica();
        });
}

sub fresh_ok
{
    my ($write, @reads) = @_;
    settle();
    direct($write);
    is($reader->value($_), direct($_), "$write: $_") for @reads;
    return;
}

sub counts { my @tables = @_; return map { "SELECT count(*) FROM $_" } @tables }

my @writes = (
    [ 'INSERT INTO child VALUES (1)', counts('child'), q(SELECT pg_relation_size('child')) ],
    [ q(INSERT INTO toasted VALUES (repeat('x', 9000))), counts('toasted') ],
    [ 'INSERT INTO moved VALUES (1)', counts('moved') ],
    [ 'INSERT INTO exotic VALUES (1)', counts('exotic') ],
    [ 'INSERT INTO part VALUES (1)', counts('whole', 'part') ],
    [ 'INSERT INTO heir VALUES (1)', counts('mother', 'father', 'heir') ],
    [ 'INSERT INTO inside.chunk VALUES (1)', counts('series') ],
    [ q(SELECT lo_from_bytea(0, 'x')), counts('pg_largeobject_metadata') ],
    [ 'ANALYZE quiet', counts(q(pg_stats WHERE tablename = 'quiet')), 'EXPLAIN TABLE quiet' ],
    [ 'VACUUM quiet' ],
);
fresh_ok(@$_) for @writes;

# A stream that begins anew, as on a stalled machine, rightly spoils a round.
eventually_ok(sub { settle(); direct($_->[0]) for @writes; quiet_is_on_replica() }, 'none of these takes another table off the replica');

# C code can use these in any statement, as TimescaleDB reads a compressed chunk for its hypertable.
subtest 'tables that an extension keeps for itself' => sub {
    for my $table (qw(belonging inside.packed packed_child)) {
        settle();
        direct("INSERT INTO $table VALUES (1)");
        ok(!quiet_is_on_replica(), "a commit to $table counts for every read");
    }
    settle();
    isnt(role_of($reader, "TABLE $_"), 'replica', "every commit counts for a read of $_") for qw(inside.ledger ledger_view);
};

subtest 'DDL that bypasses tanist' => sub {
    fresh_ok('REFRESH MATERIALIZED VIEW kept', counts('kept'));
    fresh_ok('TRUNCATE child', counts('child'));
    fresh_ok('INSERT INTO child VALUES (1)', counts('child'));
    direct('VACUUM FULL pg_class, pg_rewrite');
    fresh_ok('CREATE OR REPLACE VIEW shown AS TABLE stage', counts('shown'));
    fresh_ok('INSERT INTO stage VALUES (1)', counts('shown'));
    direct('BEGIN; ALTER TABLE moved RENAME TO x; ALTER TABLE child RENAME TO moved; ALTER TABLE x RENAME TO child; COMMIT');
    fresh_ok('INSERT INTO moved VALUES (1)', counts('moved'));
    fresh_ok('GRANT pg_monitor TO app', q(SELECT pg_has_role('app', 'pg_monitor', 'member')));
    cut_streams($c, 'pg1');
    direct('CREATE OR REPLACE VIEW shown AS TABLE whole');
    fresh_ok('INSERT INTO whole VALUES (1)', counts('shown'));
};

subtest 'jobs with DDL leave the reads on the replica' => sub {
    my $job = $t->wire;
    my $from = -s $c->node('pg1')->logfile;
    for my $sql ('TRUNCATE stage', 'CREATE TEMP TABLE t (i int); DROP TABLE t', 'CREATE TABLE IF NOT EXISTS stage (i int)') {
        settle();
        is($job->query($sql)->{error}, undef, $sql);
        ok(settle(), 'the replica reads again as soon as it has that commit');
    }
    like(slurp_file($c->node('pg1')->logfile, $from), qr/tanist: catalog graph/, 'the catalog was loaded from the primary');
    my $keeps_catalog = sub {
        settle();
        my $mark = $t->log_offset;
        $job->query('CREATE TEMP TABLE t (i serial PRIMARY KEY, t text) ON COMMIT DROP');
        settle();
        return !$t->find_event('catalog.loaded', $mark);
    };
    eventually_ok($keeps_catalog, 'a temporary table needs no new catalog');
    $job->terminate;
};

subtest 'DDL is in the stream before the primary shows it' => sub {
    settle();
    direct($_) for q(ALTER SYSTEM SET synchronous_standby_names = 'nobody'), 'SELECT pg_reload_conf()', 'CHECKPOINT';
    $c->poll_sql('pg1', 'SHOW synchronous_standby_names', 'nobody');
    my $mark = $t->log_offset;
    my $ddl = $c->background_sql('pg1',
        q(CREATE OR REPLACE FUNCTION counted() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM stage'), 'app');
    ok($t->wait_for_event('catalog.loaded', $mark), 'the catalog is loaded while the commit waits');
    direct($_) for 'ALTER SYSTEM RESET synchronous_standby_names', 'SELECT pg_reload_conf()';
    waitpid $ddl, 0;
    fresh_ok('INSERT INTO stage VALUES (1)', 'SELECT counted()');
};

subtest 'a new database leaves the other catalogs alone' => sub {
    my $n             = 0;
    my $keeps_catalog = sub {
        settle();
        my $mark = $t->log_offset;
        direct('CREATE DATABASE new' . $n++);
        settle();
        return !$t->find_event('catalog.loaded', $mark);
    };
    eventually_ok($keeps_catalog, 'no catalog is loaded');
};

subtest 'another database gets the name' => sub {
    $db = 'twice';
    for (1 .. 2) {
        $reader->terminate;
        $c->resume_replay('pg2');
        $c->sql('pg1', $_) for 'DROP DATABASE IF EXISTS twice WITH (FORCE)', 'CREATE DATABASE twice OWNER app';
        direct('SET ROLE app; CREATE TABLE quiet (i int); CREATE TABLE busy (i int)');
        $c->wait_catchup;
        $reader = $t->wire($db);
        fresh_ok('INSERT INTO quiet VALUES (1)', counts('quiet'));
    }
};

$reader->terminate;
$t->stop;
done_testing();
