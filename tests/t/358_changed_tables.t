# A reader on a replica gets the answer of one server or 40001 when DDL changes its table, with the WAL stream and without.
use strict;
use warnings;
use feature 'state';
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# A transaction that passes a command is to outlive its backend.
Tanist->always(routing => { stateless_functions => 'dynamic' });

# Without PL/pgSQL, the role cannot take the locks of its reads on the primary. So DDL goes ahead however slow this test is.
my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
GRANT CREATE ON SCHEMA public TO app;
CREATE SCHEMA closed;
SET ROLE app;
CREATE TABLE other AS SELECT 1 AS a;
CREATE TABLE plain AS SELECT 1 AS a;
CREATE TABLE spare AS SELECT 1 AS a;
CREATE TABLE base AS SELECT 1 AS a;
CREATE TABLE "ödd $" AS SELECT 1 AS a;
CREATE VIEW seen AS TABLE base;
CREATE MATERIALIZED VIEW stored AS TABLE other;
CREATE TABLE guarded AS SELECT 1 AS a;
CREATE POLICY listed ON guarded USING (a IN (TABLE base));
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TABLE parent (a int) PARTITION BY LIST (a);
CREATE TABLE part PARTITION OF parent FOR VALUES IN (1);
CREATE TABLE orders AS SELECT g AS id, g % 500 AS customer FROM generate_series(1, 5000) g;
CREATE FUNCTION counted() RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN (SELECT count(*) FROM base); END';
CREATE FUNCTION late_count() RETURNS bigint LANGUAGE plpgsql STABLE SET enable_seqscan = off
    AS 'BEGIN PERFORM FROM other; RETURN (SELECT count(id) FROM orders WHERE customer = 7); END';
CREATE FUNCTION dynamic(text) RETURNS text LANGUAGE plpgsql AS 'DECLARE r text; BEGIN EXECUTE $1 INTO r; RETURN r; END';
RESET ROLE;
CREATE FUNCTION after_pause() RETURNS bigint LANGUAGE plpgsql STABLE AS
    'BEGIN WHILE pg_is_in_recovery() AND NOT pg_is_wal_replay_paused() LOOP PERFORM pg_sleep(0.01); END LOOP; RETURN late_count(); END';
REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC;
SQL
$c->wait_catchup;
my %routing = (max_lag => 'off', freshness_wait => '30s');
my $streaming = Tanist->new(cluster => $c, settings => { routing => {%routing} });
my $blind = Tanist->new(cluster => $c, settings => { routing => { %routing, wal_stream => 'off' }, failover => { mode => 'follow' } });
$_->start for $streaming, $blind;
my $replica = $c->node('pg2')->port;
my $direct = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret');

my $REPORT = 'BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ';

sub sqlstate { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none' }
sub unnamed { my ($sql, $limit) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('', $limit) }
sub batch { my ($w, @messages) = @_; $w->send_raw(join '', @messages, Wire::sync()); return $w->result }

# Returns a session whose transaction has read the relation on the replica.
sub reader_of
{
    my ($t, $begin, $relation, $form) = @_;
    state $kind = 0;
    my $w = $t->wire;
    $form //= 'query';
    poll_until(
        sub {
            $kind++;
            $w->query($_) for 'ROLLBACK', $begin;
            $w->$form("SELECT here(), count(*) AS kind$kind FROM $relation")->{rows}[0][0] == $replica;
        }) or die "no read of $relation on the replica\n";
    return $w;
}

sub change
{
    my ($session, @statements) = @_;
    $session->value($_) for @statements;
    $c->wait_catchup;
    return;
}

sub fails
{
    my ($result, $what) = @_;
    return is_deeply([ sqlstate($result), $result->{status}, $result->{tags} ], [ '40001', 'E', [] ], $what);
}

my $SWAP = 'ALTER TABLE plain RENAME TO old; ALTER TABLE spare RENAME TO plain; ALTER TABLE old RENAME TO spare';

for my $side ([ 'with the stream', $streaming, $blind, 'query' ], [ 'without the stream', $blind, $streaming, 'extended' ]) {
    my ($name, $t, $peer, $form) = @$side;
    my @changers = ($direct, $peer->wire, $t->wire);
    my $turn = 0;

    subtest "$name: a READ ONLY transaction reads a changed table again" => sub {
        for my $case (
            [ 'plain',        'TRUNCATE plain' ],
            [ 'public.plain', 'VACUUM FULL plain' ],
            [ '"plain"',      $SWAP ],
            [ '"ödd $"',      'TRUNCATE "ödd $"' ],
            [ 'seen',         'TRUNCATE base' ],
            [ 'seen',         'CREATE OR REPLACE VIEW seen AS SELECT a FROM base WHERE a > 0' ],
            [ 'guarded',      'TRUNCATE base' ],
            [ 'stored',       'REFRESH MATERIALIZED VIEW stored' ],
            [ 'counted()',    'TRUNCATE base' ],
            [ 'parent',       'TRUNCATE part' ],
            [ 'parent',       'ALTER TABLE parent DETACH PARTITION part' ])
        {
            my ($relation, $ddl) = @$case;
            my $w = reader_of($t, 'BEGIN READ ONLY', $relation, $form);
            change($changers[ $turn++ % @changers ], $ddl);
            $t->wait_current if $ddl =~ /DETACH/;    # The new catalog knows of no partition.
            is($w->$form('SELECT count(*) FROM other')->{rows}[0][0], 1, "$ddl: another table can be read");
            fails($w->$form("SELECT count(*) FROM $relation"), "$relation cannot");
            is(sqlstate($w->query("ROLLBACK; BEGIN READ ONLY; TABLE other; SELECT FROM $relation; COMMIT")), 'none', 'but a retry can');
            $w->terminate;
        }
        change($direct, 'ALTER TABLE parent ATTACH PARTITION part FOR VALUES IN (1)');
    };

    subtest "$name: what fails no READ ONLY transaction" => sub {
        my $w = reader_of($t, 'BEGIN READ ONLY', 'plain, parent, seen', $form);
        change($direct, 'CREATE INDEX some_index ON plain (a)', 'VACUUM ANALYZE plain', 'ALTER TABLE plain ADD note text',
            'CREATE TABLE added PARTITION OF parent FOR VALUES IN (2)', 'TRUNCATE spare');
        is(sqlstate($w->$form("SELECT count(*) FROM $_")), 'none', $_) for qw(plain parent seen spare);
        is(sqlstate($w->$form('SELECT extract(year FROM closed.day) FROM other, (SELECT date $$2000-01-01$$ AS day) closed')), 'none', 'a name like a table');
        $w->value('COMMIT');
        change($direct, 'DROP INDEX some_index', 'ALTER TABLE plain DROP note', 'DROP TABLE added');
        $w->terminate;
    };

    subtest "$name: a report" => sub {
        my $count = 'SELECT count(id) FROM orders WHERE customer = 7';
        for my $ddl ('CREATE INDEX CONCURRENTLY by_customer ON orders (customer)', 'REINDEX TABLE CONCURRENTLY orders', 'VACUUM FULL orders') {
            my $w = reader_of($t, $REPORT, 'other', $form);
            change($changers[ $turn++ % @changers ], $ddl);
            is($w->$form('SELECT here() FROM other, plain UNION ALL SELECT here()')->{rows}[0][0], $replica, "$ddl: other tables are read there");
            fails($w->$form($count), 'the changed one is not');
            $w->terminate;
        }
        change($direct, 'DROP INDEX by_customer');

        my $w = reader_of($t, $REPORT, 'other', $form);
        change($direct, 'CREATE TABLE added PARTITION OF parent (PRIMARY KEY (a)) FOR VALUES IN (2)', 'VACUUM ANALYZE orders');
        is(sqlstate($w->$form("SELECT count(*) FROM $_")), 'none', "a new partition and vacuum do not fail $_") for qw(parent orders);
        $w->terminate;

        $w = reader_of($t, $REPORT, 'other', $form);
        change($direct, 'ALTER TABLE parent DETACH PARTITION added CONCURRENTLY', 'DROP TABLE added');
        fails($w->$form('SELECT count(*) FROM parent'), 'a lost partition does');
        $w->terminate;
    };
}

subtest 'each form of a request is checked' => sub {
    my $read = 'SELECT count(*) FROM plain';
    my %forms = (
        'a Query that commits'    => sub { $_[0]->query("$read; COMMIT") },
        'one that rolls back'     => sub { $_[0]->query("SAVEPOINT a; $read; ROLLBACK TO a; TABLE other") },
        'one with a comment'      => sub { $_[0]->query("$read -- the end") },
        'a batch that commits'    => sub { batch($_[0], unnamed($read), unnamed('COMMIT')) },
        'a row limit'             => sub { batch($_[0], unnamed($read, 5)) },
        'a Flush before the Sync' => sub { batch($_[0], unnamed($read), Wire::flush()) },
        'a cursor'                => sub { $_[0]->query("DECLARE c CURSOR FOR $read") },
        'COPY'                    => sub { $_[0]->query('COPY plain TO STDOUT') });
    for my $form (sort keys %forms) {
        for my $begin ($REPORT, 'BEGIN READ ONLY') {
            my $relation = $begin eq $REPORT ? 'other' : 'plain';
            my $w = reader_of($streaming, $begin, $relation);
            change($direct, 'TRUNCATE plain');
            my $changed = $forms{$form}->($w);
            is_deeply([ sqlstate($changed), $changed->{status} ], [ '40001', 'E' ], "$begin: $form");
            $w->terminate;

            $w = reader_of($streaming, $begin, $relation);
            $direct->value($begin);
            is($forms{$form}->($w)->{types}, $forms{$form}->($direct)->{types}, 'without DDL, the answer is that of one server');
            $direct->query('ROLLBACK');
            $w->terminate;
        }
    }
};

subtest 'a lone statement whose function meets a new index runs again' => sub {
    for my $form (qw(query extended)) {
        $streaming->wait_current;
        my $w = $streaming->wire;
        change($direct, 'INSERT INTO orders SELECT g, 7 FROM generate_series(1, 30) g');
        my $sql = 'SELECT after_pause(), here() /* tanist: replica */';
        $w->send_raw($form eq 'query' ? Wire::message('Q', Wire::cstr($sql)) : unnamed($sql) . Wire::sync());
        ok(poll_until(sub { $c->sql('pg2', q(SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query ~ '^SELECT after_pause')) }), 'it runs on the replica');
        change($direct, 'DELETE FROM orders WHERE customer = 7', 'INSERT INTO orders VALUES (1, 7)', 'CREATE INDEX CONCURRENTLY by_customer ON orders (customer)');
        $c->pause_replay('pg2');
        is_deeply($w->result->{rows}, [ [ 1, $c->node('pg1')->port ] ], "$form: the answer is the primary's");
        $c->resume_replay('pg2');
        change($direct, 'DROP INDEX by_customer');
        $w->terminate;
    }
};

# A backend that has the table's lock already does not read invalidations, and so plans with its old list of indexes.
subtest 'a report that plans with a dropped index' => sub {
    my $read = 'SELECT count(*) FROM orders';
    change($direct, 'CREATE INDEX by_customer ON orders (customer)');
    $streaming->wait_current;
    my $w = reader_of($streaming, $REPORT, 'other');
    $w->value($_) for 'SAVEPOINT a', $read, 'ROLLBACK TO a';
    batch($w, Wire::parse('', $read));
    change($direct, 'DROP INDEX CONCURRENTLY by_customer');
    is(sqlstate(batch($w, Wire::bind('', ''), Wire::execute(''))), '40001', 'is told to run again');
    $w->terminate;
};

subtest 'a Query that is too long to inspect' => sub {
    $c->sql('pg1', 'GRANT USAGE ON LANGUAGE plpgsql TO app', 'app');
    my $long = 'SELECT count(*) FROM plain' . ' ' x 3_000_000;
    my $w = reader_of($streaming, 'BEGIN READ ONLY', 'plain');
    is($w->query($long)->{types}, 'TDCZ', 'is answered');
    $w->terminate;

    # The transaction's first second may be over before the TRUNCATE has its lock.
    ok(poll_until(sub { $w = reader_of($streaming, 'BEGIN READ ONLY', 'plain'); !$direct->query('SET LOCAL lock_timeout = 10; TRUNCATE plain')->{error} }),
        'TRUNCATE goes ahead of a short transaction');
    my $result = $w->query($long);
    is_deeply([ sqlstate($result), @$result{qw(types status)} ], [qw(40001 EZ E)], 'which then fails');
    $w->terminate;
};

subtest 'DDL from elsewhere waits for a transaction that has lasted a second' => sub {
    for my $t ($streaming, $blind) {
        my $w = reader_of($t, 'BEGIN READ ONLY', 'other');
        eventually_ok(sub { $direct->value(q(SELECT count(*) FROM pg_locks WHERE relation = 'other'::regclass)) }, 'it locks its table');
        is(sqlstate($direct->query(q(SET LOCAL lock_timeout = 10; TRUNCATE other))), '55P03', 'TRUNCATE waits');
        is($w->value('SELECT count(*) FROM other'), 1, 'and the transaction goes on');
        $w->terminate;
    }
};

subtest 'dynamic SQL does not get a later now()' => sub {
    $blind->stop;
    $streaming->wait_current;
    my $ask = q(SELECT dynamic('SELECT no' || 'w()'));
    my $w = reader_of($streaming, 'BEGIN READ ONLY', 'other');
    is($w->value($ask), $w->value('SELECT now()::text'), 'with its backend, a transaction has its time');
    $w->terminate;

    $w = reader_of($streaming, 'BEGIN READ ONLY', 'other');
    my $mark = $streaming->log_offset;
    $c->stop('pg1', 'immediate');
    $streaming->wait_for_event('node.down', $mark, node => 'pg1');
    is(sqlstate($w->query($ask)), '40001', 'without, it is refused');
    $w->terminate;
};

$streaming->stop;
done_testing;
