# The check of tables fails only the read of a changed table, no read on a replica goes without it, and a client does not notice it.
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

my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
GRANT CREATE ON SCHEMA public TO app;
SET ROLE app;
CREATE TABLE other AS SELECT 1 AS a;
CREATE TABLE plain AS SELECT 1 AS a;
CREATE TABLE spare AS SELECT 1 AS a;
CREATE TABLE base AS SELECT 1 AS a;
CREATE VIEW of_plain AS TABLE plain;
CREATE VIEW of_base AS TABLE base;
CREATE VIEW constant AS SELECT 1 AS a;
CREATE TABLE parent (a int) PARTITION BY LIST (a);
CREATE TABLE part PARTITION OF parent FOR VALUES IN (1);
CREATE TABLE quiet (a int) PARTITION BY LIST (a);
CREATE TABLE quiet_part PARTITION OF quiet FOR VALUES IN (1);
CREATE FUNCTION counted() RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN (SELECT count(*) FROM plain); END';
CREATE FUNCTION running() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN current_query(); END';
CREATE FUNCTION stably_running() RETURNS text LANGUAGE plpgsql STABLE AS 'BEGIN RETURN (SELECT current_query() FROM other); END';
CREATE VIEW of_query AS SELECT current_query() FROM other;
RESET ROLE;
CREATE FUNCTION await_pause() RETURNS void LANGUAGE plpgsql STABLE AS
    'BEGIN WHILE NOT pg_is_wal_replay_paused() LOOP PERFORM pg_sleep(0.01); END LOOP; END';
SQL
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off', freshness_wait => '30s', read_functions => 'await_pause' } });
$t->start;
my ($primary, $replica) = map { $c->node($_)->port } qw(pg1 pg2);
my $direct = Wire->connect(host => '127.0.0.1', port => $primary, database => 'app', user => 'app', password => 'app-secret');

my ($READ_ONLY, $REPORT) = ('BEGIN READ ONLY', 'BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ');
my $ON_PRIMARY = '/* tanist: primary */';

sub sqlstate { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none' }
sub unnamed { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') }
sub batch { my ($w, @messages) = @_; $w->send_raw(join '', @messages, Wire::sync()); return $w->result }

# Begins a transaction in that session, and returns true if it has read the relations on the replica.
sub reads_on_replica
{
    my ($w, $begin, $relations) = @_;
    state $kind = 0;
    $kind++;
    $w->query($_) for 'ROLLBACK', $begin;
    return $w->value("SELECT here(), count(*) AS kind$kind FROM $relations") == $replica;
}

# Returns a session whose transaction has read the relations on the replica, and has then been overtaken by the DDL, if there is any.
# The transaction's first second may be over before the DDL has its lock.
sub reader_of
{
    my ($begin, $relations, $ddl) = @_;
    my $w = $t->wire;
    poll_until(sub { reads_on_replica($w, $begin, $relations) && !($ddl && $direct->query("SET LOCAL lock_timeout = 10; $ddl")->{error}) })
        or die "no read of $relations on the replica\n";
    $c->wait_catchup if $ddl;
    return $w;
}

subtest 'a late lock of a changed table fails no read of another one' => sub {
    for my $case (
        [ 'plain',    'TRUNCATE plain' ],
        [ 'plain',    'ALTER TABLE plain RENAME TO old; ALTER TABLE spare RENAME TO plain; ALTER TABLE old RENAME TO spare' ],
        [ 'of_plain', 'CREATE OR REPLACE VIEW of_plain AS TABLE plain' ],
        [ 'of_plain', 'TRUNCATE plain' ],
        [ 'parent',   'TRUNCATE part' ],
        [ 'parent',   'ALTER TABLE parent DETACH PARTITION part' ])
    {
        my ($relation, $ddl) = @$case;
        my $w = reader_of($READ_ONLY, "other, $relation", $ddl);
        eventually_ok(sub { $direct->value(q(SELECT count(*) FROM pg_locks WHERE relation = 'other'::regclass)) }, "$ddl: the other table gets its lock");
        is(sqlstate($w->query("SELECT count(*) FROM $_ $ON_PRIMARY")), 'none', "$_ can be read on the primary") for qw(of_base quiet);
        is(sqlstate($w->query("SELECT count(*) FROM $relation $ON_PRIMARY")), '40001', "$relation cannot");
        $w->query('ROLLBACK');
        $w->terminate;
    }
    my $w = reader_of($READ_ONLY, 'constant');
    is(sqlstate($w->query('SELECT FROM constant, of_base')), 'none', 'a view without tables has one version');
    $w->terminate;
};

# Each of these reads the table `plain`.
my $read = 'SELECT count(*) FROM plain';
my %odd_forms = (
    'a long Query'                 => sub { $_[0]->query($read . ' ' x 1_100_000) },
    'DEALLOCATE ALL in the Query'  => sub { $_[0]->query("$read; DEALLOCATE ALL") },
    'DEALLOCATE ALL in the batch'  => sub { batch($_[0], map { unnamed($_) } $read, 'DEALLOCATE ALL') },
    'a read behind DEALLOCATE ALL' => sub { batch($_[0], map { unnamed($_) } 'DEALLOCATE ALL', $read) },
    'pg_prepared_statements'       => sub { $_[0]->query("$read WHERE NOT EXISTS (SELECT FROM pg_prepared_statements)") },
    'many rollbacks'               => sub { $_[0]->query(join '; ROLLBACK TO a; ', 'SAVEPOINT a; TABLE other', ('TABLE other') x 2, $read, 'TABLE other') },
    'a Query behind an Execute'    => sub { $_[0]->send_raw(unnamed($read) . Wire::message('Q', Wire::cstr('COMMIT')) . Wire::sync()); $_[0]->result },
    'an Execute behind two Binds'  => sub {
        batch($_[0], Wire::parse('', $read), Wire::bind('p', ''), Wire::parse('', 'COMMIT'), Wire::bind('', ''), Wire::execute('p'), Wire::execute(''));
    },
    'current_query() and COMMIT' => sub { $_[0]->query("$read WHERE current_query() > ''; COMMIT") },
    'EXECUTE' => sub { $_[0]->query("PREPARE p AS $read; EXECUTE p") },
    'a FunctionCall' => sub { $_[0]->send_message('F', pack 'Nnnn', $direct->value(q(SELECT 'counted'::regproc::oid)), 0, 0, 0); $_[0]->result });

subtest 'no form of a request escapes the check' => sub {
    for my $form (sort keys %odd_forms) {
        my $w = reader_of($READ_ONLY, 'plain');
        $direct->value($READ_ONLY);
        is($odd_forms{$form}->($w)->{types}, $odd_forms{$form}->($direct)->{types}, "$form: without DDL, the answer is that of one server");
        $direct->result if $form =~ /behind an Execute/;
        $direct->query('ROLLBACK; DEALLOCATE ALL');
        $w->terminate;

        $w = reader_of($READ_ONLY, 'plain', 'TRUNCATE plain');
        is(sqlstate($odd_forms{$form}->($w)), '40001', 'after TRUNCATE it is 40001');
        $w->terminate;
    }
};

subtest 'a Flush sends no CommandComplete for wrong rows' => sub {
    for my $begin ($READ_ONLY, $REPORT) {
        my $w = reader_of($begin, $begin eq $REPORT ? 'other' : 'plain', 'TRUNCATE plain');
        for my $step ([ 'TABLE other', 'C' ], [ 'TABLE base', 'C' ], [ $read, 'E' ]) {
            $w->send_raw(unnamed($step->[0]) . Wire::flush());
            is(($w->read_until('CE'))[-1][0], $step->[1], "$begin: $step->[0]");
        }
        is(batch($w)->{types}, 'Z', 'the Sync adds nothing');
        $w->terminate;
    }
};

subtest 'a client does not notice the check' => sub {
    my @texts = (
        'SELECT * FROM other WHERE',
        "SELECT * FROM other WHERE -- nothing\n ",
        'SELECT * FROM other WHERE  ; ',
        'SELECT counted() FROM other WHERE (a = 1',
        'SELECT counted() FROM other WHERE a =',
        "SELECT counted() FROM other WHERE (a = -- ä\n ",
        'SELECT counted() FROM other WHERE (a = ;',
        q(SELECT counted() FROM other WHERE 'open),
        'SELECT counted() FROM other /* open',
        'SELECT counted() FROM other WHERE $x$ open',
        'SELECT counted() FROM other -- the end',
        'SELECT missing FROM other',
        'TABLE other; SELECT * FROM other WHERE',
        q(SELECT 'äöü' FROM other; COMMIT; SELECT missing),
        q(SELECT 'äöü' FROM other; COMMIT; SELECT 1 +),
        'TABLE other; COMMIT AND CHAIN; SELECT * FROM other WHERE',
        'SELECT * FROM other WHERE ; COMMIT',
        (map { ("$_; SELECT * FROM other WHERE", "$_; SELECT counted() FROM other WHERE", "$_; SELECT current_query() FROM other") } $READ_ONLY, $REPORT),
        (map { ($_, "$_; COMMIT") } 'TABLE of_query', map { "SELECT $_() FROM other" } qw(current_query running stably_running)),
        'TABLE other; COMMIT; SELECT current_query()',
        'SAVEPOINT a; SELECT running() FROM other; RELEASE a',
        'DECLARE c CURSOR FOR TABLE other; SELECT statement FROM pg_cursors',
        'SELECT query FROM pg_stat_activity, other WHERE pid = pg_backend_pid()');
    for my $begin (undef, $READ_ONLY, $REPORT) {
        for my $sql (@texts) {
            # These need a transaction, or the primary.
            next if $sql =~ /pg_cursors|pg_stat_/ && ($begin // $REPORT) eq $REPORT;
            next if $sql =~ /COMMIT/ && $sql =~ /query|running/ && ($begin // '') eq $REPORT;
            my $w = $begin ? reader_of($begin, 'other') : $t->wire;
            $direct->value("$begin; TABLE other") if $begin;
            my ($got, $expected) = map { [ @$_{qw(types rows status)}, @{ $_->{error} // {} }{qw(C M P)} ] } map { $_->query($sql) } $w, $direct;
            is_deeply($got, $expected, ($begin // 'alone') . ': ' . $sql =~ s/\n//r) or diag explain $got;
            $_->query('ROLLBACK') for $w, $direct;
            $w->terminate;
        }
    }
    my $w = $t->wire;
    $w->value(q(SET tanist.route = 'replica'));
    for my $sql (grep { /WHERE|missing|open/ && !/pg_stat_/ } @texts) {
        my ($got, $expected) = map { [ @{ $_->query($sql)->{error} }{qw(C M P)} ] } $w, $direct;
        is_deeply($got, $expected, 'route = replica: ' . $sql =~ s/\n//r);
        $_->query('ROLLBACK') for $w, $direct;
    }
    $_->value(q(SET client_encoding = 'LATIN1')) for $w, $direct;
    my ($got, $expected) = map { [ @{ $_->query("SELECT counted(), '\xa7\xb0' FROM other WHERE (")->{error} }{qw(C M P)} ] } $w, $direct;
    is_deeply($got, $expected, 'the position counts the characters of LATIN1');
    $direct->value('RESET client_encoding');
    $w->terminate;
};

subtest 'a report is checked behind COMMIT AND CHAIN' => sub {
    my @statements = ('COMMIT AND CHAIN', 'SELECT await_pause()', $read);
    for my $request (Wire::message('Q', Wire::cstr(join ';', @statements)), join '', (map { unnamed($_) } @statements), Wire::sync()) {
        my $w = reader_of($REPORT, 'other');
        $w->send_raw($request);
        poll_until(sub { $c->sql('pg2', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });
        $direct->value('TRUNCATE plain');
        $c->wait_catchup;
        $c->pause_replay('pg2');
        is(sqlstate($w->result), '40001', 'it fails on a table that was emptied after the new snapshot');
        $c->resume_replay('pg2');
        $w->terminate;
    }
};

subtest 'a report does not run on its replica what cannot be checked there' => sub {
    for my $form ('a long Query', 'DEALLOCATE ALL in the Query', 'many rollbacks') {
        $t->stop;
        $t->start;
        my $w = reader_of($REPORT, 'other');
        is(sqlstate($odd_forms{$form}->($w)), '40001', $form);
        ok(!reads_on_replica($w, $REPORT, 'other'), 'the retry begins on the primary');
        is(sqlstate($odd_forms{$form}->($w)), 'none', 'and succeeds');
        $w->terminate;
    }
};

sub explained_route { return (grep { $_->{item} eq 'route' } $t->console('EXPLAIN ROUTE (DATABASE app) SELECT counted()'))[0]{value} }

subtest 'if a role may not list its locks, reads that need a check use the primary' => sub {
    $t->stop;
    $t->start;
    my ($early, $w) = (reader_of($READ_ONLY, 'plain'), $t->wire);
    eventually_ok(sub { $w->value('SELECT here(), counted()') == $replica }, 'with the right, a function reads on the replica');
    $c->sql('pg1', 'REVOKE EXECUTE ON FUNCTION pg_lock_status() FROM PUBLIC; CREATE TABLE news ()', 'app');
    $c->wait_catchup;
    eventually_ok(sub { $w->query('TABLE other'); explained_route() eq 'pg1' }, 'EXPLAIN ROUTE learns of the change');
    $t->wait_current;
    eventually_ok(sub { $w->value('SELECT here() FROM of_base') == $replica }, 'a lone read through a view needs none');
    is($w->$_('SELECT here(), counted()')->{rows}[0][0], $primary, "$_: one through a function does") for qw(query extended);
    ok((grep { $_->{reason} eq 'table-check' && $_->{count} } $t->console('SHOW ROUTES')) > 0, 'and SHOW ROUTES says why');
    ok(!reads_on_replica($w, $_, 'other'), "so does $_") for $READ_ONLY, $REPORT;
    $w->value('COMMIT');
    is(sqlstate($early->query('TABLE of_plain')), '40001', 'a transaction that has read on a replica before must run again');

    $w->value(q(SET default_transaction_isolation = 'repeatable read'));
    is($w->value('SELECT here() FROM other'), $primary, 'a lone read at REPEATABLE READ uses the primary');
    $w->value(q(SET tanist.route = 'replica'));
    is($w->value('SELECT here(), counted()'), $replica, 'route = replica keeps a read there');
    ok(reads_on_replica($w, $REPORT, 'other'), 'and a report');
    $_->terminate for $w, $early;
};

# tanist does not look for the right to concat(), so it learns of that loss only from a check.
subtest 'a check that lacks a right sends its read to the primary' => sub {
    $c->sql('pg1', 'GRANT EXECUTE ON FUNCTION pg_lock_status TO PUBLIC, app', 'app');
    my @reads = ([ undef, 'SELECT here(), counted()' ], [ $READ_ONLY, 'SELECT here() FROM of_base' ], [ $REPORT, 'SELECT here() FROM other' ]);
    for my $case (map { ([ query => @$_ ], [ extended => @$_ ]) } @reads) {
        my ($form, $begin, $sql) = @$case;
        $t->stop;
        $c->sql('pg1', 'GRANT EXECUTE ON FUNCTION concat TO PUBLIC', 'app');
        $c->wait_catchup;
        $t->start;
        my $w = reader_of($READ_ONLY, 'other');
        $w->value('COMMIT');
        $c->sql('pg1', 'REVOKE EXECUTE ON FUNCTION concat FROM PUBLIC', 'app');
        $c->wait_catchup;
        $t->wait_current;
        my $run = sub { $w->query($_) for 'ROLLBACK', $begin // (); $w->$form($sql) };
        like(sqlstate($run->()), $begin ? qr/^(?:none|40001)$/ : qr/^none$/, ($begin // 'alone') . ", $form: the client does not get the check's error");
        is($run->()->{rows}[0][0], $primary, 'a retry is answered by the primary');
        $w->terminate;
    }
};

$t->stop;
done_testing;
